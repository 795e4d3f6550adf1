//! The place of a run's directory: `NAME`, or `NAME.2`, `NAME.3`, … if the directories before must be kept.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::{WriteError, read_record};
use crate::record::RunRecord;
use crate::store::owned::{Folder, exists, is_copy, is_untouched, new_folder};

/// Returns the directory to which a run of this name is written. A directory with changed or added files is skipped.
pub fn place(root: &Path, name: &str) -> PathBuf {
    // Without the lock, a directory that another test is replacing would look changed.
    let _lock = Folder::lock(root);
    first_place(root, name, is_free)
}

/// Returns the stored run of this name that `is_wanted` accepts, with its present directory.
pub fn find(root: &Path, name: &str, is_wanted: impl Fn(&RunRecord) -> bool) -> Option<RunRecord> {
    // The name may come from a journal, and must not lead out of `root`.
    Path::new(name).file_name().filter(|last| *last == name)?;
    // The user may have deleted the first directory.
    let existing = places(root, name).enumerate().take_while(|(nth, place)| *nth == 0 || exists(place));
    let read = |(_, place): (usize, PathBuf)| Some((read_record(&place).ok().filter(&is_wanted)?, place));
    let mut found: Vec<(RunRecord, PathBuf)> = existing.filter_map(read).collect();
    // The newest run is in the first untouched directory, or else in the last one.
    let last = found.len().checked_sub(1)?;
    let newest = found[..last].iter().position(|(_, place)| is_untouched(place)).unwrap_or(last);
    let (record, place) = found.swap_remove(newest);
    Some(RunRecord { directory: Some(place.display().to_string()), ..record })
}

/// The name that stands for the last run.
pub const LATEST: &str = "latest";

/// Returns the directory below `root` of the run that was written last.
pub fn newest(root: &Path) -> Option<PathBuf> {
    let folders = fs::read_dir(root).ok()?.flatten().map(|entry| entry.path());
    let complete = folders.filter(|folder| folder.extension().is_none_or(|end| end != "part"));
    complete.filter_map(|folder| Some((written_at(&folder)?, folder))).max().map(|(_, folder)| folder)
}

/// Returns when a run was written. Its history is one of the files that nothing changes later.
pub fn written_at(run: &Path) -> Option<SystemTime> {
    run.join("history.jsonl").metadata().ok()?.modified().ok()
}

/// Copies the directory of a run from another place.
///
/// # Errors
/// If it can't be read, or can't be written here.
pub fn copy(folder: &Path, root: &Path) -> Result<(), WriteError> {
    copy_as(folder, root, &folder.file_name().unwrap_or_default().to_string_lossy()).map(drop)
}

/// Like [`copy`], for a run of this name. Returns the directory of the copy.
///
/// # Errors
/// If it can't be read, or can't be written here.
pub fn copy_as(folder: &Path, root: &Path, name: &str) -> Result<PathBuf, WriteError> {
    let mut locked = Folder::lock(root)?;
    let target = first_place(root, name, |place| is_free(place) || is_copy(place, folder));
    if !is_copy(&target, folder) {
        let part = new_folder(root).map_err(WriteError::at(root))?;
        // The list is copied too, so that the user's notes remain the user's.
        copy_files(folder, part.path()).map_err(WriteError::at(folder))?;
        locked.replace_folder(part, &target)?;
    }
    Ok(target)
}

/// Copies all files, and those in subdirectories: exported runs have some.
fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    for file in fs::read_dir(from)? {
        let file = file?;
        let target = to.join(file.file_name());
        let kind = file.file_type()?;
        if kind.is_dir() {
            fs::create_dir(&target)?;
            copy_files(&file.path(), &target)?;
        } else if kind.is_symlink() {
            #[cfg(unix)]
            std::os::unix::fs::symlink(fs::read_link(file.path())?, target)?;
        } else {
            fs::copy(file.path(), target)?;
        }
    }
    Ok(())
}

fn is_free(place: &Path) -> bool {
    !exists(place) || is_untouched(place)
}

fn first_place(root: &Path, name: &str, fits: impl Fn(&Path) -> bool) -> PathBuf {
    places(root, name).find(|place| fits(place)).expect("the numbers do not end")
}

fn places(root: &Path, name: &str) -> impl Iterator<Item = PathBuf> {
    std::iter::once(root.join(name)).chain((2_u64..).map(move |number| root.join(format!("{name}.{number}"))))
}
