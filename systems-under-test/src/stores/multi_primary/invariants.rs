//! The rules for primaries that write the same keys, and the figures of their conflicts.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::{Claim, Rule};

use crate::invariants::read_ages::ReadAges;
use crate::system::{Invariant, Observation, Violation};

use super::Policy;

/// The guarantee of stamps that grow with every write seen.
pub(crate) const LATER_WRITES_WIN: Rule =
    Rule { name: "later-writes-win", summary: "a write replaces the value that its primary had at that time" };

/// The guarantee of data types that merge (Shapiro et al. 2011).
pub(crate) const STRONG_CONVERGENCE: Rule = Rule {
    name: "strong-convergence",
    summary: "nodes that have received the same writes hold the same data, and in the end all have received all writes",
};

/// Counts the conflicts, and the writes that were lost or refused because of them.
pub(crate) struct Conflicts {
    policy: Policy,
    /// The pairs of concurrent writes. Several nodes may report the same pair.
    pairs: BTreeSet<(u64, u64)>,
    /// The writes that did not win.
    others: BTreeSet<u64>,
}

impl Conflicts {
    /// Creates the count for a mode.
    pub(crate) fn new(policy: Policy) -> Conflicts {
        Conflicts { policy, pairs: BTreeSet::new(), others: BTreeSet::new() }
    }
}

impl Invariant for Conflicts {
    fn name(&self) -> &'static str {
        "conflicts"
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        let resolved = match self.policy {
            Policy::LastWriteWins | Policy::Causal => "conflicts-overwritten",
            Policy::Merge => "conflicts-merged",
            Policy::Certify => "conflicts-refused",
        };
        vec![("conflicts", self.pairs.len() as u64), (resolved, self.others.len() as u64)]
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        if let ("conflict", Some(write), Some(other)) = (seen.event(), seen.number("write"), seen.number("other")) {
            self.pairs.insert((write.min(other), write.max(other)));
            self.others.insert(write);
        }
        Ok(())
    }
}

/// **Later writes win:** the stamp of a write is greater than that of the value which it replaces.
#[derive(Default)]
pub(crate) struct LaterWritesWin {
    judged: u64,
}

impl Invariant for LaterWritesWin {
    fn name(&self) -> &'static str {
        LATER_WRITES_WIN.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(LATER_WRITES_WIN))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let ("write-stamped", Some(key), Some(time), Some(replaced)) =
            (seen.event(), seen.number("key"), seen.number("time"), seen.number("replaced"))
        else {
            return Ok(());
        };
        self.judged += 1;
        if time > replaced {
            return Ok(());
        }
        let than = if time == replaced { "the same as".to_owned() } else { format!("older than {replaced},") };
        Err(Violation(format!(
            "{} gave a new write of key {key} the timestamp {time}, {than} that of the value it replaced. It must be later, or other nodes can keep the old value",
            seen.node()
        )))
    }
}

/// **Strong convergence:** compares digests of the data of nodes that have applied the same writes.
#[derive(Default)]
pub(crate) struct StrongConvergence {
    /// For each set of applied writes, the data and the first node that reported it.
    seen: BTreeMap<u64, (u64, String)>,
    /// The writes that each node had applied at its last report.
    latest: BTreeMap<String, u64>,
    judged: u64,
}

impl StrongConvergence {
    /// Two nodes that have last reported different writes.
    fn differing_nodes(&self) -> Option<(&str, &str)> {
        let mut nodes = self.latest.iter();
        let (first, writes) = nodes.next()?;
        let (other, _) = nodes.find(|(_, other)| *other != writes)?;
        Some((first, other))
    }
}

impl Invariant for StrongConvergence {
    fn name(&self) -> &'static str {
        STRONG_CONVERGENCE.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(STRONG_CONVERGENCE))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let ("data-held", Some(writes), Some(data)) = (seen.event(), seen.number("writes"), seen.number("data")) else {
            return Ok(());
        };
        let node = seen.node();
        self.latest.insert(node.to_owned(), writes);
        let (known, first) = self.seen.entry(writes).or_insert_with(|| (data, node.to_owned()));
        self.judged += u64::from(first != node);
        if *known == data {
            return Ok(());
        }
        Err(Violation(match first == node {
            true => format!("{node} changed its data without another write"),
            false => format!("{first} and {node} hold different data, although they have received the same writes"),
        }))
    }

    /// A node may still be catching up, and a client's request can arrive late, even at the end of a run.
    fn is_waiting(&self) -> bool {
        self.differing_nodes().is_some()
    }

    fn finish(&mut self) -> Result<(), Violation> {
        match self.differing_nodes() {
            Some((first, other)) => {
                Err(Violation(format!("{first} and {other} have not received the same writes in the end")))
            }
            None => Ok(()),
        }
    }
}

