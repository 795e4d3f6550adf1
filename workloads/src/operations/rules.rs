//! Judges a run by a closure over its calls, and finds the calls that show a violation.

use std::fmt::Debug;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use shakedown_checkers::{Anomaly, History, Rule, Verdict, read_rounds};

use super::{Call, Calls, unknown};
use crate::Outcome;

/// Applies a rule. The proof of a violation consists of the calls that the error needs, and of those in `also`.
pub(crate) fn judge<O, R>(
    rule: Rule,
    calls: &Calls<'_, O, R>,
    also: &[Call<'_, O, R>],
    holds: &impl Fn(&Calls<'_, O, R>) -> Result<(), String>,
) -> Verdict {
    let sentence = match catch_unwind(AssertUnwindSafe(|| holds(calls))) {
        Ok(Ok(())) => return Verdict::Valid,
        Ok(Err(sentence)) => sentence,
        Err(_) => return unknown(format!("the rule `{}` panicked; return an `Err` for a violation", rule.summary)),
    };
    // A rule may rely on calls that are left out, and panic without them.
    let fails_alike = |fewer: &Calls<'_, O, R>| {
        catch_unwind(AssertUnwindSafe(|| holds(fewer))).is_ok_and(|result| result.is_err_and(|other| other == sentence))
    };
    let proof = needed(calls, fails_alike).iter().chain(also.iter().copied()).map(|call| call.id).collect();
    Verdict::Invalid(vec![Anomaly { name: rule.name, proof, sentence, ..Anomaly::default() }])
}

/// Removes calls as long as the rest still fails. It goes from the last call to the first, so that a correct read is
/// removed before the write that justifies it. Otherwise that read would look wrong.
fn needed<'a, O, R>(calls: &Calls<'a, O, R>, fails: impl Fn(&Calls<'a, O, R>) -> bool) -> Calls<'a, O, R> {
    let (mut kept, mut end, mut size) = (calls.with(calls.all.clone()), calls.all.len(), 1);
    while end > 0 {
        let start = end.saturating_sub(size);
        let fewer = calls.with([&kept.all[..start], &kept.all[end..]].concat());
        match fails(&fewer) {
            true => (kept, end, size) = (fewer, start, size * 2),
            false if size > 1 => size = 1,
            false => end = start,
        }
    }
    kept
}

/// Applies a rule to the final reads of each client at each of its nodes. `own` has the positions of the rule's reads.
pub(crate) fn judge_final<O: Debug, R>(
    rule: Rule,
    history: &History,
    calls: &Calls<'_, O, R>,
    own: Range<usize>,
    holds: &impl Fn(&Calls<'_, O, R>, &Calls<'_, O, R>) -> Result<(), String>,
) -> Verdict {
    let rounds = read_rounds::all(history);
    let Some(last) = rounds.last() else { return unknown("the run ended before the final reads") };

    let mut earlier: Vec<_> = calls.iter().take_while(|call| call.events.0 < last.start).collect();
    earlier.retain(|call| !rounds.iter().any(|round| round.contains(&call.events.0)));
    let earlier = calls.with(earlier);

    let mut verdict = if calls.clients == 0 { unknown("the run ended before the final reads") } else { Verdict::Valid };
    for client in 0..calls.clients {
        let is_attempt =
            |call: &Call<'_, O, R>| last.contains(&call.events.0) && call.process % calls.clients == client;
        let attempts: Vec<_> = calls.iter().filter(is_attempt).collect();
        let sets = answers_by_node(&attempts, calls.reads_per_node);
        if sets.is_empty() {
            verdict = unknown(why_incomplete(rule, &attempts));
        }

        for of_node in sets {
            let reads = of_node[own.clone()].to_vec();
            match judge(rule, &earlier, &reads, &|earlier: &Calls<'_, O, R>| holds(&calls.with(reads.clone()), earlier))
            {
                Verdict::Valid => {}
                invalid @ Verdict::Invalid(_) => return invalid,
                unknown @ Verdict::Unknown(_) => verdict = unknown,
            }
        }
    }
    verdict
}

/// The successful reads at each node that has answered all. A client finishes one node before the next.
fn answers_by_node<'a, O, R>(attempts: &[Call<'a, O, R>], reads_per_node: usize) -> Vec<Vec<Call<'a, O, R>>> {
    if reads_per_node == 0 {
        return vec![Vec::new()];
    }

    let answers: Vec<_> = attempts.iter().copied().filter(|call| call.result().is_some()).collect();
    answers.chunks_exact(reads_per_node).map(<[_]>::to_vec).collect()
}

fn why_incomplete<O: Debug, R>(rule: Rule, attempts: &[Call<'_, O, R>]) -> String {
    for call in attempts.iter().rev().filter(|call| call.completed.is_some()) {
        if let Outcome::Fail(why) | Outcome::Info(why) = call.outcome {
            return format!("the final read {:?} for `{}` did not succeed: {why}", call.operation, rule.summary);
        }
    }
    "the run ended during the final reads".to_owned()
}

/// The time, in nanoseconds, from which the completed calls reach a goal. Returns `None` if those of the whole run don't.
pub(crate) fn reached_at<O, R>(calls: &Calls<'_, O, R>, is_reached: &dyn Fn(&Calls<'_, O, R>) -> bool) -> Option<u64> {
    if !is_reached(calls) {
        return None;
    }
    let mut times: Vec<_> = calls.iter().filter_map(|call| call.completed).collect();
    times.sort_unstable();
    let is_early = |time: &_| {
        let so_far = calls
            .with(calls.iter().filter(|call| call.completed.is_some_and(|completed| completed <= *time)).collect());
        !catch_unwind(AssertUnwindSafe(|| is_reached(&so_far))).unwrap_or(false)
    };
    let first = times.get(times.partition_point(is_early)).or(times.last());
    Some(first.map_or(0, |time| time.as_nanos() as u64))
}
