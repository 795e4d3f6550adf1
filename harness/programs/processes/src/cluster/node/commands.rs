//! The work of a test's `docker compose` on one node. A fault takes precedence: no test starts a node that it has stopped.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use super::Node;
use crate::driver::until;

#[derive(Clone, Copy, PartialEq)]
pub enum Stopper {
    Fault,
    Test,
}

impl Node {
    pub fn is_stopped_by_test(&self) -> bool {
        self.stopped_by.get() == Some(Stopper::Test)
    }

    /// Sends SIGTERM, and SIGKILL after `grace`.
    pub async fn stop_for_test(&self, grace: Duration) {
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
    pub fn start_for_test(self: &Rc<Node>) {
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

    /// The output of all its starts.
    pub fn output(&self) -> io::Result<Vec<String>> {
        let text = self.log.borrow().read()?;
        Ok(text.lines().filter(|line| !line.starts_with("[shakedown")).map(str::to_owned).collect())
    }
}
