//! Builds a [`History`] from events and enforces the rules for their order.

use rustc_hash::FxHashMap;

use super::event::{BrokenRule, Event, EventType, Process};
use super::nodes::NodeNumber;
use super::open_operations::OpenOperations;
use super::{
    EventPosition, History, Interner, Item, NEVER, NO_KEY, NO_TIME, NemesisEvent, Operation, OperationId, Outcome,
    Value, ValueId,
};

/// Builds a [`History`] from events, added in order.
#[derive(Debug, Default)]
pub struct HistoryBuilder {
    history: History,
    open: OpenOperations,
    functions: FxHashMap<Box<str>, ValueId>,
}

/// A client event with interned function, key and value.
#[derive(Clone, Debug)]
pub struct ClientEvent {
    pub index: Option<u64>,
    pub time: Option<u64>,
    pub process: u32,
    pub event_type: EventType,
    pub function: ValueId,
    pub key: Option<ValueId>,
    pub value: ValueId,
    pub error: Option<Box<Value>>,
    /// True if the event has the mark `final?`.
    pub is_final: bool,
    pub node: Option<NodeNumber>,
}

impl HistoryBuilder {
    /// Creates a builder for an empty history.
    pub fn new() -> HistoryBuilder {
        HistoryBuilder::default()
    }

    /// Adds the next event and returns its position.
    ///
    /// # Errors
    /// If the event violates a rule. Events and operations are then unchanged.
    pub fn push(&mut self, event: Event) -> Result<EventPosition, BrokenRule> {
        let Event { index, time, process, event_type, function, key, value, error } = event;
        match process {
            Process::Named(process) => {
                let position = self.next_position();
                self.push_nemesis(NemesisEvent { position, time, process, event_type, function, value })
            }
            Process::Client(process) => {
                let function = self.function(&function);
                let key = key.map(|key| self.history.values.intern(key));
                let value = self.history.values.intern(value);
                self.push_client(ClientEvent {
                    index,
                    time,
                    process,
                    event_type,
                    function,
                    key,
                    value,
                    error: error.map(Box::new),
                    is_final: false,
                    node: None,
                })
            }
        }
    }

    /// The position of the next event.
    #[inline]
    pub fn next_position(&self) -> EventPosition {
        self.history.events
    }

    /// Returns the history. Operations that are still open may or may not have taken effect.
    pub fn finish(mut self) -> History {
        assert!(self.history.invoked.is_sorted(), "the operations are in invocation order");

        self.history.sort_errors();
        self.history
    }

    #[inline]
    fn claim_position(&self) -> Result<EventPosition, BrokenRule> {
        if self.history.events == NEVER - 1 { Err(BrokenRule::TooLong) } else { Ok(self.history.events) }
    }

    /// Adds an operation, which stays open until its process completes it.
    #[inline(always)]
    fn invoke(&mut self, event: ClientEvent) -> Result<(), BrokenRule> {
        let process = event.process;
        if let Some(id) = self.open.of(process) {
            let open = self.history.operation(id);
            return Err(BrokenRule::StillOpen {
                process,
                function: self.name_of(event.function).to_owned(),
                open: open.function().to_owned(),
                opened: self.history.number_of(open.invoked()),
            });
        }

        // An operation that never completes keeps the outcome `info`.
        let history = &mut self.history;
        let id = OperationId(history.process.len() as u32);
        history.process.push(process);
        history.function.push(event.function);
        history.key.push(event.key.unwrap_or(NO_KEY));
        history.argument.push(event.value);
        history.result.push(ValueId::NIL);
        history.outcome.push(Outcome::Info);
        history.invoked.push(history.events);
        history.completed.push(NEVER);
        history.invoked_at.push(stored_time(event.time));
        history.completed_at.push(NO_TIME);
        history.index.push(event.index.unwrap_or(history.number_of(history.events)));
        history.nodes.set(id.row(), event.node);
        if event.is_final {
            history.finals.insert(id);
        }

        self.open.begin(process, id);
        Ok(())
    }

    /// True if both keys are equal, or one is a number and the other the same number as text.
    #[inline]
    fn is_same_key(&self, one: ValueId, other: ValueId) -> bool {
        let spells = |text: ValueId, number: ValueId| match (self.history.item(text), self.history.item(number)) {
            (Item::Text(text), Item::Int(number)) => number_in(text) == Some(number),
            _ => false,
        };
        one == other || spells(one, other) || spells(other, one)
    }

