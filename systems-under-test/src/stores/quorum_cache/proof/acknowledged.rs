//! The theorems about acknowledged writes: the disks keep them, and reads find them. They rest only on the replies that
//! have left a node, on the records of all disks, and on the faults that took a disk. No node knows any of that.

use std::collections::{BTreeMap, VecDeque};

use super::Judge;
use super::lemmas::{CURRENT_READS, DURABLE_WRITES};
use super::version::Version;
use super::written::Written;
use crate::consensus::node_set::NodeSet;
use crate::runtime::Host;
use crate::runtime::proof::{Position, require};
use crate::stores::quorum_cache::version::Stamp;
use crate::system::FaultName;

/// The acknowledged writes of a cluster, and the disks that it has lost.
#[derive(Clone)]
pub(crate) struct Acknowledged {
    /// False if the plan has faults that take data from a disk unnoticed.
    is_judged: bool,
    by_key: BTreeMap<u32, Writes>,
    /// The nodes whose disks a fault has taken, until they claim to have their data again.
    lost: NodeSet,
    /// The number of disks that faults have taken so far.
    pub losses: u32,
}

/// The acknowledged writes of one key.
#[derive(Clone, Default)]
struct Writes {
    /// The merge of those that all replicas have synced. From then on it counts as one write.
    settled: Option<Version>,
    /// The others, oldest first. Each may be on another quorum.
    spreading: VecDeque<Version>,
    /// The latest collected tombstone. No disk need hold the writes up to it.
    collected: Option<Stamp>,
}

/// A reply that waits for the sync of a record. A crash would lose both.
#[derive(Clone)]
pub(crate) struct HeldReply {
    pub key: u32,
    pub version: Version,
    pub position: Position,
    /// The number of lost disks that its answers account for.
    pub losses: u32,
}

/// The copies of a write on the disks.
#[derive(PartialEq)]
enum Fate {
    Kept,
    TakenByFault,
    /// Only these nodes have it.
    Short(NodeSet),
}

impl Acknowledged {
    pub(crate) fn new(host: &Host) -> Acknowledged {
        let is_judged = !host.terms.faults.contains(&FaultName::Twin) && !host.may_lose_synced_records();
        Acknowledged { is_judged, by_key: BTreeMap::new(), lost: NodeSet::default(), losses: 0 }
    }

    /// The stamp of the latest write of a register.
    pub(crate) fn latest_stamp(&self, key: u32) -> Option<Stamp> {
        let writes = self.by_key.get(&key)?;
        writes.settled.iter().chain(&writes.spreading).filter_map(Version::stamp).max()
    }

    /// Notes that a replica has collected the tombstone of a key.
    pub(crate) fn collect(&mut self, key: u32, tombstone: Stamp) {
        let writes = self.by_key.entry(key).or_default();
        writes.collected = writes.collected.max(Some(tombstone));
        writes.settled.take_if(|write| write.stamp() <= Some(tombstone));
        writes.spreading.retain(|write| write.stamp() > Some(tombstone));
    }
}

impl Writes {
    fn is_collected(&self, stamp: Option<Stamp>) -> bool {
        self.collected.is_some() && stamp <= self.collected
    }

    fn add(&mut self, write: Version) {
        let is_included = self.spreading.back().is_some_and(|last| last.covers(&write));
        if is_included || self.is_collected(write.stamp()) {
            return;
        }

        // A disk that holds a write also holds those that it replaces.
        while self.spreading.pop_back_if(|last| write.covers(last)).is_some() {}
        self.spreading.push_back(write);
    }

    fn settle(&mut self, write: Version) {
        match &mut self.settled {
            Some(settled) => settled.join(&write),
            None => self.settled = Some(write),
        }
    }
}

