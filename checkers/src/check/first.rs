//! The **first violation** in a history, and all operations that are wrong. Use it to find out when a failure began.
//!
//! ```text
//!   write 1   write 2   read → 1   write 3   read → 1
//!                         ▲ first violation    ▲ a checker may report this one
//! ```
//!
//! *Method:* every prefix of a linearizable history is linearizable, and the same is true of transactions and sessions.
//! So a binary search over prefixes finds the first violation. To find all violations, the operation that completed the
//! first one is then treated as having an unknown outcome, and the search repeats. Registers and queues are searched
//! one object at a time. *Cost:* one more check for a single violation, a few for each further one. Stale reads of
//! registers, and reads that break the rule of a workload, are all found in one pass before.

use rustc_hash::FxHashSet;

use crate::History;
use crate::history::{EventPosition, Operation, OperationId, Outcome, ValueId};
use crate::invariants::{self, Invariant};
use crate::levels::Level;
use crate::model::set::elements;
use crate::model::{ModelKind, ModelName};
use crate::sorting::SharedSort;
use crate::verdict::{Anomaly, Budget, Verdict};

use super::subset::Subset;
use super::{Answer, Consistency, Question, Subject, check, failed_writes, initial_by_key, refused, stale_reads};

/// An operation that no legal order explains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Wrong {
    /// The operation, preferably the read that exposes the anomaly.
    pub operation: OperationId,
    /// The anomaly that it completes.
    pub anomaly: Anomaly,
}

/// All wrong operations, in time order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllWrong {
    /// The wrong operations.
    pub operations: Vec<Wrong>,
    /// True if the search finished within the budget.
    pub is_complete: bool,
}

impl Answer {
    /// Searches for the earliest violation and puts it first. For a fingerprint, does so for each of the weakest levels
    /// that are violated.
    #[must_use]
    pub fn earliest_first(mut self, history: &History, question: &Question, budget: &Budget) -> Answer {
        if self.verdict.anomalies().is_empty() {
            return self;
        }
        let translated = initial_by_key::translated(history, question);
        let (history, question) = translated.as_ref().map_or((history, question), |both| (&both.0, &both.1));
        if question.consistency == Consistency::Fingerprint && !self.fingerprint.just_above().is_empty() {
            let levels: Vec<Level> = self.fingerprint.just_above().into_iter().map(|(level, _)| level).collect();
            for level in levels {
                let question = Question { consistency: Consistency::Level(level), ..question.clone() };
                put_earliest_first(self.fingerprint.verdict_mut(level), history, &question, budget);
            }
            self.verdict = self.fingerprint.overall();
        }
        put_earliest_first(Some(&mut self.verdict), history, question, budget);
        self
    }
}

fn put_earliest_first(verdict: Option<&mut Verdict>, history: &History, question: &Question, budget: &Budget) {
    let Some(Verdict::Invalid(anomalies)) = verdict else { return };
    if let Some(search) = PrefixSearch::new(question, history) {
        *anomalies = search.first(history, std::mem::take(anomalies), &for_prefixes(budget, history, question));
    }
    // Anomalies without operations come last.
    anomalies.shared_sort_by_key(|anomaly| (anomaly.proof.is_empty(), anomaly.end(history)));

    // For plain registers and transactions, an aborted read is an anomaly with a name of its own.
    let names_aborted_reads = match question.subject {
        _ if question.external.is_some() => false,
        Subject::Objects(model) => model.is_register() && !question.has_versions(history),
        Subject::Transactions(_) => true,
        Subject::Invariant(_) => false,
    };
    if !names_aborted_reads
        && let Some(first) = anomalies.first_mut()
        && !first.proof.is_empty()
    {
        let wrong = history.operation(blamed_operation(history, first));
        failed_writes::add(first, wrong, question, budget);
    }
}

/// A stale answer of a store is found without a search, so a hard prefix must not delay the verdict.
fn for_prefixes(budget: &Budget, history: &History, question: &Question) -> Budget {
    match question.subject {
        Subject::Objects(model) if model.kind() == ModelKind::Store || model == ModelName::Etcd => {
            Budget { configurations: budget.configurations.min(10_000 + 16 * history.len() as u64), ..*budget }
        }
        _ => *budget,
    }
}

