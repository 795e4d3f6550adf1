//! A gRPC service over tonic, with one account for each key.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use tonic::transport::Server;
use tonic::{Request, Response, Status};

include!(concat!(env!("OUT_DIR"), "/ledger.Ledger.rs"));

#[derive(Clone, PartialEq, prost::Message)]
pub struct Key {
    #[prost(uint32, tag = "1")]
    pub key: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Value {
    #[prost(int64, optional, tag = "1")]
    pub value: Option<i64>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Change {
    #[prost(uint32, tag = "1")]
    pub key: u32,
    #[prost(int64, tag = "2")]
    pub value: i64,
    /// The value that must be there.
    #[prost(message, optional, tag = "3")]
    pub expected: Option<Value>,
}

/// The accounts, in memory.
#[derive(Default)]
pub struct Accounts(Mutex<BTreeMap<u32, i64>>);

#[tonic::async_trait]
impl ledger_server::Ledger for Accounts {
    async fn read(&self, request: Request<Key>) -> Result<Response<Value>, Status> {
        let accounts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(Response::new(Value { value: accounts.get(&request.into_inner().key).copied() }))
    }

    async fn write(&self, request: Request<Change>) -> Result<Response<Value>, Status> {
        let Change { key, value, expected } = request.into_inner();
        let mut accounts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if expected.is_some_and(|expected| expected.value != accounts.get(&key).copied()) {
            return Err(Status::failed_precondition("it holds another value"));
        }
        Ok(Response::new(Value { value: accounts.insert(key, value) }))
    }
}

/// Serves gRPC on port 50051.
pub async fn serve() -> Result<(), tonic::transport::Error> {
    let service = ledger_server::LedgerServer::new(Accounts::default());
    Server::builder().add_service(service).serve(([0, 0, 0, 0], 50051).into()).await
}
