//! Log compaction, and snapshots for followers that need compacted entries (thesis §5.1). The leader sends a snapshot
//! one piece at a time, and the follower answers each piece with the offset that it wants next.

use std::sync::Arc;
use std::time::Duration;

use super::progress::{Flow, Progress};
use super::{
    Body, Bug, Command, HEARTBEAT, Index, Log, NodeId, Output, Place, Raft, RaftEvent, Role, Snapshot, SnapshotHead,
};
use crate::runtime::decide;
use crate::system::limit;

/// The size of a snapshot piece in bytes. A UDP datagram carries at most 65,507.
const PIECE_SIZE: usize = 4 * 1024;
/// The number of entries kept before a snapshot, so that a slightly slow follower does not need the snapshot.
const KEPT_ENTRIES: Index = 32;
/// The number of entries kept before a snapshot by a process that [compacts eagerly](Raft::compacts_eagerly).
const FEW_ENTRIES: Index = 2;
/// The maximum number of entries kept before a snapshot for slow followers. Without them, a follower under load would
/// need the next snapshot as soon as it has received one, and never catch up.
const KEPT_FOR_FOLLOWERS: Index = 1_024;
/// The time without a response after which no entries are kept for a follower.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(3 * HEARTBEAT.as_millis() as u64);

/// A partly received snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Incoming {
    head: SnapshotHead,
    state: Vec<u8>,
}

impl Incoming {
    /// The offset of the first missing byte.
    fn next_offset(&self) -> u64 {
        self.state.len() as u64
    }
}

/// A received [`Body::InstallSnapshot`].
pub(super) struct Piece {
    pub head: SnapshotHead,
    pub offset: u64,
    pub bytes: Vec<u8>,
    pub is_last: bool,
}

// Each node compacts its own log.
impl<C: Command> Raft<C> {
    /// Stores `state`, the state machine after the entry at `index`, as a snapshot, and compacts the log up to shortly
    /// before that entry. Does nothing if the entry is uncommitted or already in a snapshot.
    pub(crate) fn compact(&mut self, index: Index, state: Vec<u8>, out: &mut Vec<Output<C>>) {
        let Some(Place { term, chain, .. }) = self.log.place_at(index) else { return };
        let is_in_latest_snapshot = self.snapshot.as_ref().is_some_and(|latest| latest.index >= index);
        if index > self.commit || is_in_latest_snapshot {
            return;
        }

        let snapshot = Snapshot { index, term, chain, configuration: self.configuration_at(index), state };
        self.log.compact(self.last_index_to_compact(index));
        self.forget_configurations_before(index);

        decide::here();
        out.push(Output::WriteSnapshot(Box::new(snapshot.clone()), Some(self.log.base().index)));
        self.snapshot = Some(Arc::new(snapshot));
    }

    /// The index up to which the log is compacted after a snapshot. Some entries before the snapshot stay, so that
    /// followers can catch up without it.
    fn last_index_to_compact(&self, snapshot_index: Index) -> Index {
        let kept =
            if self.compacts_eagerly() { FEW_ENTRIES } else { limit("kept-entries", KEPT_ENTRIES as usize) as Index };
        let mut last = snapshot_index.saturating_sub(kept);

        // A leader also keeps the entries that a live follower lacks, up to a limit.
        if let Some(slowest) = self.index_of_slowest_live_follower() {
            let earliest_allowed = snapshot_index.saturating_sub(KEPT_FOR_FOLLOWERS);
            let last_unneeded = slowest.max(earliest_allowed);
            last = last.min(last_unneeded);
        }

        // An earlier compaction may have gone further.
        last.max(self.log.base().index)
    }

    /// The lowest [`Progress::expected_index`] among the followers that have responded recently.
    fn index_of_slowest_live_follower(&self) -> Option<Index> {
        let Role::Leader { progress, .. } = &self.role else { return None };
        progress
            .values()
            .filter(|follower| follower.was_heard_within(RESPONSE_TIMEOUT, self.time.now))
            .filter_map(Progress::expected_index)
            .min()
    }

    /// Forgets the configurations that precede the one in force at `index`.
    fn forget_configurations_before(&mut self, index: Index) {
        let in_force = self.position_of_configuration_at(index);
        self.configurations.drain(..in_force);
    }
}

