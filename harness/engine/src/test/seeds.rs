//! Selects the seeds of a test in CI, where they are split over several machines.

use std::env;
use std::ops::Range;

/// Overrides the seeds of every test: their number, or a range.
const SEEDS: &str = "SHAKEDOWN_SEEDS";
/// The part of the seeds that this process runs, such as `2/4`.
const SHARD: &str = "SHAKEDOWN_SHARD";

/// The seeds that the environment asks for. The range can be empty.
///
/// # Errors
/// If an environment variable has an invalid value.
pub(crate) fn asked_for(own: Range<u64>) -> Result<Range<u64>, String> {
    part_of(own, variable(SEEDS).as_deref(), variable(SHARD).as_deref())
}

pub(crate) fn of_all_shards(own: Range<u64>) -> Result<Range<u64>, String> {
    part_of(own, variable(SEEDS).as_deref(), None)
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// True if other processes run other parts of the seeds.
pub(crate) fn is_shard() -> bool {
    env::var(SHARD).is_ok_and(|shard| parse_shard(&shard).is_ok_and(|(_, all)| all > 1))
}

/// Reads `A..B`, or a number of seeds that begin with `first`.
fn parse_seeds(text: &str, first: u64) -> Option<Range<u64>> {
    let seeds = match text.split_once("..") {
        Some((from, to)) => from.parse().ok()?..to.parse().ok()?,
        None => first..first.checked_add(text.parse().ok()?)?,
    };
    (!seeds.is_empty()).then_some(seeds)
}

fn part_of(own: Range<u64>, seeds: Option<&str>, shard: Option<&str>) -> Result<Range<u64>, String> {
    let seeds = match seeds {
        None => own,
        Some(text) => parse_seeds(text, own.start)
            .ok_or_else(|| format!("{SEEDS}={text}: expected a number of seeds from 1, or A..B with A below B"))?,
    };
    let count = seeds.end.saturating_sub(seeds.start);

    let (nth, all) = match shard {
        None => (0, 1),
        Some(text) => parse_shard(text).map_err(|expected| format!("{SHARD}={text}: {expected}"))?,
    };
    let until = |part: u64| seeds.start + (u128::from(count) * u128::from(part) / u128::from(all)) as u64;
    Ok(until(nth)..until(nth + 1))
}

/// Reads `K/N`: the part, from 0, and the number of parts.
///
/// # Errors
/// A sentence that says what was expected.
pub fn parse_shard(text: &str) -> Result<(u64, u64), &'static str> {
    let parts = text.split_once('/').and_then(|(nth, all)| Some((nth.parse().ok()?, all.parse().ok()?)));
    match parts {
        Some((nth, all)) if (1..=all).contains(&nth) => Ok((nth - 1, all)),
        _ => Err("expected K/N with K from 1 to N, for example 2/8"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_all_machines_are_the_whole() {
        for all in [1, 3, 7, 50] {
            let part = |nth| part_of(5..45, None, Some(&format!("{nth}/{all}"))).expect("the settings are valid");
            assert_eq!((1..=all).flat_map(part).collect::<Vec<_>>(), (5..45).collect::<Vec<_>>(), "{all}");
        }
        assert_eq!(part_of(5..45, Some("1000"), Some("2/4")), Ok(255..505));
        assert_eq!(part_of(5..45, Some("700..800"), Some("2/4")), Ok(725..750));
        assert_eq!(part_of(5..45, None, None), Ok(5..45));
    }

    #[test]
    fn wrong_values_are_named() {
        assert!(part_of(0..9, Some("x"), None).is_err_and(|problem| problem.starts_with("SHAKEDOWN_SEEDS=x")));
        assert!(part_of(0..9, None, Some("5/4")).is_err_and(|problem| problem.starts_with("SHAKEDOWN_SHARD=5/4")));
    }
}
