//! Phrases about operations for the messages of the special methods.

use crate::History;
use crate::history::{NEVER, Operation, OperationId, Outcome};
use crate::linearizability::sentence::LISTED;

/// Returns `the queue`, or `queue 7` if there are several.
pub(super) fn place(container: &str, operation: Operation<'_>) -> String {
    match operation.key() {
        Some(key) => format!("{container} {key}"),
        None => format!("the {container}"),
    }
}

/// Formats `1`, `1 and 2`, or `1, 2 and 3`. Of more than eight items, it names six.
pub(super) fn list(items: &[String]) -> String {
    match items {
        [] => String::new(),
        [only] => only.clone(),
        [first @ .., last] if items.len() <= 8 => format!("{} and {last}", first.join(", ")),
        _ => format!("{} and {} more", items[..6].join(", "), items.len() - 6),
    }
}

/// Lists what each operation did and when, and which one came before it.
pub(super) fn why(history: &History, operations: &[OperationId]) -> Vec<String> {
    let operations: Vec<Operation<'_>> = operations.iter().take(LISTED).map(|&id| history.operation(id)).collect();
    let mut lines: Vec<String> = operations.iter().copied().map(line).collect();
    for (n, later) in operations.iter().enumerate() {
        let closed =
            |operation: &&Operation<'_>| operation.outcome() == Outcome::Ok && operation.completed() < later.invoked();
        // The nearest predecessor implies the others.
        if let Some(earlier) = operations[..n].iter().filter(closed).max_by_key(|earlier| earlier.completed()) {
            lines.push(format!("#{} completed before #{} began, so it comes first", earlier.index(), later.index()));
        }
    }
    lines
}

fn line(operation: Operation<'_>) -> String {
    let argument = match operation.argument_id() {
        crate::ValueId::NIL => String::new(),
        _ => format!(" {}", operation.argument()),
    };
    let answer = match operation.outcome() {
        Outcome::Ok if operation.result_id() != operation.argument_id() => format!(", returned {}", operation.result()),
        Outcome::Ok => String::new(),
        Outcome::Fail => ", failed".to_owned(),
        Outcome::Info => ", of unknown outcome".to_owned(),
    };
    let end = if operation.completed() == NEVER { String::new() } else { format!(", ended {}", operation.ended()) };
    format!(
        "#{}: client {}: {}{argument}{answer}; began {}{end}",
        operation.index(),
        operation.client(),
        operation.function(),
        operation.began()
    )
}
