//! **Transactions** as workloads define them and stores execute them.
//!
//! ```text
//!   Transaction  r 3, append 3 7      Program::next ──► steps ──► the store ──► their results
//!   Transfer     r a, r b, then w …        ▲                                       │
//!                                          └───────────────────────────────────────┘   until it commits or aborts
//! ```
//!
//! A store supports all transactional workloads with a single function: it asks the operation for its next steps,
//! passes their results back, and commits when there are no more steps.
//!
//! ```
//! use std::collections::BTreeMap;
//! use shakedown_workloads::txn::{Found, Next, Program, Step};
//! use shakedown_workloads::{Invoke, Outcome, Workload};
//!
//! /// A store for one client.
//! struct Alone(BTreeMap<u32, Found>);
//!
//! impl<W> Invoke<W> for Alone
//! where
//!     W: Workload,
//!     W::Operation: Program<Answer = W::Value>,
//! {
//!     async fn invoke(&mut self, operation: &W::Operation) -> Outcome<W::Value> {
//!         let (mut values, mut found) = (self.0.clone(), Vec::new());
//!         loop {
//!             match operation.next(&found) {
//!                 Next::Steps(steps) => found.extend(steps.iter().map(|step|
//!                 step.apply(values.entry(step.key()).or_default()))), Next::Commit => break,
//!                 Next::Abort(why) => return Outcome::Fail(why.to_owned()),
//!             }
//!         }
//!         self.0 = values;
//!         Outcome::Ok(operation.answer(found))
//!     }
//! }
//! ```

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use shakedown_checkers::Value;

use crate::check::items;
use crate::reader::numbers;
use crate::workload::{unique, unique_for_probe};
use crate::{FinalRead, Invocation, Reader};

/// One step of a transaction, on one key. A key always holds either a list or a register.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Step {
    /// Reads the key, including earlier changes by the same transaction.
    #[serde(rename = "r")]
    Read(u32),
    /// Appends an element to the list under the key.
    #[serde(rename = "append")]
    Append(u32, i64),
    /// Sets the register under the key.
    #[serde(rename = "w")]
    Write(u32, i64),
}

/// The result of a step. Only reads return a value; other steps return [`Found::Nothing`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Found {
    /// The key was never written.
    #[default]
    Nothing,
    /// The value of a register.
    Number(i64),
    /// The elements of a list.
    List(Vec<i64>),
}

/// The next action of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Executes these steps in order. None of them depends on the results of the others.
    Steps(Vec<Step>),
    /// Commits the transaction.
    Commit,
    /// Aborts the transaction. The operation fails with this reason.
    Abort(&'static str),
}

/// An operation that runs as a transaction.
pub trait Program {
    /// The result for the client.
    type Answer;

    /// Returns the next action, given the results of all steps so far. Equal results must lead to the same action.
    fn next(&self, found: &[Found]) -> Next;

    /// Returns the client's result of a committed transaction, given the results of its steps.
    fn answer(&self, found: Vec<Found>) -> Self::Answer;
}

/// A transaction whose steps are all known in advance.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Transaction {
    /// Its steps.
    #[serde(rename = "txn")]
    pub steps: Vec<Step>,
}

impl Program for Transaction {
    type Answer = Vec<Found>;

    fn next(&self, found: &[Found]) -> Next {
        match self.steps.get(found.len()..) {
            Some(rest) if !rest.is_empty() => Next::Steps(rest.to_vec()),
            _ => Next::Commit,
        }
    }

    fn answer(&self, found: Vec<Found>) -> Vec<Found> {
        found
    }
}

impl Step {
    /// The key of the step.
    pub fn key(self) -> u32 {
        match self {
            Step::Read(key) | Step::Append(key, _) | Step::Write(key, _) => key,
        }
    }

    /// Returns true if the step only reads.
    pub fn is_read(self) -> bool {
        matches!(self, Step::Read(_))
    }

    /// Applies the step to the value under its key, and returns the result.
    pub fn apply(self, value: &mut Found) -> Found {
        match self {
            Step::Read(_) => return value.clone(),
            Step::Write(_, new) => *value = Found::Number(new),
            Step::Append(_, element) => match value {
                Found::List(list) => list.push(element),
                Found::Nothing | Found::Number(_) => *value = Found::List(vec![element]),
            },
        }
        Found::Nothing
    }

    /// Formats the step as Elle does: `["r", 3, null]`, `["append", 3, 7]`, `["w", 3, 7]`.
    fn shown(self, found: Option<&Found>) -> Value {
        let (word, value) = match self {
            Step::Read(_) => ("r", found.map_or(Value::Nil, Found::shown)),
            Step::Append(_, value) => ("append", Value::Int(value)),
            Step::Write(_, value) => ("w", Value::Int(value)),
        };
        Value::List([Value::text(word), Value::Int(i64::from(self.key())), value].into())
    }
}

impl Found {
    /// Returns the value of a register, or `None` if there is none.
    pub fn number(&self) -> Option<i64> {
        match self {
            Found::Number(number) => Some(*number),
            Found::Nothing | Found::List(_) => None,
        }
    }

