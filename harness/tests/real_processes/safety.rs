//! A plan chooses no program, and included servers are neither open to others nor changed by the user's settings.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};

use crate::project::{Project, RUN, on_one_line, run_in_turn};

#[test]
#[ignore = "needs Python"]
fn the_plan_of_a_stranger_runs_only_a_named_system_file() {
    let stranger = Project::new("python");
    stranger.expect(&format!("{RUN} --faults none"), 0, "PASSED");

    let user = Project::empty();
    fs::create_dir(user.path("download")).unwrap();
    fs::rename(stranger.path("store"), user.path("download/store")).unwrap();
    fs::copy(stranger.path(&format!("{}/plan.json", stranger.run())), user.path("download/plan.json")).unwrap();

    for command in ["replay", "shrink", "keep"] {
        user.expect(&format!("{command} download/plan.json"), 2, "such as `python3 {here}/server.py");
    }
    user.expect("replay download/plan.json --times 1 --system download/store/store.toml", 0, "replayed");
    user.expect("replay download/plan.json --times 1", 0, "replayed");
}

#[test]
fn a_plan_cannot_change_the_arguments_of_a_node() {
    let project = Project::empty();
    project.command("maelstrom test -w echo --bin /bin/sh --node-count 1 --time-limit 1 -- -c true").output().unwrap();
    fs::copy(project.path("store/latest/plan.json"), project.path("plan.json")).unwrap();

    let witness = project.path("witness");
    let project = project.edit("plan.json", "\"true\"", &format!("\"touch {}\"", witness.display()));
    project.expect("replay plan.json", 2, "add: --bin /bin/sh -- -c 'touch");
    project.expect("replay plan.json --bin /bin/sh", 2, "");
    assert!(!witness.exists());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgres_on_loopback_asks_for_the_password_and_leaves_no_memory() {
    let intruder =
        r#"["sh", "-c", "PGPASSWORD=guess psql -h {host} -p {port} -U postgres -l; cat data/postmaster.pid"]"#;
    let mut project =
        Project::for_findings().edit("postgres-fsync.toml", "prepare = [", &format!("prepare = [{intruder}, "));
    project.namespaces = "off";
    project.expect("run --system postgres-fsync.toml --mode fsync --seed 0 --time 1s --faults none", 0, "PASSED");

    let log = project.read(&format!("{}/servers/db.log", project.run()));
    assert!(log.contains("password authentication failed"), "{log}");

    // The file names the key and the id of the segment.
    let numbers = |line: &str| line.split_whitespace().map_while(|word| word.parse().ok()).collect::<Vec<u64>>();
    let segment = log.lines().map(numbers).find(|numbers| numbers.len() == 2).unwrap();
    assert!(!fs::read_to_string("/proc/sysvipc/shm").unwrap().lines().any(|line| numbers(line).starts_with(&segment)));
}

/// Only root runs its nodes as another user.
#[test]
#[ignore = "needs PostgreSQL"]
fn postgres_on_loopback_runs_with_its_client_in_a_private_home() {
    let home = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o700)).tempdir().unwrap();
    let cache = home.path().join("cache");
    symlink(env!("CARGO_TARGET_TMPDIR"), &cache).unwrap();

    let mut project = Project::empty();
    project.namespaces = "off";
    let mut run = project.command("run postgres/serializable --seed 0 --time 1s --faults none");
    let output = run_in_turn(run.env("XDG_CACHE_HOME", cache));
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "needs etcd"]
fn etcd_on_loopback_ignores_the_settings_of_the_user() {
    let mut project = Project::empty();
    project.namespaces = "off";
    let mut run = project.command("run etcd/linearizable-reads --seed 0 --time 1s --faults none");
    let output = run_in_turn(run.env("ETCD_CONFIG_FILE", "/nowhere"));

    assert!(output.status.success(), "{output:?}");
    assert!(project.read(&format!("{}/servers/n1.log", project.run())).to_lowercase().contains("authentication"));
}

#[test]
#[ignore = "needs Python and libfaketime"]
fn a_server_that_libfaketime_breaks_is_not_blamed() {
    let breaks = r#"sidecars = [["sh", "-c", "sleep 2; test -z \"$FAKETIME_NO_CACHE\" && sleep 1000"]]"#;
    let project = Project::new("python").edit("store/store.toml", "[node]", &format!("[node]\n{breaks}"));
    let project = project.edit("store/store.toml", "fault_ms =", "ready_ms = 8000\nfault_ms =");

    let output = run_in_turn(&mut project.command(&format!("{RUN} --faults clock-jump")));
    // If the sidecar ends before the server is ready, the run is aborted and has no record.
    assert!(matches!(output.status.code(), Some(2 | 3)), "{output:?}");
    assert!(on_one_line(&output).contains(": libfaketime breaks this server"), "{output:?}");
}
