//! Why a run failed, in a few sentences: what clients saw, what a node did wrong, and which faults were needed for it.
//!
//! `Stale read: a client found nothing in key 1 at 0.676 s, although … n2 answered as leader of term 1, although n1 had
//! replaced it at 0.591 s. It did not notice, because it was cut off from 0.300 s on`
//!
//! A run doesn't say why it failed, only what happened. The lists below hold the known causes with the facts that prove each
//! of them, taken from the trace, the faults and the operations of the anomaly. Without such a proof, the sentence only
//! says who answered and which faults were active.
//!
//! The facts are the same for every system. Events that a system doesn't emit prove nothing.

mod commits;
mod context;
mod facts;
mod faults;
mod former;
mod logs;
mod needed;
mod quorums;
mod releases;
mod replicas;
mod rules;
mod sagas;
mod services;
mod stamps;
mod storage;
mod symptom;
mod transactions;
mod updates;
mod values;
mod votes;
mod words;

use shakedown_checkers::requests::RECOVERS;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Outcome};

use crate::page::text::{counted, seconds, visible};
use crate::record::{AnomalyRecord, RunRecord};
use crate::trace::TraceLine;
use facts::{Cause, Facts, capitalised};

/// A cause, if the facts prove it.
type Proof = fn(&Facts<'_>) -> Option<Cause>;

/// Causes inside the system. They come first, because they explain what clients saw.
const INSIDE: [Proof; 46] = [
    // A node had discarded its record of a delete when an older write arrived.
    replicas::took_a_deleted_value_for_new,
    // Goodput did not return after a fault, or returned too late.
    services::stayed_overloaded,
    // A circuit breaker did not close again.
    services::breaker_stayed_open,
    // Retries came back together.
    services::retried_in_step,
    // The failures of a new version were hidden among the requests to all nodes.
    services::hidden_in_the_average,
    // A primary proposed different batches with the same number.
    quorums::proposed_both,
    // A request that was repeated took effect twice.
    services::charged_again,
    // A node voted under its old identity after its disk had been replaced.
    votes::voted_without_its_disk,
    // A node voted for two candidates in the same term.
    votes::voted_twice,
    // A node voted for a candidate without an entry that it had lost itself.
    votes::elected_by_a_forgetful_voter,
    // A removed node committed entries.
    quorums::counted_itself,
    // A leader committed an entry of an older term.
    commits::committed_an_older_term,
    // A leader counted nodes that have another entry.
    commits::counted_other_entries,
    // A node removed entries that were right.
    commits::removed_matching_entries,
    // A node kept entries behind a snapshot of another log.
    commits::kept_own_entries,
    // A node refused a candidate with a newer log.
    votes::refused_a_newer_log,
    // A candidate became leader with too few votes.
    votes::elected_by_too_few,
    // A node gave a write no greater stamp than one that it knew.
    stamps::did_not_continue,
    // A fast clock took others along.
    stamps::followed_a_fast_clock,
    // A hint counted as a copy.
    updates::counted_a_hint,
    // A node voted for a candidate with a shorter log than its own.
    votes::voted_for_a_shorter_log,
    // A node used a new feature while others ran an older version.
    releases::used_too_early,
    // A node crashed in the version that it had just got.
    releases::crashed_in_a_new_version,
    // A node stopped at data of another version.
    releases::got_data_of_another_version,
    // Too few nodes had agreed to a batch of requests.
    quorums::agreed_by_too_few,
    // A new view began without a batch that had been applied.
    logs::left_out_of_the_view,
    // A node skipped an entry, although another one had proposed a value for it.
    logs::left_out_an_entry,
    // A node applied an entry that a later leader had replaced.
    logs::applied_a_replaced_entry,
    // A node replaced its log by an older snapshot.
    logs::took_an_old_snapshot,
    // The same entry had another effect on a node, because that had other data.
    logs::applied_on_other_data,
    // A former leader still answered reads.
    former::still_confirmed_reads,
    // A new leader answered a read before it knew what was committed.
    logs::answered_too_soon_after_its_election,
    // A replica showed a later change without an earlier one.
    logs::showed_a_later_change_first,
    // All copies of an acknowledged entry were lost with the power.
    logs::lost_on_all_copies,
    // A node applied writes again after a restart.
    updates::applied_again_after_a_restart,
    // The lock server cut off both the holder and the node that wanted its lock.
    former::cut_off_both,
    // Two nodes got a lock with the same token.
    former::got_the_same_token,
    // Two nodes held an exclusive role in the same term.
    votes::two_leaders,
    // A participant committed, although another one had never voted.
    transactions::committed_without_a_vote,
    // A participant aborted a transaction after voting yes, and another node committed it.
    transactions::decided_both_ways,
    // A participant voted yes, another node committed, and the participant never did.
    transactions::never_committed,
    // The coordinator stopped before it decided, and participants that voted yes still wait.
    transactions::coordinator_gone,
    // A participant gave away a lock that a prepared transaction still needed.
    transactions::lock_released_early,
    // Transactions only gave way to each other after healing.
    transactions::only_gave_way,
    // The compensation of a step failed and was not repeated.
    sagas::compensation_given_up,
    // A step was done after its saga had begun to compensate.
    sagas::done_after_turning_back,
];

/// Causes of wrong answers, and of writes that were lost or in the wrong order.
const ANSWERS: [Proof; 11] = [
    // A former holder of a lock used the resource after its successor.
    former::used_an_old_token,
    // A node began to work with a lock that another one had got.
    former::began_without_the_lock,
    // The last answer came from the holder of a role that another node had taken over in a later term.
    former::still_answered,
    // A primary acknowledged writes after a later epoch had begun.
    former::led_on,
    // A new primary had not received writes that the former one had acknowledged.
    former::replaced_without_its_writes,
    // An operation that ended `fail` took effect.
    refused_but_applied,
    // A later write got the older timestamp, while the clock of a node was wrong.
    storage::older_timestamp,
    // A replica missed a write, and the node that kept it as a hint never delivered it.
    storage::hint_lost,
    // A node restarted without log entries that it had acknowledged.
    replicas::forgot_entries,
    // A node acknowledged a write and lost power with unsynced data, and the write is missing.
    storage::lost_with_the_power,
    // A node applied an entry that no majority had stored.
    quorums::stored_by_too_few,
];

/// Causes that only apply if clients saw the anomaly itself.
const SEEN_BY_CLIENTS: [Proof; 19] = [
    // Two writes got the same identifier.
    updates::same_identifier,
    // A replica missed a write, and nobody sent it again.
    updates::never_caught_up,
    // A node had another value under the version of a write.
    updates::wrong_value_of_a_version,
    // A client believed an answer that too few nodes had given.
    quorums::believed_too_few,
    // An operation overwrote a change that it had not seen.
    updates::replaced_unseen,
    // A node applied a write again after it had been replaced.
    values::wrote_again,
    // A write was acknowledged, but no node had applied it.
    values::acknowledged_but_not_applied,
    // A node answered a read before it had applied an acknowledged write.
    values::answered_before_applying,
    // A node applied more changes of a key than clients requested.
    values::applied_twice,
    // Two operations replaced the same value.
    values::replaced_twice,
    // Two nodes keep different values with the same timestamp.
    values::same_timestamp,
    // A node received two writes of a key, and kept the older one.
    values::kept_the_older,
    // A cache kept a value that was replaced while it was read.
    replicas::cached_an_old_value,
    // A replica removed a tombstone too early.
    replicas::deleted_value_returned,
    // A change arrived before another one that it depends on.
    replicas::missing_dependency,
    // An answer was older than an earlier one, or had its version with another value.
    values::older_version,
    // A participant restarted without the writes of a transaction that it had voted for.
    transactions::forgot_its_writes,
    // A replica answered a read while it could not reach the node that had acknowledged the write.
    replicas::answered_while_cut_off,
    // A value changed between the check and the write of another operation.
    updates::changed_after_the_check,
];

/// Returns the cause of a failed run in a few sentences: what clients saw, what a node did wrong, and the part of the
/// faults that the failure needs. Returns `None` if the run didn't fail, or if it's a history file, which says nothing
/// about nodes.
pub fn sentence(record: &RunRecord, history: &History, trace: &[TraceLine]) -> Option<String> {
    let facts = Facts::of(record, history, trace)?;
    let (title, mistake) = match proven(&facts) {
        Some(Cause { title, mistake }) => (title, Some(mistake)),
        None => (facts.title(), None),
    };
    // A mistake inside the system is introduced by what it leads to, unless it made the whole system useless.
    let is_useless =
        matches!(&*facts.anomaly.name, "panic" | "failure" | "no-recovery") || facts.anomaly.breaks == RECOVERS.name;
    let is_inside = facts.anomaly.operations.is_empty() && !is_useless;
    let harm = rules::harm_in(record, facts.anomaly).filter(|_| is_inside && title != transactions::BLOCKED);
    let harm = match &*title {
        transactions::HALF_COMMITTED if !is_useless => rules::harm("atomic-commitment").map(str::to_owned),
        _ => harm,
    };
    let is_described = harm.is_some() || is_inside && mistake.is_some();
    let seen = harm.or_else(|| (!is_described).then(|| symptom::of(&facts)));
    let mistake = mistake.or_else(|| known(&facts));
    let needed = needed::sentence(&facts, mistake.as_deref().unwrap_or_default());
    let sentences = [seen, mistake, needed].into_iter().flatten();
    let sentences = sentences.filter(|sentence| !sentence.is_empty()).enumerate();
    let sentences: Vec<String> = sentences.map(|(at, sentence)| begun(&sentence, at == 0, &record.nodes)).collect();
    Some(visible(&format!("{title}: {}", sentences.join(". "))))
}

/// Writes the first letter of a sentence as it must be: small behind the title, and otherwise large. Names keep theirs.
fn begun(sentence: &str, is_first: bool, nodes: &[String]) -> String {
    const WORDS: [&str; 12] =
        ["A", "After", "At", "Clients", "It", "Messages", "No", "The", "This", "Transactions", "When", "While"];
    let (first, rest) = sentence.split_once(' ').unwrap_or((sentence, ""));
    let is_name = nodes.iter().any(|node| node == first.trim_end_matches(','));
    match WORDS.iter().find(|word| **word == first) {
        Some(word) if is_first => format!("{} {rest}", word.to_lowercase()),
        None if !is_first && !is_name => capitalised(sentence),
        _ => sentence.to_owned(),
    }
}

/// Returns the cause without the words on what a mistake inside the system leads to.
pub(crate) fn without_harm<'a>(record: &RunRecord, anomaly: &AnomalyRecord, cause: &'a str) -> &'a str {
    let harm = rules::harm_in(record, anomaly).filter(|_| anomaly.operations.is_empty());
    harm.and_then(|harm| cause.strip_prefix(&*harm)?.strip_prefix(". ")).unwrap_or(cause)
}

