//! Statuses and flags whose meaning depends on the other records.

use super::verdicts;
use super::written::{in_json, in_layouts, layouts, operations};

#[test]
fn the_ok_of_a_lookup_may_show_a_lost_key() {
    let lost = "put value=a > ok=true; get > result=a ok=true; get > result=null ok=false";
    assert_eq!(in_layouts(lost, &[]), ["refused"; 4]);
    assert_eq!(in_layouts(lost, &["--rename", "false=not-found"]), ["invalid"; 4]);
    assert_eq!(in_layouts(lost, &["--rename", "false=fail"]), ["valid"; 4]);

    let with_failed_write = format!("{lost}; put value=b > ok=false");
    assert_eq!(in_layouts(&with_failed_write, &[])[1..], ["valid"; 3]);
}

#[test]
fn a_struct_that_all_functions_share_proves_no_violation() {
    let ok = "put value=a > ok=false; get > result=a ok=true";
    assert_eq!(in_layouts(ok, &[])[0], "refused");
    assert_eq!(in_layouts(ok, &["--rename", "put:Output.ok=ignored"])[0], "valid");
    assert_eq!(in_layouts(ok, &["--rename", "put:Output.ok=success"])[0], "invalid");

    let existed = "put value=a > existed=false; get > result=a existed=false; delete > existed=true";
    assert_eq!(in_layouts(existed, &[])[0], "valid");
}

#[test]
fn the_status_zero_among_codes_of_http_proves_no_violation() {
    let history = "put value=a > status=200; put value=b > status=0; get > result=a status=200";
    assert_eq!(in_layouts(history, &[]), ["refused"; 4]);
    assert_eq!(in_layouts(history, &["--rename", "0=info"]), ["valid"; 4]);
    assert_eq!(in_layouts(&history.replace("200", "0"), &[]), ["invalid"; 4]);
}

#[test]
fn a_message_may_show_that_a_failure_was_a_timeout() {
    let history = "put value=a > ok=true; put value=b > ok=false msg=timeout; get > result=b ok=true";
    assert_eq!(in_layouts(history, &[]), ["refused"; 4]);
    assert_eq!(in_layouts(history, &["--rename", "msg=error"]), ["valid"; 4]);
}

#[test]
fn where_a_delete_can_find_nothing_only_one_succeeds() {
    let once = "delete > status=404; put value=a > status=200; get > result=a status=200; delete > status=204";
    let twice = &format!("{once}; delete > status=204");
    assert_eq!(in_layouts(once, &[]), ["valid"; 4]);
    assert_eq!(in_layouts(twice, &[]), ["refused"; 4]);
    assert_eq!(in_layouts(twice, &["--rename", "delete:result=existed"]), ["invalid"; 4]);
}

#[test]
fn a_set_answers_in_the_words_of_python() {
    let history = |second| format!("add value=1 > result=True; add value=1 > result={second}; read > result=[1]");
    assert_eq!(in_layouts(&history("True"), &["--model", "set"]), ["refused"; 4]);
    assert_eq!(in_layouts(&history("True"), &["--model", "set", "--rename", "add:result=applied"]), ["invalid"; 4]);
    assert_eq!(in_layouts(&history("False"), &["--model", "set"]), ["valid"; 4]);
}

#[test]
fn a_set_removes_an_element_only_once() {
    let history = |second| {
        format!("add value=1 >; remove value=1 > result=True; remove value=1 > result={second}; read > result=[]")
    };
    assert_eq!(in_layouts(&history("True"), &["--model", "set"]), ["refused"; 4]);
    assert_eq!(in_layouts(&history("False"), &["--model", "set"]), ["valid"; 4]);
}

#[test]
fn the_truth_values_of_python_are_judged_like_those_of_json() {
    for history in [
        "put value=1 >; delete > result=True; delete > result=True; delete > result=False",
        "put value=1 >; delete > result=False; get > result=1",
        "put value=1 >; cas old=2 new=3 > result=False; get > result=1",
        "setnx value=1 > result=True; setnx value=2 > result=False; get > result=1",
    ] {
        assert_eq!(in_layouts(history, &[]), in_layouts(&history.to_lowercase(), &[]), "{history}");
    }
}

