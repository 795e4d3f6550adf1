//! **Write skew**: two people are on call, and one must stay. A person who wants to leave checks that the other is on
//! call. If both do so at once, both leave, unless transactions are serializable.

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::transactions::Workload as Transactions;
use shakedown_checkers::{
    Anomaly, Budget, History, Level, Operation as Recorded, Outcome, Rule, Subject, Undecided, Value, Verdict,
};

use crate::txn::{self, Found, Next, Program, Step};
use crate::workload::{nodes_read_last, unique, unique_for_probe};
use crate::{Check, FinalRead, Invocation, Workload};

/// The invariant that clients rely on. It follows from serializability, but not from snapshot isolation.
pub const ONE_STAYS: Rule =
    Rule { name: "one-stays", summary: "of two people on call, one always stays: no transaction finds both absent" };

/// Pairs of keys. A transaction reads both keys of a pair and may write one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteSkew {
    /// Number of pairs.
    pub pairs: u32,
}

impl Default for WriteSkew {
    /// Three pairs.
    fn default() -> WriteSkew {
        WriteSkew { pairs: 3 }
    }
}

/// An operation, also in plans. The keys of pair n are 2n and 2n + 1. A positive number or no value means that the
/// person is on call, a negative number that they are not. No number is written twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum WriteSkewOperation {
    /// Reads who is on call.
    Look {
        /// The pair.
        pair: u32,
    },
    /// Takes a person off call if both are on call.
    Leave {
        /// The key of the person who leaves.
        key: u32,
        /// A number that nobody else writes.
        number: i64,
    },
    /// Puts a person back on call, unless they already are.
    Return {
        /// The key of the person who returns.
        key: u32,
        /// A number that nobody else writes.
        number: i64,
    },
}

impl WriteSkewOperation {
    /// Returns the pair to read and the possible write.
    fn parts(self) -> (u32, Option<Step>) {
        match self {
            WriteSkewOperation::Look { pair } => (pair, None),
            WriteSkewOperation::Leave { key, number } => (key / 2, Some(Step::Write(key, -number))),
            WriteSkewOperation::Return { key, number } => (key / 2, Some(Step::Write(key, number))),
        }
    }

    /// Returns all steps that the operation may take.
    fn steps(self) -> Vec<Step> {
        let (pair, write) = self.parts();
        [Step::Read(2 * pair), Step::Read(2 * pair + 1)].into_iter().chain(write).collect()
    }
}

/// Returns true if this value means that the person is on call.
fn is_on_call(found: &Found) -> bool {
    found.number().is_none_or(|number| number > 0)
}

impl Program for WriteSkewOperation {
    type Answer = Vec<Found>;

    fn next(&self, found: &[Found]) -> Next {
        let (_, write) = self.parts();
        match (found, write) {
            ([], _) => Next::Steps(self.steps()[..2].to_vec()),
            ([first, second], Some(write)) => {
                let may = match self {
                    WriteSkewOperation::Leave { .. } => is_on_call(first) && is_on_call(second),
                    _ => !is_on_call(if write.key().is_multiple_of(2) { first } else { second }),
                };
                if may { Next::Steps(vec![write]) } else { Next::Commit }
            }
            _ => Next::Commit,
        }
    }

    fn answer(&self, found: Vec<Found>) -> Vec<Found> {
        found
    }
}

impl Workload for WriteSkew {
    type Planned = WriteSkewOperation;
    type Operation = WriteSkewOperation;
    /// The result of each step: two reads and, if it happened, a write.
    type Value = Vec<Found>;
    type Memory = ();

    fn name(&self) -> &'static str {
        "write-skew"
    }

    fn summary(&self) -> &'static str {
        "two people are on call and one must stay: each leaves only after finding the other on call"
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"pairs": self.pairs})
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<WriteSkew, String> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Parameters {
            pairs: u32,
        }
        match crate::workload::parameters_as::<Parameters>(parameters)? {
            Parameters { pairs: 0 } => Err("expected `pairs` from 1".to_owned()),
            Parameters { pairs } => Ok(WriteSkew { pairs }),
        }
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<WriteSkewOperation> {
        let mut draw = |nth| {
            let (key, number) = (chance.random_range(0..2 * self.pairs), unique(client, clients, nth));
            match chance.random_range(0..10) {
                0..2 => WriteSkewOperation::Look { pair: key / 2 },
                2..6 => WriteSkewOperation::Leave { key, number },
                _ => WriteSkewOperation::Return { key, number },
            }
        };
        (0..operations).map(&mut draw).collect()
    }

    /// Puts a person back on call and lets them leave again. One of the two operations writes, unless only this person
    /// is on call.
    fn probe(&self, client: u32, attempt: u32) -> Vec<WriteSkewOperation> {
        let (key, number) = (client % (2 * self.pairs), unique_for_probe(client, 2 * attempt));
        let other = unique_for_probe(client, 2 * attempt + 1);
        vec![WriteSkewOperation::Return { key, number }, WriteSkewOperation::Leave { key, number: other }]
    }

    /// All clients together read every pair through every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<WriteSkewOperation>> {
        let look =
            |pair, node: &String| FinalRead { operation: WriteSkewOperation::Look { pair }, at: Some(node.clone()) };
        nodes_read_last(client, clients, nodes)
            .flat_map(|node| (0..self.pairs).map(move |pair| look(pair, node)))
            .collect()
    }

    fn resolve(planned: &WriteSkewOperation, (): &()) -> WriteSkewOperation {
        *planned
    }

    /// Includes the possible write, because an operation of unknown outcome may have done it.
    fn invocation(operation: &WriteSkewOperation) -> Invocation {
        txn::invocation(&operation.steps())
    }

    fn completion(operation: &WriteSkewOperation, found: &Vec<Found>) -> Value {
        let steps = operation.steps();
        txn::completion(&steps[..found.len().min(steps.len())], found)
    }

    fn checks(&self) -> Vec<Check> {
        vec![
            Check::Levels(Subject::Transactions(Transactions::RwRegister)),
            Check::claim(ONE_STAYS, judge).following_from(&[Level::Serializable]),
        ]
    }
}

