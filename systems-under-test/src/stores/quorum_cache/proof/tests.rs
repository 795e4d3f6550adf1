//! Wrong steps that no planted defect takes.

use crate::runtime::proof::bench::{Bench, Made, mode};
use crate::stores::quorum_cache::QuorumCache;
use crate::stores::quorum_cache::cell::Value;
use crate::stores::quorum_cache::message::{Ask, By, CellAnswer, Change, Envelope, Message, Packet, Request, Seen};
use crate::stores::quorum_cache::node::CacheNode;
use crate::stores::quorum_cache::record::Record;
use crate::stores::quorum_cache::ring::NodeId;
use crate::stores::quorum_cache::server::Output;
use crate::system::SystemWithModes;
use crate::system::explored::Party;

const KEY: u32 = 1;

struct Cluster {
    bench: Bench<CacheNode>,
    requests: u64,
}

impl Cluster {
    fn new(name: &str) -> Cluster {
        let system = QuorumCache::new(mode::<QuorumCache>(name), None);
        Cluster { bench: Bench::new(move |_| system), requests: 0 }
    }

    /// Returns the life of the node's process.
    fn ask(&mut self, node: NodeId, ask: Ask) -> u32 {
        self.requests += 1;
        let request = Request { client: 0, number: self.requests, key: KEY, ask, seen: 0 };
        let Some(Packet::Reply(reply)) = self.bench.ask(node, Packet::Request(request), 100) else {
            panic!("no reply")
        };
        reply.life
    }

    fn change(&mut self, node: NodeId, change: Change) {
        let life = self.ask(node, Ask::Greeting);
        self.ask(node, Ask::Change(change, life));
    }

    fn write(&mut self, node: NodeId, value: i64) {
        self.change(node, Change::Put(Some(Value::Int(value)), Default::default()));
    }

    fn read(&mut self, node: NodeId) {
        self.ask(node, Ask::Read { local: false });
    }

    /// The function returns false to omit a message.
    fn tamper(&mut self, mut change: impl FnMut(&mut Message) -> bool + 'static) {
        self.bench.tamper(move |made| match made {
            Made::Output(Output::Send(_, envelope)) => change(&mut envelope.message),
            _ => true,
        });
    }

    /// Keeps all cells from this node, but not requests for its copy.
    fn starve(&mut self, node: NodeId) {
        self.bench.lose(move |to, packet| {
            let Packet::Node(Envelope { message, .. }) = packet else { return false };
            to == Party::Node(node) && matches!(message, Message::Store { .. } | Message::Cells(_))
        });
    }
}

#[test]
fn a_set_that_has_changed_needs_another_digest() {
    let mut cluster = Cluster::new("crdt");
    cluster.change(0, Change::Add(1));

    let mut first = None;
    cluster.tamper(move |message| {
        if let Message::Seen { seen: Seen::Digest(digest), .. } = message {
            *digest = *first.get_or_insert(*digest);
        }
        true
    });
    cluster.read(0);
    cluster.change(0, Change::Add(2));
    cluster.read(0);
    cluster.bench.assert_first_broken("merges", "the digest of another version");
}

#[test]
fn a_read_of_a_set_or_a_counter_returns_the_merge_of_its_copies() {
    for change in [Change::Add(1), Change::Count(3)] {
        let mut cluster = Cluster::new("crdt");
        cluster.change(0, change);
        cluster.read(0);

        cluster.bench.tamper(|made| {
            if let Made::Output(Output::Reply(_, reply)) = made
                && let CellAnswer::Found { values, .. } = &mut reply.answer
            {
                values.clear();
            }
            true
        });
        cluster.read(0);
        cluster.bench.assert_first_broken("stable-answers", "another result than the merge");
    }
}

#[test]
fn a_fallback_node_must_report_its_hint() {
    let mut cluster = Cluster::new("sloppy");
    let replicas = Vec::from_iter(cluster.bench.node(0).server.rings[0].clockwise(KEY));
    let [coordinator, silent, _] = replicas[..] else { panic!("{replicas:?}") };
    cluster.bench.lose(move |to, _| to == Party::Node(silent));
    cluster.change(coordinator, Change::Add(1));
    cluster.read(coordinator);

    cluster.tamper(|message| {
        if let Message::Seen { seen, .. } = message {
            *seen = Seen::Cell(None);
        }
        true
    });
    cluster.read(coordinator);
    cluster.bench.assert_first_broken("merges", "reported another version");
}

#[test]
fn a_replica_must_announce_each_change_to_the_caches() {
    let mut cluster = Cluster::new("near-cache-invalidate");
    cluster.write(0, 1);

    cluster.tamper(|message| !matches!(message, Message::Invalidate { keys, .. } if !keys.is_empty()));
    cluster.write(0, 2);
    cluster.bench.assert_first_broken("cache-coherence", "without an invalidation");
}

#[test]
fn an_idle_replica_must_repeat_the_number_of_its_last_invalidation() {
    let mut cluster = Cluster::new("near-cache-invalidate");
    cluster.write(0, 1);

    cluster.tamper(|message| !matches!(message, Message::Invalidate { .. }));
    cluster.bench.run(500);
    cluster.bench.assert_first_broken("duties", "did not announce");
}

#[test]
fn a_missed_write_needs_a_hint() {
    let mut cluster = Cluster::new("hints-extra");
    cluster.starve(2);
    cluster.write(0, 1);

    cluster.bench.tamper(|made| !matches!(made, Made::Record(Record::Hint(..))));
    cluster.write(0, 2);
    cluster.bench.assert_first_broken("duties", "left no hint");
}

#[test]
fn hints_anti_entropy_and_read_repair_do_not_stand_in_for_each_other() {
    type Filter = fn(&Message) -> bool;
    let omissions: [(&str, Filter, &str); 3] = [
        ("hints-extra", |it| matches!(it, Message::Store { by: By::Hint, .. }), "did not offer its hint"),
        ("r2-w2", |it| matches!(it, Message::Compare(_)), "did not compare its data"),
        ("read-repair-async", |it| matches!(it, Message::Store { by: By::Repair, .. }), "did not repair"),
    ];
    for (name, is_omitted, words) in omissions {
        let mut cluster = Cluster::new(name);
        cluster.starve(1);
        cluster.write(0, 1);
        cluster.read(0);

        cluster.tamper(move |message| !is_omitted(message));
        cluster.read(0);
        cluster.bench.run(300);
        cluster.bench.assert_first_broken("duties", words);
    }
}
