//! Fields and lines that change a verdict, although their names are unknown or have two meanings.

use crate::command_line::ci_campaigns::output;

fn status(file: &str, options: &[&str]) -> i32 {
    let folder = tempfile::tempdir().expect("files can be written");
    std::fs::write(folder.path().join("log"), file).expect("files can be written");
    output(folder.path(), &[&["check", "log"], options].concat()).status.code().expect("the command ends")
}

/// A write and a read of its value, each with further fields.
fn operations([write, read]: [&str; 2]) -> String {
    format!(
        "{{{write}\"client\":0,\"op\":\"write\",\"value\":1,\"start\":1,\"end\":2}}\n\
         {{{read}\"client\":1,\"op\":\"read\",\"value\":1,\"start\":3,\"end\":4}}\n"
    )
}

#[test]
fn a_field_that_may_hide_a_violation_is_an_error() {
    for (fields, expected) in [
        ([r#""rc":1,"#, r#""rc":0,"#], 2),
        ([r#""rc":0,"#, r#""rc":0,"#], 0),
        ([r#""meta":{"status":"fail"},"#, r#""meta":{"status":"ok"},"#], 2),
        ([r#""id":1,"item":"a","#, r#""id":2,"item":"b","#], 2),
        ([r#""if_version":0,"#, ""], 0),
        ([r#""guard":0,"#, ""], 2),
        ([r#""v":7,"method":"GET","#, r#""v":8,"method":"GET","#], 0),
        (["", r#""error":"redis: nil","#], 1),
    ] {
        assert_eq!(status(&operations(fields), &[]), expected, "{fields:?}");
    }
    for appended in ["client: 1 op: read value: 2", "- op: read", "{1 read 2 5 6}"] {
        assert_eq!(status(&format!("{}{appended}\n", operations(["", ""])), &[]), 2, "{appended}");
    }
}

#[test]
fn the_time_of_a_logger_shows_another_order() {
    let line = |second: u32, process: u32, kind: &str, f: &str, value: u32| {
        let event = format!(r#"{{"process":{process},"type":"{kind}","f":"{f}","value":{value}}}"#);
        format!("2026-08-01T10:00:0{second}Z INFO {event}\n")
    };
    let log = |operations: [(u32, u32, &str, u32); 3]| {
        let both =
            |(at, process, f, value)| line(at, process, "invoke", f, value) + &line(at + 1, process, "ok", f, value);
        operations.map(both).concat()
    };
    assert_eq!(status(&log([(0, 0, "write", 1), (2, 1, "read", 1), (4, 0, "write", 2)]), &[]), 0);

    let reordered = log([(0, 0, "write", 1), (4, 1, "read", 1), (2, 0, "write", 2)]);
    assert_eq!(status(&reordered, &["--rename", "logged_at=time", "--order-by", "time"]), 1);
}
