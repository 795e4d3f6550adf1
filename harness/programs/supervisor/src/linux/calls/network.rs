//! TCP and UDP. The simulation owns each socket and answers its calls; the program holds only a [`Doorbell`].

pub(crate) mod addresses;
pub(crate) mod connections;
mod destinations;
mod doorbell;
pub(crate) mod options;
pub(crate) mod tables;
pub(crate) mod traffic;
pub(crate) mod unix;

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use rustix::io::Errno;

use super::status::Inode;
use super::{Call, Descriptor, Failure};
use crate::Error;
use crate::linux::Context;
use crate::linux::protocol::{Readiness, Report, SocketCall, SocketId, SocketOutput, SocketReply};
use crate::linux::tracer::Tracer;
use doorbell::{Connector, Doorbell};

pub(crate) struct Network {
    sockets: BTreeMap<SocketId, Socket>,
    by_inode: BTreeMap<Inode, SocketId>,
    next_id: SocketId,
    connector: Connector,
    /// The files of the Unix sockets that programs have bound.
    unix_files: BTreeSet<Inode>,
}

struct Socket {
    host: usize,
    inode: Inode,
    is_v6: bool,
    role: Role,
    doorbell: Doorbell,
    /// The levels at which it has asked for the destination of each datagram.
    destination_levels: BTreeSet<i32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Datagrams,
    Unconnected,
    Listener,
    /// No call of `connect` has reported the result yet. The connection may be established.
    Connecting,
    Connected,
}

impl Network {
    pub(crate) fn new() -> io::Result<Network> {
        Ok(Network {
            sockets: BTreeMap::new(),
            by_inode: BTreeMap::new(),
            next_id: 0,
            connector: Connector::new()?,
            unix_files: BTreeSet::new(),
        })
    }

    pub(crate) fn socket_of(&self, descriptor: &Descriptor) -> Option<SocketId> {
        self.by_inode.get(&Inode::new(&descriptor.status)).copied()
    }

    pub(crate) fn apply(&mut self, changes: &[(SocketId, Readiness)]) {
        for (id, readiness) in changes {
            if let Some(socket) = self.sockets.get_mut(id) {
                let is_queue = matches!(socket.role, Role::Datagrams | Role::Listener);
                let has_arrival = is_queue || readiness.unread_bytes > socket.doorbell.readiness.unread_bytes;
                socket.doorbell.raise(*readiness, has_arrival);
            }
        }
    }

    /// Returns true if these events of a doorbell mean that its last descriptor was closed.
    pub(crate) fn remove_if_closed(&mut self, id: SocketId, events: u32) -> bool {
        let Some(socket) = self.sockets.get(&id).filter(|socket| socket.doorbell.is_closed(events)) else {
            return false;
        };

        self.by_inode.remove(&socket.inode);
        self.sockets.remove(&id);
        true
    }

    fn socket(&mut self, id: SocketId) -> &mut Socket {
        self.sockets.get_mut(&id).expect("a descriptor keeps its socket open")
    }
}

/// Passes a call to the simulation's socket, and updates the doorbell.
fn ask(
    tracer: &mut Tracer,
    call: &Call,
    descriptor: &Descriptor,
    request: SocketCall,
) -> Result<SocketOutput, Failure> {
    let socket = tracer.network.socket_of(descriptor).ok_or(Errno::NOTSOCK)?;
    let reply = exchange(tracer, call.host, socket, request)?;

    tracer.ends_turn |= reply.ends_turn;
    tracer.network.socket(socket).doorbell.set(reply.readiness, &descriptor.file);
    Ok(reply.result.map_err(Errno::from_raw_os_error)?)
}

fn exchange(tracer: &mut Tracer, host: usize, socket: SocketId, call: SocketCall) -> Result<SocketReply, Error> {
    let closed = std::mem::take(&mut tracer.hosts[host].closed_sockets);

    tracer.channel.send(&Report::Socket { closed, socket, call }).context("passing on a socket call")?;
    tracer.channel.receive().context("receiving the result of a socket call")
}
