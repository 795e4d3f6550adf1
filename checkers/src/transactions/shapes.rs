//! Cycles whose shape is more specific than Adya's name for them. They decide the levels with atomic visibility.
//!
//! ```text
//!   shape (key of the rw: x)                    name                          violated level
//!   rw(x) ww(x)* wr+                            causality-violation           causal-cerone
//!   rw(x) ww(x)* (wr|process)+, a process       causality-violation-process   causal-convergence
//!   each rw directly after a wr; two, or one    long-fork, non-prefix-read    prefix
//!   rw(x) ww(x)+                                G-cursor                      cursor-stability, update-atomic
//!   rw(x) ww(x)* ww(y)+                         fractured-update              update-atomic
//!   any, with at most one read-only transaction G-update                      update-serializable
//! ```
//!
//! *Correctness:* in an abstract execution (Cerone, Bernardi & Gotsman, CONCUR 2015), `VIS` is the visibility relation
//! and `AR` ⊇ `VIS` the total order of arbitration. A read of x returns the last write of x in `VIS`. A larger `VIS`
//! only forbids more, so a level holds exactly when it holds for its smallest `VIS`:
//! - Read atomic: wr. It is decided in [`atomic`](super::atomic).
//! - Causal: wr+. A transaction violates it if it reads x although it sees, through any number of wr edges, a later
//!   write of x.
//! - Prefix: everything in `AR` before a visible transaction, so `AR` ⊇ wr;rw ∪ wr ∪ ww must be acyclic (the theorem of
//!   "Algebraic laws for weak consistency", CONCUR 2017, without sessions).
//! - Update atomic: wr and the ww edges of each key, one step deep, as no two writers of a key may be invisible to each
//!   other.
//! - Parallel snapshot isolation: any number of wr and ww edges, which is G-single.
//!
//! G-update is Adya's: the transactions that write are serializable, together with any single read-only one.
//!
//! `causality-violation` is what Bouajjani et al. (POPL 2017) call WriteCORead, or CyclicCF if the order of the two
//! writes is known for another reason than causality. Each shape is only looked for while its level is not ruled out.

use std::collections::VecDeque;

use crate::levels::{Level, weakest_ruled_out};

use super::NONE;
use super::allowance::{Allowance, Late};
use super::cycles::{Cycle, Cyclic, Part, renamed, rule};
use super::dependencies::{Dependency, Graph, Kind};
use super::search::{Rule, Shape};

#[rustfmt::skip]
const RULES: [(&[Kind], Rule); 5] = {
    use Kind::{Process as P, ReadWrite as Rw, WriteRead as Wr, WriteWrite as Ww};
    [
        (&[Ww, Wr, Rw], rule("causality-violation", Rw, Shape::Causal, None)),
        (&[Ww, Wr, Rw, P], rule("causality-violation-process", Rw, Shape::Causal, Some(P))),
        (&[Ww, Wr, Rw], rule("long-fork", Wr, Shape::Prefix, None)),
        (&[Ww, Rw], rule("G-cursor", Rw, Shape::Cursor, None)),
        (&[Ww, Wr, Rw], rule("G-update", Rw, Shape::Update, None)),
    ]
};

/// Returns the shortest cycle of each shape that rules out a further level.
pub(super) fn find(cyclic: &Cyclic, ruled_out: &[Level], allowance: &mut Allowance) -> Vec<Cycle> {
    let mut ruled_out = ruled_out.to_vec();
    let mut cycles = Vec::new();
    let rules_out_more =
        |name: &str, ruled_out: &[Level]| weakest_ruled_out(name).iter().any(|level| !ruled_out.contains(level));

    for (allowed, rule) in RULES {
        if !rules_out_more(rule.name, &ruled_out) {
            continue;
        }
        for mut cycle in cyclic.shortest(allowed, &[rule], allowance) {
            let rw_edges = cycle.steps.iter().filter(|step| step.kind == Kind::ReadWrite).count();
            if rule.shape == Shape::Prefix && rw_edges == 1 {
                cycle.name = "non-prefix-read";
            }
            let weakest = weakest_ruled_out(cycle.name);
            ruled_out.extend(Level::ALL.into_iter().filter(|level| weakest.iter().any(|weak| level.implies(*weak))));
            cycles.push(cycle);
        }
    }

    if rules_out_more(FRACTURED, &ruled_out) {
        cycles.extend(fractured_update(cyclic, allowance));
    }
    cycles
}

const FRACTURED: &str = "fractured-update";

/// A place in the search for a fractured update: an edge, and whether the walk has left the key of the first edge.
type Place = usize;

