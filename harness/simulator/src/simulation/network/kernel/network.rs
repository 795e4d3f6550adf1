//! The packets between the kernels. The fabric decides when each one arrives, independently for each connection.

use std::collections::VecDeque;
use std::net::IpAddr;

use super::packet::{Kind, Link, Packet, SocketId};
use super::wire::Wire;
use crate::simulation::host::{Host, LinkRules, NOBODY};
use crate::simulation::network::fabric::{Due, Fabric};
use crate::simulation::trace::tap::Content;

pub(crate) struct Network {
    wire: Wire,
    in_flight: InFlight,
}

struct InFlight {
    /// Sorted by the step of their arrival.
    packets: VecDeque<(u64, Packet)>,
    /// Indexed by the sender.
    last_segments: Vec<LastSegment>,
    /// For each host, the step in which the writes of its process leave at the earliest.
    departures: Vec<u64>,
}

#[derive(Clone, Copy, Default)]
struct LastSegment {
    /// The arrival that it would have without earlier segments. Gaps count from here, so that they do not add up.
    alone: u64,
    /// No later segment overtakes it.
    arrival: u64,
}

impl InFlight {
    fn schedule(&mut self, due: u64, packet: Packet) {
        let place = self.packets.partition_point(|(other, _)| *other <= due);
        self.packets.insert(place, (due, packet));
    }

    fn schedule_in_order(&mut self, due: u64, packet: Packet) {
        let SocketId(sender) = packet.route.sender;
        if self.last_segments.len() <= sender {
            self.last_segments.resize(sender + 1, LastSegment::default());
        }

        let last = &mut self.last_segments[sender];
        let alone = if packet.gap_ms > 0 { due.max(last.alone + packet.gap_ms) } else { due };
        let arrival = alone.max(last.arrival);
        *last = LastSegment { alone, arrival };
        self.schedule(arrival, packet);
    }
}

impl Network {
    pub(crate) fn new(seed: u64, hosts: usize) -> Network {
        let in_flight = InFlight { packets: VecDeque::new(), last_segments: Vec::new(), departures: vec![0; hosts] };
        Network { wire: Wire::new(seed, hosts), in_flight }
    }

    pub(crate) fn addresses(&self) -> &[IpAddr] {
        &self.wire.addresses
    }

    /// A blocking call returns at once and advances the clock of its host. What the host writes afterwards has to wait
    /// until that time has really come.
    pub(crate) fn delay_until(&mut self, host: Host, step: u64) {
        self.in_flight.departures[host] = step;
    }

    /// The first step in which [`Network::carry`] has work. It may lie in the past.
    pub(crate) fn next_step(&self) -> u64 {
        let next_delivery = self.in_flight.packets.front().map_or(u64::MAX, |(due, _)| due.saturating_sub(1));
        super::with(|kernel| kernel.next_step()).unwrap_or(u64::MAX).min(next_delivery)
    }

    /// The step by which late packets have arrived, and lost ones have been sent again.
    pub(crate) fn last_arrival(&self) -> Option<u64> {
        let retransmission = super::with(|kernel| kernel.last_retransmission()).flatten();
        self.in_flight.packets.back().map(|(due, _)| *due).max(retransmission)
    }

    /// Lets all packets in flight arrive by this step, in their order.
    pub(crate) fn arrive_by(&mut self, latest: u64) {
        assert!(self.in_flight.packets.iter().is_sorted_by_key(|(due, _)| *due), "packets are sorted by arrival");

        self.in_flight.packets.iter_mut().for_each(|(due, _)| *due = latest.min(*due));
        for last in &mut self.in_flight.last_segments {
            *last = LastSegment { alone: last.alone.min(latest), arrival: last.arrival.min(latest) };
        }
    }

