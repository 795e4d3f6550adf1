//! Paxos Commit: consensus on each participant's vote (Gray & Lamport, "Consensus on transaction commit", 2006).
//!
//! ```text
//!   participant ──Accept (0, yes)──► all acceptors ──Accepted──► coordinator: commits when a majority has accepted every yes
//!   a node that timed out ──Prepare (n)──► all acceptors ──Promise──► accepted votes, else no ──Accept (n)──► …
//! ```
//!
//! Each vote is an instance of Paxos whose first ballot belongs to the participant. All nodes are acceptors, so any of
//! them can end a transaction whose coordinator is gone, provided that a majority is up. Later ballots cover all votes
//! of a transaction at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use litemap::LiteMap;

use crate::consensus::backoff;
use crate::consensus::node_set::NodeSet;
use crate::description::state::{ShowState, ShownState};

use super::Bug;
use super::message::{Ballot, Body, Horizon, Horizons, NodeId, Paxos, Timestamp, TransactionId, Vote};
use super::output::{Accepted, Context, Record, TransactionEvent};

/// The ballot that belongs to the participants.
pub(crate) const FIRST: Ballot = (0, 0);
/// The time limit of a ballot, before a higher one is started. It grows with the node's number, so that nodes take
/// turns, and when ballots keep failing although a majority answers.
pub(crate) const ROUND: Duration = Duration::from_millis(80);
/// The number of times that the time limit of a ballot can double. It then exceeds the time limit of a client.
const MAX_DOUBLINGS: u64 = 4;

/// A node as an acceptor, and as the leader of ballots.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Acceptor {
    me: NodeId,
    nodes: NodeId,
    accepted: LiteMap<TransactionId, Accepted>,
    horizons: Horizons,
    rounds: BTreeMap<TransactionId, Round>,
    bug: Option<Bug>,
}

/// The newest vote that an acceptor has accepted for each participant, with its ballot.
type AcceptedVotes = BTreeMap<NodeId, (Ballot, Vote)>;

/// A ballot that this node leads.
#[derive(Clone, Debug, Hash)]
struct Round {
    ballot: Ballot,
    participants: BTreeSet<NodeId>,
    /// By acceptor.
    promises: LiteMap<NodeId, AcceptedVotes>,
    accepted_by: BTreeSet<NodeId>,
    /// The highest round that an acceptor reported when it refused this ballot.
    refused_for: u32,
    until: Duration,
    backoff: Backoff,
}

impl Round {
    /// Returns the vote to propose for a participant. The newest accepted vote may already be chosen, and must be kept.
    /// A vote that no acceptor has reported can't have been chosen, and becomes a no.
    fn vote_to_propose(&self, participant: NodeId) -> Vote {
        let reported = self.promises.values().filter_map(|votes| votes.get(&participant));
        match reported.max_by_key(|(ballot, _)| *ballot) {
            Some((_, newest)) => *newest,
            None => Vote::No,
        }
    }
}

/// The evidence that the time limit of a transaction's ballots is too short. Ballots without answers do not count: the
/// acceptors may be down, and a longer limit would delay the recovery.
#[derive(Clone, Copy, Debug, Default, Hash)]
struct Backoff {
    /// The ballots that failed although a majority had answered.
    failures: u64,
    /// The acceptors that have answered any ballot since the last such failure.
    answered: NodeSet,
}

impl Backoff {
    /// Returns the state after a ballot has timed out. The timeout counts as a failure only if a majority had answered.
    fn after_timeout(self, majority: usize) -> Backoff {
        if self.answered.len() < majority {
            return self;
        }
        Backoff { failures: self.failures + 1, answered: NodeSet::default() }
    }
}

impl Acceptor {
    /// Creates an acceptor from the state recovered from its disk.
    pub(crate) fn new(
        (me, nodes): (NodeId, NodeId),
        accepted: BTreeMap<TransactionId, Accepted>,
        horizons: Horizons,
        bug: Option<Bug>,
    ) -> Acceptor {
        Acceptor { me, nodes, accepted: accepted.into_iter().collect(), horizons, rounds: BTreeMap::new(), bug }
    }

