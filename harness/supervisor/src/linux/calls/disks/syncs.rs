//! The calls that make files durable. The kernel syncs nothing: the simulation decides their duration and their result.

use std::fs;
use std::path::{Path, PathBuf};

use libc::{EIO, SYS_sync};
use rustix::fs::FileType;
use rustix::io::Errno;

use super::{names_at, opener};
use crate::DIRECTORY;
use crate::files::{Scope, SyncCall, SyncReply};
use crate::linux::Context;
use crate::linux::calls::status::Inode;
use crate::linux::calls::{Call, Failure, Handled, Outcome};
use crate::linux::protocol::Report;
use crate::linux::tracer::Tracer;
use crate::linux::tracer::procfs::Mapping;
use crate::linux::tracer::thread::{Reason, Wait};

pub fn of_file(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    if rustix::fs::fcntl_getfl(&descriptor.file)?.contains(rustix::fs::OFlags::PATH) {
        return Err(Errno::BADF.into());
    }

    let scope = match descriptor.kind() {
        FileType::RegularFile => Scope::Data(Scope::WHOLE),
        FileType::Directory => Scope::Names,
        _ => return Err(Errno::INVAL.into()),
    };
    Ok(outcome(begin(tracer, call, &call.thread.descriptor_path(call.int(0)), scope)?, 0))
}

pub fn of_disk(tracer: &mut Tracer, call: &mut Call) -> Handled {
    if call.number != SYS_sync && !tracer.disks.holds(&tracer.descriptor(call, call.int(0))?.status) {
        return Ok(Outcome::Return(0));
    }

    let directory = tracer.disks.directories[call.host].clone();
    for name in names_at(std::slice::from_ref(&directory))? {
        if tracer.disks.mapped.contains(&name.file) {
            tracer.disks.reread(&name.path, Scope::WHOLE)?;
        }
    }

    let mut reply = begin(tracer, call, &directory, Scope::Disk)?;
    reply.fails &= call.number != SYS_sync;
    Ok(outcome(reply, 0))
}

pub fn of_mappings(tracer: &mut Tracer, call: &mut Call) -> Handled {
    tracer.perform(call)?;
    let [address, length, ..] = call.arguments;
    let maps = call.thread.proc_text("maps");

    let mut all = SyncReply::default();
    for mapping in maps.lines().filter_map(Mapping::parse).filter(|mapping| mapping.is_shared) {
        let start = address.max(mapping.addresses.start);
        let end = address.saturating_add(length).min(mapping.addresses.end);
        if start >= end {
            continue;
        }
        let Some(path) = path_of(tracer, &mapping)? else { continue };

        // `mprotect` may have made it writable.
        tracer.disks.note_mapping(&rustix::fs::stat(&path)?);
        let [start, end] = [start, end].map(|at| (at - mapping.addresses.start + mapping.offset) as usize);
        let reply = begin(tracer, call, &path, Scope::Data(start..end))?;
        all = SyncReply { turns: all.turns.max(reply.turns), fails: all.fails || reply.fails };
    }
    Ok(outcome(all, 0))
}

/// A file may have lost the name under which it was mapped, and have another.
fn path_of(tracer: &Tracer, mapping: &Mapping<'_>) -> Result<Option<PathBuf>, Failure> {
    let path = Path::new(mapping.path);
    if path.exists() {
        return Ok(Some(path.to_owned()));
    }
    if !path.starts_with(DIRECTORY) {
        return Ok(None);
    }

    let mut names = names_at(&tracer.disks.directories)?.into_iter();
    Ok(names.find(|name| name.file == mapping.inode).map(|name| name.path))
}

/// The path may be that of a descriptor.
pub(super) fn begin(tracer: &mut Tracer, call: &Call, path: &Path, scope: Scope) -> Result<SyncReply, Failure> {
    let file = rustix::fs::stat(path)?;
    let keeps_no_data = file.st_nlink == 0 || file.st_dev == tracer.inodes.reports_device;
    if keeps_no_data && !tracer.disks.holds(&file) {
        return Ok(SyncReply::default());
    }

    let is_clean = match &scope {
        Scope::Data(range) if tracer.disks.mapped.contains(&file.st_ino) => {
            tracer.disks.reread(path, range.clone())?;
            false
        }
        Scope::Data(Scope::WHOLE) | Scope::Names => !tracer.inodes.dirty.remove(&Inode::of(&file)),
        Scope::Data(_) | Scope::Disk => false,
    };

    let path = fs::read_link(path).unwrap_or_else(|_| path.to_owned());
    let call = SyncCall { path, file: file.st_ino, opener: opener(call), scope, is_clean };
    let changes = std::mem::take(&mut tracer.disks.changes);
    tracer.channel.send(&Report::Sync { changes, call }).context("passing on a sync")?;
    Ok(tracer.channel.receive().context("receiving the course of a sync")?)
}

/// The wait counts turns, because a disk does not follow the host's clock.
pub(super) fn outcome(SyncReply { turns, fails }: SyncReply, success: i64) -> Outcome {
    let result = if fails { -i64::from(EIO) } else { success };
    if turns == 0 {
        return Outcome::Return(result);
    }
    Outcome::ReturnLater(result, Wait { turns_left: Some(turns), ..Wait::because(Reason::Sync) })
}
