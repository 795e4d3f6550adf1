//! Sends the requests of clients as messages, with Maelstrom's ids and timeouts.

use std::rc::Rc;
use std::time::Duration;

use serde_json::Value as Json;
use shakedown_simulator::simulation::host::host_context::{FieldValue, current_operation};
use shakedown_system::Local;

use super::network::{Network, Peer};
use super::node::Node;
use crate::output::shortened;
use crate::protocol::session::{Accept, NoReply, Transport};
use crate::workloads::WorkloadKind;

pub(crate) struct MessageTransport {
    network: Rc<Network>,
    nodes: Vec<Rc<Node>>,
}

impl MessageTransport {
    pub(crate) fn new(network: &Rc<Network>, nodes: &[Rc<Node>]) -> MessageTransport {
        MessageTransport { network: Rc::clone(network), nodes: nodes.to_vec() }
    }

    fn timeout(&self) -> Duration {
        let options = &self.network.options;
        match options.workload {
            WorkloadKind::LinKv => Duration::from_millis((10 * options.latency).max(1_000)),
            _ => Duration::from_secs(5),
        }
    }

    async fn exchange(&self, client: usize, request: &Json, accept: Accept<'_>) -> Result<(), NoReply> {
        let recorder = &self.network.recorder;
        let node = client % self.nodes.len();
        if !self.nodes[node].is_ready.get() {
            return Err(NoReply::NotSent("the node is down"));
        }

        let kind = request["type"].as_str().unwrap_or_default();

        // The first names belong to the clients that greet the nodes. Each process is a new client, as in Maelstrom.
        let sender = self.nodes.len() + recorder.clients.process_of(client as u32) as usize;
        let operation = current_operation();
        let reply =
            self.network.call((sender, node), request, operation, self.timeout()).await.map_err(|unanswered| {
                NoReply::TimedOut(unanswered.reason().unwrap_or_else(|| format!("no answer to {kind}")))
            })?;
        if let (Peer::Node(replier), Some(index)) = (reply.sender, operation) {
            recorder.emit(replier, "answered", vec![("operation", FieldValue::Number(index))]);
        }

        accept(&reply.body).map_err(|problem| {
            let reply = shortened(&reply.body.to_string());
            self.network.blame(node, &format!("answered {kind:?} with {reply}: {}", shortened(&problem.to_string())));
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
        Box::pin(self.exchange(client as usize, request, accept))
    }
}
