//! **Repeating values**, counted. In any container, no value is taken more often than it was put in.
//!
//! ```text
//!   p0  ──[ put 4 ]──────────────[ put 4 ]─────
//!   p1  ────────────[ take → 4 ]───────────────      not linearizable: two takes of 4 had completed when
//!   p2  ────────────[ take → 4 ]───────────────      only one put of 4 had begun
//! ```
//!
//! *Method:* a put counts from its invocation, also if its outcome is unknown, and a take counts from its completion.
//! For an unordered queue that was never found empty, the condition is also sufficient: each put can take effect when
//! it begins, each take when it completes.
//!
//! *Source:* the definition.
//!
//! *Cost:* O(n log n), to sort the operations by the time from which they count.

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{EventPosition, OperationId, Outcome, Value, ValueId};

use super::Decision;
use super::elements::Words;
use super::phrases::place;

/// Looks for values that were taken more often than they had been put in. Returns the one that proves it with the
/// fewest operations.
pub(super) fn violation(history: &History, operations: &[OperationId], words: &Words) -> Option<Decision> {
    let put = history.id_of(&Value::text(words.put));
    let empty = history.id_of(&Value::text("empty"));

    // Invocations of puts and completions of takes: position, value, whether it is a put, and the operation.
    let mut moments: Vec<(EventPosition, ValueId, bool, OperationId)> = Vec::with_capacity(operations.len());
    for operation in operations.iter().map(|&id| history.operation(id)) {
        if operation.outcome() == Outcome::Fail {
            continue;
        }
        if Some(operation.function_id()) == put {
            moments.push((operation.invoked(), operation.argument_id(), true, operation.id()));
        } else if operation.outcome() == Outcome::Ok
            && operation.result_id() != ValueId::NIL
            && Some(operation.result_id()) != empty
        {
            moments.push((operation.completed(), operation.result_id(), false, operation.id()));
        }
    }
    moments.sort_unstable_by_key(|&(position, ..)| position);

    // The number of puts and takes of each value so far. `fewest` is the shortest violation: its length, the index of
    // its last take, and its value.
    let mut counts: FxHashMap<ValueId, (usize, usize)> = FxHashMap::default();
    let mut fewest: Option<(usize, usize, ValueId)> = None;
    for (at, &(_, value, is_put, _)) in moments.iter().enumerate() {
        let (puts, takes) = counts.entry(value).or_default();
        *(if is_put { &mut *puts } else { &mut *takes }) += 1;
        let operations = *puts + *takes;
        if takes > puts && fewest.is_none_or(|(least, ..)| operations < least) {
            fewest = Some((operations, at, value));
        }
    }

    let (count, last, value) = fewest?;
    let of_value = moments[..=last].iter().filter(|(_, other, ..)| *other == value);
    let mut proof: Vec<OperationId> = of_value.map(|&(.., id)| id).collect();
    proof.sort_unstable();

    let (.., last_take) = moments[last];
    let take = history.operation(last_take);
    // The shortest violation has exactly one more take than puts.
    let takes = count / 2 + 1;
    let times = |count: usize| match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        more => format!("{more} times"),
    };
    let sentence = format!(
        "{value} was {taken} from {place} {takes} up to client {process}'s {take} {ended}, although {the_put} it had begun {puts} by then",
        value = history.value(value),
        taken = words.taken,
        place = place(words.container, take),
        takes = times(takes),
        process = take.client(),
        take = words.take,
        ended = take.ended(),
        the_put = words.putting,
        puts = if takes == 1 { "not even once".to_owned() } else { format!("only {}", times(takes - 1)) },
    );
    let name = if takes == 1 { words.never_put } else { "duplicated-element" };
    Some(Decision::Illegal { operations: proof, name, sentence })
}
