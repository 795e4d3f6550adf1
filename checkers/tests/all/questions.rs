//! Compares the answers to common questions about a history with their definitions.
//!
//! `SHAKEDOWN_HISTORIES` sets the number of histories per test. A failure prints the seed and the history.

use std::collections::BTreeSet;

use shakedown_checkers::check::{all_wrong, check};
use shakedown_checkers::history::read;
use shakedown_checkers::invariants::Invariant;
use shakedown_checkers::transactions::{Options, Workload, analyse};
use shakedown_checkers::{
    Budget, Consistency, History, Level, ModelName, Outcome, Question, Subject, Value, Verdict, linearizability,
};

use crate::definition::{self, Shape};
use crate::generate::{Txn, generate, text};

fn histories() -> u64 {
    crate::effort::histories(2_000)
}

fn history(text: &str) -> History {
    read("test", text.as_bytes()).expect("the history is well-formed")
}

/// Returns the verdict on a history given as lines of `process type function value`.
fn asked(lines: &str, question: &Question) -> &'static str {
    let event = |line: &str| {
        let mut parts = line.trim().splitn(4, ' ');
        let mut next = || parts.next().unwrap_or("null");
        let (process, kind, function, value) = (next(), next(), next(), next());
        format!(r#"{{"process":{process},"type":"{kind}","f":"{function}","value":{value}}}"#)
    };
    let lines: Vec<String> = lines.lines().map(event).collect();
    let history = history(&lines.join("\n"));
    check(&history, question, &Budget::default()).expect("it fits").verdict().word()
}

fn of(subject: Subject, level: Level) -> Question {
    Question::new(subject, Consistency::Level(level))
}

const REGISTER: Subject = Subject::Objects(ModelName::CasRegister);
const REGISTERS: Subject = Subject::Transactions(Workload::RwRegister);

/// If aborted data may be read, a transaction of unknown outcome may have happened.
#[test]
#[ignore = "long"]
fn at_read_uncommitted_unknown_outcomes_count_as_aborted() {
    let levels = [Level::ReadUncommitted, Level::StrongSessionReadUncommitted, Level::StrongReadUncommitted];
    let mut broken = 0;
    for seed in 0..histories() {
        let workload = Workload::ALL[seed as usize % 2];
        let txns = generate(workload, seed, 8);
        let mut aborted = txns.clone();
        aborted.iter_mut().filter(|txn| txn.outcome == Outcome::Info).for_each(|txn| txn.outcome = Outcome::Fail);
        let words = |txns: &[Txn]| {
            let history = history(&text(workload, txns));
            let analysis = analyse(&history, workload, &Options::default(), &Budget::default()).expect("it fits");
            levels.map(|level| analysis.verdict(level).word())
        };
        let found = words(&txns);
        assert_eq!(found, words(&aborted), "seed {seed}\n{}", text(workload, &txns));
        broken += u64::from(found.contains(&"invalid"));
    }
    assert!(broken > 0, "no history is broken at read uncommitted");
}

/// Returns the transactions whose appends a transaction read.
fn seen(txns: &[Txn], at: usize) -> BTreeSet<usize> {
    let read = || txns[at].micro.iter().filter(|micro| micro.written.is_none()).flat_map(|micro| &micro.seen);
    let wrote = |other: &Txn, value: i64| other.micro.iter().any(|micro| micro.written == Some(value));
    (0..txns.len()).filter(|&other| other != at && read().any(|&value| wrote(&txns[other], value))).collect()
}

/// Returns true if a transaction reads a list and misses an append of the other one.
fn misses(txns: &[Txn], at: usize, other: usize) -> bool {
    txns[at].micro.iter().filter(|micro| micro.written.is_none()).any(|read| {
        let appends = txns[other].micro.iter().filter(|micro| micro.key == read.key);
        appends.filter_map(|micro| micro.written).any(|value| !read.seen.contains(&value))
    })
}

fn are_ordered(analysis: &shakedown_checkers::transactions::Analysis) -> bool {
    analysis.verdict(Level::StrongSessionReadCommitted) == Verdict::Valid
}

