//! Tests a distributed system under faults, in a simulated network, and checks what its clients saw.
//!
//! A test runs your nodes and clients from a seed, on simulated time, sockets and disks. It injects faults, records
//! each operation, and judges that history by your claims. A failure is reduced to a minimal plan, which replays exactly.
//!
//! Start at [`Test`], which has a complete example. In your own package, `shakedown init` writes a first test.
//!
//! | to | see |
//! | --- | --- |
//! | describe your service and its client | [`System`](system::System) and [`Invoke`](workloads::Invoke); [`prelude`] imports them |
//! | choose operations | [`workloads`] |
//! | claim a guarantee | [`Level`], [`Rule`], [`Recovers`] |
//! | choose faults and deployments | [`Test::faults`], [`Regions`], [`Rollout`] |
//! | add a database, a cache or an object store | [`stand_ins`] |
//! | use sockets and files on other platforms than Linux | [`net`], [`fs`] |
//!
//! # Features
//!
//! `awaits` lets reports name the awaits of a race or a hang. All other features are on by default, and a test compiles
//! fastest without them: `command-line` adds the binary, and each of the [`stand_ins`] has one.

#![warn(missing_docs)]

pub mod prelude;

/// What your service implements, and what its nodes and clients get from the simulation.
pub mod system {
    #[doc(inline)]
    pub use shakedown_system::{
        Address, Client, Clock, Command, Disk, Failure, FaultName, Glossary, Invariant, Local, Meaning, MessageSummary,
        Node, Observation, Properties, Recovery, SeededRng, Socket, System, Violation,
    };
}

/// The operations that clients perform, with the checks of their histories.
///
/// A system supports a workload if its client implements [`Invoke`](workloads::Invoke) for it. Start with
/// [`Kv`](kv::Kv), or describe your own operations with [`Operations`](workloads::Operations).
pub mod workloads {
    #[doc(inline)]
    pub use shakedown_workloads::operations::{Call, Calls, Draw, Operations};
    #[doc(inline)]
    pub use shakedown_workloads::{Invoke, Outcome, Workload};
    #[doc(inline)]
    pub use shakedown_workloads::{
        append, bank, cart, comments, counter, kv, long_fork, registers, requests, saga, set, transactional, txn,
        write_skew,
    };

    #[doc(no_inline)]
    pub use self::{
        append::Append,
        bank::Bank,
        cart::Cart,
        comments::Comments,
        counter::Counter,
        kv::Kv,
        long_fork::LongFork,
        registers::Registers,
        requests::Requests,
        saga::Saga,
        set::Set,
        transactional::{ListAppend, RwRegister},
        write_skew::WriteSkew,
    };
}

/// Services that the tested one depends on, such as a database or a cache.
///
/// Each runs as a node with faults of its own, and needs its feature.
///
/// | feature | adds |
/// | --- | --- |
/// | `cache`, `object-store` | the imitations `Cache` and `ObjectStore` |
/// | `postgres`, `redis` | the installed servers, as `Postgres` and `Redis` |
pub mod stand_ins {
    #[doc(inline)]
    pub use shakedown_simulator::stand_ins::{StandIn, unsupported};
    #[cfg(any(feature = "cache", feature = "object-store", feature = "postgres", feature = "redis"))]
    #[doc(inline)]
    pub use shakedown_stand_ins::*;
}

#[doc(inline)]
pub use shakedown_checkers::{Claim, Level, Rule};
#[doc(inline)]
pub use shakedown_engine::{ClaimFor, FailureKind, Recovers, Summary, Test, TestFailure, test};
#[doc(inline)]
pub use shakedown_machine::Unsimulated;
#[doc(inline)]
pub use shakedown_simulator::{
    plan::Regions,
    search::Rollout,
    simulation::{disk::fs, network::net, scheduling::schedules::Schedules, trace::spans::traceparent},
};
#[doc(inline)]
pub use shakedown_system::limit;
#[doc(no_inline)]
pub use workloads::{kv, requests, set, set::Set};
#[doc(no_inline)]
pub use {serde_json, tokio, tracing};
