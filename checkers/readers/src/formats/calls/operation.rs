//! Interprets the arguments and results of a record. Each part is taken at most once, and the rest goes to the survey.

mod dropped;

use std::borrow::Cow;

use shakedown_history::internal::{StoreFunction, is_acknowledgement, is_zero};
use shakedown_history::{EventType, Value};

use super::leaves::Field;
use super::padding::Padding;
use super::record::{Function, Parser, Part, Record};
use super::role::{Place, Role};
use crate::formats::call_arguments::split;
use crate::formats::column::{Column, has_result};
use crate::formats::detail::{APPLIED, Detail, Details, EXISTED, IF_VALUE, RESULT, map_of, returns_data, truth_in};
use crate::formats::ending::{Ending, doubt_refusal, may_have_condition};
use crate::question::{NO_ANSWER, OpenQuestion};
use crate::records::outcome::is_error;
use crate::renaming::{Renaming, Target};
use crate::survey::{Context, Standing, Survey, Texts};
use crate::words::{Answer, mentions_absence, plain, says_ok, truth_of};

pub(super) struct Operation {
    pub key: Option<Value>,
    pub argument: Value,
    pub result: Value,
    pub outcome: EventType,
    /// `Some(false)` if the record has a field for its outcome, but leaves it empty.
    pub states_outcome: Option<bool>,
}

/// One record on its way to an operation.
struct Reading<'a> {
    parts: Vec<Part>,
    record: &'a Record,
    function: &'a Function,
    fields: &'a [Field],
    renaming: &'a Renaming,
    padding: &'a Padding,
    survey: &'a mut Survey,
    details: Details,
    states_outcome: Option<bool>,
}

pub(super) fn text_of(value: &Value) -> Cow<'_, str> {
    match value {
        Value::Nil => "".into(),
        Value::Text(text) => Cow::Borrowed(text),
        other => other.to_string().into(),
    }
}

impl Operation {
    pub fn of(record: &mut Record, parser: &mut Parser, padding: &Padding) -> Operation {
        let whole = record.whole.take();
        let mut reading = Reading {
            parts: std::mem::take(&mut record.parts),
            record,
            function: &parser.functions[record.function],
            fields: &parser.catalogue.fields,
            renaming: &parser.renaming,
            padding,
            survey: &mut parser.survey,
            details: Details::default(),
            states_outcome: None,
        };
        reading.drop_padding();
        if record.span.is_open() {
            reading.doubt_answer_without_end(whole.as_ref().map(|whole| &whole.1));
        }

        let operation = match whole.map(|whole| *whole) {
            Some((argument, result, outcome)) => {
                let stated = reading.answer().event_type();
                let outcome = if outcome == EventType::Ok { stated } else { outcome };
                Operation { key: None, argument, result, outcome, states_outcome: reading.states_outcome }
            }
            None => reading.operation(),
        };
        reading.account_for_the_rest(&operation);
        operation
    }
}

