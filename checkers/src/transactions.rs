//! **Isolation of transactions**: the consistency levels that a history of transactions allows, and the dependency
//! cycles that rule out the others. Use it if operations touch several keys at once; linearizability covers single
//! operations.
//!
//! ```text
//!   T1: r x → []   append y 1      T1 did not see T2's append to x, so T1 comes before T2 (rw)
//!   T2: r y → []   append x 1      T2 did not see T1's append to y, so T2 comes before T1 (rw)
//!                                  a cycle: neither order of T1 and T2 explains both reads
//! ```
//!
//! *Method:* Adya's (1999), as Elle applies it (Kingsbury & Alvaro, VLDB 2020).
//! 1. Micro-operations become columns (`micro.rs`).
//! 2. The reads of a list (`list_append.rs`) or a register (`rw_register.rs`) reveal the order of its versions, and
//!    direct anomalies.
//! 3. The version orders imply dependencies (ww, wr, rw). Sessions and real time add theirs (`order.rs`).
//! 4. Cycles lie in strongly connected components. The shortest of each kind is named (`cycles.rs`, `search.rs`) and
//!    explained edge by edge (`explain.rs`).
//! 5. Levels with atomic visibility require more than Adya's anomalies cover: `atomic.rs` and `shapes.rs` look for the
//!    rest.
//! 6. `levels.rs` maps anomalies to the levels that they rule out.
//!
//! Registers with a strict serializable schedule (`polygraph/schedule.rs`) need only steps 1 and 2: no cycle is left.
//!
//! *Completeness:* every reported anomaly exists. If the version order is completely known (lists whose appends were
//! all read), a level holds if there is no cycle that forbids it. If not, above all for registers, `polygraph.rs` looks
//! for an order of the writers of each key, or proves that there is none. It decides all levels except monotonic view,
//! monotonic snapshot read and forward consistent view. Their verdicts follow only from those on the next stronger and
//! weaker levels (`level_results.rs`). One cycle of each kind is reported, and the first few direct anomalies of each
//! kind. If a budget runs out, the result names what was not decided.
//!
//! *Cost:* linear in the micro-operations and in the elements of the lists that were read, independent of the number of
//! clients. The search for short cycles is limited to the components, and bounded.

use crate::History;
use crate::history::{OperationId, Outcome, Value};
use crate::levels::{self, Level};
use crate::parallel;
use crate::verdict::{Anomaly, Budget, Undecided, Verdict};

mod aborts;
mod allowance;
mod atomic;
mod commits;
mod cycles;
mod dependencies;
mod explain;
mod fans;
mod found;
mod guaranteed;
mod input;
mod level_results;
mod list_append;
mod micro;
mod neighbours;
mod order;
pub mod phenomena;
mod polygraph;
mod rw_register;
mod search;
mod shapes;
mod writes;

pub(crate) use commits::check_by_commits;
pub use input::{Options, TransactionMismatch, Workload};
pub(crate) use micro::unrecorded_reads;

use allowance::Allowance;
use found::Found;
use level_results::LevelResults;
use polygraph::schedule;
use polygraph::shape::Time;
use polygraph::versions::{KnownOrder, Versions};

/// The results for a history of transactions.
#[derive(Clone, Debug, Default)]
pub struct Analysis {
    /// The anomalies that were found: first direct ones, then cycles. Only a few of each kind are included.
    pub anomalies: Vec<Anomaly>,
    /// The levels that are ruled out, the weakest first.
    pub ruled_out: Vec<Level>,
    /// The levels that are neither ruled out nor proved.
    pub open: Vec<Level>,
    /// True if no transaction was seen to depend on another.
    pub no_dependency: bool,
    /// The strongest levels that were proved: those that no other proved level implies.
    pub strongest: Vec<Level>,
    /// The reason why the requested level, or some level, is undecided.
    pub undecided: Option<Undecided>,
    level_results: LevelResults,
}

