//! A test fails a run only if the system is to blame.

use crate::project::Project;
use crate::test_commands::{FALSE, RUN, WRITES, expect_in_both_times, store, suite};

#[track_caller]
pub fn expect_simulated(project: &Project, status: i32, part: &str) {
    if cfg!(target_arch = "x86_64") {
        project.expect(&format!("{RUN} --time 1s --simulate"), status, part);
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_test_that_never_succeeds_is_a_mistake_in_the_setup() {
    let project = suite("may_fail = true", "SHAKEDOWN_PORT=81 ask GET 1");
    expect_in_both_times(&project, 2, "before any fault, and never succeeded. It sent nothing to a node");
    expect_simulated(&project, 2, ":81 was refused; the nodes have listened on n1:7000");

    let tables = "[tests.suite]\nrun = ['./suite']\nmay_fail = true\n[tests.last]\nrun = ['./last']\nwhen = 'finally'";
    for script in ["no-such-program", "SHAKEDOWN_PORT=81 ask GET 1"] {
        expect_simulated(&store(tables, &[("suite", WRITES), ("last", script)]), 2, "the test last failed");
    }

    let asserts = format!("echo {FALSE} >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl; false");
    expect_in_both_times(&suite("", &asserts), 1, "always: sane");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn each_test_gets_a_start_before_the_first_fault() {
    let tables = "[tests.good]\nrun = ['./good']\nmay_fail = true\n[tests.bad]\nrun = ['false']\nmay_fail = true";
    expect_in_both_times(
        &store(tables, &[("good", WRITES)]),
        2,
        "the test bad failed (exit status 1) before any fault",
    );
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_first_start_waits_for_an_election() {
    let elects = "import time\nLEADS_AT = time.monotonic() + 2\nlock = ";
    let project = suite("may_fail = true", WRITES).edit("store/server.py", "lock = ", elects).edit(
        "store/server.py",
        "return current",
        "return current if time.monotonic() > LEADS_AT else 'later'",
    );
    expect_in_both_times(&project, 0, "PASSED");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn only_a_test_without_progress_hangs() {
    let later = |rest: &str| {
        let script = format!("ask GET 1; if [ $answer = null ]; then ask PUT 1 1; else {rest}; fi");
        let project = suite("timeout_ms = 500", &script);
        move |status, part: &str| {
            _ = project.expect("run --system store/tests.toml --seed 0 --faults none --time 1s", status, part)
        }
    };

    later("sleep 0.8")(3, "raise its `timeout_ms`");
    later("while ask GET 1; do sleep 0.1; done")(3, "raise its `timeout_ms`");
    later("sleep 1000")(1, "hanging test");

    let tables = "[tests.fill]\nrun = ['./fill']\nwhen = 'first'\n[tests.polls]\nrun = ['./polls']\nmay_fail = true";
    let scripts = [("fill", "ask PUT 1 7"), ("polls", "until ask GET 1 && [ $answer = 7 ]; do sleep 1; done")];
    let forgets = store(tables, &scripts).edit(
        "store/server.py",
        "os.chdir(directory)",
        "os.chdir(__import__('tempfile').mkdtemp())",
    );
    expect_simulated(&forgets, 1, "hanging test: polls");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn localhost_leads_to_the_node_and_meets_its_faults() {
    let script = format!("for SHAKEDOWN_HOST in localhost 127.0.0.1 ::1; do {WRITES}; done");
    expect_in_both_times(&suite("may_fail = true", &script), 0, "PASSED");

    let impatient =
        suite("", "timeout 0.3 bash -c 'exec 3<>/dev/tcp/localhost/6379; echo GET 1 >&3; read -u 3'; sleep 0.02");
    let only_loopback = impatient.edit("store/tests.toml", "fault_ms = 400", "fault_ms = 1000").edit(
        "store/tests.toml",
        "\"{host}\", \"{port}\"",
        "\"127.0.0.1\", \"6379\"",
    );
    for time in ["--simulate=false", "--simulate"].into_iter().take(1 + usize::from(cfg!(target_arch = "x86_64"))) {
        let run = format!("run --system store/tests.toml --seed 0 --time 3s --keep none {time} --faults");
        only_loopback.expect(&format!("{run} none"), 0, "PASSED");
        only_loopback.expect(&format!("{run} loss"), 1, "a fault, and has no `may_fail = true`");
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_parallel_command_gets_a_partner() {
    let waits = "ask PUT 1 $SHAKEDOWN_SEED
until ask GET 1 && [ $answer != $SHAKEDOWN_SEED ]; do sleep 0.2; done";
    let answers = "ask PUT 1 0";
    let scripts = [("v1/parallel_driver_waits", waits), ("v1/parallel_driver_answers", answers)];
    expect_simulated(&store("[tests.all]\nfolder = 'v1'\nmay_fail = true", &scripts), 0, "PASSED");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_command_can_ask_for_a_time_without_faults() {
    let project = suite("", "(ask GET 1) || true; $ANTITHESIS_STOP_FAULTS 5; sleep 2; ask GET 1");
    expect_simulated(&project, 0, "PASSED");
    expect_simulated(&project.edit("store/suite", "$ANTITHESIS_STOP_FAULTS 5; sleep 2", "sleep 0.1"), 1, "failed test");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn finally_does_not_follow_a_killed_command() {
    let template = |last: &str| {
        let scripts =
            [("v1/serial_driver_a", "(ask GET 1; sleep 0.05; ask GET 1) || sleep 1000"), (last, "ask GET 1; false")];
        store("[tests.all]\nfolder = 'v1'\nmay_fail = true\ntimeout_ms = 2000", &scripts)
    };
    expect_simulated(&template("v1/finally_b"), 3, "No run started the final command finally_b");
    expect_simulated(&template("v1/eventually_b"), 1, "failed test: eventually_b");
}
