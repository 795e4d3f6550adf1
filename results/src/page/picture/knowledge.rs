//! A space-time diagram: a line for each node and an arrow for each message between them, up to an answer.

use std::fmt::Write as _;

use askama::Template;
use shakedown_checkers::sorting::SharedSort;

use super::axis::Axis;
use super::shapes::{Label, Rect, Tick, px};
use super::{LEFT, RIGHT, SMALL_CHARACTER, WIDTH};
use crate::explain::roles::Band;
use crate::page::knowledge::Knowledge;
use crate::record::trace::MessageLine;
use crate::text::{clipped, seconds};

/// The distance between nodes, and the height of the bars that show their roles.
const ROW: f64 = 46.0;
const STRIP: f64 = 14.0;
/// The maximum number of messages drawn. Those without influence on the answer are dropped first.
const MOST: usize = 400;
/// The minimum and maximum time range shown, in nanoseconds.
const SHORTEST: u64 = 30_000_000;
const LONGEST: u64 = 1_500_000_000;

#[derive(Template)]
#[template(path = "messages.html")]
struct Diagram {
    width: String,
    height: String,
    left: String,
    right: String,
    bottom: String,
    axis: String,
    /// The times at the left and right edges in seconds, for the selection.
    times: String,
    summary: String,
    ticks: Vec<Tick>,
    names: Vec<Label>,
    /// The y coordinate of each node's line.
    lines: Vec<String>,
    bands: Vec<Rect>,
    unknown: Vec<Rect>,
    /// Paths of the messages without influence, of those with influence, and of the crosses for lost ones.
    silent: String,
    telling: String,
    lost: String,
    answer_x: String,
    answer_y: String,
    letter: String,
    letter_y: String,
}

/// Returns the diagram and the number of omitted messages.
pub fn diagram(knowledge: &Knowledge<'_>, bands: &[(&str, Vec<Band<'_>>)]) -> (String, usize) {
    let Knowledge { at, node, .. } = *knowledge;
    let plot = Plot { axis: time_range(knowledge), nodes: bands.iter().map(|(node, _)| *node).collect() };
    let Plot { axis, nodes } = &plot;
    let (messages, left_out) = shown_messages(knowledge, axis);
    let paths = plot.paths(&messages);
    let bottom = plot.y(nodes.last().copied().unwrap_or_default()) + 22.0;
    let diagram = Diagram {
        width: px(WIDTH),
        height: px(bottom + 22.0),
        left: px(LEFT),
        right: px(RIGHT),
        bottom: px(bottom),
        axis: px(bottom + 15.0),
        times: axis.times(),
        summary: knowledge.sentence(),
        ticks: axis.ticks(),
        names: nodes.iter().map(|name| Label { y: px(plot.y(name) + 4.0), text: clipped(name, 12) }).collect(),
        lines: nodes.iter().map(|name| px(plot.y(name))).collect(),
        bands: plot.roles(bands),
        unknown: plot.unknown(knowledge),
        silent: paths.silent,
        telling: paths.telling,
        lost: paths.lost,
        answer_x: px(axis.x(at)),
        answer_y: px(plot.y(node)),
        letter: knowledge.letter.to_owned(),
        letter_y: px(plot.y(node) + 4.0),
    };
    (diagram.render().expect("writing to memory does not fail"), left_out)
}

/// Returns an axis that begins a little before the oldest knowledge, and ends just after the answer.
fn time_range(knowledge: &Knowledge<'_>) -> Axis {
    let at = knowledge.at;
    let oldest = knowledge.newest.values().flatten().copied().min().unwrap_or(at);
    let span = ((at - oldest) * 5 / 4).clamp(SHORTEST, LONGEST);
    Axis::new(at.saturating_sub(span) as f64, (at + span / 24) as f64)
}