/// Finds the wrong operations, one for each violation. If the subject does not allow this search, returns one for each
/// anomaly of the answer instead.
pub fn all_wrong(history: &History, question: &Question, answer: &Answer, budget: &Budget) -> AllWrong {
    let found = answer.verdict.anomalies();
    let translated = initial_by_key::translated(history, question);
    let (history, question) = translated.as_ref().map_or((history, question), |both| (&both.0, &both.1));
    let search = PrefixSearch { question };
    let has_searchable_level = matches!(question.consistency, Consistency::Level(level) if level != Level::Eventual);

    let mut all = match question.subject {
        _ if found.is_empty() => AllWrong { operations: Vec::new(), is_complete: true },
        Subject::Objects(model)
            if (model.is_register() || is_queue(model)) && search.are_linearizable() && history.has_real_time() =>
        {
            let is_plain = model.is_register() && !question.has_versions(history);
            let is_long = history.len() > LONGEST_SEARCHED_FOR_ALL;
            let stale =
                if is_plain && is_long { stale_reads::find(history, question.initial.as_ref()) } else { vec![] };
            beside(stale, history, &|rest| search.all_of_objects(rest, budget))
        }
        Subject::Invariant(invariant @ (Invariant::Bank | Invariant::Counter | Invariant::Staleness)) => {
            let wrong = invariants::wrong_reads(history, invariant, &question.invariants).into_iter();
            let wrong = wrong.map(|anomaly| Wrong { operation: anomaly.proof[0], anomaly }).collect();
            beside(wrong, history, &|rest| search.all(rest, budget))
        }
        Subject::Objects(_) | Subject::Transactions(_) if has_searchable_level => search.all(history, budget),
        _ => {
            let with_proof = found.iter().filter(|anomaly| !anomaly.proof.is_empty());
            let operations = with_proof
                .map(|anomaly| Wrong { operation: blamed_operation(history, anomaly), anomaly: anomaly.clone() });
            AllWrong { operations: operations.collect(), is_complete: true }
        }
    };

    all.operations.shared_sort_by_key(|wrong| wrong.anomaly.end(history));
    all
}

/// The longest history in which each stale read gets a search of its own, and so a full explanation.
const LONGEST_SEARCHED_FOR_ALL: usize = 1_000;

/// Adds to known wrong operations those that a search finds if the outcomes of the known ones are unknown.
fn beside(mut known: Vec<Wrong>, history: &History, search: &dyn Fn(&History) -> AllWrong) -> AllWrong {
    let mut forgotten = FxHashSet::default();
    known.retain(|wrong| forgotten.insert(wrong.operation));
    let mut all = search(&history.clone().forgetting(|id| forgotten.contains(&id)));
    all.operations.extend(known);
    all
}

/// True for containers from which operations take elements.
fn is_queue(model: ModelName) -> bool {
    matches!(model.kind(), ModelKind::Queue | ModelKind::Stack)
}

/// The operation to blame: the last one in the proof that returned a result, otherwise the last that succeeded.
fn blamed_operation(history: &History, anomaly: &Anomaly) -> OperationId {
    let ended = || {
        let proof = anomaly.proof.iter().filter(|id| !anomaly.sources.contains(id)).map(|id| history.operation(*id));
        proof.filter(|operation| operation.outcome() == Outcome::Ok)
    };
    let answers = ended().filter(|operation| operation.result_id() != operation.argument_id());
    let last = answers.max_by_key(|operation| operation.completed());
    let last = last.or_else(|| ended().max_by_key(|operation| operation.completed()));
    last.map_or(anomaly.proof[0], |operation| operation.id())
}

