//! Tests of the counts of acknowledged writes that nobody read, or that are lost.

use shakedown_checkers::Level;
use shakedown_checkers::check::Unconfirmed;

use crate::serial::{answer, guessed, serial};

/// The verdict, and the numbers of unread and of lost writes.
fn counted(lines: &str, level: Option<Level>) -> (&'static str, usize, usize) {
    let history = serial(lines);
    let question = guessed(&history, level);
    let answer = answer(&history, &question);
    let unconfirmed = Unconfirmed::count(&history, &question, &answer);
    assert_eq!(unconfirmed.sentences().concat().contains("lost"), unconfirmed.lost > 0);
    (answer.verdict().word(), unconfirmed.unread, unconfirmed.lost)
}

const APPENDED: &str = r#"0 txn [["append",1,1]]
    0 txn [["r",1,null]] [["r",1,[1]]]
    0 txn [["append",1,2],["append",2,3]]
    2 txn [["append",1,4]] [["append",1,4]] info
"#;

#[test]
fn writes_after_the_last_read_of_their_key_are_unread() {
    assert_eq!(counted(APPENDED, None), ("valid", 2, 0));
    let all = r#"1 txn [["r",1,null],["r",2,null]] [["r",1,[1,2]],["r",2,[3]]]"#;
    assert_eq!(counted(&format!("{APPENDED}{all}"), None), ("valid", 0, 0));
    assert_eq!(
        counted("0 write 1 1 ok 7\n0 write 2 2 ok 8\n0 read null 2 ok 8\n0 write 3 3 fail 8", None),
        ("valid", 1, 0)
    );
    assert_eq!(counted("0 add 1\n0 read null [1]\n0 add 2", None), ("valid", 1, 0));
}

#[test]
fn writes_that_final_reads_do_not_show_are_lost_at_every_level() {
    let lines = format!(r#"{APPENDED}1 txn [["r",1,null],["r",2,null]] [["r",1,[1]],["r",2,[]]]"#);
    assert_eq!(counted(&lines, None), ("invalid", 0, 2));
    assert_eq!(counted(&lines, Some(Level::Serializable)), ("valid", 0, 2));
}

#[test]
fn an_overwritten_value_is_not_lost() {
    let written = "0 write 1\n0 write 2\n0 write 3\n";
    for (read, lost) in [("3", 0), ("1", 2), ("null", 3)] {
        assert_eq!(counted(&format!("{written}1 read null {read}"), Some(Level::Sequential)), ("valid", 0, lost));
    }
    // A stale read before the last write is no final read.
    assert_eq!(counted("0 write 1\n1 read null null\n0 write 2", Some(Level::Sequential)), ("valid", 1, 0));
}
