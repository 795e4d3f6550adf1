//! The entries of `Cargo.toml` that a simulated test needs. A value that the user has set always stays.

use std::fs;
use std::path::Path;

use toml_edit::{DocumentMut, InlineTable, Item, Table, TableLike, Value, array, value};

use crate::output::{CliError, warn};

/// The first test uses these. If the package has one already, Shakedown's own dependency adds the features.
const LIBRARIES: [(&str, &str); 2] = [
    ("serde", r#"{ version = "1", features = ["derive"] }"#),
    ("tokio", r#"{ version = "1", features = ["fs", "io-util", "net", "time"] }"#),
];

/// The first entry shortens the build, and the others speed up the simulation.
const PROFILE: [(&str, &str); 4] = [
    ("*", "{ codegen-units = 1, debug = false }"),
    ("indexmap", "{ opt-level = 2 }"),
    ("tokio", "{ opt-level = 2 }"),
    ("turmoil", "{ opt-level = 2 }"),
];

pub(super) fn read(file: &Path) -> Option<DocumentMut> {
    fs::read_to_string(file).ok()?.parse().ok()
}

pub(super) fn add_dependencies(
    manifest: &mut DocumentMut,
    source: &dyn Fn() -> Result<InlineTable, CliError>,
) -> Result<(), CliError> {
    if !manifest.contains_key("package") {
        return Err("this is a workspace without a package: name the directory of the member to test".into());
    }
    if manifest["package"].get("edition").is_none_or(|edition| edition.as_str() == Some("2015")) {
        return Err("the edition 2015 has no `async`: set `edition` to 2018 or later".into());
    }

    add_dependency(manifest, "shakedown", &|| Ok(source()?.into()))?;
    for (name, dependency) in LIBRARIES {
        add_dependency(manifest, name, &|| Ok(dependency.parse()?))?;
    }
    Ok(())
}

/// Cargo demands one name and one source for a library in all tables, so an existing entry is the pattern.
pub(super) fn add_dependency(
    manifest: &mut DocumentMut,
    library: &str,
    new: &dyn Fn() -> Result<Value, CliError>,
) -> Result<(), CliError> {
    let mut pattern = None;
    for DependencyTable { is_seen_by_tests, dependencies } in dependency_tables(manifest) {
        for (name, entry) in dependencies.iter() {
            if entry.get("package").and_then(Item::as_str).unwrap_or(name) != library {
                continue;
            }
            if name != library {
                warn(format_args!("warning: your package calls {library} `{name}`: rename it in the first test too"));
                return Ok(());
            }
            if is_seen_by_tests && entry.get("optional").and_then(Item::as_bool) != Some(true) {
                return Ok(());
            }
            pattern = entry.clone().into_value().ok();
        }
    }

    let mut entry = pattern.map_or_else(new, Ok)?;
    if let Some(keys) = entry.as_inline_table_mut() {
        keys.remove("optional");
        keys.fmt();
    }

    // Cargo would ignore a table with the old spelling beside one with the new.
    let kind = if manifest.contains_key("dev_dependencies") { "dev_dependencies" } else { "dev-dependencies" };
    table(manifest, &[kind])?.insert(library, value(entry));
    Ok(())
}

struct DependencyTable<'a> {
    /// False for those of a build script, or of some platforms.
    is_seen_by_tests: bool,
    dependencies: &'a dyn TableLike,
}

fn dependency_tables(manifest: &DocumentMut) -> Vec<DependencyTable<'_>> {
    let mut tables = Vec::new();
    for (scope, is_general) in targets(manifest).map(|target| (target, false)).chain([(manifest.as_item(), true)]) {
        for (kind, table) in scope.as_table_like().into_iter().flat_map(TableLike::iter) {
            if kind.ends_with("dependencies")
                && let Some(dependencies) = table.as_table_like()
            {
                tables
                    .push(DependencyTable { is_seen_by_tests: is_general && !kind.starts_with("build"), dependencies });
            }
        }
    }
    tables
}

/// The tables `[target.NAME]` of a manifest.
fn targets(document: &DocumentMut) -> impl Iterator<Item = &Item> {
    document.get("target").and_then(Item::as_table_like).into_iter().flat_map(TableLike::iter).map(|(_, target)| target)
}

/// The entry `[[test]]` with the name of the first test.
pub(super) fn declared_test(manifest: &DocumentMut) -> Option<&Table> {
    let mut tests = manifest.get("test")?.as_array_of_tables()?.iter();
    tests.find(|test| test.get("name").and_then(Item::as_str) == Some("shakedown"))
}

/// Names the first test, if cargo would not find it.
pub(super) fn declare_test(manifest: &mut DocumentMut) -> Result<(), CliError> {
    if manifest["package"].get("autotests").and_then(Item::as_bool) != Some(false) || declared_test(manifest).is_some()
    {
        return Ok(());
    }

    let tests = manifest.entry("test").or_insert(array()).as_array_of_tables_mut().ok_or("expected `[[test]]`")?;
    tests.push(Table::from_iter([("name", "shakedown")]));
    Ok(())
}

pub(super) fn add_profile(manifest: &mut DocumentMut) -> Result<(), CliError> {
    let packages = table(manifest, &["profile", "dev", "package"])?;
    if packages.get("*").is_some_and(|all| all.get("opt-level").is_some()) {
        return Ok(());
    }

    for (name, settings) in PROFILE {
        if !packages.contains_key(name) {
            packages.insert(name, value(settings.parse::<Value>()?));
        }
    }
    Ok(())
}

/// The table below these keys, which is created if it is missing.
pub(super) fn table<'a>(document: &'a mut DocumentMut, keys: &[&str]) -> Result<&'a mut dyn TableLike, CliError> {
    let mut table: &mut dyn TableLike = document.as_table_mut();
    for key in keys {
        if !table.contains_key(key) {
            let mut empty = Table::new();
            empty.set_implicit(true);
            table.insert(key, Item::Table(empty));
        }
        table = table.get_mut(key).and_then(Item::as_table_like_mut).ok_or(format!("expected a table as `{key}`"))?;
    }
    Ok(table)
}
