//! Runs plans against real processes, in real time. Plans, faults, workloads and judges are those of the engine; only
//! the cluster differs.
//!
//! ```text
//!   system file ──► pairing ──┐                 ┌─► cluster: servers and client programs
//!                             ├─Plan─► driver ──┤
//!   flags ──────► maelstrom ──┘          │      └─► maelstrom: nodes on standard input and output
//!                                        ▼
//!                     session: operations of workloads as JSON bodies
//! ```
//!
//! The command `shakedown` is the only user of this package. It must call [`serve_if_keeper`] first.

mod bodies;
#[cfg_attr(not(unix), path = "no_cluster.rs")]
mod cluster;
mod consent;
mod definition;
#[cfg_attr(not(unix), path = "no_dialogue.rs")]
mod dialogue;
#[cfg(unix)]
mod driver;
mod further_load;
mod included;
#[cfg(unix)]
pub mod maelstrom;
mod notes;
mod overload;
mod own_model;
mod pairing;
mod plans;
mod reduce;
mod repeat;
mod served;
mod session;
mod starter;
mod terms;
mod workloads;

pub use cluster::{missing_namespaces, serve_if_keeper};
#[doc(hidden)]
pub use consent::Programs;
pub use definition::Definition;
pub use dialogue::Dialogue;
pub use included::INCLUDED;
#[doc(hidden)]
pub use notes::unused_settings;
#[doc(hidden)]
pub use own_model::own_model;
#[doc(hidden)]
pub use pairing::{REFUSALS, RESTARTS, is_real};
pub use plans::{GRACEFUL_STOP, Origin};
pub use repeat::{Repeated, repeat, shrink};
pub use starter::{LANGUAGES, starter_files, starter_model, starter_service};
