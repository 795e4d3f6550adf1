//! **Set, in detail**: every added element becomes visible and stays visible.
//!
//! ```text
//!   p0  ├─ add 1 ─┤
//!   p1              ├─ read → {} ─┤                      stale: forbidden only with the option `linearizable`
//!   p1                               ├─ read → {1} ─┤
//!   p2                                                 ├─ read → {} ─┤      lost: always forbidden
//! ```
//!
//! *When to use it:* if a set is read throughout the run. It reports for each element whether it was lost, stale or
//! always visible.
//!
//! *Method:* an element is known to exist once an add of it was acknowledged, or a read that showed it has completed.
//! Among the reads that began later, the last one decides: if it misses the element, the element is lost. If only
//! earlier ones missed it, it was stale. If there are none, it was never read. An element that a read lists twice is
//! duplicated.
//!
//! Reads are processed in reverse. An element leaves the list of missing candidates at the first read without it, so
//! the cost of a read is proportional to its size.
//!
//! *Source:* `jepsen.checker/set-full`; here the order of events decides, not their times. In addition, elements that
//! nobody can have added are reported as unexpected, and elements whose adds all failed are ignored. *Cost:* linear in
//! the size of all reads.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, Value};
use crate::model::set::elements as shown_by;
use crate::verdict::Anomaly;

use super::objects::{Object, anomaly, objects, others_by_name};
use super::set::{Adds, adds, duplicated_element, may_be_seen, unexpected_element};
use super::staleness::Distribution;
use super::{Findings, Invariant, InvariantMismatch, Options};

/// The result for one element that may have been added.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Element<'a> {
    /// The key of its set, if the history has keys.
    pub key: Option<&'a Value>,
    /// The element.
    pub element: &'a Value,
    /// Its fate.
    pub fate: Fate,
    /// Time in nanoseconds since the element was known to exist. For a stale element, the minimum time for which it was
    /// still invisible; for a lost one, the minimum time for which it was visible. `None` for other fates, and if the
    /// history has no times.
    pub after: Option<u64>,
}

/// The possible fates of an element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Fate {
    /// Every read that had to show it did.
    Stable,
    /// A read missed it after it was known to exist, and a later read showed it.
    Stale,
    /// The last read missed it after it was known to exist.
    Lost,
    /// No read began after it was known to exist.
    NeverRead,
}

/// Returns the fate of every element, set by set, in order of the first add.
///
/// # Errors
/// If an operation is neither an add nor a read of a set.
pub fn elements(history: &History) -> Result<Vec<Element<'_>>, InvariantMismatch> {
    if let Some(first_mismatch) = super::first_mismatch(history, Invariant::SetFull) {
        return Err(first_mismatch);
    }
    let mut all = Vec::new();
    for object in objects(history) {
        let key = object.operations.first().and_then(|operation| operation.key());
        let set_reads = SetReads::new(&object);
        all.extend(set_reads.traces().map(|trace| {
            let (fate, after) = (trace.fate(), trace.after());
            Element { key, element: trace.adds.element, fate, after }
        }));
    }
    Ok(all)
}

pub(super) fn judge(history: &History, options: &Options) -> Findings {
    let mut findings = Findings::default();
    let mut stale_for = Vec::new();
    let mut lost_after = Vec::new();
    for object in objects(history) {
        let set_reads = SetReads::new(&object);
        report(&object, &set_reads, options, &mut findings);
        for trace in set_reads.traces() {
            match trace.fate() {
                Fate::Stale => stale_for.extend(trace.after()),
                Fate::Lost => lost_after.extend(trace.after()),
                Fate::Stable | Fate::NeverRead => {}
            }
        }
    }

    let names = ["stale-for-p50-ns", "stale-for-p90-ns", "stale-for-p99-ns", "stale-for-max-ns"];
    findings.add_percentiles(names, &Distribution::new(stale_for));
    let names = ["lost-after-p50-ns", "lost-after-p90-ns", "lost-after-p99-ns", "lost-after-max-ns"];
    findings.add_percentiles(names, &Distribution::new(lost_after));
    findings
}

