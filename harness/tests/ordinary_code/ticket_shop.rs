//! The example of the guide finds its bug with each kind of rule, and the guide quotes it as it is.

#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/ticket_shop.rs"]
mod example;

use example::shop::{Reply, Request};
use example::{Shop, all_orders_are_stored, mails_once, one_office, sales};
use shakedown::prelude::*;
use shakedown::stand_ins::{Cache, Database};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::starter::{completing, report};

fn short(locks: bool, workload: Operations<Request, Reply>) -> Test<Shop, Operations<Request, Reply>> {
    let test = shakedown::test(Shop { locks }).with(Database::named("db")).env("DATABASE_URL", "postgres://me@db");
    test.restarts(true).workload(workload).time(Duration::from_secs(2)).seeds(0..6)
}

#[test]
fn the_guide_quotes_the_example() {
    let read = |path: &str| std::fs::read_to_string(format!("{}/{path}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let words = |text: &str| text.split_whitespace().filter(|word| *word != "pub").collect::<Vec<_>>().join(" ");
    let guide = read("tests/docs/simulation/write-a-test.md") + &read("tests/docs/simulation/rules.md");
    let example = words(&read("examples/ticket_shop.rs"));
    let blocks = guide.split("```rust\n").skip(1).map(|block| block.split("```").next().unwrap());
    let items: Vec<String> = blocks.flat_map(|block| block.split("\n\n")).map(words).collect();
    assert!(items.len() >= 10, "{items:?}");
    items.iter().for_each(|item| assert!(example.contains(item), "the example lacks: {item}"));
}

#[test]
#[ignore = "long"]
fn without_the_lock_a_show_is_oversold() {
    let report = report(short(false, sales()).check());
    assert!(report.contains("no-show-is-oversold is broken") && report.contains("of 10 seats"), "{report}");
    assert!(report.contains("Reserve { show: ") && report.contains("} → Confirmed"), "{report}");
}

#[test]
#[ignore = "long"]
fn without_the_lock_the_replicas_are_not_one_office() {
    let report = report(short(false, one_office()).check());
    assert!(report.contains("the-replicas-act-as-one-office is broken"), "{report}");
}

#[test]
#[ignore = "long"]
fn with_the_lock_all_rules_hold() {
    short(true, one_office()).run();
    let summary = mails_once(short(true, all_orders_are_stored())).check().unwrap().to_string();
    assert!(
        summary.contains("no-order-is-mailed-twice, no-show-is-oversold, every-confirmed-order-is-stored"),
        "{summary}"
    );
}

#[test]
fn a_statement_that_the_stand_in_refuses_fails_the_test_unless_it_is_allowed() {
    const STATEMENT: &str = "WITH one AS (SELECT 1) SELECT * FROM one";
    let test = || {
        let shrugs = |_| async {
            let (client, connection) = tokio_postgres::connect("postgres://me@db", tokio_postgres::NoTls).await?;
            tokio::spawn(connection);
            assert!(client.query("SELECT * FROM missing", &[]).await.is_err(), "PostgreSQL has this error too");
            assert!(client.query(STATEMENT, &[]).await.is_err());
            Ok(())
        };
        completing(shrugs).with(Database::named("db"))
    };
    let report = report(test().allow("WINDOWS").check());
    assert!(report.contains(STATEMENT) && report.contains(".allow("), "{report}");
    test().allow("WITH one").run();
}

#[test]
fn what_a_driver_probes_is_no_refusal() {
    let sends = |command: &'static str| {
        let send = move |_| async move {
            let mut stream = tokio::net::TcpStream::connect("cache:6379").await?;
            stream.write_all(format!("*1\r\n$5\r\n{command}\r\n").as_bytes()).await?;
            assert_eq!(stream.read_u8().await?, b'-');
            Ok(())
        };
        completing(send).with(Cache::named("cache"))
    };
    sends("HELLO").run();
    assert!(report(sends("LPUSH").check()).contains("the simulated cache does not know LPUSH"));
}
