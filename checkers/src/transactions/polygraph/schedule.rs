//! **A greedy schedule** of all transactions, almost without a search. If it succeeds, it proves that they are
//! serializable, or satisfy snapshot isolation.
//!
//! ```text
//!   T4 has to commit now; it read x from T2          T2 commits first, if it has not yet
//!   T4 overwrites y, which T3 has yet to read        T3 begins first
//!   T4 writes z, and so does T5, which has begun     T5 commits first
//!   T4 waits for T3, and T3 for T4                   one of them should have come before a writer that has committed:
//!                                                    that is guessed, and all steps since then are undone
//! ```
//!
//! If no guess is left, or too much was undone, no schedule is found, which proves nothing.
//!
//! *Method:* transactions commit in the order in which they ended, each as late as possible, after everything that it
//! waits for. The current version of each key is tracked, so every read is checked against the definition. For
//! serializability, a transaction begins and commits at once.
//!
//! The order of two writes is a guess if no read determines it. With real time, a version comes first if its first
//! access ended before the last access to the other one began (like zones, see `linearizability/zones.rs`). The bounds
//! of these times also use the sources and the readers of each transaction.
//!
//! *Cost:* linear in the reads and writes, and O(w log w) to sort the w writes of a key. On average, at most
//! `UNDONE` steps are undone for each transaction.

mod guesses;
mod times;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::Outcome;
use crate::transactions::NONE;
use crate::transactions::allowance::{Allowance, Late};

use super::shape::Time;
use super::versions::{INITIAL, Read, Versions};
use guesses::{MAX_TURNS, Turn};
use times::in_order_of_ends;

/// Serial transactions begin and commit at once. Others read from a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) enum Kind {
    Serial,
    Snapshot,
}

/// Returns true if it finds an order of the transactions that explains their reads and respects `time`.
pub(in crate::transactions) fn is_found(
    history: &History,
    versions: &Versions,
    took_effect: &[bool],
    (kind, time): (Kind, Time),
    allowance: &Allowance,
) -> Result<bool, Late> {
    Schedule::new(history, versions, took_effect, kind, time).complete(allowance)
}

/// The next step of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Goal {
    Begin,
    Commit,
}

/// The progress of a transaction.
#[derive(Clone, Copy, Default)]
struct State {
    begun: bool,
    committed: bool,
    /// True while its begin, or its commit, waits for another transaction.
    waits: [bool; 2],
}

/// A step that another one has to wait for.
#[derive(Clone, Copy)]
struct Wait {
    row: u32,
    goal: Goal,
    reason: Reason,
}

impl Wait {
    fn for_commit(row: u32) -> Wait {
        Wait { row, goal: Goal::Commit, reason: Reason::Certain }
    }
}

/// The reason to wait.
#[derive(Clone, Copy)]
enum Reason {
    Certain,
    /// The waiting transaction overwrites a version that has yet to be read. It could come before the writer of that
    /// version instead.
    Overwrites(Turn),
    /// The order is a guess.
    Guess(Turn),
}

/// A step that was made.
struct Step {
    row: u32,
    goal: Goal,
    /// The position, in order of their ends, of the transaction for which it was made.
    due: u32,
    /// The event by which that one had to commit.
    now: u32,
    /// The lengths of [`Schedule::replaced`] and [`Schedule::alternatives`] before it.
    before: (u32, u32),
}

