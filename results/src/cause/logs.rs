//! Causes in a replicated log: entries that nodes left out, applied differently, or had not applied when they answered.

use std::collections::{BTreeMap, BTreeSet};

use super::context::{origin, other_origin};
use super::facts::{Cause, Facts, counted_range};
use super::words::written;
use crate::page::text::{counted, listed, seconds};
use crate::trace::TraceLine;

/// A node applied an entry with another effect than the others. Since the entry is the same, the data differed before.
pub fn applied_on_other_data(facts: &Facts<'_>) -> Option<Cause> {
    let last = facts.applied().next_back().filter(|_| facts.anomaly.sentence.ends_with("with different effects"))?;
    let effect = |line: &TraceLine| (line.fields.get("key").map(written), line.fields.get("value").map(written));
    let mut others: Vec<&TraceLine> = Vec::new();
    for line in
        facts.before().iter().filter(|line| line.event == "applied" && line.number("index") == last.number("index"))
    {
        if line.node != last.node && others.iter().all(|other| other.node != line.node) {
            others.push(line);
        }
    }
    // The node that differs from the others is the one with a special history: a restart, a snapshot or another version.
    let (odd, usual) = [(last, *others.first()?), (others[0], last)]
        .into_iter()
        .find(|(odd, usual)| effect(odd) != effect(usual) && other_origin(facts, &odd.node, odd.time).is_some())?;
    let before = other_origin(facts, &odd.node, odd.time)?;
    facts.cite([before, usual, odd]);
    let words = |line: &TraceLine| match effect(line) {
        (Some(key), Some(value)) => format!("set key {key} to {value}"),
        (Some(key), None) => format!("deleted key {key}"),
        _ => "changed nothing".to_owned(),
    };
    let (node, other, index) = (&odd.node, &usual.node, last.number("index")?);
    Some(facts.cause(format!(
        "entry {index} of the log {} on {other}, but on {node} it {}. So {node} had other data before: {}",
        words(usual),
        words(odd),
        origin(facts, before),
    )))
}

/// A node applied an entry that a later leader had replaced, and that no majority had.
pub fn applied_a_replaced_entry(facts: &Facts<'_>) -> Option<Cause> {
    let last = facts.applied().next_back().filter(|_| facts.anomaly.name == "state-machine-safety")?;
    let (index, term) = (last.number("index")?, |line: &TraceLine| line.number("term"));
    let mut applied = facts.before().iter().filter(|line| line.event == "applied");
    let other = applied.find(|line| line.number("index") == Some(index) && term(line) != term(last))?;
    let holders = |of: &TraceLine| -> BTreeSet<&str> {
        let is_entry = |line: &&TraceLine| {
            line.event == "appended"
                && line.number("index") == Some(index)
                && term(line) == term(of)
                && line.time <= of.time
        };
        facts.before().iter().filter(is_entry).map(|line| &*line.node).collect()
    };
    let is_majority = |holders: &BTreeSet<&str>| 2 * holders.len() > facts.record.nodes.len();
    let is_wrong = |pair: &[&TraceLine; 2]| !is_majority(&holders(pair[0])) && is_majority(&holders(pair[1]));
    let [wrong, right] = [[last, other], [other, last]].into_iter().find(is_wrong)?;
    let leader = facts.holders().find(|holder| Some(holder.epoch) == term(right))?;
    let few: Vec<&str> = holders(wrong).into_iter().collect();
    facts.cite([right, wrong]);
    let (node, old, new, time) = (&wrong.node, term(wrong)?, term(right)?, seconds(wrong.time));
    let by = format!("{}, {} of term {new}", leader.node, leader.role);
    let few = listed(&few);
    Some(
        facts.cause(format!(
            "{node} applied entry {index} of term {old} at {time} s, although only {few} had it. An entry may be applied only after a \
             majority has it, and a majority had that of {by}"
        )),
    )
}

/// A node replaced its log by a snapshot that was older.
pub fn took_an_old_snapshot(facts: &Facts<'_>) -> Option<Cause> {
    let (node, _) = facts.anomaly.sentence.split_once(" replaced its log with a snapshot")?;
    let of_node = || facts.before().iter().filter(|line| line.node == node);
    let installed = of_node().rfind(|line| line.event == "snapshot-installed")?;
    let index = installed.number("index")?;
    let (mut end, mut confirmed) = (0, 0);
    for line in of_node().take_while(|line| line.time <= installed.time) {
        match (&*line.event, line.number("index"), line.number("from")) {
            ("appended", Some(index), _) => end = index,
            ("acknowledged", Some(index), _) => confirmed = index,
            ("log-truncated", _, Some(from)) => {
                end = from.saturating_sub(1);
                confirmed = confirmed.min(end);
            }
            _ => {}
        }
    }
    if end <= index {
        return None;
    }
    facts.cite([installed]);
    let entries = counted_range("entry", "entries", index + 1, end);
    let why = if confirmed >= end { "which it had confirmed to others" } else { "which others may count on" };
    Some(facts.cause(format!(
        "{node} replaced its log by a snapshot that ends with entry {index} at {} s, although its log went on to entry {end}. So it lost \
         {entries}, {why}",
        seconds(installed.time)
    )))
}

