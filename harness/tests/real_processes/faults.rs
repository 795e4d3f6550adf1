//! Each fault reaches a real process, and a failure can be replayed and reduced.

use super::project::{Project, RUN};

const SERVER: &str = "store/server.py";

/// Runs the store under one kind of fault, and returns the history and the trace.
fn under(project: &Project, fault: &str) -> String {
    project.expect(&format!("{RUN} --faults {fault}"), 0, "every guarantee held");
    let run = format!("results/runs/store-default-kv-0-c3-2s-{fault}");
    project.read(&format!("{run}/history.jsonl")) + &project.read(&format!("{run}/trace.jsonl"))
}

/// A store that finds no value if the condition held at its start. `has_run` says that its directory was used before.
/// A store that forgot only old values would pass whenever clients overwrite them before a read.
fn forgetting_if(condition: &str) -> Project {
    let start = format!(
        "os.chdir(directory); has_run = Path('ran').exists(); forgets = {condition}; \
         Path('ran').touch(); Path(__file__ + '.ran').touch()"
    );
    let project = Project::new("python").edit(SERVER, "os.chdir(directory)", &start);
    project.edit(SERVER, "if file.exists()", "if file.exists() and not forgets")
}

#[test]
#[ignore = "needs Go and Node.js"]
fn the_starters_in_other_languages_pass() {
    for language in ["go", "javascript"] {
        under(&Project::new(language), "kill");
    }
}

#[test]
#[ignore = "needs Python"]
fn kill_pause_and_sigterm_work_with_and_without_namespaces() {
    for namespaces in ["on", "off"] {
        // `sys.exit` can strike while the server starts a thread, and Python then exits with 1.
        let handler = "import sys, signal
signal.signal(signal.SIGTERM, lambda *_: (os.write(1, b'goodbye\\n'), os._exit(0)))";
        let mut project = Project::new("python").edit(SERVER, "import sys", handler);
        project.namespaces = namespaces;
        assert!(under(&project, "kill").contains("Connection refused"));
        assert!(under(&project, "pause").contains("timed out"));
        assert!(under(&project, "graceful-stop").contains("goodbye"));
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_full_disk_fails_writes_and_a_wiped_one_loses_them() {
    let project = Project::new("python");
    assert!(under(&project, "full").contains("No space left on device"));

    let project = forgetting_if("Path(__file__ + '.ran').exists() and not has_run");
    project.expect(&format!("{RUN} --faults wipe"), 1, "is not linearizable");
}

#[test]
#[ignore = "needs Python and libfaketime"]
fn a_clock_jump_counts_only_if_the_server_reads_the_clock() {
    let logs_skew = "import time; print('skew', time.time() - time.monotonic(), flush=True); file = Path(";
    let project = Project::new("python").edit(SERVER, "file = Path(", logs_skew);
    let recorded = under(&project, "clock-jump");
    let skews = recorded.split("\"skew ").filter_map(|rest| rest.split('"').next()?.parse::<f64>().ok());
    let spread = skews.clone().fold(f64::MIN, f64::max) - skews.fold(f64::MAX, f64::min);
    let planned = project.record()["applied_faults"][0]["effects"]["milliseconds of skew"].as_f64().unwrap();
    assert!(spread * 1e3 > 0.9 * planned, "{spread} s, {planned} ms");
    let unreached =
        Project::new("python").edit("store/store.toml", "start = [", r#"start = ["env", "-u", "LD_PRELOAD", "#);
    unreached.expect(&format!("{RUN} --faults clock-jump"), 3, "does not read the date through libfaketime");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_node_cannot_reach_a_listener_outside() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let tries = format!(
        "import sys, socket\nprint('result', socket.socket().connect_ex(('127.0.0.1', {port})), socket.if_nameindex()[-1][1])"
    );
    assert!(under(&Project::new("python").edit(SERVER, "import sys", &tries), "duplicate").contains("result 111 eth0"));
}

#[test]
#[ignore = "needs Python"]
fn a_store_that_forgets_fails_again_and_needs_one_crash() {
    let project = forgetting_if("has_run");
    project.expect(
        "run --system store/store.toml --seed 0 --time 3s --clients 3 --faults crash",
        1,
        "is not linearizable",
    );
    assert_eq!(project.record()["faults"], 2);
    project.expect(&format!("replay {} --times 2", project.run()), 1, "failed 2 of 2 times");
    project.expect(&format!("shrink {} --times 1 --runs 2", project.run()), 1, "1 of 2 faults");
}
