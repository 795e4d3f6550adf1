//! A key-value store in which every node is a primary: it accepts writes of all keys and sends them to the others. Use
//! it to compare what becomes of concurrent writes of one key.
//!
//! ```text
//!   client ──► n1 ──writes──► n2, n3       lww, crdt, causal: acknowledged once they are on the disk of n1
//!   client ──► n2 ──writes──► n1, n3       certify: acknowledged once all nodes agree on their order
//! ```
//!
//! Start with [`primary`], the interface of a primary without network and disk. [`asynchronous`] implements it for the
//! first three modes, [`certifying`] for the last.
//!
//! ```text
//!   node                  gives a primary its input, and says what its outputs wait for
//!   asynchronous, outbox  acknowledges first and replicates afterwards; stamps; dependencies between writes
//!                         (Ahamad et al. 1995; Kulkarni et al. 2014)
//!   values                the data; version vectors tell whether two writes are concurrent (Shapiro et al. 2011)
//!   certifying            adds transactions to a replicated log, and refuses the second of two that conflict
//!                         (Pedone, Guerraoui & Schiper 2003)
//!   invariants            conflicts, the age of reads, `later-writes-win`, `strong-convergence`
//! ```
//!
//! The values, the client and its messages are those of quorum-cache (`stores::cells`).

pub(crate) mod asynchronous;
pub(crate) mod certifying;
pub(crate) mod clients;
pub(crate) mod explored;
mod glossary;
pub(crate) mod invariants;
pub(crate) mod message;
pub(crate) mod node;
pub(crate) mod outbox;
pub(crate) mod primary;
pub(crate) mod values;

use std::future::Future;

use shakedown_checkers::{Claim, Level};
use shakedown_workloads::set::WRITES_KEPT;

use crate::consensus::raft;
use crate::description::defects::defects;
use crate::description::descriptions;
use crate::invariants::log::ElectionSafety;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::PERSISTENT_STATE;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::stores::cells::client::{CellClient, Options};
use crate::stores::cells::{Holds, call};
use crate::system::{
    Client, Consensus, Defect, Design, Failure, Invariant, Mechanism, Mode, Node, Properties, Recovery, System,
    SystemWithModes,
};

use invariants::{Conflicts, LATER_WRITES_WIN, LaterWritesWin, STRONG_CONVERGENCE, Staleness, StrongConvergence};
use message::Packet;

defects! {
    OneSideWins, "one-side-wins" in "lww", 2:
        "of a concurrent write and delete, each node keeps the one that arrives last" ("EDB Postgres Distributed: update/delete conflicts");
    StampIgnoresSeen, "stamp-ignores-seen" in "lww", 2:
        "a write takes its stamp from the clock alone, even if the node has seen a later stamp" ("endpointservices/mps3#37");
    DeltaReplayed, "delta-replayed" in "crdt", 3:
        "increments are logged as deltas, and a restarted node adds some of them again" ("Cassandra up to 2.0: DataStax, 20 May 2014");
    DependencyIgnored, "dependency-ignored" in "causal", 2:
        "a write is applied before the writes that its client had seen" ("temporalio/temporal#3381");
    ReadsNotCertified, "reads-not-certified" in "certify", 1:
        "a transaction is checked only against writes that were applied after it ended, not after it began" ("Jepsen: MariaDB Galera Cluster 12.1.2; galera#336");
    HalfCheckpointKept, "half-checkpoint-kept" in "crdt", 5:
        "recovery uses a checkpoint that was only partly written" ("Pillai et al., OSDI 2014; found in this system");
}

/// The way in which concurrent writes are resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Policy {
    /// The write with the greatest stamp wins.
    LastWriteWins,
    /// Sets and counters merge.
    Merge,
    /// Like [`Policy::LastWriteWins`], but a write is applied only after all writes on which it depends.
    Causal,
    /// Of two concurrent transactions that write a key, the second one to commit is refused.
    Certify,
}

/// The store in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct MultiPrimary {
    policy: Policy,
    bug: Option<Bug>,
}

impl SystemWithModes for MultiPrimary {
    type Mode = Policy;
    type Bug = Bug;

    const NAME: &'static str = "multi-primary";
    const SUMMARY: &'static str =
        "a key-value store in which every node accepts writes and sends them to the others, so that they can conflict";

