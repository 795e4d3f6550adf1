//! Causes of failures of services that call each other: work for callers that have given up, and repeated requests.

use std::collections::{BTreeMap, HashMap, HashSet};

use shakedown_checkers::requests::RECOVERS;
use shakedown_checkers::sorting::SharedSort;

use super::facts::{Cause, Facts};
use super::faults;
use crate::page::text::{counted, grouped, listed, seconds};
use crate::trace::TraceLine;

/// The share of useless work, in percent, from which it explains an overload.
const USELESS: u64 = 20;

/// The work and the calls of a service after the last fault.
#[derive(Default)]
struct Load<'a> {
    /// The requests on which it began to work, and those that the caller had already given up.
    begun: u64,
    useless: u64,
    attempts: u64,
    requests: HashSet<u64>,
    callers: HashSet<&'a str>,
}

/// Goodput did not return after a fault, or returned too late.
pub fn stayed_overloaded(facts: &Facts<'_>) -> Option<Cause> {
    if facts.anomaly.breaks != RECOVERS.name {
        return None;
    }
    let ended = facts.record.applied_faults.iter().filter_map(|fault| fault.ended).max().unwrap_or_default();
    if let Some(cause) = restarted_while_busy(facts, ended) {
        return Some(cause);
    }
    let mut loads: HashMap<&str, Load<'_>> = HashMap::new();
    // The callee and the end of each attempt.
    let mut attempts: HashMap<u64, (&str, bool)> = HashMap::new();
    let until = facts.record.phases.healed;
    for line in facts.trace.iter().take_while(|line| line.time <= until) {
        let Some(attempt) = line.number("attempt") else { continue };
        let is_after = line.time > ended;
        match &*line.event {
            "attempt" => {
                let (Some(callee), Some(request)) = (line.text("callee"), line.number("request")) else { continue };
                attempts.insert(attempt, (callee, false));
                if is_after {
                    let load = loads.entry(callee).or_default();
                    load.attempts += 1;
                    load.requests.insert(request);
                    load.callers.insert(&line.node);
                }
            }
            "attempt-ended" => _ = attempts.entry(attempt).and_modify(|(_, has_ended)| *has_ended = true),
            "work-began" if is_after => {
                let load = loads.entry(&line.node).or_default();
                load.begun += 1;
                load.useless += u64::from(attempts.get(&attempt).is_some_and(|(_, has_ended)| *has_ended));
            }
            _ => {}
        }
    }
    let mut loads: Vec<(&str, Load<'_>)> = loads.into_iter().collect();
    loads.shared_sort_by_key(|(node, load)| (std::cmp::Reverse(load.useless), *node));
    let Some((node, load)) = loads.first() else { return Some(facts.cause(backlog(facts)?)) };
    let sent = load.attempts as f64 / load.requests.len().max(1) as f64;
    let repeats = sent >= 1.5 && load.callers.iter().all(|caller| *caller != "clients");
    let is_useless = load.begun > 0 && 100 * load.useless >= USELESS * load.begun;
    let useless = is_useless.then(|| {
        let [useless, begun] = [load.useless, load.begun].map(grouped);
        format!("{node} did not drop requests that their callers had given up: {useless} of the {begun} that it began were useless")
    });
    let repeats = repeats.then(|| format!("its callers sent each request {sent:.1} times on average"));
    let misses = cache_misses(facts, ended).map(|misses| format!(". {misses}")).unwrap_or_default();
    let mistake = match (useless, repeats) {
        (Some(useless), Some(repeats)) => format!("{useless}. Meanwhile, {repeats}. So it never caught up"),
        (Some(useless), None) => format!("{useless}. So it never caught up"),
        (None, Some(repeats)) => format!("{node} could not catch up while {repeats}"),
        (None, None) => return None,
    };
    Some(facts.cause(format!("after {} s, when the fault was over, {mistake}{misses}", seconds(ended))))
}

/// Compares how often objects were missing in the caches before the first fault and after the last one.
fn cache_misses(facts: &Facts<'_>, ended: u64) -> Option<String> {
    let began = facts.record.applied_faults.iter().filter_map(|fault| fault.began).min()?;
    // Caches are empty at the start, so only the second half of the time before counts.
    let rate = |from: u64, to: u64| {
        let is_miss = |line: &&TraceLine| line.event == "cache-miss" && (from..to).contains(&line.time);
        let misses = facts.trace.iter().filter(is_miss).count() as u64;
        (misses * 1_000_000_000).checked_div(to.saturating_sub(from))
    };
    let (before, after) = (rate(began / 2, began)?, rate(ended, facts.record.phases.healed)?);
    (after >= 2 * before.max(5)).then(|| {
        let [before, after] = [before, after].map(grouped);
        format!("The caches had lost their content: the database was asked {after} times a second, instead of {before}")
    })
}

/// A caller waits equally long before each retry, so that requests which fail together come back together.
pub fn retried_in_step(facts: &Facts<'_>) -> Option<Cause> {
    if facts.anomaly.name != "retries-spread" {
        return None;
    }
    let mut ended: HashMap<u64, u64> = HashMap::new();
    let mut attempts: HashMap<u64, u64> = HashMap::new();
    let mut pauses: BTreeMap<u64, Vec<&TraceLine>> = BTreeMap::new();
    for line in facts.before() {
        let Some(attempt) = line.number("attempt") else { continue };
        match (&*line.event, line.number("request")) {
            ("attempt", Some(request)) => {
                if let Some(last) = ended.remove(&request).filter(|_| line.number("number") > Some(1)) {
                    pauses.entry((line.time - last) / 1_000_000).or_default().push(line);
                }
                attempts.insert(attempt, request);
            }
            ("attempt-ended", _) => _ = attempts.get(&attempt).map(|request| ended.insert(*request, line.time)),
            _ => {}
        }
    }
    let all: usize = pauses.values().map(Vec::len).sum();
    let (pause, retries) = pauses.iter().max_by_key(|(_, retries)| retries.len())?;
    let first = *retries.first()?;
    facts.cite([first]);
    (retries.len() >= 5 && 2 * retries.len() > all).then(|| {
        let (node, share) = (&first.node, 100 * retries.len() / all);
        facts.cause(format!(
            "{node} waited {pause} ms before {share} % of its retries, without a random part. So requests that had failed at the \
             same moment also came back at the same moment"
        ))
    })
}

/// A new version fails, but its failures hardly show among the requests to all nodes.
pub fn hidden_in_the_average(facts: &Facts<'_>) -> Option<Cause> {
    let (_, rest) = facts.anomaly.sentence.split_once("new version on ")?;
    let node = rest.split(' ').next().filter(|_| facts.anomaly.name == "canary-withdrawn")?;
    let (caller, _) = facts.anomaly.sentence.split_once(' ')?;
    let mut callees: HashMap<u64, &str> = HashMap::new();
    // Requests and failures, of the new version and of the others.
    let mut counts = [[0_u64; 2]; 2];
    let since = facts.before().iter().rfind(|line| line.event == "installed" && line.node == node)?;
    for line in facts.before().iter().filter(|line| line.node == caller && line.time >= since.time) {
        let Some(attempt) = line.number("attempt") else { continue };
        if let Some(callee) = line.text("callee") {
            callees.insert(attempt, callee);
        } else if let (Some(callee), Some(outcome)) = (callees.get(&attempt), line.text("outcome")) {
            let of = &mut counts[usize::from(*callee != node)];
            of[0] += 1;
            of[1] += u64::from(outcome != "ok");
        }
    }
    let [[requests, failures], [others, other_failures]] = counts;
    let share = |part: u64, all: u64| (100 * part).checked_div(all);
    let (own, all) = (share(failures, requests)?, share(failures + other_failures, requests + others)?);
    facts.cite([since]);
    (own >= 2 * all.max(1)).then(|| {
        facts.cause(format!(
            "{caller} went on sending requests to {node}, which ran a new version since {} s, although {failures} of {requests} had \
             failed ({own} %). Among the requests to all nodes, that was only {all} %, so an average over all of them hides it",
            seconds(since.time)
        ))
    })
}

/// A busy node was taken for dead and restarted, again and again.
fn restarted_while_busy(facts: &Facts<'_>, ended: u64) -> Option<Cause> {
    let is_it = |line: &&TraceLine| line.event == "restarted-by-health-check" && line.time > ended;
    let restarts: Vec<&TraceLine> =
        facts.trace.iter().filter(is_it).take_while(|line| line.time <= facts.record.phases.healed).collect();
    let (first, last) = (restarts.first()?, restarts.last()?);
    facts.cite([first, last]);
    let lost: u64 = restarts.iter().filter_map(|line| line.number("lost")).sum();
    let mut nodes: Vec<&str> = restarts.iter().map(|line| &*line.node).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let (nodes, times) = (listed(&nodes), counted(restarts.len() as u64, "time"));
    Some(facts.cause(format!(
        "{nodes} had too many requests waiting to answer health checks, was taken for dead, and was restarted {times} after the \
         fault had ended at {} s. Each restart lost the waiting requests, {} in all",
        seconds(ended),
        grouped(lost)
    )))
}

/// Names the fault behind an overload, for a service that does not report its attempts.
fn backlog(facts: &Facts<'_>) -> Option<String> {
    let faults = faults::clauses(&facts.faults().collect::<Vec<_>>(), facts.record)?;
    Some(format!("while {faults}, requests went on to arrive, and the service did not catch up with them in time"))
}

/// A node goes on to refuse calls itself, because its circuit breaker does not close.
pub fn breaker_stayed_open(facts: &Facts<'_>) -> Option<Cause> {
    if facts.anomaly.name != "no-recovery" {
        return None;
    }
    let healed = facts.record.phases.healed;
    let opened = facts.trace.iter().rfind(|line| line.event == "breaker-opened")?;
    let calls =
        || facts.trace.iter().filter(|line| line.time > healed && line.event == "attempt" && line.node == opened.node);
    // A call that was sent has a number.
    let is_refused = |line: &TraceLine| line.number("attempt").is_none();
    let count = calls().count() as u64;
    (count > 0 && calls().all(is_refused)).then(|| {
        facts.cite([opened]);
        let (node, at, count) = (&opened.node, seconds(opened.time), counted(count, "call"));
        facts.cause(format!(
            "{node} opened its circuit breaker at {at} s. After all faults had ended, it still refused its {count} itself, \
             and sent none"
        ))
    })
}

/// Says how many answers clients got after a fault, if that was measured.
pub fn symptom(facts: &Facts<'_>) -> Option<String> {
    if facts.anomaly.name == "charged-twice" {
        return Some("a client was charged more often than its requests were answered".to_owned());
    }
    let figure = |name: &str| facts.record.figures.get(name).copied();
    let [before, after] = [figure("goodput-before")?, figure("goodput-after")?];
    let is_overload = facts.anomaly.breaks == RECOVERS.name && after < before;
    is_overload.then(|| {
        let [before, after] = [before, after].map(grouped);
        format!("clients got {after} answers a second instead of {before}, although the fault had ended")
    })
}

/// A request that was sent again was charged again, because the repetition came with another key.
pub fn charged_again(facts: &Facts<'_>) -> Option<Cause> {
    let (_, rest) = facts.anomaly.sentence.split_once("balance of key ")?;
    let object: u64 = rest.split(' ').next()?.parse().ok()?;
    let of_object = |line: &&TraceLine| line.event == "charged" && line.number("object") == Some(object);
    let charges: Vec<&TraceLine> = facts.trace.iter().filter(of_object).collect();
    let attempts: Vec<&TraceLine> = facts.trace.iter().filter(|line| line.event == "attempt").collect();
    let requests: HashSet<Option<u64>> = attempts.iter().map(|line| line.number("request")).collect();
    // A request is charged under its own number. A repetition with another key belongs to the last one before it.
    let at = charges.iter().position(|line| !requests.contains(&line.number("key")))?;
    let again = charges[at];
    let (first, repeated) = charges[..at].iter().rev().find_map(|first| {
        let is_its = |line: &&&TraceLine| {
            let is_again = line.number("number") > Some(1) && line.time <= again.time;
            is_again && line.number("request") == first.number("key")
        };
        Some((*first, *attempts.iter().find(is_its)?))
    })?;
    facts.cite([first, repeated, again]);
    let [charged, sent, later] = [first, repeated, again].map(|line| seconds(line.time));
    let (caller, node) = (&repeated.node, &first.node);
    Some(facts.cause(format!(
        "{caller} sent a request again at {sent} s. {node} charged it at {charged} s and again at \
         {later} s, because the repetition had another key and looked like a new request"
    )))
}
