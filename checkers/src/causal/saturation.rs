//! **Saturation**: infers the constraints that every total order of the operations must satisfy, without making a
//! choice.
//!
//! ```text
//!   w' before r      ⇒  w' before w        w and w' write the same key, and r reads w
//!   w  before w'     ⇒  r  before w'
//! ```
//!
//! *Method:* start with process order and reads-from, and apply the two rules until nothing new follows (the saturation
//! of Gibbons & Korach 1997, on vector clocks). Each sweep visits the operations in an order that respects all known
//! edges. For each session, only the newest writer in the past of an operation matters, and only the last reader of
//! each version. Nodes without new information since the last sweep are skipped, and implied edges are not added. A
//! cycle proves that no order exists.
//!
//! *Cost:* O(n · k · r) for n operations of k sessions and r sweeps, usually a few; memory for one clock per operation.

use super::clocks::join;
use super::conflicts::newest;
use super::limits::{Exhausted, Limits};
use super::order::{Edges, Relation};
use super::sessions::{NONE, Node, Sessions};
use super::stopped::Stopped;
use super::violation::{self, Inference, Inferences, StepReason, Violation};
use crate::history::EventPosition;

const PHASE: &str = "inferring constraints on the order";

/// The constraints on every total order.
pub(super) struct Saturated {
    pub edges: Edges,
    /// For each node, a clock of its predecessors, including the node itself.
    pasts: Vec<Node>,
    width: usize,
    pub readers: Readers,
    /// A heuristic for the time by which each node must take effect: the earliest completion of the node and all its
    /// successors.
    pub due: Vec<EventPosition>,
}

impl Saturated {
    /// No inferences.
    #[cfg(test)]
    pub(crate) fn nothing(sessions: &Sessions) -> Saturated {
        Saturated {
            edges: Edges::into_nodes(sessions.len(), &[]),
            pasts: Vec::new(),
            width: sessions.count(),
            readers: Readers::new(sessions),
            due: sessions.ended.clone(),
        }
    }

    pub(crate) fn past(&self, node: Node) -> &[Node] {
        &self.pasts[node as usize * self.width..][..self.width]
    }
}

/// The last reader of each version in each session, for every write and for the initial value of each key.
pub(super) struct Readers {
    starts: Vec<u32>,
    nodes: Vec<Node>,
    write_slots: usize,
}

impl Readers {
    fn new(sessions: &Sessions) -> Readers {
        let write_slots = sessions.write_slots();
        let mut pairs: Vec<(u32, Node)> = Vec::new();
        for node in 0..sessions.len() as Node {
            pairs.extend(sessions.reads(node).iter().map(|read| (slot(sessions, read.key, read.source), node)));
        }
        // Within a version and session, the last reader comes first.
        pairs.sort_unstable_by_key(|&(slot, node)| (slot, !node));
        pairs.dedup_by(|(slot, node), (kept_slot, kept)| {
            slot == kept_slot && sessions.session(*node) == sessions.session(*kept)
        });
        let mut starts = vec![0_u32; write_slots + sessions.keys() + 1];
        pairs.iter().for_each(|&(slot, _)| starts[slot as usize + 1] += 1);
        for at in 1..starts.len() {
            starts[at] += starts[at - 1];
        }
        Readers { starts, nodes: pairs.into_iter().map(|(_, node)| node).collect(), write_slots }
    }

    /// Returns the last readers of the version that `source` wrote ([`NONE`]: the initial value).
    pub(crate) fn of_version(&self, sessions: &Sessions, key: u32, source: Node) -> &[Node] {
        let slot = slot(sessions, key, source) as usize;
        debug_assert!(slot < self.write_slots + sessions.keys());
        &self.nodes[self.starts[slot] as usize..self.starts[slot + 1] as usize]
    }
}

/// Numbers the versions: first the writes, then the initial values.
fn slot(sessions: &Sessions, key: u32, source: Node) -> u32 {
    match source {
        NONE => (sessions.write_slots() + key as usize) as u32,
        source => sessions.write_slot(source, key) as u32,
    }
}

/// Infers all constraints, or returns the cycle that they lead to.
pub(super) fn saturate(sessions: &Sessions, limits: &Limits) -> Result<Result<Saturated, Violation>, Exhausted> {
    let mut saturation = Saturation::new(sessions, limits)?;
    let mut order: Vec<Node> = Vec::with_capacity(sessions.len());
    loop {
        let known = saturation.inferences.len();
        let edges = inferred_edges(sessions, &saturation.inferences);
        let relation = Relation::causal(sessions).with(&edges);
        match saturation.sweep(&relation, &mut order, limits) {
            Ok(()) => {}
            Err(Stopped::Exhausted(over)) => return Err(over),
            Err(Stopped::Cycle(cycle)) => {
                let path = violation::shortened(&relation, &cycle, limits);
                return Ok(Err(saturation.found(&path, limits)));
            }
        }

        let is_fixpoint = saturation.inferences.len() == known;
        if is_fixpoint {
            let due = due_times(&relation, &order);
            let Saturation { pasts, width, readers, .. } = saturation;
            return Ok(Ok(Saturated { edges, pasts, width, readers, due }));
        }
    }
}

fn inferred_edges(sessions: &Sessions, inferences: &[Inference]) -> Edges {
    let pairs: Vec<(Node, Node)> = inferences.iter().map(|inference| (inference.from, inference.to)).collect();
    Edges::into_nodes(sessions.len(), &pairs)
}

/// Computes [`Saturated::due`]. `order` is topological, so one pass from its end is enough.
fn due_times(relation: &Relation<'_>, order: &[Node]) -> Vec<EventPosition> {
    let mut due = relation.sessions.ended.clone();
    for &node in order.iter().rev() {
        for (before, _) in relation.edges_into(node) {
            due[before as usize] = due[before as usize].min(due[node as usize]);
        }
    }
    due
}

