//! The pictures of anomalies: of the failure itself, and of further ones with ordering constraints.

use std::collections::HashSet;

use super::analysis::Witnesses;
use super::picture::{self, Scene};
use crate::explain::cycle;
use crate::explain::witness::Witness;
use crate::record::AnomalyRecord;
use crate::record::names::both_names;
use crate::text::{shortened, visible};

/// The maximum number of additional anomalies with a picture.
const DRAWN: usize = 4;

/// An additional anomaly with a picture.
pub(crate) struct Drawn {
    /// The number of its witness.
    pub nth: usize,
    pub name: String,
    pub breaks: String,
    pub claimed: bool,
    pub sentence: String,
    pub picture: String,
    pub edges: String,
}

impl Drawn {
    /// Returns the additional anomalies with ordering constraints, and the number of those left out. A cycle is drawn
    /// only once, even if it breaks several guarantees.
    pub(crate) fn all(scene: &Scene<'_>, witnesses: &Witnesses<'_>) -> (Vec<Drawn>, usize) {
        let anomalies = witnesses.anomalies.iter().zip(&witnesses.all).zip(1..);
        let mut seen: HashSet<Vec<u64>> = HashSet::from([Vec::new()]);
        let mut distinct: Vec<(&AnomalyRecord, &Witness, usize)> = Vec::new();
        for ((anomaly, witness), nth) in anomalies {
            let is_new = seen.insert(constrained(anomaly));
            let is_main = witnesses.main().is_some() && nth == 1;
            if is_new && !is_main {
                distinct.push((anomaly, witness, nth));
            }
        }
        let left_out = distinct.len().saturating_sub(DRAWN);
        let drawn =
            distinct.into_iter().take(DRAWN).map(|(anomaly, witness, nth)| Drawn::new(scene, anomaly, witness, nth));
        (drawn.collect(), left_out)
    }

    fn new(scene: &Scene<'_>, anomaly: &AnomalyRecord, witness: &Witness, nth: usize) -> Drawn {
        let (picture, edges) = drawing(&Scene { first: false, ..*scene }, anomaly, witness, nth);
        Drawn {
            nth,
            name: both_names(anomaly, scene.history),
            breaks: visible(&anomaly.breaks),
            claimed: anomaly.claimed,
            sentence: shortened(&anomaly.sentence, 400),
            picture,
            edges,
        }
    }
}

/// Returns the operations with ordering constraints.
fn constrained(anomaly: &AnomalyRecord) -> Vec<u64> {
    let mut operations: Vec<u64> = anomaly.explanation.edges.iter().flat_map(|edge| [edge.from, edge.to]).collect();
    operations.sort_unstable();
    operations.dedup();
    operations
}

/// Returns the picture of an anomaly, and its edges in words.
pub(crate) fn drawing(scene: &Scene<'_>, anomaly: &AnomalyRecord, witness: &Witness, nth: usize) -> (String, String) {
    let edges = cycle::rows(anomaly, witness, nth);
    let picture = picture::of_witness(scene, witness, &anomaly.explanation.zones, &edges);
    (picture, cycle::sentences(anomaly, &edges))
}
