//! Execution of steps under locks, before the vote.

use std::collections::BTreeSet;
use std::time::Duration;

use shakedown_workloads::txn::{Found, Step};

use super::super::Isolation;
use super::super::defects::Bug;
use super::super::locks::{LockAnswer, Mode};
use super::super::message::{Age, Body, Ending, Epoch, NodeId, Refusal, Timestamp, TransactionId, fits};
use super::super::output::{Context, TransactionEvent};
use super::{ABANDONED, Open, Participant, Stage};

/// A coordinator's request to execute steps.
pub(super) struct Round {
    /// The number of earlier rounds at this shard.
    pub number: u8,
    pub age: Age,
    pub snapshot: Timestamp,
    pub steps: Vec<Step>,
    /// The participants, if the shard is to vote as soon as these steps are done.
    pub vote_with: Option<BTreeSet<NodeId>>,
}

/// The result of trying a step.
enum StepResult {
    Granted(Found),
    Waits,
    Refused(Refusal),
}

impl Participant {
    /// Returns true if a message about the transaction comes too late: it has ended here, or its coordinator has
    /// reported its end or restarted since.
    pub(super) fn is_over(&self, id: TransactionId) -> bool {
        let horizon = self.horizons.of(id.coordinator);
        let is_before_horizon = (id.epoch, id.number) < (horizon.epoch, horizon.number);
        self.ended.contains_key(&id) || is_before_horizon
    }

    /// Handles a request to execute steps. [`Participant::run_ready`] executes those that are accepted.
    pub(super) fn execute(&mut self, id: TransactionId, round: Round, context: &mut Context) {
        let mut abandon_at = context.now + ABANDONED;
        if self.is_over(id) {
            context.tell(TransactionEvent::CameLate);
            let reopens = self.bug == Some(Bug::LatePrepareLocks) && !self.open.contains_key(&id);
            if !reopens {
                return self.send_results(id, round.number, Err(Refusal::Unknown), context);
            }

            // Planted defect: the late steps reopen the transaction, and no message or timeout will ever end it.
            context.tell(TransactionEvent::DefectTriggered);
            context.tell(TransactionEvent::BeganAgain(id));
            abandon_at = Duration::MAX;
        }

        let Some(open) = self.open.get_mut(&id) else { return self.begin(id, round, abandon_at, context) };
        let is_next_round = round.number == open.round.wrapping_add(1);
        let is_duplicate = round.number == open.round;

        if is_next_round && open.is_round_done() && !open.is_prepared() {
            open.start_next_round(round, abandon_at);
            self.ready.push_back(id);
        } else if is_duplicate && open.is_round_done() {
            // The coordinator may have missed the results, and the vote if there was one, so both are sent again.
            let found = open.found.clone();
            self.send_results(id, round.number, Ok(found), context);
            self.send_vote(id, context);
        } else if open.is_prepared() {
            // The shard has voted, perhaps before a restart, so the steps of this request are already done.
            self.send_vote(id, context);
        }
    }

    /// Opens a transaction with its first round. It is aborted if no further request arrives before `abandon_at`.
    fn begin(&mut self, id: TransactionId, round: Round, abandon_at: Duration, context: &mut Context) {
        if round.number > 0 {
            // This shard has lost the earlier rounds, and their locks.
            self.ended.insert(id, Ending::Aborted);
            return self.send_results(id, round.number, Err(Refusal::Unknown), context);
        }

        let open = Open {
            age: round.age,
            snapshot: round.snapshot,
            round: round.number,
            steps: round.steps,
            found: Vec::new(),
            writes: Vec::new(),
            vote_with: round.vote_with,
            stage: Stage::Working(abandon_at),
        };
        self.open.insert(id, open);
        self.ready.push_back(id);
    }

    /// Continues all transactions that have new steps, or may have been granted a lock.
    pub(super) fn run_ready(&mut self, context: &mut Context) {
        while let Some(id) = self.ready.pop_front() {
            self.run_steps(id, context);
        }
    }

    /// Executes steps of a transaction until one has to wait, one is refused, or the round is done.
    fn run_steps(&mut self, id: TransactionId, context: &mut Context) {
        while let Some(step) = self.open.get(&id).and_then(Open::next_step) {
            let result = self.try_step(id, step);
            let Some(open) = self.open.get_mut(&id) else { return };
            let round = open.round;

            let found = match result {
                StepResult::Granted(found) => found,
                StepResult::Waits => return,
                StepResult::Refused(refusal) => return self.refuse(id, round, refusal, context),
            };
            let fits_into_datagram = fits(open.found.iter().chain([&found]));
            if !fits_into_datagram {
                return self.refuse(id, round, Refusal::TooLarge, context);
            }

            open.found.push(found);
            if !step.is_read() {
                open.writes.push(step);
            }
            if open.is_round_done() {
                return self.finish_round(id, context);
            }
        }
    }

    /// Aborts a transaction because of one of its steps, and tells the coordinator why.
    fn refuse(&mut self, id: TransactionId, round: u8, refusal: Refusal, context: &mut Context) {
        if refusal == Refusal::Conflict {
            context.tell(TransactionEvent::Victim);
        }
        self.close(id, Ending::Aborted);
        self.send_results(id, round, Err(refusal), context);
    }

