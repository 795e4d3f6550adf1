//! The values of the wrong operation and its proof, and the messages, events and writes that contain them.
//!
//! The search is textual, so it works in any protocol. A small number may also be a term or an index. It therefore counts
//! only in a field that holds nothing but values of clients.

use std::collections::{HashMap, HashSet};

use shakedown_checkers::Operation;
use shakedown_checkers::sorting::SharedSort;

use super::scene::Scene;
use crate::record::trace::TraceLine;
use crate::record::traffic::Message;
use crate::text;

/// The story follows at most this many values of the proof through messages and files.
const MAX_VALUES: usize = 4;
/// A value that more operations pass, such as the amount for a counter, does not tell them apart.
const MAX_WRITERS: usize = 3;
/// A word with this many characters is seldom something else by chance.
const DISTINCTIVE: usize = 4;

/// Some of the followed values, as a bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Carried(u8);

impl Carried {
    pub(crate) fn is_any(self) -> bool {
        self.0 != 0
    }

    pub(crate) fn and(self, other: Carried) -> Carried {
        Carried(self.0 | other.0)
    }
}

#[derive(Default)]
pub(crate) struct Values {
    /// The values of the wrong operation come first.
    followed: Vec<String>,
    /// For each word of any operation, the invocation of the first one that has it.
    known_since: HashMap<String, u64>,
    /// For each kind of message or event, the fields that hold other numbers too.
    mixed_fields: HashMap<String, HashSet<String>>,
}

/// A word with a digit, and the last name before it.
pub(crate) struct Word<'a> {
    pub field: &'a str,
    pub text: &'a str,
    /// True for the first word after that name.
    is_first: bool,
}

pub(crate) fn words(text: &str) -> impl Iterator<Item = Word<'_>> {
    let pieces =
        text.split(|c: char| !c.is_alphanumeric() && !"-_.".contains(c)).map(|piece| piece.trim_end_matches('.'));
    let mut field = "";
    let mut is_first = true;

    pieces.filter(|piece| !piece.is_empty()).filter_map(move |text| {
        if text.contains(|c: char| c.is_ascii_digit()) {
            return Some(Word { field, text, is_first: std::mem::take(&mut is_first) });
        }
        field = text;
        is_first = true;
        None
    })
}

/// True if a text shows a value.
pub(crate) fn shows(text: &str, value: &str) -> bool {
    words(text).any(|word| word.text == value)
}

/// The words of an argument or a result, without keys and initial values. Each step of a transaction begins with its key.
fn value_words(operation: Operation<'_>, part: &impl ToString) -> Vec<String> {
    let is_key = |word: &Word<'_>| word.field == "key" || word.is_first && operation.function() == "txn";
    words(&part.to_string()).filter(|word| !is_key(word) && word.text != "0").map(|word| word.text.to_owned()).collect()
}

/// The written values of an operation, and those of its result. Of a collection, only repeated elements stand out.
fn values_of(operation: Operation<'_>) -> Vec<String> {
    let mut result = value_words(operation, operation.result());
    if result.len() > 2 {
        let mut seen = HashSet::new();
        result.retain(|value| !seen.insert(value.clone()));
    }
    [value_words(operation, operation.argument()), result].concat()
}

fn to_follow(scene: &Scene<'_>) -> Vec<String> {
    let mut writers: HashMap<String, usize> = HashMap::new();
    for value in scene.operations.values().flat_map(|one| value_words(*one, one.argument())) {
        *writers.entry(value).or_default() += 1;
    }

    // The proof of a rule may be the final read alone. A reduction has then left the writes that it needs.
    let is_all_needed = scene.record.is_reduced() && scene.proofs.len() == 1;
    let mut operations: Vec<Operation<'_>> = scene.operations.values().copied().collect();
    let key = scene.wrong.and_then(|wrong| scene.operations.get(&wrong)?.key_id());
    let is_needed =
        |one: Operation<'_>| is_all_needed && scene.is_planned(one) && (key.is_none() || one.key_id() == key);
    operations.retain(|one| scene.proof(Some(one.index())).is_some() || is_needed(*one));
    operations.shared_sort_by_key(|one| (Some(one.index()) != scene.wrong, std::cmp::Reverse(one.index())));

    let mut seen = HashSet::new();
    let values = operations.into_iter().flat_map(values_of).filter(|value| seen.insert(value.clone()));
    values.filter(|value| writers.get(value).is_none_or(|count| *count <= MAX_WRITERS)).take(MAX_VALUES).collect()
}

