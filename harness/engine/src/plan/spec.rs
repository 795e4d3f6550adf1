//! The typed form of a plan, which runners and the judge work with.
//!
//! [`Plan`] is released and cannot gain a field, so later settings hide in its `parameters`. A run decodes them once,
//! here, and a key that is unknown or malformed is an error.

mod fault;
mod origin;
mod support;
mod waits;

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::faults::{HALVES, Need};
use crate::plan::{
    Branch, ClientPlan, Deployment, EqualTerms, Harsh, Plan, PlanError, SearchSetting, ServerBuild, Setting,
    Simulation, Slowdown,
};

pub use fault::FaultSpec;
pub use origin::Origin;
pub use waits::Waits;

/// Everything that a run depends on. [`Plan`] describes the fields of the same names.
#[non_exhaustive]
pub struct RunSpec<'p> {
    pub name: &'p str,
    pub system: &'p str,
    pub mode: &'p str,
    pub defect: Option<&'p str>,
    pub workload: &'p str,
    pub workload_parameters: Cow<'p, Json>,
    pub seed: u64,

    pub nodes: &'p [String],
    pub healed: &'p [String],
    pub clients: &'p [ClientPlan],
    pub faults: Vec<FaultSpec>,

    pub latency_ms: [u64; 2],
    pub branch: Option<Branch>,
    pub sync_ms: [u64; 2],
    pub stop_ms: u64,
    pub recovery_ms: u64,
    pub quiet_ms: u64,
    /// False for stored plans whose simulated runs begin their ending with the probes.
    pub reads_first: bool,
    /// The clients that probe the recovery of a simulated run.
    pub(crate) probes: Vec<u32>,

    pub deployment: Deployment,
    /// Present in a comparison.
    pub terms: Option<EqualTerms>,
    pub simulation: Simulation,
    /// `None` in the mild simulation.
    pub(crate) harsh: Option<Harsh>,
    pub(crate) search: SearchSetting,
    /// The builds of the real servers inside the simulation, by node.
    pub servers: BTreeMap<String, ServerBuild>,
    /// The system file, if the nodes are real processes.
    pub origin: Option<Origin>,
    /// `None` if the timetable is fixed.
    pub waits: Option<Waits>,

    stored: &'p Plan,
}

impl<'p> RunSpec<'p> {
    /// Decodes a plan, and checks the values that do not depend on the system.
    ///
    /// # Errors
    /// The first invalid value, with its position.
    pub fn of(plan: &'p Plan) -> Result<RunSpec<'p>, PlanError> {
        plan.validate_fields()?;
        let spec = RunSpec::decode(plan)?;

        spec.deployment.validate(spec.nodes)?;
        plan.validate_faults(&spec.faults)?;
        spec.search.validate()?;
        spec.terms.iter().try_for_each(EqualTerms::validate)?;
        if let Some(harsh) = &spec.harsh {
            harsh.validate(spec.nodes)?;
        }
        if spec.waits.is_some() && spec.origin.is_none() {
            return Err(Setting::Waits.invalid("failover_ms", "only the runs of a system file can wait".to_owned()));
        }
        Ok(spec)
    }

    /// Like [`RunSpec::of`], but accepts values outside their limits.
    pub fn decode(plan: &'p Plan) -> Result<RunSpec<'p>, PlanError> {
        plan.check_keys()?;

        Ok(RunSpec {
            name: &plan.name,
            system: &plan.system,
            mode: &plan.mode,
            defect: plan.defect.as_deref(),
            workload: &plan.workload,
            workload_parameters: plan.workload_parameters(),
            seed: plan.seed,
            nodes: &plan.nodes,
            healed: &plan.healed,
            clients: &plan.clients,
            faults: plan.fault_specs()?,
            latency_ms: plan.latency_ms,
            branch: plan.branch,
            sync_ms: plan.sync_ms,
            stop_ms: plan.stop_ms,
            recovery_ms: plan.recovery_ms,
            quiet_ms: plan.quiet_ms,
            reads_first: plan.reads_first()?,
            probes: plan.probes(),
            deployment: plan.setting(Setting::Deployment)?.unwrap_or_default(),
            terms: plan.setting(Setting::Terms)?,
            simulation: plan.setting(Setting::Simulation)?.unwrap_or_default(),
            harsh: plan.setting(Setting::Harsh)?,
            search: plan.setting(Setting::Search)?.unwrap_or_default(),
            servers: plan.setting(Setting::Servers)?.unwrap_or_default(),
            origin: plan.setting(Setting::Processes)?,
            waits: plan.setting(Setting::Waits)?,
            stored: plan,
        })
    }

    pub(crate) fn slowdown(&self) -> Slowdown {
        self.terms.map_or(Slowdown::by(self.deployment.timeout_factor), |terms| terms.slowdown())
    }

    /// See [`Plan::content_hash`].
    pub fn content_hash(&self) -> String {
        self.stored.content_hash()
    }

    /// The name of the run, given the hash of the plan's content.
    pub(crate) fn run_name(&self, hash: &str) -> String {
        self.stored.name_with(hash)
    }

    /// See [`Plan::operations_of`].
    pub fn operations_of<O: DeserializeOwned>(&self) -> Result<Vec<Vec<(u64, O)>>, PlanError> {
        self.stored.operations_of()
    }

    /// The nodes of the system itself, which are listed before its stand-ins.
    pub(crate) fn own_nodes(&self, stand_ins: &[String]) -> &'p [String] {
        self.nodes.split(|node| stand_ins.contains(node)).next().unwrap_or_default()
    }

    /// True if a fault names one half of the clients, so that each half needs its own host.
    pub fn clients_are_apart(&self) -> bool {
        self.faults.iter().flat_map(FaultSpec::names).any(|name| HALVES.contains(&name.as_str()))
    }

    pub fn has_fault_that_needs(&self, need: Need) -> bool {
        self.faults.iter().any(|fault| fault.kind().needs(need))
    }
}

#[cfg(test)]
mod tests;
