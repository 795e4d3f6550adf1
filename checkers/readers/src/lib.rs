//! Reads histories, logs of requests and logs of locks from files and streams. Use this crate through
//! `shakedown_checkers`, which re-exports it under its feature `read`.
//!
//! ```text
//!   bytes ──► text ──► records ──┬─► decoder ──► events, operations ──► assembly ──► History      mapping/, formats/
//!   └─ source/ ─┘    └ records/ ┘├─► attempts                                                     requests/
//!                                └─► events of locks                                              locks/
//! ```
//!
//! The decoder obeys a [`Mapping`]: the user's, or the one that `proposal/` derives from the names in the file.
//! EDN, Jepsen's logs and the formats of other checkers have parsers of their own in `formats/`. A [`Reader`] returns an
//! [`Account`] of each line with what it read.

#![warn(unreachable_pub)]

mod account;
mod assembly;
mod edn;
mod formats;
mod integer;
pub mod locks;
mod mapping;
mod origin;
mod problem;
mod proposal;
mod question;
mod reader;
mod records;
mod renaming;
pub mod requests;
mod settings;
mod source;
mod spelling;
mod stream;
#[cfg(test)]
mod tests;
mod times;
mod words;

pub use account::{Account, Suspect};
pub use formats::layout::Format;
pub use mapping::{Mapping, MappingError};
pub use origin::ReadOptions;
pub use reader::{Look, Next, SoFar, read, read_file, read_growing, read_with};
pub use records::Pattern;
pub use settings::{EventOrder, Reader};
pub use {
    account::BeyondPlain,
    question::{OpenQuestion, Stake, Unjudged},
    reader::Pipe,
    renaming::{RAW_CALL, Target},
    source::compression::decompressed,
};
