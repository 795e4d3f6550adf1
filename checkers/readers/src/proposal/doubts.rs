//! Decides which unknown fields are undecided. All others are only listed.
//!
//! A remark and a condition can look the same, so these few signs are all that is asked about, until a violation is
//! found. Then the [`alternatives`](super::alternatives) are tried. A mapping leaves no doubt.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_history::internal::StoreFunction;
use shakedown_history::{EventType, History, Item, Operation, Value};

use super::survey::{Kind, Standing, Survey, UnusedField};
use crate::formats::column::{Column, has_result};
use crate::question::{IGNORED, KEY_PART, NO_ANSWER, OpenQuestion, Stake};
use crate::records::{OF_LATER_LISTS, OUTER};
use crate::renaming::{Renaming, Target};
use crate::words::{Answer, is_descriptive, is_no_answer, names_cost, names_route, truth_of};

/// From this number of operations on, a field must be common in a function before its absence from another counts.
const LONG: u64 = 30;
const COMMON: f64 = 0.1;
/// A field that occurs once is common only in a function with very few operations.
const COMMON_ONCE: f64 = 0.25;
/// A pattern with a lower probability than this is not taken for chance.
const CHANCE: f64 = 0.001;

/// The operations of a history.
#[derive(Default)]
pub(crate) struct Totals {
    /// For each function: all its operations, and those that succeeded.
    pub functions: BTreeMap<String, [u64; 2]>,
    /// False if no function returns anything.
    pub have_answers: bool,
    pub have_read_value: bool,
    pub have_arguments: bool,
    pub have_keys: bool,
}

impl Survey {
    /// Adds the questions that need the whole history.
    pub(crate) fn conclude(&mut self, history: &History, totals: &Totals, renaming: &Renaming) {
        let mut questions = self.statuses.questions();
        // A word such as `done` may be a value or an outcome, depending on whether an operation writes it.
        for (word, is_written, question) in std::mem::take(&mut self.of_words) {
            let id = history.id_of(&Value::text(&word));
            let is_argument = id.is_some() && history.operations().any(|one| Some(one.argument_id()) == id);
            questions.extend((is_argument == is_written).then_some((question.line, question)));
        }

        let may_matter = |field: &&UnusedField| field.standing != Standing::Remark && !field.contents.is_empty();
        for field in self.fields.iter().filter(may_matter) {
            questions.extend(field.question(history, totals, renaming).map(|question| (field.at, question)));
        }

        questions.into_iter().for_each(|(at, question)| self.ask(at, question));
        self.list_alternatives(history, totals);

        // A missing answer is no plausible nil if no read has a value, or in HTTP, where a missing key is a 404.
        if !totals.have_read_value || self.statuses.has_http {
            self.questions
                .iter_mut()
                .filter(|one| one.subject == NO_ANSWER)
                .for_each(|one| one.for_valid = Stake::Open);
        }
    }
}

impl UnusedField {
    /// Asks about the first sign that this ignored field matters. Such a question usually rules out `valid`.
    fn question(&self, history: &History, totals: &Totals, renaming: &Renaming) -> Option<OpenQuestion> {
        let as_key = if totals.have_keys { KEY_PART } else { "key" };
        let is_label = self.is_label(history);
        let (sign, other_meanings, for_invalid): (String, &[_], _) = match self.standing {
            // `"value":1,"val":2`
            Standing::Displaced => ("another field has its meaning".into(), &[], Stake::Open),
            // `get says=a` after a put of `a`
            _ if !totals.have_read_value && self.has_value_in_read(history) => {
                ("no read has another value".into(), &["result"], Stake::Open)
            }
            // `put body=a`
            _ if !totals.have_arguments && self.is_set_in(StoreFunction::Put) && !self.is_descriptive() => {
                ("no write has another value".into(), &["value"], Stake::Open)
            }
            // `http=400` among `http=200`
            _ if self.may_be_outcome() => {
                ("it looks like an outcome".into(), &["status", "success", "error"], Stake::Tried)
            }
            // `ok=false late=true`
            _ if self.is_of_failures() => {
                let for_invalid = if self.is_descriptive() { Stake::Tried } else { Stake::Open };
                ("only operations that did not succeed have it".into(), &["error"], for_invalid)
            }
            _ if self.path.starts_with(OF_LATER_LISTS) => {
                let sign = "the fields beside the first list are lost: copy it into each record if it matters";
                return Some(self.asking(sign, &[], renaming).at_stake(Stake::None, Stake::Open));
            }
            // `{"key":"x","ops":[…]}` and `{"key":"y","ops":[…]}`
            _ if !totals.have_keys && self.varies() && self.is_key_of_list() => {
                ("the lists of records differ in it".into(), &["key"], Stake::Open)
            }
            // The remaining signs are too weak for a host, a trace or an id.
            _ if is_label => return None,
            // `guard=0` in writes, but not in reads. A flag of a cas may say that it was applied.
            _ if let Some(functions) = self.uneven(totals) => {
                let is_of_cas = self.has_truths() && self.is_set_in(StoreFunction::Cas);
                (format!("it occurs only with {functions}"), if is_of_cas { &["applied"] } else { &[] }, self.stake())
            }
            Standing::InRequest if self.varies() => ("it is a part of the request".into(), &[], self.stake()),
            Standing::InReply if self.varies() => ("it is a part of the answer".into(), &[], self.stake()),
            // No function returns anything, so a field that no invocation has may be the only answer.
            _ if !totals.have_answers && self.contents.iter().all(|(_, is_invocation)| !is_invocation) => {
                ("nothing else could make this history wrong".into(), &[], Stake::None)
            }
            // `"token":7` beside the value of a completion
            _ if renaming.target == Target::Raw && self.varies() && self.is_of_one_side() => {
                ("your model gets it only as a part of `value`".into(), &[], Stake::Open)
            }
            // `item=a` and `item=b`: a few contents, or ones that repeat, as keys do.
            _ if self.varies() && !self.has_truths() && (self.has_repeats || self.contents.len() <= 4) => {
                let for_valid = if totals.have_keys { Stake::None } else { Stake::Tried };
                return Some(
                    self.asking("it may tell objects apart", &[as_key], renaming).at_stake(for_valid, Stake::Tried),
                );
            }
            _ => return None,
        };

        let mut question = self.asking(&sign, other_meanings, renaming).at_stake(Stake::Open, for_invalid);
        question.may_hold_all_answers = !totals.have_read_value
            && self
                .kinds
                .iter()
                .any(|kind| kind.filled > 0 && kind.event_type == EventType::Ok && has_result(&kind.function));
        Some(question)
    }

