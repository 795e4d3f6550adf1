//! Carries messages between nodes, clients and services. As in Maelstrom, messages of clients have neither latency nor
//! faults, and those of services have only latency.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt;
use std::io::Write;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use serde_json::Value as Json;
use shakedown_engine::capture::label_of_json;
use shakedown_engine::chance::Seed;
use shakedown_engine::faults::CLIENTS;
use shakedown_engine::runner::MILLISECOND;
use shakedown_engine::simulation::host::{Delivery, LinkRules};
use shakedown_engine::simulation::host_context::now;
use shakedown_results::traffic::Message;
use shakedown_system::SeededRng;
use tokio::sync::{Notify, oneshot};

use super::options::{Distribution, Options};
use super::services::{SERVICES, Service, Services};
use crate::cluster::shortened;
use crate::driver::Recorder;

/// The number of bytes that may wait for one node, and that may be under way.
const MOST_WAITING: usize = 64 << 20;
/// The number of bytes of messages that are kept for the diagram.
const MOST_KEPT: usize = 128 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peer {
    Node(usize),
    Client(usize),
    Service(Service),
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Peer::Node(node) => write!(f, "n{node}"),
            Peer::Client(client) => write!(f, "c{client}"),
            Peer::Service(service) => f.write_str(SERVICES[*service as usize].0),
        }
    }
}

/// A message. Times are in nanoseconds.
#[derive(Clone)]
pub struct Envelope {
    pub id: u64,
    /// The real sender. A node that forwards a request may name the client as its `source`.
    sender: Peer,
    source: Peer,
    to: Peer,
    body: Arc<str>,
    operation: Option<u64>,
    sent: u64,
    arrived: Option<u64>,
    is_late: bool,
    is_duplicate: bool,
}

impl Envelope {
    /// Also true for a forwarded request, which must not get around the faults.
    fn is_between_servers(&self) -> bool {
        !matches!((self.sender, self.to), (Peer::Client(_), _) | (_, Peer::Client(_)))
    }

    /// Maelstrom counts a message by the source that it names.
    fn has_client(&self) -> bool {
        matches!((self.source, self.to), (Peer::Client(_), _) | (_, Peer::Client(_)))
    }

    fn line(&self) -> String {
        let Envelope { id, source, to, body, .. } = self;
        format!("{{\"id\":{id},\"src\":\"{source}\",\"dest\":\"{to}\",\"body\":{body}}}\n")
    }

    pub fn into_message(self) -> Message {
        let Envelope { sender, to, body, operation, sent, arrived, is_late, is_duplicate, .. } = self;
        let mut body: Json = serde_json::from_str(&body).unwrap_or_default();
        body.as_object_mut()
            .into_iter()
            .for_each(|body| body.retain(|field, _| field != "msg_id" && field != "in_reply_to"));
        let [from, to] = [sender, to]
            .map(|peer| if matches!(peer, Peer::Client(_)) { CLIENTS.to_owned() } else { peer.to_string() });
        Message {
            from,
            to,
            sent,
            arrived,
            is_late,
            is_duplicate,
            operation,
            label: label_of_json(&body),
            ..Message::default()
        }
    }
}

/// The lines that wait for the process of a node.
#[derive(Default)]
pub struct Inbox {
    pub is_up: Cell<bool>,
    pub lines: RefCell<String>,
    pub has_lines: Notify,
    /// The messages of other nodes, while this one has not answered `init`.
    pub held: RefCell<Option<String>>,
}

/// The open request of a client.
struct Request {
    id: u64,
    node: usize,
    operation: Option<u64>,
    reply: oneshot::Sender<(Peer, Json)>,
    /// A message to the client that named no request.
    stray: Option<Arc<str>>,
}

/// The numbers of sent and of received messages.
#[derive(Clone, Copy, Default)]
pub struct Counts {
    pub sent: u64,
    pub received: u64,
}

#[derive(Default)]
pub struct State {
    pub services: Services,
    /// Of messages without a client, and of those with one.
    pub counts: [Counts; 2],
    /// The time of the latest message without a client.
    pub last_gossip: u64,
    /// The messages that have arrived or were lost.
    pub journal: Vec<Envelope>,
    kept: usize,
    last_id: u64,
    /// By time of arrival and id.
    under_way: BTreeMap<(u64, u64), Envelope>,
    bytes_under_way: usize,
    /// By client.
    requests: BTreeMap<usize, Request>,
}

