//! **Registers** with read and write only, for stores without compare-and-set. A second workload also deletes keys.

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::invariants::{Invariant, Options};
use shakedown_checkers::{ModelName, Subject, Value};

use crate::final_state;
use crate::set::WRITES_KEPT;
use crate::workload::{final_reads_at_each, probed_key, unique, unique_for_probe};
use crate::{Check, Era, FinalRead, Invocation, Reader, Workload};

/// Clients read and write integers under a few keys. No value is written twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Registers {
    /// Number of keys. By default, the seed chooses from 1 to 32, or from 8 to 256 with deletes: a deleted value that
    /// returns is visible only until the next write.
    pub keys: Option<u32>,
    /// True if keys are also deleted. In the history, a delete is a write of nil, and nil is the initial value of a
    /// key.
    deletes: bool,
}

impl Registers {
    /// The workload with deletes.
    pub fn with_deletes() -> Registers {
        Registers { deletes: true, ..Registers::default() }
    }

    fn keys(&self) -> u32 {
        self.keys.unwrap_or(if self.deletes { 64 } else { 8 })
    }
}

/// An operation, also in plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum RegistersOperation {
    /// Reads the value under a key.
    Read {
        /// The key.
        key: u32,
    },
    /// Sets the value under a key.
    Write {
        /// The key.
        key: u32,
        /// The new value.
        value: i64,
    },
    /// Deletes the value under a key.
    Delete {
        /// The key.
        key: u32,
    },
}

impl Workload for Registers {
    type Planned = RegistersOperation;
    type Operation = RegistersOperation;
    /// The value that a read returned.
    type Value = Option<i64>;
    type Memory = ();

