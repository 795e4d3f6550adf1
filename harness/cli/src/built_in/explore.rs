//! Explores the built-in systems with the explorer, and replays a counterexample in the simulation.

mod plan;

use shakedown_checkers::Claim;
use shakedown_engine::catalogue::{JudgedRun, pair_in};
use shakedown_results::VerdictWord;
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::search::Scenario;
use shakedown_system::{ModeInfo, System, SystemInfo, SystemWithModes};
use shakedown_systems::explorer::scope::{SCOPES, Scope};
use shakedown_systems::explorer::search::{Coverage, Found};
use shakedown_systems::explorer::systems::{Searched, beginning};
use shakedown_systems::{
    BftKv, Clocks, LockService, MultiPrimary, PaxosKv, PrimaryReplica, QuorumCache, RaftKv, Sagas, TwoPhaseCommit,
};
use shakedown_workloads::Invoke;

pub use shakedown_systems::explorer::{scope, search};

/// A system that can be explored.
pub trait Explorer: Sync {
    fn system(&self) -> &SystemInfo;
    /// True if a mode can be explored: single steps can break its claims, and its nodes store what the small workload
    /// writes.
    fn explores(&self, mode: &ModeInfo) -> bool;
    /// Searches a scope, up to a number of states.
    fn explore(&self, mode: &str, defect: Option<&str>, scope: &Scope, states: usize) -> Coverage;
    /// Runs a counterexample in the simulated network, with different random timeouts, until it fails there too.
    fn replay(&self, mode: &str, defect: Option<&str>, scope: &Scope, found: &Found) -> Option<JudgedRun>;
}

struct OfFamily<F> {
    info: SystemInfo,
    explores: fn(&ModeInfo) -> bool,
    family: std::marker::PhantomData<fn() -> F>,
}

pub fn explorers() -> Vec<Box<dyn Explorer>> {
    // Sets, siblings and counters do not store the registers that the search uses.
    let holds_registers =
        |mode: &ModeInfo| mode.claims.iter().any(|claim| claim.level().is_some()) && mode.name != "crdt";
    // The mode `heuristic` does not claim that all participants decide alike.
    let is_atomic = |mode: &ModeInfo| mode.name != "heuristic";
    vec![
        explorer::<RaftKv>(|_| true),
        explorer::<PaxosKv>(|_| true),
        explorer::<BftKv>(|_| true),
        explorer::<PrimaryReplica>(|_| true),
        explorer::<QuorumCache>(holds_registers),
        explorer::<MultiPrimary>(holds_registers),
        explorer::<TwoPhaseCommit>(is_atomic),
        explorer::<Sagas>(|_| true),
        explorer::<LockService>(|_| true),
        // Wall clocks claim nothing about the order of stamps.
        explorer::<Clocks>(|mode| mode.name != "wall"),
    ]
}

fn explorer<F>(explores: fn(&ModeInfo) -> bool) -> Box<dyn Explorer>
where
    F: SystemWithModes + Searched,
    F::Workload: Send + Sync,
    <F as System>::Client: Invoke<F::Workload>,
{
    Box::new(OfFamily::<F> { info: SystemInfo::for_family::<F>(), explores, family: std::marker::PhantomData })
}

/// Number of attempts to reproduce a counterexample. Random timeouts decide which node leads and for how long.
const RUNS: u64 = 60;

impl<F> OfFamily<F>
where
    F: SystemWithModes + Searched,
{
    fn system_in(mode: &str, defect: Option<&str>) -> (F, &'static [Claim]) {
        let mode = F::MODES.iter().find(|known| known.name == mode).unwrap_or(&F::MODES[0]);
        (F::with_defect_named(mode.value, defect), mode.claims)
    }

    /// The scope with as many nodes as the mode needs.
    fn sized(&self, mode: &str, scope: &Scope) -> Scope {
        let least = self.info.mode(mode).map_or(0, |mode| mode.properties.least_nodes as u8);
        Scope { nodes: scope.nodes.max(least), ..*scope }
    }
}

impl<F> Explorer for OfFamily<F>
where
    F: SystemWithModes + Searched,
    F::Workload: Send + Sync,
    <F as System>::Client: Invoke<F::Workload>,
{
    fn system(&self) -> &SystemInfo {
        &self.info
    }

    fn explores(&self, mode: &ModeInfo) -> bool {
        (self.explores)(mode)
    }

    fn explore(&self, mode: &str, defect: Option<&str>, scope: &Scope, states: usize) -> Coverage {
        let (system, claims) = Self::system_in(mode, defect);
        system.search(claims, &self.sized(mode, scope), states)
    }

    fn replay(&self, mode: &str, defect: Option<&str>, scope: &Scope, found: &Found) -> Option<JudgedRun> {
        let (system, _) = Self::system_in(mode, defect);
        let scope = &self.sized(mode, scope);
        let pairing = pair_in::<F, F::Workload>(system.workload(), |_| true);
        let scenario = Scenario {
            defect: defect.map(str::to_owned),
            nodes: Some(scope.nodes.into()),
            clients: 2 * u32::from(scope.nodes),
            operations: Some(1),
            faults: Some(Vec::new()),
            ..Scenario::new(F::NAME, mode)
        };
        (0..RUNS).find_map(|seed| {
            let mut plan = pairing.draw(&scenario, seed).ok()?;
            plan::write_first(&system, &mut plan).ok()?;
            let first = pairing.run(plan.clone().sealed()).ok()?;
            let ended = first.execution.history.operations().next()?.completed_at()? / MILLISECOND;
            plan::write(&system, beginning(&system, scope, found.variant), found, ended, &mut plan).ok()?;
            let run = pairing.run(plan.sealed()).ok()?;
            (run.record.verdict == VerdictWord::Invalid).then_some(run)
        })
    }
}

/// The claims of a mode that the search can judge. `eventual` needs the end of a run.
pub fn judged(claims: &[Claim]) -> Vec<&'static str> {
    let levels = claims.iter().filter_map(|claim| claim.level());
    levels.filter(|level| *level != shakedown_checkers::Level::Eventual).map(|level| level.name()).collect()
}

/// All scopes that apply to a mode.
pub fn scopes(mode: &ModeInfo) -> impl Iterator<Item = &'static Scope> {
    SCOPES.iter().filter(|scope| scope.applies_to(mode))
}
