//! The settings of cargo that a simulated test needs. A value that the user has set always stays.

use toml_edit::{Array, DocumentMut, InlineTable, Item, Table, TableLike, Value, array, value};

use crate::commands::CliError;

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

/// These let the seed choose for tokio, and make rustix call the C library, which is what the simulation intercepts.
const CONDITIONS: [&str; 2] = ["tokio_unstable", "rustix_use_libc"];

pub(super) fn add_dependencies(
    manifest: &mut DocumentMut,
    source: &dyn Fn() -> Result<InlineTable, CliError>,
) -> Result<(), CliError> {
    if !manifest.contains_key("package") {
        return Err("this is a workspace without a package: name the directory of the member to test".into());
    }

    if !depends_on(manifest, "shakedown") {
        let mut dependency = source()?;
        dependency.insert("default-features", false.into());
        table(manifest, &["dev-dependencies"])?.insert("shakedown", value(dependency));
    }
    for (name, dependency) in LIBRARIES {
        if !depends_on(manifest, name) {
            table(manifest, &["dev-dependencies"])?.insert(name, value(dependency.parse::<Value>()?));
        }
    }
    Ok(())
}

fn depends_on(manifest: &DocumentMut, name: &str) -> bool {
    let mut entries = ["dependencies", "dev-dependencies"].into_iter().filter_map(|kind| manifest.get(kind)?.get(name));
    entries.any(|entry| entry.get("optional").and_then(Item::as_bool) != Some(true))
}

/// Names the first test, if cargo would not find it.
pub(super) fn declare_test(manifest: &mut DocumentMut) -> Result<(), CliError> {
    if manifest["package"].get("autotests").and_then(Item::as_bool) != Some(false) {
        return Ok(());
    }

    let tests = manifest.entry("test").or_insert(array()).as_array_of_tables_mut().ok_or("expected `[[test]]`")?;
    if tests.iter().all(|test| test.get("name").and_then(Item::as_str) != Some("shakedown")) {
        tests.push(Table::from_iter([("name", "shakedown")]));
    }
    Ok(())
}

pub(super) fn add_profile(manifest: &mut DocumentMut) -> Result<(), CliError> {
    let packages = table(manifest, &["profile", "dev", "package"])?;
    for (name, settings) in PROFILE {
        if !packages.contains_key(name) {
            packages.insert(name, value(settings.parse::<Value>()?));
        }
    }
    Ok(())
}

pub(super) fn add_flags(config: &mut DocumentMut) -> Result<(), CliError> {
    extend_flags(table(config, &["build"])?.entry("rustflags").or_insert(value(Array::new())))?;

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

/// The table below these keys, which is created if it is missing.
fn table<'a>(document: &'a mut DocumentMut, keys: &[&str]) -> Result<&'a mut dyn TableLike, CliError> {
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
