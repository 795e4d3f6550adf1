//! A replicated store without a leader, after Dynamo (DeCandia et al., SOSP 2007). Any node coordinates operations with
//! a quorum of replicas, and replicas that have diverged are merged.
//!
//! ```text
//!   client ──Request──► node ──► server ──► operation   reads from R replicas of the key, writes to W of them
//!                        │         ├──► ring             assigns keys to nodes
//!                        │         ├──► replica          the node's own data, compared by Merkle trees
//!                        │         └──► hints            writes that other nodes have missed
//!                        ├──► journal ──► disk           synced before any dependent response
//!                        └──► datagrams to the other nodes
//! ```
//!
//! The value of a key is a [`cell`](cell::Cell), which replicas merge in any order. Writes, repairs, hints and
//! anti-entropy are therefore one mechanism: send a cell, and the receiver merges it. All modules except `node` and
//! `client` are pure, so tests drive them directly. The modes differ in the size of quorums, the source of stamps and
//! the treatment of diverged replicas.
//!
//! ```text
//!   ring               virtual nodes, preference lists, versioned views (Dynamo §4.2, §4.3, §6.2)
//!   quorums, levels    modes with any N, R and W, and quorums that depend on zones
//!   mint               unique identifiers of writes (Preguiça et al. 2010)
//!   operation          quorums, digests, read repair before or after the answer, substitute nodes
//!                      (Dynamo §4.5, §4.6; Attiya, Bar-Noy & Dolev 1995)
//!   replica, merkle    two nodes find their differences by ranges of keys (Dynamo §4.7)
//!   hints              kept until delivered or expired (Dynamo §4.6)
//!   collector          removes a tombstone after all nodes have confirmed twice, a grace period apart, that nothing
//!                      older is left
//!   cache              a near cache with leases against late fills, and numbered invalidations
//!                      (Nishtala et al. 2013, §3.2.1)
//!   server/membership  changes of the ring, and why an acknowledged write survives them
//!   server/refill      a node that has lost its disk acknowledges nothing until the others have returned its data
//!   epoch              nodes refuse messages sent before a lost disk or a collected tombstone
//!   staleness          measures how far each read is behind
//!   proof              the lemmas and theorems by which each step is judged
//! ```

pub mod cache;
pub(crate) mod collector;
pub mod defects;
pub(crate) mod epoch;
pub mod explored;
mod glossary;
pub mod hints;
mod levels;
pub(crate) mod merkle;
pub mod message;
pub(crate) mod mint;
mod node;
pub mod operation;
mod operator;
mod paths;
mod proof;
pub mod quorums;
mod record;
mod refills;
pub(crate) mod replica;
mod replicas;
pub mod ring;
pub mod server;
pub mod staleness;

use std::future::Future;

use shakedown_checkers::{Claim, Level};
use strum::VariantNames;

use crate::description::descriptions;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::Lemma;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::system::paths::Quorum;
use crate::system::{
    Client, Command, Defect, Design, Failure, FaultName, Invariant, Mechanism, Mode, Node, Properties, Recovery,
    System, SystemWithModes,
};

use shakedown_workloads::set::WRITES_KEPT;

use client::{CellClient, Options};
use defects::Bug;
use levels::Levels;
use message::{Message, Packet};
use staleness::Staleness;

pub use crate::stores::cells::client::PORT;
pub(crate) use crate::stores::cells::version;
pub use crate::stores::cells::{Holds, call, cell, client};

/// The number of replicas of each key in the listed modes, in a cluster of at least that size.
pub(crate) const COPIES: usize = 3;

/// The largest difference between clock rates, as a fraction, if cache entries expire by time. On the slowest such
/// clock, an entry still expires within [`staleness::BOUNDED`].
const TTL_DRIFT_BOUND: f64 = 0.2;

/// The source of the stamps that order writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Stamps {
    /// The coordinator's wall clock.
    Clock,
    /// The coordinator's wall clock, but always after the latest stamp that the client has seen.
    PastSeen,
    /// The successor of the newest stamp on a quorum (Attiya, Bar-Noy & Dolev 1995).
    Quorum,
}

/// The reaction of a read to replicas that differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Repair {
    /// None.
    None,
    /// Send them the newest value without waiting.
    After,
    /// Answer only once the newest value is on a write quorum.
    Before,
}

