//! The "why" of a failure says only what the trace or an experiment proves.

use serde_json::json;
use shakedown_checkers::history::EventType;
use shakedown_checkers::{History, Value};
use shakedown_results::explain::cause;
use shakedown_results::explain::explanation::{Change, Experiment, Explanation, Original, Timings, Trial};
use shakedown_results::{
    AnomalyRecord, ExplanationRecord, FaultRecord, RunRecord, ShrunkRecord, VerdictWord, terminal,
};

use crate::fixtures::{self, Scripted, fault, line};

fn operation(function: &'static str, from: u64, to: u64, outcome: EventType, value: i64) -> Scripted {
    let value = Value::Int(value);
    let is_read = function == "read";
    Scripted {
        process: 0,
        from,
        to: Some(to),
        outcome,
        function,
        key: Some(Value::Int(4)),
        argument: if is_read { Value::Nil } else { value.clone() },
        result: value,
        error: None,
        node: "n1",
    }
}

/// A run in which a write of 5 is followed by a read of 3.
fn stale_read(faults: Vec<FaultRecord>) -> (RunRecord, History) {
    let scripted = [operation("write", 600, 610, EventType::Ok, 5), operation("read", 700, 705, EventType::Ok, 3)];
    let (history, operations) = fixtures::history(&scripted);
    let anomaly = AnomalyRecord {
        name: "stale-read".to_owned(),
        breaks: "linearizable".to_owned(),
        claimed: true,
        operations,
        sources: Vec::new(),
        sentence: "it read 3".to_owned(),
        why: Vec::new(),
        at: Some(705_000_000),
        explanation: ExplanationRecord::default(),
    };
    let record = fixtures::record();
    (RunRecord { verdict: VerdictWord::Invalid, anomalies: vec![anomaly], applied_faults: faults, ..record }, history)
}

fn power_loss() -> FaultRecord {
    fault(0, "power-loss", "n3", &["n3"], Some((100, 110)), &[("bytes lost", 4)])
}

fn why(faults: Vec<FaultRecord>, results: &[(Change, Trial)]) -> String {
    let experiments = results
        .iter()
        .cloned()
        .map(|(change, result)| Experiment { change, result, fails_retimed: false, ends_harm: false })
        .collect();
    Explanation { experiments, ..Explanation::default() }.why(&stale_read(faults).0).join(". ")
}

#[test]
fn a_leader_is_called_replaced_only_if_that_happened_before_the_read_began() {
    let (record, history) = stale_read(vec![power_loss()]);
    let cause = |replaced_at| {
        let trace = [
            line(100, "n2", "role", json!({"role": "leader", "term": 1})),
            line(replaced_at, "n1", "role", json!({"role": "leader", "term": 2})),
            line(705, "n2", "answered", json!({"operation": 2, "role": "leader", "term": 1})),
        ];
        cause::sentence(&record, &history, &trace).unwrap()
    };
    assert_eq!(
        cause(400),
        "Stale read: it read 3. n2 answered as leader of term 1, although n1 had replaced it at 0.400 s"
    );
    assert_eq!(cause(703), "Stale read: it read 3");
}

#[test]
fn a_write_is_called_lost_only_if_the_final_reads_lack_it() {
    let title = |lost: u64, last_name: &str| {
        let (mut record, history) = stale_read(Vec::new());
        let stale = AnomalyRecord { claimed: false, at: Some(record.phases.healed), ..record.anomalies[0].clone() };
        let loss = AnomalyRecord { breaks: "writes-kept".to_owned(), operations: vec![lost, 99], ..stale.clone() };
        record.anomalies.extend([loss, AnomalyRecord { name: last_name.to_owned(), ..stale }]);
        Explanation::for_run(&record, &history, &[]).unwrap().cause.title
    };
    assert_eq!(title(0, "stale-read"), "Lost write");
    assert_eq!(title(50, "stale-read"), "Stale read");
    assert_eq!(title(0, "divergence"), "Stale read");
}

#[test]
fn a_fault_is_named_only_if_the_failure_goes_away_without_it() {
    let faults = || vec![power_loss(), fault(1, "pause", "n1", &["n1"], Some((300, 800)), &[])];
    let without = |results: [Trial; 2]| {
        why(faults(), &[(Change::Without { fault: 0 }, results[0]), (Change::Without { fault: 1 }, results[1])])
    };
    assert_eq!(why(faults(), &[]), "");
    assert_eq!(why(Vec::new(), &[]), "No fault is needed");
    assert_eq!(without([Trial::Undecided; 2]), "");
    assert_eq!(
        without([Trial::Passed, Trial::Failed]),
        "The run passes without the power loss (n3, 0.100..0.110 s). The run still fails without 1 other fault"
    );
    assert_eq!(
        without([Trial::Passed; 2]),
        "The run passes without the power loss (n3, 0.100..0.110 s), or without the pause (n1, 0.300..0.800 s)"
    );
}

#[test]
fn a_rare_timing_does_not_deny_what_shrinking_has_shown() {
    let explanation = Explanation { timings: Some(Timings { failed: 1, tried: 10 }), ..Explanation::default() };
    for is_minimal in [true, false] {
        let (mut record, _) = stale_read(vec![power_loss()]);
        record.shrunk = Some(ShrunkRecord {
            from: "original".to_owned(),
            operations: [40, 2],
            faults: [49, 1],
            nodes: [3, 3],
            runs: 100,
            is_minimal,
            left_out: Vec::new(),
        });

        let why = explanation.why(&record).join(". ");
        assert_eq!(why.contains("is needed under this timing"), is_minimal, "{why}");
        assert!(why.contains("may only shift") && why.contains("9 of 10 runs"), "{why}");
    }
}

#[test]
fn lost_bytes_are_named_only_if_a_kill_passes() {
    let with_a_kill = |result| {
        let kill = Change::Milder { fault: 0, kind: "kill".to_owned() };
        why(vec![power_loss()], &[(Change::Without { fault: 0 }, Trial::Passed), (kill, result)])
    };
    assert!(with_a_kill(Trial::Passed).contains("4 bytes"));
    for result in [Trial::Failed, Trial::FailedOtherwise, Trial::Undecided] {
        assert!(!with_a_kill(result).contains("bytes"), "{result:?}");
    }
}

#[test]
fn a_reduced_run_reports_the_harm_of_the_original_one() {
    let (original, _) = stale_read(Vec::new());
    let mut reduced = original.clone();
    reduced.anomalies[0].operations.clear();
    reduced.fingerprint = vec!["linearizable".to_owned()];
    let explanation = Explanation { original: Some(Original::new(&original)), ..Explanation::default() };
    let text = terminal::failure(&reduced, None, Some(&explanation), terminal::Depth::Moments, "shakedown");
    assert!(text.contains("Harm: in the original run, it read 3") && !text.contains("held"), "{text}");
}

#[test]
fn faults_that_had_ended_are_not_denied() {
    let (mut record, _) = stale_read(vec![power_loss()]);
    record.anomalies[0].at = Some(5_000_000_000);
    assert!(
        terminal::finding(&record, None, None, shakedown_results::terminal::Depth::Moments, "shakedown")
            .contains("1 fault had ended before")
    );
    assert!(
        terminal::failure(&record, None, None, shakedown_results::terminal::Depth::Moments, "shakedown")
            .contains(" 1 fault\n")
    );
}
