//! One figure of the main table, and its bar.

use crate::comparison::Figure;
use crate::comparison::cell::Cell;
use crate::comparison::survival::ENDLESS;

pub(super) struct Reading {
    /// Tells the readings of one cell apart: `read`, `minority`. Empty if the cell has only one.
    pub label: String,
    /// The mean with its unit, or the words that stand in its place.
    pub text: String,
    /// The spread with its unit. Empty if all plans agree.
    pub range: String,
    /// True if the plans differ so much that the mean alone would mislead.
    pub varies_widely: bool,
    /// Absent if there is nothing to draw. An outage that does not end is infinite.
    pub figure: Option<Figure>,
}

/// A bar for the mean, and a line for the spread. The lengths are in pixels.
pub(super) struct Gauge {
    pub mean: f64,
    pub least: f64,
    pub most: f64,
}

impl Reading {
    /// Creates the reading of a figure, which `show` rounds.
    pub(crate) fn new(figure: Option<Figure>, show: fn(Option<Figure>) -> Cell, unit: &str) -> Reading {
        let cell = show(figure);
        if figure.is_none() {
            return Reading::words(cell.text);
        }

        Reading {
            label: String::new(),
            text: format!("{} {unit}", cell.text),
            range: if cell.range.is_empty() { String::new() } else { format!("{} {unit}", cell.range) },
            varies_widely: cell.wide_range.is_some(),
            figure,
        }
    }

    pub(crate) fn words(text: String) -> Reading {
        Reading { label: String::new(), text, range: String::new(), varies_widely: false, figure: None }
    }

    pub(crate) fn labelled(self, label: &str) -> Reading {
        Reading { label: label.to_owned(), ..self }
    }

    /// True if this sign stands in place of the figure, or of its upper end: `2 s, or endless`.
    pub(crate) fn has_sign(&self, sign: &str) -> bool {
        let may_be_endless = self.figure.is_some_and(|figure| figure.most.is_infinite());
        self.text == sign || may_be_endless && sign == ENDLESS[0]
    }

    /// Example: `minority spread: 25–35 %`.
    pub(crate) fn spread(&self) -> Option<String> {
        (!self.range.is_empty()).then(|| format!("{} spread: {}", self.label, self.range).trim_start().to_owned())
    }

    /// Scales the figure, so that the value `full` has a length of `pixels`. Zero keeps a thin bar.
    pub(crate) fn gauge(&self, full: f64, pixels: f64) -> Option<Gauge> {
        let length = |value: f64| ((value / full).min(1.0) * pixels).round().max(1.0);
        self.figure.map(|Figure { mean, least, most }| Gauge {
            mean: length(mean),
            least: length(least),
            most: length(most),
        })
    }
}
