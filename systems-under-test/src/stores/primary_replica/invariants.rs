//! The rules for failovers: writes that a new primary lacks, and writes that an old one still acknowledges.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::{Claim, History, Operation, Rule};

use crate::consensus::raft::DRIFT_BOUND;
use crate::invariants::log::WRITES_KEPT;
use crate::invariants::read_ages::ReadAges;
use crate::stores::store::logs::Logs;
use crate::system::{Invariant, Observation, Violation};

use super::lost_writes::{LostWrite, lost_writes};
use super::policy::Policy;
use super::witness::LEASE;

/// The guarantee of asynchronous replication.
pub(crate) const LOSS_BOUNDED: Rule = Rule {
    name: "loss-bounded",
    summary: "a failover loses at most a fixed number of acknowledged writes, and those of the last lease",
};

/// The guarantee of semi-synchronous replication.
pub(crate) const COPIED_KEPT: Rule = Rule {
    name: "copied-writes-kept",
    summary: "a failover loses only writes that were acknowledged while the primary had stopped waiting for replicas",
};

/// The guarantee of semi-synchronous replication if reads return a write only after a replica has it.
pub(crate) const SHOWN_KEPT: Rule = Rule {
    name: "shown-writes-kept",
    summary: "a failover loses only writes that reads could return while the primary had stopped waiting for replicas",
};

/// The guarantee of every mode in which only the holder of a lease may answer.
pub(crate) const ONE_PRIMARY: Rule =
    Rule { name: "one-primary", summary: "no primary acknowledges a write after a newer one was chosen" };

/// A write that clients may have seen.
#[derive(Clone, Copy)]
struct Write {
    index: u64,
    /// The digest of the log up to it.
    chain: u64,
    at: u64,
    /// True if the primary had stopped waiting for replicas.
    was_alone: bool,
}

/// Counts the writes that each new primary lacks, and compares them with what the mode permits.
pub(crate) struct Losses {
    rule: Rule,
    policy: Policy,
    logs: Logs,
    known: Vec<Write>,
    primary: Option<String>,
    /// The epoch of that primary.
    epoch: Option<u64>,
    /// The primaries that have stopped waiting for replicas.
    alone: BTreeSet<String>,
    promotions: u64,
    lost: u64,
    /// The largest number of writes that the failovers so far may lose with asynchronous replication.
    allowed: u64,
    /// The number of writes that clients learned of while the primary had stopped waiting for replicas.
    unprotected: u64,
    /// The periods in which a primary had stopped waiting for replicas. The last one may not have ended.
    fallbacks: Vec<[u64; 2]>,
    /// The times of all promotions.
    promoted_at: Vec<u64>,
    /// The number of acknowledged writes that later reads of clients missed.
    seen_lost: u64,
}

impl Losses {
    /// Judges acknowledged writes, or with [`SHOWN_KEPT`] those that reads could return.
    pub(crate) fn new(rule: Rule, policy: Policy) -> Losses {
        Losses {
            rule,
            policy,
            logs: Logs::default(),
            known: Vec::new(),
            primary: None,
            epoch: None,
            alone: BTreeSet::new(),
            promotions: 0,
            lost: 0,
            allowed: 0,
            unprotected: 0,
            fallbacks: Vec::new(),
            promoted_at: Vec::new(),
            seen_lost: 0,
        }
    }

    /// The rule for acknowledged writes in a mode.
    pub(crate) fn rule(policy: Policy) -> Rule {
        match policy {
            Policy { lag_limit: Some(_), .. } => LOSS_BOUNDED,
            Policy { falls_back: true, .. } => COPIED_KEPT,
            _ => WRITES_KEPT,
        }
    }

