//! The decoded [`CheckOptions`]: the model and the guarantee that were asked for, and the reader that they need.

use std::time::Instant;

use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::questions::Names;
use super::{CheckError, CheckOptions, ErrorKind, initial, missing, names, stores};
use crate::advice::Advice;
use crate::check::{Question, Subject, Unclear};
use crate::history::{Account, OpenQuestion, ReadOptions, Reader, Stake, Target};
use crate::invariants::Invariant;
use crate::model::{Initial, ModelKind, ModelName};
use crate::transactions::Workload;
use crate::{Consistency, History, Level, Value};

#[derive(Clone)]
pub(super) struct Request {
    /// The user's options, and those that they imply.
    pub options: CheckOptions,
    /// `None` if the model must be guessed.
    pub subject: Option<Subject>,
    /// True if the model is `store` although the user did not say so.
    pub has_become_store: bool,
}

impl Request {
    pub(crate) fn new(options: &CheckOptions) -> Result<Request, CheckError> {
        let mut options = options.clone();
        if let Some(mapping) = options.reader.mapping()
            && options.model_program.is_none()
        {
            options.model = options.model.or(mapping.model().map(str::to_owned));
            options.initial = options.initial.or(mapping.initial().cloned());
        }
        // A linearizable set loses nothing, so a limit on losses implies the rule of the workload.
        if options.max_lost.is_some() {
            options.consistency.get_or_insert(Consistency::Invariant);
        }
        if let Some(Value::Int(number)) = options.initial.as_ref().or_else(|| options.reader.mapping()?.missing()) {
            options.invariants.initial.get_or_insert(*number);
        }

        let subject = match &options.model {
            _ if options.model_program.is_some() => Some(Subject::Objects(ModelName::External)),
            Some(name) => Some(subject(name, options.consistency)?),
            None => None,
        };
        let target = match subject.and_then(Subject::model_kind) {
            _ if options.model_program.is_some() => Target::Raw,
            Some(ModelKind::Store) => Target::Store,
            _ => Target::Plain,
        };
        options.reader = options.reader.with_target(target);

        let request = Request { options, subject, has_become_store: false };
        if let Some(subject) = subject {
            request.question(subject, true).validate()?;
            request.refuse_unused_options(subject)?;
        }
        Ok(request)
    }

    pub(crate) fn reader(&self) -> &Reader {
        &self.options.reader
    }

    /// The options for reading a file, with the time counted from `begun`.
    pub(crate) fn reading(&self, begun: Instant) -> ReadOptions {
        ReadOptions { whole_lines: self.options.partial, ..self.options.limits.reading(begun) }
    }

    pub(crate) fn renaming(&self, names: &Names) -> Request {
        let mut request = self.clone();
        request.options.reader = self.reader().renaming(names);
        request
    }

    pub(crate) fn with_partial(&self, partial: bool) -> Request {
        let mut request = self.clone();
        request.options.partial = partial;
        request
    }

    pub(crate) fn has_mapping(&self) -> bool {
        self.reader().mapping().is_some()
    }

    /// True if a history needs the model `store`, although the user did not ask for it.
    pub(crate) fn needs_store(&self, history: &History, account: &Account) -> bool {
        stores::is_needed(history, account, self)
    }

    /// The request and the history for a model that uses every part: the model `store`, if the others do not.
    pub(crate) fn fitted(&self, history: History, account: &mut Account) -> (Request, History) {
        let mut request = self.clone();
        let mut history = if self.needs_store(&history, account) {
            request.subject = Some(Subject::Objects(ModelName::Store));
            request.has_become_store = true;
            if self.reader().mapping().is_some_and(|mapping| mapping.missing().is_none())
                && stores::are_counters(account)
            {
                request.options.initial.get_or_insert(Value::Int(0));
            }
            account.for_store(history, self.reader())
        } else {
            account.keep_plain();
            history
        };

        // The questions of the account take the place of this mark.
        history.set_unjudged(None);
        (request, history)
    }

