//! Tests with several nodes in memory. A message arrives after a millisecond, unless the link is cut.

use std::sync::Arc;

use super::super::cell::Value;
use super::super::message::Change;
use super::super::quorums::Quorums;
use super::super::version::Context;
use super::*;
use crate::system::SystemWithModes;
use crate::system::tuning::Terms;

struct Cluster {
    servers: Vec<Server>,
    system: QuorumCache,
    time: Time,
    /// The links that are cut, as pairs of sender and recipient.
    cut: BTreeSet<(NodeId, NodeId)>,
    under_way: Vec<(NodeId, NodeId, Envelope)>,
    replies: Vec<Reply>,
    told: Vec<(NodeId, CacheEvent)>,
    number: u64,
}

fn system(mode: &str, bug: Option<Bug>) -> QuorumCache {
    match QuorumCache::MODES.iter().find(|known| known.name == mode) {
        Some(listed) => QuorumCache::new(listed.value, bug),
        None => Quorums::named(mode).unwrap().expect("the mode exists").system(bug),
    }
}

impl Cluster {
    fn new(nodes: u8, mode: &str) -> Cluster {
        Cluster::with_bug(nodes, mode, None)
    }

    fn with_bug(nodes: u8, mode: &str, bug: Option<Bug>) -> Cluster {
        let time = Time { now: Duration::from_secs(1), wall: Duration::from_secs(1) };
        let mut cluster = Cluster {
            servers: Vec::new(),
            system: system(mode, bug),
            time,
            cut: BTreeSet::new(),
            under_way: Vec::new(),
            replies: Vec::new(),
            told: Vec::new(),
            number: 0,
        };
        for me in 0..nodes {
            cluster.servers.push(cluster.server(me, nodes, false, 1));
        }
        cluster
    }

    fn server(&self, me: NodeId, nodes: u8, is_replaced: bool, life: u32) -> Server {
        let system = self.system;
        let start = Start { me, nodes, records: Vec::new(), is_replaced, life, nth_start: 0, system };
        Server::recover(start, &Terms::default(), self.time, &mut Vec::new())
    }

    /// Restarts a node with an empty disk.
    fn wipe(&mut self, node: NodeId) {
        let life = self.servers[usize::from(node)].life + 1;
        self.servers[usize::from(node)] = self.server(node, self.servers.len() as u8, true, life);
    }

    fn carry_out(&mut self, from: NodeId, out: Vec<Output>) {
        for output in out {
            match output {
                Output::Send(to, envelope) if !self.cut.contains(&(from, to)) => {
                    self.under_way.push((from, to, envelope));
                }
                Output::Reply(_, reply) => self.replies.push(reply),
                Output::Tell(event) => self.told.push((from, event)),
                _ => {}
            }
        }
    }

    fn run(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds {
            self.time.now += Duration::from_millis(1);
            self.time.wall += Duration::from_millis(1);
            for (from, to, envelope) in std::mem::take(&mut self.under_way) {
                let mut out = Vec::new();
                self.servers[usize::from(to)].receive(from, envelope, self.time, &mut out);
                self.carry_out(to, out);
            }
            for node in 0..self.servers.len() {
                if self.time.now >= self.servers[node].deadline() {
                    let mut out = Vec::new();
                    self.servers[node].tick(self.time, &mut out);
                    self.carry_out(node as NodeId, out);
                }
            }
        }
    }

    /// Sends a request to a node. Returns the number of the reply.
    fn request(&mut self, node: NodeId, key: u32, ask: Ask) -> u64 {
        self.number += 1;
        let request = Request { client: 0, number: self.number, key, ask, seen: 0 };
        let client = Address { host: Arc::from("clients"), port: 1 };
        let mut out = Vec::new();
        self.servers[usize::from(node)].request(client, request, self.time, &mut out);
        self.carry_out(node, out);
        self.number
    }

    fn answer(&mut self, number: u64) -> CellAnswer {
        for _ in 0..300 {
            if let Some(reply) = self.replies.iter().find(|reply| reply.number == number) {
                return reply.answer.clone();
            }
            self.run(1);
        }
        panic!("request {number} is not answered");
    }

    fn ask(&mut self, node: NodeId, key: u32, ask: Ask) -> CellAnswer {
        let number = self.request(node, key, ask);
        self.answer(number)
    }

