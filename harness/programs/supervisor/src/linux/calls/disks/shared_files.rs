//! Follows the files that a host changes in the shared directories. No power loss reaches them, so they are named.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use rustix::fs::{FileType, Stat};

use crate::linux::calls::Call;
use crate::linux::sandbox::views::Storage;
use crate::linux::tracer::Tracer;

#[derive(Default)]
pub(crate) struct SharedFiles {
    changed: BTreeSet<PathBuf>,
    mapped: BTreeSet<PathBuf>,
}

#[derive(Clone, Copy)]
pub(crate) enum Use {
    Change,
    /// The file may change at any later time.
    Mapping,
}

impl SharedFiles {
    /// See [`Supervisor::take_shared_changes`](crate::Supervisor::take_shared_changes).
    pub(crate) fn take_changed(&mut self) -> Vec<PathBuf> {
        std::mem::take(&mut self.changed)
            .union(&self.mapped)
            .filter(|path| path.symlink_metadata().is_ok())
            .cloned()
            .collect()
    }
}

/// The path may be that of a descriptor.
pub(crate) fn note_use(tracer: &mut Tracer, call: &Call, path: &Path, file: &Stat, kind: Use) {
    let is_regular = FileType::from_raw_mode(file.st_mode) == FileType::RegularFile;
    if !is_followed(tracer, call) || tracer.disks.holds(file) || !is_regular {
        return;
    }

    if let Ok(path) = fs::canonicalize(path)
        && is_shared(tracer, &path)
    {
        let files = &mut tracer.hosts[call.host].shared_files;
        match kind {
            Use::Change => files.changed.insert(path),
            Use::Mapping => files.mapped.insert(path),
        };
    }
}

/// Notes a new name, which may be all the data that there is.
pub(crate) fn note_name(tracer: &mut Tracer, call: &Call, path: &Path) {
    if is_followed(tracer, call)
        && let (Some(parent), Some(name)) = (path.parent(), path.file_name())
        && let Ok(parent) = fs::canonicalize(parent)
        && is_shared(tracer, &parent)
    {
        tracer.hosts[call.host].shared_files.changed.insert(parent.join(name));
    }
}

fn is_followed(tracer: &Tracer, call: &Call) -> bool {
    tracer.disks.is_mirrored || tracer.views.root_of(call.host).is_some()
}

fn is_shared(tracer: &Tracer, path: &Path) -> bool {
    matches!(tracer.views.storage_of(path), Storage::Shared | Storage::Kept)
}