#[test]
fn the_words_of_a_result_can_be_renamed_to_outcomes() {
    let history = |read| format!("put value=a > result=STORED; put value=b > result=NOT_STORED; get > result={read}");
    let outcomes = ["--rename", "STORED=ok,NOT_STORED=fail"];
    assert_eq!(in_layouts(&history("a"), &outcomes), ["valid"; 4]);
    assert_eq!(in_layouts(&history("b"), &outcomes), ["invalid"; 4]);
    assert_eq!(in_layouts(&history("b"), &["--rename", "put:result=applied"]), ["refused"; 4]);
}

#[test]
fn a_meaning_that_cannot_be_tried_rules_out_a_pass() {
    let history = "write value=a > result=OK; write value=b > result=null; read > result=b";
    assert_eq!(in_layouts(history, &["--consistency", "sequential"]), ["refused"; 4]);
}

#[test]
fn beside_conditional_puts_a_plain_one_needs_no_result() {
    for (applied, refused, plain) in [("true", "false", "result=null"), ("OK", "null", "")] {
        let puts = format!(
            "put value=a if_absent=true > result={applied}; put value=b if_absent=true > result={refused}; \
             put value=c > {plain}"
        );
        assert_eq!(in_layouts(&format!("{puts}; get > result=c"), &[]), ["valid"; 4], "{puts}");
        assert_eq!(in_layouts(&format!("{puts}; get > result=a"), &[]), ["invalid"; 4], "{puts}");
    }
}

#[test]
fn retries_pass_even_if_only_writes_need_them() {
    let history = "put value=a > num_retries=1; get > result=a num_retries=0;".repeat(9);
    assert_eq!(in_layouts(&history, &[])[1..], ["valid"; 3]);
}

#[test]
fn an_answer_with_two_meanings_is_a_question() {
    for history in [
        "put value=a > result=OK; put value=b > result=null; get > result=b",
        "put value=a > result=OK; put value=b > result=null; get > result=a",
        "put value=a > result=STORED; put value=b > result=NOT_STORED; get > result=a",
        "put value=a >; get > result=a; get > error=key:session-timeout:not-found",
        "put value=a >; get > result=a; get > error=not-found:session-timeout",
        "put value=a > ok=true; get > result=a ok=true; delete > ok=true; delete > ok=true; delete > ok=false",
        "put value=a >; get > msg=a",
        "put value=a > result=OK; put value=b if_absent=true > result=null; put value=c > result=null; get > result=c",
        "put value=a nx=true > says=OK; get > says=a; put value=b nx=true > says=null",
        "put value=failed > result=ok; put value=b > result=failed; get > result=failed",
        "put value=a if_absent=true > result=OK; put value=b > result=OK; put value=c > result=null; get > result=c",
        "put value=a > msg=stored; get > msg=a",
        "put value=a > ok=true msg=done; put value=b > ok=false msg=timeout; get > result=b ok=true msg=done",
        "put value=a > result=true; put value=b > result=null; get > result=b",
        "put value=a > result=True; put value=b > result=null; get > result=b",
        "put value=4 >; cas old=4 new=2 > result=2; cas old=4 new=3 > result=2; get > result=2",
        "delete > status=404; put value=a > status=200 revision=1; delete > status=200 revision=2; \
         delete > status=200 revision=3",
        "put value=a >; get > value=a; delete > result=0",
    ] {
        assert_eq!(in_layouts(history, &[]), ["refused"; 4], "{history}");
    }
}

#[test]
fn a_cas_may_return_the_value_that_it_found() {
    let history = "put value=2 >; cas old=1 new=3 > result=2; get > result=2";
    assert_eq!(in_layouts(history, &[]), ["valid"; 4]);
}

#[test]
fn the_true_of_an_add_is_an_answer_only_beside_a_false() {
    let twice = "add value=1 > result=true; add value=1 > result=true; read > result=[1]";
    assert_eq!(in_layouts(twice, &["--model", "set"]), ["refused"; 4]);
    assert_eq!(in_layouts(twice, &["--model", "set", "--rename", "add:result=ignored"]), ["valid"; 4]);
    assert_eq!(in_layouts(&format!("{twice}; add value=1 > result=false"), &["--model", "set"]), ["invalid"; 4]);
}

