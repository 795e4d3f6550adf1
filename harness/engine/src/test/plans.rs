//! Draws the plans of a test: those of its pairing, adapted to the way in which the service is operated.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rand::RngExt;

use super::service::Service;
use crate::faults::{AnyFault, GracefulStop};
use crate::plan::spec::{FaultSpec, RunSpec};
use crate::plan::{Harsh, LASTING_MS, Moment, Plan, PlanError, invalid_at};
use crate::run::catalogue::{Pairing, Replanned};
use crate::run::runner::WARNINGS;
use crate::search::harsh::ServiceProfile;
use crate::search::stand_ins::redraw_for_server;
use crate::search::{Scenario, next_id};
use crate::simulation::chance::Seed;
use crate::simulation::scheduling::schedules::Schedules;
use crate::simulation::trace::usage::Usage;
use crate::stand_ins::Servers;

pub struct Plans<'a> {
    base: &'a dyn Pairing,
    service: &'a Service,
    schedules: Schedules,
    pub servers: Servers,
    /// `None` while the plans are those of the mild simulation.
    usage: Mutex<Option<Usage>>,
}

impl<'a> Plans<'a> {
    pub fn new(base: &'a dyn Pairing, service: &'a Service, schedules: Schedules, servers: Servers) -> Plans<'a> {
        Plans { base, service, schedules, servers, usage: Mutex::new(None) }
    }

    /// Switches to the harsh simulation. A run without faults shows what the service uses. Its seed is always the same,
    /// so that no plan depends on the range of seeds.
    pub fn make_harsh(&self, scenario: &Scenario) -> Result<Usage, PlanError> {
        let drawn = self.draw(scenario, 0)?;
        let mut calm = Plan { healed: drawn.nodes.clone(), ..drawn }.with_faults(&[]);
        calm.drop_holds();
        calm.store_harsh(&Harsh::default());

        let usage = self.run(calm)?.execution.usage;
        *self.usage() = Some(usage);
        Ok(usage)
    }

    /// Returns false if the plans were mild already.
    pub fn make_mild(&self) -> bool {
        self.usage().take().is_some()
    }

    /// Refuses the claims that only the harsh simulation judges, if the plans are mild.
    pub fn check_claims(&self) -> Result<(), PlanError> {
        let claims = &self.base.system().modes[0].claims;
        match WARNINGS.into_iter().find(|rule| claims.contains(&(*rule).into())) {
            Some(rule) if self.usage().is_none() => {
                Err(invalid_at("claim", format!("the mild simulation can't judge `{}`", rule.name)))
            }
            _ => Ok(()),
        }
    }

    fn usage(&self) -> MutexGuard<'_, Option<Usage>> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn mild_plan(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let mut plan = self.base.draw(scenario, seed)?;
        if let Some(idle) = self.service.idle {
            plan.quiet_ms = (idle.as_millis() as u64).max(1);
        }
        if let Some(recovery) = self.service.recovery {
            plan.recovery_ms = recovery.as_millis().min(LASTING_MS.into()) as u64;
        }
        self.servers.record_in(&mut plan);

        let mode = &self.base.system().modes[0];
        let mut spec = RunSpec::decode(&plan)?;
        for server in self.servers.names() {
            redraw_for_server(&mut spec, server, scenario, mode, self.base.has_open_load());
        }
        if let Some(grace) = self.service.grace {
            add_graceful_stop(&mut spec, &mode.stand_ins, grace);
        }

        let faults = spec.faults;
        Ok(plan.with_faults(&faults))
    }
}

impl Replanned for Plans<'_> {
    fn base(&self) -> &dyn Pairing {
        self.base
    }

    fn plan(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let Some(usage) = *self.usage() else { return self.mild_plan(scenario, seed) };

        let service = ServiceProfile {
            scenario,
            mode: &self.base.system().modes[0],
            servers: self.servers.names().collect(),
            has_open_load: self.base.has_open_load(),
            has_invariants: self.service.has_invariants,
            usage,
            schedules: self.schedules,
            recovery: self.service.recovery,
        };
        let plan = self.mild_plan(&service.scenario_of(seed), seed)?;
        service.harsh_plan(Plan { name: self.base.run_name(scenario, &seed.to_string()), ..plan })
    }
}

fn add_graceful_stop(spec: &mut RunSpec, stand_ins: &[String], grace: Duration) {
    let fault = AnyFault::GracefulStop(GracefulStop { nodes: spec.own_nodes(stand_ins).to_vec() });
    let fault_seed = Seed(spec.seed).below("sigterm");

    // The clients are busy then, and an open load admits faults.
    let at_ms = fault_seed.stream("when").random_range(spec.stop_ms / 4..=spec.stop_ms / 3);
    let lasts_ms = (grace.as_millis() as u64).clamp(1, spec.stop_ms.max(1));

    spec.faults.push(FaultSpec::new(next_id(&spec.faults), fault_seed.0, Moment::At { at_ms }, lasts_ms, fault));
}
