//! The **logs of a history**: the messages seen at each offset, and the progress of consumers and producers.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::history::{Operation, OperationId, Outcome, Value};

use super::messages::{asks_for_messages, items, polls, rebalanced, sends, tells_what_it_polled};

/// An acknowledged or polled message.
#[derive(Clone, Copy)]
pub(super) struct Seen<'a> {
    /// Index of its log in [`Logs`].
    pub log: usize,
    pub offset: i64,
    pub value: &'a Value,
    pub by: Operation<'a>,
    /// The index of the micro-operation that shows it.
    part: usize,
    pub is_polled: bool,
}

/// The progress of a consumer or producer from one message of a log to the next.
#[derive(Clone, Copy)]
pub(super) struct Step<'a> {
    pub from: Seen<'a>,
    pub to: Seen<'a>,
    /// The `assign` operation that fixes the consumer's position, if the step spans two operations.
    assigned: Option<Operation<'a>>,
    /// True if the log was assigned again in between. The consumer may then have been sent back to the beginning.
    is_assigned_again: bool,
}

impl<'a> Step<'a> {
    pub(crate) fn operations(self) -> impl Iterator<Item = Operation<'a>> {
        [self.from.by, self.to.by].into_iter().chain(self.assigned)
    }
}

/// The keys of the logs. They are compared as text, because JSON turns the keys of a map into text.
#[derive(Default)]
pub(super) struct Logs<'a> {
    names: Vec<String>,
    by_name: FxHashMap<String, usize>,
    by_key: FxHashMap<&'a Value, usize>,
}

impl<'a> Logs<'a> {
    pub(crate) fn place(&mut self, key: &'a Value) -> usize {
        if let Some(place) = self.by_key.get(key) {
            return *place;
        }
        let name = match key {
            Value::Text(text) => text.to_string(),
            key => key.to_string(),
        };
        let place = *self.by_name.entry(name).or_insert_with_key(|name| {
            self.names.push(name.clone());
            self.names.len() - 1
        });
        self.by_key.insert(key, place);
        place
    }
}

/// A message, identified by its log and value: no value is sent to a log twice.
pub(super) type Message<'a> = (usize, &'a Value);

/// The contents of all logs, derived from operations in order of invocation.
#[derive(Default)]
pub(super) struct Log<'a> {
    logs: Logs<'a>,
    pub seen: Vec<Seen<'a>>,
    /// All messages whose send did not fail, in the order in which they were sent.
    pub messages: Vec<Message<'a>>,
    /// The sender of each message, separately for sends that may have succeeded and sends that failed.
    pub sent: FxHashMap<Message<'a>, Operation<'a>>,
    pub failed: FxHashMap<Message<'a>, Operation<'a>>,
    /// For each operation of unknown outcome that took effect: the first operation that polled one of its messages.
    proofs: FxHashMap<OperationId, Operation<'a>>,
    /// The steps of all consumers.
    pub consumed: Vec<Step<'a>>,
    pub produced: Vec<Step<'a>>,
    /// By log: the last successful poll of an assigned consumer that returned nothing, and its assignment.
    pub ends: FxHashMap<usize, (Operation<'a>, Operation<'a>)>,
}

impl<'a> Log<'a> {
    pub(crate) fn new(operations: &[Operation<'a>]) -> Log<'a> {
        let mut log = Log::default();
        for &by in operations {
            for sent in sends(by) {
                let message = (log.logs.place(sent.key), sent.value);
                if by.outcome() == Outcome::Fail {
                    log.failed.entry(message).or_insert(by);
                } else if log.sent.insert(message, by).is_none() {
                    log.messages.push(message);
                }
            }
        }
        log.prove(operations);
        log.follow(operations);
        log
    }

    pub(crate) fn name(&self, log: usize) -> &str {
        &self.logs.names[log]
    }

    /// Returns the steps that lead back to the same or an earlier offset, except for a return to the beginning of a log
    /// that was assigned again.
    pub(crate) fn steps_back<'s>(&'s self, steps: &'s [Step<'a>]) -> impl Iterator<Item = &'s Step<'a>> {
        let mut first: FxHashMap<usize, i64> = FxHashMap::default();
        for one in &self.seen {
            first.entry(one.log).and_modify(|first| *first = (*first).min(one.offset)).or_insert(one.offset);
        }
        steps.iter().filter(move |step| {
            let begins_anew = step.is_assigned_again && step.to.offset == first[&step.to.log];
            step.to.offset <= step.from.offset && !begins_anew
        })
    }

