//! Extracts an operation from the records of different tools.

use serde_json::{Map, Value, json};

use super::super::call_arguments::split;
use super::super::column::{Column, has_result, is_function};
use super::flattened::flattened;
use super::times::{Field, Span};
use super::versions::with_versions;
use crate::problem::{Problem, quoted};
use crate::records::outcome::{Answer, EXPECTED, is_error};
use crate::records::{self, Moment, Times};
use crate::renaming::Renaming;

/// The renaming, time parser and source record needed to parse one operation.
pub(super) struct Context<'a> {
    pub renaming: &'a Renaming,
    pub times: &'a mut Times,
    /// All fields, also the unknown ones.
    pub record: &'a records::Record<'a>,
}

impl Context<'_> {
    fn moment(&mut self, field: Field<'_>) -> Result<Moment, Problem> {
        let named = self.record.fields.iter().find(|named| named.name == field.name);
        field.moment(named.map_or(field.name, |named| named.written()), self.times)
    }

    /// Advises to give this name to each unknown field whose content fits.
    fn advise(&self, problem: impl Into<Problem>, new: &str, fits: fn(&str) -> bool) -> Problem {
        let fitting =
            self.record.fields.iter().filter(|named| Column::of(&named.name).is_none() && fits(&named.cell.text()));
        fitting.take(2).fold(problem.into(), |problem, named| problem.or_rename([(named.written(), new)]))
    }
}

/// An operation with its start and end.
pub(super) struct Record {
    pub client: Value,
    pub span: Span,
    function: String,
    key: Option<Value>,
    argument: Value,
    pub output_value: Value,
    /// The outcome: `ok`, `fail` or `info`.
    pub outcome: &'static str,
    /// The time of the call as the source writes it.
    pub written: Option<String>,
    pub ends_with_commit: bool,
}

/// Finds out whether the values of all operations are pairs of a key and a value.
#[derive(Default)]
pub(super) struct Pairs {
    reads: u32,
    writes: u32,
    /// True if the first item of some written pair is not the client. Otherwise, pairs may be values that clients make
    /// unique with their own number: `[client, 7]`.
    have_keys: bool,
    /// True if some value is not a pair, or if a key has its own field.
    have_exceptions: bool,
}

pub(super) fn plain(name: &Value) -> String {
    name.as_str().map_or_else(|| name.to_string(), str::to_owned)
}

impl Pairs {
    pub fn record(&mut self, record: &Record) {
        let is_read = record.is_read();
        let value = if is_read { &record.output_value } else { &record.argument };
        match value.as_array().map(Vec::as_slice) {
            Some([key, _]) if matches!(key, Value::Number(_) | Value::String(_)) && record.key.is_none() => {
                *if is_read { &mut self.reads } else { &mut self.writes } += 1;
                self.have_keys |= !is_read && plain(key) != plain(&record.client);
            }
            _ if is_read && value.is_null() && record.outcome != "ok" => {}
            _ => self.have_exceptions = true,
        }
        self.have_exceptions |= !is_read && !matches!(&*record.function, "write" | "put" | "append");
    }

    pub fn contain_keys(&self) -> bool {
        self.reads > 0 && self.writes > 0 && self.have_keys && !self.have_exceptions
    }
}

/// One of the two events of an operation, in Porcupine's event format.
pub(super) enum CallEvent {
    Call { id: String, input: Value },
    Return { id: String, output: Value },
}

impl CallEvent {
    /// Parses an event. Returns `None` if the object is not one.
    pub fn of(object: &Map<String, Value>) -> Option<CallEvent> {
        let (kind, id) = (field(object, &["kind"])?, field(object, &["id"])?.to_string());
        let value = field(object, &["value"]).cloned().unwrap_or_default();
        let is_return = match kind {
            Value::Bool(is_return) => *is_return,
            Value::Number(number) => number.as_u64()? == 1,
            Value::String(kind) if ["call", "callevent", "invoke"].contains(&&*kind.to_ascii_lowercase()) => false,
            Value::String(kind) if ["return", "returnevent"].contains(&&*kind.to_ascii_lowercase()) => true,
            _ => return None,
        };
        Some(if is_return { CallEvent::Return { id, output: value } } else { CallEvent::Call { id, input: value } })
    }
}

