//! **Invariants**: rules of one workload that must always hold, checked without searching for an order of the
//! operations.
//!
//! ```text
//!   history ──► fits? ──► objects (one a key) ──► bank, set, counter, queue … ──► Report: verdict, figures
//!
//!   trace of a protocol ──► atomic_commitment::check, saga::check ──► rules that it breaks
//! ```
//!
//! *When to use one instead of linearizability:* if the workload was designed for it (money moves, but the total stays
//! the same), if the history is too long or has too many unknown outcomes for a search, or if the system promises no
//! more.
//!
//! Each checker is one file whose module documentation states what the rule forbids. All run in nearly linear time and
//! check each key separately. For each kind of violation in an object, the report shows one with the fewest operations,
//! and counts the others.
//!
//! The result of an `info` operation is ignored, but the operation itself may have happened. A `fail` operation did not
//! happen.

pub mod atomic_commitment;
mod bank;
mod comments;
mod counter;
mod kafka;
mod long_fork;
mod monotonic;
mod objects;
mod queue;
pub mod saga;
mod set;
pub mod set_full;
pub mod staleness;
mod stream;
mod unique_ids;

use thiserror::Error;

use crate::History;
use crate::history::{Item, Operation, Value, ValueId};
use crate::verdict::{Anomaly, Undecided, Verdict};

use staleness::Distribution;

/// A rule that a history can be checked against.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Invariant {
    /// The sum of all balances is the same in every snapshot.
    Bank,
    /// The last read contains every added element that was not removed, and no removed one.
    Set,
    /// Every added element stays visible.
    SetFull,
    /// Each read lies between the sum of the increments that must have happened and the sum of those that may have.
    Counter,
    /// Every enqueued element is dequeued exactly once. With `publish` and `fetch`: at least once.
    Queue,
    /// No two reads see two writes in opposite orders.
    LongFork,
    /// No id is generated twice.
    UniqueIds,
    /// The value of a key never decreases.
    Monotonic,
    /// A read that shows a comment also shows all comments written before it.
    Comments,
    /// Reads lag behind by at most a given number of versions, or a given time.
    Staleness,
    /// Every message sent to a log is polled once and in order.
    Kafka,
}

/// Options of the checkers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Counter: the initial value, 0 by default. Staleness: the initial value of registers, in addition to nil.
    pub initial: Option<i64>,
    /// Bank: the total of all accounts. By default, the total that most reads show.
    pub total: Option<i64>,
    /// Bank: the accounts that every read must show. By default, those that most reads show.
    pub accounts: Option<Vec<Value>>,
    /// Bank: allows negative balances.
    pub negative_balances: bool,
    /// Checks in real time, across processes. Set-full: an element must be visible as soon as its add has completed; by
    /// default, only elements that stay invisible are violations. Monotonic: compares reads of different processes; by
    /// default, only reads of the same process. Bank: one order of the transfers must explain all reads; by default,
    /// each read is checked separately.
    pub linearizable: bool,
    /// Queue: allows an element to be dequeued more often than it was enqueued, as under at-least-once delivery. Set:
    /// allows a read to list an element twice, as after a retried add.
    pub duplicates: bool,
    /// Staleness: maximum number of versions that a read may lag behind.
    pub max_versions: Option<u64>,
    /// Staleness: maximum time in nanoseconds since the value of a read was overwritten.
    pub max_nanoseconds: Option<u64>,
}

/// A verdict with statistics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The verdict.
    pub verdict: Verdict,
    /// Statistics by name, in a fixed order, such as `lost` or `recovered`. Names that end in `-ns` are in nanoseconds;
    /// `-p50`, `-p90`, `-p99` and `-max` belong to a distribution.
    pub figures: Vec<(&'static str, u64)>,
    /// The reason why the verdict would be `unknown` without the anomalies.
    pub undecided: Option<String>,
}

