//! Files and folders that exist only until they are renamed: `.shakedown-KIND-RANDOM.part`.

use std::fs;
use std::io;
use std::path::Path;

use tempfile::{Builder, NamedTempFile, TempDir};

use super::exists;

const FILE: &str = ".shakedown-file-";
const NEW: &str = ".shakedown-new-";
/// Holds a folder while its replacement moves in.
const OLD: &str = ".shakedown-old-";
const PART: &str = ".part";
/// The length of the random part of a name.
const RANDOM: usize = 12;

fn named(prefix: &'static str) -> Builder<'static, 'static> {
    let mut builder = Builder::new();
    builder.prefix(prefix).rand_bytes(RANDOM).suffix(PART);
    builder
}

pub(crate) fn new_file(folder: &Path) -> io::Result<NamedTempFile> {
    let mut builder = named(FILE);
    // Temporary files are private by default.
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o644));
    builder.tempfile_in(folder)
}

pub(crate) fn new_folder(root: &Path) -> io::Result<TempDir> {
    named(NEW).tempdir_in(root)
}

/// Moves a folder to its place. The old one is moved aside first, and restored by [`clear`] after a crash.
pub(super) fn swap(new: TempDir, target: &Path, root: &Path) -> io::Result<()> {
    let aside = named(OLD).tempdir_in(root)?;
    if exists(target) {
        fs::rename(target, aside.path().join(target.file_name().unwrap_or_default()))?;
    }
    fs::rename(new.path(), target)?;
    // The temporary folder has been renamed, so there is nothing left to delete.
    _ = new.keep();
    Ok(())
}

/// Removes what killed processes left. A folder that was moved aside is restored if its replacement never arrived.
pub(super) fn clear(root: &Path) -> io::Result<()> {
    for entry in fs::read_dir(root)? {
        let entry = entry?;
        let (path, name, is_folder) = (entry.path(), entry.file_name(), entry.file_type()?.is_dir());
        let stem = name.to_str().and_then(|name| name.strip_suffix(PART)).unwrap_or_default();
        match (stem.get(..stem.len().saturating_sub(RANDOM)), is_folder) {
            (Some(FILE), false) => fs::remove_file(path)?,
            (Some(NEW), true) => fs::remove_dir_all(path)?,
            (Some(OLD), true) => {
                for old in fs::read_dir(&path)? {
                    let old = old?;
                    let place = root.join(old.file_name());
                    if !exists(&place) {
                        fs::rename(old.path(), place)?;
                    }
                }
                fs::remove_dir_all(path)?;
            }
            _ => {}
        }
    }
    Ok(())
}
