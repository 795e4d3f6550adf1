//! Reads the events of a text with several threads and merges them in order.
//!
//! ```text
//!   growing   follows a file while it is written       join   reads several files as one history
//!      └──────────────► read ◄──────────────────────────┘    recognises the format
//!                        │
//!                      turns     gives pieces of the text to threads
//!                        │
//!                      merge     adds their events to the assembly
//!                        │
//!                      look      shows the history so far to a callback
//! ```

mod etcd_report;
mod growing;
mod join;
mod look;
mod merge;
mod pipe;
mod read;
mod turns;

pub use growing::read_growing;
pub use look::{Look, Next, SoFar};
pub use pipe::Pipe;
pub use read::{read, read_file, read_with};
