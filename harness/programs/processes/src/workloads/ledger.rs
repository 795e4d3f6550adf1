//! The writes and the final reads of a run so far. The ledger tells the ending what to read and to wait for, and knows
//! the node of each final read, which the history does not.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::Value;
use shakedown_workloads::Outcome;
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::Step;

use super::checks::possible_sums;
use super::commits::Commits;
use super::operations::items;
use super::{Answer, Operation, Request};

#[derive(Default)]
pub(crate) struct Ledger {
    added: Vec<i64>,
    /// The adds with unknown outcome.
    perhaps_added: Vec<i64>,
    /// The registers, lists and logs that a client has tried to write.
    pub objects: BTreeMap<u32, Object>,
    pub commits: Commits,
    /// Maelstrom's nodes that refused their latest final read as unavailable. Other nodes may answer for them.
    pub followers: BTreeSet<String>,
    /// True once a transaction has read what another one wrote.
    pub has_read_a_write: bool,
}

#[derive(Default)]
pub(crate) struct Object {
    /// The number of writes with any outcome.
    pub attempts: usize,
    pub acknowledged: Vec<Write>,
    /// By node, since the last round began.
    pub readings: BTreeMap<String, Reading>,
}

#[derive(Clone, Copy)]
pub(crate) struct Write {
    /// The index in the history.
    pub index: u64,
    pub value: i64,
    /// Only messages have one.
    pub offset: Option<i64>,
}

/// The state of an object at one node, according to the final reads.
#[derive(Default)]
pub(crate) struct Reading {
    /// The index of the latest read in the history.
    pub index: u64,
    /// False if the latest read failed.
    pub is_answered: bool,
    /// The acknowledged writes that the node lacks. Any value of a register may have overwritten the others.
    pub missing: Vec<Write>,
    /// True if writes were missing after the node's latest answer, in this round or an earlier one.
    was_incomplete: bool,
    /// The value of a register or a list.
    value: Value,
    /// The offset at which the next poll of a log begins.
    pub next: i64,
}

impl Reading {
    /// True if another read may bring a missing write. A log does not return to a message that it has skipped.
    pub(crate) fn may_catch_up(&self) -> bool {
        self.missing.iter().any(|write| write.offset.is_none_or(|offset| offset >= self.next))
    }

    /// Call this after `missing` is updated. A failed read shows nothing, so it does not clear `was_incomplete`.
    fn note_read(&mut self, index: u64, is_answered: bool) {
        self.index = index;
        self.is_answered = is_answered;
        if is_answered {
            self.was_incomplete = !self.missing.is_empty();
        }
    }
}

impl Object {
    pub(crate) fn answers(&self) -> impl Iterator<Item = (&String, &Reading)> {
        self.readings.iter().filter(|(_, reading)| reading.is_answered)
    }

    pub(crate) fn is_answered(&self) -> bool {
        self.answers().next().is_some()
    }

    pub(crate) fn differs_between_nodes(&self) -> bool {
        BTreeSet::from_iter(self.answers().map(|(_, reading)| &reading.value)).len() > 1
    }

    pub(crate) fn lags_at(&self, node: &str) -> bool {
        let reading = &self.readings[node];
        reading.is_answered && (reading.may_catch_up() || self.differs_between_nodes())
    }
}

impl Ledger {
    /// `node` is the node of a final read.
    pub(crate) fn enter(&mut self, index: u64, node: Option<&str>, request: &Request, outcome: &Outcome<Answer>) {
        let answer = if let Outcome::Ok(answer) = outcome { Some(answer) } else { None };
        match &request.operation {
            Operation::Add(number) => match outcome {
                Outcome::Ok(_) => self.added.push(*number),
                Outcome::Info(_) => self.perhaps_added.push(*number),
                Outcome::Fail(_) => {}
            },
            Operation::Register(KvOperation::Write { key, value } | KvOperation::Cas { key, new: value, .. })
            | Operation::Send(key, value) => self.enter_write(index, *key, *value, answer),
            Operation::Register(KvOperation::Read { key }) => {
                self.enter_read(index, node, *key, answer.map(|answer| &answer.value));
            }
            Operation::Txn(steps) => self.enter_transaction(index, node, steps, answer),
            Operation::FinalPoll => request.offsets.keys().for_each(|key| self.enter_poll(index, node, key, answer)),
            _ => {}
        }
    }

    fn enter_write(&mut self, index: u64, key: u32, value: i64, answer: Option<&Answer>) {
        let object = self.objects.entry(key).or_default();
        object.attempts += 1;
        object.acknowledged.extend(answer.map(|answer| Write { index, value, offset: answer.offset }));
    }

