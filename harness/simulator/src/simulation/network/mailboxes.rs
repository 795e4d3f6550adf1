//! Delivers datagrams: from the sender to the fabric, and from there to the receiver's port when they are due.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use rustc_hash::FxHashMap;
use shakedown_checkers::sorting::SharedSort;
use shakedown_record::spans::{SpanContext, SpanId};
use shakedown_system::{Address, Datagrams, Sent, Socket};

use super::boundaries::{self, Boundary};
use super::fabric::{Due, Fabric};
use super::udp::{Endpoint, Transit, Udp};
use crate::simulation::host::{Host, Instance, LinkRules, Ticket, host_context};
use crate::simulation::trace::spans;

/// The capacity of a port. Further datagrams are dropped, as in a kernel.
const CAPACITY: usize = 4096;
/// The first port for automatic assignment.
const FIRST_FREE_PORT: u16 = 49_152;
/// A host with more open requests than free ports goes on here, as a machine that is tuned for load tests would.
const FIRST_SPARE_PORT: u16 = 8_192;

/// All ports of all hosts.
pub(crate) struct Mailboxes {
    names: Arc<[Arc<str>]>,
    hosts: FxHashMap<Arc<str>, Host>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Sent in this step, in order.
    sent: Vec<Datagram>,
    in_flight: InFlight,
    ports: FxHashMap<(Instance, u16), Arc<Mutex<Port>>>,
    /// True once a second process of a node has bound a port.
    has_twins: bool,
    /// The last port assigned on each host. Ports are not reused soon, so that late datagrams for a closed socket do
    /// not reach another socket.
    assigned: BTreeMap<Instance, u16>,
    /// For each client and each of its traces, the latest message that the client has sent. The keys are the first
    /// spans of the traces.
    traces: FxHashMap<Client, BTreeMap<SpanId, SpanContext>>,
    /// Only in a run whose datagrams travel on turmoil's links.
    udp: Option<Udp>,
}

/// The host and the port of a client.
type Client = (Host, u16);

/// The datagrams that are on their way.
#[derive(Default)]
struct InFlight {
    /// Each step with the datagrams that arrive in it, sorted by step. The datagrams are in the order of sending.
    by_arrival: VecDeque<(u64, Vec<Datagram>)>,
    /// Empty lists of earlier steps, kept for their memory.
    spare: Vec<Vec<Datagram>>,
    /// The datagrams that wait for an event, by the numbers of their tickets. Each has its earliest arrival.
    held: Vec<(u64, Datagram)>,
}

impl InFlight {
    fn schedule(&mut self, due: u64, datagram: Datagram) {
        let place = self.by_arrival.binary_search_by_key(&due, |(step, _)| *step).unwrap_or_else(|place| {
            self.by_arrival.insert(place, (due, self.spare.pop().unwrap_or_default()));
            place
        });
        self.by_arrival[place].1.push(datagram);
    }

    fn release(&mut self, ticket: Ticket, due: u64, fabric: &mut Fabric) {
        let (earliest, datagram) = self.held[ticket.number].clone();
        let due = due.max(earliest);
        if !ticket.is_copy {
            fabric.postpone(datagram.message, due);
        }
        self.schedule(due, datagram);
    }

    /// Passes on the datagrams that arrive in this step or earlier.
    fn deliver_until(&mut self, step: u64, mut deliver: impl FnMut(Datagram)) {
        debug_assert!(self.by_arrival.iter().is_sorted_by_key(|(due, _)| *due), "datagrams are sorted by arrival");

        while let Some((_, mut arriving)) = self.by_arrival.pop_front_if(|(due, _)| *due <= step) {
            arriving.drain(..).for_each(&mut deliver);
            self.spare.push(arriving);
        }
    }
}

#[derive(Clone)]
struct Datagram {
    from: (Instance, u16),
    to: (Host, u16),
    bytes: Vec<u8>,
    /// The position in the fabric's list of messages, once it was accepted.
    message: usize,
    /// The span for which it was sent.
    cause: Option<SpanContext>,
    /// Its number on a link of turmoil. The receiver then takes the bytes from turmoil's socket.
    on_link: Option<u64>,
    /// A random number that selects a bit to flip.
    altered_by: Option<u64>,
}

#[derive(Default)]
struct Port {
    arrived: VecDeque<Datagram>,
    /// The wakers of the tasks that wait for a datagram, including those that stopped waiting since the last datagram.
    waiting: Vec<Waker>,
}

