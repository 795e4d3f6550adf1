//! Reader for formats that record whole operations: client, input, output, start and end.
//!
//! ```text
//! {"ClientId":0,"Input":{"Op":"put","Key":"x","Value":"1"},"Call":10,"Output":{},"Return":20}      Porcupine's operations
//! {"ClientId":0,"Kind":false,"Value":{"Op":"get","Key":"x"},"Id":0}                               Porcupine's events
//! {"client":0,"op":"write","key":"x","value":1,"start":10,"end":20}                               records, and rows of tables
//! {"sid":1,"tid":1,"sts":{"p":10,"l":0},"cts":{"p":20,"l":0},"ops":[{"t":"w","k":5,"v":31}]}       Chronos's transactions
//! ```
//!
//! Numeric operations are those of the key-value labs: 0 is `get`, 1 `put` and 2 `append`.
//!
//! Events can be ordered only after all operations are known, so the text is read completely. Each operation is stored
//! as its two event lines, still without the time and the process.

pub(crate) mod flattened;
mod record;
mod times;
mod versions;

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::io::Write as _;
use std::rc::Rc;

use serde_json::{Map, Value, json};
use shakedown_history::ReadError;

use super::column::Column;
use super::first_object::{SEVERAL_ARRAYS, has_another_array};
use super::json::json_of;
use super::lines::value_of;
use super::moment;
use super::table::{Cell, Table};
use crate::origin::{Converted, Whole};
use crate::renaming::Renaming;
use record::{CallEvent, Pairs, Record, plain};
use times::{Moment, Scale, Span, Unit};

struct Call {
    client: Client,
    span: Span,
    /// The invocation and completion events as JSON, without the time and the process.
    invocation: Box<str>,
    completion: Box<str>,
}

/// A client as the source names it.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Client {
    Number(i64),
    Name(Rc<str>),
}

impl Client {
    /// The client as JSON. A number is not quoted, because readers are fastest with numbers.
    fn json(&self) -> String {
        match self {
            Client::Number(number) => number.to_string(),
            Client::Name(name) => json!(&**name).to_string(),
        }
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Client::Number(number) => number.fmt(f),
            Client::Name(name) => f.write_str(name),
        }
    }
}

/// The operations of a text.
#[derive(Default)]
struct Calls {
    calls: Vec<Call>,
    names: HashSet<Rc<str>>,
    /// One of the first times as the source writes it.
    time: Option<Box<str>>,
    /// The renaming that would give a unit to the times beside durations.
    without_unit: Option<String>,
    /// Calls that have not returned, by id.
    open: HashMap<String, (Value, Value, Moment)>,
    /// The number of events so far, which serves as the time for formats without timestamps.
    events: u64,
    bytes: usize,
    pairs: Pairs,
}

/// Converts operations in JSON to events in time order, one JSON object per line.
pub(crate) fn events(text: &[u8], whole: &Whole<'_>) -> Result<Converted, ReadError> {
    let (mut calls, mut hours) = (Calls::default(), TimesOfDay::default());
    let renaming = whole.origin.renaming;
    let mut at = 0;
    loop {
        // The objects may be separate values, an array, or an array that is a field of an object.
        let is_between = |byte: &&u8| byte.is_ascii_whitespace() || matches!(byte, b'[' | b']' | b',');
        let between = text[at..].iter().take_while(is_between).count();
        let is_over =
            text[at..at + between].contains(&b']') && matches!(text.get(at + between), None | Some(b'}' | b'"'));
        at += between;
        if is_over {
            if std::str::from_utf8(&text[at..]).is_ok_and(|rest| has_another_array(rest, renaming)) {
                return Err(whole.malformed(text, at, SEVERAL_ARRAYS));
            }
            break;
        }
        let mut objects = serde_json::Deserializer::from_slice(&text[at..]).into_iter::<Map<String, Value>>();
        let Some(object) = objects.next() else { break };
        let added = object.map_err(|error| format!("expected an operation with `input` and `call`: {error}"));
        let add = |object: Map<String, Value>| {
            let is_time =
                |name: &str| matches!(Column::with_unit(renaming.of(name)), Some((Column::Start | Column::End, _)));
            let mut texts = object.iter().filter_map(|(name, text)| Some((name, text.as_str()?)));
            if texts.any(|(name, text)| text.contains(':') && is_time(name) && hours.pass_midnight(text)) {
                return Err(PAST_MIDNIGHT.to_owned());
            }
            calls.add(&renaming.fields(object), renaming)
        };
        added.and_then(add).map_err(|problem| whole.malformed(text, at, problem))?;
        whole.fits(text.len() + calls.bytes)?;
        at += objects.byte_offset();
    }
    calls.into_events(text.len(), whole)
}

