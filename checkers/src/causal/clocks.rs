//! **Vector clocks**: for each node and session, the end of the part of that session in the node's past.
//!
//! ```text
//!   clock of a node:  [ 3 7 12 … ]     everything below node 3 of the first session, below node 7 of the second, …
//! ```
//!
//! To save memory, the clock of a node is dropped once no later node reads from it, as in AWDIT (PLDI 2025). In
//! addition, each session has a clock for its latest node. *Cost:* O(reads · sessions) time, and memory for the clocks
//! alive at the same time.

use super::limits::{Exhausted, Limits};
use super::order::Relation;
use super::sessions::{NONE, Node, Sessions};
use super::stopped::Stopped;

/// The clocks of all nodes that a later node still reads from. Each clock includes its own node.
pub(super) struct Clocks {
    width: usize,
    rows: Vec<Node>,
    free: Vec<u32>,
    slot: Vec<u32>,
}

impl Clocks {
    fn new(sessions: &Sessions) -> Clocks {
        Clocks { width: sessions.count(), rows: Vec::new(), free: Vec::new(), slot: vec![NONE; sessions.len()] }
    }

    /// Returns the past of a node, including the node itself.
    pub(crate) fn of(&self, node: Node) -> &[Node] {
        let start = self.slot[node as usize] as usize * self.width;
        &self.rows[start..start + self.width]
    }

    fn keep(&mut self, node: Node, clock: &[Node]) {
        let slot = match self.free.pop() {
            Some(slot) => {
                let start = slot as usize * self.width;
                self.rows[start..start + self.width].copy_from_slice(clock);
                slot
            }
            None => {
                self.rows.extend_from_slice(clock);
                (self.rows.len() / self.width - 1) as u32
            }
        };
        self.slot[node as usize] = slot;
    }

    fn release(&mut self, node: Node) {
        self.free.push(self.slot[node as usize]);
    }
}

/// Merges another past into a clock.
pub(super) fn join(clock: &mut [Node], other: &[Node]) {
    for (mine, theirs) in clock.iter_mut().zip(other) {
        *mine = (*mine).max(*theirs);
    }
}

/// Visits all nodes in causal order. `visit` receives the node, its past without the node itself, and the clocks of the
/// nodes that it reads from.
pub(super) fn walk(
    sessions: &Sessions,
    limits: &Limits,
    mut visit: impl FnMut(Node, &[Node], &Clocks) -> Result<(), Exhausted>,
) -> Result<(), Stopped> {
    let mut clocks = Clocks::new(sessions);
    let mut readers = sessions.readers();
    let mut session_clocks: Vec<Vec<Node>> = vec![Vec::new(); sessions.count()];
    let empty_past = &sessions.starts[..sessions.count()];
    let mut open_sessions = 0_u64;
    let mut progress = limits.start_phase("computing causal order", sessions.len());

    Relation::causal(sessions).walk(sessions.by_invocation.iter().copied(), |node| {
        progress.step()?;

        let session = sessions.session(node);
        let mut clock = std::mem::take(&mut session_clocks[session]);
        if node == sessions.starts[session] {
            open_sessions += 1;
            progress.check_bytes(
                (open_sessions * clocks.width as u64 + clocks.rows.len() as u64) * size_of::<Node>() as u64,
            )?;
            clock.extend_from_slice(empty_past);
            let fork = sessions.forks[session];
            if fork != NONE {
                join(&mut clock, clocks.of(fork));
                finish_read(&mut readers, &mut clocks, fork);
            }
        }

        let reads = sessions.reads(node);
        for read in reads.iter().filter(|read| read.source != NONE) {
            // If the source is already in the past, so is its own past.
            if read.source >= clock[sessions.session(read.source)] {
                join(&mut clock, clocks.of(read.source));
            }
        }
        visit(node, &clock, &clocks)?;

        for read in reads.iter().filter(|read| read.source != NONE) {
            finish_read(&mut readers, &mut clocks, read.source);
        }

        clock[session] = node + 1;
        if readers[node as usize] > 0 {
            clocks.keep(node, &clock);
            progress.check_bytes(
                (open_sessions * clocks.width as u64 + clocks.rows.len() as u64) * size_of::<Node>() as u64,
            )?;
        }
        if node + 1 < sessions.starts[session + 1] {
            session_clocks[session] = clock;
        } else {
            open_sessions -= 1;
        }
        Ok(())
    })
}

/// Counts one read of `node`, and drops its clock after the last one.
fn finish_read(readers: &mut [u32], clocks: &mut Clocks, node: Node) {
    readers[node as usize] -= 1;
    if readers[node as usize] == 0 {
        clocks.release(node);
    }
}
