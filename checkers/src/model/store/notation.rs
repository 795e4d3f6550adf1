//! The operations of the model `store`. Conditions and the parts of an answer are the fields of a map.
//!
//! ```text
//!   put x {value b, if_etag e1}  →  {etag e2, previous a}       or {applied false}
//!   scan {prefix a, limit 2}     →  [[a1 7] [a2 8]]
//!   batch [{f put, key x, value 1} {f get, key y}]  →  [nil 5]
//! ```

use std::ops::Bound;

use rustc_hash::FxHashSet;
use shakedown_history::internal::{STORE_ANSWERS, STORE_CONDITIONS, StoreFunction as Function, is_acknowledgement};
pub(crate) use shakedown_history::internal::{STORE_FUNCTIONS as FUNCTIONS, is_zero};

use super::{Access, Action, Change, Request, Scan, Seen, Tag, Word};
use crate::History;
use crate::history::{Operation, Outcome, Value};

const OF_SCANS: [&str; 5] = ["from", "to", "through", "prefix", "limit"];

pub(super) fn has_one_key(function: &str) -> bool {
    Function::named(function).is_some_and(Function::has_one_key)
}

/// The named parts of an argument or an answer. A part that is not taken was not judged.
#[derive(Default)]
struct Parts<'a>(Vec<(&'a str, &'a Value)>);

impl<'a> Parts<'a> {
    fn from_map(value: &'a Value) -> Option<Parts<'a>> {
        let Value::Map(fields) = value else { return None };
        let named =
            fields.iter().map(|(name, value)| if let Value::Text(name) = name { Some((&**name, value)) } else { None });
        named.collect::<Option<_>>().map(Parts)
    }

    /// A map with one of these names has parts. Anything else is the part `value`.
    fn new(value: &'a Value, names: &[&str]) -> Parts<'a> {
        let parts = Parts::from_map(value).filter(|parts| parts.0.iter().any(|(name, _)| names.contains(name)));
        parts.unwrap_or_else(|| Parts(vec![("value", value)]))
    }

    fn take(&mut self, name: &str) -> Option<&'a Value> {
        let at = self.0.iter().position(|(other, _)| other.eq_ignore_ascii_case(name))?;
        Some(self.0.swap_remove(at).1)
    }

    fn filled(&mut self, name: &str) -> Option<&'a Value> {
        self.take(name).filter(|value| !matches!(value, Value::Nil) && **value != Value::text(""))
    }

    fn truth(&mut self, name: &str) -> Result<Option<bool>, String> {
        match self.filled(name) {
            None => Ok(None),
            Some(Value::Bool(truth)) => Ok(Some(*truth)),
            Some(Value::Int(number @ (0 | 1))) => Ok(Some(*number == 1)),
            Some(other) => Err(format!("expected true or false in `{name}`, found {other}")),
        }
    }

    fn number(&mut self, name: &str) -> Result<Option<i64>, String> {
        let Some(value) = self.filled(name) else { return Ok(None) };
        let number = match value {
            Value::Int(number) => Some(*number),
            Value::Text(digits) => digits.parse().ok(),
            _ => None,
        };
        number
            .filter(|number| *number >= 0)
            .map(Some)
            .ok_or_else(|| format!("expected a number from 0 in `{name}`, found {value}"))
    }

    fn tags(&mut self, name: fn(Tag) -> &'static str) -> Result<Seen, String> {
        Ok(Seen::default()
            .with(Tag::Etag, self.filled(name(Tag::Etag)).map(Word::from))
            .with(Tag::Version, self.number(name(Tag::Version))?.map(Word::from))
            .with(Tag::Revision, self.number(name(Tag::Revision))?.map(Word::from)))
    }

    /// Languages such as Go record unused fields with their zero.
    fn finish(self, whole: &str) -> Result<(), String> {
        match self.0.into_iter().find(|(_, value)| !is_zero(value)) {
            Some((name, value)) => {
                Err(format!("found {value} as `{name}` of its {whole}, which this function does not have"))
            }
            None => Ok(()),
        }
    }
}

pub(super) struct Notation<'h> {
    /// JSON turns the keys of a map into text.
    has_numbered_keys: bool,
    /// Maps that are written as values. A read of one has no parts.
    documents: FxHashSet<&'h Value>,
}

