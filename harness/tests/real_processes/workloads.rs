//! A server with a system file serves Maelstrom's workloads.

use std::fs;

use crate::maelstrom::nodes;
use crate::project::Project;

const RUN: &str = "run --system store.toml --seed 0 --time 1s --clients 2 --faults none";

fn store(workload: &str, claim: &str) -> Project {
    let file = format!(
        r#"
        nodes = 1
        workloads = ["{workload}"]
        quiet_ms = 10
        node.start = ["python3", "{{here}}/over_tcp.py", "server", "{{host}}", "{{port}}", "{workload}"]
        client.start = ["python3", "over_tcp.py", "client", "{{host}}", "{{port}}", "{workload}"]
        client.timeout_ms = 30000
        modes.default.claims = ["{claim}"]
        "#
    );

    let project = nodes();
    fs::write(project.path("store.toml"), file).unwrap();
    fs::write(project.path("over_tcp.py"), include_str!("over_tcp.py")).unwrap();
    project
}

#[test]
#[ignore = "needs Python"]
fn one_server_passes_and_two_that_do_not_replicate_fail() {
    let claims = [
        ("unique-ids", "unique-ids"),
        ("broadcast", "delivery"),
        ("g-set", "delivery"),
        ("g-counter", "counting"),
        ("pn-counter", "counting"),
        ("lin-kv", "linearizable"),
        ("txn-list-append", "strict-serializable"),
        ("txn-rw-register", "strict-serializable"),
        ("kafka", "log-order"),
    ];
    std::thread::scope(|scope| {
        for some in claims.chunks(3) {
            scope.spawn(move || {
                for (workload, claim) in some {
                    let project = store(workload, claim);
                    project.expect(RUN, 0, "every claim held");
                    project.expect(&format!("{RUN} --nodes 2"), 1, "FOUND");
                    assert_eq!(project.record()["anomalies"][0]["breaks"], *claim);
                }
            });
        }
    });
}

#[test]
#[ignore = "needs Python"]
fn a_wrong_echo_is_reduced_to_no_planned_operation() {
    let project = store("echo", "echo");
    project.expect(RUN, 0, "every claim held");

    let project = project.edit("over_tcp.py", r#"body["echo"]"#, "'pardon'");
    project.expect(RUN, 1, "pardon");
    project.expect(&format!("shrink {} --times 1 --jobs 1", project.run()), 1, "failed 1 of 1 times");

    // The probes after the faults are enough.
    let reduced = project.read(&format!("{}-shrunk/verdict.json", project.run()));
    let reduced: serde_json::Value = serde_json::from_str(&reduced).unwrap();
    assert_eq!(reduced["shrunk"]["operations"], serde_json::json!([80, 0]));
}

#[test]
fn a_rule_needs_its_workload() {
    store("echo", "log-order").expect(RUN, 2, "none of the workloads (echo) can judge `log-order`");
}
