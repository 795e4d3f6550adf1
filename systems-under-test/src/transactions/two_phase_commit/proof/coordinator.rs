//! The rules for a coordinator's requests and decisions (Bernstein, Hadzilacos & Goodman 1987, §7.4; Mohan, Lindsay &
//! Obermarck 1986).

use std::collections::BTreeSet;
use std::time::Duration;

use litemap::LiteMap;

use super::lemmas::{DECISIONS, EPOCHS, NON_BLOCKING, PRESUMPTION, SNAPSHOTS};
use super::written::Collecting;
use super::{Continued, Judge, outcome};
use crate::runtime::proof::{PERSISTENT_STATE, Promise, require};
use crate::transactions::two_phase_commit::coordinator::{Stage, VOTES};
use crate::transactions::two_phase_commit::message::{
    Body, Epoch, Horizon, NodeId, Reply, Timestamp, TransactionAnswer, TransactionId, Vote,
};
use crate::transactions::two_phase_commit::output::Outcome;
use crate::transactions::two_phase_commit::presumption::Presumption;
use crate::transactions::two_phase_commit::{Isolation, Protocol};

/// The messages of a coordinator's transaction.
#[derive(Clone, Default)]
pub struct Coordinated {
    shards: LiteMap<NodeId, Shard>,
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
    /// The epoch and the round of the last request, and of the latest results.
    asked: (Epoch, u8),
    answered: Option<(Epoch, u8)>,
    /// A yes, or read-only.
    consent: Option<Vote>,
    has_refused: bool,
    has_restarted: bool,
    has_pre_committed: bool,
}

impl Judge<'_, '_> {
    /// The answer for a transaction without a record. True is a commit.
    pub fn presumed(&self) -> Option<bool> {
        let Protocol::TwoPhase(presumption) = self.cluster.settings.protocol else { return None };
        Some(presumption == Presumption::Commit)
    }

    pub fn receive_answer(&mut self, from: NodeId, id: TransactionId, body: &Body) {
        if let Body::Acknowledged = body {
            return self.process.written.acknowledge(id, from);
        }

        let Some(Coordinated { shards, phase, .. }) = self.process.coordinated.get_mut(&id) else { return };
        let Some(shard) = shards.get_mut(&from) else { return };
        match *body {
            Body::Executed { epoch, round, found: Ok(_), .. } => {
                shard.answered = shard.answered.max(Some((epoch, round)));
            }
            Body::Executed { .. } | Body::Voted(Vote::No) => shard.has_refused = true,
            Body::Voted(vote) => shard.consent = Some(vote),
            Body::OtherEpoch(epoch) => shard.has_restarted |= epoch > shard.asked.0,
            Body::PreCommitted => shard.has_pre_committed = true,
            Body::CommittedAlone(commit) if let Phase::Alone { has_committed, has_aborted } = phase => {
                *has_committed |= commit;
                *has_aborted |= !commit;
            }
            _ => {}
        }
    }

    /// The rounds that a coordinator counts must be from the process in which it expects the locks.
    pub fn judge_results(&mut self, from: NodeId, id: TransactionId) {
        if let Some(open) = self.server.coordinator.open.get(&id)
            && matches!(open.stage, Stage::Executing(_) | Stage::Idle)
            && let Some(counted) = open.shards.get(&from)
            && let Some(coordinated) = self.process.coordinated.get(&id)
            && let Some(Shard { answered: Some((epoch, _)), .. }) = coordinated.shards.get(&from)
        {
            require!(
                self.step,
                EPOCHS,
                counted.rounds == 0 || *epoch >= counted.epoch,
                "used results of {id} from epoch {epoch} of {}, which has lost their locks in epoch {}",
                self.step.host.name(from),
                counted.epoch
            );
        }
    }

