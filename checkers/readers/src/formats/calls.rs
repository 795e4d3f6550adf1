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

use super::column::{Column, VOCABULARY, is_function, suspicions};
use crate::account::Account;
use crate::origin::Whole;
use crate::problem::{Problem, quoted};
use crate::records::{
    self, Cell, Fields, Lexicon, Meaning, Model, Moment, Rejection, Suspicion, Tally, Times, Vocabulary, json_of,
};
use crate::renaming::Renaming;
use crate::source::text::Text;
use record::{CallEvent, Context, Pairs, Record, plain};
use times::Span;

static OF_OPERATIONS: Vocabulary = Vocabulary { is_ordered_by_time: true, ..VOCABULARY };

#[derive(Clone, Copy, PartialEq)]
enum Field {
    Of(Column),
    /// A field that holds the key or the times among other parts of an operation.
    Parts,
    /// A field with a part that only some formats have.
    Other,
}

impl records::Field for Field {
    const SUSPICIONS: &'static [Suspicion<Field>] = &suspicions(
        &[Field::Of(Column::Type), Field::Of(Column::Success)],
        &[Field::Of(Column::Key), Field::Parts],
        ("end", &[Field::Of(Column::End), Field::Of(Column::Duration), Field::Parts]),
    );

    fn number(self) -> u32 {
        if let Field::Of(column) = self { 2 + column as u32 } else { u32::from(self == Field::Parts) }
    }

    fn named(name: &str) -> Option<Meaning<Field>> {
        let field = match &*name.to_ascii_lowercase() {
            "args" | "arguments" | "params" | "ops" | "operations" | "request" | "req" => Field::Parts,
            "times" | "timing" | "timings" => Field::Parts,
            "id" | "kind" | "sts" | "cts" | "sid" | "tid" | "old" | "new" | "from" | "to" | "expected" => Field::Other,
            _ => Field::Of(Column::of(name).filter(|column| !matches!(column, Column::Time | Column::Index))?),
        };
        // Loggers and web servers use these names, too.
        let is_common = ["v", "k", "object", "method", "action", "thread", "session"].contains(&name);
        Some(Meaning { field, rank: usize::from(is_common), unit: None })
    }
}

/// Events in JSON Lines, converted from operations.
#[derive(Default)]
pub(crate) struct Converted {
    pub lines: Vec<u8>,
    /// One of the first times as the source writes it.
    pub time: Option<Box<str>>,
    /// True if the operations are transactions that end with their commit.
    pub has_commit_order: bool,
    pub has_bare_values: bool,
}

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
    renaming: Renaming,
    lexicon: Lexicon<Field>,
    times: Times,
    converted: Converted,
    /// The numbers of reads, and of those with a value.
    reads: (usize, usize),
    calls: Vec<Call>,
    names: HashSet<Rc<str>>,
    /// Calls that have not returned, by id.
    open: HashMap<String, (Value, Value, Moment)>,
    /// The number of events so far, which serves as the time for formats without timestamps.
    events: u64,
    bytes: usize,
    pairs: Pairs,
}

/// Converts the operations of a text to events in time order.
pub(crate) fn events(text: Text<'_>, whole: &Whole<'_>, account: &mut Account) -> Result<Converted, ReadError> {
    let (origin, unreadable) = (whole.origin, account.unreadable);
    let mut calls = Calls { renaming: origin.reader.renaming.clone(), ..Calls::default() };
    records::read_all(origin, text, whole.options, &OF_OPERATIONS, &mut calls, account)?;
    if let Some(error) = account.error().filter(|_| calls.calls.is_empty() && account.unreadable > unreadable) {
        return Err(error);
    }
    calls.finish(account).map_err(|problem| origin.refused(&problem))?;
    whole.fits(2 * calls.bytes + 2 * calls.calls.len() * size_of::<(u64, bool, usize)>())?;
    Ok(calls.into_events())
}

