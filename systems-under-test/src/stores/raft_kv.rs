//! A linearizable key-value store replicated with Raft (Ongaro & Ousterhout 2014; Ongaro's thesis 2014). Read it as the
//! reference system: it has sessions, snapshots, membership changes and several kinds of reads.
//!
//! ```text
//!   client ──Request──► node ──► server ──► raft      consensus, independent of keys and values (crate::consensus::raft)
//!                        │         │    └──► machine  values by key, client sessions
//!                        │         └── pending requests and reads
//!                        ├──► storage ──► disk        term, vote and log, synced before any dependent response
//!                        └──► datagrams to the other nodes
//! ```
//!
//! [`raft`], `server` and [`machine`] are pure, so tests drive them directly. `node` connects them to disk and network.
//! All writes go through the log; the modes differ in how reads are answered.
//!
//! ```text
//!   startup                the start from a disk; pure as well
//!   server/direct_reads    the reads that bypass the log
//!   server/administration  an operator's requests: membership changes, leadership transfers and snapshots
//!   server/versions        keeps the features of version 2 from nodes that do not know them
//!   proof                  the lemmas by which each step is judged
//!   invariants             checks of the events of all nodes, such as the use of features during a rollout
//! ```
//!
//! An operator tells a node that its disk was replaced. The node then joins as a learner, and votes again once it has
//! caught up.

pub mod defects;
pub mod explored;
mod glossary;
pub mod invariants;
pub mod message;
pub mod node;
pub mod operator;
mod paths;
mod proof;
pub mod server;
pub mod startup;

use std::future::Future;

use shakedown_checkers::{Claim, Level};
use strum::VariantNames;

use crate::description::descriptions;
use crate::invariants::catch_up::CatchUp;
use crate::invariants::log::{PREFIX_READS, WRITES_KEPT};
use crate::runtime::driver::boxed::boxed;
use crate::runtime::tuning::Switch;
use crate::system::{
    Client, Command, Consensus, Defect, Design, Failure, FaultName, Invariant, Mode, Node, Properties, Recovery,
    System, SystemWithModes,
};

use crate::consensus::raft::{self, Body, NodeId};
use crate::runtime::proof::Lemma;
use crate::runtime::{self, packet};

pub use crate::stores::store::client::PORT;
pub use crate::stores::store::{call, client, machine, storage};

use call::Options;
use client::StoreClient;
use defects::Bug;
use message::Packet;

/// A client of the store.
pub type RaftKvClient = StoreClient<Packet>;

/// The way reads are answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reads {
    /// Through the log, like writes.
    Log,
    /// By any node, after a heartbeat round has confirmed its leader (thesis §6.4).
    Index,
    /// By the leader, without a heartbeat round while its lease is valid (thesis §6.4.1).
    Lease,
    /// By any node that considers itself the leader, without confirmation.
    Leader,
    /// By any node from its own state, without contacting others.
    Follower,
}

/// The settings in which the modes differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// The way reads are answered.
    pub reads: Reads,
    /// If true, requests carry the latest index that the client has seen, and a node waits until it has applied that
    /// entry (thesis §6.4.1).
    pub session_index: bool,
    /// If true, writes are acknowledged before they are synced.
    pub lazy_sync: bool,
    /// If true, retries are not recognised and can be applied twice.
    pub without_sessions: bool,
    /// The version of the process, 1 or 2. See `server/versions.rs`.
    pub version: u32,
}

impl Settings {
    /// The default settings with this way to read.
    pub const fn reading(reads: Reads) -> Settings {
        Settings { reads, session_index: false, lazy_sync: false, without_sessions: false, version: 1 }
    }

    fn client_options(self, bug: Option<Bug>) -> Options {
        Options {
            logs_reads: self.reads == Reads::Log,
            without_sessions: self.without_sessions,
            flaw: bug.and_then(Bug::in_store),
        }
    }

    const fn with_session_index(self) -> Settings {
        Settings { session_index: true, ..self }
    }

    /// The faults under which these settings promise nothing.
    fn excluded_faults(self) -> Vec<FaultName> {
        if !self.lazy_sync {
            return Vec::new();
        }

        // An acknowledged write may not be durable on a majority yet, so any loss of data can remove it.
        vec![
            FaultName::PowerLoss,
            FaultName::FailingSync,
            FaultName::Wipe,
            FaultName::Rot,
            FaultName::LostEntry,
            FaultName::Misread,
        ]
    }

    /// The clock drift that these settings tolerate. Only leases depend on clocks for their safety.
    fn drift_bound(self) -> Option<f64> {
        if self.reads == Reads::Lease { Some(raft::DRIFT_BOUND) } else { None }
    }
}

