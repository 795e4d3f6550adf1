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
fn the_amount_of_an_increment_is_a_question_with_an_answer() {
    let history = |sum| edn(&format!(":increment :value nil :by 5 > :by 5 :value nil; :read > :value {sum}"));
    let files = [&*history(5), &*history(1)];

    assert_eq!(verdicts(&["--model", "counter"], &files), ["refused"; 2]);
    assert_eq!(verdicts(&["--model", "counter", "--rename", "by=value"], &files), ["valid", "invalid"]);
}

#[test]
fn the_fields_of_a_lock_may_explain_a_violation() {
    let refused = edn(":acquire > :acquired true; :acquire > :acquired false");
    let shared = edn(":acquire :mode :shared > :mode :shared; :acquire :mode :shared > :mode :shared; :release >");
    let plain = edn(r#":acquire > :host "a"; :acquire > :host "b""#);
    assert_eq!(verdicts(&["--model", "mutex"], &[&refused, &shared, &plain]), ["refused", "refused", "invalid"]);
}

#[test]
fn a_flag_may_say_that_a_queue_was_empty() {
    let history =
        edn(":enqueue :value 1 > :value 1; :dequeue > :value 1 :empty false; :dequeue > :value 0 :empty true");
    assert_eq!(verdicts(&["--model", "fifo-queue"], &[&history]), ["refused"]);
}

#[test]
fn a_field_of_invocations_may_be_the_only_key() {
    let enqueue = |value, queue| format!(":enqueue :value {value} :queue :{queue} > :value {value} :queue :{queue}");
    let history =
        |got| edn(&format!("{}; {}; :dequeue :queue :b > :value {got} :queue :b", enqueue(1, "a"), enqueue(2, "b")));
    let files = [&*history(1), &*history(2)];

    assert_eq!(verdicts(&["--model", "fifo-queue"], &files), ["refused"; 2]);
    assert_eq!(verdicts(&["--model", "fifo-queue", "--rename", "queue=key"], &files), ["invalid", "valid"]);
}

#[test]
fn any_other_field_with_a_sign_is_named_with_the_violation() {
    let history = edn(":write :value 1 > :value 1; :write :value 2 > :value 2; :read > :value 1 :position 7");
    let said = said(&history, &[]);
    assert!(
        said.contains("log: invalid") && said.contains("`position` was ignored, but it occurs only with"),
        "{said}"
    );
}

#[test]
fn a_revision_is_a_question() {
    let put = |value, revision| format!(":put :key 1 :value {value} > :key 1 :value {value} :revision {revision}");
    let history = edn(&format!("{}; {}; :get :key 1 > :key 1 :value 2 :revision 5", put(1, 5), put(2, 6)));
    assert_eq!(verdicts(&[], &[&history]), ["refused"]);
}

#[test]
fn a_second_part_of_the_key_is_a_question_with_an_answer() {
    let operation = |function, table, asked, got| {
        format!("{function} :key 1 :table :{table} :value {asked} > :key 1 :table :{table} :value {got}")
    };
    let history =
        edn(&[operation(":write", "a", "7", 7), operation(":write", "b", "8", 8), operation(":read", "a", "nil", 7)]
            .join(";"));

    assert!(said(&history, &[]).contains("reads as valid with --rename table=key-part"));
    assert_eq!(verdicts(&["--rename", "table=key-part"], &[&history]), ["valid"]);
}

#[test]
fn a_read_that_failed_for_a_missing_key_cannot_hide_a_loss() {
    let miss = "{:process 9 :f :read :type :invoke}\n{:process 9 :f :read :type :fail :error :not-found}\n";
    let write = edn(":write :value 1 > :value 1; :read > :value 1");
    let lost = format!("{write}{miss}");

    assert_eq!(verdicts(&[], &[&format!("{miss}{write}"), &lost]), ["valid", "refused"]);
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
