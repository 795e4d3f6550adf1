//! A primary that acknowledges a write once it is on its own disk, and sends it to the others afterwards.
//!
//! Writes of one primary are applied in order and once. In the causal mode, a write also waits for those that its primary
//! had applied before it (Ahamad et al., *Causal memory*, 1995).

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::consensus::raft::{NodeId, Time};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::stores::cells::cell::Cell;
use crate::stores::cells::message::{CellAnswer, Change, Request};
use crate::stores::cells::version::{Actor, Stamp};
use crate::system::Address;

use super::clients::{Action, Clients};
use super::message::{Message, Update, VersionVector, Write, WriteId};
use super::outbox::Outbox;
use super::primary::{Event, Output, Primary, Start};
use super::values::{Values, digest};
use super::{Bug, Policy};

/// The interval at which a node reports a digest of its data, if it has changed.
const REPORT: Duration = Duration::from_millis(50);

/// A durable record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Record {
    /// All data, the applied writes, and the greatest time of a stamp.
    Checkpoint(Values, VersionVector, u64),
    /// A write that a node accepted. After a checkpoint, the own writes that other nodes may lack are repeated.
    Write(NodeId, Write),
}

type Out = Vec<Output<Record>>;

/// The primary.
#[derive(Clone, Hash)]
pub(crate) struct Asynchronous {
    start: Start,
    clients: Clients,
    values: Values,
    applied: VersionVector,
    /// The greatest time of a stamp that this node has seen.
    clock: u64,
    outbox: Outbox,
    /// Writes that arrived too early. The [`Outbox`] of their primary limits their number.
    held_back: BTreeMap<(NodeId, u64), Write>,
    /// The time of the next report, if anything has changed since the last one.
    report_at: Option<Duration>,
}

impl Asynchronous {
    /// Digests of the applied writes, and of the data.
    pub(super) fn digests(&self) -> (u64, u64) {
        (digest(&self.applied), self.values.digest())
    }

    fn change(&mut self, key: u32, change: Change, time: Time, out: &mut Out) -> CellAnswer {
        let me = self.start.me;
        let update = match change {
            Change::Put(value, _) => Update::Merge(Cell::Register(self.stamp(key, time, out), value)),
            Change::Add(element) => Update::Merge(self.values.insertion(key, element, me)),
            Change::Remove(element) => match self.values.removal(key, element) {
                Some(cell) => Update::Merge(cell),
                // The element may still be on its way from another node, and would then be added after its removal.
                None => return CellAnswer::Refused,
            },
            Change::Count(by) => Update::Count(by),
            // Another primary may change the value at the same time.
            Change::Cas(..) => return CellAnswer::Refused,
        };
        let write = Write { key, update, after: self.applied.clone() };
        self.outbox.push(write.clone());
        self.apply(me, write, time.now, out);
        CellAnswer::Done(self.values.get(key).and_then(Cell::stamp))
    }

    /// Creates a stamp that is greater than all that this node has seen. It is a Lamport clock, or in [`Policy::LastWriteWins`]
    /// a hybrid one that follows the time of day (Kulkarni et al. 2014).
    fn stamp(&mut self, key: u32, time: Time, out: &mut Out) -> Stamp {
        let next = self.clock + 1;
        let wall = time.wall.as_micros() as u64;
        let stamp = match self.start.policy {
            Policy::LastWriteWins if self.start.bug == Some(Bug::StampIgnoresSeen) => {
                out.extend((wall < next).then_some(Output::Tell(Event::DefectTriggered)));
                wall
            }
            Policy::LastWriteWins => wall.max(next),
            _ => next,
        };
        let replaced = self.values.get(key).and_then(Cell::stamp).map_or(0, |stamp| stamp.time);
        out.push(Output::Tell(Event::Stamped(key, stamp, replaced)));
        let nth = self.applied.of(self.start.me) as u32 + 1;
        Stamp { time: stamp, actor: Actor { node: self.start.me, life: self.start.process }, nth }
    }

    /// Applies the next write of a node.
    fn apply(&mut self, node: NodeId, write: Write, now: Duration, out: &mut Out) {
        let (key, id) = (write.key, write.id(node));
        let effect = self.values.apply(node, &write, self.start.bug);
        self.applied.add(id);
        if let Update::Merge(Cell::Register(stamp, _)) = &write.update {
            self.clock = self.clock.max(stamp.time);
        }
        if let Some(other) = effect.concurrent {
            let (lost, kept) = if effect.wins { (other, id) } else { (id, other) };
            out.push(Output::Tell(Event::Conflict(key, lost, kept)));
        }
        out.extend(effect.defect_triggered.then_some(Output::Tell(Event::DefectTriggered)));
        out.push(Output::Tell(Event::Applied(key, id)));
        out.push(Output::Write(decide::write(Record::Write(node, write))));
        self.report_at.get_or_insert(now + REPORT);
    }

