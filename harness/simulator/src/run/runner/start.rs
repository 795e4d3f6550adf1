//! Builds the simulated cluster of a plan: its hosts, their processes, the network and the nemesis.

pub(super) mod engine;
pub(super) mod hosts;
mod processes;
pub(super) mod size_limits;
mod terms;

use std::rc::Rc;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::events::digest::Digest;
use super::events::observers::Observers;
use super::events::{content, trace_file};
use super::step::triggers::Triggers;
use super::{Load, Options, Run, Supervisor};
use crate::faults::{Injector, Need};
use crate::plan::{Fault, Plan, PlanError, invalid_at};
use crate::run::clients::Shared;
use crate::run::nemesis::Nemesis;
use crate::run::untyped::Cluster;
use crate::simulation::chance::Seed;
use crate::simulation::disk::files::mount::mount;
use crate::simulation::engines::Driver;
use crate::simulation::host::host_context::Recording;
use crate::simulation::host::{machine, shared};
use crate::simulation::network::mailboxes::Mailboxes;
use crate::simulation::trace::spans;
use engine::{EngineChoice, StartedEngine};
use processes::Processes;
use size_limits::SizeLimits;

/// A run before its first step.
pub(super) struct StartedRun {
    pub run: Box<Run>,
    /// Present if the engine is the shared host, whose steps must run inside this driver.
    pub driver: Option<Driver>,
}

impl Run {
    /// Sets up the hosts, and starts their processes.
    pub(super) fn start(
        plan: &Plan,
        engine: EngineChoice<'_>,
        load: Load,
        cluster: &Rc<dyn Cluster>,
        supervisor: &Supervisor,
        options: Options<'_>,
    ) -> StartedRun {
        let shared = Rc::new(Shared::for_simulation(plan, load.holds));
        let size_limits = SizeLimits::install(&plan.search);
        let names = hosts::names(plan);

        // The recording begins before the hosts exist, so that it misses nothing of their start.
        let recording = Recording::begin(names.to_vec());
        spans::begin(options.plan_hash);
        spans::ARE_WANTED.set(options.has_spans);
        if options.depth.is_some() {
            content::begin_chronicle(&recording, plan);
        }

        // Mailboxes, disks and clocks are created apart from the processes, because they outlive a restart.
        let mailboxes = Arc::new(Mailboxes::new(Arc::clone(&names)));
        let disks = hosts::disks(plan, &names);
        let machines = hosts::machines(plan, &disks);
        machine::set_machines(Seed(plan.seed), &names, machines.iter().map(|machine| machine.clock.clone()));
        let mounted = mount(disks.clone());

        // The position of a process in the list is the number of its host: first the nodes, then the clients.
        // `own_nodes` counts the system's nodes without the stand-ins for the services on which it depends.
        let own_nodes = plan.nodes.len().saturating_sub(cluster.stand_ins().len());
        let factory = Processes::new(plan, cluster, &mailboxes, &names);
        let mut processes = factory.of_nodes(plan, &machines);
        processes.extend(factory.of_clients(plan, load.operations, &load.begin, &shared));
        let processes = factory.named_with_environment(supervisor, own_nodes, processes);
        let StartedEngine { engine, driver } = engine.start(plan, processes, own_nodes, &mailboxes);

        let run = Box::new(Run {
            recording,
            shared,
            host_facts: shared::share(disks, engine.addresses(), engine.chooser()),
            own_nodes,
            restarts: Vec::new(),
            supervised_nodes: if supervisor.restarts { own_nodes } else { 0 },
            thread_panics: FxHashMap::default(),
            machines,
            _disks: mounted,
            mailboxes,
            engine,
            fabric: hosts::fabric(plan, &names),
            nemesis: nemesis(plan, Rc::clone(cluster)),
            triggers: Triggers::watch(plan, own_nodes),
            size_limits,
            observers: Observers::new(cluster.invariants(), plan),
            nodes: plan.nodes.clone(),
            seed: plan.seed,
            details: plan.details(),
            client_count: plan.clients.len(),
            may_block: cluster.may_block(),
            step: 0,
            skipped_ms: 0,
            has_stepped: false,
            write_backs: 0,
            trace: Vec::new(),
            trace_file: None,
            trace_store: options.traces.cloned(),
            findings: Vec::new(),
            exits: Vec::new(),
            reach: FxHashMap::default(),
            digest: Digest::default(),
            is_aborted: false,
        });
        StartedRun { run, driver }
    }

    /// Reserves memory for the trace and the messages, which would otherwise be copied each time they double.
    pub(super) fn reserve_for(&mut self, operations: usize) {
        /// A generous guess at the number of events, and of messages.
        const PER_OPERATION: usize = 20;

        let expected = (PER_OPERATION * operations).min(trace_file::BATCH);
        self.trace.reserve(expected);
        self.fabric.passages.reserve(expected);
    }
}

/// Refuses the faults that the simulation cannot inject.
pub(super) fn check_faults(plan: &Plan, cluster: &dyn Cluster) -> Result<(), PlanError> {
    for (at, fault) in plan.faults.iter().enumerate() {
        if let Some(problem) = why_unsupported(fault, plan, cluster) {
            return Err(invalid_at(format!("faults[{at}].fault"), problem));
        }
    }
    Ok(())
}

/// The reason for which the simulation cannot inject a fault, if there is one.
fn why_unsupported(fault: &Fault, plan: &Plan, cluster: &dyn Cluster) -> Option<String> {
    let kind = fault.kind();
    if !kind.runs_in(Injector::Simulation) {
        return Some(format!("the simulation does not support {kind}"));
    }

    if kind.needs(Need::Signals) {
        let names_all_nodes = fault.names().eq(plan.own_nodes(&cluster.stand_ins()));
        if !names_all_nodes {
            return Some(format!(
                "simulated nodes share their signals, so the fault `{kind}` must name all nodes, in their order"
            ));
        }
    }
    None
}

/// Creates the nemesis of a plan, and tells it the system's versions and kinds of messages.
fn nemesis(plan: &Plan, system: Rc<dyn Cluster>) -> Nemesis {
    Nemesis::from_plan(plan).with_versions(system.versions()).with_kinds(move |datagram| system.message_kind(datagram))
}
