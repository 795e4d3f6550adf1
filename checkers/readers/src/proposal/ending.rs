//! Decides from its status and its error how an operation ended.
//!
//! A failure is certain only if its cause is known or nothing contradicts it. An error that is not known may be an
//! answer, so it rules out that the history is valid.

use shakedown_history::internal::StoreFunction;

use super::statuses::{Flagged, Statuses};
use crate::formats::column::{has_result, is_lookup};
use crate::mapping::Test;
use crate::question::{OpenQuestion, Stake};
use crate::records::outcome::is_error;
use crate::renaming::Renaming;
use crate::words::{Answer, is_no_answer, is_only_no_answer, mentions_absence, plain, truth_of};

pub(super) const EXPECTED: &str =
    "an outcome: ok, fail, info, not-found or not-applied, to which --rename translates other words";

/// What a record says about the end of its operation.
#[derive(Clone, Copy)]
pub(super) struct Ending<'a> {
    pub function: &'a str,
    pub status: Option<&'a str>,
    /// True for a status such as `success`, in which 0 is a failure.
    pub is_truth: bool,
    pub error: Option<&'a str>,
}

impl Ending<'_> {
    /// The outcome, and a question if it rests on a guess. Returns `None` for an unknown status.
    pub(crate) fn answer(&self, renaming: &Renaming) -> Option<(Answer, Option<OpenQuestion>)> {
        if self.status.is_none() && self.error.is_none() {
            return Some((Answer::Ok, None));
        }

        // In a flag, 0 is false. As a status, it is the success of gRPC.
        let word = self.status.map(|word| match truth_of(word) {
            _ if let Some(new) = renaming.outcome(word) => new,
            Some(true) if self.is_truth => "true",
            Some(false) if self.is_truth => "false",
            _ => word,
        });
        let stated = word.map_or(Some(Answer::Ok), Answer::named)?;

        // These words give no cause, so an error beside them decides. The documented `fail` and `info` are certain.
        let is_vague = || {
            stated == Answer::Ok
                || word.is_some_and(|word| ["false", "failed", "failure", "error"].contains(&&*plain(word)))
        };
        let (answer, reason) = match self.error.map(|error| (error, cause(error, self.function, renaming))) {
            // `status=ok error=timeout`
            Some((error, Some(cause @ (Answer::Unknown | Answer::Failed))))
                if stated == Answer::Ok && self.status.is_some() && renaming.error(error).is_none() =>
            {
                return Some((cause, Some(self.contradiction(error, cause))));
            }
            // Whatever the user says that false means, it is only padding beside a timeout.
            Some((_, Some(Answer::Unknown))) if self.is_truth => (Answer::Unknown, None),
            // `ok=false error="disk full"`: the operation may have taken effect.
            Some((error, None)) if is_vague() => return Some((Answer::Unknown, Some(unexplained(error)))),
            // `error="404 page not found"`
            Some((error, Some(Answer::NotFound)))
                if is_vague() && may_miss_more(error) && renaming.error(error).is_none() =>
            {
                let finding = format!("the error `{error:.80}` was taken to say that a key is missing");
                let question = OpenQuestion::new(finding, telling_part(error), "not-found", &["fail"]);
                let (answer, _) = self.for_function(Answer::NotFound, None);
                return Some((answer, Some(question)));
            }
            // `ok=false error=conflict`
            Some((error, Some(cause))) if is_vague() => (cause, renaming.error(error).is_none().then_some(error)),
            // `get status=fail error=not-found`: a lost key would pass if this read counted as failed.
            Some((error, Some(Answer::NotFound))) if stated == Answer::Failed && self.is_get() => {
                let finding = format!("a read failed with `{error:.80}`, and was taken to have found no key");
                let question = OpenQuestion::new(finding, telling_part(error), "not-found", &["fail"]);
                return Some((Answer::NotFound, renaming.error(error).is_none().then_some(question)));
            }
            // The status decides. `fail` and renamed words leave nothing to ask.
            _ => (stated, self.status.filter(|word| *word != "fail" && renaming.outcome(word).is_none())),
        };
        Some(self.for_function(answer, reason))
    }

    /// Notes a status that neither an error nor the user explains. `name` is that of its field.
    pub(crate) fn note(&self, name: &str, has_value: bool, at: usize, renaming: &Renaming, statuses: &mut Statuses) {
        use StoreFunction::{Cas, Delete, PutIfAbsent};
        let (Some(status), None) = (self.status, self.error) else { return };
        match self.is_truth {
            _ if renaming.outcome(status).is_some() => {}
            false => statuses.add_code(status, at),
            // The false of a lookup or a delete may be a missing key.
            true if is_lookup(self.function) => statuses.add_flag(name, status, Flagged::Lookup { has_value }, at),
            true if StoreFunction::named(self.function) == Some(Delete) => {
                statuses.add_flag(name, status, Flagged::Delete, at)
            }
            // The false of these is an answer, too.
            true if matches!(StoreFunction::named(self.function), Some(Cas | PutIfAbsent)) => {}
            true => statuses.add_flag(name, status, Flagged::Other, at),
        }
    }

    /// For a flag that may be the `ok` of a lookup in Go: takes `false` as a missing key.
    pub(crate) fn answer_of_lookup(&self, renaming: &Renaming) -> Option<(Answer, Option<OpenQuestion>)> {
        match (self.answer(renaming)?, self.status) {
            ((Answer::Failed, _), Some(status)) if self.error.is_none() && renaming.outcome(status).is_none() => {
                let finding = format!("`{status}` was taken to say that a {} found nothing", self.function);
                Some((Answer::NotFound, Some(OpenQuestion::new(finding, status, "not-found", &["fail"]))))
            }
            (answer, _) => Some(answer),
        }
    }

    /// For a success beside an error, which may be left from an earlier attempt.
    fn contradiction(&self, error: &str, cause: Answer) -> OpenQuestion {
        let status = self.status.unwrap_or_default();
        let finding = format!(
            "the outcome `{status:.40}` of a {} contradicts its error `{error:.80}`, which was believed",
            self.function
        );
        // An unknown outcome allows all that a success does.
        let (assumed, for_invalid) =
            if cause == Answer::Failed { ("fail", Stake::Tried) } else { ("info", Stake::None) };
        OpenQuestion::new(finding, telling_part(error), assumed, &["ok"]).at_stake(Stake::Tried, for_invalid)
    }

    fn is_get(&self) -> bool {
        StoreFunction::named(self.function) == Some(StoreFunction::Get)
    }

    /// Adapts an answer to what the function can do. `word` is the reason for a failure, unless the user has said what
    /// it means.
    fn for_function(&self, answer: Answer, word: Option<&str>) -> (Answer, Option<OpenQuestion>) {
        let function = StoreFunction::named(self.function);
        let may_have_condition = function.is_some_and(|one| !one.is_read());
        let may_refuse = |word: &&str| {
            truth_of(word) == Some(false)
                || ["409", "conflict", "rejected", "fail"].iter().any(|known| plain(word).starts_with(known))
        };

        match answer {
            // `cas ok=false` or `put status=409`
            Answer::Failed if may_have_condition && let Some(word) = word.filter(may_refuse) => {
                let finding =
                    format!("`{word}` was taken to say that the condition of a {} did not hold", self.function);
                (Answer::NotApplied, Some(OpenQuestion::new(finding, word, "not-applied", &["fail"])))
            }
            // One `false=not-found` applies to the flag of all functions.
            Answer::NotFound
                if self.is_truth
                    && self.error.is_none()
                    && matches!(function, Some(StoreFunction::Cas | StoreFunction::PutIfAbsent)) =>
            {
                (Answer::NotApplied, None)
            }
            // SQL finds no row whether the key is missing or has another value.
            Answer::NotFound
                if may_have_condition && let Some(word) = word.filter(|word| plain(word).contains("norows")) =>
            {
                if function == Some(StoreFunction::Cas) {
                    return (Answer::NotApplied, None);
                }
                let finding = format!("`{word:.80}` was taken to say that a {} found no key", self.function);
                (answer, Some(OpenQuestion::new(finding, telling_part(word), "not-found", &["not-applied"])))
            }
            // For these, a missing key is an answer.
            Answer::NotFound if has_result(self.function) || function == Some(StoreFunction::Delete) => (answer, None),
            // Only a write to a store has a condition. A refused get or `enqueue` has just failed.
            Answer::NotFound | Answer::NotApplied if !may_have_condition => (Answer::Failed, None),
            _ => (answer, None),
        }
    }
}

