//! Export of a run as OpenMetrics text: throughput, errors, latency and saturation of each node over time.
//!
//! Each sample has a time, so that `promtool tsdb create-blocks-from openmetrics` turns a run into data for Prometheus.
//! `promtool check metrics` reads only Prometheus' own text format, in which [`snapshot`] writes the final values.

use std::collections::HashMap;
use std::fmt::Write as _;

use litemap::LiteMap;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Operation};

use crate::record::RunRecord;
use crate::record::spans::{self, SpanKind, SpanLine};
use crate::record::trace::{MessageLine, START_SECONDS, TraceLine};
use crate::text::outcome_word;

/// The shortest time between two samples, in nanoseconds.
const INTERVAL: u64 = 100_000_000;
/// The largest number of samples of a series, approximately.
const SAMPLES: u64 = 200;
/// The percentiles of the latencies.
const PERCENTILES: [usize; 3] = [50, 90, 99];
const LATENCY: &str = "shakedown_operation_duration_seconds";
const LATENCY_HELP: &str = "Time until the answer, by the node that answered";

/// Changes of a value: the time in nanoseconds, and the difference.
type Changes = Vec<(u64, f64)>;

/// Changes for each combination of labels, written as `node="n1",outcome="ok"`.
type Series = LiteMap<String, Changes>;

/// A metric family. All values are sums of changes, also those of gauges.
struct Family {
    name: &'static str,
    kind: &'static str,
    help: &'static str,
    series: Series,
}

/// Returns the metrics of a run.
pub fn text(
    record: &RunRecord,
    history: &History,
    trace: &[TraceLine],
    messages: &[MessageLine],
    spans: &[SpanLine],
) -> String {
    let interval = (record.phases.ended / SAMPLES).next_multiple_of(INTERVAL).max(INTERVAL);
    let times: Vec<u64> = (0..=record.phases.ended.div_ceil(interval)).map(|nth| nth * interval).collect();
    let answered = Answered::new(history, trace, spans);
    let mut out = String::new();
    for family in families(record, history, trace, messages, spans, &answered) {
        family.write(&times, &mut out);
    }
    latencies(history, &answered, &times, &mut out);
    out + "# EOF\n"
}

/// Returns the metrics at the end of a run, in the text format of Prometheus. Names and labels are those of [`text`].
/// That format allows one sample of each series, so latencies are a summary of the whole run.
pub fn snapshot(
    record: &RunRecord,
    history: &History,
    trace: &[TraceLine],
    messages: &[MessageLine],
    spans: &[SpanLine],
) -> String {
    let answered = Answered::new(history, trace, spans);
    let mut out = String::new();
    for family in families(record, history, trace, messages, spans, &answered) {
        family.write_last(&mut out);
    }
    latency_summary(history, &answered, &mut out);
    out
}

fn families(
    record: &RunRecord,
    history: &History,
    trace: &[TraceLine],
    messages: &[MessageLine],
    spans: &[SpanLine],
    answered: &Answered<'_>,
) -> [Family; 6] {
    [
        operations(history, answered),
        in_progress(history),
        sent(messages),
        syncs(spans),
        up(record, trace),
        faults(record),
    ]
}

/// The node that answered each operation, by the index of its invocation.
struct Answered<'a>(HashMap<u64, &'a str>);

impl<'a> Answered<'a> {
    /// Believes the clients of a system that report who answered. Otherwise, it was the sender of the last message that
    /// reached them in time.
    fn new(history: &History, trace: &'a [TraceLine], spans: &'a [SpanLine]) -> Answered<'a> {
        let completed: HashMap<u64, u64> =
            history.operations().filter_map(|operation| Some((operation.index(), operation.completed_at()?))).collect();
        let mut last: HashMap<u64, (u64, &str)> = HashMap::new();
        for span in spans.iter().filter(|span| span.kind == SpanKind::Message && span.name == "message to clients") {
            let (Some(operation), Some(arrived)) = (spans::operation(&span.trace), span.ended) else { continue };
            if completed.get(&operation).is_some_and(|completed| arrived <= *completed) {
                let latest = last.entry(operation).or_insert((arrived, &*span.node));
                *latest = (arrived, &*span.node).max(*latest);
            }
        }
        let reported = trace.iter().filter(|line| line.event == "answered");
        let reported = reported.filter_map(|line| Some((line.number("operation")?, &*line.node)));
        Answered(last.into_iter().map(|(operation, (_, node))| (operation, node)).chain(reported).collect())
    }

    fn by(&self, operation: Operation<'_>) -> &'a str {
        self.0.get(&operation.index()).copied().unwrap_or("none")
    }
}

