//! Runs modes of several systems under the same plans, to show the guarantees and the costs of each.
//!
//! ```text
//!   0 ── no fault ── 25 % ── partition, half of the clients on each side ── 50 % ────── 65 % ── one node is down ── 80 % ────── end
//! ```
//!
//! Every mode gets the same faults at the same times in the same seeds, so that differences come from the mode. The
//! partition shows whether a system chooses availability or consistency (Gilbert & Lynch 2002). The time before it
//! shows what consistency costs without faults (Abadi 2012). If only systems with a leader are compared, other faults
//! follow the partition: see `leaders.rs`.

pub mod examples;
mod faults;
mod guarantees;
mod leaders;
mod rollouts;

use std::ops::Range;

use shakedown_checkers::{Operation, Outcome, Value};
use shakedown_engine::catalogue::{JudgedRun, Pairing, Replanned};
use shakedown_engine::chance::Seed;
use shakedown_engine::plan::{Plan, PlanError};
use shakedown_engine::scenario::Scenario;
use shakedown_engine::scenario::rollouts::{self as strategies, Rollout, Setting};
use shakedown_results::comparison::{ModeRecord, ServiceRecord, TimelineRecord};
use shakedown_results::spans::SpanKind;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_system::{ComparedUnder, ModeInfo};

use faults::{DEAD, PARTITION, unless};
use guarantees::Guarantees;
use leaders::Outages;
use rollouts::Harm;

pub use leaders::LosesLeaders;

/// A pairing whose plans have the same faults as those of other systems, unless [`SamePlans::has_own_faults`].
pub struct SamePlans<'a>(pub &'a dyn Pairing);

impl SamePlans<'_> {
    /// True if the system has faults of its own, because the common ones do not show how its modes differ.
    pub fn has_own_faults(&self) -> bool {
        let is_own = |mode: &ModeInfo| mode.compared_under != ComparedUnder::CommonFaults;
        self.0.has_open_load() || self.0.system().modes.iter().any(is_own)
    }
}

impl Replanned for SamePlans<'_> {
    fn base(&self) -> &dyn Pairing {
        self.0
    }

    fn plan(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let calm = Scenario { faults: Some(Vec::new()), heal_all: true, ..scenario.clone() };
        let mut plan = self.0.draw(&calm, seed)?;
        let under = self.system().mode(&plan.mode).map(|mode| mode.compared_under).unwrap_or_default();
        let (mode, has_open_load, stop_ms) = (self.system().mode(&plan.mode), self.0.has_open_load(), plan.stop_ms);
        plan.faults = match (scenario.rollout().zip(mode), has_open_load) {
            (Some((rollout, mode)), _) => {
                let nodes = &plan.nodes;
                let setting = Setting { nodes, mode, stop_ms, has_open_load, has_damage: false, is_plain: true };
                strategies::faults(rollout, &setting, 0, Seed(seed))
            }
            (None, true) => vec![faults::trigger(&plan.nodes, seed, plan.stop_ms)],
            (None, false) => faults::drawn(under, &plan.nodes, seed, plan.stop_ms),
        };
        let rollout = scenario.rollout().map(|rollout| format!("-{}", rollout.name())).unwrap_or_default();
        plan.name = format!("{}-{}-{}-{seed}{rollout}-compared", plan.system, plan.mode, plan.workload);
        Ok(plan)
    }
}

/// The latency above which an operation counts as not served, in nanoseconds.
const PATIENCE: u64 = 400_000_000;

/// Counts the messages of a cluster without requests.
#[derive(Clone, Copy, Default)]
struct Idle {
    messages: u64,
    milliseconds: u64,
}

impl Idle {
    /// Uses the second half of the quiet phase: by then, all work for clients has ended.
    fn add(&mut self, judged: &JudgedRun) {
        let JudgedRun { plan, record, execution } = judged;
        let Some(recovered) = record.phases.recovered else { return };
        let quiet = recovered / MILLISECOND..recovered / MILLISECOND + plan.quiet_ms;
        let half = quiet.start + plan.quiet_ms / 2..quiet.end;
        self.messages += execution.passages.iter().filter(|passage| half.contains(&passage.sent)).count() as u64;
        self.milliseconds += half.end - half.start;
    }

