//! Collects how the unused fields of a history are distributed. [`signs`] decides from that which of them may carry
//! meaning.

mod signs;

use shakedown_history::EventType;

use crate::question::OpenQuestion;

pub(crate) use signs::Functions;

/// Fields beyond this number are surveyed as one. Some logs have data in the place of names.
const MOST_FIELDS: usize = 256;
const MOST_QUESTIONS: usize = 64;
/// For each field, the number of functions and outcomes, of distinct contents, and of whole records to keep.
const MOST_KINDS: usize = 128;
pub(crate) const MOST_CONTENTS: usize = 16;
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
    pub process: &'a str,
    pub key: &'a str,
    pub value: &'a str,
    /// False if it counts as a success only because nothing says otherwise.
    pub states_outcome: bool,
    /// True if it has no time or index that gives its place in the order.
    pub lacks_time: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    fields: Vec<UnusedField>,
    pub questions: Vec<OpenQuestion>,
}

#[derive(Clone, Debug)]
struct UnusedField {
    name: String,
    /// The offset of its first record. In an account, the line.
    at: usize,
    standing: Standing,
    kinds: Vec<Kind>,
    /// The first distinct contents, with their counts.
    contents: Vec<(String, u64)>,
    /// The first records, and then the first one with each further content.
    samples: Vec<Sample>,
    may_be_outcome: bool,
    may_be_time: bool,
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
    is_invocation: bool,
}

fn shortened(text: &str) -> &str {
    &text[..text.floor_char_boundary(COMPARED)]
}

fn is_set(content: &str) -> bool {
    !matches!(content, "" | "0" | "0.0" | "false" | "False" | "FALSE" | "[]" | "{}")
}

/// True for a content without digits.
pub(crate) fn is_word(content: &str) -> bool {
    !content.bytes().any(|byte| byte.is_ascii_digit())
}

impl Survey {
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().map(|field| &*field.name)
    }

    /// Lists a field that cannot matter.
    pub fn dismiss(&mut self, name: &str, at: usize) {
        self.field(name, Standing::Dismissed, at);
    }

    pub fn add(&mut self, name: &str, standing: Standing, content: &str, record: &Context<'_>) {
        let field = self.field(name, standing, record.at);
        if standing == Standing::Dismissed {
            return;
        }

        let content = shortened(content);
        field.count_kind(record.function, record.event_type, [!content.is_empty(), is_set(content)].map(u64::from));
        if content.is_empty() {
            return;
        }

        let is_new = field.count_content(content, 1);
        field.may_be_outcome |= !record.states_outcome;
        field.may_be_time |= record.lacks_time;
        if is_new || field.samples.len() < MOST_SAMPLES {
            let [content, process, key, value] =
                [content, record.process, record.key, record.value].map(|text| shortened(text).to_owned());
            field.samples.push(Sample {
                content,
                function: shortened(record.function).to_owned(),
                process,
                key,
                value,
                is_invocation: record.event_type == EventType::Invoke,
            });
        }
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

    /// Adds the survey of the next piece of text. `line` converts its offsets.
    pub fn merge(&mut self, next: Survey, line: &dyn Fn(usize) -> usize) {
        for question in next.questions {
            self.ask(line(question.line), question);
        }

        for more in next.fields {
            let is_new = self.names().all(|name| name != more.name);
            let field = self.field(&more.name, more.standing, if is_new { line(more.at) } else { 0 });
            more.kinds
                .iter()
                .for_each(|kind| field.count_kind(&kind.function, kind.event_type, [kind.filled, kind.set]));
            for sample in more.samples {
                let is_new = field.count_content(&sample.content, 0);
                if is_new || field.samples.len() < MOST_SAMPLES {
                    field.samples.push(sample);
                }
            }
            for (content, count) in &more.contents {
                field.count_content(content, *count);
            }
            field.may_be_outcome |= more.may_be_outcome;
            field.may_be_time |= more.may_be_time;
        }
    }

    fn field(&mut self, name: &str, standing: Standing, at: usize) -> &mut UnusedField {
        let place = self.names().position(|known| known == name).unwrap_or(self.fields.len().min(MOST_FIELDS));
        if place == self.fields.len() {
            self.fields.push(UnusedField {
                name: name.to_owned(),
                at,
                standing,
                kinds: Vec::new(),
                contents: Vec::new(),
                samples: Vec::new(),
                may_be_outcome: false,
                may_be_time: false,
            });
        }

        let field = &mut self.fields[place];
        field.standing = field.standing.max(standing);
        field
    }
}

impl UnusedField {
    fn count_kind(&mut self, function: &str, event_type: EventType, [filled, set]: [u64; 2]) {
        match self.kinds.iter().position(|kind| kind.event_type == event_type && kind.function == function) {
            Some(place) => {
                self.kinds[place].filled += filled;
                self.kinds[place].set += set;
            }
            None if self.kinds.len() < MOST_KINDS => {
                self.kinds.push(Kind { function: function.to_owned(), event_type, filled, set })
            }
            None => {}
        }
    }

    /// Returns true if the content is new, and was kept. Ids and sizes make room for a word, which may be an outcome.
    fn count_content(&mut self, content: &str, count: u64) -> bool {
        if let Some((_, total)) = self.contents.iter_mut().find(|(known, _)| known == content) {
            *total += count;
            return false;
        }

        if self.contents.len() == MOST_CONTENTS
            && is_word(content)
            && let Some(place) = self.contents.iter().rposition(|(known, _)| !is_word(known))
        {
            self.contents.remove(place);
        }

        let has_room = self.contents.len() < MOST_CONTENTS;
        if has_room {
            self.contents.push((content.to_owned(), count));
        }
        has_room
    }
}
