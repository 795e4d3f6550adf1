//! Wrong steps that no planted defect takes.

use crate::consensus::raft::{self, Body, NodeId};
use crate::runtime::proof::bench::{Bench, Made};
use crate::stores::raft_kv::message::{Command, Packet, Reply, Request, StoreAnswer, StoreOperation, Value};
use crate::stores::raft_kv::node::{Config, RaftNode};
use crate::stores::raft_kv::server::Output;
use crate::stores::raft_kv::{Reads, Settings};
use crate::stores::store::storage::Record;
use crate::system::explored::Party;

/// A cluster with its leader.
fn elected() -> (Bench<RaftNode>, NodeId) {
    let mut bench = Bench::<RaftNode>::new(|_| Config { settings: Settings::reading(Reads::Log), bug: None });
    bench.run(1_000);
    let leader = (0..3).find(|node| bench.node(*node).server.raft().leads()).unwrap();
    (bench, leader)
}

fn omit(bench: &mut Bench<RaftNode>, is_omitted: impl Fn(NodeId, &Body<Command>) -> bool + 'static) {
    bench.tamper(move |made| match made {
        Made::Output(Output::Raft(raft::Output::Send(to, message))) => !is_omitted(*to, &message.body),
        _ => true,
    });
}

fn request(session: u64, sequence: u64, operation: StoreOperation) -> Packet {
    Packet::Request(Request { session, sequence, operation, at_least: 0 })
}

#[test]
fn a_leader_must_send_heartbeats_to_each_member() {
    let (mut bench, leader) = elected();
    omit(&mut bench, move |to, body| to == (leader + 1) % 3 && matches!(body, Body::Append { .. }));
    bench.run(300);
    bench.assert_first_broken("duties", "without a heartbeat");
}

#[test]
fn a_follower_without_a_leader_must_stand() {
    let (mut bench, leader) = elected();
    let follower = Party::Node((leader + 1) % 3);
    bench.lose(move |to, _| to == follower);
    bench.run(1_000);

    omit(&mut bench, |_, body| matches!(body, Body::AskPreVote { .. }));
    bench.run(600);
    bench.assert_first_broken("duties", "did not ask for votes");
}

#[test]
fn a_session_must_have_the_last_request_of_the_log() {
    let (mut bench, leader) = elected();
    let opened = bench.ask(leader, request(1 << 63, 0, StoreOperation::OpenSession), 20);
    let Some(Packet::Reply(Reply { answer: StoreAnswer::Session(session), .. })) = opened else { panic!("{opened:?}") };
    bench.tamper(|_| true);

    // The comparison fails, so only the session changes.
    let operation = StoreOperation::Cas { key: 0, expected: Some(Value::Int(1)), new: Value::Int(2) };
    bench.node(leader).server.machine.apply(0, &Command { session, sequence: 9, operation, at: 0 }, 0);
    bench.ask(leader, request(session, 1, StoreOperation::Read { key: 0 }), 20);
    bench.assert_first_broken("state-machine-safety", "has a session");
}

#[test]
fn a_leader_appends_no_retry_of_a_waiting_request() {
    let (mut bench, leader) = elected();
    let end = bench.node(leader).server.raft().log().last_index();

    bench.lose(|to, _| matches!(to, Party::Node(_)));
    for _ in 0..3 {
        assert_eq!(bench.ask(leader, request(1 << 63, 0, StoreOperation::OpenSession), 20), None);
    }
    assert_eq!(bench.node(leader).server.raft().log().last_index(), end + 1);

    bench.lose(|_, _| false);
    bench.run(100);
    assert_eq!(bench.replies.len(), 1);
}

/// Commits enough entries for a snapshot.
fn fill_log(bench: &mut Bench<RaftNode>, leader: NodeId) {
    for sequence in 0..300 {
        bench.ask(leader, request(1 << 63, sequence, StoreOperation::Read { key: 0 }), 3);
    }
}

#[test]
fn a_node_exits_if_it_cannot_decode_its_snapshot() {
    let (mut bench, leader) = elected();
    fill_log(&mut bench, leader);

    let snapshot = bench.disk(leader).snapshot.as_mut().unwrap();
    snapshot.state.truncate(snapshot.state.len() - 1);
    let reason = format!("the snapshot up to entry {} cannot be decoded", snapshot.index);
    bench.restart(leader);
    bench.run(1);
    assert_eq!(bench.exit, Some(reason));
}

#[test]
fn a_committed_entry_must_be_on_the_disks_of_a_majority() {
    let (mut bench, leader) = elected();

    // The leader writes first.
    let mut copies = 0;
    bench.tamper(move |made| {
        let is_entry = matches!(made, Made::Record(Record::Entry(_)));
        copies += u32::from(is_entry);
        !is_entry || copies == 1
    });
    bench.ask(leader, request(1 << 63, 0, StoreOperation::OpenSession), 20);
    bench.assert_broken("durable-commits", "could win an election without it");
}

#[test]
fn a_restart_must_not_leave_a_committed_entry_on_a_minority() {
    let (mut bench, leader) = elected();
    let [follower, cut_off] = [1, 2].map(|offset| (leader + offset) % 3);
    bench.lose(move |to, _| to == Party::Node(cut_off));
    bench.ask(leader, request(1 << 63, 0, StoreOperation::OpenSession), 20).unwrap();
    bench.restart(follower);
    bench.assert_intact();

    let log = &mut bench.disk(follower).log;
    log.truncate_from(log.last_index());
    bench.restart(follower);
    bench.assert_broken("durable-commits", "could win an election without it");
}

#[test]
fn a_leader_must_send_the_entries_that_a_follower_lacks() {
    let (mut bench, leader) = elected();
    let follower = (leader + 1) % 3;
    omit(&mut bench, move |to, body| {
        to == follower && matches!(body, Body::Append { entries, .. } if !entries.is_empty())
    });

    bench.ask(leader, request(1 << 63, 0, StoreOperation::OpenSession), 1_000);
    bench.assert_first_broken("duties", "nothing that brings its log forward");
}

#[test]
fn a_leader_is_not_blamed_for_entries_that_the_network_loses() {
    let (mut bench, leader) = elected();
    bench.lose(|_, packet| {
        matches!(packet, Packet::Node(raft::Message { body: Body::Append { entries, .. }, .. }) if !entries.is_empty())
    });

    assert_eq!(bench.ask(leader, request(1 << 63, 0, StoreOperation::OpenSession), 1_000), None);
    bench.assert_intact();
}

#[test]
fn a_leader_must_finish_a_snapshot() {
    let (mut bench, leader) = elected();
    bench.lose(move |to, _| to == Party::Node((leader + 1) % 3));
    fill_log(&mut bench, leader);

    bench.lose(|_, _| false);
    bench.tamper(|made| {
        if let Made::Output(Output::Raft(raft::Output::Send(_, message))) = made
            && let Body::InstallSnapshot { last, .. } = &mut message.body
        {
            *last = false;
        }
        true
    });
    bench.run(1_000);
    bench.assert_first_broken("duties", "nothing that brings its log forward");
}