impl Model for Calls {
    fn add(&mut self, record: &records::Record<'_>, tally: &mut Tally) -> Result<(), Rejection> {
        let mut fields = self.lexicon.fields(record);
        fields.are_distinct()?;
        let columns = [Column::Process, Column::Function, Column::Key, Column::Value].map(Field::Of);
        let best = columns.map(|column| (column, fields.even_empty(column).map(|found| found.rank).min()));
        let has_kind = fields.all(Field::Other).any(|found| found.named.name.eq_ignore_ascii_case("kind"));
        fields.ignore(|found| {
            best.iter().any(|(column, rank)| found.field == *column && Some(found.rank) > *rank)
                || !has_kind && found.named.name == "id"
        });
        let object = object_of(&fields)?;
        self.converted.has_bare_values |= record.fields.first().is_some_and(|field| field.cell.is_bare());
        let context = &mut Context { renaming: &self.renaming, times: &mut self.times, record };
        let client = record::client(&object);
        let operation = match CallEvent::of(&object) {
            Some(CallEvent::Call { id, input }) if self.open.contains_key(&id) => {
                return Err(Problem::from(format!(
                    "found a second call of operation {id}, {input}: expected each id once"
                ))
                .into());
            }
            Some(CallEvent::Call { id, input }) => {
                let moment = self.next_event();
                self.open.insert(id, (client, input, moment));
                return Ok(());
            }
            Some(CallEvent::Return { id, output }) => {
                let without_call =
                    || Problem::from(format!("found the return of operation {id} without a call before it"));
                let (client, input, called) = self.open.remove(&id).ok_or_else(without_call)?;
                Record::of_call(client, &input, &output, Span::Between(called, Some(self.next_event())), &self.renaming)
            }
            None => Record::of(&object, context).map_err(|problem| rejection(problem, &fields))?,
        };
        let status = [Column::Type, Column::Success].map(Field::Of);
        let is_stated = status.iter().any(|field| fields.get(*field).is_some());
        let is_answered = !matches!(operation.span, Span::Between(_, None));
        tally.has_stated |= is_stated && operation.outcome == "ok";
        if !is_stated && is_answered && operation.outcome == "ok" && status.iter().any(|field| fields.has(*field)) {
            tally.first_unstated.get_or_insert(record.at);
        }
        fields.account(tally);
        self.push(&operation);
        Ok(())
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}

/// The known fields of a record. Of several names with one meaning, the first counts.
fn object_of(fields: &Fields<'_, Field>) -> Result<Map<String, Value>, Problem> {
    let mut object = Map::new();
    for found in &fields.known {
        let value = match (found.cell(), found.field) {
            (Cell::Json(json), _) => {
                serde_json::from_str(json).map_err(|error| format!("found {error} in `{}`", found.name()))?
            }
            // An empty start is kept, because the error names its column.
            (_, Field::Of(Column::Value | Column::Start)) if found.text.is_empty() => Value::Null,
            _ if found.text.is_empty() => continue,
            (_, Field::Of(Column::Value | Column::Result | Column::Key) | Field::Parts | Field::Other) => {
                json_of(&found.cell().value()?)
            }
            _ => found.text.trim_start_matches(':').into(),
        };
        object.entry(&*found.named.name).or_insert(value);
    }
    Ok(object)
}

/// A record with a function and a time is an operation, even a wrong one. With two other fields, it may be one.
fn rejection(problem: Problem, fields: &Fields<'_, Field>) -> Rejection {
    let has = |columns: &[Column]| columns.iter().filter(|column| fields.get(Field::Of(**column)).is_some()).count();
    let times = has(&[Column::Start, Column::End]);
    let names_function = fields.all(Field::Of(Column::Function)).any(|found| is_function(&found.text));
    let telling = times + usize::from(names_function) + has(&[Column::Key, Column::Value]);
    let has_more = telling + has(&[Column::Process, Column::Type, Column::Result]) >= 2 || fields.is_all_known();
    let has_parts = (fields.has(Field::Parts) || fields.has(Field::Other)) && fields.known.len() > 2;
    if names_function && times > 0 {
        Rejection::Wrong(problem)
    } else if telling > 0 && has_more || has_parts {
        Rejection::Partial(problem)
    } else {
        Rejection::Noise
    }
}

/// True if each client ends an operation before it begins the next, with integer times read as nanoseconds. If the
/// integers have another unit, that reading makes operations far longer than the time between them.
fn are_apart(calls: &[Call], times: &Times) -> bool {
    let mut clients: HashMap<&Client, Vec<(u64, Option<u64>)>> = HashMap::new();
    for call in calls {
        clients.entry(&call.client).or_default().push(call.span.times(times));
    }
    clients.values_mut().for_each(|times| times.sort_unstable());
    let mut pairs = clients.values().flat_map(|times| times.windows(2)).peekable();
    pairs.peek().is_some() && pairs.all(|pair| pair[0].1.is_some_and(|end| end <= pair[1].0))
}

impl Calls {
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
        Moment::Exact(self.events - 1)
    }

