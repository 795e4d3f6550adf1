//! Carries messages between nodes, clients and services. As in Maelstrom, messages of clients have neither latency nor
//! faults, and those of services have only latency.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use serde_json::Value as Json;
use shakedown_engine::failure::capture::label_of_json;
use shakedown_results::record::traffic::Message;
use shakedown_simulator::faults::CLIENTS;
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::simulation::chance::Seed;
use shakedown_simulator::simulation::host::host_context::now;
use shakedown_simulator::simulation::host::{Delivery, LinkRules};
use shakedown_simulator::simulation::network::boundaries::{self, Boundary, Detail};
use shakedown_system::SeededRng;
use tokio::sync::{Notify, oneshot};

use super::options::{Distribution, Options};
use super::schema;
use super::services::{SERVICES, Service, Services};
use crate::driver::Recorder;
use crate::output::shortened;

/// The number of bytes that may wait for one node, and that may be under way.
const MAX_WAITING: usize = 64 << 20;
/// The number of bytes of messages that are kept for the diagram.
const MAX_KEPT: usize = 128 << 20;
/// The number of different warnings about replies that are kept.
const MAX_WARNINGS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Peer {
    Client(usize),
    Node(usize),
    Service(Service),
}

impl Peer {
    pub(crate) fn named(name: &str, nodes: &[String]) -> Option<Peer> {
        if let Some(node) = nodes.iter().position(|node| node == name) {
            return Some(Peer::Node(node));
        }
        match SERVICES.iter().find(|(known, _)| *known == name) {
            Some((_, service)) => Some(Peer::Service(*service)),
            None => name.strip_prefix('c')?.parse().ok().map(Peer::Client),
        }
    }

    pub(crate) fn name(self, nodes: &[String]) -> Cow<'_, str> {
        match self {
            Peer::Client(client) => format!("c{client}").into(),
            Peer::Node(node) => nodes[node].as_str().into(),
            Peer::Service(service) => SERVICES[service as usize].0.into(),
        }
    }
}

/// A message. Times are in nanoseconds.
#[derive(Clone)]
pub(crate) struct Envelope {
    pub id: u64,
    /// The real sender. A node that forwards a request may name the client as its `source`.
    pub sender: Peer,
    source: Peer,
    pub to: Peer,
    pub body: Arc<str>,
    operation: Option<u64>,
    pub sent: u64,
    pub arrived: Option<u64>,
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

    fn line(&self, nodes: &[String]) -> String {
        let Envelope { id, source, to, body, .. } = self;
        let [source, to] = [source, to].map(|peer| peer.name(nodes));
        format!("{{\"id\":{id},\"src\":\"{source}\",\"dest\":\"{to}\",\"body\":{body}}}\n")
    }

