//! Causes in which data was changed on the basis of an older state, or changed once more.

use std::collections::HashMap;

use shakedown_checkers::Outcome;

use super::facts::{Cause, Facts, Seen};
use super::values::{version, written_by};
use super::words::{short, write_words, written};
use crate::page::text::{counted, seconds};
use crate::trace::TraceLine;

/// An operation read the data, and wrote it back after another write had changed it. The write must have been refused.
pub fn replaced_unseen(facts: &Facts<'_>) -> Option<Cause> {
    let is_answer = |line: &&TraceLine, index: u64| line.event == "answered" && line.number("operation") == Some(index);
    facts.operations.iter().filter(|seen| seen.is_change()).find_map(|lost| {
        let index = lost.operation.index();
        let done = facts.trace.iter().rfind(|line| is_answer(line, index) && line.number("write") == Some(1))?;
        let is_next = |line: &&TraceLine| {
            line.event == "answered"
                && line.number("write") == Some(1)
                && line.fields.get("key") == done.fields.get("key")
                && line.number("operation").is_some_and(|other| other != index)
                && line.time > done.time
        };
        let next = facts.trace.iter().find(is_next)?;
        let other = next.number("operation")?;
        let other = lost.operation.history().operations().find(|operation| operation.index() == other)?;
        // A plain write replaces whatever there is.
        if matches!(other.function(), "write" | "read") {
            return None;
        }
        let is_read = |line: &&TraceLine| {
            is_answer(line, other.index()) && line.number("write") == Some(0) && line.time <= next.time
        };
        let read = facts.trace.iter().rfind(is_read).map(|line| line.time);
        // The event has its own start in microseconds.
        let read = read.or_else(|| Some(next.number("began")? * 1_000)).filter(|read| *read <= done.time)?;
        facts.cite([done, next]);
        let [changed, read, replaced] = [done.time, read, next.time].map(seconds);
        let what = write_words(lost);
        let other = write_words(&Seen { operation: other, answer: None, time: next.time });
        Some(facts.cause(format!(
            "{} acknowledged {other} at {replaced} s, although that was based on data read at {read} s, and {what} had changed the \
             data at {changed} s. So {what} was overwritten without having been seen",
            next.node
        )))
    })
}

/// A node acknowledged a write that too few replicas had, and counted a hint as one of them.
pub fn counted_a_hint(facts: &Facts<'_>) -> Option<Cause> {
    let at = facts.anomaly.at.filter(|_| facts.anomaly.name == "stable-answers")?;
    let answered = facts.before().iter().rfind(|line| line.event == "answered" && line.time == at)?;
    let began = answered.number("began")? * 1_000;
    let is_its = |line: &&TraceLine| {
        let is_same = line.node == answered.node && line.fields.get("key") == answered.fields.get("key");
        line.event == "hint-stored" && is_same && line.time >= began
    };
    let hint = facts.before().iter().rfind(is_its)?;
    facts.cite([hint, answered]);
    let (node, home, key) = (&answered.node, hint.text("home")?, written(answered.fields.get("key")?));
    let [kept, at] = [hint, answered].map(|line| seconds(line.time));
    Some(facts.cause(format!(
        "{node} acknowledged a write of key {key} at {at} s, although {home} did not have it. {node} had only kept it as a hint for \
         {home}, which it could not reach at {kept} s, and counted that as a copy"
    )))
}

/// A node answered with a value under the version of another one.
pub fn wrong_value_of_a_version(facts: &Facts<'_>) -> Option<Cause> {
    let reads = facts.operations.iter().filter(|seen| seen.operation.function() == "read");
    reads.filter(|seen| seen.operation.outcome() == Outcome::Ok).find_map(|seen| {
        let answer = facts.answer_to(seen.operation.index())?;
        let version = answer.number("version").filter(|version| *version > 0)?;
        let is_write = |line: &&TraceLine| {
            let is_same = line.fields.get("key") == answer.fields.get("key") && line.number("version") == Some(version);
            line.event == "answered" && line.number("write") == Some(1) && is_same
        };
        let mut writes = facts.trace.iter().filter(is_write);
        // Two writes with the same version are another mistake.
        let (Some(write), None) = (writes.next(), writes.next()) else { return None };
        let index = write.number("operation")?;
        let of_version = seen.operation.history().operations().find(|operation| operation.index() == index)?;
        let (right, wrong) = (written_by(of_version), seen.operation.result());
        if right == wrong || write.time > seen.time {
            return None;
        }
        let (node, key) = (&answer.node, seen.operation.key()?);
        let is_repair = |line: &&TraceLine| {
            let is_its = line.node == *node && line.fields.get("key") == answer.fields.get("key");
            line.event == "replica-repaired" && is_its && (write.time..seen.time).contains(&line.time)
        };
        let repair = facts.trace.iter().rfind(is_repair);
        let repaired = repair.map(|line| {
            facts.cite([write, line, answer]);
            format!(". A repair had put it there at {} s", seconds(line.time))
        });
        let [wrong, right] = [wrong, right].map(short);
        Some(facts.cause(format!(
            "{node} answered with {wrong} as version {version} of key {key}, but version {version} is {right}, written at {} s{}",
            seconds(write.time),
            repaired.unwrap_or_default()
        )))
    })
}

