//! The effects of faults, which the nemesis applies to the simulated machines and network.

use super::HostSet;
use crate::simulation::disk::DiskFault;
use crate::simulation::host::Host;

/// The effect of a fault while it lasts. Add a variant here if a new fault fits none.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Effect {
    /// Changes the delivery of messages.
    Network(LinkRule),
    /// Sends SIGTERM, and kills the processes that still run when the fault ends.
    Terminate { nodes: Vec<Host> },
    /// Leaves the work to the runner of programs. With `stops`, the hosts are down meanwhile.
    Real { hosts: Vec<Host>, stops: bool },
    /// Stops processes until the fault ends.
    Stop {
        nodes: Vec<Host>,
        /// The data that their disks lose.
        loss: DiskLoss,
    },
    /// Crashes and restarts these processes together, once at the beginning and then periodically.
    Repeat {
        nodes: Vec<Host>,
        /// The period, in milliseconds.
        every_ms: u64,
    },
    /// Stops one process after the other.
    Rolling {
        /// The affected nodes, in order.
        nodes: Vec<Host>,
        /// The downtime of each, in milliseconds.
        each_ms: u64,
    },
    /// Stops processes until the fault ends, and replaces their version.
    Install {
        nodes: Vec<Host>,
        /// The version that they start with.
        release: Release,
    },
    /// Runs a copy of each machine under the same name.
    Twin {
        nodes: Vec<Host>,
        /// The hosts that the first process cannot reach, and those that the second cannot.
        apart: [HostSet; 2],
    },
    /// Suspends processes.
    Pause {
        nodes: Vec<Host>,
        /// For an intermittent pause: how long the processes are suspended and how long they run, in milliseconds.
        rhythm_ms: Option<(u64, u64)>,
    },
    /// Makes disks faulty.
    Disk {
        nodes: Vec<Host>,
        /// The fault of the disks.
        fault: DiskFault,
    },
    /// Makes clocks wrong.
    Clock {
        nodes: Vec<Host>,
        /// The fault of the clocks.
        fault: ClockFault,
    },
    /// Resets all connections from and to these hosts.
    Reset { hosts: Vec<Host> },
    /// All clients close their sessions and open new ones.
    Churn,
    /// Repeats each request of an open load.
    Burst {
        /// The number of additional copies.
        more: u32,
    },
    /// Sends a request to the system's operator interface.
    Operate {
        /// The request.
        command: &'static str,
        /// The nodes that the request names.
        nodes: Vec<String>,
        /// The request that reverts `command` when the fault ends, with its nodes.
        undo: Option<(&'static str, Vec<String>)>,
    },
}

/// The version that replaces the current one of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// The next version.
    Next,
    /// The previous version.
    Previous,
}

/// The data that a disk loses when its machine stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskLoss {
    /// No data is lost.
    Nothing,
    /// Writes that were not synced are lost.
    Unsynced,
    /// The whole disk is lost.
    Everything,
}

/// A rule for the delivery of messages.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum LinkRule {
    /// Drops messages. For each sender: the receivers that are cut off.
    Cut(Vec<HostSet>),
    /// Alternates between dropping messages, as `Cut` does, and delivering them.
    Flap {
        /// For each sender: the receivers that are cut off.
        rows: Vec<HostSet>,
        /// The duration of each phase, in milliseconds.
        each_ms: u64,
    },
    /// Loses each message with this probability.
    Loss(f64),
    /// Delays each message by up to this time, in milliseconds.
    Delay(u64),
    /// Delays some messages so much that later ones overtake them.
    Reorder {
        /// The probability for each message.
        probability: f64,
        /// The maximum delay, in milliseconds.
        at_most_ms: u64,
    },
    /// Delays messages between some hosts by a fixed time.
    Slow {
        /// The senders.
        from: HostSet,
        /// The receivers.
        to: HostSet,
        /// The delay, in milliseconds.
        by_ms: u64,
    },
    /// Delays a few datagrams, or delivers a late copy of each.
    Late {
        /// The kind of message; any if absent.
        message: Option<String>,
        /// The senders.
        from: HostSet,
        /// The receivers.
        to: HostSet,
        /// The number of matching datagrams sent since the fault began.
        passed: u32,
        /// The first datagram to delay, from 1.
        nth: u32,
        /// The number of consecutive datagrams to delay; all if absent.
        count: Option<u32>,
        /// The delay, in milliseconds.
        by_ms: u64,
        /// True if the datagram arrives on time and only a copy is late.
        copy: bool,
    },
    /// Delivers each datagram twice with this probability.
    Duplicate(f64),
    /// Flips a bit of each datagram with this probability.
    Corrupt(f64),
    /// Holds back TCP data between these hosts and all others. Datagrams are not affected.
    Stall(HostSet),
}

/// A fault of a clock.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum ClockFault {
    /// The clock is ahead by this time, or behind if negative, in milliseconds.
    Jump(i64),
    /// The clock runs at this rate; 1 is correct.
    Drift(f64),
    /// The clock alternates between an offset and the correct time: the offset and the duration of each phase, in
    /// milliseconds.
    Strobe(i64, u64),
    /// The clock stops, and is correct again afterwards.
    Freeze,
}
