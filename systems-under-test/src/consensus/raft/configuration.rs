//! Cluster membership and its changes (thesis §4.1 to §4.3). A change is a series of configurations in the log, and the
//! leader appends each of them once the previous one is committed.
//!
//! ```text
//!   Change::Add      the node is a learner -> it has caught up and is a voter
//!   Change::Remove   the node is no member
//!   Change::Voters   the new nodes are learners -> old and new voters decide jointly -> only the new voters decide
//! ```

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::{Bug, Command, Entry, Index, Life, NodeId, Output, Payload, Progress, Raft, RaftEvent, Role, Start};

/// The number of missing entries up to which a learner counts as caught up (thesis §4.2.1).
const MAX_LEARNER_LAG: Index = 8;
/// The time that a change of several voters waits for new nodes to catch up. Then the leader aborts the change, since a
/// new node may be unavailable (thesis §4.2.1).
const CATCH_UP_TIME: Duration = Duration::from_secs(1);
/// The number of voters up to which the search for a majority's value needs no allocation.
const INLINE_VOTERS: usize = 9;

/// The members of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Configuration {
    /// The members whose votes and log copies count.
    pub voters: BTreeSet<NodeId>,
    /// The previous voters during joint consensus, when both sets must agree (thesis §4.3); otherwise empty.
    pub outgoing: BTreeSet<NodeId>,
    /// The members that receive the log but do not count until they have caught up (thesis §4.2.1).
    pub learners: BTreeSet<NodeId>,
    /// The voters that were learners first.
    pub promoted: BTreeSet<NodeId>,
    /// The requested voters, while the new ones among them catch up.
    pub goal: Option<BTreeSet<NodeId>>,
    /// The incarnation of each machine that has replaced an earlier one of the same name.
    pub lives: BTreeMap<NodeId, Life>,
    /// The number of the operator's latest command. Older commands that arrive late have no effect.
    pub command: u64,
}

/// A membership change.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Change {
    /// Add a node, first as a learner.
    Add(NodeId),
    /// Remove a node.
    Remove(NodeId),
    /// Replace all voters at once, by joint consensus.
    Voters(BTreeSet<NodeId>),
}

/// The reason why a change or a transfer was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Refusal {
    /// The node is not the leader.
    NotLeader,
    /// A newer command was already accepted.
    Late,
    /// Another change or transfer is in progress, the target of the transfer does not answer, or the leader has not yet
    /// committed an entry in its term.
    Busy,
    /// The change would leave no voter, or the target of the transfer has no vote.
    Nobody,
}

impl Configuration {
    /// The initial configuration, in which all nodes are voters.
    pub fn new(nodes: u8) -> Configuration {
        Configuration { voters: (0..nodes).collect(), ..Configuration::default() }
    }

    /// Returns true during joint consensus.
    pub(crate) fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Returns true if the node's vote counts.
    pub(crate) fn is_voter(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.outgoing.contains(&node)
    }

    /// Returns true if the node receives the log.
    pub(crate) fn is_member(&self, node: NodeId) -> bool {
        self.is_voter(node) || self.learners.contains(&node)
    }

    /// All nodes that receive the log, sorted.
    pub fn members(&self) -> BTreeSet<NodeId> {
        self.voters.iter().chain(&self.outgoing).chain(&self.learners).copied().collect()
    }

    /// The incarnation that this configuration lists for a node: 0 until the node's first machine is replaced.
    pub fn life(&self, node: NodeId) -> Life {
        self.lives.get(&node).copied().unwrap_or(0)
    }

    /// Returns true if the nodes that satisfy the predicate include a majority of the voters. In joint consensus, both
    /// sets of voters need a majority.
    pub(crate) fn is_quorum(&self, agrees: impl Fn(NodeId) -> bool) -> bool {
        has_majority(&self.voters, &agrees) && has_majority(&self.outgoing, &agrees)
    }

    /// The highest value that a majority has reached. In joint consensus, majorities of both sets of voters must have
    /// reached it.
    pub(crate) fn reached_by_quorum(&self, value_of: impl Fn(NodeId) -> u64) -> u64 {
        let by_voters = reached_by_majority(&self.voters, &value_of);
        if !self.is_joint() {
            return by_voters.unwrap_or(0);
        }

        let by_outgoing = reached_by_majority(&self.outgoing, &value_of).unwrap_or(0);
        match by_voters {
            Some(by_voters) => by_voters.min(by_outgoing),
            None => by_outgoing,
        }
    }

