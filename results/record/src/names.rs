//! The common names of anomalies, such as "write skew", which reports show beside Adya's.

use shakedown_checkers::History;
use shakedown_checkers::transactions::phenomena::{self, Dependency};

use crate::text::anomaly_words;
use crate::text::nouns::causal_noun;
use crate::{AnomalyRecord, EdgeRecord, RunRecord};

/// Returns the common name of an anomaly, if its edges alone prove it.
///
/// A write skew and a lost update differ only in their keys, which edges lack. [`common_name_in`] names those too.
pub(crate) fn common_name(anomaly: &AnomalyRecord) -> Option<&'static str> {
    match &*anomaly.name {
        "G1a" | "G1b" => return Some("dirty read"),
        "G-cursor" | "lost-update" => return Some("lost update"),
        "fractured-read" => return Some("fractured read"),
        "write-skew" => return Some("write skew"),
        _ => {}
    }

    let kinds: Vec<Dependency> = cycle(anomaly)?.into_iter().map(dependency).collect();
    phenomena::by_edges(&kinds)
}

/// Decodes the stored kind of an edge.
fn dependency(edge: &EdgeRecord) -> Dependency {
    match &*edge.kind {
        "rw" => Dependency::ReadWrite,
        "wr" => Dependency::WriteRead,
        "ww" => Dependency::WriteWrite,
        "realtime" => Dependency::RealTime,
        _ => Dependency::Other,
    }
}

/// Returns the common name of an anomaly, from its edges and the keys of its transactions.
pub fn common_name_in(anomaly: &AnomalyRecord, history: &History) -> Option<&'static str> {
    let by_edges = common_name(anomaly);
    let Some(&[missed, back]) = cycle(anomaly).as_deref() else { return by_edges };
    let Some(conflict) = phenomena::Conflict::between(history, missed.from, missed.to) else { return by_edges };

    match dependency(back) {
        // The keys can also refute the read skew that the edges suggest.
        Dependency::WriteRead => conflict.name(Dependency::WriteRead),
        back => conflict.name(back).or(by_edges),
    }
}

/// Returns both names of an anomaly, `write skew (G2-item)`, or its only one.
pub fn both_names(anomaly: &AnomalyRecord, history: &History) -> String {
    let own = anomaly_words(&anomaly.name);
    match common_name_in(anomaly, history).or_else(|| causal_noun(&anomaly.name)) {
        Some(common) if common != own => format!("{common} ({own})"),
        _ => own,
    }
}

/// True for a stale read whose write the final reads lack too. That write is not late, but lost.
pub fn is_lost_write(record: &RunRecord, anomaly: &AnomalyRecord) -> bool {
    let [.., write, _read] = anomaly.operations[..] else { return false };
    let misses_write_at_end = |other: &AnomalyRecord| {
        let misses_write = matches!(other.operations[..], [.., missed, _] if missed == write);
        other.breaks == "writes-kept" && misses_write && other.at >= Some(record.phases.healed)
    };
    // If the final reads of the nodes differ, another node may have the write.
    let has_diverged = record.anomalies.iter().any(|other| other.name == "divergence");

    anomaly.name == "stale-read" && !has_diverged && record.anomalies.iter().any(misses_write_at_end)
}

/// Returns the edges of a cycle of dependencies between transactions, beginning with an `rw` edge.
fn cycle(anomaly: &AnomalyRecord) -> Option<Vec<&EdgeRecord>> {
    // Causal checks have edges of the same kinds, but between the elements of a list.
    let is_of_transactions = anomaly.name.starts_with('G')
        || matches!(&*anomaly.name, "causality-violation" | "non-prefix-read" | "long-fork" | "fractured-update");
    let mut edges: Vec<&EdgeRecord> = anomaly.explanation.edges.iter().collect();
    let first = edges.iter().position(|edge| edge.kind == "rw")?;
    edges.rotate_left(first);
    let is_closed = edges.iter().zip(edges.iter().cycle().skip(1)).all(|(edge, next)| edge.to == next.from);
    (is_of_transactions && is_closed).then_some(edges)
}

#[cfg(test)]
mod tests {
    use shakedown_checkers::history::read;

    use super::*;
    use crate::ExplanationRecord;

    /// A cycle through the transactions 0, 1, 2 … with these kinds of edges.
    fn anomaly(name: &str, kinds: &[&str]) -> AnomalyRecord {
        let count = kinds.len() as u64;
        let edge = |(kind, from): (&&str, u64)| EdgeRecord {
            from,
            to: (from + 1) % count,
            kind: (*kind).to_owned(),
            reason: String::new(),
        };
        AnomalyRecord {
            name: name.to_owned(),
            breaks: "serializable".to_owned(),
            claimed: true,
            operations: (0..count).collect(),
            sources: Vec::new(),
            sentence: String::new(),
            why: Vec::new(),
            at: None,
            explanation: ExplanationRecord { edges: kinds.iter().zip(0..).map(edge).collect(), ..Default::default() },
        }
    }

    fn named(name: &str, kinds: &[&str], transactions: [&str; 2]) -> String {
        let line = |(steps, process)| format!(r#"{{"process":{process},"type":"ok","f":"txn","value":[{steps}]}}"#);
        let lines: Vec<String> = transactions.into_iter().zip(0..).map(line).collect();
        both_names(&anomaly(name, kinds), &read("test", lines.join("\n").as_bytes()).expect("a history"))
    }

    #[test]
    fn only_cycles_of_a_known_shape_have_a_name() {
        assert_eq!(common_name(&anomaly("G-single-item", &["wr", "rw"])), Some("read skew"));
        assert_eq!(common_name(&anomaly("G-nonadjacent-item", &["wr", "rw", "wr", "rw"])), Some("long fork"));
        assert_eq!(common_name(&anomaly("G1a", &[])), Some("dirty read"));
        assert_eq!(common_name(&anomaly("G-single-item", &["rw", "ww", "wr"])), None);
        assert_eq!(common_name(&anomaly("G2-item", &["rw", "rw", "wr"])), None);
        assert_eq!(common_name(&anomaly("WriteCORead", &["wr", "rw"])), None);
    }

    #[test]
    fn keys_tell_cycles_of_one_shape_apart() {
        let [x_y, y_x] = [r#"["r","x",0],["w","y",1]"#, r#"["r","y",0],["w","x",1]"#];
        let [x_x, x_x_again] = [r#"["r","x",0],["w","x",1]"#, r#"["r","x",0],["w","x",2]"#];
        let both = r#"["w","x",2],["w","y",2]"#;
        assert_eq!(named("G2-item", &["rw", "rw"], [x_y, y_x]), "write skew (G2-item)");
        assert_eq!(named("G2-item", &["rw", "rw"], [x_x, x_x_again]), "lost update (G2-item)");
        assert_eq!(named("G-single-item", &["rw", "ww"], [x_x, both]), "lost update (G-single-item)");
        assert_eq!(named("G-single-item", &["rw", "ww"], [x_y, both]), "G-single-item");
        let [skewed, twice] = [r#"["r","x",0],["r","y",2]"#, r#"["r","x",0],["r","x",2]"#];
        assert_eq!(named("G-single-item", &["rw", "wr"], [skewed, both]), "read skew (G-single-item)");
        assert_eq!(named("G-single-item", &["rw", "wr"], [twice, both]), "non-repeatable read (G-single-item)");
        let [once, appends] = [r#"["r","x",[1]]"#, r#"["append","x",1],["append","x",2]"#];
        assert_eq!(named("G-single-item", &["rw", "wr"], [once, appends]), "G-single-item");
    }
}
