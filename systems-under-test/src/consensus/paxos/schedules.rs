//! Random schedules: messages are lost, repeated and delayed, links fail one by one, and nodes lose power.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;

use super::{Bug, Members, Memory, Message, NodeId, Output, Paxos, Record, Slot, Start, Value};

struct Node {
    paxos: Paxos<u32>,
    /// The synced records, which a power failure does not remove.
    disk: Memory<u32>,
    written: Vec<Record<u32>>,
    /// The slot up to which its values were compared with those of other nodes.
    checked: Slot,
    next: u32,
}

struct Cluster {
    nodes: Vec<Node>,
    messages: Vec<(NodeId, NodeId, Message<u32>)>,
    count: NodeId,
    chosen: BTreeMap<Slot, Value<u32>>,
    now: Duration,
    chance: Xoshiro256PlusPlus,
    /// The links that lose all messages.
    cut: Vec<(NodeId, NodeId)>,
    needs_connection: bool,
    bug: Option<Bug>,
    /// False if the driver does not sync votes before it reports them.
    syncs_votes: bool,
}

fn start(me: usize, nodes: usize, memory: Memory<u32>, cluster: (bool, Option<Bug>), seed: u64) -> Start<u32> {
    let (needs_connection, bug) = cluster;
    Start { me: me as NodeId, nodes: nodes as NodeId, memory, needs_connection, bug, seed }
}

impl Cluster {
    fn new(count: usize, (needs_connection, bug): (bool, Option<Bug>), syncs_votes: bool, seed: u64) -> Cluster {
        let node = |me| {
            let start = start(me, count, Memory::new(count as NodeId), (needs_connection, bug), seed * 10 + me as u64);
            let paxos = Paxos::new(start, Duration::ZERO);
            Node { paxos, disk: Memory::new(count as NodeId), written: Vec::new(), checked: 0, next: 0 }
        };
        Cluster {
            nodes: (0..count).map(node).collect(),
            messages: Vec::new(),
            count: count as NodeId,
            chosen: BTreeMap::new(),
            now: Duration::ZERO,
            chance: Xoshiro256PlusPlus::seed_from_u64(seed),
            cut: Vec::new(),
            needs_connection,
            bug,
            syncs_votes,
        }
    }

    /// The node loses power and restarts with what it had synced.
    fn restart(&mut self, me: usize) {
        let seed = self.chance.random();
        let node = &mut self.nodes[me];
        let memory = node.disk.clone();
        (node.written, node.checked) = (Vec::new(), memory.base);
        let start = start(me, self.nodes.len(), memory, (self.needs_connection, self.bug), seed);
        self.nodes[me].paxos = Paxos::new(start, self.now);
    }

    /// Carries out the outputs like a driver. The power may fail between the leader's messages and the sync.
    fn carry_out(&mut self, me: usize, mut out: Vec<Output<u32>>, may_fail: bool) -> Result<(), String> {
        self.nodes[me].paxos.settle(self.now, &mut out);
        while !out.is_empty() {
            let (mut later, mut must_sync) = (Vec::new(), false);
            for output in out.drain(..) {
                match output {
                    Output::Write(record) => {
                        must_sync |= match record {
                            Record::Learned(_) => false,
                            Record::Vote(..) => self.syncs_votes,
                            Record::Promise(_) | Record::Snapshot(..) => true,
                        };
                        self.nodes[me].written.push(record);
                    }
                    Output::Send(to, message @ Message::Accept { .. }) => {
                        self.messages.push((me as NodeId, to, message));
                    }
                    Output::Send(to, message) => later.push((me as NodeId, to, message)),
                    Output::Tell(_) => {}
                }
            }
            if may_fail && self.chance.random_ratio(1, 400) {
                self.restart(me);
                return Ok(());
            }
            let node = &mut self.nodes[me];
            if must_sync {
                node.written.drain(..).for_each(|record| node.disk.apply(record));
            }
            self.messages.extend(later);
            if must_sync || !self.syncs_votes {
                node.paxos.synced(&mut out);
                node.paxos.settle(self.now, &mut out);
            }
        }
        self.check(me)
    }

    /// Only a single value is chosen, and only a proposed one (PMS §2.1).
    fn check(&mut self, me: usize) -> Result<(), String> {
        let Node { paxos, checked, .. } = &mut self.nodes[me];
        let memory = paxos.memory();
        for slot in memory.base.max(*checked) + 1..=memory.learned {
            let value = memory.votes.get(&slot).map_or(Value::Nothing, |vote| vote.value.clone());
            let first = self.chosen.entry(slot).or_insert_with(|| value.clone());
            if *first != value {
                return Err(format!("node {me} learned {value:?} for slot {slot}, another {first:?}"));
            }
        }
        *checked = memory.learned;
        Ok(())
    }

