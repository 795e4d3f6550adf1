//! The columns of the matrix of guarantees, the promises of a mode, and the results of its measured runs.
//!
//! `examples.rs` decides the cells that are not promised.

use std::sync::LazyLock;

use shakedown_checkers::{Claim, Level};
use shakedown_engine::run::catalogue::Pairing;
use shakedown_results::comparison::{ExampleRecord, GuaranteeRecord, ModeRecord};
use shakedown_results::{AnomalyRecord, ExplanationRecord, RunRecord, VerdictWord};
use shakedown_system::{ModeInfo, SystemInfo};
use shakedown_systems::stores::quorum_cache::staleness::BOUNDED;
use shakedown_workloads::saga::SAGAS_WHOLE;

pub const WRITES_KEPT: &str = shakedown_workloads::set::WRITES_KEPT.name;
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

/// A pairing describes only the modes that serve its workload, but the columns depend on all modes of a system.
static BUILT_IN: LazyLock<Vec<Box<dyn Pairing>>> = LazyLock::new(shakedown_built_in::pairings);

fn built_in(system: &str) -> impl Iterator<Item = &'static dyn Pairing> {
    BUILT_IN.iter().map(|pairing| &**pairing).filter(move |pairing| pairing.system().name == system)
}

/// True if `shakedown list` shows the mode, false if it was created at run time.
pub fn is_listed(system: &str, mode: &str) -> bool {
    built_in(system).any(|pairing| pairing.system().mode(mode).is_some())
}

/// The columns of a system: those of its kind, then the other claims of its modes.
pub fn names(system: &SystemInfo) -> Vec<&'static str> {
    let modes = built_in(&system.name).flat_map(|pairing| &pairing.system().modes).chain(&system.modes);
    let claims: Vec<Claim> = modes.flat_map(|mode| &mode.claims).copied().collect();
    let levels = || claims.iter().filter_map(|claim| claim.level());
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

fn summary(system: &SystemInfo, name: &str) -> &'static str {
    let modes = system.modes.iter().chain(BUILT_IN.iter().flat_map(|pairing| &pairing.system().modes));
    let claimed = || modes.flat_map(|mode| &mode.claims).copied().find(|claim| claim.name() == name);
    Level::from_name(name).map(Claim::Level).or_else(claimed).map_or("", Claim::summary)
}

/// True if `stronger` is `weaker`, or a level above it.
fn covers(stronger: &str, weaker: &str) -> bool {
    let levels = Level::from_name(stronger).zip(Level::from_name(weaker));
    levels.map_or(stronger == weaker, |(stronger, weaker)| stronger.implies(weaker))
}

fn implies(stronger: &str, weaker: &str) -> bool {
    covers(stronger, weaker) || IMPLICATIONS.iter().any(|(from, to)| covers(stronger, from) && implies(to, weaker))
}

fn is_promised(mode: &ModeInfo, name: &str) -> bool {
    // A level does not make writes durable if it holds only while the power is on.
    let is_volatile = name == WRITES_KEPT && mode.excludes.contains(&"power-loss");
    mode.claims.iter().any(|claim| if is_volatile { claim.name() == name } else { implies(claim.name(), name) })
}

/// Adds the needed guarantees that are rules of another system, if the promises of this mode imply them.
pub fn add_implied(record: &mut ModeRecord, mode: &ModeInfo, need: &[String]) {
    let promises = record.failed == 0 && record.guarantees.iter().any(|guarantee| guarantee.claimed);
    for name in need.iter().filter(|name| promises && is_promised(mode, name)) {
        if record.guarantees.iter().all(|known| known.name != *name) {
            record.guarantees.push(GuaranteeRecord { name: name.clone(), claimed: true, ..Default::default() });
        }
    }
}

/// Counts a failed run from outside the measurement against a mode. The examples name the run, which the caller saves.
pub fn add_failure(mode: &mut ModeRecord, run: &RunRecord) {
    mode.runs += 1;
    mode.failed += 1;

    let mut row = Guarantees { promises: true, records: mode.guarantees.clone() };
    row.records.retain(|guarantee| guarantee.claimed);
    row.records.iter_mut().for_each(|guarantee| guarantee.example = None);
    row.add(run);

    for mut broken in row.records {
        let Some(example) = &mut broken.example else { continue };
        example.run = Some(run.run.clone());
        match mode.guarantees.iter_mut().find(|known| known.name == broken.name) {
            Some(known) => *known = broken,
            None => mode.guarantees.push(broken),
        }
    }
}

