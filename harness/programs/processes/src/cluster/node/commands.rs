//! The work of a test's `docker compose` on one node. A fault takes precedence: no test starts a node that it has stopped.

use std::rc::Rc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::Node;
use crate::driver::until;

const MAX_RAW_LINES: usize = 10_000;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Stopper {
    Fault,
    Test,
}

impl Node {
    pub(crate) fn is_stopped_by_test(&self) -> bool {
        self.stopped_by.get() == Some(Stopper::Test)
    }

    /// Asks the service to stop, and kills it after `grace` or its own period.
    pub(crate) async fn stop_for_test(&self, grace: Option<Duration>) {
        let grace = grace.or(self.recipe.service.as_ref().map(|service| service.stop_grace)).unwrap_or_default();
        if self.incarnation().is_none() || self.stopped_by.get().is_some() {
            return;
        }

        self.mark("a test stops the node");
        self.recorder.emit_text(self.position, "stopped", "message", "a test has stopped it");
        self.stopped_by.set(Some(Stopper::Test));
        self.recorder.stopped_by_test_at.set(Some(Instant::now()));
        self.terminate();

        let has_ended = || self.state.borrow().incarnation.as_ref().is_none_or(JoinHandle::is_finished);
        _ = timeout(grace, until(|| has_ended() || !self.is_stopped_by_test())).await;
        if self.is_stopped_by_test() {
            self.kill(false);
        }
    }

    /// Has no effect unless a test has stopped the node.
    pub(crate) fn start_for_test(self: &Rc<Node>) {
        if !self.is_stopped_by_test() {
            return;
        }

        // Its stop may still be under way.
        self.kill(false);
        self.restarts.clear();
        self.recorder.stopped_by_test_at.set(Some(Instant::now()));
        self.recorder.emit(self.position, "started", Vec::new());
        self.start();
    }

    pub(super) fn keep_for_logs(&self, line: &str) {
        let mut lines = self.raw_output.borrow_mut();
        if lines.len() == MAX_RAW_LINES {
            lines.pop_front();
        }
        lines.push_back(line.to_owned());
    }
}
