//! The network interfaces of a host. They carry no traffic, but servers list them to find an address to advertise.

use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::{fs, io};

use libc::*;
use rustix::net::{AddressFamily, SocketType};

use crate::linux::calls::network::addresses;
use crate::linux::sys::descriptors::{InterfaceRequest, ask_interface};

const ETHERNET: &str = "eth0";

/// Unlike `veth` and `bridge`, these drivers have no link state that changes in real time.
const DRIVERS: [&str; 2] = ["dummy", "ifb"];

/// The size of an `ifinfomsg`.
const LINK_HEADER_BYTES: usize = 16;

/// Configures the current network namespace, to which the socket must belong.
pub(crate) fn configure(socket: &OwnedFd, address: Ipv4Addr) -> io::Result<()> {
    bring_up(socket, "lo")?;

    let has_ethernet = DRIVERS.iter().any(|driver| add_ethernet(socket, driver, address).is_ok());
    let interface = if has_ethernet { ETHERNET } else { "lo:0" };
    set(socket, interface, SIOCSIFADDR, &addresses::encode((address, 0).into(), false))
}

fn add_ethernet(socket: &OwnedFd, driver: &str, address: Ipv4Addr) -> io::Result<()> {
    // The kernel handles the message during the write. If it refuses, `bring_up` finds no interface.
    let netlink = rustix::net::socket(AddressFamily::NETLINK, SocketType::RAW, None)?;
    rustix::io::write(&netlink, &new_link_message(driver, address))?;

    // IPv6 would configure a link-local address in real time.
    match fs::write(format!("/proc/sys/net/ipv6/conf/{ETHERNET}/disable_ipv6"), "1") {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => bring_up(socket, ETHERNET),
    }
}

/// See rtnetlink(7).
fn new_link_message(driver: &str, address: Ipv4Addr) -> Vec<u8> {
    let hardware_address = [&[2, 0], &address.octets()[..]].concat();
    let mut body = vec![0; LINK_HEADER_BYTES];
    body.extend(attribute(IFLA_IFNAME, ETHERNET.as_bytes()));
    body.extend(attribute(IFLA_ADDRESS, &hardware_address));
    body.extend(attribute(IFLA_LINKINFO, &attribute(IFLA_INFO_KIND, driver.as_bytes())));

    let length = (size_of::<nlmsghdr>() + body.len()) as u32;
    let flags = (NLM_F_REQUEST | NLM_F_CREATE) as u16;
    let sequence_and_sender = [0; 8];
    [&length.to_ne_bytes()[..], &RTM_NEWLINK.to_ne_bytes(), &flags.to_ne_bytes(), &sequence_and_sender, &body].concat()
}

fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = (size_of::<nlattr>() + value.len()) as u16;
    let mut bytes = [&length.to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(NLA_ALIGNTO as usize), 0);
    bytes
}

fn bring_up(socket: &OwnedFd, interface: &str) -> io::Result<()> {
    set(socket, interface, SIOCSIFFLAGS, &IFF_UP.to_ne_bytes())
}

fn set(socket: &OwnedFd, interface: &str, request: u64, value: &[u8]) -> io::Result<()> {
    let mut argument: InterfaceRequest = [0; _];
    argument[..interface.len()].copy_from_slice(interface.as_bytes());
    argument[IFNAMSIZ..][..value.len()].copy_from_slice(value);
    Ok(ask_interface(socket, request, &mut argument)?)
}
