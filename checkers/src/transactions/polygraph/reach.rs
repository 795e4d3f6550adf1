//! Reachability between all pairs of nodes.
//!
//! ```text
//!   nodes in topological order, each appended to a chain whose end leads to it
//!
//!   chain 0   a ──► d ──► e        row of e: how many nodes of each chain lead to it     [2, 1]
//!   chain 1   b ──► c              row of e, as bits: which of a, b, c, d, e do           11011
//! ```
//!
//! Nodes whose successors have no outgoing edges are in no chain, because nothing could follow them. Their edges are
//! the only paths from them.
//!
//! *Correctness:* a node that is reachable from one node of a chain is reachable from all earlier ones. If sessions or
//! real time order the nodes, there are about as many chains as clients (Jagadish, "A compression technique to
//! materialize transitive closure", TODS 1990). Without such an order there are too many chains, and a row has a bit
//! for each earlier node.
//!
//! Adding an edge to chains costs as much as the nodes that become reachable from new ones.
//!
//! *Cost:* one row is read for each edge. 10,000 transactions take about 10 ms and 6 MB in bits; 100,000 transactions
//! of 10 clients in real time take 60 ms and 30 MB in chains.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;

use crate::transactions::NONE;
use crate::transactions::allowance::{Allowance, Late};

/// Adjacency lists, by source or by target.
pub(super) struct Adjacency {
    first: Vec<u32>,
    others: Vec<u32>,
}

impl Adjacency {
    /// The outgoing edges of each node.
    pub(crate) fn out(nodes: usize, edges: &[(u32, u32)]) -> Adjacency {
        Adjacency::new(nodes, edges.iter().copied())
    }

    /// The incoming edges of each node.
    pub(crate) fn into(nodes: usize, edges: &[(u32, u32)]) -> Adjacency {
        Adjacency::new(nodes, edges.iter().map(|&(from, to)| (to, from)))
    }

    fn new(nodes: usize, edges: impl Iterator<Item = (u32, u32)> + Clone) -> Adjacency {
        // A counting sort by the first node of each pair.
        let mut first = vec![0_u32; nodes + 1];
        edges.clone().for_each(|(from, _)| first[from as usize + 1] += 1);
        for node in 0..nodes {
            first[node + 1] += first[node];
        }

        let mut next = first.clone();
        let mut others = vec![0; first[nodes] as usize];
        for (from, to) in edges {
            others[next[from as usize] as usize] = to;
            next[from as usize] += 1;
        }
        Adjacency { first, others }
    }

    pub(crate) fn of_node(&self, node: u32) -> &[u32] {
        &self.others[self.first[node as usize] as usize..self.first[node as usize + 1] as usize]
    }
}

/// Returns the nodes in topological order, the lowest first if there is a choice. If there is a cycle, some nodes are
/// missing.
pub(super) fn sorted(nodes: usize, edges: &[(u32, u32)]) -> Vec<u32> {
    let out = Adjacency::out(nodes, edges);
    let mut waits_for = vec![0_u32; nodes];
    edges.iter().for_each(|&(_, to)| waits_for[to as usize] += 1);
    let mut ready: BinaryHeap<Reverse<u32>> =
        (0..nodes as u32).filter(|&node| waits_for[node as usize] == 0).map(Reverse).collect();
    let mut order = Vec::with_capacity(nodes);
    while let Some(Reverse(node)) = ready.pop() {
        order.push(node);
        for &to in out.of_node(node) {
            waits_for[to as usize] -= 1;
            if waits_for[to as usize] == 0 {
                ready.push(Reverse(to));
            }
        }
    }
    order
}

pub(super) struct Reach {
    /// The position of each node in the topological order.
    place: Vec<u32>,
    rows: Rows,
    /// The successors of each node. Edges that were added later are stored separately.
    out: Adjacency,
    added: FxHashMap<u32, Vec<u32>>,
}

enum Rows {
    Chains(Chains),
    Bits(Bits),
}

