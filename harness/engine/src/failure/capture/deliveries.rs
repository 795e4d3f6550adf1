//! Turns the recorded datagrams and segments into messages, and finds out which were lost, late or duplicated.

use std::collections::BTreeMap;

use shakedown_results::record::traffic::{Instant, Label, Message, SessionStep};
use shakedown_simulator::run::runner::{MILLISECOND, Passage, host_name};
use shakedown_simulator::simulation::host::Host;
use shakedown_simulator::simulation::network::fabric::Due;
use shakedown_simulator::simulation::trace::tap::{Content, Cut, Ends, Tap};

use super::connection::{self, Segment, Side};
use super::marks::Places;
use super::order::Calls;
use super::{label, plain};

/// The messages of a run, in the order of sending. Omits those still in flight when the run ended.
pub(crate) fn messages(tap: &Tap, passages: &[Passage], nodes: &[String], places: &Places) -> Vec<Message> {
    let deliveries = Deliveries {
        tap,
        passages,
        nodes,
        places,
        calls: Calls::new(tap, passages),
        late: late_passages(tap, passages),
    };

    // Each message has the number of its passage, by which all are sorted in the end.
    let mut messages: Vec<(usize, Message)> = Vec::new();
    let mut connections: Vec<Connection<'_>> = Vec::new();
    // The latest connection between two ends, and the side that sends from the first to the second.
    let mut latest: BTreeMap<Ends, (usize, Side)> = BTreeMap::new();
    for (number, tapped) in tap.messages.iter().enumerate() {
        let (label, is_overhead) = match &tapped.content {
            Content::Datagram(bytes) => (plain::label(bytes), false),
            Content::Described(message, _) => (label::described(message), false),
            Content::Omitted(size) => (label::size(*size), false),
            Content::Close => (label::new("close", ""), true),
            Content::Reset => (label::new("reset", ""), true),
            Content::Connect((client, server)) => {
                latest.insert((*client, *server), (connections.len(), Side::Client));
                latest.insert((*server, *client), (connections.len(), Side::Server));
                connections.push(Connection { connect: number, segments: Vec::new() });
                (label::new("connect", ""), true)
            }
            Content::Data(ends, bytes) => match latest.get(ends) {
                // A message may span segments, so a connection is decoded as a whole, below.
                Some(&(connection, side)) => {
                    let step = passages[number].sent;
                    connections[connection].segments.push(Segment { number, side, step, bytes });
                    continue;
                }
                None => (plain::label(bytes), false),
            },
        };
        messages.extend(deliveries.of_datagram(number, label, is_overhead).map(|message| (number, message)));
    }

    // Each server numbers its connections from 1.
    let mut accepted: BTreeMap<Host, u32> = BTreeMap::new();
    for connection in &connections {
        let number = accepted.entry(passages[connection.connect].to).or_default();
        *number += 1;
        messages.extend(deliveries.of_connection(connection, *number));
    }

    messages.retain(|(number, message)| message.arrived.is_some() || !deliveries.is_in_flight(*number));
    messages.sort_by_key(|(number, _)| *number);
    messages.into_iter().map(|(_, message)| message).collect()
}

struct Connection<'a> {
    /// The number of the passage that opened it.
    connect: usize,
    segments: Vec<Segment<'a>>,
}

/// For each passage, true if a fault delayed it, or delayed an earlier segment behind which it had to wait.
fn late_passages(tap: &Tap, passages: &[Passage]) -> Vec<bool> {
    let mut is_backed_up: BTreeMap<(Host, Host), bool> = BTreeMap::new();
    let late = tap.messages.iter().zip(passages).map(|(tapped, passage)| {
        let arrival = match tapped.due {
            Due::At(due) => due,
            Due::Held => u64::MAX,
            Due::Never => return false,
        };
        let is_behind = arrival > tapped.on_time.max(passage.sent + 1);
        if matches!(tapped.content, Content::Datagram(_) | Content::Described(..)) {
            return is_behind;
        }
        let is_backed_up = is_backed_up.entry((passage.from, passage.to)).or_default();
        *is_backed_up = is_behind && (tapped.met_fault || *is_backed_up);
        *is_backed_up
    });
    late.collect()
}

