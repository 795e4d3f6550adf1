//! Maps records to the events of a history. Jepsen's names count before any other.
//!
//! ```text
//!   {"process":0,"type":"invoke","f":"write","key":"x","value":7}
//!   {"client":0,"phase":"request","op":"put","args":["x",7],"ts":1764583200123}
//!   {"worker":0,"eventType":"OK","operation":{"type":"write","key":"x","value":7}}
//! ```

mod completion;

use std::borrow::Cow;

use shakedown_history::internal::StoreFunction;
use shakedown_history::{EventType, Item, Value};

use super::batch::{Batch, BatchedEvent, ParsedProcess, function_of, node_of};
use super::call_arguments::{key_and_value, refuse_options};
use super::column::{Column, is_function};
use super::detail::is_empty_or_false;
use super::ending::doubt_refusal;
use super::event_field::Field::{self, Of};
use super::event_rest::Rest;
use super::names::Name;
use super::notation::Notation;
use super::predictions::Columns;
use super::rebalances::with_rebalances;
use super::usual::json;
use super::{edn, event_type, log};
use crate::problem::Problem;
use crate::records::{self, Fields, Found, Model, Named, Record, Rejection, Scan, Scanner, State, Tally, moment};
use crate::source::progress::Progress;
use crate::survey::{Context, Slot, Texts};
use crate::words::Answer;
use completion::{Ended, best, error_in};

/// A day in nanoseconds.
pub(crate) const DAY: u64 = 24 * 3_600 * records::SECOND;

/// Records, each of them an event.
impl Notation for Scanner<'_> {
    type State = State;

    const UNIT: &'static str = "an event";

    fn beginning(&self) -> State {
        Scanner::beginning(self)
    }

    fn read(&self, text: &str, state: State, more: bool, batch: &mut Batch) -> Progress<State> {
        batch.scan(self, text, 0, |scan| scan.read(state, more))
    }
}

impl Model for Batch {
    fn add(&mut self, record: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        let mut fields = self.lexicon.fields(record);
        // Loggers number their lines, and stamp them in many notations.
        fields.ignore(|found| {
            let is_foreign = found.rank > 1 && !found.cell().is_bare();
            match found.field {
                Of(Column::Index) => is_foreign,
                Of(Column::Time) => is_foreign && self.time_in(found).is_err(),
                Field::Unknown => found.rank > 0,
                Field::Node => found.cell().is_nested(),
                _ => false,
            }
        });
        let event = self.event(&fields, record.at, tally)?;
        self.events.push(event);
        Ok(())
    }

    fn add_text(&mut self, line: &str, place: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let event = match log::event_on(line, place.at, self) {
            Some(event) => event?,
            None if log::is_damaged_event(line) => return Err(Rejection::Partial(Problem::new(0, log::NO_EVENT))),
            None => edn::event_in(line, place.at, self).ok_or(Rejection::Noise)?,
        };
        self.events.push(BatchedEvent { at: place.at as u32, ..event });
        Ok(())
    }

    fn add_usual(&mut self, text: &str, at: usize) -> usize {
        json::events(text, at, self)
    }

    fn add_usual_row(&mut self, names: &[String], row: &csv::StringRecord, at: usize) -> bool {
        let Some(columns) = *self.usual_columns.get_or_insert_with(|| Columns::of(names)) else { return false };
        // The first rows show the full parser how times and values are written.
        let is_ready = self.has_bare_values && (self.time.is_some() || columns.time.is_none());
        is_ready
            && self.renaming.is_empty()
            && columns.event(row, at, self).map(|event| self.events.push(event)).is_some()
    }
}

/// The function of an event, with a key and a value that stand in the same object or among its arguments.
#[derive(Default)]
struct Call<'r> {
    function: Option<Cow<'r, str>>,
    key: Option<Value>,
    value: Option<Value>,
}

/// The slots and contents of fields that earlier events have left unused.
type Familiar<'r> = Vec<(Slot, Cow<'r, str>)>;

