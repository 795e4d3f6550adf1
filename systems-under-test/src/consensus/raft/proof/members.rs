//! Changes of the configuration (thesis §4.1 and §4.3, with the correction of 2015). Every majority must overlap with
//! those of the next configuration, and only two configurations may be in use at a time.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Judge;
use super::lemmas::MEMBERSHIP;
use crate::consensus::raft::{Command, Configuration, Index, Life, NodeId};
use crate::runtime::proof::require;

pub(super) fn has_majority(members: &Configuration, agrees: impl Fn(NodeId) -> bool) -> bool {
    let is_won = |voters: &BTreeSet<NodeId>| 2 * voters.iter().filter(|voter| agrees(**voter)).count() > voters.len();
    is_won(&members.voters) && (members.outgoing.is_empty() || is_won(&members.outgoing))
}

pub(super) fn life_of(node: NodeId, members: &Configuration) -> Life {
    members.lives.get(&node).copied().unwrap_or(0)
}

fn majorities_overlap(old: &Configuration, new: &Configuration) -> bool {
    match (old.outgoing.is_empty(), new.outgoing.is_empty()) {
        (true, true) => old.voters.symmetric_difference(&new.voters).count() <= 1,
        (true, false) => new.outgoing == old.voters,
        (false, _) => new.voters == old.voters,
    }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Judges a configuration that a leader has appended.
    pub(super) fn judge_change(&mut self, new: &Configuration) {
        let host = self.step.host;
        let (index, old) = &self.process.configuration;
        let term = self.raft.state.term;

        require!(
            self.step,
            MEMBERSHIP,
            self.raft.log.term_at(self.raft.commit) == Some(term),
            "changed the members before it had committed an entry in term {term}"
        );
        require!(
            self.step,
            MEMBERSHIP,
            *index <= self.raft.commit,
            "changed the members before it had committed the change at index {index}"
        );
        require!(
            self.step,
            MEMBERSHIP,
            majorities_overlap(old, new),
            "changed the voters from {} to {} in one step",
            host.names(&old.voters),
            host.names(&new.voters)
        );

        // A new machine has neither the votes nor the entries of the one that it replaces.
        for node in (0..host.nodes()).filter(|node| life_of(*node, new) != life_of(*node, old)) {
            let name = host.name(node);
            let is_later = life_of(node, new) > life_of(node, old);
            let has_vote = new.voters.contains(&node) || new.outgoing.contains(&node);
            require!(self.step, MEMBERSHIP, is_later, "replaced the machine of {name} by an earlier one");
            require!(self.step, MEMBERSHIP, !has_vote, "gave a new machine of {name} the vote of the old one");
            self.process.in_term.answers.remove(&node);
        }
    }

    pub(super) fn judge_configuration(&mut self) {
        let (index, members) = self.configuration_up_to(Index::MAX);
        let used = self.raft.configurations.last();
        require!(
            self.step,
            MEMBERSHIP,
            used.is_some_and(|(_, used)| *used == *members),
            "uses another configuration than the latest in its log, whose voters are {}",
            self.step.host.names(&members.voters)
        );
        self.process.configuration = (index, members);
    }

    /// The latest configuration in a part of the node's log, with its index.
    pub(super) fn configuration_up_to(&self, last: Index) -> (Index, Arc<Configuration>) {
        let log = &self.raft.log;
        let digest =
            |index| if index < log.base().index { self.cluster.committed_at(index) } else { log.chain_at(index) };

        let all = &self.cluster.configurations;
        let latest = all.iter().rfind(|(place, _)| place.index <= last && digest(place.index) == Some(place.chain));
        let (place, members) = latest.unwrap_or(&all[0]);
        (place.index, Arc::clone(members))
    }
}
