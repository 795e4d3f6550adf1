//! Runs plans against real processes, in real or simulated time. Plans, faults, workloads and judges are those of the
//! engine; only the cluster differs.
//!
//! ```text
//!   system file ──► pairing ──┐                 ┌─► cluster: servers and client programs
//!                             ├─Plan─► driver ──┤
//!   flags ──────► maelstrom ──┘          │      └─► maelstrom: nodes on standard input and output
//!                                        ▼
//!                     protocol: operations of workloads as JSON bodies
//! ```
//!
//! The trait `Time` has all differences between the two kinds of time, and is chosen once for each plan:
//!
//! ```text
//!                       ┌─ time/real.rs ─────── a timetable ── keepers and a router ── runs are counted
//!   time.rs: dyn Time ──┤
//!                       └─ time/simulated.rs ── a timeline ─── the supervisor ──────── one run decides
//! ```
//!
//! Each module imports only those above it. The exception is `time`: its trait is for all modules, and its two
//! implementations use them.
//!
//! | module | content |
//! | --- | --- |
//! | `time` | how plans are drawn, run, judged and reduced in real and in simulated time |
//! | `error` | the errors of definitions, of the machine, of programs and of hosts |
//! | `cache` | the folder in the user's cache |
//! | `process_tree` | finds and signals the descendants of a process |
//! | `secrets` | masks them in all that a run records |
//! | `output` | reads the output of programs |
//! | `protocol` | requests and replies as JSON lines |
//! | `workloads` | Maelstrom's workloads, and those that only servers have |
//! | `images` | finds container images, and unpacks them into the cache |
//! | `definition` | system files and Compose files, also the included ones and those of `shakedown new` |
//! | `verdict` | withdraws the failures that an overload explains, and the passes that are in doubt |
//! | `driver` | takes nodes through the phases of a run, and records it |
//! | `reduce` | replays and reduces plans in few runs |
//! | `cluster` | servers and client programs in namespaces or in the simulation, and their faults |
//! | `probes` | experiments on the data of a service that only has tests. `cluster` runs their scripts |
//! | `stacks` | takes the stacks of simulated programs for the story of a failure |
//! | `pairing` | draws, runs and judges the plans of a system file |
//! | `maelstrom` | the same for Maelstrom's nodes, with their network and services |
//! | `consent` | decides which programs a stored plan may start |
//!
//! The command `shakedown` is the only user of this package. It must call [`serve_if_keeper`] first.

#![warn(unreachable_pub)]

mod cache;
#[cfg_attr(not(unix), path = "cluster/unsupported.rs")]
mod cluster;
mod consent;
mod definition;
#[cfg(unix)]
mod driver;
mod error;
mod images;
#[cfg(unix)]
pub mod maelstrom;
#[cfg(unix)]
mod output;
mod pairing;
#[cfg(unix)]
mod probes;
#[cfg(unix)]
mod process_tree;
mod protocol;
mod reduce;
mod secrets;
mod stacks;
mod time;
mod verdict;
mod workloads;

#[cfg(unix)]
pub use cluster::simulation::{StopAt, Stopped, stop_and_visit};
pub use cluster::{check_simulation, keep_open_logs};
pub use cluster::{missing_namespaces, serve_if_keeper};
pub use consent::Programs;
pub use definition::compose::{ComposeName, compose_command};
pub use definition::included::INCLUDED;
pub use definition::starter::{LANGUAGES, starter_files, starter_model, starter_service};
pub use definition::starter::{starter_compose, starter_tests};
pub use definition::{Definition, Origin};
pub use pairing::notes::unused_settings;
pub use protocol::dialogue::Dialogue;
pub use protocol::own_model::own_model;
pub use reduce::repeat::{repeat, shrink};
