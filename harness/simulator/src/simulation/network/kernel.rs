//! The network stacks of all hosts in the harsh simulation. A kernel keeps working while its process is suspended or dead,
//! and stops with the power of its machine.
//!
//! ```text
//!   tokio::net ──► calls ──► socket ──► tcp ──packet──► network (fabric: when?) ──► wire (turmoil) ──► the peer's kernel
//! ```
//!
//! turmoil's own TCP has no windows and no timers. That of turmoil-net 0.1 has no timers, no keepalive, and no way to
//! remove a socket without closing it.

mod calls;
mod localhost;
mod network;
mod packet;
mod ports;
mod socket;
mod tcp;
mod wire;

use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use shakedown_machine::kernel::{Keepalive, Options};
use shakedown_record::spans::SpanContext;

use crate::simulation::host::Host;
use crate::simulation::host::current::step;
use crate::simulation::scheduling::choices::Chooser;
use packet::{Kind, Link, Packet, Route, SocketId};
use ports::Ports;
use socket::{Datagrams, Owner, Role, Socket};
use tcp::Connection;

pub(crate) use calls::Descriptor;
pub use localhost::Exchanges;
pub(crate) use localhost::NameServer;
pub(crate) use network::Network;
pub(crate) use tcp::LONGEST_TIMEOUT_MS;
pub(crate) use wire::first_address_of;

/// The keepalive of clients and stand-ins. They are not under test, so they must not wait forever for a machine that has
/// lost power, nor keep its locks. Its probes outlast the longest outage.
const KEEPALIVE_OF_OTHERS: Keepalive = Keepalive { idle_ms: 10_000, interval_ms: 10_000, probes: 15 };

thread_local! {
    static KERNEL: RefCell<Option<Kernel>> = const { RefCell::new(None) };
}

pub(crate) fn install(kernel: Option<Kernel>) {
    KERNEL.set(kernel);
}

/// Returns `None` if the run of this thread has no kernel.
pub(crate) fn with<R>(act: impl FnOnce(&mut Kernel) -> R) -> Option<R> {
    KERNEL.try_with(|kernel| kernel.borrow_mut().as_mut().map(act)).ok()?
}

pub(crate) struct Kernel {
    machines: Vec<Machine>,
    own_nodes: usize,
    /// The ends of connections that never answer again, not even with a reset.
    vanished: BTreeSet<SocketId>,
    /// Indexed by [`SocketId`].
    sockets: Vec<Option<Box<Socket>>>,
    chooser: Arc<Chooser>,
    /// The connections that may have something to send.
    active: Vec<SocketId>,
    /// Datagrams, and resets for unknown connections.
    outbox: Vec<Packet>,
    timers: BinaryHeap<Reverse<(u64, SocketId)>>,
    /// The hosts whose sockets have changed.
    woken: Vec<Host>,
    /// The operation for which each client program works. Its writes belong to that operation.
    pub operations: BTreeMap<u32, SpanContext>,
    /// The programs whose [`localhost`] leads to a node, each with that node.
    pub homes: BTreeMap<u32, Host>,
    /// If set, these are the only ports of the clients' [`localhost`] that lead to a node.
    pub published: Option<BTreeMap<u16, SocketAddr>>,
    /// It answers on each host, without the network.
    pub name_server: Option<NameServer>,
    /// The writes and the reads of the tests that run on a node, since they were last taken.
    pub exchanges_on_nodes: Exchanges,
}

struct Machine {
    address: IpAddr,
    /// Only clients and stand-ins still reach it there, as through a load balancer. They are not under test.
    former_addresses: Vec<IpAddr>,
    has_power: bool,
    /// The keepalive of all sockets that do not ask for an earlier one.
    keepalive: Option<Keepalive>,
    ports: Ports,
    /// The ports on which it has ever listened.
    served_ports: BTreeSet<u16>,
    /// The address of its last connection that was refused, or had no route.
    refused: Option<SocketAddr>,
    sockets_opened: u32,
}

