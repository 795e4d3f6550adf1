//! A transactional store sharded over the nodes: strict two-phase locking on each shard, atomic commitment between
//! shards. Its modes compare two-phase commit with the alternatives from the literature.
//!
//! ```text
//!   client ──Steps, Commit──► coordinator ──Execute──► participants     every node is a shard and can coordinate
//!                                 │                        │  locks, store
//!                                 ├──Prepare──►◄──Voted────┤  a yes vote is durable, with everything needed to commit,
//!                                 └──Decided─►◄─Acknowledged   and binding until the decision arrives
//! ```
//!
//! Sections refer to Bernstein, Hadzilacos & Goodman 1987.
//!
//! ```text
//!   locks              shared and exclusive locks, upgrades, fair queues, wait-die (§3; Rosenkrantz et al. 1978)
//!   participant        a shard: steps, votes, decisions (§7.3)
//!   participant/doubt  termination of in-doubt transactions (§7.4), also in three-phase commit (§7.5; Skeen 1981)
//!   coordinator        client requests, votes, decisions resent until acknowledged
//!                      (§7.3; Mohan, Lindsay & Obermarck 1986)
//!   presumption        which records are forced, what is acknowledged, what may be forgotten; a test counts forced
//!                      records and acknowledgements (Mohan et al., figure 1 and after)
//!   paxos_commit       a majority of acceptors agrees on each vote (Gray & Lamport 2006, §4)
//!   replicated         the first decision in a replicated log wins (Ongaro & Ousterhout 2014; consensus::replicated_log)
//!   store              values, and the versions that snapshots read (Berenson et al. 1995)
//! ```
//!
//! These files are pure state machines. `server` combines them into a node, so that tests can drive it by hand; `node`
//! connects it to the disk and the network. `modes` sets who decides, how transactions are isolated, and what each mode
//! claims. `invariants` checks AC1 to AC5 with the checkers' `atomic_commitment`, and measures blocking, forced writes
//! and messages. `proof` judges each step by the lemmas behind these conditions.
//!
//! Every request names the start of the process in which the shard took its locks. A shard or coordinator that has
//! restarted since refuses the request, so nothing is done twice. Snapshots need no common clock: a shard votes with a
//! timestamp above all that its readers have seen, and a transaction commits at the latest of these. Coordinators tell
//! shards up to which number all their transactions have ended, and shards forget those transactions.

pub mod call;
pub mod client;
pub(crate) mod coordinator;
pub mod defects;
pub mod explored;
mod glossary;
pub mod invariants;
pub mod locks;
pub mod message;
pub mod modes;
pub mod node;
pub mod output;
pub(crate) mod participant;
mod paths;
pub(crate) mod paxos_commit;
pub(crate) mod presumption;
mod proof;
pub(crate) mod replicated;
pub mod server;
pub mod store;
#[cfg(test)]
mod tests;

use std::future::Future;

use strum::VariantNames;

use crate::consensus::raft;
use crate::description::descriptions;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::Lemma;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::system::{
    Client, Defect, Design, Failure, FaultName, Invariant, Mechanism, Mode, Node, Properties, Recovery, System,
    SystemWithModes,
};

use client::TwoPhaseCommitClient;
use defects::Bug;
use message::{Body, Decision, NodeId, Packet};
pub(crate) use modes::Isolation;
pub use modes::{ATOMIC_COMMITMENT, Protocol, Settings};

/// The UDP port that nodes listen on.
pub const PORT: u16 = 7000;

/// Returns the shard that stores a key.
pub fn shard_of(key: u32, nodes: NodeId) -> NodeId {
    (key % u32::from(nodes.max(1))) as NodeId
}

/// The store in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug, Hash)]
pub struct TwoPhaseCommit {
    settings: Settings,
    bug: Option<Bug>,
}

impl SystemWithModes for TwoPhaseCommit {
    type Mode = Settings;
    type Bug = Bug;

    const NAME: &'static str = "two-phase-commit";
    const SUMMARY: &'static str = "transactions over shards, with two-phase commit and its alternatives";
    const MODES: &'static [Mode<Settings>] = modes::MODES;
    const DEFECTS: &'static [Defect<Bug>] = defects::LIST;

    fn new(mode: Settings, bug: Option<Bug>) -> TwoPhaseCommit {
        TwoPhaseCommit { settings: mode, bug }
    }
}

