//! Takes a record apart into its leaves, and remembers the role that each path has by its name.
//!
//! ```text
//!   {"ClientId":0,"Input":{"Op":"put","Key":"x"},"Output":{"Ok":true}}   ──►   ClientId  Input.Op  Input.Key  Output.Ok
//! ```

use rustc_hash::FxHashMap;
use shakedown_history::internal::StoreFunction;

use super::role::{Place, Role};
use crate::formats::column::{Column, has_result};
use crate::formats::detail::IF_VALUE;
use crate::formats::predictions;
use crate::mapping::{NodeId, ROOT, Tree};
use crate::problem::Problem;
use crate::records::Cell;
use crate::renaming::Renaming;

/// The number of objects around a leaf. Deeper ones count as one field.
const DEPTH: usize = 4;
/// Beyond this number, unknown fields are not told apart. Some logs have data in the place of names.
const MAX_FIELDS: usize = 512;

/// A field of the source.
#[derive(Clone)]
pub(super) struct Field {
    /// As the source writes it: `Input.Key`.
    pub path: String,
    /// The last part of the path, after renaming.
    pub name: String,
    pub place: Place,
    pub role: Role,
    /// Of several fields with one role, the lowest counts. 0 if the field was renamed.
    pub rank: u8,
    /// The unit in the name of a time, in nanoseconds.
    pub unit: Option<u64>,
    /// True if it is an object whose fields have roles of their own in some record.
    pub is_opened: bool,
    /// True if the records of all functions have it.
    pub is_shared: bool,
    inner: FxHashMap<Box<str>, usize>,
}

#[derive(Clone, Copy)]
pub(super) struct Leaf {
    pub node: NodeId,
    /// The position in the [`Catalogue`].
    pub field: usize,
    pub role: Role,
}

/// All fields so far.
#[derive(Clone, Default)]
pub(super) struct Catalogue {
    pub fields: Vec<Field>,
    outer: FxHashMap<Box<str>, usize>,
    has_operations: bool,
    pub is_full: bool,
    /// True if the outermost `v` is the version of a logger's format.
    pub has_logger_version: bool,
}

impl Field {
    /// True if it has the name that Jepsen gives to its role.
    pub(crate) fn has_usual_name(&self) -> bool {
        matches!(self.role, Role::Of(column) if column.name().eq_ignore_ascii_case(&self.name))
    }

    /// False for `type`, `event` and `phase`, which have other uses.
    pub(crate) fn names_outcome(&self) -> bool {
        ["status", "outcome"].iter().any(|known| self.name.eq_ignore_ascii_case(known))
    }
}

impl Catalogue {
    /// The leaves for the top-level fields of a record.
    pub(crate) fn outermost(&mut self, tree: &mut Tree<'_>, has_operations: bool, renaming: &Renaming) -> Vec<Leaf> {
        self.has_operations = has_operations;
        let mut leaves = Vec::with_capacity(16);
        leaves.extend(tree.children(ROOT).filter_map(|node| self.leaf(None, Place::Top, tree, node, renaming)));
        leaves
    }

    /// The leaf that counts for a role. One with a content is preferred.
    pub(crate) fn best<'l>(&self, tree: &Tree<'_>, leaves: &'l [Leaf], role: Role) -> Option<&'l Leaf> {
        let alike = leaves.iter().filter(|leaf| leaf.role == role);
        alike.min_by_key(|leaf| (tree[leaf.node].cell.is_empty(), self.fields[leaf.field].rank))
    }

    pub(crate) fn filled<'l>(&self, tree: &Tree<'_>, leaves: &'l [Leaf], role: Role) -> Option<&'l Leaf> {
        self.best(tree, leaves, role).filter(|leaf| !tree[leaf.node].cell.is_empty())
    }

    pub(crate) fn is_input(&self, leaf: &Leaf) -> bool {
        leaf.role == Role::Of(Column::Value) && self.fields[leaf.field].name.eq_ignore_ascii_case("input")
    }

