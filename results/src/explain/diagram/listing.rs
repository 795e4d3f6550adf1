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
    /// True for a stack, whose first lines tell most.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_stack: bool,
}

/// The numbers of listings beside the moments, and of the lines of a stack among them.
const FIRST_LISTINGS: usize = 2;
const FIRST_FRAMES: usize = 4;

impl Listing {
    /// The listings that stand beside the moments: output, and then the latest stacks. The steps have all of them.
    pub(crate) fn first_of(all: &[Listing]) -> Vec<Listing> {
        let (mut stacks, mut first): (Vec<Listing>, Vec<Listing>) = all.iter().cloned().partition(|one| one.is_stack);
        first.truncate(FIRST_LISTINGS);

        stacks.drain(..stacks.len().saturating_sub(FIRST_LISTINGS - first.len()));
        stacks.iter_mut().for_each(|stack| stack.chosen.truncate(FIRST_FRAMES));
        [first, stacks].concat()
    }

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