/// A node applied nothing as an entry for which another one had proposed a value.
pub fn left_out_an_entry(facts: &Facts<'_>) -> Option<Cause> {
    let of = |line: &&TraceLine, event: &str, index: u64| line.event == event && line.number("index") == Some(index);
    let applied = facts.applied().next()?;
    let (index, node) = (applied.number("index")?, &applied.node);
    let proposed = facts.before().iter().rfind(|line| of(line, "proposed", index) && line.node != *node)?;
    let is_known = |line: &TraceLine| {
        let took_part = ["proposed", "acknowledged"].iter().any(|event| of(&line, event, index));
        line.node == *node && took_part
    };
    let is_empty = !applied.fields.contains_key("key");
    if !is_empty || facts.before().iter().any(is_known) || proposed.number("digest") == applied.number("digest") {
        return None;
    }
    facts.cite([proposed, applied]);
    let elected = facts.holders().filter(|holder| holder.node == node).last();
    let since = elected.map(|holder| format!("became {} at {} s. It ", holder.role, seconds(holder.time)));
    Some(facts.cause(format!(
        "{node} {}had no value for entry {index}, so it applied an empty one. That, too, is allowed only after a majority has accepted \
         it. {} had proposed a value at {} s",
        since.unwrap_or_default(),
        proposed.node,
        seconds(proposed.time),
    )))
}

/// A new view began without a batch to which enough nodes had agreed before.
pub fn left_out_of_the_view(facts: &Facts<'_>) -> Option<Cause> {
    let entered = facts.before().iter().rfind(|line| line.event == "view-entered" && line.number("end").is_some())?;
    let end = entered.number("end")?;
    let executed = facts.before().iter().filter(|line| line.event == "executed" && line.number("sequence") > Some(end));
    let is_earlier = |line: &&TraceLine| line.number("view") < entered.number("view") && line.time <= entered.time;
    let lost = executed.filter(is_earlier).max_by_key(|line| line.number("sequence"))?;
    let sequence = lost.number("sequence")?;
    let of_batch = |line: &&TraceLine| {
        matches!(&*line.event, "prepared" | "executed")
            && line.number("sequence") == Some(sequence)
            && line.time <= entered.time
    };
    let knowing: BTreeSet<&str> = facts.before().iter().filter(of_batch).map(|line| &*line.node).collect();
    // A node that has restarted since may have forgotten the batch.
    let forgot = |node: &&str| {
        let last =
            facts.before().iter().rfind(|line| of_batch(line) && line.node == **node).map_or(0, |line| line.time);
        facts.stopped(node, last, entered.time)
    };
    let (forgetful, knowing): (Vec<&str>, Vec<&str>) = knowing.into_iter().partition(forgot);
    facts.cite([lost, entered]);
    let (at, view, new) = (seconds(entered.time), entered.number("view")?, &entered.node);
    let begun = format!("{new} began view {view} at {at} s without batch {sequence}");
    let applied = format!("{} had applied at {} s", lost.node, seconds(lost.time));
    Some(facts.cause(match (&knowing[..], &forgetful[..]) {
        ([], forgetful) => {
            let restart = facts.restart(forgetful.first()?, lost.time, entered.time)?;
            format!("{begun}, which {applied}. {} had agreed to it, {restart}, and forgot that", listed(forgetful))
        }
        (knowing, _) => format!(
            "{begun}, which {applied}. {} still had it, and a new view must contain all batches that were agreed on",
            listed(knowing)
        ),
    }))
}

