//! Verdicts: a guarantee holds, is violated, or could not be decided within the budget.

use std::time::Instant;

use shakedown_history::internal::Unjudged;

use crate::History;
use crate::history::{EventPosition, NEVER, OperationId, Outcome};

/// The outcome of checking a history against one guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history satisfies the guarantee.
    Valid,
    /// The history violates the guarantee, and these anomalies prove it. Never empty.
    Invalid(Vec<Anomaly>),
    /// The search ended before it reached a decision.
    Unknown(Undecided),
}

impl Verdict {
    /// The verdict in place of a pass that did not judge this part.
    pub(crate) fn without(part: &Unjudged) -> Verdict {
        Verdict::Unknown(Undecided { reason: format!("{}; `check_file` judges all parts of a file", part.reason) })
    }

    /// A pass does not stand if the reader had to leave out a condition or a result.
    pub(crate) fn unless_dropped(self, history: &History) -> Verdict {
        match history.unjudged() {
            Some(part) if part.is_dropped && self == Verdict::Valid => Verdict::without(part),
            _ => self,
        }
    }

    /// A pass of a session's guarantee does not stand if the calls of a client have no order.
    pub(crate) fn require_sessions(&mut self, history: &History) {
        if let (Verdict::Valid, Some(overlap)) = (&self, history.overlap()) {
            *self =
                Verdict::Unknown(Undecided { reason: format!("{overlap}, so the order of its session is unknown") });
        }
    }

    /// The verdict as one word: `valid`, `invalid` or `unknown`.
    pub fn word(&self) -> &'static str {
        match self {
            Verdict::Valid => "valid",
            Verdict::Invalid(_) => "invalid",
            Verdict::Unknown(_) => "unknown",
        }
    }

    /// The anomalies of an invalid verdict, otherwise none.
    pub fn anomalies(&self) -> &[Anomaly] {
        match self {
            Verdict::Invalid(anomalies) => anomalies,
            Verdict::Valid | Verdict::Unknown(_) => &[],
        }
    }
}

/// A violation, and the operations that prove it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Anomaly {
    /// The name used in the literature: `stale-read`.
    pub name: &'static str,
    /// A minimal set of operations, in invocation order, that have no legal order, whichever other operations took
    /// effect. Removing any one of them leaves a legal order, unless [`unreduced`](Anomaly::unreduced) is set. For
    /// containers, each element appears with both its insertion and its removal. For stores such as etcd, it is the first
    /// operation that no legal order of all the others explains, or a stale answer and the answers that it contradicts.
    pub proof: Vec<OperationId>,
    /// True if minimising the proof ran out of budget, so it may hold more operations than necessary.
    pub unreduced: bool,
    /// The operations that wrote the values which the proof observes. A source may also be part of the proof, but is
    /// never to blame. Among the other operations of the proof, the last to complete is the wrong one.
    pub sources: Vec<OperationId>,
    /// A one-sentence summary.
    pub sentence: String,
    /// The reasons why no order is legal, one sentence per step.
    pub why: Vec<String>,
    /// For a cycle: its ordering constraints, each with its reason.
    pub edges: Vec<Edge>,
    /// For registers: the two zones that conflict, if that is the cause.
    pub zones: Option<[Zone; 2]>,
    /// The longest legal orders of the shown operations, each with the reason why it cannot be extended. Each is part
    /// of a legal order of the whole object. At most eight, and none if finding one takes too long.
    pub orders: Vec<PartialOrder>,
    /// A completion such that the history up to and including it has no legal order, if the search found one.
    pub impossible_by: Option<EventPosition>,
}

/// An ordering constraint between two operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edge {
    /// The earlier operation.
    pub from: OperationId,
    /// The later operation.
    pub to: OperationId,
    /// The dependency: `ww`, `wr`, `rw`, `process` or `realtime`.
    pub kind: &'static str,
    /// The reason, in one sentence.
    pub reason: String,
}

/// The interval in which a register must have held a value, or could have held it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zone {
    /// The value. If `cas` replaced it immediately by other values, the first of them.
    pub value: String,
    /// True for a forward zone: the register held the value from `from` to `to` without a gap. Otherwise a backward
    /// zone: all operations on the value can take effect at one instant between the two.
    pub forward: bool,
    /// The first event, or `None` for the start of the history.
    pub from: Option<EventPosition>,
    /// The last event, or `None` for the end of the history.
    pub to: Option<EventPosition>,
    /// The operations that these events belong to, if any.
    pub operations: Vec<OperationId>,
    /// A one-sentence description of the zone.
    pub sentence: String,
}

/// A legal order of some operations that cannot be extended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartialOrder {
    /// The shown operations that have taken effect, in order. If another one has left the state, it is listed too.
    pub taken: Vec<OperationId>,
    /// A description of the state after them.
    pub state: String,
    /// The operation of the proof that is left, and why it is not legal.
    pub refused: Vec<(OperationId, String)>,
}

impl Anomaly {
    /// Proof and sources, in invocation order.
    pub fn operations(&self) -> Vec<OperationId> {
        let mut all = [self.proof.as_slice(), &self.sources].concat();
        all.sort_unstable();
        all.dedup();
        all
    }

    /// The event that completes the anomaly: the last one of its proof.
    pub(crate) fn end(&self, history: &History) -> EventPosition {
        let ends = self.proof.iter().map(|id| history.operation(*id)).map(|operation| match operation.outcome() {
            Outcome::Ok => operation.completed(),
            Outcome::Fail | Outcome::Info => operation.invoked(),
        });
        ends.max().unwrap_or(NEVER)
    }
}

/// The reason why a search ended without a decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Undecided {
    /// The exhausted limit, the progress so far, and how to get a verdict.
    pub reason: String,
}

/// Limits on the cost of a search.
///
/// Limits on configurations and bytes give the same verdict on every machine. A deadline does not, so the
/// [default](Budget::default) has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The number of configurations (a prefix of the history, a set of open operations, a state) that a search may
    /// remember. Each takes 25 bytes if at most 64 operations are open at once, plus a quarter of a byte for each
    /// further one. A search visits a few million per second.
    pub configurations: u64,
    /// The memory limit in bytes, shared by all searches that run concurrently.
    pub bytes: Option<u64>,
    /// The time at which to stop searching.
    pub deadline: Option<Instant>,
    /// The number of objects to check in parallel, by default the number of cores. Verdicts do not depend on it.
    pub threads: Option<usize>,
}

impl Budget {
    /// Limits the number of configurations, but not memory or time.
    pub const fn of_configurations(configurations: u64) -> Budget {
        Budget { configurations, bytes: None, deadline: None, threads: None }
    }
}

impl Default for Budget {
    /// 5 million configurations and 1 GiB, which takes a few seconds at most. Valid histories of 100,000 operations
    /// need less than a tenth of that.
    fn default() -> Budget {
        Budget { bytes: Some(1 << 30), ..Budget::of_configurations(5_000_000) }
    }
}
