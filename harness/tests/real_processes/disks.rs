//! Power losses, damaged files and the user's commands, on Redis and PostgreSQL.

use std::process::Stdio;

use crate::project::{Project, eventually};

const REDIS: &str = "run --system redis-aof.toml --seed 0 --time 3s --clients 4";

fn redis() -> Project {
    Project::for_findings().edit("redis-aof.toml", "fault_ms", "converge_ms = 0\nfault_ms")
}

#[test]
#[ignore = "needs Redis"]
fn a_power_loss_takes_only_what_was_not_synced() {
    for (namespaces, workload) in [("on", "set"), ("off", "queue"), ("on", "bank")] {
        let mut redis = redis();
        redis.namespaces = namespaces;
        redis.expect(&format!("{REDIS} --workload {workload} --mode always"), 0, "PASSED");
        redis.expect_loss(&format!("{REDIS} --workload {workload} --mode everysec"), "writes-kept");
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn lost_commits_are_counted_and_unseen_syncs_cause_no_alarm() {
    let run = "run --system postgres-fsync.toml --seed 0 --time 2s --clients 3 --mode";
    Project::for_findings().expect(&format!("{run} no-fsync"), 1, "acknowledged commits are lost");
    Project::for_findings().expect(&format!("{run} open-datasync"), 3, "the server uses O_SYNC or O_DSYNC");
}

#[test]
#[ignore = "needs Redis"]
fn a_power_loss_tests_nothing_if_the_data_is_elsewhere() {
    let redis = redis().edit("redis-aof.toml", "{mode}", "{mode}\\ndir {here}");
    redis.expect(&format!("{REDIS} --workload set --mode always"), 3, "the load changed no file");
}

#[test]
#[ignore = "needs Redis"]
fn a_bank_survives_faults_of_syncs_while_clients_are_paused() {
    let redis = redis().edit("redis-aof.toml", "fault_ms", "overlap = true\nfault_ms");
    for (fault, effect) in [("slow-sync", "syncs delayed"), ("failing-sync", "syncs failed")] {
        let options = format!("--mode always --workload bank --claim totals-constant --faults {fault},pause-clients");
        redis.expect(&format!("{REDIS} {options}"), 0, "PASSED");

        let faults = &redis.record()["applied_faults"];
        assert!(
            faults.to_string().contains(effect) && faults[2]["began"].as_u64() < faults[0]["ended"].as_u64(),
            "{faults}"
        );
    }
}

#[test]
#[ignore = "needs Redis"]
fn a_server_may_refuse_a_cut_file_but_not_hide_it() {
    let run = format!("{REDIS} --mode always --faults truncate");
    // Redis then has no other file than its log.
    let redis = redis().edit("redis-aof.toml", "{mode}", "{mode}\\naof-use-rdb-preamble no").edit(
        "redis-aof.toml",
        "= 1000",
        "= 2000",
    );
    redis.expect_loss(&run, "writes-kept");

    let careful = "[\"sh\", \"-c\", \"test ! -e seen && touch seen && exec sleep 1000\"]";
    let redis = redis.edit("redis-aof.toml", "variables =", &format!("sidecars = [{careful}], variables ="));
    redis.expect(&run, 3, "redis refused to run on its damaged files");
}

#[test]
#[ignore = "needs Redis"]
fn a_paused_client_outlives_its_lease() {
    let run = "run --system redis-aof.toml --mode always --workload lock --faults pause-clients --time 3s";
    redis().expect(&format!("{run} --claim exclusive --seeds 12 --stop-after 1 --jobs 1"), 1, "got the lock at");
    redis().expect(&format!("{run} --claim tokens-grow --seed 0"), 0, "PASSED");
}

#[test]
#[ignore = "needs Redis"]
fn commands_are_run_and_undone() {
    let commands = r#"
        [commands]
        hide = { stops = true, run = ["mv", "appendonlydir", "hidden"], undo = ["mv", "hidden", "appendonlydir"] }
        remove = { stops = true, run = ["rm", "-r", "appendonlydir"] }
        upgrade = { start = ["sh", "-c", "echo unknown format; exit 1"] }
        typo = { run = ["false"] }
        [client]"#;
    let redis = redis().edit("redis-aof.toml", "[client]", commands).edit(
        "redis-aof.toml",
        "fault_ms",
        "ready_ms = 8000\nfault_ms",
    );

    for (command, status, message) in
        [("hide", 0, "PASSED"), ("upgrade", 1, "unknown format"), ("typo", 3, "the command typo failed")]
    {
        redis.expect(&format!("{REDIS} --mode always --faults {command}"), status, message);
    }
    redis.expect_loss(&format!("{REDIS} --mode always --faults remove"), "writes-kept");
}

#[test]
#[ignore = "needs Redis"]
fn a_kill_during_a_power_loss_leaves_nothing() {
    for namespaces in ["on", "off"] {
        let mut redis = redis();
        redis.namespaces = namespaces;
        let mut command = redis.command("run --system redis-aof.toml --mode always --seed 0 --time 60s --clients 2");
        let mut run = command.stdout(Stdio::null()).spawn().unwrap();

        let scratch = || redis.path("tmp").read_dir().unwrap().flatten();
        assert!(eventually(|| scratch().any(|folder| folder.path().join("redis.copy/appendonlydir").exists())));
        run.kill().unwrap();
        run.wait().unwrap();
        assert!(eventually(|| redis.processes() == 0 && scratch().count() == 0), "namespaces {namespaces}");
    }
}
