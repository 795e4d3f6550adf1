//! Tests which operation a violation blames: the one of its proof that completes last, which must be the first that no
//! order explains.

use shakedown_checkers::check::{Question, Unconfirmed, check};
use shakedown_checkers::history::{NEVER, read};
use shakedown_checkers::transactions::Workload;
use shakedown_checkers::{
    Anomaly, Answer, Budget, Consistency, History, Level, ModelName, Operation, Outcome, Subject,
};

use crate::definition::{self, Op, Shape};

fn blamed<'a>(history: &'a History, anomaly: &Anomaly) -> Operation<'a> {
    let proof = anomaly.proof.iter().filter(|id| !anomaly.sources.contains(id)).map(|id| history.operation(*id));
    proof.max_by_key(|operation| operation.completed()).expect("the proof has an operation")
}

/// The operations as they were known after an event, without those that fail in the end.
fn until(ops: &[Op], event: u32) -> Vec<Op> {
    let known = |op: &Op| match op.completed <= event {
        true => op.clone(),
        false => Op { outcome: Outcome::Info, completed: NEVER, answer: Vec::new(), ..op.clone() },
    };
    ops.iter().filter(|op| op.invoked <= event && op.outcome != Outcome::Fail).map(known).collect()
}

#[test]
fn the_first_impossible_operation_of_a_register_is_blamed() {
    let (model, mut invalid) = (ModelName::Kv, 0);
    for seed in 0..6_000 {
        let shape = Shape { operations: 14, keys: 1 + seed % 3, distinct: seed % 2 == 0, ..Shape::new(model) };
        let ops = definition::generate(shape, seed);
        let history = definition::history(model, &ops, true);
        let question = Question::new(Subject::Objects(model), Consistency::Level(Level::Linearizable));
        let answer = check(&history, &question, &Budget::default()).expect("it fits");
        let Some(anomaly) = answer.verdict().anomalies().first() else { continue };
        let wrong = blamed(&history, anomaly);
        let shown = || format!("seed {seed}: {anomaly:#?}\n{ops:#?}");
        let completed = ops[wrong.id().row()].completed;
        assert!(!definition::is_linearizable(model, &until(&ops, completed)), "{}", shown());
        assert!(definition::is_linearizable(model, &until(&ops, completed - 1)), "{}", shown());
        let subject = anomaly.sentence.split(", ").next().expect("the sentence has a first clause");
        let is_about_it =
            subject.starts_with(&format!("client {} ", wrong.process())) && subject.ends_with(&wrong.ended());
        assert!(is_about_it, "{}", shown());
        invalid += 1;
    }
    assert!(invalid > 1_000, "{invalid}");
}

/// Judges events `process type f value`, with `final` behind a final read.
fn judged(subject: Subject, consistency: Consistency, events: &str) -> (History, Answer) {
    let line = |event: &str| {
        let words: Vec<&str> = event.split_whitespace().collect();
        let [process, kind, function, value] = words[..4] else { unreachable!() };
        let is_final = words.len() > 4;
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"value\":{value},\"final?\":{is_final}}}\n"
        )
    };
    let history = read("test", events.split(';').map(line).collect::<String>().as_bytes()).expect("a history");
    let (question, budget) = (Question::new(subject, consistency), Budget::default());
    let answer = check(&history, &question, &budget).expect("it fits").earliest_first(&history, &question, &budget);
    (history, answer)
}

#[test]
fn a_stale_read_needs_no_second_read() {
    let events = "0 invoke write 1; 0 ok write 1; 0 invoke write 2; 0 ok write 2;
                  1 invoke read null; 2 invoke read null; 2 ok read 2; 1 ok read 1; 3 invoke read null; 3 ok read 2";
    let (history, answer) = judged(Subject::Objects(ModelName::Register), Consistency::Fingerprint, events);
    let anomaly = &answer.verdict().anomalies()[0];
    assert_eq!((anomaly.name, anomaly.operations().len(), blamed(&history, anomaly).process()), ("stale-read", 3, 1));
}

#[test]
fn a_fingerprint_of_a_set_agrees_with_eventual() {
    let set = Subject::Objects(ModelName::Set);
    for (last, converges, lost) in [("[2]", true, 1), ("[1,2]", false, 0)] {
        let events = format!(
            "0 invoke add 1; 0 ok add 1; 0 invoke add 2; 0 ok add 2;
             1 invoke read null final; 1 ok read [2] final; 2 invoke read null final; 2 ok read {last} final"
        );
        let eventual = Consistency::Level(Level::Eventual);
        let (history, alone) = judged(set, eventual, &events);
        let (_, all) = judged(set, Consistency::Fingerprint, &events);
        assert_eq!(Subject::guess(&history, Some(eventual)), Ok(set));
        assert_eq!(alone.verdict().word(), if converges { "valid" } else { "invalid" });
        assert_eq!(all.fingerprint().judged(Level::Eventual), *alone.verdict());
        assert_eq!(Unconfirmed::count(&history, &Question::new(set, eventual), &alone).lost, lost);
    }
}

