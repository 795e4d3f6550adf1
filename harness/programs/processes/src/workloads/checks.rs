//! The checks of Maelstrom's workloads.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::history::{EventPosition, NEVER};
use shakedown_checkers::invariants::{self, Invariant};
use shakedown_checkers::transactions::Workload as Transactions;
use shakedown_checkers::{
    Anomaly, Consistency, History, Level, ModelName, Operation, Outcome, Question, Rule, Subject, Undecided, Value,
    Verdict, read_rounds,
};
use shakedown_results::{plural, visible};
use shakedown_workloads::{Check, LAST_LOOK};

use super::commits::UncommittedOffset;
use super::{Ledger, Target, WorkloadKind, number};

const ECHOED: Rule = Rule { name: "echo", summary: "each reply has the text of its request" };
const UNIQUE: Rule = Rule { name: "unique-ids", summary: "no id is given twice" };
const DELIVERED: Rule = Rule {
    name: "delivery",
    summary: "in the end, each node has all acknowledged elements, and none that nobody added",
};
const COUNTED: Rule =
    Rule { name: "counting", summary: "in the end, each node has counted every acknowledged add once" };
pub(crate) const LOGGED: Rule =
    Rule { name: "log-order", summary: "consumers get each acknowledged message once, in order, and at its offset" };
pub(crate) const AVAILABLE: Rule = Rule { name: "availability", summary: "enough of the requests succeed" };

/// The rules that a system file can claim.
pub(crate) const RULES: [Rule; 5] = [ECHOED, UNIQUE, DELIVERED, COUNTED, LOGGED];

pub(crate) fn of(kind: WorkloadKind, target: Target) -> Check {
    use WorkloadKind::*;

    match kind {
        Echo => Check::claim(ECHOED, move |history, _| echoed(history, &target)),
        UniqueIds => Check::invariant(UNIQUE, Invariant::UniqueIds, Default::default()),
        Broadcast | GSet => Check::claim(DELIVERED, move |history, _| delivered(history, &target)),
        GCounter | PnCounter => Check::claim(COUNTED, move |history, _| counted(history, &target)),
        LinKv => level(Subject::Objects(ModelName::Kv), Level::Linearizable),
        TxnListAppend => Check::Levels(Subject::Transactions(Transactions::ListAppend)),
        TxnRwRegister => Check::Levels(Subject::Transactions(Transactions::RwRegister)),
        Kafka => Check::invariant(LOGGED, Invariant::Kafka, Default::default()),
    }
}

pub(crate) fn level(subject: Subject, level: Level) -> Check {
    Check::question(level, Question::new(subject, Consistency::Level(level)))
}

pub(crate) fn availability(kind: WorkloadKind, share: f64) -> Check {
    Check::claim(AVAILABLE, move |history, _| available(&requests(kind, history), share))
}

/// Names the node that served an operation. The client of a server may ask any node.
fn node_of(operation: Operation<'_>, target: &Target) -> String {
    match target {
        Target::MaelstromNodes { clients, nodes } => {
            nodes[operation.process() as usize % clients % nodes.len()].clone()
        }
        Target::Servers => format!("the node that client {} asked", operation.process()),
    }
}

fn is_ok(operation: &Operation<'_>) -> bool {
    operation.outcome() == Outcome::Ok
}

fn invalid(name: &'static str, proof: &[Operation<'_>], sentence: String) -> Verdict {
    Verdict::Invalid(vec![Anomaly {
        name,
        proof: proof.iter().map(|operation| operation.id()).collect(),
        sentence,
        ..Anomaly::default()
    }])
}

fn unknown(reason: impl ToString) -> Verdict {
    Verdict::Unknown(Undecided { reason: reason.to_string() })
}

