//! The counter of all changes of a store.
//!
//! Each change has a revision of its own. So the answers order the changes, and a write that timed out can have taken
//! effect only where they leave a number free.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;

use super::{Change, Request, Tag, written_once};
use crate::History;
use crate::history::EventPosition;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Counting {
    #[default]
    None,
    /// The store may skip numbers, or have clients that are not recorded.
    WithGaps,
    Consecutive,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Revisions {
    counting: Counting,
    /// The revisions that belong to a known change, with the invocation of that change.
    taken: BTreeMap<i64, EventPosition>,
    /// The older revisions that some request reads.
    pub(super) read_later: BTreeSet<i64>,
    /// The revision with which the history begins.
    pub(super) first: i64,
}

impl Revisions {
    pub(super) fn with_gaps(history: &History, requests: &mut [Request]) -> Revisions {
        if requests.iter().all(|request| request.revision.is_none()) {
            return Revisions::default();
        }

        let mut revisions = Revisions { counting: Counting::WithGaps, ..Revisions::default() };
        revisions.assign(history, requests);

        // A search that skips a known change would notice it only much later.
        for (request, operation) in requests.iter_mut().zip(history.operations()) {
            let previous = request.revision.and_then(|revision| revisions.taken.range(..revision).next_back());
            if let Some((previous, _)) = previous.filter(|(_, invoked)| **invoked < operation.completed()) {
                request.follows = *previous;
            }
        }
        revisions
    }

    /// Each change adds one to the revision of the store, and to the version of its keys.
    pub(crate) fn consecutive(first: i64, requests: &[Request]) -> Revisions {
        let read_later = requests.iter().flat_map(Request::scans).filter_map(|scan| scan.at).collect();
        Revisions { counting: Counting::Consecutive, taken: BTreeMap::new(), read_later, first }
    }

    /// Finds the revisions of changes: in their own answers, or in a read of a value that only they wrote.
    pub(crate) fn assign(&mut self, history: &History, requests: &mut [Request]) {
        let once = written_once(requests);
        let mut read_at = FxHashMap::default();
        for (key, seen) in requests.iter().flat_map(Request::shown) {
            if let (Some(value), Some(revision)) = (&seen.value, seen.tag(Tag::Revision).and_then(|tag| tag.number())) {
                read_at.entry((key.clone(), value.clone())).or_insert(revision);
            }
        }
        read_at.retain(|written, revision| once.contains(written) && *revision > self.first);

        for (request, operation) in requests.iter_mut().zip(history.operations()) {
            let read = request.accesses().find_map(|access| match &access.change {
                Change::Put(value) => read_at.get(&(access.key.clone(), value.clone())).copied(),
                _ => None,
            });
            request.revision = request.revision.or(read);
            if let Some(revision) = request.revision.filter(|_| read.is_some() || request.has_changed()) {
                self.taken.entry(revision).or_insert(operation.invoked());
            }
        }
    }

    pub(crate) fn are_used(&self) -> bool {
        self.counting != Counting::None
    }

    pub(crate) fn are_consecutive(&self) -> bool {
        self.counting == Counting::Consecutive
    }

    /// True if a request that changes nothing may still show that the revision has grown.
    pub(super) fn may_skip(&self, request: &Request) -> bool {
        self.counting == Counting::WithGaps && request.revision.is_some_and(|shown| !self.taken.contains_key(&shown))
    }

    /// The least revision after a request, or `None` if its answer is impossible.
    pub(super) fn after(&self, before: i64, request: &Request, has_changed: bool) -> Option<i64> {
        if !self.are_used() {
            return Some(before);
        }

        let least = before.checked_add(has_changed.into())?;
        let Some(shown) = request.revision else {
            return (!has_changed || !self.taken.contains_key(&least)).then_some(least);
        };
        let may_skip = self.counting == Counting::WithGaps && (has_changed || self.may_skip(request));
        (shown == least || shown > least && may_skip).then_some(shown)
    }
}
