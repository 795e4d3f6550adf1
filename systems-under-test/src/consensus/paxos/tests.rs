//! Tests of single rules, named after the sections that state them.

use std::time::Duration;

use super::Value::Command;
use super::{
    Ballot, Bug, CONTACT, Members, Memory, Message, NodeId, Output, Paxos, PaxosEvent, Record, Slot, Start, Value, Vote,
};

/// Creates a node with these votes.
fn node(me: NodeId, nodes: NodeId, votes: &[(Slot, Ballot, u32)], bug: Option<Bug>) -> Paxos<u32> {
    let mut memory = Memory::new(nodes);
    for (slot, ballot, value) in votes {
        memory.apply(Record::Promise(*ballot));
        memory.apply(Record::Vote(*slot, vote(*ballot, *value)));
    }
    Paxos::new(Start { me, nodes, memory, needs_connection: false, bug, seed: 1 }, Duration::ZERO)
}

fn vote(ballot: Ballot, value: u32) -> Vote<u32> {
    Vote { ballot, value: Value::Command(value) }
}

/// Lets time pass until the node stands and has written its promise. Returns its ballot.
fn stand(paxos: &mut Paxos<u32>) -> Ballot {
    let mut out = Vec::new();
    while !out.iter().any(|output| matches!(output, Output::Tell(PaxosEvent::Stands(_)))) {
        paxos.tick(paxos.deadline(), &mut out);
    }
    paxos.synced(&mut Vec::new());
    paxos.memory().promised
}

fn deliver(paxos: &mut Paxos<u32>, from: NodeId, message: Message<u32>) -> Vec<Output<u32>> {
    let mut out = Vec::new();
    paxos.receive(from, message, paxos.deadline(), &mut out);
    paxos.settle(paxos.deadline(), &mut out);
    out
}

fn promise(ballot: Ballot, learned: Slot, votes: &[(Slot, Ballot, u32)]) -> Message<u32> {
    let votes = votes.iter().map(|(slot, ballot, value)| (*slot, vote(*ballot, *value))).collect();
    Message::Promise { ballot, learned, votes }
}

/// The values that a node proposed, by slot.
fn proposed(paxos: &Paxos<u32>) -> Vec<(Slot, Value<u32>)> {
    let mine = paxos.memory().votes.iter().filter(|(_, vote)| vote.ballot == paxos.memory().promised);
    mine.map(|(slot, vote)| (*slot, vote.value.clone())).collect()
}

#[test]
fn pms_2_2_a_node_takes_part_in_no_ballot_below_its_promise() {
    let mut paxos = node(2, 3, &[], None);
    let out = deliver(&mut paxos, 1, Message::Prepare { ballot: 4, after: 0 });
    assert!(matches!(&out[..], [Output::Write(Record::Promise(4)), .., Output::Send(1, Message::Promise { .. })]));
    for late in [
        Message::Prepare { ballot: 3, after: 0 },
        Message::Accept { ballot: 3, proposals: vec![(1, Command(7))], learned: 0 },
    ] {
        assert_eq!(deliver(&mut paxos, 0, late), [Output::Send(0, Message::Refusal { promised: 4 })]);
    }
    let out = deliver(&mut paxos, 1, Message::Accept { ballot: 4, proposals: vec![(1, Command(7))], learned: 0 });
    assert!(out.contains(&Output::Write(Record::Vote(1, vote(4, 7)))));
    assert!(out.contains(&Output::Send(1, Message::Accepted { ballot: 4, slots: vec![1] })));
}

/// P2c: the value of the highest ballot may have been chosen. Later ones may arrive first.
#[test]
fn pms_2_2_a_new_leader_proposes_the_value_of_the_highest_ballot() {
    for (bug, value) in [(None, 8), (Some(Bug::LastReportWins), 9)] {
        let mut paxos = node(0, 5, &[(1, 2, 7)], bug);
        let ballot = stand(&mut paxos);
        deliver(&mut paxos, 1, promise(ballot, 0, &[(1, 4, 8)]));
        assert!(!paxos.leads(), "two of five are no quorum");
        deliver(&mut paxos, 2, promise(ballot, 0, &[(1, 3, 9)]));
        assert_eq!(proposed(&paxos), [(1, Command(value))], "{bug:?}");
    }
}

