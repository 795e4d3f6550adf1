//! The facts from which a cause is proven: the operations of the anomaly with the nodes that answered them, the trace,
//! and the faults.

use std::cell::RefCell;
use std::collections::HashMap;

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Operation, Outcome};

use super::faults;
use crate::page::cycle;
use crate::page::roles::{Answer, answers};
use crate::page::text::{anomaly_words, counted, seconds};
use crate::record::{AnomalyRecord, FaultRecord, RunRecord};
use crate::trace::TraceLine;

pub struct Facts<'a> {
    pub record: &'a RunRecord,
    /// The anomaly that made the run fail.
    pub anomaly: &'a AnomalyRecord,
    /// The operations of the anomaly, in order of completion. For an anomaly inside the system, these are the
    /// operations of the first anomaly that clients saw.
    pub operations: Vec<Seen<'a>>,
    pub trace: &'a [TraceLine],
    /// The time at which the anomaly was complete, in simulated nanoseconds.
    pub at: u64,
    /// The events that prove the cause.
    pub cited: RefCell<Vec<&'a TraceLine>>,
    /// The numbers of the faults that the cause mentions.
    pub told: RefCell<Vec<u32>>,
}

/// Why a run failed.
pub struct Cause {
    /// The name of the failure, such as `Stale read`.
    pub title: String,
    /// The mistake inside the system, in one or two sentences.
    pub mistake: String,
}

impl Cause {
    pub fn new(title: impl Into<String>, mistake: String) -> Cause {
        Cause { title: title.into(), mistake }
    }
}

/// A node that took an exclusive role, such as `leader`.
pub struct Holder<'a> {
    pub time: u64,
    pub node: &'a str,
    pub role: &'a str,
    /// The term.
    pub epoch: u64,
    /// The word for it: `term` or `epoch`.
    pub unit: &'static str,
}

/// An operation of the anomaly.
pub struct Seen<'a> {
    pub operation: Operation<'a>,
    /// The node that answered.
    pub answer: Option<Answer<'a>>,
    /// The time of the completion, or of the invocation if there was none.
    pub time: u64,
}

impl Seen<'_> {
    /// Returns true if it changed something, and its client knows that.
    pub fn is_change(&self) -> bool {
        self.operation.outcome() == Outcome::Ok && !matches!(self.operation.function(), "read" | "get")
    }
}

impl<'a> Facts<'a> {
    /// Returns `None` for a run that didn't fail, and for a history file, which says nothing about nodes.
    pub fn of(record: &'a RunRecord, history: &'a History, trace: &'a [TraceLine]) -> Option<Facts<'a>> {
        if record.nodes.is_empty() {
            return None;
        }
        let anomaly = crate::page::verdict::failing(record)?;
        let visible = record.anomalies.iter().find(|seen| seen.claimed && !seen.operations.is_empty());
        let shown = if anomaly.operations.is_empty() { visible.unwrap_or(anomaly) } else { anomaly };
        let mut answers: HashMap<u64, Answer<'a>> = answers(trace);
        let mut operations: Vec<Seen<'a>> = history
            .operations()
            .filter(|operation| shown.operations.contains(&operation.index()))
            .map(|operation| Seen {
                operation,
                answer: answers.remove(&operation.index()),
                time: operation.completed_at().or(operation.invoked_at()).unwrap_or_default(),
            })
            .collect();
        operations.shared_sort_by_key(|seen| seen.time);
        let at = anomaly.at.unwrap_or(record.phases.ended);
        let (cited, told) = Default::default();
        Some(Facts { record, anomaly, operations, trace, at, cited, told })
    }

    /// A cause with the title of the anomaly.
    pub fn cause(&self, mistake: String) -> Cause {
        Cause { title: self.title(), mistake }
    }

    /// The name of the anomaly in plain words, such as `Stale read`.
    pub fn title(&self) -> String {
        match self.anomaly.name.as_str() {
            _ if cycle::path(self.anomaly).is_some() => "Impossible order".to_owned(),
            name => named(name).map(str::to_owned).unwrap_or_else(|| {
                // Rules are named after what should be.
                let is_rule = name == self.anomaly.breaks && self.anomaly.operations.is_empty();
                let words = anomaly_words(name);
                if is_rule { format!("Broken rule “{words}”") } else { capitalised(&words) }
            }),
        }
    }

    /// Records the events that prove a cause, so that the page can show them.
    pub fn cite<const N: usize>(&self, events: [&'a TraceLine; N]) {
        self.cited.replace(events.to_vec());
    }

    /// Records that the cause mentions a fault.
    pub fn tell(&self, fault: &FaultRecord) {
        self.told.borrow_mut().push(fault.id);
    }

    /// The events up to the anomaly.
    pub fn before(&self) -> &'a [TraceLine] {
        &self.trace[..self.trace.partition_point(|line| line.time <= self.at)]
    }

    /// The entries that nodes applied at the moment of the anomaly, and that its sentence names.
    pub fn applied(&self) -> impl DoubleEndedIterator<Item = &'a TraceLine> {
        let (at, sentence) = (self.anomaly.at, &self.anomaly.sentence);
        self.before().iter().filter(move |line| {
            let is_named = || line.number("index").is_some_and(|index| mentions(sentence, index));
            line.event == "applied" && Some(line.time) == at && is_named()
        })
    }

