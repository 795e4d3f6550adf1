//! The beginning of an order of calls that respects real time and the order of each process.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{EventPosition, NEVER};
use crate::linearizability::automaton::Call;

/// The position of a call in [`Prefix::calls`].
pub(super) type CallId = u32;

pub(super) struct Prefix {
    /// Sorted by invocation.
    pub calls: Vec<Call>,
    /// The number of later calls after which an optional call expires.
    pub lifetime: Option<u32>,
    /// For each call: the next one of its process.
    next: Vec<Option<CallId>>,
    /// The calls that are left and wait for none of their process: the optional ones, and the others.
    ready: [BTreeSet<CallId>; 2],
}

impl Prefix {
    pub(crate) fn new(history: &History, calls: Vec<Call>) -> Prefix {
        assert!(calls.is_sorted_by_key(|call| call.invoked), "the calls are sorted by invocation");

        let mut first: FxHashMap<u32, CallId> = FxHashMap::default();
        let mut next = vec![None; calls.len()];
        for (id, call) in calls.iter().enumerate().rev() {
            next[id] = first.insert(history.operation(call.operation).process(), id as CallId);
        }

        let mut prefix = Prefix { calls, lifetime: None, next, ready: Default::default() };
        first.into_values().for_each(|id| prefix.set_ready(Some(id), true));
        prefix
    }

    pub(crate) fn call(&self, id: CallId) -> Call {
        self.calls[id as usize]
    }

    /// The first completion among the calls that must still take effect, or [`NEVER`].
    pub(crate) fn due(&self) -> EventPosition {
        let mut due = NEVER;
        for call in self.ready[1].iter().map(|id| self.call(*id)) {
            if call.invoked > due {
                break;
            }
            due = due.min(call.closed);
        }
        due
    }

    /// The calls that may come next: those that must take effect, or the optional ones.
    pub(crate) fn enabled(&self, must: bool) -> impl Iterator<Item = CallId> {
        let due = self.due();
        let first = if must { 0 } else { self.first_unexpired() };
        self.ready[usize::from(must)].range(first..).copied().take_while(move |id| self.call(*id).invoked < due)
    }

    pub(crate) fn first_unexpired(&self) -> CallId {
        self.lifetime.zip(self.ready[1].first()).map_or(0, |(lifetime, first)| first.saturating_sub(lifetime))
    }

    /// A call, and the later ones of its process that begin in the tick in which it ends.
    pub(crate) fn with_ties(&self, id: CallId) -> impl Iterator<Item = Call> {
        let own = std::iter::successors(Some(id), |id| self.next[*id as usize]).map(|id| self.call(id));
        own.take_while(move |call| call.invoked < self.call(id).closed)
    }

    pub(crate) fn set_taken(&mut self, id: CallId, is_taken: bool) {
        if self.mark(id, !is_taken).must {
            self.set_ready(self.next[id as usize], is_taken);
        }
    }

    /// Nothing waits for an optional call, so this covers a process up to its next call that must take effect.
    fn set_ready(&mut self, mut first: Option<CallId>, is_ready: bool) {
        while let Some(id) = first
            && !self.mark(id, is_ready).must
        {
            first = self.next[id as usize];
        }
    }

    fn mark(&mut self, id: CallId, is_ready: bool) -> Call {
        let call = self.call(id);
        let ready = &mut self.ready[usize::from(call.must)];
        if is_ready {
            ready.insert(id);
        } else {
            ready.remove(&id);
        }
        call
    }
}
