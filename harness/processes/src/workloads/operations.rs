//! The operations of all workloads: how they are drawn, and their form in messages and in the history.

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use serde::de::DeserializeSeed;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use shakedown_checkers::Value;
use shakedown_engine::chance::Seed;
use shakedown_engine::plan::{self, ClientPlan};
use shakedown_history::internal::AValue;
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::{Step, Transaction};
use shakedown_workloads::{Invocation, Kv, ListAppend, Workload as _};

use super::options::{Options, Workload};
use crate::bodies::{Body, field};

/// The number of operations of `lin-kv` on each key. Longer histories with repeated values are slow to check.
const PER_REGISTER: i64 = 60;

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    Echo(String),
    Generate,
    /// Adds to a set or a counter, or broadcasts.
    Add(i64),
    /// Reads a set or a counter.
    Read,
    Register(KvOperation),
    Txn(Vec<Step>),
    Send(u32, i64),
    /// Chooses the logs that the client polls.
    Assign(Vec<u32>),
    Poll,
}

/// Spreads the operations evenly over time, and randomly over the clients.
pub fn draw(options: &Options, seed: u64) -> Vec<ClientPlan> {
    let chance = &mut Seed(seed).stream("operations");
    let mut keys =
        Keys { active: (0..options.key_count as u32).map(|key| (key, 0)).collect(), next: options.key_count as u32 };
    let mut clients = vec![(0, ClientPlan { operations: Vec::new() }); options.clients()];
    for nth in 0..(options.rate * options.time_limit as f64) as i64 {
        let at_ms = ((nth as f64 + chance.random::<f64>()) * 1e3 / options.rate) as u64;
        let (last_ms, client) = &mut clients[chance.random_range(0..options.clients())];
        let operation = match options.workload {
            Workload::Kafka if client.operations.is_empty() => keys.assignment(chance),
            _ => operation(options, nth, &mut keys, chance),
        };
        client
            .operations
            .push(plan::Step { after_ms: at_ms - std::mem::replace(last_ms, at_ms), operation: json!(operation) });
    }
    clients.into_iter().map(|(_, client)| client).collect()
}

fn operation(options: &Options, nth: i64, keys: &mut Keys, chance: &mut impl Rng) -> Operation {
    use Workload::*;
    let (reads, most) = (chance.random_bool(0.5), options.max_writes_per_key);
    match options.workload {
        Echo => Operation::Echo(format!("Please echo {}", chance.random_range(0..128))),
        UniqueIds => Operation::Generate,
        Broadcast | GSet | GCounter | PnCounter if reads => Operation::Read,
        Broadcast | GSet => Operation::Add(nth),
        GCounter => Operation::Add(chance.random_range(0..5)),
        PnCounter => Operation::Add(chance.random_range(-5..5)),
        LinKv => {
            let (key, [value, new]) = ((nth / PER_REGISTER) as u32, [(); 2].map(|()| chance.random_range(0..5)));
            Operation::Register(match (reads, chance.random_bool(0.5)) {
                (true, _) => KvOperation::Read { key },
                (false, true) => KvOperation::Write { key, value },
                (false, false) => KvOperation::Cas { key, expected: Some(value), new },
            })
        }
        TxnListAppend | TxnRwRegister => {
            let write = if options.workload == TxnListAppend { Step::Append } else { Step::Write };
            let steps = 0..chance.random_range(1..=options.max_txn_length);
            let step = |_| {
                if chance.random_bool(0.5) {
                    Step::Read(keys.choose(chance).0)
                } else {
                    keys.write(most, chance, write)
                }
            };
            Operation::Txn(steps.map(step).collect())
        }
        Kafka if chance.random_bool(0.1) => keys.assignment(chance),
        Kafka if reads => Operation::Poll,
        Kafka => keys.write(most, chance, Operation::Send),
    }
}

/// The keys in use, each with its number of writes.
struct Keys {
    active: Vec<(u32, i64)>,
    next: u32,
}

impl Keys {
    /// Each key is twice as likely as the next one, as in Elle.
    fn choose(&mut self, chance: &mut impl Rng) -> &mut (u32, i64) {
        let position = chance.next_u64().leading_zeros() as usize % self.active.len();
        &mut self.active[position]
    }

    /// Creates a write of a new value. After `most` writes, a new key takes the place of the old one.
    fn write<T>(&mut self, most: i64, chance: &mut impl Rng, create: fn(u32, i64) -> T) -> T {
        let (next, slot) = (self.next, self.choose(chance));
        *slot = if slot.1 < most { (slot.0, slot.1 + 1) } else { (next, 1) };
        let (key, value) = *slot;
        self.next = next.max(key + 1);
        create(key, value)
    }

