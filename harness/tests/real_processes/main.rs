//! Runs of real processes, through the command. Tests that need other programs run with `--include-ignored`.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod application;
mod background;
mod broken_stores;
mod disks;
mod evidence;
mod exits;
mod faults;
mod few_operations;
mod included;
mod maelstrom;
mod maelstrom_stores;
mod mistakes;
mod project;
mod safety;
mod setups_of_tests;
mod simulated;
mod store;
mod test_commands;
mod waits;
mod workloads;
