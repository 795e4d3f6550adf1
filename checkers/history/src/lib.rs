//! Histories of concurrent operations as data: the request of every client, its response, and the order of both. Use
//! this crate through `shakedown_checkers::history`, which adds the readers of files.
//!
//! ```text
//!   Event ──► HistoryBuilder ──► History (columns of integers) ──► checkers
//!                                   │
//!                                   └──write──► JSON Lines or EDN, in Jepsen's names
//! ```
//!
//! [`requests`] and [`locks`] have the records of the two kinds of logs that are not histories.

#![warn(unreachable_pub)]

mod build;
mod columns;
mod decimal;
mod error;
mod event;
mod interner;
mod json;
pub mod locks;
mod nodes;
mod open_operations;
mod operation;
mod packed;
mod partial;
mod reorder;
pub mod requests;
mod shell;
mod store;
mod text;
mod times;
mod typed_value;
mod value;
mod write;
mod write_edn;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use build::HistoryBuilder;
use columns::NO_KEY;
pub use error::{Limit, Place, ReadError};
pub use event::{BrokenRule, Event, EventType, Process};
pub use interner::Interner;
pub use operation::{Client, Operation};
pub use packed::{Item, Items, List};
use times::TimeNotation;
pub use value::Value;
pub use write::write_json_lines;
pub use write_edn::write_edn;

/// Items that only Shakedown's readers and checkers use. Like the hidden methods, they may change in any release.
pub mod internal {
    pub use crate::build::{ClientEvent, number_in};
    pub use crate::columns::{ColumnsMut, NO_KEY, Unjudged};
    pub use crate::decimal::parse_decimal;
    pub use crate::interner::hash_of_packed;
    pub use crate::json::{AValue, parse_json, write_value};
    pub use crate::nodes::NodeNumber;
    pub use crate::packed::{OpenList, OpenMap, pack, pack_int, pack_item, pack_text};
    pub use crate::reorder::TieOrder;
    pub use crate::shell::quoted;
    pub use crate::store::{
        STORE_ANSWERS, STORE_CONDITIONS, STORE_FUNCTIONS, StoreFunction, is_acknowledgement, is_zero, store_words,
    };
    pub use crate::text::printable;
    pub use crate::text::{escaped_byte, in_quotes, with_typed_bytes, with_unicode_escapes};
    pub use crate::times::{CALENDAR, TimeNotation};
    pub use crate::typed_value::{parse_value, typed};
    pub use crate::value::{KEY_NESTING, NESTING};

    /// The first item of the part of a Kafka operation that names its reassigned keys.
    pub const REBALANCE: &str = "rebalance";
}

/// The row of an operation: its number in invocation order, from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OperationId(pub u32);

impl OperationId {
    /// The row as a column index.
    #[inline]
    pub fn row(self) -> usize {
        self.0 as usize
    }
}

/// An interned [`Value`]. Equal values of one history have equal ids; ids of different histories are unrelated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ValueId(pub u32);

impl ValueId {
    /// The id of [`Value::Nil`], the same in every history.
    pub const NIL: ValueId = ValueId(0);
}

/// The position of an event among all events of a history, from 0. This is the only order that checkers use.
pub type EventPosition = u32;

/// The position of a missing completion, greater than that of any event.
pub const NEVER: EventPosition = EventPosition::MAX;

/// The outcome of an operation, as far as its client knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// The operation took effect and returned a result.
    Ok,
    /// The operation did not take effect.
    Fail,
    /// The operation may or may not have taken effect, and may still do so. Its completion is `info` or missing.
    Info,
}

/// Operations of many processes on shared objects.
///
/// A history is a table of operations in invocation order. Each column is a vector of small integers. Functions, keys
/// and values are interned, so checkers compare neither strings nor JSON. Lists are stored as packed bytes and read in
/// place ([`Item`]); a [`Value`] is built only on request.
///
/// Events are ordered by position, never by time: simulated clocks advance in whole milliseconds, so timestamps repeat,
/// and recorded clocks run backwards.
#[derive(Clone, Debug, Default)]
pub struct History {
    process: Vec<u32>,
    function: Vec<ValueId>,
    /// [`NO_KEY`] if the operation names none.
    key: Vec<ValueId>,
    argument: Vec<ValueId>,
    result: Vec<ValueId>,
    outcome: Vec<Outcome>,
    invoked: Vec<EventPosition>,
    completed: Vec<EventPosition>,
    /// [`NO_TIME`] if the source has no timestamp.
    invoked_at: Vec<u64>,
    /// [`NO_TIME`] if the source has no timestamp.
    completed_at: Vec<u64>,
    index: Vec<u64>,
    errors: Vec<(OperationId, ValueId)>,
    /// Operations with Jepsen's mark `final?`.
    finals: BTreeSet<OperationId>,
    nodes: nodes::Nodes,
    nemesis: Vec<NemesisEvent>,
    events: u32,
    /// The number of events removed by `HistoryBuilder::forget`. `numbers` holds the original positions of the events
    /// before them that remain.
    forgotten: u64,
    numbers: Vec<u64>,
    /// True if the source has no invocations, so that each completion became an operation.
    completions_alone: bool,
    /// True if transactions committed in the order of their completions.
    has_commit_order: bool,
    has_ties: bool,
    /// True if an answer nil is a value. In Jepsen's files, it may be an answer that was not recorded.
    has_all_answers: bool,
    overlap: Option<String>,
    notes: Vec<String>,
    /// Names of clients, by process number.
    names: BTreeMap<u32, Box<str>>,
    /// Subtracted from calendar timestamps, so that stored times start near 0.
    beginning: u64,
    /// The notation of times, for sources in a format of their own.
    notation: Option<Arc<dyn TimeNotation>>,
    unjudged: Option<columns::Unjudged>,
    missing: Option<Value>,
    values: Interner,
}