    pub(crate) fn into_message(self, nodes: &[String]) -> Message {
        let Envelope { sender, to, body, operation, sent, arrived, is_late, is_duplicate, .. } = self;
        let mut body: Json = serde_json::from_str(&body).unwrap_or_default();
        body.as_object_mut()
            .into_iter()
            .for_each(|body| body.retain(|field, _| field != "msg_id" && field != "in_reply_to"));
        let [from, to] = [sender, to].map(|peer| {
            if matches!(peer, Peer::Client(_)) { CLIENTS.to_owned() } else { peer.name(nodes).into_owned() }
        });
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
pub(crate) struct Inbox {
    pub is_up: Cell<bool>,
    /// True once the node has answered its first `init`.
    pub has_started: Cell<bool>,
    pub lines: RefCell<String>,
    pub has_lines: Notify,
    /// The messages of other nodes, while this one has not answered `init`.
    pub held: RefCell<Option<String>>,
}

/// The open request of a client.
struct Request {
    id: u64,
    kind: String,
    node: usize,
    operation: Option<u64>,
    reply: oneshot::Sender<Reply>,
    /// A message to the client that named no request.
    stray: Option<Arc<str>>,
    /// Another client that got the answer.
    misdirected: Option<usize>,
}

pub(crate) struct Reply {
    pub sender: Peer,
    pub body: Json,
}

/// A request timed out, or its node was killed.
pub(crate) struct Unanswered {
    client: usize,
    misdirected: Option<usize>,
}

impl Unanswered {
    pub(crate) fn reason(&self) -> Option<String> {
        Some(format!("the answer went to c{}, not c{}", self.misdirected?, self.client))
    }
}

/// The numbers of sent and of received messages.
#[derive(Clone, Copy, Default)]
pub(crate) struct Counts {
    pub sent: u64,
    pub received: u64,
}

#[derive(Default)]
pub(crate) struct State {
    pub services: Services,
    /// Of messages without a client, and of those with one.
    pub counts: [Counts; 2],
    /// The counts at the moment at which Maelstrom would have ended the test, if this one goes on.
    pub final_counts: Option<[Counts; 2]>,
    pub warnings: BTreeSet<String>,
    /// The messages that have arrived or were lost.
    pub journal: Vec<Envelope>,
    kept: usize,
    last_id: u64,
    /// By time of arrival and id.
    under_way: BTreeMap<(u64, u64), Envelope>,
    bytes_under_way: usize,
    /// By client.
    requests: BTreeMap<usize, Request>,
    /// The last `msg_id` of each client.
    last_ids: BTreeMap<usize, u64>,
}

pub(crate) struct Network {
    pub recorder: Rc<Recorder>,
    pub options: Options,
    pub inboxes: Vec<Inbox>,
    pub state: RefCell<State>,
    /// The node whose mistake has ended the run.
    pub culprit: OnceCell<usize>,
    chance: SeededRng,
}

impl Network {
    pub(crate) fn new(recorder: Rc<Recorder>, options: Options, seed: u64) -> Network {
        let inboxes = recorder.nodes.iter().map(|_| Inbox::default()).collect();
        Network {
            recorder,
            options,
            inboxes,
            state: RefCell::default(),
            culprit: OnceCell::new(),
            chance: SeededRng::new(Seed(seed).stream("network")),
        }
    }

    /// Ends the run. `mistake` continues a sentence that begins with the name of the node.
    pub(crate) fn blame(&self, node: usize, mistake: &str) {
        if self.recorder.error.get().is_none() {
            _ = self.culprit.set(node);
            self.recorder.abort(format!("{} {mistake}", self.recorder.nodes[node]));
        }
    }

    /// Sends a request with the client's next `msg_id`.
    pub(crate) async fn call(
        &self,
        (client, node): (usize, usize),
        request: &Json,
        operation: Option<u64>,
        limit: Duration,
    ) -> Result<Reply, Unanswered> {
        let id = *self.state.borrow_mut().last_ids.entry(client).and_modify(|id| *id += 1).or_insert(1);
        let mut request = request.clone();
        request["msg_id"] = id.into();

        let (reply, replied) = oneshot::channel();
        let kind = request["type"].as_str().unwrap_or_default().to_owned();
        let open = Request { id, kind, node, operation, reply, stray: None, misdirected: None };
        self.state.borrow_mut().requests.insert(client, open);
        self.send(Peer::Client(client), Peer::Client(client), Peer::Node(node), &request.to_string());

        let Ok(Ok(reply)) = tokio::time::timeout(limit, replied).await else { return Err(self.give_up(client)) };
        let warnings = &mut self.state.borrow_mut().warnings;
        if warnings.len() < MAX_WARNINGS {
            warnings.extend(schema::rejection(self.options.workload, &reply.body));
        }
        Ok(reply)
    }

    fn give_up(&self, client: usize) -> Unanswered {
        let request = self.state.borrow_mut().requests.remove(&client);
        if let Some(Request { node, kind, stray: Some(body), .. }) = &request {
            let problem = "without `in_reply_to`, which must be the request's `msg_id`";
            self.blame(*node, &format!("answered {kind:?} {problem}: {}", shortened(body)));
        }
        Unanswered { client, misdirected: request.and_then(|request| request.misdirected) }
    }

    /// Drops what waits for a node, and ends the open requests to it.
    pub(crate) fn disconnect(&self, node: usize) {
        self.inboxes[node].is_up.set(false);
        self.inboxes[node].lines.take();
        self.state.borrow_mut().requests.retain(|_, request| request.node != node);
    }

    pub(crate) fn send(&self, sender: Peer, source: Peer, to: Peer, body: &str) {
        if let Peer::Node(node) = sender {
            cross(node, Boundary::Send, body);
        }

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
        self.options.log_net_send.then(|| self.log("send", &envelope));
        if !envelope.is_between_servers() {
            return self.deliver(envelope);
        }
        let (mut late_ms, mut copies) = (0, Vec::new());
        if let (Peer::Node(from), Peer::Node(to), true) = (sender, to, sender != to) {
            let mut nemesis = self.recorder.nemesis.borrow_mut();
            let Delivery::Late(delay_ms) = nemesis.delivery(from, to, id, None) else { return self.keep(envelope) };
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
        if due <= envelope.sent {
            drop(state);
            return self.deliver(envelope);
        }
        state.bytes_under_way += envelope.body.len();
        if state.bytes_under_way > MAX_WAITING {
            self.recorder
                .abort(format!("the nodes flood the network: more than {} MiB are under way", MAX_WAITING >> 20));
        }
        state.under_way.insert((due, envelope.id), envelope);
    }

    /// Delivers the messages that are due. The caller does so every millisecond.
    pub(crate) fn flush(&self) {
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
        self.options.log_net_recv.then(|| self.log("recv", &envelope));
        let body = || serde_json::from_str::<Json>(&envelope.body).unwrap_or_default();
        match envelope.to {
            Peer::Node(node) => self.enqueue(node, &envelope),
            Peer::Client(client) => envelope.operation = self.answer(client, &envelope, body()),
            Peer::Service(service) => {
                let (request, client) = (body(), envelope.source.name(&self.recorder.nodes));
                let mut reply =
                    self.state.borrow_mut().services.handle(service, &client, &request, &mut self.chance.clone());
                reply["in_reply_to"] = request["msg_id"].clone();
                self.send(envelope.to, envelope.to, envelope.source, &reply.to_string());
            }
        }
        self.keep(envelope);
    }

    fn enqueue(&self, node: usize, envelope: &Envelope) {
        cross(node, Boundary::Receive, &envelope.body);

        let inbox = &self.inboxes[node];
        let (mut held, mut lines) = (inbox.held.borrow_mut(), inbox.lines.borrow_mut());
        let waiting = held.as_mut().filter(|_| matches!(envelope.sender, Peer::Node(_))).unwrap_or(&mut lines);
        *waiting += &envelope.line(&self.recorder.nodes);
        if waiting.len() > MAX_WAITING {
            self.blame(
                node,
                &format!("is flooded, or does not read its input: more than {} MiB wait for it", MAX_WAITING >> 20),
            );
        }
        inbox.has_lines.notify_one();
    }

    /// Completes the request that a message answers, and returns its operation. Late replies are dropped.
    fn answer(&self, client: usize, envelope: &Envelope, body: Json) -> Option<u64> {
        self.note_wrong_client(client, envelope.sender, &body);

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
        _ = reply.send(Reply { sender: envelope.sender, body });
        operation
    }

    /// If `client` never sent the request that a reply names, marks the open requests that the reply would fit.
    fn note_wrong_client(&self, client: usize, sender: Peer, reply: &Json) {
        let State { requests, last_ids, .. } = &mut *self.state.borrow_mut();
        let id = reply["in_reply_to"].as_u64();
        let only_greets = client < self.inboxes.len();
        if !only_greets && id <= last_ids.get(&client).copied() {
            return;
        }

        let kind = reply["type"].as_str().and_then(|kind| kind.strip_suffix("_ok"));
        for open in requests.values_mut() {
            if sender == Peer::Node(open.node) && id == Some(open.id) && kind == Some(&open.kind) {
                open.misdirected = Some(client);
            }
        }
    }

    fn keep(&self, envelope: Envelope) {
        let mut state = self.state.borrow_mut();
        // Of the clients' messages, the diagram shows only those of operations.
        if state.kept < MAX_KEPT && (envelope.operation.is_some() || envelope.is_between_servers()) {
            state.kept += envelope.body.len() + size_of::<Envelope>();
            state.journal.push(envelope);
        }
    }

    fn log(&self, what: &str, envelope: &Envelope) {
        let line = envelope.line(&self.recorder.nodes);
        _ = writeln!(std::io::stderr(), "{what} {}", shakedown_results::visible(line.trim_end()));
    }
}

/// In the simulation, a fault may wait for a message of this type.
fn cross(node: usize, boundary: Boundary, body: &str) {
    boundaries::cross(node, boundary, || {
        let body: Json = serde_json::from_str(body).unwrap_or_default();
        Detail::Datagram(body["type"].to_string().into_bytes())
    });
}
