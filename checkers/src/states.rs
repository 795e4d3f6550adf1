//! The value of each key after each of its operations, for pages. Unlike a checker, it continues after a violation.
//!
//! ```text
//!   write 5  ok        5
//!   read     → 5       5
//!   write 7  ok        7
//!   read     → 5    ✗  7     no legal order of the earlier operations allows this result
//! ```

mod external;
mod legal_order;
mod machine;
mod register;
mod store;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::check::{InitialByKey, Question, Subject};
use crate::model::{self, Fit, ModelName, VersionedRegister};
use crate::sorting::SharedSort;
use crate::{History, Operation, OperationId, Outcome, Value, ValueId};

use legal_order::legal_order;
pub(crate) use machine::{Machine, machine};
pub(crate) use register::register_machine;
pub(crate) use store::store_machine;

/// The values of one key.
#[derive(Debug)]
#[non_exhaustive]
pub struct KeyStates {
    /// The operations on the key, in a legal order.
    pub steps: Vec<KeyStep>,
}

/// An operation and its effect.
#[derive(Debug)]
#[non_exhaustive]
pub struct KeyStep {
    /// The operation.
    pub operation: OperationId,
    /// The value after the operation.
    pub state: String,
    /// False if no legal order of the earlier operations allows the result of this one.
    pub is_legal: bool,
}

impl KeyStates {
    /// True if all results are possible.
    pub fn is_legal(&self) -> bool {
        self.steps.iter().all(|step| step.is_legal)
    }
}

/// The initial values of the keys.
pub(crate) enum Start<'a> {
    Unknown,
    /// One value for all keys. `None` is the default of the model.
    Same(Option<&'a Value>),
    ByKey(InitialByKey<'a>),
}

impl<'a> Start<'a> {
    fn new(history: &History, question: Option<&'a Question>) -> Start<'a> {
        let Some(question) = question else { return Start::Unknown };
        // The default of a model that was not checked says nothing about this history.
        if question.initial.is_none() && question.subject.model_kind().is_none() {
            return Start::Unknown;
        }

        InitialByKey::new(history, question).map_or(Start::Same(question.initial.as_ref()), Start::ByKey)
    }

    /// The value that was given for all keys.
    pub(crate) fn value(&self) -> Option<&'a Value> {
        match self {
            Start::Same(value) => *value,
            Start::Unknown | Start::ByKey(_) => None,
        }
    }
}

/// Returns the values of keys with up to `limit` operations in all, first those that `proof` accesses.
///
/// The model and the initial value are those of the question. If it names no model, the model is detected.
pub fn key_states(
    history: &History,
    question: Option<&Question>,
    proof: &[OperationId],
    limit: usize,
) -> Vec<KeyStates> {
    if let Some(mut model) = question.and_then(|question| question.external.as_deref()) {
        return of_machine(history, &mut model, proof, limit);
    }

    let start = Start::new(history, question);
    if let Some(Subject::Objects(model)) = question.map(|question| question.subject) {
        return under_model(history, model, start, proof, limit);
    }

    let Ok(model) = model::fit(history) else { return Vec::new() };
    let states = under_model(history, model, start, proof, limit);
    if is_ambiguous(model) && !states.iter().all(KeyStates::is_legal) {
        return Vec::new();
    }
    states
}

/// True if detection cannot distinguish the model from another one, which may allow other results.
fn is_ambiguous(model: ModelName) -> bool {
    ModelName::all().any(|other| matches!(other.row().fit, Fit::Never) && other.functions() == model.functions())
}

fn under_model(
    history: &History,
    model: ModelName,
    start: Start<'_>,
    proof: &[OperationId],
    limit: usize,
) -> Vec<KeyStates> {
    let Some(new_machine) = model.row().states else { return Vec::new() };
    // The arguments and results of such registers are not their values.
    if model.is_register() && VersionedRegister::new(history, None).is_some() {
        return Vec::new();
    }

    of_machine(history, &mut *new_machine(history, start), proof, limit)
}

fn of_machine(history: &History, machine: &mut dyn Machine, proof: &[OperationId], mut limit: usize) -> Vec<KeyStates> {
    let mut states = Vec::new();
    for operations in by_key(history, proof) {
        if operations.len() > limit || !operations.iter().all(|operation| machine.supports(*operation)) {
            continue;
        }

        limit -= operations.len();
        let mut steps = legal_order(machine, &operations);
        if machine.ends_at_violation()
            && let Some(wrong) = steps.iter().position(|step| !step.is_legal)
        {
            steps.truncate(wrong + 1);
        }
        if !steps.is_empty() {
            states.push(KeyStates { steps });
        }
    }
    states
}

/// Groups the operations that may have happened. The keys of the proof come first.
fn by_key<'a>(history: &'a History, proof: &[OperationId]) -> Vec<Vec<Operation<'a>>> {
    let mut keys: FxHashMap<Option<ValueId>, Vec<Operation<'_>>> = FxHashMap::default();
    for operation in history.operations().filter(|operation| operation.outcome() != Outcome::Fail) {
        keys.entry(operation.key_id()).or_default().push(operation);
    }

    let first: FxHashSet<Option<ValueId>> = proof.iter().map(|id| history.operation(*id).key_id()).collect();
    let mut groups: Vec<_> = keys.into_values().collect();
    groups.shared_sort_by_key(|operations| {
        let key = operations[0].key_id();
        (!first.contains(&key), key)
    });
    groups
}

