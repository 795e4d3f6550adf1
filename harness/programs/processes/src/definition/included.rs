//! The system files that come with Shakedown. Their clients need large libraries, so they are programs of their own.
//! Archives and wheels have them beside the command. Otherwise cargo builds each at its first use.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, io};

use xxhash_rust::xxh3::xxh3_64;

use crate::cache::cache;
use crate::error::MachineError;

/// The name and the file of each included system.
pub const INCLUDED: [(&str, &str); 4] = [
    ("postgres", include_str!("../../systems/postgres.toml")),
    ("etcd", include_str!("../../systems/etcd.toml")),
    ("valkey", include_str!("../../systems/valkey.toml")),
    ("mariadb", include_str!("../../systems/mariadb.toml")),
];

/// The package `harness/programs/clients`. The folder has links, because cargo publishes no package inside another one.
const SOURCES: [(&str, &str); 7] = [
    ("Cargo.toml", include_str!("../../client-sources/manifest.toml")),
    ("Cargo.lock", include_str!("../../client-sources/lock.toml")),
    ("src/lib.rs", include_str!("../../client-sources/src/lib.rs")),
    ("src/bin/etcd.rs", include_str!("../../client-sources/src/bin/etcd.rs")),
    ("src/bin/mariadb.rs", include_str!("../../client-sources/src/bin/mariadb.rs")),
    ("src/bin/postgres.rs", include_str!("../../client-sources/src/bin/postgres.rs")),
    ("src/bin/valkey.rs", include_str!("../../client-sources/src/bin/valkey.rs")),
];

fn system_of_client(program: &str) -> Option<&str> {
    program.strip_prefix("shakedown-client-").filter(|name| INCLUDED.iter().any(|(known, _)| known == name))
}

fn beside_command(program: &str) -> Option<PathBuf> {
    Some(env::current_exe().and_then(fs::canonicalize).ok()?.with_file_name(program))
}

/// True for an included client that came with this command, or that it has built.
pub(crate) fn is_own_client(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_shipped = || path.canonicalize().is_ok_and(|path| Some(path) == beside_command(&name));
    system_of_client(&name).is_some() && (is_shipped() || cache().is_ok_and(|cache| path.starts_with(cache)))
}

/// The path of an included client, which is built if necessary. Returns `None` for any other program.
pub(crate) fn client(program: &str) -> Option<Result<PathBuf, MachineError>> {
    let system = system_of_client(program)?;

    if let Some(shipped) = beside_command(program).filter(|client| client.is_file()) {
        return Some(Ok(shipped));
    }

    Some(cached(program, system).map_err(|error| {
        MachineError::MissingProgram(format!(
            "{program} is neither beside shakedown nor on the PATH, and could not be built: {error}"
        ))
    }))
}

fn cached(program: &str, system: &str) -> io::Result<PathBuf> {
    let hash = xxh3_64(SOURCES.map(|(_, text)| text).concat().as_bytes());
    let package = cache()?.join(format!("clients-{hash:016x}"));
    let built = package.join("bin").join(program);
    if !built.is_file() {
        _ = writeln!(io::stderr(), "note: building the client for {system} once, in {}", package.display());
        build(&package, system)?;
    }
    Ok(built)
}

fn build(package: &Path, system: &str) -> io::Result<()> {
    fs::create_dir_all(package.join("src/bin"))?;
    let lock = fs::File::create(package.join("lock"))?;
    lock.lock()?;
    SOURCES.iter().try_for_each(|(file, text)| fs::write(package.join(file), text))?;

    // The user's configuration may name another target, which also changes the place of the binary.
    let status = Command::new("cargo")
        .args(["install", "--quiet", "--locked", "--path=.", "--root=.", "--no-track", "--force"])
        .args(["--target=host-tuple", "--target-dir=target", "--features", system])
        .current_dir(package)
        .stdin(Stdio::null())
        .status()
        .map_err(|error| io::Error::other(format!("cargo: {error}. Install Rust from https://rustup.rs")))?;
    if status.success() { Ok(()) } else { Err(io::Error::other(format!("cargo failed ({status})"))) }
}
