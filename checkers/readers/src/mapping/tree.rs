//! A record as a tree whose objects and lists are parsed only when a path leads into them. Each node remembers what
//! became of it, so that nothing is dropped unnoticed.

use std::borrow::Cow;
use std::ops::Range;

use shakedown_history::Value;
use shakedown_history::internal::NESTING;

use super::usage::RuleSet;
use super::{Slot, WHOLE};
use crate::formats::detail::map_of;
use crate::records::{Cell, Named};
use crate::words::is_same;

pub(crate) type NodeId = usize;

pub(crate) const ROOT: NodeId = 0;

/// Greater than the position of any rule.
const NO_RULE: usize = usize::MAX;
/// Wildcards apply after all rules.
const WILDCARD: usize = NO_RULE - 1;

pub(crate) struct Tree<'r> {
    nodes: Vec<Node<'r>>,
    pub(super) effective_rules: RuleSet,
}

pub(crate) struct Node<'r> {
    /// As the source writes it. The items of a list have their positions as names.
    pub name: Cow<'r, str>,
    pub cell: Cell<'r>,
    parent: NodeId,
    children: Option<Range<NodeId>>,
    /// The first rule that took or ignored it, and the first that did so with something inside it.
    claimed_by: usize,
    entered_by: usize,
    is_ignored: bool,
    pub is_tested: bool,
    /// True if its text has decided something, so that another text may give the record another meaning.
    pub is_compared: bool,
    /// The last slot for which a rule took it.
    pub slot: Option<Slot>,
}

impl<'r> Node<'r> {
    fn new(name: Cow<'r, str>, cell: Cell<'r>, parent: NodeId) -> Node<'r> {
        Node {
            name,
            cell,
            parent,
            children: None,
            claimed_by: NO_RULE,
            entered_by: NO_RULE,
            is_ignored: false,
            is_tested: false,
            is_compared: false,
            slot: None,
        }
    }
}

impl<'r> std::ops::Index<NodeId> for Tree<'r> {
    type Output = Node<'r>;

    fn index(&self, node: NodeId) -> &Node<'r> {
        &self.nodes[node]
    }
}

impl<'r> Tree<'r> {
    pub(crate) fn new(fields: &[Named<'r>]) -> Tree<'r> {
        // A renaming copies an inner field to the top, but the tree has it in its place.
        let is_copy = |field: &Named<'_>| {
            let is_around = |outer: &Named<'_>| {
                let rest = field.written().strip_prefix(outer.written());
                outer.cell.is_nested() && rest.is_some_and(|rest| rest.starts_with('.'))
            };
            field.old.is_some() && fields.iter().any(is_around)
        };

        let mut nodes = Vec::with_capacity(2 * fields.len() + 1);
        nodes.push(Node::new("".into(), Cell::Json("{}"), ROOT));
        for field in fields.iter().filter(|field| !is_copy(field)) {
            nodes.push(Node::new(field.old.as_ref().unwrap_or(&field.name).clone(), field.cell.clone(), ROOT));
        }
        nodes[ROOT].children = Some(1..nodes.len());
        Tree { nodes, effective_rules: RuleSet::default() }
    }

    #[inline]
    pub(crate) fn children(&mut self, node: NodeId) -> Range<NodeId> {
        self.known_children(node).unwrap_or_else(|| self.open(node))
    }

    fn open(&mut self, node: NodeId) -> Range<NodeId> {
        let first = self.nodes.len();
        let inner = self.nodes[node].cell.contents();
        self.nodes.extend(inner.into_iter().map(|named| Node::new(named.name, named.cell, node)));
        self.nodes[node].children = Some(first..self.nodes.len());
        first..self.nodes.len()
    }

    /// `None` unless they were asked for.
    pub(crate) fn known_children(&self, node: NodeId) -> Option<Range<NodeId>> {
        self.nodes[node].children.clone()
    }

    /// The node at a path such as `Output.Value`. Names may contain dots themselves.
    pub(crate) fn find(&mut self, path: &str) -> Option<NodeId> {
        if path == WHOLE { Some(ROOT) } else { self.find_in(ROOT, path) }
    }

    fn find_in(&mut self, outer: NodeId, path: &str) -> Option<NodeId> {
        for node in self.children(outer) {
            let name = &*self.nodes[node].name;
            if is_same(name, path) {
                return Some(node);
            }

            let length = name.len();
            if path.as_bytes().get(length) == Some(&b'.')
                && path.starts_with(name)
                && let Some(inner) = self.find_in(node, &path[length + 1..])
            {
                return Some(inner);
            }
        }
        None
    }