    /// The configuration with which a membership change begins. `command` is the number of the operator's command that
    /// requested the change.
    fn with_change(&self, change: &Change, command: u64) -> Configuration {
        // `goal` holds the voters of an earlier change that still waits for new nodes to catch up. Clearing it aborts
        // that change, so that an unavailable node cannot block the operator.
        let mut next = Configuration { command, goal: None, ..self.clone() };

        match change {
            Change::Add(node) => {
                if !self.is_member(*node) {
                    next.learners.insert(*node);
                }
            }
            Change::Remove(node) => next = next.without(*node),
            Change::Voters(voters) => {
                // The new nodes first catch up as learners. Joint consensus then moves to the voters in `goal`.
                next.learners = voters.difference(&self.voters).copied().collect();
                if *voters != self.voters {
                    next.goal = Some(voters.clone());
                }
            }
        }
        next
    }

    /// The joint configuration in which both the current voters and `new_voters` must agree (thesis §4.3).
    fn joint_with(&self, new_voters: &BTreeSet<NodeId>) -> Configuration {
        let mut joint = self.clone();
        joint.outgoing = std::mem::replace(&mut joint.voters, new_voters.clone());
        joint.goal = None;

        // The added voters were learners until now. `promoted` lists the voters that began as learners.
        joint.learners.clear();
        joint.promoted.extend(new_voters.difference(&self.voters));
        joint.promoted.retain(|node| new_voters.contains(node));
        joint
    }

    /// This configuration without a voter or learner.
    pub(super) fn without(&self, node: NodeId) -> Configuration {
        let mut smaller = self.clone();
        smaller.voters.remove(&node);
        smaller.learners.remove(&node);
        smaller.promoted.remove(&node);
        smaller
    }

    /// This configuration as the planted defect [`Bug::PromotionsForgotten`] recovers it after a restart: each voter
    /// that was a learner in the `previous` configuration is a learner again.
    fn without_promotions(&self, previous: &Configuration) -> Configuration {
        let mut recovered = self.clone();
        for learner in previous.learners.intersection(&self.voters) {
            recovered.voters.remove(learner);
            recovered.learners.insert(*learner);
        }

        // The defect never leaves the cluster without a voter.
        if recovered.voters.is_empty() { self.clone() } else { recovered }
    }
}

/// Returns true if more than half of the voters agree. An empty set has no say, so it counts as agreeing.
#[inline]
fn has_majority(voters: &BTreeSet<NodeId>, agrees: &impl Fn(NodeId) -> bool) -> bool {
    if voters.is_empty() {
        return true;
    }

    let agreeing = voters.iter().filter(|voter| agrees(**voter)).count();
    agreeing > voters.len() / 2
}

/// The highest value that more than half of the voters have reached, or `None` without voters.
#[inline]
fn reached_by_majority(voters: &BTreeSet<NodeId>, value_of: &impl Fn(NodeId) -> u64) -> Option<u64> {
    if voters.is_empty() {
        return None;
    }

    let mut values = SmallVec::<u64, INLINE_VOTERS>::new();
    for voter in voters {
        values.push(value_of(*voter));
    }
    values.sort_unstable();

    // The voters with the highest values form the majority, and all of them have reached the lowest of those values.
    let majority = voters.len() / 2 + 1;
    Some(values[voters.len() - majority])
}

/// The configurations of a starting node with their indices: the one of its snapshot or of the new cluster, then those
/// in its log.
pub(super) fn recover_configurations<C: Command>(start: &Start<C>) -> Vec<(Index, Configuration)> {
    let (snapshot_index, oldest) = match &start.snapshot {
        Some(snapshot) => (snapshot.index, snapshot.configuration.clone()),
        None => (0, Configuration::new(start.nodes)),
    };
    let mut configurations = vec![(snapshot_index, oldest)];

    // The log may still hold entries that the snapshot covers.
    let first = start.log.base().index.max(snapshot_index) + 1;
    for index in first..=start.log.last_index() {
        let Some(Entry { payload: Payload::Configuration(stored), .. }) = start.log.get(index) else { continue };

        let recovered = if start.bug == Some(Bug::PromotionsForgotten) {
            let (_, previous) = configurations.last().expect("there is always a configuration");
            stored.without_promotions(previous)
        } else {
            Configuration::clone(stored)
        };
        configurations.push((index, recovered));
    }
    configurations
}

