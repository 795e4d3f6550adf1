//! Wrong steps that no planted defect takes. Key 0 is on the coordinator, and keys 1 and 2 are on the other nodes.

use shakedown_workloads::txn::{Found, Step};

use crate::consensus::raft::{Configuration, Snapshot};
use crate::consensus::replicated_log::Record as LogRecord;
use crate::runtime::proof::bench::{Bench, Made, mode};
use crate::system::SystemWithModes;
use crate::system::explored::Party;
use crate::transactions::two_phase_commit::TwoPhaseCommit;
use crate::transactions::two_phase_commit::message::{
    Age, Ask, Body, Horizon, Message, Packet, Paxos, Reason, Refusal, Reply, Request, TransactionAnswer, TransactionId,
    Vote,
};
use crate::transactions::two_phase_commit::node::{Config, ShardNode};
use crate::transactions::two_phase_commit::output::{Output, Record};

const UNKNOWN: TransactionId = TransactionId { coordinator: 0, epoch: 1, number: 77 };

fn cluster(name: &str) -> Bench<ShardNode> {
    let system = TwoPhaseCommit::new(mode::<TwoPhaseCommit>(name), None);
    let mut bench = Bench::new(move |epoch| Config { system, epoch });
    bench.run(1_000);
    bench
}

fn request(part: u8, transaction: Option<TransactionId>, ask: Ask) -> Packet {
    Packet::Request(Request { client: 1, sequence: 1, part, transaction, age: Age(1, 1), ask })
}

fn message(id: TransactionId, body: Body) -> Packet {
    Packet::Node(Message { id, clock: 0, body })
}

/// Writes keys 1 and 2, and returns the reply to the request to commit.
fn ask_to_commit(bench: &mut Bench<ShardNode>) -> Option<Packet> {
    let steps = Ask::Steps(vec![Step::Write(1, 5), Step::Write(2, 5)]);
    let Some(Packet::Reply(found)) = bench.ask(0, request(0, None, steps), 20) else { panic!("no results") };

    bench.ask(0, request(1, found.transaction, Ask::Commit), 50)
}

fn commit(bench: &mut Bench<ShardNode>) {
    let reply = ask_to_commit(bench);
    assert!(matches!(reply, Some(Packet::Reply(Reply { answer: TransactionAnswer::Committed, .. }))), "{reply:?}");
}

fn change_checkpoints(bench: &mut Bench<ShardNode>, change: impl Fn(&mut Vec<Record>) + 'static) {
    bench.checkpoint(1);
    bench.tamper(move |made| {
        if let Made::Save(records) = made {
            change(records);
        }
        true
    });
    bench.checkpoint(1);
}

#[test]
fn a_node_cannot_excuse_a_forgotten_commit_with_its_own_horizons() {
    let mut bench = cluster("presumed-abort");
    commit(&mut bench);

    // No coordinator has reported this horizon.
    let horizon = Horizon { epoch: 1, number: 50, settled: 0 };
    let steps = vec![Step::Read(1)];
    let execute = Body::Execute { epoch: 1, age: Age(1, 1), round: 0, steps, snapshot: 0, horizon, last: None };
    bench.send(Party::Node(0), 1, message(UNKNOWN, execute));
    bench.run(5);

    bench.tamper(|_| true);
    bench.checkpoint(1);
    bench.assert_first_broken("persistent-state", "other commits");
}

#[test]
fn a_checkpoint_must_keep_the_vote_and_the_log_of_raft() {
    let mut bench = cluster("raft-coordinator");
    change_checkpoints(&mut bench, |records| records.retain(|it| !matches!(it, Record::Raft(LogRecord::State(..)))));
    bench.assert_first_broken("persistent-state", "another term or vote");

    let mut bench = cluster("raft-coordinator");
    commit(&mut bench);
    change_checkpoints(&mut bench, |records| _ = records.pop());
    bench.assert_first_broken("persistent-state", "another log");
}

