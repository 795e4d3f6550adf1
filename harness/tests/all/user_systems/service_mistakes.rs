//! Tests what a test of a service says about frequent mistakes, in the service and in the test.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use shakedown::FailureKind;
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown::system::Socket;
use shakedown_engine::catalogue::{JudgedRun, pair_of};
use shakedown_simulator::search::Scenario;

/// A node that answers every request, and what it does first.
#[derive(Clone, Copy, Debug, PartialEq)]
enum First {
    Nothing,
    UnwrapsAWrite,
    ConnectsInAThread,
    SendsToAnUnknownHost,
    /// It never answers.
    Waits,
    /// Only n1 answers.
    WaitsExceptAtN1,
    /// It answers only the first two requests.
    WaitsAfterTwo,
    /// It counts its requests in a file.
    CountsInAFile,
    MisspellsAFault,
}

struct Responder(First);

impl System for Responder {
    type Client = Asker;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let first = self.0;
        async move {
            let socket: Socket = node.bind(9)?;
            assert_eq!(socket.address(), Address { host: node.name.clone(), port: 9 });
            let mut requests = 0;
            loop {
                let (from, _) = socket.receive().await;
                requests += 1;
                match first {
                    First::Nothing | First::MisspellsAFault => {}
                    First::UnwrapsAWrite => node.disk.append("log", b"request").expect("the disk has room"),
                    First::ConnectsInAThread => {
                        let connected = std::thread::spawn(|| std::net::TcpStream::connect("n1:9").map(|_| ())).join();
                        tracing::info!(event = "connected", error = format!("{connected:?}"));
                    }
                    First::SendsToAnUnknownHost => socket.send(&Address { host: Arc::from("n9"), port: 9 }, b"hello"),
                    First::Waits => continue,
                    First::WaitsExceptAtN1 if &*node.name != "n1" => continue,
                    First::WaitsAfterTwo if requests > 2 => continue,
                    First::WaitsExceptAtN1 | First::WaitsAfterTwo => {}
                    First::CountsInAFile => {
                        let path = std::env::temp_dir().join(format!("shakedown-count-{}", std::process::id()));
                        let count = std::fs::read(&path).map_or(0, |bytes| bytes.len());
                        std::fs::write(&path, vec![b'.'; count + 1])?;
                        tracing::info!(event = "counted", count);
                    }
                }
                socket.send(&from, b"yes");
            }
        }
    }

    fn client(&self, client: Client) -> Asker {
        Asker(client)
    }

    fn excludes(&self) -> &'static [&'static str] {
        if self.0 == First::MisspellsAFault { &["powerloss"] } else { &[] }
    }
}

struct Asker(Client);

impl Invoke<Kv> for Asker {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        let Ok(socket) = self.0.bind(0) else { return Outcome::Fail("no port is free".to_owned()) };
        socket.send(&Address { host: self.0.home().clone(), port: 9 }, b"request");
        match tokio::time::timeout(Duration::from_millis(100), socket.receive()).await {
            Ok(_) => Outcome::Ok(None),
            Err(_) => Outcome::Info("no answer".to_owned()),
        }
    }
}

fn test_of(first: First) -> Test<Responder, Kv> {
    let out = concat!(env!("CARGO_TARGET_TMPDIR"), "/service-mistakes");
    let test = test(Responder(first)).nodes(1).workload(Kv::default()).time(Duration::from_secs(2)).seeds(0..10);
    test.faults(&[]).out(out)
}

fn run(first: First) -> JudgedRun {
    let pairing = pair_of(Responder(first), &[], Kv::default());
    let scenario = Scenario { nodes: Some(1), faults: Some(Vec::new()), ..Scenario::new("responder", "only") };
    pairing.run(pairing.draw(&scenario, 1).expect("the plan is valid")).expect("the plan is valid")
}

#[test]
fn a_claim_that_the_workload_cannot_judge_is_refused_by_name() {
    let refused = test_of(First::Nothing).claim(Serializable).check().expect_err("a register has no transactions");
    assert_eq!((refused.kind(), refused.seed(), refused.directory()), (FailureKind::Setup, None, None));

    let refused = refused.to_string();
    assert!(refused.starts_with("claim: the workload `kv` can't judge `serializable`; it judges "), "{refused}");
    assert!(refused.contains("linearizable") && refused.contains("writes-kept"), "{refused}");
}

#[test]
fn an_unknown_fault_among_the_excluded_ones_is_refused_by_name() {
    let refused = test_of(First::MisspellsAFault).check().expect_err("the name is wrong").to_string();
    assert!(
        refused.starts_with("excludes: no fault \"powerloss\" can be excluded; did you mean power-loss"),
        "{refused}"
    );
}

#[test]
fn a_found_bug_has_its_seed_and_its_minimal_reproduction() {
    let found = test_of(First::Nothing).claim(Linearizable).seeds(4..6).check().expect_err("it stores nothing");

    assert_eq!((found.kind(), found.seed()), (FailureKind::Bug, Some(4)), "{found}");
    let directory = found.directory().expect("the run is saved");
    assert!(directory.to_string_lossy().ends_with("-shrunk") && directory.join("plan.json").is_file(), "{found}");
}

#[test]
fn a_service_that_never_answers_is_a_wrong_setup() {
    let silent = test_of(First::Waits).recovery(Duration::from_secs(1)).check().expect_err("nobody answers");
    assert_eq!(silent.kind(), FailureKind::Setup, "{silent}");
}

