//! Tests of the campaign runner: order, limits, and the selection of runs to keep.

use std::sync::atomic::AtomicBool;

use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown_cli::built_in::pairings;
use shakedown_engine::campaign::{self, Campaign, Job};
use shakedown_engine::catalogue::{Pairing, pair_of};
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::search::Scenario;

/// A node that exits after a number of requests that depends on the seed.
struct Mortal;

impl System for Mortal {
    type Client = Asker;

    #[expect(clippy::manual_async_fn, reason = "an async function would borrow the system")]
    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async move {
            let socket = node.bind(7000)?;
            for _ in 0..20 + node.chance.next_u64() % 10 {
                let (from, _) = socket.receive().await;
                socket.send(&from, b"so be it");
            }
            Err("that is enough".into())
        }
    }

    fn client(&self, client: Client) -> Asker {
        Asker(client)
    }
}

struct Asker(Client);

impl Invoke<Kv> for Asker {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        let Ok(socket) = self.0.bind(0) else { return Outcome::Fail("no port is free".to_owned()) };
        socket.send(&Address { host: self.0.home().clone(), port: 7000 }, b"please");
        match (tokio::time::timeout(Duration::from_millis(50), socket.receive()).await, operation) {
            (Ok(_), KvOperation::Read { .. }) => Outcome::Ok(None),
            (Ok(_), _) => Outcome::Fail("it keeps nothing".to_owned()),
            (Err(_), _) => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn scenario() -> Scenario {
    Scenario {
        nodes: Some(1),
        clients: 2,
        operations: Some(20),
        stop_ms: 900,
        faults: Some(Vec::new()),
        ..Scenario::new("mortal", "only")
    }
}

fn jobs<'a>(pairing: &'a dyn Pairing, scenario: &'a Scenario, seeds: u64) -> Vec<Job<'a>> {
    (0..seeds).map(|seed| Job { pairing, scenario, seed, keep: false, is_probed: false }).collect()
}

static NEVER: AtomicBool = AtomicBool::new(false);

fn campaign<'a>(out: Option<&'a std::path::Path>, threads: usize, interrupted: &'a AtomicBool) -> Campaign<'a> {
    Campaign {
        out,
        threads,
        verify_determinism: false,
        reduces_failures: false,
        stop_after: None,
        replay: &campaign::replay,
        interrupted,
    }
}

fn hashes(records: &[RunRecord]) -> Vec<(u64, String)> {
    records.iter().map(|record| (record.seed, record.events_hash.clone())).collect()
}

#[test]
fn records_keep_the_order_of_the_jobs_with_any_number_of_threads() {
    let (pairing, scenario) = (pair_of(Mortal, &[], Kv::default()), scenario());
    let jobs = jobs(&*pairing, &scenario, 12);
    let mut finished = Vec::new();
    let one = campaign(None, 1, &NEVER).run(&jobs, |judged, _| finished.push(judged.record.seed));
    assert_eq!(finished, (0..12).collect::<Vec<u64>>());
    assert_eq!(hashes(&one), hashes(&campaign(None, 5, &NEVER).run(&jobs, |_, _| {})));
}

#[test]
fn three_runs_of_each_cause_are_kept_and_write_errors_are_reported() {
    let (pairing, scenario) = (pair_of(Mortal, &[], Kv::default()), scenario());
    let jobs = jobs(&*pairing, &scenario, 8);
    let out = tempfile::tempdir().expect("files can be written");
    let name = pairing.draw(&scenario, 1).expect("the plan is valid").name;
    let mut unwritten = 0;
    let records = campaign(Some(out.path()), 2, &NEVER).run(&jobs, |judged, error| {
        unwritten += usize::from(error.is_some());
        assert!(judged.record.directory.is_none() || error.is_none());
    });
    assert!(records.iter().all(|record| record.verdict == VerdictWord::Invalid), "each gave up");
    assert_eq!(records.iter().filter(|record| record.directory.is_some()).count(), 3);
    assert_eq!(unwritten, 0);
    assert!(out.path().join(&name).join("report.html").is_file());
    // An unwritable directory: every failure to write is reported, and all runs are executed.
    let nowhere = out.path().join(&name).join("report.html");
    let mut unwritten = 0;
    let records = campaign(Some(&nowhere), 2, &NEVER).run(&jobs, |_, error| unwritten += usize::from(error.is_some()));
    assert_eq!((records.len(), unwritten), (8, 3));
    assert!(records.iter().all(|record| record.directory.is_none()));
}

#[test]
fn a_campaign_stops_after_enough_failures_or_an_interrupt() {
    let (pairing, scenario) = (pair_of(Mortal, &[], Kv::default()), scenario());
    let jobs = jobs(&*pairing, &scenario, 30);
    let stopped = Campaign { stop_after: Some(2), ..campaign(None, 1, &NEVER) }.run(&jobs, |_, _| {});
    assert_eq!(stopped.len(), 2);
    let interrupted = AtomicBool::new(true);
    assert!(campaign(None, 2, &interrupted).run(&jobs, |_, _| {}).is_empty());
}

#[test]
#[ignore = "long"]
fn a_long_trace_is_written_while_it_grows_and_gives_the_same_run() {
    let pairings = pairings();
    let pairing = pairings.iter().find(|pairing| (&*pairing.system().name, pairing.workload()) == ("raft-kv", "kv"));
    let faults = Some(Vec::new());
    let scenario = Scenario { operations: Some(700), stop_ms: 20_000, faults, ..Scenario::new("raft-kv", "log") };
    let jobs = jobs(&**pairing.expect("it is built in"), &scenario, 1);
    let whole = jobs[0].pairing.draw(&scenario, 0).and_then(|plan| jobs[0].pairing.run(plan)).expect("it is valid");
    let out = tempfile::tempdir().expect("files can be written");
    let all = || std::fs::read_dir(out.path()).expect("it exists").map(|entry| entry.expect("it exists").path());
    let files = || all().filter(|file| !file.ends_with(shakedown_results::store::owned::LIST));
    // The last directory cannot be written, so the trace stays in memory.
    let missing = out.path().join("missing");
    for (directory, is_written, named) in [(Some(out.path()), true, 1), (None, true, 0), (Some(&missing), false, 0)] {
        let mut runs = 0;
        campaign(directory, 1, &NEVER).for_each(&jobs, |judged, _| {
            runs += 1;
            let written = whole.execution.trace.len() - judged.execution.trace.len();
            assert_eq!(written > 0, is_written, "{} events", whole.execution.trace.len());
            let lines = files().map(|file| std::fs::read_to_string(file).expect("it is text").lines().count());
            assert_eq!(lines.collect::<Vec<_>>(), vec![written; named]);
            assert!(judged.trace() == whole.trace());
            assert_eq!(judged.record.events_hash, whole.record.events_hash);
        });
        assert_eq!((runs, files().count()), (1, 0));
    }
    campaign(Some(out.path()), 1, &NEVER).for_each(&jobs, |judged, _| {
        files().for_each(|file| std::fs::write(file, "").expect("it can be emptied"));
        let error = judged.write(out.path()).expect_err("a run without its trace is not saved").to_string();
        assert!(error.contains("its trace cannot be read back"), "{error}");
    });
}
