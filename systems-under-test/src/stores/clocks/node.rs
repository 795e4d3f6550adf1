//! A node: stamps writes and makes them durable, then answers and tells the other nodes.

use std::time::Duration;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::journal::Journal;
use crate::runtime::process::NodeId;
use crate::runtime::stepped::unhashed::Unhashed;
use crate::runtime::{Boot, Context, Durability, Needs, Protocol, driver, storage};
use crate::system::{Address, Failure, Node};

use super::message::{Answer, Packet};
use super::stamp::Kind;
use super::store::{Cell, Known, Store};
use super::{Bug, PORT, gossip};

/// The time after which a node sends all its values to the next node, in case messages were lost.
pub(crate) const REPEAT: Duration = Duration::from_millis(50);

/// Runs a node until its process ends.
pub(crate) async fn serve(node: Node, kind: Kind, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    // The journal grows by a few bytes for each write, and a run is short, so it never starts a new segment.
    let opened = storage::open(&node.disk, None).await?;
    driver::run::<ClocksNode>(node, socket, opened.into(), (kind, bug)).await
}

#[derive(Clone, Hash)]
pub(super) struct ClocksNode {
    store: Store,
    bug: Option<Bug>,
    /// The writes of this batch.
    written: Vec<(u32, Cell)>,
    /// The number and the time of the next round of gossip.
    round: usize,
    due: Duration,
    /// The greatest time that the clock has shown. It may have gone back since it admitted a stamp.
    shown: Unhashed<u64>,
}

pub(super) enum Output {
    Written(Vec<(u32, Cell)>),
    Gossip(NodeId, Vec<(u32, Cell)>),
    Reply(Address, Packet),
}

impl Protocol for ClocksNode {
    type Config = (Kind, Option<Bug>);
    type Packet = Packet;
    type Output = Output;
    type Storage = Journal<(u32, Cell)>;
    type Proof = ();

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> ClocksNode {
        if !boot.found.is_empty() {
            tracing::info!(event = "recovered-from-disk", writes = boot.found.len());
        }

        let (kind, bug) = boot.config;
        let store = Store::new(kind, bug, (cx.host.me.into(), cx.host.cluster.len()), boot.found);
        ClocksNode { store, bug, written: Vec::new(), round: 1, due: cx.time.now, shown: Unhashed(0) }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        match packet {
            Packet::Request(number, key, value, known) => {
                let (answer, known) = self.perform(key, value, known, cx);
                cx.output(
                    Needs::Key(key.into()),
                    Output::Reply(from, decide::send(Packet::Reply(number, answer, known))),
                );
            }
            Packet::Values(cells) => self.store.merge(cells, milliseconds(cx)),
            Packet::Reply(..) => {}
        }
    }

    fn deadline(&self) -> Duration {
        self.due
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        if let Some(peer) = gossip::receiver(cx.host.me.into(), cx.host.cluster.len(), self.round, self.bug) {
            cx.output(Needs::Everything, Output::Gossip(peer as NodeId, self.store.cells()));
        }
        self.round += 1;
        self.due = cx.time.now + REPEAT;
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        self.shown.0 = self.shown.0.max(milliseconds(cx));
        if !self.written.is_empty() {
            cx.output(Needs::Everything, Output::Written(std::mem::take(&mut self.written)));
        }
    }

    fn emit(&mut self, output: Output, cx: &mut Context<Self>) {
        match output {
            Output::Written(cells) => {
                cells.iter().for_each(|(key, cell)| report(*key, cell, self.shown.0));
                cx.broadcast(&Packet::Values(cells));
            }
            Output::Gossip(peer, cells) => cx.send_to_node(peer, &Packet::Values(cells)),
            Output::Reply(client, reply) => cx.send(&client, &reply),
        }
    }

    fn key_of((key, _): &(u32, Cell)) -> Option<u64> {
        Some(u64::from(*key))
    }
}

impl ClocksNode {
    /// Writes the value, or reads if there is none.
    fn perform(&mut self, key: u32, value: Option<i64>, known: Known, cx: &mut Context<Self>) -> (Answer, Known) {
        let Some(value) = value else {
            let (value, known) = self.store.read(key);
            return (Answer::Value(value), known);
        };
        let Some(cell) = self.store.write(key, value, &known, milliseconds(cx)) else {
            tracing::info!(event = "stamp-refused");
            return (Answer::Refused, known);
        };

        cx.write((key, cell.clone()), Durability::Forced);
        self.written.push((key, cell.clone()));
        (Answer::Value(Some(value)), cell.known)
    }
}

fn milliseconds(cx: &Context<ClocksNode>) -> u64 {
    cx.time.wall.as_millis() as u64
}

/// Reports a write for the rules, with the greatest time that the machine has shown.
fn report(key: u32, cell: &Cell, clock: u64) {
    let list = |numbers: &[u64]| numbers.iter().map(u64::to_string).collect::<Vec<_>>().join(" ");
    let (stamp, known) = (&cell.known.stamp, list(&cell.known.writes));
    let (time, count, events) = (stamp.time, stamp.count, list(&stamp.events));
    tracing::info!(event = "write-stamped", key, writer = cell.node, time, count, events, known, clock);
}

impl ShowState for ClocksNode {
    fn show_state(&self, state: &mut ShownState) {
        self.store.show_state(state);
    }
}
