//! Repeats what other replicas lack. Each replica reports its progress regularly, and one that has made none since its last
//! report gets votes, batches, the beginning of a view, or the state.

use std::time::Duration;

use crate::runtime::decide;
use crate::runtime::process::NodeId;

use super::message::{Message, Status};
use super::{Output, Replica, Service};

/// The time between two reports.
pub(crate) const STATUS: Duration = Duration::from_millis(50);

/// The time after which a client has given up waiting. Its request is forgotten.
const FORGOTTEN: Duration = Duration::from_secs(1);

impl<S: Service> Replica<S> {
    /// Reports the replica's progress, and reminds the primary of requests.
    pub(super) fn report(&mut self, now: Duration, out: &mut Vec<Output<S::Request>>) {
        let (stable, executed) = (self.stable.checkpoint.sequence, self.executed);
        let status = Status { view: self.view, is_active: self.is_active, stable, executed };
        out.push(Output::Broadcast(decide::send(Message::Status(status))));
        self.waiting.retain(|waiting| now < waiting.arrived + FORGOTTEN);
        if self.is_active && !self.leads() {
            let primary = self.size.primary(self.view);
            let is_late = |waiting: &&super::Waiting<S::Request>| {
                waiting.proposed != Some(self.view) && waiting.since + STATUS <= now
            };
            let late = self.waiting.iter().filter(is_late);
            out.extend(
                late.map(|waiting| Output::Send(primary, decide::send(Message::Relay(waiting.request.clone())))),
            );
        }
    }

    /// Sends a replica what it lacks, if it has made no progress since its last report.
    pub(super) fn answer_status(&mut self, from: NodeId, status: Status, out: &mut Vec<Output<S::Request>>) {
        if self.reports.insert(from, status) != Some(status) {
            return;
        }
        let mut send = |message| out.push(Output::Send(from, decide::send(message)));
        if (status.view, status.is_active) < (self.view, self.is_active) || !status.is_active && !self.is_active {
            match (&self.new_view, self.changes.get(&self.me)) {
                (Some(new_view), _) if self.is_active => send(Message::NewView(new_view.clone())),
                (_, Some(change)) if !self.is_active => send(Message::ViewChange(change.clone())),
                _ => {}
            }
        }
        let stable = self.stable.checkpoint.sequence;
        if status.executed < stable
            && let Some(state) = self.states.get(&stable)
        {
            return send(Message::State(self.stable.clone(), state.clone()));
        }
        if status.stable < stable {
            send(Message::Checkpoint(self.stable.checkpoint));
        }
        let own = self.checkpoints.range(status.stable + 1..).filter_map(|(_, reached)| reached.get(&self.me));
        own.for_each(|checkpoint| send(Message::Checkpoint(*checkpoint)));
        for slot in self.slots.range(status.executed + 1..).map(|(_, slot)| slot) {
            if let Some(certificate) = &slot.committed {
                send(Message::Committed(certificate.clone()));
                continue;
            }
            let Some((proposal, vote)) = &slot.accepted else { continue };
            if !self.is_active || vote.view != self.view {
                continue;
            }
            let leads = self.size.primary(self.view) == self.me;
            send(if leads { Message::PrePrepare(proposal.clone()) } else { Message::Prepare(*vote) });
            if slot.prepared.as_ref().is_some_and(|known| known.proposal.view == self.view) {
                send(Message::Commit(*vote));
            }
        }
    }
}
