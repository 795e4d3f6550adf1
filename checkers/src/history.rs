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

#[doc(hidden)]
pub use shakedown_history::internal::{StoreFunction, write_value};
#[doc(inline)]
pub use shakedown_history::{
    BrokenRule, Client, Event, EventPosition, EventType, History, HistoryBuilder, Interner, Item, Items, Limit, List,
    NEVER, NemesisEvent, Operation, OperationId, Outcome, Place, Process, ReadError, Value, ValueId, write_edn,
    write_json_lines,
};
#[cfg(feature = "read")]
#[doc(inline)]
pub use shakedown_readers::{
    Account, EventOrder, Format, Look, Mapping, MappingError, Next, Pattern, ReadOptions, Reader, Renaming, SoFar,
    Suspect, follow_file, read, read_file, read_file_with, read_growing, read_joined, read_with,
};
#[cfg(feature = "read")]
#[doc(hidden)]
pub use shakedown_readers::{OpenQuestion, Pipe, RAW_CALL, Stake, Target};
