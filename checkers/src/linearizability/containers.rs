//! Methods for queues, stacks, priority queues and sets that need no search. Most of them require that no value is put
//! in twice.
//!
//! ```text
//!   decide ──► Legal
//!          ──► Illegal: few operations that are not linearizable by themselves, a name, a sentence
//!          ──► None: the method does not apply, the search has to decide
//! ```
//!
//! A violation consists of *units*, which are only meaningful as a whole, such as an element with its `put` and its
//! `take`. Units are removed one by one, as long as the rest is still not linearizable.

mod counting;
mod elements;
mod empties;
mod extremes;
mod fifo_queue;
mod fifo_search;
mod grow_only_set;
mod minimize;
mod phrases;
mod priority_queue;
mod range_tree;
mod repeated_values;
mod set_elements;
mod stack;
mod stack_takers;
mod unordered_queue;
mod unordered_search;

use crate::History;
use crate::history::OperationId;
use crate::model::ModelName;
use crate::verdict::{Anomaly, Budget, Verdict};

use elements::STACK;

use super::memoised::Calls;
use super::object::Object;
use super::{Finding, Judge};

/// Decides queues, stacks, priority queues and sets, by search if no special method applies.
pub(super) struct Containers<'a> {
    pub name: ModelName,
    /// The same operations for the search.
    pub calls: &'a dyn Calls,
}

impl Judge for Containers<'_> {
    fn judge(&self, history: &History, object: &Object, budget: &Budget) -> Finding {
        match decide(history, self.name, &object.operations) {
            Some(decision) => Finding::new(history, decision),
            None if self.name == ModelName::Set => {
                let elements = set_elements::split(history, object);
                let mut finding =
                    Finding::combined(elements.iter().map(|element| self.calls.judge(history, element, budget)));
                // The states of one element are not those of the set.
                if let Finding::Illegal(anomalies) = &mut finding
                    && elements.len() > 1
                {
                    anomalies.iter_mut().for_each(|anomaly| anomaly.orders.clear());
                }
                finding
            }
            None if [ModelName::FifoQueue, ModelName::UnorderedQueue].contains(&self.name) => {
                repeated_values::judge(history, object, self.name, self.calls, budget)
            }
            None => self.calls.judge(history, object, budget),
        }
    }

    fn judge_tied(&self, history: &History, objects: &[Object], budget: &Budget) -> Verdict {
        self.calls.judge_tied(history, objects, budget)
    }
}

/// The result of a special method for one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    Legal,
    /// These operations have no legal order by themselves, whichever takes of unknown outcome happened.
    Illegal {
        /// In the order of their invocations.
        operations: Vec<OperationId>,
        /// The name of the anomaly.
        name: &'static str,
        sentence: String,
    },
}

impl Finding {
    fn new(history: &History, decision: Decision) -> Finding {
        match decision {
            Decision::Legal => Finding::Legal,
            Decision::Illegal { operations, name, sentence } => {
                Finding::Illegal(vec![anomaly(history, operations, name, sentence)])
            }
        }
    }
}

/// A violation before it is reduced.
pub(super) struct Violation {
    pub units: Vec<Vec<OperationId>>,
    pub name: &'static str,
    pub sentence: String,
}

/// Decides the operations of one object, which the model has accepted. Returns `None` if no method applies.
pub(super) fn decide(history: &History, model: ModelName, operations: &[OperationId]) -> Option<Decision> {
    match model {
        ModelName::FifoQueue => fifo_queue::decide(history, operations),
        ModelName::UnorderedQueue => unordered_queue::decide(history, operations),
        ModelName::Stack => {
            stack::decide(history, operations).or_else(|| counting::violation(history, operations, &STACK))
        }
        ModelName::PriorityQueue => priority_queue::decide(history, operations),
        ModelName::Set => grow_only_set::decide(history, operations),
        _ => None,
    }
}

pub(super) fn anomaly(
    history: &History,
    operations: Vec<OperationId>,
    name: &'static str,
    sentence: String,
) -> Anomaly {
    let why = phrases::why(history, &operations);
    Anomaly { name, proof: operations, sentence, why, ..Anomaly::default() }
}

/// The approximate number of operations that all attempts to remove units may read. Nearly all violations need fewer
/// than a dozen attempts over few operations.
const TRIALS: usize = 4_000_000;

/// Reduces a violation until no unit can be removed. `find` looks for a violation among the remaining operations and
/// those of `context`.
pub(super) fn reduce(
    violation: Violation,
    context: &[OperationId],
    find: impl Fn(&[OperationId]) -> Option<Violation>,
) -> Decision {
    let mut chunk = violation.units.len().div_ceil(2);
    let mut reduction = Reduction { violation, context, find: &find, looked_at: 0 };

    // Delta debugging (Zeller & Hildebrandt 2002): removes halves, quarters, and so on, down to single units, until
    // none can be removed.
    while reduction.units() > 1 && reduction.looked_at < TRIALS {
        let before = reduction.units();
        reduction.remove_chunks(chunk);
        if chunk == 1 && reduction.units() == before {
            break;
        }
        chunk = (chunk / 2).min(reduction.units()).max(1);
    }

    let Violation { units, name, sentence } = reduction.violation;
    Decision::Illegal { operations: sorted_set(units.iter().flatten()), name, sentence }
}

struct Reduction<'a> {
    /// The last violation that was found.
    violation: Violation,
    context: &'a [OperationId],
    find: &'a dyn Fn(&[OperationId]) -> Option<Violation>,
    /// The number of operations that all attempts have read.
    looked_at: usize,
}

