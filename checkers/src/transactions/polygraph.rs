//! Decides levels for **registers whose version order is unknown**, by looking for an order of the writers of each key.
//!
//! ```text
//!   known      sessions, real time, reads-from, the initial state before everything
//!   forced     an order of two writers is impossible if its edges close a cycle    saturation.rs
//!   chosen     the rest: a search that learns from each cycle                      choices.rs, solver.rs
//!   reported   the fewest transactions that contradict each other                  subset.rs, proof.rs, alternatives.rs
//! ```
//!
//! A level holds exactly when some order of the writers of each key, and some source for each read, make the graph of
//! that level ([`shape`]) acyclic. So `valid` means that an order was found, and `invalid` that there is none. For most
//! histories of correct stores, one greedy pass finds an order ([`schedule`]); most others are decided by forced
//! orders.
//!
//! *Sources:* polygraphs are due to Papadimitriou (JACM 1979), who also proved the problem NP-complete. See also Cobra
//! (OSDI 2020), PolySI (VLDB 2023) and Viper (EuroSys 2023).

mod alternatives;
mod choices;
mod proof;
mod reach;
mod saturation;
pub(super) mod schedule;
pub(super) mod shape;
mod solver;
mod subset;
pub(super) mod versions;

use crate::History;
use crate::history::OperationId;
use crate::verdict::Anomaly;
use crate::words::counted;

use super::allowance::Allowance;
use super::dependencies::Dependency;
use super::explain::Explainer;

use choices::Choices;
use proof::Proof;
use saturation::{Contradiction, End, Problem, Saturation};
use shape::Shape;
use solver::Ending;
use subset::Subset;
use versions::{INITIAL, Versions};

/// The result for one level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Valid,
    Invalid(Box<Anomaly>),
    Unknown(String),
}

/// The transactions of a history, and the facts that do not depend on the level.
pub(super) struct Case<'a, 'h> {
    pub history: &'h History,
    pub versions: &'a Versions,
    pub writes: &'a [bool],
    /// All known edges, including time, among transactions, the nodes of fans, and the instants from `instants` on.
    pub known: &'a [Dependency],
    pub instants: u32,
    pub nodes: u32,
    /// Version orders that the system guarantees.
    pub guaranteed: &'a [Dependency],
    pub explainer: &'a Explainer<'a, 'h>,
}

/// The result for one problem.
enum Solution {
    Order,
    Contradiction(Contradiction),
    /// No choice leaves an order. Holds the transactions that the search encountered.
    NoChoice(Vec<u32>),
    GaveUp(String),
}

impl<'a> Case<'a, '_> {
    fn problem(&self, shape: Shape) -> Problem<'a> {
        Problem {
            shape,
            versions: self.versions,
            writes: self.writes,
            known: self.known,
            instants: self.instants,
            nodes: self.nodes,
        }
    }
}

/// Returns true if an order for a level is found. False proves nothing.
pub(super) fn is_found(case: &Case<'_, '_>, shape: Shape, allowance: &Allowance) -> bool {
    matches!(solve(&mut Saturation::new(&case.problem(shape)), allowance), Solution::Order)
}

/// Decides a level, given by its shape.
pub(super) fn decide(case: &Case<'_, '_>, shape: Shape, allowance: &Allowance) -> Decision {
    let problem = case.problem(shape);
    let mut saturation = Saturation::new(&problem);
    match solve(&mut saturation, allowance) {
        Solution::Order => Decision::Valid,
        Solution::GaveUp(reason) => Decision::Unknown(reason),
        Solution::Contradiction(contradiction) => {
            let rows = Proof::new(&saturation, &contradiction).rows();
            drop(saturation);
            Decision::Invalid(Box::new(explain(case, shape, rows, allowance)))
        }
        Solution::NoChoice(rows) => {
            drop(saturation);
            Decision::Invalid(Box::new(explain(case, shape, rows, allowance)))
        }
    }
}

