//! Tests of the protocols against their papers: three nodes driven by hand, with message loss and power failures.

use std::collections::VecDeque;
use std::time::Duration;

use shakedown_workloads::txn::{Found as Value, Step};

use crate::system::Address;

use super::defects::Bug;
use super::message::{Age, Ask, Body, Horizon, Message, NodeId, Request, TransactionAnswer, TransactionId};
use super::modes::MODES;
use super::output::{Output, Record, TransactionEvent};
use super::server::{Found, Identity, Server};
use super::{Settings, TwoPhaseCommit};
use crate::system::SystemWithModes;

mod bounds;

const NODES: NodeId = 3;

/// A node and its disk, of which the first `durable` records survive a power failure.
struct Machine {
    server: Option<Server>,
    epoch: u32,
    disk: Vec<Record>,
    durable: usize,
}

/// Selects the messages to lose.
type Loses = fn(NodeId, NodeId, &Body) -> bool;

struct Cluster {
    settings: Settings,
    bug: Option<Bug>,
    machines: Vec<Machine>,
    in_flight: VecDeque<(NodeId, NodeId, Message)>,
    loses: Loses,
    /// The lost messages, so that a test can deliver them late.
    lost: Vec<(NodeId, NodeId, Message)>,
    now: Duration,
    answers: Vec<TransactionAnswer>,
    /// The transaction named by the last answer.
    transaction: Option<TransactionId>,
    events: Vec<(NodeId, TransactionEvent)>,
    forced: usize,
    sent: usize,
}

impl Cluster {
    fn from_mode(mode: &str) -> Cluster {
        Cluster::with(mode, None)
    }

    fn with(mode: &str, bug: Option<Bug>) -> Cluster {
        let settings = MODES.iter().find(|known| known.name == mode).expect("the mode exists").value;
        let machine = |_| Machine { server: None, epoch: 0, disk: Vec::new(), durable: 0 };
        let mut cluster = Cluster {
            settings,
            bug,
            machines: (0..NODES).map(machine).collect(),
            in_flight: VecDeque::new(),
            loses: |_, _, _| false,
            lost: Vec::new(),
            now: Duration::from_millis(1),
            answers: Vec::new(),
            transaction: None,
            events: Vec::new(),
            forced: 0,
            sent: 0,
        };
        (0..NODES).for_each(|node| cluster.start(node));
        // One transaction on all shards, so that the nodes know each other's epochs.
        cluster.transact(0, 1, &[Step::Write(0, 0), Step::Write(1, 0), Step::Write(2, 0)]);
        cluster.wait(1);
        (cluster.forced, cluster.sent) = (0, 0);
        cluster
    }

    fn start(&mut self, node: NodeId) {
        let machine = &mut self.machines[usize::from(node)];
        machine.epoch += 1;
        let mut found = Found::default();
        machine.disk.iter().for_each(|record| found.replay(record, self.settings));
        let identity = Identity { me: node, nodes: NODES, epoch: machine.epoch, seed: 7 };
        machine.server = Some(Server::new(identity, self.settings, self.bug, found, self.now));
        self.settle(node);
    }

    /// Simulates a power failure, which loses all records that weren't forced.
    fn lose_power(&mut self, node: NodeId) {
        let machine = &mut self.machines[usize::from(node)];
        machine.server = None;
        machine.disk.truncate(machine.durable);
    }

    fn settle(&mut self, node: NodeId) {
        loop {
            let machine = &mut self.machines[usize::from(node)];
            let Some(server) = &mut machine.server else { return };
            server.advance(self.now, self.now);
            let out = server.settle();
            if out.is_empty() {
                return;
            }
            for output in out {
                match output {
                    Output::ExitAtSnapshot(index) => panic!("the snapshot up to entry {index} cannot be decoded"),
                    Output::Write(record) => machine.disk.push(record),
                    Output::Force(record) => {
                        machine.disk.push(record);
                        machine.durable = machine.disk.len();
                        self.forced += 1;
                    }
                    Output::Send(to, message) => {
                        self.sent += usize::from(to != node && message.body.is_commitment());
                        self.in_flight.push_back((node, to, message));
                    }
                    Output::Reply(_, reply) => {
                        self.transaction = reply.transaction;
                        self.answers.push(reply.answer);
                    }
                    Output::Tell(event) => self.events.push((node, event)),
                    Output::SendRaft(..) => {}
                }
            }
        }
    }

