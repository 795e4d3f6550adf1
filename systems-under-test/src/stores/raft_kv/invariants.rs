//! Properties of replicated logs (figure 3 of the Raft paper), checked against the events of all nodes. The other
//! systems with a log use them; the steps of this one are judged by its proof.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::{Claim, Rule};
use smallvec::SmallVec;

use crate::consensus::raft::proof::lemmas;
use crate::invariants::events::numbers_of;
use crate::runtime::proof::released_invariant;
use crate::system::{Invariant, Observation, Violation};

mod application;
mod current_reads;
mod features;
mod persistent_state;
mod sole_voters;

use crate::stores::store::logs::Logs;
pub use application::AppliesInOrder;
pub use current_reads::CurrentReads;
pub use features::FeaturesKnown;
pub use persistent_state::PersistentState;
use sole_voters::SoleVoters;

released_invariant!(Votes = lemmas::VOTES);
released_invariant!(LeaderAppendOnly = lemmas::LEADER_APPEND_ONLY);
released_invariant!(Commitment = lemmas::COMMITMENT.deciding(WRITES_KEPT, "applied"));

/// **Election safety:** a term has at most one leader.
#[derive(Default)]
pub struct ElectionSafety {
    leaders: BTreeMap<u64, String>,
    sole_voters: SoleVoters,
}

impl Invariant for ElectionSafety {
    fn name(&self) -> &'static str {
        "election-safety"
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        vec![("leaders", self.leaders.len() as u64)]
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        if let Some(term) = self.sole_voters.lost_term(seen) {
            self.leaders.remove(&term);
        }

        let Some(term) = leads(seen) else { return Ok(()) };
        let first = self.leaders.entry(term).or_insert_with(|| seen.node().to_owned());
        if first == seen.node() {
            return Ok(());
        }
        Err(Violation(format!("{first} and {} both led in term {term}", seen.node())))
    }
}

/// Counts the terms that had a leader.
#[derive(Default)]
pub(super) struct Leaders(BTreeSet<u64>);

impl Invariant for Leaders {
    fn name(&self) -> &'static str {
        "leaders"
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        vec![("leaders", self.0.len() as u64)]
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        self.0.extend(leads(seen));
        Ok(())
    }
}

/// **Log matching:** if two logs contain an entry with the same index and term, they are identical up to it. Nodes
/// report a digest of the log up to each entry; equal digests mean equal logs.
#[derive(Default)]
pub struct LogMatching {
    /// For each index, the terms of entries seen there, each with the digest of the log and the first node that
    /// reported it.
    logs: Vec<SmallVec<[(u64, u64, String); 1]>>,
    sole_voters: SoleVoters,
}

impl Invariant for LogMatching {
    fn name(&self) -> &'static str {
        "log-matching"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        if let Some(lost) = self.sole_voters.lost_term(seen) {
            for entries in &mut self.logs {
                entries.retain(|(term, ..)| *term != lost);
            }
        }

        if seen.event() == "snapshot-installed" {
            // The entries kept after the snapshot must continue the same log.
            return match (seen.number("index"), seen.number("follows"), seen.number("chain")) {
                (Some(index), Some(follows), Some(chain)) if follows != chain => Err(Violation(format!(
                    "{} kept entries after a snapshot up to index {index}, although they belong to a different log",
                    seen.node()
                ))),
                _ => Ok(()),
            };
        }
        let Some([index, term, chain]) = numbers_of(seen, "appended", ["index", "term", "chain"]) else {
            return Ok(());
        };
        let at = index as usize;
        if self.logs.len() <= at {
            self.logs.resize_with(at + 1, SmallVec::new);
        }
        let Some((_, known, first)) = self.logs[at].iter().find(|(of, ..)| *of == term) else {
            self.logs[at].push((term, chain, seen.node().to_owned()));
            return Ok(());
        };
        if *known == chain {
            return Ok(());
        }
        Err(Violation(format!(
            "the logs of {first} and {} both contain an entry of term {term} at index {index}, but differ at or before it",
            seen.node()
        )))
    }
}

// The claim that several of these invariants decide. A client gets its response when the entry is applied, so an
// acknowledged write is lost if a later leader lacks an applied entry, or if another entry replaces it. Modes that
// acknowledge entries before they are synced do not make this claim.
pub use shakedown_workloads::set::WRITES_KEPT;

/// **Leader completeness:** a leader's log contains all entries committed in earlier terms. A leader elected after the
/// leader of a newer term is not checked, since it need not have the newer leader's commits.
#[derive(Default)]
pub struct LeaderCompleteness {
    /// The latest index known to be committed, and the digest of the log up to it.
    committed: (u64, u64),
    /// The newest term that had a leader.
    newest: u64,
    judged: u64,
    logs: Logs,
}

