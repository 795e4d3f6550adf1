//! The data of the interactive timeline, stored in columns. `payload.js` decodes it; no other file depends on the
//! format.
//!
//! | column | one number for each operation |
//! | --- | --- |
//! | `index`, `start` | difference from the previous row; `start` in ticks of `unit` nanoseconds |
//! | `length` | ticks until the completion, -1 if there is none |
//! | `process`, `function`, `key` | plain numbers; strings are given by their position in `strings`, 0 for none |
//! | `argument`, `result` | strings, 0 for none. Positions count back from the newest one used in these two columns: that one is 2, the next new one is 1 |
//! | `outcome` | one character: `o`, `f`, `i` |
//!
//! `labels` holds short forms of the long strings, by their position. `states` holds the values of each key, with the rows of its operations in a legal order.
//!
//! `answered` and `error` only contain rows with a value; `answered.row` holds differences too. The columns form a JSON
//! object in an inert script element, [packed].

mod strings;

use std::collections::{BTreeMap, HashMap};

use serde::Serialize;
use shakedown_checkers::history::NEVER;
use shakedown_checkers::states::KeyStates;
use shakedown_checkers::{History, Operation, Outcome};

use super::analysis::{Analysis, Witnesses};
use super::lanes::lanes;
use super::totals::Totals;
use super::{RunPage, Source, states};
use crate::explain::client_labels::{LANE, client_labels};
use crate::explain::roles::{Answer, Band};
use crate::explain::witness::{FaultRow, Witness, client_words};
use crate::packed::packed;
use crate::record::trace::TraceLine;
use crate::record::{FaultRecord, RunRecord};
use crate::text::{ECHOING, counted, grouped, seconds, shortened, visible};
use strings::{Strings, Texts};

/// The maximum length of an embedded value, in characters.
const LONGEST_VALUE: usize = 240;

#[derive(Serialize)]
struct Payload {
    unit: u64,
    end: u64,
    #[serde(flatten)]
    texts: Texts,
    /// The functions whose result is not shown if it equals the argument.
    echoing: &'static [&'static str],
    #[serde(flatten)]
    operations: Columns,
    lanes: Vec<Vec<u32>>,
    /// The processes that have names.
    names: BTreeMap<u32, String>,
    /// Their labels on the lanes.
    short_names: BTreeMap<u32, String>,
    faults: Vec<FaultBand>,
    nodes: Vec<NodeBands>,
    states: Vec<KeyValues>,
    phases: Vec<(u64, &'static str)>,
    witnesses: Vec<Vec<u32>>,
    /// For each witness, whether its operations are labelled with their numbers.
    numbered: Vec<bool>,
    moment: Option<u64>,
    /// The time range shown at first, which is that of the witness.
    opens: Option<(u64, u64)>,
}

/// The operations, see the table above.
#[derive(Default, Serialize)]
struct Columns {
    index: Vec<i64>,
    start: Vec<i64>,
    length: Vec<i64>,
    process: Vec<u32>,
    function: Vec<u32>,
    key: Vec<u32>,
    argument: Vec<i64>,
    result: Vec<i64>,
    outcome: String,
    error: Sparse,
    answered: Answered,
}

#[derive(Default, Serialize)]
struct Sparse {
    row: Vec<u32>,
    text: Vec<u32>,
}

#[derive(Default, Serialize)]
struct Answered {
    row: Vec<u32>,
    node: Vec<u32>,
    role: Vec<u32>,
    /// The position of `term 3` among the strings; 0 for none.
    epoch: Vec<u32>,
    #[serde(skip)]
    last_row: u32,
}

/// The values of a key after its operations, in a legal order.
#[derive(Serialize)]
struct KeyValues {
    row: Vec<u32>,
    value: Vec<u32>,
    /// The places of operations whose results no legal order allows.
    illegal: Vec<u32>,
}

#[derive(Serialize)]
struct FaultBand {
    kind: String,
    text: String,
    from: u64,
    to: u64,
}

