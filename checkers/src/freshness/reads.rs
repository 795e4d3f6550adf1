//! The first read that breaks a session guarantee of a set, or a bound on staleness. Each read is compared with each
//! write, so histories should be short.

use crate::history::{History, Operation, Outcome, Value};
use crate::{Anomaly, Claim, Level, Rule};

const MILLISECOND: u64 = 1_000_000;

/// The successful reads of a history, with the writes that they should show.
pub struct Reads<'a> {
    reads: Vec<Operation<'a>>,
    writes: Vec<Operation<'a>>,
}

/// A read that lacks a value which an earlier operation wrote or saw.
#[non_exhaustive]
pub struct Miss<'a> {
    /// The name of the anomaly.
    pub name: &'static str,
    /// The weakest claim that forbids it.
    pub breaks: Claim,
    /// The anomaly in one sentence.
    pub sentence: String,
    /// The operation that wrote or saw the value.
    pub earlier: Operation<'a>,
    /// The read that lacks it.
    pub read: Operation<'a>,
}

impl<'a> Reads<'a> {
    /// Collects the reads and writes of registers, or of a set.
    pub fn new(history: &'a History) -> Reads<'a> {
        let done = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
        let (reads, writes) = done.partition(|operation| operation.function() == "read");
        Reads { reads, writes }
    }

    /// Considers only the writes that began before a time, in nanoseconds.
    #[must_use]
    pub fn with_writes_before(mut self, time: u64) -> Reads<'a> {
        self.writes.retain(|write| write.invoked_at() < Some(time));
        self
    }

    /// Finds the first read that misses a write which was acknowledged more than `bound_ms` earlier, as `rule` forbids.
    pub fn first_too_stale(&self, rule: Rule, bound_ms: u64) -> Option<Miss<'a>> {
        self.reads.iter().find_map(|read| self.too_stale(*read, rule, bound_ms))
    }

    /// Finds the first read of a set that breaks read-your-writes or monotonic reads, as far as `level` implies them.
    pub fn first_against_session(&self, level: Level) -> Option<Miss<'a>> {
        for &read in &self.reads {
            if level.implies(Level::ReadYourWrites)
                && let Some(miss) = self.misses_own_addition(read)
            {
                return Some(miss);
            }
            if level.implies(Level::MonotonicReads)
                && let Some(miss) = self.goes_back(read)
            {
                return Some(miss);
            }
        }
        None
    }

    /// Finds the first read of a set that breaks writes-follow-reads: it has an element, but lacks another one that
    /// the writer of that element had read before.
    pub fn first_missing_cause(&self) -> Option<Anomaly> {
        self.reads.iter().find_map(|read| {
            let mut seen = self.writes.iter().filter(|addition| elements(*read).contains(addition.argument()));
            seen.find_map(|addition| self.misses_cause(*read, *addition))
        })
    }

    /// True if among the operations with these indices, a read misses an earlier write of its own process.
    pub fn misses_own_write_among(&self, indices: &[u64]) -> bool {
        let mut reads = self.reads.iter().filter(|read| indices.contains(&read.index()));
        reads.any(|read| self.missed_own_writes(*read).any(|write| indices.contains(&write.index())))
    }

    fn too_stale(&self, read: Operation<'a>, rule: Rule, bound_ms: u64) -> Option<Miss<'a>> {
        let mut old = self.writes.iter().copied().filter(|write| age_ms(*write, read) > Some(bound_ms));
        let write = old.find(|write| self.misses(read, *write))?;

        let sentence = format!(
            "a read by client {} missed the {} of {}, {} ms after it was acknowledged",
            read.client(),
            write.function(),
            write.argument(),
            age_ms(write, read)?
        );
        Some(Miss { name: "stale-read", breaks: Claim::Rule(rule), sentence, earlier: write, read })
    }

    fn misses_own_addition(&self, read: Operation<'a>) -> Option<Miss<'a>> {
        let earlier = self.missed_own_writes(read).next()?;

        let sentence =
            format!("client {} added {}, and then read the set without it", read.client(), earlier.argument());
        Some(Miss { name: "own-write-missed", breaks: Claim::Level(Level::ReadYourWrites), sentence, earlier, read })
    }

    fn goes_back(&self, read: Operation<'a>) -> Option<Miss<'a>> {
        let earlier = *self.reads.iter().rfind(|earlier| precedes_in_session(**earlier, read))?;
        let gone = elements(earlier).iter().find(|element| !elements(read).contains(element))?;

        let sentence = format!("client {} read the set with {gone}, and then without it", read.client());
        Some(Miss { name: "non-monotonic-read", breaks: Claim::Level(Level::MonotonicReads), sentence, earlier, read })
    }

    fn misses_cause(&self, read: Operation<'a>, addition: Operation<'a>) -> Option<Anomaly> {
        let earlier = *self.reads.iter().rfind(|earlier| precedes_in_session(**earlier, addition))?;
        let cause = elements(earlier).iter().find(|element| !elements(read).contains(element))?;

        let effect = addition.argument();
        let sentence = format!(
            "client {} read the set with {effect} and without {cause}, although client {} had read {cause} before it \
             added {effect}",
            read.client(),
            addition.client()
        );

        // The outcome of the first addition may be unknown.
        let source = read.history().operations().find(|one| one.function() == "add" && one.argument() == cause);
        let sources = source.into_iter().chain([addition]).map(Operation::id).collect();
        let mut proof = vec![earlier.id(), addition.id(), read.id()];
        proof.sort_unstable();
        Some(Anomaly { name: Level::WritesFollowReads.name(), proof, sources, sentence, ..Anomaly::default() })
    }

    fn missed_own_writes(&self, read: Operation<'a>) -> impl Iterator<Item = Operation<'a>> {
        self.writes.iter().copied().filter(move |write| precedes_in_session(*write, read) && self.misses(read, *write))
    }

    /// True if the read certainly returned a state from before the write.
    fn misses(&self, read: Operation<'a>, write: Operation<'a>) -> bool {
        match write.function() {
            "add" => !elements(read).contains(write.argument()),
            "write" if write.key() == read.key() => {
                let mut older = self.writes.iter().filter(|older| older.completed() < write.invoked());
                *read.result() == Value::Nil
                    || older.any(|older| older.key() == read.key() && older.argument() == read.result())
            }
            _ => false,
        }
    }
}

/// The time from the acknowledgement of a write to the start of a later read.
fn age_ms(write: Operation<'_>, read: Operation<'_>) -> Option<u64> {
    Some(read.invoked_at()?.checked_sub(write.completed_at()?)? / MILLISECOND)
}

fn elements(read: Operation<'_>) -> &[Value] {
    if let Value::List(elements) = read.result() { elements } else { &[] }
}

fn precedes_in_session(earlier: Operation<'_>, later: Operation<'_>) -> bool {
    earlier.process() == later.process() && earlier.completed() < later.invoked()
}
