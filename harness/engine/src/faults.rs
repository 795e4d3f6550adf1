//! The faults that a run can inject. Each family has a file with its parameters, how they are drawn and checked, its
//! effect, and its description.
//!
//! ```text
//!   Scenario ──draw──► FaultKind ──plan.json──► check ──► nemesis ──begin──► Effect: a rule for messages, stopped processes …
//! ```
//!
//! To add a fault, write its file and add it to the list at the end of this one. The compiler reports any missing part.

mod clients;
mod clock;
mod cluster;
mod delay;
mod disk;
mod draw;
mod effect;
mod flapping;
mod host_set;
mod late_message;
mod loss;
mod messages;
mod one_way;
mod operator;
mod partition;
mod pause;
mod process;
mod ring;
mod rollout;
mod twin;

use rand::RngExt;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};

use crate::simulation::host::Host;

pub use clients::{Burst, Churn};
pub use clock::{ClockDrift, ClockFreeze, ClockJump, ClockStrobe};
pub use cluster::{Cluster, THERE, is_of_clients};
pub use delay::Delay;
pub use disk::{DiskFull, FailingSync, LostEntry, LyingSync, Misread, Rot, SlowSync};
pub use draw::{Draw, Focus, largest_minority, one_of};
pub use effect::{ClockFault, DiskLoss, Effect, LinkRule, Release};
pub use flapping::Flapping;
pub use host_set::HostSet;
pub use late_message::LateMessage;
pub use loss::Loss;
pub use messages::{Corrupt, Duplicate, Reorder, Reset, SlowLink, Stall, Way};
pub use one_way::OneWay;
pub use operator::{Compact, EmptyCache, Reconfigure, Remove, Snapshot, Transfer};
pub use partition::Partition;
pub use pause::{Pause, SlowNode};
pub use process::{Crash, CrashLoop, Kill, PowerLoss, RollingRestart, Wipe};
pub use ring::{Bridge, Ring};
pub use rollout::{Flag, Rollback, Upgrade};
pub use twin::Twin;

#[doc(inline)]
pub use crate::simulation::{
    disk::DiskFault,
    host::{CLIENTS, HALVES},
};

/// The part of the cluster that a fault affects. `--faults network,clock` selects groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    /// Messages and TCP streams.
    Network,
    /// Processes.
    Process,
    /// Disks.
    Disk,
    /// Clocks.
    Clock,
    /// Clients.
    Clients,
    /// Requests of an operator, such as membership changes.
    Cluster,
    /// Changes of the version.
    Rollout,
}

impl Group {
    /// All groups with their names on the command line.
    pub const ALL: [(&'static str, Group); 7] = [
        ("network", Group::Network),
        ("process", Group::Process),
        ("disk", Group::Disk),
        ("clock", Group::Clock),
        ("clients", Group::Clients),
        ("cluster", Group::Cluster),
        ("rollout", Group::Rollout),
    ];
}

/// A family of faults: parameters, drawing, checks and effect.
trait FaultFamily: Clone + PartialEq + std::fmt::Debug {
    /// The name on the command line and in plans.
    const NAME: &'static str;
    /// One line for `shakedown list faults`, including what is not modelled.
    const SUMMARY: &'static str;
    const GROUP: Group;
    /// True if few systems guarantee anything under this fault. It is drawn only for systems that declare they tolerate
    /// it.
    const IS_BEYOND_MOST: bool = false;
    /// The smallest cluster on which the fault has an effect.
    const LEAST_NODES: usize = 1;
    /// True if the fault has no duration.
    const IS_INSTANT: bool = false;

