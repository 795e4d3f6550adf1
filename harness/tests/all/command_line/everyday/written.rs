//! Writes a history in several layouts. Its notation is `function arguments > answer`, with `;` between operations.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::verdicts;
use crate::command_line::ci_campaigns::{output, text};

type Fields = Map<String, Value>;

/// The request and the answer of each operation. `name` renames their fields.
pub fn operations(violation: &str, name: &mut dyn FnMut(&str) -> String) -> Vec<[Fields; 2]> {
    let mut fields = |text: &str| {
        let pairs = text.split_whitespace().map(|word| word.split_once('=').unwrap_or(("op", word)));
        pairs.map(|(old, value)| (name(old), value.parse().unwrap_or_else(|_| json!(value)))).collect()
    };
    let sides = violation.split(';').filter_map(|operation| operation.split_once('>'));
    sides.map(|(request, answer)| [fields(request), fields(answer)]).collect()
}

pub fn joined(mut record: Value, parts: &[&Fields]) -> Value {
    parts.iter().copied().flatten().for_each(|(name, value)| record[name] = value.clone());
    record
}

pub fn lines(records: &[Value]) -> String {
    records.iter().map(|record| format!("{record}\n")).collect()
}

fn table(records: &[Value]) -> String {
    let names: BTreeSet<&String> = records.iter().filter_map(Value::as_object).flat_map(Fields::keys).collect();
    let row = |cell: &dyn Fn(&str) -> String| Vec::from_iter(names.iter().map(|name| cell(name))).join(",") + "\n";
    let rows = records.iter().map(|record| row(&|name| record[name].to_string().replace("null", "").replace('"', "")));
    row(&str::to_owned) + &rows.collect::<String>()
}

/// The same history as Porcupine's operations, flat records, a table and events.
pub fn layouts(operations: &[[Fields; 2]]) -> [String; 4] {
    let [mut nested, mut flat, mut events] = [vec![], vec![], vec![]];
    for (start, [request, answer]) in (10..).step_by(10).zip(operations) {
        nested.push(json!({"ClientId": 0, "Input": request, "Call": start, "Output": answer, "Return": start + 5}));
        flat.push(joined(json!({"client": 0, "start": start, "end": start + 5}), &[request, answer]));
        events.push(joined(json!({"process": 0, "type": "call"}), &[request]));
        events.push(joined(json!({"process": 0, "type": "return"}), &[request, answer]));
    }
    [lines(&nested), lines(&flat), table(&flat), lines(&events)]
}

/// The verdicts as Porcupine's operations, flat records, a table and events.
pub fn in_layouts(history: &str, options: &[&str]) -> Vec<String> {
    let files = layouts(&operations(history, &mut str::to_owned));
    verdicts(options, &files.each_ref().map(String::as_str))
}

/// The verdicts on flat records and on events, for what a table cannot hold.
pub fn in_json(history: &str, options: &[&str]) -> Vec<String> {
    let [_, flat, _, events] = layouts(&operations(history, &mut str::to_owned));
    verdicts(options, &[&flat, &events])
}

pub fn judged(files: &[String], is_wrong: fn(&str) -> bool) -> Vec<&str> {
    let files: Vec<&str> = files.iter().map(String::as_str).collect();
    let verdicts = verdicts(&[], &files);
    files.into_iter().zip(verdicts).filter(|(_, verdict)| is_wrong(verdict)).map(|(file, _)| file).collect()
}

/// All that `check` prints about a file, in one line.
pub fn said(file: &str, options: &[&str]) -> String {
    let folder = tempfile::tempdir().expect("files can be written");
    std::fs::write(folder.path().join("log"), file).expect("files can be written");
    let checked = output(folder.path(), &[&["check", "log"], options].concat());
    [text(&checked.stdout), text(&checked.stderr)].join(" ").split_whitespace().collect::<Vec<_>>().join(" ")
}
