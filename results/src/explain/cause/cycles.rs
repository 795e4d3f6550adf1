//! A cycle of transactions in one plain sentence. The checker's own sentence names every key and value.

use crate::explain::cycle;
use crate::record::{AnomalyRecord, EdgeRecord};

/// The longest cycle whose edges are all described.
const CYCLE: usize = 4;

/// Describes a cycle: the change that one transaction missed, and why it should have seen that change.
pub(crate) fn sentence(anomaly: &AnomalyRecord) -> Option<String> {
    let edges = &anomaly.explanation.edges;
    let is_cycle = cycle::path(anomaly).is_some() && edges.len() > 1;
    if !is_cycle {
        return None;
    }
    if let Some(lost) = lost_append(anomaly) {
        return Some(lost);
    }

    // A cycle begins with an operation that missed a change, if there is one.
    let first = edges.iter().position(|edge| edge.kind == "rw").unwrap_or(0);
    let edges: Vec<&EdgeRecord> = edges[first..].iter().chain(&edges[..first]).collect();
    let (missed, others) = edges.split_first()?;

    let [a, b] = [missed.from, missed.to].map(|index| format!("#{index}"));
    if let [other] = others {
        return Some(match (&*missed.kind, &*other.kind) {
            ("rw", "rw") => format!("{a} did not see what {b} changed, and {b} did not see what {a} changed"),
            ("rw", "wr") => format!("{a} saw one change of {b}, but missed another one"),
            ("rw", "ww") => format!("{a} overwrote a change of {b} that it had not seen"),
            ("rw", "process") => format!("{a} did not see what the same client had changed before, in {b}"),
            ("rw", _) => format!("{a} did not see what {b} changed, although {b} had ended before {a} began"),
            ("wr", "wr") => format!("{a} and {b} each read what the other one had written"),
            ("ww", "ww") => format!("{a} and {b} overwrote each other: each has the last write of one key"),
            ("ww", "process" | "realtime") | ("process" | "realtime", "ww") => {
                let (earlier, later) = if missed.kind == "ww" { (b, a) } else { (a, b) };
                format!("{earlier} replaced what {later} wrote, although {earlier} had ended before {later} began")
            }
            _ => format!("{}, but {}", relation(missed), relation(other)),
        });
    }

    if others.len() >= CYCLE {
        let count = edges.len();
        return Some(format!("no order of {count} transactions is legal: for example, {}", relation(missed)));
    }
    let others: Vec<String> = others.iter().map(|edge| relation(edge)).collect();
    Some(format!("{}, although {}", relation(missed), others.join(" and ")))
}

/// Describes a cycle whose only `ww` edge follows from a read outside it, which lacks the append at the edge's end.
fn lost_append(anomaly: &AnomalyRecord) -> Option<String> {
    let edges = &anomaly.explanation.edges;
    let is_outside = |index: &&u64| edges.iter().all(|edge| edge.from != **index) && !anomaly.sources.contains(index);
    let outside: Vec<&u64> = anomaly.operations.iter().filter(is_outside).collect();
    let overwrites: Vec<&EdgeRecord> = edges.iter().filter(|edge| matches!(&*edge.kind, "ww" | "seen")).collect();
    let ([reader], [EdgeRecord { from, to, kind, .. }]) = (&outside[..], &overwrites[..]) else { return None };
    (kind == "ww").then(|| format!("#{reader} saw what #{from} appended, but not what #{to} had appended before"))
}

/// Says what an edge of a cycle means.
fn relation(edge: &EdgeRecord) -> String {
    let EdgeRecord { from, to, kind, .. } = edge;
    match &**kind {
        "rw" => format!("#{from} did not see what #{to} changed"),
        "wr" => format!("#{to} saw what #{from} wrote"),
        "ww" => format!("#{to} overwrote what #{from} wrote"),
        "process" | "so" => format!("the same client did #{from} before #{to}"),
        "realtime" => format!("#{from} had ended before #{to} began"),
        _ => format!("#{from} came before #{to}"),
    }
}