    fn assignment(&self, chance: &mut impl Rng) -> Operation {
        Operation::Assign(self.active.sample(chance, 4).map(|(key, _)| *key).collect())
    }
}

/// The form of JSON in a history.
pub fn value(json: &Json) -> Value {
    AValue::outermost().deserialize(json).unwrap_or_else(|_| Value::text(&json.to_string()))
}

impl Operation {
    pub fn invocation(&self) -> Invocation {
        let (function, value) = match self {
            Operation::Echo(text) => ("echo", Value::text(text)),
            Operation::Generate => ("generate", Value::Nil),
            Operation::Add(number) => ("add", Value::Int(*number)),
            Operation::Read => ("read", Value::Nil),
            Operation::Register(operation) => return Kv::invocation(operation),
            Operation::Txn(steps) => return ListAppend::invocation(&Transaction { steps: steps.clone() }),
            Operation::Send(key, message) => ("send", value(&json!([["send", key, message]]))),
            Operation::Assign(keys) => ("assign", value(&json!(keys))),
            Operation::Poll => ("poll", value(&json!([["poll"]]))),
        };
        Invocation { function, key: None, value }
    }

    /// The body of the request. The client adds its offsets to a poll.
    pub fn request(&self, workload: Workload) -> Json {
        match (self, workload) {
            (Operation::Echo(text), _) => json!({"type": "echo", "echo": text}),
            (Operation::Generate, _) => json!({"type": "generate"}),
            (Operation::Add(message), Workload::Broadcast) => json!({"type": "broadcast", "message": message}),
            (Operation::Add(element), Workload::GSet) => json!({"type": "add", "element": element}),
            (Operation::Add(delta), _) => json!({"type": "add", "delta": delta}),
            (Operation::Read, _) => json!({"type": "read"}),
            (Operation::Register(operation), _) => operation.request(),
            (Operation::Txn(steps), _) => Transaction { steps: steps.clone() }.request(),
            (Operation::Send(key, message), _) => json!({"type": "send", "key": key.to_string(), "msg": message}),
            (Operation::Assign(keys), _) => {
                json!({"type": "list_committed_offsets", "keys": keys.iter().map(u32::to_string).collect::<Json>()})
            }
            (Operation::Poll, _) => json!({"type": "poll"}),
        }
    }

    /// The result in a successful reply, as the history records it.
    pub fn result(&self, workload: Workload, reply: &Json) -> Result<Value, String> {
        let set = |name| {
            let elements: std::collections::BTreeSet<i64> = field(reply, name)?;
            Ok(Value::List(elements.into_iter().map(Value::Int).collect()))
        };
        match (self, workload) {
            (Operation::Echo(_), _) => field(reply, "echo").map(|echo| value(&echo)),
            (Operation::Generate, _) => {
                field::<Option<Json>>(reply, "id")?.map(|id| value(&id)).ok_or("`id` is null".to_owned())
            }
            (Operation::Read, Workload::Broadcast) => set("messages"),
            (Operation::Read, Workload::GSet) => set("value"),
            (Operation::Read, _) => field(reply, "value").map(Value::Int),
            (Operation::Register(KvOperation::Read { .. }), _) => field(reply, "value").map(|read| value(&read)),
            (Operation::Txn(steps), _) => {
                let transaction = Transaction { steps: steps.clone() };
                transaction.result(&Json::Null, reply).map(|found| ListAppend::completion(&transaction, &found))
            }
            (Operation::Send(key, message), _) => {
                let offset = field::<Option<i64>>(reply, "offset")?.ok_or("`offset` is null")?;
                Ok(value(&json!([["send", key, [offset, message]]])))
            }
            (Operation::Poll, _) => {
                let logs =
                    polled(reply)?.into_iter().map(|(key, pairs)| (Value::Int(key.into()), value(&json!(pairs))));
                Ok(Value::List([Value::pair(Value::text("poll"), Value::Map(logs.collect()))].into()))
            }
            (Operation::Add(_) | Operation::Register(_) | Operation::Assign(_), _) => Ok(self.invocation().value),
        }
    }
}

/// The offsets and messages of each key, in the order of the keys.
pub type Polled = Vec<(u32, Vec<[i64; 2]>)>;

pub fn polled(reply: &Json) -> Result<Polled, String> {
    let logs: std::collections::BTreeMap<u32, Option<Vec<[i64; 2]>>> = field(reply, "msgs")?;
    Ok(logs.into_iter().filter_map(|(key, pairs)| Some((key, pairs.filter(|pairs| !pairs.is_empty())?))).collect())
}
