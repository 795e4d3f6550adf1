//! Tests of the command line: arguments, output and exit status.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::path::Path;
use std::process::{Command, Output};

mod checked_pages;
mod checks;
pub(crate) mod ci_campaigns;
mod compare;
mod everyday;
mod evidence;
mod first_steps;
mod guessed_layouts;
mod histories;
mod init;
mod input;
mod kept;
mod library;
mod mappings;
mod own_files;
#[cfg(unix)]
mod own_models;
mod request_logs;
mod runs;
mod stored;
mod untrusted_files;

pub fn shakedown(folder: &Path, arguments: &[&str]) -> Output {
    // Without this variable of cargo, the printed commands are those of an installed program.
    let mut command = Command::new(env!("CARGO_BIN_EXE_shakedown"));
    command.env_remove("CARGO_MANIFEST_DIR");
    // The tests of `init` name a repository that does not exist, for which cargo would wait ten seconds.
    command.env("CARGO_NET_RETRY", "0");
    command.args(arguments).current_dir(folder).output().unwrap()
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

/// Runs a command that must fail with status 2 and print nothing to standard output, and returns its error message.
fn trouble(folder: &Path, arguments: &[&str]) -> String {
    let output = shakedown(folder, arguments);
    assert_eq!(output.status.code(), Some(2), "{arguments:?}: {}", text(&output.stderr));
    assert_eq!(text(&output.stdout), "", "{arguments:?}");
    text(&output.stderr).trim_end().to_owned()
}

pub fn folder() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}
