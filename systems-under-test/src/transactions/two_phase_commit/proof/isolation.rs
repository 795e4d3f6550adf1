//! Strict two-phase locking (Bernstein, Hadzilacos & Goodman 1987, §3), and snapshots (Berenson et al. 1995).

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use shakedown_workloads::txn::Step;
use smallvec::SmallVec;

use super::Judge;
use super::lemmas::{BINDING_VOTES, EPOCHS, LOCKS, SNAPSHOTS};
use super::written::{Recorded, Written};
use crate::runtime::proof::{self, DUTIES, PERSISTENT_STATE, Promise, require};
use crate::transactions::two_phase_commit::Isolation;
use crate::transactions::two_phase_commit::locks::{Locks, Mode, Owner};
use crate::transactions::two_phase_commit::message::{Body, Timestamp, TransactionId};
use crate::transactions::two_phase_commit::output::Prepared;

/// In place of the number of rounds, for a transaction of an earlier process.
const RECOVERED: u8 = u8::MAX;

type Steps = SmallVec<Step, 4>;

/// The steps that a shard was asked for, and those that it has executed.
#[derive(Clone, Default)]
pub(crate) struct Executions {
    /// By transaction and round.
    requested: FxHashMap<(TransactionId, u8), Requested>,
    open: BTreeMap<TransactionId, Work>,
    /// With true for a transaction that has only read.
    closed: FxHashMap<TransactionId, bool>,
    /// The latest snapshot that this process or an earlier one may have served.
    served: Timestamp,
}

#[derive(Clone)]
struct Requested {
    steps: Steps,
    snapshot: Timestamp,
}

/// What an open transaction has executed at the shard.
#[derive(Clone, Default)]
struct Work {
    rounds: u8,
    locks: SmallVec<(u32, Mode), 4>,
    writes: Steps,
}

impl Work {
    /// The work of a transaction that an earlier process has prepared.
    fn recovered(prepared: &Prepared) -> Work {
        Work { rounds: RECOVERED, locks: prepared.locks[..].into(), writes: prepared.writes[..].into() }
    }

    /// Adds the writes of a round of steps, and the locks that the steps need. A read from a snapshot needs no lock.
    fn add_round(&mut self, steps: &[Step], isolation: Isolation) {
        self.rounds += 1;
        for step in steps {
            if !step.is_read() {
                self.locks.push((step.key(), Mode::Exclusive));
                self.writes.push(*step);
            } else if isolation == Isolation::Locks {
                self.locks.push((step.key(), Mode::Shared));
            }
        }
    }
}

impl Executions {
    /// The executions with which a process starts: only prepared transactions survive a restart.
    pub(crate) fn after(written: &Written) -> Executions {
        let open = written.prepared.iter().map(|(id, prepared)| (*id, Work::recovered(&prepared.value))).collect();
        Executions { open, served: written.clock.value, ..Executions::default() }
    }

    /// True if the transaction, open or closed, has executed steps at this shard, and none of them is a write.
    pub(crate) fn has_only_read(&self, id: TransactionId) -> bool {
        self.open.get(&id).is_some_and(|work| work.writes.is_empty()) || self.closed.get(&id) == Some(&true)
    }

    /// Notes that the shard has reported the end of a transaction, even of one whose steps have not arrived.
    pub(crate) fn close(&mut self, id: TransactionId) {
        self.closed.entry(id).or_default();
    }

    /// True if the transaction is open, and was prepared before the last restart.
    pub(crate) fn is_recovered(&self, id: TransactionId) -> bool {
        self.open.get(&id).is_some_and(|work| work.rounds == RECOVERED)
    }
}

impl Judge<'_, '_> {
    /// Notes a request to execute steps, or to release a transaction.
    pub(crate) fn receive_work(&mut self, id: TransactionId, body: &Body) {
        // The request can change the locks without any output, so `end_batch` must judge the state again.
        self.process.is_state_judged = false;

        // A shard ignores steps that are meant for another of its epochs.
        if let Body::Execute { epoch, round, steps, snapshot, .. } = body
            && *epoch == self.server.participant.epoch
        {
            let requested = Requested { steps: steps[..].into(), snapshot: *snapshot };
            self.process.executions.requested.insert((id, *round), requested);
        }
    }

    /// Judges the results that a shard sends for a round, which is one request's steps. A transaction's rounds are
    /// numbered from 0, and one process must execute all of them in order.
    pub(crate) fn judge_execution(&mut self, id: TransactionId, round: u8, promise: &mut Promise) {
        require!(self.step, LOCKS, !self.is_reopened(id), "executed steps of {id}, which had ended there");

        let executions = &mut self.process.executions;
        let work = executions.open.entry(id).or_default();
        let requested = executions.requested.remove(&(id, round));

        // A repeated request gets its results again, which were judged the first time.
        if round < work.rounds {
            return;
        }
        let Requested { steps, snapshot } = match requested {
            Some(requested) if round == work.rounds => requested,
            _ => {
                self.step.breaks(&EPOCHS, format_args!("continued {id} without its earlier steps or locks"));
                return;
            }
        };

        let isolation = self.cluster.settings.isolation;
        work.add_round(&steps, isolation);
        if isolation == Isolation::Snapshots {
            for step in &steps {
                if step.is_read() {
                    self.judge_snapshot_read(id, step.key(), snapshot, promise);
                } else {
                    self.judge_snapshot_write(id, step.key(), snapshot);
                }
            }
        }
    }