// The leader sends a snapshot.
impl<C: Command> Raft<C> {
    /// Sends the first piece of the latest snapshot.
    pub(super) fn begin_snapshot(&mut self, peer: NodeId, out: &mut Vec<Output<C>>) {
        let Some(snapshot) = self.snapshot.clone() else { return };
        let Some(follower) = self.follower_mut(peer) else { return };
        follower.flow = Flow::Snapshot(snapshot, 0);

        self.report(RaftEvent::SnapshotSent(peer), out);
        self.send_piece(peer, out);
    }

    /// Sends the piece that the follower has asked for.
    pub(super) fn send_piece(&self, peer: NodeId, out: &mut Vec<Output<C>>) {
        let Role::Leader { progress, reads, .. } = &self.role else { return };
        let Some(follower) = progress.get(&peer) else { return };
        let Flow::Snapshot(snapshot, offset) = &follower.flow else { return };

        let size = snapshot.state.len();
        let start = (*offset as usize).min(size);
        let end = (start + limit("snapshot-piece", PIECE_SIZE)).min(size);

        let body = Body::InstallSnapshot {
            head: snapshot.head().into(),
            offset: start as u64,
            piece: snapshot.state[start..end].to_vec(),
            last: end == size,
            round: reads.round(),
            life: self.configuration().life(peer),
        };
        self.send(peer, body, out);
    }

    /// Handles a follower's request for the piece at `wanted_offset`.
    pub(super) fn send_next_piece(
        &mut self,
        peer: NodeId,
        snapshot_index: Index,
        wanted_offset: u64,
        round: u64,
        out: &mut Vec<Output<C>>,
    ) {
        let Some(follower) = self.record_response(peer, round) else { return };
        let Flow::Snapshot(snapshot, offset) = &mut follower.flow else { return };

        // `offset` is that of the piece sent last. If that piece was lost, the next heartbeat repeats it. Resending it
        // here too would multiply the messages in flight.
        let is_already_sent = *offset == wanted_offset;
        let is_other_snapshot = snapshot.index != snapshot_index;
        if is_other_snapshot || is_already_sent {
            return;
        }

        *offset = wanted_offset;
        self.send_piece(peer, out);
    }
}

// A follower receives a snapshot.
impl<C: Command> Raft<C> {
    /// Stores a piece, installs the snapshot when it is complete, and returns the response.
    pub(super) fn receive_piece(&mut self, piece: Piece, round: u64, out: &mut Vec<Output<C>>) -> Body<C> {
        let index = piece.head.index;
        let life = self.state.life;

        // A snapshot of entries that this node has committed adds nothing, and installing it could discard later ones.
        if index <= self.commit {
            if self.has_bug(Bug::SnapshotCutsTail) {
                self.report_defect(out);
            } else {
                self.report(RaftEvent::SnapshotStale, out);
                return Body::Matched { index: self.commit, round, life };
            }
        }

        // Pieces are stored only in order. Any other piece is answered with the offset that is missing.
        let Some(incoming) = self.incoming_snapshot_for(&piece) else {
            return Body::SnapshotWants { index, offset: 0, round, life };
        };
        if piece.offset != incoming.next_offset() {
            return Body::SnapshotWants { index, offset: incoming.next_offset(), round, life };
        }

        incoming.state.extend(piece.bytes);
        if !piece.is_last {
            return Body::SnapshotWants { index, offset: incoming.next_offset(), round, life };
        }

        if let Some(Incoming { head, state }) = self.incoming.take() {
            self.install(head.with(state), out);
        }
        Body::Matched { index, round, life }
    }

    /// The partly received snapshot to which a piece belongs. The first piece of another snapshot replaces it; for a
    /// later piece of another snapshot, the result is `None`.
    fn incoming_snapshot_for(&mut self, piece: &Piece) -> Option<&mut Incoming> {
        let is_same_snapshot = self.incoming.as_ref().is_some_and(|incoming| incoming.head == piece.head);
        if !is_same_snapshot {
            if piece.offset != 0 {
                return None;
            }
            self.incoming = Some(Incoming { head: piece.head.clone(), state: Vec::new() });
        }
        self.incoming.as_mut()
    }

