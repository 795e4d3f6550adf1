//! Terms, votes and new leaders (paper §5.1, §5.2, §5.4).

use super::lemmas::{ELECTION_SAFETY, LEADER_COMPLETENESS, LEASES, TERMS, VOTES};
use super::members::{has_majority, life_of};
use super::{InTerm, Input, Judge, Kind, Summary};
use crate::consensus::raft::{Body, Command, ELECTION_TIMEOUT, HardState, Message, NodeId, Role, Term};
use crate::runtime::proof::require;

impl<C: Command> Judge<'_, '_, C> {
    pub(super) fn judge_election(&mut self, after: Summary) {
        let before = self.process.before;
        let HardState { term, vote, life } = after.state;
        let is_new_term = term != before.state.term;

        if is_new_term {
            require!(self.step, TERMS, term > before.state.term, "went back from term {} to {term}", before.state.term);
            self.process.in_term = InTerm::default();
            self.machine().life = Some(life);
        } else if let Some(first) = before.state.vote {
            let first_name = self.step.host.name(first);
            let second = vote.map_or("nobody", |second| self.step.host.name(second));
            require!(
                self.step,
                VOTES,
                vote == Some(first),
                "changed its vote in term {term} from {first_name} to {second}"
            );
        }

        if let Some(candidate) = vote
            && (is_new_term || vote != before.state.vote)
        {
            let is_transfer =
                if candidate == self.step.host.me { self.judge_candidacy() } else { self.judge_vote(candidate) };
            if self.raft.lease && !is_transfer {
                self.judge_wait_for_lease();
            }
        }

        if after.leads && (is_new_term || !before.leads) {
            self.judge_new_leader(term);
        }
    }

    /// Returns true if the leader has asked for this election.
    fn judge_candidacy(&mut self) -> bool {
        let Summary { state, end, .. } = self.process.before;
        let me = self.step.host.me;
        require!(
            self.step,
            VOTES,
            life_of(me, &self.process.configuration.1) == state.life,
            "voted for itself, although its members list another machine under its name"
        );

        let is_transfer = self.input_of(self.raft.state.term.saturating_sub(1)) == Some(Kind::TimeoutNow);
        self.process.in_term.candidacy = Some((end, is_transfer));
        self.process.in_term.votes.insert(me);
        is_transfer
    }

    /// Returns true if the leader has asked for this election.
    fn judge_vote(&mut self, candidate: NodeId) -> bool {
        let term = self.raft.state.term;
        let name = self.step.host.name(candidate);
        let Some(Kind::VoteRequest { end, transfer }) = self.input_of(term) else {
            self.step.breaks(&VOTES, format_args!("voted for {name} in term {term} without a request of that term"));
            return false;
        };

        let own = self.process.before.end;
        require!(
            self.step,
            VOTES,
            end >= (own.term, own.index),
            "voted for {name} in term {term}, although its log ends at index {} in term {} and the candidate's at index {} in term {}",
            own.index,
            own.term,
            end.1,
            end.0
        );
        transfer
    }

    fn judge_wait_for_lease(&mut self) {
        let Some(heard) = self.machine().leader_heard else { return };
        let waited = self.step.now.saturating_sub(heard);
        require!(
            self.step,
            LEASES,
            waited >= ELECTION_TIMEOUT,
            "voted {} ms after it had heard a leader",
            waited.as_millis()
        );
    }

    fn judge_new_leader(&mut self, term: Term) {
        let host = self.step.host;
        let votes = self.process.in_term.votes;
        let members = &self.process.configuration.1;
        let groups = [&members.voters, &members.outgoing];
        require!(
            self.step,
            VOTES,
            self.cluster.has_diverged || has_majority(members, |node| votes.contains(node)),
            "became leader in term {term} with the votes of only {}, although it needs a majority of {}",
            host.names(&Vec::from_iter(votes.iter())),
            groups
                .iter()
                .filter(|group| !group.is_empty())
                .map(|group| host.names(*group))
                .collect::<Vec<_>>()
                .join(" and of ")
        );

        if let Some((first, _)) = self.cluster.leaders.get(&term) {
            let first = host.name(*first);
            self.step.breaks(&ELECTION_SAFETY, format_args!("became leader in term {term}, which {first} had won"));
            self.cluster.has_diverged = true;
        }
        self.cluster.leaders.insert(term, (host.me, self.process.log.clone()));

        // A leader whose votes arrived late need not have the commits of newer terms.
        let earlier = self.cluster.committed.iter().rposition(|(_, committed_in)| *committed_in < term);
        let index = earlier.unwrap_or(0) as u64;
        if !self.cluster.has_diverged && !self.holds_committed(index) {
            let fact =
                format_args!("became leader in term {term} without the entry that was committed at index {index}");
            self.step.breaks(&LEADER_COMPLETENESS, fact);
            self.cluster.has_diverged = true;
        }
    }

    /// A node may ignore a call for an election while it has a leader (thesis §4.2.3).
    fn may_ignore_candidates(&self) -> bool {
        self.process.before.leads || self.step.now < self.process.quiet_since + ELECTION_TIMEOUT
    }

    pub(super) fn judge_adopted_term(&mut self, Input { from, term, kind }: Input) {
        let own = self.raft.state.term;
        if term <= own {
            return;
        }

        let may_ignore = match kind {
            Kind::PreVoteRequest { .. } | Kind::VoteRequest { transfer: false, .. } => self.may_ignore_candidates(),
            Kind::Foreign | Kind::TimeoutNow => true,
            Kind::VoteRequest { .. } | Kind::FromLeader { .. } | Kind::Response | Kind::Other => false,
        };
        let sender = self.step.host.name(from);
        require!(self.step, TERMS, may_ignore, "stayed in term {own} after a message of {sender} with term {term}");
    }

    /// Figure 2 names all reasons to refuse a vote. With any other, a cluster can stay without a leader.
    pub(super) fn judge_refusal(&mut self, input: Input, answer: Option<&Message<C>>) {
        let HardState { term, vote, .. } = self.raft.state;
        let end = match (input.kind, answer.map(|answer| &answer.body)) {
            (Kind::PreVoteRequest { proposed, end }, Some(Body::PreVote { granted: false, .. })) if proposed > term => {
                end
            }
            (Kind::VoteRequest { end, .. }, Some(Body::Vote { granted: false, .. }))
                if input.term == term && vote.is_none() =>
            {
                end
            }
            _ => return,
        };

        let own = self.process.before.end;
        require!(
            self.step,
            VOTES,
            end < (own.term, own.index) || self.may_ignore_candidates(),
            "refused its vote to {}, although it was free to vote and the candidate's log is as new as its own",
            self.step.host.name(input.from)
        );
    }

    /// What a node credits to another must have come from that machine, in this term.
    pub(super) fn judge_counts(&mut self, Input { from, .. }: Input, answer: Option<&Message<C>>) {
        let term = self.raft.state.term;
        let name = self.step.host.name(from);

        if let Some(Message { body: Body::Matched { .. } | Body::Conflict { round: 1.., .. }, .. }) = answer {
            let fact = format_args!("confirmed a message that {name} had sent in another term or to another machine");
            self.step.breaks(&TERMS, fact);
        }

        match &self.raft.role {
            Role::Candidate { is_pre_vote: false, voters, .. } => require!(
                self.step,
                VOTES,
                !voters.contains(&from) || self.process.in_term.votes.contains(from),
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
