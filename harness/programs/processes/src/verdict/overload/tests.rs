use std::ops::Range;

use shakedown_checkers::history::HistoryBuilder;
use shakedown_checkers::{Claim, Level};
use shakedown_simulator::run::judge::judge_by;
use shakedown_simulator::run::runner::Finding;
use shakedown_simulator::search::Scenario;
use shakedown_system::{ModeInfo, Properties, SystemInfo};
use shakedown_workloads::Set;

use super::*;

const SECOND: u64 = 1_000_000_000;
const NODE: Worker = Worker::Process(7);

/// A worker that has work, and that runs, for some tenths of each second.
fn load(seconds: Range<u64>, worker: Worker, busy: u64, running: u64) -> Load {
    let samples = (10 * seconds.start..10 * seconds.end).map(|nth| Sample {
        period: nth * SECOND / 10..(nth + 1) * SECOND / 10,
        late_ns: 0,
        demands: vec![Demand { worker, is_runnable: nth % 10 < busy, ran_ns: running * SECOND / 100 }],
    });
    Load { samples: samples.collect(), startup_ns: 0, assumed: None }
}

#[test]
fn a_machine_is_overloaded_only_if_work_waits_for_it() {
    let overload = |worker, busy, running| load(0..5, worker, busy, running).during(0..5 * SECOND);

    assert_eq!(overload(NODE, 10, 3), Some(Overload::Starved { percent: 70 }));
    assert_eq!(overload(NODE, 5, 1), None, "it keeps up beside a compiler");
    assert_eq!(overload(NODE, 10, 9), None, "it is slow on a core of its own");
    assert_eq!(overload(Worker::Driver, 10, 9), Some(Overload::DriverBusy { percent: 90 }));
}

#[test]
fn a_suspended_machine_is_overloaded_for_that_time() {
    let sample = Sample { period: 10 * SECOND..15 * SECOND, late_ns: 4 * SECOND, demands: Vec::new() };
    let load = Load { samples: vec![sample], startup_ns: 10 * SECOND, assumed: None };

    assert_eq!(load.during(0..5 * SECOND), Some(Overload::Stalled { percent: 80 }));
    assert_eq!(load.during(5 * SECOND..10 * SECOND), None);
}

/// The verdicts of a run that ends from 5 to 10 s, and of its claims `linearizable` and `eventual`.
fn verdicts(broken: &[Level], load: &Load) -> [VerdictWord; 3] {
    let claims = [Level::Linearizable, Level::Eventual].map(Claim::Level);
    let mode = ModeInfo::new(Properties::default(), "only", "", &claims);
    let system =
        SystemInfo { name: "store".to_owned(), summary: String::new(), modes: vec![mode], defects: Vec::new() };
    let plan = Scenario::new("store", "only").plan(&Set, 0, &system);

    let phases = Phases { healed: 5 * SECOND, ended: 10 * SECOND, ..Phases::default() };
    let mut execution = Execution::new(HistoryBuilder::new().finish(), Vec::new(), phases);
    for level in broken {
        let claim = Some(Claim::Level(*level));
        execution.findings.push(Finding { name: "stale-read", claim, sentence: String::new(), at: phases.ended });
    }

    let mut record = judge_by(&plan, plan.content_hash(), &system.modes[0], &[], &execution);
    withdraw_missed_deadlines(&mut record, &execution, load);
    [record.verdict, record.claims[0].verdict, record.claims[1].verdict]
}

#[test]
fn an_overload_excuses_only_the_deadlines_that_it_met() {
    use VerdictWord::{Invalid, Unknown};
    let early = load(0..5, NODE, 10, 2);
    let late = load(5..10, NODE, 10, 2);

    assert_eq!(verdicts(&[Level::Eventual], &late), [Unknown; 3]);
    assert_eq!(verdicts(&[Level::Eventual], &early), [Invalid, Unknown, Invalid]);
    assert_eq!(verdicts(&[Level::Eventual, Level::Linearizable], &late), [Invalid, Invalid, Unknown]);
}

#[test]
fn an_assumed_load_decides_only_about_missed_deadlines() {
    use VerdictWord::{Invalid, Unknown};
    let idle = Load { assumed: Some(AssumedLoad::Idle), ..load(0..10, NODE, 10, 2) };
    let overloaded = Load { assumed: Some(AssumedLoad::Overloaded), ..Load::default() };

    assert_eq!(verdicts(&[Level::Eventual], &idle)[0], Invalid);
    assert_eq!(verdicts(&[Level::Eventual], &overloaded)[0], Unknown);
    assert_eq!(verdicts(&[Level::Linearizable], &overloaded)[0], Invalid);
    assert!(idle.during(0..5 * SECOND).is_some(), "the doubts about a pass use the samples");
}

#[test]
fn a_wrong_answer_has_no_deadline() {
    assert_eq!(Deadline::new("echo", "missing-echo"), Some(Deadline::Request));
    assert_eq!(Deadline::new("echo", "wrong-echo"), None);
    assert_eq!(Deadline::new("delivery", "unexpected-element"), None);
}

#[test]
fn few_operations_are_no_pass_unless_faults_explain_them() {
    let few = Throughput { planned: 20_000, ran: 264, calm_share: 1.0, median_latency_ms: 150, has_regions: false };
    let overload = Some(Overload::Starved { percent: 80 });

    assert!(few.shortfall(None).unwrap().starts_with("only 264 of 20000 planned operations ran"));
    assert!(few.shortfall(overload).unwrap().starts_with("the machine was overloaded"));
    assert_eq!(Throughput { calm_share: 0.1, ..few }.shortfall(None), None);
    assert_eq!(Throughput { ran: 15_000, ..few }.shortfall(overload), None);
}

#[test]
fn overlapping_disturbances_count_once() {
    assert_eq!(shortfall::uncovered(vec![3..4, 1..5, 8..u64::MAX, 12..13], 10), 4);
}