impl Reduction<'_> {
    fn units(&self) -> usize {
        self.violation.units.len()
    }

    /// Removes each run of `chunk` units without which there is still a violation.
    fn remove_chunks(&mut self, chunk: usize) {
        let mut from = 0;
        while from < self.units() && self.looked_at < TRIALS {
            let units = &self.violation.units;
            let to = (from + chunk).min(units.len());
            let rest = sorted_set(units[..from].iter().chain(&units[to..]).flatten().chain(self.context));
            self.looked_at += rest.len();

            match (self.find)(&rest) {
                // The violation that was found may itself need fewer units.
                Some(found) => {
                    self.violation = found;
                    from = 0;
                }
                None => from = to,
            }
        }
    }
}

fn sorted_set<'a>(operations: impl Iterator<Item = &'a OperationId>) -> Vec<OperationId> {
    let mut operations: Vec<OperationId> = operations.copied().collect();
    operations.sort_unstable();
    operations.dedup();
    operations
}

#[cfg(test)]
mod tests {
    use super::super::definition::{Op, Shape, generate, history, is_linearizable};
    use super::*;
    use crate::Outcome;

    /// Compares the method with the definition, and returns the percentage of histories that it decided.
    fn decided(shape: Shape, histories: u64) -> u64 {
        let (mut legal, mut illegal) = (0, 0);
        for seed in 0..histories {
            let ops = generate(shape, seed);
            let history = history(shape.model, &ops, false);
            let operations: Vec<OperationId> = history.operations().map(|operation| operation.id()).collect();
            let Some(decision) = decide(&history, shape.model, &operations) else { continue };
            let message = || format!("seed {seed} of {shape:?}: {decision:?}\n{ops:#?}");
            let is_legal = decision == Decision::Legal;
            assert_eq!(is_legal, is_linearizable(shape.model, &ops), "{}", message());
            *if is_legal { &mut legal } else { &mut illegal } += 1;
            if let Decision::Illegal { operations, .. } = &decision {
                proves(shape, &ops, operations, message);
            }
        }
        assert!(legal > histories / 20 && illegal > histories / 20, "{shape:?}: {legal} legal, {illegal} illegal");
        100 * (legal + illegal) / histories
    }

    /// Asserts that the operations prove the violation whatever the takes of unknown outcome took, and that no element
    /// can be removed.
    fn proves(shape: Shape, ops: &[Op], proof: &[OperationId], message: impl Fn() -> String) {
        let takes = ["dequeue", "pop", "delete-min", "delete-max"];
        let context = |op: &Op| op.outcome == Outcome::Info && takes.contains(&op.function);
        let with_context = |keep: &dyn Fn(usize) -> bool| -> Vec<Op> {
            let kept = ops.iter().enumerate().filter(|(at, op)| keep(*at) || context(op));
            kept.map(|(_, op)| op.clone()).collect()
        };
        let shown = |at: usize| proof.iter().any(|id| id.row() == at);
        assert!(!is_linearizable(shape.model, &with_context(&shown)), "it proves nothing: {}", message());
        if shape.model == ModelName::Set || (shape.model == ModelName::Stack && ops.iter().any(context)) {
            return;
        }
        let element = |op: &Op| if takes.contains(&op.function) { op.answer.clone() } else { op.argument.clone() };
        for id in proof {
            // A take that found nothing is removed by itself.
            let spared = element(&ops[id.row()]);
            let fewer = |at: usize| shown(at) && at != id.row() && (spared.is_empty() || element(&ops[at]) != spared);
            assert!(is_linearizable(shape.model, &with_context(&fewer)), "{spared:?} is not needed: {}", message());
        }
    }

    fn histories() -> u64 {
        crate::effort::histories(20_000)
    }

    fn distinct(model: ModelName) -> Shape {
        Shape { distinct: true, operations: 10, processes: 4, ..Shape::new(model) }
    }

    #[test]
    fn queues_of_distinct_elements_agree_with_the_definition() {
        for model in [ModelName::FifoQueue, ModelName::UnorderedQueue] {
            for unknown in [0, 2, 6] {
                assert_eq!(decided(Shape { unknown, ..distinct(model) }, histories() / 3), 100);
            }
        }
    }

    #[test]
    fn stacks_of_distinct_elements_agree_with_the_definition_if_decided() {
        assert_eq!(decided(Shape { unknown: 0, ..distinct(ModelName::Stack) }, histories() / 3), 100);
        assert!(decided(Shape { unknown: 2, ..distinct(ModelName::Stack) }, histories() / 3) >= 90);
        assert!(decided(Shape { unknown: 6, ..distinct(ModelName::Stack) }, histories() / 3) >= 80);
    }

    #[test]
    fn priority_queues_of_distinct_elements_agree_with_the_definition_if_decided() {
        for without in ["delete-min", "delete-max"] {
            let one_end = Shape {
                without: if without == "delete-min" { &["delete-min"] } else { &["delete-max"] },
                ..distinct(ModelName::PriorityQueue)
            };
            assert_eq!(decided(Shape { unknown: 0, ..one_end }, histories() / 3), 100);
            assert!(decided(Shape { unknown: 2, ..one_end }, histories() / 3) >= 80);
            assert!(decided(Shape { unknown: 6, ..one_end }, histories() / 3) >= 60);
        }
    }

    #[test]
    fn grow_only_sets_agree_with_the_definition() {
        let grows = Shape { without: &["remove", "contains"], ..distinct(ModelName::Set) };
        for unknown in [0, 2, 6] {
            assert_eq!(decided(Shape { unknown, ..grows }, histories() / 3), 100);
        }
    }
}
