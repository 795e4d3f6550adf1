//! The counterpart of `linux.rs` on platforms without interception. The operating system answers every call.

use std::sync::Arc;
use std::time::Duration;

use crate::{Answers, Process, Shared};

pub const IS_SUPPORTED: bool = false;

pub fn begin(_: &'static Answers) {}

pub fn finish() {}

pub(crate) fn run_others() {}

pub fn take_turns() {}

pub fn on_thread_ready(_: fn(&'static str)) {}

pub fn suspend_threads(_: usize, _: bool) {}

pub fn reset_thread_clocks(_: usize) {}

pub fn threads_due_in() -> Option<Duration> {
    None
}

pub fn start_process(_: usize, _: Process) {}

pub fn send_sigterm() -> bool {
    false
}

pub fn end_threads(_: usize) {}

pub fn unsimulated<R>(act: impl FnOnce() -> R) -> R {
    act()
}

pub fn close_in_order<R>(stop: impl FnOnce() -> R) -> R {
    stop()
}

pub fn share(_: Arc<Shared>) {}

pub fn shared() -> Option<(Arc<Shared>, usize)> {
    None
}

pub fn refused_features() -> Vec<String> {
    Vec::new()
}
