//! Fills in arguments that only the completion reveals: the server chose the element, or the client logs requests
//! without their body.
//!
//! Without a mapping, a function is treated in this way only if none of its successful operations has a value in the invocation. `add` is
//! treated so only for sets, because `add nil` to a counter adds one. A history is one of a set if some read returns a
//! list or a set, or if clients ask for elements or remove them. The argument of an operation that did not end `ok`
//! remains unknown.

use shakedown_history::{History, Item, Operation, Outcome, Value, ValueId};

use crate::mapping::is_packed;

/// Functions whose result may repeat their argument.
const WRITE: [&str; 9] = ["add", "remove", "write", "cas", "put", "append", "enqueue", "push", "insert"];

/// Functions that sets have and counters lack.
const OF_SETS: [&str; 2] = ["remove", "contains"];

/// Copies the result of such operations to their argument. *Cost:* linear in the number of operations.
pub(crate) fn fill_from_results(history: &mut History, is_declared: bool) {
    let mut writes: Vec<ValueId> = WRITE.iter().filter_map(|name| function_id(history, name)).collect();
    let revealing = history.operations().filter(|operation| reveals_argument(*operation, &writes));
    let rows: Vec<usize> = revealing.map(|operation| operation.id().row()).collect();
    if rows.is_empty() {
        return;
    }

    let add = function_id(history, "add");
    let remove = function_id(history, "remove");
    let are_sets = has_sets(history);
    writes.retain(|&function| {
        if [add, remove].contains(&Some(function)) {
            // Without `add`, `remove` deletes a key, and may return its value.
            are_sets && add.is_some()
        } else {
            is_declared || !ever_has_argument(history, function)
        }
    });

    let columns = history.columns_mut();
    for row in rows {
        if writes.contains(&columns.function[row]) {
            columns.argument[row] = columns.result[row];
        }
    }
}

fn function_id(history: &History, name: &str) -> Option<ValueId> {
    history.id_of(&Value::text(name))
}

/// True for a successful write without an argument, whose result may be that argument.
fn reveals_argument(operation: Operation<'_>, writes: &[ValueId]) -> bool {
    let history = operation.history();
    operation.argument_id() == ValueId::NIL
        && operation.result_id() != ValueId::NIL
        && operation.outcome() == Outcome::Ok
        && writes.contains(&operation.function_id())
        && !matches!(history.item(operation.result_id()), Item::Bool(_))
        && !is_packed(history.item(operation.result_id()))
}

fn has_sets(history: &History) -> bool {
    let read = function_id(history, "read");
    let of_sets = OF_SETS.map(|name| function_id(history, name));
    history.operations().any(|operation| {
        let function = Some(operation.function_id());
        let is_answered_read = function == read && operation.outcome() == Outcome::Ok;
        of_sets.contains(&function)
            || is_answered_read && matches!(history.item(operation.result_id()), Item::List(_) | Item::Map(_))
    })
}

/// Only successful operations count.
fn ever_has_argument(history: &History, function: ValueId) -> bool {
    let mut operations = history.operations().filter(|operation| operation.function_id() == function);
    operations.any(|operation| operation.outcome() == Outcome::Ok && operation.argument_id() != ValueId::NIL)
}

#[cfg(test)]
mod tests {
    use shakedown_history::OperationId;

    use crate::read;

    fn argument(function: &str, answer: &str, read_answer: &str) -> String {
        let event = |kind: &str, function: &str, value: &str| {
            format!("{{:process 0, :type :{kind}, :f :{function}, :value {value}}}")
        };
        let text = [
            event("invoke", function, "nil"),
            event("ok", function, answer),
            event("invoke", "read", "nil"),
            event("ok", "read", read_answer),
        ];
        let history = read("h", text.concat().as_bytes()).unwrap();
        history.operation(OperationId(0)).argument().to_string()
    }

    #[test]
    fn add_takes_its_argument_from_the_result_only_for_sets() {
        assert_eq!(argument("add", "5", "[5]"), "5");
        assert_eq!(argument("add", "5", "#{5}"), "5");
        for [function, answer, read] in [["add", "5", "5"], ["add", "true", "[nil]"], ["increment", "5", "5"]] {
            assert_eq!(argument(function, answer, read), "nil");
        }
    }

    #[test]
    fn write_takes_its_argument_from_the_result() {
        assert_eq!(argument("write", "5", "5"), "5");
        assert_eq!(argument("push", "5", "5"), "5");
        assert_eq!(argument("write", "true", "5"), "nil");
        let deleted = "{:process 0 :type :invoke :f :write :value nil}{:process 0 :type :ok :f :write :value 7}\
                       {:process 0 :type :invoke :f :write :value 8}{:process 0 :type :ok :f :write :value 8}";
        assert!(read("h", deleted.as_bytes()).unwrap().operation(OperationId(0)).argument().to_string() == "nil");
    }
}
