//! Facts about the running test program: its names, its folders, and the command that starts it again.

use std::env;
use std::path::{Path, PathBuf};

use shakedown_history::internal::quoted;

/// The command that runs a test alone.
pub(crate) fn command(test: &str) -> String {
    let program = env::current_exe().unwrap_or_default();
    if test != MAIN {
        let release = if program.ancestors().any(|folder| folder.ends_with("release")) { "--release " } else { "" };
        // Without the flag, `cargo test` would skip a test with `#[ignore]`.
        let is_ignored = env::args_os().any(|argument| argument == "--ignored" || argument == "--include-ignored");
        let ignored = if is_ignored { " --include-ignored" } else { "" };
        return format!("cargo test {release}{}{test} -- --exact{ignored}", target_of(&name_of_program()));
    }

    let folder = program.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy().into_owned();
    match (folder.as_str(), program.file_stem()) {
        ("examples", Some(name)) => with_arguments(format!("cargo run --example {}", name.to_string_lossy()), " --"),
        ("debug", Some(name)) => with_arguments(format!("cargo run --bin {}", name.to_string_lossy()), " --"),
        ("release", Some(name)) => {
            with_arguments(format!("cargo run --release --bin {}", name.to_string_lossy()), " --")
        }
        _ => with_arguments(quoted(&program.display().to_string()), ""),
    }
}

/// The name of this program, without the hash that cargo adds to that of a test.
pub(crate) fn name_of_program() -> String {
    let program = env::current_exe().unwrap_or_default();
    let stem = program.file_stem().unwrap_or_default().to_string_lossy();
    without_hash(&stem).unwrap_or(&stem).to_owned()
}

/// This program, if cargo has built it as a test. Its name shows that; the folders of cargo change between versions.
pub(crate) fn test_program() -> Option<PathBuf> {
    let program = env::current_exe().ok()?;
    without_hash(program.file_stem()?.to_str()?).is_some().then_some(program)
}

fn without_hash(stem: &str) -> Option<&str> {
    let (name, hash) = stem.rsplit_once('-')?;
    (hash.len() == 16 && hash.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(name)
}

/// The argument of `cargo test` that selects the program, if it is an integration test.
pub(crate) fn target_of(name: &str) -> String {
    let tests = Path::new("tests");
    match tests.join(name).with_extension("rs").is_file() || tests.join(name).join("main.rs").is_file() {
        true => format!("--test {name} "),
        false => String::new(),
    }
}

/// Appends the arguments of this program to a command, because they may change what it tests.
fn with_arguments(command: String, separator: &str) -> String {
    let arguments = env::args_os().skip(1).map(|argument| format!(" {}", quoted(&argument.to_string_lossy())));
    let arguments: String = arguments.collect();
    if arguments.is_empty() { command } else { format!("{command}{separator}{arguments}") }
}

/// The name of the main thread. `cargo test` runs tests on other threads.
pub(crate) const MAIN: &str = "main";

/// `cargo test` runs each test on a thread that has the test's name.
pub(crate) fn name_of_the_test() -> String {
    std::thread::current().name().unwrap_or(MAIN).to_owned()
}

/// The folder for the runs of a test, named after the test or the program.
pub(crate) fn folder_of(test: &str) -> String {
    let program = env::current_exe().unwrap_or_default();
    match program.file_stem() {
        Some(stem) if test == MAIN => stem.to_string_lossy().into_owned(),
        _ => test.replace("::", "-"),
    }
}

/// Cargo's target directory, or `target` if the program is not inside one.
pub(crate) fn target() -> PathBuf {
    let program = env::current_exe().unwrap_or_default();
    let is_target = |folder: &&Path| folder.join("CACHEDIR.TAG").is_file();
    let Some(found) = program.ancestors().find(is_target) else { return PathBuf::from("target") };
    // A relative path is shorter to read.
    let here = env::current_dir().unwrap_or_default();
    found.strip_prefix(here).unwrap_or(found).to_owned()
}
