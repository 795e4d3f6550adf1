//! A key-value store over openraft 0.10. `../hunt` searches for bugs of its alpha releases in the version that had each bug
//! and in the version with the fix.
//!
//! ASKED="SEEDS NODES FAULTS [OPTION…]" real-bugs-openraft     0..200 5 partition,slow-link recovers
//!
//! | option | effect |
//! | --- | --- |
//! | `pre-vote`, `one-pre-vote` | all nodes, or only the first, hold a pre-vote before an election |
//! | `snapshots`, `snapshot-each` | a node takes a snapshot after 20 entries, or after each, and removes them from its log |
//! | `syncs-beside`, `syncs-grouped` | see [`Syncs`] |
//! | `bootstraps` | the first node serves once it has applied the members |
//! | `promotes` | an operator removes a node and adds it again, and then hands over leadership to it |
//! | `waits` | only openraft cancels requests without an answer |
//! | `recovers` | claims only that the cluster recovers and that its logs agree |
//! | `catches-up` | nobody writes in the second half, and all nodes must have applied the same entries in the end |
//! | `verify-determinism` | runs each plan twice |

mod journal;
mod network;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use journal::{Journal, Syncs};
use network::{Peers, Request, call};
use openraft::async_runtime::WatchReceiver;
use openraft::raft::ReadPolicy;
use openraft::{BasicNode, ChangeMembers, Config, Raft, SnapshotPolicy};
use shakedown::kv::KvOperation;
use shakedown::net::TcpListener;
use shakedown::prelude::*;
use shakedown::system::{Invariant, Observation, Violation};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::Instant;

/// The time during which clients use the store and faults occur.
const TIME: Duration = Duration::from_secs(3);

/// A request, with the text that openraft needs for its log.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Asked(pub KvOperation);

/// The result of an operation.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Answer(pub Result<Option<i64>, String>);

impl std::fmt::Display for Asked {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

impl std::fmt::Display for Answer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

openraft::declare_raft_types!(
    pub Types: D = Asked, R = Answer
);

#[derive(Clone, Copy)]
struct Store {
    nodes: u32,
    /// The first nodes that hold a pre-vote before an election. A rollout of this setting reaches one node after the other.
    #[cfg_attr(not(feature = "since-22"), allow(dead_code))]
    pre_voters: u32,
    /// A node takes a snapshot after this many entries, and removes them from its log.
    snapshot_after: Option<u64>,
    syncs: Syncs,
    /// The first node serves once it has applied the members.
    bootstraps: bool,
    /// Claims only that the cluster recovers and that its logs agree.
    recovers: bool,
    /// An operator removes a node and adds it again, and then hands over leadership to it.
    promotes: bool,
    /// Only openraft cancels requests without an answer.
    waits: bool,
    /// An operator changes the membership.
    members_change: bool,
    /// All nodes have the same state in the end, also if nobody writes.
    catches_up: bool,
}

impl System for Store {
    type Client = StoreClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node, *self)
    }

    fn client(&self, client: Client) -> StoreClient {
        let writes_until = self.catches_up.then(|| Instant::now() + TIME / 2);
        StoreClient { leader: client.number as usize % client.cluster.len(), client, writes_until }
    }

    fn properties(&self) -> Properties {
        Properties {
            roles: &["leader"],
            marks: &[("snapshot-installed", "a node got a snapshot from its leader"), ("truncated", "a log lost its end")],
            operator: &["transfer", "snapshot", "remove", "add", "reconfigure"],
            ..Properties::default()
        }
    }

    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        async move {
            let number = |name: &String| client.cluster.iter().position(|node| **node == **name).map(|at| at as u64);
            let nodes: BTreeSet<u64> = command.nodes.iter().filter_map(number).collect();
            for node in &*client.cluster {
                let request = Request::Operate(command.name.to_owned(), nodes.clone());
                let asked = call::<Result<(), String>>(node, &request);
                if let Ok(Ok(Ok(()))) = tokio::time::timeout(Duration::from_millis(200), asked).await {
                    return Ok(());
                }
            }
            Err("nobody did it".into())
        }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let majority = if self.members_change { 0 } else { self.nodes as usize / 2 + 1 };
        let mut invariants: Vec<Box<dyn Invariant>> = vec![Box::new(Commitment { majority, ..Commitment::default() })];
        if self.catches_up {
            invariants.push(Box::new(CaughtUp::default()));
        }
        invariants
    }
}

