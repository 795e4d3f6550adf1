//! **Clause learning**: derives a clause from a conflict, at the first unique implication point, and backtracks.

use std::cmp::Reverse;

use super::{Candidate, Literal, Solver};
use crate::transactions::NONE;

/// A false clause with exactly one literal of the current level.
struct Resolvent {
    /// That literal. The clause implies it after backtracking.
    asserting: Literal,
    /// The literals of lower levels.
    earlier: Vec<Literal>,
}

impl Solver {
    /// Learns a clause from a false one, and backtracks to the level at which it implies something. Returns false if
    /// nothing is left to try.
    pub(super) fn learn(&mut self, conflict: Vec<Literal>) -> bool {
        // Level 0 has no decision that could be taken back.
        let highest = conflict.iter().map(|&literal| self.level_of(literal)).max().unwrap_or(0);
        if highest == 0 {
            return false;
        }

        self.back_to(highest as usize);
        self.conflicts += 1;
        self.is_in.resize(self.value.len(), 0);
        let Resolvent { asserting, earlier } = self.resolve(conflict, highest);

        let mut clause: Vec<Literal> = earlier.iter().copied().filter(|&literal| !self.is_redundant(literal)).collect();
        clause.sort_by_key(|&literal| Reverse(self.level_of(literal)));
        let second_highest = clause.first().map_or(0, |&literal| self.level_of(literal));
        assert!(second_highest < highest, "a resolvent has exactly one literal of the current level");
        self.back_to(second_highest as usize);

        // Later conflicts add more activity than earlier ones.
        self.increment *= 1.05;

        if clause.is_empty() {
            self.assign(asserting, NONE);
        } else {
            clause.insert(0, asserting);
            let id = self.watch(clause);
            self.assign(asserting, id);
        }
        true
    }

    /// Replaces the literals of the current `level` by their reasons, the latest first, until only one is left.
    fn resolve(&mut self, mut clause: Vec<Literal>, level: u32) -> Resolvent {
        let mut earlier = Vec::new();
        let mut unresolved = 0;
        let mut at = self.trail.len();
        loop {
            for &literal in &clause {
                if self.is_accounted_for(literal) {
                    continue;
                }
                self.is_in[literal.variable() as usize] = self.conflicts;
                self.bump(literal.variable());
                if self.level_of(literal) == level {
                    unresolved += 1;
                } else {
                    earlier.push(literal);
                }
            }

            at -= 1;
            while !self.is_in_conflict(self.trail[at]) {
                at -= 1;
            }
            let latest = self.trail[at];
            unresolved -= 1;
            if unresolved == 0 {
                return Resolvent { asserting: !latest, earlier };
            }

            let reason = self.reason[latest.variable() as usize];
            clause = self.clauses[reason as usize].iter().copied().filter(|&other| other != latest).collect();
        }
    }

    /// True if the value of a literal follows from the rest of the conflict, so that the learnt clause can omit it.
    fn is_redundant(&self, literal: Literal) -> bool {
        let reason = self.reason[literal.variable() as usize];
        if reason == NONE {
            return false;
        }
        let mut others = self.clauses[reason as usize].iter().filter(|other| other.variable() != literal.variable());
        others.all(|&other| self.is_accounted_for(other))
    }

    /// True if a literal adds nothing to the current conflict: it is part of it already, or depends on no decision.
    fn is_accounted_for(&self, literal: Literal) -> bool {
        self.is_in_conflict(literal) || self.level_of(literal) == 0
    }

    fn is_in_conflict(&self, literal: Literal) -> bool {
        self.is_in[literal.variable() as usize] == self.conflicts
    }

    fn level_of(&self, literal: Literal) -> u32 {
        self.level[literal.variable() as usize]
    }

    fn bump(&mut self, variable: u32) {
        self.activity[variable as usize] += self.increment;
        if self.activity[variable as usize] > 1e100 {
            self.activity.iter_mut().for_each(|activity| *activity *= 1e-100);
            self.increment *= 1e-100;
            self.heap.clear();
            (0..self.variables()).for_each(|variable| self.offer(variable));
        }
        if self.value[variable as usize].is_none() {
            self.heap.push(Candidate { activity: self.activity[variable as usize], variable });
        }
    }
}
