//! Facts about a run that several sections of its page need.

use std::collections::HashMap;

use super::picture::{self, Scene};
use super::roles::{self, Answer, Band};
use super::text::visible;
use super::witness::Witness;
use super::{NO_RECOVERY, RunPage, sentences, verdict};
use crate::cause;
use crate::record::{AnomalyRecord, VerdictWord};
use crate::trace::TraceLine;
use crate::transactions::{Blocked, Transaction, longest_blocked, transactions};

/// The shortest time, in nanoseconds, after which a passing page mentions a blocked transaction.
const LONG_BLOCK: u64 = 100_000_000;

pub struct Analysis<'a> {
    pub page: RunPage<'a>,
    /// The anomaly that made the run fail.
    pub failing: Option<&'a AnomalyRecord>,
    /// The cause of the failure in a few sentences.
    pub cause: Option<String>,
    /// The events that prove the cause. `None` if no cause is proven.
    pub cited: Option<Vec<&'a TraceLine>>,
    /// The answering nodes, by operation index.
    pub answers: HashMap<u64, Answer<'a>>,
    /// The roles of the nodes.
    pub bands: Vec<(&'a str, Vec<Band<'a>>)>,
    pub transactions: Vec<Transaction<'a>>,
    /// The latest time on the page, in simulated nanoseconds.
    pub end: u64,
}

/// The anomalies of a run that have operations or a time.
pub struct Witnesses<'a> {
    /// The failure comes first. The others follow in the order of the record.
    pub anomalies: Vec<&'a AnomalyRecord>,
    /// The witness of each anomaly. The address of the first one is `#w=1`.
    pub all: Vec<Witness>,
    has_main: bool,
}

impl Witnesses<'_> {
    pub fn first(&self) -> Option<&Witness> {
        self.all.first()
    }

    /// Returns the witness of the failure.
    pub fn main(&self) -> Option<&Witness> {
        self.first().filter(|_| self.has_main)
    }
}

impl<'a> Analysis<'a> {
    pub fn of(page: RunPage<'a>) -> Analysis<'a> {
        let RunPage { record, history, trace, .. } = page;
        let end = end(&page);
        Analysis {
            page,
            failing: verdict::failing(record),
            // Records written by earlier versions don't contain the cause.
            cause: record.cause.as_deref().map(visible).or_else(|| cause::sentence(record, history, trace)),
            cited: cause::events(record, history, trace),
            answers: roles::recorded_answers(history).chain(roles::answers(trace)).collect(),
            bands: roles::bands(record, trace, end),
            transactions: transactions(trace),
            end,
        }
    }

    /// Finds the operations of all anomalies.
    pub fn witnesses(&self) -> Witnesses<'a> {
        let RunPage { record, history, .. } = self.page;
        let is_failing = |anomaly: &AnomalyRecord| self.failing.is_some_and(|failing| std::ptr::eq(failing, anomaly));
        let others = record.anomalies.iter().filter(|anomaly| !is_failing(anomaly));
        let (anomalies, mut all): (Vec<&AnomalyRecord>, Vec<Witness>) = self
            .failing
            .into_iter()
            .chain(others)
            .filter_map(|anomaly| Some((anomaly, Witness::of(anomaly, history, &self.answers)?)))
            .unzip();
        let has_main = anomalies.first().is_some_and(|first| is_failing(first));
        if has_main {
            let times = self.cause.as_deref().map(sentences::times).unwrap_or_default();
            let main = all.remove(0).centred(&self.mistake()).telling(&times);
            all.insert(0, main);
        }
        Witnesses { anomalies, all, has_main }
    }

    /// Returns the events of the mistake: those that prove the cause, or else the one at which the anomaly began.
    pub fn mistake(&self) -> Vec<&'a TraceLine> {
        match &self.cited {
            Some(cited) if !cited.is_empty() => cited.clone(),
            _ => self.failing.and_then(|failing| beginning(&self.page, failing)).into_iter().collect(),
        }
    }

    /// Returns the transaction that was blocked for the longest time in a run that passed, if that time is worth
    /// mentioning.
    pub fn blocked(&self) -> Option<Blocked<'_, 'a>> {
        let is_valid = self.page.record.verdict == VerdictWord::Valid;
        longest_blocked(&self.transactions, self.page.trace, self.end)
            .filter(|blocked| is_valid && blocked.lasted >= LONG_BLOCK)
    }

    /// Returns the data that the charts show around the operations.
    pub fn scene(&self) -> Scene<'_> {
        let named = self.cause.as_deref().and_then(|cause| named(&self.transactions, cause));
        Scene {
            record: self.page.record,
            history: self.page.history,
            bands: &self.bands,
            trace: self.page.trace,
            transactions: &self.transactions,
            transaction: named.or_else(|| self.blocked().map(|blocked| blocked.transaction)),
            events: &[],
            cited: &[],
            end: self.end,
            first: true,
        }
    }
}

/// Returns the event at which an anomaly began that was only found later: the last one before clients got no more
/// answers, or for an anomaly found at the end of the run, the one at which a planted defect first took effect.
fn beginning<'a>(page: &RunPage<'a>, anomaly: &AnomalyRecord) -> Option<&'a TraceLine> {
    let RunPage { record, history, trace, .. } = *page;
    if anomaly.name == NO_RECOVERY {
        let last = picture::last_answer(history)?;
        return trace[..trace.partition_point(|line| line.time <= last)].last();
    }
    let is_late = anomaly.operations.is_empty() && anomaly.at >= Some(record.phases.ended);
    trace.iter().find(|line| line.event == "defect-bit").filter(|_| is_late)
}

/// Returns the transaction that a sentence mentions by its short name.
fn named<'t, 'a>(transactions: &'t [Transaction<'a>], sentence: &str) -> Option<&'t Transaction<'a>> {
    let mut words = sentence.split(|character: char| !character.is_ascii_alphanumeric());
    words.find_map(|word| {
        let number: usize = word.strip_prefix('T')?.parse().ok()?;
        transactions.get(number.checked_sub(1)?)
    })
}

fn end(page: &RunPage<'_>) -> u64 {
    let operations =
        page.history.operations().filter_map(|operation| operation.completed_at().max(operation.invoked_at())).max();
    let trace = page.trace.last().map(|line| line.time);
    page.record.phases.ended.max(operations.unwrap_or(0)).max(trace.unwrap_or(0))
}
