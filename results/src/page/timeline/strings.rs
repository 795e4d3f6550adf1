//! The distinct strings of the timeline. The first one stands for none and for nil.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde::Serialize;
use shakedown_checkers::{History, Value, ValueId};

use super::LONGEST_VALUE;
use crate::explain::long_values::{CONTEXT, LongValue};
use crate::text::{grouped, visible};

/// A string with more bytes gets a short form for bars and tables.
const LONGEST_LABEL: usize = 64;

pub(crate) struct Strings<'a> {
    history: &'a History,
    values: HashMap<ValueId, u32>,
    places: HashMap<String, u32>,
    keys: HashSet<u32>,
}

#[derive(Serialize)]
pub(crate) struct Texts {
    strings: Vec<String>,
    labels: BTreeMap<u32, String>,
}

impl<'a> Strings<'a> {
    pub(crate) fn new(history: &'a History) -> Strings<'a> {
        Strings { history, values: HashMap::from([(ValueId::NIL, 0)]), places: HashMap::new(), keys: HashSet::new() }
    }

    /// The script tells keys apart by their strings, so these stay whole.
    pub(crate) fn key(&mut self, id: ValueId) -> u32 {
        let place = self.value(id);
        self.keys.insert(place);
        place
    }

    pub(crate) fn value(&mut self, id: ValueId) -> u32 {
        if let Some(&place) = self.values.get(&id) {
            return place;
        }
        let place = match self.history.value(id) {
            Value::Nil => 0,
            value => self.text(value.to_string()),
        };
        self.values.insert(id, place);
        place
    }

    pub(crate) fn text(&mut self, text: String) -> u32 {
        let next = self.places.len() as u32 + 1;
        *self.places.entry(text).or_insert(next)
    }

    /// Only now is it known where the long strings differ.
    pub(crate) fn finish(self) -> Texts {
        let mut texts = Texts { strings: vec![String::new(); self.places.len() + 1], labels: BTreeMap::new() };
        let mut long = Vec::new();
        for (text, place) in &self.places {
            // Nearly all transactions are longer than a label, and their short forms would double the size of a page.
            let limit = if text.starts_with("[[") { LONGEST_VALUE } else { LONGEST_LABEL };
            if text.len() <= limit {
                texts.strings[*place as usize] = visible(text);
            } else {
                long.push(text.clone());
            }
        }

        for value in LongValue::all(long) {
            let place = self.places[&value.text];
            texts.labels.insert(place, visible(&value.abbreviated(CONTEXT)));
            texts.strings[place as usize] =
                if self.keys.contains(&place) { visible(&value.text) } else { detailed(&value) };
        }
        texts
    }
}

fn detailed(value: &LongValue) -> String {
    let total = value.text.chars().count();
    if total <= LONGEST_VALUE {
        return visible(&value.text);
    }
    format!("{} ({} characters in all)", visible(&value.abbreviated(LONGEST_VALUE / 6)), grouped(total as u64))
}
