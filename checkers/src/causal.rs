//! **Causal consistency, session guarantees and sequential consistency** of register histories. Use these levels when
//! only the order within each process and the values that reads return matter: real time plays no part.
//!
//! ```text
//!   linearizable ─► sequential ─┬─► causal-convergence ─┬─► causal ─► writes-follow-reads, read-your-writes
//!                               │         └─────────────│────────────► monotonic-reads, monotonic-writes
//!                               └─► causal-memory ──────┴─► pram ────► read-your-writes, monotonic-reads, monotonic-writes
//! ```
//!
//! Operations are `read` and `write` with a key, `cas`, or `txn` of `["r" key value]` and `["w" key value]`, which is
//! atomic. Lists that transactions append to are checked as registers too, one for each element (`lists.rs`).
//!
//! *Outcomes:* `ok` operations happened, and so did `info` operations whose writes were read. `fail` operations did
//! not. A `cas` of unknown outcome whose write was read saw the value that it expected. The initial value precedes
//! every write. If several operations wrote the value that a read returned, the read may have seen any of them: the
//! history satisfies a level if some choice of a writer for each such read does.
//!
//! *Reading order:*
//!
//! - `sessions.rs`: the data structure that all methods work on.
//! - `compile.rs` and `choices.rs`: which write each read returned.
//! - `conflict.rs` (causal, causal-convergence), `memory.rs` (causal-memory, pram), `guarantees.rs` and `writes_follow_reads.rs`
//!   (session guarantees).
//! - `saturation.rs`, `schedule.rs` and `sequential.rs` (sequential); `witness.rs` and `initial_again.rs` if values
//!   repeat.
//! - `explain.rs`: reduces a violation to the fewest operations.
//! - `limits.rs`: the time and memory budget, which every phase checks.

mod accesses;
mod choices;
mod clocks;
mod compile;
mod conflict;
mod conflicts;
mod execution;
mod explain;
mod guarantees;
mod initial_again;
mod limits;
pub(crate) mod lists;
mod memory;
mod one_transaction;
mod order;
mod saturation;
mod schedule;
mod sequential;
mod sessions;
mod stopped;
mod violation;
mod witness;
mod writers;
mod writes_follow_reads;

use std::sync::OnceLock;

use rustc_hash::FxHashSet;

use crate::History;
use crate::advice::Advice;
use crate::history::{OperationId, Value};
use crate::levels::Level;
use crate::linearizability;
use crate::model::{ModelMismatch, ModelName};
use crate::transactions::{self, Options, Workload};
use crate::verdict::{Anomaly, Budget, Undecided, Verdict};

use choices::ChoiceSearch;
use compile::Compiled;
use execution::Execution;
use explain::Explainer;
use guarantees::Guarantee;
use limits::{Exhausted, Limits};
use memory::Base;
use sessions::Sessions;
use violation::Violation;
use witness::Steps;

/// The levels that this module decides.
pub const DECIDED: [Level; 9] = [
    Level::ReadYourWrites,
    Level::MonotonicReads,
    Level::MonotonicWrites,
    Level::WritesFollowReads,
    Level::Pram,
    Level::Causal,
    Level::CausalConvergence,
    Level::CausalMemory,
    Level::Sequential,
];

/// Adds the violations of `level`.
fn find(level: Level, sessions: &Sessions, limits: &Limits, found: &mut Vec<Violation>) -> Result<(), Exhausted> {
    let guarantee = |guarantee| guarantees::check(sessions, guarantee, limits);
    match level {
        Level::ReadYourWrites => found.extend(guarantee(Guarantee::ReadYourWrites)?),
        Level::MonotonicReads => found.extend(guarantee(Guarantee::MonotonicReads)?),
        Level::MonotonicWrites => found.extend(guarantee(Guarantee::MonotonicWrites)?),
        Level::WritesFollowReads => found.extend(guarantee(Guarantee::WritesFollowReads)?),
        Level::Pram => found.extend(memory::check(sessions, limits, Base::Pram)?),
        Level::CausalConvergence => conflict::check(sessions, limits, true, found)?,
        Level::Sequential => sequential::check(sessions, limits, found)?,
        _ => {
            conflict::check(sessions, limits, false, found)?;
            if level == Level::CausalMemory && found.is_empty() {
                found.extend(memory::check(sessions, limits, Base::Causal)?);
            }
        }
    }
    Ok(())
}

