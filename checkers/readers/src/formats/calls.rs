//! Reader for formats that record whole operations: client, input, output, start and end.
//!
//! ```text
//! {"ClientId":0,"Input":{"Op":"put","Key":"x","Value":"1"},"Call":10,"Output":{},"Return":20}      Porcupine's operations
//! {"ClientId":0,"Kind":false,"Value":{"Op":"get","Key":"x"},"Id":0}                               Porcupine's events
//! {"client":0,"op":"write","key":"x","value":1,"start":10,"end":20}                               records, and rows of tables
//! {"sid":1,"tid":1,"sts":{"p":10,"l":0},"cts":{"p":20,"l":0},"ops":[{"t":"w","k":5,"v":31}]}       Chronos's transactions
//! ```
//!
//! The order of events and the unit of times depend on all operations, so they become events only at the end.

mod halves;
mod pairs;
mod sessions;
mod timeline;
mod times;

use std::collections::HashMap;

use shakedown_history::{EventType, ReadError, Value};

use super::decoder::Decoder;
use super::tools;
use super::vocabulary::{DECLARED, VOCABULARY};
use crate::account::Account;
use crate::mapping::{Decoded, Mapping, Tool, Tree};
use crate::origin::Whole;
use crate::problem::Problem;
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::records::{Cell, Model, Named, Record, Rejection, Tally, Times, Vocabulary};
use crate::source::text::Text;
use crate::stream;
use halves::{Halves, half_of};
use pairs::Pairs;
use timeline::{Call, Operation, Timeline};
use times::Span;

static OF_OPERATIONS: Vocabulary = Vocabulary { is_ordered_by_time: true, ..VOCABULARY };

/// The operations of a text, ready to become events.
pub(crate) struct Converted {
    pub timeline: Timeline,
    /// One of the first times as the source writes it.
    pub time: Option<Box<str>>,
    pub tool: Option<Tool>,
    pub has_bare_values: bool,
    pub names_clients: bool,
    pub decoder: Decoder,
}

/// Passes the records of a text to the decoder.
#[derive(Default)]
struct Records {
    decoder: Decoder,
    halves: Halves,
    /// `None` while the records only inform the proposal.
    calls: Option<Calls>,
}

/// The decoded operations.
#[derive(Default)]
struct Calls {
    calls: Vec<Timed>,
    functions: Vec<String>,
    times: Times,
    written_time: Option<Box<str>>,
    tool: Option<Tool>,
    has_bare_values: bool,
    names_clients: bool,
    /// The first line that marks one of etcd's requests without an answer as one that took effect.
    first_persisted: Option<u32>,
    bytes: usize,
}

/// A call whose times have no unit yet.
struct Timed {
    call: Call,
    span: Span,
}

/// Converts the operations of a text to events in time order.
pub(crate) fn events(
    text: Text<'_>,
    decoder: Decoder,
    whole: &Whole<'_>,
    account: &mut Account,
) -> Result<Converted, ReadError> {
    let origin = whole.origin;
    let unreadable = account.unreadable;
    let records = if decoder.declared.is_some() {
        let mut records = Records { decoder, calls: Some(Calls::default()), ..Records::default() };
        records.read(text, &DECLARED, whole, account)?;
        account.survey.merge(records.decoder.proposer.take_survey(), &|line| line);
        records
    } else {
        under_proposal(text, &decoder, whole, account)?
    };

    let mut calls = records.calls.unwrap_or_default();
    if calls.calls.is_empty()
        && account.unreadable > unreadable
        && let Some(error) = account.error()
    {
        return Err(error);
    }
    calls.doubt_persisted(whole, account);

    let is_declared = records.decoder.declared.is_some();
    let timeline = calls.timeline(is_declared, account).map_err(|problem| origin.refused(&problem))?;
    Ok(Converted {
        timeline: Timeline { has_times: !records.halves.are_used(), ..timeline },
        time: calls.written_time,
        tool: calls.tool,
        has_bare_values: calls.has_bare_values,
        names_clients: calls.names_clients,
        decoder: records.decoder,
    })
}

