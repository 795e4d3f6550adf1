//! Decides strings that grow (`get`, `put`, `append`). The result of a `get` also reveals the order of all appends
//! before it.
//!
//! ```text
//!   p0  ─[ append a ]────────────[ append c ]─────────────
//!   p1  ────────[ append b ]──────────────────────────────
//!   p2  ────────────────────────────────────[ get → "ac" ]──     not linearizable: b was appended before the get began
//! ```
//!
//! *Method:* each string that a get returned is split into texts that were put or appended (`pieces.rs`). If there is
//! only one way to do so, and each of these texts was put or appended once, the history is equivalent to one of a
//! register whose values are the strings. An append whose text was observed is a `cas` from one string to the next, a
//! put whose text was observed is a write, and a change that was not observed writes a value that no get returns. No
//! value of this register is written twice, so zones decide (`blocks.rs`, [zones](super::zones)).
//!
//! Three cases are violations at once: a string that cannot be split, a text that occurs twice in a string, and two
//! strings neither of which extends the other. The proof is reduced by leaving out operations (`proof.rs`, `words.rs`).
//!
//! Everything else is searched. The states are the prefixes of the returned strings, and one state for all other
//! strings (`prefixes.rs`).
//!
//! *Proofs* bind few operations: the result of an unbound get is ignored, and an unbound put or append may have
//! happened or not.
//!
//! *Cost:* reading the strings once, and O(n log n).

mod blocks;
mod pieces;
mod prefixes;
mod proof;
mod words;

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, OperationId, Outcome, Value, ValueId};
use crate::model::{ModelMismatch, StringKv};
use crate::verdict::{Budget, Verdict};

use super::automaton::Automaton;
use super::case::Case;
use super::explain::Suspects;
use super::object::Object;
use super::search::{Found, search};
use super::{Finding, Judge, tied};

use blocks::{Blocks, Judgement};
use pieces::Pieces;
use prefixes::Prefixes;

/// Decides the strings of a history, by key.
pub(super) struct Strings;

impl Strings {
    /// Checks that the history holds operations on strings.
    ///
    /// # Errors
    /// The first operation that does not belong to the model, or a history without real-time order.
    pub(crate) fn compile(history: &History) -> Result<Strings, ModelMismatch> {
        match ModelMismatch::without_real_time(history).or_else(|| ModelMismatch::first(history, &StringKv)) {
            Some(problem) => Err(problem),
            None => Ok(Strings),
        }
    }
}

impl Judge for Strings {
    fn judge(&self, history: &History, object: &Object, budget: &Budget) -> Finding {
        let string = GrowingString::new(history, object);
        let pieces = Pieces::from_changes(&string.changes);
        match Blocks::judge(&string, &pieces, None) {
            Judgement::Legal => Finding::Legal,
            Judgement::Illegal(blocks, violation) => {
                Finding::Illegal(vec![proof::explain(&string, &pieces, &blocks, violation)])
            }
            Judgement::Undecided => string.search(object, budget),
        }
    }

    fn judge_tied(&self, history: &History, objects: &[Object], budget: &Budget) -> Verdict {
        let strings: Vec<_> = objects.iter().map(|object| GrowingString::new(history, object)).collect();
        let parts = strings.iter().map(Prefixes::new).map(|(calls, automaton)| (calls, Box::new(automaton) as _));
        tied::check(history, parts.collect(), budget)
    }
}

/// An operation that changes a string, or may have changed it.
#[derive(Clone, Copy, Debug)]
struct Change<'a> {
    operation: OperationId,
    text: &'a str,
    /// True for `put`, false for `append`.
    is_put: bool,
    invoked: EventPosition,
    /// [`NEVER`], if the operation may not have happened.
    completed: EventPosition,
    /// True if the operation certainly happened.
    must: bool,
}

/// An operation that returned a string.
#[derive(Clone, Copy, Debug)]
struct Get {
    operation: OperationId,
    /// Index in [`GrowingString::shown`].
    shown: u32,
    invoked: EventPosition,
    completed: EventPosition,
}