/// A leader answered a read before it had committed an entry in its own term. Until then, it can't know which entries of
/// its log are committed.
pub fn answered_too_soon_after_its_election(facts: &Facts<'_>) -> Option<Cause> {
    if !matches!(&*facts.anomaly.name, "current-reads" | "stale-read") {
        return None;
    }
    let last_answer = facts.last().and_then(|last| Some((last.answer.as_ref()?.node, last.time)));
    let read =
        facts.before().iter().rfind(|line| line.event == "read-confirmed" && Some(line.time) == facts.anomaly.at);
    let (node, time) = read.map(|line| (&*line.node, line.time)).or(last_answer)?;
    let leads = facts.holders().filter(|holder| holder.time <= time).last().filter(|holder| holder.node == node)?;
    let is_own = |line: &&TraceLine| {
        line.event == "applied" && line.number("term") == Some(leads.epoch) && line.node == node && line.time < time
    };
    let elected =
        facts.before().iter().find(|line| line.event == "role" && line.node == node && line.time == leads.time)?;
    let (end, read) = (
        elected.number("end")?,
        read.or_else(|| {
            facts.before().iter().rfind(|line| line.event == "read-confirmed" && line.node == node && line.time <= time)
        })?,
    );
    let index = read.number("index").filter(|index| *index < end)?;
    if facts.before().iter().any(|line| is_own(&line)) {
        return None;
    }
    facts.cite([elected, read]);
    let (role, since, at) = (leads.role, seconds(leads.time), seconds(read.time));
    Some(facts.cause(format!(
        "{node} became {role} at {since} s and answered a read at {at} s from the state after entry {index}. Its log went on to \
         entry {end}, but it did not wait until it knew that these entries were committed"
    )))
}

/// A replica showed a later change of the log without an earlier one that it had also applied.
pub fn showed_a_later_change_first(facts: &Facts<'_>) -> Option<Cause> {
    let read =
        facts.before().iter().rfind(|line| line.event == "read-locally" && Some(line.time) == facts.anomaly.at)?;
    let (node, key, index) = (&read.node, written(read.fields.get("key")?), read.number("index")?);
    let shown = read.fields.get("value").map(written);
    let applied = || {
        let is_change =
            |line: &&TraceLine| line.event == "applied" && line.node == *node && line.fields.contains_key("key");
        facts.before().iter().filter(is_change).filter(move |line| line.number("index") <= Some(index))
    };
    let missing = applied().rfind(|line| line.fields.get("key").map(written).as_ref() == Some(&key))?;
    if missing.fields.get("value").map(written) == shown {
        return None;
    }
    let later = applied().find(|line| line.number("index") > missing.number("index"))?;
    facts.cite([missing, later, read]);
    let [entry, next] = [missing, later].map(|line| line.number("index").unwrap_or_default());
    Some(facts.cause(format!(
        "{node} had already applied entry {next} of the log, but its data still lacked the earlier entry {entry}, which changes \
         key {key}"
    )))
}

/// All copies of an acknowledged entry were lost with the power, because they were not yet on disk.
pub fn lost_on_all_copies(facts: &Facts<'_>) -> Option<Cause> {
    let name = &*facts.anomaly.name;
    if !matches!(name, "writes-kept" | "leader-completeness" | "stale-read") && !name.starts_with("lost-") {
        return None;
    }
    let mut holders: BTreeMap<u64, BTreeSet<&str>> = BTreeMap::new();
    let mut acknowledged: Vec<&TraceLine> = Vec::new();
    let mut lost: Vec<&TraceLine> = Vec::new();
    for line in facts.before() {
        match (&*line.event, line.number("index")) {
            ("appended", Some(index)) => _ = holders.entry(index).or_default().insert(&line.node),
            ("write-acknowledged", Some(_)) => acknowledged.push(line),
            ("recovered-from-disk", _) => {
                let Some(entries) = line.number("entries") else { continue };
                let mut has_lost = false;
                for (_, nodes) in holders.range_mut(entries + 1..) {
                    has_lost |= nodes.remove(&*line.node);
                }
                lost.extend(has_lost.then_some(line));
            }
            _ => {}
        }
        let gone = acknowledged
            .iter()
            .find(|line| line.number("index").and_then(|index| holders.get(&index)).is_some_and(BTreeSet::is_empty));
        let (Some(write), Some(last)) = (gone, lost.last()) else { continue };
        let (index, by) = (write.number("index")?, &write.node);
        let mut nodes: Vec<&str> = lost.iter().map(|line| &*line.node).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let restart = facts.restart(nodes.first()?, write.time, last.time)?;
        facts.cite([write, last]);
        let copies = counted(nodes.len() as u64, "node");
        let all = if nodes.len() == 1 { "the only node" } else { &*format!("all {copies}") };
        return Some(facts.cause(format!(
            "{by} acknowledged the write in entry {index} at {} s, before it was on disk. Then {}, {all} that had it, {restart}, \
             and came back without it",
            seconds(write.time),
            listed(&nodes),
        )));
    }
    None
}
