//! Causes in which too few nodes took part in a decision.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use super::facts::{Cause, Facts, mentions};
use crate::page::text::{listed, seconds};
use crate::record::FaultRecord;
use crate::trace::TraceLine;

const TITLE: &str = "Committed too early";

/// A node applied a batch of requests before enough nodes had agreed to it. With `f` faulty nodes of `3f + 1`, all
/// but `f` must.
pub fn agreed_by_too_few(facts: &Facts<'_>) -> Option<Cause> {
    let nodes = facts.record.nodes.len();
    let needed = nodes - nodes.saturating_sub(1) / 3;
    let mut prepared: HashMap<u64, HashSet<&str>> = HashMap::new();
    let mut early: Vec<(&TraceLine, u64, usize)> = Vec::new();
    for line in facts.before() {
        let Some(sequence) = line.number("sequence") else { continue };
        let agreed = prepared.entry(sequence).or_default();
        match &*line.event {
            "prepared" => _ = agreed.insert(&line.node),
            "executed" if !agreed.is_empty() && agreed.len() < needed => early.push((line, sequence, agreed.len())),
            _ => {}
        }
    }
    // Several batches may have been early. The one that the anomaly is about explains it. Its sentence also has the number
    // of a view, which is smaller.
    let sentence = &facts.anomaly.sentence;
    let is_its = |(_, sequence, _): &&(&TraceLine, u64, usize)| mentions(sentence, *sequence);
    let (line, sequence, agreed) =
        *early.iter().filter(is_its).max_by_key(|(line, sequence, _)| (*sequence, Reverse(line.time)))?;
    facts.cite([line]);
    let (node, at) = (&line.node, seconds(line.time));
    Some(Cause::new(
        TITLE,
        format!(
            "{node} applied batch {sequence} at {at} s, after only {agreed} of {nodes} nodes had agreed to it. \
             At least {needed} must agree, so that the next primary learns of it"
        ),
    ))
}

/// A primary that ran two processes proposed two batches with the same number, and both were applied.
pub fn proposed_both(facts: &Facts<'_>) -> Option<Cause> {
    let (_, number) = facts.anomaly.sentence.split_once("different batches with number ")?;
    let is_its = |line: &&TraceLine| line.event == "executed" && line.number("sequence") == number.parse().ok();
    let first = facts.before().iter().find(is_its)?;
    let second = facts.before().iter().filter(is_its).find(|line| line.number("batch") != first.number("batch"))?;
    let primary = facts.holders().filter(|holder| holder.time <= first.time).last()?;
    let is_twin = |fault: &&FaultRecord| fault.kind == "twin" && fault.targets.iter().any(|node| node == primary.node);
    let twin = facts.faults().find(is_twin)?;
    facts.tell(twin);
    facts.cite([first, second]);
    let nodes = facts.record.nodes.len();
    let needed = nodes - nodes.saturating_sub(1) / 3;
    let [one, other] = [first, second].map(|line| format!("{} applied one at {} s", line.node, seconds(line.time)));
    let other = other.replace("one at", "the other one at");
    Some(facts.cause(format!(
        "the {} {} ran two processes, which proposed different batches with number {number}. {one}, and {other}. Each needs {needed} \
         of {nodes} nodes, so votes for one batch were also counted for the other",
        primary.role, primary.node
    )))
}

/// A client believed an answer that too few nodes had given, so that nodes which lag behind could decide it alone.
pub fn believed_too_few(facts: &Facts<'_>) -> Option<Cause> {
    let nodes = facts.record.nodes.len();
    let too_few = facts.operations.iter().rev().find_map(|seen| {
        let is_its = |line: &&TraceLine| {
            line.event == "answer-believed" && line.number("operation") == Some(seen.operation.index())
        };
        let line = facts.trace.iter().rfind(is_its)?;
        let (answers, needed) = (line.number("answers")?, line.number("needed")?);
        (answers < needed).then_some((seen, line, answers, needed))
    });
    let (seen, line, answers, needed) = too_few?;
    facts.cite([line]);
    let what = if matches!(seen.operation.function(), "read" | "get") { "read" } else { "write" };
    Some(facts.cause(format!(
        "the client believed the answer to its {what} at {} s, although only {answers} of {nodes} nodes had given it. It must wait \
         for {needed}, because the others may know better",
        seconds(line.time)
    )))
}

/// A node committed entries after it had been removed from the members, and counted its own copy.
pub fn counted_itself(facts: &Facts<'_>) -> Option<Cause> {
    let (node, _) = facts.anomaly.sentence.split_once(" committed ").filter(|_| facts.anomaly.name == "commitment")?;
    let is_change = |line: &&TraceLine| matches!(&*line.event, "configuration-changed" | "members-changed");
    let changed =
        facts.before().iter().filter(is_change).max_by_key(|line| (line.number("index"), Reverse(line.time)))?;
    let members: Vec<&str> = changed.text("voters")?.split(' ').collect();
    if members.contains(&node) || !facts.record.nodes.iter().any(|known| known == node) {
        return None;
    }
    facts.cite([changed]);
    let at = seconds(facts.anomaly.at?);
    Some(Cause::new(
        TITLE,
        format!(
            "{node} committed entries at {at} s, although it was no longer a member since {} s. Only the copies of {} count, but it \
             also counted its own",
            seconds(changed.time),
            listed(&members)
        ),
    ))
}

/// A node applied an entry of its log that no majority had stored.
pub fn stored_by_too_few(facts: &Facts<'_>) -> Option<Cause> {
    // Which nodes count is not certain while the members change. Then the entry must have been on too few nodes for any of
    // the member lists.
    const CHANGES: [&str; 3] = ["configuration-changed", "joint-configuration", "members-changed"];
    let is_changing = facts.before().iter().any(|line| CHANGES.contains(&&*line.event));
    let lists = facts.before().iter().filter_map(|line| Some(line.text("voters")?.split(' ').count()));
    let fewest = lists.min()?;
    let mut voters: Vec<&str> = Vec::new();
    let mut stored: HashMap<&str, u64> = HashMap::new();
    let mut last_applied = 0;
    for line in facts.before() {
        let node = line.node.as_str();
        if let Some(names) = line.text("voters") {
            voters = names.split(' ').collect();
        }
        let Some(index) = line.number("index").or_else(|| line.number("entries")) else { continue };
        match &*line.event {
            "acknowledged" | "snapshot-installed" | "recovered-from-disk" | "restored" => {
                let end = stored.entry(node).or_default();
                *end = index.max(*end);
            }
            "applied" if index > last_applied && !voters.is_empty() => {
                last_applied = index;
                let has_it = |node: &&str| stored.get(node).is_some_and(|end| *end >= index);
                let (holders, of) = match is_changing {
                    true => (stored.keys().filter(|node| has_it(node)).count(), fewest),
                    false => (voters.iter().filter(|voter| has_it(voter)).count(), voters.len()),
                };
                if holders == 0 || 2 * holders > of {
                    continue;
                }
                facts.cite([line]);
                let at = seconds(line.time);
                return Some(Cause::new(
                    TITLE,
                    format!(
                        "{node} applied entry {index} of the log at {at} s, after only {holders} of {of} nodes had \
                         stored it. Without a majority, another leader may replace it"
                    ),
                ));
            }
            _ => {}
        }
    }
    None
}
