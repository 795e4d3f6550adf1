//! Finds a small set of transactions that proves that there is no order. [`sentences`] describes it.

mod sentences;

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, VecDeque};

use rustc_hash::FxHashMap;

use crate::sorting::SharedSort;
use crate::transactions::NONE;
use crate::transactions::dependencies::{Dependency, Graph, Kind};
use crate::transactions::explain;
use crate::verdict::Anomaly;

use super::saturation::{Ambiguous, Because, Contradiction, Excluded, Path, Reason, Saturation};
use super::shape::Layout;
use super::versions::INITIAL;
use sentences::Explanation;

/// The most forced orders whose reasons are followed.
const FOLLOWED: usize = 200;

/// A contradiction in a saturated problem.
pub(super) struct Proof<'p, 's> {
    saturation: &'p Saturation<'s>,
    /// The edges of the cycle, by index.
    cycle: Vec<u32>,
    contradiction: &'p Contradiction,
}

/// One transaction came before another.
#[derive(Clone, Copy, Debug)]
struct Step {
    from: u32,
    to: u32,
    reason: Reason,
    kind: Kind,
}

impl<'p, 's> Proof<'p, 's> {
    /// Prepares a proof. For a cycle, it uses the shortest one that a bounded search finds.
    pub(crate) fn new(saturation: &'p Saturation<'s>, contradiction: &'p Contradiction) -> Proof<'p, 's> {
        let mut cycle = match contradiction {
            Contradiction::Cycle => shortest_cycle(saturation),
            _ => Vec::new(),
        };
        // A step through instants or fans is only complete if the cycle starts with its transaction.
        let is_row = |edge: &u32| row(saturation, saturation.edges[*edge as usize].0).is_some();
        if let Some(begin) = cycle.iter().position(is_row) {
            cycle.rotate_left(begin);
        }
        Proof { saturation, cycle, contradiction }
    }

    /// Returns the transactions of the proof, including those whose reads forced orders. Sorted.
    pub(crate) fn rows(&self) -> Vec<u32> {
        let mut antecedents =
            Antecedents { proof: self, rows: BTreeSet::new(), followed: BTreeSet::new(), left: FOLLOWED };
        antecedents.edges(&self.cycle);
        match self.contradiction {
            Contradiction::Cycle => {}
            Contradiction::NoSource(read) => antecedents.ambiguous(read),
            Contradiction::Seen { read, source, by, path } => {
                antecedents.rows.insert(self.saturation.problem.versions.reads()[*read as usize].row);
                antecedents.rows.extend([*source, *by].iter().filter(|row| **row != INITIAL));
                antecedents.path(*path);
                let key = self.saturation.problem.versions.reads()[*read as usize].key;
                antecedents.order_between(key, *source, *by);
            }
        }
        antecedents.rows.into_iter().collect()
    }

    /// Turns a path of edges into steps between transactions.
    fn steps(&self, edges: &[u32]) -> Vec<Step> {
        let saturation = self.saturation;
        let problem = saturation.problem;
        let kind = |reason: Reason| match reason {
            Reason::Known(at) => problem.known[at as usize].kind,
            Reason::Forced { reader: NONE, .. } => Kind::WriteWrite,
            Reason::Forced { .. } | Reason::Overwritten { .. } => Kind::ReadWrite,
            Reason::Source(_) => Kind::WriteRead,
            Reason::Within => Kind::Onward,
        };

        // A step through fans or instants has several edges. `open` holds its transaction and first reason.
        let mut steps: Vec<Step> = Vec::new();
        let mut open: Option<(u32, Reason)> = None;
        for &edge in edges {
            let (from, to) = saturation.edges[edge as usize];
            let reason = saturation.reasons[edge as usize];
            if reason == Reason::Within {
                continue;
            }
            if let Some(from) = row(saturation, from) {
                open = Some((from, reason));
            }
            if let (Some((from, reason)), Some(to)) = (open, row(saturation, to)) {
                steps.push(Step { from, to, reason, kind: kind(reason) });
                open = None;
            }
        }
        steps
    }

