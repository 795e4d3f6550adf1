//! **Repeated values**: if several operations wrote the value that a read returned, the read may have seen any of them.
//!
//! ```text
//!   p0  ─[ x := 1 ]──[ x := 2 ]──[ x → 1 ]─      p0 overwrote its own x := 1, so x → 1 saw p1's write,
//!   p1  ─[ x := 1 ]──────────────────────────     unless another constraint rules that out
//! ```
//!
//! A history satisfies a level if it does so for some choice of a writer for each such read.
//!
//! *Method:* each read starts with its likeliest writer, the newest one before it, and the level's own method checks
//! the result. A violation is reduced to a few operations. The choices of these operations contradict each other, and
//! the other choices cannot change that: a history with fewer operations is only easier to satisfy. So the last of
//! these choices is ruled out, with the others recorded as the reason. When all writers of a read are ruled out, their
//! reasons combine into a new conflict among the earlier choices (dynamic backtracking, Ginsberg 1993). When a conflict
//! has no choices left, no assignment satisfies the level, and the recorded conflicts are the proof.
//!
//! *Cost:* for each conflict, a check of the operations near the previous conflict and, if that finds none, of the
//! whole history. The number of conflicts is exponential in the worst case, as the problem is NP-complete (Gibbons &
//! Korach 1997). Each conflict counts as many configurations as the history has operations.

use rustc_hash::FxHashMap;

use super::compile::Compiled;
use super::execution::{Execution, NEIGHBOURS, Part, ReadsFrom};
use super::explain::Explainer;
use super::limits::{Exhausted, Limits, Progress};
use super::sessions::{NONE, Sessions};
use super::violation::Violation;
use crate::History;
use crate::history::OperationId;
use crate::verdict::Anomaly;

/// Searches for a choice of writers that satisfies a level.
pub(super) struct ChoiceSearch<'a> {
    pub history: &'a History,
    pub compiled: &'a Compiled,
    /// The budget of the whole search, and that of each attempt to reduce a violation.
    pub limits: &'a Limits,
    pub small: &'a Limits,
    /// Searches for a violation, given a writer for each read.
    pub find: &'a Find<'a>,
}

type Find<'a> = dyn Fn(&Sessions, &Limits) -> Result<Option<Violation>, Exhausted> + 'a;

/// Index of a choice, and the row that was chosen ([`NONE`]: the initial value).
type Decision = (usize, u32);

/// Choices that contradict each other, and the operations that prove it.
#[derive(Clone, Default)]
struct Conflict {
    /// Sorted by index.
    decisions: Vec<Decision>,
    rows: Vec<u32>,
}

impl Conflict {
    fn tidy(mut self) -> Conflict {
        self.decisions.sort_unstable();
        self.decisions.dedup();
        self.rows.sort_unstable();
        self.rows.dedup();
        self
    }

    fn applies_to(&self, chosen: &[u32]) -> bool {
        self.decisions.iter().all(|&(choice, by)| chosen[choice] == by)
    }
}

/// The state of a search, which a restart discards.
struct SearchState {
    /// The current writer of each choice.
    chosen: Vec<u32>,
    /// For each choice: the writers that it cannot have, with the reasons.
    ruled_out: FxHashMap<usize, Vec<(u32, Conflict)>>,
    known: Vec<Conflict>,
    /// The rows of the last conflict, and the writers that were chosen to resolve it.
    recent: Vec<u32>,
    /// True if the operations near `recent` are checked before the whole history.
    looks_near: bool,
}

impl SearchState {
    /// Starts with the likeliest writer of each read.
    fn new(reads_from: &ReadsFrom, looks_near: bool) -> SearchState {
        let choices = 0..reads_from.choices().len();
        let chosen = choices.map(|choice| reads_from.candidates(choice).next().unwrap_or(NONE)).collect();
        SearchState { chosen, ruled_out: FxHashMap::default(), known: Vec::new(), recent: Vec::new(), looks_near }
    }
}