    /// Adds a write when it is acknowledged, or with [`SHOWN_KEPT`] when reads can return it.
    fn learn(&mut self, seen: &dyn Observation) {
        let is_known = match seen.event() {
            "write-acknowledged" => self.rule != SHOWN_KEPT,
            "applied" => {
                let is_primary = self.primary.as_deref() == Some(seen.node());
                self.rule == SHOWN_KEPT && is_primary && seen.number("key").is_some()
            }
            _ => false,
        };
        if let (true, Some(index), Some(chain)) = (is_known, seen.number("index"), seen.number("chain")) {
            let was_alone = self.alone.contains(seen.node());
            self.unprotected += u64::from(was_alone);
            self.known.push(Write { index, chain, at: seen.at(), was_alone });
        }
    }

    /// Removes the writes that a node lacks, and returns them.
    fn lost_at(&mut self, node: &str) -> Vec<Write> {
        let (logs, end) = (&self.logs, self.logs.end(node).unwrap_or(0));
        let lacks = |write: &mut Write| {
            write.index > end || logs.at(node, write.index).is_some_and(|held| held.chain != write.chain)
        };
        self.known.extract_if(.., lacks).collect()
    }

    fn end_fallback(&mut self, at: u64) {
        self.fallbacks.last_mut().into_iter().for_each(|[_, end]| *end = at.min(*end));
    }

    /// True if a lost write does not count, because it overlapped a fallback. The read also proves nothing if
    /// an earlier failover may have lost the older write, since a late copy of its request then takes effect again.
    fn may_lose(&self, lost: &LostWrite<'_>, slowdown: u64) -> bool {
        let period = |one: Operation<'_>| [one.invoked_at(), one.completed_at()].map(|at| at.unwrap_or(0) / slowdown);
        let is_unprotected =
            |[begin, end]: [u64; 2]| self.fallbacks.iter().any(|[from, to]| *from <= end && begin <= *to);
        let write = period(lost.write);
        let may_return = |older: [u64; 2]| {
            (!self.policy.falls_back || is_unprotected(older))
                && self.promoted_at.iter().any(|at| (older[0]..=write[1]).contains(at))
        };
        is_unprotected(write) || lost.older.map(period).is_some_and(may_return)
    }

    fn promoted(&mut self, node: &str) -> Result<(), Violation> {
        self.promotions += 1;
        self.primary = Some(node.to_owned());
        self.alone.remove(node);
        // The primary reports new writes to the witness only when it renews its lease, which lasts longer on a slow
        // clock.
        let lease = LEASE.div_f64(1.0 - DRIFT_BOUND).as_nanos() as u64;
        let latest = self.known.iter().map(|write| write.at).max().unwrap_or(0);
        let is_old = |write: &&Write| write.at + lease < latest;
        let recent = self.known.len() - self.known.iter().filter(is_old).count();
        let lost = self.lost_at(node);
        self.lost += lost.len() as u64;
        let (of, too_many) = match self.policy.lag_limit {
            Some(limit) => {
                self.allowed += if self.promotions == 1 { 0 } else { limit + recent as u64 };
                let old = lost.iter().filter(is_old).count() as u64;
                ("were older than the last lease", if old > limit { old } else { 0 })
            }
            None if self.policy.falls_back => (
                if self.rule == SHOWN_KEPT {
                    "had become readable outside a fallback"
                } else {
                    "had been acknowledged outside a fallback"
                },
                lost.iter().filter(|write| !write.was_alone).count() as u64,
            ),
            None => ("had been acknowledged", lost.len() as u64),
        };
        if too_many == 0 {
            return Ok(());
        }
        let writes = if too_many == 1 { "write" } else { "writes" };
        Err(Violation(format!("{node} became primary, but lacks {too_many} {writes} that {of}")))
    }
}

