//! **Atomic commitment**: checks the trace of a protocol against the rules AC1 to AC5.
//!
//! ```text
//!   n1  vote yes ────────── commit ──────              AC1: n1 and n2 decided differently
//!   n2  vote no  ── abort ───────────────              AC3: n1 committed, although n2 voted no
//!   n3  vote yes ── (in doubt, holds its locks) ──     AC5: still undecided, although all failures are repaired
//! ```
//!
//! *When to use it instead of client-side checks:* it names the participant that broke the protocol, before any read
//! shows half a transaction.
//!
//! *Method:* one pass over the trace, then one pass over the events of each transaction for each rule.
//! - AC1: all participants that decide reach the same decision, including those that crash later.
//! - AC2: no participant reverses its decision.
//! - AC3: no participant commits unless all participants voted yes before. A participant that votes both ways counts as
//!   a no.
//! - AC4: if all voted yes, and there was no failure between the start of the transaction and a decision, the decision
//!   is commit.
//! - AC5: if all failures are repaired and no new ones occur, every participant has decided by the end of the trace. So
//!   cut the trace at a time by which all should have decided.
//!
//! The participants are those named at the start of the transaction, and all that vote. A coordinator that only decides
//! needs no vote.
//!
//! *Source:* Bernstein, Hadzilacos & Goodman 1987, chapter 7, which considers executions with a single transaction.
//! Here AC4 excuses only failures during the transaction. *Cost:* O(n log n) for n entries.

use std::collections::{BTreeMap, BTreeSet};

use super::staleness::Distribution;

/// An event of the trace with its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Time in nanoseconds.
    pub at: u64,
    /// The event.
    pub event: CommitmentEvent,
}

/// An event of an atomic commitment protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommitmentEvent {
    /// A transaction starts. A repeated event, for instance after a restart, may add participants.
    Began {
        /// The transaction.
        transaction: u64,
        /// All nodes whose votes count.
        participants: Vec<u32>,
    },
    /// A participant votes.
    Voted {
        /// The transaction.
        transaction: u64,
        /// The voting node.
        participant: u32,
        /// True for a vote to commit.
        yes: bool,
    },
    /// A participant or a coordinator decides, or repeats its decision.
    Decided {
        /// The transaction.
        transaction: u64,
        /// The deciding node.
        participant: u32,
        /// True for commit, false for abort.
        commit: bool,
    },
    /// A failure occurs: a crash, a lost message or a timeout.
    Failed,
    /// All failures are repaired.
    Healed,
}

/// A violation of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Breach {
    /// The name of the rule, such as `AC1`, or `skipped-step` for sagas.
    pub rule: &'static str,
    /// Indices of the trace entries that show the violation, in ascending order.
    pub entries: Vec<usize>,
    /// A one-sentence explanation.
    pub sentence: String,
}

/// The result of checking a trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Commitments {
    /// The violations found; empty if the trace is correct.
    pub breaches: Vec<Breach>,
    /// Number of transactions whose first decision was commit, and number of those with abort.
    pub decided: [usize; 2],
    /// All periods in which a participant had voted yes without knowing the decision, and so held its locks; sorted by
    /// transaction and participant.
    pub doubts: Vec<Doubt>,
}

/// A period in which a participant is blocked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// The blocking transaction.
    pub transaction: u64,
    /// The blocked participant.
    pub participant: u32,
    /// Time of its yes vote, in nanoseconds.
    pub from: u64,
    /// Time of its decision, or the end of the trace, in nanoseconds.
    pub to: u64,
    /// True if it had not decided by the end of the trace.
    pub open: bool,
}

impl Commitments {
    /// Returns the distribution of blocked times in nanoseconds, with one sample for each yes vote.
    pub fn blocked(&self) -> Distribution {
        Distribution::new(self.doubts.iter().map(Doubt::nanoseconds).collect())
    }

    /// Returns the longest period, or the first one if several are equally long.
    pub fn longest_doubt(&self) -> Option<&Doubt> {
        self.doubts.iter().rev().max_by_key(|doubt| doubt.nanoseconds())
    }
}

impl Doubt {
    /// The length of the period.
    pub fn nanoseconds(&self) -> u64 {
        self.to.saturating_sub(self.from)
    }
}

