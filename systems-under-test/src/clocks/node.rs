//! The loop of a node: receive all pending input, make the writes durable, then answer and tell the other nodes.

use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::{Journal, Opened};
use crate::parts::packet;
use crate::system::{Address, Failure, Node};

use super::message::{Answer, Packet};
use super::stamp::Kind;
use super::store::{Cell, Store};
use super::{Bug, PORT, gossip};

/// The time after which a node sends all its values to the next node, in case messages were lost.
pub const REPEAT: Duration = Duration::from_millis(50);

/// Runs a node until its process ends.
pub async fn serve(node: Node, kind: Kind, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    // The journal grows by a few bytes for each write, and a run is short, so it never starts a new segment.
    let Opened { mut journal, segments, .. } = Journal::<(u32, Cell)>::open(node.disk.clone(), None).await?;
    if segments.is_empty() {
        journal.roll(&[]).await?;
    }
    let written: Vec<(u32, Cell)> = segments.into_iter().flat_map(|(_, written)| written).collect();
    if !written.is_empty() {
        tracing::info!(event = "recovered-from-disk", writes = written.len());
    }
    let mut store = Store::new(kind, bug, (node.number(), node.cluster.len()), written);
    let address = |host: &Arc<str>| Address { host: Arc::clone(host), port: PORT };
    let peers: Vec<Address> = node.peers().map(address).collect();
    let (mut round, mut due) = (0, Duration::ZERO);
    let mut alarm = Alarm::new(&node.clock);
    // The greatest time that the clock has shown. It may have gone back since it admitted a stamp.
    let mut shown = 0;
    let mut unsynced = Held::default();
    let mut held = Held::default();
    loop {
        let now = node.clock.now().as_millis() as u64;
        shown = now.max(shown);

        let mut written = Vec::new();
        let mut packets = Vec::new();
        while let Some((from, bytes)) = socket.try_receive() {
            let Some(packet) = packet::decode(&bytes) else { continue };
            let needs = if let Packet::Request(_, key, ..) = packet { Needs::Key(key.into()) } else { Needs::Nothing };
            let reply = handle(&mut store, packet, now, &mut written);
            if matches!(reply, Some(Packet::Reply(_, Answer::Refused, _))) {
                tracing::info!(event = "stamp-refused");
            }
            packets.extend(reply.map(|reply| (from, reply, needs)));
        }

        if !written.is_empty() {
            journal.write(&written)?;
            journal.commit().await?;
            held.wrote(journal.commits(), written.iter().map(|(key, _)| Some(u64::from(*key))));
        }
        unsynced.exchange(journal.commits(), &mut written, |_| Needs::Everything);
        if !written.is_empty() {
            written.iter().for_each(|(key, cell)| report(*key, cell, shown));
            let values = packet::encode(&Packet::Values(written));
            peers.iter().for_each(|peer| socket.send(peer, &values));
        }

        if node.clock.monotonic() >= due {
            due = node.clock.monotonic() + REPEAT;
            round += 1;
            if let Some(peer) = gossip::receiver(node.number(), node.cluster.len(), round, bug) {
                packets.push((address(&node.cluster[peer]), Packet::Values(store.cells()), Needs::Everything));
            }
        }
        held.exchange(journal.commits(), &mut packets, |(.., needs)| *needs);
        packets.iter().for_each(|(to, packet, _)| packet::send(&socket, to, packet));

        journal.sync_until(alarm.wait(socket.readable(), due.saturating_sub(node.clock.monotonic()))).await?;
    }
}

/// Handles a packet at the time `now`, in milliseconds. Returns the reply, which must wait until `written` is durable.
pub(super) fn handle(store: &mut Store, packet: Packet, now: u64, written: &mut Vec<(u32, Cell)>) -> Option<Packet> {
    match packet {
        Packet::Request(number, key, Some(value), known) => {
            let Some(cell) = store.write(key, value, &known, now) else {
                return Some(Packet::Reply(number, Answer::Refused, known));
            };
            written.push((key, cell.clone()));
            Some(Packet::Reply(number, Answer::Value(Some(value)), cell.known))
        }
        Packet::Request(number, key, None, _) => {
            let (value, known) = store.read(key);
            Some(Packet::Reply(number, Answer::Value(value), known))
        }
        Packet::Values(cells) => {
            store.merge(cells, now);
            None
        }
        Packet::Reply(..) => None,
    }
}

/// Reports a write for the rules, with the greatest time that the machine has shown.
fn report(key: u32, cell: &Cell, clock: u64) {
    let list = |numbers: &[u64]| numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(" ");
    let (stamp, known) = (&cell.known.stamp, list(&cell.known.writes));
    let (time, count, events) = (stamp.time, stamp.count, list(&stamp.events));
    tracing::info!(event = "write-stamped", key, writer = cell.node, time, count, events, known, clock);
}
