//! The imports that a test of a system needs: `use shakedown::prelude::*`.

#[doc(no_inline)]
pub use std::{future::Future, time::Duration};

pub use shakedown_checkers::Level::{
    Causal, Eventual, Linearizable, ReadCommitted, Sequential, Serializable, SnapshotIsolation, StrictSerializable,
};
pub use shakedown_checkers::{Claim, Level, Rule};
pub use shakedown_system::{
    Address, Client, Command, Failure, FaultName, Invariant, Node, Observation, Properties, Recovery, System, Violation,
};
pub use shakedown_workloads::operations::{Calls, Draw};
pub use shakedown_workloads::{Check, Invocation, Invoke, Kv, Look, Operations, Outcome, Requests, Workload};

#[doc(inline)]
pub use shakedown_engine::{Recovers, Schedules, plan::Regions};

pub use crate::engine::scenario::{Rollout, Scenario};
#[doc(no_inline)]
pub use crate::{Test, test};