#[test]
fn a_result_that_is_also_stored_may_be_the_previous_value() {
    let jobs = "put value=done > result=null; put value=new > result=done; put value=old > result=done";
    assert_eq!(in_layouts(jobs, &["--rename", "done=ok"]), ["refused"; 4]);
    assert_eq!(in_layouts(jobs, &["--rename", "done=ok,put:result=previous"]), ["invalid"; 4]);
    assert_eq!(in_layouts(&jobs.replace("null", "done"), &["--rename", "put:result=status"]), ["valid"; 4]);

    let flags = "put value=True >; put value=False >; delete > result=True";
    assert_eq!(in_layouts(flags, &["--rename", "delete:result=previous"]), ["invalid"; 4]);
    assert_eq!(in_layouts(flags, &["--rename", "delete:result=existed"]), ["valid"; 4]);
}

#[test]
fn a_tag_under_an_unknown_name_can_be_named() {
    let pair = |nth, read| format!("put key=k value=v{nth} > tag=t{nth}; get key=k > result=v{nth} tag=t{read};");
    let history: String = (1..9).map(|nth| pair(nth, nth)).chain([pair(9, 8)]).collect();
    assert_eq!(in_layouts(&history, &["--rename", "tag=etag"]), ["invalid"; 4]);
}

#[test]
fn numbers_in_a_result_can_be_declared_as_statuses_or_truth_values() {
    let codes = "put value=a > result=200; put value=b > result=403; get > result=b";
    assert_eq!(in_layouts(codes, &["--rename", "put:result=status"]), ["invalid"; 4]);
    assert_eq!(in_layouts(&codes.replace("403", "200"), &["--rename", "put:result=status"]), ["valid"; 4]);

    let counts = |second| format!("add value=7 > result=1; add value=7 > result={second}; read > result=[7]");
    assert_eq!(in_layouts(&counts(1), &["--rename", "add:result=applied"]), ["invalid"; 4]);
    assert_eq!(in_layouts(&counts(0), &["--rename", "add:result=applied"]), ["valid"; 4]);
}

#[test]
fn the_body_of_a_404_is_no_value() {
    let history = "get > status=404 result=NoSuchKey; put value=a > status=200; get > status=200 result=a";
    assert_eq!(in_layouts(history, &[]), ["valid"; 4]);
}

#[test]
fn a_count_in_a_line_of_totals_is_no_function() {
    let table = |last| format!("client,op,key,value,start,end\n0,put,x,a,1,2\n0,get,x,a,3,4\n{last}\n");
    assert_eq!(verdicts(&[], &[&table("Total,2,,,,"), &table("0,2,x,b,5,6")]), ["valid", "refused"]);
}

#[test]
fn beside_conditional_deletes_a_plain_one_needs_no_result() {
    let deletes = "put value=a >; delete if_value=a > result=OK; put value=b >; delete > result=null";
    assert_eq!(in_layouts(&format!("{deletes}; get > result=null"), &[]), ["valid"; 4]);
    assert_eq!(in_layouts(&format!("{deletes}; get > result=b"), &[]), ["invalid"; 4]);
}

#[test]
fn a_read_in_a_table_may_return_the_word_for_an_outcome() {
    let history = "put value=done >; get > result=done";
    assert_eq!(in_layouts(history, &[]), ["valid", "valid", "refused", "valid"]);
    assert_eq!(in_layouts(history, &["--rename", "get:result=value"]), ["valid"; 4]);
}

#[test]
fn the_words_of_memcached_can_be_named_as_outcomes() {
    let history = |second| format!("put value=a > result=STORED; put-if-absent value=b > result={second}");
    let names = ["--rename", "STORED=ok,NOT_STORED=not-applied"];
    assert_eq!(in_layouts(&history("NOT_STORED"), &names), ["valid"; 4]);
    assert_eq!(in_layouts(&history("STORED"), &names), ["invalid"; 4]);
}

#[test]
fn a_revision_in_an_unknown_object_can_be_named() {
    let history = r#"put value=a > header={"revision":7}; put value=b > header={"revision":5};
        get > result=b header={"revision":9}"#;
    assert_eq!(in_json(history, &["--rename", "header.revision=revision"]), ["invalid"; 2]);
    assert_eq!(in_json(&history.replace(['5', '9'], "8"), &["--rename", "header.revision=revision"]), ["valid"; 2]);
    assert_eq!(in_json(&history.replace("header", "service").replace(" >", " key=x >"), &[]), ["valid"; 2]);
}

