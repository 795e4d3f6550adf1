//! Maps the function and workload names of other tools to those of the models.
//!
//! A history keeps its own names if a model knows them. Synonyms are tried only if no model does.

use std::collections::{BTreeMap, BTreeSet};

use crate::check::Subject;
use crate::history::Item;
use crate::invariants::Invariant;
use crate::model::{ModelKind, ModelName};
use crate::transactions::Workload;
use crate::{Consistency, History, Operation, Value};

/// Pairs of a synonym and the name that the models use.
const SYNONYMS: [(&str, &str); 25] = [
    ("broadcast", "add"),
    ("get", "read"),
    ("load", "read"),
    ("r", "read"),
    ("put", "write"),
    ("set", "write"),
    ("store", "write"),
    ("w", "write"),
    ("compare-and-set", "cas"),
    ("compare-and-swap", "cas"),
    ("compareAndSet", "cas"),
    ("enq", "enqueue"),
    ("offer", "enqueue"),
    ("deq", "dequeue"),
    ("lock", "acquire"),
    ("unlock", "release"),
    ("inc", "increment"),
    ("incr", "increment"),
    ("dec", "decrement"),
    ("decr", "decrement"),
    ("transaction", "txn"),
    ("tx", "txn"),
    ("del", "write"),
    ("delete", "write"),
    ("remove", "write"),
];

/// Functions that leave nil in a register, as long as they have no argument but the key.
const DELETES: [&str; 3] = ["del", "delete", "remove"];

/// The workloads of Maelstrom that are accepted as models, each with its subject.
pub const MAELSTROM_WORKLOADS: [(&str, Subject); 9] = [
    ("broadcast", Subject::Invariant(Invariant::SetFull)),
    ("g-set", Subject::Invariant(Invariant::SetFull)),
    ("g-counter", Subject::Invariant(Invariant::Counter)),
    ("pn-counter", Subject::Invariant(Invariant::Counter)),
    ("lin-kv", Subject::Objects(ModelName::Kv)),
    ("seq-kv", Subject::Objects(ModelName::Kv)),
    ("lww-kv", Subject::Objects(ModelName::Kv)),
    ("txn-list-append", Subject::Transactions(Workload::ListAppend)),
    ("txn-rw-register", Subject::Transactions(Workload::RwRegister)),
];

/// Maps the workload names of Maelstrom.
pub(super) fn of_maelstrom(name: &str) -> Option<Subject> {
    MAELSTROM_WORKLOADS.into_iter().find(|(known, _)| *known == name).map(|(_, subject)| subject)
}

/// True for the workloads of Maelstrom whose counters need not be exact before the last reads.
pub fn converges(name: &str) -> bool {
    matches!(name, "g-counter" | "pn-counter")
}

/// True for a counter with reads that are marked `final?`, which only workloads of converging replicas have.
pub(super) fn is_converging_counter(history: &History, subject: Subject) -> bool {
    subject.model_kind() == Some(ModelKind::Counter) && history.operations().any(Operation::is_final)
}

/// Renames the functions of a history to names that the models know. Also returns the subject, if the original names
/// imply one. *Cost:* almost none if the models know the names already.
pub(super) fn known(
    history: History,
    asked: Option<Subject>,
    consistency: Option<Consistency>,
) -> (History, Option<Subject>) {
    let history = in_lower_case(history);
    if holds_transactions(&history) {
        let names: BTreeSet<&str> = history.operations().map(|operation| operation.function()).collect();
        let names: Vec<_> = names.into_iter().map(|name| (name.to_owned(), "txn".to_owned())).collect();
        return (history.renamed(&names), asked);
    }

    let synonyms = SYNONYMS.iter().filter(|(synonym, usual)| may_rename(&history, asked, synonym, usual));
    let synonyms: Vec<_> = synonyms.map(|&(synonym, usual)| (synonym.to_owned(), usual.to_owned())).collect();
    if synonyms.is_empty() {
        return (history, asked);
    }
    if asked.is_none() && Subject::guess(&history, consistency).is_ok() && !is_of_other_values(&history) {
        return (history, None);
    }

    // A gossiped value must become visible on all nodes, but not immediately.
    let is_broadcast = asked.is_none() && consistency.is_none() && has_text(&history, "broadcast");
    let subject = if is_broadcast { Some(Subject::Invariant(Invariant::SetFull)) } else { asked };
    (history.renamed(&synonyms), subject)
}

fn may_rename(history: &History, asked: Option<Subject>, synonym: &str, usual: &str) -> bool {
    if !has_text(history, synonym) {
        return false;
    }
    if let Some(Subject::Objects(model)) = asked
        && (model.supports(synonym) || !model.supports(usual))
    {
        return false;
    }

    let mut calls = history.operations().filter(|operation| operation.function() == synonym);
    !DELETES.contains(&synonym) || calls.all(|delete| *delete.argument() == Value::Nil)
}

