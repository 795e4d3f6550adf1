//! Answers that stand for "nothing", such as `{}`, `(nil)`, -1 or 0. They are found by their role, not by a list: one
//! value that a proof blames, and that nobody wrote.

use std::path::Path;

use shakedown_history::internal::{STORE_ANSWERS, printable, quoted, typed};

use super::alternatives::first_wrong_answer;
use super::checked::VerdictKind;
use super::error::ITEM;
use super::judge::Prepared;
use super::{CheckError, Checked, ErrorKind, Request, doubts, initial, operation_counts};
use crate::check::Subject;
use crate::history::Item;
use crate::model::{Initial, ModelKind};
use crate::transactions::Workload;
use crate::{Anomaly, History, Operation, Outcome, Value};

const MISSING: &str = "--missing";

/// The functions whose answer is one value that another function wrote, or nothing.
const LOOKUPS: [&str; 5] = ["read", "get", "dequeue", "pop", "peek"];

/// False for sets and counters, for example, where nil means that an answer was not recorded.
pub(super) fn can_be_empty(subject: Subject) -> bool {
    match subject {
        Subject::Objects(model) => !matches!(model.kind(), ModelKind::General | ModelKind::Set | ModelKind::Counter),
        subject => subject == Subject::Transactions(Workload::RwRegister),
    }
}

/// Applies the option. If the value is also written, only a store can tell its reads from those of a missing key.
pub(super) fn declared(mut history: History, missing: &Value, subject: Subject) -> Result<History, CheckError> {
    if !can_be_empty(subject) || !history.operations().any(|operation| may_write(operation, missing)) {
        return Ok(as_nil(&history, missing));
    }
    if subject.model_kind() != Some(ModelKind::Store) {
        let problem =
            format!("{MISSING} {}: the history also writes this value, so it needs --model store", typed(missing));
        return Err(CheckError::new(ErrorKind::Options, problem));
    }

    history.set_missing(Some(missing.clone()));
    Ok(history)
}

/// The same history with nil in the place of each answer `missing`.
fn as_nil(history: &History, missing: &Value) -> History {
    let mut history = history.rewritten(|operation| {
        let argument = match operation.argument().as_pair() {
            Some((expected, new)) if operation.function() == "cas" && expected == missing => {
                Value::pair(Value::Nil, new.clone())
            }
            _ => operation.argument().clone(),
        };
        let result = match operation.result() {
            answer if answer == missing && LOOKUPS.contains(&operation.function()) => Value::Nil,
            Value::List(steps) if operation.function() == "txn" => {
                Value::List(steps.iter().map(|step| step_with_nil(step, missing)).collect())
            }
            repeated if repeated == operation.argument() => argument.clone(),
            other => other.clone(),
        };
        (operation.key().cloned(), [argument, result])
    });

    // A store finds the value in the answers of its other functions itself.
    history.set_missing(Some(missing.clone()));
    history.set_has_all_answers(true);
    history
}

fn step_with_nil(step: &Value, missing: &Value) -> Value {
    match read_in(step) {
        Some([function, key, answer]) if answer == missing => {
            Value::List([function.clone(), key.clone(), Value::Nil].into())
        }
        _ => step.clone(),
    }
}

/// The parts of a step of a transaction, if it is a read.
fn read_in(step: &Value) -> Option<&[Value; 3]> {
    let Value::List(parts) = step else { return None };
    parts.as_array::<3>().filter(|[function, ..]| matches!(function, Value::Text(word) if word.starts_with('r')))
}

fn answers(operation: Operation<'_>) -> Vec<&Value> {
    match operation.result() {
        _ if operation.outcome() != Outcome::Ok => Vec::new(),
        Value::List(steps) if operation.function() == "txn" => {
            steps.iter().filter_map(read_in).map(|[.., answer]| answer).collect()
        }
        answer if LOOKUPS.contains(&operation.function()) && !has_parts(answer) => vec![answer],
        answer if matches!(operation.function(), "get" | "get-many" | "swap" | "batch") => values_in(answer),
        _ => Vec::new(),
    }
}

/// True for an answer of a store that has further parts beside its value, such as a revision.
fn has_parts(answer: &Value) -> bool {
    matches!(answer, Value::Map(entries) if entries.iter().any(|(name, _)| is_part(name)))
}

