//! Strict two-phase locking (Bernstein, Hadzilacos & Goodman 1987, §3), and snapshots (Berenson et al. 1995).

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use shakedown_workloads::txn::Step;
use smallvec::SmallVec;

use super::Judge;
use super::lemmas::{BINDING_VOTES, EPOCHS, LOCKS, SNAPSHOTS};
use super::written::Written;
use crate::runtime::proof::{DUTIES, PERSISTENT_STATE, Promise, require};
use crate::transactions::two_phase_commit::Isolation;
use crate::transactions::two_phase_commit::locks::Mode;
use crate::transactions::two_phase_commit::message::{Body, Timestamp, TransactionId};
use crate::transactions::two_phase_commit::output::Prepared;

/// In place of the number of rounds, for a transaction of an earlier process.
const RECOVERED: u8 = u8::MAX;

type Steps = SmallVec<[Step; 4]>;

/// The steps that a shard was asked for, and those that it has executed.
#[derive(Clone, Default)]
pub struct Executions {
    /// By transaction and round, with the snapshot.
    requested: FxHashMap<(TransactionId, u8), (Steps, Timestamp)>,
    open: BTreeMap<TransactionId, Work>,
    /// With true for a transaction that has only read.
    closed: FxHashMap<TransactionId, bool>,
    /// The latest snapshot that this process or an earlier one may have served.
    served: Timestamp,
}

#[derive(Clone, Default)]
struct Work {
    rounds: u8,
    locks: SmallVec<[(u32, Mode); 4]>,
    writes: Steps,
}

impl Executions {
    pub fn after(written: &Written) -> Executions {
        let work_of =
            |it: &Prepared| Work { rounds: RECOVERED, locks: it.locks[..].into(), writes: it.writes[..].into() };
        let open = written.prepared.iter().map(|(id, (prepared, _))| (*id, work_of(prepared))).collect();
        Executions { open, served: written.clock.0, ..Executions::default() }
    }

    pub fn has_only_read(&self, id: TransactionId) -> bool {
        self.open.get(&id).is_some_and(|work| work.writes.is_empty()) || self.closed.get(&id) == Some(&true)
    }

    pub fn is_recovered(&self, id: TransactionId) -> bool {
        self.open.get(&id).is_some_and(|work| work.rounds == RECOVERED)
    }
}

impl Judge<'_, '_> {
    pub fn receive_work(&mut self, id: TransactionId, body: &Body) {
        self.process.is_judged = false;
        if let Body::Execute { epoch, round, steps, snapshot, .. } = body
            && *epoch == self.server.participant.epoch
        {
            self.process.executions.requested.insert((id, *round), (steps[..].into(), *snapshot));
        }
    }

    /// Judges the results of a round.
    pub fn judge_execution(&mut self, id: TransactionId, round: u8, promise: &mut Promise) {
        let isolation = self.cluster.settings.isolation;
        let Executions { requested, open, closed, .. } = &mut self.process.executions;
        let shard = &self.server.participant;
        let is_reopened = closed.contains_key(&id) || shard.ended.contains_key(&id) && shard.open.contains_key(&id);
        require!(self.step, LOCKS, !is_reopened, "executed steps of {id}, which had ended there");

        let work = open.entry(id).or_default();
        let (steps, snapshot) = match requested.remove(&(id, round)) {
            _ if round < work.rounds => return,
            Some(request) if round == work.rounds => request,
            _ => return self.step.breaks(&EPOCHS, format_args!("continued {id} without its earlier steps or locks")),
        };

        work.rounds += 1;
        for step in &steps {
            if !step.is_read() {
                work.locks.push((step.key(), Mode::Exclusive));
                work.writes.push(*step);
            } else if isolation == Isolation::Locks {
                work.locks.push((step.key(), Mode::Shared));
            }
        }
        if isolation == Isolation::Snapshots {
            steps.iter().for_each(|step| self.judge_snapshot(id, *step, snapshot, promise));
        }
    }

    fn judge_snapshot(&mut self, id: TransactionId, step: Step, snapshot: Timestamp, promise: &mut Promise) {
        let key = step.key();
        let executions = &mut self.process.executions;
        if !step.is_read() {
            let is_first = self.process.written.changed.get(&key) <= Some(&snapshot);
            return require!(
                self.step,
                SNAPSHOTS,
                is_first,
                "let {id} write key {key}, which changed after its snapshot"
            );
        }

        for (other, (prepared, _)) in &self.process.written.prepared {
            require!(
                self.step,
                SNAPSHOTS,
                prepared.at > snapshot || prepared.writes.iter().all(|write| write.key() != key),
                "let {id} read key {key}, although {other} may commit a write of it into that snapshot"
            );
        }

        let (bound, position) = self.process.written.clock;
        require!(self.step, PERSISTENT_STATE, bound >= snapshot, "served a snapshot beyond its recorded clock");
        promise.relies_on(position, "the bound of its clock");
        executions.served = executions.served.max(snapshot);
    }

    pub fn judge_preparation(&mut self, Prepared { id, locks, writes, at, .. }: &Prepared) {
        self.judge_writes(*id, writes, *at);
        for (key, mode) in self.process.executions.open.get(id).into_iter().flat_map(|work| &work.locks) {
            let is_recorded = locks.iter().any(|(locked, held)| locked == key && held >= mode);
            require!(self.step, LOCKS, is_recorded, "prepared {id} without a record of its lock of key {key}");
        }
    }

    /// Judges the writes in a record, and the earliest timestamp of their commit.
    pub fn judge_writes(&mut self, id: TransactionId, writes: &[Step], at: Timestamp) {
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

    /// Compares the shard's transactions and locks with its outputs so far.
    pub fn judge_shard(&mut self) {
        let shard = &self.server.participant;
        let Executions { open, closed, .. } = &mut self.process.executions;
        let prepared = &self.process.written.prepared;

        open.retain(|id, work| {
            let state = shard.open.get(id);
            match (prepared.contains_key(id), state.is_some_and(|state| state.is_prepared())) {
                (true, false) => self
                    .step
                    .breaks(&BINDING_VOTES, format_args!("dropped the prepared {id} without a record of its end")),
                (false, true) => self.step.breaks(&PERSISTENT_STATE, format_args!("prepared {id} without a record")),
                _ => {}
            }

            for (key, needed) in &work.locks {
                let holders = shard.locks.keys.get(key).map_or(&[][..], |lock| &lock.holders);
                if state.is_none() {
                    let is_freed = holders.iter().all(|((_, holder), _)| holder != id);
                    require!(self.step, DUTIES, is_freed, "ended {id}, but kept its lock of key {key}");
                    continue;
                }

                let is_held = holders.iter().any(|((_, holder), mode)| holder == id && mode >= needed);
                require!(
                    self.step,
                    LOCKS,
                    is_held,
                    "does not hold the lock of key {key} for {id}, which has not ended"
                );
                require!(
                    self.step,
                    LOCKS,
                    *needed == Mode::Shared || holders.len() <= 1,
                    "granted the lock of key {key} to another transaction, although {id} writes that key"
                );
            }

            if state.is_none() {
                closed.insert(*id, work.writes.is_empty());
            }
            state.is_some()
        });
    }
}
