//! A primary that certifies transactions, after Galera and the database state machine (Pedone, Guerraoui & Schiper 2003).
//!
//! ```text
//!   client ──► n1: reads its own data, writes        n1 ──write set──► replicated log
//!              all nodes: has a later entry than the transaction has seen written the key?  no: commit   yes: refuse
//! ```
//!
//! All nodes apply the log in order, and so reach the same decisions. A transaction is acknowledged once its own primary has
//! applied it. Other primaries may do so later, so reads there can be stale.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::consensus::raft::{Index, NodeId, Payload, Raft, Time};
use crate::consensus::replicated_log::{self, Effect, Kept, ReplicatedLog};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::stores::cells::call::ATTEMPT;
use crate::stores::cells::cell::Value;
use crate::stores::cells::message::{CellAnswer, Change, Request};
use crate::stores::cells::version::{Actor, Context, Dot};
use crate::system::{Address, limit};

use super::Bug;
use super::clients::{Action, Clients};
use super::message::{Message, TransactionId, WriteId, WriteSet};
use super::primary::{Event, Output, Primary, Start};
use super::values::digest;

/// The interval for repeating a proposal without a result.
pub(crate) const REPEAT: Duration = Duration::from_millis(100);
/// The number of entries after which a snapshot replaces the log.
const SNAPSHOT_AFTER: Index = 256;

/// A durable record.
pub(crate) type Record = replicated_log::Record<WriteSet>;

type Out = Vec<Output<Record>>;

/// A transaction without a result.
#[derive(Clone, Hash)]
struct Pending {
    client: Address,
    /// The number of the client's request.
    number: u64,
    write_set: WriteSet,
    repeat_at: Duration,
    /// The time at which the client has given up.
    until: Duration,
}

/// The primary.
#[derive(Clone, Hash)]
pub(crate) struct Certifying {
    start: Start,
    clients: Clients,
    log: ReplicatedLog<WriteSet>,
    applied: Index,
    /// The value of each key, with the position of the entry that wrote it.
    values: BTreeMap<u32, (Index, Option<Value>)>,
    pending: BTreeMap<u64, Pending>,
    /// The number of the last transaction of this process.
    last: u64,
}

/// A client returns the position of a read with the write that is based on it, as the only dot of a context.
const POSITION: Actor = Actor { node: 0, life: 0 };

fn context(position: Index) -> Context {
    let mut context = Context::default();
    context.insert(Dot { actor: POSITION, nth: position as u32 + 1 });
    context
}

fn position(context: &Context) -> Option<Index> {
    context.greatest(POSITION).checked_sub(1).map(Index::from)
}

impl Certifying {
    /// The last applied entry, and a digest of the data.
    pub(super) fn digests(&self) -> (u64, u64) {
        (self.applied, digest(&self.values))
    }

    fn value(&self, key: u32) -> Option<&Value> {
        self.values.get(&key).and_then(|(_, value)| value.as_ref())
    }

    /// Executes a transaction. Returns the answer if it has one already.
    fn change(
        &mut self,
        from: &Address,
        request: (u64, u32),
        change: Change,
        now: Duration,
        out: &mut Out,
    ) -> Option<CellAnswer> {
        let (number, key) = request;
        let (value, read_at) = match change {
            Change::Put(value, context) => (value, position(&context).unwrap_or(self.applied)),
            Change::Cas(expected, new) if self.value(key) == expected.as_ref() => (Some(new), self.applied),
            Change::Cas(..) | Change::Add(_) | Change::Remove(_) | Change::Count(_) => {
                return Some(CellAnswer::Refused);
            }
        };
        let mut write_set = WriteSet { id: self.next_id(), key, value, read_at };
        if self.start.bug == Some(Bug::ReadsNotCertified) && read_at < self.applied {
            // Planted defect: what was applied since the read is not a conflict.
            write_set.read_at = self.applied;
            out.push(Output::Tell(Event::DefectTriggered));
        }
        let pending = Pending { client: from.clone(), number, write_set, repeat_at: now, until: now + ATTEMPT };
        self.pending.insert(self.last, pending);
        None
    }

