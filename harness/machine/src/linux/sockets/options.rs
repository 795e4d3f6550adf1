//! The options of TCP and UDP sockets, for Rust tests and for the supervisor of programs.

use std::collections::BTreeMap;
use std::ffi::c_int;
use std::io;
use std::mem::offset_of;

use libc::*;

use super::super::errno::error;
use super::unsupported;
use crate::Socket;
use crate::kernel::{Keepalive, Options};

/// The default of `net.core.wmem_max` and `net.core.rmem_max`.
const LARGEST_BUFFER: c_int = 212_992;

const SEGMENT_SIZE: c_int = 1_448;

/// The treatment of a socket option.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionPolicy {
    /// It has its effect, or changes nothing that a process could rely on.
    Simulated,
    /// It only tunes or describes a real network. It is stored, or has made-up values.
    Stubbed,
    /// It fails. Programs usually do without it.
    Refused,
    /// It is not simulated, and a program that turns it on relies on it.
    Essential,
}

impl OptionPolicy {
    pub fn new(level: c_int, name: c_int) -> OptionPolicy {
        match (level, name) {
            _ if is_hint(level, name) => OptionPolicy::Stubbed,
            (IPPROTO_TCP, TCP_INFO) => OptionPolicy::Stubbed,
            _ if Values::find(level, name).is_some() => OptionPolicy::Simulated,

            (SOL_SOCKET, SO_BINDTODEVICE | SO_ATTACH_FILTER)
            | (IPPROTO_TCP, TCP_MD5SIG | TCP_REPAIR)
            | (IPPROTO_IP, IP_RECVORIGDSTADDR | IP_TRANSPARENT | IP_ADD_MEMBERSHIP | IP_ADD_SOURCE_MEMBERSHIP)
            | (IPPROTO_IPV6, IPV6_RECVORIGDSTADDR | IPV6_TRANSPARENT | IPV6_ADD_MEMBERSHIP)
            | (IPPROTO_IP | IPPROTO_IPV6, MCAST_JOIN_GROUP | MCAST_JOIN_SOURCE_GROUP) => OptionPolicy::Essential,
            _ => OptionPolicy::Refused,
        }
    }

    /// Names an option that is not simulated.
    pub fn describe(level: c_int, name: c_int) -> String {
        format!("the socket option {}", name_of(level, name))
    }
}

