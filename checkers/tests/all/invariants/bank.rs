//! Compares the bank invariant with its definition.

use std::collections::BTreeSet;

use shakedown_checkers::invariants::{self, Invariant, Options};
use shakedown_checkers::{Outcome, Value};

use super::definition::{agrees_with_the_definition, collect};
use super::histories::{Chance, Op, histories, history, int, intervals, list, number, sequence};
use super::sound::in_order;

/// Fills in the operations of a small history.
pub fn fill(chance: &mut Chance, ops: &mut [Op]) {
    for op in ops {
        op.function = if chance.one_in(3) { "transfer" } else { "read" };
        let first = chance.below(4) as i64 * 5 - 3 * i64::from(chance.one_in(9));
        let second = 10 - first + i64::from(chance.one_in(9));
        let mut balances = vec![(number(0), Value::Int(first)), (number(1), Value::Int(second))];
        match chance.below(20) {
            0 => balances[1].1 = Value::Nil,
            1 => drop(balances.pop()),
            2 => balances.push((number(2), number(0))),
            // As in systems that drop empty accounts.
            3..=5 => balances.retain(|(_, balance)| *balance != number(0)),
            _ => {}
        }
        if op.function == "read" {
            op.result = Value::Map(balances.into_boxed_slice());
        }
    }
}

#[test]
fn bank_matches_its_definition() {
    let accounts = Some(vec![number(0), number(1)]);
    let options = [
        Options::default(),
        Options { total: Some(10), ..Options::default() },
        Options { negative_balances: true, accounts, ..Options::default() },
    ];
    agrees_with_the_definition(Invariant::Bank, &options, fill, |ops, options| {
        let reads: Vec<Vec<(Value, Option<i64>)>> = ops
            .iter()
            .filter(|op| op.is("read"))
            .map(|op| match &op.result {
                Value::Map(entries) => entries.iter().map(|(name, value)| (name.clone(), int(value))).collect(),
                _ => Vec::new(),
            })
            .collect();
        let whole = reads.iter().filter(|read| read.iter().all(|(_, balance)| balance.is_some()));
        let totals: Vec<i64> = whole.map(|read| read.iter().filter_map(|(_, balance)| *balance).sum()).collect();
        let names = |read: &Vec<(Value, Option<i64>)>| read.iter().map(|(name, _)| name.clone()).collect::<Vec<_>>();
        let sets: Vec<Vec<Value>> = reads.iter().map(names).collect();
        // The most common set of accounts, and the first one among equals: `max_by_key` returns the last maximum.
        let usual = sets.iter().rev().max_by_key(|set| sets.iter().filter(|other| other == set).count());
        let stay = options.accounts.is_some() || reads.iter().flatten().any(|(_, balance)| *balance == Some(0));
        let expected = options.accounts.as_ref().or(usual);
        collect([
            ("nil-balance", reads.iter().flatten().any(|(_, balance)| balance.is_none())),
            (
                "negative-value",
                !options.negative_balances && reads.iter().flatten().any(|(_, b)| b.is_some_and(|b| b < 0)),
            ),
            ("wrong-total", totals.iter().any(|total| *total != options.total.unwrap_or(totals[0]))),
            ("different-accounts", stay && sets.iter().any(|set| Some(set) != expected)),
        ])
    });
}

fn told(reads: &[&[(usize, i64)]], options: &Options) -> Vec<(&'static str, String)> {
    let read = |balances: &&[(usize, i64)]| {
        let balances = balances.iter().map(|(account, balance)| (number(*account), Value::Int(*balance)));
        ("read", Value::Nil, Value::Map(balances.collect()))
    };
    let history = sequence(&reads.iter().map(read).collect::<Vec<_>>());
    let verdict = invariants::check(&history, Invariant::Bank, options).expect("it is a bank");
    verdict.anomalies().iter().map(|anomaly| (anomaly.name, anomaly.sentence.clone())).collect()
}

#[test]
fn wrong_totals_are_explained() {
    let reads: [&[_]; 4] = [&[(0, 5), (1, 5)], &[(0, 4), (1, 5)], &[(0, 5), (1, 5)], &[(0, 15), (1, 5)]];
    let (name, sentence) = &told(&reads, &Options::default())[0];
    assert_eq!(*name, "wrong-total");
    let expected = "client 1 read the accounts at tick 30, and they held 9 together, 1 less than client 0 found at tick 10; the same \
                    is true of 1 more read; the largest difference is that of client 3 at tick 70: 20 together, 10 more";
    assert_eq!(sentence, expected);
    let given = &told(&reads[..2], &Options { total: Some(9), ..Options::default() })[0].1;
    assert!(given.ends_with("they held 10 together, 1 more than the expected 9"), "{given}");
}

#[test]
fn large_balances_do_not_overflow() {
    let reads: [&[_]; 2] = [&[(0, i64::MAX), (1, i64::MAX)], &[(0, i64::MAX), (1, i64::MAX - 1)]];
    assert_eq!(told(&reads, &Options::default())[0].0, "wrong-total");
    assert_eq!(told(&reads[..1], &Options::default()), []);
    let sums: [&[_]; 2] = [&[(0, i64::MIN), (1, -1)], &[(0, i64::MAX), (1, 0)]];
    let options = Options { negative_balances: true, ..Options::default() };
    assert_eq!(told(&sums, &options)[0].0, "wrong-total", "the sum of the first does not wrap round to the second");
}

