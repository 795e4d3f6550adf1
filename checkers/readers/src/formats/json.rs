//! Readers for histories in JSON: one object per event, on separate lines, in sequence, or in an array.

mod alternatives;
mod array;
mod event;
mod lines;
mod object;
mod plain;
mod problem;
mod value;

pub(crate) use array::JsonObjects;
pub(crate) use lines::JsonLines;
pub(crate) use object::event_at;
pub(crate) use value::{json_of, value_in};

use problem::problem;

#[cfg(test)]
mod tests;
