//! Causes that show in what nodes applied and answered for a key.

use std::collections::BTreeSet;

use shakedown_checkers::{Operation, Outcome, Value};

use super::facts::{Cause, Facts, Seen};
use super::words::{short, write_words, written};
use crate::page::text::{counted, listed, seconds};
use crate::trace::TraceLine;

pub fn acknowledged_but_not_applied(facts: &Facts<'_>) -> Option<Cause> {
    let is_missing = |seen: &&Seen<'_>| {
        let during = |line: &TraceLine| seen.operation.invoked_at() <= Some(line.time) && line.time <= seen.time;
        // An event with another value belongs to a concurrent write.
        let value = Some(written_by(seen.operation)).filter(|value| matches!(value, Value::Int(_)));
        let value = value.filter(|_| matches!(seen.operation.function(), "write" | "cas")).map(ToString::to_string);
        let is_its = |line: &TraceLine| {
            let (applied, value) = (line.fields.get("value").map(written), value.as_ref());
            applied.zip(value).is_none_or(|(applied, value)| applied == *value)
        };
        is_write(seen) && !applied(facts, seen).any(|line| during(line) && is_its(line))
    };
    // Without a single such event, the system doesn't report what it applies.
    let reports = facts.trace.iter().any(|line| line.event == "applied" && line.fields.contains_key("key"));
    let seen = facts.operations.iter().filter(|_| reports).find(is_missing)?;
    let node = seen.answer.as_ref()?.node;
    let write = write_words(seen);
    let at = seconds(seen.time);
    Some(facts.cause(format!("{node} acknowledged {write} at {at} s, although no node had applied it")))
}

pub fn answered_before_applying(facts: &Facts<'_>) -> Option<Cause> {
    let last = facts.last().filter(|last| last.operation.function() == "read")?;
    let answer = last.answer.as_ref()?;
    let write = facts.operations.iter().rev().find(|seen| is_write(seen) && seen.time < last.time)?;
    // The write is the first of its key that was applied after its invocation, or a later one.
    let since = write.operation.invoked_at()?;
    let index = applied(facts, write).find(|line| line.time >= since)?.number("index")?;
    let of_node = || facts.before().iter().filter(|line| line.node == answer.node);
    let started = of_node().rfind(|line| line.event == "started").map_or(0, |line| line.time);
    let own = of_node().find(|line| {
        line.event == "applied" && line.time >= started && line.number("index").is_some_and(|own| own >= index)
    });
    let asked = last.operation.invoked_at()?;
    let role = answer.role.map(|role| format!(", as {role},")).unwrap_or_default();
    let late = match own {
        Some(own) if own.time < asked => return None,
        Some(own) => format!("applied the write only at {} s", seconds(own.time)),
        None => "had not yet applied the write".to_owned(),
    };
    let at = seconds(last.time);
    Some(facts.cause(format!("{}{role} answered the read from its own copy at {at} s, but {late}", answer.node)))
}

pub fn applied_twice(facts: &Facts<'_>) -> Option<Cause> {
    let last = facts.last().filter(|_| facts.anomaly.name == "duplicate-elements")?;
    let (node, key) = (last.answer.as_ref()?.node, last.operation.key()?);
    // A node that restarts applies its log again.
    let of_node = || applied(facts, last).filter(|line| line.node == node && line.time <= last.time);
    let (first, again) = (of_node().next()?.time, of_node().last()?.time);
    // Sessions tell repeated requests from new ones.
    let forgot = facts
        .before()
        .iter()
        .find(|line| line.event == "sessions-expired" && line.node == node && (first..=again).contains(&line.time));
    let entries = of_node().filter_map(|line| line.number("index")).collect::<BTreeSet<u64>>().len();
    let history = last.operation.history();
    let writes = history.operations().filter(|operation| {
        operation.key() == Some(key)
            && !is_read(operation.function())
            && operation.invoked() < last.operation.completed()
    });
    let writes = writes.count();
    (entries > writes).then(|| {
        let [entries, writes] = [(entries, "change"), (writes, "append")].map(|(n, what)| counted(n as u64, what));
        let forgot = forgot.map(|line| {
            facts.cite([line]);
            format!(
                ". At {} s, it had removed old sessions of clients, by which it recognises repeated requests",
                seconds(line.time)
            )
        });
        facts.cause(format!(
            "{node} applied {entries} of key {key}, although clients had asked for only {writes}, so one was applied \
             twice{}",
            forgot.unwrap_or_default()
        ))
    })
}