    /// Nodes forget the transactions below a horizon, so no shard may still need their outcomes.
    pub fn judge_horizon(&mut self, horizon: Horizon) {
        self.cluster.reported.add(self.step.host.me, horizon);

        let Horizon { epoch, number, settled } = horizon;
        let first_of = |epoch, number| (TransactionId { coordinator: self.step.host.me, epoch, number }, 0);
        let in_doubt = &self.cluster.in_doubt;
        let covered = [first_of(0, 0)..first_of(settled, 0), first_of(epoch, 0)..first_of(epoch, number)];

        for (id, node) in covered.into_iter().flat_map(|range| in_doubt.range(range)) {
            let commit = self.process.written.decided.get(id).is_some_and(|(commit, _)| *commit);
            // A shard may have lost the unforced record of a presumed outcome, or of its heuristic abort.
            let may_be_unforced = self.presumed() == Some(commit) || self.cluster.gave_up.contains(&(*id, *node));
            let is_presumed = (id.epoch < epoch && self.presumed().is_some() || may_be_unforced)
                && !self.server.coordinator.open.contains_key(id);
            let name = self.step.host.name(*node);
            require!(
                self.step,
                PRESUMPTION,
                is_presumed,
                "reported that {id} had ended everywhere, while {name} is in doubt"
            );
        }
    }

    /// Judges a request for a round of steps, for the vote of some participants, or for both.
    pub fn judge_request(
        &mut self,
        to: NodeId,
        id: TransactionId,
        epoch: Epoch,
        round: Option<u8>,
        participants: Option<&BTreeSet<NodeId>>,
        promise: &mut Promise,
    ) {
        let coordinated = self.process.coordinated.entry(id).or_default();
        let shard = coordinated.shards.entry(to).or_default();
        require!(
            self.step,
            EPOCHS,
            round == Some(0) || epoch == shard.asked.0,
            "continued {id} in epoch {epoch} of {}, although its locks there are of epoch {}",
            self.step.host.name(to),
            shard.asked.0
        );
        if let Some(round) = round {
            shard.asked = (epoch, round);
        }

        let Some(participants) = participants else { return };
        let is_complete = coordinated.shards.keys().all(|shard| participants.contains(shard));
        require!(self.step, DECISIONS, is_complete, "left a shard of {id} out of its participants");
        coordinated.phase = Phase::Voting;

        if self.presumed() == Some(true) {
            match self.process.written.collecting.get(&id) {
                Some(Collecting { position, .. }) => promise.relies_on(*position, "its list of participants"),
                None => self.step.breaks(&PRESUMPTION, format_args!("asked for votes on {id} without a record of it")),
            }
        }
    }

    pub fn judge_single_shard(&mut self, id: TransactionId) {
        let coordinated = self.process.coordinated.entry(id).or_default();
        require!(self.step, DECISIONS, coordinated.shards.len() == 1, "let one of several shards decide {id}");
        if coordinated.phase == Phase::Executing {
            coordinated.phase = Phase::Alone { has_committed: false, has_aborted: false };
        }
    }

    pub fn shards_of(&self, id: TransactionId) -> impl Iterator<Item = NodeId> {
        self.process.coordinated.get(&id).into_iter().flat_map(|coordinated| coordinated.shards.keys().copied())
    }

    /// AC3: judges the first step towards a commit.
    pub fn judge_consent(&mut self, id: TransactionId, at: Timestamp) {
        let Some(coordinated) = self.process.coordinated.get(&id) else {
            return self.step.breaks(&DECISIONS, format_args!("moved to commit {id} without having asked for votes"));
        };

        for (node, shard) in &coordinated.shards {
            let name = self.step.host.name(*node);
            require!(self.step, DECISIONS, shard.consent.is_some(), "moved to commit {id} without the yes of {name}");
            if let (Some(Vote::Yes(earliest)), Isolation::Snapshots) = (shard.consent, self.cluster.settings.isolation)
            {
                require!(
                    self.step,
                    SNAPSHOTS,
                    at >= earliest,
                    "gave {id} an earlier timestamp than the vote of {name}"
                );
            }
        }
    }