/// Returns the steps of a transaction in a history as kind, key and value.
fn steps(transaction: &Value) -> impl Iterator<Item = (&str, &Value, &Value)> {
    let steps: &[Value] = if let Value::List(steps) = transaction { steps } else { &[] };
    steps.iter().filter_map(|step| match step {
        Value::List(step) => match &**step {
            [Value::Text(word), key, value] => Some((&**word, key, value)),
            _ => None,
        },
        _ => None,
    })
}

/// Returns the keys of a pair that a transaction found absent, with their values.
fn absences<'a>(transaction: Recorded<'a>) -> impl Iterator<Item = (&'a Value, &'a Value)> {
    let read = steps(transaction.result()).filter(|(word, _, value)| *word == "r" && matches!(value, Value::Int(..0)));
    read.map(|(_, key, value)| (key, value))
}

/// Fails if a transaction found both people of a pair absent.
fn judge(history: &History, _: &Budget) -> Verdict {
    let mut succeeded = history.operations().filter(|operation| operation.outcome() == Outcome::Ok).peekable();
    if succeeded.peek().is_none() {
        return Verdict::Unknown(Undecided { reason: "no transaction succeeded".to_owned() });
    }
    let Some(witness) = succeeded.find(|transaction| absences(*transaction).count() == 2) else {
        return Verdict::Valid;
    };

    let absent: Vec<(&Value, &Value)> = absences(witness).collect();
    let writes_absence = |transaction: &Recorded<'_>| {
        steps(transaction.argument()).any(|(word, key, value)| word == "w" && absent.contains(&(key, value)))
    };
    let leavers: Vec<Recorded<'_>> = history.operations().filter(writes_absence).collect();

    let clients: Vec<String> = leavers.iter().map(|leaver| format!("client {}", leaver.process())).collect();
    let sentence = format!(
        "client {} found both {} and {} absent: {} left, each after finding the other on call",
        witness.process(),
        absent[0].0,
        absent[1].0,
        clients.join(" and "),
    );
    let proof = leavers.into_iter().chain([witness]).map(Recorded::id).collect();
    Verdict::Invalid(vec![Anomaly { name: "write-skew", proof, sentence, ..Anomaly::default() }])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::Ok;
    use crate::testing::{Judged, all_differ, distinct_final_reads, planned, round_trips_through_json};

    #[test]
    fn numbers_are_distinct_and_every_pair_is_read_at_the_end() {
        let numbers = planned(&WriteSkew::default()).into_iter().filter_map(|operation| match operation {
            WriteSkewOperation::Leave { number, .. } | WriteSkewOperation::Return { number, .. } => Some(number),
            WriteSkewOperation::Look { .. } => None,
        });
        assert!(all_differ(numbers));
        assert_eq!(distinct_final_reads(&WriteSkew::default(), 3), 5 * 3);
        round_trips_through_json(&WriteSkew::default());
    }

    #[test]
    fn nobody_leaves_alone_or_returns_twice() {
        let (leave, back) =
            (WriteSkewOperation::Leave { key: 1, number: 9 }, WriteSkewOperation::Return { key: 1, number: 9 });
        let (here, gone) = (Found::Nothing, Found::Number(-4));
        let writes = |operation: WriteSkewOperation, found: [&Found; 2]| {
            operation.next(&found.map(Found::clone)) != Next::Commit
        };
        assert!(writes(leave, [&here, &Found::Number(3)]));
        assert!(!writes(leave, [&gone, &here]) && !writes(leave, [&here, &gone]));
        assert!(writes(back, [&here, &gone]) && !writes(back, [&gone, &here]));
    }

    #[test]
    fn leaving_at_the_same_time_is_write_skew() {
        let leave = |key, number| WriteSkewOperation::Leave { key, number };
        let look = |found: [i64; 2]| (2, WriteSkewOperation::Look { pair: 0 }, Ok(found.map(Found::Number).to_vec()));
        let left = vec![Found::Nothing; 3];
        let first = (0, leave(0, 1), Ok(left.clone()));
        let judged = Judged::new(&WriteSkew::default(), &[first.clone(), (1, leave(1, 2), Ok(left)), look([-1, -2])]);
        assert_eq!(judged.broken(), ["write-skew"]);
        assert!(!judged.holds(Level::Serializable) && judged.holds(Level::SnapshotIsolation), "{:?}", judged.levels);
        let stayed = (1, leave(1, 2), Ok(vec![Found::Number(-1), Found::Nothing]));
        let judged = Judged::new(&WriteSkew::default(), &[first, stayed]);
        assert!(judged.broken().is_empty() && judged.holds(Level::StrictSerializable));
    }
}
