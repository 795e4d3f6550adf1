//! The order in which a reduction in real time tries the engine's [`Candidates`]. It has runs for only a few of them, so the
//! most promising ones come first.

use std::collections::BTreeSet;

use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::failure::shrink::Failure;
use shakedown_engine::failure::shrink::candidates::{Candidates, Excerpt};
use shakedown_simulator::plan::{Plan, Waits};

/// The time that stays of a calm phase. It leaves time for a restart.
const GAP_MS: u64 = 1_000;

pub(crate) struct Order<'a> {
    run: &'a JudgedRun,
    /// With the times of that run.
    plan: Plan,
    failure: Failure,
    shortens_faults: bool,
}

impl<'a> Order<'a> {
    pub(crate) fn new(failing: &'a JudgedRun, shortens_faults: bool) -> Order<'a> {
        // A failover takes another time in each run, so the plan still waits for it. It waits for no write, since cuts
        // remove writes.
        let waits = failing.plan.waits().map(|waits| Waits { serve_ms: 0, ..waits });
        let mut plan = failing.plan_with_times();
        plan.set_waits(waits);
        let failure = Failure::from_run(failing).expect("the run has broken a claim");
        Order { run: failing, plan, failure, shortens_faults }
    }

    /// `is_whole` is true until a smaller plan has been accepted.
    pub(crate) fn smaller_plans(&self, is_whole: bool) -> impl Iterator<Item = Plan> {
        let candidates = self.candidates();
        let others = candidates.other_operations();

        let mut bold = if is_whole { around_proof(&candidates) } else { Vec::new() };
        bold.push(candidates.only(&candidates.everything().without_operations(&others)));
        // The failure may need the time that the other operations took.
        bold.push(candidates.without_operations(&others));

        let cautious = cautious_excerpts(&candidates).map(move |excerpt| candidates.only(&excerpt));
        bold.into_iter().chain(cautious).filter(|plan| self.is_smaller(plan))
    }

    pub(crate) fn candidates(&self) -> Candidates<'_> {
        let Order { run, ref plan, ref failure, shortens_faults } = *self;

        // A system that needs long faults to react may need as long to recover.
        let longest_fault_ms = plan.faults.iter().map(|fault| fault.lasts_ms).max().unwrap_or(0);
        let gap_ms = if shortens_faults { GAP_MS } else { GAP_MS.max(longest_fault_ms) };
        Candidates { run, plan, failure, gap_ms, shortens_faults }
    }

    /// The times of real runs vary, so a plan that is only a little shorter does not count.
    fn is_smaller(&self, other: &Plan) -> bool {
        other.faults.len() < self.plan.faults.len()
            || other.operations() < self.plan.operations()
            || other.stop_ms + GAP_MS / 10 < self.plan.stop_ms
    }
}

/// Ever more of the run around the proof, and at last the whole load without its faults.
fn around_proof(candidates: &Candidates<'_>) -> Vec<Plan> {
    let calm = Excerpt { faults: BTreeSet::new(), ..candidates.everything() };

    let mut plans = candidates.around_proof();
    plans.push(candidates.until_proof());
    plans.push(candidates.only(&calm));
    plans
}

/// Each fault alone, fewer operations, and one fault less. The proof goes last: the final reads may show the failure too.
fn cautious_excerpts(candidates: &Candidates<'_>) -> impl Iterator<Item = Excerpt> + use<> {
    let all = candidates.everything();
    let proof = Vec::from_iter(all.operations.intersection(&candidates.proof()).copied());

    let mut cuts = Vec::from_iter(all.faults.iter().map(|id| Cut::OtherFaults(*id)));
    cuts.extend(parts(&candidates.other_operations()).into_iter().map(Cut::Operations));
    cuts.extend(all.faults.iter().map(|id| Cut::Fault(*id)));
    cuts.push(Cut::Operations(proof.clone()));
    cuts.extend(parts(&proof).into_iter().map(Cut::Operations));

    cuts.into_iter().map(move |cut| cut.applied_to(all.clone()))
}

/// A part to leave out. A plan may have a million operations, so only the excerpts that get their turn are made.
enum Cut {
    Fault(u32),
    /// All but this one.
    OtherFaults(u32),
    Operations(Vec<u64>),
}

impl Cut {
    fn applied_to(self, mut excerpt: Excerpt) -> Excerpt {
        match self {
            Cut::Fault(id) => excerpt.faults.retain(|other| *other != id),
            Cut::OtherFaults(id) => excerpt.faults.retain(|other| *other == id),
            Cut::Operations(indexes) => return excerpt.without_operations(&indexes),
        }
        excerpt
    }
}

/// The halves, and then the quarters.
fn parts(operations: &[u64]) -> Vec<Vec<u64>> {
    let sizes = [2, 4].map(|parts| operations.len().div_ceil(parts).max(1));
    sizes.into_iter().flat_map(|size| operations.chunks(size)).map(<[u64]>::to_vec).collect()
}
