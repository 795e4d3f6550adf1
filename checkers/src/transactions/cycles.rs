//! Finds the shortest cycle of each kind that Adya's levels forbid.
//!
//! ```text
//!   G0                 ww only                      G-single-item        one rw
//!   G1c                ww, and at least one wr      G-nonadjacent-item   several rw, never two in a row
//!   …-process          and a process edge           G2-item              two rw in a row somewhere
//!   …-realtime         and a realtime edge          (without predicates every rw is between items)
//! ```
//!
//! *Method:* a cycle lies inside a strongly connected component. So the components are computed first, once for each
//! set of edges that some kind of cycle may use. If there are none, these kinds cannot occur. For kinds that do not
//! allow two rw in a row, [`Part::without_adjacent`] removes the components that have only such cycles. `search.rs`
//! then looks for the shortest cycle in each component.
//!
//! *Cost:* linear if all cycles have two rw in a row.

use crate::History;
use crate::levels::Level;
use crate::sorting::SharedSort;

use super::NONE;
use super::allowance::Allowance;
use super::dependencies::{Dependency, Graph, Kind};
use super::micro::{self, MicroOperations};
use super::order;
use super::search::{Rule, Shape, Writing, shortest};

/// A cycle and its name.
pub(super) struct Cycle {
    pub name: &'static str,
    /// Each step starts where the previous one ends. The nodes are transactions only.
    pub steps: Vec<Dependency>,
}

pub(super) const fn rule(name: &'static str, begins: Kind, shape: Shape, required: Option<Kind>) -> Rule {
    Rule { name, begins, shape, required }
}

/// The allowed edges, and the rules that use them: first without an order of time, then with process order, then with
/// real time.
#[rustfmt::skip]
const RULES: [(&[Kind], &[Rule]); 9] = {
    use Kind::{Process as P, ReadWrite as Rw, RealTime as T, WriteRead as Wr, WriteWrite as Ww};
    use Shape::{Adjacent, Nonadjacent, Plain};
    [
        (&[Ww], &[rule("G0", Ww, Plain, None)]),
        (&[Ww, Wr], &[rule("G1c", Wr, Plain, None)]),
        (&[Ww, Wr, Rw], &[rule("G-single-item", Rw, Plain, None), rule("G-nonadjacent-item", Rw, Nonadjacent, None), rule("G2-item", Rw, Adjacent, None)]),
        (&[Ww, P], &[rule("G0-process", P, Plain, None)]),
        (&[Ww, Wr, P], &[rule("G1c-process", Wr, Plain, Some(P))]),
        (&[Ww, Wr, Rw, P], &[rule("G-single-item-process", Rw, Plain, Some(P)), rule("G-nonadjacent-item-process", Rw, Nonadjacent, Some(P)), rule("G2-item-process", Rw, Adjacent, Some(P))]),
        (&[Ww, T], &[rule("G0-realtime", T, Plain, None)]),
        (&[Ww, Wr, T], &[rule("G1c-realtime", Wr, Plain, Some(T))]),
        (&[Ww, Wr, Rw, T], &[rule("G-single-item-realtime", Rw, Plain, Some(T)), rule("G-nonadjacent-item-realtime", Rw, Nonadjacent, Some(T)), rule("G2-item-realtime", Rw, Adjacent, Some(T))]),
    ]
};

/// The subgraph of dependencies and time edges that contains all cycles.
pub(super) struct Cyclic {
    inside: Inside,
    /// One entry for each transaction. Transactions are the nodes with the lowest numbers.
    writing: Vec<Writing>,
}

