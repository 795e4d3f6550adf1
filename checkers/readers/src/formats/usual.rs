//! The fast parser for events that have only Jepsen's fields, with integers, simple text and short lists. It learns nothing:
//! events with other fields are left to [stencils](super::stencil).
//!
//! It rejects everything else without an error. The full parser of the notation then decides if the event is valid.
//! Property tests check that both parsers agree.

use shakedown_history::{EventType, Item};

use super::batch::Batch;
use super::batched::{BatchedEvent, BatchedValue, Lists, ParsedProcess, function_of, node_of};
use super::column::has_result;
use super::grammar::{Cursor, Grammar, LISTS};
use super::names::Name;
use super::predictions::{Field, GAPS, Next};

/// Adds the events from this offset on to a batch, while they have the usual shape. Returns the offset after them.
#[inline(never)]
pub(crate) fn events<G: Grammar>(text: &str, at: usize, batch: &mut Batch) -> usize {
    let mut next = Cursor::new(text, at);
    while let Some((event, end)) = event::<G>(next, batch) {
        batch.events.push(event);
        next = end;
        next.skip_all(|byte| matches!(byte, b'\n' | b'\r' | b' ' | b','));
    }
    next.at()
}

/// Parses the event at the cursor. Returns it with the cursor after it, or `None` if it does not have the usual shape.
#[inline(always)]
pub(crate) fn event<'a, G: Grammar>(cursor: Cursor<'a>, batch: &mut Batch) -> Option<(BatchedEvent, Cursor<'a>)> {
    let known = batch.lists.bytes.len();
    let event = fields::<G>(cursor, batch);
    if event.is_none() {
        batch.lists.bytes.truncate(known);
    }
    event
}

#[inline(always)]
fn fields<'a, G: Grammar>(mut cursor: Cursor<'a>, batch: &mut Batch) -> Option<(BatchedEvent, Cursor<'a>)> {
    let at = cursor.at() as u32;
    let (mut index, mut time, mut process, mut event_type) = (None, None, ParsedProcess::Missing, None);
    let (mut function, mut key, mut value, mut node) = (None, None, BatchedValue::Nil, None);
    let mut seen = 0_u32;

    for position in 0..GAPS {
        let Next::Field(field) = gap::<G>(&mut cursor, position, batch)? else { break };
        if seen & 1 << field as u32 != 0 {
            return None;
        }
        seen |= 1 << field as u32;

        match field {
            Field::Index => index = Some(G::unsigned(&mut cursor)?),
            Field::Time => time = Some(G::unsigned(&mut cursor)?),
            Field::Process => process = G::process(&mut cursor, &mut batch.names)?,
            Field::Type => event_type = Some(G::event_type(&mut cursor)?),
            Field::F => function = Some(function_at::<G>(&mut cursor, batch)?),
            Field::Key => key = Some(value_at::<G>(&mut cursor, &mut batch.lists)?),
            Field::Value => value = value_at::<G>(&mut cursor, &mut batch.lists)?,
            Field::Node => match G::scalar(&mut cursor, &mut false)? {
                Item::Nil => {}
                name => node = Some(node_of(name, &mut batch.nodes)?),
            },
        }
    }

    let function = match function {
        Some(function) => function,
        None => batch.names.id_of(function_of(batch.lists.item(value))?),
    };
    let lacks_value = seen & 1 << Field::Value as u32 == 0;
    let is_read = || {
        let word = batch.names.get(function);
        has_result(batch.renaming.function(word).unwrap_or(word))
    };
    // Only the decoder knows what a missing answer means.
    if lacks_value && event_type? == EventType::Ok && is_read() {
        return None;
    }

    let event = BatchedEvent {
        at,
        event_type: event_type?,
        process,
        function,
        index,
        time,
        in_seconds: false,
        key,
        value,
        error: None,
        is_final: false,
        node,
    };
    Some((event, cursor))
}

#[inline(always)]
fn gap<G: Grammar>(cursor: &mut Cursor<'_>, position: usize, batch: &mut Batch) -> Option<Next> {
    let next;
    (cursor.rest, next) = match G::predictions(&mut batch.predictions).gap(position, cursor.rest) {
        Some(known) => known,
        None => learn_gap::<G>(*cursor, position, batch)?,
    };
    Some(next)
}

#[cold]
fn learn_gap<'a, G: Grammar>(begin: Cursor<'a>, position: usize, batch: &mut Batch) -> Option<(&'a [u8], Next)> {
    let mut end = begin;
    let next = G::gap(&mut end, position == 0)?;
    G::predictions(&mut batch.predictions).learn_gap(position, &begin.rest[..end.at() - begin.at()], next);
    Some((end.rest, next))
}

#[inline(always)]
fn function_at<G: Grammar>(cursor: &mut Cursor<'_>, batch: &mut Batch) -> Option<Name> {
    let name;
    (cursor.rest, name) = match G::predictions(&mut batch.predictions).function(cursor.rest) {
        Some(known) => known,
        None => learn_function::<G>(*cursor, batch)?,
    };
    Some(name)
}

#[cold]
fn learn_function<'a, G: Grammar>(begin: Cursor<'a>, batch: &mut Batch) -> Option<(&'a [u8], Name)> {
    let mut end = begin;
    let name = batch.names.id_of(G::name(&mut end)?.trim_start_matches(':'));
    G::predictions(&mut batch.predictions).learn_function(begin.rest, end.at() - begin.at(), name);
    Some((end.rest, name))
}

/// Parses a key or a value.
#[inline(always)]
fn value_at<G: Grammar>(cursor: &mut Cursor<'_>, lists: &mut Lists) -> Option<BatchedValue> {
    if cursor.rest.first() == Some(&b'[') {
        let begin = lists.bytes.len();
        *cursor = G::list(*cursor, LISTS - 1, lists)?;
        return Some(lists.packed_since(begin));
    }
    Some(match G::scalar(cursor, &mut lists.may_spell_numbers)? {
        Item::Nil => BatchedValue::Nil,
        Item::Int(number) => BatchedValue::Int(number),
        other => lists.take(other.to_value()),
    })
}