/// Renames a garbage read to a future read if the value was written later. The anomaly was found in a prefix of the
/// history that did not contain this write.
fn rename_future_read(history: &History, anomaly: &mut Anomaly) {
    let read = history.operation(blamed_operation(history, anomaly));
    let observed =
        if read.function() == "cas" { read.argument().as_pair().map(|pair| pair.0) } else { Some(read.result()) };
    let written = |operation: Operation<'_>| match operation.function() {
        "read" => None,
        "cas" if refused::is_refused(operation) => None,
        "cas" => operation.argument().as_pair().map(|pair| pair.1.clone()),
        _ => Some(operation.argument().clone()),
    };
    if anomaly.name == "garbage-read" && history.operations().any(|operation| written(operation).as_ref() == observed) {
        anomaly.name = "future-read";
    }
}

/// Corrects the name of an anomaly if its element was taken or put in later. The anomaly was found in a prefix of the
/// history that did not contain these operations.
fn rename_unfinished(history: &History, model: ModelName, anomaly: &mut Anomaly) {
    let proof = anomaly.proof.iter().map(|id| history.operation(*id));
    let elements: Vec<_> = proof
        .flat_map(|operation| [operation.argument_id(), operation.result_id()].map(|value| (operation.key_id(), value)))
        .collect();
    let is_element = |operation: Operation<'_>, value: ValueId| {
        value != ValueId::NIL
            && elements.contains(&(operation.key_id(), value))
            && !anomaly.proof.contains(&operation.id())
    };

    let not_failed = || history.operations().filter(|operation| operation.outcome() != Outcome::Fail);
    let is_taken = not_failed().any(|take| take.argument_id() == ValueId::NIL && is_element(take, take.result_id()));
    let is_put = not_failed().any(|put| is_element(put, put.argument_id()));

    anomaly.name = match anomaly.name {
        "lost-element" if is_taken && model.kind() == ModelKind::Stack => "lifo-violation",
        "lost-element" if is_taken => "fifo-violation",
        "never-enqueued" if is_put => "dequeued-before-enqueued",
        "never-pushed" if is_put => "popped-before-pushed",
        "never-inserted" if is_put => "deleted-before-inserted",
        name => name,
    };
}

/// Renames a lost element to a stale read if a later read shows it. The anomaly was found in a prefix of the history
/// that did not contain this read.
fn rename_late_element(history: &History, anomaly: &mut Anomaly) {
    let shows = |read: Operation<'_>, add: Operation<'_>| {
        read.key_id() == add.key_id() && elements(read.result()).is_some_and(|all| all.contains(&add.argument()))
    };
    let read = history.operation(blamed_operation(history, anomaly));
    let proof = anomaly.proof.iter().map(|id| history.operation(*id));
    let mut missed = proof.filter(|add| add.function() == "add" && !shows(read, *add));
    let later = || history.operations().filter(|one| one.function() == "read" && one.completed() > read.completed());
    if anomaly.name == "lost-element" && missed.any(|add| later().any(|read| shows(read, add))) {
        anomaly.name = "stale-read";
    }
}

/// Searches the prefixes of a history for violations of one guarantee.
struct PrefixSearch<'a> {
    question: &'a Question,
}

/// The longest history in which the first violation is searched for, if short prefixes are checked faster than long
/// ones.
const LONGEST: usize = 100_000;

/// The same if checking any prefix takes as long as checking the whole history.
const LONGEST_IF_SLOW: usize = 20_000;

/// The anomalies of a prefix, and the event that completes the earliest of them.
struct Earliest {
    end: EventPosition,
    anomalies: Vec<Anomaly>,
}

/// The prefix to check next.
#[derive(Clone, Copy, PartialEq)]
enum Probe {
    /// Twice the longest valid prefix.
    Doubled,
    /// Halfway between the longest valid prefix and the earliest known violation.
    Halfway,
    /// Everything before the earliest known violation.
    Whole,
}

impl Probe {
    fn end(self, valid: EventPosition, violation: EventPosition) -> EventPosition {
        match self {
            Probe::Doubled => (2 * valid).max(violation / 64).clamp(1, violation),
            Probe::Halfway => valid + (violation - valid).div_ceil(2),
            Probe::Whole => violation,
        }
    }
}

