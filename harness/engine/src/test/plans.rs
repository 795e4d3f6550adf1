//! Draws the plans of a test: those of its pairing for the profile of the service.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{Harsh, Plan, PlanError, Runner, invalid_at};
use shakedown_simulator::run::clients::repeatable_functions;
use shakedown_simulator::run::runner::{Execution, WARNINGS};
use shakedown_simulator::search::{Profile, Scenario};
use shakedown_simulator::simulation::scheduling::schedules::Schedules;
use shakedown_simulator::simulation::trace::usage::Usage;
use shakedown_simulator::stand_ins::Servers;

use super::service::Service;
use crate::catalogue::{Adapter, Pairing};

pub(crate) struct Plans<'a> {
    base: &'a dyn Pairing,
    service: &'a Service,
    schedules: Schedules,
    pub servers: Servers,
    /// `None` while the plans are those of the mild simulation.
    usage: Mutex<Option<Usage>>,
    /// The functions whose operations may be repeated.
    repeatable: OnceLock<Vec<String>>,
}

impl<'a> Plans<'a> {
    pub(crate) fn new(
        base: &'a dyn Pairing,
        service: &'a Service,
        schedules: Schedules,
        servers: Servers,
    ) -> Plans<'a> {
        Plans { base, service, schedules, servers, usage: Mutex::new(None), repeatable: OnceLock::new() }
    }

    /// Switches to the harsh simulation. A run without faults shows what the service uses. Its seed is always the same,
    /// so that no plan depends on the range of seeds.
    pub(crate) fn make_harsh(&self, scenario: &Scenario) -> Result<Usage, PlanError> {
        let mut calm = self.plan(scenario, 0, &Profile::default())?;
        calm.remove_all_faults();
        calm.remove_holds();
        calm.runner = Runner::Harsh(Harsh { details: calm.details(), ..Harsh::default() });

        let Execution { usage, history, .. } = self.run(calm)?.execution;
        if self.service.may_repeat {
            _ = self.repeatable.set(repeatable_functions(&history, scenario.clients));
        }
        *self.usage() = Some(usage);
        Ok(usage)
    }

    pub(crate) fn is_harsh(&self) -> bool {
        self.usage().is_some()
    }

    /// Returns false if the plans were mild already.
    pub(crate) fn make_mild(&self) -> bool {
        self.usage().take().is_some()
    }

    /// Refuses the claims that only the harsh simulation judges, if the plans are mild.
    pub(crate) fn check_claims(&self) -> Result<(), PlanError> {
        let claims = &self.base.system().modes[0].claims;
        match WARNINGS.into_iter().find(|rule| claims.contains(&(*rule).into())) {
            Some(rule) if !self.is_harsh() => {
                Err(invalid_at("claim", format!("the mild simulation can't judge `{}`", rule.name)))
            }
            _ => Ok(()),
        }
    }

    fn usage(&self) -> MutexGuard<'_, Option<Usage>> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Adapter for Plans<'_> {
    fn base(&self) -> &dyn Pairing {
        self.base
    }

    fn allows_kind(&self, kind: Kind) -> bool {
        self.service.kinds.as_ref().is_none_or(|kinds| kinds.contains(&kind.name()))
    }

    fn plan(&self, scenario: &Scenario, seed: u64, _: &Profile) -> Result<Plan, PlanError> {
        let profile = Profile {
            regions: None,
            servers: self.servers.builds(),
            idle: self.service.idle,
            recovery: self.service.recovery,
            reread_after: self.service.reread_after,
            grace: self.service.grace,
            has_invariants: self.service.has_invariants,
            has_fixed_addresses: self.service.has_fixed_addresses,
            fails_accepts: self.service.fails_accepts,
            sync_may_lose_name: self.service.sync_may_lose_name,
            repeatable: self.repeatable.get().cloned().unwrap_or_default(),
            schedules: self.schedules,
            usage: *self.usage(),
            ..Profile::default()
        };
        self.base.draft(scenario, seed, &profile)
    }
}
