//! **Staleness**: measures how far reads lag behind, in versions and in time.
//!
//! ```text
//!   p0  ├─ write 1 ─┤ ├─ write 2 ─┤ ├─ write 3 ─┤
//!   p1                                             ├─ read → 1 ─┤      two versions behind, since write 2 completed
//! ```
//!
//! *When to use it instead of linearizability:* for caches, followers and quorums that are stale by design, to measure
//! how stale they are. With a limit, it becomes an invariant.
//!
//! *Method:* the versions of a register are its writes, whose values must be distinct. Write B is newer than write A if
//! it began after A was acknowledged or read. The lag of a read in versions is the number of writes that are newer than
//! the one that it returned and were acknowledged before it began. Its lag in time is the time since the first of these
//! was acknowledged. Both are lower bounds, because concurrent writes have no order.
//!
//! *Source:* the names k-atomicity and Δ-atomicity come from Golab, Li & Shah 2011; this checker uses real time only.
//! *Cost:* O(n log n).

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, Outcome, Value, ValueId};
use crate::words::counted;

use super::objects::{Object, anomaly, objects};
use super::{Findings, Invariant, InvariantMismatch, Options};

/// The lag of the reads of a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Staleness {
    /// Lag in versions, with one sample for each measured read.
    pub versions: Distribution,
    /// Time in nanoseconds since the returned value was overwritten, for each measured read with a time.
    pub nanoseconds: Distribution,
    /// Number of reads that returned a value which nobody wrote. They are not measured.
    pub unwritten: usize,
}

/// A sorted list of samples.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Distribution(Vec<u64>);

impl Distribution {
    /// Creates a distribution from samples in any order.
    pub fn new(mut samples: Vec<u64>) -> Distribution {
        samples.sort_unstable();
        Distribution(samples)
    }

    /// All samples in ascending order.
    pub fn samples(&self) -> &[u64] {
        &self.0
    }

    /// Returns the smallest sample that is at least as large as `percent` percent of all samples, or `None` if there
    /// are no samples.
    pub fn percentile(&self, percent: usize) -> Option<u64> {
        let rank = (self.0.len() * percent.min(100)).div_ceil(100);
        self.0.get(rank.saturating_sub(1)).copied()
    }

    /// Returns the largest sample.
    pub fn greatest(&self) -> Option<u64> {
        self.0.last().copied()
    }
}

/// Measures the lag of the reads in a history of registers.
///
/// # Errors
/// If an operation is neither a read nor a write, or a value is written to a key twice.
pub fn measure(history: &History) -> Result<Staleness, InvariantMismatch> {
    match super::first_mismatch(history, Invariant::Staleness) {
        Some(first_mismatch) => Err(first_mismatch),
        None => Ok(objects(history).iter().fold(Measures::default(), |all, object| all.with(object)).staleness()),
    }
}

pub(super) fn judge(history: &History, options: &Options, mut findings: Findings) -> Findings {
    let initial = options.initial.and_then(|initial| history.id_of(&Value::Int(initial)));
    let mut all = Measures { initial, ..Measures::default() };
    for object in objects(history) {
        let from = all.reads.len();
        all = all.with(&object);
        judge_limits(&object, &all.reads[from..], options, &mut findings);
    }

    if let Some(reason) = why_undecided(&all, history, options) {
        findings.undecided = Some(reason);
    }

    let staleness = all.staleness();
    let lags = staleness.versions.samples();
    findings.judged += lags.len();
    findings.count("reads", lags.len());
    findings.count("stale", lags.iter().filter(|versions| **versions > 0).count());
    findings.count("unwritten", staleness.unwritten);
    findings.add_percentiles(["versions-p50", "versions-p90", "versions-p99", "versions-max"], &staleness.versions);
    findings.add_percentiles(["time-p50-ns", "time-p90-ns", "time-p99-ns", "time-max-ns"], &staleness.nanoseconds);
    findings
}

/// Reports the worst read of an object for each limit that is exceeded.
fn judge_limits(object: &Object<'_>, reads: &[Measured<'_>], options: &Options, findings: &mut Findings) {
    let stale = reads.iter().filter(|read| read.exceeds(options));
    findings.list("stale-read", &mut stale.map(|one| (one.read, one.describe(object))));

    let by_versions = worst_over(options.max_versions, reads, |read| read.versions);
    if let (Some(worst), Some(limit)) = (by_versions, options.max_versions) {
        report(object, worst, limit, findings);
    }

    // A read that exceeds both limits is reported only once.
    if let Some(worst) = worst_over(options.max_nanoseconds, reads, |read| read.nanoseconds.unwrap_or(0))
        && by_versions.is_none_or(|reported| reported.read.id() != worst.read.id())
    {
        report(object, worst, 0, findings);
    }
}

