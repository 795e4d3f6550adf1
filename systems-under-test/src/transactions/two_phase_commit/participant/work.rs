//! Execution of steps under locks, before the vote.

use std::collections::BTreeSet;
use std::time::Duration;

use shakedown_workloads::txn::{Found, Step};

use super::super::Isolation;
use super::super::defects::Bug;
use super::super::locks::{self, Mode};
use super::super::message::{Age, Body, Ending, NodeId, Refusal, Timestamp, TransactionId, fits};
use super::super::output::{Context, TransactionEvent};
use super::{ABANDONED, Admission, Open, Participant, Stage};

impl Participant {
    /// Returns true if a message about the transaction comes too late: it has ended here, or its coordinator has
    /// reported its end or restarted since.
    pub(super) fn is_over(&self, id: TransactionId) -> bool {
        let newest = self.horizons.of(id.coordinator);
        self.ended.contains_key(&id) || (id.epoch, id.number) < (newest.epoch, newest.number)
    }

    pub(super) fn execute(
        &mut self,
        id: TransactionId,
        round: u8,
        (age, snapshot, steps, last): (Age, Timestamp, Vec<Step>, Option<BTreeSet<NodeId>>),
        context: &mut Context,
    ) {
        let mut until = context.now + ABANDONED;
        if self.is_over(id) {
            context.tell(TransactionEvent::CameLate);
            if self.bug != Some(Bug::LatePrepareLocks) || self.open.contains_key(&id) {
                return self.answer(id, round, Err(Refusal::Unknown), context);
            }
            // Planted defect: no message will ever end this transaction again.
            context.tell(TransactionEvent::DefectBit);
            context.tell(TransactionEvent::BeganAgain(id));
            until = Duration::MAX;
        }
        match self.open.get_mut(&id) {
            None if round == 0 => {
                let (found, writes) = (Vec::new(), Vec::new());
                let stage = Stage::Working(until);
                self.open.insert(id, Open { age, snapshot, round, steps, found, writes, last, stage });
            }
            None => {
                self.ended.insert(id, Ending::Aborted);
                return self.answer(id, round, Err(Refusal::Unknown), context);
            }
            Some(open) if round == open.round.wrapping_add(1) && open.is_idle() && open.doubt().is_none() => {
                (open.round, open.steps, open.last, open.stage) = (round, steps, last, Stage::Working(until));
                open.found.clear();
            }
            // A duplicate request: repeat the answer, if there is one.
            Some(open) if round == open.round && open.is_idle() => {
                let found = Ok(open.found.clone());
                self.answer(id, round, found, context);
                return self.vote_again(id, context);
            }
            // The shard voted before it restarted, so the steps of this request are already done.
            Some(open) if open.doubt().is_some() => return self.vote_again(id, context),
            Some(_) => return,
        }
        self.ready.push_back(id);
    }

    /// Sends the results of a round to the coordinator.
    #[track_caller]
    fn answer(&self, id: TransactionId, round: u8, found: Result<Vec<Found>, Refusal>, context: &mut Context) {
        // The coordinator's oldest transaction that is still open here determines which epochs are settled.
        let oldest = self.open.range(TransactionId { epoch: 0, number: 0, ..id }..).next().map(|(open, _)| open);
        let oldest = oldest.filter(|open| open.coordinator == id.coordinator);
        let settled = oldest.map_or(id.epoch, |open| open.epoch.min(id.epoch));
        context.send(id.coordinator, id, Body::Executed { epoch: self.epoch, round, found, settled });
    }

    /// Continues all transactions that may have been granted a lock.
    pub(super) fn go_on(&mut self, context: &mut Context) {
        while let Some(id) = self.ready.pop_front() {
            self.work(id, context);
        }
    }

