//! The steps that make a plan smaller. Each proposes plans that lack some part, and the search accepts the first one
//! that fails in the same way.

use std::collections::{BTreeSet, HashSet};

use shakedown_simulator::faults::Tag;
use shakedown_simulator::plan::edits::{KeptStep, close_gaps};
use shakedown_simulator::plan::{ClientPlan, Fault, LASTING_MS, Onset, Plan};
use shakedown_simulator::run::runner::MILLISECOND;

use super::{Invoked, Search, TIMINGS, invocations, run_metered, timings};
use crate::catalogue::JudgedRun;

/// The minimum duration of a fault, in milliseconds.
const SHORTEST_MS: u64 = 10;
/// The time that stays of a long gap, in milliseconds. It outlasts the usual timeout of an election.
const GAP_MS: u64 = 2_000;

impl Search<'_> {
    /// Removes the ending and all else that follows the failure, in one run. The single cuts would take four runs of the
    /// whole load.
    pub(crate) fn cut_aftermath(&mut self) {
        let mut plan = self.plan.clone();
        if let Some(at) = self.failure.complete_at(&self.best)
            && at < self.best.record.phases.healed
        {
            plan = Plan { quiet_ms: 0, ..until(&self.best, at / MILLISECOND) };
            plan.ending.probes = Some(Vec::new());
        }

        plan.ending.late_ms = 0;
        plan.ending.repeats.clear();
        self.take_first(vec![plan]);
    }

    /// Shortens the times in which no operation is open and no fault begins or ends, also within outages. The heartbeats
    /// of a cluster make them costly.
    pub(crate) fn cut_long_gaps(&mut self) {
        let mut times = invocations(&self.best);
        let mut busy = Vec::from_iter(times.iter().flatten().map(|invoked| invoked.at_ms..invoked.until_ms));
        for fault in &self.best.record.applied_faults {
            let edges = [fault.began, fault.ended].into_iter().flatten().map(|time| time / MILLISECOND);
            busy.extend(edges.map(|at_ms| at_ms..at_ms));
        }

        let moved = close_gaps(busy, GAP_MS);
        let healed_ms = self.best.record.phases.healed / MILLISECOND;
        if moved(healed_ms) > healed_ms * 3 / 4 {
            return;
        }

        for invoked in times.iter_mut().flatten() {
            invoked.at_ms = moved(invoked.at_ms);
            invoked.until_ms = moved(invoked.until_ms);
        }
        let begun_ms = moved(begun_ms(&self.best));
        self.try_edit(|plan| {
            keep_operations(plan, &times, begun_ms, |client, nth| nth < times[client].len());
            plan.move_faults(&moved);
            plan.stop_ms = moved(plan.stop_ms);
            plan.search.triggers.iter_mut().for_each(|trigger| trigger.after_ms = moved(trigger.after_ms));
        });
    }

    /// Removes everything after the time of the failure, which cannot have caused it. Also skips the final reads until
    /// the last rounds.
    pub(crate) fn cut_after_failure(&mut self) {
        let Some(at) = self.failure.complete_at(&self.best) else { return };
        if at >= self.best.record.phases.healed {
            return;
        }
        let plan = Plan { quiet_ms: 0, ..until(&self.best, at / MILLISECOND) };
        // Some anomalies are proven by early operations, but found only with the final reads.
        self.take_first(vec![plan, Plan { quiet_ms: 0, ..self.plan.clone() }]);
    }

    /// Tries to end a harsh plan early, if only its ending has shown the failure. The damage may be much older.
    pub(crate) fn cut_late_events(&mut self) {
        let is_late = self.failure.complete_at(&self.best).is_none_or(|at| at >= self.best.record.phases.healed);
        if !is_late || self.plan.machines().is_none() || self.pairing.has_open_load() {
            return;
        }

        let mut times: Vec<u64> = invocations(&self.best).iter().flatten().map(|invoked| invoked.at_ms).collect();
        times.sort_unstable();
        let ends = [64, 16, 4, 2].into_iter().filter_map(|part| times.get(times.len() / part));
        self.take_first(ends.map(|at_ms| until(&self.best, *at_ms)).collect());
    }

    /// Tries to keep only the operations that prove the failure, or only those on the same keys.
    pub(crate) fn keep_proof(&mut self) {
        let Some(anomaly) = self.failure.harm_in(&self.best) else { return };
        let times = invocations(&self.best);

        let proves = |client: usize, nth: usize| anomaly.operations.contains(&times[client][nth].index);
        let proof = positions(&times).filter(|(client, nth)| proves(*client, *nth));
        let keys: BTreeSet<Option<u64>> = proof.map(|(client, nth)| key_of(&self.plan, client, nth)).collect();

        let only_proof = self.with_only(&times, proves);
        let only_keys = self.with_only(&times, |client, nth| keys.contains(&key_of(&self.plan, client, nth)));
        self.take_first(timings(only_proof, TIMINGS).chain(timings(only_keys, TIMINGS)).collect());
    }

    /// The plan with the invoked operations for which `stays` is true. The very last operation stays too, because the
    /// faults end when it does.
    fn with_only(&self, times: &[Vec<Invoked>], stays: impl Fn(usize, usize) -> bool) -> Plan {
        let last = positions(times).max_by_key(|(client, nth)| times[*client][*nth].at_ms);

        let mut plan = self.plan.clone();
        keep_operations(&mut plan, times, begun_ms(&self.best), |client, nth| {
            nth < times[client].len() && (stays(client, nth) || last == Some((client, nth)))
        });
        plan
    }

    /// Tries to start the plan later, with the faults that are still active by then. Events long before a failure are
    /// seldom relevant.
    pub(crate) fn cut_early_events(&mut self) {
        loop {
            let times = invocations(&self.best);
            let begun_ms = begun_ms(&self.best);
            let later = |eighths: u64| {
                let skipped_ms = self.plan.stop_ms.saturating_sub(begun_ms) * eighths / 8;
                self.plan.edited(|plan| skip(plan, &times, begun_ms + skipped_ms, skipped_ms))
            };

            let mut smaller: Vec<Plan> = (1..8).rev().map(later).collect();
            if self.plan.machines().is_some() {
                // Each run may start a real server, and all plans without operations end at once.
                smaller.retain(|plan| plan.operations() > 0);
            }

            if self.take_smaller(smaller).is_none() {
                return;
            }
        }
    }

    /// Tries the whole load without any fault. With fewer operations, a fault may be needed only to make them meet.
    pub(crate) fn cut_all_faults(&mut self) {
        self.try_edit(Plan::remove_all_faults);
    }

    /// Comes before the other cuts, which would otherwise move the failure from the planned operations into the probes.
    pub(crate) fn cut_all_probes(&mut self) {
        self.try_edit(|plan| plan.ending.probes = Some(Vec::new()));
    }

    pub(crate) fn cut_probes(&mut self) {
        self.cut(
            |plan| plan.probes().len(),
            |plan, chunk, _| {
                let probes = plan.probes();
                plan.ending.probes.insert(probes).drain(chunk);
            },
        );
    }

    pub(crate) fn cut_faults(&mut self) {
        self.cut(|plan| plan.faults.len(), |plan, chunk, _| _ = plan.faults.drain(chunk));
    }

    /// Replaces a fault by a waiting client, if the fault only keeps the clients busy until a later one is due.
    pub(crate) fn cut_delaying_faults(&mut self) {
        let healed_ms = self.best.record.phases.healed / MILLISECOND;
        let without = |fault: &Fault| {
            let mut plan = self.plan.edited(|plan| plan.remove_fault(fault.id));
            // The clients cannot finish before their pauses have passed.
            let busy_ms = plan.arrivals().max()?;
            let is_late = |fault: &Fault| matches!(fault.begins, Onset::At { at_ms } if at_ms > busy_ms);
            (plan.faults.iter().any(is_late) && plan.wait_until(healed_ms)).then_some(plan)
        };
        self.take_first(self.plan.faults.iter().filter_map(without).collect());
    }

    /// Empties clients, then removes the empty ones.
    pub(crate) fn cut_clients(&mut self) {
        self.cut(|plan| plan.clients.len(), |plan, chunk, _| plan.clients[chunk].fill(ClientPlan::IDLE));

        // Renumbering moves clients to other regions. If the failure needs their places, empty clients fill the gaps.
        let plan = &self.plan;
        let regions = self.plan.deployment.regions.len().max(1);
        let fewer = [1, regions].map(|regions| busy_clients(&plan.clients, regions)).into_iter();
        let fewer = fewer.filter(|clients| (1..plan.clients.len()).contains(&clients.len()));
        let candidates: Vec<Plan> = fewer.map(|clients| Plan { clients, ..plan.clone() }).collect();
        if !candidates.is_empty() {
            self.take_first(candidates);
        }
    }

    /// Reduces the number of keys, since the final reads cover every key. Renumbers the used keys from 0, or else drops
    /// only those above the highest used one.
    pub(crate) fn cut_keys(&mut self) {
        let used: BTreeSet<u64> = self.plan.steps().filter_map(|step| step.operation["key"].as_u64()).collect();
        let (Some(keys), Some(last)) = (self.plan.workload.parameters["keys"].as_u64(), used.last()) else { return };
        let fewer = |count: u64| {
            (count < keys).then(|| self.plan.edited(|plan| plan.workload.parameters["keys"] = count.into()))
        };

        let Some(mut renamed) = fewer(used.len() as u64) else { return };
        for step in renamed.steps_mut() {
            if let Some(key) = step.operation["key"].as_u64() {
                step.operation["key"] = used.range(..key).count().into();
            }
        }
        self.take_smaller([renamed].into_iter().chain(fewer(last + 1)).collect());
    }

    pub(crate) fn cut_operations(&mut self) {
        self.cut(Plan::operations, |plan, chunk, best| {
            let times = invocations(best);

            // Sorted by invocation, so that related operations are removed together.
            let mut order: Vec<(u64, usize, usize)> = Vec::new();
            for (client, operations) in plan.clients.iter().enumerate() {
                let time = |nth: usize| times[client].get(nth).map_or(u64::MAX, |invoked| invoked.at_ms);
                order.extend((0..operations.operations.len()).map(|nth| (time(nth), client, nth)));
            }
            order.sort_unstable();

            let gone: HashSet<(usize, usize)> = order[chunk].iter().map(|(_, client, nth)| (*client, *nth)).collect();
            keep_operations(plan, &times, begun_ms(best), |client, nth| !gone.contains(&(client, nth)));
        });
    }

    /// Removes nodes that no fault names.
    pub(crate) fn cut_nodes(&mut self) {
        let mode = self.pairing.system().mode(&self.plan.system.mode);
        let stand_ins = mode.map_or(&[][..], |mode| &mode.properties.stand_ins);

        while !self.is_spent() {
            let removable = removable_nodes(&self.plan, stand_ins);
            let mut candidates: Vec<Plan> =
                removable.into_iter().map(|node| self.plan.edited(|plan| plan.remove_node(node))).collect();

            // Without a node that has a job of its own, such as a proxy, correct code fails too.
            candidates.retain(|smaller| !self.fails_untouched(smaller) && !self.has_lost_a_role(smaller));
            if self.take_first(candidates).is_none() {
                return;
            }
        }
    }

    /// True if the cluster of a plan fails to work at all, without any fault or planned operation.
    fn fails_untouched(&self, plan: &Plan) -> bool {
        self.failure.harm_in(&self.best).is_none()
            && self.fails_calmly(plan, vec![ClientPlan::IDLE; plan.clients.len()])
    }

    /// True if one client without faults breaks the smaller cluster, but not the present one.
    fn has_lost_a_role(&self, smaller: &Plan) -> bool {
        let busy = Vec::from_iter(smaller.clients.iter().find(|client| !client.operations.is_empty()).cloned());
        self.fails_calmly(smaller, busy.clone()) && !self.fails_calmly(&self.plan, busy)
    }

    fn fails_calmly(&self, plan: &Plan, clients: Vec<ClientPlan>) -> bool {
        let calm = Plan { clients, ..plan.edited(Plan::remove_all_faults) };
        run_metered(self.pairing, calm, self.meter).is_some_and(|run| self.failure.is_in(&run))
    }

    /// If no operation succeeded, the system may never have started. Such runs are slow, so one step tries to remove
    /// everything.
    pub(crate) fn cut_all_if_never_served(&mut self) {
        if self.best.record.operations.ok == 0 {
            let calm = self.plan.edited(Plan::remove_all_faults);
            self.take_first(vec![Plan { clients: vec![ClientPlan::IDLE], ..calm }]);
        }
    }

    /// Halves the duration of each fault as long as the failure remains.
    pub(crate) fn shorten_faults(&mut self) {
        for at in 0..self.plan.faults.len() {
            while (SHORTEST_MS + 1..LASTING_MS).contains(&self.plan.faults[at].lasts_ms) {
                let halved_ms = (self.plan.faults[at].lasts_ms / 2).max(SHORTEST_MS);
                if !self.try_edit(|plan| plan.faults[at].lasts_ms = halved_ms) {
                    break;
                }
            }
        }
    }
}

