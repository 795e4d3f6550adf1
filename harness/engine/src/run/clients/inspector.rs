//! A client after its planned operations: it reads its share of each round, and probes the recovery.

use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::Outcome;
use shakedown_workloads::{FINAL_READ_ATTEMPTS, FinalRead, Invocation, Reader};
use tokio::time::sleep;

use super::rounds::Progress;
use super::{ClientRun, Connect, Phase, Shared, pace};
use crate::run::untyped::Planned;

/// The pause after failed reads doubles from the first of these times to the second.
const PAUSE_MS: [u64; 2] = [10, 250];

/// The reads that one client has yet to perform at one node.
struct Queue {
    progress: Progress,
    reads: VecDeque<Planned>,
    /// The failed attempts at the first read.
    failures: usize,
    has_begun: bool,
}

/// A client in the ending of a run.
pub struct Inspector {
    pub client: ClientRun,
    /// The nodes at which it reads and probes.
    pub nodes: Arc<[String]>,
    visits: Vec<String>,
    /// The session for each node of `visits`, once it was needed.
    visitors: Vec<Option<ClientRun>>,
    connect: Connect,
}

impl Inspector {
    pub(super) fn new(client: ClientRun, nodes: Arc<[String]>, visits: Vec<String>, connect: Connect) -> Inspector {
        Inspector { client, nodes, visitors: visits.iter().map(|_| None).collect(), visits, connect }
    }

    /// Takes part in the rounds and the probes as the runner announces them. Never returns if the plan reads first.
    pub async fn follow_phases(&mut self, reads_first: bool) {
        if !reads_first {
            self.client.await_recovery().await;
            self.client.read_once(&self.nodes).await;
            return;
        }

        let shared = Rc::clone(&self.client.seat.shared);
        let mut rounds = 0;
        let mut has_probed = false;
        loop {
            if shared.is_reading() && shared.rounds.count.get() > rounds {
                rounds = shared.rounds.count.get();
                self.read_round().await;
            } else if shared.phase.get() == Phase::Recovery && !has_probed {
                has_probed = true;
                self.client.await_recovery().await;
            } else {
                shared.entered.notified().await;
            }
        }
    }

    /// Performs this client's reads of the current round. Failed reads are retried while the round lasts.
    pub async fn read_round(&mut self) {
        let shared = Rc::clone(&self.client.seat.shared);
        let round = shared.rounds.count.get();
        let mut queues = self.queues(&shared);
        shared.report(round, self.client.seat.number, queues.iter().map(|queue| &queue.progress));

        let since_ms = pace::now_ms();
        let [mut pause_ms, longest_ms] = PAUSE_MS;
        loop {
            for nth in 0..queues.len() {
                // The answers of one node stay together, because a rule may compare them with each other.
                let interrupted = queues.iter().position(|queue| queue.has_begun && !queue.progress.is_done);
                if interrupted.is_some_and(|interrupted| interrupted != nth) {
                    continue;
                }

                self.read_until_failure(&mut queues[nth], round).await;
                shared.report(round, self.client.seat.number, queues.iter().map(|queue| &queue.progress));
            }
            if queues.iter().all(|queue| queue.progress.is_done) || !shared.lasts(round) {
                return;
            }

            sleep(Duration::from_millis(pause_ms)).await;
            pace::back_off(&shared, since_ms).await;
            pause_ms = longest_ms.min(2 * pause_ms);
        }
    }

    fn queues(&self, shared: &Shared) -> Vec<Queue> {
        let history = shared.history.borrow();
        let client = self.client.seat.number;
        let reader = Reader { client, clients: shared.clients, nodes: &self.nodes, history: history.so_far() };

        let mut queues: Vec<Queue> = Vec::new();
        for FinalRead { operation, at } in self.client.system_client.reads_of_round(reader) {
            match queues.iter_mut().find(|queue| queue.progress.node == at) {
                Some(queue) => queue.reads.push_back(operation),
                None => queues.push(Queue {
                    progress: Progress { node: at, is_done: false, error: None },
                    reads: [operation].into(),
                    failures: 0,
                    has_begun: false,
                }),
            }
        }
        queues
    }

    async fn read_until_failure(&mut self, queue: &mut Queue, round: u32) {
        let shared = Rc::clone(&self.client.seat.shared);
        let node = queue.progress.node.as_deref();

        while let Some(read) = queue.reads.front() {
            if !shared.lasts(round) {
                return;
            }

            if !self.session_at(node).perform(read, node).await {
                queue.failures += 1;
                queue.progress.error = shared.last_error.borrow().clone();
                if queue.failures < FINAL_READ_ATTEMPTS || !self.may_be_missing(read) {
                    return;
                }
            }

            shared.note_progress();
            queue.reads.pop_front();
            queue.failures = 0;
            queue.has_begun = true;
        }
        queue.progress.is_done = true;
    }

    /// True if no operation can have written the read's key. A store may refuse to read such a key.
    fn may_be_missing(&mut self, read: &Planned) -> bool {
        let Invocation { function, key: Some(key), .. } = self.client.system_client.resolve(read) else { return false };
        let history = self.client.seat.shared.history.borrow();

        let mut is_refused = false;
        for operation in history.so_far().operations().filter(|other| other.key().is_none_or(|other| *other == key)) {
            match operation.outcome() {
                Outcome::Fail => is_refused = true,
                Outcome::Info if operation.function() == function => {}
                Outcome::Info | Outcome::Ok => return false,
            }
        }
        is_refused
    }

    pub fn has_probe(&self) -> bool {
        !self.client.system_client.probe(self.client.seat.number, 0).is_empty()
    }

    /// Repeats the workload's probe until it succeeds. Followers may refuse writes, so each attempt asks the next node.
    pub async fn probe_in_turn(&mut self) {
        let number = self.client.seat.number;
        let nodes = Arc::clone(&self.nodes);

        for attempt in 0.. {
            let probe = self.client.system_client.probe(number, attempt);
            let node = Some(nodes[(number + attempt) as usize % nodes.len()].as_str());
            if self.session_at(node).perform_with_pause(&probe, node).await {
                return;
            }
        }
    }

    fn session_at(&mut self, node: Option<&str>) -> &mut ClientRun {
        match self.visits.iter().position(|visited| Some(visited.as_str()) == node) {
            Some(nth) => self.visitors[nth]
                .get_or_insert_with(|| ClientRun::on(Rc::clone(&self.client.seat), (self.connect)(node))),
            None => &mut self.client,
        }
    }
}