fn is_part(name: &Value) -> bool {
    matches!(name, Value::Text(name) if STORE_ANSWERS.contains(&&**name) && !matches!(&**name, "value" | "previous"))
}

fn values_in(answer: &Value) -> Vec<&Value> {
    match answer {
        Value::List(items) => items.iter().flat_map(values_in).collect(),
        Value::Map(entries) => {
            entries.iter().filter(|(name, _)| !is_part(name)).flat_map(|(_, inner)| values_in(inner)).collect()
        }
        value => vec![value],
    }
}

/// True if the operation may have made this value, even if it failed.
fn may_write(operation: Operation<'_>, value: &Value) -> bool {
    let argument = operation.history().item(operation.argument_id());
    let is_last_part = |step: Item<'_>| match step {
        Item::List(parts) => parts.iter().last().is_some_and(|last| last.to_value() == *value),
        _ => false,
    };

    match (operation.function(), argument, value) {
        (function, ..) if LOOKUPS.contains(&function) => false,
        ("increment" | "decrement" | "add", _, Value::Int(_)) => true,
        ("append", Item::Text(part), Value::Text(whole)) => whole.contains(part),
        ("txn", Item::List(steps), _) => {
            steps.iter().any(|step| is_last_part(step) && read_in(&step.to_value()).is_none())
        }
        ("cas", Item::List(_), _) => is_last_part(argument),
        _ => contains(argument, value),
    }
}

fn contains(item: Item<'_>, value: &Value) -> bool {
    match item {
        Item::List(items) | Item::Map(items) if items.iter().any(|inner| contains(inner, value)) => true,
        _ => item.to_value() == *value,
    }
}

/// The answers of the operations in all proofs.
fn shown_answers(checked: &Checked) -> impl Iterator<Item = &Value> {
    let shown = checked.verdict().anomalies().iter().flat_map(Anomaly::operations);
    shown.flat_map(|id| answers(checked.history.operation(id)))
}

/// Tests write counts from 1, as numbers or within texts. Such an answer that nobody wrote is a read out of thin air.
fn looks_like_data(answer: &Value) -> bool {
    match answer {
        Value::Int(number) => (1..i32::MAX.into()).contains(number),
        Value::Text(text) => !text.starts_with('-') && text.contains(|digit| matches!(digit, '1'..='9')),
        _ => false,
    }
}

/// An answer in a proof that nobody wrote. It is not the initial value either.
fn unwritten_answer(checked: &Checked) -> Option<&Value> {
    /// Each candidate costs a pass over the history.
    const MAX_CANDIDATES: usize = 8;

    let question = checked.question.as_ref()?;
    if !can_be_empty(question.subject) || question.has_versions(&checked.history) {
        return None;
    }

    let is_initial = |answer: &Value| match &question.initial {
        Some(Value::Map(by_key)) if by_key.iter().any(|(_, initial)| initial == answer) => true,
        initial => initial.as_ref() == Some(answer),
    };
    let is_written = |answer: &Value| checked.history.operations().any(|operation| may_write(operation, answer));
    let unusual = shown_answers(checked).filter(|answer| **answer != Value::Nil && !looks_like_data(answer));
    unusual.take(MAX_CANDIDATES).find(|answer| !is_initial(answer) && !is_written(answer))
}

/// A check under one option that explains an unwritten answer.
struct Trial {
    name: &'static str,
    /// With its value, as it must be typed.
    option: String,
    checked: Checked,
}

impl Trial {
    /// Ranks proofs of the same violation. One without nil reads as the file does. Among those with nil, that of
    /// `--missing` is a violation without the option, too.
    fn preference(&self) -> (bool, bool) {
        (!self.shows_nil(), self.name == MISSING)
    }

    fn shows_nil(&self) -> bool {
        shown_answers(&self.checked).any(|answer| *answer == Value::Nil)
    }

    fn note(&self, answer: &Value) -> String {
        let spelling = if self.name == MISSING && self.shows_nil() { ", which it shows as nil" } else { "" };
        format!("this is the proof with {}: nobody wrote the answer {answer}{spelling}", self.option)
    }
}

