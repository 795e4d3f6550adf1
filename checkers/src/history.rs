//! Histories of concurrent operations: the request of every client, its response, and the order of both. Everything
//! that a checker judges is a [`History`], read from a file or built from [`Event`]s.
//!
//! ```text
//!   file ──read──► HistoryBuilder ──► History (columns of integers) ──► checkers
//!                                        │
//!                                        └──write──► JSON Lines in Jepsen's names
//! ```
//!
//! [`History`] describes the representation. The items are defined in `shakedown-history`, and the readers, which need
//! the feature `read`, in `shakedown-readers`.

pub(crate) use shakedown_history::Interner;
pub(crate) use shakedown_history::internal::StoreFunction;
pub use shakedown_history::internal::write_value;
#[doc(inline)]
pub use shakedown_history::{
    Client, Event, EventPosition, EventType, History, HistoryBuilder, Item, Limit, List, NEVER, NemesisEvent,
    Operation, OperationId, Outcome, Place, Process, ReadError, Value, ValueId, write_edn, write_json_lines,
};
#[cfg(feature = "read")]
#[doc(inline)]
pub use shakedown_readers::{
    Account, EventOrder, Format, Look, Mapping, MappingError, Next, Pattern, ReadOptions, Reader, SoFar, Suspect, read,
    read_file, read_growing, read_with,
};
#[cfg(feature = "read")]
pub(crate) use shakedown_readers::{OpenQuestion, Pipe, Stake};
#[cfg(feature = "read")]
pub use shakedown_readers::{RAW_CALL, Target};
