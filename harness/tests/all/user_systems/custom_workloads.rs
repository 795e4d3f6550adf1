//! Tests of systems that aren't replicated registers: two shards that serve transactions, with a custom claim and
//! model, and a lock service with a rule as its claim.

use std::collections::BTreeMap;
use std::sync::Arc;

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use shakedown::prelude::*;
use shakedown::system::Socket;
use shakedown::workloads::Workload;
use shakedown_checkers::model::{Call, Model};
use shakedown_checkers::transactions::Workload as Transactions;
use shakedown_checkers::{Subject, Value};
use shakedown_results::VerdictWord;
use shakedown_workloads::{Check, FinalRead, Invocation};

// ---- Two shards, list-append
// ------------------------------------------------------------------------------------------------

/// One step of a transaction: the list, and the value to append, or `None` to read.
type Step = (u32, Option<i64>);

/// Transactions of three steps over four lists.
#[derive(Clone)]
struct Lists;

const LISTS: u32 = 4;
/// Lists are append-only and reads return the whole list, so each list can be checked on its own.
const ONLY_GROWS: Rule = Rule { name: "only-grows", summary: "what was read of a list stays at its beginning" };

impl Workload for Lists {
    type Planned = Vec<Step>;
    type Operation = Vec<Step>;
    type Value = Vec<Vec<i64>>;
    type Memory = ();

    fn name(&self) -> &'static str {
        "lists"
    }

    fn setup(&self) -> Vec<Vec<Step>> {
        (0..LISTS).map(|list| vec![(list, Some(0))]).collect()
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Vec<Step>> {
        let mut fresh = i64::from(client) + 1;
        let mut transaction = || {
            // All lists of a transaction are on the same shard.
            let shard = chance.random_range(0..2);
            let mut step = || {
                fresh += i64::from(clients);
                (shard + 2 * chance.random_range(0..LISTS / 2), chance.random_bool(0.5).then_some(fresh))
            };
            (0..3).map(|_| step()).collect()
        };
        (0..operations).map(|_| transaction()).collect()
    }

    /// Both nodes must answer.
    fn probe(&self, client: u32, attempt: u32) -> Vec<Vec<Step>> {
        let value = 1_000_000 * (i64::from(attempt) + 1) + i64::from(client);
        (0..2).map(|list| vec![(list, Some(value))]).collect()
    }

    fn last_look(&self, _: u32, _: u32, _: &[String]) -> Vec<FinalRead<Vec<Step>>> {
        let all_of = |shard| FinalRead { operation: vec![(shard, None), (shard + 2, None)], at: None };
        vec![all_of(0), all_of(1)]
    }

    fn resolve(planned: &Vec<Step>, (): &()) -> Vec<Step> {
        planned.clone()
    }

    fn invocation(operation: &Vec<Step>) -> Invocation {
        let unread = vec![None; operation.len()];
        Invocation { function: "txn", key: None, value: steps(operation, &unread) }
    }

    fn completion(operation: &Vec<Step>, read: &Vec<Vec<i64>>) -> Value {
        steps(operation, &read.iter().map(Some).collect::<Vec<_>>())
    }

    fn checks(&self) -> Vec<Check> {
        vec![Check::Levels(Subject::Transactions(Transactions::ListAppend)), Check::model(ONLY_GROWS, Growing)]
    }

    fn figures(&self, history: &shakedown_checkers::History) -> Vec<(&'static str, u64)> {
        vec![("transactions", history.len() as u64)]
    }
}

/// Formats steps as Elle does: `[["append", 1, 7], ["r", 2, [3, 4]]]`.
fn steps(operation: &[Step], read: &[Option<&Vec<i64>>]) -> Value {
    let list = |values: &Vec<i64>| Value::List(values.iter().copied().map(Value::Int).collect());
    let step = |(&(list_id, append), read): (&Step, &Option<&Vec<i64>>)| {
        let (function, value) = match append {
            Some(value) => ("append", Value::Int(value)),
            None => ("r", read.map_or(Value::Nil, list)),
        };
        Value::List([Value::text(function), Value::Int(i64::from(list_id)), value].into())
    };
    Value::List(operation.iter().zip(read).map(step).collect())
}

/// The state is the longest value read of each list so far.
struct Growing;

impl Model for Growing {
    type State = BTreeMap<Value, Vec<Value>>;

    fn initial(&self) -> Self::State {
        BTreeMap::new()
    }

    fn step(&self, state: &Self::State, call: Call<'_>) -> Option<Self::State> {
        let mut state = state.clone();
        let Some(Value::List(steps)) = call.result else { return Some(state) };
        for step in steps {
            let Value::List(step) = step else { return None };
            let [_, list, Value::List(read)] = &**step else { continue };
            let known = state.entry(list.clone()).or_default();
            if !read.starts_with(known) {
                return None;
            }
            *known = read.to_vec();
        }
        Some(state)
    }
}

/// Even lists are on the first node, odd ones on the second. Each node executes one transaction at a time.
struct Shards {
    forgets_last: bool,
}

