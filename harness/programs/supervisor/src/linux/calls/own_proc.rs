//! Makes `/proc` look like that of a machine of its own. All hosts share one, whose first process is the supervisor.

use std::fs;
use std::iter::successors;
use std::mem::offset_of;
use std::path::{Path, PathBuf};

use libc::dirent64;

use super::status::Inode;
use super::{Call, Handled, Outcome};
use crate::linux::sys::tracee::Tid;
use crate::linux::tracer::Tracer;

/// The inode of the root of each `/proc`.
const ROOT: u64 = 1;
const FIRST_PROCESS: &str = "/proc/1/";
/// The links that may lead to a stream, as from a log file.
const MAX_LINKS: usize = 4;
/// The bytes below the stack pointer that a function may use (System V ABI, §3.2.2).
const RED_ZONE: u64 = 128;

/// Lists a directory, but no process of another host. Such an entry becomes `.`, which each reader skips. Removing it could
/// leave an empty answer, which would end the listing.
pub(crate) fn list(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let length = tracer.perform(call)?;
    let directory = Inode::at(&call.thread.descriptor_path(call.int(0)));
    if directory != Some(Inode { device: tracer.inodes.proc_device, number: ROOT }) {
        return Ok(Outcome::Return(length));
    }

    let mut entries = call.thread.read(call.arguments[1], length as usize)?;
    let mut rest = &mut entries[..];
    while let Some(size) = rest.get(offset_of!(dirent64, d_reclen)..).and_then(<[u8]>::first_chunk) {
        let (entry, later) = rest.split_at_mut(u16::from_ne_bytes(*size).into());
        let name = &mut entry[offset_of!(dirent64, d_name)..];

        let is_foreign = |id| tracer.processes.get(&id).is_none_or(|process| process.host != call.host);
        if process_named(name).is_some_and(is_foreign) {
            name[..2].copy_from_slice(b".\0");
        }
        rest = later;
    }

    call.thread.write(call.arguments[1], &entries)?;
    Ok(Outcome::Return(length))
}

fn process_named(name: &[u8]) -> Option<Tid> {
    std::ffi::CStr::from_bytes_until_nul(name).ok()?.to_str().ok()?.parse().ok().map(Tid)
}

/// The file of the host's oldest process that an `open` means, if it names one of the process 1.
pub(crate) fn file_of_first_process(tracer: &Tracer, call: &Call) -> Option<PathBuf> {
    // Programs open many files, so the others cost only this short read.
    let position = usize::from(call.number == libc::SYS_openat);
    if call.thread.read(call.arguments[position], FIRST_PROCESS.len()).ok()? != FIRST_PROCESS.as_bytes() {
        return None;
    }

    let path = call.path(position).ok()?;
    let file = path.to_str()?.strip_prefix(FIRST_PROCESS)?;
    Some(tracer.processes_of(call.host).first()?.proc_path(file))
}

/// The stream of the host's oldest process that a path means, if it leads to one of the process 1.
pub(crate) fn stream_of_first_process(tracer: &Tracer, call: &Call, path: &Path) -> Option<PathBuf> {
    let mut paths = successors(Some(path.to_owned()), |path| fs::read_link(path).ok()).take(MAX_LINKS);
    let stream = paths.find_map(|path| Some(path.strip_prefix("/proc/1/fd").ok()?.to_owned()))?;

    let first = *tracer.processes_of(call.host).first()?;
    Some(first.proc_path("fd").join(stream))
}

/// Performs an `open` with another path, which borrows some unused bytes of the thread's stack.
pub(crate) fn open_instead(tracer: &mut Tracer, call: &mut Call, path: &Path) -> Handled {
    let path = [path.as_os_str().as_encoded_bytes(), b"\0"].concat();
    let place = call.registers.rsp - RED_ZONE - path.len() as u64;

    call.thread.write(place, &path)?;
    call.replace_argument(usize::from(call.number == libc::SYS_openat), place);
    Ok(Outcome::Return(tracer.perform(call)?))
}
