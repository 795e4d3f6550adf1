use shakedown_history::{NEVER, Outcome, Value};

use crate::read;

#[test]
fn a_prefix_contains_only_earlier_events() {
    let text = "{:process 0, :type :invoke, :f :read}\n{:process 1, :type :invoke, :f :read}\n\
                {:process 0, :type :ok, :f :read, :value 7}\n{:process 1, :type :ok, :f :read, :value 8}\n";
    let history = read("h", text.as_bytes()).unwrap();
    let known = |event| -> Vec<(Outcome, Value, u32)> {
        let history = history.until(event);
        history.operations().map(|o| (o.outcome(), o.result().clone(), o.completed())).collect()
    };
    let open = (Outcome::Info, Value::Nil, NEVER);
    assert_eq!(known(1), std::slice::from_ref(&open));
    assert_eq!(known(3), [(Outcome::Ok, Value::Int(7), 2), open]);
    assert_eq!(known(4), [(Outcome::Ok, Value::Int(7), 2), (Outcome::Ok, Value::Int(8), 3)]);
}