/// Converts the rows of a table to events.
pub(crate) fn events_of_rows(text: &[u8], table: &Table, whole: &Whole<'_>) -> Result<Converted, ReadError> {
    let rows = std::str::from_utf8(text);
    let rows =
        rows.map_err(|error| whole.malformed(text, error.valid_up_to(), "found a byte that is not valid UTF-8"))?;
    let table = table.clone().above(rows);
    let (mut calls, mut hours) = (Calls::default(), TimesOfDay::default());
    let (mut end, mut has_begun) = (0, false);
    // `reads` counts other operations, then reads. `answers` counts the reads with a value.
    let (mut reads, mut answers) = ([0_u64; 2], 0);
    for line in rows.split_inclusive('\n') {
        let at = end;
        end += line.len();
        has_begun |= table.is_header(line);
        if !has_begun {
            continue;
        }
        let row = table.row(line.trim_end()).map_err(|problem| whole.malformed(text, at, problem.sentence))?;
        let (mut object, mut known) = (Map::new(), Vec::new());
        let (mut is_read, mut has_value) = (false, false);
        for Cell { column, unit, name, text: cell } in row {
            let cell = cell.trim();
            // An empty start is kept, because the error names its column.
            if known.contains(&column) || cell.is_empty() && !matches!(column, Column::Value | Column::Start) {
                continue;
            }
            known.push(column);
            let value = match column {
                _ if cell.is_empty() => Value::Null,
                Column::Start | Column::End if hours.pass_midnight(cell) => {
                    return Err(whole.malformed(text, at, PAST_MIDNIGHT));
                }
                Column::Duration if unit.is_some() => cell.parse::<f64>().map_or_else(|_| cell.into(), Value::from),
                Column::Start | Column::End | Column::Duration => cell.into(),
                Column::Function | Column::Type | Column::Process => cell.trim_start_matches(':').into(),
                _ => json_of(&value_of(cell)),
            };
            is_read |= column == Column::Function && matches!(value.as_str(), Some("read" | "get" | "READ" | "GET"));
            has_value |= matches!(column, Column::Value | Column::Result) && !value.is_null();
            object.insert(name.to_owned(), value);
        }
        if !object.is_empty() {
            reads[usize::from(is_read)] += 1;
            answers += u64::from(is_read && has_value);
            let record = Record::of_fields(record::client(&object), &object, whole.origin.renaming);
            let added = record.and_then(|record| calls.push(record));
            added.map_err(|problem| whole.malformed(text, at, problem))?;
            whole.fits(text.len() + calls.bytes)?;
        }
    }
    if reads.iter().all(|count| *count > 0)
        && answers == 0
        && let Some(names) = table.without_result()
    {
        let problem =
            format!("found no read with a value, but the columns {names}: rename the one with the answers to `result`");
        return Err(whole.malformed(text, 0, problem));
    }
    calls.into_events(text.len(), whole)
}

/// True if each client ends an operation before it begins the next, with integer times read as nanoseconds. If the
/// integers have another unit, that reading makes operations far longer than the time between them.
fn are_apart(calls: &[Call]) -> bool {
    let mut clients: HashMap<&Client, Vec<(u64, Option<u64>)>> = HashMap::new();
    for call in calls {
        clients.entry(&call.client).or_default().push(call.span.times(Scale::Nanoseconds(1)));
    }
    clients.values_mut().for_each(|times| times.sort_unstable());
    let mut pairs = clients.values().flat_map(|times| times.windows(2)).peekable();
    pairs.peek().is_some() && pairs.all(|pair| pair[0].1.is_some_and(|end| end <= pair[1].0))
}

const PAST_MIDNIGHT: &str = "found times of day that pass midnight: expected times with their date";

/// The earliest and the latest time of day in a text without dates.
#[derive(Default)]
struct TimesOfDay(Option<(u64, u64)>);

impl TimesOfDay {
    /// Records a cell. Returns true if the times are so far apart that a day must have ended between them.
    fn pass_midnight(&mut self, cell: &str) -> bool {
        const HALF_DAY: u64 = 12 * 3_600_000_000_000;
        let Some(time) = moment::of_text(cell).filter(|time| *time < 2 * HALF_DAY && cell.contains(':')) else {
            return false;
        };
        let (first, last) = self.0.map_or((time, time), |(first, last)| (first.min(time), last.max(time)));
        self.0 = Some((first, last));
        last - first > HALF_DAY
    }
}

