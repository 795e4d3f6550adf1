//! The steps that make a plan smaller. Each proposes plans that lack some part, and the search accepts the first one
//! that fails in the same way.

use std::collections::{BTreeSet, HashSet};

use crate::faults::Tag;
use crate::plan::spec::{FaultSpec, RunSpec};
use crate::plan::{ClientPlan, Fault, LASTING_MS, Moment, Plan, Step};
use crate::run::catalogue::JudgedRun;
use crate::run::runner::MILLISECOND;

use super::{Invoked, Search, TIMINGS, invocations, retain, timings};

/// The minimum duration of a fault, in milliseconds.
const SHORTEST_MS: u64 = 10;

impl Search<'_> {
    /// Removes everything after the time of the failure, which cannot have caused it. Also skips the final reads until
    /// the last rounds.
    pub fn cut_after_failure(&mut self) {
        let Some(at) = self.failure.complete_at(&self.best) else { return };
        if at >= self.best.record.phases.healed {
            return;
        }
        let plan = Plan { quiet_ms: 0, ..until(&self.best, at / MILLISECOND) };
        // Some anomalies are proven by early operations, but found only with the final reads.
        self.take_first(vec![plan, Plan { quiet_ms: 0, ..self.best.plan.clone() }]);
    }

    /// Tries to end a harsh plan early, if only its ending has shown the failure. The damage may be much older.
    pub fn cut_late_events(&mut self) {
        let is_late = self.failure.complete_at(&self.best).is_none_or(|at| at >= self.best.record.phases.healed);
        if !is_late || self.best.plan.harsh().is_none() || self.pairing.has_open_load() {
            return;
        }

        let mut times: Vec<u64> = invocations(&self.best).iter().flatten().map(|invoked| invoked.at_ms).collect();
        times.sort_unstable();
        let ends = [64, 16, 4, 2].into_iter().filter_map(|part| times.get(times.len() / part));
        self.take_first(ends.map(|at_ms| until(&self.best, *at_ms)).collect());
    }

    /// Tries to keep only the operations that prove the failure, or only those on the same keys. Also keeps the very
    /// last operation for now, because the faults end when that operation does.
    pub fn keep_proof(&mut self) {
        let Some(anomaly) = self.failure.harm_in(&self.best) else { return };
        let (plan, times) = (&self.best.plan, invocations(&self.best));
        let all = || (0..times.len()).flat_map(|client| (0..times[client].len()).map(move |nth| (client, nth)));
        let last = all().max_by_key(|(client, nth)| times[*client][*nth].at_ms);
        let proves = |client: usize, nth: usize| anomaly.operations.contains(&times[client][nth].index);
        let key_of = |client: usize, nth: usize| plan.clients[client].operations.get(nth)?.operation["key"].as_u64();
        let keys: BTreeSet<Option<u64>> =
            all().filter(|(client, nth)| proves(*client, *nth)).map(|(client, nth)| key_of(client, nth)).collect();
        let on_its_keys = |client, nth| keys.contains(&key_of(client, nth));
        let begins = begun_ms(&self.best);
        let only = |stays: &dyn Fn(usize, usize) -> bool| {
            let mut plan = plan.clone();
            keep_operations(&mut plan, &times, begins, |client, nth| {
                nth < times[client].len() && (stays(client, nth) || last == Some((client, nth)))
            });
            timings(&plan, TIMINGS)
        };
        self.take_first(only(&proves).chain(only(&on_its_keys)).collect());
    }

    /// Tries to start the plan later, with the faults that are still active by then. Events long before a failure are
    /// seldom relevant.
    pub fn cut_early_events(&mut self) {
        loop {
            let times = invocations(&self.best);
            let begins = begun_ms(&self.best);
            let until = self.best.plan.stop_ms;
            let later = |eighths: u64| {
                let mut plan = self.best.plan.clone();
                let sooner = until.saturating_sub(begins) * eighths / 8;
                let from = begins + sooner;
                plan.stop_ms = until - sooner;
                plan.faults.retain_mut(|fault| {
                    let Moment::At { at_ms } = &mut fault.begins else { return true };
                    let ends = at_ms.saturating_add(fault.lasts_ms);
                    fault.lasts_ms = fault.lasts_ms.min(ends.saturating_sub(from));
                    *at_ms = (*at_ms).max(from) - sooner;
                    ends >= from
                });
                plan.change_search(|search| {
                    search
                        .triggers
                        .iter_mut()
                        .for_each(|trigger| trigger.after_ms = trigger.after_ms.saturating_sub(sooner));
                });
                keep_operations(&mut plan, &times, from, |client, nth| {
                    times[client].get(nth).is_none_or(|invoked| invoked.at_ms >= from)
                });
                plan
            };
            let mut smaller: Vec<(usize, Plan)> = (0..).zip((1..8).rev().map(later)).collect();
            if self.best.plan.harsh().is_some() {
                // Each run may start a real server, and all plans without operations end at once.
                smaller.retain(|(_, plan)| plan.operations() > 0);
            }

            if self.take_smaller(smaller.into_iter()).is_none() {
                return;
            }
        }
    }

    /// Tries the whole load without any fault. With fewer operations, a fault may be needed only to make them meet.
    pub fn cut_all_faults(&mut self) {
        let plan = Plan { healed: self.best.plan.nodes.clone(), ..self.best.plan.clone() };
        self.take_first(vec![plan.with_faults(&[])]);
    }

    /// Comes before the other cuts, which would otherwise move the failure from the planned operations into the probes.
    pub fn cut_all_probes(&mut self) {
        self.take_first(vec![self.best.plan.clone().with_probes(Vec::new())]);
    }

    pub fn cut_probes(&mut self) {
        self.cut(
            |plan| plan.probes().len(),
            |best, kept| {
                let mut probes = best.plan.probes();
                retain(&mut probes, kept);
                best.plan.clone().with_probes(probes)
            },
        );
    }

    pub fn cut_faults(&mut self) {
        self.cut(
            |plan| plan.faults.len(),
            |best, kept| {
                let mut faults = best.spec().faults;
                retain(&mut faults, kept);
                best.plan.clone().with_faults(&faults)
            },
        );
    }

    /// Replaces a fault by a waiting client, if the fault only keeps the clients busy until a later one is due.
    pub fn cut_delaying_faults(&mut self) {
        let Plan { faults, .. } = &self.best.plan;
        let healed_ms = self.best.record.phases.healed / MILLISECOND;
        let without = |at: usize| {
            let mut plan = self.best.plan.clone();
            plan.faults.remove(at);
            // The clients cannot finish before their pauses have passed.
            let pauses = |client: &ClientPlan| client.operations.iter().map(|step| step.after_ms).sum::<u64>();
            let busy_ms = plan.clients.iter().map(pauses).max()?;
            let is_late = |fault: &Fault| matches!(fault.begins, Moment::At { at_ms } if at_ms > busy_ms);
            plan.faults.iter().any(is_late).then(|| lasting_until(plan, healed_ms))?
        };
        self.take_first((0..faults.len()).filter_map(without).collect());
    }

    /// Empties clients, then removes the empty ones.
    pub fn cut_clients(&mut self) {
        self.cut(
            |plan| plan.clients.len(),
            |best, kept| {
                let mut plan = best.plan.clone();
                for (client, _) in plan.clients.iter_mut().zip(kept).filter(|(_, kept)| !**kept) {
                    client.operations.clear();
                }
                plan
            },
        );
        // Renumbering moves clients to other regions. If the failure needs their places, empty clients fill the gaps.
        let plan = &self.best.plan;
        let regions = self.best.spec().deployment.regions.len().max(1);
        let fewer = [1, regions].map(|regions| busy_clients(&plan.clients, regions)).into_iter();
        let fewer = fewer.filter(|clients| (1..plan.clients.len()).contains(&clients.len()));
        let candidates: Vec<Plan> = fewer.map(|clients| Plan { clients, ..plan.clone() }).collect();
        if !candidates.is_empty() {
            self.take_first(candidates);
        }
    }

    /// Reduces the number of keys, since the final reads cover every key. Renumbers the used keys from 0, or else drops
    /// only those above the highest used one.
    pub fn cut_keys(&mut self) {
        let plan = &self.best.plan;
        let steps = || plan.clients.iter().flat_map(|client| &client.operations);
        let used: BTreeSet<u64> = steps().filter_map(|step| step.operation["key"].as_u64()).collect();
        let (Some(keys), Some(last)) = (plan.parameters["keys"].as_u64(), used.last()) else { return };
        let fewer = |count: u64| {
            let mut plan = plan.clone();
            plan.parameters["keys"] = count.into();
            plan
        };
        let mut renamed = fewer(used.len() as u64);
        for step in renamed.clients.iter_mut().flat_map(|client| &mut client.operations) {
            if let Some(key) = step.operation["key"].as_u64() {
                step.operation["key"] = used.range(..key).count().into();
            }
        }
        let smaller = [(used.len(), renamed), (*last as usize + 1, fewer(last + 1))];
        self.take_smaller(smaller.into_iter().filter(|(count, _)| (*count as u64) < keys));
    }

    pub fn cut_operations(&mut self) {
        self.cut(Plan::operations, |best, kept| {
            let times = invocations(best);
            let begins = begun_ms(best);
            let mut plan = best.plan.clone();
            // Sorted by invocation, so that related operations are removed together.
            let mut order: Vec<(u64, usize, usize)> = Vec::new();
            for (client, operations) in plan.clients.iter().enumerate() {
                let time = |nth: usize| times[client].get(nth).map_or(u64::MAX, |invoked| invoked.at_ms);
                order.extend((0..operations.operations.len()).map(|nth| (time(nth), client, nth)));
            }
            order.sort_unstable();
            let gone: HashSet<(usize, usize)> = order
                .iter()
                .zip(kept)
                .filter(|(_, kept)| !**kept)
                .map(|((_, client, nth), _)| (*client, *nth))
                .collect();
            keep_operations(&mut plan, &times, begins, |client, nth| !gone.contains(&(client, nth)));
            plan
        });
    }

    /// Removes nodes that no fault names.
    pub fn cut_nodes(&mut self) {
        let mode = self.pairing.system().mode(&self.best.plan.mode);
        let stand_ins = mode.map_or(&[][..], |mode| &mode.stand_ins);

        loop {
            let removable = removable_nodes(&self.best.spec(), stand_ins);
            let mut candidates: Vec<Plan> =
                removable.into_iter().map(|node| without_node(&self.best.plan, node)).collect();

            // Without a node that has a job of its own, such as a proxy, correct code fails too.
            candidates.retain(|smaller| !self.fails_untouched(smaller) && !self.has_lost_a_role(smaller));
            if self.take_first(candidates).is_none() {
                return;
            }
        }
    }

    /// True if the cluster of a plan fails to work at all, without any fault or planned operation.
    fn fails_untouched(&self, plan: &Plan) -> bool {
        if self.failure.harm_in(&self.best).is_some() {
            return false;
        }

        let clients = vec![ClientPlan { operations: Vec::new() }; plan.clients.len()];
        let untouched = Plan { healed: plan.nodes.clone(), clients, ..plan.clone() }.with_faults(&[]);
        self.pairing.run(untouched).is_ok_and(|run| self.failure.is_in(&run))
    }

    /// True if one client without faults breaks the smaller cluster, but not the present one.
    fn has_lost_a_role(&self, smaller: &Plan) -> bool {
        let fails_calmly = |plan: &Plan| {
            let busy = plan.clients.iter().find(|client| !client.operations.is_empty());
            let clients = busy.into_iter().cloned().collect();
            let calm = Plan { healed: plan.nodes.clone(), clients, ..plan.clone() }.with_faults(&[]);
            self.pairing.run(calm).is_ok_and(|run| self.failure.is_in(&run))
        };
        fails_calmly(smaller) && !fails_calmly(&self.best.plan)
    }

    /// If no operation succeeded, the system may never have started. Such runs are slow, so one step tries to remove
    /// everything.
    pub fn cut_all_if_never_served(&mut self) {
        if self.best.record.operations.ok == 0 {
            let plan = self.best.plan.clone();
            let clients = vec![crate::plan::ClientPlan { operations: Vec::new() }];
            self.take_first(vec![Plan { faults: Vec::new(), healed: plan.nodes.clone(), clients, ..plan }]);
        }
    }

    /// Halves the duration of each fault as long as the failure remains.
    pub fn shorten_faults(&mut self) {
        for at in 0..self.best.plan.faults.len() {
            loop {
                let mut plan = self.best.plan.clone();
                let lasts = plan.faults[at].lasts_ms;
                if lasts <= SHORTEST_MS || lasts >= LASTING_MS {
                    break;
                }
                plan.faults[at].lasts_ms = (lasts / 2).max(SHORTEST_MS);
                if self.take_first(vec![plan]).is_none() {
                    break;
                }
            }
        }
    }
}

