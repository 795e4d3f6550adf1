//! **Key-value registers** with read, write and compare-and-set.

use std::collections::BTreeMap;

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::{ModelName, Subject, Value};

use crate::workload::{nodes_read_last, probed_key, unique, unique_for_probe};
use crate::{Check, Era, FinalRead, Invocation, Outcome, Reader, Workload, final_state};

/// Clients read, write and compare-and-set integers under a few keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kv {
    name: &'static str,
    summary: &'static str,
    /// Number of keys. By default, the seed chooses from 1 to 32.
    pub keys: Option<u32>,
    /// Draws written values from `0..values`. By default, no value is written twice.
    pub values: Option<i64>,
}

impl Default for Kv {
    /// No value is written twice. This makes histories cheap to check, and a lost write cannot hide behind an equal
    /// one.
    fn default() -> Kv {
        Kv {
            name: "kv",
            summary: "read, write and cas on one to 32 keys; no value is written twice",
            keys: None,
            values: None,
        }
    }
}

impl Kv {
    /// Sets the number of keys.
    pub fn with_keys(self, keys: u32) -> Kv {
        Kv { keys: Some(keys.max(1)), ..self }
    }

    fn keys(&self) -> u32 {
        self.keys.unwrap_or(USUAL_KEYS)
    }

    /// The workload `register`: one key and five values, so that clients conflict often.
    pub fn register() -> Kv {
        Kv {
            name: "register",
            summary: "read, write and cas of five values on one key",
            keys: Some(1),
            values: Some(5),
        }
    }
}

/// Number of keys if neither the seed nor the user sets it.
const USUAL_KEYS: u32 = 8;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    keys: u32,
    values: Option<i64>,
}

/// An operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum KvOperation {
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
    /// Sets the value under a key if it has the expected value.
    Cas {
        /// The key.
        key: u32,
        /// The expected value; `None` if the key must be unset.
        expected: Option<i64>,
        /// The new value.
        new: i64,
    },
}

#[doc(no_inline)]
pub use self::KvOperation as Operation;

/// A planned operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Planned {
    /// Reads a key.
    Read {
        /// The key.
        key: u32,
    },
    /// Writes a value.
    Write {
        /// The key.
        key: u32,
        /// The value.
        value: i64,
    },
    /// Replaces a given value.
    Cas {
        /// The key.
        key: u32,
        /// The expected value.
        expected: i64,
        /// The new value.
        new: i64,
    },
    /// Replaces the value that this client last saw under the key.
    CasLast {
        /// The key.
        key: u32,
        /// The new value.
        new: i64,
    },
}

/// The value that a client last saw under each key.
pub type Memory = BTreeMap<u32, Option<i64>>;

impl Workload for Kv {
    type Planned = Planned;
    type Operation = KvOperation;
    type Value = Option<i64>;
    type Memory = Memory;

