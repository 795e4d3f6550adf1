//! Breadth-first search for the shortest closed walk that follows a rule.
//!
//! *Method:* the search starts from each node with an edge that the rule can begin with. Its states are pairs of a node
//! and the parts of the rule that are fulfilled. It goes no deeper than the shortest known cycle.
//!
//! *Cost:* bounded by [`Allowance::visits`]. In a huge component, the reported cycle may not be the shortest; if none
//! was found by then, that is reported.
//!
//! A closed walk that visits a transaction twice is not a cycle, and is skipped. No violation is lost: if the walk is
//! split where it meets itself, one of the parts is a closed walk that rules out as much. For the prefix shape, for
//! example, the part with a wr edge at the split follows the rule; [`shapes`](super::shapes) describes the others.

use std::collections::VecDeque;

use super::NONE;
use super::allowance::{Allowance, SHORTER};
use super::dependencies::{Dependency, Graph, Kind};

/// A rule for closed walks.
#[derive(Clone, Copy)]
pub(super) struct Rule {
    pub name: &'static str,
    /// The kind of the first edge.
    pub begins: Kind,
    pub shape: Shape,
    /// A kind that must occur as well.
    pub required: Option<Kind>,
}

/// The edges that may follow the first one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// No rw.
    Plain,
    /// Several rw, no two of them adjacent in the cycle.
    Nonadjacent,
    /// A second rw directly after the first, then any edges.
    Adjacent,
    /// An rw, then any edges, but each rw directly after a wr. The walk begins with the first wr.
    Prefix,
    /// ww edges on the key of the first edge, then edges that are neither ww nor rw.
    Causal,
    /// Only ww edges on the key of the first edge.
    Cursor,
    /// Any edges, through at most one read-only transaction.
    Update,
}

impl Shape {
    /// True if two rw may be adjacent in the cycle.
    pub(crate) fn may_have_adjacent(self) -> bool {
        matches!(self, Shape::Adjacent | Shape::Update)
    }

    /// True if the key of the first edge matters.
    fn has_key(self) -> bool {
        matches!(self, Shape::Causal | Shape::Cursor)
    }
}

impl Rule {
    /// The length of the shortest cycle that may follow the rule.
    fn least(self) -> u32 {
        match self.shape {
            Shape::Nonadjacent => 4,
            Shape::Adjacent if self.required.is_some() => 3,
            _ => 2,
        }
    }
}

/// The parts of a rule that a walk has fulfilled, as bits.
type State = u8;
/// The second part has been reached: the second rw, or the edges after the ww of the first key. For the update shape:
/// the walk has visited a read-only transaction.
const SECOND: State = 1;
/// The last edge is an rw (nonadjacent) or a wr (prefix).
const LAST: State = 2;
const HAS_REQUIRED: State = 4;
const STATES: usize = 8;

/// True for transactions that write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Writing {
    Nothing,
    Something,
}

/// Returns the shortest closed walk, or `None`. Only some of the nodes are transactions.
pub(super) fn shortest(
    graph: &Graph,
    rule: Rule,
    transaction: impl Fn(u32) -> Option<Writing>,
    allowance: &mut Allowance,
) -> Option<Vec<Dependency>> {
    let places = graph.nodes() * STATES;
    let task = format!("the search for {}", rule.name);
    if !allowance.may_begin(&task, 16 * places, crate::levels::weakest_ruled_out(rule.name)) {
        return None;
    }

    let reached = vec![(0, 0); places];
    let by = vec![(NONE, NONE); places];
    let only_reads = match rule.shape {
        Shape::Update => (0..graph.nodes() as u32).map(|node| transaction(node) == Some(Writing::Nothing)).collect(),
        _ => Vec::new(),
    };
    let mut search = Search { graph, rule, key: NONE, only_reads, reached, by, round: 0, visits: 0, best: None };
    for start in (0..graph.nodes() as u32).filter(|&start| transaction(start).is_some()) {
        if !search.from(start, allowance) {
            break;
        }
    }

    if search.best.is_none() && search.is_exhausted(allowance) {
        allowance.skip_anomaly(rule.name, search.visits);
    }
    search.best
}

