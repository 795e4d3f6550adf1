//! The chart on the first screen: operations on a time axis, together with the faults and roles at the time.
//!
//! ```text
//!   partition |        [ n1 | n2 n3 ==============]
//!   n1        |[ leads term 2 ====================]
//!   n2        |            [ leads term 3 ========]
//!   p1        |   A write 7=5 ok [=====]
//!   p3        |                      B read 7=4 ok [=]
//!             0.640       0.800         1.000
//! ```
//!
//! It's static SVG, so that it's visible before any script runs and where scripts are disabled.

mod arrows;
mod axis;
mod bars;
mod curves;
mod labels;
mod nodes;
mod shapes;

use askama::Template;
use shakedown_checkers::{History, Outcome};

use self::axis::{Axis, LEFT, RIGHT, WIDTH};
use self::labels::{fitting, legend};
use self::shapes::{Label, Line, Picture, Rect, Strip, px};
use super::circumstances::Circumstances;
use crate::explain::cycle::EdgeRow;
use crate::explain::long_values::LongValues;
use crate::explain::roles::Band;
use crate::explain::transactions::Transaction;
use crate::explain::witness::Witness;
use crate::record::trace::TraceLine;
use crate::record::{FaultRecord, RunRecord, ZoneRecord};
use crate::text::{clipped, seconds};

/// The width on a phone.
const NARROW: f64 = 350.0;
const STRIP: f64 = 18.0;
const AXIS: f64 = 22.0;
const DENSITY: f64 = 46.0;
/// The maximum number of operations in the chart. The timeline shows all of them.
pub(crate) const OPERATIONS: usize = 40;
/// The maximum number of rows for faults. Further ones are merged into a single row.
const FAULT_STRIPS: usize = 5;
/// Average character widths, measured in the fonts of the style sheet and rounded up.
const CHARACTER: f64 = 7.3;
const SMALL_CHARACTER: f64 = 6.4;

/// The data shown around the operations.
pub(crate) struct Scene<'a> {
    pub record: &'a RunRecord,
    pub history: &'a History,
    /// The roles of the nodes.
    pub bands: &'a [(&'a str, Vec<Band<'a>>)],
    pub trace: &'a [TraceLine],
    pub transactions: &'a [Transaction<'a>],
    /// The transaction that explains the failure.
    pub transaction: Option<&'a Transaction<'a>>,
    /// The events that prove an anomaly without operations.
    pub events: &'a [TraceLine],
    /// The end of the run.
    pub end: u64,
    /// True for the first chart on a page, which defines the fill patterns for all.
    pub first: bool,
}

/// Draws a witness, with the time ranges of conflicting values and the ordering constraints. The first chart of a page is
/// also drawn for phones, unless it has arrows, which need the room.
pub(crate) fn of_witness(scene: &Scene<'_>, witness: &Witness, zones: &[ZoneRecord], edges: &[EdgeRow]) -> String {
    let wide = witness_chart(scene, witness, zones, edges, WIDTH);
    match scene.first && edges.is_empty() {
        true => wide + &witness_chart(scene, witness, zones, edges, NARROW),
        false => wide,
    }
}

/// Draws the operations or the moment of an anomaly, with the faults and roles of that time.
fn witness_chart(scene: &Scene<'_>, witness: &Witness, zones: &[ZoneRecord], edges: &[EdgeRow], width: f64) -> String {
    let Scene { record, end, .. } = *scene;
    // Without operations, the chart covers the transaction, or the events that led to the anomaly.
    let (begins, ends) = match (scene.transaction, scene.events.first(), witness.at) {
        _ if !witness.proofs.is_empty() => (witness.from, witness.to),
        (Some(transaction), ..) => transaction.span(witness.at),
        (None, Some(first), Some(at)) => {
            let begins = first.time.min(at.saturating_sub(20_000_000));
            (begins, at + (at - begins) / 5)
        }
        _ => (witness.from, witness.to),
    };
    let (begins, ends) = witness.included.map_or((begins, ends), |(first, last)| (begins.min(first), ends.max(last)));
    // The margin on each side is 6 % of the span, which counts as at least 4 ms.
    let span = (ends - begins).max(4_000_000) as f64;
    let from = (begins as f64 - span * 0.06).max(0.0);
    let axis = Axis { right: width - 1.0, ..Axis::new(from, ends as f64 + span * 0.06) };

    let mut canvas = Canvas::begin(axis, scene, &Circumstances::from_record(record, witness).faults);
    canvas.cited(scene);
    canvas.zones(zones, &witness.long_values, end);
    let proofs = &witness.proofs[..witness.proofs.len().min(OPERATIONS)];
    let places = canvas.lanes(proofs, &witness.long_values, !edges.is_empty());
    canvas.picture.arrows = arrows::between(&places, edges);
    if let Some(at) = witness.at.filter(|_| witness.proofs.is_empty()) {
        canvas.moment(at);
    }

    let title = match (proofs.is_empty(), edges.is_empty()) {
        (true, _) => "The cluster when the anomaly was found",
        (false, true) => "Operations that prove the anomaly",
        (false, false) => "Operations that prove the anomaly, with ordering constraints",
    };
    let mut summary: Vec<String> = proofs.iter().map(|proof| format!("{} {}", proof.letter, proof.words)).collect();
    summary.extend(edges.iter().map(|edge| format!("{} before {} ({})", edge.from.name, edge.to.name, edge.kind)));
    summary.push(format!("from {} to {} s", seconds(witness.from), seconds(witness.to)));
    canvas.finish(title, format!("{}.", summary.join("; ")))
}

