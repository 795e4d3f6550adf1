//! Decisions by consensus: the rules of Paxos for each vote (Gray & Lamport 2006, §4), or the first decision in a log that
//! [Raft's lemmas](crate::consensus::raft::proof) judge.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::Judge;
use super::lemmas::BALLOTS;
use crate::consensus::node_set::NodeSet;
use crate::consensus::raft::proof::lemmas::STATE_MACHINE_SAFETY;
use crate::consensus::raft::proof::{self as raft, Change, Promises, RaftProcess, RaftProof};
use crate::consensus::raft::{HardState, Log, Place, Snapshot};
use crate::consensus::replicated_log::Record as LogRecord;
use crate::runtime::proof::{PERSISTENT_STATE, Position, Promise, Step, require};
use crate::transactions::two_phase_commit::message::{Ballot, Decision, NodeId, Paxos, TransactionId, Vote};
use crate::transactions::two_phase_commit::output::{Accepted, Output, Record};
use crate::transactions::two_phase_commit::server::Consensus;

/// The promises and acceptances that a node has received for a transaction.
#[derive(Clone, Default)]
pub(crate) struct Ballots {
    /// By ballot and acceptor, the vote of each participant that the acceptor had accepted last.
    promises: BTreeMap<(Ballot, NodeId), BTreeMap<NodeId, (Ballot, Vote)>>,
    acceptances: Vec<Acceptance>,
}

/// The acceptors that have accepted one vote of a participant in one ballot.
#[derive(Clone)]
struct Acceptance {
    participant: NodeId,
    ballot: Ballot,
    is_yes: bool,
    acceptors: NodeSet,
}

impl Ballots {
    /// Notes that an acceptor has accepted the vote of a participant in a ballot.
    fn add_acceptance(&mut self, acceptor: NodeId, ballot: Ballot, participant: NodeId, is_yes: bool) {
        for known in &mut self.acceptances {
            if known.participant == participant && known.ballot == ballot && known.is_yes == is_yes {
                known.acceptors.insert(acceptor);
                return;
            }
        }

        let acceptors = NodeSet::from_iter([acceptor]);
        self.acceptances.push(Acceptance { participant, ballot, is_yes, acceptors });
    }

    /// One element for each acceptor that has promised `ballot`: the last vote of the participant that this acceptor
    /// had accepted, with the ballot in which it did, or `None` if it had accepted none.
    fn reports(&self, ballot: Ballot, participant: NodeId) -> Vec<Option<(Ballot, Vote)>> {
        let promises = self.promises.range((ballot, NodeId::MIN)..=(ballot, NodeId::MAX));
        promises.map(|(_, votes)| votes.get(&participant).copied()).collect()
    }
}

#[derive(Clone)]
pub(crate) struct DecisionLog {
    raft: RaftProof<Decision>,
    /// The first committed decision on each transaction. True is a commit.
    chosen: FxHashMap<TransactionId, bool>,
    /// The transaction of each committed entry.
    entries: Vec<Option<TransactionId>>,
}

impl DecisionLog {
    pub(crate) fn new(nodes: NodeId) -> DecisionLog {
        let promises = Promises { syncs_entries: true, has_leases: false };
        DecisionLog { raft: RaftProof::new(nodes, promises), chosen: FxHashMap::default(), entries: Vec::new() }
    }

    /// Starts Raft's proof for a process that has found these records on its disk.
    pub(crate) fn start(&mut self, found: &[Record], step: &Step) -> RaftProcess {
        let written = WrittenLog::new(found);
        self.raft.start(Some(written.state), &written.log, step)
    }
}

/// The result of Raft's records. It keeps the entries that a snapshot has made needless.
#[derive(Default)]
struct WrittenLog<'a> {
    state: HardState,
    log: Log<Decision>,
    snapshot: Option<&'a Snapshot>,
}

