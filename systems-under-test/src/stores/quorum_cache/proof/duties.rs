//! The steps by which replicas converge: hints, read repair and anti-entropy (Dynamo §4.6, §4.7, §5). Each of them hides
//! an omission of the others from the clients.

use std::time::Duration;

use super::{Input, Judge};
use crate::consensus::node_set::NodeSet;
use crate::runtime::Host;
use crate::runtime::proof::{DUTIES, Duty, require};
use crate::stores::quorum_cache::merkle::Range;
use crate::stores::quorum_cache::message::{By, Message};
use crate::stores::quorum_cache::operation::{FALLBACK_AFTER, PATIENCE, RETRY_INTERVAL};
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::server::upkeep::{COMPARE_INTERVAL, HINT_INTERVAL};
use crate::stores::quorum_cache::{Caching, Hints};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CacheDuty {
    /// Offer the hint of a key to its home.
    Offer(NodeId, u32),
    /// Ask for a range of a lost disk.
    Refill(NodeId, Range),
    Compare,
    /// Tell a cache the number of the last invalidation, so that it notices a lost one.
    Announce(NodeId),
}

impl CacheDuty {
    /// Describes what a node has omitted.
    fn omission(self, host: &Host) -> String {
        match self {
            CacheDuty::Offer(home, key) => format!("did not offer its hint of key {key} to {}", host.name(home)),
            CacheDuty::Refill(node, _) => format!("did not ask {} for the data of its lost disk", host.name(node)),
            CacheDuty::Compare => "did not compare its data with another node".to_owned(),
            CacheDuty::Announce(node) => format!("did not announce its last invalidation to {}", host.name(node)),
        }
    }
}

impl Duty for CacheDuty {
    /// The time within which a node must fulfil the duty.
    fn limit(self, _: u32) -> Duration {
        match self {
            CacheDuty::Offer(..) | CacheDuty::Refill(..) => HINT_INTERVAL,
            CacheDuty::Compare | CacheDuty::Announce(_) => COMPARE_INTERVAL,
        }
    }
}

/// A write for which each replica needs an acknowledgement or a hint.
#[derive(Clone)]
pub(crate) struct Spreading {
    id: u64,
    key: u32,
    missing: NodeSet,
    /// The time by which the hints are due.
    due: Duration,
    /// The end of the operation. A node that stands still until then leaves no hints.
    until: Duration,
}

/// The messages of one step, as far as duties depend on them.
#[derive(Default)]
pub(crate) struct Sent {
    /// True if the sender of the step's message got an answer.
    has_answered: bool,
    pub repaired: NodeSet,
}

impl Judge<'_, '_> {
    /// Notes the duty that a sent message fulfils, if any.
    pub(crate) fn note_message(&mut self, to: NodeId, message: &Message) {
        let duties = &mut self.process.duties;
        match *message {
            Message::Store { key, by: By::Hint, .. } => duties.fulfil(CacheDuty::Offer(to, key)),
            Message::Store { by: By::Repair, .. } => {
                self.sent.repaired.insert(to);
            }
            Message::Refill(range) => duties.fulfil(CacheDuty::Refill(to, range)),
            // A comparison begins with the whole range. Messages about smaller ranges only continue one.
            Message::Compare(ref ranges) if matches!(ranges[..], [(Range::ALL, _)]) => {
                duties.fulfil(CacheDuty::Compare)
            }
            Message::Invalidate { .. } => duties.fulfil(CacheDuty::Announce(to)),
            Message::Seen { .. } | Message::Stored { .. } | Message::Refilled(..) => self.sent.has_answered = true,
            _ => {}
        }
    }

    /// A node must answer a query or a request for a refill within the same step.
    pub(crate) fn judge_request_was_answered(&mut self, input: &Input) {
        let request = match input {
            Input::Look(_) => "for its copy",
            Input::Refill(_) => "for the data of a lost disk",
            _ => return,
        };
        require!(self.step, DUTIES, self.sent.has_answered, "did not answer a request {request}");
    }

    /// Notes that a write has begun to store its cell: each other replica must now acknowledge it, or this node must
    /// keep a hint for that replica. `began` is the start of the operation.
    pub(crate) fn expect_hints(&mut self, id: u64, key: u32, began: Duration) {
        if self.cluster.system.settings.hints != Hints::Extra {
            return;
        }

        let mut missing: NodeSet = self.replica_groups(key).iter().flat_map(|group| group.iter()).collect();
        missing.remove(self.step.host.me);

        // A replica counts as silent after `FALLBACK_AFTER`. The node gets one more retry interval to notice that.
        let due = self.step.now + FALLBACK_AFTER + RETRY_INTERVAL;
        self.process.spreading.push(Spreading { id, key, missing, due, until: began + PATIENCE });
    }

    /// Notes that a replica has stored the write `id`, and so needs no hint of it.
    pub(crate) fn note_acknowledgement(&mut self, from: NodeId, id: u64) {
        if let Some(write) = self.process.spreading.iter_mut().find(|write| write.id == id) {
            write.missing.remove(from);
        }
    }

    /// Notes that the node keeps a hint for the replica `home`. That counts for all open writes of the key.
    pub(crate) fn note_hint(&mut self, home: NodeId, key: u32) {
        for write in self.process.spreading.iter_mut().filter(|write| write.key == key) {
            write.missing.remove(home);
        }
    }

    /// Reports the steps that the node should have taken by now, but has omitted.
    pub(crate) fn judge_duties(&mut self) {
        self.judge_overdue_hints();
        if self.process.duties.needs_audit(self.step.now) {
            self.judge_overdue_duties();
        }
    }

    /// By the time at which a write's hints are due, each replica must have acknowledged it or have a hint.
    fn judge_overdue_hints(&mut self) {
        let now = self.step.now;

        // A write needs no more hints once all replicas are covered, or its operation has timed out.
        self.process.spreading.retain(|write| !write.missing.is_empty() && now < write.until);

        let overdue = self.process.spreading.iter().find(|write| now >= write.due);
        if let Some(Spreading { key, missing, .. }) = overdue {
            let names = self.step.host.names(&Vec::from_iter(missing.iter()));
            let fact = format_args!("left no hint of a write of key {key}, which {names} had not acknowledged");
            self.step.breaks(&DUTIES, fact);
        }
    }

    /// Reports a duty that has stayed unfulfilled for longer than its time limit.
    fn judge_overdue_duties(&mut self) {
        let host = self.step.host;
        let duties = self.current_duties();
        if let Some((overdue, waited_ms)) = self.process.duties.audit(duties, self.step.now, host.nodes()) {
            let omission = overdue.omission(host);
            self.step.breaks(&DUTIES, format_args!("{omission} for at least {waited_ms} ms"));
        }
    }

    /// The messages that the node must send periodically in its present state.
    fn current_duties(&self) -> Vec<CacheDuty> {
        let written = &self.written;
        let mut duties = Vec::from_iter(written.hints.keys().map(|&(key, home)| CacheDuty::Offer(home, key)));

        // A comparison needs the node's own data, and another node.
        if written.is_refilling {
            duties.extend(self.awaited_ranges().into_iter().map(|(node, range)| CacheDuty::Refill(node, range)));
        } else if self.step.host.nodes() > 1 {
            duties.push(CacheDuty::Compare);
        }
        if self.cluster.system.settings.caching == Caching::Invalidated {
            duties.extend(self.other_nodes().map(CacheDuty::Announce));
        }
        duties
    }
}
