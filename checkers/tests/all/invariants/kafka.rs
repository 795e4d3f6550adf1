//! Compares the checks of logs with offsets with their definitions.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::history::{NEVER, read};
use shakedown_checkers::invariants::{Invariant, Options, check};
use shakedown_checkers::{Outcome, Value};

use super::definition::{agrees_where_histories_are, collect, names};
use super::histories::{Chance, Op, history_ending, int, items, list, number, sequence};

fn send(value: usize, offset: Option<usize>) -> Value {
    let said = offset.map_or(number(value), |offset| list([number(offset), number(value)]));
    list([Value::text("send"), number(1), said])
}

fn poll(messages: &[(usize, usize)]) -> Value {
    let messages = list(messages.iter().map(|(offset, value)| list([number(*offset), number(*value)])));
    list([Value::text("poll"), Value::Map([(number(1), messages)].into())])
}

/// Fills in the operations of a small history: mostly like a correct log, with occasional errors in offsets and
/// messages.
pub fn fill(chance: &mut Chance, ops: &mut [Op]) {
    let mut log: Vec<usize> = Vec::new();
    for (nth, op) in ops.iter_mut().enumerate() {
        op.function = ["send", "send", "poll", "poll", "txn", "txn", "assign"][chance.below(7)];
        let parts: Vec<&str> = match op.function {
            "txn" => (0..1 + chance.below(3)).map(|_| ["send", "poll"][chance.below(2)]).collect(),
            "assign" => {
                (op.argument, op.result) = (list([number(1)]), list([number(1)]));
                continue;
            }
            function => vec![function],
        };
        let (mut asked, mut said) = (Vec::new(), Vec::new());
        for (part, what) in parts.into_iter().enumerate() {
            if what == "send" {
                let value = 10 * nth + part;
                let at = if chance.one_in(5) { chance.below(4) } else { log.len() };
                if !chance.one_in(6) {
                    log.push(value);
                }
                asked.push(send(value, None));
                said.push(send(value, (!chance.one_in(4)).then_some(at)));
                continue;
            }
            let from = chance.below(2).min(log.len());
            let mut shown: Vec<(usize, usize)> = log.iter().copied().enumerate().skip(from).take(3).collect();
            if chance.one_in(4) && !shown.is_empty() {
                shown.remove(chance.below(shown.len()));
            }
            if chance.one_in(9) {
                shown.push((chance.below(4), 10 * chance.below(9)));
            }
            asked.push(list([Value::text("poll")]));
            said.push(poll(&shown));
        }
        let is_told = op.happened() || op.completed < NEVER && chance.one_in(2);
        op.argument = list(asked);
        op.result = if is_told { list(said) } else { op.argument.clone() };
    }
}

/// The offset and value of a message.
type Message = (i64, Value);

fn pair(value: &Value) -> Option<Message> {
    items(value).first().and_then(int).zip(items(value).get(1).cloned())
}

fn parts(op: &Op) -> &[Value] {
    if op.function == "assign" { &[] } else { items(&op.result) }
}

/// Returns the messages that an operation polled, each with the index of the part that shows it.
fn polled(op: &Op) -> Vec<(usize, Message)> {
    let of_part = |(nth, part): (usize, &Value)| {
        let logs = if let [_, Value::Map(logs)] = items(part) { logs.to_vec() } else { Vec::new() };
        logs.into_iter().flat_map(|(_, list)| items(&list).to_vec()).filter_map(move |one| Some((nth, pair(&one)?)))
    };
    parts(op).iter().enumerate().flat_map(|part| of_part(part).collect::<Vec<_>>()).collect()
}

/// Returns the messages that an operation sent, with their offsets if known.
fn sent(op: &Op) -> Vec<(Value, Option<i64>)> {
    let of_part = |part: &Value| match items(part) {
        [_, _, said] => Some(pair(said).map_or((said.clone(), None), |(offset, value)| (value, Some(offset)))),
        _ => None,
    };
    parts(op).iter().filter_map(of_part).collect()
}

fn sends(op: &Op, value: &Value) -> bool {
    sent(op).iter().any(|(sent, _)| sent == value)
}

