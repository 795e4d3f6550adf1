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
    // The process that got the lock last, and the latest acquisition or loss of each.
    let (mut newest, mut latest) = (None::<(&str, usize)>, BTreeMap::<&str, usize>::new());
    for (index, entry) in log.iter().enumerate() {
        match (&entry.event, marks[index]) {
            (LockEvent::Acquired { holder, .. }, _) => {
                newest = Some((&**holder, index)).inspect(|_| _ = latest.insert(holder, index))
            }
            (LockEvent::Lost { holder }, mark) if !matches!(mark, Mark::LastRenewal | Mark::UsualLength) => {
                _ = latest.insert(holder, index)
            }
            (LockEvent::Began { holder, .. }, Mark::Write) if !acquisitions.contains(&(&**holder, entry.at)) => {
                let Some((other, since)) = newest else { continue };
                let (before, reason) = match latest.get(&**holder).map(|own| (*own, &log[*own].event)) {
                    _ if other != &**holder => (since, format!("after {other} had got the lock")),
                    Some((own, LockEvent::Lost { .. })) => (own, "after its hold had ended".to_owned()),
                    Some((own, _)) if marks[own] == Mark::Shared => (own, "into a hold that is shared".to_owned()),
                    _ => continue,
                };
                if entry.at > log[before].at {
                    let sentence = format!(
                        "{holder} wrote without a token {} ms {reason}",
                        (entry.at - log[before].at) / 1_000_000
                    );
                    return Some(Breach { rule: "write-outside-hold", entries: vec![before, index], sentence });
                }
            }
            _ => {}
        }
    }
    None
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
        let Judge { decide, reads, nouns, missing, .. } = judge;
        // The entries are public, so there may be more of them than marks.
        let marks: Vec<Mark> =
            self.marks.iter().copied().chain(std::iter::repeat(Mark::Plain)).take(self.entries.len()).collect();
        let count = self.entries.iter().zip(&marks).filter(|(entry, mark)| reads(&entry.event, **mark)).count();
        if count == 0 {
            return Err(*missing);
        }
        if rule == TOKENS_GROW && self.lacks_tokens {
            return Err("not every lease has a `token`");
        }
        let has_leases = self.entries.iter().any(|entry| matches!(entry.event, LockEvent::Acquired { .. }));
        if rule == ONE_SIDE_LIVES && !has_leases {
            return Err("the log has no lease, and so does not show who held the lock");
        }
        let writes_beside = |range: &Range<usize>, is_wanted: fn(&LockEvent) -> bool| {
            marks[range.clone()]
                .contains(&Mark::Write)
                .then(|| self.entries[range.clone()].iter().any(|entry| is_wanted(&entry.event)))
        };
        let is_unguarded =
            |range| writes_beside(range, |event| matches!(event, LockEvent::Acquired { .. })) == Some(false);
        let is_half_fenced =
            |range| writes_beside(range, |event| matches!(event, LockEvent::Accepted { .. })) == Some(true);
        let anomalies: Vec<Anomaly> = (self.locks.iter())
            .filter_map(|(name, range)| {
                let Breach { rule, entries, sentence } = decide(&self.entries[range.clone()], &marks[range.clone()])?;
                let proof = entries.into_iter().map(|entry| OperationId((range.start + entry) as u32)).collect();
                Some(Anomaly { name: rule, proof, sentence: named(name.as_ref(), sentence), ..Anomaly::default() })
            })
            .collect();
        let doubt = |anomaly: &Anomaly| match marks[anomaly.proof.last()?.row()] {
            _ if anomaly.proof.iter().any(|id| marks[id.row()] == Mark::Revived) => {
                Some("if a renewal after the end of a lease took effect")
            }
            _ if rule != ONE_HOLDER => None,
            Mark::MaybeReentrant => Some("if the lock is reentrant, and the log does not list one lease twice"),
            Mark::UsualLength => Some("if a lease without an end lasts as long as the others"),
            _ => None,
        };
        let (doubtful, anomalies): (Vec<Anomaly>, Vec<Anomaly>) =
            anomalies.into_iter().partition(|anomaly| doubt(anomaly).is_some());
        let Some(first) = anomalies.first() else {
            if let Some((anomaly, doubt)) = doubtful.first().and_then(|anomaly| Some((anomaly, doubt(anomaly)?))) {
                return Ok(Judgement::unknown(format!("{}, {doubt}", anomaly.sentence)));
            }
            if rule == FENCED && self.locks.iter().any(|(_, range)| is_half_fenced(range)) {
                return Ok(Judgement::unknown("some writes of a resource have a `token` and others do not"));
            }
            if rule == WRITES_UNDER_LOCK && self.locks.iter().any(|(_, range)| is_unguarded(range)) {
                return Ok(Judgement::unknown("a write has no `token`, and no lease shows who held its lock"));
            }
            return Ok(Judgement::valid(format!("{count} {}", nouns[usize::from(count > 1)])));
        };
        let sentence = first.sentence.clone();
        Ok(Judgement { verdict: Verdict::Invalid(anomalies), sentence, figures: Vec::new() })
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
