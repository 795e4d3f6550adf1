//! Log replication and commitment (paper §5.3, §5.4.2). The leader sends its entries, each follower checks that they
//! continue its log, and the leader commits the entries that a majority holds.
//!
//! The file has four parts: the leader sends entries, a follower stores them, the leader handles the responses, and the
//! leader commits.

use smallvec::SmallVec;

use super::progress::{BATCH, BATCH_BYTES, Flow, Progress};
use super::{Body, Bug, Command, Configuration, Entry, Index, NodeId, Output, Payload, Raft, RaftEvent, Role, Term};
use crate::runtime::decide;
use crate::system::limit;

/// A list of followers. It allocates only in clusters that are larger than usual.
type Peers = SmallVec<NodeId, 16>;

/// A received [`Body::Append`].
pub(super) struct AppendRequest<C> {
    pub previous_index: Index,
    pub previous_term: Term,
    pub entries: Vec<Entry<C>>,
    /// The leader's commit index.
    pub commit: Index,
    pub round: u64,
}

/// The reason why an append does not continue a follower's log, as a [`Body::Conflict`] gives it.
pub(super) struct Mismatch {
    /// The term of the follower's conflicting entry, or `None` if its log is too short.
    pub term: Option<Term>,
    /// The follower's first index of that term, or the index after its last entry.
    pub first: Index,
}

// The leader sends entries.
impl<C: Command> Raft<C> {
    /// Appends a command to the log and returns its index. Returns `None` if this node is not the leader or is
    /// transferring its leadership.
    pub fn propose(&mut self, command: C, out: &mut Vec<Output<C>>) -> Option<Index> {
        if !self.leads() || self.is_handing_over() {
            return None;
        }
        Some(self.append(Payload::Command(command), out))
    }

    /// Appends an entry of the current term to the leader's log, and returns its index.
    #[track_caller]
    pub(super) fn append(&mut self, payload: Payload<C>, out: &mut Vec<Output<C>>) -> Index {
        self.push_entry(Entry { term: self.state.term, payload }, out)
    }

    /// Sends newly proposed entries to all followers that can receive more.
    pub(crate) fn replicate(&mut self, out: &mut Vec<Output<C>>) {
        let Role::Leader { progress, .. } = &self.role else { return };

        let has_unsent_entries = progress.values().any(|follower| follower.next <= self.log.last_index());
        if has_unsent_entries {
            self.broadcast(out, Raft::send_entries);
        }
    }

    /// Calls `send` for each follower.
    pub(super) fn broadcast(&mut self, out: &mut Vec<Output<C>>, send: fn(&mut Raft<C>, NodeId, &mut Vec<Output<C>>)) {
        let Role::Leader { progress, .. } = &self.role else { return };

        let peers: Peers = progress.keys().copied().collect();
        for peer in peers {
            send(self, peer, out);
        }
    }

    /// Sends batches of entries until the follower's window is full or no entry is left.
    fn send_entries(&mut self, peer: NodeId, out: &mut Vec<Output<C>>) {
        loop {
            let Role::Leader { progress, .. } = &mut self.role else { return };
            let Some(follower) = progress.get_mut(&peer) else { return };
            let first = follower.next;
            if !follower.has_room(self.tuning) || first > self.log.last_index() {
                return;
            }

            // The follower needs entries that this leader has compacted, so it gets a snapshot instead.
            if first <= self.log.base().index {
                self.begin_snapshot(peer, out);
                return;
            }

            let entries = self.log.from(first, limit("batch", BATCH), BATCH_BYTES).to_vec();
            let last = first + entries.len() as Index - 1;
            follower.record_sent(last);
            self.send_append(peer, first, entries, out);
        }
    }

    /// Sends a heartbeat to a follower. It is either an empty append, whose response shows whether earlier entries have
    /// arrived, or a piece of a snapshot.
    pub(super) fn send_heartbeat(&mut self, peer: NodeId, out: &mut Vec<Output<C>>) {
        let Some(follower) = self.follower(peer) else { return };

        let needs_compacted_entries = follower.next <= self.log.base().index;
        if matches!(follower.flow, Flow::Snapshot(..)) {
            self.send_piece(peer, out);
        } else if needs_compacted_entries {
            self.begin_snapshot(peer, out);
        } else {
            self.send_append(peer, follower.next, Vec::new(), out);
        }
    }