impl<C: Command> Raft<C> {
    /// The configuration in force. An entry takes effect as soon as it is in the node's log, committed or not (thesis
    /// §4.1).
    pub(crate) fn configuration(&self) -> &Configuration {
        let (_, configuration) = self.configurations.last().expect("there is always a configuration");
        configuration
    }

    /// The index of the entry with the configuration in force.
    pub(crate) fn configuration_index(&self) -> Index {
        let (index, _) = self.configurations.last().expect("there is always a configuration");
        *index
    }

    /// Returns true if the configuration in force is not known to be committed, so it may still be truncated.
    #[inline]
    pub(super) fn has_uncommitted_configuration(&self) -> bool {
        self.configuration_index() > self.commit
    }

    /// The configuration that was in force at an index of the log.
    pub(super) fn configuration_at(&self, index: Index) -> Configuration {
        let (_, configuration) = &self.configurations[self.position_of_configuration_at(index)];
        configuration.clone()
    }

    /// The position in `self.configurations` of the one in force at `index`, or of the oldest if all are later.
    pub(super) fn position_of_configuration_at(&self, index: Index) -> usize {
        self.configurations.iter().rposition(|(appended_at, _)| *appended_at <= index).unwrap_or(0)
    }

    /// Starts a membership change. Only one can be in progress (thesis §4.1), and the leader must have committed an
    /// entry in its own term (correction of 2015). A repeated command has no effect. A command that changes no member
    /// is still appended, so that its number invalidates older commands.
    ///
    /// # Errors
    /// If the change cannot start now.
    pub fn change(&mut self, change: &Change, command: u64, out: &mut Vec<Output<C>>) -> Result<(), Refusal> {
        if !self.leads() {
            return Err(Refusal::NotLeader);
        }

        // The operator numbers its commands, and the configuration holds the number of the latest accepted one.
        let current = self.configuration();
        match command.cmp(&current.command) {
            Ordering::Less => return Err(Refusal::Late),
            Ordering::Equal => return Ok(()),
            Ordering::Greater => {}
        }

        let next = current.with_change(change, command);
        let leaves_no_voter = next.voters.is_empty() || next.goal.as_ref().is_some_and(BTreeSet::is_empty);
        if leaves_no_voter {
            return Err(Refusal::Nobody);
        }
        self.begin_change(next, out)
    }

    /// Appends the first configuration of a change, unless the leader is not ready for a change.
    pub(super) fn begin_change(&mut self, next: Configuration, out: &mut Vec<Output<C>>) -> Result<(), Refusal> {
        if !self.leads() {
            return Err(Refusal::NotLeader);
        }

        // Only two consecutive configurations are sure to have overlapping majorities. A second change at the same time
        // could allow two leaders in one term.
        let is_changing = self.has_uncommitted_configuration() || self.configuration().is_joint();
        if is_changing || self.is_handing_over() {
            return Err(Refusal::Busy);
        }

        // An earlier leader may have left an uncommitted change on other nodes. Only an entry that this leader has
        // committed rules out that the change takes effect later (Ongaro's 2015 correction to thesis §4.1).
        if !self.has_committed_in_its_term() {
            if self.has_bug(Bug::ChangeBeforeNoop) {
                self.report_defect(out);
            } else {
                return Err(Refusal::Busy);
            }
        }

        self.append_configuration(next, out);
        Ok(())
    }

    /// Continues a membership change once its latest entry is committed: promotes learners that have caught up, and
    /// enters or leaves joint consensus.
    pub(super) fn advance_configuration(&mut self, out: &mut Vec<Output<C>>) {
        // Each step appends a configuration, so it must wait as `begin_change` does: for the end of a leadership
        // transfer, and for the commit of the previous configuration and of an entry of this term.
        if !self.leads() || self.is_handing_over() {
            return;
        }
        if self.has_uncommitted_configuration() || !self.has_committed_in_its_term() {
            return;
        }

        let current = self.configuration();
        if current.is_joint() {
            self.leave_joint_consensus(out);
        } else if current.goal.is_some() {
            self.enter_joint_consensus_or_abort(out);
        } else if !current.learners.is_empty() {
            self.promote_one_learner(out);
        }
    }