/// The client that an object names, or null.
pub(super) fn client(object: &Map<String, Value>) -> Value {
    let named = object.iter().find(|(name, _)| Column::named(name) == Some(Column::Process));
    named.map(|(_, client)| client.clone()).unwrap_or_default()
}

impl Record {
    /// Parses an object that describes a whole operation.
    pub fn of(object: &Map<String, Value>, context: &mut Context<'_>) -> Result<Record, Problem> {
        let client = client(object);
        // If the record also names a function, its input is only the argument.
        let has_function = object.keys().any(|name| Column::named(name) == Some(Column::Function));
        let input = field(object, &["input"]).filter(|input| input.is_object() || !has_function);
        if let (Some(input), Some(call)) = (input, field(object, &["call"])) {
            let output = field(object, &["output"]).unwrap_or(&Value::Null);
            let returned = field(object, &["return"]).filter(|returned| !returned.is_null());
            let returned = returned.map(|returned| context.moment(Field::new("return", returned))).transpose()?;
            let span = Span::Between(context.moment(Field::new("call", call))?, returned);
            let record = Record::of_call(client, input, output, span, context.renaming);
            return record.with_status([Some(object), output.as_object()], context.renaming);
        }
        if let (Some(start), Some(commit), Some(accesses)) =
            (field(object, &["sts"]), field(object, &["cts"]), field(object, &["ops"]))
        {
            return Record::of_transaction(object, [start, commit], accesses, context.times);
        }
        match flattened(object) {
            Some(object) => Record::of_fields(client, &object, context),
            None => Record::of_fields(client, object, context),
        }
    }

    /// Applies a status that stands beside the input, or in the output.
    fn with_status(self, objects: [Option<&Map<String, Value>>; 2], renaming: &Renaming) -> Result<Record, Problem> {
        let status = objects.into_iter().flatten().find_map(|object| field(object, &["status", "outcome"]));
        let Some(word) = status.filter(|status| !status.is_null() && self.outcome == "ok").map(plain) else {
            return Ok(self);
        };
        let answer = Answer::of(Some(renaming.of(&word)), false, None, has_result(&self.function));
        let answer = answer.ok_or_else(|| format!("found `{word}` as a status: expected {EXPECTED}"))?;
        Ok(Record { outcome: answer.event_type().name(), ..self })
    }

    /// Parses a transaction of Chronos, with operations such as `{"t":"w","k":7,"v":1}`.
    fn of_transaction(
        object: &Map<String, Value>,
        [start, commit]: [&Value; 2],
        accesses: &Value,
        times: &mut Times,
    ) -> Result<Record, Problem> {
        let wrong =
            || format!("found {accesses} as the operations of a transaction: expected {{\"t\":\"w\",\"k\":7,\"v\":1}}");
        let access = |access: &Value| {
            let word = match access.get("t")?.as_str()? {
                "a" => "append",
                word @ ("r" | "w" | "append") => word,
                _ => return None,
            };
            let value = access.get("v").unwrap_or(&Value::Null);
            // Version 0 is the initial value.
            let value = if word == "r" && *value == 0 { &Value::Null } else { value };
            Some(json!([word, access.get("k")?, value]))
        };
        let accesses: Option<Vec<Value>> = accesses.as_array().ok_or_else(wrong)?.iter().map(access).collect();
        let accesses = Value::from(accesses.ok_or_else(wrong)?);
        Ok(Record {
            client: field(object, &["sid"]).cloned().unwrap_or_default(),
            span: Span::Between(
                Field::new("sts", start).hybrid_moment(times)?,
                Some(Field::new("cts", commit).hybrid_moment(times)?),
            ),
            function: "txn".to_owned(),
            key: None,
            argument: accesses.clone(),
            output_value: accesses,
            outcome: "ok",
            written: None,
            ends_with_commit: true,
        })
    }

