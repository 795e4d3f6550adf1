//! Any command is a workload. Each way to pass has a test or a server that must not.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::project::Project;

pub const RUN: &str = "run --system store/tests.toml --seed 0 --faults kill --keep none";
const NODE: &str = r#"nodes = 1
ready_ms = 4000
quiet_ms = 10
fault_ms = 400
[node]
start = ["python3", "{here}/server.py", "{host}", "{port}", "{dir}"]
"#;
/// `ask` sends a line to the store, and fails without an answer.
const SHELL: &str = r#"#!/bin/bash
set -e
ask() { exec 3<>/dev/tcp/$SHAKEDOWN_HOST/$SHAKEDOWN_PORT; echo "$@" >&3; read -r -u 3 answer; }
"#;
pub const WRITES: &str = "ask PUT 1 $SHAKEDOWN_SEED; sleep 0.05; ask GET 1; [ $answer = $SHAKEDOWN_SEED ]";
pub const FALSE: &str = r#"'{"antithesis_assert": {"assert_type": "always", "message": "sane", "hit": true, "must_hit": true, "condition": false}}'"#;

/// The starter's store with these tables, and with scripts for the shell.
pub fn store(tables: &str, scripts: &[(&str, &str)]) -> Project {
    let project = Project::new("python");
    fs::write(project.path("store/tests.toml"), format!("{NODE}{tables}")).unwrap();
    for (name, script) in scripts {
        let file = project.path("store").join(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, format!("{SHELL}{script}\n")).unwrap();
        fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
    }
    project
}

pub fn suite(keys: &str, script: &str) -> Project {
    store(&format!("[tests.suite]\nrun = ['./suite']\n{keys}"), &[("suite", script)])
}

#[track_caller]
pub fn expect_in_both_times(project: &Project, status: i32, part: &str) {
    project.expect(&format!("{RUN} --time 2s"), status, part);
    if cfg!(target_arch = "x86_64") {
        project.expect(&format!("{RUN} --time 1s --simulate"), status, part);
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn only_a_declared_test_may_fail_under_faults() {
    expect_in_both_times(&suite("may_fail = true", WRITES), 0, "PASSED");
    expect_in_both_times(&suite("", WRITES), 1, "a fault, and has no `may_fail = true`");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_test_that_may_fail_must_recover() {
    let broken_after_restart = "started = Path(sys.argv[3], 'started')
WAS_KILLED = started.exists()
started.touch()
lock = ";
    let project = suite("may_fail = true", &format!("{WRITES} || ! echo \"got $answer\""))
        .edit("store/server.py", "lock = ", broken_after_restart)
        .edit("store/server.py", "return current", "return 'nothing' if WAS_KILLED else current");
    expect_in_both_times(&project, 1, "after all faults had ended");
    project.expect("run --system store/tests.toml --seed 0 --faults kill --time 2s", 1, "| got nothing");

    let project =
        project.edit("store/server.py", "started.touch()", "started.touch()\nif WAS_KILLED: os.read(os.pipe()[0], 1)");
    expect_in_both_times(&project, 1, "is not ready within `ready_ms`");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_test_that_must_not_fail_asks_each_node_in_the_end() {
    let project = suite("", "ask GET 1; echo asked $SHAKEDOWN_HOST; sleep 0.02");
    project.expect("run --system store/tests.toml --seed 0 --faults none --nodes 4 --time 1s --keep all", 0, "PASSED");

    let log = project.read(&format!("{}/servers/tests.output.log", project.run()));
    let hosts = log.lines().rev().filter_map(|line| line.split("asked ").nth(1));
    assert_eq!(BTreeSet::from_iter(hosts.take(4)).len(), 4, "{log}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_false_assertion_fails_a_test_that_exits_with_0() {
    let script = format!("echo {FALSE} >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl; {WRITES}");
    expect_in_both_times(&suite("may_fail = true", &script), 1, "always: sane");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_test_that_shows_nothing_makes_no_pass() {
    let is_refused = "(exec 3<>/dev/tcp/$SHAKEDOWN_HOST/1) || sleep 0.1";
    expect_in_both_times(&suite("", is_refused), 3, "no test of the load sent anything to a node");
    expect_in_both_times(&suite("may_fail = true\ntimeout_ms = 300", "ask GET 1; sleep 1000"), 3, "did not end within");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn tests_run_beside_a_client() {
    let tables = r#"[client]
start = ["python3", "{here}/client.py", "{host}", "{port}"]
reconnects = true
[modes.default]
claims = ["linearizable"]
[tests.suite]
run = ["./suite"]
may_fail = true
[tests.last]
run = ["./last"]
when = "finally""#;
    let scripts = [("suite", "ask PUT 999 7"), ("last", "ask GET 999; [ $answer = 7 ]")];
    let project = store(tables, &scripts).edit("store/tests.toml", "nodes = 1", "nodes = 1\nworkloads = ['kv']");
    let run = "run --system store/tests.toml --seed 0 --faults pause --time 2s --clients 3";
    project.expect(run, 0, "every guarantee held");
    assert!(project.read(&format!("{}/history.jsonl", project.run())).contains("test:suite"));

    project.edit("store/last", "= 7", "= 8").expect(run, 1, "failed test: last");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_template_of_antithesis_runs_in_its_order() {
    let names = ["first_a", "parallel_driver_b", "serial_driver_c", "singleton_driver_d", "finally_e", "helper_f"];
    let scripts = names.map(|name| (format!("v1/main/{name}"), "(ask GET 1) || true; sleep 0.4"));
    let project = store("[tests.all]\nfolder = 'v1'", &scripts.each_ref().map(|(name, script)| (&**name, *script)));

    let letters_of = |seed: u64| {
        project.expect(&format!("run --system store/tests.toml --seed {seed} --faults pause --time 2s"), 0, "PASSED");
        let log = project.read(&format!("{}/servers/tests.output.log", project.run()));
        let marks = log.lines().filter_map(|line| line.split_once("| main/")?.1.split_once(", "));
        let letter = |(name, what): (&str, &str)| {
            let letter = name.chars().last().unwrap();
            if what.starts_with("seed") { letter.to_ascii_uppercase() } else { letter }
        };
        String::from_iter(marks.map(letter))
    };

    let drivers = letters_of(0);
    let middle = drivers.strip_prefix("Aa").and_then(|rest| rest.strip_suffix("Ee")).expect(&drivers);
    let parallel = middle.split("Cc");
    assert!(middle.contains("Cc") && middle.contains('B'), "{drivers}");
    assert!(parallel.into_iter().all(|part| 2 * part.matches('B').count() == part.len()), "{drivers}");

    assert_eq!(letters_of(1), "AaDdEe");

    fs::remove_file(project.path("store/v1/main/finally_e")).unwrap();
    project.expect(&format!("replay {}", project.run()), 2, r#"the plan has the test "main/finally_e""#);
}

#[test]
fn mistakes_in_the_tests_are_named() {
    let cases = [
        ("[tests.a]\nwhen = 'serial'", "it lacks `run`"),
        ("[tests.a]\nrun = ['true']\nwhen = 'finally'", "some test must run under the faults"),
        ("[tests.a]\nrun = ['true']\nwhen = 'once'\nmay_fail = true", "must succeed"),
        ("[tests.a]\nfolder = 'v2'", "begins with one of first_"),
        ("[tests.a]\nfolder = 'v1'", "neither a driver nor"),
    ];
    for (tables, problem) in cases {
        store(tables, &[("v1/finally_a", ""), ("v2/driver", "")]).expect(RUN, 2, problem);
    }
}
