//! Turns the events of a text into a history, and applies the rules that need the whole text.
//!
//! # Histories with completions only
//! Some transactional tests record only completions. If no client event of a text is an invocation, and all of them are
//! `txn`, each completion becomes an operation whose argument and result are its value. The order in the file orders
//! the operations of one process, but not those of different processes: [`History::has_real_time`] is false. In any
//! other history, a completion without an invocation is an error.
//!
//! # Events without a process
//! If no client event names its process, all events belong to a single one, which must complete each operation before
//! it invokes the next. If there are only completions, each belongs to a process of its own. It is an error if some
//! events name their process and others do not.
//!
//! # Order
//! Events are in the order of their lines, unless all of them have an index that gives another order: see
//! [`reorder`](reorder).

mod arguments;
mod clients;
mod clock;
mod collected;
mod held_back;
mod independent;
mod indices;
mod joined;
mod reorder;
mod zeros;

use rustc_hash::FxHashSet;
use shakedown_history::internal::ClientEvent;
use shakedown_history::{BrokenRule, EventType, History, HistoryBuilder, Item, NemesisEvent, Place, ValueId};

use super::formats::batch::{Batch, BatchedEvent, BatchedValue, Lists, ParsedProcess};
use super::formats::debug_output::notation_of;
use super::formats::layout::EXPECTED;
use super::formats::moment;
use super::formats::names::{Name, Names};
use super::renaming::Renaming;
use super::spelling;
use super::times::with_times_like;
use clients::Clients;
use clock::Clock;
use collected::{CollectedEvent, ParsedEvent};
use independent::IndependentKeys;
use indices::{duplicate_index, processes_count_their_events};
use joined::{Joined, WrongInFile};
use reorder::Order;

/// A history under construction.
pub(crate) struct Assembly {
    history: HistoryBuilder,
    /// Set for formats in which a pair may contain a key.
    keys: Option<IndependentKeys>,
    /// The session and number of each transaction so far, for formats that number transactions.
    transactions: Option<FxHashSet<(u32, u64)>>,
    /// True once a client has invoked an operation.
    invoked: bool,
    /// The error for the first completion without an invocation. It applies unless the text has only completions.
    completed_alone: Option<(Place, String)>,
    /// True if client events name their process. The first event decides.
    events_name_process: Option<bool>,
    clients: Clients,
    /// True if timestamps are written as fractional seconds.
    in_seconds: bool,
    /// True if some text value may be a number that other events write as an integer.
    may_spell_numbers: bool,
    clock: Clock,
    has_commit_order: bool,
    /// The first event that repeats an index: its position, its place and the index.
    duplicate: Option<(u32, Place, u64)>,
    /// The number of lines without an event, and the first of them with its place.
    other_lines: (u64, Option<(Place, Box<str>, String)>),
    /// The number of incomplete last lines that were left out, at most one for each file.
    pub incomplete_lines: usize,
    /// The interned functions of the current batch.
    functions: Vec<Option<ValueId>>,
    order: Order,
    /// The first timestamp, kept after events were removed.
    beginning: Option<u64>,
    /// One of the first times as the source writes it, if it has a format of its own.
    written_time: Option<Box<str>>,
}

const NO_PROCESS: &str = "found no process: expected an event with process, type and f (the process may be omitted only if \
      one client runs all operations, one at a time)";

const RENUMBERED: &str =
    "some operations have the same index, so events are numbered from 0 instead, in the order of their lines";

/// Special rules of a format.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum FormatRules {
    None,
    /// A pair may contain a key: see [`IndependentKeys`].
    KeysInPairs,
    /// Transactions are numbered, and registers start as 0; a read of that initial 0 is stored as nil: see
    /// [`accesses`](super::formats::accesses).
    KeysStartAtZero,
}

/// A place in the source, and the problem there.
type EventError = (Place, String);

impl Assembly {
    /// Creates a history without events.
    pub fn new(rules: FormatRules) -> Assembly {
        Assembly {
            history: HistoryBuilder::new(),
            keys: (rules == FormatRules::KeysInPairs).then(IndependentKeys::default),
            transactions: (rules == FormatRules::KeysStartAtZero).then(FxHashSet::default),
            invoked: false,
            completed_alone: None,
            events_name_process: None,
            clients: Clients::default(),
            in_seconds: false,
            may_spell_numbers: false,
            clock: Clock::default(),
            has_commit_order: false,
            duplicate: None,
            other_lines: (0, None),
            incomplete_lines: 0,
            functions: Vec::new(),
            // The index of an access is the number of its transaction.
            order: if rules == FormatRules::KeysStartAtZero { Order::Lines } else { Order::Positions },
            beginning: None,
            written_time: None,
        }
    }

