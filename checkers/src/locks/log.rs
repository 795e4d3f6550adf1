//! Reads recorded logs of locks, with an event or a lease in each record.
//!
//! ```text
//!   {"time":1.20,"event":"acquired","holder":"n1","token":3,"expires":2.20}     an event
//!   {"holder":"n1","token":3,"acquired":1.20,"released":1.95}                   a lease
//!   {"time":1.31,"holder":"n1","token":3}                                       an access that the resource accepted
//! ```
//!
//! Names vary, so common synonyms are known. A lease without an end is one whose holder may have crashed.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use shakedown_readers::locks::{self, LockEvents, Mark, Renewal};

use crate::history::{Account, OperationId, ReadError, ReadOptions, Reader};
use crate::requests::Judgement;
use crate::requests::log::LogOptions;
use crate::{Anomaly, Rule, Verdict};

use super::{
    Breach, FENCED, LockEntry, LockEvent, ONE_HOLDER, ONE_SIDE_LIVES, SUCCESSOR_WAITS, TOKENS_GROW, WRITES_UNDER_LOCK,
    fenced, one_side_lives, successor_waits, tokens_grow, two_holders,
};

/// The events of one or several locks.
// The readers' `LockEvents` is not re-exported, because only the crate that defines a type can give it `judge`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LockLog {
    /// All events, those of each lock together and in order of time.
    pub entries: Vec<LockEntry>,
    /// The line of each event, from 1.
    pub lines: Vec<u32>,
    /// The number of lines that are noise.
    pub other_lines: usize,
    /// The name of each lock, and the range of its entries.
    locks: Vec<(Option<Arc<str>>, Range<usize>)>,
    /// True if a lease has no token.
    lacks_tokens: bool,
    marks: Vec<Mark>,
    has_roles: bool,
    plain_reads: usize,
    renewals: BTreeMap<u32, Renewal>,
}

/// Reads a log of locks, uncompressed or compressed with gzip or zstd.
///
/// # Errors
/// If the source cannot be read, exceeds the memory limit, holds no event of a lock or a line that is not understood, or
/// if the unit of its times is unknown.
pub fn read_lock_log(name: &str, source: impl Read + Send, options: &LogOptions) -> Result<LockLog, ReadError> {
    locks::read_lock_log(name, source, options).map(LockLog::new)
}

