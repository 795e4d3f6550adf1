//! Typed rules fail when they should, blame the right calls, and never pass without having judged.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use shakedown::prelude::*;

use super::reporter::Nobody;
use super::starter::report;

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Ask {
    Add(i64),
    Total,
}

/// A counter on one node, over datagrams.
#[derive(Clone, Copy, PartialEq)]
enum Counter {
    Right,
    /// It answers `Total` with one too few.
    Miscounts,
    /// It never answers `Total`.
    Hides,
    /// It is right, but can't start again if it stops within 5 ms after its total has passed 100.
    Fragile,
}

impl System for Counter {
    type Client = Asker;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let counter = *self;
        async move {
            assert!(shakedown::fs::read("passing").await.is_err(), "it stopped at the wrong moment");
            let (socket, mut total) = (node.bind(1)?, 0);
            loop {
                let (from, bytes) = socket.receive().await;
                let before = total;
                let answer = match serde_json::from_slice(&bytes)? {
                    Ask::Total if counter == Counter::Hides => continue,
                    Ask::Total => total - i64::from(counter == Counter::Miscounts),
                    Ask::Add(more) => {
                        total += more;
                        tracing::info!(event = "added", more);
                        total
                    }
                };
                socket.send(&from, &answer.to_le_bytes());
                if counter == Counter::Fragile && before <= 100 && total > 100 {
                    shakedown::fs::write("passing", "").await?;
                    tokio::time::sleep(Duration::from_millis(5)).await;
                    shakedown::fs::remove_file("passing").await?;
                }
            }
        }
    }

    fn client(&self, client: Client) -> Asker {
        Asker(client)
    }
}

struct Asker(Client);