/// Returns `None` if there is no cycle, or if the budget does not allow the search. `nodes` is the number of nodes that
/// the dependencies use.
pub(super) fn cyclic(
    history: &History,
    micro: &MicroOperations<'_>,
    dependencies: &[Dependency],
    took_effect: &[bool],
    nodes: u32,
    allowance: &mut Allowance,
) -> Option<Cyclic> {
    // An edge in a list and in a graph, and for each transaction one instant for its end and one for its session.
    let bytes = 9 * dependencies.len() + (2 * 3 * (16 + 9) + 5 * 12) * history.len();
    if !allowance.may_begin("the search for cycles", bytes, &[Level::ReadUncommitted]) {
        return None;
    }

    let (times, nodes) = order::real_time(history, took_effect, nodes);
    // Real-time order implies the order of each process.
    if history.has_real_time() && Graph::new(nodes as usize, &[dependencies, &times]).components().is_empty() {
        return None;
    }

    let (sessions, nodes) = order::process(history, took_effect, nodes);
    let graph = Graph::new(nodes as usize, &[dependencies, &times, &sessions]);
    let components = graph.components();
    if components.is_empty() {
        return None;
    }

    let writes = |row| micro.of(row).any(|at| micro.kind[at] == micro::Kind::Write);
    let writing = |row| if writes(row) { Writing::Something } else { Writing::Nothing };
    Some(Cyclic { inside: within(&graph, &components), writing: (0..micro.rows()).map(writing).collect() })
}

/// Returns the shortest cycle of each of Adya's kinds.
pub(super) fn find(cyclic: &Cyclic, allowance: &mut Allowance) -> Vec<Cycle> {
    RULES.iter().flat_map(|(allowed, rules)| cyclic.shortest(allowed, rules, allowance)).collect()
}

/// Like [`find`], for cycles of ww edges, with process or real-time edges.
pub(super) fn find_of_writes(cyclic: &Cyclic, allowance: &mut Allowance) -> Vec<Cycle> {
    let of_writes = RULES.iter().filter(|(allowed, _)| !allowed.contains(&Kind::WriteRead));
    of_writes.flat_map(|(allowed, rules)| cyclic.shortest(allowed, rules, allowance)).collect()
}

impl Cyclic {
    /// Returns the shortest cycle for each rule. All rules use the same kinds of edges.
    pub(crate) fn shortest(&self, allowed: &[Kind], rules: &[Rule], allowance: &mut Allowance) -> Vec<Cycle> {
        let Some(whole) = self.part(allowed) else { return Vec::new() };
        let mut separated = None;
        let mut cycles = Vec::new();
        for rule in rules {
            let part = match rule.shape.may_have_adjacent() || !allowed.contains(&Kind::ReadWrite) {
                true => Some(&whole),
                false => separated.get_or_insert_with(|| whole.without_adjacent()).as_ref(),
            };
            let is_possible = |part: &&Part| rule.required.is_none_or(|kind| part.edges.iter().any(|e| e.kind == kind));
            let Some(Part { graph, original, .. }) = part.filter(is_possible) else { continue };
            let transaction = |node: u32| self.writing.get(original[node as usize] as usize).copied();
            if let Some(walk) = shortest(graph, *rule, transaction, allowance) {
                cycles.push(Cycle { name: rule.name, steps: renamed(walk, original) });
            }
        }
        cycles
    }

    /// Returns the subgraph that contains all cycles of these kinds of edges, or `None` if there are no cycles.
    pub(crate) fn part(&self, allowed: &[Kind]) -> Option<Part> {
        let mask = allowed.iter().fold(Kind::Onward.bit(), |mask, kind| mask | kind.bit());
        let may = |edge: &&Dependency| edge.kind.bit() & mask != 0;
        let edges: Vec<Dependency> = self.inside.edges.iter().filter(may).copied().collect();
        Part::new(&edges, &self.inside.nodes)
    }

    pub(crate) fn transactions(&self) -> u32 {
        self.writing.len() as u32
    }
}

/// The components of a graph, the smallest first.
pub(super) struct Part {
    pub graph: Graph,
    edges: Vec<Dependency>,
    /// The original number of each node.
    pub original: Vec<u32>,
}

impl Part {
    fn new(edges: &[Dependency], original: &[u32]) -> Option<Part> {
        let graph = Graph::new(original.len(), &[edges]);
        let mut parts = graph.components();
        if parts.is_empty() {
            return None;
        }
        parts.shared_sort_by_key(Vec::len);
        let Inside { nodes, edges } = within(&graph, &parts);
        let graph = Graph::new(nodes.len(), &[&edges]);
        Some(Part { graph, edges, original: nodes.iter().map(|&node| original[node as usize]).collect() })
    }