impl<'h> Notation<'h> {
    pub(crate) fn new(history: &'h History) -> Notation<'h> {
        let mut documents = FxHashSet::default();
        for operation in history.operations().filter(|one| matches!(one.argument(), Value::List(_) | Value::Map(_))) {
            documents.extend(written_by(operation).into_iter().filter(|value| matches!(value, Value::Map(_))));
        }

        Notation {
            has_numbered_keys: history.operations().any(|one| matches!(one.key(), Some(Value::Int(_)))),
            documents,
        }
    }

    pub(crate) fn key(&self, key: &Value) -> Word {
        match key {
            Value::Text(digits)
                if self.has_numbered_keys
                    && let Ok(number) = digits.parse::<i64>() =>
            {
                number.into()
            }
            key => key.into(),
        }
    }

    pub(crate) fn request(&self, operation: Operation<'_>) -> Result<Request, String> {
        let function = function_named(operation.function())?;
        let argument = operation.argument();
        let mut answer =
            (operation.outcome() == Outcome::Ok).then(|| self.answer(function, argument, operation.result()));

        let mut request = Request::default();
        if let Some(answer) = &mut answer {
            request.applied = answer.truth("applied")?.or(Some(true));
            request.revision = answer.number("revision")?.filter(|revision| *revision > 0);
        }

        if function.has_one_key() {
            let key = self.key(operation.key().unwrap_or(&Value::Nil));
            access(&mut request, function, key, argument_parts(argument), answer)?;
        } else if let Some(key) = operation.key().filter(|key| !is_zero(key)) {
            return Err(format!("found the key {key}, but the keys of this function belong in its argument"));
        } else {
            let value = answer.as_mut().map(|answer| answer.take("value").unwrap_or(&Value::Nil));
            answer.map_or(Ok(()), |answer| answer.finish("answer"))?;
            self.add_several(&mut request, function, argument, value)?;
        }

        // A write without a condition can be refused for any reason.
        if request.applied == Some(false) && request.conditions.is_empty() {
            request.applied = Some(true);
            request.actions = std::mem::take(&mut request.otherwise);
        }
        Ok(request)
    }

    fn answer<'a>(&self, function: Function, argument: &Value, result: &'a Value) -> Parts<'a> {
        match result {
            Value::Bool(_) if !function.is_read() && result != argument => Parts(vec![("applied", result)]),
            _ if !function.is_read() && (result == argument || is_acknowledgement(result)) => Parts::default(),
            Value::Map(_) if function == Function::Get && self.documents.contains(result) => {
                Parts(vec![("value", result)])
            }
            // Keys may have any name.
            Value::Map(_) if matches!(function, Function::Scan | Function::GetMany) && !wraps_entries(result) => {
                Parts(vec![("value", result)])
            }
            _ => Parts::new(result, STORE_ANSWERS),
        }
    }

    fn add_several(
        &self,
        request: &mut Request,
        function: Function,
        argument: &Value,
        result: Option<&Value>,
    ) -> Result<(), String> {
        match (function, argument, result) {
            (Function::Scan | Function::GetMany, _, None) => {}
            (Function::Scan, _, Some(found)) => request.actions.push(Action::Scan(self.scan(argument, found)?)),
            (Function::GetMany, Value::List(keys), Some(Value::List(values))) if keys.len() == values.len() => {
                for (key, value) in keys.iter().zip(values) {
                    let answer = self.answer(Function::Get, &Value::Nil, value);
                    access(request, Function::Get, self.key(key), Parts::default(), Some(answer))?;
                }
            }
            (Function::GetMany, Value::List(keys), Some(found @ Value::Map(_))) => {
                let keys: FxHashSet<Word> = keys.iter().map(|key| self.key(key)).collect();
                let mut found = self.entries(found)?;
                request.actions.extend(found.iter().any(|(key, _)| !keys.contains(key)).then_some(Action::Impossible));

                let missing = keys.into_iter().filter(|key| found.binary_search_by(|one| one.0.cmp(key)).is_err());
                found.append(&mut missing.map(|key| (key, Seen::existing(false))).collect());
                let reads = found.into_iter().map(|(key, before)| Access { before, ..Access::new(key, Change::None) });
                request.actions.extend(reads.map(Action::from));
            }
            (Function::GetMany, ..) => return Err("expected a list of keys, and a value for each".to_owned()),
            (Function::PutMany, Value::Map(entries), None | Some(Value::Nil)) => {
                let writes = entries.iter().map(|(key, value)| Access::new(self.key(key), Change::to(value)));
                request.actions.extend(writes.map(Action::from));
            }
            (Function::PutMany, ..) => return Err("expected a map of keys and values, and no result".to_owned()),
            (_, Value::List(steps), _) => self.add_batch(request, steps, result)?,
            _ => return Err(r#"expected a list of steps such as {"f":"put","key":"x","value":1}"#.to_owned()),
        }
        Ok(())
    }

    fn add_batch(&self, request: &mut Request, steps: &[Value], result: Option<&Value>) -> Result<(), String> {
        let results = match result {
            None | Some(Value::Nil) => &[][..],
            Some(Value::List(results)) if results.len() == steps.len() => results,
            Some(other) => return Err(format!("expected a list with an answer for each step, found {other}")),
        };

        for (nth, step) in steps.iter().enumerate() {
            let mut parts = Parts::from_map(step).unwrap_or_default();
            let (Some(Value::Text(name)), Some(key)) =
                (parts.take("f").or_else(|| parts.take("op")), parts.take("key"))
            else {
                return Err(format!("expected a step with `f` and `key`, found {step}"));
            };
            let function = function_named(name)?;
            if function.is_read() && results.is_empty() && request.applied == Some(true) {
                return Err("found no answer to its read: expected a list with an answer for each step".to_owned());
            }

            let mut answer = results.get(nth).map(|result| match (function, result) {
                (_, Value::Map(_)) => self.answer(function, step, result),
                (Function::Delete, Value::Bool(_) | Value::Int(0 | 1)) => Parts(vec![("existed", result)]),
                (Function::Swap, _) => Parts(vec![("previous", result)]),
                (Function::Put | Function::Delete, _) if !is_acknowledgement(result) && !is_zero(result) => {
                    Parts(vec![("previous", result)])
                }
                _ => self.answer(function, step, result),
            });
            if let Some(answer) = &mut answer
                && answer.truth("applied")? == Some(false)
            {
                return Err("found a step that was not applied, but a batch is applied as a whole".to_owned());
            }
            access(request, function, self.key(key), parts, answer)?;
        }
        Ok(())
    }

    fn scan(&self, argument: &Value, found: &Value) -> Result<Scan, String> {
        let mut parts = Parts::new(argument, &OF_SCANS);
        let [from, to, through] = ["from", "to", "through"].map(|name| parts.filled(name).map(|key| self.key(key)));
        // No key is less than "\0", so etcd uses it for a range without an end.
        let to = to.filter(|to| **to != Value::text("\0"));
        if to.is_some() && through.is_some() {
            return Err("expected `to` or `through`, not both".to_owned());
        }
        let prefix = match parts.filled("prefix") {
            None => "".into(),
            Some(Value::Text(prefix)) => prefix.clone(),
            Some(other) => return Err(format!("expected text as its prefix, found {other}")),
        };
        let limit = parts.number("limit")?.filter(|limit| *limit > 0).map(|limit| limit as usize);
        parts.finish("argument")?;

        Ok(Scan {
            first: from.max((!prefix.is_empty()).then(|| Value::text(&prefix).into())),
            last: to.map(Bound::Excluded).or(through.map(Bound::Included)).unwrap_or(Bound::Unbounded),
            prefix,
            limit,
            at: None,
            found: self.entries(found)?,
            count: None,
        })
    }

    /// The keys in an answer, sorted.
    fn entries(&self, found: &Value) -> Result<Vec<(Word, Seen)>, String> {
        match found {
            Value::Nil => Ok(Vec::new()),
            Value::Map(fields) => {
                let mut entries: Vec<_> =
                    fields.iter().map(|(key, value)| self.entry(key, value)).collect::<Result<_, _>>()?;
                entries.sort_by(|one, other| one.0.cmp(&other.0));
                Ok(entries)
            }
            Value::List(items) => {
                let entries: Vec<_> = items.iter().map(|item| self.listed_entry(item)).collect::<Result<_, _>>()?;
                if entries.is_sorted_by_key(|(key, _)| key) {
                    return Ok(entries);
                }
                Err("its keys are not in ascending order: record a map if their order means nothing".to_owned())
            }
            other => Err(format!("expected a list or a map of keys as its result, found {other}")),
        }
    }

    fn entry(&self, key: &Value, value: &Value) -> Result<(Word, Seen), String> {
        Ok((self.key(key), read(self.answer(Function::Get, &Value::Nil, value))?))
    }

    /// An item of a list is a pair of key and value, a map with the field `key`, or only a key.
    fn listed_entry(&self, item: &Value) -> Result<(Word, Seen), String> {
        if let Some((key, value)) = item.as_pair() {
            return self.entry(key, value);
        }
        let Some(mut parts) = Parts::from_map(item) else { return Ok((self.key(item), Seen::existing(true))) };

        let key = self.key(parts.take("key").ok_or("expected a `key` in each entry")?);
        Ok((key, Seen { exists: Some(true), ..read(parts)? }))
    }
}