    /// Names and describes the contradiction. `original` are the rows of the transactions in the whole history.
    pub(crate) fn explain(&self, explainer: &explain::Explainer<'_, '_>, original: &[u32]) -> Anomaly {
        let mut explanation = Explanation::new(self, explainer, original);
        match self.contradiction {
            Contradiction::Cycle => explanation.cycle(),
            Contradiction::NoSource(read) => explanation.no_source(read),
            Contradiction::Seen { read, source, by, path } => explanation.seen(*read, *source, *by, *path),
        }
    }

    /// Returns a shortest path that uses only the edges in `..path.by`.
    fn shortest_path(&self, path: Path) -> Vec<u32> {
        let edges = &self.saturation.edges[..path.by as usize];
        let mut outgoing: FxHashMap<u32, Vec<u32>> = FxHashMap::default();
        for (at, (from, _)) in (0..).zip(edges) {
            outgoing.entry(*from).or_default().push(at);
        }

        let mut reached_by: FxHashMap<u32, u32> = FxHashMap::from_iter([(path.from, NONE)]);
        let mut queue = VecDeque::from([path.from]);
        while let Some(node) = queue.pop_front() {
            if node == path.to {
                break;
            }
            for &edge in outgoing.get(&node).map_or(&[][..], Vec::as_slice) {
                let to = edges[edge as usize].1;
                if let Entry::Vacant(place) = reached_by.entry(to) {
                    place.insert(edge);
                    queue.push_back(to);
                }
            }
        }

        let mut node = path.to;
        let mut found = Vec::new();
        while let Some(&edge) = reached_by.get(&node).filter(|edge| **edge != NONE) {
            found.push(edge);
            node = edges[edge as usize].0;
        }
        found.reverse();
        found
    }
}

/// Returns the transaction of a node, if it belongs to one.
fn row(saturation: &Saturation<'_>, node: u32) -> Option<u32> {
    let problem = saturation.problem;
    match node {
        node if node >= problem.shape.nodes(problem.versions.rows) => None,
        node if problem.shape.layout != Layout::One => Some(node / 2),
        node => Some(node),
    }
}

/// Nodes from which the search for a short cycle starts.
const BEGINS: usize = 400;

fn shortest_cycle(saturation: &Saturation<'_>) -> Vec<u32> {
    // The graph regroups the edges, so each one carries its index as its key.
    let edges: Vec<Dependency> = (0..)
        .zip(&saturation.edges)
        .map(|(key, &(from, to))| Dependency { from, to, kind: Kind::Onward, key })
        .collect();
    let graph = Graph::new(saturation.nodes(), &[&edges]);

    let mut components = graph.components();
    components.shared_sort_by_key(Vec::len);
    let Some(smallest) = components.first() else {
        let self_loop = edges.iter().find(|edge| edge.from == edge.to);
        return self_loop.map(|edge| edge.key).into_iter().collect();
    };

    let unreached: FxHashMap<u32, u32> = smallest.iter().map(|&node| (node, NONE)).collect();
    let mut best: Vec<u32> = Vec::new();
    for &begin in smallest.iter().take(BEGINS) {
        let shorter_than = if best.is_empty() { usize::MAX } else { best.len() };
        let mut reached_by = unreached.clone();
        if finds_way_back(&graph, begin, shorter_than, &mut reached_by) {
            best = trace_cycle(&edges, begin, &reached_by);
        }
    }
    best
}

