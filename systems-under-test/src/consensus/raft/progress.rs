//! A leader's view of each follower, and how many messages it pipelines (thesis §10.2).
//!
//! A leader first probes a follower with empty messages to find the index up to which their logs match. Then it sends
//! entries, with a limited number of unanswered messages. A follower that needs compacted entries gets a snapshot in
//! pieces.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::{Index, NodeId, Raft, Role, Snapshot};
use crate::runtime::tuning::Tuning;

/// The maximum number of entries per message.
pub(super) const BATCH: usize = 64;
/// The maximum size of a message's entries in bytes, unless a single entry is larger. A UDP datagram carries at most
/// 65,507 bytes.
pub(crate) const BATCH_BYTES: usize = 16 * 1024;
/// The maximum number of unanswered messages with entries per follower.
pub(super) const WINDOW: usize = 4;

/// A leader's view of one follower.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Progress {
    /// The next index to send.
    pub next: Index,
    /// The index up to which the logs are known to match.
    pub matched: Index,
    /// The commit index that [`Raft::announce_commit`](super::Raft::announce_commit) has sent.
    pub announced: Index,
    pub flow: Flow,
    /// The latest round that the follower has answered.
    pub round: u64,
    /// The time of the last response. Before the first one, the time at which the leader began to track the follower.
    pub heard_at: Duration,
}

/// The replication state of a follower.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Flow {
    /// The leader searches for the index up to which the logs match, with one empty message at a time.
    Probe,
    /// The leader sends entries. The queue holds the last index of each unanswered message.
    Replicate(VecDeque<Index>),
    /// The leader sends a snapshot; the number is the offset of the latest piece. The follower receives this snapshot
    /// to its end, even if the leader takes newer ones meanwhile.
    Snapshot(Arc<Snapshot>, u64),
}

impl Progress {
    /// The state of a follower that has not answered yet.
    pub(crate) fn unknown(next: Index, now: Duration) -> Progress {
        Progress { next, matched: 0, announced: 0, flow: Flow::Probe, round: 0, heard_at: now }
    }

    /// Records the time of a response, and the heartbeat round that it answers.
    pub(crate) fn record_response(&mut self, round: u64, now: Duration) {
        self.heard_at = now;
        self.round = self.round.max(round);
    }

    /// Returns true if the last response is less than `limit` old.
    #[inline]
    pub(crate) fn was_heard_within(&self, limit: Duration, now: Duration) -> bool {
        now.saturating_sub(self.heard_at) < limit
    }

    /// Records that the logs match up to `index`. A delayed response never lowers an index.
    pub(crate) fn record_match(&mut self, index: Index) {
        self.matched = self.matched.max(index);
        self.next = self.next.max(self.matched + 1);

        match &mut self.flow {
            Flow::Probe => self.start_replicating(),
            // Messages whose last entry is now known to match are no longer in flight.
            Flow::Replicate(in_flight) => in_flight.retain(|last_index| *last_index > self.matched),
            // A snapshot is finished once the follower has the snapshot's last entry.
            Flow::Snapshot(snapshot, _) if self.matched >= snapshot.index => self.start_replicating(),
            Flow::Snapshot(..) => {}
        }
    }

    fn start_replicating(&mut self) {
        self.next = self.matched + 1;
        self.flow = Flow::Replicate(VecDeque::new());
    }

    /// Moves the next index to send back to `index` after a mismatch, and probes the follower from there. Returns
    /// false, and changes nothing, if the response that reported the mismatch is stale.
    pub(crate) fn probe_from(&mut self, index: Index) -> bool {
        // Entries that are known to match need no probe.
        let next = index.max(self.matched + 1);

        // A mismatch is outdated if the leader has already gone back that far, or has begun to send a snapshot.
        let is_stale = next >= self.next || matches!(self.flow, Flow::Snapshot(..));
        if is_stale {
            return false;
        }

        self.next = next;
        self.flow = Flow::Probe;
        true
    }

    /// The last index that the follower has, or will have once it has received the snapshot in progress. It is `None`
    /// while the follower's log is unknown. If the leader compacts entries after this index, the follower needs another
    /// snapshot.
    pub(crate) fn expected_index(&self) -> Option<Index> {
        match &self.flow {
            Flow::Snapshot(snapshot, _) => Some(snapshot.index),
            Flow::Probe | Flow::Replicate(_) if self.matched > 0 => Some(self.matched),
            Flow::Probe | Flow::Replicate(_) => None,
        }
    }

    /// Returns true if another message with entries can be sent: the follower is not being probed or sent a snapshot,
    /// and its window of unanswered messages is not full.
    pub(crate) fn has_room(&self, tuning: Tuning) -> bool {
        let Flow::Replicate(in_flight) = &self.flow else { return false };
        in_flight.len() < tuning.window(WINDOW)
    }

    /// Records that entries up to `end` were sent.
    pub(crate) fn record_sent(&mut self, end: Index) {
        self.next = end + 1;
        if let Flow::Replicate(in_flight) = &mut self.flow {
            in_flight.push_back(end);
        }
    }
}

impl<C> Raft<C> {
    /// The leader's view of a follower. It is `None` if this node is not the leader, or `peer` is not its follower.
    #[inline]
    pub(super) fn follower(&self, peer: NodeId) -> Option<&Progress> {
        let Role::Leader { progress, .. } = &self.role else { return None };
        progress.get(&peer)
    }

    #[inline]
    pub(super) fn follower_mut(&mut self, peer: NodeId) -> Option<&mut Progress> {
        let Role::Leader { progress, .. } = &mut self.role else { return None };
        progress.get_mut(&peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thesis_10_2_pipelining_is_limited_by_the_window() {
        let mut it = Progress::unknown(5, Duration::ZERO);
        assert!(!it.has_room(Tuning::default()), "the matching index is not known yet");
        it.record_match(4);
        for end in 5..5 + WINDOW as Index {
            assert!(it.has_room(Tuning::default()));
            it.record_sent(end);
        }
        assert!(!it.has_room(Tuning::default()));
        it.record_match(6);
        assert!(it.has_room(Tuning::default()));
        assert_eq!(it.next, 5 + WINDOW as Index);
    }

    #[test]
    fn a_mismatch_restarts_the_probe_and_stale_responses_are_ignored() {
        let mut it = Progress::unknown(5, Duration::ZERO);
        it.record_match(4);
        it.record_sent(8);
        it.record_sent(12);
        assert!(it.probe_from(5));
        assert_eq!((it.next, &it.flow), (5, &Flow::Probe));
        assert!(!it.probe_from(9));
        it.record_match(12);
        assert!(!it.probe_from(5), "entries known to match are not probed again");
    }
}
