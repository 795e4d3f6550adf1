//! The faults that a run can inject. Each family has a file with its parameters, how they are drawn and checked, its
//! effect, and its description.
//!
//! ```text
//!   Scenario ──draw──► fault ──plan.json──► check ──► nemesis ──begin──► a rule for messages, stopped processes …
//! ```
//!
//! To add a fault, write a file like `process/graceful_stop.rs`, and name it in the list at the end of this one.

mod clients;
mod clock;
mod cluster;
mod disk;
mod draw;
mod effect;
mod family;
mod host_set;
mod kind;
mod lists;
pub mod network;
mod operator;
pub mod process;
mod real;
pub(crate) mod suggestions;

use rand::RngExt;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::simulation::host::Host;
use family::{FaultFamily, ParameterError, between, probability, within};
use kind::Properties;

pub use clients::{Burst, Churn};
pub use clock::{ClockDrift, ClockFreeze, ClockJump, ClockStrobe};
pub use cluster::{Cluster, THERE, is_of_clients};
pub use disk::{DiskFull, FailingSync, LostEntry, LyingSync, Misread, Rot, SlowSync};
pub(crate) use draw::one_of;
pub use draw::{Draw, Focus, largest_minority};
pub(crate) use effect::Effect;
pub(crate) use effect::{ClockFault, LinkRule};
pub use effect::{DiskLoss, Release};
pub(crate) use host_set::HostSet;
pub use kind::Group;
pub use kind::{Injector, Need, Tag};
pub use network::delay::Delay;
pub use network::flapping::Flapping;
pub use network::late_message::LateMessage;
pub use network::loss::Loss;
pub use network::messages::{Corrupt, Duplicate, Reorder, Reset, SlowLink, Stall, Way};
pub use network::one_way::OneWay;
pub use network::partition::Partition;
pub use network::ring::{Bridge, Ring};
pub use operator::{Compact, EmptyCache, Reconfigure, Remove, Snapshot, Transfer};
pub use process::GracefulStop;
pub use process::pause::{Pause, SlowNode};
pub use process::rollout::{Flag, Rollback, Upgrade};
pub use process::stop::{Crash, CrashLoop, Kill, PowerLoss, RollingRestart, Wipe};
pub use process::twin::Twin;
pub use real::{OwnCommand, PauseClients, Truncate};

#[doc(inline)]
pub use crate::simulation::{
    disk::DiskFault,
    host::{CLIENTS, HALVES},
};

lists::families! {
    Partition OneWay Ring Bridge Flapping SlowLink Loss Delay Reorder LateMessage Duplicate Corrupt Stall Reset
    Crash Kill Pause SlowNode RollingRestart CrashLoop Twin
    PowerLoss SlowSync FailingSync LyingSync #[serde(rename = "full")] DiskFull Misread Rot LostEntry Wipe
    ClockJump ClockDrift ClockStrobe ClockFreeze
    Churn Burst
    Transfer Snapshot Compact Remove Reconfigure EmptyCache
    Upgrade Rollback Flag
    GracefulStop Truncate PauseClients #[serde(rename = "command")] OwnCommand
}

impl FaultKind {
    /// The same fault with a node in place of [`THERE`].
    pub fn aimed_at(&self, node: &str) -> FaultKind {
        self.renamed(THERE, node)
    }

    /// The same fault with another node or role in place of `old`.
    pub fn renamed(&self, old: &str, new: &str) -> FaultKind {
        let mut fault = json!(self);

        // The name of a command or of a kind may be that of a node too.
        let fields = fault.as_object_mut().expect("a fault is an object");
        for (_, parameter) in fields.iter_mut().filter(|(field, _)| !matches!(field.as_str(), "kind" | "name")) {
            rename(parameter, old, new);
        }
        serde_json::from_value(fault).expect("only names have changed")
    }
}

fn rename(parameter: &mut Json, old: &str, new: &str) {
    match parameter {
        Json::String(name) if name == old => new.clone_into(name),
        Json::Array(items) => items.iter_mut().for_each(|item| rename(item, old, new)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simulation::chance::Seed;

    fn example(kind: Kind) -> FaultKind {
        let nodes = &["n1", "n2", "n3"].map(str::to_owned);
        let chance = &mut Seed(1).stream(kind.name());
        kind.draw(Draw { nodes, frail: nodes, roles: &[], drift_bound: None, focus: Focus::Nobody, chance })
    }

    #[test]
    fn every_fault_is_read_as_it_was_stored() {
        for &kind in Kind::ALL {
            let fault = example(kind);
            assert_eq!(json!(fault)["kind"], kind.name());
            assert_eq!(serde_json::from_value::<FaultKind>(json!(fault)).unwrap(), fault);
            assert_eq!(Kind::named(kind.fault_name().name()), Some(kind));
        }
    }

    #[test]
    fn every_delay_or_period_can_be_stretched() {
        // The offset of a clock is in the clock's own time.
        for &kind in Kind::ALL.iter().filter(|kind| **kind != Kind::ClockJump) {
            let mut fault = example(kind);
            let has_time = json!(fault).to_string().contains("_ms");
            assert_eq!(fault.delay_or_period().is_some(), has_time, "{kind}");
        }
    }
}
