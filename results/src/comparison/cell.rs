//! The cells of tables, and the rounding of the figures in them.

use super::Figure;
use crate::text::grouped;

/// Stands in a cell without a measurement.
pub(super) const DASH: &str = "–";

/// A range is about symmetric if its shorter side is at least this share of the longer one.
const SYMMETRIC: f64 = 0.75;

/// A range is wide if it covers this share of its upper end, or of 100 %.
const WIDE: f64 = 0.4;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Cell {
    pub text: String,
    /// Follows the text in the terminal: `±13`, or ` (2–210)` where that would suggest values far outside the range.
    pub spread: String,
    /// Stands below the text on the page: `74–100`.
    pub range: String,
    /// Replaces the text in the summary if the plans differ widely: `0 to 100`.
    pub wide_range: Option<String>,
    /// The class that colours the cell on the page.
    pub class: &'static str,
}

impl Cell {
    pub(crate) fn text(text: impl Into<String>) -> Cell {
        Cell { text: text.into(), ..Cell::default() }
    }

    /// Shows a single value, or a dash.
    pub(crate) fn value(value: Option<f64>) -> Cell {
        Cell::text(value.map_or(DASH.to_owned(), number))
    }

    /// Shows a time or a count with its spread.
    pub(crate) fn number(figure: Option<Figure>) -> Cell {
        Cell::new(figure, (1.0, f64::INFINITY), number)
    }

    /// Like [`Cell::number`], for latencies, which may be fractions of a millisecond.
    pub(crate) fn latency(figure: Option<Figure>) -> Cell {
        Cell::new(figure, (1.0, f64::INFINITY), milliseconds)
    }

    /// Shows milliseconds as seconds.
    pub(crate) fn seconds(figure: Option<Figure>) -> Cell {
        let seconds =
            |value: f64| if value > 0.0 && value < 0.995 { format!("{:.2}", value.max(0.01)) } else { number(value) };
        let cell = Cell::new(figure, (1e-3, f64::INFINITY), seconds);
        Cell { spread: if cell.range.is_empty() { String::new() } else { format!(" ({})", cell.range) }, ..cell }
    }

    /// Leaves only what reads without a legend: the mean, or else the range in words.
    pub(crate) fn simplify(&mut self) {
        self.spread.clear();
        if let Some(range) = self.wide_range.take() {
            self.text = range;
        }
    }

    /// Shows a share in percent, with its spread.
    pub(crate) fn percent(figure: Option<Figure>) -> Cell {
        Cell::new(figure, (100.0, 100.0), percent)
    }

    /// Like [`Cell::percent`], but coloured if many requests got no answer, on average or in the worst plan.
    pub(crate) fn availability(figure: Option<Figure>) -> Cell {
        let class = match figure {
            Some(figure) if figure.least < 0.5 => "poor",
            Some(figure) if figure.mean < 0.95 => "reduced",
            _ => "",
        };
        Cell { class, ..Cell::percent(figure) }
    }

    fn new(figure: Option<Figure>, (scale, limit): (f64, f64), rounded: fn(f64) -> String) -> Cell {
        let Some(figure) = figure else { return Cell::text(DASH) };
        let [text, least, most] = [figure.mean, figure.least, figure.most].map(|value| rounded(value * scale));
        if figure.least == figure.most {
            return Cell::text(text);
        }
        // Without the allowance, an error in the last bit would round 13 up to 14.
        let up = |value: f64| (value - 1e-9).ceil().max(1.0);
        let steps = if text.contains('.') { 10.0 } else { 1.0 };
        let (mean, spread) = ((figure.mean * scale * steps).round(), up(figure.spread() * scale * steps));
        let is_possible = mean >= spread && mean + spread <= limit * steps;
        let shorter = (figure.most - figure.mean).min(figure.mean - figure.least);
        let is_fair = shorter >= SYMMETRIC * figure.spread() || figure.spread() < figure.mean / 10.0;
        let range = if least == most { String::new() } else { format!("{least}–{most}") };
        let spread = if is_possible && is_fair {
            format!("±{}", number(spread / steps))
        } else if range.is_empty() {
            String::new()
        } else {
            format!(" ({range})")
        };

        let whole = if limit.is_finite() { limit / scale } else { figure.most };
        let is_wide = least != most && figure.most - figure.least > WIDE * whole;
        Cell { text, spread, range, wide_range: is_wide.then(|| format!("{least} to {most}")), class: "" }
    }

