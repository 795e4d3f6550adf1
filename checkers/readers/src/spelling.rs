//! Unifies numbers that some events write as text, `7` and `"7"`, for example because clients use different languages.
//!
//! - Both spellings of a key are the same key.
//! - Both spellings of a value are the same value, unless both were written, in which case they may be meant to differ.
//!
//! The user gets a note in either case. The second rule also holds for `1.5` and `1.50` in a table.

use rustc_hash::{FxHashMap, FxHashSet};
use shakedown_history::internal::number_in;
use shakedown_history::{History, Item, Items, Operation, Value, ValueId};

/// True if a value contains text that may be a number.
pub(super) fn may_spell_number(value: &Value) -> bool {
    match value {
        Value::Text(text) => text.starts_with(|first: char| first.is_ascii_digit() || first == '-'),
        Value::List(items) => items.iter().any(may_spell_number),
        Value::Map(entries) => entries.iter().any(|(key, value)| may_spell_number(key) || may_spell_number(value)),
        _ => false,
    }
}

/// Unifies the spelling of keys and values, and adds notes.
pub(super) fn unify(mut history: History, has_bare_values: bool) -> History {
    if has_bare_values {
        unify_decimals(&mut history);
    }

    let note_on = |what: &str, number: i64, ending: &str| {
        format!("the {what} {number} is a number in some operations and text in others, \"{number}\": {ending}")
    };
    let mut notes: Vec<String> =
        unify_keys(&mut history).map(|key| note_on("key", key, "both are the same key")).into_iter().collect();

    let functions = || history.operations().map(|operation| operation.function());
    // Offsets of log messages, and leases and revisions of etcd, are numbers unrelated to the values.
    if !functions().take(100).any(|function| matches!(function, "send" | "poll" | "etcd")) {
        let writes = history.operations().filter(|operation| !matches!(operation.function(), "read" | "get"));
        let written = Spellings::new(&history, writes.map(Operation::argument_id));
        let all = Spellings::new(&history, history.operations().flat_map(|one| [one.argument_id(), one.result_id()]));

        let are_same_value = written.value_in_both().is_none();
        let ending = if are_same_value {
            "both are the same value"
        } else {
            "these are different values, because both were written"
        };
        let key = all.key_in_both().map(|key| note_on("key", key, "both are the same key"));
        let value = all.value_in_both().map(|value| note_on("value", value, ending));

        // Reads may return numbers that nobody wrote, such as the sum of a counter. If only numbers were written,
        // numbers that were read as text are meant as numbers, too.
        let is_read_as_text = written.texts.is_empty() && !written.numbers.is_empty();
        let value = value.or_else(|| {
            let number = all.texts.iter().min().filter(|_| is_read_as_text)?;
            Some(format!("numbers are written, but read as text, such as \"{number}\": they count as numbers"))
        });

        if key.is_some() || value.is_some() {
            history = history.with_values(|value| respelled(value, are_same_value));
            notes.extend(key.into_iter().chain(value));
        }
    }

    history.columns_mut().notes.extend(notes);
    history
}

/// Replaces texts such as `1.50` by their number, unless it was written in two spellings, as versions are.
fn unify_decimals(history: &mut History) {
    let number_of = |id: ValueId| match history.item(id) {
        // With at most 15 digits, different decimals stay different as doubles.
        Item::Text(text) if number_in(text).is_none() && text.len() <= 15 => {
            serde_json::from_str(text).ok().and_then(Value::decimal)
        }
        Item::Int(_) | Item::Decimal(_) => Some(history.item(id).to_value()),
        _ => None,
    };
    let is_text = |id: &ValueId| matches!(history.item(*id), Item::Text(_));
    let values = history.operations().flat_map(|one| [one.argument_id(), one.result_id()]).filter(is_text);
    let mut numbers: FxHashMap<ValueId, Value> = values.filter_map(|id| Some((id, number_of(id)?))).collect();

    // For each of these numbers, the spellings in which it was written.
    let mut written: FxHashMap<Value, FxHashSet<ValueId>> =
        numbers.values().map(|number| (number.clone(), FxHashSet::default())).collect();
    for id in history
        .operations()
        .filter(|one| !numbers.is_empty() && !matches!(one.function(), "read" | "get"))
        .map(Operation::argument_id)
    {
        number_of(id).and_then(|number| written.get_mut(&number)).map(|spellings| spellings.insert(id));
    }
    numbers.retain(|_, number| written[number].len() <= 1);

    let columns = history.columns_mut();
    for id in columns.argument.iter_mut().chain(columns.result) {
        *id = numbers.get(id).map_or(*id, |number| columns.values.intern(number.clone()));
    }
}

/// Gives each key a single spelling. Returns a key that had two, if any.
fn unify_keys(history: &mut History) -> Option<i64> {
    let keys: FxHashSet<ValueId> = history.operations().filter_map(Operation::key_id).collect();
    let in_both = keys.iter().filter_map(|key| {
        let Item::Text(text) = history.item(*key) else { return None };
        let number = number_in(text)?;
        let spelled = history.id_of(&Value::Int(number)).filter(|number| keys.contains(number))?;
        Some((*key, (spelled, number)))
    });
    let in_both: FxHashMap<ValueId, (ValueId, i64)> = in_both.collect();
    for key in history.columns_mut().key {
        *key = in_both.get(key).map_or(*key, |(number, _)| *number);
    }
    in_both.values().map(|(_, number)| *number).min()
}

