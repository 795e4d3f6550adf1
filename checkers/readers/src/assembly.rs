//! Turns the events of a text into a history.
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
//! [`reorder`](reorder). If lines without an index contradict their times, the account says so.

mod arguments;
mod clients;
mod clock;
mod collected;
mod defaults;
mod finish;
mod gaps;
mod held_back;
mod independent;
mod indices;
mod joined;
mod notation;
mod plain;
mod reorder;
mod results;
mod store_answers;
mod unjudged;
mod zeros;

use rustc_hash::FxHashSet;
use shakedown_history::internal::{ClientEvent, NodeNumber};
use shakedown_history::{
    BrokenRule, EventType, History, HistoryBuilder, Item, NemesisEvent, Place, ReadError, ValueId,
};

use super::account::Account;
use super::formats::batch::Batch;
use super::formats::batched::{BatchedEvent, BatchedValue, Lists, ParsedProcess};
use super::formats::calls;
use super::formats::decoder::Decoder;
use super::formats::names::{Name, Names};
use super::origin::{Origin, Whole};
use super::records::moment::DAY;
use super::renaming::{Renaming, Target};
use crate::records::moment;
use crate::source::text::Text;
use clients::Clients;
use clock::Clock;
use collected::{CollectedEvent, ParsedEvent};
use independent::IndependentKeys;
use joined::{Joined, WrongInFile};
use reorder::Order;

/// A history under construction.
pub(crate) struct Assembly {
    history: HistoryBuilder,
    /// Set for formats in which a pair may contain a key.
    keys: Option<IndependentKeys>,
    /// The session and number of each transaction so far, for formats that number transactions.
    transactions: Option<FxHashSet<(u32, u64)>>,
    renaming: Renaming,
    /// The decoder for the next text.
    pub decoder: Decoder,
    /// The function of a completion that leaves it to its invocation, once there is one.
    nameless: Option<ValueId>,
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
    /// The first event that repeats an index: its position, its place and the index.
    duplicate: Option<(u32, Place, u64)>,
    pub account: Account,
    /// True once a line was not understood, so that events may be missing.
    has_gaps: bool,
    /// True if the first event has an index, and nothing has shown that indices give no order.
    has_indices: Option<bool>,
    /// True if some value was text without a type, as in a table.
    has_bare_values: bool,
    has_times_of_day: bool,
    /// True if events with equal times were added in an order that the source does not state.
    has_arbitrary_ties: bool,
    /// See [`History::overlap`].
    overlap: Option<String>,
    session_notes: Vec<String>,
    /// The interned functions of the current batch.
    functions: Vec<Option<ValueId>>,
    /// The numbers of the nodes of the current batch.
    nodes: Vec<Option<NodeNumber>>,
    order: Order,
    /// The greatest index that the first event may have if none is missing.
    first_index: u64,
    /// The first timestamp, kept after events were removed.
    beginning: Option<u64>,
    /// One of the first times as the source writes it, if it has a format of its own.
    written_time: Option<Box<str>>,
    /// See [`History::has_all_answers`](shakedown_history::History::has_all_answers).
    pub has_all_answers: bool,
}

