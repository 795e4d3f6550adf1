//! PostgreSQL follows the simulation's time, randomness and faults.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Instant;

use shakedown::prelude::*;
use shakedown::stand_ins::Postgres;
use tokio::time::{sleep, timeout};
use tokio_postgres::{Client, Error, NoTls, SimpleQueryMessage};

use super::starter::{completing, report, starting};

const ACCOUNTS: &str =
    "CREATE TABLE accounts (id INT PRIMARY KEY, balance NUMERIC, token UUID DEFAULT gen_random_uuid());
    INSERT INTO accounts SELECT id, 0 FROM generate_series(1, 3) id;
    CREATE TABLE entries (id SERIAL, at TIMESTAMPTZ DEFAULT now(), luck FLOAT DEFAULT random())";

pub fn bank() -> Postgres {
    Postgres::named("db").setup(ACCOUNTS)
}

pub async fn connect() -> Result<Client, Error> {
    let (client, connection) = tokio_postgres::connect("postgres://me@db", NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// All values of the answer, or the server's error.
pub async fn ask(client: &Client, sql: &str) -> Result<String, Error> {
    let values = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => (0..row.len()).map(|at| row.get(at).unwrap_or("NULL").to_owned()).collect(),
        _ => Vec::new(),
    };
    match client.simple_query(sql).await {
        Ok(messages) => Ok(messages.iter().flat_map(values).collect::<Vec<_>>().join(" ")),
        Err(error) => error.as_db_error().map(ToString::to_string).ok_or(error),
    }
}

/// Statements whose answers depend on time, chance, process ids, the order of processes or that of rows on disk.
const STATEMENTS: [&str; 18] = [
    "BEGIN",
    "BEGIN ISOLATION LEVEL SERIALIZABLE",
    "COMMIT",
    "COMMIT",
    "ROLLBACK",
    "UPDATE accounts SET balance = balance + 1 WHERE id = 1 RETURNING ctid, xmin, *",
    "UPDATE accounts SET balance = balance - 1 WHERE id = 2 RETURNING ctid, xmin, *",
    "UPDATE accounts SET token = uuid_generate_v1() WHERE id = 1 + (random() * 2)::INT RETURNING *",
    "INSERT INTO entries DEFAULT VALUES RETURNING *, pg_current_wal_insert_lsn()",
    "DELETE FROM entries WHERE luck < 0.3 RETURNING ctid, id",
    "SELECT pg_backend_pid(), clock_timestamp(), gen_random_bytes(4), uuid_generate_v4()",
    "SELECT pid, state, wait_event, query_start FROM pg_stat_activity",
    "SELECT pg_advisory_xact_lock(1), pg_sleep(random() / 50)",
    "SET lock_timeout = '30ms'; SET synchronous_commit = off",
    "LISTEN news; NOTIFY news",
    "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'",
    "VACUUM ANALYZE entries",
    "SELECT system_identifier FROM pg_control_system(); CHECKPOINT",
];

#[test]
#[ignore = "needs PostgreSQL"]
fn every_answer_repeats_under_faults() {
    async fn session(node: &Node) -> Result<(), Error> {
        let client = connect().await?;
        loop {
            let answer = ask(&client, STATEMENTS[node.rng().next_u64() as usize % STATEMENTS.len()]).await?;
            tracing::info!(event = "answer", answer);
        }
    }
    let sessions = |node: Node| async move {
        loop {
            _ = timeout(Duration::from_millis(700), session(&node)).await;
            sleep(Duration::from_millis(10)).await;
        }
    };
    let server = bank().extension("pgcrypto").extension("uuid-ossp").setting("deadlock_timeout", "20ms");
    super::assert_repeats(|| starting(sessions).with(server.clone().setting("autovacuum_naptime", "1")));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn timeouts_and_the_deadlock_detector_use_simulated_time() {
    let start = |_| async {
        let (one, other) = (connect().await?, connect().await?);
        assert!(ask(&one, "SELECT now()").await?.starts_with("2026-01-01 00:00:00.0"));
        ask(&one, "BEGIN; DELETE FROM accounts WHERE id = 1").await?;
        let began = Instant::now();
        let answer = ask(&other, "SET LOCAL lock_timeout = '200ms'; DELETE FROM accounts").await?;
        assert!(answer.contains("lock timeout") && (200..215).contains(&began.elapsed().as_millis()), "{answer}");
        ask(&other, "BEGIN; DELETE FROM accounts WHERE id = 2").await?;
        let answers = tokio::try_join!(ask(&one, "DELETE FROM accounts"), ask(&other, "DELETE FROM accounts"))?;
        assert_ne!(answers.0.contains("deadlock detected"), answers.1.contains("deadlock detected"), "{answers:?}");
        Ok(())
    };
    let names_the_lock = |(): &mut (), wait: &dyn Observation| match wait.text("lock") {
        Some("a row lock") => Ok(()),
        other => Err(format!("{other:?}")),
    };
    let test = completing(start).with(bank()).time(Duration::from_secs(2));
    test.on_event("waits are reported", "server-lock-wait", names_the_lock).run();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_silent_client_loses_its_lock_after_two_idle_minutes() {
    let start = |_| async {
        let holder = connect().await?;
        let waiter = connect().await?;
        ask(&holder, "SET idle_in_transaction_session_timeout = '2min'; BEGIN; LOCK accounts").await?;

        let began = Instant::now();
        assert_eq!(ask(&waiter, "SELECT count(*) FROM accounts").await?, "3");
        assert!((119_900..120_100).contains(&began.elapsed().as_millis()));
        Ok(())
    };

    completing(start).with(bank()).time(Duration::from_secs(121)).run();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_seed_decides_which_waiter_wakes_first() {
    static WINNERS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    let race = |_| async {
        let (holder, early, late) = (connect().await?, connect().await?, connect().await?);
        ask(&holder, "BEGIN; LOCK accounts").await?;
        tokio::try_join!(
            ask(&early, "INSERT INTO accounts VALUES (9, 1)"),
            ask(&late, "SELECT pg_sleep(0.02); INSERT INTO accounts VALUES (9, 2)"),
            ask(&holder, "SELECT pg_sleep(0.04); ROLLBACK"),
        )?;
        let winner = ask(&holder, "SELECT balance FROM accounts WHERE id = 9").await?;
        WINNERS.lock().unwrap().insert(winner);
        Ok(())
    };
    completing(race).with(bank()).seeds(0..16).run();
    assert!(WINNERS.lock().unwrap().iter().eq(["1", "2"]));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn large_messages_and_background_processes_work() {
    let start = |_| async {
        let client = connect().await?;
        let large = "x".repeat(3 << 20);
        assert!(ask(&client, &format!("SELECT '{large}'")).await? == large);
        assert_eq!(ask(&client, "CREATE DATABASE other").await? + &ask(&client, "DROP DATABASE other").await?, "");
        ask(&client, "SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0; SET min_parallel_table_scan_size = 0")
            .await?;
        let plan = ask(&client, "EXPLAIN ANALYZE SELECT count(*) FROM pg_attribute WHERE attlen > 0").await?;
        assert!(plan.contains("Workers Launched: 2"), "{plan}");
        Ok(())
    };
    completing(start).with(bank()).run();
}

/// Clients that count in the database. With `retries`, they repeat an increment whose answer is lost.
struct Counting {
    retries: bool,
}

struct Counter {
    retries: bool,
    connection: Option<Client>,
}

/// Adds a number, and returns the sum.
type Additions = Operations<i64, i64>;

impl System for Counting {
    type Client = Counter;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        std::future::pending()
    }

    fn client(&self, _: shakedown::system::Client) -> Counter {
        Counter { retries: self.retries, connection: None }
    }
}

impl Counter {
    async fn add(&mut self, amount: i64) -> Result<i64, Failure> {
        let client = match self.connection.take() {
            Some(client) => client,
            None => connect().await?,
        };
        let sql = format!("UPDATE accounts SET balance = balance + {amount} WHERE id = 1 RETURNING balance");
        let sum = timeout(Duration::from_millis(100), ask(&client, &sql)).await??.parse()?;
        self.connection = Some(client);
        Ok(sum)
    }
}

impl Invoke<Additions> for Counter {
    async fn invoke(&mut self, amount: &i64) -> Outcome<i64> {
        for _ in 0..=u8::from(self.retries) {
            if let Ok(sum) = self.add(*amount).await {
                return Outcome::Ok(sum);
            }
            sleep(Duration::from_millis(100)).await;
        }
        Outcome::Info("no answer".to_owned())
    }
}

fn counting(retries: bool, server: Postgres) -> Test<Counting, Additions> {
    let additions = Operations::new(|_| 1).model("each addition counts once", 0, |sum, amount| {
        *sum += amount;
        *sum
    });
    shakedown::test(Counting { retries })
        .with(server)
        .workload(additions)
        .nodes(1)
        .clients(1)
        .time(Duration::from_secs(1))
        .seeds(0..10)
}

#[test]
#[ignore = "needs PostgreSQL"]
fn recovery_keeps_synchronous_commits_only() {
    counting(false, bank()).faults(&["kill", "crash", "reset"]).run();
    let report = report(counting(false, bank().setting("synchronous_commit", "off")).faults(&["crash"]).check());
    assert!(report.contains("each-addition-counts-once is broken") && report.contains("crash"), "{report}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_reset_loses_the_answer_to_a_commit() {
    let out = tempfile::tempdir().unwrap();
    let report = report(counting(true, bank()).faults(&["reset"]).out(out.path()).check());
    assert!(report.contains("each-addition-counts-once is broken"), "{report}");
    let page = std::fs::read_to_string(super::shop::reduced_run(out.path()).join("report.html")).unwrap();
    assert!(page.contains("the answer is lost"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_backend_that_writes_to_a_closed_connection_releases_its_locks() {
    let start = |_| async {
        let (client, connection) = tokio_postgres::connect("postgres://me@db", NoTls).await?;
        let chatty =
            "DO $$ BEGIN PERFORM pg_advisory_lock(1); LOOP RAISE NOTICE '.'; PERFORM pg_sleep(0.01); END LOOP; END $$";
        _ = timeout(Duration::from_millis(50), async { tokio::join!(connection, ask(&client, chatty)) }).await;
        sleep(Duration::from_millis(100)).await;
        assert_eq!(ask(&connect().await?, "SELECT pg_try_advisory_lock(1)").await?, "t");
        Ok(())
    };
    completing(start).with(bank()).run();
}