    /// Sends entries that start at index `first`. The message names the entry before them, so that the follower can
    /// check that they continue its log.
    #[track_caller]
    fn send_append(&self, peer: NodeId, first: Index, entries: Vec<Entry<C>>, out: &mut Vec<Output<C>>) {
        let Role::Leader { reads, .. } = &self.role else { return };

        let previous_index = first - 1;
        let previous_term =
            self.log.term_at(previous_index).expect("a leader sends only entries that continue its own log");
        let append = Body::Append {
            previous_index,
            previous_term,
            entries,
            commit: self.commit,
            round: reads.round(),
            life: self.configuration().life(peer),
        };
        self.send(peer, append, out);
    }
}

// A follower stores entries.
impl<C: Command> Raft<C> {
    /// Stores the leader's entries if they continue this node's log, and returns the response (§5.3).
    pub(super) fn append_entries(&mut self, request: AppendRequest<C>, out: &mut Vec<Output<C>>) -> Body<C> {
        let AppendRequest { previous_index, previous_term, mut entries, commit, round } = request;
        let life = self.state.life;

        if let Some(Mismatch { term, first }) = self.find_mismatch(previous_index, previous_term) {
            return Body::Conflict { term, first, round, life };
        }

        // The request shows that the logs match up to its last entry. Later entries of this node may come from a
        // deposed leader, so they are neither committed nor acknowledged.
        let verified = previous_index + entries.len() as Index;

        let first = self.drop_compacted(previous_index, &mut entries);
        let is_heartbeat = entries.is_empty();

        // Planted defect: the entries after `verified` are removed although none of them is known to conflict.
        if self.has_bug(Bug::AppendTruncatesAlways) && !is_heartbeat && self.log.last_index() > verified {
            self.report_defect(out);
            self.truncate(verified + 1, out);
        }

        self.store_entries(first, entries, out);
        self.follow_commit(commit, verified, out);

        // Planted defect: the entries after `verified` are acknowledged too.
        if self.has_bug(Bug::MatchFromHeartbeat) && is_heartbeat && self.log.last_index() > verified {
            self.report_defect(out);
            return Body::Matched { index: self.log.last_index(), round, life };
        }
        Body::Matched { index: verified, round, life }
    }

    /// The consistency check of §5.3. Returns `None` if this node has the entry that precedes the leader's new entries.
    fn find_mismatch(&self, previous_index: Index, previous_term: Term) -> Option<Mismatch> {
        // Compacted entries are committed, so they match.
        if previous_index < self.log.base().index {
            return None;
        }

        match self.log.term_at(previous_index) {
            Some(term) if term == previous_term => None,
            Some(term) => Some(Mismatch { term: Some(term), first: self.log.first_of_term_at(previous_index) }),
            None => Some(Mismatch { term: None, first: self.log.last_index() + 1 }),
        }
    }

    /// Drops the received entries that this node has already compacted. Returns the index at which the rest start.
    fn drop_compacted(&self, previous_index: Index, entries: &mut Vec<Entry<C>>) -> Index {
        let last_compacted = self.log.base().index;
        if previous_index >= last_compacted {
            return previous_index + 1;
        }

        let overlap = (last_compacted - previous_index) as usize;
        entries.drain(..overlap.min(entries.len()));
        last_compacted + 1
    }

    /// Stores entries that start at index `first`. Only a conflicting entry truncates the log: a delayed append must
    /// not remove later entries that this node has acknowledged.
    fn store_entries(&mut self, first: Index, entries: Vec<Entry<C>>, out: &mut Vec<Output<C>>) {
        for (index, entry) in (first..).zip(entries) {
            if let Some(stored_term) = self.log.term_at(index) {
                // Entries with the same index and term are equal.
                if stored_term == entry.term {
                    continue;
                }
                self.truncate(index, out);
            }
            self.push_entry(entry, out);
        }
    }

    /// Raises the commit index to the leader's, but not past `verified`, the last entry that is known to match.
    fn follow_commit(&mut self, leader_commit: Index, verified: Index, out: &mut Vec<Output<C>>) {
        self.commit = self.commit.max(leader_commit.min(verified));

        if self.has_bug(Bug::CommitPastVerified) {
            let unverified_commit = leader_commit.min(self.log.last_index());
            if unverified_commit > self.commit {
                self.report_defect(out);
                self.commit = unverified_commit;
            }
        }
    }

