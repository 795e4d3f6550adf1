//! redb 5.0.1, an embedded store. Promise: "Commits with this durability level are guaranteed to be persistent as soon as
//! `WriteTransaction::commit` returns" (`Durability::Immediate`, the default), "even in the event of power failure"
//! (docs/design.md). The program serves a database to clients, and its node loses power. It creates the directory
//! `data` itself, without a sync, so a lost database does not show that redb breaks its promise.
//!
//! Options: `synced` syncs the directory after the database was created.
use std::sync::Arc;

use parts::{STORE, StoreAnswer, StoreClient};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, TableError};
use shakedown::kv::KvOperation;
use shakedown::prelude::*;

const VALUES: TableDefinition<u32, i64> = TableDefinition::new("values");

struct Redb {
    syncs_directory: bool,
}

impl System for Redb {
    type Client = StoreClient;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let syncs_directory = self.syncs_directory;
        async move {
            std::fs::create_dir_all("data")?;
            let store = Arc::new(Database::create("data/store.redb")?);
            if syncs_directory {
                for directory in ["data", "."] {
                    std::fs::File::open(directory)?.sync_all()?;
                }
            }
            let answer = move |operation| {
                let done = perform(&store, operation).map(StoreAnswer::Ok);
                std::future::ready(done.map_err(std::io::Error::other))
            };
            Ok(parts::serve(STORE, answer).await?)
        }
    }

    fn client(&self, client: Client) -> StoreClient {
        StoreClient::new(client)
    }
}

fn perform(store: &Database, operation: KvOperation) -> Result<Result<Option<i64>, String>, redb::Error> {
    let (key, expected, value) = match operation {
        KvOperation::Read { key } => {
            return match store.begin_read()?.open_table(VALUES) {
                Ok(values) => Ok(Ok(values.get(key)?.map(|value| value.value()))),
                Err(TableError::TableDoesNotExist(_)) => Ok(Ok(None)),
                Err(error) => Err(error.into()),
            };
        }
        KvOperation::Write { key, value } => (key, None, value),
        KvOperation::Cas { key, expected, new } => (key, Some(expected), new),
    };
    let transaction = store.begin_write()?;
    {
        let mut values = transaction.open_table(VALUES)?;
        let held = values.get(key)?.map(|value| value.value());
        if expected.is_some_and(|expected| expected != held) {
            return Ok(Err("it holds another value".to_owned()));
        }
        values.insert(key, value)?;
    }
    transaction.commit()?;
    Ok(Ok(None))
}

fn main() {
    let syncs_directory = std::env::args().any(|argument| argument == "synced");
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(40);
    shakedown::test(Redb { syncs_directory })
        .nodes(1)
        .workload(Kv::default())
        .claim(Linearizable)
        .seeds(0..seeds)
        .run();
}
