//! The operations of the chart: a bar on the lane of the process, with the operation above it and the answering node
//! below.

use std::collections::BTreeSet;

use shakedown_checkers::Outcome;
use shakedown_checkers::sorting::SharedSort;

use super::shapes::{Bar, Label, px};
use super::{CHARACTER, Canvas, LEFT, SMALL_CHARACTER};
use crate::explain::long_values::LongValues;
use crate::explain::witness::Proof;
use crate::text::clipped;

/// Row heights, without and with room for arrows below.
const ROW: f64 = 47.0;
pub(crate) const WIDE_ROW: f64 = 62.0;
/// The height of a bar, and its offset within the row.
pub(crate) const BAR: f64 = 10.0;
const BAR_TOP: f64 = 20.0;
/// The text of an operation is limited to `WORDS` characters, and to `FEW_WORDS` among more than `FEW` operations.
const WORDS: usize = 64;
const FEW: usize = 5;
const FEW_WORDS: usize = 28;

/// The position of an operation in the chart.
pub(crate) struct Place {
    /// The index of the invocation.
    pub index: u64,
    pub letter: String,
    /// The horizontal extent of the bar.
    pub left: f64,
    pub right: f64,
    /// The vertical middle of the bar.
    pub middle: f64,
    /// True if the end is unknown, so that the bar extends to the edge of the chart.
    pub open: bool,
    /// The areas covered by the operation's text, its bar and its answer.
    pub covers: [Area; 3],
}

#[derive(Clone, Copy)]
pub(crate) struct Area {
    pub left: f64,
    pub top: f64,
    pub right: f64,
    pub bottom: f64,
}

impl Area {
    /// Returns the size of the overlap in square pixels.
    pub(crate) fn shared(&self, other: &Area) -> f64 {
        let width = self.right.min(other.right) - self.left.max(other.left);
        let height = self.bottom.min(other.bottom) - self.top.max(other.top);
        width.max(0.0) * height.max(0.0)
    }

    pub(crate) fn holds(&self, (x, y): (f64, f64)) -> bool {
        self.left <= x && x <= self.right && self.top <= y && y <= self.bottom
    }
}

/// The texts of an operation, with their positions in pixels.
struct BarText {
    left: f64,
    /// The width of the letter's background.
    badge: f64,
    /// The operation and its outcome, above the bar.
    words: String,
    words_width: f64,
    /// The answering node or the error, below the bar.
    answered: String,
    answered_width: f64,
}

impl Canvas {
    /// Draws a lane for each client, with as many rows as necessary to keep texts apart.
    pub(super) fn lanes(&mut self, proofs: &[Proof], values: &LongValues, with_arrows: bool) -> Vec<Place> {
        let height = if with_arrows { WIDE_ROW } else { ROW };
        let longest = if proofs.len() > FEW { FEW_WORDS } else { WORDS };
        let mut places = Vec::with_capacity(proofs.len());
        if with_arrows {
            self.y += 8.0;
        }

        for client in clients(proofs) {
            let mut own: Vec<&Proof> = proofs.iter().filter(|proof| proof.client_label == client).collect();
            own.shared_sort_by_key(|proof| proof.from);

            // The right edge of the last operation in each row.
            let mut rows: Vec<f64> = Vec::new();
            for proof in own {
                let (x, width) = self.bar_extent(proof);
                let text = self.bar_text(proof, values, x, longest);
                let text_right = text.left + text.words_width.max(text.answered_width);
                let row = free_row(&mut rows, text.left.min(x), text_right.max(x + width));
                let top = self.y + height * row as f64;
                places.push(place(proof, &text, (x, width), top));
                self.picture.bars.push(bar(proof, text, (x, width), top));
            }

            self.picture.lanes.push(Label { y: px(self.y + 29.0), text: client.to_owned() });
            self.y += height * rows.len() as f64 + 2.0;
        }
        places
    }

