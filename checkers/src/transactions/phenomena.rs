//! Recognises the cycles that have a common name, such as "write skew".
//!
//! ```text
//!   rw wr          read skew     a transaction saw one write of another and missed a second, of another key
//!   rw rw          write skew    each of two transactions missed a write of the other, and they wrote different keys
//!   rw ww          lost update   both edges are on one key
//!   wr rw wr rw    long fork     two readers saw two writes in opposite orders
//!   rw realtime    stale read    a transaction missed a write that had completed before it began
//! ```
//!
//! The shapes are those of Berenson et al., "A critique of ANSI SQL isolation levels", 1995, and of Cerone, Bernardi &
//! Gotsman, CONCUR 2015. Other cycles have no common name.

use std::collections::BTreeMap;

use crate::{History, Outcome, Value};

/// The kind of an edge in a cycle of transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Dependency {
    /// The first transaction missed a write of the second.
    ReadWrite,
    /// The second read a write of the first.
    WriteRead,
    /// The second overwrote a write of the first.
    WriteWrite,
    /// The first completed before the second began.
    RealTime,
    /// An edge that occurs in no named cycle.
    Other,
}

/// Names a cycle that begins with an `rw` edge, if its edges alone prove the name.
pub fn by_edges(cycle: &[Dependency]) -> Option<&'static str> {
    use Dependency::{ReadWrite, RealTime, WriteRead};

    match cycle {
        [ReadWrite, WriteRead] => Some("read skew"),
        [ReadWrite, RealTime] => Some("stale read"),
        [ReadWrite, WriteRead, ReadWrite, WriteRead] => Some("long fork"),
        _ => None,
    }
}

/// Two transactions, of which the reader missed a write of the writer.
pub struct Conflict<'a> {
    reader: Keys<'a>,
    writer: Keys<'a>,
}

impl<'a> Conflict<'a> {
    /// Returns `None` unless the operations with these indices are transactions.
    pub fn between(history: &'a History, reader: u64, writer: u64) -> Option<Conflict<'a>> {
        Some(Conflict { reader: Keys::new(history, reader)?, writer: Keys::new(history, writer)? })
    }

    /// Names the cycle that an edge from the writer back to the reader closes, if the keys prove the name.
    pub fn name(&self, back: Dependency) -> Option<&'static str> {
        match back {
            Dependency::WriteRead if self.is_non_repeatable_read() => Some("non-repeatable read"),
            Dependency::WriteRead if self.is_read_skew() => Some("read skew"),
            Dependency::ReadWrite if self.common_writes().next().is_none() => Some("write skew"),
            Dependency::ReadWrite | Dependency::WriteWrite if self.both_update_one_version() => Some("lost update"),
            Dependency::WriteWrite if self.is_on_one_key() => Some("lost update"),
            _ => None,
        }
    }

    fn is_non_repeatable_read(&self) -> bool {
        self.contested_reads().any(|key| self.sees_write(key) && self.misses_write(key))
    }

    fn is_read_skew(&self) -> bool {
        self.contested_reads().any(|key| self.sees_write(key))
            && self.contested_reads().any(|key| self.misses_write(key))
    }

    fn both_update_one_version(&self) -> bool {
        self.common_writes().any(|key| {
            let version = self.reader.first_read(key);
            version.is_some() && version == self.writer.first_read(key)
        })
    }

    fn is_on_one_key(&self) -> bool {
        self.contested_reads().count() == 1 && self.contested_reads().eq(self.common_writes())
    }

    /// The keys that the reader read and the writer wrote.
    fn contested_reads(&self) -> impl Iterator<Item = &'a Value> {
        self.reader.read.keys().copied().filter(|key| self.writer.written.contains_key(key))
    }

    /// The keys that both wrote.
    fn common_writes(&self) -> impl Iterator<Item = &'a Value> {
        self.reader.written.keys().copied().filter(|key| self.writer.written.contains_key(key))
    }

    fn sees_write(&self, key: &Value) -> bool {
        self.reader.read[key].iter().any(|read| self.writer.is_shown_by(key, read))
    }

    fn misses_write(&self, key: &Value) -> bool {
        self.reader.read[key].iter().any(|read| !self.writer.is_shown_by(key, read))
    }
}

/// The keys of a committed transaction.
#[derive(Default)]
struct Keys<'a> {
    /// The values that it read from each key, in order.
    read: BTreeMap<&'a Value, Vec<&'a Value>>,
    written: BTreeMap<&'a Value, Vec<&'a Value>>,
}

impl<'a> Keys<'a> {
    fn new(history: &'a History, index: u64) -> Option<Keys<'a>> {
        let operation = history.operations().find(|operation| operation.index() == index)?;
        let has_result = operation.outcome() == Outcome::Ok && *operation.result() != Value::Nil;
        let Value::List(steps) = (if has_result { operation.result() } else { operation.argument() }) else {
            return None;
        };

        let mut keys = Keys::default();
        for step in steps {
            let Value::List(parts) = step else { return None };
            match &parts[..] {
                [Value::Text(word), key, value] if &**word == "r" && has_result => {
                    keys.read.entry(key).or_default().push(value);
                }
                [Value::Text(word), _, _] if &**word == "r" => {}
                [_, key, value] => keys.written.entry(key).or_default().push(value),
                _ => {}
            }
        }
        Some(keys)
    }

    fn first_read(&self, key: &Value) -> Option<&'a Value> {
        self.read.get(key)?.first().copied()
    }

    /// True if a value that was read from a key is a write of this transaction, or a list that contains one.
    fn is_shown_by(&self, key: &Value, read: &Value) -> bool {
        let is_shown = |written: &&Value| *written == read || matches!(read, Value::List(all) if all.contains(written));
        self.written.get(key).is_some_and(|written| written.iter().any(is_shown))
    }
}
