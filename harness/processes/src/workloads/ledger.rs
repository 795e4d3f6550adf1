//! What the clients of a run have written and seen so far. It tells the ending what to read and to wait for.

use std::collections::{BTreeMap, BTreeSet};

use shakedown_checkers::Value;
use shakedown_workloads::Outcome;
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::Step;

use super::checks::possible_sums;
use super::logs::{Offsets, Polled};
use super::{Answer, Operation, Request};

#[derive(Default)]
pub struct Ledger {
    added: Vec<i64>,
    /// The adds with unknown outcome.
    perhaps_added: Vec<i64>,
    written_keys: BTreeSet<u32>,
    logs: BTreeMap<u32, Log>,
}

#[derive(Default)]
struct Log {
    acknowledged: BTreeSet<i64>,
    polled: BTreeSet<i64>,
    /// The number of polls that moved a client forward in this log.
    advances: usize,
}

impl Ledger {
    pub fn enter(&mut self, request: &Request, outcome: &Outcome<Answer>) {
        match (&request.operation, outcome) {
            (Operation::Add(number), Outcome::Ok(_)) => self.added.push(*number),
            (Operation::Add(number), Outcome::Info(_)) => self.perhaps_added.push(*number),
            (Operation::Register(KvOperation::Write { key, .. } | KvOperation::Cas { key, .. }), _) => {
                self.written_keys.insert(*key);
            }
            (Operation::Txn(steps), _) => self.written_keys.extend(steps.iter().filter_map(written_key)),
            (Operation::Send(key, message), Outcome::Ok(_)) => {
                self.logs.entry(*key).or_default().acknowledged.insert(*message);
            }
            (Operation::Poll, Outcome::Ok(answer)) => self.enter_poll(&request.offsets, &answer.polled),
            _ => {}
        }
    }

    fn enter_poll(&mut self, from: &Offsets, polled: &Polled) {
        for (key, entries) in polled {
            let log = self.logs.entry(*key).or_default();
            log.polled.extend(entries.iter().map(|[_, message]| message));
            if entries.iter().any(|[offset, _]| *offset >= from.next(*key)) {
                log.advances += 1;
            }
        }
    }

    /// The registers and lists that a client has tried to write.
    pub fn written_keys(&self) -> Vec<u32> {
        self.written_keys.iter().copied().collect()
    }

    /// True if a read of the set or the counter reflects all acknowledged adds.
    pub fn is_complete(&self, read: &Value) -> bool {
        match read {
            Value::List(elements) => self.added.iter().all(|added| elements.binary_search(&Value::Int(*added)).is_ok()),
            Value::Int(sum) => possible_sums(self.added.iter().sum(), self.perhaps_added.iter().copied()).contains(sum),
            _ => false,
        }
    }

    /// The logs with acknowledged messages that nobody has polled.
    pub fn unseen_logs(&self) -> Vec<u32> {
        self.logs.iter().filter(|(_, log)| !log.acknowledged.is_subset(&log.polled)).map(|(key, _)| *key).collect()
    }

    /// A number that grows with each poll that moves a client forward in one of these logs.
    pub fn advances(&self, keys: &[u32]) -> usize {
        keys.iter().filter_map(|key| self.logs.get(key)).map(|log| log.advances).sum()
    }
}

fn written_key(step: &Step) -> Option<u32> {
    match step {
        Step::Append(key, _) | Step::Write(key, _) => Some(*key),
        Step::Read(_) => None,
    }
}