    /// Places the texts of an operation at its bar, or further left if they would not fit. `longest` limits the number of
    /// characters.
    fn bar_text(&self, proof: &Proof, values: &LongValues, x: f64, longest: usize) -> BarText {
        let (right, room) = (self.axis.right, self.axis.right - LEFT - 2.0);
        let badge = 6.0 + CHARACTER * proof.letter.len() as f64 + 3.0;
        let fitting = ((room - badge - 5.0) / CHARACTER) as usize - " · info".len();
        let words = format!("{} · {}", values.fitted(&proof.bar_words, longest.min(fitting)), proof.outcome());
        let answered = clipped(&answer_words(proof), (room / SMALL_CHARACTER) as usize);
        let words_width = badge + 5.0 + CHARACTER * words.chars().count() as f64;
        let answered_width = SMALL_CHARACTER * answered.chars().count() as f64;
        let left = x.min(right - words_width.max(answered_width)).max(LEFT + 2.0);
        BarText { left, badge, words, words_width, answered, answered_width }
    }

    fn bar_extent(&self, proof: &Proof) -> (f64, f64) {
        let x = self.axis.x(proof.from);
        let ends = match (proof.outcome, proof.to) {
            (Outcome::Info, _) | (_, None) => self.axis.right,
            (_, Some(to)) => self.axis.x(to),
        };
        (x.min(self.axis.right - 4.0), (ends - x).max(4.0))
    }
}

/// The labels of the distinct clients, in the order of their processes. Several processes may have one name.
fn clients(proofs: &[Proof]) -> Vec<&str> {
    let mut sorted = Vec::from_iter(proofs);
    sorted.shared_sort_by_key(|proof| proof.process);

    let mut seen = BTreeSet::new();
    sorted.into_iter().map(|proof| &*proof.client_label).filter(|client| seen.insert(*client)).collect()
}

/// Returns the first row that is free from `left` on, and fills it up to `right`.
fn free_row(rows: &mut Vec<f64>, left: f64, right: f64) -> usize {
    let row = rows.iter().position(|&taken| taken + 10.0 <= left).unwrap_or(rows.len());
    match rows.get_mut(row) {
        Some(taken) => *taken = right,
        None => rows.push(right),
    }
    row
}

fn place(proof: &Proof, text: &BarText, (x, width): (f64, f64), top: f64) -> Place {
    let area = |left, width: f64, from, to| Area { left, top: top + from, right: left + width, bottom: top + to };
    Place {
        index: proof.index,
        letter: proof.letter.clone(),
        left: x,
        right: x + width,
        middle: top + BAR_TOP + BAR / 2.0,
        open: proof.to.is_none() || proof.outcome == Outcome::Info,
        covers: [
            area(text.left, text.words_width, 2.0, 18.0),
            area(x, width, BAR_TOP - 1.0, BAR_TOP + BAR + 1.0),
            area(text.left, text.answered_width, 33.0, 45.0),
        ],
    }
}

fn bar(proof: &Proof, text: BarText, (x, width): (f64, f64), top: f64) -> Bar {
    let Proof { index, client, words, .. } = proof;
    Bar {
        outcome: proof.outcome(),
        badge_x: px(text.left),
        badge_y: px(top + 3.0),
        badge_width: px(text.badge),
        letter: proof.letter.clone(),
        letter_x: px(text.left + text.badge / 2.0),
        letter_y: px(top + 14.0),
        words: text.words,
        words_x: px(text.left + text.badge + 5.0),
        x: px(x),
        y: px(top + BAR_TOP),
        width: px(width),
        answered: text.answered,
        answered_x: px(text.left),
        answered_y: px(top + 42.0),
        title: format!("#{index} {client} {words} {} s {}", proof.span(), proof.outcome()),
        index: *index,
    }
}

fn answer_words(proof: &Proof) -> String {
    match (&proof.answered, &proof.error) {
        (Some(answered), _) => format!("by {}", clipped(answered, 60)),
        (None, Some(error)) => clipped(error, 60),
        (None, None) => String::new(),
    }
}
