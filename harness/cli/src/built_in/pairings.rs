//! The built-in systems and their workloads: everything that has a name on the command line.

use shakedown_checkers::Claim;
use shakedown_checkers::levels::Level;
use shakedown_engine::catalogue::{Pairing, pair_in, pair_mode};
use shakedown_system::{ModeInfo, SystemWithModes};
use shakedown_systems::stores::quorum_cache::quorums::{ModeError, Quorums};
use shakedown_systems::transactions::two_phase_commit::ATOMIC_COMMITMENT;
use shakedown_systems::{
    BftKv, Clocks, LockService, MultiPrimary, PaxosKv, PrimaryReplica, QuorumCache, RaftKv, Sagas, ServiceTiers,
    TwoPhaseCommit,
};
use shakedown_workloads::set::WRITES_KEPT;
use shakedown_workloads::{
    Append, Bank, Cart, Comments, Counter, Kv, ListAppend, LongFork, Registers, Requests, RwRegister, Saga, Set,
    WriteSkew,
};

/// Like [`pairings`], with a `registers` pairing of quorum-cache for each name that [`Quorums::named`] reads. Other
/// names are ignored.
///
/// # Errors
/// If such a name has impossible numbers.
pub fn pairings_with(modes: &[&str]) -> Result<Vec<Box<dyn Pairing>>, ModeError> {
    let mut all = pairings();
    for (at, name) in modes.iter().enumerate() {
        let Some(quorums) = Quorums::named(name)?.filter(|_| !modes[..at].contains(name)) else { continue };
        let last = all.iter().rposition(|pairing| pairing.system().name == QuorumCache::NAME);
        let pairing = pair_mode(
            move |bug| quorums.system(bug),
            (name, &quorums.summary()),
            quorums.claims(),
            Registers::default(),
        );
        all.insert(last.map_or(all.len(), |last| last + 1), pairing);
    }
    Ok(all)
}

/// The modes in which the defects of quorum-cache are planted. [`pairings`] lacks those that are named by their numbers.
pub fn modes_of_defects() -> Vec<&'static str> {
    QuorumCache::DEFECTS.iter().map(|defect| defect.info.mode).collect()
}

