//! **Eventual convergence**: once faults have healed and writes have stopped, all replicas return the same, written
//! value.
//!
//! ```text
//!   … faults …  │ healed, quiet │  n1: read x → 5    n2: read x → 5    n3: read x → 4      not converged
//! ```
//!
//! *When to prefer it:* it is the weakest promise of a replicated store, and ignores all reads before the quiet period.
//!
//! *Method:* reads of a key that were invoked after a given event must agree. Their value must be the initial one, or
//! come from a write that did not fail and began before the read completed. Fewer than two reads of a key are
//! inconclusive. If a change of a key was acknowledged only after the given event, its reads count from that
//! acknowledgement. A change with an unknown outcome may take effect at any time, so results may differ by its effect,
//! and by nothing else (`difference.rs`). *Cost:* linear.

mod difference;

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{EventPosition, Operation, OperationId, Outcome, Value, ValueId};
use crate::verdict::{Anomaly, Undecided, Verdict};

use difference::{Changes, Difference, different};

/// The event after the last fault began or ended, according to the nemesis entries of the history, or 0 if there were
/// no faults. Pass it to [`check`] as `quiet`.
pub(crate) fn after_faults(history: &History) -> EventPosition {
    history.nemesis().last().map_or(0, |fault| fault.position.saturating_add(1))
}

/// Decides, for each key, whether the reads invoked at or after `quiet` agree. Returns `unknown` if a key has fewer
/// than two.
///
/// Understands `read` (or `get`), `write` and `cas`. If other functions change a key, its reads must agree, but may
/// return any value. `initial` is the first value of each key; nil is always allowed too.
pub fn check(history: &History, initial: Option<&Value>, quiet: EventPosition) -> Verdict {
    let mut index_by_key: FxHashMap<Option<ValueId>, usize> = FxHashMap::default();
    let mut objects: Vec<Object<'_>> = Vec::new();
    // Without any write or cas, results such as 0 or [] may come from an empty counter or set instead of a register.
    let mut are_registers = false;
    for operation in history.operations() {
        are_registers |= matches!(operation.function(), "write" | "cas");
        let at = *index_by_key.entry(operation.key_id()).or_insert_with(|| {
            objects.push(Object { key: operation.key_id(), quiet, ..Object::default() });
            objects.len() - 1
        });
        objects[at].record(operation, quiet);
    }

    let mut anomalies = Vec::new();
    let mut undecided = None;
    for object in &mut objects {
        object.is_other_type |= !are_registers && object.reads.iter().all(|read| is_empty(read.result()));
        let quiet = object.quiet;
        object.reads.retain(|read| read.invoked() >= quiet);
        let place = object.key.map_or("the object".to_owned(), |key| format!("key {}", history.value(key)));
        match object.judge(history, initial, &place) {
            Err(reason) => undecided = undecided.or(Some(reason)),
            Ok(anomaly) => anomalies.extend(anomaly),
        }
    }

    if !anomalies.is_empty() {
        return Verdict::Invalid(anomalies);
    }
    if objects.iter().all(|object| object.reads.is_empty()) {
        undecided = Some("nothing was read after healing".to_owned());
    }
    undecided.map_or(Verdict::Valid, |reason| Verdict::Unknown(Undecided { reason }))
}

/// True for the initial value of a counter, text or set.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Int(number) => *number == 0,
        Value::Text(text) => text.is_empty(),
        Value::List(items) => items.is_empty(),
        Value::Map(items) => items.is_empty(),
        Value::Nil | Value::Bool(_) | Value::Decimal(_) => false,
    }
}

/// The changes and final reads of one key.
#[derive(Default)]
struct Object<'a> {
    key: Option<ValueId>,
    /// The event after which the key no longer changes.
    quiet: EventPosition,
    changes: Changes<'a>,
    /// The reads invoked after healing.
    reads: Vec<Operation<'a>>,
    /// Values that may have been written, each with the event at which its first write began.
    written: FxHashMap<ValueId, EventPosition>,
    /// True if the key is not a register. Its reads may then return values that no operation wrote.
    is_other_type: bool,
}

