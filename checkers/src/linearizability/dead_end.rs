//! Explains a violation by the place at which all orders end. Use it for models whose state depends on many earlier
//! operations, where no small set of them is a proof by itself.
//!
//! ```text
//!   A increment → 1     the last state in which C is legal
//!   B increment → 2     the last change before C ends
//!   C increment → 2     the first completion that no order reaches
//! ```
//!
//! *Cost:* one more search, and at most [`LOOK_BACK`] further steps.

use shakedown_history::internal::store_words;

use crate::History;
use crate::history::{EventPosition, Operation, OperationId, Value};
use crate::model::Etcd;
use crate::verdict::{Anomaly, Budget};

use super::Finding;
use super::automaton::{Automaton, Call, Class, State};
use super::running;
use super::search::{Found, Spent, search};

/// The number of earlier states in which the wrong operation is tried.
const LOOK_BACK: usize = 200;

/// An automaton whose operations may concern only a part of its state.
pub(super) trait Focused: Automaton {
    fn affects(&self, _change: Class, _other: Class) -> bool {
        true
    }

    /// Describes the part of a state that an operation concerns.
    fn describe_for(&self, state: State, _class: Class) -> String {
        self.describe(state)
    }

    /// The limit at which the automaton has stopped. It then refuses steps that may be legal.
    fn spent(&self) -> Option<Spent> {
        None
    }
}

pub(super) fn judge(history: &History, calls: &[Call], automaton: &mut dyn Focused, budget: &Budget) -> Finding {
    match search(calls, &[automaton.initial()], automaton as &mut dyn Automaton, budget).found {
        Found::Order => Finding::Legal,
        Found::NoOrder { deepest } if let Some(spent) = automaton.spent() => Finding::Undecided { deepest, spent },
        Found::NoOrder { deepest } => Finding::Illegal(vec![explain(history, calls, deepest, automaton, budget)]),
        Found::GaveUp { deepest, spent } => Finding::Undecided { deepest, spent },
    }
}

fn explain(
    history: &History,
    calls: &[Call],
    end: EventPosition,
    automaton: &mut dyn Focused,
    budget: &Budget,
) -> Anomaly {
    let wrong = *calls.iter().find(|call| call.closed == end).expect("a search ends at a completion");
    let mut anomaly = Anomaly {
        name: "nonlinearizable",
        proof: vec![wrong.operation],
        sentence: format!(
            "{}, which no order of the other operations explains",
            did(history.operation(wrong.operation))
        ),
        impossible_by: Some(end),
        ..Anomaly::default()
    };

    let Some(changes) = running::changes_before(wrong, calls, automaton, budget) else { return anomaly };
    let order = Order { initial: automaton.initial(), changes: &changes, wrong };
    order.add_to(&mut anomaly, history, automaton);

    let mut running = running::during(wrong, calls, history, automaton);
    running.retain(|call| automaton.affects(call.class, wrong.class));
    running::add_misfits(&mut anomaly, running, &changes, history, automaton);

    // An automaton at its limit refuses steps that may be legal, so these details may be false.
    if automaton.spent().is_some() {
        return Anomaly { why: Vec::new(), sources: Vec::new(), ..anomaly };
    }

    anomaly.sources.sort_unstable();
    anomaly.sources.dedup();
    anomaly
}

/// A legal order of all calls but the wrong one. A *place* in it is the number of changes that have happened.
struct Order<'a> {
    initial: State,
    changes: &'a [(Call, State)],
    wrong: Call,
}

impl Order<'_> {
    /// Describes the state at the end of the order, and the last state in which the wrong call is legal.
    fn add_to(&self, anomaly: &mut Anomaly, history: &History, automaton: &mut dyn Focused) {
        let end = self.changes.len();
        let mut recent = (0..=end).rev().take(LOOK_BACK);
        let last_fit = recent.find(|&place| automaton.step(self.state_at(place), self.wrong.class).is_some());

        let index = history.operation(self.wrong.operation).index();
        let state = automaton.describe_for(self.state_at(end), self.wrong.class);
        anomaly.why.push(format!("until #{index} ends, the others have a legal order that leaves {state}"));
        let last_change = self.changes.last().map(|(change, _)| change.operation);
        anomaly.sources.extend(self.last_affecting(end, automaton).or(last_change));

        if let Some(place) = last_fit
            && let Some((next, _)) = self.changes.get(place)
        {
            let index = history.operation(next.operation).index();
            let state = automaton.describe_for(self.state_at(place), self.wrong.class);
            anomaly.why.push(format!("in that order, its answer last fits before #{index}, with {state}"));
            anomaly.sources.extend(self.last_affecting(place, automaton));
            anomaly.sources.push(next.operation);
        }
    }

    fn state_at(&self, place: usize) -> State {
        self.changes[..place].last().map_or(self.initial, |(_, state)| *state)
    }

    /// The last change before a place that affects the wrong call.
    fn last_affecting(&self, place: usize, automaton: &dyn Focused) -> Option<OperationId> {
        let mut earlier = self.changes[..place].iter().map(|(change, _)| change);
        earlier.rfind(|change| automaton.affects(change.class, self.wrong.class)).map(|change| change.operation)
    }
}

/// The most characters of a value in a sentence. Reports shorten the values further, around their differences.
pub(super) const MAX_QUOTED: usize = 4_000;

/// `client 2 did increment 1 on key hits and got 2 at 0.060 s`.
pub(super) fn did(operation: Operation<'_>) -> String {
    if let Some(words) = store_words(operation) {
        return format!("client {} did `{words:.MAX_QUOTED$}` {}", operation.client(), operation.ended());
    }

    let function = operation.function();
    let [argument, result] = match function {
        "etcd" => Etcd::words(operation.argument(), operation.result()),
        _ => [operation.argument().clone(), operation.result().clone()],
    };

    let mut words = format!("client {} did {function}", operation.client());
    if argument != Value::Nil {
        words += &format!(" {:.MAX_QUOTED$}", argument.to_string());
    }
    if let Some(key) = operation.key() {
        words += &format!(" on key {key}");
    }
    // Under the user's own model, only a flat record is both the input and the output.
    let is_echo = result == argument && (function != "call" || matches!(result, Value::Map(_)));
    if argument == Value::Nil || result != Value::Nil && !is_echo {
        words += &format!(" and got {:.MAX_QUOTED$}", result.to_string());
    }
    format!("{words} {}", operation.ended())
}