    /// Keeps the order of the lines and ignores indices. Required if the history is checked while the source still
    /// grows.
    pub fn in_order_of_lines(self, is_so: bool) -> Assembly {
        if is_so { Assembly { order: Order::Lines, ..self } } else { self }
    }

    /// Collects the events of several files and orders them after all were read.
    pub fn of_several_files(self) -> Assembly {
        Assembly { order: Order::Joined(Joined::default()), ..self }
    }

    /// Declares that transactions committed in the order of their completions.
    pub fn in_order_of_commits(self) -> Assembly {
        Assembly { has_commit_order: true, ..self }
    }

    /// Shows times in the notation of `written`, one of the first times of the source.
    pub fn with_times_like(self, written: Option<Box<str>>) -> Assembly {
        Assembly { written_time: self.written_time.or(written), ..self }
    }

    /// Marks the start of the next file.
    pub fn begin_next_file(&mut self) {
        if let Order::Joined(joined) = &mut self.order {
            joined.begin_next_file();
        }
    }

    /// Builds the history from the events of several files.
    pub fn finish_joined(mut self) -> Result<History, WrongInFile> {
        if let Order::Joined(joined) = std::mem::replace(&mut self.order, Order::Lines) {
            for (file, CollectedEvent { place, event, .. }) in joined.into_order()? {
                self.admit(event, || place).map_err(|(place, problem)| (file, place, problem))?;
            }
        }
        self.finish().map_err(|(place, problem)| (usize::MAX, place, problem))
    }

    /// The history so far, as if no more events followed.
    pub fn so_far(&self) -> History {
        self.completed(self.history.so_far().clone())
    }

    /// Removes completed operations, given by row, and all nemesis events.
    pub fn forget(&mut self, settled: &[bool]) {
        self.beginning = self.beginning.or_else(|| self.history.so_far().beginning());
        self.history.forget(settled);
    }

    /// The number of events so far.
    pub fn events(&self) -> u64 {
        match &self.order {
            Order::Collected(collected) => collected.events.len() as u64,
            Order::Joined(joined) => joined.len() as u64,
            _ => self.history.events(),
        }
    }

    /// The memory used so far, in bytes.
    pub fn bytes(&self) -> usize {
        self.history.bytes() + self.order.bytes()
    }

    /// Adds the events of a batch and clears it. `place` converts their offsets to places.
    pub fn add(&mut self, batch: &mut Batch, place: &dyn Fn(usize) -> Place) -> Result<(), EventError> {
        let Batch { events, names, lists, other_lines, time, renaming, .. } = batch;
        self.written_time = self.written_time.take().or_else(|| time.take());
        self.may_spell_numbers |= lists.may_spell_numbers;
        self.other_lines.0 += other_lines.count;
        if let (None, Some((line, problem))) = (&self.other_lines.1, other_lines.first.take()) {
            self.other_lines.1 = Some((place(problem.at), line, problem.sentence));
        }
        self.functions.clear();
        self.functions.resize(names.len(), None);
        for event in events {
            let at = event.at as usize;
            if let Err(error) = self.add_event(event, (names, renaming), lists, || place(at)) {
                return Err(self.misfit().unwrap_or(error));
            }
        }
        batch.clear();
        Ok(())
    }

    /// Builds the history from all events.
    pub fn finish(mut self) -> Result<History, EventError> {
        if let Order::Collected(collected) = &mut self.order {
            let in_lines = collected.clone();
            collected.sort();
            if self.begin_again().is_err() {
                // The index does not give a valid order either, so return to the order of the lines.
                self.order = Order::Collected(in_lines);
                self.history = std::mem::take(&mut self.history).without_events();
                self.begin_again().map_err(|error| self.misfit().unwrap_or(error))?;
            }
        }
        if let Some(misfit) = self.misfit() {
            return Err(misfit);
        }
        if let (0, (_, Some((place, line, problem)))) = (self.events(), &self.other_lines) {
            let expected = notation_of(line).unwrap_or(EXPECTED);
            let none = format!("no line is an event, and the first is `{line}`: {expected}");
            // An error of the JSON parser does not help if the text is not JSON.
            return Err(match line.starts_with('{') && expected == EXPECTED {
                true => (*place, format!("{problem}; {none}")),
                false => (Place { column: 1, ..*place }, none),
            });
        }
        let history = std::mem::take(&mut self.history).finish();
        if let Some((position, place, index)) = self.duplicate
            && (self.clock.is_far_back() || !processes_count_their_events(&history, position))
        {
            return Err((place, duplicate_index(index)));
        }
        Ok(self.completed(history))
    }

