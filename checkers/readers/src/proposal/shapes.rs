//! Remembers the shapes of records that have nothing more to teach the proposal, so that a long file costs little more
//! than its decoding.
//!
//! ```text
//!   {"op":"get","result":"a","host":"n1","start":10}      op is `get`, result is text, host is anything, start is a number
//! ```

use super::Proposer;
use super::catalogue::Leaf;
use super::function::Function;
use super::outcome::NO_RETURN;
use super::role::Role;
use super::survey::{Counter, Objects};
use crate::formats::column::{Column, is_lookup};
use crate::mapping::{NodeId, Phase, ROOT, Tree};
use crate::records::Cell;
use crate::renaming::Renaming;
use crate::words::{Answer, is_same};

const MAX_SHAPES: usize = 48;

#[derive(Clone)]
pub(super) struct Shape {
    /// The position of its function.
    function: usize,
    parts: Vec<Part>,
}

#[derive(Clone)]
pub(crate) struct Part {
    name: Box<str>,
    watch: Watch,
    is_key: bool,
    /// Set for an unused field.
    counter: Option<Counter>,
}

/// The property of a field that another record must share to have the same shape.
#[derive(Clone)]
pub(crate) enum Watch {
    Nothing,
    Kind(Kind),
    /// Its kind, and that it names no outcome.
    Data(Kind),
    Content(Box<str>),
    Parts(Vec<Part>),
}

/// A field of a record that has a known shape.
pub(crate) struct Watched {
    pub node: NodeId,
    pub watch: Watch,
    pub is_key: bool,
    /// Set for an unused field.
    pub counter: Option<Counter>,
}

impl Watch {
    pub(crate) fn is_of_content(&self) -> bool {
        matches!(self, Watch::Content(_))
    }

    /// The parts of an object or a list are not looked at.
    #[inline]
    fn accepts(&self, cell: &Cell<'_>, renaming: &Renaming) -> bool {
        match self {
            Watch::Nothing => !cell.is_nested(),
            Watch::Kind(kind) => kind_of(cell) == Some(*kind),
            Watch::Data(kind) => kind_of(cell) == Some(*kind) && !may_hold_outcome(cell, renaming),
            Watch::Content(content) => is_same(cell.source(), content),
            Watch::Parts(_) => cell.is_nested(),
        }
    }
}

/// The first byte of a content, or 0 for a digit.
type Kind = u8;

/// `None` for the contents that have a meaning of their own.
fn kind_of(cell: &Cell<'_>) -> Option<Kind> {
    let source = cell.source();
    match *source.as_bytes().first()? {
        b'1'..=b'9' => (source != NO_RETURN).then_some(0),
        // A zero may be padding, and the process `nemesis` is no client.
        _ if cell.is_zero() || source.trim_end_matches('"').ends_with("nemesis") => None,
        // Words in a table have no quote in front, but are all of one kind.
        first if cell.is_bare() && first.is_ascii_alphabetic() => Some(b'a'),
        first => Some(first),
    }
}

fn may_be_outcome(word: &str, renaming: &Renaming) -> bool {
    let is_word = word.starts_with(char::is_alphabetic) || word.contains(' ');
    is_word && (Answer::named(word).is_some() || renaming.new_name(word).is_some())
}

fn may_hold_outcome(cell: &Cell<'_>, renaming: &Renaming) -> bool {
    !cell.is_nested() && may_be_outcome(&cell.text(), renaming)
}

/// True if the fields of an object have the names of these parts, in their order, and contents that they accept.
fn fits(parts: &[Part], tree: &mut Tree<'_>, outer: NodeId, renaming: &Renaming) -> bool {
    let nodes = tree.children(outer);
    nodes.len() == parts.len()
        && nodes.zip(parts).all(|(node, part)| {
            is_same(&tree[node].name, &part.name)
                && part.watch.accepts(&tree[node].cell, renaming)
                && match &part.watch {
                    Watch::Parts(inner) => fits(inner, tree, node, renaming),
                    _ => true,
                }
        })
}

/// Visits the fields of a record that fits.
fn visit(parts: &[Part], tree: &Tree<'_>, outer: NodeId, visitor: &mut impl FnMut(&Part, NodeId)) {
    for (node, part) in tree.known_children(outer).unwrap_or_default().zip(parts) {
        visitor(part, node);
        if let Watch::Parts(inner) = &part.watch {
            visit(inner, tree, node, visitor);
        }
    }
}

/// A record that the proposal has just observed.
pub(super) struct Observed<'a, 'r> {
    pub tree: &'a Tree<'r>,
    pub leaves: &'a [Leaf],
    pub function: &'a Function,
    pub phase: Phase,
    /// The counters of the unused leaves.
    pub counters: &'a [(NodeId, Counter)],
}