fn is_hint(level: c_int, name: c_int) -> bool {
    match level {
        SOL_SOCKET => matches!(name, SO_OOBINLINE | SO_BUSY_POLL | SO_MARK | SO_DONTROUTE),
        IPPROTO_TCP => {
            matches!(name, TCP_CORK | TCP_DEFER_ACCEPT | TCP_MAXSEG | TCP_NOTSENT_LOWAT | TCP_LINGER2 | TCP_CONGESTION)
        }
        IPPROTO_IP => matches!(
            name,
            IP_RECVERR | IP_RECVTOS | IP_MTU_DISCOVER | IP_MULTICAST_ALL | IP_MULTICAST_TTL | IP_MULTICAST_LOOP
        ),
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

/// The values that an option accepts.
enum Values {
    Flag {
        default: bool,
    },
    Number {
        default: c_int,
        least: c_int,
        most: c_int,
    },
    /// Linux doubles the size, and keeps it within its limits.
    Buffer {
        default: usize,
        least: c_int,
    },
    /// A structure of this size, with zeros by default.
    Structure(usize),
    /// Any bytes.
    Hint {
        default: c_int,
    },
}

impl Values {
    fn new(level: c_int, name: c_int) -> io::Result<Values> {
        Values::find(level, name).ok_or_else(|| unsupported(&OptionPolicy::describe(level, name)))
    }

    fn find(level: c_int, name: c_int) -> Option<Values> {
        Some(match (level, name) {
            (SOL_SOCKET, SO_KEEPALIVE | SO_REUSEADDR | SO_REUSEPORT) => Values::Flag { default: false },
            (IPPROTO_IPV6, IPV6_V6ONLY) => Values::Flag { default: false },
            (SOL_SOCKET, SO_SNDBUF) => Values::Buffer { default: Options::FIRST_SEND_BUFFER, least: 4_608 },
            (SOL_SOCKET, SO_RCVBUF) => Values::Buffer { default: Options::FIRST_RECEIVE_BUFFER, least: 2_304 },
            (SOL_SOCKET, SO_LINGER) => Values::Structure(size_of::<linger>()),
            (IPPROTO_TCP, TCP_KEEPIDLE) => Values::Number { default: 7_200, least: 1, most: 32_767 },
            (IPPROTO_TCP, TCP_KEEPINTVL) => Values::Number { default: 75, least: 1, most: 32_767 },
            (IPPROTO_TCP, TCP_KEEPCNT) => Values::Number { default: 9, least: 1, most: 127 },
            (IPPROTO_TCP, TCP_SYNCNT) => Values::Number { default: 6, least: 1, most: 127 },
            (IPPROTO_TCP, TCP_USER_TIMEOUT) => Values::Number { default: 0, least: 0, most: c_int::MAX },

            // These are only stored.
            (SOL_SOCKET, SO_BROADCAST) | (IPPROTO_TCP, TCP_NODELAY) => Values::Flag { default: false },
            (IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT) => Values::Flag { default: false },
            (IPPROTO_TCP, TCP_FASTOPEN) => Values::Number { default: 0, least: 0, most: c_int::MAX },
            (IPPROTO_TCP, TCP_QUICKACK) => Values::Flag { default: true },
            (SOL_SOCKET, SO_RCVTIMEO | SO_SNDTIMEO) => Values::Structure(size_of::<timeval>()),
            (SOL_SOCKET, SO_PRIORITY) | (IPPROTO_IP, IP_TOS) | (IPPROTO_IPV6, IPV6_TCLASS) => {
                Values::Number { default: 0, least: 0, most: 255 }
            }
            (IPPROTO_IP, IP_TTL) | (IPPROTO_IPV6, IPV6_UNICAST_HOPS) => {
                Values::Number { default: 64, least: 1, most: 255 }
            }

            (IPPROTO_TCP, TCP_MAXSEG) => Values::Hint { default: SEGMENT_SIZE },
            _ if is_hint(level, name) => Values::Hint { default: 0 },
            _ => return None,
        })
    }
}

fn name_of(level: c_int, name: c_int) -> String {
    macro_rules! names {
        ($($level:ident: $($name:ident)*;)*) => {
            match (level, name) {
                $($((libc::$level, libc::$name) => stringify!($name).to_owned(),)*)*
                _ => format!("{name} of level {level}"),
            }
        };
    }

    names! {
        SOL_SOCKET: SO_ACCEPTCONN SO_ATTACH_FILTER SO_BINDTODEVICE SO_BUSY_POLL SO_DOMAIN SO_DONTROUTE SO_MARK
            SO_OOBINLINE SO_PASSCRED SO_PROTOCOL SO_RCVLOWAT SO_SNDLOWAT SO_TIMESTAMP;
        IPPROTO_TCP: TCP_CONGESTION TCP_CORK TCP_DEFER_ACCEPT TCP_FASTOPEN_CONNECT TCP_INFO TCP_LINGER2
            TCP_MAXSEG TCP_MD5SIG TCP_NOTSENT_LOWAT TCP_REPAIR TCP_THIN_LINEAR_TIMEOUTS TCP_WINDOW_CLAMP;
        IPPROTO_UDP: UDP_GRO UDP_SEGMENT;
        IPPROTO_IP: IP_ADD_MEMBERSHIP IP_ADD_SOURCE_MEMBERSHIP IP_DROP_MEMBERSHIP IP_FREEBIND IP_MTU_DISCOVER
            IP_MULTICAST_IF IP_MULTICAST_LOOP IP_MULTICAST_TTL IP_PKTINFO IP_RECVERR IP_RECVORIGDSTADDR IP_RECVTOS
            IP_TRANSPARENT MCAST_JOIN_GROUP MCAST_JOIN_SOURCE_GROUP;
        IPPROTO_IPV6: IPV6_ADD_MEMBERSHIP IPV6_MULTICAST_LOOP IPV6_RECVORIGDSTADDR IPV6_RECVPKTINFO IPV6_RECVTCLASS
            IPV6_TRANSPARENT MCAST_JOIN_GROUP MCAST_JOIN_SOURCE_GROUP;
    }
}

/// The options that were set on a socket, by level and name.
#[derive(Clone, Default)]
pub struct StoredOptions(BTreeMap<(c_int, c_int), Vec<u8>>);

impl StoredOptions {
    pub fn set(&mut self, level: c_int, name: c_int, value: &[u8]) -> io::Result<()> {
        if (level, name) == (IPPROTO_TCP, TCP_INFO) {
            return Err(error(ENOPROTOOPT));
        }

        let stored = match (Values::new(level, name)?, number_in(value)) {
            (Values::Flag { .. }, Some(number)) => bytes_of((number != 0).into()),
            (Values::Number { least, most, .. }, Some(number)) if (least..=most).contains(&number) => bytes_of(number),
            (Values::Buffer { least, .. }, Some(size)) => bytes_of(least.max(2 * size.clamp(0, LARGEST_BUFFER))),
            (Values::Structure(size), _) if value.len() >= size => value[..size].to_vec(),
            (Values::Hint { .. }, _) => value.to_vec(),
            _ => return Err(error(EINVAL)),
        };

        self.0.insert((level, name), stored);
        Ok(())
    }

    /// The value that `getsockopt` returns for a socket with these options.
    pub fn read(&self, level: c_int, name: c_int, socket: &dyn Socket, is_listening: bool) -> io::Result<Vec<u8>> {
        match (level, name) {
            (IPPROTO_TCP, TCP_INFO) => connection_info(socket, is_listening),
            _ => self.get(level, name),
        }
    }

    fn get(&self, level: c_int, name: c_int) -> io::Result<Vec<u8>> {
        if let Some(stored) = self.0.get(&(level, name)) {
            return Ok(stored.clone());
        }

        Ok(match Values::new(level, name)? {
            Values::Flag { default } => bytes_of(default.into()),
            Values::Number { default, .. } | Values::Hint { default } => bytes_of(default),
            Values::Buffer { default, .. } => bytes_of(default as c_int),
            Values::Structure(size) => vec![0; size],
        })
    }

    pub fn effects(&self) -> Options {
        let keepalive = Keepalive {
            idle_ms: 1_000 * u64::from(self.number(IPPROTO_TCP, TCP_KEEPIDLE)),
            interval_ms: 1_000 * u64::from(self.number(IPPROTO_TCP, TCP_KEEPINTVL)),
            probes: self.number(IPPROTO_TCP, TCP_KEEPCNT),
        };
        let user_timeout_ms = self.number(IPPROTO_TCP, TCP_USER_TIMEOUT).into();
        let linger_time =
            self.0.get(&(SOL_SOCKET, SO_LINGER)).and_then(|value| number_in(&value[size_of::<c_int>()..]));

        Options {
            keepalive: (self.number(SOL_SOCKET, SO_KEEPALIVE) != 0).then_some(keepalive),
            user_timeout_ms: (user_timeout_ms > 0).then_some(user_timeout_ms),
            syn_retries: self.number(IPPROTO_TCP, TCP_SYNCNT),
            send_buffer: self.fixed_buffer(SO_SNDBUF),
            receive_buffer: self.fixed_buffer(SO_RCVBUF),
            resets_on_close: self.number(SOL_SOCKET, SO_LINGER) != 0 && linger_time == Some(0),
            reuses_port: self.number(SOL_SOCKET, SO_REUSEPORT) != 0,
            reuses_address: self.number(SOL_SOCKET, SO_REUSEADDR) != 0,
        }
    }

    pub fn is_only_v6(&self) -> bool {
        self.number(IPPROTO_IPV6, IPV6_V6ONLY) != 0
    }

    fn number(&self, level: c_int, name: c_int) -> u32 {
        self.get(level, name).ok().as_deref().and_then(number_in).unwrap_or(0) as u32
    }

    fn fixed_buffer(&self, name: c_int) -> Option<usize> {
        number_in(self.0.get(&(SOL_SOCKET, name))?).map(|size| size as usize)
    }
}

/// A `tcp_info` with the true state. The other values are those of a new connection in a local network.
fn connection_info(socket: &dyn Socket, is_listening: bool) -> io::Result<Vec<u8>> {
    // From the kernel's `tcp_states.h`.
    const ESTABLISHED: u8 = 1;
    const CLOSE: u8 = 7;
    const CLOSE_WAIT: u8 = 8;
    const LISTEN: u8 = 10;

    let status = socket.kernel().map(|kernel| kernel.status()).filter(|status| status.is_stream);
    let status = status.ok_or_else(|| error(EOPNOTSUPP))?;
    let mut info = vec![0; size_of::<tcp_info>()];
    info[offset_of!(tcp_info, tcpi_state)] = match (status.is_read_closed, status.is_write_closed) {
        _ if is_listening => LISTEN,
        _ if socket.peer_address().is_err() => CLOSE,
        (true, true) => CLOSE,
        (true, false) => CLOSE_WAIT,
        (false, _) => ESTABLISHED,
    };

    for (offset, value) in [
        (offset_of!(tcp_info, tcpi_rto), 200_000),
        (offset_of!(tcp_info, tcpi_snd_mss), SEGMENT_SIZE),
        (offset_of!(tcp_info, tcpi_rcv_mss), SEGMENT_SIZE),
        (offset_of!(tcp_info, tcpi_advmss), SEGMENT_SIZE),
        (offset_of!(tcp_info, tcpi_pmtu), 1_500),
        (offset_of!(tcp_info, tcpi_rtt), 2_000),
        (offset_of!(tcp_info, tcpi_rttvar), 1_000),
        (offset_of!(tcp_info, tcpi_snd_cwnd), 10),
    ] {
        info[offset..][..size_of::<c_int>()].copy_from_slice(&value.to_ne_bytes());
    }
    Ok(info)
}

fn number_in(value: &[u8]) -> Option<c_int> {
    value.first_chunk().copied().map(c_int::from_ne_bytes)
}

pub(crate) fn bytes_of(number: c_int) -> Vec<u8> {
    number.to_ne_bytes().to_vec()
}
