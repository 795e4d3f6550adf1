//! **Conflict-driven search** for an assignment whose edges make no cycle.
//!
//! ```text
//!   variable   T1 before T2, or after it          literal   adds edges, which must not close a cycle with the others
//!   conflict   a cycle: its literals cannot all be true     learnt from it: a clause that excludes similar failures
//! ```
//!
//! *Method:* a SAT solver with unit propagation by two watched literals, clauses learnt at the first unique implication
//! point, variable activities and restarts (Marques-Silva & Sakallah 1999; Eén & Sörensson 2003), and acyclicity as the
//! theory (Bayless et al., "SAT modulo monotonic theories", AAAI 2015). Of the two values of a variable, the one whose
//! edge follows the current order of the nodes is tried first.
//!
//! *Cost:* exponential at worst; bounded by a number of steps, each of which visits a node or a clause.

mod acyclic_graph;
mod learning;

use std::collections::BinaryHeap;

use crate::transactions::NONE;
use crate::transactions::allowance::{Allowance, Late};

use acyclic_graph::AcyclicGraph;

/// The search restarts after this many conflicts, times the next number of [`luby`].
const CONFLICTS_PER_RESTART: u64 = 64;

/// A variable with a truth value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Literal(u32);

impl Literal {
    pub(crate) fn new(variable: u32, is_true: bool) -> Literal {
        Literal(2 * variable + u32::from(!is_true))
    }

    pub(crate) fn variable(self) -> u32 {
        self.0 / 2
    }
}

impl std::ops::Not for Literal {
    type Output = Literal;

    fn not(self) -> Literal {
        Literal(self.0 ^ 1)
    }
}

/// The end of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    /// All variables have values, and there is no cycle.
    Found,
    /// No assignment exists.
    None,
    GaveUp(String),
}

/// The index of a clause, at least one of whose literals must be true, or [`NONE`].
type ClauseId = u32;

pub(super) struct Solver {
    /// The fixed edges, and those of the literals that are true.
    graph: AcyclicGraph,
    /// The edges of each literal.
    edges: Vec<Vec<(u32, u32)>>,
    edge_count: u64,
    clauses: Vec<Vec<Literal>>,
    watching: Vec<Vec<ClauseId>>,
    /// The value of each variable.
    value: Vec<Option<bool>>,
    level: Vec<u32>,
    reason: Vec<ClauseId>,
    activity: Vec<f64>,
    prefers: Vec<Option<bool>>,
    trail: Vec<Literal>,
    /// For each position on the trail: the number of edges that were added before.
    edges_before: Vec<u32>,
    levels: Vec<usize>,
    next: usize,
    /// The free variables that a conflict has involved, and outdated entries.
    heap: BinaryHeap<Candidate>,
    /// Free variables with zero activity are not in the heap. The search for one starts at this number.
    first_inactive: u32,
    increment: f64,
    is_broken: bool,
    conflicts: u64,
    steps: u64,
    /// The number of literals in all clauses.
    learnt: u64,
    /// For each variable: the last conflict that involved it.
    is_in: Vec<u64>,
    /// For each variable: true if a conflict involved it. Only these variables matter for a proof that there is no
    /// assignment.
    pub blamed: Vec<bool>,
}

#[derive(Clone, Copy, PartialEq)]
struct Candidate {
    activity: f64,
    variable: u32,
}

impl Eq for Candidate {}

impl PartialOrd for Candidate {
    fn partial_cmp(&self, other: &Candidate) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Candidate {
    fn cmp(&self, other: &Candidate) -> std::cmp::Ordering {
        self.activity.total_cmp(&other.activity).then(other.variable.cmp(&self.variable))
    }
}

impl Solver {
    /// Creates a solver over nodes in an order that respects the fixed `edges`.
    pub(crate) fn new(order: &[u32], edges: &[(u32, u32)]) -> Solver {
        Solver {
            graph: AcyclicGraph::new(order, edges),
            edges: Vec::new(),
            edge_count: 0,
            clauses: Vec::new(),
            watching: Vec::new(),
            value: Vec::new(),
            level: Vec::new(),
            reason: Vec::new(),
            activity: Vec::new(),
            prefers: Vec::new(),
            trail: Vec::new(),
            edges_before: Vec::new(),
            levels: Vec::new(),
            next: 0,
            heap: BinaryHeap::new(),
            first_inactive: 0,
            increment: 1.0,
            is_broken: false,
            conflicts: 0,
            steps: 0,
            learnt: 0,
            is_in: Vec::new(),
            blamed: Vec::new(),
        }
    }

    /// Adds a variable. If `prefers` is given, that value is tried first; otherwise the topological order decides.
    pub(crate) fn variable(&mut self, prefers: Option<bool>) -> u32 {
        let variable = self.value.len() as u32;
        self.value.push(None);
        self.level.push(0);
        self.reason.push(NONE);
        self.activity.push(0.0);
        self.prefers.push(prefers);
        self.edges.extend([Vec::new(), Vec::new()]);
        self.watching.extend([Vec::new(), Vec::new()]);
        self.blamed.push(false);
        variable
    }