struct Schedule<'a> {
    history: &'a History,
    versions: &'a Versions,
    kind: Kind,
    time: Time,
    state: Vec<State>,
    /// The last writer of each key.
    current: Vec<u32>,
    /// The writer of each key that has begun but not committed.
    in_flight: Vec<u32>,
    /// The readers of all versions whose source is certain, version by version. The initial versions of all keys come last.
    readers: Vec<u32>,
    /// For each version: the index of its first reader in `readers`.
    first_reader: Vec<u32>,
    /// For each version: the number of its readers that have begun.
    gone: Vec<u32>,
    /// The index of the version that each read returned, or [`NONE`] if the source is ambiguous.
    slots: Vec<u32>,
    /// For each version: an upper bound for the time of its first access, and a lower bound for the time of its last
    /// one.
    seen: Vec<(u32, u32)>,
    /// The writers of each key, sorted by the upper bound of the first access.
    by_end: Vec<Vec<(u32, u32)>>,
    /// For each key: the number of writers at the beginning of `by_end` that have committed.
    gone_by_end: Vec<u32>,
    /// Sorted pairs (A, B) in which B must commit before A: a third transaction read from both, and read a key that
    /// both wrote from A.
    forced: Vec<(u32, u32)>,
    /// The previous transaction in the session of each one. Empty if the order of sessions does not matter.
    before: Vec<u32>,
    /// The transactions that took effect, in the order of their ends.
    due: Vec<u32>,
    stack: Vec<Wait>,
    steps: Vec<Step>,
    /// The values of `current` and `in_flight` for a key before a step changed them.
    replaced: Vec<(u32, u32, u32)>,
    /// For each step: the orders of two writers with which it would have been unnecessary.
    alternatives: Vec<Turn>,
    /// For each transaction: the index of its first step in `steps`.
    started: Vec<u32>,
    /// All guesses so far. None is made twice.
    guesses: FxHashSet<Turn>,
    /// For each transaction: those that come before it according to the current guesses.
    guessed: FxHashMap<u32, Vec<u32>>,
    undone: usize,
}

impl<'a> Schedule<'a> {
    fn new(history: &'a History, versions: &'a Versions, took_effect: &[bool], kind: Kind, time: Time) -> Schedule<'a> {
        let slots = versions.slots() + versions.keys.len();
        let mut schedule = Schedule {
            history,
            versions,
            kind,
            time,
            state: vec![State::default(); versions.rows as usize],
            current: vec![INITIAL; versions.keys.len()],
            in_flight: vec![NONE; versions.keys.len()],
            readers: Vec::new(),
            first_reader: vec![0; slots + 1],
            gone: vec![0; slots],
            slots: Vec::with_capacity(versions.reads().len()),
            seen: Vec::new(),
            by_end: Vec::new(),
            gone_by_end: Vec::new(),
            forced: forced(versions),
            before: Vec::new(),
            due: in_order_of_ends(history, took_effect, time),
            stack: Vec::new(),
            steps: Vec::with_capacity(versions.rows as usize),
            replaced: Vec::new(),
            alternatives: Vec::new(),
            started: vec![NONE; versions.rows as usize],
            guesses: FxHashSet::default(),
            guessed: FxHashMap::default(),
            undone: 0,
        };

        // A counting sort of the readers by version.
        for read in versions.reads() {
            let slot = versions.source(read).map_or(NONE, |source| number(versions, source, read.key) as u32);
            schedule.slots.push(slot);
            if slot != NONE {
                schedule.first_reader[slot as usize + 1] += 1;
            }
        }
        for slot in 0..slots {
            schedule.first_reader[slot + 1] += schedule.first_reader[slot];
        }
        let mut next = schedule.first_reader.clone();
        schedule.readers = vec![NONE; next[slots] as usize];
        for (read, &slot) in versions.reads().iter().zip(&schedule.slots).filter(|(_, slot)| **slot != NONE) {
            schedule.readers[next[slot as usize] as usize] = read.row;
            next[slot as usize] += 1;
        }

