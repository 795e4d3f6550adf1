//! Runs the `setup` of a simulated node once for all seeds, in a simulation of its own. Each run unpacks the result.

use std::path::Path;
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use shakedown_simulator::plan::{Plan, Runner, SimulatedPrograms};
use shakedown_simulator::run::clients::Shared;
use shakedown_supervisor::files::Layer;
use tokio::time::timeout;

use super::archive;
use super::host::{Host, Running};
use super::keeper::protocol::Program;
use super::recipe::Recipe;
use super::simulation::{Simulation, Surroundings};
use super::testbed::Hosts;
use crate::driver::{Recorder, on_own_thread};
use crate::error::Error;

/// A setup that takes longer in simulated time probably waits for another node.
const LIMIT: Duration = Duration::from_secs(5);

/// The result of the setups of all nodes.
pub(crate) struct Outcome {
    /// For each node, an archive of its directory. `None` if it has no setup, or one that fails without the other nodes
    /// or sends them anything: that belongs into each run.
    pub archives: Vec<Option<Arc<[u8]>>>,
    /// Their changes outside those directories, which every host sees.
    pub layer: Layer,
}

/// Must precede the simulation of the run, because an overlay need not show later changes of its folder.
pub(crate) fn run_all(project: &Path, nodes: &[String], recipes: &[Recipe], date: Duration) -> Arc<Outcome> {
    type Setups = Vec<Vec<Program>>;
    static KNOWN: Mutex<Vec<(Setups, Arc<Outcome>)>> = Mutex::new(Vec::new());

    // An archive has neither the volumes of a node, nor its changes of an image.
    let is_plain = |recipe: &Recipe| recipe.service.is_none() && recipe.volumes.is_empty();
    let setup_of = |recipe: &Recipe| if is_plain(recipe) { recipe.setup.clone() } else { Vec::new() };
    let setups: Setups = recipes.iter().map(setup_of).collect();
    let mut all = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, outcome)) = all.iter().find(|(known, _)| *known == setups) {
        return Arc::clone(outcome);
    }

    let mut outcome = Outcome { archives: vec![None; nodes.len()], layer: Layer::default() };
    for (node, setup) in setups.iter().enumerate().filter(|(_, setup)| !setup.is_empty()) {
        let surroundings =
            Surroundings { layer: outcome.layer.clone(), earliest_date: date, ..Surroundings::for_setup(project) };
        if let Some((archive, layer)) = on_own_thread(|| run_alone(setup, node, nodes, surroundings).ok()) {
            outcome.archives[node] = Some(archive.into());
            outcome.layer = layer;
        }
    }

    let outcome = Arc::new(outcome);
    all.push((setups, Arc::clone(&outcome)));
    outcome
}

fn run_alone(
    setup: &[Program],
    node: usize,
    nodes: &[String],
    surroundings: Surroundings,
) -> Result<(Vec<u8>, Layer), Error> {
    let plan = Plan { runner: Runner::Programs(SimulatedPrograms::default()), ..Plan::new(0, nodes.to_vec()) };
    let recorder = Rc::new(Recorder::new(&plan, Shared::new(0, 0)));
    let simulation = Simulation::start(&plan, &recorder, surroundings)?;
    let hosts = Hosts::simulated(&plan, &simulation)?;

    let packed = hosts.testbed.block_on(async { timeout(LIMIT, run_and_pack(setup, &hosts.all[node])).await })?;
    let archive = packed.map_err(|_| Error::Program("the setup waits for other nodes".to_owned()))??;
    if simulation.has_carried_messages() {
        return Err(Error::Program("the setup needs other nodes".to_owned()));
    }
    if !recorder.findings.borrow().is_empty() || recorder.error.get().is_some() {
        return Err(Error::Program("each run must report the assertions of the setup".to_owned()));
    }
    Ok((archive, simulation.layer(node)?))
}

async fn run_and_pack(setup: &[Program], host: &Rc<dyn Host>) -> Result<Vec<u8>, Error> {
    for program in setup {
        let Running { ended, .. } = Rc::clone(host).run(program)?;
        ended.await.map_err(|how| Error::Program(how.to_string()))?;
    }

    let mut files = Vec::new();
    archive::pack(host, &setup[0].directory, "-cf", &mut files).await?;
    Ok(files)
}
