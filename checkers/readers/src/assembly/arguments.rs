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
    let writes: Vec<ValueId> = WRITE.iter().filter_map(|name| history.id_of(&Value::text(name))).collect();
    let is_revealed = |operation: &Operation<'_>| {
        operation.argument_id() == ValueId::NIL
            && operation.result_id() != ValueId::NIL
            && operation.outcome() == Outcome::Ok
            && writes.contains(&operation.function_id())
            && !matches!(history.item(operation.result_id()), Item::Bool(_))
            && !is_packed(history.item(operation.result_id()))
    };
    let rows: Vec<usize> = history.operations().filter(is_revealed).map(|operation| operation.id().row()).collect();
    if rows.is_empty() {
        return;
    }
    let is_ok =
        |operation: Operation<'_>, function| operation.function_id() == function && operation.outcome() == Outcome::Ok;
    let [add, remove, read] = ["add", "remove", "read"].map(|name| history.id_of(&Value::text(name)));
    let shows_elements =
        |operation: Operation<'_>| matches!(history.item(operation.result_id()), Item::List(_) | Item::Map(_));
    let of_sets: Vec<ValueId> = OF_SETS.iter().filter_map(|name| history.id_of(&Value::text(name))).collect();
    let are_sets = history.operations().any(|operation| {
        of_sets.contains(&operation.function_id())
            || read.is_some_and(|read| is_ok(operation, read)) && shows_elements(operation)
    });
    let is_never_named = |function| {
        !history.operations().any(|operation| is_ok(operation, function) && operation.argument_id() != ValueId::NIL)
    };
    let known: Vec<ValueId> = writes
        .into_iter()
        .filter(|&function| match Some(function) {
            // Without `add`, `remove` deletes a key, and may return its value.
            of_set if of_set == add || of_set == remove => are_sets && add.is_some(),
            _ => is_declared || is_never_named(function),
        })
        .collect();
    let columns = history.columns_mut();
    for row in rows {
        if known.contains(&columns.function[row]) {
            columns.argument[row] = columns.result[row];
        }
    }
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
