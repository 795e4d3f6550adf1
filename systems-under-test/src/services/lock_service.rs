//! A distributed lock and the resource that it protects. The modes differ in how they keep a former holder from
//! writing: leases, fencing tokens, or a fencing device.
//!
//! ```text
//!   clients ──► holders (n1, n2, …) ──token──► resource (the last node)
//!                   │  ▲
//!                claim lease                   a paused holder resumes after its lease, and writes
//!                   ▼  │
//!                 voters
//! ```
//!
//! - [`candidate`] claims the lock and renews its lease, which counts from the sending of the claim.
//! - [`voter`] grants the lock, each time with a greater token. `fence` cuts off a silent holder.
//! - [`worker`] reads and writes under the lock, and [`resource`] may refuse old tokens (Kleppmann 2016).
//!
//! The last node is also the lock server, unless the cluster has a node named [`LOCK_SERVER`].
//!
//! These are pure state machines. `server` combines them, and [`node`] drives it. `policy` holds the differences between the modes.
//! `invariants` turns the trace into a log of holders, and judges it with the checkers' rules for locks.

pub mod call;
pub(crate) mod candidate;
pub mod client;
pub mod explored;
pub(crate) mod fence;
mod glossary;
pub mod invariants;
mod layout;
pub mod message;
pub mod node;
pub(crate) mod policy;
pub(crate) mod resource;
mod server;
pub(crate) mod voter;
pub(crate) mod worker;

use std::future::Future;
use std::time::Duration;

use shakedown_checkers::locks::{FENCED, ONE_SIDE_LIVES, SUCCESSOR_WAITS, TOKENS_GROW};
use shakedown_checkers::{Claim, Level};
use strum::VariantNames;

use crate::consensus::raft::DRIFT_BOUND;
use crate::description::defects::defects;
use crate::description::descriptions;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::PERSISTENT_STATE;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::system::{
    Address, Client, ComparedUnder, Defect, Design, Failure, FaultName, Invariant, Mechanism, Mode, Node, Properties,
    Recovery, System, SystemWithModes,
};

pub use layout::LOCK_SERVER;

use client::LockClient;
use message::{Access, NodeId, Packet, Reply, Token};
use policy::{Policy, Voters};

/// The UDP port that nodes listen on.
pub const PORT: u16 = 7000;
/// The time for which a voter grants the lock.
pub(crate) const LEASE: Duration = Duration::from_millis(300);
/// The time for which a holder uses the lock. It is shorter than [`LEASE`] to allow for clock drift.
pub(crate) const HOLD: Duration = Duration::from_millis(240);

/// The role of the node that holds the lock.
const HOLDER: &str = "holder";

/// An action of a candidate or a worker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a claim to a voter, with the number of the round.
    Claim(NodeId, u32, message::Claim),
    /// Tell a voter that a claim is withdrawn.
    Release(NodeId, message::Claim),
    /// Send an access to the resource.
    Access(Access),
    /// Answer a client's question.
    Reply(Address, u64, Reply),
    /// Report that the process requests the lock.
    Asked,
    /// Report that the process holds the lock.
    Acquired(Token),
    /// Report that the process no longer holds the lock.
    Lost,
    /// Report that the process has checked its lease and begins to work.
    Began(Token),
    /// Report that the planted defect changed the behaviour.
    DefectTriggered,
}

defects! {
    TokenRestarts, "token-restarts" in "lease-fenced", 2:
        "the lock server keeps the last token in memory only, so that tokens start at 1 again after a restart" ("Kleppmann, How to do distributed locking, 2016: a counter on one Redis node");
    LockAfterLapse, "lock-after-lapse" in "lease", 2:
        "a process takes the lock although the lease that it was granted has ended meanwhile" ("etcd-io/etcd#9921");
    FenceTimeoutIsSuccess, "fence-timeout-is-success" in "stonith", 1:
        "a fencing device that does not answer in time counts as successful" ("Clusters from Scratch, Pacemaker 2.1, 5.2: a cluster told to pretend that failed nodes are off");
    FenceLies, "fence-lies" in "stonith", 2:
        "the fencing device reports success although it has failed" ("ClusterLabs, Configure Multiple Fencing Devices: only one of a node's two power supplies is cut off");
    BothShoot, "both-shoot" in "stonith", 1:
        "fencing a holder also cuts off the node that wants its lock" ("Red Hat Cluster with a fencing device in each node: fence death");
    DeposedRevokes, "deposed-revokes" in "redlock", 3:
        "a voter that has missed the renewals of a lease revokes it at all voters" ("etcd-io/etcd#12528, #15247");
    MinorityKeepsLock, "minority-keeps-lock" in "redlock", 2:
        "a holder that cannot renew its lease keeps the lock until it hears of another holder" ("Redis Sentinel, aphyr.com 283");
    RejoinsWhileAsking, "rejoins-while-asking" in "stonith", 5:
        "a process that takes a new identity does not withdraw its pending claim" ("found in this system");
}

