//! The path of a call, as the simulation and the operating system need it.

use std::ffi::{CStr, CString, OsStr, c_char, c_int};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use super::super::{lock, process, threads};
use super::{file, simulated};
use crate::{ANSWERS, Files};

/// A path with the directory to which it is relative. The kernel knows neither simulated descriptors nor the current
/// directory of a simulated process, so a call that it answers gets the resolved path too.
pub(crate) struct Name {
    given: (c_int, *const c_char),
    /// `None` outside a simulation, and for an invalid path or descriptor.
    resolved: Option<CString>,
}

impl Name {
    /// # Safety
    /// The path must be null, or end with a zero.
    pub(crate) unsafe fn new(directory: c_int, path: *const c_char) -> Name {
        let is_simulated = ANSWERS.get().is_some() && !path.is_null();
        // SAFETY: the path is not null, so it ends with a zero.
        let text = is_simulated.then(|| unsafe { CStr::from_ptr(path) }.to_bytes()).filter(|text| !text.is_empty());
        let resolved = text.and_then(|text| resolve(directory, Path::new(OsStr::from_bytes(text))));
        let resolved = resolved.and_then(|path| CString::new(path.into_os_string().into_encoded_bytes()).ok());
        Name { given: (directory, path), resolved }
    }

    pub(crate) fn path(&self) -> Option<&Path> {
        self.resolved.as_ref().map(|path| Path::new(OsStr::from_bytes(path.to_bytes())))
    }

    /// Asks the files of the simulation. Returns `None` if the operating system should answer.
    pub(crate) fn ask<R>(&self, question: impl FnOnce(&dyn Files, &Path) -> Option<R>) -> Option<R> {
        question(simulated()?, self.path()?)
    }

    /// The descriptor to which [`Name::text`] is relative.
    pub(crate) fn directory(&self) -> c_int {
        if self.resolved.is_some() { libc::AT_FDCWD } else { self.given.0 }
    }

    /// The path for the operating system. It is valid as long as this value and the given path are.
    pub(crate) fn text(&self) -> *const c_char {
        self.resolved.as_ref().map_or(self.given.1, |path| path.as_ptr())
    }
}

/// The result is absolute, or relative to the current directory of the program.
pub(crate) fn resolve(directory: c_int, path: &Path) -> Option<PathBuf> {
    if path.is_absolute() {
        return Some(path.to_owned());
    }
    let base = match (directory, file(directory)) {
        (libc::AT_FDCWD, _) => process::current().and_then(|process| lock(&process.directory).clone()),
        (_, Some(simulated)) => Some(simulated.ok()?.path()),
        (_, None) => Some(threads::unsimulated(|| std::fs::read_link(format!("/proc/self/fd/{directory}"))).ok()?),
    };
    Some(base.unwrap_or_default().join(path))
}
