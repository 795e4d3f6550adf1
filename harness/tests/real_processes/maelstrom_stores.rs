//! The test of the tester for Maelstrom's nodes: each kind of broken store fails under each workload whose claim forbids
//! its defect, and correct stores pass. All are behaviours of `journaled.py`.

use std::process::Command;

use crate::maelstrom::nodes;
use crate::project::WITHDRAWN;

/// The workloads whose claims forbid the loss of a write.
const STORING: [&str; 8] =
    ["broadcast", "g-set", "g-counter", "pn-counter", "lin-kv", "txn-list-append", "txn-rw-register", "kafka"];
/// The node stays down until the time limit, so only the final reads can show a loss.
const KILLED_AT_THE_END: &str = "--node-count 1 --nemesis kill --nemesis-interval 4";
/// Ids have no final reads, so requests must follow a restart.
const CRASHING: &str = "--node-count 1 --time-limit 14 --nemesis crash --nemesis-interval 12";
/// Only `n0` has a client before the final reads.
const WITH_FOLLOWER: &str = "--node-count 2 --concurrency 1";
const TOTALLY_AVAILABLE: &str = "--consistency-models read-committed --availability total";

struct Case {
    workload: &'static str,
    flags: String,
    status: i32,
    output: &'static str,
    is_overloaded: bool,
}

fn fails(workload: &'static str, flags: &str) -> Case {
    Case { workload, flags: flags.to_owned(), status: 1, output: "Analysis invalid!", is_overloaded: false }
}

fn passes(workload: &'static str, flags: &str) -> Case {
    Case { workload, flags: flags.to_owned(), status: 0, output: "Everything looks good!", is_overloaded: false }
}

/// The shim of a version manager starts ten times as slowly, which a busy machine can't afford for so many nodes.
fn bare_python() -> String {
    let output = Command::new("python3").args(["-c", "import sys; print(sys.executable)"]).output().unwrap();
    format!("{} -S", String::from_utf8(output.stdout).unwrap().trim())
}

impl Case {
    fn check(&self, behaviour: &str, python: &str) -> String {
        let Case { workload, flags, .. } = self;
        let usual = format!("maelstrom test -w {workload} --time-limit 4 --rate 30 --seed 1");
        let arguments = format!("{usual} {flags} --bin journaled.py {workload} {behaviour}");

        let project = nodes().edit("journaled.py", "/usr/bin/env python3", python);
        let project = if self.is_overloaded { project.overloaded() } else { project };
        project.expect(&arguments, self.status, self.output)
    }
}

/// The tests mostly wait, so they run at the same time. Returns their outputs.
fn run(behaviour: &str, cases: impl IntoIterator<Item = Case>) -> Vec<String> {
    let python = &bare_python();
    std::thread::scope(|scope| {
        let threads: Vec<_> =
            cases.into_iter().map(|case| scope.spawn(move || case.check(behaviour, python))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    })
}

#[test]
#[ignore = "needs Python"]
fn a_correct_store_passes() {
    let killed = STORING.map(|workload| passes(workload, KILLED_AT_THE_END));
    run("correct", killed.into_iter().chain([passes("unique-ids", CRASHING)]));

    let all = STORING.into_iter().chain(["echo", "unique-ids"]);
    run("correct", all.map(|workload| passes(workload, "--node-count 2")));
}

#[test]
#[ignore = "needs Python"]
fn a_store_that_forgets_at_a_restart_fails() {
    for behaviour in ["forgets-everything", "forgets-last-write"] {
        let killed = STORING.map(|workload| fails(workload, KILLED_AT_THE_END));
        run(behaviour, killed.into_iter().chain([fails("unique-ids", CRASHING)]));
    }
}

#[test]
#[ignore = "needs Python"]
fn an_overload_withdraws_a_loss_unless_it_violates_safety() {
    let overloaded = |workload| Case { is_overloaded: true, ..fails(workload, KILLED_AT_THE_END) };
    let withdrawn = ["broadcast", "g-counter", "kafka"].map(|workload| Case {
        status: 2,
        output: WITHDRAWN,
        ..overloaded(workload)
    });

    run("forgets-everything", withdrawn.into_iter().chain(["lin-kv", "txn-list-append"].map(overloaded)));
}

#[test]
#[ignore = "needs Python"]
fn a_store_that_drops_old_keys_fails() {
    run("drops-old-keys", STORING.map(|workload| fails(workload, "--node-count 1")));
}

#[test]
#[ignore = "needs Python"]
fn a_store_that_never_replicates_fails_unless_its_level_allows_that() {
    let weak = passes("txn-rw-register", &format!("{WITH_FOLLOWER} {TOTALLY_AVAILABLE}"));
    let others = [fails("unique-ids", "--node-count 2"), Case { output: "n1 lacks acknowledged writes", ..weak }];
    run("never-replicates", STORING.map(|workload| fails(workload, WITH_FOLLOWER)).into_iter().chain(others));
}

#[test]
#[ignore = "needs Python"]
fn followers_may_refuse_the_final_reads_of_keys() {
    let flags = format!("{WITH_FOLLOWER} --availability total");
    let workloads = ["lin-kv", "txn-list-append", "txn-rw-register", "kafka"];
    // A `cas` also fails on a healthy node.
    let cases = workloads.map(|workload| passes(workload, if workload == "lin-kv" { WITH_FOLLOWER } else { &flags }));

    for output in run("followers-refuse", cases) {
        assert!(output.contains("n1 did not serve the final read"), "{output}");
    }
}

#[test]
#[ignore = "needs Python"]
fn a_node_that_fails_its_final_reads_or_all_commits_does_not_pass() {
    let undecided = |workload, output| Case { status: 2, output, ..fails(workload, WITH_FOLLOWER) };
    run("followers-fail", ["lin-kv", "kafka"].map(|workload| undecided(workload, "n1 did not serve the final read")));
    run("never-commits", [undecided("kafka", "no commit_offsets succeeded")]);
}

/// The poll of a log is repeated within its round, the read of a key only in the next one.
#[test]
#[ignore = "needs Python"]
fn a_node_that_lacks_writes_and_then_refuses_does_not_pass() {
    let output = "n1 stopped serving the final reads";
    let flags = format!("{WITH_FOLLOWER} {TOTALLY_AVAILABLE}");
    let cases = ["kafka", "txn-rw-register"].map(|workload| Case { status: 2, output, ..fails(workload, &flags) });
    run("followers-lack-and-refuse", cases);
}

#[test]
#[ignore = "needs Python"]
fn followers_may_lag_where_the_claim_allows_that() {
    let flags = format!("{WITH_FOLLOWER} {TOTALLY_AVAILABLE}");
    let workloads = STORING.into_iter().filter(|workload| *workload != "lin-kv");

    for output in run("followers-lag", workloads.map(|workload| passes(workload, &flags))) {
        assert!(!output.contains("the checked levels allow that"), "{output}");
    }
}
