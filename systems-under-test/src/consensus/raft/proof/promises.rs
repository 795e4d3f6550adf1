//! What messages promise about the disk, and what a process must recover from it (thesis §3.8, §5.1).

use std::collections::VecDeque;
use std::sync::Arc;

use super::duties::RaftDuty;
use super::lemmas::{LEASES, LOG_MATCHING, MEMBERSHIP, STATE_MACHINE_SAFETY, VOTES};
use super::logs::{Chains, end_of};
use super::{InTerm, Judge, Machine, RaftProcess, RaftProof, Summary};
use crate::consensus::raft::{Body, Command, ELECTION_TIMEOUT, HardState, Index, Log, Message, NodeId, Snapshot};
use crate::runtime::proof::{Duties, PERSISTENT_STATE, Position, Promise, Step, require};

/// The effect of a record on the durable variables.
pub(crate) enum Change<'a> {
    State(HardState),
    Entry,
    Truncation(Index),
    /// A snapshot, and the new base of the log. Without one, the log is discarded.
    Snapshot(&'a Snapshot, Option<Index>),
}

/// The result of all records so far.
#[derive(Clone)]
pub(super) struct Written {
    /// `None` on an empty disk.
    state: Option<HardState>,
    of_state: Position,
    end: Index,
    /// For each record of the log that may be unsynced, the first index that it covers.
    entries: VecDeque<(Index, Position)>,
}

impl Written {
    /// The record that completes the log up to an index.
    pub fn position_of(&self, index: Index) -> Option<Position> {
        let covering = self.entries.iter().rfind(|(first, _)| *first <= index);
        (index <= self.end).then(|| covering.map_or(0, |(_, position)| *position))
    }
}

impl<C: Command> RaftProof<C> {
    pub fn start(&self, state: Option<HardState>, log: &Log<C>, step: &Step) -> RaftProcess {
        let end = end_of(log);
        RaftProcess {
            before: Summary { state: state.unwrap_or_default(), leads: false, base: log.base(), end, commit: 0 },
            log: Chains::of(log),
            configuration: (0, Arc::clone(&self.configurations[0].1)),
            input: None,
            in_term: InTerm::default(),
            quiet_since: step.now,
            is_recovering: true,
            written: Written { state, of_state: 0, end: end.index, entries: VecDeque::new() },
            duties: Duties::default(),
        }
    }
}

impl<C: Command> Judge<'_, '_, C> {
    pub(super) fn judge_recovery(&mut self, after: Summary) {
        match self.process.written.state {
            Some(state) => self.judge_kept_disk(state, after),
            None => {
                let earlier = std::mem::take(self.machine());
                let lemma = if self.step.host.has_new_disk { &VOTES } else { &PERSISTENT_STATE };
                require!(
                    self.step,
                    *lemma,
                    earlier.life != Some(after.state.life),
                    "started on an empty disk as the same member, without its earlier votes and entries"
                );
            }
        }

        self.process.before = after;
        if !self.cluster.has_diverged {
            require!(
                self.step,
                STATE_MACHINE_SAFETY,
                self.holds_committed(after.commit),
                "restarted with the commit index {}, but its log up to there is not the committed one",
                after.commit
            );
            self.judge_base();
            self.judge_configuration();
        }
    }

    fn judge_kept_disk(&mut self, found: HardState, after: Summary) {
        let host = self.step.host;
        let HardState { term, vote, .. } = after.state;
        let Machine { acknowledged: (acknowledged_in, index), vote: given, .. } = *self.machine();

        // Only a leader of a newer term can have made it remove acknowledged entries.
        require!(
            self.step,
            PERSISTENT_STATE,
            term > acknowledged_in || after.end.index >= index,
            "restarted with a log that ends at index {}, although it had acknowledged index {index}",
            after.end.index
        );
        if let Some((voted_in, candidate)) = given {
            require!(
                self.step,
                PERSISTENT_STATE,
                term > voted_in || (term, vote) == (voted_in, Some(candidate)),
                "forgot in a restart that it had voted for {} in term {voted_in}",
                host.name(candidate)
            );
        }
        require!(
            self.step,
            PERSISTENT_STATE,
            (after.state, after.end) == (found, self.process.before.end),
            "restarted with another term, vote or log than its disk has"
        );

        // A sole voter wins before its term is durable, and a follower may hear a leader before that. Nobody has learnt
        // of either.
        self.cluster.leaders.retain(|led, (leader, _)| *leader != host.me || *led <= term);
        if term == 0 {
            self.machine().leader_heard = None;
        }
        if let (true, Some(heard)) = (self.raft.lease, self.machine().leader_heard) {
            let is_bound = self.step.now < heard + ELECTION_TIMEOUT;
            require!(
                self.step,
                LEASES,
                !is_bound || self.raft.leader_heard.is_some(),
                "restarted free to vote while the lease of its leader may last"
            );
        }
    }