#[test]
fn pms_2_5_no_ballot_is_used_twice() {
    let mut paxos = node(1, 3, &[], None);
    let first = stand(&mut paxos);
    let memory = paxos.memory().clone();
    let start = Start { me: 1, nodes: 3, memory, needs_connection: false, bug: None, seed: 2 };
    let mut restarted = Paxos::new(start, Duration::ZERO);
    let second = stand(&mut restarted);
    deliver(&mut restarted, 2, Message::Refusal { promised: 50 });
    let third = stand(&mut restarted);
    assert!(first < second && second < 50 && 50 < third, "{first}, {second}, {third}");
    assert_eq!([first % 3, second % 3, third % 3], [1; 3]);
}

/// The only member needs no other promise. If it proposed a value before its own promise is durable, it could lose
/// power and propose another value in the same ballot.
#[test]
fn pms_2_5_a_single_member_leads_once_its_promise_is_durable() {
    let mut memory: Memory<u32> = Memory::new(3);
    memory.members.nodes = [0].into();
    let start = Start { me: 0, nodes: 3, memory, needs_connection: false, bug: None, seed: 1 };
    let mut paxos = Paxos::new(start, Duration::ZERO);
    let mut out = Vec::new();
    while paxos.memory().promised == 0 {
        paxos.tick(paxos.deadline(), &mut out);
    }
    assert!(!paxos.leads() && !out.iter().any(|output| matches!(output, Output::Send(_, Message::Accept { .. }))));
    paxos.synced(&mut out);
    assert!(paxos.leads());
}

#[test]
fn pms_3_a_new_leader_fills_gaps_with_no_ops() {
    for (bug, values) in [
        (None, vec![(1, Value::Nothing), (2, Command(7)), (3, Command(5))]),
        (Some(Bug::SkipsGaps), vec![(2, Command(7)), (3, Command(5))]),
    ] {
        let mut paxos = node(0, 3, &[], bug);
        let ballot = stand(&mut paxos);
        deliver(&mut paxos, 1, promise(ballot, 0, &[(2, 1, 7)]));
        assert_eq!(paxos.propose(5, &mut Vec::new()), Some(3));
        assert_eq!(proposed(&paxos), values, "{bug:?}");
    }
}

/// If promising nodes no longer report their votes for a slot, they have learned its value.
#[test]
fn a_candidate_first_learns_what_promising_nodes_know() {
    let mut paxos = node(0, 3, &[(1, 1, 6)], None);
    let ballot = stand(&mut paxos);
    let out = deliver(&mut paxos, 1, promise(ballot, 2, &[(3, 2, 9)]));
    assert_eq!(out, [Output::Send(1, Message::Fetch { after: 0 })]);
    let votes = vec![(1, vote(2, 7)), (2, vote(2, 8))];
    deliver(&mut paxos, 1, Message::Chosen { after: 0, upto: 2, votes });
    assert_eq!((paxos.leads(), paxos.memory().learned, proposed(&paxos)), (true, 2, vec![(3, Command(9))]));
}

#[test]
fn pml_4_2_a_leader_counts_its_own_vote_once_it_is_durable() {
    let mut paxos = node(0, 3, &[], None);
    let ballot = stand(&mut paxos);
    deliver(&mut paxos, 1, promise(ballot, 0, &[]));
    paxos.propose(5, &mut Vec::new());
    deliver(&mut paxos, 1, Message::Accepted { ballot, slots: vec![1] });
    deliver(&mut paxos, 1, Message::Accepted { ballot, slots: vec![1] });
    assert_eq!(paxos.memory().learned, 0, "one node has it on disk");
    paxos.synced(&mut Vec::new());
    assert_eq!(paxos.memory().learned, 1);
}

