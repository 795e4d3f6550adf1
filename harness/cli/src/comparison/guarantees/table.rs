//! The one table of guarantees: what each mode claims, what follows from that, and under which conditions. The page of
//! a campaign, `compare`, `list` and `learn` all read it.

use std::sync::LazyLock;

use shakedown_checkers::{Claim, Level};
use shakedown_engine::catalogue::Pairing;
use shakedown_results::comparison::{Exclusion, Exclusions};
use shakedown_simulator::faults::Kind;
use shakedown_system::{Design, FaultName, Mechanism, ModeInfo, SystemInfo};
use shakedown_systems::stores::quorum_cache::staleness::BOUNDED;
use shakedown_workloads::saga::SAGAS_WHOLE;

pub(crate) const WRITES_KEPT: &str = shakedown_workloads::set::WRITES_KEPT.name;
pub(crate) const STALENESS_BOUNDED: &str = BOUNDED.name;
/// The bound of [`STALENESS_BOUNDED`].
pub(crate) const BOUND_MS: u64 = 200;

/// The columns of every key-value store, the strongest first.
const OF_STORES: &[&str] = &[
    "linearizable",
    "sequential",
    "causal-convergence",
    "monotonic-reads",
    "read-your-writes",
    STALENESS_BOUNDED,
    "eventual",
    WRITES_KEPT,
];

/// The columns of every system with transactions, the strongest first.
const OF_TRANSACTIONS: &[&str] = &[
    "strict-serializable",
    "serializable",
    "snapshot-isolation",
    "prefix",
    "read-atomic",
    "cursor-stability",
    "read-committed",
];

/// Implications outside the lattice of levels, the stronger guarantee first.
const IMPLICATIONS: &[(&str, &str)] = &[
    ("strict-serializable", "linearizable"),
    ("linearizable", WRITES_KEPT),
    ("linearizable", STALENESS_BOUNDED),
    ("linearizable", "prefix-reads"),
    // Reads return only committed writes, which no failover loses.
    ("prefix-reads", "shown-writes-kept"),
    (WRITES_KEPT, "loss-bounded"),
    (WRITES_KEPT, "copied-writes-kept"),
    ("strong-convergence", "eventual"),
    ("read-committed", "keys-read-committed"),
    ("atomic-commitment", SAGAS_WHOLE.name),
];

/// The conditions under which modes promise nothing. Each stands for some kinds of faults, and applies to a mode that
/// excludes the first of them, unless an earlier condition stands for that kind.
const CONDITIONS: &[(&str, &[Kind])] = &[
    ("power fails", &[Kind::PowerLoss]),
    ("a disk fails", &[Kind::FailingSync, Kind::Wipe, Kind::Rot, Kind::LostEntry, Kind::Misread]),
    (
        "the network splits",
        &[Kind::Partition, Kind::OneWay, Kind::Bridge, Kind::Ring, Kind::Flapping, Kind::Loss, Kind::Corrupt],
    ),
    (
        "a node seems too slow",
        &[
            Kind::Pause,
            Kind::SlowNode,
            Kind::SlowSync,
            Kind::SlowLink,
            Kind::Delay,
            Kind::Reorder,
            Kind::LateMessage,
            Kind::ClockDrift,
            Kind::ClockFreeze,
        ],
    ),
    ("clocks jump", &[Kind::ClockJump, Kind::ClockStrobe]),
    ("clocks drift", &[Kind::ClockDrift, Kind::ClockFreeze]),
    ("a disk is lost", &[Kind::Wipe]),
];

/// A pairing describes only the modes that serve its workload, but the columns depend on all modes of a system.
static BUILT_IN: LazyLock<Vec<Box<dyn Pairing>>> = LazyLock::new(crate::built_in::pairings);

fn built_in(system: &str) -> impl Iterator<Item = &'static dyn Pairing> {
    BUILT_IN.iter().map(|pairing| &**pairing).filter(move |pairing| pairing.system().name == system)
}