    /// Parses a record without separate input and output objects.
    fn of_fields(client: Value, object: &Map<String, Value>, context: &mut Context<'_>) -> Result<Record, Problem> {
        let find = |column: Column| {
            let known = |name: &str| Column::with_unit(name).filter(|(known, _)| *known == column);
            let found = object.iter().find_map(|(name, value)| Some(Field { name, value, unit: known(name)?.1 }));
            found.filter(|field| !field.value.is_null())
        };
        let holds_outcomes = holds_outcome(object);
        let value = |column| match column {
            Column::Type if holds_outcomes => {
                find(Column::Type).or_else(|| find(Column::Result)).map(|outcome| outcome.value.clone())
            }
            Column::Result if holds_outcomes => None,
            column => find(column).map(|field| field.value.clone()),
        };
        let function = value(Column::Function).and_then(|function| function.as_str().map(str::to_ascii_lowercase));
        let function = function.ok_or_else(|| without_function(context, find(Column::Function)))?;
        let function = context.renaming.of(&function).to_owned();
        let (start, end) = (find(Column::Start), find(Column::End));
        let span = span_of([start, end, find(Column::Duration)], context)?;
        let (first, others) = arguments_of(object, &function);
        let (held, result) = (pair_of(object).or_else(|| value(Column::Value)).or(others), value(Column::Result));
        let returns_value = has_result(&function);
        // The only value of a read is its result.
        let has_one_value = result.is_none();
        let (argument, output_value) = match result {
            Some(result) if function == "txn" => (held.unwrap_or_default(), result),
            Some(result) => (held.unwrap_or_default(), if returns_value { result } else { Value::Null }),
            None if returns_value && function != "txn" => (Value::Null, held.unwrap_or_default()),
            None => (held.clone().unwrap_or_default(), held.unwrap_or_default()),
        };
        let output_value = if returns_value { output_value } else { argument.clone() };
        let argument = if has_one_value { without_offsets(argument) } else { argument };
        // A compare-and-set with `"result":false` found another value.
        let truth = || value(Column::Result).filter(|_| !returns_value).and_then(|result| truth_in(&result));
        let status = value(Column::Type).or_else(|| value(Column::Success)).or_else(truth).map(|word| plain(&word));
        let error = value(Column::Error).map(|error| plain(&error)).filter(|error| is_error(error));
        let word = status.as_deref().map(|word| context.renaming.of(word));
        let Some(answer) = Answer::of(word, value(Column::Type).is_none(), error.as_deref(), returns_value) else {
            let name = [Column::Type, Column::Success, Column::Result]
                .into_iter()
                .find_map(find)
                .map_or("type", |field| field.name);
            return Err(format!("found `{}` in `{name}`: expected {EXPECTED}", word.unwrap_or_default()).into());
        };
        let is_answered = status.is_some() || returns_value && function != "txn" && !output_value.is_null();
        if answer != Answer::Unknown && is_answered && matches!(span, Span::Between(_, None)) {
            let problem =
                "found an operation with an answer, but without an end: expected `end` or a duration".to_owned();
            return Err(context.advise(problem, "end", |text| Moment::of(text, None).is_some()));
        }
        let output_value = if answer == Answer::NotFound { Value::Null } else { output_value };
        let outcome = answer.event_type().name();
        let written = start.or(end).map(|time| plain(time.value));
        let key = value(Column::Key).or(first);
        Ok(Record { client, span, function, key, argument, output_value, outcome, written, ends_with_commit: false })
    }