    const MODES: &'static [Mode<Policy>] = &[
        Mode {
            name: "lww",
            summary: "the last write wins; of two concurrent writes, one is lost although it was acknowledged",
            claims: &[Claim::Level(Level::Eventual), Claim::Rule(LATER_WRITES_WIN)],
            value: Policy::LastWriteWins,
        },
        Mode {
            name: "crdt",
            summary: "sets and counters merge; no write is lost",
            claims: &[Claim::Rule(STRONG_CONVERGENCE), Claim::Level(Level::Eventual), Claim::Rule(WRITES_KEPT)],
            value: Policy::Merge,
        },
        Mode {
            name: "causal",
            summary: "lww in causal order; nobody sees a write without those that it depends on, and clients never change their primary",
            claims: &[Claim::Level(Level::CausalConvergence), Claim::Rule(STRONG_CONVERGENCE)],
            value: Policy::Causal,
        },
        Mode {
            name: "certify",
            summary: "the first of two conflicting writes wins; all nodes agree on the order of transactions, but reads can be stale",
            claims: &[Claim::Level(Level::Eventual), Claim::Rule(WRITES_KEPT)],
            value: Policy::Certify,
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = LIST;

    fn new(mode: Policy, bug: Option<Bug>) -> MultiPrimary {
        MultiPrimary { policy: mode, bug }
    }
}

impl MultiPrimary {
    fn client_options(&self) -> Options {
        let holds = if self.policy == Policy::Merge { Holds::Merged } else { Holds::Register };
        // Another primary may lack what the client has seen.
        Options { holds, reads_one_copy: true, stays_home: self.policy == Policy::Causal }
    }
}

impl System for MultiPrimary {
    type Client = CellClient<Packet>;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, self.policy, self.bug))
    }

    fn client(&self, client: Client) -> CellClient<Packet> {
        CellClient::new(client, self.client_options())
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        let design = Design::new(Mechanism::ConflictResolution)
            .with_constants(crate::description::constants::MULTI_PRIMARY)
            .with_fixed_clients(self.policy == Policy::Causal)
            .with_switches(&[Switch::GroupCommit, Switch::WideWindows, Switch::LargeTables]);
        if self.policy == Policy::Certify {
            design.with_consensus(Consensus::CrashTolerant).electing("leader")
        } else {
            design
        }
    }

    fn properties(&self) -> Properties {
        let certifies = self.policy == Policy::Certify;
        Properties {
            roles: if certifies { &["leader"] } else { &[] },
            moments: &["conflict", "held-back"],
            frequent_moments: &["write-applied"],
            marks: &[
                ("conflict", "two writes changed a key, and neither had seen the other"),
                ("held-back", "a write waited for another one that it depends on"),
                ("client-switched-nodes", "a client switched to another primary"),
                ("recovered-from-disk", "a node recovered its state from disk"),
                ("torn-record-found", "recovery found a record torn by a power failure"),
                ("defect-bit", "the planted defect changed the behaviour"),
            ],
            message_kinds: match certifies {
                true => vec!["log", "propose", "request", "reply"],
                false => vec!["writes", "confirmed", "request", "reply"],
            },
            least_nodes: 2,
            // An acknowledged write may be on a single disk.
            recovery: if certifies { Recovery::Majority } else { Recovery::All },
            copies: Some(usize::MAX),
            client_waits: Some(call::ATTEMPT),
            timeouts: &[outbox::REPEAT, raft::ELECTION_TIMEOUT, call::ATTEMPT, call::PATIENCE],
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram)?.kind()
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut invariants: Vec<Box<dyn Invariant>> =
            vec![PERSISTENT_STATE.invariant(), Box::new(Conflicts::new(self.policy)), Box::<Staleness>::default()];
        match self.policy {
            Policy::Certify => invariants.push(Box::<ElectionSafety>::default()),
            Policy::LastWriteWins | Policy::Causal => {
                invariants.push(Box::<LaterWritesWin>::default());
                invariants.push(Box::<StrongConvergence>::default());
            }
            Policy::Merge => invariants.push(Box::<StrongConvergence>::default()),
        }
        invariants
    }
}
