//! The options and `ioctl` requests of simulated sockets.

use libc::*;
use rustix::io::Errno;
use shakedown_machine::OptionPolicy;

use super::{Role, ask};
use crate::linux::calls::arguments::Address;
use crate::linux::calls::{Call, Descriptor, Failure, Handled, Outcome};
use crate::linux::protocol::SocketCall;
use crate::linux::sys::descriptors::{InterfaceRequest, ask_interface};
use crate::linux::tracer::Tracer;

const LONGEST_VALUE: usize = 256;

pub(crate) fn set(
    tracer: &mut Tracer,
    call: &mut Call,
    socket: Descriptor,
    level: i32,
    name: i32,
    value: Address,
    length: u32,
) -> Handled {
    let Some(id) = tracer.network.socket_of(&socket) else { return Ok(Outcome::Pass) };
    let value = call.thread.read(value, LONGEST_VALUE.min(length as usize))?;
    let turns_off = value.iter().all(|byte| *byte == 0);

    match (level, name) {
        // The doorbell stores the timeouts.
        (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => return Ok(Outcome::Pass),
        (IPPROTO_IP, IP_PKTINFO) | (IPPROTO_IPV6, IPV6_RECVPKTINFO) => {
            let levels = &mut tracer.network.socket(id).destination_levels;
            if turns_off {
                levels.remove(&level);
            } else {
                levels.insert(level);
            }
        }
        _ if OptionPolicy::new(level, name) == OptionPolicy::Essential => {
            if !turns_off {
                return Err(tracer.unsupported(call.thread, &OptionPolicy::describe(level, name)));
            }
        }
        _ => {
            check(tracer, call, level, name)?;
            ask(tracer, call, &socket, SocketCall::SetOption { level, name, value })?;
        }
    }
    Ok(Outcome::Return(0))
}

pub(crate) fn get(
    tracer: &mut Tracer,
    call: &mut Call,
    descriptor: Descriptor,
    level: i32,
    name: i32,
    result: Address,
    length: Address,
) -> Handled {
    let Some(id) = tracer.network.socket_of(&descriptor) else { return Ok(Outcome::Pass) };
    let socket = tracer.network.socket(id);

    let number = match (level, name) {
        (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => return Ok(Outcome::Pass),
        (SOL_SOCKET, SO_TYPE) if socket.role == Role::Datagrams => SOCK_DGRAM,
        (SOL_SOCKET, SO_TYPE) => SOCK_STREAM,
        (SOL_SOCKET, SO_PROTOCOL) if socket.role == Role::Datagrams => IPPROTO_UDP,
        (SOL_SOCKET, SO_PROTOCOL) => IPPROTO_TCP,
        (SOL_SOCKET, SO_DOMAIN) if socket.is_v6 => AF_INET6,
        (SOL_SOCKET, SO_DOMAIN) => AF_INET,
        (SOL_SOCKET, SO_ACCEPTCONN) => (socket.role == Role::Listener).into(),
        (SOL_SOCKET, SO_ERROR) => ask(tracer, call, &descriptor, SocketCall::TakeError)?.number as i32,
        (IPPROTO_IP, IP_PKTINFO) | (IPPROTO_IPV6, IPV6_RECVPKTINFO) => {
            socket.destination_levels.contains(&level).into()
        }
        _ => {
            check(tracer, call, level, name)?;
            let value = ask(tracer, call, &descriptor, SocketCall::GetOption { level, name })?.bytes;
            return write_value(call, result, length, &value);
        }
    };
    write_value(call, result, length, &number.to_ne_bytes())
}

/// Records an option that is not simulated, and fails unless it may be stubbed.
fn check(tracer: &mut Tracer, call: &Call, level: i32, name: i32) -> Result<(), Failure> {
    let what = || OptionPolicy::describe(level, name);

    match OptionPolicy::new(level, name) {
        OptionPolicy::Simulated => {}
        OptionPolicy::Stubbed => tracer.note_stub(call, what()),
        OptionPolicy::Refused | OptionPolicy::Essential => return Err(tracer.refuse(call, what(), Errno::NOPROTOOPT)),
    }
    Ok(())
}

/// Writes as much as the caller has room for, and that length.
fn write_value(call: &Call, result: Address, length: Address, value: &[u8]) -> Handled {
    let written = value.len().min(call.thread.read_int(length)? as usize);

    call.thread.write(result, &value[..written])?;
    call.thread.write_int(length, written as i32)?;
    Ok(Outcome::Return(0))
}

pub(crate) fn control(
    tracer: &mut Tracer,
    call: &mut Call,
    socket: Descriptor,
    request: u32,
    address: Address,
) -> Handled {
    let Some(id) = tracer.network.socket_of(&socket) else { return Ok(Outcome::Pass) };

    match request.into() {
        FIONREAD => call.thread.write_int(address, tracer.network.socket(id).doorbell.readiness.unread_bytes as i32)?,
        TIOCOUTQ => {
            tracer.note_stub(call, "the number of a socket's unsent bytes".to_owned());
            call.thread.write_int(address, 0)?;
        }
        request => {
            let mut argument: InterfaceRequest = [0; _];
            call.thread.read_into(address, &mut argument)?;
            ask_interface(&tracer.hosts[call.host].namespaces.socket, request, &mut argument)?;
            call.thread.write(address, &argument)?;
        }
    }
    Ok(Outcome::Return(0))
}
