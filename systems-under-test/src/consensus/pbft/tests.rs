//! Tests of the protocol with lost, repeated and reordered messages, crashes, and nodes that run two processes.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;

use super::message::Certificate;
use super::*;

/// A service that records the requests that it has executed.
#[derive(Clone, Debug, Default, PartialEq)]
struct List(Vec<u32>);

impl Service for List {
    type Request = u32;

    fn execute(&mut self, _: View, batch: &Batch<u32>) {
        self.0.extend(&batch.requests);
    }

    fn state(&self) -> Vec<u8> {
        self.0.iter().flat_map(|request| request.to_le_bytes()).collect()
    }

    fn restore(&mut self, state: &[u8]) {
        self.0 = state.chunks(4).map(|bytes| u32::from_le_bytes(bytes.try_into().unwrap())).collect();
    }
}

/// A process and its disk. The processes of a twinned node have the same number, but different sides.
struct Process {
    start: Start,
    is_second: bool,
    replica: Replica<List>,
    disk: Vec<Record<u32>>,
    executed: BTreeMap<Sequence, Digest>,
}

struct Cluster {
    processes: Vec<Process>,
    /// The nodes that reach only the first or only the second process of a twinned node.
    sides: BTreeMap<NodeId, bool>,
    in_flight: Vec<(usize, usize, Message<u32>)>,
    now: Duration,
    chance: Xoshiro256PlusPlus,
}

impl Cluster {
    fn new(nodes: NodeId, twinned: &[NodeId], bug: Option<Bug>, seed: u64) -> Cluster {
        let process = |me: NodeId, is_second| {
            let start = Start { me, size: Size(nodes), bug };
            let replica = Replica::new(start, List::default(), Vec::new());
            Process { start, is_second, replica, disk: Vec::new(), executed: BTreeMap::new() }
        };
        let first = (0..nodes).map(|me| process(me, false));
        let processes = first.chain(twinned.iter().map(|me| process(*me, true))).collect();
        let chance = Xoshiro256PlusPlus::seed_from_u64(seed);
        Cluster { processes, sides: BTreeMap::new(), in_flight: Vec::new(), now: Duration::ZERO, chance }
    }

    fn is_twinned(&self, node: NodeId) -> bool {
        self.processes.iter().filter(|process| process.start.me == node).count() > 1
    }

    fn are_linked(&self, from: usize, to: usize) -> bool {
        let side = |at: usize| {
            let Process { start, is_second, .. } = &self.processes[at];
            if self.is_twinned(start.me) { Some(*is_second) } else { self.sides.get(&start.me).copied() }
        };
        let is_two_sided = |at: usize| self.is_twinned(self.processes[at].start.me);
        let is_apart = side(from).zip(side(to)).is_some_and(|(from, to)| from != to);
        self.processes[from].start.me != self.processes[to].start.me
            && !(is_apart && (is_two_sided(from) || is_two_sided(to)))
    }

    fn step(&mut self, at: usize, act: impl FnOnce(&mut Replica<List>, Duration, &mut Vec<Output<u32>>)) {
        let mut out = Vec::new();
        let process = &mut self.processes[at];
        act(&mut process.replica, self.now, &mut out);
        for output in &out {
            match output {
                Output::Write(record) => process.disk.push(record.clone()),
                Output::Tell(PbftEvent::Executed(sequence, _, digest)) => {
                    process.executed.insert(*sequence, *digest);
                }
                _ => {}
            }
        }
        if out.contains(&Output::Compact) {
            process.disk = process.replica.records();
        }
        let me = process.start.me;
        for output in out {
            let (to, message) = match output {
                Output::Send(to, message) => (Some(to), message),
                Output::Broadcast(message) => (None, message),
                _ => continue,
            };
            let reached = |other: &usize| to.is_none_or(|to| self.processes[*other].start.me == to);
            let others: Vec<usize> = (0..self.processes.len()).filter(reached).collect();
            for other in others.into_iter().filter(|other| self.processes[*other].start.me != me) {
                if self.are_linked(at, other) {
                    self.in_flight.push((at, other, message.clone()));
                }
            }
        }
    }

    fn request(&mut self, at: usize, request: u32) {
        self.step(at, |replica, now, out| replica.request(request, now, out));
    }

