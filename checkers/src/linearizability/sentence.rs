//! Names an anomaly and describes its proof in words.

use crate::History;
use crate::history::{Operation, OperationId, Outcome, Value};
use crate::verdict::Anomaly;
use crate::words::counted;

use super::automaton::Effect;
use super::case::Case;

/// Builds the anomaly of a proof. Proofs of up to three operations may match a pattern with a name of its own.
pub(super) fn describe(case: &Case<'_>, proof: Vec<OperationId>, sources: Vec<OperationId>) -> Anomaly {
    let words = Words { case };
    let operations: Vec<Operation<'_>> = proof.iter().map(|&id| case.history.operation(id)).collect();
    let effects: Vec<Option<Effect>> = proof.iter().map(|&id| case.effect(id)).collect();

    let pattern = match (operations.as_slice(), effects.as_slice()) {
        ([only], [Some(effect)]) => words.one(*only, *effect),
        ([first, second], [Some(one), Some(other)]) => words.two((*first, *one), (*second, *other)),
        ([first, second, third], [Some(one), Some(other), Some(last)]) => {
            words.three((*first, *one), (*second, *other), (*third, *last))
        }
        _ => None,
    };
    let (name, sentence) = pattern.unwrap_or_else(|| words.any(&operations));

    let mut why = words.order(&operations[..operations.len().min(LISTED)]);
    // The sources of other objects are no writes of a value.
    if effects.iter().any(Option::is_some) {
        why.extend(words.origins(&sources));
    }
    if let ("stale-read", [.., newer, read]) = (name, &operations[..]) {
        why.push(not_restored(&needed_value(*read), &words.place(), *newer, *read));
    }
    Anomaly { name, proof, sources, sentence, why, ..Anomaly::default() }
}

/// Says that a value did not return between two operations.
pub(crate) fn not_restored(value: &str, place: &str, newer: Operation<'_>, read: Operation<'_>) -> String {
    format!("no write of {value} to {place} can have taken effect between #{} and #{}", newer.index(), read.index())
}

/// Says when a value must have been, or could have been, in the register.
pub(super) fn of_zone(
    history: &History,
    value: &str,
    forward: bool,
    first_to_end: Option<OperationId>,
    last_to_begin: Option<OperationId>,
) -> String {
    let ended = first_to_end.map(|id| history.operation(id)).filter(|operation| operation.outcome() == Outcome::Ok);
    let ended = ended.map(|operation| format!("{} (#{} had ended)", operation.end(), operation.index()));
    let began = last_to_begin
        .map(|id| history.operation(id))
        .map(|operation| format!("{} (#{} began)", operation.beginning(), operation.index()));
    let began = began.unwrap_or_else(|| "the beginning".to_owned());
    match (forward, ended) {
        (true, None) => format!("{value} must have been present from the beginning to {began}"),
        (true, Some(ended)) => format!("{value} must have been present from {ended} to {began}"),
        (false, None) => format!("{value} must have been present at some time after {began}"),
        (false, Some(ended)) => format!("{value} must have been present at some time between {began} and {ended}"),
    }
}

/// Operations of a proof whose times are listed.
pub(super) const LISTED: usize = 40;

struct Words<'a, 'c> {
    case: &'a Case<'c>,
}

impl Words<'_, '_> {
    /// A single operation that is impossible by itself.
    fn one(&self, operation: Operation<'_>, effect: Effect) -> Option<(&'static str, String)> {
        let value = effect.needs()?;
        let shown = self.case.automaton.describe(value);
        let did = self.did(operation);
        let writers: Vec<Operation<'_>> =
            (self.case.writers)(value).into_iter().map(|id| self.case.operation(id)).collect();
        let may_have_happened = |writer: &&Operation<'_>| writer.outcome() != Outcome::Fail;

        if writers.is_empty() {
            let why = if shown == "nil" {
                "it was never empty".to_owned()
            } else {
                format!("nobody had begun to write {shown}")
            };
            return Some(("garbage-read", format!("{did}, although {why}")));
        }

        let Some(writer) = writers.iter().find(may_have_happened) else {
            let message = match writers[..] {
                [only] => format!("{did}, although its write by client {} failed", only.client()),
                _ => format!("{did}, although all {} writes of it failed", writers.len()),
            };
            return Some(("aborted-read", message));
        };

        if writers.iter().filter(may_have_happened).all(|writer| writer.function() == "cas")
            && writer.invoked() < operation.completed()
        {
            let message = format!("{did}, although {shown} could only result from a cycle of cas operations");
            return Some(("circular-values", message));
        }

        (writer.invoked() > operation.completed()).then(|| {
            let began = writer.began();
            let which = if writers.iter().all(|writer| may_have_happened(&writer)) { "" } else { " that did not fail" };
            let message = format!(
                "{did}, although the first write of {shown}{which}, by client {}, began only {began}",
                writer.client()
            );
            ("future-read", message)
        })
    }