/// The error for a history that does not belong to the workload of an invariant.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("operation {index} ({}) does not fit {}: {problem}", .function.escape_debug(), .invariant.name())]
pub struct InvariantMismatch {
    /// The requested invariant.
    pub invariant: Invariant,
    /// Index of the first operation that does not fit.
    pub index: u64,
    /// The function of that operation.
    pub function: String,
    /// The expected and the actual value, as a sentence.
    pub problem: String,
}

/// Checks whether an invariant holds.
///
/// # Errors
/// If an operation does not belong to the workload of the invariant.
pub fn check(history: &History, invariant: Invariant, options: &Options) -> Result<Verdict, InvariantMismatch> {
    judge(history, invariant, options).map(|report| report.verdict)
}

/// Checks whether an invariant holds, and returns statistics as well.
///
/// # Errors
/// If an operation does not belong to the workload of the invariant.
pub fn judge(history: &History, invariant: Invariant, options: &Options) -> Result<Report, InvariantMismatch> {
    if let Some(first_mismatch) = first_mismatch(history, invariant) {
        return Err(first_mismatch);
    }
    if invariant.needs_real_time(options) && !history.has_real_time() {
        let reason = "this invariant depends on real time, but the history has only completions and no invocations";
        let verdict = Verdict::Unknown(Undecided { reason: reason.to_owned() });
        return Ok(Report { verdict, figures: Vec::new(), undecided: Some(reason.to_owned()) });
    }

    let findings = match invariant {
        Invariant::Bank => bank::judge(history, options, Findings::default()),
        Invariant::Set => set::judge(history, options),
        Invariant::SetFull => set_full::judge(history, options),
        Invariant::Counter => counter::judge(history, options, Findings::default()),
        Invariant::Queue if stream::shows_in(history) => stream::judge(history),
        Invariant::Queue => queue::judge(history, options),
        Invariant::LongFork => long_fork::judge(history),
        Invariant::UniqueIds => unique_ids::judge(history),
        Invariant::Monotonic => monotonic::judge(history, options),
        Invariant::Comments => comments::judge(history),
        Invariant::Staleness => staleness::judge(history, options, Findings::default()),
        Invariant::Kafka => kafka::judge(history),
    };

    let is_judged = |operation: Operation<'_>| invariant.judges().contains(&operation.function());
    let unanswered = || {
        let functions = invariant.judges().join(" or ");
        format!("no {functions} returned a result, so nothing could be checked")
    };
    let has_no_answer = findings.judged == 0 && history.operations().any(is_judged);
    let undecided = findings.undecided.or_else(|| has_no_answer.then(unanswered));

    let verdict = match (findings.anomalies, &undecided) {
        (anomalies, _) if !anomalies.is_empty() => Verdict::Invalid(anomalies),
        (_, Some(reason)) => Verdict::Unknown(Undecided { reason: reason.clone() }),
        _ => Verdict::Valid,
    };
    Ok(Report { verdict, figures: findings.figures, undecided })
}

/// Returns an anomaly for each read of a bank, a counter or a register that is wrong by itself, with that read as its
/// only proof. The history must fit the invariant.
pub(crate) fn wrong_reads(history: &History, invariant: Invariant, options: &Options) -> Vec<Anomaly> {
    let findings = Findings { wrong_reads: Some(Vec::new()), ..Findings::default() };
    let findings = match invariant {
        Invariant::Bank => bank::judge(history, options, findings),
        Invariant::Counter => counter::judge(history, options, findings),
        Invariant::Staleness => staleness::judge(history, options, findings),
        _ => findings,
    };
    findings.wrong_reads.unwrap_or_default()
}

