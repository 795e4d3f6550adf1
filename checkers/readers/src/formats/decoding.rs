//! Turns decoded records into the events of a history.
//!
//! ```text
//!   {"process":0,"type":"invoke","f":"write","key":"x","value":7}
//!   {"client":0,"phase":"request","op":"put","args":["x",7],"ts":1764583200123}
//! ```

use shakedown_history::{EventType, Item};

use super::batch::Batch;
use super::batched::{BatchedEvent, BatchedValue, ParsedProcess, are_steps, function_of, node_of};
use super::decoder::Decoder;
use super::grammar::Grammar;
use super::rebalances::with_rebalances;
use super::stencil::{Field, Match};
use super::usual;
use crate::mapping::{Decoded, Found, Phase, Tree, is_packed};
use crate::problem::Problem;
use crate::records::date_order::DayAndMonth;
use crate::records::dates::parse_date;
use crate::records::moment::{self, DAY, NOT_RECORDED};
use crate::records::{Record, Rejection};

/// The fields that say who recorded an event, and when.
struct Stamps<'a> {
    process: Option<Found<'a>>,
    time: Option<Found<'a>>,
    index: Option<Found<'a>>,
    node: Option<Found<'a>>,
}

impl AsMut<Decoder> for Batch {
    fn as_mut(&mut self) -> &mut Decoder {
        &mut self.decoder
    }
}

impl Batch {
    /// Adds the events from this offset on that need no decoder. Returns the offset after them.
    pub(super) fn add_fast<G: Grammar>(&mut self, text: &str, mut at: usize) -> usize {
        let has_jepsens_names =
            self.renaming.mapping().is_none() && !self.renaming.concerns_events() && !self.renaming.is_proposing;

        // The two paths take turns if only some events have further fields.
        loop {
            let after_usual = if has_jepsens_names { usual::events::<G>(text, at, self) } else { at };
            at = self.add_matches(text, after_usual);
            if at == after_usual {
                return at;
            }
        }
    }

    /// Adds the records from this offset on that fit a stencil. Returns the offset after them.
    fn add_matches(&mut self, text: &str, at: usize) -> usize {
        let mut stencils = std::mem::take(&mut self.stencils);
        let run = stencils.read(text, at, self, Batch::add_match);
        self.stencils = stencils;
        run.end
    }

    /// Decodes a record, and learns its stencil.
    pub(super) fn decoded_event(&mut self, record: &Record<'_>) -> Result<BatchedEvent, Rejection> {
        let mut tree = Tree::new(&record.fields);
        let mapping = self.decoder.mapping_for(&mut tree, record.at)?;
        let event = mapping.decode(&mut tree).and_then(|decoded| Ok(self.event(decoded, record.at)?));
        let event = self.decoder.conclude(event, &mut tree, record.at)?;

        if event.error.is_none() {
            self.stencils.learn(record, None, &mut self.decoder);
        }
        Ok(event)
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

    /// Adds a record that fits a stencil.
    fn add_match(&mut self, row: &Match<'_, '_>) -> Option<()> {
        let meaning = row.meaning;
        let key = meaning.key.as_ref().map(|key| row.store(key, &mut self.lists));
        let template = if meaning.event_type == EventType::Invoke { &meaning.argument } else { &meaning.completion };
        let value = row.store(template, &mut self.lists);
        let word = meaning.word.as_deref().or_else(|| function_of(self.lists.item(value)))?;

        let event = self.event_of_integers(row, word).or_else(|| {
            let stamps = Stamps {
                process: row.found(&meaning.process),
                time: row.found(&meaning.time),
                index: row.found(&meaning.index),
                node: row.found(&meaning.node),
            };
            self.event_without_values(word, meaning.event_type, &stamps, row.at).ok()
        })?;
        self.events.push(BatchedEvent { key, value, ..event });
        Some(())
    }

    /// Like [`Batch::event_without_values`], if the stencil has already parsed the index and the time as integers.
    #[inline]
    fn event_of_integers(&mut self, row: &Match<'_, '_>, word: &str) -> Option<BatchedEvent> {
        let meaning = row.meaning;
        // The first time of a table shows how proofs must write times.
        if self.time.is_none() && meaning.time.as_ref().is_some_and(Field::is_bare) {
            return None;
        }

        let process = match row.integer(meaning.process.as_ref()?) {
            Some(number) => ParsedProcess::numbered(number, &mut self.names),
            None => self.process(&row.found(&meaning.process)?).ok()?,
        };

        let optional = |field: &Option<Field>| field.as_ref().map_or(Some(None), |field| row.integer(field).map(Some));
        Some(BatchedEvent {
            at: row.at as u32,
            index: optional(&meaning.index)?,
            time: optional(&meaning.time)?,
            in_seconds: false,
            function: self.names.id_of(word),
            process,
            event_type: meaning.event_type,
            key: None,
            value: BatchedValue::Nil,
            error: None,
            is_final: false,
            node: row.found(&meaning.node).and_then(|found| self.node(&found)),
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
            node: node.as_ref().and_then(|found| self.node(found)),
        })
    }

    fn node(&mut self, found: &Found<'_>) -> Option<u16> {
        if found.cell.is_nested() { None } else { node_of(Item::Text(&found.cell.text()), &mut self.nodes) }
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
    fn time_in(&mut self, found: &Found<'_>) -> Result<(u64, bool), Problem> {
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