impl Reading<'_> {
    fn field(&self, part: &Part) -> &Field {
        &self.fields[part.field as usize]
    }

    fn position(&self, role: Role) -> Option<usize> {
        let alike = self.parts.iter().enumerate().filter(|(_, part)| part.role == role);
        alike.min_by_key(|(_, part)| (is_zero(&part.value), self.field(part).rank)).map(|(at, _)| at)
    }

    fn peek(&self, role: Role) -> Option<&Part> {
        self.position(role).map(|at| &self.parts[at])
    }

    /// Takes the best part with a role, and those that say the same or nothing.
    fn take(&mut self, role: Role) -> Option<Value> {
        let value = self.parts.remove(self.position(role)?).value;
        self.parts.retain(|part| part.role != role || part.value != value && !is_zero(&part.value));
        Some(value)
    }

    fn take_if(&mut self, role: Role, is_wanted: impl Fn(&Value) -> bool) -> Option<Value> {
        self.peek(role).filter(|part| is_wanted(&part.value))?;
        self.take(role)
    }

    fn ask(&mut self, question: OpenQuestion) {
        self.survey.ask(self.record.line as usize, question);
    }

    fn is(&self, function: StoreFunction) -> bool {
        self.function.of_store == Some(function)
    }

    fn is_store(&self) -> bool {
        self.renaming.target == Target::Store
    }

    fn operation(&mut self) -> Operation {
        let (listed_key, listed) = self.listed_arguments();
        let mut key = self.take(Role::Of(Column::Key)).filter(|key| *key != Value::Nil).or(listed_key);
        while let Some(part) = self.position(Role::KeyPart).map(|at| self.parts.remove(at)) {
            key = Some(key.into_iter().fold(part.value, Value::pair));
        }

        let (argument, result, answer) = match self.with_version() {
            Some(versioned) => versioned,
            None if has_result(&self.function.name) => self.read(listed),
            None => self.write(listed),
        };
        Operation { key, argument, result, outcome: answer.event_type(), states_outcome: self.states_outcome }
    }

    /// The key and the other arguments, if they are recorded as a list.
    fn listed_arguments(&mut self) -> (Option<Value>, Option<Value>) {
        let is_stated = [Column::Key, Column::Value].iter().all(|column| self.peek(Role::Of(*column)).is_some());
        match self.take_if(Role::Arguments, |_| !is_stated) {
            Some(Value::List(items)) => {
                let (key, mut others) = split(&self.function.name, items.into_vec());
                (key, if others.len() > 1 { Some(Value::List(others.into())) } else { others.pop() })
            }
            other => (None, other),
        }
    }

    /// The worst of the outcomes that the record states.
    fn answer(&mut self) -> Answer {
        self.find_outcome_in_result();
        let error = self.take(Role::Of(Column::Error)).unwrap_or_default();
        let error = text_of(&error);
        let plain = Ending {
            function: &self.function.name,
            status: None,
            is_truth: false,
            error: Some(&*error).filter(|error| !error.is_empty() && is_error(error)),
        };

        let is_value = |part: &Part| matches!(part.role, Role::Of(Column::Value | Column::Result));
        let has_value = self.parts.iter().any(|part| is_value(part) && part.value != Value::Nil);
        let mut endings = Vec::new();
        for part in self.parts.extract_if(.., |part| matches!(part.role, Role::Of(Column::Type | Column::Success))) {
            let status = text_of(&part.value);
            self.states_outcome = self.states_outcome.max(Some(!status.is_empty()));
            let ending = Ending { status: Some(&status), is_truth: part.role == Role::Of(Column::Success), ..plain };

            let field = &self.fields[part.field as usize];
            if ending.is_truth && field.place == Place::Reply && self.record.has_input && has_result(plain.function) {
                endings.extend(ending.answer_of_lookup(self.renaming));
            } else {
                ending.note(
                    &field.name,
                    has_value,
                    self.record.line as usize,
                    self.renaming,
                    &mut self.survey.statuses,
                );
                endings.extend(ending.answer(self.renaming));
            }
        }

        let worst = endings.into_iter().max_by_key(|(answer, _)| *answer).or_else(|| plain.answer(self.renaming));
        let is_unknown = self.take(Role::Unknown).is_some_and(|flag| truth_in(&flag).unwrap_or(!is_zero(&flag)));
        match worst {
            Some((answer, question)) if !is_unknown && !self.record.span.is_open() => {
                question.into_iter().for_each(|question| self.ask(question));
                answer
            }
            _ => Answer::Unknown,
        }
    }

    /// In `{"value":1,"result":"ok"}`, the result is the outcome, because another field has the value.
    fn find_outcome_in_result(&mut self) {
        let Some(at) = self.position(Role::Of(Column::Result)) else { return };
        if self.is(StoreFunction::Swap) || self.renaming.of_result(&self.function.name).is_some() {
            return;
        }

        let is_write = !has_result(&self.function.name);
        let word = match &self.parts[at].value {
            Value::Text(word) => word,
            truth @ Value::Bool(_) if is_write && self.renaming.outcome_of_result(&text_of(truth)).is_some() => {
                self.parts[at].role = Role::Of(Column::Type);
                return;
            }
            _ => return,
        };
        // Redis answers OK, or nothing if a condition did not hold.
        if self.is_store() && is_write && says_ok(&self.parts[at].value) {
            return;
        }

        let value = self.peek(Role::Of(Column::Value)).filter(|_| !self.record.has_input);
        let has_value =
            value.is_some_and(|part| part.value != Value::Nil || self.peek(Role::Of(Column::Type)).is_none());
        let is_word = || word.starts_with(char::is_alphabetic) || word.contains(' ');
        let is_renamed = self.renaming.outcome(word).is_some();
        let is_outcome = is_renamed || is_word() && Answer::named(word).is_some();
        let has_status = [Column::Type, Column::Success].iter().any(|column| self.peek(Role::Of(*column)).is_some());
        let is_only_outcome = is_renamed && !has_value && !has_status && is_word() && truth_of(word).is_none();
        if is_outcome && (has_value || is_write || is_only_outcome) {
            if is_write {
                let is_echo = self.peek(Role::Of(Column::Value)).is_some_and(|part| part.value == self.parts[at].value);
                self.survey.results.add_outcome(&self.function.name, word, is_echo, self.record.line as usize);
            } else if is_only_outcome || value.is_some_and(|part| part.value == Value::Nil) {
                self.survey.results.add_outcome_of_read(&self.function.name, word, self.record.line as usize);
            }
            self.parts[at].role = Role::Of(Column::Type);
        } else if is_outcome && self.is(StoreFunction::Get) && self.renaming.new_name(word).is_none() {
            self.survey.results.add_value_of_read(&self.function.name, word, self.record.line as usize);
        }
    }

    /// An operation that returns a value.
    fn read(&mut self, listed: Option<Value>) -> (Value, Value, Answer) {
        let mut answer = self.answer();
        let is_get = self.is(StoreFunction::Get);
        let mut result = self.take(Role::Of(Column::Result));

        let argument = if self.function.name == "txn" {
            let steps = self.take(Role::Of(Column::Value)).or(listed).unwrap_or_default();
            result = result.filter(|result| *result != Value::Nil).or(Some(steps.clone()));
            without_offsets(steps)
        } else {
            // The only value of a flat record is its result.
            let is_beside = |part: &Part| {
                !self.record.has_input || self.field(part).rank == 0 && self.field(part).place == Place::Top
            };
            let takes_keys = self.function.of_store.is_some_and(|function| !function.has_one_key());
            let is_padded = self.padding.has_answers_in_result(self.record.function);
            if result.as_ref().is_none_or(|result| *result == Value::Nil && !takes_keys && !is_padded)
                && self.peek(Role::Of(Column::Value)).is_some_and(is_beside)
            {
                result = self.take(Role::Of(Column::Value));
            }
            let value = self
                .take_if(Role::Of(Column::Value), |value| !is_get || is_zero(value) || Some(value) == result.as_ref());
            value.or(listed).filter(|_| !is_get).unwrap_or_default()
        };

        let is_empty = result.as_ref().is_none_or(is_zero);
        if is_get
            && self.take_if(Role::Detail(EXISTED), |found| truth_in(found) == Some(!is_empty)).is_some()
            && is_empty
            || answer == Answer::NotFound && is_empty
        {
            let is_truth = matches!(&*self.function.name, "acquire" | "lock" | "contains" | "exists");
            result = Some(if is_truth { Value::Bool(false) } else { Value::Nil });
        } else if answer == Answer::NotFound
            && (!self.record.has_input || result.iter().any(|body| mentions_absence(&text_of(body))))
        {
            // The body of an error.
            result = Some(Value::Nil);
        }

        let needs_answer = self.function.of_store.is_some_and(|one| one != StoreFunction::Exists)
            || matches!(&*self.function.name, "dequeue" | "pop");
        if result.is_none() && answer == Answer::Ok && needs_answer {
            answer = self.without_answer();
        }

        self.take_details(answer);
        let result = result.unwrap_or_default();
        (self.details.argument(argument), self.details.answer(Some(&result)).unwrap_or(result), answer)
    }

    fn without_answer(&mut self) -> Answer {
        let new = self.renaming.new_name(NO_ANSWER);
        if new.is_none() {
            self.ask(OpenQuestion::of_missing_answer(&self.function.name));
        }
        new.and_then(Answer::named).unwrap_or(Answer::Ok)
    }

    /// An operation whose plain form returns nothing.
    fn write(&mut self, listed: Option<Value>) -> (Value, Value, Answer) {
        let stated = self.peek(Role::Of(Column::Result)).map(|part| part.value.clone()).unwrap_or_default();
        let has_error = self.peek(Role::Of(Column::Error)).is_some_and(|part| is_error(&text_of(&part.value)));
        let mut answer = self.answer();
        if answer == Answer::Failed
            && !has_error
            && let Some(flag) = self.flag_of_refusal()
        {
            let path = &self.fields[flag].path;
            doubt_refusal(&self.function.name, path, self.record.line as usize, self.renaming, self.survey);
            answer = Answer::NotApplied;
        }

        let argument = self.written(listed);
        if answer == Answer::Ok && self.is(StoreFunction::Put) {
            self.survey.results.add_of_put(&self.function.name, &stated, stated == argument, self.record.line as usize);
        }

        let is_cas = self.is(StoreFunction::Cas);
        self.survey.statuses.has_cas_without_key |= is_cas && answer == Answer::NotFound;
        let is_of_set = matches!(&*self.function.name, "add" | "remove") && argument != Value::Nil && !self.is_store();

        if is_of_set {
            self.find_answer_of_set();
        }

        let applied =
            self.take_if(Role::Detail(APPLIED), |applied| *applied == Value::Nil || truth_in(applied).is_some());
        if applied.as_ref().and_then(truth_in) == Some(false) && answer == Answer::Ok {
            answer = if is_cas || self.is_store() { Answer::NotApplied } else { Answer::Failed };
        }

        if let (true, Some(function)) = (self.is_store(), self.function.of_store) {
            return self.write_to_store(function, argument, answer);
        }

        let may_be_data = self.function.of_store.is_some_and(returns_data);
        let returned = Role::Of(Column::Result);
        let is_answered = answer.event_type() == EventType::Ok;
        let has_truth =
            is_cas || self.is(StoreFunction::Delete) || matches!(&*self.function.name, "add" | "release" | "unlock");
        let result = match self.take_if(returned, |result| {
            !is_answered
                || matches!(result, Value::Bool(_))
                || is_acknowledgement(result)
                || *result == argument && !may_be_data
        }) {
            _ if matches!(answer, Answer::NotApplied | Answer::NotFound) => Value::Bool(false),
            Some(Value::Bool(truth)) if is_of_set && is_answered => {
                let line = self.record.line as usize;
                self.survey
                    .answer_of_set(&self.function.name, truth, line, self.renaming)
                    .unwrap_or_else(|| argument.clone())
            }
            Some(truth @ Value::Bool(_)) if has_truth && is_answered && (!is_cas || is_zero(&truth)) => truth,
            Some(Value::Bool(false)) if is_answered && argument != Value::Bool(false) => {
                answer = Answer::Failed;
                argument.clone()
            }
            _ => argument.clone(),
        };

        self.parts.iter_mut().filter(|part| part.role == returned).for_each(|part| part.role = Role::Detail(RESULT));
        self.take_details(answer);
        (if self.function.name == "send" { without_offsets(argument) } else { argument }, result, answer)
    }

    /// The field with a false `applied`, in a write that may have a condition.
    fn flag_of_refusal(&self) -> Option<usize> {
        let flag = self.peek(Role::Detail(APPLIED)).filter(|part| truth_in(&part.value) == Some(false))?;
        may_have_condition(&self.function.name, self.renaming.target).then_some(flag.field as usize)
    }

    /// After `add:reply=applied`, that field says whether the set changed, as the result does after `add:result=applied`.
    fn find_answer_of_set(&mut self) {
        if let Some(at) = self.position(Role::Detail(APPLIED))
            && self.renaming.within(&self.function.name, &self.field(&self.parts[at]).path).is_some()
            && let Some(truth) = truth_in(&self.parts[at].value)
        {
            self.parts[at].role = Role::Of(Column::Result);
            self.parts[at].value = Value::Bool(truth);
        }
    }

    fn write_to_store(&mut self, function: StoreFunction, value: Value, mut answer: Answer) -> (Value, Value, Answer) {
        if let Some(result) = self.take(Role::Of(Column::Result)) {
            self.details.add(RESULT, result);
        } else if function == StoreFunction::Swap
            && answer == Answer::Ok
            && self.peek(Role::Detail(Detail::Answer("previous"))).is_none()
        {
            answer = self.without_answer();
            self.details.add(RESULT, Value::Nil);
        }

        let is_blind = function == StoreFunction::Put && self.parts.is_empty() && !matches!(value, Value::Map(_));
        if is_blind && answer == Answer::NotApplied {
            return (value.clone(), value, Answer::Failed);
        }

        self.details.add_outcome(answer, function);
        self.take_details(answer);
        let argument = self.details.argument(value);
        // An answer without parts, because the argument in its place would count as a result.
        (argument, self.details.answer(None).unwrap_or_else(|| map_of(Vec::new())), answer)
    }

    fn written(&mut self, listed: Option<Value>) -> Value {
        let role = Role::Of(Column::Value);
        if self.function.of_store.is_some_and(StoreFunction::is_counting)
            && self.function.name != "add"
            && !self.record.has_input
            && self.peek(Role::Of(Column::Result)).is_none()
            && let Some(part) = self.peek(role).filter(|part| part.value > Value::Int(1))
            && self.renaming.within(&self.function.name, &self.field(part).path).is_none()
        {
            let subject = format!("{}:{}", self.function.name, self.field(part).path);
            self.ask(OpenQuestion::new(format!("`{subject}` was taken as the amount"), &subject, "value", &["result"]));
        }

        let is_cas = self.is(StoreFunction::Cas);
        let new = self.take_if(Role::New, |new| is_cas && *new != Value::Nil);
        let value = self.take_if(role, |value| new.is_none() || is_zero(value) || new.as_ref() == Some(value));
        let value = new.or(value.filter(|value| *value != Value::Nil)).or(listed).unwrap_or_default();

        let is_condition =
            |part: &Part| matches!(part.role, Role::Detail(Detail::Condition(_))) && !is_zero(&part.value);
        let has_other = self.parts.iter().any(is_condition) || value.as_pair().is_some();
        match self.take_if(Role::Detail(IF_VALUE), |expected| is_cas && !(is_zero(expected) && has_other)) {
            Some(expected) => Value::pair(expected, value),
            None => value,
        }
    }

    /// Takes the details that say nothing, and for a store the others too.
    fn take_details(&mut self, answer: Answer) {
        let is_store = self.is_store();
        self.parts.retain(|part| {
            let Role::Detail(detail) = part.role else { return true };
            let is_empty = text_of(&part.value).is_empty();
            let says_nothing = match detail {
                Detail::Answer(_) if answer.event_type() != EventType::Ok => true,
                Detail::Answer("previous") => false,
                Detail::Condition("if_absent" | "if_present") => is_empty || truth_in(&part.value) == Some(false),
                IF_VALUE if is_empty => {
                    let field = &self.fields[part.field as usize];
                    let is_confirmed = *field.name == *IF_VALUE.name()
                        && self.renaming.within(&self.function.name, &field.path).is_some();
                    self.padding.is_shared(part.field) && !is_confirmed
                }
                _ => is_empty,
            };
            !(says_nothing || is_store && self.details.add_renamed(detail, part.value.clone(), self.renaming))
        });
    }

    /// The key-value labs of MIT's 6.5840 put on condition of a version, which no put returns. The models of registers
    /// know that notation.
    fn with_version(&mut self) -> Option<(Value, Value, Answer)> {
        let is_lab = |name: &str| self.fields.iter().take(16).any(|field| field.path.eq_ignore_ascii_case(name));
        if !self.record.has_input || self.is_store() || !is_lab("Input.Version") {
            return None;
        }

        let versioned =
            |name, version, value| map_of(vec![(Value::text(name), version), (Value::text("value"), value)]);
        if self.is(StoreFunction::Get) {
            let version = self.take(Role::Detail(Detail::Answer("version")))?;
            let (argument, value, answer) = self.read(None);
            let value = if is_zero(&version) && is_zero(&value) { Value::Nil } else { value };
            return Some((argument, versioned("version", version, value), answer));
        }

        self.function.of_store.filter(|function| *function == StoreFunction::Put)?;
        let version = self.take(Role::Detail(Detail::Condition("if_version")))?;
        let refusal = match self.peek(Role::Of(Column::Error)).map(|error| plain(&text_of(&error.value))).as_deref() {
            Some("errversion") => Some(Value::Bool(false)),
            Some("errnokey") => Some(Value::text("no-key")),
            _ => None,
        };
        let (value, _, answer) = self.write(None);
        let argument = versioned("if-version", version, value);
        Some(match refusal {
            Some(refusal) => (argument, refusal, Answer::Ok),
            None => (argument.clone(), argument, answer),
        })
    }

    fn account_for_the_rest(&mut self, operation: &Operation) {
        if self.parts.is_empty() {
            return;
        }

        let value = if has_result(&self.function.name) { &operation.result } else { &operation.argument };
        let context = Context {
            at: self.record.line as usize,
            function: &self.function.name,
            event_type: operation.outcome,
            texts: &|| Texts {
                process: self.record.client.to_string(),
                key: operation.key.as_ref().map(text_of).unwrap_or_default().to_string(),
                value: text_of(value).to_string(),
            },
            states_outcome: self.states_outcome == Some(true),
            lacks_time: self.record.span.is_open(),
        };

        for part in &self.parts {
            let field = &self.fields[part.field as usize];
            let standing = match part.role {
                Role::Ignored | Role::Of(Column::Process) => Standing::Dismissed,
                Role::Of(Column::Start | Column::End | Column::Duration) if field.place == Place::Top => {
                    Standing::Dismissed
                }
                Role::Of(column) if column.is_time() || column == Column::Index => Standing::Beside,
                Role::Detail(detail) if self.function.of_store.is_some() && !self.is_store() => {
                    detail.standing(field.place.standing(), field.rank == 0)
                }
                _ => field.place.standing(),
            };

            // Other functions need these fields.
            let is_needed_elsewhere = matches!(field.role, Role::Of(Column::Value | Column::Result)) && field.rank <= 3;
            let name =
                if is_needed_elsewhere { &format!("{}:{}", self.function.name, field.path) } else { &field.path };
            self.survey.add(name, standing, &text_of(&part.value), &context);
        }
    }
}

/// Derives the argument of operations on a log from their result, by removing the offsets: `["send","k",[0,7]]` becomes
/// `["send","k",7]`.
fn without_offsets(mut answer: Value) -> Value {
    let Value::List(steps) = &mut answer else { return answer };
    for step in steps {
        if let Value::List(parts) = step
            && let [Value::Text(word), _, place] = &mut **parts
            && let ("send", Some((_, message))) = (&**word, place.as_pair())
        {
            *place = message.clone();
        }
    }
    answer
}
