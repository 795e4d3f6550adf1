//! The interface between the formats and the parallel reader.
//!
//! A text is split into pieces at arbitrary positions, preferably at line ends. A [`Notation`] parses the complete
//! events at the start of a piece and reports its progress. The rest is parsed again together with the next piece.

use std::fmt;

use memchr::{memchr, memrchr};

use super::batch::Batch;
use crate::problem::Problem;
use crate::source::progress::{Progress, Stop};

/// A text format for events.
pub(crate) trait Notation: Sync {
    /// The parser state between two events, such as the enclosing brackets and a preceding comma.
    type State: Copy + PartialEq + Send + Sync + fmt::Debug;

    /// The unit that contains one event, for messages: `a line`.
    const UNIT: &'static str;

    /// The state at the start of a text.
    fn beginning(&self) -> Self::State;

    /// Parses the complete events at the start of `text` into `batch`, starting in `state`. `more` is true if further
    /// text follows, so that `text` may end within an event.
    fn read(&self, text: &str, state: Self::State, more: bool, batch: &mut Batch) -> Progress<Self::State>;
}

/// Calls `read` for each non-blank line, without its line ending, and with its offset in the text. If `more` text
/// follows, an unterminated last line is left for the next piece.
pub(crate) fn each_line(
    text: &str,
    more: bool,
    mut read: impl FnMut(&str, usize) -> Result<(), Problem>,
) -> Progress<()> {
    let whole = if more { memrchr(b'\n', text.as_bytes()).map_or(0, |newline| newline + 1) } else { text.len() };
    let mut at = 0;
    while at < whole {
        let end = memchr(b'\n', &text.as_bytes()[at..whole]).map_or(whole, |length| at + length);
        let line = text[at..end].trim_ascii_end();
        if !line.is_empty()
            && let Err(problem) = read(line, at)
        {
            let stopped = Some(Stop { problem: problem.shifted(at), seen: 0 });
            return Progress { consumed: at, state: (), stopped };
        }
        at = (end + 1).min(whole);
    }
    Progress { consumed: whole, state: (), stopped: None }
}
