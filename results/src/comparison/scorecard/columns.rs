//! The columns of the main table. Which ones it has follows from the load and the failures.

use super::reading::Reading;
use crate::comparison::cell::{Cell, DASH, milliseconds, percent};
use crate::comparison::focus::Focus;
use crate::comparison::respects::CLEAR_FACTOR;
use crate::comparison::risk::{Harm, LOST_WRITES, Risk, STALE_READS};
use crate::comparison::service::Kind;
use crate::comparison::survival::ENDLESS;
use crate::comparison::{Figure, Group, MeasuredMode, ModeRecord, Report, ServiceRecord, Situation};
use crate::text::{counted, visible};

/// A mode that serves less than this share without a failure gets a column for it. Otherwise, a failure would seem to
/// be the cause.
const ENOUGH_SERVED: f64 = 0.95;

/// Reads get their own column in a partition if their share differs from that of writes by more than this.
const DIFFERENT_SHARE: f64 = 0.15;

/// The subject of a column, which decides the colour and the scale of its bars.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Subject {
    Latency,
    Outage,
    Service,
    Harm,
}

pub(super) struct Column {
    pub subject: Subject,
    /// Example: `outage`.
    pub quantity: String,
    /// Example: `leader down`. It may be empty.
    pub circumstance: String,
    /// One for each row. All have readings with the same labels.
    pub entries: Vec<Entry>,
}

/// The figures of one mode in one column.
pub(super) struct Entry {
    pub readings: Vec<Reading>,
    /// A figure without which the readings would mislead.
    pub warning: Option<String>,
    /// A worse figure in another failure than that of the column.
    pub worse: Option<String>,
    /// A further figure that the terminal shows too.
    pub remark: Option<String>,
    /// Lines that only the page has.
    details: Vec<String>,
}

impl Entry {
    fn new(readings: impl IntoIterator<Item = Reading>) -> Entry {
        let readings = readings.into_iter().collect();
        Entry { readings, warning: None, worse: None, remark: None, details: Vec::new() }
    }

    /// Returns the lines that the page shows when the reader selects the entry.
    pub(crate) fn on_selection(&self) -> Vec<String> {
        let spreads = self.readings.iter().filter_map(Reading::spread);
        spreads.chain(self.remark.clone()).chain(self.details.clone()).collect()
    }
}

impl Column {
    fn new(
        subject: Subject,
        quantity: &str,
        modes: &[&MeasuredMode],
        entry: impl Fn(&MeasuredMode) -> Entry,
    ) -> Column {
        let entries = modes.iter().map(|mode| entry(mode)).collect();
        Column { subject, quantity: quantity.to_owned(), circumstance: String::new(), entries }
    }

    fn during(self, situation: &Situation) -> Column {
        Column { circumstance: situation.short_title(), ..self }
    }

    pub(crate) fn entry(&self, row: usize) -> &Entry {
        &self.entries[row]
    }

    pub(crate) fn readings(&self) -> impl Iterator<Item = &Reading> {
        self.entries.iter().flat_map(|entry| &entry.readings)
    }

    fn is_measured(&self) -> bool {
        self.readings().any(|reading| reading.text != DASH)
    }

    pub(crate) fn heading(&self) -> String {
        match self.circumstance.as_str() {
            "" => self.quantity.clone(),
            circumstance => format!("{} ({circumstance})", self.quantity),
        }
    }

    pub(crate) fn class(&self) -> &'static str {
        match self.subject {
            Subject::Latency => "of-latency",
            Subject::Outage => "of-outage",
            Subject::Service => "of-service",
            Subject::Harm => "of-harm",
        }
    }

    /// Returns the value of a full bar. That of served requests is 100 %.
    pub(crate) fn full_bar(&self) -> f64 {
        if self.subject == Subject::Service {
            return 1.0;
        }

        let ends = || self.readings().filter_map(|reading| reading.figure).flat_map(|one| [one.least, one.most]);
        let greatest = ends().filter(|value| value.is_finite()).fold(f64::EPSILON, f64::max);
        // An outage that does not end must look longer than any other.
        if ends().any(f64::is_infinite) { 2.0 * greatest } else { greatest }
    }
}

