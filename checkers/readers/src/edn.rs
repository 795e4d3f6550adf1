//! The syntax of EDN: tokens and values. Histories and the cells of tables both use it.

pub(crate) mod number;
mod text;
pub(crate) mod token;
pub(crate) mod value;

pub(crate) use value::Forms;
