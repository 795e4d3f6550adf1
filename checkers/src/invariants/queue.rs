//! **Queue without order**: every enqueued element is dequeued exactly once, in any order.
//!
//! ```text
//!   p0  ├─ enqueue 1 ─┤
//!   p1                  ├─ dequeue → 2 ─┤                       unexpected: 2 was never enqueued
//!   p2                                    ├─ drain → [] ─┤      lost: 1 was enqueued, and the queue is empty
//! ```
//!
//! *When to use it instead of linearizability:* for queues that promise no order or deliver at least once
//! ([`duplicates`](super::Options::duplicates)), and for runs that end with `drain`, which removes all remaining
//! elements.
//!
//! *Method:* compares multisets. An acknowledged element is lost if it was never dequeued and a later operation found
//! the queue empty (a `drain`, or a dequeue that returned nil or `empty`). A dequeue of unknown outcome may have taken
//! any one element. A `drain` of unknown outcome, or one that returned nil, may have taken all of them. An element is
//! unexpected if it was dequeued before any enqueue of it began. It is duplicated if, at some time, it had been
//! dequeued more often than it may have been enqueued by then. Elements that no operation found missing count as left
//! in the queue.
//!
//! *Source:* `jepsen.checker/total-queue`, which counts remaining elements and those taken by a crashed dequeue as
//! lost. *Cost:* O(n log n).

use indexmap::IndexMap;
use rustc_hash::{FxBuildHasher, FxHashSet};

use crate::History;
use crate::history::{Operation, Outcome, Value};
use crate::sorting::SharedSort;
use crate::verdict::Anomaly;
use crate::words::counted;

use super::objects::{Object, anomaly, objects, others};
use super::{Findings, Options};

pub(super) fn judge(history: &History, options: &Options) -> Findings {
    let mut findings = Findings::default();
    for object in objects(history) {
        judge_object(&object, options, &mut findings);
    }
    findings
}

/// The operations on one element.
#[derive(Default)]
struct Uses<'a> {
    acknowledged: Vec<Operation<'a>>,
    /// All enqueues that may have happened, in order of invocation.
    possible: Vec<Operation<'a>>,
    /// All dequeues that certainly happened.
    out: Vec<Operation<'a>>,
}

/// All elements, in order of their first operation.
type UsesByElement<'a> = IndexMap<&'a Value, Uses<'a>, FxBuildHasher>;

/// The elements of a queue that violate a rule, and the numbers of others.
#[derive(Default)]
struct Tally<'u, 'a> {
    /// Each lost element, with its enqueue.
    lost: Vec<(&'a Value, Operation<'a>)>,
    /// Each duplicated element, with the first excessive dequeue and the number of possible enqueues by then.
    duplicated: Vec<(&'a Value, &'u Uses<'a>, Operation<'a>, usize)>,
    unexpected: Vec<(&'a Value, Operation<'a>)>,
    left: usize,
    recovered: usize,
}

impl<'u, 'a> Tally<'u, 'a> {
    /// `empty` is the last operation that found the queue empty.
    fn new(uses_by_element: &'u UsesByElement<'a>, empty: Option<Operation<'a>>) -> Tally<'u, 'a> {
        let mut tally = Tally::default();
        for (element, uses) in uses_by_element {
            // An element is missing if it was acknowledged and never dequeued. It is lost only if the queue was found empty
            // later.
            let missing = uses.acknowledged.len().saturating_sub(uses.out.len());
            let seen_missing = empty.map_or(0, |empty| {
                let before = uses.acknowledged.iter().filter(|enqueue| enqueue.completed() < empty.invoked()).count();
                before.saturating_sub(uses.out.len())
            });
            if seen_missing > 0 {
                let earliest = uses.earliest();
                tally.lost.extend((0..seen_missing).map(|nth| (*element, earliest[uses.out.len() + nth])));
            }
            tally.left += missing - seen_missing;
            tally.recovered += uses.out.len().min(uses.possible.len()).saturating_sub(uses.acknowledged.len());
            match uses.too_many() {
                Some((out, 0)) => tally.unexpected.push((*element, out)),
                Some((out, may)) => tally.duplicated.push((*element, uses, out, may)),
                None => {}
            }
        }
        // The first violation of each kind is described.
        tally.lost.shared_sort_by_key(|(_, enqueue)| enqueue.completed());
        tally.duplicated.shared_sort_by_key(|(_, _, out, _)| out.completed());
        tally.unexpected.shared_sort_by_key(|(_, out)| out.completed());
        tally
    }
}

