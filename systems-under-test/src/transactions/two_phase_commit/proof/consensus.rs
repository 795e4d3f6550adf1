//! Decisions by consensus: the rules of Paxos for each vote (Gray & Lamport 2006, §4), or the first decision in a log that
//! [Raft's lemmas](crate::consensus::raft::proof) judge.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::Judge;
use super::lemmas::BALLOTS;
use crate::consensus::node_set::NodeSet;
use crate::consensus::raft::proof::lemmas::STATE_MACHINE_SAFETY;
use crate::consensus::raft::proof::{self as raft, Change, RaftProcess, RaftProof};
use crate::consensus::raft::{HardState, Log, Place, Snapshot};
use crate::consensus::replicated_log::Record as LogRecord;
use crate::runtime::proof::{PERSISTENT_STATE, Position, Promise, Step, require};
use crate::transactions::two_phase_commit::message::{Ballot, Decision, NodeId, Paxos, TransactionId, Vote};
use crate::transactions::two_phase_commit::output::{Accepted, Output, Record};
use crate::transactions::two_phase_commit::server::Consensus;

/// The promises and acceptances that a node has received for a transaction.
#[derive(Clone, Default)]
pub struct Ballots {
    promises: BTreeMap<(Ballot, NodeId), BTreeMap<NodeId, (Ballot, Vote)>>,
    acceptances: Vec<Acceptance>,
}

#[derive(Clone)]
struct Acceptance {
    participant: NodeId,
    ballot: Ballot,
    is_yes: bool,
    acceptors: NodeSet,
}

#[derive(Clone)]
pub struct DecisionLog {
    raft: RaftProof<Decision>,
    /// The first committed decision on each transaction. True is a commit.
    chosen: FxHashMap<TransactionId, bool>,
    /// The transaction of each committed entry.
    entries: Vec<Option<TransactionId>>,
}

impl DecisionLog {
    pub fn new(nodes: NodeId) -> DecisionLog {
        DecisionLog { raft: RaftProof::new(nodes, true), chosen: FxHashMap::default(), entries: Vec::new() }
    }