/// The treatment of writes that a replica has missed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Hints {
    /// None.
    None,
    /// The coordinator stores a hint for the replica.
    Extra,
    /// Fallback nodes store a hint and count towards the quorum (sloppy quorums).
    Count,
}

/// The caching of reads on the coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Caching {
    /// None.
    None,
    /// Entries expire after a fixed time.
    Ttl,
    /// Entries stay until a replica invalidates them.
    Invalidated,
}

/// The settings in which the modes differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// The number of replicas that must answer a read (R).
    pub reads: u8,
    /// The number of replicas that must store a write before it is acknowledged (W).
    pub writes: u8,
    /// The data type of the keys.
    pub holds: Holds,
    /// The source of stamps.
    pub stamps: Stamps,
    /// The reaction of a read to replicas that differ.
    pub repair: Repair,
    /// The treatment of writes that a replica has missed.
    pub hints: Hints,
    /// The caching of reads.
    pub caching: Caching,
}

impl Settings {
    /// Registers with these read and write quorums.
    pub const fn quorums(reads: u8, writes: u8) -> Settings {
        Settings {
            reads,
            writes,
            holds: Holds::Register,
            stamps: Stamps::PastSeen,
            repair: Repair::None,
            hints: Hints::None,
            caching: Caching::None,
        }
    }

    const fn repairing(self, repair: Repair) -> Settings {
        Settings { repair, ..self }
    }

    const fn hinting(self, hints: Hints) -> Settings {
        Settings { hints, ..self }
    }

    const fn holding(self, holds: Holds) -> Settings {
        Settings { holds, ..self }
    }

    const fn caching(self, caching: Caching) -> Settings {
        Settings { caching, ..self }
    }

    /// The atomic registers of Attiya, Bar-Noy and Dolev: stamps come from a quorum, and a read stores its value on a
    /// quorum before it answers.
    const fn atomic() -> Settings {
        Settings { stamps: Stamps::Quorum, repair: Repair::Before, hints: Hints::Extra, ..Settings::quorums(2, 2) }
    }

    /// The number of replicas per key in a cluster of `nodes` nodes, at most `wanted`. With sloppy quorums, one node
    /// remains as a fallback, unless that would leave a single replica.
    fn copies(self, wanted: usize, nodes: usize) -> usize {
        let reserves_fallback = self.hints == Hints::Count && nodes > 2;
        let available = if reserves_fallback { nodes - 1 } else { nodes };
        wanted.min(available)
    }
}

/// The store in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct QuorumCache {
    settings: Settings,
    /// The number of replicas, if the name of the mode states it. The listed modes also run on fewer than [`COPIES`]
    /// nodes.
    copies: Option<usize>,
    bug: Option<Bug>,
    /// Set if a quorum depends on zones. R and W of the settings are then only lower bounds.
    levels: Option<Levels>,
}

impl QuorumCache {
    fn copies(&self) -> usize {
        self.copies.unwrap_or(COPIES)
    }

    /// The read and write quorums: the levels that depend on zones if the mode has any, or else R and W.
    fn quorums(&self) -> Levels {
        let read = Quorum::Of(self.settings.reads.into());
        let write = Quorum::Of(self.settings.writes.into());
        self.levels.unwrap_or(Levels { read, write })
    }

    /// The number of nodes that may fail: a minority that leaves both quorums to every key.
    fn tolerated(&self) -> usize {
        // A zone may have only one or two copies, and then its quorum needs all of them.
        let depends_on_zones = self.levels.is_some();
        if depends_on_zones {
            return 0;
        }

        let larger_quorum = usize::from(self.settings.reads.max(self.settings.writes));
        let spare_copies = self.copies().saturating_sub(larger_quorum);
        let minority = (self.copies() - 1) / 2;
        spare_copies.min(minority)
    }

    /// True if the tolerated nodes may also lose their disks.
    fn tolerates_lost_disks(&self) -> bool {
        let tolerated = self.tolerated();
        if tolerated == 0 {
            return false;
        }

        let write_quorum = usize::from(self.settings.writes);
        let a_copy_of_each_write_survives = write_quorum > tolerated;
        // With W = 1, any lost disk may hold the only copy of a write, so the mode makes no promise that could break.
        let promises_no_durability = write_quorum == 1;
        a_copy_of_each_write_survives || promises_no_durability
    }

