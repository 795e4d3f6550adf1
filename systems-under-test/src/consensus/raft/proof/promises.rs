//! What messages promise about the disk, and what a process must recover from it (thesis §3.8, §5.1).

use std::collections::VecDeque;
use std::sync::Arc;

use super::disks::Disk;
use super::duties::RaftDuty;
use super::lemmas::{LEASES, LOG_MATCHING, MEMBERSHIP, STATE_MACHINE_SAFETY, VOTES};
use super::logs::{Digests, end_of};
use super::{
    Acknowledgement, GrantedVote, InTerm, Judge, LogEnd, LoggedConfiguration, RaftProcess, RaftProof, Summary,
};
use crate::consensus::raft::{Body, Command, ELECTION_TIMEOUT, HardState, Index, Log, Message, NodeId, Snapshot, Term};
use crate::runtime::proof::{Duties, PERSISTENT_STATE, Position, Promise, Step, require};

/// The effect of a record on the durable variables.
pub(crate) enum Change<'a> {
    State(HardState),
    /// An entry of this term.
    Entry(Term),
    Truncation(Index),
    /// A snapshot, and the new base of the log. Without one, the log is discarded.
    Snapshot(&'a Snapshot, Option<Index>),
}

/// The result of all records so far.
#[derive(Clone)]
pub(super) struct Written {
    /// `None` on an empty disk.
    state: Option<HardState>,
    state_position: Position,
    /// The last index of the log.
    end: Index,
    /// The records of the log that may be unsynced, oldest first.
    unsynced: VecDeque<LogRecord>,
}

#[derive(Clone, Copy)]
struct LogRecord {
    /// The first index that the record covers.
    first: Index,
    position: Position,
}

impl Written {
    /// The position of the write that must be durable for the log to be durable up to `index`. It is 0 if that write is
    /// known to be synced, and `None` if the writes do not reach `index`.
    pub(crate) fn position_of(&self, index: Index) -> Option<Position> {
        if index > self.end {
            return None;
        }

        match self.unsynced.iter().rfind(|record| record.first <= index) {
            Some(record) => Some(record.position),
            None => Some(0),
        }
    }

    /// Updates the expected content of the disk with one write. `position` is the number of that write in this process.
    fn apply(&mut self, change: &Change, position: Position) {
        match *change {
            Change::State(state) => {
                self.state = Some(state);
                self.state_position = position;
            }
            Change::Entry(_) => {
                self.end += 1;
                self.unsynced.push_back(LogRecord { first: self.end, position });
            }
            Change::Truncation(from) => self.end = self.end.min(from.saturating_sub(1)),
            // This snapshot replaces the whole log. Its write also covers the entries between the old end and its own.
            Change::Snapshot(snapshot, None) => {
                let first = snapshot.index.min(self.end + 1);
                self.unsynced.push_back(LogRecord { first, position });
                self.end = snapshot.index;
            }
            // This snapshot only compacts entries that are written already, so the end of the log stays.
            Change::Snapshot(_, Some(_)) => {}
        }
    }

    fn forget_synced(&mut self, synced: Position) {
        while self.unsynced.front().is_some_and(|record| record.position <= synced) {
            self.unsynced.pop_front();
        }
    }
}

impl<C: Command> RaftProof<C> {
    /// The history variables of a process that has found this state and log on its disk. `state` is `None` if the disk
    /// is empty.
    pub(crate) fn start(&mut self, state: Option<HardState>, log: &Log<C>, step: &Step) -> RaftProcess {
        let me = usize::from(step.host.me);
        self.machines[me].received = Acknowledgement::default();
        self.disks[me] = Disk::new(state.map(|state| state.life), log);
        self.has_unjudged_disks = true;

        let end = end_of(log);
        RaftProcess {
            before: Summary { state: state.unwrap_or_default(), leads: false, base: log.base(), end, commit: 0 },
            log: Digests::new(log),
            configuration: LoggedConfiguration { index: 0, members: Arc::clone(&self.configurations[0].members) },
            input: None,
            in_term: InTerm::default(),
            leader_silent_since: step.now,
            is_recovering: true,
            is_joining: false,
            written: Written { state, state_position: 0, end: end.index, unsynced: VecDeque::new() },
            duties: Duties::default(),
        }
    }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Judges the state in which a process starts.
    pub(super) fn judge_recovery(&mut self, after: Summary) {
        match self.process.written.state {
            Some(found) => self.judge_recovery_from_disk(found, after),
            None => self.judge_empty_disk(after),
        }

        // The recovered state must not be judged again as the result of a step.
        self.process.before = after;
        if self.cluster.has_diverged {
            return;
        }

        require!(
            self.step,
            STATE_MACHINE_SAFETY,
            self.holds_committed(after.commit),
            "restarted with the commit index {}, but its log up to there is not the committed one",
            after.commit
        );
        self.judge_compaction();
        self.judge_configuration();
    }

