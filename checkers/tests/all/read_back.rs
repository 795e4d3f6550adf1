//! Tests of the count of writes that were read back after a fault.

use shakedown_checkers::{history, read_back};

/// Each step is `fault`, or an outcome, a function, an argument and a result. Steps do not overlap.
fn count(steps: &str) -> Option<u64> {
    let mut text = String::new();
    let mut faults = Vec::new();
    for (nth, step) in (0..).zip(steps.replace('\'', "\"").split("; ")) {
        let [outcome, function, argument, result] = step.split(' ').collect::<Vec<_>>()[..] else {
            faults.push(10 * nth);
            continue;
        };
        for (kind, value, time) in [("invoke", argument, 10 * nth), (outcome, result, 10 * nth + 1)] {
            text += &format!(r#"{{"process":{nth},"type":"{kind}","f":"{function}","value":{value},"time":{time}}}"#);
            text.push('\n');
        }
    }
    read_back::count(&history::read("test", text.as_bytes()).expect("a valid history"), &faults)
}

#[test]
fn a_write_counts_once_if_a_fault_separates_it_from_its_read() {
    assert_eq!(count("ok write 1 1; ok write 2 2; fault; ok read null 2; ok read null 2; ok write 2 2"), Some(1));
    assert_eq!(count("ok write 1 1; fault; ok cas [1,2] [1,2]"), Some(1));

    for unproven in [
        "fault; ok write 1 1; ok read null 1; fault",
        "ok write 1 1; fault; ok write 1 1; ok read null 1",
        "info write 1 1; fault; ok read null 1",
        "ok write null null; fault; ok read null null",
    ] {
        assert_eq!(count(unproven), Some(0), "{unproven}");
    }
}

#[test]
fn each_element_of_a_set_or_a_list_counts() {
    assert_eq!(count("ok add 1 1; ok add 2 2; fault; ok add 3 3; ok read null [1,2,3]; ok read null [1]"), Some(2));

    let appends = "[['append',7,1],['append',8,1]]";
    assert_eq!(count(&format!("ok txn {appends} {appends}; fault; ok txn [['r',7,null]] [['r',7,[1]]]")), Some(1));
}

#[test]
fn a_sum_proves_only_the_adds_without_which_it_is_impossible() {
    assert_eq!(count("ok add 1 1; ok add 5 5; fault; ok read null 6"), Some(2));
    assert_eq!(count("ok add 1 1; ok add 5 5; fault; info add 1 1; ok read null 6"), Some(1));
    assert_eq!(count("ok add 1 1; ok add 1 1; ok add -1 -1; fault; ok read null 1"), Some(1));
    assert_eq!(count("ok add 1 1; fault; ok read null 2"), None);
}

#[test]
fn unknown_operations_have_no_count() {
    assert_eq!(count("ok Reserve 1 1; fault; ok Seats null [1]"), None);
}