impl Analysis {
    fn new(
        mut anomalies: Vec<Anomaly>,
        no_dependency: bool,
        level_results: LevelResults,
        asked: Option<Level>,
    ) -> Analysis {
        for anomaly in level_results.anomalies() {
            if !anomalies.contains(&anomaly) {
                anomalies.push(anomaly);
            }
        }

        let levels = || Level::ALL.into_iter().filter(|level| level.is_transactional());
        let is_ruled_out = |level: &Level| level_results.is_ruled_out(*level);
        let proved: Vec<Level> = levels().filter(|level| level_results.is_proved(*level)).collect();
        let open: Vec<Level> =
            levels().filter(|level| !level_results.is_ruled_out(*level) && !proved.contains(level)).collect();
        let reported_level = asked.or_else(|| open.first().copied());
        Analysis {
            ruled_out: Level::ALL.into_iter().filter(is_ruled_out).collect(),
            no_dependency,
            strongest: levels::strongest(&proved),
            undecided: reported_level.and_then(|level| level_results.undecided(level)),
            anomalies,
            open,
            level_results,
        }
    }

    /// Returns the verdict for a level: `valid` if it was proved, `invalid` if it is ruled out, otherwise `unknown`.
    pub fn verdict(&self, level: Level) -> Verdict {
        if let Some(undecided) = self.level_results.undecided(level) {
            return Verdict::Unknown(undecided);
        }
        if self.level_results.is_proved(level) {
            return Verdict::Valid;
        }

        // The anomaly that the decision of the level produced is used only if no other one rules the level out.
        let rules_out_level =
            |anomaly: &&Anomaly| levels::weakest_ruled_out(anomaly.name).iter().any(|weak| level.implies(*weak));
        let decided = self.level_results.anomalies();
        let by_name = self.anomalies.iter().filter(|anomaly| !decided.contains(anomaly));
        let mut anomalies: Vec<Anomaly> = by_name.filter(rules_out_level).cloned().collect();
        if anomalies.is_empty() {
            anomalies.extend(self.level_results.anomaly(level).cloned());
        }

        if self.no_dependency {
            anomalies.push(Anomaly {
                name: NO_DEPENDENCY,
                sentence: "no dependencies between transactions were found, so there were no cycles to look for"
                    .to_owned(),
                ..Anomaly::default()
            });
        }
        Verdict::Invalid(anomalies)
    }
}

/// The anomaly that reports that no transaction depends on another, so that there can be no cycles. It is only a hint
/// and rules out no level.
pub const NO_DEPENDENCY: &str = "empty-transaction-graph";

/// Decides whether a history of transactions satisfies a level.
///
/// # Errors
/// If it holds other operations, or if the level is one for single operations.
pub fn check(
    history: &History,
    workload: Workload,
    level: Level,
    options: &Options,
    budget: &Budget,
) -> Result<Verdict, TransactionMismatch> {
    Ok(analyse_for(history, workload, level, options, budget)?.verdict(level))
}

/// Finds anomalies, and decides all levels for transactions. If the budget runs out, the anomalies found so far remain,
/// and [`Analysis::undecided`] names the rest.
///
/// # Errors
/// If the history holds other operations.
pub fn analyse(
    history: &History,
    workload: Workload,
    options: &Options,
    budget: &Budget,
) -> Result<Analysis, TransactionMismatch> {
    analysed(history, workload, None, None, options, budget)
}

/// Like [`analyse`], for one level or all of them, with an initial value of all registers. If `initial` is given and
/// nothing writes nil, a read of nil is a read whose value was not recorded.
///
/// # Errors
/// If the history holds other operations, or if the level is one for single operations.
pub(crate) fn analyse_from(
    history: &History,
    workload: Workload,
    level: Option<Level>,
    initial: Option<&Value>,
    options: &Options,
    budget: &Budget,
) -> Result<Analysis, TransactionMismatch> {
    match level.filter(|level| !level.is_transactional()) {
        Some(level) => Err(TransactionMismatch::OtherLevel(level)),
        None => analysed(history, workload, level, initial, options, budget),
    }
}

/// Like [`analyse`], but of the levels that require a search for a version order, it decides only this one.
///
/// # Errors
/// If the history holds other operations, or if the level is one for single operations.
pub(crate) fn analyse_for(
    history: &History,
    workload: Workload,
    level: Level,
    options: &Options,
    budget: &Budget,
) -> Result<Analysis, TransactionMismatch> {
    analyse_from(history, workload, Some(level), None, options, budget)
}