/// The store in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct RaftKv {
    settings: Settings,
    bug: Option<Bug>,
}

const LINEARIZABLE: &[Claim] = &[Claim::Level(Level::Linearizable), Claim::Rule(WRITES_KEPT)];
const LINEARIZABLE_ONLY: &[Claim] = &[Claim::Level(Level::Linearizable)];
const LOCAL_READS: &[Claim] = &[Claim::Rule(PREFIX_READS), Claim::Level(Level::Eventual), Claim::Rule(WRITES_KEPT)];
const SEQUENTIAL: &[Claim] = &[
    Claim::Level(Level::Sequential),
    Claim::Rule(PREFIX_READS),
    Claim::Level(Level::Eventual),
    Claim::Rule(WRITES_KEPT),
];
const KEPT: &[Claim] = &[Claim::Rule(WRITES_KEPT)];

impl SystemWithModes for RaftKv {
    type Mode = Settings;
    type Bug = Bug;

    const NAME: &'static str = "raft-kv";
    const SUMMARY: &'static str =
        "a key-value store replicated with Raft, with client sessions, snapshots and membership changes";

    const MODES: &'static [Mode<Settings>] = &[
        Mode {
            name: "log",
            summary: "reads go through the log; they cost as much as writes",
            claims: LINEARIZABLE,
            value: Settings::reading(Reads::Log),
        },
        Mode {
            name: "read-index",
            summary: "a heartbeat round confirms each read; any node can then answer it",
            claims: LINEARIZABLE,
            value: Settings::reading(Reads::Index),
        },
        Mode {
            name: "lease",
            summary: "the leader reads under a lease; correct if clock drift is bounded",
            claims: LINEARIZABLE,
            value: Settings::reading(Reads::Lease),
        },
        Mode {
            name: "leader-local",
            summary: "a presumed leader answers reads locally; can be stale after a failover",
            claims: LOCAL_READS,
            value: Settings::reading(Reads::Leader),
        },
        Mode {
            name: "follower-local",
            summary: "any node answers reads locally; can be stale even without faults",
            claims: LOCAL_READS,
            value: Settings::reading(Reads::Follower),
        },
        Mode {
            name: "leader-local-session",
            summary: "leader-local with sessions; a client never reads data older than it has already seen",
            claims: SEQUENTIAL,
            value: Settings::reading(Reads::Leader).with_session_index(),
        },
        Mode {
            name: "follower-local-session",
            summary: "follower-local with sessions; a client never reads data older than it has already seen",
            claims: SEQUENTIAL,
            value: Settings::reading(Reads::Follower).with_session_index(),
        },
        Mode {
            name: "lazy-sync",
            summary: "writes are acknowledged before their sync; lost in a power failure",
            claims: LINEARIZABLE_ONLY,
            value: Settings { lazy_sync: true, ..Settings::reading(Reads::Log) },
        },
        Mode {
            name: "at-least-once",
            summary: "no client sessions; a retried operation can be applied twice",
            claims: KEPT,
            value: Settings { without_sessions: true, ..Settings::reading(Reads::Log) },
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = defects::LIST;
    const ROLLOUT_DEFECTS: &'static [&'static str] = defects::OF_ROLLOUTS;

    fn new(mode: Settings, bug: Option<Bug>) -> RaftKv {
        RaftKv { settings: mode, bug }
    }
}