/// Returns the columns of modes that were measured under a load.
pub(super) fn measured(report: &Report<'_>, modes: &[&MeasuredMode], focus: &Focus<'_>) -> Vec<Column> {
    let kinds = Kind::shown_for(&focus.calm.all);
    let mut columns = vec![usual_latency(report, modes, focus)];
    if modes.iter().any(|mode| is_short_without_failure(mode)) {
        columns.push(served(modes, focus.calm, &kinds));
    }

    let mut in_failures = Vec::from_iter(focus.slow.iter().map(|failure| latency(modes, failure, &kinds)));
    in_failures.extend(focus.outage.map(|failure| outage(modes, failure, &kinds)).filter(Column::is_measured));
    match focus.service {
        Some(failure) if failure.sides.is_empty() => {
            // This column has the shares of which the outages would warn.
            in_failures.iter_mut().flat_map(|column| &mut column.entries).for_each(|entry| entry.warning = None);
            in_failures.push(served(modes, failure, &kinds));
        }
        Some(partition) => in_failures.extend(served_in_partition(report, modes, partition, &focus.kinds())),
        None => {}
    }
    columns.extend(in_failures);

    // Orders have a table of their own, which includes the locks.
    let has_orders = modes.iter().any(|mode| mode.shows_half_done_orders().is_some());
    let locks = if has_orders { None } else { Some(locks_held(modes)) };
    columns.extend(locks.into_iter().chain([stale_reads(modes), lost_writes(modes)]).filter(Column::is_measured));
    columns
}

/// Returns the columns of records that have only totals.
pub(super) fn totals(modes: &[&MeasuredMode]) -> Vec<Column> {
    let columns = [
        Column::new(Subject::Latency, "median latency", modes, total_latency),
        total_served(modes, "no failure", |mode| mode.calm),
        total_served(modes, "majority", |mode| mode.majority),
        total_served(modes, "minority", |mode| mode.minority),
        total_served(modes, "a node down", |mode| mode.one_dead),
        Column::new(Subject::Harm, "lost writes", modes, most_lost_writes),
    ];
    columns.into_iter().filter(Column::is_measured).collect()
}

fn total_latency(mode: &MeasuredMode) -> Entry {
    Entry::new([Reading::new(Figure::from_values(mode.calm.p50_ms), Cell::latency, "ms")])
}

fn total_served(modes: &[&MeasuredMode], circumstance: &str, service: fn(&ModeRecord) -> ServiceRecord) -> Column {
    let entry = |mode: &MeasuredMode| Entry::new([share(Figure::from_values(service(mode).availability()))]);
    Column { circumstance: circumstance.to_owned(), ..Column::new(Subject::Service, "served", modes, entry) }
}

fn most_lost_writes(mode: &MeasuredMode) -> Entry {
    let lost = Figure::from_values(mode.most.get("lost").map(|lost| *lost as f64));
    Entry::new([Reading::new(lost, Cell::number, "at most")])
}

fn share(figure: Option<Figure>) -> Reading {
    Reading::new(figure, Cell::percent, "%")
}

/// The ranges of percentiles include the sampling error, so they do not show how the plans differ.
fn percentile(figure: Option<Figure>, kind: Kind) -> Reading {
    Reading { varies_widely: false, ..Reading::new(figure, Cell::latency, "ms").labelled(kind.name()) }
}

/// Example: `p99: read 9 ms, write 13 ms`.
fn detail(title: &str, readings: impl Iterator<Item = Reading>) -> String {
    let readings: Vec<String> = readings.map(|reading| format!("{} {}", reading.label, reading.text)).collect();
    format!("{title}: {}", readings.join(", "))
}

fn tails(mode: &MeasuredMode, situation: &Situation, kinds: &[Kind]) -> String {
    detail("p99", kinds.iter().map(|kind| percentile(mode.service(situation, &situation.all, *kind).p99_ms, *kind)))
}

fn shares(mode: &MeasuredMode, situation: &Situation, kinds: &[Kind]) -> Vec<Reading> {
    let reading =
        |kind: &Kind| share(mode.service(situation, &situation.all, *kind).availability).labelled(kind.name());
    kinds.iter().map(reading).collect()
}

