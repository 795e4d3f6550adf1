//! The ending waits for background work, and a node's own downtime is not held against it.

use std::fs;

use crate::project::Project;

const SYSTEM: &str = r#"
nodes = 1
faults = ["kill"]
converge_ms = 1000
quiet_ms = 100
node.start = ["python3", "{here}/jobs.py", "server", "{host}", "{port}", "{mode}"]
client.start = ["python3", "jobs.py", "client", "{host}", "{port}", "{mode}"]
rules.finally = ["each job runs once"]
modes = { backlog = {}, doubles-late = {}, never-runs = {}, slow-start = {} }
"#;
const RUN: &str = "run --system jobs.toml --seed 0 --clients 1 --time 1s --operations 20";

fn jobs() -> Project {
    let project = Project::empty();
    fs::write(project.path("jobs.toml"), SYSTEM).unwrap();
    fs::write(project.path("jobs.py"), include_str!("jobs.py")).unwrap();
    project
}

#[test]
#[ignore = "needs Python"]
fn the_final_reads_repeat_while_they_change() {
    jobs().expect(&format!("{RUN} --faults none --mode backlog"), 0, "PASSED");
    jobs().expect(&format!("{RUN} --faults none --mode never-runs"), 1, "set `converge_ms` above");
}

#[test]
#[ignore = "needs Python"]
fn the_final_reads_repeat_while_the_client_says_that_work_is_open() {
    let project = jobs().edit("jobs.toml", "converge_ms", "ready_ms = 10000\nconverge_ms");
    project.expect(&format!("{RUN} --faults none --mode doubles-late"), 1, "each job runs once");
}

#[test]
#[ignore = "needs Python"]
fn requests_to_a_node_that_is_starting_do_not_count() {
    jobs().expect(&format!("{RUN} --mode slow-start"), 0, "PASSED");
}
