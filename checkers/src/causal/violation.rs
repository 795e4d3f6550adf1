//! A **violation**: the name of its pattern and the steps that prove it.

use rustc_hash::{FxHashMap, FxHashSet};

use super::limits::Limits;
use super::order::{EdgeKind, Relation};
use super::sessions::{NONE, Node, Sessions};

/// The reason why one node comes before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum StepReason {
    /// One process did both in this order.
    Process,
    /// The second node read what the first wrote to the key.
    Reads { key: u32 },
    /// Both nodes wrote the key, and `reader` read the second write with the first in its past.
    Conflict { key: u32, reader: Node },
    /// The first node read the value of the key that the second overwrote.
    Overwrites { key: u32 },
    /// The first node read `older` ([`NONE`]: the initial value), which was written before the write of the second
    /// node.
    Older { key: u32, older: Node },
}

/// `from` comes before `to`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Step {
    pub from: Node,
    pub to: Node,
    pub why: StepReason,
}

/// A pattern found in a history.
#[derive(Clone, Debug)]
pub(super) struct Violation {
    pub name: &'static str,
    /// Each step starts where the previous one ends, and the last one ends where the first starts.
    pub cycle: Vec<Step>,
    /// The steps that justify the inferred ones.
    pub support: Vec<Step>,
    /// Further operations that the proof needs.
    pub beside: Vec<Node>,
}

impl Violation {
    /// Builds a violation from a cycle and its support. If the support is too expensive to compute, the proof includes
    /// all operations.
    pub(crate) fn resting_on(
        name: &'static str,
        cycle: Vec<Step>,
        support: Option<Vec<Step>>,
        sessions: &Sessions,
    ) -> Violation {
        let beside = if support.is_some() { Vec::new() } else { (0..sessions.len() as Node).collect() };
        Violation { name, cycle, support: support.unwrap_or_default(), beside }
    }

    /// Returns all nodes of the proof, sorted.
    pub(crate) fn nodes(&self) -> Vec<Node> {
        let steps = self.cycle.iter().chain(&self.support);
        let beside = |step: &Step| match step.why {
            StepReason::Conflict { reader, .. } => reader,
            StepReason::Older { older, .. } if older != NONE => older,
            _ => step.from,
        };
        let mut nodes: Vec<Node> = steps.flat_map(|step| [step.from, step.to, beside(step)]).collect();
        nodes.extend_from_slice(&self.beside);
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }
}

/// `from` must come before `to`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Inference {
    pub from: Node,
    pub to: Node,
    pub why: StepReason,
}

/// Index from each inferred edge to its first inference.
#[derive(Default)]
pub(super) struct Inferences<'a> {
    all: &'a [Inference],
    first: FxHashMap<(Node, Node), usize>,
}

impl<'a> Inferences<'a> {
    pub(crate) fn new(all: &'a [Inference]) -> Inferences<'a> {
        let mut first = FxHashMap::default();
        for (at, inference) in all.iter().enumerate() {
            first.entry((inference.from, inference.to)).or_insert(at);
        }
        Inferences { all, first }
    }

    /// Collects the steps that justify the inferred steps of a cycle, transitively. `known` returns the number of
    /// inferences known when the given one was made, and `path` finds a path from one node to another over those.
    /// Returns `None` if this would take too long.
    pub(crate) fn support(
        &self,
        cycle: &[Step],
        limits: &Limits,
        known: impl Fn(usize) -> usize,
        path: impl Fn(&[Inference], Node, Node) -> Vec<Step>,
    ) -> Option<Vec<Step>> {
        let mut support: Vec<Step> = Vec::new();
        let mut open = cycle.to_vec();
        let mut seen = FxHashSet::default();
        while let Some(step) = open.pop() {
            let (from, to) = match step.why {
                StepReason::Conflict { reader, .. } => (step.from, reader),
                StepReason::Older { older, .. } if older != NONE => (older, step.to),
                _ => continue,
            };
            if !seen.insert((step.from, step.to)) {
                continue;
            }
            if seen.len() > MAX_EXPLAINED || limits.is_late() {
                return None;
            }
            let at = self.first[&(step.from, step.to)];
            let steps = path(&self.all[..known(at)], from, to);
            support.extend(&steps);
            open.extend(steps);
        }
        Some(support)
    }
}

/// Maximum number of inferences to explain, each of which needs a path search.
const MAX_EXPLAINED: usize = 2_000;

/// Returns the steps of a path over process order and reads-from.
pub(super) fn causal_path(sessions: &Sessions, from: Node, to: Node) -> Option<Vec<Step>> {
    if from == to {
        return Some(Vec::new());
    }
    Some(steps(sessions, &Relation::causal(sessions).path(from, to)?, &Inferences::default()))
}

/// Turns a path into steps. An inferred edge takes the reason of its first inference.
pub(super) fn steps(sessions: &Sessions, path: &[(Node, Node, EdgeKind)], inferences: &Inferences<'_>) -> Vec<Step> {
    let why = |from: Node, to: Node, reason| match reason {
        EdgeKind::Process => StepReason::Process,
        EdgeKind::Reads => {
            let read = sessions.reads(to).iter().find(|read| read.source == from);
            StepReason::Reads { key: read.expect("a path keeps to the reads").key }
        }
        EdgeKind::Inferred => inferences.all[inferences.first[&(from, to)]].why,
    };
    path.iter().map(|&(from, to, reason)| Step { from, to, why: why(from, to, reason) }).collect()
}

/// Returns a short cycle: the shortest one through any of the first nodes of `cycle`.
pub(super) fn shortened(relation: &Relation<'_>, cycle: &[Node], limits: &Limits) -> Vec<(Node, Node, EdgeKind)> {
    let mut shortest: Option<Vec<(Node, Node, EdgeKind)>> = None;
    for &node in cycle.iter().take(64) {
        if shortest.is_some() && limits.is_late() {
            break;
        }
        let path = relation.path(node, node);
        shortest = [shortest, path].into_iter().flatten().min_by_key(Vec::len);
    }
    shortest.expect("a node of a cycle comes before itself")
}

/// Builds the violation of a read that returned the initial value with a write of the key in its past.
pub(super) fn initial_read(
    sessions: &Sessions,
    name: &'static str,
    relation: &Relation<'_>,
    inferences: &Inferences<'_>,
    (writer, reader, key): (Node, Node, u32),
) -> Violation {
    let path = relation.path(writer, reader).expect("the writer is in the past of the read");
    let mut cycle = steps(sessions, &path, inferences);
    cycle.push(Step { from: reader, to: writer, why: StepReason::Overwrites { key } });
    Violation { name, cycle, support: Vec::new(), beside: Vec::new() }
}
