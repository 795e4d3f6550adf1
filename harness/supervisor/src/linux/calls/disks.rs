//! Reports the changes of the hosts' directories, so that the simulation can mirror them on its disks.

pub mod syncs;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{fs, io};

use libc::*;
use rustix::fs::{FileType, Stat};
use rustix::io::Errno;

use super::status::Inode;
use super::transfer::message::Message;
use super::{Call, Descriptor, Failure, Handled, Outcome};
use crate::files::{Data, Extent, FileChange, FileId, Listed, Name, Opener, Scope};
use crate::linux::tracer::Tracer;
use crate::linux::{Context, trees};
use crate::{DIRECTORY, Error, Setup};

const PAGE: usize = 4_096;

pub struct Disks {
    /// The changes that the simulation does not know yet.
    pub changes: Vec<FileChange>,
    device: u64,
    /// The directory of each host.
    directories: Vec<PathBuf>,
    is_mirrored: bool,
    mapped: BTreeSet<FileId>,
    full_hosts: BTreeSet<usize>,
    /// The length up to which `fallocate` has reserved room.
    reserved: BTreeMap<FileId, usize>,
}

impl Disks {
    pub fn new(setup: &Setup) -> io::Result<Disks> {
        Ok(Disks {
            changes: Vec::new(),
            device: rustix::fs::stat(DIRECTORY)?.st_dev,
            directories: setup.hosts.iter().map(|(name, _)| Path::new(DIRECTORY).join(name)).collect(),
            is_mirrored: setup.mirrors_files,
            mapped: BTreeSet::new(),
            full_hosts: BTreeSet::new(),
            reserved: BTreeMap::new(),
        })
    }

    pub fn holds(&self, file: &Stat) -> bool {
        file.st_dev == self.device
    }

    fn mirrors(&self, file: &Stat) -> bool {
        self.is_mirrored && self.holds(file)
    }

    pub fn fill(&mut self, host: usize, is_full: bool) {
        if is_full {
            self.full_hosts.insert(host);
        } else {
            self.full_hosts.remove(&host);
        }
    }

    /// Checks that the file of the call's first argument may reach this length.
    pub fn check_room(&self, call: &Call, file: &Stat, length: usize) -> Result<(), Errno> {
        let reserved = self.reserved.get(&file.st_ino).copied().unwrap_or(0);
        if self.full_hosts.is_empty() || length <= reserved.max(file.st_size as usize).next_multiple_of(PAGE) {
            return Ok(());
        }

        let path = fs::read_link(call.thread.descriptor_path(call.int(0))).unwrap_or_default();
        let is_full = self.full_hosts.iter().any(|host| path.starts_with(&self.directories[*host]));
        if is_full { Err(Errno::NOSPC) } else { Ok(()) }
    }

    pub fn reserve(&mut self, file: &Stat, length: usize) {
        let reserved = self.reserved.entry(file.st_ino).or_default();
        *reserved = length.max(*reserved);
    }

    /// A truncation frees the reserved room.
    pub fn note_truncation(&mut self, file: &Stat) {
        self.reserved.remove(&file.st_ino);
    }

    pub fn note_mapping(&mut self, file: &Stat) {
        if self.holds(file) {
            self.mapped.insert(file.st_ino);
        }
    }

    pub fn note_length(&mut self, file: &Stat) {
        if self.mirrors(file) {
            self.changes.push(FileChange::Resize { file: file.st_ino, length: file.st_size as usize });
        }
    }

    /// Reports the pages of a range whose new content no call has shown.
    pub fn reread(&mut self, path: &Path, range: Range<usize>) -> Result<(), Failure> {
        let file = rustix::fs::stat(path)?;
        if self.mirrors(&file) {
            let range = range.start / PAGE * PAGE..range.end.next_multiple_of(PAGE);
            let data = trees::read(path, range.clone()).context("reading a changed file")?;
            self.changes.push(FileChange::Reread { file: file.st_ino, range, data });
        }
        Ok(())
    }

