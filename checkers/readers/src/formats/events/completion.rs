//! The outcome and the value of an event, from all its fields that say something about them.

use shakedown_history::internal::{StoreFunction, is_acknowledgement, is_zero};
use shakedown_history::{EventType, Value};

use crate::formats::batch::Batch;
use crate::formats::column::{Column, has_result, is_lookup};
use crate::formats::detail::{APPLIED, Detail, RESULT, returns_data};
use crate::formats::ending::{EXPECTED, Ending, may_have_condition};
use crate::formats::event_field::Field::{self, Of};
use crate::formats::event_rest::Rest;
use crate::formats::event_type;
use crate::problem::Problem;
use crate::question::{NO_ANSWER, OpenQuestion, Stake};
use crate::records::{self, Cell, Fields, Found, Named, Tally};
use crate::renaming::Target;
use crate::survey::Survey;
use crate::words::{Answer, is_no_answer, truth_of};

/// The type of an event, and how its operation ended.
pub(super) struct Ended<'a> {
    /// After renaming.
    pub function: &'a str,
    pub stated: EventType,
    /// True if the type says only that the operation ended.
    pub is_end: bool,
    pub answer: Option<Answer>,
    pub at: usize,
}

impl Ended<'_> {
    pub fn event_type(&self) -> EventType {
        self.answer.map_or(self.stated, Answer::event_type)
    }
}

/// The name of a column that counts, even without a value.
pub(super) fn best<'f, 'r>(fields: &'f Fields<'r, Field>, column: Column) -> Option<&'f Found<'r, Field>> {
    fields.even_empty(Of(column)).min_by_key(|found| found.rank)
}

pub(super) fn error_in<'f, 'r>(fields: &'f Fields<'r, Field>) -> Option<&'f Found<'r, Field>> {
    fields.all(Of(Column::Error)).find(|found| records::outcome::is_error(&found.text))
}

/// Asks about a field that may contradict the type of its event.
fn doubt_outcome(found: &Found<'_, Field>, at: usize, survey: &mut Survey) {
    let finding = format!("the field `{}` was ignored, but its `{:.40}` may be an outcome", found.name(), found.text);
    survey.dismiss(found.name(), at);

    // A history that is valid with a success is also valid with a timeout in its place.
    let for_valid = if is_no_answer(&found.text) { Stake::None } else { Stake::Open };
    let for_invalid = if found.field == Field::Status { Stake::None } else { Stake::Open };
    survey.ask(at, OpenQuestion::new(finding, found.name(), "ignored", &[]).at_stake(for_valid, for_invalid));
}

/// Asks about a status such as 304 or 503 in an event of the type ok or fail. A word such as `info` may be the level of a
/// logger.
fn doubt_code(status: &str, stated: EventType, at: usize, survey: &mut Survey) {
    if status.starts_with(|first: char| first.is_ascii_digit()) && Answer::named(status) == Some(Answer::Unknown) {
        let (outcome, name) = if stated == EventType::Ok { ("success", "ok") } else { ("failure", "fail") };
        let finding =
            format!("the status {status:.40} was taken as a {outcome}, because its event has the type {name}");
        survey.ask(at, OpenQuestion::new(finding, status, name, &["info"]));
    }
}

