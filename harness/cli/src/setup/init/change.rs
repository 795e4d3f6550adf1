//! A change to one of the user's files, which is prepared and shown before it is written.

use std::fmt::Display;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::{env, fs};

use tempfile::NamedTempFile;
use toml_edit::DocumentMut;

use crate::output::CliError;

/// A new file with more lines is only named.
const SHOWN_LINES: usize = 10;
const BYTE_ORDER_MARK: char = '\u{feff}';

pub(super) struct Change {
    path: PathBuf,
    action: Action,
}

enum Action {
    Keep,
    Create(String),
    Replace { old: String, new: String },
}

impl Change {
    /// Creates a file unless it exists.
    pub(crate) fn create(path: PathBuf, text: &str) -> Change {
        let action = if path.symlink_metadata().is_ok() { Action::Keep } else { Action::Create(text.to_owned()) };
        Change { path, action }
    }

    /// Edits a TOML file, which need not exist. Its comments and its layout stay.
    pub(crate) fn edit(
        path: &Path,
        edit: &dyn Fn(&mut DocumentMut) -> Result<(), CliError>,
    ) -> Result<Change, CliError> {
        let old = match fs::read_to_string(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            read => Some(read.map_err(|error| at(path, error))?),
        };
        let text = old.as_deref().unwrap_or_default();
        let mut document = text.parse::<DocumentMut>().map_err(|error| at(path, error.message()))?;

        let unedited = document.to_string();
        edit(&mut document).map_err(|CliError(error)| at(path, error))?;
        let edited = document.to_string();

        let action = match old {
            _ if edited == unedited => Action::Keep,
            None => Action::Create(edited),
            Some(_) if path.metadata()?.permissions().readonly() => return Err(at(path, "the file is read-only")),
            Some(old) => Action::Replace { new: saved_like(&old, edited), old },
        };
        Ok(Change { path: path.to_owned(), action })
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        let (verb, old, new) = match &self.action {
            Action::Keep => ("keep", "", ""),
            Action::Create(new) if new.lines().count() > SHOWN_LINES => ("create", "", ""),
            Action::Create(new) => ("create", "", &**new),
            Action::Replace { old, new } => ("change", &**old, &**new),
        };

        let mut lines = vec![format!("{verb} {}", shown(&self.path))];
        lines.extend(only_in(old, new).map(|line| format!("  - {line}")));
        lines.extend(only_in(new, old).map(|line| format!("  + {line}")));
        lines
    }

    pub(crate) fn write(&self) -> Result<(), CliError> {
        let written = match &self.action {
            Action::Keep => Ok(()),
            Action::Create(new) => create(&self.path, new),
            Action::Replace { new, .. } => replace(&self.path, new),
        };
        written.map_err(|error| at(&self.path, error))
    }

    /// Reverts [`Change::write`].
    pub(crate) fn undo(&self) -> Result<(), CliError> {
        let undone = match &self.action {
            Action::Keep => Ok(()),
            Action::Create(_) => fs::remove_file(&self.path),
            Action::Replace { old, .. } => replace(&self.path, old),
        };
        undone.map_err(|error| at(&self.path, error))
    }
}

/// Restores what an editor on Windows writes, and the parser drops.
fn saved_like(old: &str, mut new: String) -> String {
    if old.contains("\r\n") {
        new = new.replace("\r\n", "\n").replace('\n', "\r\n");
    }
    if old.starts_with(BYTE_ORDER_MARK) && !new.starts_with(BYTE_ORDER_MARK) {
        new.insert(0, BYTE_ORDER_MARK);
    }
    new
}

fn only_in<'a>(text: &'a str, other: &'a str) -> impl Iterator<Item = &'a str> {
    text.lines().filter(|line| !line.is_empty() && other.lines().all(|known| known != *line))
}

fn create(path: &Path, text: &str) -> io::Result<()> {
    fs::create_dir_all(path.with_file_name(""))?;
    fs::File::create_new(path)?.write_all(text.as_bytes())
}

/// Renames a complete file, so that a full disk can't destroy the old one.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    let path = path.canonicalize()?;
    let mut file = NamedTempFile::new_in(path.with_file_name(""))?;
    file.write_all(text.as_bytes())?;
    file.as_file().set_permissions(path.metadata()?.permissions())?;
    file.persist(path)?;
    Ok(())
}

fn at(path: &Path, error: impl Display) -> CliError {
    CliError(format!("{}: {error}", shown(path)))
}

fn shown(path: &Path) -> String {
    path.strip_prefix(env::current_dir().unwrap_or_default()).unwrap_or(path).display().to_string()
}
