//! The primary's view of its replicas. It determines how many copies a write has, and when a semi-synchronous primary
//! stops waiting for them.

use std::sync::Arc;
use std::time::Duration;

use crate::consensus::raft::{Index, NodeId, Snapshot};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::tuning::Tuning;

use super::policy::Policy;

/// The entries that are sent to a replica before it confirms any of them.
const WINDOW: Index = 256;
/// The time after which a semi-synchronous primary acknowledges writes without a replica. MySQL waits for 10 seconds.
pub(crate) const FALLBACK: Duration = Duration::from_millis(200);
/// A replica has caught up when it lacks no more entries than this.
const CAUGHT_UP: Index = 8;

/// A semi-synchronous primary stops or resumes waiting for its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Waiting {
    /// The primary stops waiting.
    Ends,
    /// The primary waits again, because a replica has caught up.
    Resumes,
}

/// The state that only the primary of the current epoch has.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leading {
    /// The index of its first entry. Everything before it was written by older primaries.
    pub first: Index,
    /// The end of its lease.
    pub lease: Duration,
    /// The index up to which writes may be acknowledged.
    pub copied: Index,
    /// True if the primary acknowledges writes without a replica, because none has confirmed any for too long.
    pub is_alone: bool,
    /// The last time at which no write waited for copies, or at which one got a copy.
    progressed: Duration,
    /// The index up to which the log had enough copies at that time.
    confirmed: Index,
    /// The replicas by node index, with an unused entry for the primary itself.
    replicas: Vec<Progress>,
    /// With a planted defect, the index up to which each replica had the log when this node last led.
    believed: Vec<Index>,
    /// With a planted defect, the witness counts as a copy.
    pub counts_witness: bool,
    me: NodeId,
    pub(crate) tuning: Tuning,
}

/// The log of a replica, as far as the primary knows.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Progress {
    /// The replica has the primary's log up to here on disk.
    held: Index,
    /// The next entry to be sent; 0 if the replica needs the primary's state.
    next: Index,
    /// The state that is being sent instead of entries, and the position of the next piece.
    snapshot: Option<(Arc<Snapshot>, u64)>,
}

impl Leading {
    /// The state of a new primary whose first entry has this index. It first assumes that all replicas have the
    /// preceding entry; their replies correct this.
    pub(crate) fn new(me: NodeId, nodes: NodeId, first: Index, lease: Duration, now: Duration) -> Leading {
        Leading {
            first,
            lease,
            copied: 0,
            is_alone: false,
            progressed: now,
            confirmed: 0,
            replicas: vec![Progress { held: 0, next: first, snapshot: None }; nodes.into()],
            believed: vec![0; nodes.into()],
            counts_witness: false,
            me,
            tuning: Tuning::default(),
        }
    }

    /// Planted defect: reuses the progress of the replicas from the last time this node led, although they may have
    /// removed entries since. Returns true if this counts copies that do not exist.
    pub(crate) fn keep_progress(&mut self, former: &Leading) -> bool {
        self.believed = former.replicas.iter().map(|replica| replica.held).collect();
        self.replicas().any(|node| self.believed[usize::from(node)] >= self.first)
    }

    /// Determines which writes may be acknowledged, if the primary has the log up to `own` on disk.
    pub(crate) fn count_copies(&mut self, policy: Policy, own: Index, now: Duration) -> Option<Waiting> {
        let copies = policy.copies.among(self.replicas.len() as NodeId) - usize::from(self.counts_witness);
        let held = self.with_copies(copies, own);
        let has_progressed = held > self.confirmed;
        if has_progressed || held >= own {
            self.progressed = now;
        }
        self.confirmed = held;
        let mut change = None;
        if policy.falls_back && self.is_alone && has_progressed && held + CAUGHT_UP >= own {
            self.is_alone = false;
            change = Some(Waiting::Resumes);
        } else if policy.falls_back && !self.is_alone && now >= self.progressed + FALLBACK {
            self.is_alone = true;
            change = Some(Waiting::Ends);
        }
        self.copied = match change {
            // The writes that no client has been told about yet wait for the replica, too.
            Some(Waiting::Resumes) => held,
            _ => self.copied.max(if self.is_alone { self.with_copies(1, own) } else { held }),
        };
        change
    }

