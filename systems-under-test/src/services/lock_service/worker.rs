//! The work under the lock: reads the resource, changes it, and writes it back, for all waiting clients at once.
//!
//! ```text
//!   checks the lease ──reads──► works ──writes──► answers
//!                                 ▲ a pause here may last longer than the lease
//! ```
//!
//! No further check closes this gap: the process can be paused between any check and the write (Kleppmann 2016).

use std::time::Duration;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::system::Address;

use super::Output;
use super::message::{Access, Accessed, NodeId, Operation, Process, Reply, Token};

/// The time between the last check of the lease and the write.
pub(crate) const WORK: Duration = Duration::from_millis(4);
/// The time after which an unanswered access is repeated.
pub(crate) const PATIENCE: Duration = Duration::from_millis(30);
/// The largest number of jobs that wait for the next batch.
const MAX_WAITING: usize = crate::runtime::MAX_PENDING;

/// An operation of a client that awaits its answer.
#[derive(Clone, Debug, Hash)]
struct Job {
    client: Address,
    question: u64,
    operation: Operation,
}

#[derive(Clone, Debug, Hash)]
enum Stage {
    Idle,
    /// The resource has been asked.
    Asked {
        access: Access,
        sent: Duration,
    },
    /// The worker computes the new content.
    Working {
        token: Token,
        content: Vec<i64>,
        until: Duration,
    },
}

/// A process that works while it holds the lock.
#[derive(Clone, Hash)]
pub(crate) struct Worker {
    process: Process,
    accesses: u32,
    /// Jobs for the next batch.
    waiting: Vec<Job>,
    /// Jobs of the current batch.
    current: Vec<Job>,
    stage: Stage,
    pub(crate) tuning: Tuning,
}

impl Worker {
    /// Creates an idle worker.
    pub(crate) fn new(process: Process) -> Worker {
        Worker {
            process,
            accesses: process.first_number(),
            waiting: Vec::new(),
            current: Vec::new(),
            stage: Stage::Idle,
            tuning: Tuning::default(),
        }
    }

    /// Accepts an operation of a client. [`tick`](Worker::tick) begins to work on it.
    ///
    /// A holder without a time limit keeps accepting operations while it cannot reach the resource. Clients have given
    /// up on the oldest ones, so those are dropped.
    pub(crate) fn ask(&mut self, client: Address, question: u64, operation: Operation) {
        if self.waiting.len() >= self.tuning.capacity(MAX_WAITING) {
            self.waiting.remove(0);
        }
        self.waiting.push(Job { client, question, operation });
    }

    /// The time of the next [`tick`](Worker::tick).
    pub(crate) fn due(&self) -> Duration {
        match &self.stage {
            Stage::Idle => Duration::MAX,
            Stage::Asked { sent, .. } => *sent + PATIENCE,
            Stage::Working { until, .. } => *until,
        }
    }

    /// Handles timeouts. `held` is the token, if the lease has not ended, and `holder` the node to which clients are
    /// redirected otherwise.
    pub(crate) fn tick(&mut self, now: Duration, held: Option<Token>, holder: Option<NodeId>, out: &mut Vec<Output>) {
        if held.is_none() {
            refuse(&mut self.waiting, holder, out);
        }
        match &mut self.stage {
            Stage::Idle => {
                if let Some(token) = held.filter(|_| !self.waiting.is_empty()) {
                    self.current = std::mem::take(&mut self.waiting);
                    out.push(Output::Began(token));
                    self.access(token, None, now, out);
                }
            }
            Stage::Asked { access, sent } if now >= *sent + PATIENCE => {
                if held == Some(access.token) {
                    *sent = now;
                    out.push(Output::Access(decide::send(access.clone())));
                } else {
                    // The write may have taken effect, so clients retry it.
                    self.stop(holder, out);
                }
            }
            Stage::Working { token, content, until } if now >= *until => {
                let (token, content) = (*token, std::mem::take(content));
                self.access(token, Some(content), now, out);
            }
            Stage::Asked { .. } | Stage::Working { .. } => {}
        }
    }

    /// Handles the answer of the resource.
    pub(crate) fn accessed(
        &mut self,
        number: u32,
        answer: Accessed,
        now: Duration,
        held: Option<Token>,
        holder: Option<NodeId>,
        out: &mut Vec<Output>,
    ) {
        let token = match &self.stage {
            Stage::Asked { access, .. } if access.number == number => access.token,
            _ => return,
        };
        match answer {
            Accessed::Content(mut content) if held == Some(token) => {
                let is_read = |job: &mut Job| job.operation == Operation::Read;
                for job in self.current.extract_if(.., is_read) {
                    out.push(Output::Reply(job.client, job.question, decide::send(Reply::Content(content.clone()))));
                }
                for job in &self.current {
                    if let Operation::Add(element) = job.operation
                        && !content.contains(&element)
                    {
                        content.push(element);
                    }
                }
                self.stage = match self.current.is_empty() {
                    true => Stage::Idle,
                    false => Stage::Working { token, content, until: now + WORK },
                };
            }
            Accessed::Written => {
                self.stage = Stage::Idle;
                for job in self.current.drain(..) {
                    out.push(Output::Reply(job.client, job.question, decide::send(Reply::Added)));
                }
            }
            Accessed::Content(_) | Accessed::Refused(_) | Accessed::Fenced => self.stop(holder, out),
        }
    }

    /// True if the answer to this access is still needed.
    pub(crate) fn awaits(&self, number: u32) -> bool {
        matches!(&self.stage, Stage::Asked { access, .. } if access.number == number)
    }

    /// Continues under a new process identifier.
    pub(crate) fn rejoin(&mut self, process: Process) {
        self.process = process;
    }

    fn access(&mut self, token: Token, write: Option<Vec<i64>>, now: Duration, out: &mut Vec<Output>) {
        self.accesses += 1;
        let access = Access { process: self.process, token, number: self.accesses, write };
        out.push(Output::Access(decide::send(access.clone())));
        self.stage = Stage::Asked { access, sent: now };
    }

    fn stop(&mut self, holder: Option<NodeId>, out: &mut Vec<Output>) {
        self.stage = Stage::Idle;
        refuse(&mut self.current, holder, out);
    }
}

fn refuse(jobs: &mut Vec<Job>, holder: Option<NodeId>, out: &mut Vec<Output>) {
    out.extend(
        jobs.drain(..).map(|job| Output::Reply(job.client, job.question, decide::send(Reply::NotHolder(holder)))),
    );
}

impl ShowState for Worker {
    fn show_state(&self, state: &mut ShownState) {
        let stage = match self.stage {
            Stage::Idle => "idle",
            Stage::Asked { .. } => "accessing",
            Stage::Working { .. } => "working",
        };
        state.field("worker", &stage);
    }
}