impl Reach {
    /// Computes reachability for some edges, given a topological order of all nodes.
    pub(crate) fn new(order: &[u32], edges: &[(u32, u32)], allowance: &Allowance) -> Result<Reach, Failure> {
        let into = Adjacency::into(order.len(), edges);
        let out = Adjacency::out(order.len(), edges);
        // Only a node with a successor that has outgoing edges belongs to a chain.
        let leads_on: Vec<bool> = (0..order.len() as u32)
            .map(|node| out.of_node(node).iter().any(|&next| !out.of_node(next).is_empty()))
            .collect();
        let mut place = vec![0; order.len()];
        for (at, &node) in (0..).zip(order) {
            place[node as usize] = at;
        }

        // Chains are used unless they need more memory than bits.
        let max_bytes = Bits::bytes(order.len()).min(allowance.bytes());
        let rows = match Chains::new(order, &into, &leads_on, max_bytes, allowance)? {
            Some(chains) => Rows::Chains(chains),
            None if Bits::bytes(order.len()) > allowance.bytes() => {
                return Err(Failure::Memory(allowance.bytes()));
            }
            None => Rows::Bits(Bits::new(order, &place, &into, allowance)?),
        };
        Ok(Reach { place, rows, out, added: FxHashMap::default() })
    }

    /// Adds edges. Returns false if a new computation costs less, or if there is a cycle.
    pub(crate) fn add(&mut self, edges: &[(u32, u32)]) -> bool {
        if edges.len() > self.place.len() / FEW {
            return false;
        }
        for &(from, to) in edges {
            if self.leads(to, from) {
                return false;
            }
            let Rows::Chains(chains) = &mut self.rows else { return false };
            if !chains.holds(from) {
                return false;
            }
            self.added.entry(from).or_default().push(to);
            let mut left = vec![(from, to)];
            while let Some((from, to)) = left.pop() {
                if chains.merge_row(from, to) {
                    let added = self.added.get(&to).map_or(&[][..], Vec::as_slice);
                    left.extend(self.out.of_node(to).iter().chain(added).map(|&next| (to, next)));
                }
            }
        }
        true
    }

    /// Returns true if there is a path between two nodes, or if they are the same.
    pub(crate) fn leads(&self, from: u32, to: u32) -> bool {
        match &self.rows {
            Rows::Chains(chains) if chains.holds(from) => chains.leads(from, to),
            Rows::Chains(_) => from == to || self.out.of_node(from).contains(&to),
            Rows::Bits(bits) => bits.leads(self.place[from as usize] as usize, self.place[to as usize] as usize),
        }
    }
}

/// The reason why reachability was not computed.
pub(super) enum Failure {
    Late,
    /// The available memory in bytes, which is not enough.
    Memory(u64),
}

impl From<Late> for Failure {
    fn from(_: Late) -> Failure {
        Failure::Late
    }
}

/// New edges are added one by one if the graph has at least this many nodes for each of them. Otherwise everything is
/// computed again.
const FEW: usize = 16;

struct Chains {
    /// The chain of each node, and the number of nodes before it in that chain.
    place: Vec<(u32, u32)>,
    /// The number of chains.
    count: usize,
    /// For each node: how many nodes of each chain lead to it, including itself.
    rows: Vec<u32>,
}

