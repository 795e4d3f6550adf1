//! Histories of correct objects must never produce an anomaly. Each operation takes effect at one instant between its
//! invocation and its completion; one of unknown outcome at any later time or never; a failed one never.

use shakedown_checkers::invariants::{self, Invariant, Options};
use shakedown_checkers::{Outcome, Value};

use super::histories::{Chance, Op, histories, history, intervals, list, number};

/// Returns the operations that take effect, in order.
pub fn in_order(chance: &mut Chance, ops: &[Op]) -> Vec<usize> {
    let mut instants: Vec<(f64, usize)> = Vec::new();
    for (at, op) in ops.iter().enumerate() {
        let until = match op.outcome {
            Outcome::Ok => f64::from(op.completed),
            Outcome::Info if chance.one_in(2) => f64::from(op.invoked) + 20.0,
            Outcome::Info | Outcome::Fail => continue,
        };
        let share = (1 + chance.below(1_000)) as f64 / 1_002.0;
        instants.push((f64::from(op.invoked) + share * (until - f64::from(op.invoked)), at));
    }
    instants.sort_by(|one, other| one.0.total_cmp(&other.0));
    instants.into_iter().map(|(_, at)| at).collect()
}

/// A correct object that executes operations one after another.
trait Server {
    /// Returns the next request of a client.
    fn ask(&self, chance: &mut Chance, nth: usize) -> (&'static str, Value);
    fn answer(&mut self, function: &str, argument: &Value, chance: &mut Chance) -> Value;
}

/// Accounts with such high balances that no transfer is refused.
struct Bank([i64; 3]);

impl Server for Bank {
    fn ask(&self, chance: &mut Chance, _: usize) -> (&'static str, Value) {
        let part = |name: &str, value| (Value::text(name), number(value));
        let moved = [part("amount", chance.below(8)), part("from", chance.below(3)), part("to", chance.below(3))];
        if chance.one_in(2) { ("transfer", Value::Map(moved.into())) } else { ("read", Value::Nil) }
    }

    fn answer(&mut self, function: &str, argument: &Value, _: &mut Chance) -> Value {
        if let ("transfer", Value::Map(moved)) = (function, argument) {
            let [amount, from, to] = [0, 1, 2].map(|at| super::histories::int(&moved[at].1).unwrap_or(0));
            self.0[from as usize] -= amount;
            self.0[to as usize] += amount;
        }
        list(self.0.map(Value::Int))
    }
}

#[derive(Default)]
struct Set {
    elements: std::collections::BTreeSet<Value>,
    shrinks: bool,
}

impl Server for Set {
    fn ask(&self, chance: &mut Chance, _: usize) -> (&'static str, Value) {
        match chance.below(4) {
            0..2 => ("read", Value::Nil),
            2 if self.shrinks => ("remove", number(chance.below(4))),
            _ => ("add", number(chance.below(4))),
        }
    }

    fn answer(&mut self, function: &str, argument: &Value, _: &mut Chance) -> Value {
        match function {
            "add" => _ = self.elements.insert(argument.clone()),
            "remove" => _ = self.elements.remove(argument),
            _ => {}
        }
        list(self.elements.iter().cloned())
    }
}

/// A counter that also generates ids.
struct Counter {
    value: i64,
    functions: &'static [&'static str],
}

impl Server for Counter {
    fn ask(&self, chance: &mut Chance, _: usize) -> (&'static str, Value) {
        let function = self.functions[chance.below(self.functions.len())];
        (function, if function == "add" { Value::Int(chance.below(7) as i64 - 3) } else { Value::Nil })
    }

    fn answer(&mut self, function: &str, argument: &Value, _: &mut Chance) -> Value {
        self.value += match (function, argument) {
            ("add", Value::Int(amount)) => *amount,
            ("increment" | "generate", _) => 1,
            ("decrement", _) => -1,
            _ => 0,
        };
        Value::Int(self.value)
    }
}

#[derive(Default)]
struct Queue(Vec<Value>);

impl Server for Queue {
    fn ask(&self, chance: &mut Chance, _: usize) -> (&'static str, Value) {
        match chance.below(7) {
            0..3 => ("enqueue", number(chance.below(4))),
            3..6 => ("dequeue", Value::Nil),
            _ => ("drain", Value::Nil),
        }
    }

    fn answer(&mut self, function: &str, argument: &Value, chance: &mut Chance) -> Value {
        match function {
            "enqueue" => self.0.push(argument.clone()),
            "drain" => return list(self.0.drain(..)),
            _ if self.0.is_empty() => return [Value::Nil, Value::text("empty")][chance.below(2)].clone(),
            _ => return self.0.swap_remove(chance.below(self.0.len())),
        }
        argument.clone()
    }
}

/// Registers read and written by micro-operations.
#[derive(Default)]
struct Snapshots([bool; 5]);

