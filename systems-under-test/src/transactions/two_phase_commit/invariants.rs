//! The invariants of the store, checked against the trace events of all nodes.

use std::collections::{BTreeMap, BTreeSet};

use litemap::LiteMap;
use shakedown_checkers::Claim;
use shakedown_checkers::invariants::atomic_commitment::{self, CommitmentEvent, Entry};
use shakedown_checkers::invariants::staleness::Distribution;

use crate::system::{Invariant, Observation, Violation};

use super::ATOMIC_COMMITMENT;
use super::message::Reason;
use super::proof::lemmas::AGREEMENT;

/// The time in doubt, in nanoseconds, after which a decision is overdue once all faults have ended.
const OVERDUE: u64 = 700_000_000;
const NANOSECONDS_PER_SECOND: f64 = 1e9;

/// **Atomic commitment:** the rules AC1 to AC5 of Bernstein, Hadzilacos & Goodman 1987, checked against the events of
/// coordinators and shards.
///
/// It also measures the cost: how long shards held locks while in doubt, forced writes, and messages.
#[derive(Default)]
pub struct AtomicCommitment {
    /// The number of each node, by name.
    nodes: LiteMap<String, u32>,
    open: BTreeMap<u64, Transaction>,
    /// The time in doubt of shards before they crashed, by transaction and node.
    before_restart: BTreeMap<(u64, u32), u64>,
    /// The durations for which shards were in doubt, in nanoseconds.
    doubts: Vec<u64>,
    /// The number of transactions whose first decision was a commit.
    commits: u64,
    aborts: u64,
    /// The number of one-phase commits.
    alone: u64,
    messages: u64,
    forced_writes: u64,
    /// The number of transactions whose coordinator crashed after all had voted yes and before it decided.
    lost_undecided: u64,
    /// The number of aborts for each reason, by the name of its figure.
    reasons: LiteMap<&'static str, u64>,
    now: u64,
    /// The position of the latest event.
    position: usize,
    /// The positions of the events that prove the violation.
    evidence: Vec<usize>,
}

/// The events of one transaction so far.
#[derive(Default)]
struct Transaction {
    entries: Vec<Entry>,
    /// For each node, the position of its latest vote or decision in the run.
    latest: LiteMap<u32, usize>,
    participants: BTreeSet<u32>,
    /// Participants that voted yes and don't know the decision.
    in_doubt: LiteMap<u32, Doubt>,
    /// The latest decision of any node; true for a commit.
    decision: Option<bool>,
    /// The coordinator, from the time when all had voted yes until it decides.
    undecided_at: Option<u32>,
}

impl Transaction {
    fn record(&mut self, at: u64, event: CommitmentEvent) {
        self.entries.push(Entry { at, event });
    }
}

/// A shard whose decision is overdue.
struct Blocked<'a> {
    transaction: &'a Transaction,
    node: u32,
    /// The time for which its current process has been in doubt, in nanoseconds.
    waited: u64,
}

/// The time a shard has been in doubt. Time during which its process is down doesn't count, because a dead shard blocks
/// nobody.
#[derive(Clone, Copy)]
struct Doubt {
    /// The time at which the current process became in doubt.
    since: u64,
    /// The total of earlier processes.
    before: u64,
}

impl Doubt {
    fn total_at(self, now: u64) -> u64 {
        self.before + now.saturating_sub(self.since)
    }
}

/// Offset for coordinators, which decide separately from the shard on the same node.
const COORDINATOR: u32 = 1_000;

impl AtomicCommitment {
    /// Returns the number of a node. A new name gets the next free number.
    fn node_number(&mut self, name: &str) -> u32 {
        if let Some(number) = self.nodes.get(name) {
            return *number;
        }

        let next = self.nodes.len() as u32;
        self.nodes.insert(name.to_owned(), next);
        next
    }

    /// Handles the events that only add to the figures, and the end of a process.
    fn observe_general_event(&mut self, observation: &dyn Observation) {
        match observation.event() {
            "committed-alone" => self.alone += 1,
            "spent" => {
                self.messages += observation.number("messages").unwrap_or(0);
                self.forced_writes += observation.number("forced").unwrap_or(0);
            }
            "aborted" => {
                let reason = Reason::ALL.into_iter().find(|reason| observation.text("why") == Some(reason.describe()));
                let figure = reason.map_or("aborts", Reason::figure);
                *self.reasons.entry(figure).or_default() += 1;
            }
            "stopped" => {
                let node = self.node_number(observation.node());
                self.record_stop(node);
            }
            _ => {}
        }
    }

