//! Tests timers and panics in a user's system with `shares_runtime`.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown::system::{Invariant, Observation, Properties, Violation};
use shakedown_engine::catalogue::{JudgedRun, pair_of};
use shakedown_simulator::search::Scenario;

/// A system whose node sleeps for 250 ms at a time. The variant is its action after each sleep.
#[derive(Clone, Copy, PartialEq)]
enum Sleeper {
    Reports,
    Panics,
    SpawnsAPanic,
    /// The node emits an event, on which the invariant panics.
    PanicsInInvariant,
}

impl System for Sleeper {
    type Client = Idle;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let sleeper = *self;
        async move {
            let begun = tokio::time::Instant::now();
            loop {
                tokio::time::sleep(Duration::from_millis(250)).await;
                tokio::task::yield_now().await;
                match sleeper {
                    Sleeper::Panics => panic!("the node gives up"),
                    Sleeper::SpawnsAPanic => drop(tokio::spawn(async { panic!("the task gives up") })),
                    Sleeper::Reports | Sleeper::PanicsInInvariant => {}
                }
                let (of_tokio, of_node) = (begun.elapsed().as_nanos() as u64, node.clock.monotonic().as_nanos() as u64);
                tracing::info!(event = "woke", of_tokio, of_node);
            }
        }
    }

    fn client(&self, _: Client) -> Idle {
        Idle
    }

    fn properties(&self) -> Properties {
        Properties { shares_runtime: true, ..Properties::default() }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![Box::new(*self)]
    }
}

impl Invariant for Sleeper {
    fn name(&self) -> &'static str {
        "calm"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        assert!(*self != Sleeper::PanicsInInvariant || seen.event() != "woke", "the invariant gives up");
        Ok(())
    }
}

struct Idle;

impl Invoke<Kv> for Idle {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        match operation {
            KvOperation::Read { .. } => Outcome::Ok(None),
            _ => Outcome::Fail("it keeps nothing".to_owned()),
        }
    }
}

fn run(sleeper: Sleeper) -> JudgedRun {
    let faults = Some(Vec::new());
    let scenario = Scenario { nodes: Some(1), clients: 1, stop_ms: 900, faults, ..Scenario::new("sleeper", "only") };
    let pairing = pair_of(sleeper, &[], Kv::default());
    pairing.run(pairing.draw(&scenario, 0).unwrap()).unwrap()
}

#[test]
fn tokio_the_node_and_the_trace_agree_on_the_time() {
    let trace = run(Sleeper::Reports).execution.trace;
    let woke: Vec<_> = trace.iter().filter(|event| event.event == "woke").collect();
    assert!(woke.len() >= 3, "{trace:?}");
    for (event, nth) in woke.into_iter().zip(1..) {
        let times = [Some(event.time), event.number("of_tokio"), event.number("of_node")];
        assert_eq!(times, [Some(nth * 250_000_000); 3]);
    }
}

#[test]
fn a_panic_of_a_node_is_a_finding() {
    let finding = run(Sleeper::Panics).execution.findings.remove(0);
    assert_eq!((finding.name, finding.at), ("panic", 250_000_000));
    assert!(finding.sentence.starts_with("n1 panicked: the node gives up"), "{}", finding.sentence);
}

#[test]
fn a_panic_that_ends_the_runtime_ends_the_run() {
    let execution = run(Sleeper::SpawnsAPanic).execution;
    let findings: Vec<_> = execution.findings.iter().map(|finding| (finding.name, finding.at)).collect();
    assert_eq!(findings, [("panic", 250_000_000)]);
    assert!(!execution.history.is_empty() && execution.phases.recovered.is_none());
}

#[test]
#[should_panic(expected = "the invariant gives up")]
fn a_panic_of_an_invariant_reaches_the_caller() {
    run(Sleeper::PanicsInInvariant);
}
