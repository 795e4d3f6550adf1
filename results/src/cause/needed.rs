//! The part that each fault had in a failure.
//!
//! Faults are only known to be needed if shrinking has removed all others. What followed a fault is taken from the
//! trace.

use shakedown_checkers::sorting::SharedSort;

use super::facts::Facts;
use super::faults::{self, separates};
use crate::page::text::{counted, listed, seconds};
use crate::record::FaultRecord;

/// The maximum number of faults described.
const MOST: usize = 3;

/// Names the faults that the failure needs, except for those that its `cause` has already mentioned.
pub fn sentence(facts: &Facts<'_>, cause: &str) -> Option<String> {
    if !facts.record.is_reduced() {
        return None;
    }
    let mut all: Vec<&FaultRecord> = facts.faults().collect();
    all.shared_sort_by_key(|fault| fault.began);
    if all.is_empty() {
        return Some("No fault is needed for this".to_owned());
    }
    let mut told = facts.told.borrow_mut();
    let mut parts: Vec<Part> = Vec::new();
    for fault in all {
        let part = Part::of(facts, fault);
        match told.contains(&fault.id) || cause.contains(&format!("{} {}", part.what, part.when)) {
            true => told.push(fault.id),
            false => parts.push(part),
        }
    }
    // Each with the number of faults that it describes.
    let mut clauses: Vec<(String, usize)> = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        let alike: Vec<&Part> = parts.iter().filter(|other| other.what == part.what).collect();
        if parts[..at].iter().any(|earlier| earlier.what == part.what) {
            continue;
        }
        let clause = match &alike[..] {
            [_] => {
                let is_said = parts[..at].iter().any(|earlier| earlier.then == part.then);
                let is_said = is_said || part.time_of_next.as_ref().is_some_and(|time| cause.contains(time));
                format!("{} {}{}", part.what, part.when, if is_said { "" } else { &part.then })
            }
            // Faults of the same kind share a clause.
            alike => {
                let mut times: Vec<&String> = alike.iter().map(|part| &part.began).collect();
                times.dedup();
                format!("{} at {} s", part.what, listed(&times))
            }
        };
        clauses.push((clause, alike.len()));
    }
    let more: usize = clauses.iter().skip(MOST).map(|(_, faults)| faults).sum();
    let mut clauses: Vec<String> = clauses.into_iter().take(MOST).map(|(clause, _)| clause).collect();
    if more > 0 {
        clauses.push(counted(more as u64, "more fault"));
    }
    let also = match (facts.record.is_minimal(), told.is_empty()) {
        (true, true) => "Needed for this",
        (true, false) => "Also needed",
        // Shrinking may have ended before it had tried to remove each of them.
        (false, _) => "Before this",
    };
    (!clauses.is_empty()).then(|| format!("{also}: {}", clauses.join("; ")))
}

/// A fault with its time and what followed from it: `n2 lost power`, `at 0.300 s`, `, with 81 bytes not yet on disk`.
struct Part {
    what: String,
    when: String,
    then: String,
    /// The time at which another node took over, as `then` has it: `at 0.475 s`.
    time_of_next: Option<String>,
    /// The start in seconds.
    began: String,
}

impl Part {
    fn of(facts: &Facts<'_>, fault: &FaultRecord) -> Part {
        let (what, when) = faults::clause_and_time(fault, facts.record, facts.at);
        let then = consequence(facts, fault);
        Part {
            what,
            when,
            time_of_next: then.as_ref().and_then(|then| {
                then[then.find(" became ")?..].rsplit_once(" at ").map(|(_, time)| format!(" at {time}"))
            }),
            then: then.map(|then| format!(", {then}")).unwrap_or_default(),
            began: seconds(fault.began.unwrap_or_default()),
        }
    }
}

fn consequence(facts: &Facts<'_>, fault: &FaultRecord) -> Option<String> {
    let began = fault.began?;
    let lost = fault.effects.get("bytes lost").filter(|bytes| **bytes > 0);
    if let Some(bytes) = lost {
        return Some(format!("with {} not yet on disk", counted(*bytes, "byte")));
    }
    // A node that had an exclusive role was replaced while it was away.
    let before = facts.holders().take_while(|holder| holder.time <= began).last()?;
    // A later successor had no part in the failure. Without its time, the events that prove it are known.
    let proved = facts.cited.borrow().iter().map(|line| line.time).max().filter(|_| facts.anomaly.at.is_none());
    let until = proved.unwrap_or(facts.at).min(facts.at);
    let mut holders = facts.holders().take_while(|holder| holder.time <= until);
    let next = holders.find(|holder| holder.time > began && holder.epoch > before.epoch)?;
    let is_struck = fault.targets.iter().any(|target| target == before.node);
    let is_down = faults::stops(fault) || matches!(&*fault.kind, "pause" | "remove" | "transfer");
    let is_away = is_struck && is_down || separates(fault, before.node, next.node);
    let ended = fault.ended.unwrap_or(u64::MAX);
    let is_soon = next.time <= ended.saturating_add(1_000_000_000);
    let (role, time) = (next.role, seconds(next.time));
    (is_away && is_soon && next.node != before.node).then(|| format!("and {} became {role} at {time} s", next.node))
}