    /// Removes the entries from index `from` on, in memory and on disk.
    #[track_caller]
    fn truncate(&mut self, from: Index, out: &mut Vec<Output<C>>) {
        decide::write_kind("Truncate");
        let count = self.log.truncate_from(from);
        self.synced = self.synced.min(self.log.last_index());
        out.push(Output::WriteTruncation(from));
        self.report(RaftEvent::Truncates(from, count, self.commit), out);

        let has_removed_configuration = self.configuration_index() >= from;
        if has_removed_configuration {
            self.revert_configuration(from, out);
        }
    }

    /// Returns to the last configuration before index `from`. A truncated configuration is no longer in force (thesis
    /// §4.1).
    fn revert_configuration(&mut self, from: Index, out: &mut Vec<Output<C>>) {
        if self.has_bug(Bug::ConfigSurvivesTruncation) {
            self.report_defect(out);
        } else {
            self.configurations.retain(|(index, _)| *index < from);
        }

        let in_force = self.configuration_index();
        self.report(RaftEvent::ConfigurationTruncated { from, in_force }, out);
    }

    /// Adds an entry to the log of a leader or follower, in memory and on disk. Returns its index.
    #[track_caller]
    fn push_entry(&mut self, entry: Entry<C>, out: &mut Vec<Output<C>>) -> Index {
        let index = self.log.push(entry.clone());

        // A configuration is in force as soon as it is in the log (thesis §4.1).
        if let Payload::Configuration(configuration) = &entry.payload {
            self.configurations.push((index, Configuration::clone(configuration)));
        }

        let log_digest = self.log.chain_at(index).unwrap_or_default();
        out.push(Output::WriteEntry(index, log_digest, decide::write(entry)));
        index
    }
}

// The leader handles responses.
impl<C: Command> Raft<C> {
    /// Handles the response that a follower's log matches up to `index`.
    pub(super) fn append_accepted(&mut self, peer: NodeId, index: Index, round: u64, out: &mut Vec<Output<C>>) {
        let Some(follower) = self.record_response(peer, round) else { return };
        follower.record_match(index);

        // The response may complete a majority for a heartbeat round or for an entry.
        self.extend_lease();
        self.advance_commit(out);

        // The follower may now have room for more entries. It may also have the whole log, which the target of a
        // leadership transfer needs.
        self.send_entries(peer, out);
        self.advance_transfer(out);
    }

    /// Handles a failed consistency check: probes the follower's log at an earlier index.
    pub(super) fn append_rejected(&mut self, peer: NodeId, mismatch: Mismatch, round: u64, out: &mut Vec<Output<C>>) {
        let next = self.next_index_after(mismatch);
        let Some(follower) = self.record_response(peer, round) else { return };
        let has_moved_back = follower.probe_from(next);

        // A follower that rejects entries still accepts this node as its leader, so its response counts for the lease.
        self.extend_lease();

        // The heartbeat is the next probe: an empty append at the earlier index.
        if has_moved_back {
            self.send_heartbeat(peer, out);
        }
    }

    /// The index at which to continue after a mismatch. The search skips a whole term at a time (§5.3).
    fn next_index_after(&self, mismatch: Mismatch) -> Index {
        // If the leader has entries of the conflicting term too, the logs may match up to the last of them.
        if let Some(term) = mismatch.term
            && let Some(last_of_term) = self.log.last_of_term(term)
        {
            return last_of_term + 1;
        }
        mismatch.first
    }

    /// Records that a follower has answered a round, and returns the leader's view of that follower.
    pub(super) fn record_response(&mut self, peer: NodeId, round: u64) -> Option<&mut Progress> {
        let now = self.time.now;
        let follower = self.follower_mut(peer)?;
        follower.record_response(round, now);
        Some(follower)
    }
}

// The leader commits.
impl<C: Command> Raft<C> {
    /// Reports that the log is durable up to `index`.
    pub(crate) fn synced(&mut self, index: Index, out: &mut Vec<Output<C>>) {
        self.synced = index.min(self.log.last_index());
        self.advance_commit(out);
    }

