//! The rules for stamps, and the number of pairs of writes that they order wrongly.
//!
//! Each node reports its writes with the stamp, and with the number of writes of each node that may have influenced it.
//! These numbers show which write led to which, independent of the mode's clock.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use shakedown_checkers::{Claim, Rule};

use crate::system::{Invariant, Observation, Violation};

use super::stamp::{MAX_AHEAD, Stamp};

/// The guarantee of logical clocks (Lamport 1978).
pub(crate) const CAUSES_FIRST: Rule = Rule {
    name: "causes-first",
    summary: "a write has a greater stamp than all writes that its client or node knew of",
};

/// The guarantee of vector clocks.
pub(crate) const CONCURRENCY_SHOWN: Rule = Rule {
    name: "concurrency-shown",
    summary: "a write has a greater stamp only than those that its client or node knew of",
};

/// The guarantee of hybrid clocks (Kulkarni et al. 2014).
pub(crate) const NEAR_TIME: Rule = Rule {
    name: "near-time",
    summary: "a stamp is at most a second ahead of the time that its node's clock has shown",
};

/// A write as its node reported it.
#[derive(Clone, Debug)]
struct Write {
    /// The true time.
    at: u64,
    key: u64,
    node: usize,
    stamp: Stamp,
    /// For each node, the number of its writes that may have had an influence, including this one.
    known: Vec<u64>,
}

impl Write {
    fn from_seen(seen: &dyn Observation) -> Option<Write> {
        if seen.event() != "write-stamped" {
            return None;
        }
        let list = |field: &str| -> Option<Vec<u64>> {
            seen.text(field)?.split_whitespace().map(|number| number.parse().ok()).collect()
        };
        let stamp = Stamp { time: seen.number("time")?, count: seen.number("count")?, events: list("events")? };
        let node = seen.number("writer")? as usize;
        Some(Write { at: seen.at(), key: seen.number("key")?, node, stamp, known: list("known")? })
    }

    /// Its number among the writes of its node, from 1.
    fn number(&self) -> u64 {
        self.known.get(self.node).copied().unwrap_or(0)
    }

    fn knows(&self, earlier: &Write) -> bool {
        self.known.get(earlier.node).is_some_and(|count| *count >= earlier.number())
    }

    fn is_before(&self, other: &Write) -> bool {
        self.stamp.compare(&other.stamp) == Some(Ordering::Less)
    }
}

/// **Causes first** and **concurrency shown:** compares each write with two writes of every node: the last one that it
/// knew, and the first one that it did not know. That suffices, because the stamps of a node increase.
pub(crate) struct Causality {
    rule: Rule,
    /// The writes of each node by number.
    writes: BTreeMap<(usize, u64), Write>,
    judged: u64,
}

impl Causality {
    /// Creates the check of one of the two rules.
    pub(crate) fn new(rule: Rule) -> Causality {
        Causality { rule, writes: BTreeMap::new(), judged: 0 }
    }

    fn check(&self, write: &Write) -> Result<(), Violation> {
        for (node, count) in write.known.iter().enumerate() {
            let last = if node == write.node { count.saturating_sub(1) } else { *count };
            let (number, is_known) = if self.rule == CAUSES_FIRST { (last, true) } else { (count + 1, false) };
            let Some(other) = self.writes.get(&(node, number)) else { continue };
            if other.is_before(write) != is_known {
                let does = if is_known {
                    "which it knew, has no smaller stamp"
                } else {
                    "which it did not know, has a smaller stamp"
                };
                return Err(Violation(format!(
                    "write {} of n{} has the stamp {}; write {number} of n{}, {does}: {}",
                    write.number(),
                    write.node + 1,
                    shown(&write.stamp),
                    node + 1,
                    shown(&other.stamp),
                )));
            }
        }
        Ok(())
    }
}