#[test]
fn a_late_reply_needs_a_commit() {
    let mut bench = cluster("presumed-commit");
    bench.ask(0, request(1, Some(UNKNOWN), Ask::Commit), 5);

    bench.tamper(|made| {
        if let Made::Output(Output::Reply(_, reply)) = made {
            reply.answer = TransactionAnswer::Over(Some(true));
        }
        true
    });
    bench.ask(0, request(1, Some(UNKNOWN), Ask::Commit), 5);
    bench.assert_first_broken("decisions", "told a client of a commit");
}

#[test]
fn the_first_committer_wins_across_a_restart() {
    let mut bench = cluster("mvcc-snapshot");
    commit(&mut bench);
    bench.checkpoint(1);
    bench.restart(1);

    bench.tamper(|made| {
        if let Made::Output(Output::Send(_, Message { body: Body::Executed { found, .. }, .. })) = made {
            *found = Ok(vec![Found::Nothing]);
        }
        true
    });
    let steps = vec![Step::Write(1, 6)];
    let horizon = Horizon::default();
    let execute = Body::Execute { epoch: 2, age: Age(1, 1), round: 0, steps, snapshot: 1, horizon, last: None };
    bench.send(Party::Node(0), 1, message(UNKNOWN, execute));
    bench.run(5);
    bench.assert_first_broken("snapshots", "changed after its snapshot");
}

#[test]
fn a_ballot_proposes_once() {
    let mut bench = cluster("paxos-commit");
    for (acceptor, vote) in [(1, Vote::Yes(5)), (2, Vote::No)] {
        let accept = Paxos::Accept { ballot: (1, 0), votes: [(1, vote)].into(), horizon: Horizon::default() };
        bench.send(Party::Node(0), acceptor, message(UNKNOWN, Body::Paxos(accept)));
    }
    bench.run(5);
    bench.assert_first_broken("ballots", "a second proposal");
}

#[test]
fn both_the_shard_and_its_coordinator_must_end_a_doubt() {
    type Filter = fn(&Body) -> bool;
    let omissions: [(Filter, &str); 2] = [
        (|body| matches!(body, Body::Inquire { .. }), "did not ask for the decision"),
        (|body| matches!(body, Body::Decided { .. }), "did not repeat its decision"),
    ];
    for (is_omitted, words) in omissions {
        let mut bench = cluster("presumed-abort");
        lose_decisions(&mut bench);
        commit(&mut bench);
        bench.run(1_000);

        bench.tamper(move |made| !matches!(made, Made::Output(Output::Send(_, it)) if is_omitted(&it.body)));
        bench.run(1_000);
        bench.assert_first_broken("duties", words);
    }
}

#[test]
fn a_node_exits_if_it_cannot_decode_the_snapshot_of_its_log() {
    let mut bench = cluster("raft-coordinator");
    let snapshot = Snapshot { index: 9, term: 1, chain: 0, configuration: Configuration::default(), state: vec![255] };
    bench.disk(1).push(Record::Raft(LogRecord::Snapshot(Box::new(snapshot), None)));

    bench.restart(1);
    bench.run(1);
    assert_eq!(bench.exit.as_deref(), Some("the snapshot up to entry 9 cannot be decoded"));
}

fn lose_decisions(bench: &mut Bench<ShardNode>) {
    bench.lose(|_, packet| matches!(packet, Packet::Node(Message { body: Body::Decided { .. }, .. })));
}

#[test]
fn an_acknowledged_commit_needs_the_records_of_its_protocol() {
    type Filter = fn(&Record) -> bool;
    let omissions: [(&str, Filter, &str); 5] = [
        ("presumed-abort", |record| matches!(record, Record::Prepared(_)), "without its writes"),
        ("presumed-abort", |record| matches!(record, Record::Outcome(_)), "do not yield"),
        ("presumed-commit", |record| matches!(record, Record::Outcome(_)), "do not yield"),
        ("three-phase", |record| matches!(record, Record::PreCommitted(..)), "do not yield"),
        ("paxos-commit", |record| matches!(record, Record::Accepted(..)), "do not yield"),
    ];
    for (mode, is_omitted, words) in omissions {
        let mut bench = cluster(mode);
        bench.tamper(move |made| !matches!(made, Made::Record(record) if is_omitted(record)));
        commit(&mut bench);
        bench.assert_broken("durable-outcomes", words);
    }
}