struct Saturation<'a> {
    sessions: &'a Sessions,
    width: usize,
    readers: Readers,
    /// Each inference rests on earlier ones only.
    inferences: Vec<Inference>,
    pasts: Vec<Node>,
    /// True if something was inferred about the past of a node since the last visit.
    grown: Vec<bool>,
    scratch: Vec<Node>,
}

impl<'a> Saturation<'a> {
    fn new(sessions: &'a Sessions, limits: &Limits) -> Result<Saturation<'a>, Exhausted> {
        let mut saturation = Saturation {
            sessions,
            width: sessions.count(),
            readers: Readers::new(sessions),
            inferences: Vec::new(),
            pasts: Vec::new(),
            grown: vec![true; sessions.len()],
            scratch: Vec::new(),
        };

        // The clocks may exceed the budget, so they are allocated after the check.
        limits.start_phase(PHASE, sessions.len()).check_bytes(saturation.bytes())?;
        saturation.pasts.resize(sessions.len() * saturation.width, 0);
        Ok(saturation)
    }

    /// The memory that the clocks and the inferences need.
    fn bytes(&self) -> u64 {
        let clocks = self.sessions.len() * self.width * size_of::<Node>();
        (clocks + self.inferences.len() * size_of::<Inference>()) as u64
    }

    /// Visits all nodes in a topological order, and leaves that order in `order`.
    fn sweep(&mut self, relation: &Relation<'_>, order: &mut Vec<Node>, limits: &Limits) -> Result<(), Stopped> {
        let sessions = self.sessions;
        let mut progress = limits.start_phase(PHASE, sessions.len());
        order.clear();
        relation.walk(sessions.by_invocation.iter().copied(), |node| {
            progress.step()?;
            self.visit(node, relation);
            order.push(node);
            progress.check_bytes(self.bytes())
        })
    }

    fn visit(&mut self, node: Node, relation: &Relation<'_>) {
        let sessions = self.sessions;
        let width = self.width;

        // The past known from earlier sweeps is still valid; in the first sweep it is empty.
        let mut past = std::mem::take(&mut self.scratch);
        past.clear();
        past.extend_from_slice(self.past(node));
        join(&mut past, &sessions.starts[..width]);
        for (before, _) in relation.edges_into(node) {
            join(&mut past, self.past(before));
        }
        let own_session = sessions.session(node);
        past[own_session] = past[own_session].max(node + 1);

        // Without new information, the rules infer nothing new.
        if past == self.past(node) && !self.grown[node as usize] {
            self.scratch = past;
            return;
        }
        self.grown[node as usize] = false;

        for &key in sessions.writes(node) {
            self.after_what_read_older(node, key, &mut past);
        }
        self.pasts[node as usize * width..][..width].copy_from_slice(&past);

        // The first rule: a write in the past of a read comes before the write that was read.
        for read in sessions.reads(node).iter().filter(|read| read.source != NONE) {
            for (session, writers) in sessions.writers(read.key) {
                let end = if session == own_session { node } else { past[session] };
                let Some(writer) = newest(writers, self.past(read.source)[session], end) else { continue };
                self.infer(writer, read.source, StepReason::Conflict { key: read.key, reader: node });
            }
        }
        self.scratch = past;
    }

    /// Applies the second rule: a reader of an older version comes before the write that replaced it.
    fn after_what_read_older(&mut self, node: Node, key: u32, past: &mut [Node]) {
        let sessions = self.sessions;
        let home = sessions.session(node);
        let mut is_first = false;
        for (session, writers) in sessions.writers(key) {
            is_first |= session == home && writers[0] == node;
            let end = if session == home { node } else { past[session] };
            if let Some(older) = newest(writers, 0, end) {
                self.before(older, node, key, past);
            }
        }
        if is_first {
            self.before(NONE, node, key, past);
        }
    }

    fn before(&mut self, older: Node, node: Node, key: u32, past: &mut [Node]) {
        let sessions = self.sessions;
        let count = self.readers.of_version(sessions, key, older).len();
        for nth in 0..count {
            let reader = self.readers.of_version(sessions, key, older)[nth];
            if reader != node && reader >= past[sessions.session(reader)] {
                join(past, self.past(reader));
                let at = sessions.session(reader);
                past[at] = past[at].max(reader + 1);
                self.grown[node as usize] = true;
                let why = StepReason::Older { key, older };
                self.inferences.push(Inference { from: reader, to: node, why });
            }
        }
    }

    fn infer(&mut self, from: Node, to: Node, why: StepReason) {
        self.inferences.push(Inference { from, to, why });
        self.grown[to as usize] = true;
        let (from, to, width) = (from as usize * self.width, to as usize * self.width, self.width);
        for at in 0..width {
            self.pasts[to + at] = self.pasts[to + at].max(self.pasts[from + at]);
        }
    }

    fn past(&self, node: Node) -> &[Node] {
        &self.pasts[node as usize * self.width..][..self.width]
    }

    /// Builds the violation for a cycle, with the steps that justify its inferences.
    fn found(&self, path: &[(Node, Node, super::order::EdgeKind)], limits: &Limits) -> Violation {
        let known = Inferences::new(&self.inferences);
        let cycle = violation::steps(self.sessions, path, &known);
        let support = known.support(
            &cycle,
            limits,
            |at| at,
            |before, from, to| {
                let edges = inferred_edges(self.sessions, before);
                let path =
                    Relation::causal(self.sessions).with(&edges).path(from, to).expect("an inferred edge has a path");
                violation::steps(self.sessions, &path, &known)
            },
        );
        Violation::resting_on("no-sequential-order", cycle, support, self.sessions)
    }
}
