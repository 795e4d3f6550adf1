//! The supervisor for Linux on x86-64. `handle` runs in the simulation's process, and `tracer` in a process of its own.

mod calls;
mod handle;
mod protocol;
mod sandbox;
#[allow(unsafe_code)]
mod sys;
mod table;
mod tracer;
mod trees;

pub use handle::{Supervisor, obstacle};
pub use tracer::serve_if_supervisor;

use std::io;

use crate::Error;

/// Turns the error of a step of the supervisor into one that ends the run.
trait Context<T> {
    fn context(self, step: &str) -> Result<T, Error>;
}

impl<T, E: std::fmt::Display> Context<T> for Result<T, E> {
    fn context(self, step: &str) -> Result<T, Error> {
        self.map_err(|error| Error::Failed(format!("{step}: {error}")))
    }
}

/// Like [`Context`], for a step that a machine may forbid. `denial` says what is not allowed, and how to allow it.
trait Privileged<T> {
    fn privileged(self, step: &str, denial: &str) -> Result<T, Error>;
}

impl<T, E: Into<io::Error>> Privileged<T> for Result<T, E> {
    fn privileged(self, step: &str, denial: &str) -> Result<T, Error> {
        // Containers also deny calls with ENOSYS, and `user.max_user_namespaces = 0` denies with ENOSPC.
        const DENIALS: [i32; 4] = [libc::EPERM, libc::EACCES, libc::ENOSYS, libc::ENOSPC];

        match self.map_err(Into::<io::Error>::into) {
            Err(error) if error.raw_os_error().is_some_and(|code| DENIALS.contains(&code)) => {
                Err(Error::Unsupported(format!("a machine where {denial}: {error}")))
            }
            other => other.context(step),
        }
    }
}
