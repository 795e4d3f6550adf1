//! **All stale reads** of registers, in one pass. A search for each of them would take quadratic time.
//!
//! ```text
//!   ├─ write 1 ─┤  ├─ write 2 ─┤  ├─ read → 1 ─┤      every write of 1 had ended before the write of 2 began
//! ```
//!
//! *Cost:* O(n log n).

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, Outcome, Value, ValueId};
use crate::linearizability::{had_done, not_restored};
use crate::verdict::Anomaly;

use super::Wrong;

/// The writes of one key, in order of invocation.
#[derive(Default)]
struct Writes<'a> {
    /// For each value: the invocation of each possible write, and the write up to it that ends last.
    of_value: FxHashMap<&'a Value, Vec<(EventPosition, Operation<'a>)>>,
    /// The invocation of each acknowledged write, and the write that ends first among it and the later ones.
    acknowledged: Vec<(EventPosition, Operation<'a>)>,
}

/// Returns the reads whose value had certainly been overwritten before they began.
pub(super) fn find(history: &History, initial: Option<&Value>) -> Vec<Wrong> {
    let mut keys: FxHashMap<Option<ValueId>, Writes<'_>> = FxHashMap::default();
    for write in history.operations().filter(|operation| operation.outcome() != Outcome::Fail) {
        let Some(value) = written(write) else { continue };
        let writes = keys.entry(write.key_id()).or_default();
        let same = writes.of_value.entry(value).or_default();
        let last = same.last().map(|(_, last)| *last).filter(|last| end(*last) > end(write));
        same.push((write.invoked(), last.unwrap_or(write)));
        writes.acknowledged.extend((write.outcome() == Outcome::Ok).then_some((write.invoked(), write)));
    }
    for Writes { acknowledged, .. } in keys.values_mut() {
        for at in (1..acknowledged.len()).rev() {
            if end(acknowledged[at].1) < end(acknowledged[at - 1].1) {
                acknowledged[at - 1].1 = acknowledged[at].1;
            }
        }
    }
    let reads = history.operations().filter(|one| one.function() == "read" && one.outcome() == Outcome::Ok);
    reads.filter_map(|read| keys.get(&read.key_id())?.judge(read, initial.unwrap_or(&Value::Nil))).collect()
}

impl<'a> Writes<'a> {
    fn judge(&self, read: Operation<'a>, initial: &Value) -> Option<Wrong> {
        let same = self.of_value.get(read.result()).map_or(&[][..], Vec::as_slice);
        let source = same[..same.partition_point(|(invoked, _)| *invoked < read.completed())].last().map(|one| one.1);
        let later = match source {
            Some(source) => self.acknowledged.partition_point(|(invoked, _)| *invoked < end(source)),
            None if read.result() == initial => 0,
            None => return None,
        };
        let (_, newer) = *self.acknowledged.get(later).filter(|(_, newer)| end(*newer) < read.invoked())?;
        let place = read.key().map_or("the object".to_owned(), |key| format!("key {key}"));
        let (process, value) = (read.client(), read.result());
        let sentence =
            format!("client {process} read {value} from {place} {}, although {}", read.ended(), had_done(newer));
        let why = vec![not_restored(&value.to_string(), &place, newer, read)];
        let (proof, sources) = (vec![newer.id(), read.id()], source.map(Operation::id).into_iter().collect());
        let anomaly = Anomaly { name: "stale-read", proof, sources, sentence, why, ..Anomaly::default() };
        Some(Wrong { operation: read.id(), anomaly })
    }
}

fn written(operation: Operation<'_>) -> Option<&Value> {
    match operation.function() {
        "write" => Some(operation.argument()),
        "cas" if *operation.result() != Value::Bool(false) => operation.argument().as_pair().map(|(_, new)| new),
        _ => None,
    }
}

/// The event by which a write has taken effect, if it ever does.
fn end(write: Operation<'_>) -> EventPosition {
    if write.outcome() == Outcome::Ok { write.completed() } else { NEVER }
}