    /// The kinds of damage that this mode tolerates. Checksums detect corrupt datagrams in every mode. A damaged disk
    /// is treated as a lost one: its node does not answer until the other nodes have restored its data.
    fn tolerated_faults(&self) -> Vec<FaultName> {
        if self.tolerates_lost_disks() {
            vec![FaultName::Corrupt, FaultName::Wipe, FaultName::Rot, FaultName::LostEntry, FaultName::Misread]
        } else {
            vec![FaultName::Corrupt]
        }
    }
}

const EVENTUAL: &[Claim] = &[Claim::Level(Level::Eventual)];
const READ_YOUR_WRITES: &[Claim] = &[Claim::Level(Level::Eventual), Claim::Level(Level::ReadYourWrites)];
const MONOTONIC: &[Claim] =
    &[Claim::Level(Level::Eventual), Claim::Level(Level::ReadYourWrites), Claim::Level(Level::MonotonicReads)];
const LINEARIZABLE: &[Claim] = &[Claim::Level(Level::Linearizable)];
const NO_LOST_WRITES: &[Claim] = &[Claim::Level(Level::Eventual), Claim::Rule(WRITES_KEPT)];
const BOUNDED: &[Claim] = &[Claim::Rule(staleness::BOUNDED)];

const fn mode(name: &'static str, claims: &'static [Claim], value: Settings, summary: &'static str) -> Mode<Settings> {
    Mode { name, summary, claims, value }
}

impl SystemWithModes for QuorumCache {
    type Mode = Settings;
    type Bug = Bug;

    const NAME: &'static str = "quorum-cache";
    const SUMMARY: &'static str =
        "a leaderless replicated store after Dynamo: quorums, hinted handoff, read repair, siblings, near caches";

    #[rustfmt::skip]
    const MODES: &'static [Mode<Settings>] = &[
        mode("r2-w2", READ_YOUR_WRITES, Settings::quorums(2, 2),
            "reads and writes use 2 of 3 replicas; clients see their own writes, but concurrent ones may appear and disappear"),
        mode("r1-w1", EVENTUAL, Settings::quorums(1, 1),
            "reads and writes use 1 of 3 replicas; fast, but only eventually consistent"),
        mode("r1-w3", READ_YOUR_WRITES, Settings::quorums(1, 3),
            "reads use 1 replica, writes all 3; no writes while a replica is down"),
        mode("r3-w1", READ_YOUR_WRITES, Settings::quorums(3, 1),
            "reads use all 3 replicas, writes 1; no reads while a replica is down"),
        mode("read-repair-async", READ_YOUR_WRITES, Settings::quorums(2, 2).repairing(Repair::After),
            "r2-w2 with read repair; reads send the newest value to outdated replicas"),
        mode("read-repair-blocking", MONOTONIC, Settings::quorums(2, 2).repairing(Repair::Before),
            "r2-w2 with blocking read repair; reads answer once the newest value is on a majority, so that later reads see it too"),
        mode("abd", LINEARIZABLE, Settings::atomic(),
            "quorums, and reads write back; stamps come from a quorum, so registers are linearizable without clocks"),
        mode("hints-extra", READ_YOUR_WRITES, Settings::quorums(2, 2).hinting(Hints::Extra),
            "r2-w2 with hinted handoff; the coordinator keeps hints for replicas that missed a write"),
        mode("sloppy", NO_LOST_WRITES, Settings::quorums(2, 2).hinting(Hints::Count).holding(Holds::Siblings),
            "sloppy quorums: fallback nodes count for unavailable replicas; no write is lost, but quorums may not intersect"),
        mode("lww", EVENTUAL, Settings { stamps: Stamps::Clock, ..Settings::quorums(2, 2) },
            "the last write wins; the coordinator's clock decides, so a slow clock loses acknowledged writes"),
        mode("dvv-siblings", NO_LOST_WRITES, Settings::quorums(2, 2).holding(Holds::Siblings),
            "concurrent values become siblings; they are kept until a client that has seen them writes again"),
        mode("crdt", NO_LOST_WRITES, Settings::quorums(2, 2).holding(Holds::Merged),
            "sets and counters merge automatically"),
        mode("near-cache-ttl", BOUNDED, Settings::atomic().caching(Caching::Ttl),
            "nodes cache reads for 150 ms"),
        mode("near-cache-invalidate", EVENTUAL, Settings::atomic().caching(Caching::Invalidated),
            "nodes cache reads until invalidated; the replicas send the invalidations"),
    ];

    const DEFECTS: &'static [Defect<Bug>] = defects::LIST;

    fn new(mode: Settings, bug: Option<Bug>) -> QuorumCache {
        QuorumCache { settings: mode, copies: None, bug, levels: None }
    }
}

