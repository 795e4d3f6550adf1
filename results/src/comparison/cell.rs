//! The cells of tables, and the rounding of the figures in them.

use super::Figure;
use crate::page::text::grouped;

/// Stands in a cell without a measurement.
pub(super) const DASH: &str = "–";

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Cell {
    pub text: String,
    /// Follows the text in the terminal: `±13`.
    pub spread: String,
    /// Stands below the text on the page: `74–100`.
    pub range: String,
    /// The class that colours the cell on the page.
    pub class: &'static str,
}

impl Cell {
    pub fn text(text: impl Into<String>) -> Cell {
        Cell { text: text.into(), ..Cell::default() }
    }

    /// Shows a single value, or a dash.
    pub fn value(value: Option<f64>) -> Cell {
        Cell::text(value.map_or(DASH.to_owned(), number))
    }

    /// Shows a time or a count with its spread.
    pub fn number(figure: Option<Figure>) -> Cell {
        Cell::of(figure, 1.0, number)
    }

    /// Shows a share in percent, with its spread.
    pub fn percent(figure: Option<Figure>) -> Cell {
        Cell::of(figure, 100.0, percent)
    }

    /// Like [`Cell::percent`], but coloured if many requests got no answer.
    pub fn availability(figure: Option<Figure>) -> Cell {
        let class = match figure.map_or(1.0, |figure| figure.mean) {
            ..0.5 => "poor",
            ..0.95 => "reduced",
            _ => "",
        };
        Cell { class, ..Cell::percent(figure) }
    }

    fn of(figure: Option<Figure>, scale: f64, rounded: fn(f64) -> String) -> Cell {
        let Some(figure) = figure else { return Cell::text(DASH) };
        let [text, least, most] = [figure.mean, figure.least, figure.most].map(|value| rounded(value * scale));
        if figure.least == figure.most {
            return Cell::text(text);
        }
        // Without the allowance, an error in the last bit would round 13 up to 14.
        let up = |value: f64| (value - 1e-9).ceil().max(1.0);
        let spread = figure.spread() * scale;
        let spread = if spread < 1.0 && text.contains('.') { up(spread * 10.0) / 10.0 } else { up(spread) };
        let range = if least == most { String::new() } else { format!("{least}–{most}") };
        Cell { text, spread: format!("±{}", number(spread)), range, class: "" }
    }

    pub fn is_dash(&self) -> bool {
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
        let share = |values: &[f64]| shown(Cell::percent(Figure::of(values.iter().copied())));
        assert_eq!(share(&[0.996]), "99.6 ");
        assert_eq!(share(&[0.99999]), "99.9 ");
        assert_eq!(share(&[0.00001]), "0.1 ");
        assert_eq!(share(&[1.0, 1.0]), "100 ");
        assert_eq!(share(&[0.74, 1.0]), "87±13 74–100");
        assert_eq!(share(&[0.5, 0.501]), "50±1 ");
        assert_eq!(share(&[]), "– ");
        assert_eq!(shown(Cell::number(Figure::of([0.0, 0.0, 0.0, 0.0, 1.0]))), "0.2±0.8 0–1");
        assert_eq!(shown(Cell::number(Figure::of([1_200.0, 1_300.4]))), "1,250±51 1,200–1,300");
    }
}