/// The plan of a run without what began after this time.
pub(crate) fn until(run: &JudgedRun, at_ms: u64) -> Plan {
    let mut plan = Plan { stop_ms: at_ms + 1, ..run.plan.clone() };
    plan.faults.retain(|fault| match fault.begins {
        Moment::At { at_ms: begins } => begins <= at_ms,
        Moment::On { .. } => true,
    });

    for (client, times) in plan.clients.iter_mut().zip(invocations(run)) {
        let kept = times.iter().take_while(|invoked| invoked.at_ms <= at_ms).count();
        client.operations.truncate(kept.max(1));
    }
    plan
}

/// The nodes that no fault names and that the cluster can do without, the last one first.
fn removable_nodes<'p>(spec: &RunSpec<'p>, stand_ins: &[String]) -> Vec<&'p String> {
    // Without a service that it depends on, or with half of its disks lost, the system fails for another reason.
    let own_nodes = spec.own_nodes(stand_ins);
    let damaging = spec.faults.iter().filter(|fault| fault.kind().has(Tag::Damages));
    let damaged: BTreeSet<&String> = damaging.flat_map(FaultSpec::names).collect();
    if own_nodes.len() < 2 || 2 * damaged.len() >= spec.nodes.len() - 1 {
        return Vec::new();
    }

    own_nodes.iter().rev().filter(|node| !spec.faults.iter().any(|fault| mentions(fault, node))).collect()
}

