//! Serves calls for files from the simulated machine.
//!
//! ```text
//!   File::open("data") ──► open64 ──► Files::open ──┬── a simulated file ──► a descriptor from FIRST on
//!                                                   └── None ─────────────► the C library
//! ```
//!
//! Descriptors of simulated files are larger than any that the kernel gives out, so that all other calls only cost a
//! comparison, and a call that is not replaced fails instead of reaching a real file.

mod descriptors;
mod directories;
mod paths;
mod status;

use std::collections::BTreeMap;
use std::ffi::{CStr, OsStr, c_char, c_int};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{sockets, threads};
use crate::{ANSWERS, File, Files};

pub use descriptors::fcntl;
pub use paths::open64;

/// The first descriptor of a simulated file.
const FIRST: c_int = 0x4000_0000;

/// The open files of all simulations.
static OPEN: Mutex<Table> = Mutex::new(Table { next: FIRST, files: BTreeMap::new() });

struct Table {
    next: c_int,
    /// Each file with the simulation to which it belongs.
    files: BTreeMap<c_int, (usize, Arc<dyn File>)>,
}

/// Acts on the open files. Other simulations may hold the lock, which must not change the turns of this one's threads.
fn with_table<R>(act: impl FnOnce(MutexGuard<'_, Table>) -> R) -> R {
    threads::unsimulated(|| act(OPEN.lock().unwrap_or_else(PoisonError::into_inner)))
}

fn add(file: Arc<dyn File>) -> c_int {
    let simulation = threads::simulation();
    with_table(|mut table| {
        let descriptor = table.next;
        table.next = if descriptor + 1 == sockets::FIRST { FIRST } else { descriptor + 1 };
        table.files.insert(descriptor, (simulation, file));
        descriptor
    })
}

/// Returns the file of a descriptor. Returns `None` for those of the operating system.
fn file(descriptor: c_int) -> Option<io::Result<Arc<dyn File>>> {
    if descriptor >= sockets::FIRST {
        return Some(sockets::as_file(descriptor));
    }
    (descriptor >= FIRST).then(|| {
        let found = with_table(|table| table.files.get(&descriptor).map(|(_, file)| Arc::clone(file)));
        found.ok_or_else(|| io::Error::from_raw_os_error(libc::EBADF))
    })
}

fn remove(descriptor: c_int) {
    // The file is dropped outside the lock.
    let removed = with_table(|mut table| table.files.remove(&descriptor));
    drop(removed);
}

/// Closes the files that the threads of a simulation left open when their machine crashed.
pub fn close_all(simulation: usize) {
    let rest = with_table(|mut table| {
        let ended: Vec<c_int> =
            table.files.iter().filter(|(_, (owner, _))| *owner == simulation).map(|(found, _)| *found).collect();
        ended.iter().filter_map(|descriptor| table.files.remove(descriptor)).collect::<Vec<_>>()
    });
    drop(rest);
}

/// The files of the machine whose code runs on this thread.
fn simulated() -> Option<&'static dyn Files> {
    (ANSWERS.get()?.files)()
}

/// The path of a call, relative to the directory of a descriptor. Returns `None` if the operating system must resolve it.
///
/// # Safety
/// The path must be null or end with a zero.
unsafe fn path_at(directory: c_int, path: *const c_char) -> Option<PathBuf> {
    if path.is_null() {
        return None;
    }
    // SAFETY: see above.
    let path = Path::new(OsStr::from_bytes(unsafe { CStr::from_ptr(path) }.to_bytes()));
    if path.is_absolute() || directory == libc::AT_FDCWD {
        return Some(path.to_owned());
    }
    Some(file(directory)?.ok()?.path().join(path))
}
