//! The key-value store of raft-kv, replicated with Multi-Paxos. Use it to compare two kinds of agreement, or to learn
//! Paxos.
//!
//! ```text
//!   client ──Request──► node ──► server ──► paxos     agreement on the value of each slot (crate::consensus::paxos)
//!                        │         └──────► machine   values by key, client sessions
//!                        ├──► journal ──► disk        promises and votes, synced before any dependent response
//!                        └──► datagrams to the other nodes
//! ```
//!
//! State machine, sessions and client are in [`crate::stores::store`]. All operations go through the log.
//!
//! `invariants` checks that a slot has one chosen value, that this value was proposed, and that no later ballot
//! proposes another.

pub(crate) mod explored;
mod glossary;
pub(crate) mod invariants;
pub(crate) mod message;
pub(crate) mod node;
pub(crate) mod server;

use std::future::Future;

use shakedown_checkers::{Claim, Level};
use strum::VariantNames;

use crate::consensus::paxos::{self, Message, NodeId};
use crate::description::defects::defects;
use crate::description::descriptions;
use crate::invariants::catch_up::CatchUp;
use crate::invariants::log::{AppliesInOrder, CurrentReads, ElectionSafety, PersistentState, WRITES_KEPT};
use crate::invariants::twins::OfTrustingNodes;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::PERSISTENT_STATE;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::stores::raft_kv::operator;
use crate::stores::store::call::{self, Options};
use crate::stores::store::client::StoreClient;
use crate::system::{
    Client, Command, Consensus, Defect, Design, Failure, Invariant, Mode, Node, Properties, Recovery, System,
    SystemWithModes,
};

use invariants::Agreement;
use message::Packet;

pub(crate) use crate::stores::store::client::PORT;

defects! {
    ReadIgnoresAccepted, "read-ignores-accepted" in "multi-paxos", 3:
        "a new leader answers reads before the values that others had accepted are chosen" ("scylladb#6299; CASSANDRA-12126");
    HalfIsQuorum, "half-is-quorum" in "multi-paxos", 3:
        "half of the nodes are a quorum, so that two halves can decide differently" ("bigeasy/paxos#143");
    LastReportWins, "last-report-wins" in "multi-paxos", 5:
        "a new leader proposes the value that it was told last, not the one with the highest ballot" ("rule P2c of Paxos Made Simple §2.2");
    SkipsGaps, "skips-gaps" in "multi-paxos", 4:
        "a new leader skips slots without a value instead of filling them with no-ops" ("rule of Paxos Made Simple §3");
    PromiseNotSynced, "promise-not-synced" in "multi-paxos", 3:
        "a promise is sent before it is synced" ("rule of Paxos Made Simple §2.5");
    VoteNotSynced, "vote-not-synced" in "multi-paxos", 2:
        "a node reports that it accepted a value before that is synced" ("efficient/epaxos#28");
    ChangesMembersEarly, "changes-members-early" in "multi-paxos", 4:
        "new members decide before the values that the old ones accepted are chosen" ("scylladb#5251");
}

impl Bug {
    /// The corresponding defect of the protocol, if it is one.
    fn in_paxos(self) -> Option<paxos::Bug> {
        match self {
            Bug::HalfIsQuorum => Some(paxos::Bug::HalfIsQuorum),
            Bug::LastReportWins => Some(paxos::Bug::LastReportWins),
            Bug::SkipsGaps => Some(paxos::Bug::SkipsGaps),
            Bug::ChangesMembersEarly => Some(paxos::Bug::ChangesMembersEarly),
            Bug::ReadIgnoresAccepted | Bug::PromiseNotSynced | Bug::VoteNotSynced => None,
        }
    }
}

/// The rule by which nodes stand for election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Candidates {
    /// Any node that hears no leader.
    Any,
    /// Only nodes that reach a majority, which hears no leader either.
    QuorumConnected,
}

/// The store in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct PaxosKv {
    candidates: Candidates,
    bug: Option<Bug>,
}

const LINEARIZABLE: &[Claim] = &[Claim::Level(Level::Linearizable), Claim::Rule(WRITES_KEPT)];

