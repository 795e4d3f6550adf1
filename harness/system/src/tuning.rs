//! The choices of the built-in systems that a plan can change. A comparison sets them alike for all systems, and the
//! search draws them.

use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::FaultName;

/// One departure from a system's own behaviour. Its own sizes are small, so that a short run reaches them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Switch {
    /// A node handles packets while its disk syncs. The next sync covers all that it wrote meanwhile.
    GroupCommit,
    /// No round trip fills a window of unanswered messages.
    WideWindows,
    /// No run fills a table of requests, sessions or entries, and sessions do not expire.
    LargeTables,
    /// Quorum reads fetch values instead of digests.
    FullReads,
    /// What a client learns about a node applies to both its reads and its writes.
    SharedRoutes,
    /// The compensations of sagas do not fail.
    ReliableCompensations,
    /// Copies are spread over zones: the regions, or else the even and the odd nodes.
    Zones,
    /// Clients have the default [`ClientPolicy`] of a comparison, and ask the nodes in a fixed order.
    EqualClients,
    /// With [`Switch::EqualClients`], each session shuffles the nodes after its first one.
    ShuffledNodes,
    /// Checkpoints follow each other closely, where no [limit](crate::limit) sets their distance.
    FrequentCheckpoints,
}

impl Switch {
    /// The switches that are on in every comparison. Its own terms take the place of the others.
    pub const COMPARED: [Switch; 6] = [
        Switch::GroupCommit,
        Switch::WideWindows,
        Switch::LargeTables,
        Switch::FullReads,
        Switch::SharedRoutes,
        Switch::ReliableCompensations,
    ];
}

/// The unanswered batches with [`Switch::WideWindows`]. A node sends about one in a millisecond.
const WIDE_WINDOW: usize = 4_096;
const ENTRIES_IN_BATCH: usize = 64;
const SHORT_INTERVAL: u64 = 4;
const LARGE_TABLE: usize = 1 << 24;

/// The switches that are on; by default, none. Each method for a size takes the system's own value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Tuning(u16);

impl Tuning {
    pub fn new(switches: &[Switch]) -> Tuning {
        Tuning(switches.iter().fold(0, |bits, switch| bits | 1 << *switch as u8))
    }

    pub fn has(self, switch: Switch) -> bool {
        self.0 & 1 << switch as u8 != 0
    }

    /// The number of unanswered batches.
    pub fn window(self, own: usize) -> usize {
        if self.has(Switch::WideWindows) { WIDE_WINDOW } else { own }
    }

    /// The number of unanswered entries.
    pub fn entries_in_flight(self, own: u64) -> u64 {
        if self.has(Switch::WideWindows) { (WIDE_WINDOW * ENTRIES_IN_BATCH) as u64 } else { own }
    }

    /// The number of entries between two checkpoints.
    pub fn checkpoint_interval(self, own: u64) -> u64 {
        if self.has(Switch::FrequentCheckpoints) { SHORT_INTERVAL } else { own }
    }

    /// The size of a table of requests, sessions or entries.
    pub fn capacity(self, own: usize) -> usize {
        if self.has(Switch::LargeTables) { LARGE_TABLE } else { own }
    }
}

/// The behaviour of a client whose node does not answer. Times are on the client's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ClientPolicy {
    /// The time to wait for one node.
    pub timeout: Duration,
    /// The time limit of an operation, with all retries.
    pub patience: Duration,
    /// The delay after a node has answered that it knows no leader.
    pub pause: Duration,
    /// True if the nodes after the nearest one are asked in a random order.
    pub shuffles_nodes: bool,
}

/// The event of a node that writes a client's integer to its disk, in the field `value`.
pub const COPY_HELD: &str = "copy-held";

/// What a run gives to each of its nodes and clients.
#[derive(Default)]
pub struct Terms {
    pub tuning: Tuning,
    /// The zone of each node. Empty if all are in one place.
    pub zones: Vec<usize>,
    /// Returns the policy of the clients while the load lasts. A short timeout must not fail the final reads.
    pub policy: Option<Box<dyn Fn() -> Option<ClientPolicy> + Send + Sync>>,
    /// The kind of each planned fault. Only the judges of a system may know them.
    pub faults: Vec<FaultName>,
    pub judges: SharedValues,
    /// The state that the operator keeps from one command to the next.
    pub operator: SharedValues,
    /// True if nodes emit [`COPY_HELD`]. A comparison computes the writes at risk from these events.
    pub reports_copies: bool,
}

/// Values that outlive the processes of a run, one of each type.
#[derive(Default)]
pub struct SharedValues(Mutex<Vec<Arc<dyn Any + Send + Sync>>>);

impl SharedValues {
    pub fn get_or_insert_with<T: Any + Send + Sync>(&self, new: impl FnOnce() -> T) -> Arc<T> {
        let mut values = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = values.iter().find_map(|value| Arc::clone(value).downcast().ok()) {
            return known;
        }

        let value = Arc::new(new());
        values.push(Arc::clone(&value) as _);
        value
    }
}
