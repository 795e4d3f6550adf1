//! Practical Byzantine Fault Tolerance as a pure state machine. Use [`Replica`] to replicate a deterministic
//! [`Service`] although some nodes may lie: 3f + 1 nodes tolerate f faulty ones.
//!
//! ```text
//!   client ──► primary ──pre-prepare──► backups ──prepare──► all ──commit──► all ──► execute, answer the client
//!
//!   this file      the state of a replica, the size of a quorum, and the dispatch of messages (§3)
//!   agreement      requests, proposals and two rounds of votes; execution in order (§4.1, §4.2)
//!   checkpoints    proofs of the state, with which replicas shorten their logs and restore others (§4.3)
//!   view_change    suspicion, and the next view, which repeats what may have been committed (§4.4, §4.5.2)
//!   resending      progress reports replace lost messages and bring back replicas that lag behind (§4.2, §4.6)
//!   message        messages and certificates
//!   output         the effects of a step; planted defects
//! ```
//!
//! Sections refer to Castro & Liskov, "Practical Byzantine Fault Tolerance" (OSDI 1999). The module uses no clock,
//! socket or disk: the driver passes the time in and carries out the [`Output`]s. The paper's replicas count as faulty
//! once they have crashed. These write their votes to disk before they send them, so that a crash does not count.

use std::collections::BTreeMap;
use std::time::Duration;

use litemap::LiteMap;
use serde::Serialize;

mod agreement;
pub(crate) mod checkpoints;
mod message;
mod output;
pub(crate) mod resending;
#[cfg(test)]
mod tests;
pub(crate) mod view_change;

pub(crate) use message::{Batch, Digest, Message, Stable, Status, digest};
pub(crate) use message::{Checkpoint, NewView, Sequence, ViewChange};
pub(crate) use message::{Proposal, View};
pub(crate) use output::PbftEvent;
pub(crate) use output::{Bug, Output, Record};

use crate::consensus::raft::Time;
use crate::runtime::process::NodeId;
use crate::runtime::tuning::Tuning;

use agreement::{Slot, Waiting};
use resending::STATUS;

/// The time after which a backup suspects the primary. It doubles with each view change until a request is executed.
pub(crate) const TIMEOUT: Duration = Duration::from_millis(200);

/// A deterministic service: replicas that execute the same batches have the same state.
pub(crate) trait Service {
    /// A request of a client.
    type Request: Clone + PartialEq + Serialize;

    /// True if a request has the signature of a client (§4.1).
    fn is_authentic(&self, request: &Self::Request) -> bool {
        _ = request;
        true
    }

    /// Executes the requests of a batch in order.
    fn execute(&mut self, view: View, batch: &Batch<Self::Request>);

    /// Serializes the state.
    fn state(&self) -> Vec<u8>;

    /// Replaces the state.
    fn restore(&mut self, state: &[u8]);
}

/// The size of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Size(pub NodeId);

impl Size {
    /// The largest number of faulty nodes that the cluster tolerates: f.
    pub(crate) fn faulty(self) -> usize {
        usize::from(self.0.saturating_sub(1) / 3)
    }

    /// The size of a quorum. Any two quorums have a correct node in common. With 3f + 1 nodes, it is 2f + 1.
    pub fn quorum(self) -> usize {
        (usize::from(self.0) + self.faulty()) / 2 + 1
    }

    /// The primary of a view.
    pub(crate) fn primary(self, view: View) -> NodeId {
        (view % u64::from(self.0)) as NodeId
    }
}

/// The parameters of a starting replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Start {
    /// The node.
    pub me: NodeId,
    /// The cluster.
    pub size: Size,
    /// A planted defect.
    pub bug: Option<Bug>,
}

/// A replica of a service.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Replica<S: Service> {
    me: NodeId,
    size: Size,
    bug: Option<Bug>,
    service: S,
    view: View,
    /// False after the replica has asked for a view, until that view begins.
    is_active: bool,
    /// The message with which the current or an earlier view began, for replicas that missed it.
    new_view: Option<NewView<S::Request>>,
    /// The latest view change of each node.
    changes: BTreeMap<NodeId, ViewChange<S::Request>>,
    /// The time at which a quorum asked for the view that has not begun.
    changing_since: Option<Duration>,
    /// The number of view changes since a request was last executed.
    changes_in_a_row: u32,
    /// The sequence numbers after the last stable checkpoint.
    slots: BTreeMap<Sequence, Slot<S::Request>>,
    executed: Sequence,
    /// The last sequence number that an earlier process of this node may have executed.
    executed_before: Sequence,
    stable: Stable,
    /// The states at the last stable checkpoint and at later ones.
    states: BTreeMap<Sequence, Vec<u8>>,
    /// The checkpoints that each node has reached since the last stable one.
    checkpoints: BTreeMap<Sequence, BTreeMap<NodeId, Checkpoint>>,
    /// Requests that are not executed yet, oldest first.
    waiting: Vec<Waiting<S::Request>>,
    /// The last status of each node.
    reports: LiteMap<NodeId, Status>,
    next_status: Duration,
    /// The time of the current step.
    now: Duration,
    pub(crate) tuning: Tuning,
}

