//! Collects the decoded operations of a text, until the unit of their times is known.

use std::collections::HashMap;

use shakedown_history::{EventType, Value};

use super::call::{Call, Values};
use super::pairs;
use super::timeline::Timeline;
use super::times::{Span, span_of};
use crate::account::Account;
use crate::formats::names::Name;
use crate::formats::stencil::Match;
use crate::formats::tools;
use crate::mapping::{Decoded, Found, Mapping, Tool};
use crate::origin::Whole;
use crate::problem::Problem;
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::records::Times;
use crate::renaming::Renaming;

/// The room for further calls, as a multiple of those so far.
const GROWTH: usize = 7;

#[derive(Default)]
pub(super) struct Calls {
    /// Its calls have no times yet.
    timeline: Timeline,
    /// One for each call.
    spans: Vec<Span>,
    times: Times,
    /// One of the first times as the source writes it.
    pub written_time: Option<Box<str>>,
    pub tool: Option<Tool>,
    pub has_bare_values: bool,
    pub names_clients: bool,
    /// The first line that marks one of etcd's requests without an answer as one that took effect.
    first_persisted: Option<u32>,
}

impl Calls {
    pub(crate) fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// The memory used so far. A vector needs twice its size while it grows.
    pub(crate) fn bytes(&self) -> usize {
        2 * (self.spans.len() * (size_of::<Call>() + size_of::<Span>()) + self.timeline.values.bytes.len())
    }

    pub(crate) fn add(&mut self, mut decoded: Decoded<'_>, mapping: &Mapping, line: u32) -> Result<(), Problem> {
        if decoded.function.is_empty() {
            return Err("found an operation to which the mapping gives no `f`".to_owned().into());
        }
        let span = self.span([&decoded.start, &decoded.end, &decoded.duration].map(Option::as_ref))?;

        self.tool = mapping.tool;
        self.has_bare_values |= decoded.has_bare_values;
        self.names_clients |= decoded.process.is_some();

        let client = self.client(decoded.process.take());
        let function = self.timeline.functions.id_of(&decoded.function);
        let key = decoded.key.take().unwrap_or_default();
        let (argument, result, outcome) = self.operation(decoded, line)?;

        let values = Values::new([key, argument, result].map(|value| self.timeline.values.append(&value)));
        self.push(Call { line, client, function, outcome, start: 0, end: None, values }, span);
        Ok(())
    }

    /// Adds a record that fits a stencil. Returns `None` if its times are wrong, which the decoder then reports.
    #[inline]
    pub(crate) fn add_match(&mut self, record: &Match<'_, '_>, line: u32) -> Option<()> {
        let meaning = record.meaning;
        meaning.word.as_ref()?;
        let stamps = [&meaning.start, &meaning.end, &meaning.duration].map(|field| record.found(field));
        let span = self.span(stamps.each_ref().map(Option::as_ref)).ok()?;

        let client = self.client(record.found(&meaning.process));
        let function = self.timeline.functions.id_of(&meaning.function);
        let lists = &mut self.timeline.values;
        let key = match &meaning.key {
            Some(key) => record.pack(key, lists),
            None => lists.append(&Value::Nil),
        };
        let values = Values::new([key, record.pack(&meaning.argument, lists), record.pack(&meaning.completion, lists)]);

        let outcome = meaning.event_type;
        self.push(Call { line, client, function, outcome, start: 0, end: None, values }, span);
        Some(())
    }

    #[inline]
    fn push(&mut self, call: Call, span: Span) {
        // Growth copies the calls to fresh pages, while pages that are only reserved cost nothing.
        let length = self.spans.len();
        if length == self.spans.capacity() {
            self.spans.reserve(GROWTH * length);
            self.timeline.calls.reserve(GROWTH * length);
        }
        self.timeline.calls.push(call);
        self.spans.push(span);
    }

