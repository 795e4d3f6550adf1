//! The rules for a coordinator's requests and decisions (Bernstein, Hadzilacos & Goodman 1987, §7.4; Mohan, Lindsay &
//! Obermarck 1986).

mod decisions;
mod replies;

use std::collections::BTreeSet;
use std::time::Duration;

use litemap::LiteMap;

use super::Judge;
use super::lemmas::{DECISIONS, EPOCHS, PRESUMPTION};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{Promise, require};
use crate::transactions::two_phase_commit::coordinator::Stage;
use crate::transactions::two_phase_commit::message::{Body, Epoch, NodeId, TransactionId, Vote};

/// The messages of a coordinator's transaction.
#[derive(Clone, Default)]
pub(crate) struct Coordinated {
    shards: LiteMap<NodeId, Shard>,
    /// The shards that were asked to write.
    writers: NodeSet,
    phase: Phase,
    has_announced_abort: bool,
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Phase {
    #[default]
    Executing,
    /// With the answers of the only shard.
    Alone {
        has_committed: bool,
        has_aborted: bool,
    },
    Voting,
    PreCommitting {
        since: Duration,
    },
}

#[derive(Clone, Default)]
struct Shard {
    /// The round of the last request, and of the latest results.
    asked: Round,
    answered: Option<Round>,
    /// A yes, or read-only.
    consent: Option<Vote>,
    has_refused: bool,
    has_restarted: bool,
    has_pre_committed: bool,
}

/// A round of steps in one process of a shard. Later rounds compare as greater.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Round {
    epoch: Epoch,
    number: u8,
}

impl Judge<'_, '_> {
    /// Notes a shard's answer to the coordinator.
    pub(crate) fn receive_answer(&mut self, from: NodeId, id: TransactionId, body: &Body) {
        // An acknowledgement may concern a decision of an earlier process, which only the records have.
        if let Body::Acknowledged = body {
            self.process.written.acknowledge(id, from);
            return;
        }

        let Some(Coordinated { shards, phase, .. }) = self.process.coordinated.get_mut(&id) else { return };
        let Some(shard) = shards.get_mut(&from) else { return };
        match *body {
            Body::Executed { epoch, round, found: Ok(_), .. } => {
                shard.answered = shard.answered.max(Some(Round { epoch, number: round }));
            }
            Body::Executed { found: Err(_), .. } | Body::Voted(Vote::No) => shard.has_refused = true,
            // A yes, or read-only.
            Body::Voted(vote) => shard.consent = Some(vote),
            // The shard has ignored a request for another epoch than its own. Each restart raises its epoch.
            Body::OtherEpoch(epoch) => shard.has_restarted |= epoch > shard.asked.epoch,
            Body::PreCommitted => shard.has_pre_committed = true,
            // The only shard has decided in one phase.
            Body::CommittedAlone(commit) if let Phase::Alone { has_committed, has_aborted } = phase => {
                *has_committed |= commit;
                *has_aborted |= !commit;
            }
            _ => {}
        }
    }

    /// Judges the coordinator's state after a shard has returned results. A restart of the shard raises its epoch and
    /// frees its locks, so the coordinator must not use results from an earlier epoch than the one it relies on.
    pub(crate) fn judge_results(&mut self, from: NodeId, id: TransactionId) {
        let Some(open) = self.server.coordinator.open.get(&id) else { return };
        if !matches!(open.stage, Stage::Executing(_) | Stage::Idle) {
            return;
        }
        let Some(counted) = open.shards.get(&from) else { return };
        let Some(Round { epoch, .. }) = self.latest_results(id, from) else { return };

        let uses_results = counted.rounds > 0;
        let has_lost_locks = epoch < counted.epoch;
        require!(
            self.step,
            EPOCHS,
            !(uses_results && has_lost_locks),
            "used results of {id} from epoch {epoch} of {}, which has lost their locks in epoch {}",
            self.step.host.name(from),
            counted.epoch
        );
    }

    /// The latest round for which a shard has returned results.
    fn latest_results(&self, id: TransactionId, shard: NodeId) -> Option<Round> {
        self.process.coordinated.get(&id)?.shards.get(&shard)?.answered
    }

    /// All requests of a transaction to a shard must name the same epoch of that shard, because a restart raises the
    /// epoch and frees the locks. `round` numbers the requests for steps, and is `None` for one that asks only for a
    /// vote.
    pub(crate) fn judge_request(&mut self, to: NodeId, id: TransactionId, epoch: Epoch, round: Option<u8>) {
        let coordinated = self.process.coordinated.entry(id).or_default();
        let shard = coordinated.shards.entry(to).or_default();

        // Only the first round relies on no earlier locks, so only that round may name another epoch.
        let is_first_round = round == Some(0);
        require!(
            self.step,
            EPOCHS,
            is_first_round || epoch == shard.asked.epoch,
            "continued {id} in epoch {epoch} of {}, although its locks there are of epoch {}",
            self.step.host.name(to),
            shard.asked.epoch
        );

        if let Some(number) = round {
            shard.asked = Round { epoch, number };
        }
    }

    /// A request to vote must list all shards of the transaction. With presumed commit, that list must be durable
    /// first.
    pub(crate) fn judge_call_for_votes(
        &mut self,
        id: TransactionId,
        participants: &BTreeSet<NodeId>,
        promise: &mut Promise,
    ) {
        let coordinated = self.process.coordinated.entry(id).or_default();
        let is_complete = coordinated.shards.keys().all(|shard| participants.contains(shard));
        require!(self.step, DECISIONS, is_complete, "left a shard of {id} out of its participants");
        coordinated.phase = Phase::Voting;

        // Without a record of the participants, the next process would presume that an undecided transaction committed.
        if self.presumes_commit() {
            match self.process.written.collecting.get(&id) {
                Some(collecting) => promise.relies_on(collecting.position, "its list of participants"),
                None => {
                    let fact = format_args!("asked for votes on {id} without a record of its participants");
                    self.step.breaks(&PRESUMPTION, fact);
                }
            }
        }
    }

    /// A coordinator may ask for a commit in one phase only if the transaction has a single shard.
    pub(crate) fn judge_one_phase_request(&mut self, id: TransactionId) {
        let coordinated = self.process.coordinated.entry(id).or_default();
        require!(self.step, DECISIONS, coordinated.shards.len() == 1, "let one of several shards decide {id}");

        // A repeated request must not reset the answers.
        if coordinated.phase == Phase::Executing {
            coordinated.phase = Phase::Alone { has_committed: false, has_aborted: false };
        }
    }

    pub(crate) fn note_writer(&mut self, shard: NodeId, id: TransactionId) {
        self.process.coordinated.entry(id).or_default().writers.insert(shard);
    }

    pub(crate) fn writers_of(&self, id: TransactionId) -> NodeSet {
        self.process.coordinated.get(&id).map(|coordinated| coordinated.writers).unwrap_or_default()
    }

    /// The shards to which this process has sent requests as the coordinator of a transaction.
    pub(crate) fn shards_of(&self, id: TransactionId) -> impl Iterator<Item = NodeId> {
        self.process.coordinated.get(&id).into_iter().flat_map(|coordinated| coordinated.shards.keys().copied())
    }
}
