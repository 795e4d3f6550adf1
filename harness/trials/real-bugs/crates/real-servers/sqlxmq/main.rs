//! sqlxmq 0.6.0, a job queue in PostgreSQL. Promise: "If all side-effects of a job are updates to the database,
//! [transactional completion] provides true exactly-once execution of jobs" (README). Each job inserts one row, in the
//! transaction that completes the job.
//!
//! Options: `checked` first locks the job's row in that transaction, and gives up if the row is gone.
use std::path::{Path, PathBuf};
use std::process::Command;

use parts::STORE;
use serde::{Deserialize, Serialize};
use shakedown::prelude::*;
use shakedown::stand_ins::Postgres;
use sqlx::PgPool;
use sqlxmq::{CurrentJob, JobBuilder, JobRunnerOptions};

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Request {
    Pay(i64),
    Payments,
}

struct Queue {
    checked: bool,
}

impl System for Queue {
    type Client = Payer;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(self.checked)
    }

    fn client(&self, client: Client) -> Payer {
        Payer(client)
    }
}

async fn serve(checked: bool) -> Result<(), Failure> {
    let pool = PgPool::connect("postgres://me@db").await?;
    let _runner = JobRunnerOptions::new(&pool, move |job| drop(tokio::spawn(pay(job, checked)))).run().await?;
    let handler = move |request| {
        let pool = pool.clone();
        async move { answer(&pool, request).await.map_err(std::io::Error::other) }
    };
    Ok(parts::serve(STORE, handler).await?)
}

async fn answer(pool: &PgPool, request: Request) -> sqlx::Result<Vec<i64>> {
    match request {
        Request::Pay(bill) => JobBuilder::new("pay").set_raw_json(&bill.to_string()).spawn(pool).await.map(|_| vec![]),
        Request::Payments => sqlx::query_scalar("SELECT bill FROM payments ORDER BY bill").fetch_all(pool).await,
    }
}

async fn pay(mut job: CurrentJob, checked: bool) -> sqlx::Result<()> {
    let bill: Option<i64> = job.json().expect("the payload is a number");
    let mut transaction = job.pool().begin().await?;
    if checked {
        let lock = sqlx::query("SELECT 1 FROM mq_msgs WHERE id = $1 FOR UPDATE").bind(job.id());
        lock.fetch_one(&mut *transaction).await?;
    }
    sqlx::query("INSERT INTO payments VALUES ($1)").bind(bill).execute(&mut *transaction).await?;
    job.complete_with_transaction(transaction).await
}

struct Payer(Client);

impl Invoke<Operations<Request, Vec<i64>>> for Payer {
    async fn invoke(&mut self, request: &Request) -> Outcome<Vec<i64>> {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let answer = parts::call((self.0.home(), STORE), request, Duration::from_millis(900)).await;
        answer.map_or_else(|error| Outcome::Info(error.to_string()), Outcome::Ok)
    }
}

fn payments() -> Operations<Request, Vec<i64>> {
    let bills = Operations::<Request, Vec<i64>>::new(|draw| Request::Pay(draw.unique()));
    bills
        .finally("no job takes effect twice", [Request::Payments], |reads, _| {
            let Some((_, paid)) = reads.ok().next() else { return Err("no list of payments".to_owned()) };
            match paid.windows(2).find(|pair| pair[0] == pair[1]) {
                Some(pair) => Err(format!("bill {} was paid twice", pair[0])),
                None => Ok(()),
            }
        })
        .sometimes("a job took effect", |calls| calls.ok().any(|(_, paid)| !paid.is_empty()))
}

/// The directory of migrations in the crate's source.
fn migrations() -> Option<PathBuf> {
    let mut cargo = Command::new("cargo");
    cargo.args(["metadata", "--format-version=1"]).current_dir(env!("CARGO_MANIFEST_DIR"));
    let metadata: serde_json::Value = serde_json::from_slice(&cargo.output().ok()?.stdout).ok()?;
    let package = metadata["packages"].as_array()?.iter().find(|package| package["name"] == "sqlxmq")?;
    Some(Path::new(package["manifest_path"].as_str()?).with_file_name("migrations"))
}

fn main() {
    let checked = std::env::args().any(|argument| argument == "checked");
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(20);
    let migrations = migrations().expect("`cargo metadata` lists sqlxmq");
    let database = Postgres::named("db").migrations(migrations).setup("CREATE TABLE payments (bill bigint)");
    let test = shakedown::test(Queue { checked }).with(database).nodes(2).clients(2).restarts(true);
    test.workload(payments()).seeds(0..seeds).run();
}