    /// Commits the entries that a majority holds durably, and continues a membership change that waited for them.
    fn advance_commit(&mut self, out: &mut Vec<Output<C>>) {
        if !self.leads() {
            return;
        }

        let replicated = self.last_index_on_majority(out);
        if replicated > self.commit {
            self.commit_if_own_term(replicated, out);
        }

        self.advance_configuration(out);
        if self.has_removed_itself() {
            self.report(RaftEvent::LeaderRemoved, out);
            self.step_down(out);
        }
    }

    /// The last index that a majority of the voters holds durably. A removed leader is no voter, so its own copy does
    /// not count (thesis §4.2.2).
    fn last_index_on_majority(&self, out: &mut Vec<Output<C>>) -> Index {
        let configuration = self.configuration();
        let replicated = configuration.reached_by_quorum(|node| self.durable_index(node));

        // Planted defect: a removed leader counts as a voter. It is reported only if it changes the result.
        if self.has_bug(Bug::RemovedLeaderCountsItself) && !configuration.is_voter(self.me) {
            let mut with_leader = configuration.clone();
            with_leader.voters.insert(self.me);
            let overcounted = with_leader.reached_by_quorum(|node| self.durable_index(node));
            if overcounted > replicated && overcounted > self.commit {
                self.report_defect(out);
                return overcounted;
            }
        }
        replicated
    }

    /// The index up to which a member is known to hold the leader's log on disk.
    #[inline]
    fn durable_index(&self, member: NodeId) -> Index {
        match self.follower(member) {
            Some(follower) => follower.matched,
            // The only member that is not a follower is the leader.
            None => self.synced,
        }
    }

    /// Commits the log up to an entry that a majority holds, provided that the entry is from the current term. A later
    /// leader could still overwrite an entry of an older term (§5.4.2, figure 8).
    fn commit_if_own_term(&mut self, index: Index, out: &mut Vec<Output<C>>) {
        if self.log.term_at(index) == Some(self.state.term) {
            decide::here();
            self.commit = index;
            return;
        }

        self.report(RaftEvent::OlderTermOnMajority, out);
        if self.has_bug(Bug::CommitOlderTerm) {
            self.report_defect(out);
            decide::here();
            self.commit = index;
        }
    }

    /// Tells each follower which of its entries are committed, instead of waiting for the next heartbeat. Call it after
    /// each step if followers answer clients from their own state.
    pub(crate) fn announce_commit(&mut self, out: &mut Vec<Output<C>>) {
        self.broadcast(out, Raft::announce_commit_to);
    }