    fn name(&self) -> &'static str {
        self.name
    }

    fn summary(&self) -> &'static str {
        self.summary
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"keys": self.keys(), "values": self.values})
    }

    fn varied(&self, chance: &mut impl Rng) -> Kv {
        Kv { keys: Some(self.keys.unwrap_or_else(|| 1 << chance.random_range(0..=5))), ..self.clone() }
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Kv, String> {
        let Parameters { keys, values } = crate::workload::parameters_as::<Parameters>(parameters)?;
        if keys == 0 || values.is_some_and(|values| values < 1) {
            return Err("expected `keys` from 1, and `values` from 1 or null".to_owned());
        }
        Ok(Kv { keys: Some(keys), values, ..self.clone() })
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Planned> {
        // Every third client mostly reads. A client changes to another node after a failed operation. A node that is
        // cut off may still answer reads, so a client that only reads stays there and observes its stale values.
        let reads = if client % 3 == 2 { 95 } else { 45 };
        let writes = reads + (100 - reads) * 3 / 5;
        (0..operations)
            .map(|nth| {
                let key = chance.random_range(0..self.keys());
                let kind = chance.random_range(0..100);
                let unique = unique(client, clients, nth);
                let drawn =
                    |chance: &mut _| self.values.map_or(unique, |values| RngExt::random_range(chance, 0..values));
                match (kind, self.values) {
                    (kind, _) if kind < reads => Planned::Read { key },
                    (kind, _) if kind < writes => Planned::Write { key, value: drawn(chance) },
                    (_, None) => Planned::CasLast { key, new: unique },
                    (_, Some(_)) => Planned::Cas { key, expected: drawn(chance), new: drawn(chance) },
                }
            })
            .collect()
    }

    fn in_era(&self, mut planned: Planned, era: Era) -> Planned {
        let (Planned::Read { key }
        | Planned::Write { key, .. }
        | Planned::Cas { key, .. }
        | Planned::CasLast { key, .. }) = &mut planned;

        // The client of `register` may have only one.
        if self.values.is_none() {
            *key = era.key(*key, self.keys());
        }
        planned
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Planned> {
        let unique = unique_for_probe(client, attempt);
        let value = self.values.map_or(unique, |values| unique % values);
        vec![Planned::Write { key: probed_key(client, self.keys()), value }]
    }

    fn overwrite(&self, planned: &Planned, value: i64) -> Option<Planned> {
        let value = self.values.map_or(value, |values| value % values);
        match *planned {
            Planned::Read { .. } => None,
            Planned::Write { key, .. } | Planned::Cas { key, .. } | Planned::CasLast { key, .. } => {
                Some(Planned::Write { key, value })
            }
        }
    }

    /// Each client reads every key, and all clients together read them at every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Planned>> {
        let nodes = nodes_read_last(client, clients, nodes);
        let look = |key, node: &String| FinalRead { operation: Planned::Read { key }, at: Some(node.clone()) };
        nodes.flat_map(|node| (0..self.keys()).map(move |key| look(key, node))).collect()
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Planned>> {
        let further = reader.share_of_keys_from(self.keys(), |key| Planned::Read { key });
        [self.last_look(reader.client, reader.clients, reader.nodes), further].concat()
    }

    fn resolve(planned: &Planned, memory: &Memory) -> KvOperation {
        match *planned {
            Planned::Read { key } => KvOperation::Read { key },
            Planned::Write { key, value } => KvOperation::Write { key, value },
            Planned::Cas { key, expected, new } => KvOperation::Cas { key, expected: Some(expected), new },
            Planned::CasLast { key, new } => {
                KvOperation::Cas { key, expected: memory.get(&key).copied().flatten(), new }
            }
        }
    }

    fn remember(memory: &mut Memory, operation: &KvOperation, outcome: &Outcome<Option<i64>>) {
        let Outcome::Ok(result) = outcome else { return };
        match *operation {
            KvOperation::Read { key } => memory.insert(key, *result),
            KvOperation::Write { key, value } => memory.insert(key, Some(value)),
            KvOperation::Cas { key, new, .. } => memory.insert(key, Some(new)),
        };
    }

    fn invocation(operation: &KvOperation) -> Invocation {
        let (function, key, value) = match *operation {
            KvOperation::Read { key } => ("read", key, Value::Nil),
            KvOperation::Write { key, value } => ("write", key, Value::Int(value)),
            KvOperation::Cas { key, expected, new } => {
                ("cas", key, Value::pair(expected.map_or(Value::Nil, Value::Int), Value::Int(new)))
            }
        };
        Invocation { function, key: Some(Value::Int(i64::from(key))), value }
    }

    fn completion(operation: &KvOperation, value: &Option<i64>) -> Value {
        match operation {
            KvOperation::Read { .. } => value.map_or(Value::Nil, Value::Int),
            KvOperation::Write { .. } | KvOperation::Cas { .. } => Kv::invocation(operation).value,
        }
    }

    fn checks(&self) -> Vec<Check> {
        vec![Check::Levels(Subject::Objects(ModelName::Kv)), final_state::explained_by_some_order(ModelName::Kv)]
    }

    /// A retried write may take effect after any other one, so only deletion can be detected.
    fn checks_with_repeats(&self) -> Vec<Check> {
        let something = final_state::with_repeated_writes(|_, read| *read != Value::Nil);
        vec![Check::Levels(Subject::Objects(ModelName::Kv)), something]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_xoshiro::Xoshiro256PlusPlus;

    fn plan(workload: &Kv, client: u32) -> Vec<Planned> {
        workload.plan(client, 4, 300, &mut Xoshiro256PlusPlus::seed_from_u64(7))
    }

    #[test]
    fn no_two_clients_write_the_same_value() {
        let mut written = std::collections::BTreeSet::new();
        for client in 0..4 {
            for planned in plan(&Kv::default(), client) {
                if let Planned::Write { value, .. } | Planned::CasLast { new: value, .. } = planned {
                    assert!(written.insert(value), "{value} is written twice");
                }
            }
        }
        assert!(written.len() > 400);
    }

    #[test]
    fn register_uses_one_key_and_few_values() {
        for planned in plan(&Kv::register(), 0) {
            match planned {
                Planned::Read { key } => assert_eq!(key, 0),
                Planned::Write { key, value } => assert!(key == 0 && (0..5).contains(&value)),
                Planned::Cas { key, expected, new } => {
                    assert!(key == 0 && (0..5).contains(&expected) && (0..5).contains(&new));
                }
                Planned::CasLast { .. } => panic!("the register's cas names its values"),
            }
        }
    }

    #[test]
    fn cas_last_expects_what_the_client_saw() {
        let mut memory = Memory::default();
        let cas = Planned::CasLast { key: 3, new: 9 };
        assert_eq!(Kv::resolve(&cas, &memory), KvOperation::Cas { key: 3, expected: None, new: 9 });
        Kv::remember(&mut memory, &KvOperation::Read { key: 3 }, &Outcome::Ok(Some(5)));
        assert_eq!(Kv::resolve(&cas, &memory), KvOperation::Cas { key: 3, expected: Some(5), new: 9 });
        Kv::remember(&mut memory, &KvOperation::Write { key: 3, value: 6 }, &Outcome::Info("timeout".to_owned()));
        assert_eq!(Kv::resolve(&cas, &memory), KvOperation::Cas { key: 3, expected: Some(5), new: 9 });
    }

    #[test]
    fn clients_together_read_every_key_at_every_node() {
        let nodes: Vec<String> = (1..=5).map(|n| format!("n{n}")).collect();
        for clients in [1, 2, 5, 7] {
            let mut seen = std::collections::BTreeSet::new();
            for client in 0..clients {
                let looks = Kv::default().last_look(client, clients, &nodes);
                assert!(looks.len() >= 8, "each client reads every key");
                seen.extend(looks.into_iter().map(|look| (look.at, format!("{:?}", look.operation))));
            }
            assert_eq!(seen.len(), 5 * 8, "{clients} clients");
        }
    }

    #[test]
    fn parameters_round_trip_and_invalid_ones_are_rejected() {
        let kv = Kv::default().with_keys(3);
        assert_eq!(Kv::default().with_parameters(&kv.parameters()), Ok(kv));
        for (bad, expected) in [(json!({"keys": 0, "values": null}), "from 1"), (json!({"key": 1}), "unknown field")] {
            assert!(Kv::default().with_parameters(&bad).unwrap_err().contains(expected));
        }
    }

    #[test]
    fn planned_operations_survive_json() {
        for planned in plan(&Kv::default(), 1).into_iter().chain(plan(&Kv::register(), 1)) {
            let text = serde_json::to_string(&planned).unwrap();
            assert_eq!(serde_json::from_str::<Planned>(&text).unwrap(), planned);
        }
    }
}
