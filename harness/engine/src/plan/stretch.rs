//! Lengthens all times of a plan, for a system whose timeouts are longer by the same factor.

use super::{LASTING_MS, Moment, Plan, PlanError, invalid_at};

/// The limit of a phase, and of the start of a fault.
const HOUR_MS: u64 = 3_600_000;
/// The limit of a delay or period in the parameters of a fault.
const MINUTE_MS: u64 = 60_000;

impl Plan {
    /// Multiplies the phases, the pauses of clients and the times of faults. Latencies and syncs keep their durations.
    ///
    /// # Errors
    /// If clients would run for more than an hour. The times of faults are capped instead, since they depend on the seed.
    pub(crate) fn stretched(mut self, factor: u32) -> Result<Plan, PlanError> {
        let factor = u64::from(factor);
        if factor == 1 {
            return Ok(self);
        }
        if self.stop_ms.saturating_mul(factor) > HOUR_MS {
            let most = HOUR_MS / factor / 1_000;
            let problem = format!(
                "these regions make a run {factor} times as long, which exceeds an hour; expected at most {most}s"
            );
            return Err(invalid_at("time", problem));
        }

        let stretch = |time: &mut u64, most: u64| *time = time.saturating_mul(factor).min(most);
        let pauses = self.clients.iter_mut().flat_map(|client| &mut client.operations).map(|step| &mut step.after_ms);
        for time in pauses.chain([&mut self.stop_ms, &mut self.recovery_ms, &mut self.quiet_ms]) {
            stretch(time, HOUR_MS);
        }

        self.change_search(|search| {
            let of_holds = search.holds.iter_mut().flat_map(|hold| [&mut hold.after_ms, &mut hold.lasts_ms]);
            for time in search.triggers.iter_mut().map(|trigger| &mut trigger.after_ms).chain(of_holds) {
                stretch(time, HOUR_MS);
            }
        });

        let mut faults = self.fault_specs()?;
        for fault in &mut faults {
            let (Moment::At { at_ms: start } | Moment::On { plus_ms: start, .. }) = &mut fault.begins;
            stretch(start, HOUR_MS);
            if fault.lasts_ms < LASTING_MS {
                stretch(&mut fault.lasts_ms, LASTING_MS - 1);
            }
            if let Some(time) = fault.fault.delay_or_period() {
                stretch(time, MINUTE_MS);
            }
        }
        Ok(self.with_faults(&faults))
    }
}
