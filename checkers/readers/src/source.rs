//! The text of a history, before its format is known: decompressed, decoded and cut into pieces.

pub(crate) mod colours;
pub(crate) mod compression;
pub(crate) mod deadline_reader;
pub(crate) mod encoding;
pub(crate) mod literals;
pub(crate) mod pieces;
pub(crate) mod progress;
pub(crate) mod text;
