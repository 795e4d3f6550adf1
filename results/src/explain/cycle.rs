//! The ordering constraints of a cycle or causal pattern, as a list of sentences.
//!
//! The picture draws the same edges as arrows (`picture/arrows.rs`). Both show the edge's number.

use askama::Template;

use super::witness::Witness;
use crate::record::AnomalyRecord;
use crate::text::{clipped, shortened};

/// The maximum number of edges shown for one anomaly.
const MAX_EDGES: usize = 40;

pub(crate) struct EdgeRow {
    /// Starts at 1.
    pub number: usize,
    /// Unique on the page, with the number of the witness: `1-3`.
    pub mark: String,
    pub from: End,
    pub to: End,
    pub kind: String,
    /// The CSS class.
    pub class: &'static str,
    pub reason: String,
}

/// One end of an edge.
pub(crate) struct End {
    /// The index of the operation's invocation.
    pub index: u64,
    /// The operation's letter, or its index if the history doesn't contain it.
    pub name: String,
}

/// A kind of edge, for the legend.
struct KindRow {
    kind: String,
    class: &'static str,
    meaning: &'static str,
}

#[derive(Template)]
#[template(path = "edges.html", whitespace = "minimize")]
struct Edges<'a> {
    rows: &'a [EdgeRow],
    kinds: Vec<KindRow>,
    left_out: usize,
}

/// Returns the edges of an anomaly, up to a limit. `nth` is the number of the witness.
pub(crate) fn rows(anomaly: &AnomalyRecord, witness: &Witness, nth: usize) -> Vec<EdgeRow> {
    let end = |index: u64| {
        let proof = witness.proofs.iter().find(|proof| proof.index == index);
        End { index, name: proof.map_or_else(|| format!("#{index}"), |proof| proof.letter.clone()) }
    };
    let edges = anomaly.explanation.edges.iter().take(MAX_EDGES).enumerate();
    edges
        .map(|(at, edge)| EdgeRow {
            number: at + 1,
            mark: format!("{nth}-{}", at + 1),
            from: end(edge.from),
            to: end(edge.to),
            kind: clipped(&edge.kind, 12),
            class: known(&edge.kind).0,
            reason: shortened(&edge.reason, 600),
        })
        .collect()
}

/// Returns the operations of a cycle in order: `#6 → #2 → #4 → #6`. Returns `None` if the edges don't form one.
pub(crate) fn path(anomaly: &AnomalyRecord) -> Option<String> {
    let edges = &anomaly.explanation.edges;
    let is_closed = edges.iter().zip(edges.iter().cycle().skip(1)).all(|(edge, next)| edge.to == next.from);
    let first = edges.first().filter(|_| is_closed && edges.len() <= MAX_EDGES)?;
    let steps: String = edges.iter().map(|edge| format!(" → #{}", edge.to)).collect();
    Some(format!("#{}{steps}", first.from))
}

/// Renders the sentences and the legend. Returns an empty string if there are no edges.
pub(crate) fn sentences(anomaly: &AnomalyRecord, rows: &[EdgeRow]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let mut kinds: Vec<KindRow> = Vec::new();
    for row in rows {
        if kinds.iter().all(|kind| kind.kind != row.kind) {
            let (class, meaning) = known(&row.kind);
            kinds.push(KindRow { kind: row.kind.clone(), class, meaning });
        }
    }
    kinds.retain(|kind| !kind.meaning.is_empty());
    let left_out = anomaly.explanation.edges.len() - rows.len();
    Edges { rows, kinds, left_out }.render().expect("writing to memory does not fail")
}

/// Returns the CSS class and the meaning of a kind of edge.
fn known(kind: &str) -> (&'static str, &'static str) {
    match kind {
        "ww" => ("ww", "the second overwrote a value written by the first"),
        "wr" => ("wr", "the second read a value written by the first"),
        "rw" => ("rw", "the second overwrote a value read by the first"),
        "process" | "so" => ("process", "the same client executed the first before the second"),
        "realtime" => ("realtime", "the second began after the first had ended"),
        "seen" => (
            "seen",
            "a third operation had observed the first, and read from the second a key that the first also wrote",
        ),
        _ => ("other", ""),
    }
}