fn operations(history: &History, answered: &Answered<'_>) -> Family {
    let mut series = Series::new();
    for operation in history.operations() {
        let Some(at) = operation.completed_at() else { continue };
        let (node, function) = (answered.by(operation), operation.function());
        let outcome = outcome_word(operation.outcome());
        let labels = labels(&[("node", node), ("function", function), ("outcome", outcome)]);
        series.entry(labels).or_default().push((at, 1.0));
    }
    let help =
        "Operations by the node that answered (none if it is unknown) and by outcome; info: it may have taken effect";
    Family { name: "shakedown_operations", kind: "counter", help, series }
}

fn in_progress(history: &History) -> Family {
    let mut changes = Changes::new();
    for operation in history.operations() {
        changes.extend(operation.invoked_at().map(|at| (at, 1.0)));
        changes.extend(operation.completed_at().map(|at| (at, -1.0)));
    }
    let series = Series::from_iter([(String::new(), changes)]);
    let help = "Operations whose clients wait for an answer";
    Family { name: "shakedown_operations_in_progress", kind: "gauge", help, series }
}

fn sent(messages: &[MessageLine]) -> Family {
    let mut series = Series::new();
    for message in messages {
        let fate = if message.arrived.is_some() { "arrived" } else { "lost" };
        let labels = labels(&[("node", &message.from), ("fate", fate)]);
        series.entry(labels).or_default().push((message.sent, 1.0));
    }
    Family { name: "shakedown_messages", kind: "counter", help: "Messages by sender", series }
}

fn syncs(spans: &[SpanLine]) -> Family {
    let mut series = Series::new();
    for span in spans.iter().filter(|span| span.kind == SpanKind::Sync) {
        let Some(ended) = span.ended else { continue };
        let lasted = ended.saturating_sub(span.began) as f64 / 1e9;
        series.entry(labels(&[("node", &span.node)])).or_default().push((ended, lasted));
    }
    let help = "Time spent in disk syncs; its rate is the utilisation of the disk";
    Family { name: "shakedown_disk_sync_seconds", kind: "counter", help, series }
}

fn up(record: &RunRecord, trace: &[TraceLine]) -> Family {
    let mut series = Series::new();
    for node in &record.nodes {
        let (mut runs, mut changes) = (true, vec![(0, 1.0)]);
        for line in trace.iter().filter(|line| line.node == *node) {
            match &*line.event {
                "started" if !runs => changes.push((line.time, 1.0)),
                "stopped" if runs => changes.push((line.time, -1.0)),
                _ => continue,
            }
            runs = !runs;
        }
        series.insert(labels(&[("node", node)]), changes);
    }
    Family { name: "shakedown_up", kind: "gauge", help: "1 if the process of the node runs", series }
}

fn faults(record: &RunRecord) -> Family {
    let mut series = Series::new();
    for fault in &record.applied_faults {
        let changes = series.entry(labels(&[("fault", &fault.kind)])).or_default();
        changes.extend(fault.began.map(|at| (at, 1.0)));
        changes.extend(fault.began.and(fault.ended).map(|at| (at, -1.0)));
    }
    Family { name: "shakedown_faults", kind: "gauge", help: "Active faults", series }
}

impl Family {
    fn write(mut self, times: &[u64], out: &mut String) {
        let Family { name, kind, help, .. } = self;
        header(out, name, kind, help);
        let sample_name = self.sample_name();
        for (labels, changes) in &mut self.series {
            changes.shared_sort_by_key(|(at, _)| *at);
            let labels = in_braces(labels);
            let (mut value, mut left) = (0.0, changes.iter().peekable());
            for time in times {
                while let Some((_, change)) = left.next_if(|(at, _)| at <= time) {
                    value += change;
                }
                let _ = writeln!(out, "{sample_name}{labels} {value} {}", date(*time));
            }
        }
    }

    /// Unlike OpenMetrics, the text format of Prometheus names a counter with its suffix in the header.
    fn write_last(&self, out: &mut String) {
        let name = self.sample_name();
        let _ = writeln!(out, "# HELP {name} {}\n# TYPE {name} {}", self.help, self.kind);
        for (labels, changes) in &self.series {
            let value = changes.iter().fold(0.0, |value, (_, change)| value + change);
            let _ = writeln!(out, "{name}{} {value}", in_braces(labels));
        }
    }

