//! Compares the convergence check with its definition.

use std::collections::BTreeSet;

use shakedown_checkers::{Outcome, Value, convergence};

use super::histories::{Chance, Op, histories, history, intervals, items, list, number};

fn fill(chance: &mut Chance, ops: &mut [Op]) {
    let writes = chance.below(4);
    let mut last = Value::Nil;
    for (at, op) in ops.iter_mut().enumerate() {
        op.key = (writes > 1).then_some(number(chance.below(2)));
        if at < writes && !chance.one_in(6) {
            op.function = ["write", "cas"][chance.below(2)];
            let new = number(chance.below(3));
            op.argument = if op.function == "cas" { Value::pair(number(9), new.clone()) } else { new.clone() };
            op.result = op.argument.clone();
            last = new;
        } else {
            op.function = "read";
            op.result = if chance.one_in(5) { number(chance.below(5)) } else { last.clone() };
        }
    }
}

/// Returns the violation for one key, if there is one, or an error if the key is undecided.
fn definition(ops: &[&Op], are_registers: bool, quiet: u32) -> Result<Option<&'static str>, ()> {
    let writes = || ops.iter().filter(|op| op.function != "read" && op.may_have_happened());
    let quiet = writes().filter(|op| op.happened()).map(|op| op.completed).fold(quiet, u32::max);
    let reads: Vec<&&Op> = ops.iter().filter(|op| op.is("read") && op.invoked >= quiet).collect();
    let value = |op: &Op| op.argument.as_pair().map_or(op.argument.clone(), |(_, new)| new.clone());
    let explained = |read: &Op| {
        let is_untouched = !are_registers && read.result == number(0);
        is_untouched
            || read.result == Value::Nil
            || writes().any(|op| value(op) == read.result && op.invoked < read.completed)
    };
    // A write of unknown outcome may take effect at any time.
    let late: BTreeSet<Value> = writes().filter(|op| op.outcome == Outcome::Info).map(|op| value(op)).collect();
    let answers: BTreeSet<&Value> = reads.iter().map(|read| &read.result).collect();
    if answers.len() > 1 {
        let firm = answers.iter().filter(|answer| !late.contains(**answer)).count();
        return if firm > 1 { Ok(Some("divergence")) } else { Err(()) };
    }
    if reads.iter().any(|read| !explained(read)) {
        return Ok(Some("garbage-read"));
    }
    if reads.len() < 2 { Err(()) } else { Ok(None) }
}

#[test]
fn convergence_matches_its_definition() {
    let mut seen: BTreeSet<&str> = BTreeSet::new();
    for seed in 0..histories() {
        let mut chance = Chance::new(seed);
        let mut ops = intervals(&mut chance);
        fill(&mut chance, &mut ops);
        let quiet = chance.below(6) as u32;
        let keys: BTreeSet<Option<Value>> = ops.iter().map(|op| op.key.clone()).collect();
        let are_registers = ops.iter().any(|op| op.function != "read");
        let of = |key| definition(&ops.iter().filter(|op| op.key == key).collect::<Vec<_>>(), are_registers, quiet);
        let judged: Vec<_> = keys.into_iter().map(of).collect();
        let mut expected: Vec<&str> = judged.iter().filter_map(|one| one.ok().flatten()).collect();
        let verdict = convergence::check(&history(&ops), None, quiet);
        let mut found: Vec<&str> = verdict.anomalies().iter().map(|anomaly| anomaly.name).collect();
        expected.sort_unstable();
        found.sort_unstable();
        assert_eq!(found, expected, "seed {seed}, quiet from {quiet}: {verdict:?}\n{ops:#?}");
        let unknown = found.is_empty() && judged.iter().any(|one| one.is_err());
        assert_eq!(verdict.word() == "unknown", unknown, "seed {seed}, quiet from {quiet}: {verdict:?}\n{ops:#?}");
        seen.insert(verdict.word());
        seen.extend(found);
    }
    assert_eq!(seen.len(), 5, "{seen:?}");
}

/// The kind of object: its reads and updates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Set,
    Counter,
    Text,
}

/// The elements of an object in order; for a counter, the amounts.
type State = Vec<usize>;

impl Kind {
    /// Returns the result of a read in this state.
    fn shown(self, state: &State) -> Value {
        match self {
            Kind::Set => list(state.iter().copied().map(number)),
            Kind::Counter => Value::Int(state.iter().map(|at| AMOUNTS[*at]).sum()),
            Kind::Text => Value::text(&state.iter().map(|at| TEXTS[*at]).collect::<String>()),
        }
    }

