//! Draws a small history as text, with a line for each process.

use shakedown_checkers::history::{NEVER, Operation};
use shakedown_checkers::{History, Outcome, Value};

/// Returns a line for each process, with its operations from invocation to completion.
///
/// ```text
/// process
///    0  ├write x=1───┤
///    1      ├read x: nil┤
/// ```
pub(super) fn draw(history: &History) -> Vec<String> {
    let columns = columns(history);
    let mut processes: Vec<u32> = history.operations().map(Operation::process).collect();
    processes.sort_unstable();
    processes.dedup();
    let line = |process: &u32| {
        let mut line = format!("{process:>4}  ");
        let margin = line.len();
        for operation in history.operations().filter(|operation| operation.process() == *process) {
            let from = margin + columns[operation.invoked() as usize];
            let end = match operation.outcome() {
                Outcome::Info => '?',
                _ => '┤',
            };
            let width = match operation.completed() {
                NEVER => 0,
                completed => columns[completed as usize] - columns[operation.invoked() as usize],
            };
            let label = label(operation);
            let fill = "─".repeat(width.saturating_sub(label.chars().count() + 1));
            line.push_str(&" ".repeat(from.saturating_sub(line.chars().count())));
            line.push_str(&format!("├{label}{fill}{end}"));
        }
        line
    };
    std::iter::once("client".to_owned()).chain(processes.iter().map(line)).collect()
}

/// Returns the column of each event: as far left as the labels allow.
fn columns(history: &History) -> Vec<usize> {
    let mut columns = vec![0; history.event_count() as usize];
    let mut next = 0;
    for position in 0..columns.len() {
        let ends = history.operations().find(|operation| operation.completed() as usize == position);
        let least =
            ends.map_or(0, |operation| columns[operation.invoked() as usize] + label(operation).chars().count() + 1);
        columns[position] = next.max(least);
        next = columns[position] + 1;
    }
    columns
}

fn label(operation: Operation<'_>) -> String {
    let key = operation.key().unwrap_or(&Value::Nil);
    match (operation.function(), operation.outcome()) {
        ("read", _) => format!("read {key}: {}", operation.result()),
        (function, Outcome::Fail) => format!("{function} {key}={} failed", operation.argument()),
        (function, _) => format!("{function} {key}={}", operation.argument()),
    }
}
