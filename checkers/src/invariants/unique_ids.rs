//! **Unique ids**: no two clients ever receive the same id.
//!
//! ```text
//!   p0  ├─ generate → 7 ─┤
//!   p1                        ├─ generate → 7 ─┤      forbidden: 7 was generated before
//! ```
//!
//! *When to use it:* for generators of ids, tokens or offsets, regardless of their order.
//!
//! *Method:* looks for equal results of `generate` in a hash table. If the history has keys, ids are unique within a
//! key. *Source:* `jepsen.checker/unique-ids`. *Cost:* linear.

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Operation, ValueId};

use super::Findings;
use super::objects::{anomaly, objects, others};

pub(super) fn judge(history: &History) -> Findings {
    let mut findings = Findings::default();
    for object in objects(history) {
        let mut givers: FxHashMap<ValueId, Operation<'_>> = FxHashMap::default();
        let mut twice = Vec::new();
        for given in object.completed("generate").filter(|given| given.result_id() != ValueId::NIL) {
            findings.judged += 1;
            findings.count("ids", 1);
            if let Some(before) = givers.get(&given.result_id()) {
                twice.push((*before, given));
            } else {
                givers.insert(given.result_id(), given);
            }
        }
        findings.count("duplicated", twice.len());
        if let Some((before, again)) = twice.first() {
            let sentence = format!(
                "client {} was given the id {}{} {}, and client {} {}{}",
                before.client(),
                before.result(),
                object.name(),
                before.ended(),
                again.client(),
                again.ended(),
                others(twice.len(), "answer"),
            );
            findings.anomalies.push(anomaly("duplicate-id", [*before, *again], sentence));
        }
    }
    findings
}