impl Batch {
    /// The argument of an invocation or of a write, and otherwise the result. The other of the two joins the rest.
    pub(super) fn value_of_event<'r>(
        &mut self,
        fields: &Fields<'r, Field>,
        ended: &Ended<'_>,
        rest: &mut Rest<'r>,
    ) -> Result<Option<Value>, Problem> {
        let argument = best(fields, Column::Value);
        let is_result = |found: &&Found<'_, Field>| ended.stated != EventType::Invoke && !self.is_outcome(found, ended);
        let Some(result) = best(fields, Column::Result).filter(is_result) else {
            return argument.map(|found| self.value(found)).transpose();
        };
        let function = StoreFunction::named(ended.function);
        let is_read = has_result(ended.function);
        let is_get = function == Some(StoreFunction::Get);
        let is_of_store = function.is_some() && !is_read && self.renaming.target == Target::Store;
        let is_data = function.is_some_and(returns_data);
        let returned = self.value(result)?;
        let returned = self.survey.results.read_truth(ended.function, returned, ended.at, &self.renaming);

        let cell = match returned {
            Value::Bool(true) => &Cell::Json("true"),
            Value::Bool(false) => &Cell::Json("false"),
            _ => result.cell(),
        };
        let spare = || Named { name: RESULT.name().into(), old: Some(result.name().into()), cell: cell.clone() };

        let Some(argument) = argument.filter(|found| !found.text.is_empty()) else {
            let is_simple = matches!(returned, Value::Int(_) | Value::Text(_)) && !is_acknowledgement(&returned);
            if is_of_store && !matches!(returned, Value::Map(_)) || is_data && is_simple {
                rest.add(&spare());
            }
            return Ok(Some(returned));
        };

        if matches!(ended.function, "add" | "remove")
            && !is_of_store
            && let Value::Bool(truth) = returned
            && !argument.text.starts_with('[')
        {
            let answer = self.survey.answer_of_set(ended.function, truth, ended.at, &self.renaming);
            return answer.map_or_else(|| self.value(argument), Ok).map(Some);
        }

        let is_echo = result.text == argument.text && !is_data;
        let says_nothing = is_echo || is_acknowledgement(&returned) || ended.stated != EventType::Ok;
        if is_read
            && !result.text.is_empty()
            && !result.text.eq_ignore_ascii_case("ok")
            && (!is_get || argument.rank > 1 || argument.cell().is_bare())
        {
            return Ok(Some(returned));
        }

        if !says_nothing || is_of_store {
            rest.add(&spare());
        }
        self.value(argument).map(Some)
    }

    /// True if the result of a write is its outcome: by `STORED=ok` or `put:result=status`, or as a known word in an
    /// event whose type gives no outcome.
    fn is_outcome(&self, result: &Found<'_, Field>, ended: &Ended<'_>) -> bool {
        let word = &*result.text;
        if self.renaming.within(ended.function, RESULT.name()).is_some() {
            return self.renaming.has_status_in_result(ended.function) && !word.is_empty();
        }

        let is_known =
            || word.starts_with(char::is_alphabetic) && Answer::named(word).is_some() && truth_of(word).is_none();
        word.contains(char::is_alphabetic)
            && !word.eq_ignore_ascii_case("ok")
            && !has_result(ended.function)
            && StoreFunction::named(ended.function) != Some(StoreFunction::Swap)
            && (self.renaming.outcome_of_result(word).is_some() || ended.is_end && is_known())
    }

    /// Passes the result of a successful put to the survey.
    pub(super) fn note_result(&mut self, fields: &Fields<'_, Field>, ended: &Ended<'_>) -> Result<(), Problem> {
        if ended.event_type() == EventType::Ok
            && let Some(found) = best(fields, Column::Result)
            && StoreFunction::named(ended.function) == Some(StoreFunction::Put)
        {
            let result = self.value(found)?;
            let is_echo = fields.get(Of(Column::Value)).is_some_and(|argument| argument.text == found.text);
            self.survey.results.add_of_put(ended.function, &result, is_echo, ended.at);
        }
        Ok(())
    }

    /// The outcome, if other fields say more than the type of the event.
    pub(super) fn answer(
        &mut self,
        fields: &Fields<'_, Field>,
        ended: &Ended<'_>,
        value: Option<&Value>,
        tally: &mut Tally,
    ) -> Result<Option<Answer>, Problem> {
        let Ended { function, stated, is_end, at, .. } = *ended;
        let has_value = value.is_some();
        let outcome = best(fields, Column::Result).filter(|found| self.is_outcome(found, ended));
        if let Some(found) = outcome {
            let is_echo = best(fields, Column::Value).is_some_and(|argument| argument.text == found.text);
            self.survey.results.add_outcome(function, &found.text, is_echo, at);
        }

        let has_status = outcome.is_some() || fields.has(Field::Status) || fields.has(Of(Column::Success));
        if matches!(stated, EventType::Invoke | EventType::Info)
            || has_value && !has_status && !fields.has(Of(Column::Error))
        {
            return Ok(None);
        }

        let mut error = error_in(fields);
        if let Some(found) = error.take_if(|_| !is_end && stated == EventType::Ok)
            && (Answer::named(&found.text) != Some(Answer::NotFound) || !has_result(function))
        {
            doubt_outcome(found, at, &mut self.survey);
        }

        let error = error.map(|found| &*found.text);
        let plain = Ending { function, status: (stated == EventType::Fail).then_some("fail"), is_truth: false, error };
        let mut worst = None;
        for found in fields.all(Field::Status).chain(fields.all(Of(Column::Success))).chain(outcome) {
            let ending = Ending { status: Some(&found.text), is_truth: found.field == Of(Column::Success), ..plain };
            if is_end || stated == EventType::Ok && !ending.is_truth {
                let has_value = value.is_some_and(|value| *value != Value::Nil);
                ending.note(found.name(), has_value, at, &self.renaming, &mut self.survey.statuses);
            }

            let is_renamed = self.renaming.outcome(&found.text).is_some() || found.field == Of(Column::Result);
            match (ending.answer(&self.renaming), stated) {
                (Some((Answer::Ok, _)) | None, EventType::Fail) => {}
                (Some((Answer::Unknown, _)), _) if !is_end && !is_renamed => {
                    doubt_code(&found.text, stated, at, &mut self.survey)
                }
                (None, _) if event_type::is_end(&found.text) => {}
                (None, _) if is_end => return Err(found.wrong(EXPECTED)),
                (None, _) => doubt_outcome(found, at, &mut self.survey),
                (Some((Answer::Failed, _)), EventType::Ok)
                    if !is_end && has_result(function) && (ending.is_truth && function != "txn" || !is_renamed) =>
                {
                    match value {
                        _ if ending.is_truth && is_lookup(function) && value.is_none_or(is_zero) => {
                            worst = ending.answer_of_lookup(&self.renaming)
                        }
                        _ if function == "txn" => doubt_outcome(found, at, &mut self.survey),
                        None | Some(Value::Nil) if !is_lookup(function) => doubt_outcome(found, at, &mut self.survey),
                        _ => self.survey.dismiss(found.name(), at),
                    }
                }
                (Some((Answer::Failed, _)), EventType::Ok) if !is_end && !is_renamed => {
                    let is_of_condition = Answer::named(&found.text) == Some(Answer::NotApplied);
                    return Err(found
                        .wrong("no failure in an event of the type ok")
                        .or_rename([(&*found.text, if is_of_condition { "not-applied" } else { "fail" })]));
                }
                (ending, _) => worst = worst.into_iter().chain(ending).max_by_key(|(answer, _)| *answer),
            }
        }

        if is_end && has_status && worst.is_none() && error.is_none() {
            tally.first_unstated.get_or_insert(at);
        }
        tally.has_stated |= is_end && matches!(worst, Some((Answer::Ok, _)));
        let Some((mut answer, mut question)) = worst.or_else(|| plain.answer(&self.renaming)) else { return Ok(None) };

        if answer == Answer::Ok && !has_value && StoreFunction::named(function) == Some(StoreFunction::Get) {
            match self.renaming.new_name(NO_ANSWER) {
                None => question = Some(OpenQuestion::of_missing_answer(function)),
                Some(new) => answer = Answer::named(new).unwrap_or(answer),
            }
        }
        question.into_iter().for_each(|question| self.survey.ask(at, question));
        self.survey.statuses.has_cas_without_key |=
            answer == Answer::NotFound && StoreFunction::named(function) == Some(StoreFunction::Cas);
        Ok(Some(answer))
    }

    /// The name of a false `applied`, in a write that may have a condition and failed without an error.
    pub(super) fn flag_of_refusal<'r>(&self, fields: &Fields<'r, Field>, ended: &Ended<'_>) -> Option<&'r str> {
        let has_failed = ended.event_type() == EventType::Fail && error_in(fields).is_none();
        if !has_failed || !may_have_condition(ended.function, self.renaming.target) {
            return None;
        }

        let is_flag = |named: &&Named<'_>| {
            let name = self.renaming.within(ended.function, named.written()).unwrap_or(&named.name);
            Detail::named(name) == Some(APPLIED) && truth_of(&named.cell.text()) == Some(false)
        };
        fields.unknown().find(is_flag).map(Named::written)
    }

    /// The value together with the conditions, or with all that the answer says.
    pub(super) fn with_details(&self, value: Value, ended: &Ended<'_>, rest: &mut Rest<'_>) -> Result<Value, Problem> {
        if rest.is_empty() && ended.answer.is_none() {
            return Ok(value);
        }

        let mut details = rest.details(ended.function, ended.event_type(), &self.renaming)?;
        let value = match (ended.answer, StoreFunction::named(ended.function)) {
            _ if ended.stated == EventType::Invoke => return Ok(details.argument(value)),
            (Some(Answer::NotFound), _) if has_result(ended.function) => {
                let is_stated_result = ended.stated == EventType::Ok && !ended.is_end && !is_zero(&value);
                if is_stated_result { value } else { Value::Nil }
            }
            (Some(answer), Some(function)) if self.renaming.target == Target::Store => {
                details.add_outcome(answer, function);
                value
            }
            (Some(Answer::NotFound | Answer::NotApplied), _) => Value::Bool(false),
            _ => value,
        };
        Ok(details.of_completion(value))
    }
}