impl<'a> WrittenLog<'a> {
    fn new(records: &'a [Record]) -> WrittenLog<'a> {
        let mut written = WrittenLog::default();
        for record in records {
            match record {
                // A checkpoint begins with this record, and replaces all earlier ones.
                Record::Shard(_) => written = WrittenLog::default(),
                Record::Raft(record) => written.apply(record),
                _ => {}
            }
        }
        written
    }

    /// Replays one record of Raft's log. The records must come in order.
    fn apply(&mut self, record: &'a LogRecord<Decision>) {
        match *record {
            LogRecord::State(term, vote, life) => self.state = HardState { term, vote, life },
            // The log starts again, empty, after this position. `chain` is the digest of the log up to there.
            LogRecord::Begin(index, term, chain) => self.log = Log::behind(Place { index, term, chain }),
            LogRecord::Entry(ref entry) => {
                self.log.push(entry.clone());
            }
            LogRecord::Truncate(from) => {
                self.log.truncate_from(from);
            }
            LogRecord::Snapshot(ref snapshot, compacted_up_to) => {
                // A snapshot either replaces the whole log, or lets the node drop the entries up to an index. The proof
                // keeps those entries, so its log changes only in the first case.
                let replaces_log = compacted_up_to.is_none();
                if replaces_log {
                    self.log = Log::behind(Place { index: snapshot.index, term: snapshot.term, chain: snapshot.chain });
                }
                self.snapshot = Some(snapshot);
            }
        }
    }
}

impl<'h> Judge<'_, 'h> {
    /// True if consensus has chosen this outcome. For Paxos, the node itself must have heard that.
    pub(crate) fn is_chosen(&self, id: TransactionId, is_commit: bool) -> bool {
        match &self.cluster.log {
            // Once Raft's logs have diverged, no single log says what is chosen, so any outcome passes.
            Some(log) => log.chosen.get(&id) == Some(&is_commit) || log.raft.has_diverged(),
            None => self.is_chosen_by_paxos(id, is_commit),
        }
    }

    // Paxos Commit.

    /// An abort needs one chosen vote that is not a yes. A commit needs the chosen yes of each participant.
    fn is_chosen_by_paxos(&self, id: TransactionId, is_commit: bool) -> bool {
        let Some(ballots) = self.process.ballots.get(&id) else { return false };
        if !is_commit {
            return self.chosen_votes(ballots).any(|vote| !vote.is_yes);
        }

        self.known_participants(id).all(|participant| self.is_yes_chosen(ballots, participant))
    }

    fn is_yes_chosen(&self, ballots: &Ballots, participant: NodeId) -> bool {
        self.chosen_votes(ballots).any(|vote| vote.participant == participant && vote.is_yes)
    }