/// Decides whether a history satisfies one of the [supported levels](DECIDED); returns `unknown` for others. `initial`
/// is the value of every register before the first write.
///
/// If `initial` is not nil and nobody wrote nil, reads of nil are ignored: their values were not recorded.
///
/// # Errors
/// If an operation is neither a register operation nor a transaction on registers.
pub fn check(
    history: &History,
    level: Level,
    initial: Option<&Value>,
    budget: Budget,
) -> Result<Verdict, ModelMismatch> {
    Ok(Case::new(history, initial, budget)?.check(level))
}

/// A history compiled once, to check several levels.
pub struct Case<'h> {
    history: &'h History,
    /// An error if the budget ran out during compilation.
    compiled: Result<Compiled, Exhausted>,
    initial: Option<Value>,
    budget: Budget,
    advice: Advice,
    /// True if a short search found an order of all operations, which proves every level.
    is_ordered: OnceLock<bool>,
    /// True if a greedy schedule found such an order. Its cost does not depend on the number of processes.
    is_scheduled: OnceLock<bool>,
}

impl<'h> Case<'h> {
    /// Compiles a history under the conditions of [`check`].
    ///
    /// # Errors
    /// If an operation is neither a register operation nor a transaction on registers.
    pub fn new(history: &'h History, initial: Option<&Value>, budget: Budget) -> Result<Case<'h>, ModelMismatch> {
        let compiled = compile::compile(history, initial.unwrap_or(&Value::Nil), &Limits::new(&budget))?;
        Ok(Case {
            history,
            compiled,
            initial: initial.cloned(),
            budget,
            advice: Advice::WithoutFlags,
            is_ordered: OnceLock::new(),
            is_scheduled: OnceLock::new(),
        })
    }

    /// Sets the wording of the advice for a level that exhausts the budget.
    #[must_use]
    pub fn with_advice(self, advice: Advice) -> Case<'h> {
        Case { advice, ..self }
    }

    /// Decides one level as [`check`] does.
    pub fn check(&self, level: Level) -> Verdict {
        match &self.compiled {
            Ok(compiled) if DECIDED.contains(&level) && self.is_ordered(compiled) => Verdict::Valid,
            Ok(compiled) if is_costly(level, compiled) && self.is_scheduled(compiled) => Verdict::Valid,
            Ok(compiled) if level == Level::Sequential => self.sequential(compiled),
            Ok(compiled) => judge(self.history, compiled, level, &self.budget, self.advice),
            Err(over) => Verdict::Unknown(Undecided { reason: over.reason(self.advice) }),
        }
    }

    fn is_ordered(&self, compiled: &Compiled) -> bool {
        *self.is_ordered.get_or_init(|| self.has_witness(compiled, &self.budget_for_each(SOME)))
    }

    fn is_scheduled(&self, compiled: &Compiled) -> bool {
        *self.is_scheduled.get_or_init(|| {
            compiled.direct.is_empty()
                && transactions::has_sequential_schedule(self.history, self.initial.as_ref(), &self.budget)
        })
    }

    /// If values repeat: searches for an order of all operations.
    fn has_witness(&self, compiled: &Compiled, budget: &Budget) -> bool {
        let accesses = compiled.reads_from.ambiguous_accesses().filter(|_| compiled.direct.is_empty());
        let steps = accesses.and_then(|accesses| Steps::new(self.history, accesses, compiled.initial));
        steps.is_some_and(|steps| witness::exists(&steps, &Limits::new(budget)))
    }

