//! A mapping says what the fields of records mean. It is all that the decoder obeys: the user writes it, or
//! [`proposal`](crate::proposal) derives it from the names in a file.
//!
//! ```text
//!   TOML ──parse──► Mapping ──print──► TOML
//!                      │
//!   record ──tree──► decode ──► Decoded ──► an event, or a whole operation
//! ```

mod decode;
mod decoded;
mod parse;
mod print;
mod slot;
mod tree;
mod usage;

use std::borrow::Cow;
use std::collections::BTreeSet;

use rustc_hash::FxHashSet;
use shakedown_history::Value;
use shakedown_history::internal::StoreFunction;

use crate::formats::detail::Detail;
use crate::records::Cell;
use crate::records::date_order::DateOrder;
use crate::settings::EventOrder;

pub(crate) use decoded::{Decoded, Found, MARK, is_packed};
pub use parse::MappingError;
pub(crate) use print::quoted;
pub(crate) use slot::{Phase, Slot};
pub(crate) use tree::{NodeId, ROOT, Tree};
pub(crate) use usage::Usage;

/// The meaning of the records in a file, as its author declares it. With a mapping, a reader guesses nothing: a field that
/// the mapping does not name is an error.
///
/// ```
/// # use shakedown_readers::{Mapping, Reader};
/// let mapping = Mapping::parse(r#"
///     schema = "shakedown/mapping/1"
///     take = { process = "who", f = "did", key = "item", value = "data", start = "sent", end = "got" }
///     ignore = ["host"]
/// "#)?;
/// let reader = Reader::default().with_mapping(mapping);
/// # Ok::<(), shakedown_readers::MappingError>(())
/// ```
#[derive(Clone, Debug, Default)]
pub struct Mapping {
    pub(crate) tool: Option<Tool>,
    pub(crate) model: Option<String>,
    pub(crate) initial: Option<Value>,
    /// The field that holds the records, if other objects enclose them.
    pub(crate) records: Option<String>,
    /// The value that a missing key reads as.
    pub(crate) missing: Option<Value>,
    /// The unit of times in nanoseconds, and that of single fields.
    pub(crate) unit: Option<u64>,
    pub(crate) units: Vec<(String, u64)>,
    pub(crate) order: Option<EventOrder>,
    pub(crate) dates: Option<DateOrder>,
    /// True if a value may be Jepsen's `[key value]`.
    pub(crate) keys_in_pairs: bool,
    /// True if `"7"` may stand for 7.
    pub(crate) numbers_as_text: bool,
    pub(crate) functions: Vec<(String, String)>,
    pub(crate) outcomes: Vec<(String, Phase)>,
    /// The meaning of the results of each write.
    pub(crate) results: Vec<(String, String)>,
    pub(crate) defaults: Vec<Omitted>,
    /// The first rule that gives a slot its content decides.
    pub(crate) rules: Vec<Rule>,
    /// Applies to all records, after the rules.
    pub(crate) common: Rule,
    /// True if it changes the meaning of the fields that its format defines, or takes others.
    pub(crate) extends_format: bool,
    /// False for a proposal that no user has seen.
    pub(crate) is_declared: bool,
    /// The paths in all rules, and the objects around them.
    pub(crate) paths: FxHashSet<String>,
    /// The paths that the user has taken or tested, without those that the format adds.
    pub(crate) declared_paths: BTreeSet<String>,
    /// The outermost names of which a record has at least one.
    pub(crate) signs: Vec<String>,
}

/// A format that needs more than paths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tool {
    Jepsen,
    PorcupineEvents,
    Etcd,
    Chronos,
    /// The key-value labs of MIT's 6.5840.
    Lab,
}

