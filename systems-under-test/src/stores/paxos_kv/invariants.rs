//! The safety properties of Paxos, checked against the events of all nodes.

use std::collections::{BTreeMap, BTreeSet};

use litemap::LiteMap;
use shakedown_checkers::Claim;

use crate::invariants::log::WRITES_KEPT;
use crate::system::{Invariant, Observation, Violation};

/// **Agreement** (Paxos Made Simple §2.1): nodes accept only proposed values and apply only chosen ones, and a slot has
/// a single chosen value. After a majority has accepted it in some ballot, all higher ballots propose the same value
/// (P2b in §2.2). Without the check of P2b, a lost value would be found only once another one is chosen.
///
/// A majority decides only if its nodes are still the members. A slot therefore counts as chosen only after all earlier
/// ones, and not in a ballot that began before one of these changed the members.
#[derive(Default)]
pub(crate) struct Agreement {
    /// For each ballot, the members that decide in it.
    voters: LiteMap<u64, BTreeSet<String>>,
    /// By slot and ballot.
    proposals: BTreeMap<(u64, u64), Proposal>,
    /// For each ballot, the first slot with a proposal. Its leader knows the chosen values of all earlier ones.
    first: BTreeMap<u64, u64>,
    /// For each slot, the digest of the chosen value and the ballot in which a majority first accepted it.
    chosen: BTreeMap<u64, (u64, u64)>,
    /// The slots whose chosen values change the members.
    changes: BTreeSet<u64>,
}

struct Proposal {
    digest: u64,
    changes_members: bool,
    accepted_by: BTreeSet<String>,
}

impl Agreement {
    /// Returns true if the value of a slot is chosen in a ballot: a majority has accepted it, and its nodes are still
    /// the members.
    fn is_decided(&self, slot: u64, ballot: u64) -> bool {
        let (Some(proposal), Some(voters)) = (self.proposals.get(&(slot, ballot)), self.voters.get(&ballot)) else {
            return false;
        };
        let first = self.first.get(&ballot).copied().unwrap_or(slot).min(slot);
        let are_members = self.changes.range(first..slot).next().is_none();
        let is_next = slot == first || self.chosen.contains_key(&(slot - 1));
        is_next && are_members && proposal.accepted_by.len() * 2 > voters.len()
    }

    /// Records the slots that are chosen after another node has accepted a value.
    fn choose(&mut self, slot: u64, ballot: u64) -> Result<(), Violation> {
        let mut decided = vec![(slot, ballot)];
        while let Some((slot, ballot)) = decided.pop() {
            if !self.is_decided(slot, ballot) {
                continue;
            }
            let Proposal { digest, changes_members, .. } = self.proposals[&(slot, ballot)];
            let is_new = !self.chosen.contains_key(&slot);
            if changes_members {
                self.changes.insert(slot);
            }
            self.record(slot, ballot, digest)?;
            if is_new {
                // The majorities for the next slot count from now on.
                let next = self.proposals.range((slot + 1, 0)..(slot + 2, 0));
                decided.extend(next.rev().map(|(place, _)| *place));
            }
        }
        Ok(())
    }

    fn record(&mut self, slot: u64, ballot: u64, digest: u64) -> Result<(), Violation> {
        let (first, _) = *self.chosen.entry(slot).or_insert((digest, ballot));
        if first != digest {
            return Err(Violation(format!("two different values were chosen for slot {slot}")));
        }
        let mut later = self.proposals.range((slot, ballot + 1)..(slot + 1, 0));
        match later.find(|(_, later)| later.digest != digest) {
            Some(((_, later), _)) => Err(Violation(format!(
                "a majority accepted a value for slot {slot} in ballot {ballot}, although ballot {later} had proposed another one"
            ))),
            None => Ok(()),
        }
    }
}

