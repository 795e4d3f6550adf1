//! Carries out the [`Mount`]s of a host, and tells what is behind a path below them.
//!
//! Images and programs decide where links lead, and the real files are in reach here. So each path is resolved within its
//! own tree.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::mounts::Mounts;
use super::views::{DISKS, SHARED, SHARED_VOLUMES};
use crate::containers::{Mount, Source, below, inside, resolve};
use crate::files::Layer;

pub struct Mounter<'a> {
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
pub struct Volumes(Vec<Mount>);

impl Mounter<'_> {
    pub fn apply(&self, all: &[Mount]) -> io::Result<Volumes> {
        let mut volumes = Volumes::default();
        for mount in all {
            let target = self.mount(mount, volumes.0.len()).map_err(|error| {
                io::Error::new(error.kind(), format!("can't mount {}: {error}", mount.target.display()))
            })?;
            volumes.0.push(Mount { target, ..mount.clone() });
        }
        Ok(volumes)
    }

    /// Returns the resolved target.
    fn mount(&self, mount: &Mount, number: usize) -> io::Result<PathBuf> {
        let target = resolve(self.root, &mount.target)?;
        let own = self.memory.join(format!("mount-{number}"));

        let source = match &mount.source {
            Source::Disk(path) => self.volume(inside(Path::new(DISKS), path)?, &target)?,
            Source::Shared(path) => self.volume(inside(Path::new(SHARED_VOLUMES), path)?, &target)?,
            Source::Memory => created(own)?,
            Source::Text(text) => fs::write(&own, text).map(|()| own)?,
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
    /// The source of the mount that has a path, and the rest of the path.
    pub fn find<'a>(&self, path: &'a Path) -> Option<(&Source, &'a Path)> {
        self.0.iter().rev().find_map(|mount| Some((&mount.source, path.strip_prefix(&mount.target).ok()?)))
    }
}
