//! A key-value store in which every node accepts writes, and the one with the greatest stamp wins. The modes differ in
//! the clock that gives the stamps. Use it to compare what each clock knows about the order of events.
//!
//! ```text
//!   client ──write──► n1 ──values──► n2, n3     every message carries the stamps that its sender knows
//!   client ──write──► n2 ──values──► n1, n3
//! ```
//!
//! [`stamp`] has the four clocks, without network and disk (Lamport 1978; Kulkarni et al. 2014). `store`, `node` and
//! `client` hold the values and send the messages. `invariants` checks the rules, and counts the pairs of writes that a
//! clock orders wrongly. Messages also carry the number of writes that may have influenced them, so the true order is
//! known in every mode.

pub(crate) mod client;
pub(crate) mod explored;
mod glossary;
mod gossip;
pub(crate) mod invariants;
pub(crate) mod message;
pub(crate) mod node;
pub(crate) mod stamp;
pub(crate) mod store;

use std::time::Duration;

use std::future::Future;

use shakedown_checkers::{Claim, Level};
use strum::VariantNames;

use crate::description::defects::defects;
use crate::description::descriptions;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::PERSISTENT_STATE;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::system::{
    self, ComparedUnder, Defect, Design, Failure, FaultName, Invariant, Mechanism, Mode, Node, Properties, System,
    SystemWithModes,
};

use client::Client;
use invariants::{Accuracy, CAUSES_FIRST, CONCURRENCY_SHOWN, Causality, NEAR_TIME, NearTime};
use message::Packet;
use stamp::Kind;

/// The UDP port that nodes listen on.
pub(crate) const PORT: u16 = 7000;

defects! {
    ReceiptsIgnored, "receipts-ignored" in "lamport", 1:
        "a node counts only its own events, and does not continue from the stamps that it receives" ("NodeDB-Lab/nodedb#264");
    EntryForgotten, "entry-forgotten" in "vector", 2:
        "a restarted node counts its events from the beginning again" ("basho/riak_kv#679");
    BoundMissing, "bound-missing" in "hybrid", 3:
        "a node accepts stamps however far ahead of its clock they are" ("NodeDB-Lab/nodedb#264");
    GossipInStep, "gossip-in-step" in "wall", 3:
        "all nodes repeat their values to the same node in turn, so a large cluster converges slowly" ("Demers et al., PODC 1987; found in this system");
}

/// The last one concerns only hybrid clocks.
const TIMEOUTS: [Duration; 3] = [node::REPEAT, client::PATIENCE, Duration::from_millis(stamp::MAX_AHEAD)];

/// The faults that can set a clock ahead by more than [`stamp::MAX_AHEAD`]. A stopped clock only falls behind.
const CLOCKS_AHEAD: [FaultName; 3] = [FaultName::ClockJump, FaultName::ClockDrift, FaultName::ClockStrobe];

/// The store in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    kind: Kind,
    bug: Option<Bug>,
}

impl SystemWithModes for Clocks {
    type Mode = Kind;
    type Bug = Bug;

    const NAME: &'static str = "clocks";
    const SUMMARY: &'static str =
        "a key-value store in which the write with the greatest stamp wins; the modes stamp with different clocks";

    const MODES: &'static [Mode<Kind>] = &[
        Mode {
            name: "wall",
            summary: "the clocks of the machines; a write on a machine whose clock is behind loses to older ones",
            claims: &[Claim::Level(Level::Eventual)],
            value: Kind::Wall,
        },
        Mode {
            name: "lamport",
            summary: "logical counters; they continue from the greatest stamp received, and know nothing about time",
            claims: &[Claim::Rule(CAUSES_FIRST), Claim::Level(Level::Eventual)],
            value: Kind::Lamport,
        },
        Mode {
            name: "vector",
            summary: "a counter for each node; shows which writes did not know each other, and does not order them",
            claims: &[Claim::Rule(CAUSES_FIRST), Claim::Rule(CONCURRENCY_SHOWN), Claim::Level(Level::Eventual)],
            value: Kind::Vector,
        },
        Mode {
            name: "hybrid",
            summary: "the latest known time, and a counter; close to time, and never against cause and effect",
            claims: &[Claim::Rule(CAUSES_FIRST), Claim::Rule(NEAR_TIME), Claim::Level(Level::Eventual)],
            value: Kind::Hybrid,
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = LIST;

    fn new(mode: Kind, bug: Option<Bug>) -> Clocks {
        Clocks { kind: mode, bug }
    }
}

impl System for Clocks {
    type Client = Client;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, self.kind, self.bug))
    }

    fn client(&self, client: system::Client) -> Client {
        Client::new(client)
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        Design::new(Mechanism::Timestamps)
            .with_constants(crate::description::constants::CLOCKS)
            .with_switches(&[Switch::GroupCommit])
    }

    fn properties(&self) -> Properties {
        Properties {
            frequent_moments: &["write-stamped"],
            marks: &[("recovered-from-disk", "a node recovered its writes from disk")],
            message_kinds: Packet::VARIANTS.to_vec(),
            least_nodes: 2,
            copies: Some(usize::MAX),
            client_waits: Some(client::PATIENCE),
            compared_under: ComparedUnder::WrongClocks,
            timeouts: if self.kind == Kind::Hybrid { &TIMEOUTS } else { &TIMEOUTS[..2] },
            // A node refuses the values of a clock that is too far ahead, until its own has caught up.
            excludes: if self.kind == Kind::Hybrid { CLOCKS_AHEAD.to_vec() } else { Vec::new() },
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram).map(|packet| (&packet).into())
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut invariants: Vec<Box<dyn Invariant>> = vec![PERSISTENT_STATE.invariant(), Box::<Accuracy>::default()];
        match self.kind {
            Kind::Wall => return invariants,
            Kind::Lamport => {}
            Kind::Vector => invariants.push(Box::new(Causality::new(CONCURRENCY_SHOWN))),
            Kind::Hybrid => invariants.push(Box::<NearTime>::default()),
        }
        invariants.push(Box::new(Causality::new(CAUSES_FIRST)));
        invariants
    }
}
