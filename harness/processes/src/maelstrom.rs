//! Tests nodes that were written for [Maelstrom](https://github.com/jepsen-io/maelstrom): programs that exchange JSON
//! lines on their standard input and output. All messages pass through this process, so no namespaces are needed.
//!
//! ```text
//!   options ──load──► Plan ──run──► Execution ──judge──► RunRecord ──store──► results.edn
//!                             │
//!   transport ◄──► network ◄──┴──► node (a process behind a keeper)
//!                     └──► services
//! ```

mod load;
mod network;
mod node;
mod options;
mod run;
mod services;
mod store;
mod topology;
mod transport;

use serde::Deserialize;
use serde_json::json;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::faults::{AnyFault, Kind, Runner, is_of_clients};
use shakedown_engine::judge::judge_by;
use shakedown_engine::plan::{PLAN_SCHEMA, Plan, PlanError};
use shakedown_engine::reproduce::{Repetitions, Reproducer};
use shakedown_engine::scenario::Scenario;
use shakedown_engine::spec::RunSpec;
use shakedown_results::record::ONLY_MODE;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_system::{ModeInfo, Properties, SystemInfo};
use shakedown_workloads::{Check, Workload};

use crate::pairing::conclude;
use crate::plans;
use crate::repeat::Sampling;
use crate::session::Clients;
use crate::workloads::{MaelstromWorkload, WorkloadKind};
pub use options::Options;
pub use store::link_latest;

/// The key of the [`Options`] in a plan's parameters.
const KEY: &str = "maelstrom";
/// The time that Maelstrom gives the nodes between the last fault and the final reads.
const RECOVERY_MS: u64 = 10_000;

/// A program with the options of its test.
pub struct Maelstrom {
    options: Options,
    workload: MaelstromWorkload,
    info: SystemInfo,
}

/// The result of one test.
pub struct Tested {
    /// The run with its verdict.
    pub run: JudgedRun,
    workload: WorkloadKind,
    /// The standard error of each node.
    logs: Vec<String>,
}

impl Maelstrom {
    /// # Errors
    /// If an option is invalid.
    pub fn new(mut options: Options) -> Result<Maelstrom, String> {
        options.validate()?;
        options.bin = std::path::absolute(&options.bin).map_err(|error| format!("--bin: {error}"))?;

        let workload = load::workload(&options)?;
        let checks = workload.checks();
        let claim = |check: &Check| if let Check::Claim { claim, .. } = check { Some(*claim) } else { None };
        let mode = ModeInfo {
            never_meets: Kind::missing_in(Runner::Maelstrom),
            ..ModeInfo::new(Properties::default(), ONLY_MODE, "", &checks.iter().filter_map(claim).collect::<Vec<_>>())
        };
        let name = options.bin.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok(Maelstrom {
            options,
            workload,
            info: SystemInfo { name, summary: String::new(), modes: vec![mode], defects: Vec::new() },
        })
    }

    /// The test that a plan belongs to. Returns `None` for a plan of anything else.
    pub fn of(plan: &Plan) -> Option<Result<Maelstrom, String>> {
        let options = Options::deserialize(plan.parameters.get(KEY)?);
        Some(options.map_err(|error| format!("parameters.{KEY}: {error}")).and_then(Maelstrom::new))
    }

    /// Draws the plan of a seed.
    pub fn plan(&self, name: String, seed: u64) -> Plan {
        let options = &self.options;
        let nodes = options.nodes();
        let plan = Plan {
            schema: PLAN_SCHEMA.to_owned(),
            name,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            hash: String::new(),
            system: self.info.name.clone(),
            mode: ONLY_MODE.to_owned(),
            defect: None,
            workload: self.workload().to_owned(),
            parameters: json!({KEY: options}),
            seed,
            latency_ms: [0, 0],
            branch: None,
            sync_ms: [0, 0],
            stop_ms: options.time_limit * 1_000,
            recovery_ms: RECOVERY_MS,
            quiet_ms: 0,
            healed: nodes.clone(),
            nodes,
            faults: Vec::new(),
            clients: load::draw(options, seed),
        };

        let mut kinds = options::nemeses();
        kinds
            .retain(|kind| kind.is_felt_by(plan.nodes.len()) && options.nemesis.iter().any(|name| name == kind.name()));

        // Each kind gets its turn, also in a short test.
        let usual_ms = ((options.nemesis_interval * 1e3) as u64).min(plan.stop_ms / 2 / kinds.len().max(1) as u64);
        let mut faults = plans::faults(&plan, &[], usual_ms, |turn, _| kinds.get(turn % kinds.len().max(1)).copied());
        for fault in &mut faults {
            if let AnyFault::Partition(partition) = &mut fault.fault {
                // Clients reach their nodes at all times.
                partition.sides.iter_mut().for_each(|side| side.retain(|name| !is_of_clients(name)));
                partition.sides.retain(|side| !side.is_empty());
            }
        }
        plan.with_faults(&faults).sealed()
    }

    /// Runs a plan and judges it.
    ///
    /// # Errors
    /// If the plan is invalid.
    pub fn test(&self, plan: Plan) -> Result<Tested, PlanError> {
        let spec = RunSpec::of(&plan)?;
        let mode = spec.mode_in(&self.info, self.workload())?;
        if plan.nodes != self.options.nodes() || plan.clients.len() != self.options.clients() {
            let problem = "`node_count` and `concurrency` must match the nodes and the clients".to_owned();
            return Err(PlanError::Nonsense { place: format!("parameters.{KEY}"), problem });
        }

        // Steps can't move to the thread of the run, so they are only checked here.
        self.workload.steps(&spec)?;
        let run::Recorded { mut ran, journal, logs } = run::execute(&self.options, &spec, &self.workload.for_new_run());

        // The requests that were open when a test was aborted would look like lost ones.
        let checks = if ran.facts.is_aborted { Vec::new() } else { self.workload.checks() };
        let record = judge_by(&spec, mode, &checks, &ran.execution);
        if record.verdict == VerdictWord::Invalid {
            ran.traffic.messages = journal.into_iter().map(network::Envelope::into_message).collect();
        }
        Ok(Tested { run: conclude(plan, record, ran), workload: self.options.workload, logs })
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

    fn reproducer(&self) -> &dyn Reproducer {
        &Sampling::MAELSTROM
    }

    fn draw(&self, _: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        Ok(self.plan(format!("{}-{seed}", self.workload()), seed))
    }

    fn run(&self, plan: Plan) -> Result<JudgedRun, PlanError> {
        self.test(plan).map(|tested| tested.run)
    }
}
