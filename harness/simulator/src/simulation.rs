//! The simulated cluster. It knows nothing of plans or faults: the nemesis acts on it from outside.
//! `docs/internals/simulator.md` describes the behaviour, and what makes a run repeat.
//!
//! | module | content |
//! | --- | --- |
//! | `engines` | run the hosts in steps of a millisecond |
//! | `host` | the context of the code on a host: its clocks, variables, threads and exits |
//! | `network` | sockets, and the delivery of each message |
//! | `disk` | files that lose unsynced data in a power loss |
//! | `scheduling` | the order of tasks, threads and runs |
//! | `trace` | what a run records |
//! | `chance` | random streams, derived from a seed by name |

pub mod chance;
pub mod disk;
pub(crate) mod engines;
pub mod host;
pub mod network;
pub mod scheduling;
pub mod trace;
