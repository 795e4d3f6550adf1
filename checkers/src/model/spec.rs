//! The description of a built-in model: one row of `table.rs`.

use crate::states::{Machine, Start};
use crate::{Budget, History, Value, Verdict};

use super::fit::Fit;
use super::table::{EXTERNAL, MODELS};
use super::{ModelMismatch, ModelName};

/// A built-in model.
#[derive(Debug)]
pub struct ModelSpec {
    /// The name on the command line.
    pub name: &'static str,
    /// The public name. Models that are newer than the enum have none.
    pub(crate) variant: Option<ModelName>,
    /// A one-line description.
    pub summary: &'static str,
    /// The functions that the model supports.
    pub functions: &'static [&'static str],
    /// Selects further analyses.
    pub kind: ModelKind,
    /// The initial values that a question may give.
    pub initial: Initial,
    pub(crate) fit: Fit,
    pub(crate) check: Checker,
    /// `None` if pages show no values for this model.
    pub(crate) states: Option<NewMachine>,
}

/// Decides whether a history is linearizable, given the initial value.
type Checker = fn(&History, Option<&Value>, Budget) -> Result<Verdict, ModelMismatch>;

type NewMachine = for<'a> fn(&'a History, Start<'a>) -> Box<dyn Machine + 'a>;

/// What analyses other than linearizability may assume about the operations of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ModelKind {
    /// Nothing. This is correct for any model.
    General,
    /// Independent registers. They also have the causal levels and the session guarantees.
    Register,
    /// Registers that transactions access together.
    MultiRegister,
    /// Strings that are replaced or appended to.
    Strings,
    /// A lock that is checked as a register with two values.
    Mutex,
    /// A container from which operations take elements.
    Queue,
    /// A container from which operations take the newest element.
    Stack,
    /// A container whose reads show all elements.
    Set,
    /// A number whose reads show the sum of all changes.
    Counter,
    /// Keys whose writes have conditions and results.
    Store,
}

/// The initial values that a model accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Initial {
    /// None: the model always starts in the same state.
    Fixed,
    /// A whole number.
    Number,
    /// Any value.
    Any,
}

impl ModelSpec {
    /// All models, in the order of listings.
    pub fn all() -> std::slice::Iter<'static, ModelSpec> {
        MODELS.iter()
    }

    /// Returns the model with this name. `queue` is short for `fifo-queue`.
    pub fn named(name: &str) -> Option<&'static ModelSpec> {
        let name = if name == "queue" { "fifo-queue" } else { name };
        ModelSpec::all().find(|model| model.name == name)
    }

    /// The model `store`.
    pub fn store() -> &'static ModelSpec {
        ModelSpec::named("store").expect("the table has this row")
    }

    /// The subject of a question with an [`External`](super::External) model.
    pub fn external() -> &'static ModelSpec {
        &EXTERNAL
    }

    /// True for models of independent registers with `read`, `write` and `cas`.
    pub fn is_register(&self) -> bool {
        self.kind == ModelKind::Register
    }

    /// True if the model has this function.
    pub fn supports(&self, function: &str) -> bool {
        self.functions.contains(&function)
    }
}

impl PartialEq for ModelSpec {
    fn eq(&self, other: &ModelSpec) -> bool {
        self.name == other.name
    }
}

impl Eq for ModelSpec {}
