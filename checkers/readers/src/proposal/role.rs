//! The meaning of a field, by its name and its place.

use shakedown_history::internal::StoreFunction;

use super::survey::Standing;
use crate::formats::column::{Column, holds_operations, holds_request, holds_times};
use crate::formats::detail::{Detail, IF_VALUE, PREVIOUS};
use crate::mapping::Slot;
use crate::question::{ANSWERED, IGNORED, KEY_PART};
use crate::renaming::RAW_CALL;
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
    Slot(Slot),
    /// The field that names the function of its record.
    Naming,
    KeyPart,
    /// All arguments, in a list or an object.
    Arguments,
    /// The steps of a transaction or a batch.
    Steps,
    /// An object with the start and the end.
    Times,
    /// True if nobody knows the outcome, or the opposite under the name [`ANSWERED`].
    Unknown,
    /// These two mean something only for some functions.
    Old,
    New,
    /// The id and the timestamps of one of Chronos's transactions.
    Id,
    Snapshot,
    Commit,
    /// A part of the record that the user's own model gets.
    Data,
    /// A name that only other functions have a use for.
    Unsuited,
    /// A field that means nothing by the definition of its format, or by the user's word.
    Remark,
    Ignored,
    /// A field that means nothing, and is not worth listing.
    Blank,
    None,
}

impl Place {
    pub(crate) fn standing(self) -> Standing {
        match self {
            Place::Top => Standing::Beside,
            Place::Request => Standing::InRequest,
            Place::Reply => Standing::InReply,
        }
    }
}

impl Role {
    /// The role that a name suggests, before the function is known.
    pub(crate) fn new(name: &str, place: Place) -> Role {
        match (place, &*plain(name), Column::from_name(name)) {
            (_, IGNORED, _) => Role::Ignored,
            _ if name == KEY_PART => Role::KeyPart,
            // `{"type":"put","key":"x"}`
            (Place::Request, "type" | "name" | "kind", _) => Role::Of(Column::Function),
            // In a request, these bound a scan and are no times.
            (Place::Request, "start", _) => Role::Detail(Detail::Range("from")),
            (Place::Request, "end", _) => Role::Detail(Detail::Range("to")),
            (Place::Reply, "old" | "oldvalue", _) => Role::Detail(PREVIOUS),
            (Place::Reply | Place::Top, "unknown" | ANSWERED, _) => Role::Unknown,
            // The `value` of a reply is what was read.
            (Place::Reply, _, Some(Column::Value)) | (Place::Reply, "values", _) => Role::Of(Column::Result),
            // A reply has no conditions or bounds, only parts of an answer such as `version`.
            (Place::Reply, _, None) => match Detail::named(name) {
                Some(detail @ Detail::Answer(_)) => Role::Detail(detail),
                _ => Role::None,
            },
            (_, _, Some(column)) => Role::Of(column),
            (_, "args" | "arguments" | "params", _) => Role::Arguments,
            (_, "old" | "oldvalue", _) => Role::Old,
            (_, "new" | "newvalue", _) => Role::New,
            // Chronos's names for the transaction, its session, its start and its commit.
            (Place::Top, "id" | "tid", _) => Role::Id,
            (Place::Top, "sid", _) => Role::Of(Column::Process),
            (Place::Top, "sts", _) => Role::Snapshot,
            (Place::Top, "cts", _) => Role::Commit,
            _ if holds_request(name) => Role::Arguments,
            _ if holds_operations(name) => Role::Steps,
            _ if holds_times(name) => Role::Times,
            // A `version` in a request is a condition.
            (Place::Request, ..) => Detail::named(name).and_then(Detail::in_request).map_or(Role::None, Role::Detail),
            (Place::Top, ..) => Detail::named(name).map_or(Role::None, Role::Detail),
        }
    }

    /// Like [`Role::new`]. Events have one time and a server, and whole operations two times.
    pub(crate) fn in_layout(name: &str, place: Place, has_operations: bool) -> Role {
        let of_event = match &*name.to_ascii_lowercase() {
            _ if has_operations || place != Place::Top => None,
            "final?" | "final" => Some(Role::Slot(Slot::Final)),
            "node" => Some(Role::Slot(Slot::Node)),
            "rebalance-log" => Some(Role::Slot(Slot::Rebalances)),
            "kind" => Some(Role::Of(Column::Type)),
            // Chronos records only whole operations.
            "sid" => Some(Role::None),
            _ => None,
        };

        match (of_event.unwrap_or_else(|| Role::new(name, place)), has_operations) {
            (Role::Of(Column::Time | Column::Index), true) => Role::Remark,
            (Role::Of(Column::Start | Column::End | Column::Duration), false) => Role::Remark,
            (Role::Id | Role::Snapshot | Role::Commit | Role::Times, false) => Role::None,
            (role, _) => role,
        }
    }