    /// The budget, with at most this many configurations for each operation.
    fn budget_for_each(&self, each: u64) -> Budget {
        let configurations = each.saturating_mul(self.history.len() as u64 + 1).min(self.budget.configurations);
        Budget { configurations, ..self.budget }
    }

    /// If values repeat: looks for a violation of sequential consistency that does not depend on the reads of frequent
    /// values, whose many possible sources would distract a search.
    fn refuted_by_rare_values(&self, compiled: &Compiled) -> Option<Vec<Anomaly>> {
        let reads_from = &compiled.reads_from;
        if let Some(anomaly) = initial_again::find(self.history, reads_from.ambiguous_accesses()?, compiled.initial) {
            return Some(vec![anomaly]);
        }
        let budget = self.budget_for_each(RARE);
        RARE_WRITERS.into_iter().find_map(|most| {
            let choices = reads_from.choices().iter().enumerate();
            let frequent = choices.filter(|(at, _)| reads_from.candidates(*at).nth(most).is_some());
            let rows: FxHashSet<u32> = frequent.map(|(_, choice)| choice.row).collect();
            if rows.is_empty() {
                return None;
            }
            let history = self.history.clone().forgetting(|id| rows.contains(&id.0));
            let compiled = Case::new(&history, self.initial.as_ref(), budget).ok()?.compiled.ok()?;
            match judge(&history, &compiled, Level::Sequential, &budget, self.advice) {
                Verdict::Invalid(anomalies) => Some(anomalies),
                Verdict::Valid | Verdict::Unknown(_) => None,
            }
        })
    }

    /// Decides sequential consistency by several methods in turn, because each is fast where another is slow:
    ///
    /// 1. the session-based method with a small search budget;
    /// 2. if values repeat, the same without the reads of frequent values, and then a long search for a witness;
    /// 3. linearizability or strict serializability, which imply sequential consistency and hold if operations took
    ///    effect between invocation and completion;
    /// 4. strong session serializability with each operation as a transaction, which is equivalent;
    /// 5. the session-based method with the full budget.
    fn sequential(&self, compiled: &Compiled) -> Verdict {
        let full_budget = self.budget.configurations;
        let budget = |each: u64| self.budget_for_each(each);
        let by_sessions = |budget: &Budget| judge(self.history, compiled, Level::Sequential, budget, self.advice);

        let mut verdict = by_sessions(&budget(FEW));
        if matches!(verdict, Verdict::Unknown(_)) {
            if let Some(anomalies) = self.refuted_by_rare_values(compiled) {
                return Verdict::Invalid(anomalies);
            }
            if self.has_witness(compiled, &budget(MANY)) {
                return Verdict::Valid;
            }
        }

        for budget in [budget(MANY), self.budget] {
            if !matches!(verdict, Verdict::Unknown(_)) || Limits::new(&budget).is_late() {
                return verdict;
            }
            let stronger = self.linearizable(&budget).filter(|stronger| *stronger == Verdict::Valid);
            let decided = stronger.or_else(|| self.of_transactions(Level::StrongSessionSerializable, &budget));
            if let Some(decided) = decided.filter(|decided| !matches!(decided, Verdict::Unknown(_))) {
                return decided;
            }
            if budget.configurations == full_budget {
                break;
            }
        }

        // Repeat the first method only if its budget was smaller than the full one.
        if budget(FEW).configurations < full_budget {
            verdict = by_sessions(&self.budget);
        }
        verdict
    }

    /// Checks linearizability, or strict serializability for transactions, if the history has real time.
    fn linearizable(&self, budget: &Budget) -> Option<Verdict> {
        if !self.history.has_real_time() {
            return None;
        }
        let of_objects = linearizability::check(self.history, ModelName::Kv, self.initial.as_ref(), *budget).ok();
        of_objects.or_else(|| self.of_transactions(Level::StrictSerializable, budget))
    }