/// One object without the operations that have no effect and no result. Both lists are in the order of invocations.
struct GrowingString<'a> {
    history: &'a History,
    key: Option<ValueId>,
    changes: Vec<Change<'a>>,
    gets: Vec<Get>,
    /// The distinct strings that gets returned.
    shown: Vec<&'a str>,
}

impl<'a> GrowingString<'a> {
    fn new(history: &'a History, object: &Object) -> GrowingString<'a> {
        let mut changes = Vec::new();
        let mut gets = Vec::new();
        let mut shown = Shown::default();

        for &id in &object.operations {
            let operation = history.operation(id);
            let must = match operation.outcome() {
                Outcome::Ok => true,
                Outcome::Info => false,
                Outcome::Fail => continue,
            };
            let invoked = operation.invoked();
            let completed = if must { operation.completed() } else { NEVER };

            let function = operation.function();
            if function != "get" {
                let text = text_of(operation.argument());
                let is_put = function == "put";
                // Appending the empty string has no effect.
                if is_put || !text.is_empty() {
                    changes.push(Change { operation: id, text, is_put, invoked, completed, must });
                }
            } else if must {
                gets.push(Get { operation: id, shown: shown.index(operation), invoked, completed });
            }
        }

        GrowingString { history, key: object.key, changes, gets, shown: shown.texts }
    }

    /// Searches for a legal order.
    fn search(&self, object: &Object, budget: &Budget) -> Finding {
        let (calls, mut automaton) = Prefixes::new(self);
        let automaton: &mut dyn Automaton = &mut automaton;
        match search(&calls, &[automaton.initial()], automaton, budget).found {
            Found::Order => Finding::Legal,
            Found::NoOrder { deepest } => {
                let writers = |_| Vec::new();
                let case = Case {
                    history: self.history,
                    key: object.key,
                    calls: &calls,
                    automaton,
                    writers: &writers,
                    budget,
                };
                Finding::Illegal(vec![case.explain(Suspects::UpTo(deepest))])
            }
            Found::GaveUp { deepest, spent } => Finding::Undecided { deepest, spent },
        }
    }
}

/// Numbers the distinct strings that gets returned.
#[derive(Default)]
struct Shown<'a> {
    texts: Vec<&'a str>,
    /// Nil and empty text are different results with the same string.
    index_by_text: FxHashMap<&'a str, u32>,
    /// Avoids hashing a long string for each get.
    index_by_result: FxHashMap<ValueId, u32>,
}

impl<'a> Shown<'a> {
    fn index(&mut self, get: Operation<'a>) -> u32 {
        *self.index_by_result.entry(get.result_id()).or_insert_with(|| {
            *self.index_by_text.entry(text_of(get.result())).or_insert_with_key(|text| {
                self.texts.push(text);
                self.texts.len() as u32 - 1
            })
        })
    }
}