        if time == Time::Real {
            schedule.bound_times(took_effect);
        }
        // Real time implies the order of each session, unless events tie.
        if time == Time::Sessions || time == Time::Real && history.has_ties() {
            schedule.before = sessions(history, took_effect);
        }
        schedule
    }

    fn readers_of(&self, slot: usize) -> &[u32] {
        &self.readers[self.first_reader[slot] as usize..self.first_reader[slot + 1] as usize]
    }

    /// Commits all transactions. Returns false if no guess is left.
    fn complete(&mut self, allowance: &Allowance) -> Result<bool, Late> {
        let (mut at, mut tries) = (0, 0);
        while let Some(&row) = self.due.get(at) {
            tries += 1;
            allowance.check_time(tries)?;
            at = if self.run(row, self.ended(row), at as u32) {
                at + 1
            } else {
                match self.guess_again(at as u32) {
                    Some(earlier) => earlier as usize,
                    None => return Ok(false),
                }
            };
        }
        Ok(true)
    }

    fn is_done(&self, row: u32, goal: Goal) -> bool {
        let state = self.state[row as usize];
        match goal {
            Goal::Begin => state.begun,
            Goal::Commit => state.committed,
        }
    }

    /// Commits a transaction, after everything that it waits for. Returns false if that is impossible; the stack then
    /// holds the steps that wait for each other, or for one that came too late.
    fn run(&mut self, row: u32, now: u32, due: u32) -> bool {
        self.stack.clear();
        self.stack.push(Wait::for_commit(row));
        while let Some(&Wait { row, goal, .. }) = self.stack.last() {
            if self.is_done(row, goal) {
                self.stack.pop();
                continue;
            }
            if self.time == Time::Real && self.begun(row) > now {
                return false;
            }
            match self.waits_for(row, goal) {
                Ok(None) => {
                    self.advance(row, goal, (due, now));
                    self.stack.pop();
                }
                Ok(Some(wait)) => {
                    self.state[row as usize].waits[goal as usize] = true;
                    self.stack.push(wait);
                    if self.state[wait.row as usize].waits[wait.goal as usize] {
                        return false;
                    }
                }
                Err(()) => return false,
            }
        }
        true
    }

    /// Returns the step that has to come first, or an error if a read can no longer be satisfied.
    fn waits_for(&mut self, row: u32, goal: Goal) -> Result<Option<Wait>, ()> {
        let is_serial = self.kind == Kind::Serial;
        let is_begun = self.state[row as usize].begun;
        if goal == Goal::Commit && !is_serial && !is_begun {
            return Ok(Some(Wait { row, goal: Goal::Begin, reason: Reason::Certain }));
        }

        let mut guessed = self.guessed.get(&row).into_iter().flatten();
        if let Some(&first) = guessed.find(|first| !self.state[**first as usize].committed) {
            let reason = Reason::Guess(Turn { first, then: row });
            return Ok(Some(Wait { row: first, goal: Goal::Commit, reason }));
        }

        if goal == Goal::Commit || is_serial {
            let begin = self.forced.partition_point(|&(later, _)| later < row);
            let mut forced = self.forced[begin..].iter().take_while(|(later, _)| *later == row);
            if let Some(&(_, other)) = forced.find(|(_, other)| !self.state[*other as usize].committed) {
                return Ok(Some(Wait::for_commit(other)));
            }

            let reader_goal = if is_serial { Goal::Commit } else { Goal::Begin };
            for &key in self.versions.writes_of(row) {
                if let Some(reader) = self.pending_reader(row, key) {
                    let reason = Reason::Overwrites(Turn { first: row, then: self.current[key as usize] });
                    return Ok(Some(Wait { row: reader, goal: reader_goal, reason }));
                }
                if let Some(other) = self.earlier_writer(row, key) {
                    return Ok(Some(Wait::for_commit(other)));
                }
            }
        }

        // Checked last, because the versions that it reads must still be current when it begins.
        Ok(if is_begun { None } else { self.begin_waits_for(row)?.map(Wait::for_commit) })
    }

    fn begin_waits_for(&self, row: u32) -> Result<Option<u32>, ()> {
        let before = self.before.get(row as usize).copied().unwrap_or(NONE);
        if before != NONE && !self.state[before as usize].committed {
            return Ok(Some(before));
        }
        let versions = self.versions;
        for read in versions.reads_of(row) {
            let candidates = versions.candidates(read);
            if candidates.contains(&self.current[read.key as usize]) {
                continue;
            }
            let is_left = |source: &u32| *source != INITIAL && !self.state[*source as usize].committed;
            return candidates.iter().copied().find(is_left).map(Some).ok_or(());
        }
        let in_flight = versions.writes_of(row).iter().map(|&key| self.in_flight[key as usize]);
        Ok(in_flight.into_iter().find(|other| *other != NONE && *other != row))
    }

    /// Returns a reader of the version that a transaction overwrites, if it has not begun.
    fn pending_reader(&mut self, row: u32, key: u32) -> Option<u32> {
        let slot = number(self.versions, self.current[key as usize], key);
        let (begin, mut end) = (self.first_reader[slot] as usize, self.first_reader[slot + 1] as usize);
        let mut at = begin + self.gone[slot] as usize;
        while at < end {
            let reader = self.readers[at];
            if self.state[reader as usize].begun {
                at += 1;
            } else if reader == row {
                // A transaction may be the last reader of the version that it overwrites.
                end -= 1;
                self.readers.swap(at, end);
            } else {
                break;
            }
        }
        self.gone[slot] = (at - begin) as u32;
        (at < end).then(|| self.readers[at])
    }

    /// Returns a writer of the key that must commit first: its version was accessed before the last access to the
    /// version of `row`.
    fn earlier_writer(&mut self, row: u32, key: u32) -> Option<u32> {
        let by_end = self.by_end.get(key as usize)?;
        let first = &mut self.gone_by_end[key as usize];
        while by_end.get(*first as usize).is_some_and(|&(_, row)| self.state[row as usize].committed) {
            *first += 1;
        }
        let last_seen = self.seen[self.versions.slot(row, key)?].1;
        let left = by_end[*first as usize..].iter().take_while(|(end, _)| *end < last_seen);
        left.map(|&(_, other)| other).find(|&other| other != row && !self.state[other as usize].committed)
    }

    /// Lets a transaction begin or commit, and records what is needed to undo that.
    fn advance(&mut self, row: u32, goal: Goal, (due, now): (u32, u32)) {
        if !self.state[row as usize].begun {
            self.started[row as usize] = self.steps.len() as u32;
        }
        self.steps.push(Step {
            row,
            goal,
            due,
            now,
            before: (self.replaced.len() as u32, self.alternatives.len() as u32),
        });

        // Only real time can rule out a guess, see `guesses.rs`.
        let waits =
            if self.time == Time::Real { &self.stack[self.stack.len().saturating_sub(MAX_TURNS)..] } else { &[] };
        self.alternatives.extend(waits.iter().filter_map(|wait| match wait.reason {
            Reason::Overwrites(turn) if turn.then != INITIAL => Some(turn),
            _ => None,
        }));

        let is_commit = goal == Goal::Commit || self.kind == Kind::Serial;
        self.state[row as usize].begun = true;
        self.state[row as usize].committed |= is_commit;
        for &key in self.versions.writes_of(row) {
            self.replaced.push((key, self.current[key as usize], self.in_flight[key as usize]));
            if is_commit {
                self.current[key as usize] = row;
            }
            self.in_flight[key as usize] = if is_commit { NONE } else { row };
        }
    }
}

