//! The network between the hosts: decides when each message arrives.
//!
//! The delivery of a message depends on the seed, the names of sender and receiver, the step in which it is sent, its
//! number among the messages sent in this direction in this step, and the active faults. An additional message
//! therefore does not affect messages of other steps. Messages in flight when a partition starts still arrive.

use shakedown_record::Messages;
use shakedown_record::spans::SpanContext;
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use crate::simulation::chance::mix;

use crate::simulation::host::{CLIENTS, Delivery, Extra, HALVES, Host, LinkRules};
use crate::simulation::trace::tap::{Tap, Tapped};

/// The kind of transport of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Carriage {
    /// A datagram, which may be lost.
    Datagram,
    /// A part of a stream. It may be late, but it arrives, and in order.
    Stream,
    /// The end of a stream whose process ended. It arrives after all other parts, and no two arrive in the same step.
    StreamEnd,
}

/// The delivery time of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// Delivered at this step.
    At(u64),
    /// Held by a partition. The fabric is asked again at every step.
    Held,
    /// Lost.
    Never,
}

/// A message in the record of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Passage {
    /// The sender.
    pub from: Host,
    /// The receiver.
    pub to: Host,
    /// The step in which it was sent.
    pub sent: u64,
    /// The step in which it arrived, if it did.
    pub arrived: Option<u64>,
    pub bytes: u64,
    /// The span for which it was sent, if there was one.
    pub cause: Option<SpanContext>,
}

pub struct Fabric {
    seed: u64,
    /// A step, and the seed that replaces `seed` from that step on.
    then: Option<(u64, u64)>,
    /// A hash of each host's name. All hosts of clients count as one, so that messages do not depend on the split of
    /// the clients.
    hosts: Vec<u64>,
    latency_ms: [u64; 2],
    /// For each direction, the least latency. It exceeds that of `latency_ms` between regions.
    least_ms: Vec<u64>,
    /// For each direction, the last step with a message and the number of messages in it.
    numbers: Vec<(u64, u64)>,
    /// For each direction, the arrival of the last part of a stream.
    streams: Vec<u64>,
    /// The totals of all messages.
    pub counts: Messages,
    /// All messages, in the order in which they were sent.
    pub passages: Vec<Passage>,
    /// A digest of all delivery times, in order.
    pub digest: Xxh3,
    /// Only in a run that records the content of messages.
    pub tap: Option<Box<Tap>>,
}

impl Fabric {
    /// Creates a network between hosts with these names. With `then`, another seed decides the latencies from a step
    /// on.
    pub fn new(seed: u64, then: Option<(u64, u64)>, names: &[impl AsRef<str>], latency_ms: [u64; 2]) -> Fabric {
        let is_client = |name: &str| name == CLIENTS || HALVES.contains(&name);
        let of_host = |name: &str| xxh3_64(if is_client(name) { CLIENTS } else { name }.as_bytes());
        let hosts: Vec<u64> = names.iter().map(|name| of_host(name.as_ref())).collect();
        Fabric {
            seed,
            then,
            latency_ms,
            least_ms: vec![latency_ms[0]; hosts.len() * hosts.len()],
            numbers: vec![(0, 0); hosts.len() * hosts.len()],
            streams: vec![0; hosts.len() * hosts.len()],
            counts: Messages::default(),
            passages: Vec::new(),
            digest: Xxh3::new(),
            tap: None,
            hosts,
        }
    }

    /// Sets the mean round-trip time of each pair of hosts for which `rtt_ms` has one. Latencies vary as much as others.
    pub(crate) fn with_round_trips(mut self, rtt_ms: impl Fn(Host, Host) -> Option<u64>) -> Fabric {
        let (hosts, jitter) = (self.hosts.len(), self.latency_ms[1] - self.latency_ms[0]);
        for (from, to) in (0..hosts).flat_map(|from| (0..hosts).map(move |to| (from, to))) {
            let Some(rtt) = rtt_ms(from, to).filter(|_| from != to) else { continue };
            // One direction gets the odd millisecond.
            self.least_ms[from * hosts + to] = (rtt.saturating_sub(jitter) + u64::from(from < to)) / 2;
        }
        self
    }

    /// Accepts a message that was sent in this step, and decides when it arrives.
    pub fn take(&mut self, rules: &mut dyn LinkRules, from: Host, to: Host, carriage: Carriage, step: u64) -> Due {
        self.take_numbered(rules, from, to, carriage, None, step).0
    }

