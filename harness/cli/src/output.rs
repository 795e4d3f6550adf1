//! Standard output, errors, progress and exit statuses of all subcommands.

pub(crate) mod help;
pub(crate) mod interrupts;
pub(crate) mod progress;
mod status;

use std::borrow::Cow;
use std::fmt;
use std::io::{ErrorKind, Write};
use std::sync::OnceLock;

use shakedown_checkers::file::internal::ITEM;
use shakedown_history::internal::quoted;
use shakedown_results::store::directory::WriteError;
use shakedown_results::visible;

pub(crate) use status::CliError;
pub use status::Status;

static UNWRITTEN: OnceLock<String> = OnceLock::new();

/// The first error from writing to standard output. Output was lost, so the command must fail.
pub(crate) fn first_error() -> Option<&'static str> {
    UNWRITTEN.get().map(String::as_str)
}

/// Makes user-supplied text safe to print in a CI job: GitHub runs lines that begin with `::` as commands, even after
/// blanks, and `##[` anywhere. The escape of that bracket keeps a line of JSON valid.
pub(crate) fn inert(text: &str) -> Cow<'_, str> {
    let is_command = |line: &str| anstream::adapter::strip_str(line).to_string().trim_start().starts_with("::");
    let is_control = |char: char| char.is_control() && !matches!(char, '\n' | '\t' | '\u{1b}');
    let has_command = text.contains("::") && text.split(['\n', '\r']).any(is_command) || text.contains("##[");
    if !has_command && !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let lines = text.split('\n').map(|line| {
        let line = line.replace(is_control, "\u{fffd}").replace("##[", "##\\u005b");
        if is_command(&line) { line.replacen("::", "\\::", 1) } else { line }
    });
    Cow::Owned(lines.collect::<Vec<_>>().join("\n"))
}

/// Prints a line on standard output. Ignores a closed pipe, since the reader may need only the first lines. A full disk
/// is an error.
pub(crate) fn print(line: impl fmt::Display) {
    print_command(inert(&line.to_string()));
}

/// Prints one line on standard output. It may contain any text from files.
pub(crate) fn print_line(line: impl fmt::Display) {
    print(visible(&line.to_string()));
}

/// Prints one line on standard error. It may contain any text from files.
pub(crate) fn warn(line: impl fmt::Display) {
    anstream::eprintln!("{}", inert(&visible(&line.to_string())));
}

pub(crate) fn print_error(error: &str) {
    for (nth, line) in error.split(ITEM).enumerate() {
        warn(format_args!("{}{line}", if nth == 0 { "error: " } else { &ITEM[1..] }));
    }
}

/// Prints a line without escaping, so that a CI system can interpret it as a command.
pub(crate) fn print_command(line: impl fmt::Display) {
    let written = writeln!(anstream::stdout(), "{line}");
    if let Err(error) = written.and_then(|()| std::io::stdout().flush())
        && error.kind() != ErrorKind::BrokenPipe
    {
        UNWRITTEN.get_or_init(|| error.to_string());
    }
}

/// The command that calls this program, for users to copy: the alias of `.cargo/config.toml` if cargo started it.
pub(crate) fn program() -> &'static str {
    if std::env::var_os("CARGO_MANIFEST_DIR").is_some() { "cargo shakedown" } else { "shakedown" }
}

/// The current command line, for users to copy.
pub(crate) fn command() -> String {
    let typed = std::env::args_os().skip(1).map(|argument| quoted(&argument.to_string_lossy()));
    format!("{} {}", program(), typed.collect::<Vec<_>>().join(" "))
}

/// Only warns, because a page is usable without its links.
pub(crate) fn warn_if_unlinked(linked: Result<(), WriteError>) {
    if let Err(error) = linked {
        warn(format_args!("warning: a link between reports was not written: {error}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_users_is_no_command_of_a_ci_system() {
        assert_eq!(inert("a\n  ::error::b"), "a\n  \\::error::b");
        assert_eq!(inert("::error file=x.jsonl: valid"), "\\::error file=x.jsonl: valid");
        assert_eq!(inert("\u{1b}[1m::error\u{1b}[0m"), "\u{1b}[1m\\::error\u{1b}[0m");
        assert!(matches!(inert("std::fmt\nis a path"), Cow::Borrowed(_)));
    }
}