/// True if one greedy pass finds a serial order of register operations that respects the sessions. False proves nothing.
pub(crate) fn has_sequential_schedule(history: &History, initial: Option<&Value>, budget: &Budget) -> bool {
    let workload = Workload::RwRegister;
    let mut allowance = Allowance::new(budget);
    let Ok(micro) = micro::MicroOperations::read(history, workload, initial) else { return false };
    if micro.repeats() || !allowance.may_begin("a schedule", micro.bytes() + 2 * bytes_of_reads(&micro), ALL) {
        return false;
    }

    let explainer = explain::Explainer { history, micro: &micro, workload };
    let inferred = infer(&explainer, Unknown::CommittedIfRead, &Options::default(), &allowance);
    if !inferred.is_whole || !inferred.anomalies.is_empty() {
        return false;
    }

    let versions = Versions::new(history, &micro, workload, &inferred.took_effect, &[]);
    let shape = (schedule::Kind::Serial, Time::Sessions);
    schedule::is_found(history, &versions, &inferred.took_effect, shape, &allowance).is_ok_and(|is_found| is_found)
}

/// Runs the steps of the analysis for the level `asked`, or for all levels.
fn analysed(
    history: &History,
    workload: Workload,
    asked: Option<Level>,
    initial: Option<&Value>,
    options: &Options,
    budget: &Budget,
) -> Result<Analysis, TransactionMismatch> {
    let mut allowance = Allowance::new(budget);
    // About three accesses for each transaction, each with its kind, its key, its value and the previous access.
    if !allowance.may_begin("the list of accesses", 60 * history.len(), ALL) {
        return Ok(out_of_budget(&allowance, asked));
    }
    let micro = match micro::MicroOperations::read(history, workload, initial) {
        Ok(micro) => micro,
        Err(repeated @ TransactionMismatch::Repeated { .. }) => {
            let level_results = LevelResults::unknown(Vec::new(), &repeated.to_string());
            return Ok(Analysis::new(Vec::new(), false, level_results, asked));
        }
        Err(error) => return Err(error),
    };
    allowance.hold(micro.bytes());

    if !allowance.may_begin("the comparison of reads", bytes_of_reads(&micro), ALL) {
        return Ok(out_of_budget(&allowance, asked));
    }
    let explainer = explain::Explainer { history, micro: &micro, workload };
    let may_schedule = workload == Workload::RwRegister && *options == Options::default();
    // The schedule is wasted if the reads have an anomaly. With repeated values, it may need much memory.
    let is_worth_a_thread = may_schedule && history.len() >= WORTH_THREADS && !micro.repeats();
    let threads = if is_worth_a_thread { allowance.threads_within(3 * bytes_of_reads(&micro)) } else { 1 };
    let (mut inferred, early_schedule) = parallel::both(
        threads,
        || infer(&explainer, Unknown::CommittedIfRead, options, &allowance),
        || (threads > 1).then(|| level_results::has_strict_schedule(&explainer, asked, &allowance)),
    );
    allowance.hold(inferred.bytes());

    let mut anomalies = std::mem::take(&mut inferred.anomalies);
    if !inferred.is_whole {
        let late = "time ran out while comparing the reads; allow more time";
        let named = level_results::named(anomalies.iter().map(|anomaly| anomaly.name));
        return Ok(Analysis::new(anomalies, false, LevelResults::unknown(named, late), asked));
    }

    let mut evidence = level_results::Evidence {
        history,
        micro: &micro,
        workload,
        inferred: &inferred,
        explainer: &explainer,
        named: Vec::new(),
        is_internal: anomalies.iter().any(|anomaly| anomaly.name == "internal"),
        has_strict_schedule: None,
    };
    if may_schedule && anomalies.is_empty() {
        evidence.has_strict_schedule =
            early_schedule.unwrap_or_else(|| level_results::has_strict_schedule(&explainer, asked, &allowance));
    }
    // A strict serializable schedule leaves no cycle to look for.
    if evidence.has_strict_schedule != Some(true) {
        find_cycles(&explainer, &inferred, options, &mut anomalies, &mut allowance);
        evidence.named = level_results::named(anomalies.iter().map(|anomaly| anomaly.name));
    }

    let level_results = level_results::decide(&evidence, asked, &allowance);
    Ok(Analysis::new(anomalies, inferred.dependencies.is_empty(), level_results, asked))
}

/// The memory that [`infer`] needs. For each micro-operation: its row, its position, and one or two edges.
fn bytes_of_reads(micro: &micro::MicroOperations<'_>) -> usize {
    64 * micro.kind.len()
}

