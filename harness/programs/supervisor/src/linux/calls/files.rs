//! The calls that open and change files. The kernel performs them, and the supervisor notes their simulated time.

use std::mem::offset_of;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use libc::*;
use rustix::fs::{FallocateFlags, FileType, Mode, OFlags};
use rustix::io::Errno;

use super::arguments::Address;
use super::disks::Use;
use super::status::Inode;
use super::{Call, Descriptor, Handled, Outcome, Restart, disks, own_proc};
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{MICROSECOND, NANOSECOND, Nanos, SECOND};
use crate::linux::tracer::thread::{Reason, Wait};

/// SQLite locks these bytes of its index for readers and checkpoints, also within the lock of a writer.
/// See <https://sqlite.org/walformat.html>, section 2.3.
const INNER_LOCKS_OF_SQLITE: RangeInclusive<i64> = 121..=128;

/// True if the call may change the content or the name of a file, or make them durable.
pub(crate) fn may_change(tracer: &Tracer, call: &Call) -> bool {
    match call.number {
        SYS_open | SYS_openat | SYS_creat => open_flags(call) & (O_CREAT | O_TRUNC) != 0,
        SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev | SYS_sendfile => {
            tracer.descriptor(call, call.int(0)).is_ok_and(|target| target.kind() == FileType::RegularFile)
        }
        SYS_rename | SYS_renameat | SYS_renameat2 | SYS_link | SYS_linkat | SYS_symlink | SYS_symlinkat => true,
        SYS_unlink | SYS_unlinkat | SYS_mkdir | SYS_mkdirat | SYS_rmdir => true,
        SYS_truncate | SYS_ftruncate | SYS_fallocate | SYS_fsync | SYS_fdatasync | SYS_msync | SYS_io_submit => true,
        _ => false,
    }
}

pub(crate) fn takes_write_lock(call: &Call) -> bool {
    match call.number {
        SYS_flock => call.int(1) & LOCK_EX != 0,
        SYS_fcntl if matches!(call.int(1), F_SETLK | F_SETLKW | F_OFD_SETLK | F_OFD_SETLKW) => {
            let Ok(lock) = call.thread.read(call.arguments[2], size_of::<flock>()) else { return false };
            let start = lock[offset_of!(flock, l_start)..].first_chunk().copied().map_or(0, i64::from_ne_bytes);
            lock.starts_with(&(F_WRLCK as c_short).to_ne_bytes()) && !INNER_LOCKS_OF_SQLITE.contains(&start)
        }
        _ => false,
    }
}

/// The descriptor that is the first argument, with the name of its file.
pub(crate) fn target(call: &Call) -> Option<(i32, String)> {
    let descriptor = i32::try_from(call.arguments[0]).ok()?;
    let path = std::fs::read_link(call.thread.descriptor_path(descriptor)).ok()?;
    Some((descriptor, path.file_name()?.to_string_lossy().into_owned()))
}

/// The file that a call opens or changes, as the program names it.
pub(crate) fn subject(call: &Call) -> Option<PathBuf> {
    let position = match call.number {
        SYS_open | SYS_creat | SYS_mkdir | SYS_mknod | SYS_rmdir | SYS_unlink | SYS_rename | SYS_link => 0,
        SYS_truncate | SYS_utime | SYS_utimes => 0,
        SYS_openat | SYS_mkdirat | SYS_mknodat | SYS_unlinkat | SYS_renameat | SYS_renameat2 | SYS_linkat => 1,
        SYS_symlink | SYS_utimensat => 1,
        SYS_symlinkat => 2,
        SYS_fallocate | SYS_ftruncate => return target(call).map(|(_, name)| name.into()),
        _ => return None,
    };
    call.thread.read_path(call.arguments[position]).ok()
}

pub(crate) fn open_flags(call: &Call) -> i32 {
    match call.number {
        SYS_open => call.int(1),
        SYS_openat => call.int(2),
        _ => O_CREAT | O_TRUNC,
    }
}

pub(crate) fn open(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let flags = open_flags(call);
    let is_read = flags & (O_ACCMODE | O_CREAT | O_TRUNC) == O_RDONLY;
    if is_read && let Some(file) = own_proc::file_of_first_process(tracer, call) {
        return own_proc::open_instead(tracer, call, &file);
    }
    if is_read && !tracer.inodes.has_fifos {
        return Ok(Outcome::Pass);
    }

    let path = if call.number == SYS_openat { call.path_at(0)? } else { call.path(0)? };
    if let Some(stream) = own_proc::stream_of_first_process(tracer, call, &path) {
        return own_proc::open_instead(tracer, call, &stream);
    }

    let is_new = match rustix::fs::stat(&path) {
        Ok(status) if status.st_mode & S_IFMT == S_IFIFO => return open_fifo(tracer, call, &path, Inode::new(&status)),
        Ok(_) => false,
        Err(_) => flags & O_CREAT != 0,
    };

    let descriptor = tracer.perform(call)?;
    let opened = call.thread.descriptor_path(descriptor as i32);
    if is_new {
        // The path may have ended in a symbolic link.
        let path = std::fs::read_link(&opened).unwrap_or(path);
        modify_parent(tracer, call, &path);
        tracer.disks.note_creation(&tracer.views, &path)?;
    }
    if is_new || flags & O_TRUNC != 0 {
        modify_length(tracer, call, &opened)?;
    }
    Ok(Outcome::Return(descriptor))
}

