//! mnemara, a gRPC server over tonic that keeps each record in a file.

use std::sync::Arc;

use mnemara_protocol::v1::memory_service_client::MemoryServiceClient;
use mnemara_protocol::v1::{ExportRequest, MemoryRecord, MemoryScope, UpsertMemoryRecordRequest};
use mnemara_server::{AuthConfig, ServerLimits};
use mnemara_store_file::{FileMemoryStore, FileStoreConfig};
use shakedown::prelude::*;
use shakedown::set::{Set, SetOperation};
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

#[derive(Clone)]
struct Mnemara;

impl System for Mnemara {
    type Client = Asker;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async {
            let store = Arc::new(FileMemoryStore::open(FileStoreConfig::new("/memory"))?);
            let (limits, access) = (ServerLimits::default(), AuthConfig::default());
            Ok(mnemara_server::serve(([0, 0, 0, 0], 50051).into(), store, limits, access).await?)
        }
    }

    fn client(&self, client: Client) -> Asker {
        let server = Endpoint::from_shared(format!("http://{}:50051", client.home())).expect("the URL is valid");
        Asker(MemoryServiceClient::new(server.timeout(Duration::from_millis(500)).connect_lazy()))
    }
}

struct Asker(MemoryServiceClient<Channel>);

/// A record with this name.
fn record(name: String) -> MemoryRecord {
    let scope = MemoryScope {
        tenant_id: "tenant".to_owned(),
        namespace: "set".to_owned(),
        actor_id: "client".to_owned(),
        source: "test".to_owned(),
        trust_level: "verified".to_owned(),
        ..MemoryScope::default()
    };
    MemoryRecord {
        content: name.clone(),
        id: name,
        scope: Some(scope),
        kind: "fact".to_owned(),
        quality_state: "active".to_owned(),
        created_at_unix_ms: 1,
        updated_at_unix_ms: 1,
        ..MemoryRecord::default()
    }
}

impl Asker {
    async fn ask(&mut self, operation: &SetOperation) -> Result<Vec<i64>, Status> {
        match operation {
            SetOperation::Add { element } => {
                let name = element.to_string();
                let request =
                    UpsertMemoryRecordRequest { record: Some(record(name.clone())), idempotency_key: Some(name) };
                self.0.upsert_memory_record(request).await?;
                Ok(Vec::new())
            }
            SetOperation::Read => {
                let found = self.0.export(ExportRequest::default()).await?.into_inner();
                Ok(found.records.into_iter().filter_map(|found| found.record?.id.parse().ok()).collect())
            }
        }
    }
}

impl Invoke<Set> for Asker {
    async fn invoke(&mut self, operation: &SetOperation) -> Outcome<Vec<i64>> {
        match self.ask(operation).await {
            Ok(elements) => Outcome::Ok(elements),
            Err(status) => Outcome::Info(status.to_string()),
        }
    }
}

#[test]
fn mnemara_keeps_what_it_acknowledged() {
    let test = shakedown::test(Mnemara).nodes(1).operations(30).faults(&["delay", "kill", "loss", "pause", "reset"]);
    crate::repeats(200, test.workload(Set).claim(shakedown::set::WRITES_KEPT));
}