    /// Applies the rules that need the whole text.
    fn completed(&self, mut history: History) -> History {
        history.sort_errors();
        if let Some(keys) = &self.keys {
            keys.split_pairs(&mut history);
        }
        arguments::fill_from_results(&mut history);
        // Access formats number transactions per session, so repeated indices are expected.
        if self.transactions.is_some() {
            zeros::read_written(&mut history);
        } else if history.renumber_duplicates() {
            history.columns_mut().notes.push(RENUMBERED.to_owned());
        }
        let columns = history.columns_mut();
        if self.clients.have_names() {
            columns.process.iter_mut().for_each(|process| *process = self.clients.renumbered(*process));
            *columns.names = self.clients.names();
        }
        *columns.has_commit_order = self.has_commit_order;
        columns.notes.extend(self.notes());
        if self.may_spell_numbers {
            history = spelling::unify(history);
        }
        let beginning = self.beginning.or_else(|| history.beginning());
        let unit = beginning.map_or(1, |beginning| clock::unit(beginning, &history));
        let history = history.in_units_of(unit).since(beginning.map(|beginning| beginning.saturating_mul(unit)));
        match &self.written_time {
            Some(written) => with_times_like(history, written),
            None => history,
        }
    }

    /// Notes for the user on how the text was read.
    fn notes(&self) -> impl Iterator<Item = String> {
        let skipped = self.other_lines.1.as_ref().map(|(place, line, _)| {
            let (count, verb) = match self.other_lines.0 {
                1 => ("1 line holds".to_owned(), "was"),
                count => (format!("{count} lines hold"), "were"),
            };
            format!("{count} no event and {verb} skipped; the first is line {}: `{line}`", place.line)
        });
        let ignored = match self.incomplete_lines {
            0 => None,
            1 => Some("a last line was ignored: it has no line ending and may be incomplete".to_owned()),
            lines => Some(format!("{lines} last lines were ignored: they have no line ending and may be incomplete")),
        };
        skipped.into_iter().chain(ignored).chain(self.clock.note())
    }

    fn misfit(&self) -> Option<EventError> {
        self.keys.as_ref().and_then(IndependentKeys::misfit)
    }

    #[inline(always)]
    fn add_event(
        &mut self,
        event: &mut BatchedEvent,
        (names, renaming): (&Names, &Renaming),
        lists: &mut Lists,
        place: impl Fn() -> Place,
    ) -> Result<(), EventError> {
        let process = match event.process {
            ParsedProcess::Client(process) => Some(self.clients.number(process)),
            ParsedProcess::Named(name) => {
                let client = self.clients.name(names.get(name), event.event_type, names.get(event.function));
                if client.is_none() {
                    let index = event.index;
                    let event = self.nemesis_event(event, name, names, lists);
                    return self.take(index, ParsedEvent::Nemesis(event), place);
                }
                client
            }
            ParsedProcess::Missing => None,
        };
        if event.in_seconds && !self.in_seconds {
            (self.in_seconds, self.clock) = (true, Clock::default());
            self.history.change_times(|time| moment::among_seconds(time, false));
            if let Order::Collected(collected) = &mut self.order {
                collected.change_times(|time| moment::among_seconds(time, false));
            }
        }
        if *self.events_name_process.get_or_insert(process.is_some()) != process.is_some() {
            let problem = match process {
                Some(_) => "found a process, but previous events have none: expected one in all events or in none",
                None => NO_PROCESS,
            };
            return Err((place(), problem.to_owned()));
        }
        if let (Some(known), Some(number)) = (&mut self.transactions, event.index) {
            let process = process.unwrap_or_default();
            if !known.insert((process, number)) {
                let problem = format!(
                    "found transaction {number} of session {process} again: expected its lines to be consecutive"
                );
                return Err((place(), problem));
            }
        }
        let known = &mut self.functions[event.function.0 as usize];
        let event = ClientEvent {
            index: event.index,
            time: if self.in_seconds {
                event.time.map(|time| moment::among_seconds(time, event.in_seconds))
            } else {
                event.time
            },
            process: process.unwrap_or_default(),
            event_type: event.event_type,
            function: *known.get_or_insert_with(|| self.history.function(renaming.of(names.get(event.function)))),
            key: event.key.map(|key| self.intern(key, lists)),
            value: self.intern(event.value, lists),
            error: event.error.take(),
            is_final: event.is_final,
        };
        // The fast path: the event is in order.
        if self.order.is_in_place(self.history.next_position(), event.index) {
            return self.admit_client(event, process.is_some(), place);
        }
        self.take(event.index, ParsedEvent::Client(event, process.is_some()), place)
    }