    /// Sends the results of a round, and votes if the round came with the request to vote.
    fn finish_round(&mut self, id: TransactionId, context: &mut Context) {
        let Some(open) = self.open.get(&id) else { return };
        self.send_results(id, open.round, Ok(open.found.clone()), context);
        if let Some(participants) = open.vote_with.clone() {
            self.vote(id, participants, context);
        }
    }

    /// Sends the results of a round to the coordinator.
    #[track_caller]
    fn send_results(&self, id: TransactionId, round: u8, found: Result<Vec<Found>, Refusal>, context: &mut Context) {
        let settled = self.oldest_open_epoch(id);
        context.send(id.coordinator, id, Body::Executed { epoch: self.epoch, round, found, settled });
    }

    /// Returns the oldest epoch in which the coordinator of `id` began a transaction that is open here, or the epoch of
    /// `id` if that is older. The coordinator learns from it which of its earlier epochs have ended.
    fn oldest_open_epoch(&self, id: TransactionId) -> Epoch {
        // Identifiers sort by coordinator, and then by epoch.
        let lowest = TransactionId { coordinator: id.coordinator, epoch: 0, number: 0 };
        match self.open.range(lowest..).next() {
            Some((oldest, _)) if oldest.coordinator == id.coordinator => oldest.epoch.min(id.epoch),
            _ => id.epoch,
        }
    }

    /// Tries to execute a step: takes the lock that it needs, and returns the value that it reads.
    fn try_step(&mut self, id: TransactionId, step: Step) -> StepResult {
        let Some(open) = self.open.get(&id) else { return StepResult::Refused(Refusal::Unknown) };

        if let Some(mode) = lock_mode(step, self.settings.isolation) {
            match self.locks.request((open.age, id), step.key(), mode) {
                LockAnswer::Granted => {}
                LockAnswer::Waits => return StepResult::Waits,
                LockAnswer::Dies => return StepResult::Refused(Refusal::Conflict),
            }
        }

        if step.is_read() { self.try_read(open, step.key()) } else { self.try_write(open, step.key()) }
    }

    /// Checks a write whose lock is held. The write reaches the store only with the commit, and returns no value.
    fn try_write(&self, writer: &Open, key: u32) -> StepResult {
        // Of two concurrent writers of a key, the first to commit wins (Berenson et al. 1995).
        if self.settings.isolation == Isolation::Snapshots && self.store.changed_at(key) > writer.snapshot {
            return StepResult::Refused(Refusal::Overtaken);
        }
        StepResult::Granted(Found::Nothing)
    }

    /// Reads a key: the version at the snapshot in modes with snapshots, else the latest one.
    fn try_read(&self, reader: &Open, key: u32) -> StepResult {
        let mut value = if self.settings.isolation == Isolation::Snapshots {
            if self.has_undecided_write(key, reader.snapshot) {
                return StepResult::Waits;
            }
            // The store keeps only the latest versions, and the snapshot may be older.
            let Some(value) = self.store.at(key, reader.snapshot) else {
                return StepResult::Refused(Refusal::Overtaken);
            };
            value
        } else {
            self.store.newest(key)
        };

        // A transaction sees its own writes, which reach the store only with the commit.
        for own in reader.writes.iter().filter(|write| write.key() == key) {
            own.apply(&mut value);
        }
        StepResult::Granted(value)
    }

    /// Returns true if a prepared transaction writes the key, and may turn out to have committed before the snapshot.
    fn has_undecided_write(&self, key: u32, snapshot: Timestamp) -> bool {
        self.open.values().any(|open| open.may_commit_by(snapshot) && open.writes_key(key))
    }

    /// Ends a transaction, releases its locks and wakes the transactions that waited for it.
    pub(super) fn close(&mut self, id: TransactionId, ending: Ending) {
        self.open.remove(&id);
        self.ended.insert(id, ending);
        self.ready.extend(self.locks.release(id));

        // A snapshot read waits for a prepared writer outside the lock table, so every unfinished round tries again.
        if self.settings.isolation == Isolation::Snapshots {
            for (other, open) in &self.open {
                if !open.is_round_done() && !open.is_prepared() {
                    self.ready.push_back(*other);
                }
            }
        }
    }
}

/// Returns the lock that a step needs, if any.
fn lock_mode(step: Step, isolation: Isolation) -> Option<Mode> {
    if !step.is_read() {
        return Some(Mode::Exclusive);
    }
    match isolation {
        Isolation::Locks => Some(Mode::Shared),
        Isolation::UnlockedReads | Isolation::Snapshots => None,
    }
}

impl Open {
    fn start_next_round(&mut self, round: Round, abandon_at: Duration) {
        self.round = round.number;
        self.steps = round.steps;
        self.found.clear();
        self.vote_with = round.vote_with;
        self.stage = Stage::Working(abandon_at);
    }

    /// Returns the first step of the round that has no result yet.
    fn next_step(&self) -> Option<Step> {
        if self.is_prepared() {
            return None;
        }
        self.steps.get(self.found.len()).copied()
    }

    /// Returns true if the transaction is prepared, and its vote allows a commit at this timestamp or earlier.
    fn may_commit_by(&self, timestamp: Timestamp) -> bool {
        self.doubt().is_some_and(|doubt| doubt.at <= timestamp)
    }

    fn writes_key(&self, key: u32) -> bool {
        self.writes.iter().any(|write| write.key() == key)
    }
}