impl<'a> Object<'a> {
    fn record(&mut self, operation: Operation<'a>, healed: EventPosition) {
        if matches!(operation.function(), "read" | "get") {
            if operation.outcome() == Outcome::Ok && operation.invoked() >= healed {
                self.reads.push(operation);
            }
            return;
        }
        match operation.outcome() {
            Outcome::Fail => return,
            Outcome::Ok => self.quiet = self.quiet.max(operation.completed()),
            Outcome::Info => {}
        }
        self.changes.record(operation);
        let new = match (operation.function(), operation.argument().as_pair()) {
            ("write", _) => Some(operation.argument_id()),
            // A value that is neither read nor written elsewhere has no id, and no read can return it.
            ("cas", Some((_, new))) => operation.history().id_of(new),
            _ => {
                self.is_other_type = true;
                None
            }
        };
        if let Some(new) = new {
            self.written.entry(new).or_insert(operation.invoked());
        }
    }

    /// Returns the anomaly of this key, if any, or the reason why it is undecided.
    fn judge(&self, history: &History, initial: Option<&Value>, place: &str) -> Result<Option<Anomaly>, String> {
        let answers = different(&self.reads);
        let difference = if answers.len() > 1 { self.changes.compare(&answers) } else { Difference::Nothing };
        match difference {
            Difference::Nothing => {}
            Difference::Proven(proof) => return Ok(Some(divergence(&proof, answers.len(), place))),
            Difference::Uncertain => {
                return Err(format!(
                    "reads of {place} differ after healing, but operations of unknown outcome may explain this by taking effect late"
                ));
            }
        }

        if let Some(&garbage) = self.reads.iter().find(|read| !self.explains(**read, initial)) {
            let value = history.value(garbage.result_id());
            let sentence =
                format!("after healing, {place} holds {value}, which no write with the outcome ok or info explains");
            return Ok(Some(anomaly("garbage-read", &[garbage], sentence)));
        }

        if self.reads.len() < 2 {
            return Err(format!("fewer than two reads of {place} succeeded after healing"));
        }
        Ok(None)
    }

    /// True if the key may have held the result of a read.
    fn explains(&self, read: Operation<'_>, initial: Option<&Value>) -> bool {
        let is_written = self.written.get(&read.result_id()).is_some_and(|began| *began < read.completed());
        self.is_other_type || *read.result() == Value::Nil || Some(read.result()) == initial || is_written
    }
}