/// Draws a whole run: outcomes of operations, with faults and roles. Under a constant load, it draws curves.
pub(crate) fn of_run(scene: &Scene<'_>, history: &History) -> String {
    let Scene { record, end, .. } = *scene;
    if record.has_open_load() {
        return of_load(scene, history);
    }

    let axis = Axis::new(0.0, end.max(1_000_000) as f64);
    let faults: Vec<&FaultRecord> = record.applied_faults.iter().filter(|fault| fault.began.is_some()).collect();
    let mut canvas = Canvas::begin(axis, scene, &faults);
    if !faults.is_empty() {
        if !record.nodes.is_empty() {
            canvas.mark("phase", record.phases.healed, "healed", "end");
        }
        if let Some(recovered) = record.phases.recovered {
            canvas.mark("phase", recovered, "recovered", "start");
        }
    }

    canvas.y += 16.0;
    if let Some(last) = last_answer(history).filter(|_| !record.recovered) {
        canvas.strips_end = canvas.y;
        let text = format!("last answer {}", seconds(last));
        let has_room = canvas.axis.x(last) > LEFT + CHARACTER * text.len() as f64;
        canvas.mark("moment", last, &text, if has_room { "end" } else { "start" });
        canvas.y += 20.0;
    }

    canvas.density(history);
    let summary = format!("{} s: faults, roles of the nodes, and operations by outcome.", seconds(end));
    canvas.finish("The whole run", summary)
}

/// Returns the time of the last answer to a client.
pub(crate) fn last_answer(history: &History) -> Option<u64> {
    let answered = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
    answered.filter_map(|operation| operation.completed_at()).max()
}

/// Draws a run under a constant load until the load ends: answers, attempts, waiting times and latency.
pub(crate) fn of_load(scene: &Scene<'_>, history: &History) -> String {
    let axis = Axis::new(0.0, scene.record.phases.healed.max(1_000_000) as f64);
    let faults: Vec<&FaultRecord> = scene.record.applied_faults.iter().filter(|fault| fault.began.is_some()).collect();
    let mut canvas = Canvas::begin(axis, scene, &faults);
    canvas.load(history, scene.trace);
    canvas.latency(history);
    let summary = "Answers per second, attempts per request, waiting times and latency, with the faults.".to_owned();
    canvas.finish("The service under load", summary)
}

/// Draws the total of a bank at the time of each read, and the expected one.
pub(crate) fn of_totals(scene: &Scene<'_>, totals: &[(u64, i64)], expected: i64) -> String {
    let axis = Axis::new(0.0, scene.end.max(1_000_000) as f64);
    let faults: Vec<&FaultRecord> = scene.record.applied_faults.iter().filter(|fault| fault.began.is_some()).collect();
    let mut canvas = Canvas::begin(axis, &Scene { first: false, ..*scene }, &faults);
    canvas.totals(totals, expected);
    canvas.finish("The total of the bank", format!("The sum of all balances in each read; {expected} is expected."))
}

/// Faults of one kind that do not overlap.
struct FaultRow<'a> {
    kind: &'a str,
    faults: Vec<&'a FaultRecord>,
}

impl FaultRow<'_> {
    fn has_room_for(&self, fault: &FaultRecord, end: u64) -> bool {
        self.kind == fault.kind
            && self.faults.iter().all(|other| {
                let is_after = fault.began.is_some_and(|began| other.ended.unwrap_or(end) <= began);
                let is_before = fault.ended.zip(other.began).is_some_and(|(ended, began)| ended <= began);
                is_after || is_before
            })
    }
}