    /// Two operations, the first of which hides the value that the second needs.
    fn two(
        &self,
        (first, first_effect): (Operation<'_>, Effect),
        (second, second_effect): (Operation<'_>, Effect),
    ) -> Option<(&'static str, String)> {
        if matches!(second.function(), "acquire" | "release") && first.completed() < second.invoked() {
            let between = match second.function() {
                "acquire" => "nobody released it in between",
                _ => "nobody acquired it in between",
            };
            let message = format!("{}, although {} and {between}", self.did(second), had_done(first));
            return Some(("mutual-exclusion", message));
        }

        let known = first_effect.writes().or(first_effect.needs());
        if first.completed() < second.invoked()
            && let (Some(known), Some(needed)) = (known, second_effect.needs())
            && known != needed
        {
            return Some(("stale-read", format!("{}, although {}", self.did(second), had_done(first))));
        }

        let (earlier, later) = if first.completed() < second.completed() { (first, second) } else { (second, first) };
        let message = format!("{}, although {}", self.did(later), had_done(earlier));
        if let (Effect::Cas(expected, _), Effect::Cas(same, _)) = (first_effect, second_effect)
            && expected == same
            && second.function() == "cas"
        {
            return Some(("lost-update", message));
        }
        let rivals = self.rivals(first_effect, second_effect).or_else(|| self.rivals(second_effect, first_effect))?;
        Some(("lost-update", format!("{message}: {rivals}")))
    }

    /// Describes two updates of one value, if `observer` saw the result of another `cas` from the value that `cas`
    /// replaced. That other `cas` may still be running.
    fn rivals(&self, cas: Effect, observer: Effect) -> Option<String> {
        let (Effect::Cas(expected, new), Some(seen)) = (cas, observer.needs()) else { return None };
        let writers = (self.case.writers)(seen);
        let is_rival =
            |id: &OperationId| matches!(self.case.effect(*id), Some(Effect::Cas(from, _)) if from == expected);
        (seen != new && !writers.is_empty() && writers.iter().all(is_rival)).then(|| {
            let [new, seen, expected] = [new, seen, expected].map(|state| self.case.automaton.describe(state));
            format!("both {new} and {seen} replaced {expected}")
        })
    }

    /// One value, another, and the first again without a new write of it.
    fn three(
        &self,
        (first, one): (Operation<'_>, Effect),
        (second, other): (Operation<'_>, Effect),
        (third, last): (Operation<'_>, Effect),
    ) -> Option<(&'static str, String)> {
        let before = one.writes().or(one.needs())?;
        let between = other.needs().or(other.writes())?;
        let in_turn = first.completed() < second.invoked() && second.completed() < third.invoked();
        (in_turn && before != between && last.needs() == Some(before)).then(|| {
            let message = format!("{}, although {}, after {}", self.did(third), had_done(second), had_done(first));
            ("stale-read", message)
        })
    }

    /// Any number of operations.
    fn any(&self, operations: &[Operation<'_>]) -> (&'static str, String) {
        let last = operations.iter().max_by_key(|operation| operation.completed());
        let last = last.map(|operation| self.did(*operation)).unwrap_or_default();

        // Excludes locks with tokens: those may be the cause, too.
        let are_all = |function| {
            operations.iter().all(|operation| operation.function() == function && *operation.result() == Value::Nil)
        };
        let is_about_lock = are_all("acquire") || are_all("release");
        if operations.len() == 1 {
            let name = if is_about_lock { "mutual-exclusion" } else { "nonlinearizable" };
            return (name, format!("{last}, which no order of the other operations explains"));
        }

        if is_about_lock {
            let times = operations.len();
            let other = if are_all("acquire") { "release" } else { "acquire" };
            let message = format!(
                "{last}, the last of {times} {} operations with fewer than {} between them",
                operations[0].function(),
                counted(times - 1, &format!("{other} operation")),
            );
            return ("mutual-exclusion", message);
        }

        let end = operations.iter().map(|operation| operation.completed()).max();
        let others = operations.iter().filter(|operation| Some(operation.completed()) != end);
        let mut list: Vec<String> = others.take(8).map(|operation| format!("#{}", operation.index())).collect();
        if operations.len() - 1 > list.len() {
            list.push("…".to_owned());
        }
        let message = format!("{last}, which is not legal in any order with {}", list.join(", "));
        ("nonlinearizable", message)
    }

    /// Lists the operations of the proof and the order that real time gives them.
    fn order(&self, operations: &[Operation<'_>]) -> Vec<String> {
        let mut lines: Vec<String> = operations
            .iter()
            .map(|operation| format!("#{}: {}, {}", operation.index(), self.did_plainly(*operation), span(*operation)))
            .collect();
        for (n, later) in operations.iter().enumerate() {
            // The nearest predecessor implies the others.
            let before = operations[..n].iter().filter(|earlier| earlier.completed() < later.invoked());
            if let Some(earlier) = before.max_by_key(|earlier| earlier.completed()) {
                lines.push(format!(
                    "#{} completed before #{} began, so it comes first",
                    earlier.index(),
                    later.index()
                ));
            }
        }
        lines
    }

    /// Says which operations wrote the observed values.
    fn origins(&self, sources: &[OperationId]) -> Vec<String> {
        let origin = |&id: &OperationId| {
            let operation = self.case.operation(id);
            let value = match self.case.effect(id).and_then(Effect::writes) {
                Some(value) => self.case.automaton.describe(value),
                None => written_value(operation),
            };
            let end = match operation.outcome() {
                Outcome::Ok => format!("completed {}", operation.ended()),
                Outcome::Fail => "failed".to_owned(),
                Outcome::Info => "has an unknown outcome".to_owned(),
            };
            format!("the latest write of {value} is #{}, by client {}: it {end}", operation.index(), operation.client())
        };
        sources.iter().map(origin).collect()
    }

    /// `client 3 read 4 from key 7 at 1.204 s`.
    fn did(&self, operation: Operation<'_>) -> String {
        format!("{} {}", self.did_plainly(operation), operation.ended())
    }

    fn did_plainly(&self, operation: Operation<'_>) -> String {
        let process = operation.client();
        let place = self.place();
        match (operation.function(), operation.argument().as_pair()) {
            ("read" | "get", _) => format!("client {process} read {} from {place}", operation.result()),
            ("write" | "put", _) => format!("client {process} wrote {} to {place}", operation.argument()),
            ("cas", Some((expected, _))) if *operation.result() == Value::Bool(false) => {
                format!("client {process} was told that {place} does not hold {expected}")
            }
            ("cas", Some((expected, new))) => format!("client {process} replaced {expected} by {new} in {place}"),
            ("txn", _) => format!("client {process} did {}", operation.result()),
            ("acquire", _) => format!("client {process} acquired {place}"),
            ("release", _) => format!("client {process} released {place}"),
            ("dequeue", _) => format!("client {process} dequeued {} from {place}", operation.result()),
            (function, _) if *operation.argument() == Value::Nil => {
                format!("client {process} did {function} on {place}")
            }
            (function, _) => format!("client {process} did {function} {} on {place}", operation.argument()),
        }
    }

    fn place(&self) -> String {
        match self.case.key {
            Some(key) => format!("key {}", self.case.history.value(key)),
            None => "the object".to_owned(),
        }
    }
}

/// `from 0.871 s to 0.902 s`.
fn span(operation: Operation<'_>) -> String {
    format!("from {} to {}", operation.beginning(), operation.end())
}

/// `client 0 had written 2 at 0.026 s`.
pub(crate) fn had_done(operation: Operation<'_>) -> String {
    let done = match (operation.function(), operation.argument().as_pair()) {
        ("cas", Some((expected, _))) if *operation.result() == Value::Bool(false) => format!("not found {expected}"),
        ("cas", Some((expected, new))) => format!("replaced {expected} by {new}"),
        ("read" | "get", _) => format!("read {}", operation.result()),
        ("acquire", _) => "acquired it".to_owned(),
        ("release", _) => "released it".to_owned(),
        _ => format!("written {}", operation.argument()),
    };
    format!("client {} had {done} {}", operation.client(), operation.ended())
}

fn needed_value(operation: Operation<'_>) -> String {
    match (operation.function(), operation.argument().as_pair()) {
        ("cas", Some((expected, _))) => expected.to_string(),
        _ => operation.result().to_string(),
    }
}

fn written_value(operation: Operation<'_>) -> String {
    match operation.argument().as_pair() {
        Some((_, new)) if operation.function() == "cas" => new.to_string(),
        _ => operation.argument().to_string(),
    }
}