    /// Takes what the kernels send in this step, and delivers what arrives in the next one.
    pub(crate) fn carry(&mut self, fabric: &mut Fabric, rules: &mut dyn LinkRules, step: u64) {
        if self.next_step() > step {
            return;
        }

        let mut link = Carrier { in_flight: &mut self.in_flight, fabric, rules, step };
        super::with(|kernel| {
            kernel.transmit(step, &mut link);

            let mut arriving = Vec::new();
            while let Some((_, packet)) = link.in_flight.packets.pop_front_if(|(due, _)| *due <= step + 1) {
                arriving.push(packet);
            }

            self.wire.transfer(&mut arriving);
            for packet in arriving {
                kernel.receive(packet, step + 1, &mut link);
            }
        });
    }
}

struct Carrier<'a> {
    in_flight: &'a mut InFlight,
    fabric: &'a mut Fabric,
    rules: &'a mut dyn LinkRules,
    step: u64,
}

impl Carrier<'_> {
    /// See [`Network::delay_until`].
    fn delay_of(&self, packet: &Packet) -> u64 {
        if packet.bytes.is_empty() {
            0
        } else {
            self.in_flight.departures[packet.route.from.host].saturating_sub(self.step)
        }
    }

    fn send_datagram(&mut self, mut packet: Packet) {
        let route = packet.route;
        let (due, extra) =
            self.fabric.take_datagram(self.rules, route.from.host, route.to.host, &packet.bytes, self.step);
        packet.passage = Some(self.fabric.describe(packet.bytes.len(), packet.cause));

        let Due::At(due) = due else { return };
        let due = due + self.delay_of(&packet);
        for after in extra.copies_after {
            self.in_flight.schedule(due + after, packet.clone());
        }

        if let Some(bit) = extra.altered_by.and_then(|chance| chance.checked_rem(8 * packet.bytes.len() as u64)) {
            packet.bytes[(bit / 8) as usize] ^= 1 << (bit % 8);
        }
        self.fabric.postpone(self.fabric.latest(), due + extra.late_by);
        self.in_flight.schedule(due + extra.late_by, packet);
    }

    fn send_segment(&mut self, packet: &mut Packet) {
        let route = packet.route;
        let is_shown = match packet.kind {
            Kind::Syn => !route.sender.is_accepted(),
            Kind::Data | Kind::Fin | Kind::Reset => true,
            Kind::Ack | Kind::Probe | Kind::Datagram => false,
        };

        let is_recorded = is_shown && packet.passage.is_none();
        let due = self.fabric.take_segment(self.rules, route.from.host, route.to.host, self.step, is_recorded);
        if is_recorded {
            packet.passage = Some(self.fabric.describe(packet.bytes.len(), packet.cause));
            if let Some(tap) = &mut self.fabric.tap {
                tap.record(content_of(packet));
            }
        }

        if let Some(due) = due {
            self.in_flight.schedule_in_order(due + self.delay_of(packet), packet.clone());
        }
    }
}

fn content_of(packet: &Packet) -> Content {
    let ends = (packet.route.from.address, packet.route.to.address);
    match packet.kind {
        Kind::Syn => Content::Connect(ends),
        Kind::Fin => Content::Close,
        Kind::Reset => Content::Reset,
        _ => Content::Data(ends, packet.bytes.clone()),
    }
}

impl Link for Carrier<'_> {
    fn send(&mut self, packet: &mut Packet) {
        match packet.kind {
            Kind::Datagram if packet.route.to.host == NOBODY => {}
            _ if packet.route.is_loopback() => self.in_flight.schedule_in_order(self.step + 1, packet.clone()),
            Kind::Datagram => self.send_datagram(packet.clone()),
            _ => self.send_segment(packet),
        }
    }

    fn arrived(&mut self, packet: &Packet) {
        match (packet.passage, packet.kind) {
            (Some(passage), Kind::Datagram) => self.fabric.deliver(self.rules, passage, self.step),
            (Some(passage), _) => self.fabric.deliver_segment(self.rules, passage, self.step),
            (None, _) => {}
        }
    }
}
