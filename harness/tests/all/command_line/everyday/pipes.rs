//! Short standard input is judged again where a file would be, with another model or meaning.

use std::fs::{self, File};
use std::process::Output;

use super::written::{layouts, operations};
use crate::command_line::ci_campaigns::{shakedown, text};

const LOST_UPDATE: &str = "incr > result=1; incr > result=2; incr > result=2";

fn from_standard_input(history: &str) -> Output {
    let folder = tempfile::tempdir().expect("files can be written");
    let file = folder.path().join("history");
    fs::write(&file, history).expect("files can be written");

    let input = File::open(file).expect("it was just written");
    shakedown(folder.path(), &["check", "-"]).stdin(input).output().expect("the command starts")
}

#[test]
fn a_short_pipe_is_tried_with_other_models_and_meanings() {
    for (history, status) in [
        ("incr > result=1; incr > result=2", 0),
        (LOST_UPDATE, 1),
        ("put value=a > status=200; put value=b > status=0; get > result=a status=200", 2),
    ] {
        for file in layouts(&operations(history, &mut str::to_owned)) {
            assert_eq!(from_standard_input(&file).status.code(), Some(status), "{file}");
        }
    }
}

#[test]
fn a_long_pipe_is_not_judged_by_its_beginning() {
    let [_, flat, ..] = layouts(&operations(LOST_UPDATE, &mut str::to_owned));
    let (correct, last) = flat.trim_end().rsplit_once('\n').expect("it has three lines");
    let blank_lines = format!("{:1023}\n", "").repeat(5 << 10);

    let checked = from_standard_input(&format!("{correct}\n{blank_lines}{last}\n"));
    assert_eq!(checked.status.code(), Some(1), "{}", text(&checked.stderr));
}
