//! A key-value store with one primary and its replicas. Use it to compare how many writes a failover loses.
//!
//! ```text
//!   client ──► primary ──log──► replicas          n1, n2, …
//!                 │                │
//!                 └────reports─────┴──► witness   the last node: grants leases, chooses the next primary
//! ```
//!
//! The modes differ in the number of copies that a write has when it is acknowledged. Start with [`witness`], then
//! read [`replica`]. The store itself is that of raft-kv (`stores::store`).
//!
//! ```text
//!   policy             a mode: copies before an acknowledgement, nodes that answer reads, allowed lag of a new primary
//!   witness            leases, epochs, and the choice of the next primary. Enough nodes must have joined the new
//!                      epoch that one of them has every acknowledged write
//!   replica            a node with data: joins epochs, leads them, removes entries that differ from the primary's
//!   replica/clients    the requests of clients
//!   replica/snapshots  cuts the log, and sends the state to replicas that need entries which are cut off
//!   leading            the progress of the replicas, and the timeout of semi-synchronous replication
//!   invariants         the acknowledged writes that each new primary lacks, and acknowledgements by older ones
//!   lost_writes        the acknowledged writes that later reads of clients miss
//! ```
//!
//! A restarted primary needs a new epoch, because it may have lost entries that replicas already have.

pub(crate) mod explored;
mod glossary;
pub(crate) mod invariants;
pub(crate) mod leading;
mod lost_writes;
pub(crate) mod message;
pub(crate) mod node;
pub(crate) mod policy;
pub(crate) mod replica;
pub(crate) mod witness;

use std::future::Future;
use std::sync::Arc;

use shakedown_checkers::{Claim, Level};
use strum::VariantNames;

use crate::consensus::raft::{DRIFT_BOUND, NodeId};
use crate::description::defects::defects;
use crate::description::descriptions;
use crate::invariants::catch_up::CatchUp;
use crate::invariants::log::{
    AppliesInOrder, ElectionSafety, LeaderCompleteness, LogMatching, PREFIX_READS, PrefixReads, StateMachineSafety,
    WRITES_KEPT,
};
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::PERSISTENT_STATE;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::stores::store::call::{self, Options};
use crate::stores::store::client::StoreClient;
use crate::system::{
    Client, ComparedUnder, Defect, Design, Failure, Invariant, Mechanism, Mode, Node, Properties, Recovery, System,
    SystemWithModes,
};

use invariants::{COPIED_KEPT, LOSS_BOUNDED, Losses, ONE_PRIMARY, OnePrimary, SHOWN_KEPT, Staleness};
use message::Packet;
use policy::{Policy, Reads};

pub(crate) use crate::stores::store::client::PORT;

defects! {
    OldPrimaryUnfenced, "old-primary-unfenced" in "async", 1:
        "a primary keeps answering after its lease has ended" ("GitHub, 21 October 2018; aphyr.com 283");
    LagUnlimited, "lag-unlimited" in "async", 2:
        "a replica becomes primary however many writes it lacks" ("patroni/patroni#1411: up to 1 MB by default");
    CancelledWaitIsOk, "cancelled-wait-is-ok" in "sync", 2:
        "a deposed primary gives up waiting for replicas, and reports success" ("MongoDB 2.4.3, aphyr.com 284");
    AppliesOutOfOrder, "applies-out-of-order" in "replica-reads", 2:
        "replicas show writes in another order than the primary" ("Jepsen: Amazon RDS for PostgreSQL 17.4");
    LastReplicaUnclean, "last-replica-unclean" in "sync", 4:
        "nodes acknowledge writes before they are synced, so a power loss can take writes that others count on" ("Kafka, KIP-966");
    ArbiterCountsAsCopy, "arbiter-counts-as-copy" in "quorum-epoch", 2:
        "the witness counts as a copy of every write, although it stores no data" ("MongoDB with a primary, a secondary and an arbiter: w=majority needs nodes with data");
    ProgressKept, "progress-kept-after-rollback" in "quorum-epoch", 5:
        "a primary counts copies that a replica had confirmed earlier and has removed since" ("SERVER-16570");
    LatePieceInstalled, "late-piece-installed" in "semi-sync-after-sync", 5:
        "a restarted replica replaces its log by an old snapshot that arrives late" ("found in this system");
    ReplyOutlivesLease, "reply-outlives-lease" in "async", 4:
        "an acknowledgement waits for the disk, and is sent although the lease has ended meanwhile" ("found in this system");
}

/// The number of nodes with data: all but the witness.
fn data_nodes(cluster: &[Arc<str>]) -> NodeId {
    cluster.len() as NodeId - 1
}

/// The store in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct PrimaryReplica {
    policy: Policy,
    bug: Option<Bug>,
}

const STRONG: &[Claim] = &[Claim::Level(Level::Linearizable), Claim::Rule(WRITES_KEPT)];

impl SystemWithModes for PrimaryReplica {
    type Mode = Policy;
    type Bug = Bug;

    const NAME: &'static str = "primary-replica";
    const SUMMARY: &'static str =
        "a key-value store with one primary, its replicas, and a witness that decides about failover";