/// The result of a single checker.
#[derive(Default)]
struct Findings {
    anomalies: Vec<Anomaly>,
    /// The reason why the verdict is `unknown` rather than `valid` if there are no anomalies.
    undecided: Option<String>,
    /// The number of results that were checked. If it is 0, the verdict is not `valid`, because nothing was tested.
    judged: usize,
    figures: Vec<(&'static str, u64)>,
    /// Every wrong read, if they are wanted. `anomalies` has only one of each kind.
    wrong_reads: Option<Vec<Anomaly>>,
}

impl Findings {
    /// Lists wrong reads with their sentences. The iterator runs only if they are wanted.
    fn list(&mut self, name: &'static str, reads: &mut dyn Iterator<Item = (Operation<'_>, String)>) {
        if let Some(all) = &mut self.wrong_reads {
            all.extend(reads.map(|(read, sentence)| objects::anomaly(name, [read], sentence)));
        }
    }

    fn count(&mut self, name: &'static str, more: usize) {
        match self.figures.iter_mut().find(|(known, _)| *known == name) {
            Some((_, count)) => *count += more as u64,
            None => self.figures.push((name, more as u64)),
        }
    }

    /// Raises a figure to at least `value`.
    fn at_least(&mut self, name: &'static str, value: u64) {
        match self.figures.iter_mut().find(|(known, _)| *known == name) {
            Some((_, most)) => *most = value.max(*most),
            None => self.figures.push((name, value)),
        }
    }

