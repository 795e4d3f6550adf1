//! The keys of a history, with the activity on each.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, ValueId};

use crate::explain::long_values::LongValues;
use crate::explain::witness::Witness;
use crate::text::{grouped, visible};

/// The maximum number of keys listed.
const MAX_KEYS: usize = 40;

pub(crate) struct KeyRow {
    pub key: String,
    /// The key as it appears in the timeline's data.
    pub link: String,
    /// The letters of the witness operations on this key.
    pub letters: String,
    /// The numbers of `ok`, `fail` and `info`.
    pub outcomes: [String; 3],
    /// The number of processes that accessed it.
    pub processes: String,
    /// The number of distinct arguments.
    pub values: String,
}

#[derive(Default)]
struct Seen {
    outcomes: [u64; 3],
    processes: BTreeSet<u32>,
    values: BTreeSet<ValueId>,
}

/// Returns the keys and their total number. Keys of the witness come first, then those with the most operations.
pub(crate) fn rows(history: &History, witness: Option<&Witness>) -> (Vec<KeyRow>, usize) {
    let mut keys: BTreeMap<ValueId, Seen> = BTreeMap::new();
    for operation in history.operations() {
        let Some(key) = operation.key_id() else { continue };
        let seen = keys.entry(key).or_default();
        seen.outcomes[operation.outcome() as usize] += 1;
        seen.processes.insert(operation.process());
        if operation.argument_id() != ValueId::NIL {
            seen.values.insert(operation.argument_id());
        }
    }
    let letters = |key: ValueId| -> Vec<&str> {
        let proofs = witness.iter().flat_map(|witness| &witness.proofs);
        proofs.filter(|proof| history.operation(proof.id).key_id() == Some(key)).map(|proof| &*proof.letter).collect()
    };
    let all = keys.len();
    let mut keys: Vec<(ValueId, Seen, String)> =
        keys.into_iter().map(|(key, seen)| (key, seen, letters(key).join(" "))).collect();
    keys.shared_sort_by_key(|(key, seen, letters)| {
        (letters.is_empty(), std::cmp::Reverse(seen.outcomes.iter().sum::<u64>()), *key)
    });
    keys.truncate(MAX_KEYS);

    let names = LongValues::new(keys.iter().map(|(key, ..)| history.value(*key).to_string()).collect());
    let rows = keys.into_iter().map(|(key, seen, letters)| KeyRow {
        key: names.fitted(&history.value(key).to_string(), 80),
        link: visible(&history.value(key).to_string()),
        letters,
        outcomes: seen.outcomes.map(grouped),
        processes: grouped(seen.processes.len() as u64),
        values: grouped(seen.values.len() as u64),
    });
    (rows.collect(), all)
}
