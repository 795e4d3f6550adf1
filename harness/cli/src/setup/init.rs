//! `shakedown init`: sets a Rust project up for `shakedown::test`. It only adds what is missing.

mod cargo;
mod change;
mod flags;
mod lock;
mod settings;

use std::path::{Path, PathBuf};

use clap::Args;
use shakedown_history::internal::quoted;
use toml_edit::InlineTable;

use super::ci::git_url;
use crate::output::{CliError, Status, print, print_line, warn};
use change::Change;

const REPOSITORY: &str = env!("CARGO_PKG_REPOSITORY");

#[derive(Args)]
pub(crate) struct InitArguments {
    /// The directory of the package
    #[arg(default_value = ".")]
    directory: PathBuf,
    /// Take the library from this git address [default: the source of this program]
    #[arg(long, value_name = "URL", value_parser = git_url)]
    git: Option<String>,
    /// Take the library from this clone of Shakedown
    #[arg(long, value_name = "DIR", conflicts_with = "git")]
    path: Option<PathBuf>,
    /// Only show the changes
    #[arg(long)]
    dry_run: bool,
}

pub(crate) fn init(arguments: &InitArguments) -> Result<Status, CliError> {
    let package = locate_manifest(&arguments.directory, &[])?;
    let workspace = locate_manifest(&arguments.directory, &["--workspace"])?;
    let changes = prepare(arguments, &package, &workspace)?;
    warn_of_obstacles(&package)?;
    changes.iter().flat_map(Change::lines).for_each(print_line);
    if arguments.dry_run {
        print("Nothing was written, because of --dry-run. So cargo was not asked if these changes fit the project.");
        return Ok(Status::Held);
    }
    write_or_undo(&changes, &package, &workspace)?;

    let directory = arguments.directory.display().to_string();
    let enter = if directory == "." { String::new() } else { format!("cd {} && ", quoted(&directory)) };
    print_line(format_args!("Run it: {enter}cargo test --test shakedown"));
    Ok(Status::Held)
}

/// Writes nothing, so that a mistake in one file leaves all of them as they were.
fn prepare(arguments: &InitArguments, package: &Path, workspace: &Path) -> Result<Vec<Change>, CliError> {
    let mut changes = vec![Change::edit(package, &|manifest| {
        settings::add_dependencies(manifest, &|| dependency(arguments, workspace))?;
        settings::declare_test(manifest)?;
        if package == workspace { settings::add_profile(manifest) } else { Ok(()) }
    })?];
    if package != workspace {
        changes.push(Change::edit(workspace, &settings::add_profile)?);
    }

    changes.push(flags::change(&workspace.with_file_name(""))?);
    changes.push(Change::create(place_of_test(package), include_str!("init/first_test.rs")));
    Ok(changes)
}

fn warn_of_obstacles(package: &Path) -> Result<(), CliError> {
    const RUST: &str = env!("CARGO_PKG_RUST_VERSION");

    if let Some(version) = cargo::older_toolchain(&package.with_file_name(""), RUST)? {
        warn(format_args!("warning: this project builds with Rust {version}, but the library needs {RUST}"));
    }
    if !cargo::has_library(package)? {
        warn("note: a test can't call the code of a binary. Move your service to src/lib.rs, and call it from main");
        warn("note: or simulate the unchanged binary: `shakedown new`, docs/processes/simulate.md");
    }
    Ok(())
}

/// Only cargo can say if the changed files fit the rest of the project.
fn write_or_undo(changes: &[Change], package: &Path, workspace: &Path) -> Result<(), CliError> {
    let mut written = Vec::new();
    let writing = changes.iter().try_for_each(|change| change.write().map(|()| written.push(change)));
    let Err(CliError(error)) = writing.and_then(|()| review(package, workspace)) else { return Ok(()) };

    error.lines().for_each(warn);
    written.into_iter().try_for_each(Change::undo)?;
    Err("these changes do not fit the project, so they were undone".into())
}

