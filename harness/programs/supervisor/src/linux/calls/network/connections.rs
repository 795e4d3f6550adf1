//! The calls that create, name and connect sockets.

use libc::*;
use rustix::io::Errno;

use super::{Role, Socket, addresses, ask, unix};
use crate::linux::Context;
use crate::linux::calls::status::Inode;
use crate::linux::calls::{Call, Descriptor, Failure, Handled, Outcome, blocking};
use crate::linux::protocol::{Readiness, SocketCall, SocketId};
use crate::linux::tracer::Tracer;
use crate::linux::tracer::host::Source;

const DESCRIPTOR_FLAGS: i32 = SOCK_NONBLOCK | SOCK_CLOEXEC;

/// The default of `net.core.somaxconn`.
const LONGEST_BACKLOG: usize = 4_096;

pub(crate) fn socket(tracer: &mut Tracer, call: &mut Call, family: i32, kind: i32, protocol: i32) -> Handled {
    let role = match (family, kind & !DESCRIPTOR_FLAGS, protocol) {
        (AF_UNIX, ..) | (AF_NETLINK, _, NETLINK_ROUTE) => return Ok(Outcome::Pass),
        (AF_INET | AF_INET6, SOCK_STREAM, 0 | IPPROTO_TCP) => Role::Unconnected,
        (AF_INET | AF_INET6, SOCK_DGRAM, 0 | IPPROTO_UDP) => Role::Datagrams,
        (_, kind, _) => {
            let is_known = matches!(family, AF_INET | AF_INET6 | AF_NETLINK);
            let error = if is_known { Errno::PROTONOSUPPORT } else { Errno::AFNOSUPPORT };
            let what = format!("a socket of family {family}, type {kind} and protocol {protocol}");
            return Err(tracer.refuse(call, what, error));
        }
    };

    let id = next_id(tracer);
    let new = NewSocket { id, role, is_v6: family == AF_INET6, flags: kind, readiness: Readiness::default() };
    let number = new.install(tracer, call)?;

    let descriptor = tracer.descriptor(call, number)?;
    let program = tracer.process(call.process).program;
    ask(tracer, call, &descriptor, SocketCall::Open { program, is_stream: role != Role::Datagrams })?;
    Ok(Outcome::Return(number.into()))
}

fn next_id(tracer: &mut Tracer) -> SocketId {
    tracer.network.next_id += 1;
    tracer.network.next_id
}

struct NewSocket {
    id: SocketId,
    role: Role,
    is_v6: bool,
    flags: i32,
    readiness: Readiness,
}

impl NewSocket {
    /// Turns the call into one that creates a doorbell. Returns the program's descriptor.
    fn install(self, tracer: &mut Tracer, call: &mut Call) -> Result<i32, Failure> {
        call.replace(SYS_socket, &[AF_UNIX as u64, (SOCK_STREAM | self.flags & DESCRIPTOR_FLAGS) as u64]);
        let number = tracer.perform(call)? as i32;
        let descriptor = tracer.descriptor(call, number)?;

        let mut doorbell = tracer.network.connector.connect(&descriptor.file).context("connecting a doorbell")?;
        doorbell.set(self.readiness, &descriptor.file);
        tracer.hosts[call.host]
            .epoll
            .add(&doorbell.ours, 0, Source::Doorbell(self.id).token())
            .context("watching a doorbell")?;

        let inode = Inode::new(&descriptor.status);
        tracer.network.by_inode.insert(inode, self.id);
        let socket = Socket {
            host: call.host,
            inode,
            is_v6: self.is_v6,
            role: self.role,
            doorbell,
            destination_levels: [].into(),
        };
        tracer.network.sockets.insert(self.id, socket);
        Ok(number)
    }
}

pub(crate) fn bind(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let bytes = addresses::read(call.thread, call.arguments[1], call.int(2))?;
    if tracer.network.socket_of(&descriptor).is_none() {
        return unix::bind(tracer, call, &bytes);
    }

    // The last owner of the port may just have been closed.
    tracer.serve_descriptors(call.host);

    let address = addresses::decode(&bytes)?;
    ask(tracer, call, &descriptor, SocketCall::Bind { address: addresses::to_v4(address), is_v6: address.is_ipv6() })?;
    Ok(Outcome::Return(0))
}

pub(crate) fn listen(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let Some(id) = tracer.network.socket_of(&descriptor) else { return Ok(Outcome::Pass) };

    ask(tracer, call, &descriptor, SocketCall::Listen { backlog: LONGEST_BACKLOG.min(call.int(1) as usize) })?;
    tracer.network.socket(id).role = Role::Listener;
    Ok(Outcome::Return(0))
}

