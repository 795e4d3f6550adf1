//! The `shakedown` binary; the package `shakedown-cli` holds its commands.

use std::process::ExitCode;

use mimalloc::MiMalloc;
use shakedown_machine::Unsimulated;

/// A run allocates some 300,000 small blocks on a new thread. With the allocator of glibc, that is a fifth of a run's time.
#[global_allocator]
static ALLOCATOR: Unsimulated<MiMalloc> = Unsimulated(MiMalloc);

fn main() -> ExitCode {
    shakedown_cli::main()
}
