use std::collections::BTreeMap;

use shakedown::prelude::*;
use shakedown::workloads::kv::KvOperation;

/// Each node keeps its own values in memory: nothing is replicated or durable.
pub struct Store;

impl System for Store {
    type Client = StoreClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node)
    }

    fn client(&self, client: Client) -> StoreClient {
        StoreClient(client)
    }
}

async fn serve(node: Node) -> Result<(), Failure> {
    let socket = node.bind(7000)?;
    let mut values = BTreeMap::new();

    loop {
        let (from, request) = socket.receive().await;
        let outcome: Result<Option<i64>, &str> = match serde_json::from_slice(&request)? {
            KvOperation::Read { key } => Ok(values.get(&key).copied()),
            KvOperation::Write { key, value } => Ok(values.insert(key, value)),
            KvOperation::Cas { .. } => Err("not supported"),
        };
        socket.send(&from, &serde_json::to_vec(&outcome)?);
    }
}

pub struct StoreClient(Client);

impl Invoke<Kv> for StoreClient {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        let socket = self.0.bind(0).expect("a port is free");
        let home = Address { host: self.0.home().clone(), port: 7000 };
        socket.send(&home, &serde_json::to_vec(operation).expect("it has a JSON form"));

        let answer = tokio::time::timeout(Duration::from_millis(200), socket.receive()).await;
        match answer.map(|(_, bytes)| serde_json::from_slice(&bytes)) {
            Ok(Ok(Ok(value))) => Outcome::Ok(value),
            Ok(Ok(Err(refusal))) => Outcome::Fail(refusal),
            // The operation may have taken effect.
            _ => Outcome::Info("no answer".to_owned()),
        }
    }
}
