//! Writes a mapping as TOML.

use std::fmt;

use shakedown_history::Value;
use shakedown_history::internal::printable;

use super::parse::{ORDERS, SCHEMA, TOOLS, UNITS};
use super::{Mapping, Phase, Rule, Take, Test};
use crate::records::Cell;
use crate::records::date_order::DATE_ORDERS;

/// The length up to which a table stays on one line.
const WIDTH: usize = 110;

type Entries = Vec<(String, String)>;

impl fmt::Display for Mapping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let settings = [
            ("schema", Some(quoted(SCHEMA))),
            ("format", self.tool.map(|tool| name_in(&TOOLS, tool))),
            ("model", self.model.as_deref().map(quoted)),
            ("initial", self.initial.as_ref().map(constant)),
            ("records", self.records.as_deref().map(quoted)),
            ("missing", self.missing.as_ref().map(constant)),
            ("unit", self.unit.map(|unit| name_in(&UNITS, unit))),
            ("order", self.order.map(|order| name_in(&ORDERS, order))),
            ("dates", self.dates.map(|order| name_in(&DATE_ORDERS, order))),
            ("keys_in_pairs", self.keys_in_pairs.then(|| true.to_string())),
            ("numbers_as_text", self.numbers_as_text.then(|| true.to_string())),
        ];
        for (name, value) in settings {
            value.iter().try_for_each(|value| writeln!(f, "{name} = {value}"))?;
        }

        let words = |pairs: &[(String, String)]| pairs.iter().map(|(old, new)| (key(old), quoted(new))).collect();
        table(f, "units", self.units.iter().map(|(path, unit)| (key(path), name_in(&UNITS, *unit))).collect())?;
        table(f, "functions", words(&self.functions))?;
        table(f, "outcomes", self.outcome_entries())?;
        table(f, "results", words(&self.results))?;
        let defaults = self.defaults.iter();
        let defaults =
            defaults.map(|one| (format!("{}.{}", key(&one.function), one.detail.name()), constant(&one.value)));
        table(f, "defaults", defaults.collect())?;

        write!(f, "{}", self.common)?;
        self.rules.iter().try_for_each(|rule| write!(f, "\n[[rule]]\n{rule}"))
    }
}

impl Mapping {
    fn outcome_entries(&self) -> Entries {
        let entry = |(name, phase): (&str, Phase)| {
            let words: Vec<_> =
                self.outcomes.iter().filter(|one| one.1 == phase).map(|(word, _)| word.clone()).collect();
            (!words.is_empty()).then(|| (name.to_owned(), list(&words)))
        };
        Phase::ALL.into_iter().filter_map(entry).collect()
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let set = |json: &str| constant(&Cell::Json(json).value().unwrap_or_default());
        table(f, "when", self.when.iter().map(|(path, test)| (key(path), test.to_string())).collect())?;
        table(f, "take", self.take.iter().map(Take::entry).collect())?;
        table(f, "set", self.set.iter().map(|(slot, json)| (slot.name().to_owned(), set(json))).collect())?;

        for (name, paths) in [("ignore", &self.ignore), ("padding", &self.padding)] {
            if !paths.is_empty() {
                writeln!(f, "{name} = {}", list(paths))?;
            }
        }
        if self.skip { writeln!(f, "skip = true") } else { Ok(()) }
    }
}

impl Take {
    fn entry(&self) -> (String, String) {
        let name = self.slot.name();
        (self.part.as_ref().map_or(name.to_owned(), |part| quoted(&format!("{name}.{part}"))), one_or_list(&self.paths))
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, value) = match self {
            Test::OneOf(words) => return f.write_str(&one_or_list(words)),
            Test::Prefix(prefix) => ("prefix", quoted(prefix)),
            Test::Contains(part) => ("contains", quoted(part)),
            Test::Present(wanted) => ("present", wanted.to_string()),
            Test::Exists(wanted) => ("exists", wanted.to_string()),
            Test::Null(wanted) => ("null", wanted.to_string()),
            Test::Zero(wanted) => ("zero", wanted.to_string()),
        };
        write!(f, "{{ {name} = {value} }}")
    }
}

fn table(f: &mut fmt::Formatter<'_>, name: &str, entries: Entries) -> fmt::Result {
    let line = format!("{name} = {}", inline(&entries));
    if line.len() <= WIDTH && !entries.is_empty() {
        return writeln!(f, "{line}");
    }
    entries.iter().try_for_each(|(key, value)| writeln!(f, "{name}.{key} = {value}"))
}

fn inline(entries: &[(String, String)]) -> String {
    let entries: Vec<String> = entries.iter().map(|(key, value)| format!("{key} = {value}")).collect();
    format!("{{ {} }}", entries.join(", "))
}

fn constant(value: &Value) -> String {
    match value {
        Value::Nil => "{ null = true }".to_owned(),
        Value::Text(text) => quoted(text),
        Value::List(items) => format!("[{}]", items.iter().map(constant).collect::<Vec<_>>().join(", ")),
        Value::Map(fields) => {
            let name = |name: &Value| if let Value::Text(name) = name { key(name) } else { key(&name.to_string()) };
            inline(&fields.iter().map(|(field, value)| (name(field), constant(value))).collect::<Entries>())
        }
        number_or_truth => number_or_truth.to_string(),
    }
}

fn name_in<T: PartialEq>(names: &[(&str, T)], wanted: T) -> String {
    quoted(names.iter().find(|(_, known)| *known == wanted).map_or("", |(name, _)| name))
}

fn key(name: &str) -> String {
    let is_bare = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
    if is_bare { name.to_owned() } else { quoted(name) }
}

fn one_or_list(words: &[String]) -> String {
    if let [only] = words { quoted(only) } else { list(words) }
}

fn list(words: &[String]) -> String {
    format!("[{}]", words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(", "))
}

/// Text in quotes, which no content can end and no terminal obeys.
pub(crate) fn quoted(text: &str) -> String {
    let escaped = |char: char| match char {
        '"' | '\\' => format!("\\{char}"),
        _ if char.is_control() => format!("\\u{:04x}", char as u32),
        _ if printable(&char.to_string()).starts_with('\\') => format!("\\U{:08x}", char as u32),
        _ => char.to_string(),
    };
    format!("\"{}\"", text.chars().map(escaped).collect::<String>())
}