    pub fn start(&self, found: &[Record], step: &Step) -> RaftProcess {
        let written = WrittenLog::of(found);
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
    fn of(records: &'a [Record]) -> WrittenLog<'a> {
        let mut written = WrittenLog::default();
        for record in records {
            match record {
                Record::Shard(_) => written = WrittenLog::default(),
                Record::Raft(record) => written.apply(record),
                _ => {}
            }
        }
        written
    }

    fn apply(&mut self, record: &'a LogRecord<Decision>) {
        match *record {
            LogRecord::State(term, vote, life) => self.state = HardState { term, vote, life },
            LogRecord::Begin(index, term, chain) => self.log = Log::behind(Place { index, term, chain }),
            LogRecord::Entry(ref entry) => _ = self.log.push(entry.clone()),
            LogRecord::Truncate(from) => _ = self.log.truncate_from(from),
            LogRecord::Snapshot(ref snapshot, base) => {
                if base.is_none() {
                    self.log = Log::behind(Place { index: snapshot.index, term: snapshot.term, chain: snapshot.chain });
                }
                self.snapshot = Some(snapshot);
            }
        }
    }
}

impl<'h> Judge<'_, 'h> {
    /// True if consensus has chosen this outcome. For Paxos, the node itself must have heard that.
    pub fn is_chosen(&self, id: TransactionId, commit: bool) -> bool {
        if let Some(log) = &self.cluster.log {
            return log.chosen.get(&id) == Some(&commit) || log.raft.has_diverged();
        }

        let Some(Ballots { acceptances, .. }) = self.process.ballots.get(&id) else { return false };
        let chosen = || acceptances.iter().filter(|it| self.is_majority(it.acceptors.len()));
        if !commit {
            return chosen().any(|it| !it.is_yes);
        }

        let prepared = self.process.written.prepared.get(&id);
        let participants = prepared.into_iter().flat_map(|(prepared, _)| prepared.participants.iter().copied());
        participants.chain(self.shards_of(id)).all(|node| chosen().any(|it| it.participant == node && it.is_yes))
    }

    fn is_majority(&self, count: usize) -> bool {
        2 * count > self.step.host.nodes().into()
    }

    // Paxos Commit.

    pub fn receive_paxos(&mut self, from: NodeId, id: TransactionId, paxos: &Paxos) {
        match *paxos {
            Paxos::Promise(ballot, ref votes) => {
                self.process.ballots.entry(id).or_default().promises.insert((ballot, from), votes.clone());
            }
            Paxos::Accepted(ballot, ref votes) => {
                let known = &mut self.process.ballots.entry(id).or_default().acceptances;
                for (&participant, vote) in votes {
                    let is_yes = matches!(vote, Vote::Yes(_));
                    match known
                        .iter_mut()
                        .find(|it| (it.participant, it.ballot, it.is_yes) == (participant, ballot, is_yes))
                    {
                        Some(same) => _ = same.acceptors.insert(from),
                        None => known.push(Acceptance {
                            participant,
                            ballot,
                            is_yes,
                            acceptors: NodeSet::from_iter([from]),
                        }),
                    }
                }
            }
            // A node's proposal to itself may be lost in a crash, together with the record of its ballot.
            Paxos::Accept { ballot: ballot @ (1.., _), ref votes, .. } if from != self.step.host.me => {
                let first = self.cluster.proposals.entry((id, ballot)).or_insert_with(|| votes.clone());
                require!(
                    self.step,
                    BALLOTS,
                    first == votes || self.cluster.reported.includes(id),
                    "received a second proposal of {} for one ballot on {id}, with other votes",
                    self.step.host.name(from)
                );
            }
            Paxos::Prepare(_) | Paxos::Accept { .. } | Paxos::Refused(_) => {}
        }
    }

    pub fn judge_paxos(&mut self, id: TransactionId, paxos: &Paxos, promise: &mut Promise) {
        let recorded = self.process.written.accepted.get(&id);
        let is_recorded = match paxos {
            Paxos::Prepare(_) | Paxos::Refused(_) => return,
            Paxos::Accept { ballot, votes, .. } => {
                return votes
                    .iter()
                    .for_each(|(participant, vote)| self.judge_choice(id, *ballot, *participant, *vote));
            }
            Paxos::Promise(ballot, votes) => {
                recorded.is_some_and(|(it, _)| it.promised == *ballot && it.votes == *votes)
            }
            Paxos::Accepted(ballot, votes) => recorded.is_some_and(|(it, _)| {
                it.promised == *ballot && votes.iter().all(|(node, vote)| it.votes.get(node) == Some(&(*ballot, *vote)))
            }),
        };

        require!(self.step, PERSISTENT_STATE, is_recorded, "answered a ballot on {id} other than its record says");
        promise.relies_on(recorded.map_or(0, |(_, position)| *position), "its state as an acceptor");
    }

    /// A vote is safe if it is the latest one that some majority has reported. If a majority has reported none, a no is.
    fn judge_choice(&mut self, id: TransactionId, ballot: Ballot, participant: NodeId, vote: Vote) {
        let promises = self.process.ballots.entry(id).or_default().promises.range((ballot, 0)..=(ballot, NodeId::MAX));
        let reports: Vec<_> = promises.map(|(_, votes)| votes.get(&participant).copied()).collect();

        let latest = reports.iter().flatten().filter(|(_, other)| *other == vote).map(|(ballot, _)| *ballot).max();
        let no_later = reports.iter().filter(|report| report.map(|(ballot, _)| ballot) <= latest).count();
        require!(
            self.step,
            BALLOTS,
            self.is_majority(no_later) && (latest.is_some() || vote == Vote::No),
            "proposed a vote of {} on {id} that the promises of a majority do not support",
            self.step.host.name(participant)
        );
    }

    pub fn judge_acceptance(&mut self, id: TransactionId, new: &Accepted) {
        let Some((old, _)) = self.process.written.accepted.get(&id) else { return };
        let keeps = |node, old: &(Ballot, Vote)| new.votes.get(node).is_some_and(|new| new == old || new.0 > old.0);
        let is_kept = new.promised >= old.promised && old.votes.iter().all(|(node, old)| keeps(node, old));
        require!(
            self.step,
            BALLOTS,
            is_kept || self.cluster.reported.includes(id),
            "withdrew a promise or an accepted vote on {id}"
        );
    }

    // The replicated log.

    pub fn of_raft(&mut self) -> Option<raft::Judge<'_, 'h, Decision>> {
        let Consensus::Log(replica) = &self.server.consensus else { return None };
        let cluster = &mut self.cluster.log.as_mut()?.raft;
        Some(raft::Judge { cluster, process: self.process.raft.as_mut()?, raft: replica.log.raft(), step: self.step })
    }

    pub fn judge_log(&mut self) {
        let answer = match self.answer() {
            Some(Output::SendRaft(_, message)) => Some(message),
            _ => None,
        };
        let Some(mut raft) = self.of_raft() else { return };
        raft.judge_state(answer);

        let Some(log) = &mut self.cluster.log else { return };
        while let Some((_, decision)) = log.raft.next_committed() {
            if let Some(Decision { id, commit, horizon }) = decision {
                log.chosen.entry(id).or_insert(commit.is_some());
                self.cluster.reported.add(id.coordinator, horizon);
            }
            log.entries.push(decision.map(|decision| decision.id));
        }

        let Consensus::Log(replica) = &self.server.consensus else { return };
        let earlier = std::mem::replace(&mut self.process.applied, replica.applied);
        for id in log.entries.get(earlier as usize..replica.applied as usize).into_iter().flatten().flatten() {
            require!(
                self.step,
                STATE_MACHINE_SAFETY,
                replica
                    .outcomes
                    .get(id)
                    .map_or(self.cluster.reported.includes(*id), |at| at.is_some() == log.chosen[id]),
                "lacks the first committed decision on {id} in its state at index {}",
                replica.applied
            );
        }
    }

    pub fn judge_log_record(&mut self, record: &LogRecord<Decision>, position: Position) {
        let Some(mut raft) = self.of_raft() else { return };
        let change = match *record {
            LogRecord::State(term, vote, life) => Change::State(HardState { term, vote, life }),
            LogRecord::Entry(_) => Change::Entry,
            LogRecord::Truncate(from) => Change::Truncation(from),
            LogRecord::Snapshot(ref snapshot, base) => Change::Snapshot(snapshot, base),
            LogRecord::Begin(..) => return,
        };
        raft.write(change, position);
    }

    pub fn judge_log_checkpoint(&mut self, records: &[Record]) {
        if let Some(mut raft) = self.of_raft() {
            let WrittenLog { state, log, snapshot } = WrittenLog::of(records);
            raft.judge_checkpoint(state, &log, snapshot);
        }
    }

    pub fn judge_proposal(&mut self, decision: &Decision) {
        if let Some(at) = decision.commit {
            self.judge_consent(decision.id, at);
        }
    }
}
