//! Reads `--regions eu=2,us=1` and `--rtt eu-us=80ms`.

use std::time::Duration;

use shakedown_simulator::plan::{Regions, RegionsError, offered};

use super::durations::milliseconds;
use crate::output::CliError;

/// Parses both options. Returns `None` if neither is given. `nodes` is the value of `--nodes`.
pub(crate) fn regions(sizes: Option<&str>, rtt: Option<&str>, nodes: Option<u32>) -> Result<Option<Regions>, CliError> {
    let Some(sizes) = sizes else {
        return match rtt {
            Some(_) => Err(CliError("--rtt needs regions, such as --regions eu=2,us=1 --rtt eu-us=80ms".to_owned())),
            None => Ok(None),
        };
    };

    let sizes = self::sizes(sizes)?;
    let names: Vec<&str> = sizes.iter().map(|(name, _)| *name).collect();
    let mut regions = Regions::new(sizes);
    // The round trips are still missing, so only errors in the regions count here.
    if let Err(RegionsError::Regions(problem)) = regions.check() {
        return Err(CliError(format!("--regions: {problem}")));
    }

    for item in items(rtt.unwrap_or_default()) {
        let invalid = |problem: String| CliError(format!("--rtt {item:?}: {problem}"));
        let expected = || invalid("expected two regions and a time with its unit, such as eu-us=80ms".to_owned());
        let (pair, time) = item.split_once('=').ok_or_else(expected)?;
        let time = milliseconds(time.trim(), f64::MAX).ok_or_else(expected)?;
        let (one, other) = split_pair(pair.trim(), &names).map_err(invalid)?;
        regions = regions.rtt(one, other, Duration::from_millis(time));
    }
    regions.check().map_err(|problem| CliError(format!("--rtt: {problem}")))?;

    match nodes {
        Some(nodes) if nodes as usize != regions.nodes() => {
            let total = regions.nodes();
            Err(CliError(format!("--nodes {nodes}: the regions have {total}; use --nodes {total}, or leave it out")))
        }
        _ => Ok(Some(regions)),
    }
}

/// Parses the name of each region, with its number of nodes.
pub(crate) fn sizes(list: &str) -> Result<Vec<(&str, usize)>, CliError> {
    items(list).map(size).collect()
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn size(item: &str) -> Result<(&str, usize), CliError> {
    let parsed = item.split_once('=').and_then(|(name, nodes)| Some((name.trim(), nodes.trim().parse().ok()?)));
    parsed.ok_or_else(|| CliError(format!("--regions {item:?}: expected a name and a number of nodes, such as eu=2")))
}

/// Splits `eu-west-us-east` at the hyphen between two known regions.
fn split_pair<'a>(pair: &'a str, names: &[&str]) -> Result<(&'a str, &'a str), String> {
    let known: Vec<_> = splits(pair).filter(|(one, other)| names.contains(one) && names.contains(other)).collect();
    match known[..] {
        [only] => Ok(only),
        [] => Err(why_no_pair(pair, names)),
        _ => Err("this stands for several pairs; name the regions without hyphens".to_owned()),
    }
}

/// The two sides of each hyphen.
fn splits(pair: &str) -> impl Iterator<Item = (&str, &str)> {
    pair.match_indices('-').map(|(at, _)| (&pair[..at], &pair[at + 1..]))
}

fn why_no_pair(pair: &str, names: &[&str]) -> String {
    let beside_known = splits(pair).find_map(|sides| match sides {
        (known, other) | (other, known) if names.contains(&known) => Some(other),
        _ => None,
    });
    let suspect = beside_known.unwrap_or(pair);

    if names.contains(&suspect) {
        format!("expected two regions, such as {}-{}", names[0], names[names.len() - 1])
    } else {
        format!("there is no region {suspect:?}; {}", offered(suspect, names))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_regions_may_contain_hyphens() {
        let parsed = regions(Some("eu-west=2, us-east=1"), Some("eu-west-us-east=0.08s"), Some(3));
        let expected = [("eu-west".to_owned(), "us-east".to_owned(), 80)];
        assert_eq!(parsed.ok().flatten().unwrap().round_trips(), expected);
    }

    #[test]
    fn errors_name_the_flag_and_a_value_that_works() {
        let cases = [
            (Some("eu=2,us"), None, None, "--regions \"us\": expected a name and a number of nodes, such as eu=2"),
            (Some("eu=2,us=1"), None, None, "--rtt: each pair of regions needs a round-trip time; add eu-us=80ms"),
            (Some("eu=2,us=1"), Some("eu-usa=80ms"), None, "no region \"usa\"; did you mean us?"),
            (Some("eu=2,us=1"), Some("eu-us=80"), None, "with its unit, such as eu-us=80ms"),
            (Some("eu=2,us=1"), Some("eu-us=80ms"), Some(5), "use --nodes 3"),
            (None, Some("eu-us=80ms"), None, "--rtt needs regions"),
        ];
        for (sizes, rtt, nodes, expected) in cases {
            let CliError(message) = regions(sizes, rtt, nodes).expect_err("it is invalid");
            assert!(message.contains(expected), "{message}");
        }
    }
}
