//! A leader's duty to bring a follower forward (paper §5.3, §7).
//!
//! The network may lose any message, so the duty counts round trips instead of time. While a follower that lacks
//! entries keeps answering, the leader must send something that helps it.

use super::{Acknowledgement, Judge};
use crate::consensus::raft::{Body, Command, Index, NodeId};
use crate::runtime::proof::{DUTIES, require};

/// The round trips in a row after which a leader may have sent nothing helpful. It needs one to learn of a gap, one to
/// confirm the entry before it, and may be misled by a late answer at each of the two.
const MAX_IDLE_ROUND_TRIPS: u32 = 4;

/// The exchange with one follower in a term.
#[derive(Clone, Copy, Default)]
pub(super) struct Exchange {
    idle_round_trips: u32,
    /// The latest round when the last round trip ended. The answer to a later round ends the next one.
    round: u64,
    /// The lowest index that the leader has asked about since it last sent missing entries.
    lowest_probe: Option<Index>,
    wanted: Option<Piece>,
}

#[derive(Clone, Copy)]
struct Piece {
    snapshot: Index,
    offset: u64,
}

impl Exchange {
    /// Notes a message of the leader. The follower has acknowledged the entries up to `acknowledged`.
    fn send<C>(&mut self, body: &Body<C>, acknowledged: Index) {
        let helps = match *body {
            Body::Append { previous_index, ref entries, .. } => {
                let has_next_entry = (previous_index..previous_index + entries.len() as Index).contains(&acknowledged);
                let searches_further_back = self.lowest_probe.is_none_or(|lowest| previous_index < lowest);
                if has_next_entry {
                    self.lowest_probe = None;
                } else if searches_further_back {
                    self.lowest_probe = Some(previous_index);
                }
                has_next_entry || searches_further_back
            }
            Body::InstallSnapshot { ref head, offset, ref piece, last, .. } => {
                let wanted_offset = match self.wanted {
                    Some(wanted) if wanted.snapshot == head.index => wanted.offset,
                    _ => 0,
                };
                head.index > acknowledged && offset == wanted_offset && (last || !piece.is_empty())
            }
            _ => false,
        };

        if helps {
            self.idle_round_trips = 0;
        }
    }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Notes a message that the node sends as the leader of the current term.
    pub(super) fn note_message_to_follower(&mut self, to: NodeId, body: &Body<C>) {
        let acknowledged = self.answered(to).index;
        self.process.in_term.exchanges.entry(to).or_default().send(body, acknowledged);
    }

    /// Counts the round trip that a follower's response to `round` ends. Call it before the response itself is counted.
    pub(super) fn judge_round_trip(&mut self, from: NodeId, round: u64, response: &Body<C>) {
        if !self.process.before.leads || self.cluster.has_diverged {
            return;
        }

        let needs_help = self.needs_help(from, response);
        let latest_round = self.process.in_term.rounds.latest;
        let exchange = self.process.in_term.exchanges.entry(from).or_default();
        if let Body::SnapshotWants { index, offset, .. } = *response {
            exchange.wanted = Some(Piece { snapshot: index, offset });
        }

        if !needs_help {
            exchange.idle_round_trips = 0;
        } else if round > exchange.round {
            exchange.idle_round_trips += 1;
            exchange.round = latest_round;
            require!(
                self.step,
                DUTIES,
                exchange.idle_round_trips <= MAX_IDLE_ROUND_TRIPS,
                "sent {} nothing that brings its log forward, although it lacks entries and has answered {} times in a row",
                self.step.host.name(from),
                exchange.idle_round_trips
            );
        }
    }

    /// True if a response leaves the follower behind, and the next move is the leader's.
    fn needs_help(&self, follower: NodeId, response: &Body<C>) -> bool {
        let acknowledged =
            Acknowledgement { term: self.process.before.state.term, index: self.answered(follower).index };
        if acknowledged.index >= self.process.before.end.index {
            return false;
        }

        // Without syncs, a restart can remove entries that the follower has acknowledged. No leader sends those again.
        let received = self.cluster.machines[usize::from(follower)].received;
        if !self.cluster.promises.syncs_entries && acknowledged.index > 0 && received < acknowledged {
            return false;
        }

        match *response {
            // A follower that has received more than it acknowledges waits for its own disk.
            Body::Matched { index, .. } => index <= acknowledged.index && received <= acknowledged,
            _ => true,
        }
    }
}
