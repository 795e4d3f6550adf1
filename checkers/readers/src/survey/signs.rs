//! Tells fields that may carry meaning from trace ids, levels and host names, by where they occur and what they hold.
//!
//! A name raises a doubt only if the model `store`, a function or an outcome has it. Other names decide cases that have
//! no structure to go by: a host with an old value looks exactly like a second bucket, and a count of retries like an
//! exit code.

use std::collections::BTreeSet;

use shakedown_history::EventType;
use shakedown_history::internal::StoreFunction;

use super::contents::MOST_CONTENTS;
use super::{Kind, MOST_FIELDS, Standing, Survey, UnusedField};
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::renaming::{RAW_CALL, Renaming, Target};
use crate::words::{is_no_answer, names_cost};

/// The functions of a history.
#[derive(Debug, Default)]
pub(crate) struct Functions {
    pub all: BTreeSet<String>,
    pub succeeded: BTreeSet<String>,
    /// False if no function returns anything.
    pub have_answers: bool,
    pub have_keys: bool,
    /// True if there are puts, but none has a value.
    pub lack_written_values: bool,
    /// The number of operations that succeeded.
    pub successes: u64,
}

impl Functions {
    pub(super) fn are_of_locks(&self) -> bool {
        self.all.iter().all(|name| matches!(&**name, "acquire" | "release" | "lock" | "unlock"))
    }
}

/// A pattern with a lower probability than this is not taken for chance.
const CHANCE: f64 = 0.01;

impl Survey {
    /// The fields that the model `store` knows, and whether each has the structure of a field that matters.
    pub fn of_store(&self, functions: &Functions) -> impl Iterator<Item = (&str, Standing, bool)> {
        let fields = self.fields.iter().filter(|field| field.standing > Standing::InReply);
        fields.map(|field| (&*field.name, field.standing, field.matters_to_store(functions)))
    }

    /// True if a field changes too regularly for the version of a program.
    pub fn changes_with_writes(&self, name: &str) -> bool {
        self.fields
            .iter()
            .any(|field| field.name == name && (field.contents.len() == MOST_CONTENTS || field.follows_values()))
    }

    pub fn ask_about_fields(&mut self, functions: &Functions, renaming: &Renaming) {
        for field in &mut self.fields {
            let within = field.kinds.iter().find_map(|kind| renaming.within(&kind.function, &field.name));
            let new_name = within.or_else(|| renaming.new_name(&field.name));
            field.new_name = new_name.filter(|new| *new != IGNORED).map(str::to_owned);
        }

        let mut questions = self.statuses.questions();
        for (place, field) in self.fields.iter().enumerate().filter(|(_, field)| field.standing != Standing::Dismissed)
        {
            let question = match field.sign(functions, &self.fields, renaming) {
                _ if place == MOST_FIELDS => {
                    Some(field.open(&format!("it is one of more than {MOST_FIELDS}, which are too many to tell apart")))
                }
                sign if field.standing == Standing::OfJepsen => field.of_jepsen(sign, functions),
                Some(sign) => Some(field.open(&sign)),
                None => field
                    .as_outcome()
                    .or_else(|| field.as_sql_state())
                    .or_else(|| field.as_message())
                    .or_else(|| field.as_effect())
                    .or_else(|| field.as_named_outcome())
                    .or_else(|| field.as_error())
                    .or_else(|| field.as_counter_of_writes())
                    .or_else(|| field.as_version())
                    .or_else(|| field.as_part_of_lock(functions))
                    .or_else(|| field.as_time())
                    .or_else(|| field.as_tag())
                    .or_else(|| field.as_key()),
            };
            let question = field.as_written_value(functions).or(field.or_as_counter(field.or_as_answer(question)));
            questions.extend(question.map(|question| (field.at, question)));
        }
        questions.into_iter().for_each(|(at, question)| self.ask(at, question));
    }
}