fn judge_object<'a>(object: &Object<'a>, options: &Options, findings: &mut Findings) {
    let name = object.name();
    let uses_by_element = uses_by_element(object);
    let empty = object.operations.iter().rfind(|operation| found_empty(**operation)).copied();
    let how_many = |is: &dyn Fn(Operation<'_>) -> bool| object.operations.iter().filter(|o| is(**o)).count();
    findings.judged += how_many(&|o| matches!(o.function(), "dequeue" | "drain") && o.outcome() == Outcome::Ok);

    let Tally { lost, duplicated, unexpected, left, recovered } = Tally::new(&uses_by_element, empty);
    let taken = how_many(&|o| o.function() == "dequeue" && o.outcome() == Outcome::Info);
    let excused = how_many(&took_unknown) > 0 || lost.len() <= taken;
    findings.count("enqueued", uses_by_element.iter().map(|(_, uses)| uses.possible.len()).sum());
    findings.count("dequeued", uses_by_element.iter().map(|(_, uses)| uses.out.len()).sum());
    findings.count("recovered", recovered);
    findings.count("left", left);
    findings.count("lost", if excused { 0 } else { lost.len() - taken });
    findings.count("perhaps-taken", if excused { lost.len() } else { taken });
    findings.count("duplicated", duplicated.len());
    findings.count("unexpected", unexpected.len());

    if let (false, Some(empty)) = (excused, empty) {
        findings.anomalies.push(lost_element(object, &uses_by_element, &lost, taken, empty));
    }
    if let (false, Some((element, uses, out, may))) = (options.duplicates, duplicated.first()) {
        let sentence = format!(
            "client {} dequeued {element}{name} {}, and by then it had been dequeued more often than it may have been \
             enqueued, which was {}{}",
            out.client(),
            out.ended(),
            counted(*may, "time"),
            others(duplicated.len(), "element"),
        );
        let mut duplicate = anomaly("duplicated-element", uses.fewest(element, *out, *may), sentence);
        duplicate.sources = uses.possible[..*may].iter().map(|into| into.id()).collect();
        findings.anomalies.push(duplicate);
    }
    if let Some((element, out)) = unexpected.first() {
        let never = uses_by_element.iter().all(|(known, uses)| known != element || uses.possible.is_empty());
        let why = if never { "it was never enqueued" } else { "no enqueue of it had begun by then" };
        let (process, ended, rest) = (out.client(), out.ended(), others(unexpected.len(), "element"));
        let sentence = format!("client {process} dequeued {element}{name} {ended}, but {why}{rest}");
        findings.anomalies.push(anomaly("unexpected-element", [*out], sentence));
    }
}

/// Describes the first lost element. The `taken` dequeues of unknown outcome may have taken some of the others.
fn lost_element<'a>(
    object: &Object<'a>,
    uses_by_element: &UsesByElement<'a>,
    lost: &[(&'a Value, Operation<'a>)],
    taken: usize,
    empty: Operation<'a>,
) -> Anomaly {
    let (element, enqueue) = lost[0];
    let excuse = match taken {
        0 => String::new(),
        1 => format!(", and the dequeue with an unknown outcome cannot have taken all {}", lost.len()),
        _ => format!(", and the {taken} dequeues with unknown outcomes cannot have taken all {}", lost.len()),
    };
    let sentence = format!(
        "client {} had enqueued {element}{} {}, and it was never dequeued, although client {} found the queue empty {}{excuse}{}",
        enqueue.client(),
        object.name(),
        enqueue.ended(),
        empty.client(),
        empty.ended(),
        others(lost.len() - taken, "element"),
    );

    // One more lost element than the dequeues of unknown outcome can have taken proves the loss.
    let (proof, dequeues) = proof_of_loss(uses_by_element, &lost[..=taken]);
    let mut loss = anomaly("lost-element", proof.into_iter().chain([empty]), sentence);
    let excuses = object.operations.iter().filter(|o| o.function() == "dequeue" && o.outcome() == Outcome::Info);
    loss.sources = excuses.copied().chain(dequeues).map(Operation::id).collect();
    loss
}