/// Nil is the empty string.
fn text_of(value: &Value) -> &str {
    match value {
        Value::Text(text) => text,
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::super::definition::{Op, Shape, generate, history, is_linearizable};
    use super::super::memoised::Calls;
    use super::*;
    use crate::ModelName;
    use crate::linearizability::memoised::Modelled;

    fn histories() -> u64 {
        crate::effort::histories(20_000)
    }

    const SHAPE: Shape = Shape {
        model: ModelName::StringKv,
        operations: 9,
        processes: 4,
        keys: 1,
        distinct: true,
        unknown: 2,
        without: &[],
    };

    /// Applies the method without a search.
    fn judged(history: &History) -> Option<Finding> {
        let string = GrowingString::new(history, &Object::whole(history)[0]);
        let pieces = Pieces::from_changes(&string.changes);
        match Blocks::judge(&string, &pieces, None) {
            Judgement::Legal => Some(Finding::Legal),
            Judgement::Illegal(blocks, violation) => {
                Some(Finding::Illegal(vec![proof::explain(&string, &pieces, &blocks, violation)]))
            }
            Judgement::Undecided => None,
        }
    }

    /// Returns the history in which only the bound operations are known to have happened as recorded.
    fn bound(ops: &[Op], is_bound: impl Fn(usize) -> bool) -> Vec<Op> {
        let mut kept = Vec::new();
        for (at, op) in ops.iter().enumerate() {
            let mut op = op.clone();
            if op.outcome == Outcome::Ok && !is_bound(at) {
                if op.function == "get" {
                    continue;
                }
                op.outcome = Outcome::Info;
            }
            kept.push(op);
        }
        kept
    }

    /// Compares the method with the definition, and returns the percentage of histories that it decided.
    fn decided(shape: Shape, histories: u64) -> u64 {
        let (mut legal, mut illegal) = (0, 0);
        for seed in 0..histories {
            let ops = generate(shape, seed);
            let Some(finding) = judged(&history(shape.model, &ops, false)) else { continue };
            let message = |anomaly: &str| format!("seed {seed} of {shape:?}: {anomaly}\n{ops:#?}");
            let Finding::Illegal(anomalies) = finding else {
                assert!(is_linearizable(shape.model, &ops), "{}", message("legal"));
                legal += 1;
                continue;
            };
            illegal += 1;
            let proof: Vec<usize> = anomalies[0].proof.iter().map(|id| id.row()).collect();
            let message = || message(&format!("{anomalies:?}"));
            assert!(!is_linearizable(shape.model, &bound(&ops, |at| proof.contains(&at))), "no proof: {}", message());
            for spared in &proof {
                let fewer = bound(&ops, |at| at != *spared && proof.contains(&at));
                assert!(is_linearizable(shape.model, &fewer), "{spared} is not needed: {}", message());
            }
        }
        assert!(legal > histories / 40 && illegal > histories / 40, "{shape:?}: {legal} legal, {illegal} illegal");
        100 * (legal + illegal) / histories
    }

    #[test]
    fn strings_of_distinct_pieces_agree_with_the_definition() {
        for unknown in [0, 2, 6] {
            assert_eq!(decided(Shape { unknown, ..SHAPE }, histories() / 3), 100);
            assert_eq!(decided(Shape { unknown, without: &["put"], ..SHAPE }, histories() / 3), 100);
        }
    }

    #[test]
    fn strings_of_repeated_pieces_agree_with_the_definition_if_decided() {
        for processes in [3, 5] {
            assert!(decided(Shape { distinct: false, processes, ..SHAPE }, histories()) > 10);
        }
    }

    /// Applies the search alone.
    fn searched(history: &History) -> Finding {
        let object = &Object::whole(history)[0];
        GrowingString::new(history, object).search(object, &Budget::default())
    }

    #[test]
    fn the_search_agrees_with_the_definition() {
        for seed in 0..histories() {
            let unknown = [0, 2, 6][seed as usize % 3];
            let without: &[&str] = if seed % 5 == 0 { &["put"] } else { &[] };
            let shape = Shape { distinct: seed % 2 == 0, processes: 3 + seed % 4, unknown, without, ..SHAPE };
            let ops = generate(shape, seed);
            let found = matches!(searched(&history(shape.model, &ops, false)), Finding::Legal);
            assert_eq!(found, is_linearizable(shape.model, &ops), "seed {seed} of {shape:?}\n{ops:#?}");
        }
    }

    #[test]
    fn the_string_search_agrees_with_the_general_search() {
        let (mut legal, mut illegal) = (0, 0);
        for seed in 0..histories() / 10 {
            let shape = Shape {
                distinct: false,
                operations: 20 + seed % 30,
                processes: 3 + seed % 6,
                unknown: seed % 3,
                ..SHAPE
            };
            let history = history(shape.model, &generate(shape, seed), false);
            let object = &Object::whole(&history)[0];
            let modelled = Modelled::compile(&history, &StringKv).expect("it fits");
            let (calls, mut automaton) = (modelled.calls_of(&history, object), modelled.automaton());
            let plainly = search(&calls, &[0], &mut *automaton, &Budget::of_configurations(200_000)).found;
            let found = searched(&history);
            match plainly {
                Found::Order => assert!(matches!(found, Finding::Legal), "seed {seed} of {shape:?}"),
                Found::NoOrder { .. } => assert!(matches!(found, Finding::Illegal(_)), "seed {seed} of {shape:?}"),
                Found::GaveUp { .. } => continue,
            }
            *if plainly == Found::Order { &mut legal } else { &mut illegal } += 1;
        }
        assert!(legal > histories() / 100 && illegal > histories() / 100, "{legal} legal, {illegal} illegal");
    }
}