/// True if `shakedown list` shows the mode, false if it was created at run time.
pub(crate) fn is_listed(system: &str, mode: &str) -> bool {
    built_in(system).any(|pairing| pairing.system().mode(mode).is_some())
}

/// The columns of a system: those of its kind, then the other claims of its modes.
pub(crate) fn names(system: &SystemInfo) -> Vec<&'static str> {
    let modes = built_in(&system.name).flat_map(|pairing| &pairing.system().modes).chain(&system.modes);
    let claims: Vec<Claim> = modes.flat_map(|mode| &mode.claims).copied().collect();
    let levels = || claims.iter().filter_map(|claim| claim.level());

    // A system that is not built in counts as a store.
    let is_store = built_in(&system.name).any(|pairing| ["kv", "registers"].contains(&pairing.workload()))
        || built_in(&system.name).next().is_none();
    let mut names = match levels().next() {
        _ if levels().any(Level::is_transactional) => OF_TRANSACTIONS.to_vec(),
        // A half-done order breaks the levels down to read atomic.
        _ if claims.contains(&SAGAS_WHOLE.into()) => {
            OF_TRANSACTIONS.iter().copied().filter(|name| covers(name, Level::ReadAtomic.name())).collect()
        }
        _ if is_store => OF_STORES.to_vec(),
        Some(level) => vec![level.name(), WRITES_KEPT],
        None => Vec::new(),
    };

    for claim in &claims {
        if !names.contains(&claim.name()) {
            names.push(claim.name());
        }
    }
    names
}

pub(super) fn summary(system: &SystemInfo, name: &str) -> &'static str {
    let modes = system.modes.iter().chain(BUILT_IN.iter().flat_map(|pairing| &pairing.system().modes));
    let claimed = || modes.flat_map(|mode| &mode.claims).copied().find(|claim| claim.name() == name);
    Level::from_name(name).map(Claim::Level).or_else(claimed).map_or("", Claim::summary)
}

/// True if `stronger` is `weaker`, or a level above it.
pub(super) fn covers(stronger: &str, weaker: &str) -> bool {
    let levels = Level::from_name(stronger).zip(Level::from_name(weaker));
    levels.map_or(stronger == weaker, |(stronger, weaker)| stronger.implies(weaker))
}

pub(super) fn implies(stronger: &str, weaker: &str) -> bool {
    covers(stronger, weaker) || IMPLICATIONS.iter().any(|(from, to)| covers(stronger, from) && implies(to, weaker))
}

pub(super) fn is_promised(mode: &ModeInfo, name: &str) -> bool {
    // A level does not make writes durable if it holds only while the power is on.
    let is_volatile = name == WRITES_KEPT && mode.properties.excludes.contains(&FaultName::PowerLoss);
    mode.claims.iter().any(|claim| if is_volatile { claim.name() == name } else { implies(claim.name(), name) })
}

/// The conditions under which a mode promises nothing, such as `power fails`.
pub(crate) fn conditions(mode: &ModeInfo) -> Vec<String> {
    let mut excluded = mode.properties.excludes.clone();
    let mut conditions = Vec::new();
    for (condition, kinds) in CONDITIONS {
        if kinds[0].is_in(&excluded) {
            excluded.retain(|name| kinds.iter().all(|kind| kind.fault_name() != *name));
            conditions.push((*condition).to_owned());
        }
    }

    conditions.extend(mode.properties.drift_bound.map(|bound| format!("clocks drift over {:.0} %", bound * 100.0)));
    conditions
}

/// Example: `linearizable, unless power fails`.
pub(crate) fn promise(mode: &ModeInfo) -> String {
    let claims = Vec::from_iter(mode.claims.iter().map(|claim| claim.name())).join(", ");
    match &conditions(mode)[..] {
        [] => claims,
        conditions => format!("{claims}, unless {}", conditions.join(" or ")),
    }
}

/// The columns of a system that a mode promises without claiming them.
pub(crate) fn implied(system: &SystemInfo, mode: &ModeInfo) -> Vec<&'static str> {
    let is_claimed = |name: &str| mode.claims.iter().any(|claim| claim.name() == name);
    names(system).into_iter().filter(|name| is_promised(mode, name) && !is_claimed(name)).collect()
}

