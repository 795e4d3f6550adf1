//! **Linearizability** (Herlihy & Wing 1990): every operation takes effect at one instant between its invocation and
//! its completion. If one operation completes before another is invoked, it comes first.
//!
//! **To read the algorithm, start at `search_from` in `linearizability/search.rs`:** the main loop of the search of
//! Wing, Gong and Lowe. This file only splits a history into objects, and gives each a method and a budget.
//!
//! ```text
//!   p0  ──[ write 1 ]───────────────────────────
//!   p1  ───────────────[ write 2 ]──────────────
//!   p2  ──────────────────────────[ read → 1 ]──      not linearizable: 2 was written over 1 before the read began
//! ```
//!
//! *When to use it:* sequential consistency allows the late read of `p2` above, as long as each process sees its own
//! operations in order. Linearizability also holds between processes that communicate outside of the system. It is
//! local: a history is linearizable exactly when each of its objects is, so objects are checked one by one.
//! Only ties of coarse clocks need a search across objects (`tied.rs`).
//!
//! *Outcomes:* `ok` operations must be placed. `info` operations may be placed anywhere after their invocation, or
//! nowhere. `fail` operations did not happen.
//!
//! *Method:* each object is checked by itself, on all cores, with budgets that grow in rounds.
//! - Registers to which each value was written once are decided by one pass over their *zones*, the time ranges in
//!   which the register held each value (`zones.rs`). If real time shows which of several writes of a value each read
//!   saw (`sources.rs`), the same method applies.
//! - Strings whose appended texts determine their order are decided the same way (`strings.rs`).
//! - Everything else is searched for a legal order by just-in-time linearization (Lowe, "Testing for linearizability",
//!   2017; after Wing & Gong 1993), depth first (`search.rs`).
//!
//! The first violation is reduced to the fewest operations that prove it (`explain.rs`), together with their longest
//! legal partial orders (`orders.rs`).
//!
//! *Cost:* zones are O(n log n). In general, deciding linearizability is NP-complete (Gibbons & Korach 1997): the
//! search is linear where few operations overlap, and at worst exponential in the number of overlapping ones. A
//! [`Budget`] bounds it.

mod allowed;
mod automaton;
mod case;
mod containers;
mod dead_end;
#[cfg(test)]
#[path = "../tests/definition/mod.rs"]
mod definition;
mod entries;
mod explain;
mod external;
mod memoised;
mod object;
mod one_register;
mod orders;
mod pruning;
mod registers;
mod running;
mod search;
mod sentence;
mod slots;
mod sources;
mod stale;
mod stores;
mod strings;
mod tied;
mod timeline;
mod versions;
mod visited;
mod zones;

use crate::History;
use crate::history::{EventPosition, NEVER, Value};
use crate::model::{Model, ModelMismatch, ModelName, MultiRegister, VersionedRegister, without_unrecorded};
use crate::parallel;
use crate::sorting::SharedSort;
use crate::verdict::{Anomaly, Budget, Undecided, Verdict};

use case::Case;
use containers::Containers;
use explain::Suspects;
use memoised::{Calls, Modelled};
use object::Object;
use registers::Registers;
use search::{Found, Spent, search};
use strings::Strings;

pub use allowed::{Allowed, AllowedResult, allowed_results};
pub(crate) use external::check_external;
pub use pruning::settled;
pub(crate) use sentence::{had_done, not_restored};
pub(crate) use stores::check_any_store;
pub(crate) use tied::undecided as undecided_ties;

/// Decides whether a history is linearizable under a built-in model.
///
/// `initial` is the initial value of registers (nil by default), the number of permits of a semaphore (1 by default),
/// or the initial value of a counter. If `initial` is given and nothing writes nil, a register can never hold nil; a
/// read of nil is then a read whose value was not recorded, as in Knossos, and any value satisfies it.
///
/// # Errors
/// If an operation does not fit the model.
pub fn check(
    history: &History,
    model: ModelName,
    initial: Option<&Value>,
    budget: Budget,
) -> Result<Verdict, ModelMismatch> {
    (model.row().check)(history, initial, budget)
}

/// Checks registers, or a mutex as a register with two values.
pub(crate) fn check_registers(
    history: &History,
    model: ModelName,
    initial: Option<&Value>,
    budget: Budget,
) -> Result<Verdict, ModelMismatch> {
    // If the operations carry version numbers, they have a model of their own.
    if model.is_register()
        && let Some(versioned) = VersionedRegister::new(history, initial)
    {
        // Some histories have their keys inside the values. Those are rewritten first.
        let with_keys = versioned.with_keys(history);
        return check_versions(with_keys.as_ref().unwrap_or(history), &versioned, budget);
    }

    let registers = Registers::compile(history, model, initial)?;
    Ok(check_objects(history, Object::by_key(history), &registers, &budget))
}

