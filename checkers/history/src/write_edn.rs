//! Writes a history as EDN, one operation map per line, as Jepsen does.

use std::io::{self, Write};

use super::{EventPosition, EventType, History, NEVER, Operation, Outcome, Value};

/// Writes all events in order, one map per line:
///
/// ```text
/// {:index 0, :time 134364, :process 0, :type :invoke, :f :read, :value [7 nil]}
/// ```
///
/// If operations have keys, values are pairs of key and value, as in `jepsen.independent`. Names of functions and
/// micro-operations are keywords, all other text is written as strings.
///
/// # Errors
/// If writing to `out` fails.
pub fn write_edn(history: &History, out: &mut impl Write) -> io::Result<()> {
    if history.has_ties() {
        return write_edn(&history.split_at_ties(), out);
    }

    let mut lines: Vec<(EventPosition, String)> = Vec::with_capacity(2 * history.len());
    for operation in history.operations() {
        if history.has_real_time() {
            let line = line_of(operation, EventType::Invoke, operation.invoked_at(), operation.argument());
            lines.push((operation.invoked(), line));
        }
        if operation.completed() != NEVER {
            let ended = match operation.outcome() {
                Outcome::Ok => EventType::Ok,
                Outcome::Fail => EventType::Fail,
                Outcome::Info => EventType::Info,
            };
            let line = line_of(operation, ended, operation.completed_at(), operation.result());
            lines.push((operation.completed(), line));
        }
    }
    for event in history.nemesis() {
        let (process, function) = (keyword(&event.process), keyword(&event.function));
        let mut value = String::new();
        write_value(&event.value, &mut value);
        let time = event.time.map(|time| format!(":time {time}, ")).unwrap_or_default();
        let kind = event.event_type.name();
        lines.push((event.position, format!("{time}:process {process}, :type :{kind}, :f {function}, :value {value}")));
    }
    lines.sort_by_key(|(position, _)| *position);
    lines.iter().enumerate().try_for_each(|(index, (_, line))| writeln!(out, "{{:index {index}, {line}}}"))
}

/// The fields of an event's map, without its `:index` and its braces.
fn line_of(operation: Operation<'_>, event_type: EventType, time: Option<u64>, value: &Value) -> String {
    let mut line = time.map(|time| format!(":time {time}, ")).unwrap_or_default();
    let function = keyword(operation.function());
    line += &format!(":process {}, :type :{}, :f {function}, :value ", operation.process(), event_type.name());
    match operation.key() {
        Some(key) => write_value(&Value::pair(key.clone(), value.clone()), &mut line),
        None => write_value(value, &mut line),
    }

    if event_type != EventType::Invoke
        && let Some(error) = operation.error()
    {
        line += ", :error ";
        write_value(error, &mut line);
    }
    if let Some(node) = operation.node() {
        line += &format!(", :node {}", string(node));
    }
    if operation.is_final() {
        line += ", :final? true";
    }
    line
}

/// Formats a name as a keyword, or as a string if it contains characters that keywords do not allow.
fn keyword(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_?!.*+/".contains(c);
    let is_keyword = !name.is_empty() && name.chars().all(is_plain) && !name.starts_with(|c: char| c.is_ascii_digit());
    if is_keyword { format!(":{name}") } else { string(name) }
}

fn string(text: &str) -> String {
    let mut quoted = String::from("\"");
    for char in text.chars() {
        match char {
            '"' | '\\' => quoted.extend(['\\', char]),
            '\n' => quoted += "\\n",
            '\r' => quoted += "\\r",
            '\t' => quoted += "\\t",
            char if char.is_control() => quoted += &format!("\\u{:04x}", char as u32),
            char => quoted.push(char),
        }
    }
    quoted + "\""
}

/// The names of micro-operations.
const WORDS: [&str; 7] = ["r", "w", "append", "read", "write", "send", "poll"];

fn write_value(value: &Value, out: &mut String) {
    let list = |items: &[Value], open: &str, close: char, out: &mut String| {
        *out += open;
        for (at, item) in items.iter().enumerate() {
            if at > 0 {
                out.push(' ');
            }
            match item {
                Value::Text(word) if at == 0 && open == "[" && WORDS.contains(&&**word) => *out += &keyword(word),
                item => write_value(item, out),
            }
        }
        out.push(close);
    };
    match value {
        Value::Nil => *out += "nil",
        Value::Bool(truth) => *out += &truth.to_string(),
        Value::Int(number) => *out += &number.to_string(),
        Value::Decimal(number) => *out += number,
        Value::Text(text) => *out += &string(text),
        Value::List(items) => list(items, "[", ']', out),
        // Sets are stored as maps from each element to itself.
        Value::Map(entries) if !entries.is_empty() && entries.iter().all(|(key, value)| key == value) => {
            let items: Vec<Value> = entries.iter().map(|(key, _)| key.clone()).collect();
            list(&items, "#{", '}', out);
        }
        Value::Map(entries) => {
            let items: Vec<Value> = entries.iter().flat_map(|(key, value)| [key.clone(), value.clone()]).collect();
            list(&items, "{", '}', out);
        }
    }
}
