//! Serves calls for files from the simulated machine.
//!
//! ```text
//!   File::open("data") ──► openat ──► Files::open ──┬── a simulated file ──► a descriptor from FIRST on
//!                                                   └── None ─────────────► the C library
//! ```
//!
//! Descriptors of simulated files are larger than any that the kernel gives out, so that all other calls only cost a
//! comparison, and a call that is not replaced fails instead of reaching a real file.

mod attributes;
mod descriptors;
mod directories;
mod locks;
mod name;
mod paths;
mod status;

use std::collections::BTreeMap;
use std::ffi::c_int;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};

use super::errno::error;
use super::{lock, process, sockets, threads};
use crate::{ANSWERS, File, Files};
use locks::FileId;
use name::Name;

pub(crate) use attributes::fchmod;
pub(crate) use attributes::fchmodat;
pub(crate) use descriptors::fcntl;
pub(crate) use locks::flock;
pub(crate) use locks::release_all as release_locks;
pub(crate) use paths::unlinkat;
pub(crate) use paths::{linkat, openat};
pub(crate) use paths::{mkdirat, renameat2};
pub(crate) use status::statx;

/// The first descriptor of a simulated file.
const FIRST: c_int = 0x4000_0000;

/// The open files of all simulations.
static OPEN: Mutex<Table> = Mutex::new(Table { next: FIRST, files: BTreeMap::new() });

struct Table {
    next: c_int,
    files: BTreeMap<c_int, Arc<Description>>,
}

/// An open file, which duplicated descriptors share.
struct Description {
    file: Arc<dyn File>,
    /// The flags with which it was opened.
    flags: c_int,
    id: FileId,
}

impl Description {
    fn new(file: Box<dyn File>, flags: c_int) -> Arc<Description> {
        let owner = process::current().map_or(usize::MAX, |process| process.owner);
        let id = FileId { simulation: threads::simulation(), owner, number: number_of(&*file) };
        Arc::new(Description { file: file.into(), flags, id })
    }
}

impl Drop for Description {
    fn drop(&mut self) {
        locks::release_of(self);
    }
}

/// Refers to the definitions of this module.
pub(crate) fn link() {
    let defined = [openat as *const (), fcntl as *const (), statx as *const (), flock as *const ()];
    std::hint::black_box((defined, attributes::chmod as *const (), directories::opendir as *const ()));
}

/// Acts on the open files. Other simulations may hold the lock, which must not change the turns of this one's threads.
fn with_table<R>(act: impl FnOnce(&mut Table) -> R) -> R {
    threads::unsimulated(|| act(&mut lock(&OPEN)))
}

fn add(description: Arc<Description>) -> c_int {
    with_table(|table| {
        let descriptor = table.next;
        table.next = if descriptor + 1 == sockets::FIRST { FIRST } else { descriptor + 1 };
        table.files.insert(descriptor, description);
        descriptor
    })
}

/// Returns `None` for descriptors of the operating system.
fn description(descriptor: c_int) -> Option<io::Result<Arc<Description>>> {
    (descriptor >= FIRST)
        .then(|| with_table(|table| table.files.get(&descriptor).cloned()).ok_or_else(|| error(libc::EBADF)))
}

/// Returns the file or socket of a descriptor. Returns `None` for those of the operating system.
fn file(descriptor: c_int) -> Option<io::Result<Arc<dyn File>>> {
    if descriptor >= sockets::FIRST {
        return Some(sockets::as_file(descriptor));
    }
    Some(description(descriptor)?.map(|description| Arc::clone(&description.file)))
}

fn remove(descriptor: c_int) {
    // The file is dropped outside the lock.
    let removed = with_table(|table| table.files.remove(&descriptor));
    drop(removed);
}

/// Closes the files that the threads of a simulation left open when their machine crashed.
pub(crate) fn close_all(simulation: usize) {
    let is_own = |_: &c_int, description: &mut Arc<Description>| description.id.simulation == simulation;
    let rest: Vec<_> = with_table(|table| table.files.extract_if(.., is_own).collect());
    drop(rest);
}

/// The files of the machine whose code runs on this thread.
fn simulated() -> Option<&'static dyn Files> {
    (ANSWERS.get()?.files)()
}

/// The number of the simulated file at a path. With `creates`, it is a new socket. Returns `None` for a real one.
pub(crate) fn number_at(path: &Path, creates: bool) -> Option<io::Result<u64>> {
    let flags = if creates { libc::O_CREAT | libc::O_EXCL } else { libc::O_RDONLY };
    let opened = paths::open_simulated(simulated()?, &name::resolve(libc::AT_FDCWD, path)?, flags)?;
    if let (true, Ok(file)) = (creates, &opened) {
        file.make_socket();
    }
    Some(opened.map(|file| number_of(&*file)))
}

/// The `st_ino` of an open file.
fn number_of(file: &dyn File) -> u64 {
    file.number().unwrap_or_else(|| hash(&file.path()))
}

/// The `st_ino` of the file at a path.
fn number_in(files: &dyn Files, path: &Path) -> u64 {
    files.number(path).unwrap_or_else(|| hash(path))
}

fn hash(path: &Path) -> u64 {
    let mut hasher = DefaultHasher::new();
    path.hash(&mut hasher);
    hasher.finish()
}
