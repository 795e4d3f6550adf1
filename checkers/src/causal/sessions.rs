//! The operations of a history as **sessions**: the operations of each process in order, with the source of each read.
//!
//! ```text
//!   session 0   node 0 ─── node 1 ─── node 2        a node is an operation that happened: its reads, then its writes
//!   session 1   node 3 ─── node 4                   nodes are numbered session by session, so the part of a session in
//!                  reads ▲ node 1                   a node's past is everything below one number
//! ```
//!
//! Data is stored in columns of small integers, filled by `execution.rs`. `restricted_to` selects a few operations for
//! explanations.

use rustc_hash::FxHashMap;

use crate::history::{EventPosition, OperationId};

/// Index of an operation among those that happened, session by session.
pub(super) type Node = u32;

/// No node. As the source of a read, it stands for the initial value.
pub(super) const NONE: Node = u32::MAX;

/// One read of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Read {
    /// Dense key number.
    pub key: u32,
    /// The node that wrote the value; [`NONE`] for the initial value.
    pub source: Node,
}

/// The writers of one key in one session: the part of [`Sessions::writers`] from `start` to the start of the next
/// group.
#[derive(Clone, Copy, Debug)]
struct Group {
    session: u32,
    start: u32,
}

/// The operations that happened, session by session.
#[derive(Clone, Debug, Default)]
pub(super) struct Sessions {
    session_of: Vec<u32>,
    /// The first node of each session, followed by the number of nodes.
    pub starts: Vec<Node>,
    /// For each session that was forked from a process (see `execution.rs`): the last node of the process before the
    /// fork. [`NONE`] for other sessions.
    pub forks: Vec<Node>,
    pub operation: Vec<OperationId>,
    /// Invocation and completion. They impose no order and serve only as heuristics.
    pub begun: Vec<EventPosition>,
    pub ended: Vec<EventPosition>,
    pub by_invocation: Vec<Node>,
    read_starts: Vec<u32>,
    reads: Vec<Read>,
    write_starts: Vec<u32>,
    writes: Vec<u32>,
    group_starts: Vec<u32>,
    groups: Vec<Group>,
    writers: Vec<Node>,
    /// For each key, its number in the data from which these sessions were built.
    key_names: Vec<u32>,
}

/// One node to build [`Sessions`] from.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeSpec<'a> {
    pub operation: OperationId,
    pub begun: EventPosition,
    pub ended: EventPosition,
    pub reads: &'a [Read],
    pub writes: &'a [u32],
}