/// Returns up to [`MOST`] messages in the time range, and the number of the others.
fn shown_messages<'k, 'a>(knowledge: &'k Knowledge<'a>, axis: &Axis) -> (Vec<&'k (&'a MessageLine, bool)>, usize) {
    let came = |message: &MessageLine| message.arrived.unwrap_or(message.sent);
    let mut shown: Vec<_> =
        knowledge.messages.iter().filter(|(message, _)| came(message) as f64 >= axis.from).collect();
    let left_out = shown.len().saturating_sub(MOST);
    // The stable sort keeps the latest first within each group.
    shown.shared_sort_by_key(|(_, tells)| !tells);
    shown.truncate(MOST);
    (shown, left_out)
}

/// The SVG paths of the messages.
#[derive(Default)]
struct Paths {
    silent: String,
    telling: String,
    lost: String,
}

/// The coordinates of the diagram.
struct Plot<'a> {
    axis: Axis,
    /// From top to bottom.
    nodes: Vec<&'a str>,
}

impl Plot<'_> {
    /// Returns the y coordinate of a node's line.
    fn y(&self, node: &str) -> f64 {
        20.0 + self.nodes.iter().position(|name| *name == node).unwrap_or(0) as f64 * ROW
    }

    fn paths(&self, messages: &[&(&MessageLine, bool)]) -> Paths {
        let mut paths = Paths::default();
        for (message, tells) in messages {
            let (x1, y1, y2) = (self.axis.x(message.sent), self.y(&message.from), self.y(&message.to));
            let line = if *tells { &mut paths.telling } else { &mut paths.silent };
            match message.arrived {
                Some(arrived) => {
                    let x2 = self.axis.x(arrived);
                    let _ = write!(line, "M{} {}L{} {}", px(x1), px(y1), px(x2), px(y2));
                }
                // A lost message is drawn to the halfway point, with a cross.
                None => {
                    let (x, y) = (x1 + 4.0, (y1 + y2) / 2.0);
                    let _ = write!(paths.silent, "M{} {}L{} {}", px(x1), px(y1), px(x), px(y));
                    let _ = write!(paths.lost, "M{} {}l6 6m0 -6l-6 6", px(x - 3.0), px(y - 3.0));
                }
            }
        }
        paths
    }

    fn roles(&self, bands: &[(&str, Vec<Band<'_>>)]) -> Vec<Rect> {
        let is_seen = |band: &&Band<'_>| self.axis.shows(band.from, band.to) && band.from < band.to;
        let roles = bands.iter().flat_map(|(node, bands)| bands.iter().filter(is_seen).map(move |band| (node, band)));
        roles
            .map(|(node, band)| self.stretch(band.state.class(), node, (band.from, band.to), &band.words(), STRIP))
            .collect()
    }

    /// Shades the times about which the answering node could not know.
    fn unknown(&self, knowledge: &Knowledge<'_>) -> Vec<Rect> {
        let words = format!("{} could not know about this", knowledge.node);
        let unknown = knowledge.newest.iter().map(|(node, newest)| {
            let times = (newest.unwrap_or(0), knowledge.at);
            Rect { text: String::new(), ..self.stretch("unknown", node, times, &words, ROW - 12.0) }
        });
        unknown.collect()
    }

    /// Returns a bar on the line of a node.
    fn stretch(&self, class: &'static str, node: &str, (from, to): (u64, u64), words: &str, height: f64) -> Rect {
        let (left, right) = (self.axis.x(from), self.axis.x(to));
        let room = ((right - left - 8.0) / SMALL_CHARACTER).floor().max(0.0) as usize;
        Rect {
            class,
            x: px(left),
            y: px(self.y(node) - height / 2.0),
            width: px((right - left).max(1.0)),
            height: px(height),
            text: if room >= 3 { clipped(words, room) } else { String::new() },
            text_x: px(left + 4.0),
            text_y: px(self.y(node) + 4.0),
            title: format!("{}: {} {}..{} s", clipped(node, 40), clipped(words, 80), seconds(from), seconds(to)),
        }
    }
}