impl Request {
    /// Asks about an answer that nobody wrote, if the violation vanishes when it stands for nothing. If another violation
    /// remains, that one becomes the proof.
    pub(super) fn settle_missing(&self, failed: &mut Checked, file: &Path) -> Result<(), CheckError> {
        let is_declared = self.reader().mapping().is_some_and(|mapping| mapping.missing().is_some());
        if self.options.missing.is_some() || is_declared {
            return Ok(());
        }
        let Some(answer) = unwritten_answer(failed).cloned() else { return Ok(()) };
        if self.reader().renames(&answer.to_string()) {
            return Ok(());
        }

        let trials = self.trials(failed, &answer);
        self.require_all_lines(failed, &trials)?;

        let with_verdict = |kind| trials.iter().find(|trial| trial.checked.kind() == kind);
        if let Some(trial) = with_verdict(VerdictKind::Valid).or_else(|| with_verdict(VerdictKind::Unknown)) {
            // A mapping leaves no doubt about what the file means.
            if self.has_mapping() {
                failed.reading.notes.push(finding(&answer, trial));
                return Ok(());
            }
            return Err(question(failed, &answer, trial).in_file(file));
        }

        let latest = trials.into_iter().max_by_key(|trial| (first_wrong_answer(&trial.checked), trial.preference()));
        if let Some(trial) = latest
            && first_wrong_answer(&trial.checked) > first_wrong_answer(failed)
        {
            let mut reading = std::mem::take(&mut failed.reading);
            reading.notes.push(trial.note(&answer));
            *failed = Checked { reading, ..trial.checked };
        }
        Ok(())
    }

    /// The first violation has stood without the lines that were not understood. The verdict of a trial may need them.
    fn require_all_lines(&self, failed: &mut Checked, trials: &[Trial]) -> Result<(), CheckError> {
        let Some(account) = &failed.reading.account else { return Ok(()) };
        if account.unreadable == 0 {
            return Ok(());
        }

        for Trial { checked, .. } in trials {
            let with_lines = Checked { reading: failed.reading.clone(), ..checked.clone() };
            if with_lines.is_proven() {
                continue;
            }
            if !self.reader().skips_unreadable {
                return Err(doubts::unreadable(account, None));
            }
            failed.reading.has_skipped = true;
        }
        Ok(())
    }

    /// The more likely option comes first: a number is usually an initial value.
    fn trials(&self, failed: &Checked, answer: &Value) -> Vec<Trial> {
        let Some(question) = &failed.question else { return Vec::new() };

        let mut candidates = vec![(MISSING, as_nil(&failed.history, answer), question.clone())];
        if question.initial.is_none() && initial::accepted(question.subject) == Initial::Any {
            let place = if matches!(answer, Value::Int(_)) { 0 } else { 1 };
            candidates.insert(place, ("--initial", failed.history.clone(), question.starting_at(answer.clone())));
        }

        let judged = candidates.into_iter().filter_map(|(name, history, question)| {
            let prepared = Prepared { history, question, earlier_reads: 0 };
            let checked = self.judge_prepared(prepared, &operation_counts::NONE, failed.budget).ok()?;
            let option = format!("{name} {}", quoted(&typed(answer)));
            Some(Trial { name, option, checked: Checked { guessed: failed.guessed, ..checked } })
        });
        // Reads of nil that go unjudged could hide a lost write.
        judged.filter(|trial| trial.checked.answer.unrecorded_reads() == 0).collect()
    }
}

fn finding(answer: &Value, Trial { option, checked, .. }: &Trial) -> String {
    let [answer, verdict] = [&answer.to_string(), checked.kind().word()];
    format!("nobody wrote the answer {answer:.60}, which may stand for nothing; it reads as {verdict} with {option}")
}

fn question(failed: &Checked, answer: &Value, trial: &Trial) -> CheckError {
    let lines = [
        "the verdict depends on 1 open question".to_owned(),
        finding(answer, trial),
        format!("As it was read: {}", failed.in_a_sentence()),
        "If only null stands for nothing: --missing null".to_owned(),
    ];
    CheckError::new(ErrorKind::NotUnderstood, lines.map(|line| printable(&line).into_owned()).join(ITEM))
}
