//! Zeros that a recorder leaves out, or writes in the place of nothing.

use super::verdicts;
use super::written::{in_json, in_layouts, layouts, operations, said};

fn nested(history: &str) -> String {
    let [nested, ..] = layouts(&operations(history, &mut str::to_owned));
    nested
}

#[test]
fn an_omitted_flag_may_be_false() {
    for flag in ["swapped", "ok", "result"] {
        let history = |expected, read| {
            format!(
                "put key=x value=a >; cas key=x expected=a value=b > {flag}=true; \
                 cas key=x expected={expected} value=c >; get key=x > result={read}"
            )
        };
        let files = [&*nested(&history("a", "b")), &*nested(&history("b", "c"))];

        for file in files {
            assert!(said(file, &[]).contains("that others have, which may stand for false"), "{flag}");
        }
        assert_eq!(verdicts(&["--rename", "omitted=zero"], &files), ["valid", "invalid"], "{flag}");
        assert_eq!(verdicts(&["--rename", "omitted=ignored"], &files), ["invalid", "valid"], "{flag}");
        assert_eq!(verdicts(&["--rename", "omitted=info"], &files), ["valid"; 2], "{flag}");
    }
}

#[test]
fn an_omitted_flag_does_not_hide_a_lost_write() {
    assert_eq!(in_json("put value=a > ok=true; put value=b >; get > result=a", &[]), ["refused", "invalid"]);

    let created = "put key=x value=a if_value=null > applied=true; put key=x value=b >; get key=x > result=a";
    assert_eq!(in_json(created, &[]), ["invalid"; 2]);
}

#[test]
fn only_writes_without_a_condition_may_show_the_flag() {
    let history = |key| format!("put key=x value=a > applied=true; put key={key} value=b if_absent=true >");
    let confirmed = ["--rename", "omitted=zero"];
    assert_eq!(in_json(&history("x"), &confirmed), ["valid"; 2]);
    assert_eq!(in_json(&history("y"), &confirmed), ["invalid"; 2]);
}

#[test]
fn a_write_without_a_condition_needs_no_flag() {
    let history = "put key=x value=a if_absent=true > applied=true; put key=x value=b >; get key=x > result=b";
    assert_eq!(in_layouts(history, &[]), ["valid"; 4]);
}

#[test]
fn an_omitted_previous_value_is_not_the_argument() {
    let history = "put key=x value=a >; put key=x value=b > result=a; get key=x > result=b";
    assert_eq!(verdicts(&["--rename", "put:result=previous"], &[&nested(history)]), ["valid"]);
}