fn echoed(history: &History, target: &Target) -> Verdict {
    // Faults may cut a server off from its clients.
    let must_answer = *target != Target::Servers;

    for echo in history.operations() {
        if is_ok(&echo) && echo.result() != echo.argument() {
            return invalid("wrong-echo", &[echo], format!("the answer to {} was {}", echo.argument(), echo.result()));
        }
        if must_answer && !is_ok(&echo) {
            return invalid("missing-echo", &[echo], format!("{} was not echoed: {}", echo.argument(), error_of(echo)));
        }
    }
    Verdict::Valid
}

fn error_of(operation: Operation<'_>) -> String {
    operation.error().map_or("no answer".to_owned(), |error| visible(&error.to_string()))
}

fn available(requests: &[Operation<'_>], share: f64) -> Verdict {
    let all = requests.len();
    let ok = requests.iter().copied().filter(is_ok).count();

    match requests.iter().find(|request| !is_ok(request)) {
        Some(&first) if (ok as f64) < share * all as f64 => {
            let sentence = format!("only {ok} of {all} requests succeeded; the first error was {}", error_of(first));
            invalid("unavailable", &[first], sentence)
        }
        _ => Verdict::Valid,
    }
}

/// The position at which the last round began. Servers may get several rounds, with writes between them.
fn last_round(history: &History) -> EventPosition {
    history.nemesis().iter().rfind(|note| note.function == LAST_LOOK).map_or(NEVER, |note| note.position)
}

/// The operations that count in Maelstrom's figures. Of the final reads, it has only one of a set or a counter by each
/// process. The crash of a client is no request.
pub(crate) fn requests(kind: WorkloadKind, history: &History) -> Vec<Operation<'_>> {
    let round = read_rounds::all(history).first().map_or(NEVER, |round| round.start);
    let mut readers = BTreeSet::new();

    let sent = history.operations().filter(|operation| operation.function() != "crash");
    sent.filter(|one| one.invoked() < round || kind.converges() && readers.insert(one.process())).collect()
}

/// The successful reads of a set or a counter in the last round.
pub(crate) fn final_reads(history: &History) -> Vec<Operation<'_>> {
    let round = last_round(history);
    history.operations().filter(|read| read.invoked() > round && read.function() == "read" && is_ok(read)).collect()
}

/// The adds before the last round. None is in progress during a round.
fn adds(history: &History, outcome: Outcome) -> impl Iterator<Item = Operation<'_>> {
    let round = last_round(history);
    history.operations().filter(move |add| add.invoked() < round && add.function() == "add" && add.outcome() == outcome)
}

/// The acknowledged adds whose elements a read lacks.
pub(crate) fn missing_in<'a>(history: &'a History, read: Operation<'a>) -> impl Iterator<Item = Operation<'a>> {
    let has = move |element| matches!(read.result(), Value::List(elements) if elements.binary_search(element).is_ok());
    adds(history, Outcome::Ok).filter(move |add| !has(add.argument()))
}

/// Maelstrom lets the very last read decide. Here, the final read of every node counts.
fn delivered(history: &History, target: &Target) -> Verdict {
    let reads = final_reads(history);
    for read in &reads {
        let mut lost = missing_in(history, *read);
        let Some(add) = lost.next() else { continue };

        let origin = node_of(add, target);
        let node = node_of(*read, target);
        let element = add.argument();
        let sentence = format!(
            "{origin} acknowledged {element}, but {node} lacks it in the end ({} missing)",
            plural(1 + lost.count(), "element")
        );
        return invalid("lost-element", &[add, *read], sentence);
    }
    if reads.is_empty() {
        unknown("there is no final read")
    } else {
        invariants::check(history, Invariant::SetFull, &Default::default()).unwrap_or_else(unknown)
    }
}

/// The sums of `certain` and any of the `uncertain` numbers.
pub(crate) fn possible_sums(certain: i64, uncertain: impl Iterator<Item = i64>) -> BTreeSet<i64> {
    uncertain.fold(BTreeSet::from([certain]), |sums, delta| {
        sums.iter().flat_map(|sum| [*sum, sum.saturating_add(delta)]).collect()
    })
}

