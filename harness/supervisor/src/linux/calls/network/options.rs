//! The options and `ioctl` requests of simulated sockets.

use libc::*;
use rustix::io::Errno;
use shakedown_machine::StoredOptions;

use super::{Role, ask};
use crate::linux::calls::{Call, Handled, Outcome};
use crate::linux::protocol::SocketCall;
use crate::linux::sys::descriptors::{InterfaceRequest, ask_interface};
use crate::linux::tracer::Tracer;

const LONGEST_VALUE: usize = 256;
const SEGMENT_SIZE: i32 = 1_448;

/// Options that only tune a real network. They are accepted, and read as zero.
fn is_hint(level: i32, name: i32) -> bool {
    match level {
        SOL_SOCKET => matches!(name, SO_OOBINLINE | SO_BUSY_POLL | SO_MARK | SO_DONTROUTE),
        IPPROTO_TCP => {
            matches!(name, TCP_CORK | TCP_DEFER_ACCEPT | TCP_MAXSEG | TCP_NOTSENT_LOWAT | TCP_LINGER2 | TCP_CONGESTION)
        }
        IPPROTO_IP => {
            matches!(
                name,
                IP_RECVERR | IP_RECVTOS | IP_MTU_DISCOVER | IP_MULTICAST_ALL | IP_MULTICAST_TTL | IP_MULTICAST_LOOP
            )
        }
        IPPROTO_IPV6 => matches!(
            name,
            IPV6_RECVERR
                | IPV6_RECVTCLASS
                | IPV6_DONTFRAG
                | IPV6_MTU_DISCOVER
                | IPV6_MULTICAST_ALL
                | IPV6_MULTICAST_HOPS
                | IPV6_MULTICAST_LOOP
        ),
        _ => false,
    }
}

/// Names the options that are not simulated, and whose effect a program relies on. An error would make the program
/// fail, and get the blame. Programs can do without the other unknown options, which fail with `ENOPROTOOPT`.
fn essential_option(level: i32, name: i32) -> Option<&'static str> {
    Some(match (level, name) {
        (SOL_SOCKET, SO_BINDTODEVICE) => "SO_BINDTODEVICE",
        (SOL_SOCKET, SO_ATTACH_FILTER) => "SO_ATTACH_FILTER",
        (IPPROTO_TCP, TCP_MD5SIG) => "TCP_MD5SIG",
        (IPPROTO_TCP, TCP_REPAIR) => "TCP_REPAIR",
        (IPPROTO_IP, IP_RECVORIGDSTADDR) => "IP_RECVORIGDSTADDR",
        (IPPROTO_IP, IP_TRANSPARENT) => "IP_TRANSPARENT",
        (IPPROTO_IPV6, IPV6_RECVORIGDSTADDR) => "IPV6_RECVORIGDSTADDR",
        (IPPROTO_IPV6, IPV6_TRANSPARENT) => "IPV6_TRANSPARENT",
        _ => return None,
    })
}

pub fn set(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let Some(id) = tracer.network.socket_of(&descriptor) else { return Ok(Outcome::Pass) };

    match (call.int(1), call.int(2)) {
        // The doorbell stores the timeouts.
        (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => Ok(Outcome::Pass),
        (IPPROTO_IP, IP_ADD_MEMBERSHIP | IP_ADD_SOURCE_MEMBERSHIP)
        | (IPPROTO_IP | IPPROTO_IPV6, MCAST_JOIN_GROUP | MCAST_JOIN_SOURCE_GROUP)
        | (IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP) => Err(tracer.unsupported(call.thread, "multicast")),
        (level @ IPPROTO_IP, IP_PKTINFO) | (level @ IPPROTO_IPV6, IPV6_RECVPKTINFO) => {
            let levels = &mut tracer.network.socket(id).destination_levels;
            if turns_off(call)? {
                levels.remove(&level);
            } else {
                levels.insert(level);
            }
            Ok(Outcome::Return(0))
        }
        (level, name) if StoredOptions::supports(level, name) => {
            let value = read_value(call)?;
            ask(tracer, call, &descriptor, SocketCall::SetOption { level, name, value })?;
            Ok(Outcome::Return(0))
        }
        (level, name) if is_hint(level, name) => Ok(Outcome::Return(0)),
        (level, name) => {
            let option = essential_option(level, name).ok_or(Errno::NOPROTOOPT)?;
            if turns_off(call)? {
                return Ok(Outcome::Return(0));
            }
            Err(tracer.unsupported(call.thread, &format!("the socket option {option}")))
        }
    }
}

pub fn get(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let Some(id) = tracer.network.socket_of(&descriptor) else { return Ok(Outcome::Pass) };
    let socket = tracer.network.socket(id);

    let number = match (call.int(1), call.int(2)) {
        (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => return Ok(Outcome::Pass),
        (SOL_SOCKET, SO_TYPE) if socket.role == Role::Datagrams => SOCK_DGRAM,
        (SOL_SOCKET, SO_TYPE) => SOCK_STREAM,
        (SOL_SOCKET, SO_PROTOCOL) if socket.role == Role::Datagrams => IPPROTO_UDP,
        (SOL_SOCKET, SO_PROTOCOL) => IPPROTO_TCP,
        (SOL_SOCKET, SO_DOMAIN) if socket.is_v6 => AF_INET6,
        (SOL_SOCKET, SO_DOMAIN) => AF_INET,
        (SOL_SOCKET, SO_ACCEPTCONN) => (socket.role == Role::Listener).into(),
        (SOL_SOCKET, SO_ERROR) => ask(tracer, call, &descriptor, SocketCall::TakeError)?.number as i32,
        (IPPROTO_TCP, TCP_MAXSEG) => SEGMENT_SIZE,
        (level @ IPPROTO_IP, IP_PKTINFO) | (level @ IPPROTO_IPV6, IPV6_RECVPKTINFO) => {
            socket.destination_levels.contains(&level).into()
        }
        (level, name) if StoredOptions::supports(level, name) => {
            return write_value(call, &ask(tracer, call, &descriptor, SocketCall::GetOption { level, name })?.bytes);
        }
        (level, name) if is_hint(level, name) => 0,
        _ => return Err(Errno::NOPROTOOPT.into()),
    };
    write_value(call, &number.to_ne_bytes())
}

fn turns_off(call: &Call) -> Result<bool, Errno> {
    Ok(read_value(call)?.iter().all(|byte| *byte == 0))
}

fn read_value(call: &Call) -> Result<Vec<u8>, Errno> {
    call.thread.read(call.arguments[3], LONGEST_VALUE.min(call.int(4) as usize))
}

fn write_value(call: &Call, value: &[u8]) -> Handled {
    let length = value.len().min(call.thread.read_int(call.arguments[4])? as usize);

    call.thread.write(call.arguments[3], &value[..length])?;
    call.thread.write_int(call.arguments[4], length as i32)?;
    Ok(Outcome::Return(0))
}

pub fn control(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let Some(id) = tracer.network.socket_of(&descriptor) else { return Ok(Outcome::Pass) };
    let address = call.arguments[2];

    match call.int(1) as u64 {
        FIONREAD => call.thread.write_int(address, tracer.network.socket(id).doorbell.readiness.unread_bytes as i32)?,
        TIOCOUTQ => call.thread.write_int(address, 0)?,
        request => {
            let mut argument: InterfaceRequest = [0; _];
            call.thread.read_into(address, &mut argument)?;
            ask_interface(&tracer.hosts[call.host].namespaces.socket, request, &mut argument)?;
            call.thread.write(address, &argument)?;
        }
    }
    Ok(Outcome::Return(0))
}
