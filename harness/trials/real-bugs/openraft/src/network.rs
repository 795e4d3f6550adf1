//! Requests between nodes over TCP.

use std::collections::BTreeSet;
use std::future::Future;
use std::io::Result;

use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft::network::{RPCOption, RaftNetworkFactory};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse};
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};
use openraft::type_config::alias::{SnapshotMetaOf, VoteOf};
use openraft::{BasicNode, RaftNetworkV2};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use shakedown::kv::KvOperation;
use shakedown::net::TcpStream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::Types;
use super::journal::Sent;

/// A request to a node.
#[derive(Serialize, Deserialize)]
pub enum Request {
    /// From its leader.
    Append(AppendEntriesRequest<Types>),
    /// From its leader, if the log no longer has the entries.
    Snapshot(VoteOf<Types>, SnapshotMetaOf<Types>, Vec<u8>),
    /// From a candidate.
    Vote(VoteRequest<Types>),
    /// From a node that may become a candidate.
    #[cfg(feature = "since-22")]
    PreVote(VoteRequest<Types>),
    /// From a leader that hands over leadership.
    Transfer(TransferLeaderRequest<Types>),
    /// From a client.
    Do(KvOperation),
    /// From an operator: a command and its nodes.
    Operate(String, BTreeSet<u64>),
}

/// Sends a request over a new connection.
pub async fn call<T: DeserializeOwned>(node: &str, request: &Request) -> Result<T> {
    let mut stream = TcpStream::connect((node, 7000)).await?;
    stream.write_all(&serde_json::to_vec(request)?).await?;
    stream.shutdown().await?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await?;
    Ok(serde_json::from_slice(&answer)?)
}

/// The connection to a node.
pub struct Peer {
    node: String,
    /// True if requests end when openraft cancels them.
    gives_up: bool,
}

/// The answer of a node that is asked to lead.
#[cfg(not(feature = "since-25"))]
type Transferred = ();
#[cfg(feature = "since-25")]
type Transferred = openraft::raft::TransferLeaderResponse<Types>;

type Called<T> = std::result::Result<T, RPCError<Types>>;

impl Peer {
    async fn ask<T: DeserializeOwned>(&self, request: Request, option: RPCOption) -> Result<T> {
        if !self.gives_up {
            return call(&self.node, &request).await;
        }
        tokio::time::timeout(option.hard_ttl(), call(&self.node, &request)).await?
    }

    async fn call<T: DeserializeOwned>(&self, request: Request, option: RPCOption) -> Called<T> {
        self.ask(request, option).await.map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }
}

impl RaftNetworkV2<Types> for Peer {
    #[cfg(feature = "since-29")]
    type SnapshotData = std::io::Cursor<Vec<u8>>;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Called<AppendEntriesResponse<Types>> {
        self.call(Request::Append(rpc), option).await
    }

    async fn vote(&mut self, rpc: VoteRequest<Types>, option: RPCOption) -> Called<VoteResponse<Types>> {
        self.call(Request::Vote(rpc), option).await
    }

    #[cfg(feature = "since-22")]
    async fn pre_vote(&mut self, rpc: VoteRequest<Types>, option: RPCOption) -> Called<VoteResponse<Types>> {
        self.call(Request::PreVote(rpc), option).await
    }

    async fn transfer_leader(&mut self, rpc: TransferLeaderRequest<Types>, option: RPCOption) -> Called<Transferred> {
        self.call(Request::Transfer(rpc), option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: Sent,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> std::result::Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let request = Request::Snapshot(vote, snapshot.meta, snapshot.snapshot.into_inner());
        self.ask(request, option).await.map_err(|error| StreamingError::Network(NetworkError::new(&error)))
    }
}

/// Creates the connections to all nodes.
pub struct Peers {
    /// See [`Peer`].
    pub give_up: bool,
}

impl RaftNetworkFactory<Types> for Peers {
    type Network = Peer;

    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Peer {
        Peer { node: node.addr.clone(), gives_up: self.give_up }
    }
}