    pub(crate) fn polled(&self) -> impl Iterator<Item = &Seen<'a>> {
        self.seen.iter().filter(|one| one.is_polled)
    }

    /// Returns the operation which shows that `by` took effect: `by` itself if it ended `ok`, otherwise the first
    /// operation that polled one of its messages.
    pub(crate) fn committed(&self, by: Operation<'a>) -> Option<Operation<'a>> {
        if by.outcome() == Outcome::Ok { Some(by) } else { self.proofs.get(&by.id()).copied() }
    }

    /// The messages of a transaction become visible together when it commits, so one polled message proves that all are
    /// committed.
    fn prove(&mut self, operations: &[Operation<'a>]) {
        for &reader in operations {
            for polled in polls(reader) {
                let message = (self.logs.place(polled.key), polled.value);
                let Some(sender) = self.sent.get(&message) else { continue };
                if sender.outcome() != Outcome::Info || sender.id() == reader.id() {
                    continue;
                }

                let proof = self.proofs.entry(sender.id()).or_insert(reader);
                if reader.completed() < proof.completed() {
                    *proof = reader;
                }
            }
        }
    }

    fn follow(&mut self, operations: &[Operation<'a>]) {
        let mut places = Places::default();
        for &by in operations {
            if self.committed(by).is_some() {
                for sent in sends(by) {
                    let log = self.logs.place(sent.key);
                    let Some(offset) = sent.offset else { continue };
                    let one = Seen { log, offset, value: sent.value, by, part: 0, is_polled: false };
                    self.seen.push(one);
                    let before = places.produced.insert((by.process(), log), one);
                    let step = |from| Step { from, to: one, assigned: None, is_assigned_again: false };
                    self.produced.extend(before.map(step));
                }
            }
            places.turn(by, |key| self.logs.place(key));
            let before = (by.outcome() == Outcome::Fail).then(|| places.consumed.get(&by.process()).cloned());
            let rebalanced: Vec<usize> = rebalanced(by).map(|key| self.logs.place(key)).collect();
            let mut is_empty = true;
            for one in polls(by) {
                is_empty = false;
                let log = self.logs.place(one.key);
                let one = Seen { log, offset: one.offset, value: one.value, by, part: one.part, is_polled: true };
                self.seen.push(one);
                self.consumed.extend(places.consume(one, rebalanced.contains(&log)));
            }
            if is_empty && by.outcome() == Outcome::Ok && tells_what_it_polled(by) {
                self.ends.extend(places.assigned_logs(by.process()).map(|(log, assigned)| (log, (by, assigned))));
            }
            places.end(by, before.flatten());
        }
    }
}

/// The last message that a consumer polled from each log.
type Positions<'a> = FxHashMap<usize, Seen<'a>>;

/// The logs that a consumer was told to poll.
struct Assignment<'a> {
    last: Operation<'a>,
    /// By log: the first `assign` since which the consumer has kept it.
    since: FxHashMap<usize, Operation<'a>>,
}

/// The positions of all producers and consumers.
#[derive(Default)]
struct Places<'a> {
    produced: FxHashMap<(u32, usize), Seen<'a>>,
    consumed: FxHashMap<u32, Positions<'a>>,
    assigned: FxHashMap<u32, Assignment<'a>>,
}