/// The client of each invoked operation, and its position among the operations of that client.
fn positions(times: &[Vec<Invoked>]) -> impl Iterator<Item = (usize, usize)> {
    times.iter().enumerate().flat_map(|(client, invoked)| (0..invoked.len()).map(move |nth| (client, nth)))
}

fn key_of(plan: &Plan, client: usize, nth: usize) -> Option<u64> {
    plan.clients[client].operations.get(nth)?.operation["key"].as_u64()
}

/// Removes the `skipped_ms` before `from_ms`, with their operations and the faults that are over by then.
fn skip(plan: &mut Plan, times: &[Vec<Invoked>], from_ms: u64, skipped_ms: u64) {
    assert!(skipped_ms <= from_ms, "the skipped time lies within the plan");

    plan.faults.retain(|fault| !matches!(fault.begins, Onset::At { at_ms } if at_ms + fault.lasts_ms < from_ms));
    plan.move_faults(&|at_ms| at_ms.max(from_ms) - skipped_ms);
    plan.stop_ms -= skipped_ms;
    for trigger in &mut plan.search.triggers {
        trigger.after_ms = trigger.after_ms.saturating_sub(skipped_ms);
    }

    let stays = |client: usize, nth: usize| times[client].get(nth).is_none_or(|invoked| invoked.at_ms >= from_ms);
    keep_operations(plan, times, from_ms, stays);
}

