//! Changes of the configuration (thesis §4.1 and §4.3, with the correction of 2015). Every majority must overlap with
//! those of the next configuration, and only two configurations may be in use at a time.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::lemmas::MEMBERSHIP;
use super::{Judge, LoggedConfiguration};
use crate::consensus::raft::{Command, Configuration, Index, Life, NodeId, Place};
use crate::runtime::proof::require;

/// True if a majority of the voters agrees. A joint configuration also needs a majority of the outgoing voters.
pub(super) fn has_majority(members: &Configuration, agrees: impl Fn(NodeId) -> bool) -> bool {
    if !has_majority_of(&members.voters, &agrees) {
        return false;
    }
    !is_joint(members) || has_majority_of(&members.outgoing, &agrees)
}

fn has_majority_of(voters: &BTreeSet<NodeId>, agrees: &impl Fn(NodeId) -> bool) -> bool {
    let agreeing = voters.iter().filter(|voter| agrees(**voter)).count();
    2 * agreeing > voters.len()
}

fn is_joint(members: &Configuration) -> bool {
    !members.outgoing.is_empty()
}

/// The incarnation that a configuration lists for a node. The first machine of a name has 0.
pub(super) fn life_of(node: NodeId, members: &Configuration) -> Life {
    members.lives.get(&node).copied().unwrap_or(0)
}

/// True if the step from `old` to `new` is one that Raft allows, because their majorities always share a node.
fn majorities_overlap(old: &Configuration, new: &Configuration) -> bool {
    if is_joint(old) {
        // A joint configuration already needs a majority of its new voters, so those must stay the same.
        new.voters == old.voters
    } else if is_joint(new) {
        // Joint consensus must still need a majority of the old voters.
        new.outgoing == old.voters
    } else {
        // Without joint consensus, only one voter may come or go.
        old.voters.symmetric_difference(&new.voters).count() <= 1
    }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Checks a configuration that a leader has appended. The leader must have committed an entry of its term and the
    /// previous configuration, and the majorities of the two configurations must overlap.
    pub(super) fn judge_change(&mut self, new: &Configuration) {
        let host = self.step.host;
        let LoggedConfiguration { index, members: old } = &self.process.configuration;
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

        for node in 0..host.nodes() {
            self.judge_replacement(node, new);
        }
    }

    /// If `new` lists another incarnation of a node, checks that it is a later one and has no vote.
    fn judge_replacement(&mut self, node: NodeId, new: &Configuration) {
        let old_life = life_of(node, &self.process.configuration.members);
        let new_life = life_of(node, new);
        if new_life == old_life {
            return;
        }

        let name = self.step.host.name(node);
        require!(self.step, MEMBERSHIP, new_life > old_life, "replaced the machine of {name} by an earlier one");

        // A new machine has neither the votes nor the entries of the one that it replaces.
        let has_vote = new.voters.contains(&node) || new.outgoing.contains(&node);
        require!(self.step, MEMBERSHIP, !has_vote, "gave a new machine of {name} the vote of the old one");

        // What the old machine has acknowledged no longer counts.
        self.process.in_term.answers.remove(&node);
        self.process.in_term.exchanges.remove(&node);
    }

    /// A node must use the latest configuration in its log, even an uncommitted one.
    pub(super) fn judge_configuration(&mut self) {
        let latest = self.configuration_up_to(Index::MAX);
        let uses_latest = self.raft.configurations.last().is_some_and(|(_, used)| *used == *latest.members);
        require!(
            self.step,
            MEMBERSHIP,
            uses_latest,
            "uses another configuration than the latest in its log, whose voters are {}",
            self.step.host.names(&latest.members.voters)
        );

        self.process.configuration = latest;
    }

    /// The latest configuration in the node's log up to the index `last`.
    pub(super) fn configuration_up_to(&self, last: Index) -> LoggedConfiguration {
        // This list has the configurations of all leaders, including those that never reached this node's log.
        let all = &self.cluster.configurations;
        let initial = &all[0];

        let found = all.iter().rfind(|appended| appended.place.index <= last && self.log_includes(appended.place));
        let latest = found.unwrap_or(initial);
        LoggedConfiguration { index: latest.place.index, members: Arc::clone(&latest.members) }
    }

    /// True if the node's log has the entry with this index and digest (`chain`). A compacted entry is looked up in the
    /// committed log instead.
    fn log_includes(&self, Place { index, chain, .. }: Place) -> bool {
        let log = &self.raft.log;
        let digest = if index < log.base().index { self.cluster.committed_at(index) } else { log.chain_at(index) };
        digest == Some(chain)
    }
}
