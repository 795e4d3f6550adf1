//! The checks of Maelstrom's workloads.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::invariants::{self, Invariant};
use shakedown_checkers::transactions::Workload as Transactions;
use shakedown_checkers::{
    Anomaly, Consistency, History, Level, ModelName, Operation, Outcome, Question, Rule, Subject, Undecided, Value,
    Verdict,
};
use shakedown_engine::plan::offered;
use shakedown_results::{plural, visible};
use shakedown_workloads::Check;

use super::options::{Options, Workload};
use crate::cluster::FINAL_READS;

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

pub fn of(options: &Options) -> Result<Vec<Check>, String> {
    let level = |subject, level| Check::question(level, Question::new(subject, Consistency::Level(level)));
    let levels = |transactions| -> Result<Vec<Check>, String> {
        let subject = Subject::Transactions(transactions);
        options.consistency_models.iter().map(|name| Ok(level(subject, level_named(name.trim(), subject)?))).collect()
    };
    let own = options.clone();
    let mut checks = match options.workload {
        Workload::Echo => vec![Check::claim(ECHOED, |history, _| echoed(history))],
        Workload::UniqueIds => vec![Check::invariant(UNIQUE, Invariant::UniqueIds, Default::default())],
        Workload::Broadcast | Workload::GSet => {
            vec![Check::claim(DELIVERED, move |history, _| delivered(history, &own))]
        }
        Workload::GCounter | Workload::PnCounter => {
            vec![Check::claim(COUNTED, move |history, _| counted(history, &own))]
        }
        Workload::LinKv => vec![level(Subject::Objects(ModelName::Kv), Level::Linearizable)],
        Workload::TxnListAppend => levels(Transactions::ListAppend)?,
        Workload::TxnRwRegister => levels(Transactions::RwRegister)?,
        Workload::Kafka => vec![Check::invariant(LOGGED, Invariant::Kafka, Default::default())],
    };
    checks
        .extend(options.availability.map(|share| Check::claim(AVAILABLE, move |history, _| available(history, share))));
    Ok(checks)
}

fn level_named(name: &str, subject: Subject) -> Result<Level, String> {
    let is_decided = |level: &Level| subject.decides(Consistency::Level(*level));
    Level::from_name(name).filter(is_decided).ok_or_else(|| {
        let known: Vec<&str> = Level::ALL.iter().copied().filter(is_decided).map(Level::name).collect();
        format!("--consistency-models: there is no level {name:?} for transactions; {}", offered(name, &known))
    })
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

fn echoed(history: &History) -> Verdict {
    match history.operations().find(|echo| !is_ok(echo) || echo.result() != echo.argument()) {
        Some(echo) if is_ok(&echo) => {
            invalid("wrong-echo", &[echo], format!("the answer to {} was {}", echo.argument(), echo.result()))
        }
        Some(echo) => {
            invalid("missing-echo", &[echo], format!("{} was not echoed: {}", echo.argument(), error_of(echo)))
        }
        None => Verdict::Valid,
    }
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
    let from = history.nemesis().iter().find(|note| note.function == FINAL_READS).map(|note| note.position);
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
fn delivered(history: &History, options: &Options) -> Verdict {
    let reads = final_reads(history);
    for read in &reads {
        let mut lost = missing_in(history, *read);
        let Some(add) = lost.next() else { continue };
        let ([origin, node], element) =
            ([add, *read].map(|operation| options.node_of(operation.process())), add.argument());
        let sentence = format!(
            "n{origin} acknowledged {element}, but n{node} lacks it in the end ({} missing)",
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

fn counted(history: &History, options: &Options) -> Verdict {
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
        "n{} has {} in the end, but the acknowledged adds sum to {certain}{uncertain}",
        options.node_of(read.process()),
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