    fn shown(&self) -> Value {
        match self {
            Found::Nothing => Value::Nil,
            Found::Number(number) => Value::Int(*number),
            Found::List(elements) => Value::List(elements.iter().copied().map(Value::Int).collect()),
        }
    }
}

/// Returns the invocation of a transaction with these steps, to record in the history.
pub(crate) fn invocation(steps: &[Step]) -> Invocation {
    Invocation { function: "txn", key: None, value: completion(steps, &[]) }
}

/// Returns the completion of a transaction, given the results of its steps, to record in the history.
pub(crate) fn completion(steps: &[Step], found: &[Found]) -> Value {
    Value::List(steps.iter().enumerate().map(|(at, step)| step.shown(found.get(at))).collect())
}

/// A client's reads of the keys from `first` on that were written since the last probes began, or in the whole run.
pub(crate) fn reads_of_written(reader: Reader<'_>, first: u32, per_transaction: usize) -> Vec<FinalRead<Transaction>> {
    let keys = numbers(reader.unread().flat_map(|transaction| written_keys(transaction.argument())));
    let steps: Vec<Step> = keys.range(first..).copied().map(Step::Read).collect();

    let reads: Vec<_> = steps.chunks(per_transaction).map(|steps| Transaction { steps: steps.into() }).collect();
    reader.share_of(&reads)
}

/// The keys that a recorded transaction changes.
fn written_keys(steps: &Value) -> impl Iterator<Item = &Value> {
    items(steps).iter().filter_map(|step| match items(step) {
        [Value::Text(kind), key, _] if &**kind != "r" => Some(key),
        _ => None,
    })
}

/// The number of keys and the amount of contention.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Contention {
    /// Number of keys.
    pub keys: u32,
    /// Maximum number of keys in a transaction.
    pub most: u32,
    /// Percentage of draws that choose key 0 directly, in addition to those that choose it by chance.
    pub hot: u32,
}

impl Default for Contention {
    /// Twelve keys, up to four per transaction. Key 0 is drawn about twice as often as others.
    fn default() -> Contention {
        Contention { keys: 12, most: 4, hot: 10 }
    }
}

impl Contention {
    /// The default, or a quarter of its keys, so that nearly all transactions conflict.
    pub(crate) fn varied(chance: &mut impl Rng) -> Contention {
        let usual = Contention::default();
        if chance.random_range(0..3) == 0 { Contention { keys: 3, most: 3, ..usual } } else { usual }
    }

    /// Reads and validates the parameters of a plan.
    pub(crate) fn from_plan(parameters: &serde_json::Value) -> Result<Contention, String> {
        let found = crate::workload::parameters_as::<Contention>(parameters)?;
        match found {
            Contention { keys: 1.., most: 1.., hot: 0..=100 } => Ok(found),
            _ => Err("expected `keys` and `most` from 1, and `hot` from 0 to 100".to_owned()),
        }
    }

    /// Generates the transactions of one client. A third of them only read. In the others, each key is read, written,
    /// or read and then written.
    pub(crate) fn draw(
        &self,
        (client, clients, operations): (u32, u32, usize),
        write: fn(u32, i64) -> Step,
        chance: &mut impl Rng,
    ) -> Vec<Transaction> {
        let mut written = 0;
        let mut transaction = |_| {
            let only_reads = chance.random_range(0..3) == 0;
            let wanted = chance.random_range(1..=self.most.min(self.keys)) as usize;
            let mut keys: Vec<u32> = Vec::new();
            while keys.len() < wanted {
                let is_hot = !keys.contains(&0) && chance.random_range(0..100) < self.hot;
                let key = if is_hot { 0 } else { chance.random_range(0..self.keys) };
                if !keys.contains(&key) {
                    keys.push(key);
                }
            }
            let mut steps = Vec::new();
            for key in keys {
                let kind = if only_reads { 0 } else { chance.random_range(0..3) };
                if kind != 1 {
                    steps.push(Step::Read(key));
                }
                if kind != 0 {
                    steps.push(write(key, unique(client, clients, written)));
                    written += 1;
                }
            }
            Transaction { steps }
        };
        (0..operations).map(&mut transaction).collect()
    }

    /// Writes to every key, so that every shard must respond. Uses transactions of the usual maximum size.
    pub(crate) fn probe(&self, client: u32, attempt: u32, write: fn(u32, i64) -> Step) -> Vec<Transaction> {
        let keys: Vec<u32> = (0..self.keys).collect();
        let value = unique_for_probe(client, attempt);
        let of = |keys: &[u32]| Transaction { steps: keys.iter().map(|key| write(*key, value)).collect() };
        keys.chunks(self.most as usize).map(of).collect()
    }

    pub(crate) fn look(&self) -> Transaction {
        Transaction { steps: (0..self.keys).map(Step::Read).collect() }
    }
}

/// Returns true if no two transactions write the same value to a key.
#[cfg(test)]
pub(crate) fn writes_are_unique<'a>(transactions: impl IntoIterator<Item = &'a Transaction>) -> bool {
    let mut written = std::collections::BTreeSet::new();
    let mut steps = transactions.into_iter().flat_map(|transaction| &transaction.steps);
    steps.all(|step| step.is_read() || written.insert(format!("{step:?}")))
}
