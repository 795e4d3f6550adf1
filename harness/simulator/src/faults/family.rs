//! The trait that each kind of fault implements. The rest of the program asks it, and keeps no lists of its own,
//! except where the order of a list decides a draw.

use super::{Cluster, Draw, Effect, FaultKind, Group, Injector, Need, Tag};
use crate::simulation::host::Host;

/// A family of faults: properties, parameters and effect.
pub(super) trait FaultFamily {
    /// The name on the command line and in plans.
    const NAME: &'static str;
    /// The name in histories, after `start-` and `stop-`.
    const NOTED_AS: &'static str = Self::NAME;
    /// One line for `shakedown list faults`, including what is not modelled.
    const SUMMARY: &'static str;
    const GROUP: Group;
    const INJECTORS: &[Injector];
    const NEEDS: &[Need];
    const TAGS: &[Tag];

    /// Draws the parameters.
    fn draw(draw: &mut Draw<'_>) -> Self;

    /// The nodes and roles in the parameters. No name may occur twice within a group.
    fn groups(&self) -> Vec<&[String]>;

    /// The effect when the fault begins.
    fn begin(&self, cluster: &Cluster) -> Effect;

    /// Checks the parameters, except for unknown node names.
    fn check(&self, _nodes: &[String]) -> Result<(), ParameterError> {
        Ok(())
    }

    /// The affected nodes: by default those of the first group, or all if there is no group.
    fn targets(&self, cluster: &Cluster) -> Vec<Host> {
        match self.groups().first() {
            Some(names) => cluster.hosts(names),
            None => (0..cluster.nodes.len()).collect(),
        }
    }

    /// A short description, such as `n1 n2 | n3 n4 n5`.
    fn describe(&self, cluster: &Cluster) -> String {
        cluster.list(&self.groups().concat())
    }

    /// The same fault without one detail. If the milder fault does not cause a failure, the failure needs that detail.
    fn milder(&self) -> Option<FaultKind> {
        None
    }

    /// The parameter that grows with the timeouts of the system, in milliseconds of true time.
    fn delay_or_period(&mut self) -> Option<&mut u64> {
        None
    }
}

/// An invalid parameter of a fault in a plan.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum ParameterError {
    #[error("found {name} {found}, expected {least} to {most}")]
    OutOfRange { name: &'static str, found: f64, least: f64, most: f64 },
    #[error("{0} is listed twice")]
    Repeated(String),
    #[error("{0} is on two sides")]
    OnTwoSides(String),
    #[error("expected {0}")]
    Expected(&'static str),
}

pub(super) fn between(name: &'static str, found: u64, least: u64, most: u64) -> Result<(), ParameterError> {
    within(name, found as f64, least as f64, most as f64)
}

pub(super) fn probability(found: f64) -> Result<(), ParameterError> {
    within("probability", found, 0.0, 1.0)
}

pub(super) fn within(name: &'static str, found: f64, least: f64, most: f64) -> Result<(), ParameterError> {
    if (least..=most).contains(&found) { Ok(()) } else { Err(ParameterError::OutOfRange { name, found, least, most }) }
}

/// Checks that no name occurs twice.
pub(super) fn distinct(names: &[String]) -> Result<(), ParameterError> {
    match (1..names.len()).find(|at| names[..*at].contains(&names[*at])) {
        Some(at) => Err(ParameterError::Repeated(names[at].clone())),
        None => Ok(()),
    }
}