impl Invariant for LeaderCompleteness {
    fn name(&self) -> &'static str {
        "leader-completeness"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        self.logs.observe(seen);
        if let Some([index, chain]) = numbers_of(seen, "applied", ["index", "chain"])
            && index > self.committed.0
        {
            self.committed = (index, chain);
        }
        let Some(term) = leads(seen) else { return Ok(()) };
        let is_late = term <= self.newest;
        self.judged += 1;
        self.newest = self.newest.max(term);
        let (index, chain) = self.committed;
        let (node, Some(end), false, true) = (seen.node(), seen.number("end"), is_late, index > 0) else {
            return Ok(());
        };
        if end < index {
            return Err(Violation(format!(
                "{node} became leader in term {term} with a log that ends at index {end}, although index {index} was committed"
            )));
        }
        match self.logs.at(node, index) {
            Some(held) if held.chain != chain => Err(Violation(format!(
                "{node} became leader in term {term}, but its log differs from the committed one at or before index {index}"
            ))),
            _ => Ok(()),
        }
    }
}

/// **State machine safety:** no two nodes apply different entries at the same index, or the same entry with different
/// effects. No node truncates entries that it knows to be committed.
#[derive(Default)]
pub struct StateMachineSafety {
    /// For each index, the first reported effect and its node.
    applied: Vec<Option<(Effect, String)>>,
}

/// The term of an entry, the digest of the log up to it, and the key that it changed with a digest of the new value.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Effect {
    term: u64,
    chain: u64,
    change: (Option<u64>, Option<u64>),
}

impl Invariant for StateMachineSafety {
    fn name(&self) -> &'static str {
        "state-machine-safety"
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(WRITES_KEPT))
    }

    fn judged(&self) -> u64 {
        self.applied.len() as u64
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        if let Some([from, commit]) = numbers_of(seen, "log-truncated", ["from", "commit"]) {
            if from > commit {
                return Ok(());
            }
            let node = seen.node();
            return Err(Violation(format!(
                "{node} truncated its log from index {from} on, although it was committed up to index {commit}"
            )));
        }
        if let Some([index, commit]) = numbers_of(seen, "snapshot-installed", ["index", "commit"])
            && index <= commit
        {
            let node = seen.node();
            return Err(Violation(format!(
                "{node} replaced its log with a snapshot up to index {index}, although it was committed up to index {commit}"
            )));
        }
        let Some([index, term, chain]) = numbers_of(seen, "applied", ["index", "term", "chain"]) else { return Ok(()) };
        let at = index as usize;
        if self.applied.len() <= at {
            self.applied.resize_with(at + 1, || None);
        }
        let effect = Effect { term, chain, change: (seen.number("key"), seen.number("value")) };
        let (first, node) = self.applied[at].get_or_insert_with(|| (effect, seen.node().to_owned()));
        if *first == effect {
            return Ok(());
        }
        let other = seen.node();
        Err(Violation(if (first.term, first.chain) == (term, chain) {
            format!("{node} and {other} applied the same entry at index {index} with different effects")
        } else {
            let of = first.term;
            format!(
                "at index {index}, {node} applied an entry of term {of} and {other} one of term {term} from a different log"
            )
        }))
    }
}

/// The guarantee of modes in which nodes answer reads from their own state.
pub const PREFIX_READS: Rule =
    Rule { name: "prefix-reads", summary: "every read returns the state after some prefix of the committed log" };

/// **Prefix reads:** a read answered from a node's own state returns the value after some prefix of the committed log.
#[derive(Default)]
pub struct PrefixReads {
    applied: u64,
    judged: u64,
    /// For each key, the indices at which it changed and the digests of the new values.
    changes: BTreeMap<u64, Vec<(u64, u64)>>,
}

impl Invariant for PrefixReads {
    fn name(&self) -> &'static str {
        PREFIX_READS.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(PREFIX_READS))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        if !matches!(seen.event(), "applied" | "read-locally") {
            return Ok(());
        }
        let Some(index) = seen.number("index") else { return Ok(()) };
        match (seen.event(), seen.number("key"), seen.number("value")) {
            ("applied", key, value) if index == self.applied + 1 => {
                self.applied = index;
                if let (Some(key), Some(value)) = (key, value) {
                    self.changes.entry(key).or_default().push((index, value));
                }
                Ok(())
            }
            ("read-locally", Some(key), value) => {
                self.judged += 1;
                let changes = self.changes.get(&key).map_or(&[][..], Vec::as_slice);
                let then = changes[..changes.partition_point(|(at, _)| *at <= index)].last().map(|(_, value)| *value);
                if index <= self.applied && then == value {
                    return Ok(());
                }
                let shown = |value: Option<u64>| value.map_or("nothing".to_owned(), |value| value.to_string());
                Err(Violation(format!(
                    "{} returned {} for key {key} at index {index} of the log, where the value is {}",
                    seen.node(),
                    shown(value),
                    shown(then)
                )))
            }
            _ => Ok(()),
        }
    }
}

fn leads(seen: &dyn Observation) -> Option<u64> {
    (seen.event() == "role" && matches!(seen.text("role"), Some("leader" | "primary"))).then(|| seen.number("term"))?
}
