//! The charts of a comparison, and the axes that they share. All lengths are in pixels.

mod curves;
mod strips;
mod trade_off;

pub(super) use curves::Curves;
pub(super) use strips::Strips;
pub(super) use trade_off::TradeOff;

use super::cell::number;

/// Maps values to positions.
#[derive(Clone, Copy)]
struct Axis {
    values: [f64; 2],
    pixels: [f64; 2],
    is_logarithmic: bool,
}

/// Shorter times are drawn as this one, in milliseconds, because a logarithmic axis has no zero.
const SHORTEST_MS: f64 = 0.1;

/// Returns 0.1, 0.2, 0.5, 1, 2, 5 and so on.
fn round_numbers() -> impl DoubleEndedIterator<Item = f64> {
    (0..10).flat_map(|power| [1.0, 2.0, 5.0].map(|digit| digit * 10_f64.powi(power) / 10.0))
}

fn round_up(value: f64) -> f64 {
    round_numbers().find(|round| *round >= value).unwrap_or(value)
}

impl Axis {
    fn linear(values: [f64; 2], pixels: [f64; 2]) -> Axis {
        Axis { values, pixels, is_logarithmic: false }
    }

    /// Returns an axis between round numbers that covers all times.
    fn for_times(times: impl Iterator<Item = f64>, pixels: [f64; 2]) -> Axis {
        let (least, most) = times.fold((f64::MAX, 1.0_f64), |(least, most), time| (least.min(time), most.max(time)));
        let least = round_numbers().rfind(|round| *round <= least.min(most)).unwrap_or(0.0).max(SHORTEST_MS);
        Axis { values: [least, round_up(most.max(least * 2.0))], pixels, is_logarithmic: true }
    }

    fn at(&self, value: f64) -> f64 {
        let scaled = |value: f64| if self.is_logarithmic { value.max(SHORTEST_MS).ln() } else { value };
        let [least, most] = self.values.map(scaled);
        let share = ((scaled(value) - least) / (most - least).max(1e-9)).clamp(0.0, 1.0);
        (self.pixels[0] + share * (self.pixels[1] - self.pixels[0])).round()
    }

    /// Returns the positions and texts of the round values.
    fn ticks(&self, gap: f64) -> Vec<(f64, String)> {
        self.round_values(gap).into_iter().map(|value| (self.at(value), number(value))).collect()
    }

    /// Returns round values that are at least `gap` pixels apart.
    fn round_values(&self, gap: f64) -> Vec<f64> {
        let [least, most] = self.values;
        let length = (self.pixels[1] - self.pixels[0]).abs();
        if self.is_logarithmic {
            let decade = length / (most / least).log10();
            // 2 and 5 divide a decade into parts of at least 0.3.
            let step = if decade * 0.3 >= gap { 1 } else { 3 * (gap / decade).ceil() as usize };
            let inside = |value: &f64| (least..=most).contains(value);
            let values: Vec<f64> = round_numbers().skip(3 % step.max(3)).step_by(step).filter(inside).collect();
            if values.len() > 1 { values } else { vec![least, most] }
        } else {
            let step = round_up((most - least) * gap / length);
            ((least / step).ceil() as u32..=(most / step) as u32).map(|nth| f64::from(nth) * step).collect()
        }
    }
}