#[derive(Serialize)]
struct NodeBands {
    name: String,
    /// Start, end, CSS class, state and epoch.
    bands: Vec<(u64, u64, &'static str, String, Option<String>)>,
    /// The time and the text of each line that a real server printed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    logs: Vec<(u64, String)>,
}

/// The section of the page that shows the timeline.
pub(crate) struct TimelineSection {
    /// The text for screen readers.
    pub summary: String,
    pub operations: usize,
    /// True if there are operations that prove an anomaly.
    pub has_witness: bool,
    /// The reason why some keys have no values.
    pub values_missing: Option<String>,
    /// The plot above the timeline of a bank.
    pub totals: Option<Totals>,
    /// The faults of a checked file. A run lists its faults with its plan.
    pub faults: Vec<FaultRow>,
    /// The data, [packed] for a script element.
    pub payload: String,
}

impl TimelineSection {
    pub(crate) fn new(analysis: &Analysis<'_>, witnesses: &Witnesses<'_>, source: Source<'_>) -> TimelineSection {
        let RunPage { record, history, .. } = analysis.page;
        let states = match source {
            Source::History(question) => states::of(record, history, question, witnesses.first()),
            Source::Log => Vec::new(),
        };
        TimelineSection {
            summary: summary(analysis, witnesses.first().filter(|_| analysis.failing.is_some())),
            operations: history.len(),
            has_witness: witnesses.all.iter().any(|witness| !witness.proofs.is_empty()),
            values_missing: if source.is_log() { None } else { states::missing(history, &states) },
            totals: Totals::from_analysis(analysis),
            faults: record.applied_faults.iter().filter(|_| record.nodes.is_empty()).map(FaultRow::recorded).collect(),
            payload: payload(analysis, witnesses, &states),
        }
    }
}

fn summary(analysis: &Analysis<'_>, witness: Option<&Witness>) -> String {
    let RunPage { record, history, .. } = analysis.page;
    let [ok, fail, info] = history.outcomes();
    let nodes = if record.nodes.is_empty() { String::new() } else { counted(record.nodes.len() as u64, "node") + ", " };
    let mut words = format!(
        "Timeline of {} over {} s: {} ok, {} fail, {} info; {nodes}{}.",
        counted(history.len() as u64, "operation"),
        seconds(analysis.end),
        grouped(ok as u64),
        grouped(fail as u64),
        grouped(info as u64),
        counted(record.applied_faults.len() as u64, "fault"),
    );
    if let Some(witness) = witness.filter(|witness| !witness.proofs.is_empty()) {
        words.push_str(&format!(" The anomaly lies between {} and {} s.", seconds(witness.from), seconds(witness.to)));
    }
    words
}

fn payload(analysis: &Analysis<'_>, witnesses: &Witnesses<'_>, states: &[KeyStates]) -> String {
    let RunPage { record, history, .. } = analysis.page;
    let unit = unit(history, analysis.end);
    let ticks = |time: u64| time / unit;
    let ids = |witness: &Witness| witness.proofs.iter().map(|proof| proof.id.0).collect();
    let without_operations = witnesses.first().filter(|witness| witness.proofs.is_empty());
    let mut strings = Strings::new(history);
    let lanes = lanes(history);
    let named = lanes.iter().flatten().filter(|process| history.client_name(**process).is_some());

    let payload = Payload {
        unit,
        end: ticks(analysis.end),
        operations: Columns::new(history, &analysis.answers, unit, &mut strings),
        names: named.map(|process| (*process, client_words(history, *process))).collect(),
        short_names: client_labels(history, LANE).into_iter().collect(),
        lanes,
        faults: faults(&record.applied_faults, analysis.end, unit),
        nodes: nodes(analysis, unit),
        states: states.iter().map(|key| values(key, &mut strings)).collect(),
        phases: phases(record, unit),
        witnesses: witnesses.all.iter().map(ids).collect(),
        numbered: witnesses.all.iter().map(|witness| witness.is_numbered).collect(),
        moment: without_operations.and_then(|witness| witness.at).map(ticks),
        opens: witnesses.main().map(|witness| (ticks(witness.from), ticks(witness.to))),
        texts: strings.finish(),
        echoing: &ECHOING,
    };
    packed(&serde_json::to_string(&payload).expect("columns of numbers and strings are JSON"))
}

impl Columns {
    fn new(history: &History, answers: &HashMap<u64, Answer<'_>>, unit: u64, strings: &mut Strings<'_>) -> Columns {
        let mut columns = Columns::default();
        let mut back = Back::default();
        let (mut last_index, mut last_start) = (0, 0);
        for (row, operation) in (0..).zip(history.operations()) {
            let index = operation.index() as i64;
            let start = (operation.invoked_at().unwrap_or_default() / unit) as i64;
            columns.index.push(index - last_index);
            columns.start.push(start - last_start);
            (last_index, last_start) = (index, start);
            columns.length.push(match operation.completed_at() {
                Some(completed) if operation.completed() != NEVER => (completed / unit) as i64 - start,
                _ => -1,
            });
            columns.add_words(operation, strings, &mut back);
            if let Some(error) = operation.error() {
                columns.error.row.push(row);
                columns.error.text.push(strings.text(error.to_string()));
            }
            if let Some(answer) = answers.get(&operation.index()) {
                columns.answered.add(row, answer, strings);
            }
        }
        columns
    }

