//! The trace of an operation as a tree with bars: what each node did for it, and when.

use std::collections::HashMap;

use shakedown_checkers::Operation;

use crate::record::spans::{SpanContext, SpanId, SpanLine};
use crate::text::{clipped, counted, operation_words, outcome_word, seconds};

/// The widths of the columns, so that a row has 80 characters.
const NODE: usize = 8;
const NAME: usize = 32;
const BAR: usize = 24;
/// The number of spans that are shown.
const MAX_ROWS: usize = 30;

/// The spans of an operation until its answer.
struct Waterfall<'a> {
    began: u64,
    ended: u64,
    children: HashMap<&'a str, Vec<&'a SpanLine>>,
    rows: Vec<String>,
}

/// Returns the trace of an operation in 80 columns. `plan_hash` is that of the run's record.
pub fn waterfall(operation: Operation<'_>, spans: &[SpanLine], plan_hash: &str) -> String {
    let root = SpanContext::root(SpanId::operation(operation.index()));
    let trace = root.trace_id(plan_hash);
    let spans: Vec<&SpanLine> = spans.iter().filter(|span| span.trace == trace).collect();
    let began = operation.invoked_at().unwrap_or_default();
    let last = spans.iter().filter_map(|span| span.ended).max().unwrap_or(began);
    let ended = operation.completed_at().unwrap_or(last);

    let mut children: HashMap<&str, Vec<&SpanLine>> = HashMap::new();
    for span in spans.iter().filter(|span| span.began <= ended) {
        children.entry(span.parent.as_deref().unwrap_or_default()).or_default().push(span);
    }
    let mut waterfall = Waterfall { began, ended, children, rows: Vec::new() };
    waterfall.row((began, ended), "clients", operation.function());
    waterfall.add(&root.span.to_string(), 1);
    let Waterfall { mut rows, .. } = waterfall;

    // One of the rows is the operation itself, which is not among the spans.
    let cut = rows.len().saturating_sub(MAX_ROWS);
    let later = (spans.len() + 1).saturating_sub(rows.len());
    rows.truncate(MAX_ROWS);
    for (count, place) in [(cut, "before"), (later, "after")] {
        if count > 0 {
            rows.push(format!("{} more {place} the answer", counted(count as u64, "span")));
        }
    }

    let words = clipped(&operation_words(operation), 50);
    let outcome = outcome_word(operation.outcome());
    format!("{} s  {words}  {outcome}\n\n   at   for  {:NODE$} span\n{}", seconds(began), "node", rows.join("\n"))
}

impl Waterfall<'_> {
    /// Adds the spans below another one, each followed by its own.
    fn add(&mut self, parent: &str, depth: usize) {
        for span in self.children.remove(parent).unwrap_or_default() {
            let lost = if span.ended.is_none() { " (lost)" } else { "" };
            let name = format!("{:depth$}{}{lost}", "", span.name);
            self.row((span.began, span.ended.unwrap_or(span.began)), &span.node, &name);
            self.add(&span.span, depth + 1);
        }
    }

    fn row(&mut self, (from, to): (u64, u64), node: &str, name: &str) {
        let whole = (self.ended - self.began).max(1);
        let place = |time: u64| ((time.clamp(self.began, self.ended) - self.began) * BAR as u64 / whole) as usize;
        let start = place(from).min(BAR - 1);
        let length = place(to).saturating_sub(start).max(1);
        let milliseconds = |time: u64| time / 1_000_000;
        self.rows.push(format!(
            "{:>5} {:>5}  {:NODE$} {:NAME$} {:start$}{}",
            milliseconds(from.saturating_sub(self.began)),
            milliseconds(to - from),
            clipped(node, NODE),
            clipped(name, NAME),
            "",
            "█".repeat(length),
        ));
    }
}