    /// Checks a level of transactions, with each operation as a transaction.
    fn of_transactions(&self, level: Level, budget: &Budget) -> Option<Verdict> {
        let (workload, initial, options) = (Workload::RwRegister, self.initial.as_ref(), Options::default());
        let analysis = transactions::analyse_from(self.history, workload, Some(level), initial, &options, budget);
        let mut verdict = analysis.ok()?.verdict(level);
        if let Verdict::Invalid(anomalies) = &mut verdict {
            anomalies.retain(|anomaly| anomaly.name != transactions::NO_DEPENDENCY);
        }
        Some(verdict)
    }
}

/// True if the check of a level may cost far more than a schedule, which proves every level. Vector clocks grow with the
/// number of processes, and each timeout adds a process.
fn is_costly(level: Level, compiled: &Compiled) -> bool {
    const MANY_SESSIONS: usize = 256;

    match level {
        Level::Pram | Level::CausalMemory | Level::Sequential => true,
        _ => DECIDED.contains(&level) && compiled.reads_from.execution.sessions.count() > MANY_SESSIONS,
    }
}

/// Configurations per operation that one method of deciding sequential consistency may use before the next one is
/// tried: `FEW` is about what a single sweep needs, `SOME` allows a few wrong choices, `MANY` takes some seconds.
const FEW: u64 = 2;
const SOME: u64 = 4;
const MANY: u64 = 1024;

/// The numbers of possible writers up to which a value counts as rare, and the configurations per operation for the
/// search among them.
const RARE_WRITERS: [usize; 2] = [1, 4];
const RARE: u64 = 32;

/// Configurations that each check may use while an explanation is being reduced.
const SMALL: u64 = 20_000;

/// Decides a level by its session-based method, and reduces each violation to a small proof.
fn judge(history: &History, compiled: &Compiled, level: Level, budget: &Budget, advice: Advice) -> Verdict {
    if !DECIDED.contains(&level) {
        let reason = format!("the causal checks do not decide {}", level.name());
        return Verdict::Unknown(Undecided { reason });
    }

    let limits = Limits::new(budget);
    let reduction_limits =
        Limits::new(&Budget { configurations: budget.configurations.min(SMALL), threads: Some(1), ..*budget });
    let first_violation = |sessions: &Sessions, limits: &Limits| {
        let mut found = Vec::new();
        let ended = find(level, sessions, limits, &mut found);
        match found.is_empty() {
            true => ended.map(|()| None),
            false => Ok(Some(found.swap_remove(0))),
        }
    };

    let mut anomalies = compiled.direct.clone();
    let reads_from = &compiled.reads_from;
    let ended = if reads_from.choices().is_empty() {
        let execution = &reads_from.execution;
        let mut found = Vec::new();
        let ended = find(level, &execution.sessions, &limits, &mut found);
        let find_again = |sessions: &Sessions| first_violation(sessions, &reduction_limits);
        let sessions = &execution.sessions;
        let explainer =
            Explainer { history, keys: &compiled.keys[..], sessions, limits: &reduction_limits, find: &find_again };
        anomalies.extend(found.into_iter().map(|found| add_evidence(execution, explainer.explain(found))));
        ended
    } else if anomalies.is_empty() {
        let choice_search =
            ChoiceSearch { history, compiled, limits: &limits, small: &reduction_limits, find: &first_violation };
        choice_search.refuted().map(|anomaly| anomalies.extend(anomaly))
    } else {
        Ok(())
    };

    // An anomaly stands even if the budget ran out afterwards.
    match ended {
        _ if !anomalies.is_empty() => Verdict::Invalid(anomalies),
        Err(over) => Verdict::Unknown(Undecided { reason: over.reason(advice) }),
        Ok(()) => Verdict::Valid,
    }
}

/// Adds to a proof the reads which show that its operations of unknown outcome happened.
fn add_evidence(execution: &Execution, mut anomaly: Anomaly) -> Anomaly {
    let mut rows: Vec<u32> = anomaly.proof.iter().map(|id| id.0).collect();
    execution.add_evidence(&mut rows);
    rows.sort_unstable();
    anomaly.proof = rows.into_iter().map(OperationId).collect();
    anomaly
}
