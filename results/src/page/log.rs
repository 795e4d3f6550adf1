//! The excerpt of the trace shown on the page.

use std::collections::HashMap;
use std::fmt::Write as _;

use serde_json::Value as Json;

use crate::explain::transactions::{ShortNames, Transaction};
use crate::explain::witness::Witness;
use crate::packed::packed;
use crate::record::trace::TraceLine;
use crate::text;

/// The maximum number of trace lines on a page.
pub(crate) const LINES: usize = 500;

/// The section of the page that shows the trace.
pub(crate) struct LogSection {
    pub rows: Vec<LogRow>,
    /// Example: `216 lines`.
    pub total: String,
    /// The shown lines, if there are more: `lines 1 to 500`.
    pub left_out: Option<String>,
    /// All lines, packed, for the search.
    pub packed: Option<String>,
}

impl LogSection {
    pub(crate) fn new(trace: &[TraceLine], witness: Option<&Witness>, transactions: &[Transaction<'_>]) -> LogSection {
        let (first, mut rows) = around(trace, witness);
        name_transactions(&mut rows, transactions);

        let [from, to] = [first + 1, first + rows.len()].map(|line| text::grouped(line as u64));
        LogSection {
            total: text::counted(trace.len() as u64, "line"),
            left_out: (rows.len() < trace.len()).then(|| format!("lines {from} to {to}")),
            packed: all(trace)
                .filter(|_| !trace.is_empty())
                .map(|text| packed(&ShortNames::new(transactions).apply(&text))),
            rows,
        }
    }
}

pub(crate) struct LogRow {
    /// Example: `1.204`.
    pub time: String,
    /// Example: `n1`.
    pub node: String,
    /// Example: `role`.
    pub event: String,
    /// Example: `role=leader term=3`.
    pub fields: String,
    /// The letter of the witness operation that the line refers to, or `!` for the time of an anomaly without
    /// operations.
    pub mark: Option<String>,
}

impl LogRow {
    pub(crate) fn new(line: &TraceLine, mark: Option<String>) -> LogRow {
        LogRow {
            time: text::seconds(line.time),
            node: text::clipped(&line.node, 40),
            event: text::clipped(&line.event, 60),
            fields: text::shortened(&text::fields(&line.fields), 300),
            mark,
        }
    }
}

/// Replaces the identifiers of transactions by their short names, which the headline uses.
pub(crate) fn name_transactions(rows: &mut [LogRow], transactions: &[Transaction<'_>]) {
    let names = ShortNames::new(transactions);
    rows.iter_mut().for_each(|row| row.fields = names.apply(&row.fields));
}

/// Returns up to [`LINES`] lines around the witness, or the first ones without a witness. The number is the index of
/// the first line in the trace.
fn around(trace: &[TraceLine], witness: Option<&Witness>) -> (usize, Vec<LogRow>) {
    let Some(witness) = witness else {
        return (0, trace.iter().take(LINES).map(|line| LogRow::new(line, None)).collect());
    };

    let begins = trace.partition_point(|line| line.time < witness.from);
    let ends = trace.partition_point(|line| line.time <= witness.to).max(begins);
    // If the witness doesn't fit, show its end.
    let first = match LINES.checked_sub(ends - begins) {
        Some(spare) => begins.saturating_sub(spare / 2),
        None => (ends + LINES / 10).saturating_sub(LINES),
    };
    let first = first.min(trace.len().saturating_sub(LINES));

    let letters: HashMap<u64, &str> = witness.proofs.iter().map(|proof| (proof.index, proof.letter.as_str())).collect();
    // A line gets the letter of its operation. Without operations, `!` marks the time of the anomaly.
    let mark = |line: &TraceLine| match line.fields.get("operation").and_then(Json::as_u64) {
        Some(operation) => letters.get(&operation).map(|&letter| letter.to_owned()),
        None => (witness.proofs.is_empty() && witness.at == Some(line.time)).then(|| "!".to_owned()),
    };
    (first, trace.iter().skip(first).take(LINES).map(|line| LogRow::new(line, mark(line))).collect())
}

/// The maximum number of trace lines embedded for the search.
const SEARCHED: usize = 200_000;

/// Returns all lines for the search, with tabs between the fields, or `None` if there are too many.
fn all(trace: &[TraceLine]) -> Option<String> {
    if trace.len() > SEARCHED {
        return None;
    }
    let mut text = String::new();
    for line in trace {
        let LogRow { time, node, event, fields, .. } = LogRow::new(line, None);
        let _ = writeln!(text, "{time}\t{node}\t{event}\t{fields}");
    }
    Some(text)
}

/// Returns the last `count` lines between two times.
pub(crate) fn between(trace: &[TraceLine], after: u64, to: u64, count: usize) -> Vec<LogRow> {
    let first = trace.partition_point(|line| line.time <= after);
    let last = trace.partition_point(|line| line.time <= to);
    trace[first.max(last.saturating_sub(count))..last].iter().map(|line| LogRow::new(line, None)).collect()
}
