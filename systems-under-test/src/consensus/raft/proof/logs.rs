//! Changes of a log and of its commit index (paper §5.3, §5.4.2, §7).

use std::sync::Arc;

use super::lemmas::{COMMITMENT, LEADER_APPEND_ONLY, LOG_MATCHING, STATE_MACHINE_SAFETY};
use super::members::has_majority;
use super::{Acknowledgement, AppendedConfiguration, Committed, Judge, Kind, LogEnd, Summary};
use crate::consensus::raft::{Body, Command, Entry, Index, Log, Message, NodeId, Payload, Place, Term};
use crate::runtime::proof::{DUTIES, require};

/// A log without its content: the digest up to each index, from its base on.
#[derive(Clone)]
pub(super) struct Digests {
    base: Index,
    digests: Vec<u32>,
}

impl Digests {
    pub(crate) fn new<C: Command>(log: &Log<C>) -> Digests {
        let mut digests = Digests { base: log.base().index, digests: Vec::new() };
        digests.extend(log);
        digests
    }

    fn at(&self, index: Index) -> Option<u32> {
        let offset = index.checked_sub(self.base)?;
        self.digests.get(offset as usize).copied()
    }

    /// Adds the digests of the entries that the log has after the last known one.
    fn extend<C: Command>(&mut self, log: &Log<C>) {
        while let Some(digest) = log.chain_at(self.base + self.digests.len() as Index) {
            self.digests.push(digest);
        }
    }
}

