//! Terms, votes and new leaders (paper §5.1, §5.2, §5.4).

use super::lemmas::{ELECTION_SAFETY, LEADER_COMPLETENESS, LEASES, TERMS, VOTES};
use super::members::{has_majority, life_of};
use super::{Candidacy, InTerm, Input, Judge, Kind, Leader, LogEnd, Summary};
use crate::consensus::raft::{
    Body, Command, Configuration, ELECTION_TIMEOUT, HardState, Index, Message, NodeId, Role, Term,
};
use crate::runtime::Host;
use crate::runtime::proof::require;

impl<C: Command> Judge<'_, '_, C> {
    /// Judges the changes of the node's term, vote and role.
    pub(super) fn judge_election(&mut self, after: Summary) {
        let before = self.process.before;

        let is_new_term = after.state.term != before.state.term;
        if is_new_term {
            self.judge_new_term(after.state);
        } else {
            self.judge_kept_vote(after.state);
        }

        let is_new_vote = is_new_term || after.state.vote != before.state.vote;
        if is_new_vote && let Some(candidate) = after.state.vote {
            self.judge_new_vote(candidate);
        }

        let is_new_leader = after.leads && (is_new_term || !before.leads);
        if is_new_leader {
            self.judge_votes_of_leader(after.state.term);
            self.judge_election_safety(after.state.term);
            self.judge_leader_completeness(after.state.term);
        }
    }

    /// A node's term may only grow. Also resets the facts that held only in the previous term.
    fn judge_new_term(&mut self, HardState { term, life, .. }: HardState) {
        let earlier = self.process.before.state.term;
        require!(self.step, TERMS, term > earlier, "went back from term {earlier} to {term}");

        self.process.in_term = InTerm::default();

        // This incarnation has now taken part in a term, so it must never start on an empty disk again.
        self.own_machine().life = Some(life);
    }

    /// Within a term, a node may neither change nor withdraw its vote.
    fn judge_kept_vote(&mut self, HardState { term, vote, .. }: HardState) {
        let host = self.step.host;
        let Some(first) = self.process.before.state.vote else { return };
        require!(
            self.step,
            VOTES,
            vote == Some(first),
            "changed its vote in term {term} from {} to {}",
            host.name(first),
            vote.map_or("nobody", |second| host.name(second))
        );
    }

    /// Checks a vote that the node has just cast, for itself or for another candidate.
    fn judge_new_vote(&mut self, candidate: NodeId) {
        let is_transfer =
            if candidate == self.step.host.me { self.judge_candidacy() } else { self.judge_vote(candidate) };

        // A voter must wait for the old leader's lease to end. A leadership transfer is exempt, since that leader has
        // given up its lease.
        if self.cluster.promises.has_leases && !is_transfer {
            self.judge_wait_for_lease();
        }
    }

    /// Checks a node's vote for itself, and records its candidacy. Returns true if the election is a leadership
    /// transfer, which the old leader has requested with `TimeoutNow`.
    fn judge_candidacy(&mut self) -> bool {
        let before = self.process.before;
        let me = self.step.host.me;
        let is_listed_incarnation = life_of(me, &self.process.configuration.members) == before.state.life;
        require!(
            self.step,
            VOTES,
            is_listed_incarnation,
            "voted for itself, although its members list another machine under its name"
        );

        // The candidate has begun a new term, so the leader's request is of the term before.
        let previous_term = self.raft.state.term.saturating_sub(1);
        let is_transfer = self.received_in_term(previous_term) == Some(Kind::TimeoutNow);

        self.process.in_term.candidacy = Some(Candidacy { end: before.log_end(), is_transfer });
        self.process.in_term.votes.insert(me);
        is_transfer
    }

