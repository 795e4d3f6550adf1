//! The four **session guarantees** (Terry et al. 1994), checked separately.
//!
//! ```text
//!   read your writes     p  ─[ x := 1 ]──[ x := 2 ]──[ x → 1 ]─    p's own second write is missing
//!   monotonic reads      p  ─[ x → 2 ]──[ x → 1 ]──[ x → 2 ]─      no order of the two writes explains this
//!   monotonic writes     p  ─[ y → 1 ]──[ x → 1 ]─                 x := 2 is missing (written after x := 1, before y := 1)
//!   writes follow reads  p  ─[ y → 1 ]──[ x → 1 ]─                 the writer of y had read x = 2, which is missing
//! ```
//!
//! *Definition* of the first three, by views of processes (as in Brzeziński, Sobaniec & Wawrzyniak 2004, and Steinke &
//! Nutt 2004): for each process p there is **one order of all writes** that contains the order in which each process
//! issued its own writes, puts each write that p read before the writes that p issued after that read, and explains the
//! reads of p. Each guarantee defines the writes that a read *must know*. The order explains a read if none of them
//! comes after the write that the read returned:
//!
//! - read your writes: the writes that p issued before it;
//! - monotonic reads: the writes that p had seen before it. To read one write of a transaction is to see all of them:
//!   Terry et al. call a transaction one *Write*, and a session never reads a state without a Write that it has seen;
//! - monotonic writes: the writes that some process issued before one that p has read by then.
//!
//! *Within a transaction,* the order of the reads matters. In Terry et al., a server that has the second write of a
//! session also has the first. So a transaction may miss the first write and then read the second: its earlier read may
//! have reached a server with neither. Viotti & Vukolić (2016) allow this too, as they constrain only the order of the
//! writes. The same applies to writes follow reads. Only isolation levels require all reads to share a snapshot.
//!
//! PRAM also places the reads of p in this order, and each order that satisfies PRAM satisfies all three guarantees.
//! Causal convergence has one such order for all processes. Causal consistency allows a process to change the order of
//! concurrent writes between two reads: so it implies read your writes, but not monotonic reads or monotonic writes.
//! Writes follow reads is checked on causal order, which is the order that it induces (`writes_follow_reads.rs`).
//!
//! *Method:* each read adds an edge from the writes that it must know to the write that it returned. An edge is needed
//! only from the newest write of each process, and from the last write that was read. These imply the others. The
//! orders of all processes are first checked together; only if their union has a cycle is each process checked
//! separately. *Cost:* O(n · k).

use rustc_hash::{FxHashMap, FxHashSet};

use super::conflicts::newest;
use super::limits::{Exhausted, Limits, Progress};
use super::order::{EdgeKind, Edges, Relation};
use super::sessions::{NONE, Node, Read, Sessions};
use super::stopped::Stopped;
use super::violation::{self, Inference, Inferences, Step, StepReason, Violation};
use super::writes_follow_reads;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Guarantee {
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
}

impl Guarantee {
    fn name(self) -> &'static str {
        match self {
            Guarantee::ReadYourWrites => "read-your-writes",
            Guarantee::MonotonicReads => "monotonic-reads",
            Guarantee::MonotonicWrites => "monotonic-writes",
            Guarantee::WritesFollowReads => "writes-follow-reads",
        }
    }
}

/// Finds the first process for which no order satisfies the guarantee.
pub(super) fn check(
    sessions: &Sessions,
    guarantee: Guarantee,
    limits: &Limits,
) -> Result<Option<Violation>, Exhausted> {
    if guarantee == Guarantee::WritesFollowReads {
        return writes_follow_reads::check(sessions, limits);
    }

    let mut progress = limits.start_phase("collecting the reads of each session", sessions.len());
    let mut view = View::new(sessions, guarantee);
    let mut all_pairs: Vec<(Node, Node)> = Vec::new();
    for session in 0..sessions.count() {
        if let Some(found) = view.collect_constraints(session, &mut progress)? {
            return Ok(Some(found));
        }
        all_pairs.extend(view.known.iter().map(|known| (known.writer, known.source)));
    }

    // If the orders of all processes have no cycle together, none has one alone.
    let edges = Edges::into_nodes(sessions.len(), &all_pairs);
    let mut progress = limits.start_phase("searching for a cycle in the orders of all sessions", sessions.len());
    let together = Relation::causal(sessions).with(&edges);
    match together.walk(sessions.by_invocation.iter().copied(), |_| progress.step()) {
        Ok(()) => return Ok(None),
        Err(Stopped::Exhausted(over)) => return Err(over),
        Err(Stopped::Cycle(_)) => {}
    }

    let mut progress = limits.start_phase("ordering the writes as each session saw them", sessions.len());
    for session in 0..sessions.count() {
        if view.collect_constraints(session, &mut progress)?.is_some() {
            continue;
        }
        let pairs: Vec<(Node, Node)> = view.known.iter().map(|known| (known.writer, known.source)).collect();
        let edges = Edges::into_nodes(sessions.len(), &pairs);
        let relation = Relation { reader: Some(session), ..Relation::causal(sessions) }.with(&edges);
        match relation.walk(sessions.by_invocation.iter().copied(), |_| progress.pause()) {
            Ok(()) => {}
            Err(Stopped::Exhausted(over)) => return Err(over),
            Err(Stopped::Cycle(cycle)) => {
                return Ok(Some(view.cyclic(&violation::shortened(&relation, &cycle, limits))));
            }
        }
    }
    Ok(None)
}