    fn per_millisecond(self) -> f64 {
        self.messages as f64 / self.milliseconds.max(1) as f64
    }
}

/// A millisecond in nanoseconds.
const MILLISECOND: u64 = 1_000_000;

/// The measurements of a mode so far.
pub struct Measured {
    record: ModeRecord,
    guarantees: Guarantees,
    /// True if the mode claims anything under these faults.
    promises: bool,
    has_open_load: bool,
    /// The replication factor, if the cluster is large enough.
    copies: Option<usize>,
    latencies: [Vec<u64>; 4],
    latencies_of_writes: Vec<u64>,
    messages: u64,
    syncs: u64,
    bytes: u64,
    /// The duration of all runs, in milliseconds.
    lasted: u64,
    idle: Idle,
    firsts: Vec<u64>,
    recoveries: Vec<u64>,
    figures: Vec<(String, Vec<u64>)>,
    outages: Outages,
    harm: Option<Harm>,
}

/// Returns the times of a fault, or an empty range if it did not begin or end.
fn span(record: &RunRecord, id: u32) -> Range<u64> {
    let fault = record.applied_faults.iter().find(|fault| fault.id == id);
    fault.and_then(|fault| Some(fault.began?..fault.ended?)).unwrap_or(0..0)
}

impl Measured {
    pub fn new(pairing: &dyn Pairing, mode: &str) -> Measured {
        let system = pairing.system();
        let mode_info = system.mode(mode);
        let summary = mode_info.map_or("", |mode| &*mode.summary);
        let is_excluded = |kind: &&str| mode_info.is_some_and(|mode| mode.excludes.contains(kind));
        let promises = !["partition", "kill"].iter().any(is_excluded);
        let record = ModeRecord {
            system: system.name.clone(),
            mode: mode.to_owned(),
            workload: pairing.workload().to_owned(),
            summary: summary.to_owned(),
            unless: mode_info.map(unless).unwrap_or_default(),
            client_waits_ms: mode_info.and_then(|mode| mode.client_waits).map(|time| time.as_secs_f64() * 1e3),
            ..ModeRecord::default()
        };
        Measured {
            record,
            guarantees: Guarantees::new(system, mode_info, promises),
            promises,
            has_open_load: pairing.has_open_load(),
            copies: mode_info.and_then(|mode| mode.copies),
            latencies: Default::default(),
            latencies_of_writes: Vec::new(),
            messages: 0,
            syncs: 0,
            bytes: 0,
            lasted: 0,
            idle: Idle::default(),
            firsts: Vec::new(),
            recoveries: Vec::new(),
            figures: Vec::new(),
            outages: Outages::of(mode_info),
            harm: None,
        }
    }

    /// Also measures the harm of a strategy for changing the version.
    pub fn during(self, rollout: Option<Rollout>) -> Measured {
        Measured { harm: rollout.map(Harm::of), ..self }
    }

    /// Adds a run.
    pub fn add(&mut self, judged: &JudgedRun) {
        let record = &judged.record;
        self.record.runs += 1;
        if let Some(harm) = &mut self.harm {
            harm.add(judged, served);
        }
        self.outages.add(judged, served);
        self.add_totals(judged);
        self.guarantees.add(record);
        self.add_operations(judged);
        for (name, count) in &record.figures {
            match self.figures.iter_mut().find(|(known, _)| known == name) {
                Some((_, counts)) => counts.push(*count),
                None => self.figures.push((name.clone(), vec![*count])),
            }
        }
        if self.record.runs == 1
            && ["holders-overlapped", "writes-lost"].iter().any(|name| record.figures.contains_key(*name))
        {
            self.record.timeline = TimelineRecord::of(record, &judged.trace());
        }
    }