/// Finds pairs (A, B) of transactions such that a third one read from both, and read a key that both wrote from A. So B
/// came before A.
fn forced(versions: &Versions) -> Vec<(u32, u32)> {
    let mut forced = Vec::new();
    for row in 0..versions.rows {
        let reads = versions.reads_of(row);
        if !(2..=MAX_COMPARED_READS).contains(&reads.len()) {
            continue;
        }

        for seen in reads.iter().filter_map(|read| certain_writer(versions, read)) {
            for read in reads {
                let Some(source) = certain_writer(versions, read) else { continue };
                if source != seen && versions.slot(seen, read.key).is_some() {
                    forced.push((source, seen));
                }
            }
        }
    }

    forced.sort_unstable();
    forced.dedup();
    forced
}

/// [`forced`] skips transactions with more reads, because it compares each read with all others.
const MAX_COMPARED_READS: usize = 64;

/// Returns the transaction whose write a read returned. `None` for the initial version and for an ambiguous source.
fn certain_writer(versions: &Versions, read: &Read) -> Option<u32> {
    versions.source(read).filter(|source| *source != INITIAL)
}

/// Returns the index of a version. Initial versions come after all others.
fn number(versions: &Versions, writer: u32, key: u32) -> usize {
    let written = if writer == INITIAL { None } else { versions.slot(writer, key) };
    written.unwrap_or(versions.slots() + key as usize)
}

/// Returns for each transaction the last one before it in its process that certainly ended.
fn sessions(history: &History, took_effect: &[bool]) -> Vec<u32> {
    let mut before = vec![NONE; history.len()];
    let mut last: FxHashMap<u32, u32> = FxHashMap::default();
    for operation in history.operations().filter(|operation| took_effect[operation.id().row()]) {
        let row = operation.id().0;
        before[row as usize] = last.get(&operation.process()).copied().unwrap_or(NONE);
        if operation.outcome() == Outcome::Ok {
            last.insert(operation.process(), row);
        }
    }
    before
}
