//! Suggests known names in place of a wrong one.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use strsim::normalized_damerau_levenshtein as likeness;

/// A message lists up to this many names in full.
pub const FEW_NAMES: usize = 16;
const SUGGESTIONS: usize = 4;
const MIN_LIKENESS: f64 = 0.4;

/// Returns the end of a message about an unknown name: the nearest known ones, and all if they are few or none is near.
pub fn offered(name: &str, known: &[&str]) -> String {
    let available = known.join(", ");
    match nearest_names(name, known, &|_| "")[..] {
        _ if known.is_empty() => "none are available".to_owned(),
        ref nearest @ [_, ..] if known.len() > FEW_NAMES => format!("did you mean {}?", nearest.join(", ")),
        [nearest, ..] if known.len() > 1 => format!("did you mean {nearest}? available: {available}"),
        _ => format!("available: {available}"),
    }
}

/// Returns the few names that are nearest in spelling, or whose words or `meaning` contain the typed words.
pub fn nearest_names<'a, 'm>(typed: &str, known: &[&'a str], meaning: &dyn Fn(&str) -> &'m str) -> Vec<&'a str> {
    // A name from a file can have any length.
    let typed = format!("{typed:.100}").to_lowercase();

    let mut ranked = BTreeSet::new();
    for name in known {
        let spelling = likeness(&typed, name);
        let sense = shared_words(&typed, name, &meaning(name).to_lowercase());
        if spelling.max(sense) > MIN_LIKENESS {
            // Unrelated names have a few letters in common too, so a weak likeness counts little.
            let points = 1_000.0 * (2.0 * spelling * spelling + sense);
            ranked.insert((Reverse(points as u32), *name));
        }
    }

    let least = ranked.first().map_or(0, |(Reverse(best), _)| best / 2);
    ranked.into_iter().filter(|(Reverse(points), _)| *points >= least).take(SUGGESTIONS).map(|(_, name)| name).collect()
}

/// The share of the typed words that occur. The name counts more than its meaning.
fn shared_words(typed: &str, name: &str, meaning: &str) -> f64 {
    let mut shared = 0.0;
    for word in words(typed) {
        let is_alike = |other: &str| other.starts_with(word) || likeness(word, other) >= 0.75;
        if words(name).any(is_alike) {
            shared += 1.0;
        } else if words(meaning).any(is_alike) {
            shared += 0.85;
        }
    }
    shared / words(typed).count().max(1) as f64
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter(|word| word.len() > 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found_by_spelling_words_and_meaning() {
        let known = ["partition", "power-loss", "clock-jump", "pause"];
        let meaning = |name: &str| if name == "pause" { "a process freezes" } else { "" };

        for (typed, expected) in [("partiton", "partition"), ("JUMP", "clock-jump"), ("freeze", "pause")] {
            assert_eq!(nearest_names(typed, &known, &meaning), [expected]);
        }
        assert!(nearest_names("zebra", &known, &meaning).is_empty());
    }
}
