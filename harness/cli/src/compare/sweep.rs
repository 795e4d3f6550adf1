//! Reads `--sweep`, and turns it into the options of each point.

use shakedown_simulator::plan::offered;

use super::measurement::Measurement;
use super::options::Options;
use super::question::share_of_reads;
use crate::options::durations::exact_milliseconds;
use crate::options::regions::sizes;
use crate::output::CliError;

const MAX_POINTS: usize = 12;

/// An option that can be swept.
struct Swept {
    name: &'static str,
    example: &'static str,
    /// `None` if the values are names, which keep their order.
    parse: Option<fn(&str) -> Option<f64>>,
    /// True if the sweep would replace a given value.
    is_set: fn(&Options) -> bool,
    /// Sets the option to a value, given as text and as a number.
    set: fn(&mut Options, &str, f64),
}

const SWEPT: [Swept; 5] = [
    Swept {
        name: "rate",
        example: "100,1000,10000",
        parse: Some(|text| text.parse().ok()),
        is_set: |options| options.rate.is_some(),
        set: |options, text, _| options.rate = Some(text.to_owned()),
    },
    Swept {
        name: "rtt",
        example: "2ms,20ms,200ms",
        parse: Some(exact_milliseconds),
        is_set: |options| options.rtt.iter().any(|rtt| !rtt.contains('=')),
        set: set_round_trips,
    },
    Swept {
        name: "reads",
        example: "10%,50%,90%",
        parse: Some(|text| share_of_reads(text).ok()),
        is_set: |options| options.reads.is_some(),
        set: |options, text, _| options.reads = Some(text.to_owned()),
    },
    Swept {
        name: "nodes",
        example: "3,5,7",
        parse: Some(|text| text.parse::<u8>().ok().map(f64::from)),
        is_set: |options| options.nodes.is_some(),
        set: set_nodes,
    },
    Swept {
        name: "leader",
        example: "eu,us",
        parse: None,
        is_set: |options| options.leader.is_some(),
        set: |options, text, _| options.leader = Some(text.to_owned()),
    },
];

pub(super) struct Points {
    pub option: &'static str,
    /// Each value with its options, in ascending order.
    pub all: Vec<(String, Options)>,
}

/// `flags` are those of the options that are not from a file. One value there overrides the file's sweep.
pub(super) fn points(options: &Options, flags: &Options) -> Result<Option<Points>, CliError> {
    let Some(text) = &options.sweep else { return Ok(None) };
    let (name, list) = text.split_once('=').unwrap_or((text, ""));
    let Some(swept) = SWEPT.iter().find(|swept| swept.name == name.trim()) else {
        let offered = offered(name, &SWEPT.map(|swept| swept.name));
        return Err(CliError(format!("--sweep {text}: {name:?} cannot be swept; {offered}")));
    };
    match ((swept.is_set)(flags), &flags.sweep) {
        (true, Some(_)) => return Err(CliError(format!("--sweep {text} sets --{name}; leave out one of them"))),
        (true, None) => return Ok(None),
        (false, _) => {}
    }

    let values = sorted_values(swept, name, list)
        .map_err(|problem| CliError(format!("--sweep {text}: {problem}, such as --sweep {name}={}", swept.example)))?;

    let mut all = Vec::new();
    for SweptValue { text, number } in values {
        let mut options = options.clone();
        (swept.set)(&mut options, text, number);
        all.push((text.to_owned(), options));
    }
    Ok(Some(Points { option: swept.name, all }))
}

struct SweptValue<'a> {
    text: &'a str,
    /// For a name, its first position in the list.
    number: f64,
}

/// The different values of a list, in ascending order.
fn sorted_values<'a>(swept: &Swept, name: &str, list: &'a str) -> Result<Vec<SweptValue<'a>>, String> {
    let mut values = Vec::new();
    for text in list.split(',').map(str::trim) {
        let number = match swept.parse {
            Some(parse) => parse(text),
            None => list.split(',').position(|other| other.trim() == text).map(|position| position as f64),
        };
        let number = number.ok_or_else(|| format!("found {text:?}, expected values of --{name}"))?;
        values.push(SweptValue { text, number });
    }

    values.sort_by(|one, other| one.number.total_cmp(&other.number));
    values.dedup_by_key(|value| value.number);
    if !(2..=MAX_POINTS).contains(&values.len()) {
        return Err(format!("expected 2 to {MAX_POINTS} different values of one option"));
    }
    Ok(values)
}

/// Says what else differs from the first point: the layout, or the times that follow the round trip.
pub(super) fn side_effects(option: &str, points: &[(String, Options)], all: &[Measurement<'_>]) -> Vec<String> {
    let settings = |at: usize| {
        let setting = &all[at].question.setting;
        [
            format!("--regions {}", points[at].1.regions.as_deref().unwrap_or_default()),
            format!("--detect {}ms", setting.policy.detect_ms),
            format!("--timeout {}ms", setting.policy.timeout_ms),
            format!("--deadline {}ms", setting.deadline_ms),
        ]
    };

    let note = |at: usize| {
        let changed: Vec<String> = settings(at).into_iter().filter(|one| !settings(0).contains(one)).collect();
        (!changed.is_empty()).then(|| format!("--{option} {} ran with {}", points[at].0, changed.join(" ")))
    };
    (1..points.len()).filter_map(note).collect()
}

/// Given round trips keep their proportions. Without any, all regions are equally far apart.
fn set_round_trips(options: &mut Options, text: &str, rtt_ms: f64) {
    let Some(regions) = &options.regions else {
        options.rtt = vec![text.to_owned()];
        return;
    };

    if options.rtt.is_empty() {
        let regions = sizes(regions).unwrap_or_default();
        for (at, (one, _)) in regions.iter().enumerate() {
            let others = if regions.len() == 1 { &regions[..] } else { &regions[at + 1..] };
            options.rtt.extend(others.iter().map(|(other, _)| format!("{one}-{other}={text}")));
        }
    }
    options.swept_rtt_ms = Some(rtt_ms);
}

/// Each node goes to the region that is furthest below its given share.
fn set_nodes(options: &mut Options, text: &str, nodes: f64) {
    options.nodes = Some(text.to_owned());
    let Some(Ok(mut regions)) = options.regions.as_deref().map(sizes) else { return };

    let shares: Vec<usize> = regions.iter_mut().map(|(_, size)| std::mem::take(size)).collect();
    for _ in 0..nodes as usize {
        let used = regions.iter_mut().zip(&shares).filter(|(_, share)| **share > 0);
        let emptiest = used.min_by(|(one, own), (other, theirs)| (one.1 * *theirs).cmp(&(other.1 * *own)));
        emptiest.into_iter().for_each(|((_, size), _)| *size += 1);
    }
    options.regions = Some(regions.iter().map(|(name, size)| format!("{name}={size}")).collect::<Vec<_>>().join(","));
}
