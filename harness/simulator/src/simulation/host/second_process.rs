//! The second process of a node, which runs on a copy of its machine while the fault `twin` lasts.

use std::cell::RefCell;
use std::sync::Arc;

use tokio::sync::Notify;

use crate::simulation::disk::SimulatedDisk;

/// Runs a second process as part of the node's host, so that it stops, pauses and restarts with the first one.
#[derive(Default)]
pub(crate) struct SecondProcess {
    /// The disk of the copy, if there is one.
    disk: RefCell<Option<Arc<SimulatedDisk>>>,
    changed: Notify,
}

impl SecondProcess {
    /// Starts a second process on `disk`, or ends that process if `disk` is `None`.
    pub(crate) fn set(&self, disk: Option<SimulatedDisk>) {
        self.disk.replace(disk.map(Arc::new));
        self.changed.notify_one();
    }

    /// Runs the process whenever there is a disk for it. Returns only if the process itself ends.
    pub(crate) async fn run<P: Future>(&self, process: impl Fn(Arc<SimulatedDisk>) -> P) -> P::Output {
        loop {
            let disk = self.disk.borrow().clone();
            let running = async {
                match disk {
                    Some(disk) => process(disk).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                () = self.changed.notified() => {}
                ended = running => return ended,
            }
        }
    }
}
