//! Searches all variants of a scope, for each built-in system.

use shakedown_checkers::Claim;
use shakedown_system::System;
use shakedown_system::explored::Explored;

use crate::explorer::scope::{Scope, Variant};
use crate::explorer::search::{Coverage, Judges, await_first_commit, begun, falling_behind, search, warm_up};
use crate::explorer::world::{Move, World};

/// A system whose search is compiled in this package. A generic function would get the optimisation of its caller.
pub trait Searched: Explored {
    /// Searches a scope, up to a number of states.
    fn search(&self, claims: &[Claim], scope: &Scope, states: usize) -> Coverage;
}

macro_rules! searched {
    ($($system:ident),*) => {$(
        impl Searched for crate::$system {
            fn search(&self, claims: &[Claim], scope: &Scope, states: usize) -> Coverage {
                search_variants(self, claims, scope, states)
            }
        }
    )*};
}

searched!(
    BftKv,
    Clocks,
    LockService,
    MultiPrimary,
    PaxosKv,
    PrimaryReplica,
    QuorumCache,
    RaftKv,
    Sagas,
    TwoPhaseCommit
);

fn search_variants<F: System + Explored>(system: &F, claims: &[Claim], scope: &Scope, states: usize) -> Coverage {
    let mut judges = Judges::new(&system.workload(), claims);
    let mut all = Coverage { is_complete: true, ..Coverage::default() };
    for variant in scope.variants(system.properties().drift_bound) {
        let world = beginning(system, scope, variant);
        let left = states.saturating_sub(all.worlds);
        let prelude = variant.lagging.map(|node| falling_behind(system, world.clone(), node)).unwrap_or_default();
        let mut one = search(system, (&world, &prelude), scope.bounds, &mut judges, (scope.nodes, scope.clients), left);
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

/// The state in which the search of a variant begins.
pub fn beginning<F: Explored>(system: &F, scope: &Scope, Variant { seed, slow, .. }: Variant) -> World<F> {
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
