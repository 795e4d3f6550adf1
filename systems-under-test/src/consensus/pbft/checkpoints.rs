//! Checkpoints: a quorum proves the state after some sequence number, and replicas forget everything before it (§4.3).

use crate::runtime::decide;
use crate::runtime::process::NodeId;
use crate::runtime::tuning::{Switch, Tuning};

use super::message::{Checkpoint, Message, Sequence, Stable};
use super::{Output, PbftEvent, Replica, Service, digest};

/// The number of batches between two checkpoints.
pub(crate) const INTERVAL: Sequence = 16;
/// The number of batches after a stable checkpoint that can be in progress.
pub(crate) const WINDOW: Sequence = 2 * INTERVAL;
/// The interval with wide windows. View changes need checkpoints, so they cannot be turned off like snapshots.
pub(crate) const COMPARED_INTERVAL: Sequence = 128;

pub(super) fn interval(tuning: Tuning) -> Sequence {
    if tuning.has(Switch::WideWindows) { COMPARED_INTERVAL } else { tuning.checkpoint_interval(INTERVAL) }
}

pub(super) fn window(tuning: Tuning) -> Sequence {
    tuning.window(WINDOW as usize) as Sequence
}

impl<S: Service> Replica<S> {
    /// The sequence number after which batches can be in progress: the last stable checkpoint, or a later one with which
    /// the current view began.
    pub(super) fn low(&self) -> Sequence {
        self.stable.checkpoint.sequence.max(self.base())
    }

    /// The checkpoint with which the current view began.
    pub(crate) fn base(&self) -> Sequence {
        self.new_view.as_ref().map_or(0, |new_view| new_view.base())
    }

    /// The last sequence number that can be in progress. The current view can begin with proposals after the window,
    /// because they may have been committed when a later checkpoint was known. Their numbers must not be used for other
    /// requests.
    fn high(&self) -> Sequence {
        let of_view = self.new_view.as_ref().map_or(0, |new_view| new_view.end());
        (self.low() + window(self.tuning)).max(of_view)
    }

    pub(super) fn is_in_window(&self, sequence: Sequence) -> bool {
        (self.stable.checkpoint.sequence + 1..=self.high()).contains(&sequence)
    }

    /// Keeps the state after the last batch, and tells the others.
    pub(super) fn reach_checkpoint(&mut self, out: &mut Vec<Output<S::Request>>) {
        let state = self.service.state();
        let checkpoint = Checkpoint { sequence: self.executed, digest: digest(&state) };
        self.states.insert(self.executed, state);
        out.push(Output::Broadcast(decide::send(Message::Checkpoint(checkpoint))));
        self.count_checkpoint(self.me, checkpoint, out);
    }

    /// Counts the nodes that have reached a checkpoint with the same state as this one.
    pub(super) fn count_checkpoint(&mut self, from: NodeId, checkpoint: Checkpoint, out: &mut Vec<Output<S::Request>>) {
        let Checkpoint { sequence, .. } = checkpoint;
        if !self.is_in_window(sequence) {
            return;
        }
        let reached = self.checkpoints.entry(sequence).or_default();
        reached.insert(from, checkpoint);
        let Some(own) = reached.get(&self.me).copied() else { return };
        let signers = reached.iter().filter(|(_, other)| **other == own).map(|(node, _)| *node).collect();
        let stable = Stable { checkpoint: own, signers };
        if stable.signers.len() >= self.quorum()
            && let Some(state) = self.states.remove(&sequence)
        {
            self.cut(stable, state);
            out.extend([Output::Compact, Output::Tell(PbftEvent::Stable(sequence))]);
        }
    }

    /// Forgets everything up to a stable checkpoint.
    pub(super) fn cut(&mut self, stable: Stable, state: Vec<u8>) {
        let sequence = stable.checkpoint.sequence;
        self.slots = self.slots.split_off(&(sequence + 1));
        self.checkpoints = self.checkpoints.split_off(&(sequence + 1));
        self.states = self.states.split_off(&(sequence + 1));
        self.states.insert(sequence, state);
        self.stable = stable;
    }

    /// Replaces the state by that of a stable checkpoint, if it is newer.
    pub(super) fn install(&mut self, stable: Stable, state: Vec<u8>, out: &mut Vec<Output<S::Request>>) {
        let Checkpoint { sequence, digest: expected } = stable.checkpoint;
        if sequence <= self.executed || stable.signers.len() < self.quorum() || digest(&state) != expected {
            return;
        }
        self.service.restore(&state);
        self.executed = sequence;
        // The state may include the requests that this replica waits for.
        self.waiting.clear();
        self.cut(stable, state);
        out.extend([Output::Compact, Output::Tell(PbftEvent::Restored(sequence))]);
        self.execute(out);
    }
}
