//! Teaches the fast parser what the decoder has made of an event.

use super::dialect::Meaning;
use crate::formats::batch::{Batch, BatchedEvent};
use crate::mapping::{Mapping, Node, ROOT, Slot, Test, Tree};
use crate::records::Cell;

impl Batch {
    /// `is_plain` is true if the decoder has only copied outermost fields.
    pub(crate) fn learn(&mut self, event: &BatchedEvent, is_plain: bool, tree: &Tree<'_>, mapping: &Mapping) {
        if self.renaming.is_proposing {
            return;
        }

        let known = self.extras.len();
        self.learn_extras(event, tree);
        let has_new_form = is_plain && self.learn_form(event, tree, mapping).is_some();
        if has_new_form || self.extras.len() > known {
            (self.json_predictions, self.edn_predictions) = Default::default();
        }
    }

    fn learn_extras(&mut self, event: &BatchedEvent, tree: &Tree<'_>) {
        let BatchedEvent { function, event_type, .. } = *event;
        match &self.decoder.declared {
            Some(mapping) => {
                let names = tree.known_children(ROOT).unwrap_or_default().map(|node| &*tree[node].name);
                for name in names.filter(|name| mapping.always_ignores(name)) {
                    self.extras.learn(function, event_type, name, Default::default());
                }
            }
            None => {
                for (name, counter) in self.decoder.proposer.unused() {
                    self.extras.learn(function, event_type, name, counter);
                }
            }
        }
    }

    /// Returns `None` unless the form of the event is new, and the fast parser can read it.
    fn learn_form(&mut self, event: &BatchedEvent, tree: &Tree<'_>, mapping: &Mapping) -> Option<()> {
        let nodes = tree.known_children(ROOT)?.map(|node| &tree[node]);
        let word = nodes.clone().find(|node| slot_of(node) == Some(Slot::Outcome))?.cell.text();
        if nodes.clone().any(|node| node.cell.is_bare() || !form_decides_tests(node, mapping)) {
            return None;
        }

        let meanings = nodes.filter_map(|node| {
            let slot = slot_of(node)?;
            let unit = if slot.is_time() { mapping.unit_of(&node.name) } else { None };
            Some(Meaning { name: &*node.name, slot, unit })
        });
        let is_jepsens = |one: Meaning<&str>| one.name == one.slot.name_in_jepsen() && one.slot != Slot::Result;
        if self.dialect.is_none() && word == event.event_type.name() && meanings.clone().all(is_jepsens) {
            return None;
        }
        self.dialect.get_or_insert_default().learn(event, meanings, &word, &self.lists)
    }
}

/// A field that has only selected a rule states the type.
fn slot_of(node: &Node<'_>) -> Option<Slot> {
    node.slot.or(node.is_tested.then_some(Slot::Outcome))
}

/// A form has the words for the function and the type, and the kinds of the key and the value.
fn form_decides_tests(node: &Node<'_>, mapping: &Mapping) -> bool {
    let mut tests = mapping.tests_on(&node.name);
    match slot_of(node) {
        Some(Slot::Function | Slot::Outcome) => is_plain_word(&node.cell),
        Some(Slot::Key | Slot::Value | Slot::Result) => {
            let is_taken_apart = node.cell.is_nested() && mapping.reaches_into(&node.name);
            !tests.any(Test::compares_text) && !is_taken_apart
        }
        _ => tests.next().is_none(),
    }
}

/// A test could tell any other content from the word that the fast parser takes it for.
fn is_plain_word(cell: &Cell<'_>) -> bool {
    let start = if cell.is_edn() { ':' } else { '"' };
    cell.source().strip_prefix(start).is_some_and(|word| word.starts_with(char::is_alphabetic))
}
