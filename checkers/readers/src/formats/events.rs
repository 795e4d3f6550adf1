//! Turns decoded records into the events of a history.
//!
//! ```text
//!   {"process":0,"type":"invoke","f":"write","key":"x","value":7}
//!   {"client":0,"phase":"request","op":"put","args":["x",7],"ts":1764583200123}
//! ```

use shakedown_history::{EventType, Item};

use super::batch::{Batch, BatchedEvent, BatchedValue, Lists, ParsedProcess, are_steps, node_of};
use super::decoder::Decoder;
use super::notation::Notation;
use super::rebalances::with_rebalances;
use super::stencil::{Field, Match, Stencils};
use super::usual::json;
use super::{edn, log};
use crate::mapping::{Decoded, Found, Phase, Tool, Tree, is_packed};
use crate::problem::Problem;
use crate::records::date_order::DayAndMonth;
use crate::records::dates::parse_date;
use crate::records::{self, Cell, Model, Named, Record, Rejection, Scan, Scanner, State, Tally, moment};
use crate::source::progress::Progress;

/// A day in nanoseconds.
pub(crate) const DAY: u64 = 24 * 3_600 * records::SECOND;

/// Jepsen writes this for a missing index or time.
pub(crate) const NOT_RECORDED: &str = "-1";

/// The fields that say who recorded an event, and when.
struct Stamps<'a> {
    process: Option<Found<'a>>,
    time: Option<Found<'a>>,
    index: Option<Found<'a>>,
    node: Option<Found<'a>>,
}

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
    fn add(&mut self, record: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let event = self.decoded_event(&record.fields, record.at)?;
        if let Some(stencils) = &mut self.stencils
            && event.error.is_none()
        {
            stencils.learn(record, None, &mut self.decoder);
        }
        self.events.push(event);
        Ok(())
    }

    fn add_text(&mut self, line: &str, place: &Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        if self.renaming.mapping().is_some_and(|mapping| mapping.tool != Some(Tool::Jepsen)) {
            return self.add(&place.with(Cell::edn_fields_in(line).ok_or(Rejection::Noise)?), tally);
        }

        let event = match log::event_on(line, place.at, self) {
            Some(event) => event?,
            None if log::is_damaged_event(line) => return Err(Rejection::Partial(Problem::new(0, log::NO_EVENT))),
            None => edn::event_in(line, self).ok_or(Rejection::Noise)?,
        };
        self.events.push(BatchedEvent { at: place.at as u32, ..event });
        Ok(())
    }

    fn add_usual(&mut self, text: &str, place: &Record<'_>, _: &mut Tally) -> usize {
        let Some(mut stencils) = self.stencils.take() else { return json::events(text, place.at, self) };

        let mut values = Lists::default();
        let run = stencils.read(text, place.at, self, |batch, row| batch.add_match(row, &mut values));
        self.lists.may_spell_numbers |= values.may_spell_numbers;
        self.stencils = Some(stencils);
        run.end
    }
}

impl AsMut<Decoder> for Batch {
    fn as_mut(&mut self) -> &mut Decoder {
        &mut self.decoder
    }
}