    /// Returns the part that contains all cycles without two adjacent rw, or `None` if there are no such cycles.
    ///
    /// *Method:* each node has two copies, and a walk enters the odd one with an rw. No rw leaves that copy, so the
    /// cycles of the copies are exactly the closed walks without two adjacent rw. In a busy store that satisfies
    /// snapshot isolation, write skew connects nearly all transactions, but the copies have no cycle. A search from
    /// each transaction would take quadratic time to find that out.
    pub(crate) fn without_adjacent(&self) -> Option<Part> {
        let copies = |edge: &Dependency| {
            let from = 2 * edge.from;
            let to = 2 * edge.to;
            let ends = match edge.kind {
                Kind::ReadWrite => [(from, to + 1); 2],
                Kind::Onward => [(from, to), (from + 1, to + 1)],
                _ => [(from, to), (from + 1, to)],
            };
            ends.map(|(from, to)| Dependency { from, to, ..*edge })
        };

        let nodes = 2 * self.original.len();
        let copied_edges: Vec<Dependency> = self.edges.iter().flat_map(copies).collect();
        let mut component = vec![NONE; nodes];
        for (at, members) in (0..).zip(Graph::new(nodes, &[&copied_edges]).components()) {
            members.into_iter().for_each(|node| component[node as usize] = at);
        }

        let is_inside = |edge: Dependency| {
            let [from, to] = [edge.from, edge.to].map(|node| component[node as usize]);
            from != NONE && from == to
        };
        let edges = self.edges.iter().filter(|edge| copies(edge).into_iter().any(is_inside)).copied();
        Part::new(&edges.collect::<Vec<_>>(), &self.original)
    }
}

/// Maps the nodes of a walk back to their original numbers.
pub(super) fn renamed(walk: Vec<Dependency>, original: &[u32]) -> Vec<Dependency> {
    let name = |node: u32| original[node as usize];
    walk.into_iter().map(|step| Dependency { from: name(step.from), to: name(step.to), ..step }).collect()
}

/// Returns the shortest cycle with a [`Kind::Seen`] edge, among edges between transactions.
pub(super) fn seen(
    name: &'static str,
    rows: usize,
    dependencies: &[Dependency],
    seen: &[Dependency],
    allowance: &mut Allowance,
) -> Option<Cycle> {
    let graph = Graph::new(rows, &[dependencies, seen]);
    let parts = graph.components();
    if parts.is_empty() {
        return None;
    }
    let part = within(&graph, &parts);
    let graph = Graph::new(part.nodes.len(), &[&part.edges]);
    let walk = shortest(&graph, rule(name, Kind::Seen, Shape::Plain, None), |_| Some(Writing::Something), allowance)?;
    Some(Cycle { name, steps: renamed(walk, &part.nodes) })
}

/// A subgraph of some components, with its nodes renumbered.
struct Inside {
    /// The original number of each node.
    nodes: Vec<u32>,
    edges: Vec<Dependency>,
}

/// Returns the subgraph of some components, without the edges between them.
fn within(graph: &Graph, components: &[Vec<u32>]) -> Inside {
    // For each node: its component and its new number.
    let mut place = vec![(NONE, NONE); graph.nodes()];
    let mut nodes = Vec::new();
    for (component, members) in components.iter().enumerate() {
        for &node in members {
            place[node as usize] = (component as u32, nodes.len() as u32);
            nodes.push(node);
        }
    }

    let mut edges = Vec::new();
    for &node in &nodes {
        let (component, from) = place[node as usize];
        for edge in graph.edges(node) {
            let (other, to) = place[graph.to(edge) as usize];
            if other == component {
                edges.push(Dependency { from, to, kind: graph.kind(edge), key: graph.key(edge) });
            }
        }
    }
    Inside { nodes, edges }
}