fn polls(op: &Op, value: &Value) -> bool {
    polled(op).iter().any(|(_, (_, polled))| polled == value)
}

/// Returns the position by which the messages of an operation had certainly been committed.
fn committed(ops: &[Op], op: &Op) -> Option<u32> {
    let proves = |reader: &&Op| reader.invoked != op.invoked && sent(op).iter().any(|(value, _)| polls(reader, value));
    match op.outcome {
        Outcome::Ok => Some(op.completed),
        Outcome::Fail => None,
        Outcome::Info => ops.iter().filter(proves).map(|reader| reader.completed).min(),
    }
}

/// Returns all messages with a known offset, each from the first operation that shows it.
fn known(ops: &[Op]) -> Vec<Message> {
    let of = |op: &Op| {
        let acknowledged = sent(op).into_iter().filter_map(|(value, offset)| Some((offset?, value)));
        let acknowledged: Vec<Message> = acknowledged.filter(|_| committed(ops, op).is_some()).collect();
        acknowledged.into_iter().chain(polled(op).into_iter().map(|(_, message)| message)).collect::<Vec<_>>()
    };
    ops.iter().flat_map(of).collect()
}

/// A pair of consecutive offsets that a consumer polled while its position was fixed.
struct Step {
    from: i64,
    to: i64,
    /// True if the log was assigned again in between.
    is_assigned_again: bool,
}

/// Returns the last `assign` that applies to an operation.
fn assigned(ops: &[Op], at: usize) -> Option<usize> {
    let is_assign = |op: &Op| op.process == ops[at].process && op.function == "assign" && op.may_have_happened();
    let last = (0..at).rev().find(|before| is_assign(&ops[*before]))?;
    ops[last].happened().then_some(last)
}

fn steps(ops: &[Op]) -> Vec<Step> {
    let mut steps = Vec::new();
    // By process: the offset polled last, and the operation that polled it.
    let mut places: BTreeMap<u32, Option<(i64, usize)>> = BTreeMap::new();
    for (nth, op) in ops.iter().enumerate() {
        let assigned = assigned(ops, nth);
        let place = places.entry(op.process).or_default();
        if op.function == "assign" {
            if op.may_have_happened() && !(op.happened() && assigned.is_some()) {
                *place = None;
            }
            continue;
        }
        let before = *place;
        for (_, (to, _)) in polled(op) {
            if let Some((from, by)) = place.filter(|(_, by)| *by == nth || assigned.is_some()) {
                steps.push(Step { from, to, is_assigned_again: Some(by) < assigned });
            }
            *place = Some((to, nth));
        }
        let has_polled = items(&op.argument).iter().any(|part| items(part).len() == 1);
        match op.outcome {
            Outcome::Fail => *place = before,
            Outcome::Info if has_polled => *place = None,
            _ => {}
        }
    }
    steps
}

/// Returns the number of lost messages, and the number of undecided ones.
fn lost(ops: &[Op]) -> (usize, usize) {
    let known = known(ops);
    let place = |value: &Value| known.iter().find(|(_, known)| known == value).map(|(offset, _)| *offset);
    let read: Vec<Message> =
        ops.iter().filter(|op| op.happened()).flat_map(polled).map(|(_, message)| message).collect();
    let furthest = read.iter().map(|(offset, _)| *offset).max().unwrap_or(-1);
    let senders = ops.iter().filter(|op| op.may_have_happened() && read.iter().any(|(_, value)| sends(op, value)));
    let newest = senders.map(|op| op.invoked).max();
    let is_told = |op: &Op| parts(op).iter().any(|part| matches!(items(part), [_, Value::Map(_)]));
    let has_polled = |op: &Op| items(&op.argument).iter().any(|part| items(part).len() == 1) && op.function != "assign";
    let may_be_read = ops.iter().any(|op| op.outcome == Outcome::Info && has_polled(op) && !is_told(op));
    let steps = steps(ops);
    let last_send = ops.iter().filter(|op| op.may_have_happened() && !sent(op).is_empty()).map(|op| op.completed).max();
    let is_at_end = ops.iter().enumerate().any(|(nth, op)| {
        op.happened()
            && is_told(op)
            && polled(op).is_empty()
            && last_send < Some(op.invoked)
            && assigned(ops, nth).is_some()
    });
    let (mut lost, mut perhaps) = (0, 0);
    for op in ops {
        let Some(committed) = committed(ops, op) else { continue };
        let sent = sent(op);
        for (nth, (value, _)) in sent.iter().enumerate() {
            let is_behind = match place(value) {
                Some(place) => furthest > place,
                None => {
                    let next = sent[nth..].iter().find_map(|(value, _)| place(value));
                    next.is_some_and(|next| furthest >= next) || newest.is_some_and(|newest| newest > committed)
                }
            };
            if ops.iter().any(|op| op.may_have_happened() && polls(op, value)) {
                continue;
            }
            let is_jumped = place(value).is_some_and(|at| steps.iter().any(|step| step.from < at && at < step.to));
            if (is_behind || is_at_end) && (!may_be_read || is_jumped) { lost += 1 } else { perhaps += 1 }
        }
    }
    (lost, perhaps)
}

