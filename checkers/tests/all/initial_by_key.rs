//! Tests of an initial value for each key.

use shakedown_checkers::{Level, Question, Value};

use crate::serial::{answer, guessed, serial};

fn verdict(lines: &str, level: Level) -> &'static str {
    let history = serial(lines);
    let initial = Value::map(vec![(Value::text("1"), Value::Int(10)), (Value::Int(2), Value::Int(20))]).ok();
    answer(&history, &Question { initial, ..guessed(&history, Some(level)) }).verdict().word()
}

#[test]
fn each_register_begins_with_its_own_value() {
    for level in [Level::Linearizable, Level::Sequential, Level::ReadYourWrites] {
        for (lines, expected) in [
            ("0 read null 10 ok 1\n0 read null 20 ok 2\n0 read null null ok 3", "valid"),
            ("0 cas [10,20] [10,20] ok 1\n0 write 10 10 ok 1\n0 read null 10 ok 1", "valid"),
            ("0 read null 20 ok 1", "invalid"),
            ("0 read null null ok 1", "invalid"),
            ("0 read null 10 ok 1\n0 read null 10 ok 3", "invalid"),
            ("0 write 11 11 ok 1\n0 read null 10 ok 1", "invalid"),
        ] {
            assert_eq!(verdict(lines, level), expected, "{level:?}: {lines}");
        }
    }
}

#[test]
fn write_skew_shows_on_rows_that_begin_differently() {
    let skew = r#"0 txn [["r",1,null],["r",2,null],["w",1,11]] [["r",1,10],["r",2,20],["w",1,11]]
                  1 txn [["r",1,null],["r",2,null],["w",2,21]] [["r",1,10],["r",2,20],["w",2,21]]"#;
    assert_eq!(verdict(skew, Level::SnapshotIsolation), "valid");
    assert_eq!(verdict(skew, Level::Serializable), "invalid");
}

#[test]
fn a_map_that_is_read_whole_is_one_value() {
    for key in ["", "1"] {
        let history = serial(&format!(r#"0 read null {{"1":10}} ok {key}"#));
        let initial = history.operations().next().map(|read| read.result().clone());
        assert_eq!(answer(&history, &Question { initial, ..guessed(&history, None) }).verdict().word(), "valid");
    }
}
