//! What a reader had to assume about a history, and the renamings by which the user can settle it.

use shakedown_history::internal::printable;
use shakedown_history::{Operation, ReadError, Value};

use crate::proposal::Objects;

/// A field or a word whose meaning is not certain.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OpenQuestion {
    /// The first line that raises it, or 0. In a tally, an offset.
    pub line: usize,
    /// What was found and assumed, as a sentence.
    pub finding: String,
    /// The old name in a renaming.
    pub subject: String,
    /// The new name that confirms how the subject was read.
    pub assumed: &'static str,
    /// Other new names that it may need.
    pub others: Vec<&'static str>,
    /// The effect on the verdict `valid`.
    pub for_valid: Stake,
    /// The effect on the verdict `invalid`.
    pub for_invalid: Stake,
    /// For a field: the keys of the operations that have it.
    objects: Option<Objects>,
    pub(crate) may_hold_all_answers: bool,
}

/// A question about an argument or a result that most models of objects do not use.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Unjudged {
    /// It applies to all other models.
    pub question: OpenQuestion,
    /// The names of the models that use it.
    pub used_by: &'static [&'static str],
    /// True if the notation of the model `store` settles it.
    pub(crate) is_of_plain_models: bool,
}

impl From<OpenQuestion> for Unjudged {
    fn from(question: OpenQuestion) -> Unjudged {
        Unjudged { question, used_by: &[], is_of_plain_models: false }
    }
}

/// The effect of a question on a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stake {
    /// The verdict stands.
    None,
    /// The verdict stands, with a note if another meaning changes it, or if the question rules out `valid`.
    Noted,
    /// The verdict stands unless another meaning changes it.
    Tried,
    /// The verdict does not stand.
    Open,
}

/// The subject for the reads whose record has no answer.
pub(crate) const NO_ANSWER: &str = "no-answer";
/// The subject for the parts that the answers of some writes lack, and their meaning under Go's `omitempty`.
pub(crate) const OMITTED: &str = "omitted";
pub(crate) const ZERO: &str = "zero";
/// The subject for the records with an answer, but without an end.
pub(crate) const NO_END: &str = "no-end";
/// The new name of a field that tells objects with the same key apart.
pub(crate) const KEY_PART: &str = "key-part";
/// The new name of a flag that is false if the outcome is unknown.
pub(crate) const ANSWERED: &str = "answered";
pub(crate) const IGNORED: &str = "ignored";
/// The meaning of a result that is nil if the write was not applied.
pub(crate) const OK_OR_NIL: &str = "ok-or-nil";
/// The meaning of a result that is the outcome of its write.
pub(crate) const STATUS: &str = "status";
/// Follows the name of a function in the subject for its results.
pub(crate) const OF_RESULT: &str = ":result";
const OF_ARGUMENT: &str = ":argument";

/// The old name by which a renaming means the results of a function.
pub(crate) fn result_subject(function: &str) -> String {
    format!("{function}{OF_RESULT}")
}