    /// The role in an operation with this function.
    pub(crate) fn within(self, function: Option<StoreFunction>, name: &str, place: Place) -> Role {
        let value = Role::Of(Column::Value);
        let names_argument = |function: StoreFunction| match &*plain(name) {
            "delta" | "amount" => Some(function.is_counting()),
            "keys" => Some(function == StoreFunction::GetMany),
            _ => None,
        };

        match (self, function) {
            // `cas old=1 new=2` or `cas from=1 to=2`
            (Role::Old | Role::Detail(Detail::Range("from")), Some(StoreFunction::Cas)) => Role::Detail(IF_VALUE),
            (Role::New | Role::Detail(Detail::Range("to")), Some(StoreFunction::Cas)) => Role::New,
            // `get if_version=3`
            (Role::Detail(detail), _) if !function.is_some_and(|function| detail.suits(function)) => Role::Unsuited,
            (Role::Steps, Some(StoreFunction::Batch)) => value,
            (Role::Old | Role::New | Role::Steps, _) => Role::Unsuited,
            (Role::None, Some(StoreFunction::GetMany)) if name == "values" => Role::Of(Column::Result),
            // `incr delta=2` or `mget keys=[…]`
            (Role::None, Some(function))
                if place != Place::Reply
                    && let Some(suits) = names_argument(function) =>
            {
                if suits {
                    value
                } else {
                    Role::Unsuited
                }
            }
            // The field that names the function is `Naming` by now, so this is a second one. Only whole calls have ids.
            (Role::Of(Column::Function) | Role::Id | Role::Snapshot | Role::Commit | Role::Times, _) => Role::None,
            _ => self,
        }
    }

    /// The role in a record whose request and answer are not taken apart. A flat one is itself the request.
    pub(crate) fn in_whole_call(self, function: &str, is_flat: bool) -> Role {
        match self {
            Role::Of(Column::Process | Column::Start | Column::End | Column::Duration) | Role::Ignored => self,
            Role::Of(Column::Type | Column::Error) => self,
            _ if is_flat => Role::Data,
            Role::Of(Column::Value) if function == RAW_CALL => Role::Slot(Slot::Input),
            Role::Of(Column::Result) if function == RAW_CALL => Role::Slot(Slot::Output),
            Role::Of(Column::Value | Column::Result | Column::Success) | Role::Remark | Role::Unknown => self,
            // A transaction of Chronos lasts from its snapshot to its commit.
            Role::Steps if function == "txn" => Role::Of(Column::Value),
            Role::Snapshot if function == "txn" => Role::Of(Column::Start),
            Role::Commit if function == "txn" => Role::Of(Column::End),
            Role::Id if function == "txn" => Role::Blank,
            _ => Role::None,
        }
    }

    pub(crate) fn is_status(self) -> bool {
        matches!(self, Role::Of(Column::Type | Column::Success))
    }

    /// The slot that the mapping gives to such a field. Rules test the fields with outcomes.
    pub(crate) fn slot(self) -> Option<Slot> {
        Some(match self {
            Role::Naming => Slot::Function,
            Role::Of(Column::Process) => Slot::Process,
            Role::Of(Column::Key) | Role::KeyPart => Slot::Key,
            Role::Of(Column::Value) | Role::New | Role::Arguments => Slot::Value,
            Role::Of(Column::Result) => Slot::Result,
            Role::Of(Column::Error) => Slot::Error,
            Role::Of(Column::Start) => Slot::Start,
            Role::Of(Column::End) => Slot::End,
            Role::Of(Column::Duration) => Slot::Duration,
            Role::Of(Column::Time) => Slot::Time,
            Role::Of(Column::Index) => Slot::Index,
            Role::Detail(detail) => Slot::Detail(detail),
            Role::Slot(slot) => slot,
            _ => return None,
        })
    }
}

/// True if a field at the top of a record has no use but that of an id.
pub(crate) fn may_be_id(name: &str) -> bool {
    matches!(Role::new(name, Place::Top), Role::None | Role::Id | Role::Of(Column::Process))
}
