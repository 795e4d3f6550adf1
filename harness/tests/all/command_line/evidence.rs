//! Tests of the lines and figures that say what a pass is worth.

use std::path::Path;

use serde_json::Value as Json;
use shakedown_results::comparison::{MeasuredMode, Report, Study};
use shakedown_results::record::evidence::Evidence;
use shakedown_results::{RunRecord, Tally};

use super::{folder, shakedown, text};

const RUN: &str = "run raft-kv/log --workload kv --faults kill --clients 3 --operations 120 --time 3s";

fn passing(folder: &Path, command: &str) -> String {
    let output = shakedown(folder, &command.split(' ').collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(0), "{command}: {}", text(&output.stderr));
    text(&output.stdout).to_owned()
}

fn record(folder: &Path, command: &str) -> RunRecord {
    serde_json::from_str(passing(folder, &format!("{command} --format json")).lines().next().unwrap()).unwrap()
}

#[test]
fn a_run_its_replay_and_its_page_say_the_same() {
    let folder = folder();
    let run = format!("{RUN} --seed 1");
    let record = record(folder.path(), &run);
    let evidence = record.evidence.as_ref().unwrap();
    let lines = evidence.lines().join("\n");

    assert!(lines.contains("took effect: kill"), "{lines}");
    assert!(passing(folder.path(), &run).contains(&lines));
    assert!(passing(folder.path(), &format!("replay {}", record.run)).contains(&lines));

    let page = folder.path().join(record.directory.unwrap()).join("report.html");
    let page = std::fs::read_to_string(page).unwrap();
    let operations = format!("{} operations", evidence.operations_run);
    assert!(page.contains(&format!("<b>Ran:</b> {operations} ({} ok)", evidence.operations_ok)));
    assert!(page.split_once("<dt>size</dt>").unwrap().1.lines().next().unwrap().contains(&format!(">{operations}")));
}

#[test]
fn merged_shards_have_the_evidence_of_the_whole_campaign() {
    let folder = folder();
    let evidence = |command: &str| {
        let lines = passing(folder.path(), &format!("{command} --format json"));
        serde_json::from_str::<Json>(lines.lines().last().unwrap()).unwrap()["worth"].take()
    };

    let whole = evidence(&format!("{RUN} --seeds 4 --keep none"));
    assert!(whole["failovers"].as_u64() > Some(0) && whole["writes_read_back"].as_u64() > Some(0), "{whole}");

    evidence(&format!("{RUN} --seeds 4 --shard 1/2 --out a"));
    evidence(&format!("{RUN} --seeds 4 --shard 2/2 --out b"));
    assert_eq!(evidence("merge a b"), whole);
}

#[test]
fn only_planned_operations_count_and_earlier_records_have_no_evidence() {
    let new = record(folder().path(), "run two-phase-commit --workload bank --faults none --operations 2 --seed 1");
    let evidence = new.evidence.as_ref().unwrap();
    assert_eq!([evidence.operations_run, evidence.operations_planned], [20, 20]);
    assert_eq!(evidence.writes_read_back, None);

    let mut old = new.clone();
    old.evidence = None;
    assert_eq!(Tally::from_iter([new, old]).evidence(), None);
}

#[test]
fn a_leader_that_outlasts_its_faults_is_named() {
    let mut evidence = Evidence { runs: 1, faults_planned: 2, ..Evidence::default() };
    evidence.faults_effective = [("pause".to_owned(), 1), ("loss".to_owned(), 0)].into();
    assert_eq!(evidence.lines()[1], "Faults  1 of 2 took effect: pause; never: loss");
    assert_eq!(evidence.lines().len(), 2, "what can't be counted has no line");

    evidence.writes_read_back = Some(0);
    assert_eq!(evidence.lines()[2], "Effects no write is known to have been read back after a fault");
    evidence.writes_read_back = None;

    evidence.failovers = Some(0);
    evidence.faults_at_leader = 1;
    assert!(evidence.lines()[2].contains("no other node took over, although faults hit the leader"));
}

#[test]
fn a_comparison_with_an_undecided_run_keeps_no_promise() {
    let mut mode = MeasuredMode::default();
    mode.record.runs = 3;
    mode.record.undecided = 1;
    let study = Study { modes: vec![mode], ..Study::default() };
    let study = Report::new(&study, vec![Vec::new()]);

    for text in [study.summary(), study.text()] {
        assert!(text.contains("1 run undecided") && !text.contains("every guarantee held"), "{text}");
    }
    assert!(study.page().contains("is undecided in 1 of 3 runs"));
}
