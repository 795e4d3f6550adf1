//! Tests of the verdict on a whole campaign, and of its failures on the overview page and in the reports for CI systems.

use shakedown_results::export::Reports;
use shakedown_results::page::index::{Again, Gaps, Guarantees, render_campaign};
use shakedown_results::{RunRecord, ShrunkRecord, Tally};

use crate::fixtures;

fn title(runs: &[RunRecord], gaps: &Gaps) -> String {
    let page =
        render_campaign(&runs.iter().cloned().collect(), &[], &[], &Again::default(), gaps, &Guarantees::default());
    page.split_once("<title>").unwrap().1.split_once("</title>").unwrap().0.to_owned()
}

#[test]
fn only_a_complete_campaign_passes() {
    let (valid, complete) = ([fixtures::valid().record], Gaps::default());
    assert_eq!(title(&valid, &complete), "Passed: every guarantee held in 1 run");
    assert_eq!(title(&valid, &Gaps { interrupted: Some(9), ..Gaps::default() }), "Interrupted: no failure in 1 run");
    let unreached = Gaps { unreached: vec!["elected".to_owned()], ..Gaps::default() };
    assert_eq!(title(&valid, &unreached), "Undecided: a required coverage point was not reached in 1 run");
    assert_eq!(title(&[valid[0].clone(), fixtures::unknown().record], &complete), "Undecided: 1 of 2 runs");
    let planted = RunRecord { defect: Some("lost-vote".to_owned()), ..valid[0].clone() };
    assert_eq!(title(&[planted], &complete), "Not found: the planted bug lost-vote, in 1 run");
}

#[test]
fn each_system_has_one_folded_row() {
    let run = |(system, mode): (&str, &str)| RunRecord {
        system: system.to_owned(),
        mode: mode.to_owned(),
        ..fixtures::valid().record
    };
    let tally: Tally = [("a", "x"), ("a", "y"), ("b", "x")].map(run).into_iter().collect();
    let page = render_campaign(&tally, &[], &[], &Again::default(), &Gaps::default(), &Guarantees::default());
    let page = Vec::from_iter(page.split_whitespace()).join(" ");
    assert_eq!(page.matches("<details class=\"system\" >").count(), 2);
    assert!(page.contains("<span>2 modes</span> <span>2 runs</span>") && page.contains("<dt>modes</dt> <dd>3</dd>"));
}

#[test]
fn the_harm_of_the_original_run_is_told_only_about_that_run() {
    let mut original = fixtures::panicked().record;
    let seen = fixtures::invalid().record.anomalies.remove(0);
    let shrunk = ShrunkRecord {
        from: original.run.clone(),
        operations: [40, 1],
        faults: [9, 1],
        nodes: [3, 3],
        runs: 100,
        is_minimal: true,
        left_out: Vec::new(),
    };
    let run = format!("{}-shrunk", original.run);
    let directory = Some(format!("/nowhere/{run}.2"));
    let reduced = [RunRecord { run, directory, shrunk: Some(shrunk), ..original.clone() }];
    let other = RunRecord { run: "other".to_owned(), seed: 7, ..original.clone() };
    original.anomalies.push(seen);
    let tally: Tally = [other, original].into_iter().collect();

    let reports = Reports::new(&reduced, "shakedown");
    let junit = reports.junit(&tally);
    let (of_other, of_original) = junit.split_once("<testcase name=\"seed 99\"").unwrap();
    let harm = "Harm in the original run: ";
    let page = "raft-kv-log-kv-99-shrunk.2/report.html";
    assert!(of_other.contains("the same anomaly: seed 99") && of_other.contains(page), "{junit}");
    assert!(!of_other.contains(harm) && of_original.contains(harm) && of_original.contains(page), "{junit}");
    let index = render_campaign(&tally, &reduced, &[], &Again::default(), &Gaps::default(), &Guarantees::default());
    for report in [reports.markdown(&tally), reports.annotations(tally.listed()).concat(), index] {
        assert!(report.contains(harm) && report.contains(page) && !report.contains("/nowhere"), "{report}");
    }
}