/// The plan of a run without what began after this time.
pub(crate) fn until(run: &JudgedRun, at_ms: u64) -> Plan {
    cut_after(run.plan_as_run(), &invocations(run), at_ms)
}

/// Like [`until`], for a plan whose operations were invoked at these times.
pub(super) fn cut_after(mut plan: Plan, invocations: &[Vec<Invoked>], at_ms: u64) -> Plan {
    plan.stop_ms = at_ms + 1;
    plan.faults.retain(|fault| match fault.begins {
        Onset::At { at_ms: begins } => begins <= at_ms,
        Onset::On { .. } => true,
    });

    for (client, times) in plan.clients.iter_mut().zip(invocations) {
        let kept = times.iter().take_while(|invoked| invoked.at_ms <= at_ms).count();
        client.operations.truncate(kept.max(1));
    }
    plan
}

/// The nodes that no fault names and that the cluster can do without, the last one first.
fn removable_nodes<'p>(plan: &'p Plan, stand_ins: &[String]) -> Vec<&'p String> {
    // Without a service that it depends on, or with half of its disks lost, the system fails for another reason.
    let own_nodes = plan.own_nodes(stand_ins);
    let damaging = plan.faults.iter().filter(|fault| fault.kind().has(Tag::Damages));
    let damaged: BTreeSet<&String> = damaging.flat_map(Fault::names).collect();
    if own_nodes.len() < 2 || 2 * damaged.len() >= plan.nodes.len() - 1 {
        return Vec::new();
    }

    own_nodes.iter().rev().filter(|node| !plan.faults.iter().any(|fault| mentions(fault, node))).collect()
}

