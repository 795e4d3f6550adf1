//! Values that differ in a file differ in the history, in every format. An answer or a date whose meaning decides the
//! verdict is a question.

use std::fs;

use proptest::prelude::*;
use shakedown_checkers::history::{Pattern, Reader};
use shakedown_checkers::{CheckError, CheckOptions, Checked, Value, check_file};

fn checked(text: impl AsRef<[u8]>, change: impl FnOnce(&mut CheckOptions)) -> Result<Checked, CheckError> {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(&file, text).expect("the file is writable");
    let mut options = CheckOptions::default();
    change(&mut options);
    check_file(&file, &options)
}

fn verdict(text: impl AsRef<[u8]>, change: impl FnOnce(&mut CheckOptions)) -> &'static str {
    checked(text, change).unwrap_or_else(|error| panic!("{error}")).verdict().word()
}

fn question(text: impl AsRef<[u8]>) -> String {
    checked(text, |_| {}).expect_err("the verdict is open").to_string()
}

/// A header, and the text of one operation in each format. `OP`, `VALUE`, `START` and `END` are replaced.
const FORMATS: [(&str, &str); 10] = [
    ("", r#"{"client":0,"op":"OP","value":VALUE,"start":START,"end":END}"#),
    ("", r#"{"client":0,"op":"OP","value":{"in":[VALUE]},"start":START,"end":END}"#),
    ("", r#"INFO {"client":0,"op":"OP","value":VALUE,"start":START,"end":END}"#),
    ("", r#"{"ClientId":0,"Input":{"Op":"OP","Value":VALUE},"Call":START,"Output":{"Value":VALUE},"Return":END}"#),
    ("", "client=0 op=OP value=VALUE start=START end=END"),
    ("client,op,value,start,end\n", "0,OP,VALUE,START,END"),
    ("process,type,f,value\n", "0,invoke,OP,VALUE\n0,ok,OP,VALUE"),
    (
        "",
        "{\"process\":0,\"type\":\"invoke\",\"f\":\"OP\",\"value\":VALUE}\n{\"process\":0,\"type\":\"ok\",\"f\":\"OP\",\"value\":VALUE}",
    ),
    ("", "{:process 0, :type :invoke, :f :OP, :value VALUE}\n{:process 0, :type :ok, :f :OP, :value VALUE}"),
    ("", "INFO  jepsen.util - 0\t:invoke\t:OP\tVALUE\nINFO  jepsen.util - 0\t:ok\t:OP\tVALUE"),
];

/// Two writes and a read, one after the other.
fn written((header, operation): (&str, &str), values: [&[u8]; 3]) -> Vec<u8> {
    let mut text = header.as_bytes().to_vec();
    for ((function, value), start) in ["write", "write", "read"].into_iter().zip(values).zip([10, 30, 50]) {
        let line = operation.replace("OP", function).replace("START", &start.to_string());
        let line = line.replace("END", &(start + 10).to_string()) + "\n";
        text.extend(Vec::from_iter(line.split("VALUE").map(str::as_bytes)).join(value));
    }
    text
}

/// Values that a float, or a fallback to another encoding, would make equal.
fn near_values() -> impl Strategy<Value = [Vec<u8>; 2]> {
    let decimals = "[1-9]\\.[0-9]{16,24}".prop_map(|digits| ["1", "2"].map(|last| format!("{digits}{last}").into()));
    let tiny = (330..999).prop_map(|exponent| ["1", "2"].map(|digit| format!("{digit}e-{exponent}").into()));
    let in_text = |bytes: &[u8]| [b"\"a", bytes, b"b\""].concat();
    let bytes = (0xa1..0xff_u8).prop_flat_map(move |byte| {
        let others = [in_text(&[byte + 1]), in_text(char::from(byte).to_string().as_bytes())];
        prop::sample::select(others.to_vec()).prop_map(move |other| [in_text(&[byte]), other])
    });
    prop_oneof![decimals, tiny, bytes]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn values_that_differ_stay_different([old, new] in near_values()) {
        for format in FORMATS {
            let judged = |read| verdict(written(format, [&old, &new, read]), |options| options.model = Some("register".into()));
            prop_assert_eq!([judged(&old), judged(&new)], ["invalid", "valid"], "{}", format.1);
        }
    }
}

#[test]
fn bytes_that_are_no_utf_8_match_patterns_and_can_be_typed() {
    let lines = b"1-2 a write caf\xe9\n3-4 a write caf\xe8\n5-6 b read caf\xe9\n";
    let pattern = r"(?P<start>\d+)-(?P<end>\d+) (?P<client>\w+) (?P<op>\w+) (?P<value>\w+)";
    assert_eq!(verdict(lines, |options| options.reader.pattern = Some(Pattern::new(pattern).unwrap())), "invalid");

    let rows = b"client,op,value,start,end\n0,\xe9crire,1,1,2\n0,read,1,3,4\n";
    let names = [(r"\xe9crire".to_owned(), "write".to_owned())];
    assert_eq!(verdict(rows, |options| options.reader = Reader::new(&names)), "valid");
}

#[test]
fn a_byte_order_mark_names_the_encoding() {
    let text = String::from_utf8(written(FORMATS[0], ["\"é\"", "\"😀\"", "\"é\""].map(str::as_bytes))).unwrap();
    let marked = format!("\u{feff}{text}");

    assert_eq!(verdict(&marked, |_| {}), "invalid");
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        assert_eq!(verdict(Vec::from_iter(marked.encode_utf16().flat_map(order)), |_| {}), "invalid");
        let unpaired = marked.encode_utf16().chain([0xd800]);
        assert!(question(Vec::from_iter(unpaired.flat_map(order))).contains("unpaired surrogate"));
        assert!(question(Vec::from_iter(text.encode_utf16().flat_map(order))).contains("without a byte order mark"));
    }
}

#[test]
fn a_value_that_vanishes_is_a_violation_except_in_the_notations_of_knossos() {
    let from_zero = |options: &mut CheckOptions| options.initial = Some(Value::Int(0));
    for format in [0, 7].map(|at| FORMATS[at]) {
        assert_eq!(verdict(written(format, [b"1", b"2", b"null"]), from_zero), "invalid");
    }

    let with_answer = [written(FORMATS[8], [b"1", b"2", b"nil"]), written(FORMATS[8], [b"3", b"4", b"4"])].concat();
    assert_eq!(verdict(with_answer, from_zero), "valid");
}

/// Operations as `FUNCTION,KEY,VALUE`, one after the other.
fn table(rows: &[&str]) -> String {
    let rows = rows.iter().zip(1..).map(|(row, time)| format!("0,{row},{time}0,{time}5\n"));
    format!("client,op,key,value,start,end\n{}", String::from_iter(rows))
}

#[test]
fn an_answer_that_nobody_wrote_is_a_question_with_an_option_that_works() {
    for (rows, missing) in [
        (&["put,x,a", "delete,x,", "get,x,<none>"][..], Value::text("<none>")),
        (&["dequeue,q,-1", "enqueue,q,1", "dequeue,q,1"], Value::Int(-1)),
        (&["read,x,0", "write,x,1", "delete,x,", "read,x,0"], Value::Int(0)),
    ] {
        assert!(question(table(rows)).contains("valid with --missing"), "{rows:?}");
        assert_eq!(verdict(table(rows), |options| options.missing = Some(missing)), "valid");
        assert_eq!(verdict(table(rows), |options| options.missing = Some(Value::Nil)), "invalid");
    }
    let of_set =
        checked(table(&["add,s,1", "read,s,[1]", "read,s,[]"]), |options| options.missing = Some(Value::Int(0)));
    assert!(of_set.unwrap_err().to_string().contains("--missing does not apply to set"));
    assert!(question(table(&["read,x,0", "write,x,1", "read,x,1"])).contains("valid with --initial 0"));
}

#[test]
fn an_answer_that_nobody_wrote_does_not_hide_a_violation() {
    let stale = checked(table(&["read,x,0", "write,x,1", "write,x,2", "read,x,1"]), |_| {}).unwrap();
    assert_eq!(stale.verdict().anomalies()[0].name, "stale-read");
    assert!(stale.notes().any(|note| note.contains("--missing 0")));

    assert_eq!(verdict(table(&["write,x,1", "read,x,0"]), |_| {}), "invalid");
    assert_eq!(verdict(table(&["read,x,1", "write,x,1"]), |_| {}), "invalid");
    assert_eq!(verdict(table(&["read,x,7", "write,x,1"]), |_| {}), "invalid");
}

#[test]
fn a_proof_shows_no_nil_that_the_file_lacks_without_saying_so() {
    let stale = checked(table(&["read,x,0", "write,x,5", "read,x,0"]), |_| {}).unwrap();
    assert!(
        stale.history.operations().filter(|read| read.function() == "read").all(|read| *read.result() == Value::Int(0))
    );
    assert!(stale.notes().any(|note| note.contains("--initial 0")));

    let lost = checked(table(&["dequeue,q,-1", "enqueue,q,1", "dequeue,q,-1"]), |_| {}).unwrap();
    assert!(lost.notes().any(|note| note.ends_with("the answer -1, which it shows as nil")));
}

#[test]
fn a_line_that_was_not_understood_comes_before_an_answer_that_nobody_wrote() {
    let operation = |function: &str, value: &str| {
        let event = |kind| format!(r#"{{"process":0,"type":"{kind}","f":"{function}","value":{value}}}"#);
        format!("{}\n{}\n", event("invoke"), event("ok"))
    };

    for last in ["0", "2"] {
        let text = [operation("read", "0"), operation("write", "100000000000000000001"), operation("read", last)];
        let refusal = question(text.concat());
        assert!(refusal.contains("fits into 64 bits"), "{refusal}");
    }
}

#[test]
fn a_value_that_was_written_cannot_stand_for_nothing() {
    let refusal = checked(table(&["write,x,0", "read,x,0"]), |options| options.missing = Some(Value::Int(0)));
    assert!(refusal.unwrap_err().to_string().contains("also writes"));
}

#[test]
fn a_year_of_two_digits_is_not_taken_for_a_day() {
    let on = |[first, second]: [&str; 2]| {
        let rows =
            [("write", first), ("read", second)].map(|(op, day)| format!("0,{op},1,{day} 9:00:00,{day} 9:00:01\n"));
        format!("client,op,value,start,end\n{}", rows.concat())
    };

    for days in [["26-03-31", "26-04-01"], ["26/12/31", "27/01/01"], ["26.03.05", "26.03.06"], ["25-12-01", "26-01-01"]]
    {
        assert!(question(on(days)).contains("with four digits"), "{days:?}");
    }
    for days in [["31-03-26", "01-04-26"], ["12/31/26", "01/01/27"], ["30.11.25", "01.01.26"], ["31/12/99", "01/01/00"]]
    {
        assert_eq!(verdict(on(days), |_| {}), "valid", "{days:?}");
    }
}

#[test]
fn the_order_of_day_and_month_is_asked_for_only_if_it_decides() {
    let on = |days: &[(&str, &str)]| {
        let rows = days.iter().map(|(row, day)| format!("0,{row},{day}/2026 10:00:00,{day}/2026 10:00:01\n"));
        format!("client,op,value,start,end\n{}", String::from_iter(rows))
    };

    let ambiguous = on(&[("write,1", "12/01"), ("read,1", "01/02")]);
    assert!(question(&ambiguous).contains("valid with --rename dates=day-first"));
    let day_first = Reader::new(&[("dates".to_owned(), "day-first".to_owned())]);
    assert_eq!(verdict(&ambiguous, |options| options.reader = day_first), "valid");
    assert_eq!(verdict(on(&[("write,1", "12/01"), ("read,1", "01/02"), ("read,1", "13/02")]), |_| {}), "valid");

    let stale = checked(on(&[("write,1", "03/03"), ("write,2", "03/04"), ("read,1", "03/05")]), |_| {}).unwrap();
    assert!(stale.verdict().anomalies()[0].sentence.contains("03/05/2026 10:00:01"));
}

#[test]
fn a_flag_that_is_false_without_an_answer_is_a_question() {
    let text = "client,op,value,start,end,ended\n0,write,1,10,20,true\n1,write,2,30,40,false\n\
                0,read,1,50,60,true\n0,read,2,70,80,true\n";
    assert!(question(text).contains("valid with --rename ended=answered"));
}