    pub(crate) fn path(&self, node: NodeId) -> Cow<'_, str> {
        match &self.nodes[node] {
            Node { parent: ROOT, name, .. } => Cow::Borrowed(name),
            Node { parent, name, .. } => format!("{}.{name}", self.path(*parent)).into(),
        }
    }

    fn outer_nodes(&self, node: NodeId) -> impl Iterator<Item = NodeId> {
        std::iter::successors(Some(node), |node| (*node != ROOT).then(|| self.nodes[*node].parent)).skip(1)
    }

    /// False if an earlier rule has decided about the node, a part of it, or an object around it.
    pub(crate) fn is_free_for(&self, node: NodeId, rule: usize) -> bool {
        let Node { claimed_by, entered_by, is_ignored, .. } = self.nodes[node];
        let is_claimed_around = || self.outer_nodes(node).any(|outer| self.nodes[outer].claimed_by < rule);
        node == ROOT || claimed_by.min(entered_by) >= rule && !is_ignored && !is_claimed_around()
    }

    /// Takes a node for a slot. The whole record stays free for other rules.
    pub(crate) fn take(&mut self, node: NodeId, slot: Slot, rule: usize) {
        if node == ROOT {
            self.nodes[ROOT].is_tested = true;
        } else {
            self.nodes[node].slot = Some(slot);
            self.nodes[node].is_compared |= slot.is_interpreted();
            self.claim(node, rule);
        }
    }

    fn claim(&mut self, node: NodeId, rule: usize) {
        self.nodes[node].claimed_by = self.nodes[node].claimed_by.min(rule);
        let mut outer = node;
        while outer != ROOT {
            outer = self.nodes[outer].parent;
            self.nodes[outer].entered_by = self.nodes[outer].entered_by.min(rule);
        }
    }

    pub(crate) fn ignore(&mut self, node: NodeId, rule: usize) {
        if node != ROOT && self.nodes[node].claimed_by == NO_RULE {
            self.nodes[node].is_ignored = true;
            self.claim(node, rule);
        }
    }

    /// Ignores the children of a node that no rule has touched.
    pub(crate) fn ignore_rest(&mut self, outer: NodeId) {
        for node in self.children(outer) {
            if self.nodes[node].entered_by == NO_RULE {
                self.ignore(node, WILDCARD);
            }
        }
    }

    /// The paths of the nodes that only a wildcard has accounted for.
    pub(crate) fn ignored_by_wildcards(&self) -> impl Iterator<Item = Cow<'_, str>> {
        let is_wild = |node: &NodeId| self.nodes[*node].claimed_by == WILDCARD && !self.nodes[*node].is_tested;
        (0..self.nodes.len()).filter(is_wild).map(|node| self.path(node))
    }

    /// A test accounts for a leaf, but not for the fields of an object.
    pub(crate) fn mark_tested(&mut self, node: NodeId) {
        self.nodes[node].is_tested |= node != ROOT;
    }

    pub(crate) fn mark_compared(&mut self, node: NodeId) {
        self.nodes[node].is_compared = true;
    }

    /// The content of a node without its ignored parts. The whole record also lacks the fields that have other slots.
    pub(crate) fn value(&self, node: NodeId) -> Result<Value, String> {
        let Node { cell, children, entered_by, .. } = &self.nodes[node];
        let children = match children {
            Some(children) if node == ROOT || *entered_by != NO_RULE => children.clone(),
            _ => return cell.value(),
        };

        let is_kept = |child: &NodeId| {
            let child = &self.nodes[*child];
            !child.is_ignored && (node != ROOT || child.claimed_by == NO_RULE)
        };
        let mut fields = Vec::new();
        for child in children.filter(is_kept) {
            fields.push((Value::text(&self.nodes[child].name), self.value(child)?));
        }

        if cell.text().starts_with('{') {
            Ok(map_of(fields))
        } else {
            Ok(Value::List(fields.into_iter().map(|(_, item)| item).collect()))
        }
    }

    /// The first leaf that nothing has taken, ignored or tested. `may_be_empty` excuses one without a content.
    pub(crate) fn first_unclaimed(&mut self, outer: NodeId, may_be_empty: &dyn Fn(&str) -> bool) -> Option<NodeId> {
        if outer == ROOT && self.nodes[ROOT].is_tested {
            return None;
        }

        for node in self.children(outer) {
            if self.nodes[node].claimed_by != NO_RULE {
                continue;
            }

            let is_flat = !self.is_opened(node) && !self.nodes[node].cell.is_nested();
            let is_leaf = is_flat || self.outer_nodes(node).count() > NESTING || self.children(node).is_empty();
            let found = if is_leaf {
                (!self.is_excused(node, may_be_empty)).then_some(node)
            } else {
                self.first_unclaimed(node, may_be_empty)
            };
            if found.is_some() {
                return found;
            }
        }
        None
    }

    fn is_opened(&self, node: NodeId) -> bool {
        self.nodes[node].children.is_some()
    }

    fn is_excused(&self, leaf: NodeId, may_be_empty: &dyn Fn(&str) -> bool) -> bool {
        let Node { cell, is_tested, .. } = &self.nodes[leaf];
        let is_empty = cell.is_empty() || cell.is_nested();
        *is_tested
            || is_empty && may_be_empty(&self.path(leaf))
            || self.namesake(leaf).is_some_and(|first| first.is_ignored)
    }

    /// An earlier field of the same object with the same name.
    pub(crate) fn namesake(&self, node: NodeId) -> Option<&Node<'r>> {
        let Node { parent, name, .. } = &self.nodes[node];
        let first = self.nodes[*parent].children.as_ref()?.start;
        self.nodes[first..node].iter().find(|other| other.name == *name)
    }
}
