//! Tests of the summaries of a campaign that is too long to list all its runs.

use shakedown_results::page::index::{Again, render_campaign};
use shakedown_results::record::saturation::Saturation;
use shakedown_results::record::tally::LISTED;
use shakedown_results::{AnomalyRecord, RunRecord, Tally, VerdictWord, export, terminal};

use crate::fixtures;

const LATE: u64 = 1_000;

/// The first runs hold. Of the late ones, every fourth fails, and one reaches a new state.
fn long_campaign() -> Vec<RunRecord> {
    let invalid = RunRecord { directory: None, ..fixtures::invalid().record };
    let valid = RunRecord { verdict: VerdictWord::Valid, anomalies: Vec::new(), ..invalid.clone() };
    let run = |seed: u64| {
        let late = seed.checked_sub(LISTED as u64);
        let like = if late.is_some_and(|late| late % 4 == 0) { &invalid } else { &valid };
        let reach = [("rare".to_owned(), if late == Some(501) { 3 } else { 0 })].into();
        RunRecord { seed, run: format!("run-{seed}"), reach, ..like.clone() }
    };
    (0..LISTED as u64 + LATE).map(run).collect()
}

#[test]
fn late_runs_are_counted_and_only_the_first_failures_are_listed() {
    let runs = long_campaign();
    let tally: Tally = runs.iter().cloned().collect();
    let late: Vec<u64> = tally.listed()[LISTED..].iter().map(|run| run.seed - LISTED as u64).collect();
    assert_eq!(late, (0..40).step_by(4).collect::<Vec<u64>>());
    assert_eq!((tally.with_verdict(VerdictWord::Valid), tally.with_verdict(VerdictWord::Invalid)), (5_750, 250));
    assert_eq!(tally.totals().faults, 6_000 * runs[0].faults);
    assert_eq!((tally.reach()["rare"].runs, tally.reach()["rare"].times), (1, 3));
    let saturation = Saturation { states: 2, new_in_last_tenth: 1, chance_of_another: 1.0 / 6_000.0 };
    assert_eq!(tally.saturation(), Some(saturation));
}

#[test]
fn a_late_run_with_a_page_is_listed() {
    let mut runs = long_campaign();
    runs.last_mut().unwrap().directory = Some("kept".to_owned());
    let tally: Tally = runs.into_iter().collect();
    assert_eq!(tally.listed().last().unwrap().directory.as_deref(), Some("kept"));
}

#[test]
fn a_late_run_of_a_new_kind_is_listed() {
    let runs = long_campaign();
    let (valid, invalid) = (&runs[0], &runs[LISTED]);
    let renamed = |claimed| {
        invalid.anomalies.iter().map(|one| AnomalyRecord { name: "new".into(), claimed, ..one.clone() }).collect()
    };
    let new_kinds = [
        RunRecord { mode: "other".to_owned(), ..valid.clone() },
        RunRecord { verdict: VerdictWord::Unknown, ..valid.clone() },
        RunRecord { anomalies: renamed(false), ..valid.clone() },
        RunRecord { anomalies: renamed(true), ..invalid.clone() },
    ];
    let mut tally: Tally = runs.iter().cloned().collect();
    for run in new_kinds {
        let before = tally.listed().len();
        tally.add(run);
        assert_eq!(tally.listed().len(), before + 1);
    }
}

#[test]
fn summaries_include_the_runs_that_are_not_listed() {
    let tally: Tally = long_campaign().into_iter().collect();
    let page = render_campaign(&tally, &[], &[], &Again::default(), &Default::default(), &Default::default());
    assert!(page.contains("Failed: 250 of 6,000 runs") && page.contains("leaves out 990 later runs"));
    let markdown = export::Reports::default().markdown(&tally);
    assert!(markdown.contains("6000 runs, 250 failed") && markdown.contains("\n| 250 | "), "{markdown}");
    let junit = export::Reports::default().junit(&tally);
    assert!(junit.contains("750 later runs like seed 0") && junit.contains("240 later runs like seed 5000"));
    let table = terminal::table(&tally);
    let cells: Vec<&str> = table.split_whitespace().collect();
    assert!(cells.windows(4).any(|cells| cells == ["6000", "5750", "250", "0"]) && cells.contains(&"1/1"), "{table}");
}
