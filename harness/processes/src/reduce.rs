//! Reduces a failing test to few faults and operations. Nodes mostly wait, so several smaller plans run at a time.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::parallel;
use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::plan::{ClientPlan, Moment, Plan, PlanError};
use shakedown_results::{RunRecord, VerdictWord};

use super::{Maelstrom, Tested};
use crate::repeat::{checked, reduction};

/// The number of plans that run at a time, and the number of such rounds. A failing run may take ten seconds.
const WIDTH: usize = 5;
const ROUNDS: usize = 10;
/// The longest time in which nothing happens in a shortened plan, in milliseconds. It leaves time for a restart.
const GAP_MS: u64 = 1_000;

impl Maelstrom {
    /// Tries at most `plans` smaller plans. Then it runs the smallest one `times` times, and as often without each of
    /// its faults. Returns `None` if the original does not fail in as many runs.
    ///
    /// # Errors
    /// If the plan is invalid, or a run is aborted.
    pub fn shrink(
        &self,
        original: &Plan,
        (times, plans): (usize, usize),
        report: &(dyn Fn(&RunRecord) + Sync),
    ) -> Result<Option<JudgedRun>, PlanError> {
        let (name, mut runs) = (format!("{}-shrunk", original.name_and_hash().0), 0);
        let mut failing = |plans: &[Plan], breaks: Option<&str>| -> Result<Vec<Tested>, PlanError> {
            let run = |plan: &Plan| {
                let tested = self.test(Plan { name: name.clone(), ..plan.clone() }.sealed())?;
                checked(&tested.run.record, report).map(|()| tested)
            };
            runs += plans.len();
            let mut all =
                parallel::map_until(WIDTH, plans, run, |_| false).into_iter().collect::<Result<Vec<_>, _>>()?;
            all.retain(|tested| broken(tested).is_some_and(|claim| breaks.is_none_or(|breaks| breaks == claim)));
            Ok(all)
        };
        let Some(mut best) = failing(&vec![original.clone(); times], None)?.pop() else { return Ok(None) };
        let (breaks, faults) = (broken(&best).map(str::to_owned), best.run.record.applied_faults.clone());
        let mut tried = BTreeSet::from([best.run.plan.content_hash()]);
        for round in 0..ROUNDS {
            let room = WIDTH.min(plans - (tried.len() - 1));
            let smaller: Vec<Plan> =
                candidates(&best, round == 0).filter(|plan| tried.insert(plan.content_hash())).take(room).collect();
            best = failing(&smaller, breaks.as_deref())?.into_iter().next().unwrap_or(best);
        }
        let mut failures = |plan: Plan| failing(&vec![plan; times], breaks.as_deref()).map(|failed| failed.len());
        let (mut run, mut facts) = (best.run, Vec::new());
        run.record.set_repetitions(failures(run.plan.clone())?, times);
        facts.extend(run.record.repetitions().map(|repetitions| format!("This plan {repetitions}")));
        facts.extend(run.plan.faults.is_empty().then(|| "No fault is needed".to_owned()));
        for fault in run.record.applied_faults.iter().take(3) {
            let failed = failures(with_faults(&run.plan, |id| id != fault.id))?;
            facts.push(format!(
                "Without the {} ({}), it failed {failed} of {times} times",
                fault.kind, fault.description
            ));
        }
        run.add_facts(facts);
        run.record.shrunk = Some(reduction(original, faults, &run.plan, runs));
        Ok(Some(run))
    }
}

fn broken(Tested { run, .. }: &Tested) -> Option<&str> {
    run.record
        .anomalies
        .first()
        .filter(|_| run.record.verdict == VerdictWord::Invalid)
        .map(|anomaly| anomaly.breaks.as_str())
}

