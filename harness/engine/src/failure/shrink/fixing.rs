//! The steps that write into a plan what its run has decided, so that a smaller plan does not decide otherwise.

use serde_json::{Value as Json, json};

use super::cuts::{begun_ms, keep_operations};
use super::{Search, TIMINGS, all_invocations, timings};
use crate::faults::{FaultKind, Group, THERE};
use crate::plan::{Fault, Moment, Plan, Step};
use crate::run::catalogue::JudgedRun;
use crate::run::runner::MILLISECOND;

impl Search<'_> {
    /// Replaces the holds by the reads and pauses that they have caused.
    pub fn fix_holds(&mut self) {
        let search = self.best.spec().search;
        if search.holds.is_empty() {
            return;
        }

        let mut without = self.best.plan.clone();
        without.drop_holds();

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
        self.take_first(timings(&fixed, TIMINGS).chain([without]).collect());
    }

    /// Replaces the event that starts a fault by a fixed time, because the event may not occur in a smaller plan.
    pub fn fix_fault_times(&mut self) {
        if self.take_first(vec![with_fixed_times(&self.best, |_| true)]).is_some() {
            return;
        }

        let follows_event = |fault: &&Fault| matches!(fault.begins, Moment::On { .. });
        self.take_first(vec![with_fixed_times(&self.best, |fault| !is_within_step(fault))]);
        for id in self.best.plan.faults.iter().filter(follows_event).map(|fault| fault.id).collect::<Vec<_>>() {
            self.take_first(vec![with_fixed_times(&self.best, |fault| fault.id == id)]);
        }
    }

    /// Lists the size limits, and gives them their usual values where the failure allows it.
    pub fn cut_limits(&mut self) {
        let limits = &self.best.execution.limits;
        let mut listed = self.best.plan.clone();
        listed.change_search(|search| {
            search.limits = limits.iter().map(|(name, limit)| ((*name).to_owned(), *limit)).collect();
            search.limits_seed = None;
        });
        self.take_first(vec![listed]);

        for name in self.best.spec().search.limits.into_keys() {
            let mut plan = self.best.plan.clone();
            plan.change_search(|search| _ = search.limits.remove(&name));
            self.take_smaller([(0, plan)].into_iter());
        }
    }
}

fn with_fixed_times(run: &JudgedRun, is_chosen: impl Fn(&Fault) -> bool) -> Plan {
    let mut plan = run.plan.clone();
    plan.faults.retain_mut(|fault| !is_chosen(fault) || fix_time(fault, run));

    let moments: Vec<Moment> = plan.faults.iter().map(|fault| fault.begins.clone()).collect();
    plan.change_search(|search| {
        // Triggers compete for boundaries, so even an unused one may affect the others.
        let is_used = search.triggers.iter().any(|trigger| moments.iter().any(|begins| trigger.starts(begins)));
        if !is_used && search.holds.iter().all(|hold| hold.on.is_none()) {
            search.triggers.clear();
        }
    });
    plan
}

/// Returns false if the fault's event never started it.
fn fix_time(fault: &mut Fault, run: &JudgedRun) -> bool {
    let Moment::On { on, .. } = &fault.begins else { return true };
    let applied = run.record.applied_faults.iter().find(|applied| applied.id == fault.id);
    let Some(began) = applied.and_then(|applied| applied.began) else { return false };

    if fault.fault.groups().into_iter().flatten().any(|name| name == THERE) {
        let Some(node) = run.execution.fired.get(on) else { return true };
        let mut parameters = json!(fault.fault);
        replace_there(&mut parameters, &run.plan.nodes[*node]);
        fault.fault = serde_json::from_value(parameters).expect("only names have changed");
    }

    fault.begins = Moment::At { at_ms: began / MILLISECOND + u64::from(is_within_step(fault)) };
    true
}

/// True if the fault begins after its node has run in a step, which no fixed time can express. The network carries
/// messages only at the end of a step anyway.
fn is_within_step(fault: &Fault) -> bool {
    let is_of_links =
        FaultKind::group(fault.fault.name()) == Some(Group::Network) && !matches!(fault.fault, FaultKind::Reset(_));
    matches!(fault.begins, Moment::On { plus_ms: 0, .. }) && !is_of_links
}

fn replace_there(parameters: &mut Json, node: &str) {
    match parameters {
        Json::String(name) if name == THERE => node.clone_into(name),
        Json::Array(items) => items.iter_mut().for_each(|item| replace_there(item, node)),
        Json::Object(fields) => fields.values_mut().for_each(|field| replace_there(field, node)),
        _ => {}
    }
}