impl System for RaftKv {
    type Client = RaftKvClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let settings = Settings { version: node.version, ..self.settings };
        boxed(node::serve(node, node::Config { settings, bug: self.bug }))
    }

    fn client(&self, client: Client) -> RaftKvClient {
        let nodes = client.cluster.len() as NodeId;
        RaftKvClient::new(client, nodes, self.settings.client_options(self.bug))
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        Design::default()
            .with_consensus(Consensus::CrashTolerant)
            .electing("leader")
            .detecting_after(raft::ELECTION_TIMEOUT)
            .with_constants(crate::description::constants::RAFT)
            .with_paths(paths::of(self.settings))
            .with_switches(&[Switch::GroupCommit, Switch::WideWindows, Switch::LargeTables, Switch::SharedRoutes])
    }

    fn properties(&self) -> Properties {
        Properties {
            roles: &["leader"],
            moments: MOMENTS,
            frequent_moments: &["appended", "applied"],
            marks: MARKS,
            message_kinds: [Body::<message::Command>::VARIANTS, &["request", "reply"]].concat(),
            recovery: Recovery::Majority,
            // Every node has a copy.
            copies: Some(usize::MAX),
            client_waits: Some(call::ATTEMPT),
            timeouts: &[raft::ELECTION_TIMEOUT, raft::QUORUM_TIMEOUT, call::ATTEMPT, call::PATIENCE],
            // Every datagram has a checksum, and a node whose data is lost or corrupted asks to be admitted as a new machine.
            endures: vec![
                FaultName::Corrupt,
                FaultName::Wipe,
                FaultName::Rot,
                FaultName::LostEntry,
                FaultName::Misread,
            ],
            excludes: self.settings.excluded_faults(),
            drift_bound: self.settings.drift_bound(),
            repeats: self.settings.without_sessions,
            operator: operator::COMMANDS,
            versions: 2,
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram)?.kind()
    }

    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        operator::operate::<Packet>(client, command)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        // With lazy syncs, a power failure can remove entries that a follower has acknowledged. The leader never sends
        // those entries again, so the follower need not catch up.
        let catch_up = if self.settings.lazy_sync { CatchUp::unless("lost-power") } else { CatchUp::default() };

        let mut all = Vec::from_iter(proof::lemmas().iter().map(Lemma::invariant));
        all.push(Box::<invariants::Leaders>::default());
        all.push(Box::<invariants::FeaturesKnown>::default());
        all.push(Box::new(catch_up));
        all
    }
}

/// See [`Properties::moments`].
const MOMENTS: &[&str] = &[
    "candidate",
    "older-term-on-majority",
    "elected",
    "leader-stepped-down",
    "log-truncated",
    "snapshot-taken",
    "snapshot-sent",
    "configuration-changed",
    "learner-promoted",
    "leadership-handed-over",
];

const MARKS: &[(&str, &str)] = &[
    ("elected", "a leader was elected"),
    ("election-repeated", "an election was split or went unanswered, and was repeated"),
    ("leader-stepped-down", "a leader was deposed, or stepped down without contact to a majority"),
    ("log-truncated", "a follower truncated entries that conflicted with the leader's"),
    ("older-term-on-majority", "an entry of an older term was on a majority of disks but not yet committed"),
    ("snapshot-taken", "a node took a snapshot and compacted its log"),
    ("snapshot-installed", "a follower replaced its log with the leader's snapshot"),
    ("snapshot-stale", "a follower received a snapshot older than its committed log"),
    ("configuration-changed", "the cluster's members changed"),
    ("joint-configuration", "the cluster was in joint consensus"),
    ("learner-promoted", "a learner caught up and became a voter"),
    ("configuration-truncated", "a membership change was truncated from a log"),
    ("change-left-open", "a leader was deposed with an uncommitted membership change"),
    ("leader-removed", "a leader stepped down after its removal from the cluster"),
    ("removed-node-campaigns", "a removed node that did not know of its removal tried to start an election"),
    ("joined-anew", "a node that had lost its disk was admitted again"),
    ("leadership-handed-over", "a leader told another node to take over"),
    ("transfer-failed", "a leadership transfer timed out"),
    ("deposed-inside-lease", "a leader was deposed while its lease was valid"),
    ("read-lost-its-leader", "a leader was deposed while a read waited for its confirmation"),
    ("retry-answered-from-session", "a retried operation was answered without being applied again"),
    ("sessions-expired", "an idle session expired"),
    ("request-refused", "a node refused a request because too many were pending"),
    ("recovered-from-disk", "a node recovered its state from disk"),
    ("feature-used", "after a rollout, a leader used a feature of version 2"),
    ("torn-record-found", "recovery found a record torn by a power failure"),
    ("half-segment-found", "recovery found a segment of the log whose creation was interrupted"),
    ("half-snapshot-found", "recovery found an incomplete snapshot, and used the one before"),
    ("replaced-log-found", "recovery found the leader's snapshot beside the log that it was to replace"),
    ("corruption-found", "recovery found damage in synced data"),
    ("defect-bit", "the planted defect changed the behaviour"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn datagrams_have_a_kind_unless_corrupted() {
        let system = RaftKv::new(Settings::reading(Reads::Log), None);
        let vote = raft::Message { term: 3, body: Body::Vote { granted: true, life: 0 } };
        let mut datagram = packet::encode(&Packet::Node(vote));
        assert_eq!(system.message_kind(&datagram), Some("vote"));
        assert!(["vote", "request"].iter().all(|kind| system.properties().message_kinds.contains(kind)));
        datagram[5] ^= 1;
        assert_eq!(system.message_kind(&datagram), None);
    }
}