    fn push(&mut self, record: &Record) {
        let client = match &record.client {
            Value::Null => Client::Number(0),
            client => match plain(client).parse() {
                Ok(number) if number >= 0 => Client::Number(number),
                Ok(number) => self.named(&format!("client {number}")),
                Err(_) => self.named(&plain(client)),
            },
        };
        if self.converted.time.is_none() {
            self.converted.time = record.written.as_deref().filter(|time| time.parse() != Ok(0.0)).map(Box::from);
        }
        self.converted.has_commit_order |= record.ends_with_commit;
        self.reads.0 += usize::from(record.is_read());
        self.reads.1 += usize::from(record.is_read() && !record.output_value.is_null());
        self.pairs.record(record);
        let (invocation, completion) = record.lines();
        self.bytes += size_of::<Call>() + invocation.len() + completion.len();
        self.calls.push(Call { client, span: record.span, invocation, completion });
    }

    /// Applies the rules that need all operations, and decides the unit of their times.
    fn finish(&mut self, account: &mut Account) -> Result<(), Problem> {
        let mut open: Vec<_> = std::mem::take(&mut self.open).into_values().collect();
        open.sort_unstable_by_key(|(.., called)| self.times.nanoseconds(*called));
        for (client, input, called) in open {
            self.push(&Record::of_call(client, &input, &Value::Null, Span::Between(called, None), &self.renaming));
        }
        if self.pairs.contain_keys() {
            let problem =
                "found pairs as values, which may be values or keys with their values: name keys in a field `key`";
            return Err(Problem::new(0, problem));
        }
        if (1..self.calls.len()).contains(&self.reads.0)
            && self.reads.1 == 0
            && self.converted.has_bare_values
            && account.ignored().any(|name| self.renaming.of(name) != "ignored")
        {
            let names = quoted(account.ignored());
            return Err(format!(
                "found no read with a value, but the columns {names}: rename the one with the answers to `result`"
            )
            .into());
        }
        self.times.check()?;
        // The unit of whole numbers does not change their order, so it matters only beside other times.
        self.times.unit = 1;
        let needs_unit = self.calls.iter().any(|call| call.span.needs_unit());
        let is_clear =
            |unit: &u64| *unit == 1 || self.times.has_fractions || !needs_unit || !are_apart(&self.calls, &self.times);
        if self.times.has_numbers() && (needs_unit || self.times.has_fractions || self.times.has_units) {
            let unit =
                self.times.evident_unit().filter(is_clear).or((!needs_unit && !self.times.has_fractions).then_some(1));
            self.times.unit = unit.ok_or_else(|| self.times.lacks_unit(", and several are possible", &["ms", "us"]))?;
            account.unit = self.times.assumed_unit();
        }
        let is_reversed = |(start, end): &(u64, Option<u64>)| end.is_some_and(|end| end < *start);
        match self.calls.iter().map(|call| call.span.times(&self.times)).find(is_reversed) {
            Some((start, end)) => {
                Err(format!("found a return at {} before its call at {start}", end.unwrap_or_default()).into())
            }
            None => Ok(()),
        }
    }

    fn into_events(self) -> Converted {
        let Calls { calls, events, bytes, times, converted, .. } = self;
        // An operation that is called at the moment another returns overlaps with it.
        let mut moments: Vec<(u64, bool, usize)> = Vec::with_capacity(2 * calls.len());
        for (at, call) in calls.iter().enumerate() {
            let (called, returned) = call.span.times(&times);
            moments.push((called, false, at));
            moments.extend(returned.map(|returned| (returned, true, at)));
        }
        moments.sort_unstable();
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
        Converted { lines, ..converted }
    }
}
