//! Changes of a recorded run: other answers to its reads, and other events of its nodes.

use std::collections::BTreeMap;

use shakedown_checkers::history::{Event, EventPosition, EventType, HistoryBuilder, NEVER, Process};
use shakedown_checkers::{History, Operation, OperationId, Outcome, Value};
use shakedown_simulator::run::runner::{Execution, TraceEvent};
use shakedown_simulator::simulation::host::host_context::FieldValue;
use shakedown_workloads::LAST_LOOK;

/// Returns the history with other results. The positions of all events stay the same.
pub fn with_answers(history: &History, answers: &BTreeMap<OperationId, Value>) -> History {
    let mut events: Vec<(EventPosition, Event)> = Vec::new();
    let event = |process, event_type, function: &str, key: Option<&Value>, value: &Value, time| Event {
        index: None,
        time,
        process,
        event_type,
        function: function.to_owned(),
        key: key.cloned(),
        value: value.clone(),
        error: None,
    };
    for operation in history.operations() {
        let (process, function, key) = (Process::Client(operation.process()), operation.function(), operation.key());
        let time = operation.invoked_at();
        let invocation = event(process.clone(), EventType::Invoke, function, key, operation.argument(), time);
        events.push((operation.invoked(), invocation));
        let (ended, value) = match operation.outcome() {
            Outcome::Ok => (EventType::Ok, answers.get(&operation.id()).unwrap_or(operation.result())),
            Outcome::Fail => (EventType::Fail, operation.argument()),
            Outcome::Info => (EventType::Info, operation.argument()),
        };
        if operation.completed() != NEVER {
            let completion = event(process, ended, function, key, value, operation.completed_at());
            events.push((operation.completed(), completion));
        }
    }
    for note in history.nemesis() {
        let process = Process::Named(note.process.clone());
        events.push((note.position, event(process, note.event_type, &note.function, None, &note.value, note.time)));
    }
    events.sort_by_key(|(position, _)| *position);
    let mut builder = HistoryBuilder::new();
    for (position, event) in events {
        assert_eq!(builder.push(event), Ok(position));
    }
    builder.finish()
}

/// Returns the reads after all faults had ended, or all reads for workloads without a final phase.
pub fn last_look(history: &History) -> Vec<Operation<'_>> {
    let from = history.nemesis().iter().rfind(|note| note.function == LAST_LOOK).map_or(0, |note| note.position);
    let reads = |step: &Value| items(step).first() == Some(&Value::text("r"));
    let is_read = |o: &Operation<'_>| o.function() != "txn" || items(o.result()).iter().any(reads);
    let all = || history.operations().filter(move |o| o.outcome() == Outcome::Ok && is_read(o));
    let last: Vec<Operation<'_>> = all().filter(|o| o.invoked() > from).collect();
    if last.is_empty() { all().collect() } else { last }
}

