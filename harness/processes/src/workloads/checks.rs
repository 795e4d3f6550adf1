//! The checks of Maelstrom's workloads.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::invariants::{self, Invariant};
use shakedown_checkers::transactions::Workload as Transactions;
use shakedown_checkers::{
    Anomaly, Consistency, History, Level, ModelName, Operation, Outcome, Question, Rule, Subject, Undecided, Value,
    Verdict,
};
use shakedown_results::{plural, visible};
use shakedown_workloads::{Check, LAST_LOOK};

use super::{Target, WorkloadKind};

const ECHOED: Rule = Rule { name: "echo", summary: "each reply has the text of its request" };
const UNIQUE: Rule = Rule { name: "unique-ids", summary: "no id is given twice" };
const DELIVERED: Rule = Rule {
    name: "delivery",
    summary: "in the end, each node has all acknowledged elements, and none that nobody added",
};
const COUNTED: Rule =
    Rule { name: "counting", summary: "in the end, each node has counted every acknowledged add once" };
const LOGGED: Rule =
    Rule { name: "log-order", summary: "consumers get each acknowledged message once, in order, and at its offset" };
pub const AVAILABLE: Rule = Rule { name: "availability", summary: "enough of the requests succeed" };

/// The rules that a system file can claim.
pub const RULES: [Rule; 5] = [ECHOED, UNIQUE, DELIVERED, COUNTED, LOGGED];

pub fn of(kind: WorkloadKind, target: Target) -> Check {
    use WorkloadKind::*;

    match kind {
        Echo => Check::claim(ECHOED, move |history, _| echoed(history, target)),
        UniqueIds => Check::invariant(UNIQUE, Invariant::UniqueIds, Default::default()),
        Broadcast | GSet => Check::claim(DELIVERED, move |history, _| delivered(history, target)),
        GCounter | PnCounter => Check::claim(COUNTED, move |history, _| counted(history, target)),
        LinKv => level(Subject::Objects(ModelName::Kv), Level::Linearizable),
        TxnListAppend => Check::Levels(Subject::Transactions(Transactions::ListAppend)),
        TxnRwRegister => Check::Levels(Subject::Transactions(Transactions::RwRegister)),
        Kafka => Check::invariant(LOGGED, Invariant::Kafka, Default::default()),
    }
}

pub fn level(subject: Subject, level: Level) -> Check {
    Check::question(level, Question::new(subject, Consistency::Level(level)))
}

pub fn availability(share: f64) -> Check {
    Check::claim(AVAILABLE, move |history, _| available(history, share))
}

/// Names the node that served an operation. The client of a server may ask any node.
fn node_of(operation: Operation<'_>, target: Target) -> String {
    match target {
        Target::MaelstromNodes { clients, nodes } => format!("n{}", operation.process() as usize % clients % nodes),
        Target::Servers => format!("the node that process {} asked", operation.process()),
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

fn echoed(history: &History, target: Target) -> Verdict {
    // Faults may cut a server off from its clients.
    let must_answer = target != Target::Servers;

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

fn available(history: &History, share: f64) -> Verdict {
    let ([ok, ..], all) = (history.outcomes(), history.len());
    let first = history.operations().find(|operation| !is_ok(operation)).filter(|_| (ok as f64) < share * all as f64);
    first.map_or(Verdict::Valid, |first| {
        invalid(
            "unavailable",
            &[first],
            format!("only {ok} of {all} requests succeeded; the first error was {}", error_of(first)),
        )
    })
}

/// The successful reads after the recovery.
pub fn final_reads(history: &History) -> Vec<Operation<'_>> {
    let from = history.nemesis().iter().rfind(|note| note.function == LAST_LOOK).map(|note| note.position);
    history.operations().filter(|read| is_ok(read) && from.is_some_and(|from| read.invoked() > from)).collect()
}

fn adds(history: &History, outcome: Outcome) -> impl Iterator<Item = Operation<'_>> {
    history.operations().filter(move |add| add.function() == "add" && add.outcome() == outcome)
}

/// The acknowledged adds whose elements a read lacks.
pub fn missing_in<'a>(history: &'a History, read: Operation<'a>) -> impl Iterator<Item = Operation<'a>> {
    let has = move |element| matches!(read.result(), Value::List(elements) if elements.binary_search(element).is_ok());
    adds(history, Outcome::Ok).filter(move |add| !has(add.argument()))
}

/// Maelstrom lets the very last read decide. Here, the final read of every node counts.
fn delivered(history: &History, target: Target) -> Verdict {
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
pub fn possible_sums(certain: i64, uncertain: impl Iterator<Item = i64>) -> BTreeSet<i64> {
    uncertain.fold(BTreeSet::from([certain]), |sums, delta| {
        sums.iter().flat_map(|sum| [*sum, sum.saturating_add(delta)]).collect()
    })
}

fn counted(history: &History, target: Target) -> Verdict {
    let deltas = |outcome| {
        adds(history, outcome)
            .filter_map(|add| if let Value::Int(delta) = add.argument() { Some(*delta) } else { None })
    };
    let (reads, certain) = (final_reads(history), deltas(Outcome::Ok).sum());
    let sums = possible_sums(certain, deltas(Outcome::Info));
    let Some(read) = reads.iter().find(|read| !matches!(read.result(), Value::Int(sum) if sums.contains(sum))) else {
        return if reads.is_empty() { unknown("there is no final read") } else { Verdict::Valid };
    };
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

/// The operations by their function.
pub fn by_function(history: &History) -> BTreeMap<&str, Vec<Operation<'_>>> {
    let mut all: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    history.operations().for_each(|operation| all.entry(operation.function()).or_default().push(operation));
    all
}

/// Names a kind of request that never succeeded, and so was not tested. A few `cas` may all fail by chance.
pub fn never_succeeded(history: &History) -> Option<String> {
    let is_untested =
        |(function, all): &(&str, Vec<_>)| !all.iter().any(is_ok) && (*function != "cas" || all.len() > 60);
    let (function, all) = by_function(history).into_iter().find(is_untested)?;
    Some(format!("no {function} succeeded; the last error was {}", error_of(*all.last()?)))
}
