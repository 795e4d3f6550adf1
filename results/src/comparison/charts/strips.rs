//! Charts with a flat strip for each mode. The strips of a chart share both scales, and stretch to the width of the page.

use std::fmt::Write as _;

use askama::Template;

use super::Axis;
use crate::comparison::cell::{milliseconds, number};
use crate::comparison::focus::Focus;
use crate::comparison::service::Kind;
use crate::comparison::{Course, Interval, MeasuredMode, Situation, Study};

const WIDTH: f64 = 400.0;
const HEIGHT: f64 = 40.0;
/// The ends of the axes. The margins leave room for the first and the last label.
const ACROSS: [f64; 2] = [16.0, WIDTH - 36.0];
const UP: [f64; 2] = [HEIGHT - 2.0, 3.0];
/// The least distance between labels. Those of a logarithmic axis come in larger steps, so they may be closer.
const LABEL_GAP: f64 = 80.0;
const LOGARITHMIC_LABEL_GAP: f64 = 36.0;
/// The top of a chart of rates, as a multiple of the rate before the failure.
const HEADROOM: f64 = 1.4;

/// Charts beside each other.
#[derive(Template)]
#[template(path = "compare.strips.html", whitespace = "minimize")]
pub(crate) struct Strips<'a> {
    rows: Vec<(&'a MeasuredMode, String)>,
    charts: Vec<Chart>,
}

struct Chart {
    title: String,
    /// The range of the vertical axis, in words.
    scale: String,
    /// The position of each label, in percent of the width.
    ticks: Vec<(f64, String)>,
    /// One for each row.
    strips: Vec<Strip>,
}

impl Chart {
    fn strip(&self, row: usize) -> &Strip {
        &self.strips[row]
    }
}

#[derive(Default)]
struct Strip {
    /// The left edge and the width of the failure.
    band: Option<[f64; 2]>,
    /// The paths of the two curves.
    reads: String,
    writes: String,
}

