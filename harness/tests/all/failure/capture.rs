//! Tests of runs that record the content of their messages.

use std::collections::BTreeSet;

use shakedown::kv::Operation;
use shakedown::net::TcpStream;
use shakedown::prelude::*;
use shakedown::stand_ins::{Cache, ObjectStore, StandIn};
use shakedown_cli::built_in::pairings;
use shakedown_engine::catalogue::{JudgedRun, Pairing, pair_of};
use shakedown_engine::failure::capture;
use shakedown_results::record::traffic::Traffic;
use shakedown_simulator::search::Scenario;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::examples::tcp_store::TcpStore;

fn scenario(pairing: &dyn Pairing, faults: &[&'static str]) -> Scenario {
    let system = pairing.system();
    let faults = (!faults.is_empty()).then(|| faults.to_vec());
    Scenario { faults, ..Scenario::new(&system.name, &system.modes[0].name) }
}

/// Records a run, and checks that it equals the run without a recording.
fn record(pairing: &dyn Pairing, scenario: &Scenario) -> (JudgedRun, Traffic) {
    let plan = pairing.draw(scenario, 3).expect("the scenario is valid");
    let plain = pairing.run(plan.clone()).expect("the plan is valid");
    let (recorded, traffic) = capture::run(pairing, plan).expect("the plan is valid");
    let name = &plain.record.run;
    assert_eq!(recorded.record.events_hash, plain.record.events_hash, "{name}");
    assert_eq!(recorded.record.verdict, plain.record.verdict, "{name}");
    assert!(traffic.messages.is_sorted_by_key(|message| message.sent), "{name}");
    (recorded, traffic)
}

fn labels(traffic: &Traffic) -> BTreeSet<String> {
    let shown = traffic.messages.iter().filter(|message| !message.is_overhead);
    shown.map(|message| format!("{} {}", message.label.kind, message.label.detail).trim().to_owned()).collect()
}

fn has(labels: &BTreeSet<String>, start: &str) -> bool {
    labels.iter().any(|label| label.starts_with(start))
}

#[test]
#[ignore = "long"]
fn recording_changes_no_run_and_labels_all_built_in_messages() {
    for pairing in pairings() {
        let (run, traffic) = record(&*pairing, &Scenario { stop_ms: 2_000, ..scenario(&*pairing, &[]) });
        let arrived = traffic.messages.iter().filter(|message| message.arrived.is_some());
        assert_eq!(arrived.count() as u64, run.execution.messages.delivered, "{}", run.record.run);
        for message in &traffic.messages {
            let kind = message.label.kind.trim_start_matches("corrupted ");
            assert!(kind.starts_with(char::is_uppercase), "{}: {message:?}", run.record.run);
        }
    }
}

#[test]
#[ignore = "long"]
fn messages_show_the_faults_that_they_met() {
    let pairings = pairings();
    let raft = &**pairings.iter().find(|pairing| pairing.system().name == "raft-kv").unwrap();
    let under = |fault: &'static str| record(raft, &scenario(raft, &[fault])).1;
    let lossy = under("loss");
    assert!(lossy.messages.iter().any(|message| message.arrived.is_none()));
    assert!(lossy.messages.iter().all(|message| !message.is_late && !message.is_duplicate));
    assert!(has(&labels(&lossy), "Append term=1 prev=") && has(&labels(&lossy), "Request read key="));
    assert!(under("delay").messages.iter().any(|message| message.is_late && message.arrived.is_some()));
    assert!(under("duplicate").messages.iter().any(|message| message.is_duplicate));
    assert!(has(&labels(&under("corrupt")), "corrupted Append"));
}

#[test]
fn a_service_with_json_lines_needs_no_description() {
    let pairing = pair_of(TcpStore { syncs: true }, &[Linearizable.into()], Kv::default());
    let (_, traffic) = record(&*pairing, &Scenario { nodes: Some(1), ..scenario(&*pairing, &["kill"]) });
    assert!(has(&labels(&traffic), "Write key=") && has(&labels(&traffic), "Ok "), "{:?}", labels(&traffic));
    assert!(traffic.messages.iter().any(|message| message.is_overhead && message.label.kind == "connect"));
    assert!(traffic.messages.iter().any(|message| message.from == "n1" && message.operation.is_some()));
    assert!(traffic.syncs.iter().any(|sync| sync.file.as_deref() == Some("log") && sync.ended.is_some()));
}

/// A cache and an object store, both of which each operation uses.
struct Shop {
    logs_with_side_effect: bool,
}

impl System for Shop {
    type Client = Buyer;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let stand_in: Box<dyn StandIn> = match &*node.name {
            "n1" => Box::new(Cache::named("n1")),
            _ => Box::new(ObjectStore::named("n2")),
        };
        tracing::debug!(target: "shakedown::state", seats = ?[7, 8], api_key = "hunter2");
        stand_in.node(node)
    }

    fn client(&self, _: Client) -> Buyer {
        Buyer { logs_with_side_effect: self.logs_with_side_effect }
    }
}

