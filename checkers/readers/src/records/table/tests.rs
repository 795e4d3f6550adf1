//! Tables of events and of operations.

use shakedown_history::History;

use crate::read;

fn told(history: &History) -> Vec<String> {
    let told = history.operations().map(|one| {
        let (key, times) = (one.key().map(ToString::to_string), (one.invoked_at(), one.completed_at()));
        format!("{} {} {key:?} {} {} {times:?}", one.process(), one.function(), one.argument(), one.result())
    });
    told.collect()
}

#[test]
fn separators_and_column_names_may_vary() {
    let rows = "time,process,type,f,key,value\n5,0,invoke,cas,7,\"[1, 2]\"\n9,0,ok,cas,7,\"[1, 2]\"\n";
    let expected = told(&read("h", rows.as_bytes()).unwrap());
    assert_eq!(expected, ["0 cas Some(\"7\") [1 2] [1 2] (Some(5), Some(9))"]);
    for other in [
        rows.replace("\"[1, 2]\"", "[1 2]").replace(',', "\t"),
        rows.replace("\"[1, 2]\"", "[1 2]").replace(',', ";").replace('\n', ";;\r\n"),
        rows.replace("process", "Client ID").replace(",f,", ",Operation,").replace("invoke", "INVOKE"),
        format!("Recorded on Monday\n\n{rows},,,,,\n"),
        format!("\u{feff}{rows}"),
    ] {
        assert_eq!(told(&read("h", other.as_bytes()).unwrap()), expected, "{other}");
    }
}

#[test]
fn a_row_with_a_start_and_an_end_is_an_operation() {
    let rows = "client,op,key,value,start,end\n0,write,7,1,10,14\n1,read,7,1,12,17\n1,read,7,,20,\n";
    let expected = [
        "0 write Some(\"7\") 1 1 (Some(10), Some(14))",
        "1 read Some(\"7\") nil 1 (Some(12), Some(17))",
        "1 read Some(\"7\") nil nil (Some(20), None)",
    ];
    assert_eq!(told(&read("h", rows.as_bytes()).unwrap()), expected);
    let in_milliseconds = "op,key,value,start_ms,end_ms,client\nwrite,7,1,10,14.5,0\n";
    let read = told(&read("h", in_milliseconds.as_bytes()).unwrap());
    assert_eq!(read, ["0 write Some(\"7\") 1 1 (Some(10000000), Some(14500000))"]);
}

#[test]
fn a_column_of_outcomes_may_be_called_result() {
    let rows = "client,op,key,value,start,end,result\n0,write,7,1,10,14,ok\n0,write,7,2,15,17,timeout\n\
                1,read,7,1,18,19,OK\n1,read,7,,20,21,ok\n";
    let history = read("h", rows.as_bytes()).unwrap();
    let outcomes: Vec<_> = history.operations().map(|one| format!("{:?} {}", one.outcome(), one.result())).collect();
    assert_eq!(outcomes, ["Ok 1", "Info 2", "Ok 1", "Ok nil"]);
    let refused = "client,op,value,start,end,result\n0,cas,\"[1, 2]\",10,14,false\n";
    let history = read("h", refused.as_bytes()).unwrap();
    assert_eq!(history.operations().next().unwrap().result().to_string(), "false");
}

#[test]
fn missing_columns_are_named() {
    for (text, problem) in [
        (
            "2026-08-01T10:00:00.000Z,0,invoke,write,7,1\n",
            "h:1:1: found a table without a header: expected a first line",
        ),
        ("index,process,value\n1,2,3\n", "h:1:1: found no column `f`, `type` among `index`, `process`, `value`"),
        (
            "process,type,f\n0,invoke,read\n0,done,read\n",
            "h:3:1: found `done` in `type`: expected a type: invoke, ok, fail or info",
        ),
        ("process,type,f\n0,invoke,read,1\n", "h:2:1: found 4 cells in a table of 3 columns"),
        ("process,type,f\n0,invoke,\"read\n", "h:2:1: found a quoted cell that does not end"),
        ("process,type,f\n-5,invoke,read\n", "h:2:1: found `-5` in `process`: expected a process"),
    ] {
        let error = read("h", text.as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with(problem), "{error}");
    }
}
