//! Resolves the names in the parameters of faults (nodes, roles, clients) to hosts.

use std::collections::BTreeMap;
use std::ops::Range;

use shakedown_record::fault_description::Side;

use super::HostSet;
use crate::simulation::host::{CLIENTS, HALVES, Host};

/// The name that stands for the node whose event started the fault.
pub const THERE: &str = "there";

/// True for a name that stands for clients.
pub fn is_of_clients(name: &str) -> bool {
    name == CLIENTS || HALVES.contains(&name)
}

/// The nodes, and the current holder of each role.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The names of all nodes, in order.
    pub nodes: Vec<String>,
    /// True if each half of the clients has a host of its own.
    pub clients_are_apart: bool,
    /// The newest holder of each role, with its epoch. A role without a known holder is absent. With regions, the
    /// host of each region's clients is listed here too, under its name.
    pub holders: BTreeMap<String, (u64, Host)>,
    /// The node whose event started the fault.
    pub there: Option<Host>,
}

impl Cluster {
    /// True if the name stands for a node, a client, or a role with a holder.
    pub fn knows(&self, name: &String) -> bool {
        name == THERE || is_of_clients(name) || self.nodes.contains(name) || self.holders.contains_key(name)
    }

    /// The name of a host.
    pub fn name(&self, host: Host) -> String {
        let clients = || match self.holders.iter().find(|(_, (_, holder))| *holder == host) {
            Some((of_region, _)) => of_region.as_str(),
            None if self.clients_are_apart => HALVES[host - self.nodes.len()],
            None => CLIENTS,
        };
        self.nodes.get(host).map_or_else(clients, String::as_str).to_owned()
    }

    /// The hosts of all clients.
    pub fn clients(&self) -> Range<Host> {
        let first = self.nodes.len();
        let of_regions = self.holders.values().filter(|(_, host)| *host >= first).count();
        first..first + if of_regions > 0 { of_regions } else { 1 + usize::from(self.clients_are_apart) }
    }

    /// Resolves names of nodes, roles and clients to hosts. A role without a holder resolves to no host.
    pub(crate) fn hosts(&self, names: &[String]) -> Vec<Host> {
        let of = |name: &String| -> Vec<Host> {
            if name == CLIENTS {
                return self.clients().collect();
            }
            if name == THERE {
                return self.there.into_iter().collect();
            }
            // With regions, the halves are the clients of the even and of the odd regions.
            if let Some(half) = HALVES.iter().position(|half| half == name) {
                return self.clients().skip(half).step_by(2).collect();
            }
            let node = self.nodes.iter().position(|node| node == name);
            node.or_else(|| self.holders.get(name).map(|(_, holder)| *holder)).into_iter().collect()
        };
        let mut hosts: Vec<Host> = names.iter().flat_map(of).collect();
        hosts.sort_unstable();
        hosts.dedup();
        hosts
    }

    /// Like [`Cluster::hosts`], as a set.
    pub(super) fn set(&self, names: &[String]) -> HostSet {
        self.hosts(names).into_iter().collect()
    }

    /// An empty set for each host.
    pub fn rows(&self) -> Vec<HostSet> {
        vec![HostSet::default(); self.clients().end]
    }

    /// Formats names, such as `n2 (leader) n4` or `all`.
    pub(super) fn list(&self, names: &[String]) -> String {
        self.side(names).to_string()
    }

    /// Like [`Cluster::list`], as a part of a description with several sides.
    pub(super) fn side(&self, names: &[String]) -> Side {
        let name = |name: &String| match (self.holders.get(name).filter(|_| !self.nodes.contains(name)), self.there) {
            (_, Some(host)) if name == THERE => self.nodes[host].clone(),
            (Some((_, host)), _) if *host < self.nodes.len() => format!("{} ({name})", self.nodes[*host]),
            _ => name.clone(),
        };
        match self.nodes.iter().all(|node| names.contains(node)) && names.len() == self.nodes.len() {
            true => Side::all_nodes(),
            false => Side::new(&names.iter().map(name).collect::<Vec<_>>()),
        }
    }
}
