//! Changes of a log and of its commit index (paper §5.3, §5.4.2, §7).

use std::sync::Arc;

use super::lemmas::{COMMITMENT, LEADER_APPEND_ONLY, LOG_MATCHING, STATE_MACHINE_SAFETY};
use super::members::has_majority;
use super::{Judge, Kind, Summary};
use crate::consensus::raft::{Body, Command, Entry, Index, Log, Message, NodeId, Payload, Place};
use crate::runtime::proof::{DUTIES, require};

/// A log without its content: the digest up to each index, from its base on.
#[derive(Clone)]
pub(super) struct Chains {
    base: Index,
    digests: Vec<u32>,
}

impl Chains {
    pub fn of<C: Command>(log: &Log<C>) -> Chains {
        let mut chains = Chains { base: log.base().index, digests: Vec::new() };
        chains.extend(log);
        chains
    }

    fn at(&self, index: Index) -> Option<u32> {
        self.digests.get(index.checked_sub(self.base)? as usize).copied()
    }

    fn extend<C: Command>(&mut self, log: &Log<C>) {
        while let Some(digest) = log.chain_at(self.base + self.digests.len() as Index) {
            self.digests.push(digest);
        }
    }
}

pub(super) fn end_of<C: Command>(log: &Log<C>) -> Place {
    let index = log.last_index();
    Place { index, term: log.last_term(), chain: log.chain_at(index).unwrap_or_default() }
}

impl<C: Command> Judge<'_, '_, C> {
    pub(super) fn judge_log(&mut self, after: Summary) {
        let before = self.process.before;
        // A leader may step down in the step in which it commits.
        let has_led = after.leads || before.leads && before.state.term == after.state.term;

        if after.commit != before.commit {
            self.judge_commit(after, has_led);
        }
        if self.cluster.has_diverged || (after.base, after.end) == (before.base, before.end) {
            return;
        }

        let removed = self.first_removed();
        if has_led {
            self.judge_leader_log(after, removed);
        } else {
            self.judge_follower_log(after, removed);
        }

        if removed.is_none() && after.base == before.base {
            self.process.log.extend(&self.raft.log);
        } else {
            self.process.log = Chains::of(&self.raft.log);
            self.judge_base();
        }
        self.judge_configuration();
    }

    /// The first index whose entry the step has removed or replaced.
    fn first_removed(&self) -> Option<Index> {
        let log = &self.raft.log;
        let indices = log.base().index.max(self.process.log.base)..=self.process.before.end.index;
        indices.rev().take_while(|index| log.chain_at(*index) != self.process.log.at(*index)).last()
    }

    fn judge_leader_log(&mut self, after: Summary, removed: Option<Index>) {
        let term = after.state.term;
        if let Some(from) = removed {
            self.step.breaks(&LEADER_APPEND_ONLY, format_args!("truncated its log from index {from} on as the leader"));
        }
        if let Some((_, log)) = self.cluster.leaders.get_mut(&term) {
            log.extend(&self.raft.log);
        }

        for index in self.process.before.end.index + 1..=after.end.index {
            let Some(Entry { term: of, payload }) = self.raft.log.get(index) else { continue };
            require!(self.step, LEADER_APPEND_ONLY, *of == term, "appended an entry of term {of} in term {term}");

            let chain = self.raft.log.chain_at(index).unwrap_or_default();
            match payload {
                Payload::Nothing => {}
                Payload::Command(command) => _ = self.cluster.commands.insert((index, chain), command.clone()),
                Payload::Configuration(next) => {
                    self.judge_change(next);
                    self.cluster.configurations.push((Place { index, term, chain }, Arc::new((**next).clone())));
                }
            }
        }
    }

    fn judge_follower_log(&mut self, after: Summary, removed: Option<Index>) {
        let Summary { commit, end, .. } = self.process.before;
        let term = after.state.term;

        if let Some(from) = removed {
            require!(
                self.step,
                STATE_MACHINE_SAFETY,
                from > commit,
                "removed its entries from index {from} on, although they were committed up to index {commit}"
            );
            require!(
                self.step,
                LOG_MATCHING,
                self.of_leader(from).is_some_and(|digest| Some(digest) != self.process.log.at(from)),
                "removed its entries from index {from} on, although the leader of term {term} has no other one there"
            );
        }

        if after.end != end {
            let Place { index, chain, .. } = after.end;
            require!(
                self.step,
                LOG_MATCHING,
                self.of_leader(index) == Some(chain),
                "changed its log, which up to its end at index {index} is not that of the leader of term {term}"
            );
        }
    }