    /// Delivers all messages in flight, and those sent in response.
    fn deliver(&mut self) {
        while let Some((from, to, message)) = self.in_flight.pop_front() {
            if (self.loses)(from, to, &message.body) {
                self.lost.push((from, to, message));
                continue;
            }
            if let Some(server) = &mut self.machines[usize::from(to)].server {
                server.receive(from, message);
                self.settle(to);
            }
        }
    }

    fn wait(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds {
            self.now += Duration::from_millis(1);
            (0..NODES).for_each(|node| self.settle(node));
            self.deliver();
        }
    }

    fn ask(&mut self, node: NodeId, (sequence, part): (u32, u8), ask: Ask) {
        let machine = &mut self.machines[usize::from(node)];
        let request = Request {
            client: u64::from(sequence),
            sequence,
            part,
            transaction: self.transaction.filter(|_| part > 0),
            age: Age(u64::from(sequence), 1),
            ask,
        };
        let from = Address { host: "clients".into(), port: 1 };
        if let Some(server) = &mut machine.server {
            server.request(from, request);
            self.settle(node);
            self.deliver();
        }
    }

    /// Runs a transaction with `node` as coordinator, and returns the last answer.
    fn transact(&mut self, node: NodeId, sequence: u32, steps: &[Step]) -> Option<TransactionAnswer> {
        self.answers.clear();
        self.ask(node, (sequence, 0), Ask::Steps(steps.to_vec()));
        if matches!(self.answers.last(), Some(TransactionAnswer::Found(_))) {
            self.ask(node, (sequence, 1), Ask::Commit);
        }
        self.answers.last().cloned()
    }

