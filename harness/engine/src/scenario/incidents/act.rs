//! Describes incidents: which faults, at which nodes, and how long after each other.

/// A sequence of faults in which systems are known to fail.
pub(super) struct Incident {
    /// Faults that last for the whole run.
    pub background: &'static [Act],
    /// Faults in order. They are repeated until clients stop.
    pub acts: &'static [Act],
    /// The pause before the next repetition, in milliseconds.
    pub pause_ms: (u64, u64),
    pub suits: Suits,
    /// True if each repetition follows an event of the system, instead of the previous repetition.
    pub follows_event: bool,
    /// The relative probability of drawing this incident.
    pub weight: usize,
}

pub(super) const fn incident(acts: &'static [Act], least_pause: u64, most_pause: u64) -> Incident {
    let pause_ms = (least_pause, most_pause);
    Incident { background: &[], acts, pause_ms, suits: Suits::All, follows_event: false, weight: 1 }
}

impl Incident {
    pub(super) const fn during(self, background: &'static [Act]) -> Incident {
        Incident { background, ..self }
    }

    pub(super) const fn suits(self, suits: Suits) -> Incident {
        Incident { suits, ..self }
    }

    pub(super) const fn follows_event(self) -> Incident {
        Incident { follows_event: true, ..self }
    }

    pub(super) const fn weight(self, weight: usize) -> Incident {
        Incident { weight, ..self }
    }
}

/// The systems for which an incident is drawn.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Suits {
    All,
    /// Systems with a role that one node holds, such as a leader, whose claims do not rely on clocks.
    Leaders,
    /// Systems with a primary, whose last node decides about failover.
    Primaries,
    /// Systems with a primary, if the primary and one replica are not a majority of the nodes.
    PrimariesOfMany,
    /// Systems whose claims rely on clocks.
    Clocks,
    /// Systems without an exclusive role.
    Leaderless,
}

/// A fault of an incident. Each repetition draws new values from the ranges, small ones more often.
#[derive(Clone, Copy)]
pub(super) struct Act {
    pub what: What,
    pub on: Target,
    /// The time since the end of the previous fault, in milliseconds; or since its beginning, if `is_beside`.
    pub after_ms: (u64, u64),
    pub is_beside: bool,
    pub lasts_ms: (u64, u64),
    /// Delays and clock jumps in milliseconds, clock rates and probabilities in percent.
    pub size: (u64, u64),
    /// The probability that the fault occurs.
    pub share: f64,
    /// The number of consecutive occurrences.
    pub times: (u64, u64),
}

pub(super) const fn act(what: What, on: Target) -> Act {
    let (none, once) = ((0, 0), (1, 1));
    Act { what, on, after_ms: none, is_beside: false, lasts_ms: (1, 10), size: once, share: 1.0, times: once }
}

impl Act {
    pub(super) const fn after(self, least: u64, most: u64) -> Act {
        Act { after_ms: (least, most), ..self }
    }

    pub(super) const fn beside(self, least: u64, most: u64) -> Act {
        Act { after_ms: (least, most), is_beside: true, ..self }
    }

    pub(super) const fn lasts(self, least: u64, most: u64) -> Act {
        Act { lasts_ms: (least, most), ..self }
    }

    pub(super) const fn size(self, least: u64, most: u64) -> Act {
        Act { size: (least, most), ..self }
    }

    pub(super) const fn share(self, share: f64) -> Act {
        Act { share, ..self }
    }

    pub(super) const fn times(self, least: u64, most: u64) -> Act {
        Act { times: (least, most), ..self }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum What {
    /// The process restarts. It may lose unsynced data, or its whole disk if the node's disk may be damaged.
    Restart,
    /// The process restarts and loses nothing.
    Kill,
    /// The disk is replaced by an empty one, and the process restarts.
    Wipe,
    PowerLoss,
    /// Synced data changes on the disk, and the process restarts.
    Rot,
    Pause,
    /// The nodes are down, or separated from the other nodes.
    Away,
    /// The nodes are separated from the other nodes, but not from clients.
    Isolate,
    /// The node does not receive messages from another one, or from the holder of a role.
    OneWay,
    /// Messages from the node reach only one other node. The remaining nodes reconnect after different times.
    ReachesOne,
    /// Messages of one kind from the node are late, with a different delay for each receiver.
    LateKind,
    /// Messages of the system's most important kind are late, with a different delay for each receiver.
    LateMainKind,
    /// Messages of the system's most important kind reach only [`Target::Frail`] in time.
    ReachesFrail,
    /// A few messages of one kind from the node, or copies of them, arrive long after later ones.
    OldMessages,
    /// A few messages of the system's most important kind, or copies of them, arrive long after later ones.
    OldMainMessages,
    /// Messages to the nodes are late.
    SlowTo,
    /// Messages from the nodes are late.
    SlowFrom,
    Delay,
    Duplicate,
    ClockRate,
    ClockJump,
    /// The clock is set back.
    ClockBack,
    ClockFreeze,
    /// The node's clock runs as slow as the mode allows, and all other clocks as fast as it allows.
    ClocksApart,
    Transfer,
    Snapshot,
    /// The node is removed from the cluster, and added again when the fault ends.
    Remove,
    FailingSync,
    SlowSync,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// The target node of the incident.
    Main,
    /// A random node, drawn for each fault.
    Random,
    /// A node other than the target, the same for all faults.
    Second,
    /// A node other than the target whose disk may be damaged, the same for all faults.
    Frail,
    /// A minority of the nodes, without the target.
    Minority,
    /// The nodes that are neither the target nor in the minority.
    Remaining,
    All,
    /// The holder of a role, or the target if there are no roles.
    RoleHolder,
    /// The node on which the event occurred.
    EventNode,
    Last,
    /// The holder of a role, and another node.
    RoleHolderAnd(&'static Target),
}
