//! **Set**: the last read contains every element that was added before it and not removed, and nothing else.
//!
//! ```text
//!   p0  ├─ add 1 ─┤
//!   p1             ├─ add 2 ─┤
//!   p2                          ├─ read → {2, 3} ─┤      forbidden: 1 is lost, and 3 was never added
//!
//!   p0  ├─ add 1 ─┤├─ remove 1 ─┤
//!   p1                            ├─ read → {1} ─┤       forbidden: 1 reappeared
//! ```
//!
//! *When to use it:* if a set is read once, at the end, after all faults are repaired. For intermediate reads,
//! [set-full](super::Invariant::SetFull) is more informative.
//!
//! *Method:* the last read determines the state of each element:
//!
//! - lost: an add was acknowledged before the read began, and the read does not show the element;
//! - unexpected: the read shows it, although no add that may have happened began before the read ended;
//! - recovered: the read shows it, although no add was acknowledged;
//! - resurrected: the read shows it, although a remove was acknowledged that began after all adds of it had taken
//!   effect;
//! - duplicated: the read lists it twice, and the option `duplicates` is off.
//!
//! A remove deletes what was added before it, so an element is not lost if a remove may have followed each acknowledged
//! add. If an add and a remove overlap, either may win.
//!
//! *Source:* `jepsen.checker/set`, which treats a failed add as a possible one, and uses the read that ended last. Here
//! a failed add did not happen, and the last read is the one that began last. *Cost:* linear.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, Outcome, Value};
use crate::model::set::{UNKNOWN_ELEMENT, elements};

use super::objects::{Object, anomaly, objects, others, others_by_name};
use super::{Findings, Options};

pub(super) fn judge(history: &History, options: &Options) -> Findings {
    let mut findings = Findings::default();
    for object in objects(history) {
        judge_object(&object, options, &mut findings);
    }
    findings
}

/// The relevant adds of one element.
pub(super) struct Adds<'a> {
    pub element: &'a Value,
    /// The first acknowledged add to complete.
    pub acknowledged: Option<Operation<'a>>,
    /// Invocation of the first add that may have happened.
    pub possible: EventPosition,
    /// The first add that may have happened, or the first one if all failed.
    pub first: Operation<'a>,
}

/// Returns the elements of an object in order of their first add, and the index of each.
pub(super) fn adds<'a>(object: &Object<'a>) -> (Vec<Adds<'a>>, FxHashMap<&'a Value, usize>) {
    let mut places = FxHashMap::default();
    let mut adds: Vec<Adds<'a>> = Vec::new();
    for add in object.operations.iter().filter(|operation| operation.function() == "add") {
        let at = *places.entry(add.argument()).or_insert_with(|| {
            adds.push(Adds { element: add.argument(), acknowledged: None, possible: NEVER, first: *add });
            adds.len() - 1
        });
        let known = &mut adds[at];
        if add.outcome() != Outcome::Fail && known.possible == NEVER {
            known.possible = add.invoked();
            known.first = *add;
        }
        if add.outcome() == Outcome::Ok && known.acknowledged.is_none_or(|other| add.completed() < other.completed()) {
            known.acknowledged = Some(*add);
        }
    }
    (adds, places)
}

fn judge_object(object: &Object<'_>, options: &Options, findings: &mut Findings) {
    let name = object.name();
    let (adds, places) = adds(object);
    findings.count("attempted", adds.len());

    let last = object.completed("read").filter_map(|read| Some((read, elements(read.result())?))).last();
    let Some((read, seen)) = last else {
        if !adds.is_empty() {
            findings.undecided = Some(format!("no read{name} succeeded, so the contents of the set are unknown"));
        }
        return;
    };
    findings.judged += 1;
    judge_duplicates(&seen, read, &name, options, findings);

    let last = LastRead { read, seen: seen.into_iter().collect(), name };
    let removed = Removed::by_value(object);
    last.judge_lost(&adds, &removed, findings);
    if !removed.is_empty() {
        last.judge_removed(&adds, &removed, findings);
    }
    last.judge_unexpected(&adds, &places, findings);
}

/// The read that determines the state of each element.
struct LastRead<'a> {
    read: Operation<'a>,
    seen: FxHashSet<&'a Value>,
    /// The [name](Object::name) of the set.
    name: String,
}