    /// Combines the input and the output of an operation.
    pub fn of_call(client: Value, input: &Value, output: &Value, span: Span, renaming: &Renaming) -> Record {
        let of = |value: &Value, names: &[&str]| field(value.as_object()?, names).cloned();
        // etcd's robustness tests record whole requests and responses, which the etcd model interprets.
        let is_etcd = ["Txn", "Range", "LeaseGrant"].iter().all(|name| input.get(name).is_some());
        if is_etcd {
            let is_unknown = of(output, &["error"]).is_some_and(|error| error != "") || output.is_null();
            let (key, function) = (None, "etcd".to_owned());
            let outcome = if is_unknown { "info" } else { "ok" };
            let (argument, output_value) = (without_nulls(input), without_nulls(output));
            let (written, ends_with_commit) = (None, false);
            return Record { client, span, function, key, argument, output_value, outcome, written, ends_with_commit };
        }
        let function = match of(input, &["op", "f", "kind", "type", "operation", "method", "name"]) {
            Some(Value::String(name)) => name.to_ascii_lowercase(),
            Some(Value::Number(number)) => {
                let known = number.as_u64().and_then(|number| ["get", "put", "append"].get(number as usize).copied());
                known.map_or_else(|| number.to_string(), str::to_owned)
            }
            // The register of Porcupine's documentation: `{"Op":false,"Value":100}` writes, and `{"Op":true}` reads.
            Some(Value::Bool(is_read)) => if is_read { "get" } else { "put" }.to_owned(),
            _ => input.as_str().unwrap_or("unknown").to_owned(),
        };
        let function = renaming.of(&function).to_owned();
        let pair = input.as_object().and_then(pair_of);
        let is_read = matches!(&*function, "get" | "read");
        let (first, others) = input.as_object().map_or((None, None), |input| arguments_of(input, &function));
        let argument =
            pair.or_else(|| of(input, &["value", "arg"])).or(others).filter(|_| !is_read).unwrap_or_default();
        let output_value = match output {
            Value::Object(_) => of(output, &["value", "result"]),
            Value::Null => None,
            plain => Some(plain.clone()),
        };
        let error = of(output, &["err", "error"]).and_then(|error| error.as_str().map(str::to_ascii_lowercase));
        let says = |names: &[&str], truth: bool| of(output, names) == Some(Value::Bool(truth));
        // For a read, `ok: false` means that it found nothing. Other functions that return a result may return false.
        let is_refused = !has_result(&function) && (says(&["ok", "success"], false) || *output == Value::Bool(false));
        let outcome = match error.as_deref() {
            _ if says(&["unknown"], true) => "info",
            error if !error.is_some_and(is_error) && is_refused => "fail",
            error if !error.is_some_and(is_error) || error == Some("errnokey") => "ok",
            // A server that is not the leader does nothing. After any other error, the operation may have taken effect.
            Some("errwrongleader" | "errwronggroup") => "fail",
            _ => "info",
        };
        let output_value = if has_result(&function) { output_value.unwrap_or_default() } else { argument.clone() };
        let (key, written) = (of(input, &["key"]).or(first), None);
        let versioned = with_versions(&function, input, output, error.as_deref());
        let (argument, output_value, outcome) = match versioned {
            Some((argument, result, is_answer)) => (argument, result, if is_answer { "ok" } else { outcome }),
            None => (argument, output_value, outcome),
        };
        Record { client, span, function, key, argument, output_value, outcome, written, ends_with_commit: false }
    }

    pub fn is_read(&self) -> bool {
        matches!(&*self.function, "read" | "get")
    }

    /// The invocation and completion events as JSON, without the time and the process.
    pub fn lines(&self) -> (Box<str>, Box<str>) {
        let line = |kind: &str, value: &Value| {
            let key = self.key.as_ref().map(|key| format!(",\"key\":{key}")).unwrap_or_default();
            format!(",\"type\":\"{kind}\",\"f\":{}{key},\"value\":{value}}}", json!(self.function)).into_boxed_str()
        };
        (line("invoke", &self.argument), line(self.outcome, &self.output_value))
    }
}

/// The span of an operation with two of its start, its end and its duration, or with only a start.
fn span_of([start, end, length]: [Option<Field<'_>>; 3], context: &mut Context<'_>) -> Result<Span, Problem> {
    let unit = length.filter(|length| length.is_in_nanoseconds()).map(|_| 1);
    let mut moment = |field: Field<'_>| {
        let is_whole = || plain(field.value).bytes().all(|byte| byte.is_ascii_digit());
        context.moment(Field { unit: field.unit.or(unit.filter(|_| is_whole())), ..field })
    };
    let (called, returned) = (start.map(&mut moment).transpose()?, end.map(&mut moment).transpose()?);
    if let (Some(start), Some(end), true) =
        (start, end, called.zip(returned).is_some_and(|(call, back)| back.is_before(call)))
    {
        let (begun, ended) = (plain(start.value), plain(end.value));
        return Err(format!("found `{}` {ended} before `{}` {begun}: expected it later", end.name, start.name).into());
    }
    Ok(match (called, returned, length) {
        (Some(called), None, Some(length)) => Span::From(called, length.duration()?),
        (None, Some(returned), Some(length)) => Span::Until(returned, length.duration()?),
        (Some(called), returned, _) => Span::Between(called, returned),
        (None, ..) => {
            let named = context.record.fields.iter().find(|named| Column::of(&named.name) == Some(Column::Start));
            let name = named.map_or("start", |named| named.written());
            return Err(format!("found nothing in `{name}`: expected the time of the call").into());
        }
    })
}