impl Kernel {
    /// The service's own nodes come first.
    pub(crate) fn new(addresses: &[IpAddr], own_nodes: usize, chooser: Arc<Chooser>) -> Kernel {
        let machines = addresses.iter().enumerate().map(|(host, &address)| Machine {
            address,
            former_addresses: Vec::new(),
            has_power: true,
            keepalive: (host >= own_nodes).then_some(KEEPALIVE_OF_OTHERS),
            ports: Ports::default(),
            served_ports: BTreeSet::new(),
            refused: None,
            sockets_opened: 0,
        });

        Kernel {
            machines: machines.collect(),
            own_nodes,
            vanished: BTreeSet::new(),
            sockets: Vec::new(),
            chooser,
            active: Vec::new(),
            outbox: Vec::new(),
            timers: BinaryHeap::new(),
            woken: Vec::new(),
            operations: BTreeMap::new(),
            homes: BTreeMap::new(),
            published: None,
            name_server: None,
            exchanges_on_nodes: Exchanges::default(),
        }
    }

    fn socket(&mut self, id: SocketId) -> Option<&mut Socket> {
        self.sockets[id.0].as_deref_mut()
    }

    fn connection(&mut self, id: SocketId) -> Option<&mut Connection> {
        self.socket(id)?.connection()
    }

    fn find(&self, is_wanted: impl Fn(&Socket) -> bool) -> Vec<SocketId> {
        (0..self.sockets.len())
            .filter(|id| self.sockets[*id].as_deref().is_some_and(&is_wanted))
            .map(SocketId)
            .collect()
    }

    fn create(&mut self, id: SocketId, host: Host, role: Role) -> &mut Socket {
        let machine = &mut self.machines[host];
        machine.sockets_opened += 1;

        let options = Options { keepalive: machine.keepalive, ..Options::DEFAULT };
        self.sockets[id.0].insert(Box::new(Socket::new(host, machine.sockets_opened, options, role)))
    }

    fn close(&mut self, id: SocketId) {
        let Some(socket) = &mut self.sockets[id.0] else { return };
        self.machines[socket.host].ports.release(id, socket.address.port());
        let owner = std::mem::replace(&mut socket.owner, Owner::Kernel);
        socket.waker = None;

        match &mut socket.role {
            Role::Stream(stream) => {
                match owner {
                    Owner::Process => stream.connection.close(step()),
                    Owner::Listener(_) => stream.connection.abort(),
                    Owner::Kernel => {}
                }
                self.active.push(id);
            }
            Role::Listener(_) => {
                self.sockets[id.0] = None;
                self.find(|socket| socket.owner == Owner::Listener(id))
                    .into_iter()
                    .for_each(|waiting| self.close(waiting));
            }
            Role::Unconnected | Role::Datagrams(_) => self.sockets[id.0] = None,
        }
    }

    /// Closes the sockets of a process. With `sudden`, it has ended before its writes of this step.
    pub(crate) fn close_all(&mut self, host: Host, sudden: bool) {
        if sudden {
            self.outbox.retain(|packet| packet.route.from.host != host || packet.kind != Kind::Datagram);
        }

        for id in self.find(|socket| socket.host == host) {
            if sudden && let Some(connection) = self.connection(id) {
                connection.outgoing.drop_fresh_data();
            }
            self.close(id);
        }
    }

    /// Forgets the sockets of a machine without telling their peers. Returns the number of its connections.
    pub(crate) fn power_off(&mut self, host: Host) -> u64 {
        self.machines[host].has_power = false;
        self.outbox.retain(|packet| packet.route.from.host != host);

        let mut connections = 0;
        for id in self.find(|socket| socket.host == host) {
            let mut socket = self.sockets[id.0].take().expect("it was just found");
            self.machines[host].ports.release(id, socket.address.port());
            connections += u64::from(socket.established().is_ok());
        }
        connections
    }

    pub(crate) fn power_on(&mut self, host: Host) {
        self.machines[host].has_power = true;
    }

    /// Gives a machine an address that none has had.
    pub(crate) fn move_machine(&mut self, host: Host) -> IpAddr {
        const FIRST: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);

