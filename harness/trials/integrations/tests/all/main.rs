//! Services over axum, hyper, tower, openraft and redb under test.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod examples;
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
mod redb;
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
#[path = "../../../../tests/ordinary_code/reporter.rs"]
mod reporter;
#[cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]
mod web;