/// Checks a trace against the rules, transaction by transaction.
pub fn check(trace: &[Entry]) -> Commitments {
    let (transactions, failures) = by_transaction(trace);
    let end = trace.last().map_or(0, |entry| entry.at);
    let mut commitments = Commitments::default();
    for (name, transaction) in &transactions {
        let breaches =
            transaction.wrong_decisions(&failures, &participant).chain(transaction.missing_decision(&failures));
        commitments.breaches.extend(breaches.map(|breach| named(*name, breach)));
        if let Some(first) = transaction.decisions.first() {
            commitments.decided[usize::from(!first.commit)] += 1;
        }
        let decided = transaction.first_decisions();
        for (&participant, votes) in &transaction.votes {
            // A participant that votes no may abort on its own, so it is never in doubt.
            let [None, Some(voted)] = *votes else { continue };
            let known = decided.get(&participant);
            let to = known.map_or(end, |place| trace[*place].at);
            let doubt = Doubt { transaction: *name, participant, from: trace[voted].at, to, open: known.is_none() };
            commitments.doubts.push(doubt);
        }
    }
    commitments
}

/// Returns the first violation of AC1 to AC4, for the growing trace of a single transaction. Only its end can show a violation of AC5.
pub fn first_breach_among(trace: &[Entry], name: &dyn Fn(u32) -> String) -> Option<Breach> {
    let (transactions, failures) = by_transaction(trace);
    transactions.values().find_map(|transaction| transaction.wrong_decisions(&failures, name).next())
}

fn participant(who: u32) -> String {
    format!("participant {who}")
}

fn named(transaction: u64, breach: Breach) -> Breach {
    Breach { sentence: format!("transaction {transaction}: {}", breach.sentence), ..breach }
}

fn by_transaction(trace: &[Entry]) -> (BTreeMap<u64, Transaction>, Failures) {
    let mut transactions = BTreeMap::new();
    let mut failures = Failures::default();
    for (place, entry) in trace.iter().enumerate() {
        match entry.event {
            CommitmentEvent::Began { transaction, ref participants } => {
                find_or_start(&mut transactions, transaction, place).begin(place, participants);
            }
            CommitmentEvent::Voted { transaction, participant, yes } => {
                let votes = find_or_start(&mut transactions, transaction, place).votes.entry(participant).or_default();
                votes[usize::from(yes)].get_or_insert(place);
            }
            CommitmentEvent::Decided { transaction, participant, commit } => {
                let decision = Decision { place, who: participant, commit };
                find_or_start(&mut transactions, transaction, place).decisions.push(decision);
            }
            CommitmentEvent::Failed => failures.begin(place),
            CommitmentEvent::Healed => failures.end(place),
        }
    }
    (transactions, failures)
}

fn find_or_start(transactions: &mut BTreeMap<u64, Transaction>, name: u64, place: usize) -> &mut Transaction {
    transactions.entry(name).or_insert_with(|| Transaction { first: place, ..Transaction::default() })
}

/// The periods with failures, each from the first failure until all are repaired.
#[derive(Default)]
struct Failures {
    /// Indices of the first failure and of the repair.
    spans: Vec<(usize, Option<usize>)>,
}

impl Failures {
    fn begin(&mut self, place: usize) {
        if self.spans.last().is_none_or(|(_, healed)| healed.is_some()) {
            self.spans.push((place, None));
        }
    }

    fn end(&mut self, place: usize) {
        if let Some((_, healed)) = self.spans.last_mut() {
            healed.get_or_insert(place);
        }
    }

    /// Returns true if there was a failure at any time between two indices.
    fn touch(&self, from: usize, to: usize) -> bool {
        let over = self.spans.partition_point(|(_, healed)| healed.is_some_and(|healed| healed < from));
        self.spans.get(over).is_some_and(|(failed, _)| *failed < to)
    }

    /// Returns true if there are unrepaired failures at the end.
    fn last(&self) -> bool {
        self.spans.last().is_some_and(|(_, healed)| healed.is_none())
    }

    /// Returns the index of the last repair, unless failures followed.
    fn healed(&self) -> Option<usize> {
        self.spans.last().and_then(|(_, healed)| *healed)
    }
}

#[derive(Default)]
struct Transaction {
    /// Index of its first event.
    first: usize,
    began: Option<usize>,
    /// For each participant: the indices of its first no vote and its first yes vote.
    votes: BTreeMap<u32, [Option<usize>; 2]>,
    decisions: Vec<Decision>,
}

#[derive(Clone, Copy)]
struct Decision {
    place: usize,
    who: u32,
    commit: bool,
}

fn word(commit: bool) -> &'static str {
    if commit { "commit" } else { "abort" }
}

impl Transaction {
    fn begin(&mut self, place: usize, participants: &[u32]) {
        self.began.get_or_insert(place);
        for &participant in participants {
            self.votes.entry(participant).or_default();
        }
    }

    /// Returns the index of each participant's first decision.
    fn first_decisions(&self) -> BTreeMap<u32, usize> {
        let mut first = BTreeMap::new();
        for decision in &self.decisions {
            first.entry(decision.who).or_insert(decision.place);
        }
        first
    }