    /// The question whether this field was rightly ignored in spite of `sign`.
    fn asking(&self, sign: &str, others: &[&'static str], renaming: &Renaming) -> OpenQuestion {
        let path = &self.path;
        let finding = match renaming.new_name(path) {
            Some(new) => format!("the field `{path}` is unused even under the name `{new}`, but {sign}"),
            None => format!("the field `{path}` was ignored, but {sign}"),
        };
        OpenQuestion::new(finding, path, IGNORED, others).only_for(self.objects.clone())
    }

    pub(super) fn contents(&self) -> impl Iterator<Item = &str> + Clone {
        self.contents.iter().map(|(content, _)| &**content)
    }

    pub(super) fn varies(&self) -> bool {
        self.contents().any(|content| content != self.contents[0].0)
    }

    fn has_numbers(&self) -> bool {
        self.contents().all(|content| content.parse::<f64>().is_ok())
    }

    pub(super) fn has_truths(&self) -> bool {
        !self.has_numbers() && self.contents().all(|content| truth_of(content).is_some())
    }

    /// True for a `key` beside a list of records.
    fn is_key_of_list(&self) -> bool {
        self.path.strip_prefix(OUTER).and_then(Column::from_name) == Some(Column::Key)
    }

    /// A request has no logger, so a `stream`, a `level` or a `region` in it is an argument.
    fn is_descriptive(&self) -> bool {
        if self.standing == Standing::InRequest { names_route(&self.path) } else { is_descriptive(&self.path) }
    }

    /// True for the usual names of hosts, traces and costs, and for ids that occur nowhere else.
    fn is_label(&self, history: &History) -> bool {
        let is_unused_id = |content: &str| {
            content.contains(|char: char| char.is_ascii_digit()) && history.id_of(&Value::text(content)).is_none()
        };
        // Outside a request, a number that never repeats may be an answer, such as a version.
        let may_be_id = !self.has_numbers() || self.standing == Standing::InRequest;
        let is_id = self.varies() && !self.has_repeats && may_be_id && self.contents().all(is_unused_id);

        // A condition matters even if it looks like an id: `if_tag=t17`.
        let is_condition = self.path.starts_with("if_");
        !is_condition && (is_id || self.is_descriptive() || self.has_numbers() && names_cost(&self.path))
    }

    /// True if a word, a code or the name of a flag says that an operation did not succeed, and no other field says so.
    fn may_be_outcome(&self) -> bool {
        // The only numbers that count are codes of HTTP. 0 and 1 are truth values.
        let is_word = |content: &&str| truth_of(content).is_none() && (content.len() == 3 || !self.has_numbers());
        let answers = || self.contents().filter(is_word).map(Answer::named);
        let has_success = answers().any(|answer| answer == Some(Answer::Ok));
        let has_failure = answers().any(|answer| matches!(answer, Some(Answer::Failed | Answer::NotApplied)));
        let are_outcomes = self.varies() && has_success && (!self.has_numbers() || answers().all(|one| one.is_some()));

        let successes = || self.kinds.iter().filter(|kind| kind.event_type == EventType::Ok);
        let contradicts = match Answer::named(self.path.rsplit('.').next().unwrap_or_default()) {
            _ if !self.has_truths() => false,
            // `committed=false` in a success
            Some(Answer::Ok) => self.varies() && successes().any(|kind| kind.set < kind.filled),
            // `timeout=true` in a success
            named => named.is_some() && successes().any(|kind| kind.set > 0),
        };

        contradicts || self.may_be_outcome && (are_outcomes || has_failure && !self.has_numbers())
    }

    /// True if it is more than zero in some record of this function.
    fn is_set_in(&self, function: StoreFunction) -> bool {
        self.kinds.iter().any(|kind| kind.set > 0 && StoreFunction::named(&kind.function) == Some(function))
    }

    /// True if gets set this field, and some content of it is a value of the history.
    pub(super) fn has_value_in_read(&self, history: &History) -> bool {
        // Keys and clients are numbers too, so a number must be one that an operation writes.
        let numbers = Vec::from_iter(self.contents().filter_map(|content| content.parse().ok().map(Item::Int)));
        let writes_one = |operation: Operation<'_>| {
            // A cas writes the second item of its pair.
            let argument = history.item(operation.argument_id());
            numbers.contains(&argument.as_pair().map_or(argument, |(_, new)| new))
        };
        let has_text = || self.contents().any(|content| history.id_of(&Value::text(content)).is_some());

        self.is_set_in(StoreFunction::Get)
            && (has_text() || !numbers.is_empty() && history.operations().any(writes_one))
    }

