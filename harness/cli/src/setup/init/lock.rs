//! Adds the library to `Cargo.lock`. Other crates move only if their locked versions conflict with it.

use std::collections::BTreeSet;
use std::path::Path;

use toml_edit::{ArrayOfTables, Item};

use super::change::Change;
use super::{cargo, settings};
use crate::output::{CliError, warn};

/// Returns the names of the crates that have moved. The arguments are manifests.
pub(super) fn update(package: &Path, workspace: &Path) -> Result<Vec<String>, CliError> {
    let file = workspace.with_file_name("Cargo.lock");
    let before = versions_in(&file);

    match resolve(package) {
        Err(error) if is_conflict(&error) => resolve_unlocked(package)?,
        resolved => resolved?,
    }

    let after = versions_in(&file);
    let mut moved = Vec::from_iter(before.difference(&after).map(|(name, _)| name.clone()));
    moved.retain(|name| after.iter().any(|(remaining, _)| remaining == name));
    moved.dedup();
    Ok(moved)
}

/// Cargo has no exit status or JSON for this error.
pub(super) fn is_conflict(error: &CliError) -> bool {
    error.0.contains("failed to select a version")
}

fn resolve(package: &Path) -> Result<(), CliError> {
    cargo::run(&package.with_file_name(""), &["update", "--workspace"]).map(drop)
}

/// A new dependency from git moves no locked crate, and a plain `cargo update` moves all. But after a new dependency
/// from the registry, cargo treats the locked versions as preferences. So this adds one for a moment: a crate that the
/// library needs anyway, and that few projects have.
fn resolve_unlocked(package: &Path) -> Result<(), CliError> {
    let unlock = Change::edit(package, &|manifest| settings::add_dependency(manifest, "cpu-time", &|| Ok("1".into())))?;
    warn("note: some locked crates conflict with the library. While cargo moves them, Cargo.toml lists `cpu-time`");
    unlock.write()?;
    let resolved = resolve(package);
    unlock.undo()?;
    resolved?;

    // The lock file still lists that crate as a dependency of the package.
    resolve(package)
}

/// The name and the version of each crate in a lock file, which need not exist.
fn versions_in(file: &Path) -> BTreeSet<(String, String)> {
    let lock = settings::read(file).unwrap_or_default();
    let crates = lock.get("package").and_then(Item::as_array_of_tables).into_iter().flat_map(ArrayOfTables::iter);
    crates
        .filter_map(|entry| Some((entry.get("name")?.as_str()?.to_owned(), entry.get("version")?.as_str()?.to_owned())))
        .collect()
}