/// Returns true for a cycle of operations that polled each other's messages, and true for a chain that contradicts real
/// time.
fn circles(ops: &[Op]) -> (bool, bool) {
    let polled_of = |reader: usize, sender: usize| {
        let (reader, sender) = (&ops[reader], &ops[sender]);
        sender.may_have_happened() && sent(sender).iter().any(|(value, _)| polls(reader, value))
    };
    let pairs = || (0..ops.len()).flat_map(|one| (0..ops.len()).map(move |other| (one, other)));
    let direct: BTreeSet<(usize, usize)> =
        pairs().filter(|(sender, reader)| sender != reader && polled_of(*reader, *sender)).collect();
    let mut longer: BTreeSet<(usize, usize)> = BTreeSet::new();
    loop {
        let all: Vec<(usize, usize)> = direct.union(&longer).copied().collect();
        let before = longer.len();
        for (from, by) in all {
            longer.extend(direct.iter().filter(|(sender, _)| *sender == by).map(|(_, reader)| (from, *reader)));
        }
        if longer.len() == before {
            break;
        }
    }
    let is_closed = longer.iter().any(|(from, to)| from == to);
    (is_closed, !is_closed && longer.iter().any(|(first, last)| ops[*last].completed < ops[*first].invoked))
}

#[test]
fn kafka_matches_its_definition() {
    let history = |ops: &[Op]| history_ending(ops, |op| &op.result);
    agrees_where_histories_are(history, Invariant::Kafka, &[Options::default()], fill, |ops, _| {
        let known = known(ops);
        let any_pair = |wrong: &dyn Fn(&Message, &Message) -> bool| {
            known.iter().any(|one| known.iter().any(|other| wrong(one, other)))
        };
        let read: Vec<(&Op, Value)> =
            ops.iter().flat_map(|op| polled(op).into_iter().map(move |(_, (_, value))| (op, value))).collect();
        let sender = |value: &Value, failed: bool| {
            ops.iter().find(|op| (op.outcome == Outcome::Fail) == failed && sends(op, value))
        };
        let is_own = |op: &Op, value: &Value| sends(op, value);
        let steps = steps(ops);
        let first = known.iter().map(|(offset, _)| *offset).min();
        let (is_closed, is_backwards) = circles(ops);
        let mut last: BTreeMap<u32, i64> = BTreeMap::new();
        let producers = ops.iter().filter(|op| committed(ops, op).is_some());
        let given = producers.flat_map(|op| sent(op).into_iter().filter_map(|(_, offset)| Some((op.process, offset?))));
        collect([
            ("lost-message", lost(ops).0 > 0),
            (
                "aborted-read",
                read.iter().any(|(op, value)| {
                    sender(value, false).is_none() && sender(value, true).is_some() && !is_own(op, value)
                }),
            ),
            (
                "unexpected-message",
                read.iter().any(|(_, value)| sender(value, false).is_none() && sender(value, true).is_none()),
            ),
            ("precommitted-read", read.iter().any(|(op, value)| is_own(op, value))),
            ("G1c", is_closed),
            ("G1c-realtime", is_backwards),
            (
                "future-read",
                read.iter().any(|(op, value)| sender(value, false).is_some_and(|send| op.completed < send.invoked)),
            ),
            ("inconsistent-offsets", any_pair(&|one, other| one.0 == other.0 && one.1 != other.1)),
            ("duplicate-message", any_pair(&|one, other| one.0 != other.0 && one.1 == other.1)),
            ("skipped-message", known.iter().any(|(at, _)| steps.iter().any(|step| step.from < *at && *at < step.to))),
            (
                "reordered-poll",
                steps.iter().any(|step| step.to <= step.from && !(step.is_assigned_again && Some(step.to) == first)),
            ),
            (
                "reordered-send",
                given.fold(false, |back, (process, at)| {
                    last.insert(process, at).is_some_and(|before| at <= before) || back
                }),
            ),
        ])
    });
}

