//! The shapes of `picture.html`, with all lengths formatted.

use askama::Template;

#[derive(Default, Template)]
#[template(path = "picture.html", whitespace = "minimize")]
pub(crate) struct Picture {
    pub width: String,
    pub height: String,
    pub left: String,
    pub right: String,
    pub plot_width: String,
    /// True for the chart that phones show.
    pub is_narrow: bool,
    /// The times at the left and right edges in seconds, for the selection.
    pub times: String,
    pub title: &'static str,
    pub summary: String,
    /// True if this chart defines the fill patterns that later ones use.
    pub patterns: bool,
    /// True if a line marks the time at which the failure was found.
    pub marks_failure: bool,
    pub strips: Vec<Strip>,
    pub tints: Vec<Rect>,
    pub edges: Vec<Line>,
    pub ticks: Vec<Tick>,
    pub lanes: Vec<Label>,
    pub bars: Vec<Bar>,
    pub arrows: Vec<Arrow>,
    pub levels: Vec<Label>,
    pub curves: Vec<Curve>,
    pub density: Vec<Rect>,
    pub density_label: Option<Label>,
    pub marks: Vec<Line>,
    /// The colours that need an explanation, with their meanings.
    pub legend: Vec<(&'static str, &'static str)>,
    pub axis: String,
    pub bottom: String,
}

pub(crate) struct Label {
    pub y: String,
    pub text: String,
}

pub(crate) struct Strip {
    pub label: Label,
    pub middle: String,
    pub bands: Vec<Rect>,
}

pub(crate) struct Curve {
    pub class: &'static str,
    pub path: String,
}

/// A rectangle with optional text.
#[derive(Default)]
pub(crate) struct Rect {
    pub class: &'static str,
    pub x: String,
    pub y: String,
    pub width: String,
    pub height: String,
    pub text: String,
    pub text_x: String,
    pub text_y: String,
    pub title: String,
}

#[derive(Default)]
pub(crate) struct Line {
    pub class: &'static str,
    pub x: String,
    pub text: String,
    pub text_x: String,
    pub text_y: String,
    pub anchor: &'static str,
}

pub(crate) struct Tick {
    pub x: String,
    pub text: String,
    pub anchor: &'static str,
}

pub(crate) struct Bar {
    pub outcome: &'static str,
    pub letter: String,
    pub letter_x: String,
    pub letter_y: String,
    pub words: String,
    pub words_x: String,
    pub x: String,
    pub y: String,
    pub width: String,
    pub answered: String,
    pub answered_x: String,
    pub answered_y: String,
    pub badge_x: String,
    pub badge_y: String,
    pub badge_width: String,
    pub title: String,
    pub index: u64,
}

/// An ordering constraint between two operations.
pub(crate) struct Arrow {
    pub class: &'static str,
    pub mark: String,
    pub title: String,
    /// The path from one operation to the other.
    pub line: String,
    pub tip: String,
    pub start_x: String,
    pub start_y: String,
    pub label: String,
    pub label_x: String,
    pub label_y: String,
    pub plate_x: String,
    pub plate_y: String,
    pub plate_width: String,
}

/// Formats a length for SVG.
pub(crate) fn px(length: f64) -> String {
    format!("{length:.1}")
}
