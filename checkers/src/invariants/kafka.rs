//! **Kafka**: a message sent to a log reaches its consumers once, in order, and at the acknowledged offset.
//!
//! ```text
//!   p0  ├─ send 7 to k → offset 3 ─┤
//!   p1                                 ├─ poll k → 2: 6, 4: 8 ─┤      lost: 7 was acknowledged, but is never polled
//! ```
//!
//! *When to use it:* for logs with offsets, like those of Kafka. The operations are those of Jepsen's `kafka` workload:
//! `send`, `poll` and `txn` with `[[send KEY VALUE] [poll]]`, and the results
//! `[[send KEY [OFFSET VALUE]] [poll {KEY [[OFFSET VALUE] …]}]]`; also `assign`, `subscribe` and `crash`. No value may
//! be sent to a key twice.
//!
//! *Violations:*
//!
//! | name | meaning |
//! | --- | --- |
//! | `lost-message` | no transaction that may have committed polled a committed message, but a later one was polled, or a consumer came to the end of the log after all sends |
//! | `duplicate-message`, `inconsistent-offsets` | one value at two offsets; two values at one offset |
//! | `aborted-read`, `unexpected-message` | a polled value whose `send` failed, or that nobody sent |
//! | `precommitted-read` | a transaction polled its own message, which becomes visible only when it commits |
//! | `future-read` | a value was polled before its `send` began |
//! | `G1c` | transactions polled each other's messages in a cycle, so one of them read uncommitted data |
//! | `G1c-realtime` | the same in a chain whose last transaction ended before the first began |
//! | `skipped-message`, `reordered-poll` | a consumer skipped a message, or received the same or an earlier one again |
//! | `reordered-send` | a producer's later message has no higher offset |
//!
//! If one message of a transaction was polled by another one, all its messages are committed.
//!
//! When a transaction aborts, its consumer goes back and polls the same messages again. They still prove that the
//! messages exist. Within an operation, messages follow each other unless a rebalance moved their log. Across
//! operations, a consumer's position is checked only after `assign`, because a subscriber may be assigned another
//! position at any time; a log that is assigned again is continued, or read from its beginning. A poll of unknown
//! outcome may have received messages that nobody else polled. In that case a message counts as lost only if a consumer
//! skipped it; otherwise the result is undecided, as for messages at the end of a log that no poll reached.
//!
//! *Source:* `jepsen.tests.kafka`, which counts messages as lost despite such polls, and as `unseen` if no poll reached
//! them. *Cost:* O(n log n).

mod cycles;
mod log;
mod lost;
mod messages;

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Operation, Value};
use crate::words::counted;

use super::Findings;
use super::objects::{anomaly, objects, others};
use cycles::Cycle;
use log::{Jumps, Log, Seen, Step};
use lost::{Doubts, LostMessage, Passed};
use messages::{polls, sends};

pub(super) use messages::{mismatch, shows_in};

pub(super) fn judge(history: &History) -> Findings {
    let mut findings = Findings::default();
    let is_timed = history.has_real_time();
    for object in objects(history) {
        let all = &object.operations;
        let polled = all.iter().flat_map(|operation| polls(*operation)).count();
        findings.judged += polled;
        findings.count("polled", polled);
        let (violations, doubts) = find(all, is_timed);
        if let Some(reason) = reason_for_doubt(doubts, &object.name()) {
            findings.undecided = Some(reason);
        }
        for violation in violations {
            findings.count(violation.name, violation.count);
            let count = violation.count;
            let Violation { name, proof, sentence, .. } = violation.fewest(is_timed);
            let sentence = format!("{sentence}{}{}", object.name(), others(count, "message"));
            findings.anomalies.push(anomaly(name, proof, sentence));
        }
    }
    if findings.judged == 0 && history.operations().any(|operation| sends(operation).next().is_some()) {
        findings.undecided = Some("no message was polled, so it is unknown whether any was lost".to_owned());
    }
    findings
}

