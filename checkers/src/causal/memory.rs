//! **Causal memory** (CM) and **PRAM**: for each process there is one order of all writes that explains all its reads.
//! Under causal memory that order respects causality, under PRAM only the order in which each process issued its
//! writes.
//!
//! ```text
//!   p0  ─[ x := 1 ]──[ y := 1 ]─────────────
//!   p1  ─[ x := 2 ]──[ y := 2 ]──[ y → 1 ]──[ x → 2 ]─     neither: p1 reads y = 1, so for p1 y := 1 and
//!                                                          x := 1 follow its own writes, and x must be 1
//! ```
//!
//! *When to use it:* causal consistency allows a process to revise the order of concurrent writes, and causal
//! convergence requires all processes to agree on it. Here the order is fixed for each process, but processes may
//! disagree.
//!
//! *Method:* the happened-before order of each process (Bouajjani et al., POPL 2017) is the least order that contains
//! the base order and, whenever w' comes before this process's read of w, the edge from w' to w. It is broken by a
//! cycle (CyclicHB) or by a read of the initial value after a write (WriteHBInitRead). Sweeps of vector clocks add the
//! edges that the previous sweep implied, until there are no new ones.
//!
//! *Cost:* O(k · n · (k + r)) for n operations of k sessions and r sweeps, usually a few; memory for one clock per
//! operation.

use crate::parallel;

use super::clocks::join;
use super::conflicts::newest;
use super::limits::{Exhausted, Limits};
use super::order::{EdgeKind, Edges, Relation};
use super::sessions::{NONE, Node, Sessions};
use super::stopped::Stopped;
use super::violation::{self, Inference, Inferences, Step, StepReason, Violation};

/// The order that the view of a process must respect.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Base {
    /// Process order and the reads of all processes.
    Causal,
    /// Process order and the reads in the view of the process. A `cas` of unknown outcome has a view of its own, which
    /// includes what its process had done before.
    Pram,
}

/// Finds the first process without a valid order. Checks processes in parallel as far as the memory budget allows.
pub(super) fn check(sessions: &Sessions, limits: &Limits, base: Base) -> Result<Option<Violation>, Exhausted> {
    let judged: Vec<usize> = (0..sessions.count())
        .filter(|&session| sessions.nodes(session).any(|node| !sessions.reads(node).is_empty()))
        .collect();
    let clocks = (sessions.len() * sessions.count() * size_of::<Node>()) as u64;
    let fit = limits.bytes.checked_div(clocks).unwrap_or(1).max(1);
    let threads = if sessions.len() < WORTH_THREADS { 1 } else { limits.threads.min(judged.len()).min(fit as usize) };
    let check = |session: &usize| View { sessions, session: *session, base }.check(limits);
    let is_last = |outcome: &Result<Option<Violation>, Exhausted>| !matches!(outcome, Ok(None));
    parallel::map_until(threads, &judged, check, is_last).pop().unwrap_or(Ok(None))
}

/// Below this number of operations, starting threads costs more than it saves.
const WORTH_THREADS: usize = 2_000;

struct View<'a> {
    sessions: &'a Sessions,
    session: usize,
    base: Base,
}

/// The past of each node that a process sees, as vector clocks.
struct Pasts {
    /// The number of sessions.
    width: usize,
    /// The row of each node.
    slot: Vec<u32>,
    rows: Vec<Node>,
}

impl Pasts {
    fn of(&self, node: Node) -> &[Node] {
        &self.rows[self.slot[node as usize] as usize * self.width..][..self.width]
    }

    /// Replaces the clocks by those of another relation, up to the node `last`.
    fn compute(&mut self, relation: &Relation<'_>, last: Node, limits: &Limits) -> Result<(), Stopped> {
        let Pasts { width, slot, rows } = self;
        let (width, sessions) = (*width, relation.sessions);
        slot.fill(NONE);
        rows.clear();
        let mut progress = limits.start_phase("ordering the operations that a client sees", sessions.len());
        relation.walk([last], |node| {
            progress.step()?;
            let start = rows.len();
            progress.check_bytes(((start + width) * size_of::<Node>()) as u64)?;
            rows.extend_from_slice(&sessions.starts[..width]);
            let (done, clock) = rows.split_at_mut(start);
            for (before, _) in relation.edges_into(node) {
                // If `before` is already in the past of this node, so is its own past.
                if clock[sessions.session(before)] <= before {
                    let row = slot[before as usize] as usize * width;
                    join(clock, &done[row..row + width]);
                }
            }
            clock[sessions.session(node)] = node + 1;
            slot[node as usize] = (start / width) as u32;
            Ok(())
        })
    }
}