    pub fn write(&mut self, change: Change, position: Position) {
        let written = &mut self.process.written;
        while written.entries.pop_front_if(|(_, position)| *position <= self.step.synced).is_some() {}

        match change {
            Change::State(state) => {
                written.state = Some(state);
                written.of_state = position;
            }
            Change::Entry => {
                written.end += 1;
                written.entries.push_back((written.end, position));
            }
            Change::Truncation(from) => written.end = written.end.min(from.saturating_sub(1)),
            Change::Snapshot(snapshot, base) => {
                if base.is_none() {
                    written.entries.push_back((snapshot.index.min(written.end + 1), position));
                    written.end = snapshot.index;
                }
                self.judge_snapshot(snapshot);
            }
        }
    }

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
            *configuration == *self.configuration_up_to(*index).1,
            "saved a snapshot up to index {index} with another configuration than the log has there"
        );
    }

    /// Judges the result of records that replace all earlier ones.
    pub fn judge_checkpoint(&mut self, state: HardState, log: &Log<C>, snapshot: Option<&Snapshot>) {
        let parts = [
            ("term or vote", state == self.process.written.state.unwrap_or_default()),
            ("log", end_of(log) == self.process.before.end),
            ("snapshot", snapshot.map_or(0, |snapshot| snapshot.index) >= log.base().index),
        ];
        for (part, is_kept) in parts {
            require!(self.step, PERSISTENT_STATE, is_kept, "made a checkpoint with another {part} than its records");
        }

        if let Some(snapshot) = snapshot {
            self.judge_snapshot(snapshot);
        }
    }

    /// Called when the node has asked for all records of its steps so far.
    pub fn judge_records(&mut self) {
        let end = self.process.before.end.index;
        let written = self.process.written.end;
        require!(
            self.step,
            PERSISTENT_STATE,
            written == end,
            "has a log that ends at index {end}, but its records end at index {written}"
        );
    }

    pub fn judge_message(&mut self, to: NodeId, Message { term, body }: &Message<C>, promise: &mut Promise) {
        let written = self.process.written.state.unwrap_or_default();
        require!(self.step, PERSISTENT_STATE, *term <= written.term, "used term {term} without a record of it");
        promise.relies_on(self.process.written.of_state, "its term or vote");

        match body {
            Body::Append { .. } | Body::InstallSnapshot { .. } => {
                self.process.duties.fulfil(RaftDuty::Heartbeat(*term, self.process.configuration.0, to));
            }
            Body::AskPreVote { .. } | Body::RequestVote { .. } | Body::Vote { granted: true, .. } => {
                self.process.duties.fulfil(RaftDuty::Stand(*term));
            }
            _ => {}
        }

        // Later steps of the same batch may have ended the term of the message.
        let is_current = *term == self.raft.state.term;
        match *body {
            Body::Vote { granted: true, .. } => self.judge_recorded_vote(to),
            Body::RequestVote { last_index, last_term, transfer } => {
                self.judge_recorded_vote(self.step.host.me);
                if let (true, Some((end, is_transfer))) = (is_current, self.process.in_term.candidacy) {
                    require!(
                        self.step,
                        VOTES,
                        (last_term, last_index) == (end.term, end.index),
                        "asked for votes with another end than its log has"
                    );
                    require!(
                        self.step,
                        VOTES,
                        is_transfer || !transfer,
                        "asked for votes as the successor of a leader that had not named it in the term before {term}"
                    );
                }
            }
            Body::Matched { index, .. } => {
                require!(
                    self.step,
                    LOG_MATCHING,
                    index <= self.process.in_term.verified || !is_current || self.cluster.has_diverged,
                    "acknowledged index {index}, which it had not compared with the leader of term {term}"
                );
                self.judge_recorded_entry(index, promise);
            }
            Body::TimeoutNow => self.process.in_term.rounds.has_handed_over |= is_current,
            _ => {}
        }
    }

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

    fn judge_recorded_entry(&mut self, index: Index, promise: &mut Promise) {
        match self.process.written.position_of(index) {
            Some(position) if self.cluster.syncs_entries => promise.relies_on(position, "an entry of its log"),
            Some(_) => {}
            None => self.step.breaks(&PERSISTENT_STATE, format_args!("acknowledged index {index} without its record")),
        }
    }
}
