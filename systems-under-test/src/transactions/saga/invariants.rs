//! The guarantee of sagas, checked against the trace events of all nodes.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::Claim;
use shakedown_checkers::invariants::saga::{self, Entry, SagaEvent};
use shakedown_checkers::sorting::SharedSort;
use shakedown_workloads::saga::{SAGAS_WHOLE, Step};

use crate::system::{Invariant, Observation, Violation};

/// **Sagas:** either all steps are done, or exactly the done ones are compensated, once each and in reverse order
/// (Garcia-Molina & Salem 1987).
///
/// It also measures for how long other clients could see a half-finished saga.
#[derive(Default)]
pub struct SagasWhole {
    sagas: BTreeMap<u64, Vec<Entry>>,
    /// The effects seen so far, with their logical time. A restarted node reports its effects again.
    effects: BTreeSet<(u64, usize, u64)>,
    ended: u64,
}

impl Invariant for SagasWhole {
    fn name(&self) -> &'static str {
        SAGAS_WHOLE.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(SAGAS_WHOLE))
    }

    fn judged(&self) -> u64 {
        self.ended
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let Some(saga) = seen.number("order") else { return Ok(()) };
        let step = seen.number("step").unwrap_or(0) as usize;
        let effect = |done| if done { SagaEvent::Done(step) } else { SagaEvent::Compensated(step) };
        let began = SagaEvent::Began(Step::ALL.len());
        let events = match (seen.event(), seen.text("ended")) {
            ("saga-began", _) => vec![began],
            ("step-done", _) => vec![effect(true)],
            ("step-compensated", _) => vec![effect(false)],
            ("saga-completed", _) => vec![SagaEvent::Completed],
            ("saga-aborted", _) => vec![SagaEvent::Aborted],
            // A restarted node reports its whole state, because it may have crashed before reporting some events.
            ("effect-found", _) => vec![effect(seen.number("done") == Some(1))],
            ("saga-found", Some("completed")) => vec![began, SagaEvent::Completed],
            ("saga-found", Some(_)) => vec![began, SagaEvent::Aborted],
            ("saga-found", None) => vec![began],
            _ => return Ok(()),
        };
        for event in events {
            self.take(saga, step, seen, event)?;
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Violation> {
        match self.all().breaches.first() {
            Some(breach) => Err(Violation(format!("{} ({})", breach.sentence, breach.rule))),
            None => Ok(()),
        }
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        let all = self.all();
        vec![
            ("sagas-completed", all.completed as u64),
            ("sagas-compensated", all.aborted as u64),
            ("partly-visible-p50-ns", all.partly_visible.percentile(50).unwrap_or(0)),
            ("partly-visible-p99-ns", all.partly_visible.percentile(99).unwrap_or(0)),
            ("taken-back-after-p50-ns", all.taken_back_after.percentile(50).unwrap_or(0)),
        ]
    }
}

impl SagasWhole {
    fn take(&mut self, saga: u64, step: usize, seen: &dyn Observation, event: SagaEvent) -> Result<(), Violation> {
        let entries = self.sagas.entry(saga).or_default();
        let is_known = match seen.number("at") {
            Some(at) => !self.effects.insert((saga, step, at)),
            None => entries.iter().any(|entry| entry.event == event),
        };
        if is_known {
            return Ok(());
        }
        self.ended += u64::from(matches!(event, SagaEvent::Completed | SagaEvent::Aborted));
        entries.push(Entry { at: seen.at(), saga, event });
        // A saga may still be unfinished until the end of the run.
        match saga::check(entries).breaches.into_iter().find(|breach| breach.rule != "unfinished") {
            Some(breach) => Err(Violation(format!("{} ({})", breach.sentence, breach.rule))),
            None => Ok(()),
        }
    }

    fn all(&self) -> saga::Sagas {
        let mut trace: Vec<Entry> = self.sagas.values().flatten().copied().collect();
        trace.shared_sort_by_key(|entry| entry.at);
        saga::check(&trace)
    }
}
