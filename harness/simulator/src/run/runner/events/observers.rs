//! Feeds the events of nodes and clients to the system's own invariants.

use shakedown_checkers::measure::{Measure, Unit};
use shakedown_checkers::{Claim, History};
use shakedown_system::{Invariant, Observation, Violation};

use crate::plan::{Plan, Slowdown};
use crate::run::runner::{Finding, host_name};
use crate::simulation::host::host_context::TraceEvent;

pub(crate) struct Observers {
    observers: Vec<Observer>,
    nodes: Vec<String>,
    /// Invariants compare times with the system's timeouts, so their time passes as slowly as the system's.
    slowdown: Slowdown,
    /// The number of events so far.
    position: usize,
    /// The positions of the events that prove each violation, with the name of its invariant.
    pub evidence: Vec<(&'static str, usize)>,
}

struct Observer {
    invariant: Box<dyn Invariant>,
    /// Only the first violation of an invariant is reported.
    is_broken: bool,
}

impl Observer {
    /// Records a violation at the time `at`, with the events that the invariant names as its proof.
    fn report(
        &mut self,
        violation: Violation,
        at: u64,
        findings: &mut Vec<Finding>,
        evidence: &mut Vec<(&'static str, usize)>,
    ) {
        self.is_broken = true;

        let name = self.invariant.name();
        findings.push(Finding { name, claim: self.invariant.claim(), sentence: violation.0, at });
        for position in self.invariant.evidence() {
            evidence.push((name, position));
        }
    }
}

impl Observers {
    pub(crate) fn new(invariants: Vec<Box<dyn Invariant>>, plan: &Plan) -> Observers {
        Observers {
            observers: invariants.into_iter().map(|invariant| Observer { invariant, is_broken: false }).collect(),
            nodes: plan.nodes.clone(),
            slowdown: plan.slowdown(),
            position: 0,
            evidence: Vec::new(),
        }
    }

    fn invariants(&self) -> impl Iterator<Item = &dyn Invariant> {
        self.observers.iter().map(|observer| observer.invariant.as_ref())
    }

    pub(crate) fn has_invariant(&self, name: &str) -> bool {
        self.invariants().any(|invariant| invariant.name() == name)
    }

    /// Adds a finding for each invariant that the event breaks.
    pub(crate) fn observe(&mut self, event: &TraceEvent, findings: &mut Vec<Finding>) {
        let observed = Observed { event, position: self.position, nodes: &self.nodes, slowdown: self.slowdown };
        for observer in self.observers.iter_mut().filter(|observer| !observer.is_broken) {
            if let Err(violation) = observer.invariant.observe(&observed) {
                observer.report(violation, event.time, findings, &mut self.evidence);
                // The event that broke the invariant is always part of the proof.
                self.evidence.push((observer.invariant.name(), self.position));
            }
        }
        self.position += 1;
    }

    /// True if an invariant that still holds waits for something to happen.
    pub(crate) fn are_waiting(&self) -> bool {
        self.observers.iter().any(|observer| !observer.is_broken && observer.invariant.is_waiting())
    }

    /// Adds a finding for each invariant that is still unmet at the end, after all nodes were healed and have answered.
    pub(crate) fn finish(&mut self, at: u64, findings: &mut Vec<Finding>) {
        self.check(at, findings, |invariant| invariant.finish());
    }

    /// Adds a finding for each invariant that the history breaks.
    pub(crate) fn check_history(&mut self, history: &History, at: u64, findings: &mut Vec<Finding>) {
        let slowdown = self.slowdown.rounded_up();
        self.check(at, findings, |invariant| invariant.check_history(history, slowdown));
    }

    /// Applies a check to each invariant that still holds.
    fn check(
        &mut self,
        at: u64,
        findings: &mut Vec<Finding>,
        check: impl Fn(&mut dyn Invariant) -> Result<(), Violation>,
    ) {
        for observer in self.observers.iter_mut().filter(|observer| !observer.is_broken) {
            if let Err(violation) = check(observer.invariant.as_mut()) {
                observer.report(violation, at, findings, &mut self.evidence);
            }
        }
    }

    /// The claims whose invariants had no occasion to fail.
    pub(crate) fn unexercised(&self) -> Vec<Claim> {
        let unexercised = self.invariants().filter(|invariant| !invariant.is_exercised());
        unexercised.filter_map(|invariant| invariant.claim()).collect()
    }

    /// The claims whose invariants have checked at least one case.
    pub(crate) fn judged(&self) -> Vec<Claim> {
        let judged = self.invariants().filter(|invariant| invariant.judged() > 0);
        judged.filter_map(|invariant| invariant.claim()).collect()
    }

    /// The statistics of all invariants.
    pub(crate) fn figures(&self) -> Vec<(&'static str, u64)> {
        let mut figures: Vec<_> = self.invariants().flat_map(|invariant| invariant.figures()).collect();

        // The invariants have measured their durations on the system's slowed clock.
        for (name, figure) in &mut figures {
            if Measure::from_figure(name).unit == Unit::Nanoseconds {
                *figure = self.slowdown.to_simulated(*figure);
            }
        }
        figures
    }
}

/// An event as an invariant sees it.
struct Observed<'a> {
    event: &'a TraceEvent,
    position: usize,
    nodes: &'a [String],
    slowdown: Slowdown,
}

impl Observation for Observed<'_> {
    fn at(&self) -> u64 {
        self.slowdown.to_own(self.event.time)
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

    fn cluster_size(&self) -> Option<usize> {
        Some(self.nodes.len())
    }

    fn position(&self) -> usize {
        self.position
    }
}