pub struct Network {
    pub recorder: Rc<Recorder>,
    pub options: Options,
    pub inboxes: Vec<Inbox>,
    pub state: RefCell<State>,
    chance: SeededRng,
}

impl Network {
    pub fn new(recorder: Rc<Recorder>, options: Options, seed: u64) -> Network {
        let inboxes = recorder.nodes.iter().map(|_| Inbox::default()).collect();
        Network {
            recorder,
            options,
            inboxes,
            state: RefCell::default(),
            chance: SeededRng::new(Seed(seed).stream("network")),
        }
    }

    pub fn peer(&self, name: &str) -> Option<Peer> {
        let numbered = |prefix| name.strip_prefix(prefix)?.parse::<usize>().ok();
        let node = numbered('n').filter(|node| *node < self.inboxes.len()).map(Peer::Node);
        let service = || SERVICES.iter().find(|(known, _)| *known == name).map(|(_, service)| Peer::Service(*service));
        node.or_else(|| numbered('c').map(Peer::Client)).or_else(service)
    }

    /// Sends a request with this `msg_id`, and returns the reply with its sender. Returns `None` after the limit, or if
    /// the node is killed.
    pub async fn call(
        &self,
        (client, node): (usize, usize),
        request: &Json,
        operation: Option<u64>,
        limit: Duration,
    ) -> Option<(Peer, Json)> {
        let ((reply, replied), id) = (oneshot::channel(), request["msg_id"].as_u64().unwrap_or_default());
        self.state.borrow_mut().requests.insert(client, Request { id, node, operation, reply, stray: None });
        self.send(Peer::Client(client), Peer::Client(client), Peer::Node(node), &request.to_string());
        let replied = tokio::time::timeout(limit, replied).await;
        let stray = self.state.borrow_mut().requests.remove(&client).and_then(|request| request.stray);
        if let Some(body) = stray {
            let (kind, body) = (&request["type"], shortened(&body));
            self.recorder.abort(format!(
                "n{node} answered {kind} without `in_reply_to`, which must be the request's `msg_id`: {body}"
            ));
        }
        replied.ok()?.ok()
    }

    /// Drops what waits for a node, and ends the open requests to it.
    pub fn disconnect(&self, node: usize) {
        self.inboxes[node].is_up.set(false);
        self.inboxes[node].lines.take();
        self.state.borrow_mut().requests.retain(|_, request| request.node != node);
    }

    pub fn send(&self, sender: Peer, source: Peer, to: Peer, body: &str) {
        let (sent, mut state) = (now(), self.state.borrow_mut());
        state.last_id += 1;
        let operation = if let Peer::Client(client) = sender {
            state.requests.get(&client).and_then(|open| open.operation)
        } else {
            None
        };
        let (id, body) = (state.last_id, body.into());
        let envelope = Envelope {
            id,
            sender,
            source,
            to,
            body,
            operation,
            sent,
            arrived: None,
            is_late: false,
            is_duplicate: false,
        };
        state.counts[usize::from(envelope.has_client())].sent += 1;
        drop(state);
        self.options.log_net_send.then(|| log("send", &envelope));
        if !envelope.is_between_servers() {
            return self.deliver(envelope);
        }
        let (mut late_ms, mut copies) = (0, Vec::new());
        if let (Peer::Node(from), Peer::Node(to), true) = (sender, to, sender != to) {
            let mut nemesis = self.recorder.nemesis.borrow_mut();
            let Delivery::Late(delay_ms) = nemesis.delivery(from, to, id) else { return self.keep(envelope) };
            let extra = nemesis.extra(from, to, id, &[]);
            (late_ms, copies) = (delay_ms + extra.late_by, extra.copies_after);
        }
        // While the nodes start, the run's clock stands still.
        let on_time = if sent == 0 { 0 } else { sent + self.latency() };
        for after_ms in copies {
            self.schedule(
                on_time + after_ms * MILLISECOND,
                Envelope { is_late: true, is_duplicate: true, ..envelope.clone() },
            );
        }
        self.schedule(on_time + late_ms * MILLISECOND, Envelope { is_late: late_ms > 0, ..envelope });
    }

