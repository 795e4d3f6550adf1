//! Covers a tree of real files, so that its changes go to a layer in memory.
//!
//! A directory gets an overlay. The kernel refuses that if it has mounts below it, so such a directory is rebuilt in
//! the layer, entry by entry. Whatever gets no overlay in the end is read-only.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, access};

use super::layers::create_directory;
use super::mounts::Mounts;
use crate::containers::below;

pub(crate) struct Cover<'a> {
    pub mounts: &'a Mounts,
    /// The root of the changes. Its subdirectories are the upper layers of the overlays.
    pub layer: &'a Path,
    /// The root of the result. Below the covered paths, it shows the layer so far.
    pub root: &'a Path,
    /// The paths that have a content of their own.
    pub left_out: &'a [PathBuf],
    /// See [`owners`](crate::linux::owners).
    pub adopted: &'a [PathBuf],
}

impl Cover<'_> {
    pub(crate) fn apply(&self, top: &Path) -> io::Result<()> {
        for directory in self.adopted.iter().filter(|directory| directory.starts_with(top) && directory.is_dir()) {
            create_directory(self.layer, directory)?;
        }
        self.cover(top)
    }

    fn cover(&self, real: &Path) -> io::Result<()> {
        if self.left_out.iter().any(|path| path == real) {
            return Ok(());
        }

        match real.symlink_metadata().map(|status| self.cover_entry(real, &status)) {
            // Other processes remove their temporary files at any time.
            Ok(Err(error)) if real.symlink_metadata().is_ok() => Err(error),
            _ => Ok(()),
        }
    }

    fn cover_entry(&self, real: &Path, status: &Metadata) -> io::Result<()> {
        // After a reboot, the layer has these entries already. Sockets, FIFOs and devices lead to the real machine.
        let own = below(self.layer, real);
        if status.is_symlink() {
            _ = symlink(fs::read_link(real)?, own);
        } else if status.is_file() {
            _ = File::create_new(&own);
            self.mounts.bind_read_only(real, &below(self.root, real))?;
        } else if status.is_dir() && create_directory(self.layer, real)? {
            self.cover_directory(real)?;
        }
        Ok(())
    }

    fn cover_directory(&self, real: &Path) -> io::Result<()> {
        if self.mounts.below(real).next().is_some() {
            return self.rebuild(real);
        }
        if self.mounts.is_automatic(real) || access(real, Access::EXEC_OK).is_err() {
            return Ok(());
        }

        let target = below(self.root, real);
        let work = self.new_work_directory()?;
        match self.mounts.overlay(real, &below(self.layer, real), &work, &target) {
            Ok(()) => Ok(()),
            // A mount would hide those paths.
            Err(_) if self.left_out.iter().any(|path| path.starts_with(real)) => self.rebuild(real),
            Err(_) => self.mounts.bind_read_only(real, &target),
        }
    }

    fn rebuild(&self, directory: &Path) -> io::Result<()> {
        self.entries(directory).iter().try_for_each(|entry| self.cover(entry))
    }

    /// A directory that can't be listed still has the entries that lead to known paths.
    fn entries(&self, directory: &Path) -> BTreeSet<PathBuf> {
        let listed = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());

        let known = self.mounts.below(directory).chain(self.adopted.iter().map(PathBuf::as_path));
        let on_the_way = known.filter_map(|path| path.ancestors().find(|entry| entry.parent() == Some(directory)));
        listed.chain(on_the_way.map(Path::to_owned)).collect()
    }

    fn new_work_directory(&self) -> io::Result<PathBuf> {
        let all = self.layer.with_extension("work");
        fs::create_dir_all(&all)?;

        let work = all.join(fs::read_dir(&all)?.count().to_string());
        fs::create_dir(&work)?;
        Ok(work)
    }
}
