//! The ending of every run, simulated or real, once all faults are healed. A write can repair or hide damage, so the
//! clients read first.
//!
//! ```text
//!   settle ──► read ──────► probes ──► settle ──► read ──► idle minutes ──► read
//!              ▲  │                               ▲  │                      ▲  │
//!              └──┘ until the state converges     └──┘                      └──┘
//! ```
//!
//! A *round* reads every object at every node. The first one shows what survived the faults, the probes show that the
//! system accepts writes again, and the second round shows that these reach every node. Where idle time is cheap, a
//! third one shows what timers do later, as when a lease expires and a job runs twice.

mod final_state;
mod progress;

use shakedown_checkers::{Claim, Verdict};

use crate::run::clients::{Shared, Unread};
use final_state::Assessment;
use progress::{Progress, Streak};

pub use final_state::FinalState;
pub use progress::Deadline;

/// The name of the finding that a system does not serve after the faults.
pub const NO_RECOVERY: &str = "no-recovery";

/// The shortest pause between two rounds.
const MIN_PAUSE_MS: u64 = 100;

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

    /// True if the workload says that the last round has met background work that is not finished.
    fn has_open_work(&self) -> bool {
        false
    }

    /// Lets at most this time pass before the late round. Returns false if the run can't continue.
    async fn idle(&mut self, milliseconds: u64) -> bool {
        self.pause(milliseconds).await
    }

    /// Lets each client retry its probe. Returns true if a second round is to follow.
    async fn probe(&mut self) -> bool;
}

pub struct Ending {
    pub state: FinalState,
    pub quiet_ms: u64,
    /// The time for which a round is repeated.
    pub convergence_ms: u64,
    /// The name under which the user sets that time.
    pub setting: &'static str,
    /// True if that time begins again when the reads change.
    pub is_patient: bool,
    /// True if one right round is not enough after a wrong one.
    pub is_wary: bool,
    /// True if a stale read of the load counts as a hint that some replica stays wrong.
    pub suspects_replicas: bool,
    /// For a service that may have background work: the time for which a round is repeated while some is open.
    pub open_work_ms: Option<u64>,
    /// The idle time before the late round. With 0, there is none.
    pub late_ms: u64,
    /// The name under which the user limits that time.
    pub late_setting: &'static str,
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
    pub overdue: Option<Overdue>,
}

/// The claims that were still broken when the wait for them ended.
#[derive(Clone, Debug)]
pub struct Overdue {
    pub claims: Vec<Claim>,
    /// Names the deadline and its setting.
    pub words: String,
}

/// The state after the last of some repeated rounds.
struct Reading {
    assessment: Assessment,
    /// `None` unless it has ended the wait.
    deadline: Option<Deadline>,
}

impl Ending {
    pub async fn perform(&self, steps: &mut impl Steps) -> Ended {
        let streak = &mut Streak::default();
        let mut reading = self.read_until_converged(steps, streak, false).await;
        let mut unread = steps.shared().unread();
        if !reading.assessment.broken.is_empty() {
            return Ended { skipped_probes: true, unread, overdue: self.overdue(reading, None), ..Ended::default() };
        }

        let allowed = std::mem::take(&mut reading.assessment.allowed);
        let mut idle_ms = None;
        if steps.probe().await {
            reading = self.read_until_converged(steps, streak, self.open_work_ms.is_some()).await;
            // The probes may have repaired what could not be read, so a later success does not excuse that.
            unread = unread.or_else(|| steps.shared().unread());

            let is_right = !reading.assessment.waits && unread.is_none();
            let right_at_ms = steps.now_ms();
            if is_right && self.late_ms > 0 && steps.idle(self.late_ms).await {
                idle_ms = Some(steps.now_ms() - right_at_ms);
                reading = self.read_until_converged(steps, streak, false).await;
                unread = steps.shared().unread();
            }
        }

        let has_converged = !reading.assessment.waits;
        Ended { skipped_probes: false, allowed, has_converged, unread, overdue: self.overdue(reading, idle_ms) }
    }

    /// `idle_ms` is the time before the late round, if there was one.
    fn overdue(&self, reading: Reading, idle_ms: Option<u64>) -> Option<Overdue> {
        let deadline = if self.is_patient { reading.deadline? } else { return None };
        let words = if let Some(idle_ms) = idle_ms {
            format!(
                "the final reads were right, but not {:.0} s later; if the state expires by design, limit that time with \
                 {}",
                idle_ms as f64 / 1e3,
                self.late_setting
            )
        } else {
            deadline.words(self.setting)
        };
        Some(Overdue { words, claims: reading.assessment.broken })
    }

    /// With `confirms`, a right round ends the wait only if an earlier one had the same answers.
    async fn read_until_converged(&self, steps: &mut impl Steps, streak: &mut Streak, confirms: bool) -> Reading {
        streak.begin();
        steps.settle().await;
        steps.read_round().await;
        if self.is_wary && self.suspects_replicas && streak.is_first_series() {
            streak.demand(self.state.rounds_to_meet_all_replicas(steps.shared().history.borrow_mut().for_checking()));
        }

        let mut progress = Progress::new(steps.now_ms());
        let mut pause_ms = MIN_PAUSE_MS.max(2 * self.quiet_ms);
        loop {
            let assessment = self.state.assess(steps.shared().history.borrow_mut().for_checking());
            let is_open = steps.has_open_work();
            let waits = assessment.waits || is_open || steps.has_lagging_node();
            if self.is_wary {
                streak.observe(assessment.broken.is_empty());
            }
            if !waits && streak.is_short() {
                if !steps.pause(MIN_PAUSE_MS).await {
                    return Reading { assessment, deadline: None };
                }
                steps.read_round().await;
                continue;
            }
            if !waits && !confirms {
                return Reading { assessment, deadline: None };
            }
            if self.is_patient {
                progress.observe(steps.shared().history.borrow().so_far(), steps.now_ms());
            }

            let patience_ms = match self.open_work_ms {
                Some(open_work_ms) if is_open => self.convergence_ms.max(open_work_ms),
                _ => self.convergence_ms,
            };
            let deadline_ms = if waits { progress.deadline_ms(patience_ms) } else { progress.first_deadline_ms(self) };
            let left_ms = deadline_ms.saturating_sub(steps.now_ms());
            if !waits && (progress.is_steady || left_ms == 0) {
                return Reading { assessment, deadline: None };
            }
            if left_ms == 0 {
                return Reading { assessment, deadline: Some(progress.deadline_at(steps.now_ms(), patience_ms)) };
            }

            // The last pause takes all the remaining time, so that no two rounds follow each other closely.
            if !steps.pause(if 2 * pause_ms > left_ms { left_ms } else { pause_ms }).await {
                return Reading { assessment, deadline: None };
            }
            steps.read_round().await;
            pause_ms = (2 * pause_ms).min(patience_ms.max(pause_ms));
        }
    }
}
