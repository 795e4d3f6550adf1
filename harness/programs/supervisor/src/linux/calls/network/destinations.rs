//! The control messages of `IP_PKTINFO` and `IPV6_PKTINFO`, with which servers of QUIC and DNS choose their source address.

use std::net::{IpAddr, Ipv4Addr};

use libc::{IP_PKTINFO, IPPROTO_IP, IPV6_PKTINFO, cmsghdr};

/// A host has one address, so the sender tells to which one a datagram went.
pub(crate) fn control_message(level: i32, sender: IpAddr, own: Ipv4Addr) -> Vec<u8> {
    let (interface, address) = if sender.is_loopback() { (1_i32, Ipv4Addr::LOCALHOST) } else { (2, own) };
    let interface = interface.to_ne_bytes();
    let (kind, data) = match level {
        IPPROTO_IP => (IP_PKTINFO, [interface, address.octets(), address.octets()].concat()),
        _ => (IPV6_PKTINFO, [&address.to_ipv6_mapped().octets()[..], &interface].concat()),
    };

    let length = size_of::<cmsghdr>() + data.len();
    let mut message = [&length.to_ne_bytes()[..], &level.to_ne_bytes(), &kind.to_ne_bytes(), &data].concat();
    message.resize(length.next_multiple_of(align_of::<cmsghdr>()), 0);
    message
}