/// Searches breadth-first for a cycle through `begin`. It visits only the nodes in `reached_by`, and records there the
/// edge by which it reached each one.
fn finds_way_back(graph: &Graph, begin: u32, shorter_than: usize, reached_by: &mut FxHashMap<u32, u32>) -> bool {
    let mut queue = VecDeque::from([(begin, 0)]);
    while let Some((node, distance)) = queue.pop_front()
        && distance + 1 < shorter_than
    {
        for edge in graph.edges(node) {
            let to = graph.to(edge);
            let Some(by) = reached_by.get_mut(&to).filter(|by| **by == NONE) else { continue };
            *by = graph.key(edge);
            if to == begin {
                return true;
            }
            queue.push_back((to, distance + 1));
        }
    }
    false
}

/// Returns the edges of the cycle that [`finds_way_back`] found.
fn trace_cycle(edges: &[Dependency], begin: u32, reached_by: &FxHashMap<u32, u32>) -> Vec<u32> {
    let mut cycle = Vec::new();
    let mut node = begin;
    while cycle.is_empty() || node != begin {
        let edge = reached_by[&node];
        cycle.push(edge);
        node = edges[edge as usize].from;
    }
    cycle.reverse();
    cycle
}

/// Collects the transactions on which edges depend, directly or through forced orders.
struct Antecedents<'f, 'p, 's> {
    proof: &'f Proof<'p, 's>,
    rows: BTreeSet<u32>,
    followed: BTreeSet<u32>,
    left: usize,
}

impl Antecedents<'_, '_, '_> {
    fn edges(&mut self, edges: &[u32]) {
        for step in self.proof.steps(edges) {
            self.rows.extend([step.from, step.to]);
            self.reason(step.reason);
        }
    }

    fn reason(&mut self, reason: Reason) {
        match reason {
            Reason::Within | Reason::Known(_) => {}
            Reason::Forced { order, reader } => {
                self.rows.extend((reader != NONE).then_some(reader));
                self.order(order);
            }
            Reason::Source(read) | Reason::Overwritten { read, .. } => self.read(read),
        }
    }

    fn path(&mut self, path: Path) {
        if self.left == 0 {
            return;
        }
        self.left -= 1;
        let path = self.proof.shortest_path(path);
        self.edges(&path);
    }

    fn order(&mut self, id: u32) {
        if !self.followed.insert(id) {
            return;
        }
        let order = self.proof.saturation.orders[id as usize];
        self.rows.extend([order.first, order.second].iter().filter(|row| **row != INITIAL));
        match order.because {
            Because::Assumed => {}
            Because::Path(path) | Because::Behind { path } => self.path(path),
            Because::Read { reader, path } => {
                self.rows.insert(reader);
                self.path(path);
            }
            Because::Update { update, path } => {
                self.rows.insert(update);
                self.path(path);
            }
        }
    }

    /// Follows the reason why one writer came before another.
    fn order_between(&mut self, key: u32, first: u32, second: u32) {
        let saturation = self.proof.saturation;
        let is_it = |order: &super::saturation::Order| (order.key, order.first, order.second) == (key, first, second);
        if let Some(id) = saturation.orders.iter().position(is_it) {
            self.order(id as u32);
        } else if first != INITIAL {
            let shape = saturation.problem.shape;
            let by = saturation.edges.len() as u32;
            self.path(Path { from: shape.overwrites(first), to: shape.commit(second), by });
        }
    }

    /// A read that had several candidates at first.
    fn read(&mut self, read: u32) {
        let versions = self.proof.saturation.problem.versions;
        self.rows.insert(versions.reads()[read as usize].row);
        let candidates = versions.candidates(&versions.reads()[read as usize]);
        self.rows.extend(candidates.iter().filter(|row| **row != INITIAL));
    }

    fn ambiguous(&mut self, read: &Ambiguous) {
        self.read(read.read);
        for &(source, excluded) in &read.excluded {
            match excluded {
                Excluded::Later(path) => self.path(path),
                Excluded::Overwritten { by, path } => {
                    self.rows.insert(by);
                    self.path(path);
                    let key = self.proof.saturation.problem.versions.reads()[read.read as usize].key;
                    self.order_between(key, source, by);
                }
            }
        }
    }
}
