//! Counts where the unused fields of a history occur, and collects the questions that its records raise.

use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;
use shakedown_history::{EventType, Item};

use super::alternatives::inner_fields;
use super::statuses::Statuses;
use crate::mapping::Usage;
use crate::question::OpenQuestion;
use crate::words::is_same;

const MAX_QUESTIONS: usize = 64;
/// For each field, the number of distinct contents to keep, and the bytes of each.
pub(super) const MAX_CONTENTS: usize = 16;
const COMPARED: usize = 80;
/// Fields beyond this number are not listed.
const MAX_FIELDS: usize = 1_024;

/// The place of an unused field, as far as it matters for its meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Standing {
    /// The user or the format says that it means nothing.
    Remark,
    /// It stands beside the fields of the operation.
    Beside,
    InRequest,
    InReply,
    /// Another field has the meaning that its name suggests.
    Displaced,
}

/// The used part of a record.
pub(crate) struct Context<'a> {
    pub at: usize,
    pub function: &'a str,
    pub event_type: EventType,
    /// The hash of its key.
    pub object: Option<u64>,
    /// False if it counts as a success only because nothing says otherwise.
    pub states_outcome: bool,
}

/// The place at which a survey counts one field, for the records of one function and type.
#[derive(Clone, Copy, Default)]
pub(crate) enum Counter {
    #[default]
    None,
    At {
        field: u16,
        kind: u16,
    },
}

/// A set of keys that may also seem to contain others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Objects {
    bits: Box<[u64; 64]>,
    has_all: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    pub(super) fields: Vec<UnusedField>,
    pub questions: Vec<OpenQuestion>,
    /// The questions that matter only to the model `store`.
    pub of_store: Vec<OpenQuestion>,
    /// The questions that arise if a word is a value of the history, or if it is none.
    pub(super) of_words: Vec<(String, bool, OpenQuestion)>,
    /// For each ignored field, the meanings to try against a violation.
    pub alternatives: Vec<OpenQuestion>,
    pub statuses: Statuses,
    pub usage: Usage,
}

#[derive(Clone, Debug)]
pub(super) struct UnusedField {
    pub path: String,
    /// The offset of its first record. In an account, the line.
    pub at: usize,
    pub standing: Standing,
    pub kinds: Vec<Kind>,
    /// The first distinct contents, each with true if an invocation had it.
    pub contents: Vec<(String, bool)>,
    /// True if several operations share a content, as they do with a key, and unlike with an id.
    pub has_repeats: bool,
    /// True if some record with this field states no outcome.
    pub may_be_outcome: bool,
    /// For an object: the fields in the first one, each with true if it holds a truth value.
    pub inner: Vec<(String, bool)>,
    pub objects: Objects,
}

/// The records of one function and type that have a field.
#[derive(Clone, Debug)]
pub(super) struct Kind {
    pub function: String,
    pub event_type: EventType,
    /// Those in which it is not null or empty, and those in which it is not false or 0 either.
    pub filled: u64,
    pub set: u64,
}

impl Objects {
    pub(crate) fn hash_of_text(key: &str) -> u64 {
        key.parse::<i64>().map_or_else(|_| FxBuildHasher.hash_one(key), Objects::hash_of_number)
    }

    #[inline]
    pub(crate) fn hash_of_number(key: i64) -> u64 {
        FxBuildHasher.hash_one(key)
    }

    /// The hash of a key. `None` for one that is neither a number nor text.
    #[inline]
    pub(crate) fn hash_of_key(key: Item<'_>) -> Option<u64> {
        match key {
            Item::Int(number) => Some(Objects::hash_of_number(number)),
            Item::Text(text) => Some(Objects::hash_of_text(text)),
            _ => None,
        }
    }

    /// The index of the word for a hash, and the mask of its bit.
    fn bit(object: u64) -> (usize, u64) {
        ((object >> 6) as usize % 64, 1 << (object % 64))
    }

    /// Adds a key. `None` stands for all keys.
    #[inline]
    fn insert(&mut self, object: Option<u64>) {
        match object.map(Objects::bit) {
            Some((word, bit)) => self.bits[word] |= bit,
            None => self.has_all = true,
        }
    }

    pub(crate) fn may_contain(&self, object: Option<u64>) -> bool {
        self.has_all || object.map(Objects::bit).is_none_or(|(word, bit)| self.bits[word] & bit != 0)
    }
}

/// False for an empty content, a zero and a false.
#[inline(always)]
fn is_set(content: &str) -> bool {
    match content.as_bytes() {
        // Codes such as SQLSTATE pad their zero.
        [b'0', rest @ ..] => rest != b".0" && rest.iter().any(|digit| *digit != b'0'),
        _ => !matches!(content, "" | "false" | "False" | "FALSE" | "[]" | "{}"),
    }
}

/// Keeps one question about each subject. A full list still takes one that is graver than all others.
fn add_question(questions: &mut Vec<OpenQuestion>, question: OpenQuestion) {
    questions.retain(|one| one.subject != question.subject || one.for_valid >= question.for_valid);

    let known = || questions.iter();
    let is_graver = || {
        known().all(|one| one.for_valid < question.for_valid)
            || known().all(|one| one.for_invalid < question.for_invalid)
    };
    if known().all(|one| one.subject != question.subject) && (known().len() < MAX_QUESTIONS || is_graver()) {
        questions.push(question);
    }
}