/// Two ends that only try would never meet. So the first one opens against a temporary end of the supervisor, and
/// returns when the second one has opened.
fn open_fifo(tracer: &mut Tracer, call: &mut Call, path: &Path, fifo: Inode) -> Handled {
    let reason = Reason::Fifo(fifo);

    if call.is_first_attempt() {
        let Some(descriptor) = tracer.attempt(call)? else { return Ok(Outcome::Retry(Restart::IfRequested)) };

        for host in 0..tracer.hosts.len() {
            tracer.wake_where(host, |wait| wait.reason == reason);
        }
        return Ok(Outcome::Return(descriptor));
    }

    let _other_end = rustix::fs::open(path, OFlags::RDWR, Mode::empty())?;
    Ok(Outcome::ReturnLater(tracer.perform(call)?, Wait::because(reason)))
}

pub(crate) fn create(tracer: &mut Tracer, call: &mut Call) -> Handled {
    tracer.perform(call)?;

    let path = match call.number {
        SYS_mkdir | SYS_mknod => call.path(0)?,
        SYS_mkdirat | SYS_mknodat => call.path_at(0)?,
        SYS_symlink => call.path(1)?,
        _ => call.path_at(1)?,
    };
    if let Ok(status) = rustix::fs::lstat(&path) {
        tracer.inodes.modify(Inode::new(&status), call.clock.date());
    }
    modify_parent(tracer, call, &path);
    tracer.disks.note_creation(&tracer.views, &path)?;

    if matches!(call.number, SYS_mknod | SYS_mknodat) {
        tracer.inodes.has_fifos = true;
        tracer.hosts_interact = true;
    }
    Ok(Outcome::Return(0))
}

pub(crate) fn change_names(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let paths = match call.number {
        SYS_unlink | SYS_rmdir => vec![call.path(0)?],
        SYS_unlinkat => vec![call.path_at(0)?],
        SYS_link => vec![call.path(1)?],
        SYS_linkat => vec![call.path_at(2)?],
        SYS_rename => vec![call.path(0)?, call.path(1)?],
        _ => vec![call.path_at(0)?, call.path_at(2)?],
    };
    // The file may have other names, or stay open.
    let named_before = rustix::fs::lstat(&paths[0]);
    disks::change_names(tracer, call, &paths)?;
    if let Ok(status) = named_before.or_else(|_| rustix::fs::lstat(&paths[0])) {
        tracer.inodes.change_status(&status, call.clock.date());
    }

    for path in paths {
        modify_parent(tracer, call, &path);
    }
    Ok(Outcome::Return(0))
}

pub(crate) fn resize(tracer: &mut Tracer, call: &mut Call) -> Handled {
    tracer.perform(call)?;

    let path = if call.number == SYS_truncate { call.path(0)? } else { call.thread.descriptor_path(call.int(0)) };
    modify_length(tracer, call, &path)?;
    Ok(Outcome::Return(0))
}

/// Files are in memory. So an allocation on a disk only sets the length, and a zeroed range is a hole.
pub(crate) fn allocate(
    tracer: &mut Tracer,
    call: &mut Call,
    file: Descriptor,
    mode: i32,
    start: u64,
    length: u64,
) -> Handled {
    let end = start.saturating_add(length);
    let kind = mode & !FALLOC_FL_KEEP_SIZE;
    let least_length = if mode & FALLOC_FL_KEEP_SIZE == 0 { end } else { 0 };

    if kind == 0 && tracer.disks.holds(&file.status) && length > 0 {
        tracer.disks.check_room(&tracer.views, &file, end as usize)?;
        return reserve(tracer, call, &file, end, least_length);
    }

    let outcome = if kind == FALLOC_FL_ZERO_RANGE {
        tracer.disks.check_room(&tracer.views, &file, end as usize)?;
        rustix::fs::fallocate(&file.file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, start, length)?;
        reserve(tracer, call, &file, end, least_length)?
    } else {
        resize(tracer, call)?
    };
    tracer.disks.reread(&file.path(), start as usize..end as usize)?;
    Ok(outcome)
}

fn reserve(tracer: &mut Tracer, call: &mut Call, file: &Descriptor, end: u64, least_length: u64) -> Handled {
    call.replace(SYS_ftruncate, &[file.number as u64, least_length.max(file.status.st_size as u64)]);
    let outcome = resize(tracer, call)?;
    tracer.disks.reserve(&file.status, end as usize);
    Ok(outcome)
}

