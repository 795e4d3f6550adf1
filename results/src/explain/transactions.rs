//! The transactions of a run, as reported by the nodes of an atomic commitment protocol.
//!
//! ```text
//!   collects           the coordinator asks the participants for their votes
//!   voted vote=yes     a participant is prepared, and in doubt from now on
//!   decided outcome=…  the coordinator decides
//!   ended outcome=…    a participant commits or aborts
//! ```

use crate::explain::explanation::Explanation;
use crate::text::{listed, visible};
use std::collections::HashMap;

use crate::record::trace::TraceLine;

/// A transaction with the events of all nodes.
pub(crate) struct Transaction<'a> {
    /// The identifier in the trace.
    pub id: u64,
    /// Identifiers are long, so a transaction has the number of its operation, or else its position: `#5`, `T1`.
    pub name: String,
    /// The node that collected the votes or decided.
    pub coordinator: Option<&'a str>,
    /// In order of time.
    pub steps: Vec<Step<'a>>,
}

/// A time range in which a node kept its state of a transaction.
pub(crate) struct Stretch {
    /// In simulated nanoseconds.
    pub from: u64,
    /// `None` until the end of the run.
    pub to: Option<u64>,
    pub words: String,
    /// The CSS class.
    pub class: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Step<'a> {
    /// In simulated nanoseconds.
    pub time: u64,
    pub node: &'a str,
    pub kind: StepKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepKind {
    /// The coordinator asked for votes.
    Collects,
    /// True for a vote to commit.
    Voted(bool),
    /// The participant was still waiting for the decision, possibly after a restart.
    InDoubt,
    /// The coordinator's decision, true for commit.
    Decided(bool),
    /// The participant's end of the transaction, true for commit.
    Ended(bool),
}

/// Returns all transactions.
pub(crate) fn transactions<'a>(trace: &'a [TraceLine], explanation: Option<&Explanation>) -> Vec<Transaction<'a>> {
    let new_transaction = |id, name| Transaction { id, name, coordinator: None, steps: Vec::new() };
    let named = explanation.iter().flat_map(|explanation| &explanation.transactions);
    let mut found = Vec::from_iter(named.map(|(id, name)| new_transaction(*id, visible(name))));
    let mut places: HashMap<u64, usize> = found.iter().map(|transaction| transaction.id).zip(0..).collect();

    for line in trace {
        let Some(id) = line.number("transaction") else { continue };
        let commits = || line.text("outcome") == Some("commit");
        let kind = match line.event.as_str() {
            "collects" => StepKind::Collects,
            // A read-only participant does not wait for the decision.
            "voted" if line.text("vote") == Some("read-only") => continue,
            "voted" => StepKind::Voted(line.text("vote") != Some("no")),
            "in-doubt" | "recovered-prepared" => StepKind::InDoubt,
            "decided" => StepKind::Decided(commits()),
            "ended" => StepKind::Ended(commits()),
            _ => continue,
        };

        // A transaction that the explanation does not name is numbered: `T1`, `T2`.
        let place = *places.entry(id).or_insert_with(|| {
            found.push(new_transaction(id, format!("T{}", found.len() + 1)));
            found.len() - 1
        });
        let transaction = &mut found[place];
        if matches!(kind, StepKind::Collects | StepKind::Decided(_)) {
            transaction.coordinator.get_or_insert(&line.node);
        }
        transaction.steps.push(Step { time: line.time, node: &line.node, kind });
    }
    found
}

/// Returns the transaction that an event is about.
pub(crate) fn transaction_of<'t, 'a>(line: &TraceLine, all: &'t [Transaction<'a>]) -> Option<&'t Transaction<'a>> {
    let id = line.number("transaction")?;
    all.iter().find(|transaction| transaction.id == id && !transaction.steps.is_empty())
}

/// Gives transactions their short names in the texts of a system.
pub(crate) struct ShortNames(HashMap<u64, String>);

impl ShortNames {
    pub(crate) fn new(all: &[Transaction<'_>]) -> ShortNames {
        ShortNames(all.iter().map(|transaction| (transaction.id, transaction.name.clone())).collect())
    }

    /// Replaces each identifier that follows the word `transaction`, or is too long to be any other number.
    pub(crate) fn apply(&self, text: &str) -> String {
        if self.0.is_empty() {
            return text.to_owned();
        }

        let mut named = String::with_capacity(text.len());
        let mut previous = "";
        for piece in text.split_inclusive(|c: char| !c.is_alphanumeric()) {
            let word = piece.trim_end_matches(|c: char| !c.is_alphanumeric());
            let is_certain = |id: &u64| *id > u32::MAX.into() || matches!(previous, "transaction" | "prepared");
            let name = word.parse().ok().filter(is_certain).and_then(|id| self.0.get(&id));

            named.extend([name.map_or(word, String::as_str), &piece[word.len()..]]);
            previous = word;
        }
        named
    }
}

/// A transaction whose participants waited for a stopped coordinator.
pub(crate) struct Blocked<'t, 'a> {
    pub transaction: &'t Transaction<'a>,
    coordinator: &'a str,
    waiting: Vec<&'a str>,
    /// In nanoseconds.
    pub lasted: u64,
}

/// Returns the transaction that was blocked for the longest time, if any was.
pub(crate) fn longest_blocked<'t, 'a>(
    transactions: &'t [Transaction<'a>],
    trace: &[TraceLine],
    end: u64,
) -> Option<Blocked<'t, 'a>> {
    let stops: Vec<&TraceLine> = trace.iter().filter(|line| line.event == "stopped").collect();
    transactions.iter().filter_map(|transaction| transaction.blocked(&stops, end)).max_by_key(|blocked| blocked.lasted)
}