    /// `stamps` are the start, the end and the duration.
    #[inline]
    fn span(&mut self, stamps: [Option<&Found<'_>>; 3]) -> Result<Span, Problem> {
        let span = span_of(stamps, &mut self.times)?;

        if self.written_time.is_none() {
            let first = stamps[..2].iter().flatten().next().filter(|found| !found.path.eq_ignore_ascii_case("call"));
            self.written_time =
                first.map(|found| found.cell.text()).filter(|time| time.parse() != Ok(0.0)).map(Box::from);
        }
        Ok(span)
    }

    #[inline]
    fn client(&mut self, process: Option<Found<'_>>) -> Name {
        self.timeline.clients.id_of(&process.map_or("0".into(), |found| found.cell.into_word()))
    }

    /// The argument, the result and the outcome.
    fn operation(&mut self, decoded: Decoded<'_>, line: u32) -> Result<(Value, Value, EventType), Problem> {
        let stated = decoded.phase.event_type();
        let (argument, result, outcome) = match self.tool {
            Some(Tool::Etcd) => {
                let response = decoded.result.unwrap_or_default();
                self.first_persisted = self.first_persisted.or(tools::is_persisted(&response).then_some(line));
                tools::of_etcd(decoded.value.unwrap_or_default(), response)
            }
            Some(Tool::Chronos) => {
                let steps = tools::of_chronos(&decoded.argument())?;
                (steps.clone(), steps, stated)
            }
            _ => (decoded.argument(), decoded.completion(), stated),
        };
        Ok((argument, result, if stated == EventType::Ok { outcome } else { stated }))
    }

    pub(crate) fn doubt_persisted(&self, whole: &Whole<'_>, account: &mut Account) {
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

    /// Gives the calls their times, and takes them out.
    pub(crate) fn timeline(&mut self, renaming: &Renaming, account: &mut Account) -> Result<Timeline, Problem> {
        let is_declared = renaming.mapping().is_some();
        self.decide_unit(is_declared, account)?;
        self.times.order_dates(renaming, account)?;

        let mut timeline = std::mem::take(&mut self.timeline);
        for (call, span) in timeline.calls.iter_mut().zip(std::mem::take(&mut self.spans)) {
            (call.start, call.end) = span.times(&self.times);
            if let Some(end) = call.end.filter(|end| *end < call.start) {
                return Err(format!("found a return at {end} before its call at {}", call.start).into());
            }
        }

        if !is_declared && pairs::contain_keys(&timeline) {
            let problem =
                "found pairs as values, which may be values or keys with their values: name keys in a field `key`";
            return Err(Problem::new(0, problem));
        }
        Ok(timeline)
    }

    /// The unit of whole numbers does not change their order, so it matters only beside other times.
    fn decide_unit(&mut self, is_declared: bool, account: &mut Account) -> Result<(), Problem> {
        let times = &mut self.times;
        times.check()?;
        times.unit = 1;

        let needs_unit = self.spans.iter().any(|span| span.needs_unit());
        if !(times.has_numbers() && (needs_unit || times.has_fractions || times.has_units)) {
            return Ok(());
        }
        if is_declared {
            return Err(times.lacks_unit(": expected `unit` in the mapping", &[]));
        }

        let is_clear = |unit: &u64| {
            *unit == 1 || times.has_fractions || !needs_unit || !are_apart(&self.timeline.calls, &self.spans, times)
        };
        let unit = times.evident_unit().filter(is_clear).or((!needs_unit && !times.has_fractions).then_some(1));
        times.unit = unit.ok_or_else(|| times.lacks_unit(", and several are possible", &["ms", "us"]))?;
        account.unit = times.assumed_unit();
        account.inferred.unit = Some(times.unit);
        Ok(())
    }
}

/// True if each client ends an operation before it begins the next, with integer times read as nanoseconds. If the
/// integers have another unit, that reading makes operations far longer than the time between them.
fn are_apart(calls: &[Call], spans: &[Span], times: &Times) -> bool {
    let mut clients: HashMap<Name, Vec<(u64, Option<u64>)>> = HashMap::new();
    for (call, span) in calls.iter().zip(spans) {
        clients.entry(call.client).or_default().push(span.times(times));
    }
    clients.values_mut().for_each(|times| times.sort_unstable());
    let mut pairs = clients.values().flat_map(|times| times.windows(2)).peekable();
    pairs.peek().is_some() && pairs.all(|pair| pair[0].1.is_some_and(|end| end <= pair[1].0))
}
