//! Tests nodes that were written for [Maelstrom](https://github.com/jepsen-io/maelstrom): programs that exchange JSON
//! lines on their standard input and output. All messages pass through this process, so no namespaces are needed.
//!
//! ```text
//!   options ──load──► Plan ──run──► Execution ──judge──► RunRecord ──store──► results.edn
//!                             │
//!   transport ◄──► network ◄──┴──► node (a process behind a keeper)
//!                     └──► services
//! ```

mod faults;
mod figures;
mod first_error;
mod lamport;
mod load;
mod network;
mod node;
mod options;
mod program;
mod run;
mod schema;
mod service_facts;
mod services;
mod store;
mod topology;
mod transport;
mod warnings;

use std::path::PathBuf;

use serde::Deserialize;
use serde_json::{Value as Json, json};
use shakedown_engine::catalogue::{JudgedRun, Pairing, Purpose};
use shakedown_engine::reproduce::{Repetitions, Reproducer};
use shakedown_history::internal::quoted;
use shakedown_results::explain::cause::wrong_operation;
use shakedown_results::explain::diagram::Diagram;
use shakedown_results::record::ONLY_MODE;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::faults::{Injector, Kind};
use shakedown_simulator::plan::{Plan, PlanError, Runner, SystemPlan, WorkloadPlan};
use shakedown_simulator::run::judge::judge_by;
use shakedown_simulator::search::{Profile, Scenario};
use shakedown_system::{ModeInfo, Properties, SystemInfo};
use shakedown_workloads::Workload;

use crate::error::DefinitionError;
use crate::protocol::session::Clients;
use crate::reduce::repeat::Sampling;
use crate::time::{self, Time};
use crate::verdict::conclude;
use crate::workloads::checks::requests;
use crate::workloads::{MaelstromWorkload, WorkloadKind};
pub use options::Options;
pub use store::link_latest;

/// The key of the [`Options`] in a plan's parameters.
pub(crate) const KEY: &str = "maelstrom";
/// The time that Maelstrom gives the nodes between the last fault and the final reads.
const RECOVERY_MS: u64 = 10_000;

/// A program with the options of its test.
pub struct Maelstrom {
    options: Options,
    workload: MaelstromWorkload,
    info: SystemInfo,
    time: &'static dyn Time,
}

/// The result of one test.
pub struct Tested {
    /// The run with its verdict.
    pub run: JudgedRun,
    workload: WorkloadKind,
    /// The standard error of each node.
    logs: Vec<String>,
    /// The node whose mistake has ended the test.
    culprit: Option<usize>,
    warnings: Vec<String>,
    /// Maelstrom's figures of the workload.
    figures: Json,
    messages_svg: String,
}

impl Tested {
    /// Sentences on what Maelstrom would reject, and on what the test did not show. They don't change the verdict.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }
}

impl Maelstrom {
    /// # Errors
    /// If an option is invalid.
    pub fn new(mut options: Options) -> Result<Maelstrom, DefinitionError> {
        options.validate()?;
        options.nemesis_interval = Some(options.nemesis_interval());
        options.bin = std::path::absolute(&options.bin).map_err(|error| DefinitionError::unreadable("--bin", error))?;

        let workload = load::workload(&options, options.nodes())?;
        let properties = Properties { never_meets: Kind::missing_in(Injector::Maelstrom), ..Properties::default() };
        let mode = ModeInfo::new(properties, ONLY_MODE, "", &workload.claims());
        let name = options.bin.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok(Maelstrom {
            options,
            workload,
            info: SystemInfo { name, summary: String::new(), modes: vec![mode], defects: Vec::new() },
            time: time::choose(false),
        })
    }

    /// Makes its plans run in simulated or in real time.
    #[must_use]
    pub fn simulated(self, is_simulated: bool) -> Maelstrom {
        Maelstrom { time: time::choose(is_simulated), ..self }
    }

    /// The test that a plan belongs to. Returns `None` for a plan of anything else.
    pub(crate) fn stored_in(plan: &Plan) -> Option<Result<Maelstrom, DefinitionError>> {
        let test = match Options::deserialize(plan.workload.parameters.get(KEY)?) {
            Ok(options) => Maelstrom::new(options),
            Err(error) => Err(DefinitionError::Invalid(error.to_string()).within(format!("workload.parameters.{KEY}"))),
        };

        Some(test.map(|test| Maelstrom { time: time::of_plan(plan), ..test }))
    }

    /// The options of `replay` that name the program and its arguments.
    pub(crate) fn program_options(&self) -> String {
        let Options { bin, arguments, .. } = &self.options;
        let arguments: String = arguments.iter().map(|argument| format!(" {}", quoted(argument))).collect();
        format!("--bin {}{}{arguments}", quoted(&bin.to_string_lossy()), if arguments.is_empty() { "" } else { " --" })
    }

    /// The system keeps its name, which the plan states.
    pub(crate) fn set_program(&mut self, bin: PathBuf, arguments: Vec<String>) {
        self.options.bin = bin;
        self.options.arguments = arguments;
    }

