//! Reads recorded logs of locks: JSON Lines or tables, with an event or a lease in each line.
//!
//! ```text
//!   {"time":1.20,"event":"acquired","holder":"n1","token":3,"expires":2.20}     an event
//!   {"holder":"n1","token":3,"acquired":1.20,"released":1.95}                   a lease
//!   {"time":1.31,"holder":"n1","token":3}                                       an access that the resource accepted
//! ```
//!
//! Names vary, so common synonyms are known. A lease without an end is one whose holder may have crashed.

use std::io::Read;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use shakedown_readers::locks::{self, LockEvents};

use crate::history::{OperationId, ReadError};
use crate::requests::Judgement;
use crate::requests::log::LogOptions;
use crate::{Anomaly, Rule, Verdict};

use super::{
    Breach, FENCED, LockEntry, LockEvent, ONE_HOLDER, ONE_SIDE_LIVES, SUCCESSOR_WAITS, TOKENS_GROW, fenced, one_holder,
    one_side_lives, successor_waits, tokens_grow,
};

/// The events of one or several locks.
// The readers' `LockEvents` is not re-exported, because only the crate that defines a type can give it `judge`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LockLog {
    /// All events, those of each lock together and in order of time.
    pub entries: Vec<LockEntry>,
    /// The line of each event, from 1.
    pub lines: Vec<u32>,
    /// The number of lines that are neither events nor leases.
    pub other_lines: usize,
    /// The name of each lock, and the range of its entries.
    locks: Vec<(Option<Arc<str>>, Range<usize>)>,
    /// True if a lease has no token.
    lacks_tokens: bool,
}

/// Reads the log in a file; `-` is standard input. See [`read_lock_log`].
///
/// # Errors
/// The same as [`read_lock_log`]; also if the file cannot be opened.
pub fn read_lock_log_file(path: &Path, options: &LogOptions) -> Result<LockLog, ReadError> {
    locks::read_lock_log_file(path, options).map(LockLog::of)
}

/// Reads a log of locks, uncompressed or compressed with gzip or zstd.
///
/// # Errors
/// If the source cannot be read, exceeds the memory limit, or holds no event of a lock, or if the unit of its times is
/// unknown.
pub fn read_lock_log(name: &str, source: impl Read + Send, options: &LogOptions) -> Result<LockLog, ReadError> {
    locks::read_lock_log(name, source, options).map(LockLog::of)
}

/// The way to judge a rule.
struct Judge {
    rule: Rule,
    decide: fn(&[LockEntry]) -> Option<Breach>,
    /// Selects the events that the rule is about.
    reads: fn(&LockEvent) -> bool,
    /// The name of one of these events, and of several.
    nouns: [&'static str; 2],
    /// The reason why a log without them is not judged.
    missing: &'static str,
}

const JUDGES: [Judge; 5] = [
    Judge {
        rule: FENCED,
        decide: fenced,
        reads: |event| matches!(event, LockEvent::Accepted { .. }),
        nouns: ["access of the resource", "accesses of the resource"],
        missing: "the log has no access of the resource with its `token`",
    },
    Judge {
        rule: TOKENS_GROW,
        decide: tokens_grow,
        reads: |event| matches!(event, LockEvent::Acquired { .. }),
        nouns: ["lease", "leases"],
        missing: "the log has no lease",
    },
    Judge {
        rule: ONE_HOLDER,
        decide: one_holder,
        reads: |event| matches!(event, LockEvent::Lost { .. }),
        nouns: ["lease with an end", "leases with an end"],
        missing: "no lease has an end: `released` or `expires`",
    },
    Judge {
        rule: SUCCESSOR_WAITS,
        decide: successor_waits,
        reads: |event| matches!(event, LockEvent::Began { .. }),
        nouns: ["beginning of work", "beginnings of work"],
        missing: "the log has no event `began`",
    },
    Judge {
        rule: ONE_SIDE_LIVES,
        decide: one_side_lives,
        reads: |event| matches!(event, LockEvent::Fenced { .. }),
        nouns: ["process that was cut off", "processes that were cut off"],
        missing: "the log has no event `fenced`",
    },
];

impl LockLog {
    fn of(LockEvents { entries, lines, other_lines, locks, lacks_tokens }: LockEvents) -> LockLog {
        LockLog { entries, lines, other_lines, locks, lacks_tokens }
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
        let count = self.entries.iter().filter(|entry| reads(&entry.event)).count();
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
        let anomalies: Vec<Anomaly> = (self.locks.iter())
            .filter_map(|(name, range)| {
                let Breach { rule, entries, sentence } = decide(&self.entries[range.clone()])?;
                let proof = entries.into_iter().map(|entry| OperationId((range.start + entry) as u32)).collect();
                Some(Anomaly { name: rule, proof, sentence: named(name.as_ref(), sentence), ..Anomaly::default() })
            })
            .collect();
        let Some(first) = anomalies.first() else {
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