/// A test for the errors that mean the same as this one, whatever keys and numbers they name.
pub(super) fn test_of_error(error: &str, function: &str, renaming: &Renaming) -> Test {
    let whole = ErrorMeaning::new(error, function, renaming);
    let means_the_same =
        |part: &str| part.len() > 2 && part != error && ErrorMeaning::new(part, function, renaming) == whole;

    // A known cause may stand anywhere in the text: `timeout` in `read tcp 10.0.0.1:80: i/o timeout`.
    let is_understood = whole.is_error && (whole.cause.is_some() || whole.is_no_answer);
    if is_understood && let Some(phrase) = shortest_phrase(error, means_the_same) {
        return Test::Contains(phrase);
    }

    // Otherwise a beginning has to do, or the whole text.
    let before_digits = error.split(|char: char| char.is_ascii_digit()).next().unwrap_or(error);
    let first_word = error.split(' ').next().unwrap_or(error);
    match [before_digits, telling_part(error), first_word].into_iter().find(|prefix| means_the_same(prefix)) {
        Some(prefix) => Test::Prefix(prefix.to_owned()),
        None => Test::is(error),
    }
}

/// The properties that a part of an error must share with the whole, in order to stand for it.
#[derive(PartialEq)]
struct ErrorMeaning {
    is_error: bool,
    cause: Option<Answer>,
    is_renamed: bool,
    is_no_answer: bool,
    may_miss_more: bool,
}

