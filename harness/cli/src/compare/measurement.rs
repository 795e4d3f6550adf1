//! Measures one question, and tests its winners under other settings.

use std::collections::BTreeMap;

use crate::comparison::contestant::Contestant;
use crate::comparison::guarantees::table;
use crate::comparison::setting::Setting;
use crate::comparison::{guarantees, variations};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::comparison::{COMPARISON_SCHEMA, Lead, Method, Report, Study};
use shakedown_simulator::plan::{NextNode, Policy};

use super::question::Question;
use super::runs::{self, Outcome};
use super::{Stop, notes};
use crate::output::command;

/// A question with its modes.
pub(super) struct Measurement<'a> {
    pub question: &'a Question,
    pub contestants: Vec<Contestant<'a>>,
    pub need: Vec<String>,
    pub threads: usize,
    pub json: bool,
}

/// A broken promise or an undecided run under other options than those of the tables.
pub(super) struct Incident {
    /// The index of the mode.
    mode: usize,
    options: String,
    failure: Option<JudgedRun>,
    undecided: Vec<String>,
}

impl Incident {
    pub(crate) fn take_from(outcome: &mut Outcome, mode: usize, options: &str) -> Incident {
        let undecided = std::mem::take(&mut outcome.undecided);
        Incident { mode, options: options.trim().to_owned(), failure: outcome.failure.take(), undecided }
    }

    /// Counts the incident against its mode. Returns the run that shows it.
    pub(crate) fn add_to(self, study: &mut Study) -> Option<JudgedRun> {
        let Incident { options, undecided, .. } = self;
        let record = &mut study.modes[self.mode].record;
        let name = record.name();

        record.runs += undecided.len();
        record.undecided += undecided.len() as u64;
        let notes = &mut study.scenario.notes;
        notes.extend(
            undecided.first().map(|reason| format!("With {options}, a guarantee of {name} is undecided: {reason}")),
        );

        let mut run = self.failure?;
        notes.push(format!("With {options}, {name} broke a guarantee"));
        // The same seed under other options has the same name.
        run.record.run = format!("{}-{}", run.record.run, record.failed);
        guarantees::add_failure(record, &run.record);
        run.explain();
        Some(run)
    }
}

impl Measurement<'_> {
    pub(crate) fn run(&self) -> Result<Vec<Outcome>, Stop> {
        let mut outcomes = self.measure(&self.contestants)?;

        // The reader of the page may need the guarantees of any system, whatever `--need` says.
        let of_systems = self.contestants.iter().flat_map(|contestant| table::names(contestant.pairing.system()));
        let mut selectable: Vec<&str> = of_systems.collect();
        selectable.extend(self.need.iter().map(String::as_str));
        for (outcome, contestant) in outcomes.iter_mut().zip(&self.contestants) {
            guarantees::add_implied(&mut outcome.mode.record, contestant.mode, &selectable);
        }
        Ok(outcomes)
    }

    fn measure(&self, contestants: &[Contestant<'_>]) -> Result<Vec<Outcome>, Stop> {
        runs::measure(contestants, &self.question.seeds, self.threads, self.json).map_err(Stop::Aborted)
    }

    pub(crate) fn study(&self, outcomes: Vec<Outcome>) -> Study {
        let question = self.question;
        Study {
            schema: COMPARISON_SCHEMA.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            command: command(),
            seeds: question.plans(),
            nodes: question.setting.nodes as u32,
            scenario: question.record(self.need.clone(), notes::collect(question, &self.contestants, &outcomes)),
            modes: outcomes.into_iter().map(|outcome| outcome.mode).collect(),
        }
    }

    /// Tests the mode that is ahead in each table. `options` names the point of a sweep.
    pub(crate) fn test_leads(
        &self,
        study: &Study,
        options: &str,
        incidents: &mut Vec<Incident>,
    ) -> Result<BTreeMap<String, Lead>, Stop> {
        let mut leads = BTreeMap::new();
        for contest in study.contests() {
            let lead = self.test_lead(study, &contest, options, incidents)?;
            leads.insert(study.modes[contest[0]].name(), lead);
        }
        Ok(leads)
    }

    fn test_lead(
        &self,
        study: &Study,
        contest: &[usize],
        options: &str,
        incidents: &mut Vec<Incident>,
    ) -> Result<Lead, Stop> {
        let untested = |reason: &str| Ok(Lead::Untested { reason: reason.to_owned() });
        if let Some(failures) = study.modes[contest[0]].fatal_failures() {
            return untested(&format!("{failures} can stop it"));
        }
        if self.question.plans() < 2 {
            return untested("one plan has no spread");
        }
        if contest.iter().any(|at| study.modes[*at].is_real) {
            return untested("real servers are not run again with half and twice the --timeout and --detect");
        }

        for variation in variations::of(&self.question.setting) {
            let setting = &Setting { policy: variation.policy, ..self.question.setting.clone() };
            let varied: Vec<_> =
                contest.iter().map(|at| Contestant { setting, ..self.contestants[*at].clone() }).collect();
            if varied.iter().any(|contestant| contestant.check().is_err()) {
                return untested(&format!("the runs would exceed their limits with {}", variation.option));
            }
            let has_failures = varied.iter().any(|contestant| contestant.failures.len() > 1);
            if has_failures && setting.is_brief && setting.failure_ms < setting.least_failure_ms() {
                return untested(&format!("--lose-for is too short to test {}", variation.option));
            }

            let mut outcomes = self.measure(&varied)?;
            for (outcome, mode) in outcomes.iter_mut().zip(contest) {
                incidents.push(Incident::take_from(outcome, *mode, &format!("{options} {}", variation.option)));
            }
            if let Some(finding) =
                outcomes[1..].iter().find_map(|rival| study.challenge(&outcomes[0].mode, &rival.mode))
            {
                return Ok(Lead::Depends { option: variation.option, finding });
            }
        }
        Ok(Lead::Confirmed)
    }

    pub(crate) fn report<'s>(&self, study: &'s Study, ahead: BTreeMap<String, Lead>) -> Report<'s> {
        let mut report = Report::new(study, self.contestants.iter().map(Contestant::sections).collect());
        report.ahead = ahead;
        report.method = self.method();
        report.are_failures_named = self.question.failures.is_some();
        report
    }

    fn method(&self) -> Option<Method> {
        let loaded = self.contestants.iter().filter(|contestant| contestant.load.is_some());
        let constants: BTreeMap<_, _> =
            loaded.map(|one| (one.pairing.system().name.clone(), one.constants())).collect();

        let setting = &self.question.setting;
        let Policy { timeout_ms, retries, next_node, detect_ms } = setting.policy;
        let rtt_ms = setting.rtt_steps.div_ceil(setting.steps_per_ms);
        let times = self.question.times();
        let next_node = match next_node {
            NextNode::Nearest => "nearest",
            NextNode::Random => "random",
        };
        (!constants.is_empty()).then_some(Method {
            timeout_ms,
            retries,
            next_node,
            detect_ms,
            rtt_ms,
            times,
            constants,
        })
    }
}