struct Search<'a> {
    graph: &'a Graph,
    rule: Rule,
    /// The key of the first edge, if it matters.
    key: u32,
    /// By node, for the update shape only.
    only_reads: Vec<bool>,
    /// For each node and state: the round in which it was reached and the distance from the start, and in `by` the last
    /// edge and the place before it.
    reached: Vec<(u32, u32)>,
    by: Vec<(u32, u32)>,
    round: u32,
    visits: u64,
    best: Option<Vec<Dependency>>,
}

impl Search<'_> {
    /// Looks for a cycle through `start` that is shorter than the best one. Returns false if the search is over.
    fn from(&mut self, start: u32, allowance: &Allowance) -> bool {
        let graph = self.graph;
        let begins = graph.edges(start).filter(|&edge| graph.kind(edge) == self.rule.begins);
        if !self.rule.shape.has_key() {
            return self.round(start, &begins.collect::<Vec<_>>(), allowance);
        }
        let mut begins: Vec<u32> = begins.collect();
        begins.sort_by_key(|&edge| graph.key(edge));
        begins.chunk_by(|one, two| graph.key(*one) == graph.key(*two)).all(|begins| {
            self.key = graph.key(begins[0]);
            self.round(start, begins, allowance)
        })
    }

    /// Searches from `start` along the edges `begins`. Returns false if the whole search is over.
    fn round(&mut self, start: u32, begins: &[u32], allowance: &Allowance) -> bool {
        let graph = self.graph;
        let mut shortest = self.best.as_ref().map_or(u32::MAX, |best| best.len() as u32);
        if shortest <= self.rule.least() {
            return false;
        }

        self.round += 1;
        let mut queue = self.begin(start, begins);
        while let Some((place, distance)) = queue.pop_front() {
            // Skip a place that was reached by a shorter walk since, or that cannot beat the best cycle.
            if self.reached[place as usize] != (self.round, distance) || distance >= shortest {
                continue;
            }
            let node = place / STATES as u32;
            let state = (place % STATES as u32) as State;
            if node == start {
                if self.accepts(state)
                    && let Some(steps) = self.walk(start, place)
                {
                    shortest = steps.len() as u32;
                    self.best = Some(steps);
                }
                continue;
            }

            for edge in graph.edges(node) {
                self.visits += 1;
                if self.visits.is_multiple_of(1 << 16) && allowance.is_late() {
                    self.visits = u64::MAX;
                    return false;
                }

                let kind = graph.kind(edge);
                let Some(next) = self.step(state, edge, start) else { continue };
                let to = graph.to(edge) as usize * STATES + next as usize;
                let length = distance + u32::from(kind != Kind::Onward);
                if self.reached[to].0 == self.round && self.reached[to].1 <= length {
                    continue;
                }
                self.reached[to] = (self.round, length);
                self.by[to] = (edge, place);
                // Steps between instants have no length, because a path through instants counts as one edge.
                if kind == Kind::Onward {
                    queue.push_front((to as u32, length));
                } else {
                    queue.push_back((to as u32, length));
                }
            }
            if self.is_exhausted(allowance) {
                return false;
            }
        }
        true
    }

    /// Returns the places after the first edge, each with its distance from the start.
    fn begin(&mut self, start: u32, begins: &[u32]) -> VecDeque<(u32, u32)> {
        let graph = self.graph;
        let mut queue = VecDeque::new();
        for &edge in begins {
            let mut state = if self.rule.required == Some(self.rule.begins) { HAS_REQUIRED } else { 0 };
            if matches!(self.rule.shape, Shape::Nonadjacent | Shape::Prefix) {
                state |= LAST;
            }
            if self.rule.shape == Shape::Update {
                if self.only_reads[start as usize] && self.only_reads[graph.to(edge) as usize] {
                    continue;
                }
                state |=
                    SECOND * State::from(self.only_reads[start as usize] || self.only_reads[graph.to(edge) as usize]);
            }
            let place = graph.to(edge) as usize * STATES + state as usize;
            if self.reached[place].0 != self.round {
                self.reached[place] = (self.round, 1);
                self.by[place] = (edge, NONE);
                queue.push_back((place as u32, 1));
            }
        }
        queue
    }

    fn is_exhausted(&self, allowance: &Allowance) -> bool {
        self.visits > if self.best.is_some() { SHORTER.min(allowance.visits) } else { allowance.visits }
    }

    /// Returns the state after an edge, or `None` if the rule forbids that edge.
    fn step(&self, state: State, edge: u32, start: u32) -> Option<State> {
        let kind = self.graph.kind(edge);
        let key = self.graph.key(edge);
        let to = self.graph.to(edge);

        if self.rule.shape == Shape::Update {
            let is_read_only = to != start && self.only_reads[to as usize];
            // `SECOND` records the one read-only transaction that the walk may visit.
            return if is_read_only { (state & SECOND == 0).then_some(state | SECOND) } else { Some(state) };
        }
        if kind == Kind::Onward {
            return Some(state);
        }

        let state = if self.rule.required == Some(kind) { state | HAS_REQUIRED } else { state };
        let is_second = state & SECOND != 0;
        match (self.rule.shape, kind) {
            (Shape::Plain, Kind::ReadWrite) => None,
            (Shape::Plain, _) => Some(state),
            (Shape::Nonadjacent, Kind::ReadWrite) if state & LAST != 0 => None,
            (Shape::Nonadjacent, Kind::ReadWrite) => Some(state | LAST | SECOND),
            (Shape::Nonadjacent, _) => Some(state & !LAST),
            (Shape::Adjacent, Kind::ReadWrite) => Some(state | SECOND),
            (Shape::Adjacent, _) => is_second.then_some(state),
            (Shape::Prefix, Kind::ReadWrite) => (state & LAST != 0).then_some(state & !LAST | SECOND),
            (Shape::Prefix, Kind::WriteRead) => is_second.then_some(state | LAST),
            (Shape::Prefix, _) => is_second.then_some(state & !LAST),
            (Shape::Causal, Kind::WriteWrite) => (!is_second && key == self.key).then_some(state),
            (Shape::Causal, Kind::ReadWrite) => None,
            (Shape::Causal, _) => Some(state | SECOND),
            (Shape::Cursor, Kind::WriteWrite) => (key == self.key).then_some(state),
            (Shape::Cursor, _) => None,
            (Shape::Update, _) => unreachable!("the update shape depends on nodes, not on edges"),
        }
    }

    fn accepts(&self, state: State) -> bool {
        let has_required = self.rule.required.is_none() || state & HAS_REQUIRED != 0;
        let is_second = state & SECOND != 0;
        has_required
            && match self.rule.shape {
                Shape::Plain | Shape::Cursor | Shape::Update => true,
                Shape::Nonadjacent => is_second && state & LAST == 0,
                Shape::Adjacent | Shape::Prefix | Shape::Causal => is_second,
            }
    }

    /// Returns the walk that ends at a place, reduced to transactions, or `None` if it visits a node twice.
    fn walk(&self, start: u32, end: u32) -> Option<Vec<Dependency>> {
        let mut edges = Vec::new();
        let mut place = end;
        while place != NONE {
            let (edge, from) = self.by[place as usize];
            let node = if from == NONE { start } else { from / STATES as u32 };
            edges.push((node, edge));
            place = from;
        }
        edges.reverse();

        // A path through instants becomes one step between two transactions.
        let mut steps: Vec<Dependency> = Vec::new();
        for (from, edge) in edges {
            let to = self.graph.to(edge);
            let kind = self.graph.kind(edge);
            match steps.last_mut() {
                Some(last) if kind == Kind::Onward => last.to = to,
                _ => steps.push(Dependency { from, to, kind, key: self.graph.key(edge) }),
            }
        }

        let mut nodes: Vec<u32> = steps.iter().map(|step| step.from).collect();
        nodes.sort_unstable();
        nodes.windows(2).all(|pair| pair[0] != pair[1]).then_some(steps)
    }
}