fn mentions(fault: &FaultSpec, node: &String) -> bool {
    let awaits = matches!(&fault.begins, Moment::On { node: Some(awaited), .. } if awaited == node);
    awaits || fault.names().any(|name| name == node)
}

fn without_node(plan: &Plan, node: &String) -> Plan {
    let mut plan = plan.clone();
    plan.nodes.retain(|other| other != node);
    plan.healed.retain(|other| other != node);
    plan
}

/// The plan of a run without the planned operation that has this index in the history.
pub(crate) fn without_operation(run: &JudgedRun, index: u64) -> Option<Plan> {
    let (mut plan, times) = (run.plan.clone(), invocations(run));
    let is_it = |client: usize, nth: usize| times[client].get(nth).is_some_and(|invoked| invoked.index == index);
    keep_operations(&mut plan, &times, begun_ms(run), |client, nth| !is_it(client, nth));
    (plan.operations() < run.plan.operations()).then_some(plan)
}

/// Adds an operation that is due too late to be invoked. Its client waits for it until `stop_ms`.
pub(crate) fn lasting_until(mut plan: Plan, stop_ms: u64) -> Option<Plan> {
    let client = plan.clients.iter_mut().find(|client| !client.operations.is_empty())?;
    let operation = client.operations.last()?.operation.clone();
    client.operations.push(Step { after_ms: stop_ms, operation });
    Some(Plan { stop_ms, ..plan }.sealed())
}

