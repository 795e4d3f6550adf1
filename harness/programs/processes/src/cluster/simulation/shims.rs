//! Skips the shims of version managers, such as pyenv and asdf. A shim starts dozens of shells, which would take
//! most of a simulated run.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// The program that really runs if this one is started in a directory.
pub(crate) fn resolve(program: &str, directory: &Path) -> String {
    static KNOWN: Mutex<BTreeMap<(String, PathBuf), String>> = Mutex::new(BTreeMap::new());

    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let entry = known.entry((program.to_owned(), directory.to_owned()));
    entry.or_insert_with(|| ask_manager(Path::new(program), directory).unwrap_or_else(|| program.to_owned())).clone()
}

/// These managers keep their shims in `.NAME/shims`, and answer `NAME which PROGRAM`.
fn ask_manager(program: &Path, directory: &Path) -> Option<String> {
    let root = program.parent().filter(|folder| folder.ends_with("shims"))?.parent()?;
    let manager = root.file_name()?.to_str()?.strip_prefix('.')?;
    // Its shim chooses a version by the folder of the script.
    if manager == "rbenv" {
        return None;
    }

    // The directory of a node exists only in the simulation.
    let directory = directory.ancestors().find(|directory| directory.is_dir())?;

    let answer = Command::new(manager).arg("which").arg(program.file_name()?).current_dir(directory).output().ok()?;
    let path = str::from_utf8(&answer.stdout).ok()?.trim_end();
    (answer.status.success() && Path::new(path).is_file()).then(|| path.to_owned())
}
