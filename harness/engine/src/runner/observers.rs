//! Feeds the events of nodes and clients to the system's own invariants.

use shakedown_checkers::Claim;
use shakedown_system::{Invariant, Observation};

use super::{Finding, host_name};
use crate::simulation::host_context::TraceEvent;

pub(super) struct Observers {
    /// Each invariant, with a flag that is set once it is broken. Only its first violation is reported.
    invariants: Vec<(Box<dyn Invariant>, bool)>,
    nodes: Vec<String>,
}

impl Observers {
    pub fn new(invariants: Vec<Box<dyn Invariant>>, nodes: &[String]) -> Observers {
        let invariants = invariants.into_iter().map(|invariant| (invariant, false)).collect();
        Observers { invariants, nodes: nodes.to_vec() }
    }

    pub fn know(&self, name: &str) -> bool {
        self.invariants.iter().any(|(invariant, _)| invariant.name() == name)
    }

    /// Adds a finding for each invariant that the event breaks.
    pub fn observe(&mut self, event: &TraceEvent, findings: &mut Vec<Finding>) {
        let observed = Observed { event, nodes: &self.nodes };
        for (invariant, broken) in self.invariants.iter_mut().filter(|(_, broken)| !*broken) {
            if let Err(violation) = invariant.observe(&observed) {
                *broken = true;
                let (name, claim) = (invariant.name(), invariant.claim());
                findings.push(Finding { name, claim, sentence: violation.0, at: event.time });
            }
        }
    }

    /// Adds a finding for each invariant that is still unmet at the end, after all nodes were healed and have answered.
    pub fn finish(&mut self, at: u64, findings: &mut Vec<Finding>) {
        for (invariant, _) in self.invariants.iter_mut().filter(|(_, broken)| !*broken) {
            if let Err(violation) = invariant.finish() {
                let (name, claim) = (invariant.name(), invariant.claim());
                findings.push(Finding { name, claim, sentence: violation.0, at });
            }
        }
    }

    /// The claims whose invariants checked something.
    pub fn judged(&self) -> Vec<Claim> {
        let judged = self.invariants.iter().filter(|(invariant, _)| invariant.judged() > 0);
        judged.filter_map(|(invariant, _)| invariant.claim()).collect()
    }

    pub fn figures(&self) -> Vec<(&'static str, u64)> {
        self.invariants.iter().flat_map(|(invariant, _)| invariant.figures()).collect()
    }
}

struct Observed<'a> {
    event: &'a TraceEvent,
    nodes: &'a [String],
}

impl Observation for Observed<'_> {
    fn at(&self) -> u64 {
        self.event.time
    }

    fn node(&self) -> &str {
        host_name(self.nodes, self.event.host)
    }

    fn event(&self) -> &str {
        self.event.event
    }

    fn number(&self, field: &str) -> Option<u64> {
        self.event.number(field)
    }

    fn text(&self, field: &str) -> Option<&str> {
        self.event.text(field)
    }
}
