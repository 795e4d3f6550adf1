//! Reader for formats that record whole operations: client, input, output, start and end.
//!
//! ```text
//! {"ClientId":0,"Input":{"Op":"put","Key":"x","Value":"1"},"Call":10,"Output":{},"Return":20}      Porcupine's operations
//! {"ClientId":0,"Kind":false,"Value":{"Op":"get","Key":"x"},"Id":0}                               Porcupine's events
//! {"client":0,"op":"write","key":"x","value":1,"start":10,"end":20}                               records, and rows of tables
//! {"sid":1,"tid":1,"sts":{"p":10,"l":0},"cts":{"p":20,"l":0},"ops":[{"t":"w","k":5,"v":31}]}       Chronos's transactions
//! ```
//!
//! The text is read completely, because the order of events, the unit of times and the fields that a function uses
//! depend on all operations.
//!
//! ```text
//!   record ──leaves──► Record ──omitted, padding──► Operation ──timeline──► events
//!                                                       └──► Survey: the leaves that were not used
//! ```

mod leaves;
mod omitted;
mod operation;
mod padding;
mod pairs;
mod record;
mod role;
mod timeline;
mod times;
mod tools;

use std::collections::HashMap;

use shakedown_history::{EventType, ReadError};

use super::column::{Column, is_function};
use super::vocabulary::VOCABULARY;
use crate::account::Account;
use crate::origin::Whole;
use crate::problem::Problem;
use crate::records::{self, Cell, Model, Moment, Named, Rejection, Tally, Times, Vocabulary};
use crate::source::text::Text;
use crate::stream;
use leaves::Leaf;
use operation::Operation;
use padding::Padding;
use pairs::Pairs;
use record::{Parser, Record};
use role::Role;
use timeline::{Call, Timeline};
use times::Span;

pub(crate) use role::may_be_id;

static OF_OPERATIONS: Vocabulary = Vocabulary { is_ordered_by_time: true, ..VOCABULARY };

/// The operations of a text, ready to become events.
pub(crate) struct Converted {
    pub timeline: Timeline,
    /// One of the first times as the source writes it.
    pub time: Option<Box<str>>,
    /// True if the operations are transactions that end with their commit.
    pub has_commit_order: bool,
    pub has_bare_values: bool,
}

/// The operations of a text.
#[derive(Default)]
struct Calls {
    parser: Parser,
    records: Vec<Record>,
    /// The calls among Porcupine's events that have not returned, by id.
    open: HashMap<String, OpenCall>,
    /// The number of such events so far, which serves as their time.
    events: u64,
    has_bare_values: bool,
    bytes: usize,
}

struct OpenCall {
    /// The names and the JSON of its fields.
    fields: Vec<(String, String)>,
    called: u64,
    line: u32,
}

/// Converts the operations of a text to events in time order.
pub(crate) fn events(text: Text<'_>, whole: &Whole<'_>, account: &mut Account) -> Result<Converted, ReadError> {
    let origin = whole.origin;
    let unreadable = account.unreadable;
    let mut calls = Calls::default();
    calls.parser.renaming = origin.reader.renaming.clone();

    stream::read_all(origin, text, whole.options, &OF_OPERATIONS, &mut calls, account)?;
    if let Some(error) = account.error().filter(|_| calls.records.is_empty() && account.unreadable > unreadable) {
        return Err(error);
    }

    let timeline = calls.finish(account).map_err(|problem| origin.refused(&problem))?;
    Ok(Converted {
        timeline,
        time: calls.parser.written_time,
        has_commit_order: calls.parser.has_commit_order,
        has_bare_values: calls.has_bare_values,
    })
}

