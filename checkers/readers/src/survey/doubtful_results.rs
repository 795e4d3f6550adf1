//! Results whose meaning depends on the other records. Events and records of whole operations share these rules.
//!
//! ```text
//!   put     result=null     nothing, but among puts that answer OK a refusal, as in Redis
//!   put     result=failed   an outcome, but where `failed` is also stored, the previous value
//!   delete  result=True     the key existed, but where `True` is also stored, the previous value
//!   get     result=NotFound a value, but where nobody writes it, an outcome
//!   add     result=true     the set changed, but where all adds say so, an acknowledgement
//! ```

use rustc_hash::FxHashMap;
use shakedown_history::internal::{StoreFunction, is_acknowledgement, is_zero};
use shakedown_history::{History, Item, Value};

use crate::question::{IGNORED, OK_OR_NIL, OpenQuestion, STATUS, Stake};
use crate::renaming::{Renaming, Target};
use crate::words::{Answer, says_ok};

/// The number of words to keep for each function.
const MOST_WORDS: usize = 64;

/// The results by the name of their function.
#[derive(Clone, Debug, Default)]
pub(crate) struct DoubtfulResults(FxHashMap<String, Seen>);

/// The results of one function. Each number is the offset of a record, or in an account its line.
#[derive(Clone, Debug, Default)]
struct Seen {
    has_ok: bool,
    first_empty: Option<usize>,
    first_changed: Option<usize>,
    first_unchanged: Option<usize>,
    words: Vec<Word>,
    /// The first text that was taken as a value, but also names an outcome other than success.
    first_outcome: Option<(usize, String)>,
}

/// A text that was not taken as a value.
#[derive(Clone, Debug)]
struct Word {
    text: String,
    meaning: &'static str,
    at: usize,
}

impl DoubtfulResults {
    /// Adds the result of a successful put. `is_echo` is true if it equals the argument.
    pub fn add_of_put(&mut self, function: &str, result: &Value, is_echo: bool, at: usize) {
        // Redis answers OK even if that is the value.
        if is_echo && !matches!(result, Value::Text(word) if **word == *"OK") {
            return;
        }

        if says_ok(result) {
            self.update(function, |seen| seen.has_ok = true);
        } else if is_zero(result) && is_acknowledgement(result) {
            self.update(function, |seen| _ = seen.first_empty.get_or_insert(at));
        }
    }

    /// Adds the answer of a set to `add` or `remove`.
    pub(super) fn add_of_set(&mut self, function: &str, has_changed: bool, at: usize) {
        self.update(function, |seen| {
            let first = if has_changed { &mut seen.first_changed } else { &mut seen.first_unchanged };
            first.get_or_insert(at);
        });
    }

    /// Adds a result that was taken as the outcome of its write. `is_echo` is true if it equals the argument.
    pub fn add_outcome(&mut self, function: &str, word: &str, is_echo: bool, at: usize) {
        let is_mere_success = word.eq_ignore_ascii_case("ok") || is_echo && Answer::named(word) == Some(Answer::Ok);
        if !is_mere_success {
            self.update(function, |seen| seen.add_word(word, STATUS, at));
        }
    }

    /// Adds a result that was taken as the outcome of a read without another value.
    pub fn add_outcome_of_read(&mut self, function: &str, word: &str, at: usize) {
        self.update(function, |seen| seen.add_word(word, STATUS, at));
    }

    /// Adds a result that names an outcome, but was taken as the value of its read.
    pub fn add_value_of_read(&mut self, function: &str, word: &str, at: usize) {
        if matches!(Answer::named(word), Some(Answer::NotFound | Answer::Unknown)) {
            self.update(function, |seen| _ = seen.first_outcome.get_or_insert_with(|| (at, word.to_owned())));
        }
    }

    /// Reads Python's `True` and a spreadsheet's `TRUE` in the result of a function that answers yes or no. The 1 of
    /// an `add` may be a sum, so it counts only if the user says so.
    pub fn read_truth(&mut self, function: &str, result: Value, at: usize, renaming: &Renaming) -> Value {
        if let ("add" | "remove", Value::Int(count @ (0 | 1))) = (function, &result)
            && renaming.of_result(function) == Some("applied")
        {
            return Value::Bool(*count == 1);
        }

        let Value::Text(word) = &result else { return result };
        let truth = match &**word {
            "True" | "TRUE" => Value::Bool(true),
            "False" | "FALSE" => Value::Bool(false),
            _ => return result,
        };

        let meaning = match StoreFunction::named(function) {
            _ if matches!(renaming.of_result(function), Some("previous" | "value")) => return result,
            _ if matches!(function, "add" | "contains" | "acquire" | "lock" | "release" | "unlock") => return truth,
            Some(StoreFunction::Exists) => return truth,
            Some(StoreFunction::Cas | StoreFunction::PutIfAbsent) => "applied",
            Some(StoreFunction::Delete) => "existed",
            _ => return result,
        };
        self.update(function, |seen| seen.add_word(word, meaning, at));
        truth
    }