/// The harm that the promises of a mode rule out.
pub(crate) fn exclusions(mode: &ModeInfo, design: Design) -> Exclusions {
    let depends_on_clocks = mode.properties.drift_bound.is_some();
    let of_mode = if depends_on_clocks { Exclusion::WhileClocksAgree } else { Exclusion::Always };
    // A mode that promises nothing under some faults cannot say "never".
    let is_certain = |name| is_promised(mode, name) && mode.properties.excludes.is_empty();
    let by_promise = |name| is_certain(name).then_some(of_mode);

    // Such a read meets each acknowledged write, but the clocks decide which of them is the latest.
    let have_quorums_met =
        matches!(design.mechanism, Some(Mechanism::Quorums { .. })) && is_certain(Level::ReadYourWrites.name());
    let by_quorums = have_quorums_met.then_some(Exclusion::WhileClocksAgree);

    Exclusions {
        stale_reads: by_promise(Level::Linearizable.name()).or(by_quorums),
        lost_writes: by_promise(WRITES_KEPT),
    }
}

#[cfg(test)]
mod tests {
    use shakedown_results::comparison::GuaranteeRecord;

    use super::*;
    use crate::comparison::guarantees::Guarantees;

    fn row(system: &str, mode: &str, promises: bool) -> Vec<GuaranteeRecord> {
        let system = built_in(system).map(Pairing::system).find(|system| system.mode(mode).is_some()).unwrap();
        Guarantees::new(system, system.mode(mode), promises).finish()
    }

    fn promised(system: &str, mode: &str) -> Vec<String> {
        row(system, mode, true).into_iter().filter(|cell| cell.claimed).map(|cell| cell.name).collect()
    }

    #[test]
    fn the_columns_of_a_system_do_not_depend_on_the_workload() {
        for pairing in BUILT_IN.iter() {
            let system = pairing.system();
            assert_eq!(names(system), names(built_in(&system.name).next().unwrap().system()));
            assert!(names(system).iter().all(|name| !summary(system, name).is_empty()), "{}", system.name);
        }
    }

    #[test]
    fn all_stores_offer_the_same_levels() {
        for system in ["raft-kv", "paxos-kv", "bft-kv", "primary-replica", "quorum-cache", "multi-primary"] {
            assert!(names(built_in(system).next().unwrap().system()).starts_with(OF_STORES), "{system}");
        }
    }

    #[test]
    fn implications_name_known_guarantees() {
        let known: Vec<&str> = BUILT_IN.iter().flat_map(|pairing| names(pairing.system())).collect();
        assert!(IMPLICATIONS.iter().all(|(from, to)| known.contains(from) && known.contains(to)));
    }

    #[test]
    fn a_claim_promises_what_follows_from_it() {
        assert_eq!(promised("quorum-cache", "abd"), OF_STORES);
        assert_eq!(promised("quorum-cache", "r2-w2"), ["read-your-writes", "eventual"]);
        assert!(promised("primary-replica", "replica-reads").contains(&"loss-bounded".to_owned()));
        assert!(!promised("raft-kv", "lazy-sync").contains(&WRITES_KEPT.to_owned()));
        assert!(row("two-phase-commit", "three-phase", false).iter().all(|cell| !cell.claimed));
    }

    #[test]
    fn each_excluded_fault_has_a_condition() {
        for mode in BUILT_IN.iter().flat_map(|pairing| &pairing.system().modes) {
            let stated = conditions(mode);
            let stated = CONDITIONS.iter().filter(|(condition, _)| stated.iter().any(|words| words == condition));
            let covered: Vec<&str> = stated.flat_map(|(_, kinds)| *kinds).map(|kind| kind.name()).collect();

            assert!(
                mode.properties.excludes.iter().all(|kind| covered.contains(&kind.name())),
                "{}: {:?}",
                mode.name,
                mode.properties.excludes
            );
        }
    }
}