impl Sessions {
    /// Builds sessions from nodes in order, the `starts` and `forks` of the sessions, and a name for each key.
    pub(crate) fn build<'a>(
        specs: impl Iterator<Item = NodeSpec<'a>>,
        starts: Vec<Node>,
        forks: Vec<Node>,
        key_names: Vec<u32>,
    ) -> Sessions {
        assert!(starts.is_sorted(), "the sessions follow each other");
        assert_eq!(starts.len(), forks.len() + 1, "each session has a start and a fork, and the last one an end");

        let keys = key_names.len();
        let mut built =
            Sessions { starts, forks, read_starts: vec![0], write_starts: vec![0], key_names, ..Sessions::default() };
        for (session, bounds) in built.starts.windows(2).enumerate() {
            built.session_of.extend((bounds[0]..bounds[1]).map(|_| session as u32));
        }
        for spec in specs {
            assert!(spec.writes.is_sorted(), "the keys that a node writes are ascending");
            built.operation.push(spec.operation);
            built.begun.push(spec.begun);
            built.ended.push(spec.ended);
            built.reads.extend_from_slice(spec.reads);
            built.writes.extend_from_slice(spec.writes);
            built.read_starts.push(built.reads.len() as u32);
            built.write_starts.push(built.writes.len() as u32);
        }
        assert_eq!(built.session_of.len(), built.operation.len(), "each node belongs to one session");

        built.by_invocation = (0..built.operation.len() as u32).collect();
        built.by_invocation.sort_unstable_by_key(|&node| built.operation[node as usize]);
        built.index_writers(keys);
        built
    }

    /// Fills `writers`, `groups` and `group_starts`.
    fn index_writers(&mut self, keys: usize) {
        // A counting sort of the writes by key. Nodes ascend, so the writers of one session end up adjacent.
        let mut ends = vec![0_u32; keys + 1];
        for &key in &self.writes {
            ends[key as usize + 1] += 1;
        }
        for key in 0..keys {
            ends[key + 1] += ends[key];
        }
        let starts = ends.clone();
        self.writers = vec![0; self.writes.len()];
        for node in 0..self.len() as Node {
            for at in self.write_starts[node as usize]..self.write_starts[node as usize + 1] {
                let end = &mut ends[self.writes[at as usize] as usize];
                self.writers[*end as usize] = node;
                *end += 1;
            }
        }

        for bounds in starts.windows(2) {
            self.group_starts.push(self.groups.len() as u32);
            let mut last_session = NONE;
            for at in bounds[0]..bounds[1] {
                let session = self.session_of[self.writers[at as usize] as usize];
                if session != last_session {
                    self.groups.push(Group { session, start: at });
                    last_session = session;
                }
            }
        }

        // A final group marks the end of the last real one.
        self.group_starts.push(self.groups.len() as u32);
        self.groups.push(Group { session: NONE, start: self.writers.len() as u32 });
    }

    /// Number of nodes.
    pub(crate) fn len(&self) -> usize {
        self.operation.len()
    }

    /// Number of sessions.
    pub(crate) fn count(&self) -> usize {
        self.forks.len()
    }

    /// Number of keys.
    pub(crate) fn keys(&self) -> usize {
        self.key_names.len()
    }

    /// Returns a dense index, below [`write_slots`](Sessions::write_slots), for the write of a node to a key.
    pub(crate) fn write_slot(&self, node: Node, key: u32) -> usize {
        let at = self.writes(node).binary_search(&key);
        self.write_starts[node as usize] as usize + at.expect("the node wrote the key")
    }

    /// Number of writes of all nodes.
    pub(crate) fn write_slots(&self) -> usize {
        self.writes.len()
    }

    /// Counts the reads of each [write](Sessions::write_slot), and of the initial value of each key.
    pub(crate) fn readers_of_writes(&self) -> (Vec<u32>, Vec<u32>) {
        let (mut of_writes, mut of_initial) = (vec![0; self.write_slots()], vec![0; self.keys()]);
        for read in (0..self.len() as Node).flat_map(|node| self.reads(node)) {
            match read.source {
                NONE => of_initial[read.key as usize] += 1,
                source => of_writes[self.write_slot(source, read.key)] += 1,
            }
        }
        (of_writes, of_initial)
    }

    /// The key number in the data that these sessions were built from.
    pub(crate) fn key_name(&self, key: u32) -> u32 {
        self.key_names[key as usize]
    }

    pub(crate) fn session(&self, node: Node) -> usize {
        self.session_of[node as usize] as usize
    }

    pub(crate) fn nodes(&self, session: usize) -> std::ops::Range<Node> {
        self.starts[session]..self.starts[session + 1]
    }

    /// Returns the operations that a session knows as its own: its nodes, preceded for a fork by what its process had
    /// done before.
    pub(crate) fn view(&self, session: usize) -> impl Iterator<Item = Node> + use<> {
        let before = match self.forks[session] {
            NONE => 0..0,
            fork => self.starts[self.session(fork)]..fork + 1,
        };
        before.chain(self.nodes(session))
    }

    /// True if a node belongs to a session's [view](Sessions::view).
    pub(crate) fn is_in_view(&self, node: Node, session: usize) -> bool {
        let fork = self.forks[session];
        self.session(node) == session || fork != NONE && node <= fork && self.session(node) == self.session(fork)
    }

    /// Returns the previous operation of the same process, or [`NONE`].
    pub(crate) fn before(&self, node: Node) -> Node {
        let session = self.session(node);
        if node > self.starts[session] { node - 1 } else { self.forks[session] }
    }

    /// Returns the reads of a node from other operations.
    pub(crate) fn reads(&self, node: Node) -> &[Read] {
        &self.reads[self.read_starts[node as usize] as usize..self.read_starts[node as usize + 1] as usize]
    }

    /// Returns the keys that a node writes, in ascending order.
    pub(crate) fn writes(&self, node: Node) -> &[u32] {
        &self.writes[self.write_starts[node as usize] as usize..self.write_starts[node as usize + 1] as usize]
    }

    /// Returns the writers of a key, grouped by session.
    pub(crate) fn writers(&self, key: u32) -> impl Iterator<Item = (usize, &[Node])> {
        let groups =
            &self.groups[self.group_starts[key as usize] as usize..self.group_starts[key as usize + 1] as usize + 1];
        groups
            .windows(2)
            .map(|pair| (pair[0].session as usize, &self.writers[pair[0].start as usize..pair[1].start as usize]))
    }

    pub(crate) fn writers_in(&self, key: u32, session: usize) -> &[Node] {
        let groups =
            &self.groups[self.group_starts[key as usize] as usize..self.group_starts[key as usize + 1] as usize];
        match groups.binary_search_by_key(&(session as u32), |group| group.session) {
            Ok(at) => {
                let at = self.group_starts[key as usize] as usize + at;
                &self.writers[self.groups[at].start as usize..self.groups[at + 1].start as usize]
            }
            Err(_) => &[],
        }
    }

    /// Counts for each node the reads from it and the sessions forked from it.
    pub(crate) fn readers(&self) -> Vec<u32> {
        let mut readers = vec![0; self.len()];
        let sources = self.reads.iter().map(|read| read.source);
        for source in sources.chain(self.forks.iter().copied()).filter(|&source| source != NONE) {
            readers[source as usize] += 1;
        }
        readers
    }

    /// Returns the index in `kept` of the last kept node that the process did up to `node`.
    fn nearest(&self, mut node: Node, kept: &[Node]) -> Node {
        while node != NONE {
            let session = self.session(node);
            let below = kept.partition_point(|&other| other <= node);
            match below.checked_sub(1) {
                Some(at) if kept[at] >= self.starts[session] => return at as Node,
                _ => node = self.forks[session],
            }
        }
        NONE
    }

    /// Keeps only the given nodes. Reads whose source is removed are dropped, so that a missing write does not look
    /// like a violation.
    pub(crate) fn restricted_to(&self, kept: &[Node]) -> Sessions {
        assert!(kept.is_sorted(), "the kept nodes are ascending");

        let new_node_of: FxHashMap<Node, Node> = kept.iter().zip(0..).map(|(&old, new)| (old, new)).collect();
        let mut new_key_of: FxHashMap<u32, u32> = FxHashMap::default();
        let mut renumber_key = |key: u32| {
            let next = new_key_of.len() as u32;
            *new_key_of.entry(key).or_insert(next)
        };

        let mut rows: Vec<(Vec<Read>, Vec<u32>)> = Vec::new();
        let mut starts = Vec::new();
        let mut forks = Vec::new();
        let mut last_session = NONE;
        for (&old, new) in kept.iter().zip(0..) {
            let session = self.session_of[old as usize];
            if session != last_session {
                starts.push(new);
                forks.push(self.nearest(self.forks[session as usize], kept));
                last_session = session;
            }

            let source = |read: &Read| match read.source {
                NONE => Some(NONE),
                source => new_node_of.get(&source).copied(),
            };
            let reads = self.reads(old).iter().filter_map(|read| Some((read.key, source(read)?)));
            let reads = reads.map(|(key, source)| Read { key: renumber_key(key), source }).collect();
            let mut writes: Vec<u32> = self.writes(old).iter().map(|&key| renumber_key(key)).collect();
            writes.sort_unstable();
            rows.push((reads, writes));
        }
        starts.push(kept.len() as Node);

        let specs = kept.iter().zip(&rows).map(|(&old, (reads, writes))| NodeSpec {
            operation: self.operation[old as usize],
            begun: self.begun[old as usize],
            ended: self.ended[old as usize],
            reads,
            writes,
        });
        let mut key_names = vec![0; new_key_of.len()];
        for (old, new) in new_key_of {
            key_names[new as usize] = self.key_name(old);
        }
        Sessions::build(specs, starts, forks, key_names)
    }
}
