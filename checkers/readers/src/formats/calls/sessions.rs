//! Puts the calls of each client into a sequence. A call that has no place in it gets a process of its own.

use shakedown_history::EventType;

use super::call::Call;
use crate::formats::column::has_result;
use crate::formats::names::Names;

/// Recorders write this end, or a later one, for a call that never returned.
const END_OF_TIME: u64 = i64::MAX as u64;

#[derive(Default)]
pub(crate) struct Sessions {
    /// True if a call begins in the tick in which the previous one of its process ends.
    pub have_ties: bool,
    /// Names two answered calls of one client that have no order.
    pub overlap: Option<String>,
    /// For each call: the number of ties before its invocation, in its process and tick.
    pub(super) ties_before: Vec<u32>,
    splits: u32,
    /// The line of an `ok` write that counts as unanswered, because its client continues before the file's latest end.
    presumed_timeout: Option<u32>,
}

impl Sessions {
    pub(super) fn new(calls: &mut [Call], functions: &Names, clients: &mut Names) -> Sessions {
        let mut sessions = Sessions { ties_before: vec![0; calls.len()], ..Sessions::default() };
        if are_apart(calls, clients) {
            return sessions;
        }

        // Porcupine has no unknown outcome, so its users let such a write return after everything else.
        let last_end = calls.iter().filter_map(|call| call.end).max();
        let is_answered = |call: &Call| {
            is_ok(call)
                && call.end < Some(END_OF_TIME)
                && (call.end != last_end || call.end == Some(call.start) || has_result(functions.get(call.function)))
        };

        for mut own in by_client(calls, clients) {
            let in_lines = own.iter().map(|at| &calls[*at]);
            let are_all_in_order = in_lines.clone().is_sorted_by_key(certain_span);
            let lines_have_order = in_lines.filter(|call| is_answered(call)).is_sorted_by_key(span);
            // In doubt, a call of unknown outcome comes first in its tick, which rules out no order.
            own.sort_by_key(|at| (certain_span(&calls[*at]), are_all_in_order || !is_unknown(&calls[*at])));

            let successes = own.iter().map(|at| &calls[*at]).filter(|call| is_ok(call));
            let mut pairs = successes.clone().zip(successes.skip(1)).filter(|(one, _)| is_answered(one));
            let overlap = pairs.find_map(|(one, next)| overlap(one, next, lines_have_order, clients));
            if overlap.is_some() {
                sessions.split_concurrent(calls, &own, clients);
            } else {
                sessions.chain(calls, &own, &is_answered, clients);
            }
            sessions.overlap = sessions.overlap.take().or(overlap);
        }
        sessions
    }

    /// Notes on what the source leaves open.
    pub(crate) fn assumptions(&self, names_clients: bool) -> Vec<String> {
        let mut notes = Vec::new();
        if self.have_ties && !names_clients {
            notes.push("no call names its client, so calls that touch are judged in order, as one client's".to_owned());
        }
        if names_clients && let Some(line) = self.presumed_timeout {
            notes.push(format!(
                "the write in line {line} overlaps its client's next call, and has the latest end in the file: it is \
                 taken for a timeout"
            ));
        }
        notes
    }

    /// For a client that waits for each answer, unless it gives up.
    fn chain(&mut self, calls: &mut [Call], own: &[usize], is_answered: &dyn Fn(&Call) -> bool, clients: &mut Names) {
        let mut sequence: Vec<usize> = Vec::with_capacity(own.len());
        for &at in own {
            let start = calls[at].start;
            if let Some(open) = sequence.last().map(|last| &mut calls[*last]).filter(|last| span(last).1 > start) {
                if is_answered(open) {
                    self.split(&mut calls[at], clients);
                    continue;
                }
                if is_unknown(open) {
                    // It may still take effect after this end.
                    open.end = Some(start);
                    open.outcome = EventType::Info;
                } else {
                    if is_ok(open) && open.end < Some(END_OF_TIME) {
                        self.presumed_timeout.get_or_insert(open.line);
                    }
                    self.split(open, clients);
                    sequence.pop();
                }
            }

            if let Some(&last) = sequence.last().filter(|last| calls[**last].end == Some(start)) {
                self.have_ties = true;
                self.ties_before[at] = 1 + if calls[last].start == start { self.ties_before[last] } else { 0 };
            }
            sequence.push(at);
        }
    }

    /// For a client with several calls at once. Two of its calls that only touch may be concurrent too.
    fn split_concurrent(&mut self, calls: &mut [Call], own: &[usize], clients: &mut Names) {
        let mut busy_until = None;
        for &at in own {
            let (start, end) = span(&calls[at]);
            if busy_until >= Some(start) {
                self.split(&mut calls[at], clients);
            } else {
                busy_until = Some(end);
            }
        }
    }

    fn split(&mut self, call: &mut Call, clients: &mut Names) {
        self.splits += 1;
        call.client = clients.id_of(&format!("{}/{}", clients.get(call.client), self.splits + 1));
    }
}

fn span(call: &Call) -> (u64, u64) {
    (call.start, call.end.unwrap_or(u64::MAX))
}

/// A client may have given up on a call at once, whatever its end says.
fn certain_span(call: &Call) -> (u64, u64) {
    if is_unknown(call) { (call.start, call.start) } else { span(call) }
}

fn is_ok(call: &Call) -> bool {
    call.end.is_some() && call.outcome == EventType::Ok
}

fn is_unknown(call: &Call) -> bool {
    call.end.is_none() || call.outcome == EventType::Info
}

/// True if each call begins after the end of its client's previous line, as in most files with a fine clock.
fn are_apart(calls: &[Call], clients: &Names) -> bool {
    let mut ends = vec![None; clients.len()];
    calls
        .iter()
        .all(|call| ends[call.client.0 as usize].replace(span(call).1).is_none_or(|previous| previous < call.start))
}

/// The positions of the calls of each client, in the order of their first lines.
fn by_client(calls: &[Call], clients: &Names) -> Vec<Vec<usize>> {
    let mut positions = vec![Vec::new(); clients.len()];
    for (at, call) in calls.iter().enumerate() {
        positions[call.client.0 as usize].push(at);
    }
    positions
}

/// Only their lines can order calls that begin and end in the same tick.
fn overlap(one: &Call, next: &Call, lines_have_order: bool, clients: &Names) -> Option<String> {
    let problem = if span(one).1 > next.start {
        "overlap, although both were answered"
    } else if span(one) == span(next) && !lines_have_order {
        "have the same times, and its lines are not in the order of time"
    } else {
        return None;
    };
    let client = clients.get(one.client).escape_debug();
    Some(format!("the calls of client {client} in lines {} and {} {problem}", one.line, next.line))
}