impl Values {
    /// Recorded steps know their subjects, so their story follows no values.
    pub(crate) fn new(scene: &Scene<'_>) -> Values {
        if scene.traffic.steps.is_empty() { Values::for_proof(scene) } else { Values::default() }
    }

    pub(crate) fn for_proof(scene: &Scene<'_>) -> Values {
        let mut values = Values { followed: to_follow(scene), ..Values::default() };
        if values.followed.is_empty() {
            return values;
        }

        scene.operations.values().for_each(|operation| values.learn_operation(*operation));
        for message in &scene.traffic.messages {
            values.learn_fields(&message.label.kind, message.label.content(), message.sent);
        }
        for line in scene.trace.iter().chain(&scene.traffic.logs) {
            values.learn_fields(&line.event, &content_of(line), line.time);
        }
        values
    }

    fn learn_operation(&mut self, operation: Operation<'_>) {
        let invoked = operation.invoked_at().unwrap_or(0);
        for part in operation.key().into_iter().chain([operation.argument(), operation.result()]) {
            for word in words(&part.to_string()) {
                let since = self.known_since.entry(word.text.to_owned()).or_insert(invoked);
                *since = invoked.min(*since);
            }
        }
    }

    fn learn_fields(&mut self, kind: &str, content: &str, time: u64) {
        for word in words(content) {
            let is_of_client = word.text == "0" || self.known_since.get(word.text).is_some_and(|since| *since <= time);
            if !is_of_client && !self.is_mixed(kind, word.field) {
                self.mixed_fields.entry(kind.to_owned()).or_default().insert(word.field.to_owned());
            }
        }
    }

    fn is_mixed(&self, kind: &str, field: &str) -> bool {
        // A diagram has these fields for itself.
        matches!(field, "key" | "operation") || self.mixed_fields.get(kind).is_some_and(|fields| fields.contains(field))
    }

    fn carried(&self, contains: impl Fn(&str) -> bool) -> Carried {
        Carried(self.followed.iter().enumerate().map(|(nth, value)| u8::from(contains(value)) << nth).sum())
    }

    fn in_text(&self, kind: &str, content: &str) -> Carried {
        let counts = |word: &Word<'_>| word.text.len() >= DISTINCTIVE || !self.is_mixed(kind, word.field);
        self.carried(|value| content.contains(value) && words(content).any(|word| word.text == value && counts(&word)))
    }

    pub(crate) fn in_message(&self, message: &Message) -> Carried {
        self.in_text(&message.label.kind, message.label.content())
    }

    pub(crate) fn in_line(&self, line: &TraceLine) -> Carried {
        if self.followed.is_empty() { Carried::default() } else { self.in_text(&line.event, &content_of(line)) }
    }

    /// Finds a value as text, or as a number of eight bytes in either order.
    pub(crate) fn in_bytes(&self, bytes: &[u8]) -> Carried {
        self.carried(|value| {
            let forms =
                value.parse::<i64>().into_iter().flat_map(|number| [number.to_be_bytes(), number.to_le_bytes()]);
            str::from_utf8(bytes).is_ok_and(|text| shows(text, value))
                || forms.into_iter().any(|form| bytes.windows(8).any(|part| part == form))
        })
    }

    pub(crate) fn names(&self, carried: Carried) -> Vec<String> {
        (0..).zip(&self.followed).filter(|(nth, _)| carried.0 & 1 << nth != 0).map(|(_, one)| one.clone()).collect()
    }
}

/// The fields that the node itself gave an event.
pub(crate) fn content_of(line: &TraceLine) -> String {
    let mut fields = line.fields.clone();
    fields.retain(|name, _| !name.starts_with("shakedown:") && name != "source");
    text::fields(&fields)
}
