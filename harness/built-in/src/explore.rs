//! Tries every order of events in a small cluster, up to a bound: `shakedown explore`.
//!
//! ```text
//!   Explored (a system as pure steps) ──► world    a cluster with its messages and clients; one move at a time
//!                                           │
//!                                         moves    the next events that are worth trying
//!                                         search   breadth-first by disturbances; merges states by a 128-bit hash;
//!                                           │      judges each distinct history whenever a client gets an answer
//!                                         scope    combinations of disturbances that can be searched completely
//!
//!   story, plan   a counterexample in words, and as a plan
//! ```
//!
//! Random runs repeat the frequent orders. A violation that needs three events in an exact order is found here, or
//! excluded up to the bound. The search does not use turmoil, and these rules keep it small:
//!
//! - A message that is not delayed takes no time. A delayed message arrives at any later moment or never, so loss and
//!   delay are one case.
//! - A crash during a step is a crash before it, or after it with its messages lost.
//! - The first client of a node may do anything, a later one only reads, and the last operation is a read.
//! - Only one node loses its disk, though it may do so repeatedly.
//! - Claims about the end of a run, such as `eventual`, are not judged.

mod course;
mod moves;
mod past;
mod plan;
pub mod scope;
pub mod search;
mod story;
pub mod world;

use shakedown_checkers::Claim;
use shakedown_engine::run::catalogue::{JudgedRun, pair_in};
use shakedown_engine::run::runner::MILLISECOND;
use shakedown_engine::search::Scenario;
use shakedown_results::VerdictWord;
use shakedown_system::explored::Explored;
use shakedown_system::{ModeInfo, System, SystemInfo, SystemWithModes};
use shakedown_systems::{
    BftKv, Clocks, LockService, MultiPrimary, PaxosKv, PrimaryReplica, QuorumCache, RaftKv, Sagas, TwoPhaseCommit,
};
use shakedown_workloads::Invoke;

use scope::{SCOPES, Scope, Variant};
use search::{Coverage, Found, Judges, await_first_commit, begun, falling_behind, search, warm_up};
use world::{Move, World};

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
    F: SystemWithModes + Explored,
    F::Workload: Send + Sync,
    <F as System>::Client: Invoke<F::Workload>,
{
    Box::new(OfFamily::<F> { info: SystemInfo::of_family::<F>(), explores, family: std::marker::PhantomData })
}

/// Number of attempts to reproduce a counterexample. Random timeouts decide which node leads and for how long.
const RUNS: u64 = 60;

impl<F> OfFamily<F>
where
    F: SystemWithModes + Explored,
{
    fn system_in(mode: &str, defect: Option<&str>) -> (F, &'static [Claim]) {
        let mode = F::MODES.iter().find(|known| known.name == mode).unwrap_or(&F::MODES[0]);
        (F::with_defect_named(mode.value, defect), mode.claims)
    }

    /// The scope with as many nodes as the mode needs.
    fn sized(&self, mode: &str, scope: &Scope) -> Scope {
        let least = self.info.mode(mode).map_or(0, |mode| mode.least_nodes as u8);
        Scope { nodes: scope.nodes.max(least), ..*scope }
    }

    fn beginning(system: &F, scope: &Scope, Variant { seed, slow, .. }: Variant) -> World<F> {
        let mut world = World::new(system, scope.nodes, 2 * scope.nodes, seed);
        if scope.bounds.has_absent_node {
            world.make(system, Move::Isolate(scope.nodes - 1));
            await_first_commit(system, &mut world);
        } else {
            warm_up(system, &mut world);
        }

        let mut world = begun(system, world, 1);
        if let Some((slow, bound)) = slow {
            world.drift(slow, bound);
        }
        world
    }
}

impl<F> Explorer for OfFamily<F>
where
    F: SystemWithModes + Explored,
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
        let scope = &self.sized(mode, scope);
        let mut judges = Judges::new(&system.workload(), claims);
        let mut all = Coverage { is_complete: true, ..Coverage::default() };
        for variant in scope.variants(system.properties().drift_bound) {
            let world = Self::beginning(&system, scope, variant);
            let left = states.saturating_sub(all.worlds);
            let prelude = variant.lagging.map(|node| falling_behind(&system, world.clone(), node)).unwrap_or_default();
            let mut one =
                search(&system, (&world, &prelude), scope.bounds, &mut judges, (scope.nodes, scope.clients), left);
            if let Some(found) = &mut one.found {
                found.variant = variant;
            }
            let is_over = one.found.is_some() || !one.is_complete;
            all.add(one);
            if is_over {
                break;
            }
        }
        all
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
            plan::write(&system, Self::beginning(&system, scope, found.variant), found, ended, &mut plan).ok()?;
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
