//! The store of raft-kv, replicated with PBFT (Castro & Liskov, OSDI 1999). Use it to see what tolerating lying nodes
//! costs and when it is needed: 3f + 1 nodes keep every guarantee while f of them are faulty in any way.
//!
//! ```text
//!   client ──Request──► any node ──► primary ──► agreement (crate::consensus::pbft) ──► the same store on every node
//!     ▲                                                                            │
//!     └──────────────────────── Reply, from each node ◄────────────────────────────┘
//! ```
//!
//! **Assumptions.** The network guarantees the sender of a message, as authenticated channels do. Certificates that
//! pass through other nodes list their signers, and so do requests. A real system needs signatures there; here, no node
//! signs with another's name. Clients are correct.
//!
//! Only agreement differs from raft-kv: the state machine, its sessions and the client's retries are the same.
//!
//! ```text
//!   store       that state machine as a service of `pbft`
//!   client      counts equal answers (§4.1, §5.1.3)
//!   liar        the lies of a faulty node
//!   invariants  correct nodes execute the same batches, and only requests of clients; no view loses a committed batch
//! ```

pub(crate) mod client;
pub(crate) mod explored;
mod glossary;
pub(crate) mod invariants;
mod liar;
pub(crate) mod message;
pub(crate) mod node;
pub(crate) mod store;

use std::future::Future;

use shakedown_checkers::{Claim, Level};
use strum::VariantNames;

use crate::consensus::pbft::{self, Message, Size};
use crate::description::defects::defects;
use crate::description::descriptions;
use crate::invariants::catch_up::CatchUp;
use crate::invariants::log::{ElectionSafety, WRITES_KEPT};
use crate::invariants::twins::OfCorrectNodes;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::process::NodeId;
use crate::runtime::proof::PERSISTENT_STATE;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::stores::store::call::{self, Options};
use crate::stores::store::client::StoreClient;
use crate::system::{
    Client, Consensus, Defect, Design, Failure, FaultName, Invariant, Mode, Node, Properties, Recovery, System,
    SystemWithModes,
};

use client::EqualAnswers;
use message::{ClientRequest, Packet};

pub(crate) use crate::stores::store::client::PORT;

defects! {
    SmallQuorum, "small-quorum" in "ordered", 1:
        "a quorum has f + 1 nodes instead of 2f + 1, so two quorums need not share a correct node" ("celo-org/celo-blockchain#253");
    FirstAnswerBelieved, "first-answer-believed" in "direct-reads", 1:
        "a client believes the first answer, which any single node can give" ("rule of the paper's §4.1");
    FewAnswersToReads, "few-answers-to-reads" in "direct-reads", 2:
        "a client believes f + 1 equal answers to a read that was not ordered" ("vmware/concord-bft#1576");
    PreparedNotCarried, "prepared-not-carried" in "ordered", 2:
        "a view change drops batches that are prepared, although some may be committed" ("dedis/cothority#2080");
    VotesInMemory, "votes-in-memory" in "ordered", 3:
        "a restarted node has forgotten its votes" ("ArkEcosystem/mainsail#1449; bnb-chain/bsc#2598");
    DigestIgnored, "digest-ignored" in "ordered", 3:
        "votes of the same view count even if they are for another batch" ("hyperledger/fabric-x-orderer#1035");
    FewAnswersToWrites, "few-answers-to-writes" in "direct-reads", 4:
        "a write is reported after f + 1 equal answers, although reads are not ordered" ("bft-smart/library#91; Berger et al., SRDS 2021");
    AnswersCountedByName, "answers-counted-by-name" in "ordered", 2:
        "a client counts answers by the name in them, so one node can answer for all" ("rule of the paper's §4.1; found in this system");
    RequestsUnverified, "requests-unverified" in "ordered", 2:
        "nodes order a request without checking the client's signature" ("rule of the paper's §4.2; found in this system");
    ProposalsBelowBase, "proposals-below-base" in "ordered", 5:
        "a node that lags behind accepts proposals below the checkpoint with which the view began" ("rule of the paper's §4.4; found in this system");
}

impl Bug {
    /// The corresponding defect of the protocol, if it is one.
    fn in_protocol(self) -> Option<pbft::Bug> {
        match self {
            Bug::SmallQuorum => Some(pbft::Bug::SmallQuorum),
            Bug::PreparedNotCarried => Some(pbft::Bug::PreparedNotCarried),
            Bug::DigestIgnored => Some(pbft::Bug::DigestIgnored),
            Bug::ProposalsBelowBase => Some(pbft::Bug::ProposalsBelowBase),
            _ => None,
        }
    }
}