    /// Lets a few milliseconds pass.
    fn pass(&mut self) {
        self.now += Duration::from_millis(self.chance.random_range(1..5));
        for at in 0..self.processes.len() {
            self.step(at, |replica, now, out| {
                if now >= replica.deadline() {
                    replica.tick(now, out);
                }
                replica.propose(Time { now, wall: now }, out);
            });
        }
    }

    fn deliver(&mut self, from: usize, to: usize, message: Message<u32>) {
        let from = self.processes[from].start.me;
        self.step(to, |replica, now, out| replica.handle(from, message, now, out));
    }

    fn restart(&mut self, at: usize) {
        let process = &mut self.processes[at];
        process.replica = Replica::new(process.start, List::default(), process.disk.clone());
    }

    /// Delivers messages in random order while some are lost or repeated and processes crash.
    fn disturb(&mut self, steps: u32) {
        for step in 0..steps {
            match self.chance.random_range(0..100) {
                0..4 => self.pass(),
                4 => {
                    let at = self.chance.random_range(0..self.processes.len());
                    self.request(at, step);
                }
                5 if self.chance.random_bool(0.1) => {
                    let at = self.chance.random_range(0..self.processes.len());
                    self.restart(at);
                }
                _ if self.in_flight.is_empty() => self.pass(),
                fate => {
                    let nth = self.chance.random_range(0..self.in_flight.len());
                    match fate {
                        6..12 => _ = self.in_flight.swap_remove(nth),
                        12..15 => self.in_flight.push(self.in_flight[nth].clone()),
                        _ => {
                            let (from, to, message) = self.in_flight.swap_remove(nth);
                            self.deliver(from, to, message);
                        }
                    }
                }
            }
        }
    }

    /// Delivers every message within a few milliseconds.
    fn run(&mut self, milliseconds: u64) {
        self.run_with(milliseconds, |_, _, _| true);
    }

    /// Delivers the messages for which `arrives` returns true, given the process that sent it and the one that gets it.
    fn run_with(&mut self, milliseconds: u64, arrives: impl Fn(usize, usize, &Message<u32>) -> bool) {
        let end = self.now + Duration::from_millis(milliseconds);
        while self.now < end {
            for (from, to, message) in std::mem::take(&mut self.in_flight) {
                if arrives(from, to, &message) {
                    self.deliver(from, to, message);
                }
            }
            self.pass();
        }
    }

    fn executed(&self, at: usize) -> &[u32] {
        &self.processes[at].replica.service.0
    }

    /// True if no two correct nodes executed different batches with the same number.
    fn agrees(&self) -> bool {
        let correct = self.processes.iter().filter(|process| !self.is_twinned(process.start.me));
        let mut known = BTreeMap::new();
        correct
            .flat_map(|process| &process.executed)
            .all(|(sequence, digest)| known.entry(*sequence).or_insert(*digest) == digest)
    }
}

/// Disturbs a cluster whose links to twinned nodes change. Returns the number of executed batches, if all correct nodes
/// agree.
fn agrees_under_faults(twinned: &[NodeId], bug: Option<Bug>, seed: u64) -> Option<usize> {
    let mut cluster = Cluster::new(4, twinned, bug, seed);
    for _ in 0..4 {
        let (node, is_second) = (cluster.chance.random_range(0..4), cluster.chance.random_bool(0.5));
        cluster.sides.insert(node, is_second);
        cluster.disturb(1_500);
    }
    cluster.agrees().then(|| cluster.processes.iter().map(|process| process.executed.len()).sum())
}

#[test]
fn correct_nodes_agree_although_one_node_is_twinned() {
    let executed = |seed| agrees_under_faults(&[(seed % 4) as NodeId], None, seed);
    let batches: Vec<Option<usize>> = (0..150).map(executed).collect();
    assert_eq!(batches.iter().position(Option::is_none), None, "the first seed that breaks agreement");
    assert!(batches.iter().flatten().sum::<usize>() > 150 * 20, "{batches:?}");
}

#[test]
fn random_faults_reveal_planted_defects() {
    for bug in [Bug::SmallQuorum, Bug::DigestIgnored] {
        let is_found = |seed| agrees_under_faults(&[(seed % 4) as NodeId], Some(bug), seed).is_none();
        assert!((0..150).any(is_found), "{bug:?}");
    }
}

