//! The **operations that happened**, as [`Sessions`], once the source of each read is known.
//!
//! ```text
//!   cas x [0 2] (info) ◄── x → 2        its effect was read, so it happened and saw 0, so the write of 0 happened, …
//! ```
//!
//! An operation of unknown outcome may take effect at any later time, so the next operations of its process do not have
//! to follow it. If its process continues, the operation becomes a session of its own, forked from the process at the
//! point of its invocation.
//!
//! *Cost:* linear.

use std::ops::Range;

use rustc_hash::FxHashMap;

use super::accesses::{Accesses, Kind};
use super::sessions::{NONE, Node, NodeSpec, Read, Sessions};
use crate::History;
use crate::history::{Operation, OperationId, Outcome};

#[derive(Default)]
pub(super) struct Reads {
    /// Start of each row in `all`, followed by the total.
    pub starts: Vec<u32>,
    /// The key and the row that wrote the value, or [`NONE`].
    pub all: Vec<Read>,
    /// The reads with several possible sources, in the order of `all`.
    pub choices: Vec<Choice>,
    /// The possible writers that choices refer to, each list in order of time.
    pub lists: Vec<Vec<u32>>,
}

/// A read with several possible sources.
#[derive(Clone, Copy, Debug)]
pub(super) struct Choice {
    /// Index of the read among all reads, and the row that it belongs to.
    pub read: u32,
    pub row: u32,
    /// Index of the list of writers of this value.
    pub list: u32,
    /// Index of the first writer in the list that is later than the read in real time.
    pub nearest: u32,
    /// True if the read may have returned the initial value as well.
    pub or_initial: bool,
}

impl Choice {
    /// Returns the possible sources, likeliest first: earlier writers from newest to oldest, the initial value, then
    /// later writers.
    pub(crate) fn candidates<'a>(&self, lists: &'a [Vec<u32>]) -> impl Iterator<Item = u32> + use<'a> {
        let (before, after) = lists[self.list as usize].split_at(self.nearest as usize);
        let (row, initial) = (self.row, self.or_initial.then_some(NONE));
        let all = before.iter().rev().copied().chain(initial).chain(after.iter().copied());
        all.filter(move |&writer| writer != row)
    }
}

/// The source of each read, and the operations that happened as a result.
pub(super) struct ReadsFrom {
    /// The operations that happened if every read has its likeliest source.
    pub execution: Execution,
    reads: Reads,
    /// Needed to rebuild the sessions for other choices; `None` if there are no choices.
    accesses: Option<Accesses>,
}

/// A part of a history. For the same choices, a violation in it is also one of the whole history.
#[derive(Clone, Copy)]
pub(super) enum Part<'a> {
    Whole,
    /// These rows, sorted. A read that may have seen another row is ignored, so the part is a history of its own.
    Only(&'a [u32]),
    /// These rows and their neighbours. A read is ignored if its chosen source is another row.
    Near(&'a [u32]),
}

/// The number of rows on each side that are neighbours of a row.
pub(super) const NEIGHBOURS: usize = 32;

impl Part<'_> {
    /// For each row, true if it is in the part. `None` for all rows.
    fn members(self, length: usize) -> Option<Vec<bool>> {
        let (rows, reach) = match self {
            Part::Whole => return None,
            Part::Only(rows) => (rows, 0),
            Part::Near(rows) => (rows, NEIGHBOURS),
        };
        let mut members = vec![false; length];
        for row in rows.iter().map(|row| *row as usize) {
            members[row.saturating_sub(reach)..length.min(row + reach + 1)].fill(true);
        }
        Some(members)
    }
}

/// The operations that happened, and the evidence for those of unknown outcome.
pub(super) struct Execution {
    pub sessions: Sessions,
    /// For each operation of unknown outcome that happened, by row: a read that saw it, and the row of that read.
    pub evidence: FxHashMap<u32, (u32, u32)>,
}

impl Execution {
    /// Adds the rows whose reads show that the given ones happened.
    pub(crate) fn add_evidence(&self, rows: &mut Vec<u32>) {
        let mut at = 0;
        while let Some(row) = rows.get(at) {
            if let Some(&(_, reader)) = self.evidence.get(row)
                && !rows.contains(&reader)
            {
                rows.push(reader);
            }
            at += 1;
        }
    }
}

