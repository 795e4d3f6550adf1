//! Requests between nodes over TCP.
use std::io::Result;

use openraft::BasicNode;
use openraft::alias::{SnapshotOf, VoteOf};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult, VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use shakedown::kv::KvOperation;
#[cfg(not(target_os = "linux"))]
use shakedown::net::TcpStream;
use shakedown::tokio::io::{AsyncReadExt, AsyncWriteExt};
#[cfg(target_os = "linux")]
use tokio::net::TcpStream;

use super::Types;

type Called<T, E = RPCError<Types>> = std::result::Result<T, E>;

/// A request to a node.
#[derive(Serialize, Deserialize)]
pub enum Request {
    /// From its leader.
    Append(AppendEntriesRequest<Types>),
    /// From a candidate.
    Vote(VoteRequest<Types>),
    /// From a client.
    Do(KvOperation),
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
pub struct Peer(String);

impl Peer {
    async fn call<T: DeserializeOwned>(&self, request: Request) -> Called<T> {
        call(&self.0, &request).await.map_err(|error| RPCError::Network(NetworkError::new(&error)))
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = ();
    async fn append_entries(&mut self, rpc: AppendEntriesRequest<Types>, _: RPCOption) -> Called<AppendResult<Types>> {
        let appended: StreamAppendResult<Types> = self.call(Request::Append(rpc)).await?;
        Ok(appended.map_err(Into::into))
    }
    async fn vote(&mut self, rpc: VoteRequest<Types>, _: RPCOption) -> Called<VoteResponse<Types>> {
        self.call(Request::Vote(rpc)).await
    }
    async fn full_snapshot(
        &mut self,
        _: VoteOf<Types>,
        _: SnapshotOf<Types, ()>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Called<SnapshotResponse<Types>, StreamingError<Types>> {
        unreachable!("there are no snapshots")
    }
}

/// Creates the connections to all nodes.
pub struct Peers;

impl RaftNetworkFactory<Types> for Peers {
    type Network = Peer;
    async fn new_client(&mut self, _: u64, node: &BasicNode) -> Peer {
        Peer(node.addr.clone())
    }
}