    /// Returns the records for a checkpoint.
    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        self.accepted.iter().map(|(id, accepted)| Record::Accepted(*id, accepted.clone()))
    }

    /// Starts a ballot to end a transaction, unless one is in progress.
    pub(crate) fn resolve(&mut self, id: TransactionId, participants: BTreeSet<NodeId>, context: &mut Context) {
        let previous = self.rounds.get(&id);
        let is_in_progress = previous.is_some_and(|round| context.now < round.until);
        if is_in_progress {
            return;
        }
        context.tell(TransactionEvent::TookOver(id));

        let ballot = self.next_ballot(id, previous);
        let backoff = match previous {
            Some(round) => round.backoff.after_timeout(self.majority()),
            None => Backoff::default(),
        };
        let until = context.now + self.time_limit(backoff, context);
        let round = Round {
            ballot,
            participants,
            promises: LiteMap::new(),
            accepted_by: BTreeSet::new(),
            refused_for: 0,
            until,
            backoff,
        };
        self.rounds.insert(id, round);

        for acceptor in 0..self.nodes {
            context.send(acceptor, id, Body::Paxos(Paxos::Prepare(ballot)));
        }
    }

    /// Returns a ballot above the one that this node has promised, its own `previous` one, and any that an acceptor
    /// named when it refused that.
    fn next_ballot(&self, id: TransactionId, previous: Option<&Round>) -> Ballot {
        // A ballot is a number and the node that leads it.
        let (mut highest_number, _) = self.accepted.get(&id).map_or(FIRST, |accepted| accepted.promised);
        if let Some(round) = previous {
            let (previous_number, _) = round.ballot;
            highest_number = highest_number.max(previous_number).max(round.refused_for);
        }
        (highest_number + 1, self.me)
    }

    /// Returns the time that a new ballot has before this node starts a higher one.
    fn time_limit(&self, backoff: Backoff, context: &mut Context) -> Duration {
        let mut factor = backoff::factor(backoff.failures, MAX_DOUBLINGS);
        if self.bug == Some(Bug::DuellingBallots) && factor > 1 {
            // Planted defect: with slow disks or links, each ballot ends the one before.
            context.tell(TransactionEvent::DefectTriggered);
            factor = 1;
        }

        // Limits that differ by node make competing leaders take turns.
        ROUND * (factor + u32::from(self.me))
    }

    /// Starts new ballots for those that timed out. It first drops the ballots of transactions for which `is_wanted` is
    /// false, because this node no longer needs their outcome.
    pub(crate) fn tick(&mut self, is_wanted: impl Fn(TransactionId) -> bool, context: &mut Context) {
        self.rounds.retain(|id, _| is_wanted(*id));

        let mut expired = Vec::new();
        for (id, round) in &self.rounds {
            if context.now >= round.until {
                expired.push((*id, round.participants.clone()));
            }
        }
        for (id, participants) in expired {
            self.resolve(id, participants, context);
        }
    }

    /// Returns the time by which [`Acceptor::tick`] must be called.
    pub(crate) fn deadline(&self) -> Duration {
        self.rounds.values().map(|round| round.until).min().unwrap_or(Duration::MAX)
    }

    /// Handles a message. If it completes a ballot that this node leads, returns the outcome: `Some(Some(timestamp))`
    /// for a commit, `Some(None)` for an abort. Otherwise returns `None`.
    pub(crate) fn receive(
        &mut self,
        from: NodeId,
        id: TransactionId,
        paxos: Paxos,
        context: &mut Context,
    ) -> Option<Option<Timestamp>> {
        // The time limit of ballots grows only while a majority answers. Even the answer to an earlier ballot counts,
        // because it shows that its sender is alive.
        if matches!(paxos, Paxos::Promise(..) | Paxos::Refused(_))
            && let Some(round) = self.rounds.get_mut(&id)
        {
            round.backoff.answered.insert(from);
        }

        match paxos {
            // The transaction has ended everywhere and its votes are forgotten, so there must be no new vote on it.
            Paxos::Prepare(_) | Paxos::Accept { .. } if self.horizons.cover(id) => {}
            Paxos::Prepare(ballot) => self.promise(from, id, ballot, context),
            Paxos::Promise(ballot, votes) => self.count_promise(from, id, ballot, votes, context),
            Paxos::Refused(promised) => self.record_refusal(id, promised),
            Paxos::Accept { ballot, votes, horizon } => {
                self.forget_ended(id.coordinator, horizon);
                self.accept(id, ballot, votes, context);
            }
            Paxos::Accepted(ballot, votes) => {
                let are_votes_chosen = self.count_acceptance(from, id, ballot);
                if are_votes_chosen {
                    return Some(commit_timestamp(&votes));
                }
            }
        }
        None
    }

    /// Phase 1b: promises to ignore lower ballots, and reports the votes accepted so far. A repeated request gets no
    /// answer.
    fn promise(&mut self, leader: NodeId, id: TransactionId, ballot: Ballot, context: &mut Context) {
        let accepted = self.accepted.entry(id).or_default();
        if ballot > accepted.promised {
            accepted.promised = ballot;
            context.write_forced(Record::Accepted(id, accepted.clone()));
            context.send(leader, id, Body::Paxos(Paxos::Promise(ballot, accepted.votes.clone())));
        } else if ballot < accepted.promised {
            context.send(leader, id, Body::Paxos(Paxos::Refused(accepted.promised)));
        }
    }

    /// Phase 2a: counts a promise, and proposes a vote for each participant once a majority has promised.
    fn count_promise(
        &mut self,
        from: NodeId,
        id: TransactionId,
        ballot: Ballot,
        votes: AcceptedVotes,
        context: &mut Context,
    ) {
        let majority = self.majority();
        let Some(round) = self.running_round(id, ballot) else { return };

        // A ballot must propose only once, so only the promise that completes the majority continues.
        let is_new = round.promises.insert(from, votes).is_none();
        let completes_majority = is_new && round.promises.len() == majority;
        if !completes_majority {
            return;
        }

        let proposal: BTreeMap<NodeId, Vote> =
            round.participants.iter().map(|&participant| (participant, round.vote_to_propose(participant))).collect();
        for acceptor in 0..self.nodes {
            let votes = proposal.clone();
            context.send(acceptor, id, Body::Paxos(Paxos::Accept { ballot, votes, horizon: Horizon::default() }));
        }
    }

    /// Remembers the higher ballot for which an acceptor refused this node's. The next ballot skips past it, instead of
    /// trying every number in between.
    fn record_refusal(&mut self, id: TransactionId, promised: Ballot) {
        let (number, _) = promised;
        if let Some(round) = self.rounds.get_mut(&id) {
            round.refused_for = round.refused_for.max(number);
        }
    }

    /// Drops the votes on the transactions that a coordinator has reported as ended.
    fn forget_ended(&mut self, coordinator: NodeId, horizon: Horizon) {
        if self.horizons.advance(coordinator, horizon) {
            let mut is_uncovered = self.horizons.uncovered_filter();
            self.accepted.retain(|id, _| is_uncovered(id));
        }
    }

    /// Phase 2b: accepts votes, unless this acceptor has promised a higher ballot.
    fn accept(&mut self, id: TransactionId, ballot: Ballot, votes: BTreeMap<NodeId, Vote>, context: &mut Context) {
        let accepted = self.accepted.entry(id).or_default();
        if ballot < accepted.promised {
            return;
        }

        // A repeated request changes nothing, and needs no forced write.
        let mut has_changed = ballot > accepted.promised;
        accepted.promised = ballot;
        for (&participant, &vote) in &votes {
            let before = accepted.votes.insert(participant, (ballot, vote));
            has_changed |= before != Some((ballot, vote));
        }
        if has_changed {
            context.write_forced(Record::Accepted(id, accepted.clone()));
        }

        // The participants propose in the first ballot, but the coordinator counts the answers.
        let (_, proposer) = ballot;
        let leader = if ballot == FIRST { id.coordinator } else { proposer };
        context.send(leader, id, Body::Paxos(Paxos::Accepted(ballot, votes)));
    }

    /// Counts an acceptor that has accepted the votes which this node proposed in `ballot`. Returns true if it
    /// completes a majority: the votes are then chosen, and the ballot ends.
    fn count_acceptance(&mut self, acceptor: NodeId, id: TransactionId, ballot: Ballot) -> bool {
        let majority = self.majority();
        let Some(round) = self.running_round(id, ballot) else { return false };
        round.accepted_by.insert(acceptor);

        let has_majority = round.accepted_by.len() >= majority;
        if has_majority {
            self.rounds.remove(&id);
        }
        has_majority
    }

    /// Returns the state of a ballot that this node leads, unless the ballot has ended or been replaced.
    fn running_round(&mut self, id: TransactionId, ballot: Ballot) -> Option<&mut Round> {
        self.rounds.get_mut(&id).filter(|round| round.ballot == ballot)
    }

    fn majority(&self) -> usize {
        usize::from(self.nodes) / 2 + 1
    }
}

