//! Collects how the unused fields of a history are distributed. [`signs`] decides from that which of them may carry
//! meaning.

mod contents;
mod doubtful_results;
mod jepsen;
mod meanings;
mod signs;
mod statuses;
mod structure;

use shakedown_history::{EventType, Value};

use crate::question::{IGNORED, OpenQuestion, result_subject};
use crate::renaming::Renaming;
use crate::words::is_same;
use contents::Contents;
use doubtful_results::DoubtfulResults;

pub(crate) use signs::Functions;
pub(crate) use statuses::{Flagged, Statuses};

/// Fields beyond this number are surveyed as one. Some logs have data in the place of names.
const MOST_FIELDS: usize = 256;
const MOST_QUESTIONS: usize = 64;
/// For each field, the number of functions and outcomes, and of whole records to keep.
const MOST_KINDS: usize = 128;
const MOST_SAMPLES: usize = 128;
/// The number of bytes by which contents are compared.
const COMPARED: usize = 80;

/// The place of an unused field, as far as it matters for its meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    /// The user or the format says that it means nothing.
    Dismissed,
    /// It stands in an event in EDN, whose key, time and outcome are certain.
    OfJepsen,
    /// It stands beside the fields of the operation.
    Beside,
    InRequest,
    InReply,
    /// The model `store` has a use for it, but the name also has other uses. `name` is that of the model.
    MaybeOfStore {
        name: &'static str,
        is_in_reply: bool,
    },
    OfStore,
}

/// The used part of a record.
pub(crate) struct Context<'a> {
    pub at: usize,
    pub function: &'a str,
    pub event_type: EventType,
    /// Only the few records that become samples need their texts.
    pub texts: &'a dyn Fn() -> Texts,
    /// False if it counts as a success only because nothing says otherwise.
    pub states_outcome: bool,
    /// True if it has no time or index that gives its place in the order.
    pub lacks_time: bool,
}

#[derive(Default)]
pub(crate) struct Texts {
    pub process: String,
    pub key: String,
    pub value: String,
}

/// The place at which a survey counts one field, for the records of one function and type.
#[derive(Clone, Copy, Default)]
pub(crate) enum Slot {
    #[default]
    Dismissed,
    /// The positions of an [`UnusedField`] and of a [`Kind`] in it. Beyond [`MOST_KINDS`], that kind does not exist.
    Counted { field: u16, kind: u8 },
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    fields: Vec<UnusedField>,
    pub questions: Vec<OpenQuestion>,
    pub statuses: Statuses,
    pub results: DoubtfulResults,
    /// The fields of which earlier pieces of the text have given enough samples, with their contents.
    sampled: Vec<(String, Contents)>,
}

#[derive(Clone, Debug)]
struct UnusedField {
    name: String,
    /// The offset of its first record. In an account, the line.
    at: usize,
    standing: Standing,
    kinds: Vec<Kind>,
    contents: Contents,
    /// The first records, and then the first one with each further content.
    samples: Vec<Sample>,
    /// The number of first records to keep.
    wanted: usize,
    may_be_outcome: bool,
    may_be_time: bool,
    /// The name that the user has given it in vain.
    new_name: Option<String>,
}

/// The records of one function and type that have a field.
#[derive(Clone, Debug)]
struct Kind {
    function: String,
    event_type: EventType,
    /// Those in which it is not null or empty, and those in which it is not false or 0 either.
    filled: u64,
    set: u64,
}

#[derive(Clone, Debug)]
struct Sample {
    content: String,
    function: String,
    process: String,
    key: String,
    value: String,
    event_type: EventType,
}

fn shortened(text: &str) -> &str {
    if text.len() <= COMPARED { text } else { &text[..text.floor_char_boundary(COMPARED)] }
}

#[inline(always)]
fn is_set(content: &str) -> bool {
    match content.as_bytes() {
        // Codes such as SQLSTATE pad their zero.
        [b'0', rest @ ..] => rest != b".0" && rest.iter().any(|digit| *digit != b'0'),
        _ => !matches!(content, "" | "false" | "False" | "FALSE" | "[]" | "{}"),
    }
}