fn fault_rows<'a>(faults: &[&'a FaultRecord], end: u64) -> Vec<FaultRow<'a>> {
    let mut rows: Vec<FaultRow<'a>> = Vec::new();
    for &fault in faults {
        match rows.iter_mut().find(|row| row.has_room_for(fault, end)) {
            Some(row) => row.faults.push(fault),
            None => rows.push(FaultRow { kind: &fault.kind, faults: vec![fault] }),
        }
    }
    rows
}

struct Canvas {
    axis: Axis,
    y: f64,
    strips_end: f64,
    picture: Picture,
}

impl Canvas {
    /// Starts a chart with its axis and the strips for faults, roles and the transaction.
    fn begin(axis: Axis, scene: &Scene<'_>, faults: &[&FaultRecord]) -> Canvas {
        let right = axis.right;
        let is_narrow = axis.right < RIGHT;
        let picture = Picture {
            width: px(right + 1.0),
            left: px(LEFT),
            right: px(right),
            plot_width: px(right - LEFT),
            is_narrow,
            times: axis.times(),
            patterns: scene.first && !is_narrow,
            ticks: axis.ticks(),
            ..Picture::default()
        };
        let mut canvas = Canvas { axis, y: 2.0, strips_end: 0.0, picture };

        let is_shown = |fault: &&FaultRecord| {
            fault.began.is_some_and(|began| canvas.axis.shows(began, fault.ended.unwrap_or(scene.end)))
        };
        let (shown, others): (Vec<&FaultRecord>, Vec<&FaultRecord>) = faults.iter().copied().partition(is_shown);
        canvas.earlier(&others);
        canvas.faults(&shown, scene.end);
        canvas.roles(scene);
        if let Some(transaction) = scene.transaction.filter(|_| scene.first) {
            canvas.transaction(transaction, scene);
        }

        canvas.strips_end = canvas.y;
        canvas.y += 6.0;
        canvas
    }

    /// Adds rows for faults that ended before the time range of the chart: `◂ 0.300 s  n2 (leader)`.
    fn earlier(&mut self, faults: &[&FaultRecord]) {
        let is_over = |fault: &&&FaultRecord| fault.ended.is_some_and(|ended| (ended as f64) < self.axis.from);
        let earlier: Vec<&FaultRecord> = faults.iter().filter(is_over).copied().collect();
        for fault in earlier.into_iter().take(FAULT_STRIPS) {
            let began = fault.began.unwrap_or_default();
            let room = ((self.axis.right - LEFT) / SMALL_CHARACTER) as usize - 2;
            let words = clipped(&format!("◂ {} s: {}", seconds(began), fault.description), room);
            let width = SMALL_CHARACTER * words.chars().count() as f64 + 8.0;
            let band = self.band("fault", began, fault.ended.unwrap_or(began), &fault.description);
            self.strip(&fault.kind, vec![Rect { width: px(width), text: words, ..band }]);
        }
    }

    /// Adds rows for the faults. Faults of the same kind share a row unless they overlap.
    fn faults(&mut self, faults: &[&FaultRecord], end: u64) {
        let rows = fault_rows(faults, end);
        let (shown, merged) = rows.split_at(rows.len().min(FAULT_STRIPS));

        for row in shown {
            let bands = row.faults.iter().filter_map(|fault| self.fault_band(fault, end, &fault.description));
            self.strip(row.kind, bands.collect());
        }
        if !merged.is_empty() {
            let bands = merged.iter().flat_map(|row| &row.faults).filter_map(|fault| {
                let words = format!("{} {}", fault.kind, fault.description);
                Some(Rect { text: String::new(), ..self.fault_band(fault, end, &words)? })
            });
            self.strip(&format!("{} more", merged.len()), bands.collect());
        }

        for fault in faults {
            if let Some(began) = fault.began {
                self.tint(began, fault.ended.unwrap_or(end));
            }
        }
    }

    fn fault_band(&self, fault: &FaultRecord, end: u64, words: &str) -> Option<Rect> {
        Some(self.band("fault", fault.began?, fault.ended.unwrap_or(end), words))
    }

    /// Shades the time of a fault, and draws a line at each of its ends that lies within the chart.
    fn tint(&mut self, from: u64, to: u64) {
        if from as f64 > self.axis.from {
            self.picture.edges.push(self.line("edge fault-edge", from));
        }
        if (to as f64) < self.axis.to {
            self.picture.edges.push(self.line("edge fault-edge", to));
        }

        let (x, width) = self.extent(from, to);
        self.picture.tints.push(Rect { class: "tint", x: px(x), y: px(self.y), width: px(width), ..Rect::default() });
    }

