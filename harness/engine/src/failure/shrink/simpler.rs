//! The steps that make faults milder, or merge them.

use shakedown_simulator::faults::FaultKind;
use shakedown_simulator::plan::{Details, Fault, LASTING_MS, Onset, Plan};

use super::{FEW_FAULTS, Search, TIMINGS, USUAL_MS};
use crate::catalogue::Pairing;

/// Number of message latencies for each smaller plan, if many faults remain after the attempts with `TIMINGS`.
const MANY_TIMINGS: usize = 8;

/// The milder form of a fault, unless the plan's mode guarantees nothing under that kind.
pub(crate) fn milder(pairing: &dyn Pairing, plan: &Plan, fault: &Fault) -> Option<Fault> {
    let excluded = &pairing.system().mode(&plan.system.mode)?.properties.excludes;
    fault.milder().filter(|milder| !milder.kind().is_in(excluded))
}

impl Search<'_> {
    /// Tries harder to remove faults if many remain.
    ///
    /// A failure that needs a precise moment also needs every earlier fault, but only for the timing. Other latencies
    /// can bring that moment back. This step comes before the operations are cut, which makes such moments rarer.
    pub(crate) fn cut_many_faults(&mut self) {
        let usual = self.timings;
        for timings in [TIMINGS, MANY_TIMINGS] {
            self.timings = timings;
            while self.plan.faults.len() > FEW_FAULTS {
                if std::mem::take(&mut self.budget.may_rise) {
                    // Plans with many faults are long, so the usual time allows few of them.
                    self.budget.simulated_ms += 2 * self.budget.runs as u64 * USUAL_MS;
                }
                let before = self.plan.faults.len();
                self.cut_early_events();
                self.cut_faults();
                if self.plan.faults.len() == before {
                    self.weaken_faults();
                    self.merge_faults();
                }
                if self.plan.faults.len() == before {
                    break;
                }
            }
        }
        self.timings = usual;
    }

    /// Replaces a fault and the next one of its kind by a single fault, as long as many remain.
    fn merge_faults(&mut self) {
        while self.plan.faults.len() > FEW_FAULTS {
            let smaller = (0..self.plan.faults.len()).filter_map(|at| merge_with_next(&self.plan, at));
            if self.take_smaller(smaller.collect()).is_none() {
                return;
            }
        }
    }

    /// Switches off the details of the simulation that the failure does not need.
    pub(crate) fn weaken_simulation(&mut self) {
        loop {
            let milder = [
                Details { splits_broadcasts: false, ..self.plan.details() },
                Details { keeps_unsynced_names: false, ..self.plan.details() },
                Details { twins_lie: false, ..self.plan.details() },
            ];
            let milder = milder.into_iter().filter(|details| *details != self.plan.details());
            if self
                .take_first(milder.map(|details| self.plan.edited(|plan| plan.set_details(details))).collect())
                .is_none()
            {
                return;
            }
        }
    }

    /// Gives each fault the mildest kind with which the failure remains, so that a report blames no needless detail. A
    /// failure under a kind that the test does not allow would outlive its fix.
    pub(crate) fn weaken_faults(&mut self) {
        for at in 0..self.plan.faults.len() {
            while let Some(milder) = milder(self.pairing, &self.plan, &self.plan.faults[at])
                && self.pairing.allows(milder.kind())
            {
                if self.take_smaller(vec![self.plan.edited(|plan| plan.faults[at] = milder)]).is_none() {
                    break;
                }
            }
        }
    }
}

/// Merges a fault with the next one that allows it.
fn merge_with_next(plan: &Plan, one: usize) -> Option<Plan> {
    let faults = &plan.faults;
    let (other, both) = (one + 1..faults.len()).find_map(|at| Some((at, merged(&faults[one], &faults[at])?)))?;

    let mut fewer = plan.clone();
    fewer.faults[one] = both;
    fewer.faults.remove(other);
    Some(fewer)
}

/// A fault that covers the time and the nodes of two faults of one kind.
fn merged(one: &Fault, other: &Fault) -> Option<Fault> {
    let (Onset::At { at_ms: first }, Onset::At { at_ms: second }) = (&one.begins, &other.begins) else { return None };
    let mut fault = one.fault.clone();
    if fault != other.fault {
        let (nodes, more) = match (&mut fault, &other.fault) {
            (FaultKind::Crash(one), FaultKind::Crash(other)) => (&mut one.nodes, &other.nodes),
            (FaultKind::Kill(one), FaultKind::Kill(other)) => (&mut one.nodes, &other.nodes),
            (FaultKind::PowerLoss(one), FaultKind::PowerLoss(other)) => (&mut one.nodes, &other.nodes),
            (FaultKind::Pause(one), FaultKind::Pause(other)) => (&mut one.nodes, &other.nodes),
            _ => return None,
        };
        nodes.retain(|node| !more.contains(node));
        nodes.extend_from_slice(more);
    }

    let at_ms = *first.min(second);
    let ends = (first + one.lasts_ms).max(second + other.lasts_ms);
    let lasts_ms = fault.kind().duration(ends - at_ms);
    // A fault that is never healed must not spread to nodes that are.
    (lasts_ms < LASTING_MS).then_some(Fault { begins: Onset::At { at_ms }, lasts_ms, fault, ..*one })
}

#[cfg(test)]
mod tests {
    use shakedown_simulator::faults::{Kill, Pause};

    use super::*;

    fn kill(at_ms: u64, lasts_ms: u64, nodes: &[&str]) -> Fault {
        let fault = FaultKind::Kill(Kill { nodes: nodes.iter().map(|node| (*node).to_owned()).collect() });
        Fault { id: 0, seed: 0, begins: Onset::At { at_ms }, lasts_ms, fault }
    }

    #[test]
    fn only_faults_of_one_kind_that_end_are_merged() {
        let first = kill(10, 5, &["n1"]);
        assert_eq!(merged(&first, &kill(30, 5, &["n1"])), Some(kill(10, 25, &["n1"])));
        assert_eq!(merged(&first, &kill(8, 3, &["n1", "n2"])), Some(kill(8, 7, &["n1", "n2"])));
        assert_eq!(merged(&first, &kill(30, LASTING_MS, &["n2"])), None);
        let pause = Fault { fault: FaultKind::Pause(Pause { nodes: vec!["n1".to_owned()] }), ..first.clone() };
        assert_eq!(merged(&first, &pause), None);
    }
}