    /// Replaces the log up to a snapshot's last entry, or the whole log if it has diverged from the snapshot.
    fn install(&mut self, snapshot: Snapshot, out: &mut Vec<Output<C>>) {
        let Snapshot { index, chain, .. } = snapshot;
        let keeps_log = self.may_keep_log_after(&snapshot, out);

        // If entries after the snapshot stay, the event below carries this log's digest at `index`. Observers compare
        // it with the snapshot's digest, `chain`, to check that those entries continue the snapshot.
        let keeps_later_entries = keeps_log && self.log.last_index() > index;
        let own_chain = if keeps_later_entries { self.log.chain_at(index) } else { None };

        // The index after which the log on disk is kept. `None` discards the whole log.
        let retained_after = if keeps_log {
            self.compact_log_up_to(&snapshot);
            Some(self.log.base().index)
        } else {
            self.restart_log_after(&snapshot);
            None
        };

        decide::here();
        out.push(Output::WriteSnapshot(Box::new(snapshot.clone()), retained_after));
        self.report(RaftEvent::SnapshotInstalled { index, chain, follows: own_chain, commit: self.commit }, out);

        self.commit = self.commit.max(index);
        self.snapshot = Some(Arc::new(snapshot));
    }

    /// Returns true if the log contains the snapshot's last entry, so that its later entries continue the snapshot
    /// (figure 13 of the paper).
    fn may_keep_log_after(&self, snapshot: &Snapshot, out: &mut Vec<Output<C>>) -> bool {
        let has_last_entry = self.log.term_at(snapshot.index) == Some(snapshot.term);
        // A correct node has already ignored a snapshot of committed entries. With `Bug::SnapshotCutsTail`, such a
        // snapshot gets here and discards the log.
        let is_stale = snapshot.index <= self.commit;
        if has_last_entry && !is_stale {
            return true;
        }

        if self.has_bug(Bug::SnapshotKeepsConflict) && self.log.last_index() > snapshot.index {
            self.report_defect(out);
            return true;
        }
        false
    }

    /// Removes the entries and configurations that a snapshot replaces, and keeps the later ones.
    fn compact_log_up_to(&mut self, snapshot: &Snapshot) {
        self.log.compact(snapshot.index);
        self.forget_configurations_before(snapshot.index);

        // If the oldest remaining configuration comes from an entry before the snapshot's last, that entry is gone now.
        // The snapshot's own configuration takes its place.
        let (oldest_index, _) = self.configurations[0];
        if oldest_index < snapshot.index {
            self.configurations[0] = (snapshot.index, snapshot.configuration.clone());
        }
    }

    /// Discards all entries and configurations, and continues with an empty log after a snapshot.
    fn restart_log_after(&mut self, snapshot: &Snapshot) {
        let Snapshot { index, term, chain, .. } = *snapshot;
        self.log = Log::behind(Place { index, term, chain });
        self.configurations = vec![(index, snapshot.configuration.clone())];
        self.synced = index;
    }
}

#[cfg(test)]
mod tests {
    use super::super::Configuration;
    use super::super::test_node::*;
    use super::*;

    fn head(index: Index, term: u64) -> SnapshotHead {
        SnapshotHead { index, term, chain: 9, configuration: Configuration::new(3) }
    }

    fn install(index: Index, term: u64) -> Body<()> {
        Body::InstallSnapshot {
            head: head(index, term).into(),
            offset: 0,
            piece: vec![1, 2],
            last: true,
            round: 1,
            life: 0,
        }
    }

    #[test]
    fn thesis_5_1_compaction_keeps_a_few_entries_before_the_snapshot() {
        let mut raft = elected(&[4; 100]);
        raft.synced(101, &mut Vec::new());
        deliver(&mut raft, 1, 5, matched(101, 0));
        let mut out = Vec::new();
        raft.compact(100, vec![7], &mut out);
        assert_eq!(raft.log().base().index, 100 - KEPT_ENTRIES);
        assert!(matches!(&out[..], [Output::WriteSnapshot(snapshot, Some(_))] if snapshot.index == 100));
        raft.compact(102, vec![7], &mut out);
        assert_eq!(out.len(), 1, "a snapshot includes only committed entries");
    }