impl<'a> LastRead<'a> {
    fn judge_lost(&self, adds: &[Adds<'a>], removed: &FxHashMap<&'a Value, Removed<'a>>, findings: &mut Findings) {
        let LastRead { read, seen, name } = self;
        let kept = adds.iter().filter_map(|adds| self.required_add(adds, removed));
        let lost: Vec<Operation<'a>> = kept.clone().filter(|add| !seen.contains(add.argument())).collect();
        let unacknowledged = adds.iter().filter(|adds| adds.acknowledged.is_none() && adds.possible < NEVER);

        findings.count("acknowledged", kept.count());
        findings.count("recovered", unacknowledged.filter(|adds| seen.contains(adds.element)).count());
        findings.count("lost", lost.len());

        let Some(&add) = lost.first() else { return };
        let sentence = format!(
            "client {} had added {} {}, but a later read{name}, by client {} {}, does not show it{}",
            add.client(),
            add.argument(),
            add.ended(),
            read.client(),
            read.began(),
            others_by_name(lost.len(), "element", lost.iter().map(|add| add.argument())),
        );
        findings.anomalies.push(anomaly("lost-element", [add, *read], sentence));
    }

    /// Returns an acknowledged add after which the read must show the element.
    fn required_add(&self, adds: &Adds<'a>, removed: &FxHashMap<&'a Value, Removed<'a>>) -> Option<Operation<'a>> {
        match removed.get(adds.element) {
            Some(removed) => removed.kept(self.read),
            None => adds.acknowledged.filter(|add| add.completed() < self.read.invoked()),
        }
    }

    /// Finds the shown elements that had been removed.
    fn judge_removed(&self, adds: &[Adds<'a>], removed: &FxHashMap<&'a Value, Removed<'a>>, findings: &mut Findings) {
        let LastRead { read, seen, name } = self;
        let shown = adds.iter().map(|adds| adds.element).filter(|element| seen.contains(element));
        let back: Vec<(&Value, Vec<Operation<'a>>)> =
            shown.filter_map(|element| Some((element, removed.get(element)?.taken_out(*read)?))).collect();
        findings.count("resurrected", back.len());

        let Some((element, proof)) = back.first() else { return };
        let Some(remove) = proof.last() else { return };
        let sentence = format!(
            "client {} had removed {element} {}, but a later read{name}, by client {} {}, shows it{}",
            remove.client(),
            remove.ended(),
            read.client(),
            read.began(),
            others_by_name(back.len(), "element", back.iter().map(|(element, _)| *element)),
        );
        findings.anomalies.push(anomaly("resurrected-element", proof.iter().copied().chain([*read]), sentence));
    }

    fn judge_unexpected(self, adds: &[Adds<'a>], places: &FxHashMap<&Value, usize>, findings: &mut Findings) {
        let LastRead { read, seen, name } = self;
        let unexpected = Vec::from_iter(seen.into_iter().filter(|element| !may_be_seen(element, adds, places, read)));
        findings.count("unexpected", unexpected.len());

        let Some(&first) = unexpected.iter().min() else { return };
        findings.anomalies.push(unexpected_element(first, read, &name, unexpected.len(), places.contains_key(first)));
    }
}

fn judge_duplicates(seen: &[&Value], read: Operation<'_>, name: &str, options: &Options, findings: &mut Findings) {
    let mut known: FxHashSet<&Value> = FxHashSet::default();
    let twice: Vec<&Value> = seen.iter().copied().filter(|element| !known.insert(element)).collect();
    findings.count("duplicated", twice.len());
    if let (Some(element), false) = (twice.first(), options.duplicates) {
        findings.anomalies.push(duplicated_element(element, read, name, twice.len()));
    }
}

/// The operations that may have happened on an element that was removed.
#[derive(Default)]
struct Removed<'a> {
    adds: Vec<Operation<'a>>,
    removes: Vec<Operation<'a>>,
    /// The first read to complete that showed the element.
    seen: Option<Operation<'a>>,
}

impl<'a> Removed<'a> {
    fn by_value(object: &Object<'a>) -> FxHashMap<&'a Value, Removed<'a>> {
        let mut all: FxHashMap<&Value, Removed<'a>> = FxHashMap::default();
        for remove in possible(object, "remove") {
            all.entry(remove.argument()).or_default().removes.push(remove);
        }
        // A set that only grows needs no pass over the elements of all its reads.
        if all.is_empty() {
            return all;
        }

        for add in possible(object, "add") {
            if let Some(removed) = all.get_mut(add.argument()) {
                removed.adds.push(add);
            }
        }

        for read in object.completed("read") {
            for element in elements(read.result()).into_iter().flatten() {
                if let Some(removed) = all.get_mut(element)
                    && removed.seen.is_none_or(|seen| read.completed() < seen.completed())
                {
                    removed.seen = Some(read);
                }
            }
        }
        all
    }

    /// Returns an acknowledged add that no remove can have followed before the read ended.
    fn kept(&self, read: Operation<'a>) -> Option<Operation<'a>> {
        let is_over = |remove: &Operation<'a>, add: &Operation<'a>| {
            remove.invoked() > read.completed() || remove.outcome() == Outcome::Ok && remove.completed() < add.invoked()
        };
        let mut acknowledged =
            self.adds.iter().filter(|add| add.outcome() == Outcome::Ok && add.completed() < read.invoked());
        acknowledged.find(|add| self.removes.iter().all(|remove| is_over(remove, add))).copied()
    }

    /// Returns a proof that the element was absent when the read began: an add, the evidence that it had taken effect,
    /// and the remove last.
    fn taken_out(&self, read: Operation<'a>) -> Option<Vec<Operation<'a>>> {
        let adds: Vec<Operation<'a>> =
            self.adds.iter().copied().filter(|add| add.invoked() < read.completed()).collect();
        let first = *adds.first()?;
        let mut removes =
            self.removes.iter().filter(|remove| remove.outcome() == Outcome::Ok && remove.completed() < read.invoked());
        removes.find_map(|remove| {
            let ended = |add: &Operation<'a>| add.outcome() == Outcome::Ok && add.completed() < remove.invoked();
            if adds.iter().all(ended) {
                return Some(vec![first, *remove]);
            }
            // If there is only one add, a read of the element shows the effect of that add.
            let seen = self.seen.filter(|seen| adds.len() == 1 && seen.completed() < remove.invoked())?;
            Some(vec![first, seen, *remove])
        })
    }
}

/// The operations with this function that may have happened.
fn possible<'a>(object: &Object<'a>, function: &str) -> impl Iterator<Item = Operation<'a>> {
    object.operations.iter().copied().filter(move |one| one.function() == function && one.outcome() != Outcome::Fail)
}

/// Returns true if an add of the element may have happened before the read ended.
pub(super) fn may_be_seen(
    element: &Value,
    adds: &[Adds<'_>],
    places: &FxHashMap<&Value, usize>,
    read: Operation<'_>,
) -> bool {
    places.get(element).is_some_and(|&at| adds[at].possible < read.completed())
}

/// Describes the first of `all` elements that were read although they cannot exist.
pub(super) fn unexpected_element(
    element: &Value,
    read: Operation<'_>,
    name: &str,
    all: usize,
    named: bool,
) -> crate::Anomaly {
    let why = if named { "every add of it failed or began later" } else { "nobody ever added it" };
    let sentence = format!(
        "client {} found {element} in the set{name} {}, but {why}{}",
        read.client(),
        read.ended(),
        others(all, "element"),
    );
    anomaly("unexpected-element", [read], sentence)
}

/// Describes the first of `all` elements that a read lists twice.
pub(super) fn duplicated_element(element: &Value, read: Operation<'_>, name: &str, all: usize) -> crate::Anomaly {
    let (process, ended) = (read.client(), read.ended());
    let rest = others(all, "element");
    let sentence = format!("client {process} found {element} twice in the set{name} {ended}{rest}");
    anomaly("duplicated-element", [read], sentence)
}

pub(super) fn mismatch(operation: Operation<'_>) -> Option<String> {
    if operation.function() == "add" && operation.outcome() == Outcome::Info && *operation.argument() == Value::Nil {
        return Some(UNKNOWN_ELEMENT.to_owned());
    }
    let judged = operation.function() == "read" && operation.outcome() == Outcome::Ok;
    let result = operation.result();
    (judged && *result != Value::Nil && elements(result).is_none())
        .then(|| format!("expected a list or a set as its result, found {}", result.kind()))
}
