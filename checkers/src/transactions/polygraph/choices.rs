//! Turns the choices that saturation leaves open into variables: the order of two writers, and the source of a read.
//!
//! ```text
//!   T1 before T2      ww T1 → T2, and rw from each reader of T1's version to T2
//!   T5 read from T1   wr T1 → T5, and if T1 is before T2: rw T5 → T2
//! ```

use rustc_hash::FxHashMap;

use crate::transactions::allowance::{Allowance, Late};
use crate::transactions::dependencies::{Dependency, Kind};

use super::proof::Proof;
use super::reach::{Reach, sorted};
use super::saturation::{End, Pair, Problem, Saturation};
use super::shape::{Overwritten, Updates};
use super::solver::{Ending, Literal, Solver};
use super::versions::{INITIAL, Read};

/// True if the first of two writers of a key comes first.
#[derive(Clone, Copy, Debug)]
enum Earlier {
    Known(bool),
    If(Literal),
}

/// The most forbidden paths that one check returns.
const AT_ONCE: usize = 64;

/// The open choices of a problem.
pub(super) struct Choices<'a, 's> {
    saturation: &'a Saturation<'s>,
    reach: &'a Reach,
    solver: Solver,
    /// For each pair of rows, the lower first: the variable that is true if the lower one comes first.
    pairs: FxHashMap<(u32, u32), u32>,
    /// For each ambiguous read: its first variable. It has one for each candidate.
    sources: FxHashMap<u32, u32>,
}

impl<'a, 's> Choices<'a, 's> {
    /// Collects the choices that are open after a saturation with this `reach`. Fails with the reason if they exceed
    /// the allowance: with repeated values, their number is cubic.
    pub(crate) fn new(
        saturation: &'a Saturation<'s>,
        reach: &'a Reach,
        allowance: &Allowance,
    ) -> Result<Choices<'a, 's>, String> {
        let solver = Solver::new(&sorted(saturation.nodes(), &saturation.edges), &saturation.edges);
        let mut choices =
            Choices { saturation, reach, solver, pairs: FxHashMap::default(), sources: FxHashMap::default() };
        let is_free = saturation.problem.shape.is_free;
        for (step, &pair) in saturation.open.iter().filter(|_| !is_free).enumerate() {
            choices.fit(allowance, step)?;
            choices.add_pair(pair);
        }
        for at in 0..saturation.ambiguous.len() {
            choices.add_read(at, allowance)?;
        }
        if !is_free {
            choices.add_updates(allowance)?;
        }
        Ok(choices)
    }

    /// Checks the memory, and at some steps the time.
    fn fit(&self, allowance: &Allowance, step: usize) -> Result<(), String> {
        if self.solver.bytes() > allowance.bytes() {
            return Err("the open choices of writers and sources need too much memory; allow more".to_owned());
        }
        allowance
            .check_time(step)
            .map_err(|Late| "time ran out while listing the open choices; allow more time".to_owned())
    }

    /// Searches for an order of all transactions.
    pub(crate) fn decide(&mut self, allowance: &Allowance) -> Ending {
        let (saturation, pairs, sources) = (self.saturation, &self.pairs, &self.sources);
        let (reach, known) = (self.reach, &saturation.edges);
        let is_checked =
            matches!(saturation.problem.shape.overwritten, Overwritten::NoWay | Overwritten::EdgeOfWriters);
        self.solver.solve(allowance, |solver| {
            if !is_checked && !saturation.problem.shape.is_free {
                return Ok(Vec::new());
            }
            let check = Check { saturation, pairs, sources, reach };
            if saturation.problem.shape.is_free {
                return check.contradictory_sources(solver, allowance);
            }
            check.forbidden_paths(solver, known, allowance)
        })
    }

    /// Returns the transactions whose open choices were involved in cycles.
    pub(crate) fn blamed(&self) -> Vec<u32> {
        let blamed = |variable: u32| self.solver.blamed[variable as usize];
        let mut rows: Vec<u32> = Vec::new();
        for (&(one, other), _) in self.pairs.iter().filter(|(_, variable)| blamed(**variable)) {
            rows.extend([one, other]);
        }
        let versions = self.saturation.problem.versions;
        for ambiguous in &self.saturation.ambiguous {
            rows.push(versions.reads()[ambiguous.read as usize].row);
            rows.extend(ambiguous.candidates.iter().filter(|row| **row != INITIAL));
        }
        rows.sort_unstable();
        rows.dedup();
        rows
    }

