//! Compares the causal levels with their [definitions], on small random histories.
//!
//! `SHAKEDOWN_HISTORIES` sets the number of histories per test; the default is a few thousand.

mod definitions;

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use shakedown_checkers::causal;
use shakedown_checkers::file::internal::Advice;
use shakedown_checkers::history::{Event, EventType, HistoryBuilder, Process};
use shakedown_checkers::{Budget, History, Level, ModelName, OperationId, Value, Verdict, linearizability};

use definitions::{Op, is_causal, is_causal_memory, is_convergent, is_pram, is_sequential, keeps};

fn histories() -> u64 {
    crate::effort::histories(4_000)
}

/// Generates up to 8 operations of up to 4 processes on 2 keys. Reads usually return a value that some replica may
/// hold, and occasionally any written value.
fn generate(seed: u64) -> Vec<Op> {
    let mut chance = Xoshiro256PlusPlus::seed_from_u64(seed);
    let mut draw = |below: u64| (chance.next_u64() % below) as usize;
    let processes = 2 + draw(3);
    let keys = 1 + draw(2);
    let length = 3 + draw(6);
    let wild = draw(3);
    let mut ops: Vec<Op> = Vec::new();
    let mut fresh = 0;
    for _ in 0..length {
        let (process, key, writes) = (draw(processes as u64), draw(keys as u64), draw(5) < 2);
        if writes {
            fresh += 1;
        }
        ops.push(Op { process, writes, key, value: if writes { fresh } else { 0 } });
    }
    for at in 0..length {
        if ops[at].writes {
            continue;
        }
        let horizon = if draw(8) < wild { length } else { at };
        let written: Vec<i64> =
            ops[..horizon].iter().filter(|op| op.writes && op.key == ops[at].key).map(|op| op.value).collect();
        let pick = draw(written.len() as u64 + 1);
        // Prefers the newest value.
        let pick = if draw(4) < 2 { written.len() } else { pick };
        ops[at].value = pick.checked_sub(1).map_or(0, |pick| written[pick]);
    }
    ops
}

fn event(process: usize, event_type: EventType, function: &str, key: Option<i64>, value: Value) -> Event {
    Event {
        index: None,
        time: None,
        process: Process::Client(process as u32),
        event_type,
        function: function.to_owned(),
        key: key.map(Value::Int),
        value,
        error: None,
    }
}

/// Builds a history in which the operations do not overlap in real time.
fn history(ops: &[Op]) -> History {
    let mut builder = HistoryBuilder::new();
    for op in ops {
        let (function, value) = (if op.writes { "write" } else { "read" }, value(op.value));
        let asked = if op.writes { value.clone() } else { Value::Nil };
        for (kind, value) in [(EventType::Invoke, asked), (EventType::Ok, value)] {
            builder.push(event(op.process, kind, function, Some(op.key as i64), value)).expect("one at a time");
        }
    }
    builder.finish()
}

fn value(number: i64) -> Value {
    if number == 0 { Value::Nil } else { Value::Int(number) }
}

fn word(history: &History, level: Level) -> &'static str {
    causal::check(history, level, None, Budget::default()).expect("these are registers").word()
}

const GUARANTEES: [Level; 4] =
    [Level::ReadYourWrites, Level::MonotonicReads, Level::MonotonicWrites, Level::WritesFollowReads];

/// A history that satisfies causal convergence but not causal memory. It is too long to occur by chance. The read of z
/// = 3 puts x := 2 before x := 4, and so y := 1 before the read of y.
fn convergent_only() -> Vec<Op> {
    let op = |process, writes, key, value| Op { process, writes, key, value };
    let [x, y, z] = [0, 1, 2];
    let writes = [op(0, true, y, 1), op(0, true, x, 2), op(0, true, z, 3), op(1, true, x, 4)];
    let reads = [op(2, false, x, 4), op(2, false, y, 0), op(2, false, z, 3), op(2, false, x, 4)];
    [writes, reads].concat()
}

/// A history that is causal but violates monotonic writes: client 2 changes the order of x := 1 and x := 2 after it
/// knows both.
fn two_minds() -> Vec<Op> {
    let op = |process, writes, key, value| Op { process, writes, key, value };
    let [x, y] = [0, 1];
    let writes = [op(0, true, x, 1), op(0, true, y, 3), op(1, true, x, 2), op(1, true, y, 4)];
    let reads = [op(2, false, y, 3), op(2, false, y, 4), op(2, false, x, 1), op(2, false, x, 2)];
    [writes, reads].concat()
}