/// A session guarantee on lists is broken by an order that reads reverse, and valid if there is none.
#[test]
fn session_guarantees_on_lists_judge_the_order_of_appends() {
    let history = |first: &str, second: &str| {
        let append =
            |value: u32| format!("0 invoke txn [[\"append\",\"x\",{value}]]\n0 ok txn [[\"append\",\"x\",{value}]]\n");
        let read = |list: &str| format!("1 invoke txn [[\"r\",\"x\",null]]\n1 ok txn [[\"r\",\"x\",{list}]]\n");
        append(1) + &append(2) + &read(first) + &read(second)
    };
    for (first, second, reads, writes) in [
        ("[]", "[1]", "valid", "valid"),
        ("[1]", "[1,2]", "valid", "valid"),
        ("[1,2]", "[1]", "invalid", "unknown"),
        ("[1,2]", "[2,1]", "invalid", "invalid"),
        ("[]", "[2,1]", "unknown", "invalid"),
    ] {
        for (level, expected) in [(Level::MonotonicReads, reads), (Level::MonotonicWrites, writes)] {
            let lists = of(Subject::Transactions(Workload::ListAppend), level);
            assert_eq!(asked(history(first, second).trim(), &lists), expected, "{first} {second} {level:?}");
        }
    }
}

#[test]
fn session_guarantees_on_lists_are_judged_if_two_transactions_append_the_same_element() {
    let lines = r#"1 invoke txn [["r","x",null]]
        1 ok txn [["r","x",[2]]]
        3 invoke txn [["append","x",1],["append","x",2]]
        1 invoke txn [["r","x",null],["append","x",1]]
        1 ok txn [["r","x",[2]],["append","x",1]]
        3 ok txn [["append","x",1],["append","x",2]]"#;
    let verdict = |level| asked(lines, &of(Subject::Transactions(Workload::ListAppend), level));
    // Process 1 has seen 2, so it must see the 1 of the same transaction.
    assert_eq!([verdict(Level::MonotonicReads), verdict(Level::MonotonicWrites)], ["invalid", "unknown"]);
}

