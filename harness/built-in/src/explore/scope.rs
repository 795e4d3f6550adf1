//! The scopes of a search. Each combines a few kinds of disturbances, so that the search can be complete. Most failures
//! need no more than three events in a certain order (Yuan et al., OSDI 2014).

/// The maximum number of events of each kind in one sequence of moves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Bounds {
    /// Operations that clients invoke.
    pub operations: u8,
    /// Delayed messages, including copies.
    pub held: u8,
    /// Copied messages.
    pub copies: u8,
    /// Restarts of processes, including those with a lost disk.
    pub restarts: u8,
    /// Restarts with a lost disk.
    pub replaced: u8,
    /// Nodes that are isolated from their peers.
    pub isolated: u8,
    /// Jumps of all clocks.
    pub clocks: u8,
    /// Timers that fire during a disturbance.
    pub ticks: u8,
    /// Long pauses.
    pub waits: u8,
}

/// A part of the search space.
#[derive(Clone, Copy, Debug)]
pub struct Scope {
    /// A description for users.
    pub summary: &'static str,
    /// Number of nodes.
    pub nodes: u8,
    /// Number of clients. The first clients each contact a different node.
    pub clients: u8,
    pub bounds: Bounds,
    /// True if random timeouts and clock rates matter. The search then tries several of them.
    pub is_about_time: bool,
}

const NONE: Bounds =
    Bounds { operations: 0, held: 0, copies: 0, restarts: 0, replaced: 0, isolated: 0, clocks: 0, ticks: 0, waits: 0 };

/// All scopes, the smallest first.
pub const SCOPES: &[Scope] = &[
    Scope {
        summary: "one late message that outlives a long wait",
        nodes: 3,
        clients: 1,
        bounds: Bounds { operations: 3, held: 1, waits: 1, ..NONE },
        is_about_time: false,
    },
    Scope {
        summary: "one late message and one restart",
        nodes: 3,
        clients: 6,
        bounds: Bounds { operations: 3, held: 1, restarts: 1, ..NONE },
        is_about_time: false,
    },
    Scope {
        summary: "one node cut off while timers fire",
        nodes: 3,
        clients: 6,
        bounds: Bounds { operations: 2, isolated: 1, ticks: 14, ..NONE },
        is_about_time: true,
    },
    Scope {
        summary: "a late message, a late copy, clocks set ahead",
        nodes: 3,
        clients: 6,
        bounds: Bounds { operations: 2, held: 2, copies: 1, clocks: 1, ..NONE },
        is_about_time: false,
    },
    Scope {
        summary: "two late messages and a lost disk",
        // With a fourth node, a coordinator need not hold a replica itself.
        nodes: 4,
        clients: 1,
        bounds: Bounds { operations: 2, held: 2, restarts: 1, replaced: 1, ticks: 2, ..NONE },
        is_about_time: false,
    },
];

/// The start of a search: the seed of the random timeouts, and optionally a node with a slow clock. All other clocks
/// are fast, by the same fraction.
pub type Variant = (u64, Option<(u8, f64)>);

/// Number of seeds for random timeouts, where they matter.
const SEEDS: u64 = 4;

impl Scope {
    /// The starts from which the scope is searched.
    pub fn variants(&self, drift_bound: Option<f64>) -> Vec<Variant> {
        let seeds = if self.is_about_time { SEEDS } else { 1 };
        let drifts: Vec<Option<(u8, f64)>> = match drift_bound.filter(|_| self.is_about_time) {
            Some(bound) => (0..self.nodes).map(|slow| Some((slow, bound))).collect(),
            None => vec![None],
        };
        (0..seeds).flat_map(|seed| drifts.iter().map(move |drift| (seed, *drift))).collect()
    }
}
