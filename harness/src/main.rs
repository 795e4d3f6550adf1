//! The `shakedown` binary; the package `shakedown-cli` holds its commands.

use std::process::ExitCode;

use shakedown_allocator as _;

fn main() -> ExitCode {
    shakedown_cli::main()
}