fn written_by(operation: Operation<'_>) -> Vec<&Value> {
    match (Function::named(operation.function()), operation.argument()) {
        (Some(Function::Cas), pair) if let Some((_, new)) = pair.as_pair() => vec![new],
        (Some(Function::PutMany), Value::Map(entries)) => entries.iter().map(|(_, value)| value).collect(),
        (Some(Function::Batch), Value::List(steps)) => {
            steps.iter().filter_map(|step| Parts::from_map(step)?.take("value")).collect()
        }
        (_, argument) => Vec::from_iter(argument_parts(argument).take("value")),
    }
}

fn wraps_entries(answer: &Value) -> bool {
    matches!(
        Parts::from_map(answer).and_then(|mut parts| parts.take("value")),
        Some(Value::List(_) | Value::Map(_) | Value::Nil)
    )
}

fn function_named(name: &str) -> Result<Function, String> {
    Function::named(name).ok_or_else(|| format!("found `{name}`, expected one of {}", FUNCTIONS.join(", ")))
}

/// A document may have a field `value` too, so it takes a condition to show that an argument has parts.
fn argument_parts(argument: &Value) -> Parts<'_> {
    Parts::new(argument, STORE_CONDITIONS)
}

fn read(mut answer: Parts<'_>) -> Result<Seen, String> {
    let mut seen = seen(&mut answer, "value")?;
    seen.tags = answer.tags(Tag::name)?.tags;
    answer.finish("answer").map(|()| seen)
}