impl Blocked<'_, '_> {
    /// Example: `T1 was blocked for 526 ms: its coordinator n1 stopped before it had decided, and n2 and n3 kept their
    /// locks.`
    pub(crate) fn sentence(&self) -> String {
        let Blocked { transaction, coordinator, waiting, lasted } = self;
        format!(
            "{} was blocked for {} ms: its coordinator {coordinator} stopped before it had decided, and {} kept {} locks.",
            transaction.name,
            lasted / 1_000_000,
            listed(waiting),
            if waiting.len() == 1 { "its" } else { "their" },
        )
    }
}

impl<'a> Transaction<'a> {
    /// Returns the times between which its chart shows what happened: from its first step to the anomaly, or to its last
    /// step if the time of the anomaly is unknown. Some time follows, so that there is room for the outcomes.
    pub(crate) fn span(&self, at: Option<u64>) -> (u64, u64) {
        let [first, last] = [self.steps.first(), self.steps.last()].map(|step| step.map_or(0, |step| step.time));
        let end = at.unwrap_or(last).max(first);
        (first, end + (end - first) / 5)
    }

    /// Returns the nodes that took a step, without repetitions.
    pub(crate) fn nodes(&self, kind: StepKind) -> Vec<&'a str> {
        let mut nodes = Vec::new();
        for step in self.steps.iter().filter(|step| step.kind == kind) {
            if !nodes.contains(&step.node) {
                nodes.push(step.node);
            }
        }
        nodes
    }

    /// The wait lasts from a stop of the coordinator before its decision, until the last prepared participant ends.
    fn blocked(&self, stops: &[&TraceLine], end_of_run: u64) -> Option<Blocked<'_, 'a>> {
        let coordinator = self.coordinator?;
        let decision = self.steps.iter().find(|step| matches!(step.kind, StepKind::Decided(_)));
        let undecided = self.steps.first()?.time..decision.map_or(end_of_run, |step| step.time);
        let stop = stops.iter().find(|line| line.node == coordinator && undecided.contains(&line.time))?;

        let mut waiting = self.nodes(StepKind::Voted(true));
        waiting.retain(|node| *node != coordinator);

        let last_end = waiting.iter().map(|node| self.ended_at(node).unwrap_or(end_of_run)).max()?;
        let lasted = last_end.checked_sub(stop.time)?;
        Some(Blocked { transaction: self, coordinator, waiting, lasted })
    }

    fn ended_at(&self, node: &str) -> Option<u64> {
        let end = self.steps.iter().find(|step| step.node == node && matches!(step.kind, StepKind::Ended(_)))?;
        Some(end.time)
    }

    /// Returns the states of each participant, and those of the coordinator before them.
    pub(crate) fn lanes(&self, trace: &[TraceLine]) -> Vec<(String, Vec<Stretch>)> {
        let mut lanes: Vec<(String, Vec<Stretch>)> = Vec::new();
        for step in &self.steps {
            let label = match step.kind {
                StepKind::Collects | StepKind::Decided(_) => format!("{} decides", step.node),
                _ => step.node.to_owned(),
            };
            let stretch = self.stretch_from(step);
            match lanes.iter_mut().find(|(known, _)| *known == label) {
                Some((_, stretches)) => continue_lane(stretches, stretch),
                None => lanes.push((label, vec![stretch])),
            }
        }

        // A process that stops isn't in doubt until it restores the transaction.
        for (label, stretches) in &mut lanes {
            let node = label.split(' ').next().unwrap_or_default();
            for stretch in stretches.iter_mut().filter(|stretch| stretch.class == "candidate") {
                stretch.end_at_stop(node, trace);
            }
        }
        lanes
    }

    fn stretch_from(&self, step: &Step<'_>) -> Stretch {
        let (words, class) = match step.kind {
            StepKind::Collects => (format!("{}: asks for votes", self.name), "candidate"),
            StepKind::Decided(true) => ("commit".to_owned(), "leader"),
            StepKind::Decided(false) => ("abort".to_owned(), "aborted"),
            StepKind::Voted(true) | StepKind::InDoubt => ("voted yes, in doubt".to_owned(), "candidate"),
            StepKind::Voted(false) => ("voted no".to_owned(), "aborted"),
            StepKind::Ended(true) => ("committed".to_owned(), "leader"),
            StepKind::Ended(false) => ("aborted".to_owned(), "aborted"),
        };
        Stretch { from: step.time, to: None, words, class }
    }
}

/// Ends the last stretch of a lane where the next one begins, unless the state stays the same.
fn continue_lane(stretches: &mut Vec<Stretch>, next: Stretch) {
    if let Some(last) = stretches.last_mut() {
        if last.words == next.words {
            return;
        }
        last.to = Some(next.from);
    }
    stretches.push(next);
}

impl Stretch {
    fn end_at_stop(&mut self, node: &str, trace: &[TraceLine]) {
        let stop = trace.iter().find(|line| line.event == "stopped" && line.node == node && line.time >= self.from);
        if let Some(stop) = stop
            && self.to.is_none_or(|to| stop.time < to)
        {
            self.to = Some(stop.time);
        }
    }
}
