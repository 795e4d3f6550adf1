//! Curves over time: the latency, the total of a bank, and for a constant load also answers, attempts and waiting times.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use shakedown_checkers::{History, Outcome};

use super::shapes::{Curve, Label, px};
use super::{Canvas, LEFT, RIGHT};
use crate::page::performance::milliseconds;
use crate::record::percentile::rounded_quantile;
use crate::record::trace::TraceLine;

const LATENCY: f64 = 96.0;
const TOTALS: f64 = 96.0;
/// The height of a curve with a linear scale.
const LINEAR: f64 = 52.0;
/// The number of parts into which the time is divided.
const SLICES: usize = 110;
/// The number of parts for rates, which need more operations in each part.
const WIDE_SLICES: usize = 60;

/// The value of a curve in each slice of the time.
type Values = Vec<Option<f64>>;

impl Canvas {
    /// Plots the median and the 99th percentile of the latency over time.
    pub(super) fn latency(&mut self, history: &History) {
        let succeeded = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
        let times = succeeded.filter_map(|operation| {
            let from = operation.invoked_at()?;
            Some((from, operation.completed_at()?.saturating_sub(from).max(1)))
        });
        let slices = self.slices(SLICES, times);
        let (Some(least), Some(most)) = (
            slices.iter().filter_map(|slice| rounded_quantile(slice, 0.5)).min(),
            slices.iter().filter_map(|slice| rounded_quantile(slice, 0.99)).max(),
        ) else {
            return;
        };

        // The axis is logarithmic, and covers whole decades.
        let low = (least as f64).log10().floor();
        let high = (most as f64).log10().ceil();
        let top = self.y + 6.0;
        let decades = (high - low).max(1.0);
        let y = |latency: f64| top + (1.0 - (latency.log10() - low) / decades) * LATENCY;
        for decade in 0..=decades as i32 {
            let latency = 10_f64.powf(low + f64::from(decade));
            let text = format!("{} ms", milliseconds(latency.round() as u64));
            self.picture.levels.push(Label { y: px(y(latency)), text });
        }
        // Between two decades, whose labels stand in the same column.
        let middle = ((decades - 1.0) / 2.0).floor() + 0.5;
        self.picture.lanes.push(Label { y: px(top + middle / decades * LATENCY + 4.0), text: "latency".to_owned() });

        for (class, share) in [("median", 0.5), ("slow", 0.99)] {
            let heights = slices.iter().map(|slice| rounded_quantile(slice, share).map(|latency| y(latency as f64)));
            self.picture.curves.push(Curve { class, path: path(heights) });
        }
        self.y = top + LATENCY + 12.0;
    }

    /// Plots the answers per second, and if the nodes report them, the attempts for each request and the times for which
    /// requests waited in queues.
    pub(super) fn load(&mut self, history: &History, trace: &[TraceLine]) {
        let asked = self.counts(history.operations().filter_map(|operation| operation.invoked_at()));
        let answered = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
        let answered = self.counts(answered.filter_map(|operation| operation.invoked_at()));
        self.linear("answers/s", vec![("load", self.rates(&asked)), ("median", self.rates(&answered))]);

        if events(trace, "attempt").next().is_some() {
            self.attempts(&asked, trace);
        }
        if events(trace, "work-began").next().is_some() {
            self.waiting_times(trace);
        }
    }

    /// `asked` is the number of requests in each slice.
    fn attempts(&mut self, asked: &[usize], trace: &[TraceLine]) {
        let retries = events(trace, "attempt").filter(|line| line.number("number") > Some(1));
        let retries = self.counts(retries.map(|line| line.time));

        let attempts =
            asked.iter().zip(retries).map(|(&asked, retries)| (asked > 0).then(|| 1.0 + retries as f64 / asked as f64));
        self.linear("attempts", vec![("median", attempts.collect())]);
    }

    fn waiting_times(&mut self, trace: &[TraceLine]) {
        let waits = events(trace, "work-began").filter_map(|line| Some((line.time, line.number("waited")?)));
        let waits = self.slices(WIDE_SLICES, waits);

        let curve =
            |share| waits.iter().map(|slice| rounded_quantile(slice, share).map(|wait| wait as f64 / 1e6)).collect();
        self.linear("queue, ms", vec![("median", curve(0.5)), ("slow", curve(0.99))]);
    }

    /// Counts the times that fall into each of the wide slices.
    fn counts(&self, times: impl Iterator<Item = u64>) -> Vec<usize> {
        self.slices(WIDE_SLICES, times.map(|at| (at, 0))).iter().map(Vec::len).collect()
    }

