//! Converts socket addresses. The simulated network has only IPv4, which a socket for IPv6 sees as mapped addresses.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use libc::{AF_INET, AF_INET6, sockaddr_storage};
use rustix::io::{Errno, Result};

use crate::linux::sys::tracee::Tid;

pub(crate) fn read(thread: Tid, address: u64, length: i32) -> Result<Vec<u8>> {
    if length as usize > size_of::<sockaddr_storage>() {
        return Err(Errno::INVAL);
    }
    thread.read(address, length as usize)
}

/// Writes as much as the caller has room for, and the full length.
pub(crate) fn write(thread: Tid, address: u64, length_address: u64, bytes: &[u8]) -> Result<()> {
    if address == 0 {
        return Ok(());
    }

    let room = thread.read_int(length_address)? as usize;
    thread.write(address, &bytes[..room.min(bytes.len())])?;
    thread.write_int(length_address, bytes.len() as i32)
}

fn field<const N: usize>(bytes: &[u8], offset: usize) -> Result<[u8; N]> {
    bytes.get(offset..).and_then(<[u8]>::first_chunk).copied().ok_or(Errno::INVAL)
}

pub(crate) fn family(bytes: &[u8]) -> Result<i32> {
    Ok(u16::from_ne_bytes(field(bytes, 0)?).into())
}

/// The layouts are those of `ip(7)` and `ipv6(7)`. A mapped address becomes one of version 4.
pub(crate) fn decode(bytes: &[u8]) -> Result<SocketAddr> {
    let ip = match family(bytes)? {
        AF_INET => IpAddr::from(field::<4>(bytes, 4)?),
        AF_INET6 => IpAddr::from(field::<16>(bytes, 8)?).to_canonical(),
        _ => return Err(Errno::AFNOSUPPORT),
    };
    Ok(SocketAddr::new(ip, u16::from_be_bytes(field(bytes, 2)?)))
}

/// Replaces `::` and `::1` with their counterparts.
pub(crate) fn to_v4(address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => (Ipv4Addr::UNSPECIFIED, address.port()).into(),
        IpAddr::V6(Ipv6Addr::LOCALHOST) => (Ipv4Addr::LOCALHOST, address.port()).into(),
        _ => address,
    }
}

pub(crate) fn encode(address: SocketAddr, is_v6: bool) -> Vec<u8> {
    let port = address.port().to_be_bytes();

    let ip = match address.ip() {
        IpAddr::V4(ip) if !is_v6 => {
            return [&(AF_INET as u16).to_ne_bytes()[..], &port, &ip.octets(), &[0; 8]].concat();
        }
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv6Addr::UNSPECIFIED,
        IpAddr::V4(ip) => ip.to_ipv6_mapped(),
        IpAddr::V6(ip) => ip,
    };
    [&(AF_INET6 as u16).to_ne_bytes()[..], &port, &[0; 4], &ip.octets(), &[0; 4]].concat()
}

/// Decodes the receiver of a connection or a datagram. There is no name server, and resolvers must learn that at once.
pub(crate) fn decode_receiver(bytes: &[u8]) -> Result<SocketAddr> {
    const NAME_SERVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 53);

    match to_v4(decode(bytes)?) {
        NAME_SERVER => Err(Errno::CONNREFUSED),
        SocketAddr::V6(_) => Err(Errno::NETUNREACH),
        address => Ok(address),
    }
}
