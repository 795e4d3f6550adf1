//! The fields of an event.

use super::column::Column;
use crate::records::{self, Meaning};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Field {
    Of(Column),
    /// The outcome of an operation that has ended.
    Status,
    /// All arguments in one list or object.
    Arguments,
    Final,
    Rebalances,
    Node,
    KeyPart,
    /// True if nobody knows the outcome.
    Unknown,
}
use Field::Of;

impl records::Field for Field {
    fn number(self) -> u32 {
        match self {
            Field::Status => 0,
            Field::Arguments => 1,
            Field::Final => 2,
            Field::Rebalances => 3,
            Field::Node => 4,
            Field::KeyPart => 5,
            Field::Unknown => 6,
            Of(column) => 7 + column as u32,
        }
    }

    fn named(name: &str) -> Option<Meaning<Field>> {
        let (field, unit) = match &*name.to_ascii_lowercase() {
            "final?" | "final" => (Field::Final, None),
            "node" => (Field::Node, None),
            crate::question::KEY_PART => (Field::KeyPart, None),
            "unknown" => (Field::Unknown, None),
            "rebalance-log" => (Field::Rebalances, None),
            "args" | "arguments" | "params" => (Field::Arguments, None),
            "status" | "outcome" => (Field::Status, None),
            "kind" => (Of(Column::Type), None),
            _ => match Column::with_unit(name)? {
                (Column::Start | Column::End | Column::Duration, _) => return None,
                (column, unit) => (Of(column), unit),
            },
        };
        let is_usual = matches!(field, Of(column) if column.name().eq_ignore_ascii_case(name));
        Some(Meaning { field, rank: usize::from(!is_usual), unit })
    }
}
