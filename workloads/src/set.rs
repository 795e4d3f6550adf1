//! **Set**: clients add elements to a set that only grows. Every acknowledged element must be there in the end.

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use shakedown_checkers::invariants::{Invariant, Options};
use shakedown_checkers::{History, ModelName, Rule, Subject, Value};

use crate::check::figures_of;
use crate::workload::{nodes_read_last, unique, unique_for_probe};
use crate::{Check, FinalRead, Invocation, Workload};

/// The promise of every system that keeps acknowledged writes.
pub const WRITES_KEPT: Rule = Rule {
    name: "writes-kept",
    summary: "acknowledged writes are never lost or replaced by other values, except by a retried write that a mode may apply twice",
};

/// Clients add elements to one set and read it. No element is added twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Set;

/// An operation, also in plans.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum SetOperation {
    /// Reads all elements.
    Read,
    /// Adds an element.
    Add {
        /// The element.
        element: i64,
    },
}

impl Workload for Set {
    type Planned = SetOperation;
    type Operation = SetOperation;
    /// The elements that a read returned.
    type Value = Vec<i64>;
    type Memory = ();

    fn name(&self) -> &'static str {
        "set"
    }

    fn summary(&self) -> &'static str {
        "add to one set and sometimes read it, at the end on every node"
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<SetOperation> {
        (0..operations)
            .map(|nth| match chance.random_bool(0.9) {
                true => SetOperation::Add { element: unique(client, clients, nth) },
                false => SetOperation::Read,
            })
            .collect()
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<SetOperation> {
        vec![SetOperation::Add { element: unique_for_probe(client, attempt) }]
    }

    /// All clients together read the set at every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<SetOperation>> {
        nodes_read_last(client, clients, nodes)
            .map(|node| FinalRead { operation: SetOperation::Read, at: Some(node.clone()) })
            .collect()
    }

    fn resolve(planned: &SetOperation, (): &()) -> SetOperation {
        planned.clone()
    }

    fn invocation(operation: &SetOperation) -> Invocation {
        match operation {
            SetOperation::Read => Invocation { function: "read", key: None, value: Value::Nil },
            SetOperation::Add { element } => Invocation { function: "add", key: None, value: Value::Int(*element) },
        }
    }

    fn completion(operation: &SetOperation, elements: &Vec<i64>) -> Value {
        match operation {
            SetOperation::Read => Value::List(elements.iter().copied().map(Value::Int).collect()),
            SetOperation::Add { .. } => Set::invocation(operation).value,
        }
    }

    fn checks(&self) -> Vec<Check> {
        vec![
            Check::Levels(Subject::Objects(ModelName::Set)),
            Check::invariant(WRITES_KEPT, Invariant::Set, Options::default()).in_the_last_look(),
        ]
    }

    /// A retried element may be listed twice.
    fn checks_with_repeats(&self) -> Vec<Check> {
        let kept = Check::invariant(WRITES_KEPT, Invariant::Set, Options { duplicates: true, ..Options::default() });
        vec![Check::Levels(Subject::Objects(ModelName::Set)), kept.in_the_last_look()]
    }

    fn figures(&self, history: &History) -> Vec<(&'static str, u64)> {
        figures_of(history, Invariant::Set, &Options::default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand_xoshiro::Xoshiro256PlusPlus;

    #[test]
    fn elements_are_distinct_and_every_node_is_read_at_the_end() {
        let mut elements = std::collections::BTreeSet::new();
        let nodes: Vec<String> = (1..=5).map(|n| format!("n{n}")).collect();
        let mut looked = std::collections::BTreeSet::new();
        for client in 0..3 {
            for operation in Set.plan(client, 3, 200, &mut Xoshiro256PlusPlus::seed_from_u64(7)) {
                if let SetOperation::Add { element } = operation {
                    assert!(elements.insert(element), "{element} is added twice");
                }
            }
            looked.extend(Set.last_look(client, 3, &nodes).into_iter().filter_map(|look| look.at));
        }
        assert!(elements.len() > 400);
        assert_eq!(looked.len(), 5);
    }
}
