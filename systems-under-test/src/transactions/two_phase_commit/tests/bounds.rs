//! Tests that a node's state is bounded, and that forgotten transactions don't come back.

use super::*;
use crate::transactions::two_phase_commit::coordinator::clients::OPEN;
use crate::transactions::two_phase_commit::message::{ELEMENTS, Reason};

impl Cluster {
    /// Replaces the node's disk by a checkpoint, and returns its size in bytes.
    fn checkpoint(&mut self, node: NodeId) -> usize {
        let machine = &mut self.machines[usize::from(node)];
        machine.disk = machine.server.as_mut().map(Server::checkpoint).unwrap_or_default();
        machine.durable = machine.disk.len();
        postcard::to_vec(&machine.disk).map_or(0, |bytes| bytes.len())
    }
}

/// The coordinator restarts between rounds, so that transactions of earlier epochs have to be forgotten too.
#[test]
fn the_state_of_a_node_is_bounded() {
    for mode in TwoPhaseCommit::MODES.iter().filter(|mode| mode.name != "raft-coordinator") {
        let mut cluster = Cluster::from_mode(mode.name);
        let mut sizes = Vec::new();
        let mut sequence = 1;
        // The first round fills the bounded collections.
        for transactions in [300, 60, 60, 60] {
            for _ in 0..transactions {
                sequence += 1;
                let value = i64::from(sequence % 50);
                let writes = [Step::Write(0, value), Step::Write(1, value), Step::Write(2, value)];
                assert_eq!(cluster.transact(0, sequence, &writes), Some(TransactionAnswer::Committed), "{}", mode.name);
            }
            sizes.push((0..NODES).map(|node| cluster.checkpoint(node)).sum::<usize>());
            cluster.lose_power(0);
            cluster.start(0);
        }
        assert!(sizes[3] <= sizes[1] + 100, "{}: {sizes:?}", mode.name);
    }
}

/// Copies of both requests arrive after the coordinator has forgotten the client.
#[test]
fn late_requests_do_not_repeat_a_transaction() {
    let mut cluster = Cluster::from_mode("presumed-abort");
    let appends = [Step::Append(4, 7), Step::Append(5, 7)];
    cluster.transact(0, 2, &appends);
    let first = cluster.transaction;
    for sequence in 3..=2 * OPEN as u32 + 3 {
        cluster.transact(0, sequence, &[Step::Read(0)]);
    }
    cluster.ask(0, (2, 0), Ask::Steps(appends.to_vec()));
    cluster.transaction = first;
    cluster.ask(0, (2, 1), Ask::Commit);
    assert!(matches!(cluster.answers.last(), Some(TransactionAnswer::Over(_))), "{:?}", cluster.answers.last());
    cluster.wait(600);
    assert_eq!(cluster.read(2, 9_999, &[4, 5]), [Value::List(vec![7]), Value::List(vec![7])]);
}

#[test]
fn an_overloaded_coordinator_refuses_transactions_at_once() {
    let mut cluster = Cluster::from_mode("presumed-abort");
    for nth in 0..=OPEN as u32 {
        cluster.answers.clear();
        cluster.ask(0, (2 + nth, 0), Ask::Steps(vec![Step::Write(nth, 1)]));
        let is_refused = cluster.answers == [TransactionAnswer::Aborted(Reason::Busy)];
        assert_eq!(is_refused, nth as usize == OPEN, "{nth}: {:?}", cluster.answers);
    }
}

#[test]
fn results_too_large_for_a_datagram_are_refused() {
    let mut cluster = Cluster::from_mode("presumed-abort");
    let half = vec![Step::Append(1, i64::MAX); ELEMENTS / 2];
    assert_eq!(cluster.transact(0, 2, &half), Some(TransactionAnswer::Committed));
    assert_eq!(cluster.transact(0, 3, &half), Some(TransactionAnswer::Committed));
    assert_eq!(cluster.read(0, 4, &[1]).len(), 1);
    cluster.transact(0, 5, &[Step::Append(1, 1)]);
    cluster.answers.clear();
    cluster.ask(0, (6, 0), Ask::Steps(vec![Step::Read(1)]));
    assert_eq!(cluster.answers, [TransactionAnswer::Aborted(Reason::TooLarge)]);
}