    fn rates(&self, counts: &[usize]) -> Values {
        let slice_seconds = (self.axis.to - self.axis.from) / 1e9 / WIDE_SLICES as f64;
        counts.iter().map(|count| Some(*count as f64 / slice_seconds)).collect()
    }

    /// Plots a dot for each total, and a line at the expected one.
    pub(super) fn totals(&mut self, totals: &[(u64, i64)], expected: i64) {
        let least = totals.iter().map(|(_, total)| *total).fold(expected, i64::min);
        let most = totals.iter().map(|(_, total)| *total).fold(expected, i64::max);
        let top = self.y + 10.0;
        let y = |total: i64| top + share_below(total, least, most) * TOTALS;

        // A label too close to that of the expected total would cover it.
        let labelled = [most, least].into_iter().filter(|total| (y(*total) - y(expected)).abs() >= 12.0);
        let levels = labelled.chain([expected]).map(|total| Label { y: px(y(total)), text: total.to_string() });
        self.picture.levels.extend(levels);

        let expected_line = format!("M{} {}H{}", px(LEFT), px(y(expected)), px(RIGHT));
        self.picture.curves.push(Curve { class: "load", path: expected_line });

        for (class, is_right) in [("total", true), ("total wrong", false)] {
            let shown = totals.iter().filter(|(_, total)| (*total == expected) == is_right);
            let path = dots(shown.map(|&(at, total)| (self.axis.x(at), y(total))));
            self.picture.curves.push(Curve { class, path });
        }
        self.y = top + TOTALS + 10.0;
    }

    /// Groups measurements by equal parts of the time. The values in each group are sorted.
    fn slices(&self, count: usize, measured: impl Iterator<Item = (u64, u64)>) -> Vec<Vec<u64>> {
        let mut slices: Vec<Vec<u64>> = vec![Vec::new(); count];
        for (at, value) in measured.filter(|(at, _)| *at as f64 <= self.axis.to) {
            let slice = (at as f64 / self.axis.to * count as f64) as usize;
            slices[slice.min(count - 1)].push(value);
        }
        slices.iter_mut().for_each(|slice| slice.sort_unstable());
        slices
    }

    /// Plots curves on a common scale that begins at zero.
    fn linear(&mut self, title: &str, curves: Vec<(&'static str, Values)>) {
        let most = curves.iter().flat_map(|(_, values)| values).flatten().copied().fold(1.0, f64::max);
        let top = self.y + 8.0;
        let y = |value: f64| top + (1.0 - value / most) * LINEAR;
        let most = if most < 10.0 { format!("{most:.1}") } else { format!("{most:.0}") };
        let levels = [(top, most), (top + LINEAR, "0".to_owned())];
        self.picture.levels.extend(levels.map(|(y, text)| Label { y: px(y), text }));
        self.picture.lanes.push(Label { y: px(top + LINEAR / 2.0 + 4.0), text: title.to_owned() });
        for (class, values) in curves {
            self.picture.curves.push(Curve { class, path: path(values.into_iter().map(|value| value.map(y))) });
        }
        self.y = top + LINEAR + 10.0;
    }
}

fn events<'a>(trace: &'a [TraceLine], name: &str) -> impl Iterator<Item = &'a TraceLine> {
    trace.iter().filter(move |line| line.event == name)
}

/// Returns 0 for the greatest total, and 1 for the least. If they are equal, the total stands in the middle.
fn share_below(total: i64, least: i64, most: i64) -> f64 {
    if least == most { 0.5 } else { most.abs_diff(total) as f64 / most.abs_diff(least) as f64 }
}

/// Returns a path with one dot for each pixel that has points. That keeps the page of a long history small.
fn dots(points: impl Iterator<Item = (f64, f64)>) -> String {
    let pixels: BTreeSet<(i64, i64)> = points.map(|(x, y)| (x.round() as i64, y.round() as i64)).collect();
    pixels.iter().map(|(x, y)| format!("M{x} {y}h0")).collect()
}

/// Returns a path through the heights of equal parts of the plot. Parts without a height interrupt it.
fn path(heights: impl ExactSizeIterator<Item = Option<f64>>) -> String {
    let (mut path, mut goes_on, count) = (String::new(), false, heights.len() as f64);
    for (nth, height) in heights.enumerate() {
        let Some(height) = height else {
            goes_on = false;
            continue;
        };
        let x = LEFT + (nth as f64 + 0.5) / count * (RIGHT - LEFT);
        let _ = write!(path, "{}{} {}", if goes_on { 'L' } else { 'M' }, px(x), px(height));
        // A slice without neighbours becomes a dot.
        if !goes_on {
            path.push_str("h1.5");
        }
        goes_on = true;
    }
    path
}
