//! Causes in which a replica or a cache had older data than it should have had.

use std::collections::HashMap;

use super::facts::{Cause, Facts, Seen, counted_range};
use super::faults::silences;
use super::words::written;
use crate::page::text::seconds;
use crate::trace::TraceLine;

/// A node restarted without entries of the log that it had acknowledged. Entries of a replaced disk don't count, because
/// the node returns as another member.
pub fn forgot_entries(facts: &Facts<'_>) -> Option<Cause> {
    // A restart among many faults may have nothing to do with the failure, unless that is about such a restart.
    if !facts.record.is_minimal() && facts.anomaly.name != "persistent-state" {
        return None;
    }
    let mut acknowledged: HashMap<&str, (u64, &TraceLine)> = HashMap::new();
    for line in facts.before() {
        let node = line.node.as_str();
        match (line.event.as_str(), line.number("index")) {
            // A node discards a corrupted log, and gets it again from the others.
            ("wiped" | "corruption-found", _) => _ = acknowledged.remove(node),
            ("snapshot-installed", Some(index)) if line.number("follows").is_none() => {
                acknowledged.entry(node).and_modify(|(last, _)| *last = index.min(*last));
            }
            ("acknowledged", Some(index)) => {
                let last = acknowledged.entry(node).or_insert((index, line));
                if index >= last.0 {
                    *last = (index, line);
                }
            }
            ("log-truncated", _) => {
                let kept = line.number("from")?.saturating_sub(1);
                acknowledged.entry(node).and_modify(|(last, _)| *last = kept.min(*last));
            }
            ("recovered-from-disk", _) => {
                // Only Raft reports a base. `entries` is the index of the last entry.
                line.number("base")?;
                let found = line.number("entries")?;
                if let Some((last, promise)) = acknowledged.get(node).copied().filter(|(last, _)| found < *last) {
                    facts.cite([promise, line]);
                    let entries = counted_range("entry", "entries", found + 1, last);
                    let them = if found + 1 == last { "it was" } else { "they were" };
                    let (promised, restart) = (seconds(promise.time), facts.restart(node, promise.time, line.time));
                    let restart = restart.unwrap_or_else(|| "restarted".to_owned());
                    return Some(facts.cause(format!(
                        "{node} {restart} and came back without {entries} of its log, although it had acknowledged at {promised} s \
                         that {them} stored"
                    )));
                }
            }
            _ => {}
        }
    }
    None
}

/// A replica removed the tombstone of a key, and accepted an older write afterwards.
pub fn deleted_value_returned(facts: &Facts<'_>) -> Option<Cause> {
    let key = facts.last()?.operation.key()?.to_string();
    let mut forgotten: HashMap<&str, &TraceLine> = HashMap::new();
    let is_of_key = |line: &&TraceLine| line.fields.get("key").map(written).as_ref() == Some(&key);
    facts.before().iter().filter(is_of_key).find_map(|line| {
        let (node, version) = (line.node.as_str(), line.number("version")?);
        match line.event.as_str() {
            "tombstone-collected" => _ = forgotten.insert(node, line),
            "stored" if forgotten.get(node).is_some_and(|deleted| Some(version) < deleted.number("version")) => {
                facts.cite([forgotten[node], line]);
                let [forgot, arrived] = [forgotten[node], line].map(|line| seconds(line.time));
                return Some(facts.cause(format!(
                    "{node} discarded its record of the delete of key {key} at {forgot} s. When an older write arrived at \
                     {arrived} s, it took that for a new one, so the deleted value came back"
                )));
            }
            _ => {}
        }
        None
    })
}