/// Lists each built-in system with each workload that it serves.
pub fn pairings() -> Vec<Box<dyn Pairing>> {
    vec![
        pair_in::<RaftKv, _>(Kv::default(), all),
        pair_in::<RaftKv, _>(Kv::register(), is_decidable),
        pair_in::<RaftKv, _>(Append::default(), is_decidable),
        pair_in::<RaftKv, _>(Set, is_decidable),
        pair_in::<RaftKv, _>(Bank::default(), all),
        pair_in::<RaftKv, _>(Registers::default(), all),
        pair_in::<PaxosKv, _>(Kv::default(), all),
        pair_in::<PaxosKv, _>(Kv::register(), all),
        pair_in::<PaxosKv, _>(Append::default(), all),
        pair_in::<PaxosKv, _>(Set, all),
        pair_in::<PaxosKv, _>(Bank::default(), all),
        pair_in::<PaxosKv, _>(Registers::default(), all),
        pair_in::<BftKv, _>(Kv::default(), all),
        pair_in::<BftKv, _>(Kv::register(), all),
        pair_in::<BftKv, _>(Append::default(), all),
        pair_in::<BftKv, _>(Set, all),
        pair_in::<BftKv, _>(Bank::default(), all),
        pair_in::<BftKv, _>(Registers::default(), all),
        pair_in::<PrimaryReplica, _>(Kv::default(), all),
        pair_in::<PrimaryReplica, _>(Kv::register(), is_decidable),
        pair_in::<PrimaryReplica, _>(Append::default(), is_decidable),
        pair_in::<PrimaryReplica, _>(Set, is_decidable),
        pair_in::<PrimaryReplica, _>(Bank::default(), all),
        pair_in::<PrimaryReplica, _>(Registers::default(), all),
        pair_in::<QuorumCache, _>(Registers::default(), suits_registers),
        pair_in::<QuorumCache, _>(Registers::with_deletes(), |mode| mode.name == "abd" || only_converges(mode)),
        pair_in::<QuorumCache, _>(Kv::default(), |mode| mode.name == "abd"),
        pair_in::<QuorumCache, _>(Comments::default(), suits_comments),
        // Carts merged from siblings bring back removed items (Dynamo §4.4), and counters cannot be merged from
        // siblings.
        pair_in::<QuorumCache, _>(Cart::default(), |mode| mode.name == "crdt" || only_converges(mode)),
        pair_in::<QuorumCache, _>(Counter::default(), |mode| mode.name == "crdt" || only_converges(mode)),
        pair_in::<QuorumCache, _>(Set, suits_sets),
        // The first workload serves all modes, so that comparisons can count the elements that each mode loses.
        pair_in::<MultiPrimary, _>(Set, all),
        pair_in::<MultiPrimary, _>(Counter::default(), all),
        pair_in::<MultiPrimary, _>(Cart::default(), all),
        // Concurrent writes of a register cannot merge.
        pair_in::<MultiPrimary, _>(Registers::default(), |mode| mode.name != "crdt"),
        pair_in::<MultiPrimary, _>(Registers::with_deletes(), |mode| matches!(&*mode.name, "lww" | "certify")),
        pair_in::<MultiPrimary, _>(Comments::default(), |mode| mode.name == "causal"),
        pair_in::<MultiPrimary, _>(Kv::default(), |mode| mode.name == "certify"),
        pair_in::<TwoPhaseCommit, _>(ListAppend::default(), all),
        pair_in::<TwoPhaseCommit, _>(RwRegister::default(), all),
        pair_in::<TwoPhaseCommit, _>(Bank::default(), all),
        pair_in::<TwoPhaseCommit, _>(WriteSkew::default(), all),
        pair_in::<TwoPhaseCommit, _>(LongFork::default(), all),
        // Orders judge no claim of a mode without atomic commitment.
        pair_in::<TwoPhaseCommit, _>(Saga::default(), |mode| mode.claims.contains(&Claim::Rule(ATOMIC_COMMITMENT))),
        pair_in::<Sagas, _>(Saga::default(), all),
        pair_in::<ServiceTiers, _>(Requests::default(), all),
        pair_in::<LockService, _>(Set, all),
        pair_in::<Clocks, _>(Registers::default(), all),
    ]
}

fn all(_: &ModeInfo) -> bool {
    true
}

/// Sequential consistency can always be decided if each value is written only once. Workloads that write values several
/// times leave out the modes that claim it, since their verdicts could stay undecided.
fn is_decidable(mode: &ModeInfo) -> bool {
    !mode.claims.contains(&Claim::Level(Level::Sequential))
}

/// Only workloads that count writes can judge `writes-kept`.
fn suits_registers(mode: &ModeInfo) -> bool {
    !mode.claims.contains(&Claim::Rule(WRITES_KEPT))
}

/// The final reads cover some parts of the comment threads too rarely to judge eventual consistency.
fn suits_comments(mode: &ModeInfo) -> bool {
    suits_registers(mode) && !mode.claims.contains(&Claim::Level(Level::Eventual))
}

/// The set workload judges `writes-kept`, `eventual` and `linearizable`, but no level in between.
fn suits_sets(mode: &ModeInfo) -> bool {
    mode.claims.iter().all(|claim| [Claim::Rule(WRITES_KEPT), Claim::Level(Level::Eventual)].contains(claim))
}

fn only_converges(mode: &ModeInfo) -> bool {
    mode.claims == [Claim::Level(Level::Eventual)]
}

/// Modes with a guarantee that a few seeds under all faults do not exercise: the system, the mode, and a fault that does.
pub(crate) const AIMED_RUNS: [(&str, &str, &str); 2] = [
    // A stamp must be far ahead of some clock.
    ("clocks", "hybrid", "clock-freeze"),
    // The other policies prevent the overload that would open a breaker.
    ("service-tiers", "layered", "loss"),
];
