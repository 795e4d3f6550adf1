//! Finds the commits of `list-append` that are gone in the end. The levels of isolation show such a loss only as a
//! cycle, or allow it.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::{Anomaly, History, Operation, Outcome, Undecided, Value, Verdict, read_rounds};

pub const LOST_COMMIT: &str = "lost-commit";

/// The reads of a key in the last round that read it. A replica may lag, so one read with an element is enough.
struct FinalList<'a> {
    round: u32,
    read: Operation<'a>,
    elements: BTreeSet<&'a Value>,
}

#[derive(Default)]
pub struct Commits {
    /// Those with an append whose key was read in the end.
    pub acknowledged: u64,
    pub lost: u64,
    first_loss: Option<Anomaly>,
}

impl Commits {
    pub fn of(history: &History) -> Commits {
        let lists = final_lists(history);
        let mut commits = Commits::default();

        for commit in committed(history) {
            let appends = steps(commit, "append").filter_map(|(key, element)| Some((key, element, lists.get(key)?)));
            let mut judged = appends.filter(|(.., list)| commit.completed() < list.round).peekable();
            commits.acknowledged += u64::from(judged.peek().is_some());

            if let Some((key, element, list)) = judged.find(|(_, element, list)| !list.elements.contains(element)) {
                commits.lost += 1;
                commits.first_loss.get_or_insert_with(|| Anomaly {
                    name: LOST_COMMIT,
                    proof: vec![commit.id(), list.read.id()],
                    sentence: format!(
                        "process {} committed {element} to key {key} {}, and no final read has it",
                        commit.process(),
                        commit.ended()
                    ),
                    ..Anomaly::default()
                });
            }
        }
        commits
    }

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

fn final_lists(history: &History) -> BTreeMap<&Value, FinalList<'_>> {
    let mut lists = BTreeMap::new();
    for round in read_rounds::all(history) {
        let mut of_round = BTreeMap::new();
        for read in committed(history).filter(|read| round.contains(&read.invoked())) {
            for (key, list) in steps(read, "r") {
                let empty = FinalList { round: round.start, read, elements: BTreeSet::new() };
                of_round.entry(key).or_insert(empty).elements.extend(items(list));
            }
        }
        lists.extend(of_round);
    }
    lists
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