    pub(crate) fn is_dash(&self) -> bool {
        self.text == DASH
    }
}

/// Rounds to one decimal below 10, and to a whole number above. Only zero becomes `0`.
pub(super) fn number(value: f64) -> String {
    match value {
        ..=0.0 => "0".to_owned(),
        ..9.95 if value.fract() != 0.0 => format!("{:.1}", value.max(0.1)),
        _ => grouped(value.round() as u64),
    }
}

/// Like [`number`], with a second decimal below 1.
pub(super) fn milliseconds(value: f64) -> String {
    match value {
        0.005..0.995 => format!("{value:.2}").trim_end_matches('0').to_owned(),
        _ => number(value),
    }
}

/// Rounds a percentage. Only none becomes `0`, and only all becomes `100`.
pub(super) fn percent(value: f64) -> String {
    if (value > 0.0 && value < 1.0) || (value > 99.0 && value < 100.0) {
        format!("{:.1}", value.clamp(0.1, 99.9))
    } else {
        format!("{value:.0}")
    }
}

/// Examples: `400 ms`, `1.5 s`.
pub(super) fn duration(milliseconds: u64) -> String {
    if milliseconds < 1_000 { format!("{milliseconds} ms") } else { format!("{} s", milliseconds as f64 / 1e3) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounding_hides_neither_a_failure_nor_a_spread() {
        let shown = |cell: Cell| format!("{}{} {}", cell.text, cell.spread, cell.range);
        let share = |values: &[f64]| shown(Cell::percent(Figure::from_values(values.iter().copied())));
        assert_eq!(share(&[0.996]), "99.6 ");
        assert_eq!(share(&[0.99999]), "99.9 ");
        assert_eq!(share(&[0.00001]), "0.1 ");
        assert_eq!(share(&[1.0, 1.0]), "100 ");
        assert_eq!(share(&[0.74, 1.0]), "87±13 74–100");
        assert_eq!(share(&[0.5, 0.501]), "50±1 ");
        assert_eq!(share(&[0.4, 1.0, 1.0]), "80 (40–100) 40–100");
        assert_eq!(share(&[]), "– ");
        assert_eq!(shown(Cell::number(Figure::from_values([0.0, 0.0, 0.0, 0.0, 1.0]))), "0.2 (0–1) 0–1");
        assert_eq!(shown(Cell::number(Figure::from_values([1_200.0, 1_300.4]))), "1,250±51 1,200–1,300");
    }

    #[test]
    fn a_lopsided_or_impossible_spread_is_a_range() {
        let shown = |cell: Cell| format!("{}{}", cell.text, cell.spread);
        let number = |mean, least, most| shown(Cell::number(Some(Figure { mean, least, most })));
        assert_eq!(number(123.0, 67.0, 221.0), "123 (67–221)");
        assert_eq!(number(55.0, 5.0, 67.0), "55 (5–67)");
        assert_eq!(number(0.94, 0.0, 1.9), "0.9 (0–1.9)");
        assert_eq!(number(200.0, 199.0, 215.0), "200±15");
        assert_eq!(number(2.5, 1.3, 3.7), "2.5±1.2");
        assert_eq!(shown(Cell::percent(Figure::from_values([0.952, 1.0]))), "98 (95–100)");
    }

    #[test]
    fn one_poor_plan_colours_an_availability() {
        let class = |values: [f64; 3]| Cell::availability(Figure::from_values(values)).class;
        assert_eq!([[0.4, 1.0, 1.0], [0.6, 1.0, 1.0], [0.9, 1.0, 1.0]].map(class), ["poor", "reduced", ""]);
    }
}