#[test]
#[ignore = "long"]
fn levels_match_their_definitions_and_implications() {
    let mut reached = std::collections::BTreeMap::<(&str, bool), u64>::new();
    let mut separated = std::collections::BTreeSet::<(Level, Level)>::new();
    for seed in 0..histories() {
        let ops = match seed {
            0 => convergent_only(),
            1 => two_minds(),
            _ => generate(seed),
        };
        let history = history(&ops);
        let expected = [
            (Level::Causal, is_causal(&ops)),
            (Level::CausalConvergence, is_convergent(&ops)),
            (Level::CausalMemory, is_causal_memory(&ops)),
            (Level::Pram, is_pram(&ops)),
            (Level::Sequential, is_sequential(&ops)),
        ];
        let guarantees = GUARANTEES.map(|level| (level, keeps(&ops, level)));
        let mut held = Vec::new();
        for (level, holds) in expected.into_iter().chain(guarantees) {
            let got = word(&history, level);
            assert_eq!(got, if holds { "valid" } else { "invalid" }, "{} of seed {seed}: {ops:#?}", level.name());
            *reached.entry((level.name(), holds)).or_default() += 1;
            held.push((level, holds));
        }
        for (strong, _) in held.iter().filter(|(_, holds)| *holds) {
            let broken = held.iter().find(|(weak, holds)| !holds && strong.implies(*weak));
            assert_eq!(broken, None, "{} holds in seed {seed}: {ops:#?}", strong.name());
        }
        let linearizable = linearizability::check(&history, ModelName::Kv, None, Budget::default());
        if linearizable == Ok(Verdict::Valid) {
            assert_eq!(word(&history, Level::Sequential), "valid", "linearizable, seed {seed}: {ops:#?}");
        }
        held.push((Level::Linearizable, linearizable == Ok(Verdict::Valid)));
        let broken = || held.iter().filter(|(_, holds)| !holds);
        let pairs =
            held.iter().filter(|(_, holds)| *holds).flat_map(|(one, _)| broken().map(|(other, _)| (*one, *other)));
        separated.extend(pairs);
    }
    let levels = || causal::DECIDED.into_iter().chain([Level::Linearizable]);
    for (one, other) in levels().flat_map(|one| levels().map(move |other| (one, other))) {
        assert_eq!(
            separated.contains(&(one, other)),
            !one.implies(other),
            "a history with {} without {}",
            one.name(),
            other.name()
        );
    }
    println!("{reached:#?}");
    for level in causal::DECIDED {
        for holds in [true, false] {
            assert!(reached.contains_key(&(level.name(), holds)), "no history where {} is {holds}", level.name());
        }
    }
}

#[test]
fn proofs_are_minimal_and_sufficient() {
    for seed in 0..histories() / 8 {
        let ops = generate(seed);
        let whole = history(&ops);
        for level in causal::DECIDED {
            let verdict = causal::check(&whole, level, None, Budget::default()).expect("these are registers");
            for anomaly in verdict.anomalies().iter().filter(|anomaly| anomaly.name != "ThinAirRead") {
                let proof = &anomaly.proof;
                let alone = whole.restricted_to(|id| proof.contains(&id));
                assert_eq!(word(&alone, level), "invalid", "{} of seed {seed}: {anomaly:#?}", level.name());
                for left_out in proof {
                    // A read whose write is left out returns no known value.
                    let silent = |id: &OperationId| {
                        let read = whole.operation(*id);
                        let written = whole.operation(*left_out);
                        read.function() == "read"
                            && written.function() == "write"
                            && read.result_id() == written.argument_id()
                    };
                    let fewer = whole.restricted_to(|id| proof.contains(&id) && id != *left_out && !silent(&id));
                    assert_eq!(
                        word(&fewer, level),
                        "valid",
                        "{}, {left_out:?}, seed {seed}: {anomaly:#?}",
                        level.name()
                    );
                }
            }
        }
    }
}

/// Builds a history from lines of `process type function key value`.
fn written_out(lines: &str) -> History {
    let mut builder = HistoryBuilder::new();
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let parts: Vec<&str> = line.split_whitespace().collect();
        let [process, kind, function, key, number] = parts[..] else { panic!("expected five words: {line}") };
        let process = process.parse().expect("a number");
        let key = Some(key.parse().expect("a number"));
        let value = value(number.parse().expect("a number"));
        let asked = if function == "write" { value.clone() } else { Value::Nil };
        let ends = match kind {
            "fail" => EventType::Fail,
            "info" => EventType::Info,
            _ => EventType::Ok,
        };
        builder.push(event(process, EventType::Invoke, function, key, asked)).expect("one at a time");
        builder.push(event(process, ends, function, key, value)).expect("it is open");
    }
    builder.finish()
}