impl Survey {
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().map(|field| &*field.path)
    }

    /// Lists a field that cannot matter.
    pub(crate) fn list(&mut self, path: &str, at: usize) {
        self.field(path, Standing::Remark, at);
    }

    /// Counts a field of a record, and returns its counter for records of the same shape. A remark is only listed.
    pub(super) fn add(&mut self, path: &str, standing: Standing, content: &str, record: &Context<'_>) -> Counter {
        let position = match self.field(path, standing, record.at) {
            Some(position) if standing != Standing::Remark => position,
            _ => return Counter::None,
        };

        let field = &mut self.fields[position];
        let counter =
            Counter::At { field: position as u16, kind: field.kind(record.function, record.event_type) as u16 };
        field.may_be_outcome |= !record.states_outcome;
        if field.contents.is_empty() {
            field.inner = inner_fields(content);
        }
        self.count(counter, content, record.object);
        counter
    }

    /// Counts a further occurrence of a field.
    #[inline(always)]
    pub(crate) fn count(&mut self, counter: Counter, content: &str, object: Option<u64>) {
        if let Counter::At { field, kind } = counter
            && !content.is_empty()
        {
            let field = &mut self.fields[usize::from(field)];
            let kind = &mut field.kinds[usize::from(kind)];
            kind.filled += 1;
            kind.set += u64::from(is_set(content));
            field.objects.insert(object);

            let is_invocation = kind.event_type == EventType::Invoke;
            if field.contents.len() < MAX_CONTENTS {
                field.has_repeats |= !field.insert(content, is_invocation);
            }
        }
    }

    pub(crate) fn ask(&mut self, at: usize, question: OpenQuestion) {
        add_question(&mut self.questions, question.in_line(at));
    }

    pub(crate) fn ask_for_store(&mut self, at: usize, question: OpenQuestion) {
        add_question(&mut self.of_store, question.in_line(at));
    }

    pub(super) fn ask_if_written(&mut self, word: &str, is_written: bool, at: usize, question: OpenQuestion) {
        if self.of_words.len() < MAX_QUESTIONS && self.of_words.iter().all(|(known, ..)| known != word) {
            self.of_words.push((word.to_owned(), is_written, question.in_line(at)));
        }
    }

    /// Keeps only the contents of the fields, for a survey of the same records to add its counts.
    pub(crate) fn into_contents(self) -> Survey {
        let mut fields = self.fields;
        fields.iter_mut().for_each(|field| field.kinds.clear());
        Survey { fields, ..Survey::default() }
    }

    /// Takes over what the survey of the next piece of text has found. `line` converts its offsets.
    pub(crate) fn merge(&mut self, next: Survey, line: &dyn Fn(usize) -> usize) {
        self.statuses.merge(next.statuses, line);
        self.usage.merge(next.usage);
        next.questions.into_iter().for_each(|question| self.ask(line(question.line), question));
        next.of_store.into_iter().for_each(|question| self.ask_for_store(line(question.line), question));
        for (word, is_written, question) in next.of_words {
            self.ask_if_written(&word, is_written, line(question.line), question);
        }

        for more in next.fields {
            // A known field keeps its first line, so its offset need not be converted.
            let is_new = self.names().all(|path| path != more.path);
            if let Some(field) = self.field(&more.path, more.standing, if is_new { line(more.at) } else { 0 }) {
                self.fields[field].merge(more);
            }
        }
    }

    /// Finds or adds a field, and returns its position.
    fn field(&mut self, path: &str, standing: Standing, at: usize) -> Option<usize> {
        let position = self.names().position(|known| is_same(known, path)).unwrap_or(self.fields.len());
        if position == self.fields.len() && position < MAX_FIELDS {
            self.fields.push(UnusedField {
                path: path.to_owned(),
                at,
                standing,
                kinds: Vec::new(),
                contents: Vec::new(),
                has_repeats: false,
                may_be_outcome: false,
                inner: Vec::new(),
                objects: Objects { bits: Box::new([0; 64]), has_all: false },
            });
        }

        let field = self.fields.get_mut(position)?;
        field.standing = field.standing.max(standing);
        Some(position)
    }
}

impl UnusedField {
    /// Finds or adds a kind, and returns its position.
    fn kind(&mut self, function: &str, event_type: EventType) -> usize {
        let known =
            self.kinds.iter().position(|kind| kind.event_type == event_type && is_same(&kind.function, function));
        known.unwrap_or_else(|| {
            self.kinds.push(Kind { function: function.to_owned(), event_type, filled: 0, set: 0 });
            self.kinds.len() - 1
        })
    }

    /// Returns false if the content is known.
    fn insert(&mut self, content: &str, is_invocation: bool) -> bool {
        let content = &content[..content.floor_char_boundary(COMPARED)];
        let is_new = !self.contents.iter().any(|(known, side)| *side == is_invocation && is_same(known, content));
        if is_new && self.contents.len() < MAX_CONTENTS {
            self.contents.push((content.to_owned(), is_invocation));
        }
        is_new
    }

    fn merge(&mut self, next: UnusedField) {
        for more in next.kinds {
            let position = self.kind(&more.function, more.event_type);
            self.kinds[position].filled += more.filled;
            self.kinds[position].set += more.set;
        }
        for (content, is_invocation) in &next.contents {
            self.insert(content, *is_invocation);
        }

        self.objects.bits.iter_mut().zip(*next.objects.bits).for_each(|(word, more)| *word |= more);
        self.objects.has_all |= next.objects.has_all;
        if self.inner.is_empty() {
            self.inner = next.inner;
        }
        self.has_repeats |= next.has_repeats;
        self.may_be_outcome |= next.may_be_outcome;
    }
}