/// Explains why it is unknown whether some messages were lost, if there are any.
fn reason_for_doubt(doubts: Doubts, object: &str) -> Option<String> {
    let messages = |count: usize| counted(count, "acknowledged message");
    match doubts {
        Doubts { perhaps_received: 0, never_reached: 0 } => None,
        Doubts { perhaps_received: 0, never_reached } => Some(format!(
            "no poll reached {}{object} at the end of a log: end the run with `assign` and polls until one returns nothing",
            messages(never_reached)
        )),
        Doubts { perhaps_received, .. } => Some(format!(
            "no successful poll returned {}{object}, but a poll of unknown outcome may have done so: end the run with a \
             poll of all messages from the beginning",
            messages(perhaps_received)
        )),
    }
}

/// All violations of one kind, and the operations that show the first one.
struct Violation<'a> {
    name: &'static str,
    count: usize,
    proof: Vec<Operation<'a>>,
    sentence: String,
}

impl<'a> Violation<'a> {
    /// Reduces the proof until no operation can be left out.
    fn fewest(mut self, is_timed: bool) -> Violation<'a> {
        self.proof.sort_unstable_by_key(|operation| operation.id());
        self.proof.dedup_by_key(|operation| operation.id());
        let shown_by = |operations: &[Operation<'a>], name| {
            find(operations, is_timed).0.into_iter().find(|violation| violation.name == name)
        };
        let mut at = 0;
        while at < self.proof.len() {
            let fewer = [&self.proof[..at], &self.proof[at + 1..]].concat();
            match shown_by(&fewer, self.name) {
                Some(same) => {
                    self = Violation { proof: fewer, sentence: same.sentence, ..self };
                    at = 0;
                }
                None => at += 1,
            }
        }
        self
    }
}

/// The number of violations of one kind, and the operations and explanation of the first one.
type Summary<'a> = (usize, Option<(Vec<Operation<'a>>, String)>);

/// Counts violations and describes the first one.
fn summarize<'a, T>(
    mut all: impl Iterator<Item = T>,
    describe: impl Fn(T) -> (Vec<Operation<'a>>, String),
) -> Summary<'a> {
    let first = all.next();
    (usize::from(first.is_some()) + all.count(), first.map(describe))
}

/// Finds all violations in some operations. Also returns the numbers of messages that may or may not be lost.
fn find<'a>(operations: &[Operation<'a>], is_timed: bool) -> (Vec<Violation<'a>>, Doubts) {
    assert!(operations.is_sorted_by_key(|operation| operation.id()), "the operations are in order of invocation");

    let log = Log::new(operations);
    let jumps = Jumps::new(&log);
    let (missed, doubts) = lost::find(operations, &log, &jumps, is_timed);
    let (closed, backwards) = log.cycle(cycles::find(operations, &log, is_timed));

    let summaries = [
        ("lost-message", log.lost(&missed)),
        ("aborted-read", log.not_sent(true)),
        ("unexpected-message", log.not_sent(false)),
        ("precommitted-read", log.precommitted()),
        ("G1c", closed),
        ("G1c-realtime", backwards),
        ("future-read", if is_timed { log.early() } else { (0, None) }),
        ("inconsistent-offsets", log.inconsistent()),
        ("duplicate-message", log.duplicated()),
        ("skipped-message", log.skipped(&jumps)),
        ("reordered-poll", log.backwards(&log.consumed, "polled")),
        ("reordered-send", log.backwards(&log.produced, "was given")),
    ];

    let violations = summaries
        .into_iter()
        .filter_map(|(name, (count, first))| first.map(|(proof, sentence)| Violation { name, count, proof, sentence }));
    (violations.collect(), doubts)
}

