//! Finds the committed transactions whose writes are gone in the end. The levels of isolation show such a loss only as a
//! cycle, or allow it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use shakedown_checkers::history::EventPosition;
use shakedown_checkers::{Anomaly, History, Operation, Outcome, Undecided, Value, Verdict, read_rounds};

/// The name of the anomaly.
pub const LOST_COMMIT: &str = "lost-commit";

/// The reads of a key in the last round that read it. A replica may lag, so one read with a value is enough.
struct FinalValues<'a> {
    round: u32,
    read: Operation<'a>,
    /// The elements of a list, or the values of a register.
    values: BTreeSet<&'a Value>,
}

/// The committed transactions of a history, by what became of them.
#[derive(Default)]
pub struct Commits {
    /// Those with a write whose key was read in the end.
    pub acknowledged: u64,
    /// Those among them with a write that is gone.
    pub lost: u64,
    first_loss: Option<Anomaly>,
}

impl Commits {
    /// Compares the commits with the final reads.
    pub fn new(history: &History) -> Commits {
        let finals = final_values(history, read_rounds::all(history));
        // The probes overwrite the registers, and with them the evidence.
        let unprobed = final_values(history, read_rounds::before_probes(history));
        let writers: Writers<'_> =
            committed(history).flat_map(|commit| steps(commit, "w").map(move |write| (write, commit))).collect();

        let mut commits = Commits::default();
        for commit in committed(history) {
            let mut writes = read_back(commit, "append", &finals)
                .chain(read_back(commit, "w", &unprobed))
                .chain(read_back(commit, "w", &finals))
                .peekable();
            commits.acknowledged += u64::from(writes.peek().is_some());

            if let Some(lost) = writes.find(|write| write.is_lost(commit, &writers)) {
                commits.lost += 1;
                commits.first_loss.get_or_insert_with(|| anomaly(commit, lost.key, lost.value, lost.found.read));
            }
        }
        commits
    }

    /// The verdict on `writes-kept`.
    pub fn verdict(self) -> Verdict {
        match self.first_loss {
            Some(loss) => {
                let sentence =
                    format!("{} of {} acknowledged commits are lost: {}", self.lost, self.acknowledged, loss.sentence);
                Verdict::Invalid(vec![Anomaly { sentence, ..loss }])
            }
            None if self.acknowledged > 0 => Verdict::Valid,
            None => Verdict::Unknown(Undecided { reason: "no commit was read back in the end".to_owned() }),
        }
    }
}

/// The commit that wrote each key and value to a register.
type Writers<'a> = BTreeMap<(&'a Value, &'a Value), Operation<'a>>;

/// A write, with the final reads of its key.
struct ReadBack<'a> {
    is_append: bool,
    key: &'a Value,
    value: &'a Value,
    found: &'a FinalValues<'a>,
}

impl ReadBack<'_> {
    fn is_lost(&self, commit: Operation<'_>, writers: &Writers<'_>) -> bool {
        if self.is_append {
            return !self.found.values.contains(self.value);
        }

        // A concurrent or later write may have replaced the value of a register, so only older values prove a loss.
        self.found.values.iter().all(|other| match writers.get(&(self.key, *other)) {
            Some(writer) => writer.completed() < commit.invoked(),
            None => **other == Value::Nil,
        })
    }
}

/// The writes of a commit with this function whose keys were read in a round after the commit.
fn read_back<'a>(
    commit: Operation<'a>,
    function: &'static str,
    finals: &'a BTreeMap<&'a Value, FinalValues<'a>>,
) -> impl Iterator<Item = ReadBack<'a>> {
    steps(commit, function).filter_map(move |(key, value)| {
        let found = finals.get(key).filter(|found| commit.completed() < found.round)?;
        Some(ReadBack { is_append: function == "append", key, value, found })
    })
}

fn anomaly(commit: Operation<'_>, key: &Value, value: &Value, read: Operation<'_>) -> Anomaly {
    let or_later = if steps(commit, "w").next().is_some() { ", or a value that may have replaced it" } else { "" };
    let sentence = format!(
        "client {} committed {value} to key {key} {}, and no final read has it{or_later}",
        commit.process(),
        commit.ended()
    );
    Anomaly { name: LOST_COMMIT, proof: vec![commit.id(), read.id()], sentence, ..Anomaly::default() }
}

fn final_values(
    history: &History,
    rounds: impl IntoIterator<Item = Range<EventPosition>>,
) -> BTreeMap<&Value, FinalValues<'_>> {
    let mut finals = BTreeMap::new();
    for round in rounds {
        let mut of_round = BTreeMap::new();
        for read in committed(history).filter(|read| round.contains(&read.invoked())) {
            for (key, found) in steps(read, "r") {
                let empty = FinalValues { round: round.start, read, values: BTreeSet::new() };
                let values = if let Value::List(elements) = found { elements } else { std::slice::from_ref(found) };
                of_round.entry(key).or_insert(empty).values.extend(values);
            }
        }
        finals.extend(of_round);
    }
    finals
}

fn committed(history: &History) -> impl Iterator<Item = Operation<'_>> {
    history.operations().filter(|transaction| transaction.outcome() == Outcome::Ok)
}

/// The key and the value of each step with this function.
fn steps<'a>(transaction: Operation<'a>, function: &str) -> impl Iterator<Item = (&'a Value, &'a Value)> {
    items(transaction.result()).iter().filter_map(move |step| match items(step) {
        [Value::Text(name), key, value] if **name == *function => Some((key, value)),
        _ => None,
    })
}

fn items(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { &[] }
}

#[cfg(test)]
mod tests {
    use shakedown_checkers::history::{Event, EventType, HistoryBuilder, Process};

    use super::*;

    /// The register gets 1, then 2 and 3 at the same time. Returns the number of lost commits if it has `last`
    /// before a probe writes 4.
    fn lost_with(last: Value) -> u64 {
        let step =
            |function, value| Value::List([Value::List([Value::text(function), Value::Int(0), value].into())].into());
        let write = |process: u32, event_type| {
            (Process::Client(process), event_type, "txn", step("w", Value::Int(process.into())))
        };
        let note = |name| (Process::Named("nemesis".to_owned()), EventType::Info, name, Value::Nil);
        let events = [
            write(1, EventType::Invoke),
            write(1, EventType::Ok),
            write(2, EventType::Invoke),
            write(3, EventType::Invoke),
            write(2, EventType::Ok),
            write(3, EventType::Ok),
            note(read_rounds::EARLIER_READS),
            (Process::Client(0), EventType::Invoke, "txn", step("r", Value::Nil)),
            (Process::Client(0), EventType::Ok, "txn", step("r", last)),
            note(read_rounds::PROBES),
            write(4, EventType::Invoke),
            write(4, EventType::Ok),
            note(read_rounds::LAST_LOOK),
            (Process::Client(0), EventType::Invoke, "txn", step("r", Value::Nil)),
            (Process::Client(0), EventType::Ok, "txn", step("r", Value::Int(4))),
        ];

        let mut history = HistoryBuilder::new();
        for (process, event_type, function, value) in events {
            let function = function.to_owned();
            let event = Event { index: None, time: None, process, event_type, function, key: None, value, error: None };
            history.push(event).unwrap();
        }
        Commits::new(&history.finish()).lost
    }

    #[test]
    fn a_write_is_lost_if_its_register_ends_with_an_older_value() {
        assert_eq!([Value::Nil, Value::Int(1), Value::Int(2), Value::Int(3)].map(lost_with), [3, 2, 0, 0]);
    }
}