impl System for QuorumCache {
    type Client = CellClient<Packet>;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, *self))
    }

    fn client(&self, client: Client) -> CellClient<Packet> {
        let Settings { holds, stamps, .. } = self.settings;
        let options = Options { holds, reads_one_copy: stamps != Stamps::Quorum, stays_home: false };
        CellClient::new(client, options)
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        Design::new(Mechanism::Quorums { write: self.settings.writes.into() })
            .with_constants(crate::description::constants::QUORUM_CACHE)
            .with_paths(paths::of(self))
            .with_switches(&[Switch::GroupCommit, Switch::LargeTables, Switch::FullReads, Switch::Zones])
    }

    fn properties(&self) -> Properties {
        let recovery = match self.tolerated() {
            0 => Recovery::All,
            missing => Recovery::AllBut(missing),
        };
        let drift_bound = if self.settings.caching == Caching::Ttl { Some(TTL_DRIFT_BOUND) } else { None };

        Properties {
            moments: &["write-missed-replica", "hint-stored", "replica-repaired", "view-changed", "key-handed-over"],
            marks: MARKS,
            message_kinds: message_kinds(),
            recovery,
            copies: Some(self.copies()),
            least_nodes: self.copies.unwrap_or(1),
            client_waits: Some(call::ATTEMPT),
            timeouts: &[operation::PATIENCE, call::PATIENCE],
            endures: self.tolerated_faults(),
            drift_bound,
            operator: operator::COMMANDS,
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram)?.kind()
    }

    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        operator::operate(client, command, self.settings)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut invariants = Vec::from_iter(proof::lemmas::ALL.iter().map(Lemma::invariant));

        // All modes measure staleness, but only a cache with a TTL promises a bound.
        let staleness = if self.settings.caching == Caching::Ttl { Staleness::bounded() } else { Staleness::default() };
        invariants.push(Box::new(staleness));

        if self.tolerates_lost_disks() {
            invariants.push(Box::<refills::Refills>::default());
        }
        invariants
    }
}

/// The kinds of messages, the most critical first. `store` carries new values, so it does the most damage when it is
/// late.
fn message_kinds() -> Vec<&'static str> {
    let mut kinds = vec!["store"];
    kinds.extend(Message::VARIANTS.iter().copied().filter(|kind| *kind != "store"));
    kinds.extend(["request", "reply"]);
    kinds
}

const MARKS: &[(&str, &str)] = &[
    ("quorum-missed", "an operation got too few responses in time"),
    ("write-missed-replica", "an acknowledged write was missing on some replica"),
    ("replica-repaired", "a read repaired an outdated replica"),
    ("replica-caught-up", "anti-entropy updated a replica"),
    ("hint-stored", "a hint was stored for a node that had missed a write"),
    ("hint-replayed", "a hint was delivered"),
    ("hint-expired", "a hint expired"),
    ("siblings", "a key had concurrent values"),
    ("tombstone-collected", "a tombstone was deleted after all nodes had confirmed it"),
    ("cache-hit", "a read was answered from a cache"),
    ("cache-evicted", "a key was evicted from a cache"),
    ("fill-lost", "a value was invalidated before it could be cached"),
    ("cache-emptied", "a cache was emptied because it had missed an invalidation"),
    ("view-changed", "the members of the ring changed, or were about to"),
    ("key-handed-over", "a key was handed over to a new replica before the ring changed"),
    ("refilled", "a node that had lost its disk recovered its data from the others"),
    ("client-switched-nodes", "a client switched to another node"),
    ("recovered-from-disk", "a node recovered its state from disk"),
    ("torn-record-found", "recovery found a record torn by a power failure"),
    ("half-segment-found", "recovery found a segment of the log whose creation was interrupted"),
    ("defect-bit", "the planted defect changed the behaviour"),
];