impl Port {
    fn receive(&mut self, datagram: Datagram) {
        if self.arrived.len() < CAPACITY {
            self.arrived.push_back(datagram);
            self.waiting.drain(..).for_each(Waker::wake);
        }
    }

    fn poll_readable(&mut self, context: &Context<'_>) -> Poll<()> {
        if !self.arrived.is_empty() {
            return Poll::Ready(());
        }
        if !self.waiting.iter().any(|known| known.will_wake(context.waker())) {
            self.waiting.push(context.waker().clone());
        }
        Poll::Pending
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Mailboxes {
    pub(crate) fn new(names: Arc<[Arc<str>]>) -> Mailboxes {
        Mailboxes { hosts: names.iter().cloned().zip(0..).collect(), names, state: Mutex::default() }
    }

    /// Binds a port of a process, or any free port if `port` is 0.
    ///
    /// # Errors
    /// If the port is in use.
    pub(crate) fn bind(self: &Arc<Self>, process: Instance, port: u16) -> io::Result<Socket> {
        let mut state = lock(&self.state);
        let is_free = |port: &u16| !state.ports.contains_key(&(process, *port));
        let next =
            state.assigned.get(&process).map_or(FIRST_FREE_PORT, |last| last.checked_add(1).unwrap_or(FIRST_FREE_PORT));
        // The search starts after the last assigned port and wraps around. Spare ports come last.
        let found = if port == 0 {
            (next..=u16::MAX).chain(FIRST_FREE_PORT..next).chain(FIRST_SPARE_PORT..FIRST_FREE_PORT).find(is_free)
        } else {
            Some(port).filter(is_free)
        };
        let number = found.ok_or_else(|| io::Error::new(ErrorKind::AddrInUse, format!("port {port} is taken")))?;
        if port == 0 {
            state.assigned.insert(process, number);
        }

        state.has_twins |= process.is_second;
        let endpoint = state.udp.as_mut().map(|udp| udp.bind(process.host, number)).transpose()?;
        let own = (process, number);
        let port = Arc::clone(state.ports.entry(own).or_default());
        let mailboxes = Arc::clone(self);
        let exchanges = Mutex::default();
        let has_warned = AtomicBool::new(false);
        Ok(Socket::new(Box::new(Bound { mailboxes, own, port, endpoint, exchanges, has_warned })))
    }

    /// Makes all ports use turmoil's sockets. `addresses` has the address of each host.
    pub(in crate::simulation) fn use_udp(&self, addresses: Vec<IpAddr>) {
        lock(&self.state).udp = Some(Udp::new(addresses));
    }

    /// The state of a datagram on a link. One that arrives is forgotten.
    pub(in crate::simulation) fn take_transit(&self, number: u64) -> Transit {
        let Some(udp) = &mut lock(&self.state).udp else { return Transit::Lost };
        match udp.in_transit.get(&number).copied() {
            Some(Transit::Waits) => Transit::Waits,
            _ => udp.in_transit.remove(&number).unwrap_or(Transit::Lost),
        }
    }

    /// True if a process of the host has a port.
    pub(crate) fn is_bound(&self, host: Host) -> bool {
        lock(&self.state).ports.keys().any(|(process, _)| process.host == host)
    }

    /// Sorts the datagrams that a process sent while it was dropped, because their order is not deterministic.
    pub(crate) fn sort_last_messages(&self) {
        lock(&self.state)
            .sent
            .shared_sort_by(|one, other| (one.from, one.to, &one.bytes).cmp(&(other.from, other.to, &other.bytes)));
    }

    /// Drops what a host sent since the last call of [`Mailboxes::carry`].
    pub(crate) fn drop_sent(&self, host: Host) {
        lock(&self.state).sent.retain(|datagram| datagram.from.0.host != host);
    }

    /// Like [`Mailboxes::drop_sent`], but keeps the first few datagrams. `chance` decides how many. Returns the number
    /// of the others.
    pub(crate) fn split_sent(&self, host: Host, chance: u64) -> u64 {
        let sent = &mut lock(&self.state).sent;
        let is_own = |datagram: &Datagram| datagram.from.0.host == host;
        let all = sent.iter().filter(|datagram| is_own(datagram)).count() as u64;
        let (kept, mut seen) = (chance % (all + 1), 0);
        sent.retain(|datagram| {
            seen += u64::from(is_own(datagram));
            !is_own(datagram) || seen <= kept
        });
        all - kept
    }

    /// The step in which the last datagram that is on its way arrives.
    pub(crate) fn last_arrival(&self) -> Option<u64> {
        lock(&self.state).in_flight.by_arrival.back().map(|(due, _)| *due)
    }

    /// Lets all datagrams in flight arrive by this step, in their order.
    pub(crate) fn arrive_by(&self, latest: u64) {
        let in_flight = &mut lock(&self.state).in_flight;
        let on_time = in_flight.by_arrival.partition_point(|(due, _)| *due <= latest);
        for datagram in in_flight.by_arrival.split_off(on_time).into_iter().flat_map(|(_, datagrams)| datagrams) {
            in_flight.schedule(latest, datagram);
        }
    }

    /// The first step in which [`Mailboxes::carry`] has work. It may lie in the past.
    pub(crate) fn next_step(&self) -> u64 {
        let state = lock(&self.state);
        if !state.sent.is_empty() {
            return 0;
        }
        state.in_flight.by_arrival.front().map_or(u64::MAX, |(due, _)| due.saturating_sub(1))
    }

    /// Passes the datagrams sent since the last call to the fabric, and delivers those that arrive in the next step.
    pub(crate) fn carry(&self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64) {
        let State { sent, in_flight, ports, has_twins, udp, .. } = &mut *lock(&self.state);
        for mut datagram in sent.drain(..) {
            let (due, extra) = fabric.take_datagram(rules, datagram.from.0.host, datagram.to.0, &datagram.bytes, step);
            datagram.message = fabric.describe(datagram.bytes.len(), datagram.cause);
            let Due::At(due) = due else { continue };
            // turmoil can neither copy nor alter a datagram, so both happen beside its links.
            for after in extra.copies_after {
                in_flight.schedule(due + after, Datagram { on_link: None, ..datagram.clone() });
            }
            datagram.altered_by = extra.altered_by;
            if let Some(ticket) = extra.held {
                in_flight.held.push((due, Datagram { on_link: None, ..datagram.clone() }));
                if !ticket.is_copy {
                    continue;
                }
            }
            if let Some((udp, number)) = udp.as_mut().zip(datagram.on_link) {
                udp.in_transit.insert(number, Transit::Waits);
                datagram.bytes = Vec::new();
            }
            in_flight.schedule(due + extra.late_by, datagram);
        }
        for (ticket, delay) in rules.take_released() {
            in_flight.release(ticket, step + 1 + delay, fabric);
        }

        in_flight.deliver_until(step + 1, |datagram| {
            if let Some((udp, number)) = udp.as_mut().zip(datagram.on_link) {
                udp.in_transit.insert(number, Transit::Arrives);
            }
            let (host, number) = datagram.to;
            let mut is_bound = false;
            let mut port = |is_second| {
                let process = Instance { host, is_second };
                let port = ports.get(&(process, number))?;
                is_bound = true;
                rules.are_linked(datagram.from.0, process).then_some(port)
            };
            let (first, second) = (port(false), if *has_twins { port(true) } else { None });
            if is_bound && first.or(second).is_none() {
                fabric.count_loss();
                return;
            }

            fabric.deliver(rules, datagram.message, step);
            if let Some(second) = second {
                lock(second).receive(datagram.clone());
            }
            if let Some(first) = first {
                lock(first).receive(datagram);
            }
        });
    }
}

/// The latest messages between a server port and a client. They determine the trace of the next response.
#[derive(Default)]
struct Exchange {
    /// The latest request from the client.
    question: Option<SpanContext>,
    /// The latest trace in which this port has responded.
    answered: Option<SpanId>,
}

struct Bound {
    mailboxes: Arc<Mailboxes>,
    own: (Instance, u16),
    port: Arc<Mutex<Port>>,
    endpoint: Option<Arc<Endpoint>>,
    exchanges: Mutex<FxHashMap<Client, Exchange>>,
    /// True after a datagram to an unknown host.
    has_warned: AtomicBool,
}

impl Bound {
    /// True if others send requests to this port. Ports that were assigned automatically only receive answers.
    fn serves(&self) -> bool {
        !is_assigned(self.own.1)
    }

    /// Returns the span of the request that the next message to a client answers.
    ///
    /// Usually, this is the latest request from the client. But a replica may also answer a request that another node
    /// forwarded to it. The latest request that the client itself sent to the replica then belongs to an earlier trace,
    /// in which the replica has already responded.
    fn answers(&self, state: &State, client: Client) -> Option<SpanContext> {
        let traces = is_assigned(client.1).then(|| state.traces.get(&client))??;
        let mut exchanges = lock(&self.exchanges);
        let Exchange { question, answered } = exchanges.entry(client).or_default();
        let is_open = |cause: &SpanContext| Some(cause.root) > *answered;
        let handled = spans::handled().filter(|handled| traces.contains_key(&handled.root));
        // A response to a repeated request belongs to the same trace, even if the client has started another operation.
        if handled.is_some() && handled == *question {
            *answered = (*answered).max(handled.map(|handled| handled.root));
            return handled;
        }
        let latest = traces.last_key_value().map(|(_, asked)| *asked);
        let cause = question.filter(is_open).or(handled.filter(is_open)).or(latest)?;
        *answered = (*answered).max(Some(cause.root));
        question.filter(|question| question.root == cause.root).or(Some(cause))
    }
}

fn is_assigned(port: u16) -> bool {
    port >= FIRST_FREE_PORT
}

impl Drop for Bound {
    fn drop(&mut self) {
        lock(&self.mailboxes.state).ports.remove(&self.own);
    }
}

impl Datagrams for Bound {
    fn address(&self) -> Address {
        Address { host: Arc::clone(&self.mailboxes.names[self.own.0.host]), port: self.own.1 }
    }

    fn send(&self, to: &Address, bytes: &[u8]) {
        if let Some(&host) = self.mailboxes.hosts.get(&to.host) {
            boundaries::datagram(Boundary::Send, bytes);
            let to = (host, to.port);
            let mut state = lock(&self.mailboxes.state);
            let cause = if spans::ARE_WANTED.get() { spans::current(self.answers(&state, to)) } else { None };
            if let Some(cause) = cause.filter(|_| !self.serves()) {
                state.traces.entry((self.own.0.host, self.own.1)).or_default().insert(cause.root, cause);
            }
            // A datagram to the own host uses no link.
            let endpoint = self.endpoint.as_deref().filter(|_| host != self.own.0.host);
            let on_link = state.udp.as_mut().zip(endpoint).map(|(udp, endpoint)| udp.send(endpoint, to, bytes));
            let (from, bytes) = (self.own, bytes.to_vec());
            state.sent.push(Datagram { from, to, bytes, message: 0, cause, on_link, altered_by: None });
            host_context::count_activity();
        } else if !self.has_warned.swap(true, Ordering::Relaxed) {
            let names = self.mailboxes.names.join(", ");
            tracing::warn!("datagrams to {:?} are lost, because the hosts are {names}", &*to.host);
        }
    }

    fn readable(&self) -> Sent<'_, ()> {
        Box::pin(async {
            if self.serves() {
                spans::handle(None);
            }
            poll_fn(|context| lock(&self.port).poll_readable(context)).await;
        })
    }

    fn try_receive(&self) -> Option<(Address, Vec<u8>)> {
        let Datagram { from, mut bytes, message, cause, on_link, altered_by, .. } =
            lock(&self.port).arrived.pop_front()?;
        if let Some((endpoint, number)) = self.endpoint.as_deref().zip(on_link) {
            let State { udp, has_twins, .. } = &mut *lock(&self.mailboxes.state);
            bytes = udp.as_mut()?.receive(endpoint, number, *has_twins)?;
        }
        if let Some(bit) = altered_by.and_then(|chance| chance.checked_rem(8 * bytes.len() as u64)) {
            bytes[(bit / 8) as usize] ^= 1 << (bit % 8);
        }
        if let Some(cause) = cause.filter(|_| self.serves()) {
            let received = cause.with(SpanId::message(message));
            spans::handle(Some(received));
            if is_assigned(from.1) {
                // An earlier request may arrive later.
                let mut exchanges = lock(&self.exchanges);
                let question = &mut exchanges.entry((from.0.host, from.1)).or_default().question;
                if question.is_none_or(|known| known.span < received.span) {
                    *question = Some(received);
                }
            }
        }
        boundaries::datagram(Boundary::Receive, &bytes);
        Some((Address { host: Arc::clone(&self.mailboxes.names[from.0.host]), port: from.1 }, bytes))
    }
}

#[cfg(test)]
mod tests;
