//! The loop of a node: receive all pending input, make the writes durable, then answer and tell the other nodes.

use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::journal::{Journal, Opened};
use crate::parts::packet;
use crate::system::{Address, Failure, Node};

use super::message::{Answer, Packet};
use super::stamp::Kind;
use super::store::{Cell, Store};
use super::{Bug, PORT};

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
    loop {
        let now = node.clock.now().as_millis() as u64;
        let (mut written, mut replies) = (Vec::new(), Vec::new());
        while let Some((from, bytes)) = socket.try_receive() {
            match packet::decode(&bytes) {
                Some(Packet::Values(cells)) => store.merge(cells, now),
                Some(Packet::Request(number, key, Some(value), known)) => {
                    let cell = store.write(key, value, &known, now);
                    let answer = if cell.is_some() { Answer::Value(Some(value)) } else { Answer::Refused };
                    let known = cell.as_ref().map_or(known, |cell| cell.known.clone());
                    written.extend(cell.map(|cell| (key, cell)));
                    replies.push((from, Packet::Reply(number, answer, known)));
                }
                Some(Packet::Request(number, key, None, _)) => {
                    let (value, known) = store.read(key);
                    replies.push((from, Packet::Reply(number, Answer::Value(value), known)));
                }
                Some(Packet::Reply(..)) | None => {}
            }
        }
        if !written.is_empty() {
            journal.write(&written)?;
            journal.sync().await?;
            written.iter().for_each(|(key, cell)| report(*key, cell, now));
            let values = packet::encode(&Packet::Values(written));
            peers.iter().for_each(|peer| socket.send(peer, &values));
        }
        for (client, reply) in replies {
            packet::send(&socket, &client, &reply);
        }
        if node.clock.monotonic() >= due {
            due = node.clock.monotonic() + REPEAT;
            round += 1;
            if let Some(peer) = peers.get(round % peers.len().max(1)) {
                packet::send(&socket, peer, &Packet::Values(store.cells()));
            }
        }
        alarm.wait(socket.readable(), due.saturating_sub(node.clock.monotonic())).await;
    }
}

/// Reports a write for the rules, with the time that the machine showed.
fn report(key: u32, cell: &Cell, clock: u64) {
    let list = |numbers: &[u64]| numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(" ");
    let (stamp, known) = (&cell.known.stamp, list(&cell.known.writes));
    let (time, count, events) = (stamp.time, stamp.count, list(&stamp.events));
    tracing::info!(event = "write-stamped", key, writer = cell.node, time, count, events, known, clock);
}
