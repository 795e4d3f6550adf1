//! The traits that each kind of fault implements. The rest of the program asks them, and keeps no lists of its own,
//! except where the order of a list decides a draw.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{AnyFault, Cluster, Draw, FaultKind, Group, Impact, Need, Runner, Tag};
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
    const RUNNERS: &[Runner];
    const NEEDS: &[Need];
    const TAGS: &[Tag];

    /// Draws the parameters.
    fn draw(draw: &mut Draw<'_>) -> Self;

    /// The nodes and roles in the parameters. No name may occur twice within a group.
    fn groups(&self) -> Vec<&[String]>;

    /// The effect when the fault begins.
    fn begin(&self, cluster: &Cluster) -> Impact;

    /// Checks the parameters, except for unknown node names.
    fn check(&self, _nodes: &[String]) -> Result<(), String> {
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
    fn milder(&self) -> Option<AnyFault> {
        None
    }

    /// The parameter that grows with the timeouts of the system, in milliseconds of true time.
    fn delay_or_period(&mut self) -> Option<&mut u64> {
        None
    }
}

/// A family that the released [`FaultKind`] lacks. A plan stores its name and its additional parameters apart.
pub(super) trait Refinement: FaultFamily + Serialize + DeserializeOwned {
    /// The nearest released fault. This family must have all of its parameters, under the same names.
    fn stored(&self) -> FaultKind;
}

/// Checks an integer parameter of a plan.
pub(super) fn between(name: &str, found: u64, least: u64, most: u64) -> Result<(), String> {
    match (least..=most).contains(&found) {
        true => Ok(()),
        false => Err(format!("found {name} {found}, expected {least} to {most}")),
    }
}

/// Checks a probability in a plan.
pub(super) fn probability(found: f64) -> Result<(), String> {
    if (0.0..=1.0).contains(&found) { Ok(()) } else { Err(format!("found probability {found}, expected 0 to 1")) }
}

/// Checks that no name occurs twice.
pub(super) fn distinct(names: &[String]) -> Result<(), String> {
    match (1..names.len()).find(|at| names[..*at].contains(&names[*at])) {
        Some(at) => Err(format!("{} is listed twice", names[at])),
        None => Ok(()),
    }
}
