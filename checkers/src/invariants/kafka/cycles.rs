//! **Cycles** of transactions that polled each other's messages.
//!
//! A message becomes visible when its transaction commits, and a transaction polls before it commits. So a transaction
//! that polled a message committed after the sender. With real time, it is enough to look for a chain of messages whose
//! last transaction ended before the first began: if a cycle contains several real-time edges, one of them alone
//! already contradicts such a chain.

use std::collections::VecDeque;
use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;

use crate::history::{EventPosition, Operation, OperationId};

use super::log::Log;

/// The senders and readers of messages, by index of the operation.
struct Readers {
    of: Vec<Vec<u32>>,
    senders: Vec<Vec<u32>>,
}

/// Operations each of which polled a message of the previous one.
pub(super) enum Cycle<'a> {
    /// The first operation polled a message of the last.
    Closed(Vec<Operation<'a>>),
    /// The last operation ended before the first began.
    Backwards(Vec<Operation<'a>>),
}

/// Returns the first cycle, if there is one; closed ones take precedence.
pub(super) fn find<'a>(operations: &[Operation<'a>], log: &Log<'a>, is_timed: bool) -> Option<Cycle<'a>> {
    let readers = Readers::new(operations, log);
    let by_row = |rows: Vec<u32>| rows.into_iter().map(|row| operations[row as usize]).collect();
    let (order, in_cycle) = readers.in_order();
    if let Some(row) = in_cycle {
        return Some(Cycle::Closed(by_row(readers.shortest(row))));
    }
    if is_timed { readers.backwards(operations, &order).map(|chain| Cycle::Backwards(by_row(chain))) } else { None }
}

impl Readers {
    fn new(operations: &[Operation<'_>], log: &Log<'_>) -> Readers {
        let rows: FxHashMap<OperationId, u32> = operations.iter().map(|operation| operation.id()).zip(0..).collect();
        let mut readers =
            Readers { of: vec![Vec::new(); operations.len()], senders: vec![Vec::new(); operations.len()] };
        for one in log.polled() {
            let Some(sender) = log.sent.get(&(one.log, one.value)) else { continue };
            let (from, to) = (rows[&sender.id()], rows[&one.by.id()]);
            if from != to && readers.senders[to as usize].last() != Some(&from) {
                readers.of[from as usize].push(to);
                readers.senders[to as usize].push(from);
            }
        }
        readers
    }

    /// Sorts the operations topologically, senders before readers. If there is a cycle, also returns one of its
    /// operations.
    fn in_order(&self) -> (Vec<u32>, Option<u32>) {
        let mut senders_left: Vec<usize> = self.senders.iter().map(Vec::len).collect();
        let mut order: Vec<u32> =
            (0..senders_left.len() as u32).filter(|&row| senders_left[row as usize] == 0).collect();
        let mut at = 0;
        while let Some(&row) = order.get(at) {
            at += 1;
            for &reader in &self.of[row as usize] {
                senders_left[reader as usize] -= 1;
                if senders_left[reader as usize] == 0 {
                    order.push(reader);
                }
            }
        }

        let Some(mut row) = senders_left.iter().position(|left| *left > 0) else { return (order, None) };
        // Each remaining operation polled a message of another remaining one, so a walk from reader to sender ends in a
        // cycle.
        let mut is_passed = vec![false; senders_left.len()];
        while !std::mem::replace(&mut is_passed[row], true) {
            let sender = self.senders[row].iter().find(|sender| senders_left[**sender as usize] > 0);
            row = sender.map_or(row, |sender| *sender as usize);
        }
        (order, Some(row as u32))
    }

    /// Returns the shortest cycle through an operation that lies on one.
    fn shortest(&self, begin: u32) -> Vec<u32> {
        let mut from: FxHashMap<u32, u32> = FxHashMap::default();
        let mut next = VecDeque::from([begin]);
        while let Some(row) = next.pop_front() {
            for &reader in &self.of[row as usize] {
                if reader == begin {
                    let mut cycle: Vec<u32> = std::iter::successors(Some(row), |row| from.get(row).copied()).collect();
                    cycle.reverse();
                    return cycle;
                }
                if let Entry::Vacant(unseen) = from.entry(reader) {
                    unseen.insert(row);
                    next.push_back(reader);
                }
            }
        }
        vec![begin]
    }

    /// Returns a chain of at least three operations whose last one ended before the first began.
    fn backwards(&self, operations: &[Operation<'_>], order: &[u32]) -> Option<Vec<u32>> {
        // For each operation: of the chains that lead to it, the one that began last.
        let mut latest: Vec<Option<Chain>> = vec![None; operations.len()];
        for &row in order {
            let senders = &self.senders[row as usize];
            let longer = senders.iter().filter_map(|&sender| Some(Chain { sender, ..latest[sender as usize]? })).max();
            if let Some(chain) = longer
                && operations[row as usize].completed() < chain.begun
            {
                return Some(chain.rows_to(row, operations, &latest));
            }

            let direct = senders.iter().map(|&sender| Chain { begun: operations[sender as usize].invoked(), sender });
            latest[row as usize] = direct.max().max(longer);
        }
        None
    }
}

/// A chain of messages that leads to an operation. Chains are ordered by their start.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Chain {
    /// The invocation of its first operation.
    begun: EventPosition,
    /// The sender of its last message.
    sender: u32,
}

impl Chain {
    /// Returns the operations of the chain, from its first one to the `reader` of its last message.
    fn rows_to(self, reader: u32, operations: &[Operation<'_>], latest: &[Option<Chain>]) -> Vec<u32> {
        let mut rows = vec![reader, self.sender];
        let mut row = self.sender;
        while operations[row as usize].invoked() != self.begun
            && let Some(earlier) = latest[row as usize]
        {
            row = earlier.sender;
            rows.push(row);
        }

        rows.reverse();
        rows
    }
}
