//! The inputs and the effects of one step of a [`Protocol`].

use std::sync::Arc;

use super::proof::Promise;
use super::protocol::{Durability, Needs, Protocol, Record, Save};
use crate::consensus::raft::Time;
use crate::runtime::packet;
use crate::runtime::process::NodeId;
use crate::system::tuning::{COPY_HELD, Terms};
use crate::system::{Address, FaultName, Node};

/// The facts about a process that never change. [`Node`] describes most of them.
pub(crate) struct Host {
    pub me: NodeId,
    pub cluster: Arc<[Arc<str>]>,
    /// The addresses of all nodes, including this one.
    pub addresses: Vec<Address>,
    pub start: u32,
    pub version: u32,
    pub has_new_disk: bool,
    pub is_liar: bool,
    pub terms: Arc<Terms>,
}

impl Host {
    pub(crate) fn new(node: &Node, port: u16) -> Host {
        Host {
            me: node.number() as NodeId,
            cluster: Arc::clone(&node.cluster),
            addresses: node.cluster.iter().map(|host| Address { host: Arc::clone(host), port }).collect(),
            start: node.start,
            version: node.version,
            has_new_disk: node.has_new_disk,
            is_liar: node.is_liar(),
            terms: Arc::clone(node.terms()),
        }
    }

    pub(crate) fn nodes(&self) -> NodeId {
        self.cluster.len() as NodeId
    }

    pub(crate) fn name(&self, node: NodeId) -> &str {
        &self.cluster[usize::from(node)]
    }

    /// The names of some nodes, separated by spaces.
    pub(crate) fn names<'a>(&self, nodes: impl IntoIterator<Item = &'a NodeId>) -> String {
        nodes.into_iter().map(|node| self.name(*node)).collect::<Vec<_>>().join(" ")
    }

    /// The number of planned faults that damage the content of a disk. Only judges may know it.
    pub(crate) fn damages(&self) -> usize {
        const DAMAGES: [FaultName; 3] = [FaultName::Rot, FaultName::LostEntry, FaultName::Misread];
        self.terms.faults.iter().filter(|fault| DAMAGES.contains(fault)).count()
    }

    /// True if the plan can take synced records from a journal unnoticed. Only judges may know it.
    pub(crate) fn may_lose_synced_records(&self) -> bool {
        let faults = &self.terms.faults;
        // A journal can't notice the loss of a segment together with the note of its length.
        faults.contains(&FaultName::LyingSync) || self.damages() > 1 && faults.contains(&FaultName::LostEntry)
    }

    /// Returns `None` for the address of a client.
    pub(crate) fn node_at(&self, address: &Address) -> Option<NodeId> {
        packet::sender_among(&self.addresses, address).map(|node| node as NodeId)
    }
}

/// A call of a [`Context`]. Effects are carried out in order, after the step.
pub(super) enum Effect<P: Protocol> {
    Write(Record<P>, Durability),
    Save(Save<P>),
    Output(Needs, P::Output, Promise),
    Track(u64),
    DropHeld,
    Exit(String),
}

impl<P: Protocol> Effect<P> {
    pub(crate) fn changes_disk(&self) -> bool {
        matches!(self, Effect::Write(..) | Effect::Save(_))
    }
}

pub(crate) struct Context<'a, P: Protocol> {
    pub host: &'a Host,
    pub time: Time,
    pub(super) effects: &'a mut Vec<Effect<P>>,
    pub(super) send: &'a mut dyn FnMut(&Address, &P::Packet),
}

impl<P: Protocol> Context<'_, P> {
    pub(crate) fn write(&mut self, record: Record<P>, durability: Durability) {
        if self.host.terms.reports_copies {
            P::values_in(&record).into_iter().for_each(|value| tracing::info!(event = COPY_HELD, value));
        }
        self.effects.push(Effect::Write(record, durability));
    }

    /// Makes a snapshot or a checkpoint durable. All later effects wait for that.
    pub(crate) fn save(&mut self, save: Save<P>) {
        self.effects.push(Effect::Save(save));
    }

    /// True if this batch changes the disk.
    pub(crate) fn has_writes(&self) -> bool {
        self.effects.iter().any(Effect::changes_disk)
    }

    /// Passes an output to [`Protocol::emit`] once its needs are met.
    pub(crate) fn output(&mut self, needs: Needs, output: P::Output) {
        self.effects.push(Effect::Output(needs, output, Promise::default()));
    }

    /// Passes a position in a log to [`Protocol::resume`] once this batch is durable.
    pub(crate) fn track(&mut self, position: u64) {
        self.effects.push(Effect::Track(position));
    }

    /// Drops the outputs and positions of earlier batches that still wait for a sync.
    pub(crate) fn drop_held(&mut self) {
        self.effects.push(Effect::DropHeld);
    }

    /// Ends the process with an error.
    pub(crate) fn exit(&mut self, reason: String) {
        self.effects.push(Effect::Exit(reason));
    }

    /// Sends a packet now.
    pub(crate) fn send(&mut self, to: &Address, packet: &P::Packet) {
        (self.send)(to, packet);
    }

    pub(crate) fn send_to_node(&mut self, node: NodeId, packet: &P::Packet) {
        (self.send)(&self.host.addresses[usize::from(node)], packet);
    }

    /// Sends a packet to all other nodes.
    pub(crate) fn broadcast(&mut self, packet: &P::Packet) {
        let host = self.host;
        for node in (0..host.nodes()).filter(|node| *node != host.me) {
            self.send_to_node(node, packet);
        }
    }
}
