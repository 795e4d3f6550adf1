//! A store in files: kv-redb, which uses redb in blocking tasks. An axum handler makes it a service.

use std::fs::File;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use kv_redb::{KVStore, KVStoreError};
use shakedown::prelude::*;
use tokio::net::TcpListener;

use crate::customer::Customer;

#[derive(Clone)]
struct Prices;

fn unknown(_: KVStoreError) -> StatusCode {
    StatusCode::INTERNAL_SERVER_ERROR
}

async fn read(State(prices): State<KVStore>, Path(key): Path<String>) -> Result<Json<Option<i64>>, StatusCode> {
    Ok(Json(prices.get(key).await.map_err(unknown)?))
}

async fn write(
    State(prices): State<KVStore>,
    Path(key): Path<String>,
    Json(price): Json<i64>,
) -> Result<(), StatusCode> {
    prices.set(key, price).await.map_err(unknown)
}

impl System for Prices {
    type Client = Customer;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async {
            let directory = std::env::temp_dir();
            let prices = KVStore::open(directory.join("prices.redb"))?;
            // redb leaves it to its user to make the name of a new file durable.
            File::open(directory)?.sync_all()?;
            let change = async || StatusCode::CONFLICT;
            let app = Router::new().route("/{key}", get(read).put(write).post(change)).with_state(prices);
            Ok(axum::serve(TcpListener::bind("0.0.0.0:80").await?, app).await?)
        }
    }

    fn client(&self, client: Client) -> Customer {
        Customer::new(client)
    }
}

#[test]
fn kv_redb_keeps_what_it_acknowledged() {
    let test = shakedown::test(Prices).nodes(1).faults(&["delay", "kill", "loss", "pause", "power-loss", "reset"]);
    // Seed 140 finds a bug of redb 3: see docs/gallery/bugs-found.md.
    crate::repeats(140, test.workload(Kv::default()).claim(Linearizable));
}
