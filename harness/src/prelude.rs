//! The imports that a test of a system needs: `use shakedown::prelude::*`.

#[doc(no_inline)]
pub use std::{future::Future, time::Duration};

#[doc(no_inline)]
pub use crate::{
    Claim, Level,
    Level::{
        Causal, Eventual, Linearizable, ReadCommitted, Sequential, Serializable, SnapshotIsolation, StrictSerializable,
    },
    Recovers, Regions, Rollout, Rule, Schedules, Test,
    kv::{Kv, KvOperation},
    requests::Requests,
    system::{
        Address, Client, Command, Failure, FaultName, Invariant, Node, Observation, Properties, Recovery, System,
        Violation,
    },
    test,
    workloads::{Calls, Draw, Invoke, Operations, Outcome},
};
