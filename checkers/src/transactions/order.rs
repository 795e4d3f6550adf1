//! Process order and real-time order between transactions, with a linear number of edges.
//!
//! ```text
//!   p0 ──T1──┐     ┌──T3──     T1 ──realtime──► ● ──onward──► T3
//!   p1 ─────T2─────┼──────     (● is the instant at which T1 ended; instants have onward edges to later ones,
//!                  ●            and to the transactions that begin after them)
//! ```
//!
//! A path from one transaction through instants to another counts as one realtime edge. The usual transitive reduction
//! needs an edge for each pair of concurrent neighbours, which multiplies the edges by the number of clients. Process
//! order is represented in the same way, with one instant for each transaction.

use std::collections::BTreeMap;

use crate::History;
use crate::history::{NEVER, OperationId, Outcome};

use super::NONE;
use super::dependencies::{Dependency, Kind};

/// Returns the real-time edges among the transactions that took effect, and the number of nodes including the instants.
pub(super) fn real_time(history: &History, took_effect: &[bool], mut nodes: u32) -> (Vec<Dependency>, u32) {
    if !history.has_real_time() {
        return (Vec::new(), nodes);
    }

    let mut edges = Vec::with_capacity(3 * history.len());
    let mut instant = None;
    // True if nothing has begun since the last instant. A transaction that ends now can then share it.
    let mut is_fresh = false;
    for (position, row) in rows_by_event(history, took_effect).into_iter().enumerate().filter(|(_, row)| *row != NONE) {
        let begins = history.operation(OperationId(row)).invoked() as usize == position;
        if begins {
            edges.extend(instant.map(|instant| onward(instant, row)));
            is_fresh = false;
            continue;
        }

        if !is_fresh {
            edges.extend(instant.map(|earlier| onward(earlier, nodes)));
            instant = Some(nodes);
            nodes += 1;
            is_fresh = true;
        }
        edges.extend(instant.map(|now| Dependency { from: row, to: now, kind: Kind::RealTime, key: NONE }));
    }

    // With ties, the operations of a process overlap by position, although one ended before the next began.
    if history.has_ties() {
        let (ties, all_nodes) = process(history, took_effect, nodes);
        edges.extend(ties.into_iter().map(|edge| match edge.kind {
            Kind::Process => Dependency { kind: Kind::RealTime, ..edge },
            _ => edge,
        }));
        nodes = all_nodes;
    }
    (edges, nodes)
}

/// Returns for each event the transaction that begins or certainly ends there, or [`NONE`].
fn rows_by_event(history: &History, took_effect: &[bool]) -> Vec<u32> {
    let mut rows = vec![NONE; history.event_count() as usize];
    for operation in history.operations().filter(|operation| took_effect[operation.id().row()]) {
        rows[operation.invoked() as usize] = operation.id().0;
        // A transaction that ended as `info` may take effect later.
        if operation.outcome() == Outcome::Ok && operation.completed() != NEVER {
            rows[operation.completed() as usize] = operation.id().0;
        }
    }
    rows
}

/// Returns the process-order edges among the transactions that took effect, and the number of nodes including the
/// instants.
pub(super) fn process(history: &History, took_effect: &[bool], mut nodes: u32) -> (Vec<Dependency>, u32) {
    let mut by_process: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for operation in history.operations().filter(|operation| took_effect[operation.id().row()]) {
        by_process.entry(operation.process()).or_default().push(operation.id().0);
    }
    let mut edges = Vec::with_capacity(3 * history.len());
    for rows in by_process.values() {
        let mut instant = None;
        for (at, &row) in rows.iter().enumerate() {
            if let Some(instant) = instant {
                edges.push(onward(instant, row));
            }
            // A transaction that ended as `info` may take effect after the next ones of its process.
            if at + 1 == rows.len() || history.operation(OperationId(row)).outcome() != Outcome::Ok {
                continue;
            }
            if let Some(instant) = instant {
                edges.push(onward(instant, nodes));
            }
            edges.push(Dependency { from: row, to: nodes, kind: Kind::Process, key: NONE });
            instant = Some(nodes);
            nodes += 1;
        }
    }
    (edges, nodes)
}

pub(super) fn onward(from: u32, to: u32) -> Dependency {
    Dependency { from, to, kind: Kind::Onward, key: NONE }
}