/// Returns the events that prove the cause, in order of time. Some causes have other proofs, and so no events. Returns
/// `None` if no cause is proven.
pub(crate) fn events<'a>(
    record: &'a RunRecord,
    history: &'a History,
    trace: &'a [TraceLine],
) -> Option<Vec<&'a TraceLine>> {
    let facts = Facts::of(record, history, trace)?;
    proven(&facts)?;
    let mut events = facts.cited.take();
    events.shared_sort_by_key(|line| line.time);
    Some(events)
}

fn proven(facts: &Facts<'_>) -> Option<Cause> {
    let seen_by_clients = if facts.anomaly.operations.is_empty() { &[][..] } else { &SEEN_BY_CLIENTS[..] };
    INSIDE.iter().chain(&ANSWERS).chain(seen_by_clients).find_map(|proof| proof(facts))
}

fn refused_but_applied(facts: &Facts<'_>) -> Option<Cause> {
    // Other anomalies can involve operations that failed rightly.
    if !matches!(&*facts.anomaly.name, "aborted-read" | "G1a") {
        return None;
    }
    let refused = facts.operations.iter().find(|seen| seen.operation.outcome() == Outcome::Fail)?;
    let function = match refused.operation.function() {
        "txn" => "transaction",
        function => function,
    };
    let Some(answer) = &refused.answer else {
        return Some(facts.cause(format!("The client was told that the {function} had failed, but it took effect")));
    };
    let led = facts.holders().find(|holder| holder.node == answer.node && holder.time < refused.time);
    let led = led.filter(|_| answer.role.is_some_and(|role| !facts.is_exclusive(role)));
    let no_longer = led.map(|holder| format!(", no longer the {},", holder.role)).unwrap_or_default();
    let (node, at) = (answer.node, seconds(refused.time));
    let applied = values::applied_first(facts, refused).map(|line| {
        facts.cite([line]);
        let applied = seconds(line.time);
        let answered = facts.answer_to(refused.operation.index()).map_or(0, |line| line.time);
        match line.node == node && line.time <= answered {
            true => format!(": {node} had applied it at {applied} s, and then answered that it had failed"),
            false => format!(": {} applied it at {applied} s", line.node),
        }
    });
    let applied = applied.unwrap_or_default();
    Some(
        facts.cause(format!(
            "{node}{no_longer} reported the {function} as failed at {at} s, but it took effect{applied}"
        )),
    )
}