impl<'a> Strips<'a> {
    /// Returns the charts that go with the main table, or `None` without any data.
    pub(crate) fn main(study: &Study, modes: &[&'a MeasuredMode]) -> Option<Strips<'a>> {
        let focus = Focus::from_modes(modes)?;
        let slowest = focus.outage.or(focus.slow.first().copied()).unwrap_or(focus.calm);
        Strips::new(study, modes, [focus.service.unwrap_or(slowest), slowest, focus.calm])
    }

    /// Returns the charts of one situation, or `None` without any data.
    pub(crate) fn during(study: &Study, modes: &[&'a MeasuredMode], situation: &Situation) -> Option<Strips<'a>> {
        Strips::new(study, modes, [situation; 3])
    }

    /// Draws the served requests, the latency over time and its distribution, each in its own situation.
    fn new(study: &Study, modes: &[&'a MeasuredMode], situations: [&Situation; 3]) -> Option<Strips<'a>> {
        type Draw = fn(&[Option<&Situation>]) -> Option<Chart>;
        let draws: [Draw; 3] = [served, latency, distribution];

        let mut charts = Vec::new();
        for (draw, situation) in draws.into_iter().zip(situations) {
            let own: Vec<Option<&Situation>> = modes.iter().map(|mode| mode.situation(&situation.name)).collect();
            if let Some(chart) = draw(&own) {
                charts.push(Chart { title: format!("{}, {}", chart.title, situation.short_title()), ..chart });
            }
        }

        let rows = modes.iter().map(|mode| (*mode, study.label(mode))).collect();
        (!charts.is_empty()).then_some(Strips { rows, charts })
    }
}

/// Reads and writes have their own scales, because either may be rare.
fn served(situations: &[Option<&Situation>]) -> Option<Chart> {
    let most = |kind| highest_rate(situations, kind).min(highest_shown_rate(situations, kind));
    let scales = Kind::BOTH.into_iter().filter(|kind| most(*kind) > 0.0);
    let scales: Vec<String> = scales.map(|kind| format!("{} {}s/s", number(most(kind)), kind.name())).collect();
    let is_cut = Kind::BOTH.into_iter().any(|kind| most(kind) < highest_rate(situations, kind));

    let [reads, writes] = Kind::BOTH.map(|kind| Axis::linear([0.0, most(kind)], UP));
    let height = |interval: &Interval, kind: Kind| {
        let axis = if kind == Kind::Read { reads } else { writes };
        (axis.values[1] > 0.0).then(|| axis.at(rate(interval, kind)))
    };
    let bursts = if is_cut { "; bursts are cut off" } else { "" };
    let scale = if scales.is_empty() { "none".to_owned() } else { format!("0 to {}{bursts}", scales.join(", ")) };
    over_time("Requests served", scale, situations, height)
}

fn highest_rate(situations: &[Option<&Situation>], kind: Kind) -> f64 {
    intervals(situations).map(|interval| rate(interval, kind)).fold(0.0, f64::max)
}

/// The burst of answers after an outage would flatten all curves, so the scale follows the rate before the failure.
fn highest_shown_rate(situations: &[Option<&Situation>], kind: Kind) -> f64 {
    let before_failure = situations.iter().flatten().flat_map(|Situation { course, .. }| {
        let begins_ms = course.failure_ms.map_or(0.0, |[begins, _]| begins);
        course.intervals.iter().take((begins_ms / course.interval_ms) as usize)
    });

    let usual = before_failure.map(|interval| rate(interval, kind)).fold(0.0, f64::max);
    if usual > 0.0 { HEADROOM * usual } else { f64::INFINITY }
}

fn latency(situations: &[Option<&Situation>]) -> Option<Chart> {
    let medians = intervals(situations).flat_map(|interval| Kind::BOTH.map(|kind| median(interval, kind)));
    let axis = Axis::for_times(medians.flatten(), UP);

    let [least, most] = axis.values.map(milliseconds);
    let height = |interval: &Interval, kind| median(interval, kind).map(|time| axis.at(time));
    over_time("Median latency", format!("{least} to {most} ms, logarithmic"), situations, height)
}

fn over_time(
    title: &str,
    scale: String,
    situations: &[Option<&Situation>],
    height: impl Fn(&Interval, Kind) -> Option<f64>,
) -> Option<Chart> {
    let courses = situations.iter().flatten().map(|situation| &situation.course);
    let longest = courses.map(|course| seconds(course, course.intervals.len() as f64)).reduce(f64::max)?;
    if longest == 0.0 {
        return None;
    }

    let clock = Axis::linear([0.0, longest], ACROSS);
    let strips = strips(situations, |Situation { course, .. }| Strip {
        band: failure_band(course, clock),
        reads: time_curve(course, clock, |interval| height(interval, Kind::Read)),
        writes: time_curve(course, clock, |interval| height(interval, Kind::Write)),
    });
    Some(Chart { title: title.to_owned(), scale, ticks: ticks(clock, "s"), strips })
}

fn seconds(course: &Course, intervals: f64) -> f64 {
    intervals * course.interval_ms / 1e3
}

fn failure_band(course: &Course, clock: Axis) -> Option<[f64; 2]> {
    let [from, to] = course.failure_ms?.map(|time| clock.at(time / 1e3));
    Some([from, to - from])
}

/// Each point stands in the middle of its interval.
fn time_curve(course: &Course, clock: Axis, height: impl Fn(&Interval) -> Option<f64>) -> String {
    let middles = (0..).map(|nth| clock.at(seconds(course, f64::from(nth) + 0.5)));
    path(course.intervals.iter().zip(middles).map(|(interval, x)| Some([x, height(interval)?])))
}

/// Each curve shows the share of answers that took at most a given time.
fn distribution(situations: &[Option<&Situation>]) -> Option<Chart> {
    let curves = situations.iter().flatten().flat_map(|situation| Kind::BOTH.map(|kind| percentiles(situation, kind)));
    let mut latencies = curves.flatten().copied().peekable();
    latencies.peek()?;

    let times = Axis::for_times(latencies, ACROSS);
    let strips = strips(situations, |situation| Strip {
        band: None,
        reads: distribution_curve(percentiles(situation, Kind::Read), times),
        writes: distribution_curve(percentiles(situation, Kind::Write), times),
    });
    Some(Chart {
        title: "Latency distribution".to_owned(),
        scale: "percentiles 1 to 99".to_owned(),
        ticks: ticks(times, "ms"),
        strips,
    })
}

fn distribution_curve(percentiles: &[f64], times: Axis) -> String {
    let shares = Axis::linear([0.0, 100.0], UP);
    let odd_percentiles = percentiles.iter().zip(1..100_u8).step_by(2);
    path(odd_percentiles.map(|(time, percent)| Some([times.at(*time), shares.at(percent.into())])))
}

fn strips(situations: &[Option<&Situation>], strip: impl Fn(&Situation) -> Strip) -> Vec<Strip> {
    situations.iter().map(|situation| situation.map(&strip).unwrap_or_default()).collect()
}

/// Only the last label has the unit.
fn ticks(axis: Axis, unit: &str) -> Vec<(f64, String)> {
    let gap = if axis.is_logarithmic { LOGARITHMIC_LABEL_GAP } else { LABEL_GAP };
    let mut ticks: Vec<(f64, String)> =
        axis.ticks(gap).into_iter().map(|(x, text)| (100.0 * x / WIDTH, text)).collect();
    if let Some((_, last)) = ticks.last_mut() {
        *last = format!("{last} {unit}");
    }
    ticks
}

/// Returns the path of a curve. It has a gap where a point is missing.
fn path(points: impl Iterator<Item = Option<[f64; 2]>>) -> String {
    let mut path = String::new();
    let mut is_drawing = false;
    for point in points {
        if let Some([x, y]) = point {
            // A line of no length shows a single point as a dot.
            let _ = if is_drawing { write!(path, "L{x} {y}") } else { write!(path, "M{x} {y}h0") };
        }
        is_drawing = point.is_some();
    }
    path
}

fn intervals<'a>(situations: &[Option<&'a Situation>]) -> impl Iterator<Item = &'a Interval> {
    situations.iter().flatten().flat_map(|situation| &situation.course.intervals)
}

fn rate(interval: &Interval, kind: Kind) -> f64 {
    match kind {
        Kind::Read => interval.reads_per_second,
        _ => interval.writes_per_second,
    }
}

fn median(interval: &Interval, kind: Kind) -> Option<f64> {
    match kind {
        Kind::Read => interval.read_p50_ms,
        _ => interval.write_p50_ms,
    }
}

fn percentiles(situation: &Situation, kind: Kind) -> &[f64] {
    match kind {
        Kind::Read => &situation.read_percentiles_ms,
        _ => &situation.write_percentiles_ms,
    }
}
