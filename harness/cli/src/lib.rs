//! The command line of Shakedown: its arguments and its output. The package `shakedown` has the binary, which calls
//! [`main`].
//!
//! Each module imports only those above it.
//!
//! | module | content |
//! | --- | --- |
//! | `output` | printing, progress, errors and exit statuses |
//! | `options` | the shared options, which select systems, faults and seeds; `list` |
//! | `failure` | `open`, `replay`, `shrink`, `keep` and `report` |
//! | `campaign` | `run`, `merge`, `maelstrom`, `hunt`, `explore` and `doctor` |
//! | `check`, `compare`, `learn` | one subcommand each |
//! | `setup` | `init`, `new` and `ci` |
//! | `commands` | the list of subcommands, and [`main`] |

#![warn(unreachable_pub)]

pub mod built_in;
mod campaign;
mod check;
mod commands;
mod compare;
pub mod comparison;
mod failure;
mod learn;
mod options;
mod output;
mod setup;

pub use commands::main;
pub use output::Status;
