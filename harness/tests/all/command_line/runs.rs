//! Tests of the commands that run systems, and of `shakedown list`.

use std::collections::BTreeSet;
use std::fs;

use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::plan::{Plan, Runner};

use super::{folder, shakedown, text, trouble};

const SHORT: [&str; 6] = ["--operations", "40", "--clients", "5", "--time", "2s"];

#[test]
fn a_run_writes_its_directory_and_replays_byte_for_byte() {
    let folder = folder();
    let run = ["run", "raft-kv", "--mode", "log", "--workload", "kv", "--seed", "1"];
    let output = shakedown(folder.path(), &[&run[..], &SHORT[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    assert!(text(&output.stdout).starts_with("PASSED  1 run of raft-kv/log: every guarantee held\n"));
    let directory = folder.path().join("results/runs/raft-kv-log-kv-1-c5-o40-2s");
    for file in ["plan.json", "history.jsonl", "trace.jsonl", "verdict.json", "report.html"] {
        assert!(directory.join(file).metadata().unwrap().len() > 100, "{file}");
    }
    let page = fs::read_to_string(directory.join("report.html")).unwrap();
    assert!(page.contains("PASSED") && !page.contains("http://") && !page.contains("https://"));

    let output = shakedown(folder.path(), &["replay", "raft-kv-log-kv-1-c5-o40-2s"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    assert!(text(&output.stdout).contains("byte for byte"), "{}", text(&output.stdout));

    let history = directory.join("history.jsonl");
    fs::write(&history, fs::read_to_string(&history).unwrap().replacen("\"ok\"", "\"fail\"", 1)).unwrap();
    let output = shakedown(folder.path(), &["replay", "raft-kv-log-kv-1-c5-o40-2s"]);
    assert_eq!(output.status.code(), Some(4));
    assert!(text(&output.stdout).contains("DIFFERS from the recorded run, first at history.jsonl line"));
}

#[test]
fn an_edited_plan_creates_a_new_run_and_a_broken_verdict_file_is_reported() {
    let folder = folder();
    let run = ["run", "raft-kv", "--mode", "log", "--workload", "kv", "--seed", "1"];
    shakedown(folder.path(), &[&run[..], &SHORT[..]].concat());
    let name = "results/runs/raft-kv-log-kv-1-c5-o40-2s";
    let directory = folder.path().join(name);
    fs::write(directory.join("verdict.json"), "{").unwrap();
    let output = shakedown(folder.path(), &["replay", name]);
    assert_eq!(output.status.code(), Some(0));
    assert!(text(&output.stdout).contains("byte for byte"), "{}", text(&output.stdout));
    assert!(text(&output.stderr).contains("verdict.json is damaged"), "{}", text(&output.stderr));

    let plan = directory.join("plan.json");
    let before = fs::read_to_string(&plan).unwrap();
    fs::write(&plan, before.replace("\"stop_ms\":2000", "\"stop_ms\":1000")).unwrap();
    let output = shakedown(folder.path(), &["replay", name]);
    let stdout = text(&output.stdout);
    assert!(
        stdout.contains(&format!("Report  {name}-edited-")) && stdout.contains("nothing to compare with"),
        "{stdout}"
    );
    fs::write(&plan, before.replace("shakedown/plan/3", "shakedown/plan/4")).unwrap();
    let refused = trouble(folder.path(), &["replay", name]);
    assert!(refused.contains("schema: found \"shakedown/plan/4\", expected \"shakedown/plan/3\""), "{refused}");
}

#[test]
fn options_appear_in_run_names_and_the_index_covers_one_campaign() {
    let folder = folder();
    let run = ["run", "raft-kv", "--mode", "log", "--workload", "kv", "--seed", "1"];
    shakedown(folder.path(), &[&run[..], &SHORT[..]].concat());
    let more = ["--faults", "none", "--nodes", "3"];
    let output = shakedown(folder.path(), &[&run[..], &SHORT[..], &more[..]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    let runs = folder.path().join("results/runs");
    assert!(runs.join("raft-kv-log-kv-1-c5-o40-2s").exists());
    assert!(runs.join("raft-kv-log-kv-1-n3-c5-o40-2s-no-faults").exists());
    let page = fs::read_to_string(runs.join("index.html")).unwrap();
    assert!(page.contains("Passed: every guarantee held in 1 run"));
    assert!(page.contains("--seed 1 --operations 40 --clients 5 --time 2s --faults none --nodes 3</code>"));
    assert!(page.contains(
        "--workload WORKLOAD --nodes 3 --clients 5 --operations 40 --time 2000ms --faults none --keep all --seed SEED"
    ));
}

#[test]
fn the_default_suite_keeps_one_passing_run_for_each_system() {
    let folder = folder();
    let run = "run --seed 0 --time 100ms --operations 3 --clients 2 --faults none --format json";
    let output = shakedown(folder.path(), &Vec::from_iter(run.split(' ')));
    let runs: Vec<RunRecord> =
        text(&output.stdout).lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let mut systems = BTreeSet::new();
    for run in &runs {
        let is_first = systems.insert(run.system.as_str());
        // Without faults, some modes of service-tiers are undecided, and are kept for that reason.
        if run.verdict == VerdictWord::Valid {
            assert_eq!(run.directory.is_some(), is_first, "{}", run.run);
        }
    }
    assert!(runs.len() > 2 * systems.len(), "{}", text(&output.stderr));
}

#[test]
fn the_default_suite_runs_the_main_systems_over_turmoil_and_replays_them() {
    let folder = folder();
    let records = |command: &str| -> Vec<RunRecord> {
        let short = "--seed 0 --time 100ms --operations 3 --clients 2 --faults none --format json";
        let output = shakedown(folder.path(), &Vec::from_iter(command.split(' ').chain(short.split(' '))));
        text(&output.stdout).lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    };
    let is_over_turmoil = |directory: &str| {
        let plan = Plan::read(&folder.path().join(directory).join("plan.json")).unwrap();
        matches!(plan.runner, Runner::Turmoil { .. })
    };

    let mut over_turmoil = BTreeSet::new();
    for run in records("run") {
        let is_main = ["raft-kv", "quorum-cache", "two-phase-commit"].contains(&run.system.as_str());
        assert_eq!(run.run.ends_with("-turmoil"), is_main, "{}", run.run);

        let Some(directory) = &run.directory else { continue };
        assert_eq!(is_over_turmoil(directory), is_main, "{}", run.run);
        if is_main {
            let replay = shakedown(folder.path(), &["replay", directory, "--format", "json"]);
            assert!(replay.status.success() && text(&replay.stdout).contains(&run.events_hash), "{}", run.run);
            over_turmoil.insert(run.system);
        }
    }
    assert_eq!(over_turmoil.len(), 3);

    let named = records("run raft-kv/log --workload kv");
    assert!(!is_over_turmoil(named[0].directory.as_ref().unwrap()));
}

#[test]
#[ignore = "long"]
fn the_first_page_states_conditions_and_tells_the_story_of_each_allowed_anomaly() {
    let folder = folder();
    let output = shakedown(folder.path(), &["run", "--out", "out"]);
    assert_eq!(output.status.code(), Some(0));
    let read = |path: &str| fs::read_to_string(folder.path().join("out").join(path)).unwrap();
    let page = read("index.html");
    assert!(!page.contains("exercised"), "the suite exercises every guarantee that it lists");

    let row =
        |mode: &str| page.split_once(&format!("class=\"name\">{mode}<")).unwrap().1.split_once("</tr>").unwrap().0;
    assert_eq!(row("three-phase").matches("* unless the network splits").count(), 1);
    assert!(row("three-phase").contains("✓ promised*") && !row("three-phase").contains("✓ promised<"));
    assert!(row("lazy-sync").contains("unless power fails") && !row("abd").contains("not promised"));
    assert!(row("unlocked-reads").contains(">reads take no locks<"));

    let heuristic = read("examples/two-phase-commit-heuristic-example-atomic-commitment-shrunk/report.html");
    assert!(heuristic.contains("Half of a transfer took effect"));

    for mode in ["leader-local", "lazy-sync"] {
        let example = read(&format!("examples/raft-kv-{mode}-example-linearizable-shrunk/report.html"));
        let (first_screen, _) = example.split_once("class=\"viewer\"").unwrap();
        assert!(first_screen.contains(">log[") && !first_screen.contains("open-session"), "{mode}");
    }

    let before_marks: Vec<&str> = page.split("● breaks").collect();
    assert!(before_marks.len() > 50);
    for before in &before_marks[..before_marks.len() - 1] {
        let link = before.strip_suffix("\">").unwrap().rsplit_once("href=\"").unwrap().1;
        let example = read(link);
        assert!(example.contains("ALLOWED") && example.contains("id=\"story\""), "{link}");
    }
}

#[test]
#[ignore = "long"]
fn a_failure_is_stored_beside_a_file_with_its_name() {
    let folder = folder();
    let name = found(text(&shakedown(folder.path(), &[&PLANTED[..], &["--keep", "none"]].concat()).stdout));
    let runs = folder.path().join("results/runs");
    fs::create_dir_all(&runs).unwrap();
    fs::write(runs.join(&name), "").unwrap();
    let output = shakedown(folder.path(), &PLANTED);
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stdout).contains("FAILED  raft-kv/read-index kv"), "{}", text(&output.stdout));
    assert!(runs.join(&name).is_file() && runs.join(format!("{name}.2/report.html")).is_file());
}

#[test]
fn keep_none_prints_the_witness_and_no_missing_paths() {
    let folder = folder();
    let output = shakedown(folder.path(), &[&PLANTED[..], &["--keep", "none"]].concat());
    let stdout = text(&output.stdout);
    assert!(stdout.contains("    A #") && !stdout.contains("results/runs") && !stdout.contains("report "), "{stdout}");
    let again = "run raft-kv --mode read-index --workload kv --defect read-without-quorum --keep all --seed ";
    assert!(stdout.contains(again), "{stdout}");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
fn a_pass_names_the_requested_faults_that_its_mode_excludes() {
    let run = ["run", "two-phase-commit/three-phase", "-w", "bank", "--faults", "partition,kill", "--seed", "1"];
    let output = shakedown(folder().path(), &[&run[..], &SHORT[..]].concat());
    assert!(text(&output.stdout).contains("unless named alone: partition\n"), "{}", text(&output.stdout));
}

#[test]
fn keep_none_describes_each_cause() {
    let folder = folder();
    let row = |defect| format!("[[run]]\ndefect = \"{defect}\"\nworkload = \"kv\"\n");
    fs::write(folder.path().join("suite.toml"), ["lease-from-ack", "read-without-quorum"].map(row).concat()).unwrap();

    let output = shakedown(folder.path(), &["run", "--suite", "suite.toml", "--seeds", "3", "--keep", "none"]);
    let stdout = text(&output.stdout);
    assert!(stdout.matches("\nPlanted ").count() >= 2, "{stdout}");
}

#[test]
fn the_history_of_a_run_can_be_checked() {
    let folder = folder();
    let run = ["run", "raft-kv", "--mode", "log", "--workload", "kv", "--seed", "1"];
    shakedown(folder.path(), &[&run[..], &SHORT[..]].concat());
    let output = shakedown(folder.path(), &["check", "results/runs/raft-kv-log-kv-1-c5-o40-2s/history.jsonl"]);
    assert_eq!(output.status.code(), Some(0));
    assert!(text(&output.stdout).starts_with("results/runs/raft-kv-log-kv-1-c5-o40-2s/history.jsonl: valid\n"));
}

/// Searches for a planted defect until it's found.
const PLANTED: [&str; 10] = [
    "run",
    "--defect",
    "read-without-quorum",
    "--workload",
    "kv",
    "--seeds",
    "4..200",
    "--stop-after",
    "1",
    "--verbose",
];

/// Returns the name of the run that found it.
fn found(stdout: &str) -> String {
    let seed =
        stdout.split(" seed ").nth(1).and_then(|rest| rest.split(':').next()).expect("a failing seed is printed");
    format!("raft-kv-read-index-kv-{seed}-read-without-quorum")
}

#[test]
#[ignore = "long"]
fn a_planted_defect_gives_status_1_a_witness_and_a_replay_command() {
    let folder = folder();
    let output = shakedown(folder.path(), &PLANTED);
    assert_eq!(output.status.code(), Some(1));
    let stdout = text(&output.stdout);
    for expected in ["FAILED  raft-kv/read-index kv", "stale-read", "    A #", "    B #", "by n"] {
        assert!(stdout.contains(expected), "{expected} is missing in\n{stdout}");
    }
    let name = found(stdout);
    assert!(stdout.contains(&format!("replay results/runs/{name}")), "{stdout}");
    let output = shakedown(folder.path(), &["replay", &format!("results/runs/{name}")]);
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output.stdout).contains("byte for byte"));
}

/// Without `--verbose`, a failure is printed once and fits on a terminal. Seed 0 breaks only a lemma, so a later one is shown.
#[test]
#[ignore = "long"]
fn a_failure_is_printed_once_on_one_screen() {
    let folder = folder();
    let output = shakedown(folder.path(), &[&PLANTED[..5], &["--stop-after", "1"]].concat());
    assert_eq!(output.status.code(), Some(1));
    let stdout = text(&output.stdout);
    let lines: Vec<&str> = stdout.lines().collect();
    assert_eq!(lines[0], "FAILED  stale read: raft-kv/read-index is not linearizable (planted bug)", "{stdout}");
    assert!(lines.len() <= 60 && lines.iter().all(|line| line.chars().count() <= 80), "{stdout}");
    assert_eq!(stdout.matches("FAILED  ").count(), 1, "{stdout}");
    assert!(stdout.contains(" WRONG\n") && lines.last() == Some(&"Report  results/runs/index.html"), "{stdout}");
    let replay = lines.iter().find_map(|line| line.strip_prefix("Replay  shakedown replay ")).expect("a command");
    let output = shakedown(folder.path(), &["replay", replay]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    assert!(text(&output.stdout).contains("byte for byte"));
}

#[test]
#[ignore = "long"]
fn json_output_is_the_same_with_any_number_of_jobs() {
    let folder = folder();
    let lines = |jobs| {
        let run = ["run", "raft-kv", "--mode", "log", "--seeds", "0..4", "--format", "json", "--jobs", jobs];
        let output = shakedown(folder.path(), &[&run[..], &SHORT[..]].concat());
        assert_eq!(output.status.code(), Some(0));
        let lines: Vec<serde_json::Value> =
            text(&output.stdout).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        lines
    };
    let strip = |lines: Vec<serde_json::Value>| -> Vec<serde_json::Value> {
        lines
            .into_iter()
            .map(|mut line| {
                line.as_object_mut().unwrap().remove("seconds");
                line
            })
            .collect()
    };
    let one = lines("1");
    // Four seeds of six workloads.
    assert_eq!(one.len(), 25);
    assert!(one[..24].iter().all(|line| line["schema"] == "shakedown/run/2" && line["verdict"] == "valid"));
    assert_eq!(one[24]["schema"], "shakedown/summary/1");
    assert_eq!(one[24]["runs"], 24);
    assert_eq!(strip(one), strip(lines("3")));
}

#[test]
fn unknown_names_are_rejected_with_suggestions_on_one_line() {
    let folder = folder();
    let cases: [(&[&str], &str); 8] = [
        (&["run", "raft"], "there is no system \"raft\"; did you mean raft-kv? available: raft-kv"),
        (&["run", "raft-kv", "--mode", "fast"], "there is no mode \"fast\"; available:"),
        (&["run", "--workload", "x"], "there is no workload \"x\"; available: kv, register"),
        (&["run", "--defect", "x"], "there is no defect \"x\"; `shakedown list defects` describes all"),
        (&["run", "--faults", "kill,rings"], "there is no fault \"rings\"; did you mean ring"),
        (&["run", "--seeds", "5..5"], "expected N, or A..B with A below B"),
        (&["run", "--time", "6"], "expected a time up to an hour with its unit"),
        (&["check", "--model", "graph", "x"], "there is no model \"graph\"; "),
    ];
    for (arguments, expected) in cases {
        let refused = trouble(folder.path(), arguments);
        assert!(refused.contains(expected) && refused.lines().count() == 1, "{refused}");
    }
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "nothing is left behind");
}

#[test]
fn an_invalid_plan_is_rejected_with_the_path_of_the_error() {
    let folder = folder();
    let run = ["run", "raft-kv", "--mode", "log", "--workload", "kv", "--seed", "1", "--faults", "kill"];
    shakedown(folder.path(), &[&run[..], &SHORT[..]].concat());
    let plan =
        fs::read_to_string(folder.path().join("results/runs/raft-kv-log-kv-1-c5-o40-2s-kill/plan.json")).unwrap();
    let value: serde_json::Value = serde_json::from_str(&plan).unwrap();
    let edited = |edit: &dyn Fn(&mut serde_json::Value)| {
        let mut value = value.clone();
        edit(&mut value);
        fs::write(folder.path().join("edited.json"), value.to_string()).unwrap();
        trouble(folder.path(), &["replay", "edited.json"])
    };
    let refused = edited(&|plan| plan["faults"][0]["fault"]["nodes"] = serde_json::json!(["n9"]));
    assert!(refused.contains("faults[0].fault: there is no node \"n9\"; the nodes are n1, n2"), "{refused}");
    let refused = edited(&|plan| plan["system"]["name"] = "etcd".into());
    assert!(refused.contains("there is no system \"etcd\""), "{refused}");
    let refused = edited(&|plan| plan["system"]["mode"] = "fast".into());
    assert!(refused.contains("mode: raft-kv has no mode \"fast\""), "{refused}");
    let refused = edited(&|plan| plan["clients"][1]["operations"][2]["do"]["f"] = "fly".into());
    assert!(refused.contains("clients[1].operations[2].do: unknown variant `fly`"), "{refused}");
    fs::write(folder.path().join("edited.json"), &plan[..plan.len() / 2]).unwrap();
    let refused = trouble(folder.path(), &["replay", "edited.json"]);
    assert!(refused.starts_with("error: edited.json:") && refused.contains("EOF"), "{refused}");
    assert!(trouble(folder.path(), &["replay", "nothing"]).contains("there is no run nothing"));
}

#[test]
fn an_edited_plan_creates_a_new_run_and_keeps_the_recorded_one() {
    let folder = folder();
    let run = ["run", "raft-kv", "--mode", "log", "--workload", "kv", "--seed", "1"];
    shakedown(folder.path(), &[&run[..], &SHORT[..]].concat());
    let directory = folder.path().join("results/runs/raft-kv-log-kv-1-c5-o40-2s");
    let recorded = fs::read(directory.join("history.jsonl")).unwrap();
    let plan = fs::read_to_string(directory.join("plan.json")).unwrap();
    let mut edited: serde_json::Value = serde_json::from_str(&plan).unwrap();
    edited["clients"][0]["operations"] = serde_json::json!([]);
    for place in [folder.path().join("edited.json"), directory.join("plan.json")] {
        fs::write(&place, edited.to_string()).unwrap();
        let output = shakedown(folder.path(), &["replay", place.to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
        assert!(text(&output.stdout).contains("raft-kv-log-kv-1-c5-o40-2s-edited-"), "{}", text(&output.stdout));
        assert_eq!(fs::read(directory.join("history.jsonl")).unwrap(), recorded);
    }
}

#[test]
fn an_unwritable_directory_is_rejected_before_any_run() {
    let folder = folder();
    fs::write(folder.path().join("file"), "").unwrap();
    let refused = trouble(folder.path(), &["run", "raft-kv", "--seed", "1", "--out", "file/runs"]);
    assert!(refused.starts_with("error: file/runs:"), "{refused}");
}

#[test]
fn list_shows_all_names() {
    let folder = folder();
    let kinds = shakedown(folder.path(), &["list"]);
    let kinds = text(&kinds.stdout);
    let modes = shakedown(folder.path(), &["list", "modes", "--format", "json"]);
    let modes = format!("\nmodes {:>10}  ", text(&modes.stdout).lines().count());
    assert!(kinds.lines().count() <= 20 && kinds.contains(&modes), "{kinds}");
    let output = shakedown(folder.path(), &["list", "--verbose"]);
    for name in ["raft-kv", "follower-local", "power-loss", "cas-register", "vote-ignores-log", "log-truncated"] {
        assert!(text(&output.stdout).contains(name), "{name}");
    }
    let of_system = shakedown(folder.path(), &["list", "service-tiers"]);
    let of_system = text(&of_system.stdout);
    assert!(
        ["retry-budget", "half-open-floods", "recovers"].iter().all(|name| of_system.contains(name)),
        "{of_system}"
    );
    assert!(!of_system.contains("raft-kv"), "{of_system}");
    assert_eq!(
        shakedown(folder.path(), &["list", "service-tiers", "modes"]).stdout,
        shakedown(folder.path(), &["list", "modes", "service-tiers"]).stdout
    );
    assert!(trouble(folder.path(), &["list", "service-tier"]).contains("service-tiers"));
    let output = shakedown(folder.path(), &["list", "defects", "--format", "json"]);
    let lines = text(&output.stdout).lines().map(serde_json::from_str::<serde_json::Value>);
    assert!(lines.map(Result::unwrap).all(|line| line["schema"] == "shakedown/list/1" && line["kind"] == "defects"));
}

#[test]
fn a_defect_that_needs_a_larger_cluster_gets_one() {
    let folder = folder();
    let run = ["run", "primary-replica", "--defect", "progress-kept-after-rollback", "--seed", "1", "--keep", "all"];
    let output = shakedown(folder.path(), &[&run[..], &SHORT[..]].concat());
    assert!(output.status.code().is_some_and(|status| status < 2), "{}", text(&output.stderr));
    let runs = folder.path().join("results/runs");
    let names: Vec<String> =
        fs::read_dir(runs).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    assert!(names.iter().any(|name| name.contains("-n5-")), "{names:?}");
    let refused = trouble(folder.path(), &[&run[..], &["--nodes", "4"]].concat());
    assert!(refused.contains("expected --nodes 5 or more"), "{refused}");
}

#[test]
fn the_nearest_passing_plan_replays_as_a_run_of_its_own() {
    let folder = folder();
    let plan = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/docs/gallery/half-committed/plan.json");
    let mut plan = shakedown_simulator::plan::Plan::read(plan.as_ref()).unwrap();
    plan.name = "mine".to_owned();
    std::fs::write(folder.path().join("mine.json"), serde_json::to_string(&plan.sealed()).unwrap()).unwrap();
    assert_eq!(shakedown(folder.path(), &["replay", "mine.json"]).status.code(), Some(1));
    let passing = shakedown(folder.path(), &["replay", "results/runs/mine/passing.json"]);
    assert_eq!(passing.status.code(), Some(0), "{}{}", text(&passing.stdout), text(&passing.stderr));
    assert!(folder.path().join("results/runs/mine-changed/report.html").is_file());
}
