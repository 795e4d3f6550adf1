//! What a node must do of its own accord (paper, figure 2 and §8; thesis §4.2.2, §6.2).

use std::time::Duration;

use super::members::{has_majority, life_of};
use super::{Judge, LoggedConfiguration, Summary};
use crate::consensus::node_set::NodeSet;
use crate::consensus::raft::{
    Command, Configuration, ELECTION_TIMEOUT, HEARTBEAT, HardState, Index, NodeId, QUORUM_TIMEOUT, Term,
};
use crate::runtime::Host;
use crate::runtime::proof::{DUTIES, Duty};

/// An action that a node must take before a deadline.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RaftDuty {
    /// Apply the committed entry after this index.
    ApplyEntryAfter(Index),
    /// Stand for election, unless a leader or a candidate of this term is heard.
    Campaign(Term),
    /// Like `Campaign`, after a term that left no entry in this log. A node may then back off, but not for ever.
    CampaignAgain(Term),
    /// Append an entry of this term, which commits those of earlier ones.
    AppendEntryOfTerm(Term),
    /// Send a heartbeat to a member of the configuration at this index.
    SendHeartbeat(Term, Index, NodeId),
    /// Step down, unless a majority of the configuration at this index answers.
    HearMajority(Term, Index),
    /// Step down, because the removal of this node is committed.
    StepDownAfterRemoval(Term),
}

impl RaftDuty {
    /// Describes what a node has omitted.
    fn omission(self, host: &Host) -> String {
        match self {
            RaftDuty::ApplyEntryAfter(index) => format!("did not apply the committed entry at index {}", index + 1),
            RaftDuty::Campaign(term) | RaftDuty::CampaignAgain(term) => {
                format!("heard no leader in term {term}, but did not ask for votes")
            }
            RaftDuty::AppendEntryOfTerm(term) => format!("led term {term} without an entry of that term"),
            RaftDuty::SendHeartbeat(term, _, peer) => {
                format!("led term {term} without a heartbeat to {}", host.name(peer))
            }
            RaftDuty::HearMajority(term, _) => format!("led term {term} without an answer of a majority"),
            RaftDuty::StepDownAfterRemoval(term) => format!("led term {term} after its removal was committed"),
        }
    }
}

impl Duty for RaftDuty {
    /// The time that a node has for the action. It does not depend on the number of nodes.
    fn limit(self, _: u32) -> Duration {
        match self {
            RaftDuty::ApplyEntryAfter(_) | RaftDuty::AppendEntryOfTerm(_) | RaftDuty::StepDownAfterRemoval(_) => {
                Duration::ZERO
            }
            RaftDuty::Campaign(_) => 2 * ELECTION_TIMEOUT,
            RaftDuty::CampaignAgain(_) => 8 * ELECTION_TIMEOUT,
            RaftDuty::SendHeartbeat(..) => HEARTBEAT,
            RaftDuty::HearMajority(..) => QUORUM_TIMEOUT + HEARTBEAT,
        }
    }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Reports an action that the node should have taken by now, such as a heartbeat or an election. `applied` is the
    /// index that the node's state machine has reached.
    pub(crate) fn judge_duties(&mut self, applied: Index) {
        if !self.process.duties.needs_audit(self.step.now) || self.cluster.has_diverged {
            return;
        }

        // Between steps, `before` is the node's current state.
        let Summary { leads, commit, .. } = self.process.before;
        let mut duties = if leads { self.duties_of_leader() } else { self.duties_of_follower() };
        if applied < commit {
            duties.push(RaftDuty::ApplyEntryAfter(applied));
        }

        let host = self.step.host;
        if let Some((overdue, waited_ms)) = self.process.duties.audit(duties, self.step.now, host.nodes()) {
            let omission = overdue.omission(host);
            self.step.breaks(&DUTIES, format_args!("{omission} for at least {waited_ms} ms"));
        }
    }

    /// The actions that this leader must take before their deadlines.
    fn duties_of_leader(&self) -> Vec<RaftDuty> {
        let Summary { state: HardState { term, .. }, end: last_entry, commit, .. } = self.process.before;
        let configuration_index = self.process.configuration.index;
        let configuration = &self.process.configuration.members;
        let members = all_members(configuration);
        let me = self.step.host.me;

        let mut duties = Vec::new();
        for peer in members.iter().filter(|node| *node != me) {
            duties.push(RaftDuty::SendHeartbeat(term, configuration_index, peer));
        }

        // A leader must stay in contact with a majority, unless it is a majority by itself.
        let is_sole_voter = has_majority(configuration, |node| node == me);
        if !is_sole_voter {
            duties.push(RaftDuty::HearMajority(term, configuration_index));
        }

        // Entries of earlier terms can be committed only together with an entry of this term.
        let lacks_entry_of_term = last_entry.term < term;
        if lacks_entry_of_term {
            duties.push(RaftDuty::AppendEntryOfTerm(term));
        }

        let is_removal_committed = !members.contains(me) && configuration_index <= commit;
        if is_removal_committed {
            duties.push(RaftDuty::StepDownAfterRemoval(term));
        }
        duties
    }

    /// The actions that a node other than the leader must take before their deadlines: a voter must campaign if it
    /// hears no leader.
    fn duties_of_follower(&self) -> Vec<RaftDuty> {
        let Summary { state, end: last_entry, .. } = self.process.before;
        let configuration = &self.process.configuration.members;
        let me = self.step.host.me;

        // A machine that has replaced another has no vote until the configuration lists its own incarnation.
        let is_voter = configuration.voters.contains(&me) && life_of(me, configuration) == state.life;
        if !is_voter {
            return Vec::new();
        }

        let has_missed_term = state.term > last_entry.term + 1;
        vec![if has_missed_term { RaftDuty::CampaignAgain(state.term) } else { RaftDuty::Campaign(state.term) }]
    }

    /// Notes that the node has heard a leader or taken part in an election, so it need not campaign for now.
    pub(super) fn fulfil_campaign(&mut self, term: Term) {
        self.process.duties.fulfil(RaftDuty::Campaign(term));
        self.process.duties.fulfil(RaftDuty::CampaignAgain(term));
    }

    /// Notes that a follower has answered this leader. Once a majority has answered, the leader has met its deadline
    /// for hearing a majority, and the count starts again for the next deadline.
    pub(super) fn note_answer_to_leader(&mut self, from: NodeId) {
        let me = self.step.host.me;
        let LoggedConfiguration { index: configuration_index, ref members } = self.process.configuration;
        let contacts = &mut self.process.in_term.contacts;

        contacts.insert(from);
        if has_majority(members, |node| node == me || contacts.contains(node)) {
            *contacts = NodeSet::default();
            self.process.duties.fulfil(RaftDuty::HearMajority(self.process.before.state.term, configuration_index));
        }
    }
}

/// All nodes that receive the log: the voters, the outgoing voters of a joint configuration, and the learners.
fn all_members(configuration: &Configuration) -> NodeSet {
    configuration.voters.iter().chain(&configuration.outgoing).chain(&configuration.learners).copied().collect()
}
