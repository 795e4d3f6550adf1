//! Tests of campaigns as CI runs them: killed and resumed, split into parts and merged, defined by a suite file,
//! compared with earlier ones, and reported on afterwards.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

const SEEDS: &str = "0..12";
const SHORT: [&str; 8] = ["--operations", "20", "--clients", "4", "--time", "1s", "--faults", "partition,kill"];

pub fn shakedown(folder: &Path, arguments: &[&str]) -> Command {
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
#[ignore = "long"]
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
    while lines(&journal("part-1")) < 3 && killed.try_wait().unwrap().is_none() {
        std::thread::sleep(Duration::from_millis(2));
    }
    killed.kill().unwrap();
    killed.wait().unwrap();

    // The kill may come late, so the journal is cut to its header and two runs.
    let written = fs::read_to_string(journal("part-1")).unwrap();
    let cut: String = written.split_inclusive('\n').take(3).collect();
    shakedown_results::store::directory::write_file(&folder.path().join("part-1"), "runs.jsonl", &cut).unwrap();
    assert_eq!(lines(&journal("part-1")), 3, "the campaign ended early");

    for part in ["2", "3"] {
        let (shard, out) = (format!("{part}/3"), format!("part-{part}"));
        assert_eq!(output(folder.path(), &campaign(&out, &["--shard", &shard])).status.code(), Some(0));
    }
    let merge = ["merge", "part-1", "part-2", "part-3", "--out", "merged"];
    let refused = output(folder.path(), &merge);
    assert_eq!(refused.status.code(), Some(2));
    assert!(text(&refused.stderr).contains("missing: "), "{}", text(&refused.stderr));

    let before = lines(&journal("part-1")) - 1;
    let resumed = output(folder.path(), &campaign("part-1", &["--shard", "1/3", "--resume", "--format", "json"]));
    assert_eq!(resumed.status.code(), Some(0), "{}", text(&resumed.stderr));
    let done_now = text(&resumed.stdout).lines().filter(|line| line.contains("shakedown/run/2")).count();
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
    assert!(text(&done.stdout).contains("4 runs of raft-kv/log: every guarantee held"), "{}", text(&done.stdout));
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

/// `.ci/workflows` runs the printed steps.
#[test]
fn ci_prints_a_definition_for_each_engine_and_refuses_wrong_options() {
    let folder = tempfile::tempdir().unwrap();
    let ci = |arguments: &str| output(folder.path(), &Vec::from_iter(["ci"].into_iter().chain(arguments.split(' '))));
    for engine in ["github", "gitlab", "slurm", "kubernetes"] {
        let printed = ci(engine);
        assert_eq!(printed.status.code(), Some(0), "{engine}");
        assert!(text(&printed.stdout).contains(" --for 10m\n"), "{engine}");
        assert!(!text(&printed.stdout).replace("@v", "").replace("[@]", "").contains('@'), "{engine}");
    }
    for (arguments, error) in [
        ("github --shards 257", "at most 256"),
        ("gitlab --shards 201", "at most 200"),
        ("github -- --seeds 0..4 --shard 1/2", "--shard differs between shards"),
        ("github --git git@example.org:shakedown", "expected a URL"),
        ("github --rev v1", "--git <URL>"),
        ("github --tests --git file:///shakedown", "cannot be used with"),
        ("slurm --git file:///shakedown", "--git is for github and gitlab"),
    ] {
        let refused = ci(arguments);
        assert_eq!(refused.status.code(), Some(2), "{arguments}");
        assert!(text(&refused.stderr).contains(error), "{}", text(&refused.stderr));
    }
}

#[test]
fn ci_warns_of_files_that_a_runner_lacks() {
    let folder = tempfile::tempdir().unwrap();
    for inner in ["clone/harness", "shop/.git", "shop/vendor/harness"] {
        fs::create_dir_all(folder.path().join(inner)).unwrap();
    }
    let shop = folder.path().join("shop");
    let warning = |arguments: &str| {
        let printed = output(&shop, &Vec::from_iter(arguments.split(' ')));
        assert_eq!(printed.status.code(), Some(0), "{arguments}");
        text(&printed.stderr).to_owned()
    };
    for (manifest, warns) in [
        ("[dev-dependencies]\nshakedown = { path = '../clone/harness' }", true),
        ("[workspace.dependencies.faults]\npackage = 'shakedown'\npath = '../clone/harness'", true),
        ("[dev-dependencies]\nshakedown = { path = 'vendor/harness' }", false),
        ("[dev-dependencies]\nshakedown = { git = 'file:///shakedown' }", false),
    ] {
        fs::write(shop.join("Cargo.toml"), manifest).unwrap();
        assert_eq!(warning("ci github --tests").contains("takes shakedown from "), warns, "{manifest}");
    }
    assert!(warning("ci gitlab").contains("without --git URL"));
    let with_suite = "ci github --git file:///shakedown -- --suite night.toml";
    assert!(warning(with_suite).contains("will not find night.toml"));
    fs::write(shop.join("night.toml"), "").unwrap();
    assert_eq!(warning(with_suite), "");
}

#[test]
#[ignore = "long"]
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
#[ignore = "long"]
fn merge_requires_a_state_of_any_shard() {
    let folder = tempfile::tempdir().unwrap();
    for (out, shard) in [("a", "1/2"), ("b", "2/2")] {
        assert_eq!(output(folder.path(), &campaign(out, &["--shard", shard])).status.code(), Some(0));
    }
    let merged = output(folder.path(), &["merge", "a", "b", "--require-reach", "leader-removed"]);
    assert_eq!(merged.status.code(), Some(3), "{}", text(&merged.stdout));
    assert!(text(&merged.stderr).contains("no run reached the coverage point `leader-removed`"));
}

/// Returns the file and line of the first result, and the standard error.
fn first_sarif_place(folder: &Path, campaign: &str) -> (Option<String>, String) {
    let exported = output(folder, &["report", campaign, "--as", "sarif"]);
    assert_eq!(exported.status.code(), Some(0), "{}", text(&exported.stderr));
    let sarif: serde_json::Value =
        serde_json::from_slice(&fs::read(folder.join(campaign).join("shakedown.sarif")).unwrap()).unwrap();
    let place = sarif.pointer("/runs/0/results/0/locations/0/physicalLocation").map(|place| {
        format!("{}:{}", place["artifactLocation"]["uri"].as_str().unwrap(), place["region"]["startLine"])
    });
    (place, text(&exported.stderr).to_owned())
}

#[test]
#[ignore = "long"]
fn sarif_points_at_the_plan_of_a_run_or_else_at_the_journal() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    fs::create_dir(folder.join(".git")).unwrap();
    output(folder, &["run", "--defect", "read-without-quorum", "--stop-after", "1", "--out", "runs"]);
    for campaign in ["runs", folder.join("runs").to_str().unwrap()] {
        let (Some(place), warning) = first_sarif_place(folder, campaign) else { panic!("no result") };
        assert!(place.starts_with("runs/") && place.ends_with("/plan.json:1"), "{place}");
        assert!(folder.join(place.trim_end_matches(":1")).is_file() && warning.is_empty(), "{warning}");
    }

    // A shard of which only the journal was saved.
    fs::create_dir(folder.join("part")).unwrap();
    fs::copy(folder.join("runs/runs.jsonl"), folder.join("part/runs.jsonl")).unwrap();
    let line = lines(&folder.join("part/runs.jsonl"));
    let (place, warning) = first_sarif_place(folder, "part");
    assert_eq!(place, Some(format!("part/runs.jsonl:{line}")));
    assert!(warning.contains("no summary.json of a finished campaign"), "{warning}");
    assert_eq!(output(folder, &["merge", "part", "--out", "merged"]).status.code(), Some(1));
    assert_eq!(first_sarif_place(folder, "merged").0, Some(format!("merged/runs.jsonl:{line}")));
}

#[test]
#[ignore = "long"]
fn an_empty_sarif_report_is_explained() {
    let folder = tempfile::tempdir().unwrap();
    output(folder.path(), &campaign("runs", &["--keep", "none"]));
    let refused = output(folder.path(), &["report", "runs", "--as", "sarif"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(text(&refused.stderr).contains("--keep none writes nothing"), "{}", text(&refused.stderr));
    output(folder.path(), &campaign("runs", &[]));
    let (place, note) = first_sarif_place(folder.path(), "runs");
    assert!(place.is_none() && note.contains("the report is empty"), "{note}");
}
