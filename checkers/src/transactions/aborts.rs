//! Transactions of unknown outcome at levels that allow reads of aborted transactions.
//!
//! ```text
//!   T1 (ok)     append x 1   r x → [2 1]        x: 2 before 1        T2 before T1
//!   T2 (info)   append x 2   append x 3                              T1 before T2, if 3 was ever appended
//! ```
//!
//! If another transaction read a write of T2, then T2 committed, but this conclusion requires a level without aborted
//! reads. At read uncommitted, T2 may have been aborted, and its writes are then not ordered. So a cycle of writes that
//! needs T2 is not a G0. It violates read committed, like any cycle of ww and wr edges: it is a G1c.

use crate::History;
use crate::history::{OperationId, Outcome};

use super::Inferred;
use super::allowance::Allowance;
use super::cycles::{self, Cycle};
use super::micro::MicroOperations;

/// The cycles of writes, and their names if one of the transactions may have been aborted.
pub(super) const OF_WRITES: [(&str, &str); 3] =
    [("G0", "G1c"), ("G0-process", "G1c-process"), ("G0-realtime", "G1c-realtime")];

/// True for a cycle of writes that disappears if transactions of unknown outcome were aborted.
pub(super) fn needs_unknown_outcome(history: &History, cycle: &Cycle) -> bool {
    let is_unknown = |row: u32| history.operation(OperationId(row)).outcome() == Outcome::Info;
    OF_WRITES.iter().any(|(name, _)| *name == cycle.name) && cycle.steps.iter().any(|step| is_unknown(step.from))
}

/// Replaces such cycles by cycles of transactions that certainly committed. If there are none, renames them to the
/// anomaly that remains.
pub(super) fn rename(
    history: &History,
    micro: &MicroOperations<'_>,
    if_aborted: &Inferred,
    found: &mut Vec<Cycle>,
    allowance: &mut Allowance,
) {
    let Inferred { dependencies, took_effect, nodes, .. } = if_aborted;
    let cyclic = cycles::cyclic(history, micro, dependencies, took_effect, *nodes, allowance);
    let mut certain = cyclic.map_or_else(Vec::new, |cyclic| cycles::find_of_writes(&cyclic, allowance));

    for cycle in found.iter_mut().filter(|cycle| needs_unknown_outcome(history, cycle)) {
        if let Some(at) = certain.iter().position(|other| other.name == cycle.name) {
            *cycle = certain.swap_remove(at);
        } else if let Some((_, name)) = OF_WRITES.iter().find(|(name, _)| *name == cycle.name) {
            cycle.name = name;
        }
    }

    // Keeps one cycle of each kind.
    let mut known: Vec<&str> = Vec::new();
    found.retain(|cycle| {
        let is_new = !known.contains(&cycle.name);
        known.push(cycle.name);
        is_new
    });
}
