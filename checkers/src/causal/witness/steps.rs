//! The operations of a history as **steps**, each of which needs a value of one key, leaves one, or both.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::causal::accesses::{Accesses, Kind};
use crate::causal::sessions::NONE;
use crate::history::{EventPosition, NEVER, Outcome};

/// The number of a pair of a key and a value.
pub(super) type Version = u32;

/// The index of a [`Step`]. Steps are in order of invocation.
pub(super) type StepId = u32;

/// An operation on one register.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub key: u32,
    pub needs: Option<Version>,
    pub leaves: Option<Version>,
    pub invoked: EventPosition,
    /// [`NEVER`] if the outcome is unknown. Such a step is optional, and its process does not wait for it.
    pub completed: EventPosition,
    /// The previous and the next step of the process that ended `ok`, or [`NONE`].
    pub previous: StepId,
    pub next: StepId,
}

/// The operations that may have happened.
pub(in crate::causal) struct Steps {
    pub(super) all: Vec<Step>,
    /// The initial version of each key.
    pub(super) initial: Vec<Version>,
}

impl Steps {
    /// Returns `None` for transactions. `initial` is the id of the initial value among the accesses.
    pub(crate) fn new(history: &History, accesses: &Accesses, initial: u32) -> Option<Steps> {
        if accesses.transactions {
            return None;
        }
        let mut versions: FxHashMap<(u32, u32), Version> = FxHashMap::default();
        let mut version = |key: u32, value: u32| {
            let next = versions.len() as Version;
            *versions.entry((key, value)).or_insert(next)
        };
        let possible = || history.operations().filter(|operation| operation.outcome() != Outcome::Fail);
        let writes = possible().flat_map(|one| accesses.row(one.id().0)).filter(|access| access.kind == Kind::Write);
        let emptied: FxHashSet<u32> = writes.filter(|write| write.value == accesses.nil).map(|one| one.key).collect();
        let mut all: Vec<Step> = Vec::new();
        let mut last: FxHashMap<u32, StepId> = FxHashMap::default();
        for operation in possible() {
            let row = accesses.row(operation.id().0);
            let of_kind = |kind| row.iter().find(|access| access.kind == kind);
            let is_ok = operation.outcome() == Outcome::Ok;
            let (read, write) = (of_kind(Kind::Read), of_kind(Kind::Write));
            let is_unrecorded = read.is_some_and(|read| {
                read.value == accesses.nil && read.value != initial && !emptied.contains(&read.key)
            });
            if write.is_none() && (!is_ok || is_unrecorded) {
                continue;
            }
            let (id, previous) = (all.len() as StepId, last.get(&operation.process()).copied().unwrap_or(NONE));
            all.push(Step {
                key: row[0].key,
                needs: read.map(|read| version(read.key, read.value)),
                leaves: write.map(|write| version(write.key, write.value)),
                invoked: operation.invoked(),
                completed: if is_ok { operation.completed() } else { NEVER },
                previous,
                next: NONE,
            });
            if is_ok && last.insert(operation.process(), id).is_some() {
                all[previous as usize].next = id;
            }
        }
        Some(Steps { all, initial: (0..accesses.keys.len() as u32).map(|key| version(key, initial)).collect() })
    }
}
