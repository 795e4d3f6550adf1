//! Records the content of messages, the disk syncs and the log lines of a run. Only `capture` asks for them.
//!
//! The tap only copies. Parsing waits until the run has ended, because it could change the run: a new `HashMap`, for
//! example, changes the keys of all later ones on its thread.

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use shakedown_system::WholeMessage;

use super::chronicle::Chronicle;
use super::event::TraceEvent;
use crate::simulation::disk::SimulatedDisk;
use crate::simulation::disk::file_system::FileSystem;
use crate::simulation::disk::file_system::log::LoggedChange;
use crate::simulation::host::{Extra, Host};
use crate::simulation::network::fabric::Due;

/// The number of bytes of content that a run keeps. Later messages are known by their size only.
const CAPACITY: usize = 64 << 20;
/// The number of changes of files that a run keeps.
const MAX_CHANGES: usize = 50_000;

/// The content that a run records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    Messages,
    MessagesAndLogs,
}

/// The sender and the receiver of a segment.
pub type Ends = (SocketAddr, SocketAddr);

/// The content of a datagram or of a TCP segment.
#[derive(Clone, Debug)]
pub enum Content {
    Datagram(Vec<u8>),
    /// A datagram that its system has described.
    Described(Box<WholeMessage>, Vec<u8>),
    Connect(Ends),
    Data(Ends, Vec<u8>),
    Close,
    Reset,
    /// The tap was full. Holds the size in bytes.
    Omitted(usize),
}

/// The details of a [`Passage`](crate::simulation::network::fabric::Passage). Times are steps.
#[derive(Clone, Debug)]
pub struct Tapped {
    pub content: Content,
    /// The arrival that the latency alone would give.
    pub on_time: u64,
    /// The arrival that was decided when the message was sent.
    pub due: Due,
    /// True if a fault delayed, held or dropped the message.
    pub met_fault: bool,
    /// True if a fault flipped a bit. `content` is the original, which duplicates carry too.
    pub is_corrupted: bool,
    /// The arrivals of the message and of its duplicates, in order.
    pub arrivals: Vec<u64>,
}

impl Tapped {
    pub fn new(on_time: u64, due: Due, met_fault: bool) -> Tapped {
        Tapped { content: Content::Omitted(0), on_time, due, met_fault, is_corrupted: false, arrivals: Vec::new() }
    }
}

/// A sync, as its disk reports it.
#[derive(Clone, Debug)]
pub struct BegunSync {
    pub lasts: Duration,
    /// True if the sync fails, or succeeds without persisting.
    pub is_faulty: bool,
    pub file: Option<String>,
    /// See [`next_order`](super::chronicle::next_order).
    pub order: u64,
}

/// An event that ends the connections of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// The process ended. Data that it has sent still arrives.
    Stop,
    /// Neither end of the connections reads any more data.
    Reset,
}

/// The recorded content of a run. Times are steps.
#[derive(Clone, Debug, Default)]
pub struct Tap {
    /// One for each passage of the fabric, in the same order.
    pub messages: Vec<Tapped>,
    pub syncs: Vec<(u64, Host, BegunSync)>,
    /// Each cut with the step from which it takes effect.
    pub cuts: Vec<(u64, Host, Cut)>,
    pub logs: Vec<TraceEvent>,
    pub files: Vec<(u64, Host, LoggedChange)>,
    pub chronicle: Chronicle,
    /// The step in which the run ended.
    pub ended: u64,
    /// The total size of all content, including that which was omitted.
    bytes: usize,
}

impl Tap {
    /// Takes the syncs and changes of a disk. The first call starts their recording.
    pub(crate) fn collect(&mut self, step: u64, node: Host, disk: &SimulatedDisk) {
        self.syncs.extend(disk.take_syncs().into_iter().map(|sync| (step, node, sync)));

        let changes = disk.with_files(FileSystem::take_log).into_iter();
        self.files.extend(changes.take(MAX_CHANGES - self.files.len()).map(|change| (step, node, change)));
    }

    /// Sets the content of the latest message.
    pub fn record(&mut self, content: Content) {
        let Some(latest) = self.messages.last_mut() else { return };
        if let Content::Datagram(bytes) | Content::Data(_, bytes) = &content {
            self.bytes = self.bytes.saturating_add(bytes.len());
            if self.bytes > CAPACITY {
                latest.content = Content::Omitted(bytes.len());
                return;
            }
        }
        latest.content = content;
    }

    /// Sets the content of the latest message, and the effects that only datagrams have.
    pub(crate) fn record_datagram(&mut self, datagram: &[u8], extra: &Extra) {
        self.record(Content::Datagram(datagram.to_vec()));
        let Some(latest) = self.messages.last_mut() else { return };
        latest.is_corrupted = extra.altered_by.is_some() && !datagram.is_empty();
        latest.met_fault |= extra.late_by > 0 || extra.held.is_some_and(|ticket| !ticket.is_copy);
        if let Due::At(due) = &mut latest.due {
            *due += extra.late_by;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_tap_keeps_only_sizes() {
        let mut tap = Tap { bytes: CAPACITY - 5, ..Tap::default() };
        for datagram in [&b"four"[..], b"four", b"1"] {
            tap.messages.push(Tapped::new(1, Due::At(1), false));
            tap.record(Content::Datagram(datagram.to_vec()));
        }
        let contents: Vec<_> = tap.messages.iter().map(|message| &message.content).collect();
        assert!(matches!(contents[..], [Content::Datagram(_), Content::Omitted(4), Content::Omitted(1)]));
    }
}

thread_local! {
    /// The content to record. Unlike an argument of `Pairing::run`, wrapping pairings need not forward it.
    static REQUESTED: Cell<Option<Depth>> = const { Cell::new(None) };
}

/// The content that a run should record if this thread starts it.
pub fn requested() -> Option<Depth> {
    REQUESTED.get()
}

/// Makes the runs that `start` begins on this thread record their content.
pub fn request<R>(depth: Depth, start: impl FnOnce() -> R) -> R {
    /// Clears `REQUESTED`, also after a panic.
    struct ClearOnDrop;
    impl Drop for ClearOnDrop {
        fn drop(&mut self) {
            REQUESTED.set(None);
        }
    }

    REQUESTED.set(Some(depth));
    let _guard = ClearOnDrop;
    start()
}
