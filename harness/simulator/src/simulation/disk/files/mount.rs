//! Finds the disk of the node whose code is running.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;

use crate::simulation::disk::SimulatedDisk;
use crate::simulation::host::Host;
use crate::simulation::host::host_context;
use crate::simulation::host::shared::shared;
use crate::simulation::scheduling::choices::Chooser;

thread_local! {
    /// The disks of the hosts in this thread's run.
    static DISKS: RefCell<Vec<Arc<SimulatedDisk>>> = const { RefCell::new(Vec::new()) };
}

/// The disks of a run. Dropping it ends the access to them.
pub(crate) struct Mounted(());

impl Drop for Mounted {
    fn drop(&mut self) {
        DISKS.take();
    }
}

/// Gives the nodes of this thread's run access to their disks.
pub(crate) fn mount(disks: Vec<Arc<SimulatedDisk>>) -> Mounted {
    DISKS.set(disks);
    Mounted(())
}

/// The disk of the host whose code runs, or that started this thread.
pub(crate) fn disk_of_host() -> Option<Arc<SimulatedDisk>> {
    match DISKS.with_borrow(|disks| (!disks.is_empty()).then(|| disks.get(host_context::current()).cloned())) {
        Some(on_thread_of_run) => on_thread_of_run,
        None => shared().and_then(|(shared, host)| shared.disks.get(host).cloned()),
    }
}

/// The host whose code runs, or that started this thread, and the source of its choices.
pub(crate) fn chooser_of_host() -> Option<(Arc<Chooser>, Host)> {
    let (shared, owner) = shared()?;
    let is_thread_of_run = DISKS.with_borrow(|disks| !disks.is_empty());
    Some((shared.chooser.clone()?, if is_thread_of_run { host_context::current() } else { owner }))
}

/// The disk of the current node.
///
/// # Errors
/// If no node's code is running on this thread.
pub(crate) fn disk() -> io::Result<Arc<SimulatedDisk>> {
    match disk_of_host() {
        Some(disk) if !disk.is_of_clients => Ok(disk),
        Some(_) => {
            Err(io::Error::other("shakedown::fs belongs to a simulated node; the clients of a test use std::fs"))
        }
        None => Err(io::Error::other(
            "shakedown::fs belongs to a simulated node, but this thread runs none; use std::fs here",
        )),
    }
}