/// Measures the age of the data that reads return.
#[derive(Default)]
pub(crate) struct Staleness {
    /// The writes of each key with the time at which the first node applied them.
    writes: BTreeMap<u64, Vec<(Write, u64)>>,
    known: BTreeSet<Write>,
    /// For each node and primary, the number of the last write that the node has applied.
    applied: BTreeMap<(String, u64), u64>,
    /// For each node and key, the number of writes of the key that the node has applied for certain.
    passed: BTreeMap<(String, u64), usize>,
    reads: ReadAges,
}

/// The number of a write and its primary.
type Write = (u64, u64);

impl Invariant for Staleness {
    fn name(&self) -> &'static str {
        "staleness"
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        self.reads.figures()
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let (node, key) = (seen.node(), seen.number("key"));
        match (seen.event(), key, seen.number("primary"), seen.number("nth")) {
            ("write-applied", Some(key), Some(primary), Some(nth)) => {
                if self.known.insert((nth, primary)) {
                    self.writes.entry(key).or_default().push(((nth, primary), seen.at()));
                }
                self.applied.insert((node.to_owned(), primary), nth);
            }
            ("read-locally", Some(key), ..) => {
                let writes = self.writes.get(&key).map_or(&[][..], Vec::as_slice);
                let passed = self.passed.entry((node.to_owned(), key)).or_default();
                let lacks = |(nth, primary): Write| {
                    self.applied.get(&(node.to_owned(), primary)).is_none_or(|applied| *applied < nth)
                };
                while writes.get(*passed).is_some_and(|(write, _)| !lacks(*write)) {
                    *passed += 1;
                }
                self.reads.add(writes.get(*passed).map_or(0, |(_, since)| seen.at().saturating_sub(*since)));
            }
            _ => {}
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    fn observe(invariant: &mut dyn Invariant, events: &[TestEvent]) -> Vec<bool> {
        events.iter().map(|event| invariant.observe(event).is_ok()).collect()
    }

    #[test]
    fn nodes_with_the_same_writes_must_hold_the_same_data() {
        let held = |node, fields| TestEvent(node, "data-held", fields);
        let mut rule = StrongConvergence::default();
        let same = [held("n1", &[("writes", 1), ("data", 5)]), held("n2", &[("writes", 1), ("data", 5)])];
        assert_eq!(observe(&mut rule, &same), [true, true]);
        assert!(rule.judged() == 1 && rule.finish().is_ok());
        assert_eq!(observe(&mut rule, &[held("n1", &[("writes", 2), ("data", 6)])]), [true]);
        assert!(rule.is_waiting(), "n2 may still receive the write");
        assert!(rule.finish().is_err(), "however recent the last report is");
        assert_eq!(observe(&mut rule, &[held("n2", &[("writes", 2), ("data", 7)])]), [false]);
    }

    #[test]
    fn a_write_needs_a_greater_stamp_than_the_value_that_it_replaces() {
        let stamped = |fields| TestEvent("n1", "write-stamped", fields);
        let events = [
            stamped(&[("key", 1), ("time", 5), ("replaced", 4)]),
            stamped(&[("key", 1), ("time", 5), ("replaced", 5)]),
        ];
        assert_eq!(observe(&mut LaterWritesWin::default(), &events), [true, false]);
    }

    #[test]
    fn a_conflict_reported_by_several_nodes_counts_once() {
        let conflict = |node, fields| TestEvent(node, "conflict", fields);
        let mut conflicts = Conflicts::new(Policy::LastWriteWins);
        observe(
            &mut conflicts,
            &[
                conflict("n1", &[("write", 3), ("other", 8)]),
                conflict("n2", &[("write", 3), ("other", 8)]),
                conflict("n2", &[("write", 3), ("other", 9)]),
            ],
        );
        assert_eq!(conflicts.figures(), [("conflicts", 2), ("conflicts-overwritten", 1)]);
    }
}
