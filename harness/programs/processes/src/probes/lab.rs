//! Runs scripts on one system. A script always gives the same outcome, so none runs twice.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use shakedown_simulator::plan::{ClientPlan, Plan, Probe, Runner, SimulatedPrograms};

use super::script::{Outcome, Script};
use super::suite::Suite;
use crate::cluster;
use crate::definition::Definition;
use crate::verdict::Ran;

/// The [steps](shakedown_supervisor::Supervisor::steps) that stand for a second of CPU time.
pub(crate) const STEPS_PER_SECOND: u64 = 10_000;
/// The recording of the tests ends after this many. A plan must find its request under any budget, so this is fixed.
const MAX_RECORDING_STEPS: u64 = 15 * STEPS_PER_SECOND;
/// Many servers choose their number of workers by that of the CPUs, and one worker has no races.
const CPUS: u8 = 2;

/// The outcomes so far, by the hash of a plan without its probe. A command reads its system again to shrink a failure.
static KNOWN: LazyLock<Mutex<Outcomes>> = LazyLock::new(Mutex::default);

type Outcomes = HashMap<(String, Script), Arc<Outcome>>;

fn known() -> MutexGuard<'static, Outcomes> {
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) struct Lab<'a> {
    pub definition: &'a Definition,
    /// It has no probe.
    pub plan: Plan,
}

impl<'a> Lab<'a> {
    /// The system of a seed's plan, without its load, its faults and its chances.
    pub(crate) fn for_seed(definition: &'a Definition, drawn: &Plan) -> Lab<'a> {
        let plan = Plan {
            name: drawn.name.clone(),
            system: drawn.system.clone(),
            workload: drawn.workload.clone(),
            runner: Runner::Programs(SimulatedPrograms { cpus: Some(CPUS), ..SimulatedPrograms::default() }),
            latency_ms: [1, 1],
            sync_ms: [1, 1],
            stop_ms: drawn.recovery_ms,
            recovery_ms: drawn.recovery_ms,
            quiet_ms: drawn.quiet_ms,
            clients: vec![ClientPlan::IDLE; 2],
            ..Plan::new(drawn.seed, drawn.nodes.clone())
        };
        Lab { definition, plan }
    }

    pub(crate) fn for_probe(definition: &'a Definition, plan: &Plan) -> Lab<'a> {
        let mut plan = plan.clone();
        plan.edit_programs(|programs| programs.probe = None);
        Lab { definition, plan }
    }

    /// The same system with other random numbers. The seed keeps its parity, by which a run chooses its installation.
    pub(crate) fn reseeded(&self) -> Lab<'a> {
        Lab { plan: Plan { seed: self.plan.seed ^ 2, ..self.plan.clone() }, ..*self }
    }

    pub(crate) fn plan_with(&self, probe: Probe) -> Plan {
        let kind = probe.kind();
        let mut plan = self.plan.clone();
        plan.edit_programs(|programs| programs.probe = Some(Box::new(probe)));

        plan.name = format!("{}-{kind}-{:.4}", plan.name, plan.content_hash());
        plan.sealed()
    }

    /// The time that background work gets before a confirmation reads.
    pub(crate) fn convergence(&self) -> Duration {
        Duration::from_millis(self.definition.converge_ms.unwrap_or(crate::time::of_plan(&self.plan).convergence_ms()))
    }

    pub(crate) fn record(&self) -> Arc<Outcome> {
        self.outcome(&Suite::default(), Script::Record { max_steps: MAX_RECORDING_STEPS })
    }

    pub(crate) fn outcome(&self, suite: &Suite, script: Script) -> Arc<Outcome> {
        let key = (Plan { name: String::new(), ..self.plan.clone() }.content_hash(), script);
        if let Some(outcome) = known().get(&key) {
            return Arc::clone(outcome);
        }

        let outcome = Arc::new(self.run(suite, &key.1, None).0);
        known().insert(key, Arc::clone(&outcome));
        outcome
    }

    /// Runs a script in any case, and also returns its recording.
    pub(crate) fn run(
        &self,
        suite: &Suite,
        script: &Script,
        stop: Option<cluster::simulation::Stop>,
    ) -> (Outcome, Ran) {
        cluster::follow_script(self.definition, &self.plan, suite, script, stop)
    }
}
