//! One end of a TCP connection, as a state machine with the errors and the default timeouts of Linux (`tcp(7)`).
//!
//! Congestion control, Nagle's algorithm and `TIME_WAIT` are left out.

mod incoming;
mod outgoing;
#[cfg(test)]
mod tests;

use std::io::{self, ErrorKind};
use std::task::Poll;

use shakedown_machine::kernel::{Options, Status};

use super::packet::{Kind, Link, Packet, Route};
use incoming::Incoming;
use outgoing::Outgoing;

pub(crate) use outgoing::LONGEST_TIMEOUT_MS;

/// `tcp_synack_retries`, `tcp_retries2`, `tcp_orphan_retries` and `tcp_fin_timeout`.
const SYN_ACK_RETRIES: u32 = 5;
const RETRIES: u32 = 15;
const ORPHAN_RETRIES: u32 = 8;
const FIN_TIMEOUT_MS: u64 = 60_000;

pub(crate) struct Connection {
    pub route: Route,
    pub options: Options,
    pub incoming: Incoming,
    pub outgoing: Outgoing,
    state: State,
    /// The error that the next call reports, once.
    pub error: Option<ErrorKind>,
    /// True if the process has to be woken.
    pub has_changed: bool,
    is_read_shut: bool,
    is_write_shut: bool,
    /// True once the process has closed its descriptor.
    is_orphan: bool,
    owes_ack: bool,
    heard_at: u64,
    /// The keepalive probes since `heard_at`, and the time of the last one.
    probes: u32,
    probed_at: u64,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    Connecting,
    Established,
    /// A reset is about to be sent.
    Aborting,
    /// The connection was reset, or has timed out.
    Broken,
}

impl Connection {
    /// Begins the handshake, at either end.
    pub(crate) fn open(route: Route, options: Options) -> Connection {
        let mut outgoing = Outgoing::default();
        outgoing.queue(Packet::new(route, Kind::Syn));

        Connection {
            route,
            options,
            incoming: Incoming::default(),
            outgoing,
            state: State::Connecting,
            error: None,
            has_changed: false,
            is_read_shut: false,
            is_write_shut: false,
            is_orphan: false,
            owes_ack: false,
            heard_at: 0,
            probes: 0,
            probed_at: 0,
        }
    }

    pub(crate) fn is_connecting(&self) -> bool {
        self.state == State::Connecting
    }

    pub(crate) fn is_broken(&self) -> bool {
        self.state == State::Broken
    }

    /// True if it is broken, or both directions have ended.
    pub(crate) fn is_over(&self) -> bool {
        self.is_broken() || self.incoming.has_fin && self.is_write_shut && self.outgoing.is_empty()
    }

    pub(crate) fn status(&mut self) -> Status {
        let is_read_closed = self.is_broken() || self.is_read_shut || self.incoming.has_fin;
        let is_write_closed = self.is_broken() || self.is_write_shut;

        let has_room = self.outgoing.is_writable(&self.options);
        if !has_room {
            self.outgoing.await_room();
        }

        Status {
            is_stream: true,
            is_readable: is_read_closed || !self.incoming.unread.is_empty(),
            is_writable: is_write_closed || has_room && !self.is_connecting(),
            is_read_closed,
            is_write_closed,
            has_error: self.error.is_some(),
            unread_bytes: self.incoming.unread.len(),
        }
    }

    pub(crate) fn read(&mut self, into: &mut [u8], peek: bool) -> Poll<io::Result<usize>> {
        if self.incoming.unread.is_empty() && !self.incoming.has_fin {
            return match self.error.take() {
                Some(error) => Poll::Ready(Err(error.into())),
                None if self.is_broken() || self.is_read_shut => Poll::Ready(Ok(0)),
                None => Poll::Pending,
            };
        }

        let length = self.incoming.peek(into);
        if !peek {
            self.incoming.consume(length, &self.options);
            self.owes_ack |= !self.incoming.has_fin && self.incoming.has_window_update(&self.options);
        }
        Poll::Ready(Ok(length))
    }

    /// Returns the number of bytes of a write that the caller may queue.
    pub(crate) fn admit(&mut self, length: usize) -> Poll<io::Result<usize>> {
        if self.is_broken() || self.is_write_shut {
            return Poll::Ready(Err(self.error.take().unwrap_or(ErrorKind::BrokenPipe).into()));
        }
        if self.is_connecting() {
            return Poll::Pending;
        }

        match self.outgoing.admit(length, &self.options) {
            0 if length > 0 => Poll::Pending,
            admitted => Poll::Ready(Ok(admitted)),
        }
    }

    pub(crate) fn shut_down_reading(&mut self) {
        self.is_read_shut = true;
        self.has_changed = true;
    }

    pub(crate) fn shut_down_writing(&mut self) {
        if !std::mem::replace(&mut self.is_write_shut, true) {
            self.outgoing.queue(Packet::new(self.route, Kind::Fin));
            self.has_changed = true;
        }
    }

    /// The connection lives on until the peer has all data.
    pub(crate) fn close(&mut self, now: u64) {
        self.is_orphan = true;
        self.heard_at = now;

        if self.is_connecting() || self.options.resets_on_close || !self.incoming.unread.is_empty() {
            self.abort();
        } else {
            self.shut_down_writing();
        }
    }

