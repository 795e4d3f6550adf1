//! The chart of latency against availability in failures, with the name and the promise of each mode at its point.

use askama::Template;

use super::Axis;
use crate::comparison::cell::{number, percent};
use crate::comparison::{Figure, MeasuredMode, Study};
use crate::text::visible;

const WIDTH: f64 = 1_000.0;
const LEFT: f64 = 56.0;
const TOP: f64 = 28.0;
/// The height of a label, and an upper bound for the mean width of its characters.
const LINE: f64 = 14.0;
const CHARACTER: f64 = 6.3;

#[derive(Template)]
#[template(path = "compare.trade.html", whitespace = "minimize")]
pub(crate) struct TradeOff<'a> {
    bottom: f64,
    across: Vec<(f64, String)>,
    up: Vec<(f64, String)>,
    points: Vec<Point<'a>>,
}

struct Point<'a> {
    mode: &'a MeasuredMode,
    name: String,
    promise: String,
    title: String,
    x: f64,
    y: f64,
    /// The path of the ranges over the plans.
    ranges: String,
    label: Area,
}

/// A line of text or a point, by its left and right edges and its middle height.
#[derive(Clone, Copy, Default)]
struct Area {
    left: f64,
    right: f64,
    y: f64,
}

impl Area {
    fn overlaps(&self, other: &Area) -> bool {
        self.left < other.right + 4.0 && other.left < self.right + 4.0 && (self.y - other.y).abs() < LINE
    }
}

impl Point<'_> {
    fn is_left_of_label(&self) -> bool {
        self.x < (self.label.left + self.label.right) / 2.0
    }

    /// Returns the end of the label that is nearer to the point.
    fn anchor(&self) -> f64 {
        if self.is_left_of_label() { self.label.left } else { self.label.right }
    }

    /// Returns the nearest place for the label that is free.
    fn place(&self, taken: &[Area], bottom: f64) -> Area {
        let width = ((self.name.chars().count() + 1 + self.promise.chars().count()) as f64 * CHARACTER).ceil();
        let rows = (bottom / LINE) as i32;
        let offsets = (-rows..=rows).flat_map(|row| (0..20).map(move |step| [9 + 40 * step, row * LINE as i32]));
        let places = offsets.map(|offset| offset.map(f64::from)).flat_map(|[aside, down]| {
            let area = |left: f64| (aside.hypot(down), Area { left, right: left + width, y: self.y + down });
            [area(self.x + aside), area(self.x - aside - width)]
        });
        let is_inside =
            |area: &Area| area.left > LEFT && area.right < WIDTH && (TOP..bottom - LINE / 2.0).contains(&area.y);
        let free = places.filter(|(_, area)| is_inside(area) && !taken.iter().any(|other| other.overlaps(area)));
        let beside = Area { left: self.x + 9.0, right: self.x + 9.0 + width, y: self.y };
        free.min_by(|one, other| one.0.total_cmp(&other.0)).map_or(beside, |(_, area)| area)
    }
}

impl<'a> TradeOff<'a> {
    /// Returns `None` unless several modes have both figures.
    pub(crate) fn new(study: &Study, modes: &[&'a MeasuredMode]) -> Option<TradeOff<'a>> {
        let figures: Vec<(&MeasuredMode, Figure, Figure)> =
            modes.iter().filter_map(|mode| Some((*mode, mode.latency()?, mode.availability()?))).collect();
        if figures.len() < 2 {
            return None;
        }

        let bottom = (figures.len() as f64 * 20.0 + 60.0).max(300.0);
        let times = figures.iter().flat_map(|(_, time, _)| [time.least, time.most]);
        let mut across = Axis::for_times(times, [LEFT + 14.0, WIDTH - 30.0]);
        // A logarithmic axis has few ticks within one decade.
        across.is_logarithmic = across.values[1] > 10.0 * across.values[0];
        // Availability starts at a multiple of 10 %, and at most at 90 %.
        let least = figures.iter().map(|(.., share)| share.least).fold(0.9, f64::min);
        let up = Axis::linear([(least * 10.0).floor() * 10.0, 100.0], [bottom - LINE, TOP + LINE]);

        let point = |&(mode, time, share): &(&'a MeasuredMode, Figure, Figure)| {
            let [x, left, right] = [time.mean, time.least, time.most].map(|time| across.at(time));
            let [y, low, high] = [share.mean, share.least, share.most].map(|share| up.at(100.0 * share));
            Point {
                mode,
                name: study.label(mode),
                promise: if mode.failed > 0 { "BROKEN".to_owned() } else { visible(mode.promise()) },
                title: format!("{} ms, {} %", number(time.mean), percent(100.0 * share.mean)),
                x,
                y,
                ranges: format!("M{left} {y}H{right}M{x} {low}V{high}"),
                label: Area::default(),
            }
        };

        let mut points: Vec<Point> = figures.iter().map(point).collect();
        // A label avoids all points, and the labels placed before it.
        let mut taken: Vec<Area> =
            points.iter().map(|point| Area { left: point.x - 4.0, right: point.x + 4.0, y: point.y }).collect();
        for point in &mut points {
            point.label = point.place(&taken, bottom);
            taken.push(point.label);
        }
        Some(TradeOff { bottom, across: across.ticks(60.0), up: up.ticks(36.0), points })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::comparison::{Group, ModeRecord, Service, Situation};

    #[test]
    fn labels_of_crowded_points_do_not_overlap() {
        let mode = |nth: u32| {
            let (availability, p50_ms) =
                (Figure::from_values([1.0 - f64::from(nth % 3) / 100.0]), Figure::from_values([5.0]));
            let reads = Service { requests: 100, availability, p50_ms, p99_ms: None };
            let situation = Situation { all: Group { reads, ..Group::default() }, ..Situation::default() };
            let record = ModeRecord { mode: format!("presumed-nothing-cooperative-{nth}"), ..ModeRecord::default() };
            MeasuredMode { record, situations: vec![situation; 2], ..MeasuredMode::default() }
        };
        let study = Study { modes: (0..46).map(mode).collect(), ..Study::default() };
        let points = TradeOff::new(&study, &study.modes.iter().collect::<Vec<_>>()).unwrap().points;
        assert_eq!(points.len(), 46);
        for (at, point) in points.iter().enumerate() {
            assert!(points[..at].iter().all(|other| !other.label.overlaps(&point.label)), "{}", point.name);
        }
    }
}
