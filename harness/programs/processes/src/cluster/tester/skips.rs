//! Counts the cases that a suite has skipped, from the words that test runners use for them. Only two counts of the same
//! suite are compared, so it does no harm if a case counts twice.

const WORDS: [&str; 3] = ["skipped", "skip", "skips"];
/// Applications use these too, so they count only after a number.
const COMMON_WORDS: [&str; 2] = ["pending", "ignored"];

/// A line such as `3 skipped` or `skipped=3` has its number, and any other line with such a word counts once.
pub(crate) fn count_in(line: &str) -> u64 {
    let plain = anstream::adapter::strip_str(line).to_string();
    let parts = Vec::from_iter(plain.split([' ', '\t', ',', ';', '(', ')', '|']).filter(|part| !part.is_empty()));
    let number_at = |at: usize| parts.get(at)?.parse().ok();

    for (at, part) in parts.iter().enumerate() {
        let (word, value) = part.split_once([':', '=']).map_or((*part, None), |(word, value)| (word, Some(value)));
        if COMMON_WORDS.contains(part)
            && let Some(count) = at.checked_sub(1).and_then(number_at)
        {
            return count;
        }
        if WORDS.iter().any(|known| word.eq_ignore_ascii_case(known)) {
            let own = value.map_or_else(|| number_at(at.checked_sub(1)?), |value| value.parse().ok());
            return own.or_else(|| number_at(at + 1)).unwrap_or(1);
        }
    }
    0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summaries_of_test_runners_are_understood() {
        for (line, skips) in [
            ("OK (skipped=3)", 3),
            ("=== 12 passed, 3 skipped in 0.5s ===", 3),
            ("Tests run: 9, Failures: 0, Errors: 0, Skipped: 3", 3),
            ("test result: ok. 1 passed; 0 failed; 3 ignored; 0 measured", 3),
            ("# skipped 3", 3),
            ("  \u{1b}[36m3 pending\u{1b}[0m", 3),
            ("--- SKIP: TestStore (0.00s)", 1),
            ("# skipped 0", 0),
            ("orders pending: 7", 0),
            ("test_skiplist ... ok", 0),
        ] {
            assert_eq!(count_in(line), skips, "{line}");
        }
    }
}