    const MODES: &'static [Mode<Policy>] = &[
        Mode {
            name: "async",
            summary: "writes wait for no replica; a failover loses the latest ones",
            claims: &[Claim::Rule(LOSS_BOUNDED), Claim::Rule(ONE_PRIMARY)],
            value: Policy::ASYNC,
        },
        Mode {
            name: "semi-sync-after-commit",
            summary: "writes commit, then wait for one replica; the wait is limited, and others can read a write that is then lost",
            claims: &[Claim::Rule(COPIED_KEPT), Claim::Rule(ONE_PRIMARY)],
            value: Policy::SEMI_SYNC_EARLY,
        },
        Mode {
            name: "semi-sync-after-sync",
            summary: "writes wait for one replica, then commit; the wait is limited, and nobody reads a write before its end",
            claims: &[Claim::Rule(COPIED_KEPT), Claim::Rule(SHOWN_KEPT), Claim::Rule(ONE_PRIMARY)],
            value: Policy::SEMI_SYNC,
        },
        Mode {
            name: "sync",
            summary: "writes wait for all replicas; any of them can take over, but no write is accepted while one is down",
            claims: STRONG,
            value: Policy::SYNC,
        },
        Mode {
            name: "quorum-epoch",
            summary: "writes wait for a majority; it refuses primaries of older epochs, and needs no clocks",
            claims: STRONG,
            value: Policy::QUORUM,
        },
        Mode {
            name: "replica-reads",
            summary: "any node answers reads at once; they can be stale, and writes are as in quorum-epoch",
            claims: &[Claim::Rule(PREFIX_READS), Claim::Level(Level::Eventual), Claim::Rule(WRITES_KEPT)],
            value: Policy::REPLICA_READS,
        },
        Mode {
            name: "position-token",
            summary: "replica-reads with sessions; a client never reads data older than it has already seen",
            claims: &[
                Claim::Level(Level::Sequential),
                Claim::Rule(PREFIX_READS),
                Claim::Level(Level::Eventual),
                Claim::Rule(WRITES_KEPT),
            ],
            value: Policy::POSITION_TOKEN,
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = LIST;

    fn new(mode: Policy, bug: Option<Bug>) -> PrimaryReplica {
        PrimaryReplica { policy: mode, bug }
    }
}

impl PrimaryReplica {
    fn client_options(&self) -> Options {
        Options { logs_reads: self.policy.reads == Reads::Log, ..Options::default() }
    }
}

impl System for PrimaryReplica {
    type Client = StoreClient<Packet>;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, self.policy, self.bug))
    }

    fn client(&self, client: Client) -> StoreClient<Packet> {
        let nodes = data_nodes(&client.cluster);
        StoreClient::new(client, nodes, self.client_options())
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        let waits_for_majority = self.policy.copies == policy::Copies::Majority;
        Design::new(Mechanism::Failover { lost_writes: "writes-lost", waits_for_majority })
            .detecting_after(witness::LEASE)
            .with_constants(crate::description::constants::PRIMARY_REPLICA)
            .with_switches(&[
                Switch::GroupCommit,
                Switch::WideWindows,
                Switch::LargeTables,
                Switch::SharedRoutes,
                Switch::FrequentCheckpoints,
            ])
    }

    fn properties(&self) -> Properties {
        Properties {
            roles: &["primary"],
            moments: &["epoch-began", "promoted", "deposed", "log-truncated"],
            frequent_moments: &["appended", "applied", "write-acknowledged"],
            marks: &[
                ("promoted", "a node became primary"),
                ("deposed", "a primary learned of a newer epoch"),
                ("log-truncated", "a node removed entries that differ from the primary's"),
                ("snapshot-taken", "a node cut its log"),
                (
                    "snapshot-installed",
                    "a replica got the primary's state, because it needed entries that were cut off",
                ),
                ("lease-ended", "a primary held back answers, because its lease had ended"),
                ("fell-back", "a semi-synchronous primary stopped waiting for replicas"),
                ("replica-caught-up", "a semi-synchronous primary waits for replicas again"),
                ("recovered-from-disk", "a node recovered its state from disk"),
                ("defect-bit", "the planted defect changed the behaviour"),
            ],
            message_kinds: Packet::VARIANTS.to_vec(),
            // A primary, a replica and the witness.
            least_nodes: 3,
            recovery: Recovery::All,
            client_waits: Some(call::ATTEMPT),
            compared_under: ComparedUnder::Failovers { role: "primary" },
            timeouts: &[witness::LEASE, call::ATTEMPT, call::PATIENCE],
            drift_bound: self.policy.has_lease().then_some(DRIFT_BOUND),
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram).map(Into::into)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut invariants: Vec<Box<dyn Invariant>> = vec![
            PERSISTENT_STATE.invariant(),
            Box::<ElectionSafety>::default(),
            Box::<LogMatching>::default(),
            Box::<Staleness>::default(),
            Box::new(Losses::new(Losses::rule(self.policy), self.policy)),
            Box::<CatchUp>::default(),
        ];
        if self.policy.has_lease() {
            invariants.push(Box::<OnePrimary>::default());
        }
        if self.policy.falls_back {
            invariants.push(Box::new(Losses::new(SHOWN_KEPT, self.policy)));
        }
        if self.policy.keeps_writes() {
            invariants.push(Box::<LeaderCompleteness>::default());
            invariants.push(Box::<StateMachineSafety>::default());
            invariants.push(Box::<AppliesInOrder>::default());
            invariants.push(Box::<PrefixReads>::default());
        }
        invariants
    }
}
