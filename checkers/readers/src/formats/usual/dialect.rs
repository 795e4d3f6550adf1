//! Lets the fast parser read events that have other names than Jepsen's. It repeats what the decoder made of an earlier
//! event of the same form, and leaves the first event of each form to the decoder.
//!
//! ```text
//!   {"client":0,"phase":"return","op":"read","result":7}       client is the process, and `return` is ok
//! ```

use rustc_hash::FxHashSet;
use shakedown_history::{EventType, Item};

use super::LONG_LIST;
use crate::formats::batch::{BatchedEvent, BatchedValue, Lists};
use crate::formats::names::Name;
use crate::formats::predictions::Field;
use crate::mapping::Slot;
use crate::renaming::Renaming;
use crate::words::is_same;

/// The number of names, and of words for types, to remember.
const MOST: usize = u32::BITS as usize;

#[derive(Default)]
pub(crate) struct Dialect {
    names: Vec<Meaning<Box<str>>>,
    types: Vec<(Box<str>, EventType)>,
    forms: FxHashSet<Form>,
}

/// A field that fills a slot.
pub(crate) struct Meaning<N> {
    pub name: N,
    pub slot: Slot,
    /// For a time: its unit in nanoseconds, if the mapping has one.
    pub unit: Option<u64>,
}

/// The names and the word for its type that an event has, by their positions in the dialect.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) struct Wording {
    pub names: u32,
    pub event_type: usize,
}

/// All that the decoder and the proposal may depend on.
#[derive(PartialEq, Eq, Hash)]
struct Form {
    wording: Wording,
    function: Name,
    key: Option<Kind>,
    value: Kind,
}

/// What the tests for presence and for zeros can tell apart.
#[derive(PartialEq, Eq, Hash)]
enum Kind {
    Nil,
    Empty,
    Zero,
    Text,
    /// With its length, up to [`LONG_LIST`]: the items of a short one may be arguments.
    List(usize),
    Other,
}

impl Kind {
    fn of(value: BatchedValue, lists: &Lists) -> Kind {
        match lists.item(value) {
            Item::Nil => Kind::Nil,
            Item::Text("") => Kind::Empty,
            Item::Int(0) | Item::Bool(false) => Kind::Zero,
            Item::Text(_) => Kind::Text,
            Item::List(items) => Kind::List(items.len().min(LONG_LIST)),
            _ => Kind::Other,
        }
    }
}

impl Form {
    fn of(event: &BatchedEvent, wording: Wording, lists: &Lists) -> Form {
        let key = event.key.map(|key| Kind::of(key, lists));
        Form { wording, function: event.function, key, value: Kind::of(event.value, lists) }
    }
}

impl<N> Meaning<N> {
    /// The field of Jepsen's events that is parsed in the same way.
    pub(crate) fn field(&self) -> Option<Field> {
        if self.slot == Slot::Result { Some(Field::Value) } else { Field::named(self.slot.name_in_jepsen()) }
    }
}

impl Dialect {
    /// `None` if Jepsen's names have their usual meaning.
    pub(crate) fn at_first(renaming: &Renaming) -> Option<Dialect> {
        (renaming.mapping().is_some() || renaming.concerns_events() || renaming.is_proposing).then(Dialect::default)
    }

    /// The position of a name, and its field.
    pub(crate) fn field(&self, name: &str) -> Option<(u8, Field)> {
        let position = self.position(name)?;
        Some((position, self.meaning(position).field()?))
    }

    #[inline(always)]
    pub(crate) fn meaning(&self, position: u8) -> &Meaning<Box<str>> {
        &self.names[usize::from(position)]
    }

    /// The position of a word, and its type.
    #[inline(always)]
    pub(crate) fn event_type(&self, word: &str) -> Option<(usize, EventType)> {
        let position = self.types.iter().position(|(known, _)| is_same(known, word))?;
        Some((position, self.types[position].1))
    }

    pub(crate) fn knows(&self, event: &BatchedEvent, wording: Wording, lists: &Lists) -> bool {
        self.forms.contains(&Form::of(event, wording, lists))
    }

    /// Remembers the form of a decoded event. Returns `None` if it is known, or gives a name or a word a second meaning.
    pub(crate) fn learn<'n>(
        &mut self,
        event: &BatchedEvent,
        fields: impl Iterator<Item = Meaning<&'n str>>,
        word: &str,
        lists: &Lists,
    ) -> Option<()> {
        let mut wording = Wording { names: 0, event_type: self.learn_type(word, event.event_type)? };
        for field in fields {
            wording.names |= 1 << self.learn_name(field)?;
        }
        self.forms.insert(Form::of(event, wording, lists)).then_some(())
    }

    fn learn_type(&mut self, word: &str, event_type: EventType) -> Option<usize> {
        if self.event_type(word).is_none() && self.types.len() < MOST {
            self.types.push((word.into(), event_type));
        }
        let (position, known) = self.event_type(word)?;
        (known == event_type).then_some(position)
    }

    fn learn_name(&mut self, Meaning { name, slot, unit }: Meaning<&str>) -> Option<u8> {
        if self.position(name).is_none() && self.names.len() < MOST {
            self.names.push(Meaning { name: name.into(), slot, unit });
        }
        let position = self.position(name)?;

        // A rule may take the value of some events as their result. The parser is then as careful with all of them.
        let known = &mut self.names[usize::from(position)].slot;
        if let (Slot::Value, Slot::Result) | (Slot::Result, Slot::Value) = (*known, slot) {
            *known = Slot::Result;
            return Some(position);
        }
        (*known == slot).then_some(position)
    }

    fn position(&self, name: &str) -> Option<u8> {
        Some(self.names.iter().position(|known| is_same(&known.name, name))? as u8)
    }
}

#[cfg(test)]
mod tests;
