//! **Counters**: every increment must count exactly once in the end, as for the likes of a post.

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::invariants::{Invariant, Options};
use shakedown_checkers::{ModelName, Subject, Value};

use crate::set::WRITES_KEPT;
use crate::workload::nodes_read_last;
use crate::{Check, Era, FinalRead, Invocation, Reader, Workload};

/// Clients increment a few counters, sometimes decrement them, and read them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counter {
    /// Number of counters.
    pub keys: u32,
}

impl Default for Counter {
    /// Four counters.
    fn default() -> Counter {
        Counter { keys: 4 }
    }
}

/// An operation, also in plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum CounterOperation {
    /// Reads a counter, which starts at 0.
    Read {
        /// The counter.
        key: u32,
    },
    /// Adds to a counter.
    Add {
        /// The counter.
        key: u32,
        /// The amount; negative to subtract.
        amount: i64,
    },
}

impl Workload for Counter {
    type Planned = CounterOperation;
    type Operation = CounterOperation;
    /// The value that a read returned; any number for an add.
    type Value = i64;
    type Memory = ();

    fn name(&self) -> &'static str {
        "counter"
    }

    fn summary(&self) -> &'static str {
        "add to four counters and read them, at the end on every node: every add counts exactly once"
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"keys": self.keys})
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Counter, String> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Parameters {
            keys: u32,
        }
        match crate::workload::parameters_as::<Parameters>(parameters)? {
            Parameters { keys: 0 } => Err("expected `keys` from 1".to_owned()),
            Parameters { keys } => Ok(Counter { keys }),
        }
    }

    fn plan(&self, _: u32, _: u32, operations: usize, chance: &mut impl Rng) -> Vec<CounterOperation> {
        let mut draw = |_| {
            let key = chance.random_range(0..self.keys);
            match chance.random_range(0..10) {
                0..4 => CounterOperation::Read { key },
                4 => CounterOperation::Add { key, amount: -1 },
                _ => CounterOperation::Add { key, amount: 1 },
            }
        };
        (0..operations).map(&mut draw).collect()
    }

    fn in_era(&self, planned: CounterOperation, era: Era) -> CounterOperation {
        match planned {
            CounterOperation::Read { key } => CounterOperation::Read { key: era.key(key, self.keys) },
            CounterOperation::Add { key, amount } => {
                CounterOperation::Add { key: era.key(key, self.keys), amount: amount * era.amount() }
            }
        }
    }

    fn probe(&self, client: u32, _: u32) -> Vec<CounterOperation> {
        vec![CounterOperation::Add { key: client % self.keys, amount: 1 }]
    }

    /// All clients together read every counter at every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<CounterOperation>> {
        let look = |key, node: &String| FinalRead { operation: CounterOperation::Read { key }, at: Some(node.clone()) };
        nodes_read_last(client, clients, nodes)
            .flat_map(|node| (0..self.keys).map(move |key| look(key, node)))
            .collect()
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<CounterOperation>> {
        let further = reader.share_of_keys_from(self.keys, |key| CounterOperation::Read { key });
        [self.last_look(reader.client, reader.clients, reader.nodes), further].concat()
    }

    fn resolve(planned: &CounterOperation, (): &()) -> CounterOperation {
        *planned
    }

    fn invocation(operation: &CounterOperation) -> Invocation {
        let (function, key, value) = match *operation {
            CounterOperation::Read { key } => ("read", key, Value::Nil),
            CounterOperation::Add { key, amount } => ("add", key, Value::Int(amount)),
        };
        Invocation { function, key: Some(Value::Int(key.into())), value }
    }

    fn completion(operation: &CounterOperation, value: &i64) -> Value {
        match operation {
            CounterOperation::Read { .. } => Value::Int(*value),
            CounterOperation::Add { .. } => Counter::invocation(operation).value,
        }
    }

    fn checks(&self) -> Vec<Check> {
        vec![
            Check::Levels(Subject::Objects(ModelName::Counter)),
            Check::invariant(WRITES_KEPT, Invariant::Counter, Options::default()).in_the_last_look(),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::{Info, Ok};
    use crate::testing::{Judged, distinct_final_reads, round_trips_through_json};

    #[test]
    fn every_counter_is_read_at_every_node_at_the_end() {
        assert_eq!(distinct_final_reads(&Counter::default(), 3), 5 * 4);
        round_trips_through_json(&Counter::default());
    }

    #[test]
    fn every_add_counts_once_at_the_end() {
        let add = |process, outcome| (process, CounterOperation::Add { key: 2, amount: 1 }, outcome);
        let read = |value| (9, CounterOperation::Read { key: 2 }, Ok(value));
        let broken = |[early, last]: [i64; 2]| {
            let ran = [add(0, Ok(0)), add(2, Ok(0)), read(early), add(1, Info("timeout".to_owned())), read(last)];
            Judged::new(&Counter::default(), &ran).broken()
        };
        assert!(broken([0, 2]).is_empty() && broken([2, 3]).is_empty(), "a late read loses nothing");
        assert_eq!(broken([2, 1]), ["counter-too-low"]);
        assert_eq!(broken([2, 4]), ["counter-too-high"]);
    }
}
