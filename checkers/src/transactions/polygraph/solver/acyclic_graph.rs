//! **An acyclic graph** whose edges come and go during a search.
//!
//! *Method:* a topological order of the nodes is maintained (Pearce & Kelly 2006). An edge against it costs the nodes
//! between its ends; removing the latest edges costs nothing.

use std::collections::VecDeque;

use super::super::reach::Adjacency;
use super::Literal;
use crate::transactions::NONE;

/// Marks an edge that does not depend on a literal.
const KNOWN: Literal = Literal(NONE);

pub(super) struct AcyclicGraph {
    out: Adjacency,
    into: Adjacency,
    /// The edges of each node whose literals are true.
    out_now: Vec<Vec<(u32, Literal)>>,
    into_now: Vec<Vec<(u32, Literal)>>,
    /// The position of each node in the topological order.
    place: Vec<u32>,
    added: Vec<(u32, u32)>,
    seen: Vec<u32>,
    parent: Vec<(u32, Literal)>,
    round: u32,
    /// The number of nodes visited so far.
    pub steps: u64,
}

impl AcyclicGraph {
    /// Creates a graph over nodes in an order that respects the fixed `edges`.
    pub(crate) fn new(order: &[u32], edges: &[(u32, u32)]) -> AcyclicGraph {
        let nodes = order.len();
        let mut place = vec![0; nodes];
        (0..).zip(order).for_each(|(at, &node)| place[node as usize] = at);
        AcyclicGraph {
            out: Adjacency::out(nodes, edges),
            into: Adjacency::into(nodes, edges),
            out_now: vec![Vec::new(); nodes],
            into_now: vec![Vec::new(); nodes],
            place,
            added: Vec::new(),
            seen: vec![0; nodes],
            parent: vec![(NONE, KNOWN); nodes],
            round: 0,
            steps: 0,
        }
    }

    /// The number of edges that were added and not removed.
    pub(crate) fn added(&self) -> usize {
        self.added.len()
    }

    /// True if an edge would follow the current order.
    pub(crate) fn follows(&self, from: u32, to: u32) -> bool {
        self.place[from as usize] < self.place[to as usize]
    }

    /// Removes the added edges from this index on.
    pub(crate) fn remove_from(&mut self, index: usize) {
        for (from, to) in self.added.drain(index..).rev() {
            self.out_now[from as usize].pop();
            self.into_now[to as usize].pop();
        }
    }

    /// Adds an edge. If that closes a cycle, returns its literals.
    pub(crate) fn insert(&mut self, from: u32, to: u32, literal: Literal) -> Option<Vec<Literal>> {
        if from == to {
            return Some(vec![literal]);
        }
        let (low, high) = (self.place[to as usize], self.place[from as usize]);
        if low < high {
            let forward = match self.look(to, from, high) {
                Ok(forward) => forward,
                Err(mut cycle) => {
                    cycle.push(literal);
                    return Some(cycle);
                }
            };
            let backward = self.look_back(from, low);
            self.reorder(backward, forward);
        }
        self.out_now[from as usize].push((to, literal));
        self.into_now[to as usize].push((from, literal));
        self.added.push((from, to));
        None
    }

    /// Returns the nodes that are reachable up to a position, or, if `goal` is among them, the literals of a path to
    /// it.
    fn look(&mut self, begin: u32, goal: u32, high: u32) -> Result<Vec<u32>, Vec<Literal>> {
        self.round += 1;
        self.seen[begin as usize] = self.round;
        self.parent[begin as usize] = (NONE, KNOWN);
        let mut queue = VecDeque::from([begin]);
        let mut reached = Vec::new();
        while let Some(node) = queue.pop_front() {
            reached.push(node);
            self.steps += 1;
            let known = self.out.of_node(node).iter().map(|&to| (to, KNOWN));
            for (to, literal) in known.chain(self.out_now[node as usize].iter().copied()) {
                if self.place[to as usize] > high || self.seen[to as usize] == self.round {
                    continue;
                }
                self.seen[to as usize] = self.round;
                self.parent[to as usize] = (node, literal);
                if to == goal {
                    return Err(self.literals_to(goal));
                }
                queue.push_back(to);
            }
        }
        Ok(reached)
    }

    fn literals_to(&self, goal: u32) -> Vec<Literal> {
        let (mut literals, mut node) = (Vec::new(), goal);
        while self.parent[node as usize].0 != NONE {
            let (before, literal) = self.parent[node as usize];
            if literal != KNOWN && !literals.contains(&literal) {
                literals.push(literal);
            }
            node = before;
        }
        literals
    }

    /// Returns the literals of a shortest path between two nodes, if there is one.
    pub(crate) fn path(&mut self, from: u32, to: u32) -> Option<Vec<Literal>> {
        if from == to {
            return Some(Vec::new());
        }
        self.look(from, to, self.place[to as usize]).err()
    }

    fn look_back(&mut self, begin: u32, low: u32) -> Vec<u32> {
        self.round += 1;
        self.seen[begin as usize] = self.round;
        let mut reached = vec![begin];
        let mut at = 0;
        while at < reached.len() {
            let node = reached[at];
            at += 1;
            self.steps += 1;
            let known = self.into.of_node(node).iter().copied();
            for from in known.chain(self.into_now[node as usize].iter().map(|(from, _)| *from)) {
                if self.place[from as usize] >= low && self.seen[from as usize] != self.round {
                    self.seen[from as usize] = self.round;
                    reached.push(from);
                }
            }
        }
        reached
    }

    /// Moves the nodes before an edge in front of those after it, within the positions that they occupy.
    fn reorder(&mut self, mut before: Vec<u32>, mut after: Vec<u32>) {
        before.sort_unstable_by_key(|&node| self.place[node as usize]);
        after.sort_unstable_by_key(|&node| self.place[node as usize]);
        let nodes = [before, after].concat();
        let mut places: Vec<u32> = nodes.iter().map(|&node| self.place[node as usize]).collect();
        places.sort_unstable();
        for (node, place) in nodes.into_iter().zip(places) {
            self.place[node as usize] = place;
        }
    }

    /// Returns all current edges.
    pub(crate) fn edges_now(&self, known: &[(u32, u32)]) -> Vec<(u32, u32)> {
        known.iter().chain(&self.added).copied().collect()
    }

    /// Returns the nodes in an order that respects all current edges.
    pub(crate) fn order(&self) -> Vec<u32> {
        let mut order = vec![0; self.place.len()];
        (0..).zip(&self.place).for_each(|(node, &place)| order[place as usize] = node);
        order
    }
}