    pub(super) fn work(&mut self, id: TransactionId, context: &mut Context) {
        loop {
            let Some(open) = self.open.get(&id).filter(|open| open.doubt().is_none()) else { return };
            let Some(step) = open.steps.get(open.found.len()).copied() else { return };
            let mut admission = self.admit(id, step);
            let Some(open) = self.open.get_mut(&id) else { return };
            if let Admission::Granted(found) = &admission
                && !fits(open.found.iter().chain([found]))
            {
                admission = Admission::Refused(Refusal::TooLarge);
            }
            match admission {
                Admission::Waits => return,
                Admission::Granted(found) => {
                    open.found.push(found);
                    open.writes.extend((!step.is_read()).then_some(step));
                }
                Admission::Refused(refusal) => {
                    let round = open.round;
                    if refusal == Refusal::Conflict {
                        context.tell(TransactionEvent::Victim);
                    }
                    self.close(id, Ending::Aborted);
                    return self.answer(id, round, Err(refusal), context);
                }
            }
            if open.is_idle() {
                let (round, found, last) = (open.round, Ok(open.found.clone()), open.last.clone());
                self.answer(id, round, found, context);
                if let Some(participants) = last {
                    self.vote(id, participants, context);
                }
                return;
            }
        }
    }

    /// Takes the lock that a step needs, and returns the value it reads.
    pub(super) fn admit(&mut self, id: TransactionId, step: Step) -> Admission {
        let Some(open) = self.open.get(&id) else { return Admission::Refused(Refusal::Unknown) };
        let key = step.key();
        let mode = match (self.settings.isolation, step.is_read()) {
            (_, false) => Some(Mode::Exclusive),
            (Isolation::Locks, true) => Some(Mode::Shared),
            (Isolation::UnlockedReads | Isolation::Snapshots, true) => None,
        };
        match mode.map(|mode| self.locks.request((open.age, id), key, mode)) {
            Some(locks::LockAnswer::Dies) => return Admission::Refused(Refusal::Conflict),
            Some(locks::LockAnswer::Waits) => return Admission::Waits,
            Some(locks::LockAnswer::Granted) | None => {}
        }
        let Some(open) = self.open.get(&id) else { return Admission::Refused(Refusal::Unknown) };
        let is_snapshot = self.settings.isolation == Isolation::Snapshots;
        if !step.is_read() {
            // Of two concurrent writers of a key, the first to commit wins (Berenson et al. 1995).
            let is_overtaken = is_snapshot && self.store.changed_at(key) > open.snapshot;
            return if is_overtaken {
                Admission::Refused(Refusal::Overtaken)
            } else {
                Admission::Granted(Found::Nothing)
            };
        }
        let committed = match is_snapshot {
            false => Some(self.store.newest(key)),
            // A prepared transaction may turn out to have committed before the snapshot.
            true if self.may_have_changed(key, open.snapshot) => return Admission::Waits,
            true => self.store.at(key, open.snapshot),
        };
        let Some(mut value) = committed else { return Admission::Refused(Refusal::Overtaken) };
        for own in open.writes.iter().filter(|write| write.key() == key) {
            own.apply(&mut value);
        }
        Admission::Granted(value)
    }

    pub(super) fn may_have_changed(&self, key: u32, snapshot: Timestamp) -> bool {
        let changes = |open: &Open| open.writes.iter().any(|write| write.key() == key);
        let is_prepared = |open: &Open| open.doubt().is_some_and(|doubt| doubt.at <= snapshot);
        self.open.values().any(|open| is_prepared(open) && changes(open))
    }

    /// Ends a transaction, releases its locks and wakes the transactions that waited for it.
    pub(super) fn close(&mut self, id: TransactionId, ending: Ending) {
        self.open.remove(&id);
        self.ended.insert(id, ending);
        self.ready.extend(self.locks.release(id));
        if self.settings.isolation == Isolation::Snapshots {
            let waits = |open: &Open| !open.is_idle() && open.doubt().is_none();
            self.ready.extend(self.open.iter().filter(|(_, open)| waits(open)).map(|(id, _)| *id));
        }
    }
}