fn names(lines: &str, level: Level) -> Vec<&'static str> {
    let verdict = causal::check(&written_out(lines), level, None, Budget::default()).expect("these are registers");
    verdict.anomalies().iter().map(|anomaly| anomaly.name).collect()
}

#[test]
fn patterns_are_named() {
    assert_eq!(names("0 ok read 1 7", Level::Causal), ["ThinAirRead"]);
    assert_eq!(names("0 fail write 1 7\n1 ok read 1 7", Level::Causal), ["aborted-read"]);
    let circle = "0 ok read 1 2\n0 ok write 2 1\n1 ok read 2 1\n1 ok write 1 2";
    assert_eq!(names(circle, Level::Causal), ["CyclicCO"]);
    assert_eq!(names("0 ok write 1 1\n0 ok read 1 0", Level::Causal), ["WriteCOInitRead"]);
    assert_eq!(names("0 ok write 1 1\n0 ok write 1 2\n0 ok read 1 1", Level::CausalConvergence), ["WriteCORead"]);
    let crossed = "0 ok write 1 1\n1 ok write 1 2\n2 ok read 1 1\n2 ok read 1 2\n3 ok read 1 2\n3 ok read 1 1";
    assert_eq!(names(crossed, Level::Causal), [""; 0]);
    assert_eq!(names(crossed, Level::CausalConvergence), ["CyclicCF"]);
    let flipped = "0 ok write 1 1\n1 ok write 1 2\n2 ok read 1 1\n2 ok read 1 2\n2 ok read 1 1";
    assert_eq!(names(flipped, Level::CausalMemory), ["CyclicHB"]);
    assert_eq!(names(flipped, Level::Sequential), ["CyclicCF"]);
    let hidden = "0 ok write 1 1\n0 ok write 2 2\n1 ok write 2 3\n1 ok read 2 2\n2 ok read 1 0";
    assert_eq!(names(hidden, Level::CausalMemory), [""; 0]);
}

#[test]
fn a_write_of_unknown_outcome_has_no_successors() {
    // Process 0 continued without knowing the outcome of its write of 1, which may happen after its write of 2.
    let late = "0 info write 1 1\n0 ok write 2 2\n1 ok read 2 2\n1 ok read 1 0\n1 ok read 1 1";
    assert_eq!(names(late, Level::Causal), [""; 0]);
    assert_eq!(names("0 info write 1 1\n1 ok read 1 1\n1 ok read 1 0", Level::Causal), ["WriteCOInitRead"]);
    assert_eq!(names("0 info write 1 1\n0 ok write 1 2\n1 ok read 1 0", Level::Causal), [""; 0]);
    // Two operations of unknown outcome are not ordered either.
    let both = "0 info write 1 1\n0 info write 2 2\n1 ok read 2 2\n1 ok read 1 0\n1 ok read 1 1";
    assert_eq!(names(both, Level::Causal), [""; 0]);
    assert_eq!(names(both, Level::Sequential), [""; 0]);
}

/// Generates a sequentially consistent history that is not linearizable: the store is a single log, and each process
/// has read a prefix of it.
fn one_log(operations: usize, processes: usize, keys: usize) -> Vec<Op> {
    let mut chance = Xoshiro256PlusPlus::seed_from_u64(1);
    let mut draw = |below: usize| (chance.next_u64() % below as u64) as usize;
    let mut log: Vec<Op> = Vec::new();
    let (mut states, mut seen) = (vec![vec![0; keys]; processes], vec![0; processes]);
    let mut ops = Vec::new();
    for at in 0..operations {
        let (process, key, writes) = (draw(processes), draw(keys), draw(2) == 0);
        if writes {
            log.push(Op { process, writes, key, value: at as i64 + 1 });
        }
        if writes || draw(20) == 0 {
            log[seen[process]..].iter().for_each(|op| states[process][op.key] = op.value);
            seen[process] = log.len();
        }
        ops.push(Op { process, writes, key, value: states[process][key] });
    }
    ops
}

#[test]
fn long_histories_are_decided_with_small_proofs() {
    for (processes, keys) in [(10, 1_000), (50, 1_000), (50, 10), (4, 1)] {
        let mut ops = one_log(10_000, processes, keys);
        assert_eq!(word(&history(&ops), Level::Sequential), "valid", "{processes} processes, {keys} keys");
        // Two processes write, and neither sees the other's write.
        let op = |process, writes, key, value| Op { process, writes, key, value };
        let (x, y) = (keys, keys + 1);
        let crossed = [op(0, true, x, -1), op(1, true, y, -2), op(0, false, y, 0), op(1, false, x, 0)];
        ops.splice(5_000..5_000, crossed);
        let verdict = causal::check(&history(&ops), Level::Sequential, None, Budget::default()).expect("registers");
        let proof = &verdict.anomalies()[0].proof;
        assert_eq!(proof.iter().map(|id| id.0).collect::<Vec<u32>>(), [5_000, 5_001, 5_002, 5_003], "{verdict:#?}");
        assert!(!verdict.anomalies()[0].unreduced);
    }
}