/// Says what is known if no cause is proven: who answered, or what a checker found inside the system. Most faults of a
/// plan that was not reduced have nothing to do with the failure, so they are only counted.
fn known(facts: &Facts<'_>) -> Option<String> {
    // The sentence of an anomaly inside the system already names the mistake.
    if facts.anomaly.operations.is_empty() {
        let mistake = rules::harm(&facts.anomaly.name).map(|_| symptom::of(facts));
        let before = context::just_before(facts).map(|before| match mistake {
            Some(_) => before,
            None => format!("The trace does not show the mistake itself. {before}"),
        });
        let known: Vec<String> = mistake.into_iter().chain(before).collect();
        let faults = || facts.circumstances().filter(|_| !facts.record.is_reduced());
        return match &known[..] {
            [] => faults().map(|faults| format!("This happened {faults}")),
            known => Some(known.join(". ")),
        };
    }
    let by = facts.last().and_then(|last| {
        let function = last.operation.function();
        let what = if function == "txn" { "transaction" } else { function };
        Some(format!("The last {what} was answered by {}", last.answer.as_ref()?.words()))
    });
    if facts.record.is_reduced() {
        return by.map(|by| format!("The trace does not show the mistake itself. {by}"));
    }
    let faults = facts.circumstances().unwrap_or_else(|| match facts.faults().count() as u64 {
        0 => "with no fault active".to_owned(),
        faults => format!("after {}; the cause is not known", counted(faults, "fault")),
    });
    Some(match by {
        Some(by) => format!("{by}, {faults}"),
        None => format!("This happened {faults}"),
    })
}
