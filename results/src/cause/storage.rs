//! Causes of writes that are lost or in the wrong order.

use shakedown_checkers::Outcome;

use super::facts::{Cause, Facts, Seen, capitalised};
use super::faults::{clause, separates, when, wrong_clock};
use super::words::{write_words, written};
use crate::page::text::{counted, listed, seconds};
use crate::record::FaultRecord;
use crate::trace::TraceLine;

pub fn hint_lost(facts: &Facts<'_>) -> Option<Cause> {
    let key = facts.last()?.operation.key().map(ToString::to_string);
    let events = facts.before();
    // A set is stored under a key that its operations don't name.
    let is_of_key =
        |line: &TraceLine| key.as_ref().is_none_or(|key| line.fields.get("key").is_some_and(|of| written(of) == *key));
    let by = facts.operations.first()?.answer.as_ref().map(|answer| answer.node);
    // Without a key, the hint may be for another write. A node on the other side of a partition kept no hint for this one.
    let is_reachable = |keeper: &TraceLine| {
        let is_active = |fault: &FaultRecord| {
            fault.began <= Some(keeper.time) && fault.ended.is_none_or(|ended| ended >= keeper.time)
        };
        key.is_some()
            || by.is_none_or(|by| !facts.faults().any(|fault| is_active(fault) && separates(fault, by, &keeper.node)))
    };
    let (at, stored) = events.iter().enumerate().find(|(at, stored)| {
        let later = |event: &str| {
            let is_same = |line: &&TraceLine| line.event == event && line.node == stored.node && is_of_key(line);
            events[*at..].iter().filter(is_same).any(|line| line.text("home") == stored.text("home"))
        };
        stored.event == "hint-stored"
            && stored.time >= facts.from()
            && is_of_key(stored)
            && is_reachable(stored)
            && !later("hint-replayed")
    })?;
    let (home, keeper) = (stored.text("home")?, &stored.node);
    let later = &events[at..];
    let of_key = key.as_ref().map(|key| format!(" to key {key}")).unwrap_or_default();
    let discarded = later.iter().find(|line| line.event == "tombstone-collected" && is_of_key(line));
    if let (Some(key), Some(discarded)) = (&key, discarded) {
        facts.cite([stored, discarded]);
        let (node, at) = (&discarded.node, seconds(discarded.time));
        return Some(facts.cause(format!(
            "{node} discarded its record of the delete of key {key} at {at} s, although {home} had missed the delete. So nothing \
             marked the old value on {home} as deleted, and it came back"
        )));
    }
    let end = later.iter().find(|line| {
        line.node == *keeper && (line.event == "stopped" || line.event == "hint-expired" && is_of_key(line))
    })?;
    let how = match &*end.event {
        "stopped" => {
            let restart = facts.restart(keeper, end.time, end.time);
            let restart = restart.unwrap_or_else(|| "restarted".to_owned());
            // Events after the failure count too: the node may deliver the write later.
            let after = |event: &str| {
                facts.trace.iter().any(|line| line.event == event && line.node == *keeper && line.time >= end.time)
            };
            let is_lost = after("started") && !after("hint-replayed");
            let mistake = if is_lost { ", and did not deliver it afterwards either" } else { "" };
            format!("{restart} before it had delivered it{mistake}")
        }
        _ => format!("gave it up at {} s", seconds(end.time)),
    };
    let wiped = by.filter(|by| later.iter().any(|line| line.event == "wiped" && line.node == *by));
    let wiped = wiped.map(|by| format!(". {by}, which had acknowledged the write, lost its disk")).unwrap_or_default();
    facts.cite([stored, end]);
    let at = seconds(stored.time);
    Some(facts.cause(format!(
        "{keeper} kept a write{of_key} for {home}, which it could not reach at {at} s, and {how}. So {home} never got the \
         write{wiped}"
    )))
}

pub fn older_timestamp(facts: &Facts<'_>) -> Option<Cause> {
    let writes: Vec<(&Seen<'_>, u64)> = facts
        .operations
        .iter()
        .filter(|seen| seen.operation.outcome() == Outcome::Ok)
        .filter_map(|seen| {
            let line = facts.answer_to(seen.operation.index()).filter(|line| line.number("write") == Some(1))?;
            Some((seen, line.number("version")?))
        })
        .collect();
    let (first, second) = writes.windows(2).find_map(|pair| {
        let [(first, newer), (second, older)] = pair else { return None };
        let is_later = second.operation.invoked() > first.operation.completed();
        (is_later && older < newer).then_some((first, second))
    })?;
    let begun = first.operation.invoked_at()?;
    let wrong = |seen: &Seen<'_>| {
        let node = seen.answer.as_ref()?.node;
        facts.faults().find(|fault| {
            let is_active = fault.began <= Some(second.time) && fault.ended.is_none_or(|ended| ended >= begun);
            is_active && wrong_clock(fault).is_some() && fault.targets.iter().any(|target| target == node)
        })
    };
    let fault = wrong(first).or_else(|| wrong(second))?;
    facts.tell(fault);
    let (clock, when) = (capitalised(&clause(fault, facts.record)), when(fault, second.time));
    let by = second.answer.as_ref()?.node;
    let [first, second] = [first, second].map(|seen| write_words(seen));
    Some(facts.cause(format!(
        "{by} gave {second} an older timestamp than {first}, although it came later, so it lost against it. {clock} {when}"
    )))
}

/// A node acknowledged a write and lost power with unsynced data, and the failure needs that power loss. The write must be
/// missing afterwards: replicas can also differ because of what they do with the data that survived.
pub fn lost_with_the_power(facts: &Facts<'_>) -> Option<Cause> {
    let name = &*facts.anomaly.name;
    let is_missing = name == "stale-read" || name.starts_with("lost-");
    let writes = facts.writes().filter(|_| is_missing);
    let mut writes: Vec<(&str, u64)> =
        writes.filter_map(|seen| Some((seen.answer.as_ref()?.node, seen.time))).collect();
    if name == "persistent-state" && !facts.anomaly.sentence.contains("voted for") {
        // The anomaly itself says which node had forgotten what it had acknowledged.
        writes = vec![(facts.anomaly.sentence.split(' ').next()?, 0)];
    }
    if !facts.record.is_minimal() {
        return None;
    }
    let losses = facts.before().iter().filter(|line| line.event == "lost-power" && line.number("bytes") > Some(0));
    let losses: Vec<&TraceLine> = losses.collect();
    let (by, since) =
        writes.into_iter().find(|(node, time)| losses.iter().any(|loss| loss.node == *node && loss.time >= *time))?;
    let losses: Vec<&TraceLine> = losses.into_iter().filter(|loss| loss.time >= since).collect();
    let mut nodes: Vec<&str> = losses.iter().map(|loss| loss.node.as_str()).collect();
    nodes.sort_unstable();
    nodes.dedup();
    let bytes = losses.iter().filter_map(|loss| loss.number("bytes")).sum();
    let were = if bytes == 1 { "was" } else { "were" };
    let bytes = counted(bytes, "byte");
    let is_named = |fault: &&FaultRecord| fault.targets.iter().any(|target| nodes.contains(&target.as_str()));
    facts.faults().filter(|fault| fault.kind == "power-loss").filter(is_named).for_each(|fault| facts.tell(fault));
    let (nodes, last) = (if nodes == [by] { "it".to_owned() } else { listed(&nodes) }, seconds(losses.last()?.time));
    Some(facts.cause(format!(
        "{by} acknowledged a write. Then {nodes} lost power ({last} s), and with it {bytes} that {were} not yet on disk"
    )))
}
