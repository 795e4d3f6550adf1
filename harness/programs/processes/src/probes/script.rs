//! What the prober does in one run, and what it sees. Requests are positions in the [`Suite`], and nodes are hosts.

use std::sync::Arc;
use std::time::Duration;

use shakedown_results::explain::diagram::Listing;
use shakedown_simulator::plan::StatementName;

use super::state::{Masks, Place, State};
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
    /// The positions among those of the reads that are known not to show this write. They are not sent.
    pub skipped_readers: Vec<usize>,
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
    /// Sends one request after the other. With a pause, a round of reads and that time come between them. After the wait,
    /// it restarts these nodes and waits again.
    Serial { order: Vec<Side>, pause: Option<Duration>, restart: Vec<usize> },
    /// Reads while A is held before a statement. It is the control that shows the middle of a write.
    Peek(StatementName),
    /// Stops these nodes as soon as A is answered.
    Stop(Vec<usize>),
    /// Stops a node before one of its statements for A.
    Cut(StatementName),
    /// Sends B while A is held for this time before a statement. Without one, both are sent at once.
    Overlap { before: Option<StatementName>, hold: Duration },
}

impl Act {
    pub(crate) fn serial(order: &[Side]) -> Act {
        Act::Serial { order: order.to_vec(), pause: Some(Duration::ZERO), restart: Vec::new() }
    }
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
        Step { act: Act::serial(order), ..self.clone() }
    }
}

/// The result of one step.
#[derive(Clone, Debug, Default)]
pub(crate) struct Observed {
    pub before: State,
    /// The places that changed between two rounds of reads before the step.
    pub restless: Vec<Place>,
    /// The state between the two requests of a serial control, or that which a peek has seen.
    pub between: Option<State>,
    pub after: State,
    /// The requests in the order in which they were sent, each with its status if it was answered.
    pub answers: Vec<(Side, Option<u16>)>,
    /// True if the statement of the step did not come.
    pub has_missed: bool,
    /// The number of statements with which two requests have surely changed something.
    pub effects: usize,
}

impl Observed {
    pub(crate) fn has_changed(&self) -> bool {
        !self.changes().is_empty()
    }

    pub(crate) fn changes(&self) -> Vec<Place> {
        let refused = self.after.refusals().map(|place| place.reader);
        let masks = Masks::default().with_places(self.restless.clone()).with_readers(refused);
        self.before.differences(&self.after, &masks)
    }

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
    /// Only a restart has them.
    pub mishaps: Mishaps,
    /// True if a server has exited, or an assertion was broken.
    pub has_finding: bool,
    /// The reason why the script did not get to its end.
    pub trouble: Option<String>,
}

/// The errors that the tests have met, in their order, so that a run that ends early can be compared with a whole one.
#[derive(Default)]
pub(crate) struct Mishaps {
    /// For each connection, true if it broke or got no answer.
    pub connections: Vec<bool>,
    /// For each HTTP request, true if its status tells of trouble or of a session that has ended.
    pub requests: Vec<bool>,
    /// True if some traffic was not recorded.
    pub is_partial: bool,
}

impl Mishaps {
    pub(crate) fn exceed(&self, control: &Mishaps) -> bool {
        let has_more = |own: &[bool], usual: &[bool]| (0..own.len()).any(|at| own[at] && usual.get(at) != Some(&true));
        self.is_partial
            || has_more(&self.connections, &control.connections)
            || has_more(&self.requests, &control.requests)
    }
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
