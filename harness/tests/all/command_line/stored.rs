//! The files that an earlier release stored still open, and its runs replay to the same verdicts.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use shakedown_results::RunRecord;
use shakedown_simulator::plan::{Plan, Runner};
use tempfile::TempDir;

use super::{folder, shakedown, text};

const STORED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored");

/// Commands write beside the files that they read, so they get a copy.
fn copy_of(name: &str) -> TempDir {
    let here = folder();
    let copy = here.path().join(name);
    fs::create_dir(&copy).unwrap();

    for file in fs::read_dir(Path::new(STORED).join(name)).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), copy.join(file.file_name())).unwrap();
    }
    here
}

fn read(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

fn output(here: &TempDir, arguments: &[&str], status: i32) -> String {
    let output = shakedown(here.path(), arguments);
    assert_eq!(output.status.code(), Some(status), "{arguments:?}: {output:?}");
    text(&output.stdout).to_owned()
}

/// `status` is that of the run's verdict. The nodes send earlier than in that release, so the run differs from the
/// recorded one: `events_hash` pins its present course, in which a lost detail of the plan would show.
fn assert_opens_and_replays(run: &str, status: i32, events_hash: &str) {
    let here = copy_of(run);
    let recorded = read(&here.path().join(run).join("verdict.json"));

    output(&here, &["report", run], 0);
    assert!(here.path().join(run).join("report.html").is_file());
    output(&here, &["report", run, "--as", "otlp"], 0);
    output(&here, &["check", &format!("{run}/history.jsonl")], status);

    let replayed: Value = serde_json::from_str(&output(&here, &["replay", run, "--format", "json"], 4)).unwrap();
    assert_eq!(replayed["run"]["events_hash"], events_hash);
    for field in ["run", "verdict"] {
        assert_eq!(replayed["run"][field], recorded[field], "{field}");
    }
}

#[test]
fn a_run_in_regions_replays() {
    assert_opens_and_replays("regions", 0, "0c955b66e3d63364");
}

#[test]
fn a_run_with_details_of_the_simulation_replays() {
    assert_opens_and_replays("simulation", 0, "11c27e999ed9d814");

    // Both networks give the same run, so a replay would not show a lost detail.
    let plan = Plan::read(&Path::new(STORED).join("simulation/plan.json")).unwrap();
    let Runner::Turmoil { details } = plan.runner else { panic!("{:?}", plan.runner) };
    assert!(details.splits_broadcasts && details.keeps_unsynced_names);
}

#[test]
fn a_reduced_failure_replays_and_its_nearest_plan_passes() {
    assert_opens_and_replays("reduced", 1, "3d393c8c334252d9");
    output(&copy_of("reduced"), &["replay", "reduced/passing.json"], 0);
}

#[test]
fn a_campaign_merges_to_the_same_summary() {
    let here = copy_of("campaign");
    let printed = output(&here, &["merge", "campaign", "--out", "merged", "--against", "campaign/summary.json"], 0);
    assert!(printed.contains("No changes since"), "{printed}");

    let recorded = read(&here.path().join("campaign/summary.json"));
    let merged = read(&here.path().join("merged/summary.json"));
    for field in ["runs", "valid", "operations", "reach"] {
        assert_eq!(merged[field], recorded[field], "{field}");
    }
}

#[test]
fn the_plan_of_each_runner_opens_whole() {
    let cases = [
        ("harsh", "/runner/kind", json!("harsh")),
        ("programs", "/runner/timeline/leader_ms", json!(2400)),
        ("programs", "/faults/0/fault/kind", json!("graceful-stop")),
        ("programs", "/system/file", json!("my-store/my-store.toml")),
        ("real-time", "/runner", json!({"kind": "real-time", "waits": {"failover_ms": 30000, "serve_ms": 100}})),
        ("template", "/workload/commands", json!(["serial_driver_a"])),
        ("maelstrom", "/runner/kind", json!("programs")),
        ("compose", "/system/file", json!("compose.yaml")),
        ("compose", "/system/command", json!(["sh", "-c", "./get > /dev/null"])),
    ];

    for (run, place, expected) in cases {
        let plan = Plan::read(&Path::new(STORED).join(run).join("plan.json")).unwrap();
        plan.validate().unwrap();
        assert!(!plan.is_edited(), "{run}");
        assert_eq!(json!(plan).pointer(place), Some(&expected), "{run}");
    }
}

#[test]
fn an_edited_plan_stays_edited_and_keeps_its_course() {
    let here = copy_of("edited");
    let recorded = read(&here.path().join("edited/verdict.json"));

    let replayed: Value = serde_json::from_str(&output(&here, &["replay", "edited", "--format", "json"], 0)).unwrap();
    assert_eq!(replayed["run"]["events_hash"], recorded["events_hash"]);
    assert!(replayed["run"]["run"].as_str().unwrap().contains("-edited-"), "{replayed}");
}

#[test]
fn the_figures_of_old_records_become_fields() {
    for run in ["compose", "programs", "real-time", "template"] {
        let record: RunRecord =
            serde_json::from_value(read(&Path::new(STORED).join(run).join("verdict.json"))).unwrap();
        let left = Vec::from_iter(
            record.figures.keys().filter(|name| name.starts_with("real-") || name.starts_with("worth-")),
        );

        assert!(left.is_empty() && record.evidence.is_some(), "{run}: {left:?}");
        assert_eq!(record.is_real(), run == "real-time");
        assert_eq!(serde_json::from_value::<RunRecord>(json!(record)).unwrap(), record);
    }
}

#[test]
fn a_campaign_of_a_compose_project_keeps_its_summary_and_its_page() {
    let here = copy_of("compose-campaign");
    let printed = output(&here, &["merge", "compose-campaign", "--out", "merged"], 0);
    for line in
        ["still passed after all nodes were erased", "5 sh failed (exit status 52)", "Repeats the first quarter"]
    {
        assert!(printed.contains(line), "{printed}");
    }

    let recorded = read(&here.path().join("compose-campaign/summary.json"));
    assert_eq!(read(&here.path().join("merged/summary.json"))["worth"], recorded["worth"]);

    let here = copy_of("compose");
    output(&here, &["report", "compose"], 0);
    assert!(
        fs::read_to_string(here.path().join("compose/report.html")).unwrap().contains("10 stops during a recovery")
    );
}
