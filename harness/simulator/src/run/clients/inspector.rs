//! A client after its planned operations: it reads its share of each round, and probes the recovery.

use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::Outcome;
use shakedown_workloads::{FINAL_READ_ATTEMPTS, FinalRead, Invocation, Reader};
use tokio::time::sleep;

use super::repeats::Repeat;
use super::rounds::Progress;
use super::{ClientRun, Connect, Phase, Shared, pace};
use crate::run::untyped::Planned;

/// The pause after failed reads doubles from the first of these times to the second.
const PAUSE_MS: [u64; 2] = [10, 250];
/// The time for a node to answer reads that the run can do without.
const OPTIONAL_PATIENCE_MS: u64 = 2_000;

/// The result of an attempt at the first of the reads that are left at a node.
pub enum Attempt {
    /// The node has answered, and this number of reads is complete.
    Answered(usize),
    /// The read has failed, and the others wait for it.
    Failed,
    /// The read has failed, and the others go first.
    Postponed {
        /// True if the run can do without the node's remaining reads.
        is_optional: bool,
    },
}

impl Attempt {
    /// Performs the first read as one operation.
    pub async fn single(client: &mut ClientRun, reads: &[Planned], node: Option<&str>) -> Attempt {
        if client.perform_final_read(&reads[0], node).await { Attempt::Answered(1) } else { Attempt::Failed }
    }
}

/// The reads that one client has yet to perform at one node.
struct Queue {
    progress: Progress,
    reads: VecDeque<Planned>,
    /// The failed attempts since the last answer.
    failures: usize,
    /// The time of the last answer, or the start of the round.
    answered_at_ms: u64,
    has_begun: bool,
}

impl Queue {
    /// The reads that one attempt may combine. A failure may be due to their number, so single reads follow it.
    fn batch(&self) -> &[Planned] {
        let (reads, _) = self.reads.as_slices();
        if self.progress.error.is_some() { &reads[..1] } else { reads }
    }

    fn note_answers(&mut self, count: usize, shared: &Shared) {
        shared.note_progress();
        self.reads.drain(..count);
        self.failures = 0;
        self.answered_at_ms = pace::now_ms();
        self.has_begun = true;
    }

    fn note_failure(&mut self, shared: &Shared) {
        self.failures += 1;
        self.progress.error.clone_from(&shared.last_error.borrow());
    }
}

/// A client in the ending of a run.
pub struct Inspector {
    client: ClientRun,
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
    pub(crate) async fn follow_phases(&mut self, probes_first: bool) {
        if probes_first {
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
                self.read_round(&Attempt::single).await;
            } else if shared.phase.get() == Phase::Recovery && !has_probed {
                has_probed = true;
                self.client.await_recovery().await;
            } else {
                shared.entered.notified().await;
            }
        }
    }

    /// Performs this client's reads of the current round. Failed reads are retried while the round lasts.
    pub async fn read_round(&mut self, attempt: &impl AsyncFn(&mut ClientRun, &[Planned], Option<&str>) -> Attempt) {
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

                self.read_until_failure(&mut queues[nth], round, attempt).await;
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
                    answered_at_ms: pace::now_ms(),
                    has_begun: false,
                }),
            }
        }
        queues
    }

    async fn read_until_failure(
        &mut self,
        queue: &mut Queue,
        round: u32,
        attempt: &impl AsyncFn(&mut ClientRun, &[Planned], Option<&str>) -> Attempt,
    ) {
        let shared = Rc::clone(&self.client.seat.shared);

        while !queue.reads.is_empty() {
            if !shared.lasts(round) {
                return;
            }

            let node = queue.progress.node.as_deref();
            match attempt(self.session_at(node), queue.batch(), node).await {
                Attempt::Answered(count) => queue.note_answers(count, &shared),
                Attempt::Failed => {
                    queue.note_failure(&shared);
                    if queue.failures < FINAL_READ_ATTEMPTS || !self.may_be_missing(&queue.reads[0]) {
                        return;
                    }
                    queue.note_answers(1, &shared);
                }
                Attempt::Postponed { is_optional } => {
                    queue.note_failure(&shared);
                    queue.reads.rotate_left(1);
                    if is_optional && pace::now_ms() > queue.answered_at_ms + OPTIONAL_PATIENCE_MS {
                        queue.reads.clear();
                    } else if queue.failures >= FINAL_READ_ATTEMPTS {
                        return;
                    }
                }
            }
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
    /// Then it repeats the unanswered operations.
    pub async fn probe_in_turn(&mut self) {
        let number = self.client.seat.number;
        let nodes = Arc::clone(&self.nodes);
        let in_turn = nodes.iter().map(String::as_str).cycle().skip(number as usize % nodes.len());

        for (attempt, node) in (0..).zip(in_turn.clone()) {
            let probe = self.client.system_client.probe(number, attempt);
            if self.session_at(Some(node)).perform_with_pause(&probe, Some(node)).await {
                break;
            }
        }

        for repeat in self.client.take_repeats() {
            if self.client.seat.shared.repeats.need_one_node() {
                self.repeat_in_turn(&repeat, in_turn.clone()).await;
                continue;
            }
            for node in nodes.iter() {
                self.repeat_in_turn(&repeat, std::iter::repeat(node.as_str())).await;
            }
        }
    }

    async fn repeat_in_turn(&mut self, repeat: &Repeat, nodes: impl Iterator<Item = &str>) {
        for node in nodes {
            if self.session_at(Some(node)).repeat(repeat, Some(node)).await {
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