    fn add_totals(&mut self, judged: &JudgedRun) {
        let JudgedRun { plan, record, execution } = judged;
        self.record.failed += usize::from(record.verdict == VerdictWord::Invalid && self.promises);
        self.record.operations += record.operations.ok + record.operations.fail + record.operations.info;
        self.record.copies = self.copies.map(|copies| copies.min(plan.nodes.len()));
        self.messages += record.messages.sent;
        self.syncs += execution.spans.iter().filter(|span| span.kind == SpanKind::Sync).count() as u64;
        self.bytes += record.messages.bytes;
        self.lasted += record.phases.ended / MILLISECOND;
        self.idle.add(judged);
    }

    /// Measures the service before and during the faults, and the recovery after the partition.
    fn add_operations(&mut self, judged: &JudgedRun) {
        let JudgedRun { plan, record, execution } = judged;
        let (partition, dead, clients) = (span(record, PARTITION), span(record, DEAD), plan.clients.len() as u32);
        let is_in_minority = |operation: &Operation<'_>| operation.process() % clients % 2 == 1;
        let mut recovered = None;
        // Before the first answer, the cluster may be electing a leader. That time says nothing about its service.
        let first = execution.history.operations().filter_map(|operation| served(&operation)).min();
        self.firsts.extend(first.map(|first| first.saturating_sub(record.phases.begun)));
        for operation in execution.history.operations() {
            let Some(at) = operation.invoked_at().filter(|at| *at < record.phases.healed) else { continue };
            let served = served(&operation);
            let is_after = at >= partition.end && !self.has_open_load;
            if let (Some(end), true, true) = (served, is_after, is_in_minority(&operation)) {
                recovered.get_or_insert(end.saturating_sub(partition.end));
            }
            let during = |span: &Range<u64>| (span.start..span.end.saturating_sub(PATIENCE)).contains(&at);
            let service = match at {
                // The fault of an open load separates no clients.
                _ if during(&partition) && self.has_open_load => continue,
                _ if during(&partition) && is_in_minority(&operation) => 2,
                _ if during(&partition) => 1,
                _ if during(&dead) => 3,
                at if at < partition.start && first.is_some_and(|first| at >= first) => 0,
                _ => continue,
            };
            // A late answer counts as none. Operations shortly before the end of a fault are ignored, since they may be
            // answered after it.
            let latency = served.map(|end| end - at).filter(|latency| *latency <= PATIENCE);
            self.add_operation(service, latency, only_reads(&operation));
        }
        self.recoveries.extend(recovered);
    }

    /// `service` is the position in [`ModeRecord::services`]. `latency` is `None` for an operation without an answer.
    fn add_operation(&mut self, service: usize, latency: Option<u64>, only_reads: bool) {
        let of = &mut self.record.services()[service];
        of.asked += 1;
        of.served += usize::from(latency.is_some());
        self.latencies[service].extend(latency);
        if !only_reads {
            // Counts only writes during faults. Otherwise the accepted writes of normal service would hide the refused
            // ones.
            self.record.writes.asked += usize::from(service > 0);
            self.record.writes.served += usize::from(service > 0 && latency.is_some());
            self.latencies_of_writes.extend(latency);
        }
    }

    /// Computes the medians and rates.
    pub fn finish(mut self) -> ModeRecord {
        let milliseconds = |nanoseconds: Option<u64>| nanoseconds.map(|time| time as f64 / 1e6);
        let quantiles = |service: &mut ServiceRecord, latencies: &mut Vec<u64>| {
            latencies.sort_unstable();
            (service.p50_ms, service.p99_ms) =
                (milliseconds(percentile(latencies, 50)), milliseconds(percentile(latencies, 99)));
        };
        for (service, latencies) in self.record.services().into_iter().zip(&mut self.latencies) {
            quantiles(service, latencies);
        }
        quantiles(&mut self.record.writes, &mut self.latencies_of_writes);
        self.record.rollout = self.harm.take().map(Harm::finish);
        self.recoveries.sort_unstable();
        self.record.recovery_ms = milliseconds(percentile(&self.recoveries, 50));
        let operations = self.record.operations.max(1) as f64;
        self.firsts.sort_unstable();
        self.record.first_served_ms = milliseconds(percentile(&self.firsts, 50));
        let idle = self.idle.per_millisecond();
        self.record.idle_messages_per_second = idle * 1e3;
        self.record.messages_per_operation = self.messages as f64 / operations;
        self.record.added_messages_per_operation =
            (self.messages as f64 - idle * self.lasted as f64).max(0.0) / operations;
        self.record.syncs_per_operation = self.syncs as f64 / operations;
        self.record.bytes_per_operation = self.bytes as f64 / operations;
        for (name, mut counts) in self.figures {
            counts.sort_unstable();
            self.record.most.extend(counts.last().map(|most| (name.clone(), *most)));
            self.record.figures.extend(percentile(&counts, 50).map(|median| (name, median)));
        }
        self.record.figures.extend(self.outages.finish());
        self.record.guarantees = self.guarantees.finish();
        self.record
    }
}

