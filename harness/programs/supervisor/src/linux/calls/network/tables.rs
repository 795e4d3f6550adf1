//! The tables of sockets in `/proc/net`, which `ss`, `netstat` and `lsof` read. See proc_net(5).
//!
//! A row has the real inode of its doorbell, so that tools find its process. That number does not repeat, so all rows
//! have one length.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;

use super::{Role, addresses, doorbell, exchange};
use crate::linux::protocol::{SocketCall, SocketId};
use crate::linux::tracer::Tracer;

const HEADER: &str = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode";
const WIDTH: usize = 200;
/// The column of the inode in the table of Unix sockets.
const INODE_OF_UNIX: usize = 6;

// From the kernel's `tcp_states.h`.
const ESTABLISHED: u8 = 1;
const SYN_SENT: u8 = 2;
const CLOSE: u8 = 7;
const CLOSE_WAIT: u8 = 8;
const LISTEN: u8 = 10;

/// Returns `None` if the real file may be read.
pub(crate) fn contents(tracer: &mut Tracer, host: usize, name: &str, path: &Path) -> Option<String> {
    match name {
        "tcp" | "tcp6" | "udp" | "udp6" => {
            let rows = simulated(tracer, host, name.starts_with("udp"), name.ends_with('6'));
            Some(rows.iter().map(|row| format!("{row:WIDTH$}\n")).collect())
        }
        "unix" => Some(without_doorbells(tracer, &fs::read_to_string(path).ok()?)),
        _ => None,
    }
}

fn simulated(tracer: &mut Tracer, host: usize, has_datagrams: bool, is_v6: bool) -> Vec<String> {
    tracer.serve_descriptors(host);

    let mut ids = Vec::new();
    for (id, socket) in &tracer.network.sockets {
        let is_listed = socket.role != Role::Unconnected && (socket.role == Role::Datagrams) == has_datagrams;
        if socket.host == host && socket.is_v6 == is_v6 && is_listed {
            ids.push(*id);
        }
    }

    let rows = ids.into_iter().filter_map(|id| row(tracer, host, id));
    let numbered = rows.enumerate().map(|(slot, row)| format!("{slot:4}: {row}"));
    [HEADER.to_owned()].into_iter().chain(numbered).collect()
}

fn row(tracer: &mut Tracer, host: usize, id: SocketId) -> Option<String> {
    let mut address = |call| exchange(tracer, host, id, call).ok()?.result.ok()?.address;
    let local = address(SocketCall::LocalAddress).filter(|local| local.port() != 0)?;
    let peer = address(SocketCall::PeerAddress);

    let socket = tracer.network.socket(id);
    let readiness = socket.doorbell.readiness;
    let state = match socket.role {
        Role::Listener => LISTEN,
        Role::Datagrams if peer.is_none() => CLOSE,
        Role::Connecting if !readiness.is_writable => SYN_SENT,
        _ if readiness.is_read_closed && readiness.is_write_closed => return None,
        _ if readiness.is_read_closed => CLOSE_WAIT,
        _ => ESTABLISHED,
    };

    let [local, peer] = [local, peer.unwrap_or((Ipv4Addr::UNSPECIFIED, 0).into())].map(|end| field(end, socket.is_v6));
    let queues = format!("00000000:{:08X}", readiness.unread_bytes);
    let user = rustix::process::geteuid().as_raw();
    let inode = socket.inode.number;
    Some(format!("{local} {peer} {state:02X} {queues} 00:00000000 00000000 {user:5} 0 {inode} 1 0000000000000000"))
}

/// The kernel prints the address as words in the byte order of the machine.
fn field(address: SocketAddr, is_v6: bool) -> String {
    let bytes = addresses::encode(address, is_v6);
    let ip = if is_v6 { &bytes[8..24] } else { &bytes[4..8] };

    let words: String = ip.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word))).collect();
    format!("{words}:{:04X}", address.port())
}

/// Leaves out both ends of each doorbell. The supervisor's end bears the name of its listener.
fn without_doorbells(tracer: &Tracer, real: &str) -> String {
    let mut text = String::new();
    for row in real.lines().filter(|row| !row.ends_with(doorbell::LISTENER)) {
        let mut fields: Vec<&str> = row.split_whitespace().collect();
        let Some(inode) = fields.get(INODE_OF_UNIX).and_then(|inode| inode.parse::<u64>().ok()) else {
            text += &format!("{row}\n");
            continue;
        };

        if tracer.network.by_inode.keys().all(|own| own.number != inode) {
            let padded = format!("{inode:10}");
            fields[0] = "0000000000000000:";
            fields[INODE_OF_UNIX] = &padded;
            text += &(fields.join(" ") + "\n");
        }
    }
    text
}