    pub(crate) fn abort(&mut self) {
        self.state = if self.is_over() || !self.incoming.has_syn() { State::Broken } else { State::Aborting };
    }

    /// Handles a reset.
    pub(crate) fn reset(&mut self) {
        match self.state {
            _ if self.is_over() => {}
            State::Connecting => self.fail(ErrorKind::ConnectionRefused),
            _ if self.incoming.has_fin && !self.is_write_shut => self.fail(ErrorKind::BrokenPipe),
            _ => self.fail(ErrorKind::ConnectionReset),
        }
    }

    fn fail(&mut self, error: ErrorKind) {
        self.state = State::Broken;
        self.error = Some(error);
        self.has_changed = true;
    }

    pub(crate) fn receive(&mut self, packet: Packet, now: u64, link: &mut dyn Link) {
        if packet.kind == Kind::Reset {
            link.arrived(&packet);
            self.reset();
            return;
        }

        self.heard_at = now;
        self.probes = 0;
        self.owes_ack |= packet.kind != Kind::Ack;
        self.has_changed |= self.outgoing.acknowledge(packet.ack, now, &self.options);

        let unread = self.incoming.unread.len();
        if matches!(packet.kind, Kind::Syn | Kind::Data | Kind::Fin) {
            self.has_changed |= self.incoming.receive(packet, link);
        }

        if self.is_connecting() && self.incoming.has_syn() && self.outgoing.is_syn_acknowledged() {
            self.state = State::Established;
            self.has_changed = true;
        }

        let refuses_data = self.is_orphan || self.is_read_shut && self.is_write_shut;
        if refuses_data && self.incoming.unread.len() > unread {
            self.incoming.unread.truncate(unread);
            self.state = State::Aborting;
        }
    }

    /// Handles expired timers, and sends what is due.
    pub(crate) fn transmit(&mut self, now: u64, link: &mut dyn Link) {
        if self.next_timeout() <= now {
            self.time_out(now, link);
        }
        if self.is_broken() {
            return;
        }

        let ack = self.incoming.ack(&self.options);
        let has_sent = self.outgoing.send(ack, now, link);
        if self.state == State::Aborting {
            self.signal(Kind::Reset, link);
            self.fail(ErrorKind::ConnectionReset);
        } else if self.owes_ack && !has_sent {
            self.signal(Kind::Ack, link);
        }

        if std::mem::take(&mut self.owes_ack) || has_sent {
            self.incoming.advertised = ack.window_end;
        }
    }

    /// Sends a packet that is not acknowledged.
    fn signal(&self, kind: Kind, link: &mut dyn Link) {
        link.send(&mut Packet { ack: self.incoming.ack(&self.options), ..Packet::new(self.route, kind) });
    }

    /// `u64::MAX` if no timer runs.
    pub(crate) fn next_timeout(&self) -> u64 {
        match (&self.outgoing.timer, self.options.keepalive) {
            _ if self.is_over() => u64::MAX,
            (Some(timer), _) => timer.expires.min(self.user_deadline(timer.since)),
            (None, _) if !self.outgoing.is_empty() || self.is_connecting() => u64::MAX,
            (None, _) if self.is_orphan => self.heard_at + FIN_TIMEOUT_MS,
            (None, Some(keepalive)) if self.probes == 0 => self.heard_at + keepalive.idle_ms,
            (None, Some(keepalive)) => self.probed_at + keepalive.interval_ms,
            (None, None) => u64::MAX,
        }
    }

    /// The time at which `TCP_USER_TIMEOUT` ends a wait.
    fn user_deadline(&self, since: u64) -> u64 {
        self.options.user_timeout_ms.map_or(u64::MAX, |timeout| since + timeout)
    }

    fn time_out(&mut self, now: u64, link: &mut dyn Link) {
        match &self.outgoing.timer {
            Some(timer) if timer.retries >= self.most_retries() || now >= self.user_deadline(timer.since) => {
                self.fail(ErrorKind::TimedOut);
            }
            Some(_) => {
                self.outgoing.retransmit(self.incoming.ack(&self.options), now, link);
                if !self.outgoing.awaits_ack() {
                    self.signal(Kind::Probe, link);
                }
            }
            None if self.is_orphan => self.fail(ErrorKind::TimedOut),
            None => self.keep_alive(now, link),
        }
    }

    fn most_retries(&self) -> u32 {
        match self.state {
            State::Connecting if self.route.sender.is_accepted() => SYN_ACK_RETRIES,
            State::Connecting => self.options.syn_retries,
            _ if self.options.user_timeout_ms.is_some() => u32::MAX,
            _ if self.is_orphan => ORPHAN_RETRIES,
            _ => RETRIES,
        }
    }

    fn keep_alive(&mut self, now: u64, link: &mut dyn Link) {
        let is_dead = match self.options.user_timeout_ms {
            Some(_) => self.probes > 0 && now >= self.user_deadline(self.heard_at),
            None => self.options.keepalive.is_some_and(|keepalive| self.probes >= keepalive.probes),
        };

        if is_dead {
            self.signal(Kind::Reset, link);
            self.fail(ErrorKind::TimedOut);
        } else {
            self.signal(Kind::Probe, link);
            self.probes += 1;
            self.probed_at = now;
        }
    }
}
