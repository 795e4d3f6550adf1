//! openraft 0.9.26, Raft on tokio. Promise: reads after `Raft::ensure_linearizable` "are linearizable across the cluster"
//! (its documentation), and answered writes are committed. The log is a synced journal, so nodes may lose their power.
//!
//! Options: names of faults replace the default, which is every fault.
use std::collections::BTreeMap;
use std::io::Cursor;
use std::sync::Arc;

use openraft::{BasicNode, Config, Raft, SnapshotPolicy};
use parts::{STORE, StoreAnswer, StoreClient};
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use store::Store;

mod network;
mod store;

type Answer = Result<Option<i64>, String>;
openraft::declare_raft_types!(pub Types: D = KvOperation, R = Answer);

struct Openraft;

impl System for Openraft {
    type Client = StoreClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node)
    }

    fn client(&self, client: Client) -> StoreClient {
        StoreClient::new(client)
    }

    fn properties(&self) -> Properties {
        // A process ends when its disk fails.
        Properties { recovery: Recovery::Majority, excludes: vec![FaultName::Full], ..Properties::default() }
    }
}

async fn serve(node: Node) -> Result<(), Failure> {
    let config = Config {
        heartbeat_interval: 50,
        election_timeout_min: 200,
        election_timeout_max: 400,
        snapshot_policy: SnapshotPolicy::Never,
        ..Config::default()
    };
    let store = Store::open()?;
    let config = Arc::new(config.validate()?);
    let raft = Raft::<Types>::new(node.number() as u64, config, network::Peers, store.clone(), store.clone()).await?;
    let members = (0..).zip(&*node.cluster).map(|(id, name)| (id, BasicNode::new(name)));
    _ = raft.initialize(members.collect::<BTreeMap<u64, BasicNode>>()).await;
    let peer = raft.clone();
    let answer_peer = move |request| {
        let raft = peer.clone();
        async move {
            let answer = match request {
                network::Request::Append(rpc) => {
                    serde_json::to_value(raft.append_entries(rpc).await.map_err(std::io::Error::other)?)
                }
                network::Request::Vote(rpc) => {
                    serde_json::to_value(raft.vote(rpc).await.map_err(std::io::Error::other)?)
                }
                network::Request::Do(_) => return Err(std::io::Error::other("clients ask on another port")),
            };
            Ok(answer?)
        }
    };
    let answer = move |operation| {
        let (raft, store) = (raft.clone(), store.clone());
        async move { Ok(perform(&raft, &store, operation).await) }
    };
    tokio::select! {
        served = parts::serve(7000, answer_peer) => Ok(served?),
        served = parts::serve(STORE, answer) => Ok(served?),
    }
}

async fn perform(raft: &Raft<Types>, store: &Store, operation: KvOperation) -> StoreAnswer {
    let leader = |leader: Option<u64>| leader.map(|leader| leader as usize);
    if let KvOperation::Read { key } = operation {
        let checked = raft.ensure_linearizable().await;
        checked.map_err(|error| error.forward_to_leader().and_then(|to| leader(to.leader_id)))?;
        return Ok(Ok(store.with(|inside| inside.values.get(&key).copied())));
    }
    let written = raft.client_write(operation).await;
    written.map(|written| written.data).map_err(|error| error.forward_to_leader().and_then(|to| leader(to.leader_id)))
}

fn main() {
    let (seeds, faults): (Vec<_>, Vec<_>) =
        std::env::args().skip(1).partition(|argument| argument.parse::<u64>().is_ok());
    let seeds = seeds.first().and_then(|seeds| seeds.parse().ok()).unwrap_or(100);
    let test = shakedown::test(Openraft).workload(Kv::default()).claim(Linearizable).seeds(0..seeds);
    if faults.is_empty() {
        test.run()
    } else {
        test.faults(&faults.iter().map(String::as_str).collect::<Vec<_>>()).run()
    }
}
