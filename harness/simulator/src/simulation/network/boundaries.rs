//! Records the calls at which a node touches the network, so that a fault can begin right there. Disks keep their own
//! record, because a node's other threads use them too.

use std::cell::RefCell;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::plan::change::Change;
use crate::simulation::host::{Host, current};
use crate::simulation::trace::chronicle;

/// A class of instants that the simulation sees without help from the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Boundary {
    /// A node sends a datagram or writes to a connection.
    Send,
    /// A node reads a datagram or from a connection.
    Receive,
    /// A sync begins or ends, or a file is created, renamed, truncated or removed. A program is about to change a file.
    Disk,
    /// A node opens or accepts a connection.
    Connection,
    /// A process starts again.
    Start,
    /// The node that has sent the most of late sends again. Mostly, that is a leader.
    Busiest,
}

/// One instant of a [`Boundary`].
pub struct Crossing {
    pub host: Host,
    pub boundary: Boundary,
    pub detail: Detail,
}

impl Crossing {
    pub fn change(&self) -> Option<&Change> {
        if let Detail::OfFile(.., change) = &self.detail { change.as_ref() } else { None }
    }
}

/// The name or the data from which the kind of a crossing is derived.
pub enum Detail {
    Named(&'static str),
    /// A program's call for a file, with a number that tells its uses apart. Files outside the node's directory have no
    /// [`Change`].
    OfFile(&'static str, u64, Option<Change>),
    Datagram(Vec<u8>),
    /// The beginning of the data.
    Stream(Vec<u8>),
}

/// The number of bytes of a stream that decide its kind.
const HEAD: usize = 48;

#[derive(Default)]
struct Record {
    watched: Vec<Boundary>,
    own_nodes: usize,
    crossings: Vec<Crossing>,
}

thread_local! {
    static RECORD: RefCell<Record> = RefCell::default();
}

/// Starts to record these boundaries of the system's own nodes, for the run on this thread.
pub fn watch(watched: Vec<Boundary>, own_nodes: usize) {
    RECORD.set(Record { watched, own_nodes, crossings: Vec::new() });
}

/// Returns the crossings since the last call.
pub fn take() -> Vec<Crossing> {
    RECORD.with_borrow_mut(|record| std::mem::take(&mut record.crossings))
}

/// Forgets the last crossings of a process that was stopped. Its destructors run in no fixed order.
pub fn forget(host: Host) {
    RECORD.with_borrow_mut(|record| record.crossings.retain(|crossing| crossing.host != host));
}

pub fn cross(host: Host, boundary: Boundary, detail: impl FnOnce() -> Detail) {
    // A destructor may write to a socket while its thread ends.
    _ = RECORD.try_with(|record| {
        let record = &mut *record.borrow_mut();
        if host < record.own_nodes && record.watched.contains(&boundary) {
            record.crossings.push(Crossing { host, boundary, detail: detail() });
        }
    });
}

fn note(boundary: Boundary, bytes: &[u8]) {
    if boundary == Boundary::Send { chronicle::note_sending(bytes) } else { chronicle::note_reading(bytes) }
}

pub(crate) fn datagram(boundary: Boundary, bytes: &[u8]) {
    note(boundary, bytes);
    cross(current::current(), boundary, || Detail::Datagram(bytes.to_vec()));
}

pub fn stream(boundary: Boundary, bytes: &[u8]) {
    note(boundary, bytes);
    cross(current::current(), boundary, || Detail::Stream(bytes[..bytes.len().min(HEAD)].to_vec()));
}

pub fn connection(call: &'static str) {
    cross(current::current(), Boundary::Connection, || Detail::Named(call));
}

/// Identifies the kind of a message by the name that its system gives it, or else by a guess.
pub(crate) fn hash_of_kind(name: Option<&str>, bytes: &[u8]) -> u64 {
    match name {
        Some(name) => xxh3_64(name.as_bytes()),
        None => xxh3_64(guess_kind(bytes).as_bytes()),
    }
}

/// Guesses the kind of a message in an unknown protocol: its first two words, such as `INSERT INTO`, or else its
/// rounded size. A wrong guess only changes how often faults meet the message.
pub(crate) fn guess_kind(bytes: &[u8]) -> String {
    let head = &bytes[..bytes.len().min(HEAD)];
    let words = head.split(|byte| !byte.is_ascii_alphabetic()).filter(|word| word.len() >= 3);
    let words: Vec<_> = words.take(2).map(String::from_utf8_lossy).collect();

    if words.is_empty() { format!("{} bytes", head.len().next_multiple_of(4)) } else { words.join(" ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_of_a_message_ignores_its_numbers() {
        assert_eq!(guess_kind(b"Q\0\0\0\x20INSERT INTO t VALUES (7)"), "INSERT INTO");
        assert_eq!(guess_kind(br#"{"type":"vote","term":3}"#), "type vote");
        assert_eq!(guess_kind(b"*2\r\n$3\r\nGET\r\n$2\r\n17\r\n"), "GET");
        assert_eq!(guess_kind(&7_u64.to_be_bytes()), guess_kind(&900_u64.to_be_bytes()));
    }
}
