//! Chooses the engine of a run from its plan and its system, and starts it.

use std::sync::Arc;

use crate::plan::{Harsh, Machines, Plan, PlanError, Runner, invalid_at};
use crate::simulation::chance::{Seed, mix};
use crate::simulation::engines::harsh::Runtimes;
use crate::simulation::engines::{Driver, Engine, Process, SharedHost, Turmoil, UdpHosts};
use crate::simulation::network::mailboxes::Mailboxes;
use crate::simulation::scheduling::choices::Chooser;

/// One of the [engines](crate::simulation::engines).
#[derive(Clone, Copy)]
pub(crate) enum EngineChoice<'a> {
    Harsh(&'a Harsh),
    Shared,
    Udp,
    Mild,
}

pub(super) struct StartedEngine {
    pub engine: Box<dyn Engine>,
    /// Only a shared host has a driver for its steps.
    pub driver: Option<Driver>,
}

impl StartedEngine {
    fn without_driver(engine: impl Engine + 'static) -> StartedEngine {
        StartedEngine { engine: Box::new(engine), driver: None }
    }
}

impl EngineChoice<'_> {
    /// Chooses the engine that the plan asks for. `shares_runtime` is true if all nodes of the system can run on one
    /// runtime.
    ///
    /// # Errors
    /// If the plan asks for an engine that cannot run this system, or not on this platform.
    pub(crate) fn new(plan: &Plan, shares_runtime: bool) -> Result<EngineChoice<'_>, PlanError> {
        match &plan.runner {
            Runner::Mild { .. } if shares_runtime => Ok(EngineChoice::Shared),
            Runner::Mild { .. } => Ok(EngineChoice::Mild),

            Runner::Turmoil { .. } if shares_runtime => Ok(EngineChoice::Udp),
            Runner::Turmoil { .. } => Err(refusal(
                "the network `turmoil` is for systems that set `Properties::shares_runtime`; this one has a turmoil \
                 host for each node already",
            )),

            Runner::Harsh(harsh) if !shares_runtime && shakedown_machine::is_simulating() => {
                Ok(EngineChoice::Harsh(harsh))
            }
            Runner::Harsh(_) => Err(refusal(
                "the harsh simulation needs 64-bit Linux with glibc, and a test of a system that does not set \
                 `Properties::shares_runtime`, as the built-in ones do",
            )),

            Runner::Programs(_) | Runner::RealTime { .. } => Err(refusal("this runner is for unchanged programs")),
        }
    }

    /// Starts the processes, each of which comes with the name of its host.
    pub(super) fn start(
        self,
        plan: &Plan,
        processes: Vec<(Arc<str>, Process)>,
        own_nodes: usize,
        mailboxes: &Arc<Mailboxes>,
    ) -> StartedEngine {
        match self {
            EngineChoice::Harsh(harsh) => {
                let chooser = chooser(plan, &harsh.machines, own_nodes);
                let runtimes = Runtimes::new(plan.seed, processes, own_nodes, &chooser, harsh.closes_at_power_loss);
                StartedEngine::without_driver(runtimes)
            }
            EngineChoice::Shared => {
                let unnamed = processes.into_iter().map(|(_, process)| process).collect();
                let (engine, driver) = SharedHost::new(plan.seed, unnamed);
                StartedEngine { engine: Box::new(engine), driver: Some(driver) }
            }
            EngineChoice::Udp => StartedEngine::without_driver(UdpHosts::new(plan.seed, processes, mailboxes)),
            EngineChoice::Mild => StartedEngine::without_driver(Turmoil::new(plan.seed, processes)),
        }
    }
}

fn refusal(problem: &str) -> PlanError {
    invalid_at("runner.kind", problem.to_owned())
}

/// Creates the source of the random choices that the harsh simulation makes while it runs, such as preemptions.
pub(crate) fn chooser(plan: &Plan, machines: &Machines, own_nodes: usize) -> Arc<Chooser> {
    // A branch of a plan has other message latencies from `at_ms` on. One that begins at 0 gets other choices too.
    let branch_seed = match &plan.branch {
        Some(branch) if branch.at_ms == 0 => branch.seed,
        _ => 0,
    };
    let seed = mix(&[Seed(plan.seed).below("choices").0, branch_seed]);

    Arc::new(Chooser::new(seed, &super::hosts::names(plan), own_nodes, &machines.chances, &machines.choices))
}