    fn sample_name(&self) -> String {
        format!("{}{}", self.name, if self.kind == "counter" { "_total" } else { "" })
    }
}

/// Returns the end and the duration of each completed operation in nanoseconds, by the node that answered.
fn answers_by_node<'a>(history: &History, answered: &Answered<'a>) -> LiteMap<&'a str, Vec<(u64, u64)>> {
    let mut nodes: LiteMap<&str, Vec<(u64, u64)>> = LiteMap::new();
    for operation in history.operations() {
        let (Some(from), Some(to)) = (operation.invoked_at(), operation.completed_at()) else { continue };
        nodes.entry(answered.by(operation)).or_default().push((to, to.saturating_sub(from)));
    }
    nodes
}

fn latency_summary(history: &History, answered: &Answered<'_>, out: &mut String) {
    let _ = writeln!(out, "# HELP {LATENCY} {LATENCY_HELP}\n# TYPE {LATENCY} summary");
    for (node, answers) in answers_by_node(history, answered) {
        let mut lasted: Vec<u64> = answers.iter().map(|(_, time)| *time).collect();
        lasted.sort_unstable();
        for percent in PERCENTILES {
            let _ = writeln!(out, "{} {}", quantile_series(node, percent), seconds_at(&lasted, percent));
        }
        let (labels, sum) = (labels(&[("node", node)]), lasted.iter().map(|time| *time as f64).sum::<f64>() / 1e9);
        let _ = writeln!(out, "{LATENCY}_sum{{{labels}}} {sum}\n{LATENCY}_count{{{labels}}} {}", lasted.len());
    }
}

/// Writes the latencies of the operations that ended since the last sample. A histogram would say more, but Prometheus'
/// parser for Python accepts only one sample of it.
fn latencies(history: &History, answered: &Answered<'_>, times: &[u64], out: &mut String) {
    header(out, LATENCY, "gauge", LATENCY_HELP);
    for (node, mut answers) in answers_by_node(history, answered) {
        answers.sort_unstable();
        let ended = |time: &u64| answers.partition_point(|(at, _)| at <= time);
        let samples = times.windows(2).map(|pair| {
            let mut lasted: Vec<u64> =
                answers[ended(&pair[0])..ended(&pair[1])].iter().map(|(_, time)| *time).collect();
            lasted.sort_unstable();
            (pair[1], lasted)
        });
        let samples: Vec<(u64, Vec<u64>)> = samples.filter(|(_, lasted)| !lasted.is_empty()).collect();
        for percent in PERCENTILES {
            let series = quantile_series(node, percent);
            for (time, lasted) in &samples {
                let _ = writeln!(out, "{series} {} {}", seconds_at(lasted, percent), date(*time));
            }
        }
    }
}

fn quantile_series(node: &str, percent: usize) -> String {
    format!("{LATENCY}{{{}}}", labels(&[("node", node), ("quantile", &(percent as f64 / 100.0).to_string())]))
}

/// Returns a percentile of sorted nanoseconds, in seconds.
fn seconds_at(sorted: &[u64], percent: usize) -> f64 {
    crate::percentile(sorted, percent).map_or(f64::NAN, |nanoseconds| nanoseconds as f64 / 1e9)
}

fn in_braces(labels: &str) -> String {
    if labels.is_empty() { String::new() } else { format!("{{{labels}}}") }
}

fn header(out: &mut String, name: &str, kind: &str, help: &str) {
    let _ = writeln!(out, "# TYPE {name} {kind}");
    if name.ends_with("_seconds") {
        let _ = writeln!(out, "# UNIT {name} seconds");
    }
    let _ = writeln!(out, "# HELP {name} {help}");
}

fn labels(labels: &[(&str, &str)]) -> String {
    let escaped = |value: &str| value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    labels.iter().map(|(name, value)| format!("{name}=\"{}\"", escaped(value))).collect::<Vec<_>>().join(",")
}

/// Returns a time in seconds since 1970.
fn date(nanoseconds: u64) -> String {
    format!("{}.{:03}", START_SECONDS + nanoseconds / 1_000_000_000, nanoseconds / 1_000_000 % 1_000)
}