    /// The violations of AC1 to AC4.
    fn wrong_decisions(
        &self,
        failures: &Failures,
        name: &dyn Fn(u32) -> String,
    ) -> impl Iterator<Item = Breach> + use<> {
        [
            self.conflicting_decisions(name),
            self.reversed_decision(name),
            self.unjustified_commit(name),
            self.unjustified_abort(failures, name),
        ]
        .into_iter()
        .flatten()
    }

    fn conflicting_decisions(&self, name: &dyn Fn(u32) -> String) -> Option<Breach> {
        // Two decisions of the same node violate AC2, not AC1. So for each decision, two nodes that made it are kept.
        let mut known: [[Option<Decision>; 2]; 2] = Default::default();
        let (earlier, later) = self.decisions.iter().find_map(|later| {
            let opposite = known[usize::from(!later.commit)].into_iter().flatten().find(|other| other.who != later.who);
            let mine = &mut known[usize::from(later.commit)];
            match mine {
                [None, _] => mine[0] = Some(*later),
                [Some(first), None] if first.who != later.who => mine[1] = Some(*later),
                _ => {}
            }
            Some((opposite?, *later))
        })?;
        let sentence = format!(
            "{} decided to {} and {} to {}",
            name(earlier.who),
            word(earlier.commit),
            name(later.who),
            word(later.commit)
        );
        Some(Breach { rule: "AC1", entries: vec![earlier.place, later.place], sentence })
    }

    fn reversed_decision(&self, name: &dyn Fn(u32) -> String) -> Option<Breach> {
        let mut first: BTreeMap<u32, Decision> = BTreeMap::new();
        let (before, after) = self.decisions.iter().find_map(|decision| {
            let before = *first.entry(decision.who).or_insert(*decision);
            (before.commit != decision.commit).then_some((before, decision))
        })?;
        let (was, is) = (word(before.commit), word(after.commit));
        let sentence = format!("{} decided to {was} and later to {is}", name(before.who));
        Some(Breach { rule: "AC2", entries: vec![before.place, after.place], sentence })
    }

    fn unjustified_commit(&self, name: &dyn Fn(u32) -> String) -> Option<Breach> {
        let commit = self.decisions.iter().find(|decision| decision.commit)?;
        let is_right = |votes: &[Option<usize>; 2]| matches!(votes, [None, Some(yes)] if *yes < commit.place);
        let (voter, votes) = self.votes.iter().find(|(_, votes)| !is_right(votes))?;
        let (shows, why) = match *votes {
            [Some(no), _] => (Some(no), "voted no"),
            [None, Some(yes)] => (Some(yes), "voted only after that"),
            [None, None] => (self.began, "never voted"),
        };
        let mut entries: Vec<usize> = shows.into_iter().chain([commit.place]).collect();
        entries.sort_unstable();
        let sentence = format!("{} decided to commit, although {} {why}", name(commit.who), name(*voter));
        Some(Breach { rule: "AC3", entries, sentence })
    }

    fn unjustified_abort(&self, failures: &Failures, name: &dyn Fn(u32) -> String) -> Option<Breach> {
        let abort = self.decisions.iter().find(|decision| !decision.commit)?;
        if self.votes.is_empty() || failures.touch(self.first, abort.place) {
            return None;
        }
        let mut entries: Vec<usize> = vec![abort.place];
        for votes in self.votes.values() {
            let [None, Some(yes)] = *votes else { return None };
            entries.push(yes);
        }
        entries.sort_unstable();
        let sentence =
            format!("{} decided to abort, although all voted yes and there were no failures", name(abort.who));
        Some(Breach { rule: "AC4", entries, sentence })
    }

    fn missing_decision(&self, failures: &Failures) -> Option<Breach> {
        if failures.last() {
            return None;
        }
        let decided: BTreeSet<u32> = self.decisions.iter().map(|decision| decision.who).collect();
        let mut open = self.votes.iter().filter(|(who, _)| !decided.contains(who));
        let (who, votes) = open.next()?;
        let mut entries: Vec<usize> =
            self.began.into_iter().chain(votes.iter().flatten().copied()).chain(failures.healed()).collect();
        entries.sort_unstable();
        let after = if failures.healed().is_some() { "all failures were repaired" } else { "there were no failures" };
        let rest = match open.count() {
            0 => String::new(),
            more => format!("; {more} more had not decided either"),
        };
        let sentence = format!("participant {who} had not decided at the end of the trace, although {after}{rest}");
        Some(Breach { rule: "AC5", entries, sentence })
    }
}
