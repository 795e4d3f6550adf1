//! Gives the hosts of a run their addresses, ports and directories.

use std::net::Ipv4Addr;
use std::path::Path;

use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::{ProgramHosts, host_names};

use super::simulation;
use crate::definition::{Address, Circumstances};

/// The first three bytes of all addresses in namespaces. The last one is the number of the host, from 1.
pub(crate) const NETWORK: [u8; 3] = [10, 77, 0];

/// The address of a host in its namespace.
pub(crate) fn isolated(position: usize, name: &str, below: &Path) -> Address {
    let [a, b, c] = NETWORK;
    let host = Ipv4Addr::new(a, b, c, position as u8 + 1);
    Address { name: name.to_owned(), host, ports: [7000, 7001, 7002], directory: below.join(name) }
}

pub(crate) fn simulated_addresses(plan: &Plan) -> Vec<Address> {
    let mut addresses = Vec::new();
    for (at, name) in host_names(plan).iter().enumerate() {
        addresses.push(Address { host: ProgramHosts::address(at), ..isolated(at, name, simulation::directory()) });
    }
    addresses
}

pub(crate) fn simulated_circumstances(plan: &Plan) -> Circumstances {
    // Nobody else can reach these hosts, and a random password would change the run.
    let password = "0123456789abcdef".repeat(2);
    let password_file = simulation::directory().join("password.txt");
    let prefers_syncfs = plan.workload.values.prefers_syncfs;
    // Syncs cost no real time here, and a reduction must not change the servers' settings.
    Circumstances { password, password_file, has_sync_faults: true, prefers_syncfs, ..Circumstances::default() }
}
