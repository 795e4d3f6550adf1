//! A value with the contents of holes in it.

use shakedown_history::Value;
use shakedown_history::internal::{OpenList, OpenMap, pack};

use super::holes::{Contents, MARK};
use crate::formats::batched::{BatchedValue, Lists};

pub(crate) struct Template(Part);

enum Part {
    /// A packed value.
    Constant(Box<[u8]>),
    /// The position of a hole.
    Hole(usize),
    List(Vec<Part>),
    /// The keys and the values, alternating.
    Map(Vec<Part>),
}

/// The value that stands for a hole while the decoder reads a probe.
pub(super) struct Marker {
    pub value: Value,
    pub has_appeared: bool,
}

impl Template {
    /// Replaces the markers in a value by their holes. Returns `None` if the decoder has changed a marker.
    pub(super) fn new(value: &Value, markers: &mut [Marker]) -> Option<Template> {
        Part::new(value, markers).map(Template)
    }

    /// Stores the value among those of a batch.
    #[inline]
    pub(super) fn store(&self, contents: &Contents<'_>, lists: &mut Lists) -> BatchedValue {
        match &self.0 {
            Part::Hole(hole) => contents.store(*hole, lists),
            Part::Constant(bytes) => lists.take_packed(bytes),
            nested => {
                let begin = lists.bytes.len();
                nested.pack(contents, lists);
                lists.packed_since(begin)
            }
        }
    }

    #[inline]
    pub(super) fn pack(&self, contents: &Contents<'_>, lists: &mut Lists) {
        match &self.0 {
            Part::Hole(hole) => contents.pack(*hole, lists),
            part => part.pack(contents, lists),
        }
    }
}

impl Part {
    fn new(value: &Value, markers: &mut [Marker]) -> Option<Part> {
        if let Some(hole) = markers.iter().position(|marker| marker.value == *value) {
            markers[hole].has_appeared = true;
            return Some(Part::Hole(hole));
        }
        if !value.to_string().contains(MARK) {
            let mut bytes = Vec::new();
            pack(value, &mut bytes);
            return Some(Part::Constant(bytes.into()));
        }

        match value {
            Value::List(items) => {
                items.iter().map(|item| Part::new(item, markers)).collect::<Option<_>>().map(Part::List)
            }
            Value::Map(entries) => {
                let items = entries.iter().flat_map(|(key, value)| [key, value]);
                items.map(|item| Part::new(item, markers)).collect::<Option<_>>().map(Part::Map)
            }
            _ => None,
        }
    }

    fn pack(&self, contents: &Contents<'_>, lists: &mut Lists) {
        match self {
            Part::Constant(bytes) => lists.bytes.extend_from_slice(bytes),
            Part::Hole(hole) => contents.pack(*hole, lists),
            Part::List(items) => {
                let list = OpenList::begin(&mut lists.bytes);
                items.iter().for_each(|item| item.pack(contents, lists));
                list.end(items.len(), &mut lists.bytes);
            }
            Part::Map(items) => {
                let map = OpenMap::begin(&mut lists.bytes);
                items.iter().for_each(|item| item.pack(contents, lists));
                map.end(items.len() / 2, &mut lists.bytes);
            }
        }
    }
}