    /// Applies the writes that are next in order and do not depend on missing ones.
    fn apply_received(&mut self, now: Duration, out: &mut Out) {
        loop {
            let next = (0..self.start.nodes).find_map(|node| {
                let next = (node, self.applied.of(node) + 1);
                let write = self.held_back.get(&next)?;
                let is_ready = self.start.policy != Policy::Causal || self.applied.covers(&write.after);
                (is_ready || self.start.bug == Some(Bug::DependencyIgnored)).then_some((next, is_ready))
            });
            let Some((next, is_ready)) = next else { return };
            out.extend((!is_ready).then_some(Output::Tell(Event::DefectTriggered)));
            if let Some(write) = self.held_back.remove(&next) {
                self.apply(next.0, write, now, out);
            }
        }
    }

    fn receive_writes(&mut self, from: NodeId, writes: Vec<Write>, now: Duration, out: &mut Out) {
        for write in writes {
            let id = write.id(from);
            if !self.applied.has(id) {
                self.held_back.insert((from, id.nth), write);
            }
        }

        let applied_before = self.applied.clone();
        self.apply_received(now, out);
        let nth = self.applied.of(from) + 1;
        if self.held_back.contains_key(&(from, nth)) {
            out.push(Output::Tell(Event::HeldBack(WriteId { node: from, nth })));
        }

        // Writes of other primaries may have waited for these. Without a confirmation, those would send no more until
        // their timeout.
        for node in 0..self.start.nodes {
            let applied = self.applied.of(node);
            if node == from || applied > applied_before.of(node) {
                out.push(Output::Send(node, decide::send(Message::Confirmed(applied))));
            }
        }
    }

    /// Applies a record found on the disk.
    fn recover(&mut self, record: Record, own: &mut VecDeque<Write>, out: &mut Out) {
        match record {
            Record::Checkpoint(values, applied, clock) => {
                (self.values, self.applied, self.clock) = (values, applied, clock);
                own.clear();
            }
            Record::Write(node, write) => {
                if node == self.start.me {
                    own.push_back(write.clone());
                }
                let id = write.id(node);
                if self.applied.has(id) {
                    // The checkpoint already includes this write.
                    if self.start.bug == Some(Bug::DeltaReplayed) && matches!(write.update, Update::Count(_)) {
                        self.values.apply(node, &write, None);
                        out.extend([Event::DefectTriggered, Event::AppliedAgain(write.key, id)].map(Output::Tell));
                    }
                    return;
                }
                self.values.apply(node, &write, self.start.bug);
                self.applied.add(id);
                if let Update::Merge(Cell::Register(stamp, _)) = &write.update {
                    self.clock = self.clock.max(stamp.time);
                }
            }
        }
    }
}

impl Primary for Asynchronous {
    type Record = Record;

    fn new(start: Start, records: Vec<Record>, time: Time, out: &mut Out) -> Asynchronous {
        let peers = || (0..start.nodes).filter(move |node| *node != start.me);
        let mut primary = Asynchronous {
            start,
            clients: Clients::new(start),
            values: Values::default(),
            applied: VersionVector::new(start.nodes),
            clock: 0,
            outbox: Outbox::new(peers(), VecDeque::new(), 0),
            held_back: BTreeMap::new(),
            report_at: Some(time.now + REPORT),
        };
        let mut own = VecDeque::new();
        records.into_iter().for_each(|record| primary.recover(record, &mut own, out));
        primary.outbox = Outbox::new(peers(), own, primary.applied.of(start.me));
        primary
    }

    fn tune(&mut self, tuning: Tuning) {
        self.outbox.tuning = tuning;
    }

    fn request(&mut self, from: Address, request: Request, time: Time, out: &mut Out) {
        let Request { number, key, .. } = request;
        let answer = match self.clients.admit(request) {
            Action::Ignore => return,
            Action::Reply(reply) => return out.push(Output::Reply(from, decide::send(reply))),
            Action::Change(change) => self.change(key, change, time, out),
            Action::Read => {
                out.push(Output::Tell(Event::Read(key)));
                let cell = self.values.get(key);
                CellAnswer::Found {
                    values: cell.map(Cell::values).unwrap_or_default(),
                    context: cell.map(Cell::context).unwrap_or_default(),
                    stamp: cell.and_then(Cell::stamp),
                    collected: 0,
                }
            }
        };
        out.push(Output::Reply(from, decide::send(self.clients.reply(number, answer))));
    }