/// Adds the fields whose meaning another field has taken.
fn add_displaced<'r>(fields: &Fields<'r, Field>, rest: &mut Rest<'r>) {
    if !fields.has_repetitions() {
        return;
    }

    for column in [Column::Process, Column::Function, Column::Key, Column::Value, Column::Result, Column::Time] {
        let Some(best) = best(fields, column) else { continue };
        for other in fields.even_empty(Of(column)).filter(|found| found.name() != best.name()) {
            // Loggers write the version of their format as `v`.
            let is_label =
                matches!(column, Column::Process | Column::Time) || other.name() == "v" || other.text == best.text;
            let name = if is_label { "ignored" } else { "" };
            rest.add(&Named { name: name.into(), old: Some(other.name().into()), cell: other.cell().clone() });
        }
    }
}

impl Batch {
    /// Lets `work` scan a text for events, from this offset on.
    pub fn scan<T>(&mut self, scanner: &Scanner<'_>, text: &str, at: usize, work: impl FnOnce(Scan<'_>) -> T) -> T {
        let mut tally = std::mem::take(&mut self.tally);
        self.begins_with_day = scanner.begins_with_day;
        let done = work(scanner.scan(text, 0, self, &mut tally).from(at));
        self.tally = tally;
        done
    }

    fn event(&mut self, fields: &Fields<'_, Field>, at: usize, tally: &mut Tally) -> Result<BatchedEvent, Rejection> {
        let Some((stated, is_end)) = self.event_type(fields) else { return Err(without_type(fields)) };
        fields.are_distinct()?;

        let mut rest = Rest::default();
        let Call { function, key, value } = self.call(fields, &mut rest)?;
        let name = function.as_deref().unwrap_or("txn");
        let id = self.names.id_of(name);
        let renamed = self.renaming.function(name).map(str::to_owned);
        let name = renamed.as_deref().unwrap_or(name);

        let mut ended = Ended { function: name, stated, is_end, answer: None, at };
        let value = match self.value_of_event(fields, &ended, &mut rest)? {
            // Only in a completion, nil may be a result.
            Some(Value::Nil) if stated == EventType::Invoke => value.or(Some(Value::Nil)),
            own => own.or(value),
        };
        ended.answer = self.answer(fields, &ended, value.as_ref(), tally)?;
        if stated != EventType::Invoke && fields.get(Field::Unknown).is_some_and(|flag| !is_empty_or_false(&flag.text))
        {
            ended.answer = Some(Answer::Unknown);
        } else if let Some(flag) = self.flag_of_refusal(fields, &ended) {
            doubt_refusal(name, flag, at, &self.renaming, &mut self.survey);
            ended.answer = Some(Answer::NotApplied);
        }
        self.note_result(fields, &ended)?;
        let event_type = ended.event_type();

        let familiar = self.sort_unknown(fields, id, event_type, &mut rest);
        add_displaced(fields, &mut rest);
        let mut value = self.with_details(value.unwrap_or_default(), &ended, &mut rest)?;
        if let Some(found) = fields.get(Field::Rebalances) {
            value = with_rebalances(value, &self.value(found)?);
        }

        let value = self.lists.take(value);
        if function.is_none() && function_of(self.lists.item(value)).is_none() {
            return Err(without(fields, "f"));
        }

        let mut key = match best(fields, Column::Key) {
            Some(found) if !found.text.is_empty() || !found.cell().is_bare() => Some(self.value(found)?),
            _ => key,
        };
        for part in fields.all(Field::KeyPart) {
            key = Some(key.into_iter().fold(self.value(part)?, Value::pair));
        }

        let process = self.process(fields);
        if process.as_ref().is_ok_and(|process| process.is_nemesis(&self.names)) {
            rest.dismiss(at, &mut self.survey);
        } else {
            self.account(fields, id, &ended, &rest, &familiar);
        }

        let time = fields.get(Of(Column::Time)).filter(|found| found.text != "-1");
        let (moment, in_seconds) = time.map(|found| self.time_in(found)).transpose()?.unzip();
        if let Some(found) = time.filter(|found| found.cell().is_bare() && self.time.is_none() && moment > Some(0)) {
            self.time = Some((*found.text).into());
        }
        // Times of day start again at midnight, which the order of lines shows, but not that of several files.
        self.has_times_of_day |= time.is_some_and(|found| moment < Some(DAY) && moment::lacks_date(&found.text));
        let index = fields.get(Of(Column::Index)).filter(|found| found.text != "-1");
        let index = index.map(|found| found.count().ok_or_else(|| found.wrong("an index: a non-negative integer")));
        Ok(BatchedEvent {
            at: at as u32,
            index: index.transpose()?,
            time: moment,
            in_seconds: in_seconds.unwrap_or_default(),
            process: process?,
            event_type,
            function: id,
            key: key.map(|key| self.lists.take(key)),
            value,
            error: error_in(fields)
                .or(best(fields, Column::Error).filter(|found| !found.cell().is_bare()))
                .map(|found| self.value(found).map(Box::new))
                .transpose()?,
            is_final: fields.get(Field::Final).is_some_and(|found| found.text.eq_ignore_ascii_case("true")),
            node: fields.get(Field::Node).and_then(|found| node_of(Item::Text(&found.text), &mut self.nodes)),
        })
    }

    /// Returns the unknown fields that are familiar, and adds the others to the rest.
    fn sort_unknown<'r>(
        &self,
        fields: &Fields<'r, Field>,
        function: Name,
        event_type: EventType,
        rest: &mut Rest<'r>,
    ) -> Familiar<'r> {
        let slots = self.extras.slots(function, event_type);
        let mut familiar = Vec::new();
        for named in fields.unknown() {
            let content = named.cell.text();
            match slots.and_then(|slots| slots.get(self.extras.position(named.written())?, &content)) {
                Some(slot) if !named.cell.is_nested() => familiar.push((slot, content)),
                _ => rest.add_unknown(named),
            }
        }
        familiar
    }

    fn account(
        &mut self,
        fields: &Fields<'_, Field>,
        function: Name,
        ended: &Ended<'_>,
        rest: &Rest<'_>,
        familiar: &Familiar<'_>,
    ) {
        let text = |column| fields.get(Of(column)).map(|found| found.text.to_string());
        let context = Context {
            at: ended.at,
            function: ended.function,
            event_type: ended.event_type(),
            texts: &|| Texts {
                process: text(Column::Process).unwrap_or_default(),
                key: text(Column::Key).unwrap_or_default(),
                value: text(Column::Value).or_else(|| text(Column::Result)).unwrap_or_default(),
            },
            states_outcome: !ended.is_end || fields.has(Field::Status) || fields.has(Of(Column::Success)),
            lacks_time: !fields.has(Of(Column::Time)) && !fields.has(Of(Column::Index)),
        };

        rest.account(function, &context, self);
        for (slot, content) in familiar {
            self.survey.add_at(*slot, content, &context);
        }
    }

    /// The type of the event. The flag is true if it says only that the operation ended.
    fn event_type(&self, fields: &Fields<'_, Field>) -> Option<(EventType, bool)> {
        let named = |found: &Found<'_, Field>| {
            let name = self.renaming.of(&found.text);
            Some((
                found.rank,
                event_type::spelled(name).or_else(|| event_type::of_phase(name))?,
                event_type::is_end(name),
            ))
        };
        // In a table, a column `phase` may stand beside a column `status` with the type.
        let statuses = fields.all(Field::Status).filter(|found| found.cell().is_bare());
        let types = fields.all(Of(Column::Type)).filter_map(named);
        let (_, first, is_end) =
            types.clone().min_by_key(|(rank, ..)| *rank).or_else(|| statuses.clone().find_map(named))?;
        let mut others = types.chain(statuses.filter_map(named)).map(|(_, other, _)| other);
        match others.find(|other| matches!(other, EventType::Fail | EventType::Info)) {
            Some(failure) if first == EventType::Ok && (is_end || fields.known[0].cell().is_bare()) => {
                Some((failure, false))
            }
            _ => Some((first, is_end)),
        }
    }

    fn call<'f, 'r>(&mut self, fields: &'f Fields<'r, Field>, rest: &mut Rest<'r>) -> Result<Call<'f>, Problem> {
        let mut call = Call::default();
        let in_type = || fields.all(Of(Column::Type)).find(|found| is_function(&found.text));
        if let Some(found) = fields.get(Of(Column::Function)).or_else(in_type) {
            for part in found.cell().fields().unwrap_or_default() {
                match Column::named(&part.name) {
                    Some(Column::Function | Column::Type) => call.function = Some(part.cell.text().into_owned().into()),
                    None if matches!(&*part.name, "name" | "kind") => {
                        call.function = Some(part.cell.text().into_owned().into())
                    }
                    Some(Column::Key) => call.key = Some(part.cell.value()?),
                    Some(Column::Value | Column::Result)
                        if call.value.as_ref().is_none_or(|value| *value == Value::Nil) =>
                    {
                        call.value = Some(part.cell.value()?)
                    }
                    _ => rest.add_argument(found.name(), part, &self.renaming),
                }
            }
            match found.text.as_bytes()[0] {
                b'{' => {}
                // Composed nemeses have an array as their function, such as `["storage", "start"]`.
                b'[' => call.function = Some(self.value(found)?.to_string().into()),
                _ => call.function = Some(found.text.trim_start_matches(':').into()),
            }
        }
        if let (Some(function), Some(arguments)) = (&call.function, fields.get(Field::Arguments)) {
            let listed = self.value(arguments)?;
            refuse_options(function, &listed)?;
            let (key, value) = key_and_value(function, listed);
            (call.key, call.value) = (call.key.or(key), call.value.or(value));

            // Without a value among them, the other arguments are the value.
            let named = arguments.cell().fields().unwrap_or_default();
            let is_of = |part: &Named<'_>, column| Column::named(&part.name) == Some(column);
            if named.iter().any(|part| is_of(part, Column::Value))
                || StoreFunction::named(function) == Some(StoreFunction::Get)
            {
                let others = named.into_iter().filter(|part| !is_of(part, Column::Key) && !is_of(part, Column::Value));
                others.for_each(|part| rest.add_argument(arguments.name(), part, &self.renaming));
            }
        }
        Ok(call)
    }

    fn value(&mut self, found: &Found<'_, Field>) -> Result<Value, Problem> {
        self.has_bare_values |= found.cell().is_bare();
        Ok(found.value()?)
    }

    fn process(&mut self, fields: &Fields<'_, Field>) -> Result<ParsedProcess, Problem> {
        let Some(found) = fields.get(Of(Column::Process)) else { return Ok(ParsedProcess::Missing) };
        let process = match found.count() {
            Some(number) => Some(ParsedProcess::numbered(number, &mut self.names)),
            None => ParsedProcess::named(found.text.trim_start_matches(':'), &mut self.names)
                .filter(|_| !found.cell().is_nested()),
        };
        process.ok_or_else(|| found.wrong("a process: a non-negative integer, or a name"))
    }

    /// The time in nanoseconds. The flag is true for fractional seconds.
    fn time_in(&self, found: &Found<'_, Field>) -> Result<(u64, bool), Problem> {
        let day_first = (self.begins_with_day && found.text.contains('/')).then(|| found.text.replace('/', "."));
        let time = day_first
            .and_then(|date| moment::moment_of(&date, None))
            .or_else(|| moment::moment_of(&found.text, found.unit));
        time.ok_or_else(|| found.wrong("a time: nanoseconds from 0, seconds with a fraction, or a date"))
    }
}