#[test]
fn a_read_with_the_tag_of_an_older_write_rules_out_a_pass() {
    let history = "put value=a > mark=x1; put value=b > mark=x2; get > result=b mark=x1";
    assert_eq!(in_layouts(history, &[]), ["refused"; 4]);
    assert_eq!(in_layouts(history, &["--rename", "mark=etag"]), ["invalid"; 4]);
    assert_eq!(in_layouts(&history.replace("mark", "host"), &[]), ["valid"; 4]);
}

#[test]
fn a_flag_can_have_a_meaning_in_only_one_function() {
    let history = "put value=a > deleted=0; get > result=a deleted=0; delete > deleted=0";
    assert_eq!(in_layouts(history, &["--rename", "delete:deleted=existed,deleted=ignored"])[1..], ["invalid"; 3]);
}

#[test]
fn a_sentence_may_be_the_only_outcome() {
    let table = |message, read| {
        let rows = format!("0,put,x,a,1,2,request served\n0,put,x,b,3,4,{message}\n0,get,x,{read},5,6,request served");
        format!("client,op,key,value,start,end,msg\n{rows}\n")
    };
    let judged = |message, options| verdicts(options, &[&table(message, "a"), &table(message, "b")]);

    assert_eq!(judged("write was slow", &[]), ["invalid", "valid"]);
    assert_eq!(judged("INSERT ON CONFLICT", &[]), ["invalid", "valid"]);
    assert_eq!(judged("write was rejected", &["--rename", "msg=error,rejected=fail,served=ok"]), ["valid", "invalid"]);
}

#[test]
fn an_ignored_object_keeps_its_renamed_field() {
    let history = r#"put value=a > kv=null; put value=b > kv={"value":"c","status":"fail"}; get > result=b"#;
    let names = ["--rename", "kv.value=previous,kv=ignored"];
    assert_eq!(in_json(history, &names), ["invalid"; 2]);
    assert_eq!(in_json(history, &["--rename", "put:kv.value=previous,kv=ignored"]), ["invalid"; 2]);
    assert_eq!(in_json(&history.replace('c', "a"), &names), ["valid"; 2]);
}

#[test]
fn words_and_truth_values_take_the_meanings_that_the_user_gives() {
    let history = |second| format!("put value=a mode=NX > loaded=false; put value=b mode=NX > loaded={second}");
    let names =
        ["--rename", "mode=if_absent,NX=true,put:loaded=result,put:Output.loaded=result,true=not-applied,false=ok"];
    assert_eq!(in_layouts(&history(true), &names), ["valid"; 4]);
    assert_eq!(in_layouts(&history(false), &names), ["invalid"; 4]);
}

#[test]
fn a_code_may_contradict_the_type_ok() {
    let judged = |history, options| {
        let [.., events] = layouts(&operations(history, &mut str::to_owned));
        verdicts(options, &[&events.replace("return", "ok")])
    };

    let leak = "put value=a > http=200; put value=b > http=400; get > result=b http=200; get > result=b http=200";
    assert_eq!(judged(leak, &[]), ["refused"]);
    assert_eq!(judged(leak, &["--rename", "http=status,400=fail"]), ["invalid"]);

    let unmodified = "put value=a > status=200; get > result=a status=200; get > result=null status=304";
    assert_eq!(judged(unmodified, &[]), ["refused"]);
    assert_eq!(judged(unmodified, &["--rename", "304=fail"]), ["valid"]);
}

#[test]
fn go_reads_a_missing_key_as_empty_text_under_any_names() {
    let history = r#"read > result=""; set value=a >; read > result=a"#;
    assert_eq!(in_json(history, &[]), ["valid"; 2]);
    assert_eq!(in_json(&format!(r#"{history}; read > result="""#), &[]), ["invalid"; 2]);
    assert_eq!(in_json(&format!("read > result=null; {history}"), &[]), ["refused"; 2]);
}

#[test]
fn the_names_for_a_flag_leave_the_result_of_a_cas_alone() {
    let history = "put value=1 > ok=true; cas value=[1,2] > ok=true result=false; get > ok=true result=1";
    assert_eq!(in_json(history, &["--rename", "true=ok,false=fail"]), ["invalid"; 2]);
}