    /// Copies the name only of a new function.
    fn update(&mut self, function: &str, change: impl FnOnce(&mut Seen)) {
        match self.0.get_mut(function) {
            Some(seen) => change(seen),
            None => change(self.0.entry(function.to_owned()).or_default()),
        }
    }

    pub(super) fn merge(&mut self, next: DoubtfulResults, line: &dyn Fn(usize) -> usize) {
        for (function, more) in next.0 {
            let seen = self.0.entry(function).or_default();
            seen.has_ok |= more.has_ok;
            seen.first_empty = seen.first_empty.or_else(|| more.first_empty.map(line));
            seen.first_changed = seen.first_changed.or_else(|| more.first_changed.map(line));
            seen.first_unchanged = seen.first_unchanged.or_else(|| more.first_unchanged.map(line));
            seen.first_outcome = seen.first_outcome.take().or(more.first_outcome.map(|(at, word)| (line(at), word)));
            for word in more.words {
                seen.add_word(&word.text, word.meaning, line(word.at));
            }
        }
    }

    /// The questions that the user has not answered, in the order of their lines.
    pub fn questions(&self, history: &History, renaming: &Renaming) -> Vec<(usize, OpenQuestion)> {
        let mut questions = Vec::new();
        for (function, seen) in &self.0 {
            if renaming.within(function, "result").is_none() {
                questions.extend(seen.about_stored_word(function, history));
            }
            questions.extend(seen.about_unwritten_word(function, history));
            // For the model `store`, `store_answers` decides these meanings.
            if renaming.of_result(function).is_none() && renaming.target == Target::Plain {
                questions.extend(seen.about_empty_result(function));
                questions.extend(seen.about_set(function));
            }
        }
        questions.sort_by_key(|(line, question)| (*line, question.subject.clone()));
        questions
    }
}

impl Seen {
    fn add_word(&mut self, text: &str, meaning: &'static str, at: usize) {
        if self.words.len() < MOST_WORDS && self.words.iter().all(|known| known.text != text) {
            self.words.push(Word { text: text.to_owned(), meaning, at });
        }
    }

    fn about_stored_word(&self, function: &str, history: &History) -> Option<(usize, OpenQuestion)> {
        let Word { text, meaning, at } = self.words.iter().find(|word| is_written(&word.text, history))?;
        let finding = format!("the result `{text:.40}` of {function} was taken as `{meaning}`, but it is also a value");
        let question = OpenQuestion::of_result(finding, function, meaning, &["value", "previous"]);
        Some((*at, question.at_stake(Stake::Open, Stake::Open)))
    }

    fn about_unwritten_word(&self, function: &str, history: &History) -> Option<(usize, OpenQuestion)> {
        let (line, word) = self.first_outcome.as_ref().filter(|(_, word)| !is_written(word, history))?;
        let finding = format!("the result `{word:.40}` of {function} was taken as a value, but nobody writes it");
        let question = OpenQuestion::new(finding, word, "value", &["not-found", "info"]);
        Some((*line, question.at_stake(Stake::None, Stake::Open)))
    }

    fn about_empty_result(&self, function: &str) -> Option<(usize, OpenQuestion)> {
        let line = self.first_empty?;
        let finding = format!("a {function} with an empty result was taken as applied, but others answer OK");
        let question = OpenQuestion::of_result(finding, function, IGNORED, &[OK_OR_NIL]);
        self.has_ok.then(|| (line, question.at_stake(Stake::Tried, Stake::Tried)))
    }

    fn about_set(&self, function: &str) -> Option<(usize, OpenQuestion)> {
        let line = self.first_changed.xor(self.first_unchanged)?;
        let finding = format!("the result of {function} was taken to say whether the set changed, but it never varies");
        Some((line, OpenQuestion::of_result(finding, function, "applied", &[IGNORED])))
    }
}

/// True if the text is an argument, the new value of a cas, or stands beside conditions.
fn is_written(text: &str, history: &History) -> bool {
    let is_text = |item: Item<'_>| matches!(item, Item::Text(other) if other == text);
    history.operations().map(|one| history.item(one.argument_id())).any(|argument| match argument {
        Item::Map(_) if let Value::Map(parts) = argument.to_value() => {
            parts.iter().any(|(_, part)| matches!(part, Value::Text(other) if **other == *text))
        }
        _ => is_text(argument.as_pair().map_or(argument, |(_, new)| new)),
    })
}
