//! Facts about a run that the threads of its nodes need too, such as those of `spawn_blocking`.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::process::Reports;
use crate::simulation::disk::SimulatedDisk;
use crate::simulation::host::Host;
use crate::simulation::scheduling::choices::Chooser;

pub(crate) struct Shared {
    /// The disks of the hosts.
    pub disks: Vec<Arc<SimulatedDisk>>,
    /// The name and the first address of each host.
    pub hosts: Vec<(Arc<str>, IpAddr)>,
    moved: Mutex<BTreeMap<Host, IpAddr>>,
    pub reports: Reports,
    /// `None` in the mild simulation.
    pub(crate) chooser: Option<Arc<Chooser>>,
}

impl Shared {
    /// The hosts that have a new address.
    pub(crate) fn moved(&self) -> MutexGuard<'_, BTreeMap<Host, IpAddr>> {
        self.moved.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Gives these facts to the threads that this run will start.
pub(crate) fn share(
    disks: Vec<Arc<SimulatedDisk>>,
    hosts: Vec<(Arc<str>, IpAddr)>,
    chooser: Option<Arc<Chooser>>,
) -> Arc<Shared> {
    let shared = Arc::new(Shared { disks, hosts, moved: Mutex::default(), reports: Reports::at_start(), chooser });
    shakedown_machine::share(Arc::clone(&shared) as _);
    shared
}

/// The facts, and the host to which this thread belongs.
pub(crate) fn shared() -> Option<(Arc<Shared>, Host)> {
    let (shared, host) = shakedown_machine::shared()?;
    Some((shared.downcast().ok()?, host))
}

/// The address of the host with this name.
pub(crate) fn address_of(name: &str) -> Option<IpAddr> {
    let (shared, _) = shared()?;
    let host = shared.hosts.iter().position(|(known, _)| **known == *name)?;
    Some(shared.moved().get(&host).copied().unwrap_or(shared.hosts[host].1))
}