/// Returns the first of the reads with the greatest lag, if that exceeds the limit.
fn worst_over<'r, 'a>(
    limit: Option<u64>,
    reads: &'r [Measured<'a>],
    lag: fn(&Measured<'_>) -> u64,
) -> Option<&'r Measured<'a>> {
    let limit = limit?;
    reads.iter().rev().filter(|read| lag(read) > limit).max_by_key(|read| lag(read))
}

fn why_undecided(all: &Measures<'_>, history: &History, options: &Options) -> Option<String> {
    let has_limit = options.max_versions.or(options.max_nanoseconds).is_some();
    if all.unwritten > 0 && (has_limit || all.reads.is_empty()) {
        let reads = counted(all.unwritten, "read");
        return Some(format!("{reads} returned a value that no write explains, so its age is unknown"));
    }

    // Without times, or with those of a logical clock, a read may be behind by any time.
    let stale = all.reads.iter().filter(|read| read.versions > 0);
    let untimed = stale.filter(|read| read.nanoseconds.is_none() || history.has_ticks()).count();
    if untimed == 0 || options.max_nanoseconds.is_none() {
        return None;
    }
    Some(format!(
        "{untimed} of {} returned an old value, but the history does not tell for how long it had been old: \
         expected times with a date, or in nanoseconds",
        counted(all.reads.len(), "read")
    ))
}

#[derive(Default)]
struct Measures<'a> {
    /// The initial value of registers, in addition to nil.
    initial: Option<ValueId>,
    reads: Vec<Measured<'a>>,
    unwritten: usize,
}

/// A read and its lag.
struct Measured<'a> {
    read: Operation<'a>,
    versions: u64,
    /// `None` if the history has no times.
    nanoseconds: Option<u64>,
    /// The write that it returned; `None` for the initial value.
    source: Option<Operation<'a>>,
    /// The position by which that write had certainly taken effect, and the operation that proves it; `None` for the
    /// initial value.
    settled: Option<(EventPosition, Operation<'a>)>,
}

impl Measured<'_> {
    fn describe(&self, object: &Object<'_>) -> String {
        let (read, versions) = (self.read, counted(self.versions, "version"));
        let time = self.nanoseconds.map_or_else(String::new, |time| format!(" and {:.3} s", time as f64 / 1e9));
        let (process, value) = (read.client(), read.result());
        format!("client {process} read {value}{} {}, {versions}{time} behind", object.name(), read.began())
    }

    fn exceeds(&self, options: &Options) -> bool {
        options.max_versions.is_some_and(|limit| self.versions > limit)
            || options.max_nanoseconds.is_some_and(|limit| self.nanoseconds > Some(limit))
    }

    /// Returns true if a write is newer than the returned one and completed before the read began.
    fn is_behind(&self, write: Operation<'_>) -> bool {
        is_certain(write)
            && self.settled.is_none_or(|(settled, _)| settled < write.invoked())
            && write.completed() < self.read.invoked()
    }
}

fn is_certain(operation: Operation<'_>) -> bool {
    operation.outcome() == Outcome::Ok && operation.function() == "write"
}