pub(crate) fn connect(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let address = addresses::read(call.thread, call.arguments[1], call.int(2))?;
    let Some(id) = tracer.network.socket_of(&descriptor) else {
        unix::check_peer(tracer, call, &address)?;
        return blocking::acquire(tracer, call);
    };

    match tracer.network.socket(id).role {
        Role::Listener | Role::Connected => Err(Errno::ISCONN.into()),
        Role::Connecting => finish_connecting(tracer, call, id, descriptor),
        // The C library dissolves the association only to connect the socket again.
        Role::Datagrams if addresses::family(&address)? == AF_UNSPEC => Ok(Outcome::Return(0)),
        role => {
            ask(tracer, call, &descriptor, SocketCall::Connect(addresses::decode_receiver(&address)?))?;
            if role == Role::Datagrams {
                return Ok(Outcome::Return(0));
            }

            tracer.network.socket(id).role = Role::Connecting;
            if descriptor.is_blocking() {
                finish_connecting(tracer, call, id, descriptor)
            } else {
                Err(Errno::INPROGRESS.into())
            }
        }
    }
}

fn finish_connecting(tracer: &mut Tracer, call: &mut Call, id: SocketId, descriptor: Descriptor) -> Handled {
    let readiness = tracer.network.socket(id).doorbell.readiness;
    if !readiness.is_writable {
        if !descriptor.is_blocking() {
            return Err(Errno::ALREADY.into());
        }
        tracer.network.socket(id).doorbell.hides_failure = true;
        return blocking::wait_for(call, descriptor, POLLOUT).map_err(|_| Errno::INPROGRESS.into());
    }

    if !readiness.is_write_closed {
        tracer.network.socket(id).role = Role::Connected;
        return Ok(Outcome::Return(0));
    }

    let error = ask(tracer, call, &descriptor, SocketCall::TakeError)?.number as i32;

    // As on Linux, the socket may connect again.
    if tracer.network.socket(id).doorbell.hides_failure {
        let program = tracer.process(call.process).program;
        ask(tracer, call, &descriptor, SocketCall::Open { program, is_stream: true })?;
        tracer.network.socket(id).role = Role::Unconnected;
    }
    Err(Errno::from_raw_os_error(if error == 0 { ECONNABORTED } else { error }).into())
}

pub(crate) fn accept(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let Some(listener) = tracer.network.socket_of(&descriptor) else {
        return blocking::attempt_on(tracer, call, descriptor, POLLIN);
    };

    let listener = tracer.network.socket(listener);
    let is_v6 = listener.is_v6;
    if listener.role != Role::Listener {
        return Err(Errno::INVAL.into());
    }

    let is_readable = listener.doorbell.readiness.is_readable;
    let id = next_id(tracer);
    let accepted = if is_readable {
        ask(tracer, call, &descriptor, SocketCall::Accept { new: id })
    } else {
        Err(Errno::AGAIN.into())
    };
    let output = match accepted {
        Err(Failure::Errno(Errno::AGAIN)) if descriptor.is_blocking() => {
            return blocking::wait_for(call, descriptor, POLLIN);
        }
        other => other?,
    };

    let flags = if call.number == SYS_accept4 { call.int(3) } else { 0 };
    let new = NewSocket { id, role: Role::Connected, is_v6, flags, readiness: output.accepted };
    let number = new.install(tracer, call).inspect_err(|_| tracer.hosts[call.host].closed_sockets.push(id))?;

    let peer = addresses::encode(output.address.ok_or(Errno::NOTCONN)?, is_v6);
    addresses::write(call.thread, call.arguments[1], call.arguments[2], &peer)?;
    Ok(Outcome::Return(number.into()))
}

pub(crate) fn shut_down(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let Some(id) = tracer.network.socket_of(&descriptor) else { return Ok(Outcome::Pass) };
    let socket = tracer.network.socket(id);

    match (socket.role, call.int(1)) {
        (Role::Listener, SHUT_WR) => {}
        // Servers do this to end the `accept` of another thread.
        (Role::Listener, SHUT_RD | SHUT_RDWR) => {
            socket.role = Role::Unconnected;
            socket.doorbell.raise(Readiness { is_readable: true, is_read_closed: true, ..Readiness::default() }, true);
            tracer.hosts[call.host].closed_sockets.push(id);
        }
        (_, how @ (SHUT_RD | SHUT_WR | SHUT_RDWR)) => _ = ask(tracer, call, &descriptor, SocketCall::ShutDown { how })?,
        _ => return Err(Errno::INVAL.into()),
    }
    Ok(Outcome::Return(0))
}

pub(crate) fn name(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let Some(id) = tracer.network.socket_of(&descriptor) else { return Ok(Outcome::Pass) };

    let request = if call.number == SYS_getsockname { SocketCall::LocalAddress } else { SocketCall::PeerAddress };
    let address = ask(tracer, call, &descriptor, request)?.address.ok_or(Errno::NOTCONN)?;

    let bytes = addresses::encode(address, tracer.network.socket(id).is_v6);
    addresses::write(call.thread, call.arguments[1], call.arguments[2], &bytes)?;
    Ok(Outcome::Return(0))
}
