//! The latency and availability seen by clients, by kind of active fault.

use litemap::LiteMap;
use shakedown_checkers::{History, Outcome};

use crate::record::FaultRecord;
use crate::record::percentile::rounded_quantile;
use crate::text::{grouped, visible};

/// The operations invoked while faults of one kind were active.
pub(crate) struct PaceRow {
    /// The kind of fault, or `no fault`.
    pub during: String,
    /// The number of operations invoked.
    pub asked: String,
    /// The percentage of operations that ended `ok`.
    pub served: String,
    /// The median latency in milliseconds.
    pub p50: String,
    /// The 99th percentile of the latency in milliseconds.
    pub p99: String,
}

/// Returns a row for the time without faults and one for each kind. A run without faults needs no table, since the
/// chart shows everything.
pub(crate) fn rows(history: &History, faults: &[FaultRecord], end: u64) -> Vec<PaceRow> {
    let mut kinds: LiteMap<&str, Vec<(u64, u64)>> = LiteMap::new();
    for fault in faults {
        let Some(began) = fault.began else { continue };
        kinds.entry(&fault.kind).or_default().push((began, fault.ended.unwrap_or(end)));
    }
    if kinds.is_empty() {
        return Vec::new();
    }
    let is_in = |spans: &[(u64, u64)], at: u64| spans.iter().any(|(began, ended)| (*began..=*ended).contains(&at));
    let all: Vec<(u64, u64)> = kinds.values().flatten().copied().collect();
    let mut rows = vec![row("none", history, |at| !is_in(&all, at))];
    rows.extend(kinds.iter().map(|(kind, spans)| row(kind, history, |at| is_in(spans, at))));
    rows
}

fn row(during: &str, history: &History, is_meant: impl Fn(u64) -> bool) -> PaceRow {
    let mut asked = 0_u64;
    let mut latencies: Vec<u64> = Vec::new();
    for operation in history.operations() {
        let Some(at) = operation.invoked_at().filter(|at| is_meant(*at)) else { continue };
        asked += 1;
        let ended = operation.completed_at().filter(|_| operation.outcome() == Outcome::Ok);
        latencies.extend(ended.map(|ended| ended.saturating_sub(at)));
    }
    latencies.sort_unstable();
    let at = |share: f64| rounded_quantile(&latencies, share).map_or("–".to_owned(), milliseconds);
    let served =
        (100 * latencies.len() as u64).checked_div(asked).map_or("–".to_owned(), |share| format!("{share} %"));
    PaceRow { during: visible(during), asked: grouped(asked), served, p50: at(0.5), p99: at(0.99) }
}

/// Formats nanoseconds as milliseconds, with a precision that depends on the size.
pub(crate) fn milliseconds(nanoseconds: u64) -> String {
    let milliseconds = nanoseconds as f64 / 1e6;
    match milliseconds {
        10.0.. => format!("{milliseconds:.0}"),
        1.0.. if milliseconds.fract() == 0.0 => format!("{milliseconds:.0}"),
        0.1.. => format!("{milliseconds:.1}"),
        _ => format!("{milliseconds:.3}"),
    }
}