#[test]
fn empty_accounts_may_be_missing_if_none_is_ever_shown() {
    let reads: [&[_]; 3] = [&[(0, 5), (1, 5)], &[(0, 10)], &[(0, 4), (1, 6)]];
    assert_eq!(told(&reads, &Options::default()), []);
    let empty: [&[_]; 4] = [reads[0], reads[1], reads[2], &[(0, 0), (1, 10)]];
    let (name, sentence) = &told(&empty, &Options::default())[0];
    assert_eq!(*name, "different-accounts");
    assert!(sentence.contains("account 1 was missing, where client 3 found it"), "{sentence}");
    let given = Options { accounts: Some(vec![number(0), number(1)]), ..Options::default() };
    assert_eq!(told(&reads, &given)[0].0, "different-accounts");
}

/// A transfer between two of three accounts.
fn transfer(from: usize, to: usize, amount: usize) -> Value {
    let part = |name: &str, value| (Value::text(name), number(value));
    Value::Map([part("amount", amount), part("from", from), part("to", to)].into())
}

fn moved(held: [i64; 3], op: &Op) -> [i64; 3] {
    let Value::Map(parts) = &op.argument else { return held };
    let [amount, from, to] = [0, 1, 2].map(|at| int(&parts[at].1).unwrap_or(0));
    let mut held = held;
    held[from as usize] -= amount;
    held[to as usize] += amount;
    held
}

/// Returns true if the remaining operations have an order that starts with these balances; `None` if the balances are
/// unknown.
fn have_an_order(ops: &[Op], left: &BTreeSet<usize>, held: Option<[i64; 3]>) -> bool {
    if left.iter().all(|at| ops[*at].outcome == Outcome::Info) {
        return true;
    }
    let is_next =
        |at: usize| left.iter().all(|other| !ops[*other].happened() || ops[*other].completed > ops[at].invoked);
    left.iter().copied().filter(|at| is_next(*at)).any(|at| {
        let rest: BTreeSet<usize> = left.iter().copied().filter(|other| *other != at).collect();
        let op = &ops[at];
        if op.function == "transfer" {
            return have_an_order(ops, &rest, held.map(|held| moved(held, op)));
        }
        let shown = super::histories::items(&op.result);
        let shown = [0, 1, 2].map(|at| int(&shown[at]).unwrap_or(0));
        held.is_none_or(|held| held == shown) && have_an_order(ops, &rest, Some(shown))
    })
}

/// There is a transfer of unknown outcome for each difference of two reads, but only the last read needs one.
#[test]
fn linearizable_bank_is_decided_despite_many_unknown_transfers() {
    let op = |process, invoked, completed, function, argument: Value, result: Value| Op {
        key: None,
        process,
        invoked,
        completed,
        outcome: Outcome::Ok,
        function,
        argument,
        result,
    };
    let nth_transfer = |nth: u32| {
        let nth = nth as usize;
        transfer(nth % 3, (nth + 1 + nth / 3 % 2) % 3, 1 + nth / 6 % 10)
    };

    let mut ops = vec![op(0, 0, 1, "read", Value::Nil, list([9, 9, 9].map(Value::Int)))];
    for nth in 0..60 {
        let sent = op(100 + nth, 2 + nth, 62 + nth, "transfer", nth_transfer(nth), Value::Nil);
        ops.push(Op { outcome: Outcome::Info, ..sent });
    }

    let mut held = [9, 9, 9];
    for nth in 0..200 {
        let at = 122 + 4 * nth;
        ops.push(op(1, at, at + 3, "transfer", nth_transfer(7 * nth), nth_transfer(7 * nth)));
        held = moved(held, &ops[ops.len() - 1]);
        ops.push(op(0, at + 1, at + 2, "read", Value::Nil, list(held.map(Value::Int))));
    }
    ops.push(op(0, 922, 923, "read", Value::Nil, list(moved(held, &ops[1]).map(Value::Int))));

    let options = Options { linearizable: true, negative_balances: true, ..Options::default() };
    let verdict = invariants::check(&history(&ops), Invariant::Bank, &options).expect("it is a bank");
    assert_eq!(verdict.word(), "valid");
}

