//! Finds the operations that are still running where all orders end, and that may be the wrong ones instead.
//!
//! ```text
//!   put 2   [ swap 1 ───────────── → 9 ]      The search stops at the get. But that would be legal after the swap,
//!                [ get → 1 ]                  if the swap had answered 2.
//! ```

use shakedown_history::internal::StoreFunction;

use crate::History;
use crate::verdict::{Anomaly, Budget};

use super::automaton::{Automaton, Call, State};
use super::explain::calls_until;
use super::search::{Found, search};

/// The number of such operations to show.
const MAX_SHOWN: usize = 3;

/// The calls that change the state in one legal order, each with the state after it.
pub(super) type Changes = Vec<(Call, State)>;

/// Finds a legal order of all other calls, as of the completion of `last`.
pub(super) fn changes_before(
    last: Call,
    calls: &[Call],
    automaton: &mut dyn Automaton,
    budget: &Budget,
) -> Option<Changes> {
    let mut others = calls_until(calls, last.closed);
    others.retain(|call| call.operation != last.operation);

    let mut state = automaton.initial();
    let searched = search(&others, &[state], automaton, budget);
    if searched.found != Found::Order {
        return None;
    }

    let mut changes = Vec::new();
    for call in searched.decided.iter().map(|at| others[*at as usize]) {
        let next = automaton.step(state, call.class)?;
        changes.extend((next != state).then_some((call, next)));
        state = next;
    }
    Some(changes)
}

/// The calls that end after `last`, and that could change the state with some answer.
pub(super) fn during(last: Call, calls: &[Call], history: &History, automaton: &dyn Automaton) -> Vec<Call> {
    let may_change = |call: &Call| {
        let function = history.operation(call.operation).function();
        let is_write = function == "dequeue" || StoreFunction::named(function).is_some_and(|one| !one.is_read());
        is_write || !automaton.observes(call.class)
    };
    let is_running = |call: &Call| call.must && (call.invoked..call.closed).contains(&last.closed);
    calls.iter().copied().filter(|call| is_running(call) && may_change(call)).collect()
}

/// Adds to a proof those of the running calls whose answers do not fit after the changes.
pub(super) fn add_misfits(
    anomaly: &mut Anomaly,
    mut running: Vec<Call>,
    changes: &Changes,
    history: &History,
    automaton: &mut dyn Automaton,
) {
    let state = changes.last().map_or(automaton.initial(), |(_, state)| *state);
    let has_place = |call: &Call| changes.iter().any(|(change, _)| change.operation == call.operation);
    running.retain(|call| !has_place(call) && automaton.step(state, call.class).is_none());
    running.truncate(MAX_SHOWN);
    let Some(last_end) = running.iter().map(|call| call.closed).max() else { return };

    let numbers = Vec::from_iter(running.iter().map(|call| format!("#{}", history.operation(call.operation).index())));
    let numbers = numbers.join(" or ");
    anomaly.sentence += &format!(", unless the later answer of {numbers} is the wrong one");
    anomaly.impossible_by = anomaly.impossible_by.map(|_| last_end);
    anomaly.sources.extend(running.iter().map(|call| call.operation));
    anomaly.sources.sort_unstable();
    anomaly.sources.dedup();
}