/// The reads that are relevant for one element.
#[derive(Clone, Copy, Default)]
struct Seen<'a> {
    /// The first completed operation which proves that the element exists, with the position of its completion.
    known: Option<(EventPosition, Operation<'a>)>,
    /// The last read to begin that showed it.
    present: Option<Operation<'a>>,
    /// The last read to begin that missed it.
    absent: Option<Operation<'a>>,
}

/// An element with its relevant reads.
#[derive(Clone, Copy)]
struct Trace<'a, 'b> {
    adds: &'b Adds<'a>,
    seen: Seen<'a>,
}

impl<'a> Trace<'a, '_> {
    /// Returns the proof that the element existed, and the last read that missed it afterwards.
    fn missed(self) -> Option<(Operation<'a>, Operation<'a>)> {
        let (known, proof) = self.seen.known?;
        Some((proof, self.seen.absent.filter(|absent| known < absent.invoked())?))
    }

    fn fate(self) -> Fate {
        match (self.seen.present, self.missed()) {
            (Some(present), Some((_, absent))) if present.invoked() > absent.invoked() => Fate::Stale,
            (_, Some(_)) => Fate::Lost,
            (Some(_), None) => Fate::Stable,
            (None, None) => Fate::NeverRead,
        }
    }

    fn after(self) -> Option<u64> {
        let (known, absent) = self.missed()?;
        let until = match (self.fate(), self.seen.present) {
            (Fate::Stale, _) => absent.invoked_at(),
            (_, Some(present)) => present.completed_at(),
            (_, None) => known.completed_at(),
        };
        Some(until?.saturating_sub(known.completed_at()?))
    }

    /// Returns the acknowledged add if it completed before the read that missed the element, because it is easier to
    /// understand; otherwise the given proof.
    fn simplest_proof(self, known: Operation<'a>, absent: Operation<'a>) -> Operation<'a> {
        self.adds.acknowledged.filter(|add| add.completed() < absent.invoked()).unwrap_or(known)
    }
}

/// The relevant facts from all reads of one set.
struct SetReads<'a> {
    adds: Vec<Adds<'a>>,
    seen: Vec<Seen<'a>>,
    reads: usize,
    /// How often a read listed an element again, and the first such case.
    twice: (usize, Option<(&'a Value, Operation<'a>)>),
    /// The elements that nobody can have added, and the first read of one; true if a failed or later add names it.
    unexpected: (FxHashSet<&'a Value>, Option<(&'a Value, Operation<'a>, bool)>),
}

impl<'a> SetReads<'a> {
    fn new(object: &Object<'a>) -> SetReads<'a> {
        let (adds, places) = adds(object);
        let known = |adds: &Adds<'a>| adds.acknowledged.map(|add| (add.completed(), add));
        let seen = adds.iter().map(|adds| Seen { known: known(adds), ..Seen::default() }).collect();
        let mut set_reads = SetReads { adds, seen, reads: 0, twice: (0, None), unexpected: Default::default() };
        let reads: Vec<Operation<'a>> = object.completed("read").filter(|read| *read.result() != Value::Nil).collect();
        set_reads.reads = reads.len();

        // For each element: the last processed read that showed it.
        let mut shown_in: Vec<usize> = vec![usize::MAX; set_reads.adds.len()];
        let mut never_missed: Vec<usize> = (0..set_reads.adds.len()).collect();
        // Like `shown_in`, for elements without an add.
        let mut foreign_shown_in: FxHashMap<&Value, usize> = FxHashMap::default();

        for (number, read) in reads.into_iter().enumerate().rev() {
            for element in shown_by(read.result()).into_iter().flatten() {
                let place = places.get(element).copied();
                let previous_read = match place {
                    Some(at) => std::mem::replace(&mut shown_in[at], number),
                    None => foreign_shown_in.insert(element, number).unwrap_or(usize::MAX),
                };
                if previous_read == number {
                    set_reads.twice = (set_reads.twice.0 + 1, Some((element, read)));
                    continue;
                }

                if !may_be_seen(element, &set_reads.adds, &places, read) {
                    set_reads.unexpected.0.insert(element);
                    set_reads.unexpected.1 = Some((element, read, place.is_some()));
                }
                let Some(seen) = place.map(|at| &mut set_reads.seen[at]) else { continue };
                seen.present = seen.present.or(Some(read));
                if seen.known.is_none_or(|(known, _)| read.completed() < known) {
                    seen.known = Some((read.completed(), read));
                }
            }

            // Reads come in reverse, so the first one that misses an element is the last to begin.
            never_missed.retain(|&at| {
                if shown_in[at] != number {
                    set_reads.seen[at].absent = Some(read);
                }
                shown_in[at] == number
            });
        }
        set_reads
    }

    /// Returns all elements, except those that no read showed and whose adds all failed.
    fn traces(&self) -> impl Iterator<Item = Trace<'a, '_>> {
        let all = self.adds.iter().zip(&self.seen).map(|(adds, seen)| Trace { adds, seen: *seen });
        all.filter(|trace| trace.adds.possible < NEVER || trace.seen.present.is_some())
    }
}

/// Adds the figures of one set, and an anomaly for each kind of violation.
fn report<'a>(object: &Object<'a>, set_reads: &SetReads<'a>, options: &Options, findings: &mut Findings) {
    let name = object.name();
    findings.judged += set_reads.reads;
    if set_reads.reads == 0 && !set_reads.adds.is_empty() {
        findings.undecided = Some(format!("no read{name} succeeded, so the contents of the set are unknown"));
    }

