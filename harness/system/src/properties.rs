//! The facts that a system declares about itself, so that faults and reports fit it.

use std::time::Duration;

use super::Recovery;

/// The declared facts about a system. All of them are optional:
///
/// ```
/// use shakedown_system::{FaultName, Properties, Recovery};
///
/// let properties = Properties { roles: &["leader"], recovery: Recovery::Majority, ..Properties::default() }
///     .tolerates([FaultName::Wipe]);
/// assert_eq!(properties.endures, [FaultName::Wipe]);
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Properties {
    /// The roles that nodes report and that one node at a time holds, such as `leader`. Faults target the newest
    /// holder. Without roles, faults target nodes.
    pub roles: &'static [&'static str],
    /// The events after which a fault is most likely to expose a bug.
    pub moments: &'static [&'static str],
    /// Events that occur constantly, between an action and its acknowledgement, such as a written entry or an applied
    /// operation. A fault is triggered by one of the first few hundred. It can take effect before any message sent
    /// after the event is delivered.
    pub frequent_moments: &'static [&'static str],
    /// Events that show that a run exercised a code path, each with a description. Every campaign counts them.
    pub marks: &'static [(&'static str, &'static str)],
    /// The kinds of datagrams that the system sends, the most critical first. Faults can select datagrams by kind; see
    /// [`System::message_kind`](super::System::message_kind).
    pub message_kinds: Vec<&'static str>,
    /// The smallest useful number of nodes.
    pub least_nodes: usize,
    /// The largest number of nodes that the system supports.
    pub most_nodes: usize,
    /// The sets of healed nodes from which the system must recover.
    pub recovery: Recovery,
    /// The number of replicas of each value, if known; a smaller cluster keeps one on every node. Comparisons show it,
    /// since each replica has a cost.
    pub copies: Option<usize>,
    /// The time a client waits for one node before it tries another, if known. Comparisons show it, since it determines
    /// how many operations succeed while a node is down.
    pub client_waits: Option<Duration>,
    /// The faults under which comparisons measure the system.
    pub compared_under: ComparedUnder,
    /// The system's timeouts. Faults are drawn with similar durations, which expose timeouts that are too short.
    pub timeouts: &'static [Duration],
    /// The faults that were added with [`Properties::tolerates`].
    pub endures: Vec<FaultName>,
    /// The faults that cannot affect the system. For example, streams cannot stall in a system that uses only datagrams.
    pub never_meets: Vec<FaultName>,
    /// The faults under which the system claims nothing. They are drawn only if requested by name.
    pub excludes: Vec<FaultName>,
    /// The largest difference between clock rates under which the claims hold, as a fraction of one, if they depend on
    /// it. Faults then stay within it, and clocks never stop.
    pub drift_bound: Option<f64>,
    /// True if an operation can take effect more than once when its client retries it. Workloads then allow for that.
    pub repeats: bool,
    /// The administrative commands that the system supports: `transfer` (leadership, to a node), `snapshot`, `compact`,
    /// `remove` and `add` (a member; both or neither), `reconfigure` (set the members), `empty-cache` and
    /// `restore-cache` (both or neither), and `flag-on` and `flag-off` (use the newest version's features or not; both or
    /// neither). The nemesis issues them along with the faults.
    pub operator: &'static [&'static str],
    /// The number of versions that the system has. Each process learns from [`Node::version`](super::Node::version) which
    /// one it runs. A process that does not support the files of a newer version refuses them by returning an error.
    pub versions: u32,
    /// The nodes that stand in for other services on which the system depends. They follow the system's own nodes, have
    /// faults of their own, and are healed in every run.
    pub stand_ins: Vec<String>,
    /// True if all nodes and clients may share one tokio runtime. Runs then take about half the time.
    ///
    /// They may then use their [`Node`](super::Node) and [`Client`](super::Client), and of tokio its timers, channels and
    /// macros. Connections fail, and tasks from `tokio::spawn` outlive their node: use `Node::spawn`.
    /// Invariants and destructors run inside the runtime too, so they must not call `block_on` or `blocking_lock`.
    pub shares_runtime: bool,
}