/// Checks strings with put, append and get, one for each key.
pub(crate) fn check_strings(history: &History, budget: Budget) -> Result<Verdict, ModelMismatch> {
    let strings = Strings::compile(history)?;
    Ok(check_objects(history, Object::by_key(history), &strings, &budget))
}

/// Checks transactions over several registers, which together count as one object.
pub(crate) fn check_multi_register(
    history: &History,
    initial: Option<&Value>,
    budget: Budget,
) -> Result<Verdict, ModelMismatch> {
    // If no register can hold nil, a read of nil is one whose value was not recorded. Such reads are left out.
    let recorded = without_unrecorded(history, initial);
    check_with(recorded.as_ref().unwrap_or(history), &MultiRegister { initial: initial.cloned() }, budget)
}

/// Returns the number of reads that [`check`] ignores because their values were not recorded: reads of nil, where
/// registers had an initial value and nothing wrote nil.
pub fn unrecorded_reads(history: &History, model: ModelName, initial: Option<&Value>) -> usize {
    let is_plain_register = model.is_register() && VersionedRegister::new(history, None).is_none();
    let starts_with_value = initial.is_some_and(|initial| *initial != Value::Nil);
    if !is_plain_register || !starts_with_value {
        return 0;
    }

    match Registers::compile(history, model, initial) {
        Ok(registers) => registers.unrecorded_reads(),
        Err(_) => 0,
    }
}

/// Decides whether a history of one object is linearizable under any [`Model`].
///
/// # Errors
/// If the model refuses an operation.
pub fn check_with<M: Model + Sync>(history: &History, model: &M, budget: Budget) -> Result<Verdict, ModelMismatch> {
    let modelled = Modelled::compile(history, model)?;
    let verdict = check_objects(history, Object::whole(history), &(&modelled as &dyn Calls), &budget);
    Ok(verdict.unless_dropped(history))
}

/// Decides whether a history of many objects, one for each key, is linearizable under any [`Model`].
///
/// # Errors
/// If the model refuses an operation.
pub fn check_keys_with<M: Model + Sync>(
    history: &History,
    model: &M,
    budget: Budget,
) -> Result<Verdict, ModelMismatch> {
    let modelled = Modelled::compile(history, model)?;
    let verdict = check_objects(history, Object::by_key(history), &(&modelled as &dyn Calls), &budget);
    Ok(verdict.unless_dropped(history))
}

/// Like [`check_keys_with`], for containers: if no value repeats, special methods decide without a search.
pub(crate) fn check_containers<M: Model + Sync>(
    history: &History,
    name: ModelName,
    model: &M,
    budget: Budget,
) -> Result<Verdict, ModelMismatch> {
    let modelled = Modelled::compile(history, model)?;
    Ok(check_objects(history, Object::by_key(history), &Containers { name, calls: &modelled }, &budget))
}

/// Like [`check_keys_with`], for registers with versions: most violations show without a search.
fn check_versions(history: &History, model: &VersionedRegister, budget: Budget) -> Result<Verdict, ModelMismatch> {
    let modelled = Modelled::compile(history, model)?;
    if let Some(anomaly) = versions::contradiction(history, model) {
        return Ok(Verdict::Invalid(vec![anomaly]));
    }

    Ok(check_objects(history, Object::by_key(history), &(&modelled as &dyn Calls), &budget))
}

/// The result for one object.
enum Finding {
    Legal,
    Illegal(Vec<Anomaly>),
    Undecided { deepest: EventPosition, spent: Spent },
}

impl Finding {
    /// Combines the findings about the parts of one object. A violation in any part outweighs an undecided part.
    fn combined(parts: impl Iterator<Item = Finding>) -> Finding {
        let mut anomalies = Vec::new();
        let mut first_undecided = None;
        for part in parts {
            match part {
                Finding::Legal => {}
                Finding::Illegal(more) => anomalies.extend(more),
                Finding::Undecided { .. } => first_undecided = first_undecided.or(Some(part)),
            }
        }

        if !anomalies.is_empty() {
            return Finding::Illegal(anomalies);
        }
        first_undecided.unwrap_or(Finding::Legal)
    }
}

/// Decides objects of one kind.
trait Judge: Sync {
    fn judge(&self, history: &History, object: &Object, budget: &Budget) -> Finding;

    /// Passes the calls and the automata of all objects to [`tied::check`].
    fn judge_tied(&self, history: &History, objects: &[Object], budget: &Budget) -> Verdict;
}

/// Below this number of operations, starting threads costs more than it saves.
const WORTH_THREADS: usize = 20_000;

/// Configurations that one object may cost in the first round, and the factor for each later round.
const FIRST_ROUND: u64 = 1 << 13;
const MORE_EACH_ROUND: u64 = 32;