impl<'a> Uses<'a> {
    /// Returns the acknowledged enqueues in order of completion.
    fn earliest(&self) -> Vec<Operation<'a>> {
        let mut acknowledged = self.acknowledged.clone();
        acknowledged.sort_unstable_by_key(|enqueue| enqueue.completed());
        acknowledged
    }

    /// Returns the first dequeue that exceeds the number of possible enqueues by then, and that number.
    fn too_many(&self) -> Option<(Operation<'a>, usize)> {
        self.out.iter().enumerate().find_map(|(before, out)| {
            let may = self.possible.partition_point(|into| into.invoked() < out.completed());
            (before >= may).then_some((*out, may))
        })
    }

    /// Returns the fewest dequeues, up to and including `out`, that together took the element more than `may` times. A
    /// single drain may take it several times.
    fn fewest(&self, element: &Value, out: Operation<'a>, may: usize) -> Vec<Operation<'a>> {
        let times = |out: &Operation<'a>| drained(*out).iter().filter(|item| *item == element).count().max(1);
        let mut earlier: Vec<Operation<'a>> =
            self.out.iter().copied().take_while(|other| other.completed() < out.completed()).collect();
        earlier.dedup_by_key(|out| out.id());
        earlier.shared_sort_by_key(|out| std::cmp::Reverse(times(out)));
        let mut taken = times(&out);
        let mut fewest = vec![out];
        for other in earlier {
            if taken > may {
                break;
            }
            taken += times(&other);
            fewest.push(other);
        }
        fewest
    }
}

fn uses_by_element<'a>(object: &Object<'a>) -> UsesByElement<'a> {
    let mut all = UsesByElement::default();
    for &operation in &object.operations {
        match (operation.function(), operation.outcome()) {
            ("enqueue", Outcome::Ok) => {
                let uses = all.entry(operation.argument()).or_default();
                uses.acknowledged.push(operation);
                uses.possible.push(operation);
            }
            ("enqueue", Outcome::Info) => all.entry(operation.argument()).or_default().possible.push(operation),
            ("dequeue", Outcome::Ok) if !is_empty_answer(operation.result()) => {
                all.entry(operation.result()).or_default().out.push(operation);
            }
            ("drain", Outcome::Ok) => {
                for element in drained(operation) {
                    all.entry(element).or_default().out.push(operation);
                }
            }
            _ => {}
        }
    }

    for uses in all.values_mut() {
        uses.out.shared_sort_by_key(|out| out.completed());
    }
    all
}

fn drained(operation: Operation<'_>) -> &[Value] {
    match operation.result() {
        Value::List(elements) if operation.function() == "drain" => elements,
        _ => &[],
    }
}

/// Returns true if the result of a dequeue stands for an empty queue, as in the queue models.
fn is_empty_answer(answer: &Value) -> bool {
    match answer {
        Value::Nil => true,
        Value::Text(text) => &**text == "empty",
        _ => false,
    }
}

/// Returns true if an operation found the queue empty.
fn found_empty(operation: Operation<'_>) -> bool {
    let says_so = match operation.function() {
        "drain" => *operation.result() != Value::Nil,
        "dequeue" => is_empty_answer(operation.result()),
        _ => false,
    };
    says_so && operation.outcome() == Outcome::Ok
}

/// Returns true if an operation may have taken any number of unknown elements.
fn took_unknown(operation: Operation<'_>) -> bool {
    let unknown = match operation.outcome() {
        Outcome::Ok => *operation.result() == Value::Nil,
        Outcome::Info => true,
        Outcome::Fail => false,
    };
    unknown && operation.function() == "drain"
}

/// Returns the lost enqueues. If equal elements were dequeued, adds the other enqueues of the element, and returns
/// these dequeues as a second list.
fn proof_of_loss<'a>(
    uses_by_element: &UsesByElement<'a>,
    lost: &[(&Value, Operation<'a>)],
) -> (Vec<Operation<'a>>, Vec<Operation<'a>>) {
    let mut proof: Vec<Operation<'a>> = lost.iter().map(|(_, enqueue)| *enqueue).collect();
    let mut came_out = Vec::new();
    let wanted: FxHashSet<&Value> = lost.iter().map(|(element, _)| *element).collect();
    let shared = uses_by_element.iter().filter(|&(element, uses)| !uses.out.is_empty() && wanted.contains(element));
    for (_, uses) in shared {
        let earliest = uses.earliest();
        proof.extend(&earliest[..uses.out.len().min(earliest.len())]);
        came_out.extend(&uses.out);
    }
    (proof, came_out)
}

pub(super) fn mismatch(operation: Operation<'_>) -> Option<String> {
    match (operation.function(), operation.outcome(), operation.result()) {
        ("enqueue", ..) if is_empty_answer(operation.argument()) => {
            Some(format!("expected an element as its argument, found {}, which means \"empty\"", operation.argument()))
        }
        ("drain", Outcome::Ok, Value::List(_) | Value::Nil) => None,
        ("drain", Outcome::Ok, other) => Some(format!("expected a list as its result, found {}", other.kind())),
        _ => None,
    }
}