/// Infers the forced orders, then searches among the choices that remain.
fn solve(saturation: &mut Saturation<'_>, allowance: &Allowance) -> Solution {
    match saturation.run(allowance) {
        End::GaveUp(reason) => return Solution::GaveUp(reason),
        End::Contradiction(contradiction) => return Solution::Contradiction(contradiction),
        End::Fixpoint => {}
    }
    let Some(reach) = saturation.reach.take() else { return Solution::GaveUp("nothing was inferred".to_owned()) };
    let mut choices = match Choices::new(saturation, &reach, allowance) {
        Ok(choices) => choices,
        Err(reason) => return Solution::GaveUp(reason),
    };
    match choices.decide(allowance) {
        Ending::Found => Solution::Order,
        Ending::None => Solution::NoChoice(choices.blamed()),
        Ending::GaveUp(reason) => Solution::GaveUp(reason),
    }
}

/// Proofs with more transactions are not reduced.
const MAX_ROWS: usize = 300;

/// Reports a contradiction, reduced to as few transactions as possible.
fn explain(case: &Case<'_, '_>, shape: Shape, mut rows: Vec<u32>, allowance: &Allowance) -> Anomaly {
    let mut subset = Subset::new(case.history, case.versions, &rows, case.guaranteed, shape.time);
    while !is_contradictory(&subset, shape, allowance) {
        // The sources of their reads, and the readers of their writes, are needed as well.
        let more = with_neighbours(case.versions, &rows);
        if more.len() == rows.len() || more.len() > MAX_ROWS || allowance.is_late() {
            return unreduced(rows);
        }
        rows = more;
        subset = Subset::new(case.history, case.versions, &rows, case.guaranteed, shape.time);
    }
    if subset.rows.len() > MAX_ROWS {
        return unreduced(rows);
    }

    // Drop each transaction without which the rest still has no order.
    let mut is_reduced = true;
    let mut at = subset.rows.len();
    while at > 0 {
        at -= 1;
        if allowance.is_late() {
            is_reduced = false;
            break;
        }
        let fewer = subset.without(at);
        if is_contradictory(&fewer, shape, allowance) {
            subset = fewer;
        }
    }

    let problem = subset.problem(shape);
    let mut saturation = Saturation::new(&problem);
    let anomaly = match solve(&mut saturation, allowance) {
        Solution::Contradiction(contradiction) => {
            Proof::new(&saturation, &contradiction).explain(case.explainer, &subset.rows)
        }
        _ => alternatives::explain(&problem, case.explainer, &subset.rows, allowance),
    };
    Anomaly { unreduced: anomaly.unreduced || !is_reduced, ..anomaly }
}

/// Adds the transactions that these read from, and those that read from them. Sorted.
fn with_neighbours(versions: &Versions, rows: &[u32]) -> Vec<u32> {
    let is_there = |row: &u32| rows.binary_search(row).is_ok();
    let mut all = rows.to_vec();
    for read in versions.reads() {
        let sources = versions.candidates(read);
        if is_there(&read.row) || sources.iter().any(is_there) {
            all.push(read.row);
            all.extend(sources.iter().filter(|source| **source != INITIAL));
        }
    }
    all.sort_unstable();
    all.dedup();
    all
}

fn is_contradictory(subset: &Subset, shape: Shape, allowance: &Allowance) -> bool {
    let problem = subset.problem(shape);
    matches!(solve(&mut Saturation::new(&problem), allowance), Solution::Contradiction(_) | Solution::NoChoice(_))
}

fn unreduced(rows: Vec<u32>) -> Anomaly {
    Anomaly {
        name: NO_ORDER,
        sentence: format!(
            "no order of the writes to each key explains what {} read",
            counted(rows.len(), "transaction")
        ),
        proof: rows.into_iter().map(OperationId).collect(),
        unreduced: true,
        ..Anomaly::default()
    }
}

/// The name of a violation that has none of its own.
const NO_ORDER: &str = "no-version-order";