const NO_PROCESS: &str = "found no process: expected an event with process, type and f (the process may be omitted only if \
      one client runs all operations, one at a time)";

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
    pub(crate) fn new(rules: FormatRules, renaming: &Renaming) -> Assembly {
        let may_have_pairs = renaming
            .mapping()
            .map_or(renaming.target != Target::Raw, |mapping| mapping.keys_in_pairs && renaming.target != Target::Raw);
        Assembly {
            history: HistoryBuilder::new(),
            keys: (rules == FormatRules::KeysInPairs && may_have_pairs).then(IndependentKeys::default),
            renaming: renaming.clone(),
            decoder: Decoder::default(),
            nameless: None,
            transactions: (rules == FormatRules::KeysStartAtZero).then(FxHashSet::default),
            invoked: false,
            completed_alone: None,
            events_name_process: None,
            clients: Clients::default(),
            in_seconds: false,
            may_spell_numbers: false,
            clock: Clock::default(),
            duplicate: None,
            account: Account::default(),
            has_gaps: false,
            has_times_of_day: false,
            has_arbitrary_ties: false,
            overlap: None,
            session_notes: Vec::new(),
            has_indices: None,
            has_bare_values: false,
            functions: Vec::new(),
            nodes: Vec::new(),
            // The index of an access is the number of its transaction.
            order: if rules == FormatRules::KeysStartAtZero { Order::Lines } else { Order::Positions },
            first_index: 1,
            beginning: None,
            written_time: None,
            has_all_answers: false,
        }
    }

    /// Keeps the order of the lines and ignores indices.
    pub(crate) fn in_order_of_lines(self, is_so: bool) -> Assembly {
        if is_so { Assembly { order: Order::Lines, ..self } } else { self }
    }

    /// Collects the events of several files and orders them after all were read.
    pub(crate) fn of_several_files(self) -> Assembly {
        Assembly { order: Order::Joined(Joined::default()), ..self }
    }

    /// Adds the whole operations of a text.
    pub(crate) fn add_operations(
        &mut self,
        text: Text<'_>,
        decoder: Decoder,
        whole: &Whole<'_>,
    ) -> Result<(), ReadError> {
        let converted = calls::events(text, decoder, whole, &mut self.account);
        let converted = converted.map_err(|error| self.account.first_error(error, whole.origin))?;
        self.written_time = self.written_time.take().or(converted.time);
        self.account.draft.tool = converted.tool;
        self.account.draft.has_whole_operations = true;
        self.has_bare_values |= converted.has_bare_values;

        let records = self.account.records;
        let sessions = converted.timeline.in_batches(&mut |batch| {
            self.add(batch, whole.origin, &|line| Place { line, column: 1 })?;
            whole.fits(self.bytes())
        })?;
        self.session_notes.extend(sessions.assumptions(converted.names_clients));
        self.has_arbitrary_ties |= sessions.have_ties;
        self.account.has_overlapping_client |= converted.names_clients && sessions.overlap.is_some();
        self.overlap = self.overlap.take().or(sessions.overlap);

        self.account.records = records;
        self.account.proposer = self.renaming.is_proposing.then(|| Box::new(converted.decoder.proposer));
        Ok(())
    }

    /// Marks the start of the next file.
    pub(crate) fn begin_next_file(&mut self) {
        if let Order::Joined(joined) = &mut self.order {
            joined.begin_next_file();
        }
    }

    /// Adds the events of several files in their common order.
    pub(crate) fn join(&mut self) -> Result<(), WrongInFile> {
        if let Order::Joined(joined) = std::mem::replace(&mut self.order, Order::Lines) {
            let is_by_client = joined.has_one_process_per_file();
            let (events, has_indices) = joined.into_order()?;
            self.has_arbitrary_ties |= !has_indices && (is_by_client || self.account.draft.has_whole_operations);
            self.has_indices = Some(has_indices);
            let moments = events.first().zip(events.last()).filter(|_| self.has_times_of_day && !has_indices);
            if let Some((_, (file, last))) =
                moments.filter(|((_, first), (_, last))| last.index.saturating_sub(first.index) > DAY / 2)
            {
                return Err((*file, last.place, moment::PAST_MIDNIGHT.to_owned()));
            }
            for (file, CollectedEvent { place, event, .. }) in events {
                self.admit(event, || place).map_err(|(place, problem)| (file, place, problem))?;
            }
        }
        Ok(())
    }

    /// The history so far, as if no more events followed.
    pub(crate) fn so_far(&self) -> (History, Account) {
        let mut account = self.account.clone();
        let draft = self.completed(self.history.so_far().clone(), &mut account);
        (notation::conclude(draft, &mut account, &self.renaming), account)
    }

    /// Removes completed operations, given by row, and all nemesis events.
    pub(crate) fn forget(&mut self, settled: &[bool]) {
        self.beginning = self.beginning.or_else(|| self.history.so_far().beginning());
        let next_index = match &self.order {
            Order::Positions => Some(self.history.events()),
            Order::Increasing(indices) => Some(indices.last().map_or(self.first_index, |last| last.saturating_add(1))),
            Order::Lines | Order::Joined(_) => None,
            Order::Collected(_) => return,
        };
        self.history.forget(settled);

        // The remaining events only need indices below those that are still to come.
        if let Some(next) = next_index {
            self.first_index = next.saturating_sub(self.history.next_position().into());
            self.order = Order::Increasing((self.first_index..next).collect());
        }
    }

    /// True if an index is missing or came late, so that the order is known only at the end.
    pub(crate) fn awaits_events(&self) -> bool {
        match &self.order {
            Order::Increasing(indices) => indices
                .last()
                .is_some_and(|last| indices[0] > self.first_index || last - indices[0] >= indices.len() as u64),
            Order::Collected(_) => true,
            Order::Lines | Order::Positions | Order::Joined(_) => false,
        }
    }

    /// The number of events so far.
    pub(crate) fn events(&self) -> u64 {
        match &self.order {
            Order::Collected(collected) => collected.events.len() as u64,
            Order::Joined(joined) => joined.len() as u64,
            _ => self.history.events(),
        }
    }

    /// The first event whose time contradicts the order of the lines, unless indices give the order.
    pub(crate) fn late_event(&self) -> Option<Place> {
        self.clock.late.filter(|_| self.has_indices != Some(true))
    }

    pub(crate) fn calls_may_touch(&self) -> bool {
        self.clock.calls_may_touch()
    }

    /// The memory used so far, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.history.bytes() + self.order.bytes()
    }

    /// Adds the events of a batch and clears it. `place` converts their offsets to places.
    pub(crate) fn add(
        &mut self,
        batch: &mut Batch,
        origin: Origin<'_>,
        place: &dyn Fn(usize) -> Place,
    ) -> Result<(), ReadError> {
        let Batch { events, names, nodes, lists, tally, time, renaming, has_bare_values, has_times_of_day, .. } = batch;
        self.has_times_of_day |= *has_times_of_day;
        self.written_time = self.written_time.take().or_else(|| time.take());
        self.may_spell_numbers |= lists.may_spell_numbers;
        self.has_bare_values |= *has_bare_values;
        self.has_indices = self.has_indices.or(events.first().map(|event| event.index.is_some()));

        // Each batch numbers its functions and nodes by itself.
        self.functions.clear();
        self.functions.resize(names.len(), None);
        self.nodes = (0..nodes.len() as u32).map(|node| self.history.node(nodes.get(Name(node)))).collect();

        // No event is missing before the first unreadable line, so those events are added and counted first.
        tally.used = events.len() as u64;
        let gap = tally.first_unreadable.as_ref().map(|problem| problem.at);
        let sound_events = events.partition_point(|event| gap.is_none_or(|gap| (event.at as usize) < gap));
        let (before, behind) = events.split_at_mut(sound_events);
        self.add_events(before, (names, renaming), lists, place)
            .map_err(|(place, problem)| origin.malformed(place, problem))?;
        if gap.is_some() && self.account.unreadable == 0 {
            self.account.sound_events = self.history.next_position();
        }
        self.has_gaps |= gap.is_some();

        self.account.survey.merge(batch.decoder.proposer.take_survey(), &|at| place(at).line);
        self.account.dates.merge(batch.dates);
        self.account.draft.has_packed_values |= batch.has_packed_values;
        if self.renaming.is_proposing {
            self.account.proposer = Some(Box::new(batch.decoder.proposer.clone()));
        }
        self.account.add(std::mem::take(tally), origin, place)?;

        self.add_events(behind, (names, renaming), lists, place)
            .map_err(|(place, problem)| origin.malformed(place, problem))?;
        batch.clear();
        Ok(())
    }

    fn add_events(
        &mut self,
        events: &mut [BatchedEvent],
        names: (&Names, &Renaming),
        lists: &mut Lists,
        place: &dyn Fn(usize) -> Place,
    ) -> Result<(), EventError> {
        for event in events {
            let at = event.at as usize;
            if let Err(error) = self.add_event(event, names, lists, || place(at)) {
                return Err(self.misfit().unwrap_or(error));
            }
        }
        Ok(())
    }

    fn misfit(&self) -> Option<EventError> {
        self.keys.as_ref().and_then(IndependentKeys::misfit)
    }

    /// Numbers the process and interns the values of an event, then adds it or holds it until its turn.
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

        // The first time with a fraction shows that the earlier whole numbers were seconds, too.
        if event.in_seconds && !self.in_seconds {
            self.in_seconds = true;
            self.clock.change_times(|time| moment::among_seconds(time, false));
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

        let interned_function = &mut self.functions[event.function.0 as usize];
        let event = ClientEvent {
            index: event.index,
            time: if self.in_seconds {
                event.time.map(|time| moment::among_seconds(time, event.in_seconds))
            } else {
                event.time
            },
            process: process.unwrap_or_default(),
            event_type: event.event_type,
            function: *interned_function.get_or_insert_with(|| {
                let word = names.get(event.function);
                let function = self.history.function(renaming.function(word).unwrap_or(word));
                self.nameless = self.nameless.or(word.is_empty().then_some(function));
                function
            }),
            key: event.key.map(|key| self.intern(key, lists)),
            value: self.intern(event.value, lists),
            error: event.error.take(),
            is_final: event.is_final,
            node: event.node.and_then(|node| self.nodes[usize::from(node)]),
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

    /// Adds a client's event whose turn has come.
    #[inline(always)]
    fn admit_client(
        &mut self,
        mut event: ClientEvent,
        names_process: bool,
        place: impl Fn() -> Place,
    ) -> Result<(), EventError> {
        let process = names_process.then_some(event.process);
        // A completion may leave its function to its invocation.
        if self.nameless == Some(event.function)
            && let Some(open) = self.history.open_operation(event.process)
        {
            event.function = open.function_id();
        }

        // Transactions may be recorded without invocations, so before the first one none counts as lost.
        if self.has_gaps && (self.invoked || self.history.name_of(event.function) != "txn") {
            gaps::bridge(&mut self.history, &mut event);
            self.invoked = true;
        }

        let is_lone_completion = !self.invoked && self.is_alone(event.event_type, event.function, process, &place)?;
        self.clock.record(event.time, event.process, event.event_type, &place);
        // Events without a process: each lone completion gets its own process, all other events share one.
        if is_lone_completion && !names_process {
            event.process = self.history.next_position();
        }

        if let Some(keys) = self.keys.as_mut().filter(|keys| keys.needs_events()) {
            let history = &self.history;
            let (value, function) = (history.so_far().item(event.value), history.name_of(event.function));
            keys.record(&event, value, function, history.open_operation(event.process), &self.clients, &place)?;
        }

        let added = if is_lone_completion { self.history.push_alone(event) } else { self.history.push_client(event) };
        match added {
            Ok(_) => Ok(()),
            Err(rule) if names_process => Err((place(), self.clients.describe(rule))),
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
            let Some(process) = process else { return (place(), NO_PROCESS.to_owned()) };
            let rule = self.clients.describe(BrokenRule::NothingOpen { process, function: function.to_owned() });
            (place(), format!("{rule} (reverse a text that begins with its newest event)"))
        });
        if function == "txn" { Ok(true) } else { Err(first.clone()) }
    }
}

#[cfg(test)]
mod tests;
