//! Carries out the [`Mount`]s of a host, and tells what is behind a path below them.
//!
//! Images and programs decide where links lead, and the real files are in reach here. So each path is resolved within its
//! own tree.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::mounts::{Mounts, open_path, path_of};
use super::views::{DISKS, SHARED, SHARED_VOLUMES};
use crate::containers::{Mount, Source, below, inside, resolve};
use crate::files::Layer;
use crate::{DIRECTORY, REPORTS};

pub(crate) struct Mounter<'a> {
    pub mounts: &'a Mounts,
    /// The root of the view that is being built.
    pub root: &'a Path,
    /// The image from which empty volumes are filled.
    pub image: Option<&'a Path>,
    /// The real directories that have a layer for all hosts.
    pub shared: &'a [PathBuf],
    /// A directory that lasts as long as the view.
    pub memory: &'a Path,
}

/// The mounts of a view, with resolved targets.
#[derive(Default)]
pub(crate) struct Volumes(Vec<Mount>);

impl Mounter<'_> {
    pub(crate) fn apply(&self, all: &[Mount]) -> io::Result<Volumes> {
        // These must be opened before any mount hides them.
        let mut of_image = BTreeMap::new();
        for (number, mount) in all.iter().enumerate().filter(|(_, mount)| mount.source == Source::Image) {
            of_image.insert(number, open_path(&created(inside(self.root, &mount.target)?)?)?);
        }

        let mut volumes = Volumes::default();
        for (number, mount) in all.iter().enumerate() {
            let target = self.mount(mount, number, &of_image).map_err(|error| {
                io::Error::new(error.kind(), format!("can't mount {}: {error}", mount.target.display()))
            })?;
            volumes.0.push(Mount { target, ..mount.clone() });
        }
        Ok(volumes)
    }

    /// Returns the resolved target.
    fn mount(&self, mount: &Mount, number: usize, of_image: &BTreeMap<usize, OwnedFd>) -> io::Result<PathBuf> {
        let target = resolve(self.root, &mount.target)?;
        let own = self.memory.join(format!("mount-{number}"));

        let source = match &mount.source {
            Source::Disk(path) => self.volume(inside(Path::new(DISKS), path)?, &target)?,
            Source::Shared(path) => self.volume(inside(Path::new(SHARED_VOLUMES), path)?, &target)?,
            Source::Memory => created(own)?,
            Source::Image => path_of(&of_image[&number]).into(),
            Source::Text { text, mode } => {
                fs::write(&own, text)?;
                fs::set_permissions(&own, Permissions::from_mode(*mode))?;
                own
            }
            Source::Real(path) if self.shared.iter().any(|top| path.starts_with(top)) => {
                created(inside(Path::new(SHARED), path)?)?
            }
            Source::Real(path) if path.is_file() => fs::copy(path, &own).map(|_| own)?,
            Source::Real(path) => return Err(io::Error::other(format!("{} can't get an overlay", path.display()))),
        };

        let point = below(self.root, &target);
        create_point(&point, source.is_dir())?;
        if mount.is_read_only {
            self.mounts.bind_read_only(&source, &point)?;
        } else {
            self.mounts.bind(&source, &point)?;
        }
        Ok(target)
    }

    /// As in Docker, an empty volume gets the files that it would hide.
    fn volume(&self, directory: PathBuf, target: &Path) -> io::Result<PathBuf> {
        let directory = created(directory)?;
        let Some(image) = self.image else { return Ok(directory) };

        let hidden = inside(image, target)?;
        if hidden.is_dir() && fs::read_dir(&directory)?.next().is_none() {
            Layer::read(&hidden)?.write(&directory, |_| true)?;
            fs::set_permissions(&directory, hidden.metadata()?.permissions())?;
        }
        Ok(directory)
    }
}

/// Creates a directory, unless the path exists.
fn created(path: PathBuf) -> io::Result<PathBuf> {
    if !path.exists() {
        fs::create_dir_all(&path)?;
    }
    Ok(path)
}

fn create_point(point: &Path, is_directory: bool) -> io::Result<()> {
    if point.exists() {
        Ok(())
    } else if is_directory {
        fs::create_dir_all(point)
    } else {
        fs::create_dir_all(point.parent().unwrap_or(point))?;
        File::create_new(point).map(drop)
    }
}

impl Volumes {
    /// Empties `/dev/shm` and each [`Source::Memory`] of the entered view.
    pub(crate) fn empty_memory(&self) -> io::Result<()> {
        let of_mounts = self.0.iter().filter(|mount| mount.source == Source::Memory && !mount.is_read_only);
        let shm = Path::new("/dev/shm");
        let own_shm = self.0.iter().all(|mount| mount.target != shm).then_some(shm);
        let mut all = of_mounts.map(|mount| mount.target.as_path()).chain(own_shm);
        all.try_for_each(|directory| self.empty_around_mounts(directory))
    }

    fn empty_around_mounts(&self, directory: &Path) -> io::Result<()> {
        let points = || self.0.iter().map(|mount| mount.target.as_path()).chain([DIRECTORY, REPORTS].map(Path::new));

        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let path = entry.path();
            if points().any(|point| point == path) {
                continue;
            }

            if !entry.file_type()?.is_dir() {
                fs::remove_file(path)?;
            } else if points().any(|point| point.starts_with(&path)) {
                self.empty_around_mounts(&path)?;
            } else {
                fs::remove_dir_all(path)?;
            }
        }
        Ok(())
    }

    /// The source of the mount that has a path, and the rest of the path.
    pub(crate) fn find<'a>(&self, path: &'a Path) -> Option<(&Source, &'a Path)> {
        self.0.iter().rev().find_map(|mount| Some((&mount.source, path.strip_prefix(&mount.target).ok()?)))
    }
}
