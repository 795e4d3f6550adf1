//! Finds the messages in the chronicle, which knows them only by their first bytes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use shakedown_simulator::run::runner::{MILLISECOND, Passage};
use shakedown_simulator::simulation::host::Host;
use shakedown_simulator::simulation::trace::chronicle::{Act, Mark};
use shakedown_simulator::simulation::trace::tap::{Content, Tap};
use shakedown_system::steps::{Input, Note, StepId};

/// The number of unread arrivals with which a read is compared.
const BACKLOG: usize = 256;

/// The calls that sent and read the passages.
#[derive(Default)]
pub(crate) struct Calls<'a> {
    /// By the number of the passage.
    pub sendings: BTreeMap<usize, &'a Mark>,
    /// By the number of the passage, and the step of its arrival.
    pub readings: BTreeMap<(usize, u64), &'a Mark>,
}

impl<'a> Calls<'a> {
    pub(crate) fn new(tap: &'a Tap, passages: &[Passage]) -> Calls<'a> {
        let mut calls = Calls::default();
        if tap.chronicle.marks.is_empty() {
            return calls;
        }

        // Each has the passages that no call has claimed yet, by host and step.
        let mut sent: BTreeMap<(Host, u64), Vec<usize>> = BTreeMap::new();
        let mut arrived = sent.clone();
        for (number, (tapped, passage)) in tap.messages.iter().zip(passages).enumerate() {
            sent.entry((passage.from, passage.sent)).or_default().push(number);
            tapped.arrivals.iter().for_each(|step| arrived.entry((passage.to, *step)).or_default().push(number));
        }

        // Several nodes may send equal bytes, but a step knows its sender. A process reads in the order of arrival, and
        // an earlier process may have left datagrams unread, so the last read has the last arrival.
        let mut known = BTreeSet::new();
        let mut unshared: VecDeque<(StepId, (usize, u64))> = VecDeque::new();
        for pair in tap.chronicle.marks.windows(2).rev() {
            let mark = &pair[0];
            let (Act::Read(head, _), Act::Step(_, Note::Began { input: Input::Packet { node, .. }, process, .. })) =
                (&mark.act, &pair[1].act)
            else {
                continue;
            };
            let fits = |number: &usize| {
                node.is_none_or(|node| passages[*number].from == node) && begins_with(tap, *number, head)
            };

            known.insert(mark.order);

            // A twin may have read the same arrival. This read must then not take an earlier one with equal bytes.
            let shared = unshared.iter().position(|(reader, (number, step))| {
                reader != process
                    && passages[*number].to == mark.host
                    && *step <= mark.time / MILLISECOND
                    && fits(number)
            });
            if let Some(shared) = shared {
                unshared.remove(shared);
                continue;
            }

            let mut steps =
                arrived.range_mut((mark.host, 0)..=(mark.host, mark.time / MILLISECOND)).rev().take(BACKLOG);
            let arrival =
                steps.find_map(|((_, step), numbers)| Some((numbers.remove(numbers.iter().rposition(fits)?), *step)));
            calls.readings.extend(arrival.map(|arrival| (arrival, mark)));
            unshared.extend(arrival.map(|arrival| (*process, arrival)));
            if unshared.len() > BACKLOG {
                unshared.pop_front();
            }

            // Only unread arrivals count towards the backlog.
            if let Some((_, step)) = arrival
                && arrived[&(mark.host, step)].is_empty()
            {
                arrived.remove(&(mark.host, step));
            }
        }

        for mark in tap.chronicle.marks.iter().filter(|mark| !known.contains(&mark.order)) {
            let now = (mark.host, mark.time / MILLISECOND);
            match &mark.act {
                Act::Sent(head, _) => {
                    let number = sent.get_mut(&now).and_then(|numbers| claim(tap, numbers, head));
                    calls.sendings.extend(number.map(|number| (number, mark)));
                }
                Act::Read(head, _) => {
                    let mut steps = arrived.range_mut((mark.host, 0)..=now).rev().take(BACKLOG);
                    let arrival = steps.find_map(|((_, step), numbers)| Some((claim(tap, numbers, head)?, *step)));
                    calls.readings.extend(arrival.map(|arrival| (arrival, mark)));
                }
                _ => {}
            }
        }
        calls
    }
}

/// Removes the first of the passages that begins with these bytes.
fn claim(tap: &Tap, numbers: &mut Vec<usize>, head: &[u8]) -> Option<usize> {
    let position = numbers.iter().position(|number| begins_with(tap, *number, head))?;
    Some(numbers.remove(position))
}

/// A call on a stream may cover more or less than a segment.
fn begins_with(tap: &Tap, number: usize, head: &[u8]) -> bool {
    match &tap.messages[number].content {
        Content::Datagram(bytes) | Content::Described(_, bytes) => bytes.starts_with(head),
        Content::Data(_, bytes) => !head.is_empty() && (bytes.starts_with(head) || head.starts_with(bytes)),
        _ => false,
    }
}
