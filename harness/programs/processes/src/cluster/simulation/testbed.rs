//! Starts the hosts of a run in simulated time. The simulation itself is their [`Testbed`].

use std::any::Any;
use std::rc::Rc;
use std::sync::Arc;
use std::task::Wake;
use std::{fs, io};

use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::nemesis::Action;
use shakedown_simulator::run::runner::SystemCalls;
use shakedown_supervisor::Journal;
use shakedown_supervisor::containers::Container;
use shakedown_system::Local;
use tokio::sync::mpsc;

use super::{Containers, Simulation, Surroundings, directory, file_uses, gaps};
use crate::cluster::addresses::{simulated_addresses, simulated_circumstances};
use crate::cluster::evidence::TextFile;
use crate::cluster::recipe::Recipe;
use crate::cluster::testbed::{Hosts, NodeRun, PlainHost, PlainHosts, ServerRun, Testbed};
use crate::cluster::{certificates, docker, setups};
use crate::error::Error;
use crate::probes::wire::Wire;
use crate::verdict::{Observations, Ran};

/// The number of files that a record names as out of reach.
const MAX_NAMED: usize = 8;

pub(crate) fn start_hosts(run: ServerRun<'_>) -> Result<Hosts, Error> {
    Ok(Hosts::simulated(run.plan, &start_for_servers(run, None)?)?)
}

pub(crate) fn start_for_servers(run: ServerRun<'_>, wire: Option<Wire>) -> Result<Rc<Simulation>, Error> {
    let ServerRun { definition, plan, recorder, stop, .. } = run;
    let nodes = &simulated_addresses(plan)[..plan.nodes.len()];
    let recipes = Recipe::for_nodes(definition, &plan.system.mode, nodes, &simulated_circumstances(plan))?;
    let earliest_date = certificates::valid_from(&definition.here, &recipes);
    let setups = setups::run_all(&definition.here, &plan.nodes, &recipes, earliest_date);

    let kept = definition.kept_folders();
    for folder in &kept {
        fs::create_dir_all(folder)
            .map_err(|source| Error::Step { step: format!("{} in `keep_folders`", folder.display()), source })?;
    }

    let surroundings = Surroundings {
        containers: Containers::new(plan, &recipes, &definition.here.canonicalize()?),
        kept,
        layer: setups.layer.clone(),
        files_of_setups: setups.archives.clone(),
        earliest_date,
        wire,
        ..Surroundings::for_run(&definition.here, stop)
    };
    let simulation = Simulation::start(plan, recorder, surroundings)?;
    if definition.sync_keeps_name == Some(true) {
        simulation.let_syncs_keep_names();
    }
    Ok(simulation)
}

pub(crate) fn start_plain_hosts(NodeRun { project, plan, recorder, stop }: NodeRun<'_>) -> Result<PlainHosts, Error> {
    let simulation = Simulation::start(plan, recorder, Surroundings::for_run(project, stop))?;

    let mut all = Vec::new();
    for (position, name) in plan.nodes.iter().enumerate() {
        all.push(PlainHost { host: simulation.host(position), directory: directory().join(name) });
    }
    Ok(PlainHosts { all, testbed: simulation })
}

impl Hosts {
    pub(crate) fn simulated(plan: &Plan, simulation: &Rc<Simulation>) -> io::Result<Hosts> {
        let addresses = simulated_addresses(plan);
        let circumstances = simulated_circumstances(plan);
        simulation.write_file(&circumstances.password_file, &circumstances.password).map_err(io::Error::other)?;

        let all = (0..addresses.len()).map(|at| simulation.host(at)).collect();
        Ok(Hosts { addresses, circumstances, all, testbed: Rc::<Simulation>::clone(simulation) })
    }
}

impl Testbed for Simulation {
    fn run(&self, main: Local<'_, ()>) -> io::Result<()> {
        self.recorder.simulate(main, || self.step())
    }

    fn prepare(&self, _: &Plan, recipes: &mut [Recipe]) -> Result<(), Error> {
        for (recipe, files) in recipes.iter_mut().zip(&self.files_of_setups) {
            recipe.files_of_setup.clone_from(files);
        }
        Ok(())
    }

    fn perform(&self, action: Action) -> Option<Action> {
        if let Action::MoveClock { node, .. } = action {
            self.slots[node].signal.wake_by_ref();
        }
        self.hosts.borrow_mut().perform(action, &mut self.recorder.nemesis.borrow_mut())
    }

    fn take_docker_requests(&self) -> Option<mpsc::UnboundedReceiver<docker::Request>> {
        self.docker.as_ref()?.borrow_mut().receiver.take()
    }

    /// Copies the files of each kept directory into a new folder of the real one.
    fn keep_folders<'a>(&'a self, run: &'a str, shut_down: Local<'a, ()>) -> Local<'a, Result<(), Error>> {
        Box::pin(async move {
            shut_down.await;
            if !self.has_failed.get() {
                self.supervisor.borrow_mut().keep(run)?;
            }
            Ok(())
        })
    }

    fn advise_real_time(&self, beginning: &str) -> String {
        let is_possible = self.containers.all.iter().all(Container::is_plain);
        if is_possible { format!(". {beginning} --simulate=false") } else { String::new() }
    }

    fn has_failed(&self) -> bool {
        self.has_failed.get()
    }

    /// Adds the messages, the system calls and a description of the environment to the recording of the run.
    fn record_in(&self, ran: &mut Ran) -> Vec<TextFile> {
        let journal = self.supervisor.borrow_mut().journal();
        let mut description = self.environment.borrow().describe(journal.executables(), &self.containers);
        if let Some(date) = self.moved_date {
            description += &format!("a certificate has moved the start to {} s after 1970\n", date.as_secs());
        }
        let gaps: String =
            self.slots.iter().map(|slot| String::from_iter(slot.gaps.borrow().lines(&slot.name))).collect();

        for file in self.disks.borrow().out_of_reach(&self.containers.built).iter().take(MAX_NAMED) {
            ran.facts.out_of_reach.insert(self.recorder.secrets.mask(&file.to_string_lossy()).to_string());
        }

        let environment = xxhash_rust::xxh3::xxh3_64(description.as_bytes()) as u32;
        let wiretap = self.hosts.borrow_mut().finish(&mut ran.execution);
        ran.execution.programs.steps = self.steps();
        ran.execution.programs.steps_since_start = self.recorder.steps_of_load.get();
        ran.execution.programs.has_reached_limit = self.has_reached_limit.get();
        ran.execution.programs.switches = self.switches.take();
        let files = file_uses::describe_all(self.files.take(), &self.recorder.secrets);
        ran.observations = Some(Observations { environment, wiretap, files });
        ran.execution.system_calls = Some(Arc::new(Calls(journal)));

        vec![TextFile { name: "environment.txt", text: description }, TextFile { name: gaps::FILE, text: gaps }]
    }
}

#[derive(Debug)]
struct Calls(Journal);

impl SystemCalls for Calls {
    fn first_difference(&self, other: &dyn Any) -> Option<String> {
        let Calls(other) = other.downcast_ref()?;
        self.0.first_difference(other)
    }

    fn are_beginning_of(&self, other: &dyn Any) -> bool {
        other.downcast_ref().is_some_and(|Calls(other)| self.0.is_beginning_of(other))
    }
}