impl SystemWithModes for PaxosKv {
    type Mode = Candidates;
    type Bug = Bug;

    const NAME: &'static str = "paxos-kv";
    const SUMMARY: &'static str = "the key-value store of raft-kv, replicated with Multi-Paxos";

    const MODES: &'static [Mode<Candidates>] = &[
        Mode {
            name: "multi-paxos",
            summary: "any node stands for election; it does so when it hears no leader, so partial connectivity can stop all progress",
            claims: LINEARIZABLE,
            value: Candidates::Any,
        },
        Mode {
            name: "quorum-connected",
            summary: "candidates must reach a majority; so must the leader, as in Omni-Paxos",
            claims: LINEARIZABLE,
            value: Candidates::QuorumConnected,
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = LIST;

    fn new(mode: Candidates, bug: Option<Bug>) -> PaxosKv {
        PaxosKv { candidates: mode, bug }
    }
}

fn client_options() -> Options {
    Options { logs_reads: true, ..Options::default() }
}

impl System for PaxosKv {
    type Client = StoreClient<Packet>;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, self.candidates, self.bug))
    }

    fn client(&self, client: Client) -> StoreClient<Packet> {
        let nodes = client.cluster.len() as NodeId;
        StoreClient::new(client, nodes, client_options())
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        Design::default()
            .with_consensus(Consensus::CrashTolerant)
            .electing("leader")
            .detecting_after(crate::consensus::paxos::ELECTION_TIMEOUT)
            .with_constants(crate::description::constants::PAXOS)
            .with_switches(&[Switch::GroupCommit, Switch::WideWindows, Switch::LargeTables, Switch::SharedRoutes])
    }

    fn properties(&self) -> Properties {
        Properties {
            roles: &["leader"],
            moments: &[
                "voted",
                "elected",
                "value-adopted",
                "gap-filled",
                "leader-stepped-down",
                "members-changed",
                "snapshot-taken",
            ],
            frequent_moments: &["proposed", "acknowledged", "applied"],
            marks: MARKS,
            message_kinds: [Message::<()>::VARIANTS, &["request", "reply"]].concat(),
            // A node that can send but not receive deposes every leader, unless candidates must reach a majority.
            recovery: match self.candidates {
                Candidates::Any => Recovery::All,
                Candidates::QuorumConnected => Recovery::Majority,
            },
            // Every node has a copy.
            copies: Some(usize::MAX),
            client_waits: Some(call::ATTEMPT),
            timeouts: &[paxos::ELECTION_TIMEOUT, paxos::CONTACT, call::ATTEMPT, call::PATIENCE],
            operator: &["snapshot", "remove", "add", "reconfigure"],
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
        vec![
            PERSISTENT_STATE.invariant(),
            Box::<Agreement>::default(),
            Box::<ElectionSafety>::default(),
            Box::<OfTrustingNodes<AppliesInOrder>>::default(),
            Box::<OfTrustingNodes<CurrentReads>>::default(),
            Box::<OfTrustingNodes<PersistentState>>::default(),
            Box::<CatchUp>::default(),
        ]
    }
}

const MARKS: &[(&str, &str)] = &[
    ("elected", "a node completed phase 1"),
    ("leader-stepped-down", "a leader learned of a higher ballot, or lost contact to a majority"),
    ("majority-lost", "a candidate or leader stepped down because it reached no majority"),
    ("value-adopted", "a new leader proposed a value again that an earlier one had proposed"),
    ("gap-filled", "a new leader proposed a no-op for a slot without a value"),
    ("members-changed", "the members changed"),
    ("snapshot-taken", "a node took a snapshot and deleted older votes"),
    ("snapshot-installed", "a node got the state of another one, because it needed deleted values"),
    ("retry-answered-from-session", "a retried operation was answered without being applied again"),
    ("request-refused", "a node refused a request because too many were pending"),
    ("recovered-from-disk", "a node recovered its state from disk"),
    ("torn-record-found", "recovery found a record torn by a power failure"),
    ("defect-bit", "the planted defect changed the behaviour"),
];
