//! Selects the keys whose value after each operation a page shows.

use shakedown_checkers::History;
use shakedown_checkers::check::Question;
use shakedown_checkers::states::{KeyStates, key_states};

use crate::explain::witness::Witness;
use crate::record::RunRecord;
use crate::text::grouped;

/// The maximum number of operations with a value on a page.
const OPERATIONS: usize = 4_000;
/// Longer histories are not examined.
const LONGEST_HISTORY: usize = 20_000;

/// Returns the values of the keys, first those of the witness. Returns nothing if no model of single keys fits, or if
/// the history is long.
pub(crate) fn of(
    record: &RunRecord,
    history: &History,
    question: Option<&Question>,
    witness: Option<&Witness>,
) -> Vec<KeyStates> {
    if history.len() > LONGEST_HISTORY {
        return Vec::new();
    }

    let proof: Vec<_> = witness.iter().flat_map(|witness| &witness.proofs).map(|proof| proof.id).collect();
    let states = key_states(history, question, &proof, OPERATIONS);

    // Values that contradict the verdict come from another model than the one that was checked.
    let is_linearizable = record.fingerprint.iter().any(|level| level == "linearizable");
    if is_linearizable && !states.iter().all(KeyStates::is_legal) {
        return Vec::new();
    }
    states
}

/// Returns the reason why the page lacks the values of some keys, if it is the size of the history.
pub(crate) fn missing(history: &History, states: &[KeyStates]) -> Option<String> {
    let limit = if history.len() > LONGEST_HISTORY {
        format!("histories of up to {} operations", grouped(LONGEST_HISTORY as u64))
    } else if !states.is_empty() && history.len() > OPERATIONS {
        format!("some keys, with {} operations in all", grouped(OPERATIONS as u64))
    } else {
        return None;
    };
    Some(format!("The value after each operation is shown only for {limit}."))
}