#[test]
fn linearizable_bank_matches_its_definition() {
    let options = Options { linearizable: true, negative_balances: true, ..Options::default() };
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    for seed in 0..histories() {
        let mut chance = Chance::new(seed);
        let mut ops = intervals(&mut chance);
        let is_opened = chance.one_in(2);
        for op in &mut ops {
            (op.function, op.argument) = match chance.one_in(2) {
                true => ("read", Value::Nil),
                false => {
                    let from = chance.below(3);
                    ("transfer", transfer(from, (from + 1 + chance.below(2)) % 3, 1 + chance.below(3)))
                }
            };
        }
        let mut held = [[9, 9, 9]; 2];
        for at in in_order(&mut chance, &ops) {
            if ops[at].function == "transfer" {
                held = [held[1], moved(held[1], &ops[at])];
                ops[at].result = ops[at].argument.clone();
                continue;
            }
            // Occasionally a read is stale or shows a transfer that did not happen.
            let mut shown = held[usize::from(!chance.one_in(6))];
            if chance.one_in(12) {
                shown = [shown[0] - 1, shown[1] + 1, shown[2]];
            }
            ops[at].result = list(shown.map(Value::Int));
        }
        let left: BTreeSet<usize> = (0..ops.len())
            .filter(|at| ops[*at].may_have_happened() && (ops[*at].function == "transfer" || ops[*at].happened()))
            .collect();
        let expected = have_an_order(&ops, &left, is_opened.then_some([9, 9, 9]));
        let reads = ops.iter().any(|op| op.is("read"));
        let judged = |ops: &[Op]| {
            let mut ops = ops.to_vec();
            if is_opened {
                ops.iter_mut()
                    .for_each(|op| (op.invoked, op.completed) = (op.invoked + 2, op.completed.saturating_add(2)));
                let (function, argument) = ("open", list([9, 9, 9].map(Value::Int)));
                let result = argument.clone();
                let (key, outcome) = (None, Outcome::Ok);
                let open = Op { key, process: 99, invoked: 0, completed: 1, outcome, function, argument, result };
                ops.insert(0, open);
            }
            invariants::check(&history(&ops), Invariant::Bank, &options).expect("it is a bank")
        };
        let verdict = judged(&ops);
        let word = if !expected {
            "invalid"
        } else if reads {
            "valid"
        } else {
            "unknown"
        };
        assert_eq!(verdict.word(), word, "seed {seed}, opened {is_opened}: {verdict:?}\n{ops:#?}");
        for anomaly in verdict.anomalies() {
            // Operations outside the proof may or may not have happened, and other reads do not count.
            let proves = |at: usize| anomaly.proof.iter().any(|id| id.row() == at + usize::from(is_opened));
            let mut bound = ops.clone();
            for (_, op) in bound.iter_mut().enumerate().filter(|(at, op)| op.happened() && !proves(*at)) {
                op.outcome = if op.function == "read" { Outcome::Fail } else { Outcome::Info };
            }
            let left: BTreeSet<usize> = left.iter().copied().filter(|at| bound[*at].may_have_happened()).collect();
            let opened = is_opened && anomaly.proof.iter().any(|id| id.row() == 0);
            let is_proved = !have_an_order(&bound, &left, opened.then_some([9, 9, 9]));
            assert!(is_proved, "seed {seed}, opened {is_opened}: {anomaly:?}\n{ops:#?}");
            seen.insert(anomaly.name);
        }
        seen.insert(word);
    }
    assert_eq!(seen.len(), 5, "{seen:?}");
}

#[test]
fn many_transfers_that_were_never_sent_leave_a_history_decided() {
    let op = |process, (invoked, completed), outcome, function, value: Value| {
        let argument = if function == "read" { Value::Nil } else { value.clone() };
        Op { key: None, process, invoked, completed, outcome, function, argument, result: value }
    };
    let mut ops = vec![op(0, (0, 1), Outcome::Ok, "open", list([9, 9, 9].map(Value::Int)))];
    ops.extend((1..=40).map(|nth| op(nth, (2 * nth, 2 * nth + 1), Outcome::Info, "transfer", transfer(2, 0, 1))));

    // The read shows three transfers that are still running.
    ops.extend((41..=43).map(|nth| op(nth, (41 + nth, 46 + nth), Outcome::Ok, "transfer", transfer(0, 1, 1))));
    ops.push(op(44, (85, 86), Outcome::Ok, "read", list([6, 12, 9].map(Value::Int))));

    let options = Options { linearizable: true, ..Options::default() };
    assert_eq!(invariants::check(&history(&ops), Invariant::Bank, &options).expect("it is a bank").word(), "valid");
}

#[test]
fn a_read_may_need_several_old_transfers_among_many_of_unknown_outcome() {
    let op = |process, outcome, function, value: Value| {
        let argument = if function == "read" { Value::Nil } else { value.clone() };
        Op {
            key: None,
            process,
            invoked: 2 * process,
            completed: 2 * process + 1,
            outcome,
            function,
            argument,
            result: value,
        }
    };
    let mut ops = vec![op(0, Outcome::Ok, "open", list([9, 9, 9].map(Value::Int)))];
    ops.extend((1..=20).map(|nth| op(nth, Outcome::Info, "transfer", transfer(0, 1, 1))));
    ops.extend((21..=60).map(|nth| op(nth, Outcome::Info, "transfer", transfer(1, 2, nth as usize))));
    ops.push(op(61, Outcome::Ok, "read", list([3, 15, 9].map(Value::Int))));

    let options = Options { linearizable: true, ..Options::default() };
    assert_eq!(invariants::check(&history(&ops), Invariant::Bank, &options).expect("it is a bank").word(), "valid");
}
