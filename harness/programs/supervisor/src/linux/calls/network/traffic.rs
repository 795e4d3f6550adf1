//! Sends and receives on simulated sockets.

use std::net::SocketAddr;

use libc::*;
use rustix::io::Errno;

use super::{Role, addresses, ask, destinations};
use crate::linux::calls::transfer::message::Message;
use crate::linux::calls::{Call, Descriptor, Failure, Handled, blocking};
use crate::linux::protocol::{SocketCall, SocketId};
use crate::linux::tracer::Tracer;

/// The largest payload of UDP over IPv4.
const LARGEST_DATAGRAM: usize = 65_507;

/// The most bytes that are offered to the simulation at once.
pub(crate) const PIECE: usize = 128 << 10;

pub(crate) fn receive(
    tracer: &mut Tracer,
    call: &mut Call,
    id: SocketId,
    descriptor: Descriptor,
    message: &Message,
) -> Handled {
    if message.flags & (MSG_ERRQUEUE | MSG_OOB) != 0 {
        return Err(Errno::AGAIN.into());
    }

    let socket = tracer.network.socket(id);
    let received = match socket.role {
        Role::Unconnected | Role::Listener => Err(Errno::NOTCONN.into()),
        Role::Connecting | Role::Connected if message.length() == 0 => Ok(0),
        _ if !socket.doorbell.readiness.is_readable => Err(Errno::AGAIN.into()),
        Role::Datagrams => receive_datagram(tracer, call, &descriptor, message, id),
        _ => receive_stream(tracer, call, &descriptor, message),
    };

    match received {
        Err(Failure::Errno(Errno::AGAIN)) if message.may_wait(&descriptor) => {
            blocking::wait_for(call, descriptor, POLLIN)
        }
        other => message.finish(call, other?),
    }
}

fn receive_datagram(
    tracer: &mut Tracer,
    call: &Call,
    descriptor: &Descriptor,
    message: &Message,
    id: SocketId,
) -> Result<usize, Failure> {
    let peek = message.flags & MSG_PEEK != 0;
    let datagram = ask(tracer, call, descriptor, SocketCall::Receive { most: LARGEST_DATAGRAM, peek })?;
    let Some(sender) = datagram.address else { return Ok(message.describe(call, &[], &[], 0).map(|()| 0)?) };

    let socket = tracer.network.socket(id);
    let destination = |level: &i32| destinations::control_message(*level, sender.ip(), tracer.hosts[call.host].address);
    let control: Vec<u8> = socket.destination_levels.iter().flat_map(destination).collect();
    let sender = addresses::encode(sender, socket.is_v6);

    let length = message.scatter(0, &datagram.bytes)?;
    message.describe(call, &sender, &control, if length < datagram.bytes.len() { MSG_TRUNC } else { 0 })?;
    Ok(if message.flags & MSG_TRUNC == 0 { length } else { datagram.bytes.len() })
}

fn receive_stream(
    tracer: &mut Tracer,
    call: &mut Call,
    descriptor: &Descriptor,
    message: &Message,
) -> Result<usize, Failure> {
    let most = message.length() - call.progress.transferred;
    let peek = message.flags & MSG_PEEK != 0;
    let bytes = ask(tracer, call, descriptor, SocketCall::Receive { most, peek })?.bytes;

    call.progress.transferred += message.scatter(call.progress.transferred, &bytes)?;
    message.describe(call, &[], &[], 0)?;

    if message.waits_for_all() && (1..most).contains(&bytes.len()) {
        return Err(Errno::AGAIN.into());
    }
    Ok(call.progress.transferred)
}

pub(crate) fn send(
    tracer: &mut Tracer,
    call: &mut Call,
    id: SocketId,
    descriptor: Descriptor,
    message: &Message,
) -> Handled {
    if message.flags & MSG_OOB != 0 {
        return Err(tracer.unsupported(call.thread, "urgent data of TCP"));
    }

    let sent = match tracer.network.socket(id).role {
        Role::Datagrams => send_datagram(tracer, call, &descriptor, message),
        _ => send_stream(tracer, call, &descriptor, message),
    };

    match sent {
        Err(Failure::Errno(Errno::AGAIN)) if message.may_wait(&descriptor) => {
            blocking::wait_for(call, descriptor, POLLOUT)
        }
        Err(Failure::Errno(Errno::PIPE)) if message.flags & MSG_NOSIGNAL == 0 => raise_sigpipe(tracer, call),
        other => message.finish(call, other?),
    }
}

fn send_datagram(
    tracer: &mut Tracer,
    call: &mut Call,
    descriptor: &Descriptor,
    message: &Message,
) -> Result<usize, Failure> {
    if message.length() > LARGEST_DATAGRAM {
        return Err(Errno::MSGSIZE.into());
    }

    let to = message.receiver()?.as_deref().map(addresses::decode_receiver).transpose()?;
    offer(tracer, call, descriptor, message.gather(0, LARGEST_DATAGRAM)?, to)
}

/// Sends until all is sent, or the socket fails with `EAGAIN`.
fn send_stream(
    tracer: &mut Tracer,
    call: &mut Call,
    descriptor: &Descriptor,
    message: &Message,
) -> Result<usize, Failure> {
    loop {
        let bytes = message.gather(call.progress.transferred, PIECE)?;
        call.progress.transferred += offer(tracer, call, descriptor, bytes, None)?;

        if call.progress.transferred == message.length() {
            return Ok(message.length());
        }
    }
}

pub(crate) fn offer(
    tracer: &mut Tracer,
    call: &mut Call,
    descriptor: &Descriptor,
    bytes: Vec<u8>,
    to: Option<SocketAddr>,
) -> Result<usize, Failure> {
    call.note_written(&bytes);
    Ok(ask(tracer, call, descriptor, SocketCall::Send { bytes, to })?.number)
}

pub(crate) fn raise_sigpipe(tracer: &mut Tracer, call: &mut Call) -> Handled {
    if call.progress.transferred == 0 {
        call.replace(SYS_tkill, &[call.thread.0 as u64, SIGPIPE as u64]);
        tracer.perform(call)?;
    }
    Err(Errno::PIPE.into())
}