        let moves: usize = self.machines.iter().map(|machine| machine.former_addresses.len()).sum();
        let address = Ipv4Addr::from_bits(FIRST.to_bits() + moves as u32).into();
        let machine = &mut self.machines[host];
        machine.former_addresses.push(std::mem::replace(&mut machine.address, address));
        address
    }

    /// Resets both ends of all connections between these hosts and others. Returns their number.
    pub(crate) fn reset(&mut self, hosts: &[Host]) -> u64 {
        let mut connections = Vec::new();
        for id in self.find(Socket::is_stream) {
            let Some(Ok(connection)) = self.socket(id).map(Socket::established) else { continue };
            let route = connection.route;
            if !route.is_loopback() && (hosts.contains(&route.from.host) || hosts.contains(&route.to.host)) {
                connection.reset();
                connections.push(id.min(id.peer()));
                self.active.push(id);
                self.announce(id);
            }
        }

        connections.dedup();
        connections.len() as u64
    }

    /// True if a socket accepts connections to this port of the host's address.
    pub(crate) fn is_listening(&self, host: Host, port: u16) -> bool {
        self.has_listener(host, (self.machines[host].address, port).into())
    }

    fn has_listener(&self, host: Host, address: SocketAddr) -> bool {
        let mut bound = self.machines[host].ports.bound_to(address);
        bound.any(|id| matches!(self.sockets[id.0].as_deref(), Some(Socket { role: Role::Listener(_), .. })))
    }

    pub(crate) fn has_any_listener(&self, host: Host) -> bool {
        self.machines[host]
            .served_ports
            .iter()
            .any(|port| self.has_listener(host, (Ipv4Addr::UNSPECIFIED, *port).into()))
    }

    pub(crate) fn served_ports(&self, host: Host) -> Vec<u16> {
        self.machines[host].served_ports.iter().copied().collect()
    }

    pub(crate) fn take_refused(&mut self, host: Host) -> Option<SocketAddr> {
        self.machines[host].refused.take()
    }

    pub(crate) fn take_woken(&mut self) -> Vec<Host> {
        std::mem::take(&mut self.woken)
    }

    /// The step by which every connection that has lost segments will have sent them again.
    fn last_retransmission(&mut self) -> Option<u64> {
        /// Younger segments are probably on their way.
        const LATE_MS: u64 = 10;

        let connections = self.sockets.iter_mut().flatten().filter_map(|socket| socket.connection());
        let waiting = connections.filter(|connection| !connection.is_over() && connection.outgoing.awaits_ack());

        let timers = waiting.filter_map(|connection| connection.outgoing.timer.as_ref());
        timers.filter(|timer| timer.since + LATE_MS < step()).map(|timer| timer.expires).max()
    }

    /// The first step in which a socket may send. It may lie in the past.
    fn next_step(&self) -> u64 {
        if !self.active.is_empty() || !self.outbox.is_empty() {
            return 0;
        }
        self.timers.peek().map_or(u64::MAX, |Reverse((due, _))| *due)
    }

    /// Wakes the process of a socket, unless that is a connection without a change.
    fn announce(&mut self, id: SocketId) {
        let Some(socket) = &mut self.sockets[id.0] else { return };
        let has_changed = socket.connection().is_none_or(|connection| std::mem::take(&mut connection.has_changed));

        if has_changed && let Some(waker) = &socket.waker {
            waker.wake_by_ref();
            self.woken.push(socket.host);
        }
    }

    fn transmit(&mut self, now: u64, link: &mut dyn Link) {
        while let Some(&Reverse((due, id))) = self.timers.peek()
            && due <= now
        {
            self.timers.pop();
            self.active.push(id);
        }

        // A runtime that shuts down drops its tasks in any order, so the order of the calls must not matter.
        let mut active = std::mem::take(&mut self.active);
        active.sort_unstable();
        active.dedup();
        for id in active {
            self.transmit_from(id, now, link);
        }

        for mut packet in std::mem::take(&mut self.outbox) {
            link.send(&mut packet);
        }
    }

    fn transmit_from(&mut self, id: SocketId, now: u64, link: &mut dyn Link) {
        let Some(socket) = self.sockets[id.0].as_deref_mut() else { return };
        let Role::Stream(stream) = &mut socket.role else { return };
        let connection = &mut stream.connection;
        connection.transmit(now, link);
        if stream.vanishes && self.vanished.insert(id) {
            connection.reset();
        }

        let is_reachable = match socket.owner {
            Owner::Process => true,
            Owner::Listener(_) => connection.outgoing.is_syn_acknowledged(),
            Owner::Kernel => false,
        };
        if connection.is_over() && !is_reachable {
            self.sockets[id.0] = None;
            return;
        }

        // A timer that fires too early does no harm, so none is removed.
        let timeout = connection.next_timeout();
        if timeout < u64::MAX && (timeout < socket.timer || socket.timer <= now) {
            socket.timer = timeout;
            self.timers.push(Reverse((timeout, id)));
        }
        self.announce(id);
    }

    fn receive(&mut self, packet: Packet, now: u64, link: &mut dyn Link) {
        if !self.machines[packet.route.to.host].has_power {
            return;
        }

        let id = packet.route.sender.peer();
        match packet.kind {
            Kind::Datagram => self.receive_datagram(packet, link),
            _ if self.vanished.contains(&id) => {}
            Kind::Syn if id.is_accepted() && self.socket(id).is_none() => self.receive_syn(packet, now, link),
            _ => self.receive_segment(packet, now, link),
        }
    }

    /// The socket that gets a datagram or a new connection. Among those that share a port, the sender's port decides.
    fn receiver_of(&self, packet: &Packet) -> Option<SocketId> {
        let Route { from, to, .. } = packet.route;
        let mut candidates = Vec::new();
        for id in self.machines[to.host].ports.bound_to(self.address_at_receiver(packet.route)) {
            match (&self.sockets[id.0].as_ref()?.role, packet.kind) {
                (Role::Listener(_), Kind::Syn) | (Role::Datagrams(Datagrams { peer: None, .. }), Kind::Datagram) => {
                    candidates.push(id)
                }
                (Role::Datagrams(datagrams), Kind::Datagram) if datagrams.peer == Some(from.address) => {
                    return Some(id);
                }
                _ => {}
            }
        }
        Some(candidates[usize::from(from.address.port()).checked_rem(candidates.len())?])
    }

    fn receive_datagram(&mut self, packet: Packet, link: &mut dyn Link) {
        link.arrived(&packet);

        let Some(id) = self.receiver_of(&packet) else { return };
        if let Some(Socket { role: Role::Datagrams(datagrams), options, .. }) = self.socket(id) {
            datagrams.receive(packet, options);
            self.announce(id);
        }
    }

    fn receive_syn(&mut self, packet: Packet, now: u64, link: &mut dyn Link) {
        let route = packet.route.reversed();
        if let Some(id) = self.receiver_of(&packet)
            && let Some(&mut Socket { role: Role::Listener(ref listener), options, .. }) = self.socket(id)
        {
            // Linux ignores the packet, so the client tries again.
            if listener.established.len() > listener.backlog {
                return;
            }

            let socket =
                self.create(route.sender, route.from.host, Role::stream(Connection::open(route, options), None));
            socket.address = route.from.address;
            socket.owner = Owner::Listener(id);
        }
        self.receive_segment(packet, now, link);
    }

    fn receive_segment(&mut self, packet: Packet, now: u64, link: &mut dyn Link) {
        let id = packet.route.sender.peer();
        let Some(connection) = self.connection(id).filter(|connection| !connection.is_broken()) else {
            return self.refuse(&packet, link);
        };

        let was_connecting = connection.is_connecting();
        connection.receive(packet, now, link);
        if was_connecting && !connection.is_connecting() && !connection.is_broken() {
            self.offer(id);
        }

        self.active.push(id);
        self.announce(id);
    }

    fn refuse(&mut self, packet: &Packet, link: &mut dyn Link) {
        if packet.kind == Kind::Syn {
            self.machines[packet.route.from.host].refused = Some(packet.route.to.address);
        }
        if packet.kind != Kind::Data {
            link.arrived(packet);
        }
        if packet.kind != Kind::Reset {
            self.outbox.push(Packet::new(packet.route.reversed(), Kind::Reset));
        }
    }

    /// Passes an established connection to its listener, if it has one.
    fn offer(&mut self, id: SocketId) {
        if let Some(&mut Socket { owner: Owner::Listener(parent), .. }) = self.socket(id)
            && let Some(Socket { role: Role::Listener(listener), .. }) = self.socket(parent)
        {
            listener.established.push_back(id);
            self.announce(parent);
        }
    }
}