fn place_at(edge: u32, has_left: bool) -> Place {
    2 * edge as Place + usize::from(has_left)
}

/// Looks for a cycle `rw(x) ww(x)* ww(y)+`. The places of this search are edges, because the key of the last part
/// matters.
///
/// *Cost:* for each rw edge, every ww edge is visited at most twice; bounded.
fn fractured_update(cyclic: &Cyclic, allowance: &mut Allowance) -> Option<Cycle> {
    let Part { graph, original, .. } = cyclic.part(&[Kind::WriteWrite, Kind::ReadWrite])?.without_adjacent()?;
    let edges = graph.edges(0).start..graph.edges(graph.nodes() as u32 - 1).end;
    if !allowance.may_begin("the search for fractured updates", 24 * edges.len(), weakest_ruled_out(FRACTURED)) {
        return None;
    }

    let mut search = FractureSearch {
        graph: &graph,
        reached_in: vec![NONE; 2 * edges.len()],
        reached_from: vec![Place::MAX; 2 * edges.len()],
        round: 0,
        visits: 0,
    };
    for start in (0..graph.nodes() as u32).filter(|&node| original[node as usize] < cyclic.transactions()) {
        for first in graph.edges(start).filter(|&edge| graph.kind(edge) == Kind::ReadWrite) {
            match search.way_back(start, first, allowance) {
                Ok(Some(end)) => {
                    let steps = renamed(walk(&graph, start, end, &search.reached_from), &original);
                    return Some(Cycle { name: FRACTURED, steps });
                }
                Ok(None) if search.may_continue(allowance) => {}
                Ok(None) | Err(Late) => {
                    allowance.skip_anomaly(FRACTURED, search.visits);
                    return None;
                }
            }
        }
    }
    None
}

/// Breadth-first searches for a fractured update, one round for each rw edge.
struct FractureSearch<'a> {
    graph: &'a Graph,
    /// For each place: the last round that reached it. So nothing has to be cleared between rounds.
    reached_in: Vec<u32>,
    /// For each place: the one before it in that round, or `Place::MAX` for the first.
    reached_from: Vec<Place>,
    round: u32,
    visits: u64,
}

impl FractureSearch<'_> {
    /// Returns the last place of a cycle that leaves `start` by the rw edge `first`.
    fn way_back(&mut self, start: u32, first: u32, allowance: &Allowance) -> Result<Option<Place>, Late> {
        let graph = self.graph;
        let begin = place_at(first, false);
        self.round += 1;
        self.reach(begin, Place::MAX);

        let mut queue = VecDeque::from([begin]);
        while let Some(place) = queue.pop_front() {
            let edge = place as u32 / 2;
            let has_left = place % 2 == 1;
            let node = graph.to(edge);
            if node == start && has_left {
                return Ok(Some(place));
            }
            if node == start {
                continue;
            }

            for next in graph.edges(node) {
                self.visits += 1;
                if self.visits.is_multiple_of(1 << 16) && allowance.is_late() {
                    return Err(Late);
                }

                let to = match graph.kind(next) {
                    Kind::Onward => place_at(next, has_left),
                    // After the walk has left the first key, it stays on the second one.
                    Kind::WriteWrite if has_left && graph.key(next) != graph.key(edge) => continue,
                    Kind::WriteWrite => place_at(next, has_left || graph.key(next) != graph.key(first)),
                    _ => continue,
                };
                if self.reached_in[to] != self.round {
                    self.reach(to, place);
                    queue.push_back(to);
                }
            }
        }
        Ok(None)
    }

    fn reach(&mut self, place: Place, from: Place) {
        self.reached_in[place] = self.round;
        self.reached_from[place] = from;
    }

    fn may_continue(&self, allowance: &Allowance) -> bool {
        let reads_clock = self.round.is_multiple_of(1 << 10);
        self.visits <= allowance.visits && !(reads_clock && allowance.is_late())
    }
}

fn walk(graph: &Graph, start: u32, end: Place, by: &[Place]) -> Vec<Dependency> {
    let (mut places, mut place) = (Vec::new(), end);
    while place != Place::MAX {
        places.push(place);
        place = by[place];
    }
    let (mut steps, mut from) = (Vec::<Dependency>::new(), start);
    for place in places.into_iter().rev() {
        let edge = place as u32 / 2;
        let (to, kind) = (graph.to(edge), graph.kind(edge));
        match steps.last_mut() {
            Some(last) if kind == Kind::Onward => last.to = to,
            _ => steps.push(Dependency { from, to, kind, key: graph.key(edge) }),
        }
        from = to;
    }
    steps
}
