//! The ending of every run, simulated or real, once all faults are healed. A write can repair or hide damage, so the
//! clients read first.
//!
//! ```text
//!   settle ──► read ──────► probes ──► settle ──► read
//!              ▲  │                               ▲  │
//!              └──┘ until the state converges     └──┘
//! ```
//!
//! A *round* reads every object at every node. The first one shows what survived the faults, the probes show that the
//! system accepts writes again, and the second round shows that these reach every node.

mod final_state;

use shakedown_checkers::{Claim, Verdict};

use crate::run::clients::{Shared, Unread};
use final_state::Assessment;

pub use final_state::FinalState;

/// The name of the finding that a system does not serve after the faults.
pub const NO_RECOVERY: &str = "no-recovery";

/// The shortest pause between two rounds.
const LEAST_PAUSE_MS: u64 = 100;

/// The steps of an ending that each runner performs in its own way.
#[allow(async_fn_in_trait, reason = "a run stays on its thread")]
pub trait Steps {
    fn shared(&self) -> &Shared;

    fn now_ms(&self) -> u64;

    /// Gives the nodes time for background work before a round.
    async fn settle(&mut self);

    /// Lets time pass without requests. Returns false if the run can't continue.
    async fn pause(&mut self, milliseconds: u64) -> bool;

    /// Lets all clients perform one round.
    async fn read_round(&mut self);

    /// True if another round may show writes that a node still lacks, although no check waits for them.
    fn has_lagging_node(&self) -> bool {
        false
    }

    /// Lets each client retry its probe. Returns true if a second round is to follow.
    async fn probe(&mut self) -> bool;
}

pub struct Ending {
    pub state: FinalState,
    pub quiet_ms: u64,
    /// The time for which a round is repeated.
    pub convergence_ms: u64,
}

#[derive(Default)]
pub struct Ended {
    /// True if the run ended without probes, because they would have overwritten a wrong state.
    pub skipped_probes: bool,
    /// The unclaimed rules that were broken before the probes.
    pub allowed: Vec<(Claim, Verdict)>,
    /// True if the last round showed the promised state.
    pub has_converged: bool,
    /// A read that a round lacks.
    pub unread: Option<Unread>,
}

impl Ending {
    pub async fn perform(&self, steps: &mut impl Steps) -> Ended {
        let first = self.read_until_converged(steps).await;
        let mut unread = steps.shared().unread();
        if first.breaks_claim {
            return Ended { skipped_probes: true, unread, ..Ended::default() };
        }

        let mut has_converged = !first.waits;
        if steps.probe().await {
            has_converged = !self.read_until_converged(steps).await.waits;
            unread = unread.or_else(|| steps.shared().unread());
        }
        Ended { skipped_probes: false, allowed: first.allowed, has_converged, unread }
    }

    async fn read_until_converged(&self, steps: &mut impl Steps) -> Assessment {
        steps.settle().await;
        steps.read_round().await;

        let deadline_ms = steps.now_ms() + self.convergence_ms;
        let mut pause_ms = LEAST_PAUSE_MS.max(2 * self.quiet_ms);
        loop {
            let assessment = self.state.assess(steps.shared().history.borrow_mut().for_checking());
            let left_ms = deadline_ms.saturating_sub(steps.now_ms());
            let waits = assessment.waits || steps.has_lagging_node();
            if !waits || left_ms == 0 {
                return assessment;
            }

            // The last pause takes all the remaining time, so that no two rounds follow each other closely.
            if !steps.pause(if 2 * pause_ms > left_ms { left_ms } else { pause_ms }).await {
                return assessment;
            }
            steps.read_round().await;
            pause_ms *= 2;
        }
    }
}
