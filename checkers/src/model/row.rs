//! The description of a built-in model: one row of `table.rs`.

use crate::states::{Machine, Start};
use crate::{Budget, History, Value, Verdict};

use super::fit::Fit;
use super::{ModelMismatch, ModelName};

pub(crate) struct Row {
    pub model: ModelName,
    /// The name on the command line.
    pub name: &'static str,
    /// A one-line description.
    pub summary: &'static str,
    /// The functions that the model supports.
    pub functions: &'static [&'static str],
    /// Selects further analyses.
    pub kind: ModelKind,
    /// The initial values that a question may give.
    pub initial: Initial,
    pub fit: Fit,
    pub check: Checker,
    /// `None` if pages show no values for this model.
    pub states: Option<NewMachine>,
}

/// Decides whether a history is linearizable, given the initial value.
type Checker = fn(&History, Option<&Value>, Budget) -> Result<Verdict, ModelMismatch>;

type NewMachine = for<'a> fn(&'a History, Start<'a>) -> Box<dyn Machine + 'a>;

/// What analyses other than linearizability may assume about the operations of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
pub enum Initial {
    /// None: the model always starts in the same state.
    Fixed,
    /// A whole number.
    Number,
    /// Any value.
    Any,
}