#[derive(Serialize, Deserialize)]
struct Asked {
    number: u64,
    steps: Vec<Step>,
}

impl System for Shards {
    type Client = ShardClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let forgets_last = self.forgets_last;
        async move {
            let socket = node.bind(7000)?;
            let mut lists: BTreeMap<u32, Vec<i64>> = match node.disk.read("lists") {
                Ok(bytes) => bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()).try_fold(
                    BTreeMap::new(),
                    |mut lists: BTreeMap<u32, Vec<i64>>, line| {
                        let (list, value): (u32, i64) = serde_json::from_slice(line)?;
                        lists.entry(list).or_default().push(value);
                        Ok::<_, Failure>(lists)
                    },
                )?,
                Err(_) => BTreeMap::new(),
            };
            if forgets_last {
                for list in lists.values_mut() {
                    list.pop();
                }
            }
            loop {
                let (from, bytes) = socket.receive().await;
                let Asked { number, steps } = serde_json::from_slice(&bytes)?;
                let mut answer = Vec::new();
                for (list, append) in steps {
                    let values = lists.entry(list).or_default();
                    if let Some(value) = append {
                        node.disk.append("lists", format!("{}\n", serde_json::json!([list, value])).as_bytes())?;
                        values.push(value);
                    }
                    answer.push(values.clone());
                }
                socket.send(&from, &serde_json::to_vec(&(number, answer))?);
            }
        }
    }

    fn client(&self, client: Client) -> ShardClient {
        ShardClient { socket: client.bind(0).expect("a port is free"), client, number: 0 }
    }
}

struct ShardClient {
    client: Client,
    socket: Socket,
    number: u64,
}

impl Invoke<Lists> for ShardClient {
    async fn invoke(&mut self, operation: &Vec<Step>) -> Outcome<Vec<Vec<i64>>> {
        self.number += 1;
        let asked = Asked { number: self.number, steps: operation.clone() };
        let shard = operation.first().map_or(0, |(list, _)| *list as usize % self.client.cluster.len());
        let to = Address { host: Arc::clone(&self.client.cluster[shard]), port: 7000 };
        self.socket.send(&to, &serde_json::to_vec(&asked).expect("it can be serialized"));
        let answered = async {
            loop {
                let (_, bytes) = self.socket.receive().await;
                let (number, read): (u64, Vec<Vec<i64>>) = serde_json::from_slice(&bytes).expect("nodes speak JSON");
                if number == self.number {
                    return read;
                }
            }
        };
        match tokio::time::timeout(Duration::from_millis(100), answered).await {
            Ok(read) => Outcome::Ok(read),
            Err(_) => Outcome::Info("a shard does not answer".to_owned()),
        }
    }
}

#[test]
#[ignore = "long"]
fn two_shards_without_a_leader_are_strictly_serializable() {
    let out = tempfile::tempdir().expect("files can be written");
    let shards = |forgets_last| {
        let test =
            test(Shards { forgets_last }).nodes(2).workload(Lists).out(out.path()).faults(&["kill", "loss", "one-way"]);
        test.claim(StrictSerializable).claim(ONLY_GROWS).time(Duration::from_secs(2)).operations(100)
    };
    let summary = shards(false).seeds(0..12).verify_determinism().check().expect("it holds");
    assert!(summary.runs.iter().all(|run| run.figures["transactions"] > 100 && run.recovered));
    let targets = summary.runs.iter().flat_map(|run| &run.applied_faults).filter(|fault| fault.began.is_some());
    assert!(targets.count() > 6, "of a system that has no leader, no fault waits for one");
    let failure = shards(true).clients(2).operations(15).check().expect_err("it forgets").to_string();
    assert!(failure.contains("is broken"), "{failure}");
}

#[test]
#[ignore = "long"]
fn a_custom_claim_is_checked_by_a_custom_model() {
    let out = tempfile::tempdir().expect("files can be written");
    let test =
        test(Shards { forgets_last: true }).nodes(2).workload(Lists).out(out.path()).claim(ONLY_GROWS).operations(15);
    // The search of a custom model is exponential in the operations that a kill leaves open.
    let failure = test.clients(2).faults(&["kill", "crash"]).check().expect_err("it forgets").to_string();
    assert!(failure.contains("only-grows is broken"), "{failure}");
}

// ---- A lock
// -----------------------------------------------------------------------------------------------------------------

/// Clients acquire and release a lock.
#[derive(Clone)]
struct Locking;

const MUTUAL_EXCLUSION: Rule = Rule { name: "mutual-exclusion", summary: "no two clients hold the lock at once" };

/// A planned operation: acquire the lock or release it if held, or only release it at the end of the run.
#[derive(Clone, Serialize, Deserialize)]
enum Planned {
    Turn,
    Rest,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Intent {
    Acquire,
    Release,
    FinalRead,
}

/// At most one holder at a time. Reading the state is always allowed.
struct Exclusive;

impl Model for Exclusive {
    type State = Option<u32>;

    fn initial(&self) -> Option<u32> {
        None
    }