impl ErrorMeaning {
    fn new(text: &str, function: &str, renaming: &Renaming) -> ErrorMeaning {
        ErrorMeaning {
            is_error: is_error(text),
            cause: cause(text, function, renaming),
            is_renamed: renaming.error(text).is_some(),
            is_no_answer: is_no_answer(text),
            may_miss_more: may_miss_more(text),
        }
    }
}

/// The first phrase with the fewest words that has no digit and fits.
fn shortest_phrase(error: &str, fits: impl Fn(&str) -> bool) -> Option<String> {
    const MAX_WORDS: usize = 6;
    const SEPARATORS: [char; 3] = [' ', ':', '"'];

    let words: Vec<&str> = error.split_inclusive(SEPARATORS).take(200).collect();
    for phrase in (1..=MAX_WORDS).flat_map(|count| words.windows(count).map(<[&str]>::concat)) {
        let phrase = phrase.trim_matches(SEPARATORS);
        if !phrase.contains(|char: char| char.is_ascii_digit()) && fits(phrase) {
            return Some(phrase.to_owned());
        }
    }
    None
}

/// The outcome that an error shows. `None` if it is not understood.
fn cause(error: &str, function: &str, renaming: &Renaming) -> Option<Answer> {
    let may_miss_key = || StoreFunction::named(function) != Some(StoreFunction::Put) && mentions_absence(error);
    match Answer::named(error) {
        _ if let Some(new) = renaming.error(error) => Answer::named(new),
        Some(Answer::NotFound) => Some(Answer::NotFound),
        // The word for a timeout may be a part of the key, or name an option.
        _ if is_only_no_answer(error) && !may_miss_key() => Some(Answer::Unknown),
        // These say that there was an error, but not which.
        _ if ["true", "error", "fail", "failed", "failure"].contains(&&*plain(error)) => None,
        named => named,
    }
}

/// True for a 404 that names something else than a key, such as a page or a bucket.
fn may_miss_more(error: &str) -> bool {
    error.strip_prefix("404 ").is_some_and(|reason| Answer::named(reason) != Some(Answer::NotFound))
}

fn unexplained(error: &str) -> OpenQuestion {
    let finding =
        format!("the error `{error:.80}` was taken as no answer, but it is not a known timeout or broken connection");
    OpenQuestion::new(finding, telling_part(error), "info", &["fail", "not-found", "not-applied"])
        .at_stake(Stake::Open, Stake::None)
}

/// The beginning of an error, without the keys and numbers in which its occurrences differ.
pub(super) fn telling_part(error: &str) -> &str {
    const MIN_LENGTH: usize = 12;
    const MAX_LENGTH: usize = 60;

    let ends = |(at, char): &(usize, char)| {
        *at > 0 && (*char == ',' || char.is_control())
            || *at >= MAX_LENGTH
            || *at >= MIN_LENGTH && (char.is_ascii_digit() || "\"'".contains(*char))
    };
    error[..error.char_indices().find(ends).map_or(error.len(), |(at, _)| at)].trim_end()
}
