//! **Two operations whose versions contradict each other.** Most violations of registers with versions show this way.
//! A search finds them too, but cannot reduce its proof, because every earlier change has a part in a version.
//!
//! ```text
//!   p0  ├─ write → version 5 ─┤
//!   p1                          ├─ read → version 4 ─┤      versions never decrease
//! ```
//!
//! *Cost:* O(n log n).

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Operation, Outcome, ValueId};
use crate::model::{Call, Observed, VersionedRegister};
use crate::sorting::SharedSort;
use crate::verdict::Anomaly;

type Seen<'a> = (Operation<'a>, Observed<'a>);

/// Returns the contradiction that is complete first.
pub(super) fn contradiction(history: &History, model: &VersionedRegister) -> Option<Anomaly> {
    let answered = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
    let mut all: Vec<Seen<'_>> =
        answered.filter_map(|one| Some((one, model.observed(Call::of(one, model))?))).collect();
    all.shared_sort_by_key(|(operation, _)| operation.completed());

    // For each key, the operations that showed a higher version than all before them.
    let mut highest_by_key: FxHashMap<Option<ValueId>, Vec<Seen<'_>>> = FxHashMap::default();
    // For each key and version, the change that led to it, or else its first read.
    let mut known: FxHashMap<(Option<ValueId>, i64), Seen<'_>> = FxHashMap::default();

    for seen @ (operation, observed) in all {
        let highest = highest_by_key.entry(operation.key_id()).or_default();
        let ended = &highest[..highest.partition_point(|(other, _)| other.completed() < operation.invoked())];

        let same = known.entry((operation.key_id(), observed.version)).or_insert(seen);
        let (same_operation, same_observed) = &*same;
        if same_operation.id() != operation.id() && same_observed.is_change && observed.is_change {
            return Some(anomaly("duplicate-version", *same, seen, "only one change can lead to a version"));
        }
        if same_observed.value != observed.value {
            return Some(anomaly("inconsistent-version", *same, seen, "a version has only one value"));
        }

        // A read found its own version, a change the one before it.
        let found_version = observed.version.saturating_sub(observed.is_change.into());
        if let Some(&newer) = ended.last().filter(|(_, other)| other.version > found_version) {
            let name = if observed.is_change { "stale-version" } else { "stale-read" };
            return Some(anomaly(name, newer, seen, "that operation had ended before this one began"));
        }

        if observed.is_change {
            *same = seen;
        }
        if highest.last().is_none_or(|(_, other)| other.version < observed.version) {
            highest.push(seen);
        }
    }
    None
}

fn anomaly(name: &'static str, earlier: Seen<'_>, later: Seen<'_>, reason: &str) -> Anomaly {
    let describe = |(operation, Observed { version, value, is_change }): Seen<'_>| {
        let verb = if is_change { "wrote" } else { "read" };
        format!("client {} {verb} {value} as version {version} {}", operation.client(), operation.ended())
    };
    let key = later.0.key().map(|key| format!("in key {key}, ")).unwrap_or_default();
    let sentence = format!("{key}{}, although {}: {reason}", describe(later), describe(earlier));
    let mut proof = vec![earlier.0.id(), later.0.id()];
    proof.sort_unstable();
    Anomaly { name, proof, sentence, ..Anomaly::default() }
}