impl UnusedField {
    fn open(&self, sign: &str) -> OpenQuestion {
        // A failure that was only a timeout may have taken effect.
        if self.is_descriptive() && self.with_failures().is_some() && self.contents.iter().any(is_no_answer) {
            return self.question(sign, &["error"]).at_stake(Stake::Open, Stake::Tried);
        }

        if self.is_descriptive() && self.may_answer_reads() {
            let for_invalid = if self.repeats_values() { Stake::Open } else { Stake::Tried };
            return self.question(sign, &["result"]).at_stake(Stake::Open, for_invalid);
        }

        // Nothing that an operation without an answer has can explain a violation.
        let may_explain = self.kinds.iter().any(|kind| kind.filled > 0 && kind.event_type != EventType::Info);
        // Nor can a flag beside a value that was read, unless that may stand for a missing key.
        let is_remark = self.has_truths()
            && !self.has_numbers()
            && self.samples.iter().all(|one| one.is_of_get() && one.value != "0");
        let for_invalid = if may_explain && !is_remark && !self.is_descriptive() { Stake::Open } else { Stake::None };
        let others = match self.with_failures().or_else(|| self.set_by_failures()) {
            Some(_) if self.has_truths() => vec!["unknown", "error"],
            Some(_) => vec!["error"],
            None => self.names_as_key(),
        };
        self.question(sign, &others).at_stake(Stake::Open, for_invalid)
    }

    /// True if each function has a few contents of its own, as it has codes.
    fn has_codes_by_function(&self, functions: &Functions) -> bool {
        let is_few = (functions.all.len() + 1..MOST_CONTENTS).contains(&self.contents.len());
        is_few
            && functions.all.len() > 1
            && self.samples.len() >= 3 * self.contents.len()
            && self.decides(|one| Some((&one.content, &one.function)))
            && !self.depends_on(|one| (&one.function, &one.key))
            && !self.is_derived()
    }

    fn matters_to_store(&self, functions: &Functions) -> bool {
        let is_counter = self.is_counter();
        // A logger writes its own version at the top of a record.
        let is_of_answer =
            self.name.contains('.') || matches!(self.standing, Standing::MaybeOfStore { name: "revision", .. });
        self.standing == Standing::OfStore
            || is_counter && is_of_answer && self.kinds.iter().any(|kind| kind.set > 0)
            || is_counter && (self.varies() || self.with_some_functions(functions).is_some())
    }

    /// The reason why the field may carry meaning, whatever that is.
    fn sign(&self, functions: &Functions, others: &[UnusedField], renaming: &Renaming) -> Option<String> {
        if self.standing > Standing::InReply && self.matters_to_store(functions) {
            return Some("it is a condition or a result, which `--model store` judges".to_owned());
        }
        if self.is_length() {
            return None;
        }

        (self.with_meaning_elsewhere(functions, renaming))
            .or_else(|| self.with_some_functions(functions))
            .or_else(|| self.with_failures())
            .or_else(|| self.set_by_failures())
            .or_else(|| self.repeats_values().then(|| "it repeats values of the history".to_owned()))
            .or_else(|| {
                others.iter().find(|other| self.repeats(other)).map(|other| format!("it repeats `{}`", other.name))
            })
            .or_else(|| self.as_argument(functions))
            .or_else(|| self.beside_own_model(renaming))
    }

    fn with_meaning_elsewhere(&self, functions: &Functions, renaming: &Renaming) -> Option<String> {
        let unused_in =
            BTreeSet::from_iter(self.kinds.iter().filter(|kind| kind.filled > 0).map(|kind| &*kind.function));
        let has_meaning = |function: &&String| {
            !unused_in.contains(function.as_str())
                && renaming.within(function, &self.name).is_some_and(|new| new != IGNORED)
        };

        let function = functions.all.iter().find(has_meaning)?;
        let others = Vec::from_iter(unused_in).join(", ");
        (!others.is_empty()).then(|| format!("it has a meaning in {function}, and also occurs with {others}"))
    }

    /// A flag or a code that all records have may still say why an operation failed.
    fn set_by_failures(&self) -> Option<String> {
        let is_set_by = |outcome| self.kinds.iter().any(|kind| kind.event_type == outcome && kind.set > 0);
        let fits = is_set_by(EventType::Fail) && !is_set_by(EventType::Ok) && !is_set_by(EventType::Invoke);
        let has_successes = self.kinds.iter().any(|kind| kind.event_type == EventType::Ok && kind.filled > 0);
        (fits && has_successes && !self.is_descriptive() && !self.is_serial())
            .then(|| "it is set only for operations that did not succeed".to_owned())
    }

    /// The user's own model gets only the function, the key and the value of an event.
    fn beside_own_model(&self, renaming: &Renaming) -> Option<String> {
        let set = || self.kinds.iter().filter(|kind| kind.set > 0 && kind.function != RAW_CALL);
        let in_invocations = set().any(|kind| kind.event_type == EventType::Invoke);
        let in_completions = set().any(|kind| kind.event_type != EventType::Invoke);

        let fits = renaming.target == Target::Raw && in_invocations != in_completions && self.varies();
        (fits && !self.is_descriptive()).then(|| "your model gets it only as a part of `value`".to_owned())
    }