fn usual_latency(report: &Report<'_>, modes: &[&MeasuredMode], focus: &Focus<'_>) -> Column {
    let kinds = Kind::shown_for(&focus.calm.all);
    let entry = |mode: &MeasuredMode| {
        let mut entry = Entry::new(kinds.iter().map(|kind| percentile(mode.latency_of(&[*kind]), *kind)));
        entry.details.push(tails(mode, focus.calm, &kinds));
        entry.details.extend(report.paths_of(mode));
        entry
    };

    let circumstance = if focus.calm.regions.len() > 1 { "mean of regions" } else { "" };
    Column { circumstance: circumstance.to_owned(), ..Column::new(Subject::Latency, "median latency", modes, entry) }
}

fn latency(modes: &[&MeasuredMode], failure: &Situation, kinds: &[Kind]) -> Column {
    let entry = |mode: &MeasuredMode| {
        let medians = kinds.iter().map(|kind| percentile(mode.service(failure, &failure.all, *kind).p50_ms, *kind));
        let served = detail("served", shares(mode, failure, kinds).into_iter());
        Entry { details: vec![tails(mode, failure, kinds), served], ..Entry::new(medians) }
    };
    Column::new(Subject::Latency, "median latency", modes, entry).during(failure)
}

fn outage(modes: &[&MeasuredMode], failure: &Situation, kinds: &[Kind]) -> Column {
    let entry = |mode: &MeasuredMode| {
        let Some(own) = mode.situation(&failure.name) else { return Entry::new([Reading::words(DASH.to_owned())]) };

        let served = detail("served", shares(mode, failure, kinds).into_iter());
        let warning = own
            .partial_service()
            .map(|(kind, share)| format!("serves {} % of {}s", percent(100.0 * share), kind.name()));
        Entry {
            warning,
            worse: worse_outage(mode, own),
            details: vec![served, tails(mode, failure, kinds)],
            ..Entry::new([outage_reading(own.outage_figure())])
        }
    };
    Column::new(Subject::Outage, "outage", modes, entry).during(failure)
}

fn outage_reading(figure: Option<Figure>) -> Reading {
    let words = match figure {
        Some(time) if time.least.is_infinite() => ENDLESS[0].to_owned(),
        Some(time) if time.most.is_infinite() => {
            let shortest = Cell::seconds(Figure::from_values([time.least])).text;
            format!("{shortest} s, or {}", ENDLESS[0])
        }
        Some(time) if time.most == 0.0 => "none".to_owned(),
        _ => return Reading::new(figure, Cell::seconds, "s"),
    };
    Reading { figure, ..Reading::words(words) }
}

/// Names the mode's longest outage, if that in the `shown` failure would hide it.
fn worse_outage(mode: &MeasuredMode, shown: &Situation) -> Option<String> {
    let outages = mode.failures().iter().filter_map(|failure| Some((failure, failure.outage_figure()?)));
    // Of outages that are endless in some plans, the worst is endless in all.
    let (failure, worst) = outages
        .max_by(|(_, one), (_, other)| one.mean.total_cmp(&other.mean).then(one.least.total_cmp(&other.least)))?;

    let shown = shown.outage_figure().unwrap_or_default();
    let is_worse = worst.mean > shown.mean * CLEAR_FACTOR || worst.least.is_infinite() && shown.least.is_finite();
    is_worse.then(|| format!("{} {}", outage_reading(Some(worst)).text, failure.circumstance()))
}

fn is_short_without_failure(mode: &MeasuredMode) -> bool {
    let Some(calm) = mode.situations.first() else { return false };
    Kind::BOTH.iter().filter_map(|kind| kind.of(&calm.all).availability).any(|share| share.mean < ENOUGH_SERVED)
}

fn served(modes: &[&MeasuredMode], situation: &Situation, kinds: &[Kind]) -> Column {
    Column::new(Subject::Service, "served", modes, |mode| Entry::new(shares(mode, situation, kinds))).during(situation)
}

