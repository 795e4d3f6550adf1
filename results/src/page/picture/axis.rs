//! The time axis of the chart.

use super::shapes::{Tick, px};
use crate::text::seconds;

/// The width of a wide chart, and the edges of its plot area, in pixels.
pub(crate) const WIDTH: f64 = 880.0;
pub(crate) const LEFT: f64 = 84.0;
pub(crate) const RIGHT: f64 = WIDTH - 1.0;

pub(crate) struct Axis {
    /// The time at the left edge, in nanoseconds.
    pub from: f64,
    /// The time at the right edge, in nanoseconds.
    pub to: f64,
    /// The x coordinate of the right edge.
    pub right: f64,
}

impl Axis {
    /// Creates the axis of a wide chart.
    pub(crate) fn new(from: f64, to: f64) -> Axis {
        Axis { from, to, right: RIGHT }
    }

    /// Returns the x coordinate of a time, limited to the plot area.
    pub(crate) fn x(&self, time: u64) -> f64 {
        let share = (time as f64 - self.from) / (self.to - self.from);
        LEFT + share.clamp(0.0, 1.0) * (self.right - LEFT)
    }

    /// Returns the times at both edges in seconds: `0.6 0.68`.
    pub(crate) fn times(&self) -> String {
        format!("{} {}", self.from / 1e9, self.to / 1e9)
    }

    /// Returns true if any part of a time range is visible.
    pub(crate) fn shows(&self, from: u64, to: u64) -> bool {
        from as f64 <= self.to && to as f64 >= self.from
    }

    /// Returns ticks at round times, at least 90 pixels apart.
    pub(crate) fn ticks(&self) -> Vec<Tick> {
        let span = self.to - self.from;
        let max_ticks = ((self.right - LEFT) / 90.0).floor();
        // The steps are 1, 2, 5, 10, 20, … ms.
        let mut step = 1_000_000.0;
        for factor in [2.0, 2.5, 2.0].into_iter().cycle().take(60) {
            if span / step <= max_ticks {
                break;
            }
            step *= factor;
        }

        let first = (self.from / step).ceil() as u64;
        let last = (self.to / step).floor() as u64;
        (first..=last)
            .map(|n| {
                let time = (n as f64 * step) as u64;
                let x = self.x(time);
                let anchor = if x > self.right - 20.0 { "end" } else { "middle" };
                Tick { x: px(x), text: seconds(time), anchor }
            })
            .collect()
    }
}
