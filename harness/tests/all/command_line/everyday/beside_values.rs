//! Fields beside the `:value` of Jepsen's events.

use super::verdicts;
use super::written::said;

/// Sequential operations in the notation `:function fields of the invocation > fields of the completion`.
fn edn(history: &str) -> String {
    let events = |(process, operation): (usize, &str)| {
        let (function, fields) = operation.trim().split_once(' ').expect("an operation has a function");
        let (asked, got) = fields.split_once('>').expect("an operation has two sides");
        let event = format!("{{:process {process} :f {function} :type");
        format!("{event} :invoke {asked}}}\n{event} :ok {got}}}\n")
    };
    history.split(';').enumerate().map(events).collect()
}

#[test]
fn they_are_listed_and_never_asked_about() {
    let write = |value, revision| format!(":write :value {value} > :value {value} :revision {revision}");
    let history = |read| edn(&format!("{}; {}; :read > :value {read} :position 7", write(1, 6), write(2, 5)));

    assert_eq!(verdicts(&[], &[&history(2), &history(1)]), ["valid", "invalid"]);
    assert!(said(&history(2), &[]).contains("ignored `revision`, `position`"));
    assert_eq!(verdicts(&["--strict"], &[&history(2)]), ["refused"]);
}

#[test]
fn the_amount_of_an_increment_can_be_named() {
    let history = |sum| edn(&format!(":increment :value nil :by 5 > :by 5 :value nil; :read > :value {sum}"));
    let names = ["--model", "counter", "--rename", "by=value"];
    assert_eq!(verdicts(&names, &[&history(5), &history(1)]), ["valid", "invalid"]);
}

#[test]
fn the_key_can_be_named() {
    let enqueue = |value, queue| format!(":enqueue :value {value} :queue :{queue} > :value {value} :queue :{queue}");
    let history =
        |got| edn(&format!("{}; {}; :dequeue :queue :b > :value {got} :queue :b", enqueue(1, "a"), enqueue(2, "b")));
    let names = ["--model", "fifo-queue", "--rename", "queue=key"];
    assert_eq!(verdicts(&names, &[&history(1), &history(2)]), ["invalid", "valid"]);
}

#[test]
fn a_second_part_of_the_key_can_be_named() {
    let operation = |function, table, asked, got| {
        format!("{function} :key 1 :table :{table} :value {asked} > :key 1 :table :{table} :value {got}")
    };
    let history =
        edn(&[operation(":write", "a", "7", 7), operation(":write", "b", "8", 8), operation(":read", "a", "nil", 7)]
            .join(";"));

    assert_eq!(verdicts(&[], &[&history]), ["invalid"]);
    assert_eq!(verdicts(&["--rename", "table=key-part"], &[&history]), ["valid"]);
}

#[test]
fn a_read_that_failed_for_a_missing_key_can_be_judged() {
    let miss = "{:process 9 :f :read :type :invoke}\n{:process 9 :f :read :type :fail :error :not-found}\n";
    let lost = edn(":write :value 1 > :value 1; :read > :value 1") + miss;

    assert_eq!(verdicts(&[], &[&lost]), ["valid"]);
    assert_eq!(verdicts(&["--rename", "not-found=not-found"], &[&lost]), ["invalid"]);
    assert_eq!(verdicts(&["--rename", "not-found=fail"], &[&lost]), ["valid"]);
}

#[test]
fn a_random_label_does_not_split_a_long_history_without_keys() {
    let pair = |nth: u32| {
        let [first, second] = [nth % 3, nth * nth % 7 % 3];
        format!(
            ":enqueue :value {nth} :dc {first} > :value {nth} :dc {first}; :dequeue :dc {second} > :value {nth} :dc {second}"
        )
    };
    let history = edn(&Vec::from_iter((1..100).map(pair)).join(";"));
    assert_eq!(verdicts(&["--model", "fifo-queue"], &[&history]), ["valid"]);
}
