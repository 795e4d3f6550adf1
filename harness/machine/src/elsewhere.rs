//! The counterpart of `linux.rs` on platforms without interception. The operating system answers every call.

use std::sync::Arc;
use std::time::Duration;

use crate::{Answers, Process, Shared};

pub(crate) const IS_SUPPORTED: bool = false;

pub(crate) fn begin(_: &'static Answers) {}

pub(crate) fn finish() {}

pub(crate) fn run_others() {}

pub(crate) fn take_turns() {}

pub(crate) fn on_thread_ready(_: fn(&'static str)) {}

pub(crate) fn suspend_threads(_: usize, _: bool) {}

pub(crate) fn reset_thread_clocks(_: usize) {}

pub(crate) fn threads_due_in() -> Option<Duration> {
    None
}

pub(crate) fn start_process(_: usize, _: Process) {}

pub(crate) fn send_sigterm() -> bool {
    false
}

pub(crate) fn end_threads(_: usize) {}

pub(crate) fn unsimulated<R>(act: impl FnOnce() -> R) -> R {
    act()
}

pub(crate) fn close_in_order<R>(stop: impl FnOnce() -> R) -> R {
    stop()
}

pub(crate) fn share(_: Arc<Shared>) {}

pub(crate) fn shared() -> Option<(Arc<Shared>, usize)> {
    None
}

pub(crate) fn refused_features() -> Vec<String> {
    Vec::new()
}
