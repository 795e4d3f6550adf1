//! Finds installed programs, and gives them a temporary directory. Runs with real servers need both.

use std::io::Write;
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::{env, fs, io};

/// The user and the group `nobody`, for servers that refuse to run as root.
pub const NOBODY: u32 = 65_534;

/// Directories of servers that are often not on the `PATH`.
const SYSTEM: [&str; 4] = ["/usr/local/sbin", "/usr/sbin", "/usr/libexec", "/usr/local/pgsql/bin"];
/// Directories that hold an installation for each version of PostgreSQL, with the prefix of their names.
const VERSIONED: [(&str, &str); 3] =
    [("/usr/lib/postgresql", ""), ("/usr", "pgsql-"), ("/opt/homebrew/opt", "postgresql@")];

/// The absolute path of a program. A bare name is looked up on the `PATH`, and then in the distribution's usual places.
pub fn find_program(program: &Path) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let directories = env::split_paths(&path).chain(SYSTEM.map(PathBuf::from)).chain(newest_first());
    std::path::absolute(which::which_in(program, env::join_paths(directories).ok(), ".").ok()?).ok()
}

pub fn is_executable(file: &Path) -> bool {
    file.is_file() && has_mode(file, 0o111)
}

fn newest_first() -> impl Iterator<Item = PathBuf> {
    let mut found = std::collections::BTreeMap::new();
    for (parent, prefix) in VERSIONED {
        for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
            let version = entry.file_name().to_str().and_then(|name| name.strip_prefix(prefix)?.parse::<u32>().ok());
            found.extend(version.map(|version| (version, entry.path().join("bin"))));
        }
    }
    found.into_values().rev()
}

/// True if all users may enter this directory, or run this program.
pub fn is_open_to_all(path: &Path) -> bool {
    let is_open = |path: &Path| path.ancestors().all(|part| has_mode(part, 0o001));
    is_open(path) && path.canonicalize().is_ok_and(|target| is_open(&target))
}

fn has_mode(path: &Path, any_of: u32) -> bool {
    path.metadata().is_ok_and(|metadata| metadata.permissions().mode() & any_of != 0)
}

/// A private temporary directory that is also removed if this program is killed.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    /// Removes the directory when its standard input closes.
    janitor: Child,
}

/// Without a line, this program was killed, and its servers need a moment to end.
const JANITOR: &str = r#"trap '' HUP INT TERM; read -r _ || command -p sleep 1; for _ in 1 2 3 4 5; do command -p rm -rf -- "$1" && break; command -p find "$1" -type d -user "$(command -p id -u)" -exec chmod u+rwx {} \; ; command -p sleep 1; done"#;

impl Scratch {
    /// Creates a directory that only this program's user can change. The group `guest` may enter it.
    pub fn new(guest: Option<u32>) -> io::Result<Scratch> {
        let mut parent = std::path::absolute(env::temp_dir())?;
        if guest.is_some() && !is_open_to_all(&parent) {
            parent = PathBuf::from("/tmp");
        }
        let private = fs::Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().prefix("shakedown-").permissions(private).tempdir_in(parent)?;
        if guest.is_some() {
            chown(directory.path(), None, guest)?;
            fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o710))?;
        }

        let janitor = Command::new("/bin/sh")
            .args(["-c", JANITOR, "shakedown-janitor"])
            .arg(directory.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        Ok(Scratch { path: directory.keep(), janitor })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        _ = self.janitor.stdin.take().map(|mut input| writeln!(input));
        _ = self.janitor.wait();
    }
}
