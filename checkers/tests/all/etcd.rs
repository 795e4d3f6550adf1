//! Compares the model of the etcd store with a brute-force check that shares no code with it.

use std::collections::BTreeMap;

use shakedown_checkers::history::read;
use shakedown_checkers::{Budget, ModelName, Subject, linearizability};

use crate::generate::Chance;

#[derive(Clone, Copy, Debug)]
enum Request {
    Put(usize, usize),
    Delete(usize),
    All,
    /// Puts a value if the key was last changed at this revision; otherwise reads the key.
    PutIf(usize, i64, usize),
}

/// By key the value and its revision, and the revision of the store.
type Store = (BTreeMap<usize, (usize, i64)>, i64);

#[derive(Clone, Debug, PartialEq)]
struct Answer {
    revision: i64,
    failed: bool,
    shown: Vec<(usize, usize, i64)>,
    deleted: usize,
}

fn serve(store: &mut Store, request: Request) -> Answer {
    let mut answer = Answer { revision: 0, failed: false, shown: Vec::new(), deleted: 0 };
    let shown = |store: &Store, wanted: Option<usize>| {
        let all = store.0.iter().filter(|(key, _)| wanted.is_none_or(|wanted| wanted == **key));
        all.map(|(key, (value, changed))| (*key, *value, *changed)).collect()
    };
    match request {
        Request::Put(key, value) => {
            store.1 += 1;
            store.0.insert(key, (value, store.1));
        }
        Request::Delete(key) => {
            answer.deleted = usize::from(store.0.remove(&key).is_some());
            store.1 += answer.deleted as i64;
        }
        Request::All => answer.shown = shown(store, None),
        Request::PutIf(key, at, value) => {
            if store.0.get(&key).map_or(0, |(_, changed)| *changed) == at {
                return serve(store, Request::Put(key, value));
            }
            (answer.failed, answer.shown) = (true, shown(store, Some(key)));
        }
    }
    answer.revision = store.1;
    answer
}

#[derive(Clone, Debug)]
struct Op {
    process: usize,
    request: Request,
    /// `None` if the outcome is unknown.
    answer: Option<Answer>,
    invoked: usize,
    completed: usize,
}

fn has_order(ops: &[Op], placed: u32, store: &Store) -> bool {
    let left = || (0..ops.len()).filter(|at| placed >> at & 1 == 0);
    if left().all(|at| ops[at].answer.is_none()) {
        return true;
    }
    left().any(|at| {
        let is_late = |other: usize| ops[other].answer.is_some() && ops[other].completed < ops[at].invoked;
        if left().any(is_late) {
            return false;
        }
        let mut store = store.clone();
        let said = serve(&mut store, ops[at].request);
        ops[at].answer.as_ref().is_none_or(|answer| *answer == said) && has_order(ops, placed | 1 << at, &store)
    })
}

/// Generates operations of three clients. Each takes effect between its invocation and its completion, and occasionally
/// a result is changed.
fn generate(seed: u64) -> Vec<Op> {
    let mut chance = Chance(seed);
    let (mut ops, mut store): (Vec<Op>, Store) = (Vec::new(), (BTreeMap::new(), 1));
    let mut open: [Option<(usize, bool)>; 3] = [None; 3];
    let count = 3 + chance.below(5);
    let mut moment = 0;
    while ops.len() < count || open.iter().any(Option::is_some) {
        moment += 1;
        let process = chance.below(3);
        match open[process] {
            None if ops.len() < count => {
                let (key, value) = (chance.below(2), ops.len());
                let request = match chance.below(6) {
                    0 | 1 => Request::Put(key, value),
                    2 => Request::Delete(key),
                    3 => Request::PutIf(key, [0, store.1, store.1 - 1][chance.below(3)], value),
                    _ => Request::All,
                };
                open[process] = Some((ops.len(), false));
                ops.push(Op { process, request, answer: None, invoked: moment, completed: usize::MAX });
            }
            None => {}
            Some((at, false)) => {
                let answer = serve(&mut store, ops[at].request);
                ops[at].answer = (chance.below(8) > 0).then_some(answer);
                open[process] = Some((at, true));
            }
            Some((at, true)) => {
                ops[at].completed = moment;
                open[process] = None;
            }
        }
    }
    if chance.below(3) > 0 {
        let at = chance.below(ops.len());
        let may_fail = !matches!(ops[at].request, Request::All);
        if let Some(answer) = &mut ops[at].answer {
            match chance.below(4) {
                0 => answer.revision = (answer.revision - 1).max(1),
                1 => answer.failed ^= may_fail,
                2 => _ = answer.shown.pop(),
                _ => answer.shown.iter_mut().for_each(|(_, value, _)| *value = 0),
            }
        }
    }
    ops
}