impl OpenQuestion {
    /// A question about the strictest meaning: a pass stands, and a violation is tried with the others.
    pub(crate) fn new(finding: String, subject: &str, assumed: &'static str, others: &[&'static str]) -> OpenQuestion {
        OpenQuestion {
            line: 0,
            finding: printable(&finding).to_string(),
            subject: subject.to_owned(),
            assumed,
            others: others.to_vec(),
            for_valid: Stake::None,
            for_invalid: Stake::Tried,
            objects: None,
            may_hold_all_answers: false,
        }
    }

    pub(crate) fn for_result(
        finding: String,
        function: &str,
        assumed: &'static str,
        others: &[&'static str],
    ) -> OpenQuestion {
        OpenQuestion::new(finding, &result_subject(function), assumed, others)
    }

    pub(crate) fn for_unused_result(function: &str, index: u64) -> OpenQuestion {
        let finding = format!("the {function} #{index} has a result that this check does not use");
        OpenQuestion::for_result(finding, function, IGNORED, &[])
    }

    pub(crate) fn for_argument(operation: Operation<'_>, doubt: &str) -> OpenQuestion {
        let function = operation.function();
        let argument = operation.argument().to_string();
        let finding =
            format!("the argument {argument:.40} of the {function} #{} was ignored, but {doubt}", operation.index());
        OpenQuestion::new(finding, &format!("{function}{OF_ARGUMENT}"), IGNORED, &[])
    }

    /// True if the subject is what a function returns.
    pub fn is_about_result(&self) -> bool {
        self.subject.ends_with(OF_RESULT)
    }

    /// False for a field that was ignored, such as the name of a host.
    pub fn is_about_answer(&self) -> bool {
        self.assumed != IGNORED || self.subject == OMITTED || self.is_about_result()
    }

    /// True for an ignored field of reads, if no read has another answer.
    pub fn may_hold_all_answers(&self) -> bool {
        self.may_hold_all_answers
    }

    /// True if the subject is what a function takes.
    pub fn is_about_argument(&self) -> bool {
        self.subject.ends_with(OF_ARGUMENT)
    }

    /// False if no operation on the object of this one raises the question.
    pub fn may_concern(&self, operation: Operation<'_>) -> bool {
        let object = operation.key_id().and_then(|key| Objects::hash_of_key(operation.history().item(key)));
        self.objects.as_ref().is_none_or(|objects| objects.may_contain(object))
    }

    /// True if some verdict would not stand without an answer.
    pub fn is_undecided(&self) -> bool {
        self.for_valid == Stake::Open || self.for_invalid == Stake::Open
    }

    /// The finding, with its line and the other meanings.
    pub fn sentence(&self) -> String {
        let line = if self.line == 0 { String::new() } else { format!("line {}: ", self.line) };
        match &self.others[..] {
            [] => format!("{line}{}", self.finding),
            others => format!("{line}{} (it may also mean: {})", self.finding, others.join(", ")),
        }
    }

    pub(crate) fn in_line(self, line: usize) -> OpenQuestion {
        OpenQuestion { line, ..self }
    }

    pub(crate) fn only_for(self, objects: Objects) -> OpenQuestion {
        OpenQuestion { objects: Some(objects), ..self }
    }

    pub(crate) fn at_stake(self, for_valid: Stake, for_invalid: Stake) -> OpenQuestion {
        OpenQuestion { for_valid, for_invalid, ..self }
    }

    /// Without its flag, a refused write counts as applied, and a proof may blame it.
    pub(crate) fn for_omitted_part(function: &str, path: &str, zero: &Value) -> OpenQuestion {
        let finding = format!("one {function} lacks the `{path}` that others have, which may stand for {zero}");
        let for_invalid = if *zero == Value::Bool(false) { Stake::Open } else { Stake::Tried };
        OpenQuestion::new(finding, OMITTED, IGNORED, &[ZERO, "info"]).at_stake(Stake::Tried, for_invalid)
    }

    /// About a read whose nil the model does not judge.
    pub fn for_empty_read(read: Operation<'_>) -> OpenQuestion {
        let function = read.function();
        let index = read.index();
        let finding =
            format!("the {function} #{index} found nothing, but this model needs a list or a number as its result");
        OpenQuestion::for_result(finding, function, IGNORED, &[]).at_stake(Stake::Open, Stake::None)
    }

    pub(crate) fn for_line(error: ReadError) -> OpenQuestion {
        let finding = match error {
            ReadError::Malformed { place, problem, .. } => format!("line {}: {problem}", place.line),
            other => other.to_string(),
        };
        OpenQuestion::new(finding, "unreadable", IGNORED, &[]).at_stake(Stake::Open, Stake::Open)
    }

    pub(crate) fn for_missing_answer(function: &str) -> OpenQuestion {
        let finding = format!("a {function} has no field with its answer, and was taken to return nil");
        OpenQuestion::new(finding, NO_ANSWER, "nil", &["info"])
    }
}
