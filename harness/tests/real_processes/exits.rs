//! A fault excuses only the death that it inflicts, in real and in simulated time.

use super::project::{Project, RUN};

const SERVER: &str = "store/server.py";
const SYSTEM: &str = "store/store.toml";
const HELD: &str = "every guarantee held";

/// The starter, whose server evaluates this expression on SIGTERM.
fn on_sigterm(reaction: &str) -> Project {
    let handler = format!("import signal\nsignal.signal(signal.SIGTERM, lambda *_: {reaction})\nlock = ");
    Project::new("python").edit(SERVER, "lock = ", &handler)
}

fn with_key(project: Project, key: &str) -> Project {
    project.edit(SYSTEM, "[node]", &format!("[node]\n{key}"))
}

fn wrapped(project: Project, script: &str) -> Project {
    project.edit(SYSTEM, "start = [", &format!(r#"start = ["sh", "-c", '{script}', "sh", "#))
}

#[track_caller]
fn expect_under(project: &Project, fault: &str, status: i32, part: &str) {
    let run = format!("{RUN} --faults {fault} --keep none");
    project.expect(&run, status, part);
    if cfg!(target_arch = "x86_64") {
        project.expect(&format!("{run} --simulate"), status, part);
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn an_error_after_sigterm_fails_unless_the_file_allows_it() {
    let project = on_sigterm("os._exit(7)");
    expect_under(&project, "graceful-stop", 1, "exits_after_sigterm = [7]");
    expect_under(&with_key(project, "exits_after_sigterm = [7]"), "graceful-stop", 0, HELD);
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_sidecar_must_end_cleanly_too() {
    let sidecar = r#"sidecars = [["sh", "-c", "trap 'sleep 0.05; exit 5' TERM; sleep 999 & wait"]]"#;
    expect_under(&with_key(Project::new("python"), sidecar), "graceful-stop", 1, "`sh` ended (exit status 5)");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_server_is_judged_behind_its_wrapper() {
    // The server has a process group of its own, and the allowed status of a helper comes first.
    let script = r#"(trap "exit 5" TERM; sleep 999 & wait) & setsid "$@"; :"#;
    let ending_with = |status| {
        let project = on_sigterm(&format!("__import__('time').sleep(0.05) or os._exit({status})"));
        with_key(wrapped(project, script), "exits_after_sigterm = [5]")
    };

    expect_under(&ending_with(7), "graceful-stop", 1, "(exit status 7)");
    expect_under(&ending_with(143), "graceful-stop", 0, HELD);
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_child_that_failed_before_sigterm_is_not_blamed() {
    expect_under(&wrapped(Project::new("python"), r#"false & exec "$@""#), "graceful-stop", 0, HELD);
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_full_disk_excuses_no_segfault() {
    let write = r#"Path("next").write_text(values[-1])"#;
    let project = Project::new("python").edit(
        SERVER,
        write,
        &format!("try: {write}\n    except OSError: os.kill(os.getpid(), 11)"),
    );
    expect_under(&project, "full", 1, "(signal 11)");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_server_is_judged_behind_two_wrappers() {
    let project = wrapped(wrapped(on_sigterm("os._exit(7)"), r#""$@"; :"#), r#""$@"; :"#);
    expect_under(&project, "graceful-stop", 1, "(exit status 7)");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_policy_for_restarts_excuses_no_crash_after_sigterm() {
    let project = with_key(on_sigterm("os.kill(os.getpid(), 11)"), r#"restart = "on-failure""#);
    expect_under(&project, "graceful-stop", 1, "(signal 11)");
}