    fn add_pair(&mut self, pair: Pair) {
        let (one, other) = self.saturation.writer(pair);
        let name = (one.min(other), one.max(other));
        let solver = &mut self.solver;
        let variable = *self.pairs.entry(name).or_insert_with(|| solver.variable(None));
        for (first, second) in [(one, other), (other, one)] {
            let literal = Literal::new(variable, first == name.0);
            self.add_order(literal, pair.key, first, second);
        }
    }

    /// Adds the edges that follow from an order of two writers and are not implied yet.
    fn add_order(&mut self, literal: Literal, key: u32, first: u32, second: u32) {
        let (saturation, shape) = (self.saturation, self.saturation.problem.shape);
        let (from, to) = (shape.commit(first), shape.overwrites(second));
        if !self.reach.leads(from, to) && !self.solver.edges_of(literal).contains(&(from, to)) {
            self.solver.edge(literal, from, to);
        }
        let to = shape.commit(second);
        for &reader in &saturation.readers[saturation.slot(first, key)] {
            let from = shape.begin(reader);
            if reader != second && saturation.is_edge(reader) && !self.reach.leads(from, to) {
                self.solver.edge(literal, from, to);
            }
        }
    }

    fn earlier(&self, key: u32, one: u32, other: u32) -> Earlier {
        Check { saturation: self.saturation, pairs: &self.pairs, sources: &self.sources, reach: self.reach }
            .earlier(key, one, other)
    }

    /// Adds the variables of an ambiguous read, and the edges that follow from each of its possible sources.
    fn add_read(&mut self, at: usize, allowance: &Allowance) -> Result<(), String> {
        let saturation = self.saturation;
        let shape = saturation.problem.shape;
        let versions = saturation.problem.versions;
        let ambiguous = &saturation.ambiguous[at];
        let read = versions.reads()[ambiguous.read as usize];

        // Exactly one candidate is the source.
        let first = self.solver.variables();
        self.sources.insert(ambiguous.read, first);
        for _ in &ambiguous.candidates {
            self.solver.variable(Some(true));
        }
        let literals: Vec<Literal> =
            (0..ambiguous.candidates.len() as u32).map(|at| Literal::new(first + at, true)).collect();
        self.solver.clause(&literals);
        for (at, &one) in literals.iter().enumerate() {
            self.fit(allowance, at)?;
            for &other in &literals[at + 1..] {
                self.solver.clause(&[!one, !other]);
            }
        }

        for (&literal, &source) in literals.iter().zip(&ambiguous.candidates) {
            self.fit(allowance, 0)?;
            if source != INITIAL {
                shape.read(source, read.row).for_each(|(from, to)| self.solver.edge(literal, from, to));
            }
            if !saturation.is_edge(read.row) {
                continue;
            }

            // The reader comes before each writer that is later than its source.
            for &other in &versions.keys[read.key as usize].writers {
                if other == source || other == read.row {
                    continue;
                }
                let from = shape.begin(read.row);
                let to = shape.commit(other);
                if self.reach.leads(from, to) {
                    continue;
                }
                match self.earlier(read.key, source, other) {
                    Earlier::Known(true) => self.solver.edge(literal, from, to),
                    Earlier::Known(false) => {}
                    Earlier::If(order) => {
                        // An edge depends on a single literal, so a new variable stands for both conditions.
                        let both = Literal::new(self.solver.variable(Some(false)), true);
                        self.solver.edge(both, from, to);
                        self.solver.clause(&[!literal, !order, both]);
                    }
                }
            }
        }
        Ok(())
    }

    /// Adds the rule against lost updates: if a writer came before an update that did not see it, the writer also came
    /// before the version that the update read.
    fn add_updates(&mut self, allowance: &Allowance) -> Result<(), String> {
        let saturation = self.saturation;
        for (at, read) in (0..).zip(saturation.problem.versions.reads()) {
            let possibly_lost = saturation.possibly_lost(at);
            let possibly_seen = self.possibly_seen(at);
            if possibly_lost.is_empty() && possibly_seen.is_empty() {
                continue;
            }

            for (is_chosen, source) in self.sources_of(at) {
                self.fit(allowance, 0)?;

                // The clauses apply only if the read has this source.
                let unless: Vec<Literal> = is_chosen.map(|literal| !literal).into_iter().collect();
                for &writer in possibly_lost.iter().filter(|writer| **writer != source) {
                    self.add_update_if_earlier(&unless, read, writer, source);
                }
                for &(is_seen, writer) in possibly_seen.iter().filter(|(_, writer)| *writer != source) {
                    self.add_update(&[&unless[..], &[!is_seen]].concat(), read.key, writer, source);
                }
            }
        }
        Ok(())
    }

