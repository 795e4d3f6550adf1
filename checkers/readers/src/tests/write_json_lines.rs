use shakedown_history::internal::write_value;
use shakedown_history::{History, OperationId, Value, write_json_lines};

use crate::read;

fn written(history: &History) -> String {
    let mut out = Vec::new();
    write_json_lines(history, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}

const LINES: &str = r#"{"index":0,"time":134364,"process":0,"type":"invoke","f":"read","key":7,"value":null}
{"index":1,"process":1,"type":"invoke","f":"txn","value":[["append","x",1],["r",{"0":1.5},true]]}
{"index":2,"time":3,"process":"nemesis","type":"info","f":"kill","value":["n1"]}
{"index":3,"time":763774,"process":0,"type":"fail","f":"read","key":7,"value":3,"error":["no",null]}
"#;

#[test]
fn fields_are_ordered_and_absent_ones_omitted() {
    assert_eq!(written(&read("h", LINES.as_bytes()).unwrap()), LINES);
}

#[test]
fn a_restricted_history_keeps_the_numbers_of_its_events() {
    let history = read("h", LINES.as_bytes()).unwrap().restricted_to(|id| id == OperationId(0));
    let expected: Vec<_> = LINES.lines().collect();
    let completion = expected[3].replace(",\"error\":[\"no\",null]", "");
    assert_eq!(written(&history), format!("{}\n{completion}\n", expected[0]));
}

#[test]
fn a_repeated_index_is_replaced_in_all_lines_and_noted() {
    let event = |process: u32, index: u32, kind: &str| {
        format!("{{\"index\":{index},\"process\":{process},\"type\":\"{kind}\",\"f\":\"write\",\"value\":1}}\n")
    };
    let each_process_counts =
        [event(0, 0, "invoke"), event(1, 0, "invoke"), event(0, 1, "ok"), event(1, 1, "ok"), event(0, 2, "invoke")];
    for text in [&*each_process_counts.concat(), "w(7,1,0,0)\nw(7,2,1,0)\nw(7,3,1,1)\n"] {
        let history = read("h", text.as_bytes()).unwrap();
        let lines = written(&history);
        for (at, line) in lines.lines().enumerate() {
            assert!(line.starts_with(&format!("{{\"index\":{at},")), "{lines}");
        }
        let again = read("h", lines.as_bytes()).unwrap();
        assert_eq!((written(&again), again.notes().len()), (lines, 0));
    }
    let notes = read("h", each_process_counts.concat().as_bytes()).unwrap().notes().concat();
    assert!(notes.contains("have the same index"), "{notes}");
}

#[test]
fn map_keys_that_are_not_text_round_trip() {
    let edn = r#"{:process 0 :type :invoke :f :f :value {0 1, "0" 2, nil 3, [1 "x"] 4, {:a 1} 5, "1.50" 6}}"#;
    let history = read("h", edn.as_bytes()).unwrap();
    let lines = written(&history);
    assert!(lines.contains(r#""value":{"null":3,"0":1,"\"0\"":2,"1.50":6,"[1,\"x\"]":4,"{\"a\":1}":5}"#), "{lines}");
    let again = read("h", lines.as_bytes()).unwrap();
    assert_eq!(again.operation(OperationId(0)).argument(), history.operation(OperationId(0)).argument());
}

#[test]
fn numbers_that_json_lacks_are_written_as_text() {
    for (number, json) in [("1.5", "1.5"), ("NaN", "\"NaN\""), ("1/2", "\"1/2\""), ("1.50", "\"1.50\"")] {
        let mut out = Vec::new();
        write_value(&Value::Decimal(number.into()), &mut out).unwrap();
        assert_eq!(String::from_utf8(out).unwrap(), json);
    }
}

#[test]
fn a_long_history_is_written_completely() {
    let lines: String = (0..20_000)
        .map(|n| format!("{{\"index\":{n},\"process\":{n},\"type\":\"invoke\",\"f\":\"read\",\"value\":null}}\n"))
        .collect();
    assert_eq!(written(&read("h", lines.as_bytes()).unwrap()), lines);
}