    fn with_some_functions(&self, functions: &Functions) -> Option<String> {
        if self.standing <= Standing::Beside && self.has_numbers() && names_cost(&self.name) {
            return None;
        }

        let sides = [(EventType::Invoke, &functions.all), (EventType::Ok, &functions.succeeded)];
        sides.into_iter().find_map(|(event_type, all)| {
            let kinds =
                || self.kinds.iter().filter(|kind| kind.event_type == event_type && all.contains(&kind.function));
            let only = |has: fn(&Kind) -> bool| {
                let some: Vec<&str> = kinds().filter(|kind| has(kind)).map(|kind| &*kind.function).collect();
                (1..all.len()).contains(&some.len()).then(|| some.join(", "))
            };
            if let Some(some) = only(|_| true).or_else(|| only(|kind| kind.filled > 0)) {
                return Some(format!("it occurs only with {some}"));
            }

            let some = only(|kind| kind.set > 0)?;
            let filled =
                |is_set: bool| kinds().filter(|kind| (kind.set > 0) == is_set).map(|kind| kind.filled).sum::<u64>();
            let rate = kinds().map(|kind| kind.set).sum::<u64>() as f64 / filled(true) as f64;
            let is_chance = self.standing <= Standing::Beside && (1.0 - rate).powf(filled(false) as f64) > CHANCE;
            (!is_chance && !self.is_serial() || self.is_flag_of_writes()).then(|| format!("it is set only for {some}"))
        })
    }

    /// In a history of only puts and deletes, a condition occurs with all functions, but not with all operations.
    fn is_of_some_writes(&self, functions: &Functions) -> bool {
        let filled = |event_type| -> u64 {
            self.kinds.iter().filter(|kind| kind.event_type == event_type).map(|kind| kind.filled).sum()
        };
        functions
            .all
            .iter()
            .all(|name| matches!(StoreFunction::named(name), Some(StoreFunction::Put | StoreFunction::Delete)))
            && (1..functions.successes).contains(&filled(EventType::Invoke).max(filled(EventType::Ok)))
    }

    fn with_failures(&self) -> Option<String> {
        let mut filled = self.kinds.iter().filter(|kind| kind.filled > 0).map(|kind| kind.event_type);
        let is_timeout =
            filled.clone().all(|outcome| outcome == EventType::Info) && self.contents.iter().all(is_no_answer);
        let is_of_failures = filled.all(|outcome| matches!(outcome, EventType::Fail | EventType::Info));
        (is_of_failures && !is_timeout).then(|| "it occurs only with operations that did not succeed".to_owned())
    }

    /// In a request, even a constant number may be that of the permits. Words that only describe the client say no more
    /// about the owner than the process does.
    fn may_qualify_lock(&self) -> bool {
        let is_of_client = !self.has_numbers() && self.standing != Standing::InRequest && self.is_of_client();
        self.varies() && (self.forms_groups() || self.contents.are_words()) && !is_of_client && !names_cost(&self.name)
            || self.standing == Standing::InRequest && self.may_be_permits()
    }

    fn as_argument(&self, functions: &Functions) -> Option<String> {
        let is_data = self.forms_groups()
            || self.has_truths()
            || (self.has_numbers() || self.contents.are_words()) && self.standing != Standing::InRequest;
        let sign = match self.standing {
            _ if self.has_parameter_of_writes() => "only writes have some parameter in its query",
            _ if self.is_descriptive() => return None,
            _ if !functions.have_answers && self.samples.first().is_some_and(|first| !first.is_invocation()) => {
                "nothing else could make this history wrong"
            }
            Standing::InRequest if self.varies() && is_data => "it is a part of the request",
            Standing::InReply if self.varies() && is_data => "it is a part of the answer",
            _ if functions.are_of_locks() && self.may_qualify_lock() => {
                "it may be the owner, the mode or the permits of a lock"
            }
            Standing::OfJepsen => return None,
            _ if self.follows_values() => "it changes with the value of its key, as a version does",
            _ if self.is_of_some_writes(functions) => "only some writes have it",
            _ if self.has_codes_by_function(functions) => "each function has contents of its own in it",
            _ => return None,
        };
        Some(sign.to_owned())
    }
}
