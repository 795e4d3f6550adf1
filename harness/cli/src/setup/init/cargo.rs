//! Asks cargo what it makes of a project. Its answers depend on files and variables outside the project too.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value as Json;

use crate::output::CliError;

/// Runs cargo in a directory. Returns its output, or its error message.
pub(super) fn run(directory: &Path, arguments: &[&str]) -> Result<String, CliError> {
    let output = Command::new("cargo")
        .arg("--color=never")
        .args(arguments)
        .current_dir(directory)
        .output()
        .map_err(|error| format!("cargo: {error}. Install Rust from https://rustup.rs"))?;

    let [answer, messages] = [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    if output.status.success() { Ok(answer) } else { Err(CliError(messages.trim_end().to_owned())) }
}

/// The conditions of `--cfg` that a build in this directory lacks. Cargo evaluates them for the dependencies of a probe.
pub(super) fn missing_conditions<'c>(directory: &Path, conditions: &[&'c str]) -> Result<Vec<&'c str>, CliError> {
    let probe = tempfile::tempdir()?;
    let package = |name: &str| format!("[package]\nname = \"{name}\"\nversion = \"0.0.0\"\n[lib]\npath = \"lib.rs\"\n");

    let mut manifest = package("probe") + "[workspace]\n";
    for condition in conditions {
        manifest += &format!("[target.'cfg({condition})'.dependencies]\n{condition}.path = \"{condition}\"\n");
        fs::create_dir(probe.path().join(condition))?;
        fs::write(probe.path().join(condition).join("Cargo.toml"), package(condition))?;
    }
    let file = probe.path().join("Cargo.toml");
    fs::write(&file, manifest)?;

    let tree = run(directory, &["tree", "--offline", "--prefix=none", "--manifest-path", &file.to_string_lossy()])?;
    let holds = |condition: &str| tree.lines().any(|line| line.split(' ').next() == Some(condition));
    Ok(conditions.iter().copied().filter(|condition| !holds(condition)).collect())
}

/// The version of the toolchain that builds in this directory, if it is older than `needed`.
pub(super) fn older_toolchain(directory: &Path, needed: &str) -> Result<Option<String>, CliError> {
    let numbers = |version: &str| Vec::from_iter(version.split(['.', '-']).map_while(|part| part.parse::<u32>().ok()));
    let answer = run(directory, &["--version"])?;
    Ok(answer.split(' ').nth(1).filter(|version| numbers(version) < numbers(needed)).map(str::to_owned))
}

/// True if a test can use the code of the package with this manifest.
pub(super) fn has_library(manifest: &Path) -> Result<bool, CliError> {
    let metadata = run(&manifest.with_file_name(""), &["metadata", "--no-deps", "--format-version=1"])?;
    let metadata: Json = serde_json::from_str(&metadata)?;

    let packages = items(&metadata["packages"]);
    let own = packages.filter(|package| package["manifest_path"].as_str().map(Path::new) == Some(manifest));
    let mut kinds = own.flat_map(|package| items(&package["targets"])).flat_map(|target| items(&target["kind"]));
    Ok(kinds.any(|kind| kind == "lib" || kind == "rlib"))
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}