#[test]
fn keys_of_json_maps_match_those_of_sends() {
    let message = list([list([number(0), number(10)])]);
    let polled = list([list([Value::text("poll"), Value::Map([(Value::text("1"), message)].into())])]);
    let history = sequence(&[
        ("send", list([send(10, None)]), list([send(10, Some(0))])),
        ("poll", list([list([Value::text("poll")])]), polled),
    ]);
    assert!(names(&history, Invariant::Kafka, &Options::default()).is_empty());
    assert_eq!(Invariant::guess_before_models(&history), Some(Invariant::Kafka));
}

/// Returns the verdict and the names of the anomalies for sequential operations, given as process, outcome and result.
fn judged(ops: &[(u32, &str, &str)]) -> String {
    let event = |(process, outcome, value): &(u32, &str, &str)| {
        let function = if value.contains("poll") || value.contains("send") { "txn" } else { "assign" };
        let asked = if function == "txn" { "[[\"poll\"]]" } else { value };
        let told = |kind: &str, value: &str| {
            format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"value\":{value}}}\n")
        };
        told("invoke", if value.contains("send") { value } else { asked }) + &told(outcome, value)
    };
    let text: String = ops.iter().map(event).collect();
    let history = read("test", text.as_bytes()).expect("a history");
    let verdict = check(&history, Invariant::Kafka, &Options::default()).expect("it fits");
    let names: Vec<&str> = verdict.anomalies().iter().map(|anomaly| anomaly.name).collect();
    format!("{} {}", verdict.word(), names.join(" ")).trim_end().to_owned()
}

