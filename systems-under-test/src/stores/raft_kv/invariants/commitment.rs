//! The invariant on how leaders commit entries and change members.

use shakedown_checkers::Claim;

use crate::invariants::events::numbers_of;
use crate::system::{Invariant, Observation, Violation};

use super::{Logs, WRITES_KEPT, leads};

/// **Commitment:** a leader commits an index only when a majority of the members holds an entry of its own term there
/// or later (§5.4.2). The members are those in the latest configuration in its log (thesis §4.1). A leader changes them
/// only after it has committed an entry in its term (correction of 2015).
#[derive(Default)]
pub struct Commitment {
    logs: Logs,
    /// The latest leader, its term and its voters. During joint consensus the voters are not reported.
    leader: Option<(String, u64, Option<Vec<String>>)>,
    /// The initial voters.
    first: Option<Vec<String>>,
    /// All configuration changes: the index, the digest of the log up to it, and the new voters.
    changes: Vec<(u64, u64, Option<Vec<String>>)>,
    /// The latest committed index.
    committed: u64,
    /// The index up to which the leader is known to be able to commit, see [`Majority::HoldsTerm`].
    held: u64,
    judged: u64,
    /// The newest term that had a leader.
    newest: u64,
}

/// The part of the leader's log that a majority of the voters holds.
enum Majority {
    /// The voters are unknown.
    Unknown,
    /// It ends with an entry of an older term, so the leader cannot commit it yet (§5.4.2).
    HoldsOlderTerm,
    /// It ends at this index, with an entry of the leader's own term.
    HoldsTerm(u64),
}

impl Commitment {
    /// Determines up to which index a majority of the voters holds the leader's log.
    fn majority(&self) -> Majority {
        let Some((leader, term, Some(voters))) = &self.leader else { return Majority::Unknown };
        let mut ends: Vec<u64> = voters.iter().map(|voter| self.logs.agreed(leader, voter)).collect();
        ends.sort_unstable();
        let Some(held) = ends.get((ends.len().max(1) - 1) / 2).copied() else { return Majority::Unknown };
        let is_own = self.logs.at(leader, held).is_some_and(|entry| entry.term == Some(*term));
        if is_own { Majority::HoldsTerm(held) } else { Majority::HoldsOlderTerm }
    }

    fn observe_leader(&mut self, node: &str, term: u64, voters: Option<Vec<String>>) -> Result<(), Violation> {
        if self.changes.is_empty() && self.first.is_none() {
            self.first.clone_from(&voters);
        }
        let named = self.voters_in_log_of(node);
        let differ = named.is_some() && voters.is_some() && named != voters.as_ref();
        // A leader whose votes arrived late does not replace the leader of a newer term.
        if term > self.newest {
            self.newest = term;
            self.leader = Some((node.to_owned(), term, voters));
            self.held = 0;
        }
        if differ {
            return Err(Violation(format!("{node} leads in term {term} with other members than those in its log")));
        }
        Ok(())
    }

    /// Checks that a majority holds the entries that the leader has committed.
    fn observe_commit(&mut self, leader: &str, index: u64, term: u64) -> Result<(), Violation> {
        self.committed = index;
        if index <= self.held {
            return Ok(());
        }
        self.held = match self.majority() {
            Majority::Unknown => return Ok(()),
            Majority::HoldsOlderTerm => 0,
            Majority::HoldsTerm(index) => index,
        };
        self.judged += 1;
        if self.held < index {
            return Err(Violation(format!(
                "{leader} committed index {index} in term {term}, although no majority held an entry of that term at or after it"
            )));
        }
        Ok(())
    }

    /// The voters according to the log of a node.
    fn voters_in_log_of(&self, node: &str) -> Option<&Vec<String>> {
        let mut unknown = false;
        let mut changes = self.changes.iter().rev().filter(|(index, chain, _)| match self.logs.at(node, *index) {
            Some(held) => held.chain == *chain,
            None => {
                unknown = true;
                false
            }
        });
        let change = changes.next();
        match change {
            Some((.., voters)) => voters.as_ref(),
            None if unknown => None,
            None => self.first.as_ref(),
        }
    }
}

impl Invariant for Commitment {
    fn name(&self) -> &'static str {
        "commitment"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        self.logs.observe(seen);
        let node = seen.node();
        let voters = || Some(seen.text("voters")?.split(' ').map(str::to_owned).collect::<Vec<_>>());
        if let Some(term) = leads(seen) {
            return self.observe_leader(node, term, voters());
        }
        if let Some([from, in_force]) = numbers_of(seen, "configuration-truncated", ["from", "in_force"])
            && in_force >= from
        {
            return Err(Violation(format!(
                "{node} still follows the membership change at index {in_force}, although it truncated its log from index {from} on"
            )));
        }
        let is_change = matches!(seen.event(), "configuration-changed" | "joint-configuration");
        if !is_change && !matches!(seen.event(), "role" | "stopped" | "applied") {
            return Ok(());
        }
        let index = seen.number("index");
        if let (true, Some(index)) = (is_change, index) {
            let chain = self.logs.at(node, index).map_or(0, |held| held.chain);
            self.changes.push((index, chain, voters()));
        }
        let Some((leader, term, _)) = &self.leader else { return Ok(()) };
        if leader != node {
            return Ok(());
        }
        let term = *term;
        match (seen.event(), index) {
            ("role" | "stopped", _) => self.leader = None,
            (_, Some(_)) if is_change => {
                // This must precede the change of voters: entries that a majority of the previous ones holds may still
                // be committed.
                let majority = self.majority();
                if let Majority::HoldsTerm(index) = majority {
                    self.held = index;
                }
                if let Some((.., known)) = &mut self.leader {
                    *known = voters();
                }
                if matches!(majority, Majority::HoldsOlderTerm) {
                    return Err(Violation(format!(
                        "{node} changed the members before it had committed an entry in term {term}"
                    )));
                }
            }
            ("applied", Some(index)) if index > self.committed => return self.observe_commit(node, index, term),
            _ => {}
        }
        Ok(())
    }
}