/// Changes the results of the final reads. Returns `None` if nothing changed.
pub fn last_reads(run: &mut Execution, answer: impl Fn(Operation<'_>) -> Option<Value>) -> Option<()> {
    let reads = last_look(&run.history);
    let answers = reads.iter().filter_map(|read| Some((read.id(), answer(*read)?)));
    let answers: BTreeMap<OperationId, Value> = answers.collect();
    let changed = reads.iter().any(|read| answers.get(&read.id()).is_some_and(|answer| answer != read.result()));
    run.history = with_answers(&run.history, &answers);
    changed.then_some(())
}

/// Changes one of the final reads, on an object that the same client has written and read before.
pub fn one_last_read(run: &mut Execution, answer: impl Fn(Operation<'_>, &Value) -> Value) -> Option<()> {
    let chosen = last_look(&run.history).into_iter().rev().find(|read| {
        let mine = run
            .history
            .operations()
            .take(read.id().row())
            .filter(|o| o.key() == read.key() && o.process() == read.process() && o.outcome() == Outcome::Ok);
        let mine: Vec<Operation<'_>> = mine.collect();
        let is_read = |o: &Operation<'_>| matches!(o.function(), "read" | "get");
        *read.result() != Value::Nil
            && mine.iter().any(|o| !is_read(o) && *o.argument() != Value::Nil)
            && mine.iter().any(|o| is_read(o) && beginning(o.result()) == beginning(read.result()))
    });
    let chosen = chosen?.id();
    last_reads(run, |read| (read.id() == chosen).then(|| answer(read, read.result())))
}

/// The first element of a collection, or a plain value. The probes add elements before the last reads.
fn beginning(value: &Value) -> &Value {
    items(value).first().unwrap_or(value)
}

/// Returns a key with a value that has certainly been overwritten.
pub fn overwritten(history: &History) -> Option<(Value, Value)> {
    let new = |write: Operation<'_>| match write.argument().as_pair() {
        Some((_, new)) => new.clone(),
        None => write.argument().clone(),
    };
    let writes = || history.operations().filter(|o| o.function() != "read" && o.outcome() == Outcome::Ok);
    let newest = |key: &Value| writes().filter(|o| o.key() == Some(key)).map(|o| o.invoked()).max();
    writes().find_map(|write| {
        let (key, value) = (write.key()?, new(write));
        let newest = newest(key)?;
        let same = |other: &Operation<'_>| other.key() == Some(key) && new(*other) == value;
        writes().filter(same).all(|other| other.completed() < newest).then(|| (key.clone(), value.clone()))
    })
}

/// Changes two reads of the same keys, so that each misses a write that the other sees.
pub fn forked(run: &mut Execution) -> Option<()> {
    let keys = |read: &Operation<'_>| -> Vec<Value> {
        let shown = items(read.result()).iter().filter(|step| items(step)[2] != Value::Nil);
        shown.map(|step| items(step)[1].clone()).collect()
    };
    let reads = last_look(&run.history);
    let (one, other) = reads.iter().enumerate().find_map(|(at, one)| {
        let other = reads[at + 1..].iter().find(|other| keys(other) == keys(one) && keys(one).len() > 1)?;
        Some((*one, *other))
    })?;
    let (first, second) = (keys(&one)[0].clone(), keys(&one)[1].clone());
    let (one, other) = (one.id(), other.id());
    last_reads(run, |read| {
        let missed = if read.id() == one { &first } else { &second };
        let is_chosen = read.id() == one || read.id() == other;
        is_chosen.then(|| with_steps(read.result(), |key, _| (key == missed).then_some(Value::Nil)))
    })
}

/// Changes the result of one read in the last transaction.
pub fn one_step_read(run: &mut Execution, answer: fn(&Value) -> Value) -> Option<()> {
    let chosen = last_look(&run.history).last()?.id();
    let first = items(items(run.history.operation(chosen).result()).first()?)[1].clone();
    last_reads(run, |read| {
        (read.id() == chosen).then(|| with_steps(read.result(), |key, value| (*key == first).then(|| answer(value))))
    })
}

/// Returns a transaction with other results. `answer` receives the key and the value of each read.
pub fn with_steps(transaction: &Value, answer: impl Fn(&Value, &Value) -> Option<Value>) -> Value {
    let step = |step: &Value| match items(step) {
        [word, key, value] if *word == Value::text("r") => {
            Value::List([word.clone(), key.clone(), answer(key, value).unwrap_or_else(|| value.clone())].into())
        }
        _ => step.clone(),
    };
    Value::List(items(transaction).iter().map(step).collect())
}

/// Changes a field of the last matching event.
pub fn change_event(
    run: &mut Execution,
    is_wanted: impl Fn(&TraceEvent) -> bool,
    field: &'static str,
    value: FieldValue,
) -> Option<()> {
    let has = |event: &&mut TraceEvent| is_wanted(event) && event.fields.iter().any(|(name, _)| *name == field);
    let event = run.trace.iter_mut().rfind(has)?;
    event.fields.iter_mut().find(|(name, _)| *name == field)?.1 = value;
    Some(())
}

pub fn items(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { &[] }
}

pub fn int(value: &Value) -> i64 {
    if let Value::Int(value) = value { *value } else { 0 }
}

pub fn plus(value: &Value, more: i64) -> Value {
    Value::Int(int(value) + more)
}

/// Returns the balances after adding an amount to one account.
pub fn paid(balances: &Value, account: usize, more: i64) -> Value {
    let held = items(balances).iter().enumerate();
    Value::List(held.map(|(at, balance)| plus(balance, if at == account { more } else { 0 })).collect())
}

/// Removes the first element of a set or string.
pub fn without_first(shown: &Value) -> Value {
    match shown {
        Value::Text(text) if text.is_empty() => shown.clone(),
        Value::Text(text) => Value::text(text[1..].find(' ').map_or("", |next| &text[1 + next..])),
        _ => Value::List(items(shown).iter().skip(1).cloned().collect()),
    }
}

pub fn with_first_twice(shown: &Value) -> Value {
    match shown {
        Value::Text(text) if text.is_empty() => shown.clone(),
        Value::Text(text) => {
            let first = text[1..].find(' ').map_or(&**text, |next| &text[..=next]);
            Value::text(&format!("{text}{first}"))
        }
        _ => Value::List(items(shown).iter().chain(items(shown).first()).cloned().collect()),
    }
}
