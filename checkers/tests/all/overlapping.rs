//! Compares the checker with a plain search on registers whose operations overlap heavily: 18 to 60 operations of 6 to
//! 10 processes.
//!
//! The special rules of the checker matter only beyond the reach of brute force. Absorbed writes, values that cannot
//! return, and equal values of different origin need more than a dozen operations to fail. `SHAKEDOWN_HISTORIES` sets
//! the number of histories per test. A failure prints the seed and the history.

use crate::definition;
use crate::registers;

use definition::{Op, history};
use registers::{Chance, Judgement, Mixture, judge, simulate, spoil};
use shakedown_checkers::{Anomaly, Budget, ModelName, Verdict, linearizability};

/// Maximum number of simultaneous configurations in the plain search.
const MAX_STEPS: usize = 100_000;

fn histories() -> u64 {
    crate::effort::histories(1_500)
}

fn check(ops: &[Op]) -> Verdict {
    let history = history(ModelName::CasRegister, ops, false);
    linearizability::check(&history, ModelName::CasRegister, None, Budget::default()).expect("the generator fits")
}

/// Number of histories by result.
#[derive(Default, Debug)]
struct Counts {
    valid: u64,
    invalid: u64,
    /// Invalid histories whose `impossible_by` is not the earliest possible completion.
    late: u64,
    /// Histories with too many configurations for the plain search.
    skipped: u64,
    /// Proofs in which every operation was shown to be necessary.
    proofs: u64,
}

fn agrees_with_the_plain_search(mixtures: &[Mixture]) {
    let mut counts = Counts::default();
    for seed in 0..histories() {
        let mixture = mixtures[seed as usize % mixtures.len()];
        let mut chance = Chance::new(seed);
        let operations = chance.of_range(mixture.operations / 2..mixture.operations + 1);
        let skewed = chance.percent(50);
        let mut ops = simulate(Mixture { operations, skewed, ..mixture }, &mut chance);
        if chance.percent(80) {
            let changes = 1 + chance.below(12);
            spoil(&mut ops, changes, &mut chance);
        }
        let verdict = check(&ops);
        let told = || format!("seed {seed} of {mixture:?}: {verdict:?}\n{}", drawn(&ops));
        match judge(&ops, |_| true, MAX_STEPS) {
            Judgement::TooMany => counts.skipped += 1,
            Judgement::Legal => {
                counts.valid += 1;
                assert_eq!(verdict.word(), "valid", "{}", told());
            }
            Judgement::ImpossibleBy(position) => {
                counts.invalid += 1;
                assert_eq!(verdict.word(), "invalid", "{}", told());
                let anomaly = &verdict.anomalies()[0];
                assert!(anomaly.impossible_by.is_none_or(|by| by >= position), "by {position}: {}", told());
                counts.late += u64::from(anomaly.impossible_by.is_some_and(|by| by > position));
                if counts.invalid.is_multiple_of(4) {
                    counts.proofs += u64::from(proves(&ops, anomaly, told));
                }
            }
        }
    }
    eprintln!("{mixtures:?}: {counts:?}");
    let share = 100 * counts.invalid / (counts.valid + counts.invalid);
    assert!((15..=85).contains(&share), "{share} % are invalid");
    assert!(counts.skipped < histories() / 10, "{counts:?}");
}

/// Returns true if the proof could be examined. Checks that it proves the violation and contains only necessary
/// operations.
fn proves(ops: &[Op], anomaly: &Anomaly, told: impl Fn() -> String) -> bool {
    let in_proof = |at: usize| anomaly.proof.iter().any(|id| id.row() == at);
    match judge(ops, in_proof, MAX_STEPS) {
        Judgement::TooMany => return false,
        Judgement::Legal => panic!("it does not prove it: {}", told()),
        Judgement::ImpossibleBy(_) => {}
    }
    anomaly.proof.iter().all(|spared| match judge(ops, |at| in_proof(at) && at != spared.row(), MAX_STEPS) {
        Judgement::TooMany => false,
        Judgement::Legal => true,
        Judgement::ImpossibleBy(_) => panic!("{spared:?} is not needed: {}", told()),
    })
}

/// Formats a history for people, one operation per line.
fn drawn(ops: &[Op]) -> String {
    let line = |(at, op): (usize, &Op)| {
        let Op { process, function, argument, answer, outcome, invoked, completed, .. } = op;
        format!("#{at} p{process} {function} {argument:?} → {answer:?} {outcome:?} [{invoked}, {completed}]\n")
    };
    ops.iter().enumerate().map(line).collect()
}

const BASE: Mixture = Mixture { operations: 60, fail: 3, ..Mixture::new(60, 8) };

#[test]
fn distinct_values() {
    agrees_with_the_plain_search(&[
        Mixture { processes: 10, writes: 40, ..BASE },
        Mixture { processes: 8, writes: 30, cas: 30, ..BASE },
        Mixture { processes: 6, writes: 30, cas: 20, info: 10, operations: 56, ..BASE },
        Mixture { processes: 6, writes: 40, cas: 20, info: 30, operations: 44, ..BASE },
        Mixture { processes: 6, writes: 15, cas: 55, info: 20, operations: 44, ..BASE },
    ]);
}

#[test]
fn few_values() {
    agrees_with_the_plain_search(&[
        Mixture { values: Some(2), processes: 9, writes: 40, ..BASE },
        Mixture { values: Some(3), processes: 10, writes: 30, ..BASE },
        Mixture { values: Some(4), processes: 8, writes: 60, ..BASE },
        Mixture { values: Some(6), processes: 10, writes: 50, ..BASE },
        Mixture { values: Some(12), processes: 8, writes: 50, ..BASE },
    ]);
}

#[test]
fn few_values_with_cas() {
    agrees_with_the_plain_search(&[
        Mixture { values: Some(2), processes: 8, writes: 30, cas: 30, ..BASE },
        Mixture { values: Some(3), processes: 8, writes: 30, cas: 30, ..BASE },
        Mixture { values: Some(4), processes: 10, writes: 20, cas: 50, ..BASE },
        Mixture { values: Some(5), processes: 8, writes: 10, cas: 60, ..BASE },
        Mixture { values: Some(20), processes: 8, writes: 30, cas: 30, ..BASE },
    ]);
}

#[test]
fn few_values_with_unknown_outcomes() {
    agrees_with_the_plain_search(&[
        Mixture { values: Some(2), processes: 6, writes: 40, info: 20, operations: 50, ..BASE },
        Mixture { values: Some(3), processes: 7, writes: 30, info: 30, operations: 50, ..BASE },
        Mixture { values: Some(4), processes: 6, writes: 50, info: 10, operations: 56, ..BASE },
        Mixture { values: Some(6), processes: 6, writes: 40, info: 40, operations: 44, ..BASE },
    ]);
}

#[test]
fn few_values_with_cas_and_unknown_outcomes() {
    agrees_with_the_plain_search(&[
        Mixture { values: Some(2), processes: 6, writes: 30, cas: 20, info: 15, operations: 48, ..BASE },
        Mixture { values: Some(3), processes: 6, writes: 30, cas: 30, info: 20, operations: 44, ..BASE },
        Mixture { values: Some(4), processes: 6, writes: 10, cas: 60, info: 20, operations: 44, ..BASE },
        Mixture { values: Some(5), processes: 6, writes: 20, cas: 40, info: 40, operations: 36, ..BASE },
        Mixture { values: Some(15), processes: 6, writes: 30, cas: 30, info: 25, operations: 44, ..BASE },
    ]);
}
