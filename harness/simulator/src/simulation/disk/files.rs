//! The open files of a node, on top of its [`file_system`](super::file_system). They serve both `shakedown::fs` and the
//! system calls of `std::fs`.

pub(crate) mod calls;
mod choices;
pub(crate) mod handle;
pub(crate) mod mount;
mod real;