    /// What had to be assumed or left out. A mapping settles the assumptions.
    pub(crate) fn questions(&self, account: &Account) -> Vec<OpenQuestion> {
        let all = account.questions().iter().chain(&account.beyond_plain().dropped);
        all.filter_map(|question| self.unsettled(question)).collect()
    }

    /// Adds a question for each argument or result that a check has not used.
    pub(crate) fn add_unused_parts(
        &self,
        questions: &mut Vec<OpenQuestion>,
        account: &Account,
        history: &History,
        checked: &Question,
    ) {
        let empty_read = self.reader().mapping().and_then(|mapping| stores::empty_read(mapping, history, checked));
        for unused in stores::unused_parts(account, history, checked).into_iter().chain(empty_read) {
            if questions.iter().all(|known| known.subject != unused.subject) {
                questions.extend(self.unsettled(&unused));
            }
        }
    }

    fn unsettled(&self, question: &OpenQuestion) -> Option<OpenQuestion> {
        let mut question = question.clone();
        if !self.has_mapping() {
            return Some(question);
        }

        for stake in [&mut question.for_valid, &mut question.for_invalid] {
            *stake = if *stake == Stake::Open { Stake::Open } else { Stake::None };
        }
        Some(question).filter(OpenQuestion::is_undecided)
    }

    /// True if real time alone orders the operations, so that it does not matter which client made them.
    pub(crate) fn needs_no_processes(&self) -> bool {
        let has_owners = self.subject.is_some_and(|subject| subject.name().ends_with("-mutex"));
        matches!(self.consistency(), Consistency::Level(Level::Linearizable | Level::StrictSerializable)) && !has_owners
    }

    pub(crate) fn guess(&self, history: &History) -> Result<Subject, Unclear> {
        Subject::guess(history, self.options.consistency)
    }

