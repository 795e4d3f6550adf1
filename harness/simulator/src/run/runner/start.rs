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
        spec: &Plan,
        engine: EngineChoice<'_>,
        load: Load,
        cluster: &Rc<dyn Cluster>,
        supervisor: &Supervisor,
        options: Options<'_>,
    ) -> StartedRun {
        let shared = Rc::new(Shared::of_simulation(spec, load.holds));
        let size_limits = SizeLimits::install(&spec.search);
        let names = hosts::names(spec);

        // The recording begins before the hosts exist, so that it misses nothing of their start.
        let recording = Recording::begin(names.to_vec());
        spans::begin(options.plan_hash);
        spans::ARE_WANTED.set(options.has_spans);
        if options.depth.is_some() {
            content::begin_chronicle(&recording, spec);
        }

        // Mailboxes, disks and clocks are created apart from the processes, because they outlive a restart.
        let mailboxes = Arc::new(Mailboxes::new(Arc::clone(&names)));
        let disks = hosts::disks(spec, &names);
        let machines = hosts::machines(spec, &disks);
        machine::set_machines(Seed(spec.seed), &names, machines.iter().map(|machine| machine.clock.clone()));
        let mounted = mount(disks.clone());

        // The position of a process in the list is the number of its host: first the nodes, then the clients.
        // `own_nodes` counts the system's nodes without the stand-ins for the services on which it depends.
        let own_nodes = spec.nodes.len().saturating_sub(cluster.stand_ins().len());
        let factory = Processes::new(spec, cluster, &mailboxes, &names);
        let mut processes = factory.of_nodes(spec, &machines);
        processes.extend(factory.of_clients(spec, load.operations, &load.begin, &shared));
        let processes = factory.named_with_environment(supervisor, own_nodes, processes);
        let StartedEngine { engine, driver } = engine.start(spec, processes, own_nodes, &mailboxes);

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
            fabric: hosts::fabric(spec, &names),
            nemesis: nemesis(spec, Rc::clone(cluster)),
            triggers: Triggers::watch(spec, own_nodes),
            size_limits,
            observers: Observers::new(cluster.invariants(), spec),
            nodes: spec.nodes.clone(),
            seed: spec.seed,
            details: spec.details(),
            client_count: spec.clients.len(),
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
pub(super) fn check_faults(spec: &Plan, cluster: &dyn Cluster) -> Result<(), PlanError> {
    for (at, fault) in spec.faults.iter().enumerate() {
        if let Some(problem) = why_unsupported(fault, spec, cluster) {
            return Err(invalid_at(format!("faults[{at}].fault"), problem));
        }
    }
    Ok(())
}

/// The reason for which the simulation cannot inject a fault, if there is one.
fn why_unsupported(fault: &Fault, spec: &Plan, cluster: &dyn Cluster) -> Option<String> {
    let kind = fault.kind();
    if !kind.runs_in(Injector::Simulation) {
        return Some(format!("the simulation does not support {kind}"));
    }

    if kind.needs(Need::Signals) {
        let names_all_nodes = fault.names().eq(spec.own_nodes(&cluster.stand_ins()));
        if !names_all_nodes {
            return Some(format!(
                "simulated nodes share their signals, so the fault `{kind}` must name all nodes, in their order"
            ));
        }
    }
    None
}

/// Creates the nemesis of a plan, and tells it the system's versions and kinds of messages.
fn nemesis(spec: &Plan, system: Rc<dyn Cluster>) -> Nemesis {
    Nemesis::of(spec).with_versions(system.versions()).with_kinds(move |datagram| system.message_kind(datagram))
}