    /// A vote for another node must answer a request of this term, from a log that is at least as up to date as the
    /// voter's. Returns true if the request is part of a leadership transfer.
    fn judge_vote(&mut self, candidate: NodeId) -> bool {
        let term = self.raft.state.term;
        let name = self.step.host.name(candidate);
        let Some(Kind::VoteRequest { end: candidate_end, transfer }) = self.received_in_term(term) else {
            self.step.breaks(&VOTES, format_args!("voted for {name} in term {term} without a request of that term"));
            return false;
        };

        let own_end = self.process.before.log_end();
        require!(
            self.step,
            VOTES,
            candidate_end >= own_end,
            "voted for {name} in term {term}, although its log ends at index {} in term {} and the candidate's at index {} in term {}",
            own_end.index,
            own_end.term,
            candidate_end.index,
            candidate_end.term
        );
        transfer
    }

    /// A node must not vote within an election timeout of hearing a leader. That leader's lease relies on it.
    fn judge_wait_for_lease(&mut self) {
        let Some(heard) = self.own_machine().leader_heard else { return };
        let waited = self.step.now.saturating_sub(heard);
        require!(
            self.step,
            LEASES,
            waited >= ELECTION_TIMEOUT,
            "voted {} ms after it had heard a leader",
            waited.as_millis()
        );
    }

    /// A new leader must have received the votes of a majority.
    fn judge_votes_of_leader(&mut self, term: Term) {
        if self.cluster.has_diverged {
            return;
        }

        let host = self.step.host;
        let votes = self.process.in_term.votes;
        let members = &self.process.configuration.members;
        require!(
            self.step,
            VOTES,
            has_majority(members, |node| votes.contains(node)),
            "became leader in term {term} with the votes of only {}, although it needs a majority of {}",
            host.names(&Vec::from_iter(votes.iter())),
            names_of_voters(members, host)
        );
    }

    /// A term may have only one leader. Also records this node and its log as the leader of `term`.
    fn judge_election_safety(&mut self, term: Term) {
        let host = self.step.host;
        if let Some(first) = self.cluster.leaders.get(&term) {
            let name = host.name(first.node);
            self.step.breaks(&ELECTION_SAFETY, format_args!("became leader in term {term}, which {name} had won"));
            self.cluster.has_diverged = true;
        }

        self.cluster.leaders.insert(term, Leader { node: host.me, log: self.process.log.clone() });
    }

    /// The new leader of `term` must have every entry that was committed in an earlier term.
    fn judge_leader_completeness(&mut self, term: Term) {
        if self.cluster.has_diverged {
            return;
        }

        // Delayed votes can elect a leader after a newer term has committed entries. Those entries are not required.
        let last_earlier_commit = self.cluster.committed.iter().rposition(|committed| committed.in_term < term);
        let index = last_earlier_commit.unwrap_or(0) as Index;

        if !self.holds_committed(index) {
            let fact =
                format_args!("became leader in term {term} without the entry that was committed at index {index}");
            self.step.breaks(&LEADER_COMPLETENESS, fact);
            self.cluster.has_diverged = true;
        }
    }

    /// A node must adopt the newer term of a message, unless it may ignore that message.
    pub(super) fn judge_adopted_term(&mut self, Input { from, term, kind }: Input) {
        let own = self.raft.state.term;
        if term <= own {
            return;
        }

        // The node has kept its older term, which only some kinds of message allow.
        let may_ignore = match kind {
            Kind::PreVoteRequest { .. } | Kind::VoteRequest { transfer: false, .. } => self.may_ignore_candidates(),
            Kind::OtherIncarnation | Kind::TimeoutNow => true,
            Kind::VoteRequest { transfer: true, .. } | Kind::FromLeader { .. } | Kind::Response | Kind::Other => false,
        };
        let sender = self.step.host.name(from);
        require!(self.step, TERMS, may_ignore, "stayed in term {own} after a message of {sender} with term {term}");
    }

    /// True if the node may ignore vote and pre-vote requests: it is the leader, or it has heard a leader or started
    /// within the last election timeout (thesis §4.2.3).
    fn may_ignore_candidates(&self) -> bool {
        self.process.before.leads || self.step.now < self.process.leader_silent_since + ELECTION_TIMEOUT
    }