impl ReadsFrom {
    pub(crate) fn new(history: &History, accesses: Accesses, mut reads: Reads) -> ReadsFrom {
        if reads.choices.is_empty() {
            let execution = sessions(history, &accesses, &mut reads, None);
            return ReadsFrom { execution, reads: Reads::default(), accesses: None };
        }
        let mut copy = Reads { starts: reads.starts.clone(), all: reads.all.clone(), ..Reads::default() };
        let execution = sessions(history, &accesses, &mut copy, None);
        ReadsFrom { execution, reads, accesses: Some(accesses) }
    }

    /// The reads with several possible sources.
    pub(crate) fn choices(&self) -> &[Choice] {
        &self.reads.choices
    }

    /// The accesses of all rows, if some read has several possible sources.
    pub(crate) fn ambiguous_accesses(&self) -> Option<&Accesses> {
        self.accesses.as_ref()
    }

    pub(crate) fn candidates(&self, choice: usize) -> impl Iterator<Item = u32> {
        self.reads.choices[choice].candidates(&self.reads.lists)
    }

    /// Returns the index of the choice that belongs to a read, if it has several possible sources.
    pub(crate) fn choice_of(&self, read: u32) -> Option<usize> {
        self.reads.choices.binary_search_by_key(&read, |choice| choice.read).ok()
    }

    /// Returns the indices of the reads of a row.
    pub(crate) fn reads_of(&self, row: u32) -> Range<u32> {
        self.reads.starts[row as usize]..self.reads.starts[row as usize + 1]
    }

    /// Rebuilds the sessions of a part of the history for the given choices.
    pub(crate) fn with(&self, history: &History, chosen: &[u32], part: Part<'_>) -> Execution {
        let accesses = self.accesses.as_ref().expect("there are choices");
        let members = part.members(history.len());
        let is_inside = |row: u32| row == NONE || members.as_ref().is_none_or(|members| members[row as usize]);

        let mut reads = Reads { starts: vec![0], ..Reads::default() };
        // For each read that is kept: its index among all reads.
        let mut places: Vec<u32> = Vec::new();
        let mut choices = self.reads.choices.iter().zip(chosen).peekable();
        for row in 0..history.len() as u32 {
            for place in self.reads_of(row) {
                let read = self.reads.all[place as usize];
                let choice = choices.next_if(|(choice, _)| choice.read == place);
                let source = choice.map_or(read.source, |(_, &writer)| writer);
                if !is_inside(row) || !is_inside(source) {
                    continue;
                }

                // Such a part is a history of its own, so it ignores a read that may have seen another row.
                if let Part::Only(_) = part
                    && let Some((choice, _)) = choice
                    && !choice.candidates(&self.reads.lists).all(is_inside)
                {
                    continue;
                }

                reads.all.push(Read { source, ..read });
                places.push(place);
            }
            reads.starts.push(reads.all.len() as u32);
        }

        let mut execution = sessions(history, accesses, &mut reads, members.as_deref());
        for (read, _) in execution.evidence.values_mut() {
            *read = places[*read as usize];
        }
        execution
    }
}

/// Assigns a node to each row that happened, session by session, and turns the sources of the reads from rows into
/// nodes.
fn sessions(history: &History, accesses: &Accesses, reads: &mut Reads, only: Option<&[bool]>) -> Execution {
    let Effects { took_effect, evidence } = Effects::new(history, reads, only);
    let (rows, forks) = rows_by_session(history, &took_effect);

    let mut node_of = vec![NONE; history.len()];
    let mut session_starts: Vec<Node> = vec![0];
    let mut next_node = 0;
    for session in &rows {
        for &row in session {
            node_of[row as usize] = next_node;
            next_node += 1;
        }
        session_starts.push(next_node);
    }

    let node = |row: u32| if row == NONE { NONE } else { node_of[row as usize] };
    reads.all.iter_mut().for_each(|read| read.source = node(read.source));
    let forks = forks.into_iter().map(node).collect();

    let (written, write_starts) = written_keys(history, accesses);
    let specs = rows.iter().flatten().map(|&row| NodeSpec {
        operation: OperationId(row),
        begun: history.operation(OperationId(row)).invoked(),
        ended: history.operation(OperationId(row)).completed(),
        reads: &reads.all[of_row(&reads.starts, row)],
        writes: &written[of_row(&write_starts, row)],
    });
    let sessions = Sessions::build(specs, session_starts, forks, (0..accesses.keys.len() as u32).collect());
    Execution { sessions, evidence }
}