#[test]
fn pms_2_3_a_follower_learns_only_values_of_the_leaders_ballot() {
    let mut paxos = node(2, 3, &[(1, 1, 6), (2, 4, 7)], None);
    deliver(&mut paxos, 1, Message::Accept { ballot: 4, proposals: Vec::new(), learned: 2 });
    assert_eq!(paxos.memory().learned, 0, "another value may have been chosen for the first slot");
    let mut out = Vec::new();
    paxos.tick(Duration::from_millis(30), &mut out);
    assert_eq!(out, [Output::Send(1, Message::Fetch { after: 0 })]);
}

#[test]
fn pml_5_5_a_node_that_needs_deleted_values_gets_a_snapshot() {
    let votes: Vec<(Slot, Ballot, u32)> = (1..=100).map(|slot| (slot, 1, slot as u32)).collect();
    let mut paxos = node(1, 3, &votes, None);
    deliver(&mut paxos, 2, Message::Accept { ballot: 1, proposals: Vec::new(), learned: 100 });
    paxos.compact(vec![7], &mut Vec::new());
    let mut late = node(0, 3, &[(3, 1, 3), (102, 1, 9)], None);
    let [Output::Send(0, state)] = &deliver(&mut paxos, 0, Message::Fetch { after: 0 })[..] else { panic!() };
    deliver(&mut late, 1, state.clone());
    let memory = late.memory();
    assert_eq!((memory.learned, memory.votes.len()), (100, 1), "the vote after the snapshot stays");
    let again = deliver(&mut paxos, 0, Message::Fetch { after: 98 });
    assert!(matches!(&again[..], [Output::Send(0, Message::Chosen { upto: 100, .. })]), "{again:?}");
}

/// Quorum-loss (Omni-Paxos §2): the leader reaches one node, which is the only one that reaches all others.
#[test]
fn omni_paxos_5_1_only_nodes_that_reach_a_majority_stand() {
    let memory = Memory::new(5);
    let start: Start<u32> = Start { me: 0, nodes: 5, memory, needs_connection: true, bug: None, seed: 1 };
    let stands = |answers: &[(NodeId, bool)]| {
        let mut paxos = Paxos::new(start.clone(), Duration::ZERO);
        let mut out = Vec::new();
        while paxos.deadline() < CONTACT {
            let now = paxos.deadline();
            for (node, hears_leader) in answers {
                paxos.receive(*node, Message::Pong { hears_leader: *hears_leader }, now, &mut out);
            }
            paxos.tick(now, &mut out);
        }
        out.iter().any(|output| matches!(output, Output::Tell(PaxosEvent::Stands(_))))
    };
    assert!(stands(&[(1, false), (2, false)]));
    assert!(!stands(&[(1, false)]), "it reaches no majority");
    assert!(!stands(&[(1, false), (2, true)]), "another node hears a leader");
}

/// The members decide only about slots after the change, so that no accepted value is left behind.
#[test]
fn pms_3_a_change_of_the_members_begins_with_the_next_slot() {
    let mut paxos = node(0, 3, &[], None);
    let ballot = stand(&mut paxos);
    deliver(&mut paxos, 1, promise(ballot, 0, &[]));
    paxos.change_members(Members { nodes: [0, 2].into(), request: 1 }, &mut Vec::new());
    assert_eq!(paxos.propose(5, &mut Vec::new()), None, "the new members decide about the next slot");
    paxos.synced(&mut Vec::new());
    deliver(&mut paxos, 1, Message::Accepted { ballot, slots: vec![1] });
    let next = paxos.memory().promised;
    assert!(paxos.memory().learned == 1 && !paxos.leads() && next > ballot, "phase 1 begins again");
    paxos.synced(&mut Vec::new());
    deliver(&mut paxos, 1, promise(next, 1, &[]));
    assert!(!paxos.leads(), "node 1 is no member any more");
    deliver(&mut paxos, 2, promise(next, 0, &[]));
    assert!(paxos.leads());
}
