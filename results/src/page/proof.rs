//! The part of the first screen that proves the anomaly: a picture, its operations, the faults at the time, and the
//! reasons why no order is legal.

use shakedown_checkers::requests::RECOVERS;

use super::NO_RECOVERY;
use super::analysis::{Analysis, Witnesses};
use super::circumstances::Circumstances;
use super::drawn::drawing;
use super::picture::{self, Scene};
use crate::explain::witness::{FaultRow, Proof, Witness};
use crate::record::{AnomalyRecord, RunRecord};
use crate::text::{seconds, shortened, visible};

const CURVES: &str = "Blue: answers, attempts and medians. Dashed: the 99th percentile. Dotted: requests per second. The last \
                      curve is the latency of answered requests.";
const UNTIMED: &str =
    "The history contains no times of a millisecond or more, so its events are shown a millisecond apart.";

#[derive(Default)]
pub(crate) struct AnomalyProof {
    pub picture: String,
    pub edges: String,
    pub proofs: Vec<Proof>,
    pub proofs_left_out: usize,
    /// True if the labels of the operations are their numbers.
    pub is_numbered: bool,
    pub notes: Vec<String>,
    /// `None` for a history file without faults.
    pub during: Option<Vec<FaultRow>>,
    pub during_title: String,
    /// The text if there are no faults.
    pub during_none: &'static str,
    /// The time of an anomaly without operations.
    pub moment: Option<String>,
    pub orders: Vec<OrderRow>,
    pub why: Vec<String>,
}

/// A legal order of the witness, and an operation that can't follow.
pub(crate) struct OrderRow {
    pub taken: Vec<String>,
    pub refused: String,
    pub why: String,
}

impl AnomalyProof {
    /// Shows the whole run if there is no anomaly to prove. `is_untimed` is true if the
    /// times are not those of the history.
    pub(crate) fn new(analysis: &Analysis<'_>, witnesses: &Witnesses<'_>, is_untimed: bool) -> AnomalyProof {
        let witness = witnesses.main();
        let notes = notes(analysis, witness, is_untimed);
        match (witnesses.anomalies.first(), witness) {
            (Some(anomaly), Some(witness)) => AnomalyProof { notes, ..prove(analysis, anomaly, witness) },
            _ => AnomalyProof {
                picture: picture::of_run(&analysis.scene(), analysis.page.history),
                why: analysis.failing.map(why).unwrap_or_default(),
                notes,
                ..AnomalyProof::default()
            },
        }
    }
}

fn notes(analysis: &Analysis<'_>, witness: Option<&Witness>, is_untimed: bool) -> Vec<String> {
    let record = analysis.page.record;
    let failure = analysis.failing.zip(witness);
    let mixed = record.mixed_versions.as_ref().filter(|_| analysis.failing.is_some());
    let has_curves = failure.map_or(record.has_open_load(), |(anomaly, witness)| is_overload(record, anomaly, witness));
    let missing = witness.filter(|witness| !witness.missing.is_empty()).map(|witness| {
        let missing: Vec<String> = witness.missing.iter().map(|index| format!("#{index}")).collect();
        format!("not in the history: {}", missing.join(", "))
    });
    let notes = [
        is_untimed.then(|| UNTIMED.to_owned()),
        mixed.map(|mixed| visible(&mixed.sentence())),
        has_curves.then(|| CURVES.to_owned()),
        missing,
    ];
    notes.into_iter().flatten().collect()
}

/// An overload shows in the rates of many requests, not in single ones.
fn is_overload(record: &RunRecord, anomaly: &AnomalyRecord, witness: &Witness) -> bool {
    record.has_open_load() && (anomaly.breaks == RECOVERS.name || witness.proofs.is_empty())
}

/// Collects the chart, the operations and the faults that the page shows for an anomaly.
fn prove(analysis: &Analysis<'_>, anomaly: &AnomalyRecord, witness: &Witness) -> AnomalyProof {
    let record = analysis.page.record;
    let moment = witness.at.filter(|_| witness.proofs.is_empty());
    let (picture, edges) = picture_of(analysis, anomaly, witness);

    let circumstances = Circumstances::from_record(record, witness);
    // A record without nodes comes from a history file.
    let row = |fault| if record.nodes.is_empty() { FaultRow::recorded(fault) } else { FaultRow::from(fault) };
    let during = || circumstances.faults.iter().copied().map(row).collect();

    AnomalyProof {
        picture,
        edges,
        notes: Vec::new(),
        during: (!record.nodes.is_empty() || !record.applied_faults.is_empty()).then(during),
        during_title: circumstances.title,
        during_none: circumstances.none,
        is_numbered: witness.is_numbered,
        moment: moment.map(seconds),
        orders: orders(anomaly, witness),
        why: why(anomaly),
        proofs_left_out: witness.proofs.len().saturating_sub(picture::OPERATIONS),
        proofs: witness.proofs.iter().take(picture::OPERATIONS).cloned().collect(),
    }
}

/// Returns the picture of a failure, and its edges in words.
fn picture_of(analysis: &Analysis<'_>, anomaly: &AnomalyRecord, witness: &Witness) -> (String, String) {
    let history = analysis.page.history;
    let events = match analysis.explanation.map(|explanation| &explanation.cause) {
        Some(cause) if witness.proofs.is_empty() && cause.evidence.is_empty() => cause.trigger.as_slice(),
        Some(cause) if witness.proofs.is_empty() => &cause.evidence[..],
        _ => &[],
    };
    let scene = &Scene { events, ..analysis.scene() };
    if is_overload(analysis.page.record, anomaly, witness) {
        (picture::of_load(scene, history), String::new())
    } else if anomaly.name == NO_RECOVERY {
        (picture::of_run(scene, history), String::new())
    } else {
        drawing(scene, anomaly, witness, 1)
    }
}

/// Returns the reasons that aren't already shown at an edge.
fn why(anomaly: &AnomalyRecord) -> Vec<String> {
    let edges = &anomaly.explanation.edges;
    let lines = anomaly.why.iter().filter(|line| edges.iter().all(|edge| edge.reason != **line));
    lines.map(|line| shortened(line, 1_000)).collect()
}

/// Returns the longest legal orders, with the operations that can't follow them.
fn orders(anomaly: &AnomalyRecord, witness: &Witness) -> Vec<OrderRow> {
    let letter = |index: &u64| {
        let proof = witness.proofs.iter().find(|proof| proof.index == *index);
        proof.map_or_else(|| format!("#{index}"), |proof| proof.letter.clone())
    };
    let rows = anomaly.explanation.orders.iter().flat_map(|order| {
        order.refused.iter().map(|refusal| OrderRow {
            taken: order.taken.iter().map(letter).collect(),
            refused: letter(&refusal.operation),
            why: shortened(&refusal.why, 300),
        })
    });
    rows.collect()
}