    fn name(&self) -> &'static str {
        if self.deletes { "registers-with-deletes" } else { "registers" }
    }

    fn summary(&self) -> &'static str {
        if self.deletes {
            "read, write and delete on eight to 256 keys; no value is written twice"
        } else {
            "read and write on one to 32 keys; no value is written twice"
        }
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"keys": self.keys()})
    }

    fn varied(&self, chance: &mut impl Rng) -> Registers {
        let least = if self.deletes { 8 } else { 1 };
        Registers { keys: Some(self.keys.unwrap_or_else(|| least << chance.random_range(0..=5))), ..*self }
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Registers, String> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Parameters {
            keys: u32,
        }
        match crate::workload::parameters_as::<Parameters>(parameters)? {
            Parameters { keys: 0 } => Err("expected `keys` from 1".to_owned()),
            Parameters { keys } => Ok(Registers { keys: Some(keys), ..*self }),
        }
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<RegistersOperation> {
        // Most clients mostly read: stale values are visible only until the next write.
        let reads = if client.is_multiple_of(3) { 40 } else { 95 };
        let deletes = if self.deletes { reads + (100 - reads) * 3 / 10 } else { reads };
        let mut draw = |nth| {
            let key = chance.random_range(0..self.keys());
            match chance.random_range(0..100) {
                kind if kind < reads => RegistersOperation::Read { key },
                kind if kind < deletes => RegistersOperation::Delete { key },
                _ => RegistersOperation::Write { key, value: unique(client, clients, nth) },
            }
        };
        (0..operations).map(&mut draw).collect()
    }

    fn in_era(&self, mut planned: RegistersOperation, era: Era) -> RegistersOperation {
        let (RegistersOperation::Read { key }
        | RegistersOperation::Write { key, .. }
        | RegistersOperation::Delete { key }) = &mut planned;

        *key = era.key(*key, self.keys());
        planned
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<RegistersOperation> {
        let key = probed_key(client, self.keys());
        vec![RegistersOperation::Write { key, value: unique_for_probe(client, attempt) }]
    }

    fn overwrite(&self, planned: &RegistersOperation, value: i64) -> Option<RegistersOperation> {
        match *planned {
            RegistersOperation::Read { .. } => None,
            RegistersOperation::Write { key, .. } | RegistersOperation::Delete { key } => {
                Some(RegistersOperation::Write { key, value })
            }
        }
    }

    /// There can be many keys, so only one client reads each of them at a node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<RegistersOperation>> {
        let all = final_reads_at_each(client, clients, nodes, self.keys());
        all.map(|(node, key)| FinalRead { operation: RegistersOperation::Read { key }, at: Some(node.clone()) })
            .collect()
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<RegistersOperation>> {
        let reads: Vec<_> = (0..self.keys()).map(|key| RegistersOperation::Read { key }).collect();
        let further = reader.share_of_keys_from(self.keys(), |key| RegistersOperation::Read { key });
        [reader.share_of(&reads), further].concat()
    }

    fn resolve(planned: &RegistersOperation, (): &()) -> RegistersOperation {
        *planned
    }

    fn invocation(operation: &RegistersOperation) -> Invocation {
        let (function, key, value) = match *operation {
            RegistersOperation::Read { key } => ("read", key, Value::Nil),
            RegistersOperation::Write { key, value } => ("write", key, Value::Int(value)),
            RegistersOperation::Delete { key } => ("write", key, Value::Nil),
        };
        Invocation { function, key: Some(Value::Int(key.into())), value }
    }

    fn completion(operation: &RegistersOperation, value: &Option<i64>) -> Value {
        match operation {
            RegistersOperation::Read { .. } => value.map_or(Value::Nil, Value::Int),
            RegistersOperation::Write { .. } | RegistersOperation::Delete { .. } => {
                Registers::invocation(operation).value
            }
        }
    }

    /// The final value of a register must be a write that no acknowledged write follows in real time. With deletes this
    /// is not checked, because deletes are indistinguishable.
    fn checks(&self) -> Vec<Check> {
        let newest = Options { max_versions: Some(0), ..Options::default() };
        let kept = Check::invariant(WRITES_KEPT, Invariant::Staleness, newest).in_the_last_look();
        let levels = Check::Levels(Subject::Objects(ModelName::Kv));
        if self.deletes { vec![levels] } else { vec![levels, kept] }
    }

    /// A retried write may take effect after any other one, so only a register that ends up empty shows a loss.
    fn checks_with_repeats(&self) -> Vec<Check> {
        let something = final_state::with_repeated_writes(|_, read| *read != Value::Nil);
        let levels = Check::Levels(Subject::Objects(ModelName::Kv));
        if self.deletes { vec![levels] } else { vec![levels, something] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::Ok;
    use crate::testing::{Judged, all_differ, distinct_final_reads, planned, round_trips_through_json};
    use shakedown_checkers::Level;

    #[test]
    fn values_are_distinct_and_every_key_is_read_at_every_node() {
        for registers in [Registers::default(), Registers::with_deletes()] {
            let all = planned(&registers);
            assert!(all_differ(all.iter().filter_map(|operation| match operation {
                RegistersOperation::Write { value, .. } => Some(value),
                _ => None,
            })));
            let deletes = all.iter().any(|operation| matches!(operation, RegistersOperation::Delete { .. }));
            assert_eq!(deletes, registers.deletes);
            assert_eq!(distinct_final_reads(&registers, 3), 5 * registers.keys() as usize);
            round_trips_through_json(&registers);
        }
    }

    #[test]
    fn clients_share_the_final_reads_and_probes_leave_most_keys_unchanged() {
        let registers = Registers { keys: Some(32), ..Registers::default() };
        let nodes: Vec<String> = (1..=3).map(|n| format!("n{n}")).collect();
        let reads: usize = (0..10).map(|client| registers.last_look(client, 10, &nodes).len()).sum();
        assert_eq!(reads, 3 * 32);
        let probes = (0..10).flat_map(|client| registers.probe(client, 0));
        assert!(probes.into_iter().all(|probe| matches!(probe, RegistersOperation::Write { key: 0..8, .. })));
    }

    #[test]
    fn a_write_replaced_by_an_older_one_is_lost() {
        let write = |value| (0, RegistersOperation::Write { key: 3, value }, Ok(None));
        let read = |value| (1, RegistersOperation::Read { key: 3 }, Ok(value));
        let lost = Judged::new(&Registers::default(), &[write(1), write(2), read(Some(1))]);
        assert_eq!(lost.broken(), ["stale-read"]);
        let late = Judged::new(&Registers::default(), &[write(1), write(2), read(Some(1)), write(3), read(Some(3))]);
        assert!(late.broken().is_empty() && !late.holds(Level::Linearizable), "late is not lost");
    }

    #[test]
    fn a_delete_is_a_write_of_nil() {
        let judged = |value| {
            let write = (0, RegistersOperation::Write { key: 3, value: 1 }, Ok(None));
            let delete = (0, RegistersOperation::Delete { key: 3 }, Ok(None));
            Judged::new(
                &Registers::with_deletes(),
                &[write, delete, (1, RegistersOperation::Read { key: 3 }, Ok(value))],
            )
        };
        assert!(judged(None).holds(Level::Linearizable));
        assert!(!judged(Some(1)).holds(Level::Linearizable), "it came back");
    }
}
