//! Finds the disk of the node whose code is running.

use std::cell::RefCell;
use std::io;
use std::sync::Arc;

use crate::simulation::disk::SimulatedDisk;
use crate::simulation::host_context;
use crate::simulation::shared::shared;

thread_local! {
    /// The disks of the nodes in this thread's run.
    static DISKS: RefCell<Vec<Arc<SimulatedDisk>>> = const { RefCell::new(Vec::new()) };
}

/// The disks of a run. Dropping it ends the access to them.
pub struct Mounted(());

impl Drop for Mounted {
    fn drop(&mut self) {
        DISKS.take();
    }
}

/// Gives the nodes of this thread's run access to their disks.
pub fn mount(disks: Vec<Arc<SimulatedDisk>>) -> Mounted {
    DISKS.set(disks);
    Mounted(())
}

/// The disk of the node that started this thread, such as one for `spawn_blocking`.
fn disk_of_thread() -> Option<Arc<SimulatedDisk>> {
    let (shared, node) = shared()?;
    shared.disks.get(node).cloned()
}

/// The disk of the current node.
///
/// # Errors
/// If no node's code is running on this thread.
pub fn disk() -> io::Result<Arc<SimulatedDisk>> {
    // The thread that runs the simulation also runs clients, which have no disk.
    let runs_hosts = DISKS.with_borrow(|disks| !disks.is_empty());
    let of_host = || DISKS.with_borrow(|disks| disks.get(host_context::current()).cloned());
    let disk = if runs_hosts { of_host() } else { disk_of_thread() };
    disk.ok_or_else(|| {
        io::Error::other(if !runs_hosts {
            "shakedown::fs belongs to a simulated node, but this thread runs none; use std::fs here"
        } else {
            "shakedown::fs belongs to a simulated node; the clients of a test have no disk"
        })
    })
}
