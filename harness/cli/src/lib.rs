//! The command line of Shakedown: its arguments and its output. The package `shakedown` has the binary, which calls
//! [`main`].

mod commands;
#[doc(hidden)]
pub mod turning;

/// The part of `shakedown-compare` that release 0.2.0 offered.
#[doc(hidden)]
pub mod compare {
    pub use shakedown_compare::{Measured, SamePlans};
}

pub use commands::{CliError, Status, main};