/// The index, term and digest of a log's last entry.
pub(super) fn end_of<C: Command>(log: &Log<C>) -> Place {
    let index = log.last_index();
    Place { index, term: log.last_term(), chain: log.chain_at(index).unwrap_or_default() }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Judges the changes of the node's commit index and of its log.
    pub(super) fn judge_log(&mut self, after: Summary) {
        let before = self.process.before;
        // A leader may commit and step down in one step. The rules for leaders still apply to that step.
        let acted_as_leader = after.leads || (before.leads && before.state.term == after.state.term);

        if after.commit != before.commit {
            self.judge_commit(after, acted_as_leader);
        }

        let has_same_log = after.base == before.base && after.end == before.end;
        if self.cluster.has_diverged || has_same_log {
            return;
        }

        let first_removed = self.first_removed_index();
        if acted_as_leader {
            self.judge_leader_log(after, first_removed);
        } else {
            self.judge_follower_log(after, first_removed);
        }

        // `process.log` still has the digests of the old log, for the checks above. Update it for the next step.
        let has_only_appended = first_removed.is_none() && after.base == before.base;
        if has_only_appended {
            self.process.log.extend(&self.raft.log);
        } else {
            self.process.log = Digests::new(&self.raft.log);
            self.judge_compaction();
        }
        self.judge_configuration();
    }

    /// The first index whose entry the step has removed or replaced, or `None` if it has only appended or compacted.
    fn first_removed_index(&self) -> Option<Index> {
        let old = &self.process.log;
        let new = &self.raft.log;
        let common_base = new.base().index.max(old.base);

        // A digest covers all earlier entries, so a search from the end can stop at the first equal one.
        let mut first_removed = None;
        for index in (common_base..=self.process.before.end.index).rev() {
            if new.chain_at(index) == old.at(index) {
                break;
            }
            first_removed = Some(index);
        }
        first_removed
    }

    /// A leader may only append to its log. `first_removed` is the first index that the step has removed, if any.
    fn judge_leader_log(&mut self, after: Summary, first_removed: Option<Index>) {
        let term = after.state.term;
        if let Some(from) = first_removed {
            self.step.breaks(&LEADER_APPEND_ONLY, format_args!("truncated its log from index {from} on as the leader"));
        }

        // Update the recorded copy of the leader's log, with which the logs of its followers are compared.
        if let Some(leader) = self.cluster.leaders.get_mut(&term) {
            leader.log.extend(&self.raft.log);
        }

        let first_new = self.process.before.end.index + 1;
        for index in first_new..=after.end.index {
            self.judge_appended_entry(index, term);
        }
    }

    /// Judges an entry that the leader of `term` has appended, and notes its content.
    fn judge_appended_entry(&mut self, index: Index, term: Term) {
        let Some(Entry { term: entry_term, payload }) = self.raft.log.get(index) else { return };
        require!(
            self.step,
            LEADER_APPEND_ONLY,
            *entry_term == term,
            "appended an entry of term {entry_term} in term {term}"
        );

        let chain = self.raft.log.chain_at(index).unwrap_or_default();
        match payload {
            Payload::Nothing => {}
            Payload::Command(command) => {
                self.cluster.commands.insert((index, chain), command.clone());
            }
            Payload::Configuration(next) => {
                self.judge_change(next);

                let place = Place { index, term, chain };
                let members = Arc::new(next.as_ref().clone());
                self.cluster.configurations.push(AppendedConfiguration { place, members });
            }
        }
    }

    /// A follower's changed log must be a prefix of its leader's. `first_removed` is the first index that the step has
    /// removed, if any.
    fn judge_follower_log(&mut self, after: Summary, first_removed: Option<Index>) {
        let term = after.state.term;
        if let Some(from) = first_removed {
            self.judge_truncation(from, term);
        }

        if after.end != self.process.before.end {
            let Place { index, chain, .. } = after.end;
            require!(
                self.step,
                LOG_MATCHING,
                self.leader_digest_at(index) == Some(chain),
                "changed its log, which up to its end at index {index} is not that of the leader of term {term}"
            );
        }
    }

    /// A follower may remove only uncommitted entries that conflict with those of its leader.
    fn judge_truncation(&mut self, from: Index, term: Term) {
        let commit = self.process.before.commit;
        require!(
            self.step,
            STATE_MACHINE_SAFETY,
            from > commit,
            "removed its entries from index {from} on, although they were committed up to index {commit}"
        );

        let leader_digest = self.leader_digest_at(from);
        let is_conflict = leader_digest.is_some() && leader_digest != self.process.log.at(from);
        require!(
            self.step,
            LOG_MATCHING,
            is_conflict,
            "removed its entries from index {from} on, although the leader of term {term} has no other one there"
        );
    }

    /// Only committed entries may be compacted.
    pub(super) fn judge_compaction(&mut self) {
        let base = self.raft.log.base().index;
        require!(
            self.step,
            STATE_MACHINE_SAFETY,
            self.holds_committed(base),
            "compacted its log up to index {base}, although that part is not the committed log"
        );
    }

    /// Checks a change of the commit index: it may only grow, by the rule for the node's role, and the node's log up to
    /// it must be the cluster's committed log.
    fn judge_commit(&mut self, after: Summary, acted_as_leader: bool) {
        let Summary { commit, state, .. } = after;
        let earlier = self.process.before.commit;
        if commit < earlier {
            self.step.breaks(&COMMITMENT, format_args!("lowered its commit index from {earlier} to {commit}"));
            return;
        }

        if acted_as_leader {
            self.judge_leader_commit(commit);
            self.extend_committed_log(commit, state.term);
        } else {
            self.judge_follower_commit(commit, state.term);
        }

        if !self.holds_committed(commit) {
            let fact =
                format_args!("counts its log as committed up to index {commit}, but it is not the committed log");
            self.step.breaks(&STATE_MACHINE_SAFETY, fact);
            self.cluster.has_diverged = true;
        }
    }

    /// A leader may commit only an entry of its own term, and only once a majority has synced it.
    fn judge_leader_commit(&mut self, commit: Index) {
        let term = self.raft.state.term;
        let entry_term = self.raft.log.term_at(commit).unwrap_or(term);
        require!(
            self.step,
            COMMITMENT,
            entry_term == term,
            "committed index {commit} in term {term}, although that entry is of term {entry_term}"
        );

        require!(
            self.step,
            COMMITMENT,
            has_majority(&self.process.configuration.members, |node| self.may_count_copy(node, commit)),
            "committed index {commit} in term {term} before it knew of synced copies on a majority of the voters"
        );
    }

    /// True if this leader may count a node's copy of the log up to `index` towards a majority. A follower must have
    /// acknowledged the index.
    fn may_count_copy(&self, node: NodeId, index: Index) -> bool {
        if node != self.step.host.me {
            return self.answered(node).index >= index;
        }

        // The leader's own copy must be written, and also synced unless the cluster is configured not to wait for that.
        let Some(position) = self.process.written.position_of(index) else { return false };
        let is_synced = position <= self.step.synced;
        is_synced || !self.cluster.promises.syncs_entries
    }

    /// Adds a leader's entries up to `commit` to the committed log, if the leader's log continues that log.
    fn extend_committed_log(&mut self, commit: Index, term: Term) {
        let cluster_commit = self.cluster.commit();
        if !self.holds_committed(cluster_commit) {
            return;
        }

        for index in cluster_commit + 1..=commit {
            // The digest is from before the step, because the step may have compacted the entry already.
            let Some(digest) = self.process.log.at(index) else { break };
            self.cluster.committed.push(Committed { digest, in_term: term });
        }

        let index = self.cluster.commit();
        if index > cluster_commit
            && let Some(term) = self.raft.log.term_at(index)
        {
            self.cluster.last_committed = LogEnd { term, index };
            self.cluster.has_unjudged_disks = true;
        }
    }

    /// A follower may commit only entries that the message of this step covers, and reports as committed.
    fn judge_follower_commit(&mut self, commit: Index, term: Term) {
        let proven = match self.received_in_term(term) {
            Some(Kind::FromLeader { last, commit: leader_commit, .. }) => last.min(leader_commit),
            _ => 0,
        };
        require!(
            self.step,
            COMMITMENT,
            commit <= proven,
            "committed index {commit}, although its leader's message proves that only up to index {proven}"
        );
    }

    /// Checks that a follower's `Matched` response claims no more than it can know. The leader's message had entries or
    /// a snapshot up to index `last`, and belonged to the heartbeat round `asked`.
    pub(super) fn judge_acknowledgement(&mut self, last: Index, asked: u64, answer: Option<&Message<C>>) {
        let Some(answer) = answer else { return };
        let Body::Matched { index, round, .. } = answer.body else { return };

        self.process.in_term.verified = self.process.in_term.verified.max(index);
        self.own_machine().received = Acknowledgement { term: answer.term, index: self.process.in_term.verified };
        require!(self.step, LOG_MATCHING, round <= asked, "answered round {round} to a message of round {asked}");

        // Committed entries need no comparison, because every later leader has them.
        if index <= self.raft.commit {
            return;
        }
        require!(
            self.step,
            LOG_MATCHING,
            index <= last,
            "acknowledged index {index} to a message that reaches only index {last}"
        );
        require!(
            self.step,
            LOG_MATCHING,
            self.raft.log.chain_at(index) == self.leader_digest_at(index),
            "acknowledged index {index}, although its log differs from the leader's up to there"
        );
    }

    /// A follower must answer each message of its leader, and commit the entries that it acknowledges up to
    /// `reported_commit`, the last index that the message shows to be committed.
    pub(super) fn judge_follower_duties(
        &mut self,
        leader: NodeId,
        reported_commit: Index,
        answer: Option<&Message<C>>,
    ) {
        let name = self.step.host.name(leader);
        require!(self.step, DUTIES, answer.is_some(), "did not answer a message of its leader {name}");

        if let Some(Message { body: Body::Matched { index, .. }, .. }) = answer {
            let proven = reported_commit.min(*index);
            require!(
                self.step,
                DUTIES,
                self.raft.commit >= proven,
                "kept the commit index {}, although {name} had committed its entries up to index {proven}",
                self.raft.commit
            );
        }
    }

    /// The digest up to an index in the log of this term's leader.
    fn leader_digest_at(&self, index: Index) -> Option<u32> {
        let log = &self.cluster.leaders.get(&self.raft.state.term)?.log;
        // The entries that the leader had compacted are committed.
        if index < log.base { self.cluster.committed_at(index) } else { log.at(index) }
    }

    /// True if the cluster has committed this index, and the node's log equals the committed log up to there.
    pub(super) fn holds_committed(&self, index: Index) -> bool {
        let Some(digest) = self.cluster.committed_at(index) else { return false };

        // A compacted entry has no digest left to compare. `judge_compaction` checks that part of the log.
        let is_compacted = index < self.raft.log.base().index;
        is_compacted || self.raft.log.chain_at(index) == Some(digest)
    }
}
