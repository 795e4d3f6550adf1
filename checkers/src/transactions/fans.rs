//! Represents "each of these readers comes before each of these writers" with a linear number of edges.
//!
//! ```text
//!   readers of the last version known        ● ──► w1            a reader that is not a writer enters at the first ●
//!        r ──rw──►  ●                        ▼                   a writer that also read, like w2, enters after its
//!   writers of what must come after it       ● ──► w2            own node, and in a second, reversed chain
//!        w1, w2, w3                          ▼                   just before its own node
//!                                            ● ──► w3
//! ```
//!
//! A path through these nodes is reported as one rw edge, like a path through the instants of [`order`](super::order).

use super::dependencies::{Dependency, Kind};
use super::order::onward;

/// With at most this many readers, or at most this many writers, each pair gets an edge of its own.
const MAX_DIRECT_READERS: usize = 2;
const MAX_DIRECT_WRITERS: usize = 4;

/// The edges of a graph, and its number of nodes.
pub(super) struct Fans<'a> {
    pub edges: &'a mut Vec<Dependency>,
    pub nodes: &'a mut u32,
}

impl Fans<'_> {
    /// Puts each reader before each writer other than itself.
    pub(crate) fn add(&mut self, readers: &[u32], writers: &[u32], key: u32) {
        assert!(writers.is_sorted_by(|one, next| one < next), "the writers are sorted and unique");

        if readers.len() <= MAX_DIRECT_READERS || writers.len() <= MAX_DIRECT_WRITERS {
            for &reader in readers {
                self.edges.extend(writers.iter().filter(|&&writer| writer != reader).map(|&to| rw(reader, to, key)));
            }
            return;
        }

        // The first nodes of the two chains. The reversed one is only added if a reader enters it.
        let count = writers.len() as u32;
        let down = *self.nodes;
        let up = down + count;
        self.add_chain_down(writers);

        let mut needs_up = false;
        for &reader in readers {
            let Ok(own) = writers.binary_search(&reader) else {
                self.edges.push(rw(reader, down, key));
                continue;
            };

            // This reader is one of the writers, and must not reach itself.
            let own = own as u32;
            if own + 1 < count {
                self.edges.push(rw(reader, down + own + 1, key));
            }
            if own > 0 {
                self.edges.push(rw(reader, up + own - 1, key));
                needs_up = true;
            }
        }

        if needs_up {
            self.add_chain_up(writers);
        }
    }

    /// Adds a node for each writer, which leads to that writer and to all later ones.
    fn add_chain_down(&mut self, writers: &[u32]) {
        let first = *self.nodes;
        *self.nodes += writers.len() as u32;
        for (node, &writer) in (first..).zip(writers) {
            self.edges.push(onward(node, writer));
            if node + 1 < *self.nodes {
                self.edges.push(onward(node, node + 1));
            }
        }
    }

    /// Adds a node for each writer, which leads to that writer and to all earlier ones.
    fn add_chain_up(&mut self, writers: &[u32]) {
        let first = *self.nodes;
        *self.nodes += writers.len() as u32;
        for (node, &writer) in (first..).zip(writers) {
            self.edges.push(onward(node, writer));
            if node > first {
                self.edges.push(onward(node, node - 1));
            }
        }
    }
}

fn rw(from: u32, to: u32, key: u32) -> Dependency {
    Dependency { from, to, kind: Kind::ReadWrite, key }
}