/// The padding that the beginning of a text shows usually holds for the rest. Otherwise, the text is read again.
fn under_proposal(
    text: Text<'_>,
    decoder: &Decoder,
    whole: &Whole<'_>,
    account: &mut Account,
) -> Result<Records, ReadError> {
    let head = memchr::memrchr(b'\n', &text.head).map_or(text.head.len(), |newline| newline + 1);
    let bytes = whole.bytes_of(text)?;
    let first = |length: usize| Text { head: bytes[..head].to_vec(), rest: Box::new(&bytes[head..length]) };
    let read = |sampled: usize, account: &mut Account| {
        let mut records = Records { decoder: decoder.clone(), ..Records::default() };
        // The second reading reports what is wrong.
        _ = records.read(first(sampled), &OF_OPERATIONS, whole, &mut Account::default());
        let settled = records.decoder.proposer.settle(true);

        records.halves = Halves::default();
        records.calls = Some(Calls { bytes: bytes.len(), ..Calls::default() });
        records.read(first(bytes.len()), &OF_OPERATIONS, whole, account).map(|()| (records, settled))
    };

    let mut attempt = account.clone();
    if head < bytes.len()
        && let Ok((mut records, _)) = read(head, &mut attempt)
        && let counted = records.decoder.proposer.take_survey()
        && let Some(settled) = records.decoder.proposer.confirm()
    {
        *account = attempt;
        [counted, settled].into_iter().for_each(|survey| account.survey.merge(survey, &|line| line));
        return Ok(records);
    }

    let (mut records, settled) = read(bytes.len(), account)?;
    [settled, records.decoder.proposer.take_survey()]
        .into_iter()
        .for_each(|survey| account.survey.merge(survey, &|line| line));
    Ok(records)
}

impl Records {
    fn read(
        &mut self,
        text: Text<'_>,
        vocabulary: &'static Vocabulary,
        whole: &Whole<'_>,
        account: &mut Account,
    ) -> Result<(), ReadError> {
        stream::read_all(whole.origin, text, whole.options, vocabulary, self, account)?;

        for call in self.halves.rest() {
            if let Err(Rejection::Wrong(problem) | Rejection::Partial(problem)) =
                self.add_whole(&call.fields(), call.line)
            {
                return Err(whole.origin.refused(&problem));
            }
        }
        Ok(())
    }

    fn add_whole(&mut self, fields: &[Named<'_>], line: u32) -> Result<(), Rejection> {
        let mut tree = Tree::of(fields);
        let at = line as usize;
        let Some(calls) = &mut self.calls else { return self.decoder.proposer.observe(&mut tree, at) };

        let mapping = self.decoder.mapping_for(&mut tree, at)?;
        let added = mapping.decode(&mut tree).and_then(|decoded| Ok(calls.add(decoded, &mapping, line)?));
        self.decoder.conclude(added, &mut tree, at)
    }
}

impl Model for Records {
    fn add(&mut self, record: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let may_be_half =
            self.decoder.declared.as_ref().is_none_or(|mapping| mapping.tool == Some(Tool::PorcupineEvents));
        let Some(half) = may_be_half.then(|| half_of(record)).flatten() else {
            return self.add_whole(&record.fields, record.line);
        };

        self.decoder.proposer.recognise(Tool::PorcupineEvents);
        self.halves.add(record, half)?.map_or(Ok(()), |call| self.add_whole(&call.fields(), call.line))
    }

    fn add_text(&mut self, line: &str, place: &Record<'_>, _: &mut Tally) -> Result<(), Rejection> {
        let fields = self.decoder.declared.as_ref().and_then(|_| Cell::edn_fields_in(line));
        self.add_whole(&fields.ok_or(Rejection::Noise)?, place.line)
    }

    fn bytes(&self) -> usize {
        const HALF: usize = 256;
        self.calls.as_ref().map_or(0, |calls| calls.bytes) + HALF * self.halves.len()
    }
}

/// True if each client ends an operation before it begins the next, with integer times read as nanoseconds. If the
/// integers have another unit, that reading makes operations far longer than the time between them.
fn are_apart(calls: &[Timed], times: &Times) -> bool {
    let mut clients: HashMap<&str, Vec<(u64, Option<u64>)>> = HashMap::new();
    for Timed { call, span } in calls {
        clients.entry(&call.client).or_default().push(span.times(times));
    }
    clients.values_mut().for_each(|times| times.sort_unstable());
    let mut pairs = clients.values().flat_map(|times| times.windows(2)).peekable();
    pairs.peek().is_some() && pairs.all(|pair| pair[0].1.is_some_and(|end| end <= pair[1].0))
}

impl Calls {
    fn add(&mut self, mut decoded: Decoded<'_>, mapping: &Mapping, line: u32) -> Result<(), Problem> {
        if decoded.function.is_empty() {
            return Err("found an operation to which the mapping gives no `f`".to_owned().into());
        }
        let stamps = [&decoded.start, &decoded.end, &decoded.duration].map(Option::as_ref);
        let span = times::span_of(stamps, &mut self.times)?;

        if self.written_time.is_none() {
            let first = stamps[..2].iter().flatten().next().filter(|found| !found.path.eq_ignore_ascii_case("call"));
            self.written_time =
                first.map(|found| found.cell.text()).filter(|time| time.parse() != Ok(0.0)).map(Box::from);
        }
        self.tool = mapping.tool;
        self.has_bare_values |= decoded.has_bare_values;
        self.names_clients |= decoded.process.is_some();

        let client = decoded.process.take().map_or("0".into(), |found| found.cell.into_word().into());
        let function = self.functions.iter().position(|name| *name == decoded.function).unwrap_or_else(|| {
            self.functions.push(decoded.function.to_string());
            self.functions.len() - 1
        });
        let operation = self.operation(decoded, line)?;

        self.bytes += 2 * size_of::<Timed>() + operation.argument.heap_bytes() + operation.result.heap_bytes();
        self.calls.push(Timed { call: Call { line, client, start: 0, end: None, function, operation }, span });
        Ok(())
    }