/// True if the text is one of the history's values, which include the names of its functions.
fn has_text(history: &History, text: &str) -> bool {
    history.id_of(&Value::text(text)).is_some()
}

/// Rewrites the argument of `cas` as `[expected new]` where it is an object such as `{"old":1,"new":2}`.
pub(super) fn with_pairs(history: History) -> History {
    let is_named = |one: Operation<'_>| one.function() == "cas" && matches!(one.argument(), Value::Map(_));
    if !has_text(&history, "cas") || !history.operations().any(is_named) {
        return history;
    }
    history.with_values(|value| named_pair(value).unwrap_or_else(|| value.clone()))
}

fn named_pair(value: &Value) -> Option<Value> {
    let Value::Map(fields) = value else { return None };
    if fields.len() != 2 {
        return None;
    }

    let expected = field_named(fields, &["old", "expected", "expect", "from", "current"])?;
    let new = field_named(fields, &["new", "to", "desired", "value"])?;
    Some(Value::pair(expected.clone(), new.clone()))
}

fn field_named<'a>(fields: &'a [(Value, Value)], names: &[&str]) -> Option<&'a Value> {
    let is_wanted = |name: &Value| matches!(name, Value::Text(name) if names.contains(&&*name.to_ascii_lowercase()));
    fields.iter().find(|(name, _)| is_wanted(name)).map(|(_, value)| value)
}

/// Unwraps the answer of a `cas` or a lock if it is an object around a Boolean, such as `{"swapped":false}`.
pub(super) fn with_truths(history: History) -> History {
    const ANSWER: [&str; 3] = ["cas", "acquire", "release"];

    let functions: Vec<_> = ANSWER.iter().filter_map(|name| history.id_of(&Value::text(name))).collect();
    if functions.is_empty() {
        return history;
    }

    let is_object = |one: &Operation<'_>| {
        functions.contains(&one.function_id()) && matches!(history.item(one.result_id()), Item::Map(_))
    };
    let only_boolean = |value: &Value| {
        let Value::Map(fields) = value else { return None };
        let mut truths = fields.iter().filter(|(_, value)| matches!(value, Value::Bool(_)));
        truths.next().filter(|_| truths.next().is_none()).map(|(_, truth)| truth.clone())
    };
    let answers: BTreeMap<Value, Value> = history
        .operations()
        .filter(is_object)
        .filter_map(|one| Some((one.result().clone(), only_boolean(one.result())?)))
        .collect();

    if answers.is_empty() {
        return history;
    }
    history.with_values(|value| answers.get(value).unwrap_or(value).clone())
}

/// Suggests how to make a history with unknown functions checkable: rename the functions, or record transactions.
/// It never says what a function means, because a wrong guess turns a valid history into a false alarm.
pub(super) fn way_on(history: &History) -> String {
    if grows_lists(history) {
        let example = r#""f":"txn","value":[["append",KEY,VALUE]]"#;
        return format!("lists are judged as transactions: {example}, and [[\"r\",KEY,LIST]] for reads");
    }
    let known = "read, write, cas, add, enqueue, dequeue, push, pop, acquire, release, txn";
    format!(
        "--rename OLD=NEW, or `functions` in a mapping, maps a function to one that means the same, such as {known}; `shakedown list models` has all, and \
         --model-command takes a model of your own"
    )
}

/// True if some read returns a list of appended values.
pub(super) fn grows_lists(history: &History) -> bool {
    let appended: BTreeSet<&Value> =
        history.operations().filter(|one| one.function() == "append").map(|one| one.argument()).collect();
    let is_list =
        |value: &Value| matches!(value, Value::List(items) if items.iter().any(|item| appended.contains(item)));
    !appended.is_empty() && history.operations().any(|one| is_list(one.result()))
}

/// Renames functions such as `GET` and `Read` to lower case, if the models know the lower-case names.
fn in_lower_case(history: History) -> History {
    let usual = ["read", "write", "cas", "add", "enqueue", "dequeue", "push", "pop", "acquire", "release", "append"];
    let names = usual.into_iter().chain(SYNONYMS.iter().map(|(other, _)| *other));
    let spellings = names.flat_map(|name| {
        let (first, rest) = name.split_at(1);
        [name.to_ascii_uppercase(), first.to_ascii_uppercase() + rest].map(|other| (other, name.to_owned()))
    });
    let found: Vec<_> = spellings.filter(|(other, _)| has_text(&history, other)).collect();
    if found.is_empty() { history } else { history.renamed(&found) }
}

/// True if `put` writes a value that is not a string. Such a `put` belongs to a register, not to a string that can be
/// appended to.
fn is_of_other_values(history: &History) -> bool {
    let mut written = history.operations().filter(|one| one.function() == "put").map(|one| one.argument());
    written.find(|value| **value != Value::Nil).is_some_and(|value| !matches!(value, Value::Text(_)))
}