/// Returns a column for writes, and one for reads on the sides where it would not repeat that of writes.
fn served_in_partition(
    report: &Report<'_>,
    modes: &[&MeasuredMode],
    partition: &Situation,
    kinds: &[Kind],
) -> Vec<Column> {
    let mut columns = Vec::new();
    for &kind in kinds {
        let mut sides = Vec::from_iter(&partition.sides);
        if kind != Kind::Write {
            sides.retain(|side| modes.iter().any(|mode| reads_differ(mode, partition, side)));
        }
        if sides.is_empty() {
            continue;
        }

        let quantity = format!("{}s served", kind.name());
        let entry = |mode: &MeasuredMode| served_on_sides(report, mode, partition, &sides, kind);
        columns.push(Column::new(Subject::Service, &quantity, modes, entry).during(partition));
    }
    columns
}

fn served_on_sides(
    report: &Report<'_>,
    mode: &MeasuredMode,
    partition: &Situation,
    sides: &[&Group],
    kind: Kind,
) -> Entry {
    let readings = sides.iter().map(|side| {
        let label = visible(&report.group_label(partition, side));
        share(mode.service(partition, side, kind).availability).labelled(&label)
    });
    Entry { details: vec![tails(mode, partition, &[kind])], ..Entry::new(readings) }
}

fn reads_differ(mode: &MeasuredMode, partition: &Situation, side: &Group) -> bool {
    match Kind::BOTH.map(|kind| mode.service(partition, side, kind).availability) {
        [Some(reads), Some(writes)] => (reads.mean - writes.mean).abs() > DIFFERENT_SHARE,
        [reads, _] => reads.is_some(),
    }
}

fn locks_held(modes: &[&MeasuredMode]) -> Column {
    let entry = |mode: &MeasuredMode| Entry::new([Reading::new(mode.coordinator_blocks_ms, Cell::seconds, "s")]);
    Column { circumstance: "coordinator dies".to_owned(), ..Column::new(Subject::Outage, "locks held", modes, entry) }
}

/// The harms are those of the situation in which a mode does most of them.
const WORST: &str = "worst";

fn stale_reads(modes: &[&MeasuredMode]) -> Column {
    let entry = |mode: &MeasuredMode| {
        let staleness = mode.worst(|situation| situation.staleness_p99_ms).filter(|time| time.mean > 0.0);
        let remark = staleness.map(|time| format!("stale by {} ms (p99)", milliseconds(time.mean)));
        Entry { remark, ..harm(mode, &STALE_READS, "%") }
    };
    Column { circumstance: WORST.to_owned(), ..Column::new(Subject::Harm, "stale reads", modes, entry) }
}

fn lost_writes(modes: &[&MeasuredMode]) -> Column {
    let entry = |mode: &MeasuredMode| Entry { remark: at_risk(mode), ..harm(mode, &LOST_WRITES, "a run") };
    Column { circumstance: WORST.to_owned(), ..Column::new(Subject::Harm, "lost writes", modes, entry) }
}

/// Shows the harm in the mode's worst situation.
fn harm(mode: &MeasuredMode, harm: &Harm, unit: &str) -> Entry {
    if let Some((situation, figure)) = harm.worst(mode) {
        let details = vec![format!("worst case: {}", situation.short_title())];
        return Entry { details, ..Entry::new([Reading::new(Some(figure), harm.show, unit)]) };
    }

    let cell = harm.cell(mode, &Vec::from_iter(&mode.situations));
    let explanation = match (cell.is_dash(), harm.is_excluded(mode)) {
        (true, _) => "not measured",
        (false, true) => "the mode's guarantees exclude it, and no run showed it",
        (false, false) => "no run showed it, but the mode does not exclude it",
    };
    Entry { details: vec![explanation.to_owned()], ..Entry::new([Reading::words(cell.text)]) }
}

/// Returns the most writes at risk in any failure, if there are any.
fn at_risk(mode: &MeasuredMode) -> Option<String> {
    let mut worst = (0, 0);
    for risk in mode.failures().iter().filter_map(|failure| mode.risk(&failure.name)) {
        match risk {
            Risk::WithoutCopy => return Some("some keys have no surviving copy".to_owned()),
            Risk::Bounded { most, longest_ns, .. } => worst = (worst.0.max(most), worst.1.max(longest_ns)),
        }
    }

    let (writes, longest_ns) = worst;
    let rpo = milliseconds(longest_ns as f64 / 1e6);
    (writes > 0).then(|| format!("up to {} at risk (RPO {rpo} ms)", counted(writes, "write")))
}
