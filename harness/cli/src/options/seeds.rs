//! Reads `--seeds`: a number of seeds, or a range of them.

use std::ops::Range;

use shakedown_results::store::journal::MAX_SEEDS;

use crate::output::CliError;

/// Parses `A..B`, or `N` for `0..N`.
pub(crate) fn range(text: &str) -> Result<Range<u64>, CliError> {
    let (from, to) = text.split_once("..").unwrap_or(("0", text));
    match (from.parse(), to.parse()) {
        (Ok(from), Ok(to)) if from < to && to - from <= MAX_SEEDS => Ok(from..to),
        _ => Err(CliError(format!(
            "--seeds {text:?}: expected N, or A..B with A below B, for one to a million seeds; for example 100 or 100..200"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_counts_from_zero() {
        assert_eq!([range("12").ok(), range("3..5").ok()], [Some(0..12), Some(3..5)]);
        for invalid in ["0", "5..5", "5..3", "..3", "3..", "-1", "many", "1000001"] {
            assert!(range(invalid).is_err(), "{invalid}");
        }
    }
}
