//! Reads a mapping from TOML. Each mistake is an error with its line.

use std::fmt;

use shakedown_history::Value;
use shakedown_history::internal::StoreFunction;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::{Mapping, Omitted, Phase, Rule, Slot, Take, Test, Tool, WHOLE};
use crate::formats::detail::{APPLIED, EXISTED, PREVIOUS, RESULT};
use crate::records::Cell;
use crate::records::date_order::DATE_ORDERS;
use crate::settings::EventOrder;

pub(super) const SCHEMA: &str = "shakedown/mapping/1";

pub(super) const TOOLS: [(&str, Tool); 5] = [
    ("jepsen", Tool::Jepsen),
    ("porcupine-events", Tool::PorcupineEvents),
    ("etcd", Tool::Etcd),
    ("chronos", Tool::Chronos),
    ("mit-6.5840", Tool::Lab),
];
pub(super) const UNITS: [(&str, u64); 4] = [("ns", 1), ("us", 1_000), ("ms", 1_000_000), ("s", 1_000_000_000)];
pub(super) const ORDERS: [(&str, EventOrder); 2] = [("line", EventOrder::Lines), ("time", EventOrder::Times)];

const MEANINGS: [&str; 10] =
    ["previous", "value", "existed", "applied", "ok-or-nil", "etag", "version", "mod_revision", "revision", "ignored"];
const SETTINGS: &str = "schema, format, model, initial, records, missing, unit, units, order, dates, keys_in_pairs, \
                        numbers_as_text, functions, outcomes, results, defaults, take, set, ignore, padding or rule";
const WRITES: &str = "a write of a store, such as put, cas, delete or increment";
const TESTS: [&str; 6] = ["prefix", "contains", "present", "exists", "null", "zero"];

/// A mistake in the text of a [`Mapping`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MappingError {
    line: usize,
    problem: String,
}

impl MappingError {
    /// The line of the mistake, from 1.
    pub fn line(&self) -> usize {
        self.line
    }
}

impl fmt::Display for MappingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.problem)
    }
}

impl std::error::Error for MappingError {}

/// A key with its value.
#[derive(Clone)]
struct Entry<'t> {
    text: &'t str,
    key: String,
    at: usize,
    value: &'t DeValue<'t>,
}

type Parsed<T> = Result<T, MappingError>;

impl Mapping {
    /// True if a text is meant as a mapping in TOML, and not as lines of `OLD=NEW`.
    pub fn is_meant_by(text: &str) -> bool {
        let is_table = |line: &str| line.starts_with("[[") || line.starts_with('[') && !line.contains('=');
        let is_take = |line: &str| line.starts_with("take.") || line.starts_with("take") && line.contains('{');
        let mut lines = text.lines().map(|line| line.trim_start_matches('\u{feff}').trim());
        lines.any(|line| line.starts_with("schema") && line.contains("shakedown/") || is_table(line) || is_take(line))
    }

    /// Reads a mapping from its text.
    ///
    /// # Errors
    /// If the text is no TOML, has an unknown key or name, or still has the undecided entries of a proposal.
    pub fn parse(text: &str) -> Result<Mapping, MappingError> {
        let text = text.trim_start_matches('\u{feff}');
        let table = DeTable::parse(text)
            .map_err(|error| error_at(text, error.span().map_or(0, |span| span.start), error.message()))?;
        let table = DeValue::Table(table.into_inner());
        let whole = Entry { text, key: String::new(), at: 0, value: &table };

        let entries = whole.entries()?;
        match entries.iter().find(|entry| entry.key == "schema") {
            Some(schema) => schema.one_of(&[(SCHEMA, ())])?,
            None => return Err(whole.error(format!("expected `schema = \"{SCHEMA}\"`"))),
        }

        let mut mapping = Mapping { is_declared: true, ..Mapping::default() };
        for entry in entries.iter().filter(|entry| entry.key != "schema") {
            mapping.add(entry)?;
        }

        mapping.declared_paths = mapping.all_rules().flat_map(Rule::used_paths).cloned().collect();
        mapping.add_fields_of_tool();
        entries.iter().try_for_each(|entry| mapping.refuse_idle(entry))?;
        if !mapping.fills(Slot::Function) && !mapping.fills(Slot::Input) {
            return Err(whole.error("expected `f` in `take` or `set`, or `input` for your own model"));
        }
        if !mapping.has_operations() && !mapping.fills(Slot::Outcome) {
            return Err(whole.error("expected `start` and `end` in `take` for whole operations, or `type` for events"));
        }
        Ok(mapping.indexed())
    }

