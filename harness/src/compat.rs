//! Released paths that the documentation does not show.

// Earlier names.
pub use shakedown_system::{self as door, Family};
pub use shakedown_workloads::Look;

// Internals that release 0.2.0 offered without documentation.
#[cfg(feature = "systems")]
pub use shakedown_built_in::explore;
#[cfg(feature = "command-line")]
pub use shakedown_cli::{self as cli, compare, turning};
pub use shakedown_engine::{
    campaign, capture, chance, clients, determinism, experiments, explain, judge, nemesis, runner, shrink, untyped,
};

#[doc(hidden)]
pub mod simulation {
    pub use shakedown_engine::simulation::disk::{self, file_system};
    pub use shakedown_engine::simulation::engines as engine;
    pub use shakedown_engine::simulation::host::{
        self, self as ground, current, host_context, host_context as stage, machine, process, real_resources,
        second_process, shared, time,
    };
    pub use shakedown_engine::simulation::network::{fabric, mailboxes, sockets, streams};
    pub use shakedown_engine::simulation::scheduling::schedules;
    pub use shakedown_engine::simulation::trace::{event, spans, tap};
}