/// The most objects that are judged at once. Each gets an equal share of the memory budget.
const SHARES: u64 = 16;

/// Configurations for each operation in a search that hardly backtracks.
const LINEAR_SEARCH: u64 = 4;

/// Checks the objects of a history. A coarse clock can give several events the same time, a *tie*. A history with ties
/// may also need a search across objects.
fn check_objects(history: &History, objects: Vec<Object>, judge: &dyn Judge, budget: &Budget) -> Verdict {
    if !history.has_ties() {
        return check_each(history, objects, judge, budget);
    }

    // The check of a single object may reverse two operations of a process within a tie. It shows most violations, but
    // cannot prove the history valid, so it gets only a short search.
    let operations_per_object = (history.len() / objects.len().max(1)) as u64;
    let short_search = FIRST_ROUND + LINEAR_SEARCH * operations_per_object;
    let short = Budget { configurations: budget.configurations.min(short_search), ..*budget };

    match check_each(history, objects.clone(), judge, &short) {
        violation @ Verdict::Invalid(_) => violation,
        Verdict::Valid | Verdict::Unknown(_) => judge.judge_tied(history, &objects, budget),
    }
}

/// Checks all objects in rounds. Every remaining object gets a small budget before any gets a large one, and each round
/// begins with the objects that have the fewest operations. The first round with a violation ends the check.
///
/// The verdict does not depend on the number of threads. Budgets do not depend on it, and if several objects of a round
/// are not linearizable, the earliest violation is reported, or in a long history that of the first object in order. An
/// object that needs more than its share of the memory is judged alone at the end.
///
/// *Cost:* for an object that needs all rounds, the earlier ones add about a thirtieth to the last.
fn check_each(history: &History, mut objects: Vec<Object>, judge: &dyn Judge, budget: &Budget) -> Verdict {
    objects.shared_sort_by_key(|object| object.operations.len());
    let mut remaining = Remaining::new(&objects);

    let mut configurations = FIRST_ROUND;
    while !remaining.next_round.is_empty() {
        if let Some(anomalies) = run_round(history, &mut remaining, judge, budget, configurations) {
            return Verdict::Invalid(anomalies);
        }
        configurations = configurations.saturating_mul(MORE_EACH_ROUND);
    }

    // These objects need the whole budget, so they are judged one at a time.
    for object in remaining.alone {
        match judge.judge(history, object, budget) {
            Finding::Legal => {}
            Finding::Illegal(anomalies) => return Verdict::Invalid(anomalies),
            Finding::Undecided { deepest, spent } => remaining.abandoned.push(Abandoned { object, deepest, spent }),
        }
    }

    match remaining.abandoned.split_first() {
        Some((first, others)) => Verdict::Unknown(Undecided { reason: undecided_reason(history, first, others.len()) }),
        None => Verdict::Valid,
    }
}

/// The objects that are not decided yet.
#[derive(Default)]
struct Remaining<'a> {
    next_round: Vec<&'a Object>,
    /// Judged one at a time after the rounds, each with the whole budget.
    alone: Vec<&'a Object>,
    abandoned: Vec<Abandoned<'a>>,
}

impl<'a> Remaining<'a> {
    fn new(objects: &'a [Object]) -> Remaining<'a> {
        let all = objects.iter().collect();

        // A single object needs no rounds: it gets the whole budget at once.
        if objects.len() <= 1 {
            Remaining { alone: all, ..Remaining::default() }
        } else {
            Remaining { next_round: all, ..Remaining::default() }
        }
    }
}

/// An object for which the budget did not suffice.
struct Abandoned<'a> {
    object: &'a Object,
    /// The events before this one have a legal order.
    deepest: EventPosition,
    spent: Spent,
}

/// Judges the objects of one round in parallel, each with at most this number of configurations. Returns the anomalies
/// of a violation, if there is one. Otherwise, puts the undecided objects back into `remaining`.
fn run_round(
    history: &History,
    remaining: &mut Remaining<'_>,
    judge: &dyn Judge,
    budget: &Budget,
    configurations: u64,
) -> Option<Vec<Anomaly>> {
    let is_last_round = configurations >= budget.configurations;
    let share = Budget {
        configurations: configurations.min(budget.configurations),
        bytes: budget.bytes.map(|bytes| bytes / SHARES),
        ..*budget
    };

    let objects = std::mem::take(&mut remaining.next_round);
    let findings = parallel::map_until(
        threads_for(history, budget),
        &objects,
        |object| judge.judge(history, object, &share),
        |finding| matches!(finding, Finding::Illegal(_)),
    );

    for (at, finding) in findings.into_iter().enumerate() {
        let object = objects[at];
        match finding {
            Finding::Legal => {}
            Finding::Illegal(anomalies) => {
                return Some(earliest_violation(history, anomalies, &objects[at + 1..], judge, &share));
            }
            // Later rounds allow more configurations but no more memory, so this object must be judged alone.
            Finding::Undecided { spent: Spent::Bytes(_), .. } => remaining.alone.push(object),
            Finding::Undecided { spent: Spent::Configurations(_), .. } if !is_last_round => {
                remaining.next_round.push(object)
            }
            Finding::Undecided { deepest, spent } => remaining.abandoned.push(Abandoned { object, deepest, spent }),
        }
    }
    None
}

