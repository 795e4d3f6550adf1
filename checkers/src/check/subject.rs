//! The [`Subject`] and the [`Consistency`] of a question: their names, which of them go together, and how the subject is
//! recognised from the operations.

use rustc_hash::FxHashSet;
use thiserror::Error;

use crate::history::{Outcome, Value};
use crate::invariants::Invariant;
use crate::levels::Level;
use crate::model::{self, ModelKind, ModelName};
use crate::transactions::Workload;
use crate::{History, causal};

/// The kind of data that a history operates on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// Operations on objects of this model.
    Objects(ModelName),
    /// Transactions.
    Transactions(Workload),
    /// A workload whose results keep an invariant.
    Invariant(Invariant),
}

/// The guarantee to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// One consistency level.
    Level(Level),
    /// The invariant of the workload.
    Invariant,
    /// All decidable levels: the strongest that hold, and the anomalies that rule out the next ones.
    Fingerprint,
}

/// The subject of a history could not be determined.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Unclear {
    /// No model supports the operations, or several do.
    #[error(transparent)]
    Objects(#[from] model::NoModel),
    /// No transaction appends or writes.
    #[error("no transaction appends or writes")]
    Transactions,
    /// No invariant supports the operations, or several do.
    #[error("no invariant matches the operations, or several do")]
    Invariant,
}

impl Subject {
    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Subject::Objects(model) => model.name(),
            Subject::Transactions(workload) => workload.name(),
            Subject::Invariant(invariant) => invariant.name(),
        }
    }

    /// The kind of the model, if the history operates on objects.
    pub fn model_kind(self) -> Option<ModelKind> {
        match self {
            Subject::Objects(model) => Some(model.kind()),
            Subject::Transactions(_) | Subject::Invariant(_) => None,
        }
    }

    /// The guarantee to check by default.
    pub fn usual(self, has_real_time: bool) -> Consistency {
        match self {
            Subject::Objects(_) => Consistency::Level(Level::Linearizable),
            Subject::Transactions(_) if !has_real_time => Consistency::Level(Level::StrongSessionSerializable),
            Subject::Transactions(_) => Consistency::Level(Level::StrictSerializable),
            Subject::Invariant(_) => Consistency::Invariant,
        }
    }

    /// True if this guarantee can be checked for this subject.
    pub fn decides(self, consistency: Consistency) -> bool {
        match (self, consistency) {
            (Subject::Invariant(_), Consistency::Invariant) => true,
            _ if self.is_only_linearizable() => consistency == Consistency::Level(Level::Linearizable),
            (Subject::Objects(_) | Subject::Transactions(_), Consistency::Fingerprint) => true,
            (Subject::Objects(model), Consistency::Level(level)) => {
                matches!(level, Level::Linearizable | Level::Eventual)
                    || model.is_register() && causal::DECIDED.contains(&level)
            }
            (Subject::Transactions(_), Consistency::Level(level)) => {
                level.is_transactional() || causal::DECIDED.contains(&level)
            }
            // Parallel snapshot isolation permits long forks, so the invariant can also be requested by the name of
            // that level.
            (Subject::Invariant(invariant), Consistency::Level(level)) => {
                invariant == Invariant::LongFork && level == Level::ParallelSnapshotIsolation
            }
            _ => false,
        }
    }

    /// The other checks would not understand the results of these models.
    fn is_only_linearizable(self) -> bool {
        matches!(self, Subject::Objects(ModelName::Store | ModelName::External))
    }

    /// A description of the guarantees that can be checked.
    pub fn decided(self) -> &'static str {
        match self {
            _ if self.is_only_linearizable() => "linearizable",
            Subject::Objects(model) if model.is_register() => {
                "linearizable, sequential, a causal level, a session guarantee, eventual or fingerprint"
            }
            Subject::Objects(_) => "linearizable, eventual or fingerprint",
            Subject::Transactions(_) => "a transactional level such as serializable, a causal level, or fingerprint",
            Subject::Invariant(_) => Consistency::Invariant.name(),
        }
    }

    /// Determines the subject from the operations, and from the requested guarantee if there is one.
    ///
    /// # Errors
    /// If no subject matches, or several do.
    pub fn guess(history: &History, consistency: Option<Consistency>) -> Result<Subject, Unclear> {
        match consistency {
            Some(Consistency::Invariant) => Invariant::guess(history).map(Subject::Invariant).ok_or(Unclear::Invariant),
            Some(Consistency::Level(level)) if level.is_transactional() => match Workload::guess(history) {
                Some(workload) => Ok(Subject::Transactions(workload)),
                None if history.is_empty() => Ok(Subject::Transactions(Workload::ListAppend)),
                None => Err(Unclear::Transactions),
            },
            Some(Consistency::Level(Level::Eventual)) => {
                Ok(guess_transactions_or_objects(history).unwrap_or(Subject::Objects(ModelName::Kv)))
            }
            Some(Consistency::Level(level)) if level != Level::Linearizable => {
                Ok(Workload::guess(history).map_or(Subject::Objects(ModelName::Kv), Subject::Transactions))
            }
            // All models give the same verdict on an empty history.
            _ if history.is_empty() => Ok(Subject::Objects(ModelName::Register)),
            Some(_) => guess_transactions_or_objects(history),
            None => guess_any(history),
        }
    }
}