fn review(package: &Path, workspace: &Path) -> Result<(), CliError> {
    flags::warn_if_unused(&package.with_file_name(""))?;

    match lock::update(package, workspace) {
        Ok(moved) if moved.is_empty() => {}
        Ok(moved) => warn(format_args!("note: cargo has moved these crates in Cargo.lock: {}", moved.join(", "))),
        Err(error) if lock::is_conflict(&error) => {
            let advice = "note: if Cargo.toml allows a version that fits, run `cargo update`, and then `init` again";
            return Err(CliError(format!("{}\n{advice}", error.0)));
        }
        Err(CliError(error)) => {
            warn("warning: the changes stay, although cargo can't resolve the dependencies at present:");
            error.lines().for_each(warn);
        }
    }
    Ok(())
}

fn locate_manifest(directory: &Path, options: &[&str]) -> Result<PathBuf, CliError> {
    let directory = directory.canonicalize().map_err(|error| format!("{}: {error}", directory.display()))?;
    if !directory.ancestors().any(|folder| folder.join("Cargo.toml").is_file()) {
        return Err(CliError(format!(
            "{} is in no Rust project. `cargo new` starts one, and `shakedown new` is for other languages",
            directory.display()
        )));
    }

    match cargo::run(&directory, &[&["locate-project", "--message-format=plain"], options].concat()) {
        Ok(manifest) => Ok(manifest.trim_end().into()),
        Err(CliError(error)) => {
            error.lines().for_each(warn);
            Err("cargo can't read this project, so nothing was changed".into())
        }
    }
}

/// The user may have moved the test since an earlier `init`.
fn place_of_test(package: &Path) -> PathBuf {
    let manifest = settings::read(package).unwrap_or_default();
    let in_folder = package.with_file_name("tests/shakedown/main.rs");
    match settings::declared_test(&manifest).and_then(|test| test.get("path")?.as_str()) {
        Some(declared) => package.with_file_name(declared),
        None if in_folder.exists() => in_folder,
        None => package.with_file_name("tests/shakedown.rs"),
    }
}

fn dependency(arguments: &InitArguments, workspace: &Path) -> Result<InlineTable, CliError> {
    let root = settings::read(workspace).unwrap_or_default();
    if root.get("workspace").and_then(|workspace| workspace.get("dependencies")?.get("shakedown")).is_some() {
        return Ok(InlineTable::from_iter([("workspace", true)]));
    }

    let mut dependency = source(arguments)?;
    dependency.insert("default-features", false.into());
    dependency.insert("features", ["awaits"].into_iter().collect());
    Ok(dependency)
}

/// The keys of a dependency that say where the library is.
fn source(arguments: &InitArguments) -> Result<InlineTable, CliError> {
    let library = match (&arguments.git, &arguments.path) {
        (Some(git), _) => return Ok(InlineTable::from_iter([("git", git)])),
        (None, None) if REPOSITORY.contains("://") => {
            return Ok(InlineTable::from_iter([("git", REPOSITORY), ("tag", concat!("v", env!("CARGO_PKG_VERSION")))]));
        }
        (None, None) => {
            own_library().ok_or("Shakedown has no public address yet: name its source with --git URL or --path DIR")?
        }
        (None, Some(clone)) => {
            library_in(clone).ok_or_else(|| format!("--path {}: expected a clone of Shakedown", clone.display()))?
        }
    };

    warn("note: the library comes from a path on this machine. For CI, replace `path` with `git = \"URL\"`");
    Ok(InlineTable::from_iter([("path", library.display().to_string())]))
}

/// The source of this program, unless it is gone, or in a cache that cargo clears.
fn own_library() -> Option<PathBuf> {
    let library = library_in(Path::new(env!("CARGO_MANIFEST_DIR")).parent()?)?;
    flags::cargo_home().is_none_or(|cache| !library.starts_with(cache)).then_some(library)
}

/// Finds the package `shakedown`, given its directory or that of the whole clone.
fn library_in(clone: &Path) -> Option<PathBuf> {
    let mut folders = [clone.join("harness"), clone.to_owned()].into_iter();
    folders.find(|folder| package_name(folder).is_some_and(|name| name == "shakedown"))?.canonicalize().ok()
}

fn package_name(folder: &Path) -> Option<String> {
    let manifest = settings::read(&folder.join("Cargo.toml"))?;
    Some(manifest.get("package")?.get("name")?.as_str()?.to_owned())
}
