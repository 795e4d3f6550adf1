//! Conversions between the parties and clocks of `shakedown explore` and those of a node.

use std::sync::Arc;

use crate::raft::Time;
use crate::system::Address;
use crate::system::explored::{Clocks, Party};

use super::store::client::PORT;

const CLIENTS: &str = "clients";

pub fn time(clocks: Clocks) -> Time {
    Time { now: clocks.monotonic, wall: clocks.wall }
}

/// The names of all nodes.
pub fn cluster(nodes: u8) -> Arc<[Arc<str>]> {
    (1..=nodes).map(|number| format!("n{number}").into()).collect()
}

/// The address of a party. The port of a client is its number.
pub fn address(party: Party) -> Address {
    match party {
        Party::Node(node) => Address { host: format!("n{}", node + 1).into(), port: PORT },
        Party::Client(client) => Address { host: Arc::from(CLIENTS), port: client.into() },
    }
}

/// The client with this [`address`].
pub fn client(address: &Address) -> Party {
    Party::Client(address.port as u8)
}

/// A value that no other operation writes.
pub fn unique_value(client: u8, done: u8) -> i64 {
    i64::from(client) * 10 + i64::from(done) + 1
}

/// All pairs of different items, each with its number from 1.
pub fn pairs<T>(items: &[T]) -> impl Iterator<Item = [(usize, &T); 2]> {
    let numbered = move || (1..).zip(items);
    numbered().flat_map(move |one| numbered().skip(one.0).map(move |other| [one, other]))
}