/// The value under this name, and whether the key existed.
fn seen(answer: &mut Parts<'_>, name: &str) -> Result<Seen, String> {
    let exists = answer.truth("existed")?;
    let value = match (answer.take(name), exists) {
        (Some(value), Some(false)) if is_zero(value) => Some(&Value::Nil),
        (value, _) => value,
    };
    Ok(Seen { exists, value: value.map(Word::from), ..Seen::default() })
}

/// Adds an operation on one key.
fn access(
    request: &mut Request,
    function: Function,
    key: Word,
    mut argument: Parts<'_>,
    answer: Option<Parts<'_>>,
) -> Result<(), String> {
    let mut conditions = conditions(&mut argument)?;
    let value = argument.take("value").unwrap_or(&Value::Nil);
    argument.finish("argument")?;

    let change = match (function, value) {
        // Jepsen repeats the result of a read in its invocation.
        (Function::Get | Function::Exists, _) => Change::None,
        (Function::Delete, _) if is_zero(value) => Change::Delete,
        (Function::Put | Function::Swap, _) => Change::to(value),
        (Function::Cas, _) if !conditions.is_empty() => Change::to(value),
        (Function::Cas, _) if let Some((expected, new)) = value.as_pair() => {
            conditions.push(Seen::holding(expected));
            Change::to(new)
        }
        (Function::PutIfAbsent, _) => {
            conditions.push(Seen::existing(false));
            Change::to(value)
        }
        (Function::Increment, Value::Nil) => Change::Add(1),
        (Function::Decrement, Value::Nil) => Change::Add(-1),
        (Function::Increment, Value::Int(amount)) => Change::Add(*amount),
        (Function::Decrement, Value::Int(amount)) => Change::Add(amount.wrapping_neg()),
        (Function::Append, Value::Text(tail)) => Change::Append(tail.clone()),
        _ => return Err(format!("it cannot have {value} as its argument")),
    };
    request.conditions.extend(conditions.into_iter().map(|seen| (key.clone(), seen)));

    let is_refused = request.applied == Some(false);
    let mut access = Access::new(key, if is_refused { Change::None } else { change });
    match (function, answer) {
        (_, None) => {}
        (Function::Get, Some(answer)) => access.before = read(answer)?,
        (Function::Exists, Some(mut answer)) => {
            let exists = answer.truth("value")?;
            access.before = read(answer)?;
            if exists.zip(access.before.exists).is_some_and(|(result, existed)| result != existed) {
                return Err("found `existed` beside the opposite result".to_owned());
            }
            access.before.exists = Some(access.before.exists.or(exists).ok_or("expected true or false as its result")?);
        }
        (_, Some(mut answer)) => {
            let counted = answer.0.iter().find(|(name, _)| matches!(*name, "value" | "previous"));
            if let (true, Some((_, several @ (Value::List(_) | Value::Map(_))))) = (function.is_counting(), counted) {
                return Err(format!("expected the number of one counter as its result, found {several}"));
            }
            // A store that refuses or deletes has nothing to say about the new content.
            if !access.change.leaves_value() {
                answer.0.retain(|(name, value)| !is_zero(value) || matches!(*name, "existed" | "previous"));
            }
            access.before = seen(&mut answer, "previous")?;
            access.after = read(answer)?;
            if access.change == Change::Delete {
                // These are the tags of a tombstone.
                access.after.tags = Default::default();
            }
        }
    }

    if is_refused { &mut request.otherwise } else { &mut request.actions }.push(access.into());
    Ok(())
}

fn conditions(argument: &mut Parts<'_>) -> Result<Vec<Seen>, String> {
    let mut conditions = Vec::new();
    conditions.extend(argument.take("if_value").map(Seen::holding));
    for (name, exists) in [("if_absent", false), ("if_present", true)] {
        conditions.extend((argument.truth(name)? == Some(true)).then(|| Seen::existing(exists)));
    }
    conditions.extend(Some(argument.tags(Tag::condition)?).filter(|tags| *tags != Seen::default()));
    Ok(conditions)
}