    /// The last answer of a node to an operation.
    pub fn answer_to(&self, operation: u64) -> Option<&'a TraceLine> {
        self.trace.iter().rfind(|line| line.event == "answered" && line.number("operation") == Some(operation))
    }

    /// The last operation of the anomaly, which is the one that shouldn't have been possible.
    pub fn last(&self) -> Option<&Seen<'a>> {
        self.operations.last()
    }

    /// The acknowledged writes of the anomaly that should have been seen, in order of completion. Those that wrote the
    /// old values do not count.
    pub fn writes(&self) -> impl Iterator<Item = &Seen<'a>> {
        let is_source = |seen: &Seen<'_>| self.anomaly.sources.contains(&seen.operation.index());
        self.operations.iter().filter(move |seen| seen.is_change() && !is_source(seen))
    }

    /// The start of the first operation.
    pub fn from(&self) -> u64 {
        let starts = self.operations.iter().filter_map(|seen| seen.operation.invoked_at());
        starts.min().unwrap_or(self.at)
    }

    /// Returns true if only one node at a time should have the role.
    pub fn is_exclusive(&self, role: &str) -> bool {
        self.record.roles.iter().any(|held| held == role)
    }

    /// The nodes that took an exclusive role before the anomaly, in order of time.
    pub fn holders(&self) -> impl Iterator<Item = Holder<'a>> {
        let roles = &self.record.roles;
        self.before().iter().filter(|line| line.event == "role").filter_map(move |line| {
            let role = line.text("role").filter(|role| roles.iter().any(|held| held == role))?;
            let (unit, epoch) = ["term", "epoch"].into_iter().find_map(|unit| Some((unit, line.number(unit)?)))?;
            Some(Holder { time: line.time, node: &line.node, role, epoch, unit })
        })
    }

    /// The faults that began before the anomaly.
    pub fn faults(&self) -> impl Iterator<Item = &'a FaultRecord> {
        let at = self.at;
        self.record.applied_faults.iter().filter(move |fault| fault.began.is_some_and(|began| began <= at))
    }

    /// Describes the faults during the last operation, or those before it: `while n2 was cut off`. If the failure may not
    /// need them, only a few that were active are worth a word.
    pub fn circumstances(&self) -> Option<String> {
        let last = self.last()?;
        let is_active = |fault: &&FaultRecord| fault.ended.is_none() || fault.ended >= last.operation.invoked_at();
        let (active, ended): (Vec<&FaultRecord>, Vec<&FaultRecord>) = self.faults().partition(is_active);
        if !self.record.is_minimal() && (active.is_empty() || active.len() > faults::MOST) {
            return None;
        }
        let active = faults::clauses(&active, self.record).map(|active| format!("while {active}"));
        active.or_else(|| faults::clauses(&ended, self.record).map(|ended| format!("after {ended}")))
    }

    /// Describes the first restart of a node in a time range: `lost power at 0.300 s`. Returns `None` if there was none.
    pub fn restart(&self, node: &str, from: u64, to: u64) -> Option<String> {
        let is_it =
            |line: &&TraceLine| line.event == "stopped" && line.node == node && (from..=to).contains(&line.time);
        let time = self.trace.iter().find(is_it)?.time;
        let why = self.faults().find(|fault| {
            let is_struck = fault.targets.iter().any(|target| target == node);
            is_struck
                && fault.began <= Some(time)
                && fault.ended.is_none_or(|ended| ended >= time)
                && faults::stops(fault)
        });
        if let Some(fault) = why {
            self.tell(fault);
        }
        let how = match why.map(|fault| &*fault.kind) {
            Some("power-loss") => "lost power",
            Some("wipe") => "lost its disk",
            Some("upgrade") => "was upgraded",
            Some("rollback") => "was rolled back",
            Some(_) => "crashed",
            None => "restarted",
        };
        let is_loss =
            |line: &&TraceLine| line.event == "lost-power" && line.node == node && line.time.abs_diff(time) < 1_000_000;
        let lost = self.trace.iter().find(is_loss).and_then(|line| line.number("bytes")).filter(|bytes| *bytes > 0);
        let were = if lost == Some(1) { "was" } else { "were" };
        let lost = lost.map(|bytes| format!(" ({} {were} not yet on disk)", counted(bytes, "byte")));
        let lost = lost.unwrap_or_default();
        Some(format!("{how} at {} s{lost}", seconds(time)))
    }

    /// Returns true if the node's process stopped in a time range.
    pub fn stopped(&self, node: &str, from: u64, to: u64) -> bool {
        self.trace.iter().any(|line| line.event == "stopped" && line.node == node && (from..=to).contains(&line.time))
    }
}