#[test]
fn exhausted_budgets_are_explained_and_violations_stay() {
    let long = history(&one_log(2_000, 10, 10));
    let late = Budget { deadline: Some(std::time::Instant::now()), ..Budget::default() };
    let small = Budget { bytes: Some(100), ..Budget::default() };
    for level in causal::DECIDED {
        let case = |budget| causal::Case::new(&long, None, budget).expect("registers").with_advice(Advice::WithFlags);
        let reason = |budget| match case(budget).check(level) {
            Verdict::Unknown(undecided) => undecided.reason,
            other => panic!("{} for {}", other.word(), level.name()),
        };
        assert!(reason(late).contains("the time limit was reached while") && reason(late).contains("--max-seconds"));
        let in_constant_space = [Level::ReadYourWrites, Level::MonotonicReads, Level::MonotonicWrites];
        if !in_constant_space.contains(&level) {
            assert!(reason(small).contains("of memory are needed") && reason(small).contains("--max-memory"));
        }
    }
    let thin_air =
        history(&[one_log(2_000, 10, 10), vec![Op { process: 0, writes: false, key: 1, value: -7 }]].concat());
    let verdict = causal::check(&thin_air, Level::Causal, None, small).expect("registers");
    assert_eq!(verdict.anomalies()[0].name, "ThinAirRead");
}

#[test]
#[ignore = "long"]
fn very_large_transactions_are_supported() {
    let micro =
        |function: &str, at: i64| Value::List(Box::new([Value::text(function), Value::Int(at), Value::Int(at)]));
    let count = 200_000;
    let writes: Value = Value::List((0..count).flat_map(|at| [micro("w", at), micro("r", at)]).collect());
    let reads: Value = Value::List((0..count).map(|at| micro("r", at)).collect());
    let mut builder = HistoryBuilder::new();
    for (process, list) in [(0, writes), (1, reads)] {
        for kind in [EventType::Invoke, EventType::Ok] {
            builder.push(event(process, kind, "txn", None, list.clone())).expect("one at a time");
        }
    }
    let history = builder.finish();
    for level in causal::DECIDED {
        assert_eq!(word(&history, level), "valid", "{}", level.name());
    }
}

#[test]
fn reads_of_repeated_values_find_a_valid_writer() {
    for (lines, word) in [
        ("0 ok write 1 1\n1 ok write 1 1\n2 ok read 1 1", "valid"),
        ("0 ok write 1 1\n1 ok write 1 1\n2 ok read 1 0", "valid"),
        ("0 ok write 1 1\n1 fail write 1 1\n2 ok read 1 1", "valid"),
        ("0 ok write 1 1\n1 ok write 1 1\n2 ok read 1 1\n0 ok read 1 0", "invalid"),
        ("0 ok write 1 0\n2 ok read 1 0", "valid"),
        ("0 ok write 1 1\n0 ok write 1 1\n0 ok write 1 2\n0 ok read 1 1", "invalid"),
    ] {
        assert_eq!(word_of(lines, Level::Causal), word, "{lines}");
    }
    let both = "0 ok write 1 1\n0 ok write 1 1\n0 ok write 1 2\n0 ok read 1 1";
    let verdict = causal::check(&written_out(both), Level::Sequential, None, Budget::default()).expect("registers");
    let [anomaly] = verdict.anomalies() else { panic!("{verdict:#?}") };
    assert_eq!(anomaly.proof.len(), 4, "{anomaly:#?}");
    assert!(anomaly.sentence.starts_with("operation #6 read 1 from key 1, which has no possible source"));
    assert_eq!(anomaly.why.len(), 2, "{anomaly:#?}");
}

fn word_of(lines: &str, level: Level) -> &'static str {
    word(&written_out(lines), level)
}

#[test]
fn all_reads_of_a_session_share_one_order_of_writes() {
    let changed = "0 ok write 1 1\n1 ok write 1 2\n2 ok read 1 2\n2 ok read 1 1\n2 ok read 1 2";
    assert_eq!(names(changed, Level::MonotonicReads), ["monotonic-reads"]);
    assert_eq!(word_of(changed, Level::Causal), "valid", "it may change its mind about concurrent writes");
    assert_eq!(word_of(changed, Level::ReadYourWrites), "valid");
}