impl<S: Service> Replica<S> {
    /// Starts a replica from the records on its disk.
    pub(crate) fn new(start: Start, service: S, records: Vec<Record<S::Request>>) -> Replica<S> {
        let Start { me, size, bug } = start;
        let mut replica = Replica {
            me,
            size,
            bug,
            service,
            view: 0,
            is_active: true,
            new_view: None,
            changes: BTreeMap::new(),
            changing_since: None,
            changes_in_a_row: 0,
            slots: BTreeMap::new(),
            executed: 0,
            executed_before: 0,
            stable: Stable::default(),
            states: BTreeMap::new(),
            checkpoints: BTreeMap::new(),
            waiting: Vec::new(),
            reports: LiteMap::new(),
            next_status: Duration::ZERO,
            now: Duration::ZERO,
            tuning: Tuning::default(),
        };
        records.into_iter().for_each(|record| replica.recover(record));
        let prepared = replica.slots.iter().rev().find(|(_, slot)| slot.prepared.is_some());
        replica.executed_before = prepared.map_or(0, |(sequence, _)| *sequence);
        if !replica.is_active {
            replica.changes.insert(me, replica.own_change());
        }
        replica
    }

    fn recover(&mut self, record: Record<S::Request>) {
        match record {
            Record::Stable(stable, state) => {
                self.service.restore(&state);
                self.executed = stable.checkpoint.sequence;
                self.cut(stable, state);
            }
            Record::Leaves(view) => (self.view, self.is_active) = (view, false),
            Record::Enters(new_view) => {
                // A replica may have left this view before its records were shortened. The shortened list still
                // contains the view.
                if new_view.view >= self.view {
                    (self.view, self.is_active) = (new_view.view, true);
                    // After a torn write, the proposals that were accepted with the view can be missing.
                    let kept = self.stable.checkpoint.sequence;
                    let proposals = new_view.proposals().into_iter().filter(|proposal| proposal.sequence > kept);
                    proposals.for_each(|proposal| self.recover(Record::Accepted(proposal)));
                }
                self.new_view = Some(new_view);
            }
            Record::Accepted(proposal) => {
                let vote = proposal.vote();
                let slot = self.slots.entry(vote.sequence).or_default();
                slot.prepares.extend([(self.size.primary(vote.view), vote), (self.me, vote)]);
                slot.accepted = Some((proposal, vote));
            }
            Record::Prepared(certificate) => {
                let slot = self.slots.entry(certificate.proposal.sequence).or_default();
                slot.commits.insert(self.me, certificate.proposal.vote());
                slot.prepared = Some(certificate);
            }
        }
    }

    /// Everything that the replica must not forget, as the shortest list of records.
    pub(crate) fn records(&self) -> Vec<Record<S::Request>> {
        let state = self.states.get(&self.stable.checkpoint.sequence);
        let stable = state.map(|state| Record::Stable(self.stable.clone(), state.clone()));
        let enters = self.new_view.clone().map(Record::Enters);
        let leaves = (!self.is_active).then_some(Record::Leaves(self.view));
        let of_slot = |slot: &Slot<S::Request>| {
            let accepted = slot.accepted.as_ref().map(|(proposal, _)| Record::Accepted(proposal.clone()));
            accepted.into_iter().chain(slot.prepared.clone().map(Record::Prepared))
        };
        stable.into_iter().chain(enters).chain(leaves).chain(self.slots.values().flat_map(of_slot)).collect()
    }

    /// Handles a message from another node.
    pub(crate) fn handle(
        &mut self,
        from: NodeId,
        message: Message<S::Request>,
        now: Duration,
        out: &mut Vec<Output<S::Request>>,
    ) {
        self.now = now;
        match message {
            Message::Relay(request) => self.request(request, now, out),
            Message::PrePrepare(proposal) => self.pre_prepare(from, proposal, out),
            Message::Prepare(vote) => self.count(vote, out, |slot| &mut slot.prepares, from),
            Message::Commit(vote) => self.count(vote, out, |slot| &mut slot.commits, from),
            Message::Committed(certificate) => self.learn(certificate, out),
            Message::Checkpoint(checkpoint) => self.count_checkpoint(from, checkpoint, out),
            Message::State(stable, state) => self.install(stable, state, out),
            Message::ViewChange(change) => self.count_change(from, change, now, out),
            Message::NewView(new_view) => self.begin(new_view, now, out),
            Message::Status(status) => self.answer_status(from, status, out),
        }
    }

    /// The time of the next [`Replica::tick`].
    pub(crate) fn deadline(&self) -> Duration {
        self.suspects_at().map_or(self.next_status, |at| at.min(self.next_status))
    }

    /// Handles timeouts.
    pub(crate) fn tick(&mut self, now: Duration, out: &mut Vec<Output<S::Request>>) {
        self.now = now;
        if now >= self.next_status {
            self.next_status = now + STATUS;
            self.report(now, out);
        }
        if self.suspects_at().is_some_and(|at| now >= at) {
            self.leave(self.view + 1, now, out);
        }
    }

    /// The replicated service.
    pub(crate) fn service(&mut self) -> &mut S {
        &mut self.service
    }

    /// False after a restart, until the service has again executed everything that clients may have seen.
    pub(crate) fn is_current(&self) -> bool {
        self.executed >= self.executed_before
    }

    /// The last sequence number that was executed.
    pub(crate) fn executed(&self) -> Sequence {
        self.executed
    }

    /// The current view.
    pub(crate) fn view(&self) -> View {
        self.view
    }

    /// True if the replica is the primary of the current view.
    pub(crate) fn leads(&self) -> bool {
        self.is_active && self.size.primary(self.view) == self.me
    }

    fn quorum(&self) -> usize {
        match self.bug {
            Some(Bug::SmallQuorum) => self.size.faulty() + 1,
            _ => self.size.quorum(),
        }
    }
}