/// The way to judge a rule.
struct Judge {
    rule: Rule,
    decide: fn(&[LockEntry], &[Mark]) -> Option<Breach>,
    /// Selects the events that the rule is about.
    reads: fn(&LockEvent, Mark) -> bool,
    /// The name of one of these events, and of several.
    nouns: [&'static str; 2],
    /// The reason why a log without them is not judged.
    missing: &'static str,
}

const JUDGES: [Judge; 6] = [
    Judge {
        rule: FENCED,
        decide: |log, marks| of_exclusive(fenced, log, marks),
        reads: |event, mark| mark == Mark::Plain && matches!(event, LockEvent::Accepted { .. }),
        nouns: ["access of the resource", "accesses of the resource"],
        missing: "the log has no access of the resource with its `token`",
    },
    Judge {
        rule: TOKENS_GROW,
        decide: |log, marks| of_exclusive(tokens_grow, log, marks),
        reads: |event, mark| mark == Mark::Plain && matches!(event, LockEvent::Acquired { .. }),
        nouns: ["lease", "leases"],
        missing: "the log has no lease",
    },
    Judge {
        rule: ONE_HOLDER,
        decide: |log, marks| two_holders(log, &|index| marks[index] == Mark::Shared),
        reads: |event, _| matches!(event, LockEvent::Lost { .. }),
        nouns: ["lease with an end", "leases with an end"],
        missing: "no lease has an end: `released` or `expires`",
    },
    Judge {
        rule: SUCCESSOR_WAITS,
        decide: |log, marks| of_exclusive(successor_waits, log, marks),
        reads: |event, mark| mark == Mark::Plain && matches!(event, LockEvent::Began { .. }),
        nouns: ["beginning of work", "beginnings of work"],
        missing: "the log has no event `began`",
    },
    Judge {
        rule: ONE_SIDE_LIVES,
        decide: |log, marks| of_exclusive(one_side_lives, log, marks),
        reads: |event, mark| mark == Mark::Plain && matches!(event, LockEvent::Fenced { .. }),
        nouns: ["process that was cut off", "processes that were cut off"],
        missing: "the log has no event `fenced`",
    },
    Judge {
        rule: WRITES_UNDER_LOCK,
        decide: writes_under_lock,
        reads: |_, mark| mark == Mark::Write,
        nouns: ["write without a token", "writes without a token"],
        missing: "the log has no write without a `token`",
    },
];

/// Decides a rule that knows neither shared or revived holds, nor writes without a token.
fn of_exclusive(decide: fn(&[LockEntry]) -> Option<Breach>, log: &[LockEntry], marks: &[Mark]) -> Option<Breach> {
    let indices: Vec<usize> =
        (0..log.len()).filter(|index| !matches!(marks[*index], Mark::Shared | Mark::Write | Mark::Revived)).collect();
    if indices.len() == log.len() {
        return decide(log);
    }
    let breach = decide(&indices.iter().map(|index| log[*index].clone()).collect::<Vec<_>>())?;
    Some(Breach { entries: breach.entries.iter().map(|entry| indices[*entry]).collect(), ..breach })
}

/// Decides [`WRITES_UNDER_LOCK`] from the first acquisition on, since the log may begin while a process holds the lock.
/// Events at the same time may have any order.
fn writes_under_lock(log: &[LockEntry], marks: &[Mark]) -> Option<Breach> {
    let acquisitions = log.iter().zip(marks).filter_map(|(entry, mark)| match &entry.event {
        LockEvent::Acquired { holder, .. } if *mark != Mark::Shared => Some((&**holder, entry.at)),
        _ => None,
    });
    let acquisitions: BTreeSet<(&str, u64)> = acquisitions.collect();

    let mut holds = Holds { log, marks, newest: None, latest: BTreeMap::new() };
    for (index, entry) in log.iter().enumerate() {
        match (&entry.event, marks[index]) {
            (LockEvent::Acquired { holder, .. }, _) => {
                holds.newest = Some((holder, index));
                holds.latest.insert(holder, index);
            }
            // The real end of such a lease is unknown.
            (LockEvent::Lost { .. }, Mark::LastRenewal | Mark::UsualLength) => {}
            (LockEvent::Lost { holder }, _) => _ = holds.latest.insert(holder, index),
            (LockEvent::Began { holder, .. }, Mark::Write) if !acquisitions.contains(&(&**holder, entry.at)) => {
                if let Some(breach) = holds.judge_write(holder, index) {
                    return Some(breach);
                }
            }
            _ => {}
        }
    }
    None
}

/// The holds of a lock up to some entry of its log.
struct Holds<'a> {
    log: &'a [LockEntry],
    marks: &'a [Mark],
    /// The process that got the lock last, and the index of that entry.
    newest: Option<(&'a str, usize)>,
    /// The index of the latest acquisition or loss of each process.
    latest: BTreeMap<&'a str, usize>,
}

impl Holds<'_> {
    fn judge_write(&self, writer: &str, index: usize) -> Option<Breach> {
        let (holder, since) = self.newest?;
        let (before, reason) = match self.latest.get(writer).copied() {
            _ if holder != writer => (since, format!("after {holder} had got the lock")),
            Some(own) if matches!(self.log[own].event, LockEvent::Lost { .. }) => {
                (own, "after its hold had ended".to_owned())
            }
            Some(own) if self.marks[own] == Mark::Shared => (own, "into a hold that is shared".to_owned()),
            _ => return None,
        };

        let late = self.log[index].at.saturating_sub(self.log[before].at);
        if late == 0 {
            return None;
        }
        let sentence = format!("{writer} wrote without a token {} ms {reason}", late / 1_000_000);
        Some(Breach { rule: "write-outside-hold", entries: vec![before, index], sentence })
    }
}

impl LockLog {
    fn new(events: LockEvents) -> LockLog {
        let LockEvents { entries, lines, marks, other_lines, locks, lacks_tokens, has_roles, plain_reads, renewals } =
            events;
        LockLog { entries, lines, other_lines, locks, lacks_tokens, marks, has_roles, plain_reads, renewals }
    }

    /// Reads the log in a file; `-` is standard input. See [`read_lock_log`].
    ///
    /// # Errors
    /// The same as [`read_lock_log`]; also if the file cannot be opened.
    pub fn read(reader: &Reader, path: &Path, options: &ReadOptions) -> Result<(LockLog, Account), ReadError> {
        reader.lock_events(path, options).map(|(events, account)| (LockLog::new(events), account))
    }

    /// The name of each lock, if the log names it, with the indices of its entries.
    pub fn locks(&self) -> impl Iterator<Item = (Option<&str>, Range<usize>)> {
        self.locks.iter().map(|(name, range)| (name.as_deref(), range.clone()))
    }

    /// True if the entry at this index belongs to a hold that readers may share.
    pub fn is_shared(&self, index: usize) -> bool {
        self.marks.get(index) == Some(&Mark::Shared)
    }

    /// True if the entry at this index is a write without a token.
    pub fn is_plain_write(&self, index: usize) -> bool {
        self.marks.get(index) == Some(&Mark::Write)
    }

    /// The last renewal of the lease that the entry at this index releases.
    pub fn renewal_before(&self, index: usize) -> Option<Renewal> {
        let is_release = matches!(self.entries[index].event, LockEvent::Lost { .. });
        if is_release { self.renewals.get(&self.lines[index]).copied() } else { None }
    }

