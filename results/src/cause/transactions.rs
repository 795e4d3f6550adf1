//! Causes of transactions that are committed in part, or never end.

use super::facts::{Cause, Facts, Seen};
use crate::page::text::{counted, grouped, listed, seconds};
use crate::trace::TraceLine;
use crate::transactions::{Step, StepKind, Transaction, transactions};

/// The title of a transaction that only some of its participants committed.
pub const HALF_COMMITTED: &str = "Half-committed transaction";

/// The title of a transaction that has no outcome yet.
pub const BLOCKED: &str = "Blocked transaction";

pub fn decided_both_ways(facts: &Facts<'_>) -> Option<Cause> {
    transactions(facts.before()).iter().find_map(|transaction| {
        let aborted = transaction.steps.iter().find(|step| step.kind == StepKind::Ended(false))?;
        let committed = committed_by(transaction)?;
        let (node, at) = (aborted.node, seconds(aborted.time));
        let forgot = |since: u64| {
            let restart = facts.restart(node, since, aborted.time)?;
            Some(format!("but {restart}, and afterwards did not know of it"))
        };
        let decided = transaction.first(node, StepKind::Decided(true)).filter(|step| step.time < aborted.time);
        let decided = decided.and_then(|decided| Some((decided, forgot(decided.time)?)));
        let how = match (decided, transaction.first(node, StepKind::Voted(true))) {
            (Some((decided, then)), _) => {
                let at = seconds(decided.time);
                format!(". {node} itself had decided to commit it at {at} s, {then}: the decision was not on its disk")
            }
            (None, None) => String::new(),
            (None, Some(voted)) => {
                let is_remembered = transaction.first(node, StepKind::InDoubt).is_some();
                let then = forgot(voted.time).filter(|_| !is_remembered);
                let told = || told_by_a_peer(facts, transaction, node, aborted.time);
                let decided = || against_the_decision(transaction, node, aborted.time);
                let then = then.or_else(told).or_else(decided);
                let then = then.unwrap_or_else(|| "and should have waited for the decision".to_owned());
                format!(". {node} had promised to commit at {} s, {then}", seconds(voted.time))
            }
        };
        let is_abort = |line: &&TraceLine| {
            line.event == "ended" && line.node == node && line.number("transaction") == Some(transaction.id)
        };
        if let Some(abort) = facts.before().iter().find(is_abort) {
            facts.cite([abort]);
        }
        let itself = if committed.contains(&format!("coordinator {node} ")) { " itself" } else { "" };
        Some(Cause::new(HALF_COMMITTED, format!("{committed}, but {node}{itself} aborted it at {at} s{how}")))
    })
}

/// A participant aborted on its own, although the coordinator had decided to commit.
fn against_the_decision(transaction: &Transaction<'_>, node: &str, aborted: u64) -> Option<String> {
    let coordinator = transaction.coordinator.filter(|coordinator| *coordinator != node)?;
    let decided = transaction.first(coordinator, StepKind::Decided(true)).filter(|step| step.time <= aborted)?.time;
    Some(format!("and the coordinator {coordinator} had decided to commit at {} s", seconds(decided)))
}

/// A participant in doubt learnt from another one that the transaction was aborted, and a third one still voted for it.
fn told_by_a_peer(facts: &Facts<'_>, transaction: &Transaction<'_>, node: &str, aborted: u64) -> Option<String> {
    let is_told = |line: &TraceLine| {
        line.event == "learnt-from-peer" && line.node == node && line.number("transaction") == Some(transaction.id)
    };
    let told = facts.before().iter().rfind(|line| line.time <= aborted && is_told(line))?;
    let peer = told.text("peer")?;
    let asked = transaction.first(node, StepKind::InDoubt).map_or(aborted, |step| step.time);
    let is_late = |step: &&Step<'_>| step.kind == StepKind::Voted(true) && step.node == peer && step.time >= asked;
    let late = transaction.steps.iter().find(is_late).map(|step| {
        format!(
            ". But {peer} still promised to commit at {} s. Whoever answers \"aborted\" must refuse to vote afterwards",
            seconds(step.time)
        )
    });
    Some(format!(
        "and was told by {peer} at {} s that the transaction was aborted{}",
        seconds(told.time),
        late.unwrap_or_default()
    ))
}

