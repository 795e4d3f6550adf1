//! A pass rests on what the runs have really exercised.

use std::fs;

use crate::project::Project;
use crate::setups_of_tests::expect_simulated;
use crate::test_commands::{FALSE, RUN, WRITES, expect_in_both_times, store, suite};

/// Lets the server run this line when it starts again.
fn after_restart(project: Project, line: &str) -> Project {
    let code = format!("started = Path(sys.argv[3], 'started')\nif started.exists(): {line}\nstarted.touch()\nlock = ");
    project.edit("store/server.py", "lock = ", &code)
}

#[test]
#[ignore = "needs Python and namespaces"]
fn tests_that_cannot_see_lost_data_are_named() {
    let project = suite("may_fail = true", WRITES);
    expect_in_both_times(&project, 0, "the tests passed, but lost data was not judged");

    let tables = "[tests.suite]\nrun = ['./suite']\nmay_fail = true
[tests.fill]\nrun = ['./fill']\nwhen = 'first'
[tests.check]\nrun = ['./check']\nwhen = 'finally'";
    let scripts = [("suite", WRITES), ("fill", "ask PUT 2 7"), ("check", "ask GET 2; [ $answer = 7 ]")];
    expect_in_both_times(&store(tables, &scripts), 0, "every guarantee held");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_test_that_retries_meets_the_erasure_in_its_middle() {
    let script = "again() { until answer=$(ask $@ && echo $answer); do sleep 0.1; done; }
again PUT 1 $SHAKEDOWN_SEED; sleep 0.05; again GET 1; [ $answer = $SHAKEDOWN_SEED ]";
    expect_simulated(&suite("", script), 0, "every guarantee held");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn tests_that_hide_their_failures_are_named() {
    let hides = format!("({WRITES}) || true");
    expect_simulated(&suite("may_fail = true", &hides), 0, "No start of suite failed, although its server was killed");

    let skips = "ask GET 1; if [ $answer = 5 ]; then echo 1 skipped; fi";
    let project = after_restart(suite("may_fail = true", skips), "Path(sys.argv[3], '1').write_text('5')");
    expect_in_both_times(&project, 0, "The test suite skipped more after the faults than before");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_run_that_drops_its_faults_makes_no_pass() {
    let project = after_restart(suite("may_fail = true", WRITES), "import time; time.sleep(6)");
    expect_simulated(&project, 3, "In 1 of 1 run, no operation succeeded");
    expect_simulated(&project, 3, "more were dropped");
    expect_simulated(&project.edit("store/tests.toml", "4000", "20000"), 0, "PASSED");
}

#[test]
#[ignore = "needs Python and namespaces"]
#[cfg(target_arch = "x86_64")]
fn an_acceptance_covers_only_its_own_exit() {
    const RUN: &str = "run --system store/tests.toml --seed 0 --faults kill --time 1s --simulate";

    let project = after_restart(suite("may_fail = true", WRITES), "sys.exit(f'the lock of {os.getpid()} is stale')");
    project.expect(RUN, 1, "is stale");
    project.expect("keep latest --accept known", 0, "(exit status 1): the lock of is stale");
    project.expect(RUN, 3, "An accepted failure cut 1 of 1 run short");
    assert!(project.read("results/runs/junit.xml").contains("the runs tested enough"));

    let project = project.edit("store/server.py", "is stale", "is lost");
    project.expect(RUN, 1, "is lost");

    // Earlier releases stored no reason.
    let file = fs::read_dir(project.path("shakedown-regressions")).unwrap().next().unwrap().unwrap().path();
    let mut kept: serde_json::Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    kept["accepted"]["anomalies"][0].as_object_mut().unwrap().remove("reason").unwrap();
    fs::write(&file, kept.to_string()).unwrap();
    project.expect(RUN, 3, "That acceptance is too wide");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn repair_runs_before_each_restart() {
    let project = after_restart(suite("may_fail = true", WRITES), "sys.exit('the lock is stale')");
    expect_in_both_times(
        &project.edit("store/tests.toml", "[node]", "[node]\nrepair = [['rm', '-f', 'started']]"),
        0,
        "PASSED",
    );
}

#[test]
#[ignore = "needs Python and namespaces"]
fn the_crash_of_a_child_fails_unless_it_is_allowed() {
    let crashes = "if os.fork() == 0: os.abort()\n        return current";
    let project = suite("may_fail = true", WRITES).edit("store/server.py", "return current", crashes);
    expect_simulated(&project, 1, "its child process `python3` ended (signal 6)");

    let project = project.edit("store/tests.toml", "[node]", "[node]\nchildren_may_crash = true");
    expect_simulated(&project, 0, "a child process crashed");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_node_can_break_an_assertion() {
    let line = format!("Path(os.environ['ANTITHESIS_OUTPUT_DIR'], 'sdk.jsonl').write_text({FALSE})");
    expect_in_both_times(&after_restart(suite("may_fail = true", WRITES), &line), 1, "always: sane");
}

#[test]
#[ignore = "needs Python and namespaces"]
#[cfg(target_arch = "x86_64")]
fn a_replica_that_stays_wrong_fails_although_most_reads_miss_it() {
    let one_of_many = "return 'null' if __import__('random').randrange(12) == 0 else current";
    let project = Project::new("python")
        .edit("store/server.py", "return current", one_of_many)
        .edit("store/store.toml", "\"linearizable\"", "\"eventual\"")
        .edit("store/store.toml", "[\"kv\"]", "[\"register\"]");

    let run = "run --system store/store.toml --simulate --faults none --clients 2 --operations 40";
    project.expect(&format!("{run} --keep none --seeds 4"), 1, "4 failing");
}

#[test]
#[ignore = "needs Python and namespaces"]
#[cfg(target_arch = "x86_64")]
fn an_error_does_not_hide_a_failure() {
    let project =
        after_restart(Project::new("python"), "[file.write_text('null') for file in started.parent.glob('[0-9]*')]")
            .edit(
                "store/server.py",
                "    if command == \"GET\":",
                "    if started.stat().st_size > 3: return '{'\n    if command == \"GET\":",
            )
            .edit("store/server.py", "started.touch()", "started.open('a').write('x')");

    let output =
        project.expect("run --system store/store.toml --simulate --faults kill --seed 0 --clients 2", 1, "FAILED");
    assert!(output.contains("The last fault was kill"), "{output}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn the_output_of_a_test_stays_text() {
    // A test that passes only once would be an error.
    let script = "for key in 1 2; do ask GET $key; [ $answer = null ] && ask PUT $key 1 && exit; done
printf 'error \\357\\277\\277 ##[group]'; false";
    let project = suite("", script);
    let output = project.expect(&RUN.replace("kill --keep none", "none --time 1s"), 1, "error");

    for text in [output, project.read("results/runs/junit.xml")] {
        assert!(text.contains("group]") && !text.contains("##[") && !text.contains('\u{ffff}'), "{text}");
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn the_number_of_processes_has_a_limit() {
    let project = suite("", "while true; do sleep 100 & done");
    expect_simulated(&project, 3, "more than 2000 processes or 20000 threads Replay");
}

#[test]
#[ignore = "needs Python and namespaces"]
#[cfg(target_arch = "x86_64")]
fn the_usual_number_of_clients_can_be_chosen() {
    let project = Project::new("python");
    project.expect(
        "run --system store/store.toml --simulate --seed 1 --time 300ms --clients 10 --keep all",
        0,
        "PASSED",
    );

    let plan: serde_json::Value = serde_json::from_str(&project.read(&format!("{}/plan.json", project.run()))).unwrap();
    assert_eq!(plan["clients"].as_array().unwrap().len(), 10);
}
