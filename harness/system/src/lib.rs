//! The API between Shakedown and a system under test. You implement [`System`]; Shakedown hands each process a [`Node`]
//! and each client a [`Client`].
//!
//! ```text
//!   System::node(Node)        called at each start of a node; runs until the process dies
//!   System::client(Client)    called once per client; returns a type that implements Invoke for its workloads
//!          │
//!          ▼
//!   Node { clock, disk, rng(), bind, spawn }   all inputs and outputs of a node; can be cloned and sent
//! ```
//!
//! Inside a run, use only these: code that reads the host's clock, random numbers, disk or network makes the run
//! irreproducible.

#![warn(unreachable_pub)]

mod client;
mod clock;
mod contract;
mod defect;
mod design;
mod disk;
pub mod explored;
mod glossary;
mod invariant;
mod limits;
mod mode;
mod network;
mod node;
mod operator;
pub mod paths;
mod properties;
mod rng;
pub mod steps;
pub mod tuning;

use std::future::Future;
use std::pin::Pin;

pub use client::Client;
pub use clock::Clock;
pub use contract::{Failure, Recovery, System};
pub use defect::{Defect, DefectInfo};
pub use design::{Consensus, Constant, Design, Mechanism};
pub use disk::{Disk, Files};
pub use glossary::{CauseRule, FailedRun};
pub use glossary::{Glossary, Meaning};
pub use invariant::{Invariant, Observation, Violation};
pub use limits::{LimitsGuard, limit};
pub use mode::{Mode, ModeInfo, SystemInfo, SystemWithModes};
pub use network::WholeMessage;
pub use network::{Address, Datagrams, MessageSummary, Socket};
pub use node::{Backend, Node};
pub use operator::Command;
pub use properties::{ComparedUnder, FaultName, Properties};
pub use rng::SeededRng;

/// A future that stays on its thread.
pub type Local<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// A future that can be sent to other threads.
pub type Sent<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
