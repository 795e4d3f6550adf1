//! The simulated cluster: hosts, network, disks, clocks and traces.
//!
//! ```text
//!   engine (turmoil)   runs the hosts in steps of a millisecond; holds every link
//!      │ messages
//!      ▼
//!   fabric             numbers each message and decides its delivery from seed, sender, receiver, number and faults
//!
//!   engine/runtimes    the harsh simulation: a tokio runtime for each host, which runs only when it has work
//!   kernel             its TCP and UDP, which behave as those of Linux
//!   choices            its yields of tasks, preemptions of threads, and split writes
//!   preemption         the places at which its threads may lose their turn
//!   usage              the parts of the simulation that a service has used
//!
//!   engine/shared_host one host of turmoil for all nodes, for systems with `shares_runtime`
//!   engine/udp_hosts   a host for each of their nodes instead, with `--network turmoil`
//!   mailboxes          datagrams between sender and receiver
//!   udp                the turmoil sockets that carry those datagrams, with `--network turmoil`
//!   streams            the TCP of the mild simulation: turmoil's, with connections that can be reset
//!   sockets            the same for `tokio::net`: answers the system calls for sockets and `epoll`, so that tokio's
//!                      reactor runs unchanged
//!
//!   host               shared types: hosts, delivery of messages, exits of processes
//!   current            the host, operation and time of the code that runs on this thread
//!   event              a `tracing` event, as a trace stores it
//!   schedules          random delays that reorder the tasks of a node
//!   time               the time since the start of the simulation
//!   host_context       runs a future as part of a host: attributes its events and panics, and suspends it
//!   spans              which message, disk sync or `tracing` span led to which
//!   boundaries         the calls of a node at which a fault can begin
//!   tap                the content of messages, in a run that `capture` repeats
//!   machine            answers system calls of a host's code: std clocks, randomness, threads
//!   shared             facts about a run for the threads that nodes start
//!   process            the variables of a host's process, its calls of `exit`, and calls that are not simulated
//!   admission          lets a run execute beside others, or alone
//!   real_resources     remembers real files that a run writes outside its hosts, to name them
//!   second_process     a copy of a machine, which runs under the same name
//!   disk               files that lose unsynced data in a power loss
//!   file_system        directories and open files on such a disk
//!   files              a node's handles of those files, for `shakedown::fs` and the system calls of `std::fs`
//! ```
//!
//! `nemesis` and `faults` act on these parts, `fs` is the file API over them, and a machine's `Clock` belongs to the
//! API for systems. `docs/internals/simulator.md` describes the behaviour, and what makes a run repeat.

pub(crate) mod admission;
pub(crate) mod boundaries;
pub(crate) mod choices;
pub mod current;
pub mod disk;
pub mod engine;
pub mod event;
pub mod fabric;
pub mod file_system;
pub(crate) mod files;
pub mod host;
pub mod host_context;
pub(crate) mod kernel;
pub mod machine;
pub mod mailboxes;
mod preemption;
pub mod process;
pub mod real_resources;
pub mod schedules;
pub mod second_process;
pub mod shared;
pub mod sockets;
pub mod spans;
pub mod streams;
pub mod tap;
pub mod time;
mod udp;
pub(crate) mod usage;

// Earlier names of these modules.
pub use {host as ground, host_context as stage};