    /// Returns an update operation.
    fn change(self, element: usize) -> (&'static str, Value) {
        match self {
            Kind::Set => ("add", number(element)),
            Kind::Counter => ("add", Value::Int(AMOUNTS[element])),
            Kind::Text => ("append", Value::text(TEXTS[element])),
        }
    }

    /// Normalises a result, so that equal states compare as equal.
    fn meant(self, answer: &Value) -> Value {
        let mut items = items(answer).to_vec();
        items.sort_unstable();
        if self == Kind::Set { list(items) } else { answer.clone() }
    }
}

const AMOUNTS: [i64; 5] = [1, -1, 5, 7, 1];
const TEXTS: [&str; 5] = [" 1", " 2", " 3", " 12", " 5"];

/// Returns all orders of all subsets of the updates.
fn orders(all: &[usize]) -> Vec<State> {
    let mut orders: Vec<State> = vec![Vec::new()];
    let mut from = 0;
    while from < orders.len() {
        let longer = all.iter().filter(|at| !orders[from].contains(at)).map(|at| [&*orders[from], &[*at]].concat());
        let longer: Vec<State> = longer.collect();
        orders.extend(longer);
        from += 1;
    }
    orders
}

/// Returns true if a single state explains all results, each without some of the uncertain updates.
fn come_from_one_state(kind: Kind, answers: &[Value], changes: &[(usize, bool)]) -> bool {
    let all: Vec<usize> = changes.iter().map(|(at, _)| *at).collect();
    let uncertain: Vec<usize> = changes.iter().filter(|(_, is_certain)| !is_certain).map(|(at, _)| *at).collect();
    orders(&all).iter().any(|state| {
        let fewer = |without: u32| {
            let is_left_out =
                |at: &usize| uncertain.iter().position(|one| one == at).is_some_and(|n| without >> n & 1 == 1);
            kind.meant(&kind.shown(&state.iter().copied().filter(|at| !is_left_out(at)).collect()))
        };
        let shown: BTreeSet<Value> = (0..1 << uncertain.len()).map(fewer).collect();
        answers.iter().all(|answer| shown.contains(&kind.meant(answer)))
    })
}

#[test]
fn replicas_may_differ_only_by_uncertain_updates() {
    let mut seen: BTreeSet<(String, &str)> = BTreeSet::new();
    for seed in 0..histories() {
        let mut chance = Chance::new(seed);
        let kind = [Kind::Set, Kind::Counter, Kind::Text][seed as usize % 3];
        let changes: Vec<(usize, bool)> = (0..1 + chance.below(4)).map(|at| (at, chance.one_in(2))).collect();
        // Every replica has all certain updates and some of the others. One in three has another error.
        let mut answer = |_| {
            let mut state: State = Vec::new();
            for (at, is_certain) in &changes {
                if *is_certain || chance.one_in(2) {
                    state.push(*at);
                }
            }
            if chance.one_in(6) && !state.is_empty() {
                let at = chance.below(state.len());
                let moved = state.remove(at);
                if chance.one_in(2) {
                    state.insert(chance.below(state.len() + 1), moved);
                }
            }
            kind.shown(&state)
        };
        let answers: Vec<Value> = (0..3).map(&mut answer).collect();
        let op = |at: usize, (function, argument): (&'static str, Value), outcome, result| Op {
            key: None,
            process: at as u32,
            invoked: 2 * at as u32,
            completed: 2 * at as u32 + 1,
            outcome,
            function,
            argument,
            result,
        };
        let mut ops: Vec<Op> = Vec::new();
        for (at, is_certain) in &changes {
            let outcome = if *is_certain { Outcome::Ok } else { Outcome::Info };
            ops.push(op(ops.len(), kind.change(*at), outcome, Value::Nil));
        }
        for answer in &answers {
            let function = if kind == Kind::Text { "get" } else { "read" };
            ops.push(op(ops.len(), (function, Value::Nil), Outcome::Ok, answer.clone()));
        }
        let verdict = convergence::check(&history(&ops), None, 0);
        let meant: BTreeSet<Value> = answers.iter().map(|answer| kind.meant(answer)).collect();
        let expected = match come_from_one_state(kind, &answers, &changes) {
            _ if meant.len() == 1 => "valid",
            true => "unknown",
            false => "invalid",
        };
        assert_eq!(verdict.word(), expected, "seed {seed}: {verdict:?}\n{ops:#?}");
        for anomaly in verdict.anomalies() {
            let proof: Vec<Value> = anomaly.proof.iter().map(|id| ops[id.row()].result.clone()).collect();
            assert!(!come_from_one_state(kind, &proof, &changes), "seed {seed}: {anomaly:?}\n{ops:#?}");
        }
        seen.insert((format!("{kind:?}"), expected));
    }
    assert_eq!(seen.len(), 9, "{seen:?}");
}
