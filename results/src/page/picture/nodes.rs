//! The rows of the nodes: their roles, their part in a transaction, or what they did.

use super::labels::text_width;
use super::shapes::{Rect, px};
use super::{Canvas, LEFT, SMALL_CHARACTER, STRIP, Scene};
use crate::explain::events::event_words;
use crate::explain::roles::{Band, State};
use crate::explain::transactions::{ShortNames, Transaction};
use crate::text::clipped;

/// The largest cluster of which all nodes are shown.
const NODES: usize = 7;
/// The maximum number of events that prove a cause.
const CITED: usize = 4;
/// The height of the line that marks a newer version.
const VERSION_HEIGHT: f64 = 3.0;

impl Canvas {
    /// Adds a row for each node that had an unusual role. An anomaly without operations may concern any node, and so may
    /// a constant load. Then all of them are shown.
    pub(super) fn roles(&mut self, scene: &Scene<'_>) {
        let nodes = scene.bands.len();
        let concerns_all = !scene.events.is_empty() && scene.transaction.is_none() || scene.record.has_open_load();
        let all = nodes == 1 || concerns_all && nodes <= NODES;
        for (node, bands) in scene.bands {
            let shown: Vec<&Band<'_>> =
                bands.iter().filter(|band| self.axis.shows(band.from, band.to) && band.from < band.to).collect();
            let telling =
                |band: &&Band<'_>| band.version.is_some() || !matches!(band.state, State::Up | State::Usual(_));
            if shown.is_empty() || !all && !shown.iter().any(telling) {
                continue;
            }
            for (at, band) in shown.iter().enumerate().filter(|(_, band)| band.from as f64 > self.axis.from) {
                // A node that was only paused still has its role.
                let is_resumed = at > 0 && matches!(shown[at - 1].state, State::HoldsStill(_));
                if matches!(band.state, State::Holds(_)) && !is_resumed {
                    self.picture.edges.push(self.line("edge leader-edge", band.from));
                }
            }
            let newer = shown.iter().filter_map(|band| self.newer_version(band));
            let rects = shown.iter().map(|band| self.band(band.state.class(), band.from, band.to, &band.words()));
            let rects: Vec<Rect> = rects.chain(newer).collect();
            self.strip(node, rects);
        }
    }

    /// Returns a line below a band if the node ran a newer version than the first one.
    fn newer_version(&self, band: &Band<'_>) -> Option<Rect> {
        let version = band.version.filter(|version| *version > 1)?;
        let (words, y) = (format!("version {version}"), px(self.y + STRIP - VERSION_HEIGHT));
        let below = Rect {
            text: String::new(),
            y,
            height: px(VERSION_HEIGHT),
            ..self.band("newer", band.from, band.to, &words)
        };
        Some(below)
    }

    /// Adds a row for each event that proves the cause: the node, a mark at its time, and what the node did.
    pub(super) fn cited(&mut self, scene: &Scene<'_>) {
        let room = ((self.axis.right - LEFT - 8.0) / SMALL_CHARACTER) as usize;
        // The lanes already show roles.
        for line in scene.events.iter().rev().take(CITED).rev().filter(|line| line.event != "role") {
            // On a phone, there is only room for the name of the event.
            let words = match self.picture.is_narrow {
                true => line.event.replace('-', " "),
                false => ShortNames::new(scene.transactions).apply(&event_words(line)),
            };
            let words = clipped(&words, room);
            let mark = self.band("cited", line.time, line.time, &words);
            self.strip(&line.node, vec![self.beside(line.time, words), mark]);
        }
        // Labels of times stand below these rows.
        self.strips_end = self.y;
    }

    /// Returns a text behind its time, or before it near the right edge.
    fn beside(&self, time: u64, words: String) -> Rect {
        let (at, width) = (self.axis.x(time), text_width(&words));
        let left = if at + width > self.axis.right { (at - width).max(LEFT) } else { at };
        let told = self.band("told", time, time, &words);
        Rect { x: px(left), width: px(width), text: words, text_x: px(left + 6.0), ..told }
    }

    /// Adds a row for each node that took part in a transaction, and one for its coordinator.
    pub(super) fn transaction(&mut self, transaction: &Transaction<'_>, scene: &Scene<'_>) {
        for (node, stretches) in transaction.lanes(scene.trace) {
            let shown = stretches.iter().map(|stretch| (stretch, stretch.to.unwrap_or(scene.end)));
            let bands: Vec<Rect> = shown
                .filter(|(stretch, to)| self.axis.shows(stretch.from, *to))
                .map(|(stretch, to)| self.band(stretch.class, stretch.from, to, &stretch.words))
                .collect();
            if !bands.is_empty() {
                self.strip(&node, bands);
            }
        }
    }
}
