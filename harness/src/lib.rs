//! Tests a distributed system under faults, in a simulated network, and checks what its clients saw.
//!
//! Start at [`Test`], which has a complete example. In your own package, `shakedown init` writes a first test.
//!
//! | to | see |
//! | --- | --- |
//! | describe your service and its client | [`System`], [`Node`], [`Invoke`]; [`prelude`] imports them |
//! | choose operations, claims and faults | [`Operations`], [`Kv`], [`Level`], [`FaultName`] |
//! | add a database, a cache or an object store | [`stand_ins`] |
//!
//! `awaits` lets reports name the awaits of a race or a hang.
//! All other features are on by default, and a test compiles fastest without them. `systems` adds the built-in systems,
//! `command-line` the binary, and each of the [`stand_ins`] has one.

mod compat;
pub mod prelude;

/// The parts below [`Test`]: plans, faults, single runs, and simulated files and sockets.
pub mod engine {
    #[doc(inline)]
    pub use shakedown_engine::{ClaimFor, faults, fs, net, plan, scenario, traceparent};
    #[doc(inline)]
    pub use shakedown_machine::Unsimulated;

    /// Pairs a system with a workload that its clients serve: draws plans for the pair, runs them and judges them.
    pub mod catalogue {
        #[cfg(feature = "systems")]
        pub use shakedown_built_in::pairings;
        pub use shakedown_engine::catalogue::*;
    }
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
    pub use shakedown_engine::stand_ins::{StandIn, unsupported};
    #[cfg(any(
        feature = "cache",
        feature = "object-store",
        feature = "postgres",
        feature = "redis"
    ))]
    pub use shakedown_stand_ins::*;
}

pub use compat::*;
#[doc(inline)]
pub use shakedown_engine::{FailureKind, Summary, Test, TestFailure, test};
#[doc(inline)]
pub use {
    shakedown_checkers as checkers, shakedown_results as results, shakedown_system as system,
    shakedown_workloads as workloads,
};