impl System for TwoPhaseCommit {
    type Client = TwoPhaseCommitClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, *self))
    }

    fn client(&self, client: Client) -> TwoPhaseCommitClient {
        TwoPhaseCommitClient::new(client)
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        let design = Design::new(Mechanism::AtomicCommit { all_voted: "all-voted", blocked: "blocked-longest-ns" })
            .with_constants(crate::description::constants::TWO_PHASE_COMMIT)
            .with_paths(paths::of(self.settings))
            .with_switches(&[Switch::GroupCommit, Switch::WideWindows, Switch::LargeTables]);
        if self.settings.protocol == Protocol::ReplicatedLog { design.electing("leader") } else { design }
    }

    fn properties(&self) -> Properties {
        let has_log = self.settings.protocol == Protocol::ReplicatedLog;
        let raft_kinds = if has_log { raft::Body::<Decision>::VARIANTS } else { &[] };

        Properties {
            roles: if has_log { &["leader"] } else { &[] },
            moments: &["in-doubt", "recovered-prepared"],
            // The moments around the decision, when losing the coordinator does the most damage.
            frequent_moments: &["all-voted", "voted", "decided"],
            marks: MARKS,
            message_kinds: [Body::VARIANTS, raft_kinds, &["request", "reply"]].concat(),
            // Consensus needs three nodes to keep a majority when one fails.
            least_nodes: match self.settings.protocol {
                Protocol::ReplicatedLog | Protocol::PaxosCommit => 3,
                Protocol::TwoPhase(_) | Protocol::ThreePhase => 1,
            },
            // Each shard holds keys that no other shard has.
            recovery: Recovery::All,
            // Each value is stored once, even in the modes that replicate decisions.
            copies: Some(1),
            client_waits: Some(call::SILENCE),
            timeouts: &[
                participant::DOUBT,
                coordinator::EXECUTION,
                coordinator::VOTES,
                participant::ABANDONED,
                call::PATIENCE,
            ],
            // Three-phase commit treats a silent node as dead, and promises nothing when that is wrong.
            excludes: if self.settings.protocol == Protocol::ThreePhase { SEEM_DEAD.to_vec() } else { Vec::new() },
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram).map(|packet| packet.kind())
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut all = Vec::from_iter(proof::lemmas::of(self.settings.protocol).iter().map(Lemma::invariant));
        all.push(Box::<invariants::AtomicCommitment>::default());
        all
    }
}

/// Faults that can make a live node look dead.
const SEEM_DEAD: &[FaultName] = &[
    FaultName::Partition,
    FaultName::OneWay,
    FaultName::Bridge,
    FaultName::Ring,
    FaultName::Flapping,
    FaultName::Loss,
    FaultName::Corrupt,
    FaultName::Delay,
    FaultName::Reorder,
    FaultName::LateMessage,
    FaultName::SlowLink,
    FaultName::Pause,
    FaultName::SlowNode,
    FaultName::SlowSync,
    FaultName::ClockDrift,
    FaultName::ClockFreeze,
];

const MARKS: &[(&str, &str)] = &[
    ("all-voted", "all participants had voted yes, and nothing was decided yet"),
    ("vote-missing", "a coordinator timed out waiting for votes"),
    ("in-doubt", "a shard that had voted yes missed the decision, and asked for it"),
    ("learnt-from-peer", "a shard learnt a decision from another participant"),
    ("recovered-prepared", "a shard restarted with a transaction in doubt"),
    ("recovered-outcomes", "a coordinator restarted with unacknowledged decisions"),
    ("came-after-end", "steps arrived after their transaction had ended"),
    ("gave-way", "a transaction was aborted to avoid a deadlock with an older one"),
    ("abandoned", "a shard aborted a transaction that received no further requests"),
    ("heuristic-abort", "a shard stopped waiting for the decision, and aborted after voting yes"),
    ("heuristic-damage", "a transaction that a shard had aborted on its own committed elsewhere"),
    ("terminated-without-coordinator", "participants ended a transaction whose coordinator seemed dead"),
    ("took-over", "a node led a Paxos ballot in place of the coordinator"),
    ("torn-record-found", "recovery found a record torn by a power failure"),
    ("half-segment-found", "recovery found a segment of the log whose creation was interrupted"),
    ("defect-bit", "the planted defect changed the behaviour"),
];
