//! Causes of an overload. They show in the rates of thousands of requests, and in no single message.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::ops::Range;

use litemap::LiteMap;
use shakedown_checkers::requests::RECOVERS;
use shakedown_system::{CauseRule, FailedRun, Observation};

pub(super) const RULES: &[CauseRule] = &[restarts, useless_work, repeated_requests, cache_misses, open_breaker];

/// The smallest share of useless work that is reported, in percent.
const USELESS: usize = 20;
/// The smallest mean number of attempts per request that is reported.
const REPEATS: f64 = 1.5;

/// The events of one name in a time range.
fn events<'a>(run: &FailedRun<'a>, name: &'a str, time: Range<u64>) -> impl Iterator<Item = &'a dyn Observation> {
    run.events.iter().copied().filter(move |seen| seen.event() == name && time.contains(&seen.at()))
}

/// The time from the end of the faults to the end of the load. `None` unless the broken claim is `recovers`.
fn after_faults(run: &FailedRun<'_>) -> Option<Range<u64>> {
    (run.breaks == RECOVERS.name).then_some(run.faults.end..run.healed)
}

fn restarts(run: &FailedRun<'_>) -> Option<String> {
    let restarts: Vec<_> = events(run, "restarted-by-health-check", after_faults(run)?).collect();
    let nodes: Vec<&str> = restarts.iter().map(|seen| seen.node()).collect::<BTreeSet<_>>().into_iter().collect();
    let lost: u64 = restarts.iter().filter_map(|seen| seen.number("lost")).sum();
    (restarts.len() > 1).then(|| {
        let (nodes, times) = (nodes.join(" and "), restarts.len());
        format!("Under load after the faults, health checks restarted {nodes} {times} times, which lost {lost} waiting requests")
    })
}

fn useless_work(run: &FailedRun<'_>) -> Option<String> {
    let time = after_faults(run)?;
    let mut given_up = HashSet::new();
    // For each node, the requests that it began too late, and all that it began.
    let mut work: LiteMap<&str, (usize, usize)> = LiteMap::new();
    for seen in run.events {
        match (seen.event(), seen.number("attempt")) {
            ("attempt-ended", Some(attempt)) => _ = given_up.insert(attempt),
            ("work-began", Some(attempt)) if time.contains(&seen.at()) => {
                let (useless, begun) = work.entry(seen.node()).or_default();
                *useless += usize::from(given_up.contains(&attempt));
                *begun += 1;
            }
            _ => {}
        }
    }
    let (node, (useless, begun)) = work.into_iter().max_by_key(|(_, (useless, _))| *useless)?;
    (100 * useless >= USELESS * begun).then(|| {
        format!(
            "Under load after the faults, {node} began {begun} requests, of which their callers had already given up {useless}"
        )
    })
}

fn repeated_requests(run: &FailedRun<'_>) -> Option<String> {
    let mut attempts: LiteMap<&str, HashMap<u64, usize>> = LiteMap::new();
    // A call that was not sent has no number.
    let sent = events(run, "attempt", after_faults(run)?).filter(|seen| seen.number("attempt").is_some());
    for seen in sent.filter(|seen| seen.node() != "clients") {
        let (Some(callee), Some(request)) = (seen.text("callee"), seen.number("request")) else { continue };
        *attempts.entry(callee).or_default().entry(request).or_default() += 1;
    }
    let mean = |requests: &HashMap<u64, usize>| requests.values().sum::<usize>() as f64 / requests.len() as f64;
    let means = attempts.iter().map(|(callee, requests)| (callee, mean(requests)));
    let (callee, mean) = means.max_by(|one, other| one.1.total_cmp(&other.1))?;
    (mean >= REPEATS).then(|| format!("The callers of {callee} sent each request {mean:.1} times on average"))
}

fn cache_misses(run: &FailedRun<'_>) -> Option<String> {
    let rate = |time: Range<u64>| {
        let length = time.end.saturating_sub(time.start);
        (events(run, "cache-miss", time).count() as u64 * 1_000_000_000).checked_div(length)
    };
    // Caches are empty at the start, so only the second half of the time before the faults counts.
    let (before, after) = (rate(run.faults.start / 2..run.faults.start)?, rate(after_faults(run)?)?);
    (after >= 2 * before.max(5))
        .then(|| format!("The caches missed {after} times a second after the faults, and {before} times before"))
}

fn open_breaker(run: &FailedRun<'_>) -> Option<String> {
    let opened = events(run, "breaker-opened", 0..u64::MAX).last().filter(|_| run.breaks == "no-recovery")?;
    let calls: Vec<_> =
        events(run, "attempt", run.healed..u64::MAX).filter(|seen| seen.node() == opened.node()).collect();
    (!calls.is_empty() && calls.iter().all(|call| call.number("attempt").is_none())).then(|| {
        let (node, at) = (opened.node(), opened.at() as f64 / 1e9);
        format!(
            "{node} opened its circuit breaker at {at:.3} s. After healing, it refused every call itself, and sent none"
        )
    })
}
