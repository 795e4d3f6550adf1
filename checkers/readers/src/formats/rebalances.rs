//! Partitions that were reassigned during an operation, as Jepsen's Kafka workload logs them beside the value.
//!
//! ```text
//!   :value [[:poll {7 [[0 1]]}], [:poll {}]], :rebalance-log [{:keys [7 8]}]
//!   ──► [[poll {7 [[0 1]]}] [poll {}] [rebalance [7 8]]]
//! ```

use shakedown_history::Value;
use shakedown_history::internal::REBALANCE;

/// Appends the reassigned keys to the parts of an operation.
pub(crate) fn with_rebalances(value: Value, log: &Value) -> Value {
    let (Value::List(parts), Value::List(rebalances)) = (&value, log) else { return value };
    let keys = rebalances.iter().filter_map(|rebalance| {
        let Value::Map(fields) = rebalance else { return None };
        fields.iter().find(|(name, _)| *name == Value::text("keys")).map(|(_, keys)| keys)
    });
    let keys: Vec<Value> =
        keys.flat_map(|keys| if let Value::List(keys) = keys { keys.to_vec() } else { Vec::new() }).collect();
    if keys.is_empty() {
        return value;
    }
    let rebalance = Value::List([Value::text(REBALANCE), Value::List(keys.into())].into());
    Value::List(parts.iter().cloned().chain([rebalance]).collect())
}
