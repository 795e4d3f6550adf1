//! Tests of registers with versions, in the notations of Jepsen's test of etcd and of the labs of 6.5840.

use shakedown_checkers::history::read;
use shakedown_checkers::{Consistency, Level, ModelName, Question, Subject};

use crate::serial::{answer, guessed, serial, word};

const CHANGED: &str = "0 write [7,[null,4]] [7,[1,4]]\n0 cas [7,[null,[4,2]]] [7,[2,[4,2]]]\n";

#[test]
fn each_change_raises_the_version_of_its_key() {
    for (rest, verdict) in [
        ("1 read [7,[null,null]] [7,[2,2]]", "valid"),
        ("1 read [8,[null,null]] [8,[null,null]]", "valid"),
        ("1 write [8,[null,1]] [8,[1,1]]", "valid"),
        ("2 write [7,[null,2]] [7,[null,2]] info\n1 read [7,[null,null]] [7,[3,2]]", "valid"),
        ("1 read [7,[null,null]] [7,[3,2]]", "invalid"),
        ("1 read [7,[null,null]] [7,[2,4]]", "invalid"),
        ("1 read [7,[null,null]] [7,[1,4]]", "invalid"),
        ("1 read [7,[null,null]] [7,[null,null]]", "invalid"),
        ("1 write [7,[null,1]] [7,[2,1]]", "invalid"),
        ("1 cas [7,[null,[4,1]]] [7,[3,[4,1]]]", "invalid"),
    ] {
        assert_eq!(word(&format!("{CHANGED}{rest}")), verdict, "{rest}");
    }
    assert_eq!(word("0 write [null,4] [1,4]\n1 read null [1,4]"), "valid");
}

#[test]
fn two_operations_prove_a_stale_version_however_late_it_is() {
    let writes: String = (1..=500).map(|version| format!("0 write [null,1] [{version},1]\n")).collect();
    for (last, name) in [("read null [499,1]", "stale-read"), ("write [null,1] [500,1]", "duplicate-version")] {
        let history = serial(&format!("{writes}1 {last}"));
        let answer = answer(&history, &guessed(&history, None));
        let anomaly = &answer.verdict().anomalies()[0];
        assert_eq!((anomaly.name, anomaly.proof.len()), (name, 2));
    }
}

#[test]
fn pairs_without_versions_are_plain_values() {
    assert_eq!(word("0 write [5,4]\n1 read null [5,4]"), "valid");
    assert_eq!(word("0 write [null,4]\n1 read null [1,4]"), "invalid");
    assert_eq!(word("0 cas [null,4]\n1 read null 4"), "valid");
}

#[test]
fn a_weaker_level_is_never_refuted_by_taking_versions_for_values() {
    for (read, verdict) in [("[7,[2,2]]", "valid"), ("[7,[1,4]]", "unknown")] {
        let history = serial(&format!("{CHANGED}1 read [7,[null,null]] {read}"));
        assert_eq!(answer(&history, &guessed(&history, Some(Level::Sequential))).verdict().word(), verdict);
    }
}

/// Judges calls in Porcupine's format: whether it is a put, the value, the version, and the error.
fn of_lab(calls: &[(bool, &str, u64, &str)]) -> &'static str {
    let call = |(at, (is_put, value, version, error)): (usize, &(bool, &str, u64, &str))| {
        let (some, none) = (format!(r#""Value":"{value}","Version":{version}"#), r#""Value":"","Version":0"#);
        let (op, input, output) = if *is_put { ("write", &*some, none) } else { ("read", none, &*some) };
        let times = format!(r#""Call":{},"Return":{}"#, 10 * at + 1, 10 * at + 5);
        format!(
            r#"{{"ClientId":{at},"Input":{{"Op":"{op}","Key":"k",{input}}},"Output":{{{output},"Err":"{error}"}},{times}}}"#
        )
    };
    let calls: Vec<String> = calls.iter().enumerate().map(call).collect();
    let history = read("test", format!("[{}]", calls.join(",")).as_bytes()).expect("the calls are well-formed");
    let question = Question::new(Subject::Objects(ModelName::Kv), Consistency::Level(Level::Linearizable));
    answer(&history, &question).verdict().word()
}

#[test]
fn a_put_succeeds_exactly_if_its_version_is_current() {
    let begun = [(false, "", 0, "ErrNoKey"), (true, "z", 3, "ErrNoKey"), (true, "a", 0, "OK")];
    for (rest, verdict) in [
        (&[(true, "b", 1, "OK"), (true, "c", 1, "ErrVersion"), (false, "b", 2, "OK")][..], "valid"),
        (&[(true, "b", 1, "ErrMaybe"), (false, "b", 2, "OK")], "valid"),
        (&[(true, "b", 1, "ErrMaybe"), (false, "a", 1, "OK")], "valid"),
        (&[(true, "b", 1, "OK"), (true, "c", 1, "OK")], "invalid"),
        (&[(true, "b", 1, "ErrVersion")], "invalid"),
        (&[(true, "b", 5, "ErrNoKey")], "invalid"),
        (&[(true, "b", 0, "ErrMaybe"), (false, "b", 2, "OK")], "invalid"),
        (&[(false, "a", 2, "OK")], "invalid"),
        (&[(false, "", 0, "ErrNoKey")], "invalid"),
    ] {
        assert_eq!(of_lab(&[&begun, rest].concat()), verdict, "{rest:?}");
    }
}