#[test]
fn session_guarantees_respect_the_order_of_reads_in_a_transaction() {
    let done = |process: u32, steps: &str| format!("{process} invoke txn {steps}; {process} ok txn {steps}");
    for (workload, write, none, one) in
        [(Workload::ListAppend, "append", "[]", "[1]"), (Workload::RwRegister, "w", "null", "1")]
    {
        let [x, y] = ["x", "y"].map(|key| format!(r#"[["{write}","{key}",1]]"#));
        let (missed, seen) = (format!(r#"["r","x",{none}]"#), format!(r#"["r","y",{one}]"#));
        let followed = done(1, &format!(r#"[["r","x",{one}]]"#)) + ";" + &done(1, &y);
        for (level, second) in [(Level::MonotonicWrites, done(0, &y)), (Level::WritesFollowReads, followed)] {
            let verdict = |reads: [&str; 2]| {
                let events = [done(0, &x), second.clone(), done(2, &format!("[{}]", reads.join(",")))].join(";");
                judged(Subject::Transactions(workload), Consistency::Level(level), &events).1.verdict().word()
            };
            assert_eq!(
                [verdict([&missed, &seen]), verdict([&seen, &missed])],
                ["valid", "invalid"],
                "{level:?} {write}"
            );
        }
    }
}

#[test]
fn a_list_that_shows_only_the_second_append_of_a_session_breaks_monotonic_writes() {
    let events = r#"0 invoke txn [["append","x",1]]; 0 ok txn [["append","x",1]];
                    0 invoke txn [["append","x",2]]; 1 invoke txn [["r","x",null]];
                    1 ok txn [["r","x",[2]]]; 0 ok txn [["append","x",2]]"#;
    let (history, answer) =
        judged(Subject::Transactions(Workload::ListAppend), Consistency::Level(Level::MonotonicWrites), events);
    assert_eq!(blamed(&history, &answer.verdict().anomalies()[0]).process(), 1);
}

#[test]
fn the_read_that_lacks_an_append_is_blamed_for_its_loss() {
    let events = r#"0 invoke txn [["append","x",1]]; 0 ok txn [["append","x",1]];
                    1 invoke txn [["append","x",2]]; 1 ok txn [["append","x",2]];
                    2 invoke txn [["r","x",null]]; 2 ok txn [["r","x",[2]]]"#;
    let strict = Consistency::Level(Level::StrictSerializable);
    let (history, answer) = judged(Subject::Transactions(Workload::ListAppend), strict, events);
    for anomaly in answer.verdict().anomalies() {
        assert_eq!(blamed(&history, anomaly).process(), 2, "{}", anomaly.sentence);
    }
    assert_eq!(answer.verdict().word(), "invalid");
}

#[test]
fn a_cycle_quotes_the_read_that_makes_each_edge() {
    let events = r#"0 invoke txn [["append","x",1]]; 1 invoke txn [["r","x",null],["r","x",null]];
                    0 ok txn [["append","x",1]]; 1 ok txn [["r","x",[]],["r","x",[1]]]"#;
    let serializable = Consistency::Level(Level::Serializable);
    let (_, answer) = judged(Subject::Transactions(Workload::ListAppend), serializable, events);
    let reasons: Vec<&String> = answer.verdict().anomalies().iter().flat_map(|anomaly| &anomaly.why).collect();
    for quoted in ["read [] from key x, before", "read [1] from key x, after"] {
        assert!(reasons.iter().any(|reason| reason.contains(quoted)), "{reasons:?}");
    }
}

#[test]
fn replicas_that_agree_on_an_invented_value_have_not_converged() {
    let eventual = Consistency::Level(Level::Eventual);
    for (model, last, word) in [
        (ModelName::Set, "[7]", "invalid"),
        (ModelName::Set, "[2]", "valid"),
        (ModelName::Counter, "99", "invalid"),
        (ModelName::Counter, "3", "valid"),
    ] {
        let events = format!(
            "0 invoke add 1; 0 ok add 1; 0 invoke add 2; 0 ok add 2;
             1 invoke read null; 1 ok read {last}; 2 invoke read null; 2 ok read {last}"
        );
        assert_eq!(judged(Subject::Objects(model), eventual, &events).1.verdict().word(), word, "{last}");
    }
}