    /// Enters joint consensus once all requested voters have caught up. Aborts the change if that takes too long.
    fn enter_joint_consensus_or_abort(&mut self, out: &mut Vec<Output<C>>) {
        let Role::Leader { configured_at, .. } = self.role else { return };
        let current = self.configuration();
        let Some(new_voters) = &current.goal else { return };

        let are_all_ready = new_voters.iter().all(|node| self.is_ready_to_vote(*node));
        let waited = self.time.now.saturating_sub(configured_at);
        if are_all_ready {
            let joint = current.joint_with(new_voters);
            self.append_configuration(joint, out);
        } else if waited >= CATCH_UP_TIME {
            let aborted = Configuration { goal: None, ..current.clone() };
            self.append_configuration(aborted, out);
        }
    }

    /// Ends joint consensus: appends a configuration without the outgoing voters (thesis §4.3).
    fn leave_joint_consensus(&mut self, out: &mut Vec<Output<C>>) {
        let mut next = self.configuration().clone();
        next.outgoing.clear();
        self.append_configuration(next, out);
    }

    /// Makes a voter of the first learner that has caught up. Without joint consensus, only one voter may be added at a
    /// time (thesis §4.1).
    fn promote_one_learner(&mut self, out: &mut Vec<Output<C>>) {
        let current = self.configuration();
        let Some(learner) = current.learners.iter().copied().find(|node| self.is_ready_to_vote(*node)) else { return };

        let mut next = current.clone();
        next.learners.remove(&learner);
        next.voters.insert(learner);
        next.promoted.insert(learner);

        self.report(RaftEvent::LearnerPromoted(learner), out);
        self.append_configuration(next, out);
    }

    /// Returns true if a node is a voter already or has caught up. A new voter that lags far behind could stall commits
    /// (thesis §4.2.1).
    fn is_ready_to_vote(&self, node: NodeId) -> bool {
        if self.configuration().voters.contains(&node) {
            return true;
        }

        let Some(follower) = self.follower(node) else { return false };

        // The lag alone is not enough: in a short log, even a node that has never answered is within the allowed lag.
        let has_acknowledged_entries = follower.matched > 0;
        has_acknowledged_entries && follower.matched + MAX_LEARNER_LAG >= self.log.last_index()
    }

    /// Appends a configuration to the leader's log, which puts it in force.
    fn append_configuration(&mut self, next: Configuration, out: &mut Vec<Output<C>>) {
        if let Role::Leader { configured_at, .. } = &mut self.role {
            *configured_at = self.time.now;
        }

        let index = self.append(Payload::Configuration(next.into()), out);
        let event = if self.configuration().is_joint() {
            RaftEvent::JointConfiguration(index)
        } else {
            RaftEvent::Configuration(index)
        };
        self.report(event, out);

        self.track_followers();
    }

    /// Updates the leader's set of followers to the current configuration.
    pub(super) fn track_followers(&mut self) {
        let members = self.configuration().members();
        let Role::Leader { progress, .. } = &mut self.role else { return };

        progress.retain(|node, _| members.contains(node));

        // The search for the end of a new follower's log starts at the end of the leader's.
        let next = self.log.last_index() + 1;
        for node in members {
            if node != self.me {
                progress.entry(node).or_insert_with(|| Progress::unknown(next, self.time.now));
            }
        }
    }