/// The lock and its resource in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct LockService {
    policy: Policy,
    bug: Option<Bug>,
}

/// The claims of modes whose safety does not depend on clocks.
const SAFE: &[Claim] = &[Claim::Level(Level::Linearizable), Claim::Rule(FENCED), Claim::Rule(TOKENS_GROW)];

impl SystemWithModes for LockService {
    type Mode = Policy;
    type Bug = Bug;

    const NAME: &'static str = "lock-service";
    const SUMMARY: &'static str =
        "nodes that compete for a lock, and the resource that it protects from former holders";

    const MODES: &'static [Mode<Policy>] = &[
        Mode {
            name: "lease-fenced",
            summary: "a lock server's lease, with fencing; the resource refuses old tokens",
            claims: SAFE,
            value: Policy::LEASE_FENCED,
        },
        Mode {
            name: "lease",
            summary: "a lock server grants a lease; a paused holder may write after its end",
            claims: &[Claim::Rule(SUCCESSOR_WAITS), Claim::Rule(TOKENS_GROW)],
            value: Policy::LEASE,
        },
        Mode {
            name: "quorum-lock",
            summary: "a majority grants the lease; the resource refuses old tokens",
            claims: SAFE,
            value: Policy::QUORUM_LOCK,
        },
        Mode {
            name: "redlock",
            summary: "independent nodes grant the lease; a majority decides by wall clocks, without tokens that grow",
            claims: &[Claim::Rule(SUCCESSOR_WAITS)],
            value: Policy::REDLOCK,
        },
        Mode {
            name: "witness",
            summary: "quorum-lock with a tie-breaker; the last node is asked only if the others do not agree",
            claims: SAFE,
            value: Policy::WITNESS,
        },
        Mode {
            name: "arbiter",
            summary: "one voter stores no tokens; otherwise as quorum-lock, but a later holder can get an old token",
            claims: &[Claim::Rule(FENCED), Claim::Rule(SUCCESSOR_WAITS)],
            value: Policy::ARBITER,
        },
        Mode {
            name: "stonith",
            summary: "a silent holder is cut off; the lock has no time limit, and the next holder waits for the cut",
            claims: &[
                Claim::Level(Level::Linearizable),
                Claim::Rule(FENCED),
                Claim::Rule(TOKENS_GROW),
                Claim::Rule(SUCCESSOR_WAITS),
                Claim::Rule(ONE_SIDE_LIVES),
            ],
            value: Policy::STONITH,
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = LIST;

    fn new(mode: Policy, bug: Option<Bug>) -> LockService {
        LockService { policy: mode, bug }
    }
}

impl System for LockService {
    type Client = LockClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, self.policy, self.bug))
    }

    fn client(&self, client: Client) -> LockClient {
        LockClient::new(client)
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        Design::new(Mechanism::Lock { server: LOCK_SERVER, resource: "resource" })
            .with_constants(crate::description::constants::LOCK_SERVICE)
            .with_switches(&[Switch::LargeTables])
    }

    fn properties(&self) -> Properties {
        Properties {
            roles: &[HOLDER],
            moments: &["lock-asked", HOLDER],
            frequent_moments: &["work-began", "token-accepted"],
            marks: &[
                ("token-refused", "the resource refused an old token"),
                ("fenced", "a silent holder was cut off from the resource"),
                ("fencing-failed", "the fencing device failed, and was asked again"),
                ("defect-bit", "the planted defect changed the behaviour"),
            ],
            message_kinds: Packet::VARIANTS.to_vec(),
            // Two candidates and the resource.
            least_nodes: 3,
            recovery: Recovery::All,
            copies: Some(1),
            client_waits: Some(client::ATTEMPT),
            compared_under: ComparedUnder::Pauses { role: HOLDER, after: "work-began" },
            timeouts: &[LEASE, candidate::PATIENCE, client::ATTEMPT],
            // Redlock measures leases by wall clocks.
            excludes: match self.policy.voters {
                Voters::Independent => vec![FaultName::ClockJump, FaultName::ClockStrobe],
                _ => Vec::new(),
            },
            drift_bound: self.policy.relies_on_clocks().then_some(DRIFT_BOUND),
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram).map(Into::into)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut all = invariants::all();
        all.push(PERSISTENT_STATE.invariant());
        all
    }
}