/// Names a failure for readers who don't know the names of the rules, or those from the literature.
fn named(anomaly: &str) -> Option<&'static str> {
    Some(match anomaly {
        "G0" => "Dirty write",
        "G1a" => "Aborted read",
        "G1b" => "Intermediate read",
        "loss-bounded" | "copied-writes-kept" | "shown-writes-kept" | "writes-kept" | "commits-kept" => "Lost writes",
        "one-primary" => "Two primaries",
        "votes" => "Wrong election",
        "election-safety" => "Two leaders",
        "leader-completeness" => "Leader without committed data",
        "agreement" => "Agreement violated",
        "log-matching" => "Logs differ",
        "state-machine-safety" => "Different changes applied",
        "strong-convergence" => "Replicas differ",
        "commitment" => "Wrong majority",
        "persistent-state" => "Forgotten promise",
        "current-reads" => "Stale read",
        "stable-answers" => "Answered too early",
        "deletions-kept" => "Deleted value came back",
        "cache-coherence" => "Stale cache",
        "locks-kept" => "Lock released too early",
        "atomic-commitment" => "Half-committed transaction",
        "sagas-whole" => "Half-undone order",
        "validity" => "Invented request",
        "applies-in-order" => "Entry left out",
        "prefix-reads" => "Read of a wrong state",
        "features-known" => "New feature used too early",
        "later-writes-win" => "Newer write lost",
        "successor-waits" | "one-holder" => "Two holders of a lock",
        "one-side-lives" => "Both sides cut off",
        "tokens-grow" => "Token given twice",
        "fenced" => "Former holder not stopped",
        "panic" | "failure" => "Crash",
        "no-recovery" => "No recovery",
        "causes-first" => "Effect before its cause",
        "concurrency-shown" => "False order of events",
        "near-time" => "Clock far ahead",
        "retries-spread" => "Retries all at once",
        "retries-bounded" => "Too many retries",
        "breaker-opens" => "Circuit breaker let too much through",
        "canary-withdrawn" => "Bad release kept in use",
        "deadline-kept" => "Work after its deadline",
        "charged-once" => "Charged twice",
        _ => return None,
    })
}

/// Returns true if a sentence contains the number as a word.
pub fn mentions(sentence: &str, number: u64) -> bool {
    let number = number.to_string();
    sentence.split(|character: char| !character.is_ascii_alphanumeric()).any(|word| word == number)
}

pub fn capitalised(words: &str) -> String {
    let mut characters = words.chars();
    characters.next().map_or_else(String::new, |first| first.to_uppercase().chain(characters).collect())
}

/// Returns small numbers as words: `three`.
pub fn counted_in_words(number: usize) -> String {
    const WORDS: [&str; 8] = ["two", "three", "four", "five", "six", "seven", "eight", "nine"];
    let word = number.checked_sub(2).and_then(|at| WORDS.get(at));
    word.map_or_else(|| number.to_string(), |word| (*word).to_owned())
}

/// Example: `entry 3` or `entries 3 to 5`.
pub fn counted_range(one: &str, many: &str, from: u64, to: u64) -> String {
    if from == to { format!("{one} {from}") } else { format!("{many} {from} to {to}") }
}