    #[test]
    fn thesis_5_1_a_follower_that_needs_compacted_entries_gets_a_snapshot() {
        let mut raft = elected(&[4; 100]);
        raft.synced(101, &mut Vec::new());
        deliver(&mut raft, 1, 5, matched(101, 0));
        raft.compact(100, vec![7; 2 * PIECE_SIZE + 1], &mut Vec::new());
        let out = deliver(&mut raft, 2, 5, Body::Conflict { term: None, first: 3, round: 0, life: 0 });
        let Some(first @ Body::InstallSnapshot { offset: 0, last: false, .. }) = answer(&out) else {
            panic!("{out:?}")
        };
        let mut follower = node(2, 5, &[4, 4], None);
        let mut piece = first.clone();
        for _ in 0..2 {
            let out = deliver(&mut follower, 0, 5, piece);
            let out = deliver(&mut raft, 2, 5, answer(&out).unwrap().clone());
            piece = answer(&out).unwrap().clone();
        }
        // A repeated piece changes nothing: the follower asks for the next missing one.
        let again = deliver(&mut follower, 0, 5, first.clone());
        let lacks = Body::SnapshotWants { index: 100, offset: 2 * PIECE_SIZE as u64, round: 1, life: 0 };
        assert_eq!(answer(&again), Some(&lacks));
        let out = deliver(&mut follower, 0, 5, piece);
        assert_eq!(answer(&out), Some(&matched(100, 0)));
        assert_eq!((follower.commit(), follower.log().base().index), (100, 100));
        let out = deliver(&mut raft, 2, 5, matched(100, 0));
        assert!(matches!(answer(&out), Some(Body::Append { previous_index: 100, .. })), "{out:?}");
    }

    #[test]
    fn thesis_5_1_a_follower_needs_only_one_snapshot_under_load() {
        let mut raft = elected(&[4; 100]);
        raft.synced(101, &mut Vec::new());
        deliver(&mut raft, 1, 5, matched(101, 0));
        raft.compact(100, vec![7; 2 * PIECE_SIZE + 1], &mut Vec::new());
        let mut out = deliver(&mut raft, 2, 5, Body::Conflict { term: None, first: 3, round: 0, life: 0 });
        let mut follower = node(2, 5, &[4, 4], None);
        let sent_to = |out: &[Output<()>], to: NodeId| -> Vec<Body<()>> {
            let body = |output: &Output<()>| match output {
                Output::Send(peer, message) if *peer == to => Some(message.body.clone()),
                _ => None,
            };
            out.iter().filter_map(body).collect()
        };
        let mut begun = 0;
        for _ in 0..10 {
            // Between two messages, more than [`KEPT_ENTRIES`] entries are added and another snapshot is taken.
            for _ in 0..2 * KEPT_ENTRIES {
                raft.propose((), &mut Vec::new()).unwrap();
            }
            let end = raft.log().last_index();
            raft.synced(end, &mut Vec::new());
            deliver(&mut raft, 1, 5, matched(end, 0));
            raft.compact(end, vec![8; 2 * PIECE_SIZE + 1], &mut Vec::new());
            let mut answers = Vec::new();
            for body in sent_to(&out, 2) {
                begun += u32::from(matches!(body, Body::InstallSnapshot { offset: 0, .. }));
                answers.extend(sent_to(&deliver(&mut follower, 0, 5, body), 0));
            }
            out = answers.into_iter().flat_map(|body| deliver(&mut raft, 2, 5, body)).collect();
        }
        let behind = raft.log().last_index() - follower.log().last_index();
        assert!(
            begun == 1 && behind <= 4 * KEPT_ENTRIES,
            "{begun} snapshots were begun, and it is {behind} entries behind"
        );
    }

    #[test]
    fn figure_13_entries_after_a_snapshot_stay_if_the_log_contains_its_last_entry() {
        for (term, bug, end) in [(4, None, 5), (3, None, 3), (3, Some(Bug::SnapshotKeepsConflict), 5)] {
            let mut raft = node(0, 5, &[4, 4, 4, 4, 4], bug);
            deliver(&mut raft, 1, 5, install(3, term));
            assert_eq!((raft.log().last_index(), raft.commit()), (end, 3), "{bug:?}");
        }
    }

    #[test]
    fn a_snapshot_older_than_the_commit_index_is_ignored() {
        for (bug, end) in [(None, 5), (Some(Bug::SnapshotCutsTail), 3)] {
            let mut raft = node(0, 5, &[4, 4, 4, 4, 4], bug);
            deliver(&mut raft, 1, 5, append((5, 4), &[], 4));
            deliver(&mut raft, 1, 5, install(3, 4));
            assert_eq!((raft.log().last_index(), raft.commit()), (end, 4), "{bug:?}");
        }
    }
}