/// The way reads are answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reads {
    /// In order with the writes.
    Ordered,
    /// By every node from its own state. The client falls back to an ordered read if the answers differ (§5.1.3).
    Direct,
}

/// The store in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct BftKv {
    reads: Reads,
    bug: Option<Bug>,
}

const LINEARIZABLE: &[Claim] = &[Claim::Level(Level::Linearizable), Claim::Rule(WRITES_KEPT)];

impl SystemWithModes for BftKv {
    type Mode = Reads;
    type Bug = Bug;

    const NAME: &'static str = "bft-kv";
    const SUMMARY: &'static str =
        "a key-value store replicated with PBFT: 3f + 1 nodes uphold their guarantees while f of them lie";

    const MODES: &'static [Mode<Reads>] = &[
        Mode {
            name: "ordered",
            summary: "reads are ordered like writes; clients wait for f + 1 equal answers",
            claims: LINEARIZABLE,
            value: Reads::Ordered,
        },
        Mode {
            name: "direct-reads",
            summary: "nodes answer reads at once; clients wait for 2f + 1 equal answers",
            claims: LINEARIZABLE,
            value: Reads::Direct,
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = LIST;

    fn new(mode: Reads, bug: Option<Bug>) -> BftKv {
        BftKv { reads: mode, bug }
    }
}

/// A read that falls back to the order needs a session, too.
fn client_options() -> Options {
    Options { logs_reads: true, ..Options::default() }
}

impl System for BftKv {
    type Client = StoreClient<Packet, EqualAnswers>;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, self.bug))
    }

    fn client(&self, client: Client) -> StoreClient<Packet, EqualAnswers> {
        let nodes = client.cluster.len() as NodeId;
        let answers = EqualAnswers::new(Size(nodes), self.reads, self.bug);
        StoreClient::with_trust(client, nodes, client_options(), answers)
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        Design::default()
            .with_consensus(Consensus::Byzantine)
            .detecting_after(crate::consensus::pbft::TIMEOUT)
            .with_constants(crate::description::constants::BFT)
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
            moments: &["view-change", "view-entered", "checkpoint-stable", "state-fetched"],
            frequent_moments: &["prepared", "executed"],
            marks: MARKS,
            message_kinds: [Message::<ClientRequest>::VARIANTS, Packet::OF_CLIENTS].concat(),
            // 3f + 1 with f = 1.
            least_nodes: 4,
            recovery: Recovery::AllBut(1),
            // Every node has a copy.
            copies: Some(usize::MAX),
            client_waits: Some(call::ATTEMPT),
            timeouts: &[pbft::TIMEOUT, call::ATTEMPT, call::PATIENCE],
            // Every datagram has a checksum. A node that contradicts itself or forgets its data is one of the f that may be
            // faulty.
            endures: vec![
                FaultName::Twin,
                FaultName::Corrupt,
                FaultName::Wipe,
                FaultName::Rot,
                FaultName::LostEntry,
                FaultName::Misread,
            ],
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram)?.kind()
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![
            PERSISTENT_STATE.invariant(),
            Box::<ElectionSafety>::default(),
            // A node with a twin is one of the f that may be faulty.
            Box::<OfCorrectNodes<invariants::Agreement>>::default(),
            Box::<OfCorrectNodes<invariants::Validity>>::default(),
            Box::<OfCorrectNodes<invariants::CommitsKept>>::default(),
            Box::<CatchUp>::default(),
        ]
    }
}

const MARKS: &[(&str, &str)] = &[
    ("view-change", "a node suspected the primary and asked for the next view"),
    ("view-entered", "a node entered a new view"),
    ("equivocation-seen", "a primary made two proposals with the same number"),
    ("forgery-refused", "a node refused a request that no client had signed"),
    ("checkpoint-stable", "a quorum had the same state, and a node cut its log"),
    ("state-fetched", "a node replaced its state by that of a stable checkpoint"),
    ("retry-answered-from-session", "a retried operation was answered without being applied again"),
    ("recovered-from-disk", "a node recovered its state from disk"),
    ("corruption-found", "recovery found damage in synced data, and the node gave up its memory"),
    ("defect-bit", "the planted defect changed the behaviour"),
];