    fn receive(&mut self, from: NodeId, message: Message, time: Time, out: &mut Out) {
        match message {
            Message::Writes(writes) => self.receive_writes(from, writes, time.now, out),
            Message::Confirmed(confirmed) => self.outbox.confirm(from, confirmed),
            Message::Propose(_) | Message::Log(_) => {}
        }
    }

    fn settle(&mut self, time: Time, out: &mut Out) {
        let due = self.outbox.due(time.now).into_iter();
        out.extend(due.map(|(to, writes)| Output::Send(to, decide::send(Message::Writes(writes)))));
        if self.report_at.take_if(|at| time.now >= *at).is_some() {
            let (writes, data) = self.digests();
            out.push(Output::Tell(Event::Holds(writes, data)));
        }
    }

    fn value_in(record: &Record) -> Option<i64> {
        match record {
            Record::Write(_, Write { update: Update::Merge(cell), .. }) => cell.integer(),
            _ => None,
        }
    }

    fn key_of(record: &Record) -> Option<u32> {
        match record {
            Record::Write(_, write) => Some(write.key),
            Record::Checkpoint(..) => None,
        }
    }

    fn deadline(&self) -> Duration {
        self.outbox.deadline().min(self.report_at.unwrap_or(Duration::MAX))
    }

    fn checkpoint(&self) -> Vec<Record> {
        let all = Record::Checkpoint(self.values.clone(), self.applied.clone(), self.clock);
        let unconfirmed = self.outbox.unconfirmed().map(|write| Record::Write(self.start.me, write.clone()));
        [all].into_iter().chain(unconfirmed).collect()
    }
}