fn without_type(fields: &Fields<'_, Field>) -> Rejection {
    match (without(fields, "type"), fields.get(Of(Column::Type))) {
        (Rejection::Noise, _) => Rejection::Noise,
        (_, Some(found)) => {
            Rejection::Partial(found.wrong("a type: invoke, ok, fail or info, to which --rename translates"))
        }
        (rejection, None) => rejection,
    }
}

/// The rejection of a record that lacks a field. Loggers have fields such as `thread` and `event`, too, so it takes
/// two fields, of which one is about an operation or has Jepsen's name.
fn without(fields: &Fields<'_, Field>, name: &str) -> Rejection {
    let is_other = |found: &&Found<'_, Field>| {
        matches!(found.field, Of(Column::Index | Column::Time | Column::Error) | Field::Node)
    };
    let known = || fields.known.iter().filter(|found| !is_other(found) && !found.text.is_empty());
    let is_telling = |found: &Found<'_, Field>| match found.field {
        Of(Column::Function) => found.rank <= 1 || is_function(&found.text),
        Of(Column::Process) => found.rank <= 1,
        Of(Column::Type) => event_type::spelled(&found.text).is_some_and(|named| named != EventType::Info),
        field => matches!(field, Of(Column::Key | Column::Value)),
    };
    match known().any(is_telling)
        && (known().count() >= 2 || known().count() == fields.known.len() && fields.is_all_known())
    {
        true => Rejection::Partial(format!("found no {name}: expected an event with process, type and f").into()),
        false => Rejection::Noise,
    }
}

#[cfg(test)]
mod tests;
