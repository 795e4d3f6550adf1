//! Limits the time that preemptions add to the start of a node.
//!
//! Computing takes no simulated time, so the waits of preemptions are all of a start's duration. RabbitMQ starts with
//! 600,000 calls: preempted like a request, that took 109 s instead of one, and looked like an outage.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::simulation::host::Host;

const MAX_DELAY: Duration = Duration::from_secs(5);

/// The sum of the waits so far, for each node that is starting again.
#[derive(Default)]
pub struct StartDelays(BTreeMap<Host, Duration>);

impl StartDelays {
    pub(super) fn reset(&mut self, node: Host, is_starting: bool) {
        self.0.remove(&node);
        if is_starting {
            self.0.insert(node, Duration::ZERO);
        }
    }

    pub fn add(&mut self, node: Host, wait: Duration) {
        if let Some(delay) = self.0.get_mut(&node) {
            *delay += wait;
        }
    }

    /// True if the threads of this node must keep their turns until it is ready.
    pub fn is_spent(&self, node: Host) -> bool {
        self.0.get(&node).is_some_and(|delay| *delay >= MAX_DELAY)
    }
}
