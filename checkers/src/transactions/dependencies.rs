//! Dependencies between transactions, and graphs of them.
//!
//! ```text
//!   ww  T1 wrote a version, T2 the one after it        wr  T1 wrote a version, T2 read it
//!   rw  T1 read a version, T2 wrote the one after it   process, realtime  T1 ended before T2 began
//! ```

use crate::components::for_each_component;

/// The kind of a dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Kind {
    WriteWrite,
    WriteRead,
    ReadWrite,
    Process,
    RealTime,
    /// Both transactions wrote a key. A third one observed `from`, but read the version of `to`: see
    /// [`atomic`](super::atomic).
    Seen,
    /// From one instant to a later one, or to a transaction that begins after it: see [`order`](super::order).
    Onward,
}

impl Kind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Kind::WriteWrite => "ww",
            Kind::WriteRead => "wr",
            Kind::ReadWrite => "rw",
            Kind::Process => "process",
            Kind::RealTime => "realtime",
            Kind::Seen => "seen",
            Kind::Onward => "onward",
        }
    }

    pub(crate) fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// Transaction `from` must come before `to`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Dependency {
    pub from: u32,
    pub to: u32,
    pub kind: Kind,
    /// The key that causes the dependency; [`NONE`](super::NONE) for time edges.
    pub key: u32,
}

/// Dependencies by source node, in columns.
pub(super) struct Graph {
    first: Vec<u32>,
    to: Vec<u32>,
    kind: Vec<Kind>,
    key: Vec<u32>,
}

impl Graph {
    pub(crate) fn new(nodes: usize, edges: &[&[Dependency]]) -> Graph {
        // A counting sort by source node.
        let mut first = vec![0_u32; nodes + 1];
        let all = || edges.iter().copied().flatten();
        for edge in all() {
            first[edge.from as usize + 1] += 1;
        }
        for node in 0..nodes {
            first[node + 1] += first[node];
        }

        let count = first[nodes] as usize;
        let mut next = first.clone();
        let mut to = vec![0; count];
        let mut kind = vec![Kind::Onward; count];
        let mut key = vec![0; count];
        for edge in all() {
            let at = next[edge.from as usize] as usize;
            next[edge.from as usize] += 1;
            to[at] = edge.to;
            kind[at] = edge.kind;
            key[at] = edge.key;
        }
        Graph { first, to, kind, key }
    }

    pub(crate) fn nodes(&self) -> usize {
        self.first.len() - 1
    }

    pub(crate) fn edges(&self, node: u32) -> std::ops::Range<u32> {
        self.first[node as usize]..self.first[node as usize + 1]
    }

    pub(crate) fn to(&self, edge: u32) -> u32 {
        self.to[edge as usize]
    }

    /// Returns the strongly connected components with more than one node.
    pub(crate) fn components(&self) -> Vec<Vec<u32>> {
        let mut found = Vec::new();
        let next_target = |_, edges: &mut std::ops::Range<u32>| edges.next().map(|edge| self.to(edge));
        let keep = |members: &[u32]| {
            if members.len() > 1 {
                found.push(members.to_vec());
            }
        };
        for_each_component(self.nodes(), |node| self.edges(node), next_target, keep);
        found
    }

    pub(crate) fn kind(&self, edge: u32) -> Kind {
        self.kind[edge as usize]
    }

    pub(crate) fn key(&self, edge: u32) -> u32 {
        self.key[edge as usize]
    }
}
