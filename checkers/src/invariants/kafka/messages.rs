//! The **messages in operations**: parses what each operation sent and polled.

use shakedown_history::internal::REBALANCE;

use crate::history::{Operation, Outcome, Value};

pub(super) struct Sent<'a> {
    pub key: &'a Value,
    pub value: &'a Value,
    /// The offset, if the result contains it.
    pub offset: Option<i64>,
}

pub(super) struct Polled<'a> {
    /// The index of the micro-operation that shows it.
    pub part: usize,
    pub key: &'a Value,
    pub offset: i64,
    pub value: &'a Value,
}

pub(super) fn items(value: &Value) -> &[Value] {
    match value {
        Value::List(items) => items,
        _ => &[],
    }
}

fn is_named(part: &Value, name: &str) -> bool {
    matches!(part, Value::List(items) if matches!(items.first(), Some(Value::Text(first)) if **first == *name))
}

fn is_known(part: &Value) -> bool {
    is_named(part, "send") || is_named(part, "poll") || is_named(part, REBALANCE)
}

/// Returns the keys whose partitions were reassigned during an operation. Readers add them from Jepsen's
/// `:rebalance-log`.
pub(super) fn rebalanced<'a>(operation: Operation<'a>) -> impl Iterator<Item = &'a Value> {
    let reassigned = parts(operation).iter().filter(|part| is_named(part, REBALANCE));
    reassigned.flat_map(|part| items(items(part).get(1).unwrap_or(&Value::Nil)))
}

/// Returns the parts of an operation: its result, or its argument if there is no result. An aborted transaction may
/// also report what it polled.
fn parts<'a>(operation: Operation<'a>) -> &'a [Value] {
    let answers = items(operation.result());
    let is_answered = operation.outcome() == Outcome::Ok || !answers.is_empty() && answers.iter().all(is_known);
    if is_answered { answers } else { items(operation.argument()) }
}

pub(super) fn sends<'a>(operation: Operation<'a>) -> impl Iterator<Item = Sent<'a>> {
    let asked = items(operation.argument());
    let is_alone = !operation.history().has_real_time();
    parts(operation).iter().enumerate().filter(|(_, part)| is_named(part, "send")).filter_map(move |(nth, part)| {
        let [_, key, said] = items(part) else { return None };
        let (value, offset) = match (asked.get(nth).map(items), said.as_pair()) {
            // Only a result contains the offset, but a history without invocations has nothing but results.
            (Some([_, _, asked]), Some((offset @ (Value::Int(_) | Value::Nil), value)))
                if asked == value && said != value || is_alone =>
            {
                (value, if let Value::Int(offset) = offset { Some(*offset) } else { None })
            }
            _ => (said, None),
        };
        Some(Sent { key, value, offset })
    })
}

/// Returns the messages that an operation polled, whatever its outcome.
pub(super) fn polls<'a>(operation: Operation<'a>) -> impl Iterator<Item = Polled<'a>> {
    let answers = parts(operation).iter().enumerate().filter(|(_, part)| is_named(part, "poll"));
    let logs = answers.flat_map(|(nth, part)| {
        let logs: &[(Value, Value)] = match items(part) {
            [_, Value::Map(logs)] => logs,
            _ => &[],
        };
        logs.iter().map(move |(key, messages)| (nth, key, messages))
    });
    logs.flat_map(|(part, key, messages)| {
        items(messages).iter().filter_map(move |message| match message.as_pair() {
            Some((Value::Int(offset), value)) => Some(Polled { part, key, offset: *offset, value }),
            _ => None,
        })
    })
}

/// Returns true if an operation polls, whatever its outcome.
pub(super) fn asks_for_messages(operation: Operation<'_>) -> bool {
    items(operation.argument()).iter().any(|part| is_named(part, "poll"))
}

/// Returns true if an operation reports what it polled.
pub(super) fn tells_what_it_polled(operation: Operation<'_>) -> bool {
    parts(operation).iter().any(|part| matches!(items(part), [_, Value::Map(_)]))
}

/// Returns the problem with the parts of an operation, if there is one.
pub(in crate::invariants) fn mismatch(operation: Operation<'_>) -> Option<String> {
    let is_judged = matches!(operation.function(), "send" | "poll" | "txn");
    let wrong = parts(operation).iter().find(|part| is_judged && !is_known(part))?;
    Some(format!("expected [send KEY VALUE] or [poll], found {wrong}"))
}

/// Returns true if an operation is characteristic of this workload.
pub(in crate::invariants) fn shows_in(operation: Operation<'_>) -> bool {
    items(operation.argument()).iter().any(is_known)
}