impl Properties {
    /// Adds faults that the system tolerates although most systems do not: a disk that loses or falsifies data, or
    /// corrupted messages. `shakedown list faults` marks them.
    #[must_use]
    pub fn tolerates(mut self, faults: impl IntoIterator<Item = FaultName>) -> Properties {
        self.endures.extend(faults);
        self
    }
}

impl Default for Properties {
    /// A system without roles that must recover when all nodes are healed.
    fn default() -> Properties {
        Properties {
            roles: &[],
            moments: &[],
            frequent_moments: &[],
            marks: &[],
            message_kinds: Vec::new(),
            least_nodes: 1,
            most_nodes: usize::MAX,
            recovery: Recovery::All,
            copies: None,
            client_waits: None,
            compared_under: ComparedUnder::CommonFaults,
            timeouts: &[],
            endures: Vec::new(),
            never_meets: Vec::new(),
            excludes: Vec::new(),
            drift_bound: None,
            repeats: false,
            operator: &[],
            versions: 1,
            stand_ins: Vec::new(),
            shares_runtime: false,
        }
    }
}

/// The faults under which `shakedown compare` measures a system. Choose another value than the default if the common
/// faults do not show how the modes differ. The system is then compared only if it is named.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ComparedUnder {
    /// The same failures as other systems: a partition that separates the clients too, and a killed node.
    #[default]
    CommonFaults,
    /// The common failures, and the death of a role's holder.
    Failovers {
        /// One of [`Properties::roles`].
        role: &'static str,
    },
    /// The partition, the death of the lock server, and two long pauses of a role's holder.
    Pauses {
        /// One of [`Properties::roles`].
        role: &'static str,
        /// The event after which the holder is paused.
        after: &'static str,
    },
    /// The same partition, and wrong clocks all the time: one is ahead, and another one runs slow.
    WrongClocks,
}

/// Declares the names of faults, each for code and for the command line.
macro_rules! fault_names {
    ($($fault:ident $name:literal)+) => {
        /// The name of a kind of fault. `shakedown list faults` describes each.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum FaultName {
            $($fault,)+
        }

        impl FaultName {
            /// The name on the command line.
            pub fn name(self) -> &'static str {
                match self {
                    $(FaultName::$fault => $name,)+
                }
            }

            /// The fault with this name on the command line.
            pub fn named(name: &str) -> Option<FaultName> {
                match name {
                    $($name => Some(FaultName::$fault),)+
                    _ => None,
                }
            }
        }
    };
}

fault_names! {
    Partition "partition"
    OneWay "one-way"
    Ring "ring"
    Bridge "bridge"
    Flapping "flapping"
    SlowLink "slow-link"
    Loss "loss"
    Delay "delay"
    Reorder "reorder"
    LateMessage "late-message"
    Duplicate "duplicate"
    Corrupt "corrupt"
    Stall "stall"
    Reset "reset"
    Crash "crash"
    Kill "kill"
    Pause "pause"
    SlowNode "slow-node"
    RollingRestart "rolling-restart"
    CrashLoop "crash-loop"
    Twin "twin"
    PowerLoss "power-loss"
    SlowSync "slow-sync"
    FailingSync "failing-sync"
    LyingSync "lying-sync"
    Full "full"
    Misread "misread"
    Rot "rot"
    LostEntry "lost-entry"
    Wipe "wipe"
    ClockJump "clock-jump"
    ClockDrift "clock-drift"
    ClockStrobe "clock-strobe"
    ClockFreeze "clock-freeze"
    Churn "churn"
    Burst "burst"
    Transfer "transfer"
    Snapshot "snapshot"
    Compact "compact"
    Remove "remove"
    Reconfigure "reconfigure"
    EmptyCache "empty-cache"
    Upgrade "upgrade"
    Rollback "rollback"
    Flag "flag"
    GracefulStop "graceful-stop"
    Truncate "truncate"
    PauseClients "pause-clients"
    Command "command"
}