impl Calls {
    /// Adds an object, which is either an operation or one of its two events.
    fn add(&mut self, object: &Map<String, Value>, renaming: &Renaming) -> Result<(), String> {
        let record = match CallEvent::of(object) {
            Some(CallEvent::Call { id, input }) => {
                let moment = self.next_event();
                let client = record::client(object);
                if self.open.insert(id.clone(), (client, input, moment)).is_some() {
                    return Err(format!("found a second call of operation {id}: expected each id once"));
                }
                return Ok(());
            }
            Some(CallEvent::Return { id, output }) => {
                let Some((client, input, called)) = self.open.remove(&id) else {
                    return Err(format!("found the return of operation {id} without a call before it"));
                };
                Record::of_call(client, &input, &output, Span::Between(called, Some(self.next_event())), renaming)
            }
            None => Record::of(object, renaming)?,
        };
        self.push(record)
    }

    fn named(&mut self, name: &str) -> Client {
        if let Some(name) = self.names.get(name) {
            return Client::Name(name.clone());
        }
        let name: Rc<str> = name.into();
        self.names.insert(name.clone());
        Client::Name(name)
    }

    fn next_event(&mut self) -> Moment {
        self.events += 1;
        Moment { time: self.events - 1, unit: Unit::Unknown }
    }

    fn push(&mut self, record: Record) -> Result<(), String> {
        if let Span::Between(called, Some(returned)) = record.span
            && record.span.is_reversed()
        {
            return Err(format!("found a return at {} before its call at {}", returned.time, called.time));
        }
        let client = match &record.client {
            Value::Null => Client::Number(0),
            client => match plain(client).parse() {
                Ok(number) if number >= 0 => Client::Number(number),
                Ok(number) => self.named(&format!("client {number}")),
                Err(_) => self.named(&plain(client)),
            },
        };
        if self.time.is_none() {
            self.time = record.written.as_deref().filter(|time| time.parse() != Ok(0.0)).map(Box::from);
        }
        self.pairs.record(&record);
        let (invocation, completion) = record.lines();
        self.bytes += size_of::<Call>() + invocation.len() + completion.len();
        self.without_unit = self.without_unit.take().or(record.without_unit);
        self.calls.push(Call { client, span: record.span, invocation, completion });
        Ok(())
    }

    fn into_events(mut self, read: usize, whole: &Whole<'_>) -> Result<Converted, ReadError> {
        for (client, input, called) in std::mem::take(&mut self.open).into_values() {
            let span = Span::Between(called, None);
            let record = Record::of_call(client, &input, &Value::Null, span, whole.origin.renaming);
            self.push(record).map_err(|problem| whole.malformed(&[], 0, problem))?;
        }
        let Calls { calls, events, bytes, pairs, time: written, without_unit, .. } = self;
        if pairs.contain_keys() {
            let problem =
                "found pairs as values, which may be values or keys with their values: name keys in a field `key`";
            return Err(whole.malformed(&[], 0, problem));
        }
        let Some(scale) = Scale::of(calls.iter().map(|call| call.span), || are_apart(&calls)) else {
            let renaming = without_unit.unwrap_or_default();
            let problem = format!(
                "found times that may have several units beside durations: `--rename {renaming}` names one, for example"
            );
            return Err(whole.malformed(&[], 0, problem));
        };
        // An operation that is called at the moment another returns overlaps with it.
        let mut moments: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * calls.len());
        for (at, call) in calls.iter().enumerate() {
            let (called, returned) = call.span.times(scale);
            moments.push((called, false, at));
            moments.extend(returned.map(|returned| (returned, true, at)));
        }
        moments.sort_unstable();
        whole.fits(read + 2 * bytes + moments.len() * size_of::<(u64, bool, usize)>())?;
        let (mut busy, mut split) = (HashSet::new(), 1);
        let mut processes: Vec<Option<Client>> = vec![None; calls.len()];
        let mut lines = Vec::with_capacity(bytes);
        for (time, is_return, at) in moments {
            let call = &calls[at];
            if !is_return {
                // A client with several open operations is split into several processes.
                let is_free = busy.insert(call.client.clone());
                split += u32::from(!is_free);
                processes[at] = is_free.then(|| call.client.clone());
                processes[at].get_or_insert_with(|| Client::Name(format!("{}/{split}", call.client).into()));
            } else if let Some(client) = processes[at].as_ref() {
                busy.remove(client);
            }
            let process = processes[at].as_ref().map(Client::json);
            let process = process.as_deref().unwrap_or("null");
            let fields = if is_return { &call.completion } else { &call.invocation };
            // Formats without timestamps have only an order.
            let time = if events == 0 { format!("\"time\":{time},") } else { String::new() };
            writeln!(lines, "{{{time}\"process\":{process}{fields}").expect("writing to a vector succeeds");
        }
        if calls.is_empty() {
            lines.extend_from_slice(b"[]");
        }
        Ok(Converted { lines, time: written.filter(|_| events == 0) })
    }
}
