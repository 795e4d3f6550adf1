//! Lets a simulation answer what the code on its thread asks the operating system: the time, random bytes, files,
//! sockets, threads, and what else belongs to a [`Process`].
//! Use it to make runs of unchanged code repeat.
//!
//! ```text
//!   Instant::now ──► clock_gettime ──┬── the thread simulates ──► Answers::uptime
//!                                    └── any other thread ──────► the C library
//! ```
//!
//! The package defines functions of the C library under their own names. The linker prefers a program's own definitions,
//! so that the standard library and every crate call these. Each passes the call on to the C library unless its thread
//! [simulates](simulate). This works on Linux with glibc; elsewhere, [`IS_SUPPORTED`] is false and nothing is intercepted.
//!
//! Defining such functions requires unsafe code. No other package that a user's test compiles has any.

#![warn(unreachable_pub)]

use std::any::Any;
use std::cell::Cell;
use std::marker::PhantomData;
use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

// Only a feature of rustix is needed. Cargo 1.100 warns about a dependency that no code names.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
use rustix as _;

mod allocator;
mod apart;
mod files;
pub mod kernel;
#[cfg(unix)]
#[cfg_attr(
    any(not(all(target_os = "linux", target_env = "gnu")), shakedown_no_interception),
    path = "no_namespaces.rs"
)]
mod namespaces;
mod process;
pub mod rights;
mod sockets;
#[cfg(unix)]
#[cfg_attr(
    any(
        not(all(target_os = "linux", target_env = "gnu", any(target_arch = "x86_64", target_arch = "aarch64"))),
        shakedown_no_interception
    ),
    path = "no_sync_filter.rs"
)]
pub mod sync_filter;
#[cfg(unix)]
pub mod unix;

// `--cfg shakedown_no_interception` selects the second branch on Linux too, so that CI compiles it.
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64", not(shakedown_no_interception)))]
mod linux;
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64", not(shakedown_no_interception)))]
use linux as platform;
#[cfg(not(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64", not(shakedown_no_interception))))]
#[path = "elsewhere.rs"]
mod platform;

pub use allocator::Unsimulated;
pub use apart::apart;
pub use files::{Access, Change, File, Files, Metadata};
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64", not(shakedown_no_interception)))]
pub use linux::{OptionPolicy, StoredOptions, error_number};
#[cfg(unix)]
pub use namespaces::Namespaces;
pub use process::Process;
pub use sockets::{Network, Socket};

/// True if this platform supports the interception.
pub const IS_SUPPORTED: bool = platform::IS_SUPPORTED;

/// The answers of a simulation. They are called from within C functions, where a panic aborts the program.
#[derive(Debug)]
pub struct Answers {
    /// The time since the machine started. It must not go back.
    pub uptime: fn() -> Duration,
    /// The time since the Unix epoch.
    pub date: fn() -> Duration,
    /// Adds the duration of a blocking sleep to the clocks. No real time passes.
    pub sleep: fn(Duration),
    /// Lets time pass, because the thread and all threads that it started wait for it.
    pub pass: fn(Duration),
    /// Fills the buffer with random bytes.
    pub random: fn(&mut [u8]),
    /// Called before the operating system opens a real file for writing, and when a socket is refused. It must open neither.
    pub opens: fn(Opened<'_>),
    /// The files of the simulated machines. The operating system answers if there are none.
    pub files: fn() -> Option<&'static dyn Files>,
    /// The sockets of the simulated machines. The operating system answers if there are none.
    pub network: fn() -> Option<&'static dyn Network>,
    /// The address of the simulated machine with this name.
    pub address: fn(&str) -> Option<IpAddr>,
    /// The simulated machine whose code runs. Threads that it starts belong to it.
    pub owner: fn() -> usize,
}

/// A real resource that the code of a simulation opens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opened<'a> {
    /// A file with this path, for writing.
    File(&'a Path),
    /// A network socket on a thread other than that of the simulation. It fails to open.
    Socket,
}

thread_local! {
    // Without a destructor, so that it can be read before `main` and while a thread ends.
    static ANSWERS: Cell<Option<&'static Answers>> = const { Cell::new(None) };
}

/// Ends the simulation of this thread when dropped.
#[must_use = "dropping it ends the simulation"]
#[derive(Debug)]
pub struct Simulating {
    before: Option<&'static Answers>,
    /// It must be dropped on its own thread.
    here: PhantomData<*const ()>,
}

/// Answers the system calls of this thread, and of the threads that it starts, from a simulation. Threads take turns.
pub fn simulate(answers: &'static Answers) -> Simulating {
    platform::begin(answers);
    Simulating { before: ANSWERS.replace(Some(answers)), here: PhantomData }
}

/// True if a simulation answers the calls of this thread.
pub fn is_simulating() -> bool {
    IS_SUPPORTED && ANSWERS.get().is_some()
}

/// Lets the threads that this simulation started run until they wait. Call it at the end of each simulated step.
pub fn run_threads() {
    platform::run_others();
}

/// Runs code without simulating it, such as code that takes a lock which all simulations share. It must not panic.
pub fn unsimulated<R>(act: impl FnOnce() -> R) -> R {
    platform::unsimulated(act)
}

/// A value that a simulation shares with its threads.
pub type Shared = dyn Any + Send + Sync;

/// Gives a value to the threads that this thread's simulation starts.
pub fn share(value: Arc<Shared>) {
    platform::share(value);
}

/// On a thread that a simulation has started: the value that it shares, and the machine to which the thread belongs.
pub fn shared() -> Option<(Arc<Shared>, usize)> {
    platform::shared()
}

/// Runs code that drops the tasks of a simulated machine. Their sockets are closed in the order in which they were opened.
pub fn close_in_order<R>(stop: impl FnOnce() -> R) -> R {
    platform::close_in_order(stop)
}

/// Starts the process of a simulated machine, in place of its previous one. Without a process, the machine shares the
/// variables of the program, `exit` ends the program, and calls that are not simulated reach the operating system.
pub fn start_process(owner: usize, process: Process) {
    platform::start_process(owner, process);
}

/// Describes each feature of this standard library that bypasses the simulation. Their use can't be seen, so a run must
/// report all of them.
pub fn refused_features() -> Vec<String> {
    platform::refused_features()
}

/// Runs the program's handler of SIGTERM, and lets the reactors of this simulation see its effect. Returns false if
/// there is none.
///
/// A program has one handler, and tokio one list of listeners. The signal therefore reaches every simulated process that
/// listens, in other simulations too.
pub fn send_sigterm() -> bool {
    platform::send_sigterm()
}

/// Ends the threads of a simulated machine that crashed, and releases its locks on files. No value is dropped.
pub fn end_threads(owner: usize) {
    platform::end_threads(owner);
}

impl Drop for Simulating {
    fn drop(&mut self) {
        platform::finish();
        ANSWERS.set(self.before);
    }
}