    /// Only committed entries may be compacted.
    pub(super) fn judge_base(&mut self) {
        let base = self.raft.log.base().index;
        require!(
            self.step,
            STATE_MACHINE_SAFETY,
            self.holds_committed(base),
            "compacted its log up to index {base}, although that part is not the committed log"
        );
    }

    fn judge_commit(&mut self, after: Summary, has_led: bool) {
        let Summary { commit, state, .. } = after;
        let earlier = self.process.before.commit;
        if commit < earlier {
            return self.step.breaks(&COMMITMENT, format_args!("lowered its commit index from {earlier} to {commit}"));
        }

        if has_led {
            self.judge_majority(commit);
            if self.holds_committed(self.cluster.commit()) {
                // The step may have compacted these entries already.
                let new = (self.cluster.commit() + 1..=commit).map_while(|index| self.process.log.at(index));
                self.cluster.committed.extend(new.map(|digest| (digest, state.term)));
            }
        } else {
            let told = match self.input_of(state.term) {
                Some(Kind::FromLeader { last, commit, .. }) => last.min(commit),
                _ => 0,
            };
            require!(
                self.step,
                COMMITMENT,
                commit <= told,
                "committed index {commit}, although its leader's message proves that only up to index {told}"
            );
        }

        if !self.holds_committed(commit) {
            let fact =
                format_args!("counts its log as committed up to index {commit}, but it is not the committed log");
            self.step.breaks(&STATE_MACHINE_SAFETY, fact);
            self.cluster.has_diverged = true;
        }
    }

    fn judge_majority(&mut self, commit: Index) {
        let term = self.raft.state.term;
        let of = self.raft.log.term_at(commit).unwrap_or(term);
        require!(
            self.step,
            COMMITMENT,
            of == term,
            "committed index {commit} in term {term}, although that entry is of term {of}"
        );

        let position = self.process.written.position_of(commit);
        let has_own_copy = position.is_some_and(|position| position <= self.step.synced || !self.cluster.syncs_entries);
        let me = self.step.host.me;
        let has_copy = |node| if node == me { has_own_copy } else { self.answered(node).index >= commit };
        require!(
            self.step,
            COMMITMENT,
            has_majority(&self.process.configuration.1, has_copy),
            "committed index {commit} in term {term} before it knew of synced copies on a majority of the voters"
        );
    }

    /// Judges the answer to entries or a snapshot up to `last`.
    pub(super) fn judge_acknowledgement(&mut self, last: Index, asked: u64, answer: Option<&Message<C>>) {
        let Some(Message { body: Body::Matched { index, round, .. }, .. }) = answer else { return };
        self.process.in_term.verified = self.process.in_term.verified.max(*index);
        require!(self.step, LOG_MATCHING, *round <= asked, "answered round {round} to a message of round {asked}");

        // Every later leader has the committed entries.
        if *index > self.raft.commit {
            require!(
                self.step,
                LOG_MATCHING,
                *index <= last,
                "acknowledged index {index} to a message that reaches only index {last}"
            );
            require!(
                self.step,
                LOG_MATCHING,
                self.raft.log.chain_at(*index) == self.of_leader(*index),
                "acknowledged index {index}, although its log differs from the leader's up to there"
            );
        }
    }

    /// A follower answers each message of its leader, and commits the matching entries up to the index `told`.
    pub(super) fn judge_following(&mut self, leader: NodeId, told: Index, answer: Option<&Message<C>>) {
        let name = self.step.host.name(leader);
        require!(self.step, DUTIES, answer.is_some(), "did not answer a message of its leader {name}");

        if let Some(Message { body: Body::Matched { index, .. }, .. }) = answer {
            let proven = told.min(*index);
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
    fn of_leader(&self, index: Index) -> Option<u32> {
        let (_, log) = self.cluster.leaders.get(&self.raft.state.term)?;
        if index < log.base { self.cluster.committed_at(index) } else { log.at(index) }
    }

    /// True if this index is committed, and the node's log is the committed one up to there.
    pub(super) fn holds_committed(&self, index: Index) -> bool {
        let log = &self.raft.log;
        self.cluster
            .committed_at(index)
            .is_some_and(|digest| index < log.base().index || log.chain_at(index) == Some(digest))
    }
}