    /// Records the end of a node's process in every transaction, for its roles as coordinator and as shard.
    fn record_stop(&mut self, node: u32) {
        for (id, transaction) in &mut self.open {
            let was_about_to_decide = transaction.undecided_at == Some(node);
            if was_about_to_decide {
                transaction.undecided_at = None;
                self.lost_undecided += 1;
            }

            // Time in doubt does not count while the shard is down. It continues when the restarted shard reports the
            // transaction again.
            if let Some(doubt) = transaction.in_doubt.remove(&node) {
                self.before_restart.insert((*id, node), doubt.total_at(self.now));
            }

            // AC4 allows an abort despite all yes votes only after a failure, and the end of a process is one.
            if transaction.decision.is_none() {
                transaction.record(self.now, CommitmentEvent::Failed);
            }
        }
    }

    /// Records the participants of a transaction, from their names with spaces between them.
    fn record_participants(&mut self, id: u64, names: &str) {
        let participants: Vec<u32> = names.split(' ').map(|name| self.node_number(name)).collect();
        let transaction = self.open.entry(id).or_default();
        transaction.participants.extend(&participants);

        let event = CommitmentEvent::Began { transaction: id, participants };
        // The beginning goes first, even if other events of the transaction were observed before it.
        transaction.entries.insert(0, Entry { at: self.now, event });
    }

    /// Records the vote of a shard, by its word in the trace: "yes", "no" or "read-only".
    fn record_vote(&mut self, id: u64, node: u32, vote: Option<&str>) {
        let transaction = self.open.entry(id).or_default();
        transaction.latest.insert(node, self.position);

        // Only a yes leaves the shard waiting for the decision.
        if vote == Some("yes") {
            transaction.in_doubt.insert(node, Doubt { since: self.now, before: 0 });
        }

        // For the rules, a read-only vote counts as a yes, because it allows the commit.
        let yes = vote != Some("no");
        transaction.record(self.now, CommitmentEvent::Voted { transaction: id, participant: node, yes });
    }

    /// Handles a shard that restarted in doubt.
    fn recovered_prepared(&mut self, id: u64, node: u32) {
        let before = self.before_restart.remove(&(id, node)).unwrap_or(0);
        let transaction = self.open.entry(id).or_default();
        transaction.in_doubt.insert(node, Doubt { since: self.now, before });

        // The earlier process may have died after it wrote its vote and before it reported it.
        transaction.record(self.now, CommitmentEvent::Voted { transaction: id, participant: node, yes: true });
    }

    /// Records a coordinator's decision. Its number is offset, to tell it apart from the shard on the same node.
    fn coordinator_decided(&mut self, id: u64, node: u32, commit: bool) -> Result<(), Violation> {
        if let Some(transaction) = self.open.get_mut(&id) {
            transaction.undecided_at = None;
        }
        self.record_decision(id, node + COORDINATOR, commit)
    }

    /// Records that a shard has applied a decision, which ends its time in doubt.
    fn shard_decided(&mut self, id: u64, node: u32, commit: bool) -> Result<(), Violation> {
        if let Some(transaction) = self.open.get_mut(&id)
            && let Some(doubt) = transaction.in_doubt.remove(&node)
        {
            self.doubts.push(doubt.total_at(self.now));
        }
        self.record_decision(id, node, commit)
    }

    /// Records the decision of `who`, a shard or a coordinator. The rules are checked if it is the transaction's first
    /// decision, or differs from the last.
    fn record_decision(&mut self, id: u64, who: u32, commit: bool) -> Result<(), Violation> {
        let Some(transaction) = self.open.get_mut(&id) else { return Ok(()) };
        transaction.record(self.now, CommitmentEvent::Decided { transaction: id, participant: who, commit });
        transaction.latest.insert(who, self.position);

        match transaction.decision {
            Some(earlier) if earlier == commit => return Ok(()),
            Some(_) => {}
            None if commit => self.commits += 1,
            None => self.aborts += 1,
        }
        transaction.decision = Some(commit);
        self.check_rules(id)
    }

    /// Checks a transaction's events against the rules of atomic commitment, and keeps the evidence of a violation.
    fn check_rules(&mut self, id: u64) -> Result<(), Violation> {
        let transaction = &self.open[&id];
        let breach = atomic_commitment::first_breach_among(&transaction.entries, &|who| self.name_of(who));
        let Some(breach) = breach else { return Ok(()) };

        self.evidence = transaction.latest.values().copied().collect();
        Err(Violation(format!("{} (condition {} of atomic commitment)", breach.sentence, breach.rule)))
    }