    /// The votes that a majority of the acceptors has accepted in one ballot.
    fn chosen_votes<'b>(&self, ballots: &'b Ballots) -> impl Iterator<Item = &'b Acceptance> {
        ballots.acceptances.iter().filter(|acceptance| self.is_majority(acceptance.acceptors.len()))
    }

    /// The participants that the node knows from the record of its vote, or as the coordinator.
    fn known_participants(&self, id: TransactionId) -> impl Iterator<Item = NodeId> {
        let prepared = self.process.written.prepared.get(&id);
        let recorded = prepared.into_iter().flat_map(|prepared| &prepared.value.participants);
        recorded.copied().chain(self.shards_of(id))
    }

    pub(crate) fn is_majority(&self, count: usize) -> bool {
        2 * count > self.step.host.nodes().into()
    }

    /// Notes the promises and acceptances that the node receives, and judges a received proposal.
    pub(crate) fn receive_paxos(&mut self, from: NodeId, id: TransactionId, paxos: &Paxos) {
        match *paxos {
            Paxos::Promise(ballot, ref votes) => {
                let ballots = self.process.ballots.entry(id).or_default();
                ballots.promises.insert((ballot, from), votes.clone());
            }
            Paxos::Accepted(ballot, ref votes) => {
                let ballots = self.process.ballots.entry(id).or_default();
                for (&participant, vote) in votes {
                    ballots.add_acceptance(from, ballot, participant, matches!(vote, Vote::Yes(_)));
                }
            }
            Paxos::Accept { ballot, ref votes, .. } => self.judge_single_proposal(from, id, ballot, votes),
            Paxos::Prepare(_) | Paxos::Refused(_) => {}
        }
    }

    /// A ballot must propose only one set of votes, unless the transaction has ended everywhere. This is judged when a
    /// proposal arrives.
    fn judge_single_proposal(
        &mut self,
        from: NodeId,
        id: TransactionId,
        ballot: Ballot,
        votes: &BTreeMap<NodeId, Vote>,
    ) {
        // In round 0, each participant proposes its own vote, so the proposals may differ.
        let (round, _) = ballot;
        if round == 0 {
            return;
        }
        // A crash may erase a node's proposal to itself, together with the record of its ballot. The node may then use
        // that ballot again.
        if from == self.step.host.me {
            return;
        }

        let first = self.cluster.proposals.entry((id, ballot)).or_insert_with(|| votes.clone());
        require!(
            self.step,
            BALLOTS,
            first == votes || self.cluster.ended_everywhere.includes(id),
            "received a second proposal of {} for one ballot on {id}, with other votes",
            self.step.host.name(from)
        );
    }

    /// Judges a message of Paxos that the node sends, other than its own vote.
    pub(crate) fn judge_paxos(&mut self, id: TransactionId, paxos: &Paxos, promise: &mut Promise) {
        match paxos {
            Paxos::Prepare(_) | Paxos::Refused(_) => {}
            Paxos::Accept { ballot, votes, .. } => {
                for (&participant, &vote) in votes {
                    self.judge_proposed_vote(id, *ballot, participant, vote);
                }
            }
            Paxos::Promise(..) | Paxos::Accepted(..) => self.judge_answer_of_acceptor(id, paxos, promise),
        }
    }

    /// An acceptor's promise or acceptance must match its record, and may leave only once that record is durable.
    fn judge_answer_of_acceptor(&mut self, id: TransactionId, answer: &Paxos, promise: &mut Promise) {
        let recorded = self.process.written.accepted.get(&id);
        let is_recorded = recorded.is_some_and(|recorded| supports(&recorded.value, answer));
        require!(self.step, PERSISTENT_STATE, is_recorded, "answered a ballot on {id} other than its record says");

        if let Some(recorded) = recorded {
            promise.relies_on(recorded.position, "its state as an acceptor");
        }
    }

    /// Judges the vote that a ballot proposes for a participant, by the rule of Paxos: it must be the latest vote in
    /// the promises of some majority. If the promises of a majority have no vote, the ballot may propose a no.
    fn judge_proposed_vote(&mut self, id: TransactionId, ballot: Ballot, participant: NodeId, vote: Vote) {
        let reports = self.process.ballots.entry(id).or_default().reports(ballot, participant);

        // The latest ballot in which an acceptor had accepted the proposed vote, or `None` if no acceptor had.
        let mut latest = None;
        for &(accepted_in, accepted) in reports.iter().flatten() {
            if accepted == vote {
                latest = latest.max(Some(accepted_in));
            }
        }
        let may_propose = latest.is_some() || vote == Vote::No;

        // An acceptor supports the proposal unless it has reported a vote of a later ballot. `None` precedes all
        // ballots.
        let mut supporters = 0;
        for report in &reports {
            let accepted_in = report.map(|(accepted_in, _)| accepted_in);
            if accepted_in <= latest {
                supporters += 1;
            }
        }

        require!(
            self.step,
            BALLOTS,
            may_propose && self.is_majority(supporters),
            "proposed a vote of {} on {id} that the promises of a majority do not support",
            self.step.host.name(participant)
        );
    }

    /// An acceptor's new record must keep the promise and the votes of its last one, unless the transaction has ended
    /// everywhere and may have been forgotten.
    pub(crate) fn judge_acceptor_record(&mut self, id: TransactionId, new: &Accepted) {
        let Some(old) = self.process.written.accepted.get(&id) else { return };
        require!(
            self.step,
            BALLOTS,
            keeps_promises(&old.value, new) || self.cluster.ended_everywhere.includes(id),
            "withdrew a promise or an accepted vote on {id}"
        );
    }

    // The replicated log.

    /// The judge of Raft's lemmas, in the mode with a replicated log.
    pub(crate) fn raft_judge(&mut self) -> Option<raft::Judge<'_, 'h, Decision>> {
        let Consensus::Log(replica) = &self.server.consensus else { return None };
        let cluster = &mut self.cluster.log.as_mut()?.raft;
        let process = self.process.raft.as_mut()?;
        Some(raft::Judge { cluster, process, raft: replica.log.raft(), step: self.step })
    }

    /// Judges the state of Raft after a step, and the decisions that the node has applied.
    pub(crate) fn judge_log(&mut self) {
        let answer = match self.last_output_of_step() {
            Some(Output::SendRaft(_, message)) => Some(message),
            _ => None,
        };
        let Some(mut raft) = self.raft_judge() else { return };
        raft.judge_state(answer);

        self.note_committed_decisions();
        self.judge_applied_decisions();
    }

    /// Notes the entries that Raft has committed since the last call. The first decision on a transaction is the chosen
    /// one.
    fn note_committed_decisions(&mut self) {
        let Some(log) = &mut self.cluster.log else { return };
        while let Some((_, decision)) = log.raft.next_committed() {
            if let Some(Decision { id, commit, horizon }) = decision {
                log.chosen.entry(id).or_insert(commit.is_some());
                // An entry also says which transactions of its coordinator have ended everywhere.
                self.cluster.ended_everywhere.add(id.coordinator, horizon);
            }
            log.entries.push(decision.map(|decision| decision.id));
        }
    }

    /// For each entry that the step has applied, the node must have the first decision on that transaction.
    fn judge_applied_decisions(&mut self) {
        let Some(log) = &self.cluster.log else { return };
        let Consensus::Log(replica) = &self.server.consensus else { return };

        let applied_before = std::mem::replace(&mut self.process.applied, replica.applied);
        let Some(entries) = log.entries.get(applied_before as usize..replica.applied as usize) else { return };

        for id in entries.iter().flatten() {
            let is_correct = match replica.outcomes.get(id) {
                Some(commit) => commit.is_some() == log.chosen[id],
                // The node may forget a transaction that has ended everywhere.
                None => self.cluster.ended_everywhere.includes(*id),
            };
            require!(
                self.step,
                STATE_MACHINE_SAFETY,
                is_correct,
                "lacks the first committed decision on {id} in its state at index {}",
                replica.applied
            );
        }
    }

    /// Passes a record of the replicated log on to Raft's proof.
    pub(crate) fn judge_log_record(&mut self, record: &LogRecord<Decision>, position: Position) {
        let Some(mut raft) = self.raft_judge() else { return };
        let change = match *record {
            LogRecord::State(term, vote, life) => Change::State(HardState { term, vote, life }),
            LogRecord::Entry(ref entry) => Change::Entry(entry.term),
            LogRecord::Truncate(from) => Change::Truncation(from),
            LogRecord::Snapshot(ref snapshot, base) => Change::Snapshot(snapshot, base),
            LogRecord::Begin(..) => return,
        };
        raft.write(change, position);
    }

    pub(crate) fn judge_log_checkpoint(&mut self, records: &[Record]) {
        if let Some(mut raft) = self.raft_judge() {
            let WrittenLog { state, log, snapshot } = WrittenLog::new(records);
            raft.judge_checkpoint(state, &log, snapshot);
        }
    }

    /// A node may propose a commit to the replicated log only with the consent of all shards. An abort needs none.
    pub(crate) fn judge_proposal(&mut self, decision: &Decision) {
        if let Some(at) = decision.commit {
            self.judge_all_shards_consent(decision.id, at);
        }
    }
}

/// True if an acceptor in this state may give this answer.
fn supports(state: &Accepted, answer: &Paxos) -> bool {
    match *answer {
        Paxos::Promise(ballot, ref votes) => state.promised == ballot && state.votes == *votes,
        Paxos::Accepted(ballot, ref votes) => {
            let has_all_votes =
                votes.iter().all(|(participant, vote)| state.votes.get(participant) == Some(&(ballot, *vote)));
            state.promised == ballot && has_all_votes
        }
        Paxos::Prepare(_) | Paxos::Accept { .. } | Paxos::Refused(_) => false,
    }
}

/// An acceptor never lowers its promise, and replaces a vote only by one of a later ballot.
fn keeps_promises(old: &Accepted, new: &Accepted) -> bool {
    if new.promised < old.promised {
        return false;
    }

    old.votes.iter().all(|(participant, &(old_ballot, old_vote))| {
        let Some(&(new_ballot, new_vote)) = new.votes.get(participant) else { return false };
        new_ballot > old_ballot || (new_ballot == old_ballot && new_vote == old_vote)
    })
}