impl Batch {
    /// Lets `work` scan a text for events, from this offset on.
    pub(crate) fn scan<T>(
        &mut self,
        scanner: &Scanner<'_>,
        text: &str,
        at: usize,
        work: impl FnOnce(Scan<'_>) -> T,
    ) -> T {
        let mut tally = std::mem::take(&mut self.tally);
        self.date_order = scanner.date_order;
        if scanner.table.is_some() {
            self.stencils.get_or_insert_with(Stencils::default);
        }
        let done = work(scanner.scan(text, 0, self, &mut tally).from(at));
        self.tally = tally;
        done
    }

    pub(super) fn decoded_event(&mut self, fields: &[Named<'_>], at: usize) -> Result<BatchedEvent, Rejection> {
        let mut tree = Tree::of(fields);
        let mapping = self.decoder.mapping_for(&mut tree, at)?;
        let event = mapping.decode(&mut tree).and_then(|decoded| {
            let is_plain = decoded.is_plain();
            let event = self.event(decoded, at)?;
            self.learn(&event, is_plain, &tree, &mapping);
            Ok(event)
        });
        self.decoder.conclude(event, &mut tree, at)
    }

    fn event(&mut self, mut decoded: Decoded<'_>, at: usize) -> Result<BatchedEvent, Problem> {
        let function = match decoded.word.as_deref() {
            Some(word) => word,
            None if decoded.value.as_ref().is_some_and(are_steps) => "txn",
            None if decoded.phase == Phase::Invoked => return Err("found an invocation without `f`".to_owned().into()),
            // The assembly takes that of the invocation.
            None => "",
        };
        let stamps = Stamps {
            process: decoded.process.take(),
            time: decoded.time.take(),
            index: decoded.index.take(),
            node: decoded.node.take(),
        };
        let event = BatchedEvent {
            error: decoded.error.take().map(Box::new),
            is_final: decoded.is_final,
            ..self.event_without_values(function, decoded.phase.event_type(), &stamps, at)?
        };
        self.has_bare_values |= decoded.has_bare_values;

        let key = decoded.key.take().map(|key| self.lists.take(key));
        let rebalances = decoded.rebalances.take();
        let value = if decoded.phase == Phase::Invoked { decoded.argument() } else { decoded.completion() };
        let value = self.lists.take(rebalances.iter().fold(value, with_rebalances));
        self.has_packed_values |= is_packed(self.lists.item(value));
        Ok(BatchedEvent { key, value, ..event })
    }

    /// Adds a row that fits a stencil. Its values are packed into `buffer` first.
    fn add_match(&mut self, row: &Match<'_, '_>, buffer: &mut Lists) -> Option<()> {
        let meaning = row.meaning;
        let mut event = self.event_of_integers(row).or_else(|| {
            let stamps = Stamps {
                process: row.found(&meaning.process),
                time: row.found(&meaning.time),
                index: row.found(&meaning.index),
                node: row.found(&meaning.node),
            };
            self.event_without_values(&meaning.word, meaning.event_type, &stamps, row.at).ok()
        })?;

        buffer.bytes.clear();
        let mut value_of = |template| match row.integer_in(template) {
            Some(number) => BatchedValue::Int(number),
            None => {
                let packed = row.pack(template, buffer);
                self.lists.take_packed(&buffer.bytes[packed])
            }
        };
        event.key = meaning.key.as_ref().map(&mut value_of);
        event.value =
            value_of(if event.event_type == EventType::Invoke { &meaning.argument } else { &meaning.completion });
        self.events.push(event);
        Some(())
    }

    /// Like [`Batch::event_without_values`], if the stencil has already parsed all stamps as integers.
    #[inline]
    fn event_of_integers(&mut self, row: &Match<'_, '_>) -> Option<BatchedEvent> {
        let meaning = row.meaning;
        let is_first_time = meaning.time.is_some() && self.time.is_none();
        if is_first_time || meaning.node.is_some() {
            return None;
        }

        let optional = |field: &Option<Field>| field.as_ref().map_or(Some(None), |field| row.integer(field).map(Some));
        Some(BatchedEvent {
            at: row.at as u32,
            index: optional(&meaning.index)?,
            time: optional(&meaning.time)?,
            in_seconds: false,
            function: self.names.id_of(&meaning.word),
            process: ParsedProcess::numbered(row.integer(meaning.process.as_ref()?)?, &mut self.names),
            event_type: meaning.event_type,
            key: None,
            value: BatchedValue::Nil,
            error: None,
            is_final: false,
            node: None,
        })
    }

    #[inline]
    fn event_without_values(
        &mut self,
        function: &str,
        event_type: EventType,
        Stamps { process, time, index, node }: &Stamps<'_>,
        at: usize,
    ) -> Result<BatchedEvent, Problem> {
        let (time, in_seconds) = stated(time).map(|found| self.time_in(found)).transpose()?.unzip();
        let index =
            stated(index).map(|found| count(found).ok_or_else(|| found.wrong("an index: a non-negative integer")));
        let node = node.as_ref().filter(|found| !found.cell.is_nested());

        Ok(BatchedEvent {
            at: at as u32,
            function: self.names.id_of(function),
            index: index.transpose()?,
            time,
            in_seconds: in_seconds.unwrap_or_default(),
            process: process.as_ref().map_or(Ok(ParsedProcess::Missing), |found| self.process(found))?,
            event_type,
            key: None,
            value: BatchedValue::Nil,
            error: None,
            is_final: false,
            node: node.and_then(|found| node_of(Item::Text(&found.cell.text()), &mut self.nodes)),
        })
    }

    fn process(&mut self, found: &Found<'_>) -> Result<ParsedProcess, Problem> {
        let process = match count(found) {
            _ if found.cell.is_nested() => None,
            Some(number) => Some(ParsedProcess::numbered(number, &mut self.names)),
            None => ParsedProcess::named(found.cell.text().trim_start_matches(':'), &mut self.names),
        };
        process.ok_or_else(|| found.wrong("a process: a non-negative integer, or a name"))
    }

    /// The time in nanoseconds. The flag is true for fractional seconds.
    pub(super) fn time_in(&mut self, found: &Found<'_>) -> Result<(u64, bool), Problem> {
        let text = found.cell.text();
        let time = match DayAndMonth::parse(&text) {
            Some(date) => {
                self.dates.observe(date);
                parse_date(&text, self.dates.decide(self.date_order)).map(|time| (time, false))
            }
            None => moment::moment_of(&text, found.unit),
        };
        let time = time.ok_or_else(|| found.wrong("a time: nanoseconds from 0, seconds with a fraction, or a date"))?;

        if found.cell.is_bare() && self.time.is_none() && time.0 > 0 {
            self.time = Some((*text).into());
        }
        // Times of day start again at midnight, which the order of lines shows, but not that of several files.
        self.has_times_of_day |= time.0 < DAY && moment::lacks_date(&text);
        Ok(time)
    }
}

fn stated<'f, 'a>(found: &'f Option<Found<'a>>) -> Option<&'f Found<'a>> {
    found.as_ref().filter(|found| found.cell.text() != NOT_RECORDED)
}

/// A whole number from 0. Data frames write `7.0` in columns that also have empty cells.
fn count(found: &Found<'_>) -> Option<u64> {
    let text = found.cell.text();
    text.strip_suffix(".0").unwrap_or(&text).parse().ok()
}

#[cfg(test)]
mod tests;