#[test]
fn an_element_that_was_appended_twice_proves_no_wrong_order() {
    let verdict = |level, transactions: &[(u32, &str)]| {
        let lines =
            transactions.iter().map(|(process, txn)| format!("{process} invoke txn {txn}\n{process} ok txn {txn}"));
        asked(&lines.collect::<Vec<_>>().join("\n"), &of(Subject::Transactions(Workload::ListAppend), level))
    };
    let (one, two, all) = (r#"[["append","x",1]]"#, r#"[["append","x",2]]"#, r#"[["r","x",[1,2,1]]]"#);
    for first in [0, 2] {
        assert_eq!(verdict(Level::MonotonicWrites, &[(first, one), (0, two), (0, one), (1, all)]), "unknown");
    }
    // The first append reaches the reader last.
    let late = [(2, one), (0, two), (0, one), (1, r#"[["r","x",[2,1]]]"#), (1, all)];
    assert_eq!(verdict(Level::MonotonicReads, &late), "unknown");
}

#[test]
fn appends_count_for_session_guarantees_if_their_completion_has_no_value() {
    let lines = r#"0 invoke txn [["append","x",1]]
        0 ok txn null
        0 invoke txn [["append","x",2]]
        0 ok txn null
        1 invoke txn [["r","x",null]]
        1 ok txn [["r","x",[1,2]]]
        1 invoke txn [["r","x",null]]
        1 ok txn [["r","x",[2,1]]]"#;
    for level in [Level::MonotonicReads, Level::MonotonicWrites] {
        assert_eq!(asked(lines, &of(Subject::Transactions(Workload::ListAppend), level)), "invalid", "{level:?}");
    }
}

#[test]
fn session_guarantees_on_lists_match_their_definitions() {
    let mut counts = [[0_u64; 2]; 2];
    for seed in 0..histories() {
        let all = generate(Workload::ListAppend, seed, 6);
        let txns = all.as_slice();
        let ok = |at: usize| txns[at].outcome == Outcome::Ok;
        // Reads of transactions that contradict themselves are checked elsewhere.
        let before = |at: usize| {
            (0..txns.len()).filter(move |&other| {
                txns[other].process == txns[at].process && txns[other].completed < txns[at].invoked
            })
        };
        let reads: Vec<usize> = (0..txns.len()).filter(|&at| ok(at)).collect();
        let own = reads.iter().any(|&at| before(at).any(|other| ok(other) && misses(txns, at, other)));
        let again = reads.iter().any(|&at| {
            let known: BTreeSet<usize> =
                before(at).filter(|&other| ok(other)).flat_map(|other| seen(txns, other)).collect();
            known.into_iter().any(|other| other != at && misses(txns, at, other))
        });
        let lines = text(Workload::ListAppend, txns);
        let history = history(&lines);
        let analysis =
            analyse(&history, Workload::ListAppend, &Options::default(), &Budget::default()).expect("it fits");
        if analysis.anomalies.iter().any(|one| matches!(one.name, "internal" | "G1a" | "future-read" | "garbage-read"))
        {
            continue;
        }
        for (at, (level, is_broken)) in
            [(Level::ReadYourWrites, own), (Level::MonotonicReads, again)].into_iter().enumerate()
        {
            let question = of(Subject::Transactions(Workload::ListAppend), level);
            let answer = check(&history, &question, &Budget::default()).expect("it fits");
            let (word, expected) = (answer.verdict().word(), if is_broken { "invalid" } else { "valid" });
            // Where reads contradict each other about the order, monotonic reads may stay open, or be broken by it.
            let is_open = level == Level::MonotonicReads && !is_broken && !are_ordered(&analysis);
            let is_right = word == expected || is_open;
            assert!(is_right, "seed {seed}, {level:?}: {:?}\n{lines}", answer.verdict());
            counts[at][usize::from(is_broken)] += 1;
        }
    }
    eprintln!("read your writes, monotonic reads; satisfied, broken: {counts:?}");
    assert!(counts.iter().flatten().all(|count| count * 100 > histories()), "{counts:?}");
}

#[test]
fn the_earliest_violation_comes_first() {
    let queues = [ModelName::FifoQueue, ModelName::UnorderedQueue, ModelName::Stack, ModelName::PriorityQueue];
    for model in [ModelName::Kv].into_iter().chain(queues) {
        let (mut found, histories) = (0, histories() / 3);
        for seed in 0..histories {
            found += u64::from(begins_with_the_earliest(model, seed));
        }
        assert!(found * 10 > histories, "{model:?}: {found}");
    }
}

/// Asserts that the first anomaly of a random history is the earliest. Returns false if the history is valid.
fn begins_with_the_earliest(model: ModelName, seed: u64) -> bool {
    let shape = Shape { operations: 10, processes: 3, keys: 2, ..Shape::new(model) };
    let ops = definition::generate(Shape { distinct: seed.is_multiple_of(2), ..shape }, seed);
    let history = definition::history(model, &ops, true);
    let question = of(Subject::Objects(model), Level::Linearizable);
    let budget = Budget::default();
    let answer = check(&history, &question, &budget).expect("it fits").earliest_first(&history, &question, &budget);
    let Some(first) = answer.verdict().anomalies().first() else { return false };
    let is_legal =
        |event: u32| linearizability::check(&history.until(event), model, None, budget) == Ok(Verdict::Valid);
    let begins = (0..=history.event_count()).find(|&event| !is_legal(event)).expect("it is broken");
    // Reading aborted data is wrong only once the write has failed, and the write is not part of the proof.
    if history.operations().any(|one| one.completed() == begins - 1 && one.outcome() == Outcome::Fail) {
        return true;
    }
    let ends = first.proof.iter().map(|id| history.operation(*id)).filter(|operation| operation.completed() < begins);
    let shown = format!("{model:?} {seed}: {first:?}\n{ops:#?}");
    match model {
        ModelName::Kv => assert_eq!(ends.map(|o| o.completed()).max(), Some(begins - 1), "{shown}"),
        // Another take may have explained the element until it returned something else. Some operations of the proof may
        // still have been in progress, but none began later.
        _ => {
            let begun = first.proof.iter().filter(|id| history.operation(**id).invoked() < begins).count();
            assert!(ends.count() > 0 && begun == first.proof.len(), "{shown}");
        }
    }
    let all = all_wrong(&history, &question, &answer, &budget);
    assert!(all.is_complete && !all.operations.is_empty());
    let wrong: Vec<_> = all.operations.iter().map(|wrong| wrong.operation).collect();
    let rest = history.forgetting(|id| wrong.contains(&id));
    assert_eq!(linearizability::check(&rest, model, None, budget), Ok(Verdict::Valid), "{model:?} {seed}: {ops:#?}");
    true
}

/// Sequential operations `function argument result`, of which some answers are wrong.
#[test]
fn every_wrong_read_is_found_for_all_kinds_of_data() {
    let list = Subject::Transactions(Workload::ListAppend);
    let lists = "txn [[\"append\",1,1]]\ntxn [[\"append\",1,2]]\ntxn [[\"r\",1,null]] [[\"r\",1,[1]]]\ntxn [[\"append\",1,3]]\n\
                 txn [[\"r\",1,null]] [[\"r\",1,[1,2]]]\ntxn [[\"r\",1,null]] [[\"r\",1,[1,2,3]]]";
    let registers = "txn [[\"w\",1,1]]\ntxn [[\"w\",1,2]]\ntxn [[\"r\",1,null]] [[\"r\",1,1]]\ntxn [[\"w\",1,3]]\n\
                     txn [[\"r\",1,null]] [[\"r\",1,2]]\ntxn [[\"r\",1,null]] [[\"r\",1,3]]";
    let sets = "add 1\nadd 2\nread null [1]\nadd 3\nread null [1,2]\nread null [2,3]\nread null [1,2,3]";
    let sums = "add 1\nread null 0\nadd 2\nread null 3\nread null 1\nread null 7";
    let texts = "append \"a\"\nappend \"b\"\nget null \"a\"\nappend \"c\"\nget null \"ab\"\nget null \"abc\"";
    let queue = "enqueue 1\nenqueue 2\nenqueue 3\ndequeue null 2\ndequeue null 1\ndequeue null 3\ndequeue null 9";
    let accounts = "read null {\"a\":5}\nread null {\"a\":4}\nread null {\"a\":5}\nread null {\"a\":6}";
    for (subject, operations, expected) in [
        (list, lists, &[2, 4][..]),
        (REGISTERS, registers, &[2, 4]),
        (Subject::Objects(ModelName::Set), sets, &[2, 4, 5]),
        (Subject::Objects(ModelName::Counter), sums, &[1, 4, 5]),
        (Subject::Objects(ModelName::StringKv), texts, &[2, 4]),
        (Subject::Objects(ModelName::FifoQueue), queue, &[3, 6]),
        (Subject::Invariant(Invariant::Bank), accounts, &[1, 3]),
    ] {
        let event = |(n, line): (usize, &str)| {
            let mut words = line.split(' ');
            let (function, argument) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
            let result = words.next().unwrap_or(argument);
            [("invoke", argument), ("ok", result)]
                .map(|(kind, value)| {
                    let process = n % 2;
                    format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"value\":{value}}}\n")
                })
                .concat()
        };
        let history = history(&operations.lines().enumerate().map(event).collect::<String>());
        let (question, budget) = (Question::new(subject, subject.usual(true)), Budget::default());
        let answer = check(&history, &question, &budget).expect("it fits").earliest_first(&history, &question, &budget);
        let all = all_wrong(&history, &question, &answer, &budget);
        let wrong: Vec<usize> = all.operations.iter().map(|wrong| wrong.operation.row()).collect();
        assert_eq!((&wrong[..], all.is_complete), (expected, true), "{}: {all:#?}", subject.name());
        let first = answer.verdict().anomalies().first().expect("it is broken");
        assert_eq!(first.proof.iter().max().map(|id| id.row()), Some(expected[0]), "{}: {first:#?}", subject.name());
    }
}

#[test]
fn a_late_replica_that_catches_up_converges() {
    let eventual = of(REGISTER, Level::Eventual);
    let read = |process: u32, value: &str| format!("\n{process} invoke read null\n{process} ok read {value}");
    let written = "0 invoke write 1\n0 ok write 1".to_owned();
    let late = written.clone() + &read(1, "null") + &read(0, "1");
    assert_eq!(asked(&(late.clone() + &read(1, "1") + &read(0, "1")), &eventual), "valid");
    assert_eq!(asked(&(late.clone() + &read(1, "null") + &read(0, "1")), &eventual), "invalid");
    assert_eq!(asked(&(written + &read(1, "1") + &read(0, "1")), &eventual), "valid");
}

#[test]
fn a_false_result_means_no_change() {
    let linearizable = of(REGISTER, Level::Linearizable);
    let cas = |state: &str, expected: u32| {
        format!(
            "0 invoke write 5\n0 ok write 5\n0 invoke cas [{expected},2]\n0 ok cas false\n0 invoke read null\n0 ok read {state}"
        )
    };
    assert_eq!(asked(&cas("5", 1), &linearizable), "valid");
    assert_eq!(asked(&cas("2", 1), &linearizable), "invalid", "it did not write");
    assert_eq!(asked(&cas("5", 5), &linearizable), "invalid", "it would have found what it expected");
    for level in [Level::Sequential, Level::Causal, Level::ReadYourWrites] {
        assert_eq!(asked(&cas("5", 1), &of(REGISTER, level)), "valid");
    }
    let lock = "0 invoke acquire null\n0 ok acquire null\n1 invoke acquire null\n1 ok acquire false\n0 invoke release null\n0 ok release null";
    assert_eq!(asked(lock, &of(Subject::Objects(ModelName::Mutex), Level::Linearizable)), "valid");
}

#[test]
fn the_initial_state_may_be_unknown() {
    let rows = r#"0 invoke txn [["r","a",null],["w","a",1]]
0 ok txn [["r","a",0],["w","a",1]]
1 invoke txn [["r","a",null],["r","b",null]]
1 ok txn [["r","a",1],["r","b",0]]"#;
    let strict = of(REGISTERS, Level::StrictSerializable);
    let from = |initial: Value| Question { initial: Some(initial), ..strict.clone() };
    assert_eq!(asked(rows, &strict), "invalid");
    assert_eq!(asked(rows, &from(Value::Int(0))), "valid");
    assert_eq!(
        asked(&rows.replace("[\"r\",\"a\",1]", "[\"r\",\"a\",0]"), &from(Value::Int(0))),
        "invalid",
        "a stale read"
    );
    // The value has vanished.
    assert_eq!(asked(&rows.replace("[\"r\",\"a\",1]", "[\"r\",\"a\",null]"), &from(Value::Int(0))), "invalid");
    let counter = "0 invoke add 30\n0 ok add 30\n1 invoke read null\n1 ok read 130";
    let counting = of(Subject::Objects(ModelName::Counter), Level::Linearizable);
    assert_eq!(asked(counter, &counting), "invalid");
    assert_eq!(asked(counter, &Question { initial: Some(Value::Int(100)), ..counting }), "valid");
    let registers = of(Subject::Objects(ModelName::MultiRegister), Level::Linearizable);
    let vanished = "0 invoke txn [[\"w\",\"a\",1]]\n0 ok txn [[\"w\",\"a\",1]]\n1 invoke txn [[\"r\",\"a\",null]]\n1 ok txn [[\"r\",\"a\",null]]";
    assert_eq!(asked(vanished, &registers), "invalid");
    assert_eq!(asked(vanished, &Question { initial: Some(Value::Int(0)), ..registers }), "invalid");
}

/// A serial store with deletes must never produce an anomaly, whatever it promises for its keys.
#[test]
fn deleted_keys_read_as_nil() {
    for seed in 0..histories() / 4 {
        let mut chance = crate::generate::Chance(seed);
        let mut store: [Option<usize>; 2] = [None, None];
        let mut lines = String::new();
        for at in 1..12 {
            let (process, key) = (chance.below(3), chance.below(2));
            let told = |value: Option<usize>| value.map_or("null".to_owned(), |value| value.to_string());
            let found = told(store[key]);
            store[key] = (chance.below(3) > 0).then_some(at);
            let left = told(store[key]);
            let value = |read: &str| format!("[[\"r\",{key},{read}],[\"w\",{key},{left}]]");
            lines += &format!("{process} invoke txn {}\n{process} ok txn {}\n", value("null"), value(&found));
        }
        let transactions = Options { linearizable_keys: seed % 2 == 0, sequential_keys: seed % 3 == 0, wfr_keys: true };
        let question = Question { transactions, ..of(REGISTERS, Level::StrictSerializable) };
        assert_eq!(asked(lines.trim(), &question), "valid", "seed {seed}\n{lines}");
    }
}

#[test]
fn each_list_keeps_the_promised_order() {
    let lists = Subject::Transactions(Workload::ListAppend);
    let late = "0 invoke txn [[\"append\",1,1]]\n0 ok txn [[\"append\",1,1]]\n1 invoke txn [[\"r\",1,null]]\n1 ok txn [[\"r\",1,[]]]\n\
                2 invoke txn [[\"r\",1,null]]\n2 ok txn [[\"r\",1,[1]]]";
    let serializable = of(lists, Level::Serializable);
    let promised = |linearizable_keys, sequential_keys| Question {
        transactions: Options { linearizable_keys, sequential_keys, ..Options::default() },
        ..serializable.clone()
    };
    assert_eq!(asked(late, &serializable), "valid");
    assert_eq!(asked(late, &promised(true, false)), "invalid");
    assert_eq!(asked(late, &promised(false, true)), "valid");
    assert_eq!(asked(&late.replace("\n1 ", "\n0 "), &promised(false, true)), "invalid");
}

#[test]
fn strict_serializability_implies_the_promises_for_keys() {
    let mut held = 0;
    for seed in 0..histories() {
        let workload = Workload::ALL[seed as usize % 2];
        let txns = generate(workload, seed, 8);
        let question = of(Subject::Transactions(workload), Level::StrictSerializable);
        let history = history(&text(workload, &txns));
        let transactions = Options { linearizable_keys: true, sequential_keys: true, wfr_keys: false };
        let promised = Question { transactions, ..question.clone() };
        let word = |question| check(&history, question, &Budget::default()).expect("it fits").verdict().word();
        assert_eq!(word(&question), word(&promised), "seed {seed}\n{}", text(workload, &txns));
        held += u64::from(word(&question) == "valid");
    }
    assert!(held * 20 > histories(), "{held}");
}
