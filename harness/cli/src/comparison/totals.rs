//! The results of a mode over all its runs: its guarantees, its traffic and the figures of its system.

use std::collections::BTreeMap;
use std::ops::Range;

use shakedown_checkers::measure::{Measure, Unit};
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::VerdictWord;
use shakedown_results::comparison::{ModeRecord, ServiceRecord, TimelineRecord};
use shakedown_results::record::spans::SpanKind;
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::search::Rollout;

use super::guarantees::{Guarantees, table};
use super::rollouts::Harm;
use super::sample::{Request, answered};
use super::setting::DEADLINE_MS;
use super::statistics::{Selection, percentile, sorted};

/// The measurements of a mode so far.
pub struct Measured {
    record: ModeRecord,
    guarantees: Guarantees,
    /// True if the mode claims anything under these faults.
    pub(super) promises: bool,
    /// The replication factor, if the cluster is large enough.
    copies: Option<usize>,
    busy: Traffic,
    idle: Traffic,
    firsts: Vec<u64>,
    /// For each run of [`Measured::add`], the requests between the first answer and the first fault.
    calm: Vec<Vec<Request>>,
    /// For each figure of the system and each seed, the greatest value of any run.
    figures: BTreeMap<String, BTreeMap<u64, u64>>,
    harm: Option<Harm>,
    steps_per_ms: u64,
}

/// The work of a cluster in some steps of the simulation.
#[derive(Default)]
struct Traffic {
    steps: u64,
    operations: usize,
    messages: usize,
    bytes: u64,
    syncs: usize,
}

impl Traffic {
    fn add(&mut self, judged: &JudgedRun, steps: &Range<u64>) {
        let execution = &judged.execution;
        let is_within = |time: u64| steps.contains(&(time / MILLISECOND));
        let messages = || execution.passages.iter().filter(|passage| steps.contains(&passage.sent));
        self.steps += steps.end - steps.start;
        self.operations += execution.history.operations().filter(|one| one.invoked_at().is_some_and(is_within)).count();
        self.messages += messages().count();
        self.bytes += messages().map(|passage| passage.bytes).sum::<u64>();
        self.syncs +=
            execution.spans.iter().filter(|span| span.kind == SpanKind::Sync && is_within(span.began)).count();
    }
}

impl Measured {
    /// Starts the measurements of a mode.
    pub fn new(pairing: &dyn Pairing, mode: &str) -> Measured {
        Measured::under(pairing, mode, &[], 1)
    }

    /// Like [`Measured::new`], for runs with these kinds of faults.
    pub(super) fn under(pairing: &dyn Pairing, mode: &str, faults: &[&str], steps_per_ms: u64) -> Measured {
        let system = pairing.system();
        let info = system.mode(mode);
        let promises =
            !info.is_some_and(|mode| mode.properties.excludes.iter().any(|kind| faults.contains(&kind.name())));
        let record = ModeRecord {
            system: system.name.clone(),
            mode: mode.to_owned(),
            workload: pairing.workload().to_owned(),
            summary: info.map(|mode| mode.summary.clone()).unwrap_or_default(),
            unless: info.map(table::conditions).unwrap_or_default(),
            client_waits_ms: info.and_then(|mode| mode.properties.client_waits).map(|time| time.as_secs_f64() * 1e3),
            ..ModeRecord::default()
        };
        Measured {
            record,
            guarantees: Guarantees::new(system, info, promises),
            promises,
            copies: info.and_then(|mode| mode.properties.copies),
            busy: Traffic::default(),
            idle: Traffic::default(),
            firsts: Vec::new(),
            calm: Vec::new(),
            figures: BTreeMap::new(),
            harm: None,
            steps_per_ms,
        }
    }

    /// Also measures the harm of a strategy for changing the version.
    pub fn during(self, rollout: Option<Rollout>) -> Measured {
        Measured { harm: rollout.map(Harm::new), ..self }
    }