/// Formats operations as etcd's robustness tests do.
fn text(ops: &[Op]) -> String {
    let put = |key: usize, value: usize| {
        format!(r#"{{"Type":"put-operation","Put":{{"Key":"k{key}","Value":{{"Value":"{value}"}},"LeaseID":0}}}}"#)
    };
    let mut events: Vec<(usize, String)> = Vec::new();
    for op in ops {
        let request = match op.request {
            Request::All => r#"{"Type":"range","Range":{"Start":"k","End":"l","Limit":0,"Revision":0}}"#.to_owned(),
            Request::Put(key, value) => {
                format!(r#"{{"Type":"txn","Txn":{{"Conditions":null,"OperationsOnSuccess":[{}]}}}}"#, put(key, value))
            }
            Request::Delete(key) => format!(
                r#"{{"Type":"txn","Txn":{{"OperationsOnSuccess":[{{"Type":"delete-operation","Delete":{{"Key":"k{key}"}}}}]}}}}"#
            ),
            Request::PutIf(key, at, value) => format!(
                r#"{{"Type":"txn","Txn":{{"Conditions":[{{"Key":"k{key}","ExpectedRevision":{at}}}],"OperationsOnSuccess":[{}],"OperationsOnFailure":[{{"Type":"range-operation","Range":{{"Start":"k{key}"}}}}]}}}}"#,
                put(key, value)
            ),
        };
        let answer = op.answer.as_ref().map(|Answer { revision, failed, shown, deleted }| {
            let keys = shown.iter().map(|(key, value, changed)| {
                format!(r#"{{"Key":"k{key}","Value":{{"Value":"{value}"}},"ModRevision":{changed}}}"#)
            });
            let keys = keys.collect::<Vec<_>>().join(",");
            let result = format!(r#"{{"KVs":[{keys}],"Count":{},"Deleted":{deleted}}}"#, shown.len());
            match op.request {
                Request::All => format!(r#"{{"Range":{result},"Revision":{revision}}}"#),
                _ => format!(r#"{{"Txn":{{"Failure":{failed},"Results":[{result}]}},"Revision":{revision}}}"#),
            }
        });
        let line = |kind: &str, value: &str| {
            format!("{{\"process\":{},\"type\":\"{kind}\",\"f\":\"etcd\",\"value\":{value}}}\n", op.process)
        };
        events.push((op.invoked, line("invoke", &request)));
        let kind = if answer.is_some() { "ok" } else { "info" };
        events.push((op.completed, line(kind, &answer.unwrap_or(request))));
    }
    events.sort();
    events.into_iter().map(|(_, line)| line).collect()
}

#[test]
fn etcd_store_matches_brute_force() {
    let histories: u64 = crate::effort::histories(2_000);
    let mut counts = [0; 2];
    let mut stale = 0;
    for seed in 0..histories {
        let ops = generate(seed);
        let text = text(&ops);
        let history = read("test", text.as_bytes()).expect("it is a history");
        let is_fresh = ops.iter().any(|op| {
            let Some(answer) = &op.answer else { return false };
            let has_put = matches!(op.request, Request::Put(..) | Request::PutIf(..)) && !answer.failed;
            answer.revision - i64::from(has_put || answer.deleted > 0) <= 1
        });
        let holds = has_order(&ops, 0, &(BTreeMap::new(), 1));
        let verdict = linearizability::check(&history, ModelName::Etcd, None, Budget::default()).expect("it fits");
        // If the initial state is unknown, the first results determine it.
        if is_fresh || holds {
            assert_eq!(verdict.word(), if holds { "valid" } else { "invalid" }, "seed {seed}: {verdict:?}\n{text}");
        }
        counts[usize::from(holds)] += 1;

        let without_search = linearizability::check(&history, ModelName::Etcd, None, Budget::of_configurations(0));
        if without_search.expect("it fits").word() == "invalid" {
            assert_eq!(verdict.word(), "invalid", "seed {seed}:\n{text}");
            stale += 1;
        }
    }
    assert!(counts.iter().all(|count| count * 10 > histories), "{counts:?}");
    assert!(stale * 20 > counts[0], "{stale} of {counts:?}");
    let guessed = Subject::guess(&read("test", text(&generate(1)).as_bytes()).unwrap(), None);
    assert_eq!(guessed, Ok(Subject::Objects(ModelName::Etcd)));
}

#[test]
fn a_read_of_an_older_revision_shows_what_was_put_then() {
    let event = |process: u32, kind: &str, value: &str| {
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"etcd\",\"value\":{value}}}\n")
    };
    let verdict = |value: u32, changed: u32| {
        let mut text = String::new();
        for revision in 2..=3 {
            let put = format!(r#"{{"Type":"put-operation","Put":{{"Key":"a","Value":{{"Value":"v{revision}"}}}}}}"#);
            text += &event(0, "invoke", &format!(r#"{{"Type":"txn","Txn":{{"OperationsOnSuccess":[{put}]}}}}"#));
            text +=
                &event(0, "ok", &format!(r#"{{"Txn":{{"Failure":false,"Results":[{{}}]}},"Revision":{revision}}}"#));
        }
        text += &event(1, "invoke", r#"{"Type":"range","Range":{"Start":"a","Revision":2}}"#);
        let shown = format!(r#"{{"Key":"a","Value":{{"Value":"v{value}"}},"ModRevision":{changed},"Version":1}}"#);
        text += &event(1, "ok", &format!(r#"{{"Range":{{"KVs":[{shown}],"Count":1}},"Revision":3}}"#));
        let history = read("h", text.as_bytes()).unwrap();
        linearizability::check(&history, ModelName::Etcd, None, Budget::default()).unwrap().word()
    };
    assert_eq!((verdict(2, 2), verdict(7, 2), verdict(3, 3)), ("valid", "invalid", "invalid"));
}

#[test]
fn a_range_agrees_with_its_options_and_its_count() {
    let verdict = |option: &str, value: &str, rest: &str| {
        let put = r#"{"Type":"put-operation","Put":{"Key":"a","Value":{"Value":"v"}}}"#;
        let shown = format!(r#"{{"Key":"a","Value":{{"Value":"{value}"}},"ModRevision":2}}"#);
        let events = [
            ("invoke", format!(r#"{{"Type":"txn","Txn":{{"OperationsOnSuccess":[{put}]}}}}"#)),
            ("ok", r#"{"Txn":{"Results":[{}]},"Revision":2}"#.to_owned()),
            ("invoke", format!(r#"{{"Type":"range","Range":{{"Start":"a"{option}}}}}"#)),
            ("ok", format!(r#"{{"Range":{{"KVs":[{shown}],"Count":1{rest}}},"Revision":2}}"#)),
        ];
        let lines =
            events.map(|(kind, value)| format!(r#"{{"process":0,"type":"{kind}","f":"etcd","value":{value}}}"#));
        let history = read("h", lines.join("\n").as_bytes()).unwrap();
        linearizability::check(&history, ModelName::Etcd, None, Budget::default()).unwrap().word()
    };

    assert_eq!(verdict(r#","KeysOnly":true"#, "", ""), "valid");
    assert_eq!(verdict(r#","KeysOnly":true"#, "v", ""), "invalid");
    assert_eq!(verdict("", "v", r#","More":false"#), "valid");
    assert_eq!(verdict("", "v", r#","More":true"#), "invalid");
}

/// Judges requests and their responses, one after the other.
fn in_turn(operations: &[(&str, &str)]) -> Result<&'static str, String> {
    let events = operations.iter().flat_map(|(request, response)| [("invoke", request), ("ok", response)]);
    let lines: Vec<String> =
        events.map(|(kind, value)| format!(r#"{{"process":0,"type":"{kind}","f":"etcd","value":{value}}}"#)).collect();
    let history = read("h", lines.join("\n").as_bytes()).expect("the report is well-formed");
    let verdict = linearizability::check(&history, ModelName::Etcd, None, Budget::default());
    verdict.map(|verdict| verdict.word()).map_err(|mismatch| mismatch.problem)
}

/// Puts a value to the key `b`, and reads a range.
fn put_and_range(value: &str, range: &str, shown: Option<&str>) -> &'static str {
    let put = format!(
        r#"{{"Type":"txn","Txn":{{"OperationsOnSuccess":[{{"Type":"put-operation","Put":{{"Key":"b","Value":{value}}}}}]}}}}"#
    );
    let found = match shown {
        Some(value) => format!(r#"{{"KVs":[{{"Key":"b","Value":{value},"ModRevision":2}}],"Count":1}}"#),
        None => r#"{"KVs":[],"Count":0}"#.to_owned(),
    };
    let range = format!(r#"{{"Type":"range","Range":{range}}}"#);
    let response = format!(r#"{{"Range":{found},"Revision":2}}"#);
    in_turn(&[(&put, r#"{"Txn":{"Results":[{}]},"Revision":2}"#), (&range, &response)])
        .expect("the report fits the model")
}

#[test]
fn the_member_that_answered_is_not_judged() {
    let range = r#"{"Type":"range","Range":{"Start":"a"}}"#;
    assert_eq!(in_turn(&[(range, r#"{"Range":{"Count":0},"Revision":1,"member-id":"a1b2"}"#)]), Ok("valid"));

    for response in [r#"{"Range":{"member-id":"a1b2"},"Revision":1}"#, r#"{"Range":{},"Revision":1,"term":4}"#] {
        assert!(in_turn(&[(range, response)]).is_err_and(|problem| problem.contains("does not judge")), "{response}");
    }
}

#[test]
fn a_long_value_equals_its_hash() {
    let long = r#"{"Value":"twenty bytes of text"}"#;
    assert_eq!(put_and_range(long, r#"{"Start":"b"}"#, Some(r#"{"Hash":4282672563}"#)), "valid");
    assert_eq!(put_and_range(long, r#"{"Start":"b"}"#, Some(long)), "valid");
    assert_eq!(put_and_range(long, r#"{"Start":"b"}"#, Some(r#"{"Hash":7}"#)), "invalid");
}

#[test]
fn a_range_ends_as_in_etcd_and_shows_a_key_with_an_empty_value() {
    for (range, has_key) in [
        (r#"{"Start":"b"}"#, true),
        (r#"{"Start":"a"}"#, false),
        (r#"{"Start":"a","End":""}"#, false),
        (r#"{"Start":"a","End":"b"}"#, false),
        (r#"{"Start":"a","End":"\u0000"}"#, true),
        (r#"{"Start":"c","End":"\u0000"}"#, false),
        (r#"{"Start":"\u0000","End":"\u0000"}"#, true),
        (r#"{"Start":"","End":"\u0000"}"#, true),
        (r#"{"Start":"","End":"c"}"#, true),
    ] {
        assert_eq!(put_and_range("{}", range, has_key.then_some("{}")), "valid", "{range}");
        assert_eq!(put_and_range("{}", range, (!has_key).then_some("{}")), "invalid", "{range}");
    }
}