    /// Records the outcome of the open operation of the event's process.
    #[inline(always)]
    fn complete(&mut self, event: ClientEvent) -> Result<(), BrokenRule> {
        let process = event.process;
        let Some(id) = self.open.of(process) else {
            return Err(BrokenRule::NothingOpen { process, function: self.name_of(event.function).to_owned() });
        };
        let open = self.history.operation(id);
        if open.function_id() != event.function {
            return Err(BrokenRule::OtherFunction {
                process,
                function: self.name_of(event.function).to_owned(),
                open: open.function().to_owned(),
                opened: self.history.number_of(open.invoked()),
            });
        }
        if let (Some(key), Some(opened_key)) = (event.key, open.key_id())
            && !self.is_same_key(key, opened_key)
        {
            return Err(BrokenRule::OtherKey {
                process,
                function: self.name_of(event.function).to_owned(),
                key: self.history.value(key).clone(),
                opened_key: self.history.value(opened_key).clone(),
            });
        }

        self.open.end(process);
        let history = &mut self.history;
        let row = id.row();
        // Sometimes only the completion names the key.
        if history.key[row] == NO_KEY {
            history.key[row] = event.key.unwrap_or(NO_KEY);
        }

        history.result[row] = event.value;
        history.outcome[row] = outcome_of(event.event_type);
        history.completed[row] = history.events;
        history.completed_at[row] = stored_time(event.time);
        history.nodes.set(id.row(), event.node);
        if event.is_final {
            history.finals.insert(id);
        }
        if let Some(error) = event.error {
            history.errors.push((id, history.values.intern(*error)));
        }
        Ok(())
    }
}

#[doc(hidden)]
impl HistoryBuilder {
    /// Interns the name of a function.
    pub fn function(&mut self, name: &str) -> ValueId {
        if let Some(&id) = self.functions.get(name) {
            return id;
        }
        let id = self.history.values.intern(Value::text(name));
        self.functions.insert(name.into(), id);
        id
    }

    /// The number of a node's name. `None` for a new name after the first 65,535.
    pub fn node(&mut self, name: &str) -> Option<NodeNumber> {
        self.history.nodes.number(name)
    }

    /// The interner of the history under construction.
    #[inline]
    pub fn values(&mut self) -> &mut Interner {
        &mut self.history.values
    }

    /// The open operation of a process.
    #[inline]
    pub fn open_operation(&self, process: u32) -> Option<Operation<'_>> {
        self.open.of(process).map(|id| self.history.operation(id))
    }

    /// The incomplete history. Its errors are not sorted yet.
    #[inline]
    pub fn so_far(&self) -> &History {
        &self.history
    }

    /// The history so far, in a state that checkers can judge.
    pub fn for_checking(&mut self) -> &History {
        self.history.sort_errors();
        &self.history
    }

    /// Changes the function of all nemesis events that have the old one.
    pub fn rename_notes(&mut self, old: &str, new: &str) {
        for note in self.history.nemesis.iter_mut().filter(|note| note.function == old) {
            note.function = new.to_owned();
        }
    }

    /// Discards all events, but keeps interned values and functions.
    pub fn without_events(self) -> HistoryBuilder {
        let nodes = self.history.nodes.with_rows(&[]);
        let history = History { values: self.history.values, nodes, ..History::default() };
        HistoryBuilder { history, functions: self.functions, ..HistoryBuilder::default() }
    }

    /// The number of events so far, including removed ones.
    pub fn events(&self) -> u64 {
        self.history.number_of(self.history.events)
    }

    /// Removes the operations whose rows are `settled`, all nemesis events, and unused values. The remaining operations
    /// keep their order and index, and open ones are always kept.
    pub fn forget(&mut self, settled: &[bool]) {
        let old = std::mem::take(&mut self.history);
        let rows: Vec<usize> = (0..old.len()).filter(|&row| !settled[row] || old.completed[row] == NEVER).collect();
        self.history = copy_rows(&old, &rows);

        // Both of these hold ids of the old history.
        self.functions.clear();
        self.open = OpenOperations::default();
        for (id, &row) in (0..).map(OperationId).zip(&rows) {
            if old.completed[row] == NEVER {
                self.open.begin(old.process[row], id);
            }
        }
    }

    /// The memory used so far, in bytes.
    pub fn bytes(&self) -> usize {
        self.history.bytes()
    }

    /// Replaces the timestamps of all events so far.
    pub fn change_times(&mut self, change: impl Fn(u64) -> u64) {
        let History { invoked_at, completed_at, nemesis, .. } = &mut self.history;
        let times = invoked_at.iter_mut().chain(completed_at).filter(|time| **time != NO_TIME);
        times.for_each(|time| *time = change(*time));
        nemesis.iter_mut().for_each(|event| event.time = event.time.map(&change));
    }

    /// Adds a nemesis event at the next position.
    pub fn push_nemesis(&mut self, event: NemesisEvent) -> Result<EventPosition, BrokenRule> {
        let position = self.claim_position()?;
        assert_eq!(event.position, position, "the nemesis acts at the next position");
        self.history.nemesis.push(event);
        self.history.events += 1;
        Ok(position)
    }

    /// Adds a client event.
    #[inline(always)]
    pub fn push_client(&mut self, event: ClientEvent) -> Result<EventPosition, BrokenRule> {
        let position = self.claim_position()?;
        match event.event_type {
            EventType::Invoke => self.invoke(event)?,
            EventType::Ok | EventType::Fail | EventType::Info => self.complete(event)?,
        }
        self.history.events += 1;
        Ok(position)
    }

    /// Adds an operation without an invocation, which has no order relative to other processes.
    pub fn push_alone(&mut self, event: ClientEvent) -> Result<EventPosition, BrokenRule> {
        let position = self.claim_position()?;

        let history = &mut self.history;
        history.completions_alone = true;
        let id = OperationId(history.process.len() as u32);
        history.process.push(event.process);
        history.function.push(event.function);
        history.key.push(event.key.unwrap_or(NO_KEY));
        history.argument.push(event.value);
        history.result.push(event.value);
        history.outcome.push(outcome_of(event.event_type));
        history.invoked.push(position);
        history.completed.push(position);
        history.invoked_at.push(NO_TIME);
        history.completed_at.push(stored_time(event.time));
        history.index.push(event.index.unwrap_or(history.number_of(position)));
        if let Some(error) = event.error {
            history.errors.push((id, history.values.intern(*error)));
        }

        history.nodes.set(id.row(), event.node);
        if event.is_final {
            history.finals.insert(id);
        }

        history.events += 1;
        Ok(position)
    }

    /// The name of a function.
    #[inline]
    pub fn name_of(&self, function: ValueId) -> &str {
        match self.history.value(function) {
            Value::Text(name) => name,
            _ => "",
        }
    }
}