    /// Returns true if a leader has committed its own removal. It must then step down (thesis §4.2.2).
    pub(super) fn has_removed_itself(&self) -> bool {
        self.leads() && !self.configuration().is_voter(self.me) && !self.has_uncommitted_configuration()
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_node::*;
    use super::super::{Body, Entry, Message, Output};
    use super::*;

    fn set(nodes: &[NodeId]) -> BTreeSet<NodeId> {
        nodes.iter().copied().collect()
    }

    /// The leader of a three-node cluster that has committed an entry in its term.
    fn leader() -> Node {
        let mut raft = elected(&[]);
        commit(&mut raft);
        raft
    }

    /// Makes the whole log durable on every member.
    fn commit(raft: &mut Node) {
        let end = raft.log().last_index();
        raft.synced(end, &mut Vec::new());
        for node in raft.configuration().members() {
            if node != raft.me {
                let life = raft.configuration().life(node);
                deliver(raft, node, 5, Body::Matched { index: end, round: 0, life });
            }
        }
    }

    #[test]
    fn thesis_4_1_quorums_of_simple_and_joint_configurations() {
        let mut configuration = Configuration::new(3);
        assert!(configuration.is_quorum(|node| node < 2) && !configuration.is_quorum(|node| node == 2));
        assert_eq!(configuration.reached_by_quorum(|node| u64::from(node) * 10), 10);
        configuration.outgoing = set(&[2, 3, 4, 5]);
        assert!(!configuration.is_quorum(|node| node < 3) && configuration.is_quorum(|node| node != 0 && node < 5));
        assert_eq!(configuration.reached_by_quorum(|node| u64::from(node) * 10), 10);
        assert_eq!(configuration.reached_by_quorum(|node| u64::from(5 - node)), 1);
    }

    #[test]
    fn thesis_4_1_one_change_at_a_time_and_only_after_a_commit_in_the_term() {
        let mut raft = elected(&[]);
        assert_eq!(raft.change(&Change::Remove(2), 1, &mut Vec::new()), Err(Refusal::Busy));
        commit(&mut raft);
        assert_eq!(raft.change(&Change::Remove(2), 1, &mut Vec::new()), Ok(()));
        assert_eq!(raft.configuration().voters, set(&[0, 1]));
        assert_eq!(raft.change(&Change::Remove(1), 2, &mut Vec::new()), Err(Refusal::Busy));
        let mut wrong = elected_with(&[], Some(Bug::ChangeBeforeNoop));
        assert_eq!(wrong.change(&Change::Remove(2), 1, &mut Vec::new()), Ok(()));
    }

    #[test]
    fn a_delayed_command_does_not_undo_a_newer_one() {
        let mut raft = leader();
        // Node 2 is already a member, but the command's number is recorded.
        raft.change(&Change::Add(2), 2, &mut Vec::new()).unwrap();
        commit(&mut raft);
        assert_eq!(raft.change(&Change::Remove(2), 1, &mut Vec::new()), Err(Refusal::Late));
        let end = raft.log().last_index();
        assert_eq!(raft.change(&Change::Add(2), 2, &mut Vec::new()), Ok(()), "a retry");
        assert_eq!((raft.log().last_index(), &raft.configuration().voters), (end, &set(&[0, 1, 2])));
    }

    #[test]
    fn thesis_4_2_1_a_new_node_is_a_learner_until_it_has_caught_up() {
        let mut raft = leader();
        raft.change(&Change::Remove(2), 1, &mut Vec::new()).unwrap();
        commit(&mut raft);
        raft.change(&Change::Add(2), 2, &mut Vec::new()).unwrap();
        assert_eq!((&raft.configuration().voters, &raft.configuration().learners), (&set(&[0, 1]), &set(&[2])));
        commit(&mut raft);
        raft.advance_configuration(&mut Vec::new());
        assert_eq!((&raft.configuration().voters, raft.configuration().learners.len()), (&set(&[0, 1, 2]), 0));
    }

    #[test]
    fn thesis_4_2_2_a_removed_node_may_campaign_until_its_removal_commits() {
        let mut raft = leader();
        raft.change(&Change::Remove(0), 1, &mut Vec::new()).unwrap();
        let mut out = Vec::new();
        for second in 1..4 {
            raft.tick(at(NOW * 10 * second), &mut out);
        }
        assert!(!raft.leads());
        let asks =
            |output: &Output<_>| matches!(output, Output::Send(1 | 2, Message { body: Body::AskPreVote { .. }, .. }));
        assert!(out.iter().any(asks), "{out:?}");
    }

    #[test]
    fn thesis_4_2_2_a_removed_leader_does_not_count_itself_and_steps_down() {
        for (bug, commits) in [(None, false), (Some(Bug::RemovedLeaderCountsItself), true)] {
            let mut raft = elected_with(&[], bug);
            commit(&mut raft);
            raft.change(&Change::Remove(0), 1, &mut Vec::new()).unwrap();
            let end = raft.log().last_index();
            raft.synced(end, &mut Vec::new());
            deliver(&mut raft, 1, 5, Body::Matched { index: end, round: 0, life: 0 });
            assert_eq!(raft.commit() == end, commits, "{bug:?}");
            deliver(&mut raft, 2, 5, Body::Matched { index: end, round: 0, life: 0 });
            assert!(!raft.leads());
        }
    }

    #[test]
    fn thesis_4_3_several_voters_change_through_joint_consensus() {
        let mut raft = leader();
        raft.change(&Change::Remove(2), 1, &mut Vec::new()).unwrap();
        commit(&mut raft);
        raft.change(&Change::Voters(set(&[0, 2])), 2, &mut Vec::new()).unwrap();
        assert_eq!((&raft.configuration().voters, &raft.configuration().learners), (&set(&[0, 1]), &set(&[2])));
        commit(&mut raft);
        raft.advance_configuration(&mut Vec::new());
        assert_eq!((&raft.configuration().voters, &raft.configuration().outgoing), (&set(&[0, 2]), &set(&[0, 1])));
        commit(&mut raft);
        raft.advance_configuration(&mut Vec::new());
        assert_eq!((&raft.configuration().voters, raft.configuration().is_joint()), (&set(&[0, 2]), false));
    }

    #[test]
    fn thesis_4_2_1_a_change_waiting_for_a_dead_node_is_aborted() {
        let waiting = || {
            let mut raft = leader();
            raft.change(&Change::Remove(2), 1, &mut Vec::new()).unwrap();
            commit(&mut raft);
            raft.change(&Change::Voters(set(&[0, 2])), 2, &mut Vec::new()).unwrap();
            let end = raft.log().last_index();
            raft.synced(end, &mut Vec::new());
            deliver(&mut raft, 1, 5, matched(end, 0));
            assert_eq!((raft.commit(), &raft.configuration().goal), (end, &Some(set(&[0, 2]))));
            raft
        };
        let mut raft = waiting();
        raft.change(&Change::Remove(2), 3, &mut Vec::new()).unwrap();
        assert_eq!(
            raft.configuration(),
            &Configuration { voters: set(&[0, 1]), command: 3, ..Configuration::default() }
        );
        let mut raft = waiting();
        raft.time = at(NOW + CATCH_UP_TIME);
        raft.advance_configuration(&mut Vec::new());
        assert_eq!((&raft.configuration().goal, &raft.configuration().voters), (&None, &set(&[0, 1])));
    }

    #[test]
    fn thesis_4_1_a_truncated_configuration_is_no_longer_in_force() {
        let entry = |term, nodes| Entry { term, payload: Payload::Configuration(Configuration::new(nodes).into()) };
        for (bug, voters) in [(None, 3), (Some(Bug::ConfigSurvivesTruncation), 2)] {
            let mut raft = node(0, 4, &[1], bug);
            let append = |previous, entries| Body::Append {
                previous_index: previous,
                previous_term: 1,
                entries,
                commit: 0,
                round: 0,
                life: 0,
            };
            deliver(&mut raft, 1, 4, append(1, vec![entry(4, 2)]));
            assert_eq!(raft.configuration().voters.len(), 2);
            deliver(&mut raft, 2, 5, append(1, vec![Entry { term: 5, payload: Payload::Nothing }]));
            assert_eq!(raft.configuration().voters.len(), voters);
        }
    }

    #[test]
    fn a_machine_with_an_empty_disk_replaces_the_one_of_the_same_name() {
        let mut raft = leader();
        deliver(&mut raft, 2, 0, Body::Join { life: 77 });
        let current = raft.configuration();
        assert_eq!((&current.voters, &current.learners, current.life(2)), (&set(&[0, 1]), &set(&[2]), 77));
        // Acknowledgements of the previous machine no longer count.
        let end = raft.log().last_index();
        deliver(&mut raft, 2, 5, Body::Matched { index: end, round: 9, life: 0 });
        let Role::Leader { progress, .. } = &raft.role else { panic!("it leads") };
        assert_eq!(progress[&2].matched, 0);
    }

    #[test]
    fn a_removed_node_is_not_readmitted_after_losing_its_disk() {
        let mut raft = leader();
        raft.change(&Change::Remove(2), 1, &mut Vec::new()).unwrap();
        commit(&mut raft);
        deliver(&mut raft, 2, 0, Body::Join { life: 77 });
        assert!(!raft.configuration().is_member(2));
        raft.change(&Change::Add(2), 2, &mut Vec::new()).unwrap();
        // The second call commits its promotion.
        commit(&mut raft);
        commit(&mut raft);
        deliver(&mut raft, 2, 0, Body::Join { life: 77 });
        assert_eq!((raft.configuration().life(2), raft.configuration().is_member(2)), (77, true));
    }
}
