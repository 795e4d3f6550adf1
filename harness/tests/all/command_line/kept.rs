//! Tests of kept and accepted failures, and of `--against`.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value as Json, json};
use tempfile::TempDir;

use super::{folder, shakedown, text};

/// Without faults, this defect takes no wrong step.
const BROKEN: &str = "run --defect maybe-reported-as-fail --workload kv";
const FIXED: &str = "run raft-kv/log --workload kv";
/// No run with these options fails.
const CALM: &str = "--faults none --time 1s --seeds 2 --out calm";

/// A directory with a campaign that has failed.
struct Project {
    folder: TempDir,
    /// The printed command that keeps the failure.
    keep: String,
}

impl Project {
    fn new() -> Project {
        let project = Project { folder: folder(), keep: String::new() };
        let found = project.expect(1, &format!("{BROKEN} --seeds 1"));
        let keep = found.lines().find_map(|line| line.strip_prefix("Keep    shakedown ")).expect(&found).to_owned();
        Project { keep, ..project }
    }

    fn expect(&self, status: i32, command: &str) -> String {
        let output = shakedown(self.folder.path(), &command.split(' ').collect::<Vec<_>>());
        assert_eq!(output.status.code(), Some(status), "{command}: {}{}", text(&output.stdout), text(&output.stderr));
        text(&output.stdout).to_owned()
    }

    fn file(&self) -> PathBuf {
        fs::read_dir(self.folder.path().join("shakedown-regressions")).unwrap().next().unwrap().unwrap().path()
    }

    fn edit(&self, change: impl FnOnce(&mut Json)) {
        let mut kept = serde_json::from_slice(&fs::read(self.file()).unwrap()).unwrap();
        change(&mut kept);
        fs::write(self.file(), kept.to_string()).unwrap();
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.path().join(file)).unwrap()
    }
}

#[test]
#[ignore = "long"]
fn a_kept_failure_fails_with_other_latencies_until_it_is_fixed() {
    let project = Project::new();
    project.expect(0, &project.keep);
    project.edit(|kept| kept["plan"]["latency_ms"] = json!([2, 5]));

    project.expect(1, &format!("{BROKEN} {CALM} --shard 1/2"));
    project.expect(0, &format!("{BROKEN} {CALM}-2 --shard 2/2"));
    assert!(project.expect(1, "merge calm calm-2 --out both").contains("1 kept failure failed"));
    assert!(project.read("both/junit.xml").contains("<failure message=\"shakedown-regressions/raft-kv"));
    assert!(project.read("both/index.html").contains("<title>Failed"));
    assert!(project.read("both/index.html").contains("Report  both/kept-"));

    assert!(project.expect(1, &format!("{BROKEN} {CALM}-3 --against calm-2")).contains("new: raft-kv"));
    assert!(project.expect(0, &format!("{FIXED} {CALM}-3 --against both")).contains("gone: raft-kv"));

    // The results of the files can't get lost between the shards.
    fs::remove_file(project.folder.path().join("calm/kept-results.json")).unwrap();
    project.expect(2, "merge calm calm-2 --out both");
    fs::create_dir(project.folder.path().join("none")).unwrap();
    project.expect(0, &format!("{BROKEN} {CALM} --shard 1/2 --regressions none"));
    project.expect(2, "merge calm calm-2 --out both");

    assert!(project.expect(0, &format!("{FIXED} {CALM}")).contains("1 kept failure passed"));
}

#[test]
#[ignore = "long"]
fn a_file_that_no_longer_fits_rules_out_a_pass() {
    let project = Project::new();
    project.expect(0, &project.keep);
    let intact = fs::read(project.file()).unwrap();

    for (place, value, reason) in [
        ("/plan/system/mode", json!("renamed"), "renamed"),
        ("/plan/clients/0/operations/0/do", json!({"f": "fly"}), "fly"),
        ("/needs/claims", json!(["dropped"]), "no run has judged the guarantee `dropped`"),
        ("/needs/faults", json!(["twin"]), "began in no run"),
        ("/original/plan", json!("AAAA"), "damaged"),
        ("/runs", json!(0), "at least 1"),
    ] {
        fs::write(project.file(), &intact).unwrap();
        project.edit(|kept| *kept.pointer_mut(place).unwrap() = value);
        let output = project.expect(3, &format!("{FIXED} {CALM}"));
        assert!(output.contains("no longer fits") && output.contains(reason), "{output}");
    }
}

#[test]
#[ignore = "long"]
fn an_accepted_failure_passes_until_something_new_appears() {
    let project = Project::new();
    project.expect(0, &format!("{} --accept ticket-7", project.keep));

    let output = project.expect(0, &format!("{BROKEN} --seeds 12"));
    assert!(output.contains("with accepted failures") && output.contains("ticket-7"), "{output}");
    assert!(!project.read("results/runs/junit.xml").contains("<failure"));
    assert!(project.expect(0, &format!("{FIXED} {CALM}")).contains("no longer fails"));

    let accepted: Json = serde_json::from_slice(&fs::read(project.file()).unwrap()).unwrap();
    project.edit(|kept| kept["accepted"]["rates"]["kv"] = json!({"failed": 0, "runs": 1_000_000}));
    assert!(project.expect(1, &format!("{BROKEN} --seeds 12")).contains("was accepted at 0 of"));

    // The machine that merges has only the shards.
    let elsewhere = folder();
    let shard = project.folder.path().join("results/runs");
    let merged = shakedown(elsewhere.path(), &["merge", shard.to_str().unwrap()]);
    assert_eq!(merged.status.code(), Some(1));
    assert!(text(&merged.stdout).contains("was accepted at 0 of"));

    project.edit(|kept| kept["accepted"]["rates"] = json!({}));
    project.expect(0, &format!("{BROKEN} --seeds 12"));
    assert!(text(&shakedown(elsewhere.path(), &["merge", shard.to_str().unwrap()]).stderr).contains("has no `rates`"));

    // The kept failure passes, as after its fix, so the same anomalies now count as another bug.
    project.edit(|kept| {
        kept.clone_from(&accepted);
        kept["original"].take();
        kept["plan"]["faults"] = json!([]);
        kept["needs"]["faults"] = json!([]);
    });
    project.expect(2, &format!("{BROKEN} --seeds 12 --resume"));
    assert!(project.expect(1, &format!("{BROKEN} --seeds 12")).contains("no longer fails"));

    project.edit(|kept| *kept = accepted);
    project.edit(|kept| kept["accepted"]["anomalies"].as_array_mut().unwrap().truncate(1));
    project.expect(1, &format!("{BROKEN} --seeds 12"));
}

#[test]
#[ignore = "long"]
fn an_earlier_failure_is_gone_only_if_its_plans_pass() {
    let project = Project::new();
    let against = |run: &str, earlier: &str| project.expect(0, &format!("{run} {CALM} --against {earlier}"));

    assert!(against(BROKEN, "results/runs").contains("its plan still fails: raft-kv"));
    assert!(against(FIXED, "results/runs").contains("gone: raft-kv"));

    fs::write(project.folder.path().join("alone.json"), project.read("results/runs/summary.json")).unwrap();
    assert!(against(FIXED, "alone.json").contains("not tried: raft-kv"));
}
