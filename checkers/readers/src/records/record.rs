//! A record: fields with names, from a line, a row or an object.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::cell::Cell;
use super::presets::Preset;
use crate::renaming::Renaming;

#[derive(Clone, Debug)]
pub(crate) struct Named<'a> {
    pub name: Cow<'a, str>,
    /// The name in the source, if the field was renamed.
    pub old: Option<Cow<'a, str>>,
    pub cell: Cell<'a>,
}

impl<'a> Named<'a> {
    pub(crate) fn new(name: impl Into<Cow<'a, str>>, cell: Cell<'a>) -> Named<'a> {
        Named { name: name.into(), old: None, cell }
    }

    /// The name in the source.
    pub(crate) fn written(&self) -> &str {
        self.old.as_ref().unwrap_or(&self.name)
    }

    pub(super) fn rename(&mut self, new: &'a str) {
        self.old = Some(std::mem::replace(&mut self.name, new.into()));
    }
}

pub(crate) struct Record<'a> {
    /// Renamed fields come first, so that they replace others with the same meaning.
    pub fields: Vec<Named<'a>>,
    /// The text of an outermost object, or of a row with its line ending. It is empty for all other records.
    pub source: &'a str,
    /// The tool that wrote the record, if its fields show it.
    pub preset: Option<&'static Preset>,
    /// The byte offset in the piece of text.
    pub at: usize,
    /// The line, from 1.
    pub line: u32,
}

impl<'a> Record<'a> {
    /// A record in the same place with other fields.
    pub(crate) fn with<'b>(&self, fields: Vec<Named<'b>>) -> Record<'b> {
        Record { fields, source: "", preset: self.preset, at: self.at, line: self.line }
    }

    /// The text of the field with exactly this name. It is empty if there is none.
    pub(crate) fn text(&self, name: &str) -> Cow<'_, str> {
        self.fields.iter().find(|field| field.name == name).map_or("".into(), |field| field.cell.text())
    }

    /// Translates the names of the fields: by the first preset that fits, and by the user's renaming, which wins.
    pub(crate) fn translate(&mut self, presets: &'static [Preset], renaming: &'a Renaming) {
        self.preset = self.preset.or_else(|| presets.iter().find(|preset| self.fits(preset)));
        let known = self.preset.map_or(&[][..], |preset| preset.names);
        if known.is_empty() && renaming.is_empty() {
            return;
        }

        // Only the outermost fields can be renamed, so nested ones join them first.
        for (path, new) in renaming.pairs().chain(known.iter().copied()) {
            if new == "*" {
                self.fields.extend(find(&self.fields, path).and_then(|cell| cell.fields()).unwrap_or_default());
            } else if path.contains('.') && !self.fields.iter().any(|field| field.name == path) {
                self.fields.extend(find(&self.fields, path).map(|cell| Named::new(path, cell)));
            }
        }

        for field in &mut self.fields {
            let by_preset = || known.iter().find(|(old, _)| *old == field.name).map(|(_, new)| *new);
            if let Some(new) = renaming.new_name(&field.name).or_else(by_preset) {
                field.rename(new);
            }
        }

        // An object whose fields a preset took out is no ignored field.
        self.fields.retain(|field| field.name != "*" && !known.iter().any(|(path, _)| is_inside(path, &field.name)));
        self.fields.sort_by_key(|field| (renaming.new_name(field.written()).is_none(), field.old.is_none()));
    }

    fn fits(&self, preset: &Preset) -> bool {
        !preset.has.is_empty() && preset.has.iter().all(|path| find(&self.fields, path).is_some())
    }
}

fn is_inside(path: &str, object: &str) -> bool {
    path.strip_prefix(object).is_some_and(|rest| rest.starts_with('.'))
}

/// The cell at a path such as `httpRequest.status`. Names may contain dots themselves.
fn find<'a>(fields: &[Named<'a>], path: &str) -> Option<Cell<'a>> {
    fields.iter().find_map(|field| match path.strip_prefix(&*field.name)? {
        "" => Some(field.cell.clone()),
        rest => find(&field.cell.fields()?, rest.strip_prefix('.')?),
    })
}

/// Parses the JSON object at the start of a text. Returns its length, too.
pub(super) fn object_at(text: &str) -> serde_json::Result<(Vec<Named<'_>>, usize)> {
    let mut json = serde_json::Deserializer::from_str(text);
    let fields = json.deserialize_map(AnObject)?;
    Ok((fields, json.into_iter::<serde::de::IgnoredAny>().byte_offset()))
}

struct AnObject;

impl<'de> Visitor<'de> for AnObject {
    type Value = Vec<Named<'de>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        #[derive(Deserialize)]
        struct Name<'a>(#[serde(borrow)] Cow<'a, str>);
        let mut fields = Vec::with_capacity(12);
        while let Some((Name(name), value)) = map.next_entry::<_, &RawValue>()? {
            fields.push(Named::new(name, Cell::Json(value.get())));
        }
        Ok(fields)
    }
}