async fn serve(node: Node, store: Store) -> Result<(), Failure> {
    let id = node.number() as u64;
    if id == 0 {
        futures_util::begin_anew();
    }
    // openraft draws a timeout between these from the machine's random numbers, so the range has one value.
    let least = 200 + 50 * id;
    let config = Config {
        heartbeat_interval: 40,
        election_timeout_min: least,
        election_timeout_max: least + 1,
        max_payload_entries: 4,
        snapshot_policy: store.snapshot_after.map_or(SnapshotPolicy::Never, SnapshotPolicy::LogsSinceLast),
        max_in_snapshot_log_to_keep: 0,
        // A follower that lacks more gets a snapshot.
        replication_lag_threshold: 10,
        #[cfg(feature = "since-22")]
        enable_pre_vote: Some(node.number() < store.pre_voters as usize),
        ..Config::default()
    };
    let peers = Peers { give_up: !store.waits };
    let journal = Journal::open(node.disk.clone(), store.syncs).await?;
    let raft = Raft::<Types, _>::new(id, Arc::new(config.validate()?), peers, journal.clone(), journal.clone()).await?;
    if id == 0 && !raft.is_initialized().await? {
        let members = (0..).zip(&*node.cluster).map(|(id, name)| (id, BasicNode::new(name)));
        raft.initialize(members.collect::<BTreeMap<u64, BasicNode>>()).await?;
        if store.bootstraps {
            raft.wait(None).applied_index_at_least(Some(0), "members").await?;
        }
    }
    let running = Running { raft, journal, recovered: Arc::default(), promotes: store.promotes };
    tokio::select! {
        ended = running.clone().listen() => ended,
        ended = running.watch() => ended,
        ended = running.recover() => ended,
    }
}

/// An applied entry is in the logs of a majority, all nodes apply the same entry at each index, and they agree on the members.
#[derive(Default)]
struct Commitment {
    /// The size of a majority.
    majority: usize,
    /// The log entry by node and index.
    logs: BTreeMap<String, BTreeMap<u64, String>>,
    applied: BTreeMap<u64, String>,
}

impl Invariant for Commitment {
    fn name(&self) -> &'static str {
        "leader-completeness"
    }

    fn observe(&mut self, said: &dyn Observation) -> Result<(), Violation> {
        let log = self.logs.entry(said.node().to_owned()).or_default();
        if let ("truncated", Some(from)) = (said.event(), said.number("from")) {
            log.split_off(&from);
        }
        let (Some(index), Some(id)) = (said.number("index"), said.text("id")) else { return Ok(()) };
        match (said.event(), self.applied.get(&index)) {
            ("appended", _) => {
                log.insert(index, id.to_owned());
                return Ok(());
            }
            ("members", None) => return Ok(()),
            ("members", Some(first)) if first == id => return Ok(()),
            ("members", Some(first)) => {
                let node = said.node();
                return Err(Violation(format!("{node} follows the members of {id}, where others had applied {first}")));
            }
            _ => {}
        }
        let first = self.applied.entry(index).or_insert_with(|| id.to_owned()).clone();
        let holders = self.logs.values().filter(|log| log.get(&index).is_some_and(|held| *held == first)).count();
        match (first == id, holders >= self.majority) {
            (true, true) => Ok(()),
            (false, _) => Err(Violation(format!("{} applied {id}, where others had applied {first}", said.node()))),
            (_, false) => Err(Violation(format!("{} applied {id}, which only {holders} logs hold", said.node()))),
        }
    }
}

/// All nodes have applied the same entries in the end.
#[derive(Default)]
struct CaughtUp(BTreeMap<String, u64>);

