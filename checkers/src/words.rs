//! Numbers with their nouns, for sentences.

use std::fmt::Display;

/// Formats `1 read` or `2 reads`. The plural of the noun must end in `s`.
pub(crate) fn counted<N: Display + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    if count == N::from(1) { format!("1 {noun}") } else { format!("{count} {noun}s") }
}