fn infer(
    explainer: &explain::Explainer<'_, '_>,
    unknown: Unknown,
    options: &Options,
    allowance: &Allowance,
) -> Inferred {
    let explain::Explainer { history, micro, workload } = *explainer;
    match workload {
        Workload::ListAppend => list_append::infer(history, micro, unknown, options, allowance),
        Workload::RwRegister => rw_register::infer(history, micro, unknown, options, allowance),
    }
}

/// Adds fractured reads, and the anomalies that are cycles of dependencies.
fn find_cycles(
    explainer: &explain::Explainer<'_, '_>,
    inferred: &Inferred,
    options: &Options,
    anomalies: &mut Vec<Anomaly>,
    allowance: &mut Allowance,
) {
    let explain::Explainer { history, micro, .. } = *explainer;
    let Inferred { dependencies, took_effect, nodes, .. } = inferred;
    let threads = if history.len() < WORTH_THREADS { 1 } else { allowance.threads_within(300 * micro.kind.len()) };
    let mut cycle_allowance = allowance.part(1);
    let (fractured, cyclic) = parallel::both(
        threads,
        || atomic::find(history, micro, dependencies, explainer, allowance),
        || cycles::cyclic(history, micro, dependencies, took_effect, *nodes, &mut cycle_allowance),
    );
    allowance.join(cycle_allowance);
    anomalies.extend(fractured);

    let Some(cyclic) = cyclic else { return };
    let mut found = cycles::find(&cyclic, allowance);
    if found.iter().any(|cycle| aborts::needs_unknown_outcome(history, cycle)) {
        let if_aborted = infer(explainer, Unknown::Aborted, options, allowance);
        aborts::rename(history, micro, &if_aborted, &mut found, allowance);
    }
    anomalies.extend(found.iter().map(|cycle| explainer.cycle(cycle)));

    let ruled_out = levels::ruled_out(anomalies.iter().map(|anomaly| anomaly.name));
    let more = shapes::find(&cyclic, &ruled_out, allowance);
    anomalies.extend(more.iter().map(|cycle| explainer.cycle(cycle)));
}

/// Below this number of transactions, starting a thread costs more than it saves.
const WORTH_THREADS: usize = 10_000;

/// The result if the budget does not allow any analysis.
fn out_of_budget(allowance: &Allowance, asked: Option<Level>) -> Analysis {
    let (_, undecided) = allowance.open(&[]);
    let reason = undecided.map(|undecided| undecided.reason).unwrap_or_default();
    Analysis::new(Vec::new(), false, LevelResults::unknown(Vec::new(), &reason), asked)
}

/// The level that all levels for transactions imply.
const ALL: &[Level] = &[Level::ReadUncommitted];

/// The facts that follow from the reads of a workload.
struct Inferred {
    anomalies: Vec<Anomaly>,
    dependencies: Vec<dependencies::Dependency>,
    /// For each row: true if the transaction took effect.
    took_effect: Vec<bool>,
    /// The number of nodes of the dependency graph: the transactions, and the nodes of [`fans`].
    nodes: u32,
    /// The known order of the writers of each key. `None` if the dependencies contain all of it.
    orders: Option<Vec<KnownOrder>>,
    /// False if time ran out. The dependencies are then incomplete.
    is_whole: bool,
}

impl Inferred {
    /// Approximate memory in bytes.
    fn bytes(&self) -> usize {
        let orders: usize = self.orders.iter().flatten().map(|order| order.capacity() * size_of::<u32>()).sum();
        self.dependencies.capacity() * size_of::<dependencies::Dependency>() + self.took_effect.capacity() + orders
    }
}

/// No row, no write, no version.
const NONE: u32 = u32::MAX;

/// The assumption about transactions of unknown outcome.
#[derive(Clone, Copy, PartialEq)]
enum Unknown {
    /// They committed if their writes were read. This holds at levels without aborted reads.
    CommittedIfRead,
    /// All were aborted. This is possible at levels with aborted reads.
    Aborted,
}

/// Returns for each row true if the transaction completed, or if its writes were read.
fn took_effect(history: &History, unknown: Unknown, observed: impl Iterator<Item = u32>) -> Vec<bool> {
    let mut took_effect: Vec<bool> = history.operations().map(|operation| operation.outcome() == Outcome::Ok).collect();
    if unknown == Unknown::Aborted {
        return took_effect;
    }
    for row in observed {
        if history.operation(OperationId(row)).outcome() == Outcome::Info {
            took_effect[row as usize] = true;
        }
    }
    took_effect
}