    fn operation(&mut self, mut decoded: Decoded<'_>, line: u32) -> Result<Operation, Problem> {
        let key = decoded.key.take().filter(|key| *key != Value::Nil);
        let stated = decoded.phase.event_type();

        let (argument, result, outcome) = match (self.tool, &*decoded.function) {
            (Some(Tool::Etcd), _) => {
                let response = decoded.result.unwrap_or_default();
                self.first_persisted = self.first_persisted.or(tools::is_persisted(&response).then_some(line));
                tools::of_etcd(decoded.value.unwrap_or_default(), response)
            }
            (Some(Tool::Chronos), _) => {
                let steps = tools::of_chronos(&decoded.argument())?;
                (steps.clone(), steps, stated)
            }
            (_, "txn" | "send") => (tools::without_offsets(decoded.argument()), decoded.completion(), stated),
            _ => (decoded.argument(), decoded.completion(), stated),
        };
        Ok(Operation { key, argument, result, outcome: if stated == EventType::Ok { outcome } else { stated } })
    }

    fn doubt_persisted(&self, whole: &Whole<'_>, account: &mut Account) {
        const FIELD: &str = "Output.Persisted";
        let Some(line) = self.first_persisted else { return };

        account.survey.list(FIELD, line as usize);
        if whole.origin.reader.renaming.new_name(FIELD) != Some(IGNORED) {
            let finding = format!("`{FIELD}` was ignored, but it says that a request without an answer took effect");
            account
                .survey
                .ask(line as usize, OpenQuestion::new(finding, FIELD, IGNORED, &[]).at_stake(Stake::Open, Stake::None));
        }
    }

    fn timeline(&mut self, is_declared: bool, account: &mut Account) -> Result<Timeline, Problem> {
        self.decide_unit(is_declared, account)?;

        let mut pairs = Pairs::default();
        let mut calls = Vec::with_capacity(self.calls.len());
        for Timed { call, span } in std::mem::take(&mut self.calls) {
            let (start, end) = span.times(&self.times);
            if let Some(end) = end.filter(|end| *end < start) {
                return Err(format!("found a return at {end} before its call at {start}").into());
            }

            pairs.record(&call.client, &self.functions[call.function], &call.operation);
            calls.push(Call { start, end, ..call });
        }

        if pairs.contain_keys() && !is_declared {
            let problem =
                "found pairs as values, which may be values or keys with their values: name keys in a field `key`";
            return Err(Problem::new(0, problem));
        }
        Ok(Timeline { calls, functions: std::mem::take(&mut self.functions), has_times: true })
    }

    /// The unit of whole numbers does not change their order, so it matters only beside other times.
    fn decide_unit(&mut self, is_declared: bool, account: &mut Account) -> Result<(), Problem> {
        let times = &mut self.times;
        times.check()?;
        times.unit = 1;

        let needs_unit = self.calls.iter().any(|timed| timed.span.needs_unit());
        if !(times.has_numbers() && (needs_unit || times.has_fractions || times.has_units)) {
            return Ok(());
        }
        if is_declared {
            return Err(times.lacks_unit(": expected `unit` in the mapping", &[]));
        }

        let is_clear = |unit: &u64| *unit == 1 || times.has_fractions || !needs_unit || !are_apart(&self.calls, times);
        let unit = times.evident_unit().filter(is_clear).or((!needs_unit && !times.has_fractions).then_some(1));
        times.unit = unit.ok_or_else(|| times.lacks_unit(", and several are possible", &["ms", "us"]))?;
        account.unit = times.assumed_unit();
        account.inferred.unit = Some(times.unit);
        Ok(())
    }
}