    fn next_id(&mut self) -> TransactionId {
        self.last += 1;
        TransactionId { node: self.start.me, process: self.start.process, nth: self.last }
    }

    /// Adds a transaction to the log, or sends it to the leader. Repeated ones are refused, because the first copy has
    /// changed the key.
    fn propose(&mut self, write_set: WriteSet, out: &mut Out) {
        if self.log.raft().leads() {
            if !self.is_in_backlog(write_set.id) {
                carry_out(self.log.step(|raft, out| _ = raft.propose(write_set, out)), out);
            }
        } else if let Some(leader) = self.log.raft().leader() {
            out.push(Output::Send(leader, decide::send(Message::Propose(write_set))));
        }
    }

    /// True if the transaction waits in the log. Its repetitions would only make the others wait longer.
    fn is_in_backlog(&self, id: TransactionId) -> bool {
        let log = self.log.raft().log();
        let mut backlog = (self.applied + 1..=log.last_index()).filter_map(|index| log.get(index));
        backlog.any(|entry| matches!(&entry.payload, Payload::Command(write_set) if write_set.id == id))
    }

    /// Certifies the next transaction in the log: the first of two that conflict has won.
    fn apply(&mut self, index: Index, write_set: WriteSet, out: &mut Out) {
        let WriteSet { id, key, value, read_at } = write_set;
        let written_at = self.values.get(&key).map_or(0, |(index, _)| *index);
        let is_refused = written_at > read_at;
        if !is_refused {
            self.values.insert(key, (index, value));
            out.push(Output::Tell(Event::Applied(key, entry(index))));
        }
        if (id.node, id.process) != (self.start.me, self.start.process) {
            return;
        }
        let Some(Pending { client, number, .. }) = self.pending.remove(&id.nth) else { return };
        let answer = if is_refused { CellAnswer::Conflict } else { CellAnswer::Done(None) };
        if is_refused {
            out.push(Output::Tell(Event::Conflict(key, entry(index), entry(written_at))));
        }
        out.push(Output::Reply(client, decide::send(self.clients.reply(number, answer))));
    }

    /// Adopts a snapshot that is ahead of this node.
    fn restore(&mut self) {
        let Some(snapshot) = self.log.raft().snapshot().filter(|snapshot| snapshot.index > self.applied) else {
            return;
        };
        self.values = postcard::from_bytes(&snapshot.state).expect("a snapshot with a valid checksum can be decoded");
        self.applied = snapshot.index;
        // The snapshot may include them, but does not say whether they were refused.
        self.pending.clear();
    }

    fn apply_committed(&mut self, out: &mut Out) {
        self.restore();
        while self.applied < self.log.raft().commit() {
            let Some(entry) = self.log.raft().log().get(self.applied + 1).cloned() else { break };
            self.applied += 1;
            if let Payload::Command(write_set) = entry.payload {
                self.apply(self.applied, write_set, out);
            }
        }
        let taken = self.log.raft().snapshot().map_or(0, |snapshot| snapshot.index);
        if self.applied >= taken + limit("snapshot", SNAPSHOT_AFTER as usize) as Index {
            let state = postcard::to_vec(&self.values).expect("every value can be encoded");
            let applied = self.applied;
            carry_out(self.log.step(|raft, out| raft.compact(applied, state, out)), out);
        }
    }
}

/// The log has one order of writes, as if a single node had accepted them.
fn entry(index: Index) -> WriteId {
    WriteId { node: 0, nth: index }
}

fn carry_out(effects: Vec<Effect<WriteSet>>, out: &mut Out) {
    out.extend(effects.into_iter().map(|effect| match effect {
        Effect::Write(record) => Output::Write(record),
        Effect::Send(to, message) => Output::Send(to, Message::Log(message)),
        Effect::Tell(term, event) => Output::Tell(Event::Log(term, event)),
    }));
}

