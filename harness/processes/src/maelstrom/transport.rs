//! Sends the requests of clients as messages, with Maelstrom's ids and timeouts.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use serde_json::Value as Json;
use shakedown_engine::simulation::host_context::{FieldValue, current_operation};
use shakedown_system::Local;

use super::network::{Network, Peer};
use super::node::Node;
use crate::cluster::shortened;
use crate::session::{Accept, NoReply, Transport};
use crate::workloads::WorkloadKind;

pub struct MessageTransport {
    network: Rc<Network>,
    nodes: Vec<Rc<Node>>,
    /// The last `msg_id` of each client.
    last_ids: Vec<Cell<u64>>,
}

impl MessageTransport {
    pub fn new(network: &Rc<Network>, nodes: &[Rc<Node>]) -> MessageTransport {
        let last_ids = vec![Cell::new(0); network.options.clients_with_readers()];
        MessageTransport { network: Rc::clone(network), nodes: nodes.to_vec(), last_ids }
    }

    pub fn timeout(&self) -> Duration {
        let options = &self.network.options;
        match options.workload {
            WorkloadKind::LinKv => Duration::from_millis((10 * options.latency).max(1_000)),
            _ => Duration::from_secs(5),
        }
    }

    async fn exchange(&self, client: usize, mut request: Json, accept: Accept<'_>) -> Result<(), NoReply> {
        let recorder = &self.network.recorder;
        let node = client % self.nodes.len();
        if !self.nodes[node].is_ready.get() {
            return Err(NoReply::NotSent("the node is down"));
        }

        self.last_ids[client].update(|id| id + 1);
        request["msg_id"] = self.last_ids[client].get().into();
        let kind = request["type"].as_str().unwrap_or_default();

        // The first names belong to the clients that greet the nodes.
        let sender = self.nodes.len() + client;
        let operation = current_operation();
        let Some((replier, reply)) = self.network.call((sender, node), &request, operation, self.timeout()).await
        else {
            return Err(NoReply::TimedOut(format!("no answer to {kind}")));
        };
        if let (Peer::Node(replier), Some(index)) = (replier, operation) {
            recorder.emit(replier, "answered", vec![("operation", FieldValue::Number(index))]);
        }

        accept(&reply).map_err(|problem| {
            let reply = shortened(&reply.to_string());
            recorder.abort(format!("n{node} answered {kind:?} with {reply}: {}", shortened(&problem)));
            NoReply::Aborted("the reply is malformed")
        })
    }
}

impl Transport for MessageTransport {
    /// A client talks only to its own node. Each node has a client, so the final reads still reach all of them.
    fn call<'a>(
        &'a self,
        client: u32,
        _: Option<&'a str>,
        request: &'a Json,
        accept: Accept<'a>,
    ) -> Local<'a, Result<(), NoReply>> {
        Box::pin(self.exchange(client as usize, request.clone(), accept))
    }
}
