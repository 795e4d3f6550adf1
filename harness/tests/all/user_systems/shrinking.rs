//! Tests the limit of the work that shrinking takes, and the plan that it leaves meanwhile.

use std::fs;
use std::path::{Path, PathBuf};

use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown::system::Glossary;
use shakedown_engine::catalogue::{JudgedRun, Pairing, pair_of};
use shakedown_engine::failure::shrink::{Effort, shrink};
use shakedown_engine::reproduce::WorkLimit;
use shakedown_results::VerdictWord;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::search::Scenario;

/// Acknowledges each write, and finds nothing in each read.
#[derive(Default)]
struct Forgetful {
    /// The folder of the test's runs, and a file that gets a copy of the smaller plan in it.
    watched: Option<(PathBuf, PathBuf)>,
}

impl System for Forgetful {
    type Client = Caller;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        std::future::pending()
    }

    fn client(&self, _: Client) -> Caller {
        Caller
    }

    /// Is called after each run, outside the simulation. So it sees what a kill of the test would leave.
    fn glossary(&self) -> Glossary {
        if let Some((out, copy)) = &self.watched
            && let Some(plan) = smaller_plan_in(out)
        {
            _ = fs::copy(plan, copy);
        }
        Glossary::default()
    }
}

fn smaller_plan_in(out: &Path) -> Option<PathBuf> {
    let mut files = fs::read_dir(out).ok()?.flatten().map(|entry| entry.path());
    files.find(|file| file.to_string_lossy().ends_with("-smaller.json"))
}

struct Caller;

impl Invoke<Kv> for Caller {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        tokio::time::sleep(Duration::from_millis(5)).await;
        Outcome::Ok(None)
    }
}

fn pairing() -> Box<dyn Pairing> {
    pair_of(Forgetful::default(), super::CLAIMS, Kv::default())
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

#[test]
fn a_smaller_failing_plan_is_on_disk_until_the_report_is_complete() {
    let folder = tempfile::tempdir().expect("files can be written");
    let out = folder.path().join("runs");
    let copy = folder.path().join("plan.json");

    let test = test(Forgetful { watched: Some((out.clone(), copy.clone())) }).nodes(1).workload(Kv::default());
    let test = test.claim(Linearizable).faults(&[]).operations(20).seeds(0..1).out(&out);
    let failure = test.check().expect_err("it stores nothing");
    assert_eq!(smaller_plan_in(&out), None, "{failure}");

    let smaller = pairing().run(Plan::read(&copy).expect("a plan was saved")).expect("the plan is valid");
    assert!(smaller.plan.operations() < 10 && !smaller.record.is_minimal(), "{:?}", smaller.record);
    assert_eq!(smaller.record.verdict, VerdictWord::Invalid);
}