    #[inline(always)]
    fn intern(&mut self, value: BatchedValue, lists: &mut Lists) -> ValueId {
        let values = self.history.values();
        match value {
            BatchedValue::Nil => ValueId::NIL,
            BatchedValue::Int(number) => values.intern_item(Item::Int(number)),
            BatchedValue::Plain(at) => values.intern(std::mem::take(&mut lists.plain[at])),
            BatchedValue::Packed { begin, end, hash } => values.intern_packed(lists.of(begin, end), hash),
        }
    }

    /// Adds the next event to the history.
    fn admit(&mut self, event: ParsedEvent, place: impl Fn() -> Place) -> Result<(), EventError> {
        match event {
            ParsedEvent::Client(event, names_process) => self.admit_client(event, names_process, place),
            ParsedEvent::Nemesis(mut event) => {
                event.position = self.history.next_position();
                self.history.push_nemesis(event).map(drop).map_err(|rule| (place(), rule.to_string()))
            }
        }
    }

    #[inline(always)]
    fn admit_client(
        &mut self,
        mut event: ClientEvent,
        names_process: bool,
        place: impl Fn() -> Place,
    ) -> Result<(), EventError> {
        let process = names_process.then_some(event.process);
        let alone = !self.invoked && self.is_alone(event.event_type, event.function, process, &place)?;
        if let Some(time) = event.time {
            self.clock.record(time, &place);
        }
        // Events without a process: each lone completion gets its own process, all other events share one.
        if alone && !names_process {
            event.process = self.history.next_position();
        }
        if let Some(keys) = self.keys.as_mut().filter(|keys| keys.needs_events()) {
            let history = &self.history;
            let (value, function) = (history.so_far().item(event.value), history.name_of(event.function));
            keys.record(&event, value, function, history.open_operation(event.process), &place)?;
        }
        let added = if alone { self.history.push_alone(event) } else { self.history.push_client(event) };
        match added {
            Ok(_) => Ok(()),
            Err(rule) if names_process => Err((place(), self.clients.with_names(rule.to_string()))),
            Err(_) => Err((place(), NO_PROCESS.to_owned())),
        }
    }

    fn nemesis_event(&self, event: &BatchedEvent, name: Name, names: &Names, lists: &Lists) -> NemesisEvent {
        NemesisEvent {
            position: self.history.next_position(),
            time: event.time,
            process: names.get(name).to_owned(),
            event_type: event.event_type,
            function: names.get(event.function).to_owned(),
            value: lists.item(event.value).to_value(),
        }
    }

    /// True if the event is a completion without an invocation. Must not be called after the first invocation.
    fn is_alone(
        &mut self,
        event_type: EventType,
        function: ValueId,
        process: Option<u32>,
        place: impl Fn() -> Place,
    ) -> Result<bool, EventError> {
        if event_type == EventType::Invoke {
            self.invoked = true;
            return self.completed_alone.take().map_or(Ok(false), Err);
        }
        let function = self.history.name_of(function);
        let first = self.completed_alone.get_or_insert_with(|| {
            let rule = |process| BrokenRule::NothingOpen { process, function: function.to_owned() }.to_string();
            let problem = process.map_or_else(
                || NO_PROCESS.to_owned(),
                |process| format!("{} (reverse a text that begins with its newest event)", rule(process)),
            );
            (place(), self.clients.with_names(problem))
        });
        if function == "txn" { Ok(true) } else { Err(first.clone()) }
    }
}

#[cfg(test)]
mod tests;