    /// Adds a run.
    pub fn add(&mut self, judged: &JudgedRun) {
        self.add_verdict(judged);
        self.add_traffic(judged, &(0..judged.record.phases.healed / MILLISECOND));
        let JudgedRun { record, execution, .. } = judged;
        let first_fault = record.applied_faults.iter().filter_map(|fault| fault.began).min();
        let first_answer = execution.history.operations().filter_map(|operation| answered(&operation)).min();
        let calm = first_answer.unwrap_or(0)..first_fault.unwrap_or(record.phases.healed);
        let requests = execution.history.operations().filter_map(|operation| Request::new(operation, 1));
        self.calm.push(requests.filter(|request| calm.contains(&(request.at * MILLISECOND))).collect());
    }

    /// Adds everything but the traffic of a run.
    pub(super) fn add_verdict(&mut self, judged: &JudgedRun) {
        let JudgedRun { plan, record, .. } = judged;
        self.record.runs += 1;
        self.record.failed += usize::from(record.verdict == VerdictWord::Invalid && self.promises);
        if record.verdict == VerdictWord::Unknown {
            self.record.undecided += 1;
        }
        self.record.operations += record.operations.ok + record.operations.fail + record.operations.info;
        self.record.copies = self.copies.map(|copies| copies.min(plan.nodes.len()));
        self.guarantees.add(record);
        if let Some(harm) = &mut self.harm {
            harm.add(judged);
        }
        for (name, count) in &record.figures {
            let most = self.figures.entry(name.clone()).or_default().entry(plan.seed).or_default();
            let is_time = Measure::from_figure(name).unit == Unit::Nanoseconds;
            *most = (*most).max(if is_time { count / self.steps_per_ms } else { *count });
        }
    }

    /// Adds the traffic in this part of a run, and that of the idle cluster.
    pub(super) fn add_traffic(&mut self, judged: &JudgedRun, steps: &Range<u64>) {
        let JudgedRun { plan, record, execution, .. } = judged;
        self.busy.add(judged, steps);
        // By the second half of the idle phase, all work for clients has ended.
        if let Some(quiet) = record.phases.recovered.map(|time| time / MILLISECOND) {
            self.idle.add(judged, &(quiet + plan.quiet_ms / 2..quiet + plan.quiet_ms));
        }
        self.firsts.extend(execution.history.operations().filter_map(|operation| answered(&operation)).min());
    }

    /// Shows the lock holders or primaries of this run.
    pub(super) fn draw_timeline(&mut self, judged: &JudgedRun) {
        let timeline = TimelineRecord::new(&judged.record, &judged.trace());
        self.record.timeline = timeline.map(|timeline| timeline.in_true_time(self.steps_per_ms));
    }

    /// Computes the medians and rates.
    pub fn finish(self) -> ModeRecord {
        let Measured { mut record, busy, idle, .. } = self;
        let operations = busy.operations.max(1) as f64;
        let idle_per_step = idle.messages as f64 / idle.steps.max(1) as f64;
        record.idle_messages_per_second = idle_per_step * self.steps_per_ms as f64 * 1e3;
        record.messages_per_operation = busy.messages as f64 / operations;
        record.added_messages_per_operation =
            (busy.messages as f64 - idle_per_step * busy.steps as f64).max(0.0) / operations;
        record.syncs_per_operation = busy.syncs as f64 / operations;
        record.bytes_per_operation = busy.bytes as f64 / operations;

        let first_served = percentile(&sorted(self.firsts.into_iter()), 50);
        record.first_served_ms = first_served.map(|time| (time / self.steps_per_ms) as f64 / 1e6);
        let calm = Selection::new(self.calm, DEADLINE_MS);
        record.calm = calm.record();
        record.writes = ServiceRecord { asked: 0, served: 0, ..calm.only(|request| !request.is_read).record() };
        record.rollout = self.harm.map(Harm::finish);

        for (name, count_by_seed) in self.figures {
            let counts = sorted(count_by_seed.into_values());
            record.most.extend(counts.last().map(|most| (name.clone(), *most)));
            record.figures.extend(percentile(&counts, 50).map(|median| (name, median)));
        }

        record.guarantees = self.guarantees.finish();
        record
    }
}