impl Primary for Certifying {
    type Record = Record;

    fn new(start: Start, records: Vec<Record>, time: Time, _: &mut Out) -> Certifying {
        let mut kept = Kept::default();
        records.iter().for_each(|record| kept.replay(record));
        let mut primary = Certifying {
            start,
            clients: Clients::new(start),
            log: ReplicatedLog::new((start.me, start.nodes), kept, start.seed, time.now),
            applied: 0,
            values: BTreeMap::new(),
            pending: BTreeMap::new(),
            last: 0,
        };
        primary.restore();
        primary
    }

    fn tune(&mut self, tuning: Tuning) {
        self.log.tune(tuning);
    }

    fn request(&mut self, from: Address, request: Request, time: Time, out: &mut Out) {
        let Request { number, key, .. } = request;
        let answer = match self.clients.admit(request) {
            Action::Ignore => return,
            Action::Reply(reply) => return out.push(Output::Reply(from, decide::send(reply))),
            Action::Change(change) => match self.change(&from, (number, key), change, time.now, out) {
                Some(answer) => answer,
                None => return,
            },
            Action::Read => {
                out.push(Output::Tell(Event::Read(key)));
                let values = self.value(key).cloned().into_iter().collect();
                CellAnswer::Found { values, context: context(self.applied), stamp: None, collected: 0 }
            }
        };
        out.push(Output::Reply(from, decide::send(self.clients.reply(number, answer))));
    }

    fn receive(&mut self, from: NodeId, message: Message, time: Time, out: &mut Out) {
        match message {
            Message::Propose(write_set) if self.log.raft().leads() => self.propose(write_set, out),
            Message::Log(message) => carry_out(self.log.receive(from, message, time.now), out),
            Message::Propose(_) | Message::Writes(_) | Message::Confirmed(_) => {}
        }
    }

    fn settle(&mut self, time: Time, out: &mut Out) {
        carry_out(self.log.tick(time.now), out);
        self.pending.retain(|_, pending| time.now < pending.until);
        let due = self.pending.values_mut().filter(|pending| time.now >= pending.repeat_at);
        let due: Vec<WriteSet> = due
            .map(|pending| {
                pending.repeat_at = time.now + REPEAT;
                pending.write_set.clone()
            })
            .collect();
        due.into_iter().for_each(|write_set| self.propose(write_set, out));
        carry_out(self.log.step(Raft::replicate), out);
        self.apply_committed(out);
        // Otherwise, the other primaries would apply the last entries only with the next heartbeat.
        carry_out(self.log.step(Raft::announce_commit), out);
    }

    fn end_of_log(&self) -> Option<Index> {
        Some(self.log.end())
    }

    fn synced_up_to(&mut self, end: Index, out: &mut Out) {
        carry_out(self.log.synced_up_to(end), out);
    }

    fn value_in(record: &Record) -> Option<i64> {
        let Record::Entry(entry) = record else { return None };
        match entry.payload {
            Payload::Command(WriteSet { value: Some(Value::Int(value)), .. }) => Some(value),
            _ => None,
        }
    }

    fn deadline(&self) -> Duration {
        let pending = self.pending.values().map(|pending| pending.repeat_at.min(pending.until)).min();
        self.log.raft().deadline().min(pending.unwrap_or(Duration::MAX))
    }

    fn checkpoint(&self) -> Vec<Record> {
        self.log.records()
    }
}

