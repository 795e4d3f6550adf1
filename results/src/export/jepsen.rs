//! Export to a Jepsen store: `store/NAME/TIME/` with `history.edn`, `history.txt` and `results.edn`.

use std::fmt::Write as _;

use serde_json::Value as Json;
use shakedown_checkers::History;
use shakedown_checkers::history::write_json_lines;

use crate::record::{AnomalyRecord, RunRecord, VerdictWord};

/// Returns the names and contents of a run's files.
pub fn files(record: &RunRecord, history: &History) -> [(&'static str, String); 3] {
    let [edn, text] = history_files(history, &str::to_owned);
    [edn, text, ("results.edn", results(record))]
}

/// Returns the names and contents of the two forms of a history, with each function under the name that `rename` gives.
pub fn history_files(history: &History, rename: &dyn Fn(&str) -> String) -> [(&'static str, String); 2] {
    let mut lines = Vec::new();
    write_json_lines(history, &mut lines).expect("writing to memory does not fail");
    let (mut edn, mut text) = (String::new(), String::new());
    for event in serde_json::Deserializer::from_slice(&lines).into_iter() {
        let mut event: Json = event.expect("what was just written is JSON");
        event["f"] = event["f"].as_str().map(rename).into();
        let _ = writeln!(edn, "{}", operation(&event));
        let _ = writeln!(text, "{}", line(&event));
    }
    [("history.edn", edn), ("history.txt", text)]
}

/// Formats an event as in Jepsen's `history.edn`.
fn operation(event: &Json) -> String {
    let mut fields = Vec::new();
    for name in ["index", "time", "type", "process", "f"] {
        match &event[name] {
            Json::Null => {}
            Json::String(word) => fields.push(format!(":{name} {}", keyword(word))),
            value => fields.push(format!(":{name} {value}")),
        }
    }
    fields.push(format!(":value {}", value(event)));
    if !event["error"].is_null() {
        fields.push(format!(":error {}", edn(&event["error"])));
    }
    format!("{{{}}}", fields.join(", "))
}

/// Formats an event as in `history.txt`: process, type, function, value and error, separated by tabs.
fn line(event: &Json) -> String {
    let word = |name: &str| event[name].as_str().map_or_else(|| event[name].to_string(), keyword);
    let mut line = format!("{}\t{}\t{}\t{}", word("process"), word("type"), word("f"), value(event));
    if !event["error"].is_null() {
        let _ = write!(line, "\t{}", edn(&event["error"]));
    }
    line
}

/// Formats a value. Keyed values become `[key value]`, as in `jepsen.independent`.
fn value(event: &Json) -> String {
    let value = match event["f"].as_str() {
        Some("txn" | "send" | "poll") => transaction(&event["value"]),
        _ => edn(&event["value"]),
    };
    match event.get("key") {
        Some(key) => format!("[{} {value}]", edn(key)),
        None => value,
    }
}

/// Formats the steps of a transaction. The function of each step is a keyword, as Elle expects.
fn transaction(steps: &Json) -> String {
    let step = |step: &Json| match step.as_array().and_then(|parts| parts.split_first()) {
        Some((Json::String(function), rest)) => {
            let rest = rest.iter().map(|part| format!(" {}", edn(part)));
            format!("[{}{}]", keyword(function), rest.collect::<String>())
        }
        _ => edn(step),
    };
    match steps {
        Json::Array(steps) => format!("[{}]", steps.iter().map(step).collect::<Vec<_>>().join(" ")),
        other => edn(other),
    }
}

fn edn(json: &Json) -> String {
    match json {
        Json::Null => "nil".to_owned(),
        Json::Bool(_) | Json::Number(_) | Json::String(_) => json.to_string(),
        Json::Array(items) => format!("[{}]", items.iter().map(edn).collect::<Vec<_>>().join(" ")),
        Json::Object(entries) => {
            // Keys that aren't strings are stored as JSON text.
            let key =
                |key: &String| serde_json::from_slice(key.as_bytes()).unwrap_or_else(|_| Json::from(key.as_str()));
            let entries: Vec<(String, String)> =
                entries.iter().map(|(name, value)| (edn(&key(name)), edn(value))).collect();
            // Sets are stored as maps from each element to itself.
            if !entries.is_empty() && entries.iter().all(|(key, value)| key == value) {
                let elements: Vec<&str> = entries.iter().map(|(element, _)| element.as_str()).collect();
                return format!("#{{{}}}", elements.join(" "));
            }
            let entries: Vec<String> = entries.iter().map(|(key, value)| format!("{key} {value}")).collect();
            format!("{{{}}}", entries.join(", "))
        }
    }
}

/// Formats a keyword. Characters that EDN doesn't allow become hyphens.
fn keyword(word: &str) -> String {
    let plain = |c: char| if c.is_alphanumeric() || "-_?!*+.".contains(c) { c } else { '-' };
    format!(":{}", word.chars().map(plain).collect::<String>())
}

/// Formats `results.edn`, with the verdict and Elle's keys for the anomalies.
fn results(record: &RunRecord) -> String {
    let valid = |verdict: VerdictWord| match verdict {
        VerdictWord::Valid => "true",
        VerdictWord::Unknown => ":unknown",
        VerdictWord::Invalid => "false",
    };
    let claims =
        record.claims.iter().map(|claim| format!("{} {{:valid? {}}}", keyword(&claim.claim), valid(claim.verdict)));

    let broken: Vec<&AnomalyRecord> = record.anomalies.iter().filter(|anomaly| anomaly.claimed).collect();
    let mut kinds: Vec<&str> = broken.iter().map(|anomaly| anomaly.name.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let of_kind = |kind: &&str| {
        let found = broken.iter().filter(|anomaly| anomaly.name == **kind).map(|anomaly| {
            let operations: Vec<String> = anomaly.operations.iter().map(ToString::to_string).collect();
            format!("{{:sentence {}, :ops [{}]}}", Json::from(anomaly.sentence.as_str()), operations.join(" "))
        });
        format!("{} [{}]", keyword(kind), found.collect::<Vec<_>>().join(" "))
    };

    let mut ruled_out: Vec<String> = broken.iter().map(|anomaly| keyword(&anomaly.breaks)).collect();
    ruled_out.sort_unstable();
    ruled_out.dedup();

    let outcomes = record.operations;
    format!(
        "{{:valid? {},\n :stats {{:ok-count {}, :fail-count {}, :info-count {}}},\n :workload {{:valid? {}, {},\n  :anomaly-types [{}],\n  :anomalies {{{}}},\n  :not #{{{}}}}}}}\n",
        valid(record.verdict),
        outcomes.ok,
        outcomes.fail,
        outcomes.info,
        valid(record.verdict),
        claims.collect::<Vec<_>>().join(", "),
        kinds.iter().map(|kind| keyword(kind)).collect::<Vec<_>>().join(" "),
        kinds.iter().map(of_kind).collect::<Vec<_>>().join(", "),
        ruled_out.join(" "),
    )
}