struct Deliveries<'a> {
    tap: &'a Tap,
    passages: &'a [Passage],
    nodes: &'a [String],
    places: &'a Places,
    calls: Calls<'a>,
    late: Vec<bool>,
}

impl Deliveries<'_> {
    fn is_in_flight(&self, number: usize) -> bool {
        matches!(self.tap.messages[number].due, Due::At(due) if due > self.tap.ended)
    }

    fn operation(&self, number: usize) -> Option<u64> {
        self.passages[number].cause?.root.operation_index()
    }

    fn reading(&self, number: usize, arrival: u64) -> Option<Instant> {
        self.calls.readings.get(&(number, arrival)).map(|mark| Instant { at: mark.time, order: mark.order })
    }

    fn message(&self, number: usize, arrived: Option<u64>, label: Label, is_overhead: bool) -> Message {
        let passage = &self.passages[number];
        let order = self.calls.sendings.get(&number).map(|mark| mark.order);
        Message {
            from: host_name(self.nodes, passage.from).to_owned(),
            to: host_name(self.nodes, passage.to).to_owned(),
            sent: passage.sent * MILLISECOND,
            arrived: arrived.map(|step| step * MILLISECOND),
            is_late: self.late[number],
            is_duplicate: false,
            is_overhead,
            operation: self.operation(number),
            label,
            session: None,
            order,
            read: arrived.and_then(|step| self.reading(number, step)),
            source: order.and_then(|order| self.places.get(&order).cloned()),
        }
    }

    /// The message of a single passage, followed by its duplicates.
    fn of_datagram(&self, number: usize, label: Label, is_overhead: bool) -> impl Iterator<Item = Message> {
        let tapped = &self.tap.messages[number];
        let mut copies = tapped.arrivals.clone();
        // A duplicate overtakes an original that is late.
        let original = copies.iter().position(|arrival| match tapped.due {
            Due::At(due) => *arrival == due.max(self.passages[number].sent + 1),
            Due::Held | Due::Never => true,
        });
        let mut message = self.message(number, original.map(|at| copies.remove(at)), label, is_overhead);

        let duplicate = |step: u64| Message {
            arrived: Some(step * MILLISECOND),
            read: self.reading(number, step),
            is_late: true,
            is_duplicate: true,
            ..message.clone()
        };
        let copies: Vec<Message> = copies.into_iter().map(duplicate).collect();

        if tapped.is_corrupted {
            message.label.kind = format!("corrupted {}", message.label.kind);
        }
        [message].into_iter().chain(copies)
    }

    /// The requests and responses of a connection, each with the number of its last passage.
    fn of_connection(&self, connection: &Connection<'_>, number: u32) -> Vec<(usize, Message)> {
        let opened = self.passages[connection.connect];
        let cuts = self.tap.cuts.iter().filter(|(step, host, _)| {
            opened.arrived.is_some_and(|accepted| *step > accepted) && [opened.from, opened.to].contains(host)
        });
        let cuts: Vec<_> = cuts.collect();
        let messages = connection::messages(&connection.segments).into_iter().map(|joined| {
            let last = &self.passages[joined.last];
            // Data that reaches the host after the end of its connection is never read.
            let is_read = |arrival: &u64| {
                !cuts.iter().any(|(step, host, cut)| step <= arrival && (*cut == Cut::Reset || *host == last.to))
            };
            let mut message = self.message(joined.last, last.arrived.filter(is_read), joined.label, joined.is_overhead);
            message.operation = self.operation(joined.first).or(message.operation);
            message.session = joined.session.map(|step| SessionStep { connection: number, ..step });
            (joined.last, message)
        });
        messages.collect()
    }
}
