//! Decides whether an object that was not understood is a record, a part of one, or noise.

use shakedown_history::EventType;

use super::Proposer;
use super::catalogue::Leaf;
use super::role::Role;
use crate::formats::column::{Column, is_function};
use crate::formats::event_type;
use crate::mapping::{Slot, Tree};
use crate::problem::Problem;
use crate::records::Rejection;

impl Proposer {
    /// Classifies an object that has a problem, by its outermost fields.
    pub(crate) fn rejection(&mut self, problem: Problem, tree: &mut Tree<'_>) -> Rejection {
        let mut leaves = self.catalogue.outermost(tree, self.has_operations, &self.renaming);
        let rejection = if self.has_operations {
            of_operation(problem, tree, &leaves)
        } else {
            self.of_event(problem, tree, &mut leaves)
        };
        self.has_noise |= !matches!(rejection, Rejection::Wrong(_));
        rejection
    }

    /// Classifies an object among events. With a function and a type it is an event, even a wrong one.
    fn of_event(&self, problem: Problem, tree: &Tree<'_>, leaves: &mut [Leaf]) -> Rejection {
        let has_function = self.catalogue.filled(tree, leaves, Role::Of(Column::Function)).is_some();
        if has_function && self.event_type(tree, leaves).is_ok() {
            return Rejection::Wrong(problem);
        }

        // Loggers have fields such as `thread` and `event` too. So a part of an event needs two known fields, or no
        // unknown one, and one of them must be about an operation or have Jepsen's name.
        let mut known = leaves.iter().filter(|leaf| is_of_events(leaf.role) && !tree[leaf.node].cell.text().is_empty());
        let count = known.clone().count();
        let is_part = known.any(|leaf| self.is_telling(tree, leaf)) && (count >= 2 || count == leaves.len());
        if is_part { Rejection::Partial(problem) } else { Rejection::Noise }
    }

    /// True for a field that is about an operation, or has Jepsen's name.
    fn is_telling(&self, tree: &Tree<'_>, leaf: &Leaf) -> bool {
        let cell = &tree[leaf.node].cell;
        let field = &self.catalogue.fields[leaf.field];
        let has_own_name = field.rank == 0 || field.has_usual_name();
        match leaf.role {
            Role::Of(Column::Function) => has_own_name || is_function(&cell.text()),
            Role::Of(Column::Process) => has_own_name,
            // `info` is also a level of loggers.
            Role::Of(Column::Type) => event_type::spelled(&cell.text()).is_some_and(|one| one != EventType::Info),
            role => matches!(role, Role::Of(Column::Key | Column::Value)),
        }
    }
}

/// True for a role that events have, and the messages of loggers do not.
fn is_of_events(role: Role) -> bool {
    let is_of_loggers = matches!(role, Role::Of(Column::Index | Column::Time | Column::Error) | Role::Slot(Slot::Node));
    matches!(role, Role::Of(_) | Role::Slot(_) | Role::Arguments) && !is_of_loggers
}

/// A record with a function and a time is an operation, even a wrong one. With two other fields, it may be one.
fn of_operation(problem: Problem, tree: &Tree<'_>, leaves: &[Leaf]) -> Rejection {
    let filled_cells = |column: Column| {
        let cells = leaves.iter().filter(move |leaf| leaf.role == Role::Of(column)).map(|leaf| &tree[leaf.node].cell);
        cells.filter(|cell| !cell.is_empty())
    };
    let count_filled =
        |columns: &[Column]| columns.iter().filter(|column| filled_cells(**column).next().is_some()).count();
    let known = leaves.iter().filter(|leaf| !matches!(leaf.role, Role::None | Role::Remark | Role::Id)).count();

    let times = count_filled(&[Column::Start, Column::End]);
    let names_function = filled_cells(Column::Function).any(|cell| is_function(&cell.text()));
    let has_input = filled_cells(Column::Value).any(|cell| cell.is_nested());
    // A client, a status or a result may belong to a message, so they count only beside one of these.
    let telling = times + usize::from(names_function) + count_filled(&[Column::Key, Column::Value]);
    let has_more =
        telling + count_filled(&[Column::Process, Column::Type, Column::Result]) >= 2 || known == leaves.len();
    // `{"client":0,"args":[…],"timing":{…}}`: the telling fields may be inside.
    let has_parts =
        known > 2 && leaves.iter().any(|leaf| matches!(leaf.role, Role::Arguments | Role::Steps | Role::Times));

    if names_function && times > 0 || has_input && times > 1 {
        Rejection::Wrong(problem)
    } else if telling > 0 && has_more || has_parts {
        Rejection::Partial(problem)
    } else {
        Rejection::Noise
    }
}