    let with_fate = |wanted: Fate| set_reads.traces().filter(move |trace| trace.fate() == wanted);
    let stable = with_fate(Fate::Stable).count();
    let stale = with_fate(Fate::Stale).count();
    let lost = with_fate(Fate::Lost).count();
    findings.count("elements", set_reads.traces().count());
    findings.count("stable", stable);
    findings.count("stale", stale);
    findings.count("never-read", with_fate(Fate::NeverRead).count());
    findings.count("lost", lost);
    let acknowledged = set_reads.adds.iter().any(|adds| adds.acknowledged.is_some());
    if set_reads.reads > 0 && acknowledged && stable + stale + lost == 0 {
        findings.undecided = Some(format!("no read{name} began after an element was added"));
    }

    if let Some((trace, (known, absent))) = with_fate(Fate::Lost).find_map(|trace| Some((trace, trace.missed()?))) {
        let known = trace.simplest_proof(known, absent);
        let sentence = format!(
            "{}, but client {} did not find it {}, nor did any later read{}",
            was_there(trace.adds.element, known, &name),
            absent.client(),
            absent.began(),
            others_by_name(lost, "element", with_fate(Fate::Lost).map(|trace| trace.adds.element)),
        );
        findings.anomalies.push(with_source(anomaly("lost-element", [known, absent], sentence), trace.adds, known));
    }

    let first_stale = with_fate(Fate::Stale).find_map(|trace| Some((trace, trace.missed()?, trace.seen.present?)));
    if options.linearizable
        && let Some((trace, (known, absent), present)) = first_stale
    {
        let known = trace.simplest_proof(known, absent);
        let sentence = format!(
            "{}, but client {} did not find it {}; client {} did {}{}",
            was_there(trace.adds.element, known, &name),
            absent.client(),
            absent.began(),
            present.client(),
            present.began(),
            others_by_name(stale, "element", with_fate(Fate::Stale).map(|trace| trace.adds.element)),
        );
        let stale = anomaly("stale-element", [known, absent, present], sentence);
        findings.anomalies.push(with_source(stale, trace.adds, known));
    }

    let (twice, first) = set_reads.twice;
    findings.count("duplicated", twice);
    if let Some((element, read)) = first {
        findings.anomalies.push(duplicated_element(element, read, &name, twice));
    }

    let (elements, first) = &set_reads.unexpected;
    findings.count("unexpected", elements.len());
    if let Some((element, read, named)) = *first {
        findings.anomalies.push(unexpected_element(element, read, &name, elements.len(), named));
    }
}

/// If a read proves that the element existed, adds the element's add as further evidence.
fn with_source(mut anomaly: Anomaly, adds: &Adds<'_>, known: Operation<'_>) -> Anomaly {
    if known.function() == "read" {
        anomaly.sources = vec![adds.first.id()];
    }
    anomaly
}

fn was_there(element: &Value, known: Operation<'_>, name: &str) -> String {
    let how = if known.function() == "add" { "had added" } else { "had found" };
    format!("client {} {how} {element} in the set{name} {}", known.client(), known.ended())
}