/// A node applied a write again after another one had replaced it, so the old value returned.
pub fn wrote_again(facts: &Facts<'_>) -> Option<Cause> {
    let last = facts.last().filter(|last| last.operation.outcome() == Outcome::Ok)?;
    let value = match (last.operation.function(), last.operation.argument().as_pair()) {
        ("read" | "get", _) => last.operation.result(),
        ("cas", Some((expected, _))) => expected,
        _ => return None,
    };
    let node = last.answer.as_ref()?.node;
    let writes = last.operation.history().operations().filter(|operation| {
        let is_its = operation.key() == last.operation.key() && !is_read(operation.function());
        is_its && written_by(*operation) == value
    });
    let text = value.to_string();
    let mut times: Vec<(u64, &TraceLine)> = Vec::new();
    for line in applied(facts, last).filter(|line| line.node == node && line.time <= last.time) {
        let is_it = line.fields.get("value").map(written).as_ref() == Some(&text);
        // A node that restarts applies its log again.
        let Some(index) = line.number("index").filter(|_| is_it) else { continue };
        if times.iter().all(|(known, _)| *known != index) {
            times.push((index, line));
        }
    }
    let [(_, first), (_, again), ..] = &times[..] else { return None };
    (*value != Value::Nil && writes.count() == 1).then(|| {
        facts.cite([*first, *again]);
        let [first, again] = [first, again].map(|line| seconds(line.time));
        facts.cause(format!(
            "{node} applied the write of {} twice, at {first} s and again at {again} s. The second time, it replaced what had \
             been written since",
            short(value)
        ))
    })
}

/// Two operations replaced the same value, each as if the other had not happened.
pub fn replaced_twice(facts: &Facts<'_>) -> Option<Cause> {
    if facts.anomaly.name != "lost-update" {
        return None;
    }
    let replaced = |seen: &Seen<'_>| -> Option<Value> {
        let is_cas = seen.operation.function() == "cas" && seen.operation.outcome() == Outcome::Ok;
        seen.operation.argument().as_pair().filter(|_| is_cas).map(|(old, _)| old.clone())
    };
    let [first, second] = &facts.operations[..] else { return None };
    match (replaced(first), replaced(second)) {
        (Some(old), Some(other)) if old == other => {
            let mut nodes: Vec<&str> =
                [first, second].iter().filter_map(|seen| Some(seen.answer.as_ref()?.node)).collect();
            nodes.dedup();
            let (key, by) = (first.operation.key()?, listed(&nodes));
            Some(facts.cause(format!(
                "{by} acknowledged two replacements of the same {old} in key {key}, but only one can succeed"
            )))
        }
        // Both transactions read the same version, so the change of the first one came after the read of the second.
        _ if first.operation.function() == "txn" => {
            let (_, rest) = facts.anomaly.sentence.split_once("version of key ")?;
            let (key, _) = rest.split_once(", ")?;
            let [first, second] = [first, second].map(|seen| seen.operation.index());
            Some(facts.cause(format!(
                "#{second} was committed, although #{first} had changed key {key} after #{second} had read it. #{second} should \
                 have been refused, or have read the key again"
            )))
        }
        _ => None,
    }
}

pub fn same_timestamp(facts: &Facts<'_>) -> Option<Cause> {
    let [.., first, second] = &facts.operations[..] else { return None };
    let (one, other) = (version(facts, first)?, version(facts, second)?);
    let nodes = [first.answer.as_ref()?.node, second.answer.as_ref()?.node];
    let is_split = one == other && one > 0 && nodes[0] != nodes[1];
    let differ = first.operation.result() != second.operation.result() && !is_write(first) && !is_write(second);
    let key = first.operation.key().filter(|key| second.operation.key() == Some(*key))?;
    (facts.anomaly.name == "divergence" && is_split && differ).then(|| {
        facts.cause(format!(
            "{} keep different values of key {key} with the same timestamp, so neither gives way to the other",
            listed(&nodes)
        ))
    })
}

/// After healing, a node answers with an older write of a key, although it has received the newer one too.
pub fn kept_the_older(facts: &Facts<'_>) -> Option<Cause> {
    let [.., first, second] = &facts.operations[..] else { return None };
    let key = first.operation.key().filter(|key| second.operation.key() == Some(*key))?.to_string();
    let versions = [version(facts, first)?, version(facts, second)?];
    let (behind, [old, new]) = match versions[0] < versions[1] {
        true => (first, versions),
        false => (second, [versions[1], versions[0]]),
    };
    let node = behind.answer.as_ref()?.node;
    let key = &key;
    let of_key = |event: &'static str| {
        let is_its = |line: &TraceLine| line.fields.get("key").map(written).as_ref() == Some(key);
        facts.trace.iter().filter(move |line| line.event == event && is_its(line))
    };
    let stamped = |version: u64| of_key("write-stamped").find(|line| line.number("time_") == Some(version));
    let (older, newer) = (stamped(old)?, stamped(new)?);
    // A primary applies its own write at the time of its stamp.
    let own = of_key("write-applied").find(|line| line.node == newer.node && line.time >= newer.time)?;
    let is_it = |line: &&TraceLine| {
        line.node == node && ["primary", "nth"].iter().all(|field| line.number(field) == own.number(field))
    };
    let received = of_key("write-applied").find(is_it)?;
    let is_split = facts.anomaly.name == "divergence" && old < new && older.node != newer.node;
    is_split.then(|| {
        facts.cite([older, newer, received]);
        let [older, newer] = [older, newer].map(|line| seconds(line.time));
        facts.cause(format!(
            "{node} received both writes of key {key}, and kept the one from {older} s instead of the later one from {newer} s"
        ))
    })
}

