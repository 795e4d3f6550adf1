//! The volumes, bind mounts, secrets and configs of a service.

use std::path::{Path, PathBuf};
use std::{env, fs};

use shakedown_supervisor::containers::resolve;

use super::project::{Content, Grant, Keys, Mount, Project};
use crate::error::DefinitionError::{self, Invalid};
use crate::images::Image;

/// The directories in which Linux shows the real machine.
const OF_MACHINE: [&str; 3] = ["/dev", "/proc", "/sys"];

#[derive(Clone, Debug)]
pub struct Volume {
    pub target: PathBuf,
    pub backing: Backing,
    pub is_read_only: bool,
}

#[derive(Clone, Debug)]
pub enum Backing {
    /// A volume that no other node has.
    Own,
    Named {
        name: String,
        subpath: PathBuf,
    },
    /// A real path without links. It may be missing.
    Real(PathBuf),
    Memory,
    Text(String),
}

impl Volume {
    pub fn writable(target: PathBuf, backing: Backing) -> Volume {
        Volume { target, backing, is_read_only: false }
    }
}

/// Refuses the mounts that can't work, so that nobody first builds an image for them.
pub fn check(keys: &Keys) -> Result<(), DefinitionError> {
    keys.volumes.iter().try_for_each(|mount| backing(mount).map(drop))
}

/// Each one follows those above its target.
pub fn volumes(keys: &Keys, project: &Project, image: &Image) -> Result<Vec<Volume>, DefinitionError> {
    let mut all = Vec::new();
    for mount in &keys.volumes {
        all.push(Volume { target: mount.target.clone(), backing: backing(mount)?, is_read_only: mount.read_only });
    }
    for entry in &keys.tmpfs {
        let target = entry.split_once(':').map_or(&**entry, |(target, _options)| target);
        all.push(Volume::writable(target.into(), Backing::Memory));
    }
    for grant in &keys.secrets {
        all.push(granted(grant, project.secrets.get(&grant.source), "/run/secrets")?);
    }
    for grant in &keys.configs {
        all.push(granted(grant, project.configs.get(&grant.source), "/")?);
    }
    for target in image.settings.volumes.iter().flat_map(|volumes| volumes.keys()) {
        all.push(Volume::writable(target.clone(), Backing::Own));
    }

    for volume in &mut all {
        volume.target = Path::new("/").join(&volume.target);
    }
    // The file takes precedence over the image.
    all.sort_by(|one, other| one.target.cmp(&other.target));
    all.dedup_by(|later, first| later.target == first.target);
    Ok(all)
}

fn backing(mount: &Mount) -> Result<Backing, DefinitionError> {
    match (mount.kind.as_str(), &mount.source) {
        ("volume", None) => Ok(Backing::Own),
        ("volume", Some(name)) => Ok(Backing::Named { name: name.clone(), subpath: mount.volume.subpath.clone() }),
        ("bind", Some(source)) if source == "/dev/shm" => Ok(Backing::Memory),
        // It hides a file of the image.
        ("bind", Some(source)) if source == "/dev/null" => Ok(Backing::Text(String::new())),
        ("bind", Some(source)) => real(Path::new(source)),
        ("tmpfs", _) => Ok(Backing::Memory),
        (kind, _) => {
            Err(Invalid(format!("the mount at {} has the type {kind:?}, which can't work", mount.target.display())))
        }
    }
}

fn real(source: &Path) -> Result<Backing, DefinitionError> {
    let path = resolve(Path::new("/"), source).map_err(|error| DefinitionError::unreadable(source.display(), error))?;
    let is_special = fs::metadata(&path).is_ok_and(|status| !status.is_file() && !status.is_dir());

    let reason = if OF_MACHINE.iter().any(|top| path.starts_with(top)) || Path::new("/run").starts_with(&path) {
        "a simulated node has its own devices, processes and sockets"
    } else if is_special || path.extension().is_some_and(|ending| ending == "sock") {
        "no container engine takes part in a run, and a node reaches no socket of the real machine"
    } else {
        return Ok(Backing::Real(path));
    };
    Err(Invalid(format!("the mount of {} can't work: {reason}", source.display())))
}

/// A relative target is in `folder`.
fn granted(grant: &Grant, content: Option<&Content>, folder: &str) -> Result<Volume, DefinitionError> {
    let name = &grant.source;
    let backing = match content {
        Some(Content { file: Some(file), .. }) => {
            file.metadata().map_err(|error| DefinitionError::unreadable(file.display(), error))?;
            real(file)?
        }
        Some(Content { content: Some(text), .. }) => Backing::Text(text.clone()),
        Some(Content { environment: Some(variable), .. }) => Backing::Text(
            env::var(variable).map_err(|_| Invalid(format!("{name} needs the variable {variable}: export it")))?,
        ),
        _ => return Err(Invalid(format!("{name} is external, and can't be read: give it a `file`"))),
    };
    Ok(Volume { target: Path::new(folder).join(grant.target.as_ref().unwrap_or(name)), backing, is_read_only: true })
}
