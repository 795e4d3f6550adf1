//! Tests of the limits of checks that do not search, and of the lists of all wrong operations in long histories.

use std::time::{Duration, Instant};

use shakedown_checkers::check::all_wrong;
use shakedown_checkers::{Budget, History, check};

use crate::serial::{answer, guessed, serial};

fn repeated(times: usize, lines: impl Fn(usize) -> String) -> History {
    serial(&(0..times).map(lines).collect::<Vec<_>>().join("\n"))
}

#[test]
fn rules_of_workloads_keep_the_budget() {
    let log = repeated(500, |n| {
        format!(
            "0 send [[\"send\",1,{n}]] [[\"send\",1,[{n},{n}]]]\n1 poll [[\"poll\"]] [[\"poll\",{{\"1\":[[{n},{n}]]}}]]"
        )
    });
    let stream = repeated(500, |n| format!("0 publish {n}\n1 fetch null [{n}]"));
    for history in [log, stream] {
        let word = |budget| check(&history, &guessed(&history, None), &budget).expect("it fits").verdict().word();
        assert_eq!(word(Budget { bytes: Some(10 << 20), ..Budget::default() }), "valid");
        assert_eq!(word(Budget { bytes: Some(100 << 10), ..Budget::default() }), "unknown");
        let deadline = Instant::now().checked_sub(Duration::from_secs(1));
        assert_eq!(word(Budget { deadline, ..Budget::default() }), "unknown");
    }
}

#[test]
fn every_wrong_read_of_a_long_history_is_listed() {
    let is_wrong = |n: usize| n % 10 == 3;
    let registers = repeated(600, |n| format!("0 write {}\n1 read null {}", n % 7, (n - usize::from(is_wrong(n))) % 7));
    let bank = repeated(600, |n| {
        let transfer = r#"0 transfer {"from":"a","to":"b","amount":0}"#;
        format!("{transfer}\n1 read null {{\"a\":5,\"b\":{}}}", 5 + usize::from(is_wrong(n)))
    });
    for history in [registers, bank] {
        let question = guessed(&history, None);
        let all = all_wrong(&history, &question, &answer(&history, &question), &Budget::default());
        let rows: Vec<usize> = all.operations.iter().map(|wrong| wrong.operation.row()).collect();
        assert_eq!(rows, (0..600).filter(|n| is_wrong(*n)).map(|n| 2 * n + 1).collect::<Vec<_>>());
        assert!(all.is_complete);
    }
}
