//! Runs unmodified Linux programs one thread at a time, in simulated time.
//! Use it to make real servers the nodes of a simulation; `docs/internals/supervisor.md` has the design.
//!
//! ```text
//!   simulation ──► Supervisor ── orders ──► supervisor process ── ptrace ──► programs
//!   its sockets ◄──────┘◄─── socket calls ─────────┘
//! ```

#![warn(unreachable_pub)]

pub mod containers;
pub mod files;
mod interface;
mod journal;

#[cfg(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64", not(shakedown_no_interception)))]
mod linux;
#[cfg(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64", not(shakedown_no_interception)))]
use linux as platform;
#[cfg(not(all(target_os = "linux", target_env = "gnu", target_arch = "x86_64", not(shakedown_no_interception))))]
#[path = "elsewhere.rs"]
mod platform;

pub use interface::{
    Boot, Crash, FileNote, FileUse, Gap, GapKind, Limit, MAX_PROCESSES, MAX_THREADS, Machines, Released, SwitchNote,
    Switches, split_point,
};
pub use interface::{Clocks, Command, DIRECTORY, Error, Event, ProgramId, REPORTS, Setup, Stream, Turn, World};
pub use journal::Journal;
pub use platform::StoppedHost;
pub use platform::{Supervisor, obstacle, serve_if_supervisor};
