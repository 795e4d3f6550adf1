//! Text of a program that follows the story: a stack, or the end of its output.

use serde::{Deserialize, Serialize};

use crate::text::visible;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Listing {
    pub title: String,
    pub lines: Vec<String>,
    /// The positions of the lines that matter most. The terminal shows only these.
    pub chosen: Vec<usize>,
}

impl Listing {
    pub(crate) fn heading(&self) -> String {
        visible(&self.title)
    }

    pub(super) fn has(&self, line: &str) -> bool {
        self.lines.iter().any(|own| own.trim() == line.trim())
    }

    pub(super) fn has_chosen(&self, line: &str) -> bool {
        self.chosen.iter().filter_map(|chosen| self.lines.get(*chosen)).any(|own| own.trim() == line.trim())
    }

    pub(crate) fn chosen_lines(&self) -> Vec<String> {
        self.chosen.iter().filter_map(|chosen| self.lines.get(*chosen)).map(|line| visible(line)).collect()
    }

    /// Each line, and true if it is a chosen one.
    pub(super) fn marked_lines(&self) -> Vec<(String, bool)> {
        self.lines.iter().enumerate().map(|(at, line)| (visible(line), self.chosen.contains(&at))).collect()
    }
}
