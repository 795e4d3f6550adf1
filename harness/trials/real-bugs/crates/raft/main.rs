//! raft 0.7.0, the consensus of TiKV. Promise: `ReadOnlyOption::LeaseBased` "ensures linearizability of the read only request
//! by relying on the leader lease", unless clocks are wrong. All clocks are right here: only the network fails.
//!
//! Options: `safe` reads with `ReadOnlyOption::Safe`, and `all` injects all faults.
use std::collections::BTreeMap;

use parts::{Journal, STORE, StoreAnswer, StoreClient};
use protobuf::Message as _;
use raft::prelude::{Config, Entry, HardState, Message};
use raft::storage::MemStorage;
use raft::{RawNode, ReadOnlyOption, StateRole};
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown::system::Socket;
use tokio::sync::{mpsc, oneshot};

struct Raft {
    reads: ReadOnlyOption,
}

impl System for Raft {
    type Client = StoreClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let reads = self.reads;
        async move {
            let (requests, received) = mpsc::unbounded_channel();
            let answer = move |operation| {
                let (answer, answered) = oneshot::channel();
                let sent = requests.send((operation, answer));
                async move {
                    sent.map_err(std::io::Error::other)?;
                    answered.await.map_err(std::io::Error::other)
                }
            };
            tokio::select! {
                served = parts::serve(STORE, answer) => Ok(served?),
                ended = Replica::start(node, reads)?.run(received) => ended,
            }
        }
    }

    fn client(&self, client: Client) -> StoreClient {
        StoreClient::new(client).patience(Duration::from_millis(60))
    }

    fn properties(&self) -> Properties {
        Properties { roles: &["leader"], recovery: Recovery::Majority, ..Properties::default() }
    }
}

type Answer = oneshot::Sender<StoreAnswer>;

/// The key-value store, and the requests that wait for it.
#[derive(Default)]
struct Store {
    values: BTreeMap<u32, i64>,
    writes: BTreeMap<String, Answer>,
    reads: BTreeMap<Vec<u8>, (u32, Answer)>,
}

impl Store {
    fn apply(&mut self, entries: Vec<Entry>) -> Result<(), Failure> {
        for entry in entries.iter().filter(|entry| !entry.data.is_empty()) {
            let (id, operation): (String, KvOperation) = serde_json::from_slice(&entry.data)?;
            let result = match operation {
                KvOperation::Read { key } => Ok(self.values.get(&key).copied()),
                KvOperation::Cas { key, expected, .. } if self.values.get(&key).copied() != expected => {
                    Err("it holds another value".to_owned())
                }
                KvOperation::Write { key, value } | KvOperation::Cas { key, new: value, .. } => {
                    self.values.insert(key, value);
                    Ok(None)
                }
            };
            if let Some(answer) = self.writes.remove(&id) {
                _ = answer.send(Ok(result));
            }
        }
        Ok(())
    }
}

/// A process of a node.
struct Replica {
    node: Node,
    peers: Socket,
    raft: RawNode<MemStorage>,
    /// The log in memory, and everything written to it.
    log: MemStorage,
    journal: Journal,
    store: Store,
    asked: u64,
}

impl Replica {
    fn start(node: Node, read_only_option: ReadOnlyOption) -> Result<Replica, Failure> {
        let members: Vec<u64> = (1..=node.cluster.len() as u64).collect();
        let log = MemStorage::new_with_conf_state((members, vec![]));
        let (journal, records) = Journal::open()?;
        for record in records {
            match record[0] {
                0 => log.wl().append(&[Entry::parse_from_bytes(&record[1..])?])?,
                _ => log.wl().set_hardstate(HardState::parse_from_bytes(&record[1..])?),
            }
        }
        let id = node.number() as u64 + 1;
        let checks = Config { check_quorum: true, pre_vote: true, read_only_option, ..Config::new(id) };
        let config = Config { election_tick: 10, heartbeat_tick: 2, max_size_per_msg: 1 << 20, ..checks };
        let raft = RawNode::new(&config, log.clone(), &slog::Logger::root(slog::Discard, slog::o!()))?;
        Ok(Replica { peers: node.bind(7001)?, node, raft, log, journal, store: Store::default(), asked: 0 })
    }