    /// Draws the parameters.
    fn draw(draw: &mut Draw<'_>) -> Self;

    /// The nodes and roles in the parameters. No name may occur twice within a group.
    fn groups(&self) -> Vec<&[String]>;

    /// Checks the parameters, except for unknown node names.
    fn check(&self, nodes: &[String]) -> Result<(), String> {
        let _ = nodes;
        Ok(())
    }

    /// The affected nodes.
    fn targets(&self, cluster: &Cluster) -> Vec<Host>;

    /// The effect when the fault begins.
    fn begin(&self, cluster: &Cluster) -> Effect;

    /// A short description, such as `n1 n2 | n3 n4 n5`.
    fn describe(&self, cluster: &Cluster) -> String;

    /// The same fault without one detail. If the milder fault does not cause a failure, the failure needs that detail.
    fn milder(&self) -> Option<FaultKind> {
        None
    }
}

/// Checks an integer parameter of a plan.
fn between(name: &str, found: u64, least: u64, most: u64) -> Result<(), String> {
    match (least..=most).contains(&found) {
        true => Ok(()),
        false => Err(format!("found {name} {found}, expected {least} to {most}")),
    }
}

/// Checks a probability in a plan.
fn probability(found: f64) -> Result<(), String> {
    if (0.0..=1.0).contains(&found) { Ok(()) } else { Err(format!("found probability {found}, expected 0 to 1")) }
}

/// Generates everything that enumerates the families from one list.
macro_rules! families {
    ($($(#[$attribute:meta])* $family:ident)*) => {
        /// A fault with its parameters.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(tag = "kind", rename_all = "kebab-case")]
        #[expect(missing_docs, reason = "each is described where it is defined")]
        pub enum FaultKind {
            $($(#[$attribute])* $family($family),)*
        }

        impl FaultKind {
            /// The name and the one-line summary of every kind.
            pub const ALL: &[(&'static str, &'static str)] = &[$(($family::NAME, $family::SUMMARY),)*];

            /// The name on the command line and in plans.
            pub fn name(&self) -> &'static str {
                match self { $(FaultKind::$family(_) => $family::NAME,)* }
            }

            /// Draws a fault of the named kind. Returns nothing for an unknown name.
            pub fn draw(name: &str, mut draw: Draw<'_>) -> Option<FaultKind> {
                match name {
                    $(name if name == $family::NAME => Some(FaultKind::$family($family::draw(&mut draw))),)*
                    _ => None,
                }
            }

            /// The group of every kind, by name.
            pub const GROUPS: &[(&'static str, Group)] = &[$(($family::NAME, $family::GROUP),)*];

            /// The names of the kinds under which most systems keep their claims.
            pub fn ordinary() -> Vec<&'static str> {
                [$(($family::NAME, $family::IS_BEYOND_MOST),)*]
                    .into_iter()
                    .filter_map(|(name, beyond)| (!beyond).then_some(name))
                    .collect()
            }

            /// True if few systems guarantee anything under this kind of fault.
            pub fn is_beyond_most(name: &str) -> bool {
                match name {
                    $(name if name == $family::NAME => $family::IS_BEYOND_MOST,)*
                    _ => false,
                }
            }

            /// The group of a kind.
            pub fn group(name: &str) -> Option<Group> {
                Self::GROUPS.iter().find(|(known, _)| *known == name).map(|(_, group)| *group)
            }

            /// True if the fault has an effect on a cluster of this size.
            pub fn is_felt_by(name: &str, nodes: usize) -> bool {
                match name {
                    $(name if name == $family::NAME => nodes >= $family::LEAST_NODES,)*
                    _ => false,
                }
            }

            /// True if faults of this kind have no duration.
            pub fn is_instant(name: &str) -> bool {
                match name {
                    $(name if name == $family::NAME => $family::IS_INSTANT,)*
                    _ => false,
                }
            }

            /// The nodes and roles in the parameters. No name may occur twice within a group.
            pub fn groups(&self) -> Vec<&[String]> {
                match self { $(FaultKind::$family(fault) => fault.groups(),)* }
            }

            /// Checks the parameters.
            ///
            /// # Errors
            /// The first invalid parameter.
            pub fn check(&self, nodes: &[String]) -> Result<(), String> {
                for group in self.groups() {
                    if let Some(at) = (1..group.len()).find(|at| group[..*at].contains(&group[*at])) {
                        return Err(format!("{} is listed twice", group[at]));
                    }
                }
                match self { $(FaultKind::$family(fault) => fault.check(nodes),)* }
            }

            /// The affected nodes.
            pub fn targets(&self, cluster: &Cluster) -> Vec<Host> {
                match self { $(FaultKind::$family(fault) => fault.targets(cluster),)* }
            }

            /// The effect when the fault begins.
            pub fn begin(&self, cluster: &Cluster) -> Effect {
                match self { $(FaultKind::$family(fault) => fault.begin(cluster),)* }
            }

            /// A short description, such as `n1 n2 | n3 n4 n5`.
            pub fn describe(&self, cluster: &Cluster) -> String {
                match self { $(FaultKind::$family(fault) => fault.describe(cluster),)* }
            }

            /// The same fault without one detail, such as `kill` for `power-loss`.
            pub(crate) fn milder(&self) -> Option<FaultKind> {
                match self { $(FaultKind::$family(fault) => fault.milder(),)* }
            }
        }
    };
}

families! {
    Partition OneWay Ring Bridge Flapping SlowLink Loss Delay Reorder LateMessage Duplicate Corrupt Stall Reset
    Crash Kill Pause SlowNode RollingRestart CrashLoop Twin
    PowerLoss SlowSync FailingSync LyingSync
    // The name on the command line.
    #[serde(alias = "full")] DiskFull
    Misread Rot LostEntry Wipe
    ClockJump ClockDrift ClockStrobe ClockFreeze
    Churn Burst
    Transfer Snapshot Compact Remove Reconfigure EmptyCache
    Upgrade Rollback Flag
}

#[cfg(test)]
mod tests {
    use shakedown_system::FaultName;

    use super::FaultKind;

    #[test]
    fn plans_know_the_names_of_the_command_line() {
        for (name, _) in FaultKind::ALL {
            let fault: Result<FaultKind, _> = serde_json::from_value(serde_json::json!({"kind": name}));
            assert!(!fault.is_err_and(|error| error.to_string().contains("unknown variant")), "{name}");
        }
    }

    #[test]
    fn systems_can_name_every_fault() {
        for (name, _) in FaultKind::ALL {
            assert_eq!(FaultName::named(name).map(FaultName::name), Some(*name));
        }
    }
}