    pub(crate) fn variables(&self) -> u32 {
        self.value.len() as u32
    }

    /// Approximate memory in bytes of the variables, the clauses with their watches, and the edges.
    pub(crate) fn bytes(&self) -> u64 {
        200 * self.value.len() as u64 + 64 * self.clauses.len() as u64 + 4 * self.learnt + 12 * self.edge_count
    }

    /// Adds an edge that exists if a literal is true.
    pub(crate) fn edge(&mut self, literal: Literal, from: u32, to: u32) {
        self.edges[literal.0 as usize].push((from, to));
        self.edge_count += 1;
    }

    pub(crate) fn edges_of(&self, literal: Literal) -> &[(u32, u32)] {
        &self.edges[literal.0 as usize]
    }

    /// Requires one of these literals to be true.
    pub(crate) fn clause(&mut self, literals: &[Literal]) {
        assert!(self.levels.is_empty() && self.conflicts == 0, "clauses are added before the search");

        let mut literals = literals.to_vec();
        literals.sort_unstable();
        literals.dedup();
        if literals.windows(2).any(|pair| pair[0] == !pair[1]) {
            return;
        }
        match literals[..] {
            [] => self.is_broken = true,
            [only] => match self.of(only) {
                Some(true) => {}
                Some(false) => self.is_broken = true,
                None => self.assign(only, NONE),
            },
            _ => {
                self.watch(literals);
            }
        }
    }

    fn watch(&mut self, literals: Vec<Literal>) -> ClauseId {
        let id = self.clauses.len() as ClauseId;
        self.watching[literals[0].0 as usize].push(id);
        self.watching[literals[1].0 as usize].push(id);
        self.learnt += literals.len() as u64;
        self.clauses.push(literals);
        id
    }

    /// The value of a literal, if it has one.
    pub(crate) fn of(&self, literal: Literal) -> Option<bool> {
        self.value[literal.variable() as usize].map(|value| value == (literal.0.is_multiple_of(2)))
    }

    fn assign(&mut self, literal: Literal, reason: ClauseId) {
        let variable = literal.variable() as usize;
        self.value[variable] = Some(literal.0.is_multiple_of(2));
        self.level[variable] = self.levels.len() as u32;
        self.reason[variable] = reason;
        self.trail.push(literal);
    }

    /// Runs the search. When all variables have values, `check` returns sets of literals that cannot all be true, or
    /// nothing if the assignment is valid.
    pub(crate) fn solve(
        &mut self,
        allowance: &Allowance,
        mut check: impl FnMut(&mut Solver) -> Result<Vec<Vec<Literal>>, Late>,
    ) -> Ending {
        if self.is_broken {
            return Ending::None;
        }

        let mut restarts = 1;
        let mut until_restart = luby(restarts) * CONFLICTS_PER_RESTART;
        loop {
            let conflict = match self.assign_until_conflict() {
                Some(conflict) => conflict,
                None => match check(self) {
                    Ok(wrong) if wrong.is_empty() => return Ending::Found,
                    Ok(wrong) => self.exclude(wrong),
                    Err(Late) => {
                        return Ending::GaveUp("time ran out while checking an order against all reads".to_owned());
                    }
                },
            };

            for literal in &conflict {
                self.blamed[literal.variable() as usize] = true;
            }
            if !self.learn(conflict) {
                return Ending::None;
            }
            if let Some(reason) = self.reason_to_give_up(allowance) {
                return Ending::GaveUp(reason);
            }

            until_restart -= 1;
            if until_restart == 0 {
                restarts += 1;
                until_restart = luby(restarts) * CONFLICTS_PER_RESTART;
                self.back_to(0);
            }
        }
    }

    /// Decides variables until a clause becomes false, and returns it. `None` if all variables have values.
    fn assign_until_conflict(&mut self) -> Option<Vec<Literal>> {
        loop {
            if let Some(conflict) = self.propagate() {
                return Some(conflict);
            }

            let variable = self.next_variable()?;
            let literal = self.preferred(variable);
            self.levels.push(self.trail.len());
            self.assign(literal, NONE);
        }
    }

    /// Turns sets of literals that cannot all be true into clauses. Returns the last one as the conflict to learn from,
    /// and adds the others.
    fn exclude(&mut self, wrong: Vec<Vec<Literal>>) -> Vec<Literal> {
        let mut clauses = wrong.into_iter().map(|together| together.into_iter().map(|literal| !literal).collect());
        let conflict = clauses.next_back().unwrap_or_default();
        for clause in clauses {
            self.add_false(clause);
        }
        conflict
    }

    fn reason_to_give_up(&self, allowance: &Allowance) -> Option<String> {
        let conflicts = self.conflicts;
        if allowance.is_late() {
            Some(format!("time ran out after {conflicts} orders had failed; allow more time"))
        } else if self.steps + self.graph.steps > allowance.visits {
            Some(format!("{conflicts} orders had failed; allow a larger budget"))
        } else if 4 * self.learnt > allowance.bytes() {
            Some(format!("the clauses learnt from {conflicts} conflicts need too much memory"))
        } else {
            None
        }
    }