    /// Lets a millisecond pass.
    fn step(&mut self, is_calm: bool) -> Result<(), String> {
        self.now += Duration::from_millis(1);
        for me in 0..self.nodes.len() {
            let mut out = Vec::new();
            let node = &mut self.nodes[me];
            if self.now >= node.paxos.deadline() {
                node.paxos.tick(self.now, &mut out);
            }
            if self.chance.random_ratio(1, 8) && node.paxos.leads() {
                node.next += 1;
                node.paxos.propose(node.next * 10 + me as u32, &mut out);
            }
            if node.paxos.memory().learned > node.paxos.memory().snapshot.as_ref().map_or(0, |taken| taken.slot) + 40 {
                node.paxos.compact(Vec::new(), &mut out);
            }
            if !is_calm && self.chance.random_ratio(1, 250) {
                let mut members = Members::default();
                members.nodes.extend((0..self.count).filter(|_| self.chance.random_ratio(2, 3)));
                members.nodes.insert(self.chance.random_range(0..self.count));
                node.paxos.change_members(members, &mut out);
            }
            self.carry_out(me, out, !is_calm)?;
        }
        for (from, to, message) in std::mem::take(&mut self.messages) {
            if self.cut.contains(&(from, to)) || !is_calm && self.chance.random_ratio(1, 12) {
                continue;
            }
            if !is_calm && self.chance.random_ratio(1, 2) {
                self.messages.push((from, to, message));
                continue;
            }
            if !is_calm && self.chance.random_ratio(1, 20) {
                self.messages.push((from, to, message.clone()));
            }
            let mut out = Vec::new();
            self.nodes[usize::from(to)].paxos.receive(from, message, self.now, &mut out);
            self.carry_out(usize::from(to), out, !is_calm)?;
        }
        Ok(())
    }

    /// Runs with faults, then without.
    fn run(&mut self) -> Result<(), String> {
        let nodes = self.nodes.len() as NodeId;
        for step in 0..1_500 {
            if step % 150 == 0 {
                // Single links, or all between two sides.
                let sides: Option<u32> = self.chance.random_bool(0.5).then(|| self.chance.random_range(0..1 << nodes));
                let links = (0..nodes).flat_map(|from| (0..nodes).map(move |to| (from, to)));
                let is_cut = |(from, to): &(NodeId, NodeId)| match sides {
                    Some(sides) => (sides >> from ^ sides >> to) & 1 == 1,
                    None => self.chance.random_ratio(1, 4),
                };
                self.cut = links.filter(is_cut).collect();
            }
            self.step(false)?;
            if self.chance.random_ratio(1, 200) {
                let node = self.chance.random_range(0..self.nodes.len());
                self.restart(node);
            }
        }
        self.cut.clear();
        for _ in 0..1_500 {
            self.step(true)?;
        }
        let learned: Vec<Slot> = self.nodes.iter().map(|node| node.paxos.memory().learned).collect();
        let known = self.chosen.keys().next_back().copied().unwrap_or(0);
        let behind = learned.iter().any(|learned| learned + 50 < known);
        if behind || self.nodes.iter().filter(|node| node.paxos.leads()).count() != 1 {
            return Err(format!("no recovery: {learned:?} of {known}"));
        }
        Ok(())
    }
}

/// Returns the first schedule in which something goes wrong.
fn first_failure(nodes: usize, cluster: (bool, Option<Bug>), syncs_votes: bool, seeds: u64) -> Option<(u64, String)> {
    (0..seeds).find_map(|seed| {
        let result = Cluster::new(nodes, cluster, syncs_votes, seed).run();
        result.err().map(|error| (seed, error))
    })
}

#[test]
fn nodes_agree_and_recover_in_random_schedules() {
    for (nodes, seeds) in [(3, 60), (4, 30), (5, 30)] {
        for needs_connection in [false, true] {
            let failure = first_failure(nodes, (needs_connection, None), true, seeds);
            assert_eq!(failure, None, "{nodes} nodes, {needs_connection}");
        }
    }
}

#[test]
fn random_schedules_find_defects() {
    let rows = [
        (4, Some(Bug::HalfIsQuorum), true),
        (5, Some(Bug::SkipsGaps), true),
        (5, Some(Bug::ChangesMembersEarly), true),
        (3, None, false),
    ];
    for (nodes, bug, syncs_votes) in rows {
        let failure = first_failure(nodes, (false, bug), syncs_votes, 300);
        let Some((seed, error)) = failure else { panic!("{bug:?} was not found") };
        eprintln!("{bug:?}: seed {seed}, {error}");
        assert!(error.contains("another"), "{error}");
    }
}

/// The old member announces the new one in a single message, which is lost here.
#[test]
fn a_new_member_learns_that_it_is_one() {
    let mut cluster = Cluster::new(2, (false, None), true, 1);
    let mut change = |to: NodeId, cut: Vec<(NodeId, NodeId)>| {
        cluster.cut = cut;
        let members = Members { nodes: [to].into(), request: 1 };
        let leader = cluster.nodes.iter().position(|node| node.paxos.leads()).unwrap_or(0);
        let mut out = Vec::new();
        cluster.nodes[leader].paxos.change_members(members, &mut out);
        cluster.carry_out(leader, out, false).expect("nodes agree");
        for _ in 0..1_000 {
            cluster.step(true).expect("nodes agree");
        }
        cluster.nodes.iter().map(|node| node.paxos.leads()).collect::<Vec<bool>>()
    };
    change(0, Vec::new());
    assert_eq!(change(0, Vec::new()), [true, false]);
    assert_eq!(change(1, vec![(0, 1), (1, 0)]), [false, false], "nobody knows of the change");
    assert_eq!(change(1, Vec::new()), [false, true]);
}

/// A node that can send but not receive deposes every leader, unless candidates must reach a majority.
#[test]
fn a_deaf_node_stops_the_others_only_if_it_may_stand() {
    for needs_connection in [true, false] {
        let mut cluster = Cluster::new(3, (needs_connection, None), true, 1);
        cluster.cut = vec![(0, 2), (1, 2)];
        let mut learned = [0; 2];
        for time in 0..3_000 {
            cluster.step(true).expect("nodes agree");
            learned[usize::from(time >= 1_500)] = cluster.nodes[0].paxos.memory().learned;
        }
        assert_eq!(learned[1] > learned[0] + 100, needs_connection, "{learned:?}");
    }
}