    /// The path without symbolic links in its parent, if it is mirrored.
    fn place_of(&self, path: &Path) -> Option<PathBuf> {
        if !self.is_mirrored {
            return None;
        }
        let place = path.parent()?.canonicalize().ok()?.join(path.file_name()?);
        place.starts_with(DIRECTORY).then_some(place)
    }

    pub fn note_creation(&mut self, path: &Path) -> Result<(), Error> {
        if let Some(place) = self.place_of(path) {
            self.changes.push(FileChange::Names { before: Vec::new(), after: names_at(&[place])? });
        }
        Ok(())
    }
}

fn names_at(places: &[PathBuf]) -> Result<Vec<Name>, Error> {
    let trees: io::Result<Vec<_>> = places.iter().map(|place| trees::names(place)).collect();
    Ok(trees.context("listing changed names")?.concat())
}

fn opener(call: &Call) -> Opener {
    let descriptor = if matches!(call.number, SYS_msync | SYS_sync) { -1 } else { call.int(0) };
    Opener { process: call.process.0, descriptor }
}

/// Performs a call that may change the names at these paths, and those below them.
pub fn change_names(tracer: &mut Tracer, call: &mut Call, paths: &[PathBuf]) -> Result<(), Failure> {
    let places: Vec<PathBuf> = paths.iter().filter_map(|path| tracer.disks.place_of(path)).collect();

    let before = names_at(&places)?;
    tracer.perform(call)?;
    let after = names_at(&places)?;

    if before != after {
        tracer.disks.changes.push(FileChange::Names { before, after });
    }
    Ok(())
}

/// Handles a write to a regular file. `sendfile` has no message.
pub fn write(tracer: &mut Tracer, call: &mut Call, target: &Descriptor, message: Option<&Message>) -> Handled {
    let file = &target.status;
    tracer.inodes.modify(Inode::of(file), call.clock.date());

    let flags = rustix::fs::fcntl_getfl(&target.file)?.bits() as i32;
    let at = match call.number {
        _ if flags & O_APPEND != 0 => file.st_size as usize,
        SYS_pwrite64 | SYS_pwritev => call.arguments[3] as usize,
        _ => rustix::fs::tell(&target.file).unwrap_or(0) as usize,
    };
    let most = message.map_or(call.arguments[3] as usize, Message::length);
    tracer.disks.check_room(call, file, at.saturating_add(most))?;

    // `O_SYNC` includes this bit.
    let is_synchronous = flags & O_DSYNC != 0;
    if !is_synchronous && !tracer.disks.mirrors(file) {
        return Ok(Outcome::Pass);
    }

    let length = tracer.perform(call)? as usize;
    let path = call.thread.descriptor_path(call.int(0));
    match message {
        Some(message) if tracer.disks.mirrors(file) => {
            let extent = Extent { at, bytes: message.gather(0, length)? };
            tracer.disks.changes.push(FileChange::Write { file: file.st_ino, opener: opener(call), extent });
        }
        _ => tracer.disks.reread(&path, at..at + length)?,
    }

    if !is_synchronous || length == 0 {
        return Ok(Outcome::Return(length as i64));
    }
    let reply = syncs::begin(tracer, call, &path, Scope::Data(at..at + length))?;
    Ok(syncs::outcome(reply, length as i64))
}

/// See [`Supervisor::scan`](crate::Supervisor::scan).
pub fn scan(tracer: &mut Tracer, directory: &Path) -> io::Result<Vec<Listed>> {
    let mut tree = Vec::new();
    for name in trees::names_below(directory)? {
        tracer.inodes.dirty.remove(&Inode { device: tracer.disks.device, number: name.file });

        let mut data = None;
        if tracer.disks.is_mirrored && FileType::from_raw_mode(name.mode) == FileType::RegularFile {
            let is_mapped = tracer.disks.mapped.contains(&name.file);
            data = Some(Data { is_mapped, ..trees::read(&name.path, Scope::WHOLE)? });
        }
        tree.push(Listed { name, data });
    }
    Ok(tree)
}
