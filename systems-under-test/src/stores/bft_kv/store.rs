//! The replicated service: the store of raft-kv, which answers the client of each request.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::consensus::pbft::{Batch, Digest, Service, View, digest};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::process::NodeId;
use crate::runtime::tuning::Tuning;
use crate::stores::store::machine::{Applied, Machine};
use crate::stores::store::message::{Command, Reply, Request, StoreAnswer, StoreOperation};
use crate::system::Address;

use super::Bug;
use super::message::ClientRequest;

/// The store, and what has happened to it since the driver last asked.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Store {
    me: NodeId,
    machine: Machine,
    /// The number of requests executed so far.
    index: u64,
    /// For each key, the request that changed it last.
    changed: BTreeMap<u32, u64>,
    events: Vec<StoreEvent>,
    /// The names of the nodes, whose signatures do not count as those of clients.
    nodes: Arc<[Arc<str>]>,
    bug: Option<Bug>,
}

/// A change of the store.
#[derive(Clone, Debug, Hash)]
pub(crate) enum StoreEvent {
    /// The state was replaced by that after this number of requests.
    Restored(u64),
    /// A request was executed.
    Executed(Done),
}

/// An executed request.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Done {
    /// The number of requests executed so far.
    pub index: u64,
    /// The digest of the client's request.
    pub request: Digest,
    /// The effect on the store.
    pub applied: Applied,
    /// The client and the reply for it, unless it has given up the request.
    pub reply: Option<(Address, Reply)>,
}

impl Store {
    /// Creates the empty store of a node.
    pub(crate) fn new(me: NodeId) -> Store {
        let (machine, changed, nodes) = (Machine::new(false, None), BTreeMap::new(), Arc::default());
        Store { me, machine, index: 0, changed, events: Vec::new(), nodes, bug: None }
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        self.machine.tuning = tuning;
    }

    /// Refuses requests that one of these nodes has signed.
    #[must_use]
    pub(crate) fn verifying(self, nodes: &Arc<[Arc<str>]>, bug: Option<Bug>) -> Store {
        Store { nodes: Arc::clone(nodes), bug, ..self }
    }

    /// Returns the changes since the last call.
    pub(crate) fn take_events(&mut self) -> Vec<StoreEvent> {
        std::mem::take(&mut self.events)
    }

    /// Answers a read from the current state. The index in the reply tells equal values of different writes apart.
    pub(crate) fn query(&self, request: &Request, view: View) -> Option<Reply> {
        let StoreOperation::Read { key } = request.operation else { return None };
        let index = self.changed.get(&key).copied().unwrap_or(0);
        Some(Reply { index, ..self.reply(request, view, StoreAnswer::Done(self.machine.read(key).cloned())) })
    }

    fn reply(&self, request: &Request, view: View, answer: StoreAnswer) -> Reply {
        let Request { session, sequence, .. } = *request;
        // The driver knows whether the node leads.
        Reply { session, sequence, node: self.me, term: view, leads: false, index: self.index, answer }
    }
}

impl Service for Store {
    type Request = ClientRequest;

    fn is_authentic(&self, request: &ClientRequest) -> bool {
        let is_forged = self.nodes.iter().any(|node| **node == request.host);
        if is_forged && self.bug == Some(Bug::RequestsUnverified) {
            tracing::info!(event = "defect-bit");
            return true;
        }
        !is_forged
    }

    fn execute(&mut self, view: View, batch: &Batch<ClientRequest>) {
        for ordered in &batch.requests {
            let ClientRequest { host, port, request } = ordered;
            let Request { session, sequence, operation, .. } = request.clone();
            self.index += 1;
            let command = Command { session, sequence, operation, at: batch.at };
            let applied = self.machine.apply(self.index, &command, batch.at);
            if let Some((key, _)) = applied.change {
                self.changed.insert(key, self.index);
            }
            let client = Address { host: Arc::from(host.as_str()), port: *port };
            let reply = applied.answer.clone().map(|answer| (client, self.reply(request, view, answer)));
            if reply.is_some() {
                decide::send_kind("Reply");
            }
            let done = Done { index: self.index, request: digest(request), applied, reply };
            self.events.push(StoreEvent::Executed(done));
        }
    }

    fn state(&self) -> Vec<u8> {
        postcard::to_vec(&(self.index, &self.changed, self.machine.encode())).expect("every state can be encoded")
    }

    fn restore(&mut self, state: &[u8]) {
        let (index, changed, machine): (u64, BTreeMap<u32, u64>, Vec<u8>) =
            postcard::from_bytes(state).expect("a state with a valid digest can be decoded");
        assert!(self.machine.restore(&machine), "a state with a valid digest can be decoded");

        self.index = index;
        self.changed = changed;
        self.events.push(StoreEvent::Restored(index));
    }
}

impl ShowState for Store {
    fn show_state(&self, state: &mut ShownState) {
        self.machine.show_state(state);
    }
}
