//! Fixed-size bit sets of hosts, for the rules that apply to links.

use crate::simulation::host::{Host, MAX_NODES, MAX_REGIONS};

const WORDS: usize = 8;

// Clients have a host in each region.
const _: () = assert!(MAX_NODES + MAX_REGIONS <= 64 * WORDS);

/// A set of hosts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HostSet([u64; WORDS]);

impl HostSet {
    /// All hosts.
    pub const ALL: HostSet = HostSet([u64::MAX; WORDS]);

    /// Adds a host.
    pub fn insert(&mut self, host: Host) {
        self.0[host / 64] |= 1 << (host % 64);
    }

    /// True if the host is in the set.
    pub fn contains(&self, host: Host) -> bool {
        self.0[host / 64] >> (host % 64) & 1 == 1
    }
}

impl FromIterator<Host> for HostSet {
    fn from_iter<I: IntoIterator<Item = Host>>(hosts: I) -> HostSet {
        let mut set = HostSet::default();
        hosts.into_iter().for_each(|host| set.insert(host));
        set
    }
}
