//! A fault with its time in a plan.

use serde::{Deserialize, Serialize};

use crate::faults::{FaultKind, Kind};

/// A planned fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// The number of the fault in reports. It does not change when other faults are removed.
    pub id: u32,
    /// The seed of the fault's own randomness.
    pub seed: u64,
    /// The start of the fault.
    pub begins: Onset,
    /// The duration, in milliseconds. A crash has none: the process restarts at once.
    pub lasts_ms: u64,
    /// The kind of fault, with its parameters.
    pub fault: FaultKind,
}

/// The duration of a fault on nodes that are never healed: longer than any run.
pub const LASTING_MS: u64 = 3_600_000;

/// The start of a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, deny_unknown_fields, expecting = "expected `begins` with `at_ms`, or with `on`, `nth` and `plus_ms`")]
pub enum Onset {
    /// At a fixed time.
    At {
        /// Milliseconds since the start of the run.
        at_ms: u64,
    },
    /// After an event. Such a fault still takes effect when other parts of the plan change the timing.
    On {
        /// An event that nodes emit, such as `elected`, or a role that a node takes, such as `candidate`.
        on: String,
        /// The node that must emit the event; any node if absent.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        node: Option<String>,
        /// The occurrence of the event that triggers the fault, from 1.
        nth: u32,
        /// The delay after the event, in milliseconds.
        plus_ms: u64,
    },
}

impl Fault {
    /// A fault without a duration ignores `lasts_ms`.
    pub fn new(id: u32, seed: u64, begins: Onset, lasts_ms: u64, fault: FaultKind) -> Fault {
        Fault { id, seed, begins, lasts_ms: fault.kind().duration(lasts_ms), fault }
    }

    pub fn kind(&self) -> Kind {
        self.fault.kind()
    }

    /// The nodes, roles and clients in the parameters.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.fault.groups().into_iter().flatten()
    }

    /// The same fault with a milder kind, if there is one.
    pub fn milder(&self) -> Option<Fault> {
        Some(Fault::new(self.id, self.seed, self.begins.clone(), self.lasts_ms, self.fault.milder()?))
    }
}
