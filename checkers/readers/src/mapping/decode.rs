//! Applies the rules of a mapping to one record. The result depends on nothing else.

use shakedown_history::Value;

use super::decoded::{Decoded, Found};
use super::tree::{NodeId, ROOT, Tree};
use super::{Mapping, Rule, Slot, Take};
use crate::formats::detail::map_of;
use crate::problem::Problem;
use crate::records::{Cell, Rejection};

/// The fields and constants that the rules have chosen for one record.
pub(super) struct Chosen<'a, 't, 'r> {
    tree: &'t mut Tree<'r>,
    entries: Vec<Entry<'a>>,
    /// The bits of their slots.
    slots: u32,
}

struct Entry<'a> {
    slot: Slot,
    part: Option<&'a str>,
    /// `None` for a constant.
    node: Option<NodeId>,
    found: Found<'a>,
}

impl Mapping {
    /// Decodes one record.
    pub(crate) fn decode<'a, 'r: 'a>(&'a self, tree: &mut Tree<'r>) -> Result<Decoded<'a>, Rejection> {
        if self.is_envelope(tree) || self.is_message(tree) {
            return Err(Rejection::Noise);
        }

        let mut chosen = Chosen { tree, entries: Vec::with_capacity(12), slots: 0 };
        let mut with_wildcards = Vec::new();
        for (position, rule) in self.all_rules().enumerate() {
            if !chosen.passes(rule) {
                continue;
            }
            // A rule that only fills slots takes effect when a slot accepts its content.
            if rule.skip
                || !rule.ignore.is_empty()
                || !rule.padding.is_empty()
                || rule.take.is_empty() && rule.set.is_empty()
            {
                chosen.tree.effective_rules.insert(position);
            }
            if rule.skip {
                return Err(Rejection::Other);
            }

            chosen.apply(rule, position, self);
            with_wildcards.extend(rule.ignore.iter().filter_map(|path| path.strip_suffix('*')));
        }

        for outer in with_wildcards {
            chosen.ignore_rest_of(outer.trim_end_matches('.'));
        }
        self.refuse_undeclared(chosen.tree)?;
        Ok(Decoded::new(&chosen, self)?)
    }

    /// True if the scanner must look for the records inside.
    fn is_envelope(&self, tree: &mut Tree<'_>) -> bool {
        self.records.as_ref().is_some_and(|name| tree.find(name).is_some())
    }

    /// Any line of a log may contain `name=value`. An object is a record, unless a rule skips it.
    fn is_message(&self, tree: &mut Tree<'_>) -> bool {
        let mut fields = tree.children(ROOT);
        let is_sign = |node| self.signs.iter().any(|sign| *sign == tree[node].name);
        !fields.clone().any(is_sign) && fields.any(|node| !self.is_declared || tree[node].cell.is_bare())
    }

    fn refuse_undeclared(&self, tree: &mut Tree<'_>) -> Result<(), Problem> {
        let Some(leaf) = tree.first_unclaimed(ROOT, &|path| self.paths.contains(path)) else { return Ok(()) };
        let path = tree.path(leaf);
        let content = tree[leaf].cell.text();

        let is_tested = self.rules.iter().flat_map(|rule| &rule.when).any(|(tested, _)| *tested == path);
        Err(Problem::from(if tree.namesake(leaf).is_some() {
            format!("found the field `{path}` twice: expected it once")
        } else if is_tested {
            format!("found `{content:.60}` in `{path}`, which no rule of the mapping matches in this record")
        } else {
            format!("found the field `{path}`, which the mapping neither takes nor ignores in this record")
        }))
    }

    pub(crate) fn unit_of(&self, path: &str) -> Option<u64> {
        self.units.iter().find(|(known, _)| known == path).map(|(_, unit)| *unit).or(self.unit)
    }
}

impl<'a, 'r: 'a> Chosen<'a, '_, 'r> {
    fn passes(&mut self, rule: &Rule) -> bool {
        rule.when.iter().all(|(path, test)| {
            let node = self.tree.find(path);
            if let Some(node) = node
                && test.compares_text()
            {
                self.tree.mark_compared(node);
            }
            test.holds(node.map(|node| &self.tree[node].cell))
        })
    }