    fn put(&self, node: NodeId, value: Option<i64>) -> Ask {
        let life = self.servers[usize::from(node)].life;
        Ask::Change(Change::Put(value.map(Value::Int), Context::default()), life)
    }

    fn write(&mut self, node: NodeId, key: u32, value: i64) -> CellAnswer {
        self.ask(node, key, self.put(node, Some(value)))
    }

    fn read(&mut self, node: NodeId, key: u32) -> Vec<i64> {
        match self.ask(node, key, Ask::Read { local: false }) {
            CellAnswer::Found { values, .. } => values
                .iter()
                .filter_map(|value| if let Value::Int(value) = value { Some(*value) } else { None })
                .collect(),
            other => panic!("unexpected answer: {other:?}"),
        }
    }

    /// Cuts the links from one group of nodes to another.
    fn cut(&mut self, from: &[NodeId], to: &[NodeId]) {
        self.cut.extend(from.iter().flat_map(|from| to.iter().map(move |to| (*from, *to))));
    }

    fn heal(&mut self) {
        self.cut.clear();
    }

    /// Gives these nodes the view with this version and these rings, and runs until a handover can be complete.
    fn install(&mut self, nodes: &[NodeId], version: u64, members: &[NodeId], next: Option<&[NodeId]>) {
        let set = |nodes: &[NodeId]| nodes.iter().copied().collect();
        for &node in nodes {
            let view = View { version, members: set(members), next: next.map(set) };
            let mut out = Vec::new();
            self.servers[usize::from(node)].operate(view, self.time, &mut out);
            self.carry_out(node, out);
        }
        self.run(200);
    }
}

/// A write reaches one of three replicas. A read that includes this replica returns it; a later read from the other two
/// does not.
#[test]
fn overlapping_quorums_are_atomic_only_if_reads_write_back() {
    for (mode, then) in [("r2-w2", 1), ("read-repair-blocking", 2), ("abd", 2)] {
        let mut cluster = Cluster::new(3, mode);
        cluster.write(0, 7, 1);
        cluster.run(10);
        // The store messages of node 0 are dropped, but it receives messages from the others.
        let stored = |envelope: &Envelope| matches!(envelope.message, Message::Store { .. });
        let life = cluster.servers[0].life;
        let request = Request {
            client: 1,
            number: 99,
            key: 7,
            ask: Ask::Change(Change::Put(Some(Value::Int(2)), Context::default()), life),
            seen: 0,
        };
        let mut out = Vec::new();
        let time = cluster.time;
        cluster.servers[0].request(Address { host: Arc::from("other"), port: 2 }, request, time, &mut out);
        cluster.carry_out(0, out);
        for _ in 0..8 {
            cluster.under_way.retain(|(from, _, envelope)| !(*from == 0 && stored(envelope)));
            cluster.run(1);
        }
        cluster.cut(&[2], &[1]);
        assert_eq!(cluster.read(1, 7), [2], "{mode}: node 1 asks node 0");
        cluster.heal();
        cluster.under_way.clear();
        cluster.cut(&[0], &[1, 2]);
        assert_eq!(cluster.read(2, 7), [then], "{mode}: node 2 asks node 1");
    }
}

#[test]
fn fallback_nodes_replace_unavailable_replicas_and_deliver_hints() {
    let mut cluster = Cluster::new(5, "sloppy");
    let replicas = cluster.servers[0].replicas(7);
    let (replicas, others) = (replicas.groups[0].clone(), replicas.others);
    cluster.cut(&replicas, &others);
    cluster.cut(&others, &replicas);
    assert_eq!(cluster.write(others[0], 7, 5), CellAnswer::Done(None));
    assert!(cluster.read(replicas[0], 7).is_empty(), "sloppy quorums may not intersect");
    assert_eq!(cluster.read(others[0], 7), [5]);
    cluster.heal();
    cluster.run(200);
    assert_eq!(cluster.read(replicas[0], 7), [5]);
    assert!(cluster.told.iter().any(|(_, event)| matches!(event, CacheEvent::HintReplayed(..))));
}