impl Invoke<Operations<Ask, i64>> for Asker {
    async fn invoke(&mut self, ask: &Ask) -> Outcome<i64> {
        let socket = self.0.bind(0).unwrap();
        socket.send(&Address { host: self.0.home().clone(), port: 1 }, &serde_json::to_vec(ask).unwrap());
        match tokio::time::timeout(Duration::from_millis(100), socket.receive()).await {
            Ok((_, bytes)) => Outcome::Ok(i64::from_le_bytes(bytes[..].try_into().unwrap())),
            Err(_) => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn adds() -> Operations<Ask, i64> {
    Operations::new(|draw| Ask::Add(draw.range(1..=3)))
}

fn counting(counter: Counter, workload: Operations<Ask, i64>) -> Test<Counter, Operations<Ask, i64>> {
    shakedown::test(counter).nodes(1).clients(2).faults(&[]).time(Duration::from_secs(1)).seeds(0..4).workload(workload)
}

#[test]
fn a_final_rule_gets_its_reads_and_fails_without_them() {
    let total = || {
        adds().finally("the total is the sum", [Ask::Total], |reads, earlier| {
            let sum: i64 = earlier.ok().map(|(ask, _)| if let Ask::Add(more) = ask { *more } else { 0 }).sum();
            let totals: Vec<i64> = reads.ok().map(|(_, total)| *total).collect();
            if totals == [sum] { Ok(()) } else { Err(format!("the total is {totals:?}, not {sum}")) }
        })
    };
    counting(Counter::Right, total()).run();
    assert!(report(counting(Counter::Miscounts, total()).check()).contains("the-total-is-the-sum is broken"));
    let hidden = report(counting(Counter::Hides, total()).check());
    assert!(hidden.contains("the final read Total for `the total is the sum` did not succeed: no answer"), "{hidden}");
}

#[test]
fn a_final_rule_reads_through_every_client() {
    let is_on_n1 = adds().first([Ask::Add(1_000)]).finally("all have the first addition", [Ask::Total], |reads, _| {
        if reads.ok().all(|(_, total)| *total >= 1_000) { Ok(()) } else { Err("it is missing".to_owned()) }
    });
    assert!(report(counting(Counter::Right, is_on_n1).nodes(2).check()).contains("it is missing"));
}

#[test]
fn rules_are_not_tested_by_the_recovery_alone() {
    let unanswered = Operations::new(|_| Ask::Total).recovered_by(|_| Ask::Add(1)).always("anything", |_| Ok(()));
    assert!(report(counting(Counter::Hides, unanswered).check()).starts_with("no planned operation succeeded"));
}

#[test]
fn a_model_tells_a_right_counter_from_a_wrong_one() {
    let step = |total: &mut i64, ask: &Ask| {
        *total += if let Ask::Add(more) = ask { *more } else { 0 };
        *total
    };
    let mixed = || Operations::new(|draw| draw.pick(&[Ask::Add(1), Ask::Total])).model("one counter", 0, step);
    counting(Counter::Right, mixed()).faults(&["delay", "loss"]).run();
    assert!(report(counting(Counter::Miscounts, mixed()).check()).contains("one-counter is broken"));
}

#[test]
#[ignore = "long"]
fn the_proof_has_only_the_calls_that_the_error_needs() {
    let rule = adds().always("no total is 30 or more", |calls| match calls.ok().any(|(_, total)| *total >= 30) {
        true => Err("too much".to_owned()),
        false => Ok(()),
    });
    let report = report(counting(Counter::Right, rule).check());
    assert!(report.contains("too much") && report.matches("answered client").count() == 1, "{report}");
}

#[test]
fn what_never_happens_fails_the_test() {
    let goals =
        |least: i64| adds().sometimes("the total is large", move |calls| calls.ok().any(|(_, total)| *total > least));
    counting(Counter::Right, goals(10)).run();
    assert!(report(counting(Counter::Right, goals(10_000)).check()).starts_with("never happened: the total is large"));
}

#[test]
#[ignore = "long"]
fn faults_are_aimed_at_what_sometimes_happens() {
    let test = |workload| counting(Counter::Fragile, workload).faults(&["crash"]).time(Duration::from_secs(3));
    test(adds()).run();
    let aimed = adds().sometimes("the total passes 100", |calls| calls.ok().any(|(_, total)| *total > 100));
    let report = report(test(aimed).check());
    assert!(report.starts_with("all seeds passed") && report.contains("it stopped at the wrong moment"), "{report}");
}

#[test]
fn a_rule_over_events_needs_its_event() {
    let differ = |event| {
        counting(Counter::Right, adds()).on_event(
            "all amounts differ",
            event,
            |seen: &mut BTreeSet<Option<u64>>, event| {
                if seen.insert(event.number("more")) { Ok(()) } else { Err(format!("{} repeats", event.node())) }
            },
        )
    };
    let repeated = report(differ("added").check());
    assert!(repeated.contains("all-amounts-differ is broken") && repeated.contains("n1 repeats"), "{repeated}");
    assert!(report(differ("aded").check()).starts_with("the rule `all amounts differ` was never tested"));
}

#[test]
fn two_rules_with_the_same_words_are_refused() {
    let twice = adds().always("it holds", |_| Ok(())).always("It holds.", |_| Err("no".to_owned()));
    assert!(report(counting(Counter::Right, twice).check()).contains("each rule needs words of its own"));
}

/// Its clients acknowledge every write, and read nothing.
struct Forgetful;

impl System for Forgetful {
    type Client = Nobody;
    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        std::future::pending()
    }
    fn client(&self, _: Client) -> Nobody {
        Nobody
    }
}

impl Invoke<Kv> for Nobody {
    async fn invoke(&mut self, _: &shakedown::kv::KvOperation) -> Outcome<Option<i64>> {
        Outcome::Ok(None)
    }
}

#[test]
fn a_test_without_claims_names_what_it_saw_broken() {
    let summary = shakedown::test(Forgetful).workload(Kv::default()).seeds(0..2).check().unwrap().to_string();
    assert!(
        summary.contains("not promised: linearizable") && summary.contains(".claim(Level::Linearizable)"),
        "{summary}"
    );
}
