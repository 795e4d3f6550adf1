//! Writes a history as JSON Lines, with Jepsen's field names in a fixed order.

use std::io::{self, Write};

use super::json::{write_item, write_number, write_text, write_value};
use super::{EventPosition, EventType, History, NEVER, NemesisEvent, Operation, OperationId, Outcome, Value};

/// Writes all events in order, one JSON object per line:
///
/// ```text
/// {"index":0,"time":134364,"process":0,"type":"invoke","f":"read","key":7,"value":null}
/// ```
///
/// `time`, `key` and `error` are omitted if the history has none. Invocations have the index of their operation. Other
/// events have their position as the index, or none if the indices of operations differ from their positions. If two
/// operations have the same index, or the indices contradict the order of the lines (as when each session numbers its
/// own transactions), all events have their positions as indices. A history without invocations is written as
/// completions only, and operations that never completed have no completion line. Reading the lines yields the same
/// history, except that gaps between positions, as left by [`History::restricted_to`], are closed.
/// If several processes end one operation and begin the next in the same tick of the source, no order of lines can say
/// so, and all but one continue as new processes.
///
/// Keys of JSON objects are always text. A key of a [`Value::Map`] that is not text is therefore written as the JSON of
/// that key, and so is text that could be mistaken for such JSON: `{"0":10}` is EDN's `{0 10}`, `{"\"0\"":10}` its
/// `{"0" 10}`.
///
/// *Cost:* linear in the bytes written, plus sorting the nearly sorted completions. Output is written in chunks of 64
/// KiB, so `out` needs no buffer. It is not flushed.
///
/// # Errors
/// If writing to `out` fails.
pub fn write_json_lines(history: &History, out: &mut impl Write) -> io::Result<()> {
    if history.has_ties() {
        return write_json_lines(&history.split_at_ties(), out);
    }

    let mut completions: Vec<(EventPosition, OperationId)> = (history.operations())
        .filter(|operation| operation.completed() != NEVER)
        .map(|operation| (operation.completed(), operation.id()))
        .collect();
    completions.sort_unstable();

    // Readers order events by their indices. If sessions number their transactions, those numbers may contradict the
    // order of the lines.
    let keeps_order = history.has_real_time() || history.index.is_sorted();
    let has_indices = keeps_order && !has_duplicates(&history.index);
    let index = |operation: Operation<'_>| if has_indices { operation.index() } else { operation.invoked().into() };
    // Mixing operation numbers and positions would suggest a different order than that of the lines.
    let is_numbered = history.operations().all(|operation| index(operation) == u64::from(operation.invoked()));
    // Without real-time order, each operation consists of its completion only.
    let invocations = if history.has_real_time() { history.len() } else { 0 };
    let mut invocations = history.operations().take(invocations).peekable();
    let mut completions = completions.into_iter().peekable();
    let mut nemesis = history.nemesis().iter().peekable();
    let mut lines = Vec::with_capacity(PIECE + PIECE / 4);
    loop {
        let invocation = invocations.peek().map_or(NEVER, |operation| operation.invoked());
        let completion = completions.peek().map_or(NEVER, |(position, _)| *position);
        let fault = nemesis.peek().map_or(NEVER, |event| event.position);
        let next = invocation.min(completion).min(fault);
        if next == NEVER {
            break;
        }
        if next == invocation {
            let mut invoked = invocations.next().into_iter();
            invoked.try_for_each(|operation| write_invocation(operation, index(operation), &mut lines))?;
        } else if next == completion {
            let mut completed = completions.next().map(|(_, id)| history.operation(id)).into_iter();
            let position = is_numbered.then_some(completion.into());
            completed.try_for_each(|operation| {
                let index = if history.has_real_time() { position } else { Some(index(operation)) };
                write_completion(operation, index, &mut lines)
            })?;
        } else {
            nemesis.next().into_iter().try_for_each(|event| write_nemesis(event, is_numbered, &mut lines))?;
        }
        if lines.len() >= PIECE {
            out.write_all(&lines)?;
            lines.clear();
        }
    }
    out.write_all(&lines)
}

