//! Verdicts on data for suites that can't see lost, torn or racing writes.

use std::fs;

use crate::project::Project;

const RUN: &str = "run --system shop.toml --seed 0 --time 100ms --faults kill --probes 20s";

fn shop(bugs: &str) -> Project {
    service(include_str!("ticket_shop.py"), bugs)
}

fn service(program: &str, bugs: &str) -> Project {
    let project = Project::empty();
    fs::write(project.path("shop.py"), program).unwrap();

    let system = format!(
        "simulate = true\nnodes = 1\nconverge_ms = 30000\n\
        [node]\nstart = ['python3', '{{here}}/shop.py', 'serve', '{{host}}', '{{port}}', '{bugs}']\n\
        [tests.suite]\nrun = ['python3', 'shop.py', 'test', 'http://{{host}}:{{port}}']\nmay_fail = true"
    );
    fs::write(project.path("shop.toml"), system).unwrap();
    project
}

#[test]
#[ignore = "needs Python and namespaces"]
fn each_probe_finds_its_bug_and_passes_after_the_fix() {
    let project = shop("tears races forgets");
    project.expect(RUN, 1, "FAILED");

    let records = project.read("results/runs/runs.jsonl");
    for failure in ["racing writes: POST /top-up/*/*", "torn write: POST /buy/*", "lost write: POST /name/*/ann"] {
        let record = records.lines().find(|record| record.contains(failure)).expect(failure);
        let record: serde_json::Value = serde_json::from_str(record).unwrap();
        project.expect(&format!("keep {}", record["run"].as_str().unwrap()), 0, "shakedown-regressions");
    }

    // The saga, the random code and the age must raise no alarm.
    let fixed = project.edit("shop.toml", "tears races forgets", "none");
    let output = fixed.expect(RUN, 0, "3 kept failures passed");
    assert!(output.contains("Probed POST /buy/*, POST /name/*/ann, POST /top-up/*/*, POST /users"), "{output}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn attempts_may_be_logged_and_counted_but_not_applied_twice() {
    let project = service(include_str!("invoices.py"), "none");
    project.expect(RUN, 0, "only a log is out of step");

    project.edit("shop.toml", "'none'", "'doubles'").expect(RUN, 1, "racing writes: POST /invoices/*");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn an_observer_shows_a_write_that_no_test_reads() {
    let project = shop("forgets").edit(
        "shop.toml",
        "'python3', 'shop.py', 'test', 'http://{host}:{port}'",
        "'curl', '-fsS', '-m5', '-XPOST', '{host}:{port}/name/u1/ann'",
    );
    project.expect(RUN, 0, "Unseen no read of the tests shows POST /name/*/ann");

    let observer = "[tests.names]\nwhen = 'observe'\nrun = ['curl', '-fsS', '{host}:{port}/names/all']\n[tests.suite]";
    project.edit("shop.toml", "[tests.suite]", observer).expect(RUN, 1, "lost write: POST /name/*/ann");
}

#[test]
#[ignore = "needs Python, Redis and namespaces"]
fn the_tests_judge_a_restart_in_any_protocol() {
    let project = Project::empty();
    let system = "simulate = true\nnodes = 1\nconverge_ms = 1000\n[node]\n\
        start = ['redis-server|valkey-server', '--bind', '{host}', '--port', '{port}', '--protected-mode', 'no']\n\
        [tests.suite]\nmay_fail = true\nenv = { CLI = 'redis-cli -h {host} -p {port}' }\n\
        run = ['sh', '-c', '$CLI set key $SHAKEDOWN_SEED && test \"$($CLI get key)\" = $SHAKEDOWN_SEED']";
    fs::write(project.path("shop.toml"), system).unwrap();

    let output = project.expect(RUN, 1, "lost state: suite");
    assert!(output.contains("another protocol than HTTP/1"), "{output}");

    project.edit("shop.toml", "[node]\n", "[node]\ndurable = false\n").expect(RUN, 0, "PASSED");
}