    /// The name of a shard or a coordinator, by its number in the entries.
    fn name_of(&self, who: u32) -> String {
        if who >= COORDINATOR
            && let Some(name) = self.node_name(who - COORDINATOR)
        {
            return format!("the coordinator {name}");
        }
        self.node_name(who).unwrap_or("a shard").to_owned()
    }

    fn node_name(&self, node: u32) -> Option<&str> {
        let (name, _) = self.nodes.iter().find(|(_, number)| **number == node)?;
        Some(name)
    }

    /// A shard that has been in doubt for too long, if there is one.
    fn first_blocked_shard(&self) -> Option<Blocked<'_>> {
        for transaction in self.open.values() {
            for (&node, doubt) in transaction.in_doubt.iter() {
                let waited = self.now.saturating_sub(doubt.since);
                if waited > OVERDUE {
                    return Some(Blocked { transaction, node, waited });
                }
            }
        }
        None
    }
}

impl Invariant for AtomicCommitment {
    fn name(&self) -> &'static str {
        ATOMIC_COMMITMENT.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(ATOMIC_COMMITMENT))
    }

    fn judged(&self) -> u64 {
        self.commits + self.aborts + self.alone
    }

    fn observe(&mut self, observation: &dyn Observation) -> Result<(), Violation> {
        self.now = observation.at();
        self.position = observation.position();
        AGREEMENT.check(observation)?;
        self.observe_general_event(observation);

        let Some(id) = observation.number("transaction") else { return Ok(()) };
        let node = self.node_number(observation.node());
        match observation.event() {
            "collects" => self.record_participants(id, observation.text("participants").unwrap_or_default()),
            "voted" => self.record_vote(id, node, observation.text("vote")),
            "recovered-prepared" => self.recovered_prepared(id, node),
            "all-voted" => self.open.entry(id).or_default().undecided_at = Some(node),
            // These timeouts mean that a message was lost or late. That is a failure, which justifies an abort (AC4).
            "vote-missing" | "took-over" | "in-doubt" => {
                self.open.entry(id).or_default().record(self.now, CommitmentEvent::Failed);
            }
            "decided" => self.coordinator_decided(id, node, is_commit(observation))?,
            "ended" | "recovered-ended" => self.shard_decided(id, node, is_commit(observation))?,
            _ => {}
        }
        Ok(())
    }

    fn is_waiting(&self) -> bool {
        self.first_blocked_shard().is_some()
    }

    /// AC5: if all failures are repaired and no new ones occur for long enough, every process decides.
    fn finish(&mut self) -> Result<(), Violation> {
        let Some(Blocked { transaction, node, waited }) = self.first_blocked_shard() else { return Ok(()) };
        self.evidence = transaction.latest.get(&node).into_iter().copied().collect();

        let name = self.name_of(node);
        let seconds = waited as f64 / NANOSECONDS_PER_SECOND;
        Err(Violation(format!(
            "{name} voted yes and still has no decision after {seconds:.1} s, although all faults have ended (condition AC5 of atomic commitment)"
        )))
    }

    fn evidence(&self) -> Vec<usize> {
        self.evidence.clone()
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        // Shards that are still in doubt count with their time so far.
        let in_doubt = self.open.values().flat_map(|transaction| transaction.in_doubt.values());
        let unfinished = in_doubt.map(|doubt| doubt.total_at(self.now));
        let blocked = Distribution::new(self.doubts.iter().copied().chain(unfinished).collect());

        let mut figures = vec![
            ("commitments", self.commits),
            ("commitments-aborted", self.aborts),
            ("one-phase-commits", self.alone),
            ("commitment-messages", self.messages),
            ("forced-writes", self.forced_writes),
            ("coordinators-lost-undecided", self.lost_undecided),
            ("blocked-p50-ns", blocked.percentile(50).unwrap_or(0)),
            ("blocked-p99-ns", blocked.percentile(99).unwrap_or(0)),
            ("blocked-longest-ns", blocked.greatest().unwrap_or(0)),
        ];
        figures.extend(self.reasons.iter().map(|(reason, count)| (*reason, *count)));
        figures
    }
}

fn is_commit(decision: &dyn Observation) -> bool {
    decision.text("outcome") == Some("commit")
}