const PIECE: usize = 64 << 10;

/// True if two operations have the same index, which would make reports ambiguous. Very long histories are not checked.
pub(super) fn has_duplicates(indices: &[u64]) -> bool {
    const LONG: usize = 1 << 20;
    if indices.len() > LONG || indices.is_sorted_by(|one, next| one < next) {
        return false;
    }
    let mut sorted = indices.to_vec();
    sorted.sort_unstable();
    sorted.windows(2).any(|pair| pair[0] == pair[1])
}

fn write_invocation(operation: Operation<'_>, index: u64, out: &mut Vec<u8>) -> io::Result<()> {
    write_head(Some(index), operation.invoked_at(), out)?;
    write_process(operation, out)?;
    write_what(EventType::Invoke, operation.function(), out)?;
    write_key(operation.key(), out)?;
    out.extend_from_slice(b",\"value\":");
    write_item(operation.history().item(operation.argument_id()), out)?;
    write_end(operation, out)
}

fn write_completion(operation: Operation<'_>, index: Option<u64>, out: &mut Vec<u8>) -> io::Result<()> {
    let event_type = match operation.outcome() {
        Outcome::Ok => EventType::Ok,
        Outcome::Fail => EventType::Fail,
        Outcome::Info => EventType::Info,
    };
    write_head(index, operation.completed_at(), out)?;
    write_process(operation, out)?;
    write_what(event_type, operation.function(), out)?;
    write_key(operation.key(), out)?;
    out.extend_from_slice(b",\"value\":");
    write_item(operation.history().item(operation.result_id()), out)?;
    if let Some(error) = operation.error() {
        out.extend_from_slice(b",\"error\":");
        write_value(error, out)?;
    }
    write_end(operation, out)
}

fn write_process(operation: Operation<'_>, out: &mut Vec<u8>) -> io::Result<()> {
    match operation.history().client_name(operation.process()) {
        Some(name) => write_text(name, out),
        None => write_number(operation.process(), out),
    }
}

fn write_end(operation: Operation<'_>, out: &mut Vec<u8>) -> io::Result<()> {
    if let Some(node) = operation.node() {
        out.extend_from_slice(b",\"node\":");
        write_text(node, out)?;
    }
    out.extend_from_slice(if operation.is_final() { b",\"final?\":true}\n" } else { b"}\n" });
    Ok(())
}

fn write_nemesis(event: &NemesisEvent, is_numbered: bool, out: &mut Vec<u8>) -> io::Result<()> {
    write_head(is_numbered.then_some(u64::from(event.position)), event.time, out)?;
    write_text(&event.process, out)?;
    write_what(event.event_type, &event.function, out)?;
    out.extend_from_slice(b",\"value\":");
    write_value(&event.value, out)?;
    out.extend_from_slice(b"}\n");
    Ok(())
}

fn write_head(index: Option<u64>, time: Option<u64>, out: &mut Vec<u8>) -> io::Result<()> {
    out.extend_from_slice(b"{");
    for (name, number) in [("\"index\":", index), ("\"time\":", time)] {
        if let Some(number) = number {
            out.extend_from_slice(name.as_bytes());
            write_number(number, out)?;
            out.extend_from_slice(b",");
        }
    }
    out.extend_from_slice(b"\"process\":");
    Ok(())
}

fn write_what(event_type: EventType, function: &str, out: &mut Vec<u8>) -> io::Result<()> {
    out.extend_from_slice(b",\"type\":\"");
    out.extend_from_slice(event_type.name().as_bytes());
    out.extend_from_slice(b"\",\"f\":");
    write_text(function, out)
}

fn write_key(key: Option<&Value>, out: &mut Vec<u8>) -> io::Result<()> {
    if let Some(key) = key {
        out.extend_from_slice(b",\"key\":");
        write_value(key, out)?;
    }
    Ok(())
}