fn of_row(starts: &[u32], row: u32) -> Range<usize> {
    starts[row as usize] as usize..starts[row as usize + 1] as usize
}

/// The rows that took effect.
struct Effects {
    took_effect: Vec<bool>,
    /// See [`Execution::evidence`].
    evidence: FxHashMap<u32, (u32, u32)>,
}

impl Effects {
    fn new(history: &History, reads: &Reads, only: Option<&[bool]>) -> Effects {
        let is_certain = |operation: Operation<'_>| {
            operation.outcome() == Outcome::Ok && only.is_none_or(|only| only[operation.id().row()])
        };
        let took_effect = history.operations().map(is_certain).collect();
        let mut effects = Effects { took_effect, evidence: FxHashMap::default() };

        // An operation took effect if something read its write, and then so did the operations that it read from.
        let mut open: Vec<u32> = Vec::new();
        for operation in history.operations() {
            if operation.outcome() == Outcome::Ok && effects.took_effect[operation.id().row()] {
                open.push(operation.id().0);
            }
            while let Some(reader) = open.pop() {
                effects.add_sources(reader, reads, &mut open);
            }
        }
        effects
    }

    /// Marks the rows from which `reader` read, and adds the new ones to `open`.
    fn add_sources(&mut self, reader: u32, reads: &Reads, open: &mut Vec<u32>) {
        for place in of_row(&reads.starts, reader) {
            let source = reads.all[place].source;
            if source != NONE && !self.took_effect[source as usize] {
                self.took_effect[source as usize] = true;
                self.evidence.insert(source, (place as u32, reader));
                open.push(source);
            }
        }
    }
}

/// Returns the rows of each session, and the row after which it was forked from another session.
fn rows_by_session(history: &History, took_effect: &[bool]) -> (Vec<Vec<u32>>, Vec<u32>) {
    let mut last_row_of: FxHashMap<u32, u32> = FxHashMap::default();
    for operation in history.operations().filter(|operation| took_effect[operation.id().row()]) {
        last_row_of.insert(operation.process(), operation.id().0);
    }

    let mut rows: Vec<Vec<u32>> = Vec::new();
    let mut forks: Vec<u32> = Vec::new();
    let mut session_of: FxHashMap<u32, usize> = FxHashMap::default();
    for operation in history.operations().filter(|operation| took_effect[operation.id().row()]) {
        let row = operation.id().0;
        let process_continues = last_row_of.get(&operation.process()).is_some_and(|&last| last > row);
        // An operation of unknown outcome may take effect after the next ones of its process, so it forks off.
        if operation.outcome() == Outcome::Info && process_continues {
            let before = session_of.get(&operation.process()).and_then(|&session| rows[session].last());
            forks.push(before.copied().unwrap_or(NONE));
            rows.push(vec![row]);
            continue;
        }

        let session = *session_of.entry(operation.process()).or_insert_with(|| {
            rows.push(Vec::new());
            forks.push(NONE);
            rows.len() - 1
        });
        rows[session].push(row);
    }
    (rows, forks)
}

/// Returns the keys that each row writes, sorted, and the start of each row, followed by the total.
fn written_keys(history: &History, accesses: &Accesses) -> (Vec<u32>, Vec<u32>) {
    let mut written: Vec<u32> = Vec::new();
    let mut starts = vec![0_u32];
    for row in 0..history.len() as u32 {
        let from = written.len();
        written.extend(accesses.row(row).iter().filter(|access| access.kind == Kind::Write).map(|a| a.key));
        written[from..].sort_unstable();
        starts.push(written.len() as u32);
    }
    (written, starts)
}
