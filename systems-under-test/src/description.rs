//! How systems describe their defects, events, messages and constants to reports.

pub(crate) mod constants;
pub(crate) mod defects;
pub(crate) mod glossary;
pub(crate) mod summary;