/// Finds an anomaly that breaks a guarantee. One that names the guarantee is preferred to one of a weaker level.
pub fn breach(record: &RunRecord, name: &str) -> Option<AnomalyRecord> {
    // A write counts as lost only if clients can tell: a node may lose it, and get it back from another.
    let counts = |anomaly: &&AnomalyRecord| name != WRITES_KEPT || !anomaly.operations.is_empty();
    let anomalies = || record.anomalies.iter().filter(counts);
    let found = anomalies().find(|anomaly| anomaly.breaks == name);
    let found = found.or_else(|| anomalies().find(|anomaly| covers(name, &anomaly.breaks)));
    found.cloned().or_else(|| {
        let out = record.ruled_out_by.iter().find(|out| covers(name, &out.level))?;
        Some(anomaly(&out.anomaly, &out.level, out.sentence.clone(), out.operations.clone()))
    })
}

/// Creates an anomaly that the mode permits.
pub fn anomaly(name: &str, breaks: &str, sentence: String, operations: Vec<u64>) -> AnomalyRecord {
    AnomalyRecord {
        name: name.to_owned(),
        breaks: breaks.to_owned(),
        claimed: false,
        operations,
        sources: Vec::new(),
        sentence,
        why: Vec::new(),
        at: None,
        explanation: ExplanationRecord::default(),
    }
}

/// Describes an anomaly of a run that is not saved yet.
pub fn example(record: &RunRecord, anomaly: &AnomalyRecord) -> ExampleRecord {
    // The last operation is usually the read that is wrong.
    let operation = anomaly.operations.iter().rfind(|operation| !anomaly.sources.contains(operation)).copied();
    let (anomaly, sentence) = (anomaly.name.clone(), anomaly.sentence.clone());
    ExampleRecord { seed: record.seed, anomaly, sentence, operation, run: None }
}

/// One row of the matrix of guarantees.
pub struct Guarantees {
    /// True if the mode claims anything under the faults of the comparison.
    promises: bool,
    records: Vec<GuaranteeRecord>,
}

impl Guarantees {
    pub fn new(system: &SystemInfo, mode: Option<&ModeInfo>, promises: bool) -> Guarantees {
        let record = |name: &str| GuaranteeRecord {
            name: name.to_owned(),
            summary: summary(system, name).to_owned(),
            claimed: promises && mode.is_some_and(|mode| is_promised(mode, name)),
            ..GuaranteeRecord::default()
        };
        Guarantees { promises, records: names(system).into_iter().map(record).collect() }
    }

    /// Counts the guarantees that held in this run and those that did not.
    pub fn add(&mut self, record: &RunRecord) {
        // A claim without a column, such as an invariant, gets one if it is broken. It explains why the mode failed.
        let has_column = |name: &str| self.records.iter().any(|known| known.name == name);
        let other = record.anomalies.iter().find(|anomaly| anomaly.claimed && !has_column(&anomaly.breaks));
        if let Some(other) = other.filter(|_| self.promises) {
            self.records.push(GuaranteeRecord { name: other.breaks.clone(), claimed: true, ..Default::default() });
        }
        let valid = record.claims.iter().filter(|claim| claim.verdict == VerdictWord::Valid);
        let held: Vec<&String> = valid.map(|claim| &claim.claim).chain(&record.fingerprint).collect();
        for guarantee in &mut self.records {
            let failed = record.anomalies.iter().find(|anomaly| anomaly.claimed && anomaly.breaks == guarantee.name);
            match failed.cloned().or_else(|| breach(record, &guarantee.name)) {
                Some(anomaly) => guarantee.add_broken(example(record, &anomaly)),
                None => guarantee.held += usize::from(held.iter().any(|held| implies(held, &guarantee.name))),
            }
        }
    }

    /// Returns a record for each column.
    pub fn finish(self) -> Vec<GuaranteeRecord> {
        self.records
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
}
