//! Operations that returned `false`: a `cas` that found another value, or a lock held by another client.
//!
//! Like failed operations, they changed nothing. In addition, a refused `cas` observed the register, and
//! linearizability takes that observation into account.

use crate::History;
use crate::history::{Operation, Outcome, Value};
use crate::linearizability;
use crate::model::{Call, Model, ModelKind, ModelMismatch, ModelName, VersionedRegister};
use crate::verdict::{Budget, Verdict};

use super::subset::Subset;
use super::ties;

pub(super) fn is_refused(operation: Operation<'_>) -> bool {
    operation.outcome() == Outcome::Ok
        && *operation.result() == Value::Bool(false)
        && matches!(operation.function(), "cas" | "acquire" | "release")
}

/// Removes refused operations. Returns `None` if there are none.
pub(super) fn without(history: &History) -> Option<Subset> {
    // Most histories contain no `false` at all.
    history.id_of(&Value::Bool(false))?;
    let has_refused = history.operations().any(is_refused);
    has_refused.then(|| Subset::new(history, |id| !is_refused(history.operation(id))))
}

/// Checks objects for linearizability; for registers, including the observation of each refused `cas`.
pub(super) fn linearizable(
    history: &History,
    model: ModelName,
    initial: Option<&Value>,
    budget: &Budget,
) -> Result<Verdict, ModelMismatch> {
    ties::linearizable(history, budget, &|history, budget| with_refusals(history, model, initial, budget))
}

fn with_refusals(
    history: &History,
    model: ModelName,
    initial: Option<&Value>,
    budget: &Budget,
) -> Result<Verdict, ModelMismatch> {
    let knows_refusals = || model.kind() == ModelKind::Store || VersionedRegister::new(history, None).is_some();
    let Some(subset) = without(history).filter(|_| !knows_refusals()) else {
        return (model.row().check)(history, initial, *budget);
    };
    let verdict = subset.translate((model.row().check)(&subset.history, initial, *budget)?);
    let has_refused_cas = model.is_register() && history.operations().any(|o| o.function() == "cas" && is_refused(o));
    if verdict != Verdict::Valid || !has_refused_cas {
        return Ok(verdict);
    }

    linearizability::check_keys_with(history, &RegisterWithResults::new(history, initial), *budget)
}

/// A register whose `cas` returns true only if it found the expected value.
pub(crate) struct RegisterWithResults {
    initial: Value,
    /// True if the register may hold nil. Otherwise a nil result means that the read was not recorded.
    may_hold_nil: bool,
}

impl RegisterWithResults {
    pub(crate) fn new(history: &History, initial: Option<&Value>) -> RegisterWithResults {
        let initial = initial.cloned().unwrap_or_default();
        let may_hold_nil = initial == Value::Nil || history.operations().any(writes_nil);
        RegisterWithResults { initial, may_hold_nil }
    }
}

fn writes_nil(operation: Operation<'_>) -> bool {
    let is_nil = match operation.argument() {
        Value::Nil => operation.function() == "write",
        argument => operation.function() == "cas" && argument.as_pair().is_some_and(|(_, new)| *new == Value::Nil),
    };
    is_nil && operation.outcome() != Outcome::Fail && !is_refused(operation)
}

impl Model for RegisterWithResults {
    type State = Value;

    fn initial(&self) -> Value {
        self.initial.clone()
    }

    fn step(&self, state: &Value, call: Call<'_>) -> Option<Value> {
        match (call.function, call.argument.as_pair(), call.result) {
            ("read", _, Some(answer)) => {
                (answer == state || *answer == Value::Nil && !self.may_hold_nil).then(|| state.clone())
            }
            ("read", _, None) => Some(state.clone()),
            ("write", ..) => Some(call.argument.clone()),
            ("cas", Some((expected, _)), Some(Value::Bool(false))) => (expected != state).then(|| state.clone()),
            ("cas", Some((expected, new)), _) => (expected == state).then(|| new.clone()),
            _ => None,
        }
    }

    fn observes(&self, call: Call<'_>) -> bool {
        call.function == "read" || call.result == Some(&Value::Bool(false))
    }

    fn describe(&self, state: &Value) -> String {
        state.to_string()
    }

    fn heap_bytes(&self, state: &Value) -> usize {
        state.heap_bytes()
    }
}
