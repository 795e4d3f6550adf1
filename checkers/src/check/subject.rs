//! The [`Subject`] and the [`Consistency`] of a question: their names, which of them go together, and how the subject is
//! recognised from the operations.

use rustc_hash::FxHashSet;
use thiserror::Error;

use crate::history::{Outcome, Value};
use crate::invariants::Invariant;
use crate::levels::Level;
use crate::model::{self, Among, ModelKind, ModelName, ModelSpec};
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
        SubjectSpec::from(self).name()
    }

    /// The guarantee to check by default.
    pub fn usual(self, has_real_time: bool) -> Consistency {
        SubjectSpec::from(self).usual(has_real_time)
    }

    /// True if this guarantee can be checked for this subject.
    pub fn decides(self, consistency: Consistency) -> bool {
        SubjectSpec::from(self).decides(consistency)
    }

    /// A description of the guarantees that can be checked.
    pub fn decided(self) -> &'static str {
        SubjectSpec::from(self).decided()
    }

    /// Determines the subject from the operations, and from the requested guarantee if there is one.
    ///
    /// # Errors
    /// If no subject matches, or several do.
    pub fn guess(history: &History, consistency: Option<Consistency>) -> Result<Subject, Unclear> {
        Ok(match SubjectSpec::guess_among(history, consistency, Among::Variants)? {
            SubjectSpec::Objects(model) => Subject::Objects(model.variant.expect("the candidates have variants")),
            SubjectSpec::Transactions(workload) => Subject::Transactions(workload),
            SubjectSpec::Invariant(invariant) => Subject::Invariant(invariant),
        })
    }
}

/// A decoded [`Subject`]. It can also be a model that has no [`ModelName`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SubjectSpec {
    /// Operations on objects of this model.
    Objects(&'static ModelSpec),
    /// Transactions.
    Transactions(Workload),
    /// A workload whose results keep an invariant.
    Invariant(Invariant),
}

impl From<Subject> for SubjectSpec {
    fn from(subject: Subject) -> SubjectSpec {
        match subject {
            Subject::Objects(model) => SubjectSpec::Objects(model.spec()),
            Subject::Transactions(workload) => SubjectSpec::Transactions(workload),
            Subject::Invariant(invariant) => SubjectSpec::Invariant(invariant),
        }
    }
}

impl SubjectSpec {
    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            SubjectSpec::Objects(model) => model.name,
            SubjectSpec::Transactions(workload) => workload.name(),
            SubjectSpec::Invariant(invariant) => invariant.name(),
        }
    }

    /// The kind of the model, if the history operates on objects.
    pub fn model_kind(self) -> Option<ModelKind> {
        match self {
            SubjectSpec::Objects(model) => Some(model.kind),
            SubjectSpec::Transactions(_) | SubjectSpec::Invariant(_) => None,
        }
    }

    /// The guarantee to check by default.
    pub fn usual(self, has_real_time: bool) -> Consistency {
        match self {
            SubjectSpec::Objects(_) => Consistency::Level(Level::Linearizable),
            SubjectSpec::Transactions(_) if !has_real_time => Consistency::Level(Level::StrongSessionSerializable),
            SubjectSpec::Transactions(_) => Consistency::Level(Level::StrictSerializable),
            SubjectSpec::Invariant(_) => Consistency::Invariant,
        }
    }

    /// True if this guarantee can be checked for this subject.
    pub fn decides(self, consistency: Consistency) -> bool {
        match (self, consistency) {
            (SubjectSpec::Invariant(_), Consistency::Invariant) => true,
            _ if self.is_only_linearizable() => consistency == Consistency::Level(Level::Linearizable),
            (SubjectSpec::Objects(_) | SubjectSpec::Transactions(_), Consistency::Fingerprint) => true,
            (SubjectSpec::Objects(model), Consistency::Level(level)) => {
                matches!(level, Level::Linearizable | Level::Eventual)
                    || model.is_register() && causal::DECIDED.contains(&level)
            }
            (SubjectSpec::Transactions(_), Consistency::Level(level)) => {
                level.is_transactional() || causal::DECIDED.contains(&level)
            }
            // Parallel snapshot isolation permits long forks, so the invariant can also be requested by the name of
            // that level.
            (SubjectSpec::Invariant(invariant), Consistency::Level(level)) => {
                invariant == Invariant::LongFork && level == Level::ParallelSnapshotIsolation
            }
            _ => false,
        }
    }

    /// A description of the guarantees that can be checked.
    pub fn decided(self) -> &'static str {
        match self {
            _ if self.is_only_linearizable() => "linearizable",
            SubjectSpec::Objects(model) if model.is_register() => {
                "linearizable, sequential, a causal level, a session guarantee, eventual or fingerprint"
            }
            SubjectSpec::Objects(_) => "linearizable, eventual or fingerprint",
            SubjectSpec::Transactions(_) => {
                "a transactional level such as serializable, a causal level, or fingerprint"
            }
            SubjectSpec::Invariant(_) => Consistency::Invariant.name(),
        }
    }

    /// Determines the subject from the operations, and from the requested guarantee if there is one.
    ///
    /// # Errors
    /// If no subject matches, or several do.
    pub fn guess(history: &History, consistency: Option<Consistency>) -> Result<SubjectSpec, Unclear> {
        SubjectSpec::guess_among(history, consistency, Among::All)
    }

    /// The other checks would not understand the results of these models.
    fn is_only_linearizable(self) -> bool {
        [ModelSpec::store(), ModelSpec::external()].map(SubjectSpec::Objects).contains(&self)
    }

    fn guess_among(history: &History, consistency: Option<Consistency>, among: Among) -> Result<SubjectSpec, Unclear> {
        let transactions = || Workload::guess(history).map(SubjectSpec::Transactions);
        let invariant = || Invariant::guess(history).map(SubjectSpec::Invariant);
        let objects = || model::fit(history, among).map(SubjectSpec::Objects).map_err(Unclear::from);
        match consistency {
            Some(Consistency::Invariant) => invariant().ok_or(Unclear::Invariant),
            Some(Consistency::Level(level)) if level.is_transactional() => match transactions() {
                Some(subject) => Ok(subject),
                None if history.is_empty() => Ok(SubjectSpec::Transactions(Workload::ListAppend)),
                None => Err(Unclear::Transactions),
            },
            Some(Consistency::Level(Level::Eventual)) => {
                Ok(transactions().or_else(|| objects().ok()).unwrap_or(SubjectSpec::Objects(ModelName::Kv.spec())))
            }
            Some(Consistency::Level(level)) if level != Level::Linearizable => {
                Ok(transactions().unwrap_or(SubjectSpec::Objects(ModelName::Kv.spec())))
            }
            // All models give the same verdict on an empty history.
            _ if history.is_empty() => Ok(SubjectSpec::Objects(ModelName::Register.spec())),
            Some(_) => transactions().map_or_else(objects, Ok),
            None => {
                let before = || {
                    Invariant::guess_before_models(history)
                        .or_else(|| comments_workload(history))
                        .map(SubjectSpec::Invariant)
                };
                let some = transactions().or_else(before).or_else(|| objects().ok()).or_else(invariant);
                some.map_or_else(objects, Ok)
            }
        }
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
