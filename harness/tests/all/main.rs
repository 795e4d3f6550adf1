//! End-to-end tests of the command line, the built-in systems and user-defined systems. They form a single binary to
//! save link time.

mod command_line;
mod defect_search;
mod examples;
mod failure;
mod faults;
mod runs;
mod systems;
mod user_systems;