#[cfg(test)]
mod tests {
    use crate::{Consistency, Level, history};

    use super::*;

    /// Returns the values of a history with one operation a line: process, invocation, completion, function, argument
    /// and result.
    fn states(operations: &[(u32, u32, u32, &str, &str, &str)]) -> Vec<String> {
        states_for(None, operations)
    }

    /// The same for a checked model, and operations one after the other: function, argument and result.
    fn checked(model: &str, initial: Option<Value>, operations: &[[&str; 3]]) -> Vec<String> {
        let subject = Subject::Objects(ModelName::from_name(model).expect("the model exists"));
        let question = Question { initial, ..Question::new(subject, Consistency::Level(Level::Linearizable)) };
        let timed =
            operations.iter().zip(0..).map(|(&[f, argument, result], n)| (0, 2 * n, 2 * n + 1, f, argument, result));
        states_for(Some(&question), &timed.collect::<Vec<_>>())
    }

    fn states_for(question: Option<&Question>, operations: &[(u32, u32, u32, &str, &str, &str)]) -> Vec<String> {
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
        let keys = key_states(&history, question, &[], usize::MAX);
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

    #[test]
    fn the_checked_model_decides_what_is_legal() {
        let bag = [["enqueue", "1", "1"], ["enqueue", "2", "2"], ["dequeue", "null", "2"]];
        assert!(checked("fifo-queue", None, &bag)[2].ends_with('!'));
        assert!(!checked("unordered-queue", None, &bag)[2].ends_with('!'));
    }

    #[test]
    fn a_guess_between_models_marks_no_operation() {
        let bag = [(0, 1, 2, "enqueue", "1", "1"), (0, 3, 4, "enqueue", "2", "2"), (0, 5, 6, "dequeue", "null", "2")];
        assert_eq!(states(&bag[..2]).len(), 2);
        assert!(states(&bag).is_empty());
    }

    #[test]
    fn values_begin_with_the_checked_initial_value() {
        let sums = [["add", "1", "1"], ["read", "null", "11"], ["add", "2", "2"], ["read", "null", "11"]];
        assert_eq!(checked("counter", Some(Value::Int(10)), &sums), ["11", "11", "13", "13!"]);

        let reads = [["read", "null", "5"], ["read", "null", "null"], ["write", "5", "5"]];
        assert_eq!(checked("kv", None, &reads), ["nil!", "nil", "5"]);
        assert_eq!(checked("kv", Some(Value::Int(5)), &reads), ["5", "5", "5"], "nil is a read that was not recorded");

        let by_key = Value::Map([(Value::text("1"), Value::Int(5))].into());
        assert_eq!(checked("kv", Some(by_key), &reads), ["5", "5!", "5"]);
    }

    #[test]
    fn an_invariant_implies_no_initial_value() {
        let bank = Question::new(Subject::Invariant(crate::invariants::Invariant::Bank), Consistency::Invariant);
        assert_eq!(states_for(Some(&bank), &[(0, 1, 2, "read", "null", "[5,5]")]), ["[5 5]"]);
    }

    #[test]
    fn a_refused_cas_changes_nothing() {
        let refusals = [["write", "5", "5"], ["cas", "[6,7]", "false"], ["cas", "[5,7]", "false"]];
        assert_eq!(checked("kv", None, &refusals), ["5", "5", "5!"]);
    }
}