    /// All replicas.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = NodeId> + use<> {
        let me = self.me;
        (0..self.replicas.len() as NodeId).filter(move |node| *node != me)
    }

    /// The next entry for a replica; `None` if it must first confirm earlier ones, or receives the primary's state.
    pub(crate) fn next(&self, replica: NodeId) -> Option<Index> {
        let Progress { held, next, snapshot } = &self.replicas[usize::from(replica)];
        (snapshot.is_none() && *next <= (*held).max(self.first) + self.tuning.entries_in_flight(WINDOW))
            .then_some(*next)
    }

    /// True if a replica needs the primary's state, because the log begins after `base`.
    pub(crate) fn needs_snapshot(&self, replica: NodeId, base: Index) -> bool {
        let progress = &self.replicas[usize::from(replica)];
        progress.snapshot.is_none() && progress.next <= base
    }

    /// The state that is being sent to a replica, and the position of the next piece.
    pub(crate) fn snapshot(&self, replica: NodeId) -> Option<&(Arc<Snapshot>, u64)> {
        self.replicas[usize::from(replica)].snapshot.as_ref()
    }

    /// Records that a replica gets this state first, and then the entries after it.
    pub(crate) fn begin_snapshot(&mut self, replica: NodeId, snapshot: Arc<Snapshot>) {
        let progress = &mut self.replicas[usize::from(replica)];
        progress.next = snapshot.index + 1;
        progress.snapshot = Some((snapshot, 0));
    }

    /// Records the next piece that a replica needs. Returns false for a late request.
    pub(crate) fn continue_snapshot(&mut self, replica: NodeId, index: Index, wanted: u64) -> bool {
        match &mut self.replicas[usize::from(replica)].snapshot {
            Some((snapshot, offset)) if snapshot.index == index && *offset != wanted => *offset = wanted,
            _ => return false,
        }
        true
    }

    /// The entry before the next one, which a heartbeat names.
    pub(crate) fn sent(&self, replica: NodeId) -> Index {
        self.replicas[usize::from(replica)].next.saturating_sub(1)
    }

    /// Records that entries before `next` were sent.
    pub(crate) fn advance(&mut self, replica: NodeId, next: Index) {
        self.replicas[usize::from(replica)].next = next;
    }

    /// Records that a replica has the log up to `index`.
    pub(crate) fn holds(&mut self, replica: NodeId, index: Index) {
        let progress = &mut self.replicas[usize::from(replica)];
        progress.held = progress.held.max(index);
        progress.next = progress.next.max(index + 1);
        progress.snapshot = None;
    }

    /// Records that a replica lacks an entry that was sent. Its log can match only up to `index`. If that is 0, the
    /// replica needs the primary's state.
    pub(crate) fn lacks(&mut self, replica: NodeId, index: Index) {
        let progress = &mut self.replicas[usize::from(replica)];
        if progress.snapshot.is_none() {
            let known = index.max(progress.held);
            // Appends are pipelined, and the refusals of the later ones must not undo that of the first.
            progress.next = progress.next.min(if known == 0 { 0 } else { known + 1 });
        }
    }

    /// The index up to which a replica counts as a copy.
    pub(crate) fn held_by(&self, replica: NodeId) -> Index {
        self.replicas[usize::from(replica)].held.max(self.believed[usize::from(replica)])
    }

    /// The index up to which `copies` nodes have the log, if the primary has it up to `own`. Zero until an entry of
    /// this epoch has that many copies. Before that, a node whose log ends in a later epoch could still replace older
    /// entries (Raft paper, §5.4.2).
    pub(crate) fn with_copies(&self, copies: usize, own: Index) -> Index {
        let mut held: Vec<Index> = self.replicas().map(|replica| self.held_by(replica)).collect();
        held.sort_unstable_by(|a, b| b.cmp(a));
        let index = match copies {
            0 | 1 => own,
            more => held.get(more - 2).map_or(0, |held| own.min(*held)),
        };
        if index < self.first { 0 } else { index }
    }
}

impl ShowState for Leading {
    fn show_state(&self, state: &mut ShownState) {
        state.field("copied", &self.copied);
        state.field("alone", &self.is_alone);
        state.field("lease_until", &self.lease);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_include_the_primarys_own_and_an_entry_of_its_epoch() {
        let mut leading = Leading::new(1, 3, 10, Duration::ZERO, Duration::ZERO);
        leading.holds(0, 12);
        leading.holds(2, 9);
        assert_eq!([1, 2, 3].map(|copies| leading.with_copies(copies, 15)), [15, 12, 0]);
        assert_eq!(leading.with_copies(2, 11), 11);
        assert_eq!(leading.with_copies(1, 9), 0);
    }

    #[test]
    fn a_semi_synchronous_primary_waits_until_its_replica_is_silent_for_too_long() {
        let mut leading = Leading::new(0, 2, 1, Duration::ZERO, Duration::ZERO);
        let mut count = |held, own, milliseconds| {
            leading.holds(1, held);
            let change = leading.count_copies(Policy::SEMI_SYNC, own, Duration::from_millis(milliseconds));
            (leading.copied, change)
        };
        assert_eq!(count(3, 5, 100), (3, None));
        assert_eq!(count(3, 9, 299), (3, None));
        assert_eq!(count(3, 9, 300), (9, Some(Waiting::Ends)));
        assert_eq!(count(3, 10, 400), (10, None), "the replica has not come back");
        assert_eq!(count(5, 40, 500), (40, None), "it has not caught up");
        assert_eq!(count(39, 41, 501), (39, Some(Waiting::Resumes)));
        assert_eq!(count(41, 41, 502), (41, None));
    }

    #[test]
    fn a_replica_that_lacks_entries_gets_them_again() {
        let mut leading = Leading::new(0, 2, 10, Duration::ZERO, Duration::ZERO);
        leading.advance(1, 20);
        leading.lacks(1, 4);
        assert_eq!(leading.next(1), Some(5));
        leading.holds(1, 12);
        leading.lacks(1, 4);
        assert_eq!(leading.next(1), Some(13), "a late reply does not take back what is held");
        leading.advance(1, 14 + WINDOW);
        assert_eq!(leading.next(1), None);
    }

    #[test]
    fn the_lowest_of_several_refusals_decides() {
        let mut leading = Leading::new(0, 2, 200, Duration::ZERO, Duration::ZERO);
        leading.lacks(1, 90);
        leading.lacks(1, 100);
        assert_eq!(leading.next(1), Some(91));
    }
}