#[test]
fn an_output_without_a_return_is_a_question() {
    let file = nested("put value=a >; get > result=a; get > result=b").replace(r#""Return":35"#, r#""Return":null"#);
    assert!(said(&file, &[]).contains("no time of return"));
    assert_eq!(verdicts(&["--rename", "no-end=info"], &[&file]), ["valid"]);
}

#[test]
fn a_new_key_may_have_the_version_0() {
    let history = "put-if-absent key=x value=a > version=0; get key=x > result=a version=0; \
                   put key=x value=b if_version=0 > version=1; get key=x > result=b version=1";
    assert_eq!(in_json(history, &[]), ["valid"; 2]);
}

#[test]
fn a_deleted_key_may_read_as_a_number() {
    let file = nested("put key=x value=7 >; delete key=x >; get key=x > result=-1");
    assert!(said(&file, &[]).contains("valid with --missing -1"));
    assert_eq!(verdicts(&["--initial", "-1"], &[&file]), ["valid"]);

    let lost = nested("put key=x value=0 >; delete key=x >; get key=x > result=0");
    assert_eq!(verdicts(&["--initial", "0"], &[&lost]), ["invalid"]);
}

#[test]
fn the_padded_value_of_a_read_is_not_its_answer() {
    let rows = "client,start,end,op,key,value,result\n0,1,2,get,x,0,\n0,3,4,put,x,7,\n1,5,6,get,x,0,7\n";
    assert_eq!(verdicts(&[], &[rows]), ["valid"]);

    let with_outcomes =
        "client,start,end,op,key,value,result\n0,1,2,put,x,0,\n0,3,4,get,x,0,\n0,5,6,get,y,,not_found\n";
    assert_eq!(verdicts(&[], &[with_outcomes]), ["valid"]);
}

#[test]
fn an_empty_stack_may_answer_with_a_number() {
    let file = nested("pop > result=-1; push value=4 >; pop > result=4");
    assert!(said(&file, &[]).contains("valid with --missing -1"));
}

#[test]
fn a_condition_that_is_0_in_every_put_is_judged() {
    for counter in ["revision", "version"] {
        let history = |second_key| {
            format!(
                "put key=x value=a if_{counter}=0 > {counter}=5; put key={second_key} value=b if_{counter}=0 > {counter}=6; \
                 delete key={second_key} if_{counter}=6 > {counter}=7"
            )
        };

        for options in [&[][..], &["--strict", "--model", "store"]] {
            assert_eq!(in_layouts(&history("x"), options), ["invalid"; 4], "{counter} {options:?}");
            assert_eq!(in_layouts(&history("y"), options), ["valid"; 4], "{counter} {options:?}");
        }
    }
}

#[test]
fn a_zero_that_may_be_padding_is_a_question_if_it_decides_the_verdict() {
    for (field, history) in [
        ("put:existed", "put value=a > existed=false; put value=b > existed=false; get > result=b existed=true"),
        ("delete:existed", "put value=a > existed=false; get > result=a existed=true; delete > existed=false"),
        ("put:applied", "put value=a > applied=false; cas if_value=a value=b > applied=true"),
        ("put:if_value", "put value=1 if_value=0 >; put value=2 if_value=0 >; cas if_value=2 value=3 >"),
        (
            "put:expected_version",
            "put value=a expected_version=0 > version=1; put value=b expected_version=0 > version=2; \
             delete expected_version=2 >",
        ),
    ] {
        let history = history.replace('>', "key=x >");
        assert_eq!(in_layouts(&history, &[]), ["refused", "refused", "refused", "invalid"], "{field}");
        assert_eq!(in_json(&history, &["--rename", &format!("{field}=ignored")]), ["valid"; 2], "{field}");
    }
}

#[test]
fn strict_refuses_padding_that_could_be_a_condition_or_an_answer() {
    for history in [
        "put value=a > found=false; put value=b > found=false; get > result=b found=true",
        "put value=a if_value=null >; put value=b if_value=null >; delete if_value=b >",
        "put value=a > prev=null; put value=b > prev=null; delete > prev=b",
        "put value=1 expected=0 >; put value=2 expected=0 >; cas expected=2 value=3 >",
    ] {
        let file = nested(&history.replace('>', "key=x >"));
        assert_eq!(verdicts(&[], &[&file]), ["valid"], "{history}");
        assert_eq!(verdicts(&["--strict"], &[&file]), ["refused"], "{history}");
    }
}

#[test]
fn a_null_is_an_answer_but_a_blank_column_is_not() {
    let history =
        "put value=a > previous=null; put value=b > previous=null; delete > previous=b".replace('>', "key=x >");

    assert_eq!(in_layouts(&history, &[]), ["refused", "refused", "valid", "invalid"]);
    assert_eq!(in_json(&history, &["--rename", "put:previous=ignored"]), ["valid"; 2]);
}

#[test]
fn a_confirmed_null_condition_asks_for_a_missing_key() {
    let history =
        "put value=a if_value=null >; put value=b if_value=null >; delete if_value=b >".replace('>', "key=x >");
    assert_eq!(in_json(&history, &["--rename", "put:if_value=if_value"]), ["invalid"; 2]);
}

#[test]
fn a_version_may_come_again_after_a_delete() {
    let history = |between| {
        format!(
            "put key=x value=a > version=1; put key=x value=b > version=2; {between} put key=x value=c >; \
             put key=x value=d if_version=1 > version=2"
        )
    };
    assert_eq!(in_json(&history("delete key=x >;"), &["--model", "store"]), ["valid"; 2]);
    assert_eq!(in_json(&history(""), &["--model", "store"]), ["invalid"; 2]);
}

#[test]
fn a_result_with_only_an_ignored_tag_is_nil() {
    let miss = r#"get value=null > result={"type":"nil"}"#;
    let found = r#"put value=a > result={"type":"ok"}; get value=null > result={"type":"value","value":"a"}"#;
    let judged = |history: String| {
        let [_, flat, ..] = layouts(&operations(&history, &mut str::to_owned));
        verdicts(&["--rename", "result.type=ignored"], &[&flat])
    };

    assert_eq!(judged(format!("{miss}; {found}")), ["valid"]);
    assert_ne!(judged(format!("{found}; {miss}")), ["valid"]);
}
