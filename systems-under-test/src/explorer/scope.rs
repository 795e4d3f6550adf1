//! The scopes of a search. Each combines a few kinds of disturbances, so that the search can be complete. Most failures
//! need no more than three events in a certain order (Yuan et al., OSDI 2014).

use shakedown_system::{ComparedUnder, ModeInfo};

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
    /// Long times without operations.
    pub waits: u8,
    /// Processes that stop, possibly in the middle of a broadcast, and stay down.
    pub kills: u8,
    /// Those that start again.
    pub returns: u8,
    /// Processes that pause for a second or longer.
    pub pauses: u8,
    /// Transfers of the leadership.
    pub transfers: u8,
    /// Waits for the next message of a machine with a new disk.
    pub awaits: u8,
    /// True if all nodes must catch up after a lost disk.
    pub must_catch_up: bool,
    /// True if the last node has been isolated since the cluster started.
    pub has_absent_node: bool,
    /// True if one node has missed some writes when the search begins.
    pub has_lagging_node: bool,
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

const NONE: Bounds = Bounds {
    operations: 0,
    held: 0,
    copies: 0,
    restarts: 0,
    replaced: 0,
    isolated: 0,
    clocks: 0,
    ticks: 0,
    waits: 0,
    kills: 0,
    returns: 0,
    pauses: 0,
    transfers: 0,
    awaits: 0,
    must_catch_up: false,
    has_absent_node: false,
    has_lagging_node: false,
};

const USUAL: Scope = Scope { summary: "", nodes: 3, clients: 6, bounds: NONE, is_about_time: false };

/// All scopes, the smallest first.
pub const SCOPES: &[Scope] = &[
    Scope {
        summary: "one late message that outlives a long wait",
        clients: 1,
        bounds: Bounds { operations: 3, held: 1, waits: 1, ..NONE },
        ..USUAL
    },
    Scope {
        summary: "a disk lost twice, and a late message or copy",
        clients: 1,
        bounds: Bounds {
            operations: 1,
            held: 1,
            copies: 1,
            restarts: 2,
            replaced: 2,
            awaits: 4,
            must_catch_up: true,
            ..NONE
        },
        ..USUAL
    },
    Scope {
        summary: "a bare majority, a transfer, a lost disk, two late messages",
        clients: 1,
        bounds: Bounds {
            operations: 1,
            held: 2,
            restarts: 1,
            replaced: 1,
            transfers: 1,
            awaits: 2,
            must_catch_up: true,
            has_absent_node: true,
            ..NONE
        },
        ..USUAL
    },
    Scope {
        summary: "one late message and one restart",
        bounds: Bounds { operations: 3, held: 1, restarts: 1, ..NONE },
        ..USUAL
    },
    Scope {
        summary: "one node cut off while timers fire",
        bounds: Bounds { operations: 2, isolated: 1, ticks: 14, ..NONE },
        is_about_time: true,
        ..USUAL
    },
    Scope {
        summary: "a late message, a late copy, clocks set ahead",
        bounds: Bounds { operations: 2, held: 2, copies: 1, clocks: 1, ..NONE },
        ..USUAL
    },
    Scope {
        summary: "two late messages and a lost disk",
        // With a fourth node, a coordinator need not hold a replica itself.
        nodes: 4,
        clients: 1,
        bounds: Bounds { operations: 2, held: 2, restarts: 1, replaced: 1, ticks: 2, ..NONE },
        ..USUAL
    },
    Scope {
        summary: "two crashes in the middle of a broadcast",
        clients: 3,
        bounds: Bounds { operations: 2, kills: 2, returns: 1, ticks: 6, ..NONE },
        ..USUAL
    },
    Scope {
        summary: "a node catches up, with a late copy and a restart",
        clients: 1,
        bounds: Bounds { operations: 5, held: 1, copies: 1, restarts: 1, has_lagging_node: true, ..NONE },
        ..USUAL
    },
    Scope {
        summary: "three pauses and a late message",
        clients: 1,
        bounds: Bounds { operations: 2, pauses: 3, held: 1, ..NONE },
        ..USUAL
    },
];

/// The start of a search.
#[derive(Clone, Copy, Debug, Default)]
pub struct Variant {
    /// The seed of the random timeouts.
    pub seed: u64,
    /// A node whose clock is slow by a fraction. All other clocks are fast by the same.
    pub slow: Option<(u8, f64)>,
    /// A node that has missed some writes.
    pub lagging: Option<u8>,
}

/// Number of seeds for random timeouts, where they matter.
const SEEDS: u64 = 4;

impl Scope {
    /// False if a mode claims nothing under these disturbances, or they do not concern it.
    pub fn applies_to(&self, mode: &ModeInfo) -> bool {
        let Bounds { held, isolated, clocks, replaced, pauses, transfers, has_lagging_node, .. } = self.bounds;
        let faults = [(held, "late-message"), (isolated, "partition"), (clocks, "clock-jump"), (replaced, "wipe")];
        let is_excluded = faults
            .iter()
            .any(|(count, fault)| *count > 0 && mode.properties.excludes.iter().any(|kind| kind.name() == *fault));
        let applies = (replaced == 0 || mode.properties.endures.contains(&shakedown_system::FaultName::Wipe))
            && (transfers == 0 || mode.properties.operator.contains(&"transfer"))
            // Nodes catch up with a leader.
            && (!has_lagging_node || !mode.properties.roles.is_empty())
            // Each pause simulates a second, so only systems that are built against pauses get them.
            && (pauses == 0 || matches!(mode.properties.compared_under, ComparedUnder::Pauses { .. }));
        applies && !is_excluded
    }

    /// The starts from which the scope is searched.
    pub fn variants(&self, drift_bound: Option<f64>) -> Vec<Variant> {
        let usual = Variant::default();
        let variants: Vec<Variant> = match drift_bound.filter(|_| self.is_about_time) {
            Some(bound) => (0..self.nodes).map(|node| Variant { slow: Some((node, bound)), ..usual }).collect(),
            None if self.bounds.has_lagging_node => {
                (0..self.nodes).map(|node| Variant { lagging: Some(node), ..usual }).collect()
            }
            None => vec![usual],
        };
        let seeds = if self.is_about_time { SEEDS } else { 1 };
        (0..seeds).flat_map(|seed| variants.iter().map(move |variant| Variant { seed, ..*variant })).collect()
    }
}