/// Returns the latest timestamp of the votes if all are yes, and `None` for an abort.
fn commit_timestamp(votes: &BTreeMap<NodeId, Vote>) -> Option<Timestamp> {
    let mut latest = None;
    for vote in votes.values() {
        let Vote::Yes(at) = *vote else { return None };
        latest = latest.max(Some(at));
    }
    latest
}

impl ShowState for Acceptor {
    fn show_state(&self, state: &mut ShownState) {
        state.table("acceptor", "", self.accepted.iter());
        state.table("ballot", "", self.rounds.iter().map(|(id, round)| (id, round.ballot)));
    }
}

#[cfg(test)]
mod tests {
    use super::super::output::Output;
    use super::*;

    const ID: TransactionId = TransactionId { coordinator: 0, epoch: 1, number: 7 };

    /// Delivers all messages between these nodes, and returns the outcomes that the leaders learn.
    fn run(
        nodes: &mut [Acceptor],
        alive: &[usize],
        mut messages: Vec<(NodeId, NodeId, Paxos)>,
    ) -> Vec<Option<Timestamp>> {
        let mut learnt = Vec::new();
        while let Some((from, to, paxos)) = messages.pop() {
            if !alive.contains(&usize::from(to)) {
                continue;
            }
            let mut context = Context::default();
            learnt.extend(nodes[usize::from(to)].receive(from, ID, paxos, &mut context));
            messages.extend(sent(to, context));
        }
        learnt
    }