#[test]
fn a_fallback_node_counts_for_one_replica_only() {
    let mut cluster = Cluster::new(3, "sloppy");
    let replicas = cluster.servers[0].replicas(7);
    let (replicas, others) = (replicas.groups[0].clone(), replicas.others);
    assert_eq!(others.len(), 1);
    cluster.cut(&replicas, &others);
    cluster.cut(&others, &replicas);
    assert_eq!(cluster.write(others[0], 7, 5), CellAnswer::Missed, "one copy is not enough for W = 2");
}

#[test]
fn a_fallback_node_moves_from_a_slow_replica_to_a_silent_one() {
    for (slow, silent) in [(0, 1), (1, 0)] {
        let mut cluster = Cluster::new(3, "sloppy");
        let replicas = cluster.servers[0].replicas(7);
        let fallback = replicas.others[0];
        let [slow, silent] = [slow, silent].map(|at| replicas.groups[0][at]);
        cluster.cut(&[fallback], &[silent]);

        let number = cluster.request(fallback, 7, cluster.put(fallback, Some(5)));
        let delayed = std::mem::take(&mut cluster.under_way);
        cluster.cut(&[fallback], &[slow]);
        cluster.run(60);
        assert!(cluster.replies.is_empty(), "only the fallback node has a copy");

        cluster.under_way.extend(delayed);
        assert_eq!(cluster.answer(number), CellAnswer::Done(None));
    }
}

#[test]
fn a_tombstone_is_kept_while_a_node_is_unavailable() {
    let mut cluster = Cluster::new(3, "abd");
    cluster.write(0, 7, 1);
    cluster.run(50);
    cluster.cut(&[0, 1], &[2]);
    cluster.cut(&[2], &[0, 1]);
    cluster.ask(0, 7, cluster.put(0, None));
    cluster.run(5_000);
    assert!(cluster.servers[0].replica.get(7).is_some_and(Cell::is_tombstone), "node 2 still holds the deleted value");
    cluster.heal();
    cluster.run(5_000);
    assert!(cluster.servers.iter().all(|server| server.replica.get(7).is_none()));
    assert!(cluster.read(2, 7).is_empty());
    // A new write is ordered after the deleted value, although the tombstone is gone.
    cluster.write(1, 7, 2);
    assert!(cluster.servers[1].replica.get(7).and_then(Cell::stamp).is_some_and(|stamp| stamp.time > 2));
}

#[test]
fn a_node_without_its_data_does_not_answer_until_it_is_restored() {
    let mut cluster = Cluster::new(3, "abd");
    cluster.cut(&[0, 1], &[2]);
    cluster.write(0, 7, 1);
    cluster.cut(&[2], &[0, 1]);
    cluster.wipe(1);
    cluster.cut(&[0], &[1]);
    cluster.heal();
    cluster.cut(&[0], &[1, 2]);
    cluster.run(300);
    // Nodes 1 and 2 are a majority, but neither has the acknowledged write.
    assert_eq!(cluster.ask(2, 7, Ask::Read { local: false }), CellAnswer::Missed);
    cluster.heal();
    cluster.run(300);
    cluster.cut(&[0], &[1, 2]);
    assert_eq!(cluster.read(2, 7), [1]);
}

#[test]
fn new_replicas_have_the_data_before_they_count() {
    let mut cluster = Cluster::new(5, "abd");
    for key in 0..20 {
        cluster.write(0, key, i64::from(key));
    }
    let all = [0, 1, 2, 3, 4];
    let views: [(&[_], Option<&[_]>); 4] =
        [(&all, Some(&all[..3])), (&all[..3], None), (&all[..3], Some(&all[2..])), (&all[2..], None)];
    for (version, (members, next)) in (2..).zip(views) {
        cluster.install(&all, version, members, next);
        assert!(cluster.servers.iter().all(|server| server.handover.is_empty()));
    }
    for key in 0..20 {
        assert_eq!(cluster.read(1, key), [i64::from(key)]);
    }
    assert!(cluster.servers[0].replica.cells().next().is_none(), "data of other nodes is deleted");
}

#[test]
fn the_fallback_nodes_of_a_changing_ring_are_distinct_members_of_both_rings() {
    let all = [0, 1, 2, 3, 4, 5, 6];
    let mut cluster = Cluster::new(7, "sloppy");
    cluster.install(&all, 2, &all[..6], Some(&all[1..]));

    for key in 0..50 {
        let replicas = cluster.servers[0].replicas(key);
        let expected = Vec::from_iter((1..6).filter(|node| !replicas.nodes().contains(*node)));
        let mut others = replicas.others;
        others.sort_unstable();
        assert_eq!(others, expected, "key {key}");
    }
}

