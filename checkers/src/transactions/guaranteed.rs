//! The order of accesses to each key that a system guarantees although the history alone does not reveal it.
//!
//! ```text
//!   T1 touches x ├──────┤
//!   T2 touches x            ├─────┤      with linearizable keys, T1's accesses to x come before T2's
//!   T3 touches x                ├─────┤  the same follows for T1 and T3
//! ```

use std::collections::VecDeque;

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{NEVER, OperationId, Outcome};

use super::allowance::{Allowance, Late};

/// Adds pairs of indices into `rows`, transactions that touch one key, of which the first ended before the second
/// began. Pairs that follow from others are left out.
///
/// *Cost:* the number of transactions times the clients that touch the key at once.
pub(super) fn in_real_time(
    history: &History,
    rows: &[u32],
    allowance: &Allowance,
    pairs: &mut Vec<(usize, usize)>,
) -> Result<(), Late> {
    let mut events: Vec<(u32, bool, usize)> = Vec::new();
    for (at, row) in rows.iter().enumerate() {
        let operation = history.operation(OperationId(*row));
        events.push((operation.invoked(), true, at));
        if operation.outcome() == Outcome::Ok && operation.completed() != NEVER {
            events.push((operation.completed(), false, at));
        }
    }
    events.sort_unstable();
    // The latest ends. Everything else ended before one of these began.
    let mut newest: VecDeque<(u32, usize)> = VecDeque::new();
    let mut latest_begin = 0;
    for (step, (position, begins, at)) in events.into_iter().enumerate() {
        allowance.check_time(step)?;
        if begins {
            pairs.extend(newest.iter().map(|&(_, earlier)| (earlier, at)));
            continue;
        }
        latest_begin = latest_begin.max(history.operation(OperationId(rows[at])).invoked());
        while newest.front().is_some_and(|(ended, _)| *ended < latest_begin) {
            newest.pop_front();
        }
        newest.push_back((position, at));
    }

    if history.has_ties() {
        in_sessions(history, rows, pairs);
    }
    Ok(())
}

/// Like [`in_real_time`], for successive transactions of one session. A transaction of unknown outcome may take effect
/// after the next ones of its session.
pub(super) fn in_sessions(history: &History, rows: &[u32], pairs: &mut Vec<(usize, usize)>) {
    let mut last: FxHashMap<u32, usize> = FxHashMap::default();
    for (at, row) in rows.iter().enumerate() {
        let operation = history.operation(OperationId(*row));
        pairs.extend(last.get(&operation.process()).map(|&before| (before, at)));
        if operation.outcome() == Outcome::Ok {
            last.insert(operation.process(), at);
        }
    }
}
