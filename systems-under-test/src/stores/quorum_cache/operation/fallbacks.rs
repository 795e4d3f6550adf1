//! The treatment of replicas that do not respond (DeCandia et al., SOSP 2007, §4.6). With sloppy quorums, fallback
//! nodes count in their place. With strict quorums, the coordinator can only keep hints for them.

use litemap::LiteMap;

use super::{CoordinatedOperation, Phase, Step};
use crate::consensus::node_set::NodeSet;
use crate::runtime::decide;
use crate::stores::quorum_cache::Hints;
use crate::stores::quorum_cache::defects::Bug;
use crate::stores::quorum_cache::message::{By, How, Message};
use crate::stores::quorum_cache::ring::NodeId;

impl CoordinatedOperation {
    /// Works around replicas that have not responded in time. A sloppy quorum asks fallback nodes (nodes that are not
    /// replicas of the key) in their place. A strict quorum can only keep a write as a hint, to deliver it later.
    pub(super) fn handle_silent_replicas(&mut self, out: &mut Vec<Step>) {
        if self.is_answered && self.is_write_missing_on_a_replica() {
            // This step only reports an event to observers. The client already has its answer.
            out.push(Step::Missed);
        }

        let is_sloppy = self.settings.hints == Hints::Count;
        // Hints stay on this node and cannot be lost in the network, so they are not repeated on later retries.
        let needs_hints = self.settings.hints == Hints::Extra && !self.has_used_fallbacks;

        match self.phase {
            Phase::Look(_) if is_sloppy => self.read_from_fallbacks(out),
            Phase::Store { by: By::Write, .. } if is_sloppy => self.store_on_fallbacks(out),
            Phase::Store { by: By::Write, .. } if needs_hints => self.leave_hints(out),
            _ => {}
        }
    }

    fn is_write_missing_on_a_replica(&self) -> bool {
        let Phase::Store { holders, by: By::Write, .. } = &self.phase else { return false };
        !self.replicas.nodes().without(*holders).is_empty()
    }

    /// Asks all fallback nodes for the key, since any of them may have a hint for it.
    fn read_from_fallbacks(&self, out: &mut Vec<Step>) {
        for &node in &self.replicas.others {
            out.push(Step::Send(node, Message::Look { id: self.id, key: self.key, how: How::Cell }));
        }
    }

    /// Sends the cell to one fallback node for each replica that has not stored it.
    fn store_on_fallbacks(&mut self, out: &mut Vec<Step>) {
        let Phase::Store { cell, holders, stand_ins, .. } = &mut self.phase else { return };
        let missing = self.replicas.nodes().without(*holders);
        assign_stand_ins(stand_ins, missing, &self.replicas.others);

        for (&fallback, &replica) in stand_ins.iter() {
            if missing.contains(replica) {
                // With `home` set, the fallback node keeps the cell as a hint for that replica.
                let cell = cell.clone();
                let store = Message::Store { id: self.id, key: self.key, cell, home: Some(replica), by: By::Write };
                decide::here();
                out.push(Step::Send(fallback, store));
            }
        }
    }

    /// Keeps a hint on the coordinator for each replica that has not stored the cell.
    fn leave_hints(&mut self, out: &mut Vec<Step>) {
        let Phase::Store { cell, holders, .. } = &mut self.phase else { return };

        for replica in self.replicas.nodes().without(*holders).iter() {
            out.push(Step::Hint(replica, cell.clone()));
            if self.bug == Some(Bug::HintsCountInStrict) && !self.is_answered {
                // Planted defect: the hint counts as a copy, although reads with a strict quorum do not see hints.
                holders.insert(replica);
                out.push(Step::DefectTriggered);
            }
        }

        // Only the planted defect adds holders above, and may thereby complete the quorum.
        self.answer_if_stored(out);
    }
}

/// Gives each `missing` replica a fallback node if it has none yet, as long as there are free ones. `stand_ins` maps
/// each fallback node in use to the replica that it represents.
fn assign_stand_ins(stand_ins: &mut LiteMap<NodeId, NodeId>, missing: NodeSet, fallbacks: &[NodeId]) {
    let represented: NodeSet = stand_ins.values().copied().collect();
    let unrepresented = missing.without(represented);
    let free: Vec<NodeId> = fallbacks.iter().copied().filter(|node| !stand_ins.contains_key(node)).collect();

    stand_ins.extend(free.into_iter().zip(unrepresented.iter()));
}
