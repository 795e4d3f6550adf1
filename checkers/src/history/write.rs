//! Writes a history as JSON Lines, with Jepsen's field names in a fixed order.

use std::io::{self, Write};

use super::formats::json::{write_item, write_number, write_text, write_value};
use super::{EventPosition, EventType, History, NEVER, NemesisEvent, Operation, OperationId, Outcome, Value};

/// Writes all events in order, one JSON object per line:
///
/// ```text
/// {"index":0,"time":134364,"process":0,"type":"invoke","f":"read","key":7,"value":null}
/// ```
///
/// `time`, `key` and `error` are omitted if the history has none. Invocations have the index of their operation. Other
/// events have their position as the index, or none if the indices of operations differ from their positions. If two
/// operations have the same index, or the indices contradict the order of the lines, as transactions that each session
/// numbers, all events have their positions. Histories without invocations are written without them, and operations that
/// never completed have no completion line. Reading the lines yields the same history, except that gaps between
/// positions, as left by [`History::restricted_to`], are closed.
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
    let mut completions: Vec<(EventPosition, OperationId)> = (history.operations())
        .filter(|operation| operation.completed() != NEVER)
        .map(|operation| (operation.completed(), operation.id()))
        .collect();
    completions.sort_unstable();

    // Readers order events by their indices. If sessions number their transactions, these may contradict the lines.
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
    write_number(operation.process(), out)?;
    write_what(EventType::Invoke, operation.function(), out)?;
    write_key(operation.key(), out)?;
    out.extend_from_slice(b",\"value\":");
    write_item(operation.history().item(operation.argument_id()), out)?;
    out.extend_from_slice(if operation.is_final() { b",\"final?\":true}\n" } else { b"}\n" });
    Ok(())
}

fn write_completion(operation: Operation<'_>, index: Option<u64>, out: &mut Vec<u8>) -> io::Result<()> {
    let event_type = match operation.outcome() {
        Outcome::Ok => EventType::Ok,
        Outcome::Fail => EventType::Fail,
        Outcome::Info => EventType::Info,
    };
    write_head(index, operation.completed_at(), out)?;
    write_number(operation.process(), out)?;
    write_what(event_type, operation.function(), out)?;
    write_key(operation.key(), out)?;
    out.extend_from_slice(b",\"value\":");
    write_item(operation.history().item(operation.result_id()), out)?;
    if let Some(error) = operation.error() {
        out.extend_from_slice(b",\"error\":");
        write_value(error, out)?;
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
    for (name, number) in [("index", index), ("time", time)] {
        if let Some(number) = number {
            write_text(name, out)?;
            out.extend_from_slice(b":");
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

#[cfg(test)]
mod tests {
    use super::super::OperationId;
    use super::*;
    use crate::history::read;

    fn written(history: &History) -> String {
        let mut out = Vec::new();
        write_json_lines(history, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    const LINES: &str = r#"{"index":0,"time":134364,"process":0,"type":"invoke","f":"read","key":7,"value":null}
{"index":1,"process":1,"type":"invoke","f":"txn","value":[["append","x",1],["r",{"0":1.5},true]]}
{"index":2,"time":3,"process":"nemesis","type":"info","f":"kill","value":["n1"]}
{"index":3,"time":763774,"process":0,"type":"fail","f":"read","key":7,"value":3,"error":["no",null]}
"#;

    #[test]
    fn fields_are_ordered_and_absent_ones_omitted() {
        assert_eq!(written(&read("h", LINES.as_bytes()).unwrap()), LINES);
    }

    #[test]
    fn a_restricted_history_keeps_the_numbers_of_its_events() {
        let history = read("h", LINES.as_bytes()).unwrap().restricted_to(|id| id == OperationId(0));
        let expected: Vec<_> = LINES.lines().collect();
        let completion = expected[3].replace(",\"error\":[\"no\",null]", "");
        assert_eq!(written(&history), format!("{}\n{completion}\n", expected[0]));
    }

    #[test]
    fn a_repeated_index_is_replaced_in_all_lines_and_noted() {
        let event = |process: u32, index: u32, kind: &str| {
            format!("{{\"index\":{index},\"process\":{process},\"type\":\"{kind}\",\"f\":\"write\",\"value\":1}}\n")
        };
        let each_process_counts =
            [event(0, 0, "invoke"), event(1, 0, "invoke"), event(0, 1, "ok"), event(1, 1, "ok"), event(0, 2, "invoke")];
        for text in [&*each_process_counts.concat(), "w(7,1,0,0)\nw(7,2,1,0)\nw(7,3,1,1)\n"] {
            let history = read("h", text.as_bytes()).unwrap();
            let lines = written(&history);
            for (at, line) in lines.lines().enumerate() {
                assert!(line.starts_with(&format!("{{\"index\":{at},")), "{lines}");
            }
            let again = read("h", lines.as_bytes()).unwrap();
            assert_eq!((written(&again), again.notes().len()), (lines, 0));
        }
        let notes = read("h", each_process_counts.concat().as_bytes()).unwrap().notes().concat();
        assert!(notes.contains("have the same index"), "{notes}");
    }

    #[test]
    fn map_keys_that_are_not_text_round_trip() {
        let edn = r#"{:process 0 :type :invoke :f :f :value {0 1, "0" 2, nil 3, [1 "x"] 4, {:a 1} 5, "1.50" 6}}"#;
        let history = read("h", edn.as_bytes()).unwrap();
        let lines = written(&history);
        assert!(
            lines.contains(r#""value":{"null":3,"0":1,"\"0\"":2,"1.50":6,"[1,\"x\"]":4,"{\"a\":1}":5}"#),
            "{lines}"
        );
        let again = read("h", lines.as_bytes()).unwrap();
        assert_eq!(again.operation(OperationId(0)).argument(), history.operation(OperationId(0)).argument());
    }

    #[test]
    fn numbers_that_json_lacks_are_written_as_text() {
        for (number, json) in [("1.5", "1.5"), ("NaN", "\"NaN\""), ("1/2", "\"1/2\""), ("1.50", "\"1.50\"")] {
            let mut out = Vec::new();
            write_value(&Value::Decimal(number.into()), &mut out).unwrap();
            assert_eq!(String::from_utf8(out).unwrap(), json);
        }
    }

    #[test]
    fn a_long_history_is_written_completely() {
        let lines: String = (0..20_000)
            .map(|n| format!("{{\"index\":{n},\"process\":{n},\"type\":\"invoke\",\"f\":\"read\",\"value\":null}}\n"))
            .collect();
        assert_eq!(written(&read("h", lines.as_bytes()).unwrap()), lines);
    }
}