#[test]
fn clients_that_ask_only_a_follower_are_named_and_not_shrunk() {
    // With one client, only the final reads reach the other nodes.
    for clients in [3, 1] {
        let test = test_of(First::WaitsExceptAtN1).nodes(3).clients(clients).recovery(Duration::from_secs(1));
        let failure = test.seeds(0..1).check().expect_err("two nodes never answer");
        assert_eq!(failure.kind(), FailureKind::Setup, "{failure}");

        let report = failure.to_string();
        assert!(report.contains("for 2 of 3 clients") && !report.contains("has the home n1"), "{report}");
        assert!(report.contains("has the home n2; its last error is") && report.contains("no answer"), "{report}");
        assert!(!report.contains("-shrunk"), "{report}");
    }
}

#[test]
fn a_service_that_stops_answering_is_a_bug_although_some_clients_came_too_late() {
    let test = test_of(First::WaitsAfterTwo).operations(3).recovery(Duration::from_secs(1)).seeds(0..1);
    let failure = test.check().expect_err("it stops answering");
    assert_eq!(failure.kind(), FailureKind::Bug, "{failure}");
}

#[test]
fn a_rule_that_never_saw_its_event_is_undecided() {
    let test = test_of(First::Nothing).seeds(0..1).on_event("one leader", "elected", |(), _| Ok(()));
    let idle = test.check().expect_err("nobody is elected");
    assert_eq!(idle.kind(), FailureKind::Undecided, "{idle}");
}

#[test]
fn a_time_limit_ends_a_test_with_a_summary() {
    let summary = test_of(First::Nothing).seeds(0..1_000_000).time_limit(Duration::ZERO).check().expect("it passes");
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    assert!((1..=3 * cores + 1).contains(&summary.runs.len()), "{}", summary.runs.len());
}

#[test]
fn a_panic_over_a_full_disk_is_not_the_fault_of_the_service() {
    let summary = test_of(First::UnwrapsAWrite).faults(&["full"]).check().unwrap_or_else(|failure| panic!("{failure}"));
    let felt = summary.runs.iter().flat_map(|run| &run.applied_faults).filter(|fault| fault.was_felt()).count();
    assert!(felt > 0, "{summary}");
}

#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
#[test]
#[ignore = "long"]
fn a_blocking_socket_reaches_no_real_network() {
    let judged = run(First::ConnectsInAThread);
    let line = judged.trace().into_iter().find(|line| line.event == "connected").expect("a request arrived");
    assert!(
        line.fields["error"].as_str().is_some_and(|error| error.contains("Operation not supported")),
        "{:?}",
        line.fields
    );
}

#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
#[test]
fn a_file_of_the_standard_library_belongs_to_its_run() {
    test_of(First::CountsInAFile).check().unwrap_or_else(|failure| panic!("{failure}"));
    let path = std::env::temp_dir().join(format!("shakedown-count-{}", std::process::id()));
    assert!(!path.exists(), "a node wrote a real file");
}

#[test]
fn a_datagram_to_an_unknown_host_leaves_a_warning() {
    let judged = run(First::SendsToAnUnknownHost);
    let warnings = judged.trace().into_iter().filter(|line| line.event == "log").collect::<Vec<_>>();
    let message = warnings.first().and_then(|line| line.fields["message"].as_str()).expect("there is a warning");
    assert_eq!(message, "datagrams to \"n9\" are lost, because the hosts are n1, clients");
}

#[test]
fn a_silent_cluster_is_described_by_who_waits_for_whom() {
    let judged = run(First::Waits);
    let stuck = judged.record.anomalies.iter().find(|anomaly| anomaly.name == "no-recovery").expect("nobody answers");
    assert!(stuck.sentence.contains("clients sent n1 "), "{}", stuck.sentence);
    assert!(stuck.sentence.contains("and got none back"), "{}", stuck.sentence);
    assert!(stuck.sentence.contains("; the last error was: "), "{}", stuck.sentence);
    assert!(!judged.block("shakedown").contains("  held "), "{}", judged.block("shakedown"));
}

/// Answers each request with the number of all requests so far, in any run.
#[derive(Clone, Default)]
struct SharedCounter(Arc<AtomicI64>);

impl System for SharedCounter {
    type Client = SharedCounter;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        std::future::pending()
    }

    fn client(&self, _: Client) -> SharedCounter {
        self.clone()
    }
}

impl Invoke<Kv> for SharedCounter {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        tokio::time::sleep(Duration::from_millis(5)).await;
        Outcome::Ok(Some(self.0.fetch_add(1, Ordering::Relaxed)))
    }
}

#[test]
fn state_in_a_field_is_named_and_saves_no_violation() {
    let out = tempfile::tempdir().expect("files can be written");
    let test = test(SharedCounter::default()).nodes(1).workload(Kv::default()).claim(Linearizable).faults(&[]);
    let failure = test.operations(10).seeds(0..4).out(out.path()).check().expect_err("the runs differ");

    assert_eq!(failure.kind(), FailureKind::Nondeterministic, "{failure}");
    assert_eq!(shakedown_results::store::directory::newest(out.path()), None);
    if cfg!(tokio_unstable) && shakedown_machine::IS_SUPPORTED {
        let report = failure.to_string();
        assert!(report.contains("a field of the `System`") && report.contains("`Node::disk`"), "{report}");
    }
}