    /// Accepts a message and also returns its number.
    fn take_numbered(
        &mut self,
        rules: &mut dyn LinkRules,
        from: Host,
        to: Host,
        carriage: Carriage,
        datagram: Option<&[u8]>,
        step: u64,
    ) -> (Due, u64) {
        self.passages.push(Passage { from, to, sent: step, arrived: None, bytes: 0, cause: None });
        let direction = self.direction(from, to);
        let number = self.number(from, to, step);
        self.counts.sent += 1;

        let latency = self.latency(direction, number, step);
        let delivery = rules.delivery(from, to, number, datagram);
        let due = match (carriage, delivery) {
            (Carriage::Stream | Carriage::StreamEnd, _) if rules.holds(from, to) => Due::Held,
            (Carriage::Stream | Carriage::StreamEnd, Delivery::Lost(_)) => {
                self.in_order(direction, step + latency + RETRANSMISSION_MS, carriage)
            }
            (Carriage::Stream | Carriage::StreamEnd, Delivery::Late(delay)) => {
                self.in_order(direction, step + latency + delay, carriage)
            }
            (Carriage::Datagram, Delivery::Lost(_)) => {
                self.counts.lost += 1;
                Due::Never
            }
            (Carriage::Datagram, Delivery::Late(delay)) => Due::At(step + latency + delay),
        };

        if let Some(tap) = &mut self.tap {
            let met_fault = due == Due::Held || delivery != Delivery::Late(0);
            tap.messages.push(Tapped::new(step + latency, due, met_fault));
        }

        let due_code = match due {
            Due::At(at) => at,
            Due::Held => u64::MAX - 1,
            Due::Never => u64::MAX,
        };
        self.digest.update(&mix(&[number, due_code]).to_le_bytes());
        (due, number)
    }

    fn latency(&self, direction: usize, number: u64, step: u64) -> u64 {
        let [least, most] = self.latency_ms;
        let seed = self.then.filter(|(from, _)| step >= *from).map_or(self.seed, |(_, seed)| seed);
        self.least_ms[direction] + mix(&[seed, number]) % (most - least + 1)
    }

    /// Returns the arrival of a TCP segment whose sender retransmits, or `None` if it is lost. Acknowledgements and
    /// retransmissions are not recorded as messages.
    pub(in crate::simulation) fn take_segment(
        &mut self,
        rules: &mut dyn LinkRules,
        from: Host,
        to: Host,
        step: u64,
        is_recorded: bool,
    ) -> Option<u64> {
        let number = self.number(from, to, step);
        let on_time = step + self.latency(self.direction(from, to), number, step).max(1);
        let arrival = match rules.delivery(from, to, number, None) {
            Delivery::Late(more) if !rules.stalls(from, to) => Some(on_time + more),
            _ => None,
        };

        if is_recorded {
            self.passages.push(Passage { from, to, sent: step, arrived: None, bytes: 0, cause: None });
            self.counts.sent += 1;
            self.digest.update(&(number ^ arrival.unwrap_or(u64::MAX)).to_le_bytes());
            if let Some(tap) = &mut self.tap {
                tap.messages.push(Tapped::new(on_time, arrival.map_or(Due::Held, Due::At), arrival != Some(on_time)));
            }
        }
        arrival
    }

    /// Like [`Fabric::deliver`], but only the first copy counts.
    pub(in crate::simulation) fn deliver_segment(&mut self, rules: &dyn LinkRules, message: usize, step: u64) {
        if self.passages[message].arrived.is_none() {
            self.postpone(message, step + 1);
            self.deliver(rules, message, step);
        }
    }

    /// Records that a message arrives later than was decided.
    pub(in crate::simulation) fn postpone(&mut self, message: usize, arrival: u64) {
        if let Some(tap) = &mut self.tap {
            tap.messages[message].due = Due::At(arrival);
        }
    }

    /// A unique number for a message in this direction and step. Only clients on different hosts may share numbers,
    /// because they count as one host.
    fn number(&mut self, from: Host, to: Host, step: u64) -> u64 {
        let direction = self.direction(from, to);
        let last = &mut self.numbers[direction];
        if last.0 != step {
            *last = (step, 0);
        }
        last.1 += 1;
        mix(&[self.hosts[from], self.hosts[to], step, last.1 - 1])
    }

