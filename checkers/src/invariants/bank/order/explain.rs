//! Explains why the transfers and reads of a bank have no order, with as few of them as possible.

use std::cmp::Reverse;

use crate::history::{NEVER, Operation};
use crate::invariants::objects::anomaly;
use crate::sorting::SharedSort;
use crate::verdict::Anomaly;

use super::{Ledger, SearchResult, Step, search};

/// Number of earlier reads that are tried as the second half of a proof.
const MAX_WITNESSES: usize = 64;
/// Proofs with more steps are not reduced; they contain only the steps close to the read.
const MAX_REDUCED: usize = 36;

/// Steps that have no order.
struct Contradiction<'a> {
    read: Step<'a>,
    /// The only other read among the steps, if the contradiction is between two reads.
    witness: Option<Step<'a>>,
    steps: Vec<Step<'a>>,
    /// The initial balances, if the contradiction uses them.
    opening: Option<u128>,
}

impl<'a> Ledger<'a> {
    /// Explains why the events up to the completion of a read have no order. If possible, the explanation needs only
    /// one earlier read.
    pub(super) fn explain(&self, read: usize, name: &str) -> Anomaly {
        let contradiction = self.contradiction(self.steps[read]);
        let opened = contradiction.opening.and(self.opened);

        let mut anomaly = contradiction.into_anomaly(name);
        anomaly.proof.extend(opened.map(Operation::id));
        anomaly.proof.sort_unstable();
        anomaly
    }

    fn contradiction(&self, read: Step<'a>) -> Contradiction<'a> {
        let begun = self.steps.iter().copied().filter(|step| step.invoked < read.completed);
        let mut witnesses: Vec<Step<'a>> = begun.clone().filter(|step| step.is_read && !step.is(read)).collect();
        witnesses.shared_sort_by_key(|witness| Reverse(witness.completed));

        for witness in witnesses.into_iter().take(MAX_WITNESSES) {
            let steps = self.without_other_reads(read, Some(witness));
            if has_no_order(&steps, None) {
                return Contradiction { read, witness: Some(witness), steps, opening: None };
            }
        }

        if self.opened.is_some() {
            let steps = self.without_other_reads(read, None);
            if has_no_order(&steps, self.opening) {
                return Contradiction { read, witness: None, steps, opening: self.opening };
            }
        }

        // Rarely, the proof needs more than two reads.
        Contradiction { read, witness: None, steps: begun.collect(), opening: self.opening }
    }

    /// Returns these reads, and the transfers that began before the last of them completed.
    fn without_other_reads(&self, read: Step<'a>, witness: Option<Step<'a>>) -> Vec<Step<'a>> {
        let end = witness.map_or(read.completed, |witness| witness.completed.max(read.completed));
        let begun = self.steps.iter().copied().filter(|step| step.invoked < end);
        begun.filter(|step| !step.is_read || step.is(read) || witness.is_some_and(|witness| step.is(witness))).collect()
    }
}

impl Contradiction<'_> {
    fn into_anomaly(mut self, name: &str) -> Anomaly {
        let read = self.read;
        let unreduced = self.steps.len() > MAX_REDUCED;
        let missed = if unreduced {
            let from = self.witness.map_or(0, |witness| witness.invoked.min(read.invoked));
            self.steps.retain(|step| step.completed > from);
            None
        } else {
            self.reduce();
            self.steps.iter().find(|step| step.is_certain_transfer() && step.completed < read.invoked)
        };

        let why = match (missed, self.witness) {
            (Some(Step { operation, .. }), _) => format!(
                "the transfer {} is missing, which client {} had completed {}",
                operation.argument(),
                operation.client(),
                operation.ended()
            ),
            (None, Some(witness)) => {
                format!("no transfers explain the difference to another read: {}", found(witness.operation, name))
            }
            (None, None) => "no transfers explain these balances".to_owned(),
        };
        let sentence = format!("{}, but {why}", found(read.operation, name));

        let kind = if missed.is_some() { "stale-read" } else { "unexplained-balances" };
        let proof = self.steps.iter().filter(|step| step.is_read || step.is_certain_transfer());
        Anomaly { unreduced, ..anomaly(kind, proof.map(|step| step.operation), sentence) }
    }

    /// Removes other reads and makes transfers optional, as long as there is still no order.
    fn reduce(&mut self) {
        let mut at = 0;
        while let Some(&step) = self.steps.get(at) {
            if step.is_read && !step.is(self.read) {
                self.steps.remove(at);
                if has_no_order(&self.steps, self.opening) {
                    continue;
                }
                self.steps.insert(at, step);
            } else if step.is_certain_transfer() {
                self.steps[at].completed = NEVER;
                if !has_no_order(&self.steps, self.opening) {
                    self.steps[at] = step;
                }
            }
            at += 1;
        }
    }
}

impl Step<'_> {
    fn is(&self, other: Step<'_>) -> bool {
        self.operation.id() == other.operation.id()
    }

    fn is_certain_transfer(&self) -> bool {
        !self.is_read && self.completed != NEVER
    }
}

/// False also if the search gives up.
fn has_no_order(steps: &[Step<'_>], opening: Option<u128>) -> bool {
    matches!(search(steps, opening), SearchResult::NoOrder(_))
}

fn found(read: Operation<'_>, name: &str) -> String {
    format!("client {} found {} in the accounts{name} {}", read.client(), read.result(), read.ended())
}