    pub fn judge_pre_commit(&mut self, id: TransactionId, at: Timestamp) {
        let own = self.process.written.prepared.get(&id);
        if own.is_none_or(|(prepared, _)| prepared.pre_committed.is_none()) {
            self.judge_consent(id, at);
        }
        if let Some(Coordinated { phase: phase @ Phase::Voting, .. }) = self.process.coordinated.get_mut(&id) {
            *phase = Phase::PreCommitting { since: self.step.now };
        }
    }

    pub fn judge_outcome(&mut self, &Outcome { id, commit, ref participants }: &Outcome) {
        if let Some(at) = commit {
            self.judge_consent(id, at);
            self.cluster.commits.insert(id);
        }
        let Some(coordinated) = self.process.coordinated.get(&id) else { return };
        require!(
            self.step,
            DECISIONS,
            commit.is_none() || !coordinated.has_announced_abort,
            "committed {id} after it had announced an abort"
        );

        if self.presumed() != Some(commit.is_some()) {
            for (node, shard) in &coordinated.shards {
                require!(
                    self.step,
                    PRESUMPTION,
                    participants.contains(node) || shard.has_refused || shard.consent == Some(Vote::ReadOnly),
                    "recorded its decision on {id} without {}, which may be prepared",
                    self.step.host.name(*node)
                );
            }
        }
    }

    /// Judges a message with a decision. The coordinator and the shard of a node send the same one.
    pub fn judge_announcement(&mut self, id: TransactionId, commit: Option<Timestamp>, promise: &mut Promise) {
        let commit = commit.is_some();
        let settings = self.cluster.settings;
        let is_prepared = self.process.written.prepared.contains_key(&id);
        let ended = self.process.written.ended.get(&id).map(|(commit, _)| *commit);

        // Only two-phase commit records its decisions.
        if commit && self.presumed().is_none() {
            self.cluster.commits.insert(id);
        }

        if self.has_heard(id, commit) || settings.is_cooperative && ended == Some(commit) {
            return;
        }
        // A participant that replaces the coordinator ends the transaction in the same step, which is judged.
        if settings.protocol == Protocol::ThreePhase && is_prepared && !self.server.participant.open.contains_key(&id) {
            return;
        }

        if id.coordinator == self.step.host.me {
            return self.judge_decision(id, commit, promise);
        }
        require!(
            self.step,
            DECISIONS,
            !commit && ended.is_none(),
            "told another participant of {} of {id}, which it had not learnt",
            outcome(commit)
        );
        self.judge_refusal(id);
    }

    /// Judges the outcome that a coordinator tells a shard or its client.
    fn judge_decision(&mut self, id: TransactionId, commit: bool, promise: &mut Promise) {
        let protocol = self.cluster.settings.protocol;
        if let Protocol::TwoPhase(_) = protocol {
            return self.judge_logged_decision(id, commit, promise);
        }

        let Some(Coordinated { shards, phase, .. }) = self.process.coordinated.get(&id) else { return };
        if protocol == Protocol::ThreePhase {
            let confirmed = shards.values().filter(|shard| shard.has_pre_committed).count();
            let is_allowed = match *phase {
                // Participants that stay silent for this long count as dead.
                Phase::PreCommitting { since } if self.step.now >= since + VOTES => commit && confirmed > 0,
                Phase::PreCommitting { .. } => commit && confirmed == shards.len(),
                _ => !commit,
            };
            return require!(
                self.step,
                NON_BLOCKING,
                is_allowed || self.has_heard(id, commit),
                "announced {} of {id} when {confirmed} of {} participants had confirmed a pre-commit",
                outcome(commit),
                shards.len()
            );
        }

        // Only the coordinator proposes a commit to a log, but acceptors may have the yes of a restarted shard.
        let is_lost = |shard: &Shard| shard.has_refused || shard.has_restarted && protocol == Protocol::ReplicatedLog;
        require!(
            self.step,
            DECISIONS,
            self.is_chosen(id, commit) || !commit && shards.values().any(is_lost),
            "announced {} of {id} without knowing that consensus had chosen it",
            outcome(commit)
        );
    }