/// With W = 3, two of three members may be left behind. They must not be the only holders of a value that was read.
#[test]
fn an_atomic_read_writes_back_to_a_write_quorum_of_a_small_ring() {
    let all = [0, 1, 2, 3, 4];
    let mut cluster = Cluster::new(5, "abd-n5");
    cluster.install(&all, 2, &all, Some(&all[..3]));
    cluster.install(&all, 3, &all[..3], None);
    cluster.write(0, 7, 1);

    let newer = Cell::Register(Stamp { time: 9, ..cluster.servers[0].mint.stamp(0) }, Some(Value::Int(2)));
    for node in [0, 1] {
        cluster.servers[node].replica.join(7, newer.clone(), false);
    }

    let read = cluster.request(0, 7, Ask::Read { local: false });
    for _ in 0..200 {
        cluster
            .under_way
            .retain(|(.., envelope)| matches!(envelope.message, Message::Look { .. } | Message::Seen { .. }));
        cluster.run(1);
    }
    assert_eq!(cluster.answer(read), CellAnswer::Missed);
}

/// Node 0 stays behind in a ring of two. Node 1 forgets with its disk that the ring has moved on.
#[test]
fn a_lost_disk_does_not_revive_an_old_small_ring() {
    let all = [0, 1, 2, 3, 4];
    let mut cluster = Cluster::new(5, "abd");
    cluster.install(&all, 2, &all, Some(&all[..2]));
    cluster.install(&all, 3, &all[..2], None);
    cluster.write(0, 7, 1);

    cluster.cut(&all[1..], &[0]);
    cluster.install(&all[1..], 4, &all[..2], Some(&all[2..]));
    cluster.install(&all[1..], 5, &all[2..], None);
    cluster.write(2, 7, 2);

    cluster.heal();
    cluster.cut(&all[2..], &all[..2]);
    cluster.under_way.clear();
    cluster.wipe(1);
    cluster.run(300);
    assert_eq!(cluster.ask(0, 7, Ask::Read { local: false }), CellAnswer::Missed);
}

/// A hint that leaves during the handover would be missing from the handover of the next process.
#[test]
fn a_hint_stays_until_the_handover_is_complete() {
    let all = [0, 1, 2, 3, 4];
    let mut cluster = Cluster::new(5, "sloppy");
    let Replicas { groups, others, .. } = cluster.servers[0].replicas(7);
    let holder = others[0];
    cluster.cut(&others, &groups[0]);
    cluster.write(holder, 7, 5);

    // The holder has a hint for the first or second replica, and can reach both. It can't reach the third.
    let mut replicas = groups[0].clone();
    replicas.sort_unstable();
    let next = Vec::from_iter(all.into_iter().filter(|node| *node != replicas[0]));
    cluster.install(&all, 2, &all, Some(&next));
    cluster.heal();
    cluster.cut(&others, &replicas[2..]);
    cluster.run(200);
    assert!(!cluster.servers[usize::from(holder)].hints.is_empty());

    cluster.heal();
    cluster.run(200);
    assert!(cluster.servers[usize::from(holder)].hints.is_empty());
}

/// A replica acknowledges a write and loses its disk. The other nodes return their data without this write, which has
/// not reached them.
#[test]
fn acknowledgements_from_before_the_loss_of_a_disk_do_not_count() {
    for (bug, then) in [(None, 2), (Some(Bug::AckOfLostDisk), 1)] {
        let mut cluster = Cluster::with_bug(5, "abd", bug);
        let Replicas { groups, others, .. } = cluster.servers[0].replicas(7);
        let ([lost, second, third], coordinator, reader) = (groups[0][..].try_into().unwrap(), others[0], others[1]);
        cluster.write(coordinator, 7, 1);
        cluster.run(60);
        let write = cluster.request(coordinator, 7, cluster.put(coordinator, Some(2)));
        // All replicas are asked for their stamps. Then the new value reaches only one of them.
        cluster.cut(&[coordinator], &[second, third]);
        cluster.run(4);
        assert_eq!(cluster.servers[usize::from(lost)].replica.get(7).map(Cell::values), Some(vec![Value::Int(2)]));
        cluster.wipe(lost);
        cluster.run(5);
        assert!(cluster.servers[usize::from(lost)].lacking.is_none(), "the other nodes have restored its data");
        cluster.cut.remove(&(coordinator, second));
        assert!(matches!(cluster.answer(write), CellAnswer::Done(_)));
        cluster.cut(&[second], &[reader]);
        assert_eq!(cluster.read(reader, 7), [then], "{bug:?}");
    }
}

