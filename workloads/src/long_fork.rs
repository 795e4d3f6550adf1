//! **Long fork**: clients write new keys one by one, and read several of them at once. If two reads see two writes in
//! opposite orders, that is a long fork.

use rand::{Rng, RngExt};
use serde::Deserialize;
use serde_json::json;
use shakedown_checkers::invariants::{Invariant, Options};
use shakedown_checkers::transactions::Workload as Transactions;
use shakedown_checkers::{Level, Rule, Subject, Value};

use crate::txn::{self, Found, Step, Transaction};
use crate::workload::Rounds;
use crate::{Check, FinalRead, Invocation, Reader, Workload};

/// The promise of snapshots that follow one order of commits. Parallel snapshot isolation does not give it.
pub const NO_LONG_FORK: Rule = Rule {
    name: "no-long-fork",
    summary: "all reads see the writes in one order: if one read sees x without y, no other sees y without x",
};

/// Reading each group alone at every node would take longer than the rest of the run.
const KEYS_PER_FINAL_READ: usize = 12;

/// Each key is written once, by a transaction of its own. The keys of a group are read together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LongFork {
    /// Number of keys written.
    pub keys: u32,
    /// Number of keys read at once.
    pub group: u32,
}

impl Default for LongFork {
    /// 400 keys, read in pairs.
    fn default() -> LongFork {
        LongFork { keys: 400, group: 2 }
    }
}

impl LongFork {
    /// Reads the group of a key.
    fn read(self, key: u32) -> Transaction {
        let first = key - key % self.group;
        Transaction { steps: (first..first + self.group).map(Step::Read).collect() }
    }
}

impl Workload for LongFork {
    type Planned = Transaction;
    type Operation = Transaction;
    /// The result of each step.
    type Value = Vec<Found>;
    type Memory = ();

    fn name(&self) -> &'static str {
        "long-fork"
    }

    fn summary(&self) -> &'static str {
        "single writes to new keys, and reads of two keys at once: all must see the same order"
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"keys": self.keys, "group": self.group})
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<LongFork, String> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Parameters {
            keys: u32,
            group: u32,
        }
        match crate::workload::parameters_as::<Parameters>(parameters)? {
            Parameters { keys: 0, .. } | Parameters { group: 0..2, .. } => {
                Err("expected `keys` from 1, and `group` from 2".to_owned())
            }
            Parameters { keys, group } => Ok(LongFork { keys, group }),
        }
    }

    /// In each round, every client writes its own key at a random operation, at the latest at the last one. All its
    /// other operations read the keys that the others are writing.
    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Transaction> {
        let rounds = Rounds::new(self.keys, clients, operations);
        let mut written = None;
        let mut draw = |nth| match rounds.own(client, nth).filter(|key| written != Some(*key)) {
            Some(key) if chance.random_bool(0.5) || rounds.own(client, nth + 1) != Some(key) => {
                written = Some(key);
                Transaction { steps: vec![Step::Write(key, 1)] }
            }
            _ => self.read(rounds.current(chance.random_range(0..clients), nth)),
        };
        (0..operations).map(&mut draw).collect()
    }

    /// Writes a key that occurs in no plan.
    fn probe(&self, client: u32, attempt: u32) -> Vec<Transaction> {
        vec![Transaction { steps: vec![Step::Write(self.keys + self.group + attempt * 1_000 + client, 1)] }]
    }

    /// Each client reads the group of its first key. Otherwise, a run in which no other read succeeded could not be judged.
    fn last_look(&self, client: u32, _: u32, _: &[String]) -> Vec<FinalRead<Transaction>> {
        vec![FinalRead { operation: self.read(client % self.keys), at: None }]
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Transaction>> {
        txn::reads_of_written(reader, 0, KEYS_PER_FINAL_READ)
    }

    fn resolve(planned: &Transaction, (): &()) -> Transaction {
        planned.clone()
    }

    fn invocation(transaction: &Transaction) -> Invocation {
        txn::invocation(&transaction.steps)
    }

    fn completion(transaction: &Transaction, found: &Vec<Found>) -> Value {
        txn::completion(&transaction.steps, found)
    }

    fn checks(&self) -> Vec<Check> {
        vec![
            Check::Levels(Subject::Transactions(Transactions::RwRegister)),
            Check::invariant(NO_LONG_FORK, Invariant::LongFork, Options::default()).following_from(&[Level::Prefix]),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::Ok;
    use crate::testing::{Judged, planned, round_trips_through_json};

    #[test]
    fn every_key_is_written_exactly_once() {
        let all = planned(&LongFork::default());
        assert!(txn::writes_are_unique(&all));
        assert_eq!(all.iter().filter(|transaction| !transaction.steps[0].is_read()).count(), 400 + 8);
        round_trips_through_json(&LongFork::default());
    }

    #[test]
    fn two_reads_that_disagree_on_the_order_are_a_long_fork() {
        let load = LongFork::default();
        let write =
            |process, key| (process, Transaction { steps: vec![Step::Write(key, 1)] }, Ok(vec![Found::Nothing]));
        let read = |process, seen: [bool; 2]| {
            let found = seen.map(|seen| if seen { Found::Number(1) } else { Found::Nothing });
            (process, load.read(1), Ok(found.to_vec()))
        };
        let forked = [write(0, 0), write(1, 1), read(2, [true, false]), read(3, [false, true])];
        let judged = Judged::new(&load, &forked);
        assert_eq!(judged.broken(), ["long-fork"]);
        assert!(!judged.holds(Level::SnapshotIsolation) && judged.holds(Level::ParallelSnapshotIsolation));
        let judged = Judged::new(&load, &[write(0, 0), read(2, [true, false]), write(1, 1), read(3, [true, true])]);
        assert!(judged.broken().is_empty() && judged.holds(Level::StrictSerializable));
    }
}
