//! Records which paths and rules of a mapping have taken effect. The others may be misspelt.

use std::collections::BTreeSet;

use shakedown_history::internal::StoreFunction;
use shakedown_history::{History, Item, Operation, Outcome};

use super::{Mapping, Slot, Tree};
use crate::formats::column::{has_result, needs_answer};
use crate::problem::quoted;

/// Positions of rules. Those beyond its bits always count as members.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RuleSet(u128);

impl RuleSet {
    fn bit(position: usize) -> u128 {
        1u128.unbounded_shl(position as u32)
    }

    pub(crate) fn insert(&mut self, position: usize) {
        self.0 |= RuleSet::bit(position);
    }

    fn lacks(self, position: usize) -> bool {
        !self.0 & RuleSet::bit(position) != 0
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Usage {
    /// `None` before the first record.
    unseen_paths: Option<BTreeSet<String>>,
    effective_rules: RuleSet,
    has_skipped: bool,
    has_skipped_read: bool,
}

impl Usage {
    /// Accounts for a record after it was decoded.
    pub(crate) fn record(&mut self, mapping: &Mapping, tree: &mut Tree<'_>, is_skipped: bool) {
        let unseen = self.unseen_paths.get_or_insert_with(|| mapping.declared_paths.clone());
        unseen.retain(|path| tree.find(path).is_none());
        self.effective_rules.0 |= tree.effective_rules.0;

        self.has_skipped |= is_skipped;
        if is_skipped && let Some(node) = mapping.path_of(Slot::Function).and_then(|path| tree.find(path)) {
            let word = tree[node].cell.text();
            let function = mapping.function(&word);
            self.has_skipped_read |=
                StoreFunction::named(function).map_or(needs_answer(function), StoreFunction::is_read);
        }
    }

    pub(crate) fn merge(&mut self, next: Usage) {
        self.unseen_paths = match (self.unseen_paths.take(), next.unseen_paths) {
            (Some(own), Some(other)) => Some(&own & &other),
            (own, other) => own.or(other),
        };
        self.effective_rules.0 |= next.effective_rules.0;
        self.has_skipped |= next.has_skipped;
        self.has_skipped_read |= next.has_skipped_read;
    }

    /// `has_answers` is true if some operation returns a result, as a `cas` does. Such a history needs no reads.
    pub(crate) fn has_skipped_all_reads(&self, history: &History, has_answers: bool) -> bool {
        let answered = || history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
        let reads = |operation: Operation<'_>| has_result(operation.function()) && !is_blind_transaction(operation);
        if !self.has_skipped || answered().any(reads) {
            return false;
        }

        // The function of a transaction does not tell whether a skipped one has read.
        let has_only_blind_transactions = answered().all(is_blind_transaction);
        self.has_skipped_read || !has_answers || has_only_blind_transactions
    }

    pub(crate) fn notes(&self, mapping: &Mapping) -> Vec<String> {
        let mut notes = Vec::new();
        let Some(paths) = &self.unseen_paths else { return notes };

        if !paths.is_empty() {
            notes.push(format!("the mapping names {}, which no record has", quoted(paths.iter().map(String::as_str))));
        }
        let idle = (0..mapping.rules.len()).filter(|position| self.effective_rules.lacks(*position));
        let numbers: Vec<String> = idle.map(|position| (position + 1).to_string()).collect();
        if !numbers.is_empty() {
            let rules = if numbers.len() == 1 { "rule" } else { "rules" };
            notes.push(format!("{rules} {} of the mapping never took effect", numbers.join(", ")));
        }
        notes
    }
}

fn is_blind_transaction(operation: Operation<'_>) -> bool {
    let is_write = |step: Item<'_>| match step {
        Item::List(parts) => matches!(parts.iter().next(), Some(Item::Text("w" | "write" | "append" | "send"))),
        _ => false,
    };
    let value = [operation.result_id(), operation.argument_id()].map(|id| operation.history().item(id));
    match value {
        [Item::List(steps), _] | [Item::Nil, Item::List(steps)] => {
            operation.function() == "txn" && steps.iter().all(is_write)
        }
        _ => false,
    }
}
