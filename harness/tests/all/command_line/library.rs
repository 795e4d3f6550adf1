//! Tests that `check_file` and `shakedown check` agree.

use std::path::Path;

use serde_json::Value as Json;
use shakedown_checkers::file::ErrorKind;
use shakedown_checkers::history::Reader;
use shakedown_checkers::{CheckOptions, Consistency, Level, Value, check_file};

use super::{folder, shakedown};

/// Two clients replace the same value, and both succeed.
const LOST_CONDITION: &str = r#"{"client":"a","op":"put","key":"owner","value":"none","start":1,"end":2}
{"client":"b","op":"put","key":"owner","value":"b","expected":"none","start":3,"end":4}
{"client":"c","op":"put","key":"owner","value":"c","expected":"none","start":5,"end":6}
{"client":"a","op":"get","key":"owner","value":"c","start":7,"end":8}
"#;

/// The sum is right, but the second increment returns a count that skips one.
const WRONG_COUNT: &str = r#"{"process":0,"type":"invoke","f":"increment"}
{"process":0,"type":"ok","f":"increment","value":1}
{"process":0,"type":"invoke","f":"increment"}
{"process":0,"type":"ok","f":"increment","value":3}
{"process":1,"type":"invoke","f":"read"}
{"process":1,"type":"ok","f":"read","value":2}
"#;

/// Valid if registers begin as 0.
const READS_ZERO: &str = r#"{"client":0,"op":"read","value":0,"start":1,"end":2,"rack":"r1"}
{"client":0,"op":"write","value":5,"start":3,"end":4,"rack":"r1"}
{"client":1,"op":"read","value":5,"start":5,"end":6,"rack":"r1"}
"#;

/// Asserts that the library and the command agree on a file. Returns the verdict, or the kind of the refusal.
fn agreed(file: &Path, flags: &[&str], options: &CheckOptions) -> Result<&'static str, ErrorKind> {
    let arguments = [&["check", "--format", "json", file.to_str().unwrap()], flags].concat();
    let line: Json = serde_json::from_slice(&shakedown(Path::new("."), &arguments).stdout).unwrap();

    match check_file(file, options) {
        Ok(checked) => {
            assert_eq!(line["verdict"], checked.verdict().word(), "{line}");
            assert_eq!(line["model"].as_str(), checked.model, "{line}");
            Ok(checked.verdict().word())
        }
        Err(error) => {
            assert_eq!(line["error"], error.to_string());
            Err(error.kind())
        }
    }
}

fn agreed_on(text: &str, flags: &[&str], options: &CheckOptions) -> Result<&'static str, ErrorKind> {
    let folder = folder();
    let file = folder.path().join("history.jsonl");
    std::fs::write(&file, text).unwrap();
    agreed(&file, flags, options)
}

#[test]
fn the_library_agrees_on_the_example_histories() {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/docs/histories");
    let mut options = CheckOptions::default();
    for name in ["bank", "log", "queue", "register", "set", "transactions"] {
        assert_eq!(agreed(&examples.join(format!("{name}.jsonl")), &[], &options), Ok("invalid"), "{name}");
    }
    assert!(agreed(&examples.join("locks.jsonl"), &[], &options).is_err());
    assert_eq!(agreed(&examples.join("missing.jsonl"), &[], &options), Err(ErrorKind::Read));

    options.consistency = Some(Consistency::Level(Level::SnapshotIsolation));
    let flags = ["--consistency", "snapshot-isolation"];
    assert_eq!(agreed(&examples.join("transactions.jsonl"), &flags, &options), Ok("valid"));
}

#[test]
fn the_library_judges_conditions_and_results() {
    for text in [LOST_CONDITION, WRONG_COUNT] {
        assert_eq!(agreed_on(text, &[], &CheckOptions::default()), Ok("invalid"), "{text}");
    }
}

#[test]
fn the_options_of_the_library_mean_what_the_flags_do() {
    let mut options = CheckOptions::default();
    assert_eq!(agreed_on(READS_ZERO, &[], &options), Err(ErrorKind::NotUnderstood));

    options.missing = Some(Value::Nil);
    assert_eq!(agreed_on(READS_ZERO, &["--missing=null"], &options), Ok("invalid"));
    options.missing = None;

    options.initial = Some(Value::Int(0));
    assert_eq!(agreed_on(READS_ZERO, &["--initial=0"], &options), Ok("valid"));
    assert_eq!(
        agreed_on(&format!("{READS_ZERO}{{\"client\":\n"), &["--initial=0"], &options),
        Err(ErrorKind::NotUnderstood)
    );

    options.strict = true;
    assert_eq!(agreed_on(READS_ZERO, &["--initial=0", "--strict"], &options), Err(ErrorKind::NotUnderstood));

    options.reader = Reader::new(&[("rack".to_owned(), "ignored".to_owned())]);
    options.at_least = Some(4);
    let flags = ["--initial=0", "--strict", "--rename=rack=ignored", "--at-least=4"];
    assert_eq!(agreed_on(READS_ZERO, &flags, &options), Ok("unknown"));
}

#[test]
fn the_library_refuses_wrong_options_before_it_reads() {
    let mut options = CheckOptions::default();
    options.model = Some("regster".to_owned());
    assert_eq!(check_file("missing", &options).unwrap_err().kind(), ErrorKind::UnknownModel);

    options.model = Some("register".to_owned());
    options.invariants.total = Some(100);
    assert_eq!(check_file("missing", &options).unwrap_err().kind(), ErrorKind::Options);
}