    fn add(&mut self, entry: &Entry<'_>) -> Parsed<()> {
        match &*entry.key {
            "format" => self.tool = Some(entry.one_of(&TOOLS)?),
            "model" => self.model = Some(entry.word()?),
            "initial" => self.initial = Some(entry.constant()?),
            "records" => self.records = Some(entry.word()?),
            "missing" => self.missing = Some(entry.constant()?),
            "unit" => self.unit = Some(entry.one_of(&UNITS)?),
            "order" => self.order = Some(entry.one_of(&ORDERS)?),
            "dates" => self.dates = Some(entry.one_of(&DATE_ORDERS)?),
            "keys_in_pairs" => self.keys_in_pairs = entry.truth()?,
            "numbers_as_text" => self.numbers_as_text = entry.truth()?,
            "units" => self.units = entry.by_key(|unit| unit.one_of(&UNITS))?,
            "functions" => self.functions = entry.by_key(Entry::word)?,
            "results" => {
                self.results = entry.by_key(|one| one.one_of(&MEANINGS.map(|name| (name, name.to_owned()))))?
            }
            "outcomes" => self.outcomes = outcomes(entry)?,
            "defaults" => self.defaults = defaults(entry)?,
            "rule" => self.rules = entry.items().iter().map(rule).collect::<Parsed<_>>()?,
            "take" | "set" | "ignore" | "padding" => self.common.add(entry)?,
            "undecided" => {
                if let Some(first) = entry.entries()?.first() {
                    let problem = format!("`{}` is undecided: correct the mapping, then delete this entry", first.key);
                    return Err(first.error(problem));
                }
            }
            key => return Err(entry.error(format!("found the key `{key}`: expected {SETTINGS}"))),
        }
        Ok(())
    }

    /// Refuses a setting that can have no effect, which is most likely misspelt.
    fn refuse_idle(&self, setting: &Entry<'_>) -> Parsed<()> {
        let idle = match &*setting.key {
            "units" => setting.leaves()?.into_iter().find(|unit| !self.takes_as_time(&unit.key)),
            "defaults" => setting.entries()?.into_iter().find(|default| !self.is_write(&default.key)),
            "results" => setting.entries()?.into_iter().find(|result| !self.may_have_result(result)),
            _ => None,
        };
        let Some(idle) = idle else { return Ok(()) };

        let expected = if setting.key == "units" { "a path that is taken as a time" } else { WRITES };
        Err(idle.error(format!("found `{}` in `{}`: expected {expected}", idle.key, setting.key)))
    }

    fn takes_as_time(&self, path: &String) -> bool {
        let mut takes = self.all_rules().flat_map(|rule| &rule.take);
        takes.any(|take| take.slot.is_time() && take.paths.contains(path))
    }

    fn is_write(&self, name: &str) -> bool {
        StoreFunction::named(self.function(name)).is_some_and(|function| !function.is_read())
    }

    /// The result of a write may have any meaning. For a function that stores lack, it can only be ignored.
    fn may_have_result(&self, result: &Entry<'_>) -> bool {
        match StoreFunction::named(self.function(&result.key)) {
            Some(function) => !function.is_read(),
            None => result.value.as_str() == Some("ignored"),
        }
    }

    /// Adds what the format defines, for the slots that the user has left free.
    fn add_fields_of_tool(&mut self) {
        use Slot::{
            End, Error, Final, Function, Index, Key, Node, Outcome, Process, Rebalances, Result, Start, Time, Value,
        };
        let Rule { take, set, padding, .. } = &self.common;
        self.extends_format = !(self.rules.is_empty()
            && self.outcomes.is_empty()
            && take.is_empty()
            && set.is_empty()
            && padding.is_empty());

        let fields = match self.tool {
            Some(Tool::Jepsen) => {
                self.keys_in_pairs = true;
                self.common.ignore.push("*".to_owned());
                let slots = [Process, Function, Outcome, Key, Value, Error, Time, Index, Node, Final, Rebalances];
                slots.map(|slot| (slot, slot.name_in_jepsen())).to_vec()
            }
            Some(Tool::PorcupineEvents) => vec![(Process, "ClientId"), (Start, "Call"), (End, "Return")],
            Some(Tool::Etcd) => {
                self.common.set.push((Function, "\"etcd\"".to_owned()));
                self.common.ignore.push("Metadata".to_owned());
                vec![(Process, "ClientId"), (Start, "Call"), (End, "Return"), (Value, "Input"), (Result, "Output")]
            }
            _ => Vec::new(),
        };

        for (slot, path) in fields {
            let is_free = |take: &Take| take.slot != slot && take.paths.iter().all(|other| other != path);
            if self.common.take.iter().all(is_free) && !self.common.ignore.iter().any(|other| other == path) {
                self.common.take.push(Take::new(slot, path));
            }
        }
    }
}

