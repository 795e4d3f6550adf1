//! Interrupts: Ctrl-C, SIGTERM and the end of a terminal session.

use std::sync::Arc;

/// Calls `handle` at each interrupt. If a handler for Ctrl-C exists already, its owner decides what an interrupt does.
///
/// On Linux, the end of a session (SIGHUP) stays ignored if it was ignored when the process started, so `nohup`
/// protects a campaign.
pub(super) fn on_interrupt(handle: impl Fn() + Send + Sync + 'static) {
    let handle = Arc::new(handle);
    let at_ctrl_c = Arc::clone(&handle);
    if ctrlc::set_handler(move || at_ctrl_c()).is_ok() {
        #[cfg(unix)]
        on_termination(move || handle());
    }
}

#[cfg(unix)]
fn on_termination(handle: impl Fn() + Send + 'static) {
    use signal_hook::consts::{SIGHUP, SIGTERM, SIGXFSZ};
    use signal_hook::iterator::Signals;

    // With a handler, a write beyond `ulimit -f` fails as on a full disk, instead of ending the process.
    _ = signal_hook::flag::register(SIGXFSZ, Arc::default());
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let signals = if ignores(&status, SIGHUP) { vec![SIGTERM] } else { vec![SIGTERM, SIGHUP] };
    if let Ok(mut signals) = Signals::new(signals) {
        std::thread::spawn(move || signals.forever().for_each(|_| handle()));
    }
}

/// Reads the mask of ignored signals in `/proc/self/status`.
#[cfg(unix)]
fn ignores(status: &str, signal: i32) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (signal - 1) & 1 == 1)
}

#[cfg(all(test, unix))]
mod tests {
    use super::ignores;

    #[test]
    fn the_mask_names_ignored_signals() {
        let status = "Name:\tsh\nSigBlk:\t0000000000000000\nSigIgn:\t0000000000001001\n";
        assert!(ignores(status, 1) && ignores(status, 13));
        assert!(!ignores(status, 2) && !ignores("", 1));
    }
}