pub fn never_committed(facts: &Facts<'_>) -> Option<Cause> {
    // Until everything is repaired, a participant may rightly wait for the decision.
    let all = transactions(if facts.record.recovered { facts.trace } else { &[] });
    // A rule names the transaction that breaks it. Others may only lack time.
    let sentence = &facts.anomaly.sentence;
    let is_meant = |transaction: &&Transaction<'_>| {
        !sentence.contains("transaction ") || sentence.contains(&format!("transaction {}", transaction.id))
    };
    all.iter().filter(is_meant).find_map(|transaction| {
        let decided =
            transaction.steps.iter().find(|step| matches!(step.kind, StepKind::Decided(true) | StepKind::Ended(true)));
        let decided = decided.filter(|step| step.time <= facts.at)?.time;
        // A process that stops after the decision may have committed without reporting it.
        let ended = |node: &str| {
            let has =
                |is: fn(StepKind) -> bool| transaction.steps.iter().any(|step| step.node == node && is(step.kind));
            has(|kind| matches!(kind, StepKind::Ended(_)))
                || facts.stopped(node, decided, u64::MAX) && !has(|kind| kind == StepKind::InDoubt)
        };
        let waiting: Vec<&str> =
            transaction.nodes(StepKind::Voted(true)).into_iter().filter(|node| !ended(node)).collect();
        let (first, committed) = (waiting.first()?, committed_by(transaction)?);
        let voted = transaction.first(first, StepKind::Voted(true))?.time;
        let is_remembered = transaction.steps.iter().any(|step| {
            step.node == *first && step.kind == StepKind::InDoubt && facts.stopped(first, voted, step.time)
        });
        let (promised, waiting) = (seconds(voted), listed(&waiting));
        let restart = if is_remembered { None } else { facts.restart(first, voted, facts.at) };
        let mistake = match restart {
            Some(restart) => format!(
                "{committed}, but {first} never did. {first} had promised to at {promised} s, {restart}, and forgot the transaction"
            ),
            None => format!(
                "{committed}, but {waiting} never did. {first} had promised to at {promised} s, and must commit if the others do"
            ),
        };
        Some(Cause::new(HALF_COMMITTED, mistake))
    })
}

/// The coordinator restarted before it had decided, and a participant that asked for the outcome committed.
pub fn committed_without_a_vote(facts: &Facts<'_>) -> Option<Cause> {
    let (_, voter) = facts.anomaly.sentence.split_once("decided to commit, although ")?;
    let (voter, _) = voter.split_once(" never voted")?;
    transactions(facts.before()).iter().find_map(|transaction| {
        let id = transaction.id.to_string();
        if !facts.anomaly.sentence.contains(&format!("transaction {id}")) {
            return None;
        }
        let (coordinator, begun) = (transaction.coordinator?, transaction.steps.first()?.time);
        let is_end = |kind| matches!(kind, StepKind::Ended(true) | StepKind::Decided(true));
        let ended = transaction.steps.iter().find(|step| is_end(step.kind))?;
        let restart = facts.restart(coordinator, begun, ended.time)?;
        let (name, node, at) = (transaction.name(), ended.node, seconds(ended.time));
        Some(Cause::new(
            HALF_COMMITTED,
            format!(
                "{node} committed transaction {name} at {at} s, although {voter} had never voted. The coordinator {coordinator} {restart}, \
                 before it had decided, and no longer knew that the vote was missing"
            ),
        ))
    })
}

pub fn coordinator_gone(facts: &Facts<'_>) -> Option<Cause> {
    transactions(facts.trace).iter().find_map(|transaction| {
        let is_over = |kind| matches!(kind, StepKind::Decided(_) | StepKind::Ended(_));
        let waiting = transaction.nodes(StepKind::Voted(true));
        if waiting.is_empty() || transaction.steps.iter().any(|step| is_over(step.kind)) {
            return None;
        }
        let coordinator = transaction.coordinator?;
        let others: Vec<&str> = waiting.into_iter().filter(|node| *node != coordinator).collect();
        let begun = transaction.steps.first()?.time;
        let name = transaction.name();
        (!others.is_empty() && facts.stopped(coordinator, begun, facts.at)).then(|| {
            let wait = if others.len() == 1 { "waits" } else { "wait" };
            let others = listed(&others);
            let mistake = format!(
                "the coordinator {coordinator} stopped before it had decided on transaction {name}. {others} promised to \
                 commit, and still {wait} for the decision with the data locked"
            );
            Cause::new(BLOCKED, mistake)
        })
    })
}