#[test]
fn requests_are_executed_once_the_faults_have_ended() {
    for seed in 0..60 {
        let mut cluster = Cluster::new(4, &[(seed % 4) as NodeId], None, seed);
        cluster.disturb(4_000);
        // The second process of the twinned node ends.
        cluster.processes.pop();
        cluster.in_flight.retain(|(from, to, _)| from.max(to) < &4);
        cluster.run(1_500);
        (0..4).for_each(|at| cluster.request(at, 1_000_000));
        cluster.run(2_500);
        let done = (0..4).filter(|at| cluster.executed(*at).contains(&1_000_000)).count();
        assert!(done >= 3 && cluster.agrees(), "seed {seed}: executed by {done} nodes");
    }
}

#[test]
fn section_3_more_than_f_twinned_nodes_break_agreement() {
    let mut cluster = Cluster::new(4, &[0, 1], None, 1);
    // Each process of the twinned nodes has a quorum with one of the others.
    cluster.sides = BTreeMap::from([(2, false), (3, true)]);
    cluster.request(0, 7);
    cluster.request(4, 8);
    cluster.run(100);
    assert!(!cluster.agrees());
}

#[test]
fn section_4_2_two_quorums_share_a_correct_node() {
    for nodes in 1..30 {
        let size = Size(nodes);
        let shared = 2 * size.quorum() - usize::from(nodes);
        assert!(shared > size.faulty(), "{nodes} nodes");
        assert!(size.quorum() <= usize::from(nodes) - size.faulty(), "{nodes} nodes cannot go on without {size:?}");
    }
}

#[test]
fn section_4_2_a_backup_accepts_one_proposal_for_a_number_even_after_a_restart() {
    let propose = |request| {
        let batch = Batch { at: 0, requests: vec![request] };
        Message::PrePrepare(Proposal { view: 0, sequence: 1, batch })
    };
    let prepares = |replica: &mut Replica<List>, request| {
        let mut out = Vec::new();
        replica.handle(0, propose(request), Duration::ZERO, &mut out);
        let is_vote = |output: &Output<u32>| matches!(output, Output::Broadcast(Message::Prepare(_)));
        (out.iter().any(is_vote), out)
    };
    let start = Start { me: 1, size: Size(4), bug: None };
    let mut replica = Replica::new(start, List::default(), Vec::new());
    assert!(prepares(&mut replica, 7).0);
    let mut restarted = Replica::new(start, List::default(), replica.records());
    for replica in [&mut replica, &mut restarted] {
        let (votes, out) = prepares(replica, 8);
        assert!(!votes && out.contains(&Output::Tell(PbftEvent::Equivocation(1))));
    }
}

#[test]
fn section_4_3_a_replica_that_needs_a_removed_batch_gets_the_state() {
    let mut cluster = Cluster::new(4, &[], None, 1);
    for request in 0..40 {
        cluster.request(0, request);
        cluster.run_with(30, |from, to, _| from != 3 && to != 3);
    }
    assert!(cluster.processes[0].replica.stable.checkpoint.sequence >= checkpoints::INTERVAL);
    assert!(cluster.processes[0].disk.len() < 3 * checkpoints::WINDOW as usize, "the log was cut");
    assert!(cluster.executed(3).is_empty());
    cluster.run(500);
    assert_eq!(cluster.executed(3), (0..40).collect::<Vec<u32>>());
}

#[test]
fn a_restarted_replica_is_current_once_it_has_executed_again_what_it_had() {
    let mut cluster = Cluster::new(4, &[], None, 1);
    cluster.request(0, 7);
    // Replica 3 learns of the batch only from the others' proof that it is committed.
    cluster.run_with(300, |_, to, message| to != 3 || matches!(message, Message::Committed(_) | Message::Status(_)));
    assert!((0..4).all(|at| cluster.executed(at) == [7]));
    (0..4).for_each(|at| cluster.restart(at));
    assert!(cluster.processes.iter().all(|process| !process.replica.is_current()));
    cluster.run(400);
    assert!(cluster.processes.iter().all(|process| process.replica.is_current()));
    assert!((0..4).all(|at| cluster.executed(at) == [7]));
}

