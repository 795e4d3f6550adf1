//! The texts of the chart: those that must fit into a bar, and the meanings of the colours.

use super::SMALL_CHARACTER;
use super::shapes::Picture;
use crate::text::visible;

/// Shortens a text at the end of a word, or at a comma. A few letters say nothing, so the text is left out then; the
/// tooltip has all of it.
pub(crate) fn fitting(words: &str, room: usize) -> String {
    const FEWEST: usize = 10;
    let length = |text: &str| text.chars().count();
    if length(words) <= room {
        return visible(words);
    }

    let before_comma = words.split(',').next().unwrap_or(words);
    if length(before_comma) <= room {
        return visible(before_comma);
    }

    let mut text = String::new();
    for word in words.split(' ').take_while(|_| room >= FEWEST) {
        // The word needs room for a space and the ellipsis.
        if length(&text) + length(word) + 2 > room {
            break;
        }
        text = format!("{text}{word} ");
    }
    if length(&text) < FEWEST { String::new() } else { visible(&(text + "…")) }
}

/// Returns the colours of a chart with their meanings.
pub(crate) fn legend(picture: &Picture) -> Vec<(&'static str, &'static str)> {
    const MEANINGS: [(&str, &str); 6] = [
        ("fault", "fault"),
        ("leader", "in charge"),
        ("candidate", "other role"),
        ("down", "stopped or paused"),
        ("aborted", "aborted"),
        ("cited", "event that led to the failure"),
    ];
    let is_shown = |class: &str| picture.strips.iter().flat_map(|strip| &strip.bands).any(|band| band.class == class);
    let mut shown: Vec<(&str, &str)> = MEANINGS.into_iter().filter(|(class, _)| is_shown(class)).collect();
    if picture.marks_failure {
        shown.push(("moment", "failure found"));
    }
    shown
}

/// Returns the width of a text with its margins.
pub(crate) fn text_width(words: &str) -> f64 {
    // They are bold, and so a little wider.
    1.08 * SMALL_CHARACTER * words.chars().count() as f64 + 12.0
}

#[cfg(test)]
mod tests {
    use super::fitting;

    #[test]
    fn texts_are_shortened_between_words() {
        let words = "leader, term 4";
        assert_eq!([14, 13, 6, 5].map(|room| fitting(words, room)), [words, "leader", "leader", ""]);
        let words = "n1 (primary) not heard by all";
        assert_eq!([29, 20, 9].map(|room| fitting(words, room)), [words, "n1 (primary) not …", ""]);
    }
}
