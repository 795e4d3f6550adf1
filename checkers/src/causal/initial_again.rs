//! A process that **reads the initial value again** after it has seen another one, although nobody wrote the initial
//! value. That is not sequential, whichever write the process had seen, so no search among writers is needed.
//!
//! ```text
//!   p0  ─[ x → 1 ]──[ x → nil ]─
//! ```

use rustc_hash::{FxHashMap, FxHashSet};

use super::accesses::{Access, Accesses, Kind};
use crate::History;
use crate::history::{Operation, Outcome};
use crate::verdict::Anomaly;

/// Returns the first such read. `initial` is the id of the initial value among the accesses.
pub(super) fn find(history: &History, accesses: &Accesses, initial: u32) -> Option<Anomaly> {
    let restored = restored_keys(history, accesses, initial);

    // For each process and key: the last access to a value other than the initial one.
    let mut seen: FxHashMap<(u32, u32), (Operation<'_>, Access)> = FxHashMap::default();
    for operation in history.operations().filter(|operation| operation.outcome() == Outcome::Ok) {
        for &access in accesses.row(operation.id().0).iter().filter(|access| !restored.contains(&access.key)) {
            let place = (operation.process(), access.key);
            match access.kind {
                Kind::Read if access.value == initial => {
                    let Some(&earlier) = seen.get(&place) else { continue };
                    return Some(describe(accesses, earlier, (operation, access)));
                }
                // The value of such a read was not recorded.
                Kind::Read if access.value == accesses.nil => {}
                Kind::Read | Kind::Write => _ = seen.insert(place, (operation, access)),
                Kind::Own { .. } | Kind::Momentary => {}
            }
        }
    }
    None
}

/// Returns the keys to which some operation may have written the initial value.
fn restored_keys(history: &History, accesses: &Accesses, initial: u32) -> FxHashSet<u32> {
    history
        .operations()
        .filter(|operation| operation.outcome() != Outcome::Fail)
        .flat_map(|operation| accesses.row(operation.id().0))
        .filter(|access| access.kind == Kind::Write && access.value == initial)
        .map(|write| write.key)
        .collect()
}

fn describe(accesses: &Accesses, earlier: (Operation<'_>, Access), later: (Operation<'_>, Access)) -> Anomaly {
    let ((earlier, other), (later, initial)) = (earlier, later);
    let value = |access: Access| accesses.value(later.history(), access.value);
    let place = accesses.keys[initial.key as usize].as_ref().map(|key| format!(" from key {key}")).unwrap_or_default();
    let sentence = format!(
        "client {} read the initial value {}{place} in operation {}, although it had {} {} in operation {}, and nobody \
         wrote {1} there",
        later.client(),
        value(initial),
        later.index(),
        if other.kind == Kind::Read { "read" } else { "written" },
        value(other),
        earlier.index(),
    );
    let mut proof = vec![earlier.id(), later.id()];
    proof.dedup();
    Anomaly { name: "WriteCOInitRead", proof, sentence, ..Anomaly::default() }
}