    /// A machine with an empty disk cannot keep its earlier promises, so it must start as a new incarnation.
    fn judge_empty_disk(&mut self, after: Summary) {
        let earlier = std::mem::take(self.own_machine());
        // The first machine of a name needs no admission.
        self.process.is_joining = after.state.life != 0;

        // The cause decides which lemma is broken. After a disk replacement, the node could vote twice. Without one,
        // the disk is empty because the node has failed to persist its state.
        let lemma = if self.step.host.has_new_disk { &VOTES } else { &PERSISTENT_STATE };
        require!(
            self.step,
            *lemma,
            earlier.life != Some(after.state.life),
            "started on an empty disk as the same member, without its earlier votes and entries"
        );
    }

    /// Checks a restart on a disk that holds the state `found`. The recovered state, `after`, must match the disk and
    /// keep the promises that the machine made before the restart.
    fn judge_recovery_from_disk(&mut self, found: HardState, after: Summary) {
        self.judge_recovered_entries(after);
        self.judge_recovered_vote(after.state);
        require!(
            self.step,
            PERSISTENT_STATE,
            after.state == found && after.end == self.process.before.end,
            "restarted with another term, vote or log than its disk has"
        );

        self.forget_unsynced_terms(after.state.term);
        if self.cluster.promises.has_leases {
            self.judge_recovered_lease();
        }
    }

    /// A restarted node must still have the entries that it has acknowledged.
    fn judge_recovered_entries(&mut self, after: Summary) {
        let acknowledged = self.own_machine().acknowledged;

        // Only a leader of a newer term can have made the node remove acknowledged entries.
        let has_newer_term = after.state.term > acknowledged.term;
        require!(
            self.step,
            PERSISTENT_STATE,
            has_newer_term || after.end.index >= acknowledged.index,
            "restarted with a log that ends at index {}, although it had acknowledged index {}",
            after.end.index,
            acknowledged.index
        );
    }

    /// A restarted node must remember the last vote that a candidate has received from it, unless it is in a later
    /// term.
    fn judge_recovered_vote(&mut self, recovered: HardState) {
        let Some(GrantedVote { term, candidate }) = self.own_machine().vote else { return };

        let has_kept_vote = recovered.term == term && recovered.vote == Some(candidate);
        require!(
            self.step,
            PERSISTENT_STATE,
            recovered.term > term || has_kept_vote,
            "forgot in a restart that it had voted for {} in term {term}",
            self.step.host.name(candidate)
        );
    }

    /// Forgets what the node did in terms that its disk has lost. No other node has learnt of those steps.
    fn forget_unsynced_terms(&mut self, recovered_term: Term) {
        // A sole voter becomes leader before its term is durable, so after a crash it may win the same term again.
        let me = self.step.host.me;
        self.cluster.leaders.retain(|term, leader| leader.node != me || *term <= recovered_term);

        // A node without a durable term has never answered a leader, so no lease relies on it.
        if recovered_term == 0 {
            self.own_machine().leader_heard = None;
        }
    }

    /// A restart must not free a node to vote while a leader relies on it for a lease.
    fn judge_recovered_lease(&mut self) {
        let Some(heard) = self.own_machine().leader_heard else { return };

        let is_lease_over = self.step.now >= heard + ELECTION_TIMEOUT;
        let withholds_vote = self.raft.leader_heard.is_some();
        require!(
            self.step,
            LEASES,
            is_lease_over || withholds_vote,
            "restarted free to vote while the lease of its leader may last"
        );
    }

    /// Notes a record that the node writes to its disk, and checks it if it is a snapshot. `position` is the number of
    /// the write in this process.
    pub(crate) fn write(&mut self, change: Change, position: Position) {
        self.process.written.forget_synced(self.step.synced);
        self.process.written.apply(&change, position);
        self.cluster.disks[usize::from(self.step.host.me)].write(&change, position);

        if let Change::Snapshot(snapshot, _) = change {
            self.judge_snapshot(snapshot);
        }
    }

    /// A snapshot must cover a prefix of the committed log, and hold the configuration in force at its last entry.
    fn judge_snapshot(&mut self, Snapshot { index, chain, configuration, .. }: &Snapshot) {
        if self.cluster.has_diverged {
            return;
        }

        require!(
            self.step,
            STATE_MACHINE_SAFETY,
            self.cluster.committed_at(*index) == Some(*chain),
            "saved a snapshot up to index {index} that is not of the committed log"
        );
        require!(
            self.step,
            MEMBERSHIP,
            *configuration == *self.configuration_up_to(*index).members,
            "saved a snapshot up to index {index} with another configuration than the log has there"
        );
    }