    /// True if the shard works on a transaction that has already ended here: the proof has seen it end, or the shard
    /// itself lists it as both ended and open.
    fn is_reopened(&self, id: TransactionId) -> bool {
        let shard = &self.server.participant;
        let is_ended_and_open = shard.ended.contains_key(&id) && shard.open.contains_key(&id);
        is_ended_and_open || self.process.executions.closed.contains_key(&id)
    }

    /// Nothing may commit into a snapshot that was read.
    fn judge_snapshot_read(&mut self, id: TransactionId, key: u32, snapshot: Timestamp, promise: &mut Promise) {
        for (other, Recorded { value: prepared, .. }) in &self.process.written.prepared {
            let may_change_snapshot = prepared.at <= snapshot && prepared.writes.iter().any(|write| write.key() == key);
            require!(
                self.step,
                SNAPSHOTS,
                !may_change_snapshot,
                "let {id} read key {key}, although {other} may commit a write of it into that snapshot"
            );
        }

        // A restarted shard knows only the recorded bound of its clock, and may commit at any timestamp above it. So
        // that bound must durably cover the snapshot.
        let bound = self.process.written.clock;
        require!(self.step, PERSISTENT_STATE, bound.value >= snapshot, "served a snapshot beyond its recorded clock");
        promise.relies_on(bound.position, "the bound of its clock");

        let executions = &mut self.process.executions;
        executions.served = executions.served.max(snapshot);
    }

    /// The first committer of a key wins.
    fn judge_snapshot_write(&mut self, id: TransactionId, key: u32, snapshot: Timestamp) {
        let has_changed = self.process.written.changed.get(&key).is_some_and(|at| *at > snapshot);
        require!(self.step, SNAPSHOTS, !has_changed, "let {id} write key {key}, which changed after its snapshot");
    }

    /// The record of a yes must have the transaction's writes, and the locks that a restart must restore.
    pub(crate) fn judge_preparation(&mut self, Prepared { id, locks, writes, at, .. }: &Prepared) {
        self.judge_writes(*id, writes, *at);

        let Some(work) = self.process.executions.open.get(id) else { return };
        for (key, needed) in &work.locks {
            let is_recorded = locks.iter().any(|(locked, mode)| locked == key && mode >= needed);
            require!(self.step, LOCKS, is_recorded, "prepared {id} without a record of its lock of key {key}");
        }
    }

    /// A record must have exactly the writes that the transaction has executed. `at`, their earliest commit timestamp,
    /// must be later than every snapshot that the shard may have served.
    pub(crate) fn judge_writes(&mut self, id: TransactionId, writes: &[Step], at: Timestamp) {
        let executions = &self.process.executions;
        require!(
            self.step,
            BINDING_VOTES,
            executions.open.get(&id).is_some_and(|work| work.writes[..] == *writes),
            "recorded other steps of {id} than this process has executed and still holds"
        );
        require!(
            self.step,
            SNAPSHOTS,
            at > executions.served,
            "gave {id} a timestamp within a snapshot that it may have served"
        );
    }

    /// Compares the shard's transactions and locks with its records and outputs so far. Moves the transactions that the
    /// shard has ended from `open` to `closed`.
    pub(crate) fn judge_shard(&mut self) {
        let shard = &self.server.participant;
        let Executions { open, closed, .. } = &mut self.process.executions;
        let recorded = &self.process.written.prepared;

        open.retain(|&id, work| {
            let state = shard.open.get(&id);
            let is_prepared = state.is_some_and(|state| state.is_prepared());
            judge_prepared_state(id, is_prepared, recorded.contains_key(&id), self.step);

            let is_open = state.is_some();
            if is_open {
                judge_held_locks(id, work, &shard.locks, self.step);
            } else {
                judge_freed_locks(id, work, &shard.locks, self.step);
                let has_only_read = work.writes.is_empty();
                closed.insert(id, has_only_read);
            }
            is_open
        });
    }
}

/// A transaction must be prepared in the shard's memory exactly if its records say so.
fn judge_prepared_state(id: TransactionId, is_prepared: bool, is_recorded: bool, step: &mut proof::Step) {
    if is_recorded {
        require!(step, BINDING_VOTES, is_prepared, "dropped the prepared {id} without a record of its end");
    } else {
        require!(step, PERSISTENT_STATE, !is_prepared, "prepared {id} without a record");
    }
}

/// An open transaction must hold the lock for each of its steps, and must not share the lock of a key that it writes.
fn judge_held_locks(id: TransactionId, work: &Work, locks: &Locks, step: &mut proof::Step) {
    for &(key, needed) in &work.locks {
        let holders = holders_of(locks, key);

        let is_held = holders.iter().any(|&((_, holder), mode)| holder == id && mode >= needed);
        require!(step, LOCKS, is_held, "does not hold the lock of key {key} for {id}, which has not ended");

        if needed == Mode::Exclusive {
            require!(
                step,
                LOCKS,
                holders.len() <= 1,
                "granted the lock of key {key} to another transaction, although {id} writes that key"
            );
        }
    }
}

fn judge_freed_locks(id: TransactionId, work: &Work, locks: &Locks, step: &mut proof::Step) {
    for &(key, _) in &work.locks {
        let is_held = holders_of(locks, key).iter().any(|&((_, holder), _)| holder == id);
        require!(step, DUTIES, !is_held, "ended {id}, but kept its lock of key {key}");
    }
}

fn holders_of(locks: &Locks, key: u32) -> &[(Owner, Mode)] {
    match locks.keys.get(&key) {
        Some(lock) => &lock.holders,
        None => &[],
    }
}