fn deltas(history: &History, outcome: Outcome) -> impl Iterator<Item = i64> {
    adds(history, outcome).filter_map(|add| number(add.argument()))
}

/// The values that a final read of the counter may return.
pub(crate) fn acceptable_sums(history: &History) -> BTreeSet<i64> {
    possible_sums(deltas(history, Outcome::Ok).sum(), deltas(history, Outcome::Info))
}

fn counted(history: &History, target: &Target) -> Verdict {
    let reads = final_reads(history);
    let sums = acceptable_sums(history);
    let Some(read) = reads.iter().find(|read| !matches!(read.result(), Value::Int(sum) if sums.contains(sum))) else {
        return if reads.is_empty() { unknown("there is no final read") } else { Verdict::Valid };
    };

    let certain: i64 = deltas(history, Outcome::Ok).sum();
    let uncertain = if sums.len() > 1 { ", and no adds of unknown outcome make up the difference" } else { "" };
    let sentence = format!(
        "{} has {} in the end, but the acknowledged adds sum to {certain}{uncertain}",
        node_of(*read, target),
        read.result()
    );
    // All adds together are the proof. Only a short list of them is of use.
    let proof: Vec<_> = adds(history, Outcome::Ok).chain([*read]).collect();
    invalid("wrong-sum", if proof.len() <= 8 { &proof } else { std::slice::from_ref(read) }, sentence)
}

/// Judges what the history of `kafka` does not record: the committed offsets, and the final logs of each node.
pub(crate) fn logs_kept(history: &History, ledger: &Ledger, target: &Target) -> Verdict {
    uncommitted_offset(history, ledger, target)
        .or_else(|| lost_message(history, ledger))
        .or_else(|| ledger.unread().map(unknown))
        .or_else(|| ledger.commits.have_all_failed().then(|| unknown("no commit_offsets succeeded")))
        .unwrap_or(Verdict::Valid)
}

fn uncommitted_offset(history: &History, ledger: &Ledger, target: &Target) -> Option<Verdict> {
    let UncommittedOffset { index, key, listed, committed } = ledger.commits.uncommitted?;
    let assign = operation_at(history, index)?;

    let node = node_of(assign, target);
    let bound = committed.map_or("any".to_owned(), |offset| format!("more than {offset}"));
    let sentence =
        format!("{node} listed {listed} as the committed offset of log {key}, but nobody had committed {bound}");
    Some(invalid("uncommitted-offset", &[assign], sentence))
}

fn lost_message(history: &History, ledger: &Ledger) -> Option<Verdict> {
    for (key, log) in &ledger.objects {
        for (node, reading) in log.answers() {
            let Some(lost) = reading.missing.first() else { continue };

            let proof = [operation_at(history, lost.index)?, operation_at(history, reading.index)?];
            let sentence = format!(
                "{} was acknowledged at offset {} of log {key}, but {node} lacks it in the end ({} of that log missing)",
                lost.value,
                lost.offset?,
                plural(reading.missing.len(), "message")
            );
            return Some(invalid("lost-message", &proof, sentence));
        }
    }
    None
}

fn operation_at(history: &History, index: u64) -> Option<Operation<'_>> {
    history.operations().find(|operation| operation.index() == index)
}

/// The operations by their function.
pub(crate) fn by_function<'a>(operations: &[Operation<'a>]) -> BTreeMap<&'a str, Vec<Operation<'a>>> {
    let mut all: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    operations.iter().for_each(|&operation| all.entry(operation.function()).or_default().push(operation));
    all
}

/// Names a kind of request that never succeeded, and so was not tested. A few `cas` may all fail by chance.
pub(crate) fn never_succeeded(requests: &[Operation<'_>]) -> Option<String> {
    let is_untested =
        |(function, all): &(&str, Vec<_>)| !all.iter().any(is_ok) && (*function != "cas" || all.len() > 60);
    let (function, all) = by_function(requests).into_iter().find(is_untested)?;
    Some(format!("no {function} succeeded; the last error was {}", error_of(*all.last()?)))
}
