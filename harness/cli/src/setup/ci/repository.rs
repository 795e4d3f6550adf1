//! Warnings about files that exist here but not on a runner, which has only a checkout of the repository.

use std::path::{Path, PathBuf};
use std::{env, fs};

use toml::{Table, Value};

use crate::output::warn;

/// The root of the repository around the current directory, or else that directory.
fn root() -> PathBuf {
    let here = env::current_dir().and_then(fs::canonicalize).unwrap_or_default();
    here.ancestors().find(|folder| folder.join(".git").exists()).unwrap_or(&here).to_owned()
}

/// True if `path`, relative to `base`, also exists in a checkout on another machine.
fn is_portable(base: &Path, path: &Path) -> bool {
    path.is_relative() && base.join(path).canonicalize().is_ok_and(|whole| whole.starts_with(root()))
}

/// Makes the same test as `install-here.sh`.
pub(super) fn warn_unless_shakedown() {
    let manifest = fs::read_to_string(root().join("harness/Cargo.toml")).unwrap_or_default();
    if !manifest.lines().any(|line| line == "name = \"shakedown\"") {
        warn("warning: without --git URL, this workflow works only in Shakedown's own repository");
    }
}

pub(super) fn warn_of_missing_suite(suite: &Path) {
    if !is_portable(&root(), suite) {
        let suite = suite.display();
        warn(format_args!("warning: the jobs will not find {suite}: expected a path from the root of the repository"));
    }
}

pub(super) fn warn_of_path_dependencies() {
    // Cargo reports a missing or invalid manifest.
    let Some(manifest) = fs::read_to_string("Cargo.toml").ok().and_then(|text| toml::from_str(&text).ok()) else {
        return;
    };
    for (name, path) in path_dependencies(&manifest) {
        if !is_portable(Path::new("."), Path::new(path)) {
            warn(format_args!(
                "warning: Cargo.toml takes {name} from {path}, which a checkout of this repository does not have: \
                 replace `path` with `git = \"URL\"`"
            ));
        }
    }
}

/// Returns the name and path of each of Shakedown's packages, also below `workspace`, `target` and `patch`.
fn path_dependencies(table: &Table) -> Vec<(&str, &str)> {
    let mut found = Vec::new();
    for (key, inner) in table.iter().filter_map(|(key, value)| Some((key, value.as_table()?))) {
        let name = inner.get("package").and_then(Value::as_str).unwrap_or(key);
        match inner.get("path").and_then(Value::as_str) {
            Some(path) if name == "shakedown" || name.starts_with("shakedown-") => found.push((name, path)),
            _ => found.extend(path_dependencies(inner)),
        }
    }
    found
}