fn guess_transactions_or_objects(history: &History) -> Result<Subject, Unclear> {
    match Workload::guess(history) {
        Some(workload) => Ok(Subject::Transactions(workload)),
        None => Ok(Subject::Objects(model::fit(history)?)),
    }
}

fn guess_any(history: &History) -> Result<Subject, Unclear> {
    if let Some(workload) = Workload::guess(history) {
        return Ok(Subject::Transactions(workload));
    }
    if let Some(invariant) = Invariant::guess_before_models(history).or_else(|| comments_workload(history)) {
        return Ok(Subject::Invariant(invariant));
    }

    match model::fit(history) {
        Ok(model) => Ok(Subject::Objects(model)),
        Err(no_model) => Invariant::guess(history).map(Subject::Invariant).ok_or(Unclear::Objects(no_model)),
    }
}

/// Recognises the comments workload: plain values are written, and reads return lists of them, which no register does.
fn comments_workload(history: &History) -> Option<Invariant> {
    let (mut written, mut returned) = (FxHashSet::default(), Vec::new());
    for operation in history.operations() {
        match (operation.function(), operation.outcome()) {
            ("write", _) if matches!(operation.argument(), Value::List(_) | Value::Map(_)) => return None,
            ("write", _) => _ = written.insert(operation.argument()),
            ("read", Outcome::Ok) => match operation.result() {
                Value::List(items) => returned.extend(items.iter()),
                Value::Nil => {}
                _ => return None,
            },
            ("read", _) => {}
            _ => return None,
        }
    }
    let is_known = !returned.is_empty() && returned.iter().all(|item| written.contains(item));
    Some(Invariant::Comments).filter(|invariant| is_known && invariant.fits(history))
}

impl Consistency {
    /// Looks up a guarantee by its name on the command line.
    pub fn from_name(name: &str) -> Option<Consistency> {
        match name {
            "invariant" => Some(Consistency::Invariant),
            "fingerprint" => Some(Consistency::Fingerprint),
            level => Level::from_name(level).map(Consistency::Level),
        }
    }

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Consistency::Level(level) => level.name(),
            Consistency::Invariant => "invariant",
            Consistency::Fingerprint => "fingerprint",
        }
    }

    /// All names that [`Consistency::from_name`] accepts, without alternative names of levels.
    pub fn names() -> Vec<&'static str> {
        let levels = Level::ALL.iter().map(|level| level.name());
        levels.chain([Consistency::Invariant.name(), Consistency::Fingerprint.name()]).collect()
    }
}