impl Invariant for Losses {
    fn name(&self) -> &'static str {
        self.rule.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(self.rule))
    }

    fn judged(&self) -> u64 {
        self.promotions
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        if self.rule == SHOWN_KEPT {
            return Vec::new();
        }
        let allowed = match self.policy {
            Policy { lag_limit: Some(_), .. } => self.allowed,
            Policy { falls_back: true, .. } => self.unprotected,
            _ => 0,
        };
        let failovers = self.promotions.saturating_sub(1);
        vec![("failovers", failovers), ("writes-lost", self.lost.max(self.seen_lost)), ("writes-lost-allowed", allowed)]
    }

    fn check_history(&mut self, history: &History, slowdown: u64) -> Result<(), Violation> {
        // The other modes claim a level of consistency, which judges their histories.
        if self.policy.keeps_writes() || self.rule == SHOWN_KEPT {
            return Ok(());
        }
        let mut lost = lost_writes(history);
        self.seen_lost = lost.len() as u64;
        lost.retain(|lost| !self.may_lose(lost, slowdown));
        let Some(LostWrite { write, read, .. }) = lost.get(self.allowed as usize) else { return Ok(()) };
        Err(Violation(format!(
            "clients saw more acknowledged writes disappear than the mode may lose ({} instead of {}): read #{} misses write #{}",
            lost.len(),
            self.allowed,
            read.index(),
            write.index()
        )))
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        self.logs.observe(seen);
        self.learn(seen);
        let is_primary = self.primary.as_deref() == Some(seen.node());
        match seen.event() {
            "fell-back" => {
                self.alone.insert(seen.node().to_owned());
                self.fallbacks.extend(is_primary.then_some([seen.at(), u64::MAX]));
            }
            "replica-caught-up" => {
                self.alone.remove(seen.node());
                if is_primary {
                    self.end_fallback(seen.at());
                }
            }
            // A node may learn of its promotion after a later one. Nobody follows it then.
            "role" if seen.text("role") == Some("primary") && seen.number("term") >= self.epoch => {
                self.epoch = seen.number("term");
                self.end_fallback(seen.at());
                self.promoted_at.push(seen.at());
                return self.promoted(seen.node());
            }
            _ => {}
        }
        Ok(())
    }
}

/// **One primary:** after a primary was chosen, no older one acknowledges a write.
#[derive(Default)]
pub(crate) struct OnePrimary {
    newest: Option<(u64, String)>,
    judged: u64,
}

impl Invariant for OnePrimary {
    fn name(&self) -> &'static str {
        ONE_PRIMARY.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(ONE_PRIMARY))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let Some(epoch) = seen.number("term") else { return Ok(()) };
        match (seen.event(), &self.newest) {
            ("role", newest) if seen.text("role") == Some("primary") => {
                if newest.as_ref().is_none_or(|(newest, _)| *newest < epoch) {
                    self.newest = Some((epoch, seen.node().to_owned()));
                }
                Ok(())
            }
            ("write-acknowledged", Some((newest, primary))) => {
                self.judged += 1;
                if epoch >= *newest {
                    return Ok(());
                }
                Err(Violation(format!(
                    "{} acknowledged a write as the primary of epoch {epoch}, although {primary} leads epoch {newest}",
                    seen.node()
                )))
            }
            _ => Ok(()),
        }
    }
}

/// Measures the staleness of reads that nodes answer from their own state.
#[derive(Default)]
pub(crate) struct Staleness {
    /// The time at which each entry was first applied by any node.
    applied: BTreeMap<u64, u64>,
    reads: ReadAges,
}

impl Invariant for Staleness {
    fn name(&self) -> &'static str {
        "staleness"
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        self.reads.figures()
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        match (seen.event(), seen.number("index")) {
            ("applied", Some(index)) => _ = self.applied.entry(index).or_insert(seen.at()),
            // The new primary's log replaces the entries after its end that other nodes had applied.
            ("role", _) if seen.text("role") == Some("primary") => {
                self.applied.split_off(&(seen.number("end").unwrap_or(0) + 1));
            }
            ("read-locally", Some(index)) => {
                let since = self.applied.get(&(index + 1)).copied();
                self.reads.add(since.map_or(0, |since| seen.at().saturating_sub(since)));
            }
            _ => {}
        }
        Ok(())
    }
}