    fn judge_logged_decision(&mut self, id: TransactionId, commit: bool, promise: &mut Promise) {
        let is_presumed = self.presumed() == Some(commit);
        let written = &self.process.written;
        let is_awaited = written.unacknowledged.contains_key(&id) || written.collecting.contains_key(&id);

        match written.decided.get(&id) {
            Some(&(recorded, position)) if recorded == commit => {
                // Without the record, the next process would abort.
                if commit && self.may_be_prepared(id) {
                    promise.relies_on(position, "its decision");
                }
            }
            // A late question gets the presumed answer, which its sender no longer needs.
            Some(_) => require!(
                self.step,
                DECISIONS,
                is_presumed && !is_awaited,
                "announced {} of {id} against its record",
                outcome(commit)
            ),
            None if commit => require!(
                self.step,
                PERSISTENT_STATE,
                is_presumed && !is_awaited && !self.process.coordinated.contains_key(&id),
                "announced a commit of {id} without a record of it"
            ),
            None => _ = self.process.coordinated.entry(id).and_modify(|it| it.has_announced_abort = true),
        }
    }

    fn may_be_prepared(&self, id: TransactionId) -> bool {
        let coordinated = self.process.coordinated.get(&id);
        coordinated.is_some_and(|it| it.shards.values().any(|shard| shard.consent != Some(Vote::ReadOnly)))
    }

    /// Judges the answer to a client that asks about a closed transaction.
    fn judge_late_reply(&mut self, reply: &Reply, commit: bool) {
        let mut requests = self.process.requests.iter();
        let request = requests.find(|request| (request.client, request.sequence) == (reply.client, reply.sequence));
        let Some(&Continued { id, .. }) = request else { return };

        let is_founded = match self.cluster.outcomes.get(&id) {
            Some((known, _)) => *known == commit,
            None if commit => self.cluster.commits.contains(&id),
            // Only a coordinator that decides alone may take a missing record for an abort.
            None => self.presumed().is_some(),
        };
        require!(
            self.step,
            DECISIONS,
            is_founded || self.cluster.settings.is_heuristic,
            "told a client of {} of {id}, which was not decided so",
            outcome(commit)
        );
    }

    pub fn judge_reply(&mut self, reply: &Reply, promise: &mut Promise) {
        if let TransactionAnswer::Over(Some(commit)) = reply.answer {
            return self.judge_late_reply(reply, commit);
        }
        let Some(id) = reply.transaction else { return };
        let Some(Coordinated { shards, phase, .. }) = self.process.coordinated.get(&id) else { return };

        let commit = match reply.answer {
            TransactionAnswer::Committed => true,
            TransactionAnswer::Aborted(_) => false,
            TransactionAnswer::Over(_) => return,
            TransactionAnswer::Found(_) => {
                if let Some((node, _)) = shards.iter().find(|(_, shard)| shard.answered < Some(shard.asked)) {
                    let name = self.step.host.name(*node);
                    let fact = format_args!(
                        "returned results of {id} that are not from the process of {name} that it asked last"
                    );
                    self.step.breaks(&EPOCHS, fact);
                }
                return;
            }
        };

        let is_founded = match *phase {
            // Only a snapshot stays valid if a shard has lost its locks.
            Phase::Executing => !commit || self.cluster.settings.isolation == Isolation::Snapshots,
            Phase::Alone { has_committed, has_aborted } => {
                if commit {
                    has_committed
                } else {
                    has_aborted
                }
            }
            Phase::Voting | Phase::PreCommitting { .. } => {
                self.process.unsynced.push_back((self.process.written.last, id, commit));
                return self.judge_decision(id, commit, promise);
            }
        };
        require!(
            self.step,
            DECISIONS,
            is_founded,
            "reported {} of {id} without such an answer of its shards",
            outcome(commit)
        );
    }
}