impl Model for Calls {
    fn add(&mut self, record: &records::Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let mut leaves = self.parser.catalogue.leaves(&record.fields, &self.parser.renaming)?;
        let text = |role| leaves.iter().find(|leaf| leaf.role == role).map(|leaf| leaf.cell.text());
        if let Some(is_return) = text(Role::Kind).and_then(|kind| tools::is_return(&kind))
            && let Some(id) = text(Role::Id)
        {
            return Ok(self.add_event(&id, is_return, &leaves, record.line)?);
        }

        match self.parser.record(&mut leaves, None, record.line) {
            Ok(operation) => self.push(operation),
            Err(problem) => {
                return Err(rejection(problem, &self.parser.catalogue.leaves(&record.fields, &self.parser.renaming)?));
            }
        }
        self.has_bare_values |= record.fields.first().is_some_and(|field| field.cell.is_bare());
        Ok(())
    }

    fn bytes(&self) -> usize {
        const FIELD: usize = 256;
        self.bytes + FIELD * (self.parser.catalogue.fields.len() + self.open.len())
    }
}

/// A record with a function and a time is an operation, even a wrong one. With two other fields, it may be one.
fn rejection(problem: Problem, leaves: &[Leaf<'_>]) -> Rejection {
    let with =
        |column: Column| leaves.iter().filter(move |leaf| leaf.role == Role::Of(column) && !leaf.cell.is_empty());
    let has = |columns: &[Column]| columns.iter().filter(|column| with(**column).next().is_some()).count();
    let known = leaves
        .iter()
        .filter(|leaf| !matches!(leaf.role, Role::None | Role::Id | Role::Of(Column::Time | Column::Index)))
        .count();

    let times = has(&[Column::Start, Column::End]);
    let names_function = with(Column::Function).any(|leaf| is_function(&leaf.cell.text()));
    let has_input = with(Column::Value).any(|leaf| leaf.cell.is_nested());
    let telling = times + usize::from(names_function) + has(&[Column::Key, Column::Value]);
    let has_more = telling + has(&[Column::Process, Column::Type, Column::Result]) >= 2 || known == leaves.len();
    let has_parts = known > 2
        && leaves.iter().any(|leaf| matches!(leaf.role, Role::Arguments | Role::Steps | Role::Times | Role::Kind));

    if names_function && times > 0 || has_input && times > 1 {
        Rejection::Wrong(problem)
    } else if telling > 0 && has_more || has_parts {
        Rejection::Partial(problem)
    } else {
        Rejection::Noise
    }
}

/// True if each client ends an operation before it begins the next, with integer times read as nanoseconds. If the
/// integers have another unit, that reading makes operations far longer than the time between them.
fn are_apart(calls: &[Record], times: &Times) -> bool {
    let mut clients: HashMap<&str, Vec<(u64, Option<u64>)>> = HashMap::new();
    for call in calls {
        clients.entry(&call.client).or_default().push(call.span.times(times));
    }
    clients.values_mut().for_each(|times| times.sort_unstable());
    let mut pairs = clients.values().flat_map(|times| times.windows(2)).peekable();
    pairs.peek().is_some() && pairs.all(|pair| pair[0].1.is_some_and(|end| end <= pair[1].0))
}

impl Calls {
    fn push(&mut self, record: Record) {
        let whole = record.whole.iter().flat_map(|whole| [&whole.0, &whole.1]);
        let values = record.parts.iter().map(|part| &part.value).chain(whole);
        self.bytes += 2 * size_of::<Record>()
            + size_of::<Call>()
            + size_of_val(&*record.parts)
            + values.map(|value| value.heap_bytes()).sum::<usize>();
        self.records.push(record);
    }

    /// Joins two of Porcupine's events to the record of an operation.
    fn add_event(&mut self, id: &str, is_return: bool, leaves: &[Leaf<'_>], line: u32) -> Result<(), Problem> {
        let fields = leaves.iter().filter(|leaf| !matches!(leaf.role, Role::Kind | Role::Id)).map(|leaf| {
            let name = match leaf.role {
                Role::Of(Column::Value) => {
                    if is_return {
                        "Output"
                    } else {
                        "Input"
                    }
                }
                _ => &self.parser.catalogue.fields[leaf.field].path,
            };
            let json = if let Cell::Json(json) = leaf.cell {
                json.to_owned()
            } else {
                serde_json::json!(leaf.cell.text()).to_string()
            };
            (name.to_owned(), json)
        });
        let mut fields: Vec<_> = fields.collect();
        self.events += 1;

        if !is_return {
            return match self.open.insert(id.to_owned(), OpenCall { fields, called: self.events, line }) {
                Some(_) => Err(format!("found a second call of operation {id}: expected each id once").into()),
                None => Ok(()),
            };
        }

        let mut call = self
            .open
            .remove(id)
            .ok_or_else(|| format!("found the return of operation {id} without a call before it"))?;
        call.fields.retain(|(name, _)| {
            Column::of(name) == Some(Column::Process) || fields.iter().all(|(other, _)| other != name)
        });
        fields.retain(|(name, _)| call.fields.iter().all(|(other, _)| other != name));
        call.fields.append(&mut fields);
        self.close(&call, Some(self.events))
    }

    fn close(&mut self, call: &OpenCall, returned: Option<u64>) -> Result<(), Problem> {
        let fields: Vec<Named<'_>> =
            call.fields.iter().map(|(name, json)| Named::new(name, Cell::Json(json))).collect();
        let mut leaves = self.parser.catalogue.leaves(&fields, &self.parser.renaming)?;
        let span = Span::Between(Moment::Exact(call.called), returned.map(Moment::Exact));
        self.parser.record(&mut leaves, Some(span), call.line).map(|record| self.push(record))
    }

    /// Applies the rules that need all operations.
    fn finish(&mut self, account: &mut Account) -> Result<Timeline, Problem> {
        let mut open: Vec<OpenCall> = std::mem::take(&mut self.open).into_values().collect();
        open.sort_unstable_by_key(|call| call.called);
        open.iter().try_for_each(|call| self.close(call, None))?;
        self.decide_unit(account)?;

        omitted::account(&mut self.records, &mut self.parser);
        let padding = Padding::of(&self.records, &self.parser, self.has_bare_values);
        let mut pairs = Pairs::default();
        let mut calls = Vec::with_capacity(self.records.len());
        for mut record in std::mem::take(&mut self.records) {
            let (start, end) = record.span.times(&self.parser.times);
            if let Some(end) = end.filter(|end| *end < start) {
                return Err(format!("found a return at {end} before its call at {start}").into());
            }

            let operation = Operation::of(&mut record, &mut self.parser, &padding);
            if let (Some(is_stated), EventType::Ok) = (operation.states_outcome, operation.outcome) {
                account.note_outcomes(is_stated, (!is_stated).then_some(record.line as usize));
            }

            let function = &self.parser.functions[record.function].name;
            pairs.record(&record.client, function, &operation);
            let client = if record.client.is_empty() { "0".into() } else { record.client };
            calls.push(Call { line: record.line, client, start, end, function: record.function, operation });
        }

        if pairs.contain_keys() {
            let problem =
                "found pairs as values, which may be values or keys with their values: name keys in a field `key`";
            return Err(Problem::new(0, problem));
        }
        account.survey.merge(&mut self.parser.survey, &|line| line);

        let functions = self.parser.functions.drain(..).map(|function| function.name).collect();
        Ok(Timeline { calls, functions, has_times: self.events == 0 })
    }

    /// The unit of whole numbers does not change their order, so it matters only beside other times.
    fn decide_unit(&mut self, account: &mut Account) -> Result<(), Problem> {
        let times = &mut self.parser.times;
        times.check()?;
        times.unit = 1;

        let needs_unit = self.records.iter().any(|record| record.span.needs_unit());
        if times.has_numbers() && (needs_unit || times.has_fractions || times.has_units) {
            let is_clear =
                |unit: &u64| *unit == 1 || times.has_fractions || !needs_unit || !are_apart(&self.records, times);
            let unit = times.evident_unit().filter(is_clear).or((!needs_unit && !times.has_fractions).then_some(1));
            times.unit = unit.ok_or_else(|| times.lacks_unit(", and several are possible", &["ms", "us"]))?;
            account.unit = times.assumed_unit();
        }
        Ok(())
    }
}
