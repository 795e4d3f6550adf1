//! The volumes, bind mounts, secrets and configs of a service.

use std::fs;
use std::path::{Path, PathBuf};

use shakedown_supervisor::containers::{inside, resolve};
use walkdir::WalkDir;

use super::project::{Content, Grant, Keys, Mode, Mount, Project};
use crate::error::DefinitionError::{self, Invalid};
use crate::images::Image;

/// The directories in which Linux shows the real machine.
const OF_MACHINE: [&str; 3] = ["/dev", "/proc", "/sys"];
/// That of a secret or a config.
const USUAL_MODE: u32 = 0o444;
/// Copying this many files of an image would take a noticeable part of each run.
const MANY_FILES: usize = 1_000;

#[derive(Clone, Debug)]
pub(crate) struct Volume {
    pub target: PathBuf,
    pub backing: Backing,
    pub is_read_only: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Backing {
    /// A volume that no other node has.
    Own,
    Named {
        name: String,
        subpath: PathBuf,
    },
    /// A real path without links. It may be missing.
    Real(PathBuf),
    /// The files of the image, which a bind mount above would hide.
    Image,
    Memory,
    Text {
        text: String,
        mode: u32,
    },
}

impl Volume {
    pub(crate) fn writable(target: PathBuf, backing: Backing) -> Volume {
        Volume { target, backing, is_read_only: false }
    }
}

/// Refuses the mounts that can't work, so that nobody first builds an image for them.
pub(crate) fn check(keys: &Keys) -> Result<(), DefinitionError> {
    keys.volumes.iter().try_for_each(|mount| backing(mount).map(drop))
}

/// Each one follows those above its target.
pub(crate) fn volumes(keys: &Keys, project: &Project, image: &Image) -> Result<Vec<Volume>, DefinitionError> {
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

    for nth in 0..all.len() {
        if only_uncovers_image(&all[nth], &all[..nth], project, image) {
            all[nth].backing = Backing::Image;
        }
    }
    Ok(all)
}

/// True for a volume such as `/app/node_modules` below a bind mount of `/app`: it keeps installed files in sight.
fn only_uncovers_image(volume: &Volume, above: &[Volume], project: &Project, image: &Image) -> bool {
    let has_one_node = match &volume.backing {
        Backing::Own => true,
        Backing::Named { name, .. } => {
            let nodes = project.services.values().flat_map(|keys| std::iter::repeat_n(keys, keys.replicas()));
            let mounts = nodes.flat_map(|keys| &keys.volumes);
            mounts.filter(|mount| mount.source.as_ref() == Some(name)).count() == 1
        }
        _ => false,
    };
    let is_bound =
        |other: &Volume| matches!(other.backing, Backing::Real(_)) && volume.target.starts_with(&other.target);
    let has_many_files = |folder| WalkDir::new(folder).into_iter().nth(MANY_FILES).is_some();

    has_one_node && above.iter().any(is_bound) && inside(&image.root, &volume.target).is_ok_and(has_many_files)
}

fn backing(mount: &Mount) -> Result<Backing, DefinitionError> {
    match (mount.kind.as_str(), &mount.source) {
        ("volume", None) => Ok(Backing::Own),
        ("volume", Some(name)) => Ok(Backing::Named { name: name.clone(), subpath: mount.volume.subpath.clone() }),
        ("bind", Some(source)) if source == "/dev/shm" => Ok(Backing::Memory),
        // It hides a file of the image.
        ("bind", Some(source)) if source == "/dev/null" => Ok(Backing::Text { text: String::new(), mode: USUAL_MODE }),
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
        Some(Content { content: Some(text), .. }) => Backing::Text { text: text.clone(), mode: mode_of(grant)? },
        _ => return Err(Invalid(format!("{name} is external, and can't be read: give it a `file`"))),
    };
    Ok(Volume { target: Path::new(folder).join(grant.target.as_ref().unwrap_or(name)), backing, is_read_only: true })
}

fn mode_of(grant: &Grant) -> Result<u32, DefinitionError> {
    let mode = match &grant.mode {
        None => USUAL_MODE,
        Some(Mode::Number(mode)) => *mode,
        Some(Mode::Octal(digits)) => u32::from_str_radix(digits, 8)
            .map_err(|_| Invalid(format!("the mode {digits:?} of {} is no octal number", grant.source)))?,
    };
    // The one user of a container stands for root, who can read any file, and start one that anybody may start.
    Ok(mode & 0o777 | if mode & 0o111 == 0 { 0o400 } else { 0o500 })
}
