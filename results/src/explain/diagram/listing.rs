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
    pub(super) fn heading(&self) -> String {
        visible(&self.title)
    }

    /// Each line, and true if it is a chosen one.
    pub(super) fn marked_lines(&self) -> Vec<(String, bool)> {
        self.lines.iter().enumerate().map(|(at, line)| (visible(line), self.chosen.contains(&at))).collect()
    }
}
