//! The operations of a history as **steps**, each of which needs a value of one key, leaves one, or both.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::causal::accesses::{Accesses, Kind};
use crate::causal::sessions::NONE;
use crate::history::{EventPosition, NEVER, Operation, Outcome};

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

        let emptied = emptied_keys(history, accesses);
        let mut versions = VersionNumbers::default();
        let mut all: Vec<Step> = Vec::new();
        let mut last_by_process: FxHashMap<u32, StepId> = FxHashMap::default();
        for operation in possible_operations(history) {
            let row = accesses.row(operation.id().0);
            let read = row.iter().find(|access| access.kind == Kind::Read);
            let write = row.iter().find(|access| access.kind == Kind::Write);
            let is_ok = operation.outcome() == Outcome::Ok;

            // A read without a result constrains nothing. Nil is no result if the key never held it.
            let is_unrecorded = read.is_some_and(|read| {
                read.value == accesses.nil && read.value != initial && !emptied.contains(&read.key)
            });
            if write.is_none() && (!is_ok || is_unrecorded) {
                continue;
            }

            let id = all.len() as StepId;
            let previous = last_by_process.get(&operation.process()).copied().unwrap_or(NONE);
            all.push(Step {
                key: row[0].key,
                needs: read.map(|read| versions.number(read.key, read.value)),
                leaves: write.map(|write| versions.number(write.key, write.value)),
                invoked: operation.invoked(),
                completed: if is_ok { operation.completed() } else { NEVER },
                previous,
                next: NONE,
            });
            if is_ok && let Some(previous) = last_by_process.insert(operation.process(), id) {
                all[previous as usize].next = id;
            }
        }

        let initial = (0..accesses.keys.len() as u32).map(|key| versions.number(key, initial)).collect();
        Some(Steps { all, initial })
    }
}

/// Numbers the pairs of a key and a value in the order of their first use.
#[derive(Default)]
struct VersionNumbers(FxHashMap<(u32, u32), Version>);

impl VersionNumbers {
    fn number(&mut self, key: u32, value: u32) -> Version {
        let next = self.0.len() as Version;
        *self.0.entry((key, value)).or_insert(next)
    }
}

fn possible_operations(history: &History) -> impl Iterator<Item = Operation<'_>> {
    history.operations().filter(|operation| operation.outcome() != Outcome::Fail)
}

/// Returns the keys to which some operation may have written nil.
fn emptied_keys(history: &History, accesses: &Accesses) -> FxHashSet<u32> {
    possible_operations(history)
        .flat_map(|operation| accesses.row(operation.id().0))
        .filter(|access| access.kind == Kind::Write && access.value == accesses.nil)
        .map(|write| write.key)
        .collect()
}