fn threads_for(history: &History, budget: &Budget) -> usize {
    if history.len() < WORTH_THREADS {
        return 1;
    }

    let available = budget.threads.unwrap_or_else(parallel::cores);
    available.clamp(1, SHARES as usize)
}

/// Given the anomalies `known` of one object, looks among the `others` for a violation that ends earlier, and returns
/// the anomalies of the earliest. A long history is not searched again here:
/// [`Answer::earliest_first`](crate::Answer::earliest_first) does that, with a budget of its own.
fn earliest_violation(
    history: &History,
    mut known: Vec<Anomaly>,
    others: &[&Object],
    judge: &dyn Judge,
    budget: &Budget,
) -> Vec<Anomaly> {
    if history.len() >= WORTH_THREADS {
        return known;
    }

    for object in others {
        let known_end = earliest_end(history, &known);

        // An object whose first operation comes after the known violation cannot have an earlier one.
        let Some(&first) = object.operations.first() else { continue };
        if history.operation(first).invoked() >= known_end {
            continue;
        }

        if let Finding::Illegal(anomalies) = judge.judge(history, object, budget)
            && earliest_end(history, &anomalies) < known_end
        {
            known = anomalies;
        }
    }
    known
}

/// The first event at which one of these anomalies ends.
fn earliest_end(history: &History, anomalies: &[Anomaly]) -> EventPosition {
    anomalies.iter().map(|anomaly| anomaly.end(history)).min().unwrap_or(NEVER)
}

impl Judge for &dyn Calls {
    /// The general method for any model: searches for a legal order, and explains the violation if there is none.
    fn judge(&self, history: &History, object: &Object, budget: &Budget) -> Finding {
        let calls = self.calls_of(history, object);
        let mut automaton = self.automaton();
        let searched = search(&calls, &[automaton.initial()], &mut *automaton, budget);

        match searched.found {
            Found::Order => Finding::Legal,
            Found::NoOrder { deepest } => {
                // The events up to `deepest` already have no legal order, so the explanation needs only those.
                let case = Case {
                    history,
                    key: object.key,
                    calls: &calls,
                    automaton: &mut *automaton,
                    // Only the explanations of registers name the writers of a value.
                    writers: &|_| Vec::new(),
                    budget,
                };
                Finding::Illegal(vec![case.explain(Suspects::UpTo(deepest))])
            }
            Found::GaveUp { deepest, spent } => Finding::Undecided { deepest, spent },
        }
    }

    fn judge_tied(&self, history: &History, objects: &[Object], budget: &Budget) -> Verdict {
        let parts = objects.iter().map(|object| (self.calls_of(history, object), self.automaton()));
        tied::check(history, parts.collect(), budget)
    }
}

/// Bytes in a mebibyte.
const MIB: u64 = 1 << 20;

/// Says where the search of an object stopped, and what would help. `others` is the number of other abandoned objects.
fn undecided_reason(history: &History, abandoned: &Abandoned<'_>, others: usize) -> String {
    let Abandoned { object, deepest, spent } = *abandoned;

    let key = match object.key {
        Some(key) => format!(" on key {}", history.value(key)),
        None => String::new(),
    };
    let others = match others {
        0 => String::new(),
        1 => " (and on one more)".to_owned(),
        more => format!(" (and on {more} more)"),
    };
    let when = match spent {
        Spent::Configurations(most) => format!("after {most} configurations"),
        Spent::Bytes(most) => format!("at {} MiB of memory in addition to the history", most / MIB),
        Spent::Time => "when its time ran out".to_owned(),
    };
    let remedy = match spent {
        Spent::Configurations(_) => "a larger budget of configurations",
        Spent::Bytes(_) => "more memory",
        Spent::Time => "more time",
    };
    let unknown_outcomes =
        object.operations.iter().filter(|&&id| history.operation(id).outcome() == crate::Outcome::Info).count();

    format!(
        "the search{key}{others} stopped {when}; the first {deepest} of {} events have a legal order. To decide the rest, allow {remedy}, or record a shorter history, fewer concurrent clients or fewer operations of unknown outcome ({unknown_outcomes} here)",
        history.event_count()
    )
}
