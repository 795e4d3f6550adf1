use std::time::Duration;

use shakedown_simulator::plan::StatementName;

use super::*;
use crate::probes::choice::tests::exchange;
use crate::probes::state::tests::state;

/// The states of two reads: a list, and the object that the write makes.
type Bodies<'a> = &'a [&'a str];

fn observed(before: Bodies<'_>, after: Bodies<'_>, statuses: &[u16]) -> Observed {
    let answers = [Side::A, Side::B].into_iter().zip(statuses.iter().copied().map(Some)).collect();
    Observed { before: state(before), after: state(after), answers, ..Observed::default() }
}

fn judge(method: &str, act: Act, control: &Observed, experiment: &Observed) -> String {
    judge_by(method, act, &[control], experiment)
}

fn judge_by(method: &str, act: Act, controls: &[&Observed], experiment: &Observed) -> String {
    let lines = [&format!("{method} /orders"), "GET /orders", "GET /orders/7"];
    let suite = Suite { exchanges: lines.map(|line| exchange(line, r#"{"id": 7}"#, &[])).into(), ..Suite::default() };
    let step = Step {
        request: 0,
        other: 0,
        act,
        reads: vec![1, 2],
        skipped_readers: Vec::new(),
        wait: Duration::ZERO,
        rereads: false,
    };

    match (Case { suite: &suite, step: &step, experiment, controls, masks: &Masks::default() }).judge() {
        Verdict::Holds => "holds".to_owned(),
        Verdict::Unjudged(_) => "unjudged".to_owned(),
        Verdict::Remark(_) => "remark".to_owned(),
        Verdict::Fails { anomaly, .. } => anomaly.to_owned(),
    }
}

#[test]
fn a_stop_must_keep_what_the_write_has_changed() {
    let before = &[r#"{"n": 0, "hits": 1}"#];
    let control = observed(before, &[r#"{"n": 1, "hits": 1}"#], &[200]);

    for (found, verdict) in [
        (r#"{"n": 1, "hits": 0}"#, "holds"),
        (r#"{"n": 0, "hits": 1}"#, "lost write"),
        ("404", "lost write"),
        ("500", "failing read"),
        ("401", "unjudged"),
        ("403", "unjudged"),
    ] {
        assert_eq!(
            judge("POST", Act::Stop(vec![0]), &control, &observed(before, &[found], &[200])),
            verdict,
            "{found}"
        );
    }

    let expired = observed(before, &["401"], &[200]);
    assert_eq!(judge("POST", Act::Stop(vec![0]), &expired, &expired), "unjudged");

    let unseen = observed(before, before, &[200]);
    assert_eq!(judge("POST", Act::Stop(vec![0]), &unseen, &unseen), "unjudged");
}

#[test]
fn a_recovery_may_repeat_a_job_but_not_its_effect() {
    let before = &[r#"{"stock": 5, "events": []}"#];
    let control = observed(before, &[r#"{"stock": 4, "events": ["sold"], "invoice": 2}"#], &[202]);
    let unwritten = observed(before, before, &[]);

    for (found, verdict) in [
        (r#"{"stock": 4, "events": ["sold", "sold"], "invoice": 34}"#, "remark"),
        (r#"{"stock": 3, "events": ["sold"], "invoice": 2}"#, "altered write"),
        (r#"{"stock": 4, "events": [], "invoice": 2}"#, "lost write"),
        (r#"{"stock": 4, "events": ["sold"], "invoice": null}"#, "lost write"),
    ] {
        let experiment = observed(before, &[found], &[202]);
        assert_eq!(judge_by("POST", Act::Stop(vec![0]), &[&control, &unwritten], &experiment), verdict, "{found}");
    }
}

#[test]
fn a_cut_must_leave_the_state_before_or_after() {
    let cut = Act::Cut(StatementName { node: "app".to_owned(), statement: "SET".to_owned(), nth: 2 });
    let before = &[r#"{"stock": 5, "orders": []}"#, "404"];
    let control = observed(before, &[r#"{"stock": 4, "orders": ["paid"]}"#, "paid"], &[200]);

    let midway = r#"{"stock": 4, "orders": ["reserved"]}"#;
    let peek = Observed { between: Some(state(&[midway, "404"])), ..control.clone() };

    for (found, verdict) in [
        (before[0], "holds"),
        (r#"{"stock": 4, "orders": ["paid"]}"#, "holds"),
        (midway, "torn write"),
        (r#"{"stock": 5, "orders": ["voided"]}"#, "remark"),
        (r#"{"stock": 5, "orders": ["paid"]}"#, "remark"),
        ("500", "failing read"),
    ] {
        let experiment = observed(before, &[found, "404"], &[]);
        assert_eq!(judge_by("POST", cut.clone(), &[&control, &peek], &experiment), verdict, "{found}");
    }

    // A server with one thread answers a peek only after the write.
    let blocked = Observed { between: Some(control.after.clone()), ..control.clone() };
    let mixed = observed(before, &[r#"{"stock": 4, "orders": []}"#, "404"], &[]);
    assert_eq!(judge_by("POST", cut, &[&control, &blocked], &mixed), "torn write");
}

#[test]
fn a_log_may_be_out_of_step_but_excuses_no_data() {
    let cut = Act::Cut(StatementName { node: "app".to_owned(), statement: "SET".to_owned(), nth: 2 });
    let before = &[r#"{"stock": 5, "orders": [], "audit": []}"#];
    let control = observed(before, &[r#"{"stock": 4, "orders": [1], "audit": ["buy"]}"#], &[200]);
    let midway = state(&[r#"{"stock": 5, "orders": [1], "audit": ["buy"]}"#]);
    let peek = Observed { between: Some(midway), ..control.clone() };

    let only_logged = observed(before, &[r#"{"stock": 5, "orders": [], "audit": ["buy"]}"#], &[]);
    assert_eq!(judge("POST", cut.clone(), &control, &only_logged), "remark");

    for audit in [r#"["buy"]"#, r#"["buy", "started"]"#] {
        let torn = observed(before, &[&format!(r#"{{"stock": 5, "orders": [1], "audit": {audit}}}"#)], &[]);
        assert_eq!(judge_by("POST", cut.clone(), &[&control, &peek], &torn), "torn write", "{audit}");
    }
}

#[test]
fn an_overlap_must_look_like_a_serial_order() {
    let overlap = Act::Overlap { before: None, hold: Duration::ZERO };
    let serial = |after, statuses| Observed { between: Some(state(&["1"])), ..observed(&["0"], &[after], statuses) };
    let [adds, refuses] = [serial("2", &[200, 200]), serial("1", &[200, 400])];

    for (method, control, found, statuses, verdict) in [
        ("POST", &adds, "2", [200, 200], "holds"),
        ("POST", &adds, "1", [200, 200], "racing writes"),
        ("POST", &adds, "1", [500, 200], "remark"),
        ("POST", &adds, "0", [500, 200], "racing writes"),
        ("POST", &refuses, "1", [400, 200], "holds"),
        ("POST", &refuses, "1", [200, 200], "racing writes"),
        ("PUT", &refuses, "1", [200, 200], "remark"),
        ("DELETE", &refuses, "1", [200, 200], "remark"),
    ] {
        let experiment = Observed { effects: 2, ..observed(&["0"], &[found], &statuses) };
        assert_eq!(judge(method, overlap.clone(), control, &experiment), verdict, "{method} {found} {statuses:?}");
    }
}