/// The value of a part that the answers of a write may leave out.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Omitted {
    pub function: String,
    pub detail: Detail,
    pub value: Value,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Rule {
    pub when: Vec<(String, Test)>,
    pub take: Vec<Take>,
    /// Constants in JSON, for the slots that no field fills.
    pub set: Vec<(Slot, String)>,
    pub ignore: Vec<String>,
    /// Fields that mean nothing while they are zero.
    pub padding: Vec<String>,
    /// True if the record is no part of the history.
    pub skip: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Take {
    pub slot: Slot,
    /// Set if the slot is an object, of which this is one field.
    pub part: Option<String>,
    /// The first one with a content counts.
    pub paths: Vec<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Test {
    OneOf(Vec<String>),
    Prefix(String),
    Contains(String),
    /// The field is neither missing, nor null, nor empty.
    Present(bool),
    Exists(bool),
    Null(bool),
    Zero(bool),
}

/// The path of a whole record.
pub(crate) const WHOLE: &str = ".";

impl Test {
    pub(crate) fn is(word: &str) -> Test {
        Test::OneOf(vec![word.to_owned()])
    }

    pub(crate) fn compares_text(&self) -> bool {
        matches!(self, Test::OneOf(_) | Test::Prefix(_) | Test::Contains(_))
    }

    pub(crate) fn holds(&self, cell: Option<&Cell<'_>>) -> bool {
        let text = || cell.map_or(Cow::Borrowed(""), Cell::text);
        match self {
            Test::OneOf(words) => cell.is_some() && words.iter().any(|word| *word == text()),
            Test::Prefix(prefix) => text().starts_with(prefix),
            Test::Contains(part) => text().contains(part),
            Test::Present(wanted) => cell.is_some_and(|cell| !cell.is_empty()) == *wanted,
            Test::Exists(wanted) => cell.is_some() == *wanted,
            Test::Null(wanted) => cell.is_some_and(Cell::is_null) == *wanted,
            Test::Zero(wanted) => cell.is_none_or(Cell::is_zero) == *wanted,
        }
    }
}

impl Take {
    pub(crate) fn new(slot: Slot, path: &str) -> Take {
        Take { slot, part: None, paths: vec![path.to_owned()] }
    }
}

impl Rule {
    /// The paths whose contents matter.
    fn used_paths(&self) -> impl Iterator<Item = &String> {
        let tested = self.when.iter().map(|(path, _)| path);
        tested.chain(self.take.iter().flat_map(|take| &take.paths)).chain(&self.padding)
    }

    fn fills(&self, slot: Slot) -> bool {
        self.take.iter().any(|take| take.slot == slot) || self.set.iter().any(|(other, _)| *other == slot)
    }
}

/// A path and those of the objects around it.
fn with_outer_paths(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('.').map(|(at, _)| &path[..at]).chain([path])
}

impl Mapping {
    /// The name of the model, if the mapping gives one.
    pub fn model(&self) -> Option<&str> {
        self.model.as_deref()
    }

    /// The initial value, if the mapping gives one.
    pub fn initial(&self) -> Option<&Value> {
        self.initial.as_ref()
    }

    /// The value that a missing key reads as, if the mapping gives one.
    pub fn missing(&self) -> Option<&Value> {
        self.missing.as_ref()
    }

    /// True if all values are data. In Jepsen's format, a map may also hold conditions or the parts of an answer.
    #[doc(hidden)]
    pub fn has_opaque_values(&self) -> bool {
        self.tool != Some(Tool::Jepsen)
    }

    /// True if a name in `results` or `defaults` stands for this function.
    pub(crate) fn means(&self, name: &str, function: &str) -> bool {
        let name = self.function(name);
        name == function || StoreFunction::named(name).is_some_and(|one| StoreFunction::named(function) == Some(one))
    }

    /// The meaning of the results of a function.
    pub(crate) fn result_of(&self, function: &str) -> Option<&str> {
        let exact = self.results.iter().find(|(name, _)| name == function);
        exact
            .or_else(|| self.results.iter().find(|(name, _)| self.means(name, function)))
            .map(|(_, meaning)| &**meaning)
    }

    fn all_rules(&self) -> impl Iterator<Item = &Rule> + Clone {
        self.rules.iter().chain([&self.common])
    }

    /// Completes a mapping whose rules have changed.
    pub(crate) fn indexed(mut self) -> Mapping {
        let named = self.all_rules().flat_map(|rule| rule.used_paths().chain(&rule.ignore));
        self.paths = named.flat_map(|path| with_outer_paths(path)).map(str::to_owned).collect();

        let mut signs = Vec::new();
        for rule in self.all_rules().filter(|rule| !rule.skip) {
            let tested = rule.when.iter().map(|(path, _)| path);
            let taken = rule.take.iter().filter(|take| !take.slot.is_of_loggers()).flat_map(|take| &take.paths);
            signs.extend(tested.chain(taken).flat_map(|path| with_outer_paths(path)).map(str::to_owned));
        }
        signs.sort_unstable();
        signs.dedup();
        Mapping { signs, ..self }
    }

    /// Adds the settings that followed from a whole history.
    pub(crate) fn with_settings_of(self, inferred: &Mapping) -> Mapping {
        let Mapping { tool, units, functions, outcomes, mut results, rules, common, .. } = self;
        results.retain(|(function, _)| inferred.results.iter().all(|(other, _)| other != function));
        results.extend(inferred.results.iter().cloned());
        Mapping { tool, units, functions, outcomes, results, rules, common, ..inferred.clone() }.indexed()
    }

    pub(crate) fn fills(&self, slot: Slot) -> bool {
        self.all_rules().any(|rule| rule.fills(slot))
    }

    /// True if each record is a whole operation, and not an event.
    pub(crate) fn has_operations(&self) -> bool {
        [Slot::Start, Slot::End, Slot::Duration].into_iter().any(|slot| self.fills(slot))
    }

    pub(crate) fn function<'a>(&'a self, word: &'a str) -> &'a str {
        self.functions.iter().find(|(known, _)| known == word).map_or(word, |(_, name)| name)
    }

    /// The first path that fills a slot.
    pub(crate) fn path_of(&self, slot: Slot) -> Option<&str> {
        let take = self.all_rules().flat_map(|rule| &rule.take).find(|take| take.slot == slot)?;
        take.paths.first().map(String::as_str)
    }

    /// The paths that are ignored by name.
    pub(crate) fn ignored(&self) -> impl Iterator<Item = &str> {
        self.all_rules().flat_map(|rule| &rule.ignore).map(String::as_str).filter(|path| !path.ends_with('*'))
    }

    /// Each name that an outermost field may have, with its use: `time`, `field` or `ignored`.
    pub(crate) fn outer_names(&self) -> Vec<(String, String)> {
        let takes = || self.all_rules().flat_map(|rule| &rule.take);
        let use_of = |path: &String| match takes().find(|take| take.paths.contains(path)) {
            Some(take) if take.slot.is_time() => "time",
            Some(_) => "field",
            None if self.signs.contains(path) => "field",
            None => "ignored",
        };

        let mut names: Vec<_> = self.paths.iter().map(|path| (path.clone(), use_of(path).to_owned())).collect();
        names.sort_unstable();
        names
    }
}