impl ShowState for Certifying {
    fn show_state(&self, state: &mut ShownState) {
        self.log.show_state(state);
        state.field("applied", &self.applied);
        state.table("data", "key", self.values.iter().map(|(key, (index, value))| (key, (value, "at index", index))));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::super::Policy;
    use super::*;
    use crate::stores::cells::message::{Ask, Reply};

    /// A cluster of one node, which leads it.
    struct Alone(Certifying, Duration);

    impl Alone {
        fn new(bug: Option<Bug>) -> Alone {
            let start = Start { me: 0, nodes: 1, process: 1, policy: Policy::Certify, bug, seed: 0 };
            let mut alone = Alone(Certifying::new(start, Vec::new(), Time::default(), &mut Vec::new()), Duration::ZERO);
            alone.settle();
            assert!(alone.0.log.raft().leads());
            alone
        }

        /// Lets a second pass, and returns the answers to clients.
        fn settle(&mut self) -> Vec<CellAnswer> {
            self.1 += Duration::from_secs(1);
            self.run(Vec::new())
        }

        fn run(&mut self, mut out: Out) -> Vec<CellAnswer> {
            let mut answers = Vec::new();
            loop {
                self.0.settle(Time { now: self.1, wall: self.1 }, &mut out);
                if out.is_empty() {
                    return answers;
                }
                answers.extend(out.drain(..).filter_map(|output| match output {
                    Output::Reply(_, Reply { answer, .. }) => Some(answer),
                    _ => None,
                }));
                self.0.synced_up_to(self.0.log.end(), &mut out);
            }
        }

        fn ask(&mut self, number: u64, ask: Ask) -> CellAnswer {
            let from = Address { host: Arc::from("clients"), port: 1 };
            let mut out = Vec::new();
            let request = Request { client: 0, number, key: 5, ask, seen: 0 };
            self.0.request(from, request, Time { now: self.1, wall: self.1 }, &mut out);
            self.run(out).pop().expect("the request is answered")
        }

        fn read(&mut self, number: u64) -> (Vec<Value>, Context) {
            match self.ask(number, Ask::Read { local: true }) {
                CellAnswer::Found { values, context, .. } => (values, context),
                other => panic!("expected a value, found {other:?}"),
            }
        }

        fn put(&mut self, number: u64, value: i64, context: Context) -> CellAnswer {
            self.ask(number, Ask::Change(Change::Put(Some(Value::Int(value)), context), 1))
        }
    }

    #[test]
    fn of_two_transactions_that_read_the_same_value_the_first_to_commit_wins() {
        for (bug, second, shown) in
            [(None, CellAnswer::Conflict, 1), (Some(Bug::ReadsNotCertified), CellAnswer::Done(None), 2)]
        {
            let mut primary = Alone::new(bug);
            let (one, other) = (primary.read(1), primary.read(2));
            assert_eq!(primary.put(3, 1, one.1), CellAnswer::Done(None));
            assert_eq!(primary.put(4, 2, other.1), second);
            assert_eq!(primary.read(5).0, [Value::Int(shown)]);
        }
    }

    #[test]
    fn a_write_without_a_read_is_based_on_the_current_data() {
        let mut primary = Alone::new(None);
        for (number, value) in [(1, 1), (2, 2)] {
            assert_eq!(primary.put(number, value, Context::default()), CellAnswer::Done(None));
        }
        let cas = |expected| Ask::Change(Change::Cas(Some(Value::Int(expected)), Value::Int(3)), 1);
        assert_eq!(primary.ask(3, cas(1)), CellAnswer::Refused);
        assert_eq!(primary.ask(4, cas(2)), CellAnswer::Done(None));
    }

    #[test]
    fn a_restarted_node_recovers_its_data_from_snapshot_and_log() {
        let mut primary = Alone::new(None);
        for number in 1..=SNAPSHOT_AFTER + 20 {
            primary.put(number, number as i64, Context::default());
        }
        assert!(primary.0.log.raft().snapshot().is_some());
        let start = primary.0.start;
        let restarted = Certifying::new(start, primary.0.checkpoint(), Time::default(), &mut Vec::new());
        let mut restarted = Alone(restarted, Duration::ZERO);
        restarted.settle();
        assert_eq!(restarted.read(1).0, [Value::Int(SNAPSHOT_AFTER as i64 + 20)]);
    }
}