impl<'a> Measures<'a> {
    /// Adds the measurements of the reads of one register.
    fn with(mut self, object: &Object<'a>) -> Measures<'a> {
        let writes: FxHashMap<ValueId, Operation<'a>> = object
            .operations
            .iter()
            .filter(|operation| operation.function() == "write" && operation.outcome() != Outcome::Fail)
            .map(|write| (write.argument_id(), *write))
            .collect();

        // For each value: the first acknowledgement or read that proves its write.
        let mut settled: FxHashMap<ValueId, (EventPosition, Operation<'a>)> = FxHashMap::default();
        for write in writes.values().filter(|write| is_certain(**write)) {
            settled.insert(write.argument_id(), (write.completed(), *write));
        }
        for read in object.completed("read") {
            let known = settled.entry(read.result_id()).or_insert((NEVER, read));
            if read.completed() < known.0 {
                *known = (read.completed(), read);
            }
        }

        // Sorted by invocation, so that the writes that are newer than a given one are at the end.
        let certain: Vec<Operation<'a>> = object.operations.iter().copied().filter(|o| is_certain(*o)).collect();
        // For each index: of the writes from there on, the one that completed first.
        let mut first_to_complete: Vec<Operation<'a>> = certain.clone();
        for at in (1..certain.len()).rev() {
            if first_to_complete[at].completed() < first_to_complete[at - 1].completed() {
                first_to_complete[at - 1] = first_to_complete[at];
            }
        }

        // The reads are swept in order of invocation; `ended` marks the writes that have completed by then.
        let mut by_end: Vec<usize> = (0..certain.len()).collect();
        by_end.sort_unstable_by_key(|&at| certain[at].completed());
        let mut ended = SuffixCounts::new(certain.len());
        let mut by_end = by_end.into_iter().peekable();
        for read in object.completed("read") {
            while let Some(at) = by_end.next_if(|&at| certain[at].completed() < read.invoked()) {
                ended.add(at);
            }

            let source = writes.get(&read.result_id()).copied();
            let is_initial_value = [Some(ValueId::NIL), self.initial].contains(&Some(read.result_id()));
            let is_initial = source.is_none() && is_initial_value;
            if source.is_none() && !is_initial {
                self.unwritten += 1;
                continue;
            }

            let settled = if is_initial { None } else { settled.get(&read.result_id()).copied() };
            let first_newer = settled.map_or(0, |(end, _)| certain.partition_point(|write| write.invoked() < end));
            let versions = ended.count_from(first_newer);
            let since = if versions > 0 { first_to_complete.get(first_newer) } else { None };
            let nanoseconds = match since {
                Some(first) => read.invoked_at().zip(first.completed_at()).map(|(now, then)| now.saturating_sub(then)),
                None => read.invoked_at().map(|_| 0),
            };
            self.reads.push(Measured { read, versions, nanoseconds, source, settled });
        }
        self
    }

    fn staleness(&self) -> Staleness {
        Staleness {
            versions: Distribution::new(self.reads.iter().map(|read| read.versions).collect()),
            nanoseconds: Distribution::new(self.reads.iter().filter_map(|read| read.nanoseconds).collect()),
            unwritten: self.unwritten,
        }
    }
}

/// Reports a read that is more than `versions` versions behind, with the first `versions + 1` newer writes as proof.
fn report(object: &Object<'_>, worst: &Measured<'_>, versions: u64, findings: &mut Findings) {
    let mut newer: Vec<Operation<'_>> =
        object.operations.iter().copied().filter(|operation| worst.is_behind(*operation)).collect();
    newer.sort_unstable_by_key(|write| write.completed());
    newer.truncate(usize::try_from(versions).unwrap_or(usize::MAX).saturating_add(1));
    let Some(first) = newer.first().copied() else { return };

    let read = worst.read;
    let sentence = format!(
        "{}: client {} had completed the first newer write, of {}, {}",
        worst.describe(object),
        first.client(),
        first.argument(),
        first.ended(),
    );

    // The proof needs the read that showed the write's effect only if the acknowledgement came too late.
    let acknowledged =
        worst.source.filter(|source| source.outcome() == Outcome::Ok).map_or(NEVER, Operation::completed);
    let is_read_needed = newer.iter().any(|write| write.invoked() < acknowledged);
    let settled = if is_read_needed { worst.settled.map(|(_, operation)| operation) } else { None };
    let proof = newer.into_iter().chain([read]).chain(worst.source).chain(settled);
    findings.anomalies.push(anomaly("stale-read", proof, sentence));
}

/// Counts the marked places from a given one on (a Fenwick tree).
struct SuffixCounts(Vec<u64>);

impl SuffixCounts {
    fn new(places: usize) -> SuffixCounts {
        SuffixCounts(vec![0; places + 1])
    }

    fn add(&mut self, place: usize) {
        let mut at = place + 1;
        while at > 0 {
            self.0[at] += 1;
            at &= at - 1;
        }
    }

    fn count_from(&self, place: usize) -> u64 {
        let mut at = place + 1;
        let mut count = 0;
        while at < self.0.len() {
            count += self.0[at];
            at += at.isolate_lowest_one();
        }
        count
    }
}

/// Returns a write whose value was already written to the same key.
pub(super) fn written_twice(history: &History) -> Option<(Operation<'_>, String)> {
    let mut written: FxHashSet<(Option<ValueId>, ValueId)> = FxHashSet::default();
    let mut writes = history.operations().filter(|o| o.function() == "write" && o.outcome() != Outcome::Fail);
    writes.find_map(|write| {
        if write.argument_id() == ValueId::NIL {
            return Some((write, "expected a value, found nil, which is the initial value of registers".to_owned()));
        }
        let new = written.insert((write.key_id(), write.argument_id()));
        (!new).then(|| (write, format!("expected values that are written once each, found {} again", write.argument())))
    })
}