impl View<'_> {
    fn relation(&self) -> Relation<'_> {
        let causal = Relation::causal(self.sessions);
        match self.base {
            Base::Causal => causal,
            Base::Pram => Relation { reader: Some(self.session), ..causal },
        }
    }

    fn check(&self, limits: &Limits) -> Result<Option<Violation>, Exhausted> {
        let sessions = self.sessions;
        let last = sessions.starts[self.session + 1] - 1;
        let mut inferences: Vec<Inference> = Vec::new();
        // Start of each sweep's inferences, which follow from those of earlier sweeps.
        let mut sweeps = vec![0];
        let mut pasts = Pasts { width: sessions.count(), slot: vec![NONE; sessions.len()], rows: Vec::new() };

        loop {
            let pairs: Vec<(Node, Node)> = inferences.iter().map(|inference| (inference.from, inference.to)).collect();
            let edges = Edges::into_nodes(sessions.len(), &pairs);
            let relation = self.relation().with(&edges);
            match pasts.compute(&relation, last, limits) {
                Ok(()) => {}
                Err(Stopped::Exhausted(over)) => return Err(over),
                Err(Stopped::Cycle(cycle)) => {
                    let path = violation::shortened(&relation, &cycle, limits);
                    return Ok(Some(self.found("CyclicHB", &path, &inferences, &sweeps, None, limits)));
                }
            }

            let sweep_start = inferences.len();
            if let Some(missed) = self.infer(&pasts, &mut inferences, limits)? {
                let path = relation.path(missed.to, missed.from).expect("it is in the past of the read");
                return Ok(Some(self.found("WriteHBInitRead", &path, &inferences, &sweeps, Some(missed), limits)));
            }
            if inferences.len() == sweep_start {
                return Ok(None);
            }

            // Several reads may imply the same edge; the first one is kept.
            let mut seen = rustc_hash::FxHashSet::default();
            let mut fresh = inferences.split_off(sweep_start);
            fresh.retain(|inference| seen.insert((inference.from, inference.to)));
            inferences.extend(fresh);
            sweeps.push(sweep_start);
        }
    }

    /// Adds the edges that follow from the reads of the process. Returns the step from a read of an initial value to an
    /// earlier write, if there is one.
    fn infer(
        &self,
        pasts: &Pasts,
        inferences: &mut Vec<Inference>,
        limits: &Limits,
    ) -> Result<Option<Step>, Exhausted> {
        let sessions = self.sessions;
        let mut progress =
            limits.start_phase("ordering writes by the reads of a client", sessions.nodes(self.session).len());
        for reader in sessions.view(self.session) {
            progress.step()?;
            for read in sessions.reads(reader) {
                let before = if read.source == NONE { &sessions.starts[..pasts.width] } else { pasts.of(read.source) };
                for (session, writers) in sessions.writers(read.key) {
                    let end = if session == sessions.session(reader) { reader } else { pasts.of(reader)[session] };
                    let Some(writer) = newest(writers, before[session], end) else { continue };
                    if read.source == NONE {
                        let why = StepReason::Overwrites { key: read.key };
                        return Ok(Some(Step { from: reader, to: writer, why }));
                    }
                    let why = StepReason::Conflict { key: read.key, reader };
                    inferences.push(Inference { from: writer, to: read.source, why });
                }
            }
        }
        Ok(None)
    }

    /// Builds the violation for a cycle, with the steps that justify its inferences.
    fn found(
        &self,
        name: &'static str,
        path: &[(Node, Node, EdgeKind)],
        inferences: &[Inference],
        sweeps: &[usize],
        closing: Option<Step>,
        limits: &Limits,
    ) -> Violation {
        let sessions = self.sessions;
        let known = Inferences::new(inferences);
        let mut cycle = violation::steps(sessions, path, &known);
        cycle.extend(closing);
        let sweep = |at: usize| sweeps.iter().rev().find(|&&begin| begin <= at).copied().unwrap_or(0);
        let support = known.support(&cycle, limits, sweep, |before, from, to| {
            let pairs: Vec<(Node, Node)> = before.iter().map(|known| (known.from, known.to)).collect();
            let edges = Edges::into_nodes(sessions.len(), &pairs);
            let path = self.relation().with(&edges).path(from, to).expect("an inferred edge has a path");
            violation::steps(sessions, &path, &known)
        });
        Violation::resting_on(name, cycle, support, sessions)
    }
}
