//! The value of each key after each of its operations.
//!
//! ```text
//!   write 5  ok        5
//!   read     → 5       5
//!   write 7  ok        7
//!   read     → 5    ✗  7     no legal order of the earlier operations allows this result
//! ```

mod legal_order;

use std::collections::{BTreeMap, HashSet};

use shakedown_checkers::model::{Call, Counter, FifoQueue, Model, PriorityQueue, Set, Stack, StringKv, UnorderedQueue};
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, ModelName, Operation, OperationId, Outcome, Value, ValueId};

use self::legal_order::legal_order;
use super::text::grouped;
use super::witness::Witness;
use crate::record::RunRecord;

/// The maximum number of operations with a value on a page.
const OPERATIONS: usize = 4_000;
/// Longer histories are not examined.
const LONGEST_HISTORY: usize = 20_000;

/// The operations on one key, in a legal order.
pub struct KeyStates {
    pub steps: Vec<KeyStep>,
}

pub struct KeyStep {
    pub operation: OperationId,
    /// The value after the operation.
    pub state: String,
    /// False if no legal order of the earlier operations allows the result of this one.
    pub is_legal: bool,
}

/// Returns the values of the keys, first those of the witness. Returns nothing if no model of single keys fits, or if
/// the history is long.
pub fn of(record: &RunRecord, history: &History, witness: Option<&Witness>) -> Vec<KeyStates> {
    if history.len() > LONGEST_HISTORY {
        return Vec::new();
    }
    let states = match ModelName::guess(history) {
        Some(ModelName::Register | ModelName::CasRegister | ModelName::Kv) => {
            each_key(history, witness, &Cell::of(history))
        }
        Some(ModelName::StringKv) => each_key(history, witness, &StringKv),
        Some(ModelName::Counter) => each_key(history, witness, &Counter),
        Some(ModelName::Set) => each_key(history, witness, &Set),
        Some(ModelName::FifoQueue) => each_key(history, witness, &FifoQueue),
        Some(ModelName::UnorderedQueue) => each_key(history, witness, &UnorderedQueue),
        Some(ModelName::Stack) => each_key(history, witness, &Stack),
        Some(ModelName::PriorityQueue) => each_key(history, witness, &PriorityQueue),
        _ => return Vec::new(),
    };
    // The history was checked with another model, such as one with another initial value.
    let is_linearizable = record.fingerprint.iter().any(|level| level == "linearizable");
    let is_legal = states.iter().flat_map(|key| &key.steps).all(|step| step.is_legal);
    if is_linearizable && !is_legal { Vec::new() } else { states }
}

/// Returns the reason why the page lacks the values of some keys, if it is the size of the history.
pub fn missing(history: &History, states: &[KeyStates]) -> Option<String> {
    let limit = if history.len() > LONGEST_HISTORY {
        format!("histories of up to {} operations", grouped(LONGEST_HISTORY as u64))
    } else if !states.is_empty() && history.len() > OPERATIONS {
        format!("some keys, with {} operations in all", grouped(OPERATIONS as u64))
    } else {
        return None;
    };
    Some(format!("The value after each operation is shown only for {limit}."))
}

/// The additions to a [`Model`] that placing operations requires.
trait Placed: Model {
    /// Returns the state after an operation whose result is impossible, if it changed the state all the same.
    fn forced(&self, call: Call<'_>) -> Option<Self::State> {
        let _ = call;
        None
    }

    /// Returns false if no result depends on whether this operation took effect.
    fn is_seen(&self, call: Call<'_>) -> bool {
        !self.observes(call)
    }
}

impl Placed for StringKv {}
impl Placed for Counter {}
impl Placed for Set {}
impl Placed for FifoQueue {}
impl Placed for UnorderedQueue {}
impl Placed for Stack {}
impl Placed for PriorityQueue {}

fn each_key<M: Placed>(history: &History, witness: Option<&Witness>, model: &M) -> Vec<KeyStates> {
    let mut keys: BTreeMap<Option<ValueId>, Vec<Operation<'_>>> = BTreeMap::new();
    for operation in history.operations().filter(|operation| operation.outcome() != Outcome::Fail) {
        keys.entry(operation.key_id()).or_default().push(operation);
    }
    let shown: HashSet<Option<ValueId>> =
        witness.iter().flat_map(|witness| &witness.proofs).map(|proof| history.operation(proof.id).key_id()).collect();
    let mut keys: Vec<(Option<ValueId>, Vec<Operation<'_>>)> = keys.into_iter().collect();
    keys.shared_sort_by_key(|(key, _)| !shown.contains(key));
    let mut left = OPERATIONS;
    let mut states = Vec::new();
    for (_, operations) in keys {
        if operations.len() <= left && operations.iter().all(|call| model.refuses(Call::of(*call, model)).is_none()) {
            left -= operations.len();
            let steps = legal_order(model, &operations);
            if !steps.is_empty() {
                states.push(KeyStates { steps });
            }
        }
    }
    states
}

/// A register whose initial value is unknown, because users may choose it.
struct Cell<'a> {
    /// All values that any operation writes. The initial value is none of them.
    written: HashSet<&'a Value>,
    /// All values that any operation read or expected.
    read: HashSet<&'a Value>,
}