/// Marks a missing timestamp. A real timestamp with this value (584 years) is stored as one nanosecond less.
const NO_TIME: u64 = u64::MAX;

/// An event without a client, such as the start or end of a fault. It has a position in the order of events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NemesisEvent {
    /// The position among all events.
    pub position: EventPosition,
    /// The timestamp in nanoseconds, if the source has one.
    pub time: Option<u64>,
    /// The name of the process: `nemesis`.
    pub process: String,
    /// Usually `info`.
    pub event_type: EventType,
    /// The action: `start-partition`, `kill`.
    pub function: String,
    /// Details of the action, such as the affected nodes.
    pub value: Value,
}

impl History {
    /// The number of operations, completed or not.
    #[inline]
    pub fn len(&self) -> usize {
        self.process.len()
    }

    /// True if there are no operations.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.process.is_empty()
    }

    /// The number of events: invocations, completions and nemesis events.
    pub fn event_count(&self) -> u32 {
        self.events
    }

    /// The operations in invocation order.
    #[inline]
    pub fn operations(&self) -> impl ExactSizeIterator<Item = Operation<'_>> + Clone {
        (0..self.len() as u32).map(|row| self.operation(OperationId(row)))
    }

    /// One operation.
    ///
    /// # Panics
    /// On use, if `id` belongs to another history.
    #[inline]
    pub fn operation(&self, id: OperationId) -> Operation<'_> {
        Operation { history: self, id }
    }

    /// True if the events show which operations completed before others began. False if the source recorded only
    /// completions, as some transactional tests do. Each operation is then invoked and completed at the position of its
    /// single event. Those positions order the operations of one process, but not those of different processes.
    #[inline]
    pub fn has_real_time(&self) -> bool {
        !self.completions_alone
    }

    /// True if the source has start and commit timestamps of transactions. Invocations and completions are then in that
    /// order.
    pub fn has_commit_order(&self) -> bool {
        self.has_commit_order
    }

    /// The nemesis events in order.
    pub fn nemesis(&self) -> &[NemesisEvent] {
        &self.nemesis
    }

    /// The name of a client, if the source names clients.
    pub fn client_name(&self, process: u32) -> Option<&str> {
        self.names.get(&process).map(|name| &**name)
    }

    /// The first and last timestamp of a client event in nanoseconds, as in the source: since 1970 if it has calendar
    /// dates.
    pub fn times(&self) -> Option<(u64, u64)> {
        let times = || self.invoked_at.iter().chain(&self.completed_at).copied().filter(|time| *time != NO_TIME);
        let (first, last) = (times().min()?, times().max()?);
        Some((first + self.beginning, last + self.beginning))
    }

    /// Notes for the user on how the source was read: skipped lines, clocks that run backwards, numbers stored as text.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// The value with this id. The first call for a list or map builds the value, and the history caches it.
    #[inline]
    pub fn value(&self, id: ValueId) -> &Value {
        self.values.get(id)
    }

    /// The value with this id, read in place. Prefer it when reading many lists, as transactions do.
    #[inline]
    pub fn item(&self, id: ValueId) -> Item<'_> {
        self.values.item(id)
    }

    /// The id of a value, if the history contains it.
    pub fn id_of(&self, value: &Value) -> Option<ValueId> {
        self.values.find(value)
    }

    /// All interned values.
    #[inline]
    pub fn values(&self) -> &Interner {
        &self.values
    }

    /// The approximate memory use in bytes: columns and packed values, without the cache of [`History::value`].
    pub fn bytes(&self) -> usize {
        let operation = 7 * size_of::<u32>() + 3 * size_of::<u64>() + size_of::<Outcome>();
        self.len() * operation
            + self.errors.len() * size_of::<(OperationId, ValueId)>()
            + self.nemesis.len() * size_of::<NemesisEvent>()
            + self.nodes.bytes()
            + self.values.bytes()
    }

    /// The number of operations that ended `ok`, `fail` and `info`.
    pub fn outcomes(&self) -> [usize; 3] {
        let mut counts = [0; 3];
        for outcome in &self.outcome {
            counts[*outcome as usize] += 1;
        }
        counts
    }

    /// A history of some of the operations, in the same order and without nemesis events, as if read from a file with
    /// only their events. Value ids stay valid.
    pub fn restricted_to(&self, mut keep: impl FnMut(OperationId) -> bool) -> History {
        let rows: Vec<usize> = (0..self.len()).filter(|&row| keep(OperationId(row as u32))).collect();
        History { finals: self.finals_among(&rows), ..self.with_rows(&rows) }
    }

    /// A history of these rows, without errors, marks and nemesis events.
    fn with_rows(&self, rows: &[usize]) -> History {
        fn pick<T: Copy>(column: &[T], rows: &[usize]) -> Vec<T> {
            rows.iter().map(|&row| column[row]).collect()
        }
        History {
            process: pick(&self.process, rows),
            function: pick(&self.function, rows),
            key: pick(&self.key, rows),
            argument: pick(&self.argument, rows),
            result: pick(&self.result, rows),
            outcome: pick(&self.outcome, rows),
            invoked: pick(&self.invoked, rows),
            completed: pick(&self.completed, rows),
            invoked_at: pick(&self.invoked_at, rows),
            completed_at: pick(&self.completed_at, rows),
            index: pick(&self.index, rows),
            errors: Vec::new(),
            finals: BTreeSet::new(),
            nodes: self.nodes.with_rows(rows),
            nemesis: Vec::new(),
            events: self.events,
            forgotten: self.forgotten,
            numbers: self.numbers.clone(),
            completions_alone: self.completions_alone,
            has_commit_order: self.has_commit_order,
            has_ties: self.has_ties,
            has_all_answers: self.has_all_answers,
            overlap: self.overlap.clone(),
            notes: self.notes.clone(),
            names: self.names.clone(),
            beginning: self.beginning,
            notation: self.notation.clone(),
            unjudged: self.unjudged.clone(),
            missing: self.missing.clone(),
            values: self.values.clone(),
        }
    }
}

