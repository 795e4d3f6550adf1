//! Reads every key at every node after the faults. A node may lag until a deadline, and one of Maelstrom's may refuse,
//! as a follower does.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures_util::future::join_all;
use shakedown_engine::run::clients::ClientRun;
use shakedown_engine::run::untyped::Planned;
use shakedown_workloads::{FINAL_READ_ATTEMPTS, nodes_read_last};
use tokio::time::{Instant, sleep, sleep_until};

use super::commits::LogOffsets;
use super::ledger::Object;
use super::{MaelstromWorkload, Operation, WorkloadKind};

/// The time for a node to answer again, for example after an election.
pub const PATIENCE: Duration = Duration::from_secs(10);
/// The same, once other nodes have answered for all keys that are left.
const FOLLOWER_PATIENCE: Duration = Duration::from_secs(2);
/// The pause after repeated failures, and the first one between two rounds.
const PAUSE: Duration = Duration::from_millis(300);
const LOGS_PER_POLL: usize = 16;

/// The keys that are left to read at a node. Its clients share them.
type Queue = RefCell<VecDeque<u32>>;

pub struct Sweep<'a> {
    pub workload: &'a MaelstromWorkload,
    pub nodes: &'a [String],
    /// Keys that lag are read for the last time at this moment.
    pub catch_up_by: Instant,
    /// Reads that a node may not refuse are tried at least until this moment.
    pub serve_by: Instant,
}

impl Sweep<'_> {
    pub async fn run(&self, clients: &mut [&mut ClientRun]) {
        self.workload.ledger().begin_round(self.nodes);
        let mut queues = self.queues(|_, _| true);

        let mut pause = PAUSE;
        loop {
            let is_last = Instant::now() >= self.catch_up_by;
            self.round(clients, &queues).await;

            queues = self.queues(Object::lags_at);
            if is_last || queues.values().all(|queue| queue.borrow().is_empty()) {
                return;
            }
            sleep_until(self.catch_up_by.min(Instant::now() + pause)).await;
            pause *= 2;
        }
    }

    fn queues(&self, needs_read: fn(&Object, &str) -> bool) -> BTreeMap<&String, Queue> {
        let mut queues = BTreeMap::new();
        for node in self.nodes {
            let keys = self.workload.ledger().keys_where(&|object| needs_read(object, node));
            queues.insert(node, RefCell::new(keys.into()));
        }
        queues
    }

    async fn round(&self, clients: &mut [&mut ClientRun], queues: &BTreeMap<&String, Queue>) {
        let count = clients.len() as u32;
        let readers = (0..).zip(clients).map(async |(number, client)| {
            for node in nodes_read_last(number, count, self.nodes) {
                self.drain(client, node, &queues[node]).await;
            }
        });
        join_all(readers).await;
    }

    /// Reads keys until none is left, or the node has failed for too long.
    async fn drain(&self, client: &mut ClientRun, node: &str, queue: &Queue) {
        let mut batch = if self.workload.kind == WorkloadKind::Kafka { LOGS_PER_POLL } else { 1 };
        let mut failures = 0;
        let mut last_success = Instant::now();

        while !queue.borrow().is_empty() {
            let keys: Vec<u32> = (0..batch).map_while(|_| queue.borrow_mut().pop_front()).collect();
            if self.read(client, node, &keys).await {
                failures = 0;
                last_success = Instant::now();
                continue;
            }

            queue.borrow_mut().extend(keys);
            // A slow node may have timed out because of the size of the poll.
            batch = 1;
            failures += 1;
            if failures >= FINAL_READ_ATTEMPTS {
                if Instant::now() > self.limit(node, queue, last_success) {
                    return;
                }
                sleep(PAUSE).await;
            }
        }
    }

    fn limit(&self, node: &str, queue: &Queue, last_success: Instant) -> Instant {
        let ledger = self.workload.ledger();
        if ledger.followers.contains(node) && queue.borrow().iter().all(|key| ledger.objects[key].is_answered()) {
            last_success + FOLLOWER_PATIENCE
        } else {
            self.serve_by.max(last_success + PATIENCE)
        }
    }

    /// Returns false if a request did not succeed.
    async fn read(&self, client: &mut ClientRun, node: &str, keys: &[u32]) -> bool {
        match self.workload.kind {
            WorkloadKind::Kafka => self.poll_to_the_end(client, node, keys).await,
            kind => perform(client, node, kind.read_of(keys[0])).await,
        }
    }

    async fn poll_to_the_end(&self, client: &mut ClientRun, node: &str, keys: &[u32]) -> bool {
        client.open_session();
        perform(client, node, Operation::Seek(self.positions(node, keys))).await;

        // The limit stops a node that invents messages without end.
        let messages: usize = keys.iter().map(|key| self.workload.ledger().objects[key].attempts).sum();
        let mut fruitless = 0;
        for _ in 0..messages * FINAL_READ_ATTEMPTS {
            let before = self.positions(node, keys);
            if !perform(client, node, Operation::FinalPoll).await {
                return false;
            }

            fruitless = if self.positions(node, keys) == before { fruitless + 1 } else { 0 };
            let lags = keys.iter().any(|key| self.workload.ledger().objects[key].lags_at(node));
            // Copies may follow the last acknowledged message, so the last poll must be empty.
            let enough = if lags { FINAL_READ_ATTEMPTS } else { 1 };
            if fruitless >= enough {
                break;
            }
        }
        true
    }

    fn positions(&self, node: &str, keys: &[u32]) -> LogOffsets {
        let ledger = self.workload.ledger();
        keys.iter().map(|key| (*key, ledger.objects[key].readings[node].next)).collect()
    }
}

async fn perform(client: &mut ClientRun, node: &str, operation: Operation) -> bool {
    let planned: Planned = Box::new(operation);
    client.perform(&planned, Some(node)).await
}