    /// Draws the plan of a seed.
    pub fn plan(&self, name: String, seed: u64) -> Plan {
        let options = &self.options;
        let mut plan = Plan {
            name,
            system: SystemPlan::new(&self.info.name, ONLY_MODE, None),
            workload: WorkloadPlan::new(self.workload(), json!({KEY: options})),
            runner: Runner::RealTime { waits: None },
            stop_ms: options.time_limit * 1_000,
            recovery_ms: RECOVERY_MS,
            clients: load::draw(options, seed),
            ..Plan::new(seed, options.nodes())
        };
        plan.faults = faults::draw(options, &plan);

        self.time.adopt_timetable(&mut plan);
        plan.sealed()
    }

    /// Runs a plan and judges it.
    ///
    /// # Errors
    /// If the plan is invalid.
    pub fn test(&self, plan: Plan) -> Result<Tested, PlanError> {
        plan.validate()?;
        let mode = plan.mode_in(&self.info, self.workload())?;
        let workload = self.workload_of(&plan)?;

        // Steps can't move to the thread of the run, so they are only checked here.
        workload.steps(&plan)?;
        let run::Recorded { mut ran, journal, logs, mut warnings, culprit } =
            run::execute(&self.options, &plan, &workload);

        // The requests that were open when a test was aborted would look like lost ones.
        let checks = if ran.is_cut_short { Vec::new() } else { workload.checks() };
        let mut record = judge_by(&plan, plan.content_hash(), mode, &checks, &ran.execution);
        ran.facts.first_client = Some(plan.nodes.len() as u64);
        // No probe measures the time of the recovery.
        record.phases.recovered = None;

        let kind = self.options.workload;
        let history = &mut ran.execution.history;
        let figures = figures::of(kind, history);
        if kind == WorkloadKind::Broadcast {
            // The checkers know a broadcast as an add.
            *history = std::mem::take(history).renamed(&[("add".to_owned(), "broadcast".to_owned())]);
        }

        let wrong = record
            .anomalies
            .iter()
            .find(|anomaly| anomaly.claimed)
            .and_then(|anomaly| wrong_operation(anomaly, history));
        let times = wrong.and_then(|wrong| Some(wrong.invoked_at()?..=wrong.completed_at()?));
        let facts = times.map(|times| service_facts::facts(&journal, &plan.nodes, times)).unwrap_or_default();

        let messages_svg = lamport::svg(&journal, &plan.nodes);
        let messages = journal.into_iter().map(|envelope| envelope.into_message(&plan.nodes));
        let mut first_messages = Vec::new();
        if record.verdict == VerdictWord::Invalid {
            ran.traffic.messages = messages.collect();
        } else {
            first_messages.extend(messages.skip_while(|message| message.operation.is_none()).take(Diagram::MAX_ROWS));
        }

        let mut run = conclude(plan, record, ran);
        run.add_facts(facts);
        warnings.extend(self.warnings(&run, &workload));

        let mut tested = Tested { run, workload: kind, logs, culprit, warnings, figures, messages_svg };
        tested.run.add_figures(figures::for_page(&tested.results()), &first_messages);
        Ok(tested)
    }

    /// The names of the nodes are those of the plan, because earlier releases always counted from n0.
    fn workload_of(&self, plan: &Plan) -> Result<MaelstromWorkload, PlanError> {
        let invalid = |problem| PlanError::Nonsense { place: format!("workload.parameters.{KEY}"), problem };
        if plan.nodes.len() != self.options.nodes().len() || plan.clients.len() != self.options.clients() {
            return Err(invalid("`node_count` and `concurrency` must match the nodes and the clients".to_owned()));
        }
        load::workload(&self.options, plan.nodes.clone()).map_err(|error| invalid(error.to_string()))
    }

    fn warnings(&self, run: &JudgedRun, workload: &MaelstromWorkload) -> Vec<String> {
        let mut all = warnings::of_options(&self.options);
        if run.record.verdict == VerdictWord::Valid {
            let kind = self.options.workload;
            let ledger = workload.ledger();
            all.extend(warnings::of_faults(&self.options, &run.record));
            all.extend(warnings::of_requests(kind, &requests(kind, &run.execution.history), &ledger));
            all.extend(warnings::of_final_reads(&run.record.nodes, &ledger));
        }
        all
    }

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
        Sampling::MAELSTROM.shrink(self, original, plans, Repetitions::new(times, report))
    }
}

impl Pairing for Maelstrom {
    fn system(&self) -> &SystemInfo {
        &self.info
    }

    fn workload(&self) -> &'static str {
        self.options.workload.into()
    }

    fn workload_summary(&self) -> &'static str {
        self.workload.summary()
    }

    fn sampler(&self) -> Option<&dyn Reproducer> {
        Some(self.time.reproducer(&Sampling::MAELSTROM))
    }

    fn draft(&self, _: &Scenario, seed: u64, _: &Profile) -> Result<Plan, PlanError> {
        Ok(self.plan(format!("{}-{seed}", self.workload()), seed))
    }

    fn run_for(&self, plan: Plan, _: Purpose<'_>) -> Result<JudgedRun, PlanError> {
        self.test(plan).map(|tested| tested.run)
    }
}