#[test]
fn a_checkpoint_must_keep_an_acknowledged_commit_that_a_shard_has_not_learnt() {
    let mut bench = cluster("presumed-abort");
    lose_decisions(&mut bench);
    commit(&mut bench);
    bench.checkpoint(0);

    bench.tamper(|made| {
        if let Made::Save(records) = made {
            records.retain(|record| !matches!(record, Record::Coordinator(_)));
        }
        true
    });
    bench.checkpoint(0);
    bench.assert_broken("durable-outcomes", "do not yield");
}

#[test]
fn an_acknowledged_abort_is_committed_nowhere() {
    let mut bench = cluster("presumed-abort");
    bench.tamper(|made| {
        if let Made::Output(Output::Reply(_, Reply { answer: answer @ TransactionAnswer::Committed, .. })) = made {
            *answer = TransactionAnswer::Aborted(Reason::Timeout);
        }
        true
    });

    ask_to_commit(&mut bench);
    bench.assert_broken("durable-outcomes", "the disks yield a commit");
    bench.assert_broken("durable-outcomes", "although its abort was acknowledged");
}

/// The first request of [`UNKNOWN`].
fn first_steps() -> Body {
    let steps = vec![Step::Write(1, 6)];
    Body::Execute { epoch: 1, age: Age(1, 1), round: 0, steps, snapshot: 0, horizon: Horizon::default(), last: None }
}

/// Delivers a message of the coordinator to a shard, and changes the shard's answer.
fn answer_with(bench: &mut Bench<ShardNode>, request: Body, answer: Body) {
    bench.tamper(move |made| {
        if let Made::Output(Output::Send(_, message)) = made {
            message.body = answer.clone();
        }
        true
    });
    bench.send(Party::Node(0), 1, message(UNKNOWN, request));
    bench.run(1);
}

#[test]
fn an_answer_is_judged_by_the_state_that_it_promises() {
    // An open transaction answers its steps, and a request of another epoch leaves it unknown.
    let of_other_epoch = || Body::Decided { epoch: 9, commit: None };
    let refusal = Body::Executed { epoch: 1, round: 0, found: Err(Refusal::Conflict), settled: 0 };
    let rows = [
        (first_steps(), refusal, "binding-votes", "keeps it open"),
        (first_steps(), Body::Acknowledged, "decisions", "had not received"),
        (first_steps(), Body::PreCommitted, "non-blocking", "is not prepared"),
        (of_other_epoch(), Body::Acknowledged, "binding-votes", "would still execute its steps"),
        (of_other_epoch(), Body::Voted(Vote::No), "binding-votes", "would still execute its steps"),
    ];
    for (request, answer, lemma, words) in rows {
        let mut bench = cluster("three-phase");
        answer_with(&mut bench, request, answer);
        bench.assert_first_broken(lemma, words);
    }
}

#[test]
fn a_shard_must_acknowledge_a_decision_on_a_transaction_that_it_does_not_know() {
    let mut bench = cluster("presumed-nothing");
    answer_with(&mut bench, Body::Decided { epoch: 1, commit: None }, Body::OtherEpoch(1));
    bench.assert_first_broken("duties", "did not acknowledge");
}

#[test]
fn a_shard_in_doubt_must_not_report_that_the_epoch_has_ended() {
    let mut bench = cluster("presumed-abort");
    lose_decisions(&mut bench);
    commit(&mut bench);

    let answer = Body::Executed { epoch: 1, round: 0, found: Err(Refusal::Conflict), settled: 2 };
    answer_with(&mut bench, first_steps(), answer);
    bench.assert_first_broken("presumption", "had ended there");
}

#[test]
fn a_checkpoint_must_keep_a_recorded_abort() {
    let mut bench = cluster("three-phase");
    bench.lose(|_, packet| matches!(packet, Packet::Node(Message { body: Body::Voted(_), .. })));
    ask_to_commit(&mut bench);
    bench.run(1_000);

    change_checkpoints(&mut bench, |records| {
        if let Record::Shard(shard) = &mut records[0] {
            shard.ended.clear();
        }
    });
    bench.assert_first_broken("persistent-state", "without the outcome");
}