    /// Advises to give this name to each unknown field whose content fits.
    pub(crate) fn advised(
        &self,
        problem: String,
        tree: &Tree<'_>,
        leaves: &[Leaf],
        new: &str,
        fits: fn(&str) -> bool,
    ) -> Problem {
        let unknown = leaves.iter().filter(|leaf| matches!(leaf.role, Role::None | Role::Remark | Role::Data));
        let fitting = unknown.filter(|leaf| fits(&tree[leaf.node].cell.text())).take(2);
        fitting.fold(problem.into(), |problem: Problem, leaf| problem.or_rename([(&self.fields[leaf.field].path, new)]))
    }

    /// Opens an object such as `"timing":{"start":1,"end":2}`.
    pub(crate) fn open_times(&mut self, tree: &mut Tree<'_>, leaves: &mut Vec<Leaf>, renaming: &Renaming) {
        self.open(tree, leaves, renaming, &|field, _| (field.role == Role::Times).then_some(Place::Top));
    }

    /// Replaces each object by its fields, unless it is a value. Returns true if there was a request.
    pub(crate) fn open_request(&mut self, tree: &mut Tree<'_>, leaves: &mut Vec<Leaf>, renaming: &Renaming) -> bool {
        let function = self.filled(tree, leaves, Role::Of(Column::Function)).map(|leaf| tree[leaf.node].cell.text());
        let has_function = function.is_some();
        let is_of_store =
            function.is_some_and(|word| StoreFunction::named(renaming.function(&word).unwrap_or(&word)).is_some());

        self.open(tree, leaves, renaming, &|field, inner| {
            // Beside a function, an object without a key or a value is itself the value: `{"to":"b","amount":10}`.
            let is_request = || !has_function || inner.is_empty() || has_key_or_value(inner, renaming);
            match field.role {
                // `"op":{"type":"put","key":"x"}`
                Role::Of(Column::Function) => Some(Place::Request),
                Role::Arguments if is_of_store || is_request() => Some(Place::Request),
                Role::Of(Column::Value) if field.name.eq_ignore_ascii_case("input") && is_request() => {
                    Some(Place::Request)
                }
                Role::Times => Some(field.place),
                // An inner field was renamed by its path: `header.revision=revision`.
                Role::None | Role::Ignored | Role::Remark if renaming.reaches_into(&field.path) => Some(field.place),
                // An inner field was renamed by its name alone: `ver=version`.
                Role::None if inner.iter().any(|(name, _)| renaming.new_name(name).is_some()) => Some(field.place),
                _ => None,
            }
        });
        leaves.iter().any(|leaf| self.fields[leaf.field].place == Place::Request)
    }

    /// Gives the items of a list such as `["x", 7]` their roles, in the order in which client libraries take them.
    pub(crate) fn open_arguments(
        &mut self,
        tree: &mut Tree<'_>,
        leaves: &mut Vec<Leaf>,
        function: &str,
        renaming: &Renaming,
    ) -> Result<(), Problem> {
        use StoreFunction::{Append, Cas, Delete, Exists, Get, Put, PutIfAbsent, Swap};
        let is_list = |leaf: &Leaf| leaf.role == Role::Arguments && tree[leaf.node].cell.is_list();
        let Some(at) = leaves.iter().position(is_list) else { return Ok(()) };
        let list = leaves[at];
        let items = tree.children(list.node);

        let [key, value] = [Column::Key, Column::Value].map(Role::Of);
        let with_key: &[Role] = match StoreFunction::named(function) {
            // A set has this function too, and there the argument is an element.
            _ if function == "remove" => &[],
            Some(Get | Exists | Delete) => &[key],
            Some(Put | Swap | PutIfAbsent | Append) => &[key, value],
            Some(Cas) => &[key, Role::Detail(IF_VALUE), value],
            _ => &[],
        };
        let roles = match items.len() {
            0 => &[],
            count if count == with_key.len() => with_key,
            // `set ["x","b","EX",60]`: an option may change the meaning of the call.
            count if count > with_key.len() && !with_key.is_empty() => {
                let most = with_key.len();
                let advice = "record each option in a field of its own, or write a mapping";
                return Err(format!("found {count} arguments of {function}: expected at most {most}; {advice}").into());
            }
            1 => &[value][..],
            // The whole list is the value.
            _ => return Ok(()),
        };

        self.fields[list.field].is_opened = true;
        if roles.is_empty() {
            leaves[at].role = Role::Blank;
        } else {
            leaves.remove(at);
        }
        for (node, role) in items.zip(roles) {
            let item = self.leaf(Some(list.field), Place::Request, tree, node, renaming);
            leaves.extend(item.map(|item| Leaf { role: *role, ..item }));
        }
        Ok(())
    }

