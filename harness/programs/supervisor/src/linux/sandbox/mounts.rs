//! The mounts of the real machine, and the kinds of mounts from which views are built.

use std::ffi::OsString;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use libc::{MS_BIND, MS_MOVE, MS_NODEV, MS_NOEXEC, MS_NOSUID, MS_RDONLY, MS_REC, MS_REMOUNT};
use rustix::fs::{Mode, OFlags};
use shakedown_machine::Namespaces;

pub(crate) struct Mounts {
    pub namespaces: Namespaces,
    /// In the order of their creation.
    real: Vec<RealMount>,
}

struct RealMount {
    point: PathBuf,
    kind: String,
}

/// Opening a mount of this kind makes a daemon mount something.
const AUTOMATIC: &str = "autofs";

/// The points of the mounts at which a call may wait for a daemon or another machine.
pub(crate) fn slow_points() -> io::Result<Vec<PathBuf>> {
    let is_slow =
        |mount: &RealMount| [AUTOMATIC, "cifs", "fuse.", "nfs", "smb"].iter().any(|kind| mount.kind.starts_with(kind));
    Ok(RealMount::all()?.into_iter().filter(is_slow).map(|mount| mount.point).collect())
}

impl Mounts {
    pub(crate) fn new(namespaces: Namespaces) -> io::Result<Mounts> {
        Ok(Mounts { namespaces, real: RealMount::all()? })
    }

    /// The points of the real mounts strictly below a directory.
    pub(crate) fn below<'a>(&'a self, directory: &'a Path) -> impl Iterator<Item = &'a Path> {
        let points = self.real.iter().map(|mount| mount.point.as_path());
        points.filter(move |point| point.starts_with(directory) && *point != directory)
    }

    pub(crate) fn is_automatic(&self, directory: &Path) -> bool {
        self.real.iter().rfind(|mount| mount.point == directory).is_some_and(|mount| mount.kind == AUTOMATIC)
    }

    /// Mounts a new file system on a directory, which may be missing.
    pub(crate) fn create(&self, kind: &str, target: &Path, options: &str) -> io::Result<()> {
        fs::create_dir_all(target)?;
        self.namespaces.mount_with(Path::new(kind), target, 0, options)
    }

    /// Shows `source`, with all mounts below it, at `target`.
    pub(crate) fn bind(&self, source: &Path, target: &Path) -> io::Result<()> {
        self.namespaces.mount_with(source, target, MS_BIND | MS_REC, "")
    }

    /// Like [`Mounts::bind`], but the mounts below `source` stay writable.
    pub(crate) fn bind_read_only(&self, source: &Path, target: &Path) -> io::Result<()> {
        self.bind(source, target)?;

        // A user namespace must not drop these flags. `statvfs` reports them with the bits that `mount` takes.
        let locked = rustix::fs::statvfs(target)?.f_flag.bits() & (MS_NOSUID | MS_NODEV | MS_NOEXEC);
        self.namespaces.mount_with(source, target, MS_REMOUNT | MS_BIND | MS_RDONLY | locked, "")
    }

    /// Shows `lower` at `target`, and keeps its changes in `upper`. `work` is an empty directory beside that.
    pub(crate) fn overlay(&self, lower: &Path, upper: &Path, work: &Path, target: &Path) -> io::Result<()> {
        // The options have no room for names with commas or colons.
        let [lower, upper] = [open_path(lower)?, open_path(upper)?];
        let layers = format!("lowerdir={},upperdir={}", path_of(&lower), path_of(&upper));

        let options = format!("{layers},workdir={},userxattr", work.display());
        self.namespaces.mount_with(Path::new("overlay"), target, 0, &options)
    }

    /// Hides all other mounts of this namespace, from each process that enters it afterwards.
    pub(crate) fn make_root(&self, root: &Path) -> io::Result<()> {
        self.namespaces.mount_with(root, Path::new("/"), MS_MOVE, "")
    }
}

/// Opens a file only to name it later.
pub(crate) fn open_path(path: &Path) -> io::Result<OwnedFd> {
    Ok(rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?)
}

/// A name of an open file that is valid in every view.
pub(crate) fn path_of(file: &OwnedFd) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}

impl RealMount {
    fn all() -> io::Result<Vec<RealMount>> {
        Ok(fs::read("/proc/self/mounts")?.split(|byte| *byte == b'\n').filter_map(RealMount::parse).collect())
    }

    /// See fstab(5).
    fn parse(line: &[u8]) -> Option<RealMount> {
        let mut fields = line.split(|byte| *byte == b' ').skip(1);
        let point = unescaped(fields.next()?)?;
        Some(RealMount { point, kind: String::from_utf8_lossy(fields.next()?).into() })
    }
}

/// Each backslash precedes three octal digits.
fn unescaped(field: &[u8]) -> Option<PathBuf> {
    let mut parts = field.split(|byte| *byte == b'\\');
    let mut bytes = parts.next()?.to_vec();

    for part in parts {
        let (digits, rest) = part.split_at_checked(3)?;
        bytes.push(u8::from_str_radix(str::from_utf8(digits).ok()?, 8).ok()?);
        bytes.extend(rest);
    }
    Some(OsString::from_vec(bytes).into())
}
