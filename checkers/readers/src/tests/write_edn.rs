use shakedown_history::{History, write_edn};

use crate::read;

fn written(history: &History) -> String {
    let mut text = Vec::new();
    write_edn(history, &mut text).unwrap();
    String::from_utf8(text).unwrap()
}

#[test]
fn writing_round_trips() {
    for text in [
        "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":\"a \\\"b\\\"\\n\"}\n{\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":\"a\"}",
        "{\"process\":3,\"type\":\"invoke\",\"f\":\"txn\",\"value\":[[\"append\",7,1],[\"r\",7,null]],\"time\":5}\n\
         {\"process\":3,\"type\":\"info\",\"f\":\"txn\",\"value\":[[\"append\",7,1],[\"r\",7,[1,2.5]]],\"time\":9,\"error\":\"timeout\"}",
        "{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"start\",\"value\":{\"n1\":[\"n2\"]}}\n{\"process\":1,\"type\":\"invoke\",\"f\":\"read\",\"value\":null}",
    ] {
        let history = read("h", text.as_bytes()).unwrap();
        let text = written(&history);
        let again = read("h.edn", text.as_bytes()).unwrap();
        assert_eq!(written(&again), text);
        for (one, other) in history.operations().zip(again.operations()) {
            assert_eq!(
                (one.argument(), one.result(), one.outcome()),
                (other.argument(), other.result(), other.outcome())
            );
            assert_eq!(
                (one.function(), one.error(), one.invoked_at()),
                (other.function(), other.error(), other.invoked_at())
            );
        }
    }
}

#[test]
fn keys_are_written_as_pairs() {
    let text = "{\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"key\":7,\"value\":1}";
    let history = read("h", text.as_bytes()).unwrap();
    assert_eq!(written(&history), "{:index 0, :process 0, :type :invoke, :f :write, :value [7 1]}\n");
}
