//! The user's instructions on how to understand a file.

use crate::mapping::Mapping;
use crate::records::Pattern;
use crate::renaming::{Renaming, Target};

/// Reads histories, logs of requests and logs of locks, and accounts for each line.
///
/// Functions such as [`read`](crate::read) fail at the first line that they do not understand. The methods of a reader
/// return the rest with an [`Account`](crate::Account), so that the caller can decide what the rest proves.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Reader {
    /// New names for fields, functions and outcomes.
    pub renaming: Renaming,
    /// The pattern of the lines of a text log.
    pub pattern: Option<Pattern>,
    /// The order of the events of a history. By default, it is that of their indices, or else of their lines.
    pub order: Option<EventOrder>,
    /// True to read on after any number of lines that are not understood. By default, a thousand are an error.
    pub skips_unreadable: bool,
}

/// Selects whether events are ordered by line or by timestamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventOrder {
    /// Their lines.
    Lines,
    /// Their times. The events of one process keep their order.
    Times,
}

pub(crate) static USUAL: Reader =
    Reader { renaming: Renaming::NONE, pattern: None, order: None, skips_unreadable: false };

impl Reader {
    /// Creates a reader with these pairs of an old and a new name.
    pub fn new(names: &[(String, String)]) -> Reader {
        Reader { renaming: Renaming::new(names), ..Reader::default() }
    }

    /// Returns a reader of histories that obeys a mapping in place of any renaming.
    #[must_use]
    pub fn with_mapping(self, mapping: Mapping) -> Reader {
        let order = self.order.or(mapping.order);
        let target = self.renaming.target;
        Reader { renaming: Renaming::from_mapping(mapping), order, ..self }.with_target(target)
    }

    /// The mapping that the reader obeys.
    pub fn mapping(&self) -> Option<&Mapping> {
        self.renaming.mapping().map(|mapping| &**mapping)
    }

    /// Returns a reader that also renames these. They replace earlier pairs with the same old name. A reader with a
    /// mapping stays the same.
    #[must_use]
    pub fn renaming(&self, names: &[(String, String)]) -> Reader {
        if self.mapping().is_some() {
            return self.clone();
        }

        let earlier = self.renaming.pairs().map(|(old, new)| (old.to_owned(), new.to_owned()));
        let names: Vec<(String, String)> = earlier.chain(names.iter().cloned()).collect();
        Reader { renaming: Renaming::new(&names), ..self.clone() }.with_target(self.renaming.target)
    }
}

#[doc(hidden)]
impl Reader {
    /// Returns a reader that translates operations into this notation.
    #[must_use]
    pub fn with_target(mut self, target: Target) -> Reader {
        self.renaming.target = target;
        self
    }

    /// True if the user has said what a word means.
    pub fn renames(&self, word: &str) -> bool {
        self.renaming.new_name(word).is_some()
    }

    /// True if the user has said that a field means nothing.
    pub fn dismisses(&self, field: &str) -> bool {
        let path = field.split_once(':').map_or(field, |(_, path)| path);
        let name = path.rsplit('.').next().unwrap_or(path);
        self.mapping().is_some() || [field, path, name].iter().any(|old| self.renaming.new_name(old) == Some("ignored"))
    }
}

impl From<&Renaming> for Reader {
    fn from(renaming: &Renaming) -> Reader {
        Reader { renaming: renaming.clone(), ..Reader::default() }
    }
}
