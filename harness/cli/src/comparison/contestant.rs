//! One mode in a comparison: the runs that it needs, and its results.

use shakedown_checkers::{Claim, Level};
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::comparison::{Figure, MeasuredMode, ModeRecord, OrderCounts, PathRecords, Section, Situation};
use shakedown_simulator::plan::PlanError;
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::search::Scenario;
use shakedown_system::{Consensus, Constant, Design, Mechanism, ModeInfo};

use super::defaults::Row;
use super::failure::{Failure, Target};
use super::guarantees::table;
use super::load::{Load, Requests};
use super::plans::{LoadTest, SamePlans};
use super::sample::Sample;
use super::setting::Setting;
use super::statistics::{self, Selection, percentile, sorted};
use super::totals::Measured;

/// A mode with its workload.
#[derive(Clone)]
pub(crate) struct Contestant<'a> {
    pub pairing: &'a dyn Pairing,
    pub mode: &'a ModeInfo,
    pub scenario: Scenario,
    pub setting: &'a Setting,
    /// `None` in a rollout, and if the workload has a load of its own.
    pub load: Option<Load>,
    /// Normal operation first. Empty without a load.
    pub failures: Vec<Failure>,
}

impl Contestant<'_> {
    pub(crate) fn design(&self) -> Design {
        self.pairing.design(&self.mode.name)
    }

    pub(crate) fn has_leader(&self) -> bool {
        Row { system: &self.pairing.system().name, mode: self.mode, design: self.design() }.has_leader()
    }

    fn tests(&self) -> Vec<LoadTest<'_>> {
        let Some(load) = &self.load else { return Vec::new() };

        let Contestant { pairing, mode, setting, .. } = *self;
        let design = self.design();
        self.failures.iter().map(|failure| LoadTest { pairing, mode, design, setting, load, failure }).collect()
    }

    /// The sections of the report that the mode appears in, beside the common ones.
    pub(crate) fn sections(&self) -> Vec<Section> {
        let design = self.design();
        let mut sections = match design.mechanism {
            Some(Mechanism::Lock { .. }) => vec![Section::Holders],
            Some(Mechanism::Failover { .. }) => vec![Section::Failovers],
            Some(Mechanism::ConflictResolution) => vec![Section::Conflicts],
            Some(Mechanism::Timestamps) => vec![Section::Clocks],
            _ => Vec::new(),
        };

        if design.consensus.is_some() {
            sections.push(Section::Agreement);
        }
        if self.load.as_ref().is_some_and(|load| load.requests == Requests::Orders) {
            sections.push(Section::Orders);
        }
        sections
    }

    /// The choices of the implementation that are not made equal, with their times in this setting.
    pub(crate) fn constants(&self) -> Vec<String> {
        let design = self.design();
        let slowdown = self.setting.terms(design).slowdown();

        let words = |constant: &Constant| match *constant {
            Constant::Time(what, time) => {
                let steps = slowdown.to_simulated(time.as_millis() as u64);
                Some(format!("{what} {} ms", steps / self.setting.steps_per_ms))
            }
            Constant::Count(what, count) => Some(format!("{what}: {count}")),
            Constant::Behaviour(what) => Some(what.to_owned()),
            _ => None,
        };
        design.constants.iter().filter_map(words).collect()
    }

    /// The index of the situation whose first run shows how a lock or the role of primary changes hands.
    fn timeline_situation(&self) -> Option<usize> {
        let mut failures = self.failures.iter();
        let best = match self.design().mechanism? {
            Mechanism::Lock { .. } => failures.position(|failure| *failure == Failure::Pause),
            Mechanism::Failover { .. } => failures.position(|failure| matches!(failure, Failure::Partition(_))),
            _ => return None,
        };
        best.or(self.failures.len().checked_sub(1))
    }

    /// The source of the plans for each situation.
    pub(crate) fn situations(&self) -> Vec<Box<dyn Pairing + '_>> {
        match self.load {
            Some(_) => self.tests().into_iter().map(|test| Box::new(test) as _).collect(),
            None => vec![Box::new(SamePlans(self.pairing))],
        }
    }

    /// Checks that the system supports the settings.
    ///
    /// # Errors
    /// If it does not.
    pub(crate) fn check(&self) -> Result<(), PlanError> {
        self.situations().iter().try_for_each(|situation| situation.draw(&self.scenario, 0).map(drop))
    }

    pub(crate) fn results(&self) -> Results<'_> {
        let kinds: Vec<&str> = self.failures.iter().filter_map(Failure::kind).collect();
        let totals = Measured::under(self.pairing, &self.mode.name, &kinds, self.setting.steps_per_ms);
        let totals = totals.during(self.scenario.rollout());
        Results {
            mode: self.mode,
            totals,
            orders: OrderCounts::default(),
            timeline_situation: self.timeline_situation(),
            tests: self.tests().into_iter().map(|test| (test, Vec::new())).collect(),
        }
    }
}