impl Invariant for CaughtUp {
    fn name(&self) -> &'static str {
        "caught-up"
    }

    fn observe(&mut self, said: &dyn Observation) -> Result<(), Violation> {
        if let ("applied" | "snapshot-installed" | "restored", Some(index)) = (said.event(), said.number("index")) {
            self.0.insert(said.node().to_owned(), index);
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Violation> {
        let last = self.0.values().max().copied().unwrap_or(0);
        match self.0.iter().find(|(_, index)| **index < last) {
            Some((node, index)) => Err(Violation(format!("{node} stays at entry {index}, others have applied {last}"))),
            None => Ok(()),
        }
    }
}

/// The process of a node.
#[derive(Clone)]
struct Running {
    raft: Raft<Types, Journal>,
    journal: Journal,
    recovered: Arc<AtomicBool>,
    /// See [`Store::promotes`].
    promotes: bool,
}

impl Running {
    async fn listen(self) -> Result<(), Failure> {
        let listener = TcpListener::bind(("0.0.0.0", 7000)).await?;
        loop {
            let (mut stream, _) = listener.accept().await?;
            let running = self.clone();
            tokio::spawn(async move {
                let mut request = Vec::new();
                stream.read_to_end(&mut request).await?;
                let answer = running.answer(serde_json::from_slice(&request)?).await?;
                stream.write_all(&answer).await
            });
        }
    }

    /// Reports the leader and the members until openraft stops.
    async fn watch(&self) -> Result<(), Failure> {
        let (mut metrics, mut led) = (self.raft.metrics(), None);
        loop {
            let now = metrics.borrow_watched().clone();
            now.running_state?;
            let leads = now.state.is_leader();
            if led != Some((leads, now.current_term)) {
                led = Some((leads, now.current_term));
                let role = if leads { "leader" } else { "follower" };
                tracing::info!(event = "role", role, term = now.current_term);
            }
            if let Some(at) = now.membership_config.log_id()
                && now.last_applied.is_some_and(|applied| applied.index >= at.index)
            {
                tracing::info!(event = "members", index = at.index, id = at.to_string());
            }
            metrics.changed().await?;
        }
    }

    /// Until then, the state may be older than an earlier read.
    async fn recover(&self) -> Result<(), Failure> {
        #[cfg(feature = "since-22")]
        self.raft.wait_for_recovery(None).await?;
        self.recovered.store(true, Relaxed);
        std::future::pending().await
    }

    async fn answer(&self, request: Request) -> std::io::Result<Vec<u8>> {
        let raft = &self.raft;
        let other = std::io::Error::other::<openraft::errors::RaftError<Types>>;
        Ok(match request {
            Request::Append(rpc) => serde_json::to_vec(&raft.append_entries(rpc).await.map_err(other)?)?,
            Request::Vote(rpc) => serde_json::to_vec(&raft.vote(rpc).await.map_err(other)?)?,
            #[cfg(feature = "since-22")]
            Request::PreVote(rpc) => serde_json::to_vec(&raft.pre_vote(rpc).await.map_err(other)?)?,
            Request::Transfer(rpc) => {
                serde_json::to_vec(&raft.handle_transfer_leader(rpc).await.map_err(std::io::Error::other)?)?
            }
            Request::Snapshot(vote, meta, data) => {
                let snapshot = openraft::storage::Snapshot { meta, snapshot: std::io::Cursor::new(data) };
                let installed = raft.install_full_snapshot(vote, snapshot).await;
                serde_json::to_vec(&installed.map_err(|error| std::io::Error::other(error.to_string()))?)?
            }
            Request::Do(operation) => serde_json::to_vec(&self.perform(operation).await)?,
            Request::Operate(command, nodes) => serde_json::to_vec(&self.operate(&command, nodes).await)?,
        })
    }

    /// The answer, or the node to ask instead, if known.
    async fn perform(&self, operation: KvOperation) -> Result<Answer, Option<u64>> {
        if let KvOperation::Read { key } = operation {
            if !self.recovered.load(Relaxed) {
                return Err(None);
            }
            let checked = self.raft.ensure_linearizable(ReadPolicy::ReadIndex).await;
            checked.map_err(|error| error.forward_to_leader().and_then(|to| to.leader_id))?;
            return Ok(Answer(Ok(self.journal.value(key))));
        }
        let written = self.raft.client_write(Asked(operation)).await;
        #[cfg(feature = "since-37")]
        if let Some(openraft::errors::ClientWriteError::LogEntryDiscarded(_)) =
            written.as_ref().err().and_then(|error| error.api_error())
        {
            // Another leader may have committed the entry. Without an answer, the client does not send it again.
            return std::future::pending().await;
        }
        written.map(|written| written.data).map_err(|error| error.forward_to_leader().and_then(|to| to.leader_id))
    }

    async fn operate(&self, command: &str, nodes: BTreeSet<u64>) -> Result<(), String> {
        let raft = &self.raft;
        if command != "snapshot" && !raft.is_leader() {
            return Err("another node leads".to_owned());
        }
        let change = match (command, nodes.first()) {
            ("snapshot", _) => return raft.trigger().snapshot().await.map_err(|error| error.to_string()),
            ("transfer", Some(to)) => {
                if self.promotes {
                    // As for a replaced machine: the node joins as a learner, becomes a voter, and leads at once.
                    for change in
                        [ChangeMembers::RemoveVoters(nodes.clone()), ChangeMembers::AddVoterIds(nodes.clone())]
                    {
                        raft.change_membership(change, true).await.map_err(|error| error.to_string())?;
                    }
                }
                return raft.trigger().transfer_leader(*to).await.map_err(|error| error.to_string());
            }
            ("remove", _) => ChangeMembers::RemoveVoters(nodes),
            ("add", _) => ChangeMembers::AddVoterIds(nodes),
            _ => ChangeMembers::ReplaceAllVoters(nodes),
        };
        raft.change_membership(change, true).await.map(drop).map_err(|error| error.to_string())
    }
}

/// Sends requests to the node that it believes to lead.
struct StoreClient {
    client: Client,
    leader: usize,
    /// Later writes are reads.
    writes_until: Option<Instant>,
}

impl Invoke<Kv> for StoreClient {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        // No claim looks at the values then.
        let reads_only = self.writes_until.is_some_and(|until| Instant::now() > until);
        let (KvOperation::Read { key } | KvOperation::Write { key, .. } | KvOperation::Cas { key, .. }) = *operation;
        let operation = if reads_only { KvOperation::Read { key } } else { *operation };
        let until = Instant::now() + Duration::from_millis(900);
        while Instant::now() < until {
            let (node, request) = (self.client.cluster[self.leader].clone(), Request::Do(operation));
            match tokio::time::timeout_at(until, call::<Result<Answer, Option<u64>>>(&node, &request)).await {
                Ok(Ok(Ok(Answer(Ok(value))))) => return Outcome::Ok(value),
                Ok(Ok(Ok(Answer(Err(why))))) => return Outcome::Fail(why),
                // The node does not lead and has done nothing.
                Ok(Ok(Err(Some(leader)))) => self.leader = leader as usize,
                Ok(Ok(Err(None))) => self.leader = (self.leader + 1) % self.client.cluster.len(),
                _ => {
                    self.leader = (self.leader + 1) % self.client.cluster.len();
                    return Outcome::Info("no answer".to_owned());
                }
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Outcome::Fail("nobody leads".to_owned())
    }
}

fn main() {
    let asked = std::env::var("ASKED").expect("ASKED says what to run");
    let asked: Vec<&str> = asked.split_whitespace().collect();
    let [seeds, nodes, faults, options @ ..] = &*asked else { panic!("ASKED must be SEEDS NODES FAULTS [OPTION…]") };
    let nodes = nodes.parse().expect("a number of nodes");
    let (from, to) = seeds.split_once("..").expect("expected A..B");
    let is_on = |option: &str| options.contains(&option);
    let kinds: Vec<&str> = faults.split(',').collect();
    let store = Store {
        nodes,
        pre_voters: if is_on("pre-vote") { nodes } else { is_on("one-pre-vote").into() },
        snapshot_after: if is_on("snapshot-each") { Some(1) } else { is_on("snapshots").then_some(20) },
        syncs: match () {
            () if is_on("syncs-beside") => Syncs::Beside,
            () if is_on("syncs-grouped") => Syncs::Grouped,
            () => Syncs::InTurn,
        },
        bootstraps: is_on("bootstraps"),
        recovers: is_on("recovers"),
        promotes: is_on("promotes"),
        waits: is_on("waits"),
        catches_up: is_on("catches-up"),
        members_change: kinds.iter().any(|kind| ["remove", "reconfigure"].contains(kind)),
    };
    let test = shakedown::test(store).mild();
    let test = if is_on("verify-determinism") { test.verify_determinism() } else { test };
    let test = if store.recovers { test } else { test.claim(Linearizable) };
    // A node that stays down has no chance.
    let test = if store.catches_up { test.heal_all() } else { test };
    let done = test
        .nodes(nodes)
        .time(TIME)
        .faults(&kinds)
        .workload(Kv::default())
        .seeds(from.parse().expect("a number")..to.parse().expect("a number"))
        .check();
    match done {
        Ok(summary) => println!("{summary}"),
        Err(failure) => {
            println!("{failure}");
            std::process::exit(1);
        }
    }
}
