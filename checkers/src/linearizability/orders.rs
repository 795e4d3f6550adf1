//! The longest legal orders of a proof, and why none of them can be continued. Reports draw them beside a violation.
//!
//! Each is taken from a legal order of the whole object up to the completion of the refused operation. The operations
//! of the proof alone would lead to other states.
//!
//! ```text
//!   order    write 1   cas 1→2   cas 2→3   read → nil
//!   shown                 A         B          C          after A B, C is not legal: the value is 3
//! ```
//!
//! *Cost:* one search for each order. If the first one takes too long, there are no orders.

use std::cmp::Reverse;

use crate::check::InitialByKey;
use crate::history::{NEVER, OperationId};
use crate::sorting::SharedSort;
use crate::verdict::{Anomaly, Budget, PartialOrder};

use super::automaton::{Automaton, Call, Effect, Growth, State};
use super::explain::{TRIAL, WHOLE};
use super::search::{Found, Searched, search};

/// The most orders that are reported.
const ORDERS: usize = 8;

/// The most memory for the search of one order.
const BYTES: u64 = 64 << 20;

/// The orders of a proof with more operations would be too long to read.
pub(super) const OPERATIONS: usize = 14;

/// Returns an order for each operation of the proof that can come after all the others. The first one refuses the
/// operation that completes last. `calls` are all calls of the object.
pub(super) fn longest(
    anomaly: &Anomaly,
    calls: &[Call],
    automaton: &mut dyn Automaton,
    budget: &Budget,
) -> Vec<PartialOrder> {
    let shown = anomaly.operations();
    if shown.len() > OPERATIONS {
        return Vec::new();
    }

    let mut proof: Vec<Call> = calls.iter().copied().filter(|call| anomaly.proof.contains(&call.operation)).collect();
    proof.shared_sort_by_key(|call| Reverse(call.closed));
    let may_be_last = |call: &&Call| proof.iter().all(|other| other.invoked < call.closed);

    let mut orders = Vec::new();
    let mut configurations = spare_configurations(&proof, calls) + 2 * calls.len() as u64;
    for refused in proof.iter().filter(may_be_last).take(ORDERS) {
        let others = automaton.without_unobserved(before(refused, calls, &anomaly.proof));
        if others.len() > WHOLE {
            break;
        }

        automaton.forget();
        let bytes = Some(budget.bytes.map_or(BYTES, |bytes| bytes.min(BYTES)));
        let budget = Budget { configurations: configurations.min(budget.configurations), bytes, ..*budget };
        let searched = search(&others, &[automaton.initial()], automaton, &budget);
        if searched.found == Found::Order {
            let order = in_order(&others, &searched, &shown, automaton);
            orders.extend(partial_order(order, &shown, refused, automaton));
        }

        // Without the first order, another one would blame a legal operation.
        if orders.is_empty() {
            break;
        }
        configurations = configurations.min(2 * searched.visited + TRIAL / 50);
    }
    orders
}

/// The configurations that a search may spend on wrong choices. Where many calls overlap, each is compared with most
/// earlier ones, and a search that has gone wrong does not recover.
fn spare_configurations(proof: &[Call], calls: &[Call]) -> u64 {
    /// With this number of overlapping calls, the search gets half of a trial.
    const WIDE: u64 = 16;

    let end = proof.first().map_or(0, |last| last.closed);
    let overlapping = calls.iter().filter(|call| call.must && call.invoked < end && end < call.closed).count() as u64;
    TRIAL / (1 + overlapping.pow(2) / WIDE.pow(2))
}

/// The other calls as of the completion of `refused`. Of those that are still running, only the proof's must take effect.
fn before(refused: &Call, calls: &[Call], proof: &[OperationId]) -> Vec<Call> {
    let others = calls.iter().filter(|call| call.invoked < refused.closed && call.operation != refused.operation);
    let known = |call: &Call| {
        if call.closed < refused.closed || proof.contains(&call.operation) {
            *call
        } else {
            Call { closed: NEVER, must: false, ..*call }
        }
    };
    others.map(known).collect()
}

/// The calls that a search has decided on, and the shown ones that needed no decision, each with the state after it.
fn in_order(
    calls: &[Call],
    searched: &Searched,
    shown: &[OperationId],
    automaton: &mut dyn Automaton,
) -> Vec<(Call, State)> {
    let is_implied =
        |(at, call): &(u32, &Call)| call.must && shown.contains(&call.operation) && !searched.decided.contains(at);
    let implied = (0..).zip(calls).filter(is_implied).map(|(_, call)| *call);
    let (mut observers, mut absorbed): (Vec<Call>, Vec<Call>) =
        implied.partition(|call| automaton.observes(call.class));

    let mut order = Vec::new();
    let mut state = automaton.initial();
    let decisions = searched.decided.iter().zip(&searched.instants).map(|(at, now)| (Some(calls[*at as usize]), *now));
    for (decided, now) in decisions.chain([(None, NEVER)]) {
        let is_legal = |call: &mut Call| call.invoked < now && automaton.step(state, call.class).is_some();
        let mut next: Vec<Call> = observers.extract_if(.., is_legal).collect();
        if decided.is_some_and(|call| overwrites(automaton, &call)) {
            next.extend(absorbed.extract_if(.., |call| call.invoked < now));
        }

        for call in next.into_iter().chain(decided) {
            state = automaton.step(state, call.class).expect("the search has found this order");
            order.push((call, state));
        }
    }
    order
}

fn overwrites(automaton: &dyn Automaton, call: &Call) -> bool {
    matches!(automaton.effect(call.class), Some(Effect::Write(_)))
        || automaton.growth(call.class) == Some(Growth::Overwrites)
}

/// Reduces an order to its shown operations and its last change.
fn partial_order(
    mut order: Vec<(Call, State)>,
    shown: &[OperationId],
    refused: &Call,
    automaton: &mut dyn Automaton,
) -> Option<PartialOrder> {
    // The last shown operation determines the value of a register, and the proof is that no later write helps.
    let mut last = order.iter().rposition(|(call, _)| !automaton.observes(call.class));
    if automaton.effect(refused.class).is_some()
        && let Some(last_shown) = order.iter().rposition(|(call, _)| shown.contains(&call.operation))
    {
        order.truncate(last_shown + 1);
        last = None;
    }

    let state = order.last().map_or(automaton.initial(), |(_, state)| *state);
    if automaton.step(state, refused.class).is_some() {
        return None;
    }

    let is_named = |(at, id): &(usize, OperationId)| shown.contains(id) || Some(*at) == last;
    Some(PartialOrder {
        taken: order.iter().map(|(call, _)| call.operation).enumerate().filter(is_named).map(|(_, id)| id).collect(),
        state: automaton.describe(state),
        refused: vec![(refused.operation, refusal(automaton, state, refused))],
    })
}

/// Says why a call is not legal in a state.
fn refusal(automaton: &dyn Automaton, state: State, call: &Call) -> String {
    let holds = automaton.describe(state);
    let found = if holds == InitialByKey::MARKER {
        "the key has its initial value".to_owned()
    } else {
        format!("the value is {holds}")
    };
    match automaton.effect(call.class) {
        Some(Effect::Read(value)) => format!("{found}, but it read {}", automaton.describe(value)),
        Some(Effect::Cas(expected, _)) => {
            format!("{found}, but it replaced {}", automaton.describe(expected))
        }
        _ => format!("it is not possible in the state {holds}"),
    }
}
