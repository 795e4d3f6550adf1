//! Reports the changes of the hosts' directories, so that the simulation can mirror them on its disks.

mod shared_files;
pub(crate) mod syncs;
mod writes;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::fs::{FileType, Stat};
use rustix::io::Errno;

use super::status::Inode;
use super::{Call, Descriptor, Failure};
use crate::files::{Data, FileChange, FileId, Listed, Name, Opener, Scope};
use crate::linux::sandbox::views::{DISKS, Views};
use crate::linux::tracer::Tracer;
use crate::linux::{Context, trees};
use crate::{DIRECTORY, Error, Setup};
pub(crate) use shared_files::Use;
pub(crate) use shared_files::{SharedFiles, note_name, note_use};
pub(crate) use writes::{Source, Write, write};

const PAGE: usize = 4_096;

pub(crate) struct Disks {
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
    pub(crate) fn new(setup: &Setup) -> io::Result<Disks> {
        Ok(Disks {
            changes: Vec::new(),
            device: rustix::fs::stat(DISKS)?.st_dev,
            directories: setup.hosts.iter().map(|(name, _)| Path::new(DIRECTORY).join(name)).collect(),
            is_mirrored: setup.mirrors_files,
            mapped: BTreeSet::new(),
            full_hosts: BTreeSet::new(),
            reserved: BTreeMap::new(),
        })
    }

    pub(crate) fn holds(&self, file: &Stat) -> bool {
        file.st_dev == self.device
    }

    fn mirrors(&self, file: &Stat) -> bool {
        self.is_mirrored && self.holds(file)
    }

    pub(crate) fn fill(&mut self, host: usize, is_full: bool) {
        if is_full {
            self.full_hosts.insert(host);
        } else {
            self.full_hosts.remove(&host);
        }
    }

    /// The length beyond which a file can't grow, if its disk is full.
    fn limit_of(&self, views: &Views, file: &Descriptor) -> Option<usize> {
        if self.full_hosts.is_empty() {
            return None;
        }

        let path = views.on_disk(fs::read_link(file.path()).ok()?);
        let is_full = self.full_hosts.iter().any(|host| path.starts_with(&self.directories[*host]));
        let reserved = self.reserved.get(&file.status.st_ino).copied().unwrap_or(0);
        is_full.then(|| reserved.max(file.status.st_size as usize).next_multiple_of(PAGE))
    }

    /// Checks that a file may reach this length.
    pub(crate) fn check_room(&self, views: &Views, file: &Descriptor, length: usize) -> Result<(), Errno> {
        if self.limit_of(views, file).is_some_and(|limit| length > limit) { Err(Errno::NOSPC) } else { Ok(()) }
    }

    pub(crate) fn reserve(&mut self, file: &Stat, length: usize) {
        if self.holds(file) {
            let reserved = self.reserved.entry(file.st_ino).or_default();
            *reserved = length.max(*reserved);
        }
    }

    /// A truncation frees the reserved room.
    pub(crate) fn note_truncation(&mut self, file: &Stat) {
        self.reserved.remove(&file.st_ino);
    }

    pub(crate) fn note_mapping(&mut self, file: &Stat) {
        if self.holds(file) {
            self.mapped.insert(file.st_ino);
        }
    }

    pub(crate) fn note_length(&mut self, file: &Stat) {
        if self.mirrors(file) {
            self.changes.push(FileChange::Resize { file: file.st_ino, length: file.st_size as usize });
        }
    }

    /// Reports the pages of a range whose new content no call has shown.
    pub(crate) fn reread(&mut self, path: &Path, range: Range<usize>) -> Result<(), Error> {
        let file = rustix::fs::stat(path).context("examining a changed file")?;
        if self.mirrors(&file) {
            let range = range.start / PAGE * PAGE..range.end.next_multiple_of(PAGE);
            let data = trees::read(path, range.clone()).context("reading a changed file")?;
            self.changes.push(FileChange::Reread { file: file.st_ino, range, data });
        }
        Ok(())
    }

    /// Reports the files of a host that may have changed through mappings.
    fn reread_mapped(&mut self, host: usize) -> Result<(), Error> {
        if !self.is_mirrored || self.mapped.is_empty() {
            return Ok(());
        }

        for name in names_at(&self.directories[host..=host])? {
            if self.mapped.contains(&name.file) {
                self.reread(&name.path, Scope::WHOLE)?;
            }
        }
        Ok(())
    }

    /// The path without symbolic links in its parent, if it is mirrored.
    fn place_of(&self, views: &Views, path: &Path) -> Option<PathBuf> {
        if !self.is_mirrored {
            return None;
        }
        let place = views.on_disk(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
        place.starts_with(DIRECTORY).then_some(place)
    }

    pub(crate) fn note_creation(&mut self, views: &Views, path: &Path) -> Result<(), Error> {
        if let Some(place) = self.place_of(views, path) {
            self.changes.push(FileChange::Names { before: Vec::new(), after: names_at(&[place])? });
        }
        Ok(())
    }
}

fn names_at(places: &[PathBuf]) -> Result<Vec<Name>, Error> {
    let trees: io::Result<Vec<_>> = places.iter().map(|place| trees::names(place)).collect();
    Ok(trees.context("listing changed names")?.concat())
}

/// `None` for a call that names no descriptor.
fn opener(call: &Call, file: Option<&Descriptor>) -> Opener {
    Opener { process: call.process.0, descriptor: file.map_or(-1, |file| file.number) }
}

/// Performs a call that may change the names at these paths, and those below them.
pub(crate) fn change_names(tracer: &mut Tracer, call: &mut Call, paths: &[PathBuf]) -> Result<(), Failure> {
    let places: Vec<PathBuf> = paths.iter().filter_map(|path| tracer.disks.place_of(&tracer.views, path)).collect();

    let before = names_at(&places)?;
    tracer.perform(call)?;
    let after = names_at(&places)?;

    if before != after {
        tracer.disks.changes.push(FileChange::Names { before, after });
    }
    Ok(())
}

/// See [`Supervisor::write_back`](crate::Supervisor::write_back).
pub(crate) fn write_back(tracer: &mut Tracer, host: usize) -> Result<Vec<FileChange>, Error> {
    save_private_files(tracer, host)?;
    tracer.disks.reread_mapped(host)?;
    Ok(std::mem::take(&mut tracer.disks.changes))
}

fn save_private_files(tracer: &mut Tracer, host: usize) -> Result<(), Error> {
    if tracer.disks.is_mirrored { tracer.views.save(host).context("saving a host's files") } else { Ok(()) }
}

/// See [`Supervisor::scan`](crate::Supervisor::scan).
pub(crate) fn scan(tracer: &mut Tracer, directory: &Path) -> io::Result<Vec<Listed>> {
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