    /// Adds the 50th, 90th, 99th and 100th percentile of a distribution under the given names, if it has samples.
    fn add_percentiles(&mut self, names: [&'static str; 4], distribution: &Distribution) {
        let percentiles = names.into_iter().zip([50, 90, 99, 100]);
        self.figures.extend(percentiles.filter_map(|(name, percent)| Some((name, distribution.percentile(percent)?))));
    }
}

impl Invariant {
    /// All invariants.
    pub const ALL: [Invariant; 11] = [
        Invariant::Bank,
        Invariant::Set,
        Invariant::SetFull,
        Invariant::Counter,
        Invariant::Queue,
        Invariant::LongFork,
        Invariant::UniqueIds,
        Invariant::Monotonic,
        Invariant::Comments,
        Invariant::Staleness,
        Invariant::Kafka,
    ];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Invariant::Bank => "bank",
            Invariant::Set => "set",
            Invariant::SetFull => "set-full",
            Invariant::Counter => "counter",
            Invariant::Queue => "queue",
            Invariant::LongFork => "long-fork",
            Invariant::UniqueIds => "unique-ids",
            Invariant::Monotonic => "monotonic",
            Invariant::Comments => "comments",
            Invariant::Staleness => "staleness",
            Invariant::Kafka => "kafka",
        }
    }

    /// A one-line description.
    pub fn summary(self) -> &'static str {
        match self {
            Invariant::Bank => {
                "the total of all accounts never changes: open, transfer {from to amount}, read {account balance}"
            }
            Invariant::Set => "the last read contains every added element that was not removed: add, remove, read",
            Invariant::SetFull => "every added element stays visible: add, read",
            Invariant::Counter => "each read lies within the range of possible sums: add, increment, decrement, read",
            Invariant::Queue => {
                "every enqueued element is dequeued once, in any order: enqueue, dequeue, drain; or publish, fetch"
            }
            Invariant::LongFork => {
                "no two reads see two writes in opposite orders: write [[w k v]], read [[r k v] ...]"
            }
            Invariant::UniqueIds => "no id is generated twice: generate",
            Invariant::Monotonic => "the value of a key never decreases: read, increment",
            Invariant::Comments => "a read that shows a comment also shows all earlier ones: write, read",
            Invariant::Staleness => "how far reads lag behind, in versions and in time: read, write of distinct values",
            Invariant::Kafka => {
                "every message sent to a log is polled once, in order: send, poll, txn, assign, subscribe"
            }
        }
    }

    /// Returns the invariant with this name; `total-queue` is an alias of `queue`.
    pub fn from_name(name: &str) -> Option<Invariant> {
        if name == "total-queue" {
            return Some(Invariant::Queue);
        }
        Invariant::ALL.into_iter().find(|invariant| invariant.name() == name)
    }

    /// Returns true if all operations of a history belong to the workload of this invariant.
    pub fn fits(self, history: &History) -> bool {
        first_mismatch(history, self).is_none()
    }

    /// If only one workload has the functions of a history, returns the first value that it does not expect.
    #[cfg(feature = "read")]
    pub(crate) fn near_miss(history: &History) -> Option<InvariantMismatch> {
        let has_functions = |one: &Invariant| history.operations().all(|its| one.functions().contains(&its.function()));
        match Vec::from_iter(Invariant::ALL.into_iter().filter(has_functions))[..] {
            [only] => first_mismatch(history, only),
            _ => None,
        }
    }

    /// Guesses the invariant of a history: the only one that fits and is characteristic of some operation. Returns
    /// `None` if there is none or more than one.
    ///
    /// Histories of sets yield set-full, which covers what `set` says about a set that is read once. Monotonic and
    /// staleness fit any history of reads, so they must be requested by name.
    pub fn guess(history: &History) -> Option<Invariant> {
        let mut fitting = Invariant::ALL.into_iter().filter(|invariant| {
            invariant.fits(history) && history.operations().any(|operation| invariant.shows_in(operation))
        });
        let only = fitting.next();
        if fitting.next().is_some() { None } else { only }
    }

    /// Guesses the invariant of a history whose functions also belong to a model or a transactional workload. Call this
    /// before the guesses of those.
    ///
    /// The characteristic forms would be ordinary values of a register:
    ///
    /// - Banks are read as snapshots, maps of accounts which nobody wrote.
    /// - Long forks use `read` and `write` with micro-operations, `[[r 3 nil] [r 4 nil]]`, and write each key once and
    ///   alone. If the function is `txn`, the transactional levels are more informative.
    /// - Comments are written one by one and read as a set.
    pub fn guess_before_models(history: &History) -> Option<Invariant> {
        // Operations of the Kafka workload are unlike all others, and a history has some among its first operations.
        if history.operations().take(100).any(kafka::shows_in) {
            return Some(Invariant::Kafka);
        }

        // The others have lists or maps, and looking for those unpacks no value.
        let mut items = (0..history.values().len() as u32).map(|id| history.item(ValueId(id)));
        if !items.any(|item| matches!(item, Item::List(_) | Item::Map(_))) {
            return None;
        }

        let (mut accounts, mut forks, mut comments, mut has_sets) = (false, false, false, false);
        let mut reads_several = false;
        for operation in history.operations() {
            if !matches!(operation.function(), "read" | "write" | "open" | "transfer")
                || long_fork::writes(operation) > 1
            {
                return None;
            }
            accounts |= Invariant::Bank.shows_in(operation);
            forks |= long_fork::is_transaction(operation);
            reads_several |= long_fork::reads(operation) > 1;
            // If sets are also written, they are the values of a register.
            has_sets |= comments::is_set(operation.argument());
            comments |= comments::is_set(operation.result());
        }
        let fits =
            |shows: bool, invariant: Invariant| Some(invariant).filter(|invariant| shows && invariant.fits(history));
        let fits_forks = || fits(forks && reads_several, Invariant::LongFork);
        fits(accounts, Invariant::Bank).or_else(fits_forks).or_else(|| fits(comments && !has_sets, Invariant::Comments))
    }

    /// Returns true if an operation is characteristic of this workload.
    fn shows_in(self, operation: Operation<'_>) -> bool {
        let function = operation.function();
        match self {
            Invariant::Bank => function == "transfer" || matches!(operation.result(), Value::Map(_)),
            Invariant::SetFull => function == "add",
            Invariant::Counter => matches!(function, "add" | "increment" | "decrement"),
            Invariant::LongFork => long_fork::is_transaction(operation),
            Invariant::Kafka => kafka::shows_in(operation),
            Invariant::Queue | Invariant::UniqueIds => true,
            Invariant::Set | Invariant::Monotonic | Invariant::Comments | Invariant::Staleness => false,
        }
    }

    fn functions(self) -> &'static [&'static str] {
        match self {
            Invariant::Bank => &["open", "transfer", "read"],
            Invariant::Set => &["add", "remove", "read"],
            Invariant::SetFull => &["add", "read"],
            Invariant::Counter => &["add", "increment", "decrement", "read"],
            Invariant::Queue => &["enqueue", "dequeue", "drain"],
            Invariant::LongFork => &["read", "write", "txn"],
            Invariant::UniqueIds => &["generate"],
            Invariant::Monotonic => &["read", "add", "inc", "increment"],
            Invariant::Comments | Invariant::Staleness => &["read", "write"],
            Invariant::Kafka => &["send", "poll", "txn", "assign", "subscribe", "crash", "debug-topic-partitions"],
        }
    }

    /// The functions whose results are checked. If a history has such operations but none returned a result, the
    /// verdict is `unknown`.
    fn judges(self) -> &'static [&'static str] {
        match self {
            Invariant::Queue => &["dequeue", "drain"],
            Invariant::UniqueIds => &["generate"],
            Invariant::Monotonic => &["read", "inc", "increment"],
            Invariant::LongFork => &["read", "txn"],
            Invariant::Kafka => &["poll", "txn"],
            Invariant::Bank
            | Invariant::Set
            | Invariant::SetFull
            | Invariant::Counter
            | Invariant::Comments
            | Invariant::Staleness => &["read"],
        }
    }

    pub(crate) fn needs_real_time(self, options: &Options) -> bool {
        match self {
            Invariant::LongFork | Invariant::UniqueIds | Invariant::Kafka => false,
            Invariant::Bank | Invariant::Monotonic => options.linearizable,
            Invariant::Set
            | Invariant::SetFull
            | Invariant::Counter
            | Invariant::Queue
            | Invariant::Comments
            | Invariant::Staleness => true,
        }
    }

    /// Returns the problem with an operation of a known function, if there is one.
    fn mismatch(self, operation: Operation<'_>) -> Option<String> {
        match self {
            Invariant::Bank => bank::mismatch(operation),
            Invariant::Set | Invariant::SetFull => set::mismatch(operation),
            Invariant::Counter => counter::mismatch(operation),
            Invariant::Queue => queue::mismatch(operation).or_else(|| stream::mismatch(operation)),
            Invariant::LongFork => long_fork::mismatch(operation),
            Invariant::Monotonic => monotonic::mismatch(operation),
            Invariant::Comments => comments::mismatch(operation),
            Invariant::Kafka => kafka::mismatch(operation),
            Invariant::UniqueIds | Invariant::Staleness => None,
        }
    }
}

/// Returns the first operation that does not belong to the workload.
fn first_mismatch(history: &History, invariant: Invariant) -> Option<InvariantMismatch> {
    let mismatch = |operation: Operation<'_>, problem| InvariantMismatch {
        invariant,
        index: operation.index(),
        function: operation.function().to_owned(),
        problem,
    };

    let is_stream = invariant == Invariant::Queue && stream::shows_in(history);
    let functions = if is_stream { stream::FUNCTIONS } else { invariant.functions() };
    for operation in history.operations() {
        if !functions.contains(&operation.function()) {
            return Some(mismatch(operation, format!("expected {}", functions.join(", "))));
        }
        if let Some(problem) = invariant.mismatch(operation) {
            return Some(mismatch(operation, problem));
        }
    }

    // These workloads tell writes apart by their key or value, so neither may repeat.
    let repeated = match invariant {
        Invariant::LongFork => long_fork::two_versions(history),
        Invariant::Staleness => staleness::written_twice(history),
        Invariant::Kafka => kafka::sent_twice(history),
        _ => None,
    };
    repeated.map(|(operation, problem)| mismatch(operation, problem))
}
