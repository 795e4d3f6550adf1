//! Describes the calls that use the files of a host's directory, for the story of a failure.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use libc::*;

use super::transfer::message::Message;
use super::{Call, files};
use crate::linux::tracer::Tracer;
use crate::{DIRECTORY, FileUse};

/// The bytes that are kept of each read and write.
const EXCERPT: usize = 400;

/// The file that a call has used with this result, and in which way. The result is 0 if the kernel is yet
/// to perform the call.
pub(crate) fn describe(tracer: &Tracer, call: &Call, result: i64) -> Option<(String, FileUse)> {
    let what = match call.number {
        _ if result < 0 => return None,
        SYS_read | SYS_readv | SYS_pread64 | SYS_preadv => return read(tracer, call),
        SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev => {
            let message = Message::new(call).ok()?;
            let length = if result > 0 { result as usize } else { message.length() };
            FileUse::Wrote { length, start: message.gather(0, length.min(EXCERPT)).ok()? }
        }
        SYS_rename => {
            FileUse::Renamed { to: within_host(tracer, call, &call.thread.read_path(call.arguments[1]).ok()?)? }
        }
        SYS_renameat | SYS_renameat2 => {
            FileUse::Renamed { to: below(tracer, call, call.int(2), &call.thread.read_path(call.arguments[3]).ok()?)? }
        }
        SYS_truncate | SYS_ftruncate => FileUse::Resized { length: call.arguments[1] },
        SYS_unlink | SYS_unlinkat => FileUse::Removed,
        SYS_open | SYS_openat | SYS_creat if files::open_flags(call) & O_TRUNC != 0 => FileUse::Emptied,
        SYS_open if !call.path(0).ok()?.exists() => FileUse::Missed,
        SYS_openat if !call.path_at(0).ok()?.exists() => FileUse::Missed,
        _ => return None,
    };
    Some((file_of(tracer, call)?, what))
}

fn read(tracer: &Tracer, call: &Call) -> Option<(String, FileUse)> {
    let name = file_of(tracer, call)?;
    let descriptor = tracer.descriptor(call, call.int(0)).ok()?;
    let has_offset = matches!(call.number, SYS_pread64 | SYS_preadv);
    let offset = if has_offset { call.arguments[3] } else { rustix::fs::tell(&descriptor.file).ok()? };

    let left = (descriptor.status.st_size as u64).saturating_sub(offset);
    let length = Message::new(call).ok()?.length().min(left as usize);
    if length == 0 && offset > 0 {
        return None;
    }

    let mut start = vec![0; length.min(EXCERPT)];
    fs::File::from(descriptor.file).read_exact_at(&mut start, offset).ok()?;
    Some((name, FileUse::Read { length, start }))
}

/// The file of a call's first descriptor or path, if that is in the directory of a host.
pub(crate) fn file_of(tracer: &Tracer, call: &Call) -> Option<String> {
    let has_descriptor =
        call.is_transfer() || matches!(call.number, SYS_ftruncate | SYS_fallocate | SYS_fsync | SYS_fdatasync);
    if !has_descriptor {
        return named_file(tracer, call);
    }

    let path = fs::read_link(call.thread.descriptor_path(call.int(0))).ok()?;
    if path.is_absolute() { within_host(tracer, call, &path) } else { None }
}

/// The same for a path alone.
pub(crate) fn named_file(tracer: &Tracer, call: &Call) -> Option<String> {
    let path = files::subject(call)?;
    match call.number {
        SYS_openat | SYS_mkdirat | SYS_unlinkat | SYS_renameat | SYS_renameat2 => {
            below(tracer, call, call.int(0), &path)
        }
        _ => within_host(tracer, call, &path),
    }
}

fn within_host(tracer: &Tracer, call: &Call, path: &Path) -> Option<String> {
    below(tracer, call, AT_FDCWD, path)
}

/// A relative path begins at the descriptor `directory`.
fn below(tracer: &Tracer, call: &Call, directory: i32, path: &Path) -> Option<String> {
    let link = call.thread.resolve(directory, Path::new(""));
    let directory = if path.is_relative() { fs::read_link(link).ok()? } else { PathBuf::new() };
    let path = tracer.views.on_disk(directory.join(path));

    let within: PathBuf = path.strip_prefix(DIRECTORY).ok()?.iter().skip(1).collect();
    Some(if within.as_os_str().is_empty() { ".".to_owned() } else { within.display().to_string() })
}