/// The results of a mode so far.
pub(crate) struct Results<'a> {
    mode: &'a ModeInfo,
    totals: Measured,
    orders: OrderCounts,
    timeline_situation: Option<usize>,
    tests: Vec<(LoadTest<'a>, Vec<Sample>)>,
}

impl Results<'_> {
    /// True if the mode claims anything under the failures.
    pub(crate) fn promises(&self) -> bool {
        self.totals.promises
    }

    /// Adds a run of one of the [situations](Contestant::situations), given by its index.
    pub(crate) fn add(&mut self, situation: usize, judged: &JudgedRun) {
        let Some((test, samples)) = self.tests.get_mut(situation) else { return self.totals.add(judged) };

        self.totals.add_verdict(judged);
        if *test.failure == Failure::None {
            let measured = test.setting.range_of_steps(test.measured());
            self.totals.add_traffic(judged, &measured);
            if test.load.requests == Requests::Orders {
                crate::comparison::orders::count(&mut self.orders, &judged.execution.history, &measured);
            }
        }
        if Some(situation) == self.timeline_situation && samples.is_empty() {
            self.totals.draw_timeline(judged);
        }

        samples.push(Sample::new(judged, test));
    }

    pub(crate) fn paths(&self) -> Option<PathRecords> {
        let (calm, samples) = self.tests.first()?;
        statistics::paths(samples, calm)
    }

    pub(crate) fn finish(mut self) -> MeasuredMode {
        let blocking = self.tests.pop_if(|(test, _)| test.failure.hits_coordinator());
        let blocked = blocking.into_iter().flat_map(|(_, samples)| samples).filter_map(|sample| sample.blocked_ms);
        let coordinator_blocks_ms = Figure::from_values(blocked.map(|time| time as f64));

        let promises = self.totals.promises;
        let mut record = self.totals.finish();
        record.timeline_situation = self.timeline_situation;
        let headline = headline(self.mode, &record).unwrap_or_default();
        let Some((first, _)) = self.tests.first() else {
            return MeasuredMode { record, headline, ..MeasuredMode::default() };
        };
        record.client_waits_ms = Some(first.setting.policy.timeout_ms as f64);
        if first.load.requests == Requests::Orders {
            record.orders = Some(self.orders);
        }

        let mut situations: Vec<Situation> =
            self.tests.iter().map(|(test, samples)| statistics::situation(samples, test)).collect();
        // Of two failures of one kind, the first one counts.
        for ((test, samples), situation) in self.tests.iter().zip(&mut situations).rev() {
            add_merged_figures(&mut record, test, samples);
            add_outage(&mut record, test, situation);
            add_risks(situation, test, samples);
        }
        if promises {
            record.never = table::exclusions(self.mode, first.design);
        }

        let writes = |(test, samples): &(LoadTest<'_>, Vec<Sample>)| {
            Selection::measured(samples, test).only(|request| !request.is_read)
        };
        let during_failures = self.tests[1..].iter().map(writes).reduce(Selection::and);
        record.writes = during_failures.map(|writes| writes.record()).unwrap_or_default();
        let all = self.tests.iter().map(writes).reduce(Selection::and).map(|all| all.record()).unwrap_or_default();
        record.writes.p50_ms = all.p50_ms;
        record.writes.p99_ms = all.p99_ms;

        MeasuredMode {
            record,
            headline,
            load: Some(first.load.record.clone()),
            situations,
            coordinator_blocks_ms,
            is_real: first.pairing.is_real(),
        }
    }
}

