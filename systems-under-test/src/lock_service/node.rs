//! The driver of a node: receives all pending input, runs the state machines, syncs their changes, and sends.

use std::sync::Arc;

use crate::parts::alarm::Alarm;
use crate::parts::journal::{Journal, Opened};
use crate::parts::packet;
use crate::raft::Time;
use crate::system::{Address, Failure, Node};

use super::message::{NodeId, Packet, Process, Record};
use super::policy::Policy;
use super::server::{Server, Start};
use super::{Bug, PORT};

/// Runs a node until its process ends.
pub async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    // The journal keeps all records, since runs are short.
    let Opened { mut journal, segments, .. } = Journal::<Record>::open(node.disk.clone(), None).await?;
    if segments.is_empty() {
        journal.roll(&[]).await?;
    }
    let time = || Time { now: node.clock.monotonic(), wall: node.clock.now() };
    let process = Process { node: node.number() as NodeId, start: node.start };
    let start = Start { process, cluster: Arc::clone(&node.cluster), policy, bug, chance: node.rng() };
    let mut server = Server::new(start, segments.iter().flat_map(|(_, records)| records), time());
    let mut send = |to: &Address, packet: Packet| packet::send(&socket, to, &packet);
    let (mut out, mut alarm) = (Vec::new(), Alarm::new(&node.clock));
    loop {
        let time = time();
        while let Some((from, bytes)) = socket.try_receive() {
            if let Some(packet) = packet::decode(&bytes) {
                server.receive(from, packet, time, &mut out);
            }
        }
        server.settle(time, &mut out, &mut send);
        if !server.records.is_empty() {
            journal.write(&server.records)?;
            journal.sync().await?;
        }
        server.synced(&mut send);
        alarm.wait(socket.readable(), server.due().saturating_sub(node.clock.monotonic())).await;
    }
}
