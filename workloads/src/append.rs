//! **Append**: get and append on strings. A lost, duplicated or misplaced write remains visible in every later read.

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::{ModelName, Subject, Value};

use crate::workload::{nodes_read_last, unique, unique_for_probe};
use crate::{Check, FinalRead, Invocation, Reader, Workload, final_state};

/// Clients read and append to strings under a few keys. No piece is appended twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Append {
    /// Number of keys.
    pub keys: u32,
}

impl Default for Append {
    /// Six keys.
    fn default() -> Append {
        Append { keys: 6 }
    }
}

/// An operation, also in plans.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum AppendOperation {
    /// Reads the string under a key.
    Get {
        /// The key.
        key: u32,
    },
    /// Appends a piece to the string under a key.
    Append {
        /// The key.
        key: u32,
        /// The piece: a number, which appears in the string after a space.
        piece: i64,
    },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Parameters {
    keys: u32,
}

/// Formats pieces as a string.
fn text(pieces: &[i64]) -> String {
    pieces.iter().map(|piece| format!(" {piece}")).collect()
}

impl Workload for Append {
    type Planned = AppendOperation;
    type Operation = AppendOperation;
    /// The pieces of a string in order.
    type Value = Vec<i64>;
    type Memory = ();

    fn name(&self) -> &'static str {
        "append"
    }

    fn summary(&self) -> &'static str {
        "get and append on six strings; no piece is appended twice"
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"keys": self.keys})
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Append, String> {
        let Parameters { keys } = crate::workload::parameters_as::<Parameters>(parameters)?;
        if keys == 0 { Err("expected `keys` from 1".to_owned()) } else { Ok(Append { keys }) }
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<AppendOperation> {
        (0..operations)
            .map(|nth| {
                let key = chance.random_range(0..self.keys);
                let piece = unique(client, clients, nth);
                if chance.random_bool(0.5) {
                    AppendOperation::Get { key }
                } else {
                    AppendOperation::Append { key, piece }
                }
            })
            .collect()
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<AppendOperation> {
        vec![AppendOperation::Append { key: client % self.keys, piece: unique_for_probe(client, attempt) }]
    }

    /// All clients together read every key at every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<AppendOperation>> {
        let look = |key, node: &String| FinalRead { operation: AppendOperation::Get { key }, at: Some(node.clone()) };
        nodes_read_last(client, clients, nodes)
            .flat_map(|node| (0..self.keys).map(move |key| look(key, node)))
            .collect()
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<AppendOperation>> {
        let further = reader.share_of_keys_from(self.keys, |key| AppendOperation::Get { key });
        [self.last_look(reader.client, reader.clients, reader.nodes), further].concat()
    }

    fn resolve(planned: &AppendOperation, (): &()) -> AppendOperation {
        planned.clone()
    }

    fn invocation(operation: &AppendOperation) -> Invocation {
        let (function, key, value) = match operation {
            AppendOperation::Get { key } => ("get", key, Value::Nil),
            AppendOperation::Append { key, piece } => ("append", key, Value::text(&text(&[*piece]))),
        };
        Invocation { function, key: Some(Value::Int(i64::from(*key))), value }
    }

    fn completion(operation: &AppendOperation, pieces: &Vec<i64>) -> Value {
        match operation {
            AppendOperation::Get { .. } => Value::text(&text(pieces)),
            AppendOperation::Append { .. } => Append::invocation(operation).value,
        }
    }

    fn checks(&self) -> Vec<Check> {
        vec![
            Check::Levels(Subject::Objects(ModelName::StringKv)),
            final_state::explained_by_some_order(ModelName::StringKv),
        ]
    }

    /// A retried piece may occur in a string twice, but no piece may be missing.
    fn checks_with_repeats(&self) -> Vec<Check> {
        let every_piece = final_state::with_repeated_writes(|piece, string| match (piece, string) {
            (Value::Text(piece), Value::Text(string)) => string.split(' ').any(|one| one == piece.trim_start()),
            _ => false,
        });
        vec![Check::Levels(Subject::Objects(ModelName::StringKv)), every_piece]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_xoshiro::Xoshiro256PlusPlus;

    #[test]
    fn pieces_are_distinct_and_formatted_separately() {
        let mut pieces = std::collections::BTreeSet::new();
        for client in 0..4 {
            for operation in Append::default().plan(client, 4, 200, &mut Xoshiro256PlusPlus::seed_from_u64(7)) {
                if let AppendOperation::Append { piece, .. } = operation {
                    assert!(pieces.insert(piece), "{piece} is appended twice");
                }
            }
        }
        assert!(pieces.len() > 300);
        let get = AppendOperation::Get { key: 1 };
        assert_eq!(Append::completion(&get, &vec![1, 12]), Value::text(" 1 12"));
        assert_eq!(Append::invocation(&AppendOperation::Append { key: 1, piece: 12 }).value, Value::text(" 12"));
    }

    #[test]
    fn parameters_round_trip_and_invalid_ones_are_rejected() {
        let append = Append { keys: 3 };
        assert_eq!(Append::default().with_parameters(&append.parameters()), Ok(append));
        assert!(Append::default().with_parameters(&json!({"keys": 0})).unwrap_err().contains("from 1"));
    }
}