/// The time at which an operation was served. A `cas` that fails counts too: its client learned the value.
fn served(operation: &Operation<'_>) -> Option<u64> {
    let is_answer = match operation.outcome() {
        Outcome::Ok => true,
        Outcome::Fail => operation.function() == "cas",
        Outcome::Info => false,
    };
    operation.completed_at().filter(|_| is_answer)
}

/// Returns true for reads, and for transactions that write nothing.
fn only_reads(operation: &Operation<'_>) -> bool {
    reads(operation.function(), operation.argument())
}

fn reads(function: &str, argument: &Value) -> bool {
    let is_read = |part: &Value| matches!(part, Value::List(part) if part.first() == Some(&Value::text("r")));
    match argument {
        Value::List(parts) if function == "txn" => parts.iter().all(is_read),
        _ => ["read", "get"].contains(&function),
    }
}

fn percentile(sorted: &[u64], percent: usize) -> Option<u64> {
    sorted.get((sorted.len().max(1) - 1) * percent / 100).copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shakedown_built_in::pairings;

    #[test]
    fn all_systems_get_the_same_faults() {
        let mut seen = Vec::new();
        for pairing in pairings().into_iter().filter(|pairing| !SamePlans(&**pairing).has_own_faults()) {
            let same = SamePlans(&*pairing);
            for mode in &pairing.system().modes {
                let scenario = Scenario { nodes: Some(5), ..Scenario::new(&pairing.system().name, &mode.name) };
                let plan = same.draw(&scenario, 7).unwrap();
                assert!(!plan.is_edited() && plan.clients_are_apart());
                seen.push(plan.faults);
            }
        }
        assert!(seen.len() > 40 && seen.iter().all(|faults| *faults == seen[0]));
    }

    #[test]
    fn a_transaction_without_writes_is_a_read() {
        let list = |kinds: &[&str]| {
            let part = |kind: &&str| Value::pair(Value::text(kind), Value::text("x"));
            Value::List(kinds.iter().map(part).collect())
        };
        assert!(reads("txn", &list(&["r", "r"])) && reads("get", &Value::Nil));
        assert!(!reads("txn", &list(&["r", "append"])) && !reads("transfer", &list(&["r"])));
    }

    /// The time until the first leader is elected does not count as normal service, and heartbeats do not count as
    /// messages of an operation.
    #[test]
    fn elections_and_heartbeats_do_not_count_as_costs_of_operations() {
        let measured = |system: &str| {
            let pairings = pairings();
            let same = SamePlans(&**pairings.iter().find(|pairing| pairing.system().name == system).unwrap());
            let mode = &same.system().modes[0].name;
            let scenario = Scenario { nodes: Some(3), stop_ms: 1_500, ..Scenario::new(system, mode) };
            let mut measured = Measured::new(&same, mode);
            measured.add(&same.run(same.draw(&scenario, 1).unwrap()).unwrap());
            measured.finish()
        };
        let (log, shards) = (measured("raft-kv"), measured("two-phase-commit"));
        assert_eq!((log.copies, shards.copies), (Some(3), Some(1)));
        assert!(log.idle_messages_per_second > 10.0 && shards.idle_messages_per_second < 1.0);
        assert!(log.added_messages_per_operation < log.messages_per_operation);
        assert!(log.first_served_ms > shards.first_served_ms);
        assert!(log.calm.asked > 0 && log.calm.served == log.calm.asked, "{:?}", log.calm);
    }
}