    /// Adds a clause whose literals are all false now. It takes effect after backtracking.
    fn add_false(&mut self, mut clause: Vec<Literal>) {
        clause.sort_by_key(|literal| std::cmp::Reverse(self.level[literal.variable() as usize]));
        if clause.len() >= 2 {
            self.watch(clause);
        }
    }

    fn next_variable(&mut self) -> Option<u32> {
        while let Some(Candidate { variable, activity }) = self.heap.pop() {
            if self.value[variable as usize].is_none() && activity == self.activity[variable as usize] {
                return Some(variable);
            }
        }
        let free = (self.first_inactive..self.variables()).find(|&variable| self.value[variable as usize].is_none());
        self.first_inactive = free.unwrap_or(self.variables());
        free
    }

    /// Makes a variable available for the next decisions.
    fn offer(&mut self, variable: u32) {
        match self.activity[variable as usize] {
            0.0 => self.first_inactive = self.first_inactive.min(variable),
            activity => self.heap.push(Candidate { activity, variable }),
        }
    }

    fn preferred(&self, variable: u32) -> Literal {
        let follows = |literal: Literal| {
            let first = self.edges_of(literal).first();
            first.is_none_or(|&(from, to)| self.graph.follows(from, to))
        };
        let literal = Literal::new(variable, true);
        match self.prefers[variable as usize] {
            Some(value) => Literal::new(variable, value),
            None if follows(literal) => literal,
            None => !literal,
        }
    }

    /// Propagates assignments. Returns a clause that became false.
    fn propagate(&mut self) -> Option<Vec<Literal>> {
        while self.next < self.trail.len() {
            let literal = self.trail[self.next];
            self.edges_before.push(self.graph.added() as u32);
            self.next += 1;
            for at in 0..self.edges[literal.0 as usize].len() {
                let (from, to) = self.edges[literal.0 as usize][at];
                if let Some(cycle) = self.graph.insert(from, to, literal) {
                    return Some(cycle.into_iter().map(|literal| !literal).collect());
                }
            }
            let falsified = !literal;
            let mut watching = std::mem::take(&mut self.watching[falsified.0 as usize]);
            let mut kept = 0;
            let mut conflict = None;
            for at in 0..watching.len() {
                let id = watching[at];
                self.steps += 1;
                if conflict.is_some() {
                    watching[kept] = id;
                    kept += 1;
                    continue;
                }
                let mut clause = std::mem::take(&mut self.clauses[id as usize]);
                if clause[0] == falsified {
                    clause.swap(0, 1);
                }
                let is_true = |literal: Literal| self.of(literal) == Some(true);
                if !is_true(clause[0])
                    && let Some(other) = (2..clause.len()).find(|&at| self.of(clause[at]) != Some(false))
                {
                    clause.swap(1, other);
                    self.watching[clause[1].0 as usize].push(id);
                    self.clauses[id as usize] = clause;
                    continue;
                }
                watching[kept] = id;
                kept += 1;
                match self.of(clause[0]) {
                    Some(true) => {}
                    Some(false) => conflict = Some(clause.clone()),
                    None => self.assign(clause[0], id),
                }
                self.clauses[id as usize] = clause;
            }
            watching.truncate(kept);
            self.watching[falsified.0 as usize] = watching;
            if conflict.is_some() {
                return conflict;
            }
        }
        None
    }

    /// Returns the literals of a shortest path between two nodes, if there is one.
    pub(crate) fn path(&mut self, from: u32, to: u32) -> Option<Vec<Literal>> {
        self.graph.path(from, to)
    }

    /// Returns all current edges.
    pub(crate) fn edges_now(&self, known: &[(u32, u32)]) -> Vec<(u32, u32)> {
        self.graph.edges_now(known)
    }

    /// Returns the nodes in an order that respects all current edges.
    pub(crate) fn order(&self) -> Vec<u32> {
        self.graph.order()
    }

    fn back_to(&mut self, level: usize) {
        if self.levels.len() <= level {
            return;
        }
        let length = self.levels[level];
        self.levels.truncate(level);
        if self.next > length {
            let edges = self.edges_before[length] as usize;
            self.graph.remove_from(edges);
            self.edges_before.truncate(length);
            self.next = length;
        }
        for at in length..self.trail.len() {
            let variable = self.trail[at].variable();
            self.value[variable as usize] = None;
            self.offer(variable);
        }
        self.trail.truncate(length);
    }
}

/// The sequence 1, 1, 2, 1, 1, 2, 4, … (Luby, Sinclair & Zuckerman 1993).
fn luby(mut at: u64) -> u64 {
    loop {
        let power = (at + 1).next_power_of_two();
        if at + 1 == power {
            return power / 2;
        }
        at -= power / 2 - 1;
    }
}
