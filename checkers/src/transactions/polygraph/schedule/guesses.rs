//! Guesses another order of two writers when a schedule gets stuck, and undoes the steps that were made since.

use super::{Goal, Kind, Reason, Schedule, Step};
use crate::transactions::NONE;
use crate::transactions::polygraph::shape::Time;
use crate::transactions::polygraph::versions::INITIAL;

/// The number of steps that may be undone, on average for each transaction.
const UNDONE: usize = 4;

/// The number of orders that are considered after a conflict.
pub(super) const MAX_TURNS: usize = 64;

/// A transaction comes before another one that writes the same key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Turn {
    pub first: u32,
    pub then: u32,
}

impl Schedule<'_> {
    /// After a transaction could not commit: guesses another order of two writers, and undoes the steps since the later
    /// one began. Returns the position from which to go on, or `None` if no guess is left.
    pub(super) fn guess_again(&mut self, due: u32) -> Option<u32> {
        for wait in &self.stack {
            self.state[wait.row as usize].waits = [false; 2];
        }

        // If the last step was on the stack before, only those from there on wait for each other.
        let (last, others) = self.stack.split_last()?;
        let begin =
            others.iter().position(|wait| (wait.row, wait.goal) == (last.row, last.goal)).map_or(0, |at| at + 1);
        let Some(turn) = self.other_turn(begin) else {
            // Withdraws the last guess that takes part in the conflict. If it was needed, another one will be made instead.
            let guess = self.stack[begin..].iter().rev().find_map(|wait| match wait.reason {
                Reason::Guess(turn) => Some(turn),
                _ => None,
            })?;
            self.guessed.get_mut(&guess.then)?.retain(|first| *first != guess.first);
            return Some(due);
        };

        self.guesses.insert(turn);
        self.guessed.entry(turn.then).or_default().push(turn.first);
        let first_undone = self.started[turn.then as usize] as usize;
        self.undone += self.steps.len() - first_undone;
        if self.undone > UNDONE * self.state.len() {
            return None;
        }

        let due = self.steps[first_undone].due;
        while self.steps.len() > first_undone {
            self.undo();
        }
        Some(due)
    }

    /// Returns a new guess with which the steps on the stack would not wait for each other: the one that undoes least.
    fn other_turn(&self, begin: usize) -> Option<Turn> {
        let mut turns: Vec<Turn> = Vec::new();
        for wait in &self.stack[begin..] {
            if let Reason::Overwrites(turn) = wait.reason {
                turns.push(turn);
            }
        }

        let mut best: Option<(u32, Turn)> = None;
        let mut at = 0;
        while let Some(&turn) = turns.get(at) {
            at += 1;
            if !self.may_guess(turn) {
                continue;
            }

            let started = self.started[turn.then as usize];
            let step = &self.steps[started as usize];
            if self.time != Time::Real || self.begun(turn.first) <= step.now {
                // A guess undoes all steps since `then` started, so the latest start undoes least.
                best = best.max(Some((started, turn)));
            } else if turns.len() < MAX_TURNS {
                // `then` was needed before `first` began, but perhaps only because of the order of two other writers.
                let alternatives = self.alternatives_to(started as usize);
                let new: Vec<Turn> = alternatives.iter().copied().filter(|other| !turns.contains(other)).collect();
                turns.extend(new);
            }
        }
        best.map(|(_, turn)| turn)
    }

    /// Nothing comes before the initial version, and the order of two writers is guessed only once.
    fn may_guess(&self, turn: Turn) -> bool {
        let reversed = Turn { first: turn.then, then: turn.first };
        turn.then != INITIAL && !self.guesses.contains(&turn) && !self.guesses.contains(&reversed)
    }

    /// Returns the orders of two writers with which a step would have been unnecessary.
    fn alternatives_to(&self, step: usize) -> &[Turn] {
        let (_, begin) = self.steps[step].before;
        match self.steps.get(step + 1) {
            Some(&Step { before: (_, end), .. }) => &self.alternatives[begin as usize..end as usize],
            None => &self.alternatives[begin as usize..],
        }
    }

    /// Undoes the latest step.
    fn undo(&mut self) {
        let Some(Step { row, goal, before: (replaced, alternatives), .. }) = self.steps.pop() else { return };
        self.alternatives.truncate(alternatives as usize);
        for (key, current, in_flight) in self.replaced.drain(replaced as usize..).rev() {
            self.current[key as usize] = current;
            self.in_flight[key as usize] = in_flight;
        }

        let versions = self.versions;
        let is_serial = self.kind == Kind::Serial;
        let state = &mut self.state[row as usize];
        state.waits = [false; 2];
        if goal == Goal::Begin || is_serial {
            state.begun = false;
            // The transaction is a pending reader again, so `gone` must not count it.
            let first = versions.first_read_of(row);
            for &slot in self.slots[first..first + versions.reads_of(row).len()].iter().filter(|slot| **slot != NONE) {
                let begin = self.first_reader[slot as usize] as usize;
                let gone = &mut self.gone[slot as usize];
                let at = self.readers[begin..begin + *gone as usize].iter().rposition(|reader| *reader == row);
                *gone = at.map_or(*gone, |at| at as u32);
            }
        }

        if goal == Goal::Commit || is_serial {
            self.state[row as usize].committed = false;
            // Likewise, `gone_by_end` must not count it as a committed writer.
            for &key in versions.writes_of(row) {
                let Some((by_end, slot)) = self.by_end.get(key as usize).zip(versions.slot(row, key)) else { continue };
                let at = by_end.partition_point(|other| *other < (self.seen[slot].0, row)) as u32;
                let gone = &mut self.gone_by_end[key as usize];
                *gone = at.min(*gone);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::read;
    use crate::transactions::Workload;
    use crate::transactions::allowance::Allowance;
    use crate::transactions::micro::MicroOperations;
    use crate::transactions::polygraph::versions::Versions;

    /// Returns whether a schedule was found, and the number of guesses.
    fn schedule(transactions: &[&str]) -> (bool, usize) {
        let line = |value: &&str| format!("{{\"process\":0,\"type\":\"ok\",\"f\":\"txn\",\"value\":{value}}}\n");
        let history =
            read("test", transactions.iter().map(line).collect::<String>().as_bytes()).expect("it is well-formed");
        let micro = MicroOperations::read(&history, Workload::RwRegister, None).expect("it has transactions");
        let took_effect = vec![true; history.len()];
        let versions = Versions::new(&history, &micro, Workload::RwRegister, &took_effect, &[]);
        let mut schedule = Schedule::new(&history, &versions, &took_effect, Kind::Serial, Time::None);
        let is_found = schedule.complete(&Allowance::new(&crate::Budget::default()));
        (is_found.is_ok_and(|found| found), schedule.guesses.len())
    }

    #[test]
    fn a_wrong_guess_is_taken_back() {
        // Only the order 2, 1, 3, 4 explains all reads.
        let transactions =
            ["[[\"w\",1,1]]", "[[\"w\",1,2],[\"w\",2,2]]", "[[\"r\",2,2],[\"w\",3,4]]", "[[\"r\",1,1],[\"r\",3,4]]"];
        assert_eq!(schedule(&transactions), (true, 1));
    }

    #[test]
    fn two_updates_of_the_same_version_have_no_schedule() {
        let update = |new| format!("[[\"r\",1,1],[\"w\",1,{new}]]");
        assert!(!schedule(&["[[\"w\",1,1]]", &update(2), &update(3)]).0);
    }
}