#[test]
fn section_4_4_a_new_view_repeats_what_may_have_been_committed() {
    for bug in [None, Some(Bug::PreparedNotCarried)] {
        let mut cluster = Cluster::new(4, &[], bug, 1);
        cluster.request(0, 7);
        // Only the primary learns that the batch is committed, and executes it.
        let is_commit = |message: &Message<u32>| matches!(message, Message::Commit(vote) if vote.view == 0);
        cluster.run_with(20, |_, to, message| to == 0 || !is_commit(message));
        assert_eq!((cluster.executed(0), cluster.executed(1)), (&[7][..], &[][..]));
        (1..4).for_each(|at| cluster.request(at, 8));
        cluster.run_with(900, |from, to, message| from != 0 && to != 0 && !is_commit(message));
        assert!(cluster.processes[1].replica.view() > 0);
        assert_eq!(cluster.executed(1).first() == Some(&7), bug.is_none(), "{bug:?}: {:?}", cluster.executed(1));
        assert_eq!(cluster.agrees(), bug.is_none());
    }
}

#[test]
fn section_4_5_2_a_replica_joins_f_plus_1_others_in_a_view_change() {
    let mut replica = Replica::new(Start { me: 3, size: Size(4), bug: None }, List::default(), Vec::new());
    for (from, view, joined) in [(1, 2, 0), (1, 3, 0), (2, 5, 3)] {
        let change = ViewChange { view, stable: Stable::default(), prepared: Vec::new() };
        replica.handle(from, Message::ViewChange(change), Duration::ZERO, &mut Vec::new());
        assert_eq!(replica.view(), joined);
    }
}

/// Returns the proof that a quorum accepted this request.
fn certificate(view: View, sequence: Sequence) -> Certificate<u32> {
    let batch = Batch { at: 0, requests: vec![sequence as u32] };
    Certificate { proposal: Proposal { view, sequence, batch }, signers: [0, 1, 2].into() }
}

/// The quorum may have committed these batches in a view that began with a later checkpoint, which only the missing node
/// can prove. The primary must not use their numbers for other requests.
#[test]
fn section_4_4_a_new_view_repeats_batches_after_the_window() {
    let end = checkpoints::WINDOW + 4;
    let prepared: Vec<Certificate<u32>> = (1..=end).map(|sequence| certificate(1, sequence)).collect();
    let change = ViewChange { view: 2, stable: Stable::default(), prepared };
    let changes = [0, 1, 2].map(|node| (node, change.clone())).into();
    let mut primary = Replica::new(Start { me: 2, size: Size(4), bug: None }, List::default(), Vec::new());
    primary.handle(0, Message::NewView(NewView { view: 2, changes }), Duration::ZERO, &mut Vec::new());
    assert!(primary.slots.keys().copied().eq(1..=end));
    // The next checkpoint makes room for more.
    for sequence in 1..=checkpoints::INTERVAL {
        primary.handle(0, Message::Committed(certificate(2, sequence)), Duration::ZERO, &mut Vec::new());
    }
    let checkpoint = primary.checkpoints[&checkpoints::INTERVAL][&2];
    for from in [0, 1] {
        primary.handle(from, Message::Checkpoint(checkpoint), Duration::ZERO, &mut Vec::new());
    }
    let mut out = Vec::new();
    primary.request(1_000, Duration::ZERO, &mut out);
    primary.propose(Time::default(), &mut out);
    let proposed = out.iter().find_map(|output| match output {
        Output::Broadcast(Message::PrePrepare(proposal)) => Some(proposal.sequence),
        _ => None,
    });
    assert_eq!(proposed, Some(end + 1));
}

#[test]
fn section_4_4_the_timer_restarts_when_the_oldest_request_is_executed() {
    let milliseconds = Duration::from_millis;
    let mut backup = Replica::new(Start { me: 1, size: Size(4), bug: None }, List::default(), Vec::new());
    backup.request(1, milliseconds(0), &mut Vec::new());
    backup.request(2, milliseconds(10), &mut Vec::new());
    assert_eq!(backup.suspects_at(), Some(TIMEOUT));
    backup.handle(0, Message::Committed(certificate(0, 1)), milliseconds(190), &mut Vec::new());
    assert_eq!(backup.suspects_at(), Some(milliseconds(190) + TIMEOUT));
}
