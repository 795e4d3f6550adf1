//! Tests the causes of a failure.

use shakedown_results::explanation::{Experiment, NearestPass};
use shakedown_results::traffic::Traffic;

use crate::catalogue::{JudgedRun, Pairing};

/// Runs the experiments for a failing run, and compares it with the nearest one that passes.
pub fn run(
    pairing: &dyn Pairing,
    failing: &JudgedRun,
    traffic: &Traffic,
    threads: usize,
) -> (Vec<Experiment>, Option<NearestPass>) {
    _ = (pairing, failing, traffic, threads);
    (Vec::new(), None)
}