/// A violation and the choices that it depends on.
struct Refutation {
    decisions: Vec<Decision>,
    anomaly: Anomaly,
}

/// Maximum number of violations, choices and candidate writers that an explanation lists.
const MAX_LISTED: usize = 8;

/// Refutations with more operations than this are not reduced further.
const MAX_REDUCED: usize = 200;

/// After this many conflicts, the search starts again and checks only the whole history. Looking near the last conflict
/// can keep it in a hard region, although another region has a short refutation.
const MAX_NEAR: usize = 2_000;

impl ChoiceSearch<'_> {
    /// Returns an anomaly if no choice satisfies the level.
    pub(crate) fn refuted(&self) -> Result<Option<Anomaly>, Exhausted> {
        let mut refutations = Vec::new();
        let Some(mut rows) = self.solve(None, self.limits, &mut refutations)? else { return Ok(None) };
        let mut unreduced = rows.len() > MAX_REDUCED;
        if !unreduced {
            let mut at = 0;
            while at < rows.len() {
                let mut fewer = rows.clone();
                fewer.remove(at);
                match self.solve(Some(&fewer), self.small, &mut Vec::new()) {
                    Ok(Some(smaller)) => rows = smaller,
                    Ok(None) => at += 1,
                    Err(_) => (at, unreduced) = (at + 1, true),
                }
            }
            let mut again = Vec::new();
            if matches!(self.solve(Some(&rows), self.limits, &mut again), Ok(Some(_))) {
                refutations = again;
            }
        }
        Ok(Some(match &refutations[..] {
            [Refutation { decisions, anomaly }] if decisions.is_empty() => anomaly.clone(),
            _ => self.anomaly(&rows, &refutations, unreduced),
        }))
    }

    /// Returns the operations which prove that no choice satisfies the level, or `None` if one does. `only` restricts
    /// the history to these rows.
    fn solve(
        &self,
        only: Option<&[u32]>,
        limits: &Limits,
        refutations: &mut Vec<Refutation>,
    ) -> Result<Option<Vec<u32>>, Exhausted> {
        assert!(only.is_none_or(<[u32]>::is_sorted), "the rows are sorted");

        let reads_from = &self.compiled.reads_from;
        let part = only.map_or(Part::Whole, Part::Only);
        let looks_near = only.is_none() && self.history.len() > 8 * NEIGHBOURS;
        let mut state = SearchState::new(reads_from, looks_near);
        let mut progress = limits.start_phase("matching reads of repeated values with writes", state.chosen.len());
        let mut configurations = 0;
        loop {
            if state.looks_near && state.known.len() == MAX_NEAR {
                state = SearchState::new(reads_from, false);
                refutations.clear();
            }

            let Some((conflict, judged)) = self.next_conflict(&mut state, part, limits, refutations)? else {
                return Ok(None);
            };
            configurations += judged as u64 + state.known.len() as u64;
            progress.check_configurations(configurations)?;
            progress.pause()?;

            let decisions = conflict.decisions.clone();
            state.recent.clone_from(&conflict.rows);
            if let Some(rows) = self.revise(conflict, &mut state.chosen, &mut state.ruled_out, &mut progress) {
                return Ok(Some(rows));
            }
            state.recent.extend(decisions.iter().map(|&(choice, _)| state.chosen[choice]).filter(|&by| by != NONE));
        }
    }

    /// Returns a conflict among the current choices and its cost for the budget, or `None` if they satisfy the level.
    /// The cheapest place is tried first: the known conflicts, the operations near the last one, then all of `part`.
    fn next_conflict(
        &self,
        state: &mut SearchState,
        part: Part<'_>,
        limits: &Limits,
        refutations: &mut Vec<Refutation>,
    ) -> Result<Option<(Conflict, usize)>, Exhausted> {
        if let Some(known) = state.known.iter().find(|conflict| conflict.applies_to(&state.chosen)) {
            return Ok(Some((known.clone(), 1)));
        }

        if state.looks_near
            && let Some((conflict, judged)) = self.judge_near(&state.chosen, &state.recent, refutations)
        {
            state.known.push(conflict.clone());
            return Ok(Some((conflict, judged)));
        }

        let (Some(conflict), judged) = self.judge(&state.chosen, part, limits, refutations)? else { return Ok(None) };
        state.known.push(conflict.clone());
        Ok(Some((conflict, judged)))
    }

    /// Resolves a conflict: rules out its last choice, and chooses the next candidate. If there is none, continues with the
    /// choice before it. Returns the operations that prove the violation once no choice is left.
    fn revise(
        &self,
        mut conflict: Conflict,
        chosen: &mut [u32],
        ruled_out: &mut FxHashMap<usize, Vec<(u32, Conflict)>>,
        progress: &mut Progress<'_>,
    ) -> Option<Vec<u32>> {
        assert!(conflict.decisions.is_sorted(), "the last decision of a conflict is its latest choice");

        let reads_from = &self.compiled.reads_from;
        // Choices whose candidates are all ruled out until an earlier choice changes.
        let mut waiting: Vec<usize> = Vec::new();
        loop {
            let Some(last @ (choice, by)) = conflict.decisions.pop() else {
                return Some(conflict.tidy().rows);
            };
            progress.reach(choice);
            for others in ruled_out.values_mut() {
                others.retain(|(_, reason)| !reason.decisions.contains(&last));
            }
            let out = ruled_out.entry(choice).or_default();
            out.push((by, conflict));
            let is_free = |by: &u32| out.iter().all(|(other, _)| other != by);
            if let Some(next) = reads_from.candidates(choice).find(is_free) {
                chosen[choice] = next;
                break;
            }
            let mut all = Conflict::default();
            for (by, reason) in out.iter() {
                all.decisions.extend(&reason.decisions);
                all.rows.extend(&reason.rows);
                all.rows.extend(Some(*by).filter(|&by| by != NONE));
            }
            all.rows.push(reads_from.choices()[choice].row);
            conflict = all.tidy();
            waiting.push(choice);
        }
        for choice in waiting {
            let out = ruled_out.get(&choice).map_or(&[][..], |out| out);
            let is_free = |by: &u32| out.iter().all(|(other, _)| other != by);
            if let Some(next) = reads_from.candidates(choice).find(is_free) {
                chosen[choice] = next;
            }
        }
        None
    }

    /// Looks for a conflict near some rows. Also returns its cost for the budget, which is that of a whole check.
    fn judge_near(&self, chosen: &[u32], rows: &[u32], refutations: &mut Vec<Refutation>) -> Option<(Conflict, usize)> {
        if rows.is_empty() {
            return None;
        }
        let (conflict, _) = self.judge(chosen, Part::Near(rows), self.small, refutations).ok()?;
        Some((conflict?, self.compiled.reads_from.execution.sessions.len() + 1))
    }

    /// Checks one assignment. Returns its conflict, if any, and the number of operations checked.
    fn judge(
        &self,
        chosen: &[u32],
        part: Part<'_>,
        limits: &Limits,
        refutations: &mut Vec<Refutation>,
    ) -> Result<(Option<Conflict>, usize), Exhausted> {
        let execution = self.compiled.reads_from.with(self.history, chosen, part);
        let judged = execution.sessions.len() + 1;
        let Some(found) = (self.find)(&execution.sessions, limits)? else { return Ok((None, judged)) };

        let find_again = |sessions: &Sessions| (self.find)(sessions, self.small);
        let explainer = Explainer {
            history: self.history,
            keys: &self.compiled.keys,
            sessions: &execution.sessions,
            limits: self.small,
            find: &find_again,
        };
        let reduction = explainer.reduced(found);
        let rows = reduction.kept.iter().map(|&node| execution.sessions.operation[node as usize].0).collect();
        let only = if let Part::Only(only) = part { Some(only) } else { None };
        let conflict = self.conflict(rows, chosen, only, &execution);

        if refutations.len() < MAX_LISTED {
            let mut anomaly = explainer.describe(reduction);
            anomaly.proof = conflict.rows.iter().map(|&row| OperationId(row)).collect();
            refutations.push(Refutation { decisions: conflict.decisions.clone(), anomaly });
        }
        Ok((Some(conflict), judged))
    }

    /// Collects the choices that `rows` depend on: those of their own reads, and those of the reads which show that an
    /// operation of unknown outcome happened.
    fn conflict(&self, rows: Vec<u32>, chosen: &[u32], only: Option<&[u32]>, execution: &Execution) -> Conflict {
        let reads_from = &self.compiled.reads_from;
        let given_rows = rows.clone();
        let mut conflict = Conflict { decisions: Vec::new(), rows };

        for &row in &given_rows {
            for read in reads_from.reads_of(row) {
                let Some(choice) = reads_from.choice_of(read) else { continue };
                let by = chosen[choice];
                let is_inside = |row: &u32| *row == NONE || only.is_none_or(|only| only.binary_search(row).is_ok());
                // `Part::Only` ignores a read that may have seen a row outside it.
                let is_judged = only.is_none() || reads_from.candidates(choice).all(|row| is_inside(&row));
                if is_judged && (by == NONE || given_rows.contains(&by)) {
                    conflict.decisions.push((choice, by));
                }
            }
        }

        execution.add_evidence(&mut conflict.rows);
        for row in &conflict.rows {
            let read = execution.evidence.get(row).and_then(|&(read, _)| reads_from.choice_of(read));
            conflict.decisions.extend(read.map(|choice| (choice, chosen[choice])));
        }
        conflict.tidy()
    }

    fn index(&self, row: u32) -> u64 {
        self.history.operation(OperationId(row)).index()
    }

    /// Combines the refutations into one anomaly: the reads with several possible writers, and why each choice fails.
    fn anomaly(&self, rows: &[u32], refutations: &[Refutation], unreduced: bool) -> Anomaly {
        let choices = self.compiled.reads_from.choices();
        let mut involved: Vec<usize> =
            refutations.iter().flat_map(|refutation| refutation.decisions.iter().map(|&(choice, _)| choice)).collect();
        involved.sort_unstable();
        involved.dedup();

        let names: Vec<&str> = refutations.iter().map(|refutation| refutation.anomaly.name).collect();
        let name = match refutations.first() {
            Some(first) if names.iter().all(|name| *name == first.anomaly.name) => first.anomaly.name,
            _ => "no-writer-fits",
        };

        let alternatives: Vec<String> = involved
            .iter()
            .take(MAX_LISTED)
            .map(|&choice| {
                let by = self.compiled.reads_from.candidates(choice).take(MAX_LISTED).map(|by| self.written_by(by));
                let by: Vec<String> = by.collect();
                format!("operation {} may have read {}", self.index(choices[choice].row), by.join(" or "))
            })
            .collect();
        let sentence = format!("no choice of writes explains all reads: {}", alternatives.join("; "));

        let why = refutations.iter().map(|refutation| {
            let decisions = refutation.decisions.iter().map(|&(choice, by)| {
                format!("operation {} read {}", self.index(choices[choice].row), self.written_by(by))
            });
            let decisions: Vec<String> = decisions.collect();
            match decisions.is_empty() {
                true => refutation.anomaly.sentence.clone(),
                false => format!("if {}: {}", decisions.join(", and "), refutation.anomaly.sentence),
            }
        });

        let proof = rows.iter().map(|&row| OperationId(row)).collect();
        let why = why.collect();
        Anomaly { name, proof, unreduced, sentence, why, ..Anomaly::default() }
    }

    fn written_by(&self, row: u32) -> String {
        match row {
            NONE => "the initial value".to_owned(),
            row => format!("the write of operation {}", self.index(row)),
        }
    }
}