/// The clients that have operations, each with the lowest free number of its region.
fn busy_clients(clients: &[ClientPlan], regions: usize) -> Vec<ClientPlan> {
    let mut packed = Vec::new();
    for region in 0..regions {
        let busy = clients.iter().skip(region).step_by(regions).filter(|client| !client.operations.is_empty());
        for (number, client) in (region..).step_by(regions).zip(busy) {
            packed.resize(packed.len().max(number + 1), ClientPlan { operations: Vec::new() });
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
    let is_open = plan.deployment().open_load;
    plan.change_harsh(|harsh| harsh.not_before_ms.clear());

    for (number, client) in plan.clients.iter_mut().enumerate() {
        let (mut free_at, mut left) = (from, Vec::new());
        for (nth, mut step) in client.operations.drain(..).enumerate().filter(|(nth, _)| stays(number, *nth)) {
            if let Some(invoked) = times[number].get(nth) {
                step.after_ms = invoked.at_ms.saturating_sub(free_at);
                free_at = if is_open { invoked.at_ms } else { invoked.until_ms };
            }
            left.push(step);
        }
        client.operations = left;
    }
}

/// The time at which clients began, in milliseconds.
pub(super) fn begun_ms(judged: &JudgedRun) -> u64 {
    judged.record.phases.begun / MILLISECOND
}
