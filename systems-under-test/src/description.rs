//! The descriptions of defects, events, messages and constants that reports show.

pub(crate) mod constants;
pub(crate) mod defects;
pub(crate) mod glossary;
pub(crate) mod summary;
