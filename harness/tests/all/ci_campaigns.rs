//! Tests of campaigns as CI runs them: killed and resumed, split into parts and merged, defined by a suite file,
//! compared with earlier ones, and reported on afterwards.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

const SEEDS: &str = "0..12";
const SHORT: [&str; 8] = ["--operations", "20", "--clients", "4", "--time", "1s", "--faults", "partition,kill"];

fn shakedown(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shakedown"));
    command.args(arguments).current_dir(folder).env_remove("GITHUB_ACTIONS").env_remove("GITHUB_STEP_SUMMARY");
    command
}

pub fn output(folder: &Path, arguments: &[&str]) -> Output {
    shakedown(folder, arguments).output().unwrap()
}

/// Returns the arguments of a campaign.
fn campaign<'a>(out: &'a str, more: &[&'a str]) -> Vec<&'a str> {
    let what = ["run", "quorum-cache", "--mode", "lww", "--seeds", SEEDS, "--out", out];
    [&what[..], &SHORT[..], more].concat()
}

pub fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

fn lines(path: &Path) -> usize {
    fs::read_to_string(path).map_or(0, |text| text.lines().count())
}

#[test]
fn a_killed_campaign_resumes_and_merged_parts_equal_the_whole() {
    let folder = tempfile::tempdir().unwrap();
    let whole = output(folder.path(), &campaign("whole", &[]));
    assert_eq!(whole.status.code(), Some(0), "{}", text(&whole.stderr));
    let journal = |out: &str| folder.path().join(out).join("runs.jsonl");
    let all = fs::read(journal("whole")).unwrap();

    // The first of three parts is killed halfway.
    let mut killed = shakedown(folder.path(), &campaign("part-1", &["--shard", "1/3", "--jobs", "1"]))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    while lines(&journal("part-1")) < 3 {
        std::thread::sleep(Duration::from_millis(2));
    }
    killed.kill().unwrap();
    killed.wait().unwrap();
    for part in ["2", "3"] {
        let (shard, out) = (format!("{part}/3"), format!("part-{part}"));
        assert_eq!(output(folder.path(), &campaign(&out, &["--shard", &shard])).status.code(), Some(0));
    }
    let merge = ["merge", "part-1", "part-2", "part-3", "--out", "merged"];
    let is_whole = lines(&journal("part-1")) == lines(&journal("part-2"));
    if !is_whole {
        let refused = output(folder.path(), &merge);
        assert_eq!(refused.status.code(), Some(2));
        assert!(text(&refused.stderr).contains("missing: "), "{}", text(&refused.stderr));
    }
    let before = lines(&journal("part-1")) - 1;
    let resumed = output(folder.path(), &campaign("part-1", &["--shard", "1/3", "--resume", "--format", "json"]));
    assert_eq!(resumed.status.code(), Some(0), "{}", text(&resumed.stderr));
    let done_now = text(&resumed.stdout).lines().filter(|line| line.contains("shakedown/run/1")).count();
    assert_eq!(before + done_now, lines(&journal("part-2")) - 1, "a run was done twice, or not at all");

    let merged = output(folder.path(), &merge);
    assert_eq!(merged.status.code(), Some(0), "{}", text(&merged.stderr));
    assert!(fs::read(journal("merged")).unwrap() == all, "put together it is not what one process does");
    for file in ["index.html", "summary.json", "junit.xml"] {
        assert!(folder.path().join("merged").join(file).is_file(), "{file}");
    }
    let other = output(folder.path(), &campaign("whole", &["--resume", "--nodes", "3"]));
    assert_eq!(other.status.code(), Some(2), "another campaign cannot go on from this one");
    assert!(text(&other.stderr).contains("different campaigns"), "{}", text(&other.stderr));
}

#[test]
fn against_reports_changes_since_an_earlier_campaign() {
    let folder = tempfile::tempdir().unwrap();
    let run = ["run", "raft-kv", "--mode", "read-index", "--workload", "kv", "--seeds", "0..2", "--time", "1s"];
    output(folder.path(), &[&run[..], &["--out", "before"]].concat());
    let same = output(folder.path(), &[&run[..], &["--against", "before"]].concat());
    assert!(text(&same.stdout).contains("No changes since before"), "{}", text(&same.stdout));
    let calm = output(folder.path(), &[&run[..], &["--against", "before", "--faults", "none"]].concat());
    assert!(text(&calm.stdout).contains("Since before:\n  no longer reached: "), "{}", text(&calm.stdout));
    let page = output(folder.path(), &["report", "raft-kv-read-index-kv-0-1s"]);
    assert_eq!(text(&page.stdout).trim(), "results/runs/raft-kv-read-index-kv-0-1s/report.html");
}

#[test]
fn a_report_is_regenerated_from_the_files_of_its_run() {
    let folder = tempfile::tempdir().unwrap();
    output(folder.path(), &["run", "raft-kv", "--mode", "log", "--workload", "kv", "--seed", "1", "--time", "1s"]);
    let page = folder.path().join("results/runs/raft-kv-log-kv-1-1s/report.html");
    let before = fs::read(&page).unwrap();
    fs::remove_file(&page).unwrap();
    assert_eq!(output(folder.path(), &["report", "raft-kv-log-kv-1-1s"]).status.code(), Some(0));
    assert!(fs::read(&page).unwrap() == before, "the page differs");
    assert_eq!(output(folder.path(), &["report", "--as", "perfetto", "raft-kv-log-kv-1-1s"]).status.code(), Some(0));
    let trace = fs::read(page.with_file_name("trace.perfetto.json")).unwrap();
    let trace: serde_json::Value = serde_json::from_slice(&trace).unwrap();
    let events = trace["traceEvents"].as_array().unwrap();
    let is_leader =
        |event: &&serde_json::Value| event["name"].as_str().is_some_and(|name| name.starts_with("leader in term"));
    assert!(events.iter().any(|event| is_leader(&event)) && events.len() > 200);
    for (form, file, content) in [("otlp", "trace.otlp.json", "message to n"), ("openmetrics", "metrics.txt", "# EOF")]
    {
        assert_eq!(output(folder.path(), &["report", "--as", form, "raft-kv-log-kv-1-1s"]).status.code(), Some(0));
        assert!(fs::read_to_string(page.with_file_name(file)).unwrap().contains(content), "{form}");
    }
    let missing = output(folder.path(), &["report", "--operation", "999999", "raft-kv-log-kv-1-1s"]);
    assert!(text(&missing.stderr).contains("no operation has the index 999999"), "{}", text(&missing.stderr));
    assert_eq!(output(folder.path(), &["report", "nothing"]).status.code(), Some(2));
}

#[test]
fn a_suite_runs_its_rows_and_reports_errors_with_their_line() {
    let folder = tempfile::tempdir().unwrap();
    let suite = |text: &str| {
        fs::write(folder.path().join("night.toml"), text).unwrap();
        output(folder.path(), &["run", "--suite", "night.toml", "--keep", "none"])
    };
    let row = "[[run]]\nsystem = \"raft-kv\"\nmode = \"log\"\nworkload = \"kv\"\ntime = \"1s\"\n";
    let done = suite(&format!("seeds = \"0..2\"\n\n{row}\n{row}nodes = 3\n"));
    assert_eq!(done.status.code(), Some(0), "{}", text(&done.stderr));
    assert!(text(&done.stdout).contains("4 runs of raft-kv/log: every claim held"), "{}", text(&done.stdout));
    for (wrong, named) in [
        (row.replace("\"log\"", "\"lgo\""), "night.toml:1: there is no mode \"lgo\"; did you mean log?"),
        (format!("\n{row}workloda = 1\n"), "unknown field `workloda`"),
        (format!("{row}nodes = 0\n"), "night.toml:1: "),
        ("seeds = \"0..2\"\n".to_owned(), "missing field `run`"),
    ] {
        let refused = suite(&wrong);
        assert_eq!(refused.status.code(), Some(2), "{wrong}");
        assert!(text(&refused.stderr).contains(named), "{}", text(&refused.stderr));
    }
}

/// Executes the printed steps in a shell, as a GitHub runner would.
#[test]
fn the_printed_ci_workflow_works() {
    let folder = tempfile::tempdir().unwrap();
    let what = ["raft-kv", "--mode", "log", "--workload", "kv", "--seeds", "0..4", "--time", "1s"];
    let workflow = output(folder.path(), &[&["ci", "github", "--shards", "2", "--"], &what[..]].concat());
    assert_eq!(workflow.status.code(), Some(0), "{}", text(&workflow.stderr));
    fs::copy(env!("CARGO_BIN_EXE_shakedown"), folder.path().join("shakedown")).unwrap();
    let steps = text(&workflow.stdout).lines().filter_map(|line| line.trim().strip_prefix("- run: "));
    let steps: Vec<&str> = steps.filter(|step| !step.starts_with("cargo ")).collect();
    assert_eq!(steps.len(), 4);
    for step in steps {
        let parts = if step.contains("matrix.part") { vec!["1", "2"] } else { vec![""] };
        for part in parts {
            let step = step.replace("${{ matrix.part }}", part);
            let done = Command::new("sh").args(["-e", "-c", &step]).current_dir(folder.path()).output().unwrap();
            assert_eq!(done.status.code(), Some(0), "{step}: {}", text(&done.stderr));
        }
    }
    let summary = fs::read_to_string(folder.path().join("report/summary.json")).unwrap();
    assert!(summary.contains("\"planned\":4,\"runs\":4,\"valid\":4"), "{summary}");
    for engine in ["gitlab", "slurm", "kubernetes"] {
        let printed = output(folder.path(), &["ci", engine]);
        assert!(text(&printed.stdout).contains("run --for 10m"), "{engine}");
        assert!(!text(&printed.stdout).contains('@'), "{engine}");
    }
    for engine in ["github", "gitlab"] {
        let printed = output(folder.path(), &["ci", engine, "--tests", "--seeds", "500", "--", "--test", "my store"]);
        let printed = text(&printed.stdout);
        assert!(printed.contains("cargo test --release --test 'my store'"), "{printed}");
        assert!(
            printed.contains("SHAKEDOWN_SHARD") && printed.contains("500") && !printed.contains("@SEEDS"),
            "{printed}"
        );
    }
    for (engine, shards) in [("github", "257"), ("gitlab", "201")] {
        let refused = output(folder.path(), &["ci", engine, "--shards", shards]);
        assert_eq!(refused.status.code(), Some(2), "{engine}");
    }
    let refused = output(folder.path(), &["ci", "github", "--", "--seeds", "0..4", "--shard", "1/2"]);
    assert!(text(&refused.stderr).contains("--shard differs between shards"), "{}", text(&refused.stderr));
}

#[test]
fn hunt_results_are_json_lines_that_can_be_scored() {
    let folder = tempfile::tempdir().unwrap();
    let hunt = ["hunt", "raft-kv", "--defects", "append-truncates-always,sessions-not-in-snapshot", "--budget", "30"];
    let hunted = output(folder.path(), &[&hunt[..], &["--format", "json"]].concat());
    let lines = text(&hunted.stdout);
    assert_eq!(lines.matches("\"found\":true").count(), 2, "{lines}");
    fs::write(folder.path().join("ours.jsonl"), lines).unwrap();
    let table = output(folder.path(), &["hunt", "--score", "ours.jsonl"]);
    assert!(text(&table.stdout).contains("all: 2 of 2 found, 2 within 10 CPU s"), "{}", text(&table.stdout));
}

#[test]
fn merge_requires_a_state_of_any_shard() {
    let folder = tempfile::tempdir().unwrap();
    for (out, shard) in [("a", "1/2"), ("b", "2/2")] {
        assert_eq!(output(folder.path(), &campaign(out, &["--shard", shard])).status.code(), Some(0));
    }
    let merged = output(folder.path(), &["merge", "a", "b", "--require-reach", "leader-removed"]);
    assert_eq!(merged.status.code(), Some(3), "{}", text(&merged.stdout));
    assert!(text(&merged.stderr).contains("no run reached leader-removed"));
}

#[test]
fn sarif_points_at_the_plan_of_a_run_without_a_suite() {
    let folder = tempfile::tempdir().unwrap();
    output(folder.path(), &["run", "--defect", "read-without-quorum", "--stop-after", "1", "--out", "runs"]);
    assert_eq!(output(folder.path(), &["report", "runs", "--as", "sarif"]).status.code(), Some(0));
    let sarif: serde_json::Value =
        serde_json::from_slice(&fs::read(folder.path().join("runs/shakedown.sarif")).unwrap()).unwrap();
    let file = sarif.pointer("/runs/0/results/0/locations/0/physicalLocation/artifactLocation/uri").unwrap();
    assert!(file.as_str().is_some_and(|file| file.ends_with("plan.json") && folder.path().join(file).is_file()));
}