    /// Adds a row for each value that the register must, or may, have held.
    fn zones(&mut self, zones: &[ZoneRecord], values: &LongValues, end: u64) {
        for zone in zones {
            let (from, to) = (zone.from.unwrap_or(0), zone.to.unwrap_or(end));
            let (class, words) = match zone.forward {
                true => ("zone", "all the time"),
                false => ("zone some", "at one instant"),
            };
            let band = self.band(class, from, to, words);
            let title = zone.sentence.clone();
            self.strip(&format!("= {}", values.fitted(&zone.value, 10)), vec![Rect { title, ..band }]);
        }
        if !zones.is_empty() {
            self.y += 4.0;
        }
    }

    fn strip(&mut self, label: &str, bands: Vec<Rect>) {
        let top = self.y;
        self.picture.strips.push(Strip {
            label: Label { y: px(top + 12.5), text: clipped(label, 12) },
            middle: px(top + STRIP / 2.0),
            bands,
        });
        self.y += STRIP;
    }

    fn extent(&self, from: u64, to: u64) -> (f64, f64) {
        let (left, right) = (self.axis.x(from), self.axis.x(to));
        let left = left.min(self.axis.right - 1.5);
        (left, (right - left).max(1.5))
    }

    fn band(&self, class: &'static str, from: u64, to: u64, words: &str) -> Rect {
        let (x, width) = self.extent(from, to);
        let room = ((width - 8.0) / SMALL_CHARACTER).floor().max(0.0) as usize;
        let text = fitting(words, room);
        Rect {
            class,
            x: px(x),
            y: px(self.y + 1.5),
            width: px(width),
            height: px(STRIP - 3.0),
            text,
            text_x: px(x + 4.0),
            text_y: px(self.y + 12.8),
            title: format!("{} {}..{} s", clipped(words, 200), seconds(from), seconds(to)),
        }
    }

    fn line(&self, class: &'static str, time: u64) -> Line {
        Line { class, x: px(self.axis.x(time)), ..Line::default() }
    }

    /// Adds a vertical line. Its label stands to the left (`end`) or right (`start`).
    fn mark(&mut self, class: &'static str, time: u64, text: &str, anchor: &'static str) {
        let x = self.axis.x(time);
        self.picture.marks.push(Line {
            text: text.to_owned(),
            text_x: px(if anchor == "end" { x - 4.0 } else { x + 4.0 }),
            text_y: px(self.strips_end + 14.0),
            anchor,
            ..self.line(class, time)
        });
    }

    /// Marks the time of the mistake, in a row of its own.
    fn moment(&mut self, at: u64) {
        let anchor = if self.axis.x(at) > self.axis.right - 120.0 { "end" } else { "start" };
        self.mark("moment", at, &seconds(at), anchor);
        self.picture.marks_failure = true;
        self.y += 20.0;
    }

    /// Plots the numbers of completed operations by outcome over time.
    fn density(&mut self, history: &History) {
        const SLICES: usize = 160;
        let mut counts = [[0_u32; 3]; SLICES];
        for operation in history.operations() {
            let Some(time) = operation.completed_at().or(operation.invoked_at()) else { continue };
            let slice = (time as f64 / self.axis.to * SLICES as f64) as usize;
            counts[slice.min(SLICES - 1)][operation.outcome() as usize] += 1;
        }

        let tallest = counts.iter().map(|slice| slice.iter().sum::<u32>()).max().unwrap_or(0);
        let width = (self.axis.right - LEFT) / SLICES as f64;
        for (n, slice) in counts.iter().enumerate() {
            let mut bottom = self.y + DENSITY;
            for (count, class) in slice.iter().zip(["ok", "fail", "info"]).filter(|(count, _)| **count > 0) {
                let height = f64::from(*count) / f64::from(tallest) * (DENSITY - 4.0);
                bottom -= height;
                self.picture.density.push(Rect {
                    class,
                    x: px(LEFT + n as f64 * width),
                    y: px(bottom),
                    width: px(width - 0.5),
                    height: px(height),
                    ..Rect::default()
                });
            }
        }

        self.picture.density_label = Some(Label { y: px(self.y + DENSITY - 4.0), text: "operations".to_owned() });
        self.y += DENSITY + 2.0;
    }

    fn finish(mut self, title: &'static str, summary: String) -> String {
        let bottom = self.y + 3.0;
        let picture = &mut self.picture;
        for tint in &mut picture.tints {
            let top: f64 = tint.y.parse().unwrap_or(0.0);
            tint.height = px(bottom - top);
        }
        picture.legend = if picture.patterns { legend(picture) } else { Vec::new() };
        picture.bottom = px(bottom);
        picture.axis = px(bottom + 15.0);
        picture.height = px(bottom + AXIS);
        (picture.title, picture.summary) = (title, summary);
        self.picture.render().expect("writing to memory does not fail")
    }
}