/// A cache kept a value although another write had replaced it while it was being read.
pub fn cached_an_old_value(facts: &Facts<'_>) -> Option<Cause> {
    facts.operations.iter().find_map(|seen| {
        let (node, key) = (seen.answer.as_ref()?.node, seen.operation.key()?.to_string());
        let (from, to) = (seen.operation.invoked_at()?, seen.time);
        let of_node = |event: &'static str| {
            facts.trace.iter().filter(move |line| line.event == event && line.node == node && line.time <= to)
        };
        let is_hit =
            |line: &&TraceLine| line.time >= from && line.fields.get("key").map(written).as_ref() == Some(&key);
        let hit = of_node("cache-hit").find(is_hit)?;
        let (read, version) = (hit.number("read")?, hit.number("version")?);
        let is_newer = |line: &&TraceLine| line.number("read") == Some(read) && line.number("version") > Some(version);
        facts.cite([of_node("invalidated-during-read").find(is_newer)?, hit]);
        Some(facts.cause(format!(
            "While {node} read key {key} for its cache, the value was replaced. {node} was told, but still put the old value \
             into the cache"
        )))
    })
}

/// A node showed a change before another change that the first one's client had seen.
pub fn missing_dependency(facts: &Facts<'_>) -> Option<Cause> {
    let last = facts.last()?;
    let (node, key) = (last.answer.as_ref()?.node, last.operation.key()?.to_string());
    let find = |event: &str, node: Option<&str>, key: &str, until: u64| {
        facts.trace.iter().find(|line| {
            line.event == event
                && line.time <= until
                && node.is_none_or(|node| line.node == node)
                && line.fields.get("key").map(written).as_deref() == Some(key)
        })
    };
    if find("write-applied", Some(node), &key, last.time).is_some() {
        return None;
    }
    let key_of = |seen: &Seen<'_>| seen.operation.key().map(ToString::to_string);
    let mut others = facts.operations.iter().filter_map(key_of).filter(|other| *other != key);
    let later = others.find(|other| {
        let events = find("write-stamped", None, other, last.time).and_then(|written| {
            let seen = find("write-applied", Some(&written.node), &key, written.time)?;
            Some([seen, written, find("write-applied", Some(node), other, last.time)?])
        });
        events.is_some_and(|events| {
            facts.cite(events);
            true
        })
    })?;
    Some(Cause::new(
        "Effect without its cause",
        format!(
            "{node} showed the change of key {later}, but not yet that of key {key}, which the writer of key {later} had \
             seen before"
        ),
    ))
}

/// A node answered a read although its messages could not reach the node that had acknowledged the last write.
pub fn answered_while_cut_off(facts: &Facts<'_>) -> Option<Cause> {
    if facts.anomaly.name != "stale-read" || !facts.record.is_minimal() {
        return None;
    }
    let read = facts.last().filter(|seen| matches!(seen.operation.function(), "read" | "get"))?;
    let (reader, from) = (read.answer.as_ref()?.node, read.operation.invoked_at()?);
    let until = facts.answer_to(read.operation.index())?.time;
    let writer = facts.writes().filter(|seen| seen.time < from).last()?.answer.as_ref()?.node;
    let fault = facts.faults().find(|fault| {
        fault.began <= Some(from) && fault.ended.is_none_or(|ended| ended >= until) && silences(fault, reader, writer)
    })?;
    facts.tell(fault);
    Some(facts.cause(format!(
        "{reader} answered the read while it could not reach {writer}, which had acknowledged the newer write"
    )))
}

/// A node had discarded its record of a delete when an older write arrived.
pub fn took_a_deleted_value_for_new(facts: &Facts<'_>) -> Option<Cause> {
    if facts.anomaly.name != "deletions-kept" {
        return None;
    }
    let stored = facts.before().iter().rfind(|line| line.event == "stored")?;
    let (key, version) = (stored.number("key")?, stored.number("version")?);
    let discarded = facts.before().iter().rfind(|line| {
        line.event == "tombstone-collected"
            && line.node == stored.node
            && line.number("key") == Some(key)
            && line.number("version") > Some(version)
    })?;
    facts.cite([discarded, stored]);
    let (node, [discarded, stored]) = (&stored.node, [discarded, stored].map(|line| seconds(line.time)));
    Some(facts.cause(format!(
        "{node} discarded its record of the delete of key {key} at {discarded} s, while an older write of that key was still on \
         its way. That write arrived at {stored} s, and {node} took it for a new one"
    )))
}