impl Invariant for Agreement {
    fn name(&self) -> &'static str {
        "agreement"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.chosen.len() as u64
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        if let ("role", Some(ballot), Some(voters)) = (seen.event(), seen.number("term"), seen.text("voters")) {
            self.voters.insert(ballot, voters.split(' ').map(str::to_owned).collect());
        }
        let (Some(slot), Some(ballot)) = (seen.number("index"), seen.number("term")) else { return Ok(()) };
        let (node, chosen) = (seen.node(), self.chosen.get(&slot).copied());
        // The events without a value are about that of a proposal.
        let digest = seen.number("digest").unwrap_or_default();
        match (seen.event(), chosen) {
            ("proposed", Some((value, before))) if ballot > before && value != digest => Err(Violation(format!(
                "{node} proposed another value for slot {slot} in ballot {ballot}, although one was chosen in ballot {before}"
            ))),
            ("proposed", _) => {
                let changes_members = seen.number("members").is_some();
                let proposal = Proposal { digest, changes_members, accepted_by: BTreeSet::new() };
                self.proposals.entry((slot, ballot)).or_insert(proposal);
                self.first.entry(ballot).or_insert(slot);
                Ok(())
            }
            ("acknowledged", _) => {
                let Some(proposal) = self.proposals.get_mut(&(slot, ballot)) else {
                    return Err(Violation(format!("{node} accepted a value for slot {slot} that nobody had proposed")));
                };
                if self.voters.get(&ballot).is_some_and(|voters| voters.contains(node)) {
                    proposal.accepted_by.insert(node.to_owned());
                }
                self.choose(slot, ballot)
            }
            ("applied", None) => {
                Err(Violation(format!("{node} applied a value for slot {slot} that had not been chosen")))
            }
            ("applied", Some((value, _))) if value != digest => {
                Err(Violation(format!("{node} applied another value for slot {slot} than the chosen one")))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::events::TestEvent;

    /// A node, an event, a slot, a ballot and a value. The value 0 changes the members.
    type Event = (&'static str, &'static str, u64, u64, u64);

    /// Returns the result of the last event. The members are all nodes, and only `n3` from ballot 3 on.
    fn last(events: &[Event]) -> Result<(), Violation> {
        let all = || ["n1", "n2", "n3"].map(str::to_owned).into();
        let voters = LiteMap::from_iter([(1, all()), (2, all()), (3, ["n3".to_owned()].into())]);
        let mut agreement = Agreement { voters, ..Agreement::default() };
        let mut last = Ok(());
        for (node, event, slot, ballot, digest) in events {
            assert_eq!(last, Ok(()), "{events:?}");
            let mut fields = vec![("index", *slot), ("term", *ballot), ("digest", *digest)];
            fields.extend((*digest == 0).then_some(("members", 1)));
            last = agreement.observe(&TestEvent(node, event, fields.leak()));
        }
        last
    }

    #[test]
    fn pms_2_1_safety_requirements() {
        let (proposed, first) = (("n1", "proposed", 1, 1, 7), ("n1", "acknowledged", 1, 1, 7));
        let chosen = [proposed, first, ("n2", "acknowledged", 1, 1, 7)];
        let after = |event| last(&[&chosen[..], &[event]].concat());
        assert_eq!(after(("n3", "applied", 1, 1, 7)), Ok(()));
        assert_eq!(after(("n2", "proposed", 1, 2, 7)), Ok(()), "the same value may be proposed again");
        assert!(after(("n2", "proposed", 1, 2, 8)).is_err(), "a chosen value is lost");
        assert!(after(("n3", "applied", 1, 1, 8)).is_err(), "another value is applied");
        assert!(last(&[proposed, ("n2", "acknowledged", 1, 2, 7)]).is_err(), "nobody proposed it");
        assert!(last(&[proposed, first, ("n1", "applied", 1, 1, 7)]).is_err(), "only one node accepted it");
        let overtaken = [proposed, first, ("n2", "proposed", 1, 2, 8), ("n3", "acknowledged", 1, 1, 7)];
        assert!(last(&overtaken).is_err(), "ballot 2 should have found the value of ballot 1");
    }

    /// Whether a majority of the old members decides about slot 2 depends on the value of slot 1.
    #[test]
    fn pms_3_a_slot_is_chosen_after_the_earlier_ones() {
        let second = [
            ("n1", "proposed", 1, 1, 5),
            ("n1", "proposed", 2, 1, 6),
            ("n1", "acknowledged", 2, 1, 6),
            ("n2", "acknowledged", 2, 1, 6),
        ];
        let chosen = |value| {
            [("n2", "proposed", 1, 2, value), ("n2", "acknowledged", 1, 2, value), ("n3", "acknowledged", 1, 2, value)]
        };
        let after = |first: &[Event], event| last(&[&second[..], first, &[event]].concat());
        assert_eq!(after(&chosen(0), ("n3", "proposed", 2, 3, 8)), Ok(()), "the new members decide");
        assert!(after(&chosen(7), ("n2", "proposed", 2, 2, 8)).is_err(), "the members are the same");
        let first = [("n1", "acknowledged", 1, 1, 5), ("n3", "acknowledged", 1, 1, 5)];
        assert_eq!(after(&first, ("n1", "applied", 2, 1, 6)), Ok(()));
        assert!(after(&first, ("n2", "proposed", 2, 2, 8)).is_err(), "both slots are chosen");
    }
}
