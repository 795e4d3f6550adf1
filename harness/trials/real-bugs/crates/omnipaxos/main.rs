//! omnipaxos 0.2.4, a replicated log. Promise: it is "resistant to network errors resulting in dropped, duplicated, and
//! out-of-order messages" (pull request 85, released with 0.2.0). Its log is in memory here, so only the network fails.
//!
//! Options: names of faults replace the default, which duplicates messages. `verify-determinism` runs each seed twice.
use std::collections::BTreeMap;

use omnipaxos::macros::Entry;
use omnipaxos::messages::Message;
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use parts::{STORE, StoreAnswer, StoreClient};
use serde::{Deserialize, Serialize};
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use tokio::sync::{mpsc, oneshot};

struct Omnipaxos;

impl System for Omnipaxos {
    type Client = StoreClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node)
    }

    fn client(&self, client: Client) -> StoreClient {
        StoreClient::new(client)
    }

    fn properties(&self) -> Properties {
        Properties { recovery: Recovery::Majority, least_nodes: 2, ..Properties::default() }
    }
}

async fn serve(node: Node) -> Result<(), Failure> {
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
        ended = run(node, received) => ended,
    }
}

/// An operation with the node that proposed it and its number there.
#[derive(Clone, Debug, Serialize, Deserialize, Entry)]
struct Proposal {
    node: u64,
    number: u64,
    operation: KvOperation,
}

fn apply(values: &mut BTreeMap<u32, i64>, operation: KvOperation) -> Result<Option<i64>, String> {
    match operation {
        KvOperation::Read { key } => Ok(values.get(&key).copied()),
        KvOperation::Cas { key, expected, .. } if values.get(&key).copied() != expected => {
            Err("it holds another value".to_owned())
        }
        KvOperation::Write { key, value } | KvOperation::Cas { key, new: value, .. } => {
            values.insert(key, value);
            Ok(None)
        }
    }
}

async fn run(
    node: Node,
    mut requests: mpsc::UnboundedReceiver<(KvOperation, oneshot::Sender<StoreAnswer>)>,
) -> Result<(), Failure> {
    let (me, nodes) = (node.number() as u64 + 1, (1..=node.cluster.len() as u64).collect());
    let cluster = ClusterConfig { configuration_id: 1, nodes, flexible_quorum: None };
    let server =
        ServerConfig { pid: me, election_tick_timeout: 10, resend_message_tick_timeout: 20, ..Default::default() };
    let mut log: OmniPaxos<Proposal, _> = cluster.build_for_server(server, MemoryStorage::default())?;
    let (mut values, mut applied, mut number, mut waiting) = (BTreeMap::new(), 0, 0, BTreeMap::new());
    let peers = node.bind(7001)?;
    let mut ticks = tokio::time::interval(Duration::from_millis(10));
    loop {
        tokio::select! {
            biased;
            (_, message) = peers.receive() => log.handle_incoming(serde_json::from_slice(&message)?),
            Some((operation, answer)) = requests.recv() => {
                number += 1;
                if log.append(Proposal { node: me, number, operation }).is_ok() {
                    waiting.insert(number, answer);
                }
            }
            _ = ticks.tick() => log.tick(),
        }
        let mut messages: Vec<Message<Proposal>> = Vec::new();
        log.take_outgoing_messages(&mut messages);
        for message in messages {
            let host = node.cluster[message.get_receiver() as usize - 1].clone();
            peers.send(&Address { host, port: 7001 }, &serde_json::to_vec(&message)?);
        }
        for entry in log.read_decided_suffix(applied).unwrap_or_default() {
            applied += 1;
            let LogEntry::Decided(proposal) = entry else { return Err(format!("not decided: {entry:?}").into()) };
            let result = apply(&mut values, proposal.operation);
            if proposal.node == me
                && let Some(answer) = waiting.remove(&proposal.number)
            {
                _ = answer.send(Ok(result));
            }
        }
    }
}

fn main() {
    let (seeds, mut words): (Vec<_>, Vec<_>) =
        std::env::args().skip(1).partition(|argument| argument.parse::<u64>().is_ok());
    let seeds = seeds.first().and_then(|seeds| seeds.parse().ok()).unwrap_or(100);
    let runs_twice = words.iter().any(|word| word == "verify-determinism");
    words.retain(|word| word != "verify-determinism");
    let faults: Vec<&str> =
        if words.is_empty() { vec!["duplicate"] } else { words.iter().map(String::as_str).collect() };
    let test = shakedown::test(Omnipaxos).workload(Kv::default()).claim(Linearizable).faults(&faults).seeds(0..seeds);
    if runs_twice { test.verify_determinism().run() } else { test.run() }
}