impl Chains {
    /// Returns `None` if the chains would take more memory than `bytes`.
    fn new(
        order: &[u32],
        into: &Adjacency,
        leads_on: &[bool],
        bytes: u64,
        allowance: &Allowance,
    ) -> Result<Option<Chains>, Late> {
        let nodes = order.len();
        let mut place = vec![(NONE, 0_u32); nodes];
        // For each node: the start and the length of its row. The length is the number of chains at that time.
        let mut row_spans: Vec<(usize, usize)> = vec![(0, 0); nodes];
        let mut rows: Vec<u32> = Vec::new();
        let mut chain_lengths: Vec<u32> = Vec::new();
        let mut own: Vec<u32> = Vec::new(); // The row of the current node.

        for (at, &node) in order.iter().enumerate() {
            if at.is_multiple_of(256) && allowance.is_late() {
                return Err(Late);
            }

            own.clear();
            own.resize(chain_lengths.len(), 0);
            for &from in into.of_node(node) {
                let (chain, before) = place[from as usize];
                // A predecessor that is in the row already has contributed all nodes before it.
                if chain == NONE || own[chain as usize] <= before {
                    let (begin, length) = row_spans[from as usize];
                    own.iter_mut().zip(&rows[begin..begin + length]).for_each(|(own, row)| *own = (*own).max(*row));
                }
            }

            if leads_on[node as usize] {
                // Appends the node to a chain whose end leads to it, or starts a new one.
                let chain =
                    (0..chain_lengths.len()).find(|&chain| own[chain] == chain_lengths[chain]).unwrap_or_else(|| {
                        chain_lengths.push(0);
                        own.push(0);
                        chain_lengths.len() - 1
                    });
                place[node as usize] = (chain as u32, chain_lengths[chain]);
                chain_lengths[chain] += 1;
                own[chain] = chain_lengths[chain];
            }

            row_spans[node as usize] = (rows.len(), own.len());
            rows.extend(&own);
            // The rows while they grow, and the final ones of equal length.
            if (nodes * chain_lengths.len()) as u64 * 12 > bytes {
                return Ok(None);
            }
        }

        // Pad all rows to the final number of chains.
        let count = chain_lengths.len();
        let mut padded = vec![0; nodes * count];
        for (node, &(begin, length)) in row_spans.iter().enumerate() {
            padded[node * count..node * count + length].copy_from_slice(&rows[begin..begin + length]);
        }
        Ok(Some(Chains { place, count, rows: padded }))
    }

    fn leads(&self, from: u32, to: u32) -> bool {
        let (chain, before) = self.place[from as usize];
        from == to || before < self.rows[to as usize * self.count + chain as usize]
    }

    /// True if the node is in a chain.
    fn holds(&self, node: u32) -> bool {
        self.place[node as usize].0 != NONE
    }

    /// Merges the row of `from` into that of `to`. Returns true if that changed it.
    fn merge_row(&mut self, from: u32, to: u32) -> bool {
        let (from, to) = (from as usize * self.count, to as usize * self.count);
        let mut is_new = false;
        for chain in 0..self.count {
            let count = self.rows[from + chain];
            if count > self.rows[to + chain] {
                self.rows[to + chain] = count;
                is_new = true;
            }
        }
        is_new
    }
}

/// Rows of bits, by position in the topological order.
struct Bits {
    /// The start of the row for each position.
    begin: Vec<usize>,
    bits: Vec<u64>,
}

impl Bits {
    fn bytes(nodes: usize) -> u64 {
        (nodes as u64 / 64 + 2) * (nodes as u64) * 4 + 16 * nodes as u64
    }

    fn new(order: &[u32], place: &[u32], into: &Adjacency, allowance: &Allowance) -> Result<Bits, Late> {
        // The rows form a triangle: only earlier positions can lead to a node.
        let mut begin = Vec::with_capacity(order.len() + 1);
        let mut length = 0;
        for at in 0..order.len() {
            begin.push(length);
            length += at / 64 + 1;
        }

        let mut bits = vec![0_u64; length];
        for (at, &node) in order.iter().enumerate() {
            if at.is_multiple_of(256) && allowance.is_late() {
                return Err(Late);
            }
            let (before, own) = bits.split_at_mut(begin[at]);
            own[at / 64] |= 1 << (at % 64);
            for &from in into.of_node(node) {
                let from = place[from as usize] as usize;
                // A predecessor that is in the row already has contributed all nodes before it.
                if own[from / 64] >> (from % 64) & 1 == 1 && from != at {
                    continue;
                }
                let row = &before[begin[from]..begin[from] + from / 64 + 1];
                own.iter_mut().zip(row).for_each(|(own, row)| *own |= row);
            }
        }
        Ok(Bits { begin, bits })
    }

    fn leads(&self, from: usize, to: usize) -> bool {
        from <= to && self.bits[self.begin[to] + from / 64] >> (from % 64) & 1 == 1
    }
}
