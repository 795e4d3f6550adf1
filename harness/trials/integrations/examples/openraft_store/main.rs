//! A key-value store over openraft, with TCP between the nodes. Its bug: log and vote are kept in memory, so a restarted
//! process has lost them, which Raft forbids. Run it with `cargo run -p shakedown-integrations --example openraft_store`.
mod memory;
mod network;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::{fmt, io};

use network::{Peers, Request, call};
use openraft::errors::{ClientWriteError, RaftError};
use openraft::raft::StreamAppendError;
use openraft::{BasicNode, Config, ReadPolicy, SnapshotPolicy};
use serde::{Deserialize, Serialize};
use shakedown::kv::KvOperation;
#[cfg(not(target_os = "linux"))]
use shakedown::net::TcpListener;
use shakedown::prelude::*;
use shakedown::tokio::io::{AsyncReadExt, AsyncWriteExt};
use shakedown::{serde_json, tokio};
#[cfg(target_os = "linux")]
use tokio::net::TcpListener;

/// The result of an operation.
pub type Answer = Result<Option<i64>, String>;
openraft::declare_raft_types!(
    /// The type configuration of openraft.
    pub Types: D = Command, R = Answer
);
type Raft = openraft::Raft<Types, memory::Memory>;

/// An operation in the log, which openraft must be able to print.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command(KvOperation);

impl fmt::Display for Command {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}", self.0)
    }
}

/// The store.
#[derive(Clone)]
pub struct OpenraftStore;

impl System for OpenraftStore {
    type Client = StoreClient;
    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node)
    }
    fn client(&self, client: Client) -> StoreClient {
        StoreClient { leader: client.number as usize % client.cluster.len(), client }
    }
}

async fn serve(node: Node) -> Result<(), Failure> {
    let id = node.number() as u64;
    // openraft draws a timeout between these from the machine's random numbers, so the range has one value.
    let least = 300 + 100 * id;
    let config = Config {
        heartbeat_interval: 50,
        election_timeout_min: least,
        election_timeout_max: least + 1,
        snapshot_policy: SnapshotPolicy::Never,
        allow_log_reversion: Some(true),
        ..Config::default()
    };
    let memory = memory::Memory::default();
    let raft = Raft::new(id, Arc::new(config.validate()?), Peers, memory.clone(), memory.clone()).await?;
    let members = (0..).zip(&*node.cluster).map(|(id, name)| (id, BasicNode::new(name)));
    let _ = raft.initialize(members.collect::<BTreeMap<u64, BasicNode>>()).await;
    let listener = TcpListener::bind(("0.0.0.0", 7000)).await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        let (raft, memory) = (raft.clone(), memory.clone());
        tokio::spawn(async move {
            let mut request = Vec::new();
            stream.read_to_end(&mut request).await?;
            let answer = match serde_json::from_slice(&request)? {
                Request::Append(rpc) => {
                    let appended = raft.append_entries(rpc).await.map_err(io::Error::other)?;
                    serde_json::to_vec(&appended.map_err(StreamAppendError::from))?
                }
                Request::Vote(rpc) => serde_json::to_vec(&raft.vote(rpc).await.map_err(io::Error::other)?)?,
                Request::Do(operation) => serde_json::to_vec(&perform(&raft, &memory, operation).await?)?,
            };
            stream.write_all(&answer).await
        });
    }
}

/// The answer, or the node to ask instead, if known.
type Reply = Result<Answer, Option<u64>>;

/// Fails if a write may still take effect. The client then gets no reply.
async fn perform(raft: &Raft, memory: &memory::Memory, operation: KvOperation) -> io::Result<Reply> {
    if let KvOperation::Read { key } = operation {
        return Ok(match raft.ensure_linearizable(ReadPolicy::ReadIndex).await {
            Ok(_) => Ok(Ok(memory.with(|inside| inside.values.get(&key).copied()))),
            Err(error) => Err(error.forward_to_leader().and_then(|to| to.leader_id)),
        });
    }
    match raft.client_write(Command(operation)).await {
        Ok(written) => Ok(Ok(written.data)),
        Err(RaftError::APIError(ClientWriteError::ForwardToLeader(to))) => Ok(Err(to.leader_id)),
        Err(error) => Err(io::Error::other(error)),
    }
}

/// Sends requests to the node that it believes to lead.
pub struct StoreClient {
    client: Client,
    leader: usize,
}

impl Invoke<Kv> for StoreClient {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        let until = tokio::time::Instant::now() + Duration::from_millis(900);
        while tokio::time::Instant::now() < until {
            let (node, request) = (self.client.cluster[self.leader].clone(), Request::Do(*operation));
            let asked = tokio::time::timeout_at(until, call::<Reply>(&node, &request)).await;
            match asked {
                Ok(Ok(Ok(Ok(value)))) => return Outcome::Ok(value),
                Ok(Ok(Ok(Err(why)))) => return Outcome::Fail(why),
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

/// Tests the service.
pub fn main() {
    shakedown::test(OpenraftStore).workload(Kv::default()).claim(Linearizable).run();
}
