//! The visited configurations of a search. A configuration B is skipped if a configuration A that is *as free* was
//! visited before: whenever a legal order continues B, one continues A.
//!
//! A is as free as B if both have the same event and state, and
//! * every observer that has taken effect in B has taken effect in A;
//! * the same *bound* operations, which must take effect and cannot be absorbed, have taken effect in both;
//! * every optional operation that has taken effect in A has taken effect in B, so that no continuation of B uses it;
//! * each write, or change of a string, has the same status in both, or is *absorbed* in A: it may still take effect,
//!   but need not.
//!
//! So a continuation of B, without the operations that have already taken effect in A, is a continuation of A and has
//! no more steps. The shortest order through any skipped configuration could also start from a visited one: no order is
//! lost.
//!
//! *Cost:* one comparison with each configuration of the same event, state and bound operations: mostly none or a few.

use rustc_hash::FxHashMap;

use super::automaton::State;
use super::search::Configuration;
use super::slots::Slots;
use super::timeline::Cursor;

/// The visited configurations. Those with the same [`Key`] form a linked list in `all`, the latest first.
pub(super) struct Visited<S> {
    /// For each key, the index of its latest configuration.
    latest: FxHashMap<Key<S>, u32>,
    all: Vec<Visit<S>>,
}

/// The parts in which two configurations must be equal for one to be as free as the other.
#[derive(PartialEq, Eq, Hash)]
struct Key<S> {
    event: u32,
    state: State,
    /// The bound operations that have taken effect.
    bound: S,
}

/// The parts of a visited configuration that [`is_as_free`] compares.
struct Visit<S> {
    taken: S,
    /// Excludes `taken`.
    absorbed: S,
    /// Index of the previous configuration with the same key.
    previous: u32,
}

/// The index that ends a list.
const END: u32 = u32::MAX;

impl<S: Slots> Default for Visited<S> {
    fn default() -> Self {
        Visited { latest: FxHashMap::default(), all: Vec::new() }
    }
}

impl<S: Slots> Visited<S> {
    /// Number of visited configurations.
    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// Records a configuration at the event of the cursor. Returns false instead if the search can skip it, because an
    /// earlier configuration was *as free*: a legal order continues that one whenever one continues this one.
    pub(crate) fn insert(&mut self, current: &Configuration<S>, cursor: &Cursor<'_, S>) -> bool {
        // Of the calls that have taken effect, the key holds only the *bound* ones, which every order must include and
        // no write can absorb. Whether a call was absorbed no longer matters once it has taken effect.
        let mut bound = current.taken.clone();
        let mut absorbed = current.absorbed.clone();
        for (at, &taken) in current.taken.words().iter().enumerate() {
            bound.words_mut()[at] = taken & cursor.bound.words()[at];
            absorbed.words_mut()[at] &= !taken;
        }

        let key = Key { event: cursor.event as u32, state: current.state, bound };
        let latest = self.latest.entry(key).or_insert(END);

        // Compare with each earlier configuration of this key. `END` is out of range, and so ends the loop.
        let mut index = *latest;
        while let Some(visit) = self.all.get(index as usize) {
            if is_as_free(visit, &current.taken, &absorbed, cursor) {
                return false;
            }
            index = visit.previous;
        }

        self.all.push(Visit { taken: current.taken.clone(), absorbed, previous: *latest });
        *latest = self.all.len() as u32 - 1;
        true
    }

    /// Memory in bytes, including the peak of a collection that is about to grow. `heap_per_set` is the heap memory of
    /// one set of slots.
    pub(crate) fn bytes(&self, heap_per_set: usize) -> usize {
        // The table counts as full from seven eighths of its capacity on. Each place has one control byte.
        let is_table_full = self.latest.len() * 8 > self.latest.capacity() * 7;
        let place = size_of::<(Key<S>, u32)>() + 1;
        let table = peak_capacity(self.latest.capacity(), is_table_full) * place;

        let is_list_full = self.all.len() == self.all.capacity();
        let list = peak_capacity(self.all.capacity(), is_list_full) * size_of::<Visit<S>>();

        // Each visit has two sets, and each key has one.
        let sets = 2 * self.all.len() + self.latest.len();
        table + list + sets * heap_per_set
    }
}

/// The most elements for which a collection soon holds memory. A full one doubles, and its old memory exists beside the
/// new for a while.
#[inline]
fn peak_capacity(capacity: usize, is_full: bool) -> usize {
    if is_full { 3 * capacity } else { capacity }
}

/// True if a legal order continues the visited configuration A whenever one continues B, which has the same key. The
/// module's header proves the conditions. Each word of the sets compares 64 calls at once.
fn is_as_free<S: Slots>(a: &Visit<S>, b_taken: &S, b_absorbed: &S, cursor: &Cursor<'_, S>) -> bool {
    for (at, &taken_in_a) in a.taken.words().iter().enumerate() {
        let absorbed_in_a = a.absorbed.words()[at];
        let taken_in_b = b_taken.words()[at];
        let absorbed_in_b = b_absorbed.words()[at];

        let observers = cursor.observers.words()[at];
        let writes = cursor.writes.words()[at];
        let other_changes = cursor.movers.words()[at] & !writes;

        // A is less free if it still has to place an observer that B has placed,
        let observed_only_in_b = observers & taken_in_b & !taken_in_a;
        // or has used up an optional call that B can still use (the key makes the mandatory ones equal),
        let used_only_in_a = other_changes & taken_in_a & !taken_in_b;
        // or differs in a write that is not absorbed in A. An absorbed write may take effect, but need not.
        let status_differs = (taken_in_a ^ taken_in_b) | (absorbed_in_a ^ absorbed_in_b);
        let writes_less_free_in_a = writes & status_differs & !absorbed_in_a;

        if (observed_only_in_b | used_only_in_a | writes_less_free_in_a) != 0 {
            return false;
        }
    }
    true
}