/// The strongest claimed level other than `eventual`, or else the mode's first claim.
fn headline(mode: &ModeInfo, record: &ModeRecord) -> Option<String> {
    let promised = || record.guarantees.iter().filter(|guarantee| guarantee.claimed).map(|guarantee| &guarantee.name);
    let mut levels = promised().filter(|name| {
        Level::from_name(name)
            .is_some_and(|level| level != Level::Eventual && mode.claims.contains(&Claim::Level(level)))
    });
    let first = mode.claims.first()?.name();
    levels.next().or_else(|| promised().find(|name| *name == first)).cloned()
}

/// Fills the fields of a record that do not keep reads and writes apart.
fn add_merged_figures(record: &mut ModeRecord, test: &LoadTest<'_>, samples: &[Sample]) {
    let all = Selection::measured(samples, test);
    match test.failure {
        Failure::None => record.calm = all.record(),
        Failure::Node(_) => record.one_dead = all.record(),
        Failure::Partition(_) => {
            record.majority = all.only(|request| !request.is_in_minority).record();
            record.minority = all.only(|request| request.is_in_minority).record();
            let healed = test.setting.failure().end;
            let recovery = |sample: &Sample| {
                let after = sample.within(&(healed..u64::MAX)).iter().filter(|request| request.is_in_minority);
                after.filter_map(|request| Some(request.answered_at()? - healed)).min()
            };
            record.recovery_ms = percentile(&sorted(samples.iter().filter_map(recovery)), 50).map(|time| time as f64);
        }
        _ => {}
    }
}

/// Adds the writes at risk, and the numbers of requests among which none may have been stale or lost.
fn add_risks(situation: &mut Situation, test: &LoadTest<'_>, samples: &[Sample]) {
    situation.risks = samples.iter().filter_map(|sample| sample.risk).collect();
    situation.answered_reads = Selection::measured(samples, test).only(|request| request.is_read).answers();
    situation.checked_writes = samples.iter().map(|sample| sample.checked_writes).sum();
}

/// Adds the write outage of `leader` or `bridge`, unless it lasted for the whole failure, and the tolerated nodes.
fn add_outage(record: &mut ModeRecord, test: &LoadTest<'_>, situation: &Situation) {
    let name = match test.failure {
        Failure::Node(Target::Leader) => "dead-leader-ns",
        Failure::Bridge => "partial-partition-ns",
        _ => return,
    };
    if test.mode.properties.roles.is_empty() {
        return;
    }

    let window = test.measured();
    let ended = situation.write_outage_ms.filter(|outage| outage.mean < (window.end - window.start) as f64);
    record.figures.extend(ended.map(|outage| (name.to_owned(), (outage.mean * MILLISECOND as f64) as u64)));

    if test.load.requests == Requests::Registers {
        add_tolerated_nodes(record, test);
    }
}

fn add_tolerated_nodes(record: &mut ModeRecord, test: &LoadTest<'_>) {
    let others = test.setting.nodes as u64 - 1;
    let (name, count) = match test.design.consensus {
        Some(Consensus::CrashTolerant) => ("stopped-nodes-endured", others / 2),
        Some(Consensus::Byzantine) => ("lying-nodes-endured", others / 3),
        _ => return,
    };
    record.figures.insert(name.to_owned(), count);
}
