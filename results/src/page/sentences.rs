//! The sentences of the first screen.

use shakedown_checkers::Level;

use crate::explain::{cycle, verdict};
use crate::record::{AnomalyRecord, ClaimRecord, Outcomes, RunRecord, VerdictWord};
use crate::text::{counted, grouped, shortened, visible};

/// Returns the meaning of the promise that a failure broke: `linearizable: each operation takes effect …`.
pub(crate) fn promise(record: &RunRecord, failing: &AnomalyRecord) -> Option<String> {
    let is_it = |claim: &&ClaimRecord| claim.claim == failing.breaks && !claim.summary.is_empty();
    let of_level = || record.example().and(Level::from_name(&failing.breaks)).map(Level::summary);
    let summary = record.claims.iter().find(is_it).map(|claim| claim.summary.as_str()).or_else(of_level)?;
    let mut letters = summary.trim_end_matches('.').chars();
    let first = letters.next()?.to_lowercase();
    let link = if verdict::is_precaution(record, failing) { "It protects " } else { "" };
    Some(format!("{link}{}: {}{}", visible(&failing.breaks), first, visible(letters.as_str())))
}

pub(crate) fn sentence(record: &RunRecord, failing: Option<&AnomalyRecord>) -> String {
    match (failing, record.verdict) {
        // The sentence of a cycle repeats those of its edges, which are listed below anyway.
        (Some(anomaly), _) => match cycle::path(anomaly) {
            Some(path) => format!("Each of these operations must come before the next one: {path}"),
            None => shortened(&anomaly.sentence, 1_000),
        },
        (None, VerdictWord::Unknown) => match &record.undecided {
            // It may quote the last lines of a log.
            Some(reason) => Vec::from_iter(reason.lines().take(20).map(|line| shortened(line, 1_000))).join("\n"),
            None => "No reason was recorded.".to_owned(),
        },
        (None, VerdictWord::Valid) => match (verdict::allowed_overload(record), record.anomalies.len()) {
            (Some(overload), _) => shortened(&overload.sentence, 1_000),
            (_, 0) => format!("{} found no anomaly.", tested(record)),
            _ if record.has_programs() => {
                let names: Vec<String> = record.allowed_anomalies().map(|(name, _)| name).collect();
                let AnomalyRecord { breaks, sentence, .. } = &record.anomalies[0];
                shortened(
                    &format!("Seen, and allowed in this mode: {}. Not {breaks}: {sentence}", names.join(", ")),
                    1_000,
                )
            }
            (_, 1) => format!("{} found 1 anomaly, which the mode allows.", tested(record)),
            (_, seen) => format!("{} found {} anomalies, which the mode allows.", tested(record), grouped(seen as u64)),
        },
        (None, VerdictWord::Invalid) => String::new(),
    }
}

/// Example: `2,400 operations on 3 nodes with 25 faults`.
fn tested(record: &RunRecord) -> String {
    // The next sentence of the page has the numbers.
    if record.evidence.as_ref().is_some() {
        return "The checks".to_owned();
    }

    let Outcomes { ok, fail, info } = record.operations;
    let operations = counted((ok + fail + info) as u64, "operation");
    match record.nodes.len() {
        0 => operations,
        nodes => {
            let [nodes, faults] = [(nodes, "node"), (record.faults, "fault")].map(|(n, what)| counted(n as u64, what));
            format!("{operations} on {nodes} with {faults}")
        }
    }
}
