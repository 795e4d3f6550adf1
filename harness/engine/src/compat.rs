//! The released paths of modules that are in a folder.

#[cfg(unix)]
#[doc(hidden)]
pub use crate::stand_ins::installed;
#[doc(hidden)]
pub use crate::{
    campaign::determinism,
    failure::{capture, experiments, explain, kept, shrink},
    run::{clients, ending, judge, nemesis, reproduce, runner, untyped},
    simulation::chance,
    stand_ins::migrations,
};
#[doc(inline)]
pub use crate::{run::catalogue, simulation::disk::fs, simulation::network::net};

/// Draws a plan from a seed.
pub mod scenario {
    #[doc(inline)]
    pub use crate::search::{FaultSchedule, Rollout, Scenario, operations_stream};
    #[doc(hidden)]
    pub use crate::search::{FaultSchedule as Weather, is_damaging, rollouts};
}
