//! Readers for histories in JSON: one object per event, on separate lines, in sequence, or in an array.

#[cfg(feature = "read")]
mod alternatives;
#[cfg(feature = "read")]
mod array;
#[cfg(feature = "read")]
mod event;
#[cfg(feature = "read")]
mod lines;
#[cfg(feature = "read")]
mod object;
#[cfg(feature = "read")]
mod plain;
#[cfg(feature = "read")]
mod problem;
mod value;

#[cfg(feature = "read")]
pub(crate) use array::JsonObjects;
#[cfg(feature = "read")]
pub(crate) use lines::JsonLines;
#[cfg(feature = "read")]
pub(crate) use object::event_at;
#[cfg(feature = "read")]
pub(crate) use value::{json_of, value_in};
pub(crate) use value::{write_item, write_number, write_text, write_value};

#[cfg(feature = "read")]
use problem::problem;

#[cfg(test)]
mod tests;