#[test]
fn a_store_delayed_past_tombstone_collection_is_ignored() {
    for (bug, then) in [(None, vec![]), (Some(Bug::LateStoreRevives), vec![1])] {
        let mut cluster = Cluster::with_bug(3, "abd", bug);
        cluster.request(0, 7, cluster.put(0, Some(1)));
        cluster.run(2);
        let is_late = |(_, to, envelope): &(NodeId, NodeId, Envelope)| {
            *to == 2 && matches!(envelope.message, Message::Store { .. })
        };
        let late: Vec<_> = cluster.under_way.extract_if(.., |sent| is_late(sent)).collect();
        assert_eq!(late.len(), 1);
        cluster.run(200);
        cluster.ask(0, 7, cluster.put(0, None));
        cluster.run(5_000);
        assert!(cluster.servers.iter().all(|server| server.replica.get(7).is_none()), "the tombstone was collected");
        cluster.under_way.extend(late);
        cluster.run(1);
        assert_eq!(cluster.read(2, 7), then, "{bug:?}");
    }
}

/// A power failure may keep only the first of these records.
#[test]
fn identifiers_are_counted_on_disk_before_they_are_used() {
    let mut server = Cluster::new(1, "crdt").servers.remove(0);
    let time = Time { now: Duration::from_secs(2), wall: Duration::from_secs(2) };
    let client = Address { host: Arc::from("clients"), port: 1 };
    let ask = Ask::Change(Change::Add(5), server.life);
    let mut out = Vec::new();
    server.request(client, Request { client: 0, number: 1, key: 7, ask, seen: 0 }, time, &mut out);
    let position = |is: fn(&Output) -> bool| out.iter().position(is).expect("it is written");
    let counted = position(|output| matches!(output, Output::Write(Record::Given(7, _))));
    let used = position(|output| matches!(output, Output::Write(Record::Cell(7, _))));
    assert!(counted < used, "{counted} {used}");
}

/// A new machine may learn late of an earlier one that replaced the same disk. It then discards its data again.
#[test]
fn a_process_that_discards_its_data_twice_gives_no_identifier_twice() {
    let mut cluster = Cluster::new(3, "crdt");
    cluster.wipe(2);
    for element in [1, 2] {
        cluster.run(500);
        let add = Ask::Change(Change::Add(element), cluster.servers[2].life);
        assert!(matches!(cluster.ask(2, 7, add), CellAnswer::Done(_)));
        cluster.run(500);
        cluster.servers[0].epochs.replace_disk(2, 99);
    }
    cluster.run(500);
    assert_eq!(cluster.told.iter().filter(|told| **told == (2, CacheEvent::Refilled)).count(), 3);
    let mut elements = cluster.read(0, 7);
    elements.sort_unstable();
    assert_eq!(elements, [1, 2]);
}

#[test]
fn late_messages_of_a_lost_machine_do_not_make_its_successor_discard_its_data() {
    let replace = |cluster: &mut Cluster, nth_start, life| {
        let system = cluster.system;
        let start = Start { me: 2, nodes: 3, records: Vec::new(), is_replaced: true, life, nth_start, system };
        cluster.servers[2] = Server::recover(start, &Terms::default(), cluster.time, &mut Vec::new());
    };
    let mut cluster = Cluster::new(3, "abd");
    replace(&mut cluster, 2, 99);
    cluster.run(1);
    let late = std::mem::take(&mut cluster.under_way);
    assert!(late.iter().any(|(from, ..)| *from == 2));

    replace(&mut cluster, 3, 7);
    cluster.run(200);
    cluster.under_way.extend(late);
    cluster.run(200);

    assert_eq!(cluster.told.iter().filter(|told| **told == (2, CacheEvent::Refilled)).count(), 1);
}
