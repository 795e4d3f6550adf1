//! Runs the `setup` of a simulated node once for all seeds, in a simulation of its own. Each run unpacks the result.

use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use shakedown_engine::plan::spec::{EngineSpec, Harsh, RunSpec};
use shakedown_engine::run::clients::Shared;
use tokio::time::timeout;

use super::addresses::{Hosts, simulated_addresses, simulated_circumstances};
use super::archive;
use super::host::{Host, Running};
use super::keeper::protocol::Program;
use super::recipe::Recipe;
use super::simulation::Simulation;
use crate::definition::Definition;
use crate::driver::{Error, Recorder, on_own_thread};

/// A setup that takes longer in simulated time probably waits for another node.
const LIMIT: Duration = Duration::from_secs(5);

struct Known {
    setup: Vec<Program>,
    files: Option<Arc<[u8]>>,
}

/// Must precede the simulation of the run, because an overlay need not show later changes of its folder.
pub fn run_all(definition: &Definition, spec: &RunSpec) -> Result<(), String> {
    let nodes = &simulated_addresses(spec)[..spec.nodes.len()];
    for (node, recipe) in Recipe::of_all(definition, &spec.mode, nodes, &simulated_circumstances())?.iter().enumerate()
    {
        files_after(&recipe.setup, node, &spec.nodes);
    }
    Ok(())
}

/// An archive of the node's directory after its setup. Returns `None` if the setup fails without the other nodes, or
/// sends them anything: it then belongs into each run.
pub fn files_after(setup: &[Program], node: usize, nodes: &[String]) -> Option<Arc<[u8]>> {
    static KNOWN: Mutex<Vec<Known>> = Mutex::new(Vec::new());

    if setup.is_empty() {
        return None;
    }

    let mut all = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = all.iter().find(|known| known.setup == setup) {
        return known.files.clone();
    }

    let files = on_own_thread(|| run_alone(setup, node, nodes).ok());
    all.push(Known { setup: setup.to_vec(), files: files.clone() });
    files
}

/// No directory is protected, so that the setup can build programs and fill caches.
fn run_alone(setup: &[Program], node: usize, nodes: &[String]) -> Result<Arc<[u8]>, Error> {
    let spec = RunSpec { engine: EngineSpec::Harsh(Harsh::default()), ..RunSpec::new(0, nodes.to_vec()) };
    let recorder = Rc::new(Recorder::new(&spec, Shared::new(0, 0)));
    let simulation = Simulation::start(&spec, &recorder, Vec::new())?;
    let hosts = Hosts::simulated(&spec, &simulation)?;

    let files = simulation.block_on(async { timeout(LIMIT, run_and_pack(setup, &hosts.all[node])).await })???;
    if simulation.has_carried_messages() {
        return Err("the setup needs other nodes".into());
    }
    if !recorder.findings.borrow().is_empty() || recorder.error.get().is_some() {
        return Err("each run must report the assertions of the setup".into());
    }
    Ok(files.into())
}

async fn run_and_pack(setup: &[Program], host: &Rc<dyn Host>) -> Result<Vec<u8>, Error> {
    for program in setup {
        let Running { ended, .. } = Rc::clone(host).run(program)?;
        ended.await?;
    }

    let mut files = Vec::new();
    archive::pack(host, &setup[0].directory, "-cf", &mut files).await?;
    Ok(files)
}