fn divergence(proof: &[Operation<'_>], results: usize, place: &str) -> Anomaly {
    let reads = Vec::from_iter(proof.iter().map(|read| format!("client {} read {}", read.client(), read.result())));
    let rest = if results > 2 { format!("; in total, there were {results} different results") } else { String::new() };
    anomaly("divergence", proof, format!("after healing, {} from {place}{rest}", reads.join(" and ")))
}

fn anomaly(name: &'static str, operations: &[Operation<'_>], sentence: String) -> Anomaly {
    let mut proof: Vec<OperationId> = operations.iter().map(|operation| operation.id()).collect();
    proof.sort_unstable();
    Anomaly { name, proof, sentence, ..Anomaly::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::read;

    /// One write of 1, followed by two last reads with these results.
    fn judge(first: &str, second: &str) -> Verdict {
        let line = |process: u32, kind: &str, f: &str, value: &str| {
            format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"key\":7,\"value\":{value}}}\n")
        };
        let mut text = line(0, "invoke", "write", "1") + &line(0, "ok", "write", "1");
        for (process, value) in [(1, first), (2, second)] {
            text += &line(process, "invoke", "read", "null");
            let kind = if value == "info" { "info" } else { "ok" };
            text += &line(process, kind, "read", if value == "info" { "null" } else { value });
        }
        check(&read("test", text.as_bytes()).unwrap(), None, 2)
    }

    #[test]
    fn final_reads_must_agree_on_a_written_value() {
        assert_eq!(judge("1", "1"), Verdict::Valid);
        assert_eq!(judge("1", "null").anomalies()[0].name, "divergence");
        assert_eq!(judge("9", "9").anomalies()[0].name, "garbage-read");
    }

    fn judged(lines: &[(u32, &str, &str, &str)]) -> Verdict {
        let line = |(process, kind, f, value): &(u32, &str, &str, &str)| {
            format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n")
        };
        let text: String = lines.iter().map(line).collect();
        check(&read("test", text.as_bytes()).unwrap(), None, 0)
    }

    #[test]
    fn late_writes_and_initial_values_are_accepted() {
        let read = |process, value| [(process, "invoke", "read", "null"), (process, "ok", "read", value)];
        let late = [(0, "invoke", "write", "1"), (0, "info", "write", "1")];
        let lines = [&late[..], &read(1, "null"), &read(2, "1")].concat();
        let line = |(process, kind, f, value): &(u32, &str, &str, &str)| {
            format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n")
        };
        let history = |lines: &[(u32, &str, &str, &str)]| read_text(&lines.iter().map(line).collect::<String>());
        assert!(
            matches!(check(&history(&lines), None, 1), Verdict::Unknown(_)),
            "the write may come between the reads"
        );
        let lines = [read(1, "7"), read(2, "7")].concat();
        assert_eq!(check(&history(&lines), Some(&Value::Int(7)), 0), Verdict::Valid);
        assert_eq!(check(&history(&lines), None, 0).anomalies()[0].name, "garbage-read");
        for empty in ["0", "\"\"", "[]"] {
            let lines = [read(1, empty), read(2, empty)].concat();
            assert_eq!(check(&history(&lines), None, 0), Verdict::Valid, "an object that nobody touched");
        }
    }

    fn read_text(text: &str) -> History {
        read("test", text.as_bytes()).unwrap()
    }

    #[test]
    fn objects_other_than_registers_may_return_any_value() {
        let add = [(0, "invoke", "add", "1"), (0, "ok", "add", "1")];
        let read = |process, value| [(process, "invoke", "read", "null"), (process, "ok", "read", value)];
        assert_eq!(judged(&[add, read(1, "[1]"), read(2, "[1]")].concat()), Verdict::Valid);
        assert_eq!(judged(&[add, read(1, "[1]"), read(2, "[]")].concat()).anomalies()[0].name, "divergence");
    }

    #[test]
    fn only_reads_after_the_last_write_count() {
        let read = |process, value| [(process, "invoke", "read", "null"), (process, "ok", "read", value)];
        let write = |kind| [(0, "invoke", "write", "1"), (0, kind, "write", "1")];
        let early = [read(1, "null"), write("ok"), read(2, "1")].concat();
        assert_eq!(judged(&early).word(), "unknown", "one read is left");
        assert_eq!(judged(&[early, read(1, "1").to_vec()].concat()), Verdict::Valid);
        assert_eq!(judged(&[read(1, "null"), write("info"), read(2, "1")].concat()).word(), "unknown");
        assert_eq!(judged(&[read(1, "1"), read(2, "1"), write("fail")].concat()).anomalies()[0].name, "garbage-read");
    }

    #[test]
    fn the_quiet_period_starts_after_the_last_fault() {
        let text = "{:process :nemesis, :type :info, :f :heal}\n{:process 0, :type :invoke, :f :read, :value nil}";
        assert_eq!(after_faults(&read("test", text.as_bytes()).unwrap()), 1);
        assert_eq!(after_faults(&History::default()), 0);
    }

    #[test]
    fn a_single_final_read_is_inconclusive() {
        assert_eq!(judge("1", "info").word(), "unknown");
    }
}
