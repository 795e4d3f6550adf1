//! The command line of Shakedown: its commands, and the measurements that only they need. The package `shakedown` has
//! the binary, which calls [`main`].

mod commands;
#[doc(hidden)]
pub mod compare;
#[doc(hidden)]
pub mod turning;

pub use commands::{CliError, Status, main};
