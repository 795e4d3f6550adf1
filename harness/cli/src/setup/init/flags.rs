//! The flags of the compiler that a simulated test needs. Cargo takes them from several places, of which one wins.

use std::env;
use std::path::{Path, PathBuf};

use indexmap::IndexSet;
use toml_edit::{Array, DocumentMut, Item, Value, value};

use super::cargo;
use super::change::Change;
use super::settings::{read, table};
use crate::output::{CliError, warn};

/// These let the seed choose for tokio, and make rustix call the C library, which is what the simulation intercepts.
const CONDITIONS: [&str; 2] = ["tokio_unstable", "rustix_use_libc"];

/// Adds the flags to the configuration of the workspace in `root`.
pub(super) fn change(root: &Path) -> Result<Change, CliError> {
    // Cargo can't merge a list with a string from further out, and replaces that string with one of the project.
    let string_in = |file: &PathBuf| read(file)?.get("build")?.get("rustflags")?.as_str().map(value);
    let initial = outer_configs(root).iter().find_map(string_in).unwrap_or(value(Array::new()));
    Change::edit(&config_in(&root.join(".cargo")), &|config| add_flags(config, initial.clone()))
}

/// # Errors
/// If cargo can't load its configuration.
pub(super) fn warn_if_unused(directory: &Path) -> Result<(), CliError> {
    let missing = cargo::missing_conditions(directory, &CONDITIONS)?;
    if !missing.is_empty() {
        warn(format_args!(
            "warning: RUSTFLAGS, or `rustflags` in another .cargo/config.toml, replaces the project's flags: add \
             `--cfg {}` there",
            missing.join(" --cfg ")
        ));
    }
    Ok(())
}

pub(super) fn cargo_home() -> Option<PathBuf> {
    env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")))
}

fn outer_configs(root: &Path) -> IndexSet<PathBuf> {
    let folders = root.ancestors().skip(1).map(|parent| parent.join(".cargo"));
    folders.chain(cargo_home()).map(|folder| config_in(&folder)).collect()
}

/// Cargo prefers the file with the old name.
fn config_in(folder: &Path) -> PathBuf {
    let old = folder.join("config");
    if old.is_file() { old } else { old.with_extension("toml") }
}

fn add_flags(config: &mut DocumentMut, initial: Item) -> Result<(), CliError> {
    extend_flags(table(config, &["build"])?.entry("rustflags").or_insert(initial))?;

    // The flags of a target replace those of `[build]`.
    for (_, target) in
        config.get_mut("target").and_then(Item::as_table_like_mut).into_iter().flat_map(|all| all.iter_mut())
    {
        if let Some(flags) = target.as_table_like_mut().and_then(|target| target.get_mut("rustflags")) {
            extend_flags(flags)?;
        }
    }
    Ok(())
}

fn extend_flags(flags: &mut Item) -> Result<(), CliError> {
    for condition in CONDITIONS {
        let has_it = |text: &str| text.split([' ', '=']).any(|word| word == condition);
        match flags.as_value_mut() {
            Some(Value::Array(words)) if words.iter().filter_map(Value::as_str).any(has_it) => {}
            Some(Value::Array(words)) => words.extend(["--cfg", condition]),
            Some(Value::String(text)) if has_it(text.value()) => {}
            Some(Value::String(text)) => {
                let mut longer = Value::from(format!("{} --cfg {condition}", text.value()));
                *longer.decor_mut() = text.decor().clone();
                *flags = Item::Value(longer);
            }
            _ => return Err("expected a list or a string as `rustflags`".into()),
        }
    }
    Ok(())
}
