//! Facts about a run that several sections of its page need.

use std::collections::HashMap;

use super::picture::{self, Scene};
use super::{NO_RECOVERY, RunPage};
use crate::explain::diagram::Diagram;
use crate::explain::explanation::Explanation;
use crate::explain::roles::{self, Answer, Band};
use crate::explain::transactions::{Blocked, Transaction, longest_blocked, transaction_of, transactions};
use crate::explain::verdict;
use crate::explain::witness::Witness;
use crate::record::trace::TraceLine;
use crate::record::{AnomalyRecord, VerdictWord};

/// The shortest time, in nanoseconds, after which a passing page mentions a blocked transaction.
const LONG_BLOCK: u64 = 100_000_000;

pub(crate) struct Analysis<'a> {
    pub page: RunPage<'a>,
    /// The anomaly that made the run fail.
    pub failing: Option<&'a AnomalyRecord>,
    /// `None` if the run didn't fail, and for a history file.
    pub explanation: Option<&'a Explanation>,
    /// The answering nodes, by operation index.
    pub answers: HashMap<u64, Answer<'a>>,
    /// The roles of the nodes.
    pub bands: Vec<(&'a str, Vec<Band<'a>>)>,
    pub transactions: Vec<Transaction<'a>>,
    /// The latest time on the page, in simulated nanoseconds.
    pub end: u64,
}

/// The anomalies of a run that have operations or a time.
pub(crate) struct Witnesses<'a> {
    /// The failure comes first. The others follow in the order of the record.
    pub anomalies: Vec<&'a AnomalyRecord>,
    /// The witness of each anomaly. The address of the first one is `#w=1`.
    pub all: Vec<Witness>,
    has_main: bool,
}

impl Witnesses<'_> {
    pub(crate) fn first(&self) -> Option<&Witness> {
        self.all.first()
    }

    /// Returns the witness of the failure, or for a real run without one, of its first anomaly.
    pub(crate) fn main(&self) -> Option<&Witness> {
        self.first().filter(|_| self.has_main)
    }
}

impl<'a> Analysis<'a> {
    pub(crate) fn new(page: RunPage<'a>, explanation: Option<&'a Explanation>) -> Analysis<'a> {
        let RunPage { record, history, trace, .. } = page;
        let end = end(&page);
        let mut answers: HashMap<_, _> = roles::recorded_answers(history).chain(roles::answers(trace)).collect();
        // A client reports the name in a reply, which a faulty node can forge.
        for (operation, node) in explanation.iter().flat_map(|all| &all.diagram).flat_map(Diagram::senders_of_results) {
            if answers.get(&operation).is_none_or(|answer| answer.node != node) {
                answers.insert(operation, Answer { node, role: None, epoch: None });
            }
        }

        Analysis {
            page,
            failing: verdict::failing(record),
            explanation,
            answers,
            bands: roles::bands(record, trace, end),
            transactions: transactions(trace, explanation),
            end,
        }
    }

    /// Finds the operations of all anomalies.
    pub(crate) fn witnesses(&self) -> Witnesses<'a> {
        let RunPage { record, history, .. } = self.page;
        let is_failing = |anomaly: &AnomalyRecord| self.failing.is_some_and(|failing| std::ptr::eq(failing, anomaly));
        let others = record.anomalies.iter().filter(|anomaly| !is_failing(anomaly));
        // The anomaly that fails the run comes first.
        let (anomalies, mut all): (Vec<&AnomalyRecord>, Vec<Witness>) = self
            .failing
            .into_iter()
            .chain(others)
            .filter_map(|anomaly| Some((anomaly, Witness::new(anomaly, history, &self.answers)?)))
            .unzip();

        // Users run a weak mode of a real server in order to see what it allows.
        let shows_allowed = self.failing.is_none() && record.has_programs();
        let has_main = anomalies.first().is_some_and(|first| is_failing(first) || shows_allowed);
        if has_main {
            let main = all.remove(0).centred(self.mistake()).including(&self.needed_faults());
            all.insert(0, main);
        }
        Witnesses { anomalies, all, has_main }
    }

    /// The event that broke an invariant.
    pub(crate) fn trigger(&self) -> Option<&'a TraceLine> {
        self.explanation?.cause.trigger.as_ref()
    }

    /// Returns the event of the mistake: the one that broke an invariant, or the last one before clients got no more
    /// answers.
    pub(crate) fn mistake(&self) -> Option<&'a TraceLine> {
        let RunPage { history, trace, .. } = self.page;
        self.trigger().or_else(|| {
            let last =
                picture::last_answer(history).filter(|_| self.failing.is_some_and(|it| it.name == NO_RECOVERY))?;
            trace[..trace.partition_point(|line| line.time <= last)].last()
        })
    }

    /// The starts of the faults of a reduced run.
    pub(crate) fn needed_faults(&self) -> Vec<u64> {
        let record = self.page.record;
        record.applied_faults.iter().filter(|_| record.is_reduced()).filter_map(|fault| fault.began).collect()
    }

    /// Returns the transaction that was blocked for the longest time in a run that passed, if that time is worth
    /// mentioning.
    pub(crate) fn blocked(&self) -> Option<Blocked<'_, 'a>> {
        let is_valid = self.page.record.verdict == VerdictWord::Valid && self.failing.is_none();
        longest_blocked(&self.transactions, self.page.trace, self.end)
            .filter(|blocked| is_valid && blocked.lasted >= LONG_BLOCK)
    }

    /// Returns the data that the charts show around the operations.
    pub(crate) fn scene(&self) -> Scene<'_> {
        let named = self.trigger().and_then(|trigger| transaction_of(trigger, &self.transactions));
        Scene {
            record: self.page.record,
            history: self.page.history,
            bands: &self.bands,
            trace: self.page.trace,
            transactions: &self.transactions,
            transaction: named.or_else(|| self.blocked().map(|blocked| blocked.transaction)),
            events: &[],
            end: self.end,
            first: true,
        }
    }
}

fn end(page: &RunPage<'_>) -> u64 {
    let operations =
        page.history.operations().filter_map(|operation| operation.completed_at().max(operation.invoked_at())).max();
    let trace = page.trace.last().map(|line| line.time);
    page.record.phases.ended.max(operations.unwrap_or(0)).max(trace.unwrap_or(0))
}