    fn apply(&mut self, rule: &'a Rule, position: usize, mapping: &Mapping) {
        for (path, _) in &rule.when {
            self.tree.find(path).into_iter().for_each(|node| self.tree.mark_tested(node));
        }
        for path in &rule.ignore {
            self.tree.find(path).into_iter().for_each(|node| self.tree.ignore(node, position));
        }
        for path in &rule.padding {
            if let Some(node) = self.tree.find(path).filter(|node| self.tree[*node].cell.is_zero()) {
                self.tree.ignore(node, position);
            }
        }

        for take in &rule.take {
            self.take(take, position, mapping);
        }
        for (slot, json) in &rule.set {
            let found = Found { path: slot.name(), cell: Cell::Json(json), unit: mapping.unit };
            self.offer(Entry { slot: *slot, part: None, node: None, found }, position);
        }
    }

    fn take(&mut self, take: &'a Take, position: usize, mapping: &Mapping) {
        for path in &take.paths {
            let Some(node) = self.tree.find(path).filter(|node| self.tree.is_free_for(*node, position)) else {
                continue;
            };
            self.tree.take(node, take.slot, position);

            let unit = if take.slot.is_time() { mapping.unit_of(path) } else { None };
            let found = Found { path, cell: self.tree[node].cell.clone(), unit };
            self.offer(Entry { slot: take.slot, part: take.part.as_deref(), node: Some(node), found }, position);
        }
    }

    /// The first content of a slot stays. An empty field gives way to another field, and as an outcome or a function also
    /// to a constant.
    fn offer(&mut self, new: Entry<'a>, position: usize) {
        let is_rival = |old: &&mut Entry<'a>| old.slot == new.slot && old.part == new.part;
        let rival = if self.has(new.slot) { self.entries.iter_mut().find(is_rival) } else { None };
        let Some(old) = rival else {
            self.slots |= new.slot.bit();
            self.tree.effective_rules.insert(position);
            return self.entries.push(new);
        };

        let is_nil_a_value = new.slot.may_have_parts() || matches!(new.slot, Slot::Detail(detail) if detail.is_value());
        let may_replace = new.node.is_some() || !is_nil_a_value;
        if old.node.is_some() && old.found.cell.is_empty() && !new.found.cell.is_empty() && may_replace {
            *old = new;
            self.tree.effective_rules.insert(position);
        }
    }

    fn ignore_rest_of(&mut self, path: &str) {
        let outer = if path.is_empty() { Some(ROOT) } else { self.tree.find(path) };
        outer.into_iter().for_each(|outer| self.tree.ignore_rest(outer));
    }
}

impl<'a> Chosen<'a, '_, '_> {
    pub(crate) fn slots(&self) -> impl Iterator<Item = Slot> {
        self.entries.iter().map(|entry| entry.slot)
    }

    #[inline(always)]
    fn has(&self, slot: Slot) -> bool {
        self.slots & slot.bit() != 0
    }

    #[inline(always)]
    pub(crate) fn field(&self, slot: Slot) -> Option<&Found<'a>> {
        if !self.has(slot) {
            return None;
        }
        self.entries.iter().find(|entry| entry.slot == slot).map(|entry| &entry.found)
    }

    #[inline(always)]
    pub(crate) fn filled(&self, slot: Slot) -> Option<Found<'a>> {
        self.field(slot).filter(|found| !found.cell.is_empty()).cloned()
    }

    /// True if the field in a slot has also decided the outcome, or which rule applies.
    pub(crate) fn is_tested(&self, slot: Slot) -> bool {
        let node_of = |slot| self.entries.iter().find(|entry| entry.slot == slot).and_then(|entry| entry.node);
        node_of(slot).is_some_and(|node| self.tree[node].is_tested || node_of(Slot::Outcome) == Some(node))
    }

    pub(crate) fn has_bare_values(&self) -> bool {
        self.entries.iter().any(|entry| entry.slot.may_have_parts() && entry.found.cell.is_bare())
    }

    /// The content of a slot. Its parts join the fields of its own object, if it has one.
    #[inline(always)]
    pub(crate) fn value(&self, slot: Slot) -> Result<Option<Value>, String> {
        if self.has(slot) { self.joined(slot) } else { Ok(None) }
    }

    fn joined(&self, slot: Slot) -> Result<Option<Value>, String> {
        let mut whole = None;
        let mut parts = Vec::new();
        for entry in self.entries.iter().filter(|entry| entry.slot == slot) {
            let value = entry.node.map_or_else(|| entry.found.cell.value(), |node| self.tree.value(node))?;
            match entry.part {
                Some(name) => parts.push((Value::text(name), value)),
                None => whole = Some(value),
            }
        }

        match whole {
            whole if parts.is_empty() => return Ok(whole),
            Some(Value::Map(fields)) => parts.extend(fields),
            Some(Value::Nil) | None => {}
            Some(other) => return Err(format!("found {other} as `{}`, beside its parts", slot.name())),
        }
        Ok(Some(map_of(parts)))
    }
}