    /// The number of reads without a token, which no rule judges.
    pub fn plain_reads(&self) -> usize {
        self.plain_reads
    }

    /// True if the holders are nodes that report their role with its term. An old leader may learn late of a new term.
    pub fn has_terms(&self) -> bool {
        self.has_roles && !self.lacks_tokens
    }

    /// The number of accesses that the resource accepted.
    pub fn accesses(&self) -> usize {
        self.entries.iter().filter(|entry| matches!(entry.event, LockEvent::Accepted { .. })).count()
    }

    /// Judges one of the [`RULES`](super::RULES) for each lock. An [`OperationId`] in a proof is the index of an event.
    ///
    /// # Errors
    /// If the log lacks what the rule is about.
    pub fn judge(&self, rule: Rule) -> Result<Judgement, &'static str> {
        let judge = JUDGES.iter().find(|judge| judge.rule == rule).ok_or("it is not a rule for locks")?;
        // The entries are public, so there may be more of them than marks.
        let mut marks = self.marks.clone();
        marks.resize(self.entries.len(), Mark::Plain);

        let count = self.entries.iter().zip(&marks).filter(|(entry, mark)| (judge.reads)(&entry.event, **mark)).count();
        if count == 0 {
            return Err(judge.missing);
        }
        if rule == TOKENS_GROW && self.lacks_tokens {
            return Err("not every lease has a `token`");
        }
        if rule == ONE_SIDE_LIVES && !has_lease(&self.entries) {
            return Err("the log has no lease, and so does not show who held the lock");
        }

        let (certain, doubtful): (Vec<Anomaly>, _) =
            self.anomalies(judge, &marks).partition(|anomaly| assumption(anomaly, rule, &marks).is_none());
        if let Some(first) = certain.first() {
            let sentence = first.sentence.clone();
            return Ok(Judgement { verdict: Verdict::Invalid(certain), sentence, figures: Vec::new() });
        }
        if let Some(first) = doubtful.first()
            && let Some(assumption) = assumption(first, rule, &marks)
        {
            return Ok(Judgement::unknown(format!("{}, {assumption}", first.sentence)));
        }

        if rule == FENCED && self.locks_with_plain_writes(&marks).any(has_access) {
            return Ok(Judgement::unknown("some writes of a resource have a `token` and others do not"));
        }
        if rule == WRITES_UNDER_LOCK && !self.locks_with_plain_writes(&marks).all(has_lease) {
            return Ok(Judgement::unknown("a write has no `token`, and no lease shows who held its lock"));
        }
        Ok(Judgement::valid(format!("{count} {}", judge.nouns[usize::from(count > 1)])))
    }

    /// The first violation of each lock.
    fn anomalies(&self, judge: &Judge, marks: &[Mark]) -> impl Iterator<Item = Anomaly> {
        self.locks.iter().filter_map(|(name, range)| {
            let breach = (judge.decide)(&self.entries[range.clone()], &marks[range.clone()])?;
            let proof = breach.entries.into_iter().map(|entry| OperationId((range.start + entry) as u32)).collect();
            let sentence = named(name.as_ref(), breach.sentence);
            Some(Anomaly { name: breach.rule, proof, sentence, ..Anomaly::default() })
        })
    }

    /// The entries of each lock that has a write without a token.
    fn locks_with_plain_writes(&self, marks: &[Mark]) -> impl Iterator<Item = &[LockEntry]> {
        let ranges = self.locks.iter().map(|(_, range)| range.clone());
        ranges.filter(|range| marks[range.clone()].contains(&Mark::Write)).map(|range| &self.entries[range])
    }
}

fn has_lease(entries: &[LockEntry]) -> bool {
    entries.iter().any(|entry| matches!(entry.event, LockEvent::Acquired { .. }))
}

fn has_access(entries: &[LockEntry]) -> bool {
    entries.iter().any(|entry| matches!(entry.event, LockEvent::Accepted { .. }))
}

/// The condition under which an anomaly is real, if the log leaves that open.
fn assumption(anomaly: &Anomaly, rule: Rule, marks: &[Mark]) -> Option<&'static str> {
    if anomaly.proof.iter().any(|id| marks[id.row()] == Mark::Revived) {
        return Some("if a renewal after the end of a lease took effect");
    }
    if rule != ONE_HOLDER {
        return None;
    }

    match marks[anomaly.proof.last()?.row()] {
        Mark::MaybeReentrant => Some("if the lock is reentrant, and the log does not list one lease twice"),
        Mark::UsualLength => Some("if a lease without an end lasts as long as the others"),
        _ => None,
    }
}

fn named(lock: Option<&Arc<str>>, sentence: String) -> String {
    match lock {
        Some(lock) => format!("lock {lock}: {sentence}"),
        None => sentence,
    }
}

#[cfg(test)]
mod tests;