fn shown(stamp: &Stamp) -> String {
    match (stamp.time, stamp.count) {
        _ if !stamp.events.is_empty() => format!("{:?}", stamp.events),
        (0, count) => count.to_string(),
        (time, count) => format!("{time}.{count}"),
    }
}

impl Invariant for Causality {
    fn name(&self) -> &'static str {
        self.rule.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(self.rule))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let Some(write) = Write::from_seen(seen) else { return Ok(()) };
        self.judged += 1;
        let checked = self.check(&write);
        self.writes.insert((write.node, write.number()), write);
        checked
    }
}

/// **Near time:** a stamp stays close to the clocks of the machines.
#[derive(Default)]
pub(crate) struct NearTime {
    /// The greatest time that each node's clock has shown, in milliseconds.
    shown: BTreeMap<u64, u64>,
    /// The greatest time of any stamp.
    latest: u64,
    /// True once a node has written, or refused to, while another stamp was too far ahead of its clock.
    is_exercised: bool,
}

impl Invariant for NearTime {
    fn name(&self) -> &'static str {
        NEAR_TIME.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(NEAR_TIME))
    }

    fn judged(&self) -> u64 {
        self.shown.len() as u64
    }

    fn is_exercised(&self) -> bool {
        self.is_exercised
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        self.is_exercised |= seen.event() == "stamp-refused";
        let ("write-stamped", Some(node), Some(time), Some(clock)) =
            (seen.event(), seen.number("writer"), seen.number("time"), seen.number("clock"))
        else {
            return Ok(());
        };
        let shown = self.shown.entry(node).or_default();
        *shown = clock.max(*shown);
        self.latest = self.latest.max(time);
        self.is_exercised |= self.latest > *shown + MAX_AHEAD;
        match time.saturating_sub(*shown) {
            ..=MAX_AHEAD => Ok(()),
            ahead => Err(Violation(format!("n{} gave a stamp {ahead} ms ahead of its clock", node + 1))),
        }
    }
}

/// The number of writes of a run whose pairs are counted.
const COUNTED: usize = 2_000;

/// Counts the pairs of writes that the clock orders wrongly, and the writes that are lost because of it.
#[derive(Default)]
pub(crate) struct Accuracy {
    writes: Vec<Write>,
    /// The write that wins, for each key.
    winners: BTreeMap<u64, Write>,
    lost: u64,
    /// The lost writes whose stamps showed that neither write knew the other.
    noticed: u64,
}

impl Invariant for Accuracy {
    fn name(&self) -> &'static str {
        "accuracy"
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        let (mut pairs, mut effects, mut later, mut undecided) = (0, 0, 0, 0);
        for (at, b) in self.writes.iter().enumerate() {
            for a in self.writes[..at].iter().filter(|a| a.at < b.at) {
                pairs += 1;
                match a.stamp.compare(&b.stamp) {
                    Some(Ordering::Less) => {}
                    Some(Ordering::Greater) => {
                        later += 1;
                        effects += u64::from(b.knows(a));
                    }
                    Some(Ordering::Equal) | None => undecided += 1,
                }
            }
        }
        vec![
            ("pairs", pairs),
            ("pairs-effect-first", effects),
            ("pairs-later-first", later),
            ("pairs-undecided", undecided),
            ("older-writes-won", self.lost),
            ("older-writes-won-noticed", self.noticed),
        ]
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let Some(write) = Write::from_seen(seen) else { return Ok(()) };
        let winner = self.winners.entry(write.key).or_insert_with(|| write.clone());
        // Nodes break ties in the same way.
        if (winner.stamp.rank(), winner.node) > (write.stamp.rank(), write.node) {
            self.lost += u64::from(winner.at < write.at);
            self.noticed += u64::from(winner.at < write.at && winner.stamp.compare(&write.stamp).is_none());
        } else {
            winner.clone_from(&write);
        }
        if self.writes.len() < COUNTED {
            self.writes.push(write);
        }
        Ok(())
    }
}