impl<'a> Log<'a> {
    /// Finds polled messages whose send failed (`has_failed`), or that nobody sent.
    fn not_sent(&self, has_failed: bool) -> Summary<'a> {
        let not_sent = self.polled().filter(|one| !self.sent.contains_key(&(one.log, one.value)));
        let not_sent = not_sent.map(|one| (one, self.failed.get(&(one.log, one.value))));
        let not_sent = not_sent.filter(|(one, send)| send.is_none_or(|send| send.id() != one.by.id()));
        summarize(not_sent.filter(|(_, send)| send.is_some() == has_failed), |(one, send)| {
            let (process, log) = (one.by.client(), self.name(one.log));
            let sentence = format!("client {process} polled {} from {log} {}", one.value, one.by.ended());
            match send {
                Some(send) => {
                    let sentence = format!("{sentence}, although client {}'s send of it had failed", send.client());
                    (vec![one.by, *send], sentence)
                }
                None => (vec![one.by], format!("{sentence}, and nobody ever sent it")),
            }
        })
    }

    /// Finds messages polled by the transaction that sent them.
    fn precommitted(&self) -> Summary<'a> {
        let is_own = |one: &&Seen<'a>| {
            let message = (one.log, one.value);
            let send = self.sent.get(&message).or_else(|| self.failed.get(&message));
            send.is_some_and(|send| send.id() == one.by.id())
        };
        summarize(self.polled().filter(is_own), |one| {
            let (process, log) = (one.by.client(), self.name(one.log));
            let sentence = format!("client {process} polled {} from {log} in the transaction that sent it", one.value);
            (vec![one.by], format!("{sentence}: a message is visible only once its transaction has committed"))
        })
    }

    /// Describes transactions that polled each other's messages: a cycle, and a chain that goes back in real time.
    fn cycle(&self, cycle: Option<Cycle<'a>>) -> (Summary<'a>, Summary<'a>) {
        let describe = |all: &[Operation<'a>]| {
            let steps: Vec<String> = all.windows(2).map(|pair| self.polled_of(pair[1], pair[0])).collect();
            steps.join(", ")
        };
        match cycle {
            None => ((0, None), (0, None)),
            Some(Cycle::Closed(all)) => {
                let closed = self.polled_of(all[0], all[all.len() - 1]);
                let sentence = format!("{}, {closed}: one of them polled an uncommitted message", describe(&all));
                ((1, Some((all, sentence))), (0, None))
            }
            Some(Cycle::Backwards(all)) => {
                let (first, last) = (all[0], all[all.len() - 1]);
                let sentence = format!(
                    "{}, which ended {}, before client {} began {}",
                    describe(&all),
                    last.ended(),
                    first.client(),
                    first.began()
                );
                ((0, None), (1, Some((all, sentence))))
            }
        }
    }

    /// Describes a dependency, as in `client 1 polled 7, which client 0 sent`.
    fn polled_of(&self, reader: Operation<'a>, sender: Operation<'a>) -> String {
        let is_sent = |one: &&Seen<'a>| {
            one.by.id() == reader.id()
                && self.sent.get(&(one.log, one.value)).is_some_and(|send| send.id() == sender.id())
        };
        let value = self.polled().find(is_sent).map_or(&Value::Nil, |one| one.value);
        format!("client {} polled {value}, which client {} sent", reader.client(), sender.client())
    }

    /// Finds messages that were polled before they were sent.
    fn early(&self) -> Summary<'a> {
        let sent = self.polled().filter_map(|one| Some((one, self.sent.get(&(one.log, one.value))?)));
        summarize(sent.filter(|(one, send)| one.by.completed() < send.invoked()), |(one, send)| {
            let (process, log, sender) = (one.by.client(), self.name(one.log), send.client());
            let sentence = format!(
                "client {process} polled {} from {log} {}, but client {sender} began to send it only {}",
                one.value,
                one.by.ended(),
                send.began(),
            );
            (vec![one.by, *send], sentence)
        })
    }

    /// Returns the operations which prove that these messages exist.
    fn evidence(&self, all: impl IntoIterator<Item = Seen<'a>>) -> Vec<Operation<'a>> {
        let shown = |one: Seen<'a>| [Some(one.by), self.committed(one.by).filter(|_| !one.is_polled)];
        all.into_iter().flat_map(shown).flatten().collect()
    }

    fn inconsistent(&self) -> Summary<'a> {
        let mut at: FxHashMap<(usize, i64), Seen<'a>> = FxHashMap::default();
        let pairs = self.seen.iter().map(|one| (*at.entry((one.log, one.offset)).or_insert(*one), one));
        summarize(pairs.filter(|(first, one)| first.value != one.value), |(first, one)| {
            let (offset, log) = (one.offset, self.name(one.log));
            let (process, value, other) = (first.by.client(), first.value, one.by.client());
            let sentence = format!(
                "at offset {offset} of {log} client {process} saw {value}, but client {other} saw {}",
                one.value
            );
            (self.evidence([first, *one]), sentence)
        })
    }

    fn duplicated(&self) -> Summary<'a> {
        let mut at: FxHashMap<(usize, &Value), Seen<'a>> = FxHashMap::default();
        let pairs = self.seen.iter().map(|one| (*at.entry((one.log, one.value)).or_insert(*one), one));
        summarize(pairs.filter(|(first, one)| first.offset != one.offset), |(first, one)| {
            let log = self.name(one.log);
            let sentence = format!("{} is in {log} twice, at offsets {} and {}", one.value, first.offset, one.offset);
            (self.evidence([first, *one]), sentence)
        })
    }

    fn skipped(&self, jumps: &Jumps<'a>) -> Summary<'a> {
        let skipped = self.consumed.iter().flat_map(|step| jumps.over(step).iter().map(move |over| (step, over)));
        summarize(skipped, |(step, over)| {
            let (process, log) = (step.to.by.client(), self.name(over.log));
            let (from, to) = (step.from.offset, step.to.offset);
            let sentence = format!(
                "client {process} polled offset {from} of {log} and then offset {to}, which skips {} at offset {}",
                over.value, over.offset
            );
            (step.operations().chain(self.evidence([*over])).collect(), sentence)
        })
    }

    fn lost(&self, missed: &[LostMessage<'a>]) -> Summary<'a> {
        summarize(missed.iter(), |missed| {
            let (log, value) = missed.message;
            let (process, log) = (missed.sender.client(), self.name(log));
            let proof = self.committed(missed.sender).unwrap_or(missed.sender);
            let known = match missed.place {
                _ if proof.id() != missed.sender.id() => {
                    format!("in a transaction of which client {} polled another message", proof.client())
                }
                Some(place) => format!("acknowledged at offset {} {}", place.offset, missed.sender.ended()),
                None => format!("acknowledged {}", missed.sender.ended()),
            };
            let was_given_back = self.polled().any(|one| (one.log, one.value) == missed.message);
            let fate = if was_given_back { "only aborted transactions polled it" } else { "it was never polled" };
            let passed = match missed.passed {
                Passed::Later(later, _) => format!(
                    "client {} polled the later message {} at offset {}",
                    later.by.client(),
                    later.value,
                    later.offset
                ),
                Passed::End(poll, _) => {
                    format!(
                        "client {} polled until the end of the log, which was empty {}",
                        poll.client(),
                        poll.ended()
                    )
                }
            };
            let sentence =
                format!("client {process} had sent {value} to {log}, {known}, and {fate}, although {passed}");
            (missed.operations(self), sentence)
        })
    }

    fn backwards(&self, steps: &[Step<'a>], did: &str) -> Summary<'a> {
        summarize(self.steps_back(steps), |step| {
            let (process, log) = (step.to.by.client(), self.name(step.to.log));
            let (from, to) = (step.from.offset, step.to.offset);
            let sentence =
                format!("client {process} {did} offset {from} of {log}, and then offset {to} {}", step.to.by.ended());
            (step.operations().chain(self.evidence([step.from, step.to])).collect(), sentence)
        })
    }
}

/// Finds a value that is sent to a log twice, which makes its messages indistinguishable.
pub(super) fn sent_twice(history: &History) -> Option<(Operation<'_>, String)> {
    objects(history).into_iter().find_map(|object| log::sent_twice(&object.operations))
}