    /// Checks that a node which refuses a vote or pre-vote has a valid reason: the request's term is old, or the node
    /// has already voted, has a newer log, or has a leader. Other refusals can leave a cluster without a leader.
    pub(super) fn judge_refusal(&mut self, request: Input, answer: Option<&Message<C>>) {
        let Some(answer) = answer else { return };
        let HardState { term, vote, .. } = self.raft.state;

        match request.kind {
            Kind::PreVoteRequest { proposed, end } => {
                let is_refused = matches!(answer.body, Body::PreVote { granted: false, .. });
                let is_free_to_vote = proposed > term;
                if is_refused && is_free_to_vote {
                    self.judge_refusal_of_free_voter(request.from, end);
                }
            }
            Kind::VoteRequest { end, .. } => {
                let is_refused = matches!(answer.body, Body::Vote { granted: false, .. });
                let is_free_to_vote = request.term == term && vote.is_none();
                if is_refused && is_free_to_vote {
                    self.judge_refusal_of_free_voter(request.from, end);
                }
            }
            _ => {}
        }
    }

    /// Checks a refusal that neither the term nor an earlier vote explains. The candidate's log must then be behind, or
    /// the node must be allowed to ignore candidates.
    fn judge_refusal_of_free_voter(&mut self, candidate: NodeId, candidate_end: LogEnd) {
        let is_candidate_behind = candidate_end < self.process.before.log_end();
        require!(
            self.step,
            VOTES,
            is_candidate_behind || self.may_ignore_candidates(),
            "refused its vote to {}, although it was free to vote and the candidate's log is as new as its own",
            self.step.host.name(candidate)
        );
    }

    /// Checks the answer to a message that is not from the current leader to this machine. The answer must acknowledge
    /// no entries and no heartbeat round, since the sender would take that as support for its leadership.
    pub(super) fn judge_no_confirmation(&mut self, from: NodeId, answer: Option<&Message<C>>) {
        let Some(answer) = answer else { return };
        let confirms = match answer.body {
            Body::Matched { .. } => true,
            // Heartbeat rounds start at 1, so round 0 acknowledges none.
            Body::Conflict { round, .. } => round > 0,
            _ => false,
        };
        require!(
            self.step,
            TERMS,
            !confirms,
            "confirmed a message that {} had sent in another term or to another machine",
            self.step.host.name(from)
        );
    }

    /// Checks that the node counts no more for `from` than that node's current machine has sent in this term: a
    /// candidate no vote that was not granted, and a leader no index or heartbeat round that was not acknowledged.
    pub(super) fn judge_credit_for(&mut self, from: NodeId) {
        let term = self.raft.state.term;
        let name = self.step.host.name(from);

        match &self.raft.role {
            Role::Candidate { is_pre_vote: false, voters, .. } if voters.contains(&from) => require!(
                self.step,
                VOTES,
                self.process.in_term.votes.contains(from),
                "counted a vote that its member {name} had not granted in term {term}"
            ),
            Role::Leader { progress, .. } if let Some(credited) = progress.get(&from) => {
                let answered = self.answered(from);
                require!(
                    self.step,
                    TERMS,
                    credited.matched <= answered.index && credited.round <= answered.round,
                    "counted index {} and round {} for {name}, whose present machine has answered in term {term} up to index {} and round {}",
                    credited.matched,
                    credited.round,
                    answered.index,
                    answered.round
                );
            }
            _ => {}
        }
    }
}

/// Names the voters for a message. A joint configuration has two groups of voters.
fn names_of_voters(members: &Configuration, host: &Host) -> String {
    let mut groups = Vec::new();
    for group in [&members.voters, &members.outgoing] {
        if !group.is_empty() {
            groups.push(host.names(group));
        }
    }
    groups.join(" and of ")
}