    /// Opens a reply such as `{"value":7,"revision":3}`, but not a document that a register holds.
    pub(crate) fn open_reply(
        &mut self,
        tree: &mut Tree<'_>,
        leaves: &mut Vec<Leaf>,
        function: &str,
        has_request: bool,
        renaming: &Renaming,
    ) {
        let has_value = self.filled(tree, leaves, Role::Of(Column::Value)).is_some() && self.has_operations;
        let call = Call { function, has_request, has_value };

        self.open(tree, leaves, renaming, &|field, inner| {
            let is_reply = match (field.role, field.place) {
                (Role::Of(Column::Result), Place::Top) => call.is_reply(field, inner, renaming),
                // An object inside the reply is opened only for a renamed field.
                (Role::None | Role::Ignored, Place::Reply) => renaming.reaches_into(&field.path),
                _ => false,
            };
            is_reply.then_some(Place::Reply)
        });
    }

    /// Opens the objects that `place_of` selects. An empty one stays as a leaf without a meaning.
    fn open(&mut self, tree: &mut Tree<'_>, leaves: &mut Vec<Leaf>, renaming: &Renaming, place_of: &PlaceOf<'_>) {
        let mut at = 0;
        while let Some(&Leaf { node, field, role }) = leaves.get(at) {
            let cell = &tree[node].cell;
            let is_object = cell.is_nested() && !cell.is_list() && role != Role::Blank;
            if !is_object || self.fields[field].path.matches('.').count() >= DEPTH {
                at += 1;
                continue;
            }

            let children = tree.children(node);
            let inner: Vec<Inner<'_>> = children.clone().map(|child| (&*tree[child].name, &tree[child].cell)).collect();
            let Some(place) = place_of(&self.fields[field], &inner) else {
                at += 1;
                continue;
            };

            // `at` stays, since it will hold the next leaf or a blank one. Inner fields get their turn at the end.
            self.fields[field].is_opened = true;
            if children.is_empty() {
                leaves[at].role = Role::Blank;
            } else {
                leaves.remove(at);
                leaves.extend(children.filter_map(|child| self.leaf(Some(field), place, tree, child, renaming)));
            }
        }
    }

    /// The leaf for a node, whose field is added if it is new. `None` for an unknown field in a full catalogue.
    fn leaf(
        &mut self,
        outer: Option<usize>,
        place: Place,
        tree: &Tree<'_>,
        node: NodeId,
        renaming: &Renaming,
    ) -> Option<Leaf> {
        let written = &*tree[node].name;
        let known = outer.map_or(&self.outer, |outer| &self.fields[outer].inner).get(written).copied();
        let field = match known {
            Some(field) => field,
            None => {
                let field = self.describe(outer, place, written, &tree[node].cell, renaming);
                if field.role == Role::None && self.fields.len() >= MAX_FIELDS {
                    self.is_full = true;
                    return None;
                }

                self.fields.push(field);
                let field = self.fields.len() - 1;
                outer.map_or(&mut self.outer, |outer| &mut self.fields[outer].inner).insert(written.into(), field);
                field
            }
        };
        Some(Leaf { node, field, role: self.fields[field].role })
    }