/// The numbers found in values, by their spelling.
#[derive(Default)]
struct Spellings {
    numbers: FxHashSet<i64>,
    texts: FxHashSet<i64>,
    /// Keys of micro-operations.
    number_keys: FxHashSet<i64>,
    text_keys: FxHashSet<i64>,
}

impl Spellings {
    fn new(history: &History, values: impl Iterator<Item = ValueId>) -> Spellings {
        let mut found = Spellings::default();
        let distinct: FxHashSet<ValueId> = values.collect();
        distinct.into_iter().for_each(|id| found.add(history.item(id)));
        found
    }

    fn add(&mut self, item: Item<'_>) {
        match item {
            Item::Int(number) => drop(self.numbers.insert(number)),
            Item::Text(text) => self.texts.extend(number_in(text)),
            Item::List(items) => {
                if let Some((key, value)) = access(items.iter()) {
                    match key {
                        Item::Int(number) => drop(self.number_keys.insert(number)),
                        Item::Text(text) => self.text_keys.extend(number_in(text)),
                        _ => {}
                    }
                    value.into_iter().for_each(|value| self.add(value));
                } else {
                    items.iter().for_each(|item| self.add(item));
                }
            }
            Item::Map(items) => items.iter().for_each(|item| self.add(item)),
            Item::Nil | Item::Bool(_) | Item::Decimal(_) => {}
        }
    }

    fn value_in_both(&self) -> Option<i64> {
        self.numbers.intersection(&self.texts).min().copied()
    }

    fn key_in_both(&self) -> Option<i64> {
        self.number_keys.intersection(&self.text_keys).min().copied()
    }
}

/// The key and the value of a micro-operation such as `[w 7 1]`.
fn access(mut items: Items<'_>) -> Option<(Item<'_>, Option<Item<'_>>)> {
    match (items.next()?, items.len()) {
        (Item::Text("r" | "w" | "append"), 1 | 2) => Some((items.next()?, items.next())),
        _ => None,
    }
}

/// Replaces text by numbers in the keys of micro-operations, and everywhere if `with_values` is set.
fn respelled(value: &Value, with_values: bool) -> Value {
    match value {
        Value::Text(text) if with_values => number_in(text).map_or_else(|| value.clone(), Value::Int),
        Value::List(items) => {
            let is_access = matches!(&**items, [Value::Text(word), _] | [Value::Text(word), _, _] if matches!(&**word, "r" | "w" | "append"));
            let of = |(at, item)| respelled(item, with_values || is_access && at == 1);
            Value::List(items.iter().enumerate().map(of).collect())
        }
        Value::Map(entries) => {
            let entries = entries.iter();
            let entries = entries.map(|(key, value)| (respelled(key, with_values), respelled(value, with_values)));
            // A map that has both spellings as keys stays unchanged.
            Value::map(entries.collect()).unwrap_or_else(|_| value.clone())
        }
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use crate::read;

    fn note_on(lines: &[(&str, &str, &str)]) -> (Vec<String>, String) {
        let event = |(function, key, value): &(&str, &str, &str)| {
            ["invoke", "ok"]
                .map(|kind| {
                    format!(
                        "{{\"process\":0,\"type\":\"{kind}\",\"f\":\"{function}\",\"key\":{key},\"value\":{value}}}\n"
                    )
                })
                .concat()
        };
        let history = read("h", lines.iter().map(event).collect::<String>().as_bytes()).unwrap();
        let seen = history.operations().map(|one| format!("{:?} {}", one.key_id().map(|key| key.0), one.result()));
        (seen.collect(), history.notes().concat())
    }

    #[test]
    fn both_spellings_of_a_number_are_unified() {
        let (seen, note) = note_on(&[("write", "7", "1"), ("read", "\"7\"", "\"1\"")]);
        assert!(seen[0] == seen[1] && note.contains("both are the same value"), "{seen:?} {note}");
        let (seen, note) = note_on(&[("write", "7", "1"), ("write", "\"7\"", "\"1\"")]);
        assert!(seen[0] != seen[1] && note.contains("these are different values"), "{seen:?} {note}");
        let (seen, note) = note_on(&[("txn", "0", "[[\"w\",7,1]]"), ("txn", "0", "[[\"w\",\"7\",2]]")]);
        assert!(seen[1].ends_with("[[w 7 2]]") && note.contains("both are the same key"), "{seen:?} {note}");
        let (seen, note) = note_on(&[("add", "7", "1"), ("add", "7", "2"), ("read", "7", "\"3\"")]);
        assert!(seen[2].ends_with(" 3") && note.contains("they count as numbers"), "{seen:?} {note}");
        for alike in
            [[("write", "7", "1"), ("read", "7", "1")], [("write", "\"7\"", "\"1\""), ("read", "\"7\"", "\"1\"")]]
        {
            assert_eq!(note_on(&alike).1, "");
        }
    }
}