fn earliest_end(history: &History, anomalies: &[Anomaly]) -> Option<EventPosition> {
    anomalies.iter().filter(|anomaly| !anomaly.proof.is_empty()).map(|anomaly| anomaly.end(history)).min()
}

impl PrefixSearch<'_> {
    /// Returns `None` if a valid history may have an invalid prefix, or if the search would take too long.
    fn new<'a>(question: &'a Question, history: &History) -> Option<PrefixSearch<'a>> {
        let is_searchable = match (question.subject, question.consistency) {
            (_, Consistency::Level(Level::Eventual)) => false,
            // A prefix has operations without an output, which a user's model need not expect.
            _ if question.external.is_some() => false,
            (Subject::Objects(_), Consistency::Level(Level::Linearizable)) => true,
            (_, Consistency::Level(Level::StrictSerializable)) => history.len() <= LONGEST,
            (_, Consistency::Level(_)) => history.len() <= LONGEST_IF_SLOW,
            _ => false,
        };
        (is_searchable && history.has_real_time()).then_some(PrefixSearch { question })
    }

    fn are_linearizable(&self) -> bool {
        self.question.consistency == Consistency::Level(Level::Linearizable)
    }

    fn are_registers(&self) -> bool {
        self.are_linearizable() && matches!(self.question.subject, Subject::Objects(model) if model.is_register())
    }

    /// The anomalies of a history, or an error if it could not be decided.
    fn anomalies_of(&self, history: &History, budget: &Budget) -> Result<Vec<Anomaly>, ()> {
        let verdict = match self.question.subject {
            Subject::Objects(model) if self.are_linearizable() && self.question.external.is_none() => {
                refused::linearizable(history, model, self.question.initial.as_ref(), budget).map_err(|_| ())?
            }
            _ => check(history, self.question, budget).map_err(|_| ())?.verdict,
        };
        match verdict {
            Verdict::Invalid(anomalies) => Ok(anomalies),
            Verdict::Valid => Ok(Vec::new()),
            Verdict::Unknown(_) => Err(()),
        }
    }

    fn are_strict_transactions(&self) -> bool {
        self.question.consistency == Consistency::Level(Level::StrictSerializable)
    }

    /// The history as it was known before an event. If the guarantee includes real-time order, later operations are
    /// removed. Otherwise they stay with an unknown outcome, because their writes may explain an earlier read.
    fn before(&self, history: &History, event: EventPosition) -> History {
        if self.are_linearizable() || self.are_strict_transactions() {
            return history.until(event);
        }
        history.clone().forgetting(|id| history.operation(id).completed() >= event)
    }

    /// Finds the earliest violation, starting from known ones.
    fn first(&self, history: &History, known: Vec<Anomaly>, budget: &Budget) -> Vec<Anomaly> {
        let Some(known_end) = earliest_end(history, &known) else { return known };
        let Earliest { end, anomalies: mut first } = self.earliest_before(history, known_end, budget);

        if first.is_empty() {
            first = known;
        } else if !matches!(self.question.subject, Subject::Objects(_)) {
            // The other anomalies of transactions are kept, because they show which levels are violated.
            first.retain(|anomaly| anomaly.end(history) == end);
            let is_new = |anomaly: &Anomaly| first.iter().all(|one| one.name != anomaly.name);
            let others: Vec<Anomaly> = known.into_iter().filter(is_new).collect();
            first.extend(others);
        }

        for anomaly in &mut first {
            self.correct_name(history, anomaly);
        }
        first
    }

    /// Searches the prefixes before a known violation. Returns no anomalies if it finds no earlier one.
    fn earliest_before(&self, history: &History, known_end: EventPosition, budget: &Budget) -> Earliest {
        let mut earliest = Earliest { end: known_end, anomalies: Vec::new() };
        let mut valid = 0;
        // A database that is not strictly serializable shows many violations, so the prefixes grow from a short one.
        // Other violations are rare, so the whole prefix before the known violation is checked first, then halves.
        let mut probe = if self.are_strict_transactions() { Probe::Doubled } else { Probe::Whole };

        while valid < earliest.end {
            let event = probe.end(valid, earliest.end);
            let prefix = self.before(history, event);
            let Ok(anomalies) = self.anomalies_of(&prefix, budget) else { break };

            match earliest_end(&prefix, &anomalies) {
                Some(end) if end < earliest.end => {
                    earliest = Earliest { end, anomalies };
                    probe = if probe == Probe::Whole { Probe::Halfway } else { Probe::Whole };
                }
                None if event != earliest.end => {
                    valid = event;
                    probe = if probe == Probe::Doubled { Probe::Doubled } else { Probe::Whole };
                }
                _ => break,
            }
        }
        earliest
    }

    /// An anomaly of a prefix is named without the later operations, which may show it to be of another kind.
    fn correct_name(&self, history: &History, anomaly: &mut Anomaly) {
        match self.question.subject {
            _ if self.are_registers() => rename_future_read(history, anomaly),
            Subject::Objects(model) if is_queue(model) => rename_unfinished(history, model, anomaly),
            Subject::Objects(model) if model.kind() == ModelKind::Set => rename_late_element(history, anomaly),
            _ => {}
        }
    }

    /// Finds all wrong operations: in each round, the outcomes of the known ones are treated as unknown.
    fn all(&self, history: &History, budget: &Budget) -> AllWrong {
        let mut all = AllWrong { operations: Vec::new(), is_complete: true };
        let mut remaining = history.clone();
        loop {
            let Ok(mut found) = self.anomalies_of(&remaining, budget) else {
                all.is_complete = false;
                return all;
            };
            found.retain(|anomaly| !anomaly.proof.is_empty());
            found.shared_sort_by_key(|anomaly| anomaly.end(&remaining));
            let mut forgotten: FxHashSet<OperationId> = FxHashSet::default();
            for anomaly in found {
                let operation = blamed_operation(&remaining, &anomaly);
                // An operation found in this round may also cause this anomaly.
                let is_explained = anomaly.operations().iter().any(|id| forgotten.contains(id));
                if !is_explained && remaining.operation(operation).outcome() == Outcome::Ok {
                    forgotten.insert(operation);
                    all.operations.push(Wrong { operation, anomaly });
                }
            }
            if forgotten.is_empty() {
                return all;
            }
            remaining = remaining.forgetting(|id| forgotten.contains(&id));
        }
    }

    fn all_of_objects(&self, history: &History, budget: &Budget) -> AllWrong {
        let mut all = AllWrong { operations: Vec::new(), is_complete: true };
        let mut done: FxHashSet<Option<ValueId>> = FxHashSet::default();
        loop {
            let remaining = Subset::new(history, |id| !done.contains(&history.operation(id).key_id()));
            let Ok(found) = self.anomalies_of(&remaining.history, budget) else {
                all.is_complete = false;
                return all;
            };
            let Verdict::Invalid(found) = remaining.translate(Verdict::Invalid(found)) else { return all };
            let Some(first) = found.first() else { return all };
            let key = history.operation(first.proof[0]).key_id();
            let object = Subset::new(history, |id| history.operation(id).key_id() == key);
            all.is_complete &= self.all_of_object(&object, budget, &mut all.operations);
            done.insert(key);
        }
    }

    /// Adds the wrong operations of one object. Returns false if the budget ran out.
    fn all_of_object(&self, object: &Subset, budget: &Budget, wrong: &mut Vec<Wrong>) -> bool {
        let mut remaining = object.history.clone();
        loop {
            let Ok(found) = self.anomalies_of(&remaining, budget) else { return false };
            let Some(first) = self.first(&remaining, found, budget).into_iter().next() else { return true };
            let operation = blamed_operation(&remaining, &first);
            if remaining.operation(operation).outcome() != Outcome::Ok {
                return false;
            }
            remaining = remaining.forgetting(|id| id == operation);
            if let Verdict::Invalid(translated) = object.translate(Verdict::Invalid(vec![first])) {
                let operation = object.id(operation);
                wrong.extend(translated.into_iter().map(|anomaly| Wrong { operation, anomaly }));
            }
        }
    }
}