impl History {
    /// The operations marked `final?` among these rows, numbered by their place there.
    fn finals_among(&self, rows: &[usize]) -> BTreeSet<OperationId> {
        let places = self.finals.iter().filter_map(|id| rows.binary_search(&id.row()).ok());
        places.map(|place| OperationId(place as u32)).collect()
    }

    /// Replaces all arguments and results. Used to extract the view of one object if values refer to several.
    #[must_use]
    pub fn with_values(mut self, mut change: impl FnMut(&Value) -> Value) -> History {
        for id in self.argument.iter_mut().chain(&mut self.result) {
            let value = change(self.values.get(*id));
            *id = self.values.intern(value);
        }
        self
    }

    /// True if timestamps come from a logical clock that only counts, recognised by all being below one millisecond.
    pub fn has_ticks(&self) -> bool {
        let last = [self.invoked_at.last(), self.completed_at.last()].into_iter().flatten().copied();
        last.filter(|&time| time != NO_TIME).max().is_some_and(|latest| latest < 1_000_000)
    }

    /// The original position of an event, before [`HistoryBuilder::forget`] removed others.
    #[inline]
    fn number_of(&self, position: EventPosition) -> u64 {
        match self.numbers.get(position as usize) {
            Some(number) => *number,
            None => u64::from(position) + self.forgotten,
        }
    }

    /// Renames functions: `[("lock", "acquire")]`.
    #[must_use]
    pub fn renamed(mut self, names: &[(String, String)]) -> History {
        let found = names.iter().filter_map(|(old, new)| Some((self.id_of(&Value::text(old))?, new)));
        let found: Vec<(ValueId, &String)> = found.collect();
        let renamed: Vec<(ValueId, ValueId)> =
            found.into_iter().map(|(old, new)| (old, self.values.intern(Value::text(new)))).collect();
        for function in &mut self.function {
            if let Some((_, new)) = renamed.iter().find(|(old, _)| old == function) {
                *function = *new;
            }
        }
        self
    }

    /// Replaces the timestamps of all events, in nanoseconds.
    #[must_use]
    pub fn with_times(mut self, time: impl Fn(EventPosition) -> u64) -> History {
        let time =
            |position: &EventPosition| if *position == NEVER { NO_TIME } else { time(*position).min(NO_TIME - 1) };
        self.invoked_at = self.invoked.iter().map(time).collect();
        self.completed_at = self.completed.iter().map(time).collect();
        self
    }
}

#[doc(hidden)]
impl History {
    /// The time of an event for display: `1.204 s`, or `event 17` if it has none.
    pub fn moment(&self, time: Option<u64>, position: EventPosition) -> String {
        match time {
            Some(ticks) if self.has_ticks() => format!("tick {ticks}"),
            Some(time) => self.written_time(time).unwrap_or_else(|| format!("{:.3} s", time as f64 / 1e9)),
            None => format!("event {}", self.number_of(position)),
        }
    }

    /// Moves an operation to another process, which must have no other operation at that time.
    pub fn set_process(&mut self, id: OperationId, process: u32) {
        self.process[id.row()] = process;
    }
}