fn outcomes(table: &Entry<'_>) -> Parsed<Vec<(String, Phase)>> {
    let mut outcomes: Vec<(String, Phase)> = Vec::new();
    for entry in table.entries()? {
        let phase = entry.choice(&entry.key, &Phase::ALL)?;
        for word in entry.words()? {
            if outcomes.iter().any(|(known, _)| *known == word) {
                return Err(entry.error(format!("found `{word}` under two outcomes")));
            }
            outcomes.push((word, phase));
        }
    }
    Ok(outcomes)
}

fn defaults(table: &Entry<'_>) -> Parsed<Vec<Omitted>> {
    let details = [APPLIED, EXISTED, PREVIOUS, RESULT].map(|detail| (detail.name(), detail));
    let mut defaults = Vec::new();
    for function in table.entries()? {
        for entry in function.entries()? {
            let detail = entry.choice(&entry.key, &details)?;
            defaults.push(Omitted { function: function.key.clone(), detail, value: entry.constant()? });
        }
    }
    Ok(defaults)
}

fn rule(table: &Entry<'_>) -> Parsed<Rule> {
    let mut rule = Rule::default();
    for entry in table.entries()? {
        rule.add(&entry)?;
    }
    Ok(rule)
}

impl Rule {
    fn add(&mut self, entry: &Entry<'_>) -> Parsed<()> {
        match &*entry.key {
            "when" => self.when = entry.leaves()?.iter().map(test).collect::<Parsed<_>>()?,
            "take" => self.take = entry.leaves()?.iter().map(take).collect::<Parsed<_>>()?,
            "set" => self.set = entry.entries()?.iter().map(constant).collect::<Parsed<_>>()?,
            "ignore" => self.ignore = entry.words()?,
            "padding" => self.padding = entry.words()?,
            "skip" => self.skip = entry.truth()?,
            key => {
                let expected = "when, take, set, ignore, padding or skip (settings stand above the first rule)";
                return Err(entry.error(format!("found the key `{key}` in a rule: expected {expected}")));
            }
        }

        let mut taken = self.take.iter().flat_map(|take| &take.paths);
        match taken.find(|path| self.ignore.contains(path)) {
            Some(path) => Err(entry.error(format!("`{path}` is both taken and ignored"))),
            None => Ok(()),
        }
    }
}

/// `result.type = "value"` compares a path, and `error = { prefix = "rpc" }` names another test.
fn test(entry: &Entry<'_>) -> Parsed<(String, Test)> {
    let DeValue::Table(_) = entry.value else { return Ok((entry.key.clone(), Test::OneOf(entry.words()?))) };
    let [named] = &entry.entries()?[..] else {
        return Err(entry.error(format!("expected one test of `{}`: {}", entry.key, TESTS.join(", "))));
    };

    let test = match &*named.key {
        "prefix" => Test::Prefix(named.word()?),
        "contains" => Test::Contains(named.word()?),
        "present" => Test::Present(named.truth()?),
        "exists" => Test::Exists(named.truth()?),
        "null" => Test::Null(named.truth()?),
        "zero" => Test::Zero(named.truth()?),
        other => return Err(named.error(format!("found the test `{other}`: expected {}", TESTS.join(", ")))),
    };
    Ok((entry.key.clone(), test))
}

fn take(entry: &Entry<'_>) -> Parsed<Take> {
    let (name, part) = entry.key.split_once('.').map_or((&*entry.key, None), |(name, part)| (name, Some(part)));
    let slot = entry.slot(name)?;
    let paths = entry.words()?;

    let needs_object = part.is_some() || paths.iter().any(|path| path == WHOLE);
    if needs_object && !slot.may_have_parts() {
        return Err(entry.error(format!("`{name}` has no parts: only key, value, result, input and output do")));
    }
    if paths.is_empty() || paths.iter().any(String::is_empty) {
        return Err(entry.error(format!("expected the path of a field for `{name}`")));
    }
    Ok(Take { slot, part: part.map(str::to_owned), paths })
}

fn constant(entry: &Entry<'_>) -> Parsed<(Slot, String)> {
    let slot = entry.slot(&entry.key)?;
    if slot == Slot::Outcome {
        entry.one_of(&Phase::ALL)?;
    }
    Ok((slot, entry.json()?.to_string()))
}

fn error_at(text: &str, at: usize, problem: impl fmt::Display) -> MappingError {
    let line = bytecount::count(&text.as_bytes()[..at.min(text.len())], b'\n') + 1;
    MappingError { line, problem: problem.to_string() }
}

impl<'t> Entry<'t> {
    fn error(&self, problem: impl fmt::Display) -> MappingError {
        error_at(self.text, self.at, problem)
    }