pub fn lock_released_early(facts: &Facts<'_>) -> Option<Cause> {
    let events = facts.before();
    let broken = events.iter().find(|line| line.event == "lock-broken")?;
    let all = transactions(events);
    let prepared = all.iter().find(|transaction| Some(transaction.id) == broken.number("prepared"))?;
    let (node, key, name, at) = (&broken.node, broken.fields.get("key")?, prepared.name(), seconds(broken.time));
    let mistake = format!(
        "{node} gave the lock of key {key} to another transaction at {at} s, although transaction {name} still had to write \
         that key: {node} had promised to commit {name}, and must keep its locks until then"
    );
    Some(Cause::new("Lock released too early", mistake))
}

/// After healing, nearly all transactions give way to others, so that clients get no answer.
pub fn only_gave_way(facts: &Facts<'_>) -> Option<Cause> {
    let healed = facts.record.phases.healed;
    let count = |event: &str| {
        let is_later = |line: &&TraceLine| line.event == event && line.time >= healed;
        facts.trace.iter().filter(is_later).count() as u64
    };
    let (gave_way, decided) = (count("gave-way"), count("decided") + count("committed-alone"));
    let is_livelock = facts.anomaly.name == "no-recovery" && gave_way >= 100 * decided.max(1);
    let again = facts.trace.iter().find(|line| line.event == "began-after-end").filter(|_| is_livelock);
    if let Some(again) = again {
        let all = transactions(facts.trace);
        let of = all.iter().find(|transaction| Some(transaction.id) == again.number("transaction"));
        let name =
            of.map(|transaction| format!("transaction {}", transaction.name())).unwrap_or("a transaction".to_owned());
        facts.cite([again]);
        let (node, at, gave_way) = (&again.node, seconds(again.time), counted(gave_way, "time"));
        return Some(facts.cause(format!(
            "{node} took locks for {name} at {at} s, although that had already ended: the request came late. Nobody releases these \
             locks any more, and others that need them gave up {gave_way} after the faults had ended"
        )));
    }
    is_livelock.then(|| {
        let were = if decided == 1 { "was" } else { "were" };
        let [gave_way, decided] = [gave_way, decided].map(grouped);
        facts.cause(format!(
            "After the faults had ended, transactions gave up in favour of each other {gave_way} times, and only {decided} {were} \
             decided"
        ))
    })
}

/// A participant restarted after voting yes, and was not in doubt afterwards. The trace doesn't show lost writes, but the
/// failure would not need the restart otherwise.
pub fn forgot_its_writes(facts: &Facts<'_>) -> Option<Cause> {
    if !facts.record.is_minimal() {
        return None;
    }
    let asked = facts.last()?.operation.invoked_at()?;
    transactions(facts.before()).iter().find_map(|transaction| {
        committed_by(transaction)?;
        let began = transaction.steps.first()?.time;
        // The transaction must be one of the anomaly.
        let is_its = |seen: &Seen<'_>| seen.operation.invoked_at() <= Some(began) && began <= seen.time;
        facts.operations.iter().find(|seen| is_its(seen))?;
        let forgot = |node: &&str| {
            let voted = transaction.first(node, StepKind::Voted(true)).map_or(u64::MAX, |step| step.time);
            transaction.first(node, StepKind::InDoubt).is_none() && facts.stopped(node, voted, asked)
        };
        let nodes: Vec<&str> = transaction.nodes(StepKind::Voted(true)).into_iter().filter(forgot).collect();
        let (node, name) = (*nodes.first()?, transaction.name());
        let voted = transaction.first(node, StepKind::Voted(true))?.time;
        let (promised, restart) = (seconds(voted), facts.restart(node, voted, asked)?);
        let mistake = format!(
            "{} promised at {promised} s to commit transaction {name}, {restart}, and afterwards did not know of it",
            listed(&nodes)
        );
        Some(facts.cause(mistake))
    })
}

/// Names the nodes that committed: `n2 and n3 committed transaction T1`.
fn committed_by(transaction: &Transaction<'_>) -> Option<String> {
    let name = transaction.name();
    match &transaction.nodes(StepKind::Ended(true))[..] {
        [] => {
            let coordinator = transaction.nodes(StepKind::Decided(true)).first().copied()?;
            Some(format!("the coordinator {coordinator} decided to commit transaction {name}"))
        }
        nodes => Some(format!("{} committed transaction {name}", listed(nodes))),
    }
}
