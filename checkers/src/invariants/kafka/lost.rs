//! **Lost messages**: committed messages that no consumer received.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::history::{EventPosition, Operation, OperationId, Outcome};

use super::log::{Jumps, Log, Message, Seen};
use super::messages::{asks_for_messages, sends, tells_what_it_polled};

/// A message that should have been polled.
pub(super) struct LostMessage<'a> {
    pub message: Message<'a>,
    pub sender: Operation<'a>,
    /// Its position, if known.
    pub place: Option<Seen<'a>>,
    pub passed: Passed<'a>,
}

/// The reason why a consumer must have come across a message.
#[derive(Clone, Copy)]
pub(super) enum Passed<'a> {
    /// A later message was polled. The operation shows that it comes after the lost one.
    Later(Seen<'a>, Operation<'a>),
    /// A consumer polled until the end of the log, after all sends. The second operation assigned the log to it.
    End(Operation<'a>, Operation<'a>),
}

impl<'a> LostMessage<'a> {
    /// Returns all operations that the proof may need.
    pub(crate) fn operations(&self, log: &Log<'a>) -> Vec<Operation<'a>> {
        let shown = [Some(self.sender), log.committed(self.sender), self.place.map(|place| place.by)];
        let passed = match self.passed {
            Passed::Later(later, between) => [later.by, between],
            Passed::End(poll, assigned) => [poll, assigned],
        };
        shown.into_iter().flatten().chain(passed).collect()
    }
}

/// The numbers of committed messages that may or may not be lost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Doubts {
    /// A poll of unknown outcome may have received them.
    pub perhaps_received: usize,
    /// Neither they nor any later message of their log were polled.
    pub never_reached: usize,
}

/// The messages polled by transactions that may have committed.
struct Read<'a> {
    messages: FxHashSet<Message<'a>>,
    /// The polled message with the highest offset, for each log.
    furthest: FxHashMap<usize, Seen<'a>>,
    /// The polled message that was sent last, for each log, and the position and operation of its sender.
    newest: FxHashMap<usize, (EventPosition, Seen<'a>, Operation<'a>)>,
}

impl<'a> Read<'a> {
    fn new(log: &Log<'a>) -> Read<'a> {
        let mut read =
            Read { messages: FxHashSet::default(), furthest: FxHashMap::default(), newest: FxHashMap::default() };
        for one in log.polled().filter(|one| one.by.outcome() != Outcome::Fail) {
            let message = (one.log, one.value);
            read.messages.insert(message);
            if one.by.outcome() != Outcome::Ok {
                continue;
            }
            let furthest = read.furthest.entry(one.log).or_insert(*one);
            if one.offset > furthest.offset {
                *furthest = *one;
            }
            if let Some(sender) = log.sent.get(&message) {
                let newest = read.newest.entry(one.log).or_insert((sender.invoked(), *one, *sender));
                if sender.invoked() > newest.0 {
                    *newest = (sender.invoked(), *one, *sender);
                }
            }
        }
        read
    }

    /// Finds a polled message behind `place`. If that is unknown, `next` is a message that is certainly behind it.
    fn later_by_offset(&self, log: usize, place: Option<Seen<'a>>, next: Option<Seen<'a>>) -> Option<Passed<'a>> {
        let furthest = *self.furthest.get(&log)?;
        match (place, next) {
            (Some(place), _) if furthest.offset > place.offset => Some(Passed::Later(furthest, place.by)),
            (None, Some(next)) if furthest.offset >= next.offset => Some(Passed::Later(furthest, next.by)),
            _ => None,
        }
    }

    /// Finds a polled message whose sender began after `committed` had ended.
    fn later_by_time(&self, log: usize, committed: Operation<'a>) -> Option<Passed<'a>> {
        let (begun, newest, sender) = *self.newest.get(&log)?;
        (committed.completed() < begun).then_some(Passed::Later(newest, sender))
    }
}

/// Returns the lost messages, and the numbers of those that may be lost.
pub(super) fn find<'a>(
    operations: &[Operation<'a>],
    log: &Log<'a>,
    jumps: &Jumps<'a>,
    is_timed: bool,
) -> (Vec<LostMessage<'a>>, Doubts) {
    let read = Read::new(log);
    let mut places: FxHashMap<Message<'a>, Seen<'a>> = FxHashMap::default();
    for one in &log.seen {
        places.entry((one.log, one.value)).or_insert(*one);
    }

    let may_be_read = operations.iter().copied().any(may_have_polled_anything);
    let senders = operations.iter().filter(|one| one.outcome() != Outcome::Fail && sends(**one).next().is_some());
    let last_send = senders.map(|sender| sender.completed()).max();

    // The next message of the same transaction with a known position. Messages sent earlier in the transaction have
    // lower offsets.
    let mut next_by_sender: FxHashMap<(OperationId, usize), Seen<'a>> = FxHashMap::default();
    let mut lost = Vec::new();
    let mut doubts = Doubts::default();
    for &message in log.messages.iter().rev() {
        let (log_index, _) = message;
        let sender = log.sent[&message];
        let place = places.get(&message).copied();
        let next = match place {
            Some(place) => next_by_sender.insert((sender.id(), log_index), place),
            None => next_by_sender.get(&(sender.id(), log_index)).copied(),
        };

        let Some(committed) = log.committed(sender) else { continue };
        if read.messages.contains(&message) {
            continue;
        }

        let mut passed = read.later_by_offset(log_index, place, next);
        if is_timed && passed.is_none() && place.is_none() {
            passed = read.later_by_time(log_index, committed);
        }
        if is_timed && passed.is_none() {
            passed = end_after(last_send, log, log_index);
        }

        let may_be_received = may_be_read && !place.is_some_and(|place| jumps.passed(&place));
        match passed {
            None => doubts.never_reached += 1,
            Some(_) if may_be_received => doubts.perhaps_received += 1,
            Some(passed) => lost.push(LostMessage { message, sender, place, passed }),
        }
    }

    lost.reverse();
    (lost, doubts)
}

fn may_have_polled_anything(operation: Operation<'_>) -> bool {
    operation.outcome() == Outcome::Info && asks_for_messages(operation) && !tells_what_it_polled(operation)
}

/// Finds a poll that began after the last send, and reached the end of a log.
fn end_after<'a>(last_send: Option<EventPosition>, log: &Log<'a>, log_index: usize) -> Option<Passed<'a>> {
    let (poll, assigned) = *log.ends.get(&log_index)?;
    (last_send < Some(poll.invoked())).then_some(Passed::End(poll, assigned))
}
