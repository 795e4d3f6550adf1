//! The checks of the workload [`requests`](super): recovery, isolation of classes, and writes that count once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::requests::{
    Attempt, AttemptOutcome, IsolationOptions, Judgement, RecoveryOptions, Trigger, isolated, recovers,
};
use shakedown_checkers::{Anomaly, History, Operation, OperationId, Outcome, Undecided, Value, Verdict, read_rounds};

use super::{Class, REFUSED};

/// The requests of a history while its load lasted. Each request is one attempt: the history does not show the retries
/// of its client.
pub(super) struct Load {
    pub attempts: Vec<Attempt>,
    /// The operation of each attempt.
    operations: Vec<OperationId>,
    /// The time from the beginning of the first fault to the end of the last one.
    trigger: Option<Trigger>,
}

impl Load {
    pub(crate) fn new(history: &History) -> Load {
        // The load ends with the healing or the first note of a round of reads.
        let is_end = |function: &str| function == "heal" || read_rounds::is_note(function);
        let notes = history.nemesis();
        let until = notes.iter().find(|note| is_end(&note.function)).map_or(u32::MAX, |note| note.position);
        let requests =
            history.operations().filter(|operation| operation.function() == "request" && operation.invoked() < until);

        let [client, service]: [Arc<str>; 2] = ["client".into(), "service".into()];
        let classes = Class::ALL.map(|class| Arc::<str>::from(class.name()));
        let mut load = Load { attempts: Vec::new(), operations: Vec::new(), trigger: trigger(history, until) };
        for request in requests {
            let (Some(start), Some(Value::Text(class))) = (request.invoked_at(), field(request.argument(), "class"))
            else {
                continue;
            };
            let Some(class) = classes.iter().find(|known| ***known == **class) else { continue };

            let deadline = number(request.argument(), "deadline_ms").map(|ms| start + ms.unsigned_abs() * 1_000_000);
            load.operations.push(request.id());
            load.attempts.push(Attempt {
                request: request.index(),
                caller: Arc::clone(&client),
                callee: Arc::clone(&service),
                class: Arc::clone(class),
                number: 1,
                start,
                end: request.completed_at(),
                outcome: match request.outcome() {
                    Outcome::Ok => AttemptOutcome::Ok,
                    Outcome::Fail => AttemptOutcome::Refused,
                    Outcome::Info if request.error() == Some(&Value::text(REFUSED)) => AttemptOutcome::Refused,
                    Outcome::Info => AttemptOutcome::TimedOut,
                },
                deadline,
                work_began: None,
            });
        }
        load
    }

    /// Replaces the indices of attempts in the proofs by the ids of their operations.
    fn with_operation_ids(&self, mut judgement: Judgement) -> Judgement {
        if let Verdict::Invalid(anomalies) = &mut judgement.verdict {
            let proofs = anomalies.iter_mut().flat_map(|anomaly| &mut anomaly.proof);
            proofs.for_each(|id| *id = self.operations[id.row()]);
        }
        judgement
    }
}

/// Returns the time from the beginning of the first fault to the end of the last one, ignoring faults after an event.
fn trigger(history: &History, until: u32) -> Option<Trigger> {
    let notes = || history.nemesis().iter().filter(|note| note.position < until);
    let times = |prefix: &'static str| {
        notes().filter(move |note| note.function.starts_with(prefix)).filter_map(|note| note.time)
    };
    Trigger::for_faults(times("start-"), times("stop-"))
}

/// Checks that goodput returns to normal within some time after the last fault.
pub(super) fn judge_recovery(history: &History, within: Duration) -> Judgement {
    let load = Load::new(history);
    let Some(trigger) = load.trigger else {
        let reason = "no fault occurred, so there was nothing to recover from".to_owned();
        let verdict = Verdict::Unknown(Undecided { reason: reason.clone() });
        return Judgement { verdict, sentence: reason, figures: Vec::new() };
    };

    let mut judgement = recovers(&load.attempts, &RecoveryOptions { within, ..RecoveryOptions::after(trigger) });
    let has_note = |function: &str| history.nemesis().iter().any(|note| &*note.function == function);
    if let Verdict::Invalid(anomalies) = &mut judgement.verdict
        && has_note("start-upgrade")
        && !has_note("start-rollback")
    {
        for anomaly in anomalies {
            anomaly.sentence += "; upgraded nodes kept their new version";
        }
    }
    load.with_operation_ids(judgement)
}

/// Checks that requests of one class are not affected by an overload of another.
pub(super) fn judge_isolation(history: &History, within: Duration) -> Judgement {
    let load = Load::new(history);
    let options = IsolationOptions::outside(load.trigger, within);
    load.with_operation_ids(isolated(&load.attempts, &options))
}

/// Compares the final balance of each key with the number of writes that were answered.
pub(super) fn judge_charges(history: &History) -> Verdict {
    #[derive(Default)]
    struct Account<'a> {
        writes: Vec<Operation<'a>>,
        balance: Option<Operation<'a>>,
    }

    let mut accounts: BTreeMap<i64, Account<'_>> = BTreeMap::new();
    for operation in history.operations() {
        let argument = operation.argument();
        match (operation.function(), operation.key(), number(argument, "key")) {
            ("request", _, Some(key)) if field(argument, "writes") == Some(&Value::Bool(true)) => {
                accounts.entry(key).or_default().writes.push(operation);
            }
            ("balance", Some(Value::Int(key)), _) if operation.outcome() == Outcome::Ok => {
                accounts.entry(*key).or_default().balance = Some(operation);
            }
            _ => {}
        }
    }

    let mut was_read = false;
    let mut anomalies: Vec<Anomaly> = Vec::new();
    for (key, Account { mut writes, balance }) in accounts {
        let Some((read, Value::Int(balance))) = balance.map(|read| (read, read.result())) else { continue };
        writes.retain(|write| write.invoked() < read.completed());
        was_read |= !writes.is_empty();
        // Each answered write counts once, and each write of unknown outcome at most once.
        let count = |outcome| writes.iter().filter(|write| write.outcome() == outcome).count() as i64;
        let answered = count(Outcome::Ok);
        let unknown = count(Outcome::Info);
        let (name, relation) = match *balance {
            balance if balance < answered => ("charge-lost", "below"),
            balance if balance > answered + unknown => ("charged-twice", "above"),
            _ => continue,
        };

        // One example of each anomaly is enough.
        if anomalies.iter().any(|anomaly| anomaly.name == name) {
            continue;
        }
        let sentence = format!(
            "the balance of key {key} is {balance}, {relation} the {answered} writes that were answered and {unknown} of \
             unknown outcome"
        );
        let relevant = writes.into_iter().filter(|write| write.outcome() != Outcome::Fail).chain([read]);
        let proof = relevant.map(Operation::id).collect();
        anomalies.push(Anomaly { name, proof, sentence, ..Anomaly::default() });
    }

    match (anomalies.is_empty(), was_read) {
        (false, _) => Verdict::Invalid(anomalies),
        (true, true) => Verdict::Valid,
        (true, false) => {
            Verdict::Unknown(Undecided { reason: "the balance of no written key was read at the end".to_owned() })
        }
    }
}

fn field<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    let Value::Map(fields) = value else { return None };
    fields.iter().find_map(|(key, value)| matches!(key, Value::Text(key) if **key == *name).then_some(value))
}

/// Returns a numeric field of a recorded request or answer.
pub(super) fn number(value: &Value, name: &str) -> Option<i64> {
    if let Some(Value::Int(number)) = field(value, name) { Some(*number) } else { None }
}