    /// True if only failures set it, so that it may show one of them to be a timeout or an answer.
    fn is_of_failures(&self) -> bool {
        let is_set_by = |event_type| self.kinds.iter().any(|kind| kind.event_type == event_type && kind.set > 0);
        if !is_set_by(EventType::Fail) {
            return false;
        }

        let is_timeout = self.contents().any(is_no_answer);
        // Successes have messages too, so only a timeout stands out: `msg=timeout` among `msg=done`.
        if self.is_descriptive() { is_timeout } else { !is_set_by(EventType::Ok) && !is_set_by(EventType::Invoke) }
    }

    /// The functions in which it is common, if it is absent from another.
    fn uneven(&self, totals: &Totals) -> Option<String> {
        // Invocations are compared with all operations, and successes with those that succeeded: the two counts of
        // `Totals::functions`. Each side is tried again with a zero counted as absent.
        let sides = [(EventType::Invoke, 0), (EventType::Ok, 1)];
        let mut cases = sides.into_iter().flat_map(|side| [(side, false), (side, true)]);
        cases.find_map(|((event_type, side), is_zero_absent)| {
            let measure = |kind: &Kind| if is_zero_absent { kind.set } else { kind.filled };
            let kinds = self.kinds.iter().filter(|kind| kind.event_type == event_type && measure(kind) > 0);
            let having: BTreeSet<&str> = kinds.clone().map(|kind| &*kind.function).collect();
            let operations = |has: bool| -> u64 {
                totals
                    .functions
                    .iter()
                    .filter(|(name, _)| having.contains(&name[..]) == has)
                    .map(|one| one.1[side])
                    .sum()
            };

            let count: u64 = kinds.map(measure).sum();
            let operations_with = operations(true);
            let operations_without = operations(false);
            let rate = (count as f64 / operations_with as f64).min(1.0);
            let is_long = operations_with + operations_without >= LONG;
            // At this rate, all operations of the other functions may happen to lack it.
            let is_chance = (1.0 - rate).powf(operations_without as f64) > CHANCE;
            let is_rare = if count == 1 { rate < COMMON_ONCE } else { is_long && rate < COMMON };

            // Zeros are common, so they count only if there are several, and chance does not explain them.
            let is_uneven = count > 0
                && operations_without > u64::from(is_zero_absent)
                && !is_rare
                && !((is_long || is_zero_absent) && is_chance);
            is_uneven.then(|| Vec::from_iter(having).join(", "))
        })
    }

    /// True if only invocations set it, or only completions. A raw call has no such sides.
    fn is_of_one_side(&self) -> bool {
        let sides: BTreeSet<bool> =
            self.kinds.iter().filter(|kind| kind.set > 0).map(|kind| kind.event_type == EventType::Invoke).collect();
        sides.len() == 1 && self.kinds.iter().all(|kind| kind.function != crate::renaming::RAW_CALL)
    }

    /// The stake for `invalid`. A flag beside a value that was read cannot explain a violation.
    fn stake(&self) -> Stake {
        let is_get = |kind: &Kind| kind.filled == 0 || StoreFunction::named(&kind.function) == Some(StoreFunction::Get);
        if self.has_truths() && self.kinds.iter().all(is_get) { Stake::Noted } else { Stake::Open }
    }
}