    fn step(&self, holder: &Option<u32>, call: Call<'_>) -> Option<Option<u32>> {
        match (call.function, holder) {
            ("acquire", None) => Some(Some(call.process)),
            ("release", Some(process)) => (*process == call.process).then_some(None),
            ("look", holder) => Some(*holder),
            _ => None,
        }
    }

    fn distinguishes_processes(&self) -> bool {
        true
    }
}

impl Workload for Locking {
    type Planned = Planned;
    type Operation = Intent;
    type Value = ();
    type Memory = bool;

    fn name(&self) -> &'static str {
        "lock"
    }

    fn plan(&self, _: u32, _: u32, operations: usize, _: &mut impl Rng) -> Vec<Planned> {
        vec![Planned::Turn; operations]
    }

    fn probe(&self, _: u32, _: u32) -> Vec<Planned> {
        vec![Planned::Rest]
    }

    fn resolve(planned: &Planned, holds: &bool) -> Intent {
        match (planned, holds) {
            (_, true) => Intent::Release,
            (Planned::Turn, false) => Intent::Acquire,
            (Planned::Rest, false) => Intent::FinalRead,
        }
    }

    fn remember(holds: &mut bool, intent: &Intent, outcome: &Outcome<()>) {
        match (intent, outcome) {
            (Intent::Acquire, Outcome::Ok(())) => *holds = true,
            (Intent::Release, Outcome::Ok(()) | Outcome::Info(_)) => *holds = false,
            _ => {}
        }
    }

    fn invocation(intent: &Intent) -> Invocation {
        let function = match intent {
            Intent::Acquire => "acquire",
            Intent::Release => "release",
            Intent::FinalRead => "look",
        };
        Invocation { function, key: None, value: Value::Nil }
    }

    fn completion(_: &Intent, (): &()) -> Value {
        Value::Nil
    }

    fn checks(&self) -> Vec<Check> {
        vec![Check::model(MUTUAL_EXCLUSION, Exclusive)]
    }
}

/// A single process that keeps the holder of the lock in memory.
struct LockService;

impl System for LockService {
    type Client = LockClient;

    #[expect(clippy::manual_async_fn, reason = "an async function would borrow the system")]
    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async move {
            let socket = node.bind(7000)?;
            let mut holder: Option<(u32, u64)> = None;
            loop {
                let (from, bytes) = socket.receive().await;
                let (intent, number, hold): (Intent, u64, (u32, u64)) = serde_json::from_slice(&bytes)?;
                let granted = match intent {
                    Intent::Acquire => holder.is_none_or(|held| held == hold),
                    Intent::Release | Intent::FinalRead => true,
                };
                match intent {
                    Intent::Acquire if granted => holder = Some(hold),
                    Intent::Release if holder == Some(hold) => holder = None,
                    _ => {}
                }
                socket.send(&from, &serde_json::to_vec(&(number, granted))?);
            }
        }
    }

    fn client(&self, client: Client) -> LockClient {
        LockClient { socket: client.bind(0).expect("a port is free"), client, number: 0, hold: 0 }
    }
}

struct LockClient {
    client: Client,
    socket: Socket,
    number: u64,
    /// The number of the request that acquired the lock.
    hold: u64,
}

impl Invoke<Locking> for LockClient {
    async fn invoke(&mut self, intent: &Intent) -> Outcome<()> {
        self.number += 1;
        if *intent == Intent::Acquire {
            self.hold = self.number;
        }
        let request =
            serde_json::to_vec(&(intent, self.number, (self.client.number, self.hold))).expect("it can be serialized");
        let to = Address { host: self.client.home().clone(), port: 7000 };
        for _ in 0..60 {
            self.socket.send(&to, &request);
            let answer = tokio::time::timeout(Duration::from_millis(50), self.socket.receive()).await;
            let Ok((_, bytes)) = answer else { continue };
            let (number, granted): (u64, bool) = serde_json::from_slice(&bytes).expect("nodes speak JSON");
            if number == self.number {
                return if granted { Outcome::Ok(()) } else { Outcome::Fail("somebody holds it".to_owned()) };
            }
        }
        Outcome::Info("no answer".to_owned())
    }
}

#[test]
#[ignore = "long"]
fn a_lock_service_is_checked_by_a_rule() {
    let out = tempfile::tempdir().expect("files can be written");
    let lock = || test(LockService).nodes(1).workload(Locking).claim(MUTUAL_EXCLUSION).out(out.path());
    let unreliable = || lock().faults(&["loss", "delay"]).seeds(0..12);
    unreliable().verify_determinism().run();

    let summary = unreliable().mild().check().expect("it holds");
    for run in &summary.runs {
        assert_eq!(run.claims[0].claim, "mutual-exclusion");
        assert!(run.claims[0].verdict == VerdictWord::Valid && run.operations.ok > 20, "{:?}", run.operations);
        assert!(run.fingerprint.is_empty(), "nothing else is judged of it");
    }
    let failure = lock().faults(&["crash"]).check().expect_err("it forgets who holds it").to_string();
    assert!(failure.contains("lock-service lock seed") && failure.contains("mutual-exclusion is broken"), "{failure}");
}