impl Server for Snapshots {
    fn ask(&self, chance: &mut Chance, nth: usize) -> (&'static str, Value) {
        let part = |kind: &str, key, value| list([Value::text(kind), number(key), value]);
        if nth < self.0.len() && chance.one_in(2) {
            return ("write", list([part("w", nth, number(1))]));
        }
        let keys = (0..self.0.len()).filter(|_| !chance.one_in(3)).collect::<Vec<_>>();
        ("read", list(keys.into_iter().map(|key| part("r", key, Value::Nil))))
    }

    fn answer(&mut self, function: &str, argument: &Value, _: &mut Chance) -> Value {
        let parts = super::histories::items(argument);
        let key = |part: &Value| super::histories::int(&super::histories::items(part)[1]).unwrap_or(0) as usize;
        if function == "write" {
            parts.iter().for_each(|part| self.0[key(part)] = true);
            return argument.clone();
        }
        let seen = |part: &Value| if self.0[key(part)] { number(1) } else { Value::Nil };
        list(parts.iter().map(|part| list([Value::text("r"), number(key(part)), seen(part)])))
    }
}

#[derive(Default)]
struct Register(Value);

impl Server for Register {
    fn ask(&self, chance: &mut Chance, nth: usize) -> (&'static str, Value) {
        if chance.one_in(2) { ("write", number(nth)) } else { ("read", Value::Nil) }
    }

    fn answer(&mut self, function: &str, argument: &Value, _: &mut Chance) -> Value {
        if function == "write" {
            self.0 = argument.clone();
        }
        self.0.clone()
    }
}

/// A list of comments; each read shows all of them.
#[derive(Default)]
struct Feed(Vec<Value>);

impl Server for Feed {
    fn ask(&self, chance: &mut Chance, nth: usize) -> (&'static str, Value) {
        if chance.one_in(2) { ("write", number(nth)) } else { ("read", Value::Nil) }
    }

    fn answer(&mut self, function: &str, argument: &Value, _: &mut Chance) -> Value {
        if function == "write" {
            self.0.push(argument.clone());
            return argument.clone();
        }
        list(self.0.iter().cloned())
    }
}

/// A log; each poll returns all messages.
#[derive(Default)]
struct Log(Vec<Value>);

impl Server for Log {
    fn ask(&self, chance: &mut Chance, nth: usize) -> (&'static str, Value) {
        match chance.one_in(2) {
            true => ("send", list([list([Value::text("send"), number(1), number(nth)])])),
            false => ("poll", list([list([Value::text("poll")])])),
        }
    }

    fn answer(&mut self, function: &str, argument: &Value, _: &mut Chance) -> Value {
        if function == "send" {
            let value = super::histories::items(&super::histories::items(argument)[0])[2].clone();
            self.0.push(value.clone());
            return list([list([Value::text("send"), number(1), list([number(self.0.len() - 1), value])])]);
        }
        let messages = list(self.0.iter().enumerate().map(|(offset, value)| list([number(offset), value.clone()])));
        list([list([Value::text("poll"), Value::Map([(number(1), messages)].into())])])
    }
}

fn server(invariant: Invariant) -> Box<dyn Server> {
    let counter = |functions| Box::new(Counter { value: 0, functions });
    match invariant {
        Invariant::Bank => Box::new(Bank([99, 99, 99])),
        Invariant::Set => Box::new(Set { shrinks: true, ..Set::default() }),
        Invariant::SetFull => Box::<Set>::default(),
        Invariant::Counter => counter(&["add", "increment", "decrement", "read", "read"]),
        Invariant::Monotonic => counter(&["increment", "read"]),
        Invariant::UniqueIds => counter(&["generate"]),
        Invariant::Queue => Box::<Queue>::default(),
        Invariant::LongFork => Box::<Snapshots>::default(),
        Invariant::Comments => Box::<Feed>::default(),
        Invariant::Staleness => Box::<Register>::default(),
        Invariant::Kafka => Box::<Log>::default(),
    }
}

#[test]
fn correct_objects_have_no_anomalies() {
    let mut valid = [0; Invariant::ALL.len()];
    for seed in 0..histories() {
        let mut chance = Chance::new(seed);
        let which = chance.below(Invariant::ALL.len());
        let invariant = Invariant::ALL[which];
        let mut ops = intervals(&mut chance);
        let mut server = server(invariant);
        for (nth, op) in ops.iter_mut().enumerate() {
            (op.function, op.argument) = server.ask(&mut chance, nth);
        }
        for at in in_order(&mut chance, &ops) {
            let op = &mut ops[at];
            op.result = server.answer(op.function, &op.argument, &mut chance);
        }
        let options =
            Options { linearizable: true, max_versions: Some(0), max_nanoseconds: Some(0), ..Options::default() };
        let verdict = invariants::check(&history(&ops), invariant, &options).expect("it fits");
        assert_eq!(verdict.anomalies(), [], "{}, seed {seed}: {ops:#?}", invariant.name());
        valid[which] += u64::from(verdict.word() == "valid");
    }
    assert!(valid.iter().all(|count| *count * 20 > histories() / 10), "{valid:?} of {}", histories());
}