struct Buyer {
    logs_with_side_effect: bool,
}

async fn ask(host: &str, port: u16, request: &str) -> Result<usize, Failure> {
    let mut stream = TcpStream::connect((host, port)).await?;
    stream.write_all(request.as_bytes()).await?;
    Ok(stream.read(&mut [0; 512]).await?)
}

async fn buy() -> Result<(), Failure> {
    ask("n1", 6379, "*3\r\n$3\r\nSET\r\n$4\r\nseat\r\n$1\r\n7\r\n").await?;
    ask("n2", 80, "PUT /seats/7 HTTP/1.1\r\nHost: n2\r\nContent-Length: 3\r\n\r\nann").await?;
    Ok(())
}

impl Invoke<Kv> for Buyer {
    async fn invoke(&mut self, _: &Operation) -> Outcome<Option<i64>> {
        let mut seats = vec![7];
        tracing::debug!(price = 40, "buys seat {:?}", if self.logs_with_side_effect { seats.pop() } else { Some(7) });
        let bought = tokio::time::timeout(Duration::from_secs(1), buy()).await;
        tracing::info!(event = "tried", left = seats.len(), bought = matches!(bought, Ok(Ok(()))));
        tokio::time::sleep(Duration::from_millis(20)).await;
        Outcome::Ok(None)
    }
}

fn shop_traffic(logs_with_side_effect: bool) -> Traffic {
    let pairing = pair_of(Shop { logs_with_side_effect }, &[Linearizable.into()], Kv::default());
    let scenario = Scenario { nodes: Some(2), clients: 1, operations: Some(4), ..scenario(&*pairing, &["delay"]) };
    record(&*pairing, &scenario).1
}

#[test]
fn requests_to_stand_ins_and_log_lines_are_recorded() {
    let traffic = shop_traffic(false);
    let labels = labels(&traffic);
    for expected in ["SET seat 7", "PUT /seats/7 ann", "200 OK"] {
        assert!(has(&labels, expected), "{expected} is not among {labels:#?}");
    }
    let state = traffic.states[0].fields.iter().map(|[name, _, value]| format!("{name} {value}"));
    assert_eq!(Vec::from_iter(state), ["seats [7, 8]", "api_key ***"]);

    let log = &traffic.logs[0];
    assert_eq!((log.node.as_str(), log.fields["message"].as_str()), ("clients", Some("buys seat Some(7)")));
    assert_eq!(log.fields["price"], 40);
    assert!(log.fields["source"].as_str().unwrap().starts_with("capture.rs:"));
}

#[test]
fn log_lines_that_would_change_the_run_are_left_out() {
    let traffic = shop_traffic(true);
    assert!(traffic.logs.is_empty() && !traffic.messages.is_empty());
}
