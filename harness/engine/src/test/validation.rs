//! Checks the settings of a test before any run, and names what is wrong with them.

use shakedown_checkers::{Claim, Level, Rule};
use shakedown_simulator::faults::{Injector, Kind};
use shakedown_simulator::plan::{PlanError, Regions, invalid_at, offered, refusal};
use shakedown_simulator::run::judge::judged_claims;
use shakedown_simulator::search::Rollout;
use shakedown_system::{FaultName, System, SystemInfo};
use shakedown_workloads::{Check, OpenLoad, Workload};

use super::Test;

impl<S: System, W: Workload> Test<S, W> {
    /// Checks that reports can tell the test's own rules apart, and that a process can have its variables.
    pub(super) fn validate_names(&self) -> Result<(), PlanError> {
        let rules: Vec<Rule> = [self.workload.rules(), self.workload.goals(), self.service.rules()].concat();
        if let Some((_, rule)) =
            rules.iter().enumerate().find(|(at, rule)| rule.name.is_empty() || rules[..*at].contains(rule))
        {
            return Err(invalid_at(
                "rules",
                format!("each rule needs words of its own, but {:?} is empty or repeats another", rule.summary),
            ));
        }
        if let Some(name) = self.system.excludes().iter().find(|name| FaultName::named(name).is_none()) {
            let known = Kind::names(&Kind::supported_by(Injector::Simulation));
            return Err(invalid_at(
                "excludes",
                format!("no fault {name:?} can be excluded; {}", offered(name, &known)),
            ));
        }

        let mut names = self.service.supervisor.variables.iter().map(|(name, _)| name);
        match names.find(|name| name.is_empty() || name.contains(['=', '\0'])) {
            Some(name) => Err(invalid_at("env", format!("{name:?} is not the name of a variable"))),
            None if self.service.allowed.iter().any(String::is_empty) => {
                Err(invalid_at("allow", "an empty text would allow every refusal".to_owned()))
            }
            None => Ok(()),
        }
    }

    /// Checks that the workload can judge the claims, and that a simulation can carry its load.
    pub(super) fn validate_workload(&self) -> Result<(), PlanError> {
        let inside: Vec<Claim> = self.system.invariants().iter().filter_map(|invariant| invariant.claim()).collect();
        let mut checks = self.workload.checks();
        checks.extend(self.workload.checks_on_request());
        let judged = judged_claims(&self.claims, &checks, &inside);
        if let Some(unjudged) = self.claims.iter().find(|claim| !judged.contains(claim)) {
            return Err(invalid_at("claim", cannot_judge(self.workload.name(), *unjudged, &checks)));
        }

        match self.workload.open_load() {
            Some(OpenLoad { rate }) if !(1..=OpenLoad::MAX_RATE).contains(&rate) => {
                let most = OpenLoad::MAX_RATE;
                let problem = format!("the rate is {rate}, but a simulation carries 1 to {most} requests per second");
                Err(invalid_at("workload", problem))
            }
            _ => Ok(()),
        }
    }

    /// Returns the strategy for changing the version, if there are two.
    pub(super) fn validate_versions(&self) -> Result<Option<Rollout>, PlanError> {
        match (self.versions.as_ref().map(Vec::len), self.rollout) {
            (None, None) => Ok(None),
            (None, Some(_)) => {
                let problem = "the nodes have one version; add .versions([old, new])".to_owned();
                Err(invalid_at("rollout", problem))
            }
            (Some(2), rollout) => Ok(Some(rollout.unwrap_or(Rollout::Any))),
            (Some(found), _) => {
                let problem = format!("expected two, the old one and the new one, but found {found}");
                Err(invalid_at("versions", problem))
            }
        }
    }
}

/// Checks the regions, and that they agree with the number of nodes.
pub(crate) fn number_of_nodes(nodes: Option<u32>, regions: Option<&Regions>) -> Result<u32, PlanError> {
    regions.map_or(Ok(()), Regions::check).map_err(|problem| invalid_at("regions", problem.to_string()))?;
    match (nodes, regions.map(|regions| regions.nodes() as u32)) {
        (Some(nodes), Some(placed)) if nodes != placed => {
            Err(invalid_at("nodes", format!("found {nodes}, but the regions have {placed}; remove .nodes({nodes})")))
        }
        (Some(0), None) => Err(invalid_at("nodes", "expected at least one".to_owned())),
        (nodes, placed) => Ok(nodes.or(placed).unwrap_or(3)),
    }
}

pub(crate) fn known_kinds(names: &[String]) -> Result<Vec<&'static str>, PlanError> {
    names.iter().map(|name| known_kind(name).map_err(|problem| invalid_at("faults", problem))).collect()
}

fn known_kind(name: &str) -> Result<&'static str, String> {
    match Kind::named(name) {
        None => Err(format!(
            "there is no fault {name:?}; {}",
            offered(name, &Kind::names(&Kind::supported_by(Injector::Simulation)))
        )),
        Some(Kind::GracefulStop) => Err(format!("{name} needs a grace period: use .graceful_stop(…)")),
        Some(kind) if !kind.runs_in(Injector::Simulation) => Err(format!("the simulation does not support {name}")),
        Some(kind) => Ok(kind.name()),
    }
}

/// Checks that the system supports the faults and the strategy for changing its version.
pub(crate) fn validate_for(system: &SystemInfo, faults: &[&str], rollout: Option<Rollout>) -> Result<(), PlanError> {
    let mode = &system.modes[0];
    if let Some(problem) = faults.iter().find_map(|kind| refusal(kind, system, mode)) {
        return Err(invalid_at("faults", problem));
    }
    match rollout.and_then(|rollout| rollout.refusal(&system.name, mode)) {
        Some(problem) => {
            let problem = format!("{problem}; implement `System::operate`, and name it in `Properties::operator`");
            Err(invalid_at("rollout", problem))
        }
        None => Ok(()),
    }
}

/// Names a claim that nothing in the test can judge, and those that the workload does judge.
fn cannot_judge(workload: &str, claim: Claim, checks: &[Check]) -> String {
    let judges = |claim: &Claim| judged_claims(&[*claim], checks, &[]).contains(claim);
    let levels = Level::ALL.iter().map(|level| Claim::Level(*level)).filter(judges);
    let rules = checks.iter().filter_map(|check| match check {
        Check::Claim { claim: rule @ Claim::Rule(_), .. } => Some(*rule),
        _ => None,
    });
    let known: Vec<&str> = levels.chain(rules).map(|claim| claim.name()).collect();
    format!("the workload `{workload}` can't judge `{}`; it judges {}", claim.name(), known.join(", "))
}
