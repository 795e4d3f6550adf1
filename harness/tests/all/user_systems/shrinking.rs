//! Tests the limit of the work that shrinking takes.

use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown_engine::catalogue::{JudgedRun, Pairing, pair_of};
use shakedown_engine::failure::shrink::{Effort, shrink};
use shakedown_engine::reproduce::WorkLimit;
use shakedown_simulator::search::Scenario;

/// Acknowledges each write, and finds nothing in each read.
struct Forgetful;

impl System for Forgetful {
    type Client = Forgetful;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        std::future::pending()
    }

    fn client(&self, _: Client) -> Forgetful {
        Forgetful
    }
}

impl Invoke<Kv> for Forgetful {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        tokio::time::sleep(Duration::from_millis(5)).await;
        Outcome::Ok(None)
    }
}

fn pairing() -> Box<dyn Pairing> {
    pair_of(Forgetful, super::CLAIMS, Kv::default())
}

fn shrunk_within(failing_runs: u64, threads: usize) -> JudgedRun {
    let pairing = pairing();
    let scenario = Scenario { nodes: Some(1), faults: Some(Vec::new()), ..Scenario::new("forgetful", "only") };
    let failing = pairing.run(pairing.draw(&scenario, 1).expect("the plan is valid")).expect("the plan is valid");

    let work = Some(WorkLimit { failing_runs, least: 0 });
    shrink(&*pairing, failing, Effort { runs: 1_500, threads, work, interrupted: None }).expect("it fails")
}

#[test]
fn work_that_runs_out_gives_one_plan_on_any_threads_and_claims_no_minimum() {
    let [one, three] = [1, 3].map(|threads| shrunk_within(1, threads));
    assert!(one.plan == three.plan && one.record.shrunk == three.record.shrunk, "the result depends on the threads");

    let shrunk = one.record.shrunk.as_ref().expect("the plan was shrunk");
    assert!(!shrunk.is_minimal && shrunk.operations[1] < shrunk.operations[0], "{shrunk:?}");
    assert!(one.explanation().is_some_and(|explanation| explanation.timings.is_none()), "it made experiments");
}

#[test]
fn enough_work_gives_a_small_plan_with_experiments() {
    let run = shrunk_within(100, 2);

    assert!(run.plan.operations() < 10, "{:?}", run.record.shrunk);
    assert!(run.explanation().is_some_and(|explanation| explanation.timings.is_some()), "it made no experiments");
}