impl<'a> Places<'a> {
    /// Handles the start of an operation that may change the position of its process. `assign` keeps the positions in
    /// logs that were assigned before.
    fn turn(&mut self, by: Operation<'a>, mut place: impl FnMut(&'a Value) -> usize) {
        let process = by.process();
        match (by.function(), by.outcome()) {
            ("assign" | "subscribe", Outcome::Fail) => {}
            ("assign", Outcome::Ok) => {
                let before = self.assigned.remove(&process).map(|before| before.since).unwrap_or_default();
                let logs = items(by.argument()).iter().map(&mut place);
                let since: FxHashMap<usize, Operation<'a>> =
                    logs.map(|log| (log, before.get(&log).copied().unwrap_or(by))).collect();
                if let Some(positions) = self.consumed.get_mut(&process) {
                    positions.retain(|log, _| before.contains_key(log) && since.contains_key(log));
                }
                self.assigned.insert(process, Assignment { last: by, since });
            }
            ("assign" | "subscribe" | "crash", _) => {
                self.assigned.remove(&process);
                self.consumed.remove(&process);
            }
            _ => {}
        }
    }

    /// The logs that a process was told to poll, each with the operation that did so.
    fn assigned_logs(&self, process: u32) -> impl Iterator<Item = (usize, Operation<'a>)> {
        self.assigned.get(&process).into_iter().flat_map(|assigned| assigned.since.iter().map(|(log, by)| (*log, *by)))
    }

    /// Handles the end of an operation. A failed one returns the messages that it polled, so the consumer goes back to
    /// its position `before`. After an unknown outcome, the position is unknown.
    fn end(&mut self, by: Operation<'a>, before: Option<Positions<'a>>) {
        if by.outcome() == Outcome::Ok || !asks_for_messages(by) {
            return;
        }
        match before {
            Some(before) => self.consumed.insert(by.process(), before),
            None => self.consumed.remove(&by.process()),
        };
    }

    /// Advances a consumer to a message. `is_rebalanced` is true if its log was reassigned during the operation.
    fn consume(&mut self, to: Seen<'a>, is_rebalanced: bool) -> Option<Step<'a>> {
        let process = to.by.process();
        let from = self.consumed.entry(process).or_default().insert(to.log, to)?;
        // Within one operation, only a rebalance changes the position of a subscriber.
        if from.by.id() == to.by.id() && (from.part == to.part || !is_rebalanced) {
            return Some(Step { from, to, assigned: None, is_assigned_again: false });
        }
        let assignment = self.assigned.get(&process)?;
        let since = assignment.since.get(&to.log).copied().unwrap_or(assignment.last);
        let is_assigned_again = from.by.id() < assignment.last.id();
        Some(Step { from, to, assigned: Some(since), is_assigned_again })
    }
}

/// The forward steps of consumers, used to find skipped messages.
pub(super) struct Jumps<'a> {
    /// The messages known to exist, sorted by log and offset.
    known: Vec<Seen<'a>>,
    /// The log and the start offset of each step, in sorted order, with the highest end offset of this or any earlier
    /// step in the log.
    reach: Vec<(usize, i64, i64)>,
}

impl<'a> Jumps<'a> {
    pub(crate) fn new(log: &Log<'a>) -> Jumps<'a> {
        let mut known = log.seen.clone();
        known.sort_by_key(|one| (one.log, one.offset));
        known.dedup_by_key(|one| (one.log, one.offset));
        let ahead = log.consumed.iter().filter(|step| step.from.offset < step.to.offset);
        let mut reach: Vec<(usize, i64, i64)> =
            ahead.map(|step| (step.to.log, step.from.offset, step.to.offset)).collect();
        reach.sort_unstable();
        for at in 1..reach.len() {
            if reach[at].0 == reach[at - 1].0 {
                reach[at].2 = reach[at].2.max(reach[at - 1].2);
            }
        }
        Jumps { known, reach }
    }

    /// Returns the messages that a step skips.
    pub(crate) fn over(&self, step: &Step<'a>) -> &[Seen<'a>] {
        let place = |offset| self.known.partition_point(|one| (one.log, one.offset) < (step.to.log, offset));
        if step.from.offset < step.to.offset {
            &self.known[place(step.from.offset + 1)..place(step.to.offset)]
        } else {
            &[]
        }
    }

    /// Returns true if any consumer skipped this message.
    pub(crate) fn passed(&self, one: &Seen<'a>) -> bool {
        let begun = self.reach.partition_point(|(log, from, _)| (*log, *from) < (one.log, one.offset));
        begun.checked_sub(1).is_some_and(|last| self.reach[last].0 == one.log && one.offset < self.reach[last].2)
    }
}

/// Finds a value that is sent to a log twice, which makes its messages indistinguishable.
pub(super) fn sent_twice<'a>(operations: &[Operation<'a>]) -> Option<(Operation<'a>, String)> {
    let mut logs = Logs::default();
    let mut known: FxHashSet<Message<'_>> = FxHashSet::default();
    operations.iter().find_map(|&operation| {
        let again = sends(operation).find(|sent| !known.insert((logs.place(sent.key), sent.value)))?;
        Some((
            operation,
            format!("expected each value to be sent once, but {} is sent to {} again", again.value, again.key),
        ))
    })
}
