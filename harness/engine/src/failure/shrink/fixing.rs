//! The steps that write into a plan what its run has decided, so that a smaller plan does not decide otherwise.

use shakedown_simulator::faults::{Group, Kind, THERE};
use shakedown_simulator::plan::{Fault, Hit, Onset, Plan, Step};
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::simulation::trace::tap::Depth;

use super::cuts::{begun_ms, keep_operations};
use super::{Search, TIMINGS, all_invocations, timings, work_of};
use crate::catalogue::JudgedRun;
use crate::failure::capture;

impl Search<'_> {
    /// Replaces the holds by the reads and pauses that they have caused.
    pub(crate) fn fix_holds(&mut self) {
        let search = &self.plan.search;
        if search.holds.is_empty() {
            return;
        }

        let without = self.plan.edited(Plan::remove_holds);
        let mut fixed = without.clone();
        for held in self.best.execution.held_reads.iter().rev() {
            let step = Step { after_ms: 0, operation: search.reads[held.read].clone() };
            fixed.clients[held.client].operations.insert(held.position, step);
        }

        let times = all_invocations(&self.best);
        keep_operations(&mut fixed, &times, begun_ms(&self.best), |_, _| true);
        for (client, times) in fixed.clients.iter_mut().zip(&times) {
            // A client that was idle until the end has to stay so.
            if let Some(next) = client.operations.get_mut(times.len()) {
                next.after_ms = fixed.stop_ms;
            }
        }

        // Clients that wake in one millisecond may do so in another order now.
        self.take_first(timings(fixed, TIMINGS).chain([without]).collect());
    }

    /// Replaces the event that starts a fault by a fixed time, because the event may not occur in a smaller plan.
    pub(crate) fn fix_fault_times(&mut self) {
        if self.try_fixed_times(&|_| true) {
            return;
        }

        let follows_event = |fault: &&Fault| matches!(fault.begins, Onset::On { .. });
        self.try_fixed_times(&|fault| !is_within_step(fault));
        for id in self.plan.faults.iter().filter(follows_event).map(|fault| fault.id).collect::<Vec<_>>() {
            self.try_fixed_times(&|fault| fault.id == id);
        }
    }

    fn try_fixed_times(&mut self, is_chosen: &dyn Fn(&Fault) -> bool) -> bool {
        let mut plan = self.plan.clone();
        let Plan { faults, search, .. } = &mut plan;
        faults.retain_mut(|fault| !is_chosen(fault) || fix_time(fault, &self.best));

        // Triggers compete for boundaries, so even an unused one may affect the others.
        let is_used = search.triggers.iter().any(|trigger| faults.iter().any(|fault| trigger.starts(&fault.begins)));
        if !is_used && search.holds.iter().all(|hold| hold.on.is_none()) {
            search.triggers.clear();
        }
        self.take_first(vec![plan]).is_some()
    }

    /// Removes the releases and hits of removed faults, and the releases for which a plain delay does as well.
    pub(crate) fn cut_releases(&mut self) {
        self.try_edit(|Plan { faults, search, .. }| {
            search.releases.retain(|release| faults.iter().any(|fault| fault.id == release.fault));
            search.hits.retain(|hit| faults.iter().any(|fault| fault.id == hit.fault));
        });
        self.cut(|plan| plan.search.releases.len(), |plan, chunk, _| _ = plan.search.releases.drain(chunk));
    }

    /// Replaces the rates of faults by the messages that they have hit, if the failure needs only a few of these.
    pub(crate) fn list_hits(&mut self) {
        const MAX_TRIED: usize = 100;
        // At most this many named messages replace the faults' random shares, so that the plan depends less on luck.
        const FEW: usize = 4;

        let Ok(run) = capture::record(self.pairing, self.best.plan.clone(), Depth::Messages) else { return };
        self.meter.add(work_of(&run));
        let hits = run.execution.hits;
        let with_rates = self.best.clone();
        if hits.len() > MAX_TRIED || !self.try_edit(|plan| plan.search.hits = hits) {
            return;
        }

        self.cut(
            |plan| plan.search.hits.len(),
            |plan, chunk, _| {
                let gone: Vec<Hit> = plan.search.hits.drain(chunk).collect();
                let has = |hits: &[Hit], fault: &Fault| hits.iter().any(|hit| hit.fault == fault.id);
                // Without a hit, the fault would have its rate again.
                plan.faults.retain(|fault| has(&plan.search.hits, fault) || !has(&gone, fault));
            },
        );
        if self.plan.search.hits.len() > FEW {
            self.accept(with_rates);
        }
    }

    /// Turns off the switches that the failure does not need.
    pub(crate) fn cut_tuning(&mut self) {
        for switch in self.plan.search.tuning.clone() {
            self.take_smaller(vec![self.plan.edited(|plan| plan.search.tuning.retain(|other| *other != switch))]);
        }
    }

    /// Lists the size limits, and gives them their usual values where the failure allows it.
    pub(crate) fn cut_limits(&mut self) {
        let limits = self.best.execution.limits.iter().map(|(name, limit)| ((*name).to_owned(), *limit)).collect();
        self.try_edit(|plan| {
            plan.search.limits = limits;
            plan.search.limits_seed = None;
        });

        for name in self.plan.search.limits.clone().keys() {
            self.take_smaller(vec![self.plan.edited(|plan| _ = plan.search.limits.remove(name))]);
        }
    }
}

/// Returns false if the fault's event never started it.
fn fix_time(fault: &mut Fault, run: &JudgedRun) -> bool {
    let Onset::On { on, .. } = &fault.begins else { return true };
    let applied = run.record.applied_faults.iter().find(|applied| applied.id == fault.id);
    let Some(began) = applied.and_then(|applied| applied.began) else { return false };

    if fault.names().any(|name| name == THERE) {
        let Some(node) = run.execution.fired.get(on) else { return true };
        fault.fault = fault.fault.aimed_at(&run.plan.nodes[*node]);
    }

    fault.begins = Onset::At { at_ms: began / MILLISECOND + u64::from(is_within_step(fault)) };
    true
}

/// True if the fault begins after its node has run in a step, which no fixed time can express. The network carries
/// messages only at the end of a step anyway.
fn is_within_step(fault: &Fault) -> bool {
    let is_of_links = fault.kind().group() == Group::Network && fault.kind() != Kind::Reset;
    matches!(fault.begins, Onset::On { plus_ms: 0, .. }) && !is_of_links
}