/// Copies the operations in these rows, with the values that they use. Events are renumbered without gaps.
fn copy_rows(old: &History, rows: &[usize]) -> History {
    assert!(rows.is_sorted(), "the rows are ascending");

    let positions = rows.iter().flat_map(|&row| [old.invoked[row], old.completed[row]]);
    let mut events: Vec<EventPosition> = positions.filter(|position| *position != NEVER).collect();
    events.sort_unstable();
    events.dedup();
    let renumber = |position: EventPosition| events.binary_search(&position).map_or(NEVER, |place| place as u32);

    let mut new = History {
        events: events.len() as u32,
        forgotten: old.forgotten + u64::from(old.events) - events.len() as u64,
        numbers: events.iter().map(|position| old.number_of(*position)).collect(),
        completions_alone: old.completions_alone,
        finals: old.finals_among(rows),
        nodes: old.nodes.with_rows(rows),
        values: Interner::default(),
        ..History::default()
    };

    for &row in rows {
        new.process.push(old.process[row]);
        new.function.push(copy_value(old.function[row], &old.values, &mut new.values));
        new.key.push(copy_value(old.key[row], &old.values, &mut new.values));
        new.argument.push(copy_value(old.argument[row], &old.values, &mut new.values));
        new.result.push(copy_value(old.result[row], &old.values, &mut new.values));
        new.outcome.push(old.outcome[row]);
        new.invoked.push(renumber(old.invoked[row]));
        new.completed.push(renumber(old.completed[row]));
        new.invoked_at.push(old.invoked_at[row]);
        new.completed_at.push(old.completed_at[row]);
        new.index.push(old.index[row]);
    }

    for &(id, error) in &old.errors {
        if let Ok(row) = rows.binary_search(&id.row()) {
            new.errors.push((OperationId(row as u32), copy_value(error, &old.values, &mut new.values)));
        }
    }
    new
}

fn copy_value(id: ValueId, from: &Interner, to: &mut Interner) -> ValueId {
    if id == NO_KEY { id } else { to.intern_item(from.item(id)) }
}

#[inline]
fn outcome_of(completion: EventType) -> Outcome {
    match completion {
        EventType::Ok => Outcome::Ok,
        EventType::Fail => Outcome::Fail,
        EventType::Info | EventType::Invoke => Outcome::Info,
    }
}

/// Encodes a timestamp for its column.
#[inline]
fn stored_time(time: Option<u64>) -> u64 {
    time.map_or(NO_TIME, |time| time.min(NO_TIME - 1))
}

/// Parses a text that is exactly the decimal form of an integer.
pub fn number_in(text: &str) -> Option<i64> {
    let number: i64 = text.parse().ok()?;
    (number.to_string() == text).then_some(number)
}