/// Two writes got the same identifier, so that replicas took them for one.
pub fn same_identifier(facts: &Facts<'_>) -> Option<Cause> {
    if !facts.anomaly.name.starts_with("lost-") {
        return None;
    }
    let mut given: HashMap<(String, &str, u64), &TraceLine> = HashMap::new();
    facts.before().iter().filter(|line| line.event == "write-identified").find_map(|line| {
        let (key, actor, nth) = (written(line.fields.get("key")?), line.text("actor")?, line.number("nth")?);
        let first = *given.entry((key.clone(), actor, nth)).or_insert(line);
        if std::ptr::eq(first, line) {
            return None;
        }
        facts.cite([first, line]);
        let [earlier, later] = [first, line].map(|line| seconds(line.time));
        let (one, other) = (&first.node, &line.node);
        let restart = facts.restart(other, first.time, line.time).filter(|_| one == other);
        let restart = restart.map(|restart| format!(". In between, {other} {restart}, and counted from 1 again")).unwrap_or_default();
        Some(facts.cause(format!(
            "{other} gave a write of key {key} at {later} s the identifier that {} had given to another one at {earlier} s, so the \
             replicas took one for the other and kept only one{restart}",
            if one == other { "it" } else { one }
        )))
    })
}

/// A replica missed a write, and nobody sent it again after the faults had ended.
pub fn never_caught_up(facts: &Facts<'_>) -> Option<Cause> {
    let [.., first, second] = &facts.operations[..] else { return None };
    if facts.anomaly.name != "divergence" {
        return None;
    }
    let (behind, new) = match [version(facts, first)?, version(facts, second)?] {
        [one, other] if one < other => (first, other),
        [one, other] if one > other => (second, one),
        _ => return None,
    };
    let (node, key) = (behind.answer.as_ref()?.node, behind.operation.key()?.to_string());
    let of_key = |event: &'static str| {
        let is_its =
            |line: &&TraceLine| line.event == event && line.fields.get("key").map(written).as_ref() == Some(&key);
        facts.trace.iter().filter(is_its).collect::<Vec<_>>()
    };
    let stored = of_key("stored");
    let known = *stored.iter().find(|line| line.number("version") == Some(new))?;
    if stored.iter().any(|line| line.node == node && line.number("version") >= Some(new)) {
        return None;
    }
    let answers = of_key("answered");
    let write = answers.iter().find(|line| line.number("write") == Some(1) && line.number("version") == Some(new));
    let write = write.and_then(|line| {
        let index = line.number("operation")?;
        let operation = behind.operation.history().operations().find(|operation| operation.index() == index)?;
        Some(write_words(&Seen { operation, answer: None, time: line.time }))
    });
    let write = write.unwrap_or_else(|| "a write".to_owned());
    let idle = behind.time.checked_sub(facts.record.phases.healed)?;
    facts.cite([known]);
    Some(facts.cause(format!(
        "{node} missed {write} of key {key}, which {} had stored at {} s. {node} still lacked it {} s after the last \
         fault. Replicas must send each other missed writes",
        known.node,
        seconds(known.time),
        seconds(idle)
    )))
}

/// A node applied writes again after a restart, although its data already included them.
pub fn applied_again_after_a_restart(facts: &Facts<'_>) -> Option<Cause> {
    let again: Vec<&TraceLine> = facts.before().iter().filter(|line| line.event == "write-applied-again").collect();
    let first = *again.first()?;
    let node = &first.node;
    let writes = again.iter().filter(|line| line.node == *node).count() as u64;
    let stopped =
        facts.before().iter().rfind(|line| line.event == "stopped" && line.node == *node && line.time <= first.time)?;
    let restart = facts.restart(node, stopped.time, first.time)?;
    facts.cite([stopped, first]);
    Some(facts.cause(format!(
        "{node} {restart}. When it started again, it applied {} once more that its data already included",
        counted(writes, "write")
    )))
}

/// On a single node, a conditional write checked the old value, another write changed it, and the first one wrote
/// nevertheless. No other node can have returned an old value.
pub fn changed_after_the_check(facts: &Facts<'_>) -> Option<Cause> {
    if facts.anomaly.name != "stale-read" || !facts.record.is_minimal() || facts.record.nodes.len() != 1 {
        return None;
    }
    let is_source = |seen: &&Seen<'_>| facts.anomaly.sources.contains(&seen.operation.index());
    let checked = facts
        .operations
        .iter()
        .filter(is_source)
        .find(|seen| seen.operation.function() == "cas" && seen.operation.outcome() == Outcome::Ok)?;
    let last = facts.last()?.operation.index();
    let write = facts.writes().filter(|seen| seen.operation.index() != last).last()?;
    let overlap = checked.operation.invoked_at()? < write.time && write.operation.invoked_at()? < checked.time;
    let node = &facts.record.nodes[0];
    // A restart can bring back an old value, too.
    let kept_running = !facts.stopped(node, checked.operation.invoked_at()?, facts.at);
    (overlap && kept_running).then(|| {
        let (one, other) = (write_words(checked), write_words(write));
        facts.cause(format!(
            "{node} handled {one} and {other} at the same time. The value changed after the replacement had checked it, \
             and was overwritten"
        ))
    })
}