    /// Says which parts of the request had to be guessed.
    pub(crate) fn guessed(&self) -> Option<&'static str> {
        match (self.subject, self.options.consistency) {
            _ if self.has_become_store => Some("its operations need that model"),
            _ if self.options.model_program.is_some() => None,
            (None, None) => Some("guessed from the operations"),
            (None, Some(_)) => Some("the model is guessed from the operations"),
            (_, None) => Some("the consistency is guessed"),
            _ => None,
        }
    }

    /// True if the user named neither the model nor the level.
    pub(crate) fn guessed_all(&self) -> bool {
        self.subject.is_none() && self.options.consistency.is_none()
    }

    /// The requested guarantee, or the usual one for the model.
    pub(crate) fn consistency(&self) -> Consistency {
        let usual = self.subject.map_or(Consistency::Level(Level::Linearizable), |subject| subject.usual(true));
        self.options.consistency.unwrap_or(usual)
    }

    /// Builds the question for the checkers.
    pub(crate) fn question(&self, subject: Subject, has_real_time: bool) -> Question {
        let mut question = Question::new(subject, self.options.consistency.unwrap_or(subject.usual(has_real_time)));
        question.initial = self.options.initial.clone();
        // Only a store tells a missing key from one that has its initial value.
        if subject.model_kind() != Some(ModelKind::Store)
            && initial::accepted(subject) != Initial::Fixed
            && self.options.model_program.is_none()
        {
            question.initial = question.initial.or_else(|| self.reader().mapping()?.missing().cloned());
        }
        question.transactions = self.options.transactions;
        question.invariants = self.options.invariants.clone();
        question.advice = Advice::WithFlags;
        question
    }

    /// Rejects options that do not apply to the subject and would be ignored.
    pub(crate) fn refuse_unused_options(&self, subject: Subject) -> Result<(), CheckError> {
        let CheckOptions { initial, transactions, invariants: given, max_lost, .. } = &self.options;
        let of = |invariants: &[Invariant]| matches!(subject, Subject::Invariant(one) if invariants.contains(&one));
        let of_registers = subject == Subject::Transactions(Workload::RwRegister);
        let of_transactions = matches!(subject, Subject::Transactions(_));

        let accepted = initial::accepted(subject);
        if matches!(initial, Some(Value::Map(_))) && accepted == Initial::Number {
            let problem = format!("--initial: expected a number for {}, found an object", subject.name());
            return Err(CheckError::new(ErrorKind::Options, problem));
        }

        let has_first_keys = matches!(initial, Some(Value::Map(_))) && subject.model_kind() == Some(ModelKind::Store);
        if initial.is_some()
            && !has_first_keys
            && self.reader().mapping().is_some_and(|mapping| mapping.missing().is_some())
        {
            let problem = "`missing` excludes an initial value, except for the first keys of the model `store`";
            return Err(CheckError::new(ErrorKind::Options, problem));
        }

        let has_missing = self.options.missing.as_ref().is_some_and(|answer| *answer != Value::Nil);
        let with_initial = initial::models();
        let options = [
            ("--initial", initial.is_some(), accepted != Initial::Fixed, with_initial.as_str()),
            ("--missing", has_missing, missing::can_be_empty(subject), "kv, store, fifo-queue, stack or rw-register"),
            ("--total", given.total.is_some(), of(&[Invariant::Bank]), "bank"),
            ("--negative-balances", given.negative_balances, of(&[Invariant::Bank]), "bank"),
            (
                "--linearizable",
                given.linearizable,
                of(&[Invariant::SetFull, Invariant::Monotonic, Invariant::Bank]),
                "set-full, monotonic or bank",
            ),
            (
                "--duplicates",
                given.duplicates,
                of(&[Invariant::Queue, Invariant::Set]),
                "queue or set with --consistency invariant",
            ),
            ("--max-versions", given.max_versions.is_some(), of(&[Invariant::Staleness]), "staleness"),
            ("--max-staleness", given.max_nanoseconds.is_some(), of(&[Invariant::Staleness]), "staleness"),
            (
                "--max-lost",
                max_lost.is_some(),
                of(&[Invariant::Set, Invariant::SetFull]),
                "set or set-full with --consistency invariant",
            ),
            ("--linearizable-keys", transactions.linearizable_keys, of_transactions, "rw-register"),
            ("--sequential-keys", transactions.sequential_keys, of_transactions, "rw-register"),
            ("--wfr-keys", transactions.wfr_keys, of_registers, "rw-register"),
        ];
        match options.into_iter().find(|(_, is_asked, suits, _)| *is_asked && !suits) {
            None => Ok(()),
            Some((option, .., models)) => {
                let problem = format!("{option} does not apply to {}: expected --model {models}", subject.name());
                Err(CheckError::new(ErrorKind::Options, problem))
            }
        }
    }
}

/// Resolves the name of a model. Some names are ambiguous without the requested guarantee: a set is both an object and
/// an invariant.
fn subject(name: &str, consistency: Option<Consistency>) -> Result<Subject, CheckError> {
    if let Some(subject) = names::of_maelstrom(name) {
        return Ok(subject);
    }

    let workload = Workload::from_name(name).map(Subject::Transactions);
    let objects = ModelName::from_name(name).map(Subject::Objects);
    let invariant = Invariant::from_name(name).map(Subject::Invariant);
    let found = match consistency {
        Some(Consistency::Invariant) => invariant.or(workload).or(objects),
        _ => workload.or(objects).or(invariant),
    };
    found.ok_or_else(|| {
        let problem = format!("there is no model {name:?}; available: {}", model_names().join(", "));
        CheckError::new(ErrorKind::UnknownModel, problem)
    })
}

/// The names of all models of histories.
pub fn model_names() -> Vec<&'static str> {
    let objects = ModelName::all().map(|model| model.name());
    let workloads = Workload::ALL.iter().map(|workload| workload.name());
    let invariants = Invariant::ALL.iter().map(|invariant| invariant.name());
    let of_maelstrom = names::MAELSTROM_WORKLOADS.map(|(name, _)| name);
    let names: IndexSet<&str, FxBuildHasher> = objects.chain(workloads).chain(invariants).chain(of_maelstrom).collect();
    names.into_iter().collect()
}