    fn wrong(&self, expected: &str) -> MappingError {
        self.error(format!(
            "found a value of the type {} for `{}`: expected {expected}",
            self.value.type_str(),
            self.key
        ))
    }

    /// The entries of a table, in the order of the text.
    fn entries(&self) -> Parsed<Vec<Entry<'t>>> {
        let DeValue::Table(table) = self.value else { return Err(self.wrong("a table")) };
        let entry = |(key, value): (&Spanned<std::borrow::Cow<'t, str>>, &'t Spanned<DeValue<'t>>)| Entry {
            text: self.text,
            key: key.get_ref().to_string(),
            at: key.span().start,
            value: value.get_ref(),
        };

        let mut entries: Vec<Entry<'t>> = table.iter().map(entry).collect();
        entries.sort_by_key(|entry| entry.at);
        Ok(entries)
    }

    /// Like [`Entry::entries`], but joins dotted keys: `a.b = 1` has the key `a.b`.
    fn leaves(&self) -> Parsed<Vec<Entry<'t>>> {
        let mut leaves = Vec::new();
        for entry in self.entries()? {
            let is_dotted = |inner: &Entry<'_>| self.text[..inner.at].trim_end().ends_with('.');
            match entry.entries() {
                Ok(inner) if inner.first().is_some_and(is_dotted) => {
                    let inner = entry.leaves()?.into_iter();
                    leaves.extend(inner.map(|inner| Entry { key: format!("{}.{}", entry.key, inner.key), ..inner }));
                }
                _ => leaves.push(entry),
            }
        }
        Ok(leaves)
    }

    fn by_key<T>(&self, parse: impl Fn(&Entry<'t>) -> Parsed<T>) -> Parsed<Vec<(String, T)>> {
        self.leaves()?.iter().map(|entry| Ok((entry.key.clone(), parse(entry)?))).collect()
    }

    /// The items of a list. Any other value is its only item.
    fn items(&self) -> Vec<Entry<'t>> {
        let DeValue::Array(items) = self.value else { return vec![self.clone()] };
        items.iter().map(|item| Entry { at: item.span().start, value: item.get_ref(), ..self.clone() }).collect()
    }

    fn word(&self) -> Parsed<String> {
        match self.json()? {
            serde_json::Value::String(word) => Ok(word),
            other if other.is_number() || other.is_boolean() => Ok(other.to_string()),
            _ => Err(self.wrong("text")),
        }
    }

    fn words(&self) -> Parsed<Vec<String>> {
        self.items().iter().map(Entry::word).collect()
    }

    fn truth(&self) -> Parsed<bool> {
        self.value.as_bool().ok_or_else(|| self.wrong("true or false"))
    }

    fn one_of<T: Clone>(&self, choices: &[(&str, T)]) -> Parsed<T> {
        self.choice(&self.word()?, choices)
    }

    fn choice<T: Clone>(&self, word: &str, choices: &[(&str, T)]) -> Parsed<T> {
        let found = choices.iter().find(|(name, _)| *name == word).map(|(_, choice)| choice.clone());
        let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        found.ok_or_else(|| self.error(format!("found `{word}`: expected {}", names.join(", "))))
    }

    fn slot(&self, name: &str) -> Parsed<Slot> {
        let slots: Vec<_> = Slot::all().map(|slot| (slot.name(), slot)).collect();
        Slot::named(name).map_or_else(|| self.choice(name, &slots), Ok)
    }

    fn constant(&self) -> Parsed<Value> {
        Cell::Json(&self.json()?.to_string()).value().map_err(|problem| self.error(problem))
    }

    /// TOML has no null, so `{ null = true }` stands for it.
    fn json(&self) -> Parsed<serde_json::Value> {
        let number = |number: Option<serde_json::Number>| number.ok_or_else(|| self.wrong("a number of 64 bits"));
        Ok(match self.value {
            DeValue::String(text) => text.to_string().into(),
            DeValue::Boolean(truth) => (*truth).into(),
            DeValue::Integer(whole) => {
                number(i64::from_str_radix(whole.as_str(), whole.radix()).ok().map(Into::into))?.into()
            }
            DeValue::Float(float) => number(float.as_str().parse().ok().and_then(serde_json::Number::from_f64))?.into(),
            DeValue::Datetime(_) => return Err(self.wrong("text in quotes")),
            DeValue::Array(_) => self.items().iter().map(Entry::json).collect::<Parsed<_>>()?,
            DeValue::Table(_) => match &self.entries()?[..] {
                [only] if only.key == "null" && only.truth()? => serde_json::Value::Null,
                entries => entries.iter().map(|one| Ok((one.key.clone(), one.json()?))).collect::<Parsed<_>>()?,
            },
        })
    }
}