    /// Checks a checkpoint, which replaces all earlier records on the disk. It must restore the same term, vote and end
    /// of the log, and its snapshot must cover the compacted entries.
    pub(crate) fn judge_checkpoint(&mut self, state: HardState, log: &Log<C>, snapshot: Option<&Snapshot>) {
        let snapshot_index = snapshot.map_or(0, |snapshot| snapshot.index);
        let parts = [
            ("term or vote", state == self.process.written.state.unwrap_or_default()),
            ("log", end_of(log) == self.process.before.end),
            ("snapshot", snapshot_index >= log.base().index),
        ];
        for (part, is_kept) in parts {
            require!(self.step, PERSISTENT_STATE, is_kept, "made a checkpoint with another {part} than its records");
        }

        if let Some(snapshot) = snapshot {
            self.judge_snapshot(snapshot);
        }
    }

    /// Checks that the log on disk, once all issued writes complete, ends where the log in memory does. Call it only
    /// when the node has no buffered writes.
    pub(crate) fn judge_records(&mut self) {
        let end = self.process.before.end.index;
        let written = self.process.written.end;
        require!(
            self.step,
            PERSISTENT_STATE,
            written == end,
            "has a log that ends at index {end}, but its records end at index {written}"
        );
    }

    /// Checks a message that the node sends, and adds to `promise` the writes that must be durable before it leaves.
    pub(crate) fn judge_message(&mut self, to: NodeId, message: &Message<C>, promise: &mut Promise) {
        let term = message.term;
        let recorded = self.process.written.state.unwrap_or_default();
        require!(self.step, PERSISTENT_STATE, term <= recorded.term, "used term {term} without a record of it");
        promise.relies_on(self.process.written.state_position, "its term or vote");

        self.fulfil_duty(to, message);

        // Messages are buffered, so the node may be in a newer term by now. The checks that use `in_term`, the facts of
        // the current term, are then skipped.
        let is_current = term == self.raft.state.term;
        match message.body {
            Body::Vote { granted: true, .. } => self.judge_recorded_vote(to),
            Body::RequestVote { last_index, last_term, transfer } => {
                self.judge_recorded_vote(self.step.host.me);
                if is_current {
                    self.judge_vote_request(term, LogEnd { term: last_term, index: last_index }, transfer);
                }
            }
            Body::Matched { index, .. } => {
                if is_current {
                    self.judge_compared_entry(term, index);
                }
                self.judge_recorded_entry(index, promise);
            }
            Body::Append { .. } | Body::InstallSnapshot { .. } if is_current => {
                self.note_message_to_follower(to, &message.body);
            }
            Body::TimeoutNow if is_current => self.process.in_term.rounds.has_handed_over = true,
            _ => {}
        }
    }

    /// Clears the deadline that a sent message meets, if any: that of a heartbeat, or that of taking part in an
    /// election.
    fn fulfil_duty(&mut self, to: NodeId, message: &Message<C>) {
        match message.body {
            Body::Append { .. } | Body::InstallSnapshot { .. } => {
                let heartbeat = RaftDuty::SendHeartbeat(message.term, self.process.configuration.index, to);
                self.process.duties.fulfil(heartbeat);
            }
            Body::AskPreVote { .. } | Body::RequestVote { .. } | Body::Vote { granted: true, .. } => {
                self.fulfil_campaign(message.term);
            }
            _ => {}
        }
    }

    /// Checks that a vote request tells the truth about the end of the candidate's log, and about being part of a
    /// leadership transfer. Voters rely on both claims.
    fn judge_vote_request(&mut self, term: Term, claimed_end: LogEnd, claims_transfer: bool) {
        let Some(candidacy) = self.process.in_term.candidacy else { return };
        require!(self.step, VOTES, claimed_end == candidacy.end, "asked for votes with another end than its log has");
        require!(
            self.step,
            VOTES,
            candidacy.is_transfer || !claims_transfer,
            "asked for votes as the successor of a leader that had not named it in the term before {term}"
        );
    }

    /// A follower may acknowledge `index` only if it has compared its log with the current leader's up to there.
    fn judge_compared_entry(&mut self, term: Term, index: Index) {
        require!(
            self.step,
            LOG_MATCHING,
            index <= self.process.in_term.verified || self.cluster.has_diverged,
            "acknowledged index {index}, which it had not compared with the leader of term {term}"
        );
    }

    /// A node must have written its vote for `candidate` before it sends a message that relies on the vote.
    fn judge_recorded_vote(&mut self, candidate: NodeId) {
        let HardState { term, vote, .. } = self.process.written.state.unwrap_or_default();
        require!(
            self.step,
            PERSISTENT_STATE,
            vote == Some(candidate),
            "voted for {} in term {term} without a record of that vote",
            if candidate == self.step.host.me { "itself" } else { self.step.host.name(candidate) }
        );
    }

    /// A node must have written the entry at `index` before it acknowledges the entry. If entries are synced, `promise`
    /// also requires that write to be durable before the acknowledgement leaves.
    fn judge_recorded_entry(&mut self, index: Index, promise: &mut Promise) {
        let Some(position) = self.process.written.position_of(index) else {
            self.step.breaks(&PERSISTENT_STATE, format_args!("acknowledged index {index} without its record"));
            return;
        };

        if self.cluster.promises.syncs_entries {
            promise.relies_on(position, "an entry of its log");
        }
    }
}
