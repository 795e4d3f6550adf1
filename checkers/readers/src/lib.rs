//! Reads histories, logs of requests and logs of locks from files and streams. Use this crate through
//! `shakedown_checkers`, which re-exports it under its feature `read`.
//!
//! ```text
//!   source ──► text ──► pieces ──────► batches ─────────► HistoryBuilder
//!   └────── source/ ──────┘ └─ formats/ ─┘ └─ assembly/ ─┘
//!                            many threads     in turns          (both driven by reader/)
//! ```
//!
//! [`read`] recognises the [`Format`] of a history. [`requests`] and [`locks`] read logs line by line.

mod assembly;
mod formats;
pub mod locks;
mod origin;
mod reader;
mod renaming;
pub mod requests;
mod source;
mod spelling;
#[cfg(test)]
mod tests;
mod times;

pub use formats::layout::Format;
pub use origin::ReadOptions;
pub use reader::{
    Look, Next, SoFar, follow_file, read, read_file, read_file_with, read_growing, read_joined, read_with,
};
pub use renaming::Renaming;
