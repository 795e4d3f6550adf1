//! Passes the steps of a process to the proof of its protocol, and checks the lemma that all protocols share: a node's
//! disk must yield whatever its messages have promised.
//!
//! That lemma has two parts. An output leaves only after the sync of the record that it relies on, and the next process
//! finds all synced records.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::disk_model::{Change, DiskModel};
use crate::runtime::context::{Effect, Host};
use crate::runtime::process::NodeId;
use crate::runtime::proof::{Judged, Lemma, PERSISTENT_STATE, Position, Promise, Proof, Step, require};
use crate::runtime::protocol::{Found, Protocol};
use crate::runtime::storage::Storage;
use crate::system::{Address, FaultName};

/// The history variables that all processes of a run share.
struct Ledger<P: Protocol> {
    proof: Option<P::Proof>,
    /// The disks of the nodes that are down.
    disks: BTreeMap<NodeId, DiskModel<P::Storage>>,
    reported: Vec<&'static Lemma>,
}

impl<P: Protocol> Ledger<P> {
    /// Reports the first wrong step, and the first violation of each theorem.
    fn report(&mut self, step: Step) {
        for broken in step.broken {
            let is_news = if broken.lemma.is_theorem {
                self.reported.iter().all(|known| known.name() != broken.lemma.name())
            } else {
                // The lemmas assume one process for each node.
                !step.host.terms.faults.contains(&FaultName::Twin) && self.reported.iter().all(|known| known.is_theorem)
            };
            if is_news {
                self.reported.push(broken.lemma);
                broken.report();
            }
        }
    }

    fn judge_recovery(&mut self, found: &Found<P>, step: &mut Step) {
        let Some(disk) = self.disks.remove(&step.host.me) else { return };

        // What a node may do after it has lost everything depends on its protocol.
        let is_lost = P::Storage::is_blank(found) && (step.host.has_new_disk || step.host.damages() > 0);
        require!(
            step,
            PERSISTENT_STATE,
            is_lost || step.host.may_lose_synced_records() || disk.may_yield(found),
            "restarted with other records than it had synced"
        );
    }
}

pub(crate) struct Judge<P: Protocol> {
    ledger: Arc<Mutex<Ledger<P>>>,
    judged: Option<Judged<P>>,
    me: NodeId,
    disk: DiskModel<P::Storage>,
    synced: Position,
}

impl<P: Protocol> Judge<P> {
    pub(crate) fn start(config: &P::Config, found: &Found<P>, host: &Host, now: Duration) -> Judge<P> {
        let shared = host.terms.judges.get_or_insert_with(|| {
            Mutex::new(Ledger::<P> { proof: P::Proof::new(config, host), disks: BTreeMap::new(), reported: Vec::new() })
        });

        let mut ledger = lock(&shared);
        let mut step = Step::new(host, now, 0);
        let judged = ledger.proof.as_mut().map(|proof| Judged::start(proof, found, &mut step));
        ledger.judge_recovery(found, &mut step);
        ledger.report(step);

        Judge { ledger: Arc::clone(&shared), judged, me: host.me, disk: DiskModel::new(found.clone()), synced: 0 }
    }

    pub(crate) fn receive(&mut self, node: &P, from: &Address, packet: &P::Packet, host: &Host, now: Duration) {
        self.prove(host, now, |proof, judged, step| proof.receive(&mut judged.process, node, from, packet, step));
    }

    pub(crate) fn judge(&mut self, node: &P, effects: &mut [Effect<P>], host: &Host, now: Duration) {
        self.prove(host, now, |proof, judged, step| judged.judge(proof, node, effects, step));
    }

    pub(crate) fn emit(&mut self, node: &P, output: &P::Output, host: &Host, now: Duration) {
        self.prove(host, now, |proof, judged, step| proof.emit(&mut judged.process, node, output, step));
    }

    pub(crate) fn judge_duties(&mut self, node: &P, host: &Host, now: Duration) {
        self.prove(host, now, |proof, judged, step| proof.judge_duties(&mut judged.process, node, step));
    }

    fn prove(&mut self, host: &Host, now: Duration, check: impl FnOnce(&mut P::Proof, &mut Judged<P>, &mut Step)) {
        let Some(judged) = &mut self.judged else { return };
        let mut ledger = lock(&self.ledger);
        let Some(proof) = &mut ledger.proof else { return };

        let mut step = Step::new(host, now, self.synced);
        check(proof, judged, &mut step);
        if !step.broken.is_empty() {
            ledger.report(step);
        }
    }

    /// Judges an output that has just left the node.
    pub(crate) fn sent(&mut self, Promise { position, what }: Promise, host: &Host, now: Duration) {
        if position > self.synced {
            let mut step = Step::new(host, now, self.synced);
            step.breaks(&PERSISTENT_STATE, format_args!("sent a message that relies on {what} before the sync"));
            lock(&self.ledger).report(step);
        }
    }

    pub(crate) fn begin_change(&mut self, change: Change<P::Storage>) {
        self.disk.begin(change);
    }

    /// Must follow each successful write or sync.
    pub(crate) fn follow(&mut self, storage: &mut P::Storage) {
        self.disk.complete(storage.journal().written());
        self.synced += self.disk.sync(storage.journal().durable());
    }
}

/// Leaves the disk to the next process.
impl<P: Protocol> Drop for Judge<P> {
    fn drop(&mut self) {
        let disk = std::mem::replace(&mut self.disk, DiskModel::new(Default::default()));
        lock(&self.ledger).disks.insert(self.me, disk);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