/// True if all operations are lists of micro-operations such as `[[w 7 1]]` under a name such as `write`, and the
/// history is not one of the long-fork workload.
fn holds_transactions(history: &History) -> bool {
    let is_micro = |item: Item<'_>| match item {
        Item::List(parts) => {
            matches!(parts.iter().next(), Some(Item::Text("r" | "w" | "append"))) && matches!(parts.len(), 2 | 3)
        }
        _ => false,
    };
    let is_transaction = |operation: Operation<'_>| match history.item(operation.argument_id()) {
        Item::List(items) => !items.is_empty() && items.iter().all(is_micro),
        _ => false,
    };
    let first = history.operations().next();
    first.is_some_and(|first| first.function() != "txn")
        && history.operations().all(is_transaction)
        && Invariant::guess_before_models(history).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::read;

    fn functions(events: &[(&str, &str)], asked: Option<Subject>) -> (Vec<String>, Option<Subject>) {
        let line = |(function, value): &(&str, &str)| {
            ["invoke", "ok"]
                .map(|kind| format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"{function}\",\"value\":{value}}}\n"))
                .concat()
        };
        let text: String = events.iter().map(line).collect();
        let (history, subject) = known(read("h", text.as_bytes()).expect("the history is well-formed"), asked, None);
        (history.operations().map(|operation| operation.function().to_owned()).collect(), subject)
    }

    #[test]
    fn a_cas_may_name_its_values() {
        let text = r#"{"process":0,"type":"invoke","f":"cas","value":{"expected":1,"new":2}}"#;
        let history = with_pairs(read("h", text.as_bytes()).expect("the history is well-formed"));
        let cas = history.operations().next().expect("there is an operation");
        assert_eq!(*cas.argument(), Value::pair(Value::Int(1), Value::Int(2)));
    }

    #[test]
    fn a_cas_may_answer_with_an_object() {
        let text = "{\"process\":0,\"type\":\"invoke\",\"f\":\"cas\",\"value\":[1,2]}\n\
                    {\"process\":0,\"type\":\"ok\",\"f\":\"cas\",\"value\":{\"swapped\":false,\"revision\":7}}";
        let history = with_truths(read("h", text.as_bytes()).expect("the history is well-formed"));
        let cas = history.operations().next().expect("there is an operation");
        assert_eq!(*cas.result(), Value::Bool(false));
    }

    #[test]
    fn the_meaning_of_an_unknown_function_is_not_guessed() {
        let way_on = |events: &[(&str, &str)]| {
            let line = |(function, value): &(&str, &str)| {
                let asked = if value.starts_with('[') { "null" } else { value };
                [("invoke", asked), ("ok", value)].map(|(kind, value)| {
                    format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"{function}\",\"value\":{value}}}\n")
                })
            };
            let text: String = events.iter().flat_map(line).collect();
            way_on(&read("h", text.as_bytes()).expect("the history is well-formed"))
        };
        let advice = way_on(&[("save", "1"), ("members", "[1]")]);
        assert!(advice.starts_with("--rename OLD=NEW") && !advice.contains("members"), "{advice}");
        assert!(way_on(&[("append", "1"), ("read", "[1]")]).starts_with("lists are judged as transactions"));
    }

    #[test]
    fn synonyms_apply_only_to_unknown_names() {
        let string_kv = Some(Subject::Objects(ModelName::StringKv));
        for (events, asked, names) in [
            ([("put", "1"), ("get", "1")], None, ["write", "read"]),
            ([("PUT", "1"), ("Get", "1")], None, ["write", "read"]),
            ([("put", "\"a\""), ("get", "\"a\"")], None, ["put", "get"]),
            ([("put", "1"), ("get", "1")], string_kv, ["put", "get"]),
            ([("put", "\"a\""), ("get", "\"a\"")], Some(Subject::Objects(ModelName::Kv)), ["write", "read"]),
            ([("lock", "null"), ("unlock", "null")], None, ["acquire", "release"]),
            ([("del", "null"), ("get", "null")], None, ["write", "read"]),
            ([("del", "7"), ("get", "null")], None, ["del", "read"]),
            ([("write", "[[\"w\",7,1],[\"w\",8,1]]"), ("read", "[[\"r\",7,1]]")], None, ["txn", "txn"]),
            ([("write", "\"get\""), ("read", "\"get\"")], None, ["write", "read"]),
        ] {
            assert_eq!(functions(&events, asked), (names.map(str::to_owned).to_vec(), asked), "{events:?}");
        }
        let (names, subject) = functions(&[("broadcast", "1"), ("read", "[1]")], None);
        assert_eq!((names.concat(), subject), ("addread".to_owned(), Some(Subject::Invariant(Invariant::SetFull))));
    }
}