/// The last answer had an older version than an earlier one, or the same version with another value.
pub fn older_version(facts: &Facts<'_>) -> Option<Cause> {
    let last = facts.last()?;
    let (node, old) = (last.answer.as_ref()?.node, version(facts, last)?);
    let asked = last.operation.invoked_at()?;
    let is_before = |seen: &&Seen<'_>| seen.time <= asked && seen.operation.key() == last.operation.key();
    let (known, new) = facts
        .operations
        .iter()
        .rev()
        .skip(1)
        .filter(is_before)
        .find_map(|seen| Some((seen, version(facts, seen).filter(|new| *new >= old)?)))?;
    let (key, by) = (last.operation.key()?, known.answer.as_ref()?.node);
    if new == old {
        let values = [known, last].map(|seen| match seen.operation.result() {
            _ if is_write(seen) => short(written_by(seen.operation)),
            value => short(value),
        });
        let differs = !is_write(last) && values[0] != values[1];
        return differs.then(|| {
            let [first, second] = [known, last].map(|seen| seconds(seen.time));
            let repaired = facts.before().iter().find(|line| {
                let is_its = line.fields.get("key").map(written) == Some(key.to_string());
                line.event == "replica-repaired" && is_its && (known.time..last.time).contains(&line.time)
            });
            let repaired = repaired.map(|line| {
                facts.cite([line]);
                format!(". In between, at {} s, a repair had changed the copy on {}", seconds(line.time), line.node)
            });
            let (then, [one, other]) = (if by == node { "later" } else { node }, values);
            facts.cause(format!(
                "{by} answered with {one} at {first} s and {then} with {other} at {second} s, both as version {old} of key \
                 {key}{}",
                repaired.unwrap_or_default()
            ))
        });
    }
    let verb = if is_write(known) { "acknowledged" } else { "answered with" };
    let changed = facts.before().iter().rfind(|line| {
        line.event == "view-changed" && line.node == node && (known.time..last.time).contains(&line.time)
    });
    let changed = changed.map(|line| {
        format!(". In between, at {} s, {node} had begun to ask other members of the cluster", seconds(line.time))
    });
    Some(facts.cause(format!(
        "{node} answered with version {old} of key {key}, although {by} had {verb} version {new} before{}",
        changed.unwrap_or_default()
    )))
}

/// Returns the value that a write leaves.
pub fn written_by(operation: Operation<'_>) -> &Value {
    match operation.argument().as_pair() {
        Some((_, new)) if operation.function() == "cas" => new,
        _ => operation.argument(),
    }
}

/// Returns the version of its key with which an operation was answered.
pub fn version(facts: &Facts<'_>, seen: &Seen<'_>) -> Option<u64> {
    facts.answer_to(seen.operation.index())?.number("version")
}

/// Returns the event in which a node first applied a write.
pub fn applied_first<'a>(facts: &Facts<'a>, write: &Seen<'_>) -> Option<&'a TraceLine> {
    let argument = write.operation.argument();
    let value = match argument.as_pair() {
        Some((_, new)) if write.operation.function() == "cas" => new.to_string(),
        _ => argument.to_string(),
    };
    applied(facts, write).find(|line| line.fields.get("value").map(written).as_ref() == Some(&value))
}

/// Returns the changes of the operation's key on all nodes, in order of time.
fn applied<'a>(facts: &Facts<'a>, seen: &Seen<'_>) -> impl Iterator<Item = &'a TraceLine> {
    let key = seen.operation.key().map(ToString::to_string);
    facts
        .trace
        .iter()
        .filter(move |line| line.event == "applied" && key.is_some() && line.fields.get("key").map(written) == key)
}

fn is_write(seen: &Seen<'_>) -> bool {
    seen.operation.outcome() == Outcome::Ok && !is_read(seen.operation.function())
}

fn is_read(function: &str) -> bool {
    matches!(function, "read" | "get")
}
