//! Explains a failure.

use shakedown_results::diagram::Diagram;
use shakedown_results::explanation::{EXPLANATION_SCHEMA, Explanation};

use crate::catalogue::{JudgedRun, Pairing};
use crate::{capture, experiments};

/// Runs the plan of a failing run again to explain its failure.
pub fn investigate(pairing: &dyn Pairing, failing: &mut JudgedRun, threads: usize) {
    let Ok((_, traffic)) = capture::run(pairing, failing.plan.clone()) else { return };
    let (experiments, nearest) = experiments::run(pairing, failing, &traffic, threads);
    let diagram = Diagram::of(&failing.record, &failing.execution.history, &failing.trace(), &traffic, None);
    let explanation = Explanation { schema: EXPLANATION_SCHEMA.to_owned(), experiments, nearest, diagram };
    failing.execution.explanation = Some(Box::new(explanation));
    failing.explain();
}

impl JudgedRun {
    /// The explanation of the failure.
    #[doc(hidden)]
    pub fn explanation(&self) -> Option<&Explanation> {
        self.execution.explanation.as_deref()
    }
}