    async fn run(mut self, mut requests: mpsc::UnboundedReceiver<(KvOperation, Answer)>) -> Result<(), Failure> {
        let (mut ticks, mut role) = (tokio::time::interval(Duration::from_millis(10)), None);
        loop {
            tokio::select! {
                biased;
                (_, message) = self.peers.receive() => drop(self.raft.step(Message::parse_from_bytes(&message)?)),
                Some((operation, answer)) = requests.recv() => self.ask(operation, answer)?,
                _ = ticks.tick() => drop(self.raft.tick()),
            }
            while self.raft.has_ready() {
                self.advance()?;
            }
            let now = (self.raft.raft.state == StateRole::Leader, self.raft.raft.term);
            if role.replace(now) != Some(now) {
                let role = if now.0 { "leader" } else { "follower" };
                shakedown::tracing::info!(event = "role", role, term = now.1);
            }
        }
    }

    fn ask(&mut self, operation: KvOperation, answer: Answer) -> Result<(), Failure> {
        self.asked += 1;
        let id = format!("{} {} {}", self.node.name, self.node.start, self.asked);
        if self.raft.raft.state != StateRole::Leader {
            _ = answer.send(Err(self.raft.raft.leader_id.checked_sub(1).map(|leader| leader as usize)));
        } else if let KvOperation::Read { key } = operation {
            self.store.reads.insert(id.clone().into(), (key, answer));
            self.raft.read_index(id.into());
        } else if self.raft.propose(vec![], serde_json::to_vec(&(&id, operation))?).is_ok() {
            self.store.writes.insert(id, answer);
        }
        Ok(())
    }

    fn send(&self, messages: Vec<Message>) -> Result<(), Failure> {
        for message in messages {
            let host = self.node.cluster[message.to as usize - 1].clone();
            self.peers.send(&Address { host, port: 7001 }, &message.write_to_bytes()?);
        }
        Ok(())
    }

    /// Processes what raft has ready, in the order that its documentation describes.
    fn advance(&mut self) -> Result<(), Failure> {
        let mut ready = self.raft.ready();
        self.send(ready.take_messages())?;
        self.store.apply(ready.take_committed_entries())?;
        let entry = |entry: &Entry| Ok([vec![0], entry.write_to_bytes()?].concat());
        let mut records = ready.entries().iter().map(entry).collect::<Result<Vec<_>, Failure>>()?;
        self.log.wl().append(ready.entries())?;
        if let Some(state) = ready.hs() {
            records.push([vec![1], state.write_to_bytes()?].concat());
            self.log.wl().set_hardstate(state.clone());
        }
        if !records.is_empty() {
            self.journal.append(&records)?;
        }
        self.send(ready.take_persisted_messages())?;
        // All entries up to the index of a read are applied: they come no later than the read.
        for state in ready.take_read_states() {
            if let Some((key, answer)) = self.store.reads.remove(&state.request_ctx) {
                _ = answer.send(Ok(Ok(self.store.values.get(&key).copied())));
            }
        }
        let mut light = self.raft.advance(ready);
        if let Some(commit) = light.commit_index() {
            self.log.wl().mut_hard_state().set_commit(commit);
        }
        self.send(light.take_messages())?;
        self.store.apply(light.take_committed_entries())?;
        self.raft.advance_apply();
        Ok(())
    }
}

fn main() {
    let is_set = |option: &str| std::env::args().any(|argument| argument == option);
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(300);
    let reads = if is_set("safe") { ReadOnlyOption::Safe } else { ReadOnlyOption::LeaseBased };
    let test = shakedown::test(Raft { reads }).workload(Kv::default().with_keys(2)).claim(Linearizable).seeds(0..seeds);
    if is_set("all") { test.run() } else { test.faults(&["partition"]).run() }
}