impl ShowState for Asynchronous {
    fn show_state(&self, state: &mut ShownState) {
        self.values.show_state(state);
        state.field("writes", &self.applied);
        state.field("clock", &self.clock);
        state.table("held_back", "", &self.held_back);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::runtime::tuning::Switch;
    use crate::stores::cells::cell::Value;
    use crate::stores::cells::message::Ask;
    use crate::stores::cells::version::Context;

    fn start(me: NodeId, policy: Policy, bug: Option<Bug>) -> Start {
        Start { me, nodes: 3, process: 1, policy, bug, seed: 0 }
    }

    fn at(milliseconds: u64) -> Time {
        let now = Duration::from_millis(milliseconds);
        Time { now, wall: now }
    }

    fn primaries(policy: Policy, bug: Option<Bug>) -> Vec<Asynchronous> {
        (0..3).map(|me| Asynchronous::new(start(me, policy, bug), Vec::new(), at(0), &mut Vec::new())).collect()
    }

    /// Requests a change, and returns the records and the messages with writes that follow.
    fn change(primary: &mut Asynchronous, number: u64, change: Change, time: Time) -> Out {
        let from = Address { host: Arc::from("clients"), port: 1 };
        let mut out = Vec::new();
        primary.request(
            from,
            Request { client: 0, number, key: 5, ask: Ask::Change(change, 1), seen: 0 },
            time,
            &mut out,
        );
        primary.settle(time, &mut out);
        out
    }

    fn put(value: i64) -> Change {
        Change::Put(Some(Value::Int(value)), Context::default())
    }

    /// Returns the message with writes to a node.
    fn sent(out: &[Output<Record>], to: NodeId) -> Message {
        let is_sent = |output: &Output<Record>| match output {
            Output::Send(node, message @ Message::Writes(_)) if *node == to => Some(message.clone()),
            _ => None,
        };
        out.iter().find_map(is_sent).expect("writes are sent")
    }

    fn value(primary: &Asynchronous) -> Vec<Value> {
        primary.values.get(5).map(Cell::values).unwrap_or_default()
    }

    #[test]
    fn a_write_waits_for_those_that_its_primary_had_applied() {
        for (bug, shown) in [(None, Vec::new()), (Some(Bug::DependencyIgnored), vec![Value::Int(2)])] {
            let mut nodes = primaries(Policy::Causal, bug);
            let first = change(&mut nodes[0], 1, put(1), at(1));
            nodes[1].receive(0, sent(&first, 1), at(2), &mut Vec::new());
            let second = change(&mut nodes[1], 1, put(2), at(3));
            let mut out = Vec::new();
            nodes[2].receive(1, sent(&second, 2), at(4), &mut out);
            assert_eq!(value(&nodes[2]), shown);
            assert_eq!(out.contains(&Output::Tell(Event::DefectTriggered)), bug.is_some());
            nodes[2].receive(0, sent(&first, 2), at(5), &mut out);
            assert_eq!(value(&nodes[2]), [Value::Int(2)]);
        }
    }

    /// Lets the last node catch up within one millisecond, so that nothing is repeated. The messages of each round trip
    /// arrive in reverse order.
    fn catch_up(nodes: &mut [Asynchronous], time: Time) {
        let (late, others) = nodes.split_last_mut().expect("there are nodes");
        loop {
            let mut messages = Vec::new();
            for (from, primary) in (0..).zip(others.iter_mut()) {
                let mut out = Vec::new();
                primary.settle(time, &mut out);
                messages.extend(out.into_iter().filter_map(|output| match output {
                    Output::Send(2, message) => Some((from, message)),
                    _ => None,
                }));
            }
            if messages.is_empty() {
                return;
            }

            let mut answers = Vec::new();
            for (from, message) in messages.into_iter().rev() {
                late.receive(from, message, time, &mut answers);
            }
            for answer in answers {
                if let Output::Send(to, message) = answer {
                    others[usize::from(to)].receive(2, message, time, &mut Vec::new());
                }
            }
        }
    }

    #[test]
    fn a_node_that_is_far_behind_catches_up_without_a_timeout() {
        const WRITES: u64 = 1_500;
        for policy in [Policy::Merge, Policy::Causal] {
            for tuning in [Tuning::default(), Tuning::new(&[Switch::WideWindows])] {
                let mut nodes = primaries(policy, None);
                nodes.iter_mut().for_each(|node| node.tune(tuning));

                // The first two nodes take turns, and each write depends on the one before. The third gets nothing.
                for number in 1..=WRITES {
                    for (writer, reader) in [(0, 1), (1, 0)] {
                        let out = change(&mut nodes[usize::from(writer)], number, Change::Count(1), at(1));
                        nodes[usize::from(reader)].receive(writer, sent(&out, reader), at(1), &mut Vec::new());
                        nodes[usize::from(writer)].receive(reader, Message::Confirmed(number), at(1), &mut Vec::new());
                    }
                }

                catch_up(&mut nodes, at(1_000));
                assert_eq!(value(&nodes[2]), [Value::Int(2 * WRITES as i64)], "{policy:?} {tuning:?}");
            }
        }
    }

    #[test]
    fn a_later_write_wins_although_the_clock_was_set_back() {
        for (bug, shown) in [(None, 2), (Some(Bug::StampIgnoresSeen), 1)] {
            let mut nodes = primaries(Policy::LastWriteWins, bug);
            change(&mut nodes[0], 1, put(1), at(1_000));
            let out = change(&mut nodes[0], 2, put(2), Time { wall: Duration::from_millis(5), ..at(1_001) });
            assert_eq!(value(&nodes[0]), [Value::Int(shown)]);
            assert_eq!(out.contains(&Output::Tell(Event::DefectTriggered)), bug.is_some());
        }
    }

    /// Merging keeps every change, but does not enforce constraints on their sum, such as a stock that is never
    /// negative.
    #[test]
    fn two_primaries_sell_the_last_item() {
        let mut nodes = primaries(Policy::Merge, None);
        let stocked = change(&mut nodes[0], 1, Change::Count(1), at(1));
        nodes[1].receive(0, sent(&stocked, 1), at(2), &mut Vec::new());
        assert_eq!([value(&nodes[0]), value(&nodes[1])], [[Value::Int(1)], [Value::Int(1)]]);
        let one = change(&mut nodes[0], 2, Change::Count(-1), at(100));
        let other = change(&mut nodes[1], 1, Change::Count(-1), at(100));
        nodes[1].receive(0, sent(&one, 1), at(101), &mut Vec::new());
        nodes[0].receive(1, sent(&other, 0), at(101), &mut Vec::new());
        assert_eq!([value(&nodes[0]), value(&nodes[1])], [[Value::Int(-1)], [Value::Int(-1)]]);
    }

    #[test]
    fn a_restarted_node_counts_each_increment_once() {
        for (bug, total) in [(None, 7), (Some(Bug::DeltaReplayed), 10)] {
            let mut nodes = primaries(Policy::Merge, bug);
            change(&mut nodes[0], 1, Change::Count(3), at(1));
            let mut records = nodes[0].checkpoint();
            let later = change(&mut nodes[0], 2, Change::Count(4), at(2));
            records.extend(later.into_iter().filter_map(|output| match output {
                Output::Write(record) => Some(record),
                _ => None,
            }));
            let mut restarted = Asynchronous::new(start(0, Policy::Merge, bug), records, at(9), &mut Vec::new());
            assert_eq!(value(&restarted), [Value::Int(total)]);
            // The other nodes get both writes.
            let mut out = Vec::new();
            restarted.settle(at(9), &mut out);
            nodes[1].receive(0, sent(&out, 1), at(10), &mut Vec::new());
            assert_eq!(value(&nodes[1]), [Value::Int(7)]);
        }
    }
}
