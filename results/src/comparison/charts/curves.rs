//! The charts of a sweep: a curve for each mode, and a line where the winner changes.

use askama::Template;

use super::{Axis, round_up};
use crate::comparison::sweep::Quantity;
use crate::comparison::{MeasuredMode, Report, Sweep};

const WIDTH: f64 = 1_000.0;
const LEFT: f64 = 56.0;
/// The names of the modes stand right of this.
const RIGHT: f64 = 700.0;
const TOP: f64 = 40.0;
const LINE: f64 = 14.0;
/// The number of classes for the colours and dashes of curves.
const STYLES: usize = 5;

#[derive(Template)]
#[template(path = "compare.curves.html", whitespace = "minimize")]
pub(crate) struct Curves {
    title: String,
    option: &'static str,
    bottom: f64,
    across: Vec<(f64, String)>,
    up: Vec<(f64, String)>,
    /// The position of each change, with the new winner.
    changes: Vec<(f64, String)>,
    curves: Vec<Curve>,
}

struct Curve {
    name: String,
    style: usize,
    points: Vec<(f64, f64)>,
    label_y: f64,
}

impl Curve {
    fn polyline(&self) -> String {
        Vec::from_iter(self.points.iter().map(|(x, y)| format!("{x},{y}"))).join(" ")
    }
}

impl Curves {
    pub(crate) fn all(report: &Report) -> Vec<Curves> {
        let Some(sweep) = &report.sweep else { return Vec::new() };
        let charts = sweep.quantities().map(|quantity| Curves::new(report, sweep, quantity));
        charts.filter(|chart| !chart.curves.is_empty()).collect()
    }

    fn new(report: &Report, sweep: &Sweep, quantity: &Quantity) -> Curves {
        let modes = report.swept();
        let values = |mode: &MeasuredMode| -> Vec<(usize, f64)> {
            let points = sweep.points.iter().enumerate();
            points.filter_map(|(at, point)| Some((at, point.figure(mode, quantity)?.mean * quantity.scale))).collect()
        };

        let bottom = TOP + (modes.len() as f64 * LINE).max(180.0);
        let most = modes.iter().flat_map(|mode| values(mode)).map(|(_, value)| value).fold(0.0, f64::max);
        let up = Axis::linear([0.0, round_up(most)], [bottom, TOP]);
        let across = Axis::linear([0.0, sweep.points.len() as f64 - 1.0], [LEFT + 20.0, RIGHT]);

        let mut curves = Vec::new();
        for (nth, mode) in modes.iter().enumerate() {
            let points: Vec<_> =
                values(mode).into_iter().map(|(at, value)| (across.at(at as f64), up.at(value))).collect();
            if let Some(&(_, label_y)) = points.last() {
                curves.push(Curve { name: report.label(mode), style: nth % STYLES, points, label_y });
            }
        }
        spread_labels(&mut curves, bottom);

        Curves {
            title: quantity.topic.join(" "),
            option: sweep.option,
            bottom,
            across: sweep.points.iter().enumerate().map(|(at, point)| (across.at(at as f64), point.value())).collect(),
            up: up.ticks(30.0),
            changes: sweep
                .changes()
                .into_iter()
                .map(|[before, after]| (across.at((before + after) as f64 / 2.0), sweep.points[after].winner()))
                .collect(),
            curves,
        }
    }
}

/// Moves the labels a line apart, in the order of the ends of their curves.
fn spread_labels(curves: &mut [Curve], bottom: f64) {
    curves.sort_by(|one, other| one.label_y.total_cmp(&other.label_y));

    let mut highest = TOP;
    let mut lowest = bottom - curves.len() as f64 * LINE;
    for curve in curves {
        lowest += LINE;
        curve.label_y = curve.label_y.max(highest).min(lowest);
        highest = curve.label_y + LINE;
    }
}