    /// Sends a follower an empty append with the commit index, if more of its entries are committed than at the last
    /// announcement.
    fn announce_commit_to(&mut self, peer: NodeId, out: &mut Vec<Output<C>>) {
        let Role::Leader { progress, .. } = &mut self.role else { return };
        let Some(follower) = progress.get_mut(&peer) else { return };

        // The follower can commit only entries that it has.
        let committed = follower.matched.min(self.commit);

        // The append must name the term of the entry at `committed`, which compaction may have removed.
        let is_term_known = committed >= self.log.base().index;
        if committed > follower.announced && is_term_known {
            follower.announced = committed;
            self.send_append(peer, committed + 1, Vec::new(), out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_node::*;
    use super::*;
    #[test]
    fn section_5_3_only_conflicting_entries_are_truncated() {
        let mut raft = node(0, 4, &[1, 2, 2], None);
        let out = deliver(&mut raft, 1, 4, append((1, 1), &[2, 4], 1));
        assert_eq!(answer(&out), Some(&Body::Matched { index: 3, round: 1, life: 0 }));
        assert!(out.contains(&Output::WriteTruncation(3)));
        assert_eq!(raft.log().last_term(), 4);
        // A stale append that matches truncates nothing.
        let out = deliver(&mut raft, 1, 4, append((1, 1), &[2], 1));
        assert_eq!(answer(&out), Some(&Body::Matched { index: 2, round: 1, life: 0 }));
        assert_eq!(raft.log().last_index(), 3);
    }

    #[test]
    fn section_5_3_a_conflict_response_covers_the_whole_term() {
        let mut raft = node(0, 4, &[1, 3, 3, 3], None);
        let out = deliver(&mut raft, 1, 5, append((4, 4), &[], 0));
        assert_eq!(answer(&out), Some(&Body::Conflict { term: Some(3), first: 2, round: 1, life: 0 }));
        let out = deliver(&mut raft, 1, 5, append((9, 4), &[], 0));
        assert_eq!(answer(&out), Some(&Body::Conflict { term: None, first: 5, round: 1, life: 0 }));
    }

    #[test]
    fn section_5_3_a_leader_skips_back_one_term_at_a_time() {
        let mut raft = elected(&[1, 2, 2, 4]);
        let out = deliver(&mut raft, 1, 5, Body::Conflict { term: Some(2), first: 2, round: 0, life: 0 });
        assert!(matches!(answer(&out), Some(Body::Append { previous_index: 3, .. })));
        let mut raft = elected(&[1, 4, 4, 4]);
        let out = deliver(&mut raft, 1, 5, Body::Conflict { term: Some(3), first: 2, round: 0, life: 0 });
        assert!(matches!(answer(&out), Some(Body::Append { previous_index: 1, previous_term: 1, .. })));
    }

    #[test]
    fn section_5_3_a_follower_commits_only_verified_entries() {
        for (bug, commit) in [(None, 1), (Some(Bug::CommitPastVerified), 3)] {
            let mut raft = node(0, 4, &[1, 2, 2], bug);
            deliver(&mut raft, 1, 4, append((1, 1), &[], 3));
            assert_eq!(raft.commit(), commit);
        }
    }

    #[test]
    fn section_5_4_2_only_entries_of_its_own_term_are_committed_by_counting() {
        let mut raft = elected(&[1, 2]);
        raft.synced(3, &mut Vec::new());
        deliver(&mut raft, 1, 5, matched(2, 0));
        assert_eq!(raft.commit(), 0);
        deliver(&mut raft, 1, 5, matched(3, 0));
        assert_eq!(raft.commit(), 3);
    }

    #[test]
    fn thesis_10_2_1_unsynced_entries_of_the_leader_do_not_count() {
        let mut raft = elected(&[]);
        deliver(&mut raft, 1, 5, matched(1, 0));
        assert_eq!(raft.commit(), 0);
        raft.synced(1, &mut Vec::new());
        assert_eq!(raft.commit(), 1);
    }

    #[test]
    fn section_5_3_a_delayed_append_does_not_truncate_matching_entries() {
        for (bug, end) in [(None, 3), (Some(Bug::AppendTruncatesAlways), 2)] {
            let mut raft = node(0, 4, &[1, 2, 2], bug);
            deliver(&mut raft, 1, 4, append((1, 1), &[2], 0));
            assert_eq!(raft.log().last_index(), end, "{bug:?}");
        }
    }

    #[test]
    fn section_5_3_a_heartbeat_confirms_only_the_entries_it_checked() {
        for (bug, index) in [(None, 1), (Some(Bug::MatchFromHeartbeat), 3)] {
            let out = deliver(&mut node(0, 4, &[1, 2, 2], bug), 1, 4, append((1, 1), &[], 0));
            assert_eq!(answer(&out), Some(&Body::Matched { index, round: 1, life: 0 }), "{bug:?}");
        }
    }

    #[test]
    fn figure_8_entries_of_older_terms_are_not_committed_by_counting() {
        for (bug, commit) in [(None, 0), (Some(Bug::CommitOlderTerm), 2)] {
            let mut raft = elected_with(&[1, 2], bug);
            raft.synced(3, &mut Vec::new());
            deliver(&mut raft, 1, 5, matched(2, 0));
            assert_eq!(raft.commit(), commit, "{bug:?}");
        }
    }

    #[test]
    fn repeated_appends_of_compacted_entries_match() {
        let mut raft = node(0, 4, &[1, 2, 2], None);
        deliver(&mut raft, 1, 4, append((3, 2), &[], 3));
        raft.log.compact(2);
        let out = deliver(&mut raft, 1, 4, append((0, 0), &[1, 2, 2, 4], 3));
        assert_eq!(answer(&out), Some(&Body::Matched { index: 4, round: 1, life: 0 }));
        assert_eq!((raft.log().last_index(), raft.log().last_term()), (4, 4));
    }
}