    /// Returns the possible sources of any read. A certain source has no literal.
    fn sources_of(&self, read: u32) -> Vec<(Option<Literal>, u32)> {
        match self.saturation.sources[read as usize] {
            Some(source) => vec![(None, source)],
            None => self.possible_sources(read).into_iter().map(|(literal, source)| (Some(literal), source)).collect(),
        }
    }

    /// Returns the possible sources of an ambiguous read, each with its literal.
    fn possible_sources(&self, read: u32) -> Vec<(Literal, u32)> {
        let place = self.saturation.ambiguous.binary_search_by_key(&read, |ambiguous| ambiguous.read);
        let (Ok(place), Some(&first)) = (place, self.sources.get(&read)) else { return Vec::new() };
        let literals = (first..).map(|variable| Literal::new(variable, true));
        literals.zip(self.saturation.ambiguous[place].candidates.iter().copied()).collect()
    }

    /// Returns writers of the key that the transaction would see if another of its ambiguous reads had them as the
    /// source, for levels to which that matters.
    fn possibly_seen(&self, at: u32) -> Vec<(Literal, u32)> {
        let versions = self.saturation.problem.versions;
        if self.saturation.problem.shape.updates != Updates::OfAllKeys || self.sources.is_empty() {
            return Vec::new();
        }
        let read = versions.reads()[at as usize];
        let first = versions.first_read_of(read.row) as u32;
        let others = (first..first + versions.reads_of(read.row).len() as u32).filter(|other| *other != at);
        let seen = others.flat_map(|other| self.possible_sources(other));
        seen.filter(|(_, seen)| *seen != INITIAL && versions.slot(*seen, read.key).is_some()).collect()
    }

    /// Like [`Self::add_update`], but the clause applies only if `unseen` came before the reading transaction.
    fn add_update_if_earlier(&mut self, unless: &[Literal], read: &Read, unseen: u32, source: u32) {
        match self.earlier(read.key, unseen, read.row) {
            Earlier::Known(false) => {}
            Earlier::Known(true) => self.add_update(unless, read.key, unseen, source),
            Earlier::If(literal) => self.add_update(&[unless, &[!literal]].concat(), read.key, unseen, source),
        }
    }

    /// Adds a clause: `unseen` came before `source`, unless one of the literals is true.
    fn add_update(&mut self, unless: &[Literal], key: u32, unseen: u32, source: u32) {
        match self.earlier(key, unseen, source) {
            Earlier::Known(true) => {}
            Earlier::Known(false) => self.solver.clause(unless),
            Earlier::If(literal) => self.solver.clause(&[unless, &[literal]].concat()),
        }
    }
}

/// Checks complete assignments.
struct Check<'a, 's> {
    saturation: &'a Saturation<'s>,
    pairs: &'a FxHashMap<(u32, u32), u32>,
    sources: &'a FxHashMap<u32, u32>,
    reach: &'a Reach,
}

impl Check<'_, '_> {
    fn earlier(&self, key: u32, one: u32, other: u32) -> Earlier {
        if one == INITIAL || other == INITIAL {
            return Earlier::Known(one == INITIAL);
        }
        let name = (one.min(other), one.max(other));
        if let Some(&variable) = self.pairs.get(&name) {
            return Earlier::If(Literal::new(variable, one == name.0));
        }
        let of_key = &self.saturation.problem.versions.keys[key as usize];
        let known = of_key.place(one).zip(of_key.place(other)).and_then(|(one, other)| of_key.before(one, other));
        let shape = self.saturation.problem.shape;
        Earlier::Known(known.unwrap_or_else(|| self.reach.leads(shape.overwrites(one), shape.commit(other))))
    }

