//! Accounts for the fields of an event in EDN that no model uses.

use shakedown_history::internal::StoreFunction;
use shakedown_history::{EventType, Value};

use crate::formats::batch::{Batch, BatchedEvent, Lists, ParsedProcess};
use crate::formats::column::has_result;
use crate::formats::detail::Detail;
use crate::formats::names::Names;
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::survey::{Context, Standing, Texts};
use crate::words::Answer;

/// Surveys the names and contents of unused fields. Jepsen's tests attach exceptions and debugging output to events, so
/// only simple fields and those of a store can raise a question, in operations that began or succeeded.
pub(super) fn account(unused: &[(&str, &str)], event: &BatchedEvent, batch: &mut Batch) {
    let is_of_operation = matches!(event.event_type, EventType::Invoke | EventType::Ok);
    let context = Context {
        at: event.at as usize,
        function: batch.renaming.of(batch.names.get(event.function)),
        event_type: event.event_type,
        texts: &|| texts_of(event, &batch.lists, &batch.names),
        states_outcome: true,
        lacks_time: false,
    };

    for (name, written) in unused {
        let content = if *written == "nil" { "" } else { written.trim_start_matches(':').trim_matches('"') };
        let standing = match batch.renaming.of(name) {
            new if new == "ignored" || !is_of_operation => Standing::Dismissed,
            new if (new == "result" || Detail::named(new).is_some())
                && StoreFunction::named(context.function).is_some() =>
            {
                Standing::Beside
            }
            _ if written.starts_with(['{', '[', '(', '#']) => Standing::Dismissed,
            _ => Standing::OfJepsen,
        };
        if standing == Standing::OfJepsen && changes_write(name, content, &context) {
            let finding =
                format!("the field `{name}` was ignored, but in JSON it would change this {}", context.function);
            let question = OpenQuestion::new(finding, name, IGNORED, &[]);
            batch.survey.ask(context.at, question.at_stake(Stake::Open, Stake::Open));
        }
        batch.survey.add(name, standing, content, &context);
    }
}

/// A read that failed with `:error :not-found` has seen a missing key. Jepsen does not judge it, so only the user can
/// make it count.
pub(super) fn account_for_absence(event: &mut BatchedEvent, batch: &mut Batch) {
    let (EventType::Fail, Some(Value::Text(error))) = (event.event_type, event.error.as_deref()) else { return };
    let function = batch.renaming.of(batch.names.get(event.function));
    if StoreFunction::named(function) != Some(StoreFunction::Get) {
        return;
    }

    match batch.renaming.error(error).map(Answer::named) {
        Some(Some(Answer::NotFound)) => {
            event.event_type = EventType::Ok;
            event.error = None;
        }
        None if Answer::named(error) == Some(Answer::NotFound) => {
            let finding =
                format!("a {function} that failed with `{error:.80}` was not judged, but it may have found no key");
            let question = OpenQuestion::new(finding, error, "fail", &["not-found"]);
            batch.survey.ask(event.at as usize, question.at_stake(Stake::Tried, Stake::None));
        }
        _ => {}
    }
}

fn texts_of(event: &BatchedEvent, lists: &Lists, names: &Names) -> Texts {
    let text = |value| match lists.item(value).to_value() {
        Value::Nil => String::new(),
        Value::Text(text) => text.to_string(),
        other => other.to_string(),
    };
    let process = match event.process {
        ParsedProcess::Client(number) => number.to_string(),
        ParsedProcess::Named(name) => names.get(name).to_owned(),
        ParsedProcess::Missing => String::new(),
    };
    Texts { process, key: event.key.map(text).unwrap_or_default(), value: text(event.value) }
}

/// True for the amount of an increment, and for a failure beside `:ok`.
fn changes_write(name: &str, content: &str, event: &Context<'_>) -> bool {
    let fails = || {
        let answer = Answer::named(content);
        event.event_type == EventType::Ok && matches!(answer, Some(Answer::Failed | Answer::NotApplied))
    };
    match name.trim_end_matches('?') {
        "delta" | "amount" => StoreFunction::named(event.function).is_some_and(StoreFunction::is_counting),
        "ok" | "success" | "succeeded" | "status" | "outcome" => {
            fails() && (event.function == "txn" || !has_result(event.function))
        }
        _ => false,
    }
}