    fn read(&mut self, node: NodeId, sequence: u32, keys: &[u32]) -> Vec<Value> {
        self.transact(node, sequence, &keys.iter().map(|key| Step::Read(*key)).collect::<Vec<_>>());
        match self.answers.first() {
            Some(TransactionAnswer::Found(found)) => found.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn ended(&self, node: NodeId) -> Vec<bool> {
        let ended = |(who, event): &(NodeId, TransactionEvent)| match event {
            TransactionEvent::Ended(id, commit) if *who == node && id.number > 1 => Some(*commit),
            _ => None,
        };
        self.events.iter().filter_map(ended).collect()
    }
}

/// Writes on shards 1 and 2, for transactions coordinated by node 0.
const WRITES: [Step; 2] = [Step::Write(1, 7), Step::Write(2, 7)];

/// The cost of a transaction that writes on two shards, neither on the coordinator's node: forced records, and messages
/// of both phases.
#[test]
fn r_star_each_presumption_has_its_exact_cost() {
    for (mode, forced, sent) in [
        // Forced: the decision, and on each shard the vote and the outcome. Messages: prepare, vote, decision,
        // acknowledgement.
        ("presumed-nothing", 1 + 2 * 2, 2 * 4),
        ("presumed-abort", 1 + 2 * 2, 2 * 4),
        // Forced: the participants, the decision and the votes. Commits aren't acknowledged.
        ("presumed-commit", 2 + 2, 2 * 3),
    ] {
        let mut cluster = Cluster::from_mode(mode);
        assert_eq!(cluster.transact(0, 2, &WRITES), Some(TransactionAnswer::Committed));
        assert_eq!((cluster.forced, cluster.sent), (forced, sent), "{mode}");
        assert_eq!((cluster.ended(1), cluster.ended(2)), (vec![true], vec![true]), "{mode}");
    }
}

#[test]
fn bhg_7_3_a_single_participant_commits_in_one_phase() {
    let mut cluster = Cluster::from_mode("presumed-abort");
    assert_eq!(cluster.transact(0, 2, &[Step::Write(1, 7), Step::Write(4, 8)]), Some(TransactionAnswer::Committed));
    assert_eq!((cluster.forced, cluster.sent), (1, 2));
    assert_eq!(cluster.read(2, 3, &[1, 4]), [Value::Number(7), Value::Number(8)]);
}

/// Returns a cluster whose coordinator crashed after all had voted, without a known decision.
fn in_doubt(mode: &str) -> Cluster {
    let mut cluster = Cluster::from_mode(mode);
    cluster.loses = |_, to, body| matches!(body, Body::Voted(_)) && to == 0;
    cluster.transact(0, 2, &WRITES);
    cluster.lose_power(0);
    cluster.loses = |_, _, _| false;
    cluster
}

#[test]
fn bhg_7_3_a_prepared_participant_waits_and_keeps_its_locks_over_a_restart() {
    let mut cluster = in_doubt("presumed-abort-cooperative");
    cluster.wait(400);
    cluster.lose_power(1);
    cluster.start(1);
    cluster.wait(400);
    assert!(cluster.ended(1).is_empty());
    assert_eq!(cluster.transact(2, 3, &[Step::Read(1)]), None, "it is locked");
    cluster.start(0);
    cluster.wait(400);
    assert_eq!((cluster.ended(1), cluster.ended(2)), (vec![false], vec![false]));
    assert_eq!(cluster.read(2, 4, &[1, 2]), [Value::Number(0), Value::Number(0)]);
}

/// The coordinator crashes after it has told only one of two participants.
#[test]
fn bhg_7_4_cooperative_termination_spreads_a_known_decision() {
    for (mode, after) in [("presumed-abort", vec![]), ("presumed-abort-cooperative", vec![true])] {
        let mut cluster = Cluster::from_mode(mode);
        cluster.loses = |_, to, body| matches!(body, Body::Decided { .. }) && to == 2;
        assert_eq!(cluster.transact(0, 2, &WRITES), Some(TransactionAnswer::Committed));
        cluster.lose_power(0);
        cluster.loses = |_, _, _| false;
        cluster.wait(300);
        assert_eq!((cluster.ended(1), cluster.ended(2)), (vec![true], after), "{mode}");
        cluster.start(0);
        cluster.wait(300);
        assert_eq!(cluster.ended(2), [true], "{mode}");
    }
}

/// Each coordinator crashes with only the records that its presumption requires.
#[test]
fn r_star_undecided_transactions_are_aborted_under_every_presumption() {
    for mode in ["presumed-nothing", "presumed-abort", "presumed-commit"] {
        let mut cluster = in_doubt(mode);
        cluster.start(0);
        cluster.wait(300);
        assert_eq!((cluster.ended(1), cluster.ended(2)), (vec![false], vec![false]), "{mode}");
    }
}

#[test]
fn skeen_participants_continue_without_a_dead_coordinator() {
    let mut cluster = in_doubt("three-phase");
    cluster.wait(400);
    assert_eq!((cluster.ended(1), cluster.ended(2)), (vec![false], vec![false]));
    // One participant knows that all voted yes, so nobody can have aborted.
    let mut cluster = Cluster::from_mode("three-phase");
    cluster.loses =
        |_, to, body| matches!(body, Body::PreCommit { .. }) && to == 2 || matches!(body, Body::PreCommitted);
    cluster.transact(0, 2, &WRITES);
    cluster.lose_power(0);
    cluster.loses = |_, _, _| false;
    cluster.wait(500);
    assert_eq!((cluster.ended(1), cluster.ended(2)), (vec![true], vec![true]));
}

/// Three-phase commit needs reliable failure detection: in a partition, each side considers the other dead.
#[test]
fn skeen_two_sides_of_a_partition_decide_differently() {
    let mut cluster = Cluster::from_mode("three-phase");
    cluster.loses = |from, to, body| {
        matches!(body, Body::PreCommit { .. } | Body::PreCommitted | Body::AskState { .. }) && (to == 2 || from == 2)
    };
    cluster.transact(0, 2, &WRITES);
    cluster.loses = |from, to, _| from != to && (from == 2 || to == 2);
    cluster.wait(800);
    assert_eq!((cluster.ended(1), cluster.ended(2)), (vec![true], vec![false]));
}

#[test]
fn gray_lamport_a_majority_decides_without_the_coordinator() {
    let mut cluster = Cluster::from_mode("paxos-commit");
    cluster.loses = |_, to, body| matches!(body, Body::Paxos(_)) && to == 0;
    cluster.transact(0, 2, &WRITES);
    cluster.lose_power(0);
    cluster.loses = |_, _, _| false;
    cluster.wait(600);
    assert_eq!((cluster.ended(1), cluster.ended(2)), (vec![true], vec![true]), "all votes were accepted by a majority");
}

#[test]
fn a_shard_that_lost_its_locks_votes_no() {
    let mut cluster = Cluster::from_mode("presumed-abort");
    cluster.ask(0, (2, 0), Ask::Steps(WRITES.to_vec()));
    cluster.lose_power(1);
    cluster.start(1);
    cluster.ask(0, (2, 1), Ask::Commit);
    assert!(matches!(cluster.answers.last(), Some(TransactionAnswer::Aborted(_))), "{:?}", cluster.answers);
    assert_eq!(cluster.read(2, 3, &[1, 2]), [Value::Number(0), Value::Number(0)]);
}

/// A shard's answer arrives after the shard has restarted and another transaction has changed the value it read.
#[test]
fn results_from_before_a_restart_are_ignored() {
    for (bug, read) in [(None, 5), (Some(Bug::StepsOutliveRestart), 0)] {
        let mut cluster = Cluster::with("presumed-abort", bug);
        cluster.loses = |from, to, body| (from, to) == (1, 0) && matches!(body, Body::Executed { .. });
        cluster.ask(0, (2, 0), Ask::Steps(vec![Step::Read(1), Step::Write(2, 7)]));
        let before_restart = cluster.lost[0].clone();
        cluster.lose_power(1);
        cluster.start(1);
        assert_eq!(cluster.transact(2, 3, &[Step::Write(1, 5)]), Some(TransactionAnswer::Committed));
        cluster.answers.clear();
        // The coordinator resends its request, and learns that the shard has restarted.
        cluster.wait(100);
        cluster.loses = |_, _, _| false;
        cluster.in_flight.push_back(before_restart);
        cluster.wait(100);
        assert_eq!(cluster.answers, [TransactionAnswer::Found(vec![Value::Number(read), Value::Nothing])], "{bug:?}");
        cluster.ask(0, (2, 1), Ask::Commit);
        assert_eq!(cluster.answers.last(), Some(&TransactionAnswer::Committed), "{bug:?}");
    }
}

/// Every message is delivered again after the transaction has ended, and must have no effect.
#[test]
fn duplicate_and_late_messages_have_no_effect() {
    for mode in TwoPhaseCommit::MODES.iter().filter(|mode| mode.name != "raft-coordinator") {
        let mut cluster = Cluster::from_mode(mode.name);
        cluster.answers.clear();
        let append = [Step::Append(4, 7), Step::Append(5, 7), Step::Append(4, 8)];
        cluster.ask(0, (2, 0), Ask::Steps(append.to_vec()));
        let mut messages = Vec::new();
        cluster.ask(0, (2, 1), Ask::Commit);
        cluster.wait(2);
        // All messages that the coordinator can send, with the epoch and identifier of the last transaction.
        let id = TransactionId { coordinator: 0, epoch: 1, number: 2 };
        let participants = || [1, 2].into();
        for shard in [1, 2] {
            let steps = if shard == 1 { vec![append[0], append[2]] } else { vec![append[1]] };
            let execute = Body::Execute {
                epoch: 1,
                age: Age(2, 1),
                round: 0,
                steps,
                snapshot: u64::MAX / 2,
                horizon: Horizon::default(),
                last: None,
            };
            let all = [
                execute,
                Body::Prepare { epoch: 1, participants: participants() },
                Body::CommitAlone,
                Body::Decided { epoch: 1, commit: Some(9) },
                Body::Release,
            ];
            messages.extend(all.into_iter().map(|body| (0, shard, Message { id, clock: 0, body })));
        }
        cluster.in_flight.extend(messages.clone());
        cluster.deliver();
        cluster.in_flight.extend(messages.into_iter().rev());
        cluster.deliver();
        cluster.wait(5);
        let read = cluster.read(2, 3, &[4, 5]);
        assert_eq!(read, [Value::List(vec![7, 8]), Value::List(vec![7])], "{}", mode.name);
        // The same after the shards have forgotten the transaction: a no vote now could mislead a participant in doubt.
        for sequence in 4..8 {
            cluster.transact(0, sequence, &append);
            cluster.wait(2);
        }
        cluster.events.clear();
        let prepare = Body::Prepare { epoch: 1, participants: participants() };
        cluster.in_flight.extend([1, 2].map(|shard| (0, shard, Message { id, clock: 0, body: prepare.clone() })));
        cluster.deliver();
        let voted =
            cluster.events.iter().any(|(_, event)| matches!(event, TransactionEvent::Voted(known, _) if *known == id));
        assert!(!voted, "{}", mode.name);
    }
}