/// A read must know `writer`, so `writer` comes before the write that the read returned (`source`).
#[derive(Clone, Copy)]
struct Constraint {
    writer: Node,
    source: Node,
    reader: Node,
    key: u32,
    /// The nodes between the write and the read: a later write of the same process, and the node that read it.
    via: [Node; 2],
}

/// The reads of one process so far.
struct View<'a> {
    sessions: &'a Sessions,
    guarantee: Guarantee,
    known: Vec<Constraint>,
    /// For each key: the writes that the process has seen since it last read the key, and the reader of each.
    seen: FxHashMap<u32, Vec<(Node, Node)>>,
    /// The transactions whose writes are in `seen`.
    seen_whole: FxHashSet<Node>,
    /// For each session: the end of the writes that must be known, the write that was read, and its reader.
    below: Vec<Option<(Node, Node, Node)>>,
}

impl<'a> View<'a> {
    fn new(sessions: &'a Sessions, guarantee: Guarantee) -> View<'a> {
        let below = vec![None; sessions.count()];
        View {
            sessions,
            guarantee,
            known: Vec::new(),
            seen: FxHashMap::default(),
            seen_whole: FxHashSet::default(),
            below,
        }
    }

    /// Collects the writes that each read of a process must know. Returns a violation as soon as a read that must know
    /// a write returned the initial value.
    fn collect_constraints(
        &mut self,
        session: usize,
        progress: &mut Progress<'_>,
    ) -> Result<Option<Violation>, Exhausted> {
        self.known.clear();
        self.seen.clear();
        self.seen_whole.clear();
        self.below.fill(None);
        if self.sessions.nodes(session).all(|node| self.sessions.reads(node).is_empty()) {
            return Ok(None);
        }
        for node in self.sessions.view(session) {
            progress.pause()?;
            for &read in self.sessions.reads(node) {
                let found = match self.guarantee {
                    Guarantee::ReadYourWrites => self.read_your_writes(session, node, read),
                    Guarantee::MonotonicReads => self.monotonic_reads(node, read),
                    _ => self.monotonic_writes(node, read),
                };
                if found.is_some() {
                    return Ok(found);
                }
            }
            if self.guarantee == Guarantee::MonotonicReads {
                self.sessions.reads(node).iter().for_each(|read| self.see_others(node, *read));
            }
        }
        Ok(None)
    }

    /// Records that a read must know `writer`. Returns a violation if it returned the initial value.
    fn must_know(&mut self, writer: Node, via: [Node; 2], reader: Node, read: Read) -> Option<Violation> {
        let known = Constraint { writer, source: read.source, reader, key: read.key, via };
        if read.source == NONE {
            return Some(self.missed(known, Vec::new()));
        }
        if writer != read.source {
            self.known.push(known);
        }
        None
    }

    /// Read your writes: the newest write of the key by the same process.
    fn read_your_writes(&mut self, session: usize, node: Node, read: Read) -> Option<Violation> {
        let fork = self.sessions.forks[session];
        let own = newest(self.sessions.writers_in(read.key, self.sessions.session(node)), 0, node);
        let before = || {
            let is_own = fork != NONE && self.sessions.session(node) == session;
            let writers = is_own.then(|| self.sessions.writers_in(read.key, self.sessions.session(fork)))?;
            newest(writers, 0, fork + 1)
        };
        let writer = own.or_else(before)?;
        self.must_know(writer, [writer, writer], node, read)
    }

    /// Monotonic reads: the writes of the key that the process has seen. All of them come before the write that is read
    /// now, so only this one matters to the next read.
    fn monotonic_reads(&mut self, node: Node, read: Read) -> Option<Violation> {
        let mut seen = std::mem::take(self.seen.entry(read.key).or_default());
        for &(writer, reader) in &seen {
            let found = self.must_know(writer, [reader, reader], node, read);
            if found.is_some() {
                return found;
            }
        }
        seen.clear();
        seen.extend((read.source != NONE).then_some((read.source, node)));
        self.seen.insert(read.key, seen);
        None
    }

    /// Records that a process which read one key of a transaction has seen its writes of all other keys.
    fn see_others(&mut self, node: Node, read: Read) {
        // A write that a later read of its key has replaced since then is already known to come before it.
        if read.source == NONE || !self.seen_whole.insert(read.source) {
            return;
        }
        for &key in self.sessions.writes(read.source) {
            let seen = self.seen.entry(key).or_default();
            if seen.last().is_none_or(|(writer, _)| *writer != read.source) {
                seen.push((read.source, node));
            }
        }
    }

    /// Monotonic writes: the writes of the key that precede, in their own process, a write that was read.
    fn monotonic_writes(&mut self, node: Node, read: Read) -> Option<Violation> {
        self.reach_source(node, read);
        let sessions = self.sessions;
        for (session, writers) in sessions.writers(read.key) {
            let Some((below, top, reader)) = self.below[session] else { continue };
            if let Some(writer) = newest(writers, 0, below)
                && let Some(found) = self.must_know(writer, [top, reader], node, read)
            {
                return Some(found);
            }
        }
        None
    }

    fn reach_source(&mut self, node: Node, read: Read) {
        let sessions = self.sessions;
        if read.source != NONE {
            let session = sessions.session(read.source);
            self.reach(session, read.source, (read.source, node));
            if sessions.forks[session] != NONE {
                let fork = sessions.forks[session];
                self.reach(sessions.session(fork), fork + 1, (read.source, node));
            }
        }
    }

    fn reach(&mut self, session: usize, end: Node, (top, reader): (Node, Node)) {
        let known = &mut self.below[session];
        if known.is_none_or(|(below, ..)| below < end) {
            *known = Some((end, top, reader));
        }
    }

    /// Returns the steps from a write to the read that must know it.
    fn path_to_read(&self, known: Constraint) -> Vec<Step> {
        let read_by = |from: Node, to: Node| {
            let read = self.sessions.reads(to).iter().find(|read| read.source == from);
            Step { from, to, why: StepReason::Reads { key: read.map_or(known.key, |read| read.key) } }
        };
        let process = |from: Node, to: Node| Step { from, to, why: StepReason::Process };

        let Constraint { writer, reader, via: [first, second], .. } = known;
        let mut path = Vec::new();
        match self.guarantee {
            Guarantee::ReadYourWrites => path.push(process(writer, reader)),
            Guarantee::MonotonicReads => path.push(read_by(writer, first)),
            _ => path.extend([process(writer, first), read_by(first, second)]),
        }

        // A transaction may read a key twice.
        if path.last().is_some_and(|last| last.to != reader) {
            path.push(process(second, reader));
        }
        path
    }

    /// Builds the violation of a read that misses a write which it must know.
    fn missed(&self, known: Constraint, support: Vec<Step>) -> Violation {
        let mut cycle = self.path_to_read(known);
        cycle.push(Step { from: known.reader, to: known.writer, why: StepReason::Overwrites { key: known.key } });
        let beside = Some(known.source).filter(|&source| source != NONE).into_iter().collect();
        Violation { name: self.guarantee.name(), cycle, support, beside }
    }

    /// Builds the violation of a process whose required order has a cycle.
    fn cyclic(&self, path: &[(Node, Node, EdgeKind)]) -> Violation {
        // Reversed, so that the first constraint of each edge remains.
        let constraint_by_edge: FxHashMap<(Node, Node), Constraint> =
            self.known.iter().rev().map(|known| ((known.writer, known.source), *known)).collect();
        let inferred: Vec<Constraint> = path
            .iter()
            .filter(|(.., reason)| *reason == EdgeKind::Inferred)
            .map(|(from, to, _)| constraint_by_edge[&(*from, *to)])
            .collect();

        let inferences: Vec<Inference> = inferred
            .iter()
            .map(|known| Inference {
                from: known.writer,
                to: known.source,
                why: StepReason::Conflict { key: known.key, reader: known.reader },
            })
            .collect();
        let mut cycle = violation::steps(self.sessions, path, &Inferences::new(&inferences));
        if let &[only] = &inferred[..] {
            // The remaining steps lead from the returned write to the write that the read must know.
            cycle.retain(|step| !matches!(step.why, StepReason::Conflict { .. }));
            return self.missed(only, cycle);
        }

        let support = inferred.iter().flat_map(|known| {
            let mut steps = self.path_to_read(*known);
            steps.push(Step { from: known.source, to: known.reader, why: StepReason::Reads { key: known.key } });
            steps
        });
        Violation { name: self.guarantee.name(), cycle, support: support.collect(), beside: Vec::new() }
    }
}