    fn enter_transaction(&mut self, index: u64, node: Option<&str>, steps: &[Step], answer: Option<&Answer>) {
        let mut written = Vec::new();
        for (nth, step) in steps.iter().enumerate() {
            match *step {
                Step::Append(key, value) | Step::Write(key, value) => {
                    self.enter_write(index, key, value, answer);
                    written.push(key);
                }
                Step::Read(key) => {
                    let found = answer.and_then(|answer| items(&items(&answer.value)[nth]).last());
                    self.has_read_a_write |= !written.contains(&key) && found.is_some_and(is_something);
                    self.enter_read(index, node, key, found);
                }
            }
        }
    }

    fn enter_read(&mut self, index: u64, node: Option<&str>, key: u32, found: Option<&Value>) {
        let Some(reading) = self.reading(key, node) else { return };
        reading.value = found.filter(|found| is_something(found)).cloned().unwrap_or_default();

        match &reading.value {
            Value::Nil => {}
            Value::List(elements) => {
                let elements = BTreeSet::from_iter(elements);
                reading.missing.retain(|write| !elements.contains(&Value::Int(write.value)));
            }
            _ => reading.missing.clear(),
        }
        reading.note_read(index, found.is_some());
    }

    fn enter_poll(&mut self, index: u64, node: Option<&str>, key: u32, answer: Option<&Answer>) {
        let Some(reading) = self.reading(key, node) else { return };

        if let Some(entries) = answer.and_then(|answer| answer.polled.get(&key)) {
            let messages = BTreeSet::from_iter(entries.iter().map(|[_, message]| *message));
            reading.missing.retain(|write| !messages.contains(&write.value));
            reading.next = entries.iter().map(|[offset, _]| offset.saturating_add(1)).fold(reading.next, i64::max);
        }
        reading.note_read(index, answer.is_some());
    }

    fn reading(&mut self, key: u32, node: Option<&str>) -> Option<&mut Reading> {
        self.objects.get_mut(&key)?.readings.get_mut(node?)
    }

    /// Each node has to show the writes that are acknowledged so far, whatever it showed in earlier rounds.
    pub(crate) fn begin_round(&mut self, nodes: &[String]) {
        for object in self.objects.values_mut() {
            for node in nodes {
                let reading = object.readings.entry(node.clone()).or_default();
                let was_incomplete = reading.was_incomplete;
                *reading = Reading { missing: object.acknowledged.clone(), was_incomplete, ..Reading::default() };
            }
        }
    }

    pub(crate) fn has_lagging_node(&self) -> bool {
        self.objects.values().any(|object| object.readings.keys().any(|node| object.lags_at(node)))
    }

    /// True if each key with acknowledged writes has an answer from the node, or one that can replace it.
    pub(crate) fn can_do_without(&self, node: &str) -> bool {
        let mut written = self.objects.values().filter(|object| !object.acknowledged.is_empty());
        written.all(|object| object.readings[node].is_answered || self.is_excused(node, object))
    }

    /// Other nodes may answer for a follower, unless it has served the key without all of its writes.
    fn is_excused(&self, node: &str, object: &Object) -> bool {
        self.followers.contains(node) && object.is_answered() && !object.readings[node].was_incomplete
    }

    pub(crate) fn has_acknowledged_write(&self) -> bool {
        !self.added.is_empty() || self.objects.values().any(|object| !object.acknowledged.is_empty())
    }

    pub(crate) fn set_follower(&mut self, node: &str, is_follower: bool) {
        if is_follower {
            self.followers.insert(node.to_owned());
        } else {
            self.followers.remove(node);
        }
    }

    /// Names a key with acknowledged writes that the last round could not read.
    pub(crate) fn unread(&self) -> Option<String> {
        for (key, object) in self.objects.iter().filter(|(_, object)| !object.acknowledged.is_empty()) {
            for (node, reading) in object.readings.iter().filter(|(_, reading)| !reading.is_answered) {
                if !object.is_answered() {
                    return Some(format!(
                        "no node answered the final read of key {key}, so lost writes would not be seen"
                    ));
                }
                if reading.was_incomplete {
                    return Some(format!(
                        "{node} stopped serving the final reads of key {key} before it had returned all acknowledged writes"
                    ));
                }
                if !self.is_excused(node, object) {
                    return Some(format!(
                        "{node} did not serve the final read of key {key}, so it may have lost writes"
                    ));
                }
            }
        }
        None
    }

    /// True if a read of the set or the counter reflects all acknowledged adds.
    pub(crate) fn is_complete(&self, read: &Value) -> bool {
        match read {
            Value::List(elements) => self.added.iter().all(|added| elements.binary_search(&Value::Int(*added)).is_ok()),
            Value::Int(sum) => possible_sums(self.added.iter().sum(), self.perhaps_added.iter().copied()).contains(sum),
            _ => false,
        }
    }
}

fn is_something(found: &Value) -> bool {
    match found {
        Value::Nil => false,
        Value::List(elements) => !elements.is_empty(),
        _ => true,
    }
}
