//! The distinguishable states of a string: the prefixes of the strings that gets returned, and one state for all other
//! strings.
//!
//! ```text
//!   returned: "ab", "ac"      "" ──a──► "a" ──b──► "ab"
//!                                        └───c──► "ac"      everything else: unseen, until the next put
//! ```
//!
//! If a string is not a prefix of a returned one, it stays so whatever is appended. No get is legal in it, and the
//! effect of a put never depends on the state. So all such strings are merged into one state.
//!
//! *Cost:* the returned strings are sorted once. A state is a range of them with a common prefix, and the length of
//! that prefix. A step is a binary search, and nothing is copied.

use indexmap::IndexSet;
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::linearizability::automaton::{Automaton, Call, Class, Growth, State, table_bytes};

use super::{Change, Get, GrowingString};

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Action<'a> {
    Put(&'a str),
    Append(&'a str),
    /// Returns the string at this index of the sorted ones.
    Get(u32),
}

pub(super) struct Prefixes<'a> {
    /// Sorted.
    shown: Vec<&'a str>,
    actions: IndexSet<Action<'a>, FxBuildHasher>,
    states: IndexSet<Prefix, FxBuildHasher>,
    steps: FxHashMap<(State, Class), State>,
}

/// The common prefix of the returned strings in `from..to`.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Prefix {
    from: u32,
    to: u32,
    bytes: u32,
}

/// All strings that are not a prefix of a returned one.
const UNSEEN: Prefix = Prefix { from: u32::MAX, to: u32::MAX, bytes: u32::MAX };

/// The state of [`UNSEEN`].
const UNSEEN_STATE: State = 1;

impl<'a> Prefixes<'a> {
    /// Returns the operations as calls, and the automaton that interprets them.
    pub(crate) fn new(string: &GrowingString<'a>) -> (Vec<Call>, Prefixes<'a>) {
        let mut shown = string.shown.clone();
        shown.sort_unstable();
        let nothing = Prefix { from: 0, to: shown.len() as u32, bytes: 0 };
        let states = IndexSet::from_iter([nothing, UNSEEN]);
        let mut prefixes = Prefixes { shown, actions: IndexSet::default(), states, steps: FxHashMap::default() };

        let mut calls = Vec::with_capacity(string.changes.len() + string.gets.len());
        for &Change { operation, text, is_put, invoked, completed, must } in &string.changes {
            let action = if is_put { Action::Put(text) } else { Action::Append(text) };
            let class = prefixes.actions.insert_full(action).0 as Class;
            calls.push(Call { operation, class, invoked, closed: completed, must });
        }
        for &Get { operation, shown, invoked, completed } in &string.gets {
            let place = prefixes.shown.partition_point(|other| *other < string.shown[shown as usize]);
            let class = prefixes.actions.insert_full(Action::Get(place as u32)).0 as Class;
            calls.push(Call { operation, class, invoked, closed: completed, must: true });
        }

        calls.sort_unstable_by_key(|call| call.invoked);
        let calls = prefixes.without_unobserved(calls);
        (calls, prefixes)
    }

    /// Returns the state after `text` was appended.
    fn extended(&self, Prefix { from, to, bytes }: Prefix, text: &str) -> Prefix {
        let text = text.as_bytes();
        let rest = |shown: &&'a str| &shown.as_bytes()[bytes as usize..];
        let all = &self.shown[from as usize..to as usize];
        let first = all.partition_point(|shown| rest(shown) < text);
        let last = first + all[first..].partition_point(|shown| rest(shown).starts_with(text));
        if first == last {
            return UNSEEN;
        }
        Prefix { from: from + first as u32, to: from + last as u32, bytes: bytes + text.len() as u32 }
    }

    fn shows(&self, Prefix { from, bytes, .. }: Prefix, shown: u32) -> bool {
        from == shown && self.shown.get(shown as usize).is_some_and(|shown| shown.len() == bytes as usize)
    }
}

impl Automaton for Prefixes<'_> {
    fn initial(&self) -> State {
        0
    }

    fn step(&mut self, state: State, class: Class) -> Option<State> {
        let here = self.states[state as usize];
        let action = self.actions[class as usize];
        if let Action::Get(shown) = action {
            return self.shows(here, shown).then_some(state);
        }

        // The effect of a put does not depend on the state.
        let memo_key = (if let Action::Put(_) = action { 0 } else { state }, class);
        if let Some(&next) = self.steps.get(&memo_key) {
            return Some(next);
        }

        let next = match action {
            Action::Put(text) => self.extended(self.states[0], text),
            Action::Append(_) if here == UNSEEN => UNSEEN,
            Action::Append(text) => self.extended(here, text),
            Action::Get(_) => here,
        };
        let next = self.states.insert_full(next).0 as State;
        self.steps.insert(memo_key, next);
        Some(next)
    }

    fn observes(&self, class: Class) -> bool {
        matches!(self.actions[class as usize], Action::Get(_))
    }

    fn growth(&self, class: Class) -> Option<Growth> {
        match self.actions[class as usize] {
            Action::Put(_) => Some(Growth::Overwrites),
            Action::Append(_) => Some(Growth::Extends),
            Action::Get(_) => None,
        }
    }

    fn is_unseen(&self, state: State) -> bool {
        state == UNSEEN_STATE
    }

    fn may_grow_to(&self, state: State, class: Class) -> bool {
        let Prefix { from, to, .. } = self.states[state as usize];
        match self.actions[class as usize] {
            Action::Get(shown) => (from..to).contains(&shown),
            Action::Put(_) | Action::Append(_) => true,
        }
    }

    /// Removes optional gets, and optional puts whose text begins no returned string: only another put can follow
    /// those.
    fn without_unobserved(&self, mut calls: Vec<Call>) -> Vec<Call> {
        calls.retain(|call| {
            call.must
                || match self.actions[call.class as usize] {
                    Action::Get(_) => false,
                    Action::Put(text) => self.extended(self.states[0], text) != UNSEEN,
                    Action::Append(_) => true,
                }
        });
        calls
    }

    fn forget(&mut self) {
        self.states.truncate(UNSEEN_STATE as usize + 1);
        self.states.shrink_to_fit();
        self.steps = FxHashMap::default();
    }

    fn bytes(&self) -> u64 {
        let states = table_bytes(self.states.len(), self.states.capacity(), size_of::<Prefix>() + 16);
        states + table_bytes(self.steps.len(), self.steps.capacity(), size_of::<((State, Class), State)>())
    }

    fn describe(&self, state: State) -> String {
        let Prefix { from, bytes, .. } = self.states[state as usize];
        match self.shown.get(from as usize) {
            Some(shown) => super::words::quoted(&shown[..bytes as usize]),
            None => "a string that no get returned".to_owned(),
        }
    }
}