impl Judge<'_, '_> {
    /// Adds the writes whose replies are free to leave the node.
    pub(crate) fn release_replies(&mut self) {
        let synced = self.step.synced;
        while let Some(reply) = self.process.held_replies.pop_front_if(|reply| reply.position <= synced) {
            // A fault may have taken a copy that the coordinator had counted, without its knowledge.
            let acknowledged = &self.cluster.acknowledged;
            if acknowledged.is_judged && reply.losses == acknowledged.losses {
                self.add_write(reply.key, reply.version);
            }
        }
    }

    fn add_write(&mut self, key: u32, write: Version) {
        let mut writes = self.cluster.acknowledged.by_key.remove(&key).unwrap_or_default();
        let group = self.latest_replicas(key);

        if !writes.is_collected(write.stamp()) {
            self.judge_write_on_disks(key, &write, group, "answered a client");
        }
        writes.add(write);

        // This keeps the list short, so that each later step has few writes to judge. In a next ring, the writes are
        // still on different quorums.
        let is_ring_stable = self.cluster.latest.view.next.is_none();
        while is_ring_stable
            && let Some(write) = writes.spreading.pop_front_if(|write| self.is_synced_by_all(key, write, group))
        {
            writes.settle(write);
        }
        self.cluster.acknowledged.by_key.insert(key, writes);
    }

    fn is_synced_by_all(&self, key: u32, write: &Version, replicas: NodeSet) -> bool {
        replicas.iter().map(|node| self.disk(node)).all(|disk| {
            disk.cells.get(&key).is_some_and(|held| held.position <= disk.synced && held.version.covers(write))
        })
    }

    /// Notes that a fault has taken this node's disk, which had these records.
    pub(crate) fn lose_disk(&mut self, lost: &Written) {
        let is_sloppy = self.is_sloppy();
        let acknowledged = &mut self.cluster.acknowledged;
        acknowledged.lost.insert(self.step.host.me);
        acknowledged.losses += 1;

        // A refill returns a node's own copies, but not its hints.
        if is_sloppy {
            for (key, writes) in &mut acknowledged.by_key {
                writes.spreading.retain(|write| !lost.hints_of(*key).any(|hint| hint.version.covers(write)));
            }
        }
    }

    /// A lost disk is excused until its node claims to have its data again. A power failure can take that claim back.
    pub(crate) fn follow_refill(&mut self, is_restart: bool) {
        let me = self.step.host.me;
        let lost = &mut self.cluster.acknowledged.lost;

        if is_restart && self.written.is_refilling {
            lost.insert(me);
        }
        let is_refilled = lost.contains(me) && !self.written.is_refilling;

        if is_restart {
            self.judge_all_keys("restarted");
        }
        if is_refilled {
            self.cluster.acknowledged.lost.remove(me);
            self.judge_all_keys("ended its refill");
        }
    }

    /// Judges all writes after a `deed` of the node that may concern any of them.
    pub(crate) fn judge_all_keys(&mut self, deed: &str) {
        for key in Vec::from_iter(self.cluster.acknowledged.by_key.keys().copied()) {
            self.judge_key(key, deed);
        }
    }

    /// Judges all writes of a key, and forgets those that a fault has taken.
    pub(crate) fn judge_key(&mut self, key: u32, deed: &str) {
        self.judge_spreading_writes(key, deed);

        let Some(writes) = self.cluster.acknowledged.by_key.get_mut(&key) else { return };
        let Some(settled) = writes.settled.take() else { return };
        if self.judge_write_on_disks(key, &settled, self.latest_replicas(key), deed) {
            self.cluster.acknowledged.by_key.entry(key).or_default().settled = Some(settled);
        }
    }

    /// Judges only the writes of a key that may depend on hints.
    pub(crate) fn judge_spreading_writes(&mut self, key: u32, deed: &str) {
        let Some(writes) = self.cluster.acknowledged.by_key.get_mut(&key) else { return };
        let mut spreading = std::mem::take(&mut writes.spreading);

        let group = self.latest_replicas(key);
        spreading.retain(|write| self.judge_write_on_disks(key, write, group, deed));
        self.cluster.acknowledged.by_key.entry(key).or_default().spreading = spreading;
    }