impl Survey {
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().map(|field| &*field.name)
    }

    /// Lists a field that cannot matter.
    pub fn dismiss(&mut self, name: &str, at: usize) {
        self.field(name, Standing::Dismissed, at);
    }

    pub fn add(&mut self, name: &str, standing: Standing, content: &str, record: &Context<'_>) -> Slot {
        let field = self.field(name, standing, record.at);
        if standing == Standing::Dismissed {
            return Slot::Dismissed;
        }

        let kind = self.fields[field].kind(record.function, record.event_type);
        let slot = Slot::Counted { field: field as u16, kind: kind as u8 };
        self.add_at(slot, content, record);
        slot
    }

    /// Like [`Survey::add`], without the search for the slot.
    #[inline(always)]
    pub fn add_at(&mut self, slot: Slot, content: &str, record: &Context<'_>) {
        if let Slot::Counted { field, kind } = slot
            && !content.is_empty()
        {
            self.fields[usize::from(field)].add(kind.into(), shortened(content), record);
        }
    }

    /// The answer of a set to `add` or `remove`, unless the user has said that it means nothing.
    pub fn answer_of_set(&mut self, function: &str, truth: bool, at: usize, renaming: &Renaming) -> Option<Value> {
        if renaming.of_result(function) == Some(IGNORED) {
            self.dismiss(&result_subject(function), at);
            return None;
        }
        self.results.add_of_set(function, truth, at);
        Some(Value::Bool(truth))
    }

    /// Keeps one question about each subject. A full list still takes one that is graver than all others.
    pub fn ask(&mut self, at: usize, question: OpenQuestion) {
        self.questions.retain(|one| one.subject != question.subject || one.for_valid >= question.for_valid);

        let known = || self.questions.iter();
        let is_graver = || {
            known().all(|one| one.for_valid < question.for_valid)
                || known().all(|one| one.for_invalid < question.for_invalid)
        };
        if known().all(|one| one.subject != question.subject) && (known().len() < MOST_QUESTIONS || is_graver()) {
            self.questions.push(OpenQuestion { line: at, ..question });
        }
    }

    /// Prepares for a later piece of the same text.
    pub fn clear(&mut self) {
        self.fields.clear();
        self.questions.clear();
        self.statuses = Statuses::default();
        self.results = DoubtfulResults::default();
    }

    /// Takes over what the survey of the next piece of text has found, and leaves it the names that need no more
    /// samples. `line` converts its offsets.
    pub fn merge(&mut self, next: &mut Survey, line: &dyn Fn(usize) -> usize) {
        self.statuses.merge(std::mem::take(&mut next.statuses), line);
        self.results.merge(std::mem::take(&mut next.results), line);
        for question in next.questions.drain(..) {
            self.ask(line(question.line), question);
        }

        for more in next.fields.drain(..) {
            let is_new = self.names().all(|name| name != more.name);
            let field = self.field(&more.name, more.standing, if is_new { line(more.at) } else { 0 });
            self.fields[field].merge(more);
        }

        let sampled = self.fields.iter().filter(|field| field.samples.len() >= MOST_SAMPLES);
        next.sampled = sampled.map(|field| (field.name.clone(), field.contents.clone())).collect();
    }

    /// Finds or adds a field, and returns its position.
    fn field(&mut self, name: &str, standing: Standing, at: usize) -> usize {
        let place = self.names().position(|known| is_same(known, name)).unwrap_or(self.fields.len().min(MOST_FIELDS));
        if place == self.fields.len() {
            let sampled = self.sampled.iter().find(|(sampled, _)| sampled == name);
            self.fields.push(UnusedField {
                name: name.to_owned(),
                at,
                standing,
                kinds: Vec::new(),
                contents: sampled.map(|(_, contents)| contents.clone()).unwrap_or_default(),
                samples: Vec::new(),
                wanted: if sampled.is_some() { 0 } else { MOST_SAMPLES },
                may_be_outcome: false,
                may_be_time: false,
                new_name: None,
            });
        }

        let field = &mut self.fields[place];
        field.standing = field.standing.max(standing);
        place
    }
}

impl UnusedField {
    /// Finds or adds a kind, and returns its position.
    fn kind(&mut self, function: &str, event_type: EventType) -> usize {
        let known =
            self.kinds.iter().position(|kind| kind.event_type == event_type && is_same(&kind.function, function));
        let place = known.unwrap_or(self.kinds.len());
        if known.is_none() && place < MOST_KINDS {
            self.kinds.push(Kind { function: function.to_owned(), event_type, filled: 0, set: 0 });
        }
        place
    }

    #[inline(always)]
    fn add(&mut self, kind: usize, content: &str, record: &Context<'_>) {
        if let Some(kind) = self.kinds.get_mut(kind) {
            kind.filled += 1;
            kind.set += u64::from(is_set(content));
        }

        self.may_be_outcome |= !record.states_outcome;
        self.may_be_time |= record.lacks_time;
        if self.wants_sample(content) {
            self.samples.push(Sample::of(content, record));
        }
    }

    /// Adds a content. Returns true if its record should become a sample.
    #[inline(always)]
    fn wants_sample(&mut self, content: &str) -> bool {
        self.contents.insert(content, self.may_be_outcome) || self.samples.len() < self.wanted
    }

    fn merge(&mut self, next: UnusedField) {
        for more in next.kinds {
            let place = self.kind(&more.function, more.event_type);
            if let Some(kind) = self.kinds.get_mut(place) {
                kind.filled += more.filled;
                kind.set += more.set;
            }
        }

        self.may_be_outcome |= next.may_be_outcome;
        self.may_be_time |= next.may_be_time;
        for sample in next.samples {
            if self.wants_sample(&sample.content) {
                self.samples.push(sample);
            }
        }
    }
}

impl Sample {
    #[cold]
    fn of(content: &str, record: &Context<'_>) -> Sample {
        let Texts { process, key, value } = (record.texts)();
        Sample {
            content: content.to_owned(),
            function: shortened(record.function).to_owned(),
            process: shortened(&process).to_owned(),
            key: shortened(&key).to_owned(),
            value: shortened(&value).to_owned(),
            event_type: record.event_type,
        }
    }
}
