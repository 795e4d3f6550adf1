//! What the prober does in one run, and what it sees. Requests are positions in the [`Suite`], and nodes are hosts.

use std::sync::Arc;
use std::time::Duration;

use shakedown_results::explain::diagram::Listing;
use shakedown_simulator::plan::StatementName;

use super::state::State;
use super::suite::Suite;

/// `max_steps` count from the first request. Whatever has begun by then is finished.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Script {
    /// Runs the tests once.
    Record { max_steps: u64 },
    /// The same, but holds them after an answer, from 0, while it stops these nodes and waits.
    Restart { answer: usize, nodes: Vec<usize>, wait: Duration },
    /// Runs the tests up to the first of these steps, and then sends their requests itself.
    Replay { steps: Vec<Step>, max_steps: u64 },
}

/// An experiment or a control, between two rounds of reads.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Step {
    /// The request A.
    pub request: usize,
    /// The request B, which may be the same.
    pub other: usize,
    pub act: Act,
    pub reads: Vec<usize>,
    /// The time for background work before the last round.
    pub wait: Duration,
    /// True if one more round comes before the last. That shows the fields that reading changes.
    pub rereads: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Side {
    A,
    B,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Act {
    /// Sends one request after the other, with a pause between them. After the wait, it restarts a node and waits again.
    Serial { order: Vec<Side>, pause: Duration, restart: Option<usize> },
    /// Stops these nodes as soon as A is answered.
    Stop(Vec<usize>),
    /// Stops a node before one of its statements for A.
    Cut(StatementName),
    /// Sends B while A is held for this time before a statement. Without one, both are sent at once.
    Overlap { before: Option<StatementName>, hold: Duration },
}

impl Step {
    pub(crate) fn request_of(&self, side: Side) -> usize {
        match side {
            Side::A => self.request,
            Side::B => self.other,
        }
    }

    /// The control that sends these requests in place of this step's act.
    pub(crate) fn serial(&self, order: &[Side]) -> Step {
        Step { act: Act::Serial { order: order.to_vec(), pause: Duration::ZERO, restart: None }, ..self.clone() }
    }
}

/// The result of one step.
#[derive(Clone, Debug, Default)]
pub(crate) struct Observed {
    pub before: State,
    /// In a serial control of two requests, the state between them.
    pub between: Option<State>,
    pub after: State,
    /// The requests in the order in which they were sent, each with its status if it was answered.
    pub answers: Vec<(Side, Option<u16>)>,
    /// True if the statement of the step did not come.
    pub has_missed: bool,
    /// True if a write changed no row.
    pub has_idle_write: bool,
}

impl Observed {
    pub(crate) fn status(&self, side: Side) -> Option<u16> {
        self.answers.iter().find(|(own, _)| *own == side)?.1
    }
}

#[derive(Default)]
pub(crate) struct Outcome {
    /// The cost of the run.
    pub steps: u64,
    /// Only a recording has one.
    pub suite: Option<Arc<Suite>>,
    /// One for each step that has ended.
    pub observed: Vec<Observed>,
    pub failed_test: Option<FailedTest>,
    /// The number of requests of the tests that met an error after a restart.
    pub errors: usize,
    /// True if a server has exited, or an assertion was broken.
    pub has_finding: bool,
    /// The reason why the script did not get to its end.
    pub trouble: Option<String>,
}

#[derive(Clone)]
pub(crate) struct FailedTest {
    pub name: String,
    /// Such as `failed (exit status 1)`.
    pub end: String,
    /// False if it has exceeded its time, or has ended with its container.
    pub has_exited: bool,
    /// See [`Recorder::fail`](crate::driver::Recorder::fail).
    pub reason: String,
    pub output: Listing,
}
