//! Takes a record apart into its leaves, so that each can be used or accounted for.
//!
//! ```text
//!   {"ClientId":0,"Input":{"Op":"put","Key":"x"},"Output":{"Ok":true}}   ──►   ClientId  Input.Op  Input.Key  Output.Ok
//! ```

use rustc_hash::FxHashMap;
use shakedown_history::internal::StoreFunction;

use super::role::{Place, Role};
use crate::formats::column::{Column, has_result};
use crate::problem::Problem;
use crate::records::{Cell, Named};
use crate::renaming::Renaming;

/// The number of objects around a leaf. Deeper ones count as one field.
const DEPTH: usize = 4;

/// A field of the source.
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
    inner: FxHashMap<Box<str>, usize>,
}

pub(super) struct Leaf<'r> {
    /// The position in the [`Catalogue`].
    pub field: usize,
    pub role: Role,
    pub cell: Cell<'r>,
}

/// All fields so far.
#[derive(Default)]
pub(super) struct Catalogue {
    pub fields: Vec<Field>,
    outer: FxHashMap<Box<str>, usize>,
}

impl Catalogue {
    /// The outermost fields of a record.
    pub fn leaves<'r>(&mut self, record: &[Named<'r>], renaming: &Renaming) -> Result<Vec<Leaf<'r>>, Problem> {
        let mut leaves: Vec<Leaf<'r>> = Vec::with_capacity(2 * record.len());
        // A renamed inner field was copied to the top, but it is found in its place.
        let is_inside = |path: &str, outer: &Named<'_>| {
            outer.cell.is_nested() && path.strip_prefix(outer.written()).is_some_and(|rest| rest.starts_with('.'))
        };

        for named in record
            .iter()
            .filter(|named| named.old.is_none() || !record.iter().any(|outer| is_inside(named.written(), outer)))
        {
            let leaf = self.leaf(None, Place::Top, named, renaming);
            if matches!(leaf.role, Role::Of(_)) && leaves.iter().any(|other| other.field == leaf.field) {
                return Err(format!("found the field `{}` twice: expected it once", named.written()).into());
            }
            leaves.push(leaf);
        }
        Ok(leaves)
    }

    /// The leaf that counts for a role. One with a value is preferred.
    pub fn best<'l, 'r>(&self, leaves: &'l [Leaf<'r>], role: Role) -> Option<&'l Leaf<'r>> {
        leaves
            .iter()
            .filter(|leaf| leaf.role == role)
            .min_by_key(|leaf| (leaf.cell.is_empty(), self.fields[leaf.field].rank))
    }

    pub fn is_input(&self, leaf: &Leaf<'_>) -> bool {
        leaf.role == Role::Of(Column::Value) && self.fields[leaf.field].name.eq_ignore_ascii_case("input")
    }

    /// Replaces each object by its fields, unless it is a value. Returns true if there was a request.
    pub fn open_request<'r>(&mut self, leaves: &mut Vec<Leaf<'r>>, renaming: &Renaming) -> bool {
        let has_function = leaves.iter().any(|leaf| leaf.role == Role::Of(Column::Function));
        self.open(leaves, renaming, Role::Of(Column::Result), &|field, inner| match field.role {
            Role::Of(Column::Function) | Role::Arguments => Some(Place::Request),
            Role::Of(Column::Value) if field.name.eq_ignore_ascii_case("input") => {
                let is_part = |named: &Named<'_>| {
                    matches!(Column::named(renaming.of(&named.name)), Some(Column::Key | Column::Value))
                };
                (!has_function || inner.is_empty() || inner.iter().any(is_part)).then_some(Place::Request)
            }
            _ => None,
        })
    }

    /// Does the same for a reply such as `{"value":7,"revision":3}`, but not for a document that a register holds.
    pub fn open_reply<'r>(
        &mut self,
        leaves: &mut Vec<Leaf<'r>>,
        function: &str,
        has_request: bool,
        renaming: &Renaming,
    ) {
        let has_value = self.best(leaves, Role::Of(Column::Value)).is_some_and(|leaf| !leaf.cell.is_empty());
        self.open(leaves, renaming, Role::Of(Column::Value), &|field, inner| {
            let roles = || {
                inner.iter().map(|named| {
                    Role::of(renaming.nested(&field.path, &named.name).unwrap_or(&named.name), Place::Reply)
                })
            };
            let has_result_inside = || roles().any(|role| role == Role::Of(Column::Result));
            let is_reply = || match StoreFunction::named(function) {
                Some(StoreFunction::Scan | StoreFunction::GetMany) => {
                    has_result_inside()
                        || roles().any(|role| matches!(role, Role::Of(Column::Error) | Role::Unknown))
                        || inner.iter().any(|named| named.cell.is_nested() && named.cell.fields().is_none())
                }
                _ if has_request || !has_result(function) => true,
                _ if roles().any(|role| role == Role::None) => false,
                // Rust's `Result`.
                _ if matches!(inner, [only] if only.name == "Err") => true,
                _ => has_value || has_result_inside(),
            };
            (field.role == Role::Of(Column::Result) && field.place == Place::Top && is_reply()).then_some(Place::Reply)
        });
    }

    /// Opens the objects that `place_of` selects, and those without a meaning of their own. `closed` is never selected.
    fn open<'r>(
        &mut self,
        leaves: &mut Vec<Leaf<'r>>,
        renaming: &Renaming,
        closed: Role,
        place_of: &dyn Fn(&Field, &[Named<'_>]) -> Option<Place>,
    ) -> bool {
        let mut has_opened = false;
        let mut at = 0;
        while let Some(leaf) = leaves.get(at) {
            let outer = leaf.field;
            let field = &self.fields[outer];
            let may_open = leaf.cell.is_nested() && field.role != closed && field.path.matches('.').count() < DEPTH;
            let opened = may_open.then(|| leaf.cell.fields()).flatten().and_then(|inner| {
                let selected = place_of(field, &inner);
                has_opened |= selected.is_some();
                let is_partly_ignored = field.role == Role::Ignored && renaming.reaches_into(&field.path);
                let is_plain =
                    (matches!(field.role, Role::None | Role::Times) || is_partly_ignored) && !inner.is_empty();
                Some((selected.or(is_plain.then_some(field.place))?, inner))
            });

            let Some((place, inner)) = opened else {
                at += 1;
                continue;
            };
            leaves.remove(at);
            leaves.extend(inner.iter().map(|named| self.leaf(Some(outer), place, named, renaming)));
        }
        has_opened
    }

    fn leaf<'r>(&mut self, outer: Option<usize>, place: Place, named: &Named<'r>, renaming: &Renaming) -> Leaf<'r> {
        let known = outer.map_or(&self.outer, |outer| &self.fields[outer].inner).get(named.written());
        let field = known.copied().unwrap_or_else(|| self.add(outer, place, named, renaming));
        Leaf { field, role: self.fields[field].role, cell: named.cell.clone() }
    }

    fn add(&mut self, outer: Option<usize>, place: Place, named: &Named<'_>, renaming: &Renaming) -> usize {
        let around = outer.map(|outer| &self.fields[outer]);
        let (path, new) = match around {
            Some(around) => (format!("{}.{}", around.path, named.name), renaming.nested(&around.path, &named.name)),
            None => (named.written().to_owned(), named.old.as_ref().map(|_| &*named.name)),
        };
        let name = new.unwrap_or(&named.name).to_owned();

        let role = match around.map(|around| around.role) {
            Some(Role::None) if new.is_none() => Role::None,
            Some(Role::Ignored) if renaming.new_name(&path).is_none() => Role::Ignored,
            _ => match Role::of(&name, place) {
                // Beside an operation, the name alone is too vague to overrule its outcome.
                Role::Unknown if place == Place::Top && new.is_none() => Role::None,
                role => role,
            },
        };
        let rank = match (place, role) {
            _ if new.is_some() => 0,
            (Place::Request, Role::Of(Column::Key | Column::Value)) => 1,
            // Loggers and web servers use these names, too.
            _ if ["v", "k", "object", "method", "action", "thread", "session", "sid"].contains(&&*name) => 4,
            (Place::Request, _) if Column::of(&name) != Some(Column::Function) => 5,
            (Place::Top, _) => 2,
            _ => 3,
        };

        let unit = Column::with_unit(&name).and_then(|(_, unit)| unit);
        self.fields.push(Field { path, name, place, role, rank, unit, inner: FxHashMap::default() });
        let field = self.fields.len() - 1;
        outer.map_or(&mut self.outer, |outer| &mut self.fields[outer].inner).insert(named.written().into(), field);
        field
    }
}
