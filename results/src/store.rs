//! The files of runs and campaigns. All are written through `owned`, which never replaces a file of the user's.

pub mod directory;
pub mod journal;
pub mod owned;