    /// Returns the source of a read in the current assignment, with its literal if it was chosen.
    fn chosen(&self, solver: &Solver, read: u32) -> Option<(Option<Literal>, u32)> {
        if let Some(source) = self.saturation.sources[read as usize] {
            return Some((None, source));
        }
        let first = *self.sources.get(&read)?;
        let at = self.saturation.ambiguous.binary_search_by_key(&read, |ambiguous| ambiguous.read).ok()?;
        let literals = (first..).map(|variable| Literal::new(variable, true));
        let mut chosen = literals.zip(&self.saturation.ambiguous[at].candidates);
        let (literal, &source) = chosen.find(|(literal, _)| solver.of(*literal) == Some(true))?;
        Some((Some(literal), source))
    }

    /// For levels that only depend on the sources: returns the literals of chosen sources that contradict each other.
    fn contradictory_sources(&self, solver: &Solver, allowance: &Allowance) -> Result<Vec<Vec<Literal>>, Late> {
        let problem = self.saturation.problem;
        let chosen: Vec<Option<(Option<Literal>, u32)>> =
            (0..problem.versions.reads().len() as u32).map(|read| self.chosen(solver, read)).collect();
        if chosen.iter().flatten().all(|(literal, _)| literal.is_none()) {
            return Ok(Vec::new());
        }

        // Saturate again, with the chosen sources as known edges.
        let versions = problem.versions.with_sources(|read| chosen[read].map_or(INITIAL, |(_, source)| source));
        let repeated = problem.versions.reads().iter().zip(&chosen).filter(|(read, _)| read.is_repeated);
        let chosen_edges: Vec<Dependency> = repeated
            .filter_map(|(read, chosen)| Some((read, (*chosen)?.1)))
            .filter(|(_, source)| *source != INITIAL)
            .map(|(read, from)| Dependency { from, to: read.row, kind: Kind::WriteRead, key: read.key })
            .collect();
        let known = [problem.known, &chosen_edges].concat();
        let with_choices = Problem { versions: &versions, known: &known, ..*problem };
        let mut saturation = Saturation::new(&with_choices);
        let contradiction = match saturation.run(allowance) {
            End::Contradiction(contradiction) => contradiction,
            End::Fixpoint => return Ok(Vec::new()),
            End::GaveUp(_) => return Err(Late),
        };

        // Blame the choices of the transactions in the proof, or all choices if those made none.
        let rows = Proof::new(&saturation, &contradiction).rows();
        let literals =
            || versions.reads().iter().zip(&chosen).filter_map(|(read, chosen)| Some((read.row, (*chosen)?.0?)));
        let mut wrong: Vec<Literal> =
            literals().filter(|(row, _)| rows.binary_search(row).is_ok()).map(|(_, literal)| literal).collect();
        if wrong.is_empty() {
            wrong = literals().map(|(_, literal)| literal).collect();
        }
        Ok(vec![wrong])
    }

    /// Returns the literals of paths from a writer to a reader of the version that it overwrote.
    fn forbidden_paths(
        &self,
        solver: &mut Solver,
        known: &[(u32, u32)],
        allowance: &Allowance,
    ) -> Result<Vec<Vec<Literal>>, Late> {
        let (shape, versions) = (self.saturation.problem.shape, self.saturation.problem.versions);
        let reach = Reach::new(&solver.order(), &solver.edges_now(known), allowance).map_err(|_| Late)?;
        let mut wrong = Vec::new();
        for (at, read) in (0..).zip(versions.reads()) {
            if self.saturation.is_edge(read.row) {
                continue;
            }
            let Some((shows, source)) = self.chosen(solver, at) else { continue };
            for &other in &versions.keys[read.key as usize].writers {
                let is_other = other != source && other != read.row;
                if !is_other || !reach.leads(shape.shown(other), shape.begin(read.row)) {
                    continue;
                }
                let order = match self.earlier(read.key, source, other) {
                    Earlier::Known(false) => continue,
                    Earlier::Known(true) => None,
                    Earlier::If(literal) if solver.of(literal) == Some(true) => Some(literal),
                    Earlier::If(_) => continue,
                };
                let Some(mut together) = solver.path(shape.shown(other), shape.begin(read.row)) else { continue };
                together.extend(shows.into_iter().chain(order));
                together.sort_unstable();
                together.dedup();
                wrong.push(together);
                if wrong.len() >= AT_ONCE {
                    return Ok(wrong);
                }
            }
        }
        Ok(wrong)
    }
}
