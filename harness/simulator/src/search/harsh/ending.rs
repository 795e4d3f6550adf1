//! The ending of a harsh plan. Idle time is cheap there, so it can wait for background work.

use std::time::Duration;

use shakedown_system::Recovery;

use super::Generator;
use crate::plan::{LASTING_MS, Plan};

/// The default limit of the idle time before the late reads, which show what timers do long after the faults.
const LATEST_ROUND: Duration = Duration::from_secs(300);
/// The turns of idle processes that the shortest wait for a late round may cost.
const IDLE_TURNS: u64 = 500;

impl Generator<'_> {
    pub(super) fn complete_ending(&self, plan: &mut Plan) {
        plan.ending.patient = true;

        let must_serve_all = plan.healed.len() == plan.nodes.len() && self.mode.properties.recovery != Recovery::Never;
        if must_serve_all && !self.has_open_load {
            plan.ending.late_ms = self.late_ms();
            plan.ending.repeats.clone_from(&self.profile.repeatable);
        }
    }

    /// Every second seed waits twice as long, every fourth four times, and so on. So a service whose timers fire often
    /// still gets some long waits, at a small cost on average.
    fn late_ms(&self) -> u64 {
        let shortest_ms = 1_000 * IDLE_TURNS / self.usage().idle_turns.next_power_of_two();
        let latest_ms = self.profile.reread_after.unwrap_or(LATEST_ROUND).as_millis().min(LASTING_MS.into()) as u64;
        latest_ms.min(shortest_ms << self.number.trailing_ones().min(20))
    }
}
