//! The sending half of a connection: its buffer, the peer's window, and retransmission (RFC 6298).

use std::collections::VecDeque;

use shakedown_machine::kernel::Options;

use crate::simulation::network::kernel::packet::{Ack, Kind, Link, Packet};

/// The limit of `net.ipv4.tcp_wmem`.
const LARGEST_BUFFER: usize = 4 << 20;
/// `TCP_TIMEOUT_INIT`, `TCP_RTO_MIN` and `TCP_RTO_MAX` of Linux.
const FIRST_TIMEOUT_MS: u64 = 1_000;
const MIN_TIMEOUT_MS: u64 = 200;
pub(crate) const LONGEST_TIMEOUT_MS: u64 = 120_000;

#[derive(Default)]
pub(crate) struct Outgoing {
    unsent: VecDeque<Packet>,
    unacknowledged: VecDeque<Packet>,
    /// The number of segments that were queued since the last call of [`Outgoing::send`].
    fresh: usize,
    sent_segments: u64,
    sent_bytes: usize,
    /// The bytes in both queues.
    buffered: usize,
    /// The bytes by which the buffer has grown.
    growth: usize,
    /// True from a write that did not fit until the writer is woken.
    was_full: bool,
    peer: Ack,
    round_trip_ms: u64,
    pub timer: Option<Timer>,
}

/// Runs while the peer has yet to acknowledge segments, or to open its window.
pub(crate) struct Timer {
    /// The time of the last progress.
    pub since: u64,
    pub expires: u64,
    timeout_ms: u64,
    pub retries: u32,
}

impl Outgoing {
    fn room(&self, options: &Options) -> usize {
        options.send_buffer.unwrap_or(Options::FIRST_SEND_BUFFER + self.growth).saturating_sub(self.buffered)
    }

    /// Like Linux, this waits until a third of the buffer is free.
    pub(crate) fn is_writable(&self, options: &Options) -> bool {
        self.room(options) >= self.buffered / 2
    }

    /// Returns the number of bytes that fit into the buffer.
    pub(crate) fn admit(&mut self, bytes: usize, options: &Options) -> usize {
        let admitted = bytes.min(self.room(options));
        self.was_full |= admitted < bytes;
        admitted
    }

    pub(crate) fn queue(&mut self, segment: Packet) {
        self.buffered += segment.bytes.len();
        self.fresh += 1;
        self.unsent.push_back(segment);
    }

    /// Forgets the data that was written in this step.
    pub(crate) fn drop_fresh_data(&mut self) {
        let fresh = self.unsent.split_off(self.unsent.len() - self.fresh);
        self.fresh = 0;
        for segment in fresh {
            self.buffered -= segment.bytes.len();
            if segment.kind != Kind::Data {
                self.queue(segment);
            }
        }
    }

    pub(crate) fn is_syn_acknowledged(&self) -> bool {
        self.peer.segments > 0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.unsent.is_empty() && self.unacknowledged.is_empty()
    }

    /// True if the peer may never have got some segments.
    pub(crate) fn awaits_ack(&self) -> bool {
        !self.unacknowledged.is_empty()
    }

    /// Sends the segments that the window allows. Returns true if there were any.
    pub(crate) fn send(&mut self, ack: Ack, now: u64, link: &mut dyn Link) -> bool {
        let before = self.sent_segments;
        self.fresh = 0;

        while let Some(mut segment) = self.next_segment() {
            if self.unacknowledged.is_empty() {
                self.timer = None;
            }
            segment.sequence = self.sent_segments;
            segment.ack = ack;
            self.sent_segments += 1;
            self.sent_bytes += segment.bytes.len();

            link.send(&mut segment);
            self.unacknowledged.push_back(segment);
        }

        if self.timer.is_none() && !self.is_empty() {
            let timeout_ms =
                if self.is_syn_acknowledged() { MIN_TIMEOUT_MS + self.round_trip_ms } else { FIRST_TIMEOUT_MS };
            self.timer = Some(Timer { since: now, expires: now + timeout_ms, timeout_ms, retries: 0 });
        }
        self.sent_segments > before
    }

    fn next_segment(&mut self) -> Option<Packet> {
        let window = self.peer.window_end - self.sent_bytes;
        let backs_off = self.awaits_ack() && self.timer.as_ref().is_some_and(|timer| timer.retries > 0);
        if backs_off || self.unsent.front()?.kind == Kind::Data && window == 0 {
            return None;
        }

        let mut segment = self.unsent.pop_front()?;
        if segment.bytes.len() > window {
            self.unsent.push_front(segment.split_off(window));
        }
        Some(segment)
    }

    /// Sends all unacknowledged segments again, and doubles the timeout.
    pub(crate) fn retransmit(&mut self, ack: Ack, now: u64, link: &mut dyn Link) {
        for segment in &mut self.unacknowledged {
            segment.ack = ack;
            link.send(segment);
        }

        let timer = self.timer.as_mut().expect("the timer has expired");
        timer.retries += 1;
        timer.timeout_ms = LONGEST_TIMEOUT_MS.min(2 * timer.timeout_ms);
        timer.expires = now + timer.timeout_ms;
    }

    /// Returns true if a waiting writer can continue.
    pub(crate) fn acknowledge(&mut self, ack: Ack, now: u64, options: &Options) -> bool {
        self.peer.segments = self.peer.segments.max(ack.segments);
        self.peer.window_end = self.peer.window_end.max(ack.window_end);

        while let Some(segment) = self.unacknowledged.pop_front_if(|segment| segment.sequence < ack.segments) {
            // Linux enlarges the buffer of a bulk transfer as the congestion window grows.
            if self.was_full {
                self.growth = (self.growth + segment.bytes.len()).min(LARGEST_BUFFER - Options::FIRST_SEND_BUFFER);
            }
            self.buffered -= segment.bytes.len();

            // Without the samples after a retry, a round trip that exceeds the timeout would never be learned.
            if let Some(Timer { since, retries: 0 | 1, .. }) = self.timer.take() {
                self.round_trip_ms = FIRST_TIMEOUT_MS.min(now - since);
            }
        }

        // A peer that answers the probes of its closed window is alive.
        if self.unacknowledged.is_empty()
            && let Some(timer) = &mut self.timer
        {
            timer.retries = 0;
        }

        self.is_writable(options) && std::mem::take(&mut self.was_full)
    }

    /// Makes the next acknowledgement that frees enough room wake the writer.
    pub(crate) fn await_room(&mut self) {
        self.was_full = true;
    }
}