    fn latency(&self) -> u64 {
        let factor = match self.options.latency_dist {
            Distribution::Constant => 1.0,
            Distribution::Uniform => self.chance.clone().random_range(0.0..2.0),
            Distribution::Exponential => -(1.0 - self.chance.clone().random::<f64>()).ln(),
        };
        ((self.options.latency * MILLISECOND) as f64 * factor) as u64
    }

    fn schedule(&self, due: u64, envelope: Envelope) {
        let mut state = self.state.borrow_mut();
        state.last_gossip = state.last_gossip.max(due);
        if due <= envelope.sent {
            drop(state);
            return self.deliver(envelope);
        }
        state.bytes_under_way += envelope.body.len();
        if state.bytes_under_way > MOST_WAITING {
            self.recorder
                .abort(format!("the nodes flood the network: more than {} MiB are under way", MOST_WAITING >> 20));
        }
        state.under_way.insert((due, envelope.id), envelope);
    }

    /// Delivers the messages that are due. The caller does so every millisecond.
    pub fn flush(&self) {
        let until = (self.recorder.now() + MILLISECOND / 2, 0);
        let due: Vec<_> = self.state.borrow_mut().under_way.extract_if(..until, |_, _| true).collect();
        for (_, envelope) in due {
            self.state.borrow_mut().bytes_under_way -= envelope.body.len();
            self.deliver(envelope);
        }
    }

    fn deliver(&self, mut envelope: Envelope) {
        if matches!(envelope.to, Peer::Node(node) if !self.inboxes[node].is_up.get()) {
            return self.keep(envelope);
        }
        envelope.arrived = Some(now());
        self.state.borrow_mut().counts[usize::from(envelope.has_client())].received +=
            u64::from(!envelope.is_duplicate);
        self.options.log_net_recv.then(|| log("recv", &envelope));
        let body = || serde_json::from_str::<Json>(&envelope.body).unwrap_or_default();
        match envelope.to {
            Peer::Node(node) => self.enqueue(node, &envelope),
            Peer::Client(client) => envelope.operation = self.answer(client, &envelope, body()),
            Peer::Service(service) => {
                let (request, client) = (body(), envelope.source.to_string());
                let mut reply =
                    self.state.borrow_mut().services.handle(service, &client, &request, &mut self.chance.clone());
                reply["in_reply_to"] = request["msg_id"].clone();
                self.send(envelope.to, envelope.to, envelope.source, &reply.to_string());
            }
        }
        self.keep(envelope);
    }

    fn enqueue(&self, node: usize, envelope: &Envelope) {
        let inbox = &self.inboxes[node];
        let (mut held, mut lines) = (inbox.held.borrow_mut(), inbox.lines.borrow_mut());
        let waiting = held.as_mut().filter(|_| matches!(envelope.sender, Peer::Node(_))).unwrap_or(&mut lines);
        *waiting += &envelope.line();
        if waiting.len() > MOST_WAITING {
            self.recorder.abort(format!(
                "n{node} is flooded, or does not read its input: more than {} MiB wait for it",
                MOST_WAITING >> 20
            ));
        }
        inbox.has_lines.notify_one();
    }

    /// Completes the request that a message answers, and returns its operation. Late replies are dropped.
    fn answer(&self, client: usize, envelope: &Envelope, body: Json) -> Option<u64> {
        let requests = &mut self.state.borrow_mut().requests;
        let open = requests.get_mut(&client)?;
        if body["in_reply_to"] != open.id {
            let is_reply = body["type"].as_str().is_some_and(|kind| kind.ends_with("_ok"));
            if is_reply && body["in_reply_to"].as_u64().is_none_or(|id| id == 0 || id > open.id) {
                open.stray = Some(envelope.body.clone());
            }
            return None;
        }
        let Request { reply, operation, .. } = requests.remove(&client)?;
        _ = reply.send((envelope.sender, body));
        operation
    }

    fn keep(&self, envelope: Envelope) {
        let mut state = self.state.borrow_mut();
        // Of the clients' messages, the diagram shows only those of operations.
        if state.kept < MOST_KEPT && (envelope.operation.is_some() || envelope.is_between_servers()) {
            state.kept += envelope.body.len() + size_of::<Envelope>();
            state.journal.push(envelope);
        }
    }
}

fn log(what: &str, envelope: &Envelope) {
    _ = writeln!(std::io::stderr(), "{what} {}", shakedown_results::visible(envelope.line().trim_end()));
}