/// The problem of a record without the name of its function.
fn without_function(context: &Context<'_>, found: Option<Field<'_>>) -> Problem {
    if let Some(Field { name, .. }) = found.filter(|field| field.value.is_object()) {
        let pandas = "as pandas writes them with `to_json(orient=\"records\")`";
        return format!("found an object in `{name}`: expected an object for each operation, {pandas}").into();
    }
    let names = quoted(context.record.fields.iter().map(|named| named.written()));
    let problem = format!(
        "found no `op` among {names}: expected an operation with `op`, `start` and `end`, or `input` and `call`"
    );
    context.advise(problem, "op", is_function)
}

/// The expected and new value of a compare-and-set, if the object names them separately.
fn pair_of(object: &Map<String, Value>) -> Option<Value> {
    let (old, new) = (field(object, &["old", "from", "expected"])?, field(object, &["new", "to"])?);
    Some(json!([old, new]))
}

pub(super) fn field<'a>(object: &'a Map<String, Value>, names: &[&str]) -> Option<&'a Value> {
    names
        .iter()
        .find_map(|name| object.iter().find(|(field, _)| field.eq_ignore_ascii_case(name)))
        .map(|(_, value)| value)
}

/// Removes the fields without a value, which are most of those that etcd's tests record.
fn without_nulls(value: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.iter().filter(|(_, value)| !value.is_null());
            Value::Object(fields.map(|(name, value)| (name.clone(), without_nulls(value))).collect())
        }
        Value::Array(items) => items.iter().map(without_nulls).collect(),
        plain => plain.clone(),
    }
}

/// True for an operation whose `result` is its outcome, `{"value":1,"result":"ok"}`: another field has its value.
fn holds_outcome(object: &Map<String, Value>) -> bool {
    let of =
        |wanted: Column| object.iter().find(|(name, _)| Column::named(name) == Some(wanted)).map(|(_, value)| value);
    let is_outcome = of(Column::Result)
        .and_then(Value::as_str)
        .is_some_and(|result| result != "0" && Answer::named(result).is_some());
    is_outcome && of(Column::Value).is_some_and(|value| !value.is_null() || of(Column::Type).is_none())
}

/// Derives the argument of operations on a log from their result, by removing the offsets: `["send","k",[0,7]]` becomes
/// `["send","k",7]`.
fn without_offsets(answer: Value) -> Value {
    let Value::Array(parts) = answer else { return answer };
    let argument = |part: Value| match part.as_array().map(Vec::as_slice) {
        Some([word, key, Value::Array(place)]) if word == "send" && place.len() == 2 => json!([word, key, place[1]]),
        _ => part,
    };
    parts.into_iter().map(argument).collect()
}

/// The key and the other arguments of a call whose arguments are recorded together.
fn arguments_of(object: &Map<String, Value>, function: &str) -> (Option<Value>, Option<Value>) {
    match field(object, &["args", "arguments", "params"]) {
        Some(Value::Array(items)) => {
            let (key, mut others) = split(function, items.clone());
            (key, if others.len() > 1 { Some(others.into()) } else { others.pop() })
        }
        Some(Value::Object(fields)) => {
            let of = |column| {
                let named = fields.iter().find(|(name, _)| Column::named(name) == Some(column));
                named.map(|(_, value)| value.clone())
            };
            (of(Column::Key), pair_of(fields).or_else(|| of(Column::Value)))
        }
        other => (None, other.cloned()),
    }
}

/// Returns a result that is a boolean, or the only boolean field of a result: `{"swapped":false}`.
fn truth_in(result: &Value) -> Option<Value> {
    let Value::Object(fields) = result else { return Some(result.clone()).filter(Value::is_boolean) };
    let mut truths = fields.values().filter(|value| value.is_boolean());
    truths.next().filter(|_| truths.next().is_none()).cloned()
}