    fn add_words(&mut self, operation: Operation<'_>, strings: &mut Strings<'_>, back: &mut Back) {
        self.process.push(operation.process());
        self.function.push(strings.value(operation.function_id()));
        self.key.push(operation.key_id().map_or(0, |key| strings.key(key)));
        let (argument, result) = (strings.value(operation.argument_id()), strings.value(operation.result_id()));
        self.argument.push(back.from(argument));
        self.result.push(back.from(result));
        self.outcome.push(match operation.outcome() {
            Outcome::Ok => 'o',
            Outcome::Fail => 'f',
            Outcome::Info => 'i',
        });
    }
}

impl Answered {
    fn add(&mut self, row: u32, answer: &Answer<'_>, strings: &mut Strings<'_>) {
        self.row.push(row - self.last_row);
        self.last_row = row;
        self.node.push(strings.text(answer.node.to_owned()));
        self.role.push(answer.role.map_or(0, |role| strings.text(role.to_owned())));
        self.epoch.push(answer.epoch.map_or(0, |epoch| strings.text(epoch.to_string())));
    }
}

fn values(key: &KeyStates, strings: &mut Strings<'_>) -> KeyValues {
    let illegal = key.steps.iter().enumerate().filter(|(_, step)| !step.is_legal);
    KeyValues {
        row: key.steps.iter().map(|step| step.operation.0).collect(),
        value: key.steps.iter().map(|step| strings.text(step.state.clone())).collect(),
        illegal: illegal.map(|(place, _)| place as u32).collect(),
    }
}

/// Encodes positions relative to the newest one. Most values are new or were used shortly before, so the numbers stay
/// small.
#[derive(Default)]
struct Back {
    newest: i64,
}

impl Back {
    fn from(&mut self, place: u32) -> i64 {
        let place = i64::from(place);
        if place == 0 {
            return 0;
        }
        let back = self.newest + 2 - place;
        self.newest = self.newest.max(place);
        // Zero means none.
        if back > 0 { back } else { back - 1 }
    }
}

/// The number of operations from which times are rounded to microseconds. The difference isn't visible, and the page is
/// a fifth smaller.
const MANY: usize = 200_000;

/// Returns the coarsest of milli-, micro- and nanoseconds that represents all times exactly. Very long histories are
/// rounded to microseconds.
fn unit(history: &History, end: u64) -> u64 {
    let fits = |unit: u64| {
        history.operations().all(|operation| {
            operation.invoked_at().unwrap_or_default().is_multiple_of(unit)
                && operation.completed_at().unwrap_or_default().is_multiple_of(unit)
        })
    };
    let is_long = history.len() >= MANY && end > 1_000_000_000;
    [1_000_000, 1_000].into_iter().find(|&unit| fits(unit)).unwrap_or(if is_long { 1_000 } else { 1 })
}

fn faults(faults: &[FaultRecord], end: u64, unit: u64) -> Vec<FaultBand> {
    faults
        .iter()
        .filter_map(|fault| {
            let began = fault.began?;
            Some(FaultBand {
                kind: shortened(&fault.kind, 40),
                text: shortened(&fault.description, LONGEST_VALUE),
                from: began / unit,
                to: fault.ended.unwrap_or(end).max(began) / unit,
            })
        })
        .collect()
}

fn nodes(analysis: &Analysis<'_>, unit: u64) -> Vec<NodeBands> {
    let trace = if analysis.page.record.has_programs() { analysis.page.trace } else { &[] };
    analysis.bands.iter().map(|(name, bands)| node_bands(name, bands, trace, unit)).collect()
}

fn node_bands(name: &str, bands: &[Band<'_>], trace: &[TraceLine], unit: u64) -> NodeBands {
    let bands = bands
        .iter()
        .map(|band| (band.from / unit, band.to / unit, band.state.class(), band.word(), band.epoch_words()));

    let lines = trace.iter().filter(|line| line.event == "log" && line.node == name);
    let logs = lines.filter_map(|line| Some((line.time / unit, shortened(line.text("message")?, LONGEST_VALUE))));
    NodeBands { name: visible(name), bands: bands.collect(), logs: logs.collect() }
}

fn phases(record: &RunRecord, unit: u64) -> Vec<(u64, &'static str)> {
    let phases = &record.phases;
    if record.nodes.is_empty() || record.applied_faults.iter().all(|fault| fault.began.is_none()) {
        return Vec::new();
    }
    let mut marks = vec![(phases.healed / unit, "healed")];
    marks.extend(phases.recovered.map(|recovered| (recovered / unit, "recovered")));
    marks
}