impl Proposer {
    /// If a record has a known shape, counts its unused fields and returns true.
    pub(super) fn recognise_shape(&mut self, tree: &mut Tree<'_>) -> bool {
        let Proposer { shapes, renaming, survey, .. } = self;
        let Some(Shape { function, parts }) = shapes.iter().find(|shape| fits(&shape.parts, tree, ROOT, renaming))
        else {
            return false;
        };
        self.last_function = *function;

        // The key may stand behind the fields that are counted for it.
        let mut object = None;
        visit(parts, tree, ROOT, &mut |part, node| {
            if part.is_key {
                object = Some(Objects::hash_of_text(&tree[node].cell.text()));
            }
        });
        visit(parts, tree, ROOT, &mut |part, node| {
            if let Some(counter) = part.counter {
                survey.count(counter, &tree[node].cell.text(), object);
            }
        });
        true
    }

    /// The fields of a record, if it has a known shape.
    pub(crate) fn watched(&self, tree: &mut Tree<'_>) -> Option<Vec<Watched>> {
        let Shape { parts, .. } = self.shapes.iter().find(|shape| fits(&shape.parts, tree, ROOT, &self.renaming))?;

        let mut fields = Vec::new();
        visit(parts, tree, ROOT, &mut |part, node| {
            fields.push(Watched { node, watch: part.watch.clone(), is_key: part.is_key, counter: part.counter });
        });
        Some(fields)
    }

    /// True if a record keeps its shape with this content in a watched field.
    pub(crate) fn accepts(&self, watch: &Watch, cell: &Cell<'_>) -> bool {
        watch.accepts(cell, &self.renaming)
    }

    pub(super) fn remember_shape(&mut self, record: &Observed<'_, '_>) {
        if self.shapes.len() < MAX_SHAPES {
            self.shapes.push(Shape { function: record.function.position, parts: self.parts_of(record, ROOT) });
        }
    }

    fn parts_of(&self, record: &Observed<'_, '_>, outer: NodeId) -> Vec<Part> {
        let key = self.catalogue.filled(record.tree, record.leaves, Role::Of(Column::Key));
        let part = |node: NodeId| Part {
            name: (*record.tree[node].name).into(),
            watch: self.watch(record, node),
            is_key: key.is_some_and(|leaf| leaf.node == node),
            counter: record.counters.iter().find(|(unused, _)| *unused == node).map(|(_, counter)| *counter),
        };
        record.tree.known_children(outer).unwrap_or_default().map(part).collect()
    }

    /// What another record must share with this field to be understood in the same way.
    fn watch(&self, record: &Observed<'_, '_>, node: NodeId) -> Watch {
        let cell = &record.tree[node].cell;
        let leaf = record.leaves.iter().find(|leaf| leaf.node == node);
        // Its role in this record, and the one that its name suggests.
        let roles = leaf.map(|leaf| [leaf.role, self.catalogue.fields[leaf.field].role]);
        let is_unused = |role: &Role| matches!(role, Role::None | Role::Ignored | Role::Remark);

        match kind_of(cell) {
            _ if cell.is_nested() && record.tree.known_children(node).is_some() => {
                Watch::Parts(self.parts_of(record, node))
            }
            _ if !cell.is_nested() && roles.is_some_and(|roles| roles.iter().all(is_unused)) => Watch::Nothing,
            Some(kind) if !leaf.is_some_and(|leaf| self.depends_on_content(record, leaf)) => {
                // Another result of the same kind may be an outcome, such as `timeout`.
                let is_result = roles.is_some_and(|roles| roles.contains(&Role::Of(Column::Result)));
                if is_result { Watch::Data(kind) } else { Watch::Kind(kind) }
            }
            _ => Watch::Content(cell.source().into()),
        }
    }

    /// True if another content of the same kind could change the mapping or raise a question.
    fn depends_on_content(&self, record: &Observed<'_, '_>, leaf: &Leaf) -> bool {
        use Column::{Error, Function, Key, Result, Success, Type, Value};
        let Observed { tree, leaves, function, phase, .. } = *record;
        let is_word = |role| matches!(role, Role::Of(Function | Type | Success | Error) | Role::Unknown | Role::Naming);
        let has_other = |role| {
            leaves.iter().any(|other| other.role == role && other.node != leaf.node && !tree[other.node].cell.is_zero())
        };

        match leaf.role {
            role if is_word(role) || is_word(self.catalogue.fields[leaf.field].role) => true,
            // Of two fields with one role, one is displaced only if their contents differ.
            role @ (Role::Of(Key | Value | Result) | Role::Detail(_)) if has_other(role) => true,
            // Beside "not found", the result may be a value or the text of the error.
            Role::Of(Result) => {
                phase == Phase::Ended(Answer::NotFound) || may_hold_outcome(&tree[leaf.node].cell, &self.renaming)
            }
            Role::Of(Value) if is_lookup(&function.name) => has_other(Role::Of(Result)),
            // An amount above 1 is asked about.
            Role::Of(Value) => function.of_store.is_some_and(|one| one.is_counting()) && function.name != "add",
            // A flag may have a new word, and a constant `version` may begin to vary.
            Role::Detail(detail) => detail.is_flag() || !function.uses_with(leaf.role).all(|one| one.varies),
            _ => false,
        }
    }
}
