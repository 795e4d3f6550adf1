//! A worker of the kernel moves the bytes of a pseudo-terminal from one end to the other, in real time. A host is not
//! idle until that worker is.

use std::io::IsTerminal;
use std::os::fd::OwnedFd;

use super::Tracer;
use crate::linux::sys::descriptors::is_ready;

impl Tracer {
    /// Returns when each terminal of the host has input to read, or none on its way.
    pub(super) fn await_terminals(&self, host: usize) {
        for terminal in self.terminals(host) {
            // If there is no input, `poll` waits for the worker.
            is_ready(&terminal, libc::POLLIN);
        }
    }

    /// Duplicates of all open ends. The one that receives may be watched only through an epoll, or not at all.
    fn terminals(&self, host: usize) -> Vec<OwnedFd> {
        let mut terminals = Vec::new();
        for (id, process) in self.processes.iter().filter(|(_, process)| process.host == host) {
            let Ok(entries) = std::fs::read_dir(id.proc_path("fd")) else { continue };
            let numbers = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
            terminals.extend(numbers.filter_map(|number| process.duplicate(number).ok()).filter(OwnedFd::is_terminal));
        }
        terminals
    }
}