fn modify_length(tracer: &mut Tracer, call: &Call, path: &Path) -> Result<(), Errno> {
    let file = rustix::fs::stat(path)?;
    tracer.inodes.modify(Inode::new(&file), call.clock.date());
    tracer.disks.note_length(&file);
    if call.number != SYS_fallocate {
        tracer.disks.note_truncation(&file);
    }
    Ok(())
}

fn modify_parent(tracer: &mut Tracer, call: &mut Call, path: &Path) {
    call.note_written(path.file_name().unwrap_or_default().as_encoded_bytes());
    disks::note_name(tracer, call, path);
    if let Some(parent) = path.parent().and_then(Inode::at) {
        tracer.inodes.modify(parent, call.clock.date());
    }
}

pub(crate) fn map(
    tracer: &mut Tracer,
    call: &mut Call,
    _hint: Address,
    _length: u64,
    protection: i32,
    flags: i32,
    file: Descriptor,
) -> Handled {
    if protection & PROT_EXEC != 0
        && let Ok(path) = std::fs::read_link(file.path())
    {
        tracer.note_executable(path);
    }
    if protection & PROT_WRITE != 0 && flags & MAP_SHARED != 0 {
        tracer.disks.note_mapping(&file.status);
        disks::note_use(tracer, call, &file.path(), &file.status, Use::Mapping);
    }
    Ok(Outcome::Pass)
}

pub(crate) fn watch(tracer: &mut Tracer, _: &mut Call) -> Handled {
    tracer.hosts_interact = true;
    Ok(Outcome::Pass)
}

/// A worker of Gunicorn shows that it lives by the time of such a change.
pub(crate) fn change_mode(tracer: &mut Tracer, call: &mut Call) -> Handled {
    tracer.perform(call)?;

    let path = match call.number {
        SYS_chmod => call.path(0)?,
        SYS_fchmodat => call.path_at(0)?,
        _ => call.thread.descriptor_path(call.int(0)),
    };
    if let Ok(status) = rustix::fs::stat(&path) {
        tracer.inodes.change_status(&status, call.clock.date());
    }
    Ok(Outcome::Return(0))
}

/// The entrypoint of an image may hand its files to a user. A host has only one, so their owner stays.
pub(crate) fn change_owner(tracer: &mut Tracer, call: &mut Call) -> Handled {
    const UNCHANGED: u64 = u32::MAX as u64;

    if tracer.views.root_of(call.host).is_some() {
        let owner = if call.number == SYS_fchownat { 2 } else { 1 };
        let mut arguments = call.arguments;
        arguments[owner..][..2].fill(UNCHANGED);
        call.replace(call.number, &arguments);
    }
    tracer.perform(call)?;

    let status = match call.number {
        SYS_chown => rustix::fs::stat(call.path(0)?),
        SYS_lchown => rustix::fs::lstat(call.path(0)?),
        SYS_fchownat if call.int(4) & AT_SYMLINK_NOFOLLOW != 0 => rustix::fs::lstat(call.path_at(0)?),
        SYS_fchownat => rustix::fs::stat(call.path_at(0)?),
        _ => rustix::fs::stat(call.thread.descriptor_path(call.int(0))),
    };
    if let Ok(status) = status {
        tracer.inodes.change_status(&status, call.clock.date());
    }
    Ok(Outcome::Return(0))
}

pub(crate) fn set_times(tracer: &mut Tracer, call: &mut Call) -> Handled {
    tracer.perform(call)?;

    let (path, address) = match call.number {
        SYS_utime | SYS_utimes => (call.path(0)?, call.arguments[1]),
        _ => (call.path_at(0)?, call.arguments[2]),
    };
    let is_of_link = call.number == SYS_utimensat && call.int(3) & AT_SYMLINK_NOFOLLOW != 0;
    let status = if is_of_link { rustix::fs::lstat(&path)? } else { rustix::fs::stat(&path)? };

    let times = tracer.inodes.change(Inode::new(&status), call.clock.date());
    times.accessed = requested_time(call, address, 0)?.unwrap_or(times.accessed);
    times.modified = requested_time(call, address, 1)?.unwrap_or(times.modified);
    Ok(Outcome::Return(0))
}

/// Reads one of the two times of the call. Returns `None` if that time stays as it is.
fn requested_time(call: &Call, address: u64, index: u64) -> Result<Option<Nanos>, Errno> {
    let [seconds, fraction] = match call.number {
        _ if address == 0 => [0, UTIME_NOW],
        SYS_utime => [call.thread.read_words::<2>(address)?[index as usize].cast_signed(), 0],
        _ => call.thread.read_words(address + index * size_of::<timespec>() as u64)?.map(u64::cast_signed),
    };
    let unit = if call.number == SYS_utimensat { NANOSECOND } else { MICROSECOND };

    Ok(match fraction {
        UTIME_OMIT => None,
        UTIME_NOW => Some(call.clock.date()),
        _ => Some(seconds.saturating_mul(SECOND).saturating_add(fraction * unit)),
    })
}
