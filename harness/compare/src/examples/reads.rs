//! Finds reads that miss a write, for guarantees that the workload does not check: session guarantees of sets, and
//! bounded staleness.

use shakedown_checkers::{Level, Operation, Outcome, Value};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::runner::MILLISECOND;
use shakedown_results::AnomalyRecord;

use crate::guarantees::{self, STALENESS_BOUNDED};

/// The bound of `staleness-bounded`.
pub const BOUND_MS: u64 = 200;

/// Finds the first read that breaks a guarantee. The workload must remove nothing, and write no value twice.
pub fn anomaly(run: &JudgedRun, guarantee: &str) -> Option<AnomalyRecord> {
    let is_set = run.plan.workload == "set";
    let done = run.execution.history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
    let (reads, mut writes): (Vec<_>, Vec<_>) = done.partition(|operation| operation.function() == "read");
    // Later writes only test the recovery, and are not in the plan.
    writes.retain(|write| write.invoked_at() < Some(run.record.phases.healed));
    let implies = |weaker| is_set && Level::from_name(guarantee).is_some_and(|level| level.implies(weaker));
    reads.iter().find_map(|read| {
        let found = [
            (guarantee == STALENESS_BOUNDED).then(|| too_stale(*read, &writes)),
            implies(Level::ReadYourWrites).then(|| misses_own_write(*read, &writes)),
            implies(Level::MonotonicReads).then(|| goes_back(*read, &reads)),
        ];
        Some(AnomalyRecord { at: read.completed_at(), ..found.into_iter().flatten().flatten().next()? })
    })
}

/// True if an anomaly cites a read that misses an earlier write of its own process.
pub fn cites_own_write(run: &JudgedRun, anomaly: &AnomalyRecord) -> bool {
    let done = run.execution.history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
    let (reads, writes): (Vec<_>, Vec<_>) = done.partition(|operation| operation.function() == "read");
    let is_cited = |operation: &&Operation<'_>| anomaly.operations.contains(&operation.index());
    reads.iter().filter(is_cited).any(|read| {
        writes.iter().filter(is_cited).any(|write| precedes_in_session(*write, *read) && misses(*read, *write, &writes))
    })
}

fn elements(read: Operation<'_>) -> &[Value] {
    if let Value::List(elements) = read.result() { elements } else { &[] }
}

/// True if the read certainly returned a state from before the write.
fn misses(read: Operation<'_>, write: Operation<'_>, writes: &[Operation<'_>]) -> bool {
    let is_source = |older: &Operation<'_>| older.key() == read.key() && older.argument() == read.result();
    match write.function() {
        "add" => !elements(read).contains(write.argument()),
        "write" if write.key() == read.key() => {
            *read.result() == Value::Nil
                || writes.iter().any(|older| older.completed() < write.invoked() && is_source(older))
        }
        _ => false,
    }
}

fn too_stale(read: Operation<'_>, writes: &[Operation<'_>]) -> Option<AnomalyRecord> {
    let age_ms = |write: &Operation<'_>| Some(read.invoked_at()?.checked_sub(write.completed_at()?)? / MILLISECOND);
    let write = writes.iter().find(|write| age_ms(write) > Some(BOUND_MS) && misses(read, **write, writes))?;
    let (process, age_ms, function, value) = (read.process(), age_ms(write)?, write.function(), write.argument());
    let sentence =
        format!("a read by process {process} missed the {function} of {value}, {age_ms} ms after it was acknowledged");
    Some(guarantees::anomaly("stale-read", STALENESS_BOUNDED, sentence, vec![write.index(), read.index()]))
}

fn precedes_in_session(earlier: Operation<'_>, read: Operation<'_>) -> bool {
    earlier.process() == read.process() && earlier.completed() < read.invoked()
}

fn misses_own_write(read: Operation<'_>, writes: &[Operation<'_>]) -> Option<AnomalyRecord> {
    let write = writes.iter().find(|write| precedes_in_session(**write, read) && misses(read, **write, writes))?;
    let sentence = format!("process {} added {}, and then read the set without it", read.process(), write.argument());
    let operations = vec![write.index(), read.index()];
    Some(guarantees::anomaly("own-write-missed", Level::ReadYourWrites.name(), sentence, operations))
}

fn goes_back(read: Operation<'_>, reads: &[Operation<'_>]) -> Option<AnomalyRecord> {
    let earlier = reads.iter().rfind(|earlier| precedes_in_session(**earlier, read))?;
    let gone = elements(*earlier).iter().find(|element| !elements(read).contains(element))?;
    let sentence = format!("process {} read the set with {gone}, and then without it", read.process());
    let operations = vec![earlier.index(), read.index()];
    Some(guarantees::anomaly("non-monotonic-read", Level::MonotonicReads.name(), sentence, operations))
}
