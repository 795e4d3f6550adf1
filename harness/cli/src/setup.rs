//! The subcommands that write the first files of a project: tests, system files and CI jobs.

pub(crate) mod ci;
pub(crate) mod init;
pub(crate) mod new;
