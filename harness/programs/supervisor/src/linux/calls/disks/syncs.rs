//! The calls that make files durable. The kernel syncs nothing: the simulation decides their duration and their result.

use std::fs;
use std::path::{Path, PathBuf};

use libc::EIO;
use rustix::fs::FileType;
use rustix::io::Errno;

use super::{names_at, opener, save_private_files};
use crate::DIRECTORY;
use crate::files::{Opener, Scope, SyncCall, SyncReply};
use crate::linux::Context;
use crate::linux::calls::arguments::Address;
use crate::linux::calls::status::Inode;
use crate::linux::calls::{Call, Descriptor, Failure, Handled, Outcome};
use crate::linux::protocol::Report;
use crate::linux::sandbox::views::Storage;
use crate::linux::tracer::Tracer;
use crate::linux::tracer::procfs::Mapping;
use crate::linux::tracer::thread::{Reason, Wait};

pub(crate) fn of_file(tracer: &mut Tracer, call: &mut Call, file: Descriptor) -> Handled {
    Ok(outcome(begin_for_file(tracer, call, &file)?, 0))
}

pub(crate) fn begin_for_file(tracer: &mut Tracer, call: &Call, file: &Descriptor) -> Result<SyncReply, Failure> {
    if rustix::fs::fcntl_getfl(&file.file)?.contains(rustix::fs::OFlags::PATH) {
        return Err(Errno::BADF.into());
    }

    let scope = match file.kind() {
        FileType::RegularFile => Scope::Data(Scope::WHOLE),
        FileType::Directory => Scope::Names,
        _ => return Err(Errno::INVAL.into()),
    };
    begin(tracer, opener(call, Some(file)), &file.path(), scope)
}

pub(crate) fn of_all_disks(tracer: &mut Tracer, call: &mut Call) -> Handled {
    save_private_files(tracer, call.host)?;

    let reply = begin_for_disk(tracer, call, None)?;
    Ok(outcome(SyncReply { fails: false, ..reply }, 0))
}

pub(crate) fn of_disk(tracer: &mut Tracer, call: &mut Call, file: Descriptor) -> Handled {
    if !tracer.disks.holds(&file.status) {
        save_private_files(tracer, call.host)?;
        return Ok(Outcome::Return(0));
    }
    Ok(outcome(begin_for_disk(tracer, call, Some(&file))?, 0))
}

fn begin_for_disk(tracer: &mut Tracer, call: &Call, file: Option<&Descriptor>) -> Result<SyncReply, Failure> {
    tracer.disks.reread_mapped(call.host)?;

    let directory = tracer.disks.directories[call.host].clone();
    begin(tracer, opener(call, file), &directory, Scope::Disk)
}

pub(crate) fn of_mappings(tracer: &mut Tracer, call: &mut Call, address: Address, length: u64) -> Handled {
    tracer.perform(call)?;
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
        let reply = begin(tracer, opener(call, None), &path, Scope::Data(start..end))?;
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
    if !tracer.views.on_disk(path.to_owned()).starts_with(DIRECTORY) {
        return Ok(None);
    }

    let mut names = names_at(&tracer.disks.directories)?.into_iter();
    Ok(names.find(|name| name.file == mapping.inode).map(|name| name.path))
}

/// The path may be that of a descriptor.
pub(super) fn begin(tracer: &mut Tracer, opener: Opener, path: &Path, scope: Scope) -> Result<SyncReply, Failure> {
    let file = rustix::fs::stat(path)?;
    let name = fs::read_link(path).unwrap_or_else(|_| path.to_owned());
    let keeps_no_data = file.st_nlink == 0 || matches!(tracer.views.storage_of(&name), Storage::Memory | Storage::Kept);
    if keeps_no_data && !tracer.disks.holds(&file) {
        return Ok(SyncReply::default());
    }

    let is_clean = match &scope {
        Scope::Data(range) if tracer.disks.mapped.contains(&file.st_ino) => {
            tracer.disks.reread(path, range.clone())?;
            false
        }
        Scope::Data(Scope::WHOLE) | Scope::Names => !tracer.inodes.dirty.remove(&Inode::new(&file)),
        Scope::Data(_) | Scope::Disk => false,
    };

    let call = SyncCall { path: tracer.views.on_disk(name), file: file.st_ino, opener, scope, is_clean };
    let changes = std::mem::take(&mut tracer.disks.changes);
    tracer.channel.send(&Report::Sync { changes, call }).context("passing on a sync")?;
    Ok(tracer.channel.receive().context("receiving the course of a sync")?)
}

/// The result of a call that includes a sync.
pub(crate) fn result(sync: SyncReply, success: i64) -> i64 {
    if sync.fails { -i64::from(EIO) } else { success }
}

/// The wait counts turns, because a disk does not follow the host's clock.
pub(super) fn outcome(sync: SyncReply, success: i64) -> Outcome {
    let result = result(sync, success);
    if sync.turns == 0 {
        return Outcome::Return(result);
    }
    Outcome::ReturnLater(result, Wait { turns_left: Some(sync.turns), ..Wait::because(Reason::Sync) })
}