impl<'a> Cell<'a> {
    fn of(history: &'a History) -> Cell<'a> {
        let (mut written, mut read) = (HashSet::new(), HashSet::new());
        for operation in history.operations() {
            match (operation.function(), operation.argument().as_pair()) {
                ("write", _) => _ = written.insert(operation.argument()),
                ("cas", Some((expected, new))) => {
                    read.insert(expected);
                    written.insert(new);
                }
                _ => _ = read.insert(operation.result()),
            }
        }
        Cell { written, read }
    }
}

impl Model for Cell<'_> {
    /// `None` until an operation tells the initial value.
    type State = Option<Value>;

    fn initial(&self) -> Option<Value> {
        None
    }

    fn step(&self, state: &Option<Value>, call: Call<'_>) -> Option<Option<Value>> {
        let holds = |value: &Value| match state {
            Some(state) => state == value,
            None => *value == Value::Nil || !self.written.contains(value),
        };
        match (call.function, call.argument.as_pair()) {
            ("write", _) => Some(Some(call.argument.clone())),
            ("cas", Some((expected, new))) => holds(expected).then(|| Some(new.clone())),
            ("read", _) => match call.result {
                Some(answer) => holds(answer).then(|| Some(answer.clone())),
                None => Some(state.clone()),
            },
            _ => None,
        }
    }

    fn describe(&self, state: &Option<Value>) -> String {
        state.as_ref().unwrap_or(&Value::Nil).to_string()
    }
}

impl Placed for Cell<'_> {
    /// A conditional write that succeeded has changed the value, even if its condition was false.
    fn forced(&self, call: Call<'_>) -> Option<Option<Value>> {
        let (_, new) = call.argument.as_pair().filter(|_| call.function == "cas")?;
        Some(Some(new.clone()))
    }

    fn is_seen(&self, call: Call<'_>) -> bool {
        let new = match (call.function, call.argument.as_pair()) {
            ("cas", Some((_, new))) => new,
            ("write", _) => call.argument,
            _ => return false,
        };
        self.read.contains(new)
    }
}

#[cfg(test)]
mod tests {
    use shakedown_checkers::history;

    use super::*;

    /// Returns the values of a history with one operation a line: process, invocation, completion, function, argument
    /// and result.
    fn states(operations: &[(u32, u32, u32, &str, &str, &str)]) -> Vec<String> {
        let mut events = Vec::new();
        for (process, from, to, function, argument, result) in operations {
            let event = |kind: &str, value: &str| {
                format!(r#"{{"process":{process},"type":"{kind}","f":"{function}","key":1,"value":{value}}}"#)
            };
            events.push((from, event("invoke", argument)));
            let kind = if *result == "?" { "info" } else { "ok" };
            events.push((to, event(kind, if *result == "?" { argument } else { result })));
        }
        events.sort();
        let text: Vec<String> = events.into_iter().map(|(_, event)| event).collect();
        let history = history::read("test", text.join("\n").as_bytes()).expect("it is a history");
        let keys = each_key(&history, None, &Cell::of(&history));
        let steps = keys.iter().flat_map(|key| &key.steps);
        steps.map(|step| format!("{}{}", step.state, if step.is_legal { "" } else { "!" })).collect()
    }

    #[test]
    fn each_operation_has_the_value_after_it() {
        let writes = [(0, 1, 2, "write", "5", "5"), (1, 3, 4, "cas", "[5,7]", "[5,7]")];
        assert_eq!(states(&[&writes[..], &[(0, 5, 6, "read", "null", "7")]].concat()), ["5", "7", "7"]);
        assert_eq!(states(&[&writes[..], &[(0, 5, 6, "read", "null", "5")]].concat()), ["5", "7", "7!"]);
    }

    #[test]
    fn an_operation_in_progress_takes_effect_when_it_is_seen() {
        let open = [(0, 1, 9, "write", "5", "5"), (1, 2, 3, "read", "null", "5")];
        assert_eq!(states(&open), ["5", "5"]);
        let unknown = [(0, 1, 2, "write", "5", "?"), (1, 3, 4, "write", "6", "6"), (2, 5, 6, "read", "null", "5")];
        assert_eq!(states(&unknown), ["6", "5", "5"]);
    }

    #[test]
    fn concurrent_operations_are_in_the_order_of_their_completion() {
        let write = |process, from, to, value| (process, from, to, "write", value, value);
        assert_eq!(states(&[write(0, 1, 6, "5"), write(1, 2, 4, "6"), write(2, 3, 5, "7")]), ["6", "7", "5"]);
        let read = (0, 10, 11, "read", "null", "5");
        assert_eq!(
            states(&[write(0, 1, 9, "5"), write(1, 2, 8, "6"), write(2, 3, 7, "7"), read]),
            ["7", "6", "5", "5"]
        );
    }

    #[test]
    fn values_continue_after_an_impossible_result() {
        let twice = [
            (0, 1, 2, "write", "5", "5"),
            (0, 3, 4, "cas", "[5,6]", "[5,6]"),
            (1, 5, 6, "cas", "[5,7]", "[5,7]"),
            (0, 7, 8, "read", "null", "7"),
        ];
        assert_eq!(states(&twice), ["5", "6", "7!", "7"]);
    }
}