const SENT: (u32, &str, &str) = (0, "ok", r#"[["send","k",10],["send","k",11],["send","k",12]]"#);
const ALL: (u32, &str, &str) = (3, "ok", r#"[["poll",{"k":[[0,10],[1,11],[2,12]]}]]"#);
const ASSIGNED: (u32, &str, &str) = (1, "ok", r#"["k"]"#);
const FIRST: (u32, &str, &str) = (1, "ok", r#"[["poll",{"k":[[0,10]]}]]"#);

#[test]
fn an_aborted_poll_is_repeated() {
    let aborted = (1, "fail", r#"[["poll",{"k":[[1,11]]}]]"#);
    let again = (1, "ok", r#"[["poll",{"k":[[1,11],[2,12]]}]]"#);
    let last = (1, "ok", r#"[["poll",{"k":[[2,12]]}]]"#);
    assert_eq!(judged(&[SENT, ALL, ASSIGNED, FIRST, aborted, again]), "valid");
    assert_eq!(judged(&[SENT, ALL, ASSIGNED, FIRST, aborted, last]), "invalid skipped-message");
    // If the read may have been answered, its messages may have gone to another consumer.
    assert_eq!(judged(&[SENT, ALL, FIRST, aborted, last]), "valid");
    assert_eq!(judged(&[SENT, FIRST, aborted, last]), "invalid lost-message");
}

#[test]
fn messages_polled_by_an_aborted_transaction_exist() {
    let aborted = (1, "fail", r#"[["poll",{"k":[[1,12]]}]]"#);
    assert_eq!(judged(&[SENT, ALL, aborted]), "invalid inconsistent-offsets duplicate-message");
}

#[test]
fn a_transaction_of_unknown_outcome_is_atomic() {
    let unknown = (0, "info", r#"[["send","k",10],["send","j",20]]"#);
    let other = (2, "ok", r#"[["send","j",21]]"#);
    let half = (1, "ok", r#"[["poll",{"k":[[0,10]]}]]"#);
    let none = (1, "ok", r#"[["poll",{"j":[[0,21]]}]]"#);
    assert_eq!(judged(&[unknown, other, none]), "valid");
    assert_eq!(judged(&[unknown, half, other, none]), "invalid lost-message");
    assert_eq!(judged(&[unknown, half, other]), "unknown");
}

/// Small histories for the rules of Jepsen's Kafka workload, each with a valid twin that differs in the last operation.
#[test]
fn each_published_rule_finds_its_violation_and_accepts_the_valid_twin() {
    let poll = |value| (1, "ok", value);
    let late = (0, "ok", r#"[["send","k",13]]"#);
    type Step<'a> = (u32, &'a str, &'a str);
    let cases: [(&str, Vec<Step<'_>>, [Step<'_>; 2]); 10] = [
        ("duplicate-message", vec![SENT], [poll(r#"[["poll",{"k":[[0,10],[1,11],[2,10]]}]]"#), ALL]),
        (
            "aborted-read",
            vec![(0, "fail", r#"[["send","k",9]]"#), SENT],
            [poll(r#"[["poll",{"k":[[0,9],[1,10],[2,11],[3,12]]}]]"#), ALL],
        ),
        (
            "precommitted-read",
            vec![SENT, ALL],
            [(2, "ok", r#"[["send","k",13],["poll",{"k":[[3,13]]}]]"#), (2, "ok", r#"[["poll",{"k":[[2,12]]}]]"#)],
        ),
        ("lost-message", vec![SENT], [poll(r#"[["poll",{"k":[[0,10],[2,12]]}]]"#), ALL]),
        // The end of a log: lost if a consumer came there, and unknown otherwise.
        (
            "lost-message",
            vec![SENT, ALL, late, ASSIGNED],
            [poll(r#"[["poll",{}]]"#), poll(r#"[["poll",{"k":[[3,13]]}]]"#)],
        ),
        // Two polls of one transaction follow each other, also for a subscriber.
        (
            "skipped-message",
            vec![SENT, ALL],
            [
                (2, "ok", r#"[["poll",{"k":[[0,10]]}],["poll",{"k":[[2,12]]}]]"#),
                (2, "ok", r#"[["poll",{"k":[[0,10]]}],["poll",{"k":[[2,12]]}],["rebalance",["k"]]]"#),
            ],
        ),
        (
            "reordered-poll",
            vec![SENT, ALL],
            [
                (2, "ok", r#"[["poll",{"k":[[1,11]]}],["poll",{"k":[[0,10]]}]]"#),
                (2, "ok", r#"[["poll",{"k":[[0,10]]}],["poll",{"k":[[1,11]]}]]"#),
            ],
        ),
        // A log that is assigned again is continued, or read from its beginning.
        (
            "skipped-message",
            vec![SENT, ALL, ASSIGNED, FIRST, ASSIGNED],
            [poll(r#"[["poll",{"k":[[2,12]]}]]"#), poll(r#"[["poll",{"k":[[1,11]]}]]"#)],
        ),
        (
            "reordered-poll",
            vec![SENT, ALL, ASSIGNED, poll(r#"[["poll",{"k":[[1,11],[2,12]]}]]"#), ASSIGNED],
            [poll(r#"[["poll",{"k":[[1,11]]}]]"#), FIRST],
        ),
        (
            "inconsistent-offsets",
            vec![SENT, ALL],
            [(2, "fail", r#"[["poll",{"k":[[1,12]]}]]"#), (2, "fail", r#"[["poll",{"k":[[1,11]]}]]"#)],
        ),
    ];
    for (name, before, [wrong, right]) in cases {
        let of = |last| judged(&[&before[..], &[last]].concat());
        let (found, twin) = (of(wrong), of(right));
        assert!(found.starts_with("invalid") && found.contains(name), "{name}: {found}\n{before:?} {wrong:?}");
        assert_eq!(twin, "valid", "{name}\n{before:?} {right:?}");
    }
}