    fn direction(&self, from: Host, to: Host) -> usize {
        from * self.hosts.len() + to
    }

    /// Accepts a datagram that was sent in this step. Returns its arrival and the additional effects of faults.
    pub(crate) fn take_datagram(
        &mut self,
        rules: &mut dyn LinkRules,
        from: Host,
        to: Host,
        datagram: &[u8],
        step: u64,
    ) -> (Due, Extra) {
        let (due, number) = self.take_numbered(rules, from, to, Carriage::Datagram, Some(datagram), step);
        let extra = if due == Due::Never { Extra::default() } else { rules.extra(from, to, number, datagram) };
        if extra != Extra::default() {
            let copies = &extra.copies_after;
            let mut code = vec![copies.first().copied().unwrap_or(0), extra.altered_by.unwrap_or(0)];
            code.extend(copies.iter().skip(1));
            code.extend(Some(extra.late_by).filter(|late| *late > 0));
            self.digest.update(&mix(&code).to_le_bytes());
        }
        if let Some(tap) = &mut self.tap {
            tap.record_datagram(datagram, &extra);
        }
        (due, extra)
    }

    /// Decides again about a held message.
    pub(crate) fn ask_again(
        &mut self,
        rules: &mut dyn LinkRules,
        from: Host,
        to: Host,
        carriage: Carriage,
        step: u64,
    ) -> Due {
        if rules.holds(from, to) {
            return Due::Held;
        }
        let direction = self.direction(from, to);
        self.in_order(direction, step + self.least_ms[direction], carriage)
    }

    /// Sets the size and the cause of the latest message. Returns its position in [`passages`](Fabric::passages).
    pub fn describe(&mut self, bytes: usize, cause: Option<SpanContext>) -> usize {
        self.counts.bytes += bytes as u64;
        if let Some(last) = self.passages.last_mut() {
            (last.bytes, last.cause) = (bytes as u64, cause);
        }
        self.latest()
    }

    /// The position of the latest message.
    pub fn latest(&self) -> usize {
        self.passages.len().saturating_sub(1)
    }

    /// Records that a message is delivered. It arrives in the next step, unless the receiver is down.
    pub fn deliver(&mut self, rules: &dyn LinkRules, message: usize, step: u64) {
        let passage = &mut self.passages[message];
        let is_down = rules.is_down(passage.to);
        if let Some(tap) = self.tap.as_mut().filter(|_| !is_down) {
            tap.messages[message].arrivals.push(step + 1);
        }
        if is_down {
            self.counts.lost += 1;
        } else {
            self.counts.delivered += 1;
            passage.arrived.get_or_insert(step + 1);
        }
    }

    /// Records that a message was due, but no process of its receiver is linked to the sender.
    pub(crate) fn count_loss(&mut self) {
        self.counts.lost += 1;
    }

    /// Forgets the delays of faults. Returns the step by which a message that is sent now would arrive.
    pub(crate) fn end_delays(&mut self, step: u64) -> u64 {
        let jitter = self.latency_ms[1] - self.latency_ms[0];
        let latest = step + self.least_ms.iter().max().map_or(0, |least| least + jitter).max(1);

        self.streams.iter_mut().for_each(|last| *last = latest.min(*last));
        for message in self.tap.iter_mut().flat_map(|tap| &mut tap.messages) {
            if let Due::At(due) = &mut message.due {
                *due = latest.min(*due);
            }
        }
        latest
    }

    /// The new arrival of a delayed message. Those of a stream must be passed in their order.
    pub(in crate::simulation) fn hasten(&mut self, from: Host, to: Host, carriage: Carriage, latest: u64) -> Due {
        match carriage {
            Carriage::Datagram => Due::At(latest),
            Carriage::Stream | Carriage::StreamEnd => self.in_order(self.direction(from, to), latest, carriage),
        }
    }

    fn in_order(&mut self, direction: usize, due: u64, carriage: Carriage) -> Due {
        let last = &mut self.streams[direction];
        *last = due.max(*last + u64::from(carriage == Carriage::StreamEnd));
        Due::At(*last)
    }
}

/// The time after which a stream retransmits a lost part.
const RETRANSMISSION_MS: u64 = 200;

#[cfg(test)]
mod tests;
