//! Tells the records of a history from other objects and lines, by the names of their fields.

use super::column::{Column, has, has_operations, holds_operations, holds_request, holds_times, is_function};
use super::event_type;
use crate::records::{FirstObject, Vocabulary};

pub(crate) static VOCABULARY: Vocabulary = Vocabulary {
    is_field: |name| Column::with_unit(name).is_some(),
    is_time: |name| Column::from_name(name).is_some_and(Column::is_time),
    is_word: |word| is_function(word) || event_type::spelled(word).is_some() && !word.eq_ignore_ascii_case("info"),
    is_header: |names| has(names, Column::Function) && has(names, Column::Type) || has_operations(names),
    is_record: |names| {
        let object = FirstObject { names: names.to_vec(), ..FirstObject::default() };
        object.is_event() || object.is_operation() || has(names, Column::Function) && has(names, Column::Type)
    },
    presets: &[],
    is_ordered_by_time: false,
    takes_outer_fields: true,
};

/// For a mapping, whose [`Renaming`](crate::Renaming) gives each name its use.
pub(crate) static DECLARED: Vocabulary = Vocabulary {
    is_field: |name| matches!(name, "field" | "time" | "ignored"),
    is_time: |name| name == "time",
    is_header: has_declared_names,
    is_record: has_declared_names,
    // No time around a record is added to its fields.
    is_ordered_by_time: true,
    ..VOCABULARY
};

/// Takes any object for a record, and any line of names for a header.
pub(crate) static ANY: Vocabulary = Vocabulary {
    is_field: |_| true,
    is_header: |names| {
        names.len() > 2 && names.iter().all(|name| name.contains(char::is_alphabetic) && !name.contains('='))
    },
    is_record: |_| true,
    ..DECLARED
};

fn has_declared_names(names: &[&str]) -> bool {
    names.iter().filter(|name| matches!(**name, "field" | "time")).count() >= 2
}

impl FirstObject<'_> {
    pub(crate) fn has_column(&self, column: Column) -> bool {
        has(&self.names, column)
    }

    pub(crate) fn is_event(&self) -> bool {
        self.names.contains(&"type") && (self.names.contains(&"f") || self.names.contains(&"process"))
    }

    /// True for a transaction with its start and commit timestamps.
    pub(crate) fn is_timestamped(&self) -> bool {
        self.has("sts") && self.has("cts") && self.has("ops")
    }

    /// True if the object is an operation with its times.
    pub(crate) fn is_operation(&self) -> bool {
        let is_half = self.has("kind") && self.has("id") && self.has("value") && !self.has_column(Column::Function);
        let is_call = self.has("input") && self.has("call") || is_half || self.is_timestamped();
        let ends = || self.has_column(Column::End) && self.has_column(Column::Duration);
        // The description of a test may have a start and operations, too, but no client.
        let is_transaction =
            || self.has_column(Column::Process) && self.names.iter().any(|name| holds_operations(name));
        let has_function =
            self.has_column(Column::Function) || self.names.iter().any(|name| holds_request(name)) || is_transaction();
        let has_times = || self.has_column(Column::Start) || ends() || self.names.iter().any(|name| holds_times(name));
        let is_record = has_function && has_times();
        // A record that lacks only its function counts too, so that the error can name the missing field.
        let is_access = self.has_column(Column::Value)
            || self.has_column(Column::Process) && (self.has_column(Column::Key) || self.has_column(Column::Result));
        let lacks_function = self.has_column(Column::Start) && self.has_column(Column::End) && is_access;
        !self.is_event() && (is_call || is_record || lacks_function)
    }
}
