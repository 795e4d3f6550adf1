//! Tests the reads that miss acknowledged writes.

use shakedown_checkers::freshness::{Reads, Writes};
use shakedown_checkers::history::{Event, EventType, HistoryBuilder, Process};
use shakedown_checkers::{History, Level, Rule, Value};

use super::histories::number;

/// The history of one process. Each operation takes a millisecond, and so does each pause.
fn session(steps: &[(&'static str, Value)]) -> History {
    sessions(&Vec::from_iter(steps.iter().map(|(function, result)| (0, *function, result.clone()))))
}

/// Like [`session`], with the process of each operation.
fn sessions(steps: &[(u32, &'static str, Value)]) -> History {
    let mut builder = HistoryBuilder::new();
    let mut time = 0;

    for (process, function, result) in steps {
        let argument = if *function == "read" { Value::Nil } else { result.clone() };
        for (event_type, value) in [(EventType::Invoke, argument), (EventType::Ok, result.clone())] {
            let event = Event {
                index: None,
                time: Some(time),
                process: Process::Client(*process),
                event_type,
                function: (*function).to_owned(),
                key: None,
                value,
                error: None,
            };
            builder.push(event).expect("each invocation is followed by its completion");
            time += 1_000_000;
        }
    }

    builder.finish()
}

fn set(elements: &[usize]) -> Value {
    Value::List(elements.iter().copied().map(number).collect())
}

#[test]
fn a_read_is_as_stale_as_the_first_write_that_it_misses() {
    let history = session(&[("write", number(1)), ("write", number(2)), ("write", number(3)), ("read", number(1))]);
    let read = history.operations().nth(3).unwrap();

    let writes = Writes::new(&history);
    assert_eq!(writes.staleness(read), 3_000_000);
    assert_eq!(writes.lost(read.invoked()), Some(2));
    assert_eq!(writes.lost(read.invoked() + 1), None);

    let rule = Rule { name: "bounded", summary: "" };
    let reads = Reads::new(&history);
    assert_eq!(*reads.first_too_stale(rule, 2).unwrap().earlier.argument(), number(2));
    assert!(reads.first_too_stale(rule, 3).is_none());
    assert!(reads.with_writes_before(1).first_too_stale(rule, 0).is_none());
}

#[test]
fn an_element_that_disappears_breaks_both_session_guarantees() {
    let history = session(&[("add", number(1)), ("read", set(&[1])), ("read", set(&[]))]);
    let reads = Reads::new(&history);

    assert_eq!(reads.first_against_session(Level::ReadYourWrites).unwrap().name, "own-write-missed");
    assert_eq!(reads.first_against_session(Level::MonotonicReads).unwrap().name, "non-monotonic-read");
    assert!(reads.first_against_session(Level::Eventual).is_none());
    assert!(reads.misses_own_write_among(&[0, 4]) && !reads.misses_own_write_among(&[0, 2]));
}

#[test]
fn an_element_needs_those_that_its_writer_had_read() {
    let missing_cause = |second_writer, last_read: &[usize]| {
        let history = sessions(&[
            (0, "add", number(1)),
            (1, "read", set(&[1])),
            (second_writer, "add", number(2)),
            (2, "read", set(last_read)),
        ]);
        Reads::new(&history).first_missing_cause().map(|anomaly| (anomaly.name, anomaly.operations().len()))
    };

    assert_eq!(missing_cause(1, &[2]), Some(("writes-follow-reads", 4)));
    assert_eq!(missing_cause(3, &[2]), None, "client 3 had read nothing");
    assert_eq!(missing_cause(1, &[1, 2]), None);
    assert_eq!(missing_cause(1, &[]), None);
}
