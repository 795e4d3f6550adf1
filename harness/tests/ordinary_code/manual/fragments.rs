//! The manual's fragments of Rust, word for word, with as much around them as the compiler needs. Nothing here runs.

#![allow(dead_code)]

use std::io;

use shakedown::prelude::*;
use shakedown::system::{Glossary, Meaning};
use shakedown::workloads::Workload;
use tokio::io::AsyncWriteExt;

#[cfg(all(test, not(target_os = "linux")))]
use shakedown::net;
#[cfg(any(not(test), target_os = "linux"))]
use tokio::net;

enum Store {
    Old,
    New,
}

use Store::{New as MyStore, New as Shop};

impl System for Store {
    type Client = Nobody;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        std::future::pending()
    }

    fn client(&self, _: Client) -> Nobody {
        Nobody
    }

    #[rustfmt::skip]
    fn glossary(&self) -> Glossary {
        Glossary::default()
            .events(&[("sold", "sold seat {seat}[ to {customer}]")])
            .invariants(&[Meaning::new("sold-once", "Seat sold twice", "two customers arrive for one seat")])
    }
}

struct Nobody;

impl<W: Workload> Invoke<W> for Nobody {
    async fn invoke(&mut self, _: &W::Operation) -> Outcome<W::Value> {
        std::future::pending().await
    }
}

struct Connection;

impl Connection {
    async fn get(&self, _: u32) -> io::Result<Option<i64>> {
        std::future::pending().await
    }

    async fn put(&self, _: u32, _: i64) -> io::Result<()> {
        std::future::pending().await
    }

    async fn swap(&self, _: u32, _: Option<i64>, _: i64) -> io::Result<bool> {
        std::future::pending().await
    }
}

impl Invoke<Kv> for Connection {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        let answer = match *operation {
            KvOperation::Read { key } => self.get(key).await,
            KvOperation::Write { key, value } => self.put(key, value).await.map(|()| None),
            KvOperation::Cas { key, expected, new } => match self.swap(key, expected, new).await {
                Ok(false) => return Outcome::Fail("the key has another value".to_owned()),
                swapped => swapped.map(|_| None),
            },
        };
        answer.map_or_else(|error| Outcome::Info(error.to_string()), Outcome::Ok)
    }
}

fn sales() -> Kv {
    Kv::default()
}

struct Office {
    leader: bool,
    seats: Vec<u32>,
}

impl Office {
    fn report(&self, term: u64, seat: u32, customer: &str) {
        tracing::debug!(target: "shakedown::state", leader = self.leader, seats = ?self.seats);

        tracing::info!(event = "role", role = "leader", term);
        tracing::info!(event = "sold", seat, customer);
    }
}

#[derive(Default)]
struct Config {
    entries_per_snapshot: usize,
    name: String,
}

fn configure() -> Config {
    let config = Config { entries_per_snapshot: shakedown::limit("snapshot", 256), ..Config::default() };
    Config { name: "store".to_owned(), ..config }
}

async fn serve() -> io::Result<()> {
    let last = std::sync::Arc::new(tokio::sync::Mutex::new(0));
    let listener = net::TcpListener::bind("0.0.0.0:7000").await?;

    loop {
        let (mut client, _) = listener.accept().await?;
        let last = last.clone();
        tokio::spawn(async move {
            let id = *last.lock().await + 1;
            *last.lock().await = id;
            client.write_u64(id).await
        });
    }
}

#[rustfmt::skip]
fn with_real_servers() {
    use shakedown::stand_ins::{Postgres, Redis};

    shakedown::test(Shop)
        .with(Postgres::named("db").extension("pgcrypto").migrations("migrations"))
        .with(Redis::named("cache").durable())
        .env("DATABASE_URL", "postgres://me@db")
        .workload(sales())
        .run();
}

#[rustfmt::skip]
fn scenarios() {
    shakedown::test(Store::New).versions([Store::Old, Store::New]).workload(Kv::default()).claim(Linearizable).run();

    let regions = Regions::new([("eu", 2), ("us", 1)]).rtt("eu", "us", Duration::from_millis(80));
    shakedown::test(MyStore).regions(regions).workload(Kv::default()).claim(Linearizable).run();

    shakedown::test(Shop).nodes(1).faults(&["pause"]).workload(Requests::rate(500)).claim(Recovers::within(Duration::from_secs(5))).run();
}