fn mentions(fault: &Fault, node: &String) -> bool {
    let awaits = matches!(&fault.begins, Onset::On { node: Some(awaited), .. } if awaited == node);
    awaits || fault.names().any(|name| name == node)
}

/// The plan of a run without the planned operation that has this index in the history.
pub(crate) fn without_operation(run: &JudgedRun, index: u64) -> Option<Plan> {
    let mut plan = run.plan.clone();
    let times = invocations(run);
    let is_it = |client: usize, nth: usize| times[client].get(nth).is_some_and(|invoked| invoked.index == index);
    keep_operations(&mut plan, &times, begun_ms(run), |client, nth| !is_it(client, nth));
    (plan.operations() < run.plan.operations()).then_some(plan)
}

/// The clients that have operations, each with the lowest free number of its region.
fn busy_clients(clients: &[ClientPlan], regions: usize) -> Vec<ClientPlan> {
    let mut packed = Vec::new();
    for region in 0..regions {
        let busy = clients.iter().skip(region).step_by(regions).filter(|client| !client.operations.is_empty());
        for (number, client) in (region..).step_by(regions).zip(busy) {
            packed.resize(packed.len().max(number + 1), ClientPlan::IDLE);
            packed[number] = client.clone();
        }
    }
    packed
}

/// Keeps only the operations for which `stays` is true. They keep their times, counted from `from`, the new start.
pub(super) fn keep_operations(
    plan: &mut Plan,
    times: &[Vec<Invoked>],
    from: u64,
    stays: impl Fn(usize, usize) -> bool,
) {
    let is_open = plan.deployment.open_load;
    let busy_ms = |invoked: &Invoked| invoked.at_ms..if is_open { invoked.at_ms } else { invoked.until_ms };

    let mut kept = Vec::new();
    for (client, planned) in plan.clients.iter().enumerate() {
        for position in (0..planned.operations.len()).filter(|position| stays(client, *position)) {
            let busy_ms = times[client].get(position).map(busy_ms);
            kept.push(KeptStep { client, position, new_client: client, busy_ms });
        }
    }
    plan.keep_operations(from, kept);
}

/// The time at which clients began, in milliseconds.
pub(super) fn begun_ms(judged: &JudgedRun) -> u64 {
    judged.record.phases.begun / MILLISECOND
}
