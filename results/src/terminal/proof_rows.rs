//! The operations of a proof, one on each row, in columns.

use shakedown_checkers::{History, Operation, Value};
use unicode_width::UnicodeWidthStr;

use super::{LINE, clipped, columns, filled};
use crate::explain::client_labels::client_labels;
use crate::explain::long_values::LongValues;
use crate::explain::roles::Epoch;
use crate::explain::witness::client_words;
use crate::record::trace::TraceLine;
use crate::text::{operation_words, outcome_word};
use crate::visible;

/// The columns of a client's name. The sentences above the rows have all of it.
const MIN_CLIENT: usize = 10;
const MAX_CLIENT: usize = 24;
/// The columns of an operation.
const MIN_WORDS: usize = 18;
const MAX_WORDS: usize = 40;

pub(crate) struct ProofRow {
    letter: String,
    index: u64,
    process: u32,
    words: String,
    period: String,
    outcome: &'static str,
    /// The node that answered, and the part that the operation plays in the proof.
    remarks: String,
    /// The lines of an operation that is too long for its column.
    below: String,
}

impl ProofRow {
    pub(crate) fn new(
        letter: &str,
        operation: Operation<'_>,
        values: &LongValues,
        answered: Option<&TraceLine>,
        is_source: bool,
    ) -> ProofRow {
        let whole = operation_words(operation);
        let room = columns().map_or(MAX_WORDS, |columns| columns.saturating_sub(48).clamp(MIN_WORDS, MAX_WORDS));
        let (words, below) = if ends_with_its_result(operation) && visible(&whole).chars().count() > room {
            let lines = filled(&values.fitted(&whole, 240), "     ", 6, columns().unwrap_or(LINE));
            (clipped(operation.function(), MIN_WORDS), format!("\n{lines}"))
        } else {
            (clipped(&values.fitted(&whole, room), room), String::new())
        };

        let note = match operation.function() {
            _ if !is_source => "",
            "write" | "put" | "cas" | "append" | "txn" => "  (wrote the value)",
            _ => "  (context)",
        };
        ProofRow {
            letter: letter.to_owned(),
            index: operation.index(),
            process: operation.process(),
            words,
            period: operation.period(),
            outcome: outcome_word(operation.outcome()),
            remarks: visible(&format!("{}{note}", answering_node(operation, answered).unwrap_or_default())),
            below,
        }
    }
}

/// Each column is as wide as its widest cell.
pub(crate) fn aligned(history: &History, rows: &[ProofRow]) -> Vec<String> {
    let labels = client_labels(history, MAX_CLIENT);
    let client =
        |row: &ProofRow| labels.get(&row.process).cloned().unwrap_or_else(|| client_words(history, row.process));
    let client_width = rows.iter().map(|row| client(row).width()).fold(MIN_CLIENT, usize::max);
    let words_width = rows.iter().map(|row| row.words.width()).fold(MIN_WORDS, usize::max);

    let mut lines = Vec::new();
    for row in rows {
        let ProofRow { letter, index, period, outcome, .. } = row;
        let client = padded(&client(row), client_width);
        let words = padded(&row.words, words_width);

        let line = format!("    {letter} #{index:<5} {client} {words} {period:<18} {outcome:<4}");
        lines.push(beside(line, &row.remarks, columns()) + &row.below);
    }
    lines
}

/// `format!` counts code points, but a terminal gives a character up to two columns.
fn padded(text: &str, width: usize) -> String {
    text.to_owned() + &" ".repeat(width - text.width())
}

/// True for a transaction, a variant of the user's own type, and a request to a store. Clipping would lose the result.
fn ends_with_its_result(operation: Operation<'_>) -> bool {
    let has_parts = [operation.argument(), operation.result()].iter().any(|value| matches!(value, Value::Map(_)));
    match operation.function() {
        "read" | "transfer" => false,
        function => {
            has_parts || matches!(function, "txn" | "etcd" | "batch") || function.starts_with(char::is_uppercase)
        }
    }
}

fn answering_node(operation: Operation<'_>, answered: Option<&TraceLine>) -> Option<String> {
    let Some(line) = answered else { return operation.node().map(|node| format!("  by {}", clipped(node, 40))) };

    let role = line.fields.get("role").map(|role| format!(", {}", role.to_string().trim_matches('"')));
    let epoch = Epoch::from_line(line).map(|epoch| format!(" in {epoch}"));
    Some(format!("  by {}{}{}", line.node, role.unwrap_or_default(), epoch.unwrap_or_default()))
}

/// Appends `more` to the line, or puts it below if the terminal is too narrow.
fn beside(line: String, more: &str, columns: Option<usize>) -> String {
    let is_too_long = columns.is_some_and(|columns| line.width() + more.width() > columns);
    if is_too_long && !more.is_empty() { format!("{}\n           {more}", line.trim_end()) } else { line + more }
}

#[cfg(test)]
mod tests {
    use super::beside;

    #[test]
    fn the_answering_node_moves_to_its_own_line_on_narrow_terminals() {
        let line = "    A #1     client 0  write 1=931".to_owned();
        let more = "  by n1, leader in term 2";
        assert_eq!(beside(line.clone(), more, None), format!("{line}{more}"));
        assert_eq!(beside(line.clone(), more, Some(80)), format!("{line}{more}"));
        assert_eq!(beside(line.clone(), more, Some(40)), format!("{line}\n             by n1, leader in term 2"));
    }
}