    /// Gives a new field its role and its rank. `written` is its name in the source.
    fn describe(
        &self,
        outer: Option<usize>,
        place: Place,
        written: &str,
        cell: &Cell<'_>,
        renaming: &Renaming,
    ) -> Field {
        let around = outer.map(|outer| &self.fields[outer]);
        let (path, new_name) = match around {
            Some(around) => (format!("{}.{written}", around.path), renaming.nested(&around.path, written)),
            None => (written.to_owned(), renaming.new_name(written)),
        };
        let name = new_name.unwrap_or(written).to_owned();

        // Jepsen's tests add fields of their own to events. These are listed, but never asked about.
        let is_beside_jepsen = cell.is_edn() && predictions::Field::named(&name).is_none() && name != "error";
        let role = match (around.map(|around| around.role), Role::in_layout(&name, place, self.has_operations)) {
            // A field in an ignored object is ignored too, unless it was renamed by its whole path.
            (Some(around @ (Role::Ignored | Role::Remark)), _) if renaming.new_name(&path).is_none() => around,
            (_, role) if new_name.is_some() => role,
            // An unknown object was opened only for its renamed fields.
            (Some(Role::None), _) => Role::None,
            (_, role @ Role::Slot(_)) => role,
            // The records of etcd's tests have `Metadata` beside `Input` and `Output`.
            _ if is_beside_jepsen || path == "Metadata" => Role::Remark,
            _ if path == "v" && self.has_logger_version => Role::None,
            // Beside an operation, the name alone is too vague to overrule its outcome.
            (_, Role::Unknown) if place == Place::Top => Role::None,
            (_, role) => role,
        };

        let unit = Column::with_unit(&name).and_then(|(_, unit)| unit);
        let mut field = Field {
            path,
            name,
            place,
            role,
            rank: 0,
            unit,
            is_opened: false,
            is_shared: false,
            inner: FxHashMap::default(),
        };

        field.rank = match (place, role) {
            _ if new_name.is_some() => 0,
            // `Input.Key` wins over a `key` beside the request.
            (Place::Request, Role::Of(Column::Key | Column::Value)) if self.has_operations => 1,
            // In an event, `f` wins over `op`.
            (Place::Top, _) if !self.has_operations && field.has_usual_name() => 1,
            // Loggers and web servers use these names, too.
            _ if ["v", "k", "object", "method", "action", "thread", "session", "sid"].contains(&&*field.name) => 4,
            // `Input.Name` or `Input.Client` may be a mere argument, unlike `Input.Op`.
            (Place::Request, _) if Column::from_name(&field.name) != Some(Column::Function) => 5,
            // `args` is the value only if no other field is.
            (_, Role::Arguments) => 5,
            (Place::Top, _) => 2,
            _ => 3,
        };
        field
    }
}

/// The facts about a record that tell a reply from a document.
struct Call<'a> {
    function: &'a str,
    has_request: bool,
    /// True for a whole operation that has a value beside its result.
    has_value: bool,
}

impl Call<'_> {
    /// True if the object in `result` is a reply, whose fields have roles of their own.
    fn is_reply(&self, result: &Field, inner: &[Inner<'_>], renaming: &Renaming) -> bool {
        let names = inner.iter().map(|(name, _)| renaming.nested(&result.path, name).unwrap_or(name));
        let mut roles = names.map(|name| Role::new(name, Place::Reply));

        // These may also answer with a map of keys to values. A reply has a list, a result or an error.
        if matches!(StoreFunction::named(self.function), Some(StoreFunction::Scan | StoreFunction::GetMany)) {
            return roles.any(|role| matches!(role, Role::Of(Column::Result | Column::Error) | Role::Unknown))
                || inner.iter().any(|(_, cell)| cell.is_list());
        }

        // A recorder that wraps its requests wraps its replies too, and the answer of a put is no document.
        if self.has_request || !has_result(self.function) || renaming.reaches_into(&result.path) {
            return true;
        }
        // One unknown name shows a document: `{"value":7,"owner":"a"}`.
        if roles.clone().any(|role| role == Role::None) {
            return false;
        }

        // `Err` is from Rust's `Result`.
        matches!(inner, [("Err", _)]) || self.has_value || roles.any(|role| role == Role::Of(Column::Result))
    }
}

fn has_key_or_value(inner: &[Inner<'_>], renaming: &Renaming) -> bool {
    inner.iter().any(|(name, _)| matches!(Column::named(renaming.of(name)), Some(Column::Key | Column::Value)))
}

/// The name and the content of a field of an object.
type Inner<'a> = (&'a str, &'a Cell<'a>);

/// The place of the fields of an object, if it is to be opened.
type PlaceOf<'a> = dyn Fn(&Field, &[Inner<'_>]) -> Option<Place> + 'a;