    /// A write must be on a write quorum of `group`, its replicas in the latest view. Returns false if a fault
    /// has taken all its copies.
    fn judge_write_on_disks(&mut self, key: u32, write: &Version, group: NodeSet, deed: &str) -> bool {
        let fate = self.fate_of(key, write, group);
        if let Fate::Short(holders) = fate {
            let host = self.step.host;
            let replicas = host.names(&Vec::from_iter(group.iter()));
            let place = match Vec::from_iter(holders.iter()).as_slice() {
                [] => "on none of them".to_owned(),
                holders => format!("only on {}", host.names(holders)),
            };
            let fact = format_args!(
                "{deed}; key {key} then had the replicas {replicas}, and an acknowledged write was {place}"
            );
            self.step.breaks(&DURABLE_WRITES, fact);
        }
        fate != Fate::TakenByFault
    }

    fn fate_of(&self, key: u32, write: &Version, group: NodeSet) -> Fate {
        let lost = self.cluster.acknowledged.lost.among(group);
        let mut holders = self.copies_of(key, write, group).without(lost);
        if self.is_sloppy() {
            holders = self.with_hints(key, write, group, holders);
        }
        if holders.is_empty() && !lost.is_empty() {
            return Fate::TakenByFault;
        }

        // A quorum may depend on the zone of the coordinator, which may have been any node.
        let counted: NodeSet = holders.iter().chain(lost.iter()).collect();
        let is_quorum = (0..self.step.host.nodes()).any(|node| self.is_write_quorum_for(node, counted, group));
        if is_quorum { Fate::Kept } else { Fate::Short(holders) }
    }

    /// Adds to the `replicas` that have a write the members that keep it as a hint. A hint counts only for a replica of
    /// the `group` that nobody else stands for, since its delivery would otherwise leave one copy of two.
    fn with_hints(&self, key: u32, write: &Version, group: NodeSet, replicas: NodeSet) -> NodeSet {
        let mut holders = replicas;
        let mut homes = replicas;
        for &member in &self.cluster.latest.view.members {
            for home in group.iter() {
                if self.disk(member).hints.get(&(key, home)).is_some_and(|hint| hint.version.covers(write)) {
                    holders.insert(member);
                    homes.insert(home);
                }
            }
        }
        holders.iter().take(homes.len()).collect()
    }

    /// Those of the nodes whose own copy of a key includes a write.
    pub(crate) fn copies_of(&self, key: u32, write: &Version, nodes: NodeSet) -> NodeSet {
        let has_copy = |node| self.disk(node).cells.get(&key).is_some_and(|held| held.version.covers(write));
        nodes.iter().filter(|node| has_copy(*node)).collect()
    }

    /// The latest collected tombstone of a key, if a replica is without the key. A power failure may have put it back.
    pub(crate) fn hidden_tombstone(&self, key: u32) -> Option<Stamp> {
        let collected = self.cluster.acknowledged.by_key.get(&key)?.collected?;
        let is_hidden = self.latest_replicas(key).iter().any(|node| !self.disk(node).cells.contains_key(&key));
        is_hidden.then_some(collected)
    }

    fn latest_replicas(&self, key: u32) -> NodeSet {
        self.replicas_in(&self.cluster.latest.ring, key)
    }

    /// If all quorums intersect, a read of a register must find the latest write that was acknowledged before it began.
    /// `expected` is the stamp of that write, and `found` that of the result.
    pub(crate) fn judge_read_is_current(&mut self, key: u32, expected: Option<Stamp>, found: Option<Stamp>) {
        let system = &self.cluster.system;
        if self.is_sloppy() || !system.quorums().intersect(system.copies()) {
            return;
        }

        let is_collected =
            self.cluster.acknowledged.by_key.get(&key).is_some_and(|writes| writes.is_collected(expected));
        require!(
            self.step,
            CURRENT_READS,
            found >= expected || is_collected,
            "answered a read of key {key} without version {}, which a client had been told of before",
            expected.map_or(0, |stamp| stamp.time)
        );
    }
}