    fn sent(from: NodeId, context: Context) -> Vec<(NodeId, NodeId, Paxos)> {
        let paxos = |output| match output {
            Output::Send(to, message) => match message.body {
                Body::Paxos(paxos) => Some((from, to, paxos)),
                _ => None,
            },
            _ => None,
        };
        context.out.into_iter().filter_map(paxos).collect()
    }

    fn nodes() -> Vec<Acceptor> {
        (0..3).map(|me| Acceptor::new((me, 3), BTreeMap::new(), Horizons::default(), None)).collect()
    }

    fn yes_of(participant: NodeId, acceptors: &[NodeId]) -> Vec<(NodeId, NodeId, Paxos)> {
        let accept = || Paxos::Accept {
            ballot: FIRST,
            votes: [(participant, Vote::Yes(5))].into(),
            horizon: Horizon::default(),
        };
        acceptors.iter().map(|acceptor| (participant, *acceptor, accept())).collect()
    }

    fn take_over(nodes: &mut [Acceptor], who: usize) -> Vec<(NodeId, NodeId, Paxos)> {
        let mut context = Context::default();
        nodes[who].resolve(ID, [1, 2].into(), &mut context);
        sent(who as NodeId, context)
    }

    #[test]
    fn gray_lamport_4_2_accepted_votes_are_recovered_without_the_coordinator() {
        let mut nodes = nodes();
        run(&mut nodes, &[0, 1, 2], [yes_of(1, &[0, 1]), yes_of(2, &[0, 1])].concat());
        let messages = take_over(&mut nodes, 2);
        assert_eq!(run(&mut nodes, &[1, 2], messages), [Some(5)]);
    }

    #[test]
    fn gray_lamport_4_2_a_vote_without_acceptors_becomes_a_permanent_no() {
        let mut nodes = nodes();
        run(&mut nodes, &[0, 1, 2], yes_of(1, &[0, 1, 2]));
        let messages = take_over(&mut nodes, 1);
        assert_eq!(run(&mut nodes, &[1, 2], messages), [None]);
        run(&mut nodes, &[0, 1, 2], yes_of(2, &[0, 1, 2]));
        let messages = take_over(&mut nodes, 2);
        assert_eq!(run(&mut nodes, &[0, 1, 2], messages), [None], "the vote came too late");
    }

    #[test]
    fn a_returning_node_skips_to_the_next_unused_round() {
        let mut nodes = nodes();
        run(&mut nodes, &[0, 1, 2], [yes_of(1, &[0, 1, 2]), yes_of(2, &[0, 1, 2])].concat());
        run(&mut nodes, &[0, 1], vec![(0, 0, Paxos::Prepare((40, 0))), (0, 1, Paxos::Prepare((40, 0)))]);
        let messages = take_over(&mut nodes, 2);
        assert_eq!(run(&mut nodes, &[0, 1, 2], messages), [], "it is refused");
        let mut context = Context::default();
        context.now = Duration::from_secs(1);
        nodes[2].tick(|_| true, &mut context);
        let messages = sent(2, context);
        assert_eq!(run(&mut nodes, &[0, 1, 2], messages), [Some(5)]);
    }

    #[test]
    fn the_time_limit_grows_only_if_a_majority_answers() {
        let tenth_limit = |acceptors: &[NodeId]| {
            let mut leader = nodes().remove(0);
            let mut context = Context::default();
            leader.resolve(ID, [1, 2].into(), &mut context);
            for number in 1..10 {
                context.now = leader.deadline();
                leader.tick(|_| true, &mut context);
                for acceptor in acceptors {
                    leader.receive(*acceptor, ID, Paxos::Promise((number, 0), BTreeMap::new()), &mut context);
                }
            }
            leader.deadline() - context.now
        };

        assert_eq!(tenth_limit(&[0]), ROUND);
        assert_eq!(tenth_limit(&[0, 1]), ROUND * 16);
    }

    #[test]
    fn gray_lamport_there_is_no_decision_without_a_majority() {
        let mut nodes = nodes();
        run(&mut nodes, &[0, 1, 2], [yes_of(1, &[0, 1, 2]), yes_of(2, &[0, 1, 2])].concat());
        let messages = take_over(&mut nodes, 2);
        assert_eq!(run(&mut nodes, &[2], messages), []);
    }
}
