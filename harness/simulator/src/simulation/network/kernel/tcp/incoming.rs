//! The receiving half of a connection: puts segments in order, and keeps their bytes until they are read.

use std::collections::{BTreeMap, VecDeque};

use shakedown_machine::kernel::Options;
use shakedown_record::spans::{SpanContext, SpanId};

use crate::simulation::network::kernel::packet::{Ack, Kind, Link, Packet};

/// The limit of `net.ipv4.tcp_rmem`.
const LARGEST_BUFFER: usize = 6 << 20;

#[derive(Default)]
pub(crate) struct Incoming {
    pub unread: VecDeque<u8>,
    pub has_fin: bool,
    /// The span of the last message with data.
    pub last_message: Option<SpanContext>,
    /// The segments behind a lost one.
    early: BTreeMap<u64, Packet>,
    segments: u64,
    read_bytes: usize,
    /// The bytes by which the buffer has grown.
    growth: usize,
    /// The end of the window that the peer was last given.
    pub advertised: usize,
}

impl Incoming {
    fn capacity(&self, options: &Options) -> usize {
        options.receive_buffer.unwrap_or(Options::FIRST_RECEIVE_BUFFER + self.growth)
    }

    pub(crate) fn ack(&self, options: &Options) -> Ack {
        Ack { segments: self.segments, window_end: self.read_bytes + self.capacity(options) }
    }

    pub(crate) fn has_syn(&self) -> bool {
        self.segments > 0
    }

    /// True if reading has opened the window far enough to tell the peer.
    pub(crate) fn has_window_update(&self, options: &Options) -> bool {
        self.ack(options).window_end >= self.advertised + self.capacity(options) / 2
    }

    /// Returns true if the stream has advanced.
    pub(crate) fn receive(&mut self, segment: Packet, link: &mut dyn Link) -> bool {
        if segment.sequence != self.segments {
            if segment.sequence > self.segments {
                self.early.insert(segment.sequence, segment);
            }
            return false;
        }

        let mut next = Some(segment);
        while let Some(segment) = next {
            link.arrived(&segment);
            self.segments += 1;
            self.has_fin |= segment.kind == Kind::Fin;
            self.unread.extend(&segment.bytes);
            if let (Some(cause), Some(passage)) = (segment.cause, segment.passage) {
                self.last_message = Some(cause.with(SpanId::message(passage)));
            }

            next = self.early.remove(&self.segments);
        }
        true
    }

    pub(crate) fn peek(&mut self, into: &mut [u8]) -> usize {
        let length = into.len().min(self.unread.len());
        into[..length].copy_from_slice(&self.unread.make_contiguous()[..length]);
        length
    }

    pub(crate) fn consume(&mut self, length: usize, options: &Options) {
        // Linux enlarges the buffer for a reader that keeps up with a bulk transfer.
        if self.unread.len() >= self.capacity(options) / 2 {
            self.growth = (self.growth + length).min(LARGEST_BUFFER - Options::FIRST_RECEIVE_BUFFER);
        }

        self.unread.drain(..length);
        self.read_bytes += length;
    }
}
