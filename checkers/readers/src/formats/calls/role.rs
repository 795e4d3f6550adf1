//! The meaning of a field of an operation, by its name and its place.

use shakedown_history::internal::StoreFunction;

use crate::formats::column::Column;
use crate::formats::detail::{Detail, IF_VALUE, names_argument};
use crate::formats::vocabulary::{holds_operations, holds_request, holds_times};
use crate::question::{IGNORED, KEY_PART};
use crate::survey::Standing;
use crate::words::plain;

/// The object in which a field stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Place {
    Top,
    Request,
    Reply,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Of(Column),
    Detail(Detail),
    KeyPart,
    /// All arguments, in a list or an object.
    Arguments,
    /// The steps of a transaction or a batch.
    Steps,
    /// An object with the start and the end.
    Times,
    /// True if nobody knows the outcome.
    Unknown,
    /// These two mean something only for some functions.
    Old,
    New,
    /// The kind and the id of one of Porcupine's events.
    Kind,
    Id,
    /// The timestamps of one of Chronos's transactions.
    Snapshot,
    Commit,
    Ignored,
    None,
}

impl Place {
    pub fn standing(self) -> Standing {
        match self {
            Place::Top => Standing::Beside,
            Place::Request => Standing::InRequest,
            Place::Reply => Standing::InReply,
        }
    }
}

impl Role {
    pub fn of(name: &str, place: Place) -> Role {
        match (place, &*plain(name), Column::of(name)) {
            (_, IGNORED, _) => Role::Ignored,
            _ if name == KEY_PART => Role::KeyPart,
            (Place::Request, "type" | "name" | "kind", _) => Role::Of(Column::Function),
            (Place::Request, "start", _) => Role::Detail(Detail::Range("from")),
            (Place::Request, "end", _) => Role::Detail(Detail::Range("to")),
            (Place::Reply, "old" | "oldvalue", _) => Role::Detail(Detail::Answer("previous")),
            (Place::Reply | Place::Top, "unknown", _) => Role::Unknown,
            (Place::Reply, _, Some(Column::Value)) | (Place::Reply, "values", _) => Role::Of(Column::Result),
            (Place::Reply, _, None) => match Detail::named(name) {
                Some(detail @ Detail::Answer(_)) => Role::Detail(detail),
                _ => Role::None,
            },
            (_, _, Some(column)) => Role::Of(column),
            (_, "args" | "arguments" | "params", _) => Role::Arguments,
            (_, "old" | "oldvalue", _) => Role::Old,
            (_, "new" | "newvalue", _) => Role::New,
            (Place::Top, "kind", _) => Role::Kind,
            (Place::Top, "id" | "tid", _) => Role::Id,
            (Place::Top, "sid", _) => Role::Of(Column::Process),
            (Place::Top, "sts", _) => Role::Snapshot,
            (Place::Top, "cts", _) => Role::Commit,
            _ if holds_request(name) => Role::Arguments,
            _ if holds_operations(name) => Role::Steps,
            _ if holds_times(name) => Role::Times,
            (Place::Request, ..) => Detail::named(name).and_then(Detail::in_request).map_or(Role::None, Role::Detail),
            (Place::Top, ..) => Detail::named(name).map_or(Role::None, Role::Detail),
        }
    }

    /// The role in an operation with this function.
    pub fn within(self, function: Option<StoreFunction>, name: &str, place: Place) -> Role {
        let value = Role::Of(Column::Value);
        match (self, function) {
            (Role::Old | Role::Detail(Detail::Range("from")), Some(StoreFunction::Cas)) => Role::Detail(IF_VALUE),
            (Role::Detail(Detail::Range("to")), Some(StoreFunction::Cas)) => Role::New,
            (Role::Detail(detail), _) if !function.is_some_and(|function| detail.suits(function)) => Role::None,
            (Role::Steps, Some(StoreFunction::Batch)) => value,
            (Role::None, Some(StoreFunction::GetMany)) if name == "values" => Role::Of(Column::Result),
            (Role::None, Some(function)) if place != Place::Reply && names_argument(name, function) => value,
            _ => self,
        }
    }
}

/// True if a field at the top of a record has no use but that of an id.
pub(crate) fn may_be_id(name: &str) -> bool {
    matches!(Role::of(name, Place::Top), Role::None | Role::Id | Role::Of(Column::Process))
}