/// Smaller plans, the most promising ones first. The boldest cuts are tried only in the first round.
fn candidates(Tested { run, planned, .. }: &Tested, is_first: bool) -> impl Iterator<Item = Plan> {
    let (plan, all) = (&run.plan, Vec::from_iter(planned.values().copied()));
    let proof: Vec<_> =
        run.record.anomalies[0].operations.iter().filter_map(|index| planned.get(index).copied()).collect();
    let only_proof = with_operations(plan, &proof);
    let last = all.iter().rposition(|step| proof.contains(step)).map_or(all.len(), |last| last + 1);
    let calm = |plan: &Plan| shortened(&with_faults(plan, |_| false));
    let bold = [
        calm(&only_proof),
        shortened(&only_proof),
        only_proof,
        calm(plan),
        shortened(&with_operations(plan, &all[..last])),
    ];
    let one_fault = plan.faults.iter().map(|fault| with_faults(plan, |id| id == fault.id));
    let fewer_faults = plan.faults.iter().map(|fault| with_faults(plan, |id| id != fault.id));
    let quarter = all.len().div_ceil(4).max(1);
    let one_part = all.chunks(quarter).map(|part| [part, &proof].concat());
    let fewer_parts =
        (0..all.len()).step_by(quarter).map(|at| [&all[..at], &all[all.len().min(at + quarter)..]].concat());
    let parts: Vec<_> = one_part.chain(fewer_parts).collect();
    let parts = parts.into_iter().map(|part| shortened(&with_operations(plan, &part)));
    bold.into_iter().filter(move |_| is_first).chain(one_fault).chain(parts).chain(fewer_faults)
}

fn with_faults(plan: &Plan, keeps: impl Fn(u32) -> bool) -> Plan {
    Plan { faults: plan.faults.iter().filter(|fault| keeps(fault.id)).cloned().collect(), ..plan.clone() }
}

/// Keeps the operations at these places, and their times.
fn with_operations(plan: &Plan, kept: &[(usize, usize)]) -> Plan {
    let (mut smaller, kept) = (plan.clone(), BTreeSet::from_iter(kept));
    for (number, client) in smaller.clients.iter_mut().enumerate() {
        let (mut positions, mut skipped_ms) = (0.., 0);
        client.operations.retain_mut(|step| {
            step.after_ms += skipped_ms;
            let stays = positions.next().is_some_and(|position| kept.contains(&(number, position)));
            skipped_ms = if stays { 0 } else { step.after_ms };
            stays
        });
    }
    smaller
}

fn times(client: &ClientPlan) -> Vec<u64> {
    let add = |at_ms: &mut u64, after_ms| {
        *at_ms += after_ms;
        Some(*at_ms)
    };
    client.operations.iter().map(|step| step.after_ms).scan(0, add).collect()
}

/// Shortens the times in which nothing happens, and keeps the order of operations and faults.
fn shortened(plan: &Plan) -> Plan {
    let mut moments: BTreeSet<u64> = plan.clients.iter().flat_map(times).chain([plan.stop_ms]).collect();
    for fault in &plan.faults {
        if let Moment::At { at_ms } = fault.begins {
            moments.extend([at_ms, at_ms + fault.lasts_ms]);
        }
    }
    let mut last = (0, 0);
    let move_up = |old: u64| {
        last = (old, last.1 + GAP_MS.min(old - last.0));
        last
    };
    let new: BTreeMap<u64, u64> = moments.into_iter().map(move_up).collect();
    let mut plan = Plan { stop_ms: new[&plan.stop_ms], ..plan.clone() };
    for client in &mut plan.clients {
        let mut before = 0;
        for (at_ms, step) in times(client).iter().zip(&mut client.operations) {
            step.after_ms = new[at_ms] - std::mem::replace(&mut before, new[at_ms]);
        }
    }
    for fault in &mut plan.faults {
        if let Moment::At { at_ms } = &mut fault.begins {
            (*at_ms, fault.lasts_ms) = (new[at_ms], new[&(*at_ms + fault.lasts_ms)] - new[at_ms]);
        }
    }
    plan
}
